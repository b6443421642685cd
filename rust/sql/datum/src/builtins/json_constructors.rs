//! `IS JSON`, the constructors of SQL/JSON, and the aggregates that skip nulls or demand unique keys.

use rustc_hash::FxHashSet;

use super::aggregate::collect::{gather, json_rows};
use super::json_build::{json_array, json_key, json_members, jsonb_array, jsonb_object, pairs};
use crate::error::{Result, SqlState, ensure};
use crate::function::{Declaration, aggregate, scalar};
use crate::interrupt::spend;
use crate::json::reader::{self, Kind};
use crate::time::Context;
use crate::value::{Datum, each, to_json};

const DUPLICATE_KEY: SqlState = SqlState("22030");

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    // The arguments are the value, the kind that it must have, and whether its keys must be unique.
    scalar("_is_json(T, text, bool) bool for text json jsonb", is_json),
    scalar("_json_unique(text) json", |_, a| match reader::has_unique_keys(a[0].str())? {
        true => Ok(Datum::Json(a[0].str().into())),
        false => Err(DUPLICATE_KEY.error("duplicate JSON object key value")),
    }),
    // The arguments are `{}`, `[]` or `null` for a scalar, ABSENT ON NULL, WITH UNIQUE KEYS, and the contents.
    scalar("_json_filled(T, bool, bool, any...?) T nulls for json jsonb", filled),
    scalar("_json_filled_styled _json_filled_stable(T, bool, bool, any...?) T stable nulls for json jsonb", filled),
    aggregate("json_agg_strict(anyelement) json stable nulls", || gather(|c, a| json_rows(c, &present(a)?))),
    aggregate("jsonb_agg_strict(anyelement) jsonb stable nulls", || gather(|c, a| jsonb_array(c, &present(a)?))),
    aggregate("json_object_agg_strict(any, any) json stable nulls", || gather(json_of_rows::<true, false>)),
    aggregate("json_object_agg_unique(any, any) json stable nulls", || gather(json_of_rows::<false, true>)),
    aggregate("json_object_agg_unique_strict(any, any) json stable nulls", || gather(json_of_rows::<true, true>)),
    aggregate("jsonb_object_agg_strict(any, any) jsonb stable nulls", || gather(jsonb_of_rows::<true, false>)),
    aggregate("jsonb_object_agg_unique(any, any) jsonb stable nulls", || gather(jsonb_of_rows::<false, true>)),
    aggregate("jsonb_object_agg_unique_strict(any, any) jsonb stable nulls", || gather(jsonb_of_rows::<true, true>)),
];

fn is_json(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (kind, checked) = match &a[0] {
        Datum::Jsonb(value) => (value.kind(), Ok(true)),
        text if a[2].bool() => (Kind::of(text.str()), reader::has_unique_keys(text.str())),
        text => (
            Kind::of(text.str()),
            reader::validate(text.str()).map(|()| true),
        ),
    };
    let is_valid = match checked {
        Err(error) if error.is_of_input() => false,
        other => other?,
    };
    let has_kind = match a[1].str() {
        "value" => true,
        "scalar" => kind < Kind::Array,
        name => kind.name() == name,
    };
    Ok(Datum::Bool(is_valid && has_kind))
}

fn present(values: &[Datum]) -> Result<Vec<Datum>> {
    each(values)
        .filter_map(|value| value.map(|value| value.non_null().cloned()).transpose())
        .collect()
}

/// Which members an object takes.
#[derive(Clone, Copy)]
struct Members {
    skips_nulls: bool,
    is_unique: bool,
}

impl Members {
    /// The keys and values that stay. The key of a skipped value must be unique too.
    fn kept(
        self,
        context: &Context,
        values: &[Datum],
        key_of: fn(&Context, &Datum) -> Result<String>,
    ) -> Result<Vec<Datum>> {
        let (mut kept, mut keys) = (Vec::new(), FxHashSet::default());
        for pair in pairs(values)? {
            let key = key_of(context, &pair[0])?;
            spend(32 + key.len())?;
            ensure(!self.is_unique || keys.insert(key.clone()), || {
                DUPLICATE_KEY.error(format!("duplicate JSON object key value: \"{key:.100}\""))
            })?;
            if !self.skips_nulls || !pair[1].is_null() {
                kept.extend([Datum::text(key), pair[1].clone()]);
            }
        }
        Ok(kept)
    }

    fn json(self, context: &Context, values: &[Datum], open: &str, close: &str) -> Result<Datum> {
        json_members(context, &self.kept(context, values, json_key)?, open, close)
    }

    fn jsonb(self, context: &Context, values: &[Datum]) -> Result<Datum> {
        jsonb_object(context, &self.kept(context, values, to_json::key)?)
    }
}

fn json_of_rows<const STRICT: bool, const UNIQUE: bool>(c: &Context, a: &[Datum]) -> Result<Datum> {
    Members {
        skips_nulls: STRICT,
        is_unique: UNIQUE,
    }
    .json(c, a, "{ ", " }")
}

fn jsonb_of_rows<const STRICT: bool, const UNIQUE: bool>(
    c: &Context,
    a: &[Datum],
) -> Result<Datum> {
    Members {
        skips_nulls: STRICT,
        is_unique: UNIQUE,
    }
    .jsonb(c, a)
}

fn filled(context: &Context, a: &[Datum]) -> Result<Datum> {
    let [
        empty,
        Datum::Bool(skips_nulls),
        Datum::Bool(is_unique),
        values @ ..,
    ] = a
    else {
        return Ok(Datum::Null);
    };
    let members = Members {
        skips_nulls: *skips_nulls,
        is_unique: *is_unique,
    };
    let (kind, is_binary) = match empty {
        Datum::Jsonb(value) => (value.kind(), true),
        Datum::Json(text) => (Kind::of(text), false),
        _ => return Ok(Datum::Null),
    };
    let array = if is_binary { jsonb_array } else { json_array };
    match (kind, values) {
        (Kind::Object, _) if is_binary => members.jsonb(context, values),
        (Kind::Object, _) => members.json(context, values, "{", "}"),
        (Kind::Array, _) if members.skips_nulls => array(context, &present(values)?),
        (Kind::Array, _) => array(context, values),
        (_, [] | [Datum::Null, ..]) => Ok(Datum::Null),
        (_, [value, ..]) if is_binary => to_json::to_jsonb(context, value).map(Datum::Jsonb),
        (_, [value, ..]) => {
            let mut out = String::new();
            to_json::write(&mut out, context, value, ",").map(|()| Datum::Json(out.into()))
        }
    }
}
