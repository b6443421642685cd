//! The names that an expression can see, and what its clause allows.

use std::rc::Rc;
use std::sync::Arc;

use aurora_datum::{Error, Field, Modifier, Result, SqlState, Type};
use aurora_sql_catalog::{FullName, SqlColumn, SqlTable, hashed_oid};
use aurora_sql_plan::{
    AggregateCall, BaseColumn, Derivation, Expr, ExprKind, OutputColumn, SetCall, Shape, Slot,
    SlotSet, Window,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Dialect, name_of};
use sqlparser::ast;

use crate::bind::from::presence::Presence;
use crate::bind::hints::{missing_relation, with_similar_columns};
use crate::bind::query::locks::Derived;
use crate::bind::stored::Kept;
use crate::bind::{Binder, mysql, unsupported};

#[derive(Clone, Debug)]
pub(super) struct Column {
    pub name: String,
    pub slot: Slot,
    pub ty: Type,
    pub modifier: Modifier,
    pub base: Option<BaseColumn>,
    pub shape: Shape,
}

impl Column {
    /// A computed column, of which only the type is known.
    pub fn new(name: impl Into<String>, slot: Slot, ty: Type) -> Column {
        Column {
            name: name.into(),
            slot,
            ty,
            modifier: Modifier::None,
            base: None,
            shape: Shape::default(),
        }
    }

    pub fn expr(&self) -> Expr {
        Expr::slot(self.slot, self.ty)
            .with_shape(Shape {
                is_computed: false,
                is_invisible: false,
                ..self.shape
            })
            .derived(self.shape.collation.as_column())
    }

    pub fn output(&self) -> OutputColumn {
        OutputColumn {
            name: self.name.clone(),
            ty: self.ty,
            modifier: self.modifier,
            base: self.base,
            origin: None,
            shape: self.shape,
        }
    }
}

pub(super) fn shape_in_postgres(column: &SqlColumn) -> Shape {
    Shape {
        collation: column
            .collation
            .map_or(Derivation::Database, Derivation::Implicit),
        domain: column.domain,
        ..Shape::default()
    }
}

/// Marks columns as all those of the relation with this OID.
pub(super) fn set_base(columns: &mut [Column], relation: u32) {
    for (column, number) in columns.iter_mut().zip(1..=u16::MAX) {
        column.base = Some(BaseColumn {
            relation,
            number,
            ..BaseColumn::default()
        });
    }
}

/// An item of a FROM clause.
#[derive(Clone, Default)]
pub(super) struct Relation {
    pub name: String,
    pub columns: Vec<Column>,
    /// For a stored table, the slots of all its columns, hidden ones too.
    pub table: Option<(Arc<SqlTable>, Vec<Slot>)>,
    /// The columns that `*` leaves out: `tableoid` in the catalog, and those of SEARCH and CYCLE within their own query.
    pub unlisted: Vec<Column>,
    /// Whether it is a table of the catalog, and not one of its views.
    pub is_catalog_table: bool,
    /// The full name of a relation without an alias.
    pub origin: Option<FullName>,
    /// A function with one column: its name stands for that column and not for a record.
    pub is_scalar: bool,
    /// Whether an outer join can replace its row by nulls.
    pub is_optional: bool,
    /// If so and it is no table, what tells whether that has happened.
    pub presence: Option<Rc<Presence>>,
    /// Its whole row as the catalog has it now, if an alias or a stored view knows the columns differently.
    pub own_row: Option<Expr>,
    /// While a stored text gets its present names: what the new text calls it, if that is not `name`.
    pub present_name: Option<String>,
    /// While a text is bound to be printed: where it stands in a FROM clause.
    pub span: Option<sqlparser::tokenizer::Span>,
    /// Set for a view or a subquery in a query that locks rows.
    pub derived: Option<Rc<Derived>>,
    /// In the RETURNING clause of an INSERT: whether the row is new, and was not updated by ON CONFLICT.
    pub is_inserted: Option<Expr>,
    /// Set for the old and the new row of RETURNING: whether the change has no such row.
    pub is_absent: Option<Expr>,
}

/// A record of these columns, with their names.
pub(super) fn row_of(columns: &[Column]) -> Expr {
    let names = columns.iter().map(|column| column.name.clone()).collect();
    let fields = columns.iter().map(Column::expr).collect();
    Expr::new(ExprKind::Record(names, fields), Type::Record)
}

impl Relation {
    pub fn new(name: String, columns: Vec<Column>) -> Relation {
        Relation {
            name,
            columns,
            ..Relation::default()
        }
    }

    /// The value of its name.
    pub fn whole_row(&self) -> Result<Expr> {
        if let (true, [column]) = (self.is_scalar, &self.columns[..]) {
            return Ok(column.expr());
        }
        let record = (self.own_row.clone()).unwrap_or_else(|| row_of(&self.columns));
        if let Some(is_absent) = &self.is_absent {
            return Ok(record.null_when(is_absent.clone()));
        }
        match (&self.table, self.is_optional) {
            (_, false) => Ok(record),
            (Some((table, slots)), true) => {
                let key = table.key()[0];
                let is_absent = Expr::slot(slots[key], table.columns[key].ty).tested_for_null();
                let cases = vec![is_absent, Expr::null(Type::Record), record];
                Ok(Expr::case(cases, Type::Record))
            }
            (None, true) => {
                let Some(presence) = &self.presence else {
                    return unsupported(
                        "a row without columns on the nullable side of an outer join",
                    );
                };
                Ok(record.null_when(presence.is_absent()))
            }
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Scope {
    pub relations: Vec<Relation>,
    /// The columns that need no table name, in the order of `*`.
    pub columns: Vec<Column>,
}

impl Scope {
    pub fn of(relation: Relation) -> Scope {
        Scope {
            columns: relation.columns.clone(),
            relations: vec![relation],
        }
    }

    /// The relations without the old and the new row of RETURNING, which come last.
    fn unqualified(&self) -> &[Relation] {
        &self.relations[..self.relations.partition_point(|of| of.is_absent.is_none())]
    }

    pub fn extend(&mut self, other: Scope) -> Result<()> {
        for relation in other.relations {
            if !relation.name.is_empty()
                && self
                    .relations
                    .iter()
                    .any(|known| known.name == relation.name && !matches!((&known.origin, &relation.origin), (Some(one), Some(other)) if one != other))
            {
                let message = format!("table name \"{}\" specified more than once", relation.name);
                return fail(SqlState::DUPLICATE_ALIAS, message);
            }
            self.relations.push(relation);
        }
        self.columns.extend(other.columns);
        Ok(())
    }
}

/// The only column of a name, if there is one.
pub(super) fn find_column<'c>(
    dialect: Dialect,
    columns: &'c [Column],
    name: &str,
) -> Result<Option<&'c Column>> {
    let mut found = columns
        .iter()
        .filter(|column| dialect.same_column(&column.name, name));
    match (found.next(), found.next()) {
        (_, Some(_)) => fail(
            SqlState::AMBIGUOUS_COLUMN,
            format!("column reference \"{name}\" is ambiguous"),
        ),
        (column, None) => Ok(column),
    }
}

/// Where an expression stands.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Clause {
    /// The select list and ORDER BY, which allow everything.
    #[default]
    Output,
    GroupBy,
    /// The only row of an INSERT, which may have set-returning functions.
    InsertedRow,
    Having,
    AggregateArgument,
    WindowArgument,
    WindowKey,
    Default,
    /// A clause of this name without aggregates, window functions or set-returning functions.
    Plain(&'static str),
}

impl Clause {
    pub fn name(self) -> &'static str {
        match self {
            Clause::Output => "SELECT",
            Clause::GroupBy => "GROUP BY",
            Clause::Having => "HAVING",
            Clause::InsertedRow => "VALUES",
            Clause::AggregateArgument => "the arguments of an aggregate",
            Clause::WindowArgument | Clause::WindowKey => "window definitions and arguments",
            Clause::Default => "DEFAULT expressions",
            Clause::Plain(name) => name,
        }
    }
}

/// One SELECT while it is bound. An expression reads the result of a call that is listed here from its slot.
#[derive(Default)]
pub(super) struct Level {
    pub scope: Scope,
    pub clause: Clause,
    /// Its clauses FOR UPDATE and FOR SHARE.
    pub locks: Vec<ast::LockClause>,
    pub presences: Vec<Rc<Presence>>,
    pub aggregates: Vec<AggregateCall>,
    pub groupings: Vec<(Slot, Vec<Expr>)>,
    pub windows: Vec<Window>,
    pub named_windows: Vec<(String, ast::WindowSpec)>,
    pub set_calls: Vec<SetCall>,
    /// Set in the RETURNING clause of a MERGE.
    pub merge_action: Option<Slot>,
    pub mysql: mysql::Names,
}

impl Level {
    /// Whether one of the slots holds a column of its FROM clause.
    pub fn has_column_in(&self, slots: &SlotSet) -> bool {
        let relations = || self.scope.relations.iter();
        let named = relations()
            .flat_map(|of| of.columns.iter().chain(&of.unlisted))
            .chain(&self.scope.columns);
        let stored = relations()
            .flat_map(|of| &of.table)
            .flat_map(|(_, all)| all);
        named
            .map(|column| &column.slot)
            .chain(stored)
            .any(|slot| slots.contains(slot))
    }

    pub fn has_aggregate_in(&self, slots: &SlotSet) -> bool {
        self.aggregates
            .iter()
            .any(|call| slots.contains(&call.slot))
    }

    pub fn has_window_call_in(&self, slots: &SlotSet) -> bool {
        let mut calls = self.windows.iter().flat_map(|window| &window.calls);
        calls.any(|call| slots.contains(&call.slot))
    }
}

impl Binder<'_> {
    /// Binds something in a new level, whose outer level is the current one.
    pub(super) fn nested<T>(
        &mut self,
        scope: Scope,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let inner = Level {
            scope,
            ..Level::default()
        };
        self.outer.push(std::mem::replace(&mut self.level, inner));
        let bound = aurora_sql_syntax::recurse(|| bind(self));
        self.level = self.outer.pop().unwrap_or_default();
        bound
    }

    pub(super) fn in_clause<T>(
        &mut self,
        clause: Clause,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let before = std::mem::replace(&mut self.level.clause, clause);
        let bound = bind(self);
        self.level.clause = before;
        bound
    }

    fn scopes(&self) -> impl Iterator<Item = &Scope> {
        std::iter::once(&self.level)
            .chain(self.outer.iter().rev())
            .map(|level| &level.scope)
    }

    pub(super) fn visible_relations(&self) -> impl Iterator<Item = &Relation> {
        self.scopes().flat_map(|scope| &scope.relations)
    }

    /// Gives each column of a table a slot. Returns the visible columns and all slots.
    pub(super) fn table_columns(
        &mut self,
        alias: &str,
        columns: &[SqlColumn],
    ) -> (Vec<Column>, Vec<Slot>) {
        let (mut visible, mut slots) = (Vec::new(), Vec::new());
        for column in columns {
            let slot = self.new_slot(format!("{alias}.{}", column.name));
            slots.push(slot);
            if !column.hidden {
                visible.push(Column {
                    name: column.name.clone(),
                    slot,
                    ty: column.ty,
                    modifier: column.modifier,
                    base: None,
                    shape: if self.is_mysql()
                        || self
                            .names
                            .is_some_and(|names| names.path.dialect == Dialect::MySql)
                    {
                        mysql::shape_of(column)
                    } else {
                        shape_in_postgres(column)
                    },
                });
            }
        }
        (visible, slots)
    }

    /// The same for a table whose columns can be part of a result.
    pub(super) fn base_columns(
        &mut self,
        alias: &str,
        table: &SqlTable,
    ) -> (Vec<Column>, Vec<Slot>) {
        let (mut visible, slots) = self.table_columns(alias, &table.columns);
        set_base(&mut visible, hashed_oid(table.table(), "table", ""));
        let stored = table.columns.iter().filter(|column| !column.hidden);
        for (base, column) in visible.iter_mut().flat_map(|of| &mut of.base).zip(stored) {
            base.is_not_null = self.is_mysql() && !column.nullable;
        }
        (visible, slots)
    }

    /// Columns like these, in new slots.
    pub(super) fn fresh_columns(&mut self, columns: &[Column]) -> Vec<Column> {
        let fresh = |column: &Column| {
            let slot = self.new_slot(&column.name);
            self.note_records(slot, column.ty, &[column.expr()]);
            Column {
                slot,
                ..column.clone()
            }
        };
        columns.iter().map(fresh).collect()
    }

    /// The relation that `t`, `schema.t` or `database.schema.t` names.
    pub(super) fn relation(&self, path: &[String]) -> Result<&Relation> {
        let (name, schema) = path
            .split_last()
            .map_or(("", path), |(name, schema)| (name.as_str(), schema));
        let qualifies = |origin: &FullName| {
            schema.len() <= 2
                && schema
                    .iter()
                    .rev()
                    .zip([&origin.schema, &origin.database])
                    .all(|(got, own)| got == own)
        };
        let is_named = |relation: &&Relation| {
            relation.name == name
                && (schema.is_empty() || relation.origin.as_ref().is_some_and(qualifies))
        };
        for scope in self.scopes() {
            let mut found = scope.relations.iter().filter(is_named);
            match (found.next(), found.next()) {
                (None, _) => {}
                (Some(relation), None) => return Ok(relation),
                _ => {
                    return fail(
                        SqlState::AMBIGUOUS_ALIAS,
                        format!("table reference \"{name}\" is ambiguous; add its schema"),
                    );
                }
            }
        }
        Err(missing_relation(name, self.visible_relations()))
    }

    pub(super) fn column_reference(&self, path: &[ast::Ident]) -> Result<Expr> {
        if let (Some(value), [name]) = (&self.in_domain.value, path)
            && name_of(name) == "value"
        {
            return Ok(value.clone());
        }
        if self.level.clause == Clause::Default {
            return unsupported("a column in a DEFAULT expression");
        }
        let path: Vec<String> = path.iter().map(name_of).collect();
        let undefined = || {
            let message = format!("column \"{}\" does not exist", path.join("."));
            let error = with_similar_columns(
                Error::new(SqlState::UNDEFINED_COLUMN, message),
                &path,
                self.visible_relations(),
            );
            match path.len() {
                1 => error,
                _ => error.with(
                    Field::Message,
                    format!("column {} does not exist", path.join(".")),
                ),
            }
        };
        let (name, table) = path.split_last().ok_or_else(undefined)?;
        if !table.is_empty() {
            let relation = self.relation(table)?;
            return match find_column(self.dialect, &relation.columns, name)? {
                Some(column) => Ok(column.expr()),
                None => self
                    .system_column(std::slice::from_ref(relation), name)?
                    .ok_or_else(undefined),
            };
        }
        for scope in self.scopes() {
            if let Some(column) = find_column(self.dialect, &scope.columns, name)? {
                return Ok(column.expr());
            }
            // A user's column of such a name wins, also in an outer query, unless it may only repeat a system column.
            let is_stored = |relation: &Relation| {
                (relation.table.is_some() || !matches!(name.as_str(), "ctid" | "tableoid"))
                    && relation.columns.iter().any(|column| column.name == *name)
            };
            if !self.visible_relations().any(is_stored)
                && let Some(value) = self.system_column(scope.unqualified(), name)?
            {
                return Ok(value);
            }
        }
        self.relation(&path).map_err(|_| undefined())?.whole_row()
    }

    /// If a record is a relation's [`Relation::own_row`], the names that the query has for its fields.
    pub(super) fn names_in_query(
        &self,
        names: &Arc<[String]>,
        fields: &[Expr],
    ) -> Option<Vec<String>> {
        let has_it = |relation: &&Relation| {
            let row = relation.own_row.as_ref().map(|row| &row.kind);
            matches!(row, Some(ExprKind::Record(own, _)) if Arc::ptr_eq(own, names))
        };
        let relation = self.visible_relations().find(has_it)?;
        self.keep_names(Kept::Columns);
        let name = |field: &Expr| {
            let column =
                (relation.columns.iter()).find(|column| Some(column.slot) == field.as_slot());
            column.map(|column| column.name.clone()).unwrap_or_default()
        };
        Some(fields.iter().map(name).collect())
    }

    /// The length or precision of an expression's type, where it is known.
    pub(super) fn modifier_of(&self, expr: &Expr) -> Modifier {
        match expr.kind {
            ExprKind::Modify(_, modifier, _) => modifier,
            ExprKind::Field(ref row, at) => row.ty.fields().map_or(Modifier::None, |fields| {
                fields[at].ty.base_with(fields[at].modifier).1
            }),
            _ => (self.column_of(expr)).map_or(Modifier::None, |column| column.modifier),
        }
    }

    /// The column of a FROM clause that an expression only repeats.
    pub(super) fn column_of(&self, expr: &Expr) -> Option<&Column> {
        let slot = expr.as_slot()?;
        self.visible_relations()
            .flat_map(|relation| &relation.columns)
            .find(|column| column.slot == slot)
    }
}
