//! CREATE TABLE, CREATE TABLE AS and SELECT INTO.

use aurora_datum::{Error, Result};
use sqlparser::ast;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tree::{CreateTable, Element, OnCommit, Persistence, Refresh, TableSource};
use crate::error::syntax_error;
use crate::syntax::reader::Reader;
use crate::syntax::tokens::{begins_with, is_word, nesting, of_statement};
use crate::syntax::{parse_all, refuse};

/// What LIKE can include.
const LIKE_OPTIONS: [&str; 9] = [
    "comments",
    "compression",
    "constraints",
    "defaults",
    "generated",
    "identity",
    "indexes",
    "statistics",
    "storage",
];

/// Parses the definition of a column or of a constraint.
pub fn parse_element(text: &str) -> Result<Element> {
    Reader::new(text, &of_statement(text)?).table_element()
}

impl Reader<'_> {
    pub(in crate::syntax) fn persistence(&mut self) -> Persistence {
        let temporary = [
            "temp",
            "temporary",
            "local temp",
            "local temporary",
            "global temp",
            "global temporary",
        ];
        if temporary.iter().any(|words| self.take(words)) {
            Persistence::Temporary
        } else if self.take("unlogged") {
            Persistence::Unlogged
        } else {
            Persistence::Permanent
        }
    }

    /// What follows CREATE, if that is a table.
    pub(super) fn create_table(&mut self) -> Result<Option<CreateTable>> {
        let persistence = self.persistence();
        if self.take("materialized view") {
            refuse(&[(
                persistence != Persistence::Permanent,
                "a materialized view that is temporary or unlogged",
            )])?;
            return self.materialized_view().map(Some);
        }
        if !self.take("table") {
            return Ok(None);
        }
        let mut create = CreateTable {
            persistence,
            is_optional: self.take("if not exists"),
            name: self.path()?,
            ..CreateTable::default()
        };
        refuse(&[(begins_with(self.rest, "of"), "a typed table")])?;
        if self.take("partition of") {
            let parent = self.path()?;
            if self.is_at_paren() {
                create.elements = self.bracketed(|list| list.list_item()?.partition_element())?;
            }
            create.partition_of = Some((parent, self.partition_bound()?));
            self.table_options(&mut create)?;
            return self.check_finished().map(|()| Some(create));
        }
        let (mut names, mut is_declared) = (Vec::new(), false);
        match self.rest {
            _ if !self.is_at_paren() => {}
            [_, close, rest @ ..] if close.token == Token::RParen => {
                (self.rest, is_declared) = (rest, true)
            }
            [_, _, next, ..] if matches!(next.token, Token::Comma | Token::RParen) => {
                names = self.bracketed(Self::identifier)?
            }
            _ => {
                create.elements = self.bracketed(|list| list.list_item()?.table_element())?;
                is_declared = true;
            }
        }
        self.table_options(&mut create)?;
        if is_declared || create.partition_by.is_some() {
            self.check_finished()?;
        } else {
            self.expect_word("as")?;
            create.source = Some(self.table_source(names)?);
        }
        Ok(Some(create))
    }

    fn materialized_view(&mut self) -> Result<CreateTable> {
        let mut create = CreateTable {
            is_materialized: true,
            is_optional: self.take("if not exists"),
            name: self.path()?,
            ..CreateTable::default()
        };
        let names = if self.is_at_paren() {
            self.bracketed(Self::identifier)?
        } else {
            Vec::new()
        };
        self.table_options(&mut create)?;
        self.require(create.partition_by.is_none() && create.on_commit.is_none())?;
        self.expect_word("as")?;
        create.source = Some(self.table_source(names)?);
        Ok(create)
    }

    pub(super) fn refresh(&mut self) -> Result<Refresh> {
        let refresh = Refresh {
            is_concurrent: self.take("concurrently"),
            name: self.path()?,
            has_data: self.take("with data") || !self.take("with no data"),
        };
        self.check_finished().map(|()| refresh)
    }

    fn table_options(&mut self, create: &mut CreateTable) -> Result<()> {
        refuse(&[(
            begins_with(self.rest, "inherits"),
            "table inheritance (INHERITS)",
        )])?;
        create.partition_by = self.read_after("partition by", Self::partition_key)?;
        if self.take("using") {
            self.table_method()?;
        }
        if !self.take("without oids") && self.take("with") {
            create.parameters = self.storage_parameters()?;
        }
        if self.take("on commit") {
            let actions = [
                ("preserve rows", OnCommit::PreserveRows),
                ("delete rows", OnCommit::DeleteRows),
                ("drop", OnCommit::Drop),
            ];
            create.on_commit = Some(self.expect_choice(actions)?);
        }
        if self.take("tablespace") {
            self.tablespace()?;
        }
        Ok(())
    }

    /// Takes these words, if they end the statement.
    fn take_last(&mut self, words: &str) -> bool {
        let (before, last) = self
            .rest
            .split_at(self.rest.len().saturating_sub(words.split(' ').count()));
        let is_last = begins_with(last, words);
        if is_last {
            self.rest = before;
        }
        is_last
    }

    fn table_source(&mut self, names: Vec<String>) -> Result<TableSource> {
        if begins_with(self.rest, "execute") {
            return Err(Error::unsupported("CREATE TABLE AS EXECUTE"));
        }
        let has_data = self.take_last("with data") || !self.take_last("with no data");
        Ok(TableSource {
            names,
            query: self.source_query(self.rest.to_vec())?,
            has_data,
        })
    }

    fn source_query(&self, tokens: Vec<TokenWithSpan>) -> Result<Box<ast::Statement>> {
        let query = parse_all(self.text, tokens, |parser| parser.parse_query())?;
        match *query.body {
            ast::SetExpr::Insert(_)
            | ast::SetExpr::Update(_)
            | ast::SetExpr::Delete(_)
            | ast::SetExpr::Merge(_) => syntax_error(
                "syntax error: a new table takes its rows from a query; put the change into WITH",
            ),
            _ => Ok(Box::new(ast::Statement::Query(query))),
        }
    }

    pub(super) fn table_element(mut self) -> Result<Element> {
        if self.take("like") {
            self.like()
        } else if let Some((column, name, _)) = self.not_null_constraint()? {
            // A new table has no rows, so NOT VALID means nothing.
            Ok(Element::NotNull(column, name))
        } else if self.is_at_constraint() {
            let (constraint, clauses) = self.table_constraint()?;
            Ok(Element::Constraint(Box::new(constraint), clauses))
        } else {
            let (column, clauses) = self.column_def()?;
            Ok(Element::Column(Box::new(column), clauses))
        }
    }

    fn like(&mut self) -> Result<Element> {
        let (source, mut included) = (self.path()?, Vec::new());
        while !self.rest.is_empty() {
            let includes = self.take("including");
            if !includes {
                self.expect_word("excluding")?;
            }
            let named = match self.take_any(&LIKE_OPTIONS) {
                Some(option) => vec![option],
                None => self.expect_word("all").map(|()| LIKE_OPTIONS.to_vec())?,
            };
            included.retain(|option| !named.contains(option));
            included.extend(named.into_iter().filter(|_| includes));
        }
        Ok(Element::Like(source, included))
    }

    /// A query whose first SELECT has INTO.
    pub(super) fn select_into(&mut self) -> Result<Option<CreateTable>> {
        if !begins_with(self.rest, "select") && !begins_with(self.rest, "with") {
            return Ok(None);
        }
        let mut depth = 0;
        let found = self.rest.windows(2).position(|pair| {
            depth += nesting(&pair[1].token);
            depth == 0
                && ["into", "from", "union", "intersect", "except"]
                    .iter()
                    .any(|word| is_word(&pair[1], word))
                && pair[0].token != Token::Period
                && !is_word(&pair[0], "as")
                && !is_word(&pair[0], "distinct")
        });
        let Some((before, rest)) = found.map(|at| self.rest.split_at(at + 1)) else {
            return Ok(None);
        };
        self.rest = rest;
        let last = &before[before.len() - 1];
        if is_word(last, "insert") || is_word(last, "merge") || !self.take("into") {
            return Ok(None);
        }
        // TEMP is not reserved, so it may be the name itself.
        let is_name = self
            .rest
            .get(1)
            .is_none_or(|next| is_word(next, "from") || next.token == Token::Period);
        let persistence = if is_name {
            Persistence::Permanent
        } else {
            self.persistence()
        };
        self.take("table");
        let name = self.path()?;
        let source = TableSource {
            names: Vec::new(),
            query: self.source_query([before, self.rest].concat())?,
            has_data: true,
        };
        Ok(Some(CreateTable {
            name,
            persistence,
            source: Some(source),
            ..CreateTable::default()
        }))
    }
}
