//! The queue of copies that are filled a chunk at a time. Groups with the fewest healthy copies go first, and a repair
//! that has failed waits and then asks another source.
//!
//! The driver takes [`RepairQueue::next`], lets each task [`RepairTask::revise`] itself, moves one chunk, and reports
//! the result with [`RepairTask::end_step`] and [`RepairQueue::put_back`]. Times are counted from any one moment.

use std::collections::VecDeque;
use std::time::Duration;

use aurora_control::repair::{BackOff, CONCURRENT_REPAIRS_MAX, next_source};
use aurora_control::sort_by_urgency;
use aurora_page::{Lsn, inject_bug, skip_if_bug};
use aurora_proto::{Job, NodeId};
use aurora_redo::PgId;

use crate::group::{Group, by_pages};

/// A job, and the driver's record `P` of how far it is.
#[derive(Clone, Debug)]
pub struct RepairTask<P> {
    /// What is copied, and the source of the next chunk.
    pub job: Job,
    /// `None` if the job must start from its beginning.
    pub progress: Option<P>,
    back_off: BackOff,
}

/// Whether a task moves a chunk now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It does.
    Go,
    /// It is not wanted any more.
    Over,
    /// It has failed for this reason.
    Failed(&'static str),
}

/// What became of the chunk of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chunk {
    /// It has arrived, and others follow.
    More,
    /// It has completed the copy.
    Last,
    /// It has not arrived.
    Failed,
    /// The receiver's disk is full.
    NoRoom,
}

/// What a step has left of a task.
#[derive(Debug)]
pub enum Stepped<P> {
    /// Nothing.
    Over,
    /// It keeps its place.
    GoesOn(RepairTask<P>),
    /// It waits behind the others.
    Failed(RepairTask<P>),
}

impl<P> RepairTask<P> {
    /// How often it has failed.
    pub fn failures(&self) -> u32 {
        self.back_off.failures()
    }

    /// Whether its wait after a failure is over.
    pub fn is_ready(&self, now: Duration) -> bool {
        inject_bug!(FailedRepairForgotten => return self.failures() == 0);
        self.back_off.is_ready(now)
    }

    /// Adapts the job to what has happened since its last step. `floor` is the GC horizon.
    pub fn revise(&mut self, group: &Group, floor: Lsn, now: Duration) -> Verdict {
        let (job, tails) = (self.job, group.tails);
        // A node that was lost is filled from the beginning once it is rebuilt.
        let Some(target) = group.copy(job.to).filter(|copy| copy.has_log) else {
            return Verdict::Over;
        };
        if !target.acknowledges {
            self.on_failure(&[], now);
            return Verdict::Failed("it is unreachable");
        }
        if !by_pages(&job, tails) && job.after < floor && !tails.contains(job.from) {
            // The records may have been collected. Gossip finds out who has kept them for a log-only copy.
            if tails.contains(job.to) {
                return Verdict::Over;
            }
            (self.job.pages, self.progress) = (true, None);
        }
        if is_moot(&self.job, group) {
            return Verdict::Over;
        }
        if job.pages {
            // The job may have counted on a full copy that is not filled yet.
            self.job.upto = job.upto.min(group.passed_by(job.to));
        }
        let sources = group.sources(&self.job, floor);
        if sources.is_empty() {
            self.on_failure(&[], now);
            return Verdict::Failed("no other copy has all the missing records");
        }
        // A source that was rebuilt meanwhile would pass its part off as everything.
        if !sources.contains(&job.from) {
            self.job.from = next_source(job.from, &sources);
        }
        Verdict::Go
    }

    /// Ends a step that [`RepairTask::revise`] has allowed. The sources take turns, unless one of them has failed.
    pub fn end_step(mut self, chunk: Chunk, sources: &[NodeId], now: Duration) -> Stepped<P> {
        match chunk {
            Chunk::Last => return Stepped::Over,
            Chunk::More => {
                if self.failures() == 0 {
                    self.job.from = next_source(self.job.from, sources);
                }
                return Stepped::GoesOn(self);
            }
            Chunk::Failed => self.on_failure(sources, now),
            // Another source would not help.
            Chunk::NoRoom => self.on_failure(&[], now),
        }
        Stepped::Failed(self)
    }

    /// A step has failed. The task waits, and then asks the next of `sources`, if there is another one.
    fn on_failure(&mut self, sources: &[NodeId], now: Duration) {
        let next = self.back_off.failed(self.job.from, sources, now);
        inject_bug!(FailedSourceKept => return);
        if std::mem::replace(&mut self.job.from, next) != next {
            self.progress = None;
        }
    }
}

/// Whether a job can bring nothing. It must end then, because gossip leaves its copy alone.
fn is_moot(job: &Job, group: &Group) -> bool {
    let is_left_to_tails = group.is_left_to_tails(job);
    inject_bug!(LostSourceAwaited => let is_left_to_tails = false);
    let skips = job.pages && group.tails.contains(job.to);
    is_left_to_tails || skips && job.upto.min(group.passed_by(job.to)) <= job.after
}

/// See the module.
#[derive(Clone, Debug)]
pub struct RepairQueue<P> {
    tasks: VecDeque<RepairTask<P>>,
}

impl<P: Clone> RepairQueue<P> {
    /// A queue of these jobs, in their order.
    pub fn new(jobs: Vec<Job>) -> RepairQueue<P> {
        let task = |job| RepairTask {
            job,
            progress: None,
            back_off: BackOff::default(),
        };
        let tasks = jobs.into_iter().map(task).collect();
        RepairQueue { tasks }
    }

    /// Its tasks, in their order.
    pub fn tasks(&self) -> impl ExactSizeIterator<Item = &RepairTask<P>> {
        self.tasks.iter()
    }

    /// Whether a copy has a task.
    pub fn has(&self, pg: PgId, node: NodeId) -> bool {
        (self.tasks()).any(|task| (task.job.pg, task.job.to) == (pg, node))
    }

    /// Adds jobs, drops the tasks that can bring nothing, and sorts all by need.
    pub fn add(&mut self, jobs: Vec<Job>, group: impl Fn(PgId) -> Group) {
        let all = self.tasks.drain(..).chain(RepairQueue::new(jobs).tasks);
        let rate = |task: RepairTask<P>| {
            let group = group(task.job.pg);
            (!is_moot(&task.job, &group)).then(|| (group.healthy(), task))
        };
        let mut rated: Vec<_> = all.filter_map(rate).collect();
        skip_if_bug!(
            RepairsUnordered,
            sort_by_urgency(&mut rated, |(healthy, _)| *healthy)
        );
        self.tasks = rated.into_iter().map(|(_, task)| task).collect();
    }

    /// Drops the tasks whose jobs are not wanted.
    pub fn retain(&mut self, is_wanted: impl Fn(&Job) -> bool) {
        self.tasks.retain(|task| is_wanted(&task.job));
    }

    /// Counts the failures of every task from none. A wait that has begun goes on.
    pub fn forget_failures(&mut self) {
        (self.tasks.iter_mut()).for_each(|task| task.back_off.forget_failures());
    }

    /// Lets every task start at once, as if it had never failed.
    pub fn end_back_offs(&mut self) {
        (self.tasks.iter_mut()).for_each(|task| task.back_off = BackOff::default());
    }

    /// The tasks that step next, with their places: the first that are ready, as far as they can run in parallel.
    pub fn next(
        &self,
        now: Duration,
        is_parallel: impl Fn(&RepairTask<P>) -> bool,
    ) -> Vec<(usize, RepairTask<P>)> {
        let (mut next, at_once) = (Vec::<(usize, RepairTask<P>)>::new(), CONCURRENT_REPAIRS_MAX);
        inject_bug!(RepairsOneByOne => let at_once = 1);
        let ready = self.tasks().enumerate().filter(|(_, it)| it.is_ready(now));
        for (place, task) in ready.take(at_once) {
            let goes_with = |(_, other): &(usize, RepairTask<P>)| {
                let is_same = (other.job.to, other.job.pg) == (task.job.to, task.job.pg);
                !is_same && is_parallel(other) && is_parallel(task)
            };
            if next.iter().all(goes_with) {
                next.push((place, task.clone()));
            }
        }
        next
    }

    /// Takes the results of [`RepairQueue::next`], by ascending place. The queue must not have changed meanwhile.
    pub fn put_back(&mut self, results: Vec<(usize, Stepped<P>)>) {
        for (place, stepped) in results.into_iter().rev() {
            match (self.tasks.remove(place), stepped) {
                (None, _) | (_, Stepped::Over) => {}
                (_, Stepped::GoesOn(task)) => self.tasks.insert(place, task),
                (_, Stepped::Failed(task)) => self.tasks.push_back(task),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use aurora_control::repair::{BACK_OFF, BACK_OFF_MAX};

    use super::*;

    fn job(pg: u32, pages: bool) -> Job {
        Job {
            pg: PgId(pg),
            from: NodeId(5),
            to: NodeId(0),
            after: Lsn(1),
            upto: Lsn(9),
            pages,
        }
    }

    #[test]
    fn the_first_copies_get_their_pages_in_parallel_and_records_alone() {
        let places = |jobs: &[Job]| -> Vec<usize> {
            let next =
                RepairQueue::<()>::new(jobs.to_vec()).next(Duration::ZERO, |it| it.job.pages);
            next.iter().map(|(place, _)| *place).collect()
        };
        assert_eq!(
            places(&[0, 1, 2, 3, 4].map(|pg| job(pg, true))),
            [0, 1, 2, 3]
        );
        assert_eq!(places(&[0, 0, 1].map(|pg| job(pg, true))), [0, 2]);
        assert_eq!(places(&[job(0, false), job(1, true)]), [0]);
        assert_eq!(places(&[job(0, true), job(1, false), job(2, true)]), [0, 2]);
    }

    #[test]
    fn what_failed_waits_longer_each_time_and_asks_another_source() {
        let (mut queue, now) = (
            RepairQueue::<()>::new(vec![job(0, true)]),
            Duration::from_secs(7),
        );
        let task = &mut queue.tasks[0];
        assert!(task.is_ready(now));
        let asked = [(); 4].map(|()| {
            task.on_failure(&[2, 4, 5].map(NodeId), now);
            task.job.from.0
        });
        assert_eq!(asked, [2, 4, 5, 2]);
        assert!(!task.is_ready(now + BACK_OFF * 7) && task.is_ready(now + BACK_OFF * 8));
        (0..40).for_each(|_| task.on_failure(&[], now));
        assert_eq!(task.job.from, NodeId(2), "there is no other");
        assert!(task.is_ready(now + BACK_OFF_MAX) && !task.is_ready(now));
        queue.end_back_offs();
        assert!(queue.tasks[0].is_ready(now));
    }
}
