//! Upload planning: which log range comes next, which nodes can supply it, whether a base is due, and which points are
//! restorable.

use aurora_page::{Lsn, inject_bug, mark};
use aurora_proto::{Abandoned, Manifest, NodeId};
use aurora_redo::History;

use super::{BaseFacts, RangeFacts, base_is_due, parts, uncovered};

/// The highest LSN in a backup.
pub fn covered(bases: &[BaseFacts], ranges: &[RangeFacts]) -> Lsn {
    let log = ranges.iter().map(|range| range.to);
    let all = log.chain(bases.iter().map(|base| base.lsn));
    all.max().unwrap_or(Lsn::NONE)
}

/// The last LSN of a closed timeline. For an open one, the LSN just before its last interval.
fn end_of(history: &History) -> Lsn {
    let last = history.intervals().last();
    last.map_or(
        Lsn::NONE,
        |i| if i.is_open() { i.first.prev() } else { i.last },
    )
}

/// The highest LSN to upload: the VDL, or the end of an abandoned timeline if that is higher.
pub fn upto(manifest: &Manifest, vdl: Lsn) -> Lsn {
    let ends = manifest.abandoned.iter().map(|past| end_of(&past.history));
    ends.fold(vdl, Lsn::max)
}

/// The start of the next log range. `bases` yields the LSNs of finished and running bases. `None` if neither the log
/// nor a base reaches the GC horizon.
pub fn log_from(
    ranges: &[RangeFacts],
    bases: impl Iterator<Item = Lsn>,
    collection_floor: Lsn,
) -> Option<Lsn> {
    let floor = collection_floor;
    inject_bug!(UploadSkipsCollectedRecords => let floor = Lsn::NONE);
    match ranges.iter().map(|range| range.to).max() {
        Some(last) if last >= floor => Some(last),
        // There is no range yet, or records after the last one may be garbage collected. Continue from a base.
        _ => bases.filter(|lsn| *lsn >= floor).min(),
    }
}

/// A node's id and incarnation.
pub type NodeIncarnation = (NodeId, u64);

/// Whether `nodes`, which together hold every protection group, have all records of every abandoned timeline that ends
/// above the LSN `above`.
pub fn has_abandoned_timelines(manifest: &Manifest, nodes: &[NodeIncarnation], above: Lsn) -> bool {
    let ends_above = |past: &&Abandoned| end_of(&past.history) > above;
    let mut abandoned_timelines = manifest.abandoned.iter().filter(ends_above);
    abandoned_timelines.all(|past| is_complete_on(past, nodes))
}

fn is_complete_on(past: &Abandoned, nodes: &[NodeIncarnation]) -> bool {
    nodes.iter().all(|node| past.complete.contains(node))
}

/// The retained timelines that the covering set `nodes` holds in full: the current one, the abandoned ones on which all
/// these nodes are complete, and any timeline contained in those.
pub fn known_histories(manifest: &Manifest, nodes: &[NodeIncarnation]) -> Vec<History> {
    let abandoned_timelines = manifest.abandoned.iter();
    let known = abandoned_timelines.filter(|past| is_complete_on(past, nodes));
    let known = known.map(|past| &past.history).chain([&manifest.history]);
    let known: Vec<&History> = known.collect();
    mark!("a base is taken from nodes that lack a timeline" if known.len() <= manifest.abandoned.len());
    let has = |history: &&History| {
        inject_bug!(PartialTimelineCountsAsComplete => return true);
        known.iter().any(|known| known.includes(history))
    };
    manifest.histories().filter(has).cloned().collect()
}

/// The first part of `(from, upto]` that the covering set `nodes` can supply. Equal bounds mean that there is none.
///
/// The result skips abandoned timelines that the nodes lack. That leaves a hole in the log, which affects only
/// timelines with LSNs in it. After a backtrack from 900 to 600, with nodes that lack part of (600, 900]:
///
/// ```text
///   (500, 1200]  ->  (500, 600]
///   (600, 1200]  ->  (900, 1200]
/// ```
pub fn next_available_range(
    manifest: &Manifest,
    nodes: &[NodeIncarnation],
    from: Lsn,
    upto: Lsn,
) -> (Lsn, Lsn) {
    let (mut from, mut upto) = (from, upto.max(from));
    let known = known_histories(manifest, nodes);
    for (above, last) in unavailable_ranges(manifest, &known) {
        let next = |known: &History| known.next_after(from).is_some_and(|lsn| lsn <= above);
        if from >= last {
            continue;
        }
        match known.iter().any(next) {
            true => upto = upto.min(above),
            // No available record precedes this range, so skip past it.
            false => from = last,
        }
    }
    (from, upto.max(from))
}

/// The LSN ranges that belong only to abandoned timelines outside `known`, ascending.
fn unavailable_ranges(manifest: &Manifest, known: &[History]) -> Vec<(Lsn, Lsn)> {
    let mut unavailable_ranges = Vec::new();
    for past in &manifest.abandoned {
        let with = |known: &History| match known.includes(&past.history) {
            true => Lsn::MAX,
            false => known.common_prefix(&past.history),
        };
        let shared = known.iter().map(with).max().unwrap_or(Lsn::NONE);
        let own = past.history.intervals().iter().filter(|i| i.last > shared);
        unavailable_ranges.extend(own.map(|i| (i.first.prev().max(shared), i.last)));
    }
    unavailable_ranges.sort_unstable();
    unavailable_ranges
}

/// Whether the backup's newest point on `history`, capped at `vdl`, can be restored. A hole between a base and the log
/// prevents that until the next base.
pub fn is_whole(bases: &[BaseFacts], ranges: &[RangeFacts], history: &History, vdl: Lsn) -> bool {
    let at = history.floor(covered(bases, ranges).min(vdl));
    parts(bases, ranges, history, at).is_ok()
}

/// Whether to take a new base, either because one is due or because the log has a hole.
pub fn needs_new_base(
    bases: &[BaseFacts],
    ranges: &[RangeFacts],
    manifest: &Manifest,
    vdl: Lsn,
    now_us: i64,
) -> bool {
    // Compare by id: after a backtrack, the latest base may have a lower LSN than earlier ones.
    let last = bases.iter().max_by_key(|base| base.id);
    let after = last.map_or(Lsn::NONE, |base| base.lsn);
    // Ignore abandoned log above the base. It is not new, and another base would not reduce it.
    let is_new = |range: &&RangeFacts| {
        let next = manifest.history.next_after(range.from.max(after));
        next.is_some_and(|lsn| lsn <= range.to)
    };
    mark!("only abandoned log lies above the last base" if ranges.iter().any(|it| it.to > after) && !ranges.iter().any(|it| is_new(&it)));
    let since = ranges.iter().filter(is_new);
    let log_bytes = since.map(|range| range.bytes).sum();
    let end = covered(bases, ranges);
    // Records after the backup's end may be garbage collected, so only a new base can continue the backup.
    let has_gc_gap = end < manifest.collection_floor && end < vdl;
    has_gc_gap
        || !is_whole(bases, ranges, &manifest.history, vdl)
        || base_is_due(last, log_bytes, now_us)
}

/// The base at which the restorable period of `history` starts: the oldest with unbroken log up to `covered`. This
/// excludes bases that are kept only for a snapshot.
pub fn first_base(
    bases: &[BaseFacts],
    ranges: &[RangeFacts],
    history: &History,
    covered: Lsn,
) -> Option<usize> {
    let reaches = |i: &usize| uncovered(ranges, history, bases[*i].lsn, covered).is_none();
    let candidates = (0..bases.len()).filter(reaches);
    candidates.min_by_key(|i| bases[*i].lsn)
}

/// The LSN above which garbage collection must keep records for upload. `None` if there is no log range and no running
/// base.
pub fn pinned(ranges: &[RangeFacts], base_in_progress: Option<Lsn>) -> Option<Lsn> {
    let last = ranges.iter().map(|range| range.to).max();
    last.or(base_in_progress)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::testing::manifest_of;

    const N0: &[NodeIncarnation] = &[(NodeId(0), 1)];
    const N1: &[NodeIncarnation] = &[(NodeId(1), 1)];

    fn range(from: u64, to: u64) -> RangeFacts {
        RangeFacts {
            from: Lsn(from),
            to: Lsn(to),
            first_us: 0,
            last_us: 0,
            bytes: 1,
            level: 0,
        }
    }

    /// A manifest backtracked from 900 to 600, with only node 0 complete. New LSNs start above 1000.
    fn backtracked() -> Manifest {
        let created = manifest_of(vec![]);
        let left = created
            .backtracked(Lsn(600), Lsn(900), 10)
            .expect("happened");
        left.with_complete(N0.to_vec())
    }

    /// A base or range must not claim records that its node never had. A restore to the abandoned timeline would
    /// silently return wrong rows.
    #[test]
    fn an_abandoned_timeline_that_a_node_lacks_is_skipped() {
        let manifest = backtracked();
        assert!(
            has_abandoned_timelines(&manifest, N0, Lsn(0))
                && !has_abandoned_timelines(&manifest, N1, Lsn(0))
        );
        assert!(
            has_abandoned_timelines(&manifest, N1, Lsn(900)),
            "it is in the backup"
        );
        assert_eq!(known_histories(&manifest, N0).len(), 2);
        assert_eq!(known_histories(&manifest, N1).len(), 1);
        assert_eq!(known_histories(&manifest, N1)[0], manifest.history);
        let both = [N0, N1].concat();
        assert!(
            !has_abandoned_timelines(&manifest, &both, Lsn(0)),
            "one lacks it"
        );
        assert_eq!(known_histories(&manifest, &both).len(), 1);
        let of = |node, from, upto| next_available_range(&manifest, node, Lsn(from), Lsn(upto));
        assert_eq!(of(N0, 500, 1200), (Lsn(500), Lsn(1200)));
        assert_eq!(of(N1, 500, 1200), (Lsn(500), Lsn(600)));
        assert_eq!(of(N1, 600, 1200), (Lsn(900), Lsn(1200)));
        assert_eq!(of(N1, 700, 800), (Lsn(900), Lsn(900)), "nothing is left");
        assert_eq!(of(N1, 950, 1200), (Lsn(950), Lsn(1200)));
    }

    /// If abandoned log counted as new, an idle cluster that has backtracked would get a new base backup every day.
    #[test]
    fn abandoned_log_above_a_base_triggers_no_new_base() {
        let manifest = backtracked();
        let day_us = 24 * 3600 * 1_000_000;
        let bases = [BaseFacts {
            id: 1,
            lsn: Lsn(600),
            floor: Lsn::NONE,
            histories: vec![manifest.history.clone()],
            taken_us: 0,
            bytes: 1,
        }];
        let wanted = |ranges: &[RangeFacts], vdl| {
            needs_new_base(&bases, ranges, &manifest, Lsn(vdl), 2 * day_us)
        };
        let left = range(500, 900);
        assert!(!wanted(&[left], 600));
        assert!(wanted(&[left, range(900, 1100)], 1100), "there is more");
    }

    #[test]
    fn an_empty_range_before_an_unavailable_one_is_skipped() {
        // Backtrack again, from 1100 to 600. The newly abandoned LSNs start at 1001, so (900, 1000] is empty.
        let first = backtracked();
        let again = first
            .backtracked(Lsn(600), Lsn(1100), 20)
            .expect("happened");
        let (from, _) = next_available_range(&again, N1, Lsn(900), Lsn(2000));
        assert_eq!(from, Lsn(1100));
    }

    #[test]
    fn the_log_goes_on_after_the_last_range_or_a_base_above_the_floor() {
        let ranges = [range(100, 200), range(200, 300)];
        let bases = || [Lsn(100), Lsn(400)].into_iter();
        assert_eq!(log_from(&ranges, bases(), Lsn(250)), Some(Lsn(300)));
        assert_eq!(log_from(&ranges, bases(), Lsn(350)), Some(Lsn(400)));
        assert_eq!(log_from(&[], bases(), Lsn(50)), Some(Lsn(100)));
        assert_eq!(log_from(&ranges, bases(), Lsn(450)), None);
        assert_eq!(pinned(&ranges, Some(Lsn(400))), Some(Lsn(300)));
        assert_eq!(pinned(&[], Some(Lsn(400))), Some(Lsn(400)));
    }
}
