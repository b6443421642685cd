//! The classes through which `aurora_engine._files` splits and converts text.

use aurora_files::{Convention, Dates, Dialect, Flaw, Mark, Miss, Target};
use pyo3::exceptions::{PyIndexError, PyValueError};
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedStr;
use pyo3_arrow::PySchema as ArrowSchema;

use crate::convert::schema::parse_type;
use crate::interpreter::exit::detach;
use crate::table::batches::Batches;

/// A record's flaw, line, field, and number of fields.
type BadRecord = (&'static str, u64, Option<usize>, Option<usize>);
/// A field's fault, row, and position among the targets.
type BadField = (&'static str, usize, usize);
/// A column of the cells, with the name, type, nullability and style that it is converted to.
type Column<'py> = (usize, String, String, bool, Bound<'py, TextStyle>);

/// How a column spells its values.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct TextStyle(aurora_files::Style);

#[pymethods]
impl TextStyle {
    #[new]
    fn new(
        decimal: Option<&str>,
        dates: Option<&str>,
        nulls: Option<Vec<String>>,
        trues: Option<Vec<String>>,
        falses: Option<Vec<String>>,
        trims: bool,
    ) -> TextStyle {
        TextStyle(aurora_files::Style {
            mark: decimal.map_or(Mark::Unsettled, mark),
            dates: match dates {
                None => Dates::Unsettled,
                Some("DMY") => Dates::DayFirst,
                Some("MDY") => Dates::MonthFirst,
                // Python's `%f` is a fraction of any length, which chrono writes with its point.
                Some(pattern) => Dates::Pattern(pattern.replace(".%f", "%.f")),
            },
            nulls,
            trues,
            falses,
            trims,
        })
    }
}

fn mark(name: &str) -> Mark {
    match name {
        "." => Mark::Point,
        "," => Mark::Comma,
        _ => Mark::Plain,
    }
}

/// A block of rows whose fields are still text.
#[pyclass(module = "aurora_engine._engine")]
pub struct Cells(aurora_files::Cells);

#[pymethods]
impl Cells {
    #[new]
    fn new(fields: Vec<Option<PyBackedStr>>, lines: Vec<u64>) -> PyResult<Cells> {
        let cells = aurora_files::Cells::new(fields.iter().map(Option::as_deref), lines);
        (cells.map(Cells)).ok_or_else(|| PyValueError::new_err("the rows differ in width"))
    }

    #[getter]
    fn rows(&self) -> usize {
        self.0.rows()
    }

    #[getter]
    fn columns(&self) -> usize {
        self.0.columns()
    }

    fn push_constant(&mut self, value: Option<String>) {
        self.0.push_constant(value);
    }

    fn line(&self, row: usize, column: usize) -> PyResult<u64> {
        Ok(self.0.line(within(row, self.rows())?, column))
    }

    fn text(&self, row: usize, column: usize) -> PyResult<String> {
        Ok(self.0.text(within(row, self.rows())?, self.column(column)?))
    }

    fn first_filled(&self, column: usize) -> PyResult<Option<usize>> {
        Ok(self.0.first_filled(self.column(column)?))
    }

    fn convention(&self, column: usize, of_dates: bool) -> PyResult<Option<&'static str>> {
        let found = aurora_files::convention(&self.0, self.column(column)?, of_dates);
        Ok(found.map(|convention| match convention {
            Convention::Point => ".",
            Convention::Comma => ",",
            Convention::DayFirst => "DMY",
            Convention::MonthFirst => "MDY",
        }))
    }

    fn convert(
        &self,
        py: Python<'_>,
        columns: Vec<Column<'_>>,
    ) -> PyResult<(Option<Batches>, Option<BadField>)> {
        let mut targets = Vec::new();
        for (source, name, kind, nullable, style) in &columns {
            targets.push(Target {
                source: self.column(*source)?,
                name,
                data_type: parse_type(kind).ok_or_else(|| PyValueError::new_err(kind.clone()))?,
                nullable: *nullable,
                style: &style.get().0,
            });
        }
        let converted = detach(py, || aurora_files::convert(&self.0, &targets));
        Ok(match converted {
            Ok(batch) => (Some(Batches::from(batch)), None),
            Err(bad) => (None, Some((miss_name(bad.miss), bad.row, bad.target))),
        })
    }
}

impl Cells {
    fn column(&self, column: usize) -> PyResult<usize> {
        within(column, self.0.columns())
    }
}

fn within(index: usize, count: usize) -> PyResult<usize> {
    (index < count)
        .then_some(index)
        .ok_or_else(|| PyIndexError::new_err(index))
}

fn miss_name(miss: Miss) -> &'static str {
    match miss {
        Miss::Invalid => "invalid",
        Miss::Unsettled => "unsettled",
        Miss::Scale => "scale",
        Miss::Rounded => "rounded",
        Miss::Range => "range",
        Miss::Nanoseconds => "nanoseconds",
        Miss::NoZone => "no zone",
        Miss::Zone => "zone",
        Miss::Encoding => "encoding",
    }
}

/// Splits CSV of one dialect into cells.
#[pyclass(module = "aurora_engine._engine")]
pub struct CsvSplitter(aurora_files::Splitter);

#[pymethods]
impl CsvSplitter {
    #[new]
    #[pyo3(signature = (delimiter, quote, *, skips_spaces=false, skips_blank_rows=false, doubts_quotes=false))]
    fn new(
        delimiter: u8,
        quote: Option<u8>,
        skips_spaces: bool,
        skips_blank_rows: bool,
        doubts_quotes: bool,
    ) -> CsvSplitter {
        CsvSplitter(aurora_files::Splitter::new(Dialect {
            delimiter,
            quote,
            skips_spaces,
            skips_blank_rows,
            doubts_quotes,
        }))
    }

    fn split(
        &mut self,
        py: Python<'_>,
        data: &[u8],
        line: u64,
        width: Option<usize>,
        is_last: bool,
    ) -> (Cells, usize, u64, Option<BadRecord>) {
        let split = detach(py, || self.0.split(data, line, width, is_last));
        let bad = split.bad.map(|bad| match bad.flaw {
            Flaw::OpenQuote => ("open quote", bad.line, bad.column, None),
            Flaw::QuotedRows => ("quoted rows", bad.line, bad.column, None),
            Flaw::Width(fields) => ("width", bad.line, bad.column, Some(fields)),
        });
        (Cells(split.cells), split.consumed, split.line, bad)
    }
}

/// Infers a column's type from its fields.
#[pyclass(module = "aurora_engine._engine")]
pub struct TypeGuess(aurora_files::Guess);

#[pymethods]
impl TypeGuess {
    #[new]
    fn new(style: &TextStyle, decimals: Vec<String>) -> TypeGuess {
        let marks: Vec<Mark> = decimals.iter().map(|name| mark(name)).collect();
        TypeGuess(aurora_files::Guess::new(style.0.clone(), &marks))
    }

    fn observe(&mut self, py: Python<'_>, cells: &Cells, column: usize) -> PyResult<()> {
        let column = cells.column(column)?;
        detach(py, || self.0.observe(&cells.0, column));
        Ok(())
    }

    #[getter]
    fn stored_type(&self) -> Option<String> {
        self.0.data_type().map(|data_type| data_type.to_string())
    }

    #[getter]
    fn decimal(&self) -> Option<&'static str> {
        [".", ","]
            .into_iter()
            .find(|name| self.0.mark() == Some(mark(name)))
    }

    fn prefer(&mut self, decimal: &str) {
        self.0.prefer(mark(decimal));
    }
}

/// The name of each field of an Arrow schema, its stored type if it has one, and its Arrow type.
#[pyfunction]
pub fn arrow_columns(schema: ArrowSchema) -> Vec<(String, Option<String>, String)> {
    let schema = schema.into_inner();
    let columns = schema.fields().iter().map(|field| {
        let stored = aurora_scan::from_arrow_field(field)
            .ok()
            .map(|it| it.to_string());
        let arrow = match field.data_type() {
            nested if nested.is_nested() => "Nested".to_owned(),
            other => other.to_string(),
        };
        (field.name().clone(), stored, arrow)
    });
    columns.collect()
}
