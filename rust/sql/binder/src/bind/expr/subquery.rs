//! Subqueries in expressions.

use aurora_datum::{Result, Type};
use aurora_sql_plan::{Expr, ExprKind, Plan, Quantifier, Query, Subquery, SubqueryKind};
use aurora_sql_syntax::Dialect;
use sqlparser::ast;

use crate::bind::expr::literal::array_of;
use crate::bind::expr::record;
use crate::bind::scope::Column;
use crate::bind::{Binder, Rows, mysql, unsupported, wrong_width};

pub(in crate::bind) fn subquery(kind: SubqueryKind, query: Query, ty: Type) -> Expr {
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
    pub(crate) fn subquery_rows(&mut self, query: &ast::Query) -> Result<Rows> {
        if !self.is_statement {
            return unsupported("a subquery in a table's definition");
        }
        let rows = self.query(query)?;
        match rows.plan.reads_work_table() {
            true => crate::bind::query::with::invalid_recursion("within a subquery"),
            false => Ok(rows),
        }
    }

    pub(crate) fn scalar_subquery(&mut self, query: &ast::Query) -> Result<Expr> {
        let rows = self.subquery_rows(query)?;
        let (ty, mut shape) = (only_type(&rows)?, rows.columns[0].expr().shape);
        shape.is_computed = self.is_mysql();
        self.subquery_names.insert(
            std::ptr::from_ref(query).addr(),
            rows.columns[0].name.clone(),
        );
        Ok(subquery(SubqueryKind::Scalar, rows.into_query(), ty).with_shape(shape))
    }

    pub(crate) fn array_subquery(&mut self, query: &ast::Query) -> Result<Expr> {
        let rows = self.subquery_rows(query)?;
        let ty = array_of(only_type(&rows)?)?;
        let derivation = rows.columns[0].expr().derivation();
        Ok(subquery(SubqueryKind::Array, rows.into_query(), ty).derived(derivation))
    }

    pub(crate) fn exists(&mut self, query: &ast::Query) -> Result<Expr> {
        let query = Query::new(self.subquery_rows(query)?.plan, Vec::new());
        Ok(subquery(SubqueryKind::Exists, query, Type::Bool))
    }

    /// Applies an operator to a value and a row of a subquery.
    fn test_of(&mut self, value: Expr, symbol: &str, rows: &Rows) -> Result<Expr> {
        self.forget_overload();
        let columns: Vec<Expr> = rows.columns.iter().map(Column::expr).collect();
        let other = match (&value.kind, &columns[..]) {
            (ExprKind::Record(_, fields), [_]) if matches!(&fields[..], [only] if only.ty == Type::Record) => {
                record(columns)
            }
            (ExprKind::Record(..), [column]) if column.ty == Type::Record => column.clone(),
            (ExprKind::Record(..), _) => record(columns),
            (_, [column]) if self.dialect == Dialect::MySql => {
                mysql::constant_for(&value, &rows.plan)
                    .unwrap_or(column)
                    .clone()
            }
            (_, [column]) => column.clone(),
            _ => return wrong_width("subquery must return only one column"),
        };
        let test = self.infix(value, symbol, other)?;
        self.expect(test, Type::Bool, "a comparison with a subquery")
    }

    pub(crate) fn quantified_subquery(
        &mut self,
        value: &ast::Expr,
        symbol: &str,
        quantifier: Quantifier,
        query: &ast::Query,
    ) -> Result<Expr> {
        let (value, rows) = match self.infers_parameters() {
            true => self
                .subquery_rows(query)
                .and_then(|rows| Ok((self.expr(value)?, rows)))?,
            false => (self.expr(value)?, self.subquery_rows(query)?),
        };
        let build = |binder: &mut Self, value: &Expr| {
            let test = binder.test_of(value.clone(), symbol, &rows)?;
            Ok(subquery(
                SubqueryKind::Test(quantifier, test),
                rows.into_query(),
                Type::Bool,
            ))
        };
        // PostgreSQL computes the value for each row of the subquery, unless it hashes those.
        match !self.is_mysql() && value.is_volatile() && !value.has_subquery() {
            true => build(self, &value),
            false => self.sharing(value, build),
        }
    }

    /// `(a, b) = (SELECT ...)`: the subquery computes the comparison.
    pub(crate) fn compare_with_row_of(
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
        let query = Query::new(rows.plan.computing(vec![(slot, test)]), vec![slot]);
        Ok(subquery(SubqueryKind::Scalar, query, Type::Bool))
    }

    /// The columns of a subquery that gives at most one row. If they are computed in their order, the first runs the
    /// subquery for all. Otherwise each runs it, so all runs must give the same row.
    pub(crate) fn columns_of_row(
        &mut self,
        query: &ast::Query,
        is_in_order: bool,
    ) -> Result<Vec<Expr>> {
        let Rows { plan, columns } = self.subquery_rows(query)?;
        let scalar =
            |plan: Plan, slot, ty| subquery(SubqueryKind::Scalar, Query::new(plan, vec![slot]), ty);
        let may_differ = plan.is_volatile()
            || plan.has_operator(&|part| matches!(part, Plan::Lock { .. } | Plan::Limit { .. }));
        if !may_differ || columns.len() < 2 {
            return Ok(columns
                .iter()
                .map(|column| scalar(plan.clone(), column.slot, column.ty))
                .collect());
        }
        if !is_in_order {
            return unsupported(
                "assigning several subscripts from a subquery that is volatile, limited or locking",
            );
        }
        let (inner, kept) = (self.new_slot("row"), self.new_slot("row"));
        let fields = record(columns.iter().map(Column::expr).collect());
        let row = scalar(plan.computing(vec![(inner, fields)]), inner, Type::Record);
        let field = |at: usize| Expr::field(Expr::slot(kept, Type::Record), at, columns[at].ty);
        let first = Expr::new(
            ExprKind::Let(kept, Box::new(row), Box::new(field(0))),
            columns[0].ty,
        );
        Ok([first]
            .into_iter()
            .chain((1..columns.len()).map(field))
            .collect())
    }
}
