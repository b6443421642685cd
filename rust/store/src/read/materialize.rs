//! Builds a page as of an LSN from its newest usable image and the records after it.

use aurora_page::{Lsn, Opened, Page, PageId};
use aurora_redo::{History, Op, Record, RedoError, apply, apply_reference};

use crate::error::StoreError;
use crate::node::NodeStore;
use crate::read::chain::Chain;

/// A page that [`NodeStore::catch_up`] has built, and the work that it took.
#[derive(Debug)]
pub struct CaughtUp {
    /// The page.
    pub page: Page,
    /// Records that were applied. Each part of a combined record counts.
    pub records: usize,
    /// Layers that had an image or records for it.
    pub layers: usize,
}

impl NodeStore {
    /// The page as of `at` in `history`; a page that was never written is [`Page::empty`].
    ///
    /// It answers from this copy alone: whether the copy is complete up to `at` is for the caller to know (its SCL).
    pub fn materialise(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<Page, StoreError> {
        self.check_retained(page, at, history)?;
        self.version_at(page, at, history)
    }

    /// The same without a look at the GC horizon. Below it, the result may be an older version.
    pub(crate) fn version_at(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<Page, StoreError> {
        let mut chain = [Chain::of(page)];
        self.find_chains(&mut chain, at, history)?;
        self.read_page(&chain[0]).inspect_err(|e| self.note(e))
    }

    /// As [`materialise`](Self::materialise), for a caller that has an earlier version of the page in `history`, which
    /// is right up to `right_upto`. Older layers are not searched.
    pub fn catch_up(
        &self,
        (mut page, right_upto): (Page, Lsn),
        at: Lsn,
        history: &History,
    ) -> Result<CaughtUp, StoreError> {
        self.check_retained(page.id(), at, history)?;
        let mut chain = [Chain::since(page.id(), page.lsn(), right_upto)];
        self.find_chains(&mut chain, at, history)?;
        let [chain] = &chain;
        match chain.image.is_some() || chain.life_start().is_some() {
            true => page = self.read_page(chain).inspect_err(|e| self.note(e))?,
            false => apply_all(&mut page, &chain.records)?,
        }
        Ok(CaughtUp {
            page,
            records: Record::count_ops(&chain.records),
            layers: chain.layers + usize::from(chain.image.is_some()),
        })
    }

    pub(crate) fn check_retained(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<(), StoreError> {
        self.check_unreleased(page)?;
        let floor = self.floor();
        // Where nothing of the History lies between, the page is what it is at the floor.
        match at < floor && history.next_after(at).is_some_and(|next| next <= floor) {
            true => Err(StoreError::BelowFloor { page, at, floor }),
            false => Ok(()),
        }
    }

    fn read_page(&self, chain: &Chain) -> Result<Page, StoreError> {
        self.build(chain, self.stored_start(chain)?)
    }

    /// The image that a chain begins with, or the page of a blob; `None` if it begins with an empty page.
    pub(crate) fn stored_start(
        &self,
        chain: &Chain,
    ) -> Result<Option<Opened<'static>>, StoreError> {
        let page = chain.page;
        if let Some((layer, image)) = &chain.image {
            let sealed = layer.image(image)?;
            let opened = Opened::new(&sealed, page).map_err(StoreError::of_page(page))?;
            let header = opened.header();
            if (header.lsn, header.origin) != (image.lsn, image.origin) {
                let fault = format!(
                    "the image of page {page} at LSN {} does not match its index entry at LSN {}",
                    header.lsn, image.lsn
                );
                return Err(StoreError::corrupt(&layer.path, image.offset, fault));
            }
            return Ok(Some(opened.into_owned()));
        }
        match chain.life_start().map(|start| Op::parse(&start.op)) {
            Some(Ok(Op::Reference { blob, index, .. })) => {
                self.blobs.page(blob, index, page).map(Some)
            }
            // Applying a record that does not parse reports it.
            _ => Ok(None),
        }
    }

    /// Applies the records of a chain to its [start](Self::stored_start).
    pub(crate) fn build(
        &self,
        chain: &Chain,
        start: Option<Opened<'_>>,
    ) -> Result<Page, StoreError> {
        let (id, page_bytes) = (chain.page, self.config.page_bytes);
        let start = start.map(|start| start.unseal(page_bytes)).transpose();
        let (mut page, records) =
            match (start.map_err(StoreError::of_page(id))?, chain.life_start()) {
                (Some(loaded), Some(reference)) => {
                    let page = apply_reference(reference, loaded, page_bytes);
                    (
                        page.map_err(|source| wrong(id, source))?,
                        &chain.records[1..],
                    )
                }
                (Some(image), None) => (image, &chain.records[..]),
                (None, _) => (Page::empty(id, page_bytes), &chain.records[..]),
            };
        apply_all(&mut page, records)?;
        Ok(page)
    }
}

fn apply_all(page: &mut Page, records: &[Record]) -> Result<(), StoreError> {
    let applied = records.iter().try_for_each(|record| apply(page, record));
    applied.map_err(|source| wrong(page.id(), source))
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
