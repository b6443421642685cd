//! Long calls on a backup: done by a thread of their own, so that whoever called sees how far they are and can end them at any
//! time, also while an object store does not answer.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;

use parking_lot::Mutex;

use super::SIGNALS_EVERY;
use super::place::ObjectPlace;
use crate::error::Error;

/// How far a restore or a copy is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestoreProgress {
    /// Bytes of objects that were read.
    pub bytes: u64,
    /// Bytes of all objects; 0 until it is known.
    pub bytes_in_all: u64,
}

/// What the thread that works and the one that waits for it share.
#[derive(Debug, Default)]
pub(crate) struct Going {
    stopped: AtomicBool,
    /// Whether it has come so far that it is not ended any more. Held while the caller is asked: only the thread that works waits for it,
    /// and that one has locked nothing that the caller may want.
    settled: Mutex<bool>,
    bytes: AtomicU64,
    bytes_in_all: AtomicU64,
}

impl Going {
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
    work: impl FnOnce(&Going) -> Result<T, Error> + Send,
) -> Result<T, Error> {
    let going = Going::default();
    let done = std::thread::scope(|scope| {
        let (done, ended) = channel();
        let run = || {
            // Dropped when the thread ends, however it does.
            let _done = done;
            work(&going)
        };
        let thread = Builder::new()
            .name("aurora-restore".into())
            .spawn_scoped(scope, run)
            .map_err(|source| Error::io(Path::new("aurora-restore"), source))?;
        let wait = || ended.recv_timeout(SIGNALS_EVERY);
        while let Err(RecvTimeoutError::Timeout) = wait() as Result<(), _> {
            if going.ask(watch) {
                places.iter().for_each(|place| place.stop());
            }
        }
        let died = |_| Error::Corrupt {
            detail: "the thread of a restore died".into(),
        };
        thread.join().map_err(died).and_then(|done| done)
    });
    match going.check() {
        Err(interrupted) => done.and(Err(interrupted)).map_err(|_| Error::Interrupted),
        Ok(()) => done,
    }
}
