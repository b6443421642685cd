//! Runs the body of a routine within a statement.

use std::sync::Arc;

use aurora_datum::{Datum, Result, RowIter, Volatility};

use super::invocation::{Invocation, TriggerData, routine_depth};
use crate::execute::env::Env;
use crate::plan::RoutineCall;

impl Env<'_, '_> {
    pub(in crate::execute) fn run_routine(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: Vec<Datum>,
    ) -> Result<Datum> {
        self.invoke(call, None, |invocation| invocation.value(arguments))
    }

    /// Each row has one value, of the call's result type.
    pub(in crate::execute) fn run_set_routine(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: Vec<Datum>,
    ) -> Result<RowIter> {
        self.invoke(call, None, |invocation| invocation.rows(arguments))
    }

    /// Returns null or a row of the trigger's relation.
    pub(in crate::execute) fn run_trigger(
        &mut self,
        call: &Arc<RoutineCall>,
        trigger: &TriggerData<'_>,
    ) -> Result<Datum> {
        self.invoke(call, Some(trigger), |invocation| {
            invocation.value(Vec::new())
        })
    }

    /// A volatile routine sees the newest state. Any other sees what the calling statement does.
    fn invoke<T>(
        &mut self,
        call: &Arc<RoutineCall>,
        trigger: Option<&TriggerData<'_>>,
        run: impl FnOnce(Invocation<'_>) -> Result<T>,
    ) -> Result<T> {
        let (inputs, waiter) = (self.run, self.waiter);
        let invocation = Invocation {
            call,
            trigger,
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
