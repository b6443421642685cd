//! Finds what pages are made of at an LSN: the newest usable image, and the records after it.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_redo::{History, Record};

use crate::error::StoreError;
use crate::layer::map::LayerSet;
use crate::layer::memory::MemLayer;
use crate::layer::{ImageEntry, Layer};
use crate::node::NodeStore;

/// What a page is made from.
pub(crate) struct Chain {
    pub(crate) page: PageId,
    pub(crate) image: Option<(Arc<Layer>, ImageEntry)>,
    /// Ascending; empty when the image is the page.
    pub(crate) records: Vec<Record>,
    /// The LSN of the version that the first record changes.
    base: Lsn,
    /// Records up to here are not needed.
    pub(crate) after: Lsn,
    /// Layers in which records were found.
    pub(crate) layers: usize,
}

impl Chain {
    /// The start of a search for all that a page needs.
    pub(crate) fn of(page: PageId) -> Chain {
        Chain::since(page, Lsn::NONE, Lsn::NONE)
    }

    /// The start of a search by a caller that has the version of LSN `base`, which is right up to `after`.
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

    /// The record that began the page's life, if the chain begins with it.
    pub(crate) fn life_start(&self) -> Option<&Record> {
        self.records.first().filter(|record| record.starts_life())
    }

    /// Whether the records follow one another without a gap, from the base or from the start of a life.
    pub(crate) fn is_linked(&self) -> bool {
        let mut pairs = self.records.windows(2);
        let first = self.records.first();
        pairs.all(|pair| pair[1].prev_page == pair[0].lsn)
            && first.is_none_or(|first| first.starts_life() || first.prev_page == self.base)
    }

    /// Sorts the records, and drops those of other timelines, duplicates and earlier lives of the page.
    fn settle(&mut self, history: &History) {
        let records = &mut self.records;
        records.retain(|r| history.contains(r.origin, r.lsn));
        records.sort_by_key(|r| r.lsn);
        records.dedup_by_key(|r| r.lsn);
        if let Some(start) = records.iter().rposition(Record::starts_life) {
            records.drain(..start);
            (self.image, self.after) = (None, records[0].lsn);
        }
    }

    /// Whether the layer may add to the chain. Layers come newest first, so none does once the chain is whole and newer.
    fn needs(&self, layer: &Layer, at: Lsn) -> bool {
        let is_newer = |newest: &Record| layer.footer.last_lsn <= newest.lsn;
        layer.overlaps(self.page, self.after, at)
            && !(self.records.last().is_some_and(is_newer) && self.is_linked())
    }
}

impl NodeStore {
    /// Completes chains, which ascend by page, with all that the node now holds up to `at`.
    pub(crate) fn find_chains(
        &self,
        chains: &mut [Chain],
        at: Lsn,
        history: &History,
    ) -> Result<(), StoreError> {
        // Memory before layers: a flush adds a layer before it lets the memory go.
        let memory = self.memory();
        let set = self.map.set();
        (chains.iter()).try_for_each(|chain| self.check_member(chain.page))?;
        let found = self.find_chains_in(&memory, &set, chains, at, history);
        found.inspect_err(|e| self.note(e))
    }

    /// The same in given layers. Each block is decoded once for all the chains.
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
            chain.settle(history);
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
                    chain.settle(history);
                }
            }
        }
        Ok(())
    }
}
