//! Ordered-set aggregates. Rows arrive sorted, with the direct argument before the sorted value.

use super::collect::gather;
use crate::error::{Result, SqlState};
use crate::function::{Declaration, aggregate};
use crate::value::Datum;

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    aggregate("percentile_cont(float8, T) T for float8 interval", || {
        gather(|_, rows| percentiles(rows, continuous))
    }),
    aggregate(
        "percentile_cont(float8[], T) T[] for float8 interval",
        || gather(|_, rows| percentiles(rows, continuous)),
    ),
    aggregate("percentile_disc(float8, anyelement) anyelement", || {
        gather(|_, rows| percentiles(rows, discrete))
    }),
    aggregate("percentile_disc(float8[], anyelement) anyarray", || {
        gather(|_, rows| percentiles(rows, discrete))
    }),
    aggregate("mode(anyelement) anyelement", || {
        gather(|_, values| {
            // Of equally frequent values, the first wins.
            let longest = values.chunk_by(Datum::eq).rev().max_by_key(|run| run.len());
            Ok(longest.map_or(Datum::Null, |run| run[0].clone()))
        })
    }),
];

fn percentiles(rows: &[Datum], pick: fn(&[[Datum; 2]], f64) -> Result<Datum>) -> Result<Datum> {
    let one = |fraction: &Datum| match fraction.non_null().map(Datum::float) {
        None => Ok(Datum::Null),
        Some(fraction @ 0.0..=1.0) => pick(rows.as_chunks().0, fraction),
        Some(fraction) => Err(SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error(format!(
            "percentile value {fraction} is not between 0 and 1"
        ))),
    };
    match &rows[0] {
        Datum::Array(fractions) => fractions.map(&one),
        fraction => one(fraction),
    }
}

fn discrete(rows: &[[Datum; 2]], fraction: f64) -> Result<Datum> {
    let rank = (fraction * rows.len() as f64).ceil() as usize;
    Ok(rows[rank.saturating_sub(1)][1].clone())
}

fn continuous(rows: &[[Datum; 2]], fraction: f64) -> Result<Datum> {
    let position = fraction * (rows.len() - 1) as f64;
    let (low, high, weight) = (
        &rows[position as usize][1],
        &rows[position.ceil() as usize][1],
        position.fract(),
    );
    match low {
        _ if weight == 0.0 => Ok(low.clone()),
        Datum::Interval(low) => high
            .interval()
            .subtract(*low)?
            .multiply(weight)?
            .add(*low)
            .map(Datum::Interval),
        _ => Ok(Datum::Float8(
            low.float() + weight * (high.float() - low.float()),
        )),
    }
}
