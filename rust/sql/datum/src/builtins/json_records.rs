//! The parts from which the binder builds `json_to_record` and the functions like it.

use super::json_access::{as_text, children, kind};
use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, rows, scalar, set};
use crate::interrupt::spend;
use crate::json::reader::{self, Kind};
use crate::time::Context;
use crate::value::Datum;
use crate::value::array::{Array, Dimension, check_dimension_count};

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("_json_object(T) T for json jsonb", |_, a| {
        object(a[0].clone())
    }),
    set("_json_objects(T) T for json jsonb", |_, a| {
        rows(
            elements(&a[0])?
                .into_iter()
                .map(object)
                .collect::<Result<_>>()?,
        )
    }),
];

fn object(value: Datum) -> Result<Datum> {
    match kind(&value) {
        Kind::Object => Ok(value),
        other => Err(not_a_record(other)),
    }
}

pub(super) fn not_a_record(kind: Kind) -> Error {
    Error::invalid_parameter(format!("cannot make a record from a JSON {}", kind.name()))
}

fn elements(array: &Datum) -> Result<Vec<Datum>> {
    Ok(children(array, Kind::Array)?
        .into_iter()
        .map(|(_, element)| element)
        .collect())
}

/// The text that the input function of the target's type gets.
pub(super) fn input_text(context: &Context, value: Datum, is_json: bool) -> Result<Datum> {
    spend(16)?;
    match &value {
        Datum::Json(text) if is_json && kind(&value) == Kind::String => {
            reader::parse(text)?.text().map(Datum::text)
        }
        Datum::Jsonb(_) if is_json && kind(&value) == Kind::String => {
            value.cast_to_text(context).map(Datum::text)
        }
        _ => as_text(value),
    }
}

/// The first element at each level decides whether the array has a further dimension.
pub(super) fn array_of(value: Datum) -> Result<Array> {
    let fault = |message| SqlState::INVALID_TEXT_REPRESENTATION.error(message);
    let (mut level, mut dimensions) = (vec![value], Vec::new());
    while dimensions.is_empty() || level.first().map(kind) == Some(Kind::Array) {
        if level.iter().any(|list| kind(list) != Kind::Array) {
            return Err(fault("expected JSON array"));
        }
        let lists = level.iter().map(elements).collect::<Result<Vec<_>>>()?;
        if lists.iter().any(|list| list.len() != lists[0].len()) {
            return Err(fault("malformed JSON array"));
        }
        dimensions.push(Dimension::from_one(lists[0].len()));
        check_dimension_count(dimensions.len())?;
        level = lists.concat();
    }
    Array::shaped(dimensions, level)
}
