//! Where temporary objects are created, and when they are dropped.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Annotations, RowScan, SchemaChange, Subject, Table};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{FullName, PG_TEMP, note, short_name};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{OnCommit, Persistence};

use crate::schema::Ddl;
use crate::schema::objects::Item;

fn has_note(table: &Table, label: &str) -> bool {
    table.definition.annotation(Subject::Table, label).is_some()
}

impl Ddl<'_> {
    /// The full name of a new table, view or sequence. Only these can be temporary.
    pub(in crate::schema) fn new_relation_name(
        &self,
        parts: &[String],
        persistence: Persistence,
    ) -> Result<FullName> {
        let (path, objects) = (self.path(), self.objects()?);
        let (given, name) = path.split(parts)?;
        let schema = match (given, persistence) {
            (Some(given), _) => given.to_owned(),
            (None, Persistence::Temporary) => path.resolve_schema(PG_TEMP).to_owned(),
            (None, _) => objects
                .schemas(path, false)
                .into_iter()
                .next()
                .unwrap_or_default(),
        };
        if schema == PG_TEMP {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "a temporary object needs a session; run the statement on db.sql_session()",
            );
        }
        let name = path.name(&schema, name);
        let fault = match (name.is_temporary(), persistence) {
            (false, Persistence::Temporary) => {
                objects.check_schema(path, parts)?;
                "cannot create temporary relation in non-temporary schema"
            }
            (false, _) => return self.new_full_name(parts),
            _ if path.is_foreign(&name) => {
                "cannot create relations in temporary schemas of other sessions"
            }
            (true, Persistence::Unlogged) => {
                "only temporary relations may be created in temporary schemas"
            }
            (true, _) => {
                // The maintenance database is not stored until it is created, and has the default privileges.
                if let Ok(database) = self.container(&path.name("", "")) {
                    self.authority()?.require(database, Privileges::TEMPORARY)?;
                }
                return Ok(name);
            }
        };
        fail(SqlState::INVALID_TABLE_DEFINITION, fault)
    }

    /// Records the ON COMMIT clause of a new table.
    pub(in crate::schema) fn note_commit_action(
        &self,
        table: &FullName,
        action: OnCommit,
        notes: &mut Annotations,
    ) -> Result<()> {
        let Some(schema) = self
            .path()
            .temporary
            .as_ref()
            .filter(|_| table.is_temporary())
        else {
            return fail(
                SqlState::INVALID_TABLE_DEFINITION,
                "ON COMMIT can only be used on temporary tables",
            );
        };
        let label = match action {
            OnCommit::PreserveRows => return Ok(()),
            OnCommit::DeleteRows => note::ON_COMMIT_DELETE,
            OnCommit::Drop => note::ON_COMMIT_DROP,
        };
        schema.has_commit_actions.store(true, Ordering::Relaxed);
        notes.insert((Subject::Table, label.to_owned()), String::new());
        Ok(())
    }

    fn temporary_tables(&self) -> Result<Vec<Arc<Table>>> {
        Ok(match &self.path().temporary {
            Some(schema) => self.inventory()?.temporary_tables(&schema.name),
            None => Vec::new(),
        })
    }

    /// Drops all temporary objects of the session.
    pub fn discard_temporary(&self) -> Result<()> {
        let Some(schema) = &self.path().temporary else {
            return Ok(());
        };
        self.begin(true)?;
        let (tables, objects) = (self.temporary_tables()?, self.objects()?);
        let others = objects
            .within(&self.path().database, &schema.name)
            .filter(|object| schema.oids().contains(&object.oid));
        let tables = tables.iter().map(|table| Item::Table(table.name.clone()));
        self.drop_items(
            &Vec::from_iter(tables.chain(others.map(|object| Item::Object(object.oid)))),
            true,
        )?;
        match self.try_lock(&schema.objects_table())? {
            Some(table) => self.change(table.name(), SchemaChange::Drop),
            None => Ok(()),
        }
    }

    /// Carries out the ON COMMIT clauses, as the last work of a transaction.
    pub fn run_commit_actions(&self) -> Result<()> {
        // The rows must satisfy the deferred constraints before they go.
        self.step(|engine, txn| engine.check_deferred(txn))?;
        let tables = self.temporary_tables()?;
        let dropped = tables
            .iter()
            .filter(|table| has_note(table, note::ON_COMMIT_DROP));
        self.drop_items(
            &Vec::from_iter(dropped.map(|table| Item::Table(table.name.clone()))),
            true,
        )?;
        let mut emptied = self.temporary_tables()?;
        emptied.retain(|table| has_note(table, note::ON_COMMIT_DELETE));
        check_closed(&emptied)?;
        self.empty(&emptied)
    }

    /// Deletes the rows of tables that were empty when the transaction began.
    fn empty(&self, tables: &[Arc<Table>]) -> Result<()> {
        for table in tables.iter().filter(|table| table.is_draft()) {
            // A bulk load may have given it more rows than a transaction can delete.
            let mut rows = RowScan::new(table.clone());
            if self.step(|engine, txn| rows.step(engine, txn, |_| Ok(())))? {
                let names = Vec::from_iter(tables.iter().map(|table| (table.name.as_str(), None)));
                return self.edit().truncate(&names).or_sql();
            }
        }
        // The rows are still in the write buffer, so they never reach the log.
        for table in tables {
            let mut keys = Vec::new();
            self.edit()
                .visit_rows(table, &mut |row| {
                    keys.push(table.key_of(&row)?);
                    Ok(())
                })
                .or_sql()?;
            for key in &keys {
                self.step(|engine, txn| {
                    txn.defer_until_statement_ends();
                    engine.delete(txn, table, key)
                })?;
            }
        }
        self.step(|engine, txn| engine.check_constraints(txn))
    }
}

/// Refuses to empty a table to which a table that keeps its rows refers.
fn check_closed(emptied: &[Arc<Table>]) -> Result<()> {
    match crate::schema::drop::outside_child(emptied) {
        None => Ok(()),
        Some((parent, child)) => Err(Error::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!(
                "unsupported ON COMMIT and foreign key combination; give tables \"{}\" and \"{}\" the same ON COMMIT",
                short_name(child),
                short_name(parent)
            ),
        )),
    }
}
