//! A deterministic simulator that runs the production state machines and injects faults around them.
//!
//! The protocol, the page store and the engine have no I/O, clock or randomness of their own. The
//! runtime gives them threads, files and time. The simulator gives them one thread, an event queue,
//! in-memory disks that lose unsynced writes, and a seeded random generator. One seed always gives
//! the same run, so every failure can be replayed.
//!
//! Terms used in this crate:
//!
//! - A *run* (`Simulation`) is one simulation of one seed. Its `Scenario` sets the topology, workload and faults.
//! - A *page-level* run has no database engine: it writes random mini-transactions (MTRs) straight to the volume.
//! - In a *managed* run, `aurora-control` detects failures and reacts, once per *control tick*.
//! - The *model* records every MTR that was assigned LSNs. *Checkers* compare the system with it.
//! - The *fault model* allows data loss in one zone plus one more node. `data_loss_nodes` lists the nodes whose data
//!   the simulator has deleted or corrupted, and which have not been repaired yet.
//! - After the faults end, a run must *quiesce*: a writer is open, every MTR is durable and every copy is complete.
//! - An *instance* is a database process. It has several engines: a writer and its replicas.
//! - In *shared mode*, one process (the *owner*) runs the *sequencer*, the engine that orders all commits. A
//!   *member* is a process whose engine (a *follower*) applies the owner's redo and forwards commits to the owner.
//! - An *embedded* cluster runs its storage nodes inside the database process, instead of on storage servers.
//! - A *group* (protection group) replicates one *segment*, a fixed range of pages. A *copy* is one node's replica of
//!   it. A *full* copy stores pages, and a *log-only* copy (often `tail` in the code) only recent records.
//! - A copy's *SCL* is the LSN up to which it has every record. The *VDL* is the LSN up to which the volume is durable.
//!   The *GC horizon* (`floor` in the code) is the oldest LSN that can still be read.
//! - Copies fetch missed records from each other by *gossip*. An empty copy *hydrates*: it is filled from its peers.
//! - The *manifest* is the cluster's metadata: its nodes, groups, epoch and timelines. A backup has its own manifests.
//! - A recovery takes a new *epoch*, and *fences* the copies so that they reject older writers. It then *installs* the
//!   epoch's *timeline* (`History`), the LSN ranges that remain valid, on the nodes.
//! - A *backtrack* returns the volume to another commit, and *abandons* the timeline that it leaves.
//! - A node gets a new *incarnation* number each time it is rebuilt.
//! - A *layer* file holds records or page images, and a *blob* holds the pages of a bulk load. Both are immutable.
//! - An *extent* is 64 consecutive pages, the unit of allocation. *Extent map* pages record which are in use.
//! - A backup consists of *bases* (copies of a node's files) and *ranges* (files with the log between two LSNs).
//! - A number in square brackets refers to an invariant in `docs/design/invariants.md`.
//!
//! The folders group code by topic. Most of them extend `Simulation`, and so depend on each other. `env` depends on
//! none of the others.
//!
//! | Module | Role |
//! |---|---|
//! | `env` | virtual time, randomness, network, disks and the metadata store |
//! | `config` | the scenarios, and the parameters drawn from a seed |
//! | `injected_bug` | bugs that prove that the checkers can fail |
//! | `simulation` | the event loop of one run, its messages and its trace |
//! | `storage` | machines and storage nodes |
//! | `writer` | recovery, the writer, rebalancing and backtrack |
//! | `database` | engines, replicas, failover and client sessions |
//! | `managed` | heartbeats, repair, growth and node changes, as `aurora-control` decides them |
//! | `backup` | backup uploaders, an object store and restores |
//! | `clones` | volumes that share layers with this one |
//! | `shared` | several processes on one cluster, with an event loop of their own |
//! | `workloads` | client workloads and their invariants |
//! | `faults` | crashes, corruption, partitions and slow disks |
//! | `script` | runs whose faults follow a plan |
//! | `check` | the invariant checkers and the reference model |
//! | `report` | the result of a run |
//! | `shrink` | reduces a failing run to fewer faults |
//! | `scale` | the cost of a volume with many groups and nodes |
//!
//! `docs/contributing/simulator.md` says what is checked, and how it is known that the checks can fail.

#![forbid(unsafe_code)]

pub mod backup;
pub mod check;
mod clones;
pub mod config;
pub mod database;
pub mod env;
mod faults;
pub mod injected_bug;
mod managed;
pub mod report;
pub mod scale;
pub mod script;
pub mod shared;
pub mod shrink;
pub mod simulation;
pub mod storage;
pub mod workloads;
pub mod writer;

pub use config::{Config, Scenario};
pub use injected_bug::{bug_named, scenario_for};
pub use managed::Occurrence;
pub use report::Report;
pub use script::Script;
pub use simulation::Simulation;
pub use workloads::Workload;
