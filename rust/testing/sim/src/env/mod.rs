//! The simulated environment: time, randomness, network, disks and the metadata store.

pub(crate) mod digest;
pub mod disk;
pub mod meta;
pub mod net;
pub mod queue;
pub mod rng;
