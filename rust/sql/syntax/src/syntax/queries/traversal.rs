//! The SEARCH and CYCLE clauses of a recursive query. The tree keeps their text as a marker in `Cte::from`.

use aurora_datum::Result;
use sqlparser::ast;
use sqlparser::keywords::Keyword as K;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

use super::edits::{Edits, word};
use crate::syntax::dialect::Postgres;
use crate::syntax::tokens::{is_word, of_statement};
use crate::syntax::{name_of, run_parser};

/// Begins the marker. No valid query has these words after FROM.
pub(super) const PREFIX: &str = "WITH CLAUSES";

#[derive(Default)]
pub struct Traversal {
    pub search: Option<Search>,
    pub cycle: Option<Cycle>,
}

pub struct Search {
    pub is_depth_first: bool,
    pub columns: Vec<String>,
    /// The added column by which the rows can be sorted.
    pub sequence: String,
}

pub struct Cycle {
    pub columns: Vec<String>,
    /// The added column that tells whether a row closes a cycle.
    pub mark: String,
    /// Its values if so and if not, unless they are true and false.
    pub values: Option<[ast::Expr; 2]>,
    /// The added column with the rows that were visited.
    pub path: String,
}

impl Traversal {
    pub fn of(cte: &ast::Cte) -> Result<Traversal> {
        let Some(marker) = &cte.from else {
            return Ok(Traversal::default());
        };
        let text = marker.value.strip_prefix(PREFIX).unwrap_or("FROM");
        run_parser(&Postgres, text, of_statement(text)?, read)
            .map_err(aurora_datum::Error::without_position)
    }
}

fn name(parser: &mut Parser<'_>) -> Result<String, ParserError> {
    Ok(name_of(&parser.parse_identifier()?))
}

/// Reads `a, b SET c`.
fn columns_and_target(parser: &mut Parser<'_>) -> Result<(Vec<String>, String), ParserError> {
    let columns = parser.parse_comma_separated(name)?;
    parser.expect_keyword_is(K::SET)?;
    Ok((columns, name(parser)?))
}

fn read(parser: &mut Parser<'_>) -> Result<Traversal, ParserError> {
    let mut clauses = Traversal::default();
    if parser.parse_keyword(K::SEARCH) {
        let is_depth_first = is_word(&parser.next_token(), "depth");
        parser.expect_keywords(&[K::FIRST, K::BY])?;
        let (columns, sequence) = columns_and_target(parser)?;
        clauses.search = Some(Search {
            is_depth_first,
            columns,
            sequence,
        });
    }
    if parser.parse_keyword(K::CYCLE) {
        let ((columns, mark), mut values) = (columns_and_target(parser)?, None);
        if parser.parse_keyword(K::TO) {
            let closing = parser.parse_prefix()?;
            parser.expect_keyword_is(K::DEFAULT)?;
            values = Some([closing, parser.parse_prefix()?]);
        }
        parser.expect_keyword_is(K::USING)?;
        clauses.cycle = Some(Cycle {
            columns,
            mark,
            values,
            path: name(parser)?,
        });
    }
    Ok(clauses)
}

impl Edits<'_> {
    /// The position after `a, b SET c`, if that begins here.
    fn after_target(&self, mut at: usize) -> Option<usize> {
        while self.is_name(at) && *self.token(at + 1) == Token::Comma {
            at += 2;
        }
        self.has(at + 1, "set").then_some(at + 3)
    }

    fn traversal_end(&self, mut at: usize) -> Option<usize> {
        const VALUE_TOKENS_MAX: usize = 24;
        if self.has_any(at, &["search depth first by", "search breadth first by"]) {
            at = self.after_target(at + 4)?;
        }
        if self.has(at, "cycle") {
            at = self.after_target(at + 1)?;
            at = (at..at + VALUE_TOKENS_MAX).find(|at| self.has(*at, "using"))? + 2;
        }
        Some(at)
    }

    pub(super) fn traversal(&mut self, start: usize) {
        if *self.before(start) == Token::RParen
            && let Some(end) = self.traversal_end(start).filter(|end| *end > start)
        {
            let marker = format!("{PREFIX} {}", self.text(start..end));
            self.replace(start..end, ["FROM", &marker].map(word));
        }
    }
}
