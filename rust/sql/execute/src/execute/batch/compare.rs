//! Compares vectors, by the order of [`aurora_datum::Datum`].

use std::cmp::Ordering;

use aurora_scan::expr::compare_floats;
use aurora_sql_plan::Comparison;

use super::arithmetic::shifted;
use super::column::{Column, Data, Kind};
use super::vector::Vector;
use crate::execute::expression::Truth;

/// Null where either side is.
pub(super) fn compare(comparison: Comparison, left: &Vector, right: &Vector) -> Vec<Truth> {
    let outcomes = [Ordering::Less, Ordering::Equal, Ordering::Greater]
        .map(|ordering| Some(comparison.holds(ordering)));
    let outcome = |ordering: Ordering| outcomes[(ordering as i8 + 1) as usize];
    let indexes = 0..left.len();
    let mut truths = compare_numbers(left, right, outcome).unwrap_or_else(|| {
        match (&left.column.data, &right.column.data) {
            (Data::Texts(a), Data::Texts(b)) if a.is_like(b) => indexes
                .map(|index| outcome(a.bytes(left.row(index)).cmp(b.bytes(right.row(index)))))
                .collect(),
            _ => indexes
                .map(|index| outcome(left.datum(index).cmp(&right.datum(index))))
                .collect(),
        }
    });
    for (truth, is_null) in truths.iter_mut().zip(Vector::any_nulls([left, right])) {
        *truth = truth.filter(|_| !is_null);
    }
    truths
}

/// `None` unless both are floats, or numbers that sort as their values do.
fn compare_numbers(
    left: &Vector,
    right: &Vector,
    outcome: impl Fn(Ordering) -> Truth,
) -> Option<Vec<Truth>> {
    let ((left_kind, mut a), (right_kind, mut b)) = (left.numbers()?, right.numbers()?);
    match (left_kind, right_kind) {
        (Kind::Decimal(a_scale), Kind::Decimal(b_scale)) => {
            let scale = a_scale.max(b_scale);
            (a, b) = (shifted(a, scale - a_scale)?, shifted(b, scale - b_scale)?);
        }
        (Kind::Float, Kind::Float) => {
            let float = |bits: &i64| f64::from_bits(bits.cast_unsigned());
            let pairs = a.iter().zip(&*b);
            return Some(
                pairs
                    .map(|(a, b)| outcome(compare_floats(float(a), float(b))))
                    .collect(),
            );
        }
        _ if left_kind == right_kind && left_kind.sorts_like(&a) && left_kind.sorts_like(&b) => {}
        _ => return None,
    }
    Some(a.iter().zip(&*b).map(|(a, b)| outcome(a.cmp(b))).collect())
}

/// Compares two rows of one column.
#[inline]
pub(crate) fn compare_within(column: &Column, a: usize, b: usize) -> Ordering {
    match &column.data {
        _ if column.is_null(a) || column.is_null(b) => column.is_null(a).cmp(&column.is_null(b)),
        Data::Numbers(kind, numbers) if kind.sorts_like(&[numbers[a], numbers[b]]) => {
            numbers[a].cmp(&numbers[b])
        }
        Data::Numbers(..) => column.datum(a).cmp(&column.datum(b)),
        Data::Texts(texts) => texts.bytes(a).cmp(texts.bytes(b)),
        Data::Values(values, _) => values[a].cmp(&values[b]),
    }
}

/// Clears `same[i]` unless value `i` of `key` equals row `rows[i]` of `stored`. Null equals null.
pub(crate) fn keep_equal(key: &Vector, stored: &Column, rows: &[u32], same: &mut [bool]) {
    let (own, rows) = (&*key.column, rows.iter().map(|row| *row as usize));
    let has_nulls = !own.nulls.is_empty() || !stored.nulls.is_empty();
    macro_rules! keep {
        (|$own:ident, $row:ident| $is_equal:expr) => {
            for (index, (same, $row)) in same.iter_mut().zip(rows).enumerate() {
                let $own = key.row(index);
                *same &= match has_nulls && (own.is_null($own) || stored.is_null($row)) {
                    true => own.is_null($own) && stored.is_null($row),
                    false => $is_equal,
                };
            }
        };
    }
    match (&own.data, &stored.data) {
        (Data::Numbers(kind, a), Data::Numbers(other, b))
            if kind == other && *kind != Kind::Float =>
        {
            keep!(|at, row| a[at] == b[row]);
        }
        (Data::Texts(a), Data::Texts(b)) if a.is_like(b) => {
            keep!(|at, row| a.bytes(at) == b.bytes(row))
        }
        _ => keep!(|at, row| own.datum(at) == stored.datum(row)),
    }
}
