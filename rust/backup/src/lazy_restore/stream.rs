//! The background download: fetches every object in order until the restore is complete.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use ring::digest::{self, SHA256};

use super::LazyRestore;
use super::index::Index;
use super::object::{FetchError, PendingObject, WHOLE_BYTES};
use crate::error::Error;
use crate::format::pack::hex;
use crate::objects::StepError;
use crate::task::{THREAD, Task, in_parallel};
use crate::upload::progress::SIGNALS_EVERY;

/// Objects that come side by side.
const THREADS: usize = 4;
/// Ends of layers that are asked for side by side before the cluster opens: small requests, of a store that answers late.
const ENDS_THREADS: usize = 8;
/// The ends of a layer that opening a node reads.
const FOOTER_BYTES: u64 = 512;
/// What a crash makes to be fetched once more.
const SAVE_EVERY_BYTES: u64 = 64 << 20;
/// After a round that did not end well the next one waits for so long, and twice as long after each that follows.
const BACK_OFF: Duration = Duration::from_millis(500);
const BACK_OFF_MAX: Duration = Duration::from_secs(30);

/// Passes over all objects that are not whole.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    begun: u64,
    ended: u64,
    /// How the last one ended.
    pub(super) last_error: Option<String>,
    /// Somebody waits: the next one begins at once.
    hurry: bool,
}

/// No more bytes than may be sent since a moment.
struct Pace {
    begun: Instant,
    sent: Mutex<u64>,
}

impl LazyRestore {
    /// The name of the background threads.
    pub const THREAD: &str = "aurora-fill";

    /// Brings what opening the nodes reads, while the caller watches.
    pub(crate) fn bring_ends(&self, task: &Task) -> Result<(), Error> {
        let url = &self.source.options.url;
        let layers = self.objects.iter();
        let layers: Vec<_> = layers.filter(|o| o.file.starts_with("layers")).collect();
        task.expect(layers.iter().map(|o| o.entry.bytes.min(WHOLE_BYTES)).sum());
        let next = AtomicUsize::new(0);
        let some = || -> Result<(), Error> {
            while let Some(pending) = layers.get(next.fetch_add(1, Ordering::Relaxed)) {
                task.check()?;
                let raw = pending.entry.raw;
                for end in [0..FOOTER_BYTES, raw.saturating_sub(FOOTER_BYTES)..raw] {
                    let came = self.ensure(pending, end);
                    came.map_err(|error| match error {
                        FetchError::Store(failed) => failed.of(&self.source.options),
                        error => error.into_error(url),
                    })?;
                }
                task.count(pending.entry.bytes.min(WHOLE_BYTES));
            }
            Ok(())
        };
        in_parallel(THREAD, ENDS_THREADS.min(layers.len()), &some)
    }

    /// The body of the thread that brings the rest.
    ///
    /// `lost` gives the directories of nodes that are lost: nothing is brought there.
    pub fn run(&self, lost: &dyn Fn() -> Vec<PathBuf>) {
        let mut failures = 0_u32;
        while !self.is_stopped() && !self.is_complete() {
            lost().iter().for_each(|dir| self.forget(dir));
            {
                let mut rounds = self.rounds.lock();
                rounds.begun += 1;
                // Whoever comes from here on waits for the next one.
                rounds.hurry = false;
            }
            let done = self.round();
            let mut rounds = self.rounds.lock();
            rounds.ended += 1;
            failures = done.as_ref().map_or(failures.saturating_add(1), |()| 0);
            rounds.last_error = done.err().map(|error| match error {
                Error::Incomplete { detail, .. } => detail,
                other => other.to_string(),
            });
            self.told.notify_all();
            if failures > 0 {
                let wait = BACK_OFF_MAX.min(BACK_OFF * 2_u32.saturating_pow(failures.min(16) - 1));
                let until = Instant::now() + wait;
                while !self.is_stopped()
                    && !rounds.hurry
                    && !self.told.wait_until(&mut rounds, until).timed_out()
                {}
            }
        }
    }

    /// Brings every object that is not whole. The first trouble of an object does not keep others from coming; that of the store does.
    fn round(&self) -> Result<(), Error> {
        let url = &self.source.options.url;
        let (next, errors) = (AtomicUsize::new(0), Mutex::new(None));
        let pace = Pace {
            begun: Instant::now(),
            sent: Mutex::new(0),
        };
        let some = || -> Result<(), Error> {
            while let Some(pending) = self.objects.get(next.fetch_add(1, Ordering::Relaxed)) {
                if self.is_stopped() {
                    return Err(Error::Closed);
                }
                match self.bring(pending, &pace) {
                    Ok(()) => {}
                    Err(error) if error.is_of_object() => {
                        errors.lock().get_or_insert(error);
                    }
                    Err(error) => {
                        next.store(self.objects.len(), Ordering::Relaxed);
                        return Err(error.into_error(url));
                    }
                }
                if self.unsaved.load(Ordering::Relaxed) >= SAVE_EVERY_BYTES {
                    self.save()?;
                }
            }
            Ok(())
        };
        let done = in_parallel(Self::THREAD, THREADS.min(self.objects.len()), &some);
        let saved = self.save();
        let error = errors.into_inner();
        error.map_or(Ok(()), |error| Err(error.into_error(url)))?;
        done.and(saved)
    }

    /// Brings what is missing of an object, to all nodes.
    fn bring(&self, pending: &PendingObject, pace: &Pace) -> Result<(), FetchError> {
        if pending.is_whole() {
            return Ok(());
        }
        if !pending.is_sound() {
            self.bring_sound(pending, pace)?;
            pending.set_sound();
        }
        self.repair(pending)?;
        pending.set_whole();
        Ok(())
    }

    /// Brings what is missing of an object. One that an earlier process has not begun with is read from its beginning to its end, also
    /// what has come already, for its SHA-256.
    fn bring_sound(&self, pending: &PendingObject, pace: &Pace) -> Result<(), FetchError> {
        if pending.entry.bytes <= WHOLE_BYTES {
            self.bring_whole(pending)?;
            return self.keep_pace(pace, pending.entry.bytes);
        }
        let (index, pieces) = pending.index(&self.source)?;
        for (at, raw) in pieces {
            self.keep(pending, at, &raw)?;
        }
        let mut sha = Some(digest::Context::new(&SHA256));
        sha.iter_mut().for_each(|sha| sha.update(&index.head));
        let mut first = 0;
        while first < index.table.0.len() {
            let chunks = index.part(first, index.table.0.len());
            first = chunks.end;
            match &mut sha {
                Some(_) if pending.earlier.covers(&index.raw(&chunks)) => sha = None,
                Some(sha) => {
                    let (stored, raw) = pending.fetch(&self.source, &index, &chunks)?;
                    sha.update(&stored);
                    self.keep(pending, index.raw(&chunks).start, &raw)?;
                    self.keep_pace(pace, stored.len() as u64)?;
                }
                None => self.bring_missing(pending, &index, &chunks, pace)?,
            }
        }
        let Some(mut sha) = sha else {
            return Ok(());
        };
        sha.update(&index.table_bytes);
        let got = hex(sha.finish().as_ref());
        match got == index.sha256 {
            true => Ok(()),
            false => {
                let expected = format!("sha-256 {}", index.sha256);
                Err(pending.differs(expected, format!("sha-256 {got}")).into())
            }
        }
    }

    fn bring_missing(
        &self,
        pending: &PendingObject,
        index: &Index,
        chunks: &Range<usize>,
        pace: &Pace,
    ) -> Result<(), FetchError> {
        if pending.has(&index.raw(chunks)) {
            return Ok(());
        }
        self.ensure(pending, index.raw(chunks))?;
        let stored = index.stored(chunks);
        self.keep_pace(pace, stored.end - stored.start)
    }

    /// Waits for as long as what was sent should have taken.
    fn keep_pace(&self, pace: &Pace, bytes: u64) -> Result<(), FetchError> {
        let sent = {
            let mut sent = pace.sent.lock();
            *sent += bytes;
            *sent
        };
        if let Some(bytes_per_s) = self.bytes_per_s {
            let due = Duration::from_secs_f64(sent as f64 / bytes_per_s as f64);
            let until = pace.begun + due;
            let mut rounds = self.rounds.lock();
            while !self.is_stopped() && !self.told.wait_until(&mut rounds, until).timed_out() {}
        }
        match self.is_stopped() {
            true => Err(StepError::Other(Error::Closed).into()),
            false => Ok(()),
        }
    }

    /// Waits until everything is here.
    ///
    /// # Errors
    /// [`Error::Incomplete`] with what is wrong when another try does not go well, or it takes longer than `limit`;
    /// [`Error::Interrupted`], [`Error::Closed`].
    pub fn wait(&self, limit: Option<Duration>, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let begun = Instant::now();
        let mut rounds = self.rounds.lock();
        // One that is under way may have failed before somebody mended what was wrong.
        let after = rounds.begun + 1;
        rounds.hurry = true;
        self.told.notify_all();
        loop {
            if self.is_complete() {
                return Ok(());
            }
            if self.is_stopped() {
                return Err(Error::Closed);
            }
            let error = rounds.last_error.clone();
            if rounds.ended >= after
                && let Some(detail) = error
            {
                return Err(self.not_complete(detail));
            }
            let left = limit.map(|limit| limit.saturating_sub(begun.elapsed()));
            if left.is_some_and(|left| left.is_zero()) {
                return Err(self.not_complete(format!("timed out after {:?}", begun.elapsed())));
            }
            let wait = left.unwrap_or(SIGNALS_EVERY).min(SIGNALS_EVERY);
            if self.told.wait_for(&mut rounds, wait).timed_out()
                && MutexGuard::unlocked(&mut rounds, interrupt)
            {
                return Err(Error::Interrupted);
            }
        }
    }

    fn not_complete(&self, detail: String) -> Error {
        Error::Incomplete {
            url: self.source.options.url.clone(),
            detail,
        }
    }

    fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    /// Ends what is under way at the object store, and refuses what comes.
    pub fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        self.source.stop();
        drop(self.rounds.lock());
        self.told.notify_all();
    }
}
