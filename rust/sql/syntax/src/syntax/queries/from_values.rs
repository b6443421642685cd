//! Expressions as tables, such as `FROM current_date`, and the column definitions within ROWS FROM.

use aurora_datum::{Error, Result};
use sqlparser::ast;
use sqlparser::keywords::Keyword as K;
use sqlparser::tokenizer::Token;

use super::edits::{Edits, keyword_of, word};
use super::{ROWS_FROM, is_named};
use crate::syntax::parse_all;
use crate::syntax::tokens::{nesting, of_statement};

/// `user` is left out, because it has always named a table here.
pub(super) const VALUE_KEYWORDS: &[&str] = &[
    "current_catalog",
    "current_date",
    "current_role",
    "current_schema",
    "current_time",
    "current_timestamp",
    "current_user",
    "localtime",
    "localtimestamp",
    "session_user",
];
/// These look like calls, but name no function.
const CONSTRUCTS: &[&str] = &[
    "cast",
    "coalesce",
    "extract",
    "greatest",
    "json",
    "json_array",
    "json_exists",
    "json_object",
    "json_query",
    "json_scalar",
    "json_serialize",
    "json_value",
    "least",
    "nullif",
    "position",
    "trim",
];

/// Whether a call with this name is an expression of SQL's own syntax.
pub fn is_value_construct(name: &ast::ObjectName) -> bool {
    CONSTRUCTS
        .iter()
        .chain(VALUE_KEYWORDS)
        .any(|word| is_named(name, word))
}

/// Reads the marker that stands for `(a int, b text)` after a call.
pub fn column_definitions(marker: &ast::Ident) -> Result<Vec<ast::TableAliasColumnDef>> {
    let text = &marker.value;
    let columns = parse_all(text, of_statement(text)?, |parser| {
        parser.expect_token(&Token::LParen)?;
        let columns = parser.parse_comma_separated(|parser| {
            Ok(ast::TableAliasColumnDef {
                name: parser.parse_identifier()?,
                data_type: Some(parser.parse_data_type()?),
            })
        })?;
        parser.expect_token(&Token::RParen).map(|_| columns)
    });
    columns.map_err(Error::without_position)
}

/// Where a token is, among those within one pair of brackets.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    /// FROM is a part of a call here, as in `extract`.
    Other,
    BeforeFrom,
    InFrom,
}

impl Edits<'_> {
    /// Puts each expression that stands for a table into ROWS FROM.
    pub(super) fn values_as_tables(&mut self) {
        let (mut place, mut outer) = (Place::Other, Vec::new());
        for at in 0..self.tokens.len() {
            let (token, before) = (self.token(at), self.before(at));
            match (nesting(token), keyword_of(token)) {
                (1, _) => outer.push(std::mem::replace(&mut place, Place::Other)),
                (-1, _) => place = outer.pop().unwrap_or(Place::Other),
                // Any keyword can be a name there.
                _ if *before == Token::Period
                    || keyword_of(before) == K::AS && keyword_of(token) != K::SELECT => {}
                (_, K::SELECT | K::UPDATE) => place = Place::BeforeFrom,
                (_, K::FROM) if place == Place::BeforeFrom && keyword_of(before) != K::DISTINCT => {
                    place = Place::InFrom;
                    self.value_as_table(at + 1);
                }
                _ if place != Place::InFrom => {}
                (_, K::GROUP | K::ORDER | K::RETURNING | K::WHERE | K::WINDOW) => {
                    place = Place::Other
                }
                (_, K::AS) if *before == Token::RParen && *self.token(at + 1) == Token::LParen => {
                    self.name_after_call(at)
                }
                (_, K::JOIN | K::LATERAL) => self.value_as_table(at + 1),
                _ if *token == Token::Comma => self.value_as_table(at + 1),
                _ => {}
            }
        }
    }

    /// The parser needs an alias in `f() AS (a int)`, so it gets the function's name. `at` is the position of AS.
    fn name_after_call(&mut self, at: usize) {
        let mut depth = 0;
        let open = (1..at).rfind(|at| {
            depth += nesting(self.token(*at));
            depth == 0
        });
        let name = open.map(|open| self.token(open - 1).clone());
        self.insert(at + 1, name);
    }

    fn value_as_table(&mut self, at: usize) {
        let is_call = *self.token(at + 1) == Token::LParen;
        if self.has_any(at, VALUE_KEYWORDS) || is_call && self.has_any(at, CONSTRUCTS) {
            let end = if is_call {
                self.after_brackets(at + 1)
            } else {
                at + 1
            };
            self.insert(at, [word(ROWS_FROM)]);
            self.parenthesize(at..end);
        }
    }

    /// Makes a marker of each list of columns among the calls that begin here. The parser takes it for a label.
    pub(super) fn definition_lists(&mut self, first: usize) {
        for at in self.level(first) {
            if self.has(at - 1, "as") && *self.token(at) == Token::LParen {
                let list = at..self.after_brackets(at);
                self.replace(list.clone(), [word(&self.text(list))]);
            }
        }
    }
}
