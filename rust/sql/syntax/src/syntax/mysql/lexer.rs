//! Splits MySQL's text into tokens, and a script into statements.
//!
//! A span has line 1, and its columns count bytes from 1. A string in either kind of quotes is a `SingleQuotedString`,
//! a bit literal is a `SingleQuotedByteStringLiteral`, and the nth `?` is the placeholder `$n`.

use std::borrow::Cow;
use std::fmt::Write;
use std::ops::Range;

use aurora_datum::{Error, Result, SqlMode, SqlState};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan};

use super::compound::inner_semicolons;
use crate::syntax::normalize::Kind as PlainKind;

/// The code in `/*!NNNNN ... */` runs if its number is at most this one.
const VERSION: u32 = 80_499;

/// Begins a comment whose code only this server runs. Others take it for that of a later version.
pub const OWN_CODE: &str = "/*!99999 aurora ";

/// The operator that `||` is rewritten to under `PIPES_AS_CONCAT`. It is a syntax error in MySQL, so no text has it otherwise.
pub(super) const CONCAT: &str = "|||";

/// Longer symbols come first.
#[rustfmt::skip]
static SYMBOLS: [(&str, Token); 34] = [
    (CONCAT, Token::PGCubeRoot),
    (",", Token::Comma), ("(", Token::LParen), (")", Token::RParen), ("=", Token::Eq), (".", Token::Period),
    (";", Token::SemiColon), ("<=>", Token::Spaceship), ("->>", Token::LongArrow), ("->", Token::Arrow),
    ("<=", Token::LtEq), (">=", Token::GtEq), ("<>", Token::Neq), ("!=", Token::Neq), ("<<", Token::ShiftLeft),
    (">>", Token::ShiftRight), ("||", Token::StringConcat), ("&&", Token::Overlap), (":=", Token::Assignment),
    ("@@", Token::AtAt), ("@", Token::AtSign), ("<", Token::Lt), (">", Token::Gt), ("+", Token::Plus),
    ("-", Token::Minus), ("*", Token::Mul), ("/", Token::Div), ("%", Token::Mod), ("&", Token::Ampersand),
    ("|", Token::Pipe), ("^", Token::Caret), ("~", Token::Tilde), ("!", Token::ExclamationMark),
    (":", Token::Colon),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Word,
    QuotedName,
    String,
    Number,
    Hex,
    Bits,
    Placeholder,
    /// Its position in `SYMBOLS`.
    Symbol(usize),
    /// A stray byte, or a string or comment without an end.
    Invalid,
}

/// The kinds and places of a text's tokens.
#[derive(Clone)]
pub(super) struct Lexer<'t> {
    bytes: &'t [u8],
    at: usize,
    is_in_code_comment: bool,
    /// Decides whether a backslash escapes a quote.
    mode: SqlMode,
    /// Where the last name ended, or the period after it. What follows there is a part of a qualified name.
    name_end: Option<usize>,
}

fn is_in_name(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..)
}

fn run(bytes: &[u8], test: impl Fn(&u8) -> bool) -> usize {
    bytes.iter().take_while(|byte| test(byte)).count()
}

/// The length of a string or a quoted name, if it has an end.
fn quoted_length(bytes: &[u8], mode: SqlMode) -> Option<usize> {
    let (quote, mut at) = (bytes[0], 1);
    let is_plain = quote == b'`'
        || quote == b'"' && mode.has(SqlMode::ANSI_QUOTES)
        || mode.has(SqlMode::NO_BACKSLASH_ESCAPES);
    let escape = if is_plain { quote } else { b'\\' };
    loop {
        at += memchr::memchr2(quote, escape, bytes.get(at..)?)?;
        if bytes[at] == quote && bytes.get(at + 1) != Some(&quote) {
            return Some(at + 1);
        }
        at += 2;
    }
}

/// A token that begins with a digit or a point. A name may begin with digits too.
fn number(bytes: &[u8]) -> (Kind, usize) {
    let (name, mut length) = (run(bytes, is_in_name), run(bytes, u8::is_ascii_digit));
    match &bytes[..name] {
        [b'0', b'x', digits @ ..] if name > 2 && digits.iter().all(u8::is_ascii_hexdigit) => {
            return (Kind::Hex, name);
        }
        [b'0', b'b', digits @ ..] if name > 2 && digits.iter().all(|bit| b"01".contains(bit)) => {
            return (Kind::Bits, name);
        }
        _ => {}
    }
    let whole = length;
    if bytes.get(length) == Some(&b'.') {
        length += 1 + run(&bytes[length + 1..], u8::is_ascii_digit);
    }
    if let [b'e' | b'E', rest @ ..] = &bytes[length..] {
        let sign = usize::from(matches!(rest, [b'+' | b'-', ..]));
        let digits = run(&rest[sign..], u8::is_ascii_digit);
        length += if digits > 0 { 1 + sign + digits } else { 0 };
    }
    match length == whole && name > whole {
        true => (Kind::Word, name),
        false => (Kind::Number, length),
    }
}

impl<'t> Lexer<'t> {
    pub fn new(bytes: &'t [u8]) -> Lexer<'t> {
        Lexer {
            bytes,
            at: 0,
            is_in_code_comment: false,
            mode: SqlMode(0),
            name_end: None,
        }
    }

    /// A lexer for a text that has not been rewritten to the default syntax.
    pub fn in_mode(bytes: &'t [u8], mode: SqlMode) -> Lexer<'t> {
        Lexer {
            mode,
            ..Lexer::new(bytes)
        }
    }

    /// The length of the white space or comment that comes next.
    fn blank_length(&mut self) -> Option<usize> {
        let rest = &self.bytes[self.at..];
        match rest {
            [b' ' | b'\t'..=b'\r', ..] => Some(1),
            [b'#', ..] | [b'-', b'-'] | [b'-', b'-', ..=b' ', ..] => {
                Some(run(rest, |byte| *byte != b'\n'))
            }
            [b'*', b'/', ..] if std::mem::take(&mut self.is_in_code_comment) => Some(2),
            [b'/', b'*', ..] if rest.starts_with(OWN_CODE.as_bytes()) => {
                self.is_in_code_comment = true;
                Some(OWN_CODE.len())
            }
            [b'/', b'*', body @ ..] => {
                if let [b'!', code @ ..] = body {
                    let digits = Some(run(code, u8::is_ascii_digit).min(6)).filter(|n| *n >= 5);
                    let digits = &code[..digits.unwrap_or(0)];
                    let add = |number: u32, digit: &u8| number * 10 + u32::from(digit - b'0');
                    if digits.iter().fold(0, add) <= VERSION {
                        self.is_in_code_comment = true;
                        return Some(3 + digits.len());
                    }
                }
                Some(memchr::memmem::find(body, b"*/")? + 4)
            }
            _ => None,
        }
    }

    fn token(&self) -> Option<(Kind, usize)> {
        let (rest, is_qualified) = (&self.bytes[self.at..], self.name_end == Some(self.at));
        let quoted = |kind, prefix: usize| match quoted_length(&rest[prefix..], self.mode) {
            Some(length) => (kind, prefix + length),
            None => (Kind::Invalid, rest.len()),
        };
        Some(match rest {
            [] => return None,
            [b'\'' | b'"', ..] => quoted(Kind::String, 0),
            [b'`', ..] => quoted(Kind::QuotedName, 0),
            [b'n' | b'N', b'\'', ..] => quoted(Kind::String, 1),
            [b'x' | b'X', b'\'', ..] => quoted(Kind::Hex, 1),
            [b'b' | b'B', b'\'', ..] => quoted(Kind::Bits, 1),
            [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] if !is_qualified => number(rest),
            [first, ..] if is_in_name(first) => (Kind::Word, run(rest, is_in_name)),
            [b'?', ..] => (Kind::Placeholder, 1),
            [b'/', b'*', ..] => (Kind::Invalid, rest.len()),
            _ => {
                let is_next = |(symbol, _): &(&str, Token)| rest.starts_with(symbol.as_bytes());
                let found = SYMBOLS.iter().position(is_next);
                found.map_or((Kind::Invalid, 1), |at| {
                    (Kind::Symbol(at), SYMBOLS[at].0.len())
                })
            }
        })
    }
}

impl Iterator for Lexer<'_> {
    type Item = (Kind, Range<usize>);

    fn next(&mut self) -> Option<(Kind, Range<usize>)> {
        while let Some(length) = self.blank_length() {
            self.at += length;
        }
        let (start, (kind, length)) = (self.at, self.token()?);
        self.at += length;
        let is_period = self.bytes[start..self.at] == *b"." && self.name_end == Some(start);
        let is_name = matches!(kind, Kind::Word | Kind::QuotedName);
        self.name_end = (is_name || is_period).then_some(self.at);
        Some((kind, start..self.at))
    }
}

/// The tokens of a text as they are written.
pub fn written_tokens(text: &str) -> impl Iterator<Item = &[u8]> + Clone {
    let bytes = text.as_bytes();
    Lexer::new(bytes).map(move |(_, place)| &bytes[place])
}

/// The bytes that a string stands for. It may have a letter before its quote.
pub(super) fn unescaped(written: &[u8]) -> Vec<u8> {
    unquoted(written, true)
}

fn unquoted(written: &[u8], has_escapes: bool) -> Vec<u8> {
    let written = &written[usize::from(written[0].is_ascii_alphabetic())..];
    let (quote, mut out) = (written[0], Vec::with_capacity(written.len()));
    let mut bytes = written[1..written.len() - 1].iter().copied();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' if has_escapes && quote != b'`' => match bytes.next() {
                Some(b'0') => out.push(0),
                Some(b'b') => out.push(8),
                Some(b'n') => out.push(b'\n'),
                Some(b'r') => out.push(b'\r'),
                Some(b't') => out.push(b'\t'),
                Some(b'Z') => out.push(26),
                // These keep their backslash, so that LIKE sees it.
                Some(wildcard @ (b'%' | b'_')) => out.extend([byte, wildcard]),
                other => out.extend(other),
            },
            _ if byte == quote => out.extend(bytes.next()),
            _ => out.push(byte),
        }
    }
    out
}

fn token_of(kind: Kind, written: &str, placeholders: &mut usize) -> Option<Token> {
    let text = || String::from_utf8(unescaped(written.as_bytes())).ok();
    let digits = |is_digit: fn(char) -> bool| {
        Some(written[2..].trim_end_matches('\'').to_owned()).filter(|all| all.chars().all(is_digit))
    };
    Some(match kind {
        Kind::Word => Token::make_word(written, None),
        Kind::QuotedName => Token::make_word(&text()?, Some('`')),
        Kind::String => Token::SingleQuotedString(text()?),
        Kind::Number => Token::Number(written.to_owned(), false),
        Kind::Hex if written.ends_with('\'') && written.len().is_multiple_of(2) => return None,
        Kind::Hex => Token::HexStringLiteral(digits(|digit| digit.is_ascii_hexdigit())?),
        Kind::Bits => Token::SingleQuotedByteStringLiteral(digits(|bit| matches!(bit, '0' | '1'))?),
        Kind::Placeholder => {
            *placeholders += 1;
            Token::Placeholder(format!("${placeholders}"))
        }
        Kind::Symbol(at) => SYMBOLS[at].1.clone(),
        Kind::Invalid => return None,
    })
}

/// The tokens in the terms that both dialects share.
pub(in crate::syntax) fn plain_tokens(
    text: &str,
) -> impl Iterator<Item = (PlainKind, Range<usize>)> {
    Lexer::new(text.as_bytes()).map(|(kind, place)| {
        let plain = match kind {
            Kind::Word => PlainKind::Word,
            Kind::QuotedName => PlainKind::QuotedName,
            Kind::String => PlainKind::String,
            Kind::Number => PlainKind::Number,
            Kind::Hex | Kind::Bits | Kind::Invalid => PlainKind::Constant,
            Kind::Placeholder => PlainKind::Parameter,
            Kind::Symbol(_) => PlainKind::Symbol,
        };
        (plain, place)
    })
}

/// The number of tokens.
pub fn token_count(text: &str) -> usize {
    Lexer::new(text.as_bytes()).count()
}

/// The tokens of a single statement, without white space, comments and final semicolons.
pub fn tokens(text: &str) -> Result<Vec<TokenWithSpan>> {
    tokens_keeping(text, inner_semicolons(text, SqlMode(0)))
}

/// The same with so many of the first semicolons.
pub(crate) fn tokens_keeping(text: &str, mut semicolons: usize) -> Result<Vec<TokenWithSpan>> {
    let (mut tokens, mut placeholders, mut has_ended) = (Vec::new(), 0, false);
    for (kind, Range { start, end }) in Lexer::new(text.as_bytes()) {
        let fault = match token_of(kind, &text[start..end], &mut placeholders) {
            Some(Token::SemiColon) if semicolons == 0 => {
                has_ended = true;
                continue;
            }
            Some(_) if has_ended => "the text has several statements; run them one at a time",
            Some(token) => {
                semicolons -= usize::from(token == Token::SemiColon);
                let [start, end] = [start, end].map(|at| Location::new(1, at as u64 + 1));
                tokens.push(TokenWithSpan::new(token, Span::new(start, end)));
                continue;
            }
            None => {
                "syntax error: an invalid character or literal, or a quote or comment without an end"
            }
        };
        return Err(Error::new(SqlState::SYNTAX_ERROR, fault).at(Some(start + 1)));
    }
    Ok(tokens)
}

/// The text that a span covers.
pub fn source(text: &str, span: Span) -> &str {
    let [start, end] = [span.start, span.end].map(|at| (at.column as usize).saturating_sub(1));
    text.get(start..end).unwrap_or_default()
}

/// The number of `?` in a statement.
pub fn placeholder_count(text: &str) -> usize {
    let placeholders = Lexer::new(text.as_bytes()).filter(|(kind, _)| *kind == Kind::Placeholder);
    placeholders.count()
}

/// The first statement of a MySQL script that has more than white space and comments, and the text after it.
pub fn first_statement(script: &str, mode: SqlMode) -> Option<(&str, &str)> {
    let (mut start, mut is_blank, mut inner) = (0, true, inner_semicolons(script, mode));
    for (_, place) in Lexer::in_mode(script.as_bytes(), mode) {
        match (script.as_bytes()[place.start], is_blank) {
            (b';', true) => start = place.end,
            (b';', false) if inner > 0 => inner -= 1,
            (b';', false) => return Some((&script[start..place.start], &script[place.end..])),
            _ => is_blank = false,
        }
    }
    (!is_blank).then(|| (&script[start..], ""))
}

/// The text of what a MySQL client has sent. A string that is not UTF-8 becomes a hexadecimal literal.
pub fn decode(bytes: &[u8], mode: SqlMode) -> Result<Cow<'_, str>> {
    if let Ok(text) = str::from_utf8(bytes) {
        return Ok(Cow::Borrowed(text));
    }
    let checked = |part| {
        let message = "the statement is not valid UTF-8; use the character set utf8mb4";
        str::from_utf8(part).map_err(|_| Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message))
    };
    let (mut text, mut copied) = (String::with_capacity(2 * bytes.len()), 0);
    for (kind, place) in Lexer::in_mode(bytes, mode) {
        let written = &bytes[place.clone()];
        if kind == Kind::String && str::from_utf8(written).is_err() {
            text.extend([checked(&bytes[copied..place.start])?, " X'"]);
            for byte in unquoted(written, !mode.has(SqlMode::NO_BACKSLASH_ESCAPES)) {
                _ = write!(text, "{byte:02x}");
            }
            text.push('\'');
            copied = place.end;
        }
    }
    Ok(Cow::Owned(text + checked(&bytes[copied..])?))
}
