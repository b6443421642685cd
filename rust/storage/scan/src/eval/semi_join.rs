//! Semi-joins and anti-joins: tests whether a row's key is in a set of keys.
//!
//! [`KeySetBuilder`] collects the keys of the build side, and converts them to the types of the scanned (probe) side.
//! It drops keys that cannot match, such as 5.01 for an integer column. A large [`KeySet`] also gets a Bloom filter,
//! which is tested before the set itself.
//!
//! A key that contains a null matches nothing: a semi-join drops the row, and an anti-join keeps it, as NOT EXISTS
//! does.

use std::hash::Hasher;

use aurora_page::{Schema, ValueRef};
use rustc_hash::{FxHashSet, FxHasher};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

use crate::cpu::kernels::is_set;
use crate::error::{OverflowFetcher, ScanError};
use crate::eval::filter::keep_members;
use crate::eval::number_set::NumberSet;
use crate::eval::row::datum_of;
use crate::eval::vector::{Rows, Values};
use crate::expr::{BoundExpr, Datum, Expr, ExprError, Kind, Node, at_scale};
use crate::view::{ColumnView, Lanes, PageView};

/// Bloom filter bits per key, for about 0.5% false positives.
const BLOOM_BITS: usize = 12;
/// The approximate memory per numeric key. `KEY_BYTES` is the overhead of any other key.
const NUMERIC_KEY_BYTES: usize = 18;
const KEY_BYTES: usize = 64;

/// An encoded key. Two encodings are equal if and only if the values are.
type Encoded = SmallVec<[u8; 24]>;

/// Keeps the rows whose `on` values are in a key set. An anti-join keeps the other rows instead.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct SemiJoin {
    /// The probe expressions, whose kinds must match the key set's.
    pub on: Vec<Expr>,
    /// Whether matching rows are dropped instead of kept.
    pub anti: bool,
    /// The keys of the build side.
    pub keys: std::sync::Arc<KeySet>,
}

/// Returns the probe expression for joining `left` with keys of kind `right`, and its kind. An integer that is joined
/// with floats is cast to float.
///
/// # Errors
/// Unknown columns, or kinds that cannot be compared.
pub fn join_key(left: &Expr, schema: &Schema, right: Kind) -> Result<(Expr, Kind), ExprError> {
    let bound = left.bind(schema)?;
    let kind = bound.kind();
    match kind.unify(right) {
        None => {
            let expected = format!("{right}, to match the other side of the join");
            Err(ExprError::types(left, expected, kind))
        }
        Some(Kind::Float) if kind == Kind::Int => {
            let float = aurora_page::DataType::Float64;
            Ok((Expr::Cast(left.clone().into(), float), Kind::Float))
        }
        Some(unified) if kind == Kind::Null => Ok((left.clone(), unified)),
        Some(_) => Ok((left.clone(), kind)),
    }
}

/// A set of distinct keys.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
enum Keys {
    /// Single-column keys that are stored as integers, in the probe column's representation.
    Numbers {
        small: FxHashSet<i64>,
        wide: FxHashSet<i128>,
    },
    Encoded(FxHashSet<Encoded>),
}

impl Keys {
    fn len(&self) -> usize {
        match self {
            Keys::Numbers { small, wide } => small.len() + wide.len(),
            Keys::Encoded(keys) => keys.len(),
        }
    }
}

/// Where a [`KeySet`] looks up a key.
#[derive(Clone, PartialEq, Debug)]
enum Lookup {
    /// In [`KeySet::numbers`], which has all keys.
    Numbers,
    Hashed(Keys),
}

/// The distinct keys of a join's build side.
#[derive(Clone, PartialEq, Debug)]
pub struct KeySet {
    kinds: Vec<Kind>,
    lookup: Lookup,
    /// The numeric keys, in a form that can filter a whole page at once. If there is a Bloom filter, this holds only
    /// the smallest and largest key, for comparison with zone maps.
    numbers: NumberSet,
    bloom: Option<Bloom>,
    bytes: usize,
}

/// Collects keys.
#[derive(Debug)]
pub struct KeySetBuilder {
    /// For each key column, its kind on the build side and on the probe side.
    parts: Vec<(Kind, Kind)>,
    keys: Keys,
    bytes: usize,
    bytes_max: usize,
}

impl KeySetBuilder {
    /// Creates an empty builder. `parts` has the build and probe kind of each key column. `bytes_max` is an approximate
    /// memory limit.
    pub fn new(parts: Vec<(Kind, Kind)>, bytes_max: usize) -> KeySetBuilder {
        let keys = match parts[..] {
            [(_, to)] if to.is_whole_number() => Keys::Numbers {
                small: FxHashSet::default(),
                wide: FxHashSet::default(),
            },
            _ => Keys::Encoded(FxHashSet::default()),
        };
        KeySetBuilder {
            parts,
            keys,
            bytes: 0,
            bytes_max,
        }
    }

    /// Adds a key, unless it contains a null or cannot equal any value on the probe side.
    ///
    /// # Errors
    /// [`ScanError::Memory`]; [`ScanError::Long`] for a value that was not fetched.
    pub fn add<'v>(
        &mut self,
        values: impl IntoIterator<Item = ValueRef<'v>>,
    ) -> Result<(), ScanError> {
        let mut key: SmallVec<[Datum<'v>; 4]> = SmallVec::new();
        for (value, (from, to)) in values.into_iter().zip(&self.parts) {
            let datum = Datum::load(value, 0).map_err(|_| {
                ScanError::Long("a join key has not been fetched from its overflow pages".into())
            })?;
            match to_probe_kind(datum, *from, *to) {
                Some(datum) => key.push(datum),
                None => return Ok(()),
            }
        }
        match &mut self.keys {
            Keys::Numbers { small, wide } => {
                let Some(number) = key.first().and_then(number_of) else {
                    return Ok(());
                };
                let new = match i64::try_from(number) {
                    Ok(number) => small.insert(number),
                    Err(_) => wide.insert(number),
                };
                self.bytes += if new { NUMERIC_KEY_BYTES } else { 0 };
            }
            Keys::Encoded(set) => {
                let encoded = encode(&key);
                let len = if encoded.spilled() { encoded.len() } else { 0 };
                self.bytes += if set.insert(encoded) {
                    KEY_BYTES + len
                } else {
                    0
                };
            }
        }
        if self.bytes > self.bytes_max {
            return Err(ScanError::Memory {
                limit: self.bytes_max,
                got: self.bytes,
            });
        }
        Ok(())
    }

    /// Builds the set. Adds a Bloom filter if the set takes more than `pushed_max` bytes.
    pub fn finish(self, pushed_max: usize) -> KeySet {
        let mut set = KeySet {
            kinds: self.parts.iter().map(|(_, to)| *to).collect(),
            lookup: Lookup::Numbers,
            numbers: NumberSet::new(Vec::new()),
            bloom: None,
            bytes: self.bytes,
        };
        if let Keys::Numbers { small, wide } = &self.keys {
            let all = small
                .iter()
                .map(|number| i128::from(*number))
                .chain(wide.iter().copied());
            set.numbers = NumberSet::new(match self.bytes > pushed_max {
                true => [all.clone().min(), all.max()]
                    .into_iter()
                    .flatten()
                    .collect(),
                false => all.collect(),
            });
        }
        if self.bytes > pushed_max {
            let mut bloom = Bloom::new(self.keys.len());
            match &self.keys {
                Keys::Numbers { small, wide } => {
                    small
                        .iter()
                        .for_each(|number| bloom.add(hash_number((*number).into())));
                    wide.iter()
                        .for_each(|number| bloom.add(hash_number(*number)));
                }
                Keys::Encoded(keys) => keys.iter().for_each(|key| bloom.add(hash_bytes(key))),
            }
            set.bloom = Some(bloom);
        }
        if set.bloom.is_some() || matches!(self.keys, Keys::Encoded(_)) {
            set.lookup = Lookup::Hashed(self.keys);
        }
        set
    }
}

/// The Bloom filter is not serialised, because a remote node needs the keys themselves.
impl Serialize for KeySet {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if let Lookup::Hashed(keys) = &self.lookup {
            return (&self.kinds, keys, self.bytes).serialize(to);
        }
        let all = self.numbers.as_slice().iter().copied();
        let keys = Keys::Numbers {
            small: all
                .clone()
                .filter_map(|number| number.try_into().ok())
                .collect(),
            wide: all
                .filter(|number| i64::try_from(*number).is_err())
                .collect(),
        };
        (&self.kinds, &keys, self.bytes).serialize(to)
    }
}

impl<'de> Deserialize<'de> for KeySet {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<KeySet, D::Error> {
        let (kinds, keys, bytes): (Vec<Kind>, Keys, usize) = Deserialize::deserialize(from)?;
        let builder = KeySetBuilder {
            parts: kinds.into_iter().map(|kind| (kind, kind)).collect(),
            keys,
            bytes,
            bytes_max: usize::MAX,
        };
        Ok(builder.finish(usize::MAX))
    }
}

impl KeySet {
    /// Creates an empty set, for type-checking a plan before the build side is read.
    pub fn empty(kinds: Vec<Kind>) -> KeySet {
        let parts = kinds.into_iter().map(|kind| (kind, kind)).collect();
        KeySetBuilder::new(parts, usize::MAX).finish(usize::MAX)
    }

    /// Creates a set for an integer column. That is quickest if the keys are sorted.
    pub fn of_integers(keys: &[i64]) -> KeySet {
        let numbers = NumberSet::new(keys.iter().map(|key| i128::from(*key)).collect());
        KeySet {
            bytes: numbers.as_slice().len() * NUMERIC_KEY_BYTES,
            numbers,
            ..KeySet::empty(vec![Kind::Int])
        }
    }

    /// Returns the number of distinct keys.
    pub fn len(&self) -> usize {
        match &self.lookup {
            Lookup::Numbers => self.numbers.as_slice().len(),
            Lookup::Hashed(keys) => keys.len(),
        }
    }

    /// Whether a key is one column that is stored as an integer.
    fn is_numeric(&self) -> bool {
        !matches!(self.lookup, Lookup::Hashed(Keys::Encoded(_)))
    }

    /// Whether the set has no keys.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the size that is reported as pushed down to storage: that of the Bloom filter if there is one, otherwise
    /// that of the set.
    pub fn pushed_bytes(&self) -> usize {
        self.bloom.as_ref().map_or(self.bytes, Bloom::bytes)
    }

    /// Whether the set was large enough to get a Bloom filter.
    pub fn is_filter(&self) -> bool {
        self.bloom.is_some()
    }

    /// Whether the set may have a number in `min..=max`.
    fn may_overlap(&self, min: i128, max: i128) -> bool {
        if self.bloom.is_some() {
            return self.numbers.has_any(i128::MIN, max) && self.numbers.has_any(min, i128::MAX);
        }
        self.numbers.has_any(min, max)
    }

    #[inline]
    fn has_number(&self, number: i128) -> bool {
        let may_have = |bloom: &Bloom| bloom.may_have(hash_number(number));
        match &self.lookup {
            Lookup::Numbers => self.numbers.contains(number),
            Lookup::Hashed(Keys::Numbers { small, wide })
                if self.bloom.as_ref().is_none_or(may_have) =>
            {
                match i64::try_from(number) {
                    Ok(number) => small.contains(&number),
                    Err(_) => wide.contains(&number),
                }
            }
            Lookup::Hashed(_) => false,
        }
    }

    /// Whether the set contains the key, whose values must have the set's kinds.
    fn has(&self, key: &[Datum<'_>]) -> bool {
        if key.iter().any(Datum::is_null) {
            return false;
        }
        let Lookup::Hashed(Keys::Encoded(keys)) = &self.lookup else {
            return key
                .first()
                .and_then(number_of)
                .is_some_and(|number| self.has_number(number));
        };
        let encoded = encode(key);
        let may_have = self
            .bloom
            .as_ref()
            .is_none_or(|bloom| bloom.may_have(hash_bytes(&encoded)));
        may_have && keys.contains(&encoded)
    }
}

/// A semi-join or anti-join whose probe expressions are bound to a table's schema.
#[derive(Clone, Debug)]
pub(crate) struct BoundSemi {
    pub(crate) on: Vec<BoundExpr>,
    anti: bool,
    keys: std::sync::Arc<KeySet>,
}

impl SemiJoin {
    pub(crate) fn bind(&self, schema: &Schema) -> Result<BoundSemi, ExprError> {
        let on: Vec<BoundExpr> = self
            .on
            .iter()
            .map(|on| on.bind(schema))
            .collect::<Result<_, _>>()?;
        let kinds = on.iter().map(BoundExpr::kind);
        if let Some((bound, kind)) = on
            .iter()
            .zip(&self.keys.kinds)
            .find(|(bound, kind)| bound.kind() != **kind && bound.kind() != Kind::Null)
        {
            return Err(ExprError::types(bound.expr(), kind, bound.kind()));
        }
        if kinds.len() != self.keys.kinds.len() {
            let expected = format!("{} keys", self.keys.kinds.len());
            return Err(ExprError::types("join", expected, kinds.len()));
        }
        Ok(BoundSemi {
            on,
            anti: self.anti,
            keys: self.keys.clone(),
        })
    }
}

impl BoundSemi {
    /// Returns the join as it was before it was bound.
    pub(crate) fn unbound(&self) -> SemiJoin {
        SemiJoin {
            on: self.on.iter().map(|on| on.expr().clone()).collect(),
            anti: self.anti,
            keys: self.keys.clone(),
        }
    }

    /// Returns the probe column, if the key is a single plain column.
    fn only_column(&self) -> Option<usize> {
        match &self.on[..] {
            [on] => match on.root().node {
                Node::Column(column) => Some(column),
                _ => None,
            },
            _ => None,
        }
    }

    /// Returns the column whose zone map can rule out a whole page. An anti-join has none.
    pub(crate) fn column(&self) -> Option<usize> {
        self.only_column().filter(|_| !self.anti)
    }

    /// Whether the join can probe a page's packed integers directly.
    pub(crate) fn can_probe_packed(&self) -> bool {
        self.keys.is_numeric() && self.only_column().is_some()
    }

    /// Returns false if the column's zone (its minimum and maximum) proves that no row matches.
    pub(crate) fn may_pass(&self, column: &ColumnView<'_>) -> bool {
        if column.zone.0 > column.zone.1 || self.keys.is_empty() {
            return false;
        }
        match crate::view::number_zone(column) {
            Some((min, max)) if self.keys.is_numeric() => self.keys.may_overlap(min, max),
            _ => true,
        }
    }

    /// Deselects the rows that the join drops.
    pub(crate) fn apply(
        &self,
        page: &PageView<'_>,
        column_map: &[Option<usize>],
        mask: &mut [u8],
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        if let Some(column) = self.only_column()
            && self.keys.is_numeric()
        {
            match column_map[column].map(|page_column| page.column(page_column)) {
                // The page lacks the column, so every value is null.
                None => mask
                    .iter_mut()
                    .for_each(|selected| *selected &= u8::from(self.anti)),
                Some(view) if view.lanes.is_some() && !self.keys.is_filter() => {
                    let before = self.anti.then(|| mask.to_vec());
                    keep_members(&view, &self.keys.numbers, mask);
                    let pairs = mask.iter_mut().zip(before.iter().flatten());
                    pairs.for_each(|(found, before)| *found ^= before);
                }
                Some(ColumnView {
                    lanes: Some(lanes),
                    nulls,
                    ..
                }) => self.keep(&lanes, nulls, mask),
                Some(_) => return self.by_values(page, column_map, mask, fetch),
            }
            return Ok(());
        }
        self.by_values(page, column_map, mask, fetch)
    }

    /// Probes with each row's integer, or once per entry for a dictionary column.
    fn keep(&self, lanes: &Lanes<'_>, nulls: Option<&[u8]>, mask: &mut [u8]) {
        let null = |at: usize| nulls.is_some_and(|nulls| is_set(nulls, at));
        let entries: Option<Vec<bool>> = match lanes {
            Lanes::Dictionary { values, len, .. } => {
                let entry = |code| crate::view::extend(values.get(code), values.width());
                Some(
                    (0..*len)
                        .map(|code| self.keys.has_number(entry(code)))
                        .collect(),
                )
            }
            _ => None,
        };
        for (at, selected) in mask
            .iter_mut()
            .enumerate()
            .filter(|(_, selected)| **selected != 0)
        {
            let found = !null(at)
                && match (&entries, lanes) {
                    (Some(entries), Lanes::Dictionary { codes, .. }) => entries
                        .get(codes.get(at) as usize)
                        .copied()
                        .unwrap_or(false),
                    _ => self.keys.has_number(lanes.get(at)),
                };
            *selected = u8::from(found != self.anti);
        }
    }

    /// Handles any kind of key: evaluates the key expressions for all selected rows, then probes row by row.
    fn by_values(
        &self,
        page: &PageView<'_>,
        column_map: &[Option<usize>],
        mask: &mut [u8],
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        let selected = (0u16..).zip(&*mask).filter(|(_, selected)| **selected != 0);
        let positions: Vec<u16> = selected.map(|(at, _)| at).collect();
        let rows = Rows::new(page, column_map, &positions);
        let mut vectors = Vec::with_capacity(self.on.len());
        for on in &self.on {
            vectors.push(rows.evaluate(on.root(), &mut *fetch)?);
        }
        let mut key: SmallVec<[Datum<'_>; 4]> = SmallVec::new();
        for (index, at) in positions.iter().enumerate() {
            key.clear();
            for (vector, on) in vectors.iter().zip(&self.on) {
                key.push(match (&vector.values, vector.is_null(index)) {
                    (_, true) => Datum::Null,
                    (Values::Other(values), false) => values[index].borrowed(),
                    _ => vector.datum(index, on.kind()),
                });
            }
            mask[usize::from(*at)] = u8::from(self.keys.has(&key) != self.anti);
        }
        Ok(())
    }

    /// Whether a row passes.
    pub(crate) fn passes<'r>(
        &self,
        row: &dyn Fn(usize) -> ValueRef<'r>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<bool, ScanError> {
        let mut key: SmallVec<[Datum<'_>; 4]> = SmallVec::new();
        for on in &self.on {
            key.push(datum_of(on.root(), row, &mut *fetch)?);
        }
        Ok(self.keys.has(&key) != self.anti)
    }
}

/// Returns the integer representation of a value, if it has one.
pub(crate) fn number_of(datum: &Datum<'_>) -> Option<i128> {
    Some(match datum {
        Datum::Bool(v) => (*v).into(),
        Datum::Exact(v) => *v,
        Datum::Date(v) => (*v).into(),
        Datum::Time(v) | Datum::Timestamp(v) => (*v).into(),
        _ => return None,
    })
}

/// Converts a build key to the probe side's kind. `None` if it is null or no probe value can equal it.
fn to_probe_kind<'v>(datum: Datum<'v>, from: Kind, to: Kind) -> Option<Datum<'v>> {
    Some(match (datum, to) {
        (Datum::Null, _) => return None,
        (Datum::Exact(v), Kind::Float) => Datum::Float(v as f64),
        (Datum::Exact(v), _) => Datum::Exact(at_scale(v, from.scale()?, to.scale()?)?),
        (datum, _) => datum,
    })
}

/// Concatenates a key's values. The kinds are fixed, so only variable-length values need a length prefix.
fn encode(key: &[Datum<'_>]) -> Encoded {
    let mut out = Encoded::new();
    for datum in key {
        match datum {
            Datum::Null => {}
            Datum::Bool(v) => out.push(u8::from(*v)),
            Datum::Exact(v) => out.extend_from_slice(&v.to_le_bytes()),
            Datum::Float(v) => {
                let canonical = if v.is_nan() { f64::NAN } else { *v + 0.0 };
                out.extend_from_slice(&canonical.to_bits().to_le_bytes());
            }
            Datum::Date(v) => out.extend_from_slice(&v.to_le_bytes()),
            Datum::Time(v) | Datum::Timestamp(v) => out.extend_from_slice(&v.to_le_bytes()),
            Datum::Text(v) => put_with_length(&mut out, v.as_bytes()),
            Datum::Bytes(v) => put_with_length(&mut out, v),
            Datum::Uuid(v) => out.extend_from_slice(v),
        }
    }
    out
}

fn put_with_length(out: &mut Encoded, bytes: &[u8]) {
    out.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
    out.extend_from_slice(bytes);
}

fn hash_bytes(bytes: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(bytes);
    finalize_hash(hasher.finish())
}

fn hash_number(number: i128) -> u64 {
    finalize_hash(number as u64 ^ finalize_hash((number >> 64) as u64))
}

/// Applies the finalizer of MurmurHash3, which makes every output bit depend on every input bit.
fn finalize_hash(mut hash: u64) -> u64 {
    hash ^= hash >> 33;
    hash = hash.wrapping_mul(0xFF51_AFD7_ED55_8CCD);
    hash ^= hash >> 33;
    hash = hash.wrapping_mul(0xC4CE_B9FE_1A85_EC53);
    hash ^ hash >> 33
}

/// A split-block Bloom filter. A key sets one bit in each of the eight words of a 32-byte block, so a probe reads one
/// block.
#[derive(Clone, PartialEq, Debug)]
struct Bloom {
    blocks: Vec<[u32; 8]>,
}

/// The odd multipliers that select the bit in each word, as in Parquet's Bloom filters.
const SALT: [u32; 8] = [
    0x47b6_137b,
    0x4497_4d91,
    0x8824_ad5b,
    0xa2b7_289d,
    0x7054_95c7,
    0x2df1_424b,
    0x9efc_4947,
    0x5c6b_fb31,
];

impl Bloom {
    fn new(keys: usize) -> Bloom {
        let blocks = (keys * BLOOM_BITS).div_ceil(256).max(1);
        Bloom {
            blocks: vec![[0; 8]; blocks],
        }
    }

    fn bytes(&self) -> usize {
        self.blocks.len() * 32
    }

    fn block(&self, hash: u64) -> usize {
        ((u128::from(hash) * self.blocks.len() as u128) >> 64) as usize
    }

    fn add(&mut self, hash: u64) {
        let block = self.block(hash);
        for (word, salt) in self.blocks[block].iter_mut().zip(SALT) {
            *word |= 1 << ((hash as u32).wrapping_mul(salt) >> 27);
        }
    }

    fn may_have(&self, hash: u64) -> bool {
        let words = self.blocks[self.block(hash)].iter().zip(SALT);
        words
            .map(|(word, salt)| word >> ((hash as u32).wrapping_mul(salt) >> 27) & 1)
            .fold(1, |all, bit| all & bit)
            == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_knows_its_keys_and_few_others() {
        let mut bloom = Bloom::new(10_000);
        (0..10_000).for_each(|number| bloom.add(hash_number(number)));
        assert!((0..10_000).all(|number| bloom.may_have(hash_number(number))));
        let others = (10_000..110_000).filter(|number| bloom.may_have(hash_number(*number)));
        let others = others.count();
        assert!(others < 1_500, "{others} of 100,000 others pass");
        assert!(bloom.bytes() <= 16_000, "{}", bloom.bytes());
    }

    /// Keys are converted to the probe side's scale, and those that it cannot represent are dropped.
    #[test]
    fn numbers_are_brought_to_the_scale_of_the_other_side() {
        let cents = Kind::Decimal { scale: 2 };
        let mut builder = KeySetBuilder::new(vec![(cents, Kind::Int)], 1 << 20);
        for value in [
            ValueRef::Decimal(500),
            ValueRef::Decimal(501),
            ValueRef::Null,
        ] {
            builder.add([value]).unwrap();
        }
        let set = builder.finish(1 << 20);
        assert!(set.has(&[Datum::Exact(5)]) && !set.has(&[Datum::Exact(501)]));
        assert!(!set.has(&[Datum::Null]) && set.len() == 1 && !set.is_filter());
        assert!(
            set.may_overlap(5, 5)
                && set.may_overlap(i128::MIN, i128::MAX)
                && !set.may_overlap(6, 900)
        );
        let mut builder = KeySetBuilder::new(vec![(Kind::Int, cents)], 1 << 20);
        builder.add([ValueRef::Int(i64::MAX)]).unwrap();
        let set = builder.finish(0);
        assert!(set.has(&[Datum::Exact(i128::from(i64::MAX) * 100)]) && set.is_filter());
    }

    #[test]
    fn keys_of_several_values_do_not_run_into_each_other() {
        let text = |text: &'static str| ValueRef::Text(text);
        let mut builder = KeySetBuilder::new(vec![(Kind::Text, Kind::Text); 2], 1 << 20);
        builder.add([text("ab"), text("c")]).unwrap();
        builder.add([text("x"), ValueRef::Null]).unwrap();
        for pushed_max in [0, 1 << 20] {
            let set = KeySetBuilder {
                parts: builder.parts.clone(),
                keys: builder.keys.clone(),
                ..builder
            }
            .finish(pushed_max);
            let has = |a: &'static str, b: &'static str| {
                set.has(&[Datum::Text(a.into()), Datum::Text(b.into())])
            };
            assert!(has("ab", "c") && !has("a", "bc") && set.len() == 1);
        }
    }

    #[test]
    fn keys_stay_within_their_memory() {
        let mut builder = KeySetBuilder::new(vec![(Kind::Int, Kind::Int)], 1_000);
        let refused = (0..100).find_map(|number| builder.add([ValueRef::Int(number)]).err());
        assert!(matches!(
            refused,
            Some(ScanError::Memory { limit: 1_000, .. })
        ));
    }
}
