//! The steps by which copies move, while what they were planned for changes.

use std::collections::BTreeMap;

use aurora_control::displaced::displaced_groups;
use aurora_control::moves::{MOVING_MAX, Mover, Presence, Step};
use aurora_control::{Seen, renewals};
use aurora_page::VolumeId;
use aurora_proto::{ClusterId, Manifest, NewCluster, NodeId, NodeSet};

use crate::placement::{nodes, volume};

/// Four nodes in each zone, evenly loaded.
struct Cluster {
    manifest: Manifest,
    presence: Presence,
    mover: Mover,
}

impl Cluster {
    fn new(groups: u32) -> Cluster {
        let mut manifest = Manifest::create(NewCluster {
            cluster: ClusterId(1),
            origin: VolumeId(1),
            region: "local".into(),
            page_bytes: 32 * 1024,
            segment_pages: 64,
            window: 100,
            nodes: nodes([4; 3]),
            config: BTreeMap::new(),
            created_us: 0,
        });
        manifest.pgs = volume(&manifest.nodes, groups);
        Cluster {
            manifest,
            presence: Presence::default(),
            mover: Mover::default(),
        }
    }

    fn drain(&mut self, id: NodeId) {
        let draining = self.manifest.draining().with(id);
        self.manifest = self.manifest.clone().with_draining(draining);
    }

    fn think(&mut self, are_filled: bool) -> Vec<Step> {
        self.mover
            .next_steps(&self.manifest, &self.presence, |_, _| are_filled)
    }

    fn step(&mut self, are_filled: bool) -> Vec<Step> {
        let steps = self.think(are_filled);
        let members: Vec<_> = steps
            .iter()
            .map(|step| (step.pg, step.next.clone()))
            .collect();
        self.manifest = self.manifest.with_members(&members).unwrap();
        steps
    }

    /// Takes steps until there are none; whoever drains is empty then.
    fn finish(&mut self) -> Vec<Step> {
        let rounds = std::iter::repeat_with(|| self.step(true));
        let steps = rounds
            .take_while(|steps| !steps.is_empty())
            .flatten()
            .collect();
        assert_eq!(self.mover.pending(&self.manifest), 0);
        assert_eq!(
            self.manifest
                .members()
                .intersection(self.manifest.draining()),
            NodeSet::EMPTY
        );
        steps
    }
}

/// A plan leaves out groups that are moving. When that left nothing, the loads were noted as even, and the second of two nodes that
/// drained kept its copy for good.
#[test]
fn a_group_that_was_moving_is_looked_at_again() {
    let mut cluster = Cluster::new(1);
    let members = cluster.manifest.members();
    members.iter().take(2).for_each(|id| cluster.drain(id));
    assert_eq!(cluster.step(false).len(), 1);
    for _ in 0..3 {
        assert_eq!(cluster.step(false), []);
    }
    cluster.finish();
}

/// A plan was followed to its end, and went on filling a node that had been told to drain.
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

/// Moves began in the order of the groups' numbers, so a group with four copies waited for those with five.
#[test]
fn the_groups_with_the_fewest_copies_move_first() {
    let mut cluster = Cluster::new(100);
    let away = NodeSet::one(NodeId(0)).with(NodeId(4));
    (cluster.presence.mute, cluster.presence.away) = (away, away);
    assert_eq!(cluster.think(false).len(), MOVING_MAX);
    let begins = cluster.finish().into_iter().filter(|step| step.is_begin);
    let copies: Vec<usize> = begins
        .map(|step| 6 - step.next.nodes().intersection(away).len())
        .collect();
    assert!(copies[MOVING_MAX] == 4 && copies.is_sorted(), "{copies:?}");
}

/// The manifest does not know of a step that waits for its quorums. Its newcomer could be removed meanwhile, and then became a member.
#[test]
fn a_step_to_a_node_that_was_removed_does_not_apply() {
    let mut cluster = Cluster::new(1);
    cluster.drain(cluster.manifest.members().first().unwrap());
    let step = cluster.think(false).remove(0);
    assert!(step.applies(&cluster.manifest));
    cluster.manifest.nodes.retain(|info| info.id != step.leaves);
    assert!(!step.applies(&cluster.manifest));
    cluster.finish();
}

/// A move did not go back to a node that was lost, and no node is made anew while a group moves. With both ends lost each waited for the
/// other, and so did every node that was lost later, until the next opening. Found by the simulator (`managed`, seed 4).
#[test]
fn a_move_ends_when_both_of_its_nodes_are_gone() {
    for is_newcomer_lost in [true, false] {
        let mut cluster = Cluster::new(1);
        let from = cluster.manifest.members().first().unwrap();
        cluster.drain(from);
        let both = NodeSet::one(from).with(cluster.step(false)[0].leaves);
        let lost = if is_newcomer_lost {
            both
        } else {
            NodeSet::one(from)
        };
        cluster.presence = Presence {
            mute: both,
            lost,
            away: both.difference(lost),
            across_zones: false,
        };
        cluster.step(false);
        let device = cluster.manifest.node(from).unwrap().device;
        assert_eq!(
            renewals(&cluster.manifest, &[(from, Seen::Lost { device })]).len(),
            1
        );
    }
}

/// Whichever nodes of two zones are away: no zone gets a write quorum or is left without a copy, and all copies come home again.
#[test]
fn copies_leave_their_zone_only_where_that_is_asked_for_and_come_back() {
    const GROUPS: usize = 6;
    let zone = |number: u16| {
        (number * 4..number * 4 + 4)
            .map(NodeId)
            .collect::<NodeSet>()
    };
    for (bits, across_zones) in (0..256).flat_map(|bits| [(bits, false), (bits, true)]) {
        let away: NodeSet = (0..8)
            .filter(|id| bits >> id & 1 == 1)
            .map(NodeId)
            .collect();
        let left = [0, 1, 2].map(|number| zone(number).difference(away).len());
        let mut cluster = Cluster::new(GROUPS as u32);
        cluster.presence = Presence {
            mute: away,
            away,
            across_zones,
            ..Presence::default()
        };
        let mut steps = cluster.finish();
        let borrows = usize::from(across_zones && left.contains(&1));
        assert_eq!(
            displaced_groups(&cluster.manifest),
            borrows * GROUPS,
            "{away}"
        );
        let copies = left.iter().map(|nodes| nodes.min(&2)).sum::<usize>() + borrows;
        for pg in &cluster.manifest.pgs {
            assert_eq!(pg.nodes().difference(away).len(), copies, "{away}");
        }
        cluster.presence = Presence::default();
        steps.extend(cluster.finish());
        assert_eq!(displaced_groups(&cluster.manifest), 0, "{away}");
        for members in steps.iter().flat_map(|step| step.next.groups()) {
            assert!(
                (0..3).all(|number| (1..=3).contains(&members.intersection(zone(number)).len()))
            );
        }
    }
}

/// A zone with three copies counted as having a spare while it had two nodes, so the third never went on. Found in a trial.
#[test]
fn a_copy_goes_on_to_the_third_zone_when_its_host_drains() {
    let mut cluster = Cluster::new(8);
    let away: NodeSet = [0, 1, 2, 4].into_iter().map(NodeId).collect();
    cluster.presence = Presence {
        mute: away,
        away,
        across_zones: true,
        ..Presence::default()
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

/// A node came back while its copies were moving to its mate. The next plan counted those moves as complete, and had as many others go the
/// opposite way. Both nodes were cut off and all moves reverted, which left the zone even; when they were back, the plan seemed to be
/// made for the same facts, and was followed. Found by the simulator (`mendingtails`, seed 2049).
#[test]
fn a_plan_does_not_outlive_the_moves_that_it_counted_on() {
    let mut cluster = Cluster::new(12);
    let absent = |away| Presence {
        mute: away,
        away,
        ..Presence::default()
    };
    cluster.presence = absent(NodeSet::one(NodeId(0)));
    let begun = cluster.step(false).len();
    cluster.presence = Presence::default();
    let opposite = cluster.step(false).len();
    assert!(opposite > 0);
    cluster.presence = absent((0..4).map(NodeId).collect());
    assert_eq!(cluster.step(false).len(), begun + opposite);
    cluster.presence = Presence::default();
    assert_eq!(cluster.finish(), []);
}
