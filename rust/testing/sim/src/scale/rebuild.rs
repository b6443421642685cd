//! Measures the cost of rebuilding a lost node. Runs the production [`change_nodes`] and the nodes' gossip, and counts the
//! messages from and to the new node.

use std::collections::BTreeMap;

use aurora_coordinator::servers::{NodeChange, Spare, Successor};
use aurora_coordinator::{Rebuilder, change_nodes};
use aurora_node::{ToInstance, ToNode};
use aurora_page::{Lsn, ObjectId, PageId};
use aurora_proto::{MetaStore, NodeId, NodeInfo, NodeSet};
use aurora_redo::{Mtr, Op, PgId, Prev};

use super::{SEGMENT_PAGES, TOUCHED, Traffic, Volume};
use crate::writer::instance::Writing;

/// Before the node is lost, one page is written to each of its empty groups, up to this many groups. In a cluster of
/// 1,000 nodes, a node has fewer groups than this.
const FILLED_MAX: usize = 100;
/// The rounds of gossip after which a rebuild counts as stuck.
const ROUNDS_MAX: u64 = 5_000;

/// What a rebuild costs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RebuildCosts {
    /// The number of copies on the rebuilt node.
    pub copies: usize,
    /// Compare-and-swaps of the manifest.
    pub swaps: usize,
    /// Repairs: one for each copy of a group that has data.
    pub jobs: usize,
    /// The number of nodes that the repairs read from.
    pub sources: usize,
    /// The largest number of repairs that one source node served.
    pub busiest: usize,
    /// The messages that the repairs sent.
    pub traffic: Traffic,
    /// The rounds of gossip until every copy was complete.
    pub rounds: u64,
}

impl Volume<'_> {
    /// Simulates the loss of the last node and rebuilds it. Fails unless all of its copies end up complete.
    pub(super) fn rebuild_node(&mut self) -> Result<RebuildCosts, String> {
        let manifest = self.meta.latest();
        let lost = manifest.nodes.last().ok_or("there is no node")?;
        let groups = (0..).map(PgId).zip(&manifest.pgs);
        let own: Vec<PgId> = groups
            .filter_map(|(pg, it)| it.holds(lost.id).then_some(pg))
            .collect();
        self.down = NodeSet::EMPTY;
        self.install_everywhere()?;
        self.fill(&own)?;
        let spare = Spare {
            address: lost.path.clone(),
            report: Default::default(),
        };
        let (node, why) = (spare.successor(lost, 0), String::new());
        let change = NodeChange::Replaced(vec![Successor { node, spare, why }]);
        let versions = self.meta.count();
        change_nodes(self, &[change])?;
        let install = self.writing()?.roster.install(lost.id, own.clone());
        self.deliver(vec![(lost.id, install)])?;
        self.traffic = Traffic::default();
        let rounds = self.gossip_until_filled(lost.id, own.clone())?;
        let mut served = BTreeMap::new();
        for source in self.sources.values() {
            *served.entry(source).or_insert(0) += 1;
        }
        Ok(RebuildCosts {
            copies: own.len(),
            swaps: self.meta.count() - versions,
            jobs: self.sources.len(),
            sources: served.len(),
            busiest: served.into_values().max().unwrap_or(0),
            traffic: self.traffic,
            rounds,
        })
    }

    fn writing(&mut self) -> Result<&mut Writing, String> {
        Ok(self.instance.writing().ok_or("there is no writer")?)
    }

    /// Installs the epoch on every node, then collects the acknowledgements of their copies.
    fn install_everywhere(&mut self) -> Result<(), String> {
        (0..2).try_for_each(|_| {
            let mut sends = Vec::new();
            let writing = self.writing()?;
            (writing.roster).remind_of_epoch(&writing.writer(), &mut sends);
            self.deliver_and_count(sends)
        })
    }

    fn deliver_and_count(&mut self, sends: Vec<aurora_coordinator::Send>) -> Result<(), String> {
        for reply in self.deliver(sends)? {
            if let ToInstance::Ack(ack) = reply.message {
                self.instance.on_ack(reply.node, &ack);
            }
        }
        Ok(())
    }

    /// Commits one page to each of these groups that is still empty, up to `FILLED_MAX` groups.
    fn fill(&mut self, groups: &[PgId]) -> Result<(), String> {
        let op = Op::FormatOverflow {
            object: ObjectId(1),
            next: PageId(0),
            bytes: &[7; 900],
        };
        let empty = groups.iter().filter(|pg| u64::from(pg.0) >= TOUCHED);
        for pg in empty.take(FILLED_MAX) {
            self.time_us += 1;
            let (mut mtr, mut sends) = (Mtr::new(self.time_us), Vec::new());
            let page = PageId(u64::from(pg.0) * SEGMENT_PAGES);
            mtr.push(page, Prev::Lsn(Lsn::NONE), op.encode());
            let writing = self.writing()?;
            writing.writer().append(mtr).map_err(|it| it.to_string())?;
            writing.send(&mut sends);
            self.deliver_and_count(sends)?;
        }
        Ok(())
    }

    fn is_complete(&self, pg: PgId, node: NodeId) -> bool {
        let scl = self.machines[usize::from(node.0)].nodes[&node].scl(pg);
        (self.instance.written()).is_some_and(|it| scl >= it.writer().pgcl(pg))
    }

    /// Lets the peers of a rebuilt node's empty copies gossip until those are complete. Returns the number of rounds.
    fn gossip_until_filled(&mut self, node: NodeId, mut groups: Vec<PgId>) -> Result<u64, String> {
        let manifest = self.meta.latest();
        for round in 0..ROUNDS_MAX {
            groups.retain(|pg| !self.is_complete(*pg, node));
            if groups.is_empty() {
                return Ok(round);
            }
            let membership = groups.iter().map(|pg| manifest.pgs[pg.0 as usize].nodes());
            for peer in membership
                .fold(NodeSet::EMPTY, NodeSet::union)
                .without(node)
            {
                let turn = self.machines[usize::from(peer.0)].gossip(peer, &manifest);
                if let Some((_, summaries)) = turn.filter(|(to, _)| *to == node) {
                    let sends = summaries.into_iter().map(|it| (node, ToNode::Summary(it)));
                    self.deliver(sends.collect())?;
                }
            }
        }
        Err(format!("the rebuilt node lacks records of {groups:?}"))
    }
}

impl Rebuilder for Volume<'_> {
    type Node = ();
    type Error = String;

    fn forget(&mut self, nodes: NodeSet) -> bool {
        self.writing().is_ok_and(|it| it.writer().forget(nodes))
    }

    fn create(&mut self, Successor { node: info, .. }: &Successor) -> Result<(), String> {
        let machine = &mut self.machines[usize::from(info.id.0)];
        machine.create_node(info, &self.meta.latest())
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<(), String> {
        let next = self.meta.latest().with_rebuilt_nodes(nodes);
        self.meta
            .cas(next.version - 1, &next)
            .map_err(|it| it.to_string())?;
        self.writing()?.roster.manifest = next;
        Ok(())
    }

    fn join(&mut self, (): ()) {}
}
