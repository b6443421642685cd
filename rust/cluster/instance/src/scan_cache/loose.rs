//! Tracks *loose* leaves: leaves that queries could not read by column, and that wait to be repacked into column runs.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use aurora_os::sync::Mutex;
use aurora_page::{Lsn, PageId};

use crate::scan_cache::extent::UsedPages;

/// The minimum number of loose leaves that triggers repacking. A query that reads fewer is fast enough.
const LEAVES_MIN: u32 = 256;
/// The minimum number of loose leaves in an extent for a column run to be worthwhile.
const EXTENT_LEAVES_MIN: u32 = 4;
/// Leaves are repacked only if they stay unchanged for this long after the query.
const UNCHANGED_FOR: Duration = Duration::from_secs(5);
/// The most extents to track. A later query reports the rest again.
const EXTENTS_MAX: usize = 1 << 16;

struct Waiting {
    leaves: UsedPages,
    at: Lsn,
    since: Instant,
}

/// Keeps only the loose leaves that are worth repacking.
pub fn worth_repacking(mut extents: Vec<UsedPages>) -> Vec<UsedPages> {
    extents.retain(|leaves| leaves.bits.count_ones() >= EXTENT_LEAVES_MIN);
    extents.truncate(EXTENTS_MAX);
    let leaves: u32 = extents.iter().map(|it| it.bits.count_ones()).sum();
    if leaves < LEAVES_MIN {
        extents.clear();
    }
    extents
}

/// The loose leaves that wait for repacking, by extent number.
#[derive(Default)]
pub struct LooseLeaves(Mutex<BTreeMap<u64, Waiting>>);

impl LooseLeaves {
    /// Queues the loose leaves that a query read at LSN `at`, if they are worth repacking.
    pub(crate) fn offer(&self, extents: Vec<UsedPages>, at: Lsn, now: Instant) {
        let mut waiting = self.0.lock();
        for leaves in worth_repacking(extents)
            .into_iter()
            .take(EXTENTS_MAX.saturating_sub(waiting.len()))
        {
            let since = now;
            (waiting.entry(leaves.extent)).or_insert(Waiting { leaves, at, since });
        }
    }

    /// Whether no leaves are noted.
    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Dequeues about `count` leaves to repack, in page order, from extents that have waited for `UNCHANGED_FOR`. Drops
    /// the leaves that have changed since the query.
    pub fn take(
        &self,
        count: usize,
        now: Instant,
        changed_at: impl Fn(PageId) -> Lsn,
    ) -> Vec<PageId> {
        let mut found = Vec::new();
        self.0.lock().retain(|_, waiting| {
            let stays = found.len() >= count || now < waiting.since + UNCHANGED_FOR;
            if !stays {
                let leaves = waiting.leaves.among(u64::MAX);
                let quiet: Vec<PageId> = leaves
                    .filter(|leaf| changed_at(*leaf) <= waiting.at)
                    .collect();
                if quiet.len() >= EXTENT_LEAVES_MIN as usize {
                    found.extend(quiet);
                }
            }
            stays
        });
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn extents(count: u64) -> Vec<UsedPages> {
        let full = |extent| UsedPages {
            extent,
            first: PageId(extent * 64),
            bits: u64::MAX,
        };
        (0..count).map(full).collect()
    }

    #[test]
    fn only_many_leaves_are_taken_and_only_those_that_stayed_unchanged() {
        let (loose, start) = (LooseLeaves::default(), Instant::now());
        loose.offer(extents(3), Lsn(10), start);
        assert!(loose.is_empty());
        loose.offer(extents(4), Lsn(10), start);
        let changed_at = |leaf: PageId| Lsn(if leaf.0 < 126 { 11 } else { 10 });
        assert!(
            loose
                .take(64, start + UNCHANGED_FOR / 2, changed_at)
                .is_empty()
        );
        let taken = loose.take(64, start + UNCHANGED_FOR, changed_at);
        assert_eq!(taken, (128..192).map(PageId).collect::<Vec<_>>());
        assert_eq!(loose.take(64, start + UNCHANGED_FOR, changed_at).len(), 64);
        assert!(loose.is_empty());
    }
}
