//! Finds child rows that spell their parent's key differently, such as `'a'` for `'A'` or `'a '`.
//!
//! A foreign key on a column from before feature level 14 compares text exactly, so a checked write cannot create such
//! a row. MySQL can, and its dumps are restored without checks. When the parent changes, the row must still get the
//! action of its foreign key. Other foreign keys compare collation keys, and need none of this.
//!
//! The SQL layer's MySQL dialect indexes the collation keys of case-insensitive columns at both ends of a foreign key.
//! The parent's unique index shows that no other parent can have the other spelling, and the child's index finds the
//! rows.

use std::sync::Arc;

use aurora_page::{KeyBuf, Value};
use aurora_proto::Volume;
use aurora_scan::collation::Order;
use rustc_hash::FxHashSet;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::read::cursor::RangeSpec;
use crate::schema::definition::{ReferenceAction, Timing};
use crate::schema::index::{Index, IndexSource};
use crate::schema::spelling::{Spellings, TextEquality, pads};
use crate::txn::Txn;
use crate::txn::deferred::{Cause, Link, Pending, Violation};

/// For each of `columns`, the order of its collation keys in the index. Returns `None` if the index is unfinished or
/// partial, or does not begin with `columns`.
fn orders_of(index: &Index, columns: &[u16]) -> Option<Vec<Option<Order>>> {
    if !index.is_ready() || index.filter().is_some() {
        return None;
    }
    let mut parts = index.parts();
    let order = |column: &u16| match parts.next()?.0 {
        IndexSource::Column(own) => (own == column).then_some(None),
        source @ IndexSource::Expr(_) => {
            let (own, order) = source.collated_column()?;
            (own == *column).then_some(Some(order))
        }
    };
    columns.iter().map(order).collect()
}

fn has_text(values: &[Value]) -> bool {
    values.iter().any(|value| matches!(value, Value::Text(_)))
}

impl<V: Volume> Engine<V> {
    /// How to find other spellings of a foreign key's `values`, if they can have any.
    #[inline(never)]
    pub(super) fn spellings(
        &self,
        txn: &Txn,
        link: &Link,
        values: &[Value],
    ) -> Attempt<Option<Spellings>> {
        if !has_text(values) || link.reference().is_collated() {
            return Ok(None);
        }
        let (child, reference) = (&link.child, link.reference());
        let mut columns = Vec::from_iter(reference.columns.iter().map(|at| TextEquality {
            order: None,
            pads: pads(child, *at),
        }));
        let has_padding = columns.iter().any(|column| column.pads);
        let caseless = Vec::from_iter(child.indexes.iter().filter_map(|index| {
            let orders = orders_of(index, &reference.columns)?;
            orders
                .iter()
                .any(Option::is_some)
                .then_some((index, orders))
        }));
        if caseless.is_empty() && !has_padding {
            return Ok(None);
        }
        let parent = self.latest_linked_table(txn, child, &reference.def.parent)?;
        let referred = parent
            .referred_columns(reference.def.parent_index.as_deref())
            .unwrap_or_default();
        let pair = caseless.into_iter().find_map(|(index, orders)| {
            let key = parent.indexes.iter().find(|key| {
                key.def.unique
                    && key.def.parts.len() == referred.len()
                    && orders_of(key, &referred).as_ref() == Some(&orders)
            })?;
            Some((index, Arc::clone(key), orders))
        });
        let (index, parent_index) = match pair {
            Some((index, key, orders)) => {
                for (column, order) in columns.iter_mut().zip(orders) {
                    column.order = order;
                }
                (index, Some(key))
            }
            None if has_padding => (&child.indexes[reference.index], None),
            None => return Ok(None),
        };
        Ok(Some(Spellings {
            columns,
            index: index.clone(),
            parent,
            parent_index,
        }))
    }

    /// Whether the parent's case-insensitive index proves that no parent row has `values`, in any spelling without
    /// trailing spaces. False if there is no such index.
    fn lacks_unpadded_parent(
        &self,
        txn: &Txn,
        spellings: &Spellings,
        values: &[Value],
    ) -> Attempt<bool> {
        let parent = &spellings.parent;
        if let Some(index) = &spellings.parent_index
            && let Some(prefix) = index.unpadded_prefix(&spellings.columns, values)
        {
            self.check_readable(txn, parent, index)?;
            return Ok(self
                .first_rows(txn, (parent, index), &prefix, 1)?
                .is_empty());
        }
        Ok(false)
    }

    /// Returns the primary keys of the child rows that have another spelling of `values`, and no parent with exactly
    /// their own spelling. `exact` lists all child rows that have exactly `values`. The caller needs at most `most`
    /// rows, including those in `exact`.
    #[inline(never)]
    pub(super) fn respelled_children(
        &self,
        txn: &Txn,
        (link, spellings): (&Link, &Spellings),
        values: &[Value],
        exact: &[KeyBuf],
        most: usize,
    ) -> Attempt<Vec<KeyBuf>> {
        let (child, reference, index) = (&link.child, link.reference(), &spellings.index);
        let Some(prefix) = index.unpadded_prefix(&spellings.columns, values) else {
            return Ok(Vec::new());
        };
        self.check_readable(txn, child, index)?;
        let mut seen: FxHashSet<KeyBuf> = exact.iter().cloned().collect();
        let padded = index.padded_bounds(&spellings.columns, values);
        let mut ranges = Vec::from_iter(padded.into_iter().map(RangeSpec::between));
        let mut found = Vec::new();
        // Usually no parent row is left in any spelling. Every child entry with this prefix is then an orphan, so its
        // row need not be read.
        if self.lacks_unpadded_parent(txn, spellings, values)? {
            found = self.first_rows(txn, (child, index), &prefix, most)?;
            found.retain(|key| seen.insert(key.clone()));
        } else {
            ranges.push(RangeSpec::prefix(prefix));
        }
        for range in &ranges {
            for key in self.first_rows_in(txn, (child, index), range, usize::MAX)? {
                if found.len() < most
                    && seen.insert(key.clone())
                    && let Some(row) = self.get(txn, child, &key)?
                    && let Some(own) = self.foreign_key_values(txn, child, reference, &row)?
                    && spellings.are_equal(&own, values)
                    && !self.has_parent(txn, reference, &spellings.parent, &own)?
                {
                    found.push(key);
                }
            }
        }
        Ok(found)
    }

    /// If a parent is about to change only the spelling of its key, returns the children that have the new spelling
    /// already. They will have an exact parent, but InnoDB runs their action all the same.
    pub(super) fn children_in_new_spelling(
        &self,
        txn: &Txn,
        link: &Link,
        old: &[Value],
        new: &[Value],
    ) -> Attempt<Vec<KeyBuf>> {
        let def = &link.reference().def;
        // A child row may be written with the new key before its parent is, which leaves a postponed violation. Such a
        // row never referenced the old key.
        let is_written_before_parent = |pending: &Pending| {
            pending.table.id == link.child.id
                && matches!(&pending.violation, Violation::Orphans(values, Cause::Child) if values[..] == *new)
        };
        // Skip `CASCADE`, which would not change these rows, and deferrable foreign keys, which MySQL does not have.
        if def.on_update != ReferenceAction::Cascade
            && def.timing == Timing::Immediate
            && has_text(new)
            && !self.exact_child_keys(txn, link, new, 1)?.is_empty()
            && let Some(spellings) = self.spellings(txn, link, old)?
            && spellings.are_equal(new, old)
            && !txn.deferred.pending.lock().any(is_written_before_parent)?
        {
            return self.exact_child_keys(txn, link, new, usize::MAX);
        }
        Ok(Vec::new())
    }
}
