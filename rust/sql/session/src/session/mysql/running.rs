//! Runs a statement in the right transaction, and undoes as much as MySQL does if it fails.

use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_session::{Host, Via};
use aurora_sql_catalog::OBJECTS_TABLE;
use aurora_sql_catalog::error::{OrSql, Signaled, mysql_code};
use aurora_sql_execute::RowFile;
use aurora_sql_plan::Action;
use aurora_sql_syntax::Control;
use aurora_sql_syntax::mysql::ddl::Statement;
use aurora_sql_syntax::mysql::{in_default_syntax, is_unlimited_query};
use aurora_sql_system::client::{Tally, Warning};
use aurora_sql_system::settings::Settings;

use super::procedures::check_targets_unused;
use crate::session::planning::{Command, Data};
use crate::session::prepared::Prepared;
use crate::session::request::Reading;
use crate::session::schema_change::SchemaChange;
use crate::session::{ClientFiles, Outcome, Parameter, Request, Session};

/// The error after which the whole transaction is rolled back.
const DEADLOCK: u16 = 1213;

/// What a client is told at the end of a statement.
#[derive(Clone, Copy, Default, Debug)]
pub struct Summary {
    /// The rows that it has changed.
    pub affected_rows: u64,
    /// The first auto-increment value that it has generated, else the last that it was given, else 0.
    pub insert_id: u64,
    /// The number of its warnings.
    pub warnings: u64,
    /// The further counts of a data change.
    pub tally: Option<Tally>,
}

impl Session {
    /// Starts a statement. Read all its rows, and then call [`Session::finish`] or [`Session::fail_mysql`].
    pub fn start(
        &mut self,
        text: &str,
        files: Option<&dyn ClientFiles>,
        host: &dyn Host,
    ) -> Result<Outcome> {
        self.clear_diagnostics();
        let text = &*in_default_syntax(text, self.sql_mode());
        self.timed(Request::new(text, &[], host)).watch(|| {
            let lifted = self.with_shared_mysql_plan(text, host);
            let (shape, parameters) = lifted
                .as_ref()
                .map_or((text, &[][..]), |(shape, parameters)| (shape, parameters));
            self.measured([text, shape], |session| {
                let outcome = session.run_mysql_command(Request {
                    files,
                    ..session.of_client(shape, parameters, host)
                });
                session.within_select_limit(shape, outcome)
            })
        })
    }

    /// The request for a client's statement. The rows beyond `sql_select_limit` call no functions and take no locks.
    #[inline]
    pub(super) fn of_client<'a>(
        &self,
        text: &'a str,
        parameters: &'a [Parameter],
        host: &'a dyn Host,
    ) -> Request<'a> {
        let limit = (self.settings.mysql.select_limit).filter(|_| is_unlimited_query(text));
        Request {
            reading: limit.map_or(Reading::AtOnce, Reading::First),
            ..Request::new(text, parameters, host)
        }
    }

    /// Applies `sql_select_limit` to the result of a client's statement.
    #[inline]
    pub(super) fn within_select_limit(
        &self,
        text: &str,
        mut outcome: Result<Outcome>,
    ) -> Result<Outcome> {
        if let (Some(count), Ok(outcome)) = (self.settings.mysql.select_limit, &mut outcome)
            && is_unlimited_query(text)
        {
            outcome.limit_to(count);
        }
        outcome
    }

    /// Reads a result to its end, for a cursor. As in MySQL, later statements do not change what the cursor gives.
    pub fn store_rows(&self, outcome: &mut Outcome, host: &dyn Host) -> Result<RowFile> {
        let width = outcome.columns().map_or(0, <[_]>::len);
        let mut rows = RowFile::beside(Some(&self.database.db), width);
        loop {
            if rows.len() == outcome.fetched() {
                outcome.advance(host)?;
            }
            match outcome.row(rows.len())? {
                Some(row) => rows.push(row.iter().cloned())?,
                None => return Ok(rows),
            }
        }
    }

    pub(super) fn clear_diagnostics(&self) {
        let mut state = self.state.mysql.lock();
        state.previous = std::mem::take(&mut state.current);
        state.commits_by_hand = !self.autocommit;
    }

    /// Ends a statement whose rows were read.
    pub fn finish(&mut self, outcome: &Outcome) -> Summary {
        self.adopt_variables();
        let mut state = self.state.mysql.lock();
        let affected_rows = match outcome.row_count() {
            None => outcome
                .is_command(&["CREATE DATABASE", "ALTER DATABASE"])
                .then_some(1),
            count => count.filter(|_| outcome.columns().is_none()),
        };
        state.row_count = affected_rows.unwrap_or(0).cast_signed();
        if outcome.columns().is_some() {
            (state.row_count, state.found_rows) = (
                -1,
                state.current.found_rows.unwrap_or(outcome.fetched() as u64),
            );
        }
        state.last_insert_id = state.current.generated_id.unwrap_or(state.last_insert_id);
        Summary {
            affected_rows: affected_rows.unwrap_or(0),
            insert_id: state
                .current
                .generated_id
                .or(state.current.given_id)
                .unwrap_or(0),
            warnings: state.current.warning_count,
            tally: match affected_rows {
                Some(_) => state.current.tally,
                None => outcome
                    .is_command(&["ALTER TABLE", "CREATE INDEX", "DROP INDEX"])
                    .then_some(Tally::Inserted {
                        records: 0,
                        duplicates: 0,
                    }),
            },
        }
    }

    /// Ends a statement that has failed, and completes its error.
    pub fn fail_mysql(&mut self, error: Error, host: &dyn Host) -> Error {
        self.adopt_variables();
        let error = self.report(error, host);
        let (number, _) = mysql_code(&error);
        let signaled = Signaled::of(&error).cloned();
        if number == DEADLOCK && signaled.is_none() {
            self.rollback();
        }
        let mut state = self.state.mysql.lock();
        state.current.push(Warning {
            level: "Error",
            number,
            message: error.to_string(),
            signaled,
        });
        (state.row_count, state.current.generated_id) = (-1, None);
        error
    }

    /// Runs a statement of a caller in this process.
    pub(in crate::session) fn run_mysql(&mut self, request: Request<'_>) -> Result<Outcome> {
        self.clear_diagnostics();
        let text = &*in_default_syntax(request.text, self.sql_mode());
        let outcome = self.fetch_mysql(Request { text, ..request });
        match self.with_first_result(outcome) {
            Ok(outcome) => {
                self.finish(&outcome);
                Ok(outcome)
            }
            Err(error) => Err(self.fail_mysql(error, request.host)),
        }
    }

    /// Runs a statement to its last row.
    pub(super) fn fetch_mysql(&mut self, request: Request<'_>) -> Result<Outcome> {
        let mut outcome = self.dispatch_mysql(request)?;
        outcome.fetch_all(request.host)?;
        Ok(outcome)
    }

    /// A plan from the cache, which may be out of date, or a new one.
    pub(super) fn planned(&self, request: Request<'_>, data: Data) -> Result<Arc<Prepared>> {
        match data {
            Data::Planned(prepared) => Ok(prepared),
            parsed @ Data::Parsed(_) => self.current_plan(request, parsed),
        }
    }

    /// A plan for the newest definitions. It leaves the snapshot of an open transaction alone.
    pub(in crate::session) fn current_plan(
        &self,
        request: Request<'_>,
        data: Data,
    ) -> Result<Arc<Prepared>> {
        let (source, settings) = (self.source(), &self.settings);
        if let (Some(_), Some(txn)) = (&self.inner, self.begun()) {
            return Ok(source
                .valid_plan(request, data, txn, &self.context()?, &settings.path, true)?
                .0);
        }
        let (fresh, context) = (source.begin(request.host, settings, true)?, self.context()?);
        // Only the open transaction sees the temporary tables that it has created.
        let txn = self
            .begun()
            .filter(|_| settings.path.temporary.is_some())
            .unwrap_or(&fresh);
        let plan = || source.begin_statement(request, data, txn, &context, &settings.path);
        Ok(self.timed(request).watch(plan)?.0)
    }

    pub(super) fn dispatch_mysql(&mut self, request: Request<'_>) -> Result<Outcome> {
        self.timed(request)
            .watch(|| self.run_mysql_command(request))
    }

    pub(in crate::session) fn run_mysql_command(
        &mut self,
        request: Request<'_>,
    ) -> Result<Outcome> {
        let may_defer = self.committing.take_permission();
        // `@@read_only` must not be one statement late.
        self.refresh_role(request.host)?;
        if !self.mysql.temporary_changes.is_empty() {
            self.restore_temporary_tables(request.host)?;
        }
        let with_variables = self.with_variables(request)?;
        let request = Request {
            parameters: with_variables.as_deref().unwrap_or(request.parameters),
            ..request
        };
        match self.admit(request)? {
            Command::Empty => Ok(Outcome::command("")),
            Command::Control(Control::MySql(statement)) => {
                self.control_or_submit(request, &statement, may_defer)
            }
            Command::Control(control) => self.control(request, control),
            Command::SchemaChange(change) => {
                if let SchemaChange::MySql(statement) = &change
                    && let Statement::Maintain(operation, tables) = &**statement
                {
                    return self.maintain(request, operation, tables);
                }
                self.change_mysql_schema(request, &change)
            }
            Command::Data(data) => {
                let prepared = self.planned(request, data)?;
                if prepared.statement.procedure.is_some() {
                    return self.call_mysql(request, prepared);
                }
                self.extending_columns(request, |session| {
                    session.run_plan(request, prepared.clone(), may_defer)
                })
            }
        }
    }

    pub(super) fn change_mysql_schema(
        &mut self,
        request: Request<'_>,
        change: &SchemaChange,
    ) -> Result<Outcome> {
        if let Some(paths) = change.temporary_tables() {
            return self.change_temporary_tables(request, change, paths);
        }
        self.commit(request.host)?;
        self.mysql.temporary_changes.clear();
        self.check_not_read_locked()?;
        let outcome = (self.source()).autocommit_schema(request, change, &self.settings)?;
        self.confirm_database(request.host);
        Ok(outcome)
    }

    pub(super) fn run_plan(
        &mut self,
        request: Request<'_>,
        prepared: Arc<Prepared>,
        may_defer: bool,
    ) -> Result<Outcome> {
        let (statement, waiter) = (&prepared.statement, Via(request.host));
        match self.inner {
            // LOCK TABLES need not name the tables of triggers and functions.
            Some(_) => check_targets_unused(statement)?,
            None => self.check_table_locks(statement)?,
        }
        // The writes of a function must all happen within the statement's savepoint. The first rows are computed at once.
        let calls_routine = statement.calls_volatile_routine();
        let request = match calls_routine && !matches!(request.reading, Reading::First(_)) {
            true => Request {
                reading: Reading::Whenever,
                ..request
            },
            false => request,
        };
        let uses_tables = self.inner.is_some()
            || !statement.tables.is_empty()
            || statement.needs.routines.is_some()
            || statement
                .assumed
                .iter()
                .any(|(name, _)| name != OBJECTS_TABLE);
        // As in InnoDB, only a statement that uses a table begins a transaction.
        if uses_tables && !self.autocommit {
            self.begin()?;
        }
        let settings = match self
            .settings
            .mysql
            .query_timeout
            .filter(|_| !statement.writes)
        {
            None => self.settings.clone(),
            statement_timeout => Arc::new(Settings {
                statement_timeout,
                ..Settings::clone(&self.settings)
            }),
        };
        if !(uses_tables && self.is_in_block()) {
            if uses_tables && settings.modes != settings.default_modes {
                // This is the transaction that SET TRANSACTION was meant for.
                self.restore(settings.clone());
            }
            return match calls_routine {
                true => {
                    self.lending(|of| of.source().autocommit(request, &prepared, &settings, false))
                }
                false => self.run_and_commit(request, prepared, settings, may_defer),
            };
        }
        let (txn, began_us) = self.transaction(request.host)?;
        let mut context = self.database.context(&settings, Some(began_us))?;
        context.statement_us = self.statement_us.unwrap_or(context.statement_us);
        let changes_rows =
            matches!(statement.action, Action::Change(_)) || statement.calls_volatile_routine();
        let may_read_plain = self.inner.is_none()
            && settings.modes.keeps_snapshot
            && (statement.needs.routines.is_some() || statement.writes && !changes_rows);
        let savepoint = changes_rows
            .then(|| txn.savepoint(waiter, None))
            .transpose()
            .or_sql()?;
        let command = Command::Data(Data::Planned(prepared));
        let outcome = self.lending_if(calls_routine, |session| {
            session
                .source()
                .run_in_block(request, command, &txn, &settings, context)
        });
        if let Some(savepoint) = savepoint {
            let left = txn.leave_savepoint(waiter, savepoint, outcome.is_err());
            // A part of the statement may remain, so the transaction must not commit.
            left.or_sql().inspect_err(|_| self.rollback())?;
        }
        if may_read_plain {
            let kept = txn.keep_plain_read(waiter).or_sql();
            return outcome.and_then(|outcome| kept.map(|()| outcome));
        }
        outcome
    }
}

/// A request whose rows are read before the next statement.
pub(super) fn streamed<'a>(
    text: &'a str,
    parameters: &'a [Parameter],
    host: &'a dyn Host,
) -> Request<'a> {
    Request {
        reading: Reading::AtOnce,
        ..Request::new(text, parameters, host)
    }
}
