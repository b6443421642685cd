//! PARTITION BY, PARTITION OF, and the bounds of partitions.

use aurora_datum::{Result, SqlState};
use serde::{Deserialize, Serialize};
use sqlparser::ast;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tree::{Element, TableAction};
use crate::error::{fail, syntax_error};
use crate::syntax::reader::Reader;
use crate::syntax::{name_of, parse_all};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Strategy {
    Range,
    List,
    Hash,
}

impl Strategy {
    pub fn name(self) -> &'static str {
        match self {
            Strategy::Range => "range",
            Strategy::List => "list",
            Strategy::Hash => "hash",
        }
    }

    pub fn named(name: &str) -> Option<Strategy> {
        [Strategy::Range, Strategy::List, Strategy::Hash]
            .into_iter()
            .find(|of| of.name() == name)
    }
}

#[derive(Debug)]
pub struct PartitionKey {
    pub strategy: Strategy,
    /// Each with its operator class.
    pub parts: Vec<(ast::Expr, Option<String>)>,
}

/// The keys that a partition takes. Its values are expressions in a statement, and texts in a table's definition.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum PartitionBound<V> {
    Default,
    List(Vec<V>),
    /// From the first key up to the second, which is excluded.
    Range(Vec<RangeLimit<V>>, Vec<RangeLimit<V>>),
    Hash {
        modulus: u32,
        remainder: u32,
    },
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum RangeLimit<V> {
    Min,
    Value(V),
    Max,
}

impl<V> PartitionBound<V> {
    /// `convert` gets each value with the position of its part of the key.
    pub fn try_map<T>(
        &self,
        convert: &dyn Fn(usize, &V) -> Result<T>,
    ) -> Result<PartitionBound<T>> {
        let limit = |(at, limit): (usize, &RangeLimit<V>)| match limit {
            RangeLimit::Min => Ok(RangeLimit::Min),
            RangeLimit::Value(value) => convert(at, value).map(RangeLimit::Value),
            RangeLimit::Max => Ok(RangeLimit::Max),
        };
        let key = |limits: &[RangeLimit<V>]| {
            limits
                .iter()
                .enumerate()
                .map(limit)
                .collect::<Result<Vec<_>>>()
        };
        Ok(match self {
            PartitionBound::Default => PartitionBound::Default,
            PartitionBound::List(values) => PartitionBound::List(
                values
                    .iter()
                    .map(|value| convert(0, value))
                    .collect::<Result<_>>()?,
            ),
            PartitionBound::Range(from, to) => PartitionBound::Range(key(from)?, key(to)?),
            &PartitionBound::Hash { modulus, remainder } => {
                PartitionBound::Hash { modulus, remainder }
            }
        })
    }
}

impl Reader<'_> {
    /// What follows PARTITION BY.
    pub(super) fn partition_key(&mut self) -> Result<PartitionKey> {
        let name = self.name()?;
        let Some(strategy) = Strategy::named(&name) else {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unrecognized partitioning strategy \"{name}\""),
            );
        };
        let parts = self.bracketed(|list| {
            let item = list.list_item()?;
            parse_all(item.text, item.rest.to_vec(), |parser| {
                let value = parser.parse_expr()?;
                let class = parser.maybe_parse(|parser| parser.parse_identifier())?;
                Ok((value, class.as_ref().map(name_of)))
            })
        })?;
        Ok(PartitionKey { strategy, parts })
    }

    /// An item in the parentheses of PARTITION OF. A column has no type there, so it gets one that means nothing.
    pub(super) fn partition_element(mut self) -> Result<Element> {
        if self.is_at_constraint() {
            return self.table_element();
        }
        let name = self.rest[0].clone();
        self.identifier()?;
        self.take("with options");
        let ty = TokenWithSpan::new(Token::make_keyword("TEXT"), name.span);
        let tokens = [&[name, ty][..], self.rest].concat();
        Reader::new(self.text, &tokens).table_element()
    }

    pub(super) fn partition_bound(&mut self) -> Result<PartitionBound<ast::Expr>> {
        if self.take("default") {
            return Ok(PartitionBound::Default);
        }
        self.expect_word("for values")?;
        match self.expect_any(&["in", "from", "with"])? {
            "in" => self.bracketed(Self::bound_value).map(PartitionBound::List),
            "from" => {
                let from = self.bracketed(Self::range_limit)?;
                self.expect_word("to")?;
                Ok(PartitionBound::Range(
                    from,
                    self.bracketed(Self::range_limit)?,
                ))
            }
            _ => self.hash_bound(),
        }
    }

    fn bound_value(&mut self) -> Result<ast::Expr> {
        let item = self.list_item()?;
        parse_all(item.text, item.rest.to_vec(), |parser| parser.parse_expr())
    }

    fn range_limit(&mut self) -> Result<RangeLimit<ast::Expr>> {
        match self.take_choice([("minvalue", RangeLimit::Min), ("maxvalue", RangeLimit::Max)]) {
            Some(limit) => Ok(limit),
            None => self.bound_value().map(RangeLimit::Value),
        }
    }

    fn hash_bound(&mut self) -> Result<PartitionBound<ast::Expr>> {
        let mut options = self.bracketed(|list| {
            let (name, number) = (list.expect_any(&["modulus", "remainder"])?, list.integer()?);
            list.require((0..=i64::from(i32::MAX)).contains(&number))?;
            Ok((name, number as u32))
        })?;
        options.sort_unstable();
        match options[..] {
            [("modulus", modulus), ("remainder", remainder)] => {
                Ok(PartitionBound::Hash { modulus, remainder })
            }
            _ => syntax_error("a hash partition needs one MODULUS and one REMAINDER"),
        }
    }

    /// Reads ATTACH PARTITION or DETACH PARTITION, if one comes next.
    pub(super) fn partition_action(&mut self) -> Result<Option<TableAction>> {
        let action = if self.take("attach partition") {
            TableAction::AttachPartition(self.path()?, self.partition_bound()?)
        } else if self.take("detach partition") {
            let name = self.path()?;
            if self.take("finalize") {
                let message =
                    "no partition is being detached; use DETACH PARTITION without FINALIZE";
                return fail(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
            }
            TableAction::DetachPartition {
                name,
                is_concurrent: self.take("concurrently"),
            }
        } else {
            return Ok(None);
        };
        self.check_finished().map(|()| Some(action))
    }
}
