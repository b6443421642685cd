//! The type that the definition of a column names.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_syntax::mysql::ddl::ColumnDefinition;

use super::charset::Charset;
use super::types::{IntSize, LobSize, MySqlType};

const ROW_BYTES_MAX: u64 = 65_535;

/// Gets the note about a type that has been replaced by a larger one. Without it, that is an error.
type Lenience<'a> = Option<&'a dyn Fn(u16, String)>;

impl MySqlType {
    /// The type of a definition whose text would have this character set.
    pub fn written(
        def: &ColumnDefinition,
        charset: Charset,
        note: Lenience<'_>,
    ) -> Result<MySqlType> {
        match number_type(def)? {
            Some(ty) => Ok(ty),
            None if def.unsigned => malformed(def),
            None => other_type(note, def, charset),
        }
    }
}

fn fault<T>(number: u16, message: impl Into<String>) -> Result<T> {
    Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, message).mysql(number))
}

fn malformed<T>(def: &ColumnDefinition) -> Result<T> {
    let message = format!("syntax error in the type of column '{}'", def.name);
    Err(Error::new(SqlState::SYNTAX_ERROR, message))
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

fn other_type(note: Lenience<'_>, def: &ColumnDefinition, charset: Charset) -> Result<MySqlType> {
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
        ("char" | "binary", Some(256..)) => return too_big(def, 1074, "length", 255),
        ("char" | "binary", _) if is_bytes => MySqlType::Binary(argument.unwrap_or(1) as u32),
        ("char", _) => MySqlType::Char(argument.unwrap_or(1) as u32),
        ("varchar" | "varbinary", Some(length)) if length > ROW_BYTES_MAX / width => {
            let Some(note) = note.filter(|_| def.default.is_none()) else {
                return too_big(def, 1074, "length", ROW_BYTES_MAX / width);
            };
            let kinds = if is_bytes {
                "VARBINARY to BLOB"
            } else {
                "VARCHAR to TEXT"
            };
            note(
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
