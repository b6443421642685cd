//! Repacks the leaves that queries had to read whole into column runs, within the background's byte budget.
//!
//! A blob is stored and referred to within one round. So no tail is trimmed and no copy moves while it has no reference.

use std::time::{Duration, Instant};

use aurora_page::{LeafRef, PageId};
use aurora_proto::Volume;

use crate::error::Error;
use crate::maintenance::Maintenance;
use crate::storage::blob_upload::OpenBlobs;
use crate::util::clock::wall_us;
use crate::util::random::random_u64;

/// The leaves of one round and blob. Nothing is flushed meanwhile.
const LEAVES_A_ROUND: usize = 512;
/// References are given up after this long: they may be waiting for a flush, which this thread would have to do.
const WAIT_MAX: Duration = Duration::from_secs(10);

impl Maintenance {
    /// Repacks some leaves unless it is before `next`, which it then moves on by the time that their bytes take.
    pub(super) fn repack_some(&self, next: &mut Instant) {
        let (loose, now) = (&self.instances.scans.loose, Instant::now());
        if now < *next
            || loose.is_empty()
            || !self.is_sound()
            || self.is_tight()
            || self.must_postpone_upkeep()
        {
            return;
        }
        let leaves = loose.take(LEAVES_A_ROUND, now, |leaf| self.volume.changes.newest(leaf));
        // A leaf is read once, and its copies together take about twice its plain size.
        let bytes = 3 * leaves.len() * self.volume.geometry().page_bytes;
        let bytes_per_s = self.storage.options.background_bytes_per_s.max(1);
        *next = now + Duration::from_secs_f64(bytes as f64 / bytes_per_s as f64);
        match self.repack(&leaves) {
            // The next query offers the leaves again.
            Ok(()) | Err(Error::Interrupted) => {}
            Err(error) => self.storage.background.note(error),
        }
    }

    fn repack(&self, pages: &[PageId]) -> Result<(), Error> {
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
            let gives_up = || self.must_postpone_upkeep() || begun.elapsed() > WAIT_MAX;
            self.instances.run(&gives_up, |engine| {
                engine.repack_stored(&mut repack, blob, &is_unchanged, wall_us())
            })?;
            self.volume.wait(self.volume.numbered(), &gives_up)?;
        }
        Ok(())
    }
}
