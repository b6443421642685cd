//! Splits a table into key ranges of about equal size, for parallel readers.

use std::sync::Arc;

use aurora_engine::Table;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::{KeyBuf, LeafRef, Lsn, PageId, PageKind};

use crate::query::Query;
use crate::query::head::Head;

/// The pages sampled per partition.
const PAGES_PER_PART: usize = 8;

impl Query {
    /// Returns keys that split the table into about `parts` ranges of similar size.
    pub fn split_keys(
        &self,
        table: &Arc<Table>,
        at: Lsn,
        parts: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Vec<KeyBuf>> {
        self.volume.wait(at, interrupt)?;
        let used = self.used_pages((table, None), at, interrupt)?.into_iter();
        let pages: Vec<PageId> = used.flat_map(|used| used.among(u64::MAX)).collect();
        // Sample evenly spaced pages, so that each sample represents about the same amount of data.
        let wanted = parts.saturating_mul(PAGES_PER_PART).min(pages.len());
        let mut keys = Vec::with_capacity(wanted);
        for index in 0..wanted {
            check_interrupt(interrupt)?;
            let page = pages[index * pages.len() / wanted];
            let page = self.storage.fetcher.page(&self.volume, page, at)?;
            if page.kind() != PageKind::Leaf || page.object() != table.id {
                continue;
            }
            let leaf = LeafRef::new(&page).map_err(Error::corrupt)?;
            if !leaf.is_empty() {
                keys.push(leaf.key_at(0));
            }
        }
        keys.sort_unstable();
        keys.dedup();
        let parts = parts.min(keys.len());
        let cuts = (1..parts).map(|part| part * keys.len() / parts);
        let mut found: Vec<KeyBuf> = cuts.filter_map(|cut| keys.get(cut).cloned()).collect();
        found.dedup();
        // A split at the lowest key would leave an empty first partition.
        found.retain(|key| Some(key) != keys.first());
        Ok(found)
    }
}
