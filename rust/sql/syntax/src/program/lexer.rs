//! Splits the body of a routine into tokens. It knows only enough of SQL to find names and the ends of statements.

use aurora_datum::{Result, interrupt};

use crate::error::syntax_error;
use crate::syntax::token_length;

/// The memory of a token and of what is parsed from it.
const TOKEN_BYTES: usize = 200;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    /// A keyword, a name, or a parameter such as `$1`.
    Word,
    QuotedName,
    String,
    Number,
    Symbol,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Token<'a> {
    pub kind: Kind,
    pub text: &'a str,
    /// Its offset in the body.
    pub start: usize,
    pub line: u32,
}

impl Token<'_> {
    /// Whether it is this keyword or symbol.
    pub fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    pub fn name(&self) -> Option<String> {
        match self.kind {
            Kind::Word => Some(self.text.to_ascii_lowercase()),
            Kind::QuotedName => Some(self.text[1..self.text.len() - 1].replace("\"\"", "\"")),
            _ => None,
        }
    }

    pub fn end(&self) -> usize {
        self.start + self.text.len()
    }

    /// How it changes the number of open brackets.
    pub fn nesting(&self) -> i32 {
        match self.text {
            "(" | "[" => 1,
            ")" | "]" => -1,
            _ => 0,
        }
    }
}

pub(super) fn tokens(source: &str) -> Result<Vec<Token<'_>>> {
    let (mut tokens, mut start, mut line) = (Vec::new(), 0, 1);
    while start < source.len() {
        let Some((kind, length)) = next_token(&source.as_bytes()[start..]) else {
            return syntax_error(format!(
                "unterminated string, name or comment at line {line}"
            ));
        };
        interrupt::spend(length)?;
        if tokens.len() == tokens.capacity() {
            aurora_memory::reserve(2 * TOKEN_BYTES * tokens.len())?;
        }
        let text = &source[start..start + length];
        tokens.extend(kind.map(|kind| Token {
            kind,
            text,
            start,
            line,
        }));
        line += text.matches('\n').count() as u32;
        start += length;
    }
    Ok(tokens)
}

/// The kind and the length of the first token. White space and comments have no kind.
fn next_token(bytes: &[u8]) -> Option<(Option<Kind>, usize)> {
    let end_of =
        |is_part: fn(&u8) -> bool| 1 + bytes[1..].iter().take_while(|byte| is_part(byte)).count();
    let (kind, length) = match bytes {
        [b'-', b'-', ..] => return Some((None, token_length(bytes).unwrap_or(bytes.len()))),
        [b'/', b'*', ..] | [b' ' | b'\t'..=b'\r', ..] => return Some((None, token_length(bytes)?)),
        [quote @ (b'\'' | b'"'), ..] => {
            let mut length = 0;
            while bytes.get(length) == Some(quote) {
                length += token_length(&bytes[length..])?;
            }
            (
                if *quote == b'"' {
                    Kind::QuotedName
                } else {
                    Kind::String
                },
                length,
            )
        }
        [b'$', b'0'..=b'9', ..] => (Kind::Word, end_of(u8::is_ascii_digit)),
        [b'e' | b'E', b'\'', ..] | [b'$', ..] => (Kind::String, token_length(bytes)?),
        [b'0'..=b'9', ..] => (Kind::Number, end_of(u8::is_ascii_alphanumeric)),
        [b'a'..=b'z' | b'A'..=b'Z' | b'_' | 0x80.., ..] => (Kind::Word, token_length(bytes)?),
        [b':', b'=' | b':', ..] | [b'.', b'.', ..] | [b'<', b'<', ..] | [b'>' | b'=', b'>', ..] => {
            (Kind::Symbol, 2)
        }
        _ => (Kind::Symbol, 1),
    };
    Some((Some(kind), length))
}

/// The parts of the name with dots that the tokens begin with. `n` parts take `2n - 1` tokens.
pub(super) fn leading_path(mut tokens: &[Token<'_>]) -> Vec<String> {
    let mut path = Vec::new();
    while let Some(name) = tokens.first().and_then(Token::name) {
        path.push(name);
        match tokens {
            [_, dot, rest @ ..] if dot.is(".") => tokens = rest,
            _ => break,
        }
    }
    path
}
