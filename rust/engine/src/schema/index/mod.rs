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

mod entries;
mod errors;
mod spec;

use std::sync::Arc;

use aurora_page::{Column, DataType, KeyPart, Lsn, Schema};
use aurora_scan::collation::Order;
use aurora_scan::expr::{BoundExpr, Expr, Rules};

pub(crate) use self::entries::Entry;
pub(crate) use self::spec::spec_error;
pub use self::spec::{INDEX_NAME_BYTES_MAX, IndexOn, IndexSpec};
use crate::error::EngineError;
use crate::schema::definition::{IndexDef, IndexKind, IndexPart, IndexState};
use crate::schema::table::Table;

/// An expression column of an index is named by its text, up to this length. A longer one is named "expression N".
const EXPR_NAME_BYTES_MAX: usize = 200;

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
    is_outdated: bool,
    has_unbounded_calls: bool,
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

    /// Whether its keys were computed with other versions of Unicode, ICU or the time zones than this release has.
    #[inline]
    pub fn is_outdated(&self) -> bool {
        self.is_outdated
    }

    /// Whether deriving its entries can take any length of time, and so must not happen under the commit lock [24].
    #[inline]
    pub fn has_unbounded_calls(&self) -> bool {
        self.has_unbounded_calls
    }

    /// Whether it is complete, and this release finds its entries.
    #[inline]
    pub fn is_usable(&self) -> bool {
        self.is_ready() && !self.is_outdated
    }

    /// Whether a writer should rebuild it. A release without stamps took Unicode from its compiler, so its version
    /// can only be presumed.
    pub fn needs_rebuild(&self) -> bool {
        let is_presumed =
            || self.def.stamp.is_none() && self.spec().rules().intersects(Rules::UNICODE);
        self.is_ready() && (self.is_outdated || is_presumed())
    }

    /// Its definition for a tree that this release fills.
    pub(crate) fn restamped(&self) -> IndexDef {
        IndexDef {
            stamp: self.spec().rules().stamp(),
            ..self.def.clone()
        }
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
        matches!(self.def.state, IndexState::Ready(after) if after < at) && !self.is_outdated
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
        let filter = filter.transpose().map_err(|got| missing(&got))?;
        let is_unbounded = |bound: &BoundExpr| bound.expr().has_unbounded_call();
        let mut index = Index {
            has_unbounded_calls: filter.iter().any(is_unbounded)
                || (sources.iter())
                    .any(|it| matches!(it, IndexSource::Expr(of) if is_unbounded(of))),
            filter,
            def: def.clone(),
            tree: Arc::new(tree),
            sources,
            primary_key_columns: key,
            is_outdated: false,
        };
        index.is_outdated = match (&def.stamp, Rules::changed_since_unstamped()) {
            (Some(stamp), _) => !Rules::has_versions(stamp),
            (None, Rules::NONE) => false,
            (None, changed) => index.spec().rules().intersects(changed),
        };
        Ok(index)
    }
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
