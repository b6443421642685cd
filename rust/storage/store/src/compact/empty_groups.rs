//! Reclaims the data pages of protection groups in which every extent is free.
//!
//! An *extent* is 64 consecutive pages, and *extent map* pages record which of them are in use. A *vacancy* is a
//! version of an extent map page in which every extent is free. A page is allocated in its map before it is
//! initialised, and the initialising record depends on no earlier one. So on a timeline that contains the vacancy, no
//! read at or above it needs earlier versions of the pages in those extents.
//!
//! ```text
//!   LSN 10..40   records of page 70         garbage once the GC horizon reaches 50
//!   LSN 50       map: all extents free      the vacancy
//!   LSN 60       map: page 70 allocated
//!   LSN 61       page 70 initialised        needs none of its earlier records
//! ```
//!
//! This holds regardless of later records, and of records that this copy lacks. Therefore vacancies are not persisted,
//! copies need not agree on them, and the writer can reuse the group without coordination. The map pages are kept, so
//! the vacancies are found again after a restart.
//!
//! Layers are rewritten one at a time. Until it is reinitialised, a reclaimed page may read as empty, as an older
//! version, or as a chain with a gap. Only the extent map says whether a page is in use ([`NodeStore::is_free`]).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use aurora_page::{ExtentRef, ExtentState, Geometry, Lsn, Page, PageId};
use aurora_redo::{History, PgId};

use crate::error::StoreError;
use crate::layer::Layer;
use crate::layer::footer::BlockEntry;
use crate::node::NodeStore;
use crate::node::jobs::EmptyMapVersions;
use crate::types::{LayerKind, Roots};

impl NodeStore {
    /// Reads a group's extent maps at the GC horizon. If they show no extent in use on any retained timeline, marks the
    /// earlier versions of the group's data pages as garbage. The mark lasts until the node is reopened.
    ///
    /// Returns true if the group was once in use and, as far as this copy knows, is unused at and above the GC horizon.
    pub fn reclaim_if_unused(&self, pg: PgId, roots: &Roots) -> Result<bool, StoreError> {
        let mut found: BTreeMap<PageId, EmptyMapVersions> = BTreeMap::new();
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
        self.record_empty_maps(found);
        Ok(was_used && is_unused)
    }

    fn record_empty_maps(&self, found: BTreeMap<PageId, EmptyMapVersions>) {
        let mut background = self.background.lock();
        let mut known = self.empty_maps.write();
        for (map, empty_maps) in found {
            if known.get(&map) != Some(&empty_maps) {
                known.insert(map, empty_maps);
                background.gc_progress = None;
            }
        }
    }

    /// Whether the extent map marks the page as free. False if the map cannot be read. Copies of a free page may
    /// differ.
    pub fn is_free(&self, page: PageId, at: Lsn, history: &History) -> bool {
        let geometry = self.geometry();
        let is_free = |extent| {
            let (map, index) = geometry.map_position(extent);
            let map = self.materialise(map, at, history).ok()?;
            let entry = ExtentRef::new(&map).ok()?.get(index).ok()?;
            Some(entry.used >> (page.0 - geometry.page_range(extent).start) & 1 == 0)
        };
        geometry.extent_of(page).and_then(is_free) == Some(true)
    }

    /// The vacancies that allow versions of a page to be dropped. Empty for a map page.
    pub(crate) fn empty_map_versions_of(&self, page: PageId, roots: &Roots) -> EmptyMapVersions {
        let geometry = self.geometry();
        let map = geometry.extent_of(page).map(|e| geometry.map_position(e).0);
        map.map_or_else(EmptyMapVersions::default, |map| {
            self.empty_map_versions_in(map..=map, roots)
        })
    }

    /// The usable vacancies of a range of map pages. A vacancy above the SCL persisted by the last flush is not usable
    /// yet, because a restart needs the records before it to recompute the SCL.
    fn empty_map_versions_in(
        &self,
        maps: RangeInclusive<PageId>,
        roots: &Roots,
    ) -> EmptyMapVersions {
        let mut usable = Vec::new();
        for (map, known) in self.empty_maps.read().range(maps) {
            let upto = roots.floor.min(self.persisted_scl(*map));
            usable.extend(known.0.iter().filter(|(_, at)| *at <= upto));
        }
        EmptyMapVersions(usable)
    }

    /// Returns whether the layer has records or images that a vacancy makes obsolete, and how many bytes the check
    /// read.
    pub(crate) fn holds_vacated(
        &self,
        layer: &Layer,
        roots: &Roots,
    ) -> Result<(bool, u64), StoreError> {
        let mut read = 0;
        for block in &layer.meta()?.blocks {
            let first = self.pages_of(self.group_of(PageId(block.first_page)));
            let last = PageId(block.last_page.max(block.first_page));
            let vacancies = self.empty_map_versions_in(*first.start()..=last, roots);
            if vacancies.0.iter().any(|(_, at)| at.0 > block.first_lsn) {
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
        let is_vacated = |page, origin, lsn| {
            self.empty_map_versions_of(page, roots)
                .cover(origin, lsn, roots)
        };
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

    /// The volume's division into segments and extents.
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
