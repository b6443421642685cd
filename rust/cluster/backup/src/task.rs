//! Runs a long call on its own thread, so that the caller can follow its progress and cancel it,
//! even while the object store hangs.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;

use parking_lot::Mutex;

use crate::error::{Error, Result};
use crate::object_store::BackupStore;
use crate::upload::progress::INTERRUPT_POLL_INTERVAL;

/// The name of the threads of a restore or a copy.
pub(crate) const THREAD: &str = "aurora-restore";

/// The progress of a restore or a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestoreProgress {
    /// Bytes of objects that were read.
    pub bytes: u64,
    /// Bytes of all objects; 0 until it is known.
    pub total_bytes: u64,
}

/// The progress and cancellation state that a worker thread shares with its caller.
#[derive(Debug, Default)]
pub(crate) struct Task {
    stopped: AtomicBool,
    /// Whether the task is past the point where it can be cancelled. The lock is held during the caller's callback.
    /// That cannot deadlock: only the worker waits for it, and the worker holds no lock that the callback may need.
    is_uncancellable: Mutex<bool>,
    bytes: AtomicU64,
    total_bytes: AtomicU64,
}

impl Task {
    /// Fails if the caller has cancelled the task.
    pub(crate) fn check(&self) -> Result<()> {
        match self.stopped.load(Ordering::Acquire) {
            true => Err(Error::Interrupted),
            false => Ok(()),
        }
    }

    /// Disables cancellation from here on. Fails if the task was already cancelled.
    pub(crate) fn disable_cancellation(&self) -> Result<()> {
        let mut is_uncancellable = self.is_uncancellable.lock();
        self.check()?;
        *is_uncancellable = true;
        Ok(())
    }

    /// Resets the progress, and sets the total bytes.
    pub(crate) fn expect(&self, bytes: u64) {
        self.bytes.store(0, Ordering::Relaxed);
        self.total_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn count(&self, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    fn progress(&self) -> RestoreProgress {
        RestoreProgress {
            bytes: self.bytes.load(Ordering::Relaxed),
            total_bytes: self.total_bytes.load(Ordering::Relaxed),
        }
    }

    /// Reports the progress to `watch`. Returns true if this call cancelled the task.
    fn report_progress(&self, watch: &dyn Fn(RestoreProgress) -> bool) -> bool {
        let is_uncancellable = self.is_uncancellable.lock();
        if *is_uncancellable || self.stopped.load(Ordering::Acquire) || !watch(self.progress()) {
            return false;
        }
        self.stopped.store(true, Ordering::Release);
        true
    }
}

/// Runs `work` on another thread. The calling thread passes the progress to `watch` about every 50 ms. If `watch`
/// returns true, the work and its requests to `stores` are cancelled.
///
/// # Errors
/// [`Error::Interrupted`] if cancelled, or the error of `work`.
pub(crate) fn run_with_progress<T: Send>(
    stores: &[&Arc<dyn BackupStore>],
    watch: &dyn Fn(RestoreProgress) -> bool,
    work: impl FnOnce(&Task) -> Result<T> + Send,
) -> Result<T> {
    let task = Task::default();
    let done = std::thread::scope(|scope| {
        let (done, ended) = channel();
        let run = || {
            // Dropping the sender wakes the caller, even if `work` panics.
            let _done = done;
            work(&task)
        };
        let thread = Builder::new()
            .name(THREAD.into())
            .spawn_scoped(scope, run)
            .map_err(|source| Error::io(Path::new(THREAD), source))?;
        let wait = || ended.recv_timeout(INTERRUPT_POLL_INTERVAL);
        while let Err(RecvTimeoutError::Timeout) = wait() as Result<(), _> {
            if task.report_progress(watch) {
                stores.iter().for_each(|store| store.stop());
            }
        }
        thread.join().map_err(|_| Error::panicked(THREAD))?
    });
    task.check()?;
    done
}

/// Runs `work` on the items with up to `threads` threads. A thread ends at its first error.
pub(crate) fn for_each_parallel<T: Sync>(
    name: &str,
    threads: usize,
    items: &[T],
    work: impl Fn(&T) -> Result<()> + Sync,
) -> Result<()> {
    let next = AtomicUsize::new(0);
    in_parallel(name, threads.min(items.len()), &|| {
        std::iter::from_fn(|| items.get(next.fetch_add(1, Ordering::Relaxed))).try_for_each(&work)
    })
}

/// Runs `work` on the calling thread and on `threads - 1` others. Returns the first error.
pub(crate) fn in_parallel(
    name: &str,
    threads: usize,
    work: &(dyn Fn() -> Result<()> + Sync),
) -> Result<()> {
    std::thread::scope(|scope| {
        // Ignore a thread that fails to start, because the other threads take over its work.
        let spawn = |_| {
            Builder::new()
                .name(name.into())
                .spawn_scoped(scope, work)
                .ok()
        };
        let threads: Vec<_> = (1..threads).filter_map(spawn).collect();
        let mut done = work();
        for thread in threads {
            done = done.and(thread.join().unwrap_or_else(|_| Err(Error::panicked(name))));
        }
        done
    })
}
