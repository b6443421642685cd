//! Resolves the names and types of a syntax tree by PostgreSQL's rules, and gives a plan.
//!
//! The parser accepts clauses of many dialects. So the binder lists every field of a node, and refuses what it does not
//! handle.

mod aggregate;
mod change;
mod coerce;
mod compare;
mod expr;
mod from;
mod function;
mod group;
mod insert;
mod literal;
mod order;
mod partial_index;
mod query;
mod scope;
mod select;
mod subquery;
mod window;
mod with;

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, Type};
use sqlparser::ast::{self, Spanned};

use crate::bind::scope::{Clause, Column, Level, Relation, Scope};
use crate::bind::with::CommonTable;
use crate::catalog::{Catalog, SqlColumn, SqlTable};
use crate::error::fail;
use crate::plan::{Action, Expr, OutputColumn, Plan, Query, Slot, Statement};
use crate::syntax::position;

/// A bound query with its named columns.
struct Rows {
    plan: Plan,
    columns: Vec<Column>,
}

impl Rows {
    fn slots(&self) -> Vec<Slot> {
        self.columns.iter().map(|column| column.slot).collect()
    }

    fn into_query(self) -> Query {
        let slots = self.slots();
        Query {
            plan: self.plan,
            slots,
        }
    }
}

struct Binder<'a> {
    text: &'a str,
    /// `None` in the expressions of a table's definition, which have no subqueries or parameters.
    catalog: Option<&'a dyn Catalog>,
    parameters: Vec<Type>,
    slot_names: Vec<String>,
    shared: Vec<Query>,
    tables: Vec<Arc<SqlTable>>,
    writes: bool,
    /// The innermost query, and those around it, outermost first.
    level: Level,
    outer: Vec<Level>,
    /// The WITH queries in scope, innermost last.
    common_tables: Vec<CommonTable>,
}

pub use partial_index::covers;

/// Binds a query, an insert, an update or a delete. A parameter of unknown type takes the type of its first use.
pub fn bind(
    text: &str,
    tree: &ast::Statement,
    catalog: &dyn Catalog,
    parameters: &[Type],
) -> Result<Statement> {
    let mut binder = Binder::new(text, Some(catalog), parameters);
    let (action, columns) = binder.statement(tree)?;
    Ok(binder.finish(action, columns))
}

pub fn bind_query(
    text: &str,
    query: &ast::Query,
    catalog: &dyn Catalog,
    parameters: &[Type],
) -> Result<Statement> {
    let mut binder = Binder::new(text, Some(catalog), parameters);
    let (action, columns) = binder.top_query(query)?;
    Ok(binder.finish(action, columns))
}

/// Binds a column's default. Returns it with the number of slots that it needs.
pub fn bind_default(text: &str, expr: &ast::Expr, column: &SqlColumn) -> Result<(Expr, usize)> {
    let mut binder = Binder::new(text, None, &[]);
    let value = binder.expr_in(Clause::Default, expr)?;
    Ok((binder.assign(value, column)?, binder.slot_names.len()))
}

/// Casts a bound value to a column's type, as an assignment does.
pub fn bind_assigned((value, slots): (Expr, usize), column: &SqlColumn) -> Result<(Expr, usize)> {
    let mut binder = Binder::new("", None, &[]);
    binder.slot_names.resize(slots, String::new());
    Ok((binder.assign(value, column)?, binder.slot_names.len()))
}

/// Binds a check or an index expression. The slot of a column is its position.
pub fn bind_on_row(
    text: &str,
    expr: &ast::Expr,
    table: &str,
    columns: &[SqlColumn],
    condition: bool,
) -> Result<(Expr, usize)> {
    let mut binder = Binder::new(text, None, &[]);
    let (visible, _) = binder.table_columns(table, columns);
    binder.level.scope = Scope::of(Relation::new(table.to_owned(), visible));
    let bound = match condition {
        true => binder.condition(Clause::Plain("CHECK"), expr)?,
        false => binder.expr_in(Clause::Plain("index expressions"), expr)?,
    };
    Ok((bound, binder.slot_names.len()))
}

type Bound = (Action, Option<Vec<OutputColumn>>);

impl<'a> Binder<'a> {
    fn new(text: &'a str, catalog: Option<&'a dyn Catalog>, parameters: &[Type]) -> Binder<'a> {
        Binder {
            text,
            catalog,
            parameters: parameters.to_vec(),
            slot_names: Vec::new(),
            shared: Vec::new(),
            tables: Vec::new(),
            writes: false,
            level: Level::default(),
            outer: Vec::new(),
            common_tables: Vec::new(),
        }
    }

    fn statement(&mut self, tree: &ast::Statement) -> Result<Bound> {
        match tree {
            ast::Statement::Query(query) => self.top_query(query),
            ast::Statement::Insert(insert) => self.insert(insert),
            ast::Statement::Update(update) => self.update(update),
            ast::Statement::Delete(delete) => self.delete(delete),
            _ => Err(Error::unsupported("this kind of statement")),
        }
    }

    fn top_query(&mut self, query: &ast::Query) -> Result<Bound> {
        use ast::SetExpr::{Delete, Insert, Update};
        if let Insert(change) | Update(change) | Delete(change) = &*query.body {
            query::refuse_clauses_after_change(query)?;
            return self.with(query.with.as_ref(), |binder| binder.statement(change));
        }
        let rows = self.query(query)?;
        let columns = rows.columns.iter().map(Column::output).collect();
        Ok((Action::Query(rows.into_query()), Some(columns)))
    }

    fn finish(self, action: Action, columns: Option<Vec<OutputColumn>>) -> Statement {
        let known = |ty| if ty == Type::Unknown { Type::Text } else { ty };
        Statement {
            action,
            columns,
            parameters: self.parameters.into_iter().map(known).collect(),
            slot_names: self.slot_names,
            shared: self.shared,
            tables: self.tables,
            writes: self.writes,
        }
    }

    fn new_slot(&mut self, name: impl Into<String>) -> Slot {
        self.slot_names.push(name.into());
        self.slot_names.len() - 1
    }

    /// Gives an error the position of a node, unless it has one.
    fn locate(&self, error: Error, node: &dyn Spanned) -> Error {
        match error.position() {
            Some(_) => error,
            None => error.at(position(self.text, node.span())),
        }
    }
}

fn syntax_error<T>(message: impl Into<String>) -> Result<T> {
    fail(SqlState::SYNTAX_ERROR, message)
}

fn unsupported<T>(what: impl std::fmt::Display) -> Result<T> {
    Err(Error::unsupported(what))
}
