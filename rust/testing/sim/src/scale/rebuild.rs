//! Measures the cost of rebuilding a lost node. Runs the production [`rebuild`] and [`RepairQueue`], and counts every
//! message.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_coordinator::{
    CopyStatus, Group, Rebuilder, RepairQueue, Stepped, Verdict, first_request, rebuild,
};
use aurora_node::ToInstance;
use aurora_page::{Lsn, ObjectId, PageId};
use aurora_proto::{MetaStore, NodeId, NodeInfo, NodeSet};
use aurora_redo::{Mtr, Op, PgId, Prev};

use super::{SEGMENT_PAGES, TOUCHED, Traffic, Volume};
use crate::writer::instance::Writing;

/// Before the node is lost, one page is written to each of its empty groups, up to this many groups. In a cluster of
/// 1,000 nodes, a node has fewer groups than this.
const FILLED_MAX: usize = 100;

/// What a rebuild costs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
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
    /// Processor time of the writer, in seconds.
    pub writer_s: f64,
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
        let successor = NodeInfo {
            incarnation: lost.incarnation + 1,
            ..lost.clone()
        };
        let versions = self.meta.count();
        rebuild(self, &[successor])?;
        let install = self.writing()?.roster.install(lost.id, own.clone());
        self.deliver(vec![(lost.id, install)])?;
        let mut costs = RebuildCosts {
            copies: own.len(),
            swaps: self.meta.count() - versions,
            ..RebuildCosts::default()
        };
        self.traffic = Traffic::default();
        self.repair(lost.id, &own, &mut costs)?;
        costs.traffic = self.traffic;
        let lacks = |pg: &&PgId| {
            let group = self.group(**pg);
            group.copy(lost.id).is_none_or(|it| it.scl < group.durable)
        };
        match own.iter().find(lacks) {
            Some(pg) => Err(format!("the rebuilt node lacks records of {pg}")),
            None => Ok(costs),
        }
    }

    fn writing(&mut self) -> Result<&mut Writing, String> {
        Ok(self.instance.writing().ok_or("there is no writer")?)
    }

    /// Installs the epoch on every node, then collects the acknowledgements of their copies.
    fn install_everywhere(&mut self) -> Result<(), String> {
        (0..2).try_for_each(|_| {
            let mut sends = Vec::new();
            self.writing()?.resend_unacknowledged(&mut sends);
            self.deliver_and_count(sends)
        })
    }

    fn deliver_and_count(&mut self, sends: Vec<aurora_coordinator::Send>) -> Result<(), String> {
        for (node, answer) in self.deliver(sends)? {
            if let ToInstance::Ack(ack) = answer {
                self.instance.on_ack(node, &ack);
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

    fn group(&self, pg: PgId) -> Group {
        let writer = self.instance.written().map(|it| it.writer());
        let (members, vdl, pgcl) = writer.map_or_else(Default::default, |it| {
            (it.recipients(pg), it.vdl(), it.pgcl(pg))
        });
        let status = |node: NodeId| CopyStatus {
            node,
            scl: self.machines[usize::from(node.0)].nodes[&node].scl(pg),
            released: Lsn::NONE,
            answers: true,
            has_log: true,
            acknowledges: true,
        };
        Group {
            pg,
            copies: members.iter().map(status).collect(),
            tails: NodeSet::EMPTY,
            awaited: members,
            vdl,
            durable: pgcl.min(vdl),
        }
    }

    /// Hydrates a rebuilt node's empty copies from their peers.
    fn repair(
        &mut self,
        node: NodeId,
        groups: &[PgId],
        costs: &mut RebuildCosts,
    ) -> Result<(), String> {
        let (began, mut delivering_s) = ((self.clock)(), 0.0);
        let (mut queue, mut served) = (RepairQueue::<()>::new(Vec::new()), BTreeMap::new());
        let jobs = groups
            .iter()
            .filter_map(|pg| self.group(*pg).first_fill(node));
        queue.add(jobs.collect(), |pg| self.group(pg));
        costs.jobs = queue.tasks().len();
        while queue.tasks().len() > 0 {
            let mut results = Vec::new();
            for (position, mut task) in queue.next(Duration::ZERO, |_| true) {
                let verdict = task.revise(&self.group(task.job.pg), Lsn::NONE, Duration::ZERO);
                if verdict != Verdict::Go {
                    return Err(format!("{:?}: {verdict:?}", task.job));
                }
                *served.entry(task.job.from).or_insert(0) += 1;
                let request = first_request(
                    &task.job,
                    self.instance.epoch,
                    NodeSet::EMPTY,
                    SEGMENT_PAGES,
                );
                let sent = (self.clock)();
                // One request completes the repair, because the target requests each further part when it receives the
                // previous one.
                self.deliver(vec![(task.job.from, request)])?;
                delivering_s += (self.clock)() - sent;
                results.push((position, Stepped::Over));
            }
            queue.put_back(results);
        }
        (costs.sources, costs.busiest) = (served.len(), served.into_values().max().unwrap_or(0));
        costs.writer_s = (self.clock)() - began - delivering_s;
        Ok(())
    }
}

impl Rebuilder for Volume<'_> {
    type Node = ();
    type Error = String;

    fn forget(&mut self, nodes: NodeSet) -> bool {
        self.writing().is_ok_and(|it| it.writer().forget(nodes))
    }

    fn create(&mut self, info: &NodeInfo) -> Result<(), String> {
        let machine = &mut self.machines[usize::from(info.id.0)];
        machine.create_node(info.id, info.incarnation, Some(&self.meta.latest()))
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
