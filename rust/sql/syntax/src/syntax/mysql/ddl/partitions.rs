//! `PARTITION BY`, and the actions of ALTER TABLE on partitions.

use aurora_datum::{Error, Result, SqlState};
use serde::{Deserialize, Serialize};
use sqlparser::tokenizer::Token;

use super::tree::{Maintenance, Path};
use super::words::Words;
use crate::syntax::mysql::session_reader::count_until;
use crate::syntax::refuse;

/// Stands among the texts of a bound.
pub const MAXVALUE: &str = "MAXVALUE";

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Method {
    Range,
    List,
    Hash,
    Key,
}

/// How rows are divided.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Scheme {
    pub method: Method,
    pub is_linear: bool,
    pub has_columns: bool,
    /// `KEY ALGORITHM = 1`, the hash of MySQL 5.1.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_old_hash: bool,
    /// One expression, or the columns.
    pub parts: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Partition {
    pub name: String,
    /// The upper bound of a range, or the keys of a list. Each has a text for each part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Vec<String>>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub comment: String,
    /// The method that its VALUES clause was written for.
    #[serde(skip)]
    pub written_for: Option<Method>,
}

#[derive(Debug)]
pub enum PartitionAction {
    Define {
        scheme: Scheme,
        count: Option<u64>,
        subpartitions: Option<(Scheme, u64)>,
        partitions: Vec<Partition>,
    },
    Remove,
    Add(Vec<Partition>),
    AddCount(u64),
    Coalesce(u64),
    Drop(Vec<String>),
    /// Without names, it is for all.
    Truncate(Vec<String>),
    Rebuild(Vec<String>),
    Reorganize(Vec<String>, Vec<Partition>),
    Exchange(String, Path),
}

impl Words<'_> {
    fn names_or_all(&mut self) -> Result<Vec<String>> {
        match self.take("all") {
            true => Ok(Vec::new()),
            false => self.list(Words::identifier),
        }
    }

    pub(super) fn partition_maintenance(&mut self) -> Result<Option<Maintenance>> {
        let operation = match () {
            () if self.take("analyze partition") => Maintenance::Analyze,
            () if self.take("check partition") => Maintenance::Check,
            () if self.take("optimize partition") => Maintenance::Optimize,
            () if self.take("repair partition") => Maintenance::Repair,
            () => return Ok(None),
        };
        self.take_any(&["no_write_to_binlog", "local"]);
        let names = self.names_or_all()?;
        self.maintenance_options();
        Ok(Some(Maintenance::Partitions(Box::new(operation), names)))
    }

    pub(super) fn partition_action(&mut self) -> Result<Option<PartitionAction>> {
        use PartitionAction as A;
        Ok(Some(match () {
            () if self.take("partition by") => self.partitioning()?,
            () if self.take("remove partitioning") => A::Remove,
            () if self.take("add partition partitions") => A::AddCount(self.number()?),
            () if self.take("add partition") => A::Add(self.enclosed(Words::partition)?),
            () if self.take("coalesce partition") => A::Coalesce(self.number()?),
            () if self.take("drop partition") => A::Drop(self.list(Words::identifier)?),
            () if self.take("truncate partition") => A::Truncate(self.names_or_all()?),
            () if self.take("rebuild partition") => A::Rebuild(self.names_or_all()?),
            () if self.take("reorganize partition") => {
                let old = self.list(Words::identifier)?;
                self.expect_word("into")?;
                A::Reorganize(old, self.enclosed(Words::partition)?)
            }
            () if self.take("exchange partition") => {
                let name = self.identifier()?;
                self.expect_word("with table")?;
                let table = self.path()?;
                self.take_any(&["with validation", "without validation"]);
                A::Exchange(name, table)
            }
            () => return Ok(None),
        }))
    }

    fn partitioning(&mut self) -> Result<PartitionAction> {
        let scheme = self.scheme()?;
        let count = self.take("partitions").then(|| self.number()).transpose()?;
        let mut subpartitions = None;
        if self.take("subpartition by") {
            let inner = self.scheme()?;
            self.require(matches!(inner.method, Method::Hash | Method::Key))?;
            subpartitions = Some((
                inner,
                if self.take("subpartitions") {
                    self.number()?
                } else {
                    1
                },
            ));
        }
        let partitions = if self.is_at_paren() {
            self.enclosed(Words::partition)?
        } else {
            Vec::new()
        };
        Ok(PartitionAction::Define {
            scheme,
            count,
            subpartitions,
            partitions,
        })
    }

    fn scheme(&mut self) -> Result<Scheme> {
        let is_linear = self.take("linear");
        let method = self.expect_choice([
            ("range", Method::Range),
            ("list", Method::List),
            ("hash", Method::Hash),
            ("key", Method::Key),
        ])?;
        let has_bounds = matches!(method, Method::Range | Method::List);
        self.require(!(is_linear && has_bounds))?;
        let has_columns = method == Method::Key || has_bounds && self.take("columns");
        let mut has_old_hash = false;
        if method == Method::Key && self.take("algorithm") {
            self.expect(&Token::Eq)?;
            has_old_hash = self.number()? == 1;
        }
        let parts = if method == Method::Key
            && self
                .rest
                .get(1)
                .is_some_and(|next| next.token == Token::RParen)
        {
            self.expression().map(|_| Vec::new())?
        } else if has_columns {
            self.enclosed(Words::identifier)?
        } else {
            vec![self.expression()?]
        };
        Ok(Scheme {
            method,
            is_linear,
            has_columns,
            has_old_hash,
            parts,
        })
    }

    fn partition_value(&mut self) -> Result<String> {
        if self.take("maxvalue") {
            return Ok(MAXVALUE.to_owned());
        }
        let start = self.rest;
        let mut length = 0;
        while start
            .get(length)
            .is_some_and(|next| !matches!(next.token, Token::Comma | Token::RParen))
        {
            length += 1 + count_until(&start[length..], |_| true);
        }
        self.require(length > 0).map(|()| self.text_of(length))
    }

    /// A value, or several in parentheses.
    fn bound_key(&mut self) -> Result<Vec<String>> {
        match self.is_at_paren() {
            true => self.enclosed(Words::partition_value),
            false => Ok(vec![self.partition_value()?]),
        }
    }

    fn partition(&mut self) -> Result<Partition> {
        self.expect_word("partition")?;
        let name = self.identifier()?;
        let written_for = self.take_choice([
            ("values less than", Method::Range),
            ("values in", Method::List),
        ]);
        let values = match written_for {
            Some(Method::Range) => vec![self.bound_key()?],
            Some(_) => self.enclosed(Words::bound_key)?,
            None => Vec::new(),
        };
        if written_for == Some(Method::List)
            && values.iter().flatten().any(|value| value == MAXVALUE)
        {
            return Err(Error::new(
                SqlState::SYNTAX_ERROR,
                "Cannot use MAXVALUE as value in VALUES IN",
            )
            .mysql(1656));
        }
        let mut comment = String::new();
        while let Some(option) = self.take_any(&[
            "storage engine",
            "engine",
            "comment",
            "max_rows",
            "min_rows",
        ]) {
            self.take_token(&Token::Eq);
            match option {
                "comment" => comment = self.string()?,
                _ => self.skip(1),
            }
        }
        self.refuse(&["tablespace", "data directory", "index directory"])?;
        refuse(&[(self.is_at_paren(), "naming subpartitions")])?;
        Ok(Partition {
            name,
            values,
            comment,
            written_for,
        })
    }
}
