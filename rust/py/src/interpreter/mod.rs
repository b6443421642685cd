//! Cooperation with the Python process: the GIL, signals and the allocator.

pub(crate) mod allocator;
pub(crate) mod attach;
pub(crate) mod exit;
pub(crate) mod hooks;
pub(crate) mod lock;
pub(crate) mod progress_bar;
pub(crate) mod signals;
pub(crate) mod size;
