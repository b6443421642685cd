//! Finds the tables that `LOCK TABLES` adds for the triggers of the tables that it locks for writing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_datum::Result;
use aurora_session::Host;
use aurora_sql_catalog::mysql::mysql_name;
use aurora_sql_catalog::{FullName, Objects, Routine, SqlTable, Trigger};
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::mysql::named_tables;
use aurora_sql_syntax::tables::TriggerEvent;
use aurora_sql_syntax::with_large_stack;

use crate::session::Session;

/// What a name means within a program.
fn resolved(path: &[String], program: &FullName) -> Option<FullName> {
    let (name, database) = path.split_last()?;
    Some(FullName {
        database: database.last().unwrap_or(&program.database).clone(),
        ..program.sibling(name)
    })
}

/// The tables and views that a table's triggers for an event name, also through the programs that they call. One that is
/// written comes with the events of those writes.
fn named_by_triggers(
    (table, event): (&SqlTable, TriggerEvent),
    objects: &Objects,
) -> Result<BTreeSet<(FullName, Option<Vec<TriggerEvent>>)>> {
    let triggers = Trigger::of_table(table.table())?.into_iter();
    let bodies = triggers.filter_map(|of| of.body.filter(|_| of.events.contains(&event)));
    let owner = FullName::of_stored(table.name());
    let mut pending: Vec<(Routine, FullName)> =
        bodies.map(|body| (body.routine, owner.clone())).collect();
    let (mut named, mut seen) = (BTreeSet::new(), BTreeSet::new());
    while let Some((routine, owner)) = pending.pop() {
        let program = routine.program(&owner.name, None)?;
        let functions = program.mysql.iter().flat_map(|of| &of.calls);
        let mut calls = Vec::from_iter(functions.map(|path| (ProgramKind::Function, path.clone())));
        for sql in &program.texts {
            let found = named_tables(&sql.text)?;
            calls.extend(found.procedure.map(|path| (ProgramKind::Procedure, path)));
            for (path, is_written) in found.tables {
                named.extend(
                    resolved(&path, &owner)
                        .map(|name| (name, is_written.then(|| found.events.clone()))),
                );
            }
        }
        for (kind, path) in calls {
            if let Some(name) = resolved(&path, &owner)
                && let Some(object) = objects.stored_program(kind, &name)
                && let Some(called) = object.as_routine()
                && seen.insert(object.oid)
            {
                pending.push((Routine::clone(called), name));
            }
        }
    }
    Ok(named)
}

impl Session {
    /// Adds those tables to `modes`, which tells for each table whether it is locked for writing. They need no privilege.
    pub(super) fn add_trigger_tables(
        &self,
        written: &[Arc<SqlTable>],
        modes: &mut BTreeMap<String, bool>,
        (objects, host): (&Objects, &dyn Host),
    ) -> Result<()> {
        let all = [
            TriggerEvent::Insert,
            TriggerEvent::Update,
            TriggerEvent::Delete,
        ];
        let mut pending = Vec::from_iter(
            written
                .iter()
                .flat_map(|table| all.map(|event| (table.clone(), event))),
        );
        let mut seen = BTreeSet::new();
        while let Some((table, event)) = pending.pop() {
            if !table.has_triggers() || !seen.insert((table.name().to_owned(), event)) {
                continue;
            }
            for (name, events) in with_large_stack(|| named_by_triggers((&*table, event), objects))?
            {
                let (database, name) = (mysql_name(&name.database), mysql_name(&name.name));
                let used = match self.tables_of(&format!("SELECT 1 FROM {database}.{name}"), host) {
                    // A missing table fails only when the trigger reaches it.
                    Err(error) if matches!(error.state().0.get(..2), Some("42" | "3D" | "3F")) => {
                        continue;
                    }
                    used => used?,
                };
                for table in used {
                    *modes.entry(table.name().to_owned()).or_default() |= events.is_some();
                    pending.extend(events.iter().flatten().map(|event| (table.clone(), *event)));
                }
            }
        }
        Ok(())
    }
}
