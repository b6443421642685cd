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
use crate::error::{Error, Result};
use crate::format::pack::hex;
use crate::objects::{StepError, check_sha256};
use crate::redact::redact;
use crate::task::{THREAD, Task, for_each_parallel, in_parallel};
use crate::upload::progress::INTERRUPT_POLL_INTERVAL;

/// The number of objects downloaded in parallel.
const THREADS: usize = 4;
/// The parallelism for fetching layer footers before the cluster opens. These small requests are bound by latency.
const FOOTER_THREADS: usize = 8;
/// The bytes that a node reads from each end of a layer when it opens.
const FOOTER_BYTES: u64 = 512;
/// Progress is saved to disk after about this many bytes, which limits the repeated download after a crash.
const SAVE_EVERY_BYTES: u64 = 64 << 20;
/// The pause after a failed round. It doubles with each consecutive failure.
const BACK_OFF: Duration = Duration::from_millis(500);
const BACK_OFF_MAX: Duration = Duration::from_secs(30);

/// The state of the download rounds. A round is one pass over all incomplete objects.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    begun: u64,
    ended: u64,
    /// The error of the last round, if it failed.
    pub(super) last_error: Option<String>,
    /// Set when a caller is waiting, to skip the back-off before the next round.
    skip_back_off: bool,
}

/// The state of the rate limiter: the bytes downloaded since the round began.
struct RateLimiter {
    begun: Instant,
    downloaded_bytes: Mutex<u64>,
}

impl LazyRestore {
    /// The name of the background threads.
    pub const THREAD: &str = "aurora-fill";

    /// Downloads both ends of each layer, which the nodes read when they open. Reports progress to `task`.
    pub(crate) fn download_layer_ends(&self, task: &Task) -> Result<()> {
        let url = &self.source.options.url;
        let layers = self.objects.iter();
        let layers: Vec<_> = layers.filter(|o| o.file.starts_with("layers")).collect();
        task.expect(layers.iter().map(|o| o.entry.bytes.min(WHOLE_BYTES)).sum());
        for_each_parallel(THREAD, FOOTER_THREADS, &layers, |pending| {
            task.check()?;
            let raw = pending.entry.raw;
            for end in [0..FOOTER_BYTES, raw.saturating_sub(FOOTER_BYTES)..raw] {
                let fetched = self.ensure_downloaded(pending, end);
                fetched.map_err(|error| match error {
                    FetchError::Store(failed) => failed.of(&self.source.options),
                    error => error.into_error(url),
                })?;
            }
            task.count(pending.entry.bytes.min(WHOLE_BYTES));
            Ok(())
        })
    }

    /// Downloads the remaining data. This is the body of the background thread.
    ///
    /// `lost` returns the directories of lost nodes, which are skipped.
    pub fn run(&self, lost: &dyn Fn() -> Vec<PathBuf>) {
        let mut failures = 0_u32;
        while !self.is_stopped() && !self.is_complete() {
            lost().iter().for_each(|dir| self.forget(dir));
            {
                let mut rounds = self.rounds.lock();
                rounds.begun += 1;
                // A caller that starts to wait after this point waits for the next round.
                rounds.skip_back_off = false;
            }
            let done = self.round();
            let mut rounds = self.rounds.lock();
            rounds.ended += 1;
            failures = done.as_ref().map_or(failures.saturating_add(1), |()| 0);
            rounds.last_error = done.err().map(|error| match error {
                Error::Incomplete { detail, .. } => detail,
                other => other.to_string(),
            });
            self.state_changed.notify_all();
            if failures > 0 {
                let wait = BACK_OFF_MAX.min(BACK_OFF * 2_u32.saturating_pow(failures.min(16) - 1));
                let until = Instant::now() + wait;
                let waits = |rounds: &mut Rounds| !self.is_stopped() && !rounds.skip_back_off;
                self.state_changed
                    .wait_while_until(&mut rounds, waits, until);
            }
        }
    }

    /// Downloads every incomplete object. A failure of one object lets the others continue. A failure of the store or
    /// the disks ends the round.
    fn round(&self) -> Result<()> {
        let url = &self.source.options.url;
        let (next, errors) = (AtomicUsize::new(0), Mutex::new(None));
        let limiter = RateLimiter {
            begun: Instant::now(),
            downloaded_bytes: Mutex::new(0),
        };
        let worker = || -> Result<()> {
            while let Some(pending) = self.objects.get(next.fetch_add(1, Ordering::Relaxed)) {
                if self.is_stopped() {
                    return Err(Error::Closed);
                }
                match self.complete_object(pending, &limiter) {
                    Ok(()) => {}
                    Err(error) if error.affects_one_object() => {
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
        let done = in_parallel(Self::THREAD, THREADS.min(self.objects.len()), &worker);
        let saved = self.save();
        let error = errors.into_inner();
        error.map_or(Ok(()), |error| Err(error.into_error(url)))?;
        done.and(saved)
    }

    /// Completes an object on all nodes.
    fn complete_object(
        &self,
        pending: &PendingObject,
        limiter: &RateLimiter,
    ) -> Result<(), FetchError> {
        if pending.is_restored() {
            return Ok(());
        }
        if !pending.is_verified() {
            self.download_verified(pending, limiter)?;
            pending.set_verified();
        }
        self.repair(pending)?;
        pending.set_restored();
        Ok(())
    }

    /// Downloads and verifies an object. To compute its SHA-256, the object is read from start to end, including ranges
    /// already fetched on demand. The object is read in parts, one request each. On reaching a part that an earlier
    /// process downloaded in full, the SHA-256 check is abandoned: from there on, only the missing chunks are fetched,
    /// each verified by its CRC.
    fn download_verified(
        &self,
        pending: &PendingObject,
        limiter: &RateLimiter,
    ) -> Result<(), FetchError> {
        if pending.entry.bytes <= WHOLE_BYTES {
            self.download_whole(pending)?;
            return self.throttle(limiter, pending.entry.bytes);
        }
        let (index, pieces) = pending.index(&self.source)?;
        for (at, raw) in pieces {
            self.write_piece(pending, at, &raw)?;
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
                    self.write_piece(pending, index.raw(&chunks).start, &raw)?;
                    self.throttle(limiter, stored.len() as u64)?;
                }
                None => self.download_missing(pending, &index, &chunks, limiter)?,
            }
        }
        let Some(mut sha) = sha else {
            return Ok(());
        };
        sha.update(&index.table_bytes);
        let got = hex(sha.finish().as_ref());
        let checked = check_sha256(&pending.name, &index.sha256, &got);
        pending
            .has_wrong_digest
            .store(checked.is_err(), Ordering::Release);
        Ok(checked?)
    }

    fn download_missing(
        &self,
        pending: &PendingObject,
        index: &Index,
        chunks: &Range<usize>,
        limiter: &RateLimiter,
    ) -> Result<(), FetchError> {
        if pending.has(&index.raw(chunks)) {
            return Ok(());
        }
        self.ensure_downloaded(pending, index.raw(chunks))?;
        let stored = index.stored(chunks);
        self.throttle(limiter, stored.end - stored.start)
    }

    /// Counts `bytes`, and sleeps as long as the rate limit requires.
    fn throttle(&self, limiter: &RateLimiter, bytes: u64) -> Result<(), FetchError> {
        let downloaded_bytes = {
            let mut downloaded_bytes = limiter.downloaded_bytes.lock();
            *downloaded_bytes += bytes;
            *downloaded_bytes
        };
        if let Some(bytes_per_s) = self.bytes_per_s {
            let due = Duration::from_secs_f64(downloaded_bytes as f64 / bytes_per_s as f64);
            let until = limiter.begun + due;
            let mut rounds = self.rounds.lock();
            self.state_changed
                .wait_while_until(&mut rounds, |_| !self.is_stopped(), until);
        }
        match self.is_stopped() {
            true => Err(StepError::Other(Error::Closed).into()),
            false => Ok(()),
        }
    }

    /// Waits until the restore is complete.
    ///
    /// # Errors
    /// [`Error::Incomplete`] if a new download round fails or `limit` passes; [`Error::Interrupted`];
    /// [`Error::Closed`].
    pub fn wait(&self, limit: Option<Duration>, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let begun = Instant::now();
        let mut rounds = self.rounds.lock();
        // Ignore the running round: it may have failed before the user fixed the cause.
        let after = rounds.begun + 1;
        rounds.skip_back_off = true;
        self.state_changed.notify_all();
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
            let wait = left
                .unwrap_or(INTERRUPT_POLL_INTERVAL)
                .min(INTERRUPT_POLL_INTERVAL);
            if self.state_changed.wait_for(&mut rounds, wait).timed_out()
                && MutexGuard::unlocked(&mut rounds, interrupt)
            {
                return Err(Error::Interrupted);
            }
        }
    }

    fn not_complete(&self, detail: String) -> Error {
        Error::Incomplete {
            url: redact(&self.source.options.url),
            detail,
        }
    }

    fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    /// Stops the restore: cancels the running object store requests and rejects new ones.
    pub fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        self.source.stop();
        drop(self.rounds.lock());
        self.state_changed.notify_all();
    }
}
