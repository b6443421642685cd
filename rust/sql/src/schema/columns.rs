//! Column definitions.

use aurora_datum::{Error, Modifier, Result, SqlState, Type};
use sqlparser::ast::{self, ColumnOption, GeneratedAs, SequenceOptions};

use super::constraints::Constraint;
use super::{Ddl, reject};
use crate::catalog::{ColumnDefault, SqlColumn};
use crate::error::fail;
use crate::syntax::{name_of, refuse};

/// What the definition of a column says.
pub(super) struct NewColumn<'t> {
    pub column: SqlColumn,
    pub constraints: Vec<Constraint<'t>>,
    /// The first number of an identity column.
    pub start: i64,
}

impl Ddl<'_> {
    pub(super) fn new_column<'t>(&self, def: &'t ast::ColumnDef) -> Result<NewColumn<'t>> {
        let serial = serial_type(&def.data_type);
        let (ty, modifier) = serial.map_or_else(
            || self.type_of(&def.data_type),
            |ty| Ok((ty, Modifier::None)),
        )?;
        let mut column = SqlColumn::new(self.new_name(&def.name)?, ty, modifier)?;
        let (mut constraints, mut start) = (Vec::new(), 1);
        // A serial type counts as NOT NULL and as a default.
        let mut nullable = Vec::from_iter(serial.map(|_| false));
        let mut defaults = Vec::from_iter(serial.map(|_| ColumnDefault::Auto { always: false }));
        for ast::ColumnOptionDef { name, option } in &def.options {
            match option {
                ColumnOption::Null => nullable.push(true),
                ColumnOption::NotNull => nullable.push(false),
                ColumnOption::Default(expr) => defaults.push(self.default(expr, &column)?),
                ColumnOption::Generated {
                    generated_as,
                    sequence_options,
                    generation_expr,
                    ..
                } => {
                    refuse(&[(generation_expr.is_some(), "a generated column")])?;
                    start =
                        identity_start(&column, sequence_options.as_deref().unwrap_or_default())?;
                    nullable.push(false);
                    defaults.push(ColumnDefault::Auto {
                        always: *generated_as == GeneratedAs::Always,
                    });
                }
                ColumnOption::Collation(collation) => check_collation(collation, ty)?,
                option => match Constraint::of_column(&def.name, name.as_ref(), option)? {
                    Some(constraint) => constraints.push(constraint),
                    None => reject(&[(true, &option.to_string())])?,
                },
            }
        }
        let conflict = |what: &str| {
            fail(
                SqlState::SYNTAX_ERROR,
                format!("column \"{}\" has {what}; keep one", column.name),
            )
        };
        if nullable.contains(&true) && nullable.contains(&false) {
            return conflict("both NULL and NOT NULL");
        }
        if defaults.len() > 1 {
            return conflict("more than one default");
        }
        column.nullable = !nullable.contains(&false);
        column.default = defaults.pop().unwrap_or(ColumnDefault::None);
        Ok(NewColumn {
            column,
            constraints,
            start,
        })
    }
}

pub(super) fn is_identity(def: &ast::ColumnDef) -> bool {
    def.options
        .iter()
        .any(|of| matches!(of.option, ColumnOption::Generated { .. }))
}

fn serial_type(data_type: &ast::DataType) -> Option<Type> {
    let ast::DataType::Custom(ast::ObjectName(name), arguments) = data_type else {
        return None;
    };
    let ([name], []) = (&name[..], &arguments[..]) else {
        return None;
    };
    match name_of(name.as_ident()?).as_str() {
        "smallserial" | "serial2" => Some(Type::Int2),
        "serial" | "serial4" => Some(Type::Int4),
        "bigserial" | "serial8" => Some(Type::Int8),
        _ => None,
    }
}

/// All text has the collation "C".
fn check_collation(collation: &ast::ObjectName, ty: Type) -> Result<()> {
    if !matches!(
        ty.element().unwrap_or(ty),
        Type::Text | Type::Varchar | Type::Char
    ) {
        return fail(
            SqlState::DATATYPE_MISMATCH,
            format!("type {ty} has no collations"),
        );
    }
    let name = collation
        .0
        .last()
        .and_then(ast::ObjectNamePart::as_ident)
        .map(name_of);
    refuse(&[(name.as_deref() != Some("default"), "COLLATE on a column")])
}

/// The first number of an identity column. All other options must have their default values.
pub(super) fn identity_start(column: &SqlColumn, options: &[SequenceOptions]) -> Result<i64> {
    let invalid = |message: String| fail(SqlState::INVALID_PARAMETER_VALUE, message);
    let Some((_, last)) = column.stored.int_range() else {
        return invalid("an identity column must have type smallint, integer or bigint".to_owned());
    };
    let number = |expr: &ast::Expr| expr.to_string().parse::<i64>().ok();
    let mut start = 1;
    for option in options {
        let is_default = match option {
            SequenceOptions::StartWith(value, _) => {
                match number(value).filter(|value| (1..=last).contains(value)) {
                    Some(value) => start = value,
                    None => {
                        return invalid(format!(
                            "START WITH must be between 1 and {last}, got {value}"
                        ));
                    }
                }
                true
            }
            SequenceOptions::IncrementBy(value, _)
            | SequenceOptions::Cache(value)
            | SequenceOptions::MinValue(Some(value)) => number(value) == Some(1),
            SequenceOptions::MaxValue(Some(value)) => number(value) == Some(last),
            SequenceOptions::MinValue(None) | SequenceOptions::MaxValue(None) => true,
            other => other.to_string().trim() == "NO CYCLE",
        };
        if !is_default {
            return Err(Error::unsupported(format!(
                "{} on an identity column",
                option.to_string().trim()
            )));
        }
    }
    Ok(start)
}
