//! `generate_series`.

use std::cmp::Ordering;

use super::datetime;
use crate::error::{Error, Result};
use crate::function::{Declaration, RowIter, set};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    set("generate_series(T, T, T?) T for int4 int8", |_, a| {
        let step = a.get(2).map_or(1, Datum::int);
        series(
            a,
            step.cmp(&0),
            Box::new(move |value| Ok(value.int().checked_add(step).map(Datum::Int))),
        )
    }),
    set(
        "generate_series(numeric, numeric, numeric?) numeric",
        |_, a| {
            if !a.iter().all(|value| value.numeric().is_finite()) {
                return Err(Error::invalid_parameter(
                    "start, stop and step must be finite",
                ));
            }
            let step = a.get(2).map_or(Numeric::ONE, |step| step.numeric().clone());
            series(
                a,
                step.cmp(&Numeric::ZERO),
                // A sum that overflows is beyond any stop.
                Box::new(move |value| Ok(value.numeric().add(&step).ok().map(Datum::Numeric))),
            )
        },
    ),
    set(
        "generate_series(timestamp, timestamp, interval) timestamp",
        timestamps,
    ),
    set(
        "generate_series(timestamptz, timestamptz, interval) timestamptz stable",
        timestamps,
    ),
    set(
        "generate_series(timestamptz, timestamptz, interval, text) timestamptz",
        |c, a| timestamps(&datetime::in_zone(c, &a[3])?, a),
    ),
];

/// Gives the value after one, unless the type has none.
type Step = Box<dyn Fn(&Datum) -> Result<Option<Datum>> + Send>;

/// The values from `a[0]` until one is beyond `a[1]` in the direction of the step.
fn series(a: &[Datum], direction: Ordering, step: Step) -> Result<RowIter> {
    if direction.is_eq() {
        return Err(Error::invalid_parameter("step size cannot equal zero"));
    }
    let stop = a[1].clone();
    let values = std::iter::successors(Some(Ok(a[0].clone())), move |value| {
        step(value.as_ref().ok()?).transpose()
    });
    let within = values.take_while(move |value| {
        !value
            .as_ref()
            .is_ok_and(|value| value.cmp(&stop) == direction)
    });
    Ok(Box::new(within.map(|value| value.map(|value| vec![value]))))
}

fn timestamps(context: &Context, a: &[Datum]) -> Result<RowIter> {
    let (context, step) = (context.clone(), a[2].interval());
    if !step.is_finite() {
        return Err(Error::invalid_parameter("step size cannot be infinite"));
    }
    series(
        a,
        step.span().cmp(&0),
        Box::new(move |value| datetime::add(&context, value, step).map(Some)),
    )
}
