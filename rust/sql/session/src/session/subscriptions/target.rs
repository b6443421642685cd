//! How the columns of a source's table map to those of a table here, and which way its changes take.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, quoted};
use aurora_page::Value;
use aurora_session::Interruptible;
use aurora_sql_catalog::{ColumnDefault, FullName, SqlTable, Trigger, visible_column};
use aurora_sql_syntax::tables::TriggerMode;
use aurora_sql_system::settings::{Applying, Settings};

use super::Subscriber;

/// A table as a source describes it before its changes.
#[derive(Clone, Debug)]
pub struct SourceTable {
    /// Its schema.
    pub schema: String,
    /// Its name.
    pub name: String,
    /// The name of each column that it sends, and whether that is a part of the replica identity.
    pub columns: Vec<(String, bool)>,
    /// Whether the replica identity is the whole row. Several rows may then have the same one.
    pub is_full: bool,
}

/// What a source sends for a column.
#[derive(Clone, Copy, Debug)]
pub enum Cell<'b> {
    /// A null.
    Null,
    /// A large value that an update has left as it was.
    Unchanged,
    /// The text of a value.
    Text(&'b str),
}

/// A table that a transaction has locked, with the place of each of the source's columns.
pub struct Target {
    pub(super) table: Arc<SqlTable>,
    pub(super) settings: Arc<Settings>,
    /// The position of each of the source's columns.
    pub(super) positions: Vec<usize>,
    /// The numbers of the source's columns that identify a row.
    pub(super) identity: Vec<usize>,
    pub(super) is_full: bool,
    /// A new row before it gets the source's values. `None` if only a statement can insert one.
    pub(super) blank_row: Option<Vec<Value>>,
    /// The numbers of the source's columns that make the table's key. `None` if only a statement can find a row.
    pub(super) key: Option<Vec<usize>>,
    pub(super) has_triggers: bool,
}

pub(super) fn qualified(table: &SqlTable) -> String {
    let name = FullName::of_stored(table.name());
    format!("{}.{}", quoted(&name.schema), quoted(&name.name))
}

/// The positions of the columns that a source sends.
pub(super) fn positions<'n>(
    table: &SqlTable,
    names: impl Iterator<Item = &'n str>,
    allows_generated: bool,
) -> Result<Vec<usize>> {
    let position = |name: &str| {
        let (fault, hint) = match visible_column(&table.columns, name) {
            Some(at) if allows_generated || table.columns[at].generation.is_none() => {
                return Ok(at);
            }
            Some(_) => (
                "has incompatible generated column",
                "make it an ordinary column",
            ),
            None => ("is missing replicated column", "add it"),
        };
        let table = qualified(table);
        let message = format!("logical replication target relation {table} {fault}: \"{name}\"");
        Err(Error::new(SqlState::UNDEFINED_COLUMN, message).with_hint(hint))
    };
    names.map(position).collect()
}

/// The defaults of the columns that the source does not send, if they are all constant.
fn blank_row(table: &SqlTable, positions: &[usize]) -> Result<Option<Vec<Value>>> {
    let mut row = vec![Value::Null; table.columns.len()];
    for (at, column) in table.columns.iter().enumerate() {
        match column.effective_default() {
            _ if positions.contains(&at) || column.generation.is_some() => {}
            ColumnDefault::Auto { .. } if column.hidden => {}
            ColumnDefault::None => {}
            ColumnDefault::Value(value) => row[at] = column.to_value(&value)?,
            ColumnDefault::Expression(_) | ColumnDefault::Auto { .. } => return Ok(None),
        }
    }
    Ok(Some(row))
}

impl Target {
    /// Whether the source's value for one of its columns is stored, and not computed here.
    #[inline]
    pub(super) fn is_written(&self, number: usize) -> bool {
        self.table.columns[self.positions[number]]
            .generation
            .is_none()
    }

    /// The error for a row that is not as the source had it.
    #[cold]
    pub(super) fn diverged(&self, fault: &str, old: &[Cell<'_>]) -> Error {
        let names = self.identity.iter();
        let names = names.map(|of| self.table.columns[self.positions[*of]].name.as_str());
        let values = self.identity.iter().map(|of| match old[*of] {
            Cell::Text(text) => aurora_datum::truncated(text, 64),
            Cell::Null | Cell::Unchanged => "null",
        });
        let message = format!(
            "table {} {fault} ({})=({}), which the source has changed",
            qualified(&self.table),
            Vec::from_iter(names).join(", "),
            Vec::from_iter(values).join(", ")
        );
        Error::new(SqlState::DATA_EXCEPTION, message)
    }

    fn check_width(&self, row: &[Cell<'_>]) -> Result<()> {
        let message = "a row of the source has other columns than its table";
        match row.len() == self.positions.len() {
            true => Ok(()),
            false => Err(Error::new(SqlState::PROTOCOL_VIOLATION, message)),
        }
    }
}

impl Subscriber {
    /// Locks the table that gets the changes of a source's.
    pub fn target(&self, source: &SourceTable, waiter: Interruptible<'_>) -> Result<Target> {
        let table = self.held_table([&source.schema, &source.name], waiter)?;
        let names = source.columns.iter().map(|of| of.0.as_str());
        // A mirror has the source's own expression for a generated column.
        let positions = positions(&table, names, self.is_mirror)?;
        let identity = Vec::from_iter((0..positions.len()).filter(|of| source.columns[*of].1));
        let fires = |of: &Trigger| matches!(of.mode, TriggerMode::Replica | TriggerMode::Always);
        let has_triggers = !self.is_mirror && Trigger::of_table(table.table())?.iter().any(fires);
        let needs_executor = table.columns.iter().any(|column| {
            column.names_objects() || !self.is_mirror && column.declared().0.is_constrained()
        });
        // Only a statement checks the privileges of a role that does not own the table.
        let has_rights = !self.runs_as_owner || self.objects.is_superuser(self.object.rights.owner);
        let is_direct =
            has_rights && !has_triggers && !needs_executor && !table.table().is_partitioned;
        let number_of = |at| identity.iter().copied().find(|of| positions[*of] == at);
        let key: Option<Vec<usize>> = table.key().into_iter().map(number_of).collect();
        Ok(Target {
            settings: self.settings_for(table.table(), Applying::Rows)?,
            blank_row: blank_row(&table, &positions)?.filter(|_| is_direct),
            key: key.filter(|_| is_direct),
            is_full: source.is_full,
            table,
            positions,
            identity,
            has_triggers,
        })
    }

    /// Inserts a row.
    pub fn insert(
        &mut self,
        target: &Target,
        new: &[Cell<'_>],
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        target.check_width(new)?;
        if new.iter().any(|cell| matches!(cell, Cell::Unchanged)) {
            let message = format!(
                "the source has left a large value out of a row that an update brings into table {}",
                qualified(&target.table)
            );
            return Err(Error::new(SqlState::DATA_EXCEPTION, message)
                .with_hint("give a table with a row filter REPLICA IDENTITY FULL"));
        }
        match &target.blank_row {
            Some(row) => self.insert_directly(target, row.clone(), new, waiter),
            None => self.insert_by_statement(target, new, waiter),
        }
    }

    /// Updates the row with the identity in `old`, or without a `new` one deletes it.
    pub fn change(
        &self,
        target: &Target,
        (old, new): (&[Cell<'_>], Option<&[Cell<'_>]>),
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        target.check_width(old)?;
        new.map_or(Ok(()), |new| target.check_width(new))?;
        let is_unknown = |of: &usize| matches!(old[*of], Cell::Unchanged);
        if target.identity.is_empty() && !target.is_full || target.identity.iter().any(is_unknown) {
            let table = qualified(&target.table);
            let message = format!("the source has sent no replica identity for a row of {table}");
            return Err(Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                message,
            ));
        }
        match &target.key {
            Some(key) => self.change_directly(target, key, (old, new), waiter),
            None => self.change_by_statement(target, (old, new), waiter),
        }
    }
}
