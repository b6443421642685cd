//! Derives the entries that a row has in an index.

use aurora_page::{
    DataType, KeyBuf, KeyError, Value, ValueRef, encode_key_from, encode_key_values, encode_part,
    row_heap_max,
};
use aurora_scan::expr::{BoundExpr, EvalError};
use smallvec::SmallVec;

use super::{Index, IndexSource, expr_text};
use crate::error::{Attempt, EngineError, EvalFault};
use crate::schema::exclusion::Claim;
use crate::schema::inverted::{entry_prefix, unpack_keys};
use crate::schema::table::Table;

/// The size limit of an index key depends on the page size, but is never lower than this.
const KEY_LIMIT_BYTES_MIN: usize = 1024;
/// An index entry.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Entry {
    pub key: KeyBuf,
    pub values: Vec<Value>,
    /// The length in bytes of the key prefix that must be unique, if any.
    pub unique_prefix_len: Option<usize>,
}

impl Entry {
    /// The key prefix that must be unique, if any.
    pub fn unique_prefix(&self) -> Option<&[u8]> {
        self.unique_prefix_len.map(|len| &self.key[..len])
    }
}

impl Index {
    /// Derives a row's index entry. `value` returns the row's value at a column position. Returns `None` if a partial
    /// index excludes the row.
    pub(crate) fn entry(
        &self,
        table: &Table,
        page_bytes: usize,
        mut value: impl FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Option<Entry>> {
        debug_assert!(!self.is_inverted());
        if self.is_vector() {
            return self.queue_entry(table, page_bytes, &mut value);
        }
        if !self.includes(table, &mut value)? {
            return Ok(None);
        }
        let mut values = Vec::with_capacity(self.sources.len());
        for (source, column) in self.sources.iter().zip(self.tree.schema.columns()) {
            values.push(match source {
                IndexSource::Column(position) => value(*position)?,
                IndexSource::Expr(expr) => {
                    let evaluate = |row: &[Value]| expr.value_for(column, &|at| row[at].as_ref());
                    self.compute(table, expr, &mut value, evaluate)?
                }
            });
        }
        let own = &values[..self.def.parts.len()];
        let named = |source| self.key_error(table, source);
        let unique = if self.is_unique_for(own) {
            Some(
                encode_key_values(&self.tree.schema, own)
                    .map_err(named)?
                    .len(),
            )
        } else {
            None
        };
        let key = encode_key_values(&self.tree.schema, &values).map_err(named)?;
        self.check_key_length(table, page_bytes, key.len())?;
        Ok(Some(Entry {
            key,
            values,
            unique_prefix_len: unique,
        }))
    }

    /// Derives all entries of a row in an index of any kind, in key order.
    pub(crate) fn entries(
        &self,
        table: &Table,
        page_bytes: usize,
        mut value: &mut dyn FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Vec<Entry>> {
        if !self.is_inverted() {
            return Ok(Vec::from_iter(self.entry(table, page_bytes, value)?));
        }
        let primary = table
            .key_columns()
            .map(&mut value)
            .collect::<Attempt<Vec<_>>>()?;
        let (row_key, mut entries) = (table.key(&primary)?, Vec::new());
        self.visit_keys(table, value, &mut |stored| {
            let mut key = entry_prefix(stored);
            key.extend_from_slice(&row_key);
            let values =
                std::iter::once(Value::Bytes(stored.to_vec())).chain(primary.iter().cloned());
            entries.push(Entry {
                key,
                values: values.collect(),
                unique_prefix_len: None,
            });
        })?;
        let longest = entries.iter().map(|entry| entry.key.len()).max();
        self.check_key_length(table, page_bytes, longest.unwrap_or(0))?;
        Ok(entries)
    }

    /// Visits the stored keys of a row in an inverted index, in order. Visits none if it fails.
    pub(crate) fn visit_keys(
        &self,
        table: &Table,
        value: &mut dyn FnMut(u16) -> Attempt<Value>,
        visit: &mut dyn FnMut(&[u8]),
    ) -> Attempt<()> {
        let Some(mut lists) = self.key_lists(table, value)? else {
            return Ok(());
        };
        let claim = self
            .is_exclusion()
            .then(|| Claim::take_from(&mut lists))
            .flatten();
        for (part, list) in (0..).zip(&lists) {
            let Value::Bytes(list) = list else { continue };
            let mut stored = KeyBuf::from_slice(&[part]);
            for key in unpack_keys(list) {
                stored.truncate(1);
                stored.extend_from_slice(key);
                visit(&stored);
            }
        }
        if let Some(claim) = claim {
            visit(&claim.stored_key());
        }
        Ok(())
    }

    /// Evaluates the parts of an inverted index. Returns `None` if a partial index excludes the row.
    fn key_lists(
        &self,
        table: &Table,
        mut value: &mut dyn FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Option<SmallVec<[Value; 2]>>> {
        if !self.includes(table, &mut value)? {
            return Ok(None);
        }
        let mut lists = SmallVec::new();
        for source in &self.sources {
            if let IndexSource::Expr(expr) = source {
                let evaluate = |row: &[Value]| {
                    expr.evaluate(&|at| row[at].as_ref())?
                        .into_value(DataType::Bytes)
                };
                lists.push(self.compute(table, expr, &mut value, evaluate)?);
            }
        }
        Ok(Some(lists))
    }

    /// What a row claims under an exclusion constraint.
    pub(crate) fn claim(
        &self,
        table: &Table,
        value: &mut dyn FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Option<Claim>> {
        Ok(self
            .key_lists(table, value)?
            .and_then(|mut lists| Claim::take_from(&mut lists)))
    }

    /// Whether a row meets the condition of a partial index.
    #[inline]
    pub(in crate::schema) fn includes(
        &self,
        table: &Table,
        value: &mut impl FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<bool> {
        let Some(filter) = &self.filter else {
            return Ok(true);
        };
        let test = |row: &[Value]| filter.test(&|column| row[column].as_ref());
        Ok(self.compute(table, filter, value, test)? == Some(true))
    }

    /// Limits the size of a key, because index entries cannot use overflow pages.
    #[inline]
    pub(crate) fn check_key_length(
        &self,
        table: &Table,
        page_bytes: usize,
        got: usize,
    ) -> Attempt<()> {
        let limit = row_heap_max(page_bytes).max(KEY_LIMIT_BYTES_MIN);
        match got > limit {
            true => Err(self
                .key_error(table, KeyError::TooLong { limit, got })
                .into()),
            false => Ok(()),
        }
    }

    /// The fast path of [`Index::entry`]: returns the entry's key, and fills `values` with references to its values.
    /// Returns `None` if the caller must use [`Index::entry`]: for a partial or expression index, a long value or an
    /// error.
    #[inline]
    pub(crate) fn entry_fast_path<'v>(
        &self,
        value: impl Fn(usize) -> Option<ValueRef<'v>>,
        values: &mut SmallVec<[ValueRef<'v>; 6]>,
    ) -> Option<KeyBuf> {
        if self.is_vector() {
            return None;
        }
        values.clear();
        for source in &self.sources {
            let (IndexSource::Column(position), None) = (source, &self.filter) else {
                return None;
            };
            values.push(value(usize::from(*position))?);
        }
        let key = encode_key_from(&self.tree.schema, values).ok();
        key.filter(|key| key.len() <= KEY_LIMIT_BYTES_MIN)
    }

    /// Whether uniqueness is enforced for these indexed values. Values with a null are exempt, unless nulls count as
    /// equal.
    pub(crate) fn is_unique_for(&self, values: &[Value]) -> bool {
        self.def.unique && (self.def.nulls_equal || !values.contains(&Value::Null))
    }

    /// Computes an entry's new key after `changes` to its row. Returns `None` if that needs the whole row, as for a
    /// partial or expression index.
    pub(crate) fn key_after(
        &self,
        mut entry: Vec<Value>,
        changes: &[(u16, Value)],
    ) -> Option<KeyBuf> {
        if self.filter.is_some() || self.is_vector() {
            return None;
        }
        for (source, value) in self.sources.iter().zip(&mut entry) {
            let IndexSource::Column(position) = source else {
                return None;
            };
            if let Some((_, new)) = changes.iter().find(|(column, _)| column == position) {
                value.clone_from(new);
            }
        }
        encode_key_values(&self.tree.schema, &entry).ok()
    }

    /// Evaluates an expression for a row.
    pub(in crate::schema) fn compute<T>(
        &self,
        table: &Table,
        expr: &BoundExpr,
        value: &mut impl FnMut(u16) -> Attempt<Value>,
        evaluate: impl FnOnce(&[Value]) -> Result<T, EvalError>,
    ) -> Attempt<T> {
        let mut row = vec![Value::Null; table.schema.columns().len()];
        for column in expr.columns() {
            row[*column] = value(*column as u16)?;
        }
        evaluate(&row).or_else(|error| {
            if let EvalError::Sql { .. } = error {
                return Err(table.call_error(self.name(), &error).into());
            }
            let key = table.key_columns().map(&mut *value);
            let key = table.key(&key.collect::<Attempt<Vec<_>>>()?)?;
            Err(EngineError::IndexExpr {
                table: table.name.clone(),
                index: self.def.name.clone(),
                key: table.show_key(&key),
                expected: expr_text(table, expr.expr()).into(),
                got: error.to_string().into(),
                fault: EvalFault::of(&error),
            }
            .into())
        })
    }

    /// Extracts the row's primary key from an index entry.
    #[inline]
    pub(crate) fn row_key<'v>(
        &self,
        table: &Table,
        entry: impl Fn(usize) -> Attempt<ValueRef<'v>>,
    ) -> Attempt<KeyBuf> {
        let mut key = KeyBuf::new();
        for (position, part) in self.primary_key_columns.iter().zip(table.schema.key()) {
            let (value, column) = (entry(*position)?, table.schema.key_column(*part));
            column
                .check(value)
                .map_err(|source| table.key_error(source.into()))?;
            encode_part(
                &mut key,
                column.data_type,
                value,
                column.nullable,
                part.descending,
            );
        }
        Ok(key)
    }
}
