//! Arrays with any number of dimensions and any lower bounds.

use std::cmp::Ordering;

use super::{Datum, each};
use crate::chunked::{self, CHUNK_ITEMS};
use crate::comparison::partial_ord_from_ord;
use crate::error::{Error, Result, SqlState, check_size};
use crate::interrupt::free_large;

pub(crate) const DIMENSIONS_MAX: usize = 6;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Dimension {
    pub lower: i64,
    pub length: usize,
}

impl Dimension {
    pub fn from_one(length: usize) -> Dimension {
        Dimension { lower: 1, length }
    }

    pub fn upper(self) -> i64 {
        self.lower + self.length as i64 - 1
    }
}

/// A SQL array. The last subscript varies fastest, and an empty array has no dimensions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Array {
    dimensions: Vec<Dimension>,
    items: Vec<Datum>,
}

impl Drop for Array {
    #[inline]
    fn drop(&mut self) {
        if self.items.len() >= CHUNK_ITEMS {
            free_large(std::mem::take(&mut self.items));
        }
    }
}

pub(crate) fn check_dimension_count(count: usize) -> Result<()> {
    if count > DIMENSIONS_MAX {
        return Err(SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
            "number of array dimensions ({count}) exceeds the maximum allowed ({DIMENSIONS_MAX})"
        )));
    }
    Ok(())
}

pub(crate) fn subscript_error(message: &str) -> Error {
    SqlState::ARRAY_SUBSCRIPT_ERROR.error(message)
}

impl Array {
    /// An array of one dimension whose first subscript is 1.
    pub fn new(items: Vec<Datum>) -> Array {
        let dimensions = if items.is_empty() {
            Vec::new()
        } else {
            vec![Dimension::from_one(items.len())]
        };
        Array { dimensions, items }
    }

    /// An array of one dimension whose first subscript is 0, like the catalog's `int2vector`.
    pub fn from_zero(items: Vec<Datum>) -> Array {
        let mut array = Array::new(items);
        array.dimensions.iter_mut().for_each(|only| only.lower = 0);
        array
    }

    /// In an array of one dimension, replaces an element or adds one after the last, without copying the others. No
    /// subscript means after the last. Returns false, and changes nothing, for any other array or subscript.
    pub fn set_in_place(&mut self, subscript: Option<i64>, value: &Datum) -> Result<bool> {
        let [only] = &mut self.dimensions[..] else {
            return Ok(false);
        };
        let next = only.upper() + 1;
        match subscript.unwrap_or(next) {
            at if (only.lower..next).contains(&at) => {
                self.items[(at - only.lower) as usize] = value.clone()
            }
            at if at == next && at < i32::MAX.into() => {
                if self.items.len() == self.items.capacity() {
                    check_size(size_of_val(&self.items[..]))?;
                }
                self.items.push(value.clone());
                only.length += 1;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// The product of the dimensions' lengths must be the number of items.
    pub(crate) fn shaped(dimensions: Vec<Dimension>, items: Vec<Datum>) -> Result<Array> {
        check_dimension_count(dimensions.len())?;
        if dimensions
            .iter()
            .any(|d| d.lower < i32::MIN.into() || d.upper() >= i32::MAX.into())
        {
            return Err(SqlState::PROGRAM_LIMIT_EXCEEDED.error("array bound is out of range"));
        }
        check_size(size_of_val(&items[..]) + items.iter().map(Datum::heap_bytes).sum::<usize>())?;
        Ok(if items.is_empty() {
            Array::default()
        } else {
            Array { dimensions, items }
        })
    }

    /// Joins arrays of one shape along a new first dimension, as `ARRAY[a, b]` does.
    pub fn stack(arrays: &[Datum]) -> Result<Array> {
        let empty = Array::default();
        let parts: Vec<&Array> = arrays
            .iter()
            .map(|part| part.non_null().map_or(&empty, Datum::array))
            .collect();
        let Some(first) = parts.first() else {
            return Ok(Array::default());
        };
        if parts.iter().any(|part| part.dimensions != first.dimensions) {
            return Err(subscript_error(
                "multidimensional arrays must have array expressions with matching dimensions",
            ));
        }
        check_size(size_of_val(first.items()).saturating_mul(parts.len()))?;
        let dimensions = [&[Dimension::from_one(parts.len())], first.dimensions()].concat();
        let items = chunked::cloned(parts.iter().flat_map(|part| part.items()))?;
        Array::shaped(dimensions, items)
    }

    /// All elements, in the order of their subscripts.
    pub fn items(&self) -> &[Datum] {
        &self.items
    }

    /// The same for a function that refuses null elements.
    pub(crate) fn without_nulls(&self) -> Result<&[Datum]> {
        match self.items.iter().any(Datum::is_null) {
            true => Err(SqlState::NULL_VALUE_NOT_ALLOWED.error("array must not contain nulls")),
            false => Ok(&self.items),
        }
    }

    /// The length of each dimension.
    pub fn lengths(&self) -> Vec<usize> {
        self.dimensions
            .iter()
            .map(|dimension| dimension.length)
            .collect()
    }

    /// The first subscript and the length of each dimension.
    pub fn bounds(&self) -> Vec<(i64, usize)> {
        self.dimensions
            .iter()
            .map(|d| (d.lower, d.length))
            .collect()
    }

    /// The array that has these [`Array::bounds`] and items.
    pub fn with_bounds(bounds: &[(i64, usize)], items: Vec<Datum>) -> Result<Array> {
        let dimension = |&(lower, length)| Dimension { lower, length };
        Array::shaped(bounds.iter().map(dimension).collect(), items)
    }

    pub(crate) fn dimensions(&self) -> &[Dimension] {
        &self.dimensions
    }

    /// The element at these subscripts, or null if there is none.
    pub fn get(&self, subscripts: &[i64]) -> Datum {
        let index =
            self.dimensions
                .iter()
                .zip(subscripts)
                .try_fold(0, |index, (dimension, &subscript)| {
                    (dimension.lower..=dimension.upper())
                        .contains(&subscript)
                        .then(|| index * dimension.length + (subscript - dimension.lower) as usize)
                });
        let item = index
            .filter(|_| subscripts.len() == self.dimensions.len())
            .and_then(|index| self.items.get(index));
        item.cloned().unwrap_or_default()
    }

    /// The part within inclusive bounds. A missing bound is the array's own.
    pub fn slice(&self, bounds: &[(Option<i64>, Option<i64>)]) -> Result<Array> {
        if bounds.len() > self.dimensions.len() || self.items.is_empty() {
            return Ok(Array::default());
        }
        let (mut indexes, mut dimensions) = (vec![0_usize], Vec::new());
        for (level, dimension) in self.dimensions.iter().enumerate() {
            let (lower, upper) = bounds.get(level).copied().unwrap_or_default();
            let lower = lower.unwrap_or(i64::MIN).max(dimension.lower);
            let upper = upper.unwrap_or(i64::MAX).min(dimension.upper());
            if lower > upper {
                return Ok(Array::default());
            }
            let offsets =
                (lower - dimension.lower) as usize..(upper - dimension.lower) as usize + 1;
            dimensions.push(Dimension::from_one(offsets.len()));
            indexes = chunked::collect(indexes.iter().flat_map(|index| {
                offsets
                    .clone()
                    .map(move |offset| index * dimension.length + offset)
            }))?;
        }
        let items = chunked::cloned(indexes.into_iter().map(|index| &self.items[index]))?;
        Ok(Array { dimensions, items })
    }

    /// An array of the same shape with converted elements.
    pub fn map(&self, convert: &dyn Fn(&Datum) -> Result<Datum>) -> Result<Datum> {
        let mut mapped = Array {
            dimensions: self.dimensions.clone(),
            items: Vec::with_capacity(self.items.len()),
        };
        let mut bytes = 0;
        for item in each(&self.items) {
            let item = convert(item?)?;
            item.spend_if_large()?;
            bytes += item.heap_bytes();
            check_size(bytes)?;
            mapped.items.push(item);
        }
        Ok(mapped.into())
    }

    /// The bounds as text, such as `[1:2][0:3]`.
    pub(crate) fn bounds_text(&self) -> String {
        self.dimensions
            .iter()
            .map(|d| format!("[{}:{}]", d.lower, d.upper()))
            .collect()
    }

    /// How many nested lists begin at the item with this index. As many end before it.
    pub(super) fn lists_starting_at(&self, index: usize) -> usize {
        let mut stride = 1;
        self.dimensions
            .iter()
            .rev()
            .take_while(|dimension| {
                stride *= dimension.length;
                index.is_multiple_of(stride)
            })
            .count()
    }
}

impl Ord for Array {
    fn cmp(&self, other: &Array) -> Ordering {
        let shape = |array: &Array| (array.dimensions.len(), array.lengths(), array.bounds());
        match self.items.cmp(&other.items) {
            Ordering::Equal if self.dimensions != other.dimensions => {
                shape(self).cmp(&shape(other))
            }
            order => order,
        }
    }
}

partial_ord_from_ord!(Array);
