//! What nobody has asked for yet comes in the background: every object from its beginning, until nothing is missing.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::Builder;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use ring::digest::{self, SHA256};

use super::Filling;
use super::index::Index;
use super::object::{Coming, Trouble, WHOLE_BYTES};
use crate::backup::SIGNALS_EVERY;
use crate::backup::objects::Failed;
use crate::backup::pack::hex;
use crate::backup::watch;
use crate::error::Error;

/// Objects that come side by side.
const THREADS: usize = 4;
/// Ends of layers that are asked for side by side before the cluster opens: small requests, of a store that answers late.
const ENDS_THREADS: usize = 8;
/// The ends of a layer that opening a node reads.
const FOOTER_BYTES: u64 = 512;
/// What a crash makes to be fetched once more.
const SAVE_EVERY_BYTES: u64 = 64 << 20;
/// Name of the threads, and of those that bring ends.
const NAME: &str = "aurora-fill";
const ENDS_NAME: &str = "aurora-restore";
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

impl Filling {
    /// Brings what opening the nodes reads, while the caller watches.
    pub(crate) fn bring_ends(&self, going: &watch::Going) -> Result<(), Error> {
        let url = &self.source.options.url;
        let layers = self.objects.iter();
        let layers: Vec<_> = layers.filter(|o| o.file.starts_with("layers")).collect();
        going.expect(layers.iter().map(|o| o.entry.bytes.min(WHOLE_BYTES)).sum());
        let next = AtomicUsize::new(0);
        let some = || -> Result<(), Error> {
            while let Some(coming) = layers.get(next.fetch_add(1, Ordering::Relaxed)) {
                going.check()?;
                let raw = coming.entry.raw;
                for end in [0..FOOTER_BYTES, raw.saturating_sub(FOOTER_BYTES)..raw] {
                    let came = self.ensure(coming, end);
                    came.map_err(|trouble| match trouble {
                        Trouble::Store(failed) => failed.of(&self.source.options),
                        trouble => trouble.into_error(url),
                    })?;
                }
                going.count(coming.entry.bytes.min(WHOLE_BYTES));
            }
            Ok(())
        };
        side_by_side(ENDS_NAME, ENDS_THREADS.min(layers.len()), &some)
    }

    /// The body of the thread that brings the rest.
    ///
    /// `lost` gives the directories of nodes that are lost: nothing is brought there.
    pub(crate) fn run(&self, lost: &dyn Fn() -> Vec<PathBuf>) {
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
        let (next, troubles) = (AtomicUsize::new(0), Mutex::new(None));
        let pace = Pace {
            begun: Instant::now(),
            sent: Mutex::new(0),
        };
        let some = || -> Result<(), Error> {
            while let Some(coming) = self.objects.get(next.fetch_add(1, Ordering::Relaxed)) {
                if self.is_stopped() {
                    return Err(Error::Closed);
                }
                match self.bring(coming, &pace) {
                    Ok(()) => {}
                    Err(trouble) if trouble.is_of_object() => {
                        troubles.lock().get_or_insert(trouble);
                    }
                    Err(trouble) => {
                        next.store(self.objects.len(), Ordering::Relaxed);
                        return Err(trouble.into_error(url));
                    }
                }
                if self.unsaved.load(Ordering::Relaxed) >= SAVE_EVERY_BYTES {
                    self.save()?;
                }
            }
            Ok(())
        };
        let done = side_by_side(NAME, THREADS.min(self.objects.len()), &some);
        let saved = self.save();
        let trouble = troubles.into_inner();
        trouble.map_or(Ok(()), |trouble| Err(trouble.into_error(url)))?;
        done.and(saved)
    }

    /// Brings what is missing of an object, to all nodes.
    fn bring(&self, coming: &Coming, pace: &Pace) -> Result<(), Trouble> {
        if coming.is_whole() {
            return Ok(());
        }
        if !coming.is_sound() {
            self.bring_sound(coming, pace)?;
            coming.set_sound();
        }
        self.mend(coming)?;
        coming.set_whole();
        Ok(())
    }

    /// Brings what is missing of an object. One that an earlier process has not begun with is read from its beginning to its end, also
    /// what has come already, for its SHA-256.
    fn bring_sound(&self, coming: &Coming, pace: &Pace) -> Result<(), Trouble> {
        if coming.entry.bytes <= WHOLE_BYTES {
            self.bring_whole(coming)?;
            return self.keep_pace(pace, coming.entry.bytes);
        }
        let (index, pieces) = coming.index(&self.source)?;
        for (at, raw) in pieces {
            self.keep(coming, at, &raw)?;
        }
        let mut sha = Some(digest::Context::new(&SHA256));
        sha.iter_mut().for_each(|sha| sha.update(&index.head));
        let mut first = 0;
        while first < index.table.0.len() {
            let chunks = index.part(first, index.table.0.len());
            first = chunks.end;
            match &mut sha {
                Some(_) if coming.earlier.covers(&index.raw(&chunks)) => sha = None,
                Some(sha) => {
                    let (stored, raw) = coming.fetch(&self.source, &index, &chunks)?;
                    sha.update(&stored);
                    self.keep(coming, index.raw(&chunks).start, &raw)?;
                    self.keep_pace(pace, stored.len() as u64)?;
                }
                None => self.bring_missing(coming, &index, &chunks, pace)?,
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
                Err(coming.differs(expected, format!("sha-256 {got}")).into())
            }
        }
    }

    fn bring_missing(
        &self,
        coming: &Coming,
        index: &Index,
        chunks: &Range<usize>,
        pace: &Pace,
    ) -> Result<(), Trouble> {
        if coming.has(&index.raw(chunks)) {
            return Ok(());
        }
        self.ensure(coming, index.raw(chunks))?;
        let stored = index.stored(chunks);
        self.keep_pace(pace, stored.end - stored.start)
    }

    /// Waits for as long as what was sent should have taken.
    fn keep_pace(&self, pace: &Pace, bytes: u64) -> Result<(), Trouble> {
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
            true => Err(Failed::Cluster(Error::Closed).into()),
            false => Ok(()),
        }
    }

    /// Waits until everything is here.
    ///
    /// # Errors
    /// [`Error::Incomplete`] with what is wrong when another try does not go well, or it takes longer than `limit`;
    /// [`Error::Interrupted`], [`Error::Closed`].
    pub(crate) fn wait(
        &self,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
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
                return Err(self.not_complete(format!("not done after {:?}", begun.elapsed())));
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
    pub(crate) fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        self.source.stop();
        drop(self.rounds.lock());
        self.told.notify_all();
    }

    /// The name of its thread.
    pub(crate) fn thread_name() -> &'static str {
        NAME
    }
}

/// The same work by several threads, which share what is to be done. The first failure is that of all.
pub(super) fn side_by_side(
    name: &str,
    threads: usize,
    work: &(dyn Fn() -> Result<(), Error> + Sync),
) -> Result<(), Error> {
    let died = |_| {
        Err(Error::Corrupt {
            detail: "a thread of a restore died".into(),
        })
    };
    std::thread::scope(|scope| {
        // One that cannot be started is one less.
        let spawn = |_| {
            Builder::new()
                .name(name.into())
                .spawn_scoped(scope, work)
                .ok()
        };
        let threads: Vec<_> = (1..threads).filter_map(spawn).collect();
        let mut done = work();
        for thread in threads {
            done = done.and(thread.join().unwrap_or_else(died));
        }
        done
    })
}
