//! Runs plans. Each operator pulls rows from its inputs one at a time, and writes its own to the slots. Large inputs
//! go through the `batch` pipeline instead.
//!
//! | module | contents |
//! |---|---|
//! | `host` | how the caller blocks, and time limits |
//! | `rows` | rows in memory, their hash table and the memory limit |
//! | `large_values` | room in the process's budget for copies of large values |
//! | `env` | the slots and everything else that operators share |
//! | `external` | the functions that need the database |
//! | `expression` | the values of expressions and subqueries |
//! | `operator` | the interface of operators, and the tree of them |
//! | `threads` | work on all cores |
//! | `chunks` | all rows of an operator, some at a time |
//! | `batch` | filters, expressions and joins on batches of rows |
//! | `spill` | rows in temporary files |
//! | `spool`, `shared` | the rows of an operator that are read again, and those of a shared `WITH` query |
//! | `scan` | reads of tables and indexes |
//! | `host_scan` | reads of the tables of the embedding program |
//! | `parallel_query` | reads that run on the storage nodes |
//! | `sources`, `streaming`, `distinct`, `join`, `aggregate`, `sort`, `window`, `set`, `lock` | the other operators |
//! | `cursor` | a query that outlasts its statement |
//! | `rescan` | a hash table for a correlated scan or filter that runs often |
//! | `routing` | the partition of a row |
//! | `xmin` | the transaction that last wrote a row |
//! | `change` | INSERT, UPDATE, DELETE and MERGE |
//! | `work`, `explain` | the measured work of operators, and EXPLAIN |

mod aggregate;
mod assignments;
mod batch;
mod change;
mod chunks;
mod cursor;
mod distinct;
mod env;
mod explain;
mod expression;
mod external;
mod host;
mod host_scan;
mod join;
mod large_values;
mod lock;
mod moved_rows;
mod operator;
mod parallel_query;
mod rescan;
mod routing;
mod rows;
mod scan;
mod set;
mod shared;
mod sort;
mod sources;
mod spill;
mod spool;
mod streaming;
mod table_locks;
mod threads;
mod window;
mod with;
mod work;
mod xmin;

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Context, Datum, Result, interrupt};
use aurora_runtime::HelperScope;
use aurora_session::{Host, Thread, Transaction};
use aurora_sql_catalog::Needs;
use aurora_sql_catalog::materialized::not_populated;
use aurora_sql_plan::executor::Evaluate;
use aurora_sql_plan::{Action, Expr, ExprKind, Plan, Query, Slot, Statement};
use aurora_sql_syntax::recurse;
use aurora_sql_system::settings::Settings;
use self_cell::self_cell;

pub use change::supplied::{InsertRow, insert_rows};
pub use change::triggers::{
    DeferredTriggers, Firing, RowsWritten, SessionCheck, TriggerSupport, with_truncate_triggers,
    write_rows,
};
pub use change::write::{stored_value, with_row_if_readable};
pub use change::writer_context::writing_in;
pub(crate) use change::writer_context::{lenient_context, writer_context};
pub use explain::{Explain, ExplainFormat, Explained, RowFormat, table_columns};
pub(crate) use expression::invocation::trigger_depth;
pub use expression::invocation::{
    Invocation, Returned, RoutineRunner, Series, SetRows, TriggerData, Unread, check_routine_depth,
    in_routine, install_default_runner, routine_depth,
};
pub use expression::nested::{Running, check_not_in_use, is_within_write, locks_as_expression};
pub use expression::standalone::Evaluator;
pub(crate) use expression::standalone::{Services, evaluate_alone, within_limit};
pub use external::{target_of, with_present_names};
pub use host::{Timed, statement_timeout};
pub use host_scan::HostRows;
pub use scan::plain_reads::newer_than_snapshot;
pub use spill::RowFile;
pub use table_locks::TableLocks;
pub use work::{Cost, Meter};

use change::KeptView;
use env::{Caches, Env, Run};
use large_values::reserve_for;
use operator::Node;
use rows::bytes_of;
use spill::RowQueue;

/// A fetch ends once its rows have so many bytes, so that wide rows are streamed too.
const FETCH_BYTES_MAX: usize = 16 << 20;
/// The same while memory is tight. A client that stops reading keeps its last fetch.
const TIGHT_FETCH_BYTES: usize = 32 << 10;

/// Gets the rows of a statement that EXPLAIN runs, unless those are meant for the client.
type TakeRow<'a> = dyn FnMut(&[Datum]) -> Result<()> + 'a;

/// What one execution of a statement is given.
#[derive(Clone)]
pub struct Inputs {
    pub statement: Arc<Statement>,
    /// `None` if the statement has no tables.
    pub txn: Option<Arc<Transaction>>,
    pub parameters: Vec<Datum>,
    pub context: Context,
    pub settings: Arc<Settings>,
    /// Whether to count the rows of each operator, for EXPLAIN ANALYZE.
    pub analyze: bool,
    /// Whether to measure their time too.
    pub is_timed: bool,
}

/// A running statement.
pub struct Execution(RunWithState);

self_cell!(
    struct RunWithState {
        owner: Run,
        #[not_covariant]
        dependent: State,
    }
);

impl Drop for Execution {
    fn drop(&mut self) {
        if self.run().statement.needs.large_stack {
            // The tree of operators is as deep as the plan.
            aurora_sql_syntax::with_large_stack(|| {
                self.with_state(|state| {
                    state.output = Output::Ended;
                    state.caches = Caches::default();
                })
            });
        }
    }
}

struct State<'p> {
    run: &'p Run,
    output: Output<'p>,
    slots: Vec<Datum>,
    caches: Caches<'p>,
    /// Set for a cursor whose transaction goes on.
    view: Option<KeptView>,
    changed_rows: u64,
    /// What remains of `statement_timeout`. The time between fetches does not count.
    time_left: Option<Duration>,
}

enum Output<'p> {
    /// A query that has not begun, because no row was asked for yet.
    Deferred(&'p Query),
    Streamed(Node<'p>, &'p [Slot]),
    /// All rows, and how many were fetched.
    Stored(RowQueue<'p>, usize),
    Ended,
}

impl Execution {
    /// Starts a statement. One that changes or locks rows runs to its end here.
    ///
    /// The caller has called `begin_statement`, and undoes the changes of a statement that fails.
    pub fn start(inputs: Inputs, host: &dyn Host) -> Result<Execution> {
        Execution::begin(inputs, false, usize::MAX, host)
    }

    /// The same for a caller that reads only the first rows of a query. The others call no functions and take no locks.
    pub fn start_for_first(inputs: Inputs, rows_max: usize, host: &dyn Host) -> Result<Execution> {
        Execution::begin(inputs, false, rows_max, host)
    }

    fn new(inputs: Inputs) -> Execution {
        Execution(RunWithState::new(Run::new(inputs), |run| State::new(run)))
    }

    #[inline]
    fn run(&self) -> &Run {
        self.0.borrow_owner()
    }

    #[inline]
    fn with_state<T>(&mut self, work: impl FnOnce(&mut State<'_>) -> T) -> T {
        self.0.with_dependent_mut(|_, state| work(state))
    }

    fn begin(
        inputs: Inputs,
        is_deferred: bool,
        rows_max: usize,
        host: &dyn Host,
    ) -> Result<Execution> {
        let mut execution = Execution::new(inputs);
        execution.0.with_dependent_mut(|run, state| {
            writing_in(&run.context, &run.settings, || {
                state.start(is_deferred, rows_max, host)
            })
        })?;
        Ok(execution)
    }

    /// Appends the values of up to `rows_max` rows, and returns their count. Wide rows come fewer at a time.
    pub fn fetch(
        &mut self,
        host: &dyn Host,
        rows_max: usize,
        out: &mut Vec<Datum>,
    ) -> Result<usize> {
        self.with_state(|state| {
            let fetched = state.read(host, |env, output| output.fetch(env, rows_max, out));
            if fetched.is_err() || matches!(state.output, Output::Ended) {
                state.output = Output::Ended;
                state.caches.release();
                state.view = None;
            }
            fetched
        })
    }

    /// Reads the remaining rows, and returns their number.
    pub fn each_row(
        &mut self,
        host: &dyn Host,
        mut visit: impl FnMut(&[Datum]) -> Result<()>,
    ) -> Result<u64> {
        const BATCH_ROWS: usize = 1024;
        let (mut values, mut count) = (Vec::new(), 0);
        while !self.has_ended() {
            values.clear();
            let fetched = self.fetch(host, BATCH_ROWS, &mut values)?;
            let width = values.len() / fetched.max(1);
            (0..fetched).try_for_each(|row| visit(&values[row * width..][..width]))?;
            count += fetched as u64;
        }
        Ok(count)
    }

    /// Whether a fetch has found the end of the rows, or has failed.
    pub fn has_ended(&self) -> bool {
        (self.0).with_dependent(|_, state| matches!(state.output, Output::Ended))
    }

    /// Gives a context the changes of settings that the statement has made so far.
    #[inline]
    pub fn update_context(&self, context: &mut Context) {
        if let Some(inputs) = self.run().reassigned.latest() {
            context.clone_from(&inputs.context);
        }
    }

    /// Adds the pages of some of its work to the statistics of its database.
    #[inline]
    pub fn count_pages(&self, cost: Cost) {
        (self.run().settings).count_pages(cost.pages_hit, cost.pages_read);
    }

    /// The bytes that its operators have written to temporary files.
    #[inline]
    pub fn spilled_bytes(&self) -> u64 {
        let spilled = &self.run().usage.spilled_bytes;
        spilled.load(std::sync::atomic::Ordering::Relaxed)
    }

    /// The rows that it inserted, updated or deleted.
    pub fn changed_rows(&self) -> u64 {
        self.0.with_dependent(|_, state| state.changed_rows)
    }
}

/// A change without a result, which runs many times with the same transaction and settings.
pub struct RepeatedChange(Run);

impl RepeatedChange {
    pub fn new(inputs: Inputs) -> RepeatedChange {
        RepeatedChange(Run::new(inputs))
    }

    pub fn inputs(&self) -> &Inputs {
        &self.0
    }

    /// As [`Execution::start`]. Returns the number of changed rows.
    pub fn run(&mut self, parameters: Vec<Datum>, host: &dyn Host) -> Result<u64> {
        self.0.set_parameters(parameters);
        let mut state = State::new(&self.0);
        writing_in(&self.0.context, &self.0.settings, || {
            state.start(false, usize::MAX, host)
        })?;
        Ok(state.changed_rows)
    }
}

/// The rows that EXPLAIN gives. The statement runs only if its work is counted.
///
/// `take` gets each row of its result.
pub fn explain(
    inputs: Inputs,
    explained: &Explained,
    host: &dyn Host,
    mut take: Option<&mut TakeRow<'_>>,
) -> Result<Vec<String>> {
    if !inputs.analyze {
        let run = Run::new(inputs);
        return State::new(&run).enter(host, |env, _| {
            env.check_privileges()?;
            explain::statement(env, explained, None, None)
        });
    }
    let meter = Meter::start(true);
    let (statement, context) = (inputs.statement.clone(), inputs.context.clone());
    let (columns, mut buffer) = (statement.columns.as_deref().unwrap_or_default(), Vec::new());
    let mut serialized = explained.options.serialize.map(explain::Serialized::new);
    let mut execution = Execution::start(inputs, host)?;
    execution.each_row(host, |row| match (&mut take, &mut serialized) {
        (Some(take), _) => take(row),
        (None, Some(serialized)) => serialized.add((row, columns), &context, &mut buffer),
        (None, None) => Ok(()),
    })?;
    let ran = Some((meter.stop(), execution.changed_rows()));
    execution.with_state(|state| {
        state.enter(host, |env, _| {
            explain::statement(env, explained, ran, serialized)
        })
    })
}

/// The values that EXPLAIN gives for [`table_columns`].
pub fn explain_as_table(inputs: Inputs, host: &dyn Host) -> Result<Vec<Datum>> {
    let run = Run::new(inputs);
    State::new(&run).enter(host, |env, _| {
        env.check_privileges()?;
        explain::table_values(&env.run.statement)
    })
}

/// Lets `work` compute many expressions without tables, parameters or subqueries. Sequences need `within`.
pub fn evaluating<'e, T>(
    slot_count: usize,
    context: &Context,
    within: Option<(&Arc<Transaction>, &Arc<Settings>, &dyn Host)>,
    work: impl FnOnce(&mut Evaluate<'_, 'e>) -> Result<T>,
) -> Result<T> {
    let run = run_without_tables(context, within);
    let mut state = State::new(&run);
    state.slots.resize(slot_count, Datum::Null);
    let host: &dyn Host = within.map_or(&Thread, |(.., host)| host);
    let result = work(&mut |expr, row| {
        state.slots[..row.len()].clone_from_slice(row);
        state.enter_for_part(host, |env, _| env.value(expr))
    });
    if state.caches.numbering.get_mut().has_surplus() {
        // A failure only skips numbers.
        let _ = state.enter(host, |_, _| Ok(()));
    }
    result
}

fn run_without_tables(
    context: &Context,
    within: Option<(&Arc<Transaction>, &Arc<Settings>, &dyn Host)>,
) -> Run {
    let statement = Statement {
        action: Action::Query(Query::new(Plan::one_row(), Vec::new())),
        columns: None,
        parameters: Vec::new(),
        inferred: Default::default(),
        slot_names: Vec::new(),
        shared: Vec::new(),
        changes: Default::default(),
        tables: Vec::new(),
        partitions: Vec::new(),
        assumed: Vec::new(),
        writes: false,
        uses_insert_id: false,
        is_expression: false,
        forgives: false,
        needs: Needs::default(),
        procedure: None,
    };
    Run::new(Inputs {
        statement: Arc::new(statement),
        txn: within.map(|(txn, ..)| txn.clone()),
        parameters: Vec::new(),
        context: context.clone(),
        settings: within.map_or_else(Arc::default, |(_, settings, _)| settings.clone()),
        analyze: false,
        is_timed: false,
    })
}

impl<'p> State<'p> {
    fn new(run: &'p Run) -> State<'p> {
        State {
            run,
            output: Output::Ended,
            slots: vec![Datum::Null; run.statement.slot_names.len()],
            caches: Caches::default(),
            view: None,
            changed_rows: 0,
            time_left: run.settings.statement_timeout,
        }
    }

    fn start(&mut self, is_deferred: bool, rows_max: usize, host: &dyn Host) -> Result<()> {
        let run = self.run;
        self.changed_rows = self.enter(host, |env, output| {
            env.prune_counters()?;
            if run.statement.writes {
                env.check_writable()?;
            }
            env.check_privileges()?;
            if let Some(name) = &run.statement.needs.unpopulated {
                return Err(not_populated(name));
            }
            env.prepare_xmin()?;
            if !run.statement.changes.is_empty() {
                let (count, rows) = change::run_compound(env)?;
                *output = Output::Stored(rows, 0);
                return Ok(count);
            }
            let query = match &run.statement.action {
                Action::Query(query) if is_deferred => {
                    env.hold_locked_tables()?;
                    *output = Output::Deferred(query);
                    return Ok(0);
                }
                Action::Query(query) => query,
                Action::Change(change) => {
                    if let Plan::Values { rows, .. } = &change.source.plan {
                        env.caches.numbering.get_mut().expect_rows(rows.len());
                    }
                    let (count, returned) = change::run(env, change)?;
                    *output = Output::Stored(returned, 0);
                    return Ok(count);
                }
            };
            let may_write = run.statement.calls_volatile_routine();
            let calls_reader = |expr: &Expr| {
                matches!(expr.kind, ExprKind::Routine(..)) && !expr.is_volatile_routine()
            };
            if may_write {
                env.prepare_plain_reads()?;
            }
            *output = if run.read_locks.is_some() {
                let first_rows = |env: &mut Env<'_, 'p>| RowQueue::first_of(env, query, rows_max);
                let rows = change::read_locks::with_locks(env, |env| match may_write {
                    true => env.holding_view(first_rows),
                    false => first_rows(env),
                });
                Output::Stored(rows?, 0)
            } else if may_write
                && (!run.statement.tables.is_empty() || query.plan.contains(&calls_reader))
            {
                // It must not see what its functions write.
                Output::Stored(
                    env.holding_view(|env| RowQueue::first_of(env, query, rows_max))?,
                    0,
                )
            } else if may_write || run.statement.writes {
                Output::Stored(RowQueue::first_of(env, query, rows_max)?, 0)
            } else {
                let mut root = Node::new(run, &query.plan);
                root.open(env)?;
                Output::Streamed(root, &query.slots)
            };
            Ok(0)
        })?;
        Ok(())
    }

    /// Does work on the caller's thread, and on the statement's clock.
    fn enter<T>(
        &mut self,
        host: &dyn Host,
        work: impl FnOnce(&mut Env<'_, 'p>, &mut Output<'p>) -> Result<T>,
    ) -> Result<T> {
        self.enter_for_part(host, |env, output| {
            let result = work(env, output);
            change::write::end_numbering(env);
            result
        })
    }

    /// As [`State::enter`], but keeps the numbers that it has drawn for the next part.
    fn enter_for_part<T>(
        &mut self,
        host: &dyn Host,
        work: impl FnOnce(&mut Env<'_, 'p>, &mut Output<'p>) -> Result<T>,
    ) -> Result<T> {
        let deadline = self
            .time_left
            .and_then(|left| Instant::now().checked_add(left));
        self.run.settings.apply_memory_limit();
        let _helpers = HelperScope::begin();
        let _running = Running::if_calling(&self.run.statement);
        let mut env = Env::new(self.run, &mut self.slots, &mut self.caches, host, deadline);
        let result = env.waiter.watch(|| {
            let result = recurse(|| work(&mut env, &mut self.output));
            interrupt::confirm().and(result)
        });
        self.time_left =
            deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        result
    }
}

impl<'p> Output<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        if let Output::Deferred(query) = *self {
            let mut root = Node::new(env.run, &query.plan);
            root.open(env)?;
            *self = Output::Streamed(root, &query.slots);
        }
        Ok(())
    }

    fn fetch(
        &mut self,
        env: &mut Env<'_, 'p>,
        rows_max: usize,
        out: &mut Vec<Datum>,
    ) -> Result<usize> {
        self.open(env)?;
        let bytes_max = match aurora_memory::is_ample() {
            true => FETCH_BYTES_MAX.min(aurora_memory::limit() / 1024),
            false => TIGHT_FETCH_BYTES,
        };
        let (mut count, mut bytes) = (0, 0);
        while count < rows_max && bytes < bytes_max {
            let start = out.len();
            if !self.next(env, out)? {
                match env.run.statement.needs.large_stack {
                    true => aurora_sql_syntax::with_large_stack(|| *self = Output::Ended),
                    false => *self = Output::Ended,
                }
                break;
            }
            let row_bytes = bytes_of(&out[start..]);
            if row_bytes >= aurora_memory::LARGE_BYTES {
                // The caller converts the row, perhaps after a commit, when it is too late to fail.
                reserve_for(&out[start..])?;
            }
            bytes += row_bytes;
            count += 1;
        }
        Ok(count)
    }

    /// Appends the values of the next row, if there is one.
    #[inline]
    fn next(&mut self, env: &mut Env<'_, 'p>, out: &mut Vec<Datum>) -> Result<bool> {
        match self {
            Output::Streamed(root, slots) => {
                if !root.next(env)? {
                    return Ok(false);
                }
                out.extend(slots.iter().map(|slot| env.slots[*slot].clone()));
            }
            Output::Stored(rows, fetched) if *fetched < rows.len() => {
                out.extend_from_slice(rows.row(*fetched)?);
                *fetched += 1;
            }
            Output::Deferred(_) | Output::Stored(..) | Output::Ended => return Ok(false),
        }
        Ok(true)
    }
}
