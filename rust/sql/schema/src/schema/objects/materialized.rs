//! CREATE and REFRESH MATERIALIZED VIEW.
//!
//! A refresh builds a new table with its indexes, and swaps it in at the commit. Readers go on with the old one meanwhile,
//! so CONCURRENTLY needs no other method.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{HAS_TRIGGERS, Subject, Table};
use aurora_sql_binder::bind_stored_view;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::materialized::{QUERY, UNPOPULATED, is_populated, note_of, query_of};
use aurora_sql_catalog::{FullName, Rights, SqlTable, Used, View, internal_name, no_relation};
use aurora_sql_execute::{DeferredTriggers, Execution, check_not_in_use};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::{Refresh, TableSource};
use aurora_sql_syntax::{ObjectKind, refuse};
use aurora_sql_system::client::Event;
use aurora_sql_system::settings::Settings;
use sqlparser::ast;

use super::find::{Found, Wanted};
use crate::schema::Ddl;
use crate::schema::create_as::stored_row;
use crate::schema::names::Names;

impl Ddl<'_> {
    /// Adds the annotations that make a new table a materialized view.
    pub(in crate::schema) fn note_materialized(
        &self,
        name: &FullName,
        source: &TableSource,
        names: &mut Names<'_>,
    ) -> Result<()> {
        let ast::Statement::Query(query) = &*source.query else {
            return syntax_error("a materialized view needs a query");
        };
        let first = self.view_of(query, &source.names)?;
        let is_temporary =
            name.is_temporary() || first.uses.iter().any(|used| used.name.is_temporary());
        refuse(&[(
            is_temporary,
            "a materialized view that is temporary or uses a temporary object",
        )])?;
        // The query is bound again once nothing that it uses can change any more.
        for used in first
            .uses
            .iter()
            .filter(|used| matches!(used.target, Used::Table(_)))
        {
            self.share(&used.name.stored())?;
        }
        first
            .references()
            .into_iter()
            .try_for_each(|oid| self.share(&internal_name(oid)))?;
        self.allow_format_13()?;
        names.note_on(
            Subject::Table,
            QUERY,
            note_of(&self.view_of(query, &source.names)?),
        );
        // This sends the writes of the Python API to the SQL layer, which refuses them.
        names.note_on(Subject::Table, HAS_TRIGGERS, String::new());
        if !source.has_data {
            names.note_on(Subject::Table, UNPOPULATED, String::new());
        }
        Ok(())
    }

    pub(in crate::schema) fn store_materialized_query(
        &self,
        table: &Table,
        view: &View,
    ) -> Result<()> {
        self.annotate(&table.name, Subject::Table, QUERY, Some(note_of(view)))
    }

    pub(in crate::schema) fn refresh(&self, refresh: &Refresh) -> Result<()> {
        let shown = refresh.name.join(".");
        let wanted = Wanted {
            kind: ObjectKind::MaterializedView,
            is_any: true,
            is_optional: false,
            is_dropped: false,
        };
        let found = self.find_checked(wanted, &refresh.name, |found| {
            self.authority()?
                .require(found.guarded(), Privileges::MAINTAIN)
        });
        let stored = match found {
            Ok(Some(Found::Table(table))) => table,
            Err(error) if error.state() == SqlState::UNDEFINED_TABLE => {
                return Err(no_relation(&shown));
            }
            found => {
                return found.and(fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("\"{shown}\" is not a table or materialized view"),
                ));
            }
        };
        let Some(view) = query_of(&stored) else {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("\"{shown}\" is not a materialized view"),
            );
        };
        check_not_in_use(&stored.name, "REFRESH MATERIALIZED VIEW")?;
        let table = self.lock(&stored.name)?;
        if refresh.is_concurrent {
            self.check_concurrent(&stored, refresh)?;
        }
        let mut rows = self.edit().replacement(&stored.name).or_sql()?;
        if refresh.has_data {
            let count = DeferredTriggers::refusing_new(self.firing(), || {
                self.start_as_owner(&table, view)?
                    .each_row(self.waiter.0, |row| {
                        rows.push(stored_row(&table.columns, row)?).or_sql()
                    })
            })?;
            self.settings.count(&stored, Event::Insert, count);
        }
        rows.finish().or_sql()?;
        self.annotate(
            &stored.name,
            Subject::Table,
            UNPOPULATED,
            (!refresh.has_data).then(String::new),
        )
    }

    /// Enforces PostgreSQL's conditions for CONCURRENTLY, which applications test for.
    fn check_concurrent(&self, table: &Table, refresh: &Refresh) -> Result<()> {
        if !is_populated(table) {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "CONCURRENTLY cannot be used when the materialized view is not populated",
            );
        }
        if !refresh.has_data {
            return syntax_error("CONCURRENTLY and WITH NO DATA options cannot be used together");
        }
        let directory = self.directory()?;
        let oid = directory.table(&table.name).map_or(0, |(of, _)| of.oid);
        let near = directory.about(oid);
        let mut indexes = near.relations().filter_map(|of| of.as_index());
        if indexes.any(|of| {
            of.table == oid
                && of.is_unique
                && of.condition.is_none()
                && of.parts.iter().all(|part| part.column != 0)
        }) {
            return Ok(());
        }
        let name = FullName::of_stored(&table.name);
        let message = format!(
            "cannot refresh materialized view \"{}.{}\" concurrently",
            name.schema, name.name
        );
        Err(
            Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .with_hint("create a unique index on its columns, without WHERE"),
        )
    }

    /// Starts the query as the view's owner. Its functions get no session, since that may be a superuser's.
    fn start_as_owner(&self, table: &SqlTable, view: View) -> Result<Execution> {
        let (mut settings, mut identity) = (
            Settings::clone(self.settings),
            self.settings.identity.clone(),
        );
        let Some(owner) = self
            .objects()?
            .get(Rights::of_table(table.table()).owner)
            .map(|role| role.as_user())
        else {
            return fail(
                SqlState::UNDEFINED_OBJECT,
                "the owner of the materialized view does not exist; give it another",
            );
        };
        identity.definer = Some(owner);
        settings.set_identity(identity);
        (
            settings.session,
            Arc::make_mut(&mut settings.path).temporary,
        ) = (None, None);
        let ddl = Ddl {
            settings: &Arc::new(settings),
            ..*self
        };
        let mut statement = ddl.bind_locked(|| {
            ddl.binding(|names| {
                bind_stored_view(names, FullName::of_stored(table.name()), view.clone())
            })
        })?;
        let mut columns = statement.columns.iter().flatten().zip(&table.columns);
        if let Some((_, column)) = columns.find(|(given, stored)| given.ty.oid() != stored.ty.oid())
        {
            let message = format!(
                "the query now gives another type for column \"{}\"; create the materialized view again",
                column.name
            );
            return fail(SqlState::DATATYPE_MISMATCH, message);
        }
        ddl.optimize(&mut statement)?;
        ddl.start_query(statement)
    }
}
