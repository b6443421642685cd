//! A disk wrapper that runs the I/O in some node directories under a [`Watchdog`], which detects a hung disk. All other
//! calls pass straight through. A call that runs on a helper thread can be abandoned if it hangs.
//!
//! | caller | reads | writes |
//! |---|---|---|
//! | the node's WAL thread, which may block | inline, watched | inline, watched |
//! | background work, which must continue for other nodes | on a helper | on a helper |
//! | any other thread | inline: a context switch costs more than the read | on a helper |

use std::borrow::Borrow;
use std::cell::Cell;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_store::{DirectFile, Disk, DiskFile, OpenMode, forward};
use parking_lot::RwLock;

use crate::io::throttle::Pace;
use crate::io::watchdog::Watchdog;

/// The class of the thread that does the I/O.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    /// A thread that writes a WAL.
    Log,
    /// A thread of background work.
    Background,
    /// Any other thread.
    Other,
}

thread_local! {
    static CALLER: Cell<Caller> = const { Cell::new(Caller::Other) };
}

impl Caller {
    /// Sets the current thread's I/O class to `self`, and runs `body`.
    pub fn runs<T>(self, body: impl FnOnce() -> T) -> T {
        CALLER.set(self);
        body()
    }

    /// Returns the calling thread's class, which its helper threads inherit.
    pub(crate) fn current() -> Caller {
        CALLER.get()
    }
}

/// Wraps `work` so that another thread runs it with this thread's [`Caller`] and [`Pace`].
pub(crate) fn with_current_io_class<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let (caller, pace) = (Caller::current(), Pace::current());
    move || caller.runs(|| pace.runs(work))
}

/// The directories that are watched.
#[derive(Debug, Default)]
pub struct Watchdogs(RwLock<Vec<(PathBuf, Arc<Watchdog>)>>);

impl Watchdogs {
    /// Returns a directory's watchdog, creating it if necessary.
    pub fn watch(&self, dir: &Path) -> Arc<Watchdog> {
        self.watchdog_for(dir).unwrap_or_else(|| {
            let watchdog = Arc::<Watchdog>::default();
            self.0.write().push((dir.to_path_buf(), watchdog.clone()));
            watchdog
        })
    }

    /// Waits for all abandoned calls, then removes the watchdogs.
    pub fn end(&self) {
        let watched = self.0.read().clone();
        watched.iter().for_each(|(_, watchdog)| watchdog.resume());
        self.0.write().clear();
    }

    fn watchdog_for(&self, path: &Path) -> Option<Arc<Watchdog>> {
        let watched = self.0.read();
        let found = watched.iter().find(|(dir, _)| path.starts_with(dir));
        found.map(|(_, watchdog)| watchdog.clone())
    }

    /// Runs an I/O call under the watchdog of `path`, if any. The arguments are copied only for a helper thread.
    fn call<On, With, T>(
        &self,
        path: &Path,
        (on, with): (&Arc<On>, &With),
        make: impl FnOnce(&On, &With) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T>
    where
        On: Send + Sync + ?Sized + 'static,
        With: ToOwned<Owned: Send + 'static> + ?Sized + 'static,
        T: Send + 'static,
    {
        let Some(watchdog) = self.watchdog_for(path) else {
            return make(on, with);
        };
        if CALLER.get() == Caller::Log {
            let _call = watchdog.begin();
            return make(on, with);
        }
        let (on, with) = (on.clone(), with.to_owned());
        watchdog.run(with_current_io_class(move || make(&on, with.borrow())))
    }
}

/// The disk of a cluster with its watchdogs.
#[derive(Debug)]
pub struct WatchedDisk {
    inner: Arc<dyn Disk>,
    watchdogs: Arc<Watchdogs>,
}

impl WatchedDisk {
    /// Wraps `inner`, so that `watchdogs` see its calls.
    pub fn over(inner: Arc<dyn Disk>, watchdogs: Arc<Watchdogs>) -> Arc<dyn Disk> {
        Arc::new(WatchedDisk { inner, watchdogs })
    }

    fn call<T: Send + 'static>(
        &self,
        path: &Path,
        make: impl FnOnce(&(dyn Disk + 'static), &Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.watchdogs.call(path, (&self.inner, path), make)
    }
}

impl Disk for WatchedDisk {
    // These calls bypass the watchdog, because a timeout would be mistaken for a missing file or device.
    forward!(inner: list, exists, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let inner = match (mode, CALLER.get()) {
            (OpenMode::Read, Caller::Other) => self.inner.open(path, mode),
            _ => self.call(path, move |disk, path| disk.open(path, mode)),
        };
        Ok(Arc::new(WatchedFile {
            inner: inner?,
            path: path.to_path_buf(),
            watchdogs: self.watchdogs.clone(),
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.call(path, |disk, path| disk.create_dir_all(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let to = to.to_path_buf();
        self.call(from, move |disk, from| disk.rename(from, &to))
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let from = from.to_path_buf();
        self.call(to, move |disk, to| disk.link(&from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.call(path, |disk, path| disk.remove_file(path))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.call(path, |disk, path| disk.remove_dir_all(path))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.call(dir, |disk, dir| disk.sync_dir(dir))
    }
}

#[derive(Debug)]
struct WatchedFile {
    inner: Arc<dyn DiskFile>,
    path: PathBuf,
    watchdogs: Arc<Watchdogs>,
}

impl WatchedFile {
    fn call<T: Send + 'static>(
        &self,
        buf: &[u8],
        make: impl FnOnce(&(dyn DiskFile + 'static), &[u8]) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.watchdogs.call(&self.path, (&self.inner, buf), make)
    }
}

impl DiskFile for WatchedFile {
    forward!(inner: len, is_linked);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        if CALLER.get() == Caller::Other || self.watchdogs.watchdog_for(&self.path).is_none() {
            return self.inner.read_exact_at(buf, offset);
        }
        let mut read = vec![0; buf.len()];
        let read = self.call(&[], move |file, _| {
            file.read_exact_at(&mut read, offset).map(|()| read)
        })?;
        buf.copy_from_slice(&read);
        Ok(())
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.call(buf, move |file, buf| file.write_all_at(buf, offset))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.call(&[], |file, _| file.sync_data())
    }

    fn write_back(&self) -> io::Result<()> {
        self.call(&[], |file, _| file.write_back())
    }

    fn evict(&self, bytes: Range<u64>) {
        // Ignore the error. The next call reports a hung disk.
        let _ = self.call(&[], move |file, _| {
            file.evict(bytes);
            Ok(())
        });
    }

    fn prefetch(&self, bytes: Range<u64>) {
        // Ignore the error. The next call reports a hung disk.
        let _ = self.call(&[], move |file, _| {
            file.prefetch(bytes);
            Ok(())
        });
    }

    fn direct(&self) -> Option<&dyn DirectFile> {
        let is_watched = self.watchdogs.watchdog_for(&self.path).is_some();
        self.inner.direct().filter(|_| !is_watched)
    }

    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.call(buf, move |file, buf| file.write_durable_at(buf, offset))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.call(&[], move |file, _| file.set_len(len))
    }

    fn allocate(&self, bytes: Range<u64>) -> io::Result<()> {
        self.call(&[], move |file, _| file.allocate(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A helper thread must inherit its caller's I/O class and pace. Otherwise background writes to a watched disk
    /// would neither be throttled nor yield to the WAL.
    #[test]
    fn a_helper_calls_the_disk_as_its_caller_does() {
        let (watchdogs, dir) = (Watchdogs::default(), Path::new("node"));
        watchdogs.watch(dir);
        let who = |_: &(), _: &()| Ok((Caller::current(), Pace::current()));
        let ask = || watchdogs.call(dir, (&Arc::new(()), &()), who).unwrap();
        let background = Caller::Background.runs(|| Pace::Throttled.runs(ask));
        assert!(background == (Caller::Background, Pace::Throttled));
        assert!(Caller::Other.runs(ask) == (Caller::Other, Pace::Unthrottled));
    }
}
