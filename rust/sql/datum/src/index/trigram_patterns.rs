//! The trigrams that a text must have to match a pattern. The condition may admit too many texts, but never too few.

use std::str::Chars;

use super::KeyCondition;
use crate::text_search::trigram::{Recent, Trigram};

/// Further trigrams of a long pattern would cost more to look up than they save.
const TRIGRAMS_MAX: usize = 32;
/// A longer or more deeply nested regular expression is not analyzed.
const REGEX_BYTES_MAX: usize = 4096;
const REGEX_DEPTH_MAX: usize = 16;

pub(super) fn key(trigram: Trigram) -> KeyCondition {
    KeyCondition::Key(trigram.bytes().to_vec())
}

/// The conditions of the parts of a pattern that follow each other.
struct Sequence {
    recent: Recent,
    trigrams: Vec<Trigram>,
    groups: Vec<KeyCondition>,
}

impl Sequence {
    fn after(recent: Recent) -> Sequence {
        Sequence {
            recent,
            trigrams: Vec::new(),
            groups: Vec::new(),
        }
    }

    /// `None` is a wildcard.
    fn push(&mut self, next: Option<char>) {
        match next.map(|c| self.recent.push(c)) {
            Some(Some(new))
                if self.trigrams.len() < TRIGRAMS_MAX && !self.trigrams.contains(&new) =>
            {
                self.trigrams.push(new)
            }
            Some(_) => {}
            None => self.recent = Recent::UNKNOWN,
        }
    }

    fn finish(mut self) -> KeyCondition {
        self.groups.extend(self.trigrams.into_iter().map(key));
        self.groups.retain(|of| !matches!(of, KeyCondition::All));
        if self.groups.is_empty() {
            KeyCondition::All
        } else {
            KeyCondition::And(self.groups)
        }
    }
}

/// For `LIKE` and `ILIKE`, or for `=` without wildcards.
pub(super) fn of_like(pattern: &str, has_wildcards: bool) -> KeyCondition {
    let (mut sequence, mut chars) = (Sequence::after(Recent::BETWEEN_WORDS), pattern.chars());
    while let Some(c) = chars.next() {
        sequence.push(match c {
            '%' | '_' if has_wildcards => None,
            '\\' if has_wildcards => chars.next(),
            _ => Some(c),
        });
    }
    sequence.push(Some(' '));
    sequence.finish()
}

/// For `~` and `~*`.
pub(super) fn of_regex(pattern: &str) -> KeyCondition {
    let pattern = pattern.trim_start_matches(crate::pattern::ASCII_PATTERN);
    let found = (pattern.len() <= REGEX_BYTES_MAX).then(|| alternatives(&mut pattern.chars(), 0));
    found.flatten().unwrap_or(KeyCondition::All)
}

/// Reads to the end of a group. `None` for syntax that could change the meaning of the rest, such as `(?x)` or `\x41`.
fn alternatives(chars: &mut Chars<'_>, depth: usize) -> Option<KeyCondition> {
    let (mut branches, mut sequence) = (Vec::new(), Sequence::after(Recent::UNKNOWN));
    while let Some(c) = chars.next().filter(|c| *c != ')' || depth == 0) {
        let mut group = None;
        let literal = match c {
            '|' => {
                branches.push(
                    std::mem::replace(&mut sequence, Sequence::after(Recent::UNKNOWN)).finish(),
                );
                continue;
            }
            '(' if depth < REGEX_DEPTH_MAX => {
                *chars = chars.as_str().trim_start_matches("?:").chars();
                group = Some(alternatives(chars, depth + 1)?);
                None
            }
            '[' => skip_class(chars).map(|()| None)?,
            '\\' => match chars.next()? {
                'd' | 'D' | 'S' | 'w' | 'W' | 'm' | 'M' | 'y' | 'Y' => None,
                's' | 'A' | 'Z' | 'n' | 'r' | 't' => Some(' '),
                other if aurora_unicode::is_alphanumeric(other) => return None,
                other => Some(other),
            },
            '(' | ')' | '*' | '+' | '?' | '{' => return None,
            // Without regard to case, a sigma matches two letters that are both in lower case.
            '.' | 'Σ' | 'σ' | 'ς' => None,
            // The anchors `^` and `$` end a word as punctuation does.
            other => Some(other),
        };
        let quantifier = chars
            .clone()
            .next()
            .filter(|c| matches!(c, '*' | '+' | '?' | '{'));
        if matches!(quantifier, None | Some('+')) {
            sequence.push(literal);
            sequence.groups.extend(group);
        }
        if let Some(quantifier) = quantifier {
            let mut rest = &chars.as_str()[1..];
            if quantifier == '{' {
                rest = rest
                    .trim_start_matches(|c: char| c.is_ascii_digit() || c == ',')
                    .strip_prefix('}')?;
            }
            *chars = rest.trim_start_matches('?').chars();
            sequence.push(None);
        }
    }
    branches.push(sequence.finish());
    Some(
        match branches.iter().any(|of| matches!(of, KeyCondition::All)) {
            true => KeyCondition::All,
            false => KeyCondition::Or(branches),
        },
    )
}

/// Reads the rest of a class like `[a-z]`.
fn skip_class(chars: &mut Chars<'_>) -> Option<()> {
    let (members, rest) = chars.as_str().split_once(']')?;
    *chars = rest.chars();
    (!matches!(members, "" | "^") && !members.contains(['[', '\\'])).then_some(())
}
