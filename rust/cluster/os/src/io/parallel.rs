//! A parallel map for a few I/O-bound tasks.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread::{self, Builder, scope};

use parking_lot::Mutex;

use crate::io::watchdog_disk::with_current_io_class;

/// Runs `work` on each item in parallel, and returns the results in order. The calling thread takes the first item, and
/// any item whose thread cannot be started.
pub fn parallel_map<I: Sync, T: Send>(
    name: &str,
    items: &[I],
    work: impl Fn(&I) -> T + Sync,
) -> Vec<T> {
    let Some((own, others)) = items.split_first() else {
        return Vec::new();
    };
    scope(|scope| {
        let work = &work;
        let start = |item| {
            Builder::new()
                .name(name.into())
                .spawn_scoped(scope, with_current_io_class(move || work(item)))
                .map_err(|_| item)
        };
        let threads: Vec<_> = others.iter().map(start).collect();
        let mut done = vec![work(own)];
        done.extend(threads.into_iter().map(|thread| match thread {
            Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            Err(item) => work(item),
        }));
        done
    })
}

/// Like [`parallel_map`], for writes whose outcome the caller must learn. A panic is returned as that item's result
/// instead of being propagated, and the threads do not inherit the caller's I/O class. The calling thread takes only an
/// item whose thread cannot be started.
pub fn parallel_outcomes<I: Send, T: Send>(
    items: impl IntoIterator<Item = I>,
    work: impl Fn(I) -> T + Sync,
) -> Vec<thread::Result<T>> {
    outcomes_on(Builder::new, items, work)
}

fn outcomes_on<I: Send, T: Send>(
    builder: fn() -> Builder,
    items: impl IntoIterator<Item = I>,
    work: impl Fn(I) -> T + Sync,
) -> Vec<thread::Result<T>> {
    // A thread that fails to start drops its closure, so the closure must not own the item.
    let slots = Vec::from_iter(items.into_iter().map(|item| Mutex::new(Some(item))));
    let run = &|at: usize| work(slots[at].lock().take().expect("each item runs once"));
    scope(|scope| {
        let start = |at: usize| {
            builder()
                .spawn_scoped(scope, move || run(at))
                .map_err(|_| at)
        };
        let threads: Vec<_> = (0..slots.len()).map(start).collect();
        Vec::from_iter(threads.into_iter().map(|thread| match thread {
            Ok(thread) => thread.join(),
            Err(at) => catch_unwind(AssertUnwindSafe(|| run(at))),
        }))
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;
    use crate::io::watchdog_disk::Caller;

    /// Helper threads must inherit the I/O class (`Caller`), or background reads would wait forever for a hung disk.
    #[test]
    fn all_call_the_disk_as_their_caller_does() {
        let callers =
            Caller::Background.runs(|| parallel_map("test", &[(); 2], |()| Caller::current()));
        assert!(callers == [Caller::Background; 2]);
    }

    #[test]
    fn the_caller_does_the_work_if_no_thread_starts() {
        let impossible = || Builder::new().stack_size(1 << 60);
        let done = outcomes_on(impossible, [1, 2, 3], |item| {
            assert_ne!(item, 2);
            (item, thread::current().id())
        });
        let own = thread::current().id();
        let done = Vec::from_iter(done.into_iter().map(Result::ok));
        assert_eq!(done, [Some((1, own)), None, Some((3, own))]);
    }

    #[test]
    fn all_work_at_once_and_answer_in_order() {
        let all_are_there = Barrier::new(3);
        let done = parallel_map("test", &[1, 2, 3], |item| {
            all_are_there.wait();
            item * 10
        });
        assert_eq!(done, [10, 20, 30]);
    }
}
