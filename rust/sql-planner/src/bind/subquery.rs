//! Subqueries in expressions.

use aurora_datum::{Result, Type};
use sqlparser::ast;

use crate::bind::expr::record;
use crate::bind::literal::array_of;
use crate::bind::scope::Column;
use crate::bind::{Binder, Rows, unsupported, wrong_width};
use crate::plan::{Expr, ExprKind, Quantifier, Query, Subquery, SubqueryKind};

fn subquery(kind: SubqueryKind, query: Query, ty: Type) -> Expr {
    Expr::new(
        ExprKind::Subquery(Box::new(Subquery {
            kind,
            query,
            outer: Vec::new(),
        })),
        ty,
    )
}

fn only_type(rows: &Rows) -> Result<Type> {
    match &rows.columns[..] {
        [column] => Ok(column.ty),
        _ => wrong_width("subquery must return only one column"),
    }
}

impl Binder<'_> {
    pub(super) fn subquery_rows(&mut self, query: &ast::Query) -> Result<Rows> {
        if !self.is_statement {
            return unsupported("a subquery in a table's definition");
        }
        let rows = self.query(query)?;
        match rows.plan.reads_work_table() {
            true => crate::bind::with::invalid_recursion("within a subquery"),
            false => Ok(rows),
        }
    }

    pub(super) fn scalar_subquery(&mut self, query: &ast::Query) -> Result<Expr> {
        let rows = self.subquery_rows(query)?;
        let (ty, shape) = (only_type(&rows)?, rows.columns[0].shape);
        Ok(subquery(SubqueryKind::Scalar, rows.into_query(), ty).with_shape(shape))
    }

    pub(super) fn array_subquery(&mut self, query: &ast::Query) -> Result<Expr> {
        let rows = self.subquery_rows(query)?;
        let ty = array_of(only_type(&rows)?)?;
        Ok(subquery(SubqueryKind::Array, rows.into_query(), ty))
    }

    pub(super) fn exists(&mut self, query: &ast::Query) -> Result<Expr> {
        let query = Query {
            plan: self.subquery_rows(query)?.plan,
            slots: Vec::new(),
        };
        Ok(subquery(SubqueryKind::Exists, query, Type::Bool))
    }

    /// Applies an operator to a value and a row of a subquery.
    fn test_of(&mut self, value: Expr, symbol: &str, rows: &Rows) -> Result<Expr> {
        let columns: Vec<Expr> = rows.columns.iter().map(Column::expr).collect();
        let other = match (&value.kind, &columns[..]) {
            (ExprKind::Record(..), [column]) if column.ty == Type::Record => column.clone(),
            (ExprKind::Record(..), _) => record(columns),
            (_, [column]) => column.clone(),
            _ => return wrong_width("subquery must return only one column"),
        };
        let test = self.infix(value, symbol, other)?;
        self.expect(test, Type::Bool, "a comparison with a subquery")
    }

    pub(super) fn quantified_subquery(
        &mut self,
        value: &ast::Expr,
        symbol: &str,
        quantifier: Quantifier,
        query: &ast::Query,
    ) -> Result<Expr> {
        let (value, rows) = (self.expr(value)?, self.subquery_rows(query)?);
        self.sharing(value, |binder, value| {
            let test = binder.test_of(value.clone(), symbol, &rows)?;
            Ok(subquery(
                SubqueryKind::Test(quantifier, test),
                rows.into_query(),
                Type::Bool,
            ))
        })
    }

    /// `(a, b) = (SELECT ...)`: the subquery computes the comparison.
    pub(super) fn compare_with_row_of(
        &mut self,
        row: Expr,
        symbol: &str,
        query: &ast::Query,
    ) -> Result<Expr> {
        let rows = self.subquery_rows(query)?;
        let (test, slot) = (
            self.test_of(row, symbol, &rows)?,
            self.new_slot("comparison"),
        );
        let query = Query {
            plan: rows.plan.computing(vec![(slot, test)]),
            slots: vec![slot],
        };
        Ok(subquery(SubqueryKind::Scalar, query, Type::Bool))
    }
}

/// One column of a subquery that gives at most one row.
pub(super) fn column_of(rows: &Rows, column: &Column) -> Expr {
    let query = Query {
        plan: rows.plan.clone(),
        slots: vec![column.slot],
    };
    subquery(SubqueryKind::Scalar, query, column.ty)
}
