//! An open cluster: it opens, repairs, maintains and closes a volume and its instances, and shares them with other
//! processes.
//!
//! The core crates do no I/O of their own. Four crates drive them, each built on the ones before it. This one is their
//! facade: callers use [`Cluster`] and the other names that it exports, and never import the lower three.
//!
//! | crate | job |
//! |---|---|
//! | aurora-os | disks, threads, clocks, temporary files and encryption |
//! | aurora-volume | the manifest, the commit path and the links to the storage nodes |
//! | aurora-instance | the engines, their caches and queries |
//! | aurora-runtime | recovery, repair, maintenance, timelines, loads and shared mode |
//!
//! ```text
//!   Cluster ── run ──> Engine ── append ──> ClusterVolume ─── group commit ──> WAL ──> NodeStore x 6
//!      │                 │                        │                                        │
//!      │                 │                        └── waiters <── VDL <── acknowledgements ┤
//!      └── Fetcher <─────┘ a page is missing           flush, compact, GC, scrub, repair ──┘
//! ```
//!
//! # Terms
//!
//! `aurora-volume` has the terms of storage, and the lock order. `aurora-instance` has those of steps and scans.
//!
//! | term | meaning |
//! |---|---|
//! | maintenance round, tick | one pass of the maintenance thread's loop |
//! | hydrate | to fill an empty copy from its peers |
//! | salvage | an open with `salvage=True`, which accepts that the newest commits may be lost |
//! | spilled commit | the commit of a transaction whose changes outgrew memory and moved to a temporary file |
//! | commit gate | a lock that commits share, and that a session can take to block them |
//! | link (of a member) | a member's long-lived connection to the owner |
//! | hand-over | a planned change of owner |
//! | sequencer | the owner's engine, which holds the lock table and assigns the LSNs of all members' commits |
//! | feed | the sequencer's stream of MTRs and timeline switches, which keeps the members' buffer pools current |
//! | service | the callback with which the owner runs members' requests, such as DDL and bulk loads |
//!
//! # Layers
//!
//! Bottom first. A module imports only from those listed before it. A *part*, named in the last
//! column, owns the state of its layer and holds the lower parts that it needs.
//!
//! | module | job | part |
//! |---|---|---|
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

mod backup;
mod cluster;
mod failover;
mod faults;
mod load;
mod maintenance;
mod repair;
mod shared;
mod startup;
mod storage_node;
#[cfg(test)]
mod testing;
mod thread_safety;
mod timeline;

pub use aurora_backup::{
    BackupKey, BackupList, BackupOptions, BackupSnapshot, BackupStatus, BackupStore,
    ObjectStoreError, ObjectStoreFault, Pieces, PlannedObject, RestoreAt, RestorePlan,
    RestoreProgress, RestoreStatus, TableChecksum,
};
pub use aurora_control::load_balancing::ReadSession;
pub use aurora_control::{CLASSES, Candidate};
pub use aurora_fork::{generation, watch_forks};
pub use aurora_instance::instance::lock_wait::LOCK_TIMEOUT_DEFAULT;
pub use aurora_instance::instance::promotions::{PromotionObserver, observe_promotions};
pub use aurora_instance::instance::registry::EndpointRule;
pub use aurora_instance::instance::set::{ReplicaSpec, WriterChooser};
pub use aurora_instance::instance::volume::InstanceVolume;
pub use aurora_instance::instance::{Connection, Instance, InstanceSpec, Progress};
pub use aurora_instance::query::batch_size::BatchSize;
pub use aurora_instance::query::gather::Gather;
pub use aurora_instance::query::leaf_batches::OrderedError;
pub use aurora_instance::query::long_reads::LongReads;
pub use aurora_instance::query::ordered::{OrderedScan, Walk};
pub use aurora_instance::query::pushdown::{Estimate, NotChosen, PqMode, ResultKind};
pub use aurora_instance::query::spill::{RowSort, RowsInOrder, Scanned, Spill, spill_share};
pub use aurora_instance::query::spilled_groups::SpilledGroups;
pub use aurora_instance::query::stats::{NodeReport, PqStatus, ScanReport};
pub use aurora_os::encryption::{Encryption, EncryptionKey};
pub use aurora_os::error::Error;
pub use aurora_os::io::memory::{available_memory, long_term_available_memory};
pub use aurora_os::io::os_disk::OsDisk;
pub use aurora_os::io::temp_file::{TempBlock, TempFile, TempFileError, TempLocation};
pub use aurora_os::util::clock::{utc, wall_us};
pub use aurora_os::util::deadline::Deadline;
pub use aurora_os::util::helpers::{HelperScope, with_helpers};
pub use aurora_os::util::host::host_name;
pub use aurora_os::util::text::plural;
pub use aurora_os::util::wakeups::{time_to_next_poll, with_deadline, with_wakeups};
pub use aurora_volume::meta::layout::NodePlacement;
pub use aurora_volume::meta::wal_layout::WalMode;
pub use aurora_volume::options::{
    MemberRole, OpenOptions, ProcessKind, REPLICAS_MAX, RemoteOptions, SharedOptions,
};
pub use aurora_volume::remote::drop::drop_cluster;
pub use aurora_volume::remote::recover_manifest::{RecoveredManifest, recover_manifest};
pub use aurora_volume::storage::nodes::NodeName;
pub use aurora_volume::telemetry::events::Event;
pub use aurora_volume::telemetry::metrics::Activity;
pub use aurora_volume::volume::ClusterVolume;
pub use aurora_volume::volume::completions::{Completion, CompletionQueue};
pub use backup::copy_snapshot;
pub use cluster::Cluster;
pub use cluster::keeper::{Keeper, install_keeper};
pub use cluster::keys::unlock_backup;
pub use cluster::status::{
    BackgroundStatus, CacheStatus, InstanceStatus, NodeState, NodeStatus, Status,
};
pub use failover::Failover;
pub use failover::crash::CommitCrash;
pub use faults::corrupt::Corruption;
pub use faults::{Fault, FaultInfo};
pub use load::bulk::BulkLoad;
pub use load::{Ingest, LoadOptions, LoadPhase, Loaded, OnConflict};
pub use shared::member::Member;
pub use shared::member::call::{CallEvent, OpenCall};
pub use shared::member::commit::ForwardedCommit;
pub use shared::member::courier::Courier;
pub use shared::owner::Owner;
pub use shared::owner::call::{ServedCall, Service};
pub use shared::owner::own_member::OwnCall;
pub use startup::key_check::check_remote_key;
pub use storage_node::{
    Backoff, ClusterState, MetadataServer, NodeOptions, ServerState, StorageNode,
    certificate_expiry, describe_certificates, make_certificates, reload_certificates,
    serve_metadata, survey,
};
pub use timeline::backtrack::{AbandonedTimeline, Backtracked, SnapshotInfo, Window};
pub use timeline::lookup::Target;
