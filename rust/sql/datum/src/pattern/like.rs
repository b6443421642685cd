//! `LIKE` patterns, and the translation of `SIMILAR TO`.

use crate::chunked;
use crate::error::{Result, SqlState};
use crate::interrupt::spend;

/// Matching takes quadratic time at worst, so it gives up after this much backtracking.
const RETRIED_BYTES_MAX: usize = 1 << 30;
/// Short texts, which nearly all are, report no work.
const REPORTED_BYTES_MIN: usize = 1 << 12;

/// Matches a `LIKE` pattern whose escape character is the backslash.
pub(crate) fn matches(text: &[u8], pattern: &[u8], is_utf8: bool) -> Result<bool> {
    let width = |byte: u8| {
        if is_utf8 {
            (byte.leading_ones() as usize).max(1)
        } else {
            1
        }
    };
    let (mut at, mut next, mut retried, mut reported) = (0, 0, 0, 0);
    // Only the latest `%` ever has to take more: where its text ends, and what follows it.
    let mut wildcard = None;
    let mut round = 0;
    while let Some(&byte) = text.get(at) {
        round += 1;
        chunked::tick(round)?;
        match pattern[next..] {
            [b'%'] => return Ok(true),
            [b'%', ..] => {
                next += 1;
                wildcard = Some((at, next));
            }
            [b'_', ..] => (at, next) = (at + width(byte), next + 1),
            [b'\\'] => {
                return Err(SqlState::INVALID_ESCAPE_SEQUENCE
                    .error("LIKE pattern must not end with escape character"));
            }
            [b'\\', literal, ..] if literal == byte => (at, next) = (at + 1, next + 2),
            [literal, ..] if literal == byte && literal != b'\\' => (at, next) = (at + 1, next + 1),
            _ => {
                let Some((end, after)) = wildcard else {
                    return Ok(false);
                };
                retried += at - end;
                if retried > RETRIED_BYTES_MAX {
                    return Err(SqlState::PROGRAM_LIMIT_EXCEEDED
                        .error("LIKE pattern is too complex for this text"));
                }
                if retried + end - reported >= REPORTED_BYTES_MIN {
                    spend(retried + end - std::mem::replace(&mut reported, retried + end))?;
                }
                (at, next) = (end + width(text[end]), after);
                if !matches!(pattern[after], b'_' | b'\\') {
                    at += memchr::memchr(pattern[after], &text[at..]).unwrap_or(text.len() - at);
                }
                wildcard = Some((at, after));
            }
        }
    }
    Ok(pattern[next..].iter().all(|&byte| byte == b'%'))
}

fn escape_character(escape: &str) -> Result<Option<char>> {
    if escape.chars().count() > 1 {
        return Err(SqlState::INVALID_ESCAPE_SEQUENCE
            .error("invalid escape string: it must be empty or one character")
            .worded(
                "invalid escape string",
                "Escape string must be empty or one character.",
            ));
    }
    Ok(escape.chars().next())
}

/// Rewrites a `LIKE` pattern to use the backslash as its escape character.
pub(crate) fn with_backslash(pattern: &str, escape: &str) -> Result<String> {
    let escape = escape_character(escape)?;
    let (mut out, mut is_escaped) = (String::new(), false);
    for c in pattern.chars() {
        spend(1)?;
        let escapes = !is_escaped && Some(c) == escape;
        if escapes || !is_escaped && c == '\\' {
            out.push('\\');
        }
        if !escapes {
            out.push(c);
        }
        is_escaped = escapes;
    }
    Ok(out)
}

/// The regular expression for a `SIMILAR TO` pattern. Escaped double quotes mark its one group.
pub(crate) fn similar_to_regex(pattern: &str, escape: &str) -> Result<String> {
    let escape = escape_character(escape)?;
    let mut out = String::from("^(?:");
    let mut separators = ["){1,1}?(", "){1,1}(?:"].into_iter();
    let (mut chars, mut in_brackets) = (pattern.chars(), false);
    while let Some(c) = chars.next() {
        spend(1)?;
        match c {
            _ if Some(c) == escape => match chars.next() {
                Some('"') if !in_brackets => out.push_str(separators.next().ok_or_else(|| {
                    SqlState::INVALID_USE_OF_ESCAPE_CHARACTER
                        .error("a SIMILAR TO pattern may have at most two escaped double quotes")
                })?),
                Some(escaped) => out.extend(['\\', escaped]),
                None => {}
            },
            '\\' => out.push_str("\\\\"),
            '[' | ']' => {
                in_brackets = c == '[';
                out.push(c);
            }
            _ if in_brackets => out.push(c),
            '%' => out.push_str(".*"),
            '_' => out.push('.'),
            '(' => out.push_str("(?:"),
            '.' | '^' | '$' => out.extend(['\\', c]),
            _ => out.push(c),
        }
    }
    Ok(out + ")$")
}
