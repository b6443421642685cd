//! Splits a path into tokens.

use crate::error::{Error, Result, SqlState};
use crate::interrupt::spend;
use crate::scanner::{Scanner, surrogate_pair};

/// This also bounds every recursion over a path.
pub(super) const TOKENS_MAX: usize = 20_000;

/// A symbol comes before those that it starts with.
#[rustfmt::skip]
const SYMBOLS: [&str; 29] = [
    "&&", "||", "**", "<=", ">=", "==", "!=", "?", "%", ".", "[", "]", "{", "}", "(", ")", "|", "&", "!", "=", "<", ">",
    "@", ",", "*", ":", "-", "+", "/",
];

#[derive(PartialEq)]
pub(super) enum Kind {
    Symbol(&'static str),
    Number,
    Word(String),
    String(String),
    Variable(String),
}

pub(super) struct Token<'a> {
    pub kind: Kind,
    pub text: &'a str,
}

/// `near` is empty at the end of the path.
pub(super) fn syntax_error(fault: &str, near: &str) -> Error {
    SqlState::SYNTAX_ERROR.error(match near {
        "" => format!("{fault} at end of jsonpath input"),
        _ => format!("{fault} at or near \"{near:.40}\" of jsonpath input"),
    })
}

fn is_blank(c: char) -> bool {
    c.is_ascii_whitespace()
}

fn is_in_word(c: char) -> bool {
    !is_blank(c) && (!c.is_ascii_punctuation() || "_';^`~".contains(c))
}

pub(super) fn tokens(text: &str) -> Result<Vec<Token<'_>>> {
    let (mut scanner, mut tokens) = (Scanner::new(text), Vec::new());
    loop {
        spend(64)?;
        scanner.take_long(is_blank)?;
        if scanner.eat("/*") {
            let after = scanner.rest.split_once("*/");
            scanner.rest = after
                .ok_or_else(|| syntax_error("unexpected end of comment", ""))?
                .1;
        } else if scanner.is_done() {
            return Ok(tokens);
        } else if tokens.len() == TOKENS_MAX {
            let message = format!(
                "a jsonpath can have at most {TOKENS_MAX} tokens; pass long lists as variables"
            );
            return Err(SqlState::STATEMENT_TOO_COMPLEX.error(message));
        } else {
            let start = scanner;
            let kind = token(&mut scanner)?;
            tokens.push(Token {
                kind,
                text: scanner.since(start),
            });
        }
    }
}

fn token(scanner: &mut Scanner) -> Result<Kind> {
    Ok(
        if let [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] = scanner.rest.as_bytes() {
            number(scanner)?
        } else if scanner.eat("\"") {
            Kind::String(quoted(scanner)?)
        } else if scanner.eat("$\"") {
            Kind::Variable(quoted(scanner)?)
        } else if scanner.eat("$") {
            match scanner.take_long(is_in_word)? {
                "" => Kind::Symbol("$"),
                name => Kind::Variable(name.to_owned()),
            }
        } else if scanner.eat("<>") {
            Kind::Symbol("!=")
        } else if let Some(symbol) = SYMBOLS.into_iter().find(|symbol| scanner.eat(symbol)) {
            Kind::Symbol(symbol)
        } else if scanner.sees(|c| c == '\\' || is_in_word(c)) {
            Kind::Word(unescaped(scanner, is_in_word)?)
        } else {
            return Err(syntax_error("syntax error", scanner.rest));
        },
    )
}

/// Reads digits with single underscores between them, and tells whether there are any.
fn digits(scanner: &mut Scanner, radix: u32) -> bool {
    let is_digit = |c: char| c.is_digit(radix);
    let has_digits = !scanner.take_while(is_digit).is_empty();
    while has_digits
        && scanner
            .rest
            .strip_prefix('_')
            .is_some_and(|rest| rest.starts_with(is_digit))
    {
        scanner.advance(1);
        scanner.take_while(is_digit);
    }
    has_digits
}

fn number(scanner: &mut Scanner) -> Result<Kind> {
    let start = *scanner;
    let mut bases = [("0x", 16), ("0o", 8), ("0b", 2)].into_iter();
    let lacks_digits = match bases.find(|(prefix, _)| scanner.eat_ignoring_case(prefix)) {
        Some((_, radix)) => !digits(scanner, radix),
        None => {
            if !scanner.eat("0") {
                digits(scanner, 10);
            }
            if scanner.eat(".") {
                digits(scanner, 10);
            }
            scanner.eat_ignoring_case("e") && {
                _ = scanner.eat("+") || scanner.eat("-");
                !digits(scanner, 10)
            }
        }
    };
    match lacks_digits || !scanner.take_long(is_in_word)?.is_empty() {
        true => Err(syntax_error(
            "trailing junk after numeric literal",
            scanner.since(start),
        )),
        false => Ok(Kind::Number),
    }
}

fn quoted(scanner: &mut Scanner) -> Result<String> {
    let text = unescaped(scanner, |c| c != '"' && c != '\\')?;
    match scanner.eat("\"") {
        true => Ok(text),
        false => Err(syntax_error("unexpected end of quoted string", "")),
    }
}

/// Reads plain characters and escapes.
fn unescaped(scanner: &mut Scanner, is_plain: fn(char) -> bool) -> Result<String> {
    let mut out = String::new();
    loop {
        spend(8)?;
        out.push_str(scanner.take_long(is_plain)?);
        if !scanner.eat("\\") {
            return Ok(out);
        }
        let code = match scanner.take() {
            None => return Err(syntax_error("unexpected end after backslash", "")),
            Some('b') => 8,
            Some('t') => 9,
            Some('n') => 10,
            Some('v') => 11,
            Some('f') => 12,
            Some('r') => 13,
            Some('x') => scanner
                .hex(2)
                .ok_or_else(|| syntax_error("invalid hex character sequence", "\\x"))?,
            Some('u') => match code_unit(scanner)? {
                high @ 0xd800..0xdc00 if scanner.eat("\\u") => {
                    surrogate_pair(high, code_unit(scanner)?).unwrap_or(high)
                }
                code => code,
            },
            Some(other) => other.into(),
        };
        out.push(match char::from_u32(code) {
            Some('\0') => {
                return Err(
                    SqlState::UNTRANSLATABLE_CHARACTER.error("\\u0000 cannot be converted to text")
                );
            }
            Some(c) => c,
            None => return Err(Error::invalid_input("jsonpath", &format!("\\u{code:x}"))),
        });
    }
}

/// Reads `XXXX` or `{X...}`.
fn code_unit(scanner: &mut Scanner) -> Result<u32> {
    let code = match scanner.eat("{") {
        true => (1..=6)
            .rev()
            .find_map(|count| scanner.hex(count))
            .filter(|_| scanner.eat("}")),
        false => scanner.hex(4),
    };
    code.ok_or_else(|| syntax_error("invalid unicode sequence", "\\u"))
}
