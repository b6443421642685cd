//! A plan with what it assumes about its tables.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use aurora_datum::{Context, Datum, Result, Type, Volatility};
use aurora_engine::{Attempt, Txn};
use aurora_page::{Lsn, ObjectId};
use aurora_session::{Database, Engine, Transaction, Via};
use aurora_sql_binder::{Namespace, bind, bind_embedded};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::routines::HostFunctions;
use aurora_sql_catalog::{EngineCatalog, FullName, ObjectEdits, SearchPath};
use aurora_sql_execute::{Explained, TableLocks};
use aurora_sql_plan::{Action, Change, Expr, ExprKind, OutputColumn, Plan, Query, Statement};
use aurora_sql_planner::{Assumptions, Record, Statistics, Values, optimize};
use aurora_sql_syntax::Dialect;
use sqlparser::ast;

use super::explain;
use super::measuring::Planning;
use super::request::{Reading, Request, data_statement};
use super::sharing::Sharing;
use super::usable_indexes::{WithUsableIndexes, incomplete_indexes};

/// Row estimates are compared at most this often.
const ESTIMATE_INTERVAL_US: u64 = 10_000;

fn has_one_row_at_most(mut plan: &Plan) -> bool {
    loop {
        plan = match plan {
            Plan::Limit {
                count: Some(count),
                ties,
                ..
            } if ties.is_empty() && count.kind == ExprKind::Constant(Datum::Int(1)) => return true,
            Plan::Compute { input, .. } | Plan::Filter { input, .. } | Plan::Lock { input, .. } => {
                input
            }
            Plan::Scan(scan) => return scan.access.is_key_lookup(&scan.table),
            Plan::Values { rows, .. } => return rows.len() < 2,
            _ => return false,
        };
    }
}

/// An optimized statement. Sessions share it.
pub(super) struct Prepared {
    pub statement: Arc<Statement>,
    /// With the column of its result.
    pub explain: Option<Box<(Explained, OutputColumn)>>,
    pub sharing: Sharing,
    pub table_locks: TableLocks,
    /// Table ids and versions are reused on another branch.
    branch: u64,
    /// Identifies the uncommitted changes of objects that the plan has seen.
    objects_stamp: u64,
    /// The indexes that the plan avoids, because its transaction wrote their tables before they were created.
    incomplete_indexes: Vec<ObjectId>,
    /// The version of the embedding program's functions that it has seen.
    pub host_version: u32,
    /// The last read point that had the plan's table definitions.
    valid_at: AtomicU64,
    assumptions: Assumptions,
    estimated_us: AtomicI64,
    runs_on_demand: OnceLock<bool>,
    planning: Option<Planning>,
    has_run: AtomicBool,
}

impl Prepared {
    /// Plans a statement for a transaction at its read point, or for the newest state. It needs a large stack.
    pub fn new(
        statistics: Statistics<'_>,
        request: Request<'_>,
        tree: &ast::Statement,
        seen_by: Option<(&Transaction, Lsn)>,
        path: &SearchPath,
        context: &Context,
        host_functions: &HostFunctions,
    ) -> Result<Prepared> {
        let (began, held) = (Instant::now(), aurora_memory::held());
        let (tree, options) = data_statement(tree, path.dialect)?;
        let is_generic = options.is_some_and(|of| of.is_generic);
        let mut explained = options.map(|options| (options, Instant::now(), Record::default()));
        let (db, waiter) = (statistics.db()?, statistics.waiter);
        let cluster = db.cluster().or_sql()?;
        let branch = cluster.engine().branch();
        let catalog = WithUsableIndexes(EngineCatalog {
            db,
            waiter,
            at: seen_by.map(|(_, at)| at),
            txn: seen_by.map(|(txn, _)| txn),
            states: None,
        });
        let types: Vec<Type> = request.types().collect();
        let (mut names, host_version) = (Namespace::new(&catalog, path)?, host_functions.version());
        names.host_functions = request.embedding.is_none().then_some(host_functions);
        names.host_tables = names.host_functions.map(|of| &of.tables);
        let mut statement = Arc::new(match request.names() {
            Some(variables) => bind_embedded(request.text, tree, &names, variables, &types)?,
            None => bind(request.text, tree, &names, &types)?,
        });
        if !statement.parameters.is_empty() && request.embedding.is_none() && !is_generic {
            request.check_count(path.dialect.parameter_count(request.text))?;
        }
        let parameters = match is_generic {
            true => None,
            false => request.values_to_plan(&statement.parameters, context),
        };
        let values = Values {
            parameters: parameters.as_deref(),
            context,
        };
        let record = explained.as_mut().map(|(.., record)| record);
        let assumptions = optimize(
            Arc::make_mut(&mut statement),
            statistics,
            values,
            path.access_paths,
            record,
        )?;
        let explain = explained.map(|(options, began, record)| {
            let explained = Explained {
                options,
                estimates: record.estimates,
                planning: began.elapsed(),
                planning_bytes: aurora_memory::held().saturating_sub(held),
            };
            Box::new((explained, explain::column(options, path.dialect)))
        });
        let ended = Instant::now();
        Ok(Prepared {
            planning: Some(Planning {
                ended,
                time: ended - began,
            }),
            table_locks: TableLocks::of(&statement),
            sharing: Sharing::of(&statement, &assumptions, path.dialect),
            explain,
            branch,
            host_version,
            assumptions,
            ..Prepared::unoptimized(statement, db, seen_by.map(|(txn, _)| txn), waiter)?
        })
    }

    /// A statement that has just been bound, so that [`Prepared::is_valid_in`] can tell when its names change their meaning.
    pub fn unoptimized(
        statement: Arc<Statement>,
        db: &Database,
        txn: Option<&Transaction>,
        waiter: Via<'_>,
    ) -> Result<Prepared> {
        let cluster = db.cluster().or_sql()?;
        Ok(Prepared {
            incomplete_indexes: incomplete_indexes(txn, waiter, &statement.tables)?,
            statement,
            explain: None,
            host_version: 0,
            sharing: Sharing::default(),
            table_locks: TableLocks::default(),
            branch: cluster.engine().branch(),
            objects_stamp: match txn {
                Some(txn) => ObjectEdits::of(txn, waiter)?.map_or(0, |edits| edits.stamp()),
                None => 0,
            },
            valid_at: AtomicU64::new(u64::MAX),
            assumptions: Assumptions::default(),
            estimated_us: AtomicI64::new(cluster.now_us()),
            runs_on_demand: OnceLock::new(),
            planning: None,
            has_run: AtomicBool::new(false),
        })
    }

    /// The work of making it, for the first statement that runs it.
    #[inline]
    pub fn take_planning(&self) -> Option<Planning> {
        // The load keeps the sessions that share a plan from writing to it.
        let has_run =
            self.has_run.load(Ordering::Relaxed) || self.has_run.swap(true, Ordering::Relaxed);
        self.planning.filter(|_| !has_run)
    }

    /// The columns of its result.
    pub fn columns(&self) -> Option<Vec<OutputColumn>> {
        match self.explain.as_deref() {
            Some((of, _)) if of.options.is_table => Some(aurora_sql_execute::table_columns()),
            Some((_, column)) => Some(vec![column.clone()]),
            None => (self.statement.procedure.as_ref())
                .map_or(&self.statement.columns, |procedure| &procedure.columns)
                .clone(),
        }
    }

    /// Whether running it changes or locks rows.
    pub fn writes(&self) -> bool {
        self.statement.writes && self.explain.as_ref().is_none_or(|of| of.0.options.analyze)
    }

    /// Whether it does, or calls a routine that might. Only the first is refused in a read-only transaction.
    #[inline]
    pub fn may_write(&self) -> bool {
        self.writes() || self.statement.calls_volatile_routine()
    }

    /// Whether a read-only transaction must refuse it. One may notify, take advisory locks and change temporary tables.
    /// A function that changes a sequence checks for itself.
    pub fn writes_lasting_data(&self) -> bool {
        let statement = &self.statement;
        let (own, query) = match &statement.action {
            Action::Change(change) => (Some(&**change), &change.source),
            Action::Query(query) => (None, query),
        };
        let changes = || own.into_iter().chain(statement.changes.values());
        let locks = |plan: &Plan| matches!(plan, Plan::Lock { .. });
        let is_lasting = |change: &Change| {
            let others = change
                .in_turn
                .iter()
                .flat_map(|of| &of.others)
                .map(|of| &of.0);
            let mut targets = others.chain([&change.target]);
            targets.any(|of| !FullName::of_stored(of.table.name()).is_temporary())
        };
        let sources = changes().map(|change| &change.source);
        let mut queries = statement.shared.iter().chain(sources).chain([query]);
        let mut exprs = changes().flat_map(Change::exprs);
        changes().any(is_lasting)
            || queries.any(|query| query.plan.has_operator(&locks))
            || exprs.any(|expr| expr.has_operator(&locks))
    }

    /// The name of its kind, if it changes or locks rows itself.
    pub fn change_name(&self) -> Option<&'static str> {
        let locks = |query: &Query| {
            query
                .plan
                .has_operator(&|part| matches!(part, Plan::Lock { .. }))
        };
        match &self.statement.action {
            Action::Change(change) => Some(change.kind.verb()),
            Action::Query(_) if !self.statement.changes.is_empty() => {
                Some("a data change within WITH")
            }
            Action::Query(query) => self
                .statement
                .shared
                .iter()
                .chain([query])
                .any(locks)
                .then_some("SELECT FOR UPDATE"),
        }
    }

    /// Whether a reader of some rows must compute no others, because a lock or a volatile function would reveal them.
    /// A data change runs to its end in any case.
    pub fn runs_on_demand(&self, reading: Reading) -> bool {
        let Action::Query(query) = &self.statement.action else {
            return false;
        };
        let is_observable = || {
            let mut plans = self.statement.shared.iter().chain([query]);
            self.explain.is_none()
                && self.statement.changes.is_empty()
                && self.statement.procedure.is_none()
                && (self.may_write() || plans.any(|of| of.plan.is_volatile()))
        };
        reading.is_in_parts()
            && *self.runs_on_demand.get_or_init(is_observable)
            && (reading == Reading::Declared || !has_one_row_at_most(&query.plan))
    }

    /// Whether it is the query of a cursor whose rows may depend on the settings at each fetch.
    pub fn cursor_reads_settings(&self, request: Request<'_>) -> bool {
        let (Action::Query(query), Reading::Declared, Dialect::Postgres) =
            (&self.statement.action, request.reading, request.dialect)
        else {
            return false;
        };
        // The cast of a literal or a parameter belongs to DECLARE, and no setting changes `now()`.
        let reads = |expr: &Expr| match &expr.kind {
            ExprKind::Parameter(_) | ExprKind::Subquery(_) => false,
            ExprKind::Cast(_) if expr.slots().is_empty() => false,
            ExprKind::Call(function, _) if function.name == "now" => false,
            _ => expr.own_volatility() != Volatility::Immutable,
        };
        let mut queries = self.statement.shared.iter().chain([query]);
        self.explain.is_none()
            && self.statement.changes.is_empty()
            && self.statement.procedure.is_none()
            && queries.any(|of| of.plan.contains(&reads))
    }

    /// Whether every table name still stands for the same definition in a transaction.
    #[inline]
    pub fn is_valid_in(&self, engine: &Engine, branch: u64, txn: &Txn) -> Attempt<bool> {
        let at = txn.snapshot();
        if branch != self.branch || ObjectEdits::stamp_in(txn) != self.objects_stamp {
            return Ok(false);
        }
        let incomplete =
            (self.statement.tables.iter()).flat_map(|table| txn.incomplete_indexes(table.table()));
        if !incomplete.eq(self.incomplete_indexes.iter().copied()) {
            return Ok(false);
        }
        if self.valid_at.load(Ordering::Relaxed) == at.0 && !txn.has_drafts() {
            return Ok(true);
        }
        let tables = self
            .statement
            .tables
            .iter()
            .map(|table| (table.name(), Some(table.table())));
        for (name, planned) in tables.chain(
            self.statement
                .assumed
                .iter()
                .map(|(name, table)| (name.as_str(), table.as_ref())),
        ) {
            let seen = match txn.drafted(name) {
                Some(drafted) => drafted.cloned(),
                None => engine.table(name, at)?,
            };
            if seen.map(|seen| (seen.id, seen.version, seen.since))
                != planned.map(|planned| (planned.id, planned.version, planned.since))
            {
                return Ok(false);
            }
        }
        if !txn.has_drafts() {
            self.valid_at.store(at.0, Ordering::Relaxed);
        }
        Ok(true)
    }

    /// Whether the request's values and the tables are about as the optimizer assumed.
    #[inline]
    pub fn fits(
        &self,
        statistics: Statistics<'_>,
        request: Request<'_>,
        context: &Context,
    ) -> Result<bool> {
        // All statements of a routine have the time of the client's, while their tables may grow.
        let now_us = match request.embedding {
            Some(_) => statistics.db()?.cluster().or_sql()?.now_us(),
            None => context.statement_us,
        };
        let then_us = self.estimated_us.load(Ordering::Relaxed);
        let is_due = now_us.abs_diff(then_us) >= ESTIMATE_INTERVAL_US;
        let parameters = match self.assumptions.need_values() {
            true => request.values_to_plan(&self.statement.parameters, context),
            false => None,
        };
        let values = Values {
            parameters: parameters.as_deref(),
            context,
        };
        let fits = self.assumptions.hold(values, statistics, is_due)?;
        if fits && is_due {
            self.estimated_us.store(now_us, Ordering::Relaxed);
        }
        Ok(fits)
    }
}
