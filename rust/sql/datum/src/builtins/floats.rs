//! Floating-point arithmetic and mathematical functions.

use std::f64::consts::PI;

use crate::cast::convert::integer;
use crate::error::{Error, Result, SqlState};
use crate::float::{add, checked, divide, multiply, narrow};
use crate::function::{Declaration, scalar};
use crate::numeric::powers::{check_logarithm, check_power, check_root};
use crate::types::Type;
use crate::value::Datum::{self, Float4, Float8};

pub(super) const RADIANS_PER_DEGREE: f64 = PI / 180.0;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("+(float4, float4) float4", |_, a| single(a, add)),
    scalar("+(float8, T) float8 for float4 float8", |_, a| {
        double(a, add)
    }),
    scalar("+(float4, float8) float8", |_, a| double(a, add)),
    scalar("-(float4, float4) float4", |_, a| single(a, subtract)),
    scalar("-(float8, T) float8 for float4 float8", |_, a| {
        double(a, subtract)
    }),
    scalar("-(float4, float8) float8", |_, a| double(a, subtract)),
    scalar("*(float4, float4) float4", |_, a| single(a, multiply)),
    scalar("*(float8, T) float8 for float4 float8", |_, a| {
        double(a, multiply)
    }),
    scalar("*(float4, float8) float8", |_, a| double(a, multiply)),
    scalar("/(float4, float4) float4", |_, a| single(a, divide)),
    scalar("/(float8, T) float8 for float4 float8", |_, a| {
        double(a, divide)
    }),
    scalar("/(float4, float8) float8", |_, a| double(a, divide)),
    scalar("-(float4) float4", |_, a| Ok(Float4(-a[0].float() as f32))),
    scalar("-(float8) float8", |_, a| total(a, |x| -x)),
    scalar("@ abs(float4) float4", |_, a| {
        Ok(Float4(a[0].float().abs() as f32))
    }),
    scalar("@ abs(float8) float8", |_, a| total(a, f64::abs)),
    scalar("ceil ceiling(float8) float8", |_, a| total(a, f64::ceil)),
    scalar("floor(float8) float8", |_, a| total(a, f64::floor)),
    scalar("round(float8) float8", |_, a| {
        total(a, f64::round_ties_even)
    }),
    scalar("trunc(float8) float8", |_, a| total(a, f64::trunc)),
    scalar("sign(float8) float8", |_, a| {
        total(a, |x| f64::from(i8::from(x > 0.0) - i8::from(x < 0.0)))
    }),
    scalar("|/ sqrt(float8) float8", |_, a| {
        Ok(Float8(check_root(a[0].float())?.sqrt()))
    }),
    scalar("||/ cbrt(float8) float8", |_, a| total(a, f64::cbrt)),
    scalar("^ pow power(float8, float8) float8", |_, a| {
        double(a, power)
    }),
    scalar("exp(float8) float8", |_, a| {
        let x = a[0].float();
        checked(x.exp(), x.is_infinite(), x.is_infinite()).map(Float8)
    }),
    scalar("ln(float8) float8", |_, a| {
        Ok(Float8(check_logarithm(a[0].float())?.ln()))
    }),
    scalar("log log10(float8) float8", |_, a| {
        Ok(Float8(check_logarithm(a[0].float())?.log10()))
    }),
    scalar("pi() float8", |_, _| Ok(Float8(PI))),
    scalar("degrees(float8) float8", |_, a| {
        divide(a[0].float(), RADIANS_PER_DEGREE).map(Float8)
    }),
    scalar("radians(float8) float8", |_, a| {
        multiply(a[0].float(), RADIANS_PER_DEGREE).map(Float8)
    }),
    scalar("sin(float8) float8", |_, a| partial(a, f64::sin)),
    scalar("cos(float8) float8", |_, a| partial(a, f64::cos)),
    scalar("tan(float8) float8", |_, a| partial(a, f64::tan)),
    scalar("cot(float8) float8", |_, a| partial(a, |x| 1.0 / x.tan())),
    scalar("asin(float8) float8", |_, a| partial(a, f64::asin)),
    scalar("acos(float8) float8", |_, a| partial(a, f64::acos)),
    scalar("atan(float8) float8", |_, a| total(a, f64::atan)),
    scalar("atan2(float8, float8) float8", |_, a| {
        double(a, |y, x| Ok(y.atan2(x)))
    }),
    scalar("sinh(float8) float8", |_, a| total(a, f64::sinh)),
    scalar("cosh(float8) float8", |_, a| total(a, f64::cosh)),
    scalar("tanh(float8) float8", |_, a| total(a, f64::tanh)),
    scalar("asinh(float8) float8", |_, a| total(a, libm::asinh)),
    scalar("acosh(float8) float8", |_, a| partial(a, libm::acosh)),
    scalar("atanh(float8) float8", |_, a| partial(a, libm::atanh)),
    scalar("erf(float8) float8", |_, a| total(a, libm::erf)),
    scalar("erfc(float8) float8", |_, a| total(a, libm::erfc)),
    scalar("gamma(float8) float8", |_, a| {
        let (x, result) = (a[0].float(), libm::tgamma(a[0].float()));
        // It has a pole at each negative integer.
        let result = if result.is_nan() && !x.is_nan() {
            f64::INFINITY
        } else {
            result
        };
        checked(result, x == f64::INFINITY, false).map(Float8)
    }),
    scalar("lgamma(float8) float8", |_, a| {
        checked(libm::lgamma(a[0].float()), a[0].float().is_infinite(), true).map(Float8)
    }),
    scalar("width_bucket(float8, float8, float8, int4) int4", |_, a| {
        let [x, low, high] = [0, 1, 2].map(|at| a[at].float());
        let is_valid = !x.is_nan() && low.is_finite() && high.is_finite();
        width_bucket(a, is_valid, &|count| {
            // Halves cannot overflow, but would lose the smallest numbers.
            let scale = if (high - low).is_finite() { 1.0 } else { 0.5 };
            let share = (x * scale - low * scale) / (high * scale - low * scale);
            Ok((count as f64 * share) as i64)
        })
    }),
];

/// Rounding twice is harmless here: a `double precision` has more than twice the bits of a `real`.
fn single(a: &[Datum], operation: fn(f64, f64) -> Result<f64>) -> Result<Datum> {
    narrow(operation(a[0].float(), a[1].float())?).map(Float4)
}

#[inline]
fn double(a: &[Datum], operation: fn(f64, f64) -> Result<f64>) -> Result<Datum> {
    operation(a[0].float(), a[1].float()).map(Float8)
}

fn total(a: &[Datum], function: fn(f64) -> f64) -> Result<Datum> {
    Ok(Float8(function(a[0].float())))
}

/// Applies a function that gives NaN outside its domain.
pub(super) fn partial(a: &[Datum], function: fn(f64) -> f64) -> Result<Datum> {
    match function(a[0].float()) {
        result if result.is_nan() && !a[0].float().is_nan() => Err(Error::out_of_range("input is")),
        result => Ok(Float8(result)),
    }
}

fn subtract(x: f64, y: f64) -> Result<f64> {
    add(x, -y)
}

fn power(base: f64, exponent: f64) -> Result<f64> {
    check_power(
        base,
        exponent,
        !exponent.is_nan() && exponent.floor() != exponent,
    )?;
    let is_unbounded = base.is_infinite() || exponent.is_infinite();
    checked(
        base.powf(exponent),
        is_unbounded,
        is_unbounded || base == 0.0,
    )
}

/// The bucket of `a[0]` between `a[1]` and `a[2]`. `below` counts the buckets before a value inside.
pub(super) fn width_bucket(
    a: &[Datum],
    is_valid: bool,
    below: &dyn Fn(i64) -> Result<i64>,
) -> Result<Datum> {
    let (x, low, high, count) = (&a[0], &a[1], &a[2], a[3].int());
    if !is_valid || count <= 0 || low == high {
        return Err(SqlState::INVALID_ARGUMENT_FOR_WIDTH_BUCKET_FUNCTION.error(
            "width_bucket needs a number, two different finite bounds and a positive count",
        ));
    }
    let direction = low.cmp(high);
    let bucket = if x.cmp(low) == direction {
        0
    } else if x.cmp(high) != direction {
        count + 1
    } else {
        below(count)?.min(count - 1) + 1
    };
    integer(Some(bucket), Type::Int4)
}
