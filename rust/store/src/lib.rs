//! A storage node's durable page store, and the write-ahead log (WAL) of its disk.
//!
//! ```text
//!   copies accept a batch --> LogDevice::append --> PersistedToken --> acknowledgement [8]
//!                                  |
//!                             NodeStore::ingest --> memory --flush--> delta layers --compact--> image layers
//!                                                                          |
//!                                     materialise(page, at, history) <-----+
//! ```
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `error` | errors of the WAL and of the page store |
//! | `types` | arguments and results of a node store |
//! | `disk` | the file system interface, and an in-memory file system with fault injection |
//! | `atomic_file` | small files that are read and replaced as a whole |
//! | `wal` | the WALs of a disk, one for each zone: append, replay, repair, conversion |
//! | `meta` | a node's identity, state and layer list |
//! | `layer` | the memory layer, and immutable files of records or page images |
//! | `blob` | the pages of bulk loads, in files of their own |
//! | `node` | a node's store, and the duties of its driver |
//! | `read` | a page as of any LSN at or above the GC horizon |
//! | `compact` | flush, compaction and garbage collection |
//! | `repair` | scrubbing, and transfers between copies |
//! | `fork` | a clone's node, which shares the files of its source |
//! | `backup` | export for a backup, and import from one |
//!
//! No clock, threads or randomness: the shell calls, with a budget of bytes where work could be long. Bytes from disk are
//! never trusted: what fails its checksum is an error that names the file, the place and the fault [7], and the shell
//! reads another copy. `docs/design/storage-node.md` is the long form.

pub mod atomic_file;
mod backup;
mod blob;
mod compact;
pub mod disk;
pub mod error;
mod fork;
mod layer;
mod meta;
pub mod node;
mod read;
mod repair;
pub mod types;
pub mod wal;

pub use backup::block_check::{BlockCheck, SealedKind};
pub use backup::{
    NodeFile, Sealed, SealedFile, blob_path, commits_in, encode_range, layer_path, merge_ranges,
};
pub use blob::run::BlobRun;
pub use blob::writer::{BlobLayout, BlobPart, BlobWriter, PersistedBlob};
pub use compact::flush::{Flush, Frozen, flush_together};
pub use disk::link::is_unlinkable;
pub use disk::mem_disk::MemDisk;
pub use disk::{Disk, DiskFile, DurableWrite, OpenMode, is_placeholder, one_by_one};
pub use error::{LogError, NotHere, Shortage, StoreError, is_full, is_refusal};
pub use fork::{Fork, fork_linked};
pub use layer::shared_images::SharedImages;
pub use meta::identity::{IDENTITY_FILE, NodeIdentity};
pub use node::{ForkTarget, NodeStore};
pub use read::materialize::CaughtUp;
pub use read::scan::{ColumnChoice, FoundRun, RunId, ScanPage, Scanned};
pub use types::{
    CommitPoint, Damage, Export, Image, LayerInfo, LayerKind, NodeConfig, PageChain, Roots,
    ScrubReport,
};
pub use wal::token::PersistedToken;
pub use wal::{
    Appended, FoundWals, KnownEnd, LogConfig, LogDevice, LogEntry, Position, Replay, Ticket,
    WalLayout, WalPlace, WalSet,
};
