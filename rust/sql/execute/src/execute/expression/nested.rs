//! Runs the body of a routine within a statement.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_datum::{Datum, Result, SqlState, Volatility};
use aurora_sql_catalog::short_name;
use aurora_sql_plan::{Action, ChangeKind, Plan, RoutineCall, Statement};
use aurora_sql_syntax::error::fail;
use aurora_sql_system::settings::Settings;

use super::invocation::{Invocation, SetRows, Unread, routine_depth};
use crate::execute::change::triggers::is_within_trigger_of;
use crate::execute::env::Env;

thread_local! {
/// The statements that are running on this thread and call routines.
static RUNNING: RefCell<Vec<Arc<Statement>>> = const { RefCell::new(Vec::new()) };
}

/// Lists a statement as running until it is dropped.
pub struct Running(());

impl Running {
    pub(in crate::execute) fn new(statement: &Arc<Statement>) -> Running {
        RUNNING.with_borrow_mut(|all| all.push(statement.clone()));
        Running(())
    }

    #[inline]
    pub(in crate::execute) fn if_calling(statement: &Arc<Statement>) -> Option<Running> {
        statement.needs.routines.map(|_| Running::new(statement))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        RUNNING.with_borrow_mut(Vec::pop);
    }
}

/// Refuses a routine's change to the definition of a table that a statement around the routine reads or writes.
pub fn check_not_in_use(table: &str, command: &str) -> Result<()> {
    // A trigger may fire outside of any statement that names its table.
    if !is_within_trigger_of(table)
        && !RUNNING.with_borrow(|all| {
            all.iter()
                .flat_map(|of| &of.tables)
                .any(|used| used.name() == table)
        })
    {
        return Ok(());
    }
    let name = short_name(table);
    fail(
        SqlState::OBJECT_IN_USE,
        format!(
            "cannot {command} \"{name}\" because it is being used by active queries in this session"
        ),
    )
}

impl Env<'_, '_> {
    pub(in crate::execute) fn run_routine(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: Vec<Datum>,
    ) -> Result<Datum> {
        self.invoke(call, |invocation| invocation.value(arguments))
    }

    /// Each row has one value, of the call's result type.
    pub(in crate::execute) fn run_set_routine(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: Vec<Datum>,
    ) -> Result<SetRows> {
        self.invoke(call, |invocation| invocation.rows(arguments))
    }

    pub(in crate::execute) fn resume_set_routine(
        &mut self,
        call: &Arc<RoutineCall>,
        unread: Unread,
    ) -> Result<SetRows> {
        self.invoke(call, |invocation| invocation.more_rows(unread))
    }

    /// A volatile routine sees the newest state. Any other sees what the calling statement does.
    fn invoke<T>(
        &mut self,
        call: &Arc<RoutineCall>,

        run: impl FnOnce(Invocation<'_>) -> Result<T>,
    ) -> Result<T> {
        let (inputs, waiter) = (self.run, self.waiter);
        let fetch_settings = self.caches.fetch_settings.clone();
        let invocation = Invocation {
            call,
            trigger: None,
            txn: inputs.txn.as_ref(),
            settings: fetch_settings.as_ref().unwrap_or(&inputs.settings),
            context: &inputs.context,
            // Within a routine, the host already has the deadline of the outermost statement.
            host: if routine_depth() == 0 {
                &waiter
            } else {
                waiter.host
            },
        };
        let result = match call.routine().volatility {
            Volatility::Volatile => self.at_newest(|_| run(invocation)),
            _ if self.caches.calls_see_writes => self.at_newest(|_| run(invocation)),
            // A volatile routine that it calls moves the transaction on, so the statement must enter its view again.
            _ if inputs.statement.calls_volatile_routine() => {
                run(invocation).and_then(|value| self.at_newest(|_| Ok(value)))
            }
            _ => run(invocation),
        };
        let result = result.map_err(|error| waiter.explain(error))?;
        self.follow_assignments().map(|()| result)
    }
}

/// Whether a statement around the running routine changes or locks rows, or may do so as an expression.
pub fn is_within_write() -> bool {
    RUNNING.with_borrow(|all| {
        all.iter()
            .any(|of| of.writes || of.is_expression && !of.tables.is_empty())
    })
}

/// Whether a query gets shared locks because it is no `SELECT`. InnoDB goes by the client's statement too, so the
/// expressions of a function that a `SELECT` calls take none. At READ COMMITTED, nor do those within an `INSERT ... SELECT` or
/// an update of one table.
#[inline]
pub fn locks_as_expression(statement: &Statement, settings: &Settings) -> bool {
    let takes_none = |of: &Arc<Statement>| match &of.action {
        Action::Query(_) => !of.is_expression,
        Action::Change(_) if settings.modes.locks_ranges => false,
        Action::Change(change) => match change.kind {
            ChangeKind::Insert { .. } => change
                .source
                .plan
                .has_operator(&|part| matches!(part, Plan::Scan(_))),
            ChangeKind::Update { .. } => {
                !(change.source.plan).has_operator(&|part| matches!(part, Plan::Join(_)))
            }
            _ => false,
        },
    };
    statement.is_expression
        && !statement.tables.is_empty()
        && !RUNNING.with_borrow(|all| all.first().is_some_and(takes_none))
}
