//! One device's part of a round: offer, persist, ingest, acknowledge, in this order [8].

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::{Ack, NodeId, Refuse, Volume};
use aurora_redo::{BlobId, PgBatch};
use aurora_store::{LogEntry, LogError, Shortage, Ticket};
use smallvec::SmallVec;

use super::{COUNTS, EmbeddedVolume, Failure, GONE};
use crate::error::Error;
use crate::io::dir_lock::LOCK_FILE;
use crate::node::{Node, referenced};
use crate::sync::atomic::Ordering;
use crate::util::clock::wall_us;
use crate::volume::log_device::{Device, Offered};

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
        let mut offered = device.take_held();
        self.offer(&nodes, device, batches, only, &mut offered);
        let appended = match device.append(&offered.entries) {
            Ok(appended) => appended,
            Err(LogError::Full {
                path,
                needed,
                source,
            }) => {
                offered.shortage = Shortage::of(&source);
                device.hold(offered);
                return Err(LogError::Full {
                    path,
                    needed,
                    source,
                });
            }
            Err(error) => {
                drop(io);
                self.device_failed(&nodes, device, &error);
                return Err(error);
            }
        };
        for (batch, node, fresh) in &offered.taken {
            node.ingest(batch, fresh);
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
        let alive: SmallVec<[NodeId; 6]> = match complete {
            true => logged(&nodes, device).map(|node| node.id()).collect(),
            false => self
                .still_there(&nodes, device)
                .map(|node| node.id())
                .collect(),
        };
        let mut acks: SmallVec<[(&Node, Ack); 12]> = SmallVec::new();
        for token in appended.tokens {
            if alive.contains(&token.node())
                && let Some(node) = nodes.iter().find(|node| node.id() == token.node())
            {
                acks.extend(node.persisted(token).map(|ack| (&**node, ack)));
            }
        }
        self.acknowledge(&acks);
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

    /// Offers batches to the copies on a device, and notes what they took.
    fn offer(
        &self,
        nodes: &[Arc<Node>],
        device: &Device,
        batches: &[Arc<PgBatch>],
        only: Option<NodeId>,
        offered: &mut Offered,
    ) {
        for batch in batches {
            let mut tickets: SmallVec<[Ticket; 6]> = SmallVec::new();
            let blobs: SmallVec<[BlobId; 2]> = referenced(&batch.records).collect();
            let takers = self.takers(nodes, device, only, batch);
            for node in takers.filter(|node| !node.lacks(batch.pg, &blobs)) {
                let Some(received) = node.receive(batch) else {
                    // The group is at other nodes.
                    continue;
                };
                match received {
                    // A copy that has all of it already waits for the token of the first time.
                    Ok(accepted) if accepted.is_duplicate() => {}
                    Ok(accepted) => {
                        tickets.push(Ticket {
                            node: node.id(),
                            pg: batch.pg,
                            number: accepted.ticket,
                        });
                        offered
                            .taken
                            .push((batch.clone(), node.clone(), accepted.fresh));
                    }
                    // Sent before the volume went over to another branch, to a device that is slow: others have it.
                    Err(Refuse::StaleEpoch { have, .. }) if have <= self.epoch() => {}
                    Err(Refuse::StaleEpoch { have, .. }) => self.fenced(have),
                    Err(refuse) => self.lose(node, &format!("it rejected {}: {refuse}", batch.pg)),
                }
            }
            if !tickets.is_empty() {
                offered
                    .entries
                    .push(LogEntry::batch(batch.clone(), tickets));
            }
        }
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
            None => self.comes_through(node, batch),
            // What comes late, or once more, has been through that.
            Some(id) => node.id() == id && !node.gate.is_closed() && !node.gate.is_stalled(),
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
        let scls = node.with_copies(|copies| {
            let scl = |copy: &aurora_proto::Copy| (copy.state().pg, copy.scl());
            copies.iter().map(scl).collect::<Vec<_>>()
        });
        let writer = self.writer.lock();
        let missed = scls.into_iter().map(|(pg, scl)| writer.resend(pg, scl));
        missed.flatten().collect()
    }
}

/// The nodes of a device whose log is there, as far as is known.
fn logged<'a>(nodes: &'a [Arc<Node>], device: &'a Device) -> impl Iterator<Item = &'a Arc<Node>> {
    let of = device.nodes();
    let here = nodes.iter().filter(move |node| of.contains(node.id()));
    here.filter(|node| node.has_log())
}
