//! A cursor over text, for the input functions.

use crate::chunked;
use crate::error::Result;

/// The white space that input functions skip.
pub(crate) fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t'..='\r')
}

/// [`is_space`] without branches.
fn is_space_byte(byte: u8) -> bool {
    (byte == b' ') | (byte.wrapping_sub(b'\t') <= b'\r' - b'\t')
}

pub(crate) fn trim_start(text: &str) -> &str {
    &text[chunked::leading(text, is_space_byte)..]
}

pub(crate) fn trim_end(text: &str) -> &str {
    &text[..text.len() - chunked::trailing(text, is_space_byte)]
}

pub(crate) fn trim(text: &str) -> &str {
    trim_end(trim_start(text))
}

/// Splits off a leading sign, and says whether it is a minus.
pub(crate) fn split_sign(text: &str) -> (bool, &str) {
    (
        text.starts_with('-'),
        text.strip_prefix(['+', '-']).unwrap_or(text),
    )
}

/// Whether `text` has only digits. An empty text does.
pub(crate) fn all_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The code point that two UTF-16 surrogates stand for, if the second is a low one.
pub(crate) fn surrogate_pair(high: u32, low: u32) -> Option<u32> {
    (0xdc00..0xe000)
        .contains(&low)
        .then(|| 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00))
}

#[derive(Clone, Copy)]
pub(crate) struct Scanner<'a> {
    pub rest: &'a str,
}

impl<'a> Scanner<'a> {
    pub fn new(text: &'a str) -> Self {
        Scanner { rest: text }
    }

    pub fn is_done(&self) -> bool {
        self.rest.is_empty()
    }

    pub fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    pub fn sees(&self, test: fn(char) -> bool) -> bool {
        self.peek().is_some_and(test)
    }

    pub fn take(&mut self) -> Option<char> {
        let c = self.peek()?;
        self.advance(c.len_utf8());
        Some(c)
    }

    pub fn advance(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.rest = rest;
        taken
    }

    /// Skips `prefix` if it comes next.
    pub fn eat(&mut self, prefix: &str) -> bool {
        self.rest
            .strip_prefix(prefix)
            .map(|rest| self.rest = rest)
            .is_some()
    }

    pub fn eat_ignoring_case(&mut self, prefix: &str) -> bool {
        let found = self
            .rest
            .get(..prefix.len())
            .is_some_and(|s| s.eq_ignore_ascii_case(prefix));
        if found {
            self.advance(prefix.len());
        }
        found
    }

    pub fn take_while(&mut self, test: impl Fn(char) -> bool) -> &'a str {
        self.advance(self.rest.find(|c| !test(c)).unwrap_or(self.rest.len()))
    }

    /// As [`Scanner::take_while`], for a run that may be so long that a timeout must stop it.
    pub fn take_long(&mut self, test: impl Fn(char) -> bool) -> Result<&'a str> {
        chunked::span(self.rest, test).map(|bytes| self.advance(bytes))
    }

    pub fn digits(&mut self) -> &'a str {
        self.advance(chunked::leading(self.rest, |byte| byte.is_ascii_digit()))
    }

    pub fn letters(&mut self) -> &'a str {
        self.take_while(|c| c.is_ascii_alphabetic())
    }

    /// Skips white space and returns its length.
    pub fn skip_space(&mut self) -> usize {
        self.advance(chunked::leading(self.rest, is_space_byte))
            .len()
    }

    /// Reads exactly `count` hexadecimal digits, or nothing.
    pub fn hex(&mut self, count: usize) -> Option<u32> {
        self.rest
            .get(..count)
            .filter(|text| text.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
        u32::from_str_radix(self.advance(count), 16).ok()
    }

    /// The text that was read since the cursor stood at `start`.
    pub fn since(&self, start: Scanner<'a>) -> &'a str {
        &start.rest[..start.rest.len() - self.rest.len()]
    }
}
