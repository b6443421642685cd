//! Converts between datums and the Arrow arrays that [kernels](super::Kernel) use.

use std::borrow::Cow;
use std::sync::Arc;

use arrow_array::builder::LargeStringBuilder;
use arrow_array::cast::AsArray;
use arrow_array::types::{
    Date32Type, Float64Type, Int64Type, Time64MicrosecondType, TimestampMicrosecondType,
};
use arrow_array::{
    Array, ArrayRef, BooleanArray, Date32Array, Decimal128Array, Float64Array, NullArray,
    Time64MicrosecondArray, TimestampMicrosecondArray,
};
use arrow_schema::DataType as Arrow;

use super::datum::{Datum, Kind};

/// Once a string array reaches this size, the remaining rows are left null and are evaluated individually. This bounds
/// memory, since a long constant or dictionary entry is copied for every row.
const TEXT_BYTES_MAX: usize = 1 << 20;

/// The initial capacity per string.
const TEXT_BYTES_EXPECTED: usize = 32;

/// The maximum digits of an `i128`, one more than a column allows. With a lower precision, Arrow would truncate the
/// number when formatting it.
const EXACT_DIGITS: u8 = 39;

/// Collects datums into an array. The array is all null if no kernel supports the kind.
pub(crate) fn array_of<'a>(kind: Kind, data: impl ExactSizeIterator<Item = Datum<'a>>) -> ArrayRef {
    macro_rules! collect {
        ($variant:ident, $array:ty) => {
            <$array>::from_iter(data.map(|datum| match datum {
                Datum::$variant(value) => Some(value),
                _ => None,
            }))
        };
    }
    match kind {
        Kind::Bool => Arc::new(collect!(Bool, BooleanArray)),
        Kind::Int | Kind::Decimal { .. } => {
            let exact = Arrow::Decimal128(EXACT_DIGITS, kind.scale().unwrap_or(0) as i8);
            Arc::new(collect!(Exact, Decimal128Array).with_data_type(exact))
        }
        Kind::Float => Arc::new(collect!(Float, Float64Array)),
        Kind::Date => Arc::new(collect!(Date, Date32Array)),
        Kind::Time => Arc::new(collect!(Time, Time64MicrosecondArray)),
        Kind::Timestamp { .. } => Arc::new(collect!(Timestamp, TimestampMicrosecondArray)),
        Kind::Text => {
            let mut texts =
                LargeStringBuilder::with_capacity(data.len(), data.len() * TEXT_BYTES_EXPECTED);
            for datum in data {
                match datum {
                    Datum::Text(text) if texts.values_slice().len() < TEXT_BYTES_MAX => {
                        texts.append_value(text)
                    }
                    _ => texts.append_null(),
                }
            }
            Arc::new(texts.finish())
        }
        _ => Arc::new(NullArray::new(data.len())),
    }
}

/// Returns one value of a kernel's result, or `None` if it is null.
pub(crate) fn datum_at(array: &dyn Array, at: usize) -> Option<Datum<'static>> {
    Some(match array.data_type() {
        _ if array.is_null(at) => return None,
        Arrow::Boolean => Datum::Bool(array.as_boolean().value(at)),
        Arrow::Int64 => Datum::Exact(array.as_primitive::<Int64Type>().value(at).into()),
        Arrow::Float64 => Datum::Float(array.as_primitive::<Float64Type>().value(at)),
        Arrow::Date32 => Datum::Date(array.as_primitive::<Date32Type>().value(at)),
        Arrow::Time64(_) => Datum::Time(array.as_primitive::<Time64MicrosecondType>().value(at)),
        Arrow::Timestamp(..) => {
            Datum::Timestamp(array.as_primitive::<TimestampMicrosecondType>().value(at))
        }
        Arrow::LargeUtf8 => Datum::Text(Cow::Owned(array.as_string::<i64>().value(at).into())),
        Arrow::LargeBinary => Datum::Bytes(Cow::Owned(array.as_binary::<i64>().value(at).into())),
        _ => return None,
    })
}
