//! Calls the functions that users define.

use std::sync::Arc;

use aurora_datum::{Datum, Declared, Record, Result};
use aurora_sql_catalog::Language;
use aurora_sql_plan::{Expr, RoutineCall};

use super::invocation::SetRows;
use crate::execute::env::Env;

impl<'p> Env<'_, 'p> {
    /// `None` if the function is strict and an argument is null.
    fn routine_arguments(
        &mut self,
        call: &RoutineCall,
        arguments: &'p [Expr],
    ) -> Result<Option<Vec<Datum>>> {
        let values = self.list(arguments)?;
        let is_skipped = call.routine().is_strict && values.iter().any(Datum::is_null);
        Ok((!is_skipped).then_some(values))
    }

    #[inline(never)]
    pub(super) fn routine_value(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: &'p [Expr],
    ) -> Result<Datum> {
        let Some(values) = self.routine_arguments(call, arguments)? else {
            return Ok(Datum::Null);
        };
        if call.fold.is_some() {
            return Ok(Datum::Record(Arc::new(Record {
                names: values.iter().map(|_| String::new()).collect(),
                values,
            })));
        }
        if call.routine().code.is_some() {
            return Ok(self.call_host(call, &[values])?.pop().unwrap_or_default());
        }
        let value = self.run_routine(call, values)?;
        // PostgreSQL gives null for a SQL function that returns void, and the empty value for others.
        Ok(match (call.routine().result, call.routine().language) {
            (Declared::Void, Language::Sql) => Datum::Null,
            (Declared::Void, _) => Datum::text(""),
            _ => value,
        })
    }

    pub(in crate::execute) fn routine_rows(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: &'p [Expr],
    ) -> Result<Option<SetRows>> {
        let values = self.routine_arguments(call, arguments)?;
        values
            .map(|values| self.run_set_routine(call, values))
            .transpose()
    }
}
