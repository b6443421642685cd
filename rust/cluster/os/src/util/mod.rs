//! General utilities for clocks, threads and waiting.

pub mod clock;
pub mod cores;
pub mod cpu_load;
pub mod cpu_yield;
pub mod deadline;
pub mod helpers;
pub mod host;
pub mod interrupt;
pub mod pipeline;
pub mod random;
pub mod rng;
pub mod text;
pub mod waiters;
pub mod wakeups;
pub mod worker;
