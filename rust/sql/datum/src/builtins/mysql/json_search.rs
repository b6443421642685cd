//! `JSON_SEARCH`, and the parts of `JSON_VALUE`.

use super::json::unquoted;
use super::patterns::is_like;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::json::jsonb::{Jsonb, Node};
use crate::mysql::json::Path;
use crate::pattern::like;
use crate::value::Datum;

/// The states of `JSON_VALUE` without a value. They are the numbers of MySQL's errors.
const MISSING: i64 = 3966;
const SEVERAL: i64 = 3967;
const OUT_OF_RANGE: i64 = 1690;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar(
        "json_search(jsonb, text, text, text?...) jsonb nulls",
        |_, a| search(a),
    ),
    // These two take a document, a path, and the kind of the result.
    scalar("_json_value_text(jsonb, text, text) text", |_, a| {
        Ok(value(a)?.unwrap_or(Datum::Null))
    }),
    scalar("_json_value_state(jsonb, text, text) int8", |_, a| {
        Ok(value(a)?.err().map_or(Datum::Null, Datum::Int))
    }),
    scalar("_json_value_fault(int8) text nulls", |_, a| {
        let number = a[0].non_null().map_or(OUT_OF_RANGE, Datum::int);
        let message = match number {
            MISSING => "No value was found by 'json_value' on the specified path.",
            SEVERAL => "More than one value was found by 'json_value' on the specified path.",
            _ => "the value that 'json_value' has found does not fit the type of its result",
        };
        Err(Error::new(SqlState::DATA_EXCEPTION, message).mysql(number as u16))
    }),
];

/// Whether an argument says `all`, and not `one`.
pub(super) fn wants_all(word: &str) -> Result<bool> {
    match word.to_ascii_lowercase().as_str() {
        "one" => Ok(false),
        "all" => Ok(true),
        _ => Err(
            Error::invalid_parameter("The oneOrAll argument may take 'one' or 'all'").mysql(3154),
        ),
    }
}

fn search(a: &[Datum]) -> Result<Datum> {
    let roots = a.get(4..).unwrap_or_default();
    if a[..3].iter().chain(roots).any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    let wants_all = wants_all(a[1].str())?;
    let pattern = match a.get(3).and_then(Datum::non_null).map(Datum::str) {
        None | Some("") => a[2].str().to_owned(),
        Some(escape) => {
            like::with_backslash(a[2].str(), escape).map_err(|error| error.mysql(1210))?
        }
    };
    let whole = [Datum::text("$")];
    let (mut found, mut seen, mut bytes) = (Vec::new(), rustc_hash::FxHashSet::default(), 0);
    for root in if roots.is_empty() { &whole[..] } else { roots } {
        Path::parse(root.str())?.visit_within(a[0].jsonb(), &mut |json, place| {
            if let Node::String(text) = json.node()
                && json.subtype().is_none()
                && (wants_all || found.is_empty())
                && is_like(text.as_bytes(), &pattern)?
                && seen.insert(place.to_owned())
            {
                bytes += 2 * place.len();
                check_size(bytes)?;
                found.push(Jsonb::scalar(Node::String(place.into())));
            }
            Ok(())
        })?;
    }
    Ok(match found.len() {
        0 => Datum::Null,
        1 => Datum::Jsonb(found.remove(0)),
        _ => Datum::Jsonb(Jsonb::array(found)?),
    })
}

/// The text that is to be converted to the result's type, or else a state.
fn value(a: &[Datum]) -> Result<Result<Datum, i64>> {
    let only = match Path::parse(a[1].str())?.find(a[0].jsonb())?[..] {
        [] => return Ok(Err(MISSING)),
        [only] => only,
        _ => return Ok(Err(SEVERAL)),
    };
    Ok(Ok(match (a[2].str(), only.node()) {
        (_, Node::Null) => Datum::Null,
        ("json", _) => Datum::text(only.text()?),
        ("text", _) | ("time", Node::String(_)) => Datum::Text(unquoted(only)?),
        ("time", _) | (_, Node::Array(_) | Node::Object(_)) => return Ok(Err(OUT_OF_RANGE)),
        (_, Node::Bool(holds)) => Datum::text(if *holds { "1" } else { "0" }),
        ("integer", Node::String(text)) if text.trim_start().parse::<i128>().is_err() => {
            return Ok(Err(OUT_OF_RANGE));
        }
        _ => Datum::Text(unquoted(only)?),
    }))
}
