//! `intarray`: arrays of integers as lists and as sets. None of them may have a null element.

use crate::chunked;
use crate::error::{Error, Result};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::time::Context;
use crate::value::Datum::{self, Bool};
use crate::value::array::Array;

#[rustfmt::skip]
pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    scalar("@> _int_contains(int4[], int4[]) bool in=intarray", |_, a| Ok(Bool(filtered(&a[1], &a[0], false)?.is_empty()))),
    scalar("<@ _int_contained(int4[], int4[]) bool in=intarray", |_, a| Ok(Bool(filtered(&a[0], &a[1], false)?.is_empty()))),
    scalar("&& _int_overlap(int4[], int4[]) bool in=intarray", |_, a| Ok(Bool(!filtered(&a[0], &a[1], true)?.is_empty()))),
    scalar("_int_same(int4[], int4[]) bool in=intarray", |_, a| Ok(Bool(sorted(&a[0])? == sorted(&a[1])?))),
    scalar("_int_different(int4[], int4[]) bool in=intarray", |_, a| Ok(Bool(sorted(&a[0])? != sorted(&a[1])?))),
    scalar("& _int_inter(int4[], int4[]) int4[] in=intarray", |_, a| list(filtered(&a[0], &a[1], true)?)),
    scalar("- intset_subtract(int4[], int4[]) int4[] in=intarray", |_, a| list(filtered(&a[0], &a[1], false)?)),
    scalar("| _int_union(int4[], int4[]) int4[] in=intarray", |c, a| list(set_of(&appended(c, a)?)?)),
    scalar("| intset_union_elem(int4[], int4) int4[] in=intarray", |c, a| list(set_of(&appended(c, a)?)?)),
    scalar("+ intarray_push_array(int4[], int4[]) int4[] in=intarray", appended),
    scalar("+ intarray_push_elem(int4[], int4) int4[] in=intarray", appended),
    scalar("- intarray_del_elem(int4[], int4) int4[] in=intarray", |_, a| {
        let mut numbers = integers(&a[0])?;
        numbers.retain(|number| *number != a[1].int());
        in_shape_of(&a[0], numbers)
    }),
    scalar("# icount(int4[]) int4 in=intarray", |_, a| Ok(Datum::count(a[0].array().items().len()))),
    scalar("# idx(int4[], int4) int4 in=intarray", |_, a| {
        let position = integers(&a[0])?.iter().position(|number| *number == a[1].int());
        Ok(Datum::count(position.map_or(0, |at| at + 1)))
    }),
    scalar("intset(int4) int4[] in=intarray", |_, a| list(vec![a[0].int()])),
    scalar("sort(int4[], text?) int4[] in=intarray", |_, a| sort(&a[0], a.get(1).map_or("asc", Datum::str))),
    scalar("sort_asc(int4[]) int4[] in=intarray", |_, a| sort(&a[0], "asc")),
    scalar("sort_desc(int4[]) int4[] in=intarray", |_, a| sort(&a[0], "desc")),
    scalar("uniq(int4[]) int4[] in=intarray", |_, a| {
        let mut numbers = integers(&a[0])?;
        numbers.dedup();
        in_shape_of(&a[0], numbers)
    }),
    scalar("subarray(int4[], int4, int4?) int4[] in=intarray", subarray),
];

/// The elements of an array, or else the one integer.
fn integers(value: &Datum) -> Result<Vec<i64>> {
    match value {
        Datum::Array(array) => chunked::collect(array.without_nulls()?.iter().map(Datum::int)),
        _ => Ok(vec![value.int()]),
    }
}

fn sorted(array: &Datum) -> Result<Vec<i64>> {
    chunked::sorted(integers(array)?, |_| 1, i64::cmp)
}

/// The distinct elements in ascending order.
pub(crate) fn set_of(array: &Datum) -> Result<Vec<i64>> {
    let mut numbers = sorted(array)?;
    numbers.dedup();
    Ok(numbers)
}

/// The distinct elements that another array has too, or else those that it lacks.
fn filtered(array: &Datum, other: &Datum, keeps_shared: bool) -> Result<Vec<i64>> {
    let (mut numbers, others) = (set_of(array)?, sorted(other)?);
    spend(numbers.len())?;
    numbers.retain(|number| others.binary_search(number).is_ok() == keeps_shared);
    Ok(numbers)
}

fn with_bounds(bounds: &[(i64, usize)], numbers: Vec<i64>) -> Result<Datum> {
    let items = chunked::collect(numbers.into_iter().map(Datum::Int))?;
    Array::with_bounds(bounds, items).map(Datum::from)
}

fn list(numbers: Vec<i64>) -> Result<Datum> {
    with_bounds(&[(1, numbers.len())], numbers)
}

/// An array with the lower bounds of another. If it has fewer elements, only its first dimension has more than one.
fn in_shape_of(model: &Datum, numbers: Vec<i64>) -> Result<Datum> {
    let mut bounds = model.array().bounds();
    if numbers.len() != model.array().items().len() {
        for (at, (_, length)) in bounds.iter_mut().enumerate() {
            *length = if at == 0 { numbers.len() } else { 1 };
        }
    }
    with_bounds(&bounds, numbers)
}

fn appended(_: &Context, a: &[Datum]) -> Result<Datum> {
    list([integers(&a[0])?, integers(&a[1])?].concat())
}

fn sort(array: &Datum, direction: &str) -> Result<Datum> {
    let mut numbers = sorted(array)?;
    if direction.eq_ignore_ascii_case("desc") {
        numbers.reverse();
    } else if numbers.len() > 1 && !direction.eq_ignore_ascii_case("asc") {
        return Err(Error::invalid_parameter(
            "second parameter must be \"ASC\" or \"DESC\"",
        ));
    }
    in_shape_of(array, numbers)
}

/// A negative start or length counts from the end, and a length of 0 means all the rest.
fn subarray(_: &Context, a: &[Datum]) -> Result<Datum> {
    let numbers = integers(&a[0])?;
    let count = numbers.len() as i64;
    let start = match a[1].int() {
        back @ ..0 => count + back,
        start => (start - 1).max(0),
    };
    let end = match a.get(2).map_or(0, Datum::int) {
        back @ ..=0 => count + back,
        // PostgreSQL's sum has 32 bits, and overflows too.
        length => i64::from((start + length) as i32),
    };
    let [start, end] = [start, end].map(|at| at.clamp(0, count) as usize);
    list(numbers.get(start..end).unwrap_or_default().to_vec())
}
