//! A model test of recovery: random traffic, a crash, and a recovery that may itself crash at any step while the old
//! writer keeps running. The cycle repeats.
//!
//! Between MTRs, nodes are lost and rebuilt in place, once the writer confirms that the others have every durable
//! record [14].
//!
//! After each recovery, every acknowledged commit must be on the timeline and on a write quorum [10][11]. After the
//! fence, the old writer must make nothing durable that the recovery has not counted [12].

use crate::common;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::{History, PgBatch, PgId};
use common::*;
use proptest::prelude::*;

const GROUPS: u32 = 2;
const WINDOW: u64 = 60;

/// What happens to one batch at one node.
#[derive(Clone, Copy, Debug)]
enum Delivery {
    Lost,
    InMemory,
    OnDisk,
    Acknowledged,
}

fn delivery() -> impl Strategy<Value = Delivery> {
    prop_oneof![2 => Just(Delivery::Lost), 1 => Just(Delivery::InMemory), 1 => Just(Delivery::OnDisk), 6 => Just(Delivery::Acknowledged)]
}

#[derive(Clone, Debug)]
struct WriterRun {
    /// The groups of each MTR, and how far each batch gets at each node.
    traffic: Vec<(Vec<u32>, Vec<[Delivery; 6]>)>,
    /// The pairs of nodes that gossip between MTRs, each encoded in a byte.
    gossip: Vec<u8>,
    /// (MTR index, nodes): the nodes are lost and rebuilt before that MTR, while the writer runs.
    renewed: Vec<(usize, Vec<u16>)>,
    /// (MTR index, zone to exclude or `None` to readmit, whether the manifest is stored before the crash).
    zones: Vec<(usize, Option<u16>, bool)>,
    /// Nodes that lose their disks in the crash and are rebuilt.
    lost: Vec<u16>,
    /// Nodes that keep their data but are unreachable during recovery. At most three nodes are lost or absent.
    absent: Vec<u16>,
    /// Nodes that survive the writer's crash with their pending writes.
    alive: Vec<u16>,
    /// For each recovery that crashes, the number of steps that it completes.
    crashes: Vec<usize>,
    /// Batches of the old writer that arrive during the recovery.
    zombie: Vec<(u32, u16)>,
}

fn writer_run() -> impl Strategy<Value = WriterRun> {
    let mtr = (
        prop::collection::vec(0..GROUPS, 1..4),
        prop::collection::vec(prop::array::uniform6(delivery()), GROUPS as usize),
    );
    (
        prop::collection::vec(mtr, 0..12),
        (
            prop::collection::vec(any::<u8>(), 0..3),
            prop::collection::vec(
                (
                    0..12usize,
                    prop::sample::subsequence((0..6u16).collect::<Vec<_>>(), 1..=2),
                ),
                0..3,
            ),
            prop::collection::vec(
                (
                    0..12usize,
                    prop::option::of(0..3u16),
                    prop::bool::weighted(0.8),
                ),
                0..4,
            ),
        ),
        (
            prop::sample::subsequence((0..6u16).collect::<Vec<_>>(), 0..=3).prop_shuffle(),
            0..=2usize,
        ),
        prop::sample::subsequence((0..6u16).collect::<Vec<_>>(), 0..=6),
        prop::collection::vec(0..40usize, 0..4),
        prop::collection::vec((0..GROUPS, 0..6u16), 0..8),
    )
        .prop_map(
            |(traffic, (gossip, renewed, zones), (mut lost, absent), alive, crashes, zombie)| {
                let absent = lost.split_off(lost.len().saturating_sub(absent));
                WriterRun {
                    traffic,
                    gossip,
                    renewed,
                    zones,
                    lost,
                    absent,
                    alive,
                    crashes,
                    zombie,
                }
            },
        )
}

struct Model {
    manifest: Manifest,
    replicas: BTreeMap<(PgId, NodeId), Replica>,
    writer: Writer,
    sent: Vec<Arc<PgBatch>>,
    /// Commits of the present writer: the LSNs of their last records.
    commits: Vec<Lsn>,
    /// The commit LSNs of all writers. Branching anywhere else would tear an MTR [6].
    ends: BTreeSet<Lsn>,
    /// The acknowledged commits of all writers.
    acknowledged: Vec<Lsn>,
    incarnation: u64,
}

impl Model {
    fn new() -> Model {
        let manifest = manifest(GROUPS as usize, WINDOW);
        let copies = (0..GROUPS).flat_map(|pg| (0..6).map(move |node| (PgId(pg), NodeId(node))));
        let replicas = copies
            .map(|(pg, node)| ((pg, node), Replica::new(pg, node, 1, &manifest.history)))
            .collect();
        let writer = Writer::new(WriterStart::of_new(&manifest, u64::MAX));
        Model {
            manifest,
            replicas,
            writer,
            sent: vec![],
            commits: vec![],
            ends: BTreeSet::from([Lsn::NONE]),
            acknowledged: vec![],
            incarnation: 1,
        }
    }

    fn replica(&mut self, pg: PgId, node: u16) -> &mut Replica {
        self.replicas.get_mut(&(pg, NodeId(node))).unwrap()
    }

    fn traffic(&mut self, writer_run: &WriterRun) {
        for (number, (groups, deliveries)) in writer_run.traffic.iter().enumerate() {
            let renewed = writer_run
                .renewed
                .iter()
                .filter(|(before, _)| *before == number);
            renewed.for_each(|(_, ids)| self.renew(ids));
            let zones = writer_run
                .zones
                .iter()
                .filter(|(before, ..)| *before == number);
            zones.for_each(|(_, zone, written)| self.change_geometry(*zone, *written));
            let Ok(numbered) = self.writer.append(mtr(groups)) else {
                break;
            };
            self.commits.push(numbered.last);
            self.ends.insert(numbered.last);
            while let Some(batch) = self.writer.poll_send() {
                for (node, delivery) in deliveries[batch.pg.0 as usize].into_iter().enumerate() {
                    self.deliver(&batch, node as u16, delivery);
                }
                self.sent.push(batch);
            }
            for bits in &writer_run.gossip {
                self.gossip(*bits);
            }
        }
        self.acknowledge();
    }

    /// Replaces the nodes with empty ones, if the other nodes have every durable record. Otherwise nothing changes.
    fn renew(&mut self, ids: &[u16]) {
        if !self.writer.forget(nodes(ids.iter().copied())) {
            return;
        }
        self.incarnation += 1;
        let incarnation = self.incarnation;
        let infos: Vec<_> = ids.iter().map(|&id| node_info(id, incarnation)).collect();
        self.manifest = self.manifest.with_rebuilt_nodes(&infos);
        let (epoch, history) = (self.manifest.epoch, self.manifest.history.clone());
        for pg in (0..GROUPS).map(PgId) {
            for &id in ids {
                *self.replica(pg, id) = Replica::new(pg, NodeId(id), epoch, &history);
            }
        }
    }

    /// Excludes a zone, or readmits all. The change is aborted unless every durable record also meets the new quorums.
    fn change_geometry(&mut self, zone: Option<u16>, written: bool) {
        let next = match zone {
            Some(zone) if self.manifest.excluded_nodes().is_empty() => {
                self.manifest.without_zone(nodes([2 * zone, 2 * zone + 1]))
            }
            None if !self.manifest.excluded_nodes().is_empty() => self.manifest.with_all_zones(),
            _ => return,
        };
        let next = next.unwrap();
        let pgs = || (0..GROUPS).map(PgId);
        pgs().for_each(|pg| {
            self.writer
                .prepare(pg, next.membership(pg).unwrap().clone())
        });
        let settled = pgs().all(|pg| self.writer.settled(pg));
        if !written {
            // The crash happens between `prepare` and the manifest's CAS.
            return;
        }
        if settled {
            self.manifest = next;
        }
        for pg in pgs() {
            let membership = self.manifest.membership(pg).unwrap().clone();
            self.writer.set_membership(pg, membership);
        }
    }

    /// Limits the faults to the tolerated ones. With a zone excluded, two of the other four nodes may fail, and at most
    /// one of these may be unreachable instead of rebuilt.
    fn within_fault_model(&self, writer_run: &WriterRun) -> WriterRun {
        let (out, mut writer_run) = (self.manifest.excluded_nodes(), writer_run.clone());
        if out.is_empty() {
            return writer_run;
        }
        let mut room = 2;
        let bear = |id: &u16, room: &mut usize| {
            let counts = !out.contains(NodeId(*id));
            let bears = !counts || *room > 0;
            *room -= usize::from(counts && bears);
            bears
        };
        let mut away = 1;
        writer_run.absent.retain(|id| bear(id, &mut away));
        room -= 1 - away;
        writer_run.lost.retain(|id| bear(id, &mut room));
        writer_run
    }

    fn acknowledge(&mut self) {
        let vdl = self.writer.vdl();
        self.acknowledged
            .extend(self.commits.extract_if(.., |lsn| *lsn <= vdl));
    }

    fn deliver(&mut self, batch: &PgBatch, node: u16, delivery: Delivery) {
        if matches!(delivery, Delivery::Lost) {
            return;
        }
        // A copy that was unreachable first learns the epoch from the manifest.
        let (epoch, history) = (self.manifest.epoch, Arc::new(self.manifest.history.clone()));
        let open = self.manifest.state == VolumeState::Open;
        let replica = self.replica(batch.pg, node);
        if open && batch.epoch == epoch && replica.copy.state().epoch < epoch {
            replica.install(epoch, &history).unwrap();
        }
        if replica.receive(batch).is_err() || matches!(delivery, Delivery::InMemory) {
            return;
        }
        let ack = replica.sync();
        if matches!(delivery, Delivery::Acknowledged) {
            self.writer.on_ack(NodeId(node), &ack);
        }
    }

    fn gossip(&mut self, bits: u8) {
        let (to, from) = (u16::from(bits) % 6, u16::from(bits >> 4) % 6);
        for pg in (0..GROUPS).map(PgId) {
            let summary = gossip::summary(&self.replica(pg, from).copy, Lsn::NONE);
            let asks = gossip::asks(&self.replica(pg, to).copy, &summary);
            for ask in asks {
                let records = self
                    .replica(pg, from)
                    .records(ask.gap.after, ask.gap.upto.min(summary.upto));
                let history = self.manifest.history.clone();
                let answer = gossip::answer(
                    &ask,
                    &history,
                    self.writer.vdl(),
                    records,
                    summary.upto,
                    500,
                );
                if self.replica(pg, to).receive(&answer.batch).is_ok() {
                    let ack = self.replica(pg, to).sync();
                    self.writer.on_ack(NodeId(to), &ack);
                }
            }
        }
    }

    /// Crashes the process and destroys the disks of the `lost` nodes.
    fn crash(&mut self, WriterRun { lost, alive, .. }: &WriterRun) -> Vec<Replacement> {
        self.incarnation += 1;
        for ((pg, node), replica) in &mut self.replicas {
            if lost.contains(&node.0) {
                *replica = Replica::new(*pg, *node, 0, &History::new(A));
            } else if !alive.contains(&node.0) {
                replica.crash();
            }
        }
        let incarnation = self.incarnation;
        lost.iter()
            .map(|&id| Replacement {
                lost: NodeId(id),
                with: node_info(id, incarnation),
            })
            .collect()
    }

    /// Lets the superseded writer continue: its batches are delivered, synced and acknowledged.
    fn zombie(&mut self, writer_run: &WriterRun) {
        for ((_, node), replica) in &mut self.replicas {
            let ack = replica.sync();
            self.writer.on_ack(*node, &ack);
        }
        for (pg, node) in &writer_run.zombie {
            for batch in self
                .sent
                .iter()
                .filter(|batch| batch.pg.0 == *pg)
                .cloned()
                .collect::<Vec<_>>()
            {
                self.deliver(&batch, *node, Delivery::Acknowledged);
            }
        }
    }

    /// Runs one recovery. Returns whether it finished within `steps` steps.
    fn recover(&mut self, replace: &[Replacement], writer_run: &WriterRun, steps: usize) -> bool {
        let mut left = steps;
        let mut step = || {
            let go = left > 0;
            left = left.saturating_sub(1);
            go
        };
        self.manifest = self.manifest.recovering();
        let mut recovery = Recovery::new(&self.manifest, replace).unwrap();
        let absent = nodes(writer_run.absent.iter().copied());
        for (pg, node) in recovery
            .fences()
            .filter(|(_, node)| !absent.contains(*node))
            .collect::<Vec<_>>()
        {
            if !step() {
                return false;
            }
            let inventory = self
                .replica(pg, node.0)
                .fence(recovery.epoch(), &recovery.history())
                .unwrap();
            recovery.on_inventory(inventory).unwrap();
        }
        // Records that a write quorum had before the fence may still be acknowledged. The recovery has counted them
        // all.
        self.zombie(writer_run);
        let mut plan = recovery.plan().unwrap();
        self.zombie(writer_run);
        self.acknowledge();
        assert!(
            plan.vdl() >= self.writer.vdl(),
            "VDL {}, acknowledged {}",
            plan.vdl(),
            self.writer.vdl()
        );
        assert!(
            self.ends.contains(&plan.vdl()),
            "VDL {} is within an MTR",
            plan.vdl()
        );
        assert!(plan.can_open());
        for job in plan.jobs().to_vec() {
            if plan.ready() {
                break;
            }
            if !step() {
                return false;
            }
            let ack = do_job(&mut self.replicas, &job, plan.epoch());
            plan.on_ack(&ack);
        }
        assert!(plan.ready());
        let opened = plan.opened().unwrap();
        let history = Arc::new(opened.history.clone());
        self.check_durable(&plan);
        for ((_, node), replica) in &mut self.replicas {
            // The next round handles a crash that comes after the CAS and between installs.
            if !absent.contains(*node) && step() {
                replica.install(opened.epoch, &history).unwrap();
            }
        }
        self.writer = Writer::new(plan.writer_start(&opened, u64::MAX));
        self.manifest = opened;
        self.sent.clear();
        self.commits.clear();
        true
    }

    /// Everything up to the VDL is on a write quorum of every group.
    fn check_durable(&self, plan: &Plan) {
        for (pg, membership) in self
            .manifest
            .pgs
            .iter()
            .enumerate()
            .map(|(pg, m)| (PgId(pg as u32), m))
        {
            let union: BTreeMap<Lsn, Lsn> = self
                .replicas
                .iter()
                .filter(|((group, _), _)| *group == pg)
                .flat_map(|(_, replica)| replica.records(Lsn::NONE, plan.vdl()))
                .filter(|record| self.manifest.history.contains(record.origin, record.lsn))
                .map(|record| (record.lsn, record.prev_pg))
                .collect();
            assert_eq!(
                plan.tail(pg),
                union.keys().last().copied().unwrap_or(Lsn::NONE)
            );
            let has_all = |node: NodeId| {
                union
                    .keys()
                    .all(|lsn| self.replicas[&(pg, node)].disk.contains_key(lsn))
            };
            let holders = membership
                .nodes()
                .iter()
                .filter(|&node| has_all(node))
                .collect();
            assert!(
                membership.write_quorum().satisfied(holders),
                "{pg}: only {holders} have everything"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3000, ..ProptestConfig::default() })]

    #[test]
    fn no_acknowledged_commit_is_lost(writer_runs in prop::collection::vec(writer_run(), 1..4)) {
        let mut model = Model::new();
        for writer_run in writer_runs {
            model.traffic(&writer_run);
            let writer_run = model.within_fault_model(&writer_run);
            let mut replace = model.crash(&writer_run);
            for steps in &writer_run.crashes {
                let done = model.recover(&replace, &writer_run, *steps);
                // The next crash loses no more disks. If the recovery had opened, the nodes are no longer new.
                if done {
                    replace.clear();
                }
                model.replicas.values_mut().for_each(Replica::crash);
            }
            prop_assert!(model.recover(&replace, &writer_run, usize::MAX));
            for lsn in &model.acknowledged {
                prop_assert!(model.manifest.history.contains(A, *lsn), "{} is not in {}", lsn, model.manifest.history);
            }
        }
    }
}
