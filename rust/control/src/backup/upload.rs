//! What the owner of a backup does next: where its log goes on, which node can give it, whether a base is due, what can be restored
//! by then.

use aurora_page::{Lsn, inject_bug};
use aurora_proto::{Abandoned, Manifest, NodeId};
use aurora_redo::History;

use super::{BaseFacts, RangeFacts, base_is_due, parts, uncovered};

/// The last LSN of what is in a backup.
pub fn covered(bases: &[BaseFacts], ranges: &[RangeFacts]) -> Lsn {
    let log = ranges.iter().map(|range| range.to);
    let all = log.chain(bases.iter().map(|base| base.lsn));
    all.max().unwrap_or(Lsn::NONE)
}

/// The end of a History that is closed; of one that is open, where it began.
fn end_of(history: &History) -> Lsn {
    let last = history.intervals().last();
    last.map_or(
        Lsn::NONE,
        |i| if i.is_open() { i.first.prev() } else { i.last },
    )
}

/// Up to where there is anything to upload: the VDL, or what a backtrack has left above it.
pub fn upto(manifest: &Manifest, vdl: Lsn) -> Lsn {
    let left = manifest.abandoned.iter().map(|past| end_of(&past.history));
    left.fold(vdl, Lsn::max)
}

/// Where the next range begins. None as long as no base is there, or on its way, that it could go on from: `bases` are the ends of both.
pub fn log_from(
    ranges: &[RangeFacts],
    bases: impl Iterator<Item = Lsn>,
    collection_floor: Lsn,
) -> Option<Lsn> {
    let floor = collection_floor;
    inject_bug!(LogGoesOnOverCollected => let floor = Lsn::NONE);
    match ranges.iter().map(|range| range.to).max() {
        Some(last) if last >= floor => Some(last),
        // What came after the last range is collected in part: it goes on after a newer base.
        _ => bases.filter(|lsn| *lsn >= floor).min(),
    }
}

/// A node, and which of those that had its place.
pub type KnownAs = (NodeId, u64);

/// Whether nodes that together are complete have all of what was left by backtracks above an LSN.
pub fn knows_left(manifest: &Manifest, nodes: &[KnownAs], above: Lsn) -> bool {
    let left = |past: &&Abandoned| end_of(&past.history) > above;
    let mut left = manifest.abandoned.iter().filter(left);
    left.all(|past| had_all(past, nodes))
}

fn had_all(past: &Abandoned, nodes: &[KnownAs]) -> bool {
    nodes.iter().all(|node| past.complete.contains(node))
}

/// The kept Histories that nodes which together are complete have all of: the present one, and of those that were left what they had then.
pub fn known_histories(manifest: &Manifest, nodes: &[KnownAs]) -> Vec<History> {
    let left = manifest.abandoned.iter();
    let known = left.filter(|past| had_all(past, nodes));
    let known = known.map(|past| &past.history).chain([&manifest.history]);
    let known: Vec<&History> = known.collect();
    let has = |history: &&History| {
        inject_bug!(LeftCountsAsKnown => return true);
        known.iter().any(|known| known.includes(history))
    };
    manifest.histories().filter(has).cloned().collect()
}

/// The next stretch of log, above the first and up to the second LSN, that nodes can give which together are complete: `(from, upto]`, or what comes
/// of it before, or after, something that was left and that they lack. What nobody has leaves a hole, which only Histories see that have
/// LSNs in it. Nothing is to be given where both are the same.
pub fn next_stretch(manifest: &Manifest, nodes: &[KnownAs], from: Lsn, upto: Lsn) -> (Lsn, Lsn) {
    let (mut from, mut upto) = (from, upto.max(from));
    let known = known_histories(manifest, nodes);
    for (above, last) in lacking(manifest, &known) {
        let next = |known: &History| known.next_after(from).is_some_and(|lsn| lsn <= above);
        if from >= last {
            continue;
        }
        match known.iter().any(next) {
            true => upto = upto.min(above),
            // Nothing lies before it.
            false => from = last,
        }
    }
    (from, upto.max(from))
}

/// Stretches that hold nothing but what was left and is not known in full, ascending.
fn lacking(manifest: &Manifest, known: &[History]) -> Vec<(Lsn, Lsn)> {
    let mut lacking = Vec::new();
    for past in &manifest.abandoned {
        let with = |known: &History| match known.includes(&past.history) {
            true => Lsn::MAX,
            false => known.common_prefix(&past.history),
        };
        let shared = known.iter().map(with).max().unwrap_or(Lsn::NONE);
        let own = past.history.intervals().iter().filter(|i| i.last > shared);
        lacking.extend(own.map(|i| (i.first.prev().max(shared), i.last)));
    }
    lacking.sort_unstable();
    lacking
}

/// Whether what is in a backup gives the newest moment of a History, up to the VDL, that it covers: between a base and the log there
/// may be a hole, until the next base is there.
pub fn is_whole(bases: &[BaseFacts], ranges: &[RangeFacts], history: &History, vdl: Lsn) -> bool {
    let at = history.floor(covered(bases, ranges).min(vdl));
    parts(bases, ranges, history, at).is_ok()
}

/// Whether a new base is to be taken, of a cluster with this History, VDL and collection floor.
pub fn base_is_wanted(
    bases: &[BaseFacts],
    ranges: &[RangeFacts],
    manifest: &Manifest,
    vdl: Lsn,
    now_us: i64,
) -> bool {
    // By number: after a backtrack the last one may have a lower LSN than those before it.
    let last = bases.iter().max_by_key(|base| base.id);
    let after = last.map_or(Lsn::NONE, |base| base.lsn);
    // What a backtrack has left above the base is not new, and never becomes less.
    let is_new = |range: &&RangeFacts| {
        let next = manifest.history.next_after(range.from.max(after));
        next.is_some_and(|lsn| lsn <= range.to)
    };
    let since = ranges.iter().filter(is_new);
    let log_bytes = since.map(|range| range.bytes).sum();
    let end = covered(bases, ranges);
    // What came since the last range is collected in part: only a base goes on from here.
    let broken = end < manifest.collection_floor && end < vdl;
    broken
        || !is_whole(bases, ranges, &manifest.history, vdl)
        || base_is_due(last, log_bytes, now_us)
}

/// The base from which the window of the present History begins: the first that the log goes on from, up to what is covered. Not those
/// that are kept for a snapshot alone.
pub fn first_base(
    bases: &[BaseFacts],
    ranges: &[RangeFacts],
    history: &History,
    covered: Lsn,
) -> Option<usize> {
    let reaches = |i: &usize| uncovered(ranges, history, bases[*i].lsn, covered).is_none();
    let able = (0..bases.len()).filter(reaches);
    able.min_by_key(|i| bases[*i].lsn)
}

/// Versions above it are needed for what is to be uploaded yet; none as long as neither log nor a base is there.
pub fn pinned(ranges: &[RangeFacts], base_in_progress: Option<Lsn>) -> Option<Lsn> {
    let last = ranges.iter().map(|range| range.to).max();
    last.or(base_in_progress)
}

#[cfg(test)]
mod tests {
    use aurora_page::VolumeId;
    use aurora_proto::{ClusterId, NewCluster};

    use super::*;

    const N0: &[KnownAs] = &[(NodeId(0), 1)];
    const N1: &[KnownAs] = &[(NodeId(1), 1)];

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

    /// Left at 900 for 600, when node 0 had all of it; goes on above 1000.
    fn backtracked() -> Manifest {
        let created = Manifest::create(NewCluster {
            cluster: ClusterId(1),
            origin: VolumeId(1),
            region: "local".into(),
            page_bytes: 32 * 1024,
            segment_pages: 64,
            window: 100,
            nodes: vec![],
            config: Default::default(),
            created_us: 0,
        });
        let left = created
            .backtracked(Lsn(600), Lsn(900), 10)
            .expect("happened");
        left.with_complete(N0.to_vec())
    }

    /// A base said that it has what its node never had, and a range that it holds all of a stretch: a restore to what a backtrack had left
    /// gave other rows than those, without a word (`aurora-sim --kind backup`, world 163).
    #[test]
    fn what_a_node_lacks_of_what_was_left_is_left_out() {
        let manifest = backtracked();
        assert!(knows_left(&manifest, N0, Lsn(0)) && !knows_left(&manifest, N1, Lsn(0)));
        assert!(knows_left(&manifest, N1, Lsn(900)), "it is in the backup");
        assert_eq!(known_histories(&manifest, N0).len(), 2);
        assert_eq!(known_histories(&manifest, N1).len(), 1);
        assert_eq!(known_histories(&manifest, N1)[0], manifest.history);
        let both = [N0, N1].concat();
        assert!(!knows_left(&manifest, &both, Lsn(0)), "one lacks it");
        assert_eq!(known_histories(&manifest, &both).len(), 1);
        let of = |node, from, upto| next_stretch(&manifest, node, Lsn(from), Lsn(upto));
        assert_eq!(of(N0, 500, 1200), (Lsn(500), Lsn(1200)));
        assert_eq!(of(N1, 500, 1200), (Lsn(500), Lsn(600)));
        assert_eq!(of(N1, 600, 1200), (Lsn(900), Lsn(1200)));
        assert_eq!(of(N1, 700, 800), (Lsn(900), Lsn(900)), "nothing is left");
        assert_eq!(of(N1, 950, 1200), (Lsn(950), Lsn(1200)));
    }

    /// An idle cluster that had gone back was given a new base every day, for ever (`aurora-sim --kind backup`, world 2556).
    #[test]
    fn what_was_left_above_a_base_asks_for_no_other() {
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
            base_is_wanted(&bases, ranges, &manifest, Lsn(vdl), 2 * day_us)
        };
        let left = range(500, 900);
        assert!(!wanted(&[left], 600));
        assert!(wanted(&[left, range(900, 1100)], 1100), "there is more");
    }

    #[test]
    fn before_what_is_lacking_there_may_be_nothing() {
        // Recovered at 900, so that what is left has LSNs above 1001 only, and left at 1100 for 900.
        let first = backtracked();
        let again = first
            .backtracked(Lsn(600), Lsn(1100), 20)
            .expect("happened");
        let (from, _) = next_stretch(&again, N1, Lsn(900), Lsn(2000));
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
