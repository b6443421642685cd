//! Reads the names, literals and lists of MySQL's schema statements.

use std::ops::{Deref, DerefMut};

use aurora_datum::{Error, Result, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tree::{Encoding, Path};
use crate::syntax::mysql::session_reader::text_of;
use crate::syntax::mysql::words::is_reserved;
use crate::syntax::mysql::{source, tokens};
use crate::syntax::reader::Reader;
use crate::syntax::tokens::begins_with;

const NAME_CHARS_MAX: usize = 64;

pub(crate) struct Words<'a>(pub Reader<'a>);

impl<'a> Deref for Words<'a> {
    type Target = Reader<'a>;

    fn deref(&self) -> &Reader<'a> {
        &self.0
    }
}

impl DerefMut for Words<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Words<'_> {
    pub fn is_next(&self, words: &str) -> bool {
        begins_with(self.rest, words)
    }

    pub fn is_name(&self) -> bool {
        matches!(self.peek(), Some(Token::Word(word)) if !is_reserved(word))
    }

    pub fn identifier(&mut self) -> Result<String> {
        self.require(self.is_name())?;
        self.any_identifier()
    }

    /// A name that may be a reserved word.
    fn any_identifier(&mut self) -> Result<String> {
        let Some(Token::Word(word)) = self.peek() else {
            return Err(self.unexpected());
        };
        let name = &word.value;
        let (number, fault) = if name.chars().count() > NAME_CHARS_MAX {
            (1059, "is too long; use at most 64 characters")
        } else if name.is_empty() || name.ends_with(' ') || name.contains('\0') {
            (
                1103,
                "is invalid; it cannot be empty, end in a space or hold a zero byte",
            )
        } else {
            self.skip(1);
            return Ok(name.clone());
        };
        let shown: String = name.chars().take(NAME_CHARS_MAX + 1).collect();
        Err(Error::new(
            SqlState::INVALID_NAME,
            format!("the name '{shown}' {fault}"),
        )
        .mysql(number))
    }

    pub fn optional_identifier(&mut self) -> Result<Option<String>> {
        self.is_name().then(|| self.identifier()).transpose()
    }

    pub fn path(&mut self) -> Result<Path> {
        let mut path = vec![self.identifier()?];
        if self.take_token(&Token::Period) {
            path.push(self.any_identifier()?);
        }
        Ok(path)
    }

    pub fn string(&mut self) -> Result<String> {
        let Some(Token::SingleQuotedString(text)) = self.peek() else {
            return Err(self.unexpected());
        };
        self.skip(1);
        Ok(text.clone())
    }

    /// Any word or string.
    pub fn word(&mut self) -> Result<String> {
        match self.peek() {
            Some(Token::Word(_)) => self.any_identifier(),
            _ => self.string(),
        }
    }

    pub fn number(&mut self) -> Result<u64> {
        let number = match self.peek() {
            Some(Token::Number(digits, _)) => digits.parse().ok(),
            _ => None,
        };
        let number = number.ok_or_else(|| self.unexpected())?;
        self.skip(1);
        Ok(number)
    }

    pub fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.take_token(&Token::Comma) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    pub fn enclosed<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.expect(&Token::LParen)?;
        let items = self.list(item)?;
        self.expect(&Token::RParen).map(|()| items)
    }

    /// Takes so many tokens, and gives their text without comments.
    pub fn text_of(&mut self, count: usize) -> String {
        let text = text_of(self.text, &self.rest[..count.min(self.rest.len())]);
        self.skip(count);
        text
    }

    /// The text between a pair of parentheses.
    pub fn expression(&mut self) -> Result<String> {
        let close = closing(self.rest).ok_or_else(|| self.unexpected())?;
        self.skip(1);
        let text = self.text_of(close - 1);
        self.expect(&Token::RParen).map(|()| text)
    }

    /// Takes a clause that names a character set or a collation, if one comes next.
    pub fn encoding(&mut self, encoding: &mut Encoding) -> Result<bool> {
        let named = match self.take_any(&["character set", "char set", "charset", "collate"]) {
            None => return Ok(false),
            Some("collate") => &mut encoding.collation,
            Some(_) => &mut encoding.charset,
        };
        self.take_token(&Token::Eq);
        *named = Some(self.word()?);
        Ok(true)
    }
}

/// The position of the parenthesis that closes the first token.
fn closing(tokens: &[TokenWithSpan]) -> Option<usize> {
    let mut depth = 0;
    let end = tokens.iter().position(|next| {
        depth += i64::from(next.token == Token::LParen) - i64::from(next.token == Token::RParen);
        depth <= 0
    });
    end.filter(|end| *end > 0)
}

/// An expression as MySQL shows it: in lower case, with spaces around its operators, and in parentheses if it has one.
///
/// `column` gives the text for the name of a column, and `string` that for a string.
pub fn shown_expression(
    text: &str,
    column: &dyn Fn(&str) -> Option<String>,
    string: fn(&str) -> String,
) -> Result<String> {
    let all = tokens(text)?;
    let mut tokens = &all[..];
    while closing(tokens).is_some_and(|close| close + 1 == tokens.len()) {
        tokens = &tokens[1..tokens.len() - 1];
    }
    let (mut out, mut is_after_operand, mut joins) = (String::new(), false, true);
    for (at, token) in tokens.iter().enumerate() {
        let next = tokens.get(at + 1).map(|next| &next.token);
        let is_keyword = matches!(&token.token, Token::Word(word) if is_reserved(word));
        let begins_more = matches!(next, Some(Token::LParen | Token::SingleQuotedString(_)));
        let written = source(text, token.span);
        let shown = match &token.token {
            Token::Word(word) => {
                let follows = |word| at > 0 && begins_with(&tokens[at - 1..], word);
                // A unit of time may have the name of a column.
                let is_unit = is_after_operand
                    || at > 1
                        && ["extract", "timestampadd", "timestampdiff"]
                            .iter()
                            .any(|name| begins_with(&tokens[at - 2..], name));
                let is_other = is_unit && word.quote_style != Some('`')
                    || is_keyword
                    || begins_more
                    || follows("as")
                    || follows("using");
                let named = (!is_other).then(|| column(&word.value)).flatten();
                named.unwrap_or_else(|| written.to_lowercase())
            }
            Token::SingleQuotedString(text) => string(text),
            _ => written.to_owned(),
        };
        let ends = matches!(token.token, Token::RParen | Token::Comma | Token::Period);
        out.extend([if joins || ends { "" } else { " " }, &shown]);
        joins = match &token.token {
            Token::LParen | Token::Comma | Token::Period => true,
            // Two signs in a row could begin a comment.
            Token::Minus | Token::Plus => !is_after_operand && next != Some(&Token::Minus),
            Token::Word(_) if next == Some(&Token::LParen) => !is_keyword,
            Token::Word(_) => begins_more && written.starts_with('_'),
            _ => false,
        };
        is_after_operand = match &token.token {
            Token::Word(_) => !is_keyword,
            Token::RParen | Token::Number(..) | Token::SingleQuotedString(_) => true,
            _ => false,
        };
    }
    let is_call = matches!(tokens, [TokenWithSpan { token: Token::Word(_), .. }, rest @ ..]
        if closing(rest).is_some_and(|close| close + 1 == rest.len()) && !begins_with(tokens, "not"));
    let is_literal =
        matches!(tokens, [_, last] if matches!(last.token, Token::SingleQuotedString(_)));
    Ok(match tokens.len() == 1 || is_call || is_literal {
        true => out,
        false => format!("({out})"),
    })
}
