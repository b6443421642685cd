//! Delays the deletion of a backup object that the newest manifest no longer lists, because a
//! restore from an earlier manifest may still be reading it.

use std::collections::{BTreeSet, VecDeque};

use aurora_page::inject_bug;

/// A queue of unreferenced objects, each with the monotonic time in microseconds at which it was queued.
#[derive(Clone, Debug, Default)]
pub struct PendingDeletions(VecDeque<(u64, String)>);

impl PendingDeletions {
    /// Queues the objects that the manifest written at `now_us` no longer lists.
    pub fn queue_unlisted(&mut self, now_us: u64, names: impl IntoIterator<Item = String>) {
        self.0.extend(names.into_iter().map(|name| (now_us, name)));
    }

    /// Queues orphans from unfinished uploads or an earlier owner, unless they are queued already.
    pub fn queue_orphans(&mut self, now_us: u64, names: impl IntoIterator<Item = String>) {
        let waiting: BTreeSet<String> = self.0.iter().map(|(_, name)| name.clone()).collect();
        let new = names.into_iter().filter(|name| !waiting.contains(name));
        self.0.extend(new.map(|name| (now_us, name)));
    }

    /// The oldest object, if it has waited for `delete_after_us`.
    pub fn due(&self, now_us: u64, delete_after_us: u64) -> Option<&str> {
        let (since, name) = self.0.front()?;
        let waited = now_us.saturating_sub(*since) >= delete_after_us;
        inject_bug!(DeletedAtOnce => let waited = true);
        waited.then_some(name.as_str())
    }

    /// Dequeues the oldest object, which was deleted or is needed again.
    pub fn dequeue(&mut self) {
        self.0.pop_front();
    }

    /// Whether the queue is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).into()).collect()
    }

    #[test]
    fn each_waits_its_time_and_is_found_once() {
        let mut pending = PendingDeletions::default();
        pending.queue_unlisted(10, named(&["a", "b"]));
        pending.queue_orphans(15, named(&["b", "c"]));
        let names: Vec<_> = pending.0.iter().map(|(_, name)| name).collect();
        assert_eq!(names, ["a", "b", "c"]);
        assert_eq!(pending.due(19, 10), None);
        assert_eq!(pending.due(20, 10), Some("a"));
        pending.dequeue();
        assert_eq!(pending.due(20, 10), Some("b"));
        pending.dequeue();
        assert_eq!(pending.due(20, 10), None);
        assert_eq!(pending.due(25, 10), Some("c"));
    }
}
