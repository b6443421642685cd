//! Reuses the memory of dropped pages during batch writes.
//!
//! A batch of scattered rows evicts thousands of pages at once, and then fetches and copies as many. The allocator would
//! return that memory to the system in between, and faulting it in again costs more than the copies do.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

const SPARES_MAX: usize = 4096;
/// The lock is held for one push or pop.
const LOCK_TRIES: usize = 10_000;

static KEEPERS: AtomicUsize = AtomicUsize::new(0);
/// Nobody waits for this lock: a fork may have left it locked, and the allocator always works.
static SPARES: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());

/// While one exists, the memory of dropped pages is kept for new ones.
#[derive(Debug)]
pub struct SpareKeeper(());

impl Default for SpareKeeper {
    fn default() -> SpareKeeper {
        KEEPERS.fetch_add(1, Ordering::Relaxed);
        SpareKeeper(())
    }
}

impl Drop for SpareKeeper {
    fn drop(&mut self) {
        // The spares go even if other batches are open: one of those may stay open for long.
        KEEPERS.fetch_sub(1, Ordering::Relaxed);
        let locked = (0..LOCK_TRIES).find_map(|_| SPARES.try_lock().ok());
        let spares = locked.map(|mut spares| std::mem::take(&mut *spares));
        drop(spares);
    }
}

/// An empty buffer with room for exactly one page.
pub fn page_buffer(page_bytes: usize) -> Vec<u8> {
    let spare = is_kept().then(|| SPARES.try_lock().ok()?.pop()).flatten();
    let spare = spare.filter(|spare| spare.capacity() == page_bytes);
    spare.unwrap_or_else(|| Vec::with_capacity(page_bytes))
}

/// Takes the memory of a page that is being dropped, if it is wanted.
#[inline]
pub(crate) fn keep(bytes: &mut Box<[u8]>) {
    if is_kept()
        && let Ok(mut spares) = SPARES.try_lock()
        && spares.len() < SPARES_MAX
    {
        let mut spare = std::mem::take(bytes).into_vec();
        spare.clear();
        spares.push(spare);
    }
}

#[inline]
fn is_kept() -> bool {
    KEEPERS.load(Ordering::Relaxed) > 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Lsn, Page, PageId, VolumeId};

    #[test]
    fn a_page_in_reused_memory_has_nothing_of_the_one_before() {
        let (fresh, _keeper) = (Page::empty(PageId(1), 1024), SpareKeeper::default());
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
