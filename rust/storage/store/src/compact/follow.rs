//! Follows another node's merge of equal layers: writes its output instead of computing the same bytes again.
//!
//! The follower trusts the leader only for the merging and encoding. Whether data is obsolete depends on each node's
//! other layers, so the follower checks everything that the leader has dropped. If it still needs any of that, or
//! misses a step, it discards its output and later merges by itself.

use std::sync::Arc;

use aurora_page::{inject_bug, mark};
use aurora_redo::Record;

use crate::compact::shared::{MergeStep, Outcome, SharedWork};
use crate::error::StoreError;
use crate::layer::iter::key_of;
use crate::layer::{CopyWriter, Layer};
use crate::node::NodeStore;
use crate::node::jobs::{Background, Dropped, FollowJob, Job, MergeKey, Offer};
use crate::types::Roots;

impl MergeKey {
    /// `None` if a layer was written before the node was opened, because its digest is not stored.
    pub(super) fn of(inputs: &[Arc<Layer>], roots: &Roots) -> Result<Option<MergeKey>, StoreError> {
        let mut digests = Vec::with_capacity(inputs.len());
        for layer in inputs {
            digests.extend(layer.meta()?.digest);
        }
        let floor = roots.floor;
        Ok((digests.len() == inputs.len()).then_some(MergeKey { digests, floor }))
    }
}

impl Offer {
    /// Leaves the result of the step that has just ended to the other nodes.
    pub(super) fn publish(&mut self, shared: &SharedWork, used: u64, outcome: Outcome) {
        shared.add_step(MergeStep {
            key: self.key.clone(),
            index: self.steps,
            used,
            bytes: std::mem::take(&mut *self.output.lock()),
            dropped: std::mem::take(&mut self.dropped),
            outcome,
        });
        self.steps += 1;
    }
}

impl NodeStore {
    pub(super) fn follow_job(
        &self,
        inputs: Vec<Arc<Layer>>,
        roots: Roots,
        leader: Arc<MergeKey>,
    ) -> Result<Job, StoreError> {
        Ok(Job::Follow(Box::new(FollowJob {
            inputs,
            writer: CopyWriter::create(&self.map.dir, self.map.number())?,
            roots,
            leader,
            steps: 0,
        })))
    }

    /// Writes all that the leader has produced in this round, and returns the budget to charge. Puts the job back
    /// unless it has ended.
    pub(super) fn step_follow(
        &self,
        mut job: Box<FollowJob>,
        background: &mut Background,
        budget: u64,
        shared: Option<&SharedWork>,
    ) -> Result<u64, StoreError> {
        let steps = shared.map_or_else(Vec::new, |shared| shared.steps_of(&job.leader));
        let (mut used, mut written, mut outcome) = (0, 0, Outcome::Continues);
        let (mut can_follow, taken) = (!steps.is_empty(), job.steps);
        for step in steps.iter().filter(|step| step.index >= taken) {
            inject_bug!(MergeStepMissed => job.steps = step.index);
            can_follow = step.index == job.steps && self.may_drop(&step.dropped, &job.roots)?;
            if !can_follow {
                break;
            }
            job.writer.append(&step.bytes)?;
            job.steps += 1;
            (used, written) = (used + step.used, written + step.bytes.len() as u64);
            outcome = step.outcome.clone();
        }
        match outcome {
            // Lead the next merge, or a leader whose disk keeps failing would hold up this node forever.
            _ if !can_follow => {
                mark!("a node stops following a merge", self.identity().node);
                background.must_lead = true;
            }
            Outcome::Continues => {
                mark!("a node has copied a part of a merge", self.identity().node);
                // Nothing more arrives in this round.
                used = used.max(budget);
                background.job = Job::Follow(job);
            }
            Outcome::Empty => self.replace(&job.inputs, None)?,
            Outcome::Written(footer, meta) => {
                let replaced = job.inputs.iter().map(|input| input.layer).collect();
                let layer = job.writer.finish(footer, meta, replaced)?;
                self.replace(&job.inputs, Some(layer))?;
                mark!("a node has copied a whole merge", self.identity().node);
            }
        }
        if let Some(shared) = shared {
            shared.note_saved(used.saturating_sub(written));
        }
        Ok(used)
    }

    /// Whether this node would have dropped the same data.
    fn may_drop(&self, dropped: &Dropped, roots: &Roots) -> Result<bool, StoreError> {
        let set = self.covering();
        for (group, kept) in &dropped.groups {
            let mut needed: Vec<&Record> = group.iter().collect();
            self.keep_needed(&set, group[0].page, &mut needed, roots)?;
            let is_kept = |record: &&Record| kept.binary_search(&key_of(record)).is_ok();
            if !needed.iter().all(is_kept) {
                return Ok(false);
            }
        }
        for image in &dropped.images {
            if self.image_needed(&set, image, roots)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
