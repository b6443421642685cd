//! What is computed from the rows of a group.

use std::fmt;
use std::sync::Arc;

use aurora_page::DataType;

use serde::{Deserialize, Serialize};

use super::Expr;
use super::bound::BoundExpr;
use super::datum::Kind;

/// What is computed from the rows of a group, as Polars does. Nulls count as rows and as one different value; all else leaves them out.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum AggregateFunction {
    /// Rows.
    Len,
    /// Values that are not null.
    Count,
    /// The sum: exact for integers and decimals; of floats the exact sum, rounded once. Zero without values.
    Sum,
    /// The smallest value.
    Min,
    /// The largest value; NaN only where there is no other.
    Max,
    /// The mean, a float.
    Mean,
    /// Different values.
    CountDistinct,
    /// The sample variance, a float; null for fewer than two values.
    Variance,
    /// Its square root.
    StdDev,
    /// Roughly how many different values: within 2 % two times of three, in 4 KiB a group.
    ApproxDistinct,
    /// The value below which a share of the values lie, a float. Keeps all values.
    Quantile(Share, Interpolation),
    /// The same within 1 % of the value, whatever the number of values.
    ApproxQuantile(Share),
}

/// A number from 0 to 1.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Share(u64);

impl Share {
    /// `None` for what is not from 0 to 1.
    pub fn new(share: f64) -> Option<Share> {
        (0.0..=1.0)
            .contains(&share)
            .then_some(Share(share.to_bits()))
    }

    /// The number.
    pub fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

/// What a quantile is that lies between two values; as in Polars.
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
    /// As far between them as it lies.
    Linear,
}

impl Interpolation {
    /// The one of this name.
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
    /// Its name in expressions.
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

    /// Whether it takes true for 1 and false for 0.
    pub(crate) fn counts_truths(self) -> bool {
        matches!(self, AggregateFunction::Sum | AggregateFunction::Mean)
    }

    /// The type of its result for values of a kind; `None` if it does not take them.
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

/// A function of the values of an expression.
#[derive(Clone, PartialEq, Debug)]
pub struct Aggregate {
    /// The function.
    pub function: AggregateFunction,
    /// Of what; `None` for rows.
    pub of: Option<Expr>,
}

impl Aggregate {
    /// Those in expressions over groups, each once.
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

/// Whether two are one. With a NaN among its constants an aggregate equals nothing, not even itself.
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
