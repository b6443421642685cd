//! Converts cells to Arrow arrays of a table's column types.

use std::sync::Arc;

use arrow_array::builder::{BinaryBuilder, BooleanBuilder, PrimitiveBuilder};
use arrow_array::types::{
    Date32Type, Decimal128Type, Float64Type, Int64Type, Time64MicrosecondType,
    TimestampMicrosecondType,
};
use arrow_array::{
    ArrayRef, ArrowPrimitiveType, BinaryArray, RecordBatch, RecordBatchOptions, StringArray,
};
use arrow_schema::{DataType as Arrow, Field, Schema};
use aurora_page::DataType;

use crate::cells::{Cell, Cells};
use crate::moment::{moment, time};
use crate::number;
use crate::style::{Miss, Style};

/// A column of the table, and where its fields are.
pub struct Target<'a> {
    /// The column of the cells.
    pub source: usize,
    /// The name in the table.
    pub name: &'a str,
    /// The type in the table.
    pub data_type: DataType,
    /// Whether the table's column takes nulls. If not, an empty field of text is an empty text.
    pub nullable: bool,
    /// How the values are spelled.
    pub style: &'a Style,
}

/// The first field that has no value.
#[derive(Clone, Copy, Debug)]
pub struct BadField {
    /// Its row in the cells.
    pub row: usize,
    /// Its position among the targets.
    pub target: usize,
    /// What is wrong.
    pub miss: Miss,
}

type Converted<T> = Result<T, (usize, Miss)>;

/// Converts the columns that `targets` name. The load validates JSON, UUIDs and nulls later.
///
/// # Errors
/// The first bad field in row order.
pub fn convert(cells: &Cells, targets: &[Target<'_>]) -> Result<RecordBatch, BadField> {
    let (mut fields, mut arrays, mut bad) = (Vec::new(), Vec::new(), Vec::new());
    for (index, target) in targets.iter().enumerate() {
        match array(cells, target) {
            Ok(array) => {
                fields.push(Field::new(target.name, array.data_type().clone(), true));
                arrays.push(array);
            }
            Err((row, miss)) => bad.push(BadField {
                row,
                target: index,
                miss,
            }),
        }
    }
    if let Some(first) = bad.into_iter().min_by_key(|bad| bad.row) {
        return Err(first);
    }
    let options = RecordBatchOptions::new().with_row_count(Some(cells.rows()));
    let batch = RecordBatch::try_new_with_options(Arc::new(Schema::new(fields)), arrays, &options);
    Ok(batch.expect("each array has its field's type and a value for every row"))
}

fn array(cells: &Cells, target: &Target<'_>) -> Converted<ArrayRef> {
    let (style, mark) = (target.style, target.style.mark);
    let integers = |bits| {
        let parse = |text: &str| number::read(text, mark, |plain| number::integer(plain, bits));
        primitives::<Int64Type>(cells, target, Arrow::Int64, parse)
    };
    match target.data_type {
        DataType::Bool => booleans(cells, target),
        DataType::Int8 => integers(8),
        DataType::Int16 => integers(16),
        DataType::Int32 => integers(32),
        DataType::Int64 => integers(64),
        DataType::Float32 | DataType::Float64 => {
            let is_narrow = target.data_type == DataType::Float32;
            let parse =
                |text: &str| number::read(text, mark, |plain| number::float(plain, is_narrow));
            primitives::<Float64Type>(cells, target, Arrow::Float64, parse)
        }
        DataType::Decimal { precision, scale } => {
            let parse = |text: &str| {
                number::read(text, mark, |plain| number::decimal(plain, precision, scale))
            };
            let arrow = Arrow::Decimal128(precision, scale as i8);
            primitives::<Decimal128Type>(cells, target, arrow, parse)
        }
        DataType::Date => {
            let parse = |text: &str| moment(text, &style.dates)?.date();
            primitives::<Date32Type>(cells, target, Arrow::Date32, parse)
        }
        DataType::Time => primitives::<Time64MicrosecondType>(
            cells,
            target,
            Time64MicrosecondType::DATA_TYPE,
            time,
        ),
        DataType::Timestamp { zoned } => {
            let parse = |text: &str| moment(text, &style.dates)?.timestamp(zoned);
            let arrow = Arrow::Timestamp(
                arrow_schema::TimeUnit::Microsecond,
                zoned.then(|| "UTC".into()),
            );
            primitives::<TimestampMicrosecondType>(cells, target, arrow, parse)
        }
        DataType::Text => texts(binaries(cells, target, |cell| {
            style.text(cell, target.nullable)
        })),
        DataType::Json => texts(binaries(cells, target, |cell| {
            (style.text(cell, target.nullable)).filter(|text| !text.is_empty() || !target.nullable)
        })),
        DataType::Uuid => texts(binaries(cells, target, |cell| {
            let is_digits = |text: &str| (text.len() >= 32).then_some(()).ok_or(Miss::Invalid);
            (style.value(cell, is_digits) != Ok(None)).then(|| cell.bytes.trim_ascii())
        })),
        DataType::Bytes => Ok(Arc::new(binaries(cells, target, |cell| {
            style.text(cell, true)
        }))),
    }
}

fn primitives<T: ArrowPrimitiveType>(
    cells: &Cells,
    target: &Target<'_>,
    arrow: Arrow,
    parse: impl Fn(&str) -> Result<T::Native, Miss>,
) -> Converted<ArrayRef> {
    let mut builder = PrimitiveBuilder::<T>::with_capacity(cells.rows()).with_data_type(arrow);
    for (row, cell) in cells.column(target.source).enumerate() {
        let value = target.style.value(cell, &parse);
        builder.append_option(value.map_err(|miss| (row, miss))?);
    }
    Ok(Arc::new(builder.finish()))
}

fn booleans(cells: &Cells, target: &Target<'_>) -> Converted<ArrayRef> {
    let mut builder = BooleanBuilder::with_capacity(cells.rows());
    for (row, cell) in cells.column(target.source).enumerate() {
        let value = target.style.value(cell, |text| target.style.boolean(text));
        builder.append_option(value.map_err(|miss| (row, miss))?);
    }
    Ok(Arc::new(builder.finish()))
}

fn binaries<'a>(
    cells: &'a Cells,
    target: &Target<'_>,
    value: impl Fn(Cell<'a>) -> Option<&'a [u8]>,
) -> BinaryArray {
    let mut builder = BinaryBuilder::with_capacity(cells.rows(), 0);
    for cell in cells.column(target.source) {
        builder.append_option(value(cell));
    }
    builder.finish()
}

fn texts(binaries: BinaryArray) -> Converted<ArrayRef> {
    match StringArray::try_from_binary(binaries.clone()) {
        Ok(texts) => Ok(Arc::new(texts)),
        Err(_) => {
            let is_bad = |value: Option<&[u8]>| str::from_utf8(value.unwrap_or_default()).is_err();
            Err((
                binaries.iter().position(is_bad).unwrap_or(0),
                Miss::Encoding,
            ))
        }
    }
}
