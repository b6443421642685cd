//! Runs a long call on its own thread, so that the caller can follow its progress and cancel it,
//! even while the object store hangs.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;

use parking_lot::Mutex;

use crate::error::Error;
use crate::object_store::ObjectPlace;
use crate::upload::progress::SIGNALS_EVERY;

/// The name of the threads of a restore or a copy.
pub(crate) const THREAD: &str = "aurora-restore";

/// The progress of a restore or a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestoreProgress {
    /// Bytes of objects that were read.
    pub bytes: u64,
    /// Bytes of all objects; 0 until it is known.
    pub bytes_in_all: u64,
}

/// What the thread that works and the one that waits for it share.
#[derive(Debug, Default)]
pub(crate) struct Task {
    stopped: AtomicBool,
    /// Whether it has come so far that it is not ended any more. Held while the caller is asked: only the thread that works waits for it,
    /// and that one has locked nothing that the caller may want.
    settled: Mutex<bool>,
    bytes: AtomicU64,
    bytes_in_all: AtomicU64,
}

impl Task {
    /// Refuses to go on when the caller has ended it.
    pub(crate) fn check(&self) -> Result<(), Error> {
        match self.stopped.load(Ordering::Acquire) {
            true => Err(Error::Interrupted),
            false => Ok(()),
        }
    }

    /// From here on the work is done to its end.
    pub(crate) fn settle(&self) -> Result<(), Error> {
        let mut settled = self.settled.lock();
        self.check()?;
        *settled = true;
        Ok(())
    }

    /// The work begins, perhaps anew.
    pub(crate) fn expect(&self, bytes: u64) {
        self.bytes.store(0, Ordering::Relaxed);
        self.bytes_in_all.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn count(&self, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    fn progress(&self) -> RestoreProgress {
        RestoreProgress {
            bytes: self.bytes.load(Ordering::Relaxed),
            bytes_in_all: self.bytes_in_all.load(Ordering::Relaxed),
        }
    }

    /// Asks the caller; true when it has just ended the work.
    fn ask(&self, watch: &dyn Fn(RestoreProgress) -> bool) -> bool {
        let settled = self.settled.lock();
        if *settled || self.stopped.load(Ordering::Acquire) || !watch(self.progress()) {
            return false;
        }
        self.stopped.store(true, Ordering::Release);
        true
    }
}

/// Does the work beside the calling thread, which asks `watch` about every 50 ms whether to end it: true ends it.
///
/// # Errors
/// [`Error::Interrupted`] when it was ended; else those of the work.
pub(crate) fn watched<T: Send>(
    places: &[&Arc<dyn ObjectPlace>],
    watch: &dyn Fn(RestoreProgress) -> bool,
    work: impl FnOnce(&Task) -> Result<T, Error> + Send,
) -> Result<T, Error> {
    let task = Task::default();
    let done = std::thread::scope(|scope| {
        let (done, ended) = channel();
        let run = || {
            // Dropped when the thread ends, however it does.
            let _done = done;
            work(&task)
        };
        let thread = Builder::new()
            .name(THREAD.into())
            .spawn_scoped(scope, run)
            .map_err(|source| Error::io(Path::new(THREAD), source))?;
        let wait = || ended.recv_timeout(SIGNALS_EVERY);
        while let Err(RecvTimeoutError::Timeout) = wait() as Result<(), _> {
            if task.ask(watch) {
                places.iter().for_each(|place| place.stop());
            }
        }
        thread.join().map_err(|_| Error::panicked(THREAD))?
    });
    task.check()?;
    done
}

/// Runs `work` on the calling thread and on `threads - 1` others. Returns the first error.
pub(crate) fn in_parallel(
    name: &str,
    threads: usize,
    work: &(dyn Fn() -> Result<(), Error> + Sync),
) -> Result<(), Error> {
    std::thread::scope(|scope| {
        // The other threads do the share of a thread that cannot be started.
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
