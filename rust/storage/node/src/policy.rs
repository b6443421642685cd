//! How a node spends its background I/O on refills, compaction, garbage collection and the scrub.

use std::time::Duration;

use aurora_page::{Lsn, inject_bug};
use aurora_store::{Load, NodeStore, Roots, Round, SharedWork, StoreError};

/// The scrub reads one byte for this many bytes of compaction's budget.
pub(crate) const SCRUB_SHARE: u64 = 16;
/// A scrub that is in no hurry reads everything once in this time.
const UNHURRIED_SCRUB_PASS: Duration = Duration::from_secs(3600);
/// It is slower than usual by at most this factor.
const SCRUB_SLOWDOWN_MAX: u64 = 10;
/// The load is heavy from this many records a second.
const HEAVY_RECORDS_PER_S: u128 = 2000;
/// Reads from storage matter if there is one for this many records. The longer chains then cost about as much as the
/// images that would shorten them.
const RECORDS_PER_READ: u64 = 256;
/// The rates are measured over at least this long.
const LOAD_PERIOD: Duration = Duration::from_millis(500);
/// A high rate counts for this long afterwards, so that a short stall does not set off all the postponed work.
const LOAD_HOLD: Duration = Duration::from_secs(2);

/// Divides a budget into slices of at most `slice` bytes. Urgent work, such as a flush, runs between two slices.
pub(crate) fn slices(budget: u64, slice: u64) -> impl Iterator<Item = u64> {
    (0..budget.div_ceil(slice)).map(move |index| (budget - index * slice).min(slice))
}

/// The scrub's budget for `period` while the CPU time is better saved, because a server is idle or commits need it.
///
/// A small volume would otherwise be read again every few minutes. A large one keeps the `usual` budget.
pub(crate) fn unhurried_scrub_budget(usual: u64, stored_bytes: u64, period: Duration) -> u64 {
    let part = period.div_duration_f64(UNHURRIED_SCRUB_PASS);
    let needed = (stored_bytes as f64 * part) as u64;
    (needed.saturating_mul(SCRUB_SHARE)).clamp(usual.div_ceil(SCRUB_SLOWDOWN_MAX), usual)
}

/// Limits the rate at which copies get pages. The size of a part is known only when it arrives, so a round may exceed
/// its grant, and later rounds repay the debt. Unused bytes do not carry over.
#[derive(Clone, Copy, Debug, Default)]
pub struct Budget {
    balance: i64,
}

impl Budget {
    /// Starts a round. `earned` is the allowance for the time since the last one.
    pub fn grant(&mut self, earned: u64) {
        self.balance = self.balance.min(0).saturating_add_unsigned(earned);
    }

    /// Records bytes that were transferred.
    pub fn spend(&mut self, moved: u64) {
        inject_bug!(DebtForgotten => let moved = moved.min(self.left()));
        self.balance = self.balance.saturating_sub_unsigned(moved);
    }

    /// The bytes that this round may still transfer.
    pub fn left(&self) -> u64 {
        self.balance.max(0).unsigned_abs()
    }
}

/// Derives the [`Load`] from the rates of records and of page reads.
#[derive(Debug, Default)]
pub(crate) struct LoadMeter {
    /// The VDL and the count of reads when the current period began. LSNs are dense, so the VDL counts records.
    start: Option<(Lsn, u64)>,
    period: Duration,
    /// How much longer each rate counts as high.
    writes_hold: Duration,
    reads_hold: Duration,
}

impl LoadMeter {
    /// Returns the load. `reads` is the total of [`NodeStore::pages_read`], and `elapsed` the time since the last call.
    pub fn measure(&mut self, vdl: Lsn, reads: u64, elapsed: Duration) -> Load {
        let start = *self.start.get_or_insert((vdl, reads));
        self.period += elapsed;
        if self.period >= LOAD_PERIOD {
            let period = std::mem::take(&mut self.period);
            let hold = |left: Duration, is_high| match is_high {
                true => LOAD_HOLD,
                false => left.saturating_sub(period),
            };
            let records = vdl.0.saturating_sub(start.0.0);
            let is_heavy = u128::from(records) * 1000 >= HEAVY_RECORDS_PER_S * period.as_millis();
            let is_read = reads.saturating_sub(start.1) > records / RECORDS_PER_READ;
            self.writes_hold = hold(self.writes_hold, is_heavy);
            self.reads_hold = hold(self.reads_hold, is_read);
            self.start = Some((vdl, reads));
        }
        match (self.writes_hold.is_zero(), self.reads_hold.is_zero()) {
            (true, _) => Load::Light,
            (false, false) => Load::Mixed,
            (false, true) => Load::WriteOnly,
        }
    }
}

/// One slice of compaction and garbage collection.
pub struct Compaction<'a> {
    /// The page versions that must be kept.
    pub roots: &'a Roots,
    /// The load on the volume.
    pub load: Load,
    /// Images and merges for the same roots, which the nodes of one process compute only once.
    pub shared: Option<&'a SharedWork>,
    /// About how many bytes each of the two steps may use.
    pub step_bytes: u64,
    /// About how many both together may use.
    pub total_bytes: u64,
}

impl<'a> Compaction<'a> {
    /// The slice of a node that has its disk to itself.
    pub fn new(roots: &'a Roots, step_bytes: u64) -> Compaction<'a> {
        Compaction {
            roots,
            load: Load::Light,
            shared: None,
            step_bytes,
            total_bytes: u64::MAX,
        }
    }

    /// Runs the slice, and returns the bytes used.
    ///
    /// An error that a peer can repair goes to `on_unreadable`, and does not fail the slice.
    pub fn run(
        &self,
        store: &NodeStore,
        on_unreadable: impl Fn(StoreError),
    ) -> Result<u64, StoreError> {
        let (roots, for_images) = (self.roots, self.roots);
        let all = Roots {
            vdl: Lsn::MAX,
            ..roots.clone()
        };
        inject_bug!(ImageAboveVdl => let for_images = &all);
        let (load, shared) = (self.load, self.shared);
        let round = |roots| Round {
            roots,
            load,
            shared,
        };
        let compacted = store.compact_in(round(for_images), self.step_bytes);
        let left = (self.total_bytes).saturating_sub(*compacted.as_ref().unwrap_or(&0));
        let collected = store.collect_in(round(roots), self.step_bytes.min(left));
        let mut used = 0;
        for step in [compacted, collected] {
            match step {
                Err(error) if error.other_copy_may_have_it() => on_unreadable(error),
                step => used += step?,
            }
        }
        Ok(used)
    }
}

/// Spends about `budget` bytes on the nodes of one process, which compute equal images and merges only once. Returns the
/// bytes that this has really cost, and whether work may be left. An error stops only its own node.
///
/// The nodes that are `present` take turns of at most `turn_bytes`, whose results stay in memory until all have had
/// theirs. Each gets one turn, and more if the work `may_go_on`.
pub fn compact_together<'s>(
    mut present: impl FnMut() -> Vec<&'s NodeStore>,
    (roots, load): (&Roots, Load),
    (budget, turn_bytes): (u64, u64),
    may_go_on: impl Fn() -> bool,
    on_error: impl Fn(StoreError),
) -> (u64, bool) {
    let mut spent = 0;
    loop {
        let (stores, shared) = (present(), SharedWork::default());
        let share = ((budget - spent) / stores.len().max(1) as u64).min(turn_bytes);
        let compaction = Compaction {
            load,
            shared: Some(&shared),
            total_bytes: share,
            ..Compaction::new(roots, share)
        };
        let (mut charged, mut has_more) = (0, false);
        for store in stores {
            match compaction.run(store, &on_error) {
                Ok(bytes) => (charged, has_more) = (charged + bytes, has_more || bytes >= share),
                Err(error) => on_error(error),
            }
        }
        // The reads that sharing has saved pay for more turns.
        let used = charged.saturating_sub(shared.saved_bytes());
        spent += used;
        let is_spent = used == 0 || budget.saturating_sub(spent) <= (budget / 4).min(turn_bytes);
        if !has_more || is_spent || !may_go_on() {
            return (spent, has_more);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_follows_the_rates_and_outlasts_a_short_stall() {
        use Load::{Light, Mixed, WriteOnly};
        let (mut meter, mut vdl, mut reads) = (LoadMeter::default(), 1 << 40, 500);
        let mut second = |(more_records, more_reads)| {
            (vdl, reads) = (vdl + more_records, reads + more_reads);
            meter.measure(Lsn(vdl), reads, Duration::from_secs(1))
        };
        let busy = [(0, 0), (100, 0), (9000, 5), (0, 0), (9000, 500)].map(&mut second);
        assert_eq!(busy, [Light, Light, WriteOnly, WriteOnly, Mixed]);
        let calming = [(9000, 0), (9000, 0), (0, 0), (0, 0)].map(&mut second);
        assert_eq!(calming, [Mixed, WriteOnly, WriteOnly, Light]);
    }

    #[test]
    fn an_unhurried_scrub_slows_down_only_for_small_volumes() {
        let read_in_a_second = |stored_bytes| {
            unhurried_scrub_budget(64_000_000, stored_bytes, Duration::from_secs(1)) / SCRUB_SHARE
        };
        let rates = [1_000_000, 3_600_001_000, 1 << 40].map(read_in_a_second);
        assert_eq!(rates, [400_000, 1_000_000, 4_000_000]);
    }

    /// If the round that repays the last of a debt also got its full grant, repairs could use twice their budget.
    #[test]
    fn bytes_that_pay_a_debt_are_not_granted_again() {
        let (mut budget, mut moved) = (Budget::default(), 0);
        for _ in 0..190 {
            budget.grant(100);
            let chunks = budget.left().div_ceil(190);
            budget.spend(chunks * 190);
            moved += chunks * 190;
        }
        assert_eq!((moved, budget.balance), (190 * 100, 0));
    }

    #[test]
    fn a_high_limit_gives_more_slices_and_no_longer_ones() {
        assert_eq!(Vec::from_iter(slices(1, 64)), [1]);
        assert_eq!(Vec::from_iter(slices(133, 64)), [64, 64, 5]);
        assert_eq!(slices(u64::MAX, 64).next(), Some(64));
    }
}
