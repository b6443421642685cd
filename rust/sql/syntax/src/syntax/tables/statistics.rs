//! CREATE, ALTER and DROP STATISTICS.

use aurora_datum::Result;
use sqlparser::ast;
use sqlparser::tokenizer::Token;

use crate::syntax::object_tree::Path;
use crate::syntax::parse_all;
use crate::syntax::reader::Reader;
use crate::syntax::roles::RoleName;
use crate::syntax::tokens::{begins_with, is_word};

#[derive(Debug)]
pub struct StatisticsStatement {
    pub tag: &'static str,
    /// Only DROP has several, and only CREATE may have none.
    pub names: Vec<Path>,
    /// IF EXISTS or IF NOT EXISTS.
    pub is_optional: bool,
    pub action: StatisticsAction,
}

#[derive(Debug)]
pub enum StatisticsAction {
    Create {
        kinds: Vec<String>,
        parts: Vec<ast::Expr>,
        table: Path,
    },
    Rename(String),
    SetSchema(String),
    SetOwner(RoleName),
    SetTarget(i64),
    Drop,
}

impl Reader<'_> {
    /// Takes nothing of any other kind of statement.
    pub(super) fn statistics_statement(&mut self) -> Result<Option<StatisticsStatement>> {
        let tags = ["CREATE STATISTICS", "ALTER STATISTICS", "DROP STATISTICS"];
        let Some(tag) = self.take_any(&tags) else {
            return Ok(None);
        };
        let is_optional = self.take(if tag == tags[0] {
            "if not exists"
        } else {
            "if exists"
        });
        let is_unnamed =
            tag == tags[0] && !is_optional && (self.is_at_paren() || begins_with(self.rest, "on"));
        let mut names = Vec::from_iter((!is_unnamed).then(|| self.path()).transpose()?);
        let action = if tag == tags[0] {
            self.statistics_definition()?
        } else if tag == tags[2] {
            while self.take_token(&Token::Comma) {
                names.push(self.path()?);
            }
            self.take_any(&["restrict", "cascade"]);
            StatisticsAction::Drop
        } else if self.take("rename to") {
            StatisticsAction::Rename(self.identifier()?)
        } else if self.take("set schema") {
            StatisticsAction::SetSchema(self.identifier()?)
        } else if self.take("owner to") {
            StatisticsAction::SetOwner(self.role_name()?)
        } else {
            self.expect_word("set statistics")?;
            StatisticsAction::SetTarget(self.statistics_target()?)
        };
        self.check_finished()?;
        Ok(Some(StatisticsStatement {
            tag,
            names,
            is_optional,
            action,
        }))
    }

    fn statistics_definition(&mut self) -> Result<StatisticsAction> {
        let kinds = self
            .is_at_paren()
            .then(|| self.bracketed(Self::name))
            .transpose()?
            .unwrap_or_default();
        self.expect_word("on")?;
        let from = self.rest.iter().rposition(|token| is_word(token, "from"));
        let (parts, rest) = self.rest.split_at(from.unwrap_or(self.rest.len()));
        let parts = parse_all(self.text, parts.to_vec(), |parser| {
            parser.parse_comma_separated(sqlparser::parser::Parser::parse_expr)
        })?;
        self.rest = rest;
        self.expect_word("from")?;
        Ok(StatisticsAction::Create {
            kinds,
            parts,
            table: self.path()?,
        })
    }
}
