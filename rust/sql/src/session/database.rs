//! Runs single statements, in a transaction of their own or in the caller's.

use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_engine::{Attempt, EngineError, Isolation};
use aurora_page::Lsn;
use aurora_runtime::{Error as ClusterError, OpenOptions, Target};
use aurora_session::{Database, Options, Transaction, admin};
use parking_lot::Mutex;

use super::cache::PlanCache;
use super::outcome::Outcome;
use super::prepared::Prepared;
use super::request::{Explain, Reading, Request, Tree};
use super::retry::{RETRIES_MAX, retrying};
use super::schema_change::{SchemaChange, change_schema};
use crate::bind::Namespace;
use crate::catalog::{EngineCatalog, Identity, SearchPath};
use crate::error::{OrSql, cluster_cause};
use crate::execute::{self, Execution, Host, Inputs, Via};
use crate::optimize::{SampleCache, Statistics};
use crate::schema;
use crate::settings::{Modes, Settings, canonical_name};
use crate::syntax::{self, Control, Named, Parsed, with_large_stack};

/// What a text asks for.
pub(super) enum Command {
    Empty,
    Control(Control),
    SchemaChange(SchemaChange),
    Data(Data),
}

/// A query or a data change.
pub(super) enum Data {
    /// Its plan was in the cache, but may be out of date.
    Planned(Arc<Prepared>),
    Parsed(Tree),
}

/// A database with its plan cache. Threads and sessions share it.
pub struct SqlDatabase {
    pub(super) db: Database,
    /// The plans for the default search path, and for the others that were used last.
    plans: PlanCache,
    other_plans: Mutex<Vec<(Arc<SearchPath>, Arc<PlanCache>)>>,
    /// If it is set, transactions only read: at this LSN, or else the newest state of a clone.
    #[expect(clippy::option_option, reason = "the three cases are described above")]
    past: Option<Option<Lsn>>,
    samples: SampleCache,
    pub(super) defaults: Arc<Settings>,
}

impl SqlDatabase {
    /// The SQL interface of an open cluster.
    pub fn new(db: Database) -> SqlDatabase {
        SqlDatabase {
            db,
            plans: PlanCache::new(),
            other_plans: Mutex::default(),
            past: None,
            samples: SampleCache::new(),
            defaults: Arc::new(Settings {
                activities: Some(Arc::default()),
                ..Settings::default()
            }),
        }
    }

    /// The database as it was at a point in time.
    pub(super) fn at(
        &self,
        host: &dyn Host,
        target: Target,
        identity: &Identity,
    ) -> Result<SqlDatabase> {
        let (lsn, _) = self
            .db
            .call(
                Via(host),
                admin::Find {
                    target: target.clone(),
                },
            )
            .or_sql()?;
        let (db, at) = match self.db.call(Via(host), admin::CheckReadable { lsn }) {
            // On an abandoned timeline, the id of a table may be that of another in the present, with other privileges.
            Err(aurora_session::Error::Cluster(ClusterError::OutsideWindow { .. }))
                if !self.is_superuser(identity, host)? =>
            {
                let message =
                    "permission denied to read outside the backtrack window; it needs a superuser";
                return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
            }
            // Only a clone can read a snapshot that is older than the window, or an abandoned timeline.
            Err(aurora_session::Error::Cluster(ClusterError::OutsideWindow { .. })) => (
                self.db
                    .clone_to(Via(host), OpenOptions::memory(), Some(target))
                    .or_sql()?,
                None,
            ),
            checked => checked.or_sql().map(|()| (self.db.clone(), Some(lsn)))?,
        };
        Ok(SqlDatabase {
            past: Some(at),
            ..SqlDatabase::new(db)
        })
    }

    /// Refuses a path whose database does not exist.
    pub(super) fn check_database(&self, host: &dyn Host, path: &SearchPath) -> Result<()> {
        Namespace::new(
            &EngineCatalog {
                db: &self.db,
                waiter: Via(host),
                at: None,
                txn: None,
            },
            path,
        )
        .map(drop)
    }

    /// Uses the cache for a path: the same text has another meaning in each.
    #[inline]
    fn with_plans<T>(&self, path: &Arc<SearchPath>, work: impl FnOnce(&PlanCache) -> T) -> T {
        const PATHS_MAX: usize = 64;
        if Arc::ptr_eq(path, &self.defaults.path) || *path == self.defaults.path {
            return work(&self.plans);
        }
        // A fork may inherit the mutex locked, and must then do without the cache.
        let Some(mut others) = self.other_plans.try_lock_for(Duration::from_millis(1)) else {
            return work(&PlanCache::new());
        };
        let entry = match others.iter().position(|(known, _)| known == path) {
            Some(at) => others.remove(at),
            None => (path.clone(), Arc::new(PlanCache::new())),
        };
        let plans = entry.1.clone();
        others.insert(0, entry);
        others.truncate(PATHS_MAX);
        drop(others);
        work(&plans)
    }

    /// Runs a statement and commits it. The rows of a query are streamed from a snapshot.
    pub fn run(&self, request: Request<'_>) -> Result<Outcome> {
        match self.command(request, &self.defaults.path)? {
            Command::Empty => Ok(Outcome::command("")),
            Command::Control(control) => without_session(&control, &self.defaults),
            Command::SchemaChange(tree) => self.autocommit_schema(request, &tree, &self.defaults),
            Command::Data(data) => self.autocommit(request, data, &self.defaults),
        }
    }

    /// Runs a statement in an open transaction or view, and fetches all its rows. A failed statement changes nothing.
    ///
    /// `transaction_us` is the value of `now()`. Without a `database`, it runs in the default one.
    pub fn run_in(
        &self,
        txn: &Arc<Transaction>,
        transaction_us: i64,
        database: Option<&str>,
        request: Request<'_>,
    ) -> Result<Outcome> {
        let Options {
            isolation,
            read_only,
            ..
        } = txn.options;
        let settings = Arc::new(Settings {
            modes: Modes {
                isolation,
                is_uncommitted: false,
                read_only,
            },
            parallel_query: txn.parallel_query(),
            path: match database {
                Some(database) => Settings::in_database(database).path,
                None => self.defaults.path.clone(),
            },
            ..Settings::clone(&self.defaults)
        });
        let waiter = Via(request.host);
        let context = self.context(&settings, Some(transaction_us))?;
        let command = match self.command(request, &settings.path)? {
            Command::Empty => return Ok(Outcome::command("")),
            Command::Control(Control::SetConstraints { names, deferred }) => {
                return set_constraints(txn, request.host, names.as_deref(), deferred);
            }
            Command::Control(control) => return without_session(&control, &settings),
            command => command,
        };
        let only_reads = read_only
            || matches!(&command, Command::Data(Data::Planned(prepared)) if !prepared.writes());
        let savepoint = (!only_reads)
            .then(|| txn.savepoint(waiter, None))
            .transpose()
            .or_sql()?;
        let outcome = self.run_in_block(request, command, txn, &settings, context);
        if let Some(savepoint) = savepoint {
            txn.leave_savepoint(waiter, savepoint, outcome.is_err())
                .or_sql()?;
        }
        outcome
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
        let mut replans = RETRIES_MAX;
        loop {
            let (prepared, edits) =
                self.begin_statement(request, data, txn, &context, &settings.path)?;
            if request.reading == Reading::InParts
                && edits == 0
                && !prepared.writes()
                && let Some(outcome) =
                    self.start_apart(request, &prepared, txn, settings, &context)?
            {
                return Ok(outcome);
            }
            let error = match self.run_whole(request, &prepared, txn, settings, context.clone()) {
                Err(error)
                    if replans > 0 && settings.modes.isolation == Isolation::ReadCommitted =>
                {
                    error
                }
                outcome => return outcome,
            };
            // It has waited for another transaction's schema change, and written nothing yet.
            let has_changed = matches!(
                cluster_cause(&error),
                Some(ClusterError::Engine(
                    EngineError::SchemaChanged { .. } | EngineError::TableDropped { .. }
                ))
            );
            if !has_changed
                || txn
                    .step(Via(request.host), |_, txn| Attempt::Ok(txn.edits()))
                    .or_sql()?
                    != edits
            {
                return Err(error);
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

    #[inline]
    pub(super) fn cached_plan(
        &self,
        request: Request<'_>,
        path: &Arc<SearchPath>,
    ) -> Option<Arc<Prepared>> {
        self.with_plans(path, |plans| plans.get(request))
    }

    pub(super) fn command(&self, request: Request<'_>, path: &Arc<SearchPath>) -> Result<Command> {
        if let Some(prepared) = self.cached_plan(request, path) {
            return Ok(Command::Data(Data::Planned(prepared)));
        }
        self.db.cluster().or_sql()?;
        let command = match with_large_stack(|| syntax::parse(request.text))? {
            Parsed::Fault(statement) => Command::SchemaChange(SchemaChange::Fault(statement)),
            Parsed::Empty => Command::Empty,
            Parsed::Control(declare @ Control::Named(Named::Declare { .. })) => {
                return Ok(Command::Control(declare));
            }
            Parsed::Control(control) => Command::Control(control),
            Parsed::Sql(tree) if schema::is_schema_change(&tree) => {
                Command::SchemaChange(SchemaChange::Tree(Tree::new(tree)))
            }
            Parsed::Object(statement) => Command::SchemaChange(SchemaChange::Object(statement)),
            Parsed::Sql(tree) => return Ok(Command::Data(Data::Parsed(Tree::new(tree)))),
        };
        if !request.parameters.is_empty() {
            let message =
                "this statement takes no parameters; only SELECT, INSERT, UPDATE and DELETE do";
            return Err(Error::new(SqlState::SYNTAX_ERROR, message));
        }
        Ok(command)
    }

    pub(super) fn now_us(&self) -> Result<i64> {
        Ok(self.db.cluster().or_sql()?.now_us())
    }

    pub(super) fn context(
        &self,
        settings: &Settings,
        transaction_us: Option<i64>,
    ) -> Result<Context> {
        let statement_us = self.now_us()?;
        let transaction_us = transaction_us.unwrap_or(statement_us);
        Ok(Context {
            zone: settings.zone.clone(),
            transaction_us,
            statement_us,
        })
    }

    fn statistics<'a>(&'a self, host: &'a dyn Host) -> Statistics<'a> {
        Statistics {
            db: &self.db,
            waiter: Via(host),
            samples: &self.samples,
        }
    }

    fn plan(
        &self,
        request: Request<'_>,
        data: Data,
        seen_by: Option<(&Transaction, Lsn)>,
        path: &Arc<SearchPath>,
    ) -> Result<Arc<Prepared>> {
        let tree = match data {
            Data::Parsed(tree) => tree,
            Data::Planned(_) => match with_large_stack(|| syntax::parse(request.text))? {
                Parsed::Sql(tree) => Tree::new(tree),
                _ => unreachable!("only queries and data changes have plans"),
            },
        };
        tree.with(|tree| {
            let prepared = Arc::new(Prepared::new(
                self.statistics(request.host),
                request,
                tree,
                seen_by,
                path,
            )?);
            if prepared.explain.is_none() {
                self.with_plans(path, |plans| plans.insert(request, &prepared));
            }
            Ok(prepared)
        })
    }

    pub(super) fn begin(
        &self,
        host: &dyn Host,
        settings: &Settings,
        read_only: bool,
    ) -> Result<Arc<Transaction>> {
        if let Some(at) = self.past {
            return Ok(Arc::new(
                Transaction::view(self.db.clone(), Via(host), None, at)
                    .or_sql()?
                    .0,
            ));
        }
        // Each statement applies `lock_timeout`, which can change within the transaction.
        let options = Options {
            isolation: settings.modes.isolation,
            read_only,
            lock_timeout: None,
        };
        let txn = Arc::new(Transaction::new(self.db.clone(), None, options, None));
        txn.begin(Via(host)).or_sql()?;
        Ok(txn)
    }

    /// Takes the statement's snapshot, and returns a plan that is valid there, with the count of the transaction's changes so far.
    pub(super) fn begin_statement(
        &self,
        request: Request<'_>,
        data: Data,
        txn: &Transaction,
        context: &Context,
        path: &Arc<SearchPath>,
    ) -> Result<(Arc<Prepared>, u64)> {
        let cluster = self.db.cluster().or_sql()?;
        let checked = txn.step(Via(request.host), |engine, txn| {
            if !request.keeps_snapshot {
                engine.begin_statement(txn);
            }
            let is_valid = match &data {
                // Plans are made at the writer, and `engine` may be a replica.
                Data::Planned(prepared) => {
                    prepared.is_valid_in(engine, cluster.engine().branch(), txn)?
                }
                Data::Parsed(_) => false,
            };
            Attempt::Ok((txn.snapshot(), txn.edits(), is_valid))
        });
        let (at, edits, is_valid) = checked.or_sql()?;
        let fits = |prepared: &Prepared| {
            prepared.fits_table_sizes(self.statistics(request.host), context.statement_us)
        };
        match data {
            Data::Planned(prepared) if is_valid && fits(&prepared)? => Ok((prepared, edits)),
            data => Ok((self.plan(request, data, Some((txn, at)), path)?, edits)),
        }
    }

    /// Runs a statement in a transaction of its own, and again if it fails through no fault of the caller.
    pub(super) fn autocommit(
        &self,
        request: Request<'_>,
        data: Data,
        settings: &Arc<Settings>,
    ) -> Result<Outcome> {
        let prepared = match data {
            Data::Planned(prepared) => prepared,
            // The present may lack its tables.
            parsed @ Data::Parsed(_) if self.past.is_some() => {
                let (txn, context) = (
                    self.begin(request.host, settings, true)?,
                    self.context(settings, None)?,
                );
                self.begin_statement(request, parsed, &txn, &context, &settings.path)?
                    .0
            }
            parsed @ Data::Parsed(_) => self.plan(request, parsed, None, &settings.path)?,
        };
        retrying(request.host, settings.modes.isolation, || {
            self.attempt(request, prepared.clone(), settings)
        })
    }

    fn attempt(
        &self,
        request: Request<'_>,
        prepared: Arc<Prepared>,
        settings: &Arc<Settings>,
    ) -> Result<Outcome> {
        let context = self.context(settings, None)?;
        let writes = prepared.writes();
        let txn = self.begin(request.host, settings, !writes)?;
        let (prepared, _) = self.begin_statement(
            request,
            Data::Planned(prepared),
            &txn,
            &context,
            &settings.path,
        )?;
        if !writes {
            return self.start(request, &prepared, &txn, settings, context);
        }
        let outcome = self.run_whole(request, &prepared, &txn, settings, context)?;
        commit(&txn, request.host)?;
        Ok(outcome)
    }

    /// Runs a statement to its end, so that later changes of the transaction cannot affect its rows. A caller that
    /// takes care of that reads the rows of a query as they come.
    fn run_whole(
        &self,
        request: Request<'_>,
        prepared: &Prepared,
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        context: Context,
    ) -> Result<Outcome> {
        let mut outcome = self.start(request, prepared, txn, settings, context)?;
        match request.reading == Reading::Whenever || prepared.writes() {
            true => outcome.fetch_all(request.host)?,
            false => outcome.reads_block = true,
        }
        Ok(outcome)
    }

    fn start(
        &self,
        request: Request<'_>,
        prepared: &Prepared,
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        context: Context,
    ) -> Result<Outcome> {
        if prepared.writes() {
            if settings.modes.read_only || self.past.is_some() {
                return Err(read_only(
                    "a statement that changes or locks rows or sequences",
                ));
            }
            self.db.cluster().or_sql()?.check_writable().or_sql()?;
        }
        let (statement, host) = (&prepared.statement, request.host);
        if prepared.explain.is_none() {
            request.check_columns(statement.columns.as_deref())?;
        }
        let inputs = Inputs {
            statement: statement.clone(),
            txn: Some(txn.clone()),
            parameters: request.values(&statement.parameters, &context)?,
            context: context.clone(),
            settings: settings.clone(),
            analyze: prepared.explain == Some(Explain::Analyze),
        };
        let lines = match prepared.explain {
            None => {
                let execution = Execution::start(inputs, host)?;
                return Outcome::start(
                    statement.clone(),
                    execution,
                    context,
                    settings.memory_bytes,
                    host,
                );
            }
            Some(Explain::Plan) => execute::explain(inputs, host)?,
            Some(Explain::Analyze) => {
                const ROWS: usize = 1000;
                let mut execution = Execution::start(inputs, host)?;
                while execution.fetch(host, ROWS, &mut Vec::new())? == ROWS {}
                execution.explain(host)?
            }
        };
        Ok(Outcome::text("EXPLAIN", &["QUERY PLAN"], lines))
    }
}

pub(super) fn set_constraints(
    txn: &Transaction,
    host: &dyn Host,
    names: Option<&[String]>,
    deferred: bool,
) -> Result<Outcome> {
    schema::set_constraints(txn, host, names, deferred)
        .map(|()| Outcome::command("SET CONSTRAINTS"))
}

pub(super) fn show(name: &str, settings: &Settings) -> Result<Outcome> {
    if name.eq_ignore_ascii_case("all") {
        let values = settings
            .show_all()?
            .into_iter()
            .flat_map(|(name, value)| [name.to_owned(), value]);
        return Ok(Outcome::text(
            "SHOW",
            &["name", "setting"],
            values.collect(),
        ));
    }
    Ok(Outcome::text(
        "SHOW",
        &[canonical_name(name).unwrap_or(name)],
        vec![settings.show(name)?],
    ))
}

fn without_session(control: &Control, settings: &Settings) -> Result<Outcome> {
    let Control::Show(name) = control else {
        let message = "transaction control, SET, cursors and PREPARE need a session; run the statement on db.sql_session()";
        return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
    };
    show(name, settings)
}

pub(super) fn read_only(what: &str) -> Error {
    let message = format!("cannot execute {what} in a read-only transaction");
    Error::new(SqlState::READ_ONLY_SQL_TRANSACTION, message)
}

/// Commits. An interrupt can end the wait, but not take the commit back, so it is not reported as a cancellation.
pub(super) fn commit(txn: &Transaction, host: &dyn Host) -> Result<()> {
    let submitted = txn.submit(Via(host)).or_sql()?;
    txn.wait_committed(Via(host), submitted).or_sql().map(drop).map_err(|error| match error.state() {
        SqlState::QUERY_CANCELED => Error::new(
            SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
            "the wait for the commit was canceled, and the commit may still take effect; check before you repeat it",
        ),
        _ => error,
    })
}
