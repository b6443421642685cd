//! Rewrites (repacks) B+tree leaves as column runs, if queries had to read all of their columns. It stays within the
//! budget for background I/O.
//!
//! A blob is stored, and the records that refer to it are logged, within one maintenance round. The maintenance thread
//! therefore cannot trim a log-only copy, or move a copy to another node, between those two steps.

use std::time::{Duration, Instant};

use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::random::random_u64;
use aurora_page::{LeafRef, PageId};
use aurora_proto::Volume;
use aurora_volume::storage::blob_upload::OpenBlobs;

use crate::maintenance::Maintenance;

/// The most leaves in one round and one blob. Nothing is flushed during the round.
const LEAVES_PER_ROUND: usize = 512;
/// The timeout for committing the records that refer to a new blob. The commit may be waiting for a flush, which only
/// this thread does.
const WAIT_MAX: Duration = Duration::from_secs(10);

impl Maintenance {
    /// Repacks some leaves once the time `next` has come, and advances `next` to keep within the I/O budget.
    pub(super) fn repack_some(&self, next: &mut Instant) {
        let (loose, now) = (&self.instances.scans.loose, Instant::now());
        if now < *next
            || loose.is_empty()
            || !self.is_writable_and_healthy()
            || self.is_tight()
            || self.must_postpone_upkeep()
        {
            return;
        }
        let leaves = loose.take(LEAVES_PER_ROUND, now, |leaf| {
            self.volume.changes.newest(leaf)
        });
        // Estimate the I/O at three times the leaves' size: one read, and about twice the uncompressed size to write
        // all copies.
        let bytes = 3 * leaves.len() * self.volume.geometry().page_bytes;
        let bytes_per_s = self.storage.options.background_bytes_per_s.max(1);
        *next = now + Duration::from_secs_f64(bytes as f64 / bytes_per_s as f64);
        match self.repack(&leaves) {
            // An interrupted repack needs no retry, because the next query that reads these leaves queues them again.
            Ok(()) | Err(Error::Interrupted) => {}
            Err(error) => self.storage.background.note(error),
        }
    }

    fn repack(&self, pages: &[PageId]) -> Result<()> {
        let (storage, writer) = (&self.storage, self.instances.writer());
        let (branch, at) = (writer.branch(), self.volume.vdl());
        let mut leaves = Vec::with_capacity(pages.len());
        for page in pages {
            let page = storage.fetcher.page(&self.volume, *page, at)?;
            if LeafRef::new(&page).is_ok_and(|leaf| !leaf.is_empty()) {
                leaves.push(page);
            }
        }
        let mut repack = writer.begin_repack(leaves, branch, random_u64()?);
        let is_unchanged = |leaf| self.volume.changes.newest(leaf) <= at;
        let mut blobs = OpenBlobs::default();
        while let Some(part) = repack.take_part().filter(|_| !self.must_not_commit()) {
            storage.allow_column_runs()?;
            let Some(blob) = storage.store_part(blobs.join(part))? else {
                continue;
            };
            let begun = Instant::now();
            let should_abort = || self.must_postpone_upkeep() || begun.elapsed() > WAIT_MAX;
            self.instances.run(&should_abort, |engine| {
                engine.repack_stored(&mut repack, blob, &is_unchanged, wall_us())
            })?;
            self.volume.wait_for_assigned(&should_abort)?;
        }
        Ok(())
    }
}
