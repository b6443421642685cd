//! Frames and other Arrow streams that SQL reads as tables.

use std::sync::Arc;

use arrow_array::{RecordBatch, RecordBatchReader};
use arrow_schema::Field;
use aurora_datum::{Error, Modifier, Result, SqlState, Type};
use aurora_page::DataType;
use aurora_sql::{HostRows, HostTable, SqlColumn};
use pyo3::prelude::*;
use pyo3_arrow::{PyRecordBatchReader, PySchema};

use crate::interpreter::attach::{Carried, attached};
use crate::session::OrRaise;
use crate::sql::functions::EXTERNAL_ROUTINE_EXCEPTION;
use crate::statement::load::Stream;

/// `aurora_engine._query.sql_tables.Definition`
#[derive(FromPyObject)]
pub struct TableDefinition {
    schema: Py<PyAny>,
    rows: Option<usize>,
    /// Takes the positions of columns, and returns an iterator of Arrow streams that have them.
    scan: Py<PyAny>,
}

impl TableDefinition {
    pub fn into_table(self, py: Python<'_>, name: &str) -> PyResult<HostTable> {
        let schema = self.schema.bind(py).extract::<PySchema>()?.into_inner();
        let columns = schema.fields().iter().map(|field| column_of(field));
        let columns = columns.collect::<Result<Vec<_>>>().or_raise(py)?;
        let source = Arc::new(Source {
            name: name.to_owned(),
            scan: Carried::new(self.scan),
        });
        let start: HostRows = Box::new(move |positions| {
            Box::new(Batches {
                source: source.clone(),
                positions,
                parts: None,
                stream: None,
            })
        });
        Ok(HostTable {
            name: name.to_owned(),
            columns,
            rows: self.rows,
            source: Box::new(start),
        })
    }
}

/// The column that a load would create. The package turns nested values and durations into text, as it does for a load.
fn column_of(field: &Field) -> Result<SqlColumn> {
    let (name, arrow) = (field.name().clone(), field.data_type());
    match aurora_scan::from_arrow_field(field) {
        Ok(stored) => SqlColumn::of_stored(name, stored),
        Err(_) if arrow.is_nested() => SqlColumn::of_stored(name, DataType::Json),
        Err(error) => match arrow {
            arrow_schema::DataType::Duration(_) => {
                SqlColumn::new(name, Type::Interval, Modifier::None)
            }
            arrow_schema::DataType::Null => SqlColumn::of_stored(name, DataType::Text),
            arrow_schema::DataType::Dictionary(_, values) if values.is_null() => {
                SqlColumn::of_stored(name, DataType::Text)
            }
            _ => Err(Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                error.to_string(),
            )),
        },
    }
}

struct Source {
    name: String,
    scan: Carried,
}

/// One scan.
struct Batches {
    source: Arc<Source>,
    positions: Vec<usize>,
    /// Set at the first read.
    parts: Option<Carried>,
    stream: Option<Stream>,
}

impl Batches {
    fn next_part(&mut self, py: Python<'_>) -> PyResult<Option<Stream>> {
        let parts = match &mut self.parts {
            Some(parts) => parts,
            none => {
                let parts = self.source.scan.get(py).call1((self.positions.clone(),))?;
                none.insert(Carried::new(parts.unbind()))
            }
        };
        let Some(part) = parts.get(py).try_iter()?.next().transpose()? else {
            return Ok(None);
        };
        Ok(Some(part.extract::<PyRecordBatchReader>()?.into_reader()?))
    }

    fn failed(&self, fault: &dyn std::fmt::Display) -> Error {
        let name = &self.source.name;
        let message = format!("registered table \"{name}\" could not be read: {fault}");
        Error::new(EXTERNAL_ROUTINE_EXCEPTION, message)
    }
}

impl Iterator for Batches {
    type Item = Result<RecordBatch>;

    fn next(&mut self) -> Option<Result<RecordBatch>> {
        if let Some(batch) = self.stream.as_mut().and_then(Iterator::next) {
            return Some(batch.map_err(|error| self.failed(&error)));
        }
        let next = attached(|py| {
            self.next_part(py).map_err(|error| {
                self.failed(&error)
                    .caused_by(Carried::new(error.into_value(py).into_any()))
            })
        });
        // A part may have no batch. An empty one lets the statement look for an interrupt or a timeout after each part.
        let begin = |stream| RecordBatch::new_empty(self.stream.insert(stream).schema());
        Some(next.transpose()?.map(begin))
    }
}
