//! One device's part of a round: offer, persist, ingest, acknowledge, in this order [8].

use std::sync::Arc;

use aurora_node::{Caller, Group, Out, Reply, ToInstance, referred_to};
use aurora_page::Lsn;
use aurora_proto::{Ack, NodeId, Volume};
use aurora_redo::PgBatch;
use aurora_store::{LogError, Shortage};
use smallvec::SmallVec;

use super::{COUNTS, EmbeddedVolume, Failure, GONE};
use crate::error::Error;
use crate::io::dir_lock::LOCK_FILE;
use crate::node::Node;
use crate::sync::atomic::Ordering;
use crate::util::clock::wall_us;
use crate::volume::log_device::Device;

impl EmbeddedVolume {
    /// Writes batches to one device and acknowledges them: offer, persist, ingest, acknowledge, in this order [8].
    ///
    /// What the device had no room for is held with its tickets, and goes before everything else at the next attempt.
    pub(crate) fn write(&self, device: &Device, batches: &[Arc<PgBatch>]) -> Result<(), LogError> {
        self.write_to(device, batches, None)
    }

    /// The same for one of the device's nodes alone, unless the device stands still; or for all of them.
    pub(crate) fn write_to(
        &self,
        device: &Device,
        batches: &[Arc<PgBatch>],
        only: Option<NodeId>,
    ) -> Result<(), LogError> {
        if !self.unlinks.none() && !self.is_owner() {
            return Ok(());
        }
        let io = match only {
            None => device.io.lock(),
            // By whoever does the background's work: a disk that stands still must not hold up what is done for the others.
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
        match device.append(&group.entries) {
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
        // Once more: what was removed during the write may have let a second owner in.
        let complete = self.unlinks.none();
        if !complete && !self.is_owner() {
            return Ok(());
        }
        let alive: SmallVec<[&Node; 6]> = match complete {
            true => logged(&nodes, device).map(|node| &**node).collect(),
            false => self
                .still_there(&nodes, device)
                .map(|node| &**node)
                .collect(),
        };
        self.acknowledge_all(&alive, acks);
        Ok(())
    }

    /// Counts those acknowledgements that are from these nodes.
    fn acknowledge_all(&self, nodes: &[&Node], acks: impl IntoIterator<Item = Ack>) {
        let with_node = |ack: Ack| Some((*nodes.iter().find(|node| node.id() == ack.node)?, ack));
        let acks = acks.into_iter().filter_map(with_node);
        self.acknowledge(&acks.collect::<SmallVec<[_; 12]>>());
    }

    /// Writes the states that a node's acknowledgements wait for, and counts those.
    pub(crate) fn acknowledge_waiting(&self, node: &Node) -> Result<(), Error> {
        node.write_owed_states()?;
        let outs = node.with_state(|state| state.take_answers());
        if !outs.is_empty() && node.is_alive() {
            self.acknowledge_all(&[node], outs.iter().filter_map(ack_in));
            self.hand_on();
        }
        Ok(())
    }

    /// Refuses to write to a directory that may be another's by now.
    pub(crate) fn check_owner(&self) -> Result<(), Error> {
        match self.unlinks.none() || self.is_owner() {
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
        // Before the host is locked, because a look for a blob waits for the disk.
        let mut offers: SmallVec<[SmallVec<[NodeId; 6]>; 2]> = SmallVec::new();
        for batch in batches {
            let blobs = referred_to(&batch.records, &[]);
            let takers = self.takers(nodes, device, only, batch);
            let takers = takers.filter(|node| !node.lacks(batch.pg, &blobs));
            offers.push(takers.map(|node| node.id()).collect());
        }
        let mut at_once = Vec::new();
        let mut host = device.host.lock();
        for (batch, takers) in batches.iter().zip(offers) {
            host.offer(batch, takers, Caller::default(), |id, out| {
                let node = nodes.iter().find(|node| node.id() == id);
                at_once.extend(node.map(|node| (node, batch.pg, out)));
            });
        }
        let group = device.begin_sync(&mut host);
        drop(host);
        for (node, pg, out) in at_once {
            match out {
                // A copy that has all of the batch has acknowledged it, or will.
                Out::Reply(Reply {
                    message: ToInstance::Ack(_),
                    ..
                }) => {}
                // Sent before the volume went over to another branch, to a device that is slow: others have it.
                Out::Reply(Reply {
                    message: ToInstance::Stale { epoch },
                    ..
                }) => {
                    if epoch > self.epoch() {
                        self.fenced(epoch);
                    }
                }
                Out::Violation(why) => self.lose(node, &why),
                _ => self.lose(
                    node,
                    &format!("it rejected {pg}: it lacks the writer's epoch"),
                ),
            }
        }
        group
    }

    /// The nodes of a device that a batch reaches now.
    fn takers<'a>(
        &'a self,
        nodes: &'a [Arc<Node>],
        device: &'a Device,
        only: Option<NodeId>,
        batch: &'a Arc<PgBatch>,
    ) -> impl Iterator<Item = &'a Arc<Node>> {
        logged(nodes, device).filter(move |node| match only {
            None => self.fault_link.passes(node, batch),
            // What comes late, or once more, has been through that.
            Some(id) => node.id() == id && node.reach.takes_batches(),
        })
    }

    /// The nodes of a device whose directories are still there; those found gone are lost from now on.
    fn still_there<'a>(
        &'a self,
        nodes: &'a [Arc<Node>],
        device: &'a Device,
    ) -> impl Iterator<Item = &'a Arc<Node>> {
        logged(nodes, device).filter(|node| {
            let alive = node.is_alive();
            if !alive {
                self.lose(node, GONE);
            }
            alive
        })
    }

    fn acknowledge(&self, acks: &[(&Node, Ack)]) {
        // Under the lock: what a lost node or a dropped copy has said must not count for the one that is made in its place.
        let holds = |(node, ack): &&(&Node, Ack)| node.counts() && node.has_upto(ack.pg, ack.scl);
        self.count(acks.iter().filter(holds).map(|(_, ack)| *ack));
    }

    /// Passes acknowledgements to the writer, and takes them from the iterator under its lock. Returns whether the VDL has moved.
    pub(super) fn count(&self, acks: impl Iterator<Item = Ack>) -> bool {
        let mut writer = self.writer.lock();
        if self.counting.load(Ordering::Acquire) != COUNTS {
            return false;
        }
        for ack in acks {
            writer.on_ack(ack.node, &ack);
        }
        let fenced = writer.fenced_by();
        let vdl = writer.vdl();
        if vdl > self.vdl() {
            // Before anybody is told: who has committed finds it counted.
            self.meter.durable(vdl, wall_us());
        }
        // Under the lock: a branch may set it back.
        let moved = self.vdl.fetch_max(vdl.0, Ordering::AcqRel) < vdl.0;
        drop(writer);
        if let Some(by) = fenced {
            self.fenced(by);
        }
        if moved {
            self.completions.advance(vdl, &self.outcomes);
            self.stream.wake();
        }
        moved
    }

    /// The VDL may have moved though nobody has acknowledged anything: others are needed.
    pub(crate) fn tell_vdl(&self) {
        self.acknowledge(&[]);
        self.hand_on();
    }

    /// What a copy of this node acknowledges outside a round: after gossip or hydration.
    pub(crate) fn acknowledge_one(&self, node: &Node, ack: Ack) {
        self.acknowledge(&[(node, ack)]);
        self.hand_on();
    }

    /// What committers are told has changed.
    pub(crate) fn wake_committers(&self) {
        self.completions.advance(self.known(), &self.outcomes);
        self.waiters.wake_all();
    }

    /// After the VDL has moved on another thread.
    pub(crate) fn wake_waiters(&self) {
        self.hand_on();
    }

    /// Somebody follows the writer from here on; gives the newest LSN before what will be told.
    pub(crate) fn join_stream(&self, id: u64) -> Lsn {
        let writer = self.writer.lock();
        let tip = writer.numbered();
        self.stream.join(id, tip);
        tip
    }

    /// A node has promised a later epoch, so this writer can commit nothing more.
    pub(crate) fn fenced(&self, by: u64) {
        self.writer.lock().on_fenced(by);
        self.fail(Failure::Fenced { by });
    }

    /// What a node may have missed of what is on its way to a quorum. What is there, it gets from its peers.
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

/// The nodes of a device whose log is there, as far as is known.
fn logged<'a>(nodes: &'a [Arc<Node>], device: &'a Device) -> impl Iterator<Item = &'a Arc<Node>> {
    let of = device.nodes();
    let here = nodes.iter().filter(move |node| of.contains(node.id()));
    here.filter(|node| node.has_log())
}
