//! Drives [`Recovery`] with messages, which are repeated until they are answered.
//!
//! The caller writes the manifests: `recovering()` before [`Opener::new`], and `opened()` after [`Progress::Ready`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_node::{Pages, ToNode};
use aurora_page::Lsn;
use aurora_proto::{
    Ack, Inventory, Job, Manifest, NodeId, NodeSet, Plan, Recovery, RecoveryError, Replacement,
};
use aurora_redo::{PgBatch, PgId};

use crate::Send;

/// A job is requested at least so often before its attempt has stalled.
const REQUESTS_MIN: u64 = 8;

/// How long a recovery waits, in microseconds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Patience {
    /// For more copies, once a read quorum has answered the fence.
    pub stragglers_us: u64,
    /// For more copies, while those that have answered cannot become a write quorum.
    pub write_quorum_us: u64,
    /// For the jobs of its plan.
    pub copying_us: u64,
}

/// What a tick led to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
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
    epoch: u64,
    tails: NodeSet,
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
}

impl Request {
    /// Whether the part above `after` is requested now. The pause doubles with each repeat, and halves with each new part.
    fn is_due(&mut self, after: Lsn, now_us: u64, pause_us_max: u64) -> bool {
        let waited_us = now_us - self.sent_us;
        self.pause_us = match after == self.after {
            true if waited_us < self.pause_us => return false,
            true => (2 * waited_us).min(pause_us_max),
            false => self.pause_us / 2,
        };
        (self.after, self.sent_us) = (after, now_us);
        true
    }
}

impl Opener {
    /// Begins under the epoch of a manifest in the state `Recovering`. `replace` names the nodes that were rebuilt.
    pub fn new(
        recovering: &Manifest,
        replace: &[Replacement],
        patience: Patience,
        now_us: u64,
    ) -> Result<Opener, RecoveryError> {
        let rebuilt = replace.iter().map(|replacement| &replacement.with);
        let nodes = recovering.nodes.iter().chain(rebuilt);
        Ok(Opener {
            phase: Phase::Fencing(Recovery::new(recovering, replace)?),
            since_us: now_us,
            patience,
            epoch: recovering.epoch,
            tails: recovering.tails(),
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
    /// [`RecoveryError::Hole`] if more is lost than the quorum tolerates.
    pub fn tick(&mut self, now_us: u64, sends: &mut Vec<Send>) -> Result<Progress, RecoveryError> {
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
                // The jobs of one copy build on each other, and pages are too large to send more than once.
                let mut seen = BTreeSet::new();
                let jobs = plan.open_jobs();
                let due = jobs.filter(|job| seen.insert((job.pg, job.to)) || !job.pages);
                let starts: Vec<_> = due.filter_map(|job| self.start(plan, job)).collect();
                let pause_us_max = self.patience.copying_us / REQUESTS_MIN;
                for (
                    Job {
                        pg,
                        to,
                        after,
                        upto,
                        ..
                    },
                    send,
                ) in starts
                {
                    let first = Request {
                        after,
                        sent_us: now_us,
                        pause_us: 0,
                    };
                    let request = self.requests.entry((pg, to, upto)).or_insert(first);
                    sends.extend(request.is_due(after, now_us, pause_us_max).then_some(send));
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
        match recovery.plan() {
            Ok(plan) if waited_us < self.patience.write_quorum_us && !plan.can_open() => Ok(None),
            Ok(plan) => Ok(Some(plan)),
            Err(RecoveryError::NotEnough { .. }) => Ok(None),
            // Log-only copies and a full copy that is being filled are a read quorum without pages.
            Err(RecoveryError::Hole { pg, .. }) if awaits_full(pg) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The next part of a job, and the message that does it.
    fn start(&self, plan: &Plan, job: &Job) -> Option<(Job, Send)> {
        let (mut job, epoch, resume) = (*job, self.epoch, None);
        if !job.pages {
            let copied = self.copied.get(&(job.pg, job.to));
            let within = copied.filter(|scl| (job.after..job.upto).contains(scl));
            job.after = within.copied().unwrap_or(job.after);
        }
        if !(job.pages && self.tails.contains(job.to)) {
            return Some((job, (job.from, ToNode::Give { job, epoch, resume })));
        }
        // A log-only copy takes no pages. It skips the range once the full copies have it.
        let batch = Arc::new(PgBatch {
            pg: job.pg,
            epoch,
            vdl: Lsn::NONE,
            records: Vec::new(),
        });
        let pages = Pages::default();
        (plan.may_pass(&job)).then_some((job, (job.to, ToNode::Replicate { job, batch, pages })))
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A request came every 50 ms. A source that needed longer for one fell further behind with each, and was silent.
    #[test]
    fn a_slow_source_is_not_buried_in_repeated_requests() {
        let mut request = Request {
            after: Lsn(0),
            sent_us: 0,
            pause_us: 0,
        };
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
