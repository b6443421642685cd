//! Spreads the work of one statement over the cores.
//!
//! The threads end when the statement returns to its caller. So one that waits to be fetched has none, and a fork
//! inherits none.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{LazyLock, OnceLock};

use aurora_datum::{Error, Result, interrupt};
use aurora_memory::{Lead, Statement, held};
use aurora_runtime::Error::Interrupted;
use aurora_runtime::with_helpers;
use aurora_session::Waiter;
use parking_lot::Mutex;

use super::env::Run;
use super::host::Timed;

const THREADS_MAX: usize = 16;

impl Run {
    /// The most threads that work on the statement at a time.
    pub(super) fn threads(&self) -> usize {
        static CORES: LazyLock<usize> =
            LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
        match self.settings.query_threads {
            0 => CORES.min(THREADS_MAX),
            threads => threads,
        }
    }
}

/// The waiter of a helper thread. It is interrupted when another thread has failed.
#[derive(Clone, Copy)]
struct Helper<'a>(&'a AtomicBool);

impl Waiter for Helper<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> aurora_session::Result<T> {
        Ok(call(&|| self.0.load(Ordering::Acquire))?)
    }

    fn check_interrupt(self) -> aurora_session::Result<()> {
        match self.0.load(Ordering::Acquire) {
            true => Err(Interrupted.into()),
            false => Ok(()),
        }
    }
}

/// Does all tasks, on this thread and on helpers. The first error stops them.
pub(super) fn in_parallel<T: Send>(
    run: &Run,
    waiter: Timed<'_>,
    tasks: Vec<T>,
    work: impl Fn(T, Timed<'_>) -> Result<()> + Sync,
) -> Result<()> {
    let count = tasks.len().min(run.threads());
    if count < 2 {
        return tasks.into_iter().try_for_each(|task| work(task, waiter));
    }
    let tasks = Mutex::new(tasks.into_iter());
    let take_tasks = |waiter: Timed<'_>| {
        let mut own = std::iter::from_fn(|| tasks.lock().next());
        let done = own.try_for_each(|task| work(task, waiter));
        // After an error, the other threads find no more tasks.
        tasks.lock().by_ref().for_each(drop);
        done
    };
    beside_helpers(run, waiter, count, take_tasks, || take_tasks(waiter))
}

/// Does `own` on this thread, and `help` on each of the other `count - 1`. The first error interrupts the helpers.
pub(super) fn beside_helpers(
    run: &Run,
    waiter: Timed<'_>,
    count: usize,
    help: impl Fn(Timed<'_>) -> Result<()> + Sync,
    own: impl FnOnce() -> Result<()>,
) -> Result<()> {
    run.usage.threads.fetch_max(count, Ordering::Relaxed);
    let (failure, has_failed) = (OnceLock::<Error>::new(), AtomicBool::new(false));
    let note = |result: Result<()>| {
        if let Err(error) = result {
            let _ = failure.set(error);
            has_failed.store(true, Ordering::Release);
        }
    };
    let (deadline, lock_timeout) = (waiter.deadline, waiter.lock_timeout);
    let (lead, held_by_helpers) = (Lead::current(), &AtomicUsize::new(0));
    let help = || {
        let _part = lead.map(Statement::helping);
        let held_at_start = held();
        run.settings.apply_memory_limit();
        let waiter = Timed {
            host: &Helper(&has_failed),
            deadline,
            lock_timeout,
        };
        note(waiter.watch(|| {
            let done = help(waiter);
            interrupt::confirm().and(done)
        }));
        // The next task of this thread may belong to a statement with another limit.
        aurora_memory::raise_limit(0);
        held_by_helpers.fetch_add(held().saturating_sub(held_at_start), Ordering::Relaxed);
    };
    let own = || {
        note(waiter.watch(|| {
            let done = own();
            interrupt::confirm().and(done)
        }));
    };
    let poll = || note(waiter.check());
    with_helpers(count - 1, help, own, poll);
    Statement::adopt(held_by_helpers.load(Ordering::Relaxed));
    failure.into_inner().map_or(Ok(()), Err)
}
