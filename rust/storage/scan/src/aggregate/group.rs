//! Assigns rows to groups by the values of their keys.

use aurora_page::{DataType, KeyBuf, Value, encode_part};
use rustc_hash::FxHashMap;

use crate::aggregate::number_index::IntegerIndex;
use crate::aggregate::state::FILTERED_OUT_GROUP;
use crate::cpu::kernels;
use crate::error::{OverflowFetcher, ScanError};
use crate::eval::row::datum_of;
use crate::eval::vector::{Rows, Values, Vector};
use crate::expr::{Datum, EvalError, Kind};
use crate::plan::BoundPlan;
use crate::view::Lanes;

/// The maximum size of the per-page table that maps combinations of dictionary codes to groups.
const CODES_MAX: usize = 1 << 14;

/// The approximate memory overhead of a group with an encoded key. A single integer key is not encoded.
const GROUP_BYTES: usize = 160;
const GROUP_KEY_BYTES: usize = size_of::<GroupKey>();

/// The keys of a group.
#[derive(Clone, Debug)]
pub(crate) enum GroupKey {
    /// A single integer key, stored without allocation.
    Number(i64),
    Values(Box<[Value]>),
}

impl GroupKey {
    /// Returns the key's values, in the order of the plan's keys.
    pub(crate) fn values(&self) -> impl Iterator<Item = Value> + '_ {
        let (number, values) = match self {
            GroupKey::Number(number) => (Some(Value::Int(*number)), &[][..]),
            GroupKey::Values(values) => (None, &values[..]),
        };
        number.into_iter().chain(values.iter().cloned())
    }

    /// Returns the value of one of the keys.
    pub(crate) fn value(&self, index: usize) -> Value {
        match self {
            GroupKey::Number(number) => Value::Int(*number),
            GroupKey::Values(values) => values[index].clone(),
        }
    }

    fn into_values(self) -> Vec<Value> {
        match self {
            GroupKey::Number(number) => vec![Value::Int(number)],
            GroupKey::Values(values) => values.into(),
        }
    }
}

/// Maps keys to group numbers, which are assigned in order of first appearance.
#[derive(Clone, Default, Debug)]
pub(crate) struct Groups {
    index: FxHashMap<KeyBuf, u32>,
    /// The index for keys that are a single integer.
    numbers: IntegerIndex,
    pub(crate) keys: Vec<GroupKey>,
    key_bytes: usize,
}

impl Groups {
    /// Returns the number of groups.
    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// Whether there are no groups.
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Returns the approximate memory of the keys and indexes, excluding aggregate states.
    pub(crate) fn bytes(&self) -> usize {
        self.key_bytes + self.keys.len() * GROUP_KEY_BYTES + self.numbers.bytes()
    }

    /// Finds or creates the group for a key.
    pub(crate) fn of(&mut self, types: &[DataType], mut keys: Vec<Value>) -> u32 {
        keys.iter_mut().for_each(make_canonical);
        if let [Value::Int(number)] = keys[..] {
            return self.of_number(number);
        }
        let mut encoded = KeyBuf::new();
        for (value, data_type) in keys.iter().zip(types) {
            encode_part(&mut encoded, *data_type, value.as_ref(), true, false);
        }
        if let Some(group) = self.index.get(&encoded) {
            return *group;
        }
        let group = self.keys.len() as u32;
        self.key_bytes += 2 * encoded.len() + GROUP_BYTES;
        self.index.insert(encoded, group);
        self.keys.push(GroupKey::Values(keys.into()));
        group
    }

    /// Finds or creates the group for a key taken from another `Groups`.
    pub(crate) fn of_key(&mut self, types: &[DataType], key: GroupKey) -> u32 {
        match key {
            GroupKey::Number(number) => self.of_number(number),
            GroupKey::Values(_) => self.of(types, key.into_values()),
        }
    }

    /// Sizes the integer index for a merge with `other`.
    pub(crate) fn reserve_for_merge(&mut self, other: &Groups) {
        if let Some((low, high)) = other.numbers.bounds() {
            let key_count = self.keys.len() + other.keys.len();
            self.numbers
                .reserve_range(low.into(), high.into(), key_count);
        }
    }

    /// Sizes the integer index for these keys.
    pub(crate) fn reserve_for_integers(&mut self, numbers: impl Iterator<Item = i64>) {
        let (mut low, mut high, mut key_count) = (i64::MAX, i64::MIN, self.keys.len());
        for number in numbers {
            (low, high, key_count) = (low.min(number), high.max(number), key_count + 1);
        }
        self.numbers
            .reserve_range(low.into(), high.into(), key_count);
    }

    /// Finds or creates the group for a single integer, without encoding it.
    #[inline]
    pub(crate) fn of_number(&mut self, number: i64) -> u32 {
        let next = self.keys.len() as u32;
        let group = self.numbers.get_or(number, next);
        if group == next {
            self.keys.push(GroupKey::Number(number));
        }
        group
    }

    /// Returns the group number of each selected row of a page, creating groups as needed.
    pub(crate) fn of_page(
        &mut self,
        plan: &BoundPlan,
        types: &[DataType],
        rows: &Rows<'_, '_>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Vec<u32>, ScanError> {
        if let Some(groups) = self.by_codes(plan, types, rows, None, &mut *fetch)? {
            return Ok(groups);
        }
        let mut vectors = Vec::with_capacity(plan.keys.len());
        for key in &plan.keys {
            let vector = rows.evaluate(key.root(), &mut *fetch);
            vectors.push(vector.map_err(|error| error.of(key.expr()))?);
        }
        if let [vector] = &vectors[..]
            && let Values::Small { values, .. } = &vector.values
        {
            return self.by_number(plan, types, vector, values);
        }
        (0..rows.positions.len())
            .map(|index| {
                let keys = plan.keys.iter().zip(&vectors).zip(types);
                let keys: Result<Vec<Value>, ScanError> = keys
                    .map(|((key, vector), data_type)| {
                        value_of(vector.datum(index, key.kind()), *data_type)
                    })
                    .collect();
                Ok(self.of(types, keys?))
            })
            .collect()
    }

    fn by_number(
        &mut self,
        plan: &BoundPlan,
        types: &[DataType],
        vector: &Vector,
        values: &[i64],
    ) -> Result<Vec<u32>, ScanError> {
        let is_int = plan.keys[0].kind() == Kind::Int && types[0] == DataType::Int64
            || matches!(types[0], DataType::Int8 | DataType::Int16 | DataType::Int32);
        if is_int
            && vector.nulls.is_none()
            && let Some((min, max)) = types[0].int_range()
            && values.iter().all(|number| (min..=max).contains(number))
        {
            if let Values::Small { low, high, .. } = vector.values {
                self.numbers.reserve_range(low, high, self.keys.len());
                if self.numbers.covers(low, high) {
                    return Ok(values
                        .iter()
                        .map(|number| self.of_number(*number))
                        .collect());
                }
            }
            // Rows arrive in primary key order, so a value often repeats. Reusing the last group saves a hash lookup.
            let mut last = None;
            let of = values.iter().map(|number| match last {
                Some((previous, group)) if previous == *number => group,
                _ => {
                    let group = self.of_number(*number);
                    last = Some((*number, group));
                    group
                }
            });
            return Ok(of.collect());
        }
        let mut groups = Vec::with_capacity(values.len());
        for index in 0..values.len() {
            let datum = vector.datum(index, plan.keys[0].kind());
            groups.push(self.of(types, vec![value_of(datum, types[0])?]));
        }
        Ok(groups)
    }

    /// Assigns groups without hashing each row, if every key is a column with few codes (dictionary codes or one-byte
    /// offsets) in this page. Returns `None` otherwise. Rows that `mask` excludes get [`FILTERED_OUT_GROUP`].
    ///
    /// A row's codes are combined into a mixed-radix number, which indexes a table of groups:
    ///
    /// ```text
    ///   flag has 3 codes and status has 2; one more for null makes the radixes 4 and 3, and a table of 12
    ///   a row with codes (2, 1) uses entry 2 * 3 + 1 = 7; only the first such row decodes and hashes its key
    /// ```
    pub(crate) fn by_codes(
        &mut self,
        plan: &BoundPlan,
        types: &[DataType],
        rows: &Rows<'_, '_>,
        mask: Option<&[u8]>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Option<Vec<u32>>, ScanError> {
        let is_number = |data_type: &DataType| data_type.int_range().is_some();
        let mut combined = vec![0u16; rows.positions.len()];
        let mut combinations = 1;
        for key in &plan.keys {
            let crate::expr::Node::Column(column) = key.root().node else {
                return Ok(None);
            };
            let Some(page_column) = rows.column_map.get(column).copied().flatten() else {
                return Ok(None);
            };
            let view = rows.page.column(page_column);
            let (codes, count) = match (&view.sealed, view.lanes) {
                (_, Some(Lanes::Dictionary { codes, len, .. })) => (codes, len),
                (Some(sealed), None) => match sealed.data {
                    aurora_page::SealedData::VarDictionary { codes, len, .. } => (codes, len),
                    _ => return Ok(None),
                },
                // Leave a single integer key to `by_number`, which first sizes the integer index that all pages share.
                (Some(_), Some(_)) if plan.keys.len() == 1 && is_number(&types[0]) => {
                    return Ok(None);
                }
                (Some(sealed), Some(_)) => match sealed.data {
                    aurora_page::SealedData::Packed { offsets, .. } if offsets.width() <= 1 => {
                        (offsets, 256)
                    }
                    _ => return Ok(None),
                },
                (None, _) => return Ok(None),
            };
            // Reserve one more code for null.
            let radix = count + 1;
            if combinations * radix > CODES_MAX {
                return Ok(None);
            }
            combinations *= radix;
            // Clamp codes, so that a corrupt one cannot index another group's entry or overrun the table.
            let last = count as u16;
            let null = |at: u16| {
                view.nulls
                    .is_some_and(|nulls| nulls[usize::from(at) / 8] >> (at % 8) & 1 == 1)
            };
            match (codes.width(), view.nulls) {
                (0, None) => combined.iter_mut().for_each(|code| *code *= radix as u16),
                (1, None) if mask.is_some() => {
                    kernels::combine_codes(&mut combined, codes.bytes(), radix as u16, last);
                }
                (1, None) => {
                    let bytes = codes.bytes();
                    for (code, at) in combined.iter_mut().zip(rows.positions) {
                        let column_code = bytes.get(usize::from(*at)).copied().unwrap_or(0);
                        *code = *code * radix as u16 + u16::from(column_code).min(last);
                    }
                }
                _ => {
                    for (code, at) in combined.iter_mut().zip(rows.positions) {
                        let column_code = if null(*at) {
                            last
                        } else {
                            codes.get(usize::from(*at)).min(u128::from(last)) as u16
                        };
                        *code = *code * radix as u16 + column_code;
                    }
                }
            }
        }
        const UNKNOWN: u32 = u32::MAX;
        let mut table = vec![UNKNOWN; combinations];
        if let Some(mask) = mask {
            kernels::fill_unselected(&mut combined, mask, combinations as u16);
            table.push(FILTERED_OUT_GROUP);
        }
        let mut groups = vec![0; combined.len()];
        for ((group, code), at) in groups.iter_mut().zip(&combined).zip(rows.positions) {
            let cached_group = &mut table[usize::from(*code)];
            if *cached_group == UNKNOWN {
                let mut keys = Vec::with_capacity(plan.keys.len());
                for (key, data_type) in plan.keys.iter().zip(types) {
                    let row =
                        |column: usize| rows.page.value(usize::from(*at), rows.column_map[column]);
                    let value = datum_of(key.root(), &row, &mut *fetch)?;
                    keys.push(value_of(value, *data_type)?);
                }
                *cached_group = self.of(types, keys);
            }
            *group = *cached_group;
        }
        Ok(Some(groups))
    }
}

/// Normalises NaNs and negative zero. Otherwise the result would depend on which of the equal values was scanned first.
pub(crate) fn make_canonical(value: &mut Value) {
    match value {
        Value::Float64(v) if v.is_nan() => *v = f64::NAN,
        Value::Float64(v) if *v == 0.0 => *v = 0.0,
        Value::Float32(v) if v.is_nan() => *v = f32::NAN,
        Value::Float32(v) if *v == 0.0 => *v = 0.0,
        _ => {}
    }
}

/// Converts an evaluated datum to a value of a column type.
pub(crate) fn value_of(datum: Datum<'_>, data_type: DataType) -> Result<Value, ScanError> {
    datum.into_value(data_type).map_err(eval_error)
}

pub(crate) fn eval_error(source: EvalError) -> ScanError {
    ScanError::Eval {
        expression: "result".into(),
        source,
    }
}
