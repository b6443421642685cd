//! The disk space that old page versions may use.
//!
//! Versions are kept for the window, and for a backup that has yet to upload them. Neither may fill a disk, for on a full one nothing can
//! be committed: each has its share of the room, and the collection floor rises where that is not enough.
//!
//! ```text
//!   delta layers, by LSN  ▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒░░░░░░░░░░░░░
//!                         ^ the floor        ^ is to rise to here: what came after takes its share, of free and ▒ and ░
//! ```

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use aurora_page::Lsn;

use crate::io::memory;
use crate::timeline::Timeline;

/// One part in so many is for a window that nobody has chosen.
pub(crate) const FOR_DEFAULT: u64 = 5;
/// One part in so many is for a window that somebody has chosen, and for what is to be uploaded yet. Merging layers takes as much again for a
/// while.
pub(crate) const FOR_CHOSEN: u64 = 3;

/// The history on one disk, and the room for it.
#[derive(Debug)]
struct DiskSpace {
    free: u64,
    /// LSNs and bytes of each delta layer.
    deltas: Vec<(RangeInclusive<Lsn>, u64)>,
}

impl DiskSpace {
    /// Bytes of what came after an LSN. A layer that begins before it counts in part.
    fn after(&self, floor: Lsn) -> u64 {
        let part = |(lsns, bytes): &(RangeInclusive<Lsn>, u64)| {
            let all = lsns.end().0 - lsns.start().0 + 1;
            let newer = lsns.end().0.saturating_sub(floor.0).min(all);
            (u128::from(*bytes) * u128::from(newer) / u128::from(all)) as u64
        };
        self.deltas.iter().map(part).sum()
    }

    /// What history may take, of which `floor` is the beginning now.
    fn share(&self, floor: Lsn, one_in: u64) -> u64 {
        self.free.saturating_add(self.after(floor)) / one_in
    }

    /// Where history must begin to take no more than its share; [`Lsn::NONE`] if it does not take more.
    fn lowest(&self, floor: Lsn, one_in: u64) -> Lsn {
        let share = self.share(floor, one_in);
        if self.after(floor) <= share {
            return Lsn::NONE;
        }
        let newest = self.deltas.iter().map(|(lsns, _)| lsns.end().0).max();
        let (mut low, mut high) = (floor.0, newest.unwrap_or(floor.0));
        while low < high {
            let middle = low + (high - low) / 2;
            match self.after(Lsn(middle)) <= share {
                true => high = middle,
                false => low = middle + 1,
            }
        }
        Lsn(high)
    }

    /// Whether half of the share is taken. Before that, what came in an hour says nothing of the days to come.
    fn is_tight(&self, floor: Lsn, one_in: u64) -> bool {
        self.after(floor) > self.share(floor, one_in) / 2
    }

    /// How far back history will reach if it goes on as in the time that it reaches back for now.
    fn reach(&self, floor: Lsn, one_in: u64, now: Duration) -> Duration {
        if !self.is_tight(floor, one_in) {
            return Duration::MAX;
        }
        now.mul_f64(self.share(floor, one_in) as f64 / self.after(floor) as f64)
    }
}

/// The history on all disks of a cluster, and the room for it.
pub(crate) struct SpaceBudget {
    floor: Lsn,
    space: Vec<DiskSpace>,
}

impl SpaceBudget {
    /// Counts what was given up and is not collected yet as room: each look would cut more of the history otherwise.
    pub(crate) fn count_free(&mut self, uncollected: u64) {
        let each = uncollected / self.space.len().max(1) as u64;
        let space = self.space.iter_mut();
        space.for_each(|room| room.free = room.free.saturating_add(each));
    }

    /// Bytes that are history no more when the floor rises to here.
    pub(crate) fn given_up(&self, floor: Lsn) -> u64 {
        let given_up =
            |room: &DiskSpace| room.after(self.floor) - room.after(floor.max(self.floor));
        self.space.iter().map(given_up).sum()
    }

    /// Where history must begin to take no more than its share of any disk; [`Lsn::NONE`] if it does not take more.
    pub(crate) fn lowest(&self, one_in: u64) -> Lsn {
        let lowest = self.space.iter().map(|r| r.lowest(self.floor, one_in));
        lowest.max().unwrap_or(Lsn::NONE)
    }

    /// Whether there may soon be too little room on one.
    pub(crate) fn is_tight(&self, one_in: u64) -> bool {
        self.space.iter().any(|r| r.is_tight(self.floor, one_in))
    }

    /// How far back history will reach on the fullest disk if it goes on as in the time that it reaches back for now.
    pub(crate) fn reach(&self, one_in: u64, now: Duration) -> Duration {
        let reaches = self.space.iter().map(|r| r.reach(self.floor, one_in, now));
        reaches.min().unwrap_or(Duration::MAX)
    }
}

impl Timeline {
    /// Looks at the disks and at what history takes of them, above this collection floor.
    pub(crate) fn space(&self, floor: Lsn) -> SpaceBudget {
        let free = |dir: &Path| match self.storage.in_memory {
            true => memory::available_bytes(Path::new("/")),
            false => self.storage.disk.free_bytes(dir).ok(),
        };
        let mut space = BTreeMap::new();
        for (machine, usage) in self.storage.link.disk_usage(free) {
            let disk = space.entry((machine, usage.device)).or_insert(DiskSpace {
                // What cannot be asked is not known to be full.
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

    fn room(free: u64, deltas: &[(u64, u64, u64)]) -> DiskSpace {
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
        assert_eq!(room(12_000, &deltas).lowest(Lsn::NONE, 5), Lsn::NONE);
        // A fifth of 10,000 is for the last two layers.
        assert_eq!(room(7_000, &deltas).lowest(Lsn::NONE, 5), Lsn(100));
        // Half of 3,000 is for one and a half.
        assert_eq!(room(0, &deltas).lowest(Lsn::NONE, 2), Lsn(150));
        // What lies below the floor is no history any more, and the room for the rest is smaller for it.
        assert_eq!(room(0, &deltas).lowest(Lsn(100), 2), Lsn(200));
        assert_eq!(room(0, &[]).lowest(Lsn::NONE, 2), Lsn::NONE);
    }

    /// What had been given up was neither history nor free until it was collected: a second later more was cut, and so on.
    #[test]
    fn what_is_given_up_is_room() {
        let deltas = [(1, 100, 1000), (101, 200, 1000), (201, 300, 1000)];
        let at = |floor| SpaceBudget {
            floor,
            space: vec![room(0, &deltas)],
        };
        let lowest = at(Lsn::NONE).lowest(2);
        assert_eq!(lowest, Lsn(150));
        let mut next = at(lowest);
        assert_eq!(next.lowest(2), Lsn(225));
        next.count_free(at(Lsn::NONE).given_up(lowest));
        assert_eq!(next.lowest(2), Lsn::NONE);
    }

    #[test]
    fn what_will_not_fit_is_said_before() {
        let hour = Duration::from_secs(3600);
        let deltas = [(1, 100, 1000)];
        // Less than half of its share, of 3,000.
        assert_eq!(
            room(14_000, &deltas).reach(Lsn::NONE, 5, hour),
            Duration::MAX
        );
        // Most of its share, of 1,500: half as much again.
        assert_eq!(
            room(6_500, &deltas).reach(Lsn::NONE, 5, hour),
            hour.mul_f64(1.5)
        );
        // Half of what it takes.
        assert_eq!(
            room(1_500, &deltas).reach(Lsn::NONE, 5, hour),
            hour.mul_f64(0.5)
        );
    }

    #[test]
    fn the_machine_says_what_memory_it_has() {
        let free = crate::io::memory::available_bytes("/".as_ref());
        assert!(free.is_some_and(|bytes| (1 << 20..1 << 50).contains(&bytes)));
    }
}
