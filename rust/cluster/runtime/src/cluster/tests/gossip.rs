//! Copies in this process fill themselves, in the right order, and only with what a second peer confirms.

use std::sync::Arc;

use aurora_coordinator::Conversation;
use aurora_node::ToNode;
use aurora_page::{Lsn, PageId};
use aurora_proto::Volume;
use aurora_redo::{BlobId, Op, PgId, Record};
use aurora_store::Export;
use aurora_volume::node::Node;
use bytes::Bytes;

use crate::cluster::Parts;
use crate::testing::{empty_copy, in_two_groups, make_table};
use crate::{Cluster, OpenOptions};

const GROUP: PgId = PgId(0);

fn with_tables() -> Cluster {
    let cluster = Cluster::open(OpenOptions::memory()).unwrap();
    for name in ["a", "b", "c"] {
        make_table(&cluster, name);
    }
    cluster
}

fn is_filled(parts: &Parts, node: &Node, pg: PgId) -> bool {
    node.has_upto(pg, parts.volume.pgcl(pg))
}

/// Gives a node a record at `lsn` that no other has. It frees a page that was last changed before.
fn falsify(node: &Node, lsn: Lsn) {
    let export = node.store.export(PageId(0)..=PageId(999), u64::MAX);
    let mut chains = export.unwrap().chains.into_iter();
    let mut chain = (chains.rfind(|it| it.records.last().is_some_and(|it| it.lsn < lsn))).unwrap();
    let last = chain.records.pop().unwrap();
    chain.records = vec![Record {
        lsn,
        prev_page: last.lsn,
        cpl: None,
        op: Op::Free.encode(),
        ..last
    }];
    let freed = Export {
        chains: vec![chain],
        ..Export::default()
    };
    node.store.import(&freed).unwrap();
}

fn assert_disputed(parts: &Parts, node: &Node) {
    let error = parts.repair.catch_up_all().unwrap_err().to_string();
    assert!(
        error.contains("page ") && error.contains("differs between"),
        "{error}"
    );
    assert!(node.scl(GROUP) == Some(Lsn::NONE) && parts.repair.catch_ups.has(node.id()));
}

#[test]
fn a_wrong_page_of_the_source_does_not_spread() {
    let cluster = with_tables();
    let parts = cluster.parts();
    let (_work, nodes) = (
        parts.storage.lock_maintenance().unwrap(),
        parts.volume.nodes(),
    );
    falsify(&nodes[0], parts.volume.vdl());
    empty_copy(parts, &nodes[5], GROUP);
    assert_disputed(parts, &nodes[5]);
}

#[test]
fn a_lasting_dispute_is_compared_less_and_less_often() {
    let cluster = with_tables();
    let parts = cluster.parts();
    let (_work, nodes) = (
        parts.storage.lock_maintenance().unwrap(),
        parts.volume.nodes(),
    );
    falsify(&nodes[0], parts.volume.vdl());
    empty_copy(parts, &nodes[5], GROUP);
    assert_disputed(parts, &nodes[5]);
    // Each failure doubles the wait, so even a slow machine reaches a round that skips the copy.
    assert!((0..20).any(|_| parts.repair.gossip().1.is_ok()));
    assert!(parts.repair.catch_ups.has(nodes[5].id()));
}

#[test]
fn a_page_that_has_changed_since_the_transfer_began_is_compared_too() {
    let cluster = with_tables();
    let parts = cluster.parts();
    let (_work, nodes) = (
        parts.storage.lock_maintenance().unwrap(),
        parts.volume.nodes(),
    );
    empty_copy(parts, &nodes[5], GROUP);
    parts.repair.gossip().1.unwrap();
    let later = make_table(&cluster, "d");
    make_table(&cluster, "e");
    falsify(&nodes[0], later);
    assert_disputed(parts, &nodes[5]);
}

#[test]
fn a_wrong_witness_is_overruled_by_a_third_peer() {
    let cluster = with_tables();
    let parts = cluster.parts();
    let (_work, nodes) = (
        parts.storage.lock_maintenance().unwrap(),
        parts.volume.nodes(),
    );
    for node in [0, 1, 2, 3, 4] {
        let page = Bytes::from(vec![u8::from(node == 1); 100]);
        nodes[node].store.put_blob(BlobId(7), 1, &[page]).unwrap();
    }
    let error = fill_with_blob(parts, &nodes[5]);
    assert!(
        error.contains("blob ") && error.contains("differs between"),
        "{error}"
    );
    parts.repair.catch_up_all().unwrap();
    assert!(is_filled(parts, &nodes[5], GROUP));
}

/// Empties a copy, and sends it a first part from node 0 that names blob 7. Returns the objection of node 1.
fn fill_with_blob(parts: &Parts, node: &Node) -> String {
    let (network, mut talk) = (parts.repair.network(), Conversation::default());
    let [source, witness] = [0, 1].map(|index| parts.volume.nodes()[index].id());
    let summary = |of| ToNode::Summary(network.summary(of, GROUP).unwrap());
    empty_copy(parts, node, GROUP);
    talk.send(source, node.id(), summary(source));
    (0..2).for_each(|_| network.step(&mut talk).unwrap());
    let mut part = talk.next_message().unwrap().clone();
    let ToNode::Hydrate { pages, .. } = &mut part else {
        panic!("an empty copy gets pages");
    };
    Arc::make_mut(&mut pages.exports)[0].blobs.push(BlobId(7));
    talk.end();
    talk.send(witness, node.id(), summary(witness));
    talk.send(source, node.id(), part);
    network.finish(&mut talk).unwrap_err().error.to_string()
}

/// The GC horizon belongs to the whole volume, so the last record of an idle group may be far below it.
#[test]
fn a_copy_is_filled_also_in_a_group_that_ends_below_the_floor() {
    let cluster = in_two_groups(OpenOptions::memory());
    let (parts, vdl) = (cluster.parts(), cluster.vdl());
    parts.storage.flush_all().unwrap();
    let (_work, nodes) = (
        parts.storage.lock_maintenance().unwrap(),
        parts.volume.nodes(),
    );
    let raise = |manifest: &aurora_proto::Manifest| Ok(manifest.with_floor(vdl).unwrap());
    parts.storage.edit(raise).unwrap();
    parts
        .maintenance
        .rewrite(1 << 30, aurora_store::Load::Light);
    let mut groups = [PgId(0), PgId(1)].into_iter();
    let idle = groups.find(|pg| parts.volume.pgcl(*pg) < vdl).unwrap();
    empty_copy(parts, &nodes[5], idle);
    parts.repair.catch_up_all().unwrap();
    assert_eq!(nodes[5].scl(idle), Some(parts.volume.pgcl(idle)));
}

#[test]
fn the_group_with_the_fewest_healthy_copies_goes_first() {
    let cluster = in_two_groups(OpenOptions::memory());
    let parts = cluster.parts();
    let (_work, nodes) = (
        parts.storage.lock_maintenance().unwrap(),
        parts.volume.nodes(),
    );
    for (node, pg) in [(3, 0), (4, 1), (5, 1)] {
        empty_copy(parts, &nodes[node], PgId(pg));
    }
    parts.repair.gossip().1.unwrap();
    assert_eq!(parts.repair.catch_ups.groups(), [1, 1, 0].map(PgId));
}

#[test]
fn only_a_copy_that_commits_need_is_filled_beyond_the_rate_limit() {
    let cluster = with_tables();
    let parts = cluster.parts();
    let (_work, nodes) = (
        parts.storage.lock_maintenance().unwrap(),
        parts.volume.nodes(),
    );
    let mut moved_without_budget = nodes[3..].iter().map(|node| {
        empty_copy(parts, node, GROUP);
        parts.repair.gossip().1.unwrap();
        parts.repair.hydrate(0).0 > 0
    });
    let found = [(); 3].map(|()| moved_without_budget.next().unwrap());
    assert_eq!(found, [false, false, true]);
}
