//! VACUUM. `sqlparser` reads only another dialect's.

use aurora_datum::{Error, Result};
use sqlparser::tokenizer::Token;

use super::object_tree::ObjectStatement;
use super::reader::Reader;

impl Reader<'_> {
    /// What follows the word VACUUM.
    pub(super) fn vacuum(&mut self) -> Result<ObjectStatement> {
        self.refuse(&["full", "freeze", "verbose"])?;
        let is_listed = self.take_token(&Token::LParen);
        let analyzes = self.take("analyze") || self.take("analyse");
        if is_listed && !(analyzes && self.take_token(&Token::RParen)) {
            return Err(Error::unsupported("this option of VACUUM"));
        }
        let mut tables = Vec::new();
        while !self.rest.is_empty() && (tables.is_empty() || self.take_token(&Token::Comma)) {
            tables.push(self.path()?);
        }
        match self.take_token(&Token::LParen) {
            true => Err(Error::unsupported("VACUUM with a list of columns")),
            false => Ok(ObjectStatement::Vacuum { tables, analyzes }),
        }
    }
}
