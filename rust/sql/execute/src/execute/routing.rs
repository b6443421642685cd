//! Finds the partition of a row.

use std::borrow::Cow;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_page::ObjectId;
use aurora_sql_catalog::{Authority, Guarded, SqlTable, hashed_oid};
use aurora_sql_plan::{Expr, Partition, PartitionTree, Partitioning, Slot};
use aurora_sql_syntax::Privileges;
use aurora_sql_system::about_table;
use smallvec::SmallVec;

use super::env::{Env, internal};
use super::expression::standalone::evaluate_alone;

/// Gives the value of the root's column at a position.
type Row<'a> = &'a dyn Fn(usize) -> Datum;

fn value_of(
    tree: &PartitionTree,
    (expr, slot_count): (&Expr, usize),
    row: Row<'_>,
) -> Result<Datum> {
    if let Some(position) = expr.as_slot() {
        return Ok(row(position));
    }
    let mut slots = vec![Datum::Null; slot_count];
    for position in &tree.key_columns {
        slots[*position] = row(*position);
    }
    evaluate_alone(expr, &mut slots, None)
}

/// The index of the leaf that takes a row. `missing` makes the error for a table that has no partition for it.
pub(super) fn find_leaf(
    tree: &PartitionTree,
    row: Row<'_>,
    missing: &dyn Fn(&Partitioning) -> Error,
) -> Result<usize> {
    let mut level = &tree.root;
    loop {
        let key = level
            .parts
            .iter()
            .map(|part| value_of(tree, (&part.compared, part.slots), row));
        match level.find(&key.collect::<Result<SmallVec<[Datum; 2]>>>()?)? {
            Some(Partition::Leaf(index)) => return Ok(*index),
            Some(Partition::Partitioned(below)) => level = below,
            None => return Err(missing(level)),
        }
    }
}

/// The error for a row that no partition takes.
pub(super) fn no_partition_of(level: &Partitioning) -> Error {
    let table = &level.table;
    let message = format!(
        "no partition of relation \"{}\" found for row",
        table.short_name()
    );
    about_table(Error::new(SqlState::CHECK_VIOLATION, message), table.name())
}

impl<'p> Env<'_, 'p> {
    /// The index of the leaf that takes the row in these slots.
    pub fn leaf_for(&self, tree: &PartitionTree, slots: &[Slot]) -> Result<usize> {
        let row = |position: usize| self.slots[slots[position]].clone();
        find_leaf(tree, &row, &|level| self.no_partition(tree, level, &row))
    }

    /// The same for a row that was read. `None` for the null row of an outer join.
    pub fn leaf_of(&self, tree: &PartitionTree, slots: &[Slot]) -> Result<Option<usize>> {
        let hidden = tree.root.table.table().schema.key()[0].column;
        let is_present = !self.slots[slots[usize::from(hidden)]].is_null();
        is_present.then(|| self.leaf_for(tree, slots)).transpose()
    }

    /// The table that stores a row which was read into `slots`, and the slots of that table's columns.
    #[inline]
    pub fn home_of(
        &self,
        table: &'p SqlTable,
        slots: &'p [Slot],
    ) -> Result<(&'p SqlTable, Cow<'p, [Slot]>)> {
        let run = self.run;
        if let Some(tree) = PartitionTree::of(&run.statement.partitions, table)
            && let Some(index) = self.leaf_of(tree, slots)?
        {
            let leaf = &tree.leaves[index];
            return Ok((&*leaf.table, Cow::Owned(leaf.slots_in(slots))));
        }
        Ok((table, Cow::Borrowed(slots)))
    }

    /// The value of [`aurora_sql_plan::PARTITION_FUNCTION`].
    pub fn partition_oid(&self, arguments: &[Datum]) -> Result<Datum> {
        let misused = || Error::unsupported("calling this function").with_hint("select tableoid");
        let [Datum::Int(id), values @ ..] = arguments else {
            return Err(misused());
        };
        let mut trees = self.run.statement.partitions.iter();
        let tree = trees.find(|of| of.root.table.table().id == ObjectId(*id as u64));
        let tree = tree
            .filter(|of| of.key_columns.len() == values.len())
            .ok_or_else(misused)?;
        let row = |position: usize| values[tree.key_columns.range(..position).count()].clone();
        let leaf = find_leaf(tree, &row, &|_| internal("a stored row has no partition"))?;
        Ok(Datum::Int(
            hashed_oid(tree.leaves[leaf].table.table(), "table", "").into(),
        ))
    }

    #[cold]
    fn no_partition(&self, tree: &PartitionTree, level: &Partitioning, row: Row<'_>) -> Error {
        let (run, table) = (self.run, &level.table);
        let error = no_partition_of(level);
        let readable = run.transaction().and_then(|txn| {
            Authority::of(&run.settings.identity, txn, self.waiter, None)?
                .require(Guarded::Table(table.table().clone()), Privileges::SELECT)
        });
        if readable.is_err() {
            return error;
        }
        let names = Vec::from_iter(level.parts.iter().map(|part| part.text.as_str())).join(", ");
        let values = level.parts.iter().map(|part| {
            let value = value_of(tree, (part.value(), part.slots), row).unwrap_or_default();
            value
                .to_text(&run.context)
                .unwrap_or_else(|| "null".to_owned())
        });
        let values = Vec::from_iter(values).join(", ");
        error.with_detail(format!(
            "Partition key of the failing row contains ({names}) = ({values})."
        ))
    }
}
