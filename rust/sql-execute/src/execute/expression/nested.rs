//! Runs the body of a routine within a statement.

use std::sync::Arc;

use aurora_datum::{Datum, Result, RowIter, Volatility};

use super::invocation::{Invocation, routine_depth};
use crate::execute::env::Env;
use crate::plan::RoutineCall;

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
    ) -> Result<RowIter> {
        self.invoke(call, |invocation| invocation.rows(arguments))
    }

    /// A volatile routine sees the newest state. Any other sees what the calling statement does.
    fn invoke<T>(
        &mut self,
        call: &Arc<RoutineCall>,

        run: impl FnOnce(Invocation<'_>) -> Result<T>,
    ) -> Result<T> {
        let (inputs, waiter) = (self.run, self.waiter);
        let invocation = Invocation {
            call,
            trigger: None,
            txn: inputs.txn.as_ref(),
            settings: &inputs.settings,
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
            _ => run(invocation),
        };
        result.map_err(|error| waiter.explain(error))
    }
}
