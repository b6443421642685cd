//! A lazy query over one table, built step by step.

use std::sync::Arc;

use aurora_engine::{Declaration, Index, RangeSpec, Stop, Table, Txn};
use aurora_page::{Schema, Value};
use aurora_runtime::PqMode;
use aurora_scan::expr::{ColumnName, Expr};
use aurora_scan::{Aggregate, AggregateFunction};

use crate::error::{Error, Result};
use crate::query::answer::Answer;
use crate::query::join::Join;
use crate::query::plan::{Groups, Named, Prepared, Query};
use crate::step::Waiter;
use crate::table::handle::TableHandle;
use crate::transaction::Transaction;

/// The smallest memory limit of a query: room for the groups of a few pages.
const MEMORY_BYTES_MIN: usize = 64 << 10;
/// A scan with so many conditions takes no further step of `filter`, because each step copies them all.
const CONDITIONS_MAX: usize = 5000;

/// The order in which rows are read.
#[derive(Clone)]
pub enum Order {
    /// By primary key.
    Key,
    /// By an index.
    Index(Arc<Index>),
}

/// Receives the work done and the total, which is 0 if unknown. It is called from any thread, is
/// followed by a poll of the interrupt, and is dropped when the table has been read.
pub type ScanProgress = Box<dyn Fn(u64, u64) + Send + Sync>;

/// Makes the [`ScanProgress`] of one run of a scan, given the table's name.
type ProgressFactory = Arc<dyn Fn(&str) -> Result<ScanProgress> + Send + Sync>;

/// A query over a range of one table within a transaction or view.
///
/// Each step checks its arguments and returns the extended scan. Nothing is read before
/// [`Scan::run`], [`Scan::count`] or [`Scan::explain`], and a scan can run many times.
#[derive(Clone)]
pub struct Scan {
    pub(super) txn: Arc<Transaction>,
    pub(super) table: Arc<TableHandle>,
    pub(super) order: Order,
    pub(super) range: RangeSpec,
    /// Ranges that are read after `range`.
    pub(super) further: Vec<RangeSpec>,
    pub(super) query: Query,
    pub(super) joins: Vec<Arc<Join>>,
    pub(super) mode: Option<PqMode>,
    pub(super) progress: Option<ProgressFactory>,
    /// Whether a join may move the scan to the other side's snapshot.
    pub(super) floats: bool,
}

impl Scan {
    /// A scan of a range. `table` must be valid at the transaction's snapshot: see
    /// [`Transaction::replacement`].
    pub fn new(txn: Arc<Transaction>, table: &TableHandle, order: Order, range: RangeSpec) -> Scan {
        Scan {
            txn,
            table: Arc::new(table.clone()),
            order,
            range,
            further: Vec::new(),
            query: Query::default(),
            joins: Vec::new(),
            mode: None,
            progress: None,
            floats: false,
        }
    }

    /// Makes its expressions work on the stored texts of SQL's types. The binder of SQL has made every conversion and
    /// collation explicit, so they must not be applied a second time.
    pub fn of_stored_texts(mut self) -> Scan {
        self.query.reads_stored_texts = true;
        self
    }

    /// Makes the texts that declare no collation compare in that of the table's database.
    pub fn in_collation(mut self, collation: Option<Arc<str>>) -> Scan {
        self.query.collation = collation;
        self
    }

    /// Makes it go on with other ranges of the same index or key.
    pub fn followed_by(mut self, ranges: Vec<RangeSpec>) -> Scan {
        self.further = ranges;
        self
    }

    /// Overrides the parallel query mode of the transaction and the cluster.
    pub fn parallel_query(mut self, mode: Option<PqMode>) -> Scan {
        self.mode = mode;
        self
    }

    /// Limits the memory for groups, sorted rows and join keys.
    pub fn memory_bytes(mut self, bytes: Option<usize>) -> Result<Scan> {
        if let Some(got) = bytes.filter(|bytes| *bytes < MEMORY_BYTES_MIN) {
            let expected = format!("at least {MEMORY_BYTES_MIN} bytes");
            return Err(Error::invalid("memory_bytes", expected, got));
        }
        self.query.memory = bytes;
        Ok(self)
    }

    /// Reports the progress of each run to what `start` returns for the table's name.
    pub fn on_progress(
        mut self,
        start: impl Fn(&str) -> Result<ScanProgress> + Send + Sync + 'static,
    ) -> Scan {
        self.progress = Some(Arc::new(start));
        self
    }

    /// Lets a join move the scan to the other side's snapshot, because the user named none.
    pub fn floating(mut self) -> Scan {
        self.floats = true;
        self
    }

    /// The transaction or view that it reads in.
    pub fn transaction(&self) -> &Arc<Transaction> {
        &self.txn
    }

    /// The order in which it reads the table.
    pub fn order(&self) -> &Order {
        &self.order
    }

    /// The name of its table.
    pub fn table_name(&self) -> &str {
        &self.table.table.name
    }

    /// The definition of its table.
    pub(super) fn definition(&self) -> &Table {
        &self.table.table
    }

    /// The columns of its table.
    pub(super) fn schema(&self) -> &Schema {
        &self.table.table.schema
    }

    /// The columns of the result.
    pub fn output(&self) -> Result<Schema> {
        if self.is_plain() {
            return Ok(self.schema().clone());
        }
        Ok(self.prepare()?.output.clone())
    }

    /// For each column of the result that is a column of the table, its SQL declaration.
    pub fn declarations(&self) -> Vec<Option<&Declaration>> {
        let table = &self.table.table;
        if table.definition.declarations.is_empty() || self.query.groups.is_some() {
            return Vec::new();
        }
        let declaration = |(_, expr): Named| match expr {
            Expr::Column(ColumnName::Name(name)) => {
                table.declaration(table.schema.column_index(&name)?)
            }
            _ => None,
        };
        self.query
            .current_columns(self.schema())
            .into_iter()
            .map(declaration)
            .collect()
    }

    /// Keeps the rows for which a condition is true or, after [`Scan::aggregate`], the groups.
    pub fn filter<'e>(mut self, conditions: impl IntoIterator<Item = &'e Expr>) -> Result<Scan> {
        self.check_no_limit("filter")?;
        let checked = self.query.having.len();
        if self.query.filter.len() + checked >= CONDITIONS_MAX {
            let expected =
                format!("a chain of at most {CONDITIONS_MAX} conditions (is_in takes many values)");
            return Err(Error::invalid("filter", expected, "a longer one"));
        }
        for condition in conditions {
            let resolved = self.query.resolve(self.definition(), condition)?;
            if self.query.groups.is_some() {
                self.query.push_having(resolved);
                continue;
            }
            let bound = resolved.bind(self.schema());
            bound
                .and_then(|bound| bound.expect_condition())
                .map_err(|error| Error::expression(format!("filter: {condition}"), error))?;
            self.query.filter.push(resolved);
        }
        if self.query.groups.is_some() {
            let mut added = self.query.without_conditions();
            added.having = self.query.having[checked..].to_vec();
            added.prepare(self.definition(), Vec::new())?;
        }
        Ok(self)
    }

    /// Replaces the columns of the result.
    pub fn select(mut self, columns: &[Named]) -> Result<Scan> {
        self.check_unordered("select")?;
        if columns.is_empty() {
            return Err(Error::missing("select", "at least one column"));
        }
        let columns = self.resolve_columns("select", columns)?;
        self.query.set_columns(columns);
        self.checked()
    }

    /// Leaves a column of the table out of the result, unless a step has chosen the columns.
    pub fn without_column(mut self, position: usize) -> Scan {
        if self.query.columns.is_none() && self.query.groups.is_none() {
            let mut columns = self.query.current_columns(self.schema());
            columns.remove(position);
            self.query.set_columns(columns);
        }
        self
    }

    /// Adds columns to the result. A column replaces an existing one of the same name.
    pub fn with_columns(mut self, added: &[Named]) -> Result<Scan> {
        self.check_unordered("with_columns")?;
        let mut columns = self.query.current_columns(self.schema());
        for (name, expr) in self.resolve_columns("with_columns", added)? {
            match columns.iter_mut().find(|(of, _)| *of == name) {
                Some(column) => column.1 = expr,
                None => columns.push((name, expr)),
            }
        }
        self.query.set_columns(columns);
        self.checked()
    }

    /// Groups the rows by keys. [`Grouped::aggregate`] completes the step.
    pub fn group_by(self, keys: &[Named]) -> Result<Grouped> {
        self.check_ungrouped("group_by")?;
        let keys = self.resolve_columns("group_by", keys)?;
        Ok(Grouped { scan: self, keys })
    }

    /// Reduces all rows to one row of aggregates.
    pub fn aggregate(self, aggregates: &[Named]) -> Result<Scan> {
        self.check_ungrouped("agg")?;
        let keys = Vec::new();
        Grouped { scan: self, keys }.aggregate(aggregates)
    }

    /// Sorts the result by its columns, each with whether it descends. Null is the smallest value.
    pub fn sort(mut self, by: Vec<(String, bool)>) -> Result<Scan> {
        self.check_no_limit("sort")?;
        self.query.sort = by;
        self.checked()
    }

    /// Keeps at most `rows` rows.
    pub fn limit(mut self, rows: usize) -> Scan {
        self.query.limit = Some(self.query.limit.map_or(rows, |limit| limit.min(rows)));
        self
    }

    /// Runs the query as one statement. A result that is not grouped or sorted is read lazily.
    pub fn run(&self, waiter: impl Waiter) -> Result<Answer> {
        self.begin_statement(waiter)?;
        self.answer(waiter)
    }

    /// As [`Scan::run`], as a part of a statement that the caller has begun.
    pub fn run_in_statement(&self, waiter: impl Waiter) -> Result<Answer> {
        self.answer(waiter)
    }

    /// Counts the rows of the result, without computing its columns.
    pub fn count(&self, waiter: impl Waiter) -> Result<u64> {
        let mut scan = self.clone();
        scan.query.sort.clear();
        if let Some(groups) = &mut scan.query.groups {
            groups.keep_keys();
            return scan.run(waiter)?.count_rows(waiter);
        }
        let limit = scan
            .query
            .limit
            .take()
            .map_or(u64::MAX, |limit| limit as u64);
        let (function, of) = (AggregateFunction::Len, None);
        let rows = Expr::Aggregate(Arc::new(Aggregate { function, of }));
        scan.query.columns = None;
        scan.query.groups = Some(Groups::new(Vec::new(), vec![("rows".into(), rows)]));
        let rows = scan.run(waiter)?.next_rows(waiter)?.unwrap_or_default();
        match rows.first().and_then(|row| row.first()) {
            Some(Value::Int(rows)) => Ok((*rows as u64).min(limit)),
            _ => Ok(0),
        }
    }

    /// At READ COMMITTED this advances the snapshot. The other sides of joins share the statement.
    pub(super) fn begin_statement(&self, waiter: impl Waiter) -> Result<()> {
        self.txn.step(waiter, |engine, txn| {
            engine.begin_statement(txn);
            Ok::<_, Stop>(())
        })
    }

    /// Reads something of the open transaction.
    pub(super) fn inspect<T>(&self, waiter: impl Waiter, read: impl Fn(&Txn) -> T) -> Result<T> {
        self.txn.step(waiter, |_, txn| Ok::<_, Stop>(read(txn)))
    }

    /// Binds the query without reading the other sides of its joins.
    pub(super) fn prepare(&self) -> Result<Arc<Prepared>> {
        let joins = self.joins.iter().map(|join| join.unread()).collect();
        self.query.prepare(self.definition(), joins)
    }

    /// Reads the other sides of the joins and binds the query.
    pub(super) fn prepare_to_run(&self, waiter: impl Waiter) -> Result<Arc<Prepared>> {
        self.query
            .prepare(self.definition(), self.read_joins(waiter)?)
    }

    /// Checks the result's columns and order. Conditions and joins were checked when they were
    /// added: to bind them again at each step would take quadratic time.
    fn checked(self) -> Result<Scan> {
        let query = self.query.without_conditions();
        query.prepare(self.definition(), Vec::new())?;
        Ok(self)
    }

    /// Whether the result is the table's rows, unchanged.
    pub(super) fn is_plain(&self) -> bool {
        self.query.filter.is_empty() && self.has_stored_rows()
    }

    /// Whether a cursor with a filter can produce the result.
    pub(super) fn has_stored_rows(&self) -> bool {
        self.joins.is_empty() && self.query.columns.is_none() && !self.query.is_collected()
    }

    fn resolve_columns(&self, step: &str, columns: &[Named]) -> Result<Vec<Named>> {
        let resolve = |(name, expr): &Named| {
            let expr = self.query.resolve(self.definition(), expr)?;
            // Expressions over groups are bound by `prepare`.
            if self.query.groups.is_none() {
                let bound = expr.bind(self.schema());
                bound.map_err(|error| {
                    Error::expression(format!("{step}: {name} = {expr}"), error)
                })?;
            }
            Ok((name.clone(), expr))
        };
        columns.iter().map(resolve).collect()
    }

    /// Rejects a step that reads the table's rows after they were grouped, sorted or limited.
    pub(super) fn check_ungrouped(&self, step: &str) -> Result<()> {
        check_order(step, "agg", self.query.groups.is_some())?;
        self.check_unordered(step)
    }

    fn check_unordered(&self, step: &str) -> Result<()> {
        check_order(step, "sort", !self.query.sort.is_empty())?;
        self.check_no_limit(step)
    }

    fn check_no_limit(&self, step: &str) -> Result<()> {
        check_order(step, "limit", self.query.limit.is_some())
    }
}

/// Rejects `step` if the scan already has the step `later`, which must follow it.
fn check_order(step: &str, later: &str, has_later: bool) -> Result<()> {
    if !has_later {
        return Ok(());
    }
    if step == later {
        let fault =
            format!("a scan takes only one {step}; process its result with Polars or DuckDB");
        return Err(Error::misused(
            step,
            fault,
            format!("one {step}"),
            "another one",
        ));
    }
    let expected = format!("{step} before {later}");
    let fault = format!("cannot follow {later}; put {expected}");
    Err(Error::misused(
        step,
        fault,
        expected,
        format!("{later} before {step}"),
    ))
}

/// A scan whose rows are grouped, before its aggregates are given.
#[derive(Clone)]
pub struct Grouped {
    pub(super) scan: Scan,
    pub(super) keys: Vec<Named>,
}

impl Grouped {
    /// The names of the keys.
    pub fn key_names(&self) -> impl Iterator<Item = &str> {
        self.keys.iter().map(|(name, _)| name.as_str())
    }

    /// One row per group: its keys, then these expressions over keys and aggregates.
    pub fn aggregate(self, aggregates: &[Named]) -> Result<Scan> {
        let Grouped { mut scan, keys } = self;
        if aggregates.is_empty() && keys.is_empty() {
            return Err(Error::missing("agg", "at least one aggregate"));
        }
        let mut computed = Vec::with_capacity(aggregates.len());
        for column in aggregates {
            let expr = scan
                .query
                .resolve_aggregate(scan.definition(), &keys, column)?;
            computed.push((column.0.clone(), expr));
        }
        let mut groups = Groups::new(keys, computed);
        groups.keep_time_zones(scan.schema());
        scan.query.groups = Some(groups);
        scan.checked()
    }
}
