//! Log-only copies skip and drop records, and groups end at their last records.

use std::sync::Arc;

use aurora_coordinator::Conversation;
use aurora_node::ToNode;
use aurora_page::Lsn;
use aurora_proto::{Answer, Job, Volume};
use aurora_redo::{PgBatch, PgId};
use aurora_volume::node::Node;

use crate::cluster::Parts;
use crate::testing::{empty_copy, in_two_groups, make_table};
use crate::{Cluster, Fault, OpenOptions, Target};

fn tailed() -> OpenOptions {
    OpenOptions {
        tails: Some(true),
        ..OpenOptions::memory()
    }
}

fn first_tail(parts: &Parts) -> Arc<Node> {
    let id = parts.volume.tails().first().unwrap();
    parts.volume.node(id).unwrap()
}

/// Makes the `nth` full copy of an idle group complete up to the VDL, which is beyond the group's last record.
fn fill_up_to_the_vdl(parts: &Parts, nth: usize) -> Job {
    let _work = parts.storage.lock_maintenance().unwrap();
    let (volume, full) = (&parts.volume, parts.storage.full());
    let vdl = volume.vdl();
    let is_idle = |pg: &PgId| volume.tail(*pg) < vdl;
    let pg = [PgId(0), PgId(1)].into_iter().find(is_idle).unwrap();
    let job = Job {
        pg,
        from: full[(nth + 1) % full.len()].id(),
        to: full[nth].id(),
        after: volume.tail(pg),
        upto: vdl,
        pages: false,
    };
    let nothing = Answer {
        batch: PgBatch {
            pg,
            epoch: volume.epoch(),
            vdl,
            records: Vec::new(),
        },
        after: job.after,
        complete_to: vdl,
    };
    let mut conversation = Conversation::default();
    conversation.send(job.from, job.to, ToNode::Answer(job.from, nothing));
    parts.repair.network().finish(&mut conversation).unwrap();
    job
}

/// A range that a log-only copy skips must end at a record of its group. Otherwise, a recovery that truncates the
/// next record finds a hole in the log.
#[test]
fn a_skipped_range_ends_at_a_record_of_its_group() {
    let cluster = in_two_groups(tailed());
    let parts = cluster.parts();
    let [Job { pg: idle, upto, .. }, ..] = [0, 1, 2].map(|nth| fill_up_to_the_vdl(parts, nth));
    let (_work, tail) = (parts.storage.lock_maintenance().unwrap(), first_tail(parts));
    assert!(parts.volume.tail(idle) < upto);
    for pg in [PgId(0), PgId(1)] {
        assert!(tail.store.released(pg) < parts.volume.tail(pg));
        empty_copy(parts, &tail, pg);
        parts.repair.catch_up_all().unwrap();
        assert_eq!(tail.scl(pg), Some(upto));
        assert_eq!(tail.store.released(pg), parts.volume.tail(pg));
    }
}

/// One copy's SCL may lie beyond the group's last record. If a new writer's first record named that SCL as its
/// predecessor, only that copy could acknowledge the record, and losing the copy would leave a hole in the log.
#[test]
fn a_new_writer_goes_on_from_the_last_record_of_a_group() {
    let cluster = in_two_groups(tailed());
    let volume = &cluster.parts().volume;
    let Job { pg, after, .. } = fill_up_to_the_vdl(cluster.parts(), 1);
    cluster.crash_writer().unwrap();
    cluster.failover(None, true, &|| false).unwrap();
    let full = cluster.parts().storage.full().swap_remove(0);
    let next = full.store.links(pg, after).unwrap();
    assert_eq!(
        next.first().map_or(volume.tail(pg), |next| next.prev),
        after
    );
}

/// After a backtrack and its undo, a group must end at its last record again, even if it got no write in between.
/// Otherwise a copy that lacks those records looks complete.
#[test]
fn a_group_that_was_idle_in_between_goes_forward_too() {
    let cluster = in_two_groups(tailed());
    let (volume, pg) = (&cluster.parts().volume, PgId(1));
    let full = cluster.parts().storage.full().swap_remove(0);
    let first = full.store.links(pg, Lsn::NONE).unwrap()[0].lsn;
    let (last, end) = (volume.tail(pg), volume.vdl());
    for to in [first.prev(), end] {
        cluster
            .backtrack(&Target::Lsn(to), false, &|| false)
            .unwrap();
    }
    assert!(volume.tail(pg) >= last && full.has_upto(pg, last));
}

/// If a full copy misses a backtrack and has not persisted the VDL, its SCL may fall back to an earlier record. It
/// could then need records that the log-only copies have dropped.
#[test]
fn full_copies_persist_the_vdl_before_a_trim() {
    let cluster = in_two_groups(tailed());
    let (parts, pg) = (cluster.parts(), PgId(0));
    let _work = parts.storage.lock_maintenance().unwrap();
    let tail = first_tail(parts);
    // Flushes only this node, as if it had its own WAL.
    tail.write_states().unwrap();
    parts.storage.trim_tails(|| false);
    let released = tail.store.released(pg);
    assert!(!released.is_none());
    for full in parts.storage.full() {
        let written = &full.store.states()[0];
        assert!(written.scl.min(written.vdl_hint) >= released, "{written:?}");
    }
}

/// When a copy's SCL advances over a range without records, replaying the WAL cannot restore it. Unless the SCL is
/// persisted, the copy has a gap there after a crash.
#[test]
fn a_copy_persists_an_scl_that_no_record_proves() {
    let cluster = in_two_groups(tailed());
    let job = fill_up_to_the_vdl(cluster.parts(), 1);
    let filled = cluster.parts().volume.node(job.to).unwrap();
    let written = filled.store.states().into_iter().find(|of| of.pg == job.pg);
    assert_eq!(written.map(|state| state.scl), Some(job.upto));
}

#[test]
fn log_only_copies_supply_what_no_full_copy_can() {
    let cluster = Cluster::open(tailed()).unwrap();
    let (lsn, parts) = (make_table(&cluster, "t"), cluster.parts());
    let full = parts.storage.full();
    for node in full[1..].iter().map(|it| it.info.path.clone()) {
        cluster.start_fault(Fault::NodeDown { node }).unwrap();
    }
    let _work = parts.storage.lock_maintenance().unwrap();
    empty_copy(parts, &full[0], PgId(0));
    parts.repair.catch_up_all().unwrap();
    assert!(full[0].has_upto(PgId(0), lsn) && parts.repair.catch_ups.pending() == 0);
}
