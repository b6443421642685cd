//! Turns the record batches of a scan into batches of vectors.

use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::types::{
    Date32Type, Decimal128Type, Float64Type, Int16Type, Int32Type, Int64Type,
    TimestampMicrosecondType,
};
use arrow_array::{Array, ArrayRef, ArrowPrimitiveType, RecordBatch};
use aurora_datum::{Modifier, Result, Type};
use aurora_page::{DataType, ValueRef};
use aurora_scan::each_row;
use aurora_sql_catalog::SqlColumn;
use aurora_sql_plan::Slot;

use super::column::{Column, Data, Kind, TEXT_BYTES_MAX, Texts};
use super::vector::Batch;
use crate::execute::parallel_query::batches::convert;

/// The columns of a scan's record batches, with the slots of the first ones.
#[derive(Clone)]
pub(crate) struct Imported {
    pub columns: Arc<[SqlColumn]>,
    pub slots: Arc<[Slot]>,
}

impl Imported {
    pub(super) fn batch(&self, rows: &RecordBatch) -> Result<Batch> {
        let mut batch = Batch::new(rows.num_rows());
        for ((slot, column), array) in self.slots.iter().zip(&*self.columns).zip(rows.columns()) {
            batch.push(Some(*slot), import_column(column, array)?.into());
        }
        Ok(batch)
    }
}

pub(crate) fn import_column(column: &SqlColumn, array: &ArrayRef) -> Result<Column> {
    let Some(data) = data_of(column, array) else {
        return Ok(Column::of_values(&convert(column, array)?));
    };
    let valid = array.logical_nulls().filter(|valid| valid.null_count() > 0);
    let nulls = valid.map_or_else(Vec::new, |valid| {
        valid.iter().map(|is_valid| !is_valid).collect()
    });
    Ok(Column::new(data, nulls))
}

/// `None` if the values must be converted one by one.
fn data_of(column: &SqlColumn, array: &ArrayRef) -> Option<Data> {
    match (column.ty, column.stored) {
        (ty, DataType::Int16) if ty.is_integer() => {
            numbers::<Int16Type>(Kind::Int, array, i64::from)
        }
        (ty, DataType::Int32) if ty.is_integer() => {
            numbers::<Int32Type>(Kind::Int, array, i64::from)
        }
        (ty, DataType::Int64) if ty.is_integer() => {
            numbers::<Int64Type>(Kind::Int, array, |value| value)
        }
        (Type::Date, DataType::Date) => numbers::<Date32Type>(Kind::Date, array, i64::from),
        (_, DataType::Timestamp { zoned }) => {
            let kind = if zoned {
                Kind::TimestampTz
            } else {
                Kind::Timestamp
            };
            numbers::<TimestampMicrosecondType>(kind, array, |us| us)
        }
        (_, DataType::Float64) => {
            numbers::<Float64Type>(Kind::Float, array, |value| value.to_bits().cast_signed())
        }
        (_, DataType::Decimal { precision, scale }) => {
            let decimals = array.as_primitive_opt::<Decimal128Type>();
            let digits = decimals
                .filter(|of| u8::try_from(of.scale()) == Ok(scale))?
                .values();
            let fits =
                precision <= 18 || digits.iter().all(|digits| i64::try_from(*digits).is_ok());
            fits.then(|| {
                numbers::<Decimal128Type>(Kind::Decimal(scale.into()), array, |digits| {
                    digits as i64
                })
            })?
        }
        (Type::Text | Type::Varchar, DataType::Text) => match array.as_string_opt::<i32>() {
            Some(_) => texts(array, None),
            None => copied_texts(array),
        },
        (Type::Char, DataType::Text) => match column.modifier {
            Modifier::Length(length) if length as usize <= TEXT_BYTES_MAX => {
                texts(array, Some(length as usize))
            }
            _ => None,
        },
        _ => None,
    }
}

fn numbers<T: ArrowPrimitiveType>(
    kind: Kind,
    array: &ArrayRef,
    number: impl Fn(T::Native) -> i64,
) -> Option<Data> {
    let values = array.as_primitive_opt::<T>()?.values();
    Some(Data::Numbers(
        kind,
        values.iter().map(|value| number(*value)).collect(),
    ))
}

/// Strings in any of Arrow's other forms, which only the tables of the embedding program have.
fn copied_texts(array: &ArrayRef) -> Option<Data> {
    let mut texts = Texts::new(None, 0);
    let copied = each_row::<String>(&[(DataType::Text, &**array)], |row| {
        match row[0] {
            ValueRef::Text(text) if text.len() <= TEXT_BYTES_MAX => texts.push(text),
            ValueRef::Null => texts.push(""),
            _ => return Err(String::new()),
        }
        Ok(())
    });
    copied.is_ok().then_some(Data::Texts(texts))
}

fn texts(array: &ArrayRef, padding: Option<usize>) -> Option<Data> {
    let array = array.as_string_opt::<i32>()?;
    let offsets = array.value_offsets();
    let (start, end) = (*offsets.first()? as usize, *offsets.last()? as usize);
    let longest = offsets.windows(2).map(|ends| ends[1] - ends[0]).max();
    if longest.unwrap_or(0) as usize > TEXT_BYTES_MAX {
        return None;
    }
    let texts = Texts {
        bounds: offsets
            .iter()
            .map(|offset| *offset as usize - start)
            .collect(),
        text: str::from_utf8(&array.value_data()[start..end])
            .ok()?
            .to_owned(),
        padding,
    };
    let is_padded = |row| texts.bytes(row).ends_with(b" ");
    (padding.is_none() || !(0..array.len()).any(is_padded)).then_some(Data::Texts(texts))
}
