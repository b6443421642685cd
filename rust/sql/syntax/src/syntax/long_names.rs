//! Cuts the long names in a statement to PostgreSQL's limit.
//!
//! The text is cut, and not its tokens, because definitions keep parts of it.

use std::borrow::Cow;

use aurora_datum::{NAME_BYTES_MAX, truncated};

use super::script::token_length;

fn is_in_word(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..)
}

/// Whether a text may have a long name. Every statement asks this, so it reads only a few of the bytes.
#[inline]
pub fn may_have_long_name(text: &str) -> bool {
    // A long word covers at least one of these positions.
    let has_word = (NAME_BYTES_MAX..text.len())
        .step_by(NAME_BYTES_MAX + 1)
        .any(|at| {
            let (before, after) = text.as_bytes().split_at(at);
            let back = before.iter().rev().take_while(|byte| is_in_word(byte));
            let on = after.iter().take_while(|byte| is_in_word(byte));
            back.chain(on).nth(NAME_BYTES_MAX).is_some()
        });
    // A string may hold a quote, so any two quotes may be the ends of a name. A doubled one continues it.
    let mut between_quotes = text.split('"');
    between_quotes.next();
    between_quotes.next_back();
    has_word || between_quotes.any(|part| part.is_empty() || part.len() > NAME_BYTES_MAX)
}

/// The text with each long name cut, if `cuts` agrees. That includes the names in the body of a routine.
///
/// Spaces take the place of what is cut, so that the position of an error stays right.
pub fn with_short_names<'t>(text: &'t str, cuts: &mut dyn FnMut(&str) -> bool) -> Cow<'t, str> {
    let (mut out, mut copied, mut at) = (String::new(), 0, 0);
    let (mut is_routine, mut expects_body, mut words) = (false, false, 0);
    while let Some(length) = whole_token_length(&text.as_bytes()[at..]) {
        let token = &text[at..at + length];
        let new = match token.as_bytes()[0] {
            b'"' => short_name(token, &token[1..length - 1].replace("\"\"", "\""), cuts),
            b'\'' | b'$' if length > 1 && expects_body => short_body(token, cuts),
            first if first.is_ascii_digit() || first == b'$' || token.ends_with('\'') => None,
            first if is_in_word(&first) => {
                let is = |word: &str| token.eq_ignore_ascii_case(word);
                let is_language = is("language") || is("plpgsql");
                is_routine |= words <= 3 && (is("function") || is("procedure"));
                expects_body =
                    is_routine && is("as") || words == 0 && is("do") || expects_body && is_language;
                words += 1;
                (length > NAME_BYTES_MAX)
                    .then(|| short_name(token, &token.to_ascii_lowercase(), cuts))
                    .flatten()
            }
            _ => None,
        };
        if let Some(new) = new {
            out.extend([&text[copied..at], &new]);
            copied = at + length;
        }
        at += length;
    }
    match copied {
        0 => Cow::Borrowed(text),
        _ => Cow::Owned(out + &text[copied..]),
    }
}

/// As [`token_length`], but a doubled quote does not end a string or a name, and `0x1F` is one token.
fn whole_token_length(bytes: &[u8]) -> Option<usize> {
    let mut length = token_length(bytes)?;
    if bytes[0].is_ascii_digit() {
        let is_in_number = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'_';
        return Some(bytes.iter().take_while(is_in_number).count());
    }
    while matches!(bytes[0], b'\'' | b'"') && bytes.get(length) == Some(&bytes[0]) {
        length += token_length(&bytes[length..])?;
    }
    Some(length)
}

fn short_name(token: &str, name: &str, cuts: &mut dyn FnMut(&str) -> bool) -> Option<String> {
    if name.len() <= NAME_BYTES_MAX || !cuts(name) {
        return None;
    }
    let short = truncated(name, NAME_BYTES_MAX);
    let short = match token.starts_with('"') {
        true => format!("\"{}\"", short.replace('"', "\"\"")),
        false => short.to_owned(),
    };
    let spaces = " ".repeat(token.chars().count() - short.chars().count());
    Some(short + &spaces)
}

fn short_body(token: &str, cuts: &mut dyn FnMut(&str) -> bool) -> Option<String> {
    let new = match token.strip_prefix('\'') {
        Some(rest) => {
            let body = rest[..rest.len() - 1].replace("''", "'");
            format!("'{}'", with_short_names(&body, cuts).replace('\'', "''"))
        }
        None => {
            let tag = &token[..token[1..].find('$')? + 2];
            let body = &token[tag.len()..token.len() - tag.len()];
            [tag, &with_short_names(body, cuts), tag].concat()
        }
    };
    (new != token).then_some(new)
}
