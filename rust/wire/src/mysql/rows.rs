//! Rows in the text form of `COM_QUERY`, and in the binary form of prepared statements.

use std::borrow::Cow;
use std::io::Write;

use aurora_datum::{Context, Datum, Error, Numeric, Result, SqlState};
use aurora_sql::{Charset, FieldType, MySqlField};
use bytes::BufMut;
use mysql_common::io::BufMutExt;

pub(super) const NULL: u8 = 0xfb;

/// The bytes of a text whose own character set is `own`, for a client that wants its results in `wanted`.
#[inline]
pub(super) fn encoded(text: &str, own: Charset, wanted: Option<Charset>) -> Cow<'_, [u8]> {
    let is_converted = |wanted: &Charset| ![own, *wanted].contains(&Charset::Binary);
    wanted.filter(is_converted).unwrap_or(own).encode(text)
}

/// How the rows of one result are written.
pub(super) struct RowFormat {
    pub fields: Vec<MySqlField>,
    pub is_binary: bool,
    pub charset: Option<Charset>,
    /// Whether each `numeric` has the scale that it was stored with, and not that of its column.
    pub keeps_scales: bool,
}

impl RowFormat {
    #[inline]
    pub fn put(&self, out: &mut Vec<u8>, row: &[Datum], context: &Context) -> Result<()> {
        let values = row.iter().zip(&self.fields);
        if !self.is_binary {
            values.for_each(|(value, field)| self.put_text(out, value, *field, context));
            return Ok(());
        }
        // A zero, and then a bit for each null after two unused ones.
        let nulls = out.len() + 1;
        out.put_bytes(0, 1 + (row.len() + 2).div_ceil(8));
        for (bit, (value, field)) in (2..).zip(values) {
            match value {
                Datum::Null => out[nulls + bit / 8] |= 1 << (bit % 8),
                _ => self
                    .put_binary(out, value, *field, context)
                    .ok_or_else(|| {
                        let message =
                            format!("column {} has a value that is no {:?}", bit - 1, field.ty);
                        Error::new(SqlState::INTERNAL_ERROR, message)
                    })?,
            }
        }
        Ok(())
    }

    #[inline]
    fn put_text(&self, out: &mut Vec<u8>, value: &Datum, field: MySqlField, context: &Context) {
        match value {
            Datum::Null => out.push(NULL),
            Datum::Bytes(bytes) => out.put_lenenc_str(bytes),
            Datum::Text(text) => {
                out.put_lenenc_str(&encoded(text, field.collation.charset(), self.charset))
            }
            Datum::Int(bits) if field.ty == FieldType::Bit => {
                let bytes = bits.to_be_bytes();
                out.put_lenenc_str(
                    &bytes[bytes
                        .len()
                        .saturating_sub(field.length.div_ceil(8) as usize)..],
                );
            }
            _ if field.is_zero_filled => {
                let text = match value {
                    Datum::Float4(_) | Datum::Float8(_)
                        if field.decimals < MySqlField::FLOATING =>
                    {
                        value.to_fixed_text(field.decimals)
                    }
                    _ => value.to_mysql_text(0, context).unwrap_or_default(),
                };
                let width = field.length as usize;
                out.put_lenenc_str(format!("{text:0>width$}").as_bytes());
            }
            Datum::Int(number) => {
                let start = out.len();
                out.push(0);
                let _ = write!(out, "{number}");
                out[start] = (out.len() - start - 1) as u8;
            }
            Datum::Float4(_) | Datum::Float8(_) if field.decimals < MySqlField::FLOATING => {
                out.put_lenenc_str(value.to_fixed_text(field.decimals).as_bytes());
            }
            _ => {
                let text = match (value, field.fixed_scale) {
                    (Datum::Jsonb(json), _) => json.shown_by_mysql(),
                    (Datum::Numeric(number), Some(scale)) if !self.keeps_scales => {
                        with_scale(number, scale.into())
                    }
                    _ => (value.to_mysql_text(field.decimals, context)).unwrap_or_default(),
                };
                out.put_lenenc_str(&encoded(&text, field.collation.charset(), self.charset));
            }
        }
    }

    /// Returns `None` if the value does not have the field's type.
    #[inline]
    fn put_binary(
        &self,
        out: &mut Vec<u8>,
        value: &Datum,
        field: MySqlField,
        context: &Context,
    ) -> Option<()> {
        use FieldType as F;
        let integer = || match value {
            Datum::Int(number) => Some(i128::from(*number)),
            Datum::Bool(is_true) => Some((*is_true).into()),
            Datum::Numeric(number) => number.unscaled_at(0),
            _ => None,
        };
        let float = || match value {
            Datum::Float4(number) => Some(f64::from(*number)),
            Datum::Float8(number) => Some(*number),
            _ => None,
        };
        match field.ty {
            F::Tiny => out.put_slice(&integer()?.to_le_bytes()[..1]),
            F::Short | F::Year => out.put_slice(&integer()?.to_le_bytes()[..2]),
            F::Long | F::Int24 => out.put_slice(&integer()?.to_le_bytes()[..4]),
            F::LongLong => out.put_slice(&integer()?.to_le_bytes()[..8]),
            F::Float => out.put_f32_le(float()? as f32),
            F::Double => out.put_f64_le(float()?),
            F::Date | F::DateTime | F::Timestamp => {
                put_datetime(out, &value.to_mysql_text(6, context)?)?
            }
            F::Time => put_time(out, &value.to_mysql_text(6, context)?)?,
            F::Null => return None,
            _ => self.put_text(out, value, field, context),
        }
        Some(())
    }
}

/// The text of a number with so many decimal places, as the binary log has it. It has more if fewer would change it.
fn with_scale(number: &Numeric, scale: usize) -> String {
    let text = number.to_string();
    if !text.ends_with(|last: char| last.is_ascii_digit()) {
        return text;
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    match fraction.trim_end_matches('0') {
        "" if scale == 0 => whole.to_owned(),
        digits => format!("{whole}.{digits:0<scale$}"),
    }
}

/// The numbers in the text of a date or a time, filled up with zeros.
fn numbers<const N: usize>(text: &str) -> Option<[u32; N]> {
    let mut numbers = [0; N];
    for (at, digits) in text.split(['-', ' ', ':', '.']).enumerate() {
        *numbers.get_mut(at)? = digits.parse().ok()?;
    }
    Some(numbers)
}

fn put_datetime(out: &mut Vec<u8>, text: &str) -> Option<()> {
    let [year, parts @ .., micros] = numbers::<7>(text)?;
    let length = match (&parts[2..], micros) {
        ([0, 0, 0], 0) => 4,
        (_, 0) => 7,
        _ => 11,
    };
    let end = out.len() + 1 + usize::from(length);
    out.push(length);
    out.put_u16_le(year.try_into().ok()?);
    out.extend(parts.map(|part| part as u8));
    out.put_u32_le(micros);
    out.truncate(end);
    Some(())
}

fn put_time(out: &mut Vec<u8>, text: &str) -> Option<()> {
    let [hours, minutes, seconds, micros] = numbers(text.trim_start_matches('-'))?;
    out.put_slice(&[
        if micros == 0 { 8 } else { 12 },
        text.starts_with('-').into(),
    ]);
    out.put_u32_le(hours / 24);
    out.extend([hours % 24, minutes, seconds].map(|part| part as u8));
    if micros != 0 {
        out.put_u32_le(micros);
    }
    Some(())
}
