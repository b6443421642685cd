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
//! # Terms
//!
//! | Term | Meaning |
//! |---|---|
//! | protection group | a fixed range of the volume's pages, replicated as a unit; `pg` in the code |
//! | copy | one node's replica of a protection group; a log-only copy keeps recent records but no pages |
//! | SCL, VDL hint | the LSN up to which a copy has every record; the latest volume durable LSN that it knows |
//! | epoch | a number that rises with each recovery and backtrack; a copy that promises one rejects older writers |
//! | manifest | the cluster's metadata (nodes, epoch, timelines), which is stored outside this crate |
//! | incarnation | a number that distinguishes a rebuilt node from the node that it replaces |
//! | timeline | a `History`: the LSN ranges that are valid after recoveries, backtracks and clones |
//! | origin | the volume whose writer assigned an LSN; a clone inherits records from other origins |
//! | sealed page, image | a page in its compressed storage form; such a page as of one LSN |
//! | layer | an immutable file of redo records (delta layer) or of images (image layer) |
//! | chain | the image and the later records from which a page version is built |
//! | back link | the LSN, stored in a record, of the previous record of its page or of its protection group |
//! | extent, extent map | 64 consecutive pages, the unit of allocation; a page that records which extents are in use |
//! | page life | the records from one initialisation of a page to the next |
//! | blob | an immutable file of pages from a bulk load or a repack, which records refer to |
//! | column run | a block of a blob that stores several B-tree leaves column by column |
//! | repack | a rewrite of existing B-tree leaves into column runs |
//! | GC horizon | the oldest LSN that can still be read, called `floor` in the code |
//! | roots | the timelines and the GC horizon that garbage collection must keep readable |
//! | group | a protection group, except in [`wal`], where it is the entries of one append |
//! | stripe | the unit of WAL writes: one 4 KiB block for each node that shares the WAL, all with the same entries |
//! | salt | a number that seeds a WAL's checksums, so that blocks from an unrelated WAL fail them |
//!
//! Numbers in brackets cite the rules in `docs/design/invariants.md`.
//!
//! # Modules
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
//! The crate uses no clock, threads or randomness. The runtime drives it, and passes a byte budget to long operations.
//! Data from disk is always validated [7]: a checksum failure is an error with the file, the offset and the fault, and
//! the runtime then reads another copy. See `docs/design/storage-node.md` for the design.

#![forbid(unsafe_code)]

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

pub use backup::block_check::{BlockCheck, ImmutableKind};
pub use backup::{
    ImmutableFile, NodeFile, Sealed, blob_path, commits_in, encode_range, layer_path, merge_ranges,
};
pub use blob::run::BlobRun;
pub use blob::writer::{BlobLayout, BlobPart, BlobWriter, PersistedBlob};
pub use compact::flush::{Flush, Frozen, flush_together};
pub use compact::round::{Load, Round};
pub use compact::shared::SharedWork;
pub use disk::link::is_link_unsupported;
pub use disk::mem_disk::MemDisk;
pub use disk::{
    DirectFile, Disk, DiskFile, DurableWrite, OpenMode, WalCipher, is_placeholder,
    write_sequentially,
};
pub use error::{LogError, NotRestoredYet, Shortage, StoreError, is_full, is_host_error};
pub use fork::{Fork, fork_linked};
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
    WalLayout, WalLocation, WalSet, is_wal_file,
};
