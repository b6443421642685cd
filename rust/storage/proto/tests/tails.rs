//! Volumes with three full and three log-only copies ("tails"): their layout, quorums and recovery jobs.

use crate::common;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::PgId;
use common::*;

const PG: PgId = PgId(0);

fn tailed() -> Manifest {
    manifest(1, 100).with_tails()
}

/// The inventory of a copy that is complete up to `scl`. `records` are (LSN, back link) pairs above its VDL hint.
fn inventory(epoch: u64, node: u16, scl: u64, hint: u64, records: &[(u64, u64)]) -> Inventory {
    Inventory {
        pg: PG,
        node: NodeId(node),
        epoch,
        scl: Lsn(scl),
        vdl_hint: Lsn(hint),
        records: records
            .iter()
            .map(|(lsn, prev)| (Lsn(*lsn), Lsn(*prev), true))
            .collect(),
    }
}

/// A recovery with replies from these (node, SCL) pairs. The log-only copies have trimmed up to `released`.
fn recovery(
    manifest: &Manifest,
    replace: &[Replacement],
    copies: &[(u16, u64)],
    released: u64,
) -> Recovery {
    let mut recovery = Recovery::new(manifest, replace).unwrap();
    for &(node, scl) in copies {
        let heard = inventory(manifest.epoch, node, scl, scl, &[]);
        recovery.on_inventory(heard).unwrap();
        if manifest.tails().contains(NodeId(node)) {
            recovery.on_released(PG, NodeId(node), Lsn(released));
        }
    }
    recovery
}

#[test]
fn the_second_node_of_each_zone_is_log_only() {
    let plain = manifest(1, 100);
    assert_eq!((plain.tails(), plain.full()), (NodeSet::EMPTY, nodes(0..6)));
    let tailed = tailed();
    assert_eq!(tailed.tails(), nodes([1, 3, 5]));
    assert_eq!(tailed.full(), nodes([0, 2, 4]));
    let bytes = tailed.encode();
    assert_eq!(Manifest::decode(&bytes).unwrap(), tailed);
    // A release without log-only copies must not mistake one for a full copy.
    assert_eq!((plain.encode()[8], bytes[8]), (1, 3));
    for wrong in ["", "1 x", "1 9"] {
        let damaged = tailed.with_config("tails", wrong);
        match Manifest::decode(&damaged.encode()) {
            Err(ManifestError::Field { field: "tails", .. }) => {}
            other => panic!("{wrong:?}: {other:?}"),
        }
    }
}

#[test]
fn every_write_and_whatever_a_zone_and_one_more_leave_has_a_full_copy() {
    let manifest = tailed();
    let membership = manifest.membership(PG).unwrap();
    for bits in 0..64 {
        let some = NodeSet::of_low_bits(bits);
        let has_full = !some.intersection(manifest.full()).is_empty();
        assert!(
            !membership.write_quorum().satisfied(some) || has_full,
            "{some}"
        );
    }
    for (zone, more) in (0..3).flat_map(|zone| (0..6).map(move |more| (zone, more))) {
        let left = nodes((0..6).filter(|node| node / 2 != zone && *node != more));
        assert!(!left.intersection(manifest.full()).is_empty(), "{left}");
        assert!(membership.read_quorum().satisfied(left));
    }
    // The quorum is three of four while a zone is excluded.
    let narrow = manifest.without_zone(nodes([4, 5])).unwrap();
    assert_eq!(narrow.full(), nodes([0, 2]), "who is out is not waited for");
}

#[test]
fn tails_alone_do_not_open_a_volume() {
    let manifest = tailed().recovering();
    let alone = recovery(&manifest, &[], &[(1, 50), (3, 50), (5, 50)], 40);
    assert!(!alone.is_fenced());
    assert!(matches!(
        alone.plan(),
        Err(RecoveryError::NotEnough { missing, .. }) if missing == nodes([0, 2, 4])
    ));
    let one_more = [(1, 50), (3, 50), (5, 50), (2, 50)];
    let plan = recovery(&manifest, &[], &one_more, 40).plan().unwrap();
    assert!(plan.ready());
}

/// The only surviving full copy is behind, so the log-only copies still have the records that it lacks.
#[test]
fn tails_give_what_a_full_copy_lacks() {
    // The full copies may have garbage collected the records below 45.
    let manifest = tailed().with_floor(Lsn(45)).unwrap().recovering();
    let copies = [(0, 40), (1, 50), (3, 50)];
    let plan = recovery(&manifest, &[], &copies, 40).plan().unwrap();
    let job = Job {
        pg: PG,
        from: NodeId(3),
        to: NodeId(0),
        after: Lsn(40),
        upto: Lsn(50),
        pages: false,
    };
    assert_eq!(plan.jobs(), [job]);
    // If the log-only copies had trimmed further, acknowledged records would be lost. Recovery reports that.
    let hole = recovery(&manifest, &[], &copies, 45).plan();
    assert!(matches!(hole, Err(RecoveryError::Hole { .. })), "{hole:?}");
}

/// A zone and one more full copy are rebuilt. The full copies are hydrated first, from the surviving one.
#[test]
fn full_copies_are_filled_before_tails() {
    let manifest = tailed().recovering();
    let rebuilt = |node: u16| Replacement {
        lost: NodeId(node),
        with: node_info(node, 2),
    };
    let replace = [rebuilt(0), rebuilt(1), rebuilt(2)];
    let copies = [(0, 0), (1, 0), (2, 0), (3, 50), (4, 50), (5, 50)];
    let plan = recovery(&manifest, &replace, &copies, 40).plan().unwrap();
    let order: Vec<_> = plan.jobs().iter().map(|job| (job.from, job.to)).collect();
    let from = NodeId(4);
    assert_eq!(
        order,
        [(from, NodeId(0)), (from, NodeId(2)), (from, NodeId(1))]
    );
}

/// Records of an abandoned timeline are not trimmed if a full copy lacked some of them at the backtrack.
#[test]
fn an_incomplete_abandoned_timeline_limits_trimming() {
    let complete = |ids: &[u16]| ids.iter().map(|id| (NodeId(*id), 1)).collect::<Vec<_>>();
    let left = tailed().backtracked(Lsn(30), Lsn(50), 7).unwrap();
    let all = left.clone().with_complete(complete(&[0, 2, 3, 4]));
    assert_eq!(all.trim_limit_for_backtrack(), Lsn::MAX);
    let lacking = left.with_complete(complete(&[0, 1, 2, 3, 5]));
    assert_eq!(lacking.trim_limit_for_backtrack(), Lsn(30));
}
