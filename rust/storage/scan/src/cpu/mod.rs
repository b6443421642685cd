//! Processor-specific code: vectorized loops and prefetch hints.

pub(crate) mod kernels;
pub(crate) mod prefetch;
