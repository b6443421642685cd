//! Scheduling the moves of copies while nodes drain, fail and return.

use aurora_control::displaced::displaced_groups;
use aurora_control::moves::{Availability, MOVING_MAX, Mover, Step};
use aurora_proto::{Manifest, Membership, NodeId, NodeSet};

use crate::placement::{nodes, volume};
use crate::testing::manifest_of;

/// Four nodes in each zone, evenly loaded.
struct Cluster {
    manifest: Manifest,
    presence: Availability,
    mover: Mover,
}

impl Cluster {
    fn new(groups: u32) -> Cluster {
        let mut manifest = manifest_of(nodes([4; 3]));
        manifest.pgs = volume(&manifest.nodes, groups);
        Cluster {
            manifest,
            presence: Availability::default(),
            mover: Mover::default(),
        }
    }

    fn drain(&mut self, id: NodeId) {
        let draining = self.manifest.draining().with(id);
        self.manifest = self.manifest.clone().with_draining(draining);
    }

    fn plan_steps(&mut self, are_hydrated: bool) -> Vec<Step> {
        self.mover
            .next_steps(&self.manifest, &self.presence, |_, _| are_hydrated)
    }

    fn step(&mut self, are_hydrated: bool) -> Vec<Step> {
        let steps = self.plan_steps(are_hydrated);
        let membership: Vec<_> = steps
            .iter()
            .map(|step| (step.pg, step.next.clone()))
            .collect();
        self.manifest = self.manifest.with_memberships(&membership).unwrap();
        steps
    }

    /// Runs steps until none remain, and asserts that the draining nodes are empty.
    fn finish(&mut self) -> Vec<Step> {
        let rounds = std::iter::repeat_with(|| self.step(true));
        let steps = rounds
            .take_while(|steps| !steps.is_empty())
            .flatten()
            .collect();
        assert_eq!(self.mover.pending(&self.manifest), 0);
        assert_eq!(
            self.manifest
                .nodes_in_groups()
                .intersection(self.manifest.draining()),
            NodeSet::EMPTY
        );
        steps
    }
}

/// A plan omits groups that are moving. An empty plan must therefore not be final, or the second of two draining nodes
/// would keep its copy forever.
#[test]
fn a_group_that_was_moving_is_looked_at_again() {
    let mut cluster = Cluster::new(1);
    let membership = cluster.manifest.nodes_in_groups();
    membership.iter().take(2).for_each(|id| cluster.drain(id));
    assert_eq!(cluster.step(false).len(), 1);
    for _ in 0..3 {
        assert_eq!(cluster.step(false), []);
    }
    cluster.finish();
}

/// A cached plan must not keep moving copies to a node that has started to drain.
#[test]
fn nothing_new_comes_to_a_node_that_drains() {
    let mut cluster = Cluster::new(100);
    cluster.drain(NodeId(0));
    cluster.step(false);
    cluster.drain(NodeId(1));
    let steps = cluster.finish();
    assert!(
        !steps
            .iter()
            .any(|step| step.is_begin && step.leaves == NodeId(1))
    );
}

/// A group with four reachable copies must not wait for groups with five.
#[test]
fn the_groups_with_the_fewest_copies_move_first() {
    let mut cluster = Cluster::new(100);
    let long_unresponsive = NodeSet::one(NodeId(0)).with(NodeId(4));
    (
        cluster.presence.unresponsive,
        cluster.presence.long_unresponsive,
    ) = (long_unresponsive, long_unresponsive);
    assert_eq!(cluster.plan_steps(false).len(), MOVING_MAX);
    let begins = cluster.finish().into_iter().filter(|step| step.is_begin);
    let copies: Vec<usize> = begins
        .map(|step| 6 - step.next.nodes().intersection(long_unresponsive).len())
        .collect();
    assert!(copies[MOVING_MAX] == 4 && copies.is_sorted(), "{copies:?}");
}

/// A step that waits for its quorums is not in the manifest yet, so its target can be removed meanwhile. The removed
/// node must not join a group.
#[test]
fn a_step_to_a_node_that_was_removed_does_not_apply() {
    let mut cluster = Cluster::new(1);
    cluster.drain(cluster.manifest.nodes_in_groups().first().unwrap());
    let step = cluster.plan_steps(false).remove(0);
    assert!(step.applies(&cluster.manifest));
    cluster.manifest.nodes.retain(|info| info.id != step.leaves);
    assert!(!step.applies(&cluster.manifest));
    cluster.finish();
}

/// No node is rebuilt during a move. If a move could not revert to a lost source, losing both ends would block the move
/// and all rebuilds until the next restart.
#[test]
fn a_move_ends_when_both_of_its_nodes_are_gone() {
    for is_newcomer_lost in [true, false] {
        let mut cluster = Cluster::new(1);
        let from = cluster.manifest.nodes_in_groups().first().unwrap();
        cluster.drain(from);
        let both = NodeSet::one(from).with(cluster.step(false)[0].leaves);
        let lost = if is_newcomer_lost {
            both
        } else {
            NodeSet::one(from)
        };
        cluster.presence = Availability {
            unresponsive: both,
            lost,
            long_unresponsive: both.difference(lost),
            across_zones: false,
        };
        cluster.step(false);
        // That is when a lost node may be rebuilt.
        let others = cluster.manifest.nodes_in_groups().without(from);
        let allows_rebuild = |pg: &Membership| pg.settled() && pg.write_quorum().satisfied(others);
        assert!(cluster.manifest.pgs.iter().all(allows_rebuild));
    }
}

/// For every set of unreachable nodes in two zones, no zone ever holds a write quorum or zero copies, and all displaced
/// copies return afterwards.
#[test]
fn copies_leave_their_zone_only_where_that_is_asked_for_and_come_back() {
    const GROUPS: usize = 6;
    let zone = |number: u16| {
        (number * 4..number * 4 + 4)
            .map(NodeId)
            .collect::<NodeSet>()
    };
    for (bits, across_zones) in (0..256).flat_map(|bits| [(bits, false), (bits, true)]) {
        let long_unresponsive: NodeSet = (0..8)
            .filter(|id| bits >> id & 1 == 1)
            .map(NodeId)
            .collect();
        let left = [0, 1, 2].map(|number| zone(number).difference(long_unresponsive).len());
        let mut cluster = Cluster::new(GROUPS as u32);
        cluster.presence = Availability {
            unresponsive: long_unresponsive,
            long_unresponsive,
            across_zones,
            ..Availability::default()
        };
        let mut steps = cluster.finish();
        let borrows = usize::from(across_zones && left.contains(&1));
        assert_eq!(
            displaced_groups(&cluster.manifest),
            borrows * GROUPS,
            "{long_unresponsive}"
        );
        let copies = left.iter().map(|nodes| nodes.min(&2)).sum::<usize>() + borrows;
        for pg in &cluster.manifest.pgs {
            assert_eq!(
                pg.nodes().difference(long_unresponsive).len(),
                copies,
                "{long_unresponsive}"
            );
        }
        cluster.presence = Availability::default();
        steps.extend(cluster.finish());
        assert_eq!(
            displaced_groups(&cluster.manifest),
            0,
            "{long_unresponsive}"
        );
        for membership in steps.iter().flat_map(|step| step.next.quorum_sets()) {
            assert!(
                (0..3).all(|number| (1..=3).contains(&membership.intersection(zone(number)).len()))
            );
        }
    }
}

/// When a zone holds three copies and has only two nodes left, the third copy must move to another zone.
#[test]
fn a_copy_goes_on_to_the_third_zone_when_its_host_drains() {
    let mut cluster = Cluster::new(8);
    let long_unresponsive: NodeSet = [0, 1, 2, 4].into_iter().map(NodeId).collect();
    cluster.presence = Availability {
        unresponsive: long_unresponsive,
        long_unresponsive,
        across_zones: true,
        ..Availability::default()
    };
    let (hosts, third) = ([5, 6, 7].map(NodeId), [8, 9].map(NodeId));
    third.into_iter().for_each(|id| cluster.drain(id));
    cluster.finish();
    assert!(
        cluster
            .manifest
            .pgs
            .iter()
            .all(|pg| hosts.iter().all(|id| pg.holds(*id)))
    );
    cluster.manifest = cluster
        .manifest
        .clone()
        .with_draining(NodeSet::one(hosts[0]));
    cluster.finish();
    assert_eq!(displaced_groups(&cluster.manifest), 8);
}

/// A node returns while its copies are moving away. The next plan assumes that those moves complete, and schedules as
/// many in the opposite direction. Then the zone becomes unreachable and all moves revert, which leaves it balanced.
/// When the zone returns, the plan's inputs look unchanged, but the plan must not be followed.
#[test]
fn a_plan_does_not_outlive_the_moves_that_it_counted_on() {
    let mut cluster = Cluster::new(12);
    let absent = |long_unresponsive| Availability {
        unresponsive: long_unresponsive,
        long_unresponsive,
        ..Availability::default()
    };
    cluster.presence = absent(NodeSet::one(NodeId(0)));
    let begun = cluster.step(false).len();
    cluster.presence = Availability::default();
    let opposite = cluster.step(false).len();
    assert!(opposite > 0);
    cluster.presence = absent((0..4).map(NodeId).collect());
    assert_eq!(cluster.step(false).len(), begun + opposite);
    cluster.presence = Availability::default();
    assert_eq!(cluster.finish(), []);
}
