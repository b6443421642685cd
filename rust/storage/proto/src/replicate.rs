//! Plans a recovery's re-replication jobs: which copy sends which LSN range to which other copy.
//!
//! Starting at the target's SCL, the planner repeatedly picks the source whose records reach furthest without a gap:
//!
//! ```text
//!   target has  (0, 10]  (30, 35]       The group ends at 40.
//!   a has       (0, 20]
//!   b has       (0, 12]  (18, 40]
//!   jobs        (10, 20] from a, then (20, 40] from b
//! ```

use aurora_page::Lsn;
use aurora_redo::{History, PgId};

use crate::answer::Inventory;
use crate::quorum::NodeId;
use crate::recovery::{Job, RecoveryError};

/// The records that one copy holds, truncated at the VDL.
#[derive(Debug)]
pub(crate) struct CopyRecords {
    pub(crate) node: NodeId,
    /// The copy is complete up to this LSN.
    pub(crate) scl: Lsn,
    /// The copy can supply only records above this LSN. Nonzero only for a log-only copy that has trimmed its log.
    from: Lsn,
    is_tail: bool,
    /// The newest record that the copy trimmed is no longer on the timeline, so the copy cannot tell where the group
    /// ends.
    is_trim_point_off_timeline: bool,
    /// The LSN of the group's last record up to the VDL, known from the back link of the following record. `None` if
    /// this copy lacks that following record.
    last: Option<Lsn>,
    /// The newest records, as (LSN, previous LSN in the group), ascending: all above the SCL, and some below it.
    links: Vec<(Lsn, Lsn)>,
}

impl CopyRecords {
    pub(crate) fn of(inventory: &Inventory, history: &History, vdl: Lsn) -> CopyRecords {
        let is_on_timeline = |lsn: Lsn| history.origin_of(lsn).is_some();
        // The back link of the first record above the VDL identifies the last record that survives truncation.
        let beyond = inventory
            .records
            .iter()
            .find(|(lsn, ..)| *lsn > vdl && is_on_timeline(*lsn));
        let last = beyond.map(|(_, prev, _)| *prev).filter(|prev| *prev <= vdl);
        let mut scl = history.floor(inventory.scl);
        if scl > vdl {
            scl = last.unwrap_or(vdl);
        }
        let links = inventory
            .records
            .iter()
            .filter(|(lsn, ..)| *lsn <= vdl && is_on_timeline(*lsn));
        CopyRecords {
            node: inventory.node,
            scl,
            from: Lsn::NONE,
            is_tail: false,
            is_trim_point_off_timeline: false,
            last,
            links: links.map(|(lsn, prev, _)| (*lsn, *prev)).collect(),
        }
    }

    /// Marks this as a log-only copy that has trimmed its records up to `released`, which may be off the timeline by
    /// now.
    pub(crate) fn of_tail(self, released: Lsn, history: &History) -> CopyRecords {
        let from = history.floor(released);
        CopyRecords {
            from,
            is_tail: true,
            is_trim_point_off_timeline: from < released,
            ..self
        }
    }

    /// Whether this is a log-only copy.
    pub(crate) fn is_tail(&self) -> bool {
        self.is_tail
    }

    /// The LSN up to which the copy has trimmed its records.
    pub(crate) fn trimmed_upto(&self) -> Lsn {
        self.from
    }

    /// The highest LSN that this copy knows the group to have reached. `Lsn::NONE` if the copy trimmed all its records
    /// and the timeline was then truncated. The group's end is then taken from the full copies, because they have the
    /// last surviving record.
    fn highest_known_lsn(&self) -> Lsn {
        match self.links.last() {
            Some((lsn, _)) if *lsn > self.scl => *lsn,
            _ if self.is_trim_point_off_timeline && self.from >= self.scl => Lsn::NONE,
            _ => self.scl,
        }
    }

    /// Whether garbage collection up to `floor` has left a full copy's records above `at` intact. That holds if `at`
    /// has reached `floor`, or if the first record after `at` is above `floor`.
    fn has_all_above(&self, at: Lsn, floor: Lsn) -> bool {
        let is_next = |(lsn, prev): &(Lsn, Lsn)| *lsn > floor && *prev <= at;
        at >= floor || self.links.iter().any(is_next)
    }

    /// The end of the gapless range that this copy has above `at`, or `None` if that range is empty.
    fn gapless_end(&self, at: Lsn) -> Option<Lsn> {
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

/// The end of a group after truncation at the VDL, which its next record will link back to.
///
/// One copy's SCL may be above the last surviving record. But when a copy that holds the first truncated record
/// installs the new timeline, its SCL drops to that record's back link, whatever the jobs have sent it. A next record
/// that linked to a higher LSN would leave that copy with a gap, so the back link caps the result.
pub(crate) fn end_of(holdings: &[CopyRecords]) -> Lsn {
    let newest = holdings.iter().map(CopyRecords::highest_known_lsn).max();
    let back_links = holdings.iter().filter_map(|holding| holding.last);
    back_links.fold(newest.unwrap_or(Lsn::NONE), Lsn::min)
}

/// The LSN up to which log-only copies have trimmed the group, if all full copies that replied are empty. It proves
/// that the group had data, even if truncation has left the log-only copies unable to say how much.
pub(crate) fn trimmed_without_full_copy(holdings: &[CopyRecords]) -> Option<Lsn> {
    let full_copy_has_data = holdings.iter().any(|of| !of.is_tail && !of.scl.is_none());
    let trimmed = holdings.iter().map(CopyRecords::trimmed_upto).max();
    trimmed.filter(|upto| !full_copy_has_data && !upto.is_none())
}

/// Appends the jobs that bring `target` from its SCL up to the LSN `tail`. Each job uses the source with the longest
/// gapless range from that point. Ranges that the target already has are skipped.
pub(crate) fn jobs_for(
    pg: PgId,
    target: &CopyRecords,
    sources: &[CopyRecords],
    tail: Lsn,
    floor: Lsn,
    jobs: &mut Vec<Job>,
) -> Result<(), RecoveryError> {
    let mut at = target.scl;
    while at < tail {
        if let Some(reached) = target.gapless_end(at) {
            at = reached;
            continue;
        }
        let candidates = sources.iter().filter(|source| source.from <= at);
        let best = candidates
            .filter_map(|source| Some((source.gapless_end(at)?.min(tail), source)))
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
            // Log-only copies run no garbage collection, so they have every record that they have not trimmed.
            pages: at < floor && !source.is_tail,
        });
        at = upto;
    }
    Ok(())
}

/// Like [`jobs_for`], for a log-only target, which takes no pages.
///
/// The target does not need the records up to `full_copies_lsn`, which all full copies have. It skips them if it is
/// empty or if no source still has them, and gets the rest as records. If the sources cannot supply the rest, there are
/// no jobs, and the target waits for a node that can.
pub(crate) fn jobs_for_tail(
    pg: PgId,
    target: &CopyRecords,
    sources: &[CopyRecords],
    (full_copies_lsn, tail, floor): (Lsn, Lsn, Lsn),
) -> Vec<Job> {
    let (mut at, mut jobs) = (target.scl, Vec::new());
    let skip_upto = full_copies_lsn.min(tail);
    let full = sources.iter().filter(|source| !source.is_tail);
    let full = full.max_by_key(|source| source.scl);
    while at < tail {
        if let Some(reached) = target.gapless_end(at) {
            at = reached;
            continue;
        }
        let has_records = |source: &&CopyRecords| match source.is_tail {
            true => source.from <= at,
            false => source.has_all_above(at, floor),
        };
        let candidates = sources.iter().filter(has_records);
        let best = candidates
            .filter_map(|source| Some((source.gapless_end(at)?.min(tail), source)))
            .max_by_key(|(upto, source)| (*upto, !source.is_tail));
        let skips = skip_upto > at && (at.is_none() || best.is_none());
        let (from, upto) = match (best, full) {
            (_, Some(full)) if skips => (full, skip_upto),
            (Some((upto, source)), _) => (source, upto),
            _ => return Vec::new(),
        };
        jobs.push(Job {
            pg,
            from: from.node,
            to: target.node,
            after: at,
            upto,
            pages: skips,
        });
        at = upto;
    }
    jobs
}
