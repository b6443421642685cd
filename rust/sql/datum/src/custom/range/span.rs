//! The set operations on ranges.
//!
//! A bound is a cut between values: `[3` and `3)` are both the cut just before 3, and `(3` and `3]` the one just after it.
//! Lower and upper bounds then have one order, and two spans are adjacent if they share a cut.

use crate::cast::convert::integer;
use crate::chunked;
use crate::error::{Result, SqlState};
use crate::interrupt::spend;
use crate::time::arithmetic::add_days;
use crate::time::calendar::is_finite_date;
use crate::types::Type;
use crate::value::Datum;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Side {
    Before = 1,
    After = 2,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Cut {
    Lowest,
    At(Datum, Side),
    Highest,
}

impl Cut {
    pub fn value(&self) -> Option<&Datum> {
        match self {
            Cut::At(value, _) => Some(value),
            _ => None,
        }
    }

    pub fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Cut::Lowest => out.push(1),
            Cut::At(value, side) => {
                out.push(2);
                value.sort_key(out)?;
                out.push(*side as u8);
            }
            Cut::Highest => out.push(3),
        }
        Ok(())
    }

    /// Among whole numbers and days, the cut after a value is the one before the next.
    fn canonical(self, element: Type) -> Result<Cut> {
        let next = match self {
            Cut::At(Datum::Int(number), Side::After) => integer(number.checked_add(1), element)?,
            Cut::At(Datum::Date(day), Side::After) if is_finite_date(day) => {
                Datum::Date(add_days(day, 1)?)
            }
            _ => return Ok(self),
        };
        Ok(Cut::At(next, Side::Before))
    }
}

/// The values between two cuts. It is never empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Span {
    pub lower: Cut,
    pub upper: Cut,
}

impl Span {
    /// The span between two values, unless it is empty. Null stands for no bound.
    pub fn new(
        range: Type,
        [lower, upper]: [Datum; 2],
        includes: [bool; 2],
    ) -> Result<Option<Span>> {
        if !lower.is_null() && lower > upper {
            return Err(SqlState::DATA_EXCEPTION
                .error("range lower bound must be less than or equal to range upper bound"));
        }
        let cut = |value: Datum, is_after, unbounded| match value {
            Datum::Null => unbounded,
            _ => Cut::At(value, if is_after { Side::After } else { Side::Before }),
        };
        let (lower, upper) = (
            cut(lower, !includes[0], Cut::Lowest),
            cut(upper, includes[1], Cut::Highest),
        );
        if lower >= upper {
            return Ok(None);
        }
        let Some(element) = range.bound_type().filter(|_| !range.is_user_range()) else {
            return Ok(Some(Span { lower, upper }));
        };
        Ok(Span::between(
            &lower.canonical(element)?,
            &upper.canonical(element)?,
        ))
    }

    pub fn between(lower: &Cut, upper: &Cut) -> Option<Span> {
        (lower < upper).then(|| Span {
            lower: lower.clone(),
            upper: upper.clone(),
        })
    }

    pub fn point(value: &Datum) -> Span {
        Span {
            lower: Cut::At(value.clone(), Side::Before),
            upper: Cut::At(value.clone(), Side::After),
        }
    }

    pub fn bounds(&self) -> [Option<&Datum>; 2] {
        [self.lower.value(), self.upper.value()]
    }

    /// Whether each bound is a part of it.
    pub fn includes(&self) -> [bool; 2] {
        [
            matches!(self.lower, Cut::At(_, Side::Before)),
            matches!(self.upper, Cut::At(_, Side::After)),
        ]
    }

    pub fn bytes(&self) -> usize {
        size_of::<Span>() + self.heap_bytes()
    }

    fn heap_bytes(&self) -> usize {
        let bounds = self.bounds().into_iter().flatten();
        bounds.map(Datum::heap_bytes).sum()
    }
}

/// Sorts spans, and joins those that overlap or touch. The other operations take lists in this form.
pub(super) fn union(mut spans: Vec<Span>) -> Result<Vec<Span>> {
    spend(size_of_val(&spans[..]))?;
    spans = chunked::sorted(spans, Span::heap_bytes, Span::cmp)?;
    spans.dedup_by(|next, kept| {
        let joins = next.lower <= kept.upper;
        if joins && next.upper >= kept.upper {
            std::mem::swap(&mut kept.upper, &mut next.upper);
        }
        joins
    });
    Ok(spans)
}

/// The smallest span around all.
pub(crate) fn hull(spans: &[Span]) -> Option<Span> {
    Span::between(&spans.first()?.lower, &spans.last()?.upper)
}

/// The spans that share a value with `other`.
pub(super) fn overlapping<'s>(spans: &'s [Span], other: &Span) -> &'s [Span] {
    let rest = &spans[spans.partition_point(|span| span.upper <= other.lower)..];
    &rest[..rest.partition_point(|span| span.lower < other.upper)]
}

pub(super) fn contains(spans: &[Span], others: &[Span]) -> bool {
    others.iter().all(|other| matches!(overlapping(spans, other), [span] if span.lower <= other.lower && other.upper <= span.upper))
}

pub(super) fn intersection(spans: &[Span], others: &[Span]) -> Vec<Span> {
    let mut common = Vec::new();
    for span in spans {
        for other in overlapping(others, span) {
            common.extend(Span::between(
                Ord::max(&other.lower, &span.lower),
                Ord::min(&span.upper, &other.upper),
            ));
        }
    }
    common
}

pub(super) fn difference(spans: &[Span], others: &[Span]) -> Vec<Span> {
    let mut left = Vec::new();
    for span in spans {
        let mut lower = &span.lower;
        for other in overlapping(others, span) {
            left.extend(Span::between(lower, &other.lower));
            lower = &other.upper;
        }
        left.extend(Span::between(lower, &span.upper));
    }
    left
}
