//! Writes images of pages that have long record chains.
//!
//! A page gets a new image when the records since its last image reach `image_percent` of that image's size. At 50
//! percent, an image of 8 KiB is replaced by a new one after 4 KiB of records. Images then take at most twice the bytes
//! of the records, and a read applies about 4 KiB of records at most. A freed page gets an image at once, because that
//! image is tiny and makes all earlier data obsolete.
//!
//! An image costs as much CPU time as hundreds of records. It pays off only when the page is read from storage, or when
//! it lets garbage collection drop records. Under [`Load::WriteOnly`], an image is therefore *postponed* until the load
//! changes, the GC horizon reaches the page's chain, or the chain has grown several times as long.

use aurora_page::{Lsn, PageId};
use aurora_redo::History;

use crate::compact::round::{Load, Round};
use crate::compact::shared::BuiltImage;
use crate::error::StoreError;
use crate::layer::map::LayerSet;
use crate::layer::{ImageWriter, Meta};
use crate::node::NodeStore;
use crate::node::jobs::{ImageJob, Postponed};

/// An image layer is closed at this size.
const IMAGE_LAYER_BYTES: u64 = 64 << 20;
/// The budget charged for looking at a page.
const LOOKUP_BYTES: u64 = 64;
/// A postponed image waits for this multiple of the usual records. A small image, and a page's first one, wait longer.
const POSTPONED_FACTOR: u64 = 4;

/// What the indexes of the delta layers say about a page's records after its newest image.
struct Backlog {
    /// The bytes of the page's records in the layers that have any after the image.
    bytes: u64,
    /// An estimate of the part of `bytes` that is after the image.
    newer_bytes: u64,
    first: Lsn,
    last: Lsn,
    /// Whether the last record frees the page.
    is_freed: bool,
}

impl Backlog {
    fn of(set: &LayerSet, page: PageId, after: Lsn) -> Result<Backlog, StoreError> {
        let mut backlog = Backlog {
            bytes: LOOKUP_BYTES,
            newer_bytes: 0,
            first: Lsn::MAX,
            last: after,
            is_freed: false,
        };
        let deltas = set.deltas.iter();
        for layer in deltas.filter(|l| l.overlaps(page, after, Lsn::MAX)) {
            let meta = layer.meta()?;
            let listed = &meta.image_candidates;
            let found = listed.binary_search_by_key(&page, |it| it.page).ok();
            if let Some(found) = found.map(|i| &listed[i]).filter(|it| it.last_lsn > after) {
                backlog.bytes += found.bytes;
                backlog.newer_bytes += found.bytes - found.bytes_upto(after);
                backlog.first = backlog.first.min(found.first_lsn.max(after));
                if found.last_lsn > backlog.last {
                    (backlog.last, backlog.is_freed) = (found.last_lsn, found.is_freed);
                }
            }
        }
        Ok(backlog)
    }
}

impl NodeStore {
    /// Continues the job for about `budget` bytes. Returns the bytes used, and whether the job has ended.
    pub(super) fn step_images(
        &self,
        job: &mut ImageJob,
        postponed: &mut Postponed,
        budget: u64,
        round: Round<'_>,
    ) -> Result<(u64, bool), StoreError> {
        let before = job.bytes();
        let mut read = 0;
        while job.bytes() - before + read < budget {
            let from = job.last.map_or(PageId(0), |p| PageId(p.0 + 1));
            let Some(page) = self.next_candidate(from) else {
                return Ok((job.bytes() - before + read, true));
            };
            job.last = Some(page);
            match self.image_if_due(page, postponed, round) {
                Ok((chain, image)) => {
                    read += chain;
                    image.map_or(Ok(()), |image| self.write_image(job, &image))?;
                }
                // Record the corruption and skip the page, which gets its image after the repair.
                Err(error) if error.other_copy_may_have_it() => self.record_corruption(&error),
                Err(error) => return Err(error),
            }
            if job.bytes() >= IMAGE_LAYER_BYTES {
                return Ok((job.bytes() - before + read, true));
            }
        }
        Ok((job.bytes() - before + read, false))
    }

    fn next_candidate(&self, from: PageId) -> Option<PageId> {
        let mut candidates = self.candidates.lock();
        let page = candidates.range(from..).next().copied()?;
        candidates.remove(&page);
        Some(page)
    }

    fn write_image(&self, job: &mut ImageJob, image: &BuiltImage) -> Result<(), StoreError> {
        let writer = match &mut job.writer {
            Some(writer) => writer,
            none => none.insert(ImageWriter::create(&self.map.dir, self.map.number())?),
        };
        writer.push(&image.entry, &image.sealed)
    }

    /// Builds a new image of the page if enough records have accumulated. Also returns the budget to charge, in bytes.
    fn image_if_due(
        &self,
        page: PageId,
        postponed: &mut Postponed,
        round: Round<'_>,
    ) -> Result<(u64, Option<BuiltImage>), StoreError> {
        const NOT_DUE: (u64, Option<BuiltImage>) = (LOOKUP_BYTES, None);
        postponed.pages.remove(&page);
        let (roots, page_bytes) = (round.roots, self.config.page_bytes as u64);
        let history = roots.histories.first();
        let Some(history) = history.filter(|_| !self.is_moved_away(page)) else {
            return Ok(NOT_DUE);
        };
        let set = self.map.set();
        let is_valid = |origin, lsn| history.contains(origin, lsn);
        let (after, size) = match set.image(&self.map.cache, page, roots.vdl, is_valid)? {
            Some((_, image)) => (image.lsn, u64::from(image.len)),
            None => (Lsn::NONE, page_bytes / 2),
        };
        let backlog = Backlog::of(&set, page, after)?;
        let due_bytes = (size * self.config.image_percent as u64).div_ceil(100);
        if !backlog.is_freed && backlog.bytes < due_bytes {
            return Ok(NOT_DUE);
        }
        // The records that fill a new page are as large as the page, so an image would replace them with little gain.
        let least_wait = if after.is_none() {
            2 * page_bytes
        } else {
            page_bytes / 2
        };
        let may_wait = round.load == Load::WriteOnly
            && !backlog.is_freed
            && backlog.first > roots.floor
            && backlog.newer_bytes < (due_bytes * POSTPONED_FACTOR).max(least_wait);
        if may_wait {
            postponed.pages.insert(page, backlog.first);
            return Ok(NOT_DUE);
        }
        // A shared image from a lagging copy would not shorten the chain, so require one that has the newest record.
        let newest = backlog.last.min(roots.vdl);
        let is_newer = |image: &BuiltImage| image.entry.lsn > after;
        if let Some(shared) = round.shared
            && let Some(image) = shared.image(page, newest)
        {
            shared.note_saved(backlog.bytes);
            return Ok((backlog.bytes, Some(image).filter(is_newer)));
        }
        // For a repacked leaf, also require enough records since the repack. An image would replace the leaf's columnar
        // form in the blob, and so undo the repack.
        let since_repack = || self.bytes_since_repack(page, (after, roots.vdl), history);
        if !backlog.is_freed && since_repack()?.is_some_and(|bytes| bytes < due_bytes) {
            return Ok(NOT_DUE);
        }
        let image = self.build_image(page, &backlog, roots.vdl, history)?;
        round.shared.inspect(|shared| shared.add_image(&image));
        Ok((backlog.bytes, Some(image).filter(is_newer)))
    }

    fn build_image(
        &self,
        page: PageId,
        backlog: &Backlog,
        vdl: Lsn,
        history: &History,
    ) -> Result<BuiltImage, StoreError> {
        // Take the image at the LSN that freed the page. A bulk load may have reused the page since, and an image of
        // that newer version would replace the blob's columnar form, which is faster to scan.
        let freed = (backlog.is_freed && backlog.last <= vdl)
            .then(|| self.version_at(page, backlog.last, history));
        self.reads.note_own();
        let page = match freed {
            Some(Ok(freed)) if freed.lsn() == backlog.last => freed,
            _ => self.materialise(page, vdl, history)?,
        };
        Ok(BuiltImage::of(&page))
    }

    /// Makes the pages whose images need not wait any longer candidates again.
    pub(super) fn resume_images(&self, postponed: &mut Postponed, round: Round<'_>) {
        let upto = match round.load {
            Load::WriteOnly => round.roots.floor,
            Load::Light | Load::Mixed => Lsn::MAX,
        };
        if std::mem::replace(&mut postponed.resumed_upto, upto) != upto {
            let mut candidates = self.candidates.lock();
            postponed.pages.retain(|page, first| {
                let is_due = *first <= upto;
                candidates.extend(is_due.then_some(*page));
                !is_due
            });
        }
    }

    /// Rebuilds the set of image candidates after the node is opened.
    pub(super) fn find_candidates(&self) -> Result<(), StoreError> {
        for layer in &self.map.set().deltas {
            let meta = layer.meta().inspect_err(|e| self.record_corruption(e))?;
            self.note_candidates(meta);
        }
        Ok(())
    }

    /// Marks the pages with many records in a layer as candidates for an image.
    pub(crate) fn note_candidates(&self, meta: &Meta) {
        let pages = meta.image_candidates.iter().map(|candidate| candidate.page);
        self.candidates.lock().extend(pages);
    }
}
