//! A parallel map for a few I/O-bound tasks.

use std::panic::resume_unwind;
use std::thread::{Builder, scope};

use crate::io::watchdog_disk::with_current_io_class;

/// Runs `work` on each item in parallel, and returns the results in order. The calling thread takes the first item, and
/// any item whose thread cannot be started.
pub(crate) fn parallel_map<I: Sync, T: Send>(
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
    fn all_work_at_once_and_answer_in_order() {
        let all_are_there = Barrier::new(3);
        let done = parallel_map("test", &[1, 2, 3], |item| {
            all_are_there.wait();
            item * 10
        });
        assert_eq!(done, [10, 20, 30]);
    }
}
