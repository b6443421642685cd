//! Runs the repair queue. Several copies are repaired concurrently, one chunk at a time, so that other
//! maintenance gets its turn. A failed repair continues from another source.

use std::sync::Arc;
use std::time::Instant;

use aurora_control::repair::{AT_ONCE_MAX, BackOff, next_source};
use aurora_proto::{Job, NodeId, NodeSet, Volume};

use crate::error::Error;
use crate::io::parallel::parallel_map;
use crate::node::Node;
use crate::repair::Repair;
use crate::repair::hydrate::{Progress, by_pages, hydration};
use crate::repair::node_rebuild::failure;
use crate::storage::TICK;

/// What a step leaves of a repair.
enum Outcome {
    /// It is done, or not wanted any more.
    Over,
    GoesOn(RepairTask),
    /// It waits, behind the others.
    Failed(RepairTask, Error),
}

/// A job and how far it is.
#[derive(Clone)]
pub(crate) struct RepairTask {
    pub(crate) job: Job,
    progress: Option<Progress>,
    back_off: BackOff,
    /// The times of `back_off` are since this moment.
    made: Instant,
}

impl RepairTask {
    pub(crate) fn new(job: Job) -> RepairTask {
        RepairTask {
            job,
            progress: None,
            back_off: BackOff::default(),
            made: Instant::now(),
        }
    }

    fn is_ready(&self, now: Instant) -> bool {
        self.back_off.is_ready(now.duration_since(self.made))
    }

    /// It is tried at once, as if it had never failed.
    pub(crate) fn reset_back_off(&mut self) {
        self.back_off = BackOff::default();
    }

    /// Whether its next step may go beside those of other copies. One that ends a repair writes the states of all copies of its node,
    /// and one of records its log.
    fn moves_pages(&self, tails: NodeSet) -> bool {
        match &self.progress {
            Some(progress) => progress.moves_pages(),
            None => by_pages(&self.job, tails) && !tails.contains(self.job.to),
        }
    }

    /// Goes on with the next of these sources.
    fn turn(&mut self, sources: &[NodeId]) {
        self.job.from = next_source(self.job.from, sources);
    }

    /// It waits, and begins again from the next of these sources; where there is none, it goes on with the one that it has.
    fn failed(&mut self, sources: &[NodeId], now: Instant) {
        let (from, now) = (self.job.from, now.duration_since(self.made));
        self.job.from = self.back_off.failed(from, sources, now);
        if self.job.from != from {
            self.progress = None;
        }
    }
}

impl Repair {
    /// Goes on with repairs until about `budget` bytes have been moved or a tick is over; gives the bytes. One of a group that has
    /// little takes no time, and there may be thousands.
    pub(crate) fn repair_some(&self, budget: u64) -> u64 {
        let begun = Instant::now();
        let mut moved = 0;
        while moved < budget && begun.elapsed() < TICK && !self.storage.is_closed() {
            let next = next_steps(self.jobs.lock().iter(), begun, self.volume.tails());
            if next.is_empty() {
                break;
            }
            let (bytes, failed) = self.repair_steps(&next);
            moved += bytes;
            failed
                .into_iter()
                .for_each(|error| self.storage.background.note(error));
        }
        moved
    }

    /// Does every repair that is pending, without waiting; an error when one has failed with as many sources as there are nodes.
    pub(crate) fn repair_pending(&self) -> Result<(), Error> {
        self.jobs
            .lock()
            .iter_mut()
            .for_each(|repair| repair.back_off.forget_failures());
        let attempts = self.volume.nodes().len() as u32;
        let first = || self.jobs.lock().front().cloned();
        while let Some(repair) = first() {
            self.storage.check_open()?;
            if let (_, Some(error)) = self.repair_steps(&[(0, repair)])
                && self
                    .jobs
                    .lock()
                    .iter()
                    .any(|repair| repair.back_off.failures() >= attempts)
            {
                return Err(error);
            }
            self.storage.prepare_and_flush();
        }
        Ok(())
    }

    /// Takes a step of each of these repairs, which stand at these ascending places of the list; gives the bytes moved, and a failure.
    /// The caller does the background's work, so nobody else changes the list.
    fn repair_steps(&self, repairs: &[(usize, RepairTask)]) -> (u64, Option<Error>) {
        let stepped = parallel_map("aurora-repair", repairs, |(_, repair)| {
            self.repair_step(repair.clone())
        });
        let (mut jobs, mut moved, mut failed) = (self.jobs.lock(), 0, None);
        for ((index, _), (outcome, bytes)) in repairs.iter().zip(stepped).rev() {
            moved += bytes;
            if jobs.remove(*index).is_none() {
                continue;
            }
            match outcome {
                Outcome::Over => {}
                Outcome::GoesOn(repair) => jobs.insert(*index, repair),
                Outcome::Failed(repair, error) => {
                    jobs.push_back(repair);
                    failed = Some(error);
                }
            }
        }
        (moved, failed)
    }

    /// Moves one chunk of a job; gives its bytes.
    fn repair_step(&self, repair: RepairTask) -> (Outcome, u64) {
        let Job { to, pg, .. } = repair.job;
        let Some(to) = self
            .volume
            .node(to)
            .filter(|node| node.has_log() && node.holds(pg))
        else {
            // A node that was lost since is made anew, and then filled from the beginning; or the group went to another one.
            return (Outcome::Over, 0);
        };
        let (outcome, bytes) = match self.revise(repair, &to) {
            Outcome::GoesOn(repair) => self.move_chunk(repair, &to),
            other => (other, 0),
        };
        to.note_repair(pg, matches!(outcome, Outcome::Failed(..)));
        (outcome, bytes)
    }

    /// A repair as it has to be after what has happened since its last step.
    fn revise(&self, mut repair: RepairTask, to: &Node) -> Outcome {
        let (job, volume) = (repair.job, &self.volume);
        let waits = |mut repair: RepairTask, why| {
            repair.failed(&[], Instant::now());
            Outcome::Failed(repair, failure(&to.dir, why))
        };
        if !to.acknowledges() {
            // A fault that was injected ends; then it goes on from where it was.
            return waits(repair, "an injected fault makes it unreachable");
        }
        let is_kept = volume.is_tail(job.from);
        if !by_pages(&job, volume.tails()) && job.after < self.storage.floor() && !is_kept {
            if volume.is_tail(job.to) {
                // It takes no pages: gossip finds who still has the records.
                return Outcome::Over;
            }
            // The records may have been collected since: it gets the pages, from the beginning.
            (repair.job.pages, repair.progress) = (true, None);
        }
        if job.pages && volume.is_tail(job.to) {
            // Whoever has made the job may have counted on a full copy that is not filled yet.
            repair.job.upto = job.upto.min(self.passed_by(to, job.pg));
            if repair.job.upto <= job.after {
                return Outcome::Over;
            }
            if repair.progress.is_none()
                && let Err(error) = self.storage.settle_full()
            {
                repair.failed(&[], Instant::now());
                return Outcome::Failed(repair, error);
            }
        }
        let sources = self.sources(&repair.job);
        if sources.is_empty() && self.is_left_to_tails(&repair.job) {
            return Outcome::Over;
        }
        if sources.is_empty() {
            return waits(repair, "no other copy has all the missing records");
        }
        if !sources.contains(&job.from) {
            // It has been made anew since, or was behind: what it has would pass for everything.
            repair.turn(&sources);
        }
        Outcome::GoesOn(repair)
    }

    fn move_chunk(&self, mut repair: RepairTask, to: &Node) -> (Outcome, u64) {
        let (job, volume) = (repair.job, &self.volume);
        let (nodes, devices) = (volume.nodes(), volume.devices());
        let hydration = {
            let meta = self.storage.meta.lock();
            hydration(&meta.manifest, &nodes, &devices, &job, volume.vdl(), false)
        };
        let stepped = hydration.and_then(|mut hydration| {
            hydration.last = volume.last_upto(job.pg, job.upto);
            let progress = repair.progress.get_or_insert_with(|| hydration.begin(&job));
            let before = progress.bytes;
            Ok((hydration.step(&job, progress)?, progress.bytes - before))
        });
        match stepped {
            Ok((Some(ack), bytes)) => {
                volume.acknowledge_one(to, ack);
                (Outcome::Over, bytes)
            }
            Ok((None, bytes)) => {
                self.rebuilds.moved(job.to, bytes);
                // Of several that have everything, each gives a part.
                if repair.back_off.failures() == 0 {
                    repair.turn(&self.sources(&job));
                }
                (Outcome::GoesOn(repair), bytes)
            }
            Err(error) => {
                let sources = match error {
                    // For a receiver without room, another source is no better.
                    Error::DiskFull { .. } => Vec::new(),
                    _ => self.sources(&job),
                };
                repair.failed(&sources, Instant::now());
                (Outcome::Failed(repair, error), 0)
            }
        }
    }

    /// Whether a full copy waits for pages that no other has any more, not even one that is mute for now. Tails may have the records,
    /// and gossip brings nothing to a copy that has a repair.
    fn is_left_to_tails(&self, job: &Job) -> bool {
        let tails = self.volume.tails();
        let wants_pages = by_pages(job, tails) && !tails.contains(job.to);
        let has_all = |node: &Arc<Node>| node.id() != job.to && node.has_upto(job.pg, job.upto);
        !tails.is_empty() && wants_pages && !self.storage.full().iter().any(has_all)
    }

    /// The nodes that have all of what a job brings.
    fn sources(&self, job: &Job) -> Vec<NodeId> {
        let has = |id: &NodeId| *id != job.to;
        let living = self.storage.living().into_iter();
        // Full copies may have collected records below the floor, and tails have no pages.
        let by_records = !by_pages(job, self.volume.tails());
        let collected = self.storage.has_tails() && by_records && job.after < self.storage.floor();
        let gives = |node: &Node| match self.volume.is_tail(node.id()) {
            true => by_records,
            false => !collected,
        };
        let living = living.filter(|node| gives(node));
        let complete = living.filter(|node| node.answers() && node.has_upto(job.pg, job.upto));
        complete.map(|node| node.id()).filter(has).collect()
    }
}

/// The repairs whose steps come next, with their places in the list: the first that are ready, as far as they can go side by side.
fn next_steps<'r>(
    repairs: impl Iterator<Item = &'r RepairTask>,
    now: Instant,
    tails: NodeSet,
) -> Vec<(usize, RepairTask)> {
    let mut next: Vec<(usize, RepairTask)> = Vec::new();
    let ready = repairs
        .enumerate()
        .filter(|(_, repair)| repair.is_ready(now));
    for (index, repair) in ready.take(AT_ONCE_MAX) {
        let goes_beside = |(_, other): &(usize, RepairTask)| {
            let is_same = (other.job.to, other.job.pg) == (repair.job.to, repair.job.pg);
            !is_same && other.moves_pages(tails) && repair.moves_pages(tails)
        };
        if next.iter().all(goes_beside) {
            next.push((index, repair.clone()));
        }
    }
    next
}

#[cfg(test)]
mod tests {
    use aurora_control::repair::{BACK_OFF, BACK_OFF_MAX};
    use aurora_page::Lsn;
    use aurora_redo::PgId;

    use super::*;

    #[test]
    fn the_first_copies_get_their_pages_side_by_side_and_records_alone() {
        let repair = |pg, pages| {
            RepairTask::new(Job {
                pg: PgId(pg),
                from: NodeId(5),
                to: NodeId(0),
                after: Lsn(1),
                upto: Lsn(9),
                pages,
            })
        };
        let places = |repairs: &[RepairTask]| -> Vec<usize> {
            let next = next_steps(repairs.iter(), Instant::now(), NodeSet::EMPTY);
            next.iter().map(|(place, _)| *place).collect()
        };
        assert_eq!(
            places(&[0, 1, 2, 3, 4].map(|pg| repair(pg, true))),
            [0, 1, 2, 3]
        );
        assert_eq!(places(&[0, 0, 1].map(|pg| repair(pg, true))), [0, 2]);
        assert_eq!(places(&[repair(0, false), repair(1, true)]), [0]);
        assert_eq!(
            places(&[repair(0, true), repair(1, false), repair(2, true)]),
            [0, 2]
        );
    }

    #[test]
    fn what_failed_waits_longer_each_time_and_asks_another_source() {
        let job = Job {
            pg: PgId(0),
            from: NodeId(5),
            to: NodeId(0),
            after: Lsn(0),
            upto: Lsn(9),
            pages: true,
        };
        let (mut repair, now) = (RepairTask::new(job), Instant::now());
        assert!(repair.is_ready(now));
        let sources = [NodeId(2), NodeId(4), NodeId(5)];
        let mut asked = Vec::new();
        for _ in 0..4 {
            repair.failed(&sources, now);
            asked.push(repair.job.from.0);
        }
        assert_eq!(asked, [2, 4, 5, 2]);
        assert!(!repair.is_ready(now + BACK_OFF * 7) && repair.is_ready(now + BACK_OFF * 8));
        (0..40).for_each(|_| repair.failed(&[], now));
        assert_eq!(repair.job.from, NodeId(2), "there is no other");
        assert!(repair.is_ready(now + BACK_OFF_MAX) && !repair.is_ready(now));
        repair.reset_back_off();
        assert!(repair.is_ready(now));
    }
}
