//! One device's part of a group commit. In this order [8]: offer the batches to the copies, persist them in the WAL,
//! ingest them into the page stores, acknowledge them.

use std::sync::Arc;

use aurora_node::{Caller, Group, NodeServer, Out, Reply, ToInstance, referred_to};
use aurora_os::error::Result;
use aurora_os::io::dir_lock::LOCK_FILE;
use aurora_os::sync::atomic::Ordering;
use aurora_os::util::clock::wall_us;
use aurora_proto::{Ack, NodeId, Volume};
use aurora_redo::PgBatch;
use aurora_store::{LogError, Shortage};
use smallvec::SmallVec;

use super::{ACKS_ACCEPTED, ClusterVolume, DIRECTORY_MISSING, Failure};
use crate::node::Node;
use crate::volume::log_device::{Device, device_of};

impl ClusterVolume {
    /// Writes batches to one device and acknowledges them [8].
    ///
    /// Entries that do not fit on the disk are kept in memory, and written first at the next attempt.
    pub(crate) fn write(&self, device: &Device, batches: &[Arc<PgBatch>]) -> Result<(), LogError> {
        self.write_to(device, batches, None)
    }

    /// Like [`Self::write`], but `only` restricts it to one node. Such a write is skipped if the device is stalled.
    pub(crate) fn write_to(
        &self,
        device: &Device,
        batches: &[Arc<PgBatch>],
        only: Option<NodeId>,
    ) -> Result<(), LogError> {
        if !self.unlinks.none_removed() && !self.is_owner() {
            return Ok(());
        }
        let io = match only {
            None => device.io.lock(),
            // This is background work, and a stalled disk must not delay the work for other nodes.
            Some(_) => match device.io_unless_stalled() {
                Ok(io) => io,
                Err(_) => return Ok(()),
            },
        };
        let nodes = self.nodes();
        let Some(group) = self.offer(&nodes, device, batches, only) else {
            return Ok(());
        };
        let mut acks: SmallVec<[Ack; 12]> = SmallVec::new();
        match device.append_entries(&group.entries) {
            Ok(appended) => (device.host.lock())
                .finish_sync_with(group, appended, |out| acks.extend(ack_in(&out))),
            Err(error) => {
                if let LogError::Full { source, .. } = &error {
                    device.hold(group, Shortage::of(source));
                } else {
                    drop(io);
                    self.device_failed(&nodes, device, &error);
                }
                return Err(error);
            }
        }
        drop(io);
        if !device.nodes_without_wal().is_empty() {
            self.update_wal_faults(device);
        }
        self.recovered();
        // Check again: removing the lock file during the write may have let a second owner in.
        let complete = self.unlinks.none_removed();
        if !complete && !self.is_owner() {
            return Ok(());
        }
        let alive: SmallVec<[&Node; 6]> = match complete {
            true => nodes_with_wal(&nodes, device).map(|node| &**node).collect(),
            false => self
                .nodes_still_present(&nodes, device)
                .map(|node| &**node)
                .collect(),
        };
        self.acknowledge_all(&alive, acks);
        Ok(())
    }

    /// Applies the acknowledgements that come from `nodes`, and drops the others.
    fn acknowledge_all(&self, nodes: &[&Node], acks: impl IntoIterator<Item = Ack>) {
        let with_node = |ack: Ack| Some((*nodes.iter().find(|node| node.id() == ack.node)?, ack));
        let acks = acks.into_iter().filter_map(with_node);
        self.acknowledge(&acks.collect::<SmallVec<[_; 12]>>());
    }

    /// A copy may hold back acknowledgements until its state is durable. This persists such states for a node, and then
    /// applies the acknowledgements.
    pub fn acknowledge_waiting(&self, node: &Node) -> Result<()> {
        if let Some(device) = device_of(&self.devices(), node.id()) {
            device.write_owed_states(node.id())?;
        }
        let outs = node.with_state(|state| state.take_answers());
        if !outs.is_empty() && node.is_alive() {
            self.acknowledge_all(&[node], outs.iter().filter_map(ack_in));
            self.pass_leadership();
        }
        Ok(())
    }

    /// Fails if another process may own the directory now.
    pub fn check_owner(&self) -> Result<()> {
        match self.unlinks.none_removed() || self.is_owner() {
            true => Ok(()),
            false => self.check(),
        }
    }

    /// Whether this process still owns the directory; if not, nothing is acknowledged from now on.
    fn is_owner(&self) -> bool {
        let held = self
            .owner
            .get()
            .is_none_or(|lock| lock.upgrade().is_some_and(|lock| lock.is_held()));
        if !held {
            let reason = format!(
                "{LOCK_FILE} was removed, or its directory moved, while the cluster was open, so another process may own the directory"
            );
            self.fail(Failure::ReadOnly { reason });
        }
        held
    }

    /// Offers batches to the copies on a device, and returns what must be written for them.
    fn offer(
        &self,
        nodes: &[Arc<Node>],
        device: &Device,
        batches: &[Arc<PgBatch>],
        only: Option<NodeId>,
    ) -> Option<Group> {
        // Do this before locking the host, because checking for a blob does I/O.
        let mut offers: SmallVec<[SmallVec<[NodeId; 6]>; 2]> = SmallVec::new();
        for batch in batches {
            let blobs = referred_to(&batch.records, &[]);
            let receivers = self.receivers(nodes, device, only, batch);
            let receivers = receivers.filter(|node| !node.lacks(batch.pg, &blobs));
            offers.push(receivers.map(|node| node.id()).collect());
        }
        let mut at_once = Vec::new();
        let mut host = device.host.lock();
        for (batch, receivers) in batches.iter().zip(offers) {
            host.offer(batch, receivers, Caller::default(), |id, out| {
                let node = nodes.iter().find(|node| node.id() == id);
                at_once.extend(node.map(|node| (node, batch.pg, out)));
            });
        }
        let group = device.begin_sync(&mut host);
        drop(host);
        for (node, pg, out) in at_once {
            match out {
                // The copy already has the whole batch. Ignore this reply, because the original write acknowledges it.
                Out::Reply(Reply {
                    message: ToInstance::Ack(_),
                    ..
                }) => {}
                // A slow device may reject a batch from before a timeline switch as stale. That is harmless, because
                // other nodes have the batch. Only an epoch above the current one fences this writer.
                Out::Reply(Reply {
                    message: ToInstance::Stale { epoch },
                    ..
                }) => {
                    if epoch > self.epoch() {
                        self.fenced(epoch);
                    }
                }
                Out::Violation(why) => self.mark_lost(node, &why),
                _ => self.mark_lost(
                    node,
                    &format!("it rejected {pg}: it lacks the writer's epoch"),
                ),
            }
        }
        group
    }

    /// The nodes of a device that a batch reaches now.
    fn receivers<'a>(
        &'a self,
        nodes: &'a [Arc<Node>],
        device: &'a Device,
        only: Option<NodeId>,
        batch: &'a Arc<PgBatch>,
    ) -> impl Iterator<Item = &'a Arc<Node>> {
        nodes_with_wal(nodes, device).filter(move |node| match only {
            None => self.fault_link.should_deliver_now(node, batch),
            // Delayed and resent batches have already passed the fault injection.
            Some(id) => node.id() == id && node.reach.takes_batches(),
        })
    }

    /// The nodes of a device whose directories still exist. Marks the others as lost.
    fn nodes_still_present<'a>(
        &'a self,
        nodes: &'a [Arc<Node>],
        device: &'a Device,
    ) -> impl Iterator<Item = &'a Arc<Node>> {
        nodes_with_wal(nodes, device).filter(|node| {
            let alive = node.is_alive();
            if !alive {
                self.mark_lost(node, DIRECTORY_MISSING);
            }
            alive
        })
    }

    fn acknowledge(&self, acks: &[(&Node, Ack)]) {
        // This filter runs under the writer's lock. An acknowledgement from a lost node or a dropped copy must not
        // count for its replacement.
        let holds = |(node, ack): &&(&Node, Ack)| {
            node.counts_for_quorum() && node.has_upto(ack.pg, ack.scl)
        };
        self.count(acks.iter().filter(holds).map(|(_, ack)| *ack));
    }

    /// Passes acknowledgements to the writer. The iterator runs under the writer's lock. Returns whether the VDL has
    /// moved.
    pub(super) fn count(&self, acks: impl Iterator<Item = Ack>) -> bool {
        let mut writer = self.writer.lock();
        if self.ack_state.load(Ordering::Acquire) != ACKS_ACCEPTED {
            return false;
        }
        for ack in acks {
            writer.on_ack(ack.node, &ack);
        }
        let fenced = writer.fenced_by();
        let vdl = writer.vdl();
        if vdl > self.vdl() {
            // Update the metrics first, so that a committer sees its own commit in them.
            self.meter.durable(vdl, wall_us());
        }
        // Publish under the lock, because a timeline switch may lower the VDL.
        let moved = self.vdl.fetch_max(vdl.0, Ordering::AcqRel) < vdl.0;
        drop(writer);
        if let Some(by) = fenced {
            self.fenced(by);
        }
        if moved {
            self.completions.advance(vdl, &self.outcomes);
            self.followers.wake();
        }
        moved
    }

    /// Publishes the VDL after a quorum change, which can advance it without a new acknowledgement.
    pub fn publish_vdl(&self) {
        self.acknowledge(&[]);
        self.pass_leadership();
    }

    /// Applies an acknowledgement from outside a round, after gossip or hydration.
    pub fn acknowledge_one(&self, node: &Node, ack: Ack) {
        self.acknowledge(&[(node, ack)]);
        self.pass_leadership();
    }

    /// Wakes all committers after their outcomes have changed.
    pub fn wake_committers(&self) {
        self.completions.advance(self.known(), &self.outcomes);
        self.waiters.wake_all();
    }

    /// Wakes waiters after a thread other than the leader has advanced the VDL.
    pub fn wake_waiters(&self) {
        self.pass_leadership();
    }

    /// Stops the volume because a node has promised the newer epoch `by` to another writer.
    pub(crate) fn fenced(&self, by: u64) {
        self.writer.lock().on_fenced(by);
        self.fail(Failure::Fenced { by });
    }

    /// The in-flight batches that a node may have missed. Batches that have reached a quorum come from its peers
    /// instead.
    pub(crate) fn missed(&self, node: &Node) -> Vec<Arc<PgBatch>> {
        let scls = node.scls();
        let writer = self.writer.lock();
        let missed = scls.into_iter().map(|(pg, scl)| writer.resend(pg, scl));
        missed.flatten().collect()
    }
}

fn ack_in(out: &Out) -> Option<Ack> {
    match out {
        Out::Reply(Reply {
            message: ToInstance::Ack(ack),
            ..
        }) => Some(*ack),
        _ => None,
    }
}

/// The nodes of a device that are not known to have lost their WAL.
fn nodes_with_wal<'a>(
    nodes: &'a [Arc<Node>],
    device: &'a Device,
) -> impl Iterator<Item = &'a Arc<Node>> {
    let device_nodes = device.nodes();
    let on_device = nodes
        .iter()
        .filter(move |node| device_nodes.contains(node.id()));
    on_device.filter(|node| node.has_log())
}
