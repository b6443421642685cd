//! The helper threads of a statement. They start when it first needs them, and sleep between its parallel phases.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use parking_lot::Mutex;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

type Work<'w> = &'w (dyn Fn() + Sync);
type Panic = Box<dyn Any + Send>;

struct Job {
    /// Valid only until `running` is dropped.
    work: Work<'static>,
    running: Sender<Panic>,
}

/// Waits for the end of all jobs when it is dropped, even by a panic.
struct Pending(Receiver<Panic>);

impl Drop for Pending {
    fn drop(&mut self) {
        self.0.iter().for_each(drop);
    }
}

#[derive(Default)]
pub(in crate::execute) struct Helpers {
    /// A thread ends when its sender is dropped.
    idle: Mutex<Vec<Sender<Job>>>,
}

impl Helpers {
    /// Runs `help` on up to `count` helpers, and `own` on this thread. Starting a thread may fail, so both must take
    /// their tasks from a common list. A call from within `own` gets further helpers.
    ///
    /// Only this thread can detect an interrupt, so it calls `poll` regularly while it waits for the helpers.
    pub(super) fn share(&self, count: usize, help: Work<'_>, own: impl FnOnce(), poll: impl Fn()) {
        let hire = |_| self.idle.lock().pop().or_else(start_thread);
        let threads: Vec<_> = (0..count).filter_map(hire).collect();
        // SAFETY: only the lifetime changes. A helper uses `work` only while it holds a clone of `running`, and `pending`
        // keeps this function from returning or unwinding until all those clones are dropped.
        let work = unsafe { std::mem::transmute::<Work<'_>, Work<'static>>(help) };
        let pending;
        {
            let (running, ended) = channel();
            pending = Pending(ended);
            for thread in &threads {
                let running = running.clone();
                let _ = thread.send(Job { work, running });
            }
        }
        own();
        loop {
            match pending.0.recv_timeout(POLL_INTERVAL) {
                Ok(panic) => resume_unwind(panic),
                Err(RecvTimeoutError::Timeout) => poll(),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        self.idle.lock().extend(threads);
    }

    /// Lets the threads end, without waiting for the operating system to tear them down.
    #[inline]
    pub fn dismiss(&self) {
        self.idle.lock().clear();
    }
}

fn start_thread() -> Option<Sender<Job>> {
    let (sender, jobs) = channel();
    let serve = move || {
        for Job { work, running } in jobs {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(work)) {
                let _ = running.send(panic);
            }
        }
    };
    let thread = std::thread::Builder::new().name("aurora-sql".into());
    thread.spawn(serve).ok().map(|_| sender)
}
