//! The clauses that only tune PostgreSQL's storage or planner.

use aurora_datum::{Result, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tree::{ColumnTuning, ParameterChange, StorageParameters, Tuning};
use crate::error::{fail, undefined_object};
use crate::syntax::reader::Reader;
use crate::syntax::tokens::{begins_with, is_word, of_statement};

impl Reader<'_> {
    /// Reads `(name = value, ...)`. A name alone stands for true.
    pub(in crate::syntax) fn storage_parameters(&mut self) -> Result<StorageParameters> {
        self.bracketed(|list| {
            let name = list.path()?.join(".");
            let value = list
                .take_token(&Token::Eq)
                .then(|| list.value())
                .transpose()?;
            Ok((name, value.unwrap_or_else(|| "true".to_owned())))
        })
    }

    /// Reads the name of a tablespace, which must be the default one.
    pub(in crate::syntax) fn tablespace(&mut self) -> Result<()> {
        match self.value()?.as_str() {
            "pg_default" => Ok(()),
            "pg_global" => fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "only shared relations can be placed in pg_global tablespace",
            ),
            name => undefined_object("tablespace", name),
        }
    }

    /// Reads the name of a table's access method, which must be the default one.
    pub(super) fn table_method(&mut self) -> Result<()> {
        match self.identifier()?.as_str() {
            "heap" => Ok(()),
            name => undefined_object("access method", name),
        }
    }

    /// Reads such an action of ALTER TABLE or ALTER INDEX. It takes nothing if another comes next.
    pub(in crate::syntax) fn tuning(&mut self) -> Result<Option<Tuning>> {
        let start = self.rest;
        let row_security = [
            ("enable row level security", Tuning::RowSecurity(true)),
            ("disable row level security", Tuning::RowSecurity(false)),
            ("force row level security", Tuning::ForceRowSecurity(true)),
            (
                "no force row level security",
                Tuning::ForceRowSecurity(false),
            ),
        ];
        let tuning = if self.take("set tablespace") {
            self.tablespace().map(|()| Some(Tuning::Unchanged))?
        } else if self.take("set access method") {
            self.read_unless("default", Self::table_method)?;
            Some(Tuning::Unchanged)
        } else if let Some(tuning) = self.take_choice(row_security) {
            Some(tuning)
        } else if self.take("set without oids") {
            Some(Tuning::Unchanged)
        } else if self.take("set logged") {
            Some(Tuning::SetUnlogged(false))
        } else if self.take("set unlogged") {
            Some(Tuning::SetUnlogged(true))
        } else if self.take("cluster on") {
            Some(Tuning::ClusterOn(Some(self.identifier()?)))
        } else if self.take("set without cluster") {
            Some(Tuning::ClusterOn(None))
        } else if self.take("replica identity") {
            Some(self.replica_identity()?)
        } else if self.take("alter column") || self.take("alter") {
            // The column of an index is named by its number.
            let column = self.value()?;
            self.column_tuning()?
                .map(|tuning| Tuning::Column(column, tuning))
        } else {
            self.parameter_change()?.map(Tuning::Parameters)
        };
        if tuning.is_none() {
            self.rest = start;
        }
        Ok(tuning)
    }

    fn replica_identity(&mut self) -> Result<Tuning> {
        let forms = [
            ("default", "d"),
            ("full", "f"),
            ("nothing", "n"),
            ("using index", "i"),
        ];
        let letter = self.expect_choice(forms)?;
        let index = (letter == "i").then(|| self.identifier()).transpose()?;
        Ok(Tuning::ReplicaIdentity(letter, index))
    }

    /// Reads the value of SET STATISTICS. -1 stands for the default.
    pub(super) fn statistics_target(&mut self) -> Result<i64> {
        Ok(self.read_unless("default", Self::integer)?.unwrap_or(-1))
    }

    fn column_tuning(&mut self) -> Result<Option<ColumnTuning>> {
        Ok(if self.take("set statistics") {
            Some(ColumnTuning::Statistics(self.statistics_target()?))
        } else if self.take("set storage") {
            Some(ColumnTuning::Storage(self.name()?))
        } else if self.take("set compression") {
            Some(ColumnTuning::Compression(self.name()?))
        } else {
            self.parameter_change()?.map(ColumnTuning::Parameters)
        })
    }

    fn parameter_change(&mut self) -> Result<Option<ParameterChange>> {
        Ok(if self.take("reset") {
            Some(ParameterChange::Reset(
                self.bracketed(|list| Ok(list.path()?.join(".")))?,
            ))
        } else if self.take("set") && self.is_at_paren() {
            Some(ParameterChange::Set(self.storage_parameters()?))
        } else {
            None
        })
    }
}

/// Removes what `sqlparser` lacks from CREATE INDEX: ONLY and the tablespace. It also cannot read `on` as a value.
pub(in crate::syntax) fn respell_index(
    text: &str,
    tokens: Vec<TokenWithSpan>,
) -> Result<Vec<TokenWithSpan>> {
    if !begins_with(&tokens, "create index") && !begins_with(&tokens, "create unique index") {
        return Ok(tokens);
    }
    let (mut reader, mut kept) = (Reader::new(text, &tokens), Vec::<TokenWithSpan>::new());
    while let Some((next, rest)) = reader.rest.split_first() {
        reader.rest = rest;
        match kept.last() {
            Some(last) if is_word(last, "on") && is_word(next, "only") => {}
            Some(last)
                if (last.token == Token::RParen || is_word(last, "distinct"))
                    && is_word(next, "tablespace") =>
            {
                reader.tablespace()?
            }
            Some(last) if last.token == Token::Eq && is_word(next, "on") => kept.push(
                TokenWithSpan::new(Token::SingleQuotedString("on".to_owned()), next.span),
            ),
            _ => kept.push(next.clone()),
        }
    }
    Ok(kept)
}

/// Whether the text of a CREATE INDEX has ONLY before its table.
pub fn is_index_on_only(text: &str) -> Result<bool> {
    Ok(of_statement(text)?
        .windows(2)
        .any(|pair| begins_with(pair, "on only")))
}
