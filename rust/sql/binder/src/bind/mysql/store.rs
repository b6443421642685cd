//! The conversion of a value that is stored in a column, and the values that a column gets without one.

use aurora_datum::mysql_dates::ZERO_DATETIME;
use aurora_datum::{Datum, Result, SqlMode, Type};
use aurora_sql_catalog::mysql::{Charset, MySqlType};
use aurora_sql_catalog::{ColumnDefault, SqlColumn};
use aurora_sql_plan::collation::labels_function;
use aurora_sql_plan::{Expr, ExprKind, Shape};
use aurora_sql_syntax::{Dialect, mysql};

use super::compare::keys_of;
use super::convert::{
    apply, bit_string, call, cast, converted, converted_to, in_charset, is_read_as_number, number,
    rounded, set_bits, whole_number,
};
use super::types::{Class, SET, bit_number, integer, is_binary, is_bit, shape_of};
use crate::bind::Binder;
use crate::bind::expr::coerce::{folded, modified};
use crate::bind::expr::literal::text_constant;
use crate::bind::scope::Clause;

fn float(value: f64) -> Expr {
    Expr::constant(Datum::Float8(value), Type::Float8)
}

fn stored_number(value: Expr, ty: &MySqlType, column: &SqlColumn) -> Result<Expr> {
    let name = text_constant(&column.name);
    let value = match ty {
        MySqlType::Bit(_) if is_read_as_number(&value) || value.shape.is_bits => {
            converted(value, Class::Bytes)?
        }
        MySqlType::Bit(_) if Class::of(&value).is_temporal() => {
            converted(converted(value, Class::Text)?, Class::Bytes)?
        }
        MySqlType::Year if Class::of(&value).is_temporal() => call("year", [value])?,
        _ if is_read_as_number(&value) => value,
        _ if ty.int_range().is_some() => whole_number(value)?,
        _ => number(value)?,
    };
    let within = |value, name, mut greatest: f64| {
        let fixed = column.digits().fixed;
        if let Some((precision, scale)) = fixed {
            greatest = greatest
                .min(10_f64.powi((precision - scale).into()) - 1.0 / 10_f64.powi(scale.into()));
        }
        let least = if ty.is_unsigned() { 0.0 } else { -greatest };
        let mut arguments = vec![value, name, float(least), float(greatest)];
        arguments.extend(fixed.map(|(_, scale)| integer(scale)));
        call("_store_float", arguments)
    };
    match (ty, ty.int_range()) {
        (MySqlType::Bit(bits), _) => call("_store_bits", [value, name, integer(*bits)]),
        (MySqlType::Year, _) => call("_store_year", [value, name]),
        (MySqlType::Float { .. }, _) => within(value, name, f32::MAX.into()),
        (MySqlType::Double { .. }, _) => within(value, name, f64::MAX),
        (MySqlType::Decimal { .. }, _)
            if !column.is_native() && column.modifier == aurora_datum::Modifier::None =>
        {
            converted(rounded(value)?, Class::Decimal)
        }
        (
            MySqlType::Decimal {
                precision,
                scale,
                unsigned,
            },
            _,
        ) => call(
            "_store_decimal",
            [
                value,
                name,
                integer(*precision),
                integer(*scale),
                Expr::boolean(*unsigned),
            ],
        ),
        _ if column.ty == Type::Numeric => call("_store_unsigned", [value, name]),
        (_, range) => {
            let (least, greatest) = range.filter(|_| column.ty != Type::Bool).unwrap_or((0, 1));
            let [least, greatest] =
                [least, greatest].map(|end| integer(i64::try_from(end).unwrap_or(i64::MAX)));
            call("_store_integer", [value, name, least, greatest])
        }
    }
}

/// MySQL converts a string before it looks for its label. So a character that the column lacks finds a question mark.
fn for_labels(value: Expr, labels: &[String], column: &SqlColumn) -> Result<Expr> {
    let charset = column.collation().charset();
    let is_converted = match is_binary(&value) {
        true => {
            charset == Charset::Latin1
                && matches!(Class::of(&value), Class::Text | Class::Bytes)
                && !value.shape.is_bits
        }
        false => Class::of(&value) == Class::Text && labels.iter().any(|label| label.contains('?')),
    };
    match is_converted {
        true => in_charset(value, charset, ""),
        false => Ok(value),
    }
}

/// The position of an `ENUM`'s label, or the bits of a `SET`.
pub fn label_number(value: Expr) -> Result<Expr> {
    match value.shape.labels {
        Some(labels) if labels.name.as_str() == SET => set_bits(value, labels),
        _ => number(value),
    }
}

fn stored_label(value: Expr, labels: &[String], column: &SqlColumn) -> Result<Expr> {
    let value = for_labels(value, labels, column)?;
    let labels = labels.iter().map(|label| text_constant(label));
    let position = match Class::of(&value).is_number() {
        true => integer(0),
        false => {
            let text = call("rtrim", [value.clone()])?.with_shape(Shape {
                labels: None,
                ..shape_of(column)
            });
            call(
                "_field",
                keys_of(
                    &std::iter::once(text)
                        .chain(labels.clone())
                        .collect::<Vec<_>>(),
                )?,
            )?
        }
    };
    let arguments = [value, text_constant(&column.name), position]
        .into_iter()
        .chain(labels);
    call("_store_enum", arguments.collect::<Vec<_>>())
}

fn stored_set(value: Expr, labels: &[String], column: &SqlColumn) -> Result<Expr> {
    let mut value = for_labels(value, labels, column)?;
    let with_labels = |first: [Expr; 2]| {
        Vec::from_iter(
            first
                .into_iter()
                .chain(labels.iter().map(|label| text_constant(label))),
        )
    };
    if let (Some(order), Class::Text) = (column.collation().order(), Class::of(&value)) {
        let arguments = with_labels([converted(value, Class::Text)?, Expr::of_order(order)]);
        value = apply(labels_function(), arguments, Type::Text);
    }
    call(
        "_store_set",
        with_labels([value, text_constant(&column.name)]),
    )
}

/// A column's value as `ALTER TABLE` hands it to a column of another type. That is not always as an assignment would.
pub fn copied(value: Expr, to: &SqlColumn) -> Result<Expr> {
    let class = Class::of(&value);
    match to.mysql_type() {
        ty if class == Class::Json
            && !matches!(ty, MySqlType::Json | MySqlType::Decimal { .. }) =>
        {
            copied(call("concat", [value])?, to)
        }
        MySqlType::Set(_) | MySqlType::Enum(_) if class.is_temporal() => {
            converted(value, Class::Text)
        }
        MySqlType::Set(_) if class == Class::Bytes && to.collation().order().is_some() => {
            call("_widen", [value])
        }
        MySqlType::Bit(_) if matches!(class, Class::Double | Class::Decimal) => {
            call("_signed", [value])
        }
        MySqlType::Date
        | MySqlType::DateTime(_)
        | MySqlType::Timestamp(_)
        | MySqlType::Set(_)
        | MySqlType::Enum(_)
        | MySqlType::Json
            if class.is_number() && !is_bit(&value) =>
        {
            converted(value, Class::Text)
        }
        MySqlType::Year if class.is_temporal() => whole_number(value),
        MySqlType::Bit(_) if is_read_as_number(&value) => {
            call("_store_unsigned", [value, text_constant(&to.name)])
        }
        _ => Ok(value),
    }
}

/// The most characters and the most bytes of a column's text.
fn text_limits(column: &SqlColumn) -> [Expr; 2] {
    let ty = column.mysql_type();
    let (length, any) = (integer(ty.length().unwrap_or(u32::MAX)), integer(u32::MAX));
    match ty.is_lob() && column.collation().charset().char_bytes_max() > 1 {
        true => [any, length],
        false => [length, any],
    }
}

/// `ALTER TABLE` cuts a string, and does not convert it, if its kind, its collation and the size of its length stay.
pub fn cut(value: Expr, from: &SqlColumn, to: &SqlColumn) -> Result<Expr> {
    use MySqlType::{Binary, Char, Text, Varbinary, Varchar};
    let (old, new) = (from.mysql_type(), to.mysql_type());
    if from.collation() != to.collation() || old.length() <= new.length() {
        return Ok(value);
    }
    let (name, char_bytes) = (
        text_constant(&to.name),
        to.collation().charset().char_bytes_max(),
    );
    let is_short = |length: u32, bytes: u32| length.saturating_mul(bytes) <= u32::from(u8::MAX);
    let text = |value: Expr| {
        let ([chars, bytes], is_lob) = (text_limits(to), Expr::boolean(new.is_lob()));
        call("_cut_text", [value, name.clone(), chars, bytes, is_lob])
    };
    let bytes =
        |value: Expr, length: u32| call("_cut_bytes", [value, name.clone(), integer(length)]);
    match (&old, &new) {
        (Char(_), Char(_)) => text(call("rtrim", [value])?),
        (Text(_), Text(_)) => text(value),
        (Varchar(old), Varchar(new))
            if is_short(*old, char_bytes) == is_short(*new, char_bytes) =>
        {
            text(value)
        }
        (Binary(_), Binary(new)) => bytes(value, *new),
        (Varbinary(old), Varbinary(new)) if is_short(*old, 1) == is_short(*new, 1) => {
            bytes(value, *new)
        }
        _ => Ok(value),
    }
}

/// What MySQL stores in place of a null that it forgives.
fn zero(column: &SqlColumn) -> Expr {
    match column.mysql_type() {
        MySqlType::Json => text_constant("null"),
        MySqlType::Enum(_) => integer(1),
        ty if ty.length().is_some() => text_constant(""),
        _ => integer(0),
    }
}

impl Binder<'_> {
    pub(in crate::bind) fn mysql_store(&mut self, value: Expr, column: &SqlColumn) -> Result<Expr> {
        // A `TEXT` or a `BLOB` gets the bytes of a `BIT`, and the other types get its number.
        let value = match is_bit(&value) && column.mysql_type().is_lob() {
            true => bit_string(value)?,
            false => bit_number(value),
        };
        let (ty, class, name) = (
            column.mysql_type(),
            Class::of(&value),
            text_constant(&column.name),
        );
        let digits = integer(ty.fraction_digits().unwrap_or(0));
        let keeps_zero = Expr::boolean(column.mysql_generated().is_some() && class.is_temporal());
        let truncates = Expr::boolean(self.has_mode(SqlMode::TIME_TRUNCATE_FRACTIONAL));
        let moment = |value| {
            if class == Class::Time {
                converted(value, Class::DateTime)
            } else {
                Ok(value)
            }
        };
        let stored = match &ty {
            _ if class == Class::Null => return Ok(Expr::null(column.ty)),
            MySqlType::Enum(labels) => self.sharing(value, |_, value| {
                stored_label(value.clone(), labels, column)
            })?,
            MySqlType::Char(_) | MySqlType::Varchar(_) | MySqlType::Text(_) => {
                let charset = column.collation().charset();
                let value = if charset == Charset::Latin1 && is_binary(&value) {
                    in_charset(value, charset, "")?
                } else if class == Class::Bytes {
                    value
                } else {
                    // A quotient is stored with all its digits.
                    let shape = Shape {
                        is_unrounded: false,
                        ..value.shape
                    };
                    converted(value.with_shape(shape), Class::Text)?
                };
                let [chars, bytes] = text_limits(column);
                in_charset(
                    call("_store_text", [value, name, chars, bytes])?,
                    charset,
                    &column.name,
                )?
            }
            MySqlType::Binary(_) | MySqlType::Varbinary(_) | MySqlType::Blob(_) => {
                let is_padded = Expr::boolean(matches!(ty, MySqlType::Binary(_)));
                call(
                    "_store_bytes",
                    [
                        value,
                        name,
                        integer(ty.length().unwrap_or(u32::MAX)),
                        is_padded,
                    ],
                )?
            }
            MySqlType::Set(labels) => stored_set(value, labels, column)?,
            MySqlType::Date => call(
                "_store_date",
                [moment(value)?, name, digits, truncates, keeps_zero],
            )?,
            MySqlType::Time(_) => call("_store_time", [value, name, digits, truncates])?,
            MySqlType::DateTime(_) => call(
                "_store_datetime",
                [moment(value)?, name, digits, truncates, keeps_zero],
            )?,
            MySqlType::Timestamp(_) => {
                let local = call(
                    "_store_local",
                    [moment(value)?, name.clone(), digits, truncates],
                )?;
                call("_store_instant", [local, name])?
            }
            MySqlType::Json if class == Class::Json => converted(value, Class::Json)?,
            MySqlType::Json if class == Class::Bytes => converted_to(value, Type::Jsonb)?,
            // Unlike MySQL's type, PostgreSQL's `json` keeps the text as it was written.
            MySqlType::Json if column.ty == Type::Json && class == Class::Text => {
                self.sharing(value, |_, value| {
                    let is_null = call("_store_json", [value.clone(), name])?.tested_for_null();
                    let written = cast(value.clone(), Type::Json);
                    let arms = vec![is_null, Expr::null(Type::Json), written];
                    Ok(Expr::case(arms, Type::Json))
                })?
            }
            MySqlType::Json => call("_store_json", [value, name])?,
            _ => stored_number(value, &ty, column)?,
        };
        Ok(match (stored.ty, column.ty) {
            // Its range has been checked.
            (Type::Int8, Type::Int2 | Type::Int4) => Expr {
                ty: column.ty,
                ..stored
            },
            // MySQL's `decimal` lacks this precision or scale.
            (Type::Numeric, Type::Numeric)
                if !column.is_native()
                    && ![aurora_datum::Modifier::None, ty.sql_type().1]
                        .contains(&column.modifier) =>
            {
                modified(stored, column.modifier, aurora_datum::Coercion::Assignment)
            }
            (Type::Text, Type::Char) => {
                let padded = ExprKind::Modify(
                    Box::new(cast(stored, Type::Char)),
                    column.modifier,
                    aurora_datum::Coercion::Assignment,
                );
                folded(padded, Type::Char)
            }
            // A type of PostgreSQL that MySQL sees as text, such as `bit(2)` or `varchar(2)[]`.
            (Type::Text, _) if !column.is_native() => modified(
                cast(stored, column.ty),
                column.modifier,
                aurora_datum::Coercion::Assignment,
            ),
            _ => cast(stored, column.ty),
        })
    }

    /// Binds a stored default, if it is in MySQL's dialect.
    pub(in crate::bind) fn wrapped_default(
        &mut self,
        stored: &str,
        column: &SqlColumn,
    ) -> Result<Option<Expr>> {
        let Some(text) = mysql::unwrapped_default(stored) else {
            return Ok(None);
        };
        let tree = mysql::parse_expr(&text)?;
        let dialect = std::mem::replace(&mut self.dialect, Dialect::MySql);
        let value = self
            .expr_in(Clause::Default, &tree)
            .and_then(|value| self.mysql_store(value, column));
        self.dialect = dialect;
        value.map(Some)
    }

    /// Gives the zero of a column's type with a warning, or fails with this number.
    fn zero_instead(&mut self, column: &SqlColumn, number: u16, message: &str) -> Result<Expr> {
        let value = match column.mysql_type() {
            // No mode rejects these two here.
            MySqlType::Date | MySqlType::DateTime(_) | MySqlType::Timestamp(_) => cast(
                Expr::constant(Datum::Timestamp(ZERO_DATETIME), Type::Timestamp),
                column.ty,
            ),
            MySqlType::Enum(_) if column.mysql.is_some() => text_constant(""),
            _ => self.mysql_store(zero(column), column)?,
        };
        let function = aurora_datum::mysql_function("_instead")
            .unwrap_or_else(|| unreachable!("it is declared"));
        Ok(Expr::call(
            function,
            vec![value, integer(number), text_constant(message)],
            column.ty,
        ))
    }

    /// The default of a column; `None` for the next number of the auto-increment column.
    pub(super) fn mysql_default(&mut self, column: &SqlColumn) -> Result<Option<Expr>> {
        let is_optional = column.nullable || column.generation.is_some();
        Ok(Some(match (&column.default, is_optional) {
            (ColumnDefault::None, false) if matches!(column.mysql_type(), MySqlType::Enum(_)) => {
                self.mysql_store(zero(column), column)?
            }
            (ColumnDefault::None, false) => self.zero_instead(
                column,
                1364,
                &format!("Field '{}' doesn't have a default value", column.name),
            )?,
            _ => return self.default_of(column),
        }))
    }

    /// What a column of a new row holds before it is assigned.
    pub(super) fn initial_value(&mut self, column: &SqlColumn) -> Result<Expr> {
        match column.default {
            ColumnDefault::None if column.nullable => Ok(Expr::null(column.ty)),
            ColumnDefault::None | ColumnDefault::Auto { .. } => {
                self.mysql_store(zero(column), column)
            }
            _ => Ok(self.default_of(column)?.unwrap_or(Expr::null(column.ty))),
        }
    }

    /// When `ALTER TABLE` copies a null into a `TIMESTAMP NOT NULL`, that gets the present time in every mode.
    pub(in crate::bind) fn now_for_null(
        &mut self,
        value: Expr,
        column: &SqlColumn,
    ) -> Result<Expr> {
        let (MySqlType::Timestamp(digits), false) = (column.mysql_type(), column.nullable) else {
            return Ok(value);
        };
        let now = self.scalar_call("now", vec![integer(digits)])?;
        Ok(Expr::coalesce(
            vec![value, self.mysql_store(now, column)?],
            column.ty,
        ))
    }

    /// With IGNORE or without strict mode, a null that a column refuses becomes its zero.
    pub(in crate::bind) fn forgiving_null(
        &mut self,
        value: Expr,
        column: &SqlColumn,
    ) -> Result<Expr> {
        if column.nullable || matches!(column.default, ColumnDefault::Auto { .. }) {
            return Ok(value);
        }
        let zero = self.zero_instead(
            column,
            1048,
            &format!("Column '{}' cannot be null", column.name),
        )?;
        Ok(Expr::coalesce(vec![value, zero], column.ty))
    }
}
