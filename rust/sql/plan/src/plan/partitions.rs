//! A partitioned table with all partitions below it.
//!
//! A partition has the columns of its parent, perhaps in another order. So a statement gives it the parent's slots. The
//! parent always has a hidden key column, whose slot takes the hidden key of any partition that has one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_datum::{Datum, Result, partition_hash};
use aurora_sql_catalog::SqlTable;
use aurora_sql_syntax::tables::{PartitionBound, RangeLimit, Strategy};

use crate::plan::{Expr, Slot};

/// The function that gives the OID of a row's partition. It takes the id of the partitioned table's tree, and the binder
/// appends the [`PartitionTree::key_columns`].
pub const PARTITION_FUNCTION: &str = "aurora_row_partition";

/// In its expressions, the slot of a column is its position in the root.
#[derive(Debug)]
pub struct PartitionTree {
    pub root: Partitioning,
    /// The partitions that store rows.
    pub leaves: Vec<Leaf>,
    /// The columns that the keys of all levels read.
    pub key_columns: BTreeSet<usize>,
}

#[derive(Debug)]
pub struct Leaf {
    pub table: Arc<SqlTable>,
    /// The position in the root of each of its columns.
    pub positions: Vec<usize>,
    /// The default of its hidden key, unless that is a number.
    pub row_id: Option<Expr>,
}

/// How one table divides its rows.
#[derive(Debug)]
pub struct Partitioning {
    pub table: Arc<SqlTable>,
    pub strategy: Strategy,
    pub parts: Vec<PartitionKeyPart>,
    /// In the order of their bounds, with the default last.
    pub partitions: Vec<(PartitionBound<Datum>, Partition)>,
    /// For lists, the partition of each value.
    pub listed: BTreeMap<Datum, usize>,
}

#[derive(Debug)]
pub struct PartitionKeyPart {
    pub text: String,
    /// What bounds are compared with. Under a collation it is a sort key, and so are the bounds.
    pub compared: Expr,
    /// The number of slots that it needs.
    pub slots: usize,
}

impl PartitionKeyPart {
    pub fn value(&self) -> &Expr {
        self.compared
            .as_key()
            .map_or(&self.compared, |(value, _)| value)
    }
}

#[derive(Debug)]
pub enum Partition {
    /// An index in [`PartitionTree::leaves`].
    Leaf(usize),
    Partitioned(Partitioning),
}

impl Partitioning {
    /// The partition that takes a key.
    pub fn find(&self, key: &[Datum]) -> Result<Option<&Partition>> {
        let found = match self.strategy {
            Strategy::List => self.listed.get(&key[0]).map(|at| &self.partitions[*at]),
            Strategy::Hash => {
                let hash = partition_hash(key)?;
                self.partitions.iter().find(|(bound, _)| {
                    matches!(*bound, PartitionBound::Hash { modulus, remainder } if hash % u64::from(modulus) == u64::from(remainder))
                })
            }
            Strategy::Range if key.iter().any(Datum::is_null) => None,
            Strategy::Range => {
                let key = Vec::from_iter(key.iter().cloned().map(RangeLimit::Value));
                let below = self.partitions.partition_point(
                    |(bound, _)| matches!(bound, PartitionBound::Range(_, to) if *to <= key),
                );
                self.partitions.get(below).filter(
                    |(bound, _)| matches!(bound, PartitionBound::Range(from, _) if *from <= key),
                )
            }
        };
        let default = self
            .partitions
            .last()
            .filter(|(bound, _)| matches!(bound, PartitionBound::Default));
        Ok(found.or(default).map(|(_, partition)| partition))
    }
}

impl PartitionTree {
    /// The tree of a table among those of a statement.
    #[inline]
    pub fn of<'t>(
        trees: &'t [Arc<PartitionTree>],
        table: &SqlTable,
    ) -> Option<&'t Arc<PartitionTree>> {
        trees.iter().find(|tree| *tree.root.table == *table)
    }

    /// The columns that tell a row's partition and its key there.
    pub fn identity(&self) -> BTreeSet<usize> {
        let mut columns = self.key_columns.clone();
        for leaf in &self.leaves {
            columns.extend(leaf.table.key().into_iter().map(|at| leaf.positions[at]));
        }
        columns
    }
}

impl Leaf {
    /// The slots of its columns, given those of the root's.
    pub fn slots_in(&self, root: &[Slot]) -> Vec<Slot> {
        self.positions.iter().map(|at| root[*at]).collect()
    }
}
