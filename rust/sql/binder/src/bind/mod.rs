//! Resolves the names and types of a syntax tree and gives a plan. The rules are PostgreSQL's, except where
//! a step turns to `mysql`.
//!
//! The parser accepts clauses of many dialects. So the binder lists every field of a node, and refuses what it does not
//! handle.
//!
//! | folder | contents |
//! |---|---|
//! | `expr` | operators, literals, casts, collations and subqueries |
//! | `function` | calls of scalar, aggregate and window functions |
//! | `json` | the functions of SQL/JSON |
//! | `routine` | calls of the functions that users define |
//! | `from` | the tables, functions and joins of FROM |
//! | `query` | SELECT, its other clauses, and set operations |
//! | `changing` | INSERT, UPDATE, DELETE and MERGE |
//! | `user_types` | domains, composite types and ranges |
//! | `stored` | the stored form of definitions |
//! | `variables` | the variables of routines |
//! | `mysql` | the rules that differ in MySQL |

mod changing;
mod expr;
mod flat;
mod from;
mod function;
mod hints;
mod json;
mod mysql;
mod names;
mod needs;
mod parameters;
mod partitions;
mod policies;
mod query;
mod routine;
mod ruled_out;
mod scope;
mod stored;
mod system_columns;
mod user_types;
mod variables;

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_engine::Table;
use aurora_page::ObjectId;
use aurora_sql_catalog::materialized::refuse_materialized;
use aurora_sql_catalog::{
    FullName, Needs, Object, ObjectBody, OwnRange, SqlColumn, SqlTable, Use, View, short_name,
};
use aurora_sql_plan::{
    Action, Change, ColumnOrigin, Expr, OutputColumn, PartitionTree, Plan, Query, Slot, SlotSet,
    Statement,
};
use aurora_sql_syntax::error::syntax_error;
use aurora_sql_syntax::mysql::is_of_expressions;
use aurora_sql_syntax::tables::TriggerEvent;
use aurora_sql_syntax::{Dialect, position, refuse};
use rustc_hash::FxHashMap;
use sqlparser::ast::{self, Spanned};

use crate::bind::query::with::CommonTable;
use crate::bind::scope::{Clause, Column, Level, Relation, Scope};

/// A bound query with its named columns.
struct Rows {
    plan: Plan,
    columns: Vec<Column>,
}

impl Rows {
    fn new(plan: Plan, columns: Vec<Column>) -> Rows {
        Rows { plan, columns }
    }

    fn slots(&self) -> Vec<Slot> {
        self.columns.iter().map(|column| column.slot).collect()
    }

    fn into_query(self) -> Query {
        let slots = self.slots();
        Query::new(self.plan, slots)
    }
}

#[derive(Default)]
struct Binder<'a> {
    text: &'a str,
    /// That of the text that is being bound, which may be a view's or a default's.
    dialect: Dialect,
    /// `None` in a stored default, which names nothing.
    names: Option<&'a Namespace<'a>>,
    /// False in the expressions of a table's definition, which have no subqueries or parameters.
    is_statement: bool,
    /// Whether the columns of its query become those of a view or a table.
    declares_columns: bool,
    parameters: Vec<Type>,
    inference: parameters::Inference,
    /// Set in a statement of a routine.
    variables: Option<Arc<ParameterNames>>,
    slot_names: Vec<String>,
    shared: Vec<Query>,
    changes: BTreeMap<usize, Change>,
    /// Set while a change through a view is bound.
    changed_view: Option<changing::ChangedView>,
    /// What a change does. It is set while that looks for its target, through any views.
    target_events: Option<Vec<TriggerEvent>>,
    tables: Vec<Arc<SqlTable>>,
    partitions: Vec<Arc<PartitionTree>>,
    assumed: Vec<(String, Option<Arc<Table>>)>,
    writes: bool,
    uses_insert_id: bool,
    /// Whether it is a data change in MySQL's dialect, whose triggers may assign user variables.
    is_mysql_change: bool,
    user_variables: OnceCell<mysql::UserVariables>,
    /// See [`bind_filling`].
    filled: Option<FullName>,
    needs: Needs,
    security: policies::Security,
    procedure: Option<Arc<aurora_sql_plan::ProcedureCall>>,
    /// The trees of the tables whose `xmin` is named.
    xmin_of: RefCell<BTreeSet<ObjectId>>,
    /// The tables whose `ctid` is named, and those whose `ctid` a view shows.
    ctid_of: RefCell<Vec<Arc<SqlTable>>>,
    shown_ctid_of: Vec<Arc<SqlTable>>,
    /// The views that are being expanded, innermost last, and the number of all so far.
    views: Vec<Arc<Object>>,
    view_count: usize,
    /// The defaults of the columns of those views, innermost first.
    view_defaults: Vec<(Slot, String)>,
    /// The locking clauses that apply to the view or the subquery whose SELECT is bound next.
    passed_locks: Vec<ast::LockClause>,
    /// Whether the text will be stored as that of a view or a domain.
    keeps_text: bool,
    /// Set while the overloads of extensions in a text are looked for.
    overloads: Option<function::overloads::Overloads>,
    citext_choice: Option<function::citext::Choice>,
    intarray_choice: function::intarray::Choice,
    /// Set while the stored form of a text is made, or a stored text gets its present names.
    rewrite: Option<Box<stored::Rewrite<'a>>>,
    /// Whether the text will be stored as a statement of an unquoted body.
    records_body: bool,
    /// In a stored statement of such a body: what its names stand for, and the relation that it changes.
    body_uses: Option<Vec<Use>>,
    stored_target: Option<stored::StoredTarget>,
    /// For each field that a text which will be stored reads: what that belongs to.
    fields_read: RefCell<Vec<Use>>,
    /// Set while the calls in a view or a check are listed.
    calls: Option<aurora_sql_catalog::Calls>,
    /// Whether `t.*` in a row or in parentheses is one value, as it was for the views of earlier releases.
    keeps_rows_whole: bool,
    /// The parts of the expressions that aliases and aggregates have repeated.
    copied_parts: usize,
    /// The relations and types that the text itself names, each with the slots of its columns.
    uses: Vec<(Use, Vec<Slot>)>,
    /// The slots that a select list passes on without an expression.
    passed: SlotSet,
    /// For each table that a query names: the index of its entry in `needs`, and the slots of its columns.
    scanned: Vec<(usize, Vec<Slot>)>,
    /// The slots of the columns of MySQL's catalog that have the sizes of tables.
    table_sizes: Vec<Slot>,
    /// The fields of the records in slots, where they are known.
    records: FxHashMap<Slot, std::rc::Rc<user_types::Layout>>,
    /// The column names of the scalar subqueries, by the address of their trees.
    subquery_names: FxHashMap<usize, String>,
    in_domain: user_types::InDomain,
    routines: routine::Routines<'a>,
    /// That of the column whose default is being bound.
    own_range: Option<OwnRange>,
    /// The OIDs of the domains, and the types built from them, to which an expression on a row casts a column.
    entered_types: Vec<u32>,
    /// Where the columns of MySQL's FROM clauses come from.
    origins: Vec<Arc<ColumnOrigin>>,
    /// The innermost query, and those around it, outermost first.
    level: Level,
    outer: Vec<Level>,
    /// The WITH queries in scope, innermost last.
    common_tables: Vec<CommonTable>,
}

pub use changing::trigger_condition::{
    bind_new_trigger_condition, bind_trigger_condition, marked_trigger_condition,
};
pub use changing::{columns_of_tables, writable_columns};
pub use expr::collate::has_inner_texts;
pub use function::overloads::{marked_default, marked_on_row, marked_query};
pub use names::Namespace;
pub use partitions::{bind_partition_key, bind_partition_tree, comparable_bound};
pub use policies::bind_policy;
pub use query::column_name::name_for;
pub use routine::{
    Support, bind_body_statement, bind_parameter_default, bind_row_type, bind_support,
    stored_body_statement,
};
pub use stored::{shown, with_present_names, with_stored_constants};
pub use user_types::{
    DomainRule, bind_domain_check, bind_domain_default, bind_domain_guard, bind_domain_rules,
};
pub use variables::{
    Meaning, ParameterNames, ValueType, bind_conversion, bind_embedded, bind_named,
    bind_variable_types,
};

/// Binds a query, an insert, an update or a delete. A parameter of unknown type takes the type of its first use.
pub fn bind(
    text: &str,
    tree: &ast::Statement,
    names: &Namespace<'_>,
    parameters: &[Type],
) -> Result<Statement> {
    let mut binder = Binder::of_statement(text, names, parameters);
    let bound = binder.statement(tree);
    let (action, columns) = bound.map_err(|error| binder.inference.explain(error))?;
    binder.finish(action, columns)
}

/// Binds the INSERT that fills a new table in MySQL's dialect. A temporary table may share the name of another. The
/// query then reads the one that has existed before.
pub fn bind_filling(
    text: &str,
    tree: &ast::Statement,
    names: &Namespace<'_>,
    table: FullName,
    variables: Option<&Arc<ParameterNames>>,
    types: &[Type],
) -> Result<Statement> {
    let mut binder = Binder::of_statement(text, names, types);
    if let Some(variables) = variables {
        binder.name_parameters(variables);
    }
    binder.filled = Some(table);
    let (action, columns) = binder.statement(tree)?;
    binder.finish(action, columns)
}

/// Binds the query of a schema change. Also returns the relations and types that it names.
pub fn bind_query(
    text: &str,
    query: &ast::Query,
    names: &Namespace<'_>,
) -> Result<(Statement, Vec<Use>)> {
    query_with_uses(Binder::of_statement(text, names, &[]), query)
}

/// Binds the query of a new view, as [`bind_query`] does.
pub fn bind_view(
    text: &str,
    query: &ast::Query,
    names: &Namespace<'_>,
) -> Result<(Statement, Vec<Use>)> {
    let mut binder = Binder::of_statement(text, names, &[]);
    binder.keeps_text = true;
    query_with_uses(binder, query)
}

/// Binds the stored query of a materialized view, with the privileges and policies of the current user.
pub fn bind_stored_view(names: &Namespace<'_>, name: FullName, view: View) -> Result<Statement> {
    let (mut binder, object) = (
        Binder::of_statement("", names, &[]),
        Object::new(0, name, ObjectBody::View(view.clone())),
    );
    let rows = binder.view_rows(&Arc::new(object), &view)?;
    let columns = rows.columns.iter().map(Column::output).collect();
    binder.finish(Action::Query(rows.into_query()), Some(columns))
}

fn query_with_uses(mut binder: Binder<'_>, query: &ast::Query) -> Result<(Statement, Vec<Use>)> {
    binder.declares_columns = true;
    let (action, columns) = binder.top_query(query)?;
    let uses = match &action {
        Action::Query(query) => binder.take_uses(&query.plan),
        Action::Change(_) => return unsupported("a data change in this statement"),
    };
    refuse(&[(
        !binder.parameters.is_empty(),
        "a parameter in this statement",
    )])?;
    Ok((binder.finish(action, columns)?, uses))
}

/// Binds a column's stored default. Returns it with the number of slots that it needs.
pub fn bind_default(text: &str, expr: &ast::Expr, column: &SqlColumn) -> Result<(Expr, usize)> {
    bind_new_default((text, None), expr, column)
}

/// The same for a default that may call a user's function.
pub fn bind_stored_default(
    names: &Namespace<'_>,
    text: &str,
    column: &SqlColumn,
) -> Result<(Expr, usize)> {
    // Only a default that calls a routine may name a user's type, which then has its schema.
    let has_routine = !aurora_sql_syntax::routines::marked_routines(text).is_empty();
    let mut binder = Binder::new(text, has_routine.then_some(names));
    (binder.dialect, binder.is_statement) = (Dialect::Postgres, has_routine);
    binder.routines = routine::Routines::new(Some(names));
    default_for(&mut binder, &aurora_sql_syntax::parse_expr(text)?, column)
}

/// The same for a default that is being declared, and may name a type.
pub fn bind_new_default(
    (text, names): Written<'_>,
    expr: &ast::Expr,
    column: &SqlColumn,
) -> Result<(Expr, usize)> {
    default_for(&mut Binder::new(text, names), expr, column)
}

fn default_for(
    binder: &mut Binder<'_>,
    expr: &ast::Expr,
    column: &SqlColumn,
) -> Result<(Expr, usize)> {
    let text = binder.text;
    binder.in_domain.stored = column
        .domain_default()
        .filter(|default| default.text == text);
    binder.own_range = OwnRange::of(column.ty);
    binder.level.clause = Clause::Default;
    if let Some(value) = binder.wrapped_default(text, column)? {
        return Ok((value, binder.slot_names.len()));
    }
    let value = binder.expr(expr)?;
    Ok((binder.assign(value, column)?, binder.slot_names.len()))
}

/// The text of a statement, and what its names stand for.
type Written<'a> = (&'a str, Option<&'a Namespace<'a>>);

/// Casts a bound value to a column's type, as an assignment does.
pub fn bind_assigned((value, slots): (Expr, usize), column: &SqlColumn) -> Result<(Expr, usize)> {
    let mut binder = Binder::new("", None);
    binder.slot_names.resize(slots, String::new());
    Ok((binder.assign(value, column)?, binder.slot_names.len()))
}

/// Binds the value of the column at a position, assigned to another column. The slot of a column is its position.
pub fn bind_converted(
    names: &Namespace<'_>,
    columns: &[SqlColumn],
    position: usize,
    to: &SqlColumn,
) -> Result<(Expr, usize)> {
    bind_copy(names, (columns, position), to, |value| {
        mysql::copied(mysql::cut(value, &columns[position], to)?, to)
    })
}

/// The same for an `ENUM` or a `SET` whose values keep their numbers, whatever their new labels.
pub fn bind_relabeled(
    names: &Namespace<'_>,
    columns: &[SqlColumn],
    position: usize,
    to: &SqlColumn,
) -> Result<(Expr, usize)> {
    bind_copy(names, (columns, position), to, mysql::label_number)
}

fn bind_copy(
    names: &Namespace<'_>,
    (columns, position): (&[SqlColumn], usize),
    to: &SqlColumn,
    convert: impl FnOnce(Expr) -> Result<Expr>,
) -> Result<(Expr, usize)> {
    let mut binder = Binder::new("", Some(names));
    let (visible, _) = binder.table_columns("", columns);
    binder.level.scope = Scope::of(Relation::new(String::new(), visible));
    let name = ast::Expr::Identifier(ast::Ident::with_quote('`', &columns[position].name));
    let value = binder.expr_in(Clause::Plain("conversions"), &name)?;
    let value = binder.assign(convert(value)?, to)?;
    let mut value = binder.now_for_null(value, to)?;
    if !binder.has_mode(aurora_datum::SqlMode::STRICT) {
        value = binder.forgiving_null(value, to)?;
    }
    Ok((value, binder.slot_names.len()))
}

/// Binds the expression of a generated column in MySQL's dialect. The slot of a column is its position.
pub fn bind_generated(
    (text, names): Written<'_>,
    expr: &ast::Expr,
    columns: &[SqlColumn],
    to: &SqlColumn,
) -> Result<(Expr, usize)> {
    let mut binder = Binder::new(text, names);
    let (value, _) = on_row(&mut binder, expr, "", columns, false)?;
    Ok((binder.assign(value, to)?, binder.slot_names.len()))
}

/// Binds the value by which MySQL sorts a column. The slot of a column is its position.
pub fn bind_order_key(
    names: &Namespace<'_>,
    columns: &[SqlColumn],
    position: usize,
) -> Result<Expr> {
    let (visible, _) = Binder::new("", Some(names)).table_columns("", columns);
    let column = visible.iter().find(|column| column.slot == position);
    mysql::order_key(column.map_or(Expr::null(Type::Text), Column::expr))
}

/// Binds a check or an index expression. The slot of a column is its position.
pub fn bind_on_row(
    (text, names): Written<'_>,
    expr: &ast::Expr,
    table: &str,
    columns: &[SqlColumn],
    condition: bool,
) -> Result<(Expr, usize)> {
    let mut binder = Binder::new(text, names);
    on_row(&mut binder, expr, table, columns, condition)
}

/// An expression that a table will store.
pub struct StoredExpr {
    pub value: Expr,
    /// The number of slots that it needs.
    pub slots: usize,
    /// The user-defined types that it names, each with its name as that is written.
    pub types: Vec<(Vec<String>, Type)>,
}

/// As [`bind_on_row`], for an expression that the table will store.
pub fn bind_stored(
    (text, names): Written<'_>,
    expr: &ast::Expr,
    table: &str,
    columns: &[SqlColumn],
    condition: bool,
) -> Result<StoredExpr> {
    let mut binder = Binder::new(text, names);
    let (value, slots) = on_row(&mut binder, expr, table, columns, condition)?;
    Ok(StoredExpr {
        value,
        slots,
        types: binder.stored_types()?,
    })
}

fn on_row(
    binder: &mut Binder<'_>,
    expr: &ast::Expr,
    table: &str,
    columns: &[SqlColumn],
    condition: bool,
) -> Result<(Expr, usize)> {
    let table = short_name(table);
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
    fn of_statement(text: &'a str, names: &'a Namespace<'a>, parameters: &[Type]) -> Binder<'a> {
        // An enum may have got new labels since the statement was prepared.
        let current = |ty: &Type| match ty.is_defined() {
            true => names.objects.type_with(ty.oid()).unwrap_or(Type::Unknown),
            false => *ty,
        };
        let parameters = Vec::from_iter(parameters.iter().map(current));
        Binder {
            is_statement: true,
            inference: parameters::Inference::new(&parameters),
            parameters,
            assumed: names.assumed.clone(),
            ..Binder::new(text, Some(names))
        }
    }

    fn new(text: &'a str, names: Option<&'a Namespace<'a>>) -> Binder<'a> {
        Binder {
            text,
            dialect: names.map_or(Dialect::Postgres, |names| names.path.dialect),
            routines: routine::Routines::new(names),
            names,
            ..Binder::default()
        }
    }

    fn statement(&mut self, tree: &ast::Statement) -> Result<Bound> {
        if self.is_mysql() && !matches!(tree, ast::Statement::Query(_)) {
            return self.mysql_change(tree);
        }
        match tree {
            ast::Statement::Query(query) => self.top_query(query),
            ast::Statement::Insert(insert) => self.insert(insert),
            ast::Statement::Update(update) => self.update(update),
            ast::Statement::Delete(delete) => self.delete(delete),
            ast::Statement::Merge(merge) => self.merge(merge),
            ast::Statement::Call(call) => self.call_statement(call),
            _ => Err(Error::unsupported("this kind of statement")),
        }
    }

    fn top_query(&mut self, query: &ast::Query) -> Result<Bound> {
        if let Some(change) = query::change_in(query)? {
            return self.top_with(query.with.as_ref(), |binder| binder.statement(change));
        }
        let tail = query::order::Tail::of(query)?;
        let has_limit = tail.count.is_some();
        let mut rows = self.top_with(query.with.as_ref(), |binder| {
            binder.body(&query.body, tail, &[])
        })?;
        if self.is_mysql() {
            if has_limit {
                mysql::count_found_rows(&mut rows.plan, self.text);
            }
            rows = self.mysql_result(rows, !self.declares_columns)?;
            let is_plain = self.shared.is_empty() && !rows.plan.may_add_nulls();
            for base in rows.columns.iter_mut().flat_map(|of| &mut of.base) {
                base.is_not_null &= is_plain;
            }
        }
        let output = |column: &Column| OutputColumn {
            origin: self.origin_of(column).cloned(),
            ty: self.result_type(&column.expr()),
            ..column.output()
        };
        let columns = rows.columns.iter().map(output).collect();
        Ok((Action::Query(rows.into_query()), Some(columns)))
    }

    fn finish(
        mut self,
        mut action: Action,
        columns: Option<Vec<OutputColumn>>,
    ) -> Result<Statement> {
        let main = if let Action::Change(change) = &action {
            Some(&**change)
        } else {
            None
        };
        for (target, _) in self.changes.values().chain(main).flat_map(Change::targets) {
            refuse_materialized(target.table.table(), "change")?;
        }
        self.note_columns_read(&action);
        let known = |ty| if ty == Type::Unknown { Type::Text } else { ty };
        let forgives = match &action {
            Action::Query(_) => self.is_mysql() && self.procedure.is_none(),
            Action::Change(change) => change
                .in_turn
                .as_ref()
                .is_some_and(|rules| rules.skips_violations),
        };
        self.add_policies(&mut action)?;
        self.drop_ruled_out_calls(&mut action);
        self.separate_batch_calls(&mut action);
        Ok(Statement {
            inferred: self.inferred(),
            forgives,
            action,
            columns,
            parameters: self.parameters.into_iter().map(known).collect(),
            slot_names: self.slot_names,
            shared: self.shared,
            changes: self.changes,
            tables: self.tables,
            partitions: self.partitions,
            assumed: self.assumed,
            writes: self.writes,
            uses_insert_id: self.uses_insert_id,
            is_expression: self.dialect == Dialect::MySql
                && (self.procedure.is_some() || is_of_expressions(self.text)),
            procedure: self.procedure,
            needs: Needs {
                objects: self.names.map(|names| names.objects.clone()),
                xmin_of: self.xmin_of.into_inner().into_iter().collect(),
                large_stack: self.needs.large_stack || self.view_count > 1,
                ..self.needs
            },
        })
    }

    fn is_mysql(&self) -> bool {
        self.dialect == Dialect::MySql
    }

    fn new_slot(&mut self, name: impl Into<String>) -> Slot {
        self.slot_names.push(name.into());
        self.slot_names.len() - 1
    }

    /// Gives an error the position of a node, unless it has one.
    fn locate(&self, error: Error, node: &dyn Spanned) -> Error {
        match error.position() {
            Some(_) => error,
            // The node is in a view's text.
            None if !self.views.is_empty() => error,
            None if self.is_mysql() => aurora_sql_syntax::mysql::in_chars(
                self.text,
                error.at(position(self.text, node.span())),
            ),
            None => error.at(position(self.text, node.span())),
        }
    }
}

/// The error for a row or a subquery with the wrong number of columns.
fn wrong_width<T>(message: &str) -> Result<T> {
    Err(Error::new(SqlState::SYNTAX_ERROR, message).mysql(1241))
}

fn unsupported<T>(what: impl std::fmt::Display) -> Result<T> {
    Err(Error::unsupported(what))
}

fn slots_read<'e>(values: impl IntoIterator<Item = &'e Expr>) -> SlotSet {
    let mut read = SlotSet::new();
    for value in values {
        value.add_slots(&mut read);
    }
    read
}
