//! Who gives what to whom, so that a copy becomes complete: the arithmetic behind a recovery's jobs.

use aurora_page::Lsn;
use aurora_redo::{History, PgId};

use crate::answer::Inventory;
use crate::quorum::NodeId;
use crate::recovery::{Job, RecoveryError};

/// What one copy has of a group, cut at the VDL.
#[derive(Debug)]
pub(crate) struct Holding {
    pub(crate) node: NodeId,
    /// Everything up to here.
    pub(crate) scl: Lsn,
    /// It can give what begins here or above.
    from: Lsn,
    is_tail: bool,
    /// The newest record that it has given up was cut off since: it cannot tell where the group ends now.
    was_cut: bool,
    /// The group's last record up to the VDL, if this copy has the next one.
    last: Option<Lsn>,
    /// The newest records, as (LSN, previous LSN in the group), ascending: all above the SCL, and some below it.
    links: Vec<(Lsn, Lsn)>,
}

impl Holding {
    pub(crate) fn of(inventory: &Inventory, history: &History, vdl: Lsn) -> Holding {
        let counts = |lsn: Lsn| history.origin_of(lsn).is_some();
        // The first record beyond the VDL links to the last one that stays.
        let beyond = inventory
            .records
            .iter()
            .find(|(lsn, ..)| *lsn > vdl && counts(*lsn));
        let last = beyond.map(|(_, prev, _)| *prev).filter(|prev| *prev <= vdl);
        let mut scl = history.floor(inventory.scl);
        if scl > vdl {
            scl = last.unwrap_or(vdl);
        }
        let links = inventory
            .records
            .iter()
            .filter(|(lsn, ..)| *lsn <= vdl && counts(*lsn));
        Holding {
            node: inventory.node,
            scl,
            from: Lsn::NONE,
            is_tail: false,
            was_cut: false,
            last,
            links: links.map(|(lsn, prev, _)| (*lsn, *prev)).collect(),
        }
    }

    /// The same of a tail that has given up the records up to `released`, whatever of them still counts in the History.
    pub(crate) fn of_tail(self, released: Lsn, history: &History) -> Holding {
        let from = history.floor(released);
        Holding {
            from,
            is_tail: true,
            was_cut: from < released,
            ..self
        }
    }

    /// It keeps the end of the log only.
    pub(crate) fn is_tail(&self) -> bool {
        self.is_tail
    }

    /// It has given up the records up to here.
    pub(crate) fn kept_above(&self) -> Lsn {
        self.from
    }

    /// The newest LSN of which this copy knows that it is, or must be, complete. Where all that it had was given up and then cut, full copies
    /// know: they have the record before the cut.
    fn newest(&self) -> Lsn {
        match self.links.last() {
            Some((lsn, _)) if *lsn > self.scl => *lsn,
            _ if self.was_cut && self.from >= self.scl => Lsn::NONE,
            _ => self.scl,
        }
    }

    /// Whether a full copy has every record above `at`, though it may have collected those up to `floor`: the next one lies above that.
    fn has_all_above(&self, at: Lsn, floor: Lsn) -> bool {
        let is_next = |(lsn, prev): &(Lsn, Lsn)| *lsn > floor && *prev <= at;
        at >= floor || self.links.iter().any(is_next)
    }

    /// How far this copy has everything above `at`, if it has anything.
    fn reach(&self, at: Lsn) -> Option<Lsn> {
        if self.scl > at {
            return Some(self.scl);
        }
        let start = self.links.partition_point(|(lsn, _)| *lsn <= at);
        let mut reached = at;
        for (lsn, prev) in &self.links[start..] {
            if *prev > reached {
                break;
            }
            reached = *lsn;
        }
        (reached > at).then_some(reached)
    }
}

/// Where a group ends once it is cut at the VDL: what its next record will link to. A copy may be complete beyond the last record.
/// Who has the next one falls back behind that with the cut, whatever it is given before, so the group ends no later than that one says.
pub(crate) fn end_of(holdings: &[Holding]) -> Lsn {
    let newest = holdings.iter().map(Holding::newest).max();
    let named = holdings.iter().filter_map(|holding| holding.last);
    named.fold(newest.unwrap_or(Lsn::NONE), Lsn::min)
}

/// Up to where tails have given up a group of which no full copy here has anything. Those that were cut cannot say what it had.
pub(crate) fn given_up_unseen(holdings: &[Holding]) -> Option<Lsn> {
    let is_seen = holdings.iter().any(|of| !of.is_tail && !of.scl.is_none());
    let given_up = holdings.iter().map(Holding::kept_above).max();
    given_up.filter(|upto| !is_seen && !upto.is_none())
}

/// The jobs that bring `target` from its SCL to `tail`: at each point the source that reaches furthest, and none where
/// the target has the records itself.
pub(crate) fn jobs_for(
    pg: PgId,
    target: &Holding,
    sources: &[Holding],
    tail: Lsn,
    floor: Lsn,
    jobs: &mut Vec<Job>,
) -> Result<(), RecoveryError> {
    let mut at = target.scl;
    while at < tail {
        if let Some(reached) = target.reach(at) {
            at = reached;
            continue;
        }
        let giving = sources.iter().filter(|source| source.from <= at);
        let best = giving
            .filter_map(|source| Some((source.reach(at)?.min(tail), source)))
            .max_by_key(|(upto, source)| (*upto, !source.is_tail));
        let (upto, source) = best.ok_or(RecoveryError::Hole {
            pg,
            after: at,
            upto: tail,
        })?;
        jobs.push(Job {
            pg,
            from: source.node,
            to: target.node,
            after: at,
            upto,
            // Tails collect nothing: what they have not given up, they have record by record.
            pages: at < floor && !source.is_tail,
        });
        at = upto;
    }
    Ok(())
}

/// The same for a tail, which takes no pages. What all full copies have (`shared`) it need not have: it passes over that where it has nothing,
/// or where nobody has the records any more. The rest it gets record by record. No jobs where nobody here has all of those: it waits for who does.
pub(crate) fn jobs_for_tail(
    pg: PgId,
    target: &Holding,
    sources: &[Holding],
    (shared, tail, floor): (Lsn, Lsn, Lsn),
) -> Vec<Job> {
    let (mut at, mut jobs) = (target.scl, Vec::new());
    let passed = shared.min(tail);
    let full = sources.iter().filter(|source| !source.is_tail);
    let full = full.max_by_key(|source| source.scl);
    while at < tail {
        if let Some(reached) = target.reach(at) {
            at = reached;
            continue;
        }
        let has_records = |source: &&Holding| match source.is_tail {
            true => source.from <= at,
            false => source.has_all_above(at, floor),
        };
        let giving = sources.iter().filter(has_records);
        let best = giving
            .filter_map(|source| Some((source.reach(at)?.min(tail), source)))
            .max_by_key(|(upto, source)| (*upto, !source.is_tail));
        let passes = passed > at && (at.is_none() || best.is_none());
        let (from, upto) = match (best, full) {
            (_, Some(full)) if passes => (full, passed),
            (Some((upto, source)), _) => (source, upto),
            _ => return Vec::new(),
        };
        jobs.push(Job {
            pg,
            from: from.node,
            to: target.node,
            after: at,
            upto,
            pages: passes,
        });
        at = upto;
    }
    jobs
}
