//! How many digits a lowered number can have, before and after the point.

use aurora_datum::Type;
use aurora_page::DECIMAL_PRECISION_MAX;
use aurora_scan::expr::{Arithmetic, Expr, Literal};

/// The digits after the point of a `numeric`. It is `Fixed(0)` for all other types.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Scale {
    Fixed(u8),
    /// In SQL it differs between rows, up to this. The storage layer would give equal values with more zeros.
    Varies(u8),
}

impl Scale {
    pub fn digits(self) -> u8 {
        let (Scale::Fixed(digits) | Scale::Varies(digits)) = self;
        digits
    }

    pub fn combined(self, other: Scale, operator: Arithmetic) -> Option<Scale> {
        let digits = match operator {
            Arithmetic::Mul => self.digits() + other.digits(),
            _ => self.digits().max(other.digits()),
        };
        (digits <= DECIMAL_PRECISION_MAX).then_some(match (self, other) {
            (Scale::Fixed(_), Scale::Fixed(_)) => Scale::Fixed(digits),
            _ => Scale::Varies(digits),
        })
    }

    /// The scale of a value that is one of these.
    fn of_any(values: &[Lowered]) -> Scale {
        let scales = values
            .iter()
            .filter(|value| !value.is_null())
            .map(|value| value.scale);
        let either = |a: Scale, b: Scale| {
            if a == b {
                a
            } else {
                Scale::Varies(a.digits().max(b.digits()))
            }
        };
        scales.reduce(either).unwrap_or(Scale::Fixed(0))
    }
}

#[derive(Clone)]
pub(super) struct Lowered {
    pub expr: Expr,
    pub scale: Scale,
    /// The most digits before the point, if it is an exact number.
    pub whole: u8,
}

impl Lowered {
    /// An expression whose value is one of these.
    pub fn one_of(values: &[Lowered], expr: Expr) -> Lowered {
        let whole = values.iter().map(|value| value.whole).max().unwrap_or(0);
        Lowered {
            expr,
            scale: Scale::of_any(values),
            whole,
        }
    }

    pub fn is_null(&self) -> bool {
        matches!(self.expr, Expr::Literal(Literal::Null))
    }
}

impl From<Expr> for Lowered {
    fn from(expr: Expr) -> Lowered {
        let (scale, whole) = match expr {
            Expr::Literal(Literal::Exact { unscaled, scale }) => {
                let digits = unscaled
                    .unsigned_abs()
                    .checked_ilog10()
                    .map_or(0, |log| log as u8 + 1);
                (scale, digits.saturating_sub(scale))
            }
            Expr::Literal(_) => (0, 0),
            _ => (0, integer_digits(Type::Int8)),
        };
        Lowered {
            expr,
            scale: Scale::Fixed(scale),
            whole,
        }
    }
}

pub(super) fn integer_digits(ty: Type) -> u8 {
    match ty {
        Type::Int2 => 5,
        Type::Int4 => 10,
        _ => 19,
    }
}
