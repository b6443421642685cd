//! Reuses the memory of dropped pages during batch writes.
//!
//! A batch write whose rows are spread over many leaves evicts thousands of pages at once, and then fetches and copies
//! a similar number. Without reuse, the allocator would return the evicted pages' memory to the system in between, and
//! faulting it in again costs more than copying the pages.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

const SPARES_MAX: usize = 4096;
/// The maximum number of attempts to lock the pool in order to free its buffers. Other threads hold the lock only for
/// one push or pop.
const LOCK_TRIES: usize = 10_000;

static ACTIVE_GUARDS: AtomicUsize = AtomicUsize::new(0);
/// The pool of reusable page buffers. It is only locked with `try_lock`, because a process fork may have left it
/// locked. If locking fails, the caller uses the allocator.
static SPARES: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());

/// While a `BufferReuseGuard` exists, the buffers of dropped pages are kept for reuse.
#[derive(Debug)]
pub struct BufferReuseGuard(());

impl Default for BufferReuseGuard {
    fn default() -> BufferReuseGuard {
        ACTIVE_GUARDS.fetch_add(1, Ordering::Relaxed);
        BufferReuseGuard(())
    }
}

impl Drop for BufferReuseGuard {
    fn drop(&mut self) {
        // Free the spares even if other guards exist, because the batch write that holds one may stay open for a long
        // time.
        ACTIVE_GUARDS.fetch_sub(1, Ordering::Relaxed);
        let locked = (0..LOCK_TRIES).find_map(|_| SPARES.try_lock().ok());
        let spares = locked.map(|mut spares| std::mem::take(&mut *spares));
        drop(spares);
    }
}

/// An empty buffer with capacity for exactly one page.
pub fn page_buffer(page_bytes: usize) -> Vec<u8> {
    let spare = is_reuse_enabled()
        .then(|| SPARES.try_lock().ok()?.pop())
        .flatten();
    let spare = spare.filter(|spare| spare.capacity() == page_bytes);
    spare.unwrap_or_else(|| Vec::with_capacity(page_bytes))
}

/// Keeps the buffer of a dropped page, if reuse is enabled and the pool is not full.
#[inline]
pub(crate) fn recycle(bytes: &mut Box<[u8]>) {
    if is_reuse_enabled()
        && let Ok(mut spares) = SPARES.try_lock()
        && spares.len() < SPARES_MAX
    {
        let mut spare = std::mem::take(bytes).into_vec();
        spare.clear();
        spares.push(spare);
    }
}

#[inline]
fn is_reuse_enabled() -> bool {
    ACTIVE_GUARDS.load(Ordering::Relaxed) > 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Lsn, Page, PageId, VolumeId};

    #[test]
    fn a_page_in_reused_memory_has_nothing_of_the_one_before() {
        let (fresh, _keeper) = (Page::empty(PageId(1), 1024), BufferReuseGuard::default());
        for page_bytes in [1024, 2048] {
            let mut used = Page::empty(PageId(2), page_bytes);
            used.stamp(VolumeId(3), Lsn(4));
            used.bytes_mut()[500] = 5;
            drop(used);
            assert_eq!(Page::empty(PageId(1), 1024), fresh);
            assert_eq!(fresh.clone(), fresh);
        }
    }
}
