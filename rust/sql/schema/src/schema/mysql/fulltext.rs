//! A `FULLTEXT` key is an inverted index with one part, which has the words of all its columns.

use aurora_datum::index::FULLTEXT;
use aurora_datum::{Error, Result};
use aurora_engine::{IndexKind, IndexOn, IndexSpec};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::{MySqlKey, MySqlType};
use aurora_sql_plan::{Expr, KeyRule, fulltext};

use super::design::Design;
use super::fault;
use crate::schema::Ddl;

impl Ddl<'_> {
    pub(super) fn fulltext_index(&self, design: &Design, key: &MySqlKey) -> Result<IndexSpec> {
        let mut columns: Vec<SqlColumn> = Vec::new();
        for part in &key.parts {
            let Some(column) = part.column().and_then(|id| design.column(id)) else {
                return fault(3759, "Fulltext functional index is not supported.");
            };
            if part.descending {
                return fault(
                    1221,
                    "Incorrect usage of spatial/fulltext/hash index and explicit index order",
                );
            }
            let is_text = column.ty.is_text()
                && column.sql.ty.is_string()
                && column.sql.ty.as_custom().is_none()
                && !matches!(column.ty, MySqlType::Enum(_) | MySqlType::Set(_));
            if !is_text
                || columns
                    .iter()
                    .any(|other| other.collation() != column.sql.collation())
            {
                return fault(
                    1283,
                    format!(
                        "Column '{}' cannot be part of FULLTEXT index",
                        column.name()
                    ),
                );
            }
            columns.push(column.sql.clone());
        }
        self.allow_format_14()?;
        let order = columns.first().and_then(|of| of.collation().order());
        let values = columns
            .iter()
            .enumerate()
            .map(|(slot, of)| Expr::slot(slot, of.ty));
        let keys = KeyRule::inverted(&FULLTEXT).key(fulltext::document(
            order,
            key.has_ngrams,
            values.collect(),
        ));
        let stored = self
            .stored_expr(&columns, &keys, columns.len())
            .ok_or_else(|| Error::unsupported("a FULLTEXT index on these columns"))?;
        Ok(IndexSpec {
            parts: vec![(IndexOn::Expr(design.with_ids(&stored)?), false)],
            kind: IndexKind::Inverted,
            ..IndexSpec::default()
        })
    }
}
