//! Group commit when the nodes are in other processes.
//!
//! One group commit (a *round*) is in flight at a time, and commits gather meanwhile. The thread that receives the
//! acknowledgement completing a round also sends the next round, so no thread holds the leader lock while it waits for
//! the network. Before sending, that thread waits briefly for the last round's committers to commit again, by the rule
//! of `commit_delay`.

use std::sync::Arc;
use std::time::Duration;

use aurora_os::sync::atomic::Ordering;
use aurora_os::sync::{Instant, Mutex};
use aurora_os::util::waiters::Parker;
use aurora_proto::{Ack, NodeSet, Volume};
use aurora_redo::PgBatch;

use super::ClusterVolume;
use super::commit_delay::{CommitDelay, LIMIT_MAX};

/// The storage nodes of a distributed cluster.
pub trait RemoteNodes: Send + Sync {
    /// Sends each batch to its nodes, without waiting.
    fn send(&self, batches: Vec<(Arc<PgBatch>, NodeSet)>);
    /// The nodes that do not answer. It may be called under the writer's lock.
    fn unavailable_nodes(&self) -> NodeSet;
}

/// Counts the commits of each round. Counting waiters would be wrong, because one thread waits for all commits of a
/// member process.
#[derive(Default)]
pub(super) struct Commits(Mutex<Counts>);

#[derive(Default)]
struct Counts {
    unsent: usize,
    /// When the group commit in flight was sent, and how many commits it contains.
    sent: Option<(Instant, usize)>,
    /// The leader, and the number of unsent commits that it waits for.
    gatherer: Option<(usize, Arc<Parker>)>,
    /// Whether the machine's CPUs are the bottleneck.
    is_saturated: bool,
}

impl Commits {
    pub(super) fn add(&self) {
        let mut counts = self.0.lock();
        let unsent = counts.unsent + 1;
        counts.unsent = unsent;
        if let Some((_, leader)) = counts.gatherer.take_if(|(wanted, _)| unsent >= *wanted) {
            leader.wake();
        }
    }

    fn note_sent(&self) {
        let mut counts = self.0.lock();
        counts.sent = Some((Instant::now(), std::mem::take(&mut counts.unsent)));
    }

    /// Takes the send time of the finished round, and the number of its commits plus those now pending.
    fn take_ended(&self) -> Option<(Instant, usize)> {
        let mut counts = self.0.lock();
        let (began, commits) = counts.sent.take()?;
        Some((began, commits + counts.unsent))
    }

    /// Waits up to `limit` for `wanted` unsent commits. Returns how many there are.
    fn gather(&self, wanted: usize, limit: Duration) -> usize {
        let (leader, mut counts) = (Parker::new(), self.0.lock());
        if counts.unsent < wanted {
            counts.gatherer = Some((wanted, leader.clone()));
            drop(counts);
            leader.park(limit);
            counts = self.0.lock();
            counts.gatherer = None;
        }
        counts.unsent
    }

    /// Waits for `wanted` unsent commits for as long as each `gap` brings another, and at most for `LIMIT_MAX`.
    fn gather_while_arriving(&self, wanted: usize, gap: Duration) {
        let (until, mut seen) = (Instant::now() + LIMIT_MAX, self.0.lock().unsent);
        while seen < wanted {
            let unsent = self.gather(wanted, gap.min(until - Instant::now()));
            if std::mem::replace(&mut seen, unsent) == unsent {
                return;
            }
        }
    }
}

impl ClusterVolume {
    /// Directs a new volume's group commits to remote storage nodes.
    pub fn set_remote(&mut self, remote: Arc<dyn RemoteNodes>) {
        (self.remote, self.lead) = (Some(remote), Mutex::new(CommitDelay::patient()));
    }

    /// Reports whether the machine's CPUs are the bottleneck, which calls for larger rounds.
    pub(crate) fn note_saturation(&self, is_saturated: bool) {
        self.commits.0.lock().is_saturated = is_saturated;
    }

    /// Whether a round waits for its quorum.
    pub(super) fn is_round_in_flight(&self) -> bool {
        self.vdl().0 < self.in_flight.load(Ordering::Acquire)
    }

    /// Sends every pending batch, unless a round is in flight. The caller holds the leader lock.
    pub(super) fn send_round(&self, remote: &dyn RemoteNodes) -> bool {
        let mut writer = self.writer.lock();
        if self.is_round_in_flight() {
            return false;
        }
        let batches: Vec<_> = std::iter::from_fn(|| writer.poll_send()).collect();
        let numbered = writer.last_assigned_lsn();
        self.meter.sent(&batches, numbered);
        self.polled.fetch_max(numbered.0, Ordering::AcqRel);
        self.in_flight.store(numbered.0, Ordering::Release);
        if !batches.is_empty() {
            self.commits.note_sent();
        }
        let addressed = batches.into_iter().map(|batch| {
            let recipients = writer.recipients(batch.pg);
            (batch, recipients)
        });
        let addressed: Vec<_> = addressed.collect();
        drop(writer);
        let has_any = !addressed.is_empty();
        if has_any {
            remote.send(addressed);
        }
        has_any
    }

    /// Applies acknowledgements whose senders the caller has validated. Returns whether the VDL has advanced.
    pub(crate) fn acknowledge_remote(&self, acks: &[Ack]) -> bool {
        self.count(acks.iter().copied())
    }

    /// Ends a round after the VDL has advanced: applies the commit delay, then calls [`Self::send_next`].
    pub(crate) fn end_round(&self) {
        if let Some(mut lead) = self.lead.try_lock()
            && !self.is_round_in_flight()
            && let Some((began, commits)) = self.commits.take_ended()
        {
            let now = Instant::now();
            lead.after(began, now, commits);
            let is_saturated = self.commits.0.lock().is_saturated;
            if let Some((wanted, gap)) = lead.before_when_saturated().filter(|_| is_saturated) {
                self.waiters.advance(self.vdl(), false);
                self.commits.gather_while_arriving(wanted, gap);
            } else if let Some((wanted, limit)) = lead.before(now) {
                self.waiters.advance(self.vdl(), false);
                lead.record_arrivals(self.commits.gather(wanted, limit));
            }
        }
        self.send_next();
    }

    /// Sends the next round if there is one, and wakes the commits that are durable.
    pub(crate) fn send_next(&self) {
        match self.last_assigned_lsn().0 > self.polled.load(Ordering::Acquire) {
            true => self.flush_pending(),
            false => self.pass_leadership(),
        }
    }
}
