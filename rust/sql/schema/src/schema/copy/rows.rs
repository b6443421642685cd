//! Turns the records of a COPY into rows of its table.

use aurora_datum::{
    Coercion, Context, Datum, Error, Modifier, Result, SqlState, Type, apply_modifier, decode_text,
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
use super::format::{BAD_FORMAT, Record};
use super::options::Options;
use super::skipped::{BadField, blames_value};
use crate::schema::Ddl;

/// Where the values of a column come from.
enum Source {
    Field(usize),
    /// A field for a column like `regclass`. It is read as the given column, and the expression looks up slot 0.
    Name(usize, Box<(SqlColumn, Expr)>),
    Default(Expr),
    Number,
}

/// Where the value comes from if a field asks for its column's default.
enum Fallback {
    Source(Source),
    /// The column has no default.
    None,
    /// The user may not use the column's sequence. It has the error's text.
    Forbidden(String),
}

pub(super) struct RowMaker<'a> {
    table: &'a SqlTable,
    context: &'a Context,
    is_binary: bool,
    /// Whether the executor writes the rows, one at a time. It then checks for nulls, after any triggers.
    pub needs_executor: bool,
    sources: Vec<Source>,
    /// For each field, its column. With a default marker, each has a fallback too.
    positions: &'a [usize],
    fallbacks: Vec<Fallback>,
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
        positions: &'t [usize],
        condition: Option<&ast::Expr>,
        options: &Options,
    ) -> Result<RowMaker<'t>> {
        let (mut sources, mut slots) = (Vec::new(), 0);
        for (position, column) in table.columns.iter().enumerate() {
            sources.push(
                match positions.iter().position(|listed| *listed == position) {
                    Some(field) if column.names_objects() => {
                        slots = slots.max(1);
                        Source::Name(field, Box::new(name_lookup(column, options.is_binary)?))
                    }
                    Some(field) => Source::Field(field),
                    None => (self.default_source(column, &mut slots)?)
                        .unwrap_or_else(|| Source::Default(Expr::null(column.ty))),
                },
            );
        }
        let mut fallbacks = Vec::new();
        for position in positions
            .iter()
            .filter(|_| options.format.default.is_some())
        {
            fallbacks.push(self.fallback(table, *position, &mut slots)?);
        }
        let domains = domain_tests(self, table, &sources, &mut slots)?;
        let mut maker = RowMaker {
            table,
            context: self.context,
            is_binary: options.is_binary,
            needs_executor: false,
            sources,
            positions,
            fallbacks,
            domains,
            condition: None,
            slots,
        };
        let calls_routine = |of: &Source| matches!(of, Source::Default(expr) if expr.contains(&Expr::is_volatile_routine));
        let needs_executor =
            table.needs_executor() || maker.all_sources().any(|(_, of)| calls_routine(of));
        maker.needs_executor = needs_executor;
        if let Some(tree) = condition {
            let (condition, slots) = self.copy_condition(tree, &maker)?;
            (maker.condition, maker.slots) = (Some(condition), slots.max(maker.slots));
        }
        Ok(maker)
    }

    /// `None` if the column has no default. It raises `slots` to the number that the default needs.
    fn default_source(&self, column: &SqlColumn, slots: &mut usize) -> Result<Option<Source>> {
        Ok(Some(match column.effective_default() {
            ColumnDefault::None => return Ok(None),
            ColumnDefault::Auto { .. } => Source::Number,
            ColumnDefault::Value(value) => Source::Default(Expr::constant(value, column.ty)),
            ColumnDefault::Expression(text) => {
                let (expr, needed) = self.bound_default(&text, column)?;
                *slots = needed.max(*slots);
                Source::Default(expr)
            }
        }))
    }

    fn fallback(&self, table: &SqlTable, position: usize, slots: &mut usize) -> Result<Fallback> {
        Ok(
            match self.default_source(&table.columns[position], slots)? {
                None => Fallback::None,
                Some(Source::Number) => match self.require_numbers(table) {
                    Err(error) if error.state() == SqlState::INSUFFICIENT_PRIVILEGE => {
                        Fallback::Forbidden(error.message().to_owned())
                    }
                    allowed => allowed.map(|()| Fallback::Source(Source::Number))?,
                },
                Some(source) => Fallback::Source(source),
            },
        )
    }

    /// Binds the condition after WHERE. Returns it with the number of its slots.
    fn copy_condition(&self, tree: &ast::Expr, maker: &RowMaker<'_>) -> Result<(Expr, usize)> {
        let table = maker.table;
        let (condition, slots) = self.bind_on_row(tree, table.name(), &table.columns, true)?;
        let is_computed_later = |position: usize, source: &Source| match source {
            Source::Field(_) | Source::Name(..) => false,
            Source::Default(expr) => {
                expr.is_volatile() || table.columns[position].generation.is_some()
            }
            Source::Number => true,
        };
        let read = condition.slots();
        let reads_one = (maker.all_sources())
            .any(|(at, source)| read.contains(&at) && is_computed_later(at, source));
        refuse(&[(reads_one, "a condition of COPY on a generated value")])?;
        Ok((condition, slots))
    }
}

impl RowMaker<'_> {
    /// Each source that a column may have, with the column's position.
    fn all_sources(&self) -> impl Iterator<Item = (usize, &Source)> {
        let fallbacks = self.positions.iter().zip(&self.fallbacks);
        let fallbacks = fallbacks.filter_map(|(position, fallback)| match fallback {
            Fallback::Source(source) => Some((*position, source)),
            _ => None,
        });
        self.sources.iter().enumerate().chain(fallbacks)
    }

    /// Where a record's value for a column comes from.
    #[inline]
    fn source(&self, record: &Record, position: usize) -> Result<&Source> {
        let mut fields = record.defaults.iter();
        match fields.find(|field| self.positions[**field] == position) {
            None => Ok(&self.sources[position]),
            Some(field) => self.fallback(*field),
        }
    }

    /// Whether a record leaves the auto-increment column to the counter. A null in its field does not.
    #[inline]
    pub fn takes_number(&self, record: &Record) -> bool {
        let auto = self.table.table().auto;
        auto.is_some_and(|at| matches!(self.source(record, at.into()), Ok(Source::Number)))
    }

    fn fallback(&self, field: usize) -> Result<&Source> {
        match &self.fallbacks[field] {
            Fallback::Source(source) => Ok(source),
            Fallback::Forbidden(message) => {
                Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message))
            }
            Fallback::None => {
                let name = &self.table.columns[self.positions[field]].name;
                Err(
                    Error::new(BAD_FORMAT, "unexpected default marker in COPY data")
                        .with_detail(format!("Column \"{name}\" has no default value.")),
                )
            }
        }
    }

    /// The first field of a text record that is no value of its column's type or domain. The record may lack fields.
    pub fn bad_field<'e: 'r, 'r>(
        &'e self,
        record: &'r Record,
        evaluate: &mut Evaluate<'_, 'e>,
    ) -> Result<Option<BadField<'r>>> {
        for (field, position) in (0..record.fields.len()).zip(self.positions) {
            let (bytes, column) = (record.field(field), &self.table.columns[*position]);
            let value = match self.source(record, *position)? {
                Source::Field(_) => self.read_field(bytes, column),
                Source::Name(_, of) => self.look_up(bytes, of, evaluate),
                Source::Default(_) | Source::Number => continue,
            };
            let is_bad = match (value, self.domains.iter().find(|of| of.0 == *position)) {
                (Err(error), _) if blames_value(&error) => true,
                (Err(error), _) => return Err(error),
                (Ok(_), None) => false,
                (Ok(value), Some((_, test))) => match evaluate(test, &[value]) {
                    Err(error) if error.state().0.starts_with("23") => true,
                    tested => tested.map(|_| false)?,
                },
            };
            if is_bad {
                let (column, text) = (&column.name, bytes.map(decode_text).transpose()?);
                return Ok(Some(BadField { column, text }));
            }
        }
        Ok(None)
    }

    /// Computes the defaults of the columns without a field, as PostgreSQL does for a row that it skips. So that row
    /// uses up its numbers. Returns whether one of the table's own counter is among them, which the caller must take.
    pub fn spend_defaults<'e>(&'e self, evaluate: &mut Evaluate<'_, 'e>) -> Result<bool> {
        let mut takes_number = false;
        for (source, column) in self.sources.iter().zip(&self.table.columns) {
            match source {
                Source::Default(expr) if expr.is_volatile() => drop(evaluate(expr, &[])?),
                Source::Number => takes_number = !column.hidden,
                _ => {}
            }
        }
        Ok(takes_number)
    }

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
        for (position, column) in self.table.columns.iter().enumerate() {
            values.push(match self.source(record, position)? {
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
        for (position, column) in table.columns.iter().enumerate() {
            row.push(match self.source(record, position)? {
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
            let value = match self.source(record, *position)? {
                Source::Number => continue,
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

/// The stored form of a value's text, as an assignment to a column makes it. The column must not name objects.
#[inline]
pub fn value_of_text(text: &str, column: &SqlColumn, context: &Context) -> Result<Value> {
    if let Some(value) = plain_value(text, column, context) {
        return Ok(value);
    }
    Datum::parse(context, text, column.ty)
        .and_then(|value| apply_modifier(value, column.modifier, Coercion::Assignment))
        .and_then(|value| column.to_value(&value))
        .map_err(|error| faults::in_field(error, &column.name, Some(text)))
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
