//! Helper threads that share a task with the calling thread.
//!
//! Within a [`HelperScope`], a helper that has finished sleeps until the next task. So the scans, joins and sorts of a
//! statement use one set of threads. Outside a scope, a helper ends with its task.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::io;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

type Panic = Box<dyn Any + Send>;

thread_local! {
    static STATE: Cell<ScopeState> = const { Cell::new(ScopeState::Outside) };
    static IDLE: RefCell<Option<Arc<IdleHelpers>>> = const { RefCell::new(None) };
}

#[derive(Clone, Copy, PartialEq)]
enum ScopeState {
    Outside,
    /// Most statements stay in this state, in which a scope allocates nothing.
    Unused,
    Used,
}

struct IdleHelpers {
    /// A thread ends when its sender is dropped.
    threads: Mutex<Vec<Sender<Job>>>,
    fork_generation: u32,
}

/// Keeps the helpers of this thread for its next task. They end after the outermost scope, which does not wait for that.
pub struct HelperScope {
    is_outermost: bool,
    _stays_on_its_thread: PhantomData<*const ()>,
}

impl HelperScope {
    /// Begins a scope, which starts no thread by itself.
    #[inline]
    pub fn begin() -> HelperScope {
        let is_outermost = STATE.get() == ScopeState::Outside;
        if is_outermost {
            STATE.set(ScopeState::Unused);
        }
        HelperScope {
            is_outermost,
            _stays_on_its_thread: PhantomData,
        }
    }

    /// Ends this thread's helpers once they are idle. Call it before a wait that may be long.
    pub fn dismiss_helpers() {
        drop(take_idle());
    }
}

impl Drop for HelperScope {
    #[inline]
    fn drop(&mut self) {
        if self.is_outermost && STATE.replace(ScopeState::Outside) == ScopeState::Used {
            drop(take_idle());
        }
    }
}

fn take_idle() -> Option<Arc<IdleHelpers>> {
    let mut idle = IDLE.take();
    // A function that a statement calls can fork. The child lacks the threads, and their locks may be held for ever.
    std::mem::forget(idle.take_if(|idle| idle.fork_generation != aurora_fork::generation()));
    idle
}

/// `None` outside a scope.
fn idle_helpers() -> Option<Arc<IdleHelpers>> {
    if STATE.get() == ScopeState::Outside {
        return None;
    }
    let idle = take_idle().unwrap_or_else(|| {
        Arc::new(IdleHelpers {
            threads: Mutex::default(),
            fork_generation: aurora_fork::generation(),
        })
    });
    STATE.set(ScopeState::Used);
    IDLE.set(Some(idle.clone()));
    Some(idle)
}

struct Job {
    work: Box<dyn FnOnce() + Send>,
    /// Receives a panic of `work`, and is dropped after it.
    running: Option<Sender<Panic>>,
    /// The only sender of the thread that runs the job, which goes back to `idle`.
    thread: Sender<Job>,
    idle: Weak<IdleHelpers>,
}

impl Job {
    fn start(work: Box<dyn FnOnce() + Send>, running: Option<Sender<Panic>>) -> io::Result<()> {
        let idle = idle_helpers();
        let sleeping = idle.as_ref().and_then(|idle| idle.threads.lock().pop());
        let thread = sleeping.map_or_else(start_thread, Ok)?;
        let job = Job {
            work,
            running,
            thread: thread.clone(),
            idle: idle.as_ref().map(Arc::downgrade).unwrap_or_default(),
        };
        thread
            .send(job)
            .map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn run(self) {
        let outcome = catch_unwind(AssertUnwindSafe(self.work));
        // The caller goes on once `running` is dropped, and should then find this thread.
        if let Some(idle) = self.idle.upgrade() {
            idle.threads.lock().push(self.thread);
        }
        if let (Err(panic), Some(running)) = (outcome, self.running) {
            let _ = running.send(panic);
        }
    }
}

fn start_thread() -> io::Result<Sender<Job>> {
    let (sender, jobs) = channel();
    let counted = aurora_memory::CountedThread::for_helper().ok_or(io::ErrorKind::OutOfMemory)?;
    spawn_named("aurora-helper", move || {
        let _counted = counted;
        jobs.into_iter().for_each(Job::run);
    })?;
    Ok(sender)
}

/// Starts a thread. Unlike [`std::thread::spawn`], it does not panic if the system refuses.
pub fn spawn_named(name: &str, body: impl FnOnce() + Send + 'static) -> io::Result<JoinHandle<()>> {
    std::thread::Builder::new().name(name.into()).spawn(body)
}

/// Runs `work` on a helper, and does not wait for it.
pub(crate) fn start_helper(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    Job::start(Box::new(work), None)
}

/// Waits for the end of all jobs when it is dropped, even by a panic.
struct Pending(Receiver<Panic>);

impl Drop for Pending {
    fn drop(&mut self) {
        self.0.iter().for_each(drop);
    }
}

type SharedWork<'w> = &'w (dyn Fn() + Sync);

/// Runs `help` on up to `count` helpers, and `own` on this thread. Starting a thread may fail, so `help` and `own`
/// must take their tasks from a common list. A call from within `own` gets further helpers.
///
/// Only the calling thread can detect an interrupt, so it calls `poll` regularly while it waits for the helpers.
pub fn with_helpers(count: usize, help: impl Fn() + Sync, own: impl FnOnce(), poll: impl Fn()) {
    // SAFETY: only the lifetime changes. A helper uses `work` only while it holds a clone of `running`, and `pending`
    // keeps this function from returning or unwinding until all those clones are dropped.
    let work = unsafe { std::mem::transmute::<SharedWork<'_>, SharedWork<'static>>(&help) };
    let pending;
    {
        let (running, ended) = channel();
        pending = Pending(ended);
        for _ in 0..count {
            let _ = Job::start(Box::new(work), Some(running.clone()));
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
}

#[cfg(test)]
mod tests {
    use std::thread::{ThreadId, current};

    use super::*;

    fn next_helper() -> ThreadId {
        let (sender, ids) = channel();
        with_helpers(1, || sender.send(current().id()).unwrap(), || (), || ());
        ids.try_recv().unwrap()
    }

    #[test]
    fn all_tasks_of_a_scope_share_a_helper() {
        assert_ne!(next_helper(), next_helper());
        let scope = HelperScope::begin();
        let helper = next_helper();
        drop(HelperScope::begin());
        assert_eq!(next_helper(), helper);
        let (sender, ids) = channel();
        start_helper(move || sender.send(current().id()).unwrap()).unwrap();
        assert_eq!(ids.recv().unwrap(), helper);
        drop(scope);
        let _scope = HelperScope::begin();
        assert_ne!(next_helper(), helper);
    }

    #[test]
    fn the_panic_of_a_helper_reaches_the_caller() {
        let _scope = HelperScope::begin();
        let helper = next_helper();
        assert!(catch_unwind(|| with_helpers(1, || panic!("on purpose"), || (), || ())).is_err());
        assert_eq!(next_helper(), helper);
    }
}
