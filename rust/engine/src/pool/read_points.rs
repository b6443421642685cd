//! Tracks the read points in use, which keep old page versions and conflict records alive.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{Lsn, inject_bug};

use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};

/// The number of open transactions at one read point.
#[derive(Clone, Copy, Default)]
struct Count {
    readers: usize,
    writers: usize,
}

/// The open read points in LSN order. A new one is usually the last, and opening it allocates nothing.
type Open = Mutex<VecDeque<(Lsn, Count)>>;

/// Counts the open snapshots by read point. The lock is held for a few instructions and nothing is called under it.
#[derive(Clone, Default)]
pub(crate) struct ReadPoints {
    open: Arc<Open>,
}

/// An open read point, shared by a transaction and its cursors. Dropping the last reference closes it.
pub(crate) struct ReadPoint {
    pub at: Lsn,
    writes: bool,
    /// The highest page LSN that the transaction has read, at this read point or an earlier one.
    newest: Arc<AtomicU64>,
    open: Arc<Open>,
}

impl ReadPoints {
    /// Opens a read point at the LSN that `choose` returns. `choose` runs under the lock, so a concurrent search for
    /// the oldest point either sees this one or finishes before its LSN is chosen.
    pub fn open(&self, writes: bool, choose: impl FnOnce() -> Lsn) -> Arc<ReadPoint> {
        self.open_noting(writes, Arc::default(), choose)
    }

    /// Opens a later read point for the transaction that owns `point`.
    pub fn reopen(&self, point: &ReadPoint, choose: impl FnOnce() -> Lsn) -> Arc<ReadPoint> {
        self.open_noting(point.writes, point.newest.clone(), choose)
    }

    fn open_noting(
        &self,
        writes: bool,
        newest: Arc<AtomicU64>,
        choose: impl FnOnce() -> Lsn,
    ) -> Arc<ReadPoint> {
        let mut open = self.open.lock();
        let at = choose();
        inject_bug!("a read point is chosen before the lock" => open = { drop(open); self.open.lock() });
        let index = open.partition_point(|(other, _)| *other < at);
        if open.get(index).is_none_or(|(other, _)| *other != at) {
            open.insert(index, (at, Count::default()));
        }
        let count = &mut open[index].1;
        *(if writes {
            &mut count.writers
        } else {
            &mut count.readers
        }) += 1;
        drop(open);
        Arc::new(ReadPoint {
            at,
            writes,
            newest,
            open: self.open.clone(),
        })
    }

    /// The oldest open read point, if any is open.
    pub fn oldest(&self) -> Option<Lsn> {
        self.open.lock().front().map(|(at, _)| *at)
    }

    /// The oldest read point of any read-write transaction, capped at `newest`. The caller must read `newest` first.
    pub fn oldest_writer(&self, newest: Lsn) -> Lsn {
        let open = self.open.lock();
        let writer = open.iter().find(|(_, count)| count.writers > 0);
        writer.map_or(newest, |(at, _)| (*at).min(newest))
    }
}

impl ReadPoint {
    /// Records that a page with LSN `lsn` was read. Only read-write transactions track this, because only they can read
    /// changes that are not durable yet.
    #[inline]
    pub fn note(&self, lsn: Lsn) {
        if self.writes && self.newest.load(Ordering::Relaxed) < lsn.0 {
            self.newest.fetch_max(lsn.0, Ordering::Relaxed);
        }
    }

    /// The highest page LSN that the transaction has read.
    pub fn newest(&self) -> Lsn {
        Lsn(self.newest.load(Ordering::Relaxed))
    }
}

impl Drop for ReadPoint {
    fn drop(&mut self) {
        let mut open = self.open.lock();
        if let Ok(index) = open.binary_search_by_key(&self.at, |(at, _)| *at) {
            let count = &mut open[index].1;
            *(if self.writes {
                &mut count.writers
            } else {
                &mut count.readers
            }) -= 1;
            if count.readers + count.writers == 0 {
                open.remove(index);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_points_are_those_still_open() {
        let points = ReadPoints::default();
        let reader = points.open(false, || Lsn(5));
        let writer = points.open(true, || Lsn(7));
        assert_eq!(
            (points.oldest(), points.oldest_writer(Lsn(9))),
            (Some(Lsn(5)), Lsn(7))
        );
        drop(reader);
        assert_eq!(points.oldest(), Some(Lsn(7)));
        drop(writer);
        assert_eq!(
            (points.oldest(), points.oldest_writer(Lsn(9))),
            (None, Lsn(9))
        );
    }

    #[test]
    fn a_reopened_point_remembers_earlier_reads() {
        let points = ReadPoints::default();
        let first = points.open(true, || Lsn(5));
        let second = points.reopen(&first, || Lsn(9));
        first.note(Lsn(4));
        assert_eq!((second.at, second.newest()), (Lsn(9), Lsn(4)));
        assert_eq!(points.oldest_writer(Lsn(20)), Lsn(5));
        drop(first);
        assert_eq!(points.oldest_writer(Lsn(20)), Lsn(9));
    }

    #[test]
    fn only_writers_note_what_they_read() {
        let points = ReadPoints::default();
        let (reader, writer) = (points.open(false, || Lsn(5)), points.open(true, || Lsn(5)));
        for point in [&reader, &writer] {
            point.note(Lsn(4));
            point.note(Lsn(3));
        }
        assert_eq!((reader.newest(), writer.newest()), (Lsn::NONE, Lsn(4)));
    }
}
