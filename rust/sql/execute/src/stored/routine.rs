//! Computes SQL calls for the engine.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_scan::expr::{Datum as StoredDatum, EvalError, SqlRoutine, install_sql_compiler};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::notes;
use aurora_sql_plan::executor::install_executor;
use aurora_sql_plan::stored::{Code, Program};

use crate::execute::{
    Services, SessionCheck, evaluate_alone, lenient_context, within_limit, writer_context,
};

/// Lets the engine compute SQL calls and read collations, and the planner compute constants. Call it before the process
/// uses a cluster, through any interface.
pub fn install_sql_calls() {
    install_executor(&Services);
    aurora_engine::install_padding_rule(notes::pads);
    aurora_scan::expr::install_sql_rules(super::rules::rules_of);
    aurora_session::install_text_types(super::text_types::text_type);
    install_sql_compiler(|code| within_limit(|| compile(code)).map_err(|error| for_engine(&error)));
}

fn for_engine(error: &Error) -> EvalError {
    EvalError::Sql {
        state: error.state().0,
        message: error.to_string(),
    }
}

fn internal(error: &EvalError) -> Error {
    Error::new(SqlState::INTERNAL_ERROR, error.to_string())
}

fn compile(code: &str) -> Result<SqlRoutine> {
    let Some(Program {
        arguments,
        result,
        slots,
        body,
        is_varying,
        is_lenient,
    }) = Code::parse(code).and_then(Code::program)
    else {
        return Err(Error::unsupported(
            "an expression that a newer release has stored",
        ));
    };
    let column = |(ty, modifier)| SqlColumn::new(String::new(), ty, modifier);
    let arguments: Vec<SqlColumn> = arguments.into_iter().map(column).collect::<Result<_>>()?;
    let result = SqlColumn::new("?column?".to_owned(), result.0, result.1)?;
    let is_tested_by_sql = is_varying && SessionCheck::is_needed_for(&body);
    let compute = move |values: Vec<StoredDatum<'_>>| {
        if is_tested_by_sql {
            return result.to_value(&Datum::Bool(true));
        }
        let mut row = vec![Datum::Null; slots];
        for ((slot, column), value) in row.iter_mut().zip(&arguments).zip(values) {
            let value = value
                .into_value(column.stored)
                .map_err(|error| internal(&error))?;
            *slot = column.to_datum(value.as_ref())?;
        }
        let mut value = evaluate_alone(&body, &mut row, is_varying.then(writer_context));
        if is_lenient
            && value.is_err()
            && let Some(mut context) = lenient_context()
        {
            if is_varying {
                context.0.zone = writer_context().0.zone;
            }
            value = evaluate_alone(&body, &mut row, Some(context));
        }
        result.to_value(&value?)
    };
    Ok(Box::new(move |values| {
        let value = within_limit(|| compute(values)).map_err(|error| for_engine(&error))?;
        StoredDatum::load(value.as_ref(), 0).map(StoredDatum::into_owned)
    }))
}
