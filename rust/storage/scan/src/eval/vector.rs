//! Vectorized evaluation of expressions on the selected rows of a page.
//!
//! Exact arithmetic is defined on 128 bits with overflow checks. Each integer vector carries bounds, which start from
//! the column's zone map. If the bounds prove that a result fits in 64 bits, an unchecked SIMD loop computes it.
//! Otherwise the rows are evaluated one by one.
//!
//! ```text
//!   price in 100..=900, discount in 0..=10
//!   100 - discount             is in 90..=100
//!   price * (100 - discount)   is in 9000..=90000, so it needs no checks
//! ```

use aurora_page::{DATE_DAYS, DataType, TIMESTAMP_US, ValueRef};

use crate::cpu::kernels;
use crate::error::{OverflowFetcher, ScanError};
use crate::eval::long_results::LongResults;
use crate::eval::row::on_row;
use crate::expr::distance::space_of;
use crate::expr::{
    Arithmetic, Comparison, Datum, Function, Kind, Node, TruncationInterval, Typed, pow10,
};
use crate::infinity::{is_infinite_date, is_infinite_timestamp};
use crate::stack::recurse;
use crate::view::{PageView, number_zone};

/// Values of the selected rows, in their order.
#[derive(Clone, Debug)]
pub(crate) enum Values {
    /// Exact numbers, dates or times that fit in 64 bits. Every non-null value is in `low..=high`.
    Small {
        values: Vec<i64>,
        low: i128,
        high: i128,
    },
    /// Exact numbers of any size.
    Wide(Vec<i128>),
    /// Floats.
    Float(Vec<f64>),
    /// One value for all rows.
    Constant(i128),
    /// Anything else.
    Other(Vec<Datum<'static>>),
}

/// Values and which of them are null.
#[derive(Clone, Debug)]
pub(crate) struct Vector {
    pub(crate) values: Values,
    pub(crate) nulls: Option<Vec<bool>>,
}

/// A page and the sorted positions of its selected rows. `column_map` maps schema columns to the page's columns.
#[derive(Clone, Copy)]
pub(crate) struct Rows<'a, 'p> {
    pub(crate) page: &'a PageView<'p>,
    pub(crate) column_map: &'a [Option<usize>],
    pub(crate) positions: &'a [u16],
    /// Expressions already evaluated on these rows. Aggregates often share subexpressions.
    pub(crate) known: &'a [(&'a Typed, Vector)],
}

/// Floats, and which of them are null.
type Floats = (Vec<f64>, Option<Vec<bool>>);

impl<'a, 'p> Rows<'a, 'p> {
    /// Wraps the selected rows of a page, with no cached expression results.
    pub(crate) fn new(
        page: &'a PageView<'p>,
        column_map: &'a [Option<usize>],
        positions: &'a [u16],
    ) -> Self {
        Rows {
            page,
            column_map,
            positions,
            known: &[],
        }
    }

    /// Evaluates an expression on all selected rows, vectorized if possible.
    pub(crate) fn evaluate(
        &self,
        typed: &Typed,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Vector, ScanError> {
        if let Some(vector) = self.try_vectorized(typed)? {
            return Ok(vector);
        }
        self.evaluate_row_by_row(typed, fetch)
    }

    /// Reads a column's minimum or maximum from its zone map. Requires a sealed (compressed) page with all rows
    /// selected and no nulls.
    pub(crate) fn min_or_max_from_zone_map(&self, typed: &Typed, largest: bool) -> Option<Vector> {
        let Node::Column(column) = typed.node else {
            return None;
        };
        if self.positions.len() != self.page.rows() {
            return None;
        }
        let view = self.page.column((*self.column_map.get(column)?)?);
        if view.sealed.is_none() || view.nulls.is_some() {
            return None;
        }
        let (low, high) = number_zone(&view)?;
        let value = if largest { high } else { low };
        let is_exact_bound = low <= high && low != i128::MIN && high != i128::MAX;
        is_exact_bound.then(|| Vector::small(vec![value as i64], (value, value), None))
    }

    /// Evaluates with vectorized loops. Returns `None` if the rows must be evaluated one by one.
    pub(crate) fn try_vectorized(&self, typed: &Typed) -> Result<Option<Vector>, ScanError> {
        if let Some((_, vector)) = self.known.iter().find(|(known, _)| *known == typed) {
            return Ok(Some(vector.clone()));
        }
        recurse(|| self.try_vectorized_node(typed))
    }

    /// Evaluates both operands of a binary operator, if both can be vectorized.
    fn operands(&self, left: &Typed, right: &Typed) -> Result<Option<(Vector, Vector)>, ScanError> {
        Ok(self.try_vectorized(left)?.zip(self.try_vectorized(right)?))
    }

    fn try_vectorized_node(&self, typed: &Typed) -> Result<Option<Vector>, ScanError> {
        match &typed.node {
            Node::Column(column) => Ok(self.column(*column)),
            Node::Literal(Datum::Exact(v)) => Ok(Some(Vector::constant(*v))),
            Node::Arithmetic(operator @ (Arithmetic::Mod | Arithmetic::FloorDiv), left, right)
                if (left.kind, right.kind) == (Kind::Int, Kind::Int) =>
            {
                let both = self.operands(left, right)?;
                Ok(both.and_then(|(a, b)| divide_by_constant(*operator, a, &b.values)))
            }
            // Vectorize a CASE if every row takes the ELSE branch. This matters for SQL's integer division, which is
            // compiled to a CASE with a branch for negative numbers. Most columns have no negative values.
            Node::Case(branches, Some(otherwise)) if otherwise.kind == typed.kind => {
                for (condition, _) in branches {
                    let Node::Compare(comparison, left, right) = &condition.node else {
                        return Ok(None);
                    };
                    let passes = self.compare(*comparison, left, right)?;
                    if passes.is_none_or(|passes| passes.contains(&1)) {
                        return Ok(None);
                    }
                }
                self.try_vectorized(otherwise)
            }
            Node::Arithmetic(operator, left, right)
                if matches!(typed.kind, Kind::Int | Kind::Decimal { .. })
                    && left.kind.scale().is_some()
                    && right.kind.scale().is_some() =>
            {
                let Some((a, b)) = self.operands(left, right)? else {
                    return Ok(None);
                };
                let both = match operator {
                    Arithmetic::Mul => Some((a, b)),
                    _ => to_common_scale((a, left.kind), (b, right.kind)),
                };
                Ok(both.and_then(|(a, b)| arithmetic_in_64_bits(*operator, a, b)))
            }
            Node::Arithmetic(Arithmetic::Sub, left, right)
                if matches!(
                    (left.kind, right.kind),
                    (Kind::Date, Kind::Date) | (Kind::Timestamp { .. }, Kind::Timestamp { .. })
                ) =>
            {
                let Some((a, b)) = self.operands(left, right)? else {
                    return Ok(None);
                };
                if may_be_infinite(left.kind, &a) || may_be_infinite(left.kind, &b) {
                    return Ok(None);
                }
                Ok(arithmetic_in_64_bits(Arithmetic::Sub, a, b))
            }
            Node::Kernel(kernel, of) => match &of[..] {
                [of] if of.kind != Kind::Text && typed.kind != Kind::Text => {
                    let vector = self.try_vectorized(of)?;
                    Ok(vector.and_then(|vector| self.kernel_vector(kernel, of.kind, vector)))
                }
                _ => Ok(None),
            },
            Node::Call(Function::VectorDistance, of) => Ok(self.distances(of)),
            Node::Truncate(of, every) => {
                let vector = self.try_vectorized(of)?;
                Ok(vector.and_then(|vector| truncate_to_interval(*every, of.kind, vector)))
            }
            Node::Literal(Datum::Date(v)) => Ok(Some(Vector::constant((*v).into()))),
            Node::Literal(Datum::Timestamp(v)) => Ok(Some(Vector::constant((*v).into()))),
            Node::Arithmetic(operator, left, right) if typed.kind == Kind::Float => {
                let (Some(a), Some(b)) = (self.try_as_floats(left)?, self.try_as_floats(right)?)
                else {
                    return Ok(None);
                };
                let apply: fn(f64, f64) -> f64 = match operator {
                    Arithmetic::Add => |a, b| a + b,
                    Arithmetic::Sub => |a, b| a - b,
                    Arithmetic::Mul => |a, b| a * b,
                    _ => return Ok(None),
                };
                let values = a.0.iter().zip(&b.0).map(|(a, b)| apply(*a, *b)).collect();
                Ok(Some(Vector::float((values, union_nulls(a.1, b.1)))))
            }
            Node::Cast(of, None) if typed.kind == Kind::Float && of.kind == Kind::Int => {
                Ok(self.try_as_floats(of)?.map(Vector::float))
            }
            _ => Ok(None),
        }
    }

    /// Compares numbers, dates or times, and returns a byte per row: 1 if true. `None` if the rows must be evaluated
    /// one by one.
    pub(crate) fn compare(
        &self,
        comparison: Comparison,
        left: &Typed,
        right: &Typed,
    ) -> Result<Option<Vec<u8>>, ScanError> {
        let numbers = left.kind.scale().is_some() && right.kind.scale().is_some();
        let times = left.kind == right.kind
            && matches!(left.kind, Kind::Date | Kind::Time | Kind::Timestamp { .. });
        if !numbers && !times {
            return Ok(None);
        }
        let Some((a, b)) = self.operands(left, right)? else {
            return Ok(None);
        };
        let Some((a, b)) = to_common_scale((a, left.kind), (b, right.kind)) else {
            return Ok(None);
        };
        let nulls = union_nulls(a.nulls, b.nulls);
        let mut passes = vec![1; self.positions.len()];
        match (&a.values, &b.values) {
            (Values::Small { values: a, .. }, Values::Small { values: b, .. }) => {
                compare_pairs(comparison, a, b, &mut passes);
            }
            (Values::Small { values, .. }, Values::Constant(constant)) => {
                compare_constant(comparison, values, *constant, &mut passes);
            }
            (Values::Constant(constant), Values::Small { values, .. }) => {
                compare_constant(comparison.mirrored(), values, *constant, &mut passes);
            }
            _ => return Ok(None),
        }
        for (passes, null) in passes.iter_mut().zip(nulls.iter().flatten()) {
            *passes &= u8::from(!null);
        }
        Ok(Some(passes))
    }

    /// The distances of a column's vectors from a constant one, unless one is null or in overflow pages.
    fn distances(&self, arguments: &[Typed]) -> Option<Vector> {
        let nodes = arguments.first_chunk::<3>()?.each_ref().map(|it| &it.node);
        let [
            Node::Column(column),
            Node::Literal(Datum::Bytes(query)),
            Node::Literal(Datum::Exact(space)),
        ] = nodes
        else {
            return None;
        };
        let (space, column) = (space_of(*space)?, *self.column_map.get(*column)?);
        let distances =
            self.positions
                .iter()
                .map(|at| match self.page.value(usize::from(*at), column) {
                    ValueRef::Bytes(stored) => space.distance(stored, query),
                    _ => None,
                });
        Some(Vector::float((distances.collect::<Option<_>>()?, None)))
    }

    fn try_as_floats(&self, typed: &Typed) -> Result<Option<Floats>, ScanError> {
        if let Node::Literal(Datum::Float(v)) = &typed.node {
            return Ok(Some((vec![*v; self.positions.len()], None)));
        }
        let Some(vector) = self.try_vectorized(typed)? else {
            return Ok(None);
        };
        let is_int = typed.kind == Kind::Int;
        let values = match vector.values {
            Values::Float(values) => values,
            Values::Small { values, .. } if is_int => {
                values.into_iter().map(|v| v as f64).collect()
            }
            Values::Constant(v) if is_int => vec![v as f64; self.positions.len()],
            _ => return Ok(None),
        };
        Ok(Some((values, vector.nulls)))
    }

    fn column(&self, column: usize) -> Option<Vector> {
        let view = self.page.column((*self.column_map.get(column)?)?);
        let lanes = view.lanes?;
        let nulls = view.nulls.and_then(|nulls| {
            let is_null = |at: &u16| nulls[usize::from(*at) / 8] >> (at % 8) & 1 == 1;
            self.positions
                .iter()
                .any(is_null)
                .then(|| self.positions.iter().map(is_null).collect())
        });
        let mut values = Vec::new();
        let values = match view.data_type {
            DataType::Float64 => {
                lanes.gather(self.positions, &mut values);
                Values::Float(
                    values
                        .into_iter()
                        .map(|v| f64::from_bits(v as u64))
                        .collect(),
                )
            }
            DataType::Float32 => {
                lanes.gather(self.positions, &mut values);
                Values::Float(
                    values
                        .into_iter()
                        .map(|v| f64::from(f32::from_bits(v as u32)))
                        .collect(),
                )
            }
            DataType::Uuid => return None,
            _ => {
                let (low, high) = number_zone(&view)?;
                if low > high {
                    Values::Small {
                        values: vec![0; self.positions.len()],
                        low: 0,
                        high: 0,
                    }
                } else if low == i128::MIN || high == i128::MAX {
                    Values::Wide(
                        self.positions
                            .iter()
                            .map(|at| lanes.get(usize::from(*at)))
                            .collect(),
                    )
                } else {
                    lanes.gather(self.positions, &mut values);
                    Values::Small { values, low, high }
                }
            }
        };
        Some(Vector { values, nulls })
    }

    fn evaluate_row_by_row(
        &self,
        typed: &Typed,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Vector, ScanError> {
        let results = self.run_kernels([typed]);
        let mut data = Vec::with_capacity(self.positions.len());
        let (mut long_results, mut kept_bytes) = (LongResults::default(), 0);
        for at in self.positions {
            let known = results.at(usize::from(*at));
            let datum = on_row(
                typed,
                self.page,
                self.column_map,
                usize::from(*at),
                &mut *fetch,
                |typed, row| typed.evaluate_with(row, &known).map(Datum::into_owned),
            )?;
            let bytes = match &datum {
                Datum::Text(text) => text.len(),
                Datum::Bytes(bytes) => bytes.len(),
                _ => 0,
            };
            kept_bytes += bytes;
            long_results.add(bytes, kept_bytes)?;
            data.push(datum);
        }
        Ok(Vector::of(typed.kind, data))
    }
}

impl Vector {
    /// Creates a vector of 64-bit values within these bounds.
    fn small(values: Vec<i64>, (low, high): (i128, i128), nulls: Option<Vec<bool>>) -> Vector {
        let values = Values::Small { values, low, high };
        Vector { values, nulls }
    }

    fn float((values, nulls): Floats) -> Vector {
        let values = Values::Float(values);
        Vector { values, nulls }
    }

    /// Creates a vector that has the same number in every row.
    fn constant(number: i128) -> Vector {
        Vector {
            values: Values::Constant(number),
            nulls: None,
        }
    }

    /// For a 64-bit vector with nulls, returns the non-null values and their indexes. `None` for any other vector.
    pub(crate) fn without_nulls(&self) -> Option<(Vector, Vec<u16>)> {
        let (Values::Small { values, low, high }, Some(nulls)) = (&self.values, &self.nulls) else {
            return None;
        };
        let mask: Vec<u8> = nulls.iter().map(|null| u8::from(!null)).collect();
        let mut non_null = Vec::new();
        kernels::positions_of(&mask, &mut non_null);
        let values = non_null.iter().map(|at| values[usize::from(*at)]).collect();
        Some((Vector::small(values, (*low, *high), None), non_null))
    }

    /// Builds a vector from individually evaluated values.
    pub(crate) fn of(kind: Kind, data: Vec<Datum<'static>>) -> Vector {
        let nulls = data
            .iter()
            .any(Datum::is_null)
            .then(|| data.iter().map(Datum::is_null).collect());
        let values = match kind {
            Kind::Int | Kind::Decimal { .. } => Values::Wide(
                data.iter()
                    .map(|datum| if let Datum::Exact(v) = datum { *v } else { 0 })
                    .collect(),
            ),
            Kind::Float => Values::Float(
                data.iter()
                    .map(|datum| if let Datum::Float(v) = datum { *v } else { 0.0 })
                    .collect(),
            ),
            _ => Values::Other(data),
        };
        Vector { values, nulls }
    }

    pub(crate) fn is_null(&self, index: usize) -> bool {
        self.nulls.as_ref().is_some_and(|nulls| nulls[index])
    }

    /// Returns the value at `index` as a datum of type `kind`.
    pub(crate) fn datum(&self, index: usize, kind: Kind) -> Datum<'_> {
        if self.is_null(index) {
            return Datum::Null;
        }
        let number = match &self.values {
            Values::Small { values, .. } => values[index].into(),
            Values::Wide(values) => values[index],
            Values::Constant(value) => *value,
            Values::Float(values) => return Datum::Float(values[index]),
            Values::Other(values) => return values[index].clone(),
        };
        match kind {
            Kind::Bool => Datum::Bool(number != 0),
            Kind::Date => Datum::Date(number as i32),
            Kind::Time => Datum::Time(number as i64),
            Kind::Timestamp { .. } => Datum::Timestamp(number as i64),
            _ => Datum::Exact(number),
        }
    }
}

fn compare_pairs(comparison: Comparison, a: &[i64], b: &[i64], mask: &mut [u8]) {
    match comparison {
        Comparison::Eq => kernels::equal_pairs(mask, a, b, 0),
        Comparison::Ne => kernels::equal_pairs(mask, a, b, 1),
        Comparison::Lt => kernels::less_pairs(mask, a, b, 0),
        Comparison::Ge => kernels::less_pairs(mask, a, b, 1),
        Comparison::Gt => kernels::less_pairs(mask, b, a, 0),
        Comparison::Le => kernels::less_pairs(mask, b, a, 1),
    }
}

/// Deselects the rows that fail a comparison with a constant, which is evaluated as a range test.
pub(crate) fn compare_constant(
    comparison: Comparison,
    values: &[i64],
    constant: i128,
    mask: &mut [u8],
) {
    let (min, max) = (i128::from(i64::MIN), i128::from(i64::MAX));
    let (low, high, negated) = match comparison {
        Comparison::Eq => (constant, constant, false),
        Comparison::Ne => (constant, constant, true),
        Comparison::Lt => (min, constant.saturating_sub(1), false),
        Comparison::Le => (min, constant, false),
        Comparison::Gt => (constant.saturating_add(1), max, false),
        Comparison::Ge => (constant, max, false),
    };
    let (low, high) = (low.max(min), high.min(max));
    if low > high {
        if !negated {
            mask.fill(0);
        }
        return;
    }
    let (start, span) = (low as i64 as u64, (high - low) as u64);
    kernels::within_numbers(mask, values, start, span, u8::from(negated));
}

/// Whether dates or timestamps may have an infinity among them.
fn may_be_infinite(kind: Kind, vector: &Vector) -> bool {
    let is_infinite = |value: i64| match kind {
        Kind::Date => is_infinite_date(value as i32),
        _ => is_infinite_timestamp(value),
    };
    let (least, most): (i128, i128) = match kind {
        Kind::Date => (i32::MIN.into(), i32::MAX.into()),
        _ => (i64::MIN.into(), i64::MAX.into()),
    };
    match &vector.values {
        Values::Small { low, high, .. } if least < *low && *high < most => false,
        Values::Small { values, .. } => values.iter().any(|value| is_infinite(*value)),
        Values::Constant(value) => is_infinite(*value as i64),
        _ => true,
    }
}

/// Unwraps a 64-bit vector into its values and bounds, if the bounds also fit in 64 bits.
fn into_bounded_i64(values: Values) -> Option<(Vec<i64>, i64, i64)> {
    match values {
        Values::Small { values, low, high } => {
            Some((values, i64::try_from(low).ok()?, i64::try_from(high).ok()?))
        }
        _ => None,
    }
}

/// Truncates dates or timestamps to the start of their interval. `None` if the rows must be evaluated one by one.
fn truncate_to_interval(every: TruncationInterval, kind: Kind, vector: Vector) -> Option<Vector> {
    let (mut values, low, high) = into_bounded_i64(vector.values)?;
    let floor = |value| match kind {
        Kind::Date => every.floor_days(value),
        _ => every.floor_us(value),
    };
    let valid_range = match kind {
        Kind::Date => i64::from(*DATE_DAYS.start())..=i64::from(*DATE_DAYS.end()),
        _ => TIMESTAMP_US,
    };
    if !valid_range.contains(&floor(low)) || !valid_range.contains(&floor(high)) {
        return None;
    }
    // Consecutive rows often have the same value, so cache the last result.
    let mut last = (low, floor(low));
    for value in &mut values {
        // Clamp to the bounds, because a null row holds an arbitrary value.
        let of = (*value).clamp(low, high);
        if of != last.0 {
            last = (of, floor(of));
        }
        *value = last.1;
    }
    let bounds = (floor(low).into(), floor(high).into());
    Some(Vector::small(values, bounds, vector.nulls))
}

/// Returns the union of two null masks.
fn union_nulls(a: Option<Vec<bool>>, b: Option<Vec<bool>>) -> Option<Vec<bool>> {
    match (a, b) {
        (Some(a), Some(b)) => Some(a.iter().zip(&b).map(|(a, b)| *a || *b).collect()),
        (nulls, None) | (None, nulls) => nulls,
    }
}

/// Increases the scale by `by` digits. `None` if the result might not fit in 64 bits.
fn increase_scale(vector: Vector, by: u8) -> Option<Vector> {
    if by == 0 {
        return Some(vector);
    }
    let power = Vector::constant(pow10(by)?);
    arithmetic_in_64_bits(Arithmetic::Mul, vector, power)
}

/// Rescales two decimal vectors to the larger of their scales. Returns `None` if a result might not fit in 64 bits.
fn to_common_scale((a, s): (Vector, Kind), (b, t): (Vector, Kind)) -> Option<(Vector, Vector)> {
    let (s, t) = (s.scale().unwrap_or(0), t.scale().unwrap_or(0));
    let scale = s.max(t);
    increase_scale(a, scale - s).zip(increase_scale(b, scale - t))
}

/// Adds, subtracts or multiplies exact numbers if the bounds prove that every result fits in 64 bits. Otherwise returns
/// `None`, and the caller uses checked 128-bit arithmetic row by row. Null rows hold arbitrary values, which may wrap
/// harmlessly.
fn arithmetic_in_64_bits(operator: Arithmetic, a: Vector, b: Vector) -> Option<Vector> {
    let (a_bounds, b_bounds) = (bounds(&a.values)?, bounds(&b.values)?);
    let result_bounds = |apply: fn(i128, i128) -> Option<i128>| {
        let mut all = Vec::with_capacity(4);
        for a in [a_bounds.0, a_bounds.1] {
            for b in [b_bounds.0, b_bounds.1] {
                all.push(apply(a, b)?);
            }
        }
        Some((*all.iter().min()?, *all.iter().max()?))
    };
    type Operation = fn(i64, i64) -> i64;
    let (apply, (low, high)): (Operation, _) = match operator {
        Arithmetic::Add => (i64::wrapping_add, result_bounds(i128::checked_add)?),
        Arithmetic::Sub => (i64::wrapping_sub, result_bounds(i128::checked_sub)?),
        Arithmetic::Mul => (i64::wrapping_mul, result_bounds(i128::checked_mul)?),
        _ => return None,
    };
    let fits = |n: i128| i64::try_from(n).is_ok();
    if !fits(low) || !fits(high) {
        return None;
    }
    let nulls = union_nulls(a.nulls, b.nulls);
    let fits_u32 = |bounds: (i128, i128)| bounds.0 >= 0 && bounds.1 <= u32::MAX.into();
    // A null row's value may be outside the bounds, but its product is never used.
    let both_fit_u32 = fits_u32(a_bounds) && fits_u32(b_bounds);
    let values = match (a.values, b.values) {
        (Values::Constant(a), Values::Constant(b)) => {
            let value = apply(a as i64, b as i64).into();
            return Some(Vector {
                values: Values::Constant(value),
                nulls,
            });
        }
        (Values::Small { mut values, .. }, Values::Constant(b)) => {
            let b = b as i64;
            match operator {
                Arithmetic::Add => kernels::add_constant(&mut values, b),
                Arithmetic::Sub => kernels::add_constant(&mut values, b.wrapping_neg()),
                _ => kernels::multiply_constant(&mut values, b),
            }
            values
        }
        (Values::Constant(a), Values::Small { mut values, .. }) => {
            let a = a as i64;
            match operator {
                Arithmetic::Add => kernels::add_constant(&mut values, a),
                Arithmetic::Sub => kernels::subtract_from(&mut values, a),
                _ => kernels::multiply_constant(&mut values, a),
            }
            values
        }
        (Values::Small { mut values, .. }, Values::Small { values: other, .. }) => {
            match operator {
                Arithmetic::Add => kernels::add_pairs(&mut values, &other),
                Arithmetic::Sub => kernels::subtract_pairs(&mut values, &other),
                _ if both_fit_u32 => kernels::multiply_low_pairs(&mut values, &other),
                _ => kernels::multiply_pairs(&mut values, &other),
            }
            values
        }
        _ => return None,
    };
    Some(Vector::small(values, (low, high), nulls))
}

/// Divides 64-bit integers by a positive constant, and returns the quotients or remainders. Returns `None` for any
/// other operands.
fn divide_by_constant(operator: Arithmetic, dividend: Vector, divisor: &Values) -> Option<Vector> {
    let (
        Values::Small {
            mut values,
            low,
            high,
        },
        &Values::Constant(wide @ 1..),
    ) = (dividend.values, divisor)
    else {
        return None;
    };
    let divisor = i64::try_from(wide).ok()?;
    let (low, high) = if operator == Arithmetic::Mod {
        values
            .iter_mut()
            .for_each(|value| *value = value.rem_euclid(divisor));
        (0, wide - 1)
    } else {
        values
            .iter_mut()
            .for_each(|value| *value = value.div_euclid(divisor));
        (low.div_euclid(wide), high.div_euclid(wide))
    };
    Some(Vector::small(values, (low, high), dividend.nulls))
}

fn bounds(values: &Values) -> Option<(i128, i128)> {
    match values {
        Values::Small { low, high, .. } => Some((*low, *high)),
        Values::Constant(v) => i64::try_from(*v).ok().map(|_| (*v, *v)),
        _ => None,
    }
}
