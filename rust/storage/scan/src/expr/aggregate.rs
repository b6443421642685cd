//! Aggregate functions and their result types.

use std::fmt;
use std::sync::Arc;

use aurora_page::DataType;

use serde::{Deserialize, Serialize};

use super::Expr;
use super::bound::BoundExpr;
use super::datum::Kind;

/// An aggregate function, with Polars' semantics. `Len` counts nulls, distinct counts treat null as one value, and all
/// other functions ignore nulls.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum AggregateFunction {
    /// The number of rows.
    Len,
    /// The number of non-null values.
    Count,
    /// The exact sum, or zero if there are no values. A sum of floats is rounded once, at the end.
    Sum,
    /// The smallest value.
    Min,
    /// The largest value. NaN only if all values are NaN.
    Max,
    /// The mean, a float.
    Mean,
    /// The number of distinct values.
    CountDistinct,
    /// The sample variance, a float; null for fewer than two values.
    Variance,
    /// The sample standard deviation.
    StdDev,
    /// The approximate number of distinct values, with a standard error under 2% and 4 KiB per group.
    ApproxDistinct,
    /// An exact quantile, as a float. Keeps all values in memory.
    Quantile(Fraction, Interpolation),
    /// An approximate quantile, with a relative error of at most 1% for any number of values.
    ApproxQuantile(Fraction),
}

/// A fraction from 0 to 1 that selects a quantile.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Fraction(u64);

impl Fraction {
    /// Returns `None` if `share` is outside `0.0..=1.0`.
    pub fn new(share: f64) -> Option<Fraction> {
        (0.0..=1.0)
            .contains(&share)
            .then_some(Fraction(share.to_bits()))
    }

    /// Returns the fraction as a float.
    pub fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

/// How to compute a quantile that falls between two values. The methods are those of Polars.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Interpolation {
    /// The nearer of the two.
    #[default]
    Nearest,
    /// The smaller one.
    Lower,
    /// The larger one.
    Higher,
    /// Halfway between them.
    Midpoint,
    /// Linear interpolation between them.
    Linear,
}

impl Interpolation {
    /// Parses a method's name.
    pub fn from_name(name: &str) -> Option<Interpolation> {
        Some(match name {
            "nearest" => Interpolation::Nearest,
            "lower" => Interpolation::Lower,
            "higher" => Interpolation::Higher,
            "midpoint" => Interpolation::Midpoint,
            "linear" => Interpolation::Linear,
            _ => return None,
        })
    }
}

impl AggregateFunction {
    /// Returns the function's name in expressions.
    pub fn name(self) -> &'static str {
        match self {
            AggregateFunction::Len => "len",
            AggregateFunction::Count => "count",
            AggregateFunction::Sum => "sum",
            AggregateFunction::Min => "min",
            AggregateFunction::Max => "max",
            AggregateFunction::Mean => "mean",
            AggregateFunction::CountDistinct => "n_unique",
            AggregateFunction::Variance => "var",
            AggregateFunction::StdDev => "std",
            AggregateFunction::ApproxDistinct => "approx_n_unique",
            AggregateFunction::Quantile(..) => "quantile",
            AggregateFunction::ApproxQuantile(_) => "approx_quantile",
        }
    }

    /// Whether the function treats booleans as 1 and 0.
    pub(crate) fn accepts_bool(self) -> bool {
        matches!(self, AggregateFunction::Sum | AggregateFunction::Mean)
    }

    /// Returns the result type for an input expression, or `None` if the input type is not supported.
    pub(crate) fn result(self, of: &BoundExpr) -> Option<DataType> {
        let (kind, data_type) = (of.kind(), of.data_type()?);
        let is_number = matches!(kind, Kind::Int | Kind::Decimal { .. } | Kind::Float);
        match self {
            AggregateFunction::Len
            | AggregateFunction::Count
            | AggregateFunction::CountDistinct
            | AggregateFunction::ApproxDistinct => Some(DataType::Int64),
            AggregateFunction::Sum if is_number => kind.data_type(),
            AggregateFunction::Min | AggregateFunction::Max => {
                (kind != Kind::Json).then_some(data_type)
            }
            AggregateFunction::Mean
            | AggregateFunction::Variance
            | AggregateFunction::StdDev
            | AggregateFunction::Quantile(..)
            | AggregateFunction::ApproxQuantile(_) => is_number.then_some(DataType::Float64),
            AggregateFunction::Sum => None,
        }
    }
}

/// A call of an aggregate function.
#[derive(Clone, PartialEq, Debug)]
pub struct Aggregate {
    /// The function.
    pub function: AggregateFunction,
    /// The argument, or `None` to count rows.
    pub of: Option<Expr>,
}

impl Aggregate {
    /// Returns the distinct aggregates that occur in these expressions.
    pub fn all_in<'e>(exprs: impl IntoIterator<Item = &'e Expr>) -> Vec<Arc<Aggregate>> {
        let mut all: Vec<Arc<Aggregate>> = Vec::new();
        for expr in exprs {
            expr.walk(&mut |part| {
                if let Expr::Aggregate(one) = part
                    && !all.iter().any(|known| is_same(known, one))
                {
                    all.push(one.clone());
                }
            });
        }
        all
    }
}

/// Whether two aggregates are the same. Also compares pointers, because one with a NaN constant does not equal itself.
pub(super) fn is_same(a: &Arc<Aggregate>, b: &Arc<Aggregate>) -> bool {
    Arc::ptr_eq(a, b) || a == b
}

impl fmt::Display for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let share = match self.function {
            AggregateFunction::Quantile(share, _) | AggregateFunction::ApproxQuantile(share) => {
                format!(", {}", share.get())
            }
            _ => String::new(),
        };
        match &self.of {
            Some(of) => write!(f, "{}({of}{share})", self.function.name()),
            None => write!(f, "{}()", self.function.name()),
        }
    }
}
