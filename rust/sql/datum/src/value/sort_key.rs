//! Bytes that compare as values do, so that an index can hold a value of any type.
//!
//! No key is the beginning of another, so the key of a compound value is those of its parts in a row. Indexes store these
//! bytes, so they must never change. `docs/reference/formats` describes them.

use super::Datum;
use super::array::Array;
use crate::error::Result;
use crate::interrupt::spend;
use crate::json::descend;
use crate::json::jsonb::{Jsonb, Node};
use crate::numeric::Numeric;

/// Ends a list or a string, and sorts before whatever could continue it.
const END: u8 = 0;
const PRESENT: u8 = 1;
const NULL: u8 = 2;

/// Gives the bytes by which a collation sorts a text.
pub type TextOrder<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>>;

/// Appends the sort key of the field of a row that has a position.
pub type FieldKey<'a> = &'a dyn Fn(usize, &Datum, &mut Vec<u8>) -> Result<()>;

impl Datum {
    /// Appends the value's sort key. The keys of values of one type compare as the values do, with null last.
    pub fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        self.collated_sort_key(None, out)
    }

    /// The same with another order for a text, or for the texts in an array, a row or a document.
    pub fn collated_sort_key(&self, order: Option<TextOrder<'_>>, out: &mut Vec<u8>) -> Result<()> {
        spend(16)?;
        out.push(if self.is_null() { NULL } else { PRESENT });
        match self {
            Datum::Null => {}
            Datum::Bool(value) => out.push((*value).into()),
            Datum::Int(value)
            | Datum::Time(value)
            | Datum::Timestamp(value)
            | Datum::TimestampTz(value) => integer((*value).into(), out),
            Datum::Date(days) => integer((*days).into(), out),
            Datum::Interval(value) => integer(value.span(), out),
            Datum::Label(label) => integer(label.number.into(), out),
            Datum::Float4(_) | Datum::Float8(_) => float(self.float(), out),
            Datum::Numeric(value) => numeric(value, out),
            Datum::Text(value) | Datum::Json(value) => text(value, order, out)?,
            Datum::Char(value) => text(value.trim_end_matches(' '), order, out)?,
            Datum::Bytes(bytes) => string(bytes, out)?,
            Datum::Uuid(bytes) => out.extend_from_slice(bytes),
            Datum::Jsonb(value) => {
                // At the top, the empty array sorts before every scalar.
                out.push((!value.as_items().is_empty()).into());
                jsonb(value, order, out)?;
            }
            Datum::Array(value) => {
                list(value.items(), order, out)?;
                dimensions(value, out);
            }
            Datum::Record(record) => list(&record.values, order, out)?,
            Datum::Custom(value) if order.is_some() && value.collated_text().is_some() => {
                text(value.collated_text().unwrap_or_default(), order, out)?;
            }
            Datum::Custom(value) => {
                let mut bytes = Vec::new();
                value.sort_key(&mut bytes)?;
                string(&bytes, out)?;
            }
        }
        Ok(())
    }

    /// The sort key of a row or of an array of rows. `field` appends that of the field at a position.
    pub fn fields_sort_key(&self, field: FieldKey<'_>, out: &mut Vec<u8>) -> Result<()> {
        let (Datum::Record(_) | Datum::Array(_)) = self else {
            return self.sort_key(out);
        };
        out.push(PRESENT);
        if let Datum::Record(row) = self {
            let mut fields = row.values.iter().enumerate();
            descend(|| fields.try_for_each(|(position, value)| field(position, value, out)))?;
            out.push(END);
        } else {
            let mut rows = self.array().items().iter();
            rows.try_for_each(|row| row.fields_sort_key(field, out))?;
            out.push(END);
            dimensions(self.array(), out);
        }
        Ok(())
    }

    /// The sort key of a `"char"`, or of an array of them, in the order of their bytes.
    pub fn letter_sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        let order = |text: &str| -> Result<Vec<u8>> { Ok(vec![super::letter::byte_of(text)]) };
        self.collated_sort_key(Some(&order), out)
    }

    /// The sort key of a `tsquery` without its weights and prefixes, which PostgreSQL's comparisons ignore.
    pub fn unweighted_sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        if let Datum::Custom(value) = self
            && let Some(key) = value.unweighted_key()
        {
            out.push(PRESENT);
            return string(key, out);
        }
        self.sort_key(out)
    }
}

/// A byte for the sign and the length, then the significant bytes.
fn integer(value: i128, out: &mut Vec<u8>) {
    let magnitude = if value < 0 { !value } else { value };
    let length = (i128::BITS - magnitude.leading_zeros()).div_ceil(8) as u8;
    out.push(if value < 0 {
        127 - length
    } else {
        128 + length
    });
    out.extend_from_slice(&value.to_be_bytes()[16 - usize::from(length)..]);
}

fn count(count: usize, out: &mut Vec<u8>) {
    integer(count as i128, out);
}

fn float(value: f64, out: &mut Vec<u8>) {
    let bits = match value {
        _ if value.is_nan() => u64::MAX,
        _ if value < 0.0 => !value.to_bits(),
        _ => value.to_bits() | 1 << 63,
    };
    out.extend_from_slice(&bits.to_be_bytes());
}

/// A byte for the class, the position of the first digit, then the digits in pairs. A negative number has the complement.
fn numeric(value: &Numeric, out: &mut Vec<u8>) {
    let text = value.to_string();
    let unsigned = text.trim_start_matches('-');
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let digits = [whole, fraction].concat();
    let digits = digits.trim_start_matches('0');
    let is_negative = match text.as_str() {
        "-Infinity" => return out.push(1),
        _ if digits.is_empty() => return out.push(3),
        "Infinity" => return out.push(5),
        "NaN" => return out.push(6),
        _ => unsigned.len() < text.len(),
    };
    out.push(if is_negative { 2 } else { 4 });
    let start = out.len();
    integer(digits.len() as i128 - fraction.len() as i128, out);
    for pair in digits.trim_end_matches('0').as_bytes().chunks(2) {
        out.push(1 + (pair[0] - b'0') * 10 + pair.get(1).map_or(0, |digit| digit - b'0'));
    }
    out.push(END);
    if is_negative {
        out[start..].iter_mut().for_each(|byte| *byte = !*byte);
    }
}

fn string(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    spend(bytes.len())?;
    for byte in bytes {
        match byte {
            0 | 1 => out.extend_from_slice(&[1, byte + 1]),
            _ => out.push(*byte),
        }
    }
    out.push(END);
    Ok(())
}

fn text(value: &str, order: Option<TextOrder<'_>>, out: &mut Vec<u8>) -> Result<()> {
    match order {
        Some(order) => string(&order(value)?, out),
        None => string(value.as_bytes(), out),
    }
}

fn list(values: &[Datum], order: Option<TextOrder<'_>>, out: &mut Vec<u8>) -> Result<()> {
    descend(|| {
        values
            .iter()
            .try_for_each(|value| value.collated_sort_key(order, out))
    })?;
    out.push(END);
    Ok(())
}

fn dimensions(value: &Array, out: &mut Vec<u8>) {
    let dimensions = value.dimensions();
    count(dimensions.len(), out);
    dimensions.iter().for_each(|of| count(of.length, out));
    dimensions
        .iter()
        .for_each(|of| integer(of.lower.into(), out));
}

pub(crate) fn jsonb(value: &Jsonb, order: Option<TextOrder<'_>>, out: &mut Vec<u8>) -> Result<()> {
    spend(16)?;
    match value.node() {
        Node::Null => out.push(1),
        Node::String(own) => {
            out.push(2);
            text(own, order, out)?;
        }
        Node::Number(number) => {
            out.push(3);
            numeric(number, out);
        }
        Node::Bool(value) => out.push(4 + u8::from(*value)),
        Node::Array(items) => {
            out.push(6);
            count(items.len(), out);
            descend(|| items.iter().try_for_each(|item| jsonb(item, order, out)))?;
        }
        Node::Object(members) => {
            out.push(7);
            count(members.len(), out);
            for (name, member) in members {
                text(name, order, out)?;
                descend(|| jsonb(member, order, out))?;
            }
        }
    }
    Ok(())
}
