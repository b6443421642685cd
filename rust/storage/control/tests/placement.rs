//! Placing groups on many nodes, and rebalancing when nodes join or leave.

use std::collections::{BTreeMap, BTreeSet};

use aurora_control::nodes::next_membership;
use aurora_control::placement::{Move, Placement, PlacementError, rebalance};
use aurora_proto::{Membership, NodeId, NodeInfo, NodeSet};
use aurora_redo::PgId;
use proptest::prelude::*;

use crate::testing::manifest_of;

/// Nodes with ids from 0, with the given count in each zone.
pub(crate) fn nodes(zones: [usize; 3]) -> Vec<NodeInfo> {
    let zone_of = zones
        .iter()
        .enumerate()
        .flat_map(|(zone, &count)| std::iter::repeat_n(zone, count));
    zone_of
        .enumerate()
        .map(|(id, zone)| node(id as u16, zone))
        .collect()
}

fn node(id: u16, zone: usize) -> NodeInfo {
    NodeInfo {
        id: NodeId(id),
        az: format!("az{}", zone + 1),
        path: format!("az{}/node{id}", zone + 1),
        device: 1,
        incarnation: 1,
    }
}

pub(crate) fn volume(nodes: &[NodeInfo], groups: u32) -> Vec<Membership> {
    let mut placement = Placement::of(nodes, NodeSet::EMPTY, &[]).unwrap();
    (0..groups)
        .map(|pg| placement.place(PgId(pg)).unwrap())
        .collect()
}

/// The number of copies on each node, by zone.
fn loads(nodes: &[NodeInfo], pgs: &[Membership]) -> BTreeMap<String, Vec<usize>> {
    let mut loads: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for node in nodes {
        let load = pgs.iter().filter(|pg| pg.nodes().contains(node.id)).count();
        loads.entry(node.az.clone()).or_default().push(load);
    }
    loads
}

fn spread(loads: &[usize]) -> usize {
    loads.iter().max().unwrap_or(&0) - loads.iter().min().unwrap_or(&0)
}

fn two_in_each_zone(nodes: &[NodeInfo], pg: &Membership) -> bool {
    let zone = |id: NodeId| nodes.iter().find(|node| node.id == id).map(|n| &n.az);
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    pg.nodes()
        .iter()
        .for_each(|id| *counts.entry(zone(id)).or_default() += 1);
    counts.len() == 3 && counts.values().all(|&count| count == 2)
}

/// The memberships after beginning and completing every move.
fn moved(pgs: &[Membership], moves: &[Move]) -> Vec<Membership> {
    let mut pgs = pgs.to_vec();
    for Move { pg, from, to } in moves {
        let membership = &mut pgs[pg.0 as usize];
        let joint = membership.begin_replace(*from, *to).unwrap();
        *membership = joint.complete(*from, *to).unwrap();
    }
    pgs
}

/// The minimum number of moves that brings the loads within one of each other.
fn least_moves(loads: &[usize]) -> usize {
    let (all, count) = (loads.iter().sum::<usize>(), loads.len());
    let (floor, ceil) = (all / count, all.div_ceil(count));
    let above: usize = loads.iter().map(|load| load.saturating_sub(ceil)).sum();
    let below: usize = loads.iter().map(|load| floor.saturating_sub(*load)).sum();
    above.max(below)
}

fn zones() -> impl Strategy<Value = [usize; 3]> {
    [2..12usize, 2..12usize, 2..12usize]
}

proptest! {
    #[test]
    fn every_group_has_two_nodes_in_each_zone_and_loads_differ_by_one(zones in zones(), groups in 1..200u32) {
        let nodes = nodes(zones);
        let pgs = volume(&nodes, groups);
        prop_assert!(pgs.iter().all(|pg| two_in_each_zone(&nodes, pg)));
        for (zone, loads) in loads(&nodes, &pgs) {
            prop_assert!(spread(&loads) <= 1, "{zone}: {loads:?}");
        }
        prop_assert_eq!(rebalance(&nodes, NodeSet::EMPTY, &pgs).unwrap(), vec![], "balanced as it is");
    }

    #[test]
    fn nodes_that_come_get_their_share_and_nothing_else_moves(
        zones in zones(), groups in 1..150u32, come in prop::collection::vec(0..3usize, 1..6)
    ) {
        let mut nodes = nodes(zones);
        let pgs = volume(&nodes, groups);
        for zone in come {
            nodes.push(node(nodes.len() as u16, zone));
        }
        let least: usize = loads(&nodes, &pgs).values().map(|loads| least_moves(loads)).sum();
        let moves = rebalance(&nodes, NodeSet::EMPTY, &pgs).unwrap();
        prop_assert_eq!(moves.len(), least);
        let pgs = moved(&pgs, &moves);
        prop_assert!(pgs.iter().all(|pg| two_in_each_zone(&nodes, pg)));
        for (zone, loads) in loads(&nodes, &pgs) {
            prop_assert!(spread(&loads) <= 1, "{zone}: {loads:?}");
        }
    }

    #[test]
    fn nodes_that_go_leave_nothing_behind_and_each_copy_moves_once(
        zones in [4..12usize, 4..12usize, 4..12usize], groups in 1..150u32, go in prop::collection::btree_set(0..12u16, 1..3)
    ) {
        let all = nodes(zones);
        let pgs = volume(&all, groups);
        let draining: NodeSet = go.into_iter().map(NodeId).collect();
        let moves = rebalance(&all, draining, &pgs).unwrap();
        let copies: BTreeSet<_> = moves.iter().map(|m| (m.pg, m.from)).collect();
        prop_assert_eq!(copies.len(), moves.len(), "each copy moves once");
        let must = pgs.iter().map(|pg| pg.nodes().intersection(draining).len()).sum::<usize>();
        let others = moves.len() - must;
        prop_assert!(others <= 2, "{others} copies of nodes that stay are moved, beside {must}");
        let pgs = moved(&pgs, &moves);
        prop_assert!(pgs.iter().all(|pg| two_in_each_zone(&all, pg)));
        prop_assert!(pgs.iter().all(|pg| pg.nodes().intersection(draining).is_empty()));
        let stay: Vec<NodeInfo> = all.into_iter().filter(|n| !draining.contains(n.id)).collect();
        for (zone, loads) in loads(&stay, &pgs) {
            prop_assert!(spread(&loads) <= 1, "{zone}: {loads:?}");
        }
    }
}

/// With six nodes, placement gives the same membership as in a volume that is not spread.
#[test]
fn six_nodes_hold_every_group_in_the_order_of_their_ids() {
    let six = nodes([2, 2, 2]);
    let membership = Membership::new(1, (0..6).map(NodeId));
    assert!(volume(&six, 9).iter().all(|pg| *pg == membership));
}

/// A node shares groups with many peers, so that many can help to rebuild it.
#[test]
fn the_other_copies_of_a_node_are_on_many_nodes() {
    let sixty = nodes([20, 20, 20]);
    let pgs = volume(&sixty, 13_107);
    for lost in [0, 25, 59].map(NodeId) {
        let with = pgs.iter().filter(|pg| pg.nodes().contains(lost));
        let others = with.fold(NodeSet::EMPTY, |set, pg| set.union(pg.nodes()));
        assert_eq!(others.len(), 60, "{lost} shares groups with {others}");
    }
}

#[test]
fn a_zone_without_room_is_named() {
    let few = nodes([2, 1, 2]);
    let mut placement = Placement::of(&few, NodeSet::EMPTY, &[]).unwrap();
    let error = placement.place(PgId(3)).unwrap_err();
    assert_eq!(
        error.to_string(),
        "too few nodes in az2 can hold a copy of pg3: expected 2, got 1"
    );
    let two_zones = &nodes([3, 3, 0])[..];
    let error = Placement::of(two_zones, NodeSet::EMPTY, &[]).unwrap_err();
    assert!(
        matches!(error, PlacementError::Zones { got: 2, .. }),
        "{error}"
    );
    let six = nodes([2, 2, 2]);
    let error = rebalance(&six, NodeSet::one(NodeId(4)), &volume(&six, 1)).unwrap_err();
    assert_eq!(
        error.to_string(),
        "too few nodes in az3 can hold a copy of pg0: expected 1, got 0"
    );
}

/// A group that is being repaired is not moved as well.
#[test]
fn a_replacement_under_way_is_left_alone() {
    let mut all = nodes([3, 2, 2]);
    let mut pgs = volume(&all, 6);
    pgs[0] = pgs[0].begin_replace(NodeId(3), NodeId(7)).unwrap();
    all.push(node(7, 1));
    let moves = rebalance(&all, NodeSet::one(NodeId(3)), &pgs).unwrap();
    assert!(moves.iter().all(|m| m.pg != PgId(0)), "{moves:?}");
    assert_eq!(moves.len(), 5, "{moves:?}");
}

/// A new group may be placed on empty nodes of the excluded zone. If they counted towards its quorum, one more failure
/// would stop its writes.
#[test]
fn a_zone_that_is_out_is_out_for_a_new_group_on_its_other_nodes() {
    let mut manifest = manifest_of(nodes([4, 2, 2]));
    manifest.pgs = vec![Membership::new(1, [0, 1, 4, 5, 6, 7].map(NodeId))];
    let ids = |ids: [u16; 2]| ids.map(NodeId).into_iter().collect::<NodeSet>();
    let narrow = manifest.spread().without_zone(ids([0, 1])).unwrap();
    assert_eq!(
        next_membership(&narrow, NodeSet::EMPTY)
            .unwrap()
            .excluded_nodes(),
        ids([2, 3])
    );
}
