//! Repacking converts individually stored leaves into column runs, the columnar format that a bulk load writes.
//!
//! The leaves keep their page ids and rows. They are written to a blob, and for each leaf that is still unchanged, a
//! redo record then points the page at that blob. The tree's structure stays the same, and no transaction sees a
//! conflict.

use aurora_page::{Lsn, Page, PageId, VolumeId, plan_blocks};
use aurora_proto::Volume;
use aurora_redo::{BlobId, Op};

use crate::engine::Engine;
use crate::error::Attempt;
use crate::storage::edit::Edit;
use crate::storage::parts::{LoadPart, Parts};

/// A repack in progress.
pub struct Repack {
    parts: Parts,
    branch: u64,
}

impl Repack {
    /// Returns the next batch of pages that the driver must append to a blob.
    pub fn take_part(&mut self) -> Option<LoadPart> {
        self.parts.take(true)
    }
}

impl<V: Volume> Engine<V> {
    /// Begins to repack `leaves`, which must be in ascending order and have been read on `branch`.
    pub fn begin_repack(&self, mut leaves: Vec<Page>, branch: u64, random: u64) -> Repack {
        // Skip leaves that would be alone in their column run, because repacking them gains nothing.
        let blocks = plan_blocks(&leaves, &self.geometry);
        let alone = blocks.iter().filter(|block| block.len() == 1);
        let alone: Vec<PageId> = alone.map(|block| leaves[block[0]].id()).collect();
        leaves.retain(|leaf| !alone.contains(&leaf.id()));
        for leaf in &mut leaves {
            // Stamp twice to clear both the page's LSN and its previous LSN.
            (0..2).for_each(|_| leaf.stamp(VolumeId::default(), Lsn::NONE));
        }
        let mut parts = Parts::of_repack(self.volume.spent().next().0, random, self.geometry);
        parts.add(leaves);
        Repack { parts, branch }
    }

    /// Logs references to a blob that a write quorum has stored. A retry resumes where it left off.
    ///
    /// `is_unchanged` is called under the commit lock, and must return true only if no redo record has changed the leaf
    /// since it was read.
    pub fn repack_stored(
        &self,
        repack: &mut Repack,
        blob: BlobId,
        is_unchanged: &dyn Fn(PageId) -> bool,
        now_us: i64,
    ) -> Attempt<()> {
        while let Some(blob_pages) = repack.parts.unreferenced_pages(blob) {
            let refer = |edit: &mut Edit<'_>, _: &_| {
                edit.check_branch(repack.branch)?;
                for &(page, object, index) in
                    blob_pages.iter().filter(|(page, ..)| is_unchanged(*page))
                {
                    let reference = Op::Reference {
                        object,
                        blob,
                        index,
                    };
                    edit.work.repack(page, &reference);
                }
                Ok(())
            };
            self.mutate_system(now_us, refer, |_, _, _| {})?;
            let referred = blob_pages.len();
            repack.parts.mark_referenced(blob, referred);
        }
        Ok(())
    }
}
