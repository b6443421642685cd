//! Carries the summaries of nodes that are not storage servers. The product decides who hears one.

use std::collections::BTreeMap;

use aurora_coordinator::catch_up::{Lag, Source, find_lagging};
use aurora_node::{Caller, Node, Out, ToNode};
use aurora_proto::{NodeId, Summary};
use aurora_redo::PgId;

use crate::simulation::Simulation;

impl Simulation {
    /// Runs a round of gossip. A single machine is the writer's process, and several gossip as servers do.
    pub(crate) fn gossip(&mut self, machine: usize, from: Caller) {
        let summaries = match self.machines.len() {
            1 => self.summaries_for_lagging(),
            _ => self.summaries_in_turn(machine),
        };
        for (to, summary) in summaries {
            let (sender, message) = (Some(summary.node), ToNode::Summary(summary));
            self.route(machine, sender, vec![Out::Peer { to, from, message }]);
        }
    }

    fn summaries_in_turn(&mut self, machine: usize) -> Vec<(NodeId, Summary)> {
        let (manifest, running) = (self.meta.latest(), &mut self.machines[machine]);
        let rounds = running.ids.iter().filter_map(|id| {
            running.incarnation(id)?;
            running.gossip(id, &manifest)
        });
        let addressed = |(to, all): (NodeId, Vec<_>)| all.into_iter().map(move |it| (to, it));
        rounds.flat_map(addressed).collect()
    }

    /// Each copy that lags hears from its next source.
    fn summaries_for_lagging(&mut self) -> Vec<(NodeId, Summary)> {
        let before = std::mem::take(&mut self.machines[0].summaries);
        let (mut counts, mut summaries) = (BTreeMap::new(), Vec::new());
        for (lag, sources) in self.lagging() {
            let count = before.get(&lag.copy).copied().unwrap_or(0);
            counts.insert(lag.copy, count + 1);
            let source = sources.get(count % sources.len().max(1));
            let summary = source.and_then(|peer| self.machines[0].summary(*peer, lag.copy.0));
            summaries.extend(summary.map(|it| (lag.copy.1, lag.durable_part(it))));
        }
        self.machines[0].summaries = counts;
        summaries
    }

    fn lagging(&self) -> Vec<(Lag, Vec<NodeId>)> {
        let Some(writing) = self.writer().and_then(|id| self.instances[&id].written()) else {
            return Vec::new();
        };
        let (writer, machine) = (writing.writer(), &self.machines[0]);
        let holders = |pg: PgId| {
            let ids = writer.recipients(pg);
            let is_available = |it: &&Node| it.alive() && !self.net.is_cut(it.id);
            let nodes = machine.nodes.values().filter(is_available);
            Vec::from_iter(nodes.filter(|it| ids.contains(it.id)))
        };
        let (vdl, groups) = (writer.vdl(), (0..writer.pgs() as u32).map(PgId));
        let pgcls = Vec::from_iter(groups.clone().map(|pg| writer.pgcl(pg)));
        let last_durable = |pg| {
            let named = |node: &Node| node.copies.get(&pg)?.last_upto(vdl);
            (writer.last_upto(pg, vdl)).or_else(|| holders(pg).into_iter().find_map(named))
        };
        let scls = groups.flat_map(|pg| {
            let nodes = holders(pg).into_iter();
            nodes.map(move |node| ((pg, node.id), node.scl(pg)))
        });
        let with_sources = |lag: Lag| {
            let (pg, id) = lag.copy;
            let peers = holders(pg).into_iter().filter(|peer| peer.id != id);
            let sources = peers.map(|peer| Source {
                id: peer.id,
                scl: peer.scl(pg),
                is_tail: self.tails.contains(peer.id),
                is_damaged: (peer.store.iter()).any(|it| !it.damage().is_empty()),
            });
            (lag, lag.order_sources(sources.collect()))
        };
        let lags = find_lagging((vdl, &pgcls), last_durable, scls, []);
        lags.into_iter().map(with_sources).collect()
    }
}
