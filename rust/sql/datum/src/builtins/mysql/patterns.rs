//! `LIKE`, and the regular expressions that tables from before feature level 17 have stored.
//!
//! Those have the syntax of Rust's `regex`. Indexes hold their results, so they must not change. New ones are in `regexps`.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;

use regex_automata::util::{interpolate, syntax};
use regex_automata::{Input, MatchKind};

use super::strings::{length, skip};
use crate::builtins::strings::nth;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::pattern::like;
use crate::pattern::search::Searcher;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("_like(text, text) bool", |_, a| {
        is_like(a[0].bytes(), a[1].str()).map(Datum::Bool)
    }),
    scalar("_like_escape(text, text) text", |_, a| {
        like::with_backslash(a[0].str(), a[1].str())
            .map(Datum::text)
            .map_err(|error| error.mysql(1210))
    }),
    scalar("_regexp_like(text, text, text, text?) bool", |_, a| {
        regex(a, 3)?.is_match(a[1].str()).map(Datum::Bool)
    }),
    scalar(
        "_regexp_substr(text, text, text, int8?, int8?, text?) text",
        |_, a| Ok(nth_match(a, 5)?.map_or(Datum::Null, |found| Datum::text(&a[1].str()[found]))),
    ),
    scalar(
        "_regexp_instr(text, text, text, int8?, int8?, int8?, text?) int8",
        |_, a| {
            let end = |found: Range<usize>| {
                if number(a, 5, 0) == 0 {
                    found.start
                } else {
                    found.end
                }
            };
            Ok(Datum::Int(
                nth_match(a, 6)?.map_or(0, |found| length(&a[1].str()[..end(found)]) + 1),
            ))
        },
    ),
    scalar(
        "_regexp_replace(text, text, text, text, int8?, int8?, text?) text",
        |_, a| replace(&*regex(a, 6)?, a),
    ),
];

thread_local! {
    /// The expressions that were used last, with their flags.
    static COMPILED: RefCell<Vec<(String, String, Rc<Searcher>)>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn is_like(text: &[u8], pattern: &str) -> Result<bool> {
    // A final backslash stands for itself.
    let is_open = (pattern.len() - pattern.trim_end_matches('\\').len()) % 2 == 1;
    let closed = is_open.then(|| format!("{pattern}\\"));
    like::matches(text, closed.as_deref().unwrap_or(pattern).as_bytes(), true)
}

pub(super) fn number(a: &[Datum], at: usize, default: i64) -> i64 {
    a.get(at).map_or(default, Datum::int)
}

fn compile(pattern: &str, flags: &str) -> Result<Searcher> {
    const BYTES_MAX: usize = 1 << 20;
    let mut config = syntax::Config::new();
    for flag in flags.chars() {
        config = match flag {
            'c' | 'i' => config.case_insensitive(flag == 'i'),
            'm' => config.multi_line(true),
            'n' => config.dot_matches_new_line(true),
            'u' => config,
            _ => {
                return Err(Error::invalid_parameter(
                    "Incorrect arguments to a regular expression",
                ));
            }
        };
    }
    let built = match pattern.len() {
        1..=BYTES_MAX => Searcher::new(pattern, config, MatchKind::LeftmostFirst, BYTES_MAX)?,
        _ => None,
    };
    built.ok_or_else(|| {
        let message =
            "the regular expression is invalid, too large, or has look-around or a back reference";
        SqlState::INVALID_REGULAR_EXPRESSION.error(message)
    })
}

/// `flags_at` is the position of the argument with further flags.
fn regex(a: &[Datum], flags_at: usize) -> Result<Rc<Searcher>> {
    const KEPT_MAX: usize = 8;
    let (pattern, flags) = (
        a[2].str(),
        [a[0].str(), a.get(flags_at).map_or("", Datum::str)].concat(),
    );
    check_steps(pattern, a[1].str())?;
    let known = COMPILED.with_borrow_mut(|compiled| {
        let at = compiled
            .iter()
            .position(|known| known.0 == pattern && known.1 == flags)?;
        compiled[..=at].rotate_right(1);
        Some(compiled[0].2.clone())
    });
    if let Some(regex) = known {
        return Ok(regex);
    }
    let regex = Rc::new(compile(pattern, &flags)?);
    COMPILED.with_borrow_mut(|compiled| {
        compiled.truncate(KEPT_MAX - 1);
        compiled.insert(0, (pattern.to_owned(), flags, regex.clone()));
    });
    Ok(regex)
}

/// The time of a search grows with the product of both lengths.
pub(super) fn check_steps(pattern: &str, text: &str) -> Result<()> {
    const STEPS_MAX: usize = 1 << 32;
    if pattern.len().saturating_mul(text.len()) > STEPS_MAX {
        return Err(SqlState::PROGRAM_LIMIT_EXCEEDED
            .error("the regular expression is too complex for this text"));
    }
    Ok(())
}

/// The byte at which a search from a position begins.
pub(super) fn start_of(text: &str, position: i64) -> Result<usize> {
    if !(1..=length(text) + 1).contains(&position) {
        return Err(
            Error::invalid_parameter("Index out of bounds in regular expression search")
                .mysql(3686),
        );
    }
    Ok(text.len() - skip(text, position - 1).len())
}

fn input(text: &str, position: i64) -> Result<Input<'_>> {
    Ok(Input::new(text).range(start_of(text, position)?..))
}

/// The matches in turn. An empty one right after another does not count.
fn matches<'a>(
    regex: &'a Searcher,
    mut input: Input<'a>,
) -> impl Iterator<Item = Result<Range<usize>>> + 'a {
    let mut last_end = None;
    let mut next = move || -> Result<Option<Range<usize>>> {
        let mut found = regex.find(&input)?;
        if found.as_ref().map(|found| found.end) == last_end && last_end.is_some() {
            let Some(start) =
                (input.start() + 1..=input.end()).find(|at| input.is_char_boundary(*at))
            else {
                return Ok(None);
            };
            input.set_start(start);
            found = regex.find(&input)?;
        }
        if let Some(found) = &found {
            input.set_start(found.end);
            last_end = Some(found.end);
        }
        Ok(found)
    };
    std::iter::from_fn(move || next().transpose())
}

fn nth_match(a: &[Datum], flags_at: usize) -> Result<Option<Range<usize>>> {
    let (input, n) = (input(a[1].str(), number(a, 3, 1))?, number(a, 4, 1).max(1));
    let regex = regex(a, flags_at)?;
    nth(matches(&regex, input), n as usize - 1)
}

fn replace(regex: &Searcher, a: &[Datum]) -> Result<Datum> {
    let (text, wanted, mut out, mut copied) = (a[1].str(), number(a, 5, 0), String::new(), 0);
    // Without braces, the letters after the number of a group would count as its name.
    let (mut template, mut chars) = (String::new(), a[3].str().chars().peekable());
    while let Some(char) = chars.next() {
        spend(1)?;
        match (
            char,
            chars.next_if(|next| char == '\\' || char == '$' && next.is_ascii_digit()),
        ) {
            ('$', Some(group)) => template.extend(['$', '{', group, '}']),
            (_, Some('$')) => template.push_str("$$"),
            (_, escaped) => template.push(escaped.unwrap_or(char)),
        }
    }
    for (count, found) in (1..).zip(matches(regex, input(text, number(a, 4, 1))?)) {
        let found = found?;
        if count < wanted {
            continue;
        }
        let bytes = template.len().saturating_mul(found.len() + 1) / 4;
        check_size(out.len() + bytes)?;
        spend(template.len() + bytes)?;
        out.push_str(&text[copied..found.start]);
        copied = found.end;
        let groups = regex.groups(text, found)?;
        let add = |number: usize, out: &mut String| {
            out.extend(
                groups
                    .get(number)
                    .cloned()
                    .flatten()
                    .map(|span| &text[span]),
            );
        };
        interpolate::string(&template, add, |name| regex.group_named(name), &mut out);
        if count == wanted {
            break;
        }
    }
    Ok(Datum::text(out + &text[copied..]))
}
