//! Calls the functions of the embedding program.

use aurora_datum::{Datum, Result, SqlState};
use aurora_sql_plan::{Expr, Plan, RoutineCall, Slot};
use aurora_sql_syntax::error::fail;

use super::invocation::routine_depth;
use crate::execute::env::{Env, Run, internal};
use crate::execute::operator::{Node, Operator};
use crate::execute::rows::{Rows, bytes_of, restore};

const BATCH_ROWS_MAX: usize = 2048;
const BATCH_BYTES_MAX: usize = 4 << 20;

impl Env<'_, '_> {
    pub(super) fn call_host(&self, call: &RoutineCall, rows: &[Vec<Datum>]) -> Result<Vec<Datum>> {
        let name = &call.object.name.name;
        if routine_depth() > 0 {
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                format!(
                    "function {name} belongs to one handle, so a stored routine cannot call it"
                ),
            );
        }
        // It runs in the server's process, and nothing can be granted on it.
        if self.run.settings.identity.is_remote() {
            self.require_superuser(&format!("function {name}"))?;
        }
        self.check_interrupt()?;
        let code = call
            .routine()
            .code
            .as_ref()
            .ok_or_else(|| internal("a function has no code"))?;
        code.call(rows, call.result, &self.run.context)
    }
}

/// Computes one column by a function that takes many rows at once.
pub(in crate::execute) struct BatchCompute<'p> {
    input: Node<'p>,
    column: &'p (Slot, Expr),
    /// All slots that the input writes. Giving the last row of a batch restores them as the input has left them.
    kept: Vec<Slot>,
    rows: Rows<'p>,
    results: std::vec::IntoIter<Datum>,
}

impl<'p> BatchCompute<'p> {
    pub fn new(run: &'p Run, input: &'p Plan, column: &'p (Slot, Expr)) -> BatchCompute<'p> {
        let kept = Vec::from_iter(input.slots());
        BatchCompute {
            input: Node::new(run, input),
            column,
            rows: Rows::new(&run.memory, kept.len()),
            kept,
            results: Default::default(),
        }
    }

    fn next_batch(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (call, arguments) = self
            .column
            .1
            .as_batch_call()
            .ok_or_else(|| internal("a batch has no call"))?;
        let (mut batch, mut bytes) = (Vec::new(), 0);
        self.rows.clear();
        while batch.len() < BATCH_ROWS_MAX
            && bytes + self.rows.bytes() < BATCH_BYTES_MAX
            && self.input.next(env)?
        {
            self.rows.push_slots(env.slots, &self.kept)?;
            let values = env.list(arguments)?;
            bytes += bytes_of(&values);
            batch.push(values);
        }
        if !batch.is_empty() {
            self.results = env.call_host(call, &batch)?.into_iter();
        }
        Ok(())
    }
}

impl<'p> Operator<'p> for BatchCompute<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.results = Default::default();
        self.input.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.results.len() == 0 {
            self.next_batch(env)?;
        }
        let Some(value) = self.results.next() else {
            return Ok(false);
        };
        restore(
            env.slots,
            &self.kept,
            self.rows.row(self.rows.len() - self.results.len() - 1),
        );
        env.slots[self.column.0] = value;
        Ok(true)
    }
}
