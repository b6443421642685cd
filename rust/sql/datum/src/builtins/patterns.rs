//! Pattern-matching operators and the `regexp_` functions.

use std::ops::Range;
use std::rc::Rc;

use super::binary::{narrowed, widened};
use super::strings::{count, lower, nth, push_bounded};
use crate::chunked::{self, offset};
use crate::error::{Error, Result, check_size};
use crate::function::{Declaration, RowIter, rows, scalar, set};
use crate::interrupt::spend;
use crate::pattern::like;
use crate::pattern::regex::{Match, Options, Regex};
use crate::time::Context;
use crate::value::Datum::{self, Bool};

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("~~(T, text) bool for text bpchar", |_, a| {
        is_like(a, true).map(Bool)
    }),
    scalar("!~~(T, text) bool for text bpchar", |_, a| {
        Ok(Bool(!is_like(a, true)?))
    }),
    scalar("~~(bytea, bytea) bool", |_, a| is_like(a, false).map(Bool)),
    scalar("!~~(bytea, bytea) bool", |_, a| {
        Ok(Bool(!is_like(a, false)?))
    }),
    scalar("~~*(T, text) bool for text bpchar", |_, a| {
        is_ilike(a).map(Bool)
    }),
    scalar("!~~*(T, text) bool for text bpchar", |_, a| {
        Ok(Bool(!is_ilike(a)?))
    }),
    scalar("like_escape(text, text) text", |_, a| {
        like::with_backslash(a[0].str(), a[1].str()).and_then(Datum::long_text)
    }),
    scalar("like_escape(bytea, bytea) bytea", |_, a| {
        narrowed(&like::with_backslash(
            &widened(a[0].bytes())?,
            &widened(a[1].bytes())?,
        )?)
    }),
    scalar("similar_to_escape(text, text?) text", |_, a| {
        like::similar_to_regex(a[0].str(), a.get(1).map_or("\\", Datum::str))
            .and_then(Datum::long_text)
    }),
    scalar("~(T, text) bool for text bpchar", |_, a| {
        is_match(a, "").map(Bool)
    }),
    scalar("!~(T, text) bool for text bpchar", |_, a| {
        Ok(Bool(!is_match(a, "")?))
    }),
    scalar("~*(T, text) bool for text bpchar", |_, a| {
        is_match(a, "i").map(Bool)
    }),
    scalar("!~*(T, text) bool for text bpchar", |_, a| {
        Ok(Bool(!is_match(a, "i")?))
    }),
    scalar("substring(text, text) text", |_, a| {
        substring(a[0].str(), a[1].str())
    }),
    scalar("substring(text, text, text) text", |_, a| {
        substring(a[0].str(), &like::similar_to_regex(a[1].str(), a[2].str())?)
    }),
    scalar(
        "regexp_like(string:text, pattern:text, flags:text?) bool",
        |_, a| is_match(a, flags(a, 2)).map(Bool),
    ),
    scalar(
        "regexp_match(string:text, pattern:text, flags:text?) text[]",
        first_match,
    ),
    set(
        "regexp_matches(string:text, pattern:text, flags:text?) text[]",
        all_matches,
    ),
    scalar(
        "regexp_replace(string:text, pattern:text, replacement:text, flags:text?) text",
        |_, a| replace(a, flags(a, 3), 0, None),
    ),
    scalar(
        "regexp_replace(string:text, pattern:text, replacement:text, start:int4, N:int4?, flags:text?) text",
        |_, a| {
            let occurrence = a.get(4).map(|_| parameter(a, 4, "n", 0)).transpose()?;
            replace(
                a,
                flags(a, 5),
                start(a, 3)?.unwrap_or(usize::MAX),
                occurrence,
            )
        },
    ),
    scalar(
        "regexp_count(string:text, pattern:text, start:int4?, flags:text?) int4",
        |_, a| {
            let (start, regex) = (start(a, 2)?, compile(a[1].str(), flags(a, 3))?);
            let mut matches = start
                .into_iter()
                .flat_map(|start| regex.matches(a[0].str(), start, false));
            matches
                .try_fold(0, |count, found| found.map(|_| count + 1))
                .map(Datum::Int)
        },
    ),
    scalar(
        "regexp_substr(string:text, pattern:text, start:int4?, N:int4?, flags:text?, subexpr:int4?) text",
        |_, a| Ok(part(a[0].str(), occurrence(a, 4)?)),
    ),
    scalar(
        "regexp_instr(string:text, pattern:text, start:int4?, N:int4?, endoption:int4?, flags:text?, subexpr:int4?) int4",
        |_, a| {
            let side @ 0..=1 = parameter(a, 4, "endoption", 0)? else {
                return Err(Error::invalid_parameter(
                    "parameter \"endoption\" must be 0 or 1",
                ));
            };
            let position = |range: Range<usize>| {
                a[0].str()[..[range.start, range.end][side]].chars().count() + 1
            };
            Ok(Datum::count(occurrence(a, 5)?.map_or(0, position)))
        },
    ),
    scalar(
        "regexp_split_to_array(string:text, pattern:text, flags:text?) text[]",
        |_, a| split(a).map(Datum::list),
    ),
    set(
        "regexp_split_to_table(string:text, pattern:text, flags:text?) text",
        |_, a| rows(split(a)?),
    ),
];

fn is_like(a: &[Datum], is_utf8: bool) -> Result<bool> {
    like::matches(a[0].bytes(), a[1].bytes(), is_utf8)
}

pub(super) fn is_ilike(a: &[Datum]) -> Result<bool> {
    like::matches(
        lower(a[0].str())?.as_bytes(),
        lower(a[1].str())?.as_bytes(),
        true,
    )
}

fn flags(a: &[Datum], at: usize) -> &str {
    a.get(at).map_or("", Datum::str)
}

/// An optional integer argument, which is `min` by default.
fn parameter(a: &[Datum], at: usize, name: &str, min: i64) -> Result<usize> {
    match a.get(at).map_or(min, Datum::int) {
        value if value < min => Err(Error::invalid_parameter(format!(
            "invalid value for parameter \"{name}\": {value}"
        ))),
        value => Ok(count(value)),
    }
}

/// The byte at which the search starts, unless that is beyond the end of the text.
fn start(a: &[Datum], at: usize) -> Result<Option<usize>> {
    let skipped = parameter(a, at, "start", 1)? - 1;
    Ok((skipped <= a[0].str().chars().count()).then(|| offset(a[0].str(), skipped)))
}

fn compile(pattern: &str, flags: &str) -> Result<Rc<Regex>> {
    let mut options = Options::default();
    for (round, flag) in flags.chars().enumerate() {
        chunked::tick(round)?;
        if !options.set(flag)? {
            return Err(Error::invalid_parameter(format!(
                "invalid regular expression option for this function: \"{flag}\""
            )));
        }
    }
    Regex::get(pattern, options)
}

pub(super) fn is_match(a: &[Datum], flags: &str) -> Result<bool> {
    compile(a[1].str(), flags)?.is_match(a[0].str())
}

fn part(text: &str, range: Option<Range<usize>>) -> Datum {
    range.map_or(Datum::Null, |range| Datum::text(&text[range]))
}

/// The first group of the first match, or all of it if the pattern has no groups.
fn substring(text: &str, pattern: &str) -> Result<Datum> {
    let found = nth(compile(pattern, "")?.matches(text, 0, true), 0)?;
    Ok(part(
        text,
        found.and_then(|found| found.group(found.groups.len().min(1))),
    ))
}

fn groups(text: &str, found: &Match) -> Datum {
    let numbers = found.groups.len().min(1)..=found.groups.len();
    Datum::list(
        numbers
            .map(|number| part(text, found.group(number)))
            .collect(),
    )
}

pub(super) fn first_match(_: &Context, a: &[Datum]) -> Result<Datum> {
    let regex = compile(a[1].str(), flags(a, 2))?;
    let found = nth(regex.matches(a[0].str(), 0, true), 0)?;
    Ok(found.map_or(Datum::Null, |found| groups(a[0].str(), &found)))
}

pub(super) fn all_matches(_: &Context, a: &[Datum]) -> Result<RowIter> {
    let (text, flags) = (a[0].str(), flags(a, 2));
    let regex = compile(a[1].str(), &flags.replace('g', ""))?;
    let (mut arrays, mut bytes) = (Vec::new(), 0);
    for found in regex
        .matches(text, 0, true)
        .take(if flags.contains('g') { usize::MAX } else { 1 })
    {
        let array = groups(text, &found?);
        spend(array.heap_bytes())?;
        bytes += array.heap_bytes();
        check_size(bytes)?;
        arrays.push(array);
    }
    rows(arrays)
}

/// The range that the start, the occurrence, the flags and the group in the arguments select.
fn occurrence(a: &[Datum], flags_at: usize) -> Result<Option<Range<usize>>> {
    let (start, n, group) = (
        start(a, 2)?,
        parameter(a, 3, "n", 1)?,
        parameter(a, flags_at + 1, "subexpr", 0)?,
    );
    let regex = compile(a[1].str(), flags(a, flags_at))?;
    let Some(start) = start else {
        return Ok(None);
    };
    let found = nth(regex.matches(a[0].str(), start, group > 0), n - 1)?;
    Ok(found.and_then(|found| {
        found.group(if found.groups.is_empty() && group == 1 {
            0
        } else {
            group
        })
    }))
}

/// Replaces one occurrence, or all if it is 0.
pub(super) fn replace(
    a: &[Datum],
    flags: &str,
    start: usize,
    occurrence: Option<usize>,
) -> Result<Datum> {
    let (text, regex) = (a[0].str(), compile(a[1].str(), &flags.replace('g', ""))?);
    if start > text.len() {
        return Ok(a[0].clone());
    }
    let occurrence = occurrence.unwrap_or(usize::from(!flags.contains('g')));
    let (mut out, mut copied) = (String::new(), 0);
    for (found, number) in regex
        .matches(text, start, a[2].str().contains('\\'))
        .zip(1..)
    {
        let found = found?;
        if number < occurrence {
            continue;
        }
        chunked::append(&mut out, &text[copied..found.whole.start])?;
        copied = found.whole.end;
        expand(&mut out, a[2].str(), text, &found)?;
        if number == occurrence {
            break;
        }
    }
    chunked::append(&mut out, &text[copied..])?;
    Datum::long_text(out)
}

/// Writes a replacement, in which `\1` to `\9` stand for the groups and `\&` for the match.
fn expand(out: &mut String, mut replacement: &str, text: &str, found: &Match) -> Result<()> {
    let group = |number: u8| found.group(number.into()).map_or("", |range| &text[range]);
    while let Some((literal, rest)) = replacement.split_once('\\') {
        let (inserted, length) = match rest.bytes().next() {
            Some(digit @ b'1'..=b'9') => (group(digit - b'0'), 1),
            Some(b'&') => (group(0), 1),
            next => ("\\", usize::from(next == Some(b'\\'))),
        };
        spend(8 + literal.len() + inserted.len())?;
        out.extend([literal, inserted]);
        check_size(out.len())?;
        replacement = &rest[length..];
    }
    spend(replacement.len())?;
    out.push_str(replacement);
    check_size(out.len())
}

pub(super) fn split(a: &[Datum]) -> Result<Vec<Datum>> {
    let (text, regex) = (a[0].str(), compile(a[1].str(), flags(a, 2))?);
    let (mut parts, mut from) = (Vec::new(), 0);
    for found in regex.matches(text, 0, false) {
        let whole = found?.whole;
        // An empty match does not split at either end, or right after another match.
        if whole.start < text.len() && whole.end > from {
            push_bounded(&mut parts, Datum::text(&text[from..whole.start]))?;
            from = whole.end;
        }
    }
    parts.push(Datum::text(&text[from..]));
    Ok(parts)
}
