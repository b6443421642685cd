//! `RETURNING WITH (OLD AS o, NEW AS n)`. The clause travels as the first item of the list: a marker with its whole text.

use aurora_datum::{Error, Result};
use sqlparser::ast;
use sqlparser::tokenizer::Token;

use super::edits::{Edits, word};
use crate::error::syntax_error;
use crate::syntax::reader::Reader;
use crate::syntax::stored::{Piece, joined};
use crate::syntax::tokens::of_statement;

const START: &str = "WITH (";

/// A RETURNING clause.
pub struct Returning<'t> {
    /// The names that it gives to the old and the new row.
    pub old: Option<String>,
    pub new: Option<String>,
    pub items: &'t [ast::SelectItem],
}

impl<'t> Returning<'t> {
    pub fn of(items: &'t [ast::SelectItem]) -> Result<Returning<'t>> {
        let mut clause = Returning {
            old: None,
            new: None,
            items,
        };
        if let [
            ast::SelectItem::UnnamedExpr(ast::Expr::Identifier(marker)),
            rest @ ..,
        ] = items
            && marker.quote_style.is_none()
            && marker.value.starts_with(START)
        {
            clause.items = rest;
            (clause.read_names(&marker.value)).map_err(Error::without_position)?;
        }
        match clause.items {
            [] => syntax_error("RETURNING needs at least one column"),
            _ => Ok(clause),
        }
    }

    fn read_names(&mut self, text: &str) -> Result<()> {
        let tokens = of_statement(text)?;
        let names = Reader::new(text, &tokens[1..]).bracketed(|list| {
            let row = list.expect_any(&["OLD", "NEW"])?;
            list.expect_word("as")?;
            Ok((row, list.identifier()?))
        })?;
        for (row, name) in names {
            let own = match row {
                "OLD" => &mut self.old,
                _ => &mut self.new,
            };
            if own.replace(name).is_some() {
                return syntax_error(format!("{row} cannot be specified multiple times"));
            }
        }
        Ok(())
    }
}

impl Edits<'_> {
    /// `with` is the position of a WITH after RETURNING.
    pub(super) fn row_names(&mut self, with: usize) {
        if *self.token(with + 1) == Token::LParen {
            let end = self.after_brackets(with + 1);
            let marker = format!("{START}{}", self.text(with + 2..end));
            self.replace(with..end, [word(&marker), Token::Comma]);
        }
    }
}

/// The text of the printed marker with which the pieces begin, and its number of pieces with the comma after it.
pub(super) fn restored(pieces: &[Piece<'_>]) -> Option<(usize, String)> {
    let end = 1 + pieces.iter().position(|of| of.token == Token::RParen)?;
    (pieces.get(end)?.token == Token::Comma).then(|| (end + 1, joined(&pieces[..end])))
}
