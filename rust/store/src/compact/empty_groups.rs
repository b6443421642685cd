//! Protection groups in which no root uses an extent. Nothing of their data pages is kept.
//!
//! A *vacancy* is a version of a map page in which every extent is free. A page is taken in its map before its life starts, and the
//! record that starts a life links to nothing. So in a History that contains the vacancy, no read at or above it needs what the pages
//! of these extents were before it.
//!
//! That stays true whatever comes later, and whatever this copy lacks. Hence nothing is written down, copies need not agree, and a
//! writer that fills the group again waits for nobody: its records lie above the vacancy. The map pages stay, and tell it again after
//! an opening.
//!
//! Layers are written anew one by one. Until its next life such a page reads as never written, as an older version of itself, or as a
//! chain with a gap: whether a page is in use is for its map to say ([`NodeStore::is_free`]).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use aurora_page::{ExtentRef, ExtentState, Geometry, Lsn, Page, PageId};
use aurora_redo::{History, PgId};

use crate::error::StoreError;
use crate::layer::Layer;
use crate::layer::footer::BlockEntry;
use crate::node::NodeStore;
use crate::node::jobs::Vacancies;
use crate::types::{LayerKind, Roots};

impl NodeStore {
    /// Reads the extent maps of a group at the floor. If no kept History uses an extent there, what its data pages were is garbage from
    /// now on, until the node is opened again.
    ///
    /// True if the group was in use once, and as far as this copy knows no root uses it, at the floor or above.
    pub fn vacate(&self, pg: PgId, roots: &Roots) -> Result<bool, StoreError> {
        let mut found: BTreeMap<PageId, Vacancies> = BTreeMap::new();
        let mut is_unused = true;
        for (map, _, _) in self.geometry().map_layout(u64::from(pg.0)) {
            for history in &roots.histories {
                let page = self.materialise(map, roots.floor, history)?;
                if !page.lsn().is_none() {
                    if !is_vacant(&page) {
                        return Ok(false);
                    }
                    let (known, version) =
                        (found.entry(map).or_default(), (page.origin(), page.lsn()));
                    if !known.0.contains(&version) {
                        known.0.push(version);
                    }
                }
                is_unused =
                    is_unused && self.materialise(map, Lsn::MAX, history)?.lsn() == page.lsn();
            }
        }
        let was_used = !found.is_empty();
        self.remember(found);
        Ok(was_used && is_unused)
    }

    fn remember(&self, found: BTreeMap<PageId, Vacancies>) {
        let mut background = self.background.lock();
        let mut known = self.vacancies.write();
        for (map, vacancies) in found {
            if known.get(&map) != Some(&vacancies) {
                known.insert(map, vacancies);
                background.clean = None;
            }
        }
    }

    /// Whether the page's map says that it is not in use; false where that cannot be read. Copies may differ in such a page.
    pub fn is_free(&self, page: PageId, at: Lsn, history: &History) -> bool {
        let geometry = self.geometry();
        let is_free = |extent| {
            let (map, index) = geometry.map_place(extent);
            let map = self.materialise(map, at, history).ok()?;
            let entry = ExtentRef::new(&map).ok()?.get(index).ok()?;
            Some(entry.used >> (page.0 - geometry.page_range(extent).start) & 1 == 0)
        };
        geometry.extent_of(page).and_then(is_free) == Some(true)
    }

    /// The vacancies by which versions of a page may go; none for a map page.
    pub(crate) fn vacancies_of(&self, page: PageId, roots: &Roots) -> Vacancies {
        let geometry = self.geometry();
        let map = geometry.extent_of(page).map(|e| geometry.map_place(e).0);
        map.map_or_else(Vacancies::default, |map| {
            self.vacancies_in(map..=map, roots)
        })
    }

    /// Those of some map pages that count. One above what the last flush has written down as complete does not: the records before it
    /// are the proof that the copy has them.
    fn vacancies_in(&self, maps: RangeInclusive<PageId>, roots: &Roots) -> Vacancies {
        let mut counting = Vec::new();
        for (map, known) in self.vacancies.read().range(maps) {
            let upto = roots.floor.min(self.complete_to(*map));
            counting.extend(known.0.iter().filter(|(_, at)| *at <= upto));
        }
        Vacancies(counting)
    }

    /// Whether a layer has anything that a vacancy covers, and the bytes that were read to find out.
    pub(crate) fn holds_vacated(
        &self,
        layer: &Layer,
        roots: &Roots,
    ) -> Result<(bool, u64), StoreError> {
        let mut read = 0;
        for block in &layer.meta()?.blocks {
            let first = self.pages_of(self.group_of(PageId(block.first_page)));
            let last = PageId(block.last_page.max(block.first_page));
            let near = self.vacancies_in(*first.start()..=last, roots);
            if near.0.iter().any(|(_, at)| at.0 > block.first_lsn) {
                read += u64::from(block.len);
                if self.block_holds_vacated(layer, block, roots)? {
                    return Ok((true, read));
                }
            }
        }
        Ok((false, read))
    }

    fn block_holds_vacated(
        &self,
        layer: &Layer,
        block: &BlockEntry,
        roots: &Roots,
    ) -> Result<bool, StoreError> {
        let is_vacated =
            |page, origin, lsn| self.vacancies_of(page, roots).cover(origin, lsn, roots);
        if layer.kind() == LayerKind::Image {
            let images = layer.listing(block)?;
            return Ok(images.iter().any(|i| is_vacated(i.page, i.origin, i.lsn)));
        }
        for record in layer.records(block)? {
            let record = record?;
            if is_vacated(record.page, record.origin, record.lsn) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// How the volume is divided.
    pub fn geometry(&self) -> Geometry {
        Geometry::new(self.config.page_bytes, self.config.segment_pages)
    }
}

/// Whether a page is an extent map in which every extent is free.
fn is_vacant(page: &Page) -> bool {
    ExtentRef::new(page).is_ok_and(|map| {
        map.entries()
            .all(|entry| entry.is_ok_and(|e| e.state == ExtentState::Free && e.used == 0))
    })
}
