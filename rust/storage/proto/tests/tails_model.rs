//! A model test of a volume with log-only copies. Commits, gossip and trimming run in random order, and then a zone and
//! one more node are lost or unreachable. The cycle repeats.
//!
//! After each recovery, every acknowledged commit must be on the timeline, and each copy must have every record up to
//! its SCL that it has not trimmed or collected. A copy must never be asked for records that it lacks.

use crate::common;

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::{PgId, Record};
use common::*;
use proptest::prelude::*;

const GROUPS: u32 = 3;

#[derive(Clone, Debug)]
enum Step {
    /// A commit to these groups, and a bit mask of the nodes that miss its batches.
    Commit(Vec<u32>, u8),
    /// The second node fetches its missing records from the first.
    Gossip(u16, u16),
    /// A log-only copy trims the records that all full copies have.
    Release(u16),
    /// The backtrack window passes, and the full copies garbage collect durable records.
    Collect,
}

#[derive(Clone, Debug)]
struct WriterRun {
    steps: Vec<Step>,
    /// The zone and the node that are gone after the crash; the others keep what was on disk.
    zone: u16,
    node: u16,
    /// Whether the failed nodes are rebuilt. Otherwise they are unreachable for one recovery and then return.
    rebuilt: bool,
    /// A zone that becomes unreachable halfway through the steps, and a node that is lost at the same time.
    without: Option<(u16, u16)>,
}

fn writer_run() -> impl Strategy<Value = WriterRun> {
    let step = prop_oneof![
        6 => (prop::collection::vec(0..GROUPS, 1..4), any::<u8>()).prop_map(|(groups, missed)| Step::Commit(groups, missed)),
        2 => (0..6u16, 0..6u16).prop_map(|(from, to)| Step::Gossip(from, to)),
        3 => (0..3u16).prop_map(|zone| Step::Release(2 * zone + 1)),
        1 => Just(Step::Collect),
    ];
    (
        prop::collection::vec(step, 0..25),
        0..3u16,
        0..6u16,
        any::<bool>(),
        prop::option::of((0..3u16, 0..6u16)),
    )
        .prop_map(|(steps, zone, node, rebuilt, without)| WriterRun {
            steps,
            zone,
            node,
            rebuilt,
            without,
        })
}

struct Model {
    manifest: Manifest,
    replicas: BTreeMap<(PgId, NodeId), Replica>,
    /// The LSN up to which each copy has trimmed or garbage collected its records.
    released: BTreeMap<(PgId, NodeId), Lsn>,
    writer: Writer,
    /// Every record ever sent, including truncated ones.
    sent: BTreeMap<(PgId, Lsn), Record>,
    /// Commits of the present writer.
    commits: Vec<Lsn>,
    /// The durable commits of all writers.
    acknowledged: Vec<Lsn>,
    incarnation: u64,
    /// Unreachable nodes, which keep their data.
    away: NodeSet,
}

fn pgs() -> impl Iterator<Item = PgId> {
    (0..GROUPS).map(PgId)
}

impl Model {
    fn new() -> Model {
        let manifest = manifest(GROUPS as usize, 200).with_tails();
        let copies = pgs().flat_map(|pg| (0..6).map(move |node| (pg, NodeId(node))));
        Model {
            replicas: copies
                .map(|(pg, node)| ((pg, node), Replica::new(pg, node, 1, &manifest.history)))
                .collect(),
            released: BTreeMap::new(),
            writer: Writer::new(WriterStart::of_new(&manifest, u64::MAX)),
            sent: BTreeMap::new(),
            commits: Vec::new(),
            acknowledged: Vec::new(),
            incarnation: 1,
            away: NodeSet::EMPTY,
            manifest,
        }
    }

    fn is_tail(&self, node: NodeId) -> bool {
        self.manifest.tails().contains(node)
    }

    fn scl(&self, pg: PgId, node: NodeId) -> Lsn {
        self.replicas[&(pg, node)].copy.scl()
    }

    /// The records in a job's range. Asserts that the source has them all, as records or in its pages.
    fn read_from_source(&self, job: &Job) -> Vec<Record> {
        let Job {
            pg,
            from,
            after,
            upto,
            pages,
            ..
        } = *job;
        let history = &self.manifest.history;
        let counts = |record: &&Record| history.contains(record.origin, record.lsn);
        let wanted = self.sent.range((pg, after.next())..=(pg, upto));
        let wanted: Vec<Record> = wanted
            .map(|(_, record)| record)
            .filter(counts)
            .cloned()
            .collect();
        let disk = &self.replicas[&(pg, from)].disk;
        for record in &wanted {
            let lsn = record.lsn;
            let in_pages =
                pages && lsn <= self.released.get(&(pg, from)).copied().unwrap_or_default();
            assert!(
                in_pages || disk.contains_key(&lsn),
                "{pg}: {from} was asked for {lsn}"
            );
        }
        wanted
    }

    fn run(&mut self, step: &Step) {
        match step {
            Step::Commit(groups, missed) => {
                // Unless four of the six copies get this commit, later ones are not acknowledged either.
                if self.writer.append(mtr(groups)).is_err() {
                    return;
                }
                self.commits.push(self.writer.last_assigned_lsn());
                while let Some(batch) = self.writer.poll_send() {
                    for record in &batch.records {
                        self.sent.insert((batch.pg, record.lsn), record.clone());
                    }
                    let reached = (0..6).filter(|node| missed >> node & 1 == 0);
                    let reached = reached.map(NodeId).filter(|id| !self.away.contains(*id));
                    for node in reached.collect::<Vec<_>>() {
                        let replica = self.replicas.get_mut(&(batch.pg, node)).unwrap();
                        replica.receive(&batch).unwrap();
                        self.writer.on_ack(node, &replica.sync());
                    }
                }
            }
            Step::Gossip(from, to) if from != to => self.gossip(NodeId(*from), NodeId(*to)),
            Step::Gossip(..) => {}
            Step::Release(tail) => self.release(NodeId(*tail)),
            Step::Collect => self.collect(),
        }
    }

    fn gossip(&mut self, from: NodeId, to: NodeId) {
        if !self.away.intersection(nodes([from.0, to.0])).is_empty() {
            return;
        }
        for pg in pgs() {
            let released = self.released.get(&(pg, from)).copied().unwrap_or_default();
            let floor = self.manifest.history.floor(released);
            let summary = gossip::summary(&self.replicas[&(pg, from)].copy, floor);
            let asks = gossip::asks(&self.replicas[&(pg, to)].copy, &summary);
            for ask in asks.into_iter().filter(|ask| ask.gap.after >= floor) {
                let vouched = self.replicas[&(pg, from)]
                    .copy
                    .complete_prefix_end(&ask.gap);
                let upto = vouched.map_or(Lsn::NONE, |upto| upto.min(self.writer.vdl()));
                if upto <= ask.gap.after {
                    continue;
                }
                let records = self.read_from_source(&Job {
                    pg,
                    from,
                    to,
                    after: ask.gap.after,
                    upto,
                    pages: false,
                });
                let sent = batch(pg.0, self.manifest.epoch, records);
                let replica = self.replicas.get_mut(&(pg, to)).unwrap();
                replica.receive(&sent).unwrap();
                self.writer.on_ack(to, &replica.sync());
            }
        }
    }

    /// The LSN up to which all of `nodes` are complete, capped at the VDL.
    fn complete_lsn_of(&self, nodes: NodeSet) -> Lsn {
        let copies = pgs().flat_map(|pg| nodes.iter().map(move |node| (pg, node)));
        let behind = copies.filter(|(pg, node)| self.scl(*pg, *node) < self.writer.pgcl(*pg));
        let upto = behind.map(|(pg, node)| self.scl(pg, node)).min();
        upto.unwrap_or(Lsn::MAX).min(self.writer.vdl())
    }

    /// Trims a log-only copy the way the runtime does.
    fn release(&mut self, tail: NodeId) {
        let vdl = self.writer.vdl();
        let full = self.manifest.full();
        if self.away.contains(tail) || !full.intersection(self.away).is_empty() {
            return;
        }
        let upto = self.complete_lsn_of(full);
        for pg in pgs() {
            let replica = self.replicas.get_mut(&(pg, tail)).unwrap();
            replica.copy.raise_vdl_hint(vdl);
            replica.save();
            let settled = replica
                .copy
                .oldest_tracked_lsn()
                .map_or(vdl, Lsn::prev)
                .min(upto);
            let history = &self.manifest.history;
            let above = replica.disk.split_off(&settled.next());
            let gone = std::mem::replace(&mut replica.disk, above).into_iter();
            let counts = gone.filter(|(_, record)| history.contains(record.origin, record.lsn));
            if let Some((newest, _)) = counts.last() {
                let released = self.released.entry((pg, tail)).or_default();
                *released = newest.max(*released);
            }
        }
    }

    /// Raises the GC horizon, below which full copies keep pages but no records. The model assumes that reachable nodes
    /// catch up well within the backtrack window.
    fn collect(&mut self) {
        let floor = self.complete_lsn_of(self.manifest.nodes_in_groups().difference(self.away));
        let Some(manifest) = self.manifest.with_floor(floor) else {
            return;
        };
        self.manifest = manifest;
        let full = self.manifest.full().difference(self.away);
        for (pg, node) in pgs().flat_map(|pg| full.iter().map(move |node| (pg, node))) {
            let replica = self.replicas.get_mut(&(pg, node)).unwrap();
            replica.copy.raise_vdl_hint(floor);
            replica.save();
            let upto = floor.min(replica.copy.scl());
            replica.disk = replica.disk.split_off(&upto.next());
            self.released.insert((pg, node), upto);
        }
    }

    /// Crashes the writer and returns its VDL.
    fn crash(&mut self) -> Lsn {
        let vdl = self.writer.vdl();
        let durable = self.commits.drain(..).filter(|lsn| *lsn <= vdl);
        self.acknowledged.extend(durable);
        vdl
    }

    fn crash_and_recover(&mut self, writer_run: &WriterRun) {
        let vdl = self.crash();
        self.away = NodeSet::EMPTY;
        let gone = nodes([
            2 * writer_run.zone,
            2 * writer_run.zone + 1,
            writer_run.node,
        ]);
        let replace = match writer_run.rebuilt {
            true => self.lose(gone),
            false => Vec::new(),
        };
        self.replicas.values_mut().for_each(Replica::crash);
        if !writer_run.rebuilt {
            // Three copies suffice to find every durable record. The others return with their data before the volume
            // opens.
            let plan = self.recover(&replace, gone);
            assert!(plan.vdl() >= vdl, "{vdl} was durable: {}", plan.vdl());
        }
        let plan = self.recover(&replace, NodeSet::EMPTY);
        assert!(plan.vdl() >= vdl, "{vdl} was durable: {}", plan.vdl());
        self.open(&plan);
    }

    /// Recovers with a zone unreachable and one other node rebuilt empty. A copy that counts as complete must then have
    /// the records that the zone's full copy lacks.
    fn recover_without(&mut self, zone: u16, node: u16) {
        let vdl = self.crash();
        let zone = nodes([2 * zone, 2 * zone + 1]);
        let replace = self.lose(nodes([node]).difference(zone));
        self.replicas.values_mut().for_each(Replica::crash);
        self.away = zone;
        let plan = self.recover(&replace, zone);
        assert!(plan.vdl() >= vdl, "{vdl} was durable: {}", plan.vdl());
        self.open(&plan);
    }

    fn open(&mut self, plan: &Plan) {
        assert!(plan.ready());
        let opened = plan.opened().unwrap();
        let history = Arc::new(opened.history.clone());
        let away = self.away;
        let here = |(_, node): &(PgId, NodeId)| !away.contains(*node);
        for (_, replica) in self.replicas.iter_mut().filter(|(key, _)| here(key)) {
            replica.install(opened.epoch, &history).unwrap();
        }
        self.writer = Writer::new(plan.writer_start(&opened, u64::MAX));
        self.manifest = opened;
        for ((_, node), replica) in self.replicas.iter().filter(|(key, _)| here(key)) {
            self.writer.on_ack(*node, &replica.copy.ack());
        }
        self.check(plan);
    }

    /// Replaces the nodes with empty ones.
    fn lose(&mut self, gone: NodeSet) -> Vec<Replacement> {
        self.incarnation += 1;
        for (pg, node) in pgs().flat_map(|pg| gone.iter().map(move |node| (pg, node))) {
            let nothing = Replica::new(pg, node, 0, &self.manifest.history);
            self.replicas.insert((pg, node), nothing);
            self.released.remove(&(pg, node));
        }
        let rebuilt = |node: NodeId| Replacement {
            lost: node,
            with: node_info(node.0, self.incarnation),
        };
        gone.iter().map(rebuilt).collect()
    }

    /// Runs a recovery without the `absent` nodes, and stops just before opening the volume.
    fn recover(&mut self, replace: &[Replacement], absent: NodeSet) -> Plan {
        self.manifest = self.manifest.recovering();
        let mut recovery = Recovery::new(&self.manifest, replace).unwrap();
        let fences: Vec<_> = recovery.fences().collect();
        for (pg, node) in fences.into_iter().filter(|(_, n)| !absent.contains(*n)) {
            let replica = self.replicas.get_mut(&(pg, node)).unwrap();
            let inventory = replica.fence(recovery.epoch(), &recovery.history());
            recovery.on_inventory(inventory.unwrap()).unwrap();
            let released = self.released.get(&(pg, node));
            recovery.on_released(pg, node, released.copied().unwrap_or_default());
        }
        let mut plan = recovery.plan().unwrap();
        for job in plan.jobs().to_vec() {
            let passes = job.pages && self.is_tail(job.to);
            assert!(
                !passes || plan.may_skip_range(&job),
                "full copies are filled before"
            );
            if let Some(ack) = self.fill(&job, plan.epoch()) {
                plan.on_ack(&ack);
            }
        }
        plan
    }

    /// Runs a recovery job the way the runtime does: a log-only copy takes no pages.
    fn fill(&mut self, job: &Job, epoch: u64) -> Option<Ack> {
        let records = if job.pages && self.is_tail(job.to) {
            self.released.insert((job.pg, job.to), job.upto);
            Vec::new()
        } else {
            self.read_from_source(job)
        };
        let target = self.replicas.get_mut(&(job.pg, job.to)).unwrap();
        target
            .receive_fenced(&batch(job.pg.0, epoch, records))
            .unwrap();
        target.sync();
        let ticket = target.copy.hydrating(job.after, job.upto);
        let ack = target.copy.persisted(Token(ticket));
        target.save();
        Some(ack)
    }

    fn check(&self, plan: &Plan) {
        let history = &self.manifest.history;
        for lsn in &self.acknowledged {
            assert!(history.contains(A, *lsn), "{lsn} is not in {history}");
        }
        let here = self
            .replicas
            .iter()
            .filter(|((_, node), _)| !self.away.contains(*node));
        for ((pg, node), replica) in here {
            let scl = replica.copy.scl();
            assert!(scl >= plan.tail(*pg), "{pg}: {node} was filled");
            let released = self.released.get(&(*pg, *node)).copied();
            let counting = self.sent.range((*pg, Lsn::NONE)..=(*pg, scl));
            for ((_, lsn), record) in counting {
                let here = replica.disk.contains_key(lsn) || released.is_some_and(|r| *lsn <= r);
                let counts = history.contains(record.origin, *lsn);
                assert!(!counts || here, "{pg}: {node} lacks {lsn}");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, ..ProptestConfig::default() })]

    #[test]
    fn a_zone_and_one_node_cost_nothing(writer_runs in prop::collection::vec(writer_run(), 1..5)) {
        let mut model = Model::new();
        for writer_run in writer_runs {
            let (before, after) = writer_run.steps.split_at(writer_run.steps.len() / 2);
            before.iter().for_each(|step| model.run(step));
            if let Some((zone, node)) = writer_run.without {
                model.recover_without(zone, node);
            }
            after.iter().for_each(|step| model.run(step));
            model.crash_and_recover(&writer_run);
        }
    }
}
