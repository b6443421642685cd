//! Computes expressions without a statement: those of a table's definition, and those of a routine.

use std::sync::{Arc, LazyLock};

use aurora_datum::{Context, Datum, Function, Result, interrupt};
use aurora_session::{Host, Transaction};
use aurora_sql_plan::executor::{Evaluate, Executor};
use aurora_sql_plan::{Expr, Statement};
use aurora_sql_syntax::recurse;
use aurora_sql_system::settings::Settings;

use crate::execute::env::{Caches, Env, Run};
use crate::execute::{Inputs, Thread, evaluating, external, run_without_tables};

/// The engine computes these in the middle of a step, where nothing may interrupt it. So their work has a limit instead.
const WORK_MAX: usize = 1 << 30;

static RUN: LazyLock<Run> = LazyLock::new(|| run_without_tables(&Context::default(), None));

/// Does the work for one value of a check, an index or a generated column.
pub fn within_limit<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    // A wait for memory could not be interrupted either, and the engine may hold its commit lock.
    aurora_memory::without_waiting(|| interrupt::limited(WORK_MAX, work))
}

/// The value of an expression that depends only on some slots, and on `context` if there is one.
pub fn evaluate_alone(
    expr: &Expr,
    slots: &mut [Datum],
    context: Option<(Context, Arc<Settings>)>,
) -> Result<Datum> {
    let own = context.map(|(context, settings)| {
        Run::new(Inputs {
            context,
            settings,
            ..Inputs::clone(&RUN)
        })
    });
    let run = own.as_ref().unwrap_or(&RUN);
    recurse(|| Env::new(run, slots, &mut Caches::default(), &Thread, None).value(expr))
}

/// What the executor does for the binder and the planner.
pub struct Services;

impl Executor for Services {
    fn functions(&self) -> &'static [Function] {
        &external::FUNCTIONS
    }

    fn evaluating<'e>(
        &self,
        slot_count: usize,
        context: &Context,
        work: &mut dyn FnMut(&mut Evaluate<'_, 'e>) -> Result<()>,
    ) -> Result<()> {
        evaluating(slot_count, context, None, work)
    }

    fn evaluate_alone(&self, expr: &Expr) -> Result<Datum> {
        evaluate_alone(expr, &mut [], None)
    }
}

/// Computes the expressions of a routine that need no tables. Their slots are the routine's variables.
pub struct Evaluator(Run);

impl Evaluator {
    pub fn new(
        txn: Option<Arc<Transaction>>,
        settings: Arc<Settings>,
        context: Context,
    ) -> Evaluator {
        Evaluator(Run::new(Inputs {
            statement: RUN.statement.clone(),
            txn,
            parameters: Vec::new(),
            context,
            settings,
            analyze: false,
            is_timed: false,
        }))
    }

    #[inline]
    pub fn inputs(&self) -> &Inputs {
        &self.0
    }

    /// The same for an expression of a statement that may turn faults into warnings.
    #[must_use]
    pub fn within(&self, statement: &Arc<Statement>) -> Evaluator {
        Evaluator(Run::new(self.inputs_for(statement.clone(), Vec::new())))
    }

    /// The inputs of a statement in the same transaction, with the same settings.
    pub fn inputs_for(&self, statement: Arc<Statement>, parameters: Vec<Datum>) -> Inputs {
        Inputs {
            statement,
            parameters,
            ..self.inputs().clone()
        }
    }

    /// Checks the privileges of the statement from which an expression was taken.
    #[inline]
    pub fn check_privileges(&self, statement: &Arc<Statement>, host: &dyn Host) -> Result<()> {
        let needs = &statement.needs;
        if needs.privileges.is_empty()
            && needs.extension_calls.is_empty()
            && needs.system_reads.is_empty()
            || self.0.settings.identity.is_admin()
                && !needs.borrows_rights()
                && self.0.settings.read_at.is_empty()
        {
            return Ok(());
        }
        let run = Run::new(self.inputs_for(statement.clone(), Vec::new()));
        Env::new(&run, &mut [], &mut Caches::default(), host, None).check_privileges()
    }

    pub fn value(&self, expr: &Expr, slots: &mut [Datum], host: &dyn Host) -> Result<Datum> {
        Env::new(&self.0, slots, &mut Caches::default(), host, None).value(expr)
    }
}
