//! How MySQL names and compares the values of JSON documents.

use std::cmp::Ordering;

use super::json::with_scalars;
use super::moment::{TIME_US_MAX, read_time};
use crate::error::Result;
use crate::interrupt::spend;
use crate::json::descend;
use crate::json::jsonb::{Jsonb, Node};
use crate::json::subtype::JsonSubtype;
use crate::numeric::Numeric;
use crate::time::Context;
use crate::value::Datum;

/// A noncharacter, with which the comparand of a string that has a subtype begins.
const APART: char = '\u{ffff}';

/// `JSON_TYPE`
pub(crate) fn type_name(json: &Jsonb) -> &'static str {
    match (json.subtype(), json.node()) {
        (Some(JsonSubtype::Date), _) => "DATE",
        (Some(JsonSubtype::Time), _) => "TIME",
        (Some(JsonSubtype::DateTime), _) => "DATETIME",
        (Some(JsonSubtype::Timestamp), _) => "TIMESTAMP",
        (Some(JsonSubtype::Bit), _) => "BIT",
        (Some(JsonSubtype::Decimal), _) => "DECIMAL",
        (Some(JsonSubtype::Unsigned), _) => "UNSIGNED INTEGER",
        (None, Node::Number(number))
            if number.scale() == 0 && *number > Numeric::integer(i64::from(u32::MAX)) =>
        {
            "UNSIGNED INTEGER"
        }
        _ => plain_type_name(json),
    }
}

/// The same, with only the types that a text can have.
pub(crate) fn plain_type_name(json: &Jsonb) -> &'static str {
    match json.node() {
        Node::Null => "NULL",
        Node::Bool(_) => "BOOLEAN",
        Node::Number(number) if number.scale() == 0 => "INTEGER",
        Node::Number(_) => "DOUBLE",
        Node::String(_) => "STRING",
        Node::Array(_) => "ARRAY",
        Node::Object(_) => "OBJECT",
    }
}

/// Values of different ranks compare by those.
pub(crate) fn rank_of(json: &Jsonb) -> i64 {
    match (json.node(), json.subtype()) {
        (Node::Null, _) => 0,
        (Node::Number(_), _) => 1,
        (Node::String(_), None) => 2,
        (Node::Object(_), _) => 3,
        (Node::Array(_), _) => 4,
        (Node::Bool(_), _) => 5,
        (_, Some(JsonSubtype::Date)) => 6,
        (_, Some(JsonSubtype::Time)) => 7,
        (_, Some(JsonSubtype::DateTime | JsonSubtype::Timestamp)) => 8,
        (Node::String(_), Some(_)) => 9,
    }
}

/// A document that equals another such one if MySQL finds their originals equal. Its times sort as text.
pub(crate) fn comparand(json: &Jsonb) -> Result<Jsonb> {
    if !json.has_subtypes() {
        return Ok(json.clone());
    }
    with_scalars(json, &|json| {
        let (Node::String(text), Some(subtype)) = (json.node(), json.subtype()) else {
            return Ok(json.clone());
        };
        let time = (subtype == JsonSubtype::Time)
            .then(|| read_time(&Context::default(), &Datum::Text(text.clone())));
        let key = match time.flatten() {
            _ if text.starts_with(APART) => return Ok(json.clone()),
            Some((us, _)) => format!("{APART}{}{:016}", rank_of(json), us + TIME_US_MAX),
            None => format!("{APART}{}{text}", rank_of(json)),
        };
        Ok(Jsonb::of_subtype(Node::String(key.into()), Some(subtype)))
    })
}

/// How `<` and `>` compare two comparands. Unlike a sort, they look at the elements of arrays before their lengths.
pub(crate) fn order(one: &Jsonb, other: &Jsonb) -> Result<Ordering> {
    spend(8)?;
    let (Node::Array(own), Node::Array(others)) = (one.node(), other.node()) else {
        return Ok(rank_of(one)
            .cmp(&rank_of(other))
            .then_with(|| one.cmp(other)));
    };
    for (one, other) in own.iter().zip(others) {
        let found = descend(|| order(one, other))?;
        if found.is_ne() {
            return Ok(found);
        }
    }
    Ok(own.len().cmp(&others.len()))
}
