//! General utilities for clocks, threads and waiting.

pub(crate) mod clock;
pub(crate) mod cores;
pub(crate) mod cpu_load;
pub(crate) mod cpu_yield;
pub(crate) mod deadline;
pub(crate) mod helpers;
pub(crate) mod interrupt;
pub(crate) mod pipeline;
pub(crate) mod random;
pub(crate) mod rng;
pub(crate) mod text;
pub(crate) mod waiters;
pub(crate) mod wakeups;
pub(crate) mod worker;
