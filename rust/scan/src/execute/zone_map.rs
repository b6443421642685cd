//! Combines the zones of many leaves, so that a scan can skip all of them without reading any.

use aurora_page::{DataType, RunHead, SealedRef};

use crate::execute::fold::Job;
use crate::view::ColumnView;

/// The columns of some sealed leaves, and between what their values lie.
#[derive(Clone, Debug)]
pub struct ZoneMap {
    schema_version: u32,
    shape: u64,
    columns: Vec<(DataType, (u64, u64))>,
    pub(crate) pages: u64,
}

impl ZoneMap {
    /// Of these leaves; `None` of none, and if their columns differ.
    pub fn of<'a>(leaves: impl IntoIterator<Item = &'a SealedRef<'a>>) -> Option<ZoneMap> {
        let mut leaves = leaves.into_iter();
        let mut all = ZoneMap::of_one(leaves.next()?);
        for leaf in leaves {
            if (leaf.header().schema_version, leaf.shape()) != (all.schema_version, all.shape) {
                return None;
            }
            let one = ZoneMap::of_one(leaf);
            for ((_, zone), (_, more)) in all.columns.iter_mut().zip(one.columns) {
                // The zone of a column of nothing but nulls ends before it begins, and changes no other.
                *zone = (zone.0.min(more.0), zone.1.max(more.1));
            }
            all.pages += 1;
        }
        Some(all)
    }

    /// Of so many leaves of a column run that have not changed since the load.
    pub fn of_run(head: &RunHead, pages: u64) -> ZoneMap {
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
    /// Whether a row of the leaves may pass.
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
