//! Reads the tokens of the statements that are parsed here rather than by `sqlparser`.

use aurora_datum::{Error, Result};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tokens::begins_with;
use super::unexpected;

pub(super) struct Reader<'a> {
    pub text: &'a str,
    pub rest: &'a [TokenWithSpan],
}

impl Reader<'_> {
    pub fn value(&mut self) -> Result<String> {
        let is_negative = self.take_token(&Token::Minus);
        let is_signed = is_negative || self.take_token(&Token::Plus);
        let value = match self.rest.first().map(|next| &next.token) {
            Some(Token::Number(digits, _)) if is_negative => format!("-{digits}"),
            Some(Token::Number(digits, _)) => digits.clone(),
            _ if is_signed => return Err(self.unexpected()),
            Some(Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text)) => {
                text.clone()
            }
            Some(Token::DollarQuotedString(text)) => text.value.clone(),
            _ => return self.name(),
        };
        self.rest = &self.rest[1..];
        Ok(value)
    }

    pub fn name(&mut self) -> Result<String> {
        let [
            TokenWithSpan {
                token: Token::Word(word),
                ..
            },
            rest @ ..,
        ] = self.rest
        else {
            return Err(self.unexpected());
        };
        self.rest = rest;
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
