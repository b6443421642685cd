//! A table as the output plugins see it.

use std::cell::OnceCell;
use std::sync::Arc;

use aurora_datum::{Datum, Result, Type};
use aurora_engine::{RowImages, Table};
use aurora_page::Value;
use aurora_session::Via;
use aurora_sql_catalog::publications::Outline;
use aurora_sql_catalog::{EngineCatalog, SqlColumn};
use aurora_sql_system::Directory;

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
    /// The positions of the columns of the indexes in which two rows can conflict.
    unique_columns: Vec<usize>,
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
        let positions = 0..table.schema.columns().len();
        Ok(Relation {
            table: table.clone(),
            line,
            columns,
            unique_columns: Vec::from_iter(
                positions.filter(|at| unique.clone().any(|of| of.reads(*at))),
            ),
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
        !self.unique_columns.is_empty()
    }

    /// Whether an update changes what a unique key holds.
    pub fn moves_unique(&self, row: &RowImages) -> bool {
        let both = row.before.as_ref().zip(row.after.as_ref());
        both.is_some_and(|(old, new)| self.unique_columns.iter().any(|at| old[*at] != new[*at]))
    }
}
