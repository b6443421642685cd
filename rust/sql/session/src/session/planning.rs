//! Finds out what a text asks for, and a plan for it that is valid in its transaction.

use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Context, Error, Result, SqlState, interrupt};
use aurora_engine::{Attempt, Txn};
use aurora_page::Lsn;
use aurora_session::{Engine, Host, Transaction, Via};
use aurora_sql_catalog::SearchPath;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_planner::Statistics;
use aurora_sql_syntax::mysql::{SessionStatement, variables_in};
use aurora_sql_syntax::{Control, Named, Parsed, with_large_stack};

use super::cache::{Cached, PlanCache};
use super::database::SqlDatabase;
use super::prepared::Prepared;
use super::request::{Request, Tree};
use super::schema_change::SchemaChange;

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

impl Command {
    /// Whether it is a `CALL` or a `DO`, whose statements need a session.
    #[inline]
    pub fn runs_procedure(&self) -> bool {
        match self {
            Command::Data(data) => data.is_call(),
            command => matches!(command, Command::Control(Control::Do { .. })),
        }
    }
}

impl Data {
    #[inline]
    pub fn is_call(&self) -> bool {
        match self {
            Data::Planned(prepared) => prepared.statement.procedure.is_some(),
            Data::Parsed(tree) => tree.is_call(),
        }
    }
}

/// Other statements of control have names or values, so few of their texts would come again.
fn begins_or_ends_block(control: &Control) -> bool {
    match control {
        Control::MySql(statement) => matches!(
            **statement,
            SessionStatement::Begin { .. } | SessionStatement::End { .. }
        ),
        _ => matches!(
            control,
            Control::Begin(_) | Control::Commit { .. } | Control::Rollback { .. }
        ),
    }
}

impl SqlDatabase {
    /// Uses the cache for a path: the same text has another meaning in each.
    #[inline]
    fn with_plans<T>(&self, path: &Arc<SearchPath>, work: impl FnOnce(&PlanCache) -> T) -> T {
        const PATHS_MAX: usize = 64;
        if Arc::ptr_eq(path, &self.defaults.path) || *path == self.defaults.path {
            return work(&self.plans);
        }
        let caches = match path.temporary {
            Some(_) => &self.temporary_plans,
            None => &self.other_plans,
        };
        // A fork may inherit the mutex locked, and must then do without the cache.
        let Some(mut others) = caches.try_lock_for(Duration::from_millis(1)) else {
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

    #[inline]
    pub(super) fn cached_plan(
        &self,
        request: Request<'_>,
        path: &Arc<SearchPath>,
    ) -> Option<Arc<Prepared>> {
        match self.with_plans(path, |plans| plans.get(request))? {
            Cached::Plan(prepared) => Some(prepared),
            Cached::Control(_) => None,
        }
    }

    pub(super) fn command(&self, request: Request<'_>, path: &Arc<SearchPath>) -> Result<Command> {
        match self.with_plans(path, |plans| plans.get(request)) {
            Some(Cached::Plan(prepared)) => Ok(Command::Data(Data::Planned(prepared))),
            Some(Cached::Control(control)) => {
                self.db.cluster().or_sql()?;
                Ok(Command::Control(control))
            }
            None => self.parse(request, path).inspect(|command| {
                if let Command::Control(control) = command
                    && begins_or_ends_block(control)
                {
                    let cached = Cached::Control(control.clone());
                    self.with_plans(path, |plans| plans.insert(request, cached, 0));
                }
            }),
        }
    }

    #[inline(never)]
    fn parse(&self, request: Request<'_>, path: &SearchPath) -> Result<Command> {
        self.db.cluster().or_sql()?;
        let command = match with_large_stack(|| path.dialect.parse(request.text))? {
            Parsed::Fault(statement) => Command::SchemaChange(SchemaChange::Fault(statement)),
            Parsed::Empty => Command::Empty,
            Parsed::Control(
                with_query @ (Control::Named(Named::Declare { .. }) | Control::MySql(_)),
            ) => {
                return Ok(Command::Control(with_query));
            }
            Parsed::Control(control) => Command::Control(control),
            Parsed::Sql(tree) if aurora_sql_schema::is_schema_change(&tree) => {
                Command::SchemaChange(SchemaChange::Tree(Tree::new(tree)))
            }
            // A variable outside the query is a syntax error, which the table's definition reports.
            Parsed::MySql(statement)
                if statement.runs_query() || !variables_in(request.text).is_empty() =>
            {
                return Ok(Command::SchemaChange(SchemaChange::MySql(statement)));
            }
            Parsed::MySql(statement) => Command::SchemaChange(SchemaChange::MySql(statement)),
            Parsed::Table(tree) if tree.query().is_some() => {
                return Ok(Command::SchemaChange(SchemaChange::Table(Tree::new(tree))));
            }
            Parsed::Table(tree) => Command::SchemaChange(SchemaChange::Table(Tree::new(tree))),
            Parsed::Object(statement) => Command::SchemaChange(SchemaChange::Object(statement)),
            Parsed::Sql(tree) => return Ok(Command::Data(Data::Parsed(Tree::new(tree)))),
        };
        if !request.parameters.is_empty() && request.embedding.is_none() {
            let message =
                "this statement takes no parameters; only SELECT, INSERT, UPDATE and DELETE do";
            return Err(Error::new(SqlState::SYNTAX_ERROR, message));
        }
        Ok(command)
    }

    fn statistics<'a>(&'a self, host: &'a dyn Host) -> Statistics<'a> {
        Statistics {
            db: Some(&self.db),
            waiter: Via(host),
            samples: &self.samples,
        }
    }

    pub(super) fn plan(
        &self,
        request: Request<'_>,
        data: Data,
        seen_by: Option<(&Transaction, Lsn)>,
        path: &Arc<SearchPath>,
        context: &Context,
    ) -> Result<Arc<Prepared>> {
        let tree = match data {
            Data::Parsed(tree) => tree,
            Data::Planned(_) => match with_large_stack(|| path.dialect.parse(request.text))? {
                Parsed::Sql(tree) => Tree::new(tree),
                _ => unreachable!("only queries and data changes have plans"),
            },
        };
        tree.with(|tree| {
            let held = aurora_memory::held();
            let prepared = Arc::new(Prepared::new(
                self.statistics(request.host),
                request,
                tree,
                seen_by,
                path,
                context,
                &self.host_functions,
            )?);
            // A constant whose computation was interrupted has stayed an expression, which makes a poor plan.
            interrupt::confirm()?;
            if prepared.explain.is_none() && !prepared.statement.needs.names_host_table {
                let bytes = aurora_memory::held().saturating_sub(held);
                let cached = Cached::Plan(prepared.clone());
                self.with_plans(path, |plans| plans.insert(request, cached, bytes));
            }
            Ok(prepared)
        })
    }

    /// Takes the statement's snapshot, and returns a plan that is valid there, with the count of the transaction's changes so far.
    #[inline]
    pub(super) fn begin_statement(
        &self,
        request: Request<'_>,
        data: Data,
        txn: &Transaction,
        context: &Context,
        path: &Arc<SearchPath>,
    ) -> Result<(Arc<Prepared>, u64)> {
        self.valid_plan(request, data, txn, context, path, false)
    }

    /// The same at MySQL's REPEATABLE READ. A query that takes no locks reads the snapshot of the first such query.
    pub(super) fn begin_repeatable(
        &self,
        request: Request<'_>,
        data: Data,
        txn: &Transaction,
        context: &Context,
        path: &Arc<SearchPath>,
    ) -> Result<(Arc<Prepared>, u64)> {
        let planned = match data {
            Data::Planned(plan)
                if !plan.writes()
                    && (!plan.statement.tables.is_empty()
                        || plan.statement.needs.routines.is_some()) =>
            {
                plan
            }
            data => return self.begin_statement(request, data, txn, context, path),
        };
        txn.begin_repeatable_read(Via(request.host)).or_sql()?;
        let plan = || Data::Planned(planned.clone());
        self.valid_plan(request, plan(), txn, context, path, true)
            .or_else(|error| {
                if ![SqlState::UNDEFINED_TABLE, SqlState::UNDEFINED_COLUMN].contains(&error.state())
                {
                    return Err(error);
                }
                self.begin_statement(request, plan(), txn, context, path)?;
                Err(aurora_sql_execute::newer_than_snapshot())
            })
    }

    /// As [`SqlDatabase::begin_statement`], but it takes no new snapshot if it `keeps_snapshot`.
    pub(super) fn valid_plan(
        &self,
        request: Request<'_>,
        data: Data,
        txn: &Transaction,
        context: &Context,
        path: &Arc<SearchPath>,
        keeps_snapshot: bool,
    ) -> Result<(Arc<Prepared>, u64)> {
        let cluster = self.db.cluster().or_sql()?;
        let keeps_snapshot = keeps_snapshot || request.keeps_snapshot();
        let check = |engine: &Engine, txn: &mut Txn| {
            if !keeps_snapshot {
                engine.begin_statement(txn);
            }
            let is_valid = match &data {
                // Plans are made at the writer, and `engine` may be a replica.
                Data::Planned(prepared) => {
                    prepared.host_version == self.host_functions.version()
                        && prepared.is_valid_in(engine, cluster.instance().branch(), txn)?
                }
                Data::Parsed(_) => false,
            };
            Attempt::Ok((txn.snapshot(), txn.edits(), is_valid))
        };
        let checked = match keeps_snapshot {
            true => txn.later_step(Via(request.host), check),
            false => txn.step(Via(request.host), check),
        };
        let (at, edits, is_valid) = checked.or_sql()?;
        let fits =
            |prepared: &Prepared| prepared.fits(self.statistics(request.host), request, context);
        match data {
            Data::Planned(prepared) if is_valid && fits(&prepared)? => Ok((prepared, edits)),
            data => Ok((
                self.plan(request, data, Some((txn, at)), path, context)?,
                edits,
            )),
        }
    }
}
