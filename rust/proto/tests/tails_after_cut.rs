//! A volume with tails that stayed closed after it had gone back (found in a simulated one).
//!
//! A group had been idle for a while at the moment to which it went. Full copies knew from the next record, which was cut off, where the group
//! ended; tails had given that up, and said that they had everything up to the cut. Nobody could give what was between, as there was nothing.

use crate::common;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::PgId;
use common::*;

const PG: PgId = PgId(0);

/// Records 1 to 5 and 9; back to 7.
#[test]
fn a_group_ends_where_full_copies_say() {
    let created = manifest(1, 100).with_tails();
    let back = created.backtracked(Lsn(7), Lsn(9), 2).unwrap();
    let recovering = back.recovering();
    let tails = recovering.tails();
    let mut recovery = Recovery::new(&recovering, &[]).unwrap();
    for node in (0..6).map(NodeId) {
        let is_tail = tails.contains(node);
        let inventory = Inventory {
            pg: PG,
            node,
            epoch: recovery.epoch(),
            scl: if is_tail { Lsn(7) } else { Lsn(5) },
            vdl_hint: Lsn(7),
            records: Vec::new(),
        };
        recovery.on_inventory(inventory).unwrap();
        if is_tail {
            recovery.on_released(PG, node, Lsn(9));
        }
    }
    let plan = recovery.plan().unwrap();
    assert_eq!((plan.tail(PG), plan.jobs()), (Lsn(5), &[][..]));
    assert!(plan.ready());
}

fn inventory(recovery: &Recovery, node: NodeId, scl: u64, vdl_hint: u64) -> Inventory {
    Inventory {
        pg: PG,
        node,
        epoch: recovery.epoch(),
        scl: Lsn(scl),
        vdl_hint: Lsn(vdl_hint),
        records: Vec::new(),
    }
}

/// Tails that were cut cannot tell where the group ends, and the one full copy that answered was being filled: the group would have
/// opened as an empty one, and those that had it been made anew. Found in review.
#[test]
fn a_group_is_not_empty_because_an_unfilled_copy_says_so() {
    let created = manifest(1, 100).with_tails();
    let recovering = created.backtracked(Lsn(7), Lsn(9), 2).unwrap().recovering();
    let mut recovery = Recovery::new(&recovering, &[]).unwrap();
    for tail in recovering.tails().iter() {
        recovery
            .on_inventory(inventory(&recovery, tail, 7, 7))
            .unwrap();
        recovery.on_released(PG, tail, Lsn(9));
    }
    recovery
        .on_inventory(inventory(&recovery, NodeId(0), 0, 7))
        .unwrap();
    assert!(matches!(recovery.plan(), Err(RecoveryError::Hole { .. })));
    recovery
        .on_inventory(inventory(&recovery, NodeId(2), 5, 7))
        .unwrap();
    assert_eq!(recovery.plan().unwrap().tail(PG), Lsn(5));
}
