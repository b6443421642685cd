//! The type and the collation that a column's definition names, and the check that enforces them.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_page::DataType;
use aurora_scan::expr::{ColumnName, Comparison, Expr, Function, Literal};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::{Charset, Collation, Digits, LobSize, MySqlType};
use aurora_sql_syntax::mysql::ddl::{ColumnDefinition, Encoding};

use super::{error, fault};
use crate::schema::Ddl;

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
    let note: &dyn Fn(u16, String) = &|number, message| ddl.settings.note(number, message);
    let ty = MySqlType::written(
        def,
        collation.charset(),
        Some(note).filter(|_| !ddl.settings.mysql.is_strict),
    )?;
    Ok(match ty.is_text() {
        true => (ty, own),
        false => (ty, None),
    })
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
        (MySqlType::Char(0) | MySqlType::Varchar(0), _) => {
            Some(call(Function::Length).compare(Comparison::Eq, exact(0)))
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
