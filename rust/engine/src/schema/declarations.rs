//! SQL column declarations: the attributes that the engine's own column type does not capture.
//!
//! The engine stores the type and the default expression as text, and reads only the types of vectors. It enforces the
//! limits on the values itself, so that they hold for every interface.

use std::sync::Arc;

use aurora_page::{DataType, EvolveError};
use aurora_scan::expr::{ColumnName, Comparison, Expr, Function};
use aurora_vector::Shape;
use serde::{Deserialize, Serialize};

use crate::error::EngineError;
use crate::schema::constraints::{Check, TextLimit, constraint_error};
use crate::schema::definition::{CheckDef, Definition};
use crate::schema::generated::Generation;
use crate::schema::table::{Table, column_of};

/// The SQL declaration of a column. `Declaration::default()` declares nothing, and is not stored.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Declaration {
    /// The SQL type; empty if the engine's type implies it.
    pub sql_type: String,
    /// The SQL expression that computes the default for each row. For the auto-increment column, its start value.
    pub default: Option<String>,
    /// The column is the row id of a table that was declared without a key.
    pub hidden: bool,
    /// The auto-increment column is GENERATED ALWAYS.
    pub always: bool,
    /// Values cannot end in a space, because SQL would take it for padding.
    pub unpadded: bool,
    /// The most characters that a value may have.
    pub chars_max: Option<u32>,
    /// The SQL collation; empty for the default one.
    pub collation: String,
    /// Set for a generated column.
    pub generation: Option<Generation>,
}

impl Declaration {
    /// Whether no attribute is set.
    pub fn is_empty(&self) -> bool {
        *self == Declaration::default()
    }

    /// Whether the declaration has a collation or a generation expression, which need feature level 10.
    pub(crate) fn is_extended(&self) -> bool {
        !self.collation.is_empty() || self.generation.is_some()
    }

    /// Whether this declaration allows every value that `earlier` allows.
    pub fn admits_all_of(&self, earlier: &Declaration) -> bool {
        let limit = |of: &Declaration| of.chars_max.unwrap_or(u32::MAX);
        limit(self) >= limit(earlier) && (earlier.unpadded || !self.unpadded)
    }

    /// The vectors that the column takes, if it has such a type.
    pub fn vector_shape(&self) -> Option<Shape> {
        Shape::of_type(&self.sql_type)
    }

    fn condition(&self, id: u16) -> Option<Expr> {
        let column = || Expr::Column(ColumnName::Id(id));
        let length = self.chars_max.map(|most| {
            let length = Expr::Call(Function::Length, [column()].into());
            length.compare(Comparison::Le, Expr::int(most.into()))
        });
        let padding = self.unpadded.then(|| {
            let padded = Expr::Call(Function::EndsWith, [column(), Expr::text(" ")].into());
            Expr::Not(Arc::new(padded))
        });
        length.into_iter().chain(padding).reduce(Expr::and)
    }
}

impl Table {
    /// The declaration of the column at a position, if it has one.
    pub fn declaration(&self, index: usize) -> Option<&Declaration> {
        let id = self.schema.columns().get(index)?.id;
        self.definition.declarations.get(&id)
    }
}

impl Definition {
    /// Changes the declaration of a column.
    pub(crate) fn declare(
        &mut self,
        table: &Table,
        name: &str,
        change: impl FnOnce(&mut Declaration),
    ) -> Result<(), EngineError> {
        let index = table.schema.find(name);
        let column = &table.schema.columns()[index.map_err(|source| table.alter_error(source))?];
        let mut declaration = self.declarations.remove(&column.id).unwrap_or_default();
        change(&mut declaration);
        if declaration.condition(column.id).is_some() && column.data_type != DataType::Text {
            let got = column.data_type.to_string();
            return Err(constraint_error(&table.name, name, "a text column", got));
        }
        if !declaration.is_empty() {
            self.declarations.insert(column.id, declaration);
        }
        Ok(())
    }

    /// Changes a column's SQL type, collation and limits to those of `to`. Fails if the new limits are stricter.
    pub(crate) fn widen_declaration(
        &mut self,
        table: &Table,
        name: &str,
        to: &Declaration,
    ) -> Result<(), EngineError> {
        let refused = |source: EvolveError| table.alter_error(source);
        let have = table.declaration(table.schema.find(name).map_err(refused)?);
        if !to.admits_all_of(have.unwrap_or(&Declaration::default())) {
            let expected = "a type that holds every value of the old type";
            return Err(constraint_error(&table.name, name, expected, &to.sql_type));
        }
        self.declare(table, name, |declaration| {
            declaration.sql_type.clone_from(&to.sql_type);
            declaration.collation.clone_from(&to.collation);
            (declaration.chars_max, declaration.unpadded) = (to.chars_max, to.unpadded);
        })
    }

    /// The checks that enforce the declared limits.
    pub(crate) fn implied_checks(&self, table: &Table) -> Result<Vec<Check>, EngineError> {
        let mut checks = Vec::new();
        for (id, declaration) in &self.declarations {
            let position = column_of(table, *id, "a declared column")?;
            let check = |condition: Expr, text_limit| {
                let column = &table.schema.columns()[usize::from(position)].name;
                let def = CheckDef {
                    name: format!("{column} {}", declaration.sql_type),
                    expr: condition.encode(),
                };
                Check::resolve(table, &def).map(|check| Check {
                    is_implied: true,
                    text_limit,
                    ..check
                })
            };
            if let Some(Shape {
                element,
                dimensions,
            }) = declaration.vector_shape()
            {
                let arguments = [
                    Expr::Column(ColumnName::Id(*id)),
                    Expr::int(element as i64),
                    Expr::int(dimensions.unwrap_or(0).into()),
                ];
                checks.push(check(
                    Expr::Call(Function::IsVector, arguments.into()),
                    None,
                )?);
            }
            if let Some(condition) = declaration.condition(*id) {
                let limit = TextLimit {
                    position: position.into(),
                    chars_max: declaration.chars_max,
                    unpadded: declaration.unpadded,
                };
                checks.push(check(condition, Some(limit))?);
            }
        }
        Ok(checks)
    }
}
