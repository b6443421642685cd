//! Carries out a [`Switch`] to a new timeline, or *branch* [3]. Backtracks and writer crashes use this.
//!
//! The volume stops assigning LSNs, and the commits in flight become durable (a crash cuts them off instead). With the
//! new writer, the engines drop the pages that are not on the new timeline. Then commits resume.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_coordinator::{LocalVolume, Switch};
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_outcomes;
use aurora_page::Lsn;
use aurora_proto::{Link, Manifest, NodeId, Writer, WriterStart};
use aurora_redo::{History, PgId};
use aurora_store::LogEntry;
use aurora_volume::meta::manifest_store::Meta;
use aurora_volume::node::Node;
use aurora_volume::remote::Remote;
use aurora_volume::storage::site::BYTES_IN_FLIGHT_MAX;
use aurora_volume::volume::log_device::Device;
use aurora_volume::volume::nodes::first_acks;
use parking_lot::MutexGuard;

use crate::timeline::Timeline;

/// How long commits in flight may take to become durable before the switch is aborted.
const DRAIN_MAX: Duration = Duration::from_secs(10);

/// A timeline switch in progress. While this guard lives, no LSNs are assigned and the manifest is locked.
pub(crate) struct Branching<'s> {
    timeline: &'s Timeline,
    meta: MutexGuard<'s, Meta>,
    /// Blocks adding, removing and promoting instances.
    _changing: MutexGuard<'s, ()>,
    _work: MutexGuard<'s, ()>,
}

impl Drop for Branching<'_> {
    fn drop(&mut self) {
        self.timeline.volume.resume();
    }
}

impl Timeline {
    /// Stops assigning LSNs, and waits until the commits in flight are durable.
    ///
    /// # Errors
    /// Any failure that keeps commits from becoming durable. The volume then resumes unchanged.
    pub(crate) fn begin_branch(&self, interrupt: &dyn Fn() -> bool) -> Result<Branching<'_>> {
        let begun = Instant::now();
        let is_overdue = || begun.elapsed() > DRAIN_MAX;
        self.drain(&is_overdue, interrupt)?;
        let branching = self.pause_lsn_assignment()?;
        // Wait for the few commits that started during the drain. Do not poll `interrupt` here: it may run a signal
        // handler that uses the cluster, which would deadlock on the manifest lock.
        let should_abort = || self.storage.is_closed() || is_overdue();
        match self.volume.wait_for_assigned(&should_abort) {
            Ok(()) => Ok(branching),
            Err(Error::Interrupted) if is_overdue() && self.volume.lacks_quorum() => {
                Err(self.volume.quorum_lost())
            }
            Err(Error::Interrupted) if is_overdue() => {
                let what = format!("commits in flight did not become durable within {DRAIN_MAX:?}");
                let source = std::io::Error::new(std::io::ErrorKind::TimedOut, what);
                Err(Error::io(&self.storage.dir, source))
            }
            Err(error) => Err(error),
        }
    }

    /// Waits interruptibly for the commits in flight, without blocking new ones. Ignores other errors, which recur
    /// after the pause.
    fn drain(&self, is_overdue: &dyn Fn() -> bool, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let interrupted = Cell::new(false);
        let should_abort = || {
            interrupted.set(interrupt());
            interrupted.get() || self.storage.is_closed() || is_overdue()
        };
        let _ = self.volume.wait_for_assigned(&should_abort);
        match interrupted.get() {
            true => Err(Error::Interrupted),
            false => Ok(()),
        }
    }

    /// Stops assigning LSNs, without waiting for the commits in flight.
    ///
    /// # Errors
    /// The volume's failure, if it has one.
    pub(crate) fn pause_lsn_assignment(&self) -> Result<Branching<'_>> {
        let changing = self.instances.changing.lock();
        let work = self.storage.lock_maintenance()?;
        let meta = self.storage.meta.lock();
        self.volume.check_or_retry()?;
        self.volume.pause();
        Ok(Branching {
            timeline: self,
            meta,
            _changing: changing,
            _work: work,
        })
    }

    /// Moves the instances and the volume to a timeline that continues after `at`.
    fn switch(&self, history: &Arc<History>, at: Lsn, writer: impl FnOnce() -> Writer) {
        let common = self.volume.history().common_prefix(history);
        let kept = (at <= common).then_some(at);
        // Include removed instances. A cache left on the old timeline would reject every fetched page, and its readers
        // would retry forever.
        let others = self.instances.non_writer_caches();
        let _following: Vec<_> = others.iter().map(|other| other.lock_following()).collect();
        self.instances
            .writer()
            .rebranch(history, common, kept, at, || {
                // Switch the caches before the volume, so that abandoned pages can no longer be read.
                for other in &others {
                    other.rebranch_follower(history, at);
                }
                self.volume.switch(history.clone(), writer);
            });
    }
}

impl Branching<'_> {
    /// The current manifest.
    pub(crate) fn manifest(&self) -> &Manifest {
        &self.meta.manifest
    }

    /// Runs a switch that the caller has derived from [`Branching::manifest`].
    ///
    /// # Errors
    /// If the manifest write fails and is rolled back, nothing has changed. If its outcome is unknown, or too few
    /// copies install the new timeline, the volume stops. The next open then recovers the timeline that the manifest
    /// names.
    pub(crate) fn run(&mut self, switch: &Switch) -> Result<()> {
        let timeline = self.timeline;
        if let Some(remote) = &timeline.storage.remote {
            return self.switch_by_recovery(remote, switch.next.clone(), switch.at);
        }
        let devices = timeline.volume.devices();
        let wals = devices
            .iter()
            .map(|it| Ok((&**it, it.io_unless_stalled()?)));
        switch.run_in_place(&mut LockedVolume {
            wals: wals.collect::<Result<_>>()?,
            nodes: timeline.volume.nodes(),
            timeline,
            branching: self,
        })
    }

    /// Switches a distributed cluster to the new timeline by running an ordinary recovery.
    fn switch_by_recovery(&mut self, remote: &Remote, next: Manifest, at: Lsn) -> Result<()> {
        let volume = &self.timeline.volume;
        self.write(next)?;
        let recovered = remote
            .recover(&mut self.meta, BYTES_IN_FLIGHT_MAX, None)
            .and_then(|start| {
                let manifest = self.meta.manifest.clone();
                if start.vdl != at {
                    let found = start.vdl;
                    return Err(Error::corrupt(format!(
                        "the branch at LSN {at} was recovered at LSN {found}"
                    )));
                }
                volume.set_listed_nodes(&manifest.nodes);
                self.timeline
                    .switch(&Arc::new(manifest.history.clone()), at, || {
                        Writer::new(start)
                    });
                remote.attach(volume, manifest)
            });
        // Stop the volume if the recovery failed. The manifest already has the new timeline, so commits cannot continue
        // on the old one.
        recovered.inspect_err(|error| volume.fail_in_doubt(format!("recovery: {error}")))
    }

    /// Writes the manifest by compare-and-swap. If a failed write may still take effect, stops the volume: the next
    /// owner would complete the switch, and discard any commit acknowledged since.
    fn write(&mut self, next: Manifest) -> Result<()> {
        let Err(error) = self.meta.advance(next) else {
            return Ok(());
        };
        let error = Error::from(error);
        if self.meta.is_in_doubt() {
            let volume = &self.timeline.volume;
            volume.fail_in_doubt(format!("the manifest: {error}"));
        }
        Err(error)
    }
}

/// An embedded cluster's volume during a switch.
struct LockedVolume<'a, 's> {
    timeline: &'s Timeline,
    branching: &'a mut Branching<'s>,
    /// The WALs with their locks, until the new writer is in place.
    wals: Vec<(&'a Device, MutexGuard<'a, ()>)>,
    nodes: Arc<[Arc<Node>]>,
}

impl LocalVolume for LockedVolume<'_, '_> {
    type Error = Error;

    fn store(&mut self, next: &Manifest) -> Result<()> {
        self.branching.write(next.clone())
    }

    /// The switch goes on without the nodes of a WAL that fails.
    fn log_epoch(&mut self, next: &Manifest) -> Result<()> {
        for (device, _) in &self.wals {
            let nodes = device.nodes();
            if let Err(error) = device.append_always(&[LogEntry::install(nodes, next)]) {
                self.timeline.storage.background.note(error);
                let failed = self.nodes.iter().filter(|node| nodes.contains(node.id()));
                failed.for_each(|node| node.mark_wal_failed("its WAL failed"));
            }
        }
        Ok(())
    }

    fn ends(&self, pg: PgId, at: Lsn) -> (Lsn, Option<Lsn>) {
        let volume = &self.timeline.volume;
        (volume.tail(pg), volume.last_upto(pg, at))
    }

    fn for_each_node(&mut self, mut visit: impl FnMut(&mut aurora_node::Node)) {
        self.nodes.iter().for_each(|it| it.with_state(&mut visit));
    }

    fn links(&self, node: NodeId, pg: PgId, above: Lsn) -> Vec<Link> {
        let node = self.nodes.iter().find(|it| it.id() == node);
        let links = node.and_then(|node| node.store.links(pg, above).ok());
        links.unwrap_or_default()
    }

    fn replace_writer(&mut self, switch: &Switch, install: impl FnOnce(&mut Self) -> Vec<Lsn>) {
        let (timeline, next, at) = (self.timeline, &switch.next, switch.at);
        timeline.switch(&Arc::new(next.history.clone()), at, || {
            let start = WriterStart::of_branch(next, at, &install(self), BYTES_IN_FLIGHT_MAX);
            let mut writer = Writer::new(start);
            first_acks(&mut writer, &self.nodes);
            writer
        });
        self.wals.clear();
    }

    /// A node that fails is marked as lost, and the volume fails if too few remain.
    fn persist_states(&mut self, closed: Lsn, may_wait: bool) -> Result<()> {
        let timeline = self.timeline;
        let living = Vec::from_iter(self.nodes.iter().filter(|node| node.has_log()));
        let writes = parallel_outcomes(&living, |node| {
            let states = node.with_state(|state| state.states());
            states.map_or(Ok(()), |states| states.write(closed))
        });
        for (node, write) in living.into_iter().zip(writes) {
            match write {
                Ok(Ok(())) => {}
                Ok(Err(error)) if may_wait && node.may_flush_later(&error) => {
                    timeline.storage.background.note(error);
                    timeline.faults.write_states_later(node);
                }
                Ok(Err(error)) => {
                    timeline.volume.mark_lost(node, &error.to_string());
                    timeline.storage.background.note(error);
                }
                Err(_) => timeline
                    .volume
                    .mark_lost(node, "writing its state panicked"),
            }
        }
        timeline.repair.catch_ups.forget(|_, _| true);
        timeline.storage.background.wake();
        timeline.volume.check()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::make_table;
    use crate::{Cluster, OpenOptions, Target};

    /// A backtrack undoes the first commit of an epoch. Copies that knew this commit to be durable then have an SCL in
    /// the unused LSN range between two epochs. If the next record linked there, the other copies would wait forever
    /// for a record that does not exist.
    #[test]
    fn no_record_links_to_between_two_intervals() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let before = make_table(&cluster, "before");
        cluster.crash_writer().unwrap();
        cluster.failover(None, true, &|| false).unwrap();
        let (first, parts) = (make_table(&cluster, "first"), cluster.parts());
        for node in &parts.storage.live_nodes()[..3] {
            node.with_state(|state| state.raise_vdl_hint(first));
        }
        cluster
            .backtrack(&Target::Lsn(before), false, &|| false)
            .unwrap();
        assert_eq!(parts.volume.tail(PgId(0)), before);
        make_table(&cluster, "after");
    }
}
