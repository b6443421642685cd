//! Values as bytes: a tag, then the contents. Only the statement that wrote them reads them.
//!
//! A value comes back identical, not merely equal: a number keeps its scale, and an array its bounds.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_datum::{Array, Context, Datum, Interval, Modifier, Numeric, Record, Type};
use aurora_sql_catalog::{declared_type, type_declaration};
use aurora_sql_syntax::recurse;
use smallvec::SmallVec;

const NULL: u8 = 0;
const BOOL: u8 = 1;
const INT: u8 = 2;
const FLOAT4: u8 = 3;
const FLOAT8: u8 = 4;
const SMALL_NUMERIC: u8 = 5;
const NUMERIC: u8 = 6;
const TEXT: u8 = 7;
const CHAR: u8 = 8;
const BYTES: u8 = 9;
const DATE: u8 = 10;
const TIME: u8 = 11;
const TIMESTAMP: u8 = 12;
const TIMESTAMP_TZ: u8 = 13;
const INTERVAL: u8 = 14;
const UUID: u8 = 15;
const JSON: u8 = 16;
const JSONB: u8 = 17;
const ARRAY: u8 = 18;
const RECORD: u8 = 19;
const LABEL: u8 = 20;
const CUSTOM: u8 = 21;

pub(super) fn encode(value: &Datum, out: &mut Vec<u8>) {
    let text = || value.to_text(&Context::default()).unwrap_or_default();
    match value {
        Datum::Null => out.push(NULL),
        Datum::Bool(value) => put(out, BOOL, [u8::from(*value)]),
        Datum::Int(value) => put(out, INT, value.to_le_bytes()),
        Datum::Float4(value) => put(out, FLOAT4, value.to_le_bytes()),
        Datum::Float8(value) => put(out, FLOAT8, value.to_le_bytes()),
        Datum::Numeric(number) => match number.unscaled_at(number.scale()).map(i64::try_from) {
            Some(Ok(unscaled)) => {
                put(out, SMALL_NUMERIC, unscaled.to_le_bytes());
                out.extend(number.scale().to_le_bytes());
            }
            _ => put_bytes(out, NUMERIC, text().as_bytes()),
        },
        Datum::Text(text) => put_bytes(out, TEXT, text.as_bytes()),
        Datum::Char(text) => put_bytes(out, CHAR, text.as_bytes()),
        Datum::Bytes(bytes) => put_bytes(out, BYTES, bytes),
        Datum::Date(days) => put(out, DATE, days.to_le_bytes()),
        Datum::Time(us) => put(out, TIME, us.to_le_bytes()),
        Datum::Timestamp(us) => put(out, TIMESTAMP, us.to_le_bytes()),
        Datum::TimestampTz(us) => put(out, TIMESTAMP_TZ, us.to_le_bytes()),
        Datum::Interval(interval) => {
            put(out, INTERVAL, interval.months.to_le_bytes());
            out.extend(interval.days.to_le_bytes());
            out.extend(interval.micros.to_le_bytes());
        }
        Datum::Uuid(bytes) => put(out, UUID, *bytes),
        Datum::Json(text) => put_bytes(out, JSON, text.as_bytes()),
        Datum::Jsonb(_) => put_bytes(
            out,
            JSONB,
            value.to_stored_text().unwrap_or_default().as_bytes(),
        ),
        Datum::Custom(custom) => {
            put_bytes(out, CUSTOM, text().as_bytes());
            let ty = custom.ty();
            out.extend(ty.oid().to_le_bytes());
            if ty.is_defined() {
                put_bytes(out, TEXT, type_declaration(ty, Modifier::None).as_bytes());
            }
        }
        Datum::Label(label) => {
            put_bytes(out, LABEL, label.text.as_bytes());
            out.extend(label.number.to_le_bytes());
        }
        Datum::Array(array) => {
            let bounds = array.bounds();
            put_length(out, ARRAY, bounds.len());
            for (lower, length) in bounds {
                out.extend(lower.to_le_bytes());
                out.extend((length as u32).to_le_bytes());
            }
            recurse(|| array.items().iter().for_each(|item| encode(item, out)));
        }
        Datum::Record(record) => {
            put_length(out, RECORD, record.values.len());
            for (name, value) in record.names.iter().zip(&record.values) {
                put_bytes(out, TEXT, name.as_bytes());
                recurse(|| encode(value, out));
            }
        }
    }
}

fn put<const N: usize>(out: &mut Vec<u8>, tag: u8, bytes: [u8; N]) {
    out.push(tag);
    out.extend_from_slice(&bytes);
}

/// No value is as large as 4 GiB.
fn put_length(out: &mut Vec<u8>, tag: u8, length: usize) {
    put(out, tag, (length as u32).to_le_bytes());
}

fn put_bytes(out: &mut Vec<u8>, tag: u8, bytes: &[u8]) {
    put_length(out, tag, bytes.len());
    out.extend_from_slice(bytes);
}

/// Takes a value from the front of `from`; `None` if there is none.
pub(super) fn decode(from: &mut &[u8]) -> Option<Datum> {
    let parse = |text, ty| Datum::parse(&Context::default(), text, ty).ok();
    let [tag] = take(from)?;
    Some(match tag {
        NULL => Datum::Null,
        BOOL => Datum::Bool(take(from)? != [0]),
        INT => Datum::Int(i64::from_le_bytes(take(from)?)),
        FLOAT4 => Datum::Float4(f32::from_le_bytes(take(from)?)),
        FLOAT8 => Datum::Float8(f64::from_le_bytes(take(from)?)),
        SMALL_NUMERIC => Datum::Numeric(Numeric::new(
            i64::from_le_bytes(take(from)?).into(),
            u16::from_le_bytes(take(from)?),
        )),
        NUMERIC => parse(take_text(from)?, Type::Numeric)?,
        TEXT => Datum::text(take_text(from)?),
        CHAR => Datum::Char(take_text(from)?.into()),
        BYTES => Datum::Bytes(take_bytes(from)?.into()),
        DATE => Datum::Date(i32::from_le_bytes(take(from)?)),
        TIME => Datum::Time(i64::from_le_bytes(take(from)?)),
        TIMESTAMP => Datum::Timestamp(i64::from_le_bytes(take(from)?)),
        TIMESTAMP_TZ => Datum::TimestampTz(i64::from_le_bytes(take(from)?)),
        INTERVAL => Datum::Interval(Interval {
            months: i32::from_le_bytes(take(from)?),
            days: i32::from_le_bytes(take(from)?),
            micros: i64::from_le_bytes(take(from)?),
        }),
        UUID => Datum::Uuid(take(from)?),
        JSON => Datum::Json(take_text(from)?.into()),
        JSONB => parse(take_text(from)?, Type::Jsonb)?,
        CUSTOM => parse(take_text(from)?, take_type(from)?)?,
        LABEL => {
            let text = take_text(from)?.to_owned();
            Datum::label(i64::from_le_bytes(take(from)?), text)
        }
        ARRAY => recurse(|| take_array(from))?.into(),
        RECORD => Datum::Record(Arc::new(recurse(|| take_record(from))?)),
        _ => return None,
    })
}

fn take<const N: usize>(from: &mut &[u8]) -> Option<[u8; N]> {
    from.split_off(..N)?.try_into().ok()
}

fn take_length(from: &mut &[u8]) -> Option<usize> {
    Some(u32::from_le_bytes(take(from)?) as usize)
}

fn take_bytes<'b>(from: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = take_length(from)?;
    from.split_off(..length)
}

fn take_text<'b>(from: &mut &'b [u8]) -> Option<&'b str> {
    str::from_utf8(take_bytes(from)?).ok()
}

/// The OID of a type that is not built in is followed by its declaration.
fn take_type(from: &mut &[u8]) -> Option<Type> {
    Type::with_oid(u32::from_le_bytes(take(from)?)).or_else(|| {
        take::<1>(from)?;
        Some(declared_type(take_text(from)?)?.0)
    })
}

fn take_array(from: &mut &[u8]) -> Option<Array> {
    let bounds: Vec<(i64, usize)> = (0..take_length(from)?)
        .map(|_| Some((i64::from_le_bytes(take(from)?), take_length(from)?)))
        .collect::<Option<_>>()?;
    let lengths = bounds.iter().map(|(_, length)| *length);
    let count = lengths.reduce(usize::saturating_mul).unwrap_or(0);
    let items = (0..count).map(|_| decode(from)).collect::<Option<_>>()?;
    Array::with_bounds(&bounds, items).ok()
}

thread_local! {
/// The field names of the record that was decoded last. The next one usually has the same.
static LAST_NAMES: RefCell<Arc<[String]>> = RefCell::new(Arc::from(Vec::new()));
}

fn take_record(from: &mut &[u8]) -> Option<Record> {
    let count = take_length(from)?;
    let (mut names, mut values) = (
        SmallVec::<[&str; 16]>::new(),
        Vec::with_capacity(count.min(from.len())),
    );
    for _ in 0..count {
        take::<1>(from)?;
        names.push(take_text(from)?);
        values.push(decode(from)?);
    }
    let names = LAST_NAMES.with_borrow_mut(|last| {
        if last[..] != names[..] {
            *last = names.iter().map(|name| (*name).to_owned()).collect();
        }
        last.clone()
    });
    Some(Record { names, values })
}
