//! The aggregate state of each group. No state depends on the order of rows or of merges.

use std::cmp::Ordering;

use aurora_page::{DataType, KeyBuf, Value, encode_part};
use rustc_hash::FxHashSet;

use crate::aggregate::float_sum::FloatSum;
use crate::aggregate::group::{eval_error, make_canonical, value_of};
use crate::aggregate::sketch::{DistinctSketch, SizeSketch, quantile};
use crate::cpu::kernels;
use crate::error::ScanError;
use crate::eval::vector::{Values, Vector};
use crate::expr::{
    AggregateFunction, BoundExpr, Datum, EvalError, Kind, nearest_float, pow10_float,
};

/// With at most this many groups, each page is first counted and summed in fixed-size arrays.
pub(crate) const FEW_GROUPS: usize = 64;

/// A dummy group for rows that fail the filter. Usable only with fewer than [`FEW_GROUPS`] real groups.
pub(crate) const FILTERED_OUT_GROUP: u32 = FEW_GROUPS as u32 - 1;

/// The group number of each selected row of a page.
pub(crate) struct PageGroups<'a> {
    of: &'a [u32],
    groups: usize,
    /// The page's row count per group, if there are at most [`FEW_GROUPS`] groups.
    rows: Option<[u32; FEW_GROUPS]>,
}

impl<'a> PageGroups<'a> {
    /// Wraps the rows' group numbers, `of`. `groups` is the total number of groups.
    pub(crate) fn new(of: &'a [u32], groups: usize) -> PageGroups<'a> {
        let rows = (groups <= FEW_GROUPS && of.len() > groups).then(|| count_groups(of, groups));
        PageGroups { of, groups, rows }
    }
}

/// Which state an aggregate needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StateKind {
    Rows,
    Values,
    /// Sum and count.
    Sum,
    MinMax {
        largest: bool,
    },
    Distinct,
    /// Sums of values and of squares.
    Moments,
    /// A sketch for an approximate distinct count.
    Sketch,
    /// All values, for an exact quantile.
    AllValues,
    /// A sketch for an approximate quantile.
    Histogram,
}

impl StateKind {
    pub(crate) fn of(function: AggregateFunction) -> StateKind {
        match function {
            AggregateFunction::Len => StateKind::Rows,
            AggregateFunction::Count => StateKind::Values,
            AggregateFunction::Sum | AggregateFunction::Mean => StateKind::Sum,
            AggregateFunction::Min => StateKind::MinMax { largest: false },
            AggregateFunction::Max => StateKind::MinMax { largest: true },
            AggregateFunction::CountDistinct => StateKind::Distinct,
            AggregateFunction::Variance | AggregateFunction::StdDev => StateKind::Moments,
            AggregateFunction::ApproxDistinct => StateKind::Sketch,
            AggregateFunction::Quantile(..) => StateKind::AllValues,
            AggregateFunction::ApproxQuantile(_) => StateKind::Histogram,
        }
    }
}

/// A sum and the number of its terms, for each group.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sums<T> {
    pub(crate) sums: Vec<T>,
    pub(crate) counts: Vec<u64>,
}

impl<T: Default> Sums<T> {
    fn grow(&mut self, groups: usize) {
        self.sums.resize_with(groups, T::default);
        self.counts.resize(groups, 0);
    }

    /// Adds the sums of `other`. `to` maps its group numbers to those of `self`.
    fn merge(
        &mut self,
        other: Sums<T>,
        to: &[u32],
        add: impl Fn(&mut T, &T) -> Result<(), ScanError>,
    ) -> Result<(), ScanError> {
        for ((group, sum), count) in to.iter().zip(&other.sums).zip(other.counts) {
            add(&mut self.sums[*group as usize], sum)?;
            self.counts[*group as usize] += count;
        }
        Ok(())
    }
}

/// The state of one aggregate for all groups, indexed by group number.
#[derive(Clone, Debug)]
pub(crate) enum State {
    Count(Vec<u64>),
    Exact(Sums<i128>),
    Float(Sums<FloatSum>),
    MinMax {
        largest: bool,
        values: Vec<Datum<'static>>,
    },
    /// The distinct values. Exact numbers that fit in 64 bits always go to `numbers`. All other values are encoded and
    /// stored in `sets`.
    Distinct {
        numbers: Vec<FxHashSet<i64>>,
        sets: Vec<FxHashSet<KeyBuf>>,
        bytes: usize,
    },
    Moments(Sums<[FloatSum; 2]>),
    Sketch(Vec<DistinctSketch>),
    AllValues {
        values: Vec<Vec<f64>>,
        kept: usize,
    },
    Histogram(Vec<SizeSketch>),
}

impl State {
    pub(crate) fn new(kind: StateKind, of: Kind) -> State {
        match kind {
            StateKind::Rows | StateKind::Values => State::Count(Vec::new()),
            StateKind::Sum if of == Kind::Float => State::Float(Sums::default()),
            StateKind::Sum => State::Exact(Sums::default()),
            StateKind::MinMax { largest } => State::MinMax {
                largest,
                values: Vec::new(),
            },
            StateKind::Distinct => State::Distinct {
                numbers: Vec::new(),
                sets: Vec::new(),
                bytes: 0,
            },
            StateKind::Moments => State::Moments(Sums::default()),
            StateKind::Sketch => State::Sketch(Vec::new()),
            StateKind::AllValues => State::AllValues {
                values: Vec::new(),
                kept: 0,
            },
            StateKind::Histogram => State::Histogram(Vec::new()),
        }
    }

    /// Returns `Some(true)` for a maximum, `Some(false)` for a minimum, and `None` for any other state.
    pub(crate) fn is_maximum(&self) -> Option<bool> {
        match self {
            State::MinMax { largest, .. } => Some(*largest),
            _ => None,
        }
    }

    /// Resizes the state to `groups` groups.
    pub(crate) fn grow(&mut self, groups: usize) {
        match self {
            State::Count(counts) => counts.resize(groups, 0),
            State::Exact(sums) => sums.grow(groups),
            State::Float(sums) => sums.grow(groups),
            State::MinMax { values, .. } => values.resize(groups, Datum::Null),
            State::Distinct { numbers, sets, .. } => {
                numbers.resize_with(groups, FxHashSet::default);
                sets.resize_with(groups, FxHashSet::default);
            }
            State::Moments(sums) => sums.grow(groups),
            State::Sketch(sketches) => sketches.resize_with(groups, Default::default),
            State::AllValues { values, .. } => values.resize_with(groups, Vec::new),
            State::Histogram(sketches) => sketches.resize_with(groups, Default::default),
        }
    }

    /// Returns the approximate memory used.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            State::Count(counts) => counts.len() * 8,
            State::Exact(Sums { sums, .. }) => sums.len() * 24,
            State::Float(Sums { sums, .. }) => sums.len() * 600,
            State::MinMax { values, .. } => values.len() * 48,
            State::Distinct { sets, bytes, .. } => sets.len() * 80 + bytes,
            State::Moments(Sums { sums, .. }) => sums.len() * 1200,
            State::Sketch(sketches) => sketches.iter().map(DistinctSketch::bytes).sum(),
            State::AllValues { values, kept } => values.len() * 24 + kept * 8,
            State::Histogram(sketches) => sketches.iter().map(SizeSketch::bytes).sum(),
        }
    }

    /// Adds rows to a `count(*)` state, which needs no column values.
    pub(crate) fn add_rows(&mut self, groups: Option<&PageGroups<'_>>, rows: usize) {
        if let State::Count(counts) = self {
            count_rows(counts, groups, rows);
        }
    }

    /// Adds a vector's nulls to a distinct count, which treats null as one value. Null is encoded as the empty byte
    /// string, which no other value is.
    fn add_nulls(&mut self, vector: &Vector, groups: Option<&PageGroups<'_>>, rows: usize) {
        let nulls = (0..rows).filter(|index| vector.is_null(*index));
        let with_null = nulls.map(|index| groups.map_or(0, |groups| groups.of[index] as usize));
        match self {
            State::Distinct { sets, bytes, .. } => {
                *bytes += 48
                    * with_null
                        .filter(|group| sets[*group].insert(KeyBuf::new()))
                        .count();
            }
            State::Sketch(sketches) => with_null.for_each(|group| sketches[group].add(&[])),
            _ => {}
        }
    }

    /// Accumulates one value per row. Without `groups`, all rows belong to group 0.
    pub(crate) fn add(
        &mut self,
        vector: &Vector,
        input: &BoundExpr,
        groups: Option<&PageGroups<'_>>,
        rows: usize,
    ) -> Result<(), ScanError> {
        let (kind, data_type) = (input.kind(), input.data_type().unwrap_or(DataType::Int64));
        self.add_nulls(vector, groups, rows);
        // Remove the nulls first, so that the vectorized loops apply.
        if let Some((numbers, non_null)) = vector.without_nulls() {
            let pick = |groups: &PageGroups<'_>| {
                non_null
                    .iter()
                    .map(|at| groups.of[usize::from(*at)])
                    .collect()
            };
            let of: Option<Vec<u32>> = groups.map(pick);
            let groups = groups
                .zip(of.as_ref())
                .map(|(all, of)| PageGroups::new(of, all.groups));
            return self.add(&numbers, input, groups.as_ref(), non_null.len());
        }
        let group_of = |index: usize| groups.map_or(0, |groups| groups.of[index] as usize);
        match self {
            State::Count(counts) if vector.nulls.is_none() => count_rows(counts, groups, rows),
            State::Count(counts) => {
                for index in (0..rows).filter(|index| !vector.is_null(*index)) {
                    counts[group_of(index)] += 1;
                }
            }
            State::Exact(Sums { sums, counts }) => add_exact(sums, counts, vector, groups, rows)?,
            State::Float(Sums { sums, counts }) => {
                for index in (0..rows).filter(|index| !vector.is_null(*index)) {
                    if let Datum::Float(value) = vector.datum(index, kind) {
                        sums[group_of(index)].add(value);
                        counts[group_of(index)] += 1;
                    }
                }
            }
            State::MinMax { largest, values } => {
                if let (
                    None,
                    None,
                    Values::Small {
                        values: numbers, ..
                    },
                ) = (groups, &vector.nulls, &vector.values)
                {
                    // Find the page's minimum or maximum among the raw integers, so that only one `Datum` comparison is
                    // needed.
                    let best = if *largest {
                        (0..rows).max_by_key(|index| numbers[*index])
                    } else {
                        (0..rows).min_by_key(|index| numbers[*index])
                    };
                    if let Some(best) = best {
                        let datum = vector.datum(best, kind);
                        if is_better(*largest, &datum, &values[0]) {
                            values[0] = datum.into_owned();
                        }
                    }
                    return Ok(());
                }
                for index in 0..rows {
                    let datum = vector.datum(index, kind);
                    let target = &mut values[group_of(index)];
                    if is_better(*largest, &datum, target) {
                        *target = datum.into_owned();
                    }
                }
            }
            State::Distinct {
                numbers,
                sets,
                bytes,
            } => {
                if let (Values::Small { values, .. }, true) = (
                    &vector.values,
                    matches!(kind, Kind::Int | Kind::Decimal { .. }),
                ) {
                    for index in (0..rows).filter(|index| !vector.is_null(*index)) {
                        let new = numbers[group_of(index)].insert(values[index]);
                        *bytes += if new { 16 } else { 0 };
                    }
                    return Ok(());
                }
                for index in (0..rows).filter(|index| !vector.is_null(*index)) {
                    let datum = vector.datum(index, kind);
                    if let Datum::Exact(number) = datum
                        && let Ok(number) = i64::try_from(number)
                    {
                        let new = numbers[group_of(index)].insert(number);
                        *bytes += if new { 16 } else { 0 };
                        continue;
                    }
                    let encoded = distinct_key(datum, data_type)?;
                    let len = encoded.len();
                    if sets[group_of(index)].insert(encoded) {
                        *bytes += 48 + if len > 32 { len } else { 0 };
                    }
                }
            }
            State::Moments(Sums { sums, counts }) => {
                for (index, value) in floats(vector, kind, rows) {
                    let [first, second] = &mut sums[group_of(index)];
                    let square = value * value;
                    first.add(value);
                    second.add(square);
                    if square.is_finite() {
                        second.add(value.mul_add(value, -square));
                    }
                    counts[group_of(index)] += 1;
                }
            }
            State::Sketch(sketches) => {
                for index in (0..rows).filter(|index| !vector.is_null(*index)) {
                    let encoded = distinct_key(vector.datum(index, kind), data_type)?;
                    sketches[group_of(index)].add(&encoded);
                }
            }
            State::AllValues { values, kept } => {
                for (index, value) in floats(vector, kind, rows) {
                    values[group_of(index)].push(value);
                    *kept += 1;
                }
            }
            State::Histogram(sketches) => {
                for (index, value) in floats(vector, kind, rows) {
                    sketches[group_of(index)].add(value);
                }
            }
        }
        Ok(())
    }

    /// Merges another partial state. `to` maps its group numbers to those of `self`.
    pub(crate) fn merge(&mut self, other: State, to: &[u32]) -> Result<(), ScanError> {
        let target_groups = || to.iter().map(|group| *group as usize);
        match (self, other) {
            (State::Count(counts), State::Count(more)) => {
                target_groups()
                    .zip(more)
                    .for_each(|(at, more)| counts[at] += more);
            }
            (State::Exact(sums), State::Exact(more)) => sums.merge(more, to, |sum, more| {
                *sum = sum.checked_add(*more).ok_or_else(too_large)?;
                Ok(())
            })?,
            (State::Float(sums), State::Float(more)) => sums.merge(more, to, |sum, more| {
                sum.merge(more);
                Ok(())
            })?,
            (State::MinMax { largest, values }, State::MinMax { values: more, .. }) => {
                for (at, more) in target_groups().zip(more) {
                    if is_better(*largest, &more, &values[at]) {
                        values[at] = more;
                    }
                }
            }
            (
                State::Distinct {
                    numbers,
                    sets,
                    bytes,
                },
                State::Distinct {
                    numbers: more_numbers,
                    sets: more,
                    bytes: n,
                },
            ) => {
                for (at, more) in target_groups().zip(more_numbers) {
                    if numbers[at].is_empty() {
                        numbers[at] = more;
                    } else {
                        numbers[at].extend(more);
                    }
                }
                for (at, more) in target_groups().zip(more) {
                    sets[at].extend(more);
                }
                *bytes += n;
            }
            (State::Moments(sums), State::Moments(more)) => sums.merge(more, to, |sum, more| {
                sum[0].merge(&more[0]);
                sum[1].merge(&more[1]);
                Ok(())
            })?,
            (State::Sketch(sketches), State::Sketch(more)) => {
                target_groups()
                    .zip(more)
                    .for_each(|(at, more)| sketches[at].merge(more));
            }
            (
                State::AllValues { values, kept },
                State::AllValues {
                    values: more,
                    kept: n,
                },
            ) => {
                target_groups()
                    .zip(more)
                    .for_each(|(at, more)| values[at].extend(more));
                *kept += n;
            }
            (State::Histogram(sketches), State::Histogram(more)) => {
                target_groups()
                    .zip(more)
                    .for_each(|(at, more)| sketches[at].merge(more));
            }
            _ => unreachable!("parts of one plan have the same states"),
        }
        Ok(())
    }

    /// Returns the value of an aggregate for a group.
    pub(crate) fn value(
        &self,
        group: usize,
        function: AggregateFunction,
        kind: Kind,
        data_type: DataType,
    ) -> Result<Value, ScanError> {
        let scale = kind.scale().unwrap_or(0);
        let mut value = match self {
            State::Count(counts) => Value::Int(counts[group] as i64),
            State::Distinct { numbers, sets, .. } => {
                Value::Int((numbers[group].len() + sets[group].len()) as i64)
            }
            State::Exact(Sums { counts, .. }) | State::Float(Sums { counts, .. })
                if counts[group] == 0 && function == AggregateFunction::Mean =>
            {
                Value::Null
            }
            State::Exact(Sums { sums, counts }) if function == AggregateFunction::Mean => {
                let mean = sums[group] as f64 / counts[group] as f64;
                Value::Float64(mean / pow10_float(scale))
            }
            State::Exact(Sums { sums, .. }) => value_of(Datum::Exact(sums[group]), data_type)?,
            State::Float(Sums { sums, counts }) => {
                let sum = sums[group].value();
                Value::Float64(if function == AggregateFunction::Mean {
                    sum / counts[group] as f64
                } else {
                    sum
                })
            }
            State::MinMax { values, .. } => value_of(values[group].clone(), data_type)?,
            State::Sketch(sketches) => Value::Int(sketches[group].estimate()),
            State::AllValues { values, .. } => match function {
                AggregateFunction::Quantile(share, between) => {
                    quantile(values[group].clone(), share, between)
                        .map_or(Value::Null, Value::Float64)
                }
                _ => Value::Null,
            },
            State::Histogram(sketches) => match function {
                AggregateFunction::ApproxQuantile(share) => sketches[group]
                    .quantile(share)
                    .map_or(Value::Null, Value::Float64),
                _ => Value::Null,
            },
            State::Moments(Sums { counts, .. }) if counts[group] < 2 => Value::Null,
            State::Moments(Sums { sums, counts }) => {
                let variance = variance(&sums[group], counts[group] as f64);
                Value::Float64(if function == AggregateFunction::StdDev {
                    variance.sqrt()
                } else {
                    variance
                })
            }
        };
        // Normalise negative zero and NaN, so that the result does not depend on the order in which pages were scanned.
        make_canonical(&mut value);
        Ok(value)
    }
}

/// Returns the non-null numbers of a vector as floats, with their row indexes.
fn floats<'v>(
    vector: &'v Vector,
    kind: Kind,
    rows: usize,
) -> impl Iterator<Item = (usize, f64)> + 'v {
    let scale = kind.scale().unwrap_or(0);
    let non_null = (0..rows).filter(|index| !vector.is_null(*index));
    non_null.filter_map(move |index| match vector.datum(index, kind) {
        Datum::Float(value) => Some((index, value)),
        Datum::Exact(value) => Some((index, nearest_float(value, scale))),
        _ => None,
    })
}

fn count_rows(counts: &mut [u64], groups: Option<&PageGroups<'_>>, rows: usize) {
    let Some(groups) = groups else {
        counts[0] += rows as u64;
        return;
    };
    match &groups.rows {
        Some(rows) => {
            for (count, rows) in counts.iter_mut().zip(rows) {
                *count += u64::from(*rows);
            }
        }
        None => groups
            .of
            .iter()
            .for_each(|group| counts[*group as usize] += 1),
    }
}

fn too_large() -> ScanError {
    let expected = "a sum of at most 38 digits";
    eval_error(EvalError::out_of_range(expected, "more than 38 digits"))
}

/// Whether the sum of `rows` numbers within these bounds fits in 64 bits. For one page it almost always does.
fn sum_fits_i64((low, high): (i128, i128), rows: usize) -> bool {
    let most = low.unsigned_abs().max(high.unsigned_abs());
    most.saturating_mul(rows as u128) < i64::MAX as u128
}

/// Whether the vector has no nulls and its sum is certain to fit in 64 bits.
pub(crate) fn sum_is_small(vector: &Vector, rows: usize) -> bool {
    let bounds = match vector.values {
        Values::Small { low, high, .. } => Some((low, high)),
        _ => None,
    };
    vector.nulls.is_none() && bounds.is_some_and(|bounds| sum_fits_i64(bounds, rows))
}

/// With at most this many groups, each group is summed in its own vectorized pass. That avoids a store-to-load
/// dependency between consecutive rows.
const SIMD_GROUPS_MAX: usize = 8;

/// With more groups, rows rotate through this many accumulator arrays, so that a row need not wait for the previous
/// row's store.
const ACCUMULATORS: usize = 4;

/// Returns the row count of each group, for at most [`FEW_GROUPS`] groups.
fn count_groups(of: &[u32], groups: usize) -> [u32; FEW_GROUPS] {
    if groups <= SIMD_GROUPS_MAX {
        let mut all = [0; FEW_GROUPS];
        for (group, count) in (0..).zip(&mut all[..groups]) {
            *count = kernels::count_of_group(of, group);
        }
        return all;
    }
    let mut turns = [[0u32; FEW_GROUPS]; ACCUMULATORS];
    let (rows, rest) = of.as_chunks::<ACCUMULATORS>();
    for groups in rows {
        for (counts, group) in turns.iter_mut().zip(groups) {
            counts[*group as usize % FEW_GROUPS] += 1;
        }
    }
    let [mut all, others @ ..] = turns;
    rest.iter()
        .for_each(|group| all[*group as usize % FEW_GROUPS] += 1);
    for (count, more) in others.iter().flat_map(|counts| (0..).zip(counts)) {
        all[count] += more;
    }
    all
}

/// Returns the wrapping sum of each group, for at most [`FEW_GROUPS`] groups.
fn sum_groups(values: &[i64], of: &[u32], groups: usize) -> [i64; FEW_GROUPS] {
    if groups <= SIMD_GROUPS_MAX {
        let mut all = [0; FEW_GROUPS];
        for (group, sum) in (0..).zip(&mut all[..groups]) {
            *sum = kernels::sum_of_group(values, of, group);
        }
        return all;
    }
    let mut turns = [[0i64; FEW_GROUPS]; ACCUMULATORS];
    let ((rows, rest), (of, of_rest)) = (
        values.as_chunks::<ACCUMULATORS>(),
        of.as_chunks::<ACCUMULATORS>(),
    );
    let add = |sums: &mut [i64; FEW_GROUPS], group: u32, value: i64| {
        let sum = &mut sums[group as usize % FEW_GROUPS];
        *sum = sum.wrapping_add(value);
    };
    for (values, groups) in rows.iter().zip(of) {
        for ((sums, group), value) in turns.iter_mut().zip(groups).zip(values) {
            add(sums, *group, *value);
        }
    }
    let [mut all, others @ ..] = turns;
    let rest = rest.iter().zip(of_rest);
    rest.for_each(|(value, group)| add(&mut all, *group, *value));
    for (group, more) in others.iter().flat_map(|sums| (0..).zip(sums)) {
        add(&mut all, group, *more);
    }
    all
}

fn add_exact(
    sums: &mut [i128],
    counts: &mut [u64],
    vector: &Vector,
    groups: Option<&PageGroups<'_>>,
    rows: usize,
) -> Result<(), ScanError> {
    let (values, nulls) = (&vector.values, &vector.nulls);
    match (values, nulls, groups) {
        (Values::Small { values, low, high }, None, None) => {
            let sum = if sum_fits_i64((*low, *high), rows) {
                kernels::sum_of(values).into()
            } else {
                values.iter().map(|value| i128::from(*value)).sum::<i128>()
            };
            sums[0] = sums[0].checked_add(sum).ok_or_else(too_large)?;
            counts[0] += rows as u64;
        }
        (
            Values::Small { values, low, high },
            None,
            Some(PageGroups {
                of,
                rows: Some(own),
                ..
            }),
        ) if sum_fits_i64((*low, *high), rows) => {
            let page = sum_groups(values, of, sums.len());
            for (((sum, count), page), own) in sums.iter_mut().zip(counts).zip(page).zip(own) {
                *sum = sum.wrapping_add(i128::from(page));
                *count += u64::from(*own);
            }
        }
        (Values::Small { values, .. }, None, Some(groups)) => {
            // No overflow check is needed: a table cannot have enough 64-bit values to overflow a 128-bit sum.
            for (value, group) in values.iter().zip(groups.of) {
                let at = *group as usize;
                sums[at] = sums[at].wrapping_add(i128::from(*value));
                counts[at] += 1;
            }
        }
        _ => {
            for index in (0..rows).filter(|index| !vector.is_null(*index)) {
                if let Datum::Exact(value) = vector.datum(index, Kind::Int) {
                    let at = groups.map_or(0, |groups| groups.of[index] as usize);
                    sums[at] = sums[at].checked_add(value).ok_or_else(too_large)?;
                    counts[at] += 1;
                }
            }
        }
    }
    Ok(())
}

/// Encodes a value for distinct counting. A computed number is accepted even if it is out of its type's range.
fn distinct_key(datum: Datum<'_>, data_type: DataType) -> Result<KeyBuf, ScanError> {
    if let Datum::Exact(number) = datum {
        return Ok(KeyBuf::from_slice(&number.to_le_bytes()));
    }
    let mut encoded = KeyBuf::new();
    encode_part(
        &mut encoded,
        data_type,
        value_of(datum, data_type)?.as_ref(),
        false,
        false,
    );
    Ok(encoded)
}

fn is_better(largest: bool, candidate: &Datum<'_>, best: &Datum<'_>) -> bool {
    if candidate.is_null() {
        return false;
    }
    let is_nan = |datum: &Datum<'_>| matches!(datum, Datum::Float(value) if value.is_nan());
    if is_nan(candidate) || is_nan(best) {
        return best.is_null() || !is_nan(candidate);
    }
    let order = candidate.order(best);
    best.is_null()
        || order
            == if largest {
                Ordering::Greater
            } else {
                Ordering::Less
            }
}

/// Returns the sample variance, from the exact sums of the values and of their squares. Uses double-double arithmetic,
/// because the subtraction can cancel most digits.
fn variance([first, second]: &[FloatSum; 2], n: f64) -> f64 {
    let (sum, sum_low) = halves(first);
    let (squares, squares_low) = halves(second);
    if !sum.is_finite() || !squares.is_finite() {
        return f64::NAN;
    }
    // Compute sum^2 / n as sum * mean, which is at most the sum of squares. Squaring the sum could overflow.
    let mean = sum / n;
    let mean_low = ((-mean).mul_add(n, sum) + sum_low) / n;
    let quotient = sum * mean;
    let quotient_low = sum.mul_add(mean, -quotient) + sum * mean_low + sum_low * mean;
    let difference = (squares - quotient) + (squares_low - quotient_low);
    (difference / (n - 1.0)).max(0.0)
}

fn halves(sum: &FloatSum) -> (f64, f64) {
    let high = sum.value();
    if !high.is_finite() {
        return (high, 0.0);
    }
    let mut rest = sum.clone();
    rest.add(-high);
    (high, rest.value())
}
