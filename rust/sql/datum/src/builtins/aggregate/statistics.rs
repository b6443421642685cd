//! Variance, covariance and regression.

use super::basic::Rows;
use crate::error::Result;
use crate::float;
use crate::function::{Accumulator, Declaration, aggregate};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::value::Datum;

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    aggregate("var_pop(T) numeric for int2 int4 int8 numeric", || {
        exact(0, false)
    }),
    aggregate(
        "var_samp variance(T) numeric for int2 int4 int8 numeric",
        || exact(1, false),
    ),
    aggregate("stddev_pop(T) numeric for int2 int4 int8 numeric", || {
        exact(0, true)
    }),
    aggregate(
        "stddev_samp stddev(T) numeric for int2 int4 int8 numeric",
        || exact(1, true),
    ),
    aggregate("avg(T) float8 for float4 float8", || {
        moments(|m| m.per_row(m.x, 0.0))
    }),
    aggregate("var_pop(T) float8 for float4 float8", || {
        moments(|m| m.per_row(m.xx, 0.0))
    }),
    aggregate("var_samp variance(T) float8 for float4 float8", || {
        moments(|m| m.per_row(m.xx, 1.0))
    }),
    aggregate("stddev_pop(T) float8 for float4 float8", || {
        moments(|m| m.per_row(m.xx, 0.0).map(f64::sqrt))
    }),
    aggregate("stddev_samp stddev(T) float8 for float4 float8", || {
        moments(|m| m.per_row(m.xx, 1.0).map(f64::sqrt))
    }),
    aggregate("covar_pop(float8, float8) float8", || {
        moments(|m| m.per_row(m.xy, 0.0))
    }),
    aggregate("covar_samp(float8, float8) float8", || {
        moments(|m| m.per_row(m.xy, 1.0))
    }),
    aggregate("corr(float8, float8) float8", || {
        moments(|m| (m.xx != 0.0 && m.yy != 0.0).then(|| m.xy / (m.xx * m.yy).sqrt()))
    }),
    aggregate("regr_count(float8, float8) int8", super::basic::count),
    aggregate("regr_avgx(float8, float8) float8", || {
        moments(|m| m.per_row(m.x, 0.0))
    }),
    aggregate("regr_avgy(float8, float8) float8", || {
        moments(|m| m.per_row(m.y, 0.0))
    }),
    aggregate("regr_sxx(float8, float8) float8", || {
        moments(|m| Some(m.xx))
    }),
    aggregate("regr_syy(float8, float8) float8", || {
        moments(|m| Some(m.yy))
    }),
    aggregate("regr_sxy(float8, float8) float8", || {
        moments(|m| Some(m.xy))
    }),
    aggregate("regr_slope(float8, float8) float8", || {
        moments(|m| (m.xx != 0.0).then(|| m.xy / m.xx))
    }),
    aggregate("regr_intercept(float8, float8) float8", || {
        moments(|m| (m.xx != 0.0).then(|| (m.y - m.x * m.xy / m.xx) / m.count))
    }),
    aggregate("regr_r2(float8, float8) float8", || {
        moments(|m| {
            (m.xx != 0.0).then(|| {
                if m.yy == 0.0 {
                    1.0
                } else {
                    m.xy * m.xy / (m.xx * m.yy)
                }
            })
        })
    }),
];

/// The variance of integers or decimals, from exact sums.
struct Exact {
    rows: Rows,
    sum: Numeric,
    squares: Numeric,
    /// 1 for a sample and 0 for a population.
    correction: i64,
    takes_root: bool,
}

fn exact(correction: i64, takes_root: bool) -> Box<dyn Accumulator> {
    Box::new(Exact {
        rows: Rows::default(),
        sum: Numeric::ZERO,
        squares: Numeric::ZERO,
        correction,
        takes_root,
    })
}

fn as_numeric(value: &Datum) -> Numeric {
    match value {
        Datum::Int(value) => Numeric::integer(*value),
        value => value.numeric().clone(),
    }
}

impl Accumulator for Exact {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        let value = &as_numeric(&arguments[0]);
        self.rows.add(value.scale() >= self.sum.scale());
        self.sum = self.sum.add(value)?;
        self.squares = self.squares.add_product(value, value)?;
        Ok(())
    }

    fn remove_oldest(&mut self, arguments: &[Datum]) -> bool {
        let value = &as_numeric(&arguments[0]);
        let squares = self.squares.add_product(value, &value.negated());
        let (Ok(sum), Ok(squares)) = (self.sum.subtract(value), squares) else {
            return false;
        };
        (self.sum, self.squares) = (sum, squares);
        value.is_finite() && self.rows.remove_oldest()
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        if self.rows.count <= self.correction {
            return Ok(Datum::Null);
        }
        let count = Numeric::integer(self.rows.count);
        let spread = Numeric::ZERO
            .add_product(&count, &self.squares)?
            .add_product(&self.sum, &self.sum.negated())?;
        if spread <= Numeric::ZERO {
            return Ok(Datum::Numeric(Numeric::ZERO));
        }
        let variance = spread
            .divide(&count.multiply(&Numeric::integer(self.rows.count - self.correction))?)?;
        Ok(Datum::Numeric(if self.takes_root {
            variance.sqrt_at(variance.scale().into())?
        } else {
            variance
        }))
    }
}

/// Sums of floats, and of the products of their deviations from the means.
#[derive(Default)]
struct Sums {
    count: f64,
    x: f64,
    y: f64,
    xx: f64,
    yy: f64,
    xy: f64,
}

impl Sums {
    fn per_row(&self, sum: f64, correction: f64) -> Option<f64> {
        (self.count > correction).then(|| sum / (self.count - correction))
    }
}

struct Moments {
    sums: Sums,
    finish: fn(&Sums) -> Option<f64>,
}

fn moments(finish: fn(&Sums) -> Option<f64>) -> Box<dyn Accumulator> {
    Box::new(Moments {
        sums: Sums::default(),
        finish,
    })
}

impl Accumulator for Moments {
    /// The update of Youngs and Cramer, which loses little precision. Two arguments are `y, x`.
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        let (y, x) = (arguments[0].float(), arguments[arguments.len() - 1].float());
        let sums = &mut self.sums;
        let before = sums.count;
        sums.count += 1.0;
        (sums.x, sums.y) = (float::add(sums.x, x)?, float::add(sums.y, y)?);
        let (dx, dy) = (x * sums.count - sums.x, y * sums.count - sums.y);
        // The first deviation is zero, or NaN for a value that is not finite.
        let pairs = (sums.count * before).max(1.0);
        let share = |product: f64| {
            if arguments.len() == 1 {
                product / pairs
            } else {
                product * (1.0 / pairs)
            }
        };
        sums.xx += share(dx * dx);
        sums.yy += share(dy * dy);
        sums.xy += share(dx * dy);
        for spread in [&mut sums.xx, &mut sums.yy, &mut sums.xy]
            .into_iter()
            .filter(|spread| spread.is_infinite())
        {
            if sums.x.is_finite() && sums.y.is_finite() {
                return Err(float::overflow());
            }
            *spread = f64::NAN;
        }
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        Ok((self.finish)(&self.sums)
            .filter(|_| self.sums.count > 0.0)
            .map_or(Datum::Null, Datum::Float8))
    }
}
