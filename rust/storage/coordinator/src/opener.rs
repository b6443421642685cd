//! Drives [`Recovery`] with messages, which are repeated until they are answered.
//!
//! The caller writes the manifests: `recovering()` before [`Opener::new`], and `opened()` after [`Progress::Ready`].

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::iter::once;
use std::sync::Arc;

use aurora_node::{Pages, ToNode};
use aurora_page::{Lsn, inject_bug};
use aurora_proto::{
    Ack, Inventory, Job, Manifest, NodeId, NodeSet, Plan, Recovery, RecoveryError, Replacement,
};
use aurora_redo::{PgBatch, PgId};

use crate::Send;

/// A log-only copy may skip only what so many full copies have. It would otherwise stand in a quorum for too few.
pub(crate) const FULL_COPIES_MIN: usize = 2;
/// A job is requested at least so often before its attempt has stalled.
const REQUESTS_MIN: u64 = 8;

/// How long a recovery waits, in microseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Patience {
    /// For more copies, once a read quorum has answered the fence.
    pub(crate) stragglers_us: u64,
    /// For the jobs of its plan.
    pub(crate) copying_us: u64,
}

/// How a recovery treats nodes that may have lost the ends of their logs. Times are in microseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Caution {
    /// How long it waits for [`Plan::possibly_ahead`]. Then it goes on without those nodes.
    pub crashed_us: u64,
    /// The nodes that it does not wait for in that way, because the driver has done so, or knows that they are empty.
    pub given_up: NodeSet,
    /// How long it waits for any absent node once the answers prove a loss. Then it fails. With `None` it accepts the
    /// loss.
    pub damaged_us: Option<u64>,
    /// See [`Recovery::closed_at`].
    pub closed_at: Option<Lsn>,
}

/// What a tick led to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// Answers are outstanding.
    Waiting,
    /// [`Opener::plan`] has just been made.
    Planned,
    /// A write quorum has everything, so the volume may be opened.
    Ready,
    /// The jobs take too long. A recovery with the next epoch may find other copies.
    Stalled,
}

#[derive(Debug)]
enum Phase {
    Fencing(Recovery),
    Copying(Plan),
}

/// One attempt to recover a volume.
#[derive(Debug)]
pub struct Opener {
    phase: Phase,
    since_us: u64,
    patience: Patience,
    caution: Caution,
    epoch: u64,
    tails: NodeSet,
    /// The GC horizon. Full copies may have dropped the records below it.
    floor: Lsn,
    incarnations: BTreeMap<NodeId, u64>,
    /// How far the targets of jobs have come.
    copied: BTreeMap<(PgId, NodeId), Lsn>,
    /// The last request of each job, by its group, its target and its end.
    requests: BTreeMap<(PgId, NodeId, Lsn), Request>,
}

/// The request for a part of a job. A source reads and sends megabytes for each, so repeats at a fixed rate would pile
/// up at a slow one until it gets nothing done.
#[derive(Debug)]
struct Request {
    after: Lsn,
    sent_us: u64,
    pause_us: u64,
    /// Each repeat goes to the next source, because the last one may be unable to read.
    repeats: usize,
}

impl Request {
    fn new(after: Lsn, now_us: u64) -> Request {
        Request {
            after,
            sent_us: now_us,
            pause_us: 0,
            repeats: 0,
        }
    }

    /// Whether the part above `after` is requested now. The pause doubles with each repeat, and halves with each new
    /// part.
    fn is_due(&mut self, after: Lsn, now_us: u64, pause_us_max: u64) -> bool {
        let waited_us = now_us - self.sent_us;
        self.pause_us = match after == self.after {
            true if waited_us < self.pause_us => return false,
            true => (2 * waited_us).min(pause_us_max),
            false => self.pause_us / 2,
        };
        self.repeats += usize::from(after == self.after);
        (self.after, self.sent_us) = (after, now_us);
        true
    }
}

impl Opener {
    /// Begins under the epoch of a manifest in the state `Recovering`. `replace` names the nodes that were rebuilt.
    pub(crate) fn new(
        recovering: &Manifest,
        replace: &[Replacement],
        patience: Patience,
        now_us: u64,
    ) -> Result<Opener, RecoveryError> {
        inject_bug!(LostCopyNotNoticed => let replace = &[][..]);
        let rebuilt = replace.iter().map(|replacement| &replacement.with);
        let nodes = recovering.nodes.iter().chain(rebuilt);
        Ok(Opener {
            phase: Phase::Fencing(Recovery::new(recovering, replace)?),
            since_us: now_us,
            patience,
            caution: Caution::default(),
            epoch: recovering.epoch,
            tails: recovering.tails(),
            floor: recovering.collection_floor,
            incarnations: nodes.map(|info| (info.id, info.incarnation)).collect(),
            copied: BTreeMap::new(),
            requests: BTreeMap::new(),
        })
    }

    /// See [`Recovery::accept_loss`].
    pub fn accept_loss(&mut self) {
        if let Phase::Fencing(recovery) = &mut self.phase {
            recovery.accept_loss();
        }
    }

    /// Sets its caution. By default it has none.
    pub(crate) fn beware(&mut self, caution: Caution) {
        self.caution = caution;
        if let (Phase::Fencing(recovery), Some(vdl)) = (&mut self.phase, caution.closed_at) {
            recovery.closed_at(vdl);
        }
    }

    /// See [`Recovery::on_crash_reported`]. Call it before the node's inventory is passed on.
    pub fn on_crash_reported(&mut self, node: NodeId) {
        if let Phase::Fencing(recovery) = &mut self.phase {
            recovery.on_crash_reported(node);
        }
    }

    /// Its epoch.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// What happened to the volume, once that is decided.
    pub fn plan(&self) -> Option<&Plan> {
        match &self.phase {
            Phase::Fencing(_) => None,
            Phase::Copying(plan) => Some(plan),
        }
    }

    /// The copies that have not answered the fence.
    pub fn unfenced(&self) -> Vec<(PgId, NodeId)> {
        match &self.phase {
            Phase::Fencing(recovery) => recovery.fences().collect(),
            Phase::Copying(_) => Vec::new(),
        }
    }

    /// Whether answers of this incarnation of a node count [20].
    pub fn counts(&self, node: NodeId, incarnation: u64) -> bool {
        self.incarnations.get(&node) == Some(&incarnation)
    }

    /// Adds what is unanswered to `sends`, and takes the next step if it can.
    ///
    /// # Errors
    /// [`RecoveryError::Hole`] or [`RecoveryError::MissingCommit`] if more is lost than the quorum tolerates.
    pub(crate) fn tick(
        &mut self,
        now_us: u64,
        sends: &mut Vec<Send>,
    ) -> Result<Progress, RecoveryError> {
        let waited_us = now_us - self.since_us;
        match &self.phase {
            Phase::Fencing(recovery) => {
                let before = sends.len();
                sends.extend(self.fences(recovery));
                let is_patient = waited_us <= self.patience.stragglers_us || !recovery.is_fenced();
                if sends.len() > before && is_patient {
                    return Ok(Progress::Waiting);
                }
                let Some(plan) = self.try_plan(recovery, waited_us)? else {
                    return Ok(Progress::Waiting);
                };
                (self.phase, self.since_us) = (Phase::Copying(plan), now_us);
                Ok(Progress::Planned)
            }
            Phase::Copying(plan) if plan.ready() => Ok(Progress::Ready),
            Phase::Copying(plan) => {
                let parts = plan.open_jobs().filter_map(|job| self.next_part(plan, job));
                let parts = without_later_pages(parts.collect());
                let pause_us_max = self.patience.copying_us / REQUESTS_MIN;
                for job in parts {
                    let repeats = match self.requests.entry((job.pg, job.to, job.upto)) {
                        Entry::Vacant(place) => {
                            place.insert(Request::new(job.after, now_us)).repeats
                        }
                        Entry::Occupied(mut request) => {
                            if !request.get_mut().is_due(job.after, now_us, pause_us_max) {
                                continue;
                            }
                            request.get().repeats
                        }
                    };
                    sends.push(self.request(plan, job, repeats));
                }
                Ok(match waited_us > self.patience.copying_us {
                    true => Progress::Stalled,
                    false => Progress::Waiting,
                })
            }
        }
    }

    fn fences<'a>(&'a self, recovery: &'a Recovery) -> impl Iterator<Item = Send> + 'a {
        let history = recovery.history();
        recovery.fences().filter_map(move |(pg, node)| {
            let fence = ToNode::Fence {
                pg,
                epoch: self.epoch,
                history: Arc::clone(&history),
                incarnation: *self.incarnations.get(&node)?,
                recalled: recovery.recalled(node),
            };
            Some((node, fence))
        })
    }

    fn try_plan(&self, recovery: &Recovery, waited_us: u64) -> Result<Option<Plan>, RecoveryError> {
        let awaits_full = |of: PgId| {
            let mut open = recovery.fences();
            !self.tails.is_empty() && open.any(|(pg, node)| pg == of && !self.tails.contains(node))
        };
        let missing: NodeSet = recovery.fences().map(|(_, node)| node).collect();
        let Caution {
            crashed_us,
            given_up,
            damaged_us,
            ..
        } = self.caution;
        inject_bug!(CrashedNodesTrusted => let crashed_us = 0);
        let awaited = missing.difference(given_up);
        let is_unsure = |plan: &Plan| !plan.possibly_ahead().intersection(awaited).is_empty();
        let planned = recovery
            .plan()
            .and_then(|plan| match plan.missing_commit() {
                Some(lsn) if damaged_us.is_some() => {
                    Err(RecoveryError::MissingCommit { lsn, missing })
                }
                _ => Ok(plan),
            });
        match planned {
            Ok(plan) if waited_us < crashed_us && is_unsure(&plan) => Ok(None),
            Ok(plan) if !plan.can_open() => Ok(None),
            Ok(plan) => Ok(Some(plan)),
            Err(RecoveryError::NotEnough { .. }) => Ok(None),
            // Log-only copies and a full copy that is being filled are a read quorum without pages.
            Err(RecoveryError::Hole { pg, .. }) if awaits_full(pg) => Ok(None),
            Err(RecoveryError::Hole { .. } | RecoveryError::MissingCommit { .. })
                if !missing.is_empty() && Some(waited_us) < damaged_us =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// What is left of a job, if it can go on now.
    fn next_part(&self, plan: &Plan, job: &Job) -> Option<Job> {
        let copied = self.copied.get(&(job.pg, job.to)).copied();
        if copied >= Some(job.upto) || self.is_skip(job) && !self.may_skip(plan, job) {
            return None;
        }
        let after = copied
            .filter(|_| !job.pages)
            .unwrap_or_default()
            .max(job.after);
        // An empty full copy gets pages, unless its source has none.
        let has_tail = self.tails.contains(job.to) || self.tails.contains(job.from);
        let pages = job.pages || after.is_none() && !has_tail;
        Some(Job {
            after,
            pages,
            ..*job
        })
    }

    /// A log-only copy takes no pages. It skips the range instead.
    fn is_skip(&self, job: &Job) -> bool {
        job.pages && self.tails.contains(job.to)
    }

    /// Whether enough full copies have a range, or all that can get it.
    fn may_skip(&self, plan: &Plan, job: &Job) -> bool {
        let full = plan.complete(job.pg).difference(self.tails);
        plan.may_skip_range(job)
            && (full.len() >= FULL_COPIES_MIN || plan.awaited_full(job.pg).is_empty())
    }

    /// The message that does a job, after so many have had no answer.
    fn request(&self, plan: &Plan, job: Job, repeats: usize) -> Send {
        let (epoch, resume) = (self.epoch, None);
        if self.is_skip(&job) {
            let batch = Arc::new(PgBatch {
                pg: job.pg,
                epoch,
                vdl: Lsn::NONE,
                records: Vec::new(),
            });
            let pages = Pages::default();
            return (job.to, ToNode::Replicate { job, batch, pages });
        }
        let can_give = |node: &NodeId| match self.tails.contains(*node) {
            true => !job.pages,
            false => job.pages || job.after >= self.floor,
        };
        let others = plan.complete(job.pg).without(job.from).without(job.to);
        let sources: Vec<_> = once(job.from)
            .chain(others.iter().filter(can_give))
            .collect();
        let from = sources[repeats % sources.len()];
        let job = Job { from, ..job };
        (from, ToNode::Give { job, epoch, resume })
    }

    /// Takes an answer to a fence. An answer to the fence of an earlier attempt is ignored.
    pub fn on_inventory(
        &mut self,
        inventory: Inventory,
        released: Option<Lsn>,
    ) -> Result<(), RecoveryError> {
        let Phase::Fencing(recovery) = &mut self.phase else {
            return Ok(());
        };
        if inventory.epoch != self.epoch {
            return Ok(());
        }
        if let Some(upto) = released {
            recovery.on_released(inventory.pg, inventory.node, upto);
        }
        recovery.on_inventory(inventory)
    }

    /// Takes the acknowledgement of a job's target.
    pub fn on_ack(&mut self, ack: &Ack) {
        if let Phase::Copying(plan) = &mut self.phase
            && ack.epoch == self.epoch
        {
            plan.on_ack(ack);
            let copied = self.copied.entry((ack.pg, ack.node)).or_default();
            *copied = ack.scl.max(*copied);
        }
    }
}

/// The jobs of one copy build on each other, and it takes one transfer of pages at a time: that of its oldest range.
fn without_later_pages(mut jobs: Vec<Job>) -> Vec<Job> {
    let mut oldest = BTreeMap::new();
    for job in jobs.iter().filter(|job| job.pages) {
        let after = oldest.entry((job.pg, job.to)).or_insert(job.after);
        *after = job.after.min(*after);
    }
    jobs.retain(|job| !job.pages || oldest.get(&(job.pg, job.to)) == Some(&job.after));
    jobs
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A request came every 50 ms. A source that needed longer for one fell further behind with each, and was silent.
    #[test]
    fn a_slow_source_is_not_buried_in_repeated_requests() {
        let mut request = Request::new(Lsn(0), 0);
        // It takes a second for each request, in their order.
        let (mut queue, mut copied) = (std::collections::VecDeque::new(), 0);
        for now_us in (0..60_000_000).step_by(50_000) {
            if request.is_due(Lsn(copied), now_us, 4_000_000) {
                queue.push_back(copied);
            }
            if now_us % 1_000_000 == 950_000 {
                copied = copied.max(queue.pop_front().map_or(0, |part| part + 1));
            }
        }
        assert!(copied >= 25 && queue.len() <= 3, "{copied} {queue:?}");
    }
}
