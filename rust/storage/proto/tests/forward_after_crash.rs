//! Recovery after a crash while a backtrack is being undone.
//!
//! A backtrack abandons some commits, the last of which one copy never received. The volume then returns to them, and
//! crashes after storing the manifest but before notifying the copies. Every SCL now ends where the two timelines
//! diverge. Recovery must not conclude that all copies are complete, or the incomplete one would serve stale rows.

use crate::common;

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::PgId;
use common::*;

const PG: PgId = PgId(0);

/// Writes ten commits (node 5 gets eight), backtracks to the fifth, undoes the backtrack and crashes. `complete` lists
/// the nodes recorded as having all ten.
fn forwarded(complete: &[u16]) -> (Manifest, Vec<Replica>) {
    let created = manifest(1, 100);
    let mut replicas: Vec<Replica> = (0..6)
        .map(|node| Replica::new(PG, NodeId(node), 1, &created.history))
        .collect();
    for (node, replica) in replicas.iter_mut().enumerate() {
        let upto = if node == 5 { 8 } else { 10 };
        let log = (1..=upto).map(|lsn| record(0, lsn, lsn - 1, true));
        replica.receive(&batch(0, 1, log.collect())).unwrap();
        replica.sync();
    }
    let complete = complete.iter().map(|node| (NodeId(*node), 1)).collect();
    let back = created.backtracked(Lsn(5), Lsn(10), 2).unwrap();
    let back = back.with_complete(complete);
    let history = Arc::new(back.history.clone());
    for replica in &mut replicas {
        replica.install(back.epoch, &history).unwrap();
        assert_eq!(replica.copy.scl(), Lsn(5));
    }
    let forward = back.forwarded(0, Lsn(10), Lsn(5), 3).unwrap();
    (forward.recovering(), replicas)
}

fn fence(recovery: &mut Recovery, replicas: &mut [Replica], node: u16) {
    let (epoch, history) = (recovery.epoch(), recovery.history());
    let recalled = recovery.recalled(NodeId(node));
    let copy = &mut replicas[usize::from(node)].copy;
    let promise = copy.fence_complete(epoch, &history, recalled).unwrap();
    let inventory = copy.fenced(Token(promise.ticket)).unwrap();
    recovery.on_inventory(inventory).unwrap();
}

#[test]
fn complete_nodes_supply_the_resumed_timeline_to_the_others() {
    let (manifest, mut replicas) = forwarded(&[0, 1, 2, 3, 4]);
    assert_eq!(manifest.resumed(), Lsn(10));
    assert_eq!(manifest.recalled(NodeId(0), 1), Lsn(10));
    assert_eq!(manifest.recalled(NodeId(0), 2), Lsn::NONE, "rebuilt");
    assert_eq!(manifest.recalled(NodeId(5), 1), Lsn::NONE);
    let mut recovery = Recovery::new(&manifest, &[]).unwrap();
    (0..6).for_each(|node| fence(&mut recovery, &mut replicas, node));
    let plan = recovery.plan().unwrap();
    assert_eq!((plan.vdl(), plan.tail(PG)), (Lsn(10), Lsn(10)));
    assert_eq!(plan.complete(PG), nodes(0..5));
    let jobs: Vec<_> = plan
        .jobs()
        .iter()
        .map(|job| (job.to, job.after, job.upto))
        .collect();
    assert_eq!(jobs, [(NodeId(5), Lsn(5), Lsn(10))]);
}

#[test]
fn recovery_needs_a_node_that_has_the_resumed_timeline() {
    let (manifest, mut replicas) = forwarded(&[0]);
    let mut recovery = Recovery::new(&manifest, &[]).unwrap();
    (1..6).for_each(|node| fence(&mut recovery, &mut replicas, node));
    let refused = recovery.plan().unwrap_err();
    assert!(matches!(refused, RecoveryError::NotEnough { missing, .. } if missing == nodes([0])));
    fence(&mut recovery, &mut replicas, 0);
    let plan = recovery.plan().unwrap();
    assert_eq!((plan.tail(PG), plan.complete(PG)), (Lsn(10), nodes([0])));
    assert_eq!(plan.jobs().len(), 5);
}

/// A newly received copy has only the current timeline. If its node still counted as complete on an abandoned timeline,
/// that copy would serve stale pages after the backtrack is undone.
#[test]
fn a_node_with_a_new_copy_is_incomplete_on_abandoned_timelines() {
    let (manifest, _) = forwarded(&[0, 1, 5]);
    let next = manifest.with_new_copy_on(NodeId(5));
    assert_eq!(next.recalled(NodeId(5), 1), Lsn::NONE);
    assert_eq!(next.recalled(NodeId(0), 1), Lsn(10));
}

/// A corrupt part of a layer file is replaced with a peer's data. If the peer lacks the end of an abandoned timeline,
/// the repaired node now lacks it too, and the manifest must say so.
#[test]
fn a_node_repaired_from_an_incomplete_peer_is_incomplete() {
    let (manifest, _) = forwarded(&[0, 1]);
    let [a, b, lacks] = [0, 1, 5].map(|node| (NodeId(node), 1));
    assert!(manifest.is_as_complete_as(b, a) && manifest.is_as_complete_as(a, lacks));
    assert!(!manifest.is_as_complete_as(lacks, a));
    let repaired = manifest.with_incomplete_node(a);
    assert_eq!(repaired.version, manifest.version + 1);
    assert_eq!(repaired.recalled(NodeId(0), 1), Lsn::NONE);
    assert_eq!(repaired.recalled(NodeId(1), 1), Lsn(10));
}

#[test]
fn a_backtrack_resumes_nothing() {
    let created = manifest(1, 100);
    assert_eq!(created.resumed(), Lsn::NONE);
    let back = created.backtracked(Lsn(5), Lsn(10), 2).unwrap();
    assert_eq!(back.resumed(), Lsn::NONE);
    let forward = back.forwarded(0, Lsn(8), Lsn(5), 3).unwrap();
    assert_eq!(forward.resumed(), Lsn(8));
    let again = forward.backtracked(Lsn(7), Lsn(8), 4).unwrap();
    assert_eq!(again.resumed(), Lsn::NONE);
}
