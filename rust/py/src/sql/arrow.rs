//! SQL values as Arrow arrays, without a change of any value.

use arrow_array::ArrayRef;
use arrow_array::builder::{
    ArrayBuilder, BinaryBuilder, BooleanBuilder, FixedSizeBinaryBuilder, ListBuilder,
    PrimitiveBuilder, StringBuilder, make_builder,
};
use arrow_array::types::{
    ArrowPrimitiveType, Date32Type, Decimal128Type, Float32Type, Float64Type, Int16Type, Int32Type,
    Int64Type, Time64MicrosecondType, TimestampMicrosecondType,
};
use arrow_schema::DataType as Arrow;
use aurora_datum::custom::Embedding;
use aurora_datum::{Context, Datum};
use aurora_page::{DATE_DAYS, TIME_US_END, TIMESTAMP_US, decimal_max};

/// The values as an array of this type; `None` if it cannot hold one of them. `Utf8` takes the text of any value.
pub fn exact_array(arrow: &Arrow, values: &[&Datum], context: &Context) -> Option<ArrayRef> {
    let mut builder = make_builder(arrow, values.len());
    for value in values {
        append(&mut *builder, arrow, value, context)?;
    }
    Some(builder.finish())
}

fn append(
    to: &mut dyn ArrayBuilder,
    arrow: &Arrow,
    value: &Datum,
    context: &Context,
) -> Option<()> {
    let (int, float4, float8) = match *value {
        Datum::Int(int) => (Some(int), None, None),
        Datum::Float4(float) => (None, Some(float), None),
        Datum::Float8(float) => (None, None, Some(float)),
        _ => (None, None, None),
    };
    match (arrow, value) {
        (Arrow::Utf8, Datum::Text(text)) => typed::<StringBuilder>(to)?.append_value(&**text),
        (Arrow::Utf8, _) => typed::<StringBuilder>(to)?.append_option(value.to_text(context)),
        (Arrow::Boolean, Datum::Bool(flag)) => typed::<BooleanBuilder>(to)?.append_value(*flag),
        (Arrow::Boolean, Datum::Null) => typed::<BooleanBuilder>(to)?.append_null(),
        (Arrow::Binary, Datum::Bytes(bytes)) => typed::<BinaryBuilder>(to)?.append_value(&**bytes),
        (Arrow::Binary, Datum::Null) => typed::<BinaryBuilder>(to)?.append_null(),
        (Arrow::FixedSizeBinary(_), Datum::Uuid(bytes)) => typed::<FixedSizeBinaryBuilder>(to)?
            .append_value(bytes)
            .ok()?,
        (Arrow::FixedSizeBinary(_), Datum::Null) => {
            typed::<FixedSizeBinaryBuilder>(to)?.append_null()
        }
        (Arrow::Int16, _) => {
            number::<Int16Type>(to, value, int.and_then(|int| int.try_into().ok()))?
        }
        (Arrow::Int32, _) => {
            number::<Int32Type>(to, value, int.and_then(|int| int.try_into().ok()))?
        }
        (Arrow::Int64, _) => number::<Int64Type>(to, value, int)?,
        (Arrow::Float32, _) => number::<Float32Type>(to, value, float4)?,
        (Arrow::Float64, _) => number::<Float64Type>(to, value, float8)?,
        (Arrow::Decimal128(precision, scale), _) => {
            number::<Decimal128Type>(to, value, digits(value, *precision, *scale))?
        }
        (Arrow::Date32, _) => number::<Date32Type>(to, value, days(value))?,
        (Arrow::Time64(_), _) => number::<Time64MicrosecondType>(to, value, microseconds(value))?,
        (Arrow::Timestamp(..), _) => {
            number::<TimestampMicrosecondType>(to, value, microseconds(value))?
        }
        (Arrow::List(item), _) => append_list(typed(to)?, item.data_type(), value, context)?,
        _ => return None,
    }
    Some(())
}

fn append_list(
    to: &mut ListBuilder<Box<dyn ArrayBuilder>>,
    arrow: &Arrow,
    value: &Datum,
    context: &Context,
) -> Option<()> {
    let mut add = |item: &Datum| append(&mut **to.values(), arrow, item, context);
    match value {
        Datum::Null => {}
        // A list has one dimension, and no lower bound.
        Datum::Array(array) if matches!(array.bounds()[..], [] | [(1, _)]) => {
            array.items().iter().try_for_each(add)?
        }
        _ => {
            let numbers = value.downcast::<Embedding>()?.numbers();
            numbers
                .iter()
                .try_for_each(|number| add(&Datum::Float4(*number)))?;
        }
    }
    to.append(!value.is_null());
    Some(())
}

fn typed<B: ArrayBuilder>(builder: &mut dyn ArrayBuilder) -> Option<&mut B> {
    builder.as_any_mut().downcast_mut()
}

/// Appends a null, or else the number that stands for the value.
fn number<T: ArrowPrimitiveType>(
    to: &mut dyn ArrayBuilder,
    value: &Datum,
    number: Option<T::Native>,
) -> Option<()> {
    typed::<PrimitiveBuilder<T>>(to)?.append_option(number);
    (number.is_some() || value.is_null()).then_some(())
}

fn digits(value: &Datum, precision: u8, scale: i8) -> Option<i128> {
    let Datum::Numeric(number) = value else {
        return None;
    };
    let digits = number.unscaled_at(scale.try_into().ok()?)?;
    (digits.checked_abs()? <= decimal_max(precision)).then_some(digits)
}

/// Readers disagree on infinite dates, and have none of MySQL's partial ones.
fn days(value: &Datum) -> Option<i32> {
    match *value {
        Datum::Date(days) if DATE_DAYS.contains(&days) => Some(days),
        _ => None,
    }
}

fn microseconds(value: &Datum) -> Option<i64> {
    match *value {
        Datum::Time(us) if (0..TIME_US_END).contains(&us) => Some(us),
        Datum::Timestamp(us) | Datum::TimestampTz(us) if TIMESTAMP_US.contains(&us) => Some(us),
        _ => None,
    }
}
