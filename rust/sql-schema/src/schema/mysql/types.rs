//! The type and the collation that a column's definition names, and the check that enforces them.

use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_page::DataType;
use aurora_scan::expr::{ColumnName, Comparison, Expr, Function, Literal};

use super::{error, fault};
use crate::catalog::SqlColumn;
use crate::catalog::mysql::{Charset, Collation, Digits, IntSize, LobSize, MySqlType};
use crate::schema::Ddl;
use crate::syntax::mysql::ddl::{ColumnDefinition, Encoding};

const ROW_BYTES_MAX: u64 = 65_535;

/// The collation that a clause names, if it names any.
pub(super) fn collation_of(ddl: &Ddl<'_>, encoding: &Encoding) -> Result<Option<Collation>> {
    let unknown = |number, what: &str, name: &str| {
        let list = what.to_ascii_uppercase();
        error(
            number,
            format!("Unknown {what}: '{name}'; SHOW {list} lists the known ones"),
        )
    };
    let charset = encoding
        .charset
        .as_deref()
        .map(|name| Charset::named(name).ok_or_else(|| unknown(1115, "character set", name)));
    let collation = encoding
        .collation
        .as_deref()
        .map(|name| Collation::named(name).ok_or_else(|| unknown(1273, "collation", name)));
    match (charset.transpose()?, collation.transpose()?) {
        (Some(charset), Some(collation)) if collation.charset() != charset => {
            let (collation, charset) = (collation.name(), charset.name());
            fault(
                1253,
                format!("COLLATION '{collation}' is not valid for CHARACTER SET '{charset}'"),
            )
        }
        (charset, collation) => Ok(collation.or(charset.map(|of| ddl.default_collation(of)))),
    }
}

/// A column's type, and its collation if it names one.
pub(super) fn type_of(
    ddl: &Ddl<'_>,
    def: &ColumnDefinition,
    table: Collation,
) -> Result<(MySqlType, Option<Collation>)> {
    let national = def
        .type_name
        .starts_with('n')
        .then(|| Charset::Utf8mb3.default_collation());
    let mut own = collation_of(ddl, &def.encoding)?.or(national);
    if def.is_binary {
        own = Some(own.unwrap_or(table).charset().binary_collation());
    }
    let collation = own.unwrap_or(table);
    let ty = match number_type(def)? {
        Some(ty) => ty,
        None if def.unsigned => return malformed(def),
        None => other_type(ddl, def, collation.charset())?,
    };
    Ok(match ty.is_text() {
        true => (ty, own),
        false => (ty, None),
    })
}

fn malformed<T>(def: &ColumnDefinition) -> Result<T> {
    let message = format!("syntax error in the type of column '{}'", def.name);
    Err(Error::new(aurora_datum::SqlState::SYNTAX_ERROR, message))
}

fn too_big<T>(def: &ColumnDefinition, number: u16, what: &str, most: u64) -> Result<T> {
    fault(
        number,
        format!(
            "Too big {what} for column '{}'. Maximum is {most}.",
            def.name
        ),
    )
}

fn number_type(def: &ColumnDefinition) -> Result<Option<MySqlType>> {
    let unsigned = def.unsigned;
    let sizes = [
        ("tinyint", IntSize::Tiny),
        ("smallint", IntSize::Small),
        ("mediumint", IntSize::Medium),
        ("int", IntSize::Int),
        ("bigint", IntSize::Big),
    ];
    let size = sizes.into_iter().find(|(name, _)| *name == def.type_name);
    Ok(Some(match (def.type_name, &def.arguments[..], size) {
        ("bool", [], _) | ("tinyint", [1], _) if !unsigned => MySqlType::Bool,
        (_, [256..=u64::MAX], Some(_)) => return too_big(def, 1439, "display width", 255),
        (_, [] | [_], Some((_, size))) => MySqlType::Int { size, unsigned },
        ("decimal" | "float" | "double", [_, 31..=u64::MAX], _) => {
            return too_big(def, 1425, "scale", 30);
        }
        ("decimal", [66..=u64::MAX, ..], _) => return too_big(def, 1426, "precision", 65),
        ("decimal" | "float" | "double", [precision, scale], _) if scale > precision => {
            let message = format!("the scale of column '{}' exceeds its precision", def.name);
            return fault(1427, message);
        }
        ("decimal", arguments @ ([] | [_] | [_, _]), _) => MySqlType::Decimal {
            precision: arguments
                .first()
                .filter(|of| **of > 0)
                .map_or(10, |of| *of as u8),
            scale: arguments.get(1).map_or(0, |of| *of as u8),
            unsigned,
        },
        ("float" | "double", [0 | 256..=u64::MAX, _], _) => {
            return too_big(def, 1439, "display width", 255);
        }
        ("float", [] | [..=24] | [_, _], _) => MySqlType::Float { unsigned },
        ("float", [..=53], _) | ("double", [] | [_, _], _) => MySqlType::Double { unsigned },
        ("float", [_], _) => return too_big(def, 1063, "precision", 53),
        _ => return Ok(None),
    }))
}

/// The digits that a definition declares for its type.
pub(super) fn digits_of(def: &ColumnDefinition, ty: &MySqlType) -> Digits {
    let (fixed, width) = match (ty, &def.arguments[..]) {
        (MySqlType::Float { .. } | MySqlType::Double { .. }, &[all, scale]) => {
            (Some((all as u8, scale as u8)), all as u8)
        }
        (MySqlType::Float { .. }, _) => (None, 12),
        (MySqlType::Double { .. }, _) => (None, 22),
        (
            MySqlType::Decimal {
                precision, scale, ..
            },
            _,
        ) => (None, precision + u8::from(*scale > 0)),
        (MySqlType::Int { .. }, &[width @ 1..=255]) => (None, width as u8),
        (MySqlType::Int { size, .. }, _) => (None, [3, 5, 8, 10, 20][*size as usize]),
        _ => (None, 0),
    };
    Digits {
        fixed,
        zero_fill: if def.zero_fill { width } else { 0 },
    }
}

/// A regular expression for the stored values of a `SET`, and for those with a final comma.
fn set_pattern(labels: &[String]) -> String {
    let mut pattern = String::from("^");
    for label in labels {
        pattern.push('(');
        for char in label.chars() {
            pattern.extend(r"\.+*?()|[]{}^$".contains(char).then_some('\\'));
            pattern.push(char);
        }
        pattern.push_str("(,|$))?");
    }
    pattern + "$"
}

fn other_type(ddl: &Ddl<'_>, def: &ColumnDefinition, charset: Charset) -> Result<MySqlType> {
    let name = def.type_name.trim_start_matches('n');
    let is_bytes = charset == Charset::Binary || name.ends_with("binary") || name.ends_with("blob");
    let width = u64::from(if is_bytes {
        1
    } else {
        charset.char_bytes_max()
    });
    let lob = |size| match is_bytes {
        true => MySqlType::Blob(size),
        false => MySqlType::Text(size),
    };
    let argument = match def.arguments[..] {
        [] => None,
        [only] => Some(only),
        _ => return malformed(def),
    };
    Ok(match (name, argument) {
        ("char" | "varchar", Some(0)) => {
            return Err(Error::unsupported("a text column of length 0"));
        }
        ("char" | "binary", Some(256..)) => return too_big(def, 1074, "length", 255),
        ("char" | "binary", _) if is_bytes => MySqlType::Binary(argument.unwrap_or(1) as u32),
        ("char", _) => MySqlType::Char(argument.unwrap_or(1) as u32),
        ("varchar" | "varbinary", Some(length)) if length > ROW_BYTES_MAX / width => {
            if ddl.settings.mysql.is_strict || def.default.is_some() {
                return too_big(def, 1074, "length", ROW_BYTES_MAX / width);
            }
            let kinds = if is_bytes {
                "VARBINARY to BLOB"
            } else {
                "VARCHAR to TEXT"
            };
            ddl.settings.note(
                1246,
                format!("Converting column '{}' from {kinds}", def.name),
            );
            lob(LobSize::holding(length.saturating_mul(width)))
        }
        ("varchar" | "varbinary", Some(length)) if is_bytes => MySqlType::Varbinary(length as u32),
        ("varchar", Some(length)) => MySqlType::Varchar(length as u32),
        ("text" | "blob", Some(length @ 1..)) => {
            lob(LobSize::holding(length.saturating_mul(width)))
        }
        ("text" | "blob", _) => lob(LobSize::Plain),
        ("tinytext" | "tinyblob", None) => lob(LobSize::Tiny),
        ("mediumtext" | "mediumblob", None) => lob(LobSize::Medium),
        ("longtext" | "longblob", None) => lob(LobSize::Long),
        ("set", _) if def.labels.len() > 64 => {
            return fault(
                1097,
                format!("Too many strings for column {} and SET", def.name),
            );
        }
        ("set", _) if def.labels.iter().any(|label| label.contains(',')) => {
            return fault(
                1367,
                format!("a label of the SET column '{}' has a comma", def.name),
            );
        }
        ("enum" | "set", _) => {
            let labels = def
                .labels
                .iter()
                .map(|of| of.trim_end_matches(' ').to_owned());
            match name {
                "set" => MySqlType::Set(labels.collect()),
                _ => MySqlType::Enum(labels.collect()),
            }
        }
        ("bit", Some(0)) => return fault(3013, format!("Invalid size for column '{}'.", def.name)),
        ("bit", Some(65..)) => return too_big(def, 1439, "display width", 64),
        ("bit", _) => MySqlType::Bit(argument.unwrap_or(1) as u8),
        ("time" | "datetime" | "timestamp", Some(7..)) => {
            return too_big(def, 1426, "precision", 6);
        }
        ("time", _) => MySqlType::Time(argument.unwrap_or(0) as u8),
        ("datetime", _) => MySqlType::DateTime(argument.unwrap_or(0) as u8),
        ("timestamp", _) => MySqlType::Timestamp(argument.unwrap_or(0) as u8),
        ("date", None) => MySqlType::Date,
        ("year", None | Some(4)) => MySqlType::Year,
        ("year", _) => return fault(1818, "Supports only YEAR or YEAR(4) column."),
        ("json", None) => MySqlType::Json,
        _ => return malformed(def),
    })
}

/// The condition on a column's values that its SQL type does not enforce, if there is one.
pub(super) fn limit(column: &SqlColumn, id: u16) -> Option<Expr> {
    let declared = column.mysql.as_ref()?;
    let value = || Expr::Column(ColumnName::Id(id));
    let call = |function| Expr::Call(function, [value()].into());
    let exact = |unscaled: i128| Expr::Literal(Literal::Exact { unscaled, scale: 0 });
    let between = |least, greatest| {
        let above = value().compare(Comparison::Ge, least);
        above.and(value().compare(Comparison::Le, greatest))
    };
    let instant = |us| Expr::Literal(Literal::Timestamp { us, zoned: true });
    let stored_range = column
        .stored
        .int_range()
        .map(|(a, b)| (i128::from(a), i128::from(b)));
    let of_type = match (&declared.ty, declared.ty.int_range()) {
        (MySqlType::Year, Some((least, greatest))) => Some(
            between(exact(least), exact(greatest)).or(value().compare(Comparison::Eq, exact(0))),
        ),
        (_, range @ Some(_)) if range == stored_range => None,
        (_, Some((least, greatest))) if stored_range.is_none_or(|(_, most)| greatest < most) => {
            Some(between(exact(least), exact(greatest)))
        }
        // A decimal of more than 38 digits is stored as text.
        (ty, _) if ty.is_unsigned() && column.stored == DataType::Text => {
            let is_negative = Expr::Call(Function::StartsWith, [value(), Expr::text("-")].into());
            Some(Expr::Not(Arc::new(is_negative)))
        }
        (ty, range) if ty.is_unsigned() || range.is_some() => {
            Some(value().compare(Comparison::Ge, exact(0)))
        }
        (MySqlType::Text(LobSize::Long) | MySqlType::Blob(LobSize::Long), _) => None,
        (MySqlType::Text(size), _) => {
            let function = match declared.collation.charset().char_bytes_max() {
                1 => Function::Length,
                _ => Function::LengthBytes,
            };
            Some(call(function).compare(Comparison::Le, exact(size.bytes_max().into())))
        }
        (MySqlType::Binary(length), _) => {
            Some(call(Function::Length).compare(Comparison::Eq, exact((*length).into())))
        }
        (ty @ (MySqlType::Varbinary(_) | MySqlType::Blob(_)), _) => {
            Some(call(Function::Length).compare(Comparison::Le, exact(ty.length()?.into())))
        }
        (MySqlType::Enum(labels), _) => {
            let labels = column
                .with_invalid_label(labels)
                .into_iter()
                .map(Literal::Text);
            Some(Expr::In(Arc::new(value()), labels.collect()))
        }
        (MySqlType::Set(labels), _) => {
            let matches = |pattern: &str| {
                Expr::Call(Function::Matches, [value(), Expr::text(pattern)].into())
            };
            Some(matches(&set_pattern(labels)).and(Expr::Not(Arc::new(matches(",$")))))
        }
        (MySqlType::Timestamp(_), _) => {
            let in_range = between(instant(1_000_000), instant((1 << 31) * 1_000_000 - 1));
            // Only the zero date is before the year 1.
            let is_zero =
                value().compare(Comparison::Lt, instant(*aurora_page::TIMESTAMP_US.start()));
            Some(if declared.is_extended {
                in_range.or(is_zero)
            } else {
                in_range
            })
        }
        _ => None,
    };
    let foreign = match declared.collation.charset() {
        Charset::Ascii => Some("[^\\x00-\\x7F]"),
        Charset::Latin1 => Some("[^\\x00-\\xFF€‚ƒ„…†‡ˆ‰Š‹ŒŽ‘’“”•–—˜™š›œžŸ]"),
        Charset::Utf8mb3 => Some("[\\x{10000}-\\x{10FFFF}]"),
        Charset::Utf8mb4 | Charset::Binary => None,
    };
    let of_charset = foreign.map(|pattern| {
        let has_foreign = Expr::Call(Function::Matches, [value(), Expr::text(pattern)].into());
        Expr::Not(Arc::new(has_foreign))
    });
    of_type.into_iter().chain(of_charset).reduce(Expr::and)
}
