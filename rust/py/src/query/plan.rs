//! What was asked of a scan, step by step, as one plan, and how one whose result is collected is run.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Arc;

use aurora_page::{LeafRef, OverflowRef, Schema};
use aurora_runtime::{Cluster, Error, PqMode, ScanReport, Scanned, Spill, spill_share};
use aurora_scan::expr::{BoundExpr, ColumnName, Expr as Tree, ExprError};
use aurora_scan::{Aggregate, Counters, Job, Output, Partial, Plan, RowOrder, ScanError, SemiJoin};
use pyo3::prelude::*;

use crate::db::interruptible;
use crate::exceptions::{Raise, invalid_option};
use crate::expr::expression::{PARTS_MAX, raise_eval, raise_expr, too_many_parts};
use crate::interpreter::progress_bar::Bar;
use crate::query::blocks::BlockSource;
use crate::query::join::Join;
use crate::query::result::{Done, ResultRows};
use crate::statement::txn::Core;
use crate::table::handle::PyTable;

/// Bytes that groups, kept rows and keys of joins of one query may take if nothing else is asked for.
const MEMORY_BYTES: usize = 1 << 30;
/// Rows of a record batch of results.
pub const BATCH_ROWS: usize = 64 << 10;

/// What was asked for; expressions read the table's columns, `having` keys and aggregates of groups, `sort` the result's columns.
#[derive(Clone, Default)]
pub struct Query {
    pub filter: Vec<Tree>,
    pub joins: Vec<Join>,
    pub columns: Option<Vec<(String, Tree)>>,
    pub groups: Option<Groups>,
    pub having: Vec<Tree>,
    pub sort: Vec<(String, bool)>,
    pub limit: Option<usize>,
    pub mode: Option<PqMode>,
    pub memory: Option<usize>,
    /// Whether a progress bar is drawn; where there is a terminal, if nothing is said.
    pub progress: Option<bool>,
}

/// What is equal within a group, and what the result has of it: expressions over keys, by name, and aggregates.
#[derive(Clone)]
pub struct Groups {
    pub keys: Vec<(String, Tree)>,
    pub columns: Vec<(String, Tree)>,
}

impl Groups {
    /// The keys, and behind them what is computed.
    pub fn new(keys: Vec<(String, Tree)>, computed: Vec<(String, Tree)>) -> Groups {
        let mut columns = as_they_are(keys.iter().map(|(name, _)| name));
        columns.extend(computed);
        Groups { keys, columns }
    }

    /// Leaves only the keys in the result, if there are any.
    pub fn keep_keys(&mut self) {
        if !self.keys.is_empty() {
            self.columns = as_they_are(self.keys.iter().map(|(name, _)| name));
        }
    }
}

fn as_they_are<'n>(names: impl Iterator<Item = &'n String>) -> Vec<(String, Tree)> {
    names
        .map(|name| (name.clone(), Tree::column(name.clone())))
        .collect()
}

/// A query that makes sense for its table.
pub struct Prepared {
    pub job: Arc<Job>,
    pub joins: Vec<SemiJoin>,
    /// Conditions on groups.
    pub having: Vec<BoundExpr>,
    pub limit: Option<usize>,
}

impl Query {
    /// Whether the scan gives the table's rows as they are.
    pub fn is_plain(&self) -> bool {
        !self.drops_rows() && self.columns.is_none() && !self.is_collected()
    }

    /// Whether each row that it gives is one of the table.
    pub fn has_whole_rows(&self) -> bool {
        self.joins.is_empty() && self.columns.is_none() && !self.is_collected()
    }

    /// Whether there are conditions that rows must meet.
    pub fn drops_rows(&self) -> bool {
        !self.filter.is_empty() || !self.joins.is_empty()
    }

    /// Bytes that it may take.
    pub fn memory_bytes(&self) -> usize {
        self.memory.unwrap_or(MEMORY_BYTES)
    }

    /// Whether the result has to be known as a whole before its first row is.
    pub fn is_collected(&self) -> bool {
        self.groups.is_some() || !self.sort.is_empty()
    }

    /// An expression over the present columns as one over the table's; after `agg`, over keys and aggregates.
    pub fn resolve(&self, py: Python<'_>, schema: &Schema, expr: &Tree) -> PyResult<Tree> {
        let Some(columns) = self.made() else {
            return Ok(expr.clone());
        };
        let resolved = expr.replace(&mut |part| {
            let name = match part {
                Tree::Column(name) => name,
                Tree::Aggregate(_) => return Err(ExprError::aggregate(part)),
                _ => return Ok(None),
            };
            let found = match name {
                ColumnName::Name(name) => columns.iter().find(|(of, _)| of == name),
                ColumnName::Id(_) => None,
            };
            found.map(|(_, expr)| Some(expr.clone())).ok_or_else(|| {
                let names: Vec<&str> = columns.iter().map(|(name, _)| name.as_str()).collect();
                ExprError::UnknownColumn {
                    name: name.to_string(),
                    expected: names.join(", "),
                }
            })
        });
        let resolved = resolved.map_err(|error| raise_expr(py, "scan", None, error))?;
        if resolved.parts(PARTS_MAX) > PARTS_MAX {
            return Err(too_many_parts(py));
        }
        // Said where it is written, and not when the query runs. Of groups, `prepare` says it.
        if self.groups.is_none() {
            resolved
                .bind(schema)
                .map_err(|error| raise_expr(py, &format!("scan: {expr}"), None, error))?;
        }
        Ok(resolved)
    }

    /// What `agg` was given as an expression over keys, by name, and aggregates of the table's columns.
    pub fn resolve_groups(
        &self,
        py: Python<'_>,
        schema: &Schema,
        keys: &[(String, Tree)],
        (name, expr): (&str, &Tree),
    ) -> PyResult<Tree> {
        let resolved = expr.replace(&mut |part| match part {
            Tree::Aggregate(aggregate) => {
                let of = aggregate.of.as_ref();
                let of = of.map(|of| self.resolve(py, schema, of)).transpose()?;
                let function = aggregate.function;
                Ok(Some(Tree::Aggregate(Arc::new(Aggregate { function, of }))))
            }
            Tree::Column(ColumnName::Name(of)) if keys.iter().any(|(key, _)| key == of) => Ok(None),
            Tree::Column(column) => {
                let mut expected = "an aggregate, such as col(\"x\").sum()".to_owned();
                if !keys.is_empty() {
                    let keys: Vec<&str> = keys.iter().map(|(key, _)| key.as_str()).collect();
                    let _ = write!(expected, ", or a key of the groups ({})", keys.join(", "));
                }
                let got = format!("the column {column}");
                Err(invalid_option(py, name, &expected, &got))
            }
            _ => Ok(None),
        })?;
        if resolved.parts(PARTS_MAX) > PARTS_MAX {
            return Err(too_many_parts(py));
        }
        Ok(resolved)
    }

    /// Adds a condition on groups, part by part: one that has no value for a group does no harm where another one is not true.
    pub fn push_having(&mut self, condition: Tree) {
        match condition {
            Tree::And(left, right) => {
                self.push_having(Tree::clone(&left));
                self.push_having(Tree::clone(&right));
            }
            condition => self.having.push(condition),
        }
    }

    /// The columns that steps have made, if any has.
    fn made(&self) -> Option<&[(String, Tree)]> {
        match &self.groups {
            Some(groups) => Some(groups.columns.as_slice()),
            None => self.columns.as_deref(),
        }
    }

    /// The present columns by name.
    pub fn present(&self, schema: &Schema) -> Vec<(String, Tree)> {
        match self.made() {
            Some(columns) => columns.to_vec(),
            None => as_they_are(schema.columns().iter().map(|column| &column.name)),
        }
    }

    /// The same with these columns instead.
    pub fn with_columns(mut self, columns: Vec<(String, Tree)>) -> Query {
        match &mut self.groups {
            Some(groups) => groups.columns = columns,
            None => self.columns = Some(columns),
        }
        self
    }

    /// What is computed where the rows are, for columns and conditions.
    pub fn aggregates(&self) -> Vec<Arc<Aggregate>> {
        let columns = self.groups.iter().flat_map(|groups| &groups.columns);
        Aggregate::all_in(columns.map(|(_, expr)| expr).chain(&self.having))
    }

    /// The plan, checked, with joins of which nothing was read.
    pub fn prepare(&self, py: Python<'_>, schema: &Schema) -> PyResult<Arc<Prepared>> {
        let joins = self.joins.iter().map(Join::unread).collect();
        self.prepare_with(py, schema, joins)
    }

    /// The plan that is run.
    pub fn prepare_with(
        &self,
        py: Python<'_>,
        schema: &Schema,
        joins: Vec<SemiJoin>,
    ) -> PyResult<Arc<Prepared>> {
        let output = match &self.groups {
            Some(groups) => Output::Computed {
                keys: groups.keys.clone(),
                aggregates: self.aggregates(),
                columns: groups.columns.clone(),
            },
            None => Output::Rows(self.present(schema)),
        };
        let plan = Plan {
            filter: self.filter.clone(),
            semi: joins.clone(),
            output,
        };
        let refused = |error: ExprError| {
            let context = match &error {
                ExprError::Types { expression, .. } => format!("scan: {expression}"),
                _ => "scan".to_owned(),
            };
            raise_expr(py, &context, None, error)
        };
        let bound = plan.bind(schema).map_err(refused)?;
        let mut having = Vec::new();
        for condition in &self.having {
            having.push(bound.on_groups(condition).map_err(refused)?);
        }
        let mut sort = Vec::new();
        for (name, descending) in &self.sort {
            let index = bound.output().column_index(name).ok_or_else(|| {
                let names = bound
                    .output()
                    .columns()
                    .iter()
                    .map(|column| column.name.as_str());
                let expected = names.collect::<Vec<_>>().join(", ");
                raise_expr(
                    py,
                    "sort",
                    None,
                    ExprError::UnknownColumn {
                        name: name.clone(),
                        expected,
                    },
                )
            })?;
            sort.push((index, *descending));
        }
        let order = (!sort.is_empty()).then_some(RowOrder {
            by: sort,
            limit: self.limit,
        });
        Ok(Arc::new(Prepared {
            job: Arc::new(Job::new(bound, order, self.memory_bytes())),
            joins,
            having,
            limit: self.limit,
        }))
    }
}

/// Runs a query whose result is collected on the storage nodes. The source keeps its read point open.
pub fn collect_pushed(
    py: Python<'_>,
    core: &Arc<Core>,
    (table, extents): (&PyTable, Option<&BTreeSet<u64>>),
    source: &BlockSource,
    (prepared, bar): (&Arc<Prepared>, &Bar),
) -> PyResult<Done> {
    let cluster = core.db.cluster(py)?;
    let at = source.at();
    let tell = |done, of| bar.tell(done, of);
    let done = interruptible(py, |interrupt| {
        // Other threads may take every part before this one has told of any.
        tell(0, 0);
        if interrupt() {
            return Err(Error::Interrupted);
        }
        let scanned = cluster.scan(
            (&table.table, extents),
            &prepared.job,
            at,
            (interrupt, &tell),
        )?;
        let (scanned, report) = match scanned {
            Ok(scanned) => scanned,
            Err(error) => return Ok(Err(error)),
        };
        let rows = ResultRows::new(cluster, prepared, scanned, interrupt)?;
        Ok(rows.map(|rows| Done { rows, report }))
    })?;
    done.map_err(|error| raise_scan(py, error))
}

/// The same here, over the rows that a source gives.
pub fn collect_here(
    py: Python<'_>,
    core: &Arc<Core>,
    mut source: BlockSource,
    (prepared, bar): (&Arc<Prepared>, &Bar),
) -> PyResult<Done> {
    let cluster = core.db.cluster(py)?;
    let done = interruptible(py, |interrupt| {
        let folded = fold_at_head((cluster, core), &mut source, (prepared, bar), interrupt)?;
        let (scanned, counters) = match folded {
            Ok(folded) => folded,
            Err(error) => return Ok(Err(error)),
        };
        let spilled = !matches!(scanned, Scanned::Whole(_));
        let rows = ResultRows::new(cluster, prepared, scanned, interrupt)?;
        let report = ScanReport {
            counters,
            spilled,
            ..ScanReport::default()
        };
        Ok(rows.map(|rows| Done { rows, report }))
    })?;
    done.map_err(|error| raise_scan(py, error))
}

fn fold_at_head(
    (cluster, core): (&Cluster, &Core),
    source: &mut BlockSource,
    (prepared, bar): (&Prepared, &Bar),
    interrupt: &dyn Fn() -> bool,
) -> Result<Result<(Scanned, Counters), ScanError>, Error> {
    let job = &prepared.job;
    let share = spill_share(job, 1);
    let mut spill: Option<Spill> = None;
    let mut partial = Partial::new(job.clone());
    while let Some(block) = source.next(core, interrupt)? {
        bar.tell(partial.counters.rows_scanned, 0);
        if interrupt() {
            return Err(Error::Interrupted);
        }
        let at = source.at();
        let mut long = |reference: OverflowRef| {
            cluster
                .read_long(reference, at, interrupt)
                .map_err(|error| error.to_string())
        };
        // Ranks of a leaf ascend whatever the range's direction; rows that are given come in its order.
        let folded = match block.leaf().filter(|_| !block.is_reverse()) {
            Some((page, ranks)) => {
                let leaf = LeafRef::new(page).map_err(|error| Error::Corrupt {
                    detail: error.to_string(),
                })?;
                partial.fold_leaf(&leaf, Some(ranks), &mut long)
            }
            None => {
                let rows = cluster.run(interrupt, |_| {
                    block
                        .rows()?
                        .iter()
                        .map(aurora_engine::RowView::values)
                        .collect::<Result<Vec<_>, _>>()
                })?;
                rows.iter()
                    .try_for_each(|row| partial.fold_row(row, &mut long))
            }
        };
        if let Err(error) = folded {
            return Ok(Err(error));
        }
        if partial.is_over(share) {
            spill
                .get_or_insert_with(|| cluster.spill(job))
                .take(&mut partial)?;
        }
    }
    let counters = partial.counters;
    let scanned = match spill {
        None => Scanned::Whole(Box::new(partial)),
        Some(mut spill) => {
            spill.take(&mut partial)?;
            spill.finish()?
        }
    };
    Ok(Ok((scanned, counters)))
}

/// The exception for a query that has no result.
pub fn raise_scan(py: Python<'_>, error: ScanError) -> PyErr {
    match error {
        ScanError::Eval { expression, source } => {
            let context = if expression.is_empty() {
                "scan".into()
            } else {
                format!("scan: {expression}")
            };
            raise_eval(py, &context, None, &source)
        }
        ScanError::Memory { limit, got } => {
            let message = format!(
                "scan: expected one group, and keys of joins, of at most {limit} bytes in memory, got {got}: add a filter, or set memory_bytes of the scan"
            );
            Raise::new(py, "QueryTooLarge", message)
                .with("limit", limit)
                .with("got", got)
                .err()
        }
        error @ (ScanError::Long(_) | ScanError::Page(_)) => {
            Raise::new(py, "Corrupt", error.to_string()).err()
        }
    }
}
