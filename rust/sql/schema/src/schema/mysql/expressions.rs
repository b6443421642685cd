//! The parts of keys and the conditions of checks, in the form in which the engine evaluates them.

use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_engine::{IndexOn, IndexSpec};
use aurora_scan::collation::Order;
use aurora_scan::expr::{ColumnName, Expr, Function};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::{KeyKind, KeySource, MySqlKey, MySqlKeyPart, RowText};
use aurora_sql_plan::KeyRule;
use aurora_sql_syntax::{mysql, refuse};
use sqlparser::tokenizer::Token;

use super::design::Design;
use super::fault;
use super::members::Members;
use crate::schema::Ddl;

/// A column of at most so many characters fits an index whole.
const WHOLE_CHARS_MAX: u32 = 255;
/// How the text of a multi-valued part ends.
const ARRAY_CAST_END: &str = " array)";

/// Feature level 15 lacks what these begin or end. A literal that has one only raises the level early.
const LEVEL_16_TEXTS: [&str; 15] = [
    ARRAY_CAST_END,
    "aes_decrypt(",
    "aes_encrypt(",
    "compress(",
    "uncompressed_length(",
    "get_format(",
    "interval (",
    "json_array_insert(",
    "json_pretty(",
    "json_search(",
    "json_value(",
    " sounds like ",
    "uuid_short(",
    "rand(",
    "aurora_partition_hash(",
];

/// What the names of the functions begin with that feature level 16 lacks, as a stored call has them.
const LEVEL_17_CALLS: [&str; 8] = [
    "\"mysql__icu_",
    "\"mysql__upper_in",
    "\"mysql__lower_in",
    "\"mysql__json_document",
    "\"mysql__json_order",
    "\"mysql__json_patched",
    "\"collated_locate",
    "\"collated_find_in_set",
];

impl Design {
    /// Whether a release before feature level 17 could not write to the table, or would misread it.
    pub fn needs_format_17(&self, members: &Members) -> bool {
        let parts = members.indexes.iter().flat_map(|index| &index.parts);
        let keys = parts.filter_map(|(on, _)| match on {
            IndexOn::Expr(expr) => Some(expr.encode()),
            _ => None,
        });
        let generations = self
            .columns
            .iter()
            .filter_map(|of| of.sql.generation.as_ref());
        let mut stored = keys
            .chain(members.checks.iter().map(|of| of.condition.encode()))
            .chain(generations.map(|of| of.expr.clone()));
        let mut generated = self
            .columns
            .iter()
            .filter_map(|of| of.sql.mysql_generated());
        generated.any(|of| of.is_in_zone)
            || stored.any(|bytes| {
                let code = String::from_utf8_lossy(&bytes);
                LEVEL_17_CALLS.iter().any(|name| code.contains(name))
            })
    }

    /// Whether a release before feature level 16 would misread the table, or could not write to it.
    pub fn needs_format_16(&self) -> bool {
        let is_new = |text: &str| {
            let text = text.replace("rand()", "");
            LEVEL_16_TEXTS.iter().any(|of| text.contains(of))
        };
        let mut declared = self.columns.iter().filter_map(|of| of.sql.mysql.as_ref());
        let mut parts = self.keys.iter().flat_map(|key| &key.parts);
        declared.any(|of| {
            !of.invalid_labels.is_empty()
                || of
                    .generated
                    .as_ref()
                    .is_some_and(|of| of.is_lenient || is_new(&of.text.0))
                || of
                    .expression
                    .as_ref()
                    .is_some_and(|(shown, _)| is_new(shown))
        }) || parts
            .any(|part| matches!(&part.source, KeySource::Expression(text) if is_new(&text.0)))
            || self.checks.iter().any(|check| is_new(&check.condition.0))
    }

    /// The text of a key's expression. Only there may it be a cast to an array, which no query can have.
    pub fn key_text(&self, text: &str) -> Result<RowText> {
        let tokens = mysql::tokens(text)?;
        let last = tokens.iter().rfind(|of| of.token != Token::RParen);
        let Some(word) =
            last.filter(|of| mysql::source(text, of.span).eq_ignore_ascii_case("array"))
        else {
            return self.row_text(text);
        };
        let [start, end] = [word.span.start, word.span.end].map(|of| of.column as usize - 1);
        // A column may have that name too.
        self.row_text(text).or_else(|_| {
            let RowText(scalar) = self.row_text(&[&text[..start], &text[end..]].concat())?;
            match scalar
                .strip_suffix(')')
                .filter(|_| scalar.starts_with("cast("))
            {
                Some(open) => Ok(RowText([open, ARRAY_CAST_END].concat())),
                None => self.row_text(text),
            }
        })
    }

    /// An expression with the ids of its columns in place of their names.
    pub fn with_ids(&self, stored: &Expr) -> Result<Expr> {
        stored.replace_columns(&mut |name| {
            let found = self
                .columns
                .iter()
                .find(|of| matches!(name, ColumnName::Name(own) if own == of.name()));
            Ok(Expr::Column(
                found.map_or_else(|| name.clone(), |of| ColumnName::Id(of.id)),
            ))
        })
    }
}

impl Ddl<'_> {
    /// The index for a key, without a name.
    pub(super) fn index_for(&self, design: &Design, key: &MySqlKey) -> Result<IndexSpec> {
        if key.is_fulltext {
            return self.fulltext_index(design, key);
        }
        let unique = key.kind != KeyKind::Plain;
        let keyed = |text: Expr, order: Option<Order>| match order {
            Some(order) => order.key_of(text),
            None => text,
        };
        let part = |part: &MySqlKeyPart| -> Result<IndexOn> {
            let id = match &part.source {
                KeySource::Column(id) => *id,
                KeySource::Expression(text) if text.0.ends_with(ARRAY_CAST_END) => {
                    return self.multi_valued_part(design, key, text);
                }
                KeySource::Expression(text) => {
                    let (expr, order) = self.stored_for(design, text, false)?;
                    return Ok(IndexOn::Expr(keyed(expr, order)));
                }
            };
            if let Some(column) = design.column(id).filter(|of| of.is_wide_decimal()) {
                let key = KeyRule::default().key(aurora_sql_plan::Expr::slot(0, column.sql.ty));
                let stored = self
                    .stored_expr(std::slice::from_ref(&column.sql), &key, 1)
                    .ok_or_else(|| Error::unsupported("a key on this column"))?;
                return design.with_ids(&stored).map(IndexOn::Expr);
            }
            let ty = design.column(id).map(|column| &column.ty);
            let is_short = ty
                .and_then(|ty| ty.length())
                .is_some_and(|of| of <= WHOLE_CHARS_MAX);
            let value = Expr::Column(ColumnName::Id(id));
            let value = match part.prefix {
                // A query can search the whole column, but not a prefix.
                Some(_) if !unique && is_short && key.parts.len() == 1 => value,
                Some(length) if ty.is_some_and(|ty| ty.is_text()) => Expr::Call(
                    Function::Slice,
                    [value, Expr::int(0), Expr::int(length.into())].into(),
                ),
                Some(length) => Expr::Call(
                    Function::BytePrefix,
                    [value, Expr::int(length.into())].into(),
                ),
                None => value,
            };
            Ok(
                match keyed(value, design.column(id).and_then(|of| of.order())) {
                    Expr::Column(_) => IndexOn::Column(id),
                    value => IndexOn::Expr(value),
                },
            )
        };
        let parts = key.parts.iter().map(|of| Ok((part(of)?, of.descending)));
        Ok(IndexSpec {
            parts: parts.collect::<Result<_>>()?,
            unique,
            ..IndexSpec::default()
        })
    }

    /// A part such as `CAST(tags->'$[*]' AS UNSIGNED ARRAY)`. It only speeds up MySQL's searches, so it indexes no elements.
    fn multi_valued_part(
        &self,
        design: &Design,
        key: &MySqlKey,
        text: &RowText,
    ) -> Result<IndexOn> {
        refuse(&[(key.kind != KeyKind::Plain, "a unique multi-valued key")])?;
        let scalar = RowText(format!("{})", text.0.trim_end_matches(ARRAY_CAST_END)));
        self.stored_for(design, &scalar, false)?;
        let Some(id) = text.columns().next() else {
            return fault(
                3758,
                "the expression of a multi-valued key must read a column",
            );
        };
        Ok(IndexOn::Expr(Expr::IsNull(Arc::new(Expr::Column(
            ColumnName::Id(id),
        )))))
    }

    /// An expression in the form in which the engine evaluates it, and the order of the text that it gives.
    pub(super) fn stored_for(
        &self,
        design: &Design,
        text: &RowText,
        is_condition: bool,
    ) -> Result<(Expr, Option<Order>)> {
        let text = text.with_names(|id| design.column(id).map_or("", |column| column.name()));
        let columns: Vec<SqlColumn> = design.columns.iter().map(|of| of.sql.clone()).collect();
        let ddl = Ddl {
            text: &text,
            ..*self
        };
        let bound = mysql::parse_expr(&text)
            .and_then(|tree| ddl.bind_on_row(&tree, &design.name.stored(), &columns, is_condition));
        let (bound, slots) = bound.map_err(Error::without_position)?;
        if bound.is_volatile() {
            let number = if is_condition { 3814 } else { 3758 };
            return fault(
                number,
                format!("{text} calls a function whose result can change"),
            );
        }
        let what =
            format!("{text} in a table's definition, whose value depends on more than the row,");
        let stored = ddl
            .stored_expr(&columns, &bound, slots)
            .ok_or_else(|| Error::unsupported(what))?;
        let with_ids = design.with_ids(&stored)?;
        Ok((
            with_ids,
            bound
                .shape
                .text_collation
                .order()
                .filter(|_| bound.ty.is_string()),
        ))
    }
}
