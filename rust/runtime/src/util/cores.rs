//! How many threads are worth starting.

use std::cell::Cell;

thread_local! {
    /// The cores that the thread was allowed on when it last asked, and the answer.
    static KNOWN: Cell<Option<(u32, usize)>> = const { Cell::new(None) };
}

/// The cores that the calling thread can keep busy. A container's quota is read from files, which takes as long as a small query: it
/// is read again only when the thread's own cores have changed.
pub(crate) fn cores() -> usize {
    let allowed = rustix::thread::sched_getaffinity(None).map_or(0, |cores| cores.count());
    let cores = match KNOWN.get() {
        Some((then, cores)) if then == allowed => cores,
        _ => std::thread::available_parallelism().map_or(1, usize::from),
    };
    KNOWN.set(Some((allowed, cores)));
    cores
}
