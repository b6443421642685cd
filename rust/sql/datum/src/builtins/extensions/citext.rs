//! The functions of `citext`. Each calls its namesake for text in a way that ignores case.

use crate::builtins::aggregate::basic::{greatest, least};
use crate::builtins::patterns::{all_matches, first_match, is_ilike, is_match, replace, split};
use crate::builtins::strings::{lower, position, translate, upper};
use crate::error::Result;
use crate::function::{Declaration, aggregate, rows, scalar, set};
use crate::time::Context;
use crate::value::Datum::{self, Bool};

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    aggregate("min(citext) citext", least),
    aggregate("max(citext) citext", greatest),
    scalar("~~ ~~*(citext, T) bool for citext text", |c, a| {
        is_ilike(&texts(c, a)?).map(Bool)
    }),
    scalar("!~~ !~~*(citext, T) bool for citext text", |c, a| {
        Ok(Bool(!is_ilike(&texts(c, a)?)?))
    }),
    scalar("~ ~*(citext, T) bool for citext text", |c, a| {
        is_match(&texts(c, a)?, "i").map(Bool)
    }),
    scalar("!~ !~*(citext, T) bool for citext text", |c, a| {
        Ok(Bool(!is_match(&texts(c, a)?, "i")?))
    }),
    scalar("regexp_match(citext, citext, text?) text[]", |c, a| {
        first_match(c, &with_flags(c, a, 2)?)
    }),
    set("regexp_matches(citext, citext, text?) text[]", |c, a| {
        all_matches(c, &with_flags(c, a, 2)?)
    }),
    scalar(
        "regexp_replace(citext, citext, text, text?) text",
        |c, a| {
            let a = with_flags(c, a, 3)?;
            replace(&a, a[3].str(), 0, None)
        },
    ),
    scalar(
        "regexp_split_to_array(citext, citext, text?) text[]",
        |c, a| split(&with_flags(c, a, 2)?).map(Datum::list),
    ),
    set(
        "regexp_split_to_table(citext, citext, text?) text",
        |c, a| rows(split(&with_flags(c, a, 2)?)?),
    ),
    scalar("replace(citext, citext, citext) text", |c, a| {
        replace(&texts(c, a)?, "giq", 0, None)
    }),
    scalar("split_part(citext, citext, int4) text", |c, a| {
        let parts = split(&texts(c, &[a[0].clone(), a[1].clone(), Datum::text("iq")])?)?;
        Ok(Datum::list(parts).array().get(&[a[2].int()]))
    }),
    scalar("strpos(citext, citext) int4", |c, a| {
        position(
            &lower(&a[0].cast_to_text(c)?)?,
            &lower(&a[1].cast_to_text(c)?)?,
        )
    }),
    scalar("translate(citext, citext, text) text", |c, a| {
        let a = texts(c, a)?;
        let once = translate(
            c,
            &[a[0].clone(), Datum::text(lower(a[1].str())?), a[2].clone()],
        )?;
        translate(c, &[once, Datum::text(upper(a[1].str())?), a[2].clone()])
    }),
];

fn texts(context: &Context, arguments: &[Datum]) -> Result<Vec<Datum>> {
    arguments
        .iter()
        .map(|value| value.cast_to_text(context).and_then(Datum::long_text))
        .collect()
}

/// The arguments as text. The flags at a position start with `i`, which a `c` of the caller overrides.
fn with_flags(context: &Context, arguments: &[Datum], at: usize) -> Result<Vec<Datum>> {
    let mut all = texts(context, &arguments[..at])?;
    all.push(Datum::text(format!(
        "i{}",
        arguments.get(at).map_or("", Datum::str)
    )));
    Ok(all)
}
