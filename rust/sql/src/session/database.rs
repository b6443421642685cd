//! Runs single statements, in a transaction of their own or in the caller's.

use std::sync::Arc;

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_engine::{EngineError, ErrorClass, Isolation};
use aurora_page::Lsn;
use aurora_runtime::Error as ClusterError;
use aurora_session::{Database, Failure, Next, Options, Retry, Transaction, Waiter};

use super::cache::PlanCache;
use super::outcome::Outcome;
use super::prepared::Prepared;
use super::request::{Explain, Request, Tree, command_name};
use crate::error::{OrSql, cluster_cause};
use crate::execute::{self, Execution, Host, Inputs, Via};
use crate::schema;
use crate::settings::{Modes, Settings, canonical_name};
use crate::syntax::{self, Control, Parsed, with_large_stack};

/// How often a statement outside a transaction block is run again.
const RETRIES_MAX: u64 = 12;

/// What a text asks for.
pub(super) enum Command {
    Empty,
    Control(Control),
    SchemaChange(Tree),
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
    db: Database,
    plans: PlanCache,
    pub(super) defaults: Arc<Settings>,
}

impl SqlDatabase {
    /// The SQL interface of an open cluster.
    pub fn new(db: Database) -> SqlDatabase {
        SqlDatabase {
            db,
            plans: PlanCache::new(),
            defaults: Arc::default(),
        }
    }

    /// Runs a statement and commits it. The rows of a query are streamed from a snapshot.
    pub fn run(&self, request: Request<'_>) -> Result<Outcome> {
        match self.command(request)? {
            Command::Empty => Ok(Outcome::command("")),
            Command::Control(control) => without_session(&control, &self.defaults),
            Command::SchemaChange(tree) => self.change_schema(request, &tree, &self.defaults),
            Command::Data(data) => self.autocommit(request, data, &self.defaults),
        }
    }

    /// Runs a statement in an open transaction or view, and fetches all its rows. A failed statement changes nothing.
    ///
    /// `transaction_us` is the value of `now()`.
    pub fn run_in(
        &self,
        txn: &Arc<Transaction>,
        transaction_us: i64,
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
                read_only,
            },
            parallel_query: txn.parallel_query(),
            ..Settings::default()
        });
        let data = match self.command(request)? {
            Command::Empty => return Ok(Outcome::command("")),
            Command::Control(control) => return without_session(&control, &settings),
            Command::SchemaChange(tree) => return Err(schema_change_in_transaction(&tree)),
            Command::Data(data) => data,
        };
        let context = self.context(&settings, Some(transaction_us))?;
        let prepared = self.begin_statement(request, data, txn, &context)?;
        let waiter = Via(request.host);
        let savepoint = prepared
            .writes()
            .then(|| txn.savepoint(waiter, None))
            .transpose()
            .or_sql()?;
        let outcome = self.run_whole(request, &prepared, txn, &settings, context);
        if let Some(savepoint) = savepoint {
            txn.leave_savepoint(waiter, savepoint, outcome.is_err())
                .or_sql()?;
        }
        outcome
    }

    pub(super) fn command(&self, request: Request<'_>) -> Result<Command> {
        if let Some(prepared) = self.plans.get(request) {
            return Ok(Command::Data(Data::Planned(prepared)));
        }
        self.db.cluster().or_sql()?;
        let command = match with_large_stack(|| syntax::parse(request.text))? {
            Parsed::Empty => Command::Empty,
            Parsed::Control(control) => Command::Control(control),
            Parsed::Sql(tree) if schema::is_schema_change(&tree) => {
                Command::SchemaChange(Tree::new(tree))
            }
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

    pub(super) fn change_schema(
        &self,
        request: Request<'_>,
        tree: &Tree,
        settings: &Arc<Settings>,
    ) -> Result<Outcome> {
        if settings.modes.read_only {
            return Err(read_only(&tree.with(command_name)));
        }
        let context = self.context(settings, None)?;
        let run = |tree: &_| {
            schema::run(
                &self.db,
                request.host,
                request.text,
                tree,
                &context,
                settings,
            )
        };
        tree.with(run).map(Outcome::command)
    }

    fn plan(&self, request: Request<'_>, data: Data, at: Option<Lsn>) -> Result<Arc<Prepared>> {
        let tree = match data {
            Data::Parsed(tree) => tree,
            Data::Planned(_) => match with_large_stack(|| syntax::parse(request.text))? {
                Parsed::Sql(tree) => Tree::new(tree),
                _ => unreachable!("only queries and data changes have plans"),
            },
        };
        tree.with(|tree| {
            let prepared = Arc::new(Prepared::new(&self.db, request, tree, at)?);
            if prepared.explain.is_none() {
                self.plans.insert(request, &prepared);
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
        // The executor applies `lock_timeout`, which can change within the transaction.
        let options = Options {
            isolation: settings.modes.isolation,
            read_only,
            lock_timeout: None,
        };
        let txn = Arc::new(Transaction::new(self.db.clone(), None, options, None));
        txn.begin(Via(host)).or_sql()?;
        Ok(txn)
    }

    /// Takes the statement's snapshot, and returns a plan that is valid there.
    pub(super) fn begin_statement(
        &self,
        request: Request<'_>,
        data: Data,
        txn: &Transaction,
        context: &Context,
    ) -> Result<Arc<Prepared>> {
        let cluster = self.db.cluster().or_sql()?;
        let checked = txn.step(Via(request.host), |engine, txn| {
            engine.begin_statement(txn);
            let at = txn.snapshot();
            match &data {
                Data::Planned(prepared) => {
                    // Plans are made at the writer, and `engine` may be a replica.
                    let branch = cluster.engine().branch();
                    prepared
                        .is_valid_at(engine, branch, at)
                        .map(|is_valid| (at, is_valid))
                }
                Data::Parsed(_) => Ok((at, false)),
            }
        });
        let (at, is_valid) = checked.or_sql()?;
        match data {
            Data::Planned(prepared)
                if is_valid
                    && prepared.fits_table_sizes(
                        &self.db,
                        request.host,
                        at,
                        context.statement_us,
                    )? =>
            {
                Ok(prepared)
            }
            data => self.plan(request, data, Some(at)),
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
            parsed @ Data::Parsed(_) => self.plan(request, parsed, None)?,
        };
        let mut retry = Retry::new(RETRIES_MAX, false);
        loop {
            let error = match self.attempt(request, prepared.clone(), settings) {
                Err(error) if is_transient(&error, settings.modes.isolation) => error,
                outcome => return outcome,
            };
            let pause = retry.failed(Failure::Retryable);
            if retry.next() != Next::Attempt {
                return Err(error);
            }
            let sleep = |interrupt: &dyn Fn() -> bool| {
                std::thread::sleep(pause);
                if interrupt() {
                    Err(ClusterError::Interrupted)
                } else {
                    Ok(())
                }
            };
            Via(request.host).block(sleep).or_sql()?;
        }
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
        let prepared = self.begin_statement(request, Data::Planned(prepared), &txn, &context)?;
        if !writes {
            return self.start(request, &prepared, &txn, settings, context);
        }
        let outcome = self.run_whole(request, &prepared, &txn, settings, context)?;
        txn.commit(Via(request.host)).or_sql()?;
        Ok(outcome)
    }

    /// Runs a statement to its end, so that later changes of the transaction cannot affect its rows.
    pub(super) fn run_whole(
        &self,
        request: Request<'_>,
        prepared: &Prepared,
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        context: Context,
    ) -> Result<Outcome> {
        let mut outcome = self.start(request, prepared, txn, settings, context)?;
        outcome.fetch_all(request.host)?;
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
            if settings.modes.read_only {
                return Err(read_only("a statement that changes or locks rows"));
            }
            self.db.cluster().or_sql()?.check_writable().or_sql()?;
        }
        let (statement, host) = (&prepared.statement, request.host);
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

/// Whether an error came from a concurrent schema change, a failover or a backtrack. Nothing was committed then.
fn is_transient(error: &Error, isolation: Isolation) -> bool {
    use EngineError as E;
    match cluster_cause(error) {
        Some(ClusterError::WriterCrashed) => true,
        Some(ClusterError::Engine(error)) => match error {
            E::TableDropped { .. } | E::UnknownIndex { .. } => true,
            E::Deadlock { .. } | E::LockNotAvailable { .. } | E::LockTimeout { .. } => false,
            // PostgreSQL reports no conflicts at READ COMMITTED.
            E::WriteConflict { .. } | E::SerializationFailure { .. } => {
                isolation == Isolation::ReadCommitted
            }
            other => other.class() == ErrorClass::Retry,
        },
        _ => false,
    }
}

fn read_only(what: &str) -> Error {
    let message = format!("cannot execute {what} in a read-only transaction");
    Error::new(SqlState::READ_ONLY_SQL_TRANSACTION, message)
}

pub(super) fn schema_change_in_transaction(tree: &Tree) -> Error {
    let name = tree.with(command_name);
    let message = format!("{name} inside a transaction is not supported; run it outside of one");
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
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
        &[canonical_name(name)?],
        vec![settings.show(name)?],
    ))
}

fn without_session(control: &Control, settings: &Settings) -> Result<Outcome> {
    let Control::Show(name) = control else {
        let message =
            "transaction control and SET need a session; run the statement on db.sql_session()";
        return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
    };
    show(name, settings)
}
