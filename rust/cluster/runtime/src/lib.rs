//! The I/O driver of an embedded cluster: the threads, files and clocks around the state machines.
//!
//! The core crates do no I/O of their own: `proto` decides, `store` keeps pages on a disk that it is
//! given, and a step of `engine` stops when it needs a page, an LSN or a lock. This crate services
//! those requests. Callers use it through [`Cluster`].
//!
//! ```text
//!   Cluster ── run ──> Engine ── append ──> EmbeddedVolume ── group commit ──> WAL ──> NodeStore x 6
//!      │                 │                        │                                        │
//!      │                 │                        └── waiters <── VDL <── acknowledgements ┤
//!      └── Fetcher <─────┘ a page is missing           flush, compact, GC, scrub, repair ──┘
//! ```
//!
//! # Terms
//!
//! `docs/reference/glossary.md` defines Aurora's terms, such as LSN, MTR, VDL, SCL and protection group. A number in
//! brackets refers to `docs/design/invariants.md`. The code also uses these words:
//!
//! | term | meaning |
//! |---|---|
//! | step, `Stop` | a non-blocking engine call, and the request that it returns when it cannot finish |
//! | I/O step | the background data written between two write-backs |
//! | interrupt | a callback that a blocking call polls; true cancels the call |
//! | round, leader | one group commit, and the thread that writes it |
//! | maintenance round, tick | one pass of the maintenance thread's loop |
//! | `numbered` | the highest assigned LSN |
//! | device | the WALs of one disk, with the `Host` that holds the protocol state of its nodes |
//! | home | the cluster's directory, or its device |
//! | `History`, branch | a timeline, and the switch to a new one |
//! | `floor` | the GC horizon |
//! | tail | a log-only node or copy; of a protection group, its newest record |
//! | copy | one node's replica of a protection group; a *full* copy stores pages as well as log records |
//! | promise, fence | a node *promises* an epoch to reject writers of earlier epochs, which *fences* those writers |
//! | hydrate | to fill an empty copy from its peers |
//! | salvage | an open with `salvage=True`, which accepts that the newest commits may be lost |
//! | incarnation | a node's generation, which rises with each rebuild |
//! | unavailable | a node that currently takes no part in commits |
//! | excluded | a node that does not count towards quorums after a long outage of its zone |
//! | spare | a storage server that may be erased to become a node |
//! | layer (of a node) | an immutable file of redo records (a delta layer) or of page images |
//! | blob | an immutable file of pages from a bulk load or a repack, to which redo records refer |
//! | repack | storing existing leaves again in a blob, with unchanged rows |
//! | extent | 64 consecutive pages, the unit in which tables get space; an *extent map* page records their use |
//! | spilled commit | the commit of a transaction whose changes outgrew memory and moved to a temporary file |
//! | commit gate | a lock that commits share, and that a session can take to block them |
//! | view | a read-only handle on the database at one LSN |
//! | lazy restore | a restore whose cluster is already in use while the backup downloads |
//! | feature level | the volume's format version; a release refuses a volume whose level it does not know |
//! | column run | consecutive leaves that a bulk load or a repack stored column by column |
//! | owner | the process that holds the directory lock or the writer's lease, and serves the other processes |
//! | member | a process's handle on a shared cluster, with its own engine; the owner's process has one too |
//! | link (of a member) | a member's long-lived connection to the owner |
//! | hand-over | a planned change of owner |
//! | sequencer | the owner's engine, which holds the lock table and assigns the LSNs of all members' commits |
//! | feed | the sequencer's stream of MTRs and timeline switches, which keeps the members' buffer pools current |
//! | service | the callback with which the owner runs members' requests, such as DDL and bulk loads |
//! | courier | a member that sends its loads or commits to the storage nodes on the owner's behalf |
//!
//! # Layers
//!
//! Bottom first. A module imports only from those listed before it. A *part*, named in the last
//! column, owns the state of its layer and holds the lower parts that it needs.
//!
//! | module | job | part |
//! |---|---|---|
//! | `sync` | locks, atomics and threads, which the shuttle tests replace | |
//! | `error` | the errors of a cluster | |
//! | `util` | the wall clock, interrupts, parking, worker threads | |
//! | `encryption` | the keys of an encrypted cluster, and the disk that encrypts its files | |
//! | `io` | the OS disk, throttling, watchdogs, the directory lock, external sort | |
//! | `meta` | the directory layout and the replicated manifest | |
//! | `options` | the options of an open, and their validation | |
//! | `telemetry` | metrics and the event log | |
//! | `node` | one storage node, its copies and the state of its link | |
//! | `volume` | the commit path: group commit, WAL devices, the redo stream [8][9] | [`EmbeddedVolume`] |
//! | `abandoned_pages` | a node's export and import of the pages that only abandoned timelines need | |
//! | `remote` | the nodes of a distributed cluster, reached over the network | `Remote` |
//! | `link` | an instance's interface to the local or remote nodes | `NodeLink` |
//! | `storage` | the volume with its manifest and disk: page fetches, flush, growth | `Storage` |
//! | `scan_cache` | leaves that scans have read | |
//! | `instance` | the writer and its replicas; runs engine steps | `Instances` |
//! | `query` | parallel query and ordered scans | `Query` |
//! | `faults` | injected faults of nodes, disks and replicas | `Faults` |
//! | `repair` | gossip, repair, node rebuilds, rebalancing, adding and removing nodes | `Repair` |
//! | `startup` | open, create and recover [11][13] | |
//! | `timeline` | branches, backtrack, snapshots and clones [3] | `Timeline` |
//! | `failover` | failure detection, failover and injected writer crashes | `Supervisor` |
//! | `backup` | the adapter to `aurora-backup` | `Backups` |
//! | `maintenance` | the maintenance thread: compaction, garbage collection, scrub | `Maintenance` |
//! | `cluster` | the facade: builds the parts, delegates to them, shuts them down | [`Cluster`] |
//! | `load` | bulk loads, as a client of the facade | |
//! | `shared` | several processes on one cluster: the owner's server and its members | [`Owner`], [`Member`] |
//! | `storage_node` | a storage server of a distributed cluster | [`StorageNode`] |
//! | `thread_safety` | declares the largest types `Send` and `Sync`, which shortens builds | |
//!
//! # Lock order
//!
//! 1. `Instances::changing`: instances are added, removed or promoted.
//! 2. The maintenance lock, `Storage::lock_maintenance`.
//! 3. The manifest, `Storage::meta`.
//! 4. The leader lock of the group commit.
//! 5. A WAL device's `io`.
//! 6. One of: the volume's writer, a node's copies, the LSN waiters, the lock waiters, the
//!    completions, the redo stream. Nothing is called while one of these is held.
//!
//! Readers never take 3 to 5. Only a timeline switch holds more, in this order: every device's `io`, the
//! replicas' `applying`, the engine's commit lock, the volume's writer, then each node's copies in
//! turn.

mod abandoned_pages;
mod backup;
mod cluster;
mod encryption;
mod error;
mod failover;
mod faults;
mod instance;
mod io;
mod link;
mod load;
mod maintenance;
mod meta;
mod node;
mod options;
mod query;
mod remote;
mod repair;
mod scan_cache;
mod shared;
mod startup;
mod storage;
mod storage_node;
mod sync;
mod telemetry;
#[cfg(test)]
mod testing;
mod thread_safety;
mod timeline;
mod util;
mod volume;

pub use aurora_backup::{
    BackupKey, BackupList, BackupOptions, BackupSnapshot, BackupStatus, BackupStore,
    ObjectStoreError, ObjectStoreFault, Pieces, PlannedObject, RestoreAt, RestorePlan,
    RestoreProgress, RestoreStatus, TableChecksum,
};
pub use aurora_control::{CLASSES, Candidate};
pub use aurora_fork::{generation, watch_forks};
pub use backup::copy_snapshot;
pub use cluster::Cluster;
pub use cluster::keeper::{Keeper, install_keeper};
pub use cluster::keys::unlock_backup;
pub use cluster::status::{
    BackgroundStatus, CacheStatus, InstanceStatus, NodeState, NodeStatus, Status,
};
pub use encryption::{Encryption, EncryptionKey};
pub use error::Error;
pub use failover::Failover;
pub use failover::crash::CommitCrash;
pub use faults::corrupt::Corruption;
pub use faults::{Fault, FaultInfo};
pub use instance::lock_wait::LOCK_TIMEOUT_DEFAULT;
pub use instance::promotions::{PromotionObserver, observe_promotions};
pub use instance::registry::EndpointRule;
pub use instance::set::{ReplicaSpec, WriterChooser};
pub use instance::volume::InstanceVolume;
pub use instance::{Connection, Instance, InstanceSpec, Progress};
pub use io::memory::{available_memory, long_term_available_memory};
pub use io::os_disk::OsDisk;
pub use io::temp_file::{TempBlock, TempFile, TempFileError, TempLocation};
pub use load::bulk::BulkLoad;
pub use load::{Ingest, LoadOptions, LoadPhase, Loaded, OnConflict};
pub use meta::layout::NodePlacement;
pub use meta::wal_layout::WalMode;
pub use options::{
    MemberRole, OpenOptions, ProcessKind, REPLICAS_MAX, RemoteOptions, SharedOptions,
};
pub use query::batch_size::BatchSize;
pub use query::leaf_batches::OrderedError;
pub use query::long_reads::LongReads;
pub use query::on_servers::Gather;
pub use query::ordered::{OrderedScan, Walk};
pub use query::pushdown::{Estimate, NotChosen, PqMode, ResultKind};
pub use query::spill::{RowSort, RowsInOrder, Scanned, Spill, spill_share};
pub use query::spilled_groups::SpilledGroups;
pub use query::stats::{NodeReport, PqStatus, ScanReport};
pub use remote::drop::drop_cluster;
pub use remote::recover_manifest::{RecoveredManifest, recover_manifest};
pub use shared::member::Member;
pub use shared::member::call::{CallEvent, OpenCall};
pub use shared::member::commit::ForwardedCommit;
pub use shared::member::courier::Courier;
pub use shared::owner::Owner;
pub use shared::owner::call::{ServedCall, Service};
pub use shared::owner::own_call::OwnCall;
pub use startup::key_check::check_remote_key;
pub use storage::nodes::NodeName;
pub use storage_node::{
    Backoff, ClusterState, MetadataServer, NodeOptions, ServerState, StorageNode,
    certificate_expiry, describe_certificates, make_certificates, reload_certificates,
    serve_metadata, survey,
};
pub use telemetry::events::Event;
pub use telemetry::metrics::Activity;
pub use timeline::backtrack::{AbandonedTimeline, Backtracked, SnapshotInfo, Window};
pub use timeline::lookup::Target;
pub use util::clock::{utc, wall_us};
pub use util::deadline::Deadline;
pub use util::helpers::{HelperScope, with_helpers};
pub use util::text::plural;
pub use util::wakeups::{time_to_next_poll, with_deadline, with_wakeups};
pub use volume::EmbeddedVolume;
pub use volume::completions::{Completion, CompletionQueue};
