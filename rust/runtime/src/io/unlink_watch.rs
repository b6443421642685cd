//! Detects removed files without checking each file on every commit.
//!
//! Whether six directories and the lock are still there is asked before every acknowledgement [8]. As seven calls that was 6 us of a
//! commit. The kernel tells of an unlinked file before the unlinking call returns (inotify), so one call that finds nothing to read
//! is as good; after anything was read the files are asked again, each time.

use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use rustix::fs::inotify::{CreateFlags, WatchFlags, add_watch, init};
use rustix::io::{Errno, read};

use crate::sync::Mutex;

/// A watch on files that should stay.
#[derive(Debug, Default)]
pub(crate) struct UnlinkWatch(Mutex<Option<OwnedFd>>);

impl UnlinkWatch {
    /// Watches the files. Where that cannot be done (no inotify, too many watches, a file that is gone), every question is answered
    /// by "perhaps". `present` says, once the watch has begun, that nothing was removed before; nobody is answered until it has.
    pub(crate) fn watch(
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
            // Its files have their names wherever it goes, by itself or with what it lies in. Of what may not be read, nothing is heard.
            for dir in home.ancestors() {
                let _ = add_watch(&fd, dir, WatchFlags::MOVE_SELF);
            }
            Ok::<_, Errno>(fd)
        };
        let mut watch = self.0.lock();
        *watch = watched().ok().filter(|_| present());
    }

    /// True when nothing has happened to any of the files since the watch began; false when they must be asked.
    pub(crate) fn none(&self) -> bool {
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
        assert!(!unlinks.none(), "nothing is watched yet");
        unlinks.watch(files.iter().cloned(), &dir, || false);
        assert!(!unlinks.none(), "something was removed before");
        unlinks.watch(files.iter().cloned(), &dir, || true);
        assert!(unlinks.none());
        // A handle that is still open does not hide the removal of the name.
        let _open = fs::File::open(&files[1]).expect("opened");
        fs::remove_file(&files[1]).expect("removed");
        assert!(!unlinks.none());
        assert!(!unlinks.none());
        unlinks.watch(files.iter().cloned(), &dir, || true);
        assert!(!unlinks.none(), "a file that is gone cannot be watched");
        fs::remove_dir_all(dir).expect("removed");
    }
}
