//! Switches an open volume to a new timeline, or *branch* [3]. Backtracks and writer crashes use this.
//!
//! ```text
//!   pause      stop assigning LSNs; commits in flight become durable (a crash cuts them off instead)
//!   CAS        write the manifest with the next epoch and timeline: this is the commit point [4]
//!   install    the WALs and copies take the epoch and timeline, and the copies' states are persisted
//!   switch     the engine drops pages that are not on the new timeline, and the volume gets a new writer
//!   resume
//! ```
//! A failure or crash before the CAS changes nothing. After it, the next open finds the new timeline in the manifest
//! and recovers into it [11]. The duration depends only on the number of protection groups.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_outcomes;
use aurora_page::Lsn;
use aurora_proto::{Copy, Link, Manifest, NodeId, NodeSet, Writer, WriterStart};
use aurora_redo::{History, PgId};
use aurora_store::LogEntry;
use aurora_volume::meta::manifest_store::Meta;
use aurora_volume::node::Node;
use aurora_volume::remote::Remote;
use aurora_volume::storage::site::BYTES_IN_FLIGHT_MAX;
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
}

impl Branching<'_> {
    /// The current manifest.
    pub(crate) fn manifest(&self) -> &Manifest {
        &self.meta.manifest
    }

    /// Writes the manifest `next` and switches the volume to its timeline. The caller derives `next` from
    /// [`Branching::manifest`], with a new epoch and a timeline that continues after `at`. When returning to a timeline
    /// that an earlier backtrack abandoned, `complete_nodes` lists the nodes that hold all its records up to `at`.
    ///
    /// # Errors
    /// If the manifest write fails and is rolled back, nothing has changed. If its outcome is unknown, or too few
    /// copies install the new timeline, the volume stops. The next open then recovers the timeline that the manifest
    /// names.
    pub(crate) fn finish(
        mut self,
        next: Manifest,
        at: Lsn,
        complete_nodes: &[NodeId],
    ) -> Result<()> {
        self.commit_switch(next, at, complete_nodes, false)
    }

    /// Switches timelines as after a writer crash: `at` is the current VDL, and the commits in flight above it are
    /// discarded. Recovery can derive each copy's new state from its WAL, so later commits stay durable even if writing
    /// that state fails.
    ///
    /// Unlike [`Branching::finish`], this does not consume `self`, so the locks stay held and the caller can log its
    /// event before a failover can start.
    ///
    /// # Errors
    /// As [`Branching::finish`].
    pub(crate) fn cut(&mut self, next: Manifest, at: Lsn) -> Result<()> {
        self.commit_switch(next, at, &[], true)
    }

    fn commit_switch(
        &mut self,
        next: Manifest,
        at: Lsn,
        complete_nodes: &[NodeId],
        discards_in_flight: bool,
    ) -> Result<()> {
        let timeline = self.timeline;
        if let Some(remote) = &timeline.storage.remote {
            return self.switch_by_recovery(remote, next, at);
        }
        let devices = timeline.volume.devices();
        let devices: Result<Vec<_>> = devices
            .iter()
            .map(|device| Ok((device, device.io_unless_stalled()?)))
            .collect();
        let devices = devices?;
        self.write(next.clone())?;
        let history = Arc::new(next.history.clone());
        let mut wal_failed = NodeSet::EMPTY;
        for (device, _io) in &devices {
            let entry = LogEntry::Install {
                nodes: device.nodes(),
                tickets: Default::default(),
                epoch: next.epoch,
                history: next.history.clone(),
            };
            if let Err(error) = device.append_always(&[entry]) {
                timeline.storage.background.note(error);
                wal_failed = wal_failed.union(device.nodes());
            }
        }
        self.mark_wal_failed(wal_failed);
        let prepared = self.prepare((&next, &history), at, complete_nodes, discards_in_flight);
        let is_kept = at <= timeline.volume.history().common_prefix(&history);
        let groups = (0..next.pgs.len() as u32).map(PgId);
        let end = |pg| timeline.volume.last_upto(pg, is_kept.then_some(at)?);
        let last_records: Vec<Option<Lsn>> = groups.map(end).collect();
        let nodes = timeline.volume.nodes();
        self.switch(&history, at, || {
            install(&next, &history, at, (prepared, last_records), &nodes)
        });
        drop(devices);
        self.persist_states(discards_in_flight)
    }

    /// Switches a distributed cluster to the new timeline by running an ordinary recovery, because no lock can cover
    /// all its nodes [19].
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
                self.switch(&Arc::new(manifest.history.clone()), at, || {
                    Writer::new(start)
                });
                remote.attach(volume, manifest)
            });
        // Stop the volume if the recovery failed. The manifest already has the new timeline, so commits cannot continue
        // on the old one.
        recovered.inspect_err(|error| volume.fail_in_doubt(format!("recovery: {error}")))
    }

    /// Moves the instances and the volume to a timeline that continues after `at`.
    fn switch(&self, history: &Arc<History>, at: Lsn, writer: impl FnOnce() -> Writer) {
        let timeline = self.timeline;
        let common = timeline.volume.history().common_prefix(history);
        let kept = (at <= common).then_some(at);
        // Include removed instances. A cache left on the old timeline would reject every fetched page, and its readers
        // would retry forever.
        let others = timeline.instances.non_writer_caches();
        let _following: Vec<_> = others.iter().map(|other| other.lock_following()).collect();
        timeline
            .instances
            .writer()
            .rebranch(history, common, kept, at, || {
                // Switch the caches before the volume, so that abandoned pages can no longer be read.
                for other in &others {
                    other.rebranch_follower(history, at);
                }
                timeline.volume.switch(history.clone(), writer);
            });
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

    fn mark_wal_failed(&self, nodes: NodeSet) {
        for id in nodes {
            if let Some(node) = self.timeline.volume.node(id) {
                node.mark_wal_failed("its WAL failed");
            }
        }
    }

    /// Determines how much of the new timeline each copy holds. This runs before the switch because it may read from
    /// disk.
    fn prepare(
        &self,
        (next, history): (&Manifest, &Arc<History>),
        at: Lsn,
        complete_nodes: &[NodeId],
        discards_in_flight: bool,
    ) -> Vec<Vec<Completeness>> {
        let volume = &self.timeline.volume;
        let backward = at <= volume.history().common_prefix(history);
        // A copy that the manifest does not list yet is empty, even if its node is in `complete_nodes`.
        let holds = |pg, id| next.membership(pg).is_some_and(|pg| pg.holds(id));
        let of_node = |node: &Arc<Node>| {
            let copies = node.with_copies(|copies| {
                let scls_of =
                    |copy: &Copy| (copy.state().pg, copy.scl(), copy.scl_on_timeline(history));
                copies.values().map(scls_of).collect::<Vec<_>>()
            });
            let of_copy = |(pg, scl, scl_on_new_timeline): (PgId, Lsn, Lsn)| {
                let tail = volume.tail(pg);
                if discards_in_flight && scl > at {
                    // This copy has records beyond `at`. The first of them stores the LSN of the group's previous
                    // record (its back link), from which the copy derives its new SCL. That link is still in memory,
                    // because the record is above the copy's VDL. Do not use `at` as the SCL: the next record would
                    // link to an LSN that is not a record of this group, and a recovery could follow that link only
                    // with a persisted copy state.
                    Completeness::Links(Vec::new())
                } else if tail.is_none() && complete_nodes.is_empty() {
                    Completeness::UpTo(Lsn::NONE)
                } else if scl_on_new_timeline >= at
                    || (backward && scl >= tail && tail <= at && scl_on_new_timeline >= tail)
                {
                    Completeness::UpTo(at.min(scl_on_new_timeline))
                } else if complete_nodes.contains(&node.id()) && holds(pg, node.id()) {
                    Completeness::UpTo(at)
                } else if backward {
                    // When going back on the current timeline, no disk read is needed: the copy has its records' back
                    // links in memory.
                    Completeness::Links(Vec::new())
                } else {
                    // Read the back links of the records above `scl_on_new_timeline`, where the copy diverges from the
                    // new timeline. If they are unreadable, peers supply those records.
                    Completeness::Links(
                        node.store
                            .links(pg, scl_on_new_timeline)
                            .unwrap_or_default(),
                    )
                }
            };
            copies.into_iter().map(of_copy).collect()
        };
        volume.nodes().iter().map(of_node).collect()
    }

    /// Persists the copies' new states (epoch, timeline and SCL), which a recovery cannot derive from the WAL unless
    /// `is_derivable_from_wal` is set. A node that fails is marked as lost, and the volume fails if too few remain.
    fn persist_states(&self, is_derivable_from_wal: bool) -> Result<()> {
        let timeline = self.timeline;
        let last = timeline.volume.history().first_new_lsn().prev();
        let nodes = timeline.volume.nodes();
        let living = Vec::from_iter(nodes.iter().filter(|node| node.has_log()));
        let writes = parallel_outcomes(&living, |node| {
            let states = node.with_state(|state| state.states());
            states.map_or(Ok(()), |states| states.write(last))
        });
        for (node, write) in living.into_iter().zip(writes) {
            match write {
                Ok(Ok(())) => {}
                // Retry later. Until the disk accepts the write, a recovery can derive the new state from the WAL.
                Ok(Err(error)) if is_derivable_from_wal && node.may_flush_later(&error) => {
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

/// How much of the new timeline a copy holds.
enum Completeness {
    /// The copy is complete up to this LSN.
    UpTo(Lsn),
    /// The copy must derive its SCL by following the back links of its records: those in memory, plus these read from
    /// disk.
    Links(Vec<Link>),
}

/// Installs the epoch and timeline on every copy, and creates the new writer.
///
/// Each record stores the LSN of the previous record in its protection group (its back link), so the new writer needs
/// each group's last surviving record. `last_records` holds those that the old writer knows. Others are taken from the
/// back link of the first discarded record.
///
/// The highest SCL among the copies is only a fallback. If the last record is 90 and one copy's SCL is 100, a back link
/// to 100 would leave the other copies waiting for a record that does not exist.
fn install(
    manifest: &Manifest,
    history: &Arc<History>,
    at: Lsn,
    (completeness, mut last_records): (Vec<Vec<Completeness>>, Vec<Option<Lsn>>),
    nodes: &[Arc<Node>],
) -> Writer {
    let mut tails = vec![Lsn::NONE; manifest.pgs.len()];
    for (node, completeness) in nodes.iter().zip(completeness) {
        node.with_state(|state| {
            state.install(manifest.epoch, history);
            for (copy, completeness) in state.copies.values_mut().zip(completeness) {
                let (epoch, index) = (manifest.epoch, copy.state().pg.0 as usize);
                let reaches_branch_point = matches!(completeness, Completeness::Links(_))
                    && copy.scl_on_timeline(history) >= at;
                if reaches_branch_point && let Some(end) = last_records.get_mut(index) {
                    *end = end.or(copy.last_upto(at));
                }
                // Ignore a rejection. A copy that has promised a newer epoch keeps it, and the writer discards its
                // acknowledgements.
                let _ = match completeness {
                    Completeness::UpTo(upto) if upto > copy.scl_on_timeline(history) => {
                        copy.install_complete(epoch, history, upto)
                    }
                    Completeness::UpTo(upto) => {
                        copy.install(epoch, history)
                            .and_then(|()| match copy.scl() < upto {
                                true => copy.install_complete(epoch, history, upto),
                                false => Ok(()),
                            })
                    }
                    Completeness::Links(links) => copy.install_with(epoch, history, links),
                };
                copy.raise_vdl_hint(at);
                if let Some(tail) = tails.get_mut(index) {
                    // A timeline consists of LSN intervals with unused gaps between them, and the switch can leave an
                    // SCL in a gap. Round it down to the end of the preceding interval, so that no back link points
                    // into a gap.
                    *tail = (*tail).max(history.floor(copy.scl()));
                }
            }
        });
    }
    for (tail, end) in tails.iter_mut().zip(last_records) {
        *tail = end.unwrap_or(Lsn::MAX).min(*tail);
    }
    let start = WriterStart::of_branch(manifest, at, &tails, BYTES_IN_FLIGHT_MAX);
    let mut writer = Writer::new(start);
    first_acks(&mut writer, nodes);
    writer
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
