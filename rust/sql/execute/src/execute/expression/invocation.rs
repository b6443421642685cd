//! How the executor runs the body of a routine.
//!
//! A body needs the parser, the planner and a session, which all lie above the executor. So the settings of a statement
//! carry a [`RoutineRunner`] down to it.

use std::any::Any;
use std::cell::Cell;
use std::sync::{Arc, OnceLock};

use aurora_datum::{Context, Datum, Error, Modifier, Result, RowIter, SqlState, Type};
use aurora_session::{Host, Transaction};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_plan::RoutineCall;
use aurora_sql_syntax::recurse;
use aurora_sql_system::settings::Settings;

/// The most routines that can run within each other.
const DEPTH_MAX: usize = 2000;

/// The runner for settings that have none, such as those of a check or an index.
static DEFAULT_RUNNER: OnceLock<&'static dyn RoutineRunner> = OnceLock::new();

thread_local! {
    /// The routines that are running on this thread, and how many of them are triggers.
    static DEPTHS: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

pub trait RoutineRunner: Send + Sync {
    /// `arguments` has a value for each input parameter.
    fn run(&self, invocation: Invocation<'_>, arguments: Vec<Datum>) -> Result<Returned>;

    /// Computes the next rows of a set.
    fn resume(&self, invocation: Invocation<'_>, unread: Unread) -> Result<Returned>;

    /// Converts the old forms that a backtrack has brought back. Returns what the operator should know.
    fn upgrade_catalog(&self, txn: &Transaction, host: &dyn Host) -> Vec<String>;

    /// Gives a setting a value, or its default. A change of the role checks that the session may make it.
    fn assign(
        &self,
        settings: &mut Settings,
        setting: (&str, Option<&str>),
        txn: &Transaction,
        host: &dyn Host,
    ) -> Result<()>;
}

/// The result of a routine.
pub enum Returned {
    Value(Datum),
    /// Each row has one value, which may be a record.
    Set(SetRows),
}

/// What a runner needs to compute the remaining rows of a set.
pub type Unread = Box<dyn Any + Send>;

/// The rows of a set that are known so far.
pub struct SetRows {
    pub known: RowIter,
    /// Only a call that [is lazy](RoutineCall::is_lazy) leaves rows unread.
    pub unread: Option<Unread>,
    /// The types of the columns of the last `RETURN QUERY`.
    pub query_types: Vec<(Type, Modifier)>,
}

impl From<RowIter> for SetRows {
    fn from(known: RowIter) -> SetRows {
        SetRows {
            known,
            unread: None,
            query_types: Vec::new(),
        }
    }
}

impl Returned {
    fn into_rows(self) -> SetRows {
        match self {
            Returned::Value(value) => {
                SetRows::from(Box::new(std::iter::once(Ok(vec![value]))) as RowIter)
            }
            Returned::Set(rows) => rows,
        }
    }
}

/// Why a trigger function is called.
pub struct TriggerData<'a> {
    pub name: &'a str,
    /// `BEFORE`, `AFTER` or `INSTEAD OF`.
    pub when: &'a str,
    /// `ROW` or `STATEMENT`.
    pub level: &'a str,
    pub operation: &'a str,
    pub relation_oid: u32,
    pub schema: &'a str,
    pub relation: &'a str,
    pub arguments: &'a [String],
    /// The composite type of the relation's rows, and so of the function's result.
    pub row_type: Type,
    /// The relation's columns. A row lacks the hidden ones.
    pub columns: &'a [SqlColumn],
    pub old: Datum,
    pub new: Datum,
    /// Each has a name, and a value that `unnest` turns into its rows.
    pub transition_tables: &'a [(String, Datum)],
    pub series: Option<Series<'a>>,
}

/// Calls of one trigger for consecutive rows, which share an inner session and a frame.
#[derive(Clone, Copy)]
pub struct Series<'a> {
    /// Takes the result of each call, and whether another may follow. Returns the old and the new row for that one.
    pub next: &'a NextRows<'a>,
    /// Whether earlier rows are yet to be written. A call must then fail with [`Series::NEEDS_WRITES`] before it reads a
    /// table or has any effect, so that it can be repeated after those writes.
    pub is_ahead_of_writes: bool,
}

type NextRows<'a> = dyn Fn(Datum, bool) -> Result<Option<[Datum; 2]>> + 'a;

impl Series<'_> {
    /// No client sees this state.
    pub const NEEDS_WRITES: SqlState = SqlState("XXW00");
}

/// One run of a routine, within a statement.
#[derive(Clone, Copy)]
pub struct Invocation<'a> {
    pub call: &'a Arc<RoutineCall>,
    pub trigger: Option<&'a TriggerData<'a>>,
    pub txn: Option<&'a Arc<Transaction>>,
    pub settings: &'a Arc<Settings>,
    pub context: &'a Context,
    pub host: &'a dyn Host,
}

impl Invocation<'_> {
    /// Runs a routine that returns no set.
    pub fn value(self, arguments: Vec<Datum>) -> Result<Datum> {
        match self.run(arguments)? {
            Returned::Value(value) => Ok(value),
            Returned::Set(_) => Err(Error::unsupported("a set-returning function in this place")),
        }
    }

    pub fn rows(self, arguments: Vec<Datum>) -> Result<SetRows> {
        self.run(arguments).map(Returned::into_rows)
    }

    /// The next rows of an earlier run.
    pub fn more_rows(self, unread: Unread) -> Result<SetRows> {
        let runner = runner_in(self.settings).ok_or_else(|| self.misplaced())?;
        in_routine(false, || runner.resume(self, unread)).map(Returned::into_rows)
    }

    fn run(self, arguments: Vec<Datum>) -> Result<Returned> {
        let runner = runner_in(self.settings).ok_or_else(|| self.misplaced())?;
        in_routine(self.trigger.is_some(), || runner.run(self, arguments))
    }

    /// The error for a call from a place that lacks what the routine needs.
    pub fn misplaced(self) -> Error {
        Error::unsupported(format_args!(
            "a call of {} in this place",
            self.call.object.signature()
        ))
    }
}

pub(in crate::execute) fn runner_in(settings: &Settings) -> Option<&dyn RoutineRunner> {
    let own = settings
        .runner
        .as_deref()
        .and_then(|any| any.downcast_ref::<Box<dyn RoutineRunner>>());
    own.map(|runner| &**runner)
        .or_else(|| DEFAULT_RUNNER.get().copied())
}

pub fn install_default_runner(runner: &'static dyn RoutineRunner) {
    DEFAULT_RUNNER.get_or_init(|| runner);
}

/// Runs the body of a routine, on a stack with enough room, unless too many are running.
pub fn in_routine<T>(is_trigger: bool, body: impl FnOnce() -> Result<T>) -> Result<T> {
    struct Restore((usize, usize));
    impl Drop for Restore {
        fn drop(&mut self) {
            DEPTHS.set(self.0);
        }
    }
    check_routine_depth(DEPTH_MAX)?;
    let _frames = aurora_memory::Frames::charge()?;
    let (routines, triggers) = DEPTHS.get();
    let _restore = Restore(DEPTHS.replace((routines + 1, triggers + usize::from(is_trigger))));
    recurse(body)
}

/// Fails if so many routines are running.
pub fn check_routine_depth(depth_max: usize) -> Result<()> {
    if routine_depth() < depth_max {
        return Ok(());
    }
    let hint = format!(
        "routines can call each other {depth_max} levels deep; look for an endless recursion"
    );
    Err(Error::new(
        SqlState::STATEMENT_TOO_COMPLEX,
        "stack depth limit exceeded",
    )
    .with_hint(hint))
}

/// The number of routines that are running on this thread.
pub fn routine_depth() -> usize {
    DEPTHS.get().0
}

/// The number of triggers among them.
pub fn trigger_depth() -> usize {
    DEPTHS.get().1
}
