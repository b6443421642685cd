//! Detects removed files without checking each file on every commit.
//!
//! Before every acknowledgement, the six node directories and the lock file must still exist [8]. Seven system calls
//! would add 6 us to a commit. inotify queues its event before the unlink returns, so one read that finds no event
//! proves that they all still exist. After any event, each commit checks the files directly.

use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use rustix::fs::inotify::{CreateFlags, WatchFlags, add_watch, init};
use rustix::io::{Errno, read};

use crate::sync::Mutex;

/// An inotify watch on files that must not be removed.
#[derive(Debug, Default)]
pub struct UnlinkWatch(Mutex<Option<OwnedFd>>);

impl UnlinkWatch {
    /// Starts watching the files. `present` runs once the watch is active, to rule out an earlier removal. Calls of
    /// [`Self::none_removed`] block until it returns. If the watch cannot be set up (no inotify, too many watches, a
    /// missing file), every such call reports a possible removal.
    pub fn watch(
        &self,
        files: impl Iterator<Item = PathBuf>,
        home: &Path,
        present: impl FnOnce() -> bool,
    ) {
        let watched = || {
            let fd = init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
            let what = WatchFlags::ATTRIB | WatchFlags::DELETE_SELF | WatchFlags::MOVE_SELF;
            for file in files {
                add_watch(&fd, &file, what)?;
            }
            // Also watch the directory and its ancestors, because moving them raises no event on the files. Ignore
            // failures, since an unreadable ancestor cannot be watched.
            for dir in home.ancestors() {
                let _ = add_watch(&fd, dir, WatchFlags::MOVE_SELF);
            }
            Ok::<_, Errno>(fd)
        };
        let mut watch = self.0.lock();
        *watch = watched().ok().filter(|_| present());
    }

    /// Returns true if no watched file can have been removed, because inotify has reported no event. Otherwise the
    /// caller must check the files directly.
    pub fn none_removed(&self) -> bool {
        let mut watch = self.0.lock();
        let quiet = watch
            .as_ref()
            .is_some_and(|fd| read(fd, &mut [0u8; 1024]) == Err(Errno::AGAIN));
        if !quiet {
            *watch = None;
        }
        quiet
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_removed_file_is_noticed_and_stays_noticed() {
        let dir = std::env::temp_dir().join(format!("aurora-removals-{}", std::process::id()));
        fs::create_dir_all(&dir).expect("a directory");
        let files = [dir.join("a"), dir.join("b")];
        for file in &files {
            fs::write(file, "x").expect("written");
        }
        let unlinks = UnlinkWatch::default();
        assert!(!unlinks.none_removed(), "nothing is watched yet");
        unlinks.watch(files.iter().cloned(), &dir, || false);
        assert!(!unlinks.none_removed(), "something was removed before");
        unlinks.watch(files.iter().cloned(), &dir, || true);
        assert!(unlinks.none_removed());
        // A handle that is still open does not hide the removal of the name.
        let _open = fs::File::open(&files[1]).expect("opened");
        fs::remove_file(&files[1]).expect("removed");
        assert!(!unlinks.none_removed());
        assert!(!unlinks.none_removed());
        unlinks.watch(files.iter().cloned(), &dir, || true);
        assert!(
            !unlinks.none_removed(),
            "a file that is gone cannot be watched"
        );
        fs::remove_dir_all(dir).expect("removed");
    }
}
