//! Builds a page as of an LSN from its newest usable image and the records after it.

use std::sync::Arc;

use aurora_page::{
    Lsn, Page, PageId, PageKind, PatchedLeaf, SealedRef, VolumeId, inject_bug, sealed_header,
    unseal,
};
use aurora_redo::{History, Op, Record, RedoError, apply, apply_reference, patch_leaf};
use bytes::Bytes;

use crate::error::StoreError;
use crate::layer::map::LayerSet;
use crate::layer::memory::MemLayer;
use crate::layer::{ImageEntry, Layer};
use crate::node::NodeStore;

/// What a page is made from.
struct Chain {
    image: Option<(Arc<Layer>, ImageEntry)>,
    /// Ascending; empty when the image is the page.
    records: Vec<Record>,
}

/// Most records for which a leaf stays sealed for a scan. Taking a row that has changed out of it costs 5 us, and unsealing all 170 rows
/// 8 us, so with more a scan that only sums up is slower than on the plain page by more than a quarter. Groups by texts would gain
/// from any number: a fold of the plain page takes 170 us, one of the sealed page with its patches 20.
const PATCHES_MAX: usize = 4;

/// A page as a scan wants it: the leaf as it was sealed, with what little has changed since, or the plain page.
#[derive(Debug)]
pub enum ScanPage {
    /// A leaf in the sealed form of its image or bulk load.
    Sealed {
        /// The leaf.
        leaf: SealedRef<'static>,
        /// The record that made it.
        lsn: Lsn,
    },
    /// Such a leaf, and the rows that came and went since.
    Patched(PatchedLeaf),
    /// The page as records have made it.
    Plain(Page),
}

impl ScanPage {
    /// The newest record of the page.
    pub fn lsn(&self) -> Lsn {
        match self {
            ScanPage::Sealed { lsn, .. } => *lsn,
            ScanPage::Patched(leaf) => leaf.header().lsn,
            ScanPage::Plain(page) => page.lsn(),
        }
    }
}

impl NodeStore {
    /// As [`materialise`](Self::materialise), without unsealing what can be scanned as it is.
    pub fn scan_page(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<ScanPage, StoreError> {
        self.check_unreleased(page)?;
        let floor = self.floor();
        if at < floor {
            return Err(StoreError::BelowFloor { page, at, floor });
        }
        let chain = self.present_chain(page, at, history)?;
        let found = match self.sealed_of(page, &chain) {
            Ok(Some(found)) => Ok(found),
            Ok(None) => self.build(page, chain).map(ScanPage::Plain),
            Err(error) => Err(error),
        };
        found.inspect_err(|e| self.note(e))
    }

    /// The sealed leaf that a chain begins with, if it does and few changes of rows follow, with these.
    fn sealed_of(&self, page: PageId, chain: &Chain) -> Result<Option<ScanPage>, StoreError> {
        let (start, later) = match (&chain.image, &chain.records[..]) {
            (Some(_), later) => (None, later),
            (None, [start, later @ ..]) => (Some(start), later),
            (None, []) => return Ok(None),
        };
        let is_patch = |record: &Record| Op::bytes_change_rows(&record.op);
        if later.len() > PATCHES_MAX || !later.iter().all(is_patch) {
            return Ok(None);
        }
        let Some((leaf, lsn)) = self.sealed_start(page, &chain.image, start)? else {
            return Ok(None);
        };
        inject_bug!(PatchesIgnored => return Ok(Some(ScanPage::Sealed { leaf, lsn })));
        if later.is_empty() {
            return Ok(Some(ScanPage::Sealed { leaf, lsn }));
        }
        // Whatever is wrong with a record, building the plain page finds it.
        let patched = patch_leaf(leaf, start, later, self.config.page_bytes);
        Ok(patched.ok().map(ScanPage::Patched))
    }

    /// The leaf of an image, or of the blob that a page's life begins with, and the record that made it.
    fn sealed_start(
        &self,
        page: PageId,
        image: &Option<(Arc<Layer>, ImageEntry)>,
        start: Option<&Record>,
    ) -> Result<Option<(SealedRef<'static>, Lsn)>, StoreError> {
        let (sealed, lsn): (Bytes, Lsn) = match (image, start) {
            (Some((layer, image)), _) => (layer.image(image)?, image.lsn),
            (None, Some(start)) => {
                let Ok(Op::Reference { blob, index, .. }) = Op::parse(&start.op) else {
                    return Ok(None);
                };
                (self.blobs.page(blob, index, page)?, start.lsn)
            }
            (None, None) => return Ok(None),
        };
        let wrong = |source| StoreError::Page { page, source };
        let header = sealed_header(&sealed, page).map_err(wrong)?;
        if header.kind != PageKind::Leaf {
            return Ok(None);
        }
        if let Some((layer, image)) = image {
            check_image(layer, image, header.lsn, header.origin)?;
        }
        let leaf = SealedRef::new(&sealed, page).map_err(wrong)?;
        Ok(Some((leaf.into_owned(), lsn)))
    }

    /// The page as of `at` in `history`; a page that was never written is [`Page::empty`].
    ///
    /// It answers from this copy alone: whether the copy is complete up to `at` is for the caller to know (its SCL).
    pub fn materialise(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<Page, StoreError> {
        self.check_unreleased(page)?;
        let floor = self.floor();
        // Where nothing of the History lies between, the page is what it is at the floor.
        if at < floor && history.next_after(at).is_some_and(|next| next <= floor) {
            return Err(StoreError::BelowFloor { page, at, floor });
        }
        // Memory before layers: a flush adds a layer before it lets the memory go.
        let chain = self.present_chain(page, at, history)?;
        self.build(page, chain).inspect_err(|e| self.note(e))
    }

    /// What the node now holds of `page` up to `at`.
    fn present_chain(&self, page: PageId, at: Lsn, history: &History) -> Result<Chain, StoreError> {
        // Memory before layers: a flush adds a layer before it lets the memory go.
        let memory = self.memory();
        let set = self.map.set();
        self.check_member(page)?;
        let chain = self.chain(&memory, &set, page, at, history);
        chain.inspect_err(|e| self.note(e))
    }

    fn chain(
        &self,
        memory: &[Arc<MemLayer>],
        set: &LayerSet,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<Chain, StoreError> {
        if let Some(broken) = set.broken.iter().find(|d| d.pages.contains(&page)) {
            return Err(broken.unreadable());
        }
        let image = set.image(&self.map.cache, page, at, |origin, lsn| {
            history.contains(origin, lsn)
        })?;
        let after = image.as_ref().map_or(Lsn::NONE, |(_, image)| image.lsn);
        let mut records = Vec::new();
        memory
            .iter()
            .for_each(|m| m.records_of(page, after, at, &mut records));
        settle(&mut records, history);
        for layer in &set.deltas {
            if !layer.overlaps(page, after, at) {
                continue;
            }
            // Later layers in this order have nothing newer, and nothing is missing in between.
            if records
                .last()
                .is_some_and(|r| layer.footer.last_lsn <= r.lsn)
                && linked(&records, after)
            {
                break;
            }
            let before = records.len();
            layer.records_of(&self.map.cache, page, after, at, &mut records)?;
            if records.len() > before {
                settle(&mut records, history);
            }
        }
        // A page's newest life is all that counts.
        if let Some(start) = records.iter().rposition(Record::starts_life) {
            records.drain(..start);
            return Ok(Chain {
                image: None,
                records,
            });
        }
        Ok(Chain { image, records })
    }

    fn build(&self, page: PageId, chain: Chain) -> Result<Page, StoreError> {
        let (mut built, records) = self.start_of(page, &chain)?;
        for record in records {
            apply(&mut built, record).map_err(|source| wrong(page, source))?;
        }
        Ok(built)
    }

    /// What a chain begins with, and the records after that.
    fn start_of<'c>(
        &self,
        page: PageId,
        chain: &'c Chain,
    ) -> Result<(Page, &'c [Record]), StoreError> {
        if let Some((layer, image)) = &chain.image {
            return Ok((self.unsealed(page, layer, image)?, &chain.records));
        }
        if let Some((first, others)) = chain.records.split_first()
            && let Some(referred) = self.referred(first)?
        {
            return Ok((referred, others));
        }
        let empty = Page::empty(page, self.config.page_bytes);
        Ok((empty, &chain.records))
    }

    fn unsealed(
        &self,
        page: PageId,
        layer: &Layer,
        image: &ImageEntry,
    ) -> Result<Page, StoreError> {
        let sealed = layer.image(image)?;
        let unsealed = unseal(&sealed, page, self.config.page_bytes);
        let unsealed = unsealed.map_err(|source| StoreError::Page { page, source })?;
        check_image(layer, image, unsealed.lsn(), unsealed.origin())?;
        Ok(unsealed)
    }

    /// What a page's life begins with where that is the page of a blob.
    fn referred(&self, start: &Record) -> Result<Option<Page>, StoreError> {
        let page = start.page;
        let op = Op::parse(&start.op).map_err(|source| wrong(page, source))?;
        let Op::Reference { blob, index, .. } = op else {
            return Ok(None);
        };
        let sealed = self.blobs.page(blob, index, page)?;
        let content = unseal(&sealed, page, self.config.page_bytes);
        let content = content.map_err(|source| StoreError::Page { page, source })?;
        let built = apply_reference(start, content, self.config.page_bytes);
        built.map(Some).map_err(|source| wrong(page, source))
    }
}

fn wrong(page: PageId, source: RedoError) -> StoreError {
    match source {
        RedoError::WrongPrev {
            lsn, expected, got, ..
        } => StoreError::Gap {
            page,
            lsn,
            expected,
            got,
        },
        source => StoreError::Redo { page, source },
    }
}

/// Checks that an image is the version that its layer lists.
fn check_image(
    layer: &Layer,
    image: &ImageEntry,
    lsn: Lsn,
    origin: VolumeId,
) -> Result<(), StoreError> {
    if (lsn, origin) == (image.lsn, image.origin) {
        return Ok(());
    }
    let fault = format!(
        "the image of page {} at LSN {lsn} does not match its index entry at LSN {}",
        image.page, image.lsn
    );
    Err(StoreError::corrupt(&layer.path, image.offset, fault))
}

/// Sorts, drops what did not happen and what came twice.
fn settle(records: &mut Vec<Record>, history: &History) {
    records.retain(|r| history.contains(r.origin, r.lsn));
    records.sort_by_key(|r| r.lsn);
    records.dedup_by_key(|r| r.lsn);
}

/// Do the records follow one another without a gap, from `after` or from the start of a life?
fn linked(records: &[Record], after: Lsn) -> bool {
    let mut next: Option<Lsn> = None;
    for record in records.iter().rev() {
        if next.is_some_and(|prev| prev != record.lsn) {
            return false;
        }
        if record.starts_life() {
            return true;
        }
        next = Some(record.prev_page);
    }
    next.is_none_or(|prev| prev == after)
}
