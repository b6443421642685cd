//! Statements about cursors and prepared statements.

use aurora_datum::Result;
use sqlparser::ast;
use sqlparser::tokenizer::Token;

use super::reader::Reader;
use super::tokens::is_word;
use super::{parse_all, position};

/// A statement about something that a session keeps by name. Without a name, all are meant.
///
/// The text of an inner statement is padded in front, so that its errors have their position in the whole.
#[derive(Clone, Debug)]
pub enum Named {
    Declare {
        name: String,
        query: String,
        options: CursorOptions,
    },
    Fetch {
        name: String,
        direction: Direction,
        is_move: bool,
    },
    Close(Option<String>),
    Prepare {
        name: String,
        types: Vec<ast::DataType>,
        text: String,
    },
    /// The arguments are a `VALUES` list. `explain` is the text before `EXECUTE`, if that is an `EXPLAIN`.
    Execute {
        explain: Option<String>,
        name: String,
        arguments: Option<String>,
    },
    Deallocate(Option<String>),
}

#[derive(Clone, Copy, Debug, Default)]
pub struct CursorOptions {
    /// Set by SCROLL and by NO SCROLL.
    pub scrolls: Option<bool>,
    pub is_held: bool,
    pub is_binary: bool,
}

/// Where a cursor moves. A negative number counts backwards.
#[derive(Clone, Copy, Debug)]
pub enum Direction {
    /// Over this many rows, all of which are returned.
    Count(i64),
    Relative(i64),
    Absolute(i64),
}

impl Reader<'_> {
    pub(super) fn named(&mut self) -> Result<Option<Named>> {
        let explain = self.explain_of_execute();
        Ok(Some(if self.take("declare") {
            self.declare()?
        } else if self.take("fetch") {
            self.fetch(false)?
        } else if self.take("move") {
            self.fetch(true)?
        } else if self.take("close") {
            Named::Close(self.name_or_all()?)
        } else if self.take("prepare") {
            self.prepare()?
        } else if self.take("execute") {
            let name = self.name()?;
            let has_arguments = self.is_at_paren();
            let arguments = has_arguments
                .then(|| self.remainder("VALUES"))
                .transpose()?;
            Named::Execute {
                explain,
                name,
                arguments,
            }
        } else if self.take("deallocate") {
            if self.rest.len() > 1 {
                self.take("prepare");
            }
            Named::Deallocate(self.name_or_all()?)
        } else {
            return Ok(None);
        }))
    }

    /// Takes `EXPLAIN` and its options if `EXECUTE` follows, and returns their text.
    fn explain_of_execute(&mut self) -> Option<String> {
        let ahead = self.after_explain()?;
        let execute = ahead.rest.first().filter(|next| is_word(next, "execute"))?;
        let width = position(self.text, execute.span)? - 1;
        self.rest = ahead.rest;
        Some(self.text.chars().take(width).chain([' ']).collect())
    }

    fn name_or_all(&mut self) -> Result<Option<String>> {
        self.read_unless("all", Self::name)
    }

    /// Takes the rest of the text, and puts `prefix` and spaces in the place of what came before.
    fn remainder(&mut self, prefix: &str) -> Result<String> {
        let start = self
            .rest
            .first()
            .and_then(|first| position(self.text, first.span));
        let width = start.ok_or_else(|| self.unexpected())? - 1;
        self.rest = &[];
        let padding = std::iter::repeat_n(' ', width.saturating_sub(prefix.len()));
        Ok(prefix
            .chars()
            .chain(padding)
            .chain(self.text.chars().skip(width))
            .collect())
    }

    /// Takes the rest, which must begin with a parenthesis or one of these words.
    fn inner_statement(&mut self, words: &[&str]) -> Result<String> {
        let mut ahead = self.clone();
        match ahead.take_token(&Token::LParen) || words.iter().any(|word| ahead.take(word)) {
            true => self.remainder(""),
            false => Err(self.unexpected()),
        }
    }

    fn declare(&mut self) -> Result<Named> {
        let (name, options) = self.cursor_head()?;
        Ok(Named::Declare {
            name,
            query: self.cursor_query()?,
            options,
        })
    }

    pub(super) fn cursor_query(&mut self) -> Result<String> {
        self.inner_statement(&["select", "values", "table", "with"])
    }

    /// Takes all between `DECLARE` and the query.
    pub(super) fn cursor_head(&mut self) -> Result<(String, CursorOptions)> {
        let (name, mut options) = (self.name()?, CursorOptions::default());
        while !self.take("cursor") {
            if self.take("binary") {
                options.is_binary = true;
            } else if self.take("scroll") {
                options.scrolls = Some(true);
            } else if self.take("no scroll") {
                options.scrolls = Some(false);
            } else {
                self.expect_any(&["insensitive", "asensitive"])?;
            }
        }
        options.is_held = !self.take("without hold") && self.take("with hold");
        self.expect_word("for")?;
        Ok((name, options))
    }

    fn fetch(&mut self, is_move: bool) -> Result<Named> {
        let words = [
            ("next", Direction::Count(1)),
            ("prior", Direction::Count(-1)),
            ("first", Direction::Absolute(1)),
            ("last", Direction::Absolute(-1)),
        ];
        let direction = if self.rest.len() == 1 {
            Direction::Count(1)
        } else if let Some(direction) = self.take_choice(words) {
            direction
        } else if self.take("absolute") {
            Direction::Absolute(self.count()?.ok_or_else(|| self.unexpected())?)
        } else if self.take("relative") {
            Direction::Relative(self.count()?.ok_or_else(|| self.unexpected())?)
        } else {
            let sign = if !self.take("forward") && self.take("backward") {
                -1
            } else {
                1
            };
            match if self.take("all") {
                i64::MAX
            } else {
                self.count()?.unwrap_or(1)
            } {
                0 => Direction::Relative(0),
                count => Direction::Count(count.saturating_mul(sign)),
            }
        };
        let _ = self.take("from") || self.take("in");
        Ok(Named::Fetch {
            name: self.name()?,
            direction,
            is_move,
        })
    }

    fn count(&mut self) -> Result<Option<i64>> {
        let Some(Token::Number(..) | Token::Minus | Token::Plus) = self.peek() else {
            return Ok(None);
        };
        let error = self.unexpected();
        self.value()?.parse().map(Some).map_err(|_| error)
    }

    fn prepare(&mut self) -> Result<Named> {
        let name = self.name()?;
        let mut types = Vec::new();
        if self.is_at_paren() {
            let end = self
                .rest
                .iter()
                .position(|token| super::tokens::is_word(token, "as"));
            let (list, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
            types = parse_all(self.text, list.to_vec(), |parser| {
                parser.expect_token(&Token::LParen)?;
                let written = parser.parse_comma_separated(|parser| parser.parse_data_type())?;
                parser.expect_token(&Token::RParen).map(|_| written)
            })?;
            self.rest = rest;
        }
        self.expect_word("as")?;
        let text = self.inner_statement(&[
            "select", "values", "table", "with", "insert", "update", "delete", "merge",
        ])?;
        Ok(Named::Prepare { name, types, text })
    }
}
