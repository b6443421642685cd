//! The names of columns, and those that a result gives its columns.

use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_sql_catalog::{FullName, PUBLIC, SqlColumn};
use aurora_sql_plan::{ColumnOrigin, Expr, Slot};
use aurora_sql_syntax::{Dialect, name_of};
use sqlparser::ast;

use super::fault;
use super::types::null;
use crate::bind::expr::without_parentheses;
use crate::bind::from::Source;
use crate::bind::query::select::Output;
use crate::bind::scope::{Clause, Column, Level, Relation, find_column};
use crate::bind::{Binder, syntax_error, unsupported};

/// What a level can name besides the columns of its FROM clause.
#[derive(Default)]
pub struct Names {
    /// The select list. An item with a subquery has its tree too, because a plan must not appear twice.
    aliases: Vec<(String, Expr, Option<ast::Expr>)>,
    /// The columns of GROUP BY.
    pub grouped: Vec<Slot>,
    /// The table below the view that an update or a delete names.
    pub(super) view_target: Option<aurora_sql_plan::Target>,
    /// The first column that a change sets. It selects the table of a view with a join.
    pub first_assigned: Option<String>,
    /// What `PARTITION (...)` demands of the rows that a change writes.
    pub(super) partition_check: Option<Expr>,
    /// The row that ON DUPLICATE KEY UPDATE could not insert.
    pub(super) inserted: Vec<Column>,
}

impl Names {
    pub fn add_aliases(&mut self, outputs: &[Output<'_>]) {
        for Output {
            name, tree, value, ..
        } in outputs
        {
            let tree = tree.filter(|_| value.has_subquery()).cloned();
            self.aliases
                .extend(name.clone().map(|name| (name, value.clone(), tree)));
        }
    }
}

/// The expression of a select item, and the name of its column if it has no alias.
pub fn named(item: &ast::Expr) -> (&ast::Expr, String) {
    let ast::Expr::Named { expr, name: text } = item else {
        return (item, item.to_string());
    };
    let name = match without_parentheses(expr) {
        ast::Expr::Identifier(name) => &name.value,
        ast::Expr::CompoundIdentifier(path) => &path.last().unwrap_or(text).value,
        ast::Expr::Value(value) => match &value.value {
            ast::Value::SingleQuotedString(string) => {
                aurora_datum::truncated(string.trim_start(), 255)
            }
            ast::Value::Number(digits, _) => digits,
            ast::Value::Null => "NULL",
            _ => &text.value,
        },
        _ => &text.value,
    };
    (expr, name.to_owned())
}

/// The parts of a column's name, if an expression is one.
pub(super) fn path_of(tree: &ast::Expr) -> Result<Vec<String>> {
    match tree {
        ast::Expr::Identifier(name) => Ok(vec![name_of(name)]),
        ast::Expr::CompoundIdentifier(path) => Ok(path.iter().map(name_of).collect()),
        _ => syntax_error("expected the name of a column"),
    }
}

pub(super) fn unknown_column<T>(path: &[String]) -> Result<T> {
    fault(
        SqlState::UNDEFINED_COLUMN,
        1054,
        format!("Unknown column '{}'", path.join(".")),
    )
}

/// The column of a level's FROM clause that a name stands for.
pub(super) fn column_in<'l>(level: &'l Level, path: &[String]) -> Result<Option<&'l Column>> {
    let (name, table, database) = match path {
        [name] => return find_column(Dialect::MySql, &level.scope.columns, name),
        [table, name] => (name, table, None),
        [database, table, name] => (name, table, Some(database)),
        _ => return Ok(None),
    };
    let is_in = |relation: &Relation, database: &String| {
        relation
            .origin
            .as_ref()
            .is_none_or(|origin| origin.database == *database || origin.schema == *database)
    };
    let mut found = None;
    for relation in &level.scope.relations {
        if relation.name == *table
            && database.is_none_or(|database| is_in(relation, database))
            && let Some(column) = find_column(Dialect::MySql, &relation.columns, name)?
            && found.replace(column).is_some()
        {
            return fault(
                SqlState::AMBIGUOUS_COLUMN,
                1052,
                format!("Column '{}' is ambiguous", path.join(".")),
            );
        }
    }
    Ok(found)
}

impl Binder<'_> {
    pub(in crate::bind) fn origin_of(&self, column: &Column) -> Option<&Arc<ColumnOrigin>> {
        self.origins.get(column.base?.origin?)
    }

    /// Notes where the columns of a table, a view or a subquery come from. A subquery has no `stored` name.
    pub(in crate::bind) fn with_origins(
        &mut self,
        mut source: Source,
        stored: Option<FullName>,
    ) -> Source {
        if !self.is_mysql() {
            return source;
        }
        let relation = &mut source.scope.relations[0];
        let alias = Arc::<str>::from(relation.name.as_str());
        let stored =
            stored.map(|name| (Arc::<str>::from(name.database), Arc::<str>::from(name.name)));
        for (column, unqualified) in relation.columns.iter_mut().zip(&mut source.scope.columns) {
            let inner = || {
                self.origin_of(column)
                    .map(|of| (of.database.clone(), of.table.clone()))
            };
            let (database, table) = stored.clone().or_else(inner).unwrap_or_default();
            let declared = match &relation.table {
                Some((table, _)) => table.mysql_field(&column.name),
                None => self.origin_of(column).and_then(|of| of.declared),
            };
            column.base.get_or_insert_default().origin = Some(self.origins.len());
            unqualified.base = column.base;
            self.origins.push(Arc::new(ColumnOrigin {
                database,
                table,
                alias: alias.clone(),
                column: column.name.clone(),
                declared,
            }));
        }
        source
    }

    /// Whether `*` lists the columns of a join with USING in MySQL's order. A view keeps the order that it was made with.
    pub(in crate::bind) fn orders_joins_as_mysql(&self) -> bool {
        let view = self.current_view();
        view.map_or(self.is_mysql(), |view| view.has_mysql_join_order)
    }

    /// The relation before `.*`.
    pub(in crate::bind) fn qualifier(&self, path: &[String]) -> Result<&Relation> {
        match path {
            [database, table] if self.is_mysql() => self
                .relation(&[database.clone(), PUBLIC.to_owned(), table.clone()])
                .or_else(|_| self.relation(path)),
            _ => self.relation(path),
        }
    }

    pub(super) fn mysql_column(&mut self, path: &[String]) -> Result<Expr> {
        if self.level.clause == Clause::Default {
            return unsupported("a column in a DEFAULT expression");
        }
        for (depth, level) in std::iter::once(&self.level)
            .chain(self.outer.iter().rev())
            .enumerate()
        {
            let is_named = |(name, ..): &&(String, _, _)| matches!(path, [only] if Dialect::MySql.same_column(name, only));
            let alias = level.mysql.aliases.iter().find(is_named);
            // In HAVING, an alias hides a column that is not one of GROUP BY.
            let prefers_alias = level.clause == Clause::Having && alias.is_some();
            match column_in(level, path) {
                Ok(Some(column))
                    if !prefers_alias || level.mysql.grouped.contains(&column.slot) =>
                {
                    return Ok(column.expr());
                }
                Err(error) if !prefers_alias => return Err(error),
                _ => {}
            }
            match alias {
                Some((_, value, _))
                    if level.clause == Clause::Having
                        && level.has_window_call_in(&value.slots()) =>
                {
                    return fault(
                        SqlState::WINDOWING_ERROR,
                        3594,
                        "HAVING cannot use the alias of a window function",
                    );
                }
                Some((_, value, None)) => {
                    let value = value.clone();
                    return self.count_copy(&value).map(|()| value);
                }
                Some((_, _, Some(tree))) if depth == 0 => {
                    let (tree, aliases) =
                        (tree.clone(), std::mem::take(&mut self.level.mysql.aliases));
                    let value = self.expr_in(Clause::Output, &tree);
                    self.level.mysql.aliases = aliases;
                    return value.and_then(|value| self.count_copy(&value).map(|()| value));
                }
                Some(_) => {
                    return unsupported("a subquery's reference to the alias of another subquery");
                }
                None => {}
            }
        }
        unknown_column(path)
    }

    /// Counts an expression that is repeated. Copies of copies could make a huge plan of a short text.
    pub(in crate::bind) fn count_copy(&mut self, value: &Expr) -> Result<()> {
        const COPIED_PARTS_MAX: usize = 100_000;
        let parts = std::cell::Cell::new(self.copied_parts);
        let is_too_large = value.contains(&|_| parts.replace(parts.get() + 1) > COPIED_PARTS_MAX);
        self.copied_parts = parts.get();
        match is_too_large {
            true => fault(
                SqlState::STATEMENT_TOO_COMPLEX,
                1436,
                "the statement repeats too many expressions; simplify it",
            ),
            false => Ok(()),
        }
    }

    /// `VALUES(column)`. It is null outside of ON DUPLICATE KEY UPDATE.
    pub(super) fn inserted_value(&mut self, column: &ast::Expr) -> Result<Expr> {
        let path = path_of(column)?;
        let mut levels = std::iter::once(&self.level).chain(self.outer.iter().rev());
        let Some(level) = levels.find(|level| !level.mysql.inserted.is_empty()) else {
            return self.mysql_column(&path).map(|_| null());
        };
        let found = find_column(Dialect::MySql, &level.mysql.inserted, &path[path.len() - 1])?;
        found.map_or_else(|| unknown_column(&path), |column| Ok(column.expr()))
    }

    /// The position among the relations, and among its columns, of the stored column in a slot.
    pub(super) fn stored_column(&self, slot: Slot) -> Option<(usize, usize, SqlColumn)> {
        self.level
            .scope
            .relations
            .iter()
            .enumerate()
            .find_map(|(relation, of)| {
                let (table, slots) = of.table.as_ref()?;
                let position = slots.iter().position(|own| *own == slot)?;
                Some((relation, position, table.columns[position].clone()))
            })
    }

    /// `DEFAULT(column)`.
    pub(super) fn default_value(&mut self, column: &ast::Expr) -> Result<Expr> {
        let value = self.mysql_column(&path_of(column)?)?;
        let Some((.., column)) = value.as_slot().and_then(|slot| self.stored_column(slot)) else {
            return unsupported("DEFAULT of anything but a column of this query's tables");
        };
        Ok(self
            .mysql_default(&column)?
            .unwrap_or(Expr::null(column.ty))
            .with_shape(value.shape))
    }
}
