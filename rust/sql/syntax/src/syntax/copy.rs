//! The options and the condition of COPY. `sqlparser` lacks several of their forms, so it gets only what precedes them.

use aurora_datum::Result;
use sqlparser::ast;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::parse_all;
use super::reader::Reader;
use super::tokens::{begins_with, is_word, of_statement};

/// What follows the name of an option.
#[derive(Debug)]
pub enum CopyArgument {
    None,
    Text(String),
    Columns(Vec<String>),
    AllColumns,
}

pub struct CopyClauses {
    /// Those of the older syntax have their present names.
    pub options: Vec<(String, CopyArgument)>,
    pub condition: Option<ast::Expr>,
}

/// Removes and returns what follows the file of a COPY. Any other statement stays as it is.
pub(super) fn split_off_clauses(tokens: &mut Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if !begins_with(tokens, "copy") {
        return Vec::new();
    }
    let binary = begins_with(tokens, "copy binary").then(|| tokens.remove(1));
    let mut depth = 0;
    let direction = tokens.iter().position(|next| {
        depth += i32::from(next.token == Token::LParen) - i32::from(next.token == Token::RParen);
        depth == 0 && (is_word(next, "from") || is_word(next, "to"))
    });
    let end = direction.map_or(tokens.len(), |at| {
        at + 2 + usize::from(begins_with(&tokens[at + 1..], "program"))
    });
    binary
        .into_iter()
        .chain(tokens.split_off(end.min(tokens.len())))
        .collect()
}

/// The clauses of the COPY statement with this text.
pub fn copy_clauses(text: &str) -> Result<CopyClauses> {
    let tokens = split_off_clauses(&mut of_statement(text)?);
    let (mut reader, mut options) = (Reader::new(text, &tokens), Vec::new());
    reader.take("with");
    if reader.is_at_paren() {
        options = reader.bracketed(|reader| Ok((reader.name()?, reader.copy_argument()?)))?;
    } else {
        while !reader.rest.is_empty() && !begins_with(reader.rest, "where") {
            options.push(reader.older_copy_option()?);
            reader.take("with");
        }
    }
    let condition = match reader.take("where") {
        true => Some(parse_all(text, reader.rest.to_vec(), |parser| {
            parser.parse_expr()
        })?),
        false if reader.rest.is_empty() => None,
        false => return Err(reader.unexpected()),
    };
    Ok(CopyClauses { options, condition })
}

impl Reader<'_> {
    fn copy_argument(&mut self) -> Result<CopyArgument> {
        if self.take_token(&Token::Mul) {
            Ok(CopyArgument::AllColumns)
        } else if self.is_at_paren() {
            self.bracketed(Self::value).map(CopyArgument::Columns)
        } else if matches!(self.peek(), Some(Token::Comma | Token::RParen)) {
            Ok(CopyArgument::None)
        } else {
            self.value().map(CopyArgument::Text)
        }
    }

    fn older_copy_option(&mut self) -> Result<(String, CopyArgument)> {
        let forms = [
            "binary",
            "csv",
            "header",
            "freeze",
            "force quote",
            "force not null",
            "force null",
            "using delimiters",
            "delimiters",
            "delimiter",
            "null",
            "quote",
            "escape",
            "encoding",
        ];
        let words = self.expect_any(&forms)?;
        let (name, argument) = match words {
            "binary" | "csv" => ("format", CopyArgument::Text(words.to_owned())),
            "header" | "freeze" => (words, CopyArgument::None),
            _ if words.starts_with("force") && self.take_token(&Token::Mul) => {
                (words, CopyArgument::AllColumns)
            }
            _ if words.starts_with("force") => (
                words,
                CopyArgument::Columns(self.comma_separated(Self::name)?),
            ),
            "using delimiters" | "delimiters" => ("delimiter", CopyArgument::Text(self.string()?)),
            _ => {
                self.take("as");
                (words, CopyArgument::Text(self.string()?))
            }
        };
        Ok((name.replace(' ', "_"), argument))
    }
}
