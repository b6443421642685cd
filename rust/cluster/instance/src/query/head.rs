//! Finds the pages of a table that a query must scan. Used by the writer and by the other processes of a cluster.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_engine::{Run, Table};
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{ExtentRef, ExtentState, Geometry, Lsn, ObjectId, Page, PageId};
use aurora_proto::Volume;

use crate::query::Query;
use crate::scan_cache::extent::UsedPages;

/// The head node: the instance at which a query starts.
pub trait Head {
    /// The sizes of pages and segments.
    fn geometry(&self) -> Geometry;

    /// Reads an extent map through the buffer pool, because the next scan needs it again.
    fn map_at(&self, page: PageId, at: Lsn, interrupt: Interrupt<'_>) -> Result<Arc<Page>>;

    /// Lists the runs of a table's extents as of `at`.
    fn extent_runs(
        &self,
        table: &Arc<Table>,
        at: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<Run>>;

    /// Returns the used pages of each extent of a table. If `wanted` is given, only those extents are included.
    fn used_pages(
        &self,
        (table, wanted): (&Arc<Table>, Option<&BTreeSet<u64>>),
        at: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<UsedPages>> {
        let (geometry, runs) = (self.geometry(), self.extent_runs(table, at, interrupt)?);
        let all = runs.iter().flat_map(|run| run.first..run.first + run.count);
        let (mut maps, mut found) = (BTreeMap::new(), Vec::new());
        for extent in all.filter(|extent| wanted.is_none_or(|it| it.contains(extent))) {
            let (map, index) = geometry.map_position(extent);
            if let Entry::Vacant(slot) = maps.entry(map) {
                slot.insert(self.map_at(map, at, interrupt)?);
            }
            let first = PageId(geometry.page_range(extent).start);
            let bits = used_of(&maps[&map], index, table.id)?;
            found.extend(bits.map(|bits| UsedPages {
                extent,
                first,
                bits,
            }));
        }
        Ok(found)
    }
}

/// Returns the bitmap of used pages of the extent at `index` in a map page. `None` if the table does not own the
/// extent.
pub(crate) fn used_of(map: &Page, index: usize, table: ObjectId) -> Result<Option<u64>> {
    let entry = ExtentRef::new(map).and_then(|map| map.get(index));
    let entry = entry.map_err(Error::corrupt)?;
    let is_own = entry.owner == table && entry.state == ExtentState::Linked;
    Ok(is_own.then_some(entry.used))
}

impl Head for Query {
    fn geometry(&self) -> Geometry {
        self.volume.geometry()
    }

    fn map_at(&self, page: PageId, at: Lsn, _: Interrupt<'_>) -> Result<Arc<Page>> {
        self.instances.serve(|engine| engine.page_at(page, at))
    }

    fn extent_runs(
        &self,
        table: &Arc<Table>,
        at: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<Run>> {
        self.storage.check_open()?;
        self.instances
            .run(interrupt, |engine| engine.extents_of(table, at))
    }
}
