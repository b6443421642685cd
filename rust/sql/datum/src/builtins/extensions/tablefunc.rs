//! `normal_rand`. The other functions of `tablefunc` run queries, so the executor has them.

use crate::builtins::random::fraction;
use crate::error::{Error, Result, ensure};
use crate::function::{Declaration, set};
use crate::value::Datum;

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[set(
    "normal_rand(int4, float8, float8) float8 volatile in=tablefunc",
    |_, a| {
        let (count, mean, deviation) = (a[0].int(), a[1].float(), a[2].float());
        ensure(count >= 0, || {
            Error::invalid_parameter("number of rows cannot be negative")
        })?;
        Ok(Box::new((0..count).map(move |_| {
            Ok(vec![Datum::Float8(mean + deviation * standard_normal()?)])
        })))
    },
)];

/// The transform of Box and Muller.
fn standard_normal() -> Result<f64> {
    let radius = (-2.0 * (1.0 - fraction()?.float()).ln()).sqrt();
    Ok(radius * (std::f64::consts::TAU * fraction()?.float()).cos())
}
