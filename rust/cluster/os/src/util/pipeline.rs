//! An ordered pipeline: one thread (the *reader*) queues units of work (*parts*), helper threads process them ahead of
//! it, and the reader receives the results in order.
//!
//! ```text
//!   reader pushes parts ──> | waiting | waiting | busy | done | done | ──> reader pops results in order
//!                                         └── the reader and the helpers take the oldest waiting part
//! ```
//! A helper leaves when no part is waiting, and helpers join on demand, so an idle pipeline has no threads.
//! Dropping the pipeline waits for its helpers.

use std::cell::Cell;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use crate::error::{Error, Result};
use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::{Condvar, Mutex, planted};
use crate::util::helpers::start_helper;

/// How often a reader polls its interrupt while it waits for a helper.
const INTERRUPT_EVERY: Duration = Duration::from_millis(50);

/// Processes one part. It may return early once the callback reports that the reader was dropped or interrupted.
type Make<P, M> = dyn Fn(P, &dyn Fn() -> bool) -> M + Send + Sync;

enum Slot<P, M> {
    Waiting(P),
    Busy,
    /// The part's result, or the helper's panic.
    Done(std::thread::Result<M>),
}

struct Queue<P, M> {
    slots: VecDeque<Slot<P, M>>,
    /// The sequence number of the first slot.
    first: u64,
    helpers: usize,
    /// Whether the reader leaves all parts to the helpers while at least one helper is running.
    only_waits: bool,
}

/// The state shared by the reader and its helpers.
struct Shared<P, M> {
    make: Box<Make<P, M>>,
    queue: Mutex<Queue<P, M>>,
    ready: Condvar,
    /// Set when the reader is dropped.
    stop: AtomicBool,
}

/// The reader's handle on the pipeline.
pub struct Parts<P, M>(Arc<Shared<P, M>>);

impl<P: Send + 'static, M: Send + 'static> Parts<P, M> {
    /// An empty queue, whose parts `make` processes.
    pub fn new(make: impl Fn(P, &dyn Fn() -> bool) -> M + Send + Sync + 'static) -> Parts<P, M> {
        let queue = Queue {
            slots: VecDeque::new(),
            first: 0,
            helpers: 0,
            only_waits: false,
        };
        Parts(Arc::new(Shared {
            make: Box::new(make),
            queue: Mutex::new(queue),
            ready: Condvar::new(),
            stop: AtomicBool::new(false),
        }))
    }

    /// The number of parts whose results have not been returned yet.
    pub fn pending(&self) -> usize {
        self.0.queue.lock().slots.len()
    }

    /// Queues a part after the others.
    pub fn push(&self, part: P) {
        self.0.queue.lock().slots.push_back(Slot::Waiting(part));
    }

    /// Puts the unprocessed rest of the last returned part at the front of the queue.
    pub fn push_rest(&self, part: P) {
        let mut queue = self.0.queue.lock();
        queue.slots.push_front(Slot::Waiting(part));
        queue.first -= 1;
    }

    /// Stops the reader from processing parts itself, so that it stays interruptible while a part blocks on the
    /// network.
    pub fn only_wait(&self) {
        self.0.queue.lock().only_waits = true;
    }

    /// Starts helper threads for the queued parts, up to `helpers_max` in total.
    pub fn help(&self, helpers_max: usize) {
        let mut queue = self.0.queue.lock();
        let waiting = queue.slots.iter().filter(|slot| slot.is_waiting()).count();
        let own = usize::from(!queue.only_waits);
        let wanted = waiting.saturating_sub(own).min(helpers_max);
        while queue.helpers < wanted {
            let helper = self.0.clone();
            if start_helper(move || helper.run()).is_err() {
                // Without helpers, the reader processes every part itself.
                return;
            }
            queue.helpers += 1;
        }
    }

    /// Returns the first part's result, or `None` if the pipeline is empty. The reader processes waiting parts
    /// meanwhile.
    ///
    /// # Errors
    /// [`Error::Interrupted`]. A part that the reader was processing may be incomplete.
    pub fn next(&self, interrupt: &dyn Fn() -> bool) -> Result<Option<M>> {
        let (shared, is_interrupted) = (&*self.0, Cell::new(false));
        let interrupt = || {
            is_interrupted.set(is_interrupted.get() || interrupt());
            is_interrupted.get()
        };
        loop {
            let mut queue = shared.queue.lock();
            match queue.slots.pop_front() {
                None => return Ok(None),
                Some(Slot::Done(made)) => {
                    queue.first += 1;
                    drop(queue);
                    return Ok(Some(made.unwrap_or_else(|panic| resume_unwind(panic))));
                }
                Some(slot) => queue.slots.push_front(slot),
            }
            let works = !queue.only_waits || queue.helpers == 0;
            if let Some((sequence, part)) = works.then(|| queue.begin()).flatten() {
                drop(queue);
                let made = (shared.make)(part, &interrupt);
                shared.end(sequence, Ok(made));
            } else {
                shared.ready.wait_for(&mut queue, INTERRUPT_EVERY);
                // Unlock, so that helpers continue while the interrupt is polled.
                drop(queue);
            }
            if interrupt() {
                return Err(Error::Interrupted);
            }
        }
    }
}

impl<P, M> Drop for Parts<P, M> {
    fn drop(&mut self) {
        self.0.stop.store(true, Ordering::Release);
        let mut queue = self.0.queue.lock();
        queue.slots.clear();
        while queue.helpers > 0 {
            self.0.ready.wait(&mut queue);
        }
    }
}

impl<P, M> Shared<P, M> {
    /// The body of a helper thread.
    fn run(&self) {
        let is_stopped = || self.stop.load(Ordering::Acquire);
        while let Some((sequence, part)) = self.begin() {
            let made = catch_unwind(AssertUnwindSafe(|| (self.make)(part, &is_stopped)));
            self.end(sequence, made);
        }
    }

    /// Claims a waiting part. If there is none, deregisters the calling helper.
    fn begin(&self) -> Option<(u64, P)> {
        let mut queue = self.queue.lock();
        let begun = queue.begin();
        if begun.is_none() {
            queue.helpers -= 1;
            if !planted("a helper ends without a word") {
                self.ready.notify_all();
            }
        }
        begun
    }

    fn end(&self, sequence: u64, made: std::thread::Result<M>) {
        let mut queue = self.queue.lock();
        let index = sequence.checked_sub(queue.first);
        // The slot is missing if the reader was dropped.
        if let Some(slot) = index.and_then(|index| queue.slots.get_mut(index as usize)) {
            *slot = Slot::Done(made);
        }
        self.ready.notify_all();
    }
}

impl<P, M> Slot<P, M> {
    fn is_waiting(&self) -> bool {
        matches!(self, Slot::Waiting(_))
    }
}

impl<P, M> Queue<P, M> {
    /// Claims the first waiting part, and returns it with its sequence number.
    fn begin(&mut self) -> Option<(u64, P)> {
        let index = self.slots.iter().position(Slot::is_waiting)?;
        let first = match planted("a part is known by its place") {
            true => 0,
            false => self.first,
        };
        match std::mem::replace(&mut self.slots[index], Slot::Busy) {
            Slot::Waiting(part) => Some((first + index as u64, part)),
            Slot::Busy | Slot::Done(_) => None,
        }
    }
}
