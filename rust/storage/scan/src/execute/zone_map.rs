//! Combines the zones (each column's minimum and maximum) of many leaves, so that a scan can skip them all unread.

use aurora_page::{DataType, RunHeader, SealedRef};

use crate::execute::job::Job;
use crate::view::ColumnView;

/// The type and value range of each column across a set of sealed (compressed) leaves.
#[derive(Clone, Debug)]
pub struct ZoneMap {
    schema_version: u32,
    shape: u64,
    columns: Vec<(DataType, (u64, u64))>,
    pub(crate) pages: u64,
}

impl ZoneMap {
    /// Combines the zones of these leaves. Returns `None` if there are no leaves, or if their schemas differ.
    pub fn of<'a>(leaves: impl IntoIterator<Item = &'a SealedRef<'a>>) -> Option<ZoneMap> {
        let mut leaves = leaves.into_iter();
        let mut all = ZoneMap::of_one(leaves.next()?);
        for leaf in leaves {
            if (leaf.header().schema_version, leaf.shape()) != (all.schema_version, all.shape) {
                return None;
            }
            let one = ZoneMap::of_one(leaf);
            for ((_, zone), (_, more)) in all.columns.iter_mut().zip(one.columns) {
                // An all-null column has an inverted (empty) zone, which leaves the union unchanged.
                *zone = (zone.0.min(more.0), zone.1.max(more.1));
            }
            all.pages += 1;
        }
        Some(all)
    }

    /// Returns the zone map of a column run (leaves stored on disk column by column). `pages` is the number of leaves
    /// that it covers, which must be unchanged since the run was written.
    pub fn of_run(head: &RunHeader, pages: u64) -> ZoneMap {
        let column = |(index, (_, data_type, _))| (data_type, head.zone(index));
        ZoneMap {
            schema_version: head.schema_version(),
            shape: head.shape(),
            columns: head.columns().enumerate().map(column).collect(),
            pages,
        }
    }

    fn of_one(leaf: &SealedRef<'_>) -> ZoneMap {
        let columns = (0..leaf.column_count()).map(|column| {
            let column = leaf.column(column);
            (column.data_type, column.zone)
        });
        ZoneMap {
            schema_version: leaf.header().schema_version,
            shape: leaf.shape(),
            columns: columns.collect(),
            pages: 1,
        }
    }
}

impl Job {
    /// Whether any row covered by the zone map may pass the filter.
    pub fn may_pass(&self, zones: &ZoneMap) -> bool {
        if (zones.schema_version, zones.shape) != (self.plan().schema.version, self.shape) {
            return true;
        }
        self.tests.iter().all(|test| {
            let column = test.column().and_then(|column| zones.columns.get(column));
            column.is_none_or(|(data_type, zone)| {
                test.may_pass(&ColumnView {
                    data_type: *data_type,
                    zone: *zone,
                    nulls: None,
                    lanes: None,
                    sealed: None,
                })
            })
        })
    }
}
