//! Recovery with log-only copies, after a backtrack to an LSN at which a group was idle.
//!
//! The full copies learn the group's end from the back link of the first truncated record. The log-only copies have
//! trimmed that record, and report the branch point as their SCL. Recovery must follow the full copies. No copy can
//! supply the empty range between the two LSNs, so waiting for it would keep the volume closed.

use crate::common;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::PgId;
use common::*;

const PG: PgId = PgId(0);

/// The group has records 1 to 5 and 9, and the volume backtracks to 7.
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

/// The truncated log-only copies cannot tell where the group ends, and the only full copy that replies is not hydrated
/// yet. Recovery must fail. Otherwise it would open the group empty and rebuild the copies that have its data.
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
