//! Encodes the groups and rows of a partial result, for spill files and the network. This module does no I/O.
//!
//! ```text
//!   row      one datum per column
//!   group    one datum per grouping key | the state of each aggregate
//!   datum    type tag u8 | the value: 0, 1, 4, 8 or 16 bytes, or length u32 and that many bytes
//!
//!   aggregate                 its state
//!   count                     count u64
//!   integer or decimal sum    sum i128 | count u64
//!   float sum                 sum (see `FloatSum::put`) | count u64
//!   variance                  float sum of the values | float sum of their squares | count u64
//!   minimum, maximum          datum
//!   exact quantile            number of values u32 | each value f64
//!   distinct count            number of integers u32 | each i64 | number of other values u32 | each length u32, bytes
//!   approximate aggregates    length u32 | the sketch, in its library's encoding
//! ```
//! Numbers are little-endian. Only the same release reads this encoding, and it is never part of a volume.
//!
//! Each item comes with a key. A group's key is the big-endian hash of its grouping key, which brings its partial states
//! together. A row's key is a byte string whose bytewise order matches the query's `ORDER BY`.

use std::hash::Hasher;

use aurora_page::{DataType, KeyBuf, Value, encode_part};
use rustc_hash::{FxHashSet, FxHasher};

use crate::aggregate::decode::Reader;
use crate::aggregate::float_sum::FloatSum;
use crate::aggregate::group::value_of;
use crate::aggregate::sketch::{DistinctSketch, SizeSketch};
use crate::aggregate::state::{State, Sums};
use crate::error::ScanError;
use crate::execute::partial::Partial;
use crate::expr::{Datum, put_tagged};

/// Groups are decoded and merged in chunks of this size, which share the allocations of their states.
const DECODED_GROUPS_MAX: usize = 128;

impl Partial {
    /// Whether this result can spill, and its estimated size exceeds `bytes`.
    pub fn is_over(&self, bytes: usize) -> bool {
        self.job.can_spill() && self.bytes() > bytes
    }

    /// Drains this result: calls `with` on the key and the encoding of each group or row.
    ///
    /// # Errors
    /// The first error that `with` returns.
    pub fn drain_encoded<E>(
        &mut self,
        with: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut drained = std::mem::replace(self, Partial::new(self.job.clone()));
        self.counters = drained.counters;
        if self.job.plan().is_grouped() {
            return drained.encode_groups(|_| true, with);
        }
        if let Some((by, limit)) = self.job.top_n() {
            drained.truncate_to_top_n(by, limit);
            // The cutoff of a top-N query stays valid: rows that sort after it can never be in the result.
            self.cutoff = drained.cutoff.take();
        }
        drained.encode_rows(with)
    }

    /// Sizes the group index before these encoded groups are merged. If the key is a single integer with a narrow
    /// range, the index can be an array instead of a hash table.
    pub(crate) fn reserve_for_groups(&mut self, rows: &[&[u8]]) {
        let job = self.job.clone();
        let &[data_type] = job.key_types() else {
            return;
        };
        let number = |row: &&[u8]| match value_of(Reader(row).datum()?, data_type) {
            Ok(Value::Int(number)) => Some(number),
            _ => None,
        };
        if data_type.int_range().is_some() {
            self.groups
                .reserve_for_integers(rows.iter().filter_map(number));
        }
    }

    fn encode_rows<E>(self, mut with: impl FnMut(&[u8], &[u8]) -> Result<(), E>) -> Result<(), E> {
        let by = self.job.order().map_or(&[][..], |order| &order.by);
        let (mut key, mut bytes) = (KeyBuf::new(), Vec::new());
        for row in &self.rows {
            sort_key(row, by, self.job.types(), &mut key);
            encode_row(row, &mut bytes);
            with(&key, &bytes)?;
        }
        Ok(())
    }

    pub(super) fn encode_groups<E>(
        self,
        is_wanted: impl Fn(usize) -> bool,
        mut with: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut states = self.states;
        let mut row = Vec::new();
        for (group, keys) in self.groups.keys.iter().enumerate() {
            if !is_wanted(group) {
                continue;
            }
            row.clear();
            for key in keys.values() {
                // A grouping key is a computed value, so it never refers to overflow pages.
                put_datum(
                    &mut row,
                    &Datum::load(key.as_ref(), 0).unwrap_or(Datum::Null),
                );
            }
            let mut hasher = FxHasher::default();
            hasher.write(&row);
            let hash = hasher.finish().to_be_bytes();
            for state in &mut states {
                state.put(group, &mut row);
            }
            with(&hash, &row)?;
        }
        Ok(())
    }

    /// Merges encoded groups into this result.
    ///
    /// # Errors
    /// The bytes do not encode groups of this plan, or a sum overflows.
    pub fn merge_encoded_groups<'b>(
        &mut self,
        rows: impl IntoIterator<Item = &'b [u8]>,
    ) -> Result<(), ScanError> {
        let job = self.job.clone();
        let mut rows = rows.into_iter().peekable();
        let mut to = Vec::with_capacity(DECODED_GROUPS_MAX);
        while rows.peek().is_some() {
            let (key_types, shapes) = job.group_shape();
            let mut decoded: Vec<State> = shapes.map(|(kind, of)| State::new(kind, of)).collect();
            for state in &mut decoded {
                state.grow(DECODED_GROUPS_MAX.min(rows.size_hint().1.unwrap_or(usize::MAX)));
            }
            to.clear();
            for (index, row) in rows.by_ref().take(DECODED_GROUPS_MAX).enumerate() {
                let mut from = Reader(row);
                to.push(self.read_group(key_types, &mut from)?);
                for state in &mut decoded {
                    state.read(index, &mut from).ok_or_else(corrupt)?;
                }
                if !from.0.is_empty() {
                    return Err(corrupt());
                }
            }
            for (state, more) in self.states.iter_mut().zip(decoded) {
                state.grow(self.groups.len());
                state.merge(more, &to)?;
            }
        }
        Ok(())
    }

    /// Decodes the keys of a group, and finds or creates the group.
    fn read_group(&mut self, types: &[DataType], from: &mut Reader<'_>) -> Result<u32, ScanError> {
        let mut read =
            |data_type: &DataType| value_of(from.datum().ok_or_else(corrupt)?, *data_type);
        let keys = match types {
            [data_type] => match read(data_type)? {
                Value::Int(number) => return Ok(self.groups.of_number(number)),
                key => vec![key],
            },
            _ => types.iter().map(read).collect::<Result<_, _>>()?,
        };
        Ok(self.groups.of(types, keys))
    }
}

fn corrupt() -> ScanError {
    ScanError::Long("cannot decode a group from a spill file".into())
}

/// Encodes a result row for [`decode_row`].
pub fn encode_row(row: &[Value], out: &mut Vec<u8>) {
    out.clear();
    for value in row {
        // The load cannot fail, because a result's long values have already been read from their overflow pages.
        put_datum(out, &Datum::load(value.as_ref(), 0).unwrap_or(Datum::Null));
    }
}

/// Decodes a row whose columns have these types.
///
/// # Errors
/// The bytes do not encode such a row.
pub fn decode_row(
    types: impl IntoIterator<Item = DataType>,
    bytes: &[u8],
) -> Result<Vec<Value>, ScanError> {
    let mut from = Reader(bytes);
    types
        .into_iter()
        .map(|data_type| match from.datum() {
            Some(datum) => value_of(datum, data_type),
            None => Err(corrupt()),
        })
        .collect()
}

/// Writes a sort key for `row` to `out`. Comparing such keys bytewise orders rows as [`crate::sort_rows`] does.
pub fn sort_key(row: &[Value], by: &[(usize, bool)], types: &[DataType], out: &mut KeyBuf) {
    out.clear();
    for (column, descending) in by {
        let value = row[*column].as_ref();
        encode_part(out, types[*column], value, true, *descending);
    }
}

impl State {
    /// Writes the state of a group.
    fn put(&mut self, group: usize, out: &mut Vec<u8>) {
        let number = |out: &mut Vec<u8>, n: u64| out.extend_from_slice(&n.to_le_bytes());
        match self {
            State::Count(counts) => number(out, counts[group]),
            State::Exact(Sums { sums, counts }) => {
                out.extend_from_slice(&sums[group].to_le_bytes());
                number(out, counts[group]);
            }
            State::Float(Sums { sums, counts }) => {
                sums[group].put(out);
                number(out, counts[group]);
            }
            State::MinMax { values, .. } => put_datum(out, &values[group]),
            State::Distinct { numbers, sets, .. } => {
                put_len(out, numbers[group].len());
                numbers[group]
                    .iter()
                    .for_each(|n| out.extend_from_slice(&n.to_le_bytes()));
                put_len(out, sets[group].len());
                sets[group].iter().for_each(|value| put_bytes(out, value));
            }
            State::Moments(Sums { sums, counts }) => {
                sums[group].iter_mut().for_each(|sum| sum.put(out));
                number(out, counts[group]);
            }
            State::Sketch(sketches) => put_bytes(out, &sketches[group].to_bytes()),
            State::AllValues { values, .. } => {
                put_len(out, values[group].len());
                values[group]
                    .iter()
                    .for_each(|v| out.extend_from_slice(&v.to_bits().to_le_bytes()));
            }
            State::Histogram(sketches) => put_bytes(out, &sketches[group].to_bytes()),
        }
    }

    /// Decodes the state of a group that has none yet.
    fn read(&mut self, group: usize, from: &mut Reader<'_>) -> Option<()> {
        match self {
            State::Count(counts) => counts[group] = from.number()?,
            State::Exact(Sums { sums, counts }) => {
                sums[group] = i128::from_le_bytes(from.array()?);
                counts[group] = from.number()?;
            }
            State::Float(Sums { sums, counts }) => {
                sums[group] = FloatSum::read(from)?;
                counts[group] = from.number()?;
            }
            State::MinMax { values, .. } => values[group] = from.datum()?.into_owned(),
            State::Distinct {
                numbers,
                sets,
                bytes,
            } => {
                let read: Option<FxHashSet<i64>> = (0..from.len()?)
                    .map(|_| from.array().map(i64::from_le_bytes))
                    .collect();
                numbers[group] = read?;
                *bytes += numbers[group].len() * 16;
                for _ in 0..from.len()? {
                    let value = from.bytes()?;
                    *bytes += 48 + if value.len() > 32 { value.len() } else { 0 };
                    sets[group].insert(KeyBuf::from_slice(value));
                }
            }
            State::Moments(Sums { sums, counts }) => {
                sums[group] = [FloatSum::read(from)?, FloatSum::read(from)?];
                counts[group] = from.number()?;
            }
            State::Sketch(sketches) => sketches[group] = DistinctSketch::from_bytes(from.bytes()?)?,
            State::AllValues { values, kept } => {
                let read: Option<Vec<f64>> = (0..from.len()?)
                    .map(|_| from.number().map(f64::from_bits))
                    .collect();
                values[group] = read?;
                *kept += values[group].len();
            }
            State::Histogram(sketches) => sketches[group] = SizeSketch::from_bytes(from.bytes()?)?,
        }
        Some(())
    }
}

fn put_len(out: &mut Vec<u8>, len: usize) {
    out.extend_from_slice(&(len as u32).to_le_bytes());
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_len(out, bytes.len());
    out.extend_from_slice(bytes);
}

fn put_datum(out: &mut Vec<u8>, datum: &Datum<'_>) {
    match datum {
        Datum::Null => out.push(0),
        Datum::Bool(v) => out.extend_from_slice(&[1, u8::from(*v)]),
        Datum::Exact(v) => put_tagged(out, 2, &v.to_le_bytes()),
        Datum::Float(v) => put_tagged(out, 3, &v.to_bits().to_le_bytes()),
        Datum::Date(v) => put_tagged(out, 4, &v.to_le_bytes()),
        Datum::Time(v) => put_tagged(out, 5, &v.to_le_bytes()),
        Datum::Timestamp(v) => put_tagged(out, 6, &v.to_le_bytes()),
        Datum::Text(v) => {
            out.push(7);
            put_bytes(out, v.as_bytes());
        }
        Datum::Bytes(v) => {
            out.push(8);
            put_bytes(out, v);
        }
        Datum::Uuid(v) => put_tagged(out, 9, v),
    }
}
