//! Calls with `VARIADIC`. The binder turns `f(a, VARIADIC b)` into `_variadic_f(a, b)`.

use super::overloads;
use crate::error::Result;
use crate::function::{Body, Declaration, scalar};
use crate::time::Context;
use crate::value::Datum;

macro_rules! variadic {
    ($name:literal, $rest:literal) => {
        scalar(concat!("_variadic_", $name, $rest), |c, a| {
            spread($name, c, a)
        })
    };
}

pub(super) const FUNCTIONS: &[Declaration] = &[
    variadic!("concat", "(anyarray) text stable"),
    variadic!("concat_ws", "(text, anyarray) text stable"),
    variadic!("format", "(text, anyarray) text stable nulls"),
    variadic!("json_build_array", "(anyarray) json stable"),
    variadic!("json_build_object", "(anyarray) json stable"),
    variadic!(
        "json_extract_path",
        "(from_json:json, path_elems:text[]) json"
    ),
    variadic!(
        "json_extract_path_text",
        "(from_json:json, path_elems:text[]) text"
    ),
    variadic!("jsonb_build_array", "(anyarray) jsonb stable"),
    variadic!("jsonb_build_object", "(anyarray) jsonb stable"),
    variadic!("jsonb_delete", "(jsonb, text[]) jsonb"),
    variadic!(
        "jsonb_extract_path",
        "(from_json:jsonb, path_elems:text[]) jsonb"
    ),
    variadic!(
        "jsonb_extract_path_text",
        "(from_json:jsonb, path_elems:text[]) text"
    ),
    variadic!("num_nonnulls", "(anyarray) int4"),
    variadic!("num_nulls", "(anyarray) int4"),
    variadic!("datemultirange", "(daterange[]) datemultirange"),
    variadic!("int4multirange", "(int4range[]) int4multirange"),
    variadic!("int8multirange", "(int8range[]) int8multirange"),
    variadic!("nummultirange", "(numrange[]) nummultirange"),
    variadic!("tsmultirange", "(tsrange[]) tsmultirange"),
    variadic!("tstzmultirange", "(tstzrange[]) tstzmultirange"),
];

/// Calls a function with the elements of the last argument in its place.
fn spread(name: &str, context: &Context, arguments: &[Datum]) -> Result<Datum> {
    let function = overloads(name).iter().find(|of| of.is_variadic);
    let (Some(Body::Scalar(body)), [fixed @ .., array]) = (function.map(|of| of.body), arguments)
    else {
        unreachable!("{name} is a variadic scalar function");
    };
    let elements = array
        .non_null()
        .map_or(&[][..], |array| array.array().items());
    body(context, &[fixed, elements].concat())
}
