//! Turns the records of a COPY into rows of its table.

use aurora_datum::{
    Coercion, Context, Datum, Error, Modifier, Result, Type, apply_modifier, decode_text,
};
use aurora_page::{DataType, Value};
use aurora_sql_binder::{DomainRule, bind_domain_rules};
use aurora_sql_catalog::{ColumnDefault, SqlColumn, SqlTable};
use aurora_sql_execute::stored_value;
use aurora_sql_plan::executor::{Evaluate, resolve_external};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::refuse;
use sqlparser::ast;

use super::faults;
use super::format::Record;
use crate::schema::Ddl;

/// Where the values of a column come from.
enum Source {
    Field(usize),
    /// A field for a column like `regclass`. It is read as the given column, and the expression looks up slot 0.
    Name(usize, Box<(SqlColumn, Expr)>),
    Default(Expr),
    Number,
}

pub(super) struct RowMaker<'a> {
    table: &'a SqlTable,
    context: &'a Context,
    is_binary: bool,
    /// Whether the executor writes the rows, one at a time. It then checks for nulls, after any triggers.
    pub needs_executor: bool,
    sources: Vec<Source>,
    domains: Vec<(usize, Expr)>,
    condition: Option<Expr>,
    /// The slots that its expressions need.
    pub slots: usize,
}

impl Ddl<'_> {
    /// `positions` has the column of each field.
    pub(super) fn row_maker<'t>(
        &'t self,
        table: &'t SqlTable,
        positions: &[usize],
        condition: Option<&ast::Expr>,
        is_binary: bool,
    ) -> Result<RowMaker<'t>> {
        let (mut sources, mut slots) = (Vec::new(), 0);
        for (position, column) in table.columns.iter().enumerate() {
            sources.push(
                match (
                    positions.iter().position(|listed| *listed == position),
                    &column.effective_default(),
                ) {
                    (Some(field), _) if column.names_objects() => {
                        slots = slots.max(1);
                        Source::Name(field, Box::new(name_lookup(column, is_binary)?))
                    }
                    (Some(field), _) => Source::Field(field),
                    (None, ColumnDefault::Auto { .. }) => Source::Number,
                    (None, ColumnDefault::None) => Source::Default(Expr::null(column.ty)),
                    (None, ColumnDefault::Value(value)) => {
                        Source::Default(Expr::constant(value.clone(), column.ty))
                    }
                    (None, ColumnDefault::Expression(text)) => {
                        let (expr, needed) = self.bound_default(text, column)?;
                        slots = needed.max(slots);
                        Source::Default(expr)
                    }
                },
            );
        }
        let domains = domain_tests(self, table, &sources, &mut slots)?;
        let condition = condition
            .map(|tree| self.copy_condition(tree, table, &sources))
            .transpose()?;
        let slots = condition.as_ref().map_or(slots, |of| of.1.max(slots));
        Ok(RowMaker {
            table,
            context: self.context,
            is_binary,
            needs_executor: table.needs_executor() || sources.iter().any(|of| matches!(of, Source::Default(expr) if expr.contains(&Expr::is_volatile_routine))),
            sources,
            domains,
            condition: condition.map(|of| of.0),
            slots,
        })
    }

    /// Binds the condition after WHERE. Returns it with the number of its slots.
    fn copy_condition(
        &self,
        tree: &ast::Expr,
        table: &SqlTable,
        sources: &[Source],
    ) -> Result<(Expr, usize)> {
        let (condition, slots) = self.bind_on_row(tree, table.name(), &table.columns, true)?;
        let is_computed_later = |slot: usize| match sources.get(slot) {
            None | Some(Source::Field(_) | Source::Name(..)) => false,
            Some(Source::Default(expr)) => {
                expr.is_volatile() || table.columns[slot].generation.is_some()
            }
            Some(_) => true,
        };
        let reads_one = condition
            .contains(&|part| matches!(part.kind, ExprKind::Slot(slot) if is_computed_later(slot)));
        refuse(&[(reads_one, "a condition of COPY on a generated value")])?;
        Ok((condition, slots))
    }
}

impl RowMaker<'_> {
    /// Whether a record passes WHERE. One that does not need not satisfy the constraints.
    #[inline]
    pub fn wants<'e>(&'e self, record: &Record, evaluate: &mut Evaluate<'_, 'e>) -> Result<bool> {
        let Some(condition) = &self.condition else {
            return Ok(true);
        };
        let values = self.preview(record, evaluate)?;
        Ok(matches!(evaluate(condition, &values)?, Datum::Bool(true)))
    }

    /// The values of a record's row, with null for those that cannot be computed twice.
    pub fn preview<'e>(
        &'e self,
        record: &Record,
        evaluate: &mut Evaluate<'_, 'e>,
    ) -> Result<Vec<Datum>> {
        let mut values = Vec::with_capacity(self.sources.len());
        for (source, column) in self.sources.iter().zip(&self.table.columns) {
            values.push(match source {
                Source::Field(field) => self.read_field(record.field(*field), column)?,
                Source::Name(field, of) => self.look_up(record.field(*field), of, evaluate)?,
                Source::Default(expr) if !expr.is_volatile() => evaluate(expr, &[])?,
                _ => Datum::Null,
            });
        }
        Ok(values)
    }

    #[inline]
    pub fn row<'e>(
        &'e self,
        record: &Record,
        evaluate: &mut Evaluate<'_, 'e>,
    ) -> Result<Vec<Value>> {
        let table = self.table;
        // One check of the encoding serves all fields.
        let text = (!self.is_binary)
            .then(|| decode_text(&record.bytes).ok())
            .flatten();
        let mut row = Vec::with_capacity(self.sources.len());
        for (position, source) in self.sources.iter().enumerate() {
            let column = &table.columns[position];
            row.push(match source {
                Source::Field(field) => {
                    let text = text.and_then(|text| record.field_in(text, *field));
                    match text.and_then(|text| plain_value(text, column, self.context)) {
                        Some(value) => value,
                        None => {
                            let datum = self.read_field(record.field(*field), column)?;
                            self.stored(position, &datum)?
                        }
                    }
                }
                Source::Default(expr) => self.stored(position, &evaluate(expr, &[])?)?,
                Source::Name(field, of) => {
                    let name = self.look_up(record.field(*field), of, evaluate)?;
                    self.stored(position, &name)?
                }
                Source::Number => Value::Null,
            });
        }
        for (position, test) in &self.domains {
            let value = match &self.sources[*position] {
                Source::Name(field, of) => self.look_up(record.field(*field), of, evaluate)?,
                _ => table.columns[*position].to_datum(row[*position].as_ref())?,
            };
            evaluate(test, &[value])?;
        }
        Ok(row)
    }

    #[inline]
    fn stored(&self, position: usize, datum: &Datum) -> Result<Value> {
        match datum {
            Datum::Null if self.needs_executor => Ok(Value::Null),
            _ => stored_value(self.table, position, datum),
        }
    }

    fn look_up<'e>(
        &self,
        field: Option<&[u8]>,
        (written, lookup): &'e (SqlColumn, Expr),
        evaluate: &mut Evaluate<'_, 'e>,
    ) -> Result<Datum> {
        evaluate(lookup, &[self.read_field(field, written)?])
    }

    fn read_field(&self, field: Option<&[u8]>, column: &SqlColumn) -> Result<Datum> {
        let value = match field {
            None => return Ok(Datum::Null),
            Some(bytes) if self.is_binary => Datum::from_binary(self.context, bytes, column.ty),
            Some(bytes) => {
                decode_text(bytes).and_then(|text| Datum::parse(self.context, text, column.ty))
            }
        };
        let value =
            value.and_then(|value| apply_modifier(value, column.modifier, Coercion::Assignment));
        value.map_err(|error| {
            let text = field
                .filter(|_| !self.is_binary)
                .and_then(|bytes| decode_text(bytes).ok());
            faults::in_field(error, &column.name, text)
        })
    }
}

/// See [`Source::Name`]. The binary form has OIDs in place of names.
fn name_lookup(column: &SqlColumn, is_binary: bool) -> Result<(SqlColumn, Expr)> {
    let ty = column
        .ty
        .with_scalar(if is_binary { Type::Oid } else { Type::Text });
    let lookup = resolve_external(column.ty.name(), &[ty])
        .ok_or_else(|| Error::unsupported(format!("input of type {}", column.ty)))??;
    let call = ExprKind::Call(lookup.function, vec![Expr::slot(0, ty)]);
    Ok((
        SqlColumn {
            ty,
            ..column.clone()
        },
        Expr::new(call, column.ty),
    ))
}

/// The columns whose domains have constraints, each with an expression that fails if slot 0 violates one.
fn domain_tests(
    ddl: &Ddl<'_>,
    table: &SqlTable,
    sources: &[Source],
    slots: &mut usize,
) -> Result<Vec<(usize, Expr)>> {
    let mut tests = Vec::new();
    for (position, column) in table.columns.iter().enumerate() {
        if column.declared().0.is_constrained()
            && !matches!(sources[position], Source::Number)
            && column.generation.is_none()
        {
            *slots += 1;
            tests.push((
                position,
                DomainRule::guard(
                    ddl.binding(|names| bind_domain_rules(names, column, 0, slots))?,
                    Expr::boolean(true),
                )?,
            ));
        }
    }
    Ok(tests)
}

/// Padding is often most of a value, so it is removed a word at a time.
fn without_padding(mut text: &str) -> &str {
    while let Some(rest) = text.strip_suffix("        ") {
        text = rest;
    }
    text.trim_end_matches(' ')
}

/// The stored value of a field, if its column takes that without rounding or padding. Any other field, and any error, is
/// left to the general path.
#[inline]
fn plain_value(text: &str, column: &SqlColumn, context: &Context) -> Option<Value> {
    let is_exact = match (column.ty, column.stored, column.modifier) {
        (Type::Text | Type::Varchar, DataType::Text, modifier) => {
            let fits = !matches!(modifier, Modifier::Length(most) if text.len() > most as usize);
            return fits.then(|| Value::Text(text.to_owned()));
        }
        (Type::Char, DataType::Text, Modifier::Length(most)) => {
            // It is stored without its padding.
            let fits = text.len() <= most as usize;
            return fits.then(|| Value::Text(without_padding(text).to_owned()));
        }
        (Type::Timestamp | Type::TimestampTz, _, Modifier::None) => column.is_native(),
        (Type::Numeric, DataType::Decimal { precision, scale }, modifier) => {
            let (precision, scale) = (precision.into(), scale.into());
            modifier == Modifier::Numeric { precision, scale }
        }
        (Type::Bool | Type::Uuid | Type::Enum(_), ..) => true,
        (ty, ..) => matches!(ty, Type::Int2 | Type::Int4 | Type::Int8 | Type::Date),
    };
    let datum = is_exact.then(|| Datum::parse(context, text, column.ty))?;
    aurora_sql_catalog::key_value(column.stored, &datum.ok()?)
}
