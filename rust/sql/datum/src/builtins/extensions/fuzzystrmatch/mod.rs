//! `fuzzystrmatch`: edit distances, and codes for how a name sounds.
//!
//! | module | contents |
//! |---|---|
//! | `spelling` | a position in a word, which both kinds of Metaphone look around |
//! | `metaphone`, `double_metaphone` | Lawrence Philips's two codes |
//! | `daitch_mokotoff` | the Soundex of Randy Daitch and Gary Mokotoff |

mod daitch_mokotoff;
mod double_metaphone;
mod metaphone;
mod spelling;

use crate::error::{Error, Result, ensure};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::value::Datum;

#[rustfmt::skip]
pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    scalar("soundex text_soundex(text) text in=fuzzystrmatch", |_, a| soundex(a[0].str()).map(Datum::text)),
    scalar("difference(text, text) int4 in=fuzzystrmatch", |_, a| {
        let (left, right) = (soundex(a[0].str())?, soundex(a[1].str())?);
        let is_shared = |at: &usize| left.as_bytes().get(*at) == right.as_bytes().get(*at);
        Ok(Datum::count((0..SOUNDEX_LENGTH).filter(is_shared).count()))
    }),
    scalar("levenshtein(text, text) int4 in=fuzzystrmatch", |_, a| levenshtein(a, &[], -1)),
    scalar("levenshtein(text, text, int4, int4, int4) int4 in=fuzzystrmatch", |_, a| levenshtein(a, &a[2..], -1)),
    scalar("levenshtein_less_equal(text, text, int4) int4 in=fuzzystrmatch", |_, a| levenshtein(a, &[], a[2].int())),
    scalar("levenshtein_less_equal(text, text, int4, int4, int4, int4) int4 in=fuzzystrmatch", |_, a| levenshtein(a, &a[2..5], a[5].int())),
    scalar("metaphone(text, int4) text in=fuzzystrmatch", |_, a| metaphone::code(a[0].str(), a[1].int()).map(Datum::text)),
    scalar("dmetaphone(text) text in=fuzzystrmatch", |_, a| Ok(Datum::text(double_metaphone::codes(a[0].str())?.0))),
    scalar("dmetaphone_alt(text) text in=fuzzystrmatch", |_, a| Ok(Datum::text(double_metaphone::codes(a[0].str())?.1))),
    scalar("daitch_mokotoff(text) text[] in=fuzzystrmatch", |_, a| {
        let codes = daitch_mokotoff::codes(a[0].str())?;
        Ok(codes.map_or(Datum::Null, |all| Datum::list(all.into_iter().map(Datum::text).collect())))
    }),
];

const SOUNDEX_LENGTH: usize = 4;

/// Only ASCII letters count. Unlike in the census's rules, an H or a W separates two equal digits.
fn soundex(text: &str) -> Result<String> {
    const DIGITS: &[u8; 26] = b"01230120022455012623010202";
    let digit = |byte: u8| match byte.to_ascii_uppercase() {
        letter @ b'A'..=b'Z' => DIGITS[usize::from(letter - b'A')],
        other => other,
    };
    spend(text.len())?;
    let Some(start) = text.bytes().position(|byte| byte.is_ascii_alphabetic()) else {
        return Ok(String::new());
    };
    let word = &text.as_bytes()[start..];
    let digits = (word.windows(2))
        .filter(|pair| pair[1].is_ascii_alphabetic() && digit(pair[0]) != digit(pair[1]))
        .map(|pair| digit(pair[1]))
        .filter(|digit| *digit != b'0');
    let code = [word[0].to_ascii_uppercase()].into_iter().chain(digits);
    let padded = code.chain(std::iter::repeat(b'0')).take(SOUNDEX_LENGTH);
    Ok(padded.map(char::from).collect())
}

/// The distance between the first two arguments. `costs` are those of an insertion, a deletion and a substitution, unless
/// all are 1. A distance beyond a `limit` that is not negative gives one more than that.
fn levenshtein(a: &[Datum], costs: &[Datum], limit: i64) -> Result<Datum> {
    const CHARACTERS_MAX: usize = 255;
    let [insertion, deletion, substitution] =
        [0, 1, 2].map(|at| costs.get(at).map_or(1, Datum::int));
    let [source, target] = [a[0].str(), a[1].str()];
    // PostgreSQL's sums have 32 bits.
    let result = |distance: i64| Ok(Datum::Int((distance as i32).into()));
    spend(source.len() + target.len())?;
    let [deleted, inserted] = [source, target].map(|text| text.chars().count());
    if deleted == 0 || inserted == 0 {
        return result(deleted as i64 * deletion + inserted as i64 * insertion);
    }
    ensure(deleted.max(inserted) <= CHARACTERS_MAX, || {
        Error::invalid_parameter(format!(
            "levenshtein argument exceeds maximum length of {CHARACTERS_MAX} characters"
        ))
    })?;
    spend(deleted * inserted)?;
    // The distance from each beginning of the source to the part of the target that has been read.
    let mut row = Vec::from_iter((0..=deleted as i64).map(|count| count * deletion));
    for wanted in target.chars() {
        let mut diagonal = row[0];
        row[0] += insertion;
        for (at, own) in source.chars().enumerate() {
            let replaced = diagonal + if own == wanted { 0 } else { substitution };
            diagonal = row[at + 1];
            row[at + 1] = replaced.min(diagonal + insertion).min(row[at] + deletion);
        }
    }
    result(match limit {
        0.. => row[deleted].min(limit + 1),
        _ => row[deleted],
    })
}
