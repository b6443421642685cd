//! In a debug build, tracks whether the current thread keeps other commits waiting, so that the SQL layer can assert
//! that it runs no user's function there [24].

use std::cell::Cell;

thread_local! {
    static GUARDS: Cell<usize> = const { Cell::new(0) };
}

/// Whether this thread is building an MTR under the commit lock, or a large commit. Always false in a release build.
pub fn is_blocking_commits() -> bool {
    GUARDS.get() > 0
}

/// Makes [`is_blocking_commits`] true until it is dropped.
pub(crate) struct BlockingCommits(());

impl BlockingCommits {
    #[inline]
    pub fn begin() -> BlockingCommits {
        if cfg!(debug_assertions) {
            GUARDS.set(GUARDS.get() + 1);
        }
        BlockingCommits(())
    }
}

impl Drop for BlockingCommits {
    #[inline]
    fn drop(&mut self) {
        if cfg!(debug_assertions) {
            GUARDS.set(GUARDS.get() - 1);
        }
    }
}
