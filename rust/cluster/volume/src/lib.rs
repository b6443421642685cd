//! The volume of an open cluster: it makes records durable on the storage nodes, and reads pages back from them.
//!
//! The nodes are directories of this process or storage servers. `aurora-proto` decides, `aurora-store` keeps the
//! pages, and this crate gives them their disks, threads and connections. `aurora-runtime` opens and repairs a volume.
//!
//! ```text
//!   append ──> ClusterVolume ─── group commit ──> WAL ──> NodeStore x 6
//!                   │                                        │
//!                   └── waiters <── VDL <── acknowledgements ┤
//!   a missing page <── Fetcher <── NodeLink <────────────────┘
//! ```
//!
//! # Terms
//!
//! `docs/reference/glossary.md` defines Aurora's terms, such as LSN, MTR, VDL, SCL and protection group. A number in
//! brackets refers to `docs/design/invariants.md`. This crate and those above it also use these words:
//!
//! | term | meaning |
//! |---|---|
//! | round, leader | one group commit, and the thread that writes it |
//! | `numbered` | the highest assigned LSN |
//! | device | the WALs of one disk, with the `Host` that holds the protocol state of its nodes |
//! | home | the cluster's directory, or its device |
//! | `History`, branch | a timeline, and the switch to a new one |
//! | `floor` | the GC horizon |
//! | tail | a log-only node or copy; of a protection group, its newest record |
//! | copy | one node's replica of a protection group; a *full* copy stores pages as well as log records |
//! | promise, fence | a node *promises* an epoch to reject writers of earlier epochs, which *fences* those writers |
//! | incarnation | a node's generation, which rises with each rebuild |
//! | unavailable | a node that currently takes no part in commits |
//! | excluded | a node that does not count towards quorums after a long outage of its zone |
//! | spare | a storage server that may be erased to become a node |
//! | layer (of a node) | an immutable file of redo records (a delta layer) or of page images |
//! | blob | an immutable file of pages from a bulk load or a repack, to which redo records refer |
//! | extent | 64 consecutive pages, the unit in which tables get space; an *extent map* page records their use |
//! | lazy restore | a restore whose cluster is already in use while the backup downloads |
//! | feature level | the volume's format version; a release refuses a volume whose level it does not know |
//! | owner | the process that holds the directory lock or the writer's lease, and serves the other processes |
//! | member | a process's handle on a shared cluster, with its own engine; in the owner's process, it uses the owner's |
//! | remote | on a storage server of a distributed cluster, as opposed to a node in this process |
//! | courier | a member that sends its loads or commits to the storage nodes on the owner's behalf |
//!
//! # Layers
//!
//! Bottom first. A module imports only from those listed before it. A *part*, named in the last
//! column, owns the state of its layer and holds the lower parts that it needs.
//!
//! | module | job | part |
//! |---|---|---|
//! | `meta` | the directory layout and the replicated manifest | |
//! | `options` | the options of an open, and their validation | |
//! | `telemetry` | metrics and the event log | |
//! | `node` | one storage node, its copies and the state of its link | |
//! | `volume` | the commit path: group commit, WAL devices [8][9] | `ClusterVolume` |
//! | `abandoned_pages` | a node's export and import of the pages that only abandoned timelines need | |
//! | `remote` | the nodes of a distributed cluster, reached over the network | `Remote` |
//! | `link` | the transports to the local or remote nodes | `NodeLink` |
//! | `storage` | the volume with its manifest and disk: page fetches, flush, growth | `Storage` |
//! | `thread_safety` | declares the largest types `Send` and `Sync`, which shortens builds | |
//!
//! # Lock order
//!
//! The order also covers the locks of `aurora-instance` and `aurora-runtime`.
//!
//! 1. `Instances::changing`: instances are added, removed or promoted.
//! 2. The maintenance lock, `Storage::lock_maintenance`.
//! 3. The manifest, `Storage::meta`.
//! 4. The leader lock of the group commit.
//! 5. A WAL device's `io`.
//! 6. One of: the volume's writer, a node's copies, the LSN waiters, the lock waiters, the
//!    completions, the wake chain. Nothing is called while one of these is held.
//!
//! Readers never take 3 to 5. Only a timeline switch holds more, in this order: every device's `io`, the
//! replicas' `applying`, the engine's commit lock, the volume's writer, then each node's copies in
//! turn.

#![forbid(unsafe_code)]

pub mod abandoned_pages;
pub mod link;
pub mod meta;
pub mod node;
pub mod options;
pub mod remote;
pub mod storage;
pub mod telemetry;
mod thread_safety;
pub mod volume;
