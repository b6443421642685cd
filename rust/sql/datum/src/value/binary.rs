//! The binary form of values in PostgreSQL's protocol and in COPY.

use std::borrow::Cow;
use std::fmt::Write;

use super::Datum;
use super::array::{Array, check_dimension_count};
use super::vector::Vector;
use crate::error::{Error, Result, SqlState};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::time::calendar::{DAY_US, checked_date, checked_timestamp, out_of_range};
use crate::time::interval::Interval;
use crate::types::Type;

/// The binary form counts from 2000-01-01.
pub(crate) const EPOCH_DAYS: i32 = 10_957;
/// The microseconds from 1970 to 2000, where PostgreSQL's times begin.
pub const EPOCH_US: i64 = EPOCH_DAYS as i64 * DAY_US;
const FIRST_USER_OID: u32 = 16_384;
const JSONB_VERSION: u8 = 1;
/// The sign field of a `numeric`, with the text that it stands for.
const SIGNS: [(u16, &str); 5] = [
    (0xC000, "NaN"),
    (0xD000, "Infinity"),
    (0xF000, "-Infinity"),
    (0x4000, "-"),
    (0, ""),
];

fn invalid(ty: Type) -> Error {
    SqlState::INVALID_BINARY_REPRESENTATION
        .error(format!("incorrect binary data format for type {ty}"))
}

/// The unread part of a value.
pub(crate) struct Input<'a>(&'a [u8], Type);

impl<'a> Input<'a> {
    pub fn invalid(&self) -> Error {
        invalid(self.1)
    }

    /// Takes all that is left.
    pub fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.0)
    }

    /// Takes all that is left, as text in the client's encoding.
    pub fn text(&mut self, context: &Context) -> Result<Cow<'a, str>> {
        context.styles.encoding.decode(self.rest())
    }

    pub fn take<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (first, rest) = self.0.split_first_chunk().ok_or_else(|| invalid(self.1))?;
        self.0 = rest;
        Ok(*first)
    }

    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8]> {
        self.0.split_off(..count).ok_or_else(|| invalid(self.1))
    }

    pub fn i32(&mut self) -> Result<i32> {
        self.take().map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Result<i64> {
        self.take().map(i64::from_be_bytes)
    }

    pub fn count(&mut self) -> Result<usize> {
        usize::try_from(self.i32()?).map_err(|_| invalid(self.1))
    }

    /// Takes a value after its length, which is -1 for null.
    pub fn field(&mut self, context: &Context, ty: Type) -> Result<Datum> {
        match self.i32()? {
            -1 => Ok(Datum::Null),
            length => Datum::from_binary(context, self.bytes(length.cast_unsigned() as usize)?, ty),
        }
    }

    fn timestamp(&mut self) -> Result<i64> {
        match self.i64()? {
            infinite @ (i64::MIN | i64::MAX) => Ok(infinite),
            us => checked_timestamp(i128::from(us) + i128::from(EPOCH_US)),
        }
    }

    fn numeric(&mut self) -> Result<Numeric> {
        let mut word = || self.take().map(u16::from_be_bytes);
        let (count, weight, sign, scale) = (word()?, word()?.cast_signed(), word()?, word()?);
        let digits = (0..count).map(|_| word()).collect::<Result<Vec<_>>>()?;
        let is_valid = scale < 1 << 14 && digits.iter().all(|digit| *digit < 10_000);
        let sign = SIGNS.iter().find(|known| known.0 == sign && is_valid);
        let mut text = sign.ok_or_else(|| invalid(self.1))?.1.to_owned();
        if text.len() > 1 {
            return Numeric::parse(&text);
        }
        let write = |text: &mut String, power: i32| {
            let at = usize::try_from(i32::from(weight) - power).ok();
            let _ = write!(
                text,
                "{:04}",
                at.and_then(|at| digits.get(at)).unwrap_or(&0)
            );
        };
        (0..=weight.max(0))
            .rev()
            .for_each(|power| write(&mut text, power.into()));
        text.push('.');
        let end = text.len() + usize::from(scale);
        (1..=scale.div_ceil(4)).for_each(|place| write(&mut text, -i32::from(place)));
        Numeric::parse(&text[..end])
    }

    fn array(&mut self, context: &Context, element: Type) -> Result<Datum> {
        let (dimensions, _has_nulls, oid) =
            (self.count()?, self.i32()?, self.i32()?.cast_unsigned());
        check_dimension_count(dimensions)?;
        // Only the OIDs of built-in types are the same in every cluster.
        let is_alias =
            element == Type::Oid && Type::with_oid(oid).is_some_and(Type::is_object_name);
        if oid != element.oid() && oid < FIRST_USER_OID && !is_alias {
            return Err(SqlState::DATATYPE_MISMATCH.error(format!(
                "the elements of a binary array have the type with OID {oid}, but {element} is expected"
            )));
        }
        let (mut bounds, mut count) = (Vec::new(), usize::from(dimensions > 0));
        for _ in 0..dimensions {
            let length = self.count()?;
            bounds.push((self.i32()?.into(), length));
            count = count.saturating_mul(length);
        }
        // A few bytes can stand for a number of a hundred thousand digits.
        let (mut items, mut room) = (Vec::new(), 64 * self.0.len() + (128 << 10));
        for _ in 0..count {
            items.push(self.field(context, element)?);
            room = room
                .checked_sub(items.last().map_or(0, Datum::heap_bytes))
                .ok_or_else(|| {
                    SqlState::PROGRAM_LIMIT_EXCEEDED
                        .error("the elements of a binary array have too many digits")
                })?;
        }
        Array::with_bounds(&bounds, items).map(Datum::from)
    }
}

impl Datum {
    /// Reads a value of type `ty` from its binary form.
    pub fn from_binary(context: &Context, bytes: &[u8], ty: Type) -> Result<Datum> {
        let mut input = Input(bytes, ty);
        let value = match ty {
            Type::Bool => Datum::Bool(input.take()? != [0]),
            Type::Int2 => Datum::Int(i16::from_be_bytes(input.take()?).into()),
            Type::Int4 => Datum::Int(input.i32()?.into()),
            Type::Int8 => Datum::Int(input.i64()?),
            Type::Oid => Datum::Int(input.i32()?.cast_unsigned().into()),
            Type::Float4 => Datum::Float4(f32::from_be_bytes(input.take()?)),
            Type::Float8 => Datum::Float8(f64::from_be_bytes(input.take()?)),
            Type::Numeric => Datum::Numeric(input.numeric()?),
            Type::Date => Datum::Date(match input.i32()? {
                infinite @ (i32::MIN | i32::MAX) => infinite,
                days => checked_date(i64::from(days) + i64::from(EPOCH_DAYS))?,
            }),
            Type::Time => match input.i64()? {
                us @ 0..=DAY_US => Datum::Time(us),
                _ => return Err(out_of_range("time")),
            },
            Type::Timestamp => Datum::Timestamp(input.timestamp()?),
            Type::TimestampTz => Datum::TimestampTz(input.timestamp()?),
            Type::Interval => Datum::Interval(Interval {
                micros: input.i64()?,
                days: input.i32()?,
                months: input.i32()?,
            }),
            Type::Uuid => Datum::Uuid(input.take()?),
            Type::Custom(of) => (of.receive)(context, &mut input, ty)?,
            Type::User(_) if ty.is_user_range() => {
                (Type::range_table().receive)(context, &mut input, ty)?
            }
            Type::User(of) => super::composite::receive(context, &mut input, of)?,
            Type::Array(element) => input.array(context, *element)?,
            Type::Int2Vector | Type::OidVector => {
                let array = input.array(context, Vector::element_type(ty))?;
                Vector::from_array(&array, ty).ok_or_else(|| invalid(ty))?
            }
            Type::Bytea => return Ok(Datum::Bytes(bytes.into())),
            Type::Letter if bytes.len() == 1 => return Ok(super::letter::of_byte(bytes[0])),
            Type::Jsonb if input.take()? != [JSONB_VERSION] => return Err(invalid(ty)),
            _ => return Datum::parse(context, &context.styles.encoding.decode(input.0)?, ty),
        };
        if input.0.is_empty() {
            Ok(value)
        } else {
            Err(invalid(ty))
        }
    }

    /// Appends the value after its length, which is -1 for null. With a type the form is binary, and otherwise text.
    pub fn write_field(
        &self,
        binary: Option<Type>,
        context: &Context,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let start = out.len();
        out.extend((-1_i32).to_be_bytes());
        match (self, binary) {
            (Datum::Null, _) => return Ok(()),
            (_, Some(ty)) => self.write_binary(ty, context, out)?,
            (_, None) => self.write_text(context, out)?,
        }
        let length = i32::try_from(out.len() - start - 4).map_err(|_| {
            SqlState::PROGRAM_LIMIT_EXCEEDED.error("a value of 2 GB or more cannot be sent")
        })?;
        out[start..][..4].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }

    fn write_text(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        let encoding = context.styles.encoding;
        match self {
            Datum::Text(text) | Datum::Char(text) | Datum::Json(text) => encoding.encode(text, out),
            _ => encoding.encode(&self.to_text(context).unwrap_or_default(), out),
        }
    }

    pub(crate) fn write_binary(
        &self,
        ty: Type,
        context: &Context,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        match self {
            Datum::Bool(value) => out.push((*value).into()),
            Datum::Int(value) => {
                let length = usize::try_from(ty.length()).unwrap_or(8).min(8);
                out.extend_from_slice(&value.to_be_bytes()[8 - length..]);
            }
            Datum::Label(label) if ty.is_object_name() => {
                out.extend((label.number as u32).to_be_bytes())
            }
            Datum::Float4(value) => out.extend(value.to_be_bytes()),
            Datum::Float8(value) => out.extend(value.to_be_bytes()),
            Datum::Numeric(value) => write_numeric(&value.to_string(), out),
            Datum::Bytes(bytes) => out.extend_from_slice(bytes),
            Datum::Date(infinite @ (i32::MIN | i32::MAX)) => out.extend(infinite.to_be_bytes()),
            Datum::Date(days) => out.extend((days - EPOCH_DAYS).to_be_bytes()),
            Datum::Time(us)
            | Datum::Timestamp(us @ (i64::MIN | i64::MAX))
            | Datum::TimestampTz(us @ (i64::MIN | i64::MAX)) => {
                out.extend(us.to_be_bytes());
            }
            Datum::Timestamp(us) | Datum::TimestampTz(us) => {
                out.extend((us - EPOCH_US).to_be_bytes())
            }
            Datum::Interval(value) => {
                out.extend(value.micros.to_be_bytes());
                out.extend(
                    [value.days, value.months]
                        .into_iter()
                        .flat_map(i32::to_be_bytes),
                );
            }
            Datum::Uuid(value) => out.extend(value),
            Datum::Custom(value) => value.send(context, out)?,
            Datum::Text(text) if ty == Type::Letter => out.push(super::letter::byte_of(text)),
            Datum::Array(array) => {
                let (bounds, element) = (array.bounds(), ty.element().unwrap_or(Type::Text));
                let has_nulls = array.items().iter().any(Datum::is_null);
                let head = [
                    bounds.len() as i32,
                    has_nulls.into(),
                    element.oid().cast_signed(),
                ];
                let bounds = bounds
                    .iter()
                    .flat_map(|(lower, length)| [*length as i32, *lower as i32]);
                out.extend(head.into_iter().chain(bounds).flat_map(i32::to_be_bytes));
                for item in array.items() {
                    item.write_field(Some(element), context, out)?;
                }
            }
            Datum::Record(record) => {
                out.extend((record.values.len() as i32).to_be_bytes());
                for (at, value) in record.values.iter().enumerate() {
                    let field = ty.fields().and_then(|fields| fields.get(at));
                    let ty = field.map_or_else(|| value.widest_type(), |field| field.ty);
                    out.extend(ty.oid().to_be_bytes());
                    value.write_field(Some(ty.base()), context, out)?;
                }
            }
            _ => {
                out.extend(matches!(self, Datum::Jsonb(_)).then_some(JSONB_VERSION));
                self.write_text(context, out)?;
            }
        }
        Ok(())
    }

    /// A type that holds the value. A row does not know the types of its fields.
    fn widest_type(&self) -> Type {
        match self {
            Datum::Null | Datum::Text(_) | Datum::Label(_) => Type::Text,
            Datum::Bool(_) => Type::Bool,
            Datum::Int(_) => Type::Int8,
            Datum::Float4(_) => Type::Float4,
            Datum::Float8(_) => Type::Float8,
            Datum::Numeric(_) => Type::Numeric,
            Datum::Char(_) => Type::Char,
            Datum::Bytes(_) => Type::Bytea,
            Datum::Date(_) => Type::Date,
            Datum::Time(_) => Type::Time,
            Datum::Timestamp(_) => Type::Timestamp,
            Datum::TimestampTz(_) => Type::TimestampTz,
            Datum::Interval(_) => Type::Interval,
            Datum::Uuid(_) => Type::Uuid,
            Datum::Custom(value) => value.ty(),
            Datum::Json(_) => Type::Json,
            Datum::Jsonb(_) => Type::Jsonb,
            Datum::Record(_) => Type::Record,
            Datum::Array(array) => {
                let item = array.items().iter().find_map(Datum::non_null);
                Datum::widest_type(item.unwrap_or(&Datum::Null))
                    .array()
                    .unwrap_or(Type::Text)
            }
        }
    }
}

/// Writes the digits of a number's text in base 10,000.
fn write_numeric(text: &str, out: &mut Vec<u8>) {
    let signed = |(code, sign): &(u16, &str)| Some((*code, text.strip_prefix(sign)?));
    let (sign, rest) = SIGNS.iter().find_map(signed).unwrap_or_default();
    let (whole, fraction) = rest.split_once('.').unwrap_or((rest, ""));
    let (before, after) = (
        whole.len().next_multiple_of(4),
        fraction.len().next_multiple_of(4),
    );
    let mut padded = vec![b'0'; before + after];
    padded[before - whole.len()..before].copy_from_slice(whole.as_bytes());
    padded[before..][..fraction.len()].copy_from_slice(fraction.as_bytes());
    let value = |group: &[u8]| {
        group
            .iter()
            .fold(0, |sum, digit| sum * 10 + u16::from(digit - b'0'))
    };
    let mut digits: Vec<u16> = padded.chunks(4).map(value).collect();
    while digits.pop_if(|last| *last == 0).is_some() {}
    let zeros = digits.iter().take_while(|digit| **digit == 0).count();
    let weight = if digits.is_empty() {
        0
    } else {
        (before / 4) as i64 - 1 - zeros as i64
    };
    let head = [
        (digits.len() - zeros) as u16,
        weight as u16,
        sign,
        fraction.len() as u16,
    ];
    out.extend(
        head.iter()
            .chain(&digits[zeros..])
            .flat_map(|word| word.to_be_bytes()),
    );
}
