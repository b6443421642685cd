//! Runs single statements, in a transaction of their own or in the caller's.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Field, Result, SqlState};
use aurora_engine::{Attempt, EngineError, Isolation};
use aurora_runtime::Error as ClusterError;
use aurora_session::{Host, Options, Transaction, Via};
use aurora_sql_catalog::SearchPath;
use aurora_sql_catalog::error::{OrSql, cluster_cause};
use aurora_sql_execute::{Execution, Inputs, Timed};
use aurora_sql_plan::Action;
use aurora_sql_syntax::{Control, Dialect};
use aurora_sql_system::settings::{Definition, Modes, Settings, canonical_name};

use super::connection::Session;
use super::database::{SqlDatabase, read_only};
use super::locked_rows::LockedRows;
use super::notifications::{notify, with_own_outbox};
use super::outcome::Outcome;
use super::planning::{Command, Data};
use super::prepared::Prepared;
use super::request::{Reading, Request};
use super::retry::RETRIES_MAX;
use super::routines::not_volatile;
use super::schema_change::change_schema;
use super::triggers::fire_deferred;

impl SqlDatabase {
    /// Runs a statement and commits it. The rows of a query are streamed from a snapshot.
    pub fn run(self: &Arc<Self>, request: Request<'_>) -> Result<Outcome> {
        self.measured(self.defaults_for(request), request, || {
            self.run_uncounted(request)
        })
    }

    fn run_uncounted(self: &Arc<Self>, request: Request<'_>) -> Result<Outcome> {
        let defaults = self.defaults_for(request);
        let text = &self.with_short_names(request, None, defaults)?;
        let request = Request { text, ..request };
        Timed::starting(request.host, None).watch(|| {
            match self.command(request, &defaults.path)? {
                Command::Empty => Ok(Outcome::command("")),
                Command::Control(Control::Do { .. }) => self.run_in_new_session(request),
                Command::Control(Control::Notify { channel, payload }) => {
                    notify(request.host, &channel, payload, |query| {
                        self.run_uncounted(query)
                    })
                }
                Command::Control(control) => {
                    without_session(&control, defaults, (self, request.host))
                }
                Command::SchemaChange(tree) => self.autocommit_schema(request, &tree, defaults),
                Command::Data(data) => match self.plan_alone(request, data, defaults)? {
                    plan if plan.statement.calls_volatile_routine()
                        || plan.statement.procedure.is_some() =>
                    {
                        self.run_in_new_session(request)
                    }
                    plan => self.autocommit(request, &plan, defaults, false),
                },
            }
        })
    }

    /// Gives the routines of a statement a session, for their cursors, settings, locks and temporary tables.
    fn run_in_new_session(self: &Arc<Self>, request: Request<'_>) -> Result<Outcome> {
        let mut session = match request.dialect {
            Dialect::Postgres => Session::new(self.clone()),
            Dialect::MySql => Session::mysql(
                self.clone(),
                &self.mysql_defaults.path.database,
                request.host,
            )?,
        };
        let outcome = session.run_uncounted(request);
        session.close(request.host);
        outcome
    }

    #[inline]
    fn defaults_for(&self, request: Request<'_>) -> &Arc<Settings> {
        match request.dialect {
            Dialect::Postgres => &self.defaults,
            Dialect::MySql => &self.mysql_defaults,
        }
    }

    /// Runs a statement in an open transaction or view, and fetches all its rows. A failed statement changes nothing.
    ///
    /// `transaction_us` is the value of `now()`. Without a `database`, it runs in the default one.
    pub fn run_in(
        self: &Arc<Self>,
        txn: &Arc<Transaction>,
        transaction_us: i64,
        database: Option<&str>,
        request: Request<'_>,
    ) -> Result<Outcome> {
        let path = match database {
            Some(database) => Settings::in_database(database).path,
            None => self.defaults_for(request).path.clone(),
        };
        let settings = self.settings_in(txn, path);
        self.measured(&settings, request, || {
            self.run_with(txn, transaction_us, &settings, request)
        })
    }

    pub(super) fn run_with(
        self: &Arc<Self>,
        txn: &Arc<Transaction>,
        transaction_us: i64,
        settings: &Arc<Settings>,
        request: Request<'_>,
    ) -> Result<Outcome> {
        let (waiter, read_only) = (Via(request.host), txn.options.read_only);
        let context = self.context(settings, Some(transaction_us))?;
        let text = &self.with_short_names(request, Some(txn), settings)?;
        let request = Request { text, ..request };
        let command = match self.command(request, &settings.path)? {
            Command::Empty => return Ok(Outcome::command("")),
            Command::Control(Control::SetConstraints { names, deferred }) => {
                return with_own_outbox(txn, settings, request.host, |settings| {
                    set_constraints(txn, settings, request.host, names.as_deref(), deferred)
                });
            }
            Command::Control(Control::Notify { channel, payload }) => {
                return notify(request.host, &channel, payload, |query| {
                    self.run_with(txn, transaction_us, settings, query)
                });
            }
            command if command.runs_procedure() => command,
            Command::Control(control) => {
                return without_session(&control, settings, (self, request.host));
            }
            command => command,
        };
        let only_reads = read_only
            || matches!(&command, Command::Data(Data::Planned(prepared)) if !prepared.may_write());
        let savepoint = (!only_reads)
            .then(|| txn.savepoint(waiter, None))
            .transpose()
            .or_sql()?;
        let outcome =
            Timed::starting(request.host, None).watch(|| match command.runs_procedure() {
                true => self.clone().in_inner_session(
                    txn,
                    settings,
                    (transaction_us, context.statement_us),
                    |session| match settings.is_mysql() {
                        true => session.run_mysql(request),
                        false => session.run_command(request),
                    },
                ),
                false => self.run_in_block(request, command, txn, settings, context),
            });
        if let Some(savepoint) = savepoint {
            txn.leave_savepoint(waiter, savepoint, outcome.is_err())
                .or_sql()?;
        }
        outcome
    }

    /// The settings of a statement in a transaction that has no session.
    pub(super) fn settings_in(&self, txn: &Transaction, path: Arc<SearchPath>) -> Arc<Settings> {
        let Options {
            isolation,
            read_only,
            ..
        } = txn.options;
        Arc::new(Settings {
            modes: Modes {
                isolation,
                is_uncommitted: false,
                keeps_snapshot: false,
                locks_ranges: false,
                locks_all_reads: false,
                is_deferrable: false,
                read_only,
            },
            parallel_query: txn.parallel_query(),
            path,
            ..Settings::clone(&self.defaults)
        })
    }

    /// Runs a query, a data change or a schema change to its end. The caller undoes it if it fails.
    pub(super) fn run_in_block(
        &self,
        request: Request<'_>,
        command: Command,
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        context: Context,
    ) -> Result<Outcome> {
        let mut data = match command {
            Command::Data(data) => data,
            Command::SchemaChange(tree) => {
                return change_schema(request, &tree, (txn, false), settings, &context);
            }
            Command::Empty | Command::Control(_) => unreachable!("the caller runs these"),
        };
        let locks_reads = settings.modes.locks_all_reads
            || matches!(&data, Data::Planned(of) if aurora_sql_execute::locks_as_expression(&of.statement, settings));
        let is_repeatable =
            settings.modes.keeps_snapshot && (txn.options.read_only || !locks_reads);
        let mut replans = RETRIES_MAX;
        loop {
            let begin = |data| match is_repeatable {
                true => self.begin_repeatable(request, data, txn, &context, &settings.path),
                false => self.begin_statement(request, data, txn, &context, &settings.path),
            };
            let (prepared, edits) = Self::begin_locked(request, data, txn, settings, begin)?;
            if matches!(request.reading, Reading::InParts | Reading::Declared)
                && edits == 0
                && !prepared.may_write()
                && !prepared.cursor_reads_settings(request)
                // A routine locks the tables that it reads, and those locks must be the block's.
                && prepared.statement.needs.routines.is_none()
                && !request.keeps_snapshot()
                && let Some(outcome) =
                    self.start_apart(request, &prepared, txn, settings, &context)?
            {
                return Ok(outcome);
            }
            let may_replan = replans > 0 && settings.modes.isolation == Isolation::ReadCommitted;
            // A partition is locked only when a row reaches it, so its schema change may show after the first write.
            let savepoint =
                (may_replan && !prepared.statement.partitions.is_empty() && prepared.writes())
                    .then(|| txn.savepoint(Via(request.host), None))
                    .transpose()
                    .or_sql()?;
            let checkpoint = settings.checkpoint();
            let outcome = self.run_whole(request, &prepared, txn, settings, context.clone());
            if let Some(savepoint) = savepoint {
                txn.leave_savepoint(Via(request.host), savepoint, outcome.is_err())
                    .or_sql()?;
            }
            let error = match outcome {
                Err(error) if may_replan => error,
                outcome => return outcome,
            };
            // It has waited for another transaction's schema change, and has left no writes.
            if !is_from_schema_change(&error)
                || savepoint.is_none()
                    && txn
                        .step(Via(request.host), |_, txn| Attempt::Ok(txn.edits()))
                        .or_sql()?
                        != edits
            {
                return Err(error);
            }
            settings.return_to(checkpoint.as_ref());
            (data, replans) = (Data::Planned(prepared), replans - 1);
        }
    }

    /// Takes the table locks of a statement, and then its snapshot and its plan with `begin`. So if it waits, it sees what
    /// the holder wrote.
    #[inline]
    pub(super) fn begin_locked(
        request: Request<'_>,
        mut data: Data,
        txn: &Transaction,
        settings: &Settings,
        begin: impl Fn(Data) -> Result<(Arc<Prepared>, u64)>,
    ) -> Result<(Arc<Prepared>, u64)> {
        let lock = |of: &Prepared| (of.table_locks).take(txn, settings, request.host, of.writes());
        let mut replans = RETRIES_MAX;
        loop {
            let locked = match &data {
                Data::Planned(prepared) => lock(prepared).map(|_| Some(prepared.clone()))?,
                Data::Parsed(_) => None,
            };
            let (prepared, edits) = begin(data)?;
            // Only a plan tells the tables, so a new plan gets its locks after its snapshot.
            let is_locked = locked.is_some_and(|locked| Arc::ptr_eq(&locked, &prepared));
            if is_locked || !lock(&prepared)? || replans == 0 {
                return Ok((prepared, edits));
            }
            (data, replans) = (Data::Planned(prepared), replans - 1);
        }
    }

    /// Starts a query of a block that has changed no rows in a snapshot of its own, if that gives the same rows. Then the
    /// block can go on while they are read.
    fn start_apart(
        &self,
        request: Request<'_>,
        prepared: &Arc<Prepared>,
        block: &Transaction,
        settings: &Arc<Settings>,
        context: &Context,
    ) -> Result<Option<Outcome>> {
        let state = |txn: &Transaction| {
            txn.step(Via(request.host), |_, txn| {
                Attempt::Ok((txn.snapshot(), txn.has_drafts()))
            })
            .or_sql()
        };
        let (snapshot, has_drafts) = state(block)?;
        if has_drafts || settings.modes.isolation != Isolation::ReadCommitted {
            return Ok(None);
        }
        let txn = self.begin(request.host, settings, true)?;
        let (prepared, _) = self.begin_statement(
            request,
            Data::Planned(prepared.clone()),
            &txn,
            context,
            &settings.path,
        )?;
        (state(&txn)?.0 >= snapshot)
            .then(|| self.start(request, &prepared, &txn, settings, context.clone()))
            .transpose()
    }

    /// Runs a statement to its end, so that later changes of the transaction cannot affect its rows. A caller that
    /// takes care of that reads the rows of a query as they come.
    pub(super) fn run_whole(
        &self,
        request: Request<'_>,
        prepared: &Prepared,
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        context: Context,
    ) -> Result<Outcome> {
        if prepared.statement.needs.outbox && settings.session.is_none() {
            return with_own_outbox(txn, settings, request.host, |own| {
                self.run_whole(request, prepared, txn, own, context.clone())
            });
        }
        let run = || {
            let mut outcome = self.start(request, prepared, txn, settings, context)?;
            match request.reading == Reading::Whenever || prepared.writes() && !outcome.is_on_demand
            {
                true => outcome.fetch_unless_spilled(request.host)?,
                false if request.reading.is_in_parts() => outcome.keep_view(request.host)?,
                false => {}
            }
            Ok(outcome)
        };
        match !settings.checks_foreign_keys() && prepared.writes() {
            true => aurora_sql_schema::ignoring_foreign_keys(txn, Via(request.host), run),
            false => run(),
        }
    }

    pub(super) fn start(
        &self,
        request: Request<'_>,
        prepared: &Prepared,
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        context: Context,
    ) -> Result<Outcome> {
        if prepared.writes() {
            if request.keeps_snapshot()
                && let Some(name) = prepared.change_name()
            {
                return Err(not_volatile(name));
            }
            if settings.modes.read_only && prepared.writes_lasting_data() || self.past.is_some() {
                let error = read_only("a statement that changes or locks rows or sequences");
                return Err(match &prepared.statement.action {
                    Action::Change(change) => {
                        error.with(Field::Message, read_only(change.kind.verb()).message())
                    }
                    Action::Query(_) => error,
                });
            }
            self.db.cluster().or_sql()?.check_writable().or_sql()?;
            settings.apply_memory_limit();
            txn.check_memory(Via(request.host)).or_sql()?;
        }
        let (statement, host) = (&prepared.statement, request.host);
        if prepared.explain.is_none() {
            request.check_columns(statement.columns.as_deref())?;
        }
        let options = prepared
            .explain
            .as_ref()
            .map(|of| of.0.options)
            .unwrap_or_default();
        let mut parameters = match options.is_generic {
            true => vec![Datum::Null; statement.parameters.len()],
            false => request.values(&statement.parameters, &context)?,
        };
        self.cut_name_values(
            (&mut parameters, &statement.parameters),
            txn,
            settings,
            host,
        )?;
        let inputs = Inputs {
            statement: statement.clone(),
            txn: Some(txn.clone()),
            parameters,
            context: context.clone(),
            settings: settings.clone(),
            analyze: options.analyze,
            is_timed: options.timing,
        };
        if options.is_table {
            let values = aurora_sql_execute::explain_as_table(inputs, host)?;
            let columns = aurora_sql_execute::table_columns();
            return Ok(Outcome::listing("EXPLAIN", columns, values));
        }
        if let Some((explained, column)) = prepared.explain.as_deref() {
            let rows = aurora_sql_execute::explain(inputs, explained, host, None)?;
            return Ok(super::explain::outcome(column.clone(), rows));
        }
        if prepared.runs_on_demand(request.reading) || prepared.cursor_reads_settings(request) {
            let execution = Execution::on_demand(inputs, host)?;
            let mut outcome =
                Outcome::on_demand(statement.clone(), execution, context, settings.memory_bytes);
            if request.reading == Reading::Declared {
                outcome.locked = LockedRows::of(statement, txn);
                outcome.follows_settings = prepared.cursor_reads_settings(request);
            }
            return Ok(outcome);
        }
        let execution = match request.reading {
            Reading::First(count) => Execution::start_for_first(inputs, count, host)?,
            _ => Execution::start(inputs, host)?,
        };
        let mut outcome = Outcome::start(
            statement.clone(),
            execution,
            context,
            settings.memory_bytes,
            request,
        )?;
        outcome.planning = prepared.take_planning();
        Ok(outcome)
    }
}

pub(super) fn is_from_schema_change(error: &Error) -> bool {
    matches!(
        cluster_cause(error),
        Some(ClusterError::Engine(
            EngineError::SchemaChanged { .. } | EngineError::TableDropped { .. }
        ))
    )
}

pub(super) fn set_constraints(
    txn: &Transaction,
    settings: &Arc<Settings>,
    host: &dyn Host,
    names: Option<&[Vec<String>]>,
    deferred: bool,
) -> Result<Outcome> {
    aurora_sql_schema::set_constraints(txn, host, &settings.path, names, deferred)?;
    fire_deferred(txn, settings, host, false).map(|()| Outcome::command("SET CONSTRAINTS"))
}

pub(super) fn show(
    name: &str,
    settings: &Settings,
    (database, host): (&SqlDatabase, &dyn Host),
) -> Result<Outcome> {
    let reads_all = || database.reads_all_settings(&settings.identity, host);
    settings.check_shown(name, || Ok(reads_all()))?;
    if name.eq_ignore_ascii_case("all") {
        // Programs in the process make a dictionary of the rows, so they get no descriptions.
        let width = if settings.identity.is_remote() { 3 } else { 2 };
        let row = |of: &Definition| {
            [
                of.name.to_owned(),
                settings.value_of(of),
                of.description.to_owned(),
            ]
        };
        let values =
            Definition::listed_for(reads_all()).flat_map(|of| row(of).into_iter().take(width));
        return Ok(Outcome::text(
            "SHOW",
            &["name", "setting", "description"][..width],
            values.collect(),
        ));
    }
    Ok(Outcome::text(
        "SHOW",
        &[canonical_name(name).unwrap_or(name)],
        vec![settings.show(name)?],
    ))
}

fn without_session(
    control: &Control,
    settings: &Settings,
    within: (&SqlDatabase, &dyn Host),
) -> Result<Outcome> {
    let Control::Show(name) = control else {
        let message = "transaction control, SET, LISTEN, cursors and PREPARE need a session; run the statement on db.sql_session()";
        return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
    };
    show(name, settings, within)
}
