//! Unicode's normal forms, and the functions that read escapes and identifiers.

use std::sync::LazyLock;

use regex_automata::meta::Regex;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::{canonical_combining_class, decompose_compatible};

use super::strings::{ascii_mapped, push_bounded, replaced};
use crate::chunked;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::{Pieces, paced, spend, try_all};
use crate::scanner::{Scanner, is_space, surrogate_pair};
use crate::time::Context;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("normalize(text, text?) text", |_, a| {
        normalized(a).and_then(Datum::long_text)
    }),
    scalar("is_normalized(text, text?) bool", |_, a| {
        Ok(Datum::Bool(normalized(a)? == a[0].str()))
    }),
    scalar("unicode_assigned(text) bool", |_, a| {
        static UNASSIGNED: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"\p{Cn}").expect("the class exists"));
        try_all(Pieces(a[0].str()), |piece| Ok(!UNASSIGNED.is_match(piece?))).map(Datum::Bool)
    }),
    // That of the classes of regular expressions, on which `unicode_assigned` relies.
    scalar("unicode_version() text", |_, _| Ok(Datum::text("16.0"))),
    scalar("unistr(text) text", |_, a| {
        unescaped(a[0].str()).and_then(Datum::long_text)
    }),
    scalar(
        "parse_ident(str:text, strict:bool=true) text[]",
        identifier_parts,
    ),
];

/// The normalizer reads and sorts a whole run of combining marks in one step, which a timeout cannot stop.
const MARKS_MAX: usize = 1_000_000;

/// Whether a character decomposes into nothing but marks that are reordered.
fn is_mark(c: char) -> bool {
    let mut only_marks = !c.is_ascii();
    decompose_compatible(c, |part| {
        only_marks = only_marks && canonical_combining_class(part) != 0
    });
    only_marks
}

fn normalized(a: &[Datum]) -> Result<String> {
    let (text, form) = (a[0].str(), a.get(1).map_or("NFC", Datum::str));
    if text.len() <= MARKS_MAX {
        return in_form(text.chars(), form);
    }
    let (mut watched, mut marks) = (Ok(()), 0);
    let text = text.chars().map_while(|c| {
        marks = if is_mark(c) { marks + 1 } else { 0 };
        if marks > MARKS_MAX {
            watched = Err(SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
                "the text exceeds the limit of {MARKS_MAX} consecutive combining marks"
            )));
        }
        watched.is_ok().then_some(c)
    });
    let out = in_form(text, form)?;
    watched.map(|()| out)
}

/// The ranges with the characters after Unicode 16.0 that decompose, compose or are reordered. PostgreSQL does not know
/// them, so they stay as they are.
const NEWER: &[(char, char)] = &[
    ('\u{558}', '\u{558}'),
    ('\u{58B}', '\u{58C}'),
    ('\u{5C8}', '\u{5C9}'),
    ('\u{1ACF}', '\u{1AF0}'),
    ('\u{209D}', '\u{209F}'),
    ('\u{A7F1}', '\u{A7F1}'),
    ('\u{107BB}', '\u{107BF}'),
    ('\u{10ECB}', '\u{10EFB}'),
    ('\u{1B123}', '\u{1B126}'),
    ('\u{1D127}', '\u{1D128}'),
    ('\u{1D250}', '\u{1D281}'),
    ('\u{1D6A6}', '\u{1D6A6}'),
    ('\u{1DF95}', '\u{1DFFF}'),
    ('\u{1E6C0}', '\u{1E6F5}'),
];

fn is_newer(c: char) -> bool {
    let at = NEWER.partition_point(|(_, last)| *last < c);
    NEWER.get(at).is_some_and(|(first, _)| *first <= c)
}

fn in_form(mut text: impl Iterator<Item = char>, form: &str) -> Result<String> {
    let mut out = String::new();
    loop {
        let mut newer = None;
        let run = text.by_ref().map_while(|c| {
            newer = Some(c).filter(|c| !c.is_ascii() && is_newer(*c));
            newer.is_none().then_some(c)
        });
        append_in_form(run.fuse(), form, &mut out)?;
        match newer {
            Some(c) => out.push(c),
            None => return Ok(out),
        }
    }
}

fn append_in_form(text: impl Iterator<Item = char>, form: &str, out: &mut String) -> Result<()> {
    spend(16)?;
    let characters: &mut dyn Iterator<Item = char> = match form.to_ascii_uppercase().as_str() {
        "NFC" => &mut text.nfc(),
        "NFD" => &mut text.nfd(),
        "NFKC" => &mut text.nfkc(),
        "NFKD" => &mut text.nfkd(),
        _ => {
            return Err(Error::invalid_parameter(format!(
                "invalid normalization form: {form}"
            )));
        }
    };
    for c in paced(characters) {
        out.push(c?);
        check_size(out.len())?;
    }
    Ok(())
}

fn unescaped(text: &str) -> Result<String> {
    let unpaired = || SqlState::SYNTAX_ERROR.error("invalid Unicode surrogate pair");
    let (mut scanner, mut out) = (Scanner::new(text), String::new());
    loop {
        spend(16)?;
        chunked::append(&mut out, scanner.take_long(|c| c != '\\')?)?;
        if !scanner.eat("\\") {
            return Ok(out);
        }
        let code = match escaped_code(&mut scanner)? {
            high @ 0xd800..0xdc00 if scanner.eat("\\") => {
                surrogate_pair(high, escaped_code(&mut scanner)?)
            }
            code => Some(code),
        };
        out.push(code.and_then(char::from_u32).ok_or_else(unpaired)?);
    }
}

/// Reads what follows a backslash.
fn escaped_code(scanner: &mut Scanner) -> Result<u32> {
    if scanner.eat("\\") {
        return Ok('\\'.into());
    }
    let form = [("u", 4), ("+", 6), ("U", 8)]
        .into_iter()
        .find(|(prefix, _)| scanner.eat(prefix));
    match scanner.hex(form.map_or(4, |(_, digits)| digits)) {
        Some(code @ 1..=0x10_ffff) => Ok(code),
        Some(code) => Err(Error::invalid_parameter(format!(
            "invalid Unicode code point: {code:04X}"
        ))),
        None => Err(SqlState::SYNTAX_ERROR
            .error("invalid Unicode escape")
            .with_hint(r"write \XXXX, \+XXXXXX, \uXXXX or \UXXXXXXXX")),
    }
}

fn identifier_parts(_: &Context, a: &[Datum]) -> Result<Datum> {
    let invalid = || {
        Error::invalid_parameter(format!(
            "string is not a valid identifier: \"{}\"",
            a[0].str()
        ))
    };
    let (mut scanner, mut parts) = (Scanner::new(a[0].str()), Vec::new());
    while parts.is_empty() || scanner.eat(".") {
        scanner.take_long(is_space)?;
        push_bounded(
            &mut parts,
            Datum::long_text(identifier(&mut scanner)?.ok_or_else(invalid)?)?,
        )?;
        scanner.take_long(is_space)?;
    }
    match !scanner.is_done() && a.get(1).is_none_or(Datum::bool) {
        true => Err(invalid()),
        false => Ok(Datum::list(parts)),
    }
}

fn identifier(scanner: &mut Scanner) -> Result<Option<String>> {
    let is_letter = |c: char| c == '_' || c.is_ascii_alphabetic() || !c.is_ascii();
    if scanner.sees(is_letter) {
        let word = scanner.take_long(|c| is_letter(c) || c == '$' || c.is_ascii_digit())?;
        return ascii_mapped(word, str::make_ascii_lowercase).map(Some);
    }
    let start = *scanner;
    while scanner.eat("\"") {
        spend(2 + scanner.take_long(|c| c != '"')?.len())?;
        if !scanner.eat("\"") {
            return Ok(None);
        }
    }
    let quoted = scanner.since(start);
    (quoted.len() > 2)
        .then(|| replaced(&quoted[1..quoted.len() - 1], "\"\"", "\""))
        .transpose()
}
