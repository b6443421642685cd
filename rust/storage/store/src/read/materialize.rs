//! Builds a page as of an LSN from its newest usable image and the records after it.

use aurora_page::{Lsn, Opened, Page, PageId};
use aurora_redo::{History, Op, Record, RedoError, apply_in_place, apply_reference};

use crate::error::StoreError;
use crate::node::NodeStore;
use crate::read::chain::Chain;

/// A page that [`NodeStore::catch_up`] has built, and the work that it took.
#[derive(Debug)]
pub struct CaughtUp {
    /// The page.
    pub page: Page,
    /// The number of ops applied. A record that combines several row changes counts once for each.
    pub records: usize,
    /// The number of layers that supplied an image or records.
    pub layers: usize,
}

impl NodeStore {
    /// Builds the page as of LSN `at` on the timeline `history`. A page that was never written is [`Page::empty`].
    ///
    /// Uses only this copy's data. The caller must check the SCL to know that the copy is complete up to `at`.
    pub fn materialise(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<Page, StoreError> {
        let mut chain = [Chain::of(page)];
        self.find_retained_chains(&mut chain, at, history)?;
        self.read_page(&chain[0])
            .inspect_err(|e| self.record_corruption(e))
    }

    /// Builds the page without checking the GC horizon. Below the horizon, the result may be too old a version.
    pub(crate) fn version_at(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<Page, StoreError> {
        let mut chain = [Chain::of(page)];
        self.find_chains(&mut chain, at, history)?;
        self.read_page(&chain[0])
            .inspect_err(|e| self.record_corruption(e))
    }

    /// Like [`materialise`](Self::materialise), but starts from an earlier version of the page on the same timeline,
    /// which is known to be current up to `current_upto`. Older layers are not searched.
    pub fn catch_up(
        &self,
        (mut page, current_upto): (Page, Lsn),
        at: Lsn,
        history: &History,
    ) -> Result<CaughtUp, StoreError> {
        let mut chain = [Chain::since(page.id(), page.lsn(), current_upto)];
        self.find_retained_chains(&mut chain, at, history)?;
        let [chain] = &chain;
        match chain.image.is_some() || chain.initialising_record().is_some() {
            true => {
                page = self
                    .read_page(chain)
                    .inspect_err(|e| self.record_corruption(e))?
            }
            false => apply_all(&mut page, &chain.records)?,
        }
        Ok(CaughtUp {
            page,
            records: Record::count_ops(&chain.records),
            layers: chain.layers + usize::from(chain.image.is_some()),
        })
    }

    /// Like [`find_chains`](Self::find_chains), but fails if garbage collection may have removed a part of a chain.
    pub(crate) fn find_retained_chains(
        &self,
        chains: &mut [Chain],
        at: Lsn,
        history: &History,
    ) -> Result<(), StoreError> {
        let check = |chain: &Chain| self.check_retained(chain.page, at, history);
        chains.iter().try_for_each(check)?;
        self.find_chains(chains, at, history)?;
        // Check again, because garbage collection may have replaced layers since the first check. It raises the GC
        // horizon before replacing any, so this check detects that race.
        chains.iter().try_for_each(check)
    }

    fn check_retained(&self, page: PageId, at: Lsn, history: &History) -> Result<(), StoreError> {
        self.check_unreleased(page)?;
        let floor = self.floor();
        // If the timeline has no LSN between `at` and the GC horizon, the page is the same at both and can be read.
        match at < floor && history.next_after(at).is_some_and(|next| next <= floor) {
            true => Err(StoreError::BelowFloor { page, at, floor }),
            false => Ok(()),
        }
    }

    fn read_page(&self, chain: &Chain) -> Result<Page, StoreError> {
        self.build(chain, self.stored_start(chain)?)
    }

    /// Reads the stored page to which a chain's records are applied: an image, or a page in a blob. Returns `None` if
    /// the chain starts from an empty page.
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
        match chain
            .initialising_record()
            .map(|start| Op::parse(&start.op))
        {
            Some(Ok(Op::Reference { blob, index, .. })) => {
                self.blobs.page(blob, index, page).map(Some)
            }
            // A malformed record is reported later, when it is applied.
            _ => Ok(None),
        }
    }

    /// Builds the page by applying the chain's records to `start`, the result of [`Self::stored_start`].
    pub(crate) fn build(
        &self,
        chain: &Chain,
        start: Option<Opened<'_>>,
    ) -> Result<Page, StoreError> {
        let (id, page_bytes) = (chain.page, self.config.page_bytes);
        let start = start.map(|start| start.unseal(page_bytes)).transpose();
        let (mut page, records) = match (
            start.map_err(StoreError::of_page(id))?,
            chain.initialising_record(),
        ) {
            (Some(loaded), Some(reference)) => {
                let page = apply_reference(reference, loaded, page_bytes);
                (
                    page.map_err(|source| redo_error(id, source))?,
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
    let applied = records
        .iter()
        .try_for_each(|record| apply_in_place(page, record));
    applied.map_err(|source| redo_error(page.id(), source))
}

fn redo_error(page: PageId, source: RedoError) -> StoreError {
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
