//! Changes rows with SQL: for triggers, partitions, computed defaults, and rows that the table's key does not find.
//!
//! The values are parameters, so the plans are cached.

use aurora_datum::{Coercion, Datum, Error, Result, Type, apply_modifier, quoted};
use aurora_session::Interruptible;
use aurora_sql_catalog::{SqlColumn, primary_key};
use aurora_sql_system::settings::Applying;

use super::Subscriber;
use super::target::{Cell, Target, qualified};
use crate::session::request::{Parameter, Request};

/// The parameters of a statement that is being written.
struct Draft<'t> {
    subscriber: &'t Subscriber,
    target: &'t Target,
    parameters: Vec<Parameter>,
}

impl<'t> Draft<'t> {
    fn column(&self, number: usize) -> &'t SqlColumn {
        &self.target.table.columns[self.target.positions[number]]
    }

    /// Returns what stands for the value in the text.
    fn add(&mut self, number: usize, cell: Cell<'_>) -> Result<String> {
        let column = self.column(number);
        self.parameters.push(Parameter::from(match cell {
            Cell::Null | Cell::Unchanged => (Datum::Null, Type::Unknown),
            // Only a plan can look the name of an object up.
            Cell::Text(text) if column.names_objects() => (Datum::text(text), Type::Unknown),
            Cell::Text(text) => {
                let value = Datum::parse(&self.subscriber.context, text, column.ty)?;
                (
                    apply_modifier(value, column.modifier, Coercion::Assignment)?,
                    column.ty,
                )
            }
        }));
        Ok(format!("${}", self.parameters.len()))
    }

    /// The conditions that the row has the values of an identity.
    fn conditions(&mut self, old: &[Cell<'_>]) -> Result<Vec<String>> {
        let (target, mut all) = (self.target, Vec::new());
        let key = primary_key(target.table.table());
        for &number in &target.identity {
            let column = self.column(number);
            let name = quoted(&column.name);
            if let Cell::Null = old[number] {
                // A value of a composite type is also null if all its fields are.
                all.push(format!("{name}::text IS NULL"));
                continue;
            }
            let value = self.add(number, old[number])?;
            let is_indexable = column.is_native() || column.names_objects();
            if !target.is_full || is_indexable || key.contains(&target.positions[number]) {
                all.push(format!("{name} = {value}"));
            }
            // Some types have no equality, and that of others ignores a difference, as between 1.0 and 1.00.
            let is_inexact =
                matches!(column.ty, Type::Float4 | Type::Float8) || column.collation.is_some();
            if target.is_full && (!is_indexable || is_inexact) {
                all.push(format!(
                    "{name}::text COLLATE \"C\" = {value}::text COLLATE \"C\""
                ));
            }
        }
        Ok(all)
    }

    /// Returns the number of rows that it has changed.
    fn run(&self, text: &str, waiter: Interruptible<'_>) -> Result<u64> {
        let request = Request::new(text, &self.parameters, &waiter);
        let outcome = self.subscriber.run(&self.target.settings, request)?;
        Ok(outcome.row_count().unwrap_or(0))
    }
}

fn joined(conditions: &[String]) -> String {
    match conditions.is_empty() {
        true => "true".to_owned(),
        false => conditions.join(" AND "),
    }
}

impl Subscriber {
    fn draft<'t>(&'t self, target: &'t Target) -> Draft<'t> {
        Draft {
            subscriber: self,
            target,
            parameters: Vec::new(),
        }
    }

    pub(super) fn insert_by_statement(
        &self,
        target: &Target,
        new: &[Cell<'_>],
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let (mut draft, mut names, mut values) = (self.draft(target), Vec::new(), Vec::new());
        for number in (0..new.len()).filter(|of| target.is_written(*of)) {
            names.push(quoted(&draft.column(number).name));
            values.push(draft.add(number, new[number])?);
        }
        let (table, names, values) = (
            qualified(&target.table),
            names.join(", "),
            values.join(", "),
        );
        let text = match names.is_empty() {
            true => format!("INSERT INTO {table} DEFAULT VALUES"),
            false => {
                format!("INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE VALUES ({values})")
            }
        };
        draft.run(&text, waiter).map(drop)
    }

    pub(super) fn change_by_statement(
        &self,
        target: &Target,
        (old, new): (&[Cell<'_>], Option<&[Cell<'_>]>),
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let (mut draft, table) = (self.draft(target), qualified(&target.table));
        let (mut conditions, mut assigned) = (draft.conditions(old)?, Vec::new());
        for (number, cell) in new.unwrap_or_default().iter().enumerate() {
            let column = draft.column(number);
            match cell {
                Cell::Unchanged => {}
                _ if !target.is_written(number) => {}
                // No statement can assign it, so it must have stayed as it was.
                _ if column.is_always_numbered() == Some(true) => conditions.push(format!(
                    "{} = {}",
                    quoted(&column.name),
                    draft.add(number, *cell)?
                )),
                _ => assigned.push((number, *cell)),
            }
        }
        let mut condition = joined(&conditions);
        let found = format!("FROM {table} WHERE {condition}");
        let found_by = draft.parameters.len();
        // Of equal rows, the source has changed one.
        if target.is_full {
            condition = match target.table.table().is_partitioned {
                true => format!(
                    "{condition} AND (tableoid, ctid) = (SELECT tableoid, ctid {found} LIMIT 1)"
                ),
                false => format!("ctid = (SELECT ctid {found} LIMIT 1)"),
            };
        }
        let mut assignments = Vec::new();
        for (number, cell) in assigned {
            let name = quoted(&draft.column(number).name);
            assignments.push(format!("{name} = {}", draft.add(number, cell)?));
        }
        let count = match (new, assignments.join(", ")) {
            (None, _) => draft.run(&format!("DELETE FROM {table} WHERE {condition}"), waiter)?,
            (_, set) if set.is_empty() => 0,
            (_, set) => draft.run(
                &format!("UPDATE {table} SET {set} WHERE {condition}"),
                waiter,
            )?,
        };
        // A trigger may skip a row, also one of a partition.
        let may_skip = target.has_triggers
            || target.table.table().is_partitioned
            || new.is_some() && assignments.is_empty();
        draft.parameters.truncate(found_by);
        match count {
            1 => Ok(()),
            0 if may_skip && draft.run(&format!("SELECT 1 {found} LIMIT 1"), waiter)? == 1 => {
                Ok(())
            }
            0 => Err(target.diverged("lacks the row", old)),
            _ => Err(target.diverged("has several rows with", old)),
        }
    }

    /// Empties tables. Their targets are then out of date.
    pub fn truncate(
        &self,
        targets: &[Target],
        restarts: bool,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let Some(first) = targets.first() else {
            return Ok(());
        };
        let role = |of: &Target| of.settings.identity.current().oid;
        let settings = match targets.iter().all(|of| role(of) == role(first)) {
            // No trigger fires in a mirror, so none of the owners' code runs.
            _ if self.is_mirror => self.settings_as(self.object.rights.owner, Applying::Rows)?,
            true => first.settings.clone(),
            false
                if targets
                    .iter()
                    .any(|of| of.has_triggers || of.table.table().is_partitioned) =>
            {
                return Err(Error::unsupported(
                    "one TRUNCATE of tables that have different owners, and triggers or partitions,",
                ));
            }
            false => self.settings_as(self.object.rights.owner, Applying::Rows)?,
        };
        let names = Vec::from_iter(targets.iter().map(|of| qualified(&of.table))).join(", ");
        // A mirror gets the values of its sequences from the source.
        let more = if restarts && !self.is_mirror {
            " RESTART IDENTITY"
        } else {
            ""
        };
        let text = format!("TRUNCATE {names}{more}");
        self.run(&settings, Request::new(&text, &[], &waiter))
            .map(drop)
    }
}
