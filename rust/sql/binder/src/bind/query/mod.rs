//! Queries: set operations and VALUES, with the clauses that follow them.

pub(super) mod column_name;
pub(super) mod group;
pub(super) mod locks;
pub(super) mod order;
pub(super) mod select;
pub(super) mod traversal;
pub(super) mod with;

use aurora_datum::{Modifier, Result, Type, common_type};
use aurora_sql_plan::{Derivation, Expr, ExprKind, Plan, Query, SetKind, Shape};
use aurora_sql_syntax::refuse;
use sqlparser::ast::{self, SetExpr, SetQuantifier};

use crate::bind::expr::collate::checked;
use crate::bind::expr::compare::check_comparable;
use crate::bind::query::order::Tail;
use crate::bind::query::select::{OUTPUT_COLUMNS_MAX, Output};
use crate::bind::scope::{Clause, Column, Relation, Scope};
use crate::bind::{Binder, Rows, mysql, syntax_error, unsupported};

/// A set operation decides the type of a literal in its inputs, so they leave it unknown.
static UNDECIDED: [(Type, Modifier); OUTPUT_COLUMNS_MAX] =
    [(Type::Unknown, Modifier::None); OUTPUT_COLUMNS_MAX];

/// The data change that the parser has read as a query, if it is one.
pub(super) fn change_in(query: &ast::Query) -> Result<Option<&ast::Statement>> {
    use SetExpr::{Delete, Insert, Merge, Update};
    let (Insert(change) | Update(change) | Delete(change) | Merge(change)) = &*query.body else {
        return Ok(None);
    };
    if matches!(change, ast::Statement::Merge(_))
        && query.with.as_ref().is_some_and(|with| with.recursive)
    {
        return syntax_error("WITH RECURSIVE is not supported for MERGE statement");
    }
    match Tail::of(query)?.is_empty() {
        true => Ok(Some(change)),
        false => syntax_error("INSERT, UPDATE and DELETE take no ORDER BY, LIMIT or FOR UPDATE"),
    }
}

fn uneven_values<T>() -> Result<T> {
    syntax_error("VALUES lists must all be the same length").map_err(|error| error.mysql(1136))
}

/// Whether a set operation keeps duplicates.
pub(super) fn is_all(quantifier: SetQuantifier) -> Result<bool> {
    match quantifier {
        SetQuantifier::All => Ok(true),
        SetQuantifier::None | SetQuantifier::Distinct => Ok(false),
        _ => unsupported("a set operation BY NAME"),
    }
}

impl Binder<'_> {
    pub(super) fn query(&mut self, query: &ast::Query) -> Result<Rows> {
        self.query_for(query, &[])
    }

    /// `expected` has the types that the literals and parameters of the select list take.
    pub(super) fn query_for(
        &mut self,
        query: &ast::Query,
        expected: &[(Type, Modifier)],
    ) -> Result<Rows> {
        let tail = Tail::of(query)?;
        self.with(query.with.as_ref(), |binder| {
            binder.body(&query.body, tail, expected)
        })
    }

    pub(super) fn body(
        &mut self,
        body: &SetExpr,
        tail: Tail<'_>,
        expected: &[(Type, Modifier)],
    ) -> Result<Rows> {
        self.nested(Scope::default(), |binder| {
            let rows = match body {
                SetExpr::Select(select) => return binder.select(select, tail, expected),
                SetExpr::Query(query) if !binder.is_mysql() && Tail::of(query)?.is_empty() => {
                    return binder.with(query.with.as_ref(), |binder| {
                        binder.body(&query.body, tail, expected)
                    });
                }
                SetExpr::Query(query) => {
                    binder.query_for(query, if tail.is_empty() { expected } else { &[] })?
                }
                SetExpr::Values(values) => binder.values(values)?,
                SetExpr::SetOperation {
                    left,
                    op,
                    set_quantifier,
                    right,
                } => binder.set_operation(left, *op, is_all(*set_quantifier)?, right)?,
                SetExpr::Table(table) => binder.whole_table(table)?,
                _ => return unsupported("a data change within a query"),
            };
            if tail.is_empty() {
                return Ok(rows);
            }
            refuse(&[(
                !tail.locks.is_empty(),
                "FOR UPDATE after VALUES, a set operation or parentheses",
            )])?;
            binder.level.scope = Scope::of(Relation::new(String::new(), rows.columns.clone()));
            let mut outputs: Vec<_> = rows.columns.iter().map(Output::of).collect();
            let arrangement = binder.in_clause(Clause::Plain("ORDER BY"), |binder| {
                binder.arrangement(None, tail, &mut outputs)
            })?;
            let is_computed =
                outputs.len() > rows.columns.len() && matches!(body, SetExpr::SetOperation { .. });
            refuse(&[(
                is_computed && !binder.is_mysql(),
                "an expression in the ORDER BY of a set operation",
            )])?;
            binder.arranged(rows.plan, outputs, arrangement, tail)
        })
    }

    pub(super) fn rows_of<'t>(
        &self,
        values: &'t ast::Values,
    ) -> Result<&'t [ast::Parens<Vec<ast::Expr>>]> {
        let ast::Values {
            explicit_row,
            value_keyword,
            rows,
        } = values;
        if !self.is_mysql()
            && (*explicit_row || *value_keyword || rows.iter().any(|row| row.content.is_empty()))
        {
            return syntax_error("write VALUES (value, ...), ...");
        }
        if rows
            .iter()
            .any(|row| row.content.len() != rows[0].content.len())
        {
            return uneven_values();
        }
        Ok(rows)
    }

    fn values(&mut self, values: &ast::Values) -> Result<Rows> {
        let written = self.rows_of(values)?;
        let bound: Vec<Vec<Expr>> = self.in_clause(Clause::Plain("VALUES"), |binder| {
            written
                .iter()
                .map(|row| binder.row_fields(&row.content))
                .collect()
        })?;
        let width = bound.first().map_or(0, Vec::len);
        if bound.iter().any(|row| row.len() != width) {
            return uneven_values();
        }
        let mut bound: Vec<_> = bound.into_iter().map(Vec::into_iter).collect();
        let (mut rows, mut columns) = (vec![Vec::new(); written.len()], Vec::new());
        for position in 0..width {
            let cells = bound.iter_mut().filter_map(Iterator::next).collect();
            let (cells, ty) = match self.is_mysql() {
                true => mysql::as_column(cells)?,
                false => self.unify(cells, "VALUES")?,
            };
            let shape = Shape {
                collation: checked(Derivation::of_all(&cells))?,
                ..cells[0].shape
            };
            let name = match self.is_mysql() {
                true => format!("column_{position}"),
                false => format!("column{}", position + 1),
            };
            let slot = self.new_slot(&name);
            self.note_records(slot, ty, &cells);
            rows.iter_mut()
                .zip(cells)
                .for_each(|(row, cell): (&mut Vec<Expr>, _)| row.push(cell));
            columns.push(Column {
                shape,
                ..Column::new(&name, slot, ty)
            });
        }
        let slots = columns.iter().map(|column| column.slot).collect();
        Ok(Rows::new(Plan::Values { rows, slots }, columns))
    }

    pub(super) fn set_input(&mut self, body: &SetExpr) -> Result<Rows> {
        self.body(body, Tail::default(), &UNDECIDED)
    }

    fn set_operation(
        &mut self,
        left: &SetExpr,
        operator: ast::SetOperator,
        all: bool,
        right: &SetExpr,
    ) -> Result<Rows> {
        let kind = match operator {
            ast::SetOperator::Union => SetKind::Union,
            ast::SetOperator::Intersect => SetKind::Intersect,
            ast::SetOperator::Except => SetKind::Except,
            ast::SetOperator::Minus => {
                return syntax_error("syntax error at or near \"MINUS\": use EXCEPT");
            }
        };
        let (left, right) = (self.set_input(left)?, self.set_input(right)?);
        self.combined(kind, all, left, right)
    }

    pub(super) fn combined(
        &mut self,
        kind: SetKind,
        all: bool,
        left: Rows,
        right: Rows,
    ) -> Result<Rows> {
        let construct = format!("{kind:?}").to_uppercase();
        if left.columns.len() != right.columns.len() {
            return syntax_error(format!(
                "each {construct} query must have the same number of columns"
            ))
            .map_err(|error| error.mysql(1222));
        }
        let mut columns = self.fresh_columns(&left.columns);
        for (column, other) in columns.iter_mut().zip(&right.columns) {
            if (column.ty, column.modifier) != (other.ty, other.modifier) {
                column.modifier = Modifier::None;
            }
            column.base = None;
            column.shape.domain = column
                .shape
                .domain
                .filter(|own| other.shape.domain == Some(*own));
            (column.ty, column.shape) = match self.is_mysql() {
                true => mysql::column_type(&[column.expr(), other.expr()])?,
                false => (
                    common_type(&[column.ty, other.ty], &construct)?,
                    Shape {
                        collation: checked(column.shape.collation.merged(other.shape.collation))?,
                        ..column.shape
                    },
                ),
            };
            self.note_combined_records(column, other);
            if !all || kind != SetKind::Union {
                check_comparable(column.ty)?;
            }
        }
        let (left, right) = (
            self.conformed(left, &columns)?,
            self.conformed(right, &columns)?,
        );
        if kind != SetKind::Union && self.has_loose_text(&columns)? {
            return self.matching_rows((kind, all), left, right, columns);
        }
        let mut inputs = match left.plan {
            // A chain of unions becomes one operator, so that it does not nest.
            Plan::Set {
                kind: SetKind::Union,
                inputs,
                slots,
                ..
            } if kind == SetKind::Union && slots == left.slots => inputs,
            plan => vec![Query::new(plan, left.slots)],
        };
        inputs.push(right);
        let slots: Vec<_> = columns.iter().map(|column| column.slot).collect();
        let mut plan = Plan::Set {
            kind,
            all: all || kind == SetKind::Union,
            inputs,
            slots,
            order: Vec::new(),
        };
        if kind == SetKind::Union && !all {
            plan = self.distinct_by(plan, columns.iter().map(Column::expr))?;
        }
        Ok(Rows { plan, columns })
    }

    /// Notes that a column also gets the values of another. A literal there, such as NULL, says nothing about fields.
    pub(super) fn note_combined_records(&mut self, column: &Column, other: &Column) {
        match other.ty {
            Type::Unknown => {}
            ty if ty == column.ty => {
                self.note_records(column.slot, ty, &[column.expr(), other.expr()])
            }
            ty if ty == self.with_row_type(&column.expr()) => {}
            _ => self.note_records(column.slot, column.ty, &[]),
        }
    }

    /// Casts the columns of a query to the types of others.
    pub(super) fn conformed(&mut self, mut rows: Rows, columns: &[Column]) -> Result<Query> {
        let (mut casts, mut slots) = (Vec::new(), rows.slots());
        for ((column, wanted), slot) in rows.columns.iter().zip(columns).zip(&mut slots) {
            if self.is_mysql() {
                let value = mysql::conformed_column(column.expr(), &wanted.expr())?;
                if value.as_slot().is_none() {
                    *slot = self.new_slot(&column.name);
                    casts.push((*slot, value));
                }
                continue;
            }
            if column.ty == wanted.ty {
                continue;
            }
            if let Some(literal) = undecided_value(&mut rows.plan, column) {
                *literal = self.cast(literal.clone(), wanted.ty)?;
                continue;
            }
            *slot = self.new_slot(&column.name);
            casts.push((*slot, self.cast(column.expr(), wanted.ty)?));
        }
        Ok(Query::new(rows.plan.computing(casts), slots))
    }
}

/// The literal or parameter that a column of unknown type holds.
fn undecided_value<'p>(plan: &'p mut Plan, column: &Column) -> Option<&'p mut Expr> {
    match plan {
        _ if column.ty != Type::Unknown => None,
        Plan::Compute { columns, .. } => {
            let value = columns
                .iter_mut()
                .find(|(slot, _)| *slot == column.slot)
                .map(|(_, value)| value);
            value.filter(|value| {
                matches!(value.kind, ExprKind::Constant(_) | ExprKind::Parameter(_))
            })
        }
        Plan::Sort { input, .. } | Plan::Limit { input, .. } => undecided_value(input, column),
        _ => None,
    }
}
