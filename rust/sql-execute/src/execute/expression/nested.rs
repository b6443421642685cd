//! Runs the bodies of routines.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, RowIter};

use crate::execute::env::Env;
use crate::plan::RoutineCall;

impl Env<'_, '_> {
    pub(in crate::execute) fn run_routine(
        &mut self,
        call: &Arc<RoutineCall>,
        _arguments: Vec<Datum>,
    ) -> Result<Datum> {
        Err(Error::unsupported(format_args!(
            "calling {}",
            call.object.signature()
        )))
    }

    /// Each row has one value, of the call's result type.
    pub(in crate::execute) fn run_set_routine(
        &mut self,
        call: &Arc<RoutineCall>,
        _arguments: Vec<Datum>,
    ) -> Result<RowIter> {
        Err(Error::unsupported(format_args!(
            "calling {}",
            call.object.signature()
        )))
    }
}
