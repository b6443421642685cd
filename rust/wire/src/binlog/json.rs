//! MySQL's binary form of JSON. A value is its type and its body. The body of an object or an array is:
//!
//! ```text
//! | count | bytes | offset and length of each key | type and offset of each value | keys | values |
//! ```
//!
//! The numbers have two bytes, or four in a container of 64 KB or more. A value that fits replaces its offset.

use std::fmt::Write;

use aurora_datum::{
    Body, Context, Datum, JsonSubtype, Jsonb, JsonbNode, Result, Type, mysql_function,
};
use bytes::BufMut;
use mysql_common::constants::ColumnType;

use super::decimal;
use super::input::Input;

const SMALL_OBJECT: u8 = 0;
const LARGE_OBJECT: u8 = 1;
const SMALL_ARRAY: u8 = 2;
const LARGE_ARRAY: u8 = 3;
const LITERAL: u8 = 4;
const INT16: u8 = 5;
const UINT16: u8 = 6;
const INT32: u8 = 7;
const UINT32: u8 = 8;
const INT64: u8 = 9;
const UINT64: u8 = 10;
const DOUBLE: u8 = 11;
const STRING: u8 = 12;
/// A value of a column type.
const OPAQUE: u8 = 15;
const LITERALS: [&str; 3] = ["null", "true", "false"];
const DEPTH_MAX: usize = 100;

type Encoded = (u8, Vec<u8>);

fn is_inline(ty: u8, width: usize) -> bool {
    matches!(ty, LITERAL | INT16 | UINT16) || width == 4 && matches!(ty, INT32 | UINT32)
}

/// Returns `None` for what MySQL cannot hold.
pub(crate) fn encode(json: &Jsonb) -> Option<Vec<u8>> {
    let (ty, body) = encoded(json, 0)?;
    Some([&[ty], &body[..]].concat())
}

fn encoded(json: &Jsonb, depth: usize) -> Option<Encoded> {
    let child = |json| encoded(json, depth + 1);
    if let Some(own) = encoded_subtype(json) {
        return Some(own);
    }
    match json.node() {
        JsonbNode::Null => Some((LITERAL, vec![0])),
        JsonbNode::Bool(value) => Some((LITERAL, vec![2 - u8::from(*value)])),
        JsonbNode::Number(number) => encoded_number(&number.to_string()),
        JsonbNode::String(text) => Some((STRING, with_length(Vec::new(), text.as_bytes()))),
        _ if depth == DEPTH_MAX => None,
        JsonbNode::Array(items) => {
            let values: Vec<_> = items.iter().map(child).collect::<Option<_>>()?;
            container(SMALL_ARRAY, &[], &values)
        }
        // Both sort keys by their length first.
        JsonbNode::Object(members) => {
            let values = members.iter().map(|(_, value)| child(value));
            let values: Vec<_> = values.collect::<Option<_>>()?;
            let keys: Vec<&str> = members.iter().map(|(key, _)| &**key).collect();
            container(SMALL_OBJECT, &keys, &values)
        }
    }
}

fn with_length(mut body: Vec<u8>, bytes: &[u8]) -> Vec<u8> {
    let mut length = bytes.len();
    while length >= 0x80 {
        body.push(length as u8 | 0x80);
        length >>= 7;
    }
    body.push(length as u8);
    body.put_slice(bytes);
    body
}

/// A scalar in the type that its subtype stands for.
fn encoded_subtype(json: &Jsonb) -> Option<Encoded> {
    use ColumnType as C;
    let (subtype, text) = (json.subtype()?, json.to_string());
    let text = text.trim_matches('"');
    let (ty, bytes) = match subtype {
        JsonSubtype::Unsigned => {
            return Some((UINT64, text.parse::<u64>().ok()?.to_le_bytes().to_vec()));
        }
        JsonSubtype::Signed => return encoded_number(text),
        JsonSubtype::Scientific => {
            return Some((DOUBLE, text.parse::<f64>().ok()?.to_le_bytes().to_vec()));
        }
        JsonSubtype::NegativeZero => return Some((DOUBLE, (-0.0_f64).to_le_bytes().to_vec())),
        JsonSubtype::Decimal => {
            let scale = text
                .split_once('.')
                .map_or(0, |(_, fraction)| fraction.len());
            let precision = text.bytes().filter(u8::is_ascii_digit).count();
            let (precision, scale) = (
                u8::try_from(precision).ok().filter(|of| *of <= 65)?,
                scale as u8,
            );
            let mut bytes = vec![precision, scale];
            decimal::put(&mut bytes, text, precision, scale)?;
            (C::MYSQL_TYPE_NEWDECIMAL, bytes)
        }
        JsonSubtype::Bit => match applied("from_base64", Datum::text(text.rsplit(':').next()?)) {
            Ok(Datum::Bytes(bytes)) => (C::MYSQL_TYPE_BIT, bytes.to_vec()),
            _ => return None,
        },
        JsonSubtype::Date => (C::MYSQL_TYPE_DATE, packed(&format!("{text} 0:0:0.0"))?),
        JsonSubtype::Time => (C::MYSQL_TYPE_TIME, packed(text)?),
        JsonSubtype::DateTime => (C::MYSQL_TYPE_DATETIME, packed(text)?),
        JsonSubtype::Timestamp => (C::MYSQL_TYPE_TIMESTAMP, packed(text)?),
    };
    Some((OPAQUE, with_length(vec![ty as u8], &bytes)))
}

/// A time, or a date and time, whose fraction has six digits.
fn packed(text: &str) -> Option<Vec<u8>> {
    let fields = text.trim_start_matches('-').split(['-', ' ', ':', '.']);
    let fields: Vec<i64> = fields.map(|of| of.parse().ok()).collect::<Option<_>>()?;
    let (days, &[hour, minute, second, fraction]) = (match &fields[..] {
        [year, month, day, time @ ..] if time.len() == 4 => ((year * 13 + month) << 5 | day, time),
        time => (0, time),
    }) else {
        return None;
    };
    let packed = (days << 17 | hour << 12 | minute << 6 | second) << 24 | fraction;
    let sign = if text.starts_with('-') { -1 } else { 1 };
    Some((sign * packed).to_le_bytes().to_vec())
}

fn applied(function: &str, argument: Datum) -> Result<Datum> {
    let Some(Body::Scalar(body)) = mysql_function(function).map(|of| of.body) else {
        unreachable!("it is declared")
    };
    body(&Context::default(), &[argument])
}

/// The type is the one that MySQL gives the number's text. Returns `None` if that type would change the number.
fn encoded_number(text: &str) -> Option<Encoded> {
    Some(match (text.parse::<i64>(), text.parse::<u64>()) {
        (Ok(number), _) => {
            let (ty, bytes) = match (i16::try_from(number), i32::try_from(number)) {
                (Ok(_), _) => (INT16, 2),
                (_, Ok(_)) => (INT32, 4),
                _ => (INT64, 8),
            };
            (ty, number.to_le_bytes()[..bytes].to_vec())
        }
        (_, Ok(number)) => (UINT64, number.to_le_bytes().to_vec()),
        _ => {
            let number = text.parse::<f64>().ok().filter(|of| of.is_finite())?;
            let exact = |text: &str| Datum::parse(&Context::default(), text, Type::Numeric).ok();
            (exact(&format!("{number:e}"))? == exact(text)?).then_some(())?;
            (DOUBLE, number.to_le_bytes().to_vec())
        }
    })
}

fn container(small: u8, keys: &[&str], values: &[Encoded]) -> Option<Encoded> {
    let head_bytes = |width| 2 * width + keys.len() * (width + 2) + values.len() * (1 + width);
    let bytes = |width| {
        let apart = values.iter().filter(|(ty, _)| !is_inline(*ty, width));
        let lengths = (apart.map(|(_, body)| body.len())).chain(keys.iter().map(|key| key.len()));
        head_bytes(width) + lengths.sum::<usize>()
    };
    let (ty, width) = if bytes(2) <= 0xffff {
        (small, 2)
    } else {
        (small + 1, 4)
    };
    let (mut head, mut rest) = (Vec::new(), Vec::new());
    head.put_uint_le(values.len() as u64, width);
    head.put_uint_le(u32::try_from(bytes(width)).ok()?.into(), width);
    for key in keys {
        head.put_uint_le((head_bytes(width) + rest.len()) as u64, width);
        head.put_u16_le(key.len().try_into().ok()?);
        rest.put_slice(key.as_bytes());
    }
    for (ty, body) in values {
        head.push(*ty);
        if is_inline(*ty, width) {
            head.put_slice(body);
            head.put_bytes(0, width - body.len());
        } else {
            head.put_uint_le((head_bytes(width) + rest.len()) as u64, width);
            rest.put_slice(body);
        }
    }
    head.append(&mut rest);
    Some((ty, head))
}

/// Applies the changes of a partial update. Returns `None` if they were made to another document.
///
/// ```text
/// | operation: 1 | path | value, unless it is removed | ...
/// ```
pub(crate) fn patched(mut json: Jsonb, changes: &[u8]) -> Result<Option<Jsonb>> {
    const REPLACE: u64 = 0;
    const INSERT: u64 = 1;
    const REMOVE: u64 = 2;
    let mut input = Input(changes, "partial JSON update");
    while !input.0.is_empty() {
        let (operation, path) = (input.number(1)?, input.packed_bytes()?);
        let value = match operation {
            REPLACE | INSERT => Datum::parse(
                &Context::default(),
                &decode(input.packed_bytes()?)?,
                Type::Jsonb,
            )?,
            REMOVE => Datum::Null,
            _ => return Err(input.malformed()),
        };
        let value = match &value {
            Datum::Jsonb(value) => Some(value),
            _ => None,
        };
        match json.with_mysql_path(input.text(path)?, operation != INSERT, value)? {
            Some(changed) => json = changed,
            None => return Ok(None),
        }
    }
    Ok(Some(json))
}

/// The text of a value.
pub(super) fn decode(bytes: &[u8]) -> Result<String> {
    // MySQL stores nothing for the null that it has put into a new NOT NULL column.
    let Some((ty, body)) = bytes.split_first() else {
        return Ok(LITERALS[0].to_owned());
    };
    let mut printer = Printer {
        out: String::new(),
        bytes_max: 32 * bytes.len(),
        has_subtypes: false,
    };
    printer.value(*ty, Input(body, "JSON value"), 0)?;
    Ok(match printer.has_subtypes {
        true => JsonSubtype::sealed(printer.out),
        false => printer.out,
    })
}

struct Printer {
    out: String,
    /// Offsets that lead to the same value again and again would fill the memory.
    bytes_max: usize,
    has_subtypes: bool,
}

fn counted<'b>(input: &mut Input<'b>) -> Result<&'b [u8]> {
    let mut length = 0;
    for shift in (0..35).step_by(7) {
        let byte = input.number(1)?;
        length |= (byte & 0x7f) << shift;
        if byte < 0x80 {
            return input.bytes(length);
        }
    }
    Err(input.malformed())
}

/// The subtype of a value, unless its text implies it.
fn subtype_of(ty: u8, body: &[u8]) -> Option<JsonSubtype> {
    let wide = || body.first_chunk().copied().map(u64::from_le_bytes);
    let is_long = |number: u64| number > u32::MAX.into();
    Some(match ty {
        UINT16 | UINT32 => JsonSubtype::Unsigned,
        UINT64 if !is_long(wide()?) => JsonSubtype::Unsigned,
        INT64 if wide()?.cast_signed() > 0 && is_long(wide()?) => JsonSubtype::Signed,
        DOUBLE if wide()? == (-0.0_f64).to_bits() => JsonSubtype::NegativeZero,
        DOUBLE if wide()? != 0 && !(1e-15..1e15).contains(&f64::from_bits(wide()?).abs()) => {
            JsonSubtype::Scientific
        }
        OPAQUE => match ColumnType::try_from(*body.first()?).ok()? {
            ColumnType::MYSQL_TYPE_NEWDECIMAL => JsonSubtype::Decimal,
            ColumnType::MYSQL_TYPE_DATE => JsonSubtype::Date,
            ColumnType::MYSQL_TYPE_TIME => JsonSubtype::Time,
            ColumnType::MYSQL_TYPE_DATETIME => JsonSubtype::DateTime,
            ColumnType::MYSQL_TYPE_TIMESTAMP => JsonSubtype::Timestamp,
            ColumnType::MYSQL_TYPE_BIT => JsonSubtype::Bit,
            _ => return None,
        },
        _ => return None,
    })
}

impl Printer {
    fn value(&mut self, ty: u8, mut input: Input<'_>, depth: usize) -> Result<()> {
        if depth > DEPTH_MAX || self.out.len() > self.bytes_max {
            return Err(input.malformed());
        }
        let subtype = subtype_of(ty, input.0);
        let text = match ty {
            SMALL_OBJECT..=LARGE_ARRAY => return self.container(ty, input, depth),
            STRING => {
                let bytes = counted(&mut input)?;
                self.string(input.text(bytes)?);
                return Ok(());
            }
            LITERAL => {
                let literal = LITERALS.get(input.number(1)? as usize);
                (*literal.ok_or_else(|| input.malformed())?).to_owned()
            }
            INT16 => (input.number(2)? as i16).to_string(),
            INT32 => (input.number(4)? as i32).to_string(),
            INT64 => (input.number(8)? as i64).to_string(),
            UINT16 => input.number(2)?.to_string(),
            UINT32 => input.number(4)?.to_string(),
            UINT64 => input.number(8)?.to_string(),
            DOUBLE => format!("{:?}", f64::from_bits(input.number(8)?)),
            OPAQUE => opaque(input.number(1)? as u8, Input(counted(&mut input)?, input.1))?,
            _ => return Err(input.malformed()),
        };
        self.out += &text;
        if let Some(subtype) = subtype {
            subtype.mark(&mut self.out);
            self.has_subtypes = true;
        }
        Ok(())
    }

    fn container(&mut self, ty: u8, whole: Input<'_>, depth: usize) -> Result<()> {
        let width = if matches!(ty, LARGE_OBJECT | LARGE_ARRAY) {
            4
        } else {
            2
        };
        let (is_object, mut values) = (ty < SMALL_ARRAY, whole);
        let from = |offset| {
            let mut rest = whole;
            rest.bytes(offset).map(|_| rest)
        };
        let (count, _) = (values.number(width)?, values.number(width)?);
        let mut keys = Input(
            values.bytes(u64::from(is_object) * count * (width + 2))?,
            whole.1,
        );
        self.out.push(if is_object { '{' } else { '[' });
        for at in 0..count {
            self.out.extend((at > 0).then_some(','));
            if is_object {
                let key = from(keys.number(width)?)?.bytes(keys.number(2)?)?;
                self.string(whole.text(key)?);
                self.out.push(':');
            }
            let (ty, mut place) = (
                values.number(1)? as u8,
                Input(values.bytes(width)?, whole.1),
            );
            if !is_inline(ty, width as usize) {
                place = from(place.number(width)?)?;
            }
            self.value(ty, place, depth + 1)?;
        }
        self.out.push(if is_object { '}' } else { ']' });
        Ok(())
    }

    fn string(&mut self, text: &str) {
        self.out.push('"');
        for char in text.chars() {
            match char {
                '"' | '\\' | ..' ' => _ = write!(self.out, "\\u{:04x}", char as u32),
                _ => self.out.push(char),
            }
        }
        self.out.push('"');
    }
}

/// A decimal, a time or binary data as MySQL shows it, and as a dump has it.
fn opaque(ty: u8, mut input: Input<'_>) -> Result<String> {
    use ColumnType::{MYSQL_TYPE_DATE, MYSQL_TYPE_DATETIME, MYSQL_TYPE_TIME, MYSQL_TYPE_TIMESTAMP};
    let ty = match ColumnType::try_from(ty) {
        Ok(ColumnType::MYSQL_TYPE_NEWDECIMAL) => {
            let (precision, scale) = (input.number(1)? as u8, input.number(1)? as u8);
            return decimal::take(&mut input, precision, scale);
        }
        Ok(
            ty @ (MYSQL_TYPE_DATE | MYSQL_TYPE_DATETIME | MYSQL_TYPE_TIMESTAMP | MYSQL_TYPE_TIME),
        ) => ty,
        _ => {
            let text = applied("to_base64", Datum::Bytes(input.0.into()))?
                .to_text(&Context::default())
                .unwrap_or_default();
            return Ok(format!("\"base64:type{ty}:{}\"", text.replace('\n', "\\n")));
        }
    };
    let packed = input.number(8)? as i64;
    let (whole, fraction) = (
        packed.unsigned_abs() >> 24,
        packed.unsigned_abs() & 0xff_ffff,
    );
    let rest = format!("{:02}:{:02}.{fraction:06}", whole >> 6 & 63, whole & 63);
    let months = whole >> 22;
    let date = format!(
        "{:04}-{:02}-{:02}",
        months / 13,
        months % 13,
        whole >> 17 & 31
    );
    Ok(match ty {
        MYSQL_TYPE_DATE => format!("\"{date}\""),
        MYSQL_TYPE_TIME => {
            format!(
                "\"{}{:02}:{rest}\"",
                if packed < 0 { "-" } else { "" },
                whole >> 12
            )
        }
        _ => format!("\"{date} {:02}:{rest}\"", whole >> 12 & 31),
    })
}
