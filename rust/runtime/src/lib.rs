//! The shell: threads, files and clocks that drive the state machines of an embedded cluster.
//!
//! Everything below is pure: `proto` decides, `store` keeps pages over a disk that it is given, `engine` is a database whose steps
//! stop when they need something. Only this crate blocks, starts threads, reads the clock and opens files.
//!
//! ```text
//!   Cluster ── run / settle ──> Engine ── append ──> EmbeddedVolume ── round ──> Device (log) ──> NodeStore x 6
//!      │  a Stop asks for a page        │                │  the waiting thread leads      acks ──> VDL ──> waiters
//!      └──────── Fetcher <──────────────┘                └─ maintenance: flush, compact, collect, scrub, repair
//! ```
//!
//! | module | what is in it |
//! |---|---|
//! | [`Cluster`] | opening, closing, the loop that serves the engine's stops |
//! | `open`, `create`, `unfinished`, `recover`, `restore` | from a directory to a volume that has every acknowledged commit [11][13] |
//! | `volume`, `device`, `waiters`, `gather` | the commit path: group commit without a hop [8][9] |
//! | `lockwait` | who waits for a row's lock |
//! | `interrupt` | whether the caller wants a call to end |
//! | `threads` | those of an open cluster: all or none |
//! | `growth` | another segment for the volume, or the news that it has its largest size |
//! | `fetch` | one read from one copy, another when it fails |
//! | `branch`, `backtrack` | the same volume on another branch, while it is open [3] |
//! | `backup` | what is kept elsewhere, and a cluster that begins with it |
//! | `clone` | another cluster that begins as this one was |
//! | `readonly` | opening without leaving a trace |
//! | [`Instance`], `instances`, `stream` | the writer and its replicas, each with a cache of its own; the redo stream |
//! | `roster` | which instances and custom endpoints are there after a restart |
//! | `failover`, `events`, `eventfile` | another instance becomes the writer; what has happened, also before a restart |
//! | `faults` | nodes, disks and the writer break when they are told to |
//! | [`Ingest`], `sort`, `stored` | rows in any order into any table: sorted, merged with those that are there |
//! | [`BulkLoad`] | rows in key order, as sealed pages stored at every copy |
//! | `scan`, `scan_reads`, `scan_cache`, `scan_room`, `changes` | parallel query: plans on the storage nodes |
//! | `ordered`, `ordered_pages`, `parts` | rows in the order of the key, made into batches some parts ahead |
//! | `warm` | caches that are filled again after a restart |
//! | `background`, `maintenance`, `flush`, `repair`, `hydrate`, `hydrate_check` | the background |
//! | `tails` | copies that keep the end of the log and no pages |
//! | `membership`, `rearrange` | which nodes hold a group, where there are more than six; copies that go from one to another |
//! | `nodes` | nodes that are added, drained and removed |
//! | `geometry` | three of four while a zone is away for long |
//! | `silence`, `watched`, `watchdog` | nodes whose disks hang: found, and waited for by nobody |
//! | `meter` | commits, reads and writes, counted for metrics |
//! | `metastore`, `lock`, `layout` | the manifest in seven places, one owner, where things lie |
//!
//! Locks, in the order in which they may be taken: the manifest; the lead; a device's `io`; then one of: the writer, a node's copies,
//! the waiters of both kinds, the completions, the redo stream. A change of instances comes before all of them. Nothing is called
//! under the latter, and no reader takes the first three. A branch alone takes more than one: all devices', the engine's commit lock,
//! the replicas', the writer and under it each node's copies in turn.

mod backup;
mod cluster;
mod error;
mod faults;
mod instance;
mod io;
mod load;
mod maintenance;
mod meta;
mod node;
mod options;
mod query;
mod repair;
mod storage;
mod sync;
mod telemetry;
#[cfg(test)]
mod testing;
mod timeline;
mod util;
mod volume;

pub use aurora_backup::{
    BackupKey, BackupList, BackupOptions, BackupSnapshot, BackupStatus, ObjectPlace, Pieces,
    PlaceError, PlaceFault, PlannedObject, RestoreAt, RestorePlan, RestoreProgress, RestoreStatus,
    TableProof,
};
pub use aurora_control::{CLASSES, Candidate};
pub use backup::copy_snapshot;
pub use cluster::Cluster;
pub use cluster::failover::Failover;
pub use cluster::status::{
    BackgroundStatus, CacheStatus, InstanceStatus, NodeState, NodeStatus, Status,
};
pub use error::Error;
pub use faults::{CommitCrash, Corruption, Fault, FaultInfo, NodeName};
pub use instance::lock_wait::LOCK_TIMEOUT_DEFAULT;
pub use instance::registry::EndpointRule;
pub use instance::set::{Choose, REPLICAS_MAX, ReplicaSpec};
pub use instance::{Connection, Instance, InstanceSpec, Progress};
pub use io::dir_lock::release_in_fork;
pub use io::os_disk::OsDisk;
pub use load::bulk::BulkLoad;
pub use load::{Ingest, LoadOptions, LoadPhase, Loaded, OnConflict};
pub use options::{NodePlacement, OpenOptions};
pub use query::ordered::{OrderedError, OrderedScan, Walk};
pub use query::pushdown::{Estimate, NotChosen, PqMode, Returns};
pub use query::spill::{RowSort, RowsInOrder, Scanned, Spill, SpilledGroups, spill_share};
pub use query::stats::{NodeReport, PqStatus, ScanReport};
pub use telemetry::events::Event;
pub use telemetry::metrics::Activity;
pub use timeline::backtrack::{Backtracked, SnapshotInfo, Target, WINDOW_MAX, Window};
pub use volume::EmbeddedVolume;
pub use volume::completions::{Completion, CompletionQueue};
