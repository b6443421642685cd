//! Sends batches, handles the nodes' replies, and resends lost messages.

use std::sync::Arc;
use std::time::Duration;

use aurora_coordinator::Roster;
use aurora_coordinator::servers::{Fleet, Heartbeat, Outbox, RECENT};
use aurora_node::wire::{Report, Request, WriterState};
use aurora_node::{Reply, ToInstance, ToNode};
use aurora_os::error::Result;
use aurora_os::util::cpu_load::CpuLoad;
use aurora_page::Lsn;
use aurora_proto::{Ack, Manifest, NodeId, NodeSet, Volume};
use aurora_redo::{History, PgBatch, PgId};

use crate::meta::placement::groups_of;
use crate::remote::client::Routes;
use crate::remote::courier::Parcel;
use crate::remote::endpoint::Lane;
use crate::remote::{Phase, Remote, TICK};
use crate::volume::ClusterVolume;
use crate::volume::remote::RemoteNodes;

/// How long the nodes may take to install a new epoch.
const INSTALL_LIMIT: Duration = Duration::from_secs(30);
/// How long a backtrack waits for slower nodes, so that they hold all of the timeline that it abandons.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(2);

/// The state that the heartbeat thread keeps between ticks.
#[derive(Default)]
pub(super) struct HeartbeatState {
    heartbeat: Heartbeat,
    /// For each group, the LSN up to which a write quorum is complete.
    pgcls: Vec<Lsn>,
    cpu_load: CpuLoad,
}

/// The writer's view of a node.
pub struct RemoteNode {
    /// The server's `HOST:PORT`.
    pub address: String,
    /// The server's latest status report. `None` while the server is unavailable or does not host this node.
    pub report: Option<Report>,
    /// Whether the server responds but no longer has the node's data.
    pub is_lost: bool,
    /// The SCL of each of the node's copies.
    pub scls: Vec<(PgId, Lsn)>,
}

impl RemoteNodes for Remote {
    fn send(&self, batches: Vec<(Arc<PgBatch>, NodeSet)>) {
        let from = self.client.routes.read().caller;
        let parcel = |(batch, to): (Arc<PgBatch>, NodeSet)| Parcel {
            from,
            to,
            pg: batch.pg,
            message: ToNode::Batch(batch),
        };
        let own = self
            .couriers
            .assign_to_couriers(batches.into_iter().map(parcel).collect());
        self.client.deliver(&own);
        self.backoff.note_activity();
    }

    fn unavailable_nodes(&self) -> NodeSet {
        self.client.routes.read().unavailable
    }
}

impl Remote {
    /// Enters the writing phase, with the manifest that a recovery has just written. Returns when every group can be
    /// read and written.
    pub fn attach(&self, volume: &Arc<ClusterVolume>, manifest: Manifest) -> Result<()> {
        self.volume.get_or_init(|| Arc::downgrade(volume));
        let (roster, mut out) = (Roster::of_servers(manifest), Outbox::default());
        // Send the epoch twice. The first message installs it, and the second makes the node acknowledge its copies'
        // SCLs.
        for _ in 0..2 {
            roster.remind_of_epoch(&volume.writer.lock(), &mut out.sends);
        }
        self.route(&roster).configure(&roster.manifest, &mut out);
        *self.phase.lock() = Phase::Writing(Box::new(roster));
        volume.update_lost();
        self.post(out);
        let is_readable = |pg| !volume.readable(PgId(pg), Lsn::MAX).is_empty();
        let is_ready = |phase: &Phase| {
            // Also wait for status reports. A restarted node may install the epoch before it reports, and commits are
            // rejected while too many nodes count as unavailable.
            let unready = |roster: &Roster| roster.uninstalled.union(self.unavailable_nodes());
            let has_quorum =
                matches!(phase, Phase::Writing(it) if !volume.is_blocked_without(unready(it)));
            volume.failure().is_some()
                || has_quorum && (0..volume.segments() as u32).all(is_readable)
        };
        match self.wait_for(INSTALL_LIMIT, is_ready) {
            true => volume.check(),
            false => Err(volume.quorum_lost()),
        }
    }

    /// Updates the roster (the writer's table of the nodes' states) and the routes from a newly written manifest of the
    /// current epoch.
    pub fn adopt(&self, manifest: &Manifest) {
        if let Phase::Writing(roster) = &mut *self.phase.lock()
            && roster.adopt(manifest)
        {
            self.backoff.note_activity();
            self.route(roster);
        }
    }

    /// Updates the routing table: the server of each node, and the unavailable nodes. Returns what it was made from.
    pub(super) fn route(&self, roster: &Roster) -> Fleet {
        let fleet = self.fleet_of(&roster.manifest);
        let all_routes = self.routes_in(&fleet, &roster.manifest);
        let unavailable = roster.unavailable(fleet.serving(&roster.manifest));
        let faults = self.faults.lock().links.clone();
        for route in &all_routes {
            let fault = faults.get(&route.id()).copied();
            route.endpoint.set_fault(fault.unwrap_or_default());
        }
        let routes = Routes {
            caller: roster.caller(self.instance),
            unavailable,
            nodes: all_routes.into(),
        };
        let before = std::mem::replace(&mut *self.client.routes.write(), routes);
        if let Some(volume) = self.volume().filter(|_| before.unavailable != unavailable) {
            volume.update_lost();
        }
        fleet
    }

    /// Handles replies from nodes, on the thread of their link.
    pub(super) fn on_replies(&self, replies: Vec<Reply>) {
        if replies.is_empty() {
            return;
        }
        let (mut phase, volume) = (self.phase.lock(), self.volume());
        let (mut acks, mut has_moved) = (Vec::new(), false);
        for reply in replies {
            match (&mut *phase, &volume) {
                (Phase::Recovering(recovery), _) => recovery.on_reply(reply),
                (Phase::Writing(roster), Some(volume)) if roster.counts(&reply) => {
                    match &reply.message {
                        ToInstance::Ack(ack) => {
                            roster.on_ack(ack);
                            acks.push(*ack);
                        }
                        ToInstance::Stale { epoch } if *epoch > roster.manifest.epoch => {
                            volume.fenced(*epoch)
                        }
                        ToInstance::Installed { .. } | ToInstance::NotInstalled => {
                            roster.on_install(reply.node, &reply.message);
                        }
                        ToInstance::Settled { .. } => {
                            self.tail_trim.lock().on_settled(roster, &reply)
                        }
                        _ => self.client.calls.deliver(reply),
                    }
                }
                _ => {}
            }
        }
        // Count the acknowledgements while `phase` is still locked, so that no node is excluded from quorums after
        // `roster.counts` has accepted its reply [20].
        if let Some(volume) = volume.as_ref().filter(|_| !acks.is_empty()) {
            has_moved = volume.acknowledge_remote(&acks);
        }
        drop(phase);
        self.changed.notify_all();
        if let Some(volume) = volume.filter(|_| has_moved) {
            volume.end_round();
        }
    }

    /// Runs one heartbeat tick: resends lost messages, renews injected disk faults, and sends each server a heartbeat.
    /// `rest` is the length of the pause before it, if the cluster was idle.
    pub(super) fn tick(&self, watch: &mut HeartbeatState, rest: Option<Duration>) {
        let writer = self.volume().and_then(|volume| self.watch(&volume, watch));
        if writer.is_none() {
            self.backoff.note_activity();
        }
        self.renew_disk_faults();
        for endpoint in self.all_endpoints() {
            if !endpoint.age_report(rest.unwrap_or(TICK)) {
                self.backoff.note_activity();
            }
            // Skip an unresponsive server with a backlog, where heartbeats would pile up.
            if endpoint.link(Lane::Log).is_idle() || endpoint.report(RECENT).is_some() {
                endpoint.request(&Request::Heartbeat { writer });
            }
        }
    }

    /// Checks the reports, and resends what the nodes lack. Returns the payload of the next heartbeat.
    fn watch(&self, volume: &ClusterVolume, watch: &mut HeartbeatState) -> Option<WriterState> {
        let phase = self.phase.lock();
        let (Phase::Writing(roster), None) = (&*phase, volume.failure()) else {
            return None;
        };
        let (manifest, fleet, mut out) = (&roster.manifest, self.route(roster), Outbox::default());
        let beat = (watch.heartbeat).tick(roster, || volume.writer.lock(), &fleet, &mut out);
        let pgcls = {
            let writer = volume.writer.lock();
            (0..writer.pgs() as u32)
                .map(|pg| writer.pgcl(PgId(pg)))
                .collect()
        };
        *self.recent_pgcls.lock() = std::mem::replace(&mut watch.pgcls, pgcls);
        volume.note_saturation(beat.has_advanced && watch.cpu_load.is_saturated());
        if let Some(epoch) = beat.fenced_by {
            volume.fenced(epoch);
        }
        if beat.is_stalled {
            // Pass the copies' known SCLs to the volume again as acknowledgements, because it drops those that arrive
            // while an injected crash is pending.
            let ack = |(&(pg, node), &scl)| Ack {
                pg,
                node,
                epoch: manifest.epoch,
                scl,
            };
            volume.acknowledge_remote(&roster.scls.iter().map(ack).collect::<Vec<_>>());
        }
        if beat.has_work || !self.unavailable_nodes().is_empty() {
            self.backoff.note_activity();
        }
        let heartbeat = WriterState {
            cluster: manifest.cluster,
            epoch: manifest.epoch,
            vdl: beat.vdl,
            background_bytes_per_s: self.background_bytes_per_s,
            refill_bytes_per_s: self.repair_bytes_per_s,
        };
        drop(phase);
        self.post(out);
        volume.send_next();
        Some(heartbeat)
    }

    /// The LSN up to which a group had a write quorum at the heartbeat before last, if known.
    pub fn recent_pgcl(&self, pg: PgId) -> Option<Lsn> {
        self.recent_pgcls.lock().get(pg.0 as usize).copied()
    }

    /// The nodes that have answered one of the last few heartbeats.
    pub fn responsive(&self) -> NodeSet {
        self.responsive_within(RECENT)
    }

    pub(super) fn with_roster<T>(&self, read: impl FnOnce(&Roster) -> T) -> Option<T> {
        match &*self.phase.lock() {
            Phase::Writing(roster) => Some(read(roster)),
            Phase::Idle | Phase::Recovering(..) => None,
        }
    }

    /// The manifest that the nodes have been sent. `None` during a recovery.
    pub(crate) fn manifest(&self) -> Option<Manifest> {
        self.with_roster(|roster| roster.manifest.clone())
    }

    pub(super) fn floor(&self) -> Lsn {
        let floor = self.with_roster(|roster| roster.manifest.collection_floor);
        floor.unwrap_or_default()
    }

    /// Returns the nodes to ask about a timeline's commits. For an abandoned timeline, these are the nodes that held
    /// all of its records.
    pub(super) fn nodes_with_timeline(&self, history: &History) -> NodeSet {
        let holders = self.with_roster(|it| it.holders_of(history, self.unavailable_nodes()));
        holders.flatten().unwrap_or_else(|| self.client.node_ids())
    }

    /// Returns the id and incarnation of each node that has all records, after a short wait for slow nodes. No batch
    /// may be in flight.
    pub fn complete(&self, volume: &ClusterVolume) -> Vec<(NodeId, u64)> {
        let has_all = |roster: &Roster, node| roster.behind(&volume.writer.lock(), node).is_empty();
        self.wait_for(CATCH_UP_LIMIT, |phase| {
            let mut responsive = self.responsive().iter();
            responsive.all(|node| matches!(phase, Phase::Writing(roster) if has_all(roster, node)))
        });
        let complete = self.with_roster(|roster| {
            let nodes = roster
                .manifest
                .nodes
                .iter()
                .filter(|info| has_all(roster, info.id));
            nodes.map(|info| (info.id, info.incarnation)).collect()
        });
        complete.unwrap_or_default()
    }

    /// The writer's view of a node, for the status.
    pub fn node(&self, id: NodeId) -> Option<RemoteNode> {
        // Refresh the routes first, so that the status and the next commit agree on which nodes are unreachable.
        self.with_roster(|roster| self.route(roster));
        let routes = self.client.routes();
        let route = routes.iter().find(|route| route.id() == id)?;
        let report = route.endpoint.report(self.silent_after);
        let scls = self.with_roster(|roster| {
            groups_of(&roster.manifest, id)
                .map(|pg| (pg, roster.scl(pg, id)))
                .collect()
        });
        Some(RemoteNode {
            address: route.endpoint.address.clone(),
            is_lost: (report.as_ref()).is_some_and(|it| it.identity != Some(route.identity)),
            report: report.filter(|_| !self.unavailable_nodes().contains(id)),
            scls: scls.unwrap_or_default(),
        })
    }
}
