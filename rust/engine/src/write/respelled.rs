//! Finds child rows that spell their parent's key differently, such as `'a'` for `'A'`.
//!
//! A foreign key compares text exactly, so a checked write cannot create such a row. MySQL can, and its dumps are
//! restored without checks. When the parent changes, the row must still get the action of its foreign key.
//!
//! MySQL's dialect indexes the collation keys of case-insensitive columns at both ends of a foreign key. The parent's
//! unique index shows that no other parent can have the other spelling, and the child's index finds the rows.

use std::sync::Arc;

use aurora_page::{KeyBuf, Value};
use aurora_proto::Volume;
use aurora_scan::collation;
use rustc_hash::FxHashSet;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::index::{Index, IndexSource};
use crate::txn::Txn;
use crate::txn::deferred::Link;

/// For an index of all rows that begins with `columns`, says for each of them whether the index ignores its case.
fn case_flags(index: &Index, columns: &[u16]) -> Option<Vec<bool>> {
    if !index.is_ready() || index.filter().is_some() {
        return None;
    }
    let mut parts = index.parts();
    let flag = |column: &u16| match parts.next()?.0 {
        IndexSource::Column(own) => (own == column).then_some(false),
        source @ IndexSource::Expr(_) => {
            (source.collated_column() == Some(*column)).then_some(true)
        }
    };
    columns.iter().map(flag).collect()
}

/// The prefix of the entries that `index` has for any spelling of `values`.
fn prefix_of(index: &Index, values: &[Value]) -> Option<KeyBuf> {
    let indexed = index
        .parts()
        .zip(values)
        .map(|((source, _), value)| match (source, value) {
            (IndexSource::Expr(_), Value::Text(text)) => Value::Bytes(collation::key(text)),
            _ => value.clone(),
        });
    index.tree.key(&indexed.collect::<Vec<_>>()).ok()
}

impl<V: Volume> Engine<V> {
    /// The child's index that compares as the parent's key does, and that key, if it ignores case.
    fn caseless_indexes<'l>(
        &self,
        txn: &Txn,
        link: &'l Link,
    ) -> Attempt<Option<(&'l Index, Arc<Index>)>> {
        let reference = link.reference();
        for index in &link.child.indexes {
            if index
                .parts()
                .all(|(source, _)| source.collated_column().is_none())
            {
                continue;
            }
            let flags = case_flags(index, &reference.columns);
            if !flags.as_ref().is_some_and(|flags| flags.contains(&true)) {
                continue;
            }
            let parent = self.latest_linked_table(txn, &link.child, &reference.def.parent)?;
            let referred = parent
                .referred_columns(reference.def.parent_index.as_deref())
                .unwrap_or_default();
            if let Some(key) = parent.indexes.iter().find(|key| {
                key.def.unique
                    && key.def.parts.len() == referred.len()
                    && case_flags(key, &referred) == flags
            }) {
                return Ok(Some((index, key.clone())));
            }
        }
        Ok(None)
    }

    /// Whether a child's foreign key values are a spelling of its parent's.
    pub(super) fn is_respelled(
        &self,
        txn: &Txn,
        link: &Link,
        values: &[Value],
        of_parent: &[Value],
    ) -> Attempt<bool> {
        let indexes = self.caseless_indexes(txn, link)?;
        Ok(indexes
            .is_some_and(|(index, _)| prefix_of(index, values) == prefix_of(index, of_parent)))
    }

    /// Returns the primary keys of the child rows that have another spelling of `values`, and no exact parent. `exact`
    /// are all the rows with the same spelling. The caller needs at most `most` rows of both kinds.
    #[inline(never)]
    pub(super) fn respelled_children(
        &self,
        txn: &Txn,
        link: &Link,
        values: &[Value],
        exact: &[KeyBuf],
        most: usize,
    ) -> Attempt<Vec<KeyBuf>> {
        let Some((index, parent_index)) = self.caseless_indexes(txn, link)? else {
            return Ok(Vec::new());
        };
        let Some((prefix, parent_prefix)) =
            prefix_of(index, values).zip(prefix_of(&parent_index, values))
        else {
            return Ok(Vec::new());
        };
        let (child, reference) = (&link.child, link.reference());
        self.check_readable(txn, child, index)?;
        let parent = self.latest_linked_table(txn, child, &reference.def.parent)?;
        let exact: FxHashSet<&KeyBuf> = exact.iter().collect();
        self.check_readable(txn, &parent, &parent_index)?;
        // Usually no spelling of the parent is left. The index then gives the answer, and no row is read.
        if self
            .first_rows(txn, (&parent, &parent_index), &parent_prefix, 1)?
            .is_empty()
        {
            let mut found = self.first_rows(txn, (child, index), &prefix, most)?;
            found.retain(|key| !exact.contains(key));
            return Ok(found);
        }
        let mut found = Vec::new();
        for key in self.first_rows(txn, (child, index), &prefix, usize::MAX)? {
            if !exact.contains(&key)
                && let Some(row) = self.get(txn, child, &key)?
                && let Some(own) = self.foreign_key_values(txn, child, reference, &row)?
                && !self.has_parent(txn, reference, &parent, &own)?
            {
                found.push(key);
            }
        }
        Ok(found)
    }
}
