//! The disk space that old page versions may use.
//!
//! Old versions (*history*) are kept for the backtrack window, and for a backup that has not uploaded them yet. Neither
//! may fill a disk, because that stops commits. Each gets a *share*: a fraction of the sum of the free space and the
//! history's size. The GC horizon (`floor`) rises when the history exceeds its share.
//!
//! ```text
//!   delta layers   LSN 1-100: 1 GB | 101-200: 1 GB | 201-300: 1 GB        free space: 7 GB
//!   share          (7 + 3) / 5 = 2 GB, so the GC horizon rises to LSN 100
//! ```

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use aurora_os::io::memory;
use aurora_page::Lsn;

use crate::timeline::Timeline;

/// The default window may use `1 / DEFAULT_WINDOW_DIVISOR` of the space.
pub(crate) const DEFAULT_WINDOW_DIVISOR: u64 = 5;
/// A configured window, or history awaiting backup, may use `1 / CONFIGURED_WINDOW_DIVISOR` of the space. Compaction
/// temporarily needs as much again.
pub(crate) const CONFIGURED_WINDOW_DIVISOR: u64 = 3;

/// The history and the free space on one disk.
#[derive(Debug)]
struct DiskSpace {
    free: u64,
    /// The LSN range and size of each delta layer.
    deltas: Vec<(RangeInclusive<Lsn>, u64)>,
}

impl DiskSpace {
    /// The bytes of history after an LSN. A layer that spans the LSN counts proportionally.
    fn bytes_after(&self, floor: Lsn) -> u64 {
        let part = |(lsns, bytes): &(RangeInclusive<Lsn>, u64)| {
            let all = lsns.end().0 - lsns.start().0 + 1;
            let newer = lsns.end().0.saturating_sub(floor.0).min(all);
            (u128::from(*bytes) * u128::from(newer) / u128::from(all)) as u64
        };
        self.deltas.iter().map(part).sum()
    }

    /// The bytes that history may use, given the current GC horizon `floor`.
    fn share(&self, floor: Lsn, divisor: u64) -> u64 {
        self.free.saturating_add(self.bytes_after(floor)) / divisor
    }

    /// The lowest GC horizon at which the history fits in its share, or [`Lsn::NONE`] if it already fits.
    fn lowest(&self, floor: Lsn, divisor: u64) -> Lsn {
        let share = self.share(floor, divisor);
        if self.bytes_after(floor) <= share {
            return Lsn::NONE;
        }
        let newest = self.deltas.iter().map(|(lsns, _)| lsns.end().0).max();
        let (mut low, mut high) = (floor.0, newest.unwrap_or(floor.0));
        while low < high {
            let middle = low + (high - low) / 2;
            match self.bytes_after(Lsn(middle)) <= share {
                true => high = middle,
                false => low = middle + 1,
            }
        }
        Lsn(high)
    }

    /// Whether the history uses over half of its share. Below that, its growth is too little to extrapolate from.
    fn is_tight(&self, floor: Lsn, divisor: u64) -> bool {
        self.bytes_after(floor) > self.share(floor, divisor) / 2
    }

    /// The time span that fits in the share, extrapolated from the span `current_span` of the current history.
    fn reach(&self, floor: Lsn, divisor: u64, current_span: Duration) -> Duration {
        if !self.is_tight(floor, divisor) {
            return Duration::MAX;
        }
        current_span.mul_f64(self.share(floor, divisor) as f64 / self.bytes_after(floor) as f64)
    }
}

/// The history and the free space on all disks of a cluster.
pub(crate) struct SpaceBudget {
    floor: Lsn,
    space: Vec<DiskSpace>,
}

impl SpaceBudget {
    /// Counts expired but uncollected bytes as free. Otherwise each check would cut the history further.
    pub(crate) fn count_free(&mut self, uncollected: u64) {
        let each = uncollected / self.space.len().max(1) as u64;
        let space = self.space.iter_mut();
        space.for_each(|disk| disk.free = disk.free.saturating_add(each));
    }

    /// The free bytes of the fullest disk.
    pub(crate) fn least_free(&self) -> u64 {
        let free = self.space.iter().map(|disk| disk.free);
        free.min().unwrap_or(u64::MAX)
    }

    /// The bytes that expire if the GC horizon rises to `floor`.
    pub(crate) fn expiring_bytes(&self, floor: Lsn) -> u64 {
        let expiring_bytes = |disk: &DiskSpace| {
            disk.bytes_after(self.floor) - disk.bytes_after(floor.max(self.floor))
        };
        self.space.iter().map(expiring_bytes).sum()
    }

    /// The lowest GC horizon at which the history fits on every disk, or [`Lsn::NONE`] if it already fits.
    pub(crate) fn lowest(&self, divisor: u64) -> Lsn {
        let lowest = self.space.iter().map(|r| r.lowest(self.floor, divisor));
        lowest.max().unwrap_or(Lsn::NONE)
    }

    /// Whether the history uses over half of its share on any disk.
    pub(crate) fn is_tight(&self, divisor: u64) -> bool {
        self.space.iter().any(|r| r.is_tight(self.floor, divisor))
    }

    /// The time span that fits on the fullest disk, extrapolated from the span `current_span` of the current history.
    pub(crate) fn reach(&self, divisor: u64, current_span: Duration) -> Duration {
        let reaches = self
            .space
            .iter()
            .map(|r| r.reach(self.floor, divisor, current_span));
        reaches.min().unwrap_or(Duration::MAX)
    }
}

impl Timeline {
    /// Measures each disk's free space and its history above the GC horizon `floor`.
    pub(crate) fn space(&self, floor: Lsn) -> SpaceBudget {
        let free = |dir: &Path| match self.storage.in_memory {
            true => memory::available_bytes(Path::new("/")),
            false => self.storage.disk.free_bytes(dir).ok(),
        };
        let mut space = BTreeMap::new();
        for (machine, usage) in self.storage.link.disk_usage(&free) {
            let disk = space.entry((machine, usage.device)).or_insert(DiskSpace {
                // Treat unknown free space as unlimited.
                free: usage.free.unwrap_or(u64::MAX),
                deltas: Vec::new(),
            });
            disk.deltas.extend(usage.deltas);
        }
        SpaceBudget {
            floor,
            space: space.into_values().collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(free: u64, deltas: &[(u64, u64, u64)]) -> DiskSpace {
        let layer = |&(first, last, bytes): &(u64, u64, u64)| (Lsn(first)..=Lsn(last), bytes);
        DiskSpace {
            free,
            deltas: deltas.iter().map(layer).collect(),
        }
    }

    #[test]
    fn history_begins_where_it_fits_into_its_share() {
        let deltas = [(1, 100, 1000), (101, 200, 1000), (201, 300, 1000)];
        // A fifth of 15,000 is enough.
        assert_eq!(disk(12_000, &deltas).lowest(Lsn::NONE, 5), Lsn::NONE);
        // A fifth of 10,000 fits the last two layers.
        assert_eq!(disk(7_000, &deltas).lowest(Lsn::NONE, 5), Lsn(100));
        // Half of 3,000 fits one and a half layers.
        assert_eq!(disk(0, &deltas).lowest(Lsn::NONE, 2), Lsn(150));
        // Bytes below the GC horizon are not history, which shrinks the share.
        assert_eq!(disk(0, &deltas).lowest(Lsn(100), 2), Lsn(200));
        assert_eq!(disk(0, &[]).lowest(Lsn::NONE, 2), Lsn::NONE);
    }

    /// If expired bytes counted as neither history nor free space until collected, each check would cut more history.
    #[test]
    fn expired_history_counts_as_free_space() {
        let deltas = [(1, 100, 1000), (101, 200, 1000), (201, 300, 1000)];
        let at = |floor| SpaceBudget {
            floor,
            space: vec![disk(0, &deltas)],
        };
        let lowest = at(Lsn::NONE).lowest(2);
        assert_eq!(lowest, Lsn(150));
        let mut next = at(lowest);
        assert_eq!(next.lowest(2), Lsn(225));
        next.count_free(at(Lsn::NONE).expiring_bytes(lowest));
        assert_eq!(next.lowest(2), Lsn::NONE);
    }

    #[test]
    fn the_window_that_fits_is_predicted() {
        let hour = Duration::from_secs(3600);
        let deltas = [(1, 100, 1000)];
        // The history uses less than half of its share of 3,000.
        assert_eq!(
            disk(14_000, &deltas).reach(Lsn::NONE, 5, hour),
            Duration::MAX
        );
        // The share of 1,500 is one and a half times the history.
        assert_eq!(
            disk(6_500, &deltas).reach(Lsn::NONE, 5, hour),
            hour.mul_f64(1.5)
        );
        // The share is half of the history.
        assert_eq!(
            disk(1_500, &deltas).reach(Lsn::NONE, 5, hour),
            hour.mul_f64(0.5)
        );
    }

    #[test]
    fn the_machine_says_what_memory_it_has() {
        let free = aurora_os::io::memory::available_bytes("/".as_ref());
        assert!(free.is_some_and(|bytes| (1 << 20..1 << 50).contains(&bytes)));
    }
}
