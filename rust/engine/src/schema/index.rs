//! Secondary indexes. An index is a tree whose key is the indexed columns and the primary key.
//!
//! ```text
//!   table    id | owner | at | ...            key (id)
//!   index    owner | at | id                  key (owner, at desc, id): always unique, thanks to id
//! ```
//! An index column may be an expression over the row. It is evaluated when the row is written and when the index is
//! built, so it must be deterministic.
//!
//! An entry is found by its leading columns, and its primary key leads to the row. Entries are never written directly:
//! a commit derives them from each row's old and new values (`index::maintain`).

use std::sync::Arc;

use aurora_page::{
    Column, DataType, KEY_BYTES_MAX, KeyBuf, KeyError, KeyPart, Lsn, ObjectId, Schema, Value,
    ValueRef, encode_key_from, encode_key_values, encode_part, row_heap_max,
};
use aurora_scan::collation::Order;
use aurora_scan::expr::{BoundExpr, EvalError, Expr, Function, Node};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::error::{Attempt, DisplayCell, EngineError, EvalFault};
use crate::schema::definition::{IndexDef, IndexKind, IndexPart, IndexState, Timing};
use crate::schema::exclusion::Claim;
use crate::schema::inverted::{PARTS_MAX, entry_prefix, unpack_keys};
use crate::schema::table::Table;

/// The length limit of an index or constraint name, in bytes.
pub const INDEX_NAME_BYTES_MAX: usize = 100;

/// The size limit of an index key depends on the page size, but is never lower than this.
const KEY_LIMIT_BYTES_MIN: usize = 1024;

/// An expression column of an index is named by its text, up to this length. A longer one is named "expression N".
const EXPR_NAME_BYTES_MAX: usize = 200;

/// The specification of one index column.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum IndexOn {
    /// The column at this position in the table.
    Column(u16),
    /// The value of an expression over the table's columns.
    Expr(Expr),
}

/// The specification of an index.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct IndexSpec {
    /// Its name, unique within the table.
    pub name: String,
    /// Its columns, most significant first, each with a flag for descending order.
    pub parts: Vec<(IndexOn, bool)>,
    /// How it derives its entries. Any kind but the default needs feature level 14.
    pub kind: IndexKind,
    /// Whether the indexed values must be unique. Rows with a null in an indexed column are exempt, unless
    /// `nulls_equal` is set.
    pub unique: bool,
    /// Whether a unique index treats null as a value like any other.
    pub nulls_equal: bool,
    /// Makes it a partial index: it has only the rows for which this is true.
    pub filter: Option<Expr>,
    /// When uniqueness is checked.
    pub timing: Timing,
}

impl IndexSpec {
    /// Whether storing the index needs a format that the first release cannot read.
    pub fn needs_sql_format(&self) -> bool {
        let mut parts = self.parts.iter();
        self.filter.is_some()
            || self.timing != Timing::Immediate
            || parts.any(|(on, _)| matches!(on, IndexOn::Expr(expr) if expr.uses_sql_function()))
    }

    /// Specifies an index on plain columns, each given as (position in the table, descending).
    pub fn by(name: &str, columns: &[(u16, bool)], unique: bool) -> IndexSpec {
        let part = |(column, descending): &(u16, bool)| (IndexOn::Column(*column), *descending);
        IndexSpec {
            name: name.to_owned(),
            parts: columns.iter().map(part).collect(),
            unique,
            ..IndexSpec::default()
        }
    }
}

/// Where the values of a column of an index come from.
#[derive(Clone, PartialEq, Debug)]
pub enum IndexSource {
    /// The column at this position in the table.
    Column(u16),
    /// An expression over the table's columns.
    Expr(Box<BoundExpr>),
}

impl IndexSource {
    /// The position of the table column that is indexed, directly or through its sort key.
    pub fn column(&self) -> Option<u16> {
        match self {
            IndexSource::Column(position) => Some(*position),
            IndexSource::Expr(bound) => bound
                .expr()
                .keyed_column()
                .map(|_| bound.columns()[0] as u16),
        }
    }

    /// The position of the column whose whole text is indexed in a collation of MySQL, and the order of that.
    pub fn collated_column(&self) -> Option<(u16, Order)> {
        let IndexSource::Expr(bound) = self else {
            return None;
        };
        match bound.expr().collated()? {
            (Expr::Column(_), order) => Some((bound.columns()[0] as u16, order)),
            _ => None,
        }
    }

    fn is_column(&self, position: u16) -> bool {
        matches!(self, IndexSource::Column(column) if *column == position)
    }
}

/// An index of a table.
#[derive(Clone, PartialEq, Debug)]
pub struct Index {
    /// The stored definition.
    pub def: IndexDef,
    /// The index's B+tree. Its columns are the indexed ones, followed by the rest of the primary key.
    pub tree: Arc<Table>,
    /// The source of each column of the tree. In an inverted index, the parts share the first column.
    sources: Vec<IndexSource>,
    /// For each part of the table's key, its column in the tree.
    primary_key_columns: Vec<usize>,
    filter: Option<BoundExpr>,
}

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
    /// Its name.
    pub fn name(&self) -> &str {
        &self.def.name
    }

    /// Whether the index build is complete.
    pub fn is_ready(&self) -> bool {
        matches!(self.def.state, IndexState::Ready(_))
    }

    /// Whether its entries are sorted by the values of its parts, so that a range of them can be read.
    #[inline]
    pub fn is_ordered(&self) -> bool {
        self.def.kind == IndexKind::Ordered
    }

    /// Whether a row can have many entries.
    #[inline]
    pub fn is_inverted(&self) -> bool {
        self.def.kind.is_inverted()
    }

    /// Whether it enforces an exclusion constraint.
    #[inline]
    pub fn is_exclusion(&self) -> bool {
        self.def.kind == IndexKind::Exclusion
    }

    /// For each part of the table's key, its column in the tree.
    pub(crate) fn primary_key_columns(&self) -> &[usize] {
        &self.primary_key_columns
    }

    /// Whether the index has every row at this read point.
    pub(crate) fn is_readable(&self, at: Lsn) -> bool {
        matches!(self.def.state, IndexState::Ready(after) if after < at)
    }

    /// The indexed columns, each with a flag for descending order.
    pub fn parts(&self) -> impl Iterator<Item = (&IndexSource, bool)> {
        let parts = self.sources.iter().zip(&self.def.parts);
        parts.map(|(source, part)| (source, part.descending))
    }

    /// Whether the index matches `spec`.
    pub fn matches_spec(&self, table: &Table, spec: &IndexSpec) -> bool {
        let Ok(want) = Index::def_from_spec(table, spec, self.def.id, self.def.state) else {
            return false;
        };
        let of = |part: &IndexPart| (part.column, part.expr.clone(), part.descending);
        let same = want.parts.iter().map(of).eq(self.def.parts.iter().map(of));
        let rest = |def: &IndexDef| (def.name.clone(), def.unique, def.filter.clone(), def.timing);
        same && rest(&want) == rest(&self.def)
            && want.nulls_equal == self.def.nulls_equal
            && want.kind == self.def.kind
    }

    /// The condition of a partial index.
    pub fn filter(&self) -> Option<&BoundExpr> {
        self.filter.as_ref()
    }

    /// The specification that recreates this index.
    pub fn spec(&self) -> IndexSpec {
        let part = |(source, descending): (&IndexSource, bool)| match source {
            IndexSource::Column(position) => (IndexOn::Column(*position), descending),
            IndexSource::Expr(bound) => (IndexOn::Expr(bound.expr().clone()), descending),
        };
        IndexSpec {
            name: self.def.name.clone(),
            parts: self.parts().map(part).collect(),
            kind: self.def.kind,
            unique: self.def.unique,
            nulls_equal: self.def.nulls_equal,
            filter: self.filter().map(|filter| filter.expr().clone()),
            timing: self.def.timing,
        }
    }

    /// Returns the table positions of the indexed columns, or `None` if a foreign key cannot reference this index.
    pub fn referable_columns(&self) -> Option<Vec<u16>> {
        let column = |(source, _): (&IndexSource, bool)| {
            source
                .column()
                .or_else(|| Some(source.collated_column()?.0))
        };
        let is_plain = self.def.unique && self.is_ready() && !self.def.is_extended();
        is_plain.then(|| self.parts().map(column).collect())?
    }

    /// Whether the indexed columns, expressions or partial-index condition use the table column at this position.
    pub fn reads(&self, position: usize) -> bool {
        self.computes_from(position)
            || self
                .parts()
                .any(|(source, _)| source.is_column(position as u16))
    }

    /// Whether one of its expressions, or its condition, reads the column at this position.
    pub fn computes_from(&self, position: usize) -> bool {
        self.filter()
            .is_some_and(|filter| filter.columns().contains(&position))
            || self.sources.iter().any(|source| match source {
                IndexSource::Expr(expr) => expr.columns().contains(&position),
                IndexSource::Column(_) => false,
            })
    }

    /// Whether the index key contains the column at this position directly, and not through an expression.
    pub(crate) fn has_column(&self, position: u16) -> bool {
        self.sources.iter().any(|source| source.is_column(position))
    }

    /// Builds the in-memory index from its stored definition, binding it to the table's current columns.
    pub(crate) fn resolve(table: &Table, def: &IndexDef) -> Result<Index, EngineError> {
        let missing = |what: &dyn std::fmt::Display| {
            let expected = format!("columns of the table in index {:?}", def.name);
            table.corrupt_definition(expected, what)
        };
        let schema = &table.schema;
        let mut made = TreeColumns::default();
        for part in &def.parts {
            if let Some(expr) = &part.expr {
                let bound = bind(table, expr).map_err(|got| missing(&got))?;
                made.push_expr(table, bound, part.descending)
                    .map_err(|got| missing(&got))?;
                continue;
            }
            let position = schema
                .columns()
                .iter()
                .position(|column| column.id == part.column);
            let position =
                position.ok_or_else(|| missing(&format!("column id {}", part.column)))?;
            made.push_column(table, position as u16, part.descending, part.null_mark);
        }
        if def.kind.is_inverted() {
            made.merge_into_key_column();
        }
        let mut key = Vec::new();
        for part in schema.key() {
            let mut sources = made.sources.iter();
            let existing = sources.position(|source| source.is_column(part.column));
            key.push(existing.unwrap_or(made.columns.len()));
            if existing.is_none() {
                made.push_column(table, part.column, part.descending, false);
            }
        }
        let TreeColumns {
            sources,
            columns: tree_columns,
            parts,
        } = made;
        let tree_schema = match def.kind {
            IndexKind::Vector(_) => Schema::not_null(&super::vector::COLUMNS, 1),
            _ => Schema::new(1, tree_columns, parts),
        };
        let tree_schema = tree_schema.map_err(|source| missing(&source))?;
        let name = format!("{}.{}", table.name, def.name);
        let tree = Table {
            index_of: Some(table.id),
            dropped: table.dropped.clone(),
            ..Table::plain(def.id, name, tree_schema, def.root, table.created)
        };
        let filter = def.filter.as_ref().map(|filter| bind(table, filter));
        Ok(Index {
            filter: filter.transpose().map_err(|got| missing(&got))?,
            def: def.clone(),
            tree: Arc::new(tree),
            sources,
            primary_key_columns: key,
        })
    }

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

    /// A row's values in the parts of an inverted index, for an error message.
    pub(crate) fn part_cells(
        &self,
        table: &Table,
        value: &mut dyn FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Vec<DisplayCell>> {
        let mut row = vec![Value::Null; table.schema.columns().len()];
        for (position, slot) in row.iter_mut().enumerate().filter(|(at, _)| self.reads(*at)) {
            *slot = value(position as u16)?;
        }
        let cell = |source: &IndexSource| match (source, source.column()) {
            (IndexSource::Expr(bound), None) => {
                let of = bound.expr().as_key()?.1;
                let value = sort_key_input(source, |at| row.get(at).cloned())?;
                Some(DisplayCell::new(
                    expr_text(table, of),
                    &value,
                    of.bind(&table.schema).ok()?.data_type()?,
                ))
            }
            (_, position) => position.map(|at| table.cell(at.into(), &row[usize::from(at)])),
        };
        Ok(self
            .parts()
            .filter_map(|(source, _)| cell(source))
            .collect())
    }

    /// Whether a row meets the condition of a partial index.
    #[inline]
    pub(super) fn includes(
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
    pub(super) fn compute<T>(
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

    pub(crate) fn key_error(&self, table: &Table, source: KeyError) -> EngineError {
        EngineError::IndexKey {
            table: table.name.clone(),
            index: self.def.name.clone(),
            source: Box::new(source),
        }
    }

    /// The error for an overflow value that is too long for any key.
    pub(crate) fn too_long(&self, table: &Table, bytes: u64) -> EngineError {
        debug_assert!(bytes > KEY_BYTES_MAX as u64);
        let got = usize::try_from(bytes).unwrap_or(usize::MAX);
        self.key_error(
            table,
            KeyError::TooLong {
                limit: KEY_BYTES_MAX,
                got,
            },
        )
    }

    /// Formats an entry's indexed values for an error message.
    pub(crate) fn show_values(&self, values: &[Value]) -> String {
        crate::schema::table::show_values(&values[..self.def.parts.len()])
    }

    pub(crate) fn display_cells(&self, table: &Table, values: &[Value]) -> Box<[DisplayCell]> {
        let parts = self
            .sources
            .iter()
            .zip(values)
            .zip(self.tree.schema.columns());
        let cells =
            parts
                .take(self.def.parts.len())
                .map(|((source, value), stored)| match source {
                    IndexSource::Column(position) => table.cell(usize::from(*position), value),
                    IndexSource::Expr(bound) => {
                        let named = bound.expr().with_names(&table.schema);
                        let shown = named.as_key().map_or(&named, |(_, of)| of);
                        match (shown, bound.columns()) {
                            (
                                Expr::Column(_) | Expr::Call(Function::CollationKey, _),
                                [position],
                            ) => table.cell(*position, value),
                            _ => DisplayCell::new(shown.to_string(), value, stored.data_type),
                        }
                    }
                });
        cells.collect()
    }

    pub(crate) fn duplicate_key_error(
        &self,
        table: &Table,
        entry: &Entry,
        seen: Lsn,
    ) -> EngineError {
        EngineError::DuplicateKey {
            table: table.name.clone(),
            index: Some(self.def.name.clone()),
            key: self.show_values(&entry.values),
            parts: self.display_cells(table, &entry.values),
            seen,
        }
    }

    /// Prepares an entry for an error message, replacing opaque sort keys with the row's values.
    pub(crate) fn entry_for_display(
        &self,
        entry: &Entry,
        value: impl Fn(usize) -> Option<Value>,
    ) -> Entry {
        let mut shown = entry.clone();
        for (source, part) in self.sources.iter().zip(&mut shown.values) {
            if let IndexSource::Expr(expr) = source
                && let (Expr::Call(Function::CollationKey, _), [column]) =
                    (expr.expr(), expr.columns())
                && let Some(text @ Value::Text(_)) = value(*column)
            {
                *part = text;
            } else if let Some(keyed) = sort_key_input(source, &value) {
                *part = keyed;
            }
        }
        shown
    }

    /// Validates a specification and converts it to its stored form.
    pub(crate) fn def_from_spec(
        table: &Table,
        spec: &IndexSpec,
        id: ObjectId,
        state: IndexState,
    ) -> Result<IndexDef, EngineError> {
        check_spec(table, spec)?;
        let part = |(on, descending): &(IndexOn, bool)| {
            let (column, expr) = match on {
                IndexOn::Column(column) => (table.schema.columns()[usize::from(*column)].id, None),
                IndexOn::Expr(expr) => (0, Some(stored_expr(table, spec, expr)?)),
            };
            Ok(IndexPart {
                column,
                expr,
                descending: *descending,
                null_mark: false,
            })
        };
        let parts = spec.parts.iter().map(part);
        Ok(IndexDef {
            id,
            root: Default::default(),
            name: spec.name.clone(),
            parts: parts.collect::<Result<_, EngineError>>()?,
            kind: spec.kind,
            unique: spec.unique,
            nulls_equal: spec.unique && spec.nulls_equal,
            filter: spec
                .filter
                .as_ref()
                .map(|filter| stored_filter(table, spec, filter))
                .transpose()?,
            timing: spec.timing,
            state,
        })
    }
}

/// Returns the original value from which an index column's sort key is computed. Returns `None` if the column does not
/// store sort keys, or the value cannot be computed.
fn sort_key_input(source: &IndexSource, value: impl Fn(usize) -> Option<Value>) -> Option<Value> {
    let IndexSource::Expr(bound) = source else {
        return None;
    };
    let Node::Sql(call, arguments) = &bound.root().node else {
        return None;
    };
    let keyed = arguments.first().filter(|_| call.is_key)?;
    let row: Vec<Value> = (0..=*bound.columns().last()?)
        .map(value)
        .collect::<Option<_>>()?;
    let datum = keyed.evaluate(&|column| row[column].as_ref()).ok()?;
    datum.into_value(keyed.kind.data_type()?).ok()
}

/// Collects the columns of an index's tree.
#[derive(Default)]
struct TreeColumns {
    sources: Vec<IndexSource>,
    columns: Vec<Column>,
    parts: Vec<KeyPart>,
}

impl TreeColumns {
    fn push_column(&mut self, table: &Table, position: u16, descending: bool, null_mark: bool) {
        let column = table.schema.columns()[usize::from(position)].clone();
        let nullable = column.nullable || null_mark;
        let column = Column { nullable, ..column };
        self.push(IndexSource::Column(position), column, descending);
    }

    fn push_expr(
        &mut self,
        table: &Table,
        bound: BoundExpr,
        descending: bool,
    ) -> Result<(), String> {
        let data_type = bound.data_type().ok_or("a null without type")?;
        let text = expr_text(table, bound.expr());
        let name = match text.len() {
            // Do not name a column after a SQL call, because its text may duplicate another column's name.
            0..=EXPR_NAME_BYTES_MAX if !bound.expr().has_sql_call() => text,
            _ => format!("expression {}", self.columns.len() + 1),
        };
        // An expression's nullability is unknown, so assume that it can be null.
        let column = Column {
            id: 0,
            name,
            data_type,
            nullable: true,
        };
        self.push(IndexSource::Expr(Box::new(bound)), column, descending);
        Ok(())
    }

    /// Replaces the columns so far by the one that holds the keys of an inverted index.
    fn merge_into_key_column(&mut self) {
        let name = "inverted index key".to_owned();
        self.columns = vec![Column {
            id: 0,
            name,
            data_type: DataType::Bytes,
            nullable: false,
        }];
        self.parts = vec![KeyPart {
            column: 0,
            descending: false,
        }];
    }

    fn push(&mut self, source: IndexSource, column: Column, descending: bool) {
        let id = self.columns.len() as u16;
        self.sources.push(source);
        self.columns.push(Column { id, ..column });
        let column = id;
        self.parts.push(KeyPart { column, descending });
    }
}

/// Formats an expression for display, without enclosing parentheses.
fn expr_text(table: &Table, expr: &Expr) -> String {
    let text = expr.with_names(&table.schema).to_string();
    crate::schema::constraints::without_outer_pair(text)
}

/// Decodes a stored expression and binds it to the table's columns.
fn bind(table: &Table, expr: &[u8]) -> Result<BoundExpr, String> {
    let expr = Expr::decode(expr).map_err(|error| error.to_string())?;
    expr.bind(&table.schema).map_err(|error| error.to_string())
}

/// Checks that an expression can be indexed, and encodes it for storage.
fn stored_expr(table: &Table, spec: &IndexSpec, expr: &Expr) -> Result<Vec<u8>, EngineError> {
    let expected = "an expression over the table's columns";
    let wrong = |got: String| spec_error(table, &spec.name, expected, got);
    let bound = expr
        .bind(&table.schema)
        .map_err(|error| wrong(error.to_string()))?;
    if bound.data_type().is_none() || bound.columns().is_empty() && !expr.has_sql_call() {
        return Err(wrong(format!("{expr}, which uses no column")));
    }
    if expr.uses_time_zone() {
        return Err(wrong(crate::schema::constraints::NO_TIME_ZONE.to_owned()));
    }
    let stored = expr.with_ids(&table.schema);
    Ok(stored.map_err(|error| wrong(error.to_string()))?.encode())
}

fn stored_filter(table: &Table, spec: &IndexSpec, filter: &Expr) -> Result<Vec<u8>, EngineError> {
    let wrong = |got| spec_error(table, &spec.name, "a condition on the table's columns", got);
    crate::schema::constraints::stored_condition(table, filter).map_err(wrong)
}

fn check_spec(table: &Table, spec: &IndexSpec) -> Result<(), EngineError> {
    let wrong = |expected: String, got: String| spec_error(table, &spec.name, &expected, got);
    if spec.name.is_empty() || spec.name.len() > INDEX_NAME_BYTES_MAX {
        let got = format!("{} bytes", spec.name.len());
        return Err(wrong(
            format!("a name of 1 to {INDEX_NAME_BYTES_MAX} bytes"),
            got,
        ));
    }
    if spec.parts.is_empty() {
        return Err(wrong("at least one column".into(), "0".into()));
    }
    if spec.kind.is_inverted() {
        let is_key_list = |on: &IndexOn| matches!(on, IndexOn::Expr(Expr::Sql(call, _)) if call.result == DataType::Bytes);
        if spec.parts.len() > PARTS_MAX {
            return Err(wrong(
                format!("at most {PARTS_MAX} columns"),
                spec.parts.len().to_string(),
            ));
        }
        if spec.unique || !spec.parts.iter().all(|(on, _)| is_key_list(on)) {
            return Err(wrong(
                "key lists in an inverted index".into(),
                "plain or unique values".into(),
            ));
        }
    }
    let columns = table.schema.columns();
    for (position, (on, _)) in spec.parts.iter().enumerate() {
        let name = match on {
            IndexOn::Column(column) => match columns.get(usize::from(*column)) {
                Some(found) => format!("column {:?}", found.name),
                None => {
                    let expected = format!("column positions below {}", columns.len());
                    return Err(wrong(expected, column.to_string()));
                }
            },
            IndexOn::Expr(expr) => expr.to_string(),
        };
        // Exempt SQL calls from the duplicate check. SQL allows an index to list a column more than once, so the SQL
        // layer wraps each repeated column in a SQL call.
        let is_call = matches!(on, IndexOn::Expr(expr) if expr.has_sql_call());
        if !is_call
            && spec.parts[..position]
                .iter()
                .any(|(earlier, _)| earlier == on)
        {
            return Err(wrong("distinct columns".into(), format!("{name} twice")));
        }
    }
    Ok(())
}

/// The error for an invalid specification of `index`.
pub(crate) fn spec_error(table: &Table, index: &str, expected: &str, got: String) -> EngineError {
    EngineError::IndexSpec {
        table: table.name.clone(),
        index: index.to_owned(),
        expected: expected.to_owned(),
        got,
    }
}
