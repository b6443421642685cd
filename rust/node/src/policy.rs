//! When a node flushes, and how it spends its background I/O on compaction, garbage collection and the scrub.

use aurora_page::{Lsn, inject_bug};
use aurora_redo::PgId;
use aurora_store::{NodeStore, Roots, SharedImages, StoreError, WalSet};

/// A node flushes when its records take this much memory. A small record takes several times its size in the WAL.
pub const FLUSH_AT_MEMORY_BYTES: u64 = 4 << 20;
/// The nodes of a WAL flush when it has grown to this size, so that an open never reads more than 64 MiB of it.
const FLUSH_AT_BYTES: u64 = 40 << 20;
/// The scrub reads one byte for this many bytes of compaction's budget.
pub(crate) const SCRUB_SHARE: u64 = 16;

/// Whether a WAL, or the memory of one of its nodes, is full enough for a flush.
pub fn is_flush_due<'s>(wal: &WalSet, stores: impl IntoIterator<Item = &'s NodeStore>) -> bool {
    let is_full = |store: &NodeStore| store.unflushed_bytes() >= FLUSH_AT_MEMORY_BYTES;
    wal.used_bytes() >= FLUSH_AT_BYTES || stores.into_iter().any(is_full)
}

/// Whether a flush lets disk space come back. Drivers ask when commits pause, because no other flush will come.
pub fn flush_frees_space<'s>(
    wal: &WalSet,
    stores: impl IntoIterator<Item = &'s NodeStore>,
) -> bool {
    wal.is_oversized() || stores.into_iter().any(NodeStore::has_unflushed_frees)
}

/// Divides a budget into slices of at most `slice` bytes. Urgent work, such as a flush, runs between two slices.
pub fn slices(budget: u64, slice: u64) -> impl Iterator<Item = u64> {
    (0..budget.div_ceil(slice)).map(move |index| (budget - index * slice).min(slice))
}

/// One slice of compaction and garbage collection.
pub struct Compaction<'a> {
    /// The page versions that must be kept.
    pub roots: &'a Roots,
    /// Page images for the same roots, which the nodes of one process build only once.
    pub images: Option<&'a SharedImages<'a>>,
    /// About how many bytes each of the two steps may use.
    pub step_bytes: u64,
    /// About how many both together may use.
    pub total_bytes: u64,
}

impl<'a> Compaction<'a> {
    /// The slice of a node that has its disk to itself.
    pub fn new(roots: &'a Roots, step_bytes: u64) -> Compaction<'a> {
        Compaction {
            roots,
            images: None,
            step_bytes,
            total_bytes: u64::MAX,
        }
    }

    /// Runs the slice, and returns the bytes used. The free extents of `mapped` groups count as garbage.
    ///
    /// An error that a peer can repair goes to `on_unreadable`, and does not fail the slice.
    pub fn run(
        &self,
        store: &NodeStore,
        mapped: impl IntoIterator<Item = PgId>,
        on_unreadable: impl Fn(StoreError),
    ) -> Result<u64, StoreError> {
        let (roots, for_images) = (self.roots, self.roots);
        let all = Roots {
            vdl: Lsn::MAX,
            ..roots.clone()
        };
        inject_bug!(ImageAboveVdl => let for_images = &all);
        let vacated =
            (mapped.into_iter()).try_for_each(|pg| store.reclaim_if_unused(pg, roots).map(drop));
        let compacted = match self.images {
            Some(images) => store.compact_sharing(self.step_bytes, images),
            None => store.compact(self.step_bytes, for_images),
        };
        let left = (self.total_bytes).saturating_sub(*compacted.as_ref().unwrap_or(&0));
        let collected = store.collect(self.step_bytes.min(left), roots);
        let mut used = 0;
        for step in [vacated.map(|()| 0), compacted, collected] {
            match step {
                Err(error) if error.other_copy_may_have_it() => on_unreadable(error),
                step => used += step?,
            }
        }
        Ok(used)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_high_limit_gives_more_slices_and_no_longer_ones() {
        assert_eq!(Vec::from_iter(slices(1, 64)), [1]);
        assert_eq!(Vec::from_iter(slices(133, 64)), [64, 64, 5]);
        assert_eq!(slices(u64::MAX, 64).next(), Some(64));
    }
}
