//! Arithmetic and mathematical functions on `numeric`.

use super::floats::width_bucket;
use crate::error::Result;
use crate::function::{Declaration, scalar};
use crate::numeric::Numeric;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("+(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::add)
    }),
    scalar("-(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::subtract)
    }),
    scalar("*(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::multiply)
    }),
    scalar("/(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::divide)
    }),
    scalar("% mod(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::remainder)
    }),
    scalar("div(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::divide_whole)
    }),
    scalar("^ pow power(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::power)
    }),
    scalar("gcd(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::gcd)
    }),
    scalar("lcm(numeric, numeric) numeric", |_, a| {
        binary(a, Numeric::lcm)
    }),
    scalar("log(numeric, numeric) numeric", |_, a| {
        binary(a, |base, x| x.log(base))
    }),
    scalar("-(numeric) numeric", |_, a| unary(a, |x| Ok(x.negated()))),
    scalar("@ abs(numeric) numeric", |_, a| unary(a, |x| Ok(x.abs()))),
    scalar("sign(numeric) numeric", |_, a| unary(a, |x| Ok(x.sign()))),
    scalar("floor(numeric) numeric", |_, a| unary(a, Numeric::floor)),
    scalar("ceil ceiling(numeric) numeric", |_, a| {
        unary(a, |x| Ok(x.negated().floor()?.negated()))
    }),
    scalar("round(numeric, int4?) numeric", |_, a| {
        a[0].numeric()
            .round(a.get(1).map_or(0, Datum::int))
            .map(Datum::Numeric)
    }),
    scalar("trunc(numeric, int4?) numeric", |_, a| {
        a[0].numeric()
            .truncate(a.get(1).map_or(0, Datum::int))
            .map(Datum::Numeric)
    }),
    scalar("sqrt(numeric) numeric", |_, a| unary(a, Numeric::sqrt)),
    scalar("exp(numeric) numeric", |_, a| unary(a, Numeric::exp)),
    scalar("ln(numeric) numeric", |_, a| unary(a, Numeric::ln)),
    scalar("log log10(numeric) numeric", |_, a| {
        unary(a, |x| x.log(&Numeric::integer(10)))
    }),
    scalar("factorial(int8) numeric", |_, a| {
        Numeric::factorial(a[0].int()).map(Datum::Numeric)
    }),
    scalar("trim_scale(numeric) numeric", |_, a| {
        unary(a, |x| Ok(x.trimmed()))
    }),
    scalar("scale(numeric) int4", |_, a| scale(a[0].numeric())),
    scalar("min_scale(numeric) int4", |_, a| {
        scale(&a[0].numeric().trimmed())
    }),
    scalar(
        "width_bucket(numeric, numeric, numeric, int4) int4",
        |_, a| {
            let [x, low, high] = [0, 1, 2].map(|at| a[at].numeric());
            width_bucket(
                a,
                !x.is_nan() && low.is_finite() && high.is_finite(),
                &|count| {
                    let scaled = x.subtract(low)?.multiply(&Numeric::integer(count))?;
                    Ok(scaled
                        .divide_whole(&high.subtract(low)?)?
                        .to_i64()
                        .unwrap_or(count))
                },
            )
        },
    ),
];

fn unary(a: &[Datum], function: fn(&Numeric) -> Result<Numeric>) -> Result<Datum> {
    function(a[0].numeric()).map(Datum::Numeric)
}

#[inline]
fn binary(a: &[Datum], operation: fn(&Numeric, &Numeric) -> Result<Numeric>) -> Result<Datum> {
    operation(a[0].numeric(), a[1].numeric()).map(Datum::Numeric)
}

fn scale(x: &Numeric) -> Result<Datum> {
    Ok(if x.is_finite() {
        Datum::Int(x.scale().into())
    } else {
        Datum::Null
    })
}
