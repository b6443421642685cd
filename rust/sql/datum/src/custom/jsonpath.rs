//! The type `jsonpath`, and the functions that apply a path. [`crate::jsonpath`] has the language.

use std::fmt;

use crate::comparison::{equal_by, ordered_by};
use crate::error::{Error, Result};
use crate::function::{Declaration, rows, scalar, set};
use crate::json::jsonb::Jsonb;
use crate::json::reader::Kind;
use crate::jsonpath::evaluate::Query;
use crate::jsonpath::parser;
use crate::jsonpath::tree::{JsonPath, path_of};
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::CustomType;
use crate::value::Datum;
use crate::value::custom::CustomValue;

/// The first byte of the binary form, which the text follows.
const VERSION: u8 = 1;

/// `jsonpath`
pub static JSONPATH: CustomType = CustomType {
    is_comparable: false,
    receive: |context, input, ty| match input.take()? {
        [VERSION] => parse(context, &input.text(context)?, ty),
        _ => Err(input.invalid()),
    },
    functions: FUNCTIONS,
    ..CustomType::new(
        ["_jsonpath", "jsonpath"],
        [4072, 4073],
        ("jsonpath_", [4001, 4003, 4002, 4004]),
        parse,
    )
};

macro_rules! signature {
    ($name:literal, $result:literal) => {
        concat!(
            $name,
            "(target:jsonb, path:jsonpath, vars:jsonb={}, silent:bool=false) ",
            $result
        )
    };
}

#[rustfmt::skip]
const FUNCTIONS: &[Declaration] = &[
    scalar("@? jsonb_path_exists_opr(jsonb, jsonpath) bool", |_, a| operator(a).exists().map(truth)),
    scalar("@@ jsonb_path_match_opr(jsonb, jsonpath) bool", |_, a| operator(a).truth().map(truth)),
    scalar(signature!("jsonb_path_exists", "bool"), |_, a| query(None, a)?.exists().map(truth)),
    scalar(signature!("jsonb_path_exists_tz", "bool stable"), |c, a| query(Some(c), a)?.exists().map(truth)),
    scalar(signature!("jsonb_path_match", "bool"), |_, a| query(None, a)?.truth().map(truth)),
    scalar(signature!("jsonb_path_match_tz", "bool stable"), |c, a| query(Some(c), a)?.truth().map(truth)),
    set(signature!("jsonb_path_query", "jsonb"), |_, a| rows(all(None, a)?)),
    set(signature!("jsonb_path_query_tz", "jsonb stable"), |c, a| rows(all(Some(c), a)?)),
    scalar(signature!("jsonb_path_query_array", "jsonb"), |_, a| array(None, a)),
    scalar(signature!("jsonb_path_query_array_tz", "jsonb stable"), |c, a| array(Some(c), a)),
    scalar(signature!("jsonb_path_query_first", "jsonb"), |_, a| first(None, a)),
    scalar(signature!("jsonb_path_query_first_tz", "jsonb stable"), |c, a| first(Some(c), a)),
];

fn operator(a: &[Datum]) -> Query<'_> {
    Query {
        path: path_of(&a[1]),
        document: a[0].jsonb(),
        variables: None,
        passed: None,
        is_silent: true,
        zone: None,
    }
}

fn query<'a>(zone: Option<&'a Context>, a: &'a [Datum]) -> Result<Query<'a>> {
    let variables = match a.get(2).map(Datum::jsonb) {
        None => Jsonb::object(Vec::new())?,
        Some(given) if given.kind() == Kind::Object => given.clone(),
        Some(_) => {
            return Err(Error::invalid_parameter(
                "\"vars\" argument is not an object",
            ));
        }
    };
    Ok(Query {
        variables: Some(variables),
        is_silent: a.get(3).is_some_and(Datum::bool),
        zone,
        ..operator(a)
    })
}

fn truth(value: Option<bool>) -> Datum {
    value.map_or(Datum::Null, Datum::Bool)
}

fn all(zone: Option<&Context>, a: &[Datum]) -> Result<Vec<Datum>> {
    Ok(query(zone, a)?
        .items()?
        .into_iter()
        .map(Datum::Jsonb)
        .collect())
}

fn first(zone: Option<&Context>, a: &[Datum]) -> Result<Datum> {
    Ok(all(zone, a)?.into_iter().next().unwrap_or_default())
}

fn array(zone: Option<&Context>, a: &[Datum]) -> Result<Datum> {
    Jsonb::array(query(zone, a)?.items()?).map(Datum::Jsonb)
}

fn parse(_: &Context, text: &str, _: Type) -> Result<Datum> {
    let path = parser::parse(text)?;
    Ok(Datum::custom(JsonPath {
        text: path.text()?,
        path,
    }))
}

impl CustomValue for JsonPath {
    fn ty(&self) -> Type {
        JSONPATH.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(self.text.clone())
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        out.push(VERSION);
        context.styles.encoding.encode(&self.text, out)
    }

    fn sort_key(&self, _: &mut Vec<u8>) -> Result<()> {
        Err(Error::unsupported("a key of type jsonpath"))
    }

    fn heap_bytes(&self) -> usize {
        8 * self.text.len()
    }
}

impl fmt::Debug for JsonPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

equal_by!(JsonPath, text);
ordered_by!(JsonPath, text);
