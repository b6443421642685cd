//! TABLESAMPLE. A hash of its key decides on each row, so the sample does not depend on the plan.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::error::{Result, SqlState};
use crate::time::Context;
use crate::value::Datum;

pub(super) fn is_sampled(context: &Context, a: &[Datum]) -> Result<Datum> {
    let percentage = a[0].non_null().map(Datum::float);
    let Some(percentage @ 0.0..=100.0) = percentage else {
        return Err(SqlState("2202H").error("sample percentage must be between 0 and 100"));
    };
    if a[1].is_null() {
        return Err(SqlState("2202G").error("TABLESAMPLE REPEATABLE parameter cannot be null"));
    }
    let mut hasher = DefaultHasher::new();
    a[1..].hash(&mut hasher);
    if matches!(a[2], Datum::Bool(false)) {
        context.statement_us.hash(&mut hasher);
    }
    let fraction = f64::from(hasher.finish() as u32) / (f64::from(u32::MAX) + 1.0);
    Ok(Datum::Bool(100.0 * fraction < percentage))
}
