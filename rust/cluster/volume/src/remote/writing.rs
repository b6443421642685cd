//! Sends batches, handles the nodes' replies, and resends lost messages.

use std::sync::Arc;
use std::time::Duration;

use aurora_coordinator::{Roster, ends_of};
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

/// The resend timeout grows by one heartbeat for every this many bytes in flight.
const BYTES_PER_TICK: u64 = 2 << 20;
/// The most heartbeats by which the resend timeout grows. It is capped, because a batch that really is lost stalls all
/// commits.
const EXTRA_TICKS_MAX: u64 = 20;

/// The state that the heartbeat thread keeps between ticks.
#[derive(Default)]
pub(super) struct HeartbeatState {
    /// The VDL and the newest assigned LSN.
    points: (Lsn, Lsn),
    /// For each group, the LSN up to which a write quorum is complete.
    pgcls: Vec<Lsn>,
    /// The number of heartbeats since the VDL last advanced or the batches were last resent.
    stalled_ticks: u64,
    cpu_load: CpuLoad,
}

impl HeartbeatState {
    /// Counts a heartbeat, and returns whether to send the batches in flight again. A large batch takes long to write,
    /// and a second copy of it would delay every later commit.
    fn is_resend_due(&mut self, is_stalled: bool, bytes_in_flight: u64) -> bool {
        let waited = std::mem::take(&mut self.stalled_ticks);
        let is_due =
            is_stalled && waited >= (bytes_in_flight / BYTES_PER_TICK).min(EXTRA_TICKS_MAX);
        if is_stalled && !is_due {
            self.stalled_ticks = waited + 1;
        }
        is_due
    }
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
        let (mut roster, mut sends) = (Roster::new(manifest), Vec::new());
        // Send the epoch to every node. Even a node that currently holds no copies needs it, or it would never delete
        // the data of its former copies.
        roster.uninstalled = roster.manifest.nodes.iter().map(|info| info.id).collect();
        // Send the epoch twice. The first message installs it, and the second makes the node acknowledge its copies'
        // SCLs.
        for _ in 0..2 {
            roster.remind_of_epoch(&volume.writer.lock(), &mut sends);
        }
        self.route(&roster);
        // Send the manifest first, because a node does not install a timeline without it.
        self.configure(&roster.manifest);
        *self.phase.lock() = Phase::Writing(Box::new(roster));
        volume.update_lost();
        self.send_if_idle(sends);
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
            && roster.manifest.epoch == manifest.epoch
            && roster.manifest.version < manifest.version
        {
            let is_new = |info: &&_| !roster.manifest.nodes.contains(info);
            let new = manifest.nodes.iter().filter(is_new).map(|info| info.id);
            roster.uninstalled = roster.uninstalled.union(new.collect());
            roster.manifest = manifest.clone();
            self.backoff.note_activity();
            self.route(roster);
        }
    }

    /// Updates the routing table: the server of each node, and the unavailable nodes.
    pub(super) fn route(&self, roster: &Roster) {
        let all_routes = self.routes_of(&roster.manifest);
        let serving = Remote::serving(&all_routes, self.silent_after);
        let all = roster.manifest.nodes.iter().map(|info| info.id);
        let unavailable = all.filter(|id| !serving.contains(*id) || roster.is_retired(*id));
        let unavailable = unavailable.collect();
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
                (Phase::Recovering(opener, fenced_by), _) => {
                    Remote::on_recovery_reply(opener, fenced_by, reply);
                }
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
            if endpoint.link(Lane::Log).is_idle() || endpoint.report(TICK * 5).is_some() {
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
        self.route(roster);
        self.configure(&roster.manifest);
        let (manifest, mut sends) = (&roster.manifest, Vec::new());
        let points = (volume.vdl(), volume.last_assigned_lsn());
        let (vdl, numbered) = std::mem::replace(&mut watch.points, points);
        let pgcls = {
            let writer = volume.writer.lock();
            (0..writer.pgs() as u32)
                .map(|pg| writer.pgcl(PgId(pg)))
                .collect()
        };
        *self.recent_pgcls.lock() = std::mem::replace(&mut watch.pgcls, pgcls);
        volume.note_saturation(vdl < points.0 && watch.cpu_load.is_saturated());
        let is_stalled = vdl == points.0 && vdl < numbered;
        let mut vouchers = Vec::new();
        for route in self.client.routes().iter() {
            let Some(report) = route.report(TICK * 5) else {
                continue;
            };
            if report.promised > manifest.epoch {
                volume.fenced(report.promised);
            }
            if let Some(crashed) = report.crashed {
                let ends = ends_of(&volume.writer.lock(), route.id());
                let epoch = manifest.epoch;
                vouchers.push((
                    route.endpoint.clone(),
                    Request::Vouch {
                        crashed,
                        epoch,
                        ends,
                    },
                ));
            }
            roster.ask_if_behind(&volume.writer.lock(), route.id(), &mut sends);
        }
        roster.remind_of_epoch(&volume.writer.lock(), &mut sends);
        let bytes_in_flight = volume.writer.lock().bytes_in_flight();
        if watch.is_resend_due(is_stalled, bytes_in_flight) {
            roster.remind_of_batches(&volume.writer.lock(), &mut sends);
        }
        if is_stalled {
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
        let has_work = vdl < points.1 || !sends.is_empty() || !vouchers.is_empty();
        if has_work || !self.unavailable_nodes().is_empty() {
            self.backoff.note_activity();
        }
        let heartbeat = WriterState {
            cluster: manifest.cluster,
            epoch: manifest.epoch,
            vdl: points.0,
            background_bytes_per_s: self.background_bytes_per_s,
            refill_bytes_per_s: self.repair_bytes_per_s,
        };
        drop(phase);
        sends.retain(|(node, _)| self.responsive().contains(*node));
        self.send_if_idle(sends);
        for (endpoint, voucher) in vouchers {
            if endpoint.link(Lane::Log).is_idle() {
                endpoint.request(&voucher);
            }
        }
        volume.send_next();
        Some(heartbeat)
    }

    /// The LSN up to which a group had a write quorum at the heartbeat before last, if known.
    pub fn recent_pgcl(&self, pg: PgId) -> Option<Lsn> {
        self.recent_pgcls.lock().get(pg.0 as usize).copied()
    }

    /// The nodes that have answered a heartbeat within `limit`.
    pub(super) fn responsive_within(&self, limit: Duration) -> NodeSet {
        Remote::serving(&self.client.routes(), limit)
    }

    /// The nodes that have answered one of the last few heartbeats.
    pub fn responsive(&self) -> NodeSet {
        self.responsive_within(TICK * 5)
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
        let timeline_holders = self.with_roster(|Roster { manifest, .. }| {
            let past = manifest
                .abandoned
                .iter()
                .find(|past| past.history == *history);
            let had_all = |id: &NodeId| {
                let known = manifest.node(*id).map(|info| (*id, info.incarnation));
                past.zip(known)
                    .is_some_and(|(past, it)| past.complete.contains(&it))
            };
            let timeline_holders: NodeSet = manifest.members().iter().filter(had_all).collect();
            // If some group has no such node left, fall back to all nodes.
            let available =
                timeline_holders.difference(self.unavailable_nodes().union(manifest.tails()));
            let is_covered = manifest
                .pgs
                .iter()
                .all(|pg| available.iter().any(|id| pg.holds(id)));
            is_covered.then_some(timeline_holders)
        });
        let all = || self.client.node_ids();
        timeline_holders.flatten().unwrap_or_else(all)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_batch_is_sent_again_only_after_the_time_to_write_it() {
        let mut watch = HeartbeatState::default();
        assert!(watch.is_resend_due(true, 1000));
        let mut due = |is_stalled| watch.is_resend_due(is_stalled, 2 * BYTES_PER_TICK);
        let ticks = [true, true, false, true, true, true, true].map(&mut due);
        assert_eq!(ticks, [false, false, false, false, false, true, false]);
    }
}
