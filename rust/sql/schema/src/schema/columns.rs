//! Column definitions.

use aurora_datum::{Modifier, Result, SqlState, Type};
use aurora_sql_catalog::{ColumnDefault, Sequence, SqlColumn};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::{name_of, parse_sequence_options};
use sqlparser::ast::{self, ColumnOption, GeneratedAs, SequenceOptions};

use super::constraints::Constraint;
use super::keys::is_virtual;
use super::{Ddl, reject};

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
                // The caller binds the expression, once it knows all columns.
                ColumnOption::Generated {
                    generation_expr: Some(_),
                    generated_as,
                    ..
                } => {
                    reject(&[(
                        *generated_as != GeneratedAs::ExpStored,
                        "AS without GENERATED ALWAYS",
                    )])?;
                    column.is_virtual = is_virtual(def);
                    defaults.push(ColumnDefault::None);
                }
                ColumnOption::Generated {
                    generated_as,
                    sequence_options,
                    ..
                } => {
                    start =
                        identity_start(&column, sequence_options.as_deref().unwrap_or_default())?;
                    nullable.push(false);
                    defaults.push(ColumnDefault::Auto {
                        always: *generated_as == GeneratedAs::Always,
                    });
                }
                ColumnOption::Collation(collation) => {
                    column.collation = self.column_collation(collation, ty.base())?
                }
                option => match Constraint::of_column(&def.name, name.as_ref(), option)? {
                    Some(constraint) => constraints.push(constraint),
                    None => reject(&[(true, &option.to_string())])?,
                },
            }
        }
        let conflict =
            |what: &str| syntax_error(format!("column \"{}\" has {what}; keep one", column.name));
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
    def.options.iter().any(|of| {
        matches!(
            of.option,
            ColumnOption::Generated {
                generation_expr: None,
                ..
            }
        )
    })
}

pub(super) fn serial_type(data_type: &ast::DataType) -> Option<Type> {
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

/// The sequence of an identity column.
pub(super) fn identity_sequence(ty: Type, options: &[SequenceOptions]) -> Result<Sequence> {
    if !ty.is_integer() {
        return fail(
            SqlState::INVALID_PARAMETER_VALUE,
            "an identity column must have type smallint, integer or bigint",
        );
    }
    let numbers = options
        .iter()
        .filter(|of| aurora_sql_syntax::sequence_name(of).is_none());
    let written: Vec<String> = numbers.map(ToString::to_string).collect();
    let options = parse_sequence_options(&format!("AS {} {}", ty.name(), written.join(" ")))?;
    reject(&[(options.owner.is_some(), "OWNED BY on an identity column")])?;
    Sequence::with(None, &options)
}

/// The first number of an identity column that uses the table's counter.
pub(super) fn identity_start(column: &SqlColumn, options: &[SequenceOptions]) -> Result<i64> {
    identity_sequence(column.ty, options).map(|sequence| sequence.start)
}
