//! Evaluates the stored expressions of an inverted index for the verifier, which has no SQL functions of its own.

use aurora_page::{DataType, Schema, Value, decode_row};
use aurora_scan::expr::{BoundExpr, Expr, Rules};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::interpreter::exit::protect_thread;

fn invalid(error: impl ToString) -> PyErr {
    PyValueError::new_err(error.to_string())
}

/// Whether this release has the versions of Unicode, ICU and the time zones that an index has stored.
#[pyfunction]
pub fn has_rule_versions(stamp: &str) -> bool {
    Rules::has_versions(stamp)
}

/// Returns the key list of one part of an inverted index for each row. All arguments have their stored form, and an empty
/// `condition` holds for every row.
///
/// For a vector index, it returns the vectors. Without a `part`, a row that meets the condition gives one byte.
#[pyfunction]
pub fn index_key_lists<'py>(
    schema: &[u8],
    part: &[u8],
    condition: &[u8],
    rows: Vec<Bound<'py, PyBytes>>,
) -> PyResult<Vec<Vec<u8>>> {
    protect_thread();
    let schema = Schema::decode(schema).map_err(invalid)?;
    let bind = |expr: &[u8]| -> PyResult<BoundExpr> {
        Expr::decode(expr)
            .map_err(invalid)?
            .bind(&schema)
            .map_err(invalid)
    };
    let (part, condition) = (
        (!part.is_empty()).then(|| bind(part)).transpose()?,
        (!condition.is_empty())
            .then(|| bind(condition))
            .transpose()?,
    );
    let key_list = |row: Bound<'py, PyBytes>| -> PyResult<Vec<u8>> {
        let row = decode_row(&schema, row.as_bytes()).map_err(invalid)?;
        let value = |column: usize| row[column].as_ref();
        if let Some(condition) = &condition
            && condition.test(&value).map_err(invalid)? != Some(true)
        {
            return Ok(Vec::new());
        }
        let Some(part) = &part else {
            return Ok(vec![1]);
        };
        let list = part
            .evaluate(&value)
            .and_then(|list| list.into_value(part.data_type().unwrap_or(DataType::Bytes)));
        Ok(match list.map_err(invalid)? {
            Value::Bytes(list) => list,
            Value::Text(bits) => bits.into_bytes(),
            _ => Vec::new(),
        })
    };
    rows.into_iter().map(key_list).collect()
}
