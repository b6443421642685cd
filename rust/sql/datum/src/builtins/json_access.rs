//! Reads the parts of `json` and `jsonb` values. One body serves both types.

use std::sync::Arc;

use crate::error::{Error, Result};
use crate::function::{Declaration, RowIter, rows, scalar, set};
use crate::interrupt::{paced, spend, try_all, try_any};
use crate::json::edit::{position, subscript};
use crate::json::jsonb::Node;
use crate::json::reader::{self, Kind};
use crate::value::Datum::{self, Bool};
use crate::value::strings;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("-> T_object_field(T, text) T for json jsonb", |_, a| {
        field(&a[0], a[1].str())
    }),
    scalar(
        "->> T_object_field_text(T, text) text for json jsonb",
        |_, a| as_text(field(&a[0], a[1].str())?),
    ),
    scalar("-> T_array_element(T, int4) T for json jsonb", |_, a| {
        element(&a[0], a[1].int())
    }),
    scalar(
        "->> T_array_element_text(T, int4) text for json jsonb",
        |_, a| as_text(element(&a[0], a[1].int())?),
    ),
    scalar("#>(T, text[]) T for json jsonb", |_, a| {
        follow(&a[0], a[1].array().items())
    }),
    scalar("#>>(T, text[]) text for json jsonb", |_, a| {
        as_text(follow(&a[0], a[1].array().items())?)
    }),
    scalar("T_extract_path(T, text...) T for json jsonb", |_, a| {
        follow(&a[0], &a[1..])
    }),
    scalar(
        "T_extract_path_text(T, text...) text for json jsonb",
        |_, a| as_text(follow(&a[0], &a[1..])?),
    ),
    scalar("T_typeof(T) text for json jsonb", |_, a| {
        Ok(Datum::text(kind(&a[0]).name()))
    }),
    scalar("T_array_length(T) int4 for json jsonb", |_, a| {
        Ok(Datum::count(children(&a[0], Kind::Array)?.len()))
    }),
    set(
        "T_array_elements(from_json:T) value:T for json jsonb",
        |_, a| elements(&a[0], Ok),
    ),
    set(
        "T_array_elements_text(from_json:T) value:text for json jsonb",
        |_, a| elements(&a[0], as_text),
    ),
    set(
        "T_each(from_json:T) key:text value:T for json jsonb",
        |_, a| members(&a[0], Ok),
    ),
    set(
        "T_each_text(from_json:T) key:text value:text for json jsonb",
        |_, a| members(&a[0], as_text),
    ),
    set("T_object_keys(T) text for json jsonb", |_, a| {
        rows(
            children(&a[0], Kind::Object)?
                .into_iter()
                .map(|(key, _)| key)
                .collect(),
        )
    }),
    scalar("@> jsonb_contains(jsonb, jsonb) bool", |_, a| {
        a[0].jsonb().contains(a[1].jsonb()).map(Bool)
    }),
    scalar("<@ jsonb_contained(jsonb, jsonb) bool", |_, a| {
        a[1].jsonb().contains(a[0].jsonb()).map(Bool)
    }),
    scalar("? jsonb_exists(jsonb, text) bool", |_, a| {
        a[0].jsonb().has_key(a[1].str()).map(Bool)
    }),
    scalar("?| jsonb_exists_any(jsonb, text[]) bool", |_, a| {
        try_any(keys(&a[1]), |key| a[0].jsonb().has_key(key)).map(Bool)
    }),
    scalar("?& jsonb_exists_all(jsonb, text[]) bool", |_, a| {
        try_all(keys(&a[1]), |key| a[0].jsonb().has_key(key)).map(Bool)
    }),
];

/// The strings of an array, without its nulls.
pub(crate) fn keys(array: &Datum) -> impl Iterator<Item = &str> {
    strings(array.array().items())
}

pub(super) fn kind(value: &Datum) -> Kind {
    match value {
        Datum::Jsonb(value) => value.kind(),
        _ => Kind::of(value.str()),
    }
}

/// The keys and the values in an object, or null keys and the elements of an array.
pub(super) fn children(value: &Datum, wanted: Kind) -> Result<Vec<(Datum, Datum)>> {
    if kind(value) != wanted {
        return Err(Error::invalid_parameter(format!(
            "expected a JSON {}, but got a JSON {}",
            wanted.name(),
            kind(value).name()
        )));
    }
    let Datum::Jsonb(value) = value else {
        let key = |key| {
            if wanted == Kind::Object {
                Datum::text(key)
            } else {
                Datum::Null
            }
        };
        return paced(reader::children(value.str())?.into_iter())
            .map(|child| child.map(|(name, child)| (key(name), Datum::Json(child.into()))))
            .collect();
    };
    Ok(match value.node() {
        Node::Object(members) => members
            .iter()
            .map(|(key, child)| (Datum::Text(Arc::clone(key)), Datum::Jsonb(child.clone())))
            .collect(),
        _ => value
            .as_items()
            .iter()
            .map(|child| (Datum::Null, Datum::Jsonb(child.clone())))
            .collect(),
    })
}

fn elements(value: &Datum, convert: fn(Datum) -> Result<Datum>) -> Result<RowIter> {
    Ok(Box::new(
        children(value, Kind::Array)?
            .into_iter()
            .map(move |(_, child)| Ok(vec![convert(child)?])),
    ))
}

fn members(value: &Datum, convert: fn(Datum) -> Result<Datum>) -> Result<RowIter> {
    Ok(Box::new(
        children(value, Kind::Object)?
            .into_iter()
            .map(move |(key, child)| Ok(vec![key, convert(child)?])),
    ))
}

pub(super) fn field(value: &Datum, key: &str) -> Result<Datum> {
    let found = match value {
        Datum::Jsonb(value) => value.field(key).cloned().map(Datum::Jsonb),
        _ if kind(value) != Kind::Object => None,
        _ => reader::children(value.str())?
            .iter()
            .rfind(|child| child.0 == key)
            .map(|child| Datum::Json(child.1.into())),
    };
    Ok(found.unwrap_or_default())
}

fn element(value: &Datum, subscript: i64) -> Result<Datum> {
    let found = match value {
        // A scalar `jsonb` acts as an array of itself.
        Datum::Jsonb(value) if value.kind() != Kind::Object => {
            position(subscript, value.as_items().len())
                .map(|at| Datum::Jsonb(value.as_items()[at].clone()))
        }
        _ if kind(value) != Kind::Array => None,
        _ => {
            let children = reader::children(value.str())?;
            position(subscript, children.len()).map(|at| Datum::Json(children[at].1.into()))
        }
    };
    Ok(found.unwrap_or_default())
}

fn follow(value: &Datum, path: &[Datum]) -> Result<Datum> {
    path.iter().try_fold(value.clone(), |value, step| {
        if value.is_null() || step.is_null() {
            return Ok(Datum::Null);
        }
        spend(8 + step.work())?;
        match subscript(step.str()) {
            Some(subscript) if kind(&value) == Kind::Array => element(&value, subscript),
            _ => field(&value, step.str()),
        }
    })
}

/// A string without its quotes, SQL's null for JSON's, and the text of anything else.
pub(super) fn as_text(value: Datum) -> Result<Datum> {
    Ok(match &value {
        Datum::Jsonb(value) => match value.node() {
            Node::Null => Datum::Null,
            Node::String(text) => Datum::Text(text.clone()),
            _ => Datum::text(value.text()?),
        },
        Datum::Json(text) => match Kind::of(text) {
            Kind::Null => Datum::Null,
            Kind::String => Datum::text(reader::unquote(text)?),
            _ => Datum::text(text.trim_ascii()),
        },
        _ => value,
    })
}
