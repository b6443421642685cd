//! EXPLAIN of the statements that `sqlparser` does not read: DECLARE, CREATE TABLE AS and SELECT INTO.

use aurora_datum::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::reader::Reader;
use super::tables::{self, TableStatement};
use super::{Parsed, parse_all};

impl<'a> Reader<'a> {
    /// A reader of what follows `EXPLAIN` and its options, if those come next.
    pub(super) fn after_explain(&self) -> Option<Reader<'a>> {
        let mut ahead = self.clone();
        ahead.take("explain").then_some(())?;
        if ahead.take_token(&Token::LParen) {
            let end = ahead
                .rest
                .iter()
                .position(|next| next.token == Token::RParen)?;
            ahead.rest = &ahead.rest[end + 1..];
        } else {
            ahead.take("analyze");
            ahead.take("verbose");
        }
        Some(ahead)
    }
}

/// Returns `None` for any other statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Parsed>> {
    let Some(mut inner) = Reader::new(text, tokens).after_explain() else {
        return Ok(None);
    };
    let options = &tokens[..tokens.len() - inner.rest.len()];
    let explain_of = |query: &[TokenWithSpan]| {
        parse_all(text, [options, query].concat(), |parser| {
            parser.parse_statement()
        })
        .map(Box::new)
    };
    // It opens no cursor, even with ANALYZE.
    if inner.take("declare") {
        inner.cursor_head()?;
        let query = inner.rest;
        inner.cursor_query()?;
        return Ok(Some(Parsed::Sql(explain_of(query)?)));
    }
    match tables::parse(text, inner.rest)? {
        Some(TableStatement::Create(mut create)) if create.source.is_some() => {
            let query =
                ["SELECT", "NULL"].map(|word| TokenWithSpan::wrap(Token::make_keyword(word)));
            create.explain = Some(explain_of(&query)?);
            Ok(Some(Parsed::Table(Box::new(TableStatement::Create(
                create,
            )))))
        }
        _ => Ok(None),
    }
}
