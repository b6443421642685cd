//! The same volume on another branch, while it is open [3]: what backtrack does, and a failover of the instance.
//!
//! ```text
//!   pause      nothing is numbered any more; commits in flight become durable
//!   CAS        the manifest with the next epoch and the History: this is the moment at which it happens [4]
//!   install    log devices and copies take (epoch, History), and their states are written down
//!   switch     the engine drops what does not count, the volume gets the writer of the branch
//!   resume
//! ```
//! Before the CAS a failure or crash leaves everything as it was; after it the next open finds the branch in the manifest and
//! recovers into it [11]. What it takes depends on the number of protection groups, and on nothing else.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_page::Lsn;
use aurora_proto::{Copy, Link, Manifest, NodeId, NodeSet, Volume, Writer, WriterStart};
use aurora_redo::{History, PgId};
use aurora_store::LogEntry;
use parking_lot::MutexGuard;

use crate::error::Error;
use crate::meta::manifest_store::Meta;
use crate::node::Node;
use crate::remote::Remote;
use crate::storage::site::BYTES_IN_FLIGHT_MAX;
use crate::timeline::Timeline;
use crate::volume::members::first_acks;

/// How long commits in flight may take to become durable before the branch is given up.
const DRAIN_MAX: Duration = Duration::from_secs(10);

/// A volume that goes over to another branch: nothing is numbered as long as this lives, and the manifest is nobody else's.
pub(crate) struct Branching<'s> {
    timeline: &'s Timeline,
    meta: MutexGuard<'s, Meta>,
    /// No instance comes, goes or takes over meanwhile.
    _changing: MutexGuard<'s, ()>,
    _work: MutexGuard<'s, ()>,
}

impl Drop for Branching<'_> {
    fn drop(&mut self) {
        self.timeline.volume.resume();
    }
}

impl Timeline {
    /// Stops the numbering of commits and waits until those in flight are durable.
    ///
    /// # Errors
    /// Whatever keeps commits from becoming durable: everything goes on as before then.
    pub(crate) fn begin_branch(
        &self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Branching<'_>, Error> {
        let begun = Instant::now();
        let late = || begun.elapsed() > DRAIN_MAX;
        self.drain(&late, interrupt)?;
        let branching = self.stop_numbering()?;
        // What was numbered since is little. Nobody is asked about an interrupt while the manifest is held: see `interrupt`.
        let ends = || self.storage.is_closed() || late();
        match self.volume.wait(self.volume.numbered(), &ends) {
            Ok(()) => Ok(branching),
            Err(Error::Interrupted) if late() && self.volume.lacks_quorum() => {
                Err(self.volume.quorum_lost())
            }
            Err(Error::Interrupted) if late() => {
                let what = format!("commits in flight did not become durable within {DRAIN_MAX:?}");
                let source = std::io::Error::new(std::io::ErrorKind::TimedOut, what);
                Err(Error::io(&self.storage.dir, source))
            }
            Err(error) => Err(error),
        }
    }

    /// Waits for the commits in flight while others are numbered. What keeps them from becoming durable is met again by whoever stops that.
    fn drain(&self, late: &dyn Fn() -> bool, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let interrupted = Cell::new(false);
        let ends = || {
            interrupted.set(interrupt());
            interrupted.get() || self.storage.is_closed() || late()
        };
        let _ = self.volume.wait(self.volume.numbered(), &ends);
        match interrupted.get() {
            true => Err(Error::Interrupted),
            false => Ok(()),
        }
    }
}

impl Timeline {
    /// Stops the numbering of commits, and waits for none of those in flight.
    ///
    /// # Errors
    /// Why the volume takes no commits, if it does not.
    pub(crate) fn stop_numbering(&self) -> Result<Branching<'_>, Error> {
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
    /// The manifest as it is.
    pub(crate) fn manifest(&self) -> &Manifest {
        &self.meta.manifest
    }

    /// Nodes whose copies have everything of the present History, each with its incarnation.
    pub(crate) fn complete(&self) -> Vec<(NodeId, u64)> {
        let volume = &self.timeline.volume;
        if let Some(remote) = &self.timeline.storage.remote {
            return remote.complete(volume);
        }
        let has_all = |node: &&Arc<Node>| {
            // Not under the host's lock, which is taken under the writer's.
            let is_complete = |pg: &PgId| node.has_upto(*pg, volume.tail(*pg));
            node.has_log() && node.groups().iter().all(is_complete)
        };
        let nodes = volume.nodes();
        let complete = nodes.iter().filter(has_all);
        complete
            .map(|node| (node.id(), node.info.incarnation))
            .collect()
    }

    /// Writes a manifest that an edit of [`Branching::manifest`] gave, with a new epoch and a History that goes on after `at`, and
    /// has everybody go over to it. `known` are nodes of which it is known that they have everything of that History up to `at`
    /// although the present one parts from it before.
    ///
    /// # Errors
    /// What kept the manifest from being written: nothing has happened then. When what was written of it cannot even be taken back, or
    /// too few copies follow, the volume fails, and the next open decides.
    pub(crate) fn finish(mut self, next: Manifest, at: Lsn, known: &[NodeId]) -> Result<(), Error> {
        self.go(next, at, known, false)
    }

    /// The same to the VDL as it is, with commits in flight, which are cut off. Every copy then knows no more than its log says, so
    /// what it acknowledges next is found again whether its state could be written or not. The caller notes what has happened
    /// before it lets this go: nobody takes over until then.
    ///
    /// # Errors
    /// As [`Branching::finish`].
    pub(crate) fn cut(&mut self, next: Manifest, at: Lsn) -> Result<(), Error> {
        self.go(next, at, &[], true)
    }

    fn go(
        &mut self,
        next: Manifest,
        at: Lsn,
        known: &[NodeId],
        in_flight: bool,
    ) -> Result<(), Error> {
        let timeline = self.timeline;
        if let Some(remote) = &timeline.storage.remote {
            return self.go_by_recovery(remote, next, at);
        }
        let devices = timeline.volume.devices();
        let devices: Result<Vec<_>, Error> = devices
            .iter()
            .map(|device| Ok((device, device.io_unless_stalled()?)))
            .collect();
        let devices = devices?;
        self.write(next.clone())?;
        let history = Arc::new(next.history.clone());
        let mut silent = NodeSet::EMPTY;
        for (device, _io) in &devices {
            let entry = LogEntry::Install {
                nodes: device.nodes(),
                tickets: Default::default(),
                epoch: next.epoch,
                history: next.history.clone(),
            };
            if let Err(error) = device.append_always(&[entry]) {
                timeline.storage.background.note(error);
                silent = silent.union(device.nodes());
            }
        }
        self.silence(silent);
        let prepared = self.prepare((&next, &history), at, known, in_flight);
        let is_kept = at <= timeline.volume.history().common_prefix(&history);
        let groups = (0..next.pgs.len() as u32).map(PgId);
        let end = |pg| timeline.volume.last_upto(pg, is_kept.then_some(at)?);
        let ends: Vec<Option<Lsn>> = groups.map(end).collect();
        let nodes = timeline.volume.nodes();
        self.switch(&history, at, || {
            install(&next, &history, at, (prepared, ends), &nodes)
        });
        drop(devices);
        self.settle(in_flight)
    }

    /// In a distributed cluster no lock covers all nodes, so they take the branch through an ordinary recovery [19].
    fn go_by_recovery(&mut self, remote: &Remote, next: Manifest, at: Lsn) -> Result<(), Error> {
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
                *volume.members.write() = manifest.nodes.clone().into();
                self.switch(&Arc::new(manifest.history.clone()), at, || {
                    Writer::new(start)
                });
                remote.attach(volume, manifest)
            });
        // The manifest has the branch, so this process cannot go on without it.
        recovered.inspect_err(|error| volume.end_in_doubt(format!("recovery: {error}")))
    }

    /// Moves the instances and the volume to a History that goes on after `at`.
    fn switch(&self, history: &Arc<History>, at: Lsn, writer: impl FnOnce() -> Writer) {
        let timeline = self.timeline;
        let common = timeline.volume.history().common_prefix(history);
        let kept = (at <= common).then_some(at);
        // Also those that were removed: a cache that stays behind takes in nothing that is fetched, and who reads there asks
        // without end.
        let others = timeline.instances.caches_beside_writer();
        let _applying: Vec<_> = others.iter().map(|other| other.applying.lock()).collect();
        timeline
            .instances
            .writer()
            .rebranch(history, common, kept, at, || {
                // Before the volume goes over: what is left must not be read any more.
                for other in &others {
                    other.rebranch_follower(history, at);
                    other.take(at);
                }
                timeline.volume.switch(history.clone(), writer);
            });
        timeline.volume.stream.rebranch(at);
    }

    /// The compare-and-swap. Where one has failed that the next owner may find, nothing is acknowledged any more: he would complete it,
    /// and leave that behind.
    fn write(&mut self, next: Manifest) -> Result<(), Error> {
        let Err(error) = self.meta.advance(next) else {
            return Ok(());
        };
        let error = Error::from(error);
        if self.meta.is_in_doubt() {
            let volume = &self.timeline.volume;
            volume.end_in_doubt(format!("the manifest: {error}"));
        }
        Err(error)
    }

    fn silence(&self, nodes: NodeSet) {
        for id in nodes {
            if let Some(node) = self.timeline.volume.node(id) {
                node.silence("its WAL failed");
            }
        }
    }

    /// What each copy will know of the History: found before anybody goes over, for it may have to be read.
    fn prepare(
        &self,
        (next, history): (&Manifest, &Arc<History>),
        at: Lsn,
        known: &[NodeId],
        in_flight: bool,
    ) -> Vec<Vec<Known>> {
        let volume = &self.timeline.volume;
        let backward = at <= volume.history().common_prefix(history);
        // A copy that the manifest does not know yet has nothing, whatever its node knew.
        let holds = |pg, id| next.membership(pg).is_some_and(|pg| pg.holds(id));
        let of_node = |node: &Arc<Node>| {
            let copies = node.with_copies(|copies| {
                let of = |copy: &Copy| (copy.state().pg, copy.scl(), copy.agreed(history));
                copies.values().map(of).collect::<Vec<_>>()
            });
            let of_copy = |(pg, scl, agreed): (PgId, Lsn, Lsn)| {
                let tail = volume.tail(pg);
                if in_flight && scl > at {
                    // The first record beyond `at` links to the last one before it: both are above what the copy has heard of
                    // the VDL, and in its memory. Saying `at` instead would have the next record link to an LSN that no record
                    // of the group has, which only a written state could explain to the next recovery.
                    Known::Links(Vec::new())
                } else if tail.is_none() && known.is_empty() {
                    Known::Everything(Lsn::NONE)
                } else if agreed >= at || (backward && scl >= tail && tail <= at && agreed >= tail)
                {
                    Known::Everything(at.min(agreed))
                } else if known.contains(&node.id()) && holds(pg, node.id()) {
                    Known::Everything(at)
                } else if backward {
                    // The links of all that it has are in its memory.
                    Known::Links(Vec::new())
                } else {
                    // Read what the records above it prove. Where they cannot be read, the peers bring them.
                    Known::Links(node.store.links(pg, agreed).unwrap_or_default())
                }
            };
            copies.into_iter().map(of_copy).collect()
        };
        volume.nodes().iter().map(of_node).collect()
    }

    /// Writes down what the copies know now: the links of their records no longer say it, unless they are all it was taken from
    /// (`in_log`). Too few that could end the volume.
    fn settle(&self, in_log: bool) -> Result<(), Error> {
        let timeline = self.timeline;
        let last = timeline.volume.history().first_new_lsn().prev();
        let nodes = timeline.volume.nodes();
        std::thread::scope(|scope| {
            let living = nodes.iter().filter(|node| node.has_log());
            let writes: Vec<_> = living
                .map(|node| {
                    let write = || {
                        let states = node.with_state(|state| state.states());
                        states.map_or(Ok(()), |states| states.write(last))
                    };
                    (node, scope.spawn(write))
                })
                .collect();
            for (node, write) in writes {
                match write.join() {
                    Ok(Ok(())) => {}
                    // The WAL has the new state until the disk takes it.
                    Ok(Err(error)) if in_log && node.may_flush_later(&error) => {
                        timeline.storage.background.note(error);
                        timeline.faults.write_states_later(node);
                    }
                    Ok(Err(error)) => {
                        timeline.volume.lose(node, &error.to_string());
                        timeline.storage.background.note(error);
                    }
                    Err(_) => timeline.volume.lose(node, "writing its state panicked"),
                }
            }
        });
        timeline.repair.forget_jobs();
        timeline.storage.background.wake();
        timeline.volume.check()
    }
}

/// What is known of a copy in the History that it goes over to.
enum Known {
    /// It has everything up to here.
    Everything(Lsn),
    /// It has what these links prove, beyond what it had.
    Links(Vec<Link>),
}

/// Has every copy take the epoch with its History, and makes the writer that they acknowledge to.
///
/// A group ends where the old writer says (`ends`), or a copy that falls back to the link of a record that is cut off. One copy may be
/// complete beyond that, and a record that linked to there would be acknowledged by that one alone.
fn install(
    manifest: &Manifest,
    history: &Arc<History>,
    at: Lsn,
    (known, mut ends): (Vec<Vec<Known>>, Vec<Option<Lsn>>),
    nodes: &[Arc<Node>],
) -> Writer {
    let mut tails = vec![Lsn::NONE; manifest.pgs.len()];
    for (node, known) in nodes.iter().zip(known) {
        node.with_state(|state| {
            state.install(manifest.epoch, history);
            for (copy, known) in state.copies.values_mut().zip(known) {
                let (epoch, index) = (manifest.epoch, copy.state().pg.0 as usize);
                let falls = matches!(known, Known::Links(_)) && copy.agreed(history) >= at;
                if falls && let Some(end) = ends.get_mut(index) {
                    *end = end.or(copy.last_upto(at));
                }
                // A copy that has promised a newer epoch stays with it, and is refused by the writer.
                let _ = match known {
                    Known::Everything(upto) if upto > copy.agreed(history) => {
                        copy.install_complete(epoch, history, upto)
                    }
                    Known::Everything(upto) => {
                        copy.install(epoch, history)
                            .and_then(|()| match copy.scl() < upto {
                                true => copy.install_complete(epoch, history, upto),
                                false => Ok(()),
                            })
                    }
                    Known::Links(links) => copy.install_with(epoch, history, links),
                };
                copy.hear_vdl(at);
                if let Some(tail) = tails.get_mut(index) {
                    // A copy ends where the two Histories part, which may be far behind the last LSN of an interval.
                    *tail = (*tail).max(history.floor(copy.scl()));
                }
            }
        });
    }
    for (tail, end) in tails.iter_mut().zip(ends) {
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

    /// No commit became durable after a backtrack that took back the first one since an opening. Copies that had heard of its VDL ended
    /// between the two intervals of the History, the next record linked to there, and the others waited for what does not exist.
    #[test]
    fn no_record_links_to_between_two_intervals() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let before = make_table(&cluster, "before");
        cluster.crash_writer().unwrap();
        cluster.failover(None, true, &|| false).unwrap();
        let (first, parts) = (make_table(&cluster, "first"), cluster.parts());
        for node in &parts.storage.living()[..3] {
            node.with_state(|state| state.hear_vdl(first));
        }
        cluster
            .backtrack(&Target::Lsn(before), false, &|| false)
            .unwrap();
        assert_eq!(parts.volume.tail(PgId(0)), before);
        make_table(&cluster, "after");
    }
}
