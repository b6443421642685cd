//! Trigonometry in degrees. Results are scaled so that they are exact at multiples of 30 and 45 degrees.

use super::floats::{RADIANS_PER_DEGREE, partial};
use crate::function::{Declaration, scalar};
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("sind(float8) float8", |_, a| {
        partial(a, |x| sine_and_cosine(x).0)
    }),
    scalar("cosd(float8) float8", |_, a| {
        partial(a, |x| sine_and_cosine(x).1)
    }),
    scalar("tand(float8) float8", |_, a| {
        partial(a, |x| ratio(x, |(sine, cosine)| sine / cosine))
    }),
    scalar("cotd(float8) float8", |_, a| {
        partial(a, |x| ratio(x, |(sine, cosine)| cosine / sine))
    }),
    scalar("asind(float8) float8", |_, a| {
        partial(a, |x| arcsine(x.abs()).copysign(x))
    }),
    scalar("acosd(float8) float8", |_, a| partial(a, arccosine)),
    scalar("atand(float8) float8", |_, a| {
        partial(a, |x| degrees(x.atan()))
    }),
    scalar("atan2d(float8, float8) float8", |_, a| {
        Ok(Datum::Float8(degrees(a[0].float().atan2(a[1].float()))))
    }),
];

fn degrees(radians: f64) -> f64 {
    radians / 1f64.atan() * 45.0
}

fn sine_and_cosine(angle: f64) -> (f64, f64) {
    let sine_to_30 =
        |x: f64| (x * RADIANS_PER_DEGREE).sin() / (30.0 * RADIANS_PER_DEGREE).sin() / 2.0;
    let versine = |x: f64| 1.0 - (x * RADIANS_PER_DEGREE).cos();
    let cosine_to_60 = |x: f64| 1.0 - versine(x) / versine(60.0) / 2.0;
    // Reflects the angle into the first quadrant.
    let (mut x, mut sine_sign, mut cosine_sign) = (angle % 360.0, 1.0, 1.0);
    if x < 0.0 {
        (x, sine_sign) = (-x, -1.0);
    }
    if x > 180.0 {
        (x, sine_sign) = (360.0 - x, -sine_sign);
    }
    if x > 90.0 {
        (x, cosine_sign) = (180.0 - x, -1.0);
    }
    let sine = if x <= 30.0 {
        sine_to_30(x)
    } else {
        cosine_to_60(90.0 - x)
    };
    let cosine = if x <= 60.0 {
        cosine_to_60(x)
    } else {
        sine_to_30(90.0 - x)
    };
    (sine_sign * sine, cosine_sign * cosine)
}

fn ratio(angle: f64, divide: fn((f64, f64)) -> f64) -> f64 {
    // Adding zero removes the sign of a negative zero.
    divide(sine_and_cosine(angle)) / divide(sine_and_cosine(45.0)) + 0.0
}

/// For an argument that is not negative.
fn arcsine(x: f64) -> f64 {
    if x > 0.5 {
        90.0 - arccosine(x)
    } else {
        x.asin() / 0.5f64.asin() * 30.0
    }
}

fn arccosine(x: f64) -> f64 {
    if x > 0.5 {
        x.acos() / 0.5f64.acos() * 60.0
    } else {
        90.0 - arcsine(x.abs()).copysign(x)
    }
}
