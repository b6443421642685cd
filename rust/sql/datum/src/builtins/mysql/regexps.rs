//! The `REGEXP` functions. The first argument has the flag that the collation implies.

use std::rc::Rc;

use super::patterns::{check_steps, number, start_of};
use super::strings::length;
use crate::builtins::strings::nth;
use crate::error::{Error, Result, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::pattern::icu::{Flags, Regex};
use crate::scanner::Scanner;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("_icu_like(text, text, text, text?) bool", |_, a| {
        regex(a, 3)?.is_match(a[1].str()).map(Datum::Bool)
    }),
    scalar(
        "_icu_substr(text, text, text, int8?, int8?, text?) text",
        |_, a| {
            let (regex, text) = (regex(a, 5)?, a[1].str());
            let all = regex.matches(text, start_of(text, number(a, 3, 1))?, false);
            let found = nth(all, skipped(a))?;
            Ok(found.map_or(Datum::Null, |found| Datum::text(&text[found.whole])))
        },
    ),
    // Unlike the others, it lets the text begin at the position.
    scalar(
        "_icu_instr(text, text, text, int8?, int8?, int8?, text?) int8",
        |_, a| {
            let (regex, first) = (regex(a, 6)?, number(a, 3, 1));
            let text = &a[1].str()[start_of(a[1].str(), first)?..];
            let found = nth(regex.matches(text, 0, false), skipped(a))?;
            let at = found.map(|found| match number(a, 5, 0) {
                0 => found.whole.start,
                _ => found.whole.end,
            });
            Ok(Datum::Int(at.map_or(0, |at| first + length(&text[..at]))))
        },
    ),
    scalar(
        "_icu_replace(text, text, text, text, int8?, int8?, text?) text",
        |_, a| replace(&*regex(a, 6)?, a),
    ),
];

/// How many matches come before the wanted one.
fn skipped(a: &[Datum]) -> usize {
    number(a, 4, 1).max(1) as usize - 1
}

/// `flags_at` is the position of the argument with further flags.
fn regex(a: &[Datum], flags_at: usize) -> Result<Rc<Regex>> {
    let mut flags = Flags::default();
    for flag in (a[0].str().chars()).chain(a.get(flags_at).map_or("", Datum::str).chars()) {
        match flag {
            'c' | 'i' => flags.ignores_case = flag == 'i',
            'm' => flags.is_multi_line = true,
            'n' => flags.dot_matches_all = true,
            'u' => flags.has_unix_lines = true,
            _ => {
                let message = "a regular expression takes only the flags c, i, m, n and u";
                return Err(Error::invalid_parameter(message).mysql(1210));
            }
        }
    }
    check_steps(a[2].str(), a[1].str())?;
    Regex::for_text(a[2].str(), flags, a[1].str())
}

/// The parts of a replacement: a text, and then perhaps a group.
fn template(regex: &Regex, written: &str) -> Result<Vec<(String, Option<usize>)>> {
    let (mut rest, mut parts, mut text) = (Scanner::new(written), Vec::new(), String::new());
    while let Some(char) = rest.take() {
        spend(1)?;
        match char {
            '$' => parts.push((std::mem::take(&mut text), Some(group(regex, &mut rest)?))),
            '\\' => text.extend(match rest.take() {
                Some('u') => rest.hex(4).map_or(Some('u'), char::from_u32),
                Some('U') => rest.hex(8).map_or(Some('U'), char::from_u32),
                escaped => escaped,
            }),
            _ => text.push(char),
        }
        check_size(size_of_val(&parts[..]))?;
    }
    parts.push((text, None));
    Ok(parts)
}

/// Reads the name or the number after `$`. Digits count while there is such a group.
fn group(regex: &Regex, rest: &mut Scanner<'_>) -> Result<usize> {
    let fault = |number| {
        let message = r"a $ in the replacement names no group; write \$ for the sign itself";
        Error::invalid_parameter(message).mysql(number)
    };
    if rest.eat("{") {
        let found = regex.group_named(rest.take_while(|char| char != '}'));
        return found.filter(|_| rest.eat("}")).ok_or_else(|| fault(3887));
    }
    let mut found = None;
    while let Some(digit) = rest.peek().and_then(|of| of.to_digit(10)) {
        let longer = 10 * found.unwrap_or(0) + digit as usize;
        if longer > regex.group_count() {
            return found.ok_or_else(|| fault(3686));
        }
        found = Some(longer);
        rest.take();
    }
    found.ok_or_else(|| fault(3887))
}

fn replace(regex: &Regex, a: &[Datum]) -> Result<Datum> {
    let (text, wanted, mut out, mut copied) = (a[1].str(), number(a, 5, 0), String::new(), 0);
    let start = start_of(text, number(a, 4, 1))?;
    if text.is_empty() {
        return Ok(a[1].clone());
    }
    // A faulty replacement is an error only if it is used.
    let parts = template(regex, a[3].str());
    let wants_groups = parts.as_ref().is_ok_and(|parts| parts.len() > 1);
    for (count, found) in (1..).zip(regex.matches(text, start, wants_groups)) {
        let found = found?;
        if count < wanted {
            continue;
        }
        let Ok(parts) = &parts else {
            return parts.map(|_| Datum::Null);
        };
        out.push_str(&text[copied..found.whole.start]);
        copied = found.whole.end;
        for (fixed, group) in parts {
            let span = group.and_then(|number| found.group(number));
            let matched = span.map_or("", |span| &text[span]);
            out.extend([fixed.as_str(), matched]);
            check_size(out.len())?;
            spend(1 + fixed.len() + matched.len())?;
        }
        if count == wanted {
            break;
        }
    }
    Datum::long_text(out + &text[copied..])
}
