//! `LIKE` and regular expressions. The first argument of the latter has the flags that the collation implies.

use std::cell::RefCell;

use regex_automata::meta::Regex;
use regex_automata::util::{interpolate, syntax};
use regex_automata::{Input, Match};

use super::strings::{length, skip};
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::pattern::like;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("_like(text, text) bool", |_, a| {
        let pattern = a[1].str();
        // A final backslash stands for itself.
        let is_open = (pattern.len() - pattern.trim_end_matches('\\').len()) % 2 == 1;
        let closed = is_open.then(|| format!("{pattern}\\"));
        like::matches(
            a[0].bytes(),
            closed.as_deref().unwrap_or(pattern).as_bytes(),
            true,
        )
        .map(Datum::Bool)
    }),
    scalar("_like_escape(text, text) text", |_, a| {
        like::with_backslash(a[0].str(), a[1].str())
            .map(Datum::text)
            .map_err(|error| error.mysql(1210))
    }),
    scalar("_regexp_like(text, text, text, text?) bool", |_, a| {
        with_regex(a, 3, |regex| Ok(Datum::Bool(regex.is_match(a[1].str()))))
    }),
    scalar(
        "_regexp_substr(text, text, text, int8?, int8?, text?) text",
        |_, a| {
            Ok(nth_match(a, 5)?
                .map_or(Datum::Null, |found| Datum::text(&a[1].str()[found.range()])))
        },
    ),
    scalar(
        "_regexp_instr(text, text, text, int8?, int8?, int8?, text?) int8",
        |_, a| {
            let end = |found: Match| {
                if number(a, 5, 0) == 0 {
                    found.start()
                } else {
                    found.end()
                }
            };
            Ok(Datum::Int(
                nth_match(a, 6)?.map_or(0, |found| length(&a[1].str()[..end(found)]) + 1),
            ))
        },
    ),
    scalar(
        "_regexp_replace(text, text, text, text, int8?, int8?, text?) text",
        |_, a| with_regex(a, 6, |regex| replace(regex, a)),
    ),
];

thread_local! {
    /// The expressions that were used last, with their flags.
    static COMPILED: RefCell<Vec<(String, String, Regex)>> = const { RefCell::new(Vec::new()) };
}

fn number(a: &[Datum], at: usize, default: i64) -> i64 {
    a.get(at).map_or(default, Datum::int)
}

fn compile(pattern: &str, flags: &str) -> Result<Regex> {
    const COMPILED_BYTES_MAX: usize = 1 << 20;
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
    let limits = Regex::config().nfa_size_limit(Some(COMPILED_BYTES_MAX));
    let built = Regex::builder()
        .syntax(config)
        .configure(limits)
        .build(pattern);
    built.ok().filter(|_| !pattern.is_empty()).ok_or_else(|| {
        let message =
            "the regular expression is invalid, too large, or has look-around or a back reference";
        SqlState::INVALID_REGULAR_EXPRESSION.error(message)
    })
}

/// `flags_at` is the position of the argument with further flags.
fn with_regex<T>(
    a: &[Datum],
    flags_at: usize,
    work: impl FnOnce(&Regex) -> Result<T>,
) -> Result<T> {
    const KEPT_MAX: usize = 8;
    /// Matching cannot be interrupted, and its time grows with the product of both lengths.
    const STEPS_MAX: usize = 1 << 32;
    let (pattern, flags) = (
        a[2].str(),
        [a[0].str(), a.get(flags_at).map_or("", Datum::str)].concat(),
    );
    if pattern.len().saturating_mul(a[1].str().len()) > STEPS_MAX {
        return Err(SqlState::PROGRAM_LIMIT_EXCEEDED
            .error("the regular expression is too complex for this text"));
    }
    COMPILED.with_borrow_mut(|compiled| {
        match compiled
            .iter()
            .position(|known| known.0 == pattern && known.1 == flags)
        {
            Some(at) => compiled[..=at].rotate_right(1),
            None => compiled.insert(
                0,
                (pattern.to_owned(), flags.clone(), compile(pattern, &flags)?),
            ),
        }
        compiled.truncate(KEPT_MAX);
        work(&compiled[0].2)
    })
}

/// The text from a position on.
fn input(text: &str, position: i64) -> Result<Input<'_>> {
    if !(1..=length(text) + 1).contains(&position) {
        return Err(
            Error::invalid_parameter("Index out of bounds in regular expression search")
                .mysql(3686),
        );
    }
    Ok(Input::new(text).range(text.len() - skip(text, position - 1).len()..))
}

fn nth_match(a: &[Datum], flags_at: usize) -> Result<Option<Match>> {
    let (input, nth) = (
        input(a[1].str(), number(a, 3, 1))?,
        number(a, 4, 1).max(1) - 1,
    );
    with_regex(a, flags_at, |regex| {
        Ok(regex.find_iter(input).nth(nth as usize))
    })
}

fn replace(regex: &Regex, a: &[Datum]) -> Result<Datum> {
    let (text, wanted, mut out, mut copied) = (a[1].str(), number(a, 5, 0), String::new(), 0);
    // Without braces, the letters after the number of a group would count as its name.
    let (mut template, mut chars) = (String::new(), a[3].str().chars().peekable());
    while let Some(char) = chars.next() {
        match (
            char,
            chars.next_if(|next| char == '\\' || char == '$' && next.is_ascii_digit()),
        ) {
            ('$', Some(group)) => template.extend(['$', '{', group, '}']),
            (_, Some('$')) => template.push_str("$$"),
            (_, escaped) => template.push(escaped.unwrap_or(char)),
        }
    }
    for (count, groups) in (1..).zip(regex.captures_iter(input(text, number(a, 4, 1))?)) {
        let Some(found) = groups
            .get_match()
            .filter(|_| wanted <= 0 || count == wanted)
        else {
            continue;
        };
        check_size(out.len() + template.len().saturating_mul(found.len() + 1) / 4)?;
        out.push_str(&text[copied..found.start()]);
        let add =
            |group, out: &mut String| out.extend(groups.get_group(group).map(|span| &text[span]));
        interpolate::string(
            &template,
            add,
            |name| groups.group_info().to_index(found.pattern(), name),
            &mut out,
        );
        copied = found.end();
    }
    Ok(Datum::text(out + &text[copied..]))
}
