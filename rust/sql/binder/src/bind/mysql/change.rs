//! UPDATE and DELETE, also of several tables.

use aurora_datum::{Result, SqlMode, SqlState};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_plan::{Action, Change, ChangeKind, Expr, InTurn, Plan, Query, Target};
use aurora_sql_syntax::mysql::is_delete_ignore;
use aurora_sql_syntax::{name_parts, refuse};
use sqlparser::ast;

use super::fault;
use super::names::{column_in, unknown_column};
use super::partitions::without_selection;
use crate::bind::changing::change::{generated_always, is_default};
use crate::bind::query::order::Tail;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Bound, syntax_error, unsupported};

fn not_updatable<T>(name: &str) -> Result<T> {
    fault(
        SqlState::WRONG_OBJECT_TYPE,
        1288,
        format!("The target {name} of the statement is not updatable"),
    )
}

/// The parts of the name to which a value is assigned.
pub(super) fn assigned_path(assignment: &ast::Assignment) -> Result<Vec<String>> {
    match &assignment.target {
        ast::AssignmentTarget::ColumnName(name) => name_parts(name),
        ast::AssignmentTarget::Tuple(_) => syntax_error("assign each column by itself"),
    }
}

impl Binder<'_> {
    pub(in crate::bind) fn mysql_change(&mut self, tree: &ast::Statement) -> Result<Bound> {
        self.is_mysql_change = true;
        match tree {
            ast::Statement::Insert(insert) => self.mysql_insert(insert),
            ast::Statement::Update(update) => self.mysql_update(update),
            ast::Statement::Delete(delete) => self.mysql_delete(delete),
            ast::Statement::Call(call) => self.mysql_call(call),
            _ => unsupported("this kind of statement"),
        }
    }

    /// Completes a change of one or more tables.
    pub(super) fn in_turn(
        &mut self,
        plan: Plan,
        mut targets: Vec<(Target, ChangeKind)>,
        ignores: bool,
    ) -> Result<Bound> {
        self.writes = true;
        let (target, kind) = targets.remove(0);
        let mut change = Change {
            target,
            source: Query::new(plan, Vec::new()),
            kind,
            returning: Vec::new(),
            images: None,
            known_subquery: Default::default(),
            view_checks: Vec::from_iter(
                self.level
                    .mysql
                    .partition_check
                    .take()
                    .map(|holds| (String::new(), holds)),
            ),
            policy_checks: Vec::new(),
            in_turn: Some(InTurn {
                skips_violations: ignores,
                others: targets,
                late: None,
            }),
        };
        self.need_for_change(&change);
        if let Some(view) = self.changed_view.take() {
            view.complete(&mut change)?;
        }
        self.separate_late_work(&mut change);
        Ok((Action::Change(Box::new(change)), None))
    }

    /// The rows that a change applies to, and the conditions that each meets. Its tables come into scope.
    fn matched_rows(
        &mut self,
        tables: &[ast::TableWithJoins],
        condition: Option<&ast::Expr>,
        tail: Tail<'_>,
    ) -> Result<(Plan, Vec<Expr>)> {
        let plan = match tables {
            [only]
                if only.joins.is_empty()
                    && matches!(only.relation, ast::TableFactor::Table { .. }) =>
            {
                let (factor, partitions) = without_selection(&only.relation);
                let (target, plan) = self.changed_rows(&factor, &[], condition)?;
                self.level.mysql.partition_check =
                    self.in_partitions(self.level.scope.clone(), &partitions)?;
                self.level.mysql.view_target = self.changed_view.is_some().then_some(target);
                plan.filtered(Vec::from_iter(self.level.mysql.partition_check.clone()))
            }
            _ if !tail.is_empty() => {
                return fault(
                    SqlState::SYNTAX_ERROR,
                    1221,
                    "a change of several tables takes no ORDER BY or LIMIT",
                );
            }
            _ => self.from(tables)?.filtered(self.where_clause(condition)?),
        };
        let recheck = plan.row_conditions();
        let keys = self.in_clause(Clause::Plain("ORDER BY"), |binder| {
            tail.order.iter().map(|key| binder.sort_key(key)).collect()
        })?;
        Ok((self.limit(plan.sorted(keys), tail, Vec::new())?, recheck))
    }

    fn target(&self, relation: usize) -> Result<Target> {
        let relation = &self.level.scope.relations[relation];
        let target = relation
            .table
            .clone()
            .map(|(table, slots)| self.target_of(table, slots));
        target
            .or_else(|| self.level.mysql.view_target.clone())
            .map_or_else(|| not_updatable(&relation.name), Ok)
    }

    /// The value that is assigned to a column; `None` for the next number of the auto-increment column.
    pub(super) fn assigned(
        &mut self,
        tree: &ast::Expr,
        column: &SqlColumn,
        ignores: bool,
    ) -> Result<Option<Expr>> {
        if is_default(tree) {
            return self.mysql_default(column);
        }
        let value = self.expr(tree)?;
        self.stored(value, column, ignores).map(Some)
    }

    pub(super) fn stored(
        &mut self,
        value: Expr,
        column: &SqlColumn,
        ignores: bool,
    ) -> Result<Expr> {
        if column.generation.is_some() {
            let message = format!(
                "The value specified for generated column '{}' is not allowed; write DEFAULT",
                column.name
            );
            return fault(SqlState::GENERATED_ALWAYS, 3105, message);
        } else if column.is_always_numbered() == Some(true) {
            return generated_always(column, true);
        }
        let value = self.mysql_store(value, column)?;
        let value = self.guarded_beyond_checks(value, column)?;
        if ignores {
            self.forgiving_null(value, column)
        } else {
            Ok(value)
        }
    }

    /// The same in an UPDATE.
    pub(super) fn updated(
        &mut self,
        tree: &ast::Expr,
        column: &SqlColumn,
        ignores: bool,
    ) -> Result<Expr> {
        let value = self.in_clause(Clause::Plain("UPDATE"), |binder| {
            binder.assigned(tree, column, ignores)
        })?;
        value.map_or_else(
            || unsupported("setting an auto-increment column to DEFAULT"),
            Ok,
        )
    }

    fn mysql_update(&mut self, update: &ast::Update) -> Result<Bound> {
        let ast::Update {
            update_token: _,
            optimizer_hints: _,
            table,
            on_cluster,
            assignments,
            from,
            selection,
            returning,
            output,
            or,
            order_by,
            limit,
            settings,
        } = update;
        let ignores = *or == Some(ast::SqliteOnConflict::Ignore);
        let clauses = [
            on_cluster.is_some(),
            from.is_some(),
            returning.is_some(),
            output.is_some(),
            settings.is_some(),
        ];
        refuse(&[(
            clauses.contains(&true) || or.is_some() && !ignores,
            "this clause of UPDATE",
        )])?;
        let tail = Tail {
            order: order_by,
            count: limit.as_ref(),
            ..Tail::default()
        };
        self.level.mysql.first_assigned = assignments
            .first()
            .and_then(|of| assigned_path(of).ok()?.pop());
        let (plan, recheck) =
            self.matched_rows(std::slice::from_ref(table), selection.as_ref(), tail)?;
        let mut changed: Vec<(usize, Vec<(usize, Expr)>)> = Vec::new();
        for assignment in assignments {
            let path = assigned_path(assignment)?;
            let Some(slot) = column_in(&self.level, &path)?.map(|column| column.slot) else {
                return unknown_column(&path);
            };
            let stored = match &self.level.mysql.view_target {
                Some(Target { table, .. }) => {
                    let position = self.target_position(table, &path[path.len() - 1])?;
                    Some((0, position, table.columns[position].clone()))
                }
                None => self.stored_column(slot),
            };
            let Some((relation, position, column)) = stored else {
                return not_updatable(&path.join("."));
            };
            let forgives = ignores || !self.has_mode(SqlMode::STRICT);
            let value = (
                position,
                self.updated(&assignment.value, &column, forgives)?,
            );
            match changed.iter_mut().find(|(known, _)| *known == relation) {
                Some((_, values)) => values.push(value),
                None => changed.push((relation, vec![value])),
            }
        }
        // MySQL updates the first table while it reads, and the others afterwards.
        changed.sort_by_key(|(relation, _)| *relation);
        let target = |(relation, assignments)| {
            Ok((
                self.target(relation)?,
                ChangeKind::Update {
                    assignments,
                    recheck: recheck.clone(),
                },
            ))
        };
        let targets = changed.into_iter().map(target).collect::<Result<_>>()?;
        self.in_turn(plan, targets, ignores)
    }

    fn mysql_delete(&mut self, delete: &ast::Delete) -> Result<Bound> {
        let ast::Delete {
            delete_token: _,
            optimizer_hints: _,
            tables,
            from: ast::FromTable::WithFromKeyword(from) | ast::FromTable::WithoutKeyword(from),
            on_cluster,
            using,
            selection,
            returning,
            output,
            order_by,
            limit,
            settings,
        } = delete;
        let clauses = [
            on_cluster.is_some(),
            returning.is_some(),
            output.is_some(),
            settings.is_some(),
        ];
        refuse(&[(clauses.contains(&true), "this clause of DELETE")])?;
        let is_plain = from.iter().all(|item| item.joins.is_empty());
        let names: Vec<&ast::ObjectName> = match (&tables[..], using) {
            ([], Some(_)) if is_plain => from
                .iter()
                .map(|item| Ok(crate::bind::from::plain_table(&item.relation)?.0))
                .collect::<Result<_>>()?,
            ([], None) if is_plain && from.len() == 1 => Vec::new(),
            ([_, ..], None) => tables.iter().collect(),
            _ => {
                return syntax_error("name the tables to delete from before FROM, or before USING");
            }
        };
        let tail = Tail {
            order: order_by,
            count: limit.as_ref(),
            ..Tail::default()
        };
        let (plan, recheck) =
            self.matched_rows(using.as_deref().unwrap_or(from), selection.as_ref(), tail)?;
        let mut relations = if names.is_empty() {
            vec![0]
        } else {
            Vec::new()
        };
        for name in names {
            let named = self
                .qualifier(&name_parts(name)?)
                .map_err(|error| error.mysql(1109))?;
            relations.extend(
                self.level
                    .scope
                    .relations
                    .iter()
                    .position(|known| std::ptr::eq(known, named)),
            );
        }
        let target = |relation| {
            Ok((
                self.target(relation)?,
                ChangeKind::Delete {
                    recheck: recheck.clone(),
                },
            ))
        };
        let targets = relations.into_iter().map(target).collect::<Result<_>>()?;
        self.in_turn(plan, targets, is_delete_ignore(self.text))
    }
}
