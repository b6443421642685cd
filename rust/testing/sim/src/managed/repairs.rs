//! Drives the [`RepairQueue`]: copies that are empty, or below the GC horizon, are filled a chunk at a time.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_control::repair::Budget;
use aurora_coordinator::{
    Chunk, CopyStatus, Group, RepairQueue, RepairTask, Stepped, Verdict, first_request,
};
use aurora_node::Out;
use aurora_node::ToNode;
use aurora_page::Lsn;
use aurora_proto::{Job, Manifest, NodeId, NodeSet};
use aurora_redo::PgId;

use super::Occurrence;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::simulation::messages::{name, payload_bytes};

/// The length of a control tick on the clock that times repair back-offs. All runs use this value, which is the actual
/// tick length of database runs.
const TICK: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(super) struct Repairs {
    /// The pending repairs. A repair that copies pages saves its progress as the `ToNode` request for its next chunk. A
    /// repair that copies records resumes at the target copy's SCL.
    queue: RepairQueue<ToNode>,
    /// How many groups the volume had when the repair of a copy was queued.
    groups: BTreeMap<(PgId, NodeId), usize>,
    /// The epoch in which the repairs were queued. A new epoch clears the queue, because its timeline may differ.
    epoch: u64,
    /// The nodes that were unresponsive at the last control tick.
    unresponsive: NodeSet,
    budget: Budget,
}

impl Default for Repairs {
    fn default() -> Repairs {
        Repairs {
            queue: RepairQueue::new(Vec::new()),
            groups: BTreeMap::new(),
            epoch: 0,
            unresponsive: NodeSet::EMPTY,
            budget: Budget::default(),
        }
    }
}

impl Simulation {
    /// Whether a copy has a queued repair.
    pub(crate) fn has_queued_repair(&self, pg: PgId, node: NodeId) -> bool {
        self.managed.repairs.queue.has(pg, node)
    }

    pub(crate) fn forget_repairs(&mut self, is_over: impl Fn(&Job) -> bool) {
        self.managed.repairs.queue.retain(|job| !is_over(job));
    }

    /// Whether the volume has grown since any unfinished repair of the current epoch was queued.
    pub(super) fn has_grown_in_repair(&self) -> bool {
        let (repairs, latest) = (&self.managed.repairs, self.meta.latest());
        let mut jobs = repairs.queue.tasks().map(|task| task.job);
        let has_grown = |Job { pg, to, upto, .. }| {
            self.scl(pg, to) < Some(upto) && repairs.groups[&(pg, to)] < latest.pgs.len()
        };
        repairs.epoch == latest.epoch && jobs.any(has_grown)
    }

    /// Returns a copy's SCL, or `None` unless the copy is open in the current epoch.
    pub(super) fn scl(&self, pg: PgId, id: NodeId) -> Option<Lsn> {
        let copy = self.machines[self.home[&id]]
            .nodes
            .get(&id)?
            .copies
            .get(&pg)?;
        (copy.is_open() && copy.state().epoch == self.meta.epoch()).then(|| copy.scl())
    }

    /// The SCLs of all copies, except those on the nodes in `without`.
    pub(super) fn scls(&self, without: NodeSet) -> BTreeMap<(PgId, NodeId), Lsn> {
        let groups = (0..).map(PgId).zip(self.meta.latest().pgs.clone());
        let copies = groups.flat_map(|(pg, members)| {
            members
                .nodes()
                .difference(without)
                .iter()
                .map(move |id| (pg, id))
        });
        copies
            .filter_map(|(pg, id)| Some(((pg, id), self.scl(pg, id)?)))
            .collect()
    }

    /// Builds the status of a protection group as an embedded cluster's writer sees it. A hung disk counts as
    /// responsive until it is detected.
    fn group(
        &self,
        (manifest, unresponsive): (&Manifest, NodeSet),
        pg: PgId,
        writer: InstanceId,
    ) -> Group {
        let members = manifest.pgs[pg.0 as usize].nodes();
        let status = |id| {
            let store = self.present(id, manifest)?.store.as_ref()?;
            Some(CopyStatus {
                node: id,
                scl: self.scl(pg, id)?,
                released: manifest.history.floor(store.released(pg)),
                answers: !unresponsive.contains(id),
                has_log: true,
                acknowledges: !unresponsive.contains(id),
            })
        };
        let writer = self.instances[&writer].written().map(|it| it.writer());
        let (vdl, pgcl) = writer.map_or_else(Default::default, |it| (it.vdl(), it.pgcl(pg)));
        let full = manifest.full().intersection(members).iter();
        Group {
            pg,
            copies: members.iter().filter_map(status).collect(),
            tails: self.tails,
            awaited: full.filter(|id| !self.is_hydrating(*id)).collect(),
            vdl,
            durable: pgcl.min(vdl),
        }
    }

    /// Runs one round of repairs, until the byte budget is used up.
    pub(super) fn repair_some(&mut self, writer: Option<InstanceId>) {
        let allowed = self.managed.repairs.budget.grant(self.config.repair_bytes);
        let Some(writer) = writer else { return };
        self.find_repairs(writer);
        let queue = &self.managed.repairs.queue;
        let pending: Vec<Job> = queue.tasks().map(|task| task.job).collect();
        self.check_sources(&pending);
        let health = self.health_of(&pending, writer);
        self.check_back_offs(&pending, &self.ready_repairs());
        self.lose_only_source(&pending);
        let mut moved = 0;
        while moved < allowed && !self.ready_repairs().is_empty() && self.writer() == Some(writer) {
            let next = (self.managed.repairs.queue).next(self.back_off_time(), |_| true);
            let ready = self.ready_repairs();
            let (served, waiting) = ready.split_at(next.len());
            self.check_repairs(served, waiting, &health);
            let step = |(position, task)| (position, self.step_repair(task, writer, &mut moved));
            let results = next.into_iter().map(step).collect();
            self.managed.repairs.queue.put_back(results);
        }
        self.managed.repairs.budget.spend(moved);
        if !self.ready_repairs().is_empty() {
            self.count(Occurrence::RepairsThrottled);
            self.disturb_repairs();
        }
    }

    fn back_off_time(&self) -> Duration {
        TICK * (self.queue.now_us() / self.config.tick_us()) as u32
    }

    fn ready_repairs(&self) -> Vec<Job> {
        let (tasks, now) = (self.managed.repairs.queue.tasks(), self.back_off_time());
        tasks
            .filter(|it| it.is_ready(now))
            .map(|it| it.job)
            .collect()
    }

    /// Transfers one chunk of a repair and adds its size to `moved`. A step that makes no progress counts as failed.
    fn step_repair(
        &mut self,
        mut task: RepairTask<ToNode>,
        writer: InstanceId,
        moved: &mut u64,
    ) -> Stepped<ToNode> {
        let (Job { pg, to, .. }, manifest) = (task.job, self.meta.latest());
        let (floor, now) = (manifest.collection_floor, self.back_off_time());
        let group = self.group((&manifest, self.presence().unresponsive), pg, writer);
        let before = self.scl(pg, to);
        match task.revise(&group, floor, now) {
            Verdict::Go if before < Some(task.job.upto) => {}
            Verdict::Go | Verdict::Over => return Stepped::Over,
            Verdict::Failed(_) => {
                self.check_step(&task.job, (None, NodeSet::EMPTY), true);
                return Stepped::Failed(task);
            }
        }
        let (job, sources) = (task.job, group.sources(&task.job, floor));
        let all: NodeSet = sources.iter().copied().collect();
        let (bytes, next) = self.move_chunk(&task, all, writer).unwrap_or_default();
        *moved += bytes;
        let scl = self.scl(pg, to);
        let has_failed = scl <= before && next.is_none();
        task.progress = next;
        self.check_step(&job, (Some(job.from), all), has_failed);
        let chunk = match scl < Some(job.upto) {
            _ if has_failed => Chunk::Failed,
            true => Chunk::More,
            false => Chunk::Last,
        };
        task.end_step(chunk, &sources, now)
    }

    /// Grows the volume during a repair and then kills the writer. Repairs are too short for random faults to do both.
    fn disturb_repairs(&mut self) {
        if !self.config.kind.is_embedded() || self.ending {
            return;
        }
        match self.has_grown_in_repair() {
            true if self.fault_rng.chance(500) => self.kill_writer(),
            false if self.fault_rng.chance(100) => self.grow(),
            _ => {}
        }
    }

    /// Queues the copies that are empty or below the GC horizon.
    fn find_repairs(&mut self, writer: InstanceId) {
        let (manifest, unresponsive) = (self.meta.latest(), self.presence().unresponsive);
        let groups = (0..manifest.pgs.len() as u32).map(PgId);
        let groups: Vec<_> = groups
            .map(|pg| self.group((&manifest, unresponsive), pg, writer))
            .collect();
        let (repairs, floor) = (&mut self.managed.repairs, manifest.collection_floor);
        if std::mem::replace(&mut repairs.epoch, manifest.epoch) != manifest.epoch {
            repairs.queue.retain(|_| false);
        }
        if std::mem::replace(&mut repairs.unresponsive, unresponsive) != unresponsive {
            repairs.queue.end_back_offs();
            self.managed.failures.clear();
        }
        let mut jobs = Vec::new();
        for group in &groups {
            let answering = || group.copies.iter().filter(|copy| copy.answers);
            for copy in answering()
                .filter(|it| it.scl < group.durable && !repairs.queue.has(group.pg, it.node))
            {
                let peers: Vec<_> = answering()
                    .map(|it| it.node)
                    .filter(|it| *it != copy.node)
                    .collect();
                let catch_up = || {
                    group
                        .catch_up(copy.node, &peers, floor)
                        .filter(|_| copy.scl < floor)
                };
                jobs.extend(group.first_fill(copy.node).or_else(catch_up));
            }
        }
        for job in &jobs {
            repairs.groups.insert((job.pg, job.to), groups.len());
            self.managed.failures.remove(&(job.pg, job.to));
        }
        let of_full = |queue: &RepairQueue<ToNode>| {
            queue
                .tasks()
                .filter(|it| !self.tails.contains(it.job.to))
                .count()
        };
        let expected =
            of_full(&repairs.queue) + jobs.iter().filter(|it| !self.tails.contains(it.to)).count();
        repairs.queue.add(jobs, |pg| groups[pg.0 as usize].clone());
        if of_full(&repairs.queue) < expected {
            self.count(Occurrence::RepairLeftToTails);
        }
    }

    /// Copies one chunk from the job's source to its target. Returns the chunk's size and the target's request for more
    /// pages, if any. As in an embedded cluster, the transfer bypasses the network.
    fn move_chunk(
        &mut self,
        task: &RepairTask<ToNode>,
        sources: NodeSet,
        writer: InstanceId,
    ) -> Option<(u64, Option<ToNode>)> {
        let Job {
            pg, from, to, upto, ..
        } = task.job;
        let hanging = self.hanging();
        let after = self.scl(pg, to).filter(|_| !hanging.contains(to))?;
        if task.job.pages && self.tails.contains(to) {
            let passed = self.skip_to(to, (pg, upto), sources.difference(hanging), writer);
            return passed.map(|()| (0, None));
        }
        if hanging.contains(from) {
            return None;
        }
        let (job, pages) = (Job { after, ..task.job }, self.config.segment_pages);
        let first = || first_request(&job, self.meta.epoch(), self.tails, pages);
        let (request, caller) = (
            task.progress.clone().unwrap_or_else(first),
            self.caller(writer),
        );
        let mut outs = self.machines[self.home[&from]].handle(from, caller, request);
        let part = Out::take_for_peer(&mut outs)?;
        let of_blobs = self.transfer_blobs_for(&part, (pg, from, to), writer);
        let (bytes, home) = (of_blobs + payload_bytes(&part), self.home[&to]);
        self.managed.meter.add(bytes);
        self.note(format_args!("{to} <- {from} {}", name(&part)));
        let mut outs = self.machines[home].handle(to, caller, part);
        let next = Out::take_for_peer(&mut outs);
        self.route(home, Some(to), outs);
        self.on_sync(home, self.machines[home].boot);
        let wants_pages = |it: &ToNode| {
            matches!(
                it,
                ToNode::Ask {
                    resume: Some(_),
                    ..
                }
            )
        };
        Some((bytes, next.filter(wants_pages)))
    }
}
