//! Builds and changes `json` and `jsonb` values.

use super::json_access::keys;
use crate::chunked;
use crate::error::{Error, Field, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::json::edit::Edit;
use crate::json::jsonb::{Jsonb, Member, Node};
use crate::json::{reader, write_string};
use crate::time::Context;
use crate::value::array::subscript_error;
use crate::value::to_json::{self, to_jsonb};
use crate::value::{Datum, strings};

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("to_json(anyelement) json stable", to_json),
    scalar("array_to_json(anyarray, bool?) json stable", to_json),
    scalar("row_to_json(record, bool?) json stable", to_json),
    scalar("to_jsonb(anyelement) jsonb stable", |c, a| {
        to_jsonb(c, &a[0]).map(Datum::Jsonb)
    }),
    scalar("json_build_array(any...?) json stable nulls", json_array),
    scalar("jsonb_build_array(any...?) jsonb stable nulls", jsonb_array),
    scalar("json_build_object(any...?) json stable nulls", json_object),
    scalar(
        "jsonb_build_object(any...?) jsonb stable nulls",
        jsonb_object,
    ),
    scalar("json_object(text[], text[]?) json", |c, a| {
        json_object(c, &alternating(a)?)
    }),
    scalar("jsonb_object(text[], text[]?) jsonb", |c, a| {
        jsonb_object(c, &alternating(a)?)
    }),
    scalar(
        "json_strip_nulls(target:json, strip_in_arrays:bool=false) json",
        |_, a| {
            json(reader::strip_nulls(
                a[0].str(),
                a.get(1).is_some_and(Datum::bool),
            )?)
        },
    ),
    scalar(
        "jsonb_strip_nulls(target:jsonb, strip_in_arrays:bool=false) jsonb",
        |_, a| {
            reader::parse(&reader::strip_nulls(
                &a[0].jsonb().text()?,
                a.get(1).is_some_and(Datum::bool),
            )?)
            .map(Datum::Jsonb)
        },
    ),
    scalar("jsonb_pretty(jsonb) text", |_, a| {
        a[0].jsonb().pretty().map(Datum::text)
    }),
    scalar("|| jsonb_concat(jsonb, jsonb) jsonb", |_, a| {
        a[0].jsonb().concat(a[1].jsonb()).map(Datum::Jsonb)
    }),
    scalar("-(jsonb, text) jsonb", |_, a| {
        a[0].jsonb()
            .without_keys(&[a[1].str()].into_iter().collect())
            .map(Datum::Jsonb)
    }),
    scalar("-(jsonb, text[]) jsonb", |_, a| {
        a[0].jsonb()
            .without_keys(&keys(&a[1]).collect())
            .map(Datum::Jsonb)
    }),
    scalar("- jsonb_delete(jsonb, int4) jsonb", |_, a| {
        a[0].jsonb().without_element(a[1].int()).map(Datum::Jsonb)
    }),
    scalar("#- jsonb_delete_path(jsonb, text[]) jsonb", |_, a| {
        edit(a, Edit::Delete)
    }),
    scalar("jsonb_delete(jsonb, text...) jsonb", |_, a| {
        let keys = strings(&a[1..]);
        a[0].jsonb().without_keys(&keys.collect()).map(Datum::Jsonb)
    }),
    scalar(
        "jsonb_set(jsonb_in:jsonb, path:text[], replacement:jsonb, create_if_missing:bool=true) jsonb",
        |_, a| set(a, a[2].jsonb()),
    ),
    scalar(
        "jsonb_set_lax(jsonb_in:jsonb, path:text[], replacement:jsonb, create_if_missing:bool=true, \
         null_value_treatment:text=use_json_null) jsonb nulls",
        set_lax,
    ),
    scalar(
        "jsonb_insert(jsonb_in:jsonb, path:text[], replacement:jsonb, insert_after:bool=false) jsonb",
        |_, a| {
            edit(
                a,
                Edit::Insert {
                    value: a[2].jsonb(),
                    after: a.get(3).is_some_and(Datum::bool),
                },
            )
        },
    ),
];

fn json(text: String) -> Result<Datum> {
    Ok(Datum::Json(text.into()))
}

fn to_json(context: &Context, a: &[Datum]) -> Result<Datum> {
    let mut out = String::new();
    to_json::write(
        &mut out,
        context,
        &a[0],
        if a.get(1).is_some_and(Datum::bool) {
            ",\n "
        } else {
            ","
        },
    )?;
    json(out)
}

pub(super) fn json_array(context: &Context, a: &[Datum]) -> Result<Datum> {
    let mut out = String::from("[");
    for (index, value) in a.iter().enumerate() {
        out.push_str(if index > 0 { ", " } else { "" });
        to_json::write(&mut out, context, value, ",")?;
    }
    json(out + "]")
}

/// The key of a `json` object. For null, `jsonb` has another error.
pub(super) fn json_key(context: &Context, value: &Datum) -> Result<String> {
    match value {
        Datum::Null => Err(null_key()),
        _ => to_json::key(context, value),
    }
}

fn null_key() -> Error {
    SqlState::NULL_VALUE_NOT_ALLOWED.error("null value not allowed for object key")
}

pub(super) fn pairs(a: &[Datum]) -> Result<std::slice::Chunks<'_, Datum>> {
    if a.len() % 2 == 1 {
        return Err(
            Error::invalid_parameter("argument list must have even number of elements").with(
                Field::Hint,
                "The arguments must alternate between keys and values.",
            ),
        );
    }
    Ok(a.chunks(2))
}

fn member(context: &Context, pair: &[Datum]) -> Result<Member> {
    Ok((
        to_json::key(context, &pair[0])?.into(),
        to_jsonb(context, &pair[1])?,
    ))
}

fn json_object(context: &Context, a: &[Datum]) -> Result<Datum> {
    json_members(context, a, "{", "}")
}

/// Writes alternating keys and values between two delimiters.
pub(super) fn json_members(c: &Context, a: &[Datum], open: &str, close: &str) -> Result<Datum> {
    let mut out = String::from(open);
    for (index, pair) in pairs(a)?.enumerate() {
        out.push_str(if index > 0 { ", " } else { "" });
        write_string(&mut out, &json_key(c, &pair[0])?)?;
        out.push_str(" : ");
        to_json::write(&mut out, c, &pair[1], ",")?;
    }
    json(out + close)
}

pub(super) fn jsonb_object(context: &Context, a: &[Datum]) -> Result<Datum> {
    Jsonb::object(
        pairs(a)?
            .map(|pair| member(context, pair))
            .collect::<Result<_>>()?,
    )
    .map(Datum::Jsonb)
}

pub(super) fn jsonb_array(context: &Context, a: &[Datum]) -> Result<Datum> {
    let items = a.iter().map(|value| to_jsonb(context, value));
    Jsonb::array(items.collect::<Result<_>>()?).map(Datum::Jsonb)
}

/// Keys and values in turn, from one array that has both or from one array of each.
pub(crate) fn alternating(a: &[Datum]) -> Result<Vec<Datum>> {
    let (first, lengths) = (a[0].array().items(), a[0].array().lengths());
    let items = match (a.get(1).map(Datum::array), &lengths[..]) {
        (None, [] | [_] | [_, 2]) if first.len() % 2 == 0 => chunked::cloned(first)?,
        (Some(values), [] | [_]) if values.lengths() == lengths => {
            let pairs = first.iter().zip(values.items());
            chunked::cloned(pairs.flat_map(|(key, value)| [key, value]))?
        }
        _ => {
            return Err(subscript_error(
                "the arrays must hold one value for each key",
            ));
        }
    };
    if items.iter().step_by(2).any(Datum::is_null) {
        return Err(null_key());
    }
    Ok(items)
}

fn set(a: &[Datum], value: &Jsonb) -> Result<Datum> {
    let create = a.get(3).is_none_or(Datum::bool);
    edit(a, Edit::Set { value, create })
}

fn set_lax(_: &Context, a: &[Datum]) -> Result<Datum> {
    if a[..2].iter().chain(a.get(3)).any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    match a.get(4).map_or(Some("use_json_null"), |treatment| {
        treatment.non_null().map(Datum::str)
    }) {
        Some(_) if !a[2].is_null() => set(a, a[2].jsonb()),
        Some("use_json_null") => set(a, &Jsonb::scalar(Node::Null)),
        Some("delete_key") => edit(a, Edit::Delete),
        Some("return_target") => Ok(a[0].clone()),
        Some("raise_exception") => Err(SqlState::NULL_VALUE_NOT_ALLOWED
            .error("JSON value must not be null")
            .with_detail(
                "Exception was raised because null_value_treatment is \"raise_exception\".",
            )
            .with(
                Field::Hint,
                "To avoid, either change the null_value_treatment argument \
                    or ensure that an SQL NULL is not passed.",
            )),
        _ => Err(Error::invalid_parameter(
            "null_value_treatment must be delete_key, return_target, use_json_null or raise_exception",
        )),
    }
}

fn edit(a: &[Datum], edit: Edit) -> Result<Datum> {
    if a[1].array().dimensions().len() > 1 {
        return Err(subscript_error("wrong number of array subscripts"));
    }
    let path: Vec<_> = a[1]
        .array()
        .items()
        .iter()
        .map(|step| step.non_null().map(Datum::str))
        .collect();
    a[0].jsonb().edited(&path, edit).map(Datum::Jsonb)
}
