//! The condition of a range: `where=col("balance") > 100`, tested on rows where they lie in their pages.

use std::sync::Arc;

use aurora_engine::RowView;
use aurora_page::Lsn;
use aurora_scan::expr::{BoundExpr, Expr as Tree};
use aurora_session::LongValues;
use pyo3::prelude::*;

use crate::db::Engine;
use crate::exceptions::{Raise, describe};
use crate::expr::expression::{Expr, raise_eval, raise_expr};
use crate::session::Tried;
use crate::table::handle::PyTable;

/// A condition that is bound to the columns of a table.
#[derive(Clone)]
pub struct Filter(Arc<BoundExpr>);

impl Filter {
    /// The condition that was given, if any.
    pub fn of(table: &PyTable, given: Option<&Bound<'_, PyAny>>) -> PyResult<Option<Filter>> {
        let Some(given) = given else {
            return Ok(None);
        };
        let py = given.py();
        let Ok(expr) = given.cast::<Expr>() else {
            let (expected, got) = ("a condition, as col(\"n\") > 3", describe(given));
            let message = format!("where: expected {expected}, got {got}");
            return Err(Raise::new(py, "TypeMismatch", message)
                .with("expected", expected)
                .with("got", got)
                .err());
        };
        Filter::bind(py, table, &expr.get().tree).map(Some)
    }

    /// A condition over the columns of a table.
    pub fn bind(py: Python<'_>, table: &PyTable, tree: &Tree) -> PyResult<Filter> {
        let bound = tree.bind(&table.table.schema).and_then(|bound| {
            bound.expect_condition()?;
            Ok(bound)
        });
        match bound {
            Ok(bound) => Ok(Filter(Arc::new(bound))),
            Err(error) => Err(raise_expr(py, &format!("where={tree}"), None, error)),
        }
    }

    /// Whether the row meets the condition. What is unknown, because of nulls, does not.
    pub fn test(
        &self,
        py: Python<'_>,
        engine: &Engine,
        at: Lsn,
        table: &PyTable,
        row: &RowView,
        long: &mut LongValues,
    ) -> Tried<bool> {
        match long.evaluate(engine, at, &table.table, row, &self.0, |row| {
            self.0.test(row)
        })? {
            Ok(met) => Ok(met == Some(true)),
            Err(error) => {
                let context = format!("where={}", self.0.expr());
                Err(raise_eval(py, &context, None, &error).into())
            }
        }
    }
}
