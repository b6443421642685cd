//! The text and binary forms. A dense vector is written `[1,0,2.5]`, and a sparse one `{1:1,3:2.5}/3`.

use aurora_vector::{Element, sparse_bytes, sparse_entries};

use super::{Embedding, check_dimensions, invalid, too_many};
use crate::error::{Error, Result, SqlState, ensure, excerpt};
use crate::float::format4;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::binary::Input;

pub(super) fn out_of_range(element: Element, number: &str) -> Error {
    SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error(format!(
        "\"{}\" is out of range for type {}",
        excerpt(number),
        element.name()
    ))
}

pub(super) fn parse(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let element = ty.embedding().unwrap_or(Element::Float32);
    let malformed = || Error::invalid_input(element.name(), text);
    let number = |item: &str| match item.trim_ascii().parse::<f32>() {
        Ok(number) if number.is_infinite() && !item.contains(['i', 'I']) => {
            Err(out_of_range(element, item.trim_ascii()))
        }
        parsed => parsed.map_err(|_| malformed()),
    };
    if element != Element::Sparse {
        let numbers = items(text, '[', ']').ok_or_else(malformed)?.map(number);
        return Embedding::of_numbers(element, &numbers.collect::<Result<Vec<_>>>()?);
    }
    let integer = |digits: &str| digits.trim_ascii().parse::<i64>().map_err(|_| malformed());
    let (list, dimensions) = text.rsplit_once('/').ok_or_else(malformed)?;
    let mut entries = Vec::new();
    for item in items(list, '{', '}').ok_or_else(malformed)? {
        let (position, value) = item.split_once(':').ok_or_else(malformed)?;
        entries.push((integer(position)?.saturating_sub(1), number(value)?));
    }
    entries.sort_unstable_by_key(|(position, _)| *position);
    sparse(integer(dimensions)?, &entries)
}

/// The items of a list in brackets, up to one beyond the limit.
fn items(text: &str, open: char, close: char) -> Option<impl Iterator<Item = &str>> {
    let inner = text
        .trim_ascii()
        .strip_prefix(open)?
        .strip_suffix(close)?
        .trim_ascii();
    Some(inner.split(',').take(if inner.is_empty() {
        0
    } else {
        Element::NUMBERS_MAX + 1
    }))
}

fn sparse(dimensions: i64, entries: &[(i64, f32)]) -> Result<Datum> {
    check_dimensions(Element::Sparse, dimensions)?;
    ensure(entries.len() <= Element::NUMBERS_MAX, || {
        too_many(Element::Sparse, Element::NUMBERS_MAX, "non-zero elements")
    })?;
    ensure(
        entries
            .iter()
            .all(|(position, _)| (0..dimensions).contains(position)),
        || invalid("sparsevec index out of bounds"),
    )?;
    let mut entries = entries
        .iter()
        .map(|(position, value)| (*position as u32, *value));
    Embedding::of_bytes(
        Element::Sparse,
        sparse_bytes(dimensions as u32, &mut entries),
    )
}

pub(super) fn text(vector: &Embedding) -> String {
    if vector.element != Element::Sparse {
        return format!(
            "[{}]",
            Vec::from_iter(vector.numbers().into_iter().map(format4)).join(",")
        );
    }
    let entries = sparse_entries(&vector.bytes)
        .map(|(position, value)| format!("{}:{}", position + 1, format4(value)));
    format!(
        "{{{}}}/{}",
        Vec::from_iter(entries).join(","),
        vector.dimensions()
    )
}

/// Converts the numbers of a dense vector between the stored byte order and the network's.
fn swapped(element: Element, bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    match element {
        Element::Float16 => bytes
            .as_chunks_mut::<2>()
            .0
            .iter_mut()
            .for_each(|number| number.reverse()),
        _ => bytes
            .as_chunks_mut::<4>()
            .0
            .iter_mut()
            .for_each(|number| number.reverse()),
    }
    bytes
}

pub(super) fn receive(_: &Context, input: &mut Input<'_>, ty: Type) -> Result<Datum> {
    let element = ty.embedding().unwrap_or(Element::Float32);
    let check_unused = |field: i32| {
        ensure(field == 0, || {
            invalid(format!("expected unused to be 0, not {field}"))
        })
    };
    if element != Element::Sparse {
        let header = input.i32()?;
        check_dimensions(element, (header >> 16).into())?;
        check_unused(header & 0xffff)?;
        let width = if element == Element::Float16 { 2 } else { 4 };
        return Embedding::of_bytes(
            element,
            swapped(element, input.bytes((header >> 16) as usize * width)?),
        );
    }
    let (dimensions, bytes) = (input.i32()?, 4 * input.i32()?.cast_unsigned() as usize);
    check_unused(input.i32()?)?;
    let (positions, values) = (
        input.bytes(bytes)?.as_chunks::<4>().0,
        input.bytes(bytes)?.as_chunks::<4>().0,
    );
    let entries = positions.iter().zip(values).map(|(at, value)| {
        (
            i64::from(i32::from_be_bytes(*at)),
            f32::from_be_bytes(*value),
        )
    });
    sparse(
        dimensions.into(),
        &Vec::from_iter(entries.take(Element::NUMBERS_MAX + 1)),
    )
}

pub(super) fn send(vector: &Embedding, out: &mut Vec<u8>) {
    let (dimensions, bytes) = (vector.dimensions() as u32, &vector.bytes);
    if vector.element != Element::Sparse {
        out.extend((dimensions << 16).to_be_bytes());
        return out.extend(swapped(vector.element, bytes));
    }
    let words = [dimensions, sparse_entries(bytes).count() as u32, 0]
        .into_iter()
        .chain(sparse_entries(bytes).map(|(position, _)| position))
        .chain(sparse_entries(bytes).map(|(_, value)| value.to_bits()));
    out.extend(words.flat_map(u32::to_be_bytes));
}
