//! Computes the encoded keys between which a search reads.

use std::ops::Bound::{Excluded, Included, Unbounded};

use aurora_datum::mysql_dates::{date_floor, datetime_floor, is_partial_date, is_partial_datetime};
use aurora_datum::{Coercion, Datum, Modifier, Result, apply_modifier};
use aurora_engine::{Attempt, RangeSpec, RowView, Table};
use aurora_page::{DataType, KEY_BYTES_MAX, KeyBuf, Value, ValueRef, encode_part, prefix_end};
use aurora_sql_catalog::error::is_data_exception;
use aurora_sql_catalog::{SqlTable, TextPart, key_value};

use smallvec::{SmallVec, smallvec};

use crate::plan::{Comparison, Expr, Range, Reordered, Restriction, Search};

/// Lists on several parts of a key are combined up to this many keys. Beyond that, the later lists only filter.
const COMBINATIONS_MAX: usize = 1 << 14;
/// The bytes that end an encoded text.
const TERMINATOR_BYTES: usize = 2;

/// The keys from `low` up to, but without, `high`.
#[derive(Clone)]
pub struct Interval {
    pub low: KeyBuf,
    pub high: Option<KeyBuf>,
    /// Whether `low` is a whole primary key, and the only one within it.
    pub is_key: bool,
}

pub type Intervals = SmallVec<[Interval; 1]>;

/// Computes an expression of a search.
pub type Compute<'c, 'e> = dyn FnMut(&'e Expr) -> Result<Datum> + 'c;

type Keys = SmallVec<[KeyBuf; 1]>;

impl Interval {
    #[inline]
    fn with_expected_rows(prefix: KeyBuf) -> Interval {
        Interval {
            high: prefix_end(&prefix),
            low: prefix,
            is_key: false,
        }
    }

    /// The interval of a whole primary key.
    #[inline]
    pub fn of_key(key: KeyBuf) -> Interval {
        Interval {
            is_key: true,
            ..Interval::with_expected_rows(key)
        }
    }

    fn is_empty(&self) -> bool {
        self.high.as_ref().is_some_and(|high| *high <= self.low)
    }

    fn contains(&self, key: &KeyBuf) -> bool {
        self.low <= *key && self.high.as_ref().is_none_or(|high| key < high)
    }

    fn narrow(&mut self, to: Interval) {
        if to.low > self.low {
            self.low = to.low;
        }
        self.high = self.high.take().into_iter().chain(to.high).min();
    }

    /// The keys that it shares with another, if it has any.
    pub fn within(&self, other: &Interval) -> Option<Interval> {
        let mut shared = self.clone();
        shared.narrow(other.clone());
        (!shared.is_empty()).then_some(shared)
    }

    /// The keys that a scan reads after those of another interval, if it has any.
    pub fn beyond(&self, other: &Interval, reverse: bool) -> Option<Interval> {
        let (low, high) = match reverse {
            true => (KeyBuf::new(), Some(other.low.clone())),
            false => (other.high.clone()?, None),
        };
        self.within(&Interval {
            low,
            high,
            is_key: false,
        })
    }

    #[inline]
    pub fn range(&self, reverse: bool) -> RangeSpec {
        RangeSpec {
            low: match self.low.is_empty() {
                true => Unbounded,
                false => Included(self.low.clone()),
            },
            high: self.high.clone().map_or(Unbounded, Excluded),
            reverse,
            limit: None,
        }
    }
}

/// Intervals that cover the ranges of a search. They ascend, and do not overlap.
pub fn intervals<'e>(
    table: &SqlTable,
    search: &'e Search,
    compute: &mut Compute<'_, 'e>,
) -> Result<Intervals> {
    let (tree, mut all) = (Tree::of(table, search), Intervals::new());
    for range in &search.ranges {
        tree.add(range, compute, &mut all)?;
    }
    if all.len() > 1 {
        all.sort_unstable_by(|a, b| a.low.cmp(&b.low));
        all.dedup_by(|next, last| {
            let touches = last.high.as_ref().is_none_or(|high| next.low <= *high);
            if touches {
                last.is_key &= next.is_key && next.low == last.low;
                last.high = last
                    .high
                    .take()
                    .zip(next.high.take())
                    .map(|(a, b)| a.max(b));
            }
            touches
        });
    }
    Ok(all)
}

/// The primary key whose parts have these values, if a row can have it.
pub fn whole_key<'v>(table: &Table, values: impl Iterator<Item = &'v Datum>) -> Option<KeyBuf> {
    let mut key = KeyBuf::new();
    for (place, value) in values.enumerate() {
        push_equal(table, place, value, &mut key)?;
    }
    (key.len() <= KEY_BYTES_MAX).then_some(key)
}

/// Appends the part at a place of a tree's key.
#[inline]
fn push_part(tree: &Table, place: usize, value: ValueRef<'_>, key: &mut KeyBuf) {
    let part = tree.schema.key()[place];
    let column = tree.schema.key_column(part);
    encode_part(
        key,
        column.data_type,
        value,
        column.nullable,
        part.descending,
    );
}

/// As [`push_part`], but `None` if no key can have the value in that part.
#[inline]
fn push_checked(tree: &Table, place: usize, value: &Value, key: &mut KeyBuf) -> Option<()> {
    let column = tree.schema.key_column(tree.schema.key()[place]);
    (column.accepts(value.as_ref())).then(|| push_part(tree, place, value.as_ref(), key))
}

/// As [`push_checked`], for the stored value that equals a SQL value.
#[inline]
fn push_equal(tree: &Table, place: usize, value: &Datum, key: &mut KeyBuf) -> Option<()> {
    let column = tree.schema.key_column(tree.schema.key()[place]);
    push_checked(tree, place, &key_value(column.data_type, value)?, key)
}

/// The keys that have the same values as an entry in all parts before a reordered one.
pub fn group_of(
    table: &SqlTable,
    (search, part): (&Search, Reordered),
    entry: &RowView,
) -> Attempt<Interval> {
    let (tree, mut prefix) = (search.tree(table), KeyBuf::new());
    for (place, key) in tree.schema.key()[..part.place].iter().enumerate() {
        push_part(tree, place, entry.value(key.column.into())?, &mut prefix);
    }
    Ok(Interval::with_expected_rows(prefix))
}

/// Cuts a group where the value of its reordered part changes. The pieces are in the order of a forward scan.
pub fn pieces_of(
    table: &SqlTable,
    (search, part): (&Search, Reordered),
    group: &Interval,
) -> Vec<Interval> {
    let (tree, place) = (Tree::of(table, search), part.place);
    let equal_to = |value: Value| Some(Limit(Comparison::Eq, tree.encoded(place, &value)?));
    let mut pieces: Vec<Limit> = match part.labels {
        Some(of) => Vec::from_iter(
            of.texts()
                .filter_map(|label| equal_to(Value::Text(label.clone()))),
        ),
        None => Vec::from_iter(tree.not_null(place)),
    };
    let nulls_at = if part.moves_nulls { pieces.len() } else { 0 };
    pieces.splice(nulls_at..nulls_at, equal_to(Value::Null));
    if tree.descends(place) {
        pieces.reverse();
    }
    let pieces = pieces.iter().filter_map(|piece| piece.after(&group.low));
    pieces.filter_map(|piece| piece.within(group)).collect()
}

/// A value that cannot be computed restricts nothing. A CASE or another condition may guard it, and else the scan
/// raises the error when it tests a row.
pub(crate) fn unless_invalid<T>(computed: Result<T>) -> Result<Option<T>> {
    match computed {
        Err(error) if is_data_exception(&error) => Ok(None),
        computed => computed.map(Some),
    }
}

fn joined(prefix: &[u8], next: &[u8]) -> KeyBuf {
    let mut key = KeyBuf::from_slice(prefix);
    key.extend_from_slice(next);
    key
}

/// The tree that a search reads.
struct Tree<'t> {
    search: &'t Search,
    tree: &'t Table,
}

impl<'t> Tree<'t> {
    fn of(table: &'t SqlTable, search: &'t Search) -> Tree<'t> {
        Tree {
            search,
            tree: search.tree(table),
        }
    }

    fn descends(&self, place: usize) -> bool {
        self.tree.schema.key()[place].descending
    }

    fn data_type(&self, place: usize) -> DataType {
        let schema = &self.tree.schema;
        schema.key_column(schema.key()[place]).data_type
    }

    fn text_part(&self, place: usize) -> Option<TextPart> {
        TextPart::of(self.search.index.as_ref()?.parts().nth(place)?.0)
    }

    /// `None` if no key can have the value in that part.
    fn encoded(&self, place: usize, value: &Value) -> Option<KeyBuf> {
        let mut key = KeyBuf::new();
        push_checked(self.tree, place, value, &mut key).map(|()| key)
    }

    fn equal_to(&self, place: usize, value: &Datum) -> Option<KeyBuf> {
        let mut key = KeyBuf::new();
        push_equal(self.tree, place, value, &mut key).map(|()| key)
    }

    fn add<'e>(
        &self,
        range: &'e Range,
        compute: &mut Compute<'_, 'e>,
        all: &mut Intervals,
    ) -> Result<()> {
        let mut prefixes: Keys = smallvec![KeyBuf::new()];
        for (place, point) in range.points.iter().enumerate() {
            let Some(mut values) = unless_invalid(self.values(place, point, compute))? else {
                all.extend(prefixes.into_iter().map(Interval::with_expected_rows));
                return Ok(());
            };
            for (_, filter) in range.filters.iter().filter(|(own, _)| *own == place) {
                unless_invalid(self.retain(place, filter, compute, &mut values))?;
            }
            match (&values[..], prefixes.len()) {
                ([], _) => return Ok(()),
                ([only], _) => prefixes
                    .iter_mut()
                    .for_each(|key| key.extend_from_slice(only)),
                (_, count @ 2..) if count * values.len() > COMBINATIONS_MAX => {
                    all.extend(prefixes.into_iter().map(Interval::with_expected_rows));
                    return Ok(());
                }
                _ => {
                    let values = &values;
                    let longer = |key: KeyBuf| values.iter().map(move |value| joined(&key, value));
                    prefixes = prefixes.into_iter().flat_map(longer).collect();
                }
            }
        }
        let (place, mut limits) = (range.points.len(), SmallVec::<[Limit; 4]>::new());
        for bound in &range.bounds {
            if unless_invalid(self.add_limits(place, bound, compute, &mut limits))? == Some(false) {
                return Ok(());
            }
        }
        let is_key = self.search.index.is_none() && place == self.tree.schema.key().len();
        // A key that is too long to encode was too long to store.
        for prefix in prefixes.iter().filter(|key| key.len() <= KEY_BYTES_MAX) {
            let mut interval = Interval::with_expected_rows(prefix.clone());
            let narrow = |limit: &Limit| limit.after(prefix).map(|to| interval.narrow(to));
            if limits.iter().try_for_each(narrow).is_some() && !interval.is_empty() {
                all.push(Interval { is_key, ..interval });
            }
        }
        Ok(())
    }

    /// Drops the encoded values of a part that do not meet a restriction.
    fn retain<'e>(
        &self,
        place: usize,
        filter: &'e Restriction,
        compute: &mut Compute<'_, 'e>,
        values: &mut Keys,
    ) -> Result<()> {
        if filter.is_single() || matches!(filter, Restriction::Any(_)) {
            let allowed = self.values(place, filter, compute)?;
            values.retain(|value| allowed.binary_search(value).is_ok());
            return Ok(());
        }
        let mut limits = SmallVec::new();
        if !self.add_limits(place, filter, compute, &mut limits)? {
            values.clear();
        }
        for limit in limits {
            let allowed = limit.after(&[]);
            values.retain(|value| {
                allowed
                    .as_ref()
                    .is_some_and(|allowed| allowed.contains(value))
            });
        }
        Ok(())
    }

    /// The encoded values that a point leaves for its part, in ascending order.
    fn values<'e>(
        &self,
        place: usize,
        point: &'e Restriction,
        compute: &mut Compute<'_, 'e>,
    ) -> Result<Keys> {
        let mut keys = Keys::new();
        match point {
            Restriction::Compare(_, value) => keys.extend(self.equal_to(place, &compute(value)?)),
            Restriction::Same(value) => keys.extend(match compute(value)? {
                Datum::Null => self.encoded(place, &Value::Null),
                value => self.equal_to(place, &value),
            }),
            Restriction::Any(array) => {
                let array = compute(array)?;
                keys.extend(
                    items(&array)
                        .iter()
                        .filter_map(|item| self.equal_to(place, item)),
                );
            }
            Restriction::Whole(texts) => {
                let (texts, part) = (compute(texts)?, self.text_part(place));
                for text in items(&texts) {
                    let values = part.into_iter().flat_map(|part| entries_of(part, text));
                    keys.extend(values.filter_map(|value| self.encoded(place, &value)));
                }
            }
            Restriction::NotNull | Restriction::StartsWith(_) => {
                unreachable!("a bound is no point")
            }
        }
        if keys.len() > 1 {
            keys.sort_unstable();
            keys.dedup();
        }
        Ok(keys)
    }

    fn limit(&self, place: usize, comparison: Comparison, bytes: KeyBuf) -> Limit {
        match self.descends(place) {
            true => Limit(comparison.mirrored(), bytes),
            false => Limit(comparison, bytes),
        }
    }

    /// Null is the smallest stored value. `None` if the part has no nulls.
    fn not_null(&self, place: usize) -> Option<Limit> {
        Some(self.limit(place, Comparison::Gt, self.encoded(place, &Value::Null)?))
    }

    /// Returns false if no value meets the bound.
    fn add_limits<'e>(
        &self,
        place: usize,
        bound: &'e Restriction,
        compute: &mut Compute<'_, 'e>,
        limits: &mut SmallVec<[Limit; 4]>,
    ) -> Result<bool> {
        limits.extend(self.not_null(place));
        match bound {
            Restriction::Compare(comparison, value) => {
                let (comparison, value) = in_stored_order(*comparison, compute(value)?);
                let stored = self.data_type(place);
                if let Some(bytes) = self.equal_to(place, &value) {
                    limits.push(self.limit(place, comparison, bytes));
                } else if let Some(bytes) =
                    rounded(stored, &value).and_then(|near| self.equal_to(place, &near))
                {
                    // No stored value lies between the two.
                    let is_low = matches!(comparison, Comparison::Gt | Comparison::Ge);
                    limits.push(self.limit(
                        place,
                        if is_low {
                            Comparison::Ge
                        } else {
                            Comparison::Le
                        },
                        bytes,
                    ));
                } else {
                    return Ok(may_hold(stored, comparison, &value));
                }
            }
            Restriction::StartsWith(text) => {
                let text = compute(text)?;
                let Some(text) = text_of(&text) else {
                    return Ok(false);
                };
                let start = match self.text_part(place) {
                    Some(part) => entry_start(part, text),
                    None => Value::Text(text.to_owned()),
                };
                if let Some(mut bytes) = self.encoded(place, &start) {
                    bytes.truncate(bytes.len() - TERMINATOR_BYTES);
                    limits.push(Limit(Comparison::Eq, bytes));
                }
            }
            _ => {}
        }
        Ok(true)
    }
}

/// How the bytes after a prefix compare with these. Bytes that begin with them count as equal.
struct Limit(Comparison, KeyBuf);

impl Limit {
    /// `None` if no key can meet it.
    fn after(&self, prefix: &[u8]) -> Option<Interval> {
        let Interval { low, high, is_key } = Interval::with_expected_rows(joined(prefix, &self.1));
        let (low, high) = match self.0 {
            Comparison::Eq => (low, high),
            Comparison::Ne => (KeyBuf::new(), None),
            Comparison::Lt => (KeyBuf::new(), Some(low)),
            Comparison::Le => (KeyBuf::new(), high),
            Comparison::Gt => (high?, None),
            Comparison::Ge => (low, None),
        };
        Some(Interval { low, high, is_key })
    }
}

/// The same bound without a partial date, whose key is out of order. `>= '2020-05-00'` becomes `> '2020-04-30'`.
#[inline]
fn in_stored_order(comparison: Comparison, value: Datum) -> (Comparison, Datum) {
    let floor = match &value {
        Datum::Date(days) if is_partial_date(*days) => Datum::Date(date_floor(*days)),
        Datum::Timestamp(us) if is_partial_datetime(*us) => Datum::Timestamp(datetime_floor(*us)),
        _ => return (comparison, value),
    };
    match comparison {
        Comparison::Gt | Comparison::Ge => (Comparison::Gt, floor),
        Comparison::Lt | Comparison::Le => (Comparison::Le, floor),
        Comparison::Eq | Comparison::Ne => (comparison, value),
    }
}

/// A number with the digits that a decimal or a `real` column has.
fn rounded(stored: DataType, value: &Datum) -> Option<Datum> {
    if let (DataType::Float32, Datum::Float8(wide)) = (stored, value) {
        return Some(Datum::Float4(*wide as f32));
    }
    let (DataType::Decimal { precision, scale }, Datum::Numeric(_)) = (stored, value) else {
        return None;
    };
    let (precision, scale) = (precision.into(), scale.into());
    apply_modifier(
        value.clone(),
        Modifier::Numeric { precision, scale },
        Coercion::Explicit,
    )
    .ok()
}

/// Whether a stored value may compare so with a value that its type cannot hold.
fn may_hold(stored: DataType, comparison: Comparison, value: &Datum) -> bool {
    match (value, stored.int_range()) {
        (Datum::Null, _) => false,
        (Datum::Int(value), Some((least, _))) => comparison.holds(least.cmp(value)),
        _ => true,
    }
}

/// The elements of an array, or else the value itself.
fn items(value: &Datum) -> &[Datum] {
    match value {
        Datum::Array(array) => array.items(),
        value => std::slice::from_ref(value),
    }
}

fn text_of(value: &Datum) -> Option<&str> {
    match value {
        Datum::Text(text) => Some(text),
        Datum::Char(text) => Some(text.trim_end_matches(' ')),
        _ => None,
    }
}

fn first_chars(part: TextPart, text: &str) -> &str {
    let end = part.chars.and_then(|count| text.char_indices().nth(count));
    end.map_or(text, |(end, _)| &text[..end])
}

/// What a part may hold for the texts that equal this one.
fn entries_of(part: TextPart, value: &Datum) -> Vec<Value> {
    match (value, text_of(value), part.order) {
        (Datum::Bytes(bytes), ..) => vec![Value::Bytes(
            bytes
                .iter()
                .copied()
                .take(part.chars.unwrap_or(usize::MAX))
                .collect(),
        )],
        (_, Some(text), None) => vec![Value::Text(first_chars(part, text).to_owned())],
        (_, Some(text), Some(order)) => {
            let keys = order.prefix_keys(text, first_chars(part, text), KEY_BYTES_MAX);
            keys.into_iter().map(Value::Bytes).collect()
        }
        _ => Vec::new(),
    }
}

/// The beginning of what a part holds for every text that begins with this one.
fn entry_start(part: TextPart, text: &str) -> Value {
    let start = first_chars(part, text);
    match part.order {
        Some(order) => Value::Bytes(order.key_start(start)),
        None => Value::Text(start.to_owned()),
    }
}
