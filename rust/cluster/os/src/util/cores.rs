//! The number of usable CPU cores.

use std::cell::Cell;

thread_local! {
    /// The size of the thread's affinity mask at the last call, and that call's result.
    static KNOWN: Cell<Option<(u32, usize)>> = const { Cell::new(None) };
}

/// The number of cores that the calling thread can use. Reading a container's quota takes as long as a small query, so
/// the result is cached until the size of the thread's affinity mask changes.
pub fn cores() -> usize {
    let allowed = rustix::thread::sched_getaffinity(None).map_or(0, |cores| cores.count());
    let cores = match KNOWN.get() {
        Some((then, cores)) if then == allowed => cores,
        _ => std::thread::available_parallelism().map_or(1, usize::from),
    };
    KNOWN.set(Some((allowed, cores)));
    cores
}
