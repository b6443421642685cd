//! A prepared statement of the protocol, and the values of its parameters.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_sql::{Charset, Parameter, PreparedStatement, RowFile};
use mysql_common::constants::{ColumnFlags, ColumnType};
use mysql_common::io::ParseBuf;
use mysql_common::value::{BinValue, Value, ValueDeserializer};
use rustc_hash::FxHashMap;

use super::rows::RowFormat;
use crate::incoming::{MESSAGE_COPIES, violation};

const UNSIGNED: u8 = 0x80;

pub(super) fn malformed() -> Error {
    violation("Malformed communication packet")
}

/// A complete result that the client fetches in parts.
pub(super) struct Cursor {
    pub rows: RowFile,
    pub context: Context,
    pub format: RowFormat,
    /// The number of rows that the client has got.
    pub sent: usize,
}

pub(super) struct Statement {
    pub prepared: Arc<PreparedStatement>,
    pub cursor: Option<Box<Cursor>>,
    /// A code and flags for each parameter. A client sends them only when they change.
    types: Vec<u8>,
    /// The values that came in parts, by the parameter's number.
    long_data: FxHashMap<usize, Vec<u8>>,
    /// A part gets no answer, so its error waits for the execution.
    failure: Option<Error>,
}

impl Statement {
    pub fn new(prepared: Arc<PreparedStatement>) -> Statement {
        Statement {
            prepared,
            cursor: None,
            types: Vec::new(),
            long_data: FxHashMap::default(),
            failure: None,
        }
    }

    /// Takes the rest of `COM_STMT_SEND_LONG_DATA`, if it has at most `room` bytes. Returns the bytes that it keeps.
    pub fn append(&mut self, mut request: ParseBuf<'_>, room: usize) -> usize {
        let number = request.checked_eat_u16_le().map(usize::from);
        let fault = match number.filter(|number| *number < self.prepared.parameters.len()) {
            Some(number) if request.len() <= room => {
                let data = self.long_data.entry(number).or_default();
                match aurora_memory::reserve(MESSAGE_COPIES * (data.len() + request.len())) {
                    Ok(()) => {
                        data.extend_from_slice(request.0);
                        return request.len();
                    }
                    Err(shortage) => shortage.into(),
                }
            }
            Some(_) => {
                violation("the parameters are longer than 'max_allowed_packet' bytes").mysql(1105)
            }
            None => violation("Incorrect arguments to COM_STMT_SEND_LONG_DATA").mysql(1210),
        };
        self.failure = Some(fault);
        0
    }

    pub fn long_bytes(&self) -> usize {
        self.long_data.values().map(Vec::len).sum()
    }

    pub fn reset(&mut self) {
        (self.long_data, self.failure, self.cursor) = (FxHashMap::default(), None, None);
    }

    /// Reads the rest of `COM_STMT_EXECUTE`.
    pub fn parameters(
        &mut self,
        mut request: ParseBuf<'_>,
        charset: Charset,
    ) -> Result<Vec<Parameter>> {
        /// The flags and the number of iterations.
        const HEAD_BYTES: usize = 5;
        let (mut long_data, count) = (
            std::mem::take(&mut self.long_data),
            self.prepared.parameters.len(),
        );
        self.failure.take().map_or(Ok(()), Err)?;
        request.checked_eat(HEAD_BYTES).ok_or_else(malformed)?;
        if count == 0 {
            return Ok(Vec::new());
        }
        let nulls = request
            .checked_eat(count.div_ceil(8))
            .ok_or_else(malformed)?;
        if request.checked_eat_u8().ok_or_else(malformed)? != 0 {
            request
                .checked_eat(2 * count)
                .ok_or_else(malformed)?
                .clone_into(&mut self.types);
        }
        if self.types.is_empty() {
            return Err(malformed());
        }
        let read = |(number, declared): (usize, &[u8])| {
            let ty = ColumnType::try_from(declared[0]).map_err(|_| malformed())?;
            let value = match long_data.remove(&number) {
                Some(bytes) => Value::Bytes(bytes),
                None if nulls[number / 8] >> (number % 8) & 1 == 1 => Value::NULL,
                None => read_value(&mut request, ty, declared[1] & UNSIGNED != 0)?,
            };
            parameter(value, ty, charset)
        };
        self.types.chunks(2).enumerate().map(read).collect()
    }
}

fn read_value(request: &mut ParseBuf<'_>, ty: ColumnType, is_unsigned: bool) -> Result<Value> {
    // The library panics at the codes that are internal to MySQL, such as that of TIMESTAMP2.
    if !matches!(ty as u8, 0..=13 | 15 | 16 | 245..=254) {
        return Err(malformed());
    }
    let flags = if is_unsigned {
        ColumnFlags::UNSIGNED_FLAG
    } else {
        ColumnFlags::empty()
    };
    let value = request.parse::<ValueDeserializer<BinValue>>((ty, flags));
    Ok(value.map_err(|_| malformed())?.0)
}

fn parameter(value: Value, declared: ColumnType, charset: Charset) -> Result<Parameter> {
    use ColumnType as C;
    // What is no valid value of its type stays text, and the statement treats it as it would a literal.
    let parsed = |text: String, ty| match Datum::parse(&Context::default(), &text, ty) {
        Ok(value) => (value, ty),
        Err(_) => (Datum::text(text), Type::Text),
    };
    let (value, ty) = match value {
        Value::NULL => (Datum::Null, Type::Unknown),
        Value::Int(number) => (Datum::Int(number), Type::Int8),
        Value::UInt(number) => return Ok(Parameter::unsigned(number)),
        Value::Float(number) if number.is_finite() => (Datum::Float8(number.into()), Type::Float8),
        Value::Double(number) if number.is_finite() => (Datum::Float8(number), Type::Float8),
        Value::Float(_) | Value::Double(_) => {
            return Err(Error::new(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                "a parameter is not a finite number",
            ));
        }
        Value::Date(year, month, day, ..) if declared == C::MYSQL_TYPE_DATE => {
            parsed(format!("{year:04}-{month:02}-{day:02}"), Type::Date)
        }
        Value::Date(year, month, day, hour, minute, second, micros) => {
            let text = format!(
                "{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{micros:06}"
            );
            parsed(text, Type::Timestamp)
        }
        Value::Time(is_negative, days, hours, minutes, seconds, micros) => {
            let (sign, hours) = (
                if is_negative { "-" } else { "" },
                u64::from(days) * 24 + u64::from(hours),
            );
            parsed(
                format!("{sign}{hours:02}:{minutes:02}:{seconds:02}.{micros:06}"),
                Type::Interval,
            )
        }
        Value::Bytes(bytes) => {
            let is_blob = (C::MYSQL_TYPE_TINY_BLOB as u8..=C::MYSQL_TYPE_BLOB as u8)
                .contains(&(declared as u8));
            let charset = if charset == Charset::Latin1 {
                charset
            } else {
                Charset::Utf8mb4
            };
            let is_decimal = matches!(declared, C::MYSQL_TYPE_DECIMAL | C::MYSQL_TYPE_NEWDECIMAL);
            match charset.decode(&bytes).as_deref() {
                Some(text) if is_decimal && text.contains(|c: char| c.is_ascii_digit()) => {
                    parsed(text.to_owned(), Type::Numeric)
                }
                Some(text) if !is_blob => (Datum::text(text), Type::Text),
                _ => (Datum::Bytes(bytes[..].into()), Type::Bytea),
            }
        }
    };
    Ok(Parameter { value, ty })
}
