//! The order-preserving key encoding.
//!
//! `memcmp` on two encoded keys gives the same result as comparing the key columns in turn, so a tree can compare keys
//! without knowing their types. Each column (*part*) is encoded as follows:
//!
//! | type | bytes |
//! |---|---|
//! | any, if the column is nullable | first a marker: 0 null (and nothing more), 1 a value follows |
//! | bool | 0 or 1 |
//! | int8-int64, date, time, timestamp, decimal | big-endian, sign bit flipped; 1, 2, 4, 8 or 16 bytes by type |
//! | float32, float64 | big-endian; negative: all bits inverted, else the sign bit flipped |
//! | text, bytes, json | the bytes with 00 written as 00 FF, then 00 00 |
//! | uuid | 16 bytes |
//!
//! Null sorts first. Floats have a total order: -0 equals 0, and all NaNs are one value above infinity. A descending
//! part has all its bytes inverted, including the marker.
//!
//! ```text
//!   (int16 1, text "a")              80 01 | 61 00 00
//!   (int16 -1, descending text "a")  7F FF | 9E FF FF
//! ```
//!
//! Within a column, no value's encoding is a prefix of another's. So a key starts with the encoding of some values if
//! and only if its leading columns have those values. Range bounds rely on this.

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use thiserror::Error;

use crate::schema::{Column, Schema, ValueError};
use crate::types::DataType;
use crate::value::{Value, ValueRef};
use crate::wire::{self, StaticText};

/// The maximum length of an encoded key. Five such keys fit into the smallest inner page.
pub const KEY_BYTES_MAX: usize = 3072;

/// An encoded key; short ones live on the stack.
pub type KeyBuf = SmallVec<[u8; 32]>;

/// The byte written after each 00 inside a variable-length value. The terminator is 00 00, which sorts before 00 FF.
pub(crate) const ESCAPED: u8 = 0xFF;

/// Why a key could not be encoded or decoded.
#[derive(Clone, PartialEq, Eq, Debug, Error, Serialize, Deserialize)]
pub enum KeyError {
    /// The encoded key is longer than a page can index.
    #[error("key too long: expected at most {limit} bytes when encoded, got {got}")]
    TooLong {
        /// [`KEY_BYTES_MAX`], or less in a small page.
        limit: usize,
        /// The encoded length.
        got: usize,
    },
    /// A value is invalid for its key column, or the row has the wrong length.
    #[error("key: {0}")]
    Value(#[from] ValueError),
    /// A value in an overflow chain cannot be compared.
    #[error(
        "key column {column:?}: a value of {bytes} bytes in overflow pages cannot be part of a key"
    )]
    Overflow {
        /// The column's name.
        column: String,
        /// The length of the value in bytes.
        bytes: u64,
    },
    /// More values than the key has columns.
    #[error("too many key values: expected at most {expected}, got {got}")]
    Count {
        /// The number of key columns.
        expected: usize,
        /// The number of values given.
        got: usize,
    },
    /// The bytes are not a valid key for the schema.
    #[error("malformed key at byte {offset} (column {column:?}): expected {expected}, got {got}")]
    Encoding {
        /// The byte offset in the key.
        offset: usize,
        /// The column being read.
        column: String,
        /// What should be there.
        #[serde(with = "wire::static_text")]
        expected: StaticText,
        /// What is there.
        got: String,
    },
}

/// Encodes the key columns of a full row.
pub fn encode_key(schema: &Schema, row: &[Value]) -> Result<KeyBuf, KeyError> {
    encode_key_of(schema, row.len(), |column| row[column].as_ref())
}

/// Encodes the key columns of a full row of borrowed values.
pub fn encode_key_from(schema: &Schema, row: &[ValueRef<'_>]) -> Result<KeyBuf, KeyError> {
    encode_key_of(schema, row.len(), |column| row[column])
}

fn encode_key_of<'v>(
    schema: &Schema,
    row_len: usize,
    value: impl Fn(usize) -> ValueRef<'v>,
) -> Result<KeyBuf, KeyError> {
    if row_len != schema.columns().len() {
        let count = ValueError::Count {
            expected: schema.columns().len(),
            got: row_len,
        };
        return Err(count.into());
    }
    let mut key = KeyBuf::new();
    for part in schema.key() {
        let value = value(usize::from(part.column));
        encode_checked(&mut key, schema.key_column(*part), value, part.descending)?;
    }
    check_length(key)
}

/// Encodes values for the leading key columns: all of them for a whole key, or fewer for a range bound.
pub fn encode_key_values(schema: &Schema, values: &[Value]) -> Result<KeyBuf, KeyError> {
    if values.len() > schema.key().len() {
        return Err(KeyError::Count {
            expected: schema.key().len(),
            got: values.len(),
        });
    }
    let mut key = KeyBuf::new();
    for (part, value) in schema.key().iter().zip(values) {
        encode_checked(
            &mut key,
            schema.key_column(*part),
            value.as_ref(),
            part.descending,
        )?;
    }
    check_length(key)
}

/// A decoded range bound, which may be only a prefix of a key.
#[derive(Clone, PartialEq, Debug)]
pub struct KeyBound {
    /// The values of the first parts.
    pub values: Vec<Value>,
    /// The start of the next part, if the bound ends inside a text, bytes or json value.
    pub begun: Option<String>,
}

/// Decodes a range bound for use in a message. If the bound ends inside a fixed-width value, the missing bytes are
/// taken as zeros.
pub fn decode_bound(schema: &Schema, key: &[u8]) -> KeyBound {
    let mut bound = KeyBound {
        values: Vec::new(),
        begun: None,
    };
    // Padding a truncated fixed-width part with zeros gives the smallest key with that prefix.
    const WIDTH_MAX: usize = 17;
    let mut padded = key.to_vec();
    padded.extend_from_slice(&[0; WIDTH_MAX]);
    let mut offset = 0;
    for part in schema.key() {
        if offset >= key.len() {
            break;
        }
        let column = schema.key_column(*part);
        let is_var = column.data_type.fixed_width().is_none();
        let mut reader = PartReader {
            key: if is_var { key } else { &padded },
            offset,
            mask: mask(part.descending),
            column,
        };
        match reader.value() {
            Ok(value) => bound.values.push(value),
            Err(_) if is_var => {
                let start = offset + usize::from(column.nullable);
                let bytes = key[start.min(key.len())..].iter();
                let begun = bytes.map(|byte| byte ^ mask(part.descending));
                let begun: Vec<u8> = begun.take_while(|byte| *byte != 0).collect();
                bound.begun = Some(String::from_utf8_lossy(&begun).into_owned());
                break;
            }
            Err(_) => break,
        }
        offset = reader.offset;
    }
    bound
}

/// Decodes a whole key into the values of its columns. Inverse of [`encode_key_values`], except that -0 comes back as 0
/// and every NaN as the canonical one.
pub fn decode_key(schema: &Schema, key: &[u8]) -> Result<Vec<Value>, KeyError> {
    let mut offset = 0;
    let mut values = Vec::with_capacity(schema.key().len());
    for part in schema.key() {
        let column = schema.key_column(*part);
        let mut reader = PartReader {
            key,
            offset,
            mask: mask(part.descending),
            column,
        };
        let value = reader.value()?;
        column.check(value.as_ref())?;
        values.push(value);
        offset = reader.offset;
    }
    if offset != key.len() {
        return Err(KeyError::Encoding {
            offset,
            column: schema
                .key()
                .last()
                .map_or_else(String::new, |part| schema.key_column(*part).name.clone()),
            expected: "the end",
            got: format!("{} trailing bytes", key.len() - offset),
        });
    }
    Ok(values)
}

/// The smallest byte string after every key that begins with `prefix`; `None` if no such string exists (the
/// range has no upper end).
pub fn prefix_end(prefix: &[u8]) -> Option<KeyBuf> {
    let last = prefix.iter().rposition(|byte| *byte != 0xFF)?;
    let mut end = KeyBuf::from_slice(&prefix[..=last]);
    end[last] += 1;
    Some(end)
}

/// Appends one key part. The value must match the type and nullability, so callers validate any value that does not
/// come from a page.
pub fn encode_part(
    out: &mut KeyBuf,
    data_type: DataType,
    value: ValueRef<'_>,
    nullable: bool,
    descending: bool,
) {
    let start = out.len();
    let is_null = matches!(value, ValueRef::Null);
    debug_assert!(
        nullable || !is_null,
        "null in a key part that is not nullable"
    );
    if nullable {
        out.push(u8::from(!is_null));
    }
    encode_value(out, data_type, value);
    if descending {
        out[start..].iter_mut().for_each(|byte| *byte = !*byte);
    }
}

fn encode_checked(
    out: &mut KeyBuf,
    column: &Column,
    value: ValueRef<'_>,
    descending: bool,
) -> Result<(), KeyError> {
    column.check(value)?;
    if let ValueRef::Overflow(overflow) = value {
        return Err(KeyError::Overflow {
            column: column.name.clone(),
            bytes: overflow.len,
        });
    }
    encode_part(out, column.data_type, value, column.nullable, descending);
    Ok(())
}

fn check_length(key: KeyBuf) -> Result<KeyBuf, KeyError> {
    if key.len() > KEY_BYTES_MAX {
        let (limit, got) = (KEY_BYTES_MAX, key.len());
        Err(KeyError::TooLong { limit, got })
    } else {
        Ok(key)
    }
}

fn encode_value(out: &mut KeyBuf, data_type: DataType, value: ValueRef<'_>) {
    match value {
        ValueRef::Null => {}
        ValueRef::Bool(value) => out.push(u8::from(value)),
        ValueRef::Int(value) => encode_int(out, data_type, value),
        ValueRef::Float32(value) => out.extend_from_slice(&float32_to_ordered(value).to_be_bytes()),
        ValueRef::Float64(value) => out.extend_from_slice(&float64_to_ordered(value).to_be_bytes()),
        ValueRef::Decimal(value) => out.extend_from_slice(&(value ^ i128::MIN).to_be_bytes()),
        ValueRef::Date(value) => out.extend_from_slice(&(value ^ i32::MIN).to_be_bytes()),
        ValueRef::Time(value) | ValueRef::Timestamp(value) => {
            out.extend_from_slice(&(value ^ i64::MIN).to_be_bytes());
        }
        ValueRef::Text(value) | ValueRef::Json(value) => encode_escaped(out, value.as_bytes()),
        ValueRef::Bytes(value) => encode_escaped(out, value),
        ValueRef::Uuid(value) => out.extend_from_slice(&value),
        ValueRef::Overflow(_) => debug_assert!(false, "an overflow value in a key"),
    }
}

fn encode_int(out: &mut KeyBuf, data_type: DataType, value: i64) {
    let width = data_type.fixed_width().unwrap_or(size_of::<i64>());
    debug_assert!(
        data_type
            .int_range()
            .is_some_and(|(min, max)| (min..=max).contains(&value))
    );
    let mut bytes = value.to_be_bytes();
    let start = bytes.len() - width;
    bytes[start] ^= 0x80;
    out.extend_from_slice(&bytes[start..]);
}

fn encode_escaped(out: &mut KeyBuf, bytes: &[u8]) {
    let mut runs = bytes.split(|byte| *byte == 0);
    out.extend_from_slice(runs.next().unwrap_or_default());
    for run in runs {
        out.extend_from_slice(&[0, ESCAPED]);
        out.extend_from_slice(run);
    }
    out.extend_from_slice(&[0, 0]);
}

const SIGN32: u32 = 1 << 31;
const SIGN64: u64 = 1 << 63;

/// Maps a float to an unsigned integer that sorts in key order.
fn float32_to_ordered(value: f32) -> u32 {
    let canonical = if value.is_nan() {
        f32::NAN.to_bits() & !SIGN32
    } else if value == 0.0 {
        0
    } else {
        value.to_bits()
    };
    if canonical & SIGN32 != 0 {
        !canonical
    } else {
        canonical | SIGN32
    }
}

/// Maps a float to an unsigned integer that sorts in key order.
pub(crate) fn float64_to_ordered(value: f64) -> u64 {
    let canonical = if value.is_nan() {
        f64::NAN.to_bits() & !SIGN64
    } else if value == 0.0 {
        0
    } else {
        value.to_bits()
    };
    if canonical & SIGN64 != 0 {
        !canonical
    } else {
        canonical | SIGN64
    }
}

fn float32_from_ordered(ordered: u32) -> f32 {
    f32::from_bits(if ordered & SIGN32 != 0 {
        ordered & !SIGN32
    } else {
        !ordered
    })
}

fn float64_from_ordered(ordered: u64) -> f64 {
    f64::from_bits(if ordered & SIGN64 != 0 {
        ordered & !SIGN64
    } else {
        !ordered
    })
}

const fn mask(descending: bool) -> u8 {
    if descending { 0xFF } else { 0 }
}

/// Decodes one key part. Each byte is XORed with `mask` first, which undoes the inversion of a descending part.
struct PartReader<'a> {
    key: &'a [u8],
    offset: usize,
    mask: u8,
    column: &'a Column,
}

impl PartReader<'_> {
    fn value(&mut self) -> Result<Value, KeyError> {
        if self.column.nullable && !self.flag("a null marker, 0 or 1")? {
            return Ok(Value::Null);
        }
        Ok(match self.column.data_type {
            DataType::Bool => Value::Bool(self.flag("a bool, 0 or 1")?),
            DataType::Int8 => Value::Int(i64::from(i8::from_be_bytes(self.array()?) ^ i8::MIN)),
            DataType::Int16 => Value::Int(i64::from(i16::from_be_bytes(self.array()?) ^ i16::MIN)),
            DataType::Int32 => Value::Int(i64::from(i32::from_be_bytes(self.array()?) ^ i32::MIN)),
            DataType::Int64 => Value::Int(self.int64()?),
            DataType::Float32 => {
                Value::Float32(float32_from_ordered(u32::from_be_bytes(self.array()?)))
            }
            DataType::Float64 => {
                Value::Float64(float64_from_ordered(u64::from_be_bytes(self.array()?)))
            }
            DataType::Decimal { .. } => {
                Value::Decimal(i128::from_be_bytes(self.array()?) ^ i128::MIN)
            }
            DataType::Date => Value::Date(i32::from_be_bytes(self.array()?) ^ i32::MIN),
            DataType::Time => Value::Time(self.int64()?),
            DataType::Timestamp { .. } => Value::Timestamp(self.int64()?),
            DataType::Text => Value::Text(self.text()?),
            DataType::Bytes => Value::Bytes(self.read_escaped_bytes()?),
            DataType::Uuid => Value::Uuid(self.array()?),
            DataType::Json => Value::Json(self.text()?),
        })
    }

    fn int64(&mut self) -> Result<i64, KeyError> {
        Ok(i64::from_be_bytes(self.array()?) ^ i64::MIN)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], KeyError> {
        let Some(bytes) = self.key.get(self.offset..self.offset + N) else {
            return Err(self.decode_error("a value of its type", self.end()));
        };
        self.offset += N;
        let mut array = [0; N];
        array
            .iter_mut()
            .zip(bytes)
            .for_each(|(to, from)| *to = from ^ self.mask);
        Ok(array)
    }

    fn flag(&mut self, expected: &'static str) -> Result<bool, KeyError> {
        match self.array()? {
            [0] => Ok(false),
            [1] => Ok(true),
            [other] => {
                self.offset -= 1;
                Err(self.decode_error(expected, other.to_string()))
            }
        }
    }

    fn read_escaped_bytes(&mut self) -> Result<Vec<u8>, KeyError> {
        let mut out = Vec::new();
        loop {
            let rest = &self.key[self.offset..];
            let Some(run) = rest.iter().position(|byte| byte ^ self.mask == 0) else {
                return Err(self.decode_error("a terminator", self.end()));
            };
            out.extend(rest[..run].iter().map(|byte| byte ^ self.mask));
            self.offset += run;
            match self.array()? {
                [0, 0] => return Ok(out),
                [0, ESCAPED] => out.push(0),
                [_, other] => {
                    self.offset -= 1;
                    return Err(self.decode_error("00 or FF after 00", format!("{other:02X}")));
                }
            }
        }
    }

    fn text(&mut self) -> Result<String, KeyError> {
        let start = self.offset;
        String::from_utf8(self.read_escaped_bytes()?).map_err(|error| {
            self.offset = start;
            self.decode_error("UTF-8", error.utf8_error().to_string())
        })
    }

    fn end(&self) -> String {
        format!(
            "the end after {} bytes",
            self.key.len().saturating_sub(self.offset)
        )
    }

    fn decode_error(&self, expected: &'static str, got: String) -> KeyError {
        KeyError::Encoding {
            offset: self.offset,
            column: self.column.name.clone(),
            expected,
            got,
        }
    }
}
