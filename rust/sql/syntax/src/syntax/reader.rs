//! Reads the tokens of the statements that are parsed here rather than by `sqlparser`.

use aurora_datum::{Error, Result};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tokens::begins_with;
use super::unexpected;

#[derive(Clone)]
pub(crate) struct Reader<'a> {
    pub text: &'a str,
    pub rest: &'a [TokenWithSpan],
}

/// Reads one part of a statement.
type Rule<'a, T> = fn(&mut Reader<'a>) -> Result<T>;

impl<'a> Reader<'a> {
    pub fn new(text: &'a str, rest: &'a [TokenWithSpan]) -> Reader<'a> {
        Reader { text, rest }
    }

    pub fn peek(&self) -> Option<&'a Token> {
        self.rest.first().map(|next| &next.token)
    }

    pub fn skip(&mut self, count: usize) {
        self.rest = &self.rest[count.min(self.rest.len())..];
    }

    pub fn is_at_paren(&self) -> bool {
        self.peek() == Some(&Token::LParen)
    }

    pub fn value(&mut self) -> Result<String> {
        let is_negative = self.take_token(&Token::Minus);
        let is_signed = is_negative || self.take_token(&Token::Plus);
        let value = match self.peek() {
            Some(Token::Number(digits, _)) if is_negative => format!("-{digits}"),
            Some(Token::Number(digits, _)) => digits.clone(),
            _ if is_signed => return Err(self.unexpected()),
            Some(Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text)) => {
                text.clone()
            }
            Some(Token::DollarQuotedString(text)) => text.value.clone(),
            _ => return self.name(),
        };
        self.skip(1);
        Ok(value)
    }

    pub fn name(&mut self) -> Result<String> {
        let Some(Token::Word(word)) = self.peek() else {
            return Err(self.unexpected());
        };
        self.skip(1);
        Ok(match word.quote_style {
            Some(_) => word.value.clone(),
            None => word.value.to_ascii_lowercase(),
        })
    }

    /// Takes these words, if all of them come next.
    pub fn take(&mut self, words: &str) -> bool {
        let is_next = begins_with(self.rest, words);
        if is_next {
            self.rest = &self.rest[words.split(' ').count()..];
        }
        is_next
    }

    /// Takes a word, and the optional WORK or TRANSACTION after it.
    pub fn take_verb(&mut self, verb: &str) -> bool {
        let is_next = self.take(verb);
        if is_next && !self.take("work") {
            self.take("transaction");
        }
        is_next
    }

    pub fn take_token(&mut self, token: &Token) -> bool {
        let is_next = self.rest.first().is_some_and(|next| next.token == *token);
        self.rest = &self.rest[usize::from(is_next)..];
        is_next
    }

    /// Takes the first of these phrases that comes next.
    pub fn take_any(&mut self, phrases: &[&'static str]) -> Option<&'static str> {
        phrases.iter().copied().find(|words| self.take(words))
    }

    /// The same for phrases with a meaning, which it returns.
    pub fn take_choice<T, const N: usize>(&mut self, choices: [(&str, T); N]) -> Option<T> {
        let found = choices.into_iter().find(|(words, _)| self.take(words));
        found.map(|(_, meaning)| meaning)
    }

    /// Fails at the next token unless a condition holds.
    pub fn require(&self, holds: bool) -> Result<()> {
        holds.then_some(()).ok_or_else(|| self.unexpected())
    }

    pub fn check_finished(&self) -> Result<()> {
        self.require(self.rest.is_empty())
    }

    pub fn expect(&mut self, token: &Token) -> Result<()> {
        let is_next = self.take_token(token);
        self.require(is_next)
    }

    pub fn expect_word(&mut self, words: &str) -> Result<()> {
        let is_next = self.take(words);
        self.require(is_next)
    }

    pub fn expect_any(&mut self, phrases: &[&'static str]) -> Result<&'static str> {
        self.take_any(phrases).ok_or_else(|| self.unexpected())
    }

    pub fn expect_choice<T, const N: usize>(&mut self, choices: [(&str, T); N]) -> Result<T> {
        self.take_choice(choices).ok_or_else(|| self.unexpected())
    }

    /// Reads an optional clause that begins with these words.
    pub fn read_after<T>(&mut self, words: &str, read: Rule<'a, T>) -> Result<Option<T>> {
        self.take(words).then(|| read(self)).transpose()
    }

    /// Reads an item, or takes the words that may stand in its place.
    pub fn read_unless<T>(&mut self, words: &str, read: Rule<'a, T>) -> Result<Option<T>> {
        (!self.take(words)).then(|| read(self)).transpose()
    }

    pub fn comma_separated<T>(
        &mut self,
        mut read: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut items = vec![read(self)?];
        while self.take_token(&Token::Comma) {
            items.push(read(self)?);
        }
        Ok(items)
    }

    /// Reads `(a, b, ...)`.
    pub fn bracketed<T>(&mut self, read: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.expect(&Token::LParen)?;
        let items = self.comma_separated(read)?;
        self.expect(&Token::RParen).map(|()| items)
    }

    /// Reads `(a, b, ...)` or `()`.
    pub fn bracketed_or_empty<T>(&mut self, read: Rule<'a, T>) -> Result<Vec<T>> {
        self.expect(&Token::LParen)?;
        if self.take_token(&Token::RParen) {
            return Ok(Vec::new());
        }
        let items = self.comma_separated(read)?;
        self.expect(&Token::RParen).map(|()| items)
    }

    pub fn refuse(&self, forms: &[&str]) -> Result<()> {
        match forms.iter().find(|words| begins_with(self.rest, words)) {
            Some(words) => Err(Error::unsupported(words.to_ascii_uppercase())),
            None => Ok(()),
        }
    }

    pub fn unexpected(&self) -> Error {
        unexpected(self.text, self.rest.first())
    }
}
