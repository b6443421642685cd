//! Drives [`TailTrim`] for the nodes of this process.

use std::sync::Arc;

use aurora_coordinator::{Conversation, Roster, TailFacts, TailTrim, release_point};
use aurora_node::ToNode;
use aurora_os::error::Result;
use aurora_page::Lsn;
use aurora_proto::{NodeSet, Volume};
use parking_lot::Mutex;

use crate::link::local_network::LocalNetwork;
use crate::meta::manifest_store::Meta;
use crate::node::Node;
use crate::volume::ClusterVolume;

/// The rounds of the trim. One begins only if there is a reason, because it costs each full copy an fsync.
#[derive(Default)]
pub(super) struct LocalTrim {
    rounds: TailTrim,
    /// The epoch of the last round. Each epoch needs one, because a log-only copy may have skipped a range during its
    /// recovery, before the full copies had persisted the VDL.
    epoch: u64,
}

impl LocalTrim {
    /// Runs a round as far as it goes. Returns the last failure of a node, which the round then does without.
    pub(super) fn run(
        &mut self,
        volume: &ClusterVolume,
        meta: &Mutex<Meta>,
        is_loading: &dyn Fn() -> bool,
    ) -> Result<()> {
        let mut nodes = volume.live_nodes();
        nodes.retain(|node| node.acknowledges());
        let tails = || nodes.iter().filter(|node| volume.is_tail(node.id()));
        let holding = |upto| ids(tails().filter(|node| node.store.holds_upto(upto)));
        let (vdl, floor) = (volume.vdl(), meta.lock().manifest.collection_floor);
        let durable = volume.durable_by_group(vdl);
        let must_skip = tails()
            .flat_map(|node| node.scls())
            .any(|(pg, scl)| scl < floor.max(Lsn(1)) && Some(&scl) < durable.get(pg.0 as usize));
        let is_urgent =
            std::mem::replace(&mut self.epoch, volume.epoch()) != self.epoch || must_skip;
        if !is_urgent && (is_loading() || holding(Lsn::MAX).is_empty()) {
            self.rounds = TailTrim::default();
            return Ok(());
        }
        let mut roster = Roster::new(meta.lock().manifest.clone());
        roster.uninstalled = NodeSet::EMPTY;
        read_acks(&mut roster, &nodes);
        let (pgcl, scl) = (|pg| volume.pgcl(pg), |pg, id| roster.scl(pg, id));
        let facts = TailFacts {
            responsive: ids(nodes.iter()),
            with_layers: holding(release_point(&roster.manifest, vdl, pgcl, scl)),
            is_loading: is_loading(),
        };
        let can_release =
            !facts.with_layers.is_empty() && roster.manifest.full().is_subset(facts.responsive);
        if is_urgent || !can_release {
            self.rounds = TailTrim::default();
        }
        match is_urgent || can_release {
            true => self.deliver(volume, (roster, &nodes), facts, is_loading),
            false => Ok(()),
        }
    }

    /// Two ticks suffice, because the nodes answer at once. In the first, they persist their states (they *settle*). In
    /// the second, the log-only copies skip ranges and drop layers.
    fn deliver(
        &mut self,
        volume: &ClusterVolume,
        (mut roster, nodes): (Roster, &[Arc<Node>]),
        mut facts: TailFacts,
        is_loading: &dyn Fn() -> bool,
    ) -> Result<()> {
        let (network, mut outcome) = (LocalNetwork::of(volume, &roster.manifest), Ok(()));
        self.rounds.skip_pause();
        for _ in 0..2 {
            let mut sends = Vec::new();
            (self.rounds).tick(&roster, &volume.lock_writer(), facts, &mut sends);
            for (id, message) in sends {
                let (is_settle, is_skip) = (
                    matches!(message, ToNode::Settle { .. }),
                    matches!(message, ToNode::Skip { .. }),
                );
                let mut conversation = Conversation::default();
                conversation.send(id, id, message);
                let mut done = network.finish(&mut conversation).map_err(|it| it.error);
                match conversation.replies.first() {
                    Some(reply) => self.rounds.on_settled(&roster, reply),
                    None if is_settle => _ = facts.responsive.remove(id),
                    None => {}
                }
                if let Some(node) = volume.node(id).filter(|_| is_skip) {
                    done = done.and_then(|()| volume.acknowledge_waiting(&node));
                }
                outcome = done.and(outcome);
            }
            read_acks(&mut roster, nodes);
            // A release must know of a load that has begun since the round did.
            facts.is_loading |= is_loading();
        }
        outcome
    }
}

fn ids<'n>(nodes: impl Iterator<Item = &'n Arc<Node>>) -> NodeSet {
    nodes.map(|node| node.id()).collect()
}

fn read_acks(roster: &mut Roster, nodes: &[Arc<Node>]) {
    (nodes.iter().flat_map(|node| node.acks())).for_each(|ack| roster.on_ack(&ack));
}
