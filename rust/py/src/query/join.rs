//! Converts the arguments of `Scan.join`.

use aurora_scan::expr::Expr as Tree;
use aurora_session::JoinOn;
use pyo3::prelude::*;
use pyo3::types::PyString;

use crate::convert::iterable::bounded;
use crate::exceptions::{invalid_argument, misused_option};
use crate::expr::expression::Expr;

/// The join condition from `how` and from `(on, left_on, right_on)`.
pub fn join_on(
    py: Python<'_>,
    how: &str,
    keys: [Option<&Bound<'_, PyAny>>; 3],
) -> PyResult<JoinOn> {
    if !matches!(how, "semi" | "anti") {
        let (expected, got) = ("how=\"semi\" or how=\"anti\"", format!("how={how:?}"));
        let fault =
            format!("expected {expected}, got {got}; to add columns, join in Polars or DuckDB");
        return Err(misused_option(py, "join", &fault, expected, &got));
    }
    let expected = "either on=, or left_on= and right_on=";
    let misused = |fault: &str, got: &str| {
        misused_option(
            py,
            "join",
            &format!("{fault}; pass {expected}"),
            expected,
            got,
        )
    };
    let (left, right) = match keys {
        // The other side may be a single column without a name.
        [Some(on), None, None] | [None, Some(on), None] => (on, on),
        [None, Some(left), Some(right)] => (left, right),
        [None, None, _] => return Err(misused("no key given", "neither on= nor left_on=")),
        [Some(_), _, _] => return Err(misused("the keys are given twice", "both")),
    };
    Ok(JoinOn {
        left: keys_of(left)?,
        right: keys_of(right)?,
        anti: how == "anti",
    })
}

/// A column name or an expression as an expression; `None` for any other object.
pub fn column_or_expr(object: &Bound<'_, PyAny>) -> PyResult<Option<Tree>> {
    Ok(match (object.cast::<PyString>(), object.cast::<Expr>()) {
        (Ok(name), _) => Some(Tree::column(name.to_str()?)),
        (_, Ok(expr)) => Some(Tree::clone(&expr.get().tree)),
        _ => None,
    })
}

/// One key, or an iterable of keys.
fn keys_of(object: &Bound<'_, PyAny>) -> PyResult<Vec<Tree>> {
    if let Some(key) = column_or_expr(object)? {
        return Ok(vec![key]);
    }
    let expected = "names of columns, or expressions";
    let invalid = |of: &Bound<'_, PyAny>| invalid_argument("join", expected, of);
    let items = bounded("join", object)?
        .try_iter()
        .map_err(|_| invalid(object))?;
    items
        .map(|item| {
            let item = item?;
            column_or_expr(&item)?.ok_or_else(|| invalid(&item))
        })
        .collect()
}
