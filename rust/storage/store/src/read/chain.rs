//! Finds the chain of a page at an LSN: the newest usable image, and the records after it.
//!
//! ```text
//!   stored       images at 20 and 60; records 10 20 30 40 50 60; 40 is on an abandoned timeline
//!   read at 55   image 20, then records 30 and 50
//! ```
//! A record that initialises the page starts a new *life*, and makes the image and all earlier records unnecessary.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_redo::{History, Record};

use crate::error::StoreError;
use crate::layer::map::LayerSet;
use crate::layer::memory::MemLayer;
use crate::layer::{ImageEntry, Layer};
use crate::node::NodeStore;

/// The image and records from which one version of a page is built.
pub(crate) struct Chain {
    pub(crate) page: PageId,
    pub(crate) image: Option<(Arc<Layer>, ImageEntry)>,
    /// Sorted by LSN. Empty if the image is already the requested version.
    pub(crate) records: Vec<Record>,
    /// The LSN of the version that the first record changes.
    base: Lsn,
    /// Records at or below this LSN are not needed to build the page.
    pub(crate) after: Lsn,
    /// The number of layers in which records were found.
    pub(crate) layers: usize,
}

impl Chain {
    /// An empty chain, for building the page from scratch.
    pub(crate) fn of(page: PageId) -> Chain {
        Chain::since(page, Lsn::NONE, Lsn::NONE)
    }

    /// An empty chain, for a caller that has the page at LSN `base` and knows that it is unchanged up to `after`.
    pub(crate) fn since(page: PageId, base: Lsn, after: Lsn) -> Chain {
        Chain {
            page,
            image: None,
            records: Vec::new(),
            base,
            after,
            layers: 0,
        }
    }

    /// The first record, if it initialises the page.
    pub(crate) fn initialising_record(&self) -> Option<&Record> {
        self.records
            .first()
            .filter(|record| record.initializes_page())
    }

    /// Whether the records' back links form an unbroken sequence, starting at `base` or at a record that initialises
    /// the page.
    pub(crate) fn is_linked(&self) -> bool {
        let mut pairs = self.records.windows(2);
        let first = self.records.first();
        pairs.all(|pair| pair[1].prev_page == pair[0].lsn)
            && first.is_none_or(|first| first.initializes_page() || first.prev_page == self.base)
    }

    /// Sorts the records by LSN. Drops duplicates, records of other timelines, and everything before the page's last
    /// initialisation.
    fn normalise(&mut self, history: &History) {
        let records = &mut self.records;
        records.retain(|r| history.contains(r.origin, r.lsn));
        records.sort_by_key(|r| r.lsn);
        records.dedup_by_key(|r| r.lsn);
        if let Some(start) = records.iter().rposition(Record::initializes_page) {
            records.drain(..start);
            (self.image, self.after) = (None, records[0].lsn);
        }
    }

    /// Whether the layer may add to the chain. It cannot if the chain has no gap and reaches the layer's last LSN.
    fn needs(&self, layer: &Layer, at: Lsn) -> bool {
        let is_newer = |newest: &Record| layer.footer.last_lsn <= newest.lsn;
        layer.overlaps(self.page, self.after, at)
            && !(self.records.last().is_some_and(is_newer) && self.is_linked())
    }
}

impl NodeStore {
    /// Fills in the chains with the node's images and records up to `at`. The chains must be sorted by page.
    pub(crate) fn find_chains(
        &self,
        chains: &mut [Chain],
        at: Lsn,
        history: &History,
    ) -> Result<(), StoreError> {
        // Read memory before the layer set. A flush publishes its layer before dropping the memory, so no record is
        // missed.
        let memory = self.memory();
        let set = self.map.set();
        (chains.iter()).try_for_each(|chain| self.check_holds(chain.page))?;
        let found = self.find_chains_in(&memory, &set, chains, at, history);
        found.inspect_err(|e| self.record_corruption(e))
    }

    /// Fills in the chains from the given layers. Each block is decoded once for all chains.
    pub(crate) fn find_chains_in(
        &self,
        memory: &[Arc<MemLayer>],
        set: &LayerSet,
        chains: &mut [Chain],
        at: Lsn,
        history: &History,
    ) -> Result<(), StoreError> {
        let cache = &self.map.cache;
        for chain in chains.iter_mut() {
            let page = chain.page;
            if let Some(broken) = set.broken.iter().find(|d| d.pages.contains(&page)) {
                return Err(broken.unreadable());
            }
            let is_valid = |origin, lsn| history.contains(origin, lsn);
            chain.image = set.image_after(cache, page, chain.after, at, is_valid)?;
            if let Some((_, image)) = &chain.image {
                (chain.base, chain.after) = (image.lsn, image.lsn);
            }
            for layer in memory {
                layer.records_of(page, chain.after, at, &mut chain.records);
            }
            chain.normalise(history);
        }
        let (mut wanted, mut found) = (Vec::new(), Vec::new());
        for layer in &set.deltas {
            let needing = chains.iter().filter(|chain| chain.needs(layer, at));
            wanted.clear();
            wanted.extend(needing.map(|chain| (chain.page, chain.after)));
            if wanted.is_empty() {
                continue;
            }
            layer.records_of(cache, &wanted, at, &mut found)?;
            let mut found = found.drain(..).peekable();
            for chain in chains.iter_mut() {
                let (page, before) = (chain.page, chain.records.len());
                let own = std::iter::from_fn(|| found.next_if(|record| record.page == page));
                chain.records.extend(own);
                if chain.records.len() > before {
                    chain.layers += 1;
                    chain.normalise(history);
                }
            }
        }
        Ok(())
    }
}
