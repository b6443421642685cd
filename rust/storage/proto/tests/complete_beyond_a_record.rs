//! Recovery when one copy's SCL is between two records.
//!
//! One copy is hydrated up to the VDL, which is not a record of its group. The others hold the next record, and fall
//! back to its predecessor when recovery truncates it. If recovery ended the group at the VDL, the writer's first batch
//! would link to an LSN that only one copy has reached, and no other copy would acknowledge it.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::common;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::PgId;
use common::*;

const PG: PgId = PgId(0);
const FILLED: NodeId = NodeId(0);

/// The group has record 5. Records 6 and 7 are durable in another group. 9 is truncated, because no copy has 8.
#[test]
fn the_group_ends_at_the_back_link_of_the_truncated_record() {
    let created = manifest(1, 100);
    let recovering = created.recovering();
    let mut recovery = Recovery::new(&recovering, &[]).unwrap();
    let mut replicas = BTreeMap::new();
    for node in (0..6).map(NodeId) {
        let mut replica = Replica::new(PG, node, created.epoch, &created.history);
        let mut records = vec![record(0, 5, 0, true)];
        if node != FILLED {
            records.push(record(0, 9, 5, true));
        }
        replica.receive(&batch(0, created.epoch, records)).unwrap();
        replica.sync();
        replica.copy.raise_vdl_hint(Lsn(7));
        if node == FILLED {
            let ticket = replica.copy.hydrating(Lsn(5), Lsn(7));
            replica.copy.persisted(Token(ticket));
        }
        let inventory = replica.fence(recovery.epoch(), &recovery.history());
        recovery.on_inventory(inventory.unwrap()).unwrap();
        replicas.insert((PG, node), replica);
    }
    let mut plan = recovery.plan().unwrap();
    assert_eq!(plan.vdl(), Lsn(7));
    for job in plan.jobs().to_vec() {
        plan.on_ack(&do_job(&mut replicas, &job, plan.epoch()));
    }
    let opened = plan.opened().unwrap();
    let history = Arc::new(opened.history.clone());
    let mut writer = Writer::new(plan.writer_start(&opened, u64::MAX));
    let numbered = writer.append(mtr(&[0])).unwrap();
    let first = writer.poll_send().unwrap();
    for replica in replicas.values_mut() {
        replica.install(opened.epoch, &history).unwrap();
        replica.receive(&first).unwrap();
        assert_eq!(replica.sync().scl, numbered.last);
    }
}

/// A log-only copy uses this record as its trim point when it skips to an LSN of another group.
#[test]
fn the_writer_knows_a_last_record_until_the_next_one_is_at_a_quorum() {
    let created = manifest(2, 100);
    let mut writer = Writer::new(WriterStart::of_new(&created, u64::MAX));
    writer.append(mtr(&[0, 1, 1])).unwrap();
    assert_eq!(writer.last_upto(PG, Lsn(3)), Some(Lsn(1)), "the newest");
    writer.append(mtr(&[0])).unwrap();
    assert_eq!(writer.last_upto(PG, Lsn(3)), Some(Lsn(1)), "pending");
    while writer.poll_send().is_some() {}
    assert_eq!(writer.last_upto(PG, Lsn(3)), Some(Lsn(1)), "sent");
    assert_eq!(writer.last_upto(PG, Lsn(4)), Some(Lsn(4)));
    for node in (0..4).map(NodeId) {
        let ack = Ack {
            pg: PG,
            node,
            epoch: created.epoch,
            scl: Lsn(4),
        };
        writer.on_ack(node, &ack);
    }
    assert_eq!(writer.last_upto(PG, Lsn(3)), None);
}
