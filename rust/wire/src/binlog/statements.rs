//! The schema changes of an entry as MySQL's statements.
//!
//! The source's transaction may have corrected rows before it added a rule, and its entry has only the net change. So
//! new rules follow the rows, if the entry has any for their table.

use std::sync::Arc;

use aurora_datum::{Result, SqlMode};
use aurora_engine::{LogEntry, LogEvent, ReferenceAction, Table};
use aurora_sql::{
    Collation, DEFAULT_DATABASE, FullName, KeyKind, MySqlDefault, MySqlForeignKey, MySqlTable,
    MySqlType, is_portable, mysql_name, namespace_in, portable_name,
};

use super::alter::clauses;
use super::event::LENIENT_MODE;
use super::layout::{database_of, declared, is_internal, names_of, unfit};
use super::programs;

/// Gives those tables of an entry that it has a definition of.
type Find<'a> = &'a dyn Fn(&str) -> Option<Arc<Table>>;

pub(super) struct Statement {
    /// The current database; empty for none.
    pub database: String,
    pub text: String,
    /// Its mode and its connection collation, if it needs its own.
    pub settings: Option<(SqlMode, Collation)>,
}

/// The statements that come before the entry's rows, and those that come after them.
#[derive(Default)]
pub(super) struct Statements {
    pub first: Vec<Statement>,
    pub last: Vec<Statement>,
}

fn anywhere(text: String) -> Statement {
    Statement {
        database: String::new(),
        text,
        settings: None,
    }
}

fn full_name(table: &Table) -> Result<String> {
    let (database, name) = names_of(&table.name)?;
    Ok(format!("{}.{}", mysql_name(&database), mysql_name(&name)))
}

/// A statement about a table, such as `TRUNCATE TABLE`. Tools that filter by database look at the current one.
fn about(verb: &str, table: &Table, rest: &str) -> Result<Statement> {
    let (database, name) = names_of(&table.name)?;
    let text = format!("{verb} TABLE {}{rest}", mysql_name(&name));
    Ok(Statement {
        database,
        text,
        settings: None,
    })
}

fn alter(table: &Table, clauses: &[String]) -> Result<Option<Statement>> {
    (!clauses.is_empty())
        .then(|| about("ALTER", table, &format!(" {}", clauses.join(", "))))
        .transpose()
}

pub(super) fn of(entry: &LogEntry) -> Result<Statements> {
    let (mut all, mut renamed) = (Statements::default(), Vec::new());
    let (created, dropped) = databases(entry);
    let verb = |verb: &str, name: &String| anywhere(format!("{verb} EXISTS {}", mysql_name(name)));
    (all.first).extend(
        created
            .iter()
            .map(|name| verb("CREATE DATABASE IF NOT", name)),
    );
    let (old_programs, new_programs) = programs::of(entry)?;
    all.first
        .extend(old_programs.into_iter().map(|of| Statement {
            database: of.database,
            text: of.drop,
            settings: None,
        }));
    let changes = entry.events.iter().filter_map(|event| match event {
        LogEvent::Schema {
            before,
            after,
            is_emptied,
        } if !before.iter().chain(after).any(|table| is_internal(table)) => {
            Some((before, after, *is_emptied))
        }
        _ => None,
    });
    let find = |name: &str| {
        let mut tables = changes.clone().filter_map(|(_, after, _)| after.as_ref());
        tables.find(|table| table.name == name).cloned()
    };
    let find_old = |name: &str| {
        let mut tables = changes.clone().filter_map(|(before, _, _)| before.as_ref());
        tables.find(|table| table.name == name).cloned()
    };
    for (before, after, _) in changes.clone() {
        match (before, after) {
            (Some(before), None) => all.first.push(about("DROP", before, "")?),
            (Some(before), Some(after)) if before.name != after.name => {
                renamed.push((before, after))
            }
            _ => {}
        }
    }
    all.first.extend(rename(&renamed)?);
    // A new table may refer to a key that another table has only just got.
    let (mut alters, mut creates, mut is_lenient) = (Vec::new(), Vec::new(), false);
    for (before, after, is_emptied) in changes.clone() {
        let Some(table) = after else { continue };
        let (new, (database, name)) = (replicated(table, &find)?, names_of(&table.name)?);
        is_lenient |= has_equal_labels(&new);
        let partitions = new.partition_clause(table);
        let Some(before) = before else {
            let mut text = new.create_table(&FullName::new(&database, "", &name), None);
            text.extend(partitions);
            creates.push(Statement {
                database,
                text,
                settings: None,
            });
            continue;
        };
        let (gone, added) = foreign_key_changes((before, &find_old), (table, &find), &new);
        let gone = gone
            .iter()
            .map(|name| format!("DROP FOREIGN KEY {}", mysql_name(name)));
        all.first.extend(alter(table, &gone.collect::<Vec<_>>())?);
        if is_emptied {
            all.first.push(about("TRUNCATE", table, "")?);
        }
        let mut old = replicated(before, &|_| None)?;
        for check in &mut old.checks {
            check.name = after_rename(&check.name, "_chk_", before, table);
        }
        // The entry has the rows that a change of partitions has deleted, so the replica must delete none itself.
        let old_partitions = old.partition_clause(before);
        if old_partitions != partitions && old_partitions.is_some() {
            all.first
                .push(about("ALTER", table, " REMOVE PARTITIONING")?);
        }
        let middle = relaxed(table, (&old, &new), is_emptied, has_rows(entry, table))?;
        alters.extend(alter(table, &clauses(&old, &middle))?);
        all.last.extend(alter(table, &clauses(&middle, &new))?);
        if let Some(clause) = partitions.filter(|new| Some(new) != old_partitions.as_ref()) {
            all.last.push(about("ALTER", table, &clause)?);
        }
        let added = added
            .iter()
            .map(|key| format!("ADD {}", new.foreign_key_definition(key, &database)));
        all.last.extend(alter(table, &added.collect::<Vec<_>>())?);
    }
    all.first.extend(alters.into_iter().chain(creates));
    for statement in all
        .first
        .iter_mut()
        .chain(&mut all.last)
        .filter(|_| is_lenient)
    {
        statement.settings = Some((LENIENT_MODE, Collation::DEFAULT));
    }
    all.last
        .extend(new_programs.into_iter().map(|of| Statement {
            database: of.database,
            text: of.create,
            settings: Some(of.settings),
        }));
    (all.last).extend(dropped.iter().map(|name| verb("DROP DATABASE IF", name)));
    Ok(all)
}

/// Whether a collation cannot tell two labels of a column apart. MySQL allows that only without a strict mode.
fn has_equal_labels(table: &MySqlTable) -> bool {
    table.columns.iter().any(|column| match &column.ty {
        MySqlType::Enum(labels) | MySqlType::Set(labels) => {
            rustc_hash::FxHashSet::from_iter(labels.iter().map(|label| column.collation.key(label)))
                .len()
                < labels.len()
        }
        _ => false,
    })
}

/// The databases that the entry creates, and those that it drops.
fn databases(entry: &LogEntry) -> (Vec<String>, Vec<String>) {
    let mut created = Vec::from_iter((entry.previous == 0).then(|| DEFAULT_DATABASE.to_owned()));
    let mut dropped = Vec::new();
    for event in &entry.events {
        if let LogEvent::Rows { table, rows } = event
            && is_internal(table)
        {
            for row in rows {
                let [old, new] = [&row.before, &row.after].map(|image| {
                    namespace_in(table, image.as_ref()?).map(|name| database_of(&name))
                });
                if old != new {
                    dropped.extend(old);
                    created.extend(new);
                }
            }
        }
    }
    dropped.retain(|name| !created.contains(name));
    (created, dropped)
}

fn rename(tables: &[(&Arc<Table>, &Arc<Table>)]) -> Result<Option<Statement>> {
    let Some((_, first)) = tables.first() else {
        return Ok(None);
    };
    let (mut steps, mut later) = (Vec::new(), Vec::new());
    for (before, after) in tables {
        let (mut from, to) = (full_name(before)?, full_name(after)?);
        // Its new name is still taken.
        if tables.iter().any(|(other, _)| other.name == after.name) {
            let database = mysql_name(&names_of(&before.name)?.0);
            let aside = format!("{database}.`aurora_renaming_{}`", steps.len());
            steps.push(format!("{from} TO {aside}"));
            from = aside;
            later.push(format!("{from} TO {to}"));
        } else {
            steps.push(format!("{from} TO {to}"));
        }
    }
    steps.append(&mut later);
    Ok(Some(Statement {
        database: names_of(&first.name)?.0,
        text: format!("RENAME TABLE {}", steps.join(", ")),
        settings: None,
    }))
}

/// MySQL renames a constraint with its table, if the name looks as if it was generated.
fn after_rename(name: &str, infix: &str, before: &Table, after: &Table) -> String {
    let prefix = |table: &Table| FullName::of_stored(&table.name).name + infix;
    match name.strip_prefix(&prefix(before)) {
        Some(rest) => prefix(after) + rest,
        None => name.to_owned(),
    }
}

/// A table whose foreign keys name the databases that a replica has.
fn replicated(table: &Table, find: Find<'_>) -> Result<MySqlTable> {
    let mut declared = declared(table, find)?;
    for key in &mut declared.foreign_keys {
        key.parent.database = database_of(&key.parent);
    }
    Ok(declared)
}

/// The columns of a foreign key, and its actions.
type KeyShape = (Vec<u16>, [ReferenceAction; 2]);

/// The names of the foreign keys that a replica gets, each with its columns and actions.
fn foreign_keys(table: &Table, find: Find<'_>) -> Vec<(String, KeyShape)> {
    let keys = table
        .references
        .iter()
        .filter(|key| is_portable(table, key, find))
        .map(|key| &key.def);
    let named = keys.map(|key| {
        (
            portable_name(table, &key.name),
            (key.columns.clone(), [key.on_delete, key.on_update]),
        )
    });
    named.collect()
}

/// The names of the foreign keys that a table has lost, and those that it has got.
fn foreign_key_changes<'t>(
    (before, find_old): (&Table, Find<'_>),
    (after, find): (&Table, Find<'_>),
    declared: &'t MySqlTable,
) -> (Vec<String>, Vec<&'t MySqlForeignKey>) {
    let (mut old, new) = (foreign_keys(before, find_old), foreign_keys(after, find));
    for (name, _) in &mut old {
        *name = after_rename(name, "_ibfk_", before, after);
    }
    let is_added =
        |key: &&MySqlForeignKey| new.iter().any(|of| of.0 == key.name && !old.contains(of));
    let added = declared.foreign_keys.iter().filter(is_added).collect();
    old.retain(|key| !new.contains(key));
    (old.into_iter().map(|(name, _)| name).collect(), added)
}

fn has_rows(entry: &LogEntry, of: &Table) -> bool {
    entry.events.iter().any(|event| {
        matches!(event, LogEvent::Rows { table, .. } | LogEvent::Load { table, .. } if table.name == of.name)
    })
}

/// The definition under which the rows are applied. A new column's default is what the old rows have in it.
fn relaxed(
    table: &Table,
    (old, new): (&MySqlTable, &MySqlTable),
    is_emptied: bool,
    has_rows: bool,
) -> Result<MySqlTable> {
    let (mut middle, may_break_rules) = (new.clone(), has_rows && !is_emptied);
    for column in &mut middle.columns {
        let Some(earlier) = old.column(column.id) else {
            // MySQL refuses to add a column whose default differs from row to row, even to an empty table.
            if !is_emptied || matches!(column.default, MySqlDefault::Expression(_)) {
                column.default = MySqlDefault::of_old_rows(table, column).map_err(unfit)?;
            }
            column.nullable |= may_break_rules && column.default == MySqlDefault::None;
            continue;
        };
        column.nullable |= may_break_rules && earlier.nullable;
    }
    if may_break_rules {
        for key in &mut middle.keys {
            let is_old = (old.keys.iter()).any(|of| (of.kind, &of.parts) == (key.kind, &key.parts));
            // A foreign key may need the index meanwhile.
            if key.kind == KeyKind::Unique && !is_old {
                key.kind = KeyKind::Plain;
            }
        }
        (middle.checks).retain(|check| old.checks.iter().any(|of| of.condition == check.condition));
    }
    Ok(middle)
}
