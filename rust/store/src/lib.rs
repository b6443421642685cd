//! A storage node's durable page store, and the hot log of the disk it lies on.
//!
//! ```text
//!   copies accept a batch --> LogDevice::append --> PersistedToken --> acknowledgement [8]
//!                                  |
//!                             NodeStore::ingest --> memory --flush--> delta layers --compact--> image layers
//!                                                                          |
//!                                     materialise(page, at, history) <-----+
//! ```
//!
//! | module | idea |
//! |---|---|
//! | [`disk`] | what is asked of a file system, and what is assumed of it |
//! | [`memdisk`] | a file system in memory: `memory=True`, and all faults for tests |
//! | [`logdev`] | one log for all nodes of a disk: one write and one sync for six copies |
//! | `layer` | immutable files of records or sealed pages |
//! | `blob` | pages of bulk loads, in files of their own; `blobwriter`: written part by part; `blobrun`: read so, for another copy |
//! | [`node`] | one node's memory, layers and identity; what its driver has to do |
//! | `flush` | from memory into layers, once for all nodes that have the same |
//! | `materialise` | a page as of any LSN at or above the floor |
//! | `compact`, `collect` | fewer layers, images where they pay; nothing kept that no root needs |
//! | `release` | what a tail gives up |
//! | `left` | groups whose copies have gone to other nodes |
//! | `vacant` | groups of which no root uses an extent |
//! | `scrub` | everything is read again; damage is mended from another copy |
//! | `transfer` | records and pages for other copies |
//!
//! No clock, threads or randomness: the shell calls, with a budget of bytes where work could be long. Bytes from disk are
//! never trusted: what fails its checksum is an error that says the file, the place, expected and got [7], and the shell
//! reads another copy. `docs/design/store.md` is the long form.

pub mod atomic_file;
mod backup;
mod blob;
mod blobfile;
mod blobrun;
mod blobwriter;
mod cache;
mod collect;
mod commits;
mod compact;
pub mod disk;
pub mod error;
mod flush;
mod fork;
pub mod identity;
mod images;
mod inventory;
mod layer;
mod layermap;
mod left;
pub mod logdev;
mod materialise;
pub mod memdisk;
mod memfile;
mod memlayer;
pub mod node;
mod passing;
mod release;
mod rewrite;
mod scrub;
mod state;
mod token;
mod transfer;
pub mod types;
mod vacant;

pub use backup::{LogRange, Sealed, SealedFile, blob_path, layer_path, replaced_by};
pub use blobrun::BlobRun;
pub use blobwriter::{BlobLayout, BlobPart, BlobWriter};
pub use disk::{Disk, DiskFile, OpenMode};
pub use error::{LogError, NotHere, StoreError, is_full};
pub use flush::{Flush, Frozen, flush_together};
pub use fork::{Fork, ForkTarget, fork_linked};
pub use identity::{IDENTITY_FILE, NodeIdentity};
pub use images::SharedImages;
pub use logdev::{Appended, LogConfig, LogDevice, LogEntry, Position, Replay, Ticket};
pub use materialise::ScanPage;
pub use memdisk::MemDisk;
pub use node::NodeStore;
pub use passing::{BlockCheck, SealedKind};
pub use token::{PersistedBlob, PersistedToken};
pub use types::{
    CommitPoint, Damage, Export, Image, LayerInfo, LayerKind, NodeConfig, PageChain, Roots,
    ScrubReport,
};
