//! A table as the output plugins see it.

use std::cell::OnceCell;
use std::sync::Arc;

use aurora_datum::{Datum, Result, Type};
use aurora_engine::{Index, IndexSource, RowImages, Table};
use aurora_page::{KeyBuf, Value, encode_key_values};
use aurora_session::Via;
use aurora_sql_catalog::publications::Outline;
use aurora_sql_catalog::{EngineCatalog, SqlColumn};
use aurora_sql_system::Directory;
use rustc_hash::FxHashSet;

use super::history::History;
use super::slots::Slots;

/// The present catalog, for what the log has only by OID. It is read when it is first needed.
pub(super) struct Names<'a> {
    pub slots: &'a Slots<'a>,
    pub directory: OnceCell<Directory>,
}

impl Names<'_> {
    pub fn directory(&self) -> Result<&Directory> {
        if let Some(directory) = self.directory.get() {
            return Ok(directory);
        }
        let catalog = EngineCatalog::seen_by(&self.slots.db, None, Via(self.slots.host))?;
        let new = Directory::new(&catalog, &self.slots.settings)?;
        Ok(self.directory.get_or_init(|| new))
    }

    pub fn datum(&self, column: &Column, row: &[Value]) -> Result<Datum> {
        let datum = column.sql.to_datum(row[column.position].as_ref())?;
        match column.sql.names_objects() && !datum.is_null() {
            true => (self.slots.with_present_names)(self.directory()?, &datum, column.sql.ty),
            false => Ok(datum),
        }
    }

    /// The text of a value in the session's styles; `None` for null.
    pub fn text(&self, column: &Column, row: &[Value]) -> Result<Option<String>> {
        Ok(self.datum(column, row)?.to_text(&self.slots.context))
    }
}

/// A column that SQL sees.
pub(super) struct Column {
    pub sql: SqlColumn,
    /// Where a row has its value.
    pub position: usize,
    /// Whether it is a part of the replica identity.
    pub is_key: bool,
}

impl Column {
    /// The type that decides the binary form of its values. That of an array names the domain of its elements.
    pub fn binary_type(&self) -> Type {
        let declared = self.sql.declared().0;
        declared.element().map_or(self.sql.ty, |_| declared)
    }
}

pub(super) struct Relation {
    pub table: Arc<Table>,
    /// The table, and then its ancestors.
    pub line: Vec<Outline>,
    pub columns: Vec<Column>,
    /// The indexes in which two rows can conflict, and the positions of the columns that they read.
    unique: Vec<Arc<Index>>,
    unique_columns: Vec<usize>,
}

/// The key of a row in a unique index. `None` if it conflicts with no other, or cannot be told by its key.
fn unique_key(index: &Index, row: &[Value]) -> Option<KeyBuf> {
    let parts = index.parts().zip(index.tree.schema.columns());
    let values = parts.map(|((source, _), column)| match source {
        IndexSource::Column(at) => Some(row[usize::from(*at)].clone()),
        IndexSource::Expr(expr) => expr.value_for(column, &|at| row[at].as_ref()).ok(),
    });
    let values = values.collect::<Option<Vec<_>>>()?;
    if !index.def.nulls_equal && values.iter().any(Value::is_null) {
        return None;
    }
    encode_key_values(&index.tree.schema, &values).ok()
}

impl Relation {
    pub fn of(table: &Arc<Table>, history: &History) -> Result<Relation> {
        let (line, mut columns) = (history.line(table), Vec::new());
        for (position, stored) in table.schema.columns().iter().enumerate() {
            let (sql, is_key) = (
                SqlColumn::of(table, position)?,
                line[0].identity.has(stored.id),
            );
            columns.extend((!sql.hidden).then_some(Column {
                sql,
                position,
                is_key,
            }));
        }
        let unique = table
            .indexes
            .iter()
            .filter(|of| of.def.unique || of.is_exclusion());
        let unique = Vec::from_iter(unique.cloned());
        let positions = 0..table.schema.columns().len();
        Ok(Relation {
            table: table.clone(),
            line,
            columns,
            unique_columns: Vec::from_iter(
                positions.filter(|at| unique.iter().any(|of| of.reads(*at))),
            ),
            unique,
        })
    }

    pub fn outline(&self) -> &Outline {
        &self.line[0]
    }

    /// Whether an update changes one of these columns.
    pub fn changes<'c>(
        mut columns: impl Iterator<Item = &'c Column>,
        old: &[Value],
        new: &[Value],
    ) -> bool {
        columns.any(|of| old[of.position] != new[of.position])
    }

    pub fn has_unique_keys(&self) -> bool {
        !self.unique.is_empty()
    }

    /// Whether an update changes what a unique key holds.
    pub fn moves_unique(&self, row: &RowImages) -> bool {
        let both = row.before.as_ref().zip(row.after.as_ref());
        both.is_some_and(|(old, new)| self.unique_columns.iter().any(|at| old[*at] != new[*at]))
    }

    /// The updates among some rows whose old value in a unique key another update takes, by their addresses.
    pub fn displaced(&self, rows: &[RowImages]) -> FxHashSet<*const RowImages> {
        let mut found = FxHashSet::default();
        if !self.has_unique_keys() || rows.len() < 2 {
            return found;
        }
        let moving = Vec::from_iter(rows.iter().filter(|row| self.moves_unique(row)));
        for index in self.unique.iter().filter(|_| moving.len() > 1) {
            if index.is_exclusion() {
                found.extend(moving.iter().map(|row| std::ptr::from_ref(*row)));
                continue;
            }
            let keys = |row: &RowImages| {
                [&row.before, &row.after].map(|image| unique_key(index, image.as_deref()?))
            };
            // A row can also enter or leave a partial index with the same key.
            let changed = (moving.iter().map(|row| (*row, keys(row))))
                .filter(|(_, [old, new])| old != new || index.filter().is_some());
            let changed = Vec::from_iter(changed);
            let mut takers = rustc_hash::FxHashMap::<&KeyBuf, usize>::default();
            for new in changed.iter().filter_map(|(_, [_, new])| new.as_ref()) {
                *takers.entry(new).or_default() += 1;
            }
            for (row, [old, new]) in &changed {
                let count = old.as_ref().and_then(|old| takers.get(old)).copied();
                if count.unwrap_or(0) > usize::from(old == new) {
                    found.insert(std::ptr::from_ref(*row));
                }
            }
        }
        found
    }
}
