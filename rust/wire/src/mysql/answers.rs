//! OK and error packets, and the description of a result. They are written straight into the send buffer.

use std::io::Write;

use aurora_datum::Error;
use aurora_sql::{
    Charset, Collation, ColumnOrigin, FieldType, MySqlField, OutputColumn, Summary, mysql_code,
};
use bytes::BufMut;
use mysql_common::constants::{ColumnFlags, StatusFlags};
use mysql_common::io::BufMutExt;

use super::packets::Outgoing;
use super::rows::encoded;

const OK: u8 = 0;
const END: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// The client library keeps no more of a message.
const MESSAGE_BYTES_MAX: usize = 511;

/// The number of the server's collation.
pub(super) const UTF8MB4: u8 = 255;

/// The name, the origin and the type of a column or a parameter.
pub(super) type Described<'c> = (&'c str, Option<&'c ColumnOrigin>, MySqlField);

pub(super) fn described(column: &OutputColumn) -> Described<'_> {
    (&column.name, column.origin.as_deref(), column.mysql_field())
}

fn short(count: u64) -> u16 {
    count.try_into().unwrap_or(u16::MAX)
}

impl Outgoing {
    pub fn ok(&mut self, summary: Summary, status: StatusFlags) {
        self.summary(OK, summary, status);
    }

    fn summary(&mut self, kind: u8, summary: Summary, status: StatusFlags) {
        self.packet(|out| {
            out.push(kind);
            out.put_lenenc_int(summary.affected_rows);
            out.put_lenenc_int(summary.insert_id);
            out.put_u16_le(status.bits());
            out.put_u16_le(short(summary.warnings));
            if let Some(tally) = summary.tally {
                // Four numbers are short enough for a length of one byte.
                let start = out.len();
                let _ = write!(out, "\0{tally}  Warnings: {}", summary.warnings);
                out[start] = (out.len() - start - 1) as u8;
            }
        });
    }

    /// Ends a list of rows, in the form of an OK packet for a client with `CLIENT_DEPRECATE_EOF`.
    pub fn end(&mut self, warnings: u64, status: StatusFlags, is_as_ok: bool) {
        if is_as_ok {
            return self.summary(
                END,
                Summary {
                    warnings,
                    ..Summary::default()
                },
                status,
            );
        }
        self.packet(|out| {
            out.push(END);
            out.put_u16_le(short(warnings));
            out.put_u16_le(status.bits());
        });
    }

    pub fn error(&mut self, error: &Error) {
        let ((number, state), message) = (mysql_code(error), error.to_string());
        let end =
            (0..=message.len().min(MESSAGE_BYTES_MAX)).rfind(|end| message.is_char_boundary(*end));
        self.packet(|out| {
            out.push(ERROR);
            out.put_u16_le(number);
            out.push(b'#');
            out.put_slice(state.as_bytes());
            out.put_slice(&message.as_bytes()[..end.unwrap_or(0)]);
        });
    }

    /// The first packet of the answer to `COM_STMT_PREPARE`.
    pub fn prepared(&mut self, id: u32, columns: u16, parameters: u16) {
        self.packet(|out| {
            out.push(OK);
            out.put_u32_le(id);
            out.put_u16_le(columns);
            out.put_u16_le(parameters);
            // A filler, and the number of warnings.
            out.put_bytes(0, 3);
        });
    }
}

/// Appends the definition of a column.
pub(super) fn put_column(
    out: &mut Vec<u8>,
    (name, origin, field): Described<'_>,
    charset: Option<Charset>,
) {
    const FIXED_BYTES: u8 = 12;
    let [database, alias, table, column] = origin.map_or([""; 4], |of| {
        [&*of.database, &*of.alias, &*of.table, &*of.column]
    });
    for part in ["def", database, alias, table, name, column] {
        out.put_lenenc_str(&encoded(part, Charset::Utf8mb4, charset));
    }
    let collation = match field.is_text {
        true => charset.map_or(field.collation, Charset::default_collation),
        false => Collation::BINARY,
    };
    let length = match field.is_text && field.length < u32::MAX {
        // The limit of a `text` is in bytes, which only a conversion multiplies.
        true if field.ty == FieldType::Blob && charset.is_none() => {
            field.length / Charset::Utf8mb4.char_bytes_max()
        }
        true => {
            field.length / Charset::Utf8mb4.char_bytes_max() * collation.charset().char_bytes_max()
        }
        false => field.length,
    };
    let mut flags = match origin.and_then(|of| of.declared) {
        Some(declared) => ColumnFlags::from_bits_retain(declared.flags),
        None if field.is_text => ColumnFlags::empty(),
        None => ColumnFlags::BINARY_FLAG,
    };
    flags.set(ColumnFlags::NOT_NULL_FLAG, field.is_not_null);
    flags.set(ColumnFlags::UNSIGNED_FLAG, field.is_unsigned);
    flags.set(ColumnFlags::ZEROFILL_FLAG, field.is_zero_filled);
    flags.set(
        ColumnFlags::BLOB_FLAG,
        matches!(field.ty, FieldType::Blob | FieldType::Json),
    );
    out.push(FIXED_BYTES);
    out.put_u16_le(collation.id());
    out.put_u32_le(length);
    out.push(field.ty as u8);
    out.put_u16_le(flags.bits());
    out.put_slice(&[field.decimals, 0, 0]);
}
