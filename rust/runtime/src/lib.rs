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

mod apart;
mod background;
mod backtrack;
mod backup;
mod blobs;
mod branch;
mod changes;
mod clock;
mod clone;
mod closed;
mod cluster;
mod completions;
mod copies;
mod cores;
mod courtesy;
mod covers;
mod create;
mod device;
mod direct;
mod error;
mod eventfile;
mod events;
mod failover;
mod faults;
mod fetch;
mod floor;
mod flush;
mod gather;
mod geometry;
mod growth;
mod home;
mod hydrate;
mod hydrate_check;
mod ingest;
mod instance;
mod instances;
mod interrupt;
mod layout;
mod load;
mod load_blame;
mod load_follow;
mod load_store;
mod lock;
mod lockwait;
mod maintenance;
mod making;
mod members;
mod membership;
mod mend;
mod metastore;
mod meter;
mod node;
mod nodes;
mod open;
mod options;
mod ordered;
mod ordered_pages;
mod osdisk;
mod pace;
mod parts;
mod prefetch;
mod readonly;
mod rearrange;
mod rebuild;
mod recover;
mod removals;
mod repair;
mod restore;
mod right_of_way;
mod room;
mod roster;
mod scan;
mod scan_cache;
mod scan_choice;
mod scan_helpers;
mod scan_reads;
mod scan_report;
mod scan_room;
mod scan_runs;
mod scan_spill;
mod scan_split;
mod shelf;
mod shrink;
mod side_by_side;
mod silence;
mod smallfile;
mod sort;
mod status;
mod step_size;
mod stored;
mod stream;
mod sync;
mod tails;
#[cfg(test)]
mod testing;
mod threads;
mod unfinished;
mod volume;
mod waiters;
mod warm;
mod watchdog;
mod watched;
mod writeback;

pub use aurora_control::{CLASSES, Candidate};
pub use backtrack::{Backtracked, SnapshotInfo, Target, WINDOW_MAX, Window};
pub use backup::{
    BackupKey, BackupList, BackupOptions, BackupSnapshot, BackupStatus, ObjectPlace, Pieces,
    PlaceError, PlaceFault, PlannedObject, RestoreAt, RestorePlan, RestoreProgress, RestoreStatus,
    TableProof, copy_snapshot,
};
pub use cluster::Cluster;
pub use completions::{Completion, CompletionQueue};
pub use error::Error;
pub use events::Event;
pub use failover::Failover;
pub use faults::{CommitCrash, Corruption, Fault, FaultInfo, NodeName};
pub use ingest::{Ingest, LoadOptions, LoadPhase, Loaded, OnConflict};
pub use instance::{Connection, Instance, InstanceSpec, Progress};
pub use instances::{Choose, REPLICAS_MAX, ReplicaSpec};
pub use load::BulkLoad;
pub use lock::release_in_fork;
pub use lockwait::LOCK_TIMEOUT_DEFAULT;
pub use meter::Activity;
pub use options::{NodePlacement, OpenOptions};
pub use ordered::{OrderedError, OrderedScan, Walk};
pub use osdisk::OsDisk;
pub use roster::EndpointRule;
pub use scan_choice::{Estimate, NotChosen, PqMode, Returns};
pub use scan_report::{NodeReport, PqStatus, ScanReport};
pub use scan_spill::{RowSort, RowsInOrder, Scanned, Spill, SpilledGroups, spill_share};
pub use status::{BackgroundStatus, CacheStatus, InstanceStatus, NodeState, NodeStatus, Status};
pub use volume::EmbeddedVolume;
