//! INSERT and REPLACE.

use std::sync::Arc;

use aurora_datum::{Result, SqlMode, SqlState};
use aurora_sql_catalog::mysql::MySqlType;
use aurora_sql_catalog::{ColumnDefault, SqlTable, Trigger};
use aurora_sql_plan::{ChangeKind, ConflictAction, Expr, ExprKind, OnConflict, Plan};
use aurora_sql_syntax::tables::{TriggerEvent, TriggerTiming};
use aurora_sql_syntax::{Dialect, name_of, name_parts, refuse};
use sqlparser::ast;

use super::change::assigned_path;
use super::fault;
use super::names::unknown_column;
use super::types::null;
use crate::bind::changing::insert::unique_keys;
use crate::bind::query::order::Tail;
use crate::bind::scope::{Clause, Column, Relation, Scope};
use crate::bind::{Binder, Bound, syntax_error, unsupported};

/// The rows to insert, the value of each listed column, and the tables that ON DUPLICATE KEY UPDATE can name besides.
type Source = (Plan, Vec<Expr>, Scope);

fn position_of(binder: &Binder<'_>, table: &SqlTable, path: &[String]) -> Result<usize> {
    let Some((name, qualifier)) = path.split_last() else {
        return unknown_column(path);
    };
    if binder.changed_view.is_some() {
        return binder.target_position(table, name);
    }
    let is_own = qualifier
        .last()
        .is_none_or(|named| named == table.short_name());
    let find = |dialect: Dialect| {
        table
            .columns
            .iter()
            .position(|column| !column.hidden && dialect.same_column(&column.name, name))
    };
    let found = find(Dialect::Postgres)
        .or_else(|| find(Dialect::MySql))
        .filter(|_| is_own);
    found.map_or_else(|| unknown_column(path), Ok)
}

fn has_before_trigger(table: &SqlTable) -> Result<bool> {
    let is_one = |of: &Trigger| {
        of.body.is_some()
            && of.timing == TriggerTiming::Before
            && of.events == [TriggerEvent::Insert]
    };
    Ok(table.has_triggers() && Trigger::of_table(table.table())?.iter().any(is_one))
}

fn check_width(values: usize, columns: usize) -> Result<()> {
    match values == columns {
        true => Ok(()),
        false => fault(
            SqlState::SYNTAX_ERROR,
            1136,
            "Column count doesn't match value count",
        ),
    }
}

/// The positions of the columns that get a value.
fn listed_columns(
    binder: &Binder<'_>,
    table: &SqlTable,
    insert: &ast::Insert,
) -> Result<Vec<usize>> {
    let mut positions = Vec::new();
    for path in insert
        .columns
        .iter()
        .map(name_parts)
        .chain(insert.assignments.iter().map(assigned_path))
    {
        let position = position_of(binder, table, &path?)?;
        if positions.contains(&position) {
            let message = format!("Column '{}' specified twice", table.columns[position].name);
            return fault(SqlState::DUPLICATE_COLUMN, 1110, message);
        }
        positions.push(position);
    }
    if let (true, Some(view)) = (positions.is_empty(), &binder.changed_view) {
        positions = view.leading_positions();
    } else if positions.is_empty() {
        positions.extend((0..table.columns.len()).filter(|position| {
            !table.columns[*position].hidden && !table.columns[*position].is_invisible()
        }));
    }
    Ok(positions)
}

/// Whether each row of a plan is one of its FROM clause.
fn keeps_rows(plan: &Plan) -> bool {
    match plan {
        Plan::Compute { input, .. }
        | Plan::Filter { input, .. }
        | Plan::Sort { input, .. }
        | Plan::Limit { input, .. } => keeps_rows(input),
        other => !matches!(other, Plan::Aggregate(_)),
    }
}

impl Binder<'_> {
    /// The clauses of other dialects begin with words that are no keywords here, so the parser has read none of them.
    pub(super) fn mysql_insert(&mut self, insert: &ast::Insert) -> Result<Bound> {
        let (ast::TableObject::TableName(name), None, false) =
            (&insert.table, &insert.or, insert.has_table_keyword)
        else {
            return unsupported("this form of INSERT");
        };
        refuse(&[(insert.returning.is_some(), "this clause of INSERT")])?;
        let mut listed = insert
            .columns
            .iter()
            .map(name_parts)
            .chain(insert.assignments.iter().map(assigned_path));
        self.level.mysql.first_assigned = listed
            .next()
            .filter(|_| !insert.replace_into)
            .and_then(|path| path.ok()?.pop());
        let table = self
            .table(name)
            .map_err(|error| match error.mysql_number() {
                Some(1288) => error.mysql(1471),
                Some(1395) if !insert.replace_into => error.mysql(1394),
                _ => error,
            })?;
        let is_filled_later = has_before_trigger(&table)?
            && !insert.ignore
            && self
                .names()?
                .path
                .sql_mode
                .has(aurora_datum::SqlMode::STRICT);
        let mut positions = listed_columns(self, &table, insert)?;
        let (plan, given, sources) = self.insert_source(insert, &table, &mut positions)?;
        self.security.inserted.clone_from(&positions);
        let mut values = vec![None; table.columns.len()];
        for (position, value) in positions.iter().zip(given) {
            values[*position] = Some(value);
        }
        for (value, column) in values
            .iter_mut()
            .zip(&table.columns)
            .filter(|(value, _)| value.is_none())
        {
            // A trigger may still give it a value.
            let is_left_open = is_filled_later
                && matches!(column.default, ColumnDefault::None)
                && !matches!(column.mysql_type(), MySqlType::Enum(_));
            *value = if is_left_open {
                Some(Expr::null(column.ty))
            } else {
                self.mysql_default(column)?
            };
        }
        let own = self.scan(table.clone(), None)?;
        let slots = own.plan.own_slots();
        if let Some(names) = &insert.partitioned {
            let names = names
                .iter()
                .map(|name| Ok(super::names::path_of(name)?.concat()))
                .collect::<Result<Vec<_>>>()?;
            self.level.mysql.partition_check = self.in_partitions(own.scope.clone(), &names)?;
        }
        self.level.scope = own.scope;
        self.level.scope.relations.extend(sources.relations);
        self.level.scope.columns.extend(sources.columns);
        let action = match (&insert.on, insert.replace_into) {
            (None, false) => None,
            (None, true) if !insert.ignore => Some(ConflictAction::Replace),
            (Some(ast::OnInsert::DuplicateKeyUpdate(assignments)), false) => {
                Some(self.on_duplicate(insert, (&table, &positions), assignments)?)
            }
            _ => return syntax_error("REPLACE takes no IGNORE and no ON DUPLICATE KEY UPDATE"),
        };
        let keys = || {
            unique_keys(&table)
                .into_iter()
                .map(|(key, ..)| key)
                .collect()
        };
        let leaf_keys = self.leaf_keys(&table, None)?;
        let on_conflict = action.map(|action| OnConflict {
            keys: keys(),
            leaf_keys,
            action,
        });
        let target = (
            self.target_of(table, slots),
            ChangeKind::Insert {
                values,
                on_conflict,
            },
        );
        self.in_turn(plan, vec![target], insert.ignore)
    }

    fn insert_source(
        &mut self,
        insert: &ast::Insert,
        table: &Arc<SqlTable>,
        positions: &mut Vec<usize>,
    ) -> Result<Source> {
        let Some(query) = &insert.source else {
            refuse(&[(
                insert.assignments.is_empty() || !insert.columns.is_empty(),
                "this form of INSERT",
            )])?;
            let row = insert
                .assignments
                .iter()
                .map(|assignment| &assignment.value)
                .collect();
            return self.written_rows(vec![row], (table, positions), insert.ignore);
        };
        let tail = Tail::of(query)?;
        let (rows, scope) = match (&*query.body, &query.with) {
            (ast::SetExpr::Values(values), None) if tail.is_empty() => {
                let rows: Vec<Vec<_>> = self
                    .rows_of(values)?
                    .iter()
                    .map(|row| row.content.iter().collect())
                    .collect();
                if rows[0].is_empty() && insert.columns.is_empty() {
                    positions.clear();
                }
                check_width(rows[0].len(), positions.len())?;
                return self.written_rows(rows, (table, positions), insert.ignore);
            }
            (ast::SetExpr::Select(select), None) => self.nested(Scope::default(), |binder| {
                let rows = binder.select(select, tail, &[])?;
                let scope = if keeps_rows(&rows.plan) {
                    binder.level.scope.clone()
                } else {
                    Scope::default()
                };
                Ok((rows, scope))
            })?,
            _ => (self.query(query)?, Scope::default()),
        };
        check_width(rows.columns.len(), positions.len())?;
        let forgives = insert.ignore || !self.has_mode(SqlMode::STRICT);
        let store = |(given, position): (&Column, &usize)| {
            self.stored(given.expr(), &table.columns[*position], forgives)
        };
        let values = rows
            .columns
            .iter()
            .zip(&*positions)
            .map(store)
            .collect::<Result<_>>()?;
        // MySQL collects the rows of a derived table that has a limit. The filter keeps its steps from becoming late work.
        let is_collected = query.limit_clause.is_none()
            && self.needs.routines.is_some()
            && matches!(rows.plan, Plan::Limit { .. });
        let fence = Vec::from_iter(is_collected.then(|| Expr::boolean(true)));
        Ok((rows.plan.filtered(fence), values, scope))
    }

    fn written_rows(
        &mut self,
        written: Vec<Vec<&ast::Expr>>,
        (table, positions): (&SqlTable, &[usize]),
        ignores: bool,
    ) -> Result<Source> {
        let columns = || positions.iter().map(|position| &table.columns[*position]);
        // A null in a single row is an error in every mode.
        let ignores = ignores || written.len() > 1 && !self.has_mode(SqlMode::STRICT);
        let mut rows = Vec::with_capacity(written.len());
        for trees in written {
            let row = self.in_clause(Clause::Plain("VALUES"), |binder| {
                let mut row = Vec::with_capacity(trees.len());
                for (tree, column) in trees.into_iter().zip(columns()) {
                    let value = match binder.assigned(tree, column, ignores) {
                        // Few values read a column, so only those pay for a scope.
                        Err(error) if error.mysql_number() == Some(1054) => {
                            let value = binder.on_new_row(tree, table, (positions, &row))?;
                            binder.stored(value, column, ignores)?
                        }
                        value => value?.unwrap_or_else(null),
                    };
                    row.push(value);
                }
                Ok(row)
            });
            rows.push(row?);
        }
        let slots: Vec<_> = columns()
            .map(|column| self.new_slot(&column.name))
            .collect();
        let values = slots
            .iter()
            .zip(columns())
            .map(|(slot, column)| Expr::slot(*slot, column.ty))
            .collect();
        Ok((Plan::Values { rows, slots }, values, Scope::default()))
    }

    /// Binds a value that reads the columns of the row that it is for. Those at `positions` have got the `earlier` values,
    /// and the others still have their defaults.
    fn on_new_row(
        &mut self,
        tree: &ast::Expr,
        table: &SqlTable,
        (positions, earlier): (&[usize], &[Expr]),
    ) -> Result<Expr> {
        let (visible, slots) = self.table_columns(table.short_name(), &table.columns);
        let own = Scope::of(Relation::new(table.short_name().to_owned(), visible));
        let outer = std::mem::replace(&mut self.level.scope, own);
        let value = self.expr(tree);
        self.level.scope = outer;
        let mut value = value?;
        refuse(&[(
            value.has_subquery() || self.changed_view.is_some(),
            "a column in VALUES together with a subquery or a view",
        )])?;
        let read = value.slots();
        for (position, slot) in slots
            .into_iter()
            .enumerate()
            .filter(|(_, slot)| read.contains(slot))
        {
            let column = &table.columns[position];
            let given = positions
                .iter()
                .zip(earlier)
                .find(|(at, _)| **at == position);
            let present = match given {
                // Its number comes later, and until then a null reads as 0.
                Some((_, given)) if matches!(column.default, ColumnDefault::Auto { .. }) => {
                    Expr::coalesce(vec![given.clone(), self.initial_value(column)?], column.ty)
                }
                Some((_, given)) => given.clone(),
                None => self.initial_value(column)?,
            };
            refuse(&[(
                present.is_volatile() || present.has_subquery(),
                "reading a column in VALUES whose value has a subquery or can change",
            )])?;
            self.count_copy(&present)?;
            let (ty, shape) = (value.ty, value.shape);
            value = Expr::new(ExprKind::Let(slot, Box::new(present), Box::new(value)), ty)
                .with_shape(shape);
        }
        Ok(value)
    }

    fn on_duplicate(
        &mut self,
        insert: &ast::Insert,
        (table, positions): (&SqlTable, &[usize]),
        written: &[ast::Assignment],
    ) -> Result<ConflictAction> {
        let (inserted, excluded) = match self.changed_view {
            Some(_) => self.excluded_columns(table)?,
            None => self.table_columns("new", &table.columns),
        };
        if let Some(ast::InsertAliases {
            row_alias,
            col_aliases,
        }) = &insert.insert_alias
        {
            let listed = |position: &usize| {
                inserted
                    .iter()
                    .find(|column| column.slot == excluded[*position])
                    .cloned()
            };
            let mut columns: Vec<Column> = positions.iter().filter_map(listed).collect();
            let names = col_aliases.as_deref().unwrap_or_default();
            if !names.is_empty() {
                check_width(names.len(), columns.len()).map_err(|error| error.mysql(1353))?;
                columns
                    .iter_mut()
                    .zip(names)
                    .for_each(|(column, name)| column.name = name_of(name));
                self.level.scope.columns.extend(columns.clone());
            }
            let relations = vec![Relation::new(name_parts(row_alias)?.join("."), columns)];
            self.level.scope.extend(Scope {
                relations,
                columns: Vec::new(),
            })?;
        }
        self.level.mysql.inserted = inserted;
        let mut assignments = Vec::new();
        for assignment in written {
            let position = position_of(self, table, &assigned_path(assignment)?)?;
            assignments.push((
                position,
                self.updated(&assignment.value, &table.columns[position], insert.ignore)?,
            ));
        }
        Ok(ConflictAction::Update {
            excluded,
            assignments,
            condition: None,
        })
    }
}
