//! Sends the requests of a scan over any link, as a [`Dispatch`] decides.

use std::ops::Range;
use std::time::Instant;

use aurora_coordinator::{Attempt, Dispatch, Pace, Task};
use aurora_os::error::Result;
use aurora_os::util::clock::micros;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_proto::NodeSet;
use aurora_scan::Job;
use aurora_volume::remote::work::Bytes;
use parking_lot::Mutex;

use crate::query::message::{Pages, ScanAnswer, ScanFault, ScanPlan, ScanReply, Select};

/// Where the storage nodes of a scan are, if not in this process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reach {
    /// In the owner's process, on this machine.
    Owner,
    /// On storage servers.
    Servers,
}

impl Reach {
    /// Encodes a job. Returns `None` if it is too large to send.
    pub(super) fn encode(self, job: &Job) -> Option<Select> {
        let bytes_max = match self {
            // The plan must fit in one message.
            Reach::Owner => 512 << 20,
            // A larger plan, such as one with the keys of a large join, would cost more to send than the pages.
            Reach::Servers => 4 << 20,
        };
        let encoded = job.encode().filter(|it| it.len() <= bytes_max)?;
        Some(Select::Job(Bytes(encoded)))
    }
}

/// An interrupt, and a callback that receives how many units a running request has started.
pub type Waiter<'w> = (Interrupt<'w>, &'w dyn Fn(u64));

/// Carries scan requests to other processes, which it numbers as nodes. Dropping it cancels the requests in flight.
pub trait ScanLink {
    /// Divides the units into tasks.
    fn tasks(&mut self, pages: &Pages) -> Vec<Task>;

    /// The nodes that can be asked now.
    fn reachable(&self) -> NodeSet {
        NodeSet::ALL
    }

    /// The nodes that are known to be slow.
    fn slow(&self) -> NodeSet {
        NodeSet::EMPTY
    }

    /// Whether another link will get the units that this one leaves unanswered.
    fn is_optional(&self) -> bool {
        false
    }

    /// Starts a request.
    fn send(&mut self, attempt: Attempt, plan: &ScanPlan, pages: Pages) -> Result<()>;

    /// Waits for an answer. Returns `None` after a short while, if a request could go to another node instead.
    fn receive(&mut self, waiter: Waiter<'_>) -> Result<Option<(Attempt, ScanAnswer)>>;
}

/// The requests for some pages of a scan.
pub(super) struct Requests<'r> {
    link: &'r mut dyn ScanLink,
    work: (&'r ScanPlan, &'r Pages),
    dispatch: Dispatch,
    pace: &'r Mutex<Pace>,
    begun: Instant,
}

impl<'r> Requests<'r> {
    /// Prepares the requests. `turn` advances the round-robin over the copies.
    pub(super) fn new(
        link: &'r mut dyn ScanLink,
        work: (&'r ScanPlan, &'r Pages),
        pace: &'r Mutex<Pace>,
        turn: usize,
    ) -> Requests<'r> {
        let mut tasks = link.tasks(work.1);
        tasks.iter_mut().for_each(|task| task.turn += turn);
        let mut known = pace.lock();
        known.slow = known.slow.union(link.slow());
        Requests {
            link,
            work,
            dispatch: Dispatch::new(tasks),
            pace,
            begun: Instant::now(),
        }
    }

    /// Returns the next reply that counts, and its units. `None` once no more will come.
    ///
    /// # Errors
    /// [`ScanFault::Unavailable`] if no copy answers for some units, unless the link is optional. A request's other
    /// faults.
    pub(super) fn next(
        &mut self,
        waiter: Waiter<'_>,
    ) -> Result<Option<(Range<usize>, ScanReply)>, ScanFault> {
        let (link, dispatch, (plan, pages)) = (&mut *self.link, &mut self.dispatch, self.work);
        let now_us = || micros(self.begun.elapsed());
        while !dispatch.is_done() {
            waiter.1(0);
            check_interrupt(waiter.0)?;
            let reachable = link.reachable();
            let due = dispatch.due(&mut self.pace.lock(), reachable, now_us());
            if dispatch.has_given_up() && !link.is_optional() {
                return Err(ScanFault::Unavailable);
            }
            for attempt in due {
                let pages = pages.slice(attempt.units.clone());
                link.send(attempt, plan, pages)?;
            }
            if dispatch.is_done() {
                break;
            }
            let (attempt, reply) = match link.receive(waiter)? {
                None => continue,
                Some((attempt, Err(ScanFault::Unavailable))) => (attempt, ScanReply::default()),
                Some((attempt, answer)) => (attempt, answer?),
            };
            let pace = &mut self.pace.lock();
            if let Some(units) = dispatch.on_answer(pace, &attempt, reply.units, now_us()) {
                return Ok(Some((units, reply)));
            }
        }
        Ok(None)
    }
}
