//! An ordered pipeline: helper threads work ahead, and results are returned in order.
//!
//! ```text
//!   reader: cuts parts ──> | waits | waits | is made | made | made | ──> takes the first, in order
//!                              └── the reader and the helpers take whichever waits first
//! ```
//! A helper ends when no part waits and is started again when some do, so work that nobody asks for on has no threads. Whoever drops it
//! waits for its helpers.

use std::cell::Cell;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use crate::error::Error;
use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::thread::Builder;
use crate::sync::{Condvar, Mutex, planted};

/// A reader that waits for a helper is asked this often whether it still does.
const INTERRUPT_EVERY: Duration = Duration::from_millis(50);

/// What is done to a part; it may end early once the function says that the reader has gone or is interrupted.
type Make<P, M> = dyn Fn(P, &dyn Fn() -> bool) -> M + Send + Sync;

enum Slot<P, M> {
    Waiting(P),
    Busy,
    /// What was made of it, or the panic of the helper that did.
    Done(std::thread::Result<M>),
}

struct Queue<P, M> {
    slots: VecDeque<Slot<P, M>>,
    /// Number of the first slot: they are numbered in their order.
    first: u64,
    helpers: usize,
    /// Whether the reader leaves all parts to the helpers, if there are any.
    only_waits: bool,
}

/// What the reader and its helpers share.
struct Shared<P, M> {
    make: Box<Make<P, M>>,
    queue: Mutex<Queue<P, M>>,
    ready: Condvar,
    /// The reader has gone.
    stop: AtomicBool,
}

/// The reader's end.
pub(crate) struct Parts<P, M>(Arc<Shared<P, M>>);

impl<P: Send + 'static, M: Send + 'static> Parts<P, M> {
    pub(crate) fn new(
        make: impl Fn(P, &dyn Fn() -> bool) -> M + Send + Sync + 'static,
    ) -> Parts<P, M> {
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

    /// Parts that were put in and not taken out.
    pub(crate) fn len(&self) -> usize {
        self.0.queue.lock().slots.len()
    }

    pub(crate) fn push(&self, part: P) {
        self.0.queue.lock().slots.push_back(Slot::Waiting(part));
    }

    /// Puts in what is left of the part that was taken out last, to come next.
    pub(crate) fn push_rest(&self, part: P) {
        let mut queue = self.0.queue.lock();
        queue.slots.push_front(Slot::Waiting(part));
        queue.first -= 1;
    }

    /// Leaves all parts to the helpers. The reader then notices an interrupt while a part waits for the network.
    pub(crate) fn only_wait(&self) {
        self.0.queue.lock().only_waits = true;
    }

    /// Starts helpers for the parts that wait.
    pub(crate) fn help(&self, helpers_max: usize) {
        let mut queue = self.0.queue.lock();
        let waiting = queue.slots.iter().filter(|slot| slot.is_waiting()).count();
        let own = usize::from(!queue.only_waits);
        let wanted = waiting.saturating_sub(own).min(helpers_max);
        while queue.helpers < wanted {
            let helper = self.0.clone();
            let name = Builder::new().name("aurora-ordered".into());
            if name.spawn(move || helper.run()).is_err() {
                // Without threads the reader makes all of them.
                return;
            }
            queue.helpers += 1;
        }
    }

    /// What was made of the first part; none where there is no part. The reader works too as long as one waits.
    ///
    /// # Errors
    /// [`Error::Interrupted`]. A part that the reader was making may have ended early.
    pub(crate) fn next(&self, interrupt: &dyn Fn() -> bool) -> Result<Option<M>, Error> {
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
            if let Some((number, part)) = works.then(|| queue.begin()).flatten() {
                drop(queue);
                let made = (shared.make)(part, &interrupt);
                shared.end(number, Ok(made));
            } else {
                shared.ready.wait_for(&mut queue, INTERRUPT_EVERY);
                // Helpers go on while the reader is asked.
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
    /// A helper's life.
    fn run(&self) {
        let gone = || self.stop.load(Ordering::Acquire);
        while let Some((number, part)) = self.begin() {
            let made = catch_unwind(AssertUnwindSafe(|| (self.make)(part, &gone)));
            self.end(number, made);
        }
    }

    /// Takes a part that waits; a helper that finds none is none any more.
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

    fn end(&self, number: u64, made: std::thread::Result<M>) {
        let mut queue = self.queue.lock();
        let index = number.checked_sub(queue.first);
        // A reader that has gone has taken the slots away.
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
    /// The first part that waits, and its number.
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
