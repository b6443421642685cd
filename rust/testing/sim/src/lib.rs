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
//! - An *instance* is a database process. Its *members* are its engines: a writer and its replicas.
//! - A number in square brackets refers to an invariant in `docs/design/invariants.md`.
//!
//! The folders group code by topic. Most of them extend `Simulation`, so only `env` is a strict layer.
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
//! | `check` | the invariant checkers and the reference model |
//! | `report` | the result of a run |
//! | `shrink` | reduces a failing run to fewer faults |
//! | `scale` | the cost of a volume with many groups and nodes |
//!
//! `docs/contributing/simulator.md` says what is checked, and how it is known that the checks can fail.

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
pub mod shared;
pub mod shrink;
pub mod simulation;
pub mod storage;
pub mod workloads;
pub mod writer;

pub use config::{Config, Scenario};
pub use injected_bug::InjectedBug;
pub use managed::Occurrence;
pub use report::Report;
pub use simulation::Simulation;
pub use workloads::Workload;
