//! Splits a script into statements. Unlike the tokenizer, it accepts text that ends inside a string or a comment.

/// The complete statements, each with its semicolon, and the rest of the text.
pub fn split(text: &str) -> (Vec<&str>, &str) {
    let mut rest = text;
    (
        std::iter::from_fn(|| take_complete(&mut rest)).collect(),
        rest,
    )
}

/// Follows `BEGIN ATOMIC ... END`, within which a semicolon does not end the statement.
#[derive(Default)]
struct AtomicBody {
    is_routine: bool,
    follows_begin: bool,
    /// CASE has an END too.
    depth: usize,
}

impl AtomicBody {
    fn is_open_after(&mut self, token: &[u8]) -> bool {
        let is = |word: &str| token.eq_ignore_ascii_case(word.as_bytes());
        if !self.is_routine {
            self.is_routine = is("function") || is("procedure");
            return false;
        }
        if self.follows_begin && is("atomic") || self.depth > 0 && is("case") {
            self.depth += 1;
        } else if is("end") {
            self.depth = self.depth.saturating_sub(1);
        }
        self.follows_begin = is("begin") || self.follows_begin && is_blank(token);
        self.depth > 0
    }
}

fn take_complete<'a>(text: &mut &'a str) -> Option<&'a str> {
    let (bytes, mut at) = (text.as_bytes(), 0);
    let mut body = AtomicBody::default();
    loop {
        let length = token_length(&bytes[at..])?;
        at += length;
        let is_in_body = body.is_open_after(&bytes[at - length..at]);
        if bytes[at - length] == b';' && !is_in_body {
            let statement;
            (statement, *text) = text.split_at(at);
            return Some(statement);
        }
    }
}

/// The statements of a script, without those that have only white space and comments. The last needs no semicolon.
pub fn statements(mut text: &str) -> impl Iterator<Item = &str> + Clone {
    let next = move || {
        let (_, before_last) = text.as_bytes().split_last()?;
        // Most scripts are one statement, and need no tokens.
        let first = memchr::memchr(b';', before_last).and_then(|_| take_complete(&mut text));
        Some(first.unwrap_or_else(|| std::mem::take(&mut text)))
    };
    std::iter::from_fn(next).filter(|statement| !is_blank(statement.as_bytes()))
}

fn is_blank(mut bytes: &[u8]) -> bool {
    loop {
        let is_ignored = matches!(
            bytes,
            [b'-', b'-', ..] | [b'/', b'*', ..] | [b';' | b' ' | b'\t'..=b'\r', ..]
        );
        match token_length(bytes) {
            Some(length) if is_ignored => bytes = &bytes[length..],
            _ => return bytes.is_empty() || bytes.starts_with(b"--"),
        }
    }
}

/// The highest `n` of the parameters `$n`; 0 if there is none.
pub fn highest_placeholder(text: &str) -> usize {
    let (mut rest, mut highest) = (text.as_bytes(), 0);
    while let Some(length) = token_length(rest) {
        if let [b'$', digits @ ..] = rest {
            let digits = digits
                .iter()
                .map_while(|digit| char::from(*digit).to_digit(10));
            let number = digits.fold(0_usize, |number, digit| {
                number.saturating_mul(10).saturating_add(digit as usize)
            });
            highest = highest.max(number);
        }
        rest = &rest[length..];
    }
    highest
}

/// About the number of tokens. White space takes less memory than other tokens, and so counts less.
pub(super) fn token_count(text: &str) -> usize {
    let (mut rest, mut tokens, mut spaces) = (text.as_bytes(), 0, 0);
    while let Some(length) = token_length(rest) {
        match rest {
            [b'0'..=b'9' | b'.', b'0'..=b'9' | b'.', ..] => {}
            [b' ' | b'\t'..=b'\r', ..] => spaces += 1,
            _ => tokens += 1,
        }
        rest = &rest[length..];
    }
    tokens + spaces / 2
}

/// The first word outside of comments. It is empty if there is none.
pub fn first_word(text: &str) -> &str {
    let mut at = 0;
    while let Some(length) = token_length(&text.as_bytes()[at..]) {
        if text.as_bytes()[at].is_ascii_alphabetic() {
            return &text[at..at + length];
        }
        at += length;
    }
    ""
}

/// The length of the first string, comment, word or other byte. `None` if the text ends before it does.
pub(crate) fn token_length(bytes: &[u8]) -> Option<usize> {
    let is_letter = |byte: &u8| byte.is_ascii_alphabetic() || *byte == b'_' || !byte.is_ascii();
    let is_in_name = |byte: &u8| is_letter(byte) || byte.is_ascii_digit();
    match bytes {
        [] => None,
        [b'-', b'-', ..] => bytes.iter().position(|byte| matches!(byte, b'\n' | b'\r')),
        [b'/', b'*', ..] => comment_length(bytes),
        // A doubled quote reads as two strings in a row.
        [quote @ (b'\'' | b'"'), rest @ ..] => {
            Some(rest.iter().position(|byte| byte == quote)? + 2)
        }
        [b'e' | b'E', b'\'', ..] => escape_string_length(bytes),
        [b'$', rest @ ..] if !rest.first().is_some_and(u8::is_ascii_digit) => {
            let name = rest.iter().take_while(|byte| is_in_name(byte)).count();
            if rest.get(name) != Some(&b'$') {
                return Some(1);
            }
            let (tag, body) = bytes.split_at(name + 2);
            Some(
                body.windows(tag.len())
                    .position(|end| end[0] == b'$' && end == tag)?
                    + 2 * tag.len(),
            )
        }
        [first, ..] if is_letter(first) => Some(
            bytes
                .iter()
                .take_while(|byte| is_in_name(byte) || **byte == b'$')
                .count(),
        ),
        _ => Some(1),
    }
}

fn comment_length(bytes: &[u8]) -> Option<usize> {
    let (mut at, mut depth) = (2, 1);
    while depth > 0 {
        (at, depth) = match bytes.get(at..at + 2)? {
            b"/*" => (at + 2, depth + 1),
            b"*/" => (at + 2, depth - 1),
            _ => (at + 1, depth),
        };
    }
    Some(at)
}

fn escape_string_length(bytes: &[u8]) -> Option<usize> {
    let mut at = 2;
    loop {
        at += match bytes.get(at..)? {
            [] => return None,
            [b'\\', ..] | [b'\'', b'\'', ..] => 2,
            [b'\'', ..] => return Some(at + 1),
            _ => 1,
        };
    }
}
