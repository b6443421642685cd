//! String functions. Positions count characters from 1.

use std::ops::Range;

use rustc_hash::FxHashMap;

use aurora_unicode::{is_alphanumeric, lower_char, upper_char};

use crate::chunked::{self, offset};
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, rows, scalar, set};
use crate::interrupt::{Pieces, paced, spend, step};
use crate::time::Context;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("|| textcat(text, text) text", |_, a| {
        concat(&[a[0].str(), a[1].str()])
    }),
    scalar("||(text, anynonarray) text stable", |c, a| {
        concat(&[a[0].str(), &a[1].cast_to_text(c)?])
    }),
    scalar("||(anynonarray, text) text stable", |c, a| {
        concat(&[&a[0].cast_to_text(c)?, a[1].str()])
    }),
    scalar("concat(any...) text stable nulls", |c, a| {
        join(c, a, "", None)
    }),
    scalar("concat_ws(text, any...) text stable nulls", |c, a| {
        a[0].non_null().map_or(Ok(Datum::Null), |separator| {
            join(c, &a[1..], separator.str(), None)
        })
    }),
    scalar("length char_length character_length(text) int4", |_, a| {
        Ok(Datum::count(a[0].str().chars().count()))
    }),
    scalar(
        "length char_length character_length(bpchar) int4",
        |_, a| Ok(Datum::count(chunked::unpadded(a[0].str()).chars().count())),
    ),
    scalar("octet_length(T) int4 for text bpchar bytea", |_, a| {
        Ok(Datum::count(a[0].bytes().len()))
    }),
    scalar("bit_length(T) int4 for text bytea", |_, a| {
        Ok(Datum::count(a[0].bytes().len() * 8))
    }),
    scalar("lower casefold(text) text", |_, a| {
        lower(a[0].str()).and_then(Datum::long_text)
    }),
    scalar("upper(text) text", |_, a| {
        upper(a[0].str()).and_then(Datum::long_text)
    }),
    scalar("initcap(text) text", |_, a| {
        initcap(a[0].str()).and_then(Datum::long_text)
    }),
    scalar("substr substring(text, int4, int4?) text", |_, a| {
        Datum::long_text(slice(a[0].str(), substring_range(a)?))
    }),
    scalar("left(text, int4) text", |_, a| {
        Datum::long_text(&a[0].str()[..cut(a[0].str(), a[1].int(), a[1].int() < 0)])
    }),
    scalar("right(text, int4) text", |_, a| {
        Datum::long_text(&a[0].str()[cut(a[0].str(), a[1].int(), a[1].int() >= 0)..])
    }),
    scalar("overlay(text, text, int4, int4?) text", |_, a| {
        let (head, tail) = overlay_ranges(a, a[1].str().chars().count())?;
        concat(&[slice(a[0].str(), head), a[1].str(), slice(a[0].str(), tail)])
    }),
    scalar("strpos position(text, text) int4", |_, a| {
        position(a[0].str(), a[1].str())
    }),
    scalar("^@ starts_with(text, text) bool", |_, a| {
        Ok(Datum::Bool(a[0].str().starts_with(a[1].str())))
    }),
    scalar("~<~(T, T) bool for text bpchar", |_, a| {
        Ok(Datum::Bool(a[0] < a[1]))
    }),
    scalar("~<=~(T, T) bool for text bpchar", |_, a| {
        Ok(Datum::Bool(a[0] <= a[1]))
    }),
    scalar("~>=~(T, T) bool for text bpchar", |_, a| {
        Ok(Datum::Bool(a[0] >= a[1]))
    }),
    scalar("~>~(T, T) bool for text bpchar", |_, a| {
        Ok(Datum::Bool(a[0] > a[1]))
    }),
    scalar("btrim(text, text?) text", |_, a| trim(a, true, true)),
    scalar("ltrim(text, text?) text", |_, a| trim(a, true, false)),
    scalar("rtrim(text, text?) text", |_, a| trim(a, false, true)),
    scalar("lpad(text, int4, text?) text", |_, a| pad(a, true)),
    scalar("rpad(text, int4, text?) text", |_, a| pad(a, false)),
    scalar("repeat(text, int4) text", |_, a| {
        check_size(a[0].str().len().saturating_mul(count(a[1].int())))?;
        chunked::repeat(a[0].str(), count(a[1].int())).map(Datum::Text)
    }),
    scalar("reverse(text) text", |_, a| {
        reversed(a[0].str()).and_then(Datum::long_text)
    }),
    scalar("replace(text, text, text) text", replace),
    scalar("translate(text, text, text) text", translate),
    scalar("split_part(text, text, int4) text", split_part),
    scalar("string_to_array(text, text, text?) text[] nulls", |_, a| {
        Ok(split(a)?.map_or(Datum::Null, Datum::list))
    }),
    set("string_to_table(text, text, text?) text nulls", |_, a| {
        rows(split(a)?.unwrap_or_default())
    }),
    scalar("ascii(text) int4", |_, a| {
        Ok(Datum::count(
            a[0].str().chars().next().map_or(0, |c| c as usize),
        ))
    }),
    scalar("chr(int4) text", chr),
];

/// A count from SQL, where a negative one means zero.
pub(super) fn count(value: i64) -> usize {
    value.try_into().unwrap_or(0)
}

pub(super) fn position(text: &str, wanted: &str) -> Result<Datum> {
    let found = chunked::find(text.as_bytes(), wanted.as_bytes())?;
    Ok(Datum::count(
        found.map_or(0, |at| text[..at].chars().count() + 1),
    ))
}

fn concat(parts: &[&str]) -> Result<Datum> {
    check_size(parts.iter().map(|part| part.len()).sum())?;
    chunked::concat(parts.iter().copied()).map(Datum::Text)
}

/// Joins the texts of values. Nulls are left out, unless there is a text for them.
pub(super) fn join(
    context: &Context,
    values: &[Datum],
    separator: &str,
    null: Option<&str>,
) -> Result<Datum> {
    let (mut out, mut gap) = (String::new(), "");
    for value in values {
        let text = value.try_text(context)?;
        if let Some(text) = text.as_deref().or(null) {
            check_size(out.len() + separator.len() + text.len())?;
            spend(gap.len() + text.len())?;
            chunked::append(&mut out, gap)?;
            chunked::append(&mut out, text)?;
            gap = separator;
        }
    }
    Datum::long_text(out)
}

/// Lets `write` turn each piece of a text into a part of the result.
fn converted<'t>(
    pieces: impl Iterator<Item = Result<&'t str>>,
    mut write: impl FnMut(&str, &mut String),
) -> Result<String> {
    let mut out = String::new();
    for piece in pieces {
        let piece = piece?;
        out.reserve(piece.len());
        write(piece, &mut out);
        check_size(out.len())?;
    }
    Ok(out)
}

pub(super) fn reversed(text: &str) -> Result<String> {
    converted(Pieces(text).rev(), |piece, out| {
        out.extend(piece.chars().rev())
    })
}

pub(super) fn ascii_mapped(text: &str, map: impl Fn(&mut str)) -> Result<String> {
    let mut out = String::with_capacity(text.len());
    for chunk in chunked::text_chunks(text) {
        let start = out.len();
        out.push_str(chunk?);
        map(&mut out[start..]);
    }
    Ok(out)
}

pub(crate) fn lower(text: &str) -> Result<String> {
    if text.is_ascii() {
        return ascii_mapped(text, str::make_ascii_lowercase);
    }
    converted(Pieces(text), |piece, out| {
        out.extend(piece.chars().map(lower_char))
    })
}

pub(super) fn upper(text: &str) -> Result<String> {
    if text.is_ascii() {
        return ascii_mapped(text, str::make_ascii_uppercase);
    }
    converted(Pieces(text), |piece, out| {
        out.extend(piece.chars().map(upper_char))
    })
}

fn initcap(text: &str) -> Result<String> {
    let mut in_word = false;
    let mut convert = |c: char| {
        if std::mem::replace(&mut in_word, is_alphanumeric(c)) {
            lower_char(c)
        } else {
            upper_char(c)
        }
    };
    converted(Pieces(text), |piece, out| {
        out.extend(piece.chars().map(&mut convert))
    })
}

fn slice(text: &str, characters: Range<usize>) -> &str {
    let rest = &text[offset(text, characters.start)..];
    &rest[..offset(rest, characters.len())]
}

/// The byte offset that is `distance` characters from the start or from the end.
fn cut(text: &str, distance: i64, from_end: bool) -> usize {
    let distance = count(distance.abs());
    offset(
        text,
        if from_end {
            text.chars().count().saturating_sub(distance)
        } else {
            distance
        },
    )
}

fn negative_length() -> Error {
    SqlState::SUBSTRING_ERROR.error("negative substring length not allowed")
}

/// The range of `substring(_, start, length)`, counted from 0.
pub(crate) fn substring_range(a: &[Datum]) -> Result<Range<usize>> {
    let start = a[1].int() - 1;
    match a.get(2).map(Datum::int) {
        Some(..0) => Err(negative_length()),
        Some(length) => Ok(count(start)..count(start + length)),
        None => Ok(count(start)..usize::MAX),
    }
}

/// The ranges that `overlay(_, replacement, start, length)` keeps.
pub(crate) fn overlay_ranges(
    a: &[Datum],
    replacement_length: usize,
) -> Result<(Range<usize>, Range<usize>)> {
    let start @ 0.. = a[2].int() - 1 else {
        return Err(negative_length());
    };
    let end = start + a.get(3).map_or(replacement_length as i64, Datum::int);
    if end >= i32::MAX.into() {
        return Err(Error::out_of_range("integer"));
    }
    Ok((0..count(start), count(end)..usize::MAX))
}

fn trim(a: &[Datum], from_start: bool, from_end: bool) -> Result<Datum> {
    let mut characters = Vec::new();
    for piece in Pieces(a.get(1).map_or(" ", Datum::str)) {
        characters.extend(piece?.chars());
        characters.sort_unstable();
        characters.dedup();
    }
    let is_trimmed = |c: char| characters.binary_search(&c).is_ok();
    let mut text = a[0].str();
    for piece in Pieces(if from_start { text } else { "" }) {
        let piece = piece?;
        let kept = piece.trim_start_matches(is_trimmed).len();
        text = &text[piece.len() - kept..];
        if kept > 0 {
            break;
        }
    }
    for piece in Pieces(if from_end { text } else { "" }).rev() {
        let piece = piece?;
        let kept = piece.trim_end_matches(is_trimmed).len();
        text = &text[..text.len() - piece.len() + kept];
        if kept > 0 {
            break;
        }
    }
    Datum::long_text(text)
}

/// Cuts or pads the text to the length.
fn pad(a: &[Datum], is_left: bool) -> Result<Datum> {
    let (length, fill) = (count(a[1].int()), a.get(2).map_or(" ", Datum::str));
    let text = slice(a[0].str(), 0..length);
    if fill.is_empty() {
        return Datum::long_text(text);
    }
    // A character has up to four bytes.
    check_size(length.saturating_mul(4))?;
    let (missing, fill_length) = (length - text.chars().count(), fill.chars().count());
    let (whole, part) = (
        chunked::repeat(fill, missing / fill_length)?,
        slice(fill, 0..missing % fill_length),
    );
    match is_left {
        true => concat(&[&whole, part, text]),
        false => concat(&[text, &whole, part]),
    }
}

fn replace(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (text, from, to) = (a[0].str(), a[1].str(), a[2].str());
    if from.is_empty() {
        return Ok(a[0].clone());
    }
    if to.len() > from.len() {
        let added = occurrences(text, from)?.saturating_mul(to.len() - from.len());
        check_size(added.saturating_add(text.len()))?;
    }
    replaced(text, from, to).and_then(Datum::long_text)
}

pub(super) fn occurrences(text: &str, wanted: &str) -> Result<usize> {
    chunked::matches(text.as_bytes(), wanted.as_bytes())
        .try_fold(0, |count, found| found.map(|_| count + 1))
}

pub(crate) fn replaced(text: &str, from: &str, to: &str) -> Result<String> {
    let (mut out, mut gap) = (String::new(), "");
    for part in chunked::split(text, from) {
        spend(gap.len())?;
        chunked::append(&mut out, gap)?;
        chunked::append(&mut out, part?)?;
        gap = to;
    }
    Ok(out)
}

/// [`Iterator::nth`] that stops at an error.
pub(super) fn nth<T>(parts: impl Iterator<Item = Result<T>>, index: usize) -> Result<Option<T>> {
    let found = parts
        .enumerate()
        .find(|(at, part)| *at == index || part.is_err());
    found.map(|(_, part)| part).transpose()
}

pub(super) fn translate(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (mut map, mut targets) = (FxHashMap::default(), a[2].str().chars());
    for c in paced(a[1].str().chars()) {
        map.entry(c?).or_insert(targets.next());
    }
    let target = |c: char| map.get(&c).copied().unwrap_or(Some(c));
    converted(Pieces(a[0].str()), |piece, out| {
        out.extend(piece.chars().filter_map(target))
    })
    .and_then(Datum::long_text)
}

fn split_part(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (text, separator) = (a[0].str(), a[1].str());
    let part = match a[2].int() {
        0 => return Err(Error::invalid_parameter("field position must not be zero")),
        position if separator.is_empty() => (position.abs() == 1).then_some(text),
        position @ 1.. => nth(chunked::split(text, separator), count(position - 1))?,
        position => match (occurrences(text, separator)? + 1).checked_sub(count(-position)) {
            Some(index) => nth(chunked::split(text, separator), index)?,
            None => None,
        },
    };
    Datum::long_text(part.unwrap_or(""))
}

/// A null separator splits the text into characters.
fn split(a: &[Datum]) -> Result<Option<Vec<Datum>>> {
    let Some(text) = a[0].non_null().map(Datum::str) else {
        return Ok(None);
    };
    let null = a.get(2).and_then(Datum::non_null).map(Datum::str);
    let parts: &mut dyn Iterator<Item = Result<&str>> = match a[1].non_null().map(Datum::str) {
        _ if text.is_empty() => &mut std::iter::empty(),
        None => &mut text.split_inclusive(|_| true).map(Ok),
        Some("") => &mut std::iter::once(Ok(text)),
        Some(separator) => &mut chunked::split(text, separator),
    };
    let mut values = Vec::new();
    for part in parts {
        let part = part?;
        push_bounded(
            &mut values,
            if Some(part) == null {
                Datum::Null
            } else {
                Datum::long_text(part)?
            },
        )?;
    }
    Ok(Some(values))
}

/// Adds a short string to a list, unless the list would take too much memory.
pub(super) fn push_bounded(values: &mut Vec<Datum>, value: Datum) -> Result<()> {
    step(values.len())?;
    values.push(value);
    check_size(2 * size_of_val(&values[..]))
}

fn chr(_: &Context, a: &[Datum]) -> Result<Datum> {
    let code = u32::try_from(a[0].int())
        .map_err(|_| Error::invalid_parameter("character number must be positive"))?;
    let c = char::from_u32(code).filter(|&c| c != '\0');
    c.map(|c| Datum::text(c.to_string())).ok_or_else(|| {
        SqlState::PROGRAM_LIMIT_EXCEEDED
            .error(format!("character number {code} is not valid in text"))
    })
}
