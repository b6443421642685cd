//! UPDATE and DELETE, and what they share with INSERT: assignments and defaults.

use aurora_datum::{Error, Field, Result, SqlState, Type};
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::{ColumnDefault, OwnRange, Serial, SqlColumn, SqlTable, visible_column};
use aurora_sql_plan::{Action, Change, ChangeKind, Expr, JoinKind, Plan, Query, Slot, Target};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::arguments_of;
use aurora_sql_syntax::tables::TriggerEvent;
use aurora_sql_syntax::{parse_expr, refuse};
use sqlparser::ast;

use crate::bind::changing::Part;
use crate::bind::expr::literal::text_constant;
use crate::bind::expr::without_parentheses;
use crate::bind::from::plain_table;
use crate::bind::scope::{Clause, find_column};
use crate::bind::{Binder, Bound, syntax_error, unsupported};

pub(crate) fn is_default(tree: &ast::Expr) -> bool {
    matches!(without_parentheses(tree), ast::Expr::Identifier(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("default"))
}

pub(crate) fn column_position(table: &SqlTable, name: &str) -> Result<usize> {
    visible_column(&table.columns, name).ok_or_else(|| no_column_in(table.short_name(), name))
}

/// The scan of a change's target within its source. `slot` is one of the target's.
pub(super) fn target_scan(mut plan: &mut Plan, slot: Slot) -> &mut Plan {
    while !plan.inputs().is_empty() {
        let at = (plan.inputs().iter()).position(|input| input.slots().contains(&slot));
        plan = plan.inputs_mut().swap_remove(at.unwrap_or(0));
    }
    plan
}

/// Each assignment to a part of a column makes its expression one level deeper.
pub(crate) fn check_target_count(count: usize) -> Result<()> {
    const TARGETS_MAX: usize = 1664;
    match count <= TARGETS_MAX {
        true => Ok(()),
        false => fail(
            SqlState::TOO_MANY_COLUMNS,
            format!("a target list can have at most {TARGETS_MAX} entries"),
        ),
    }
}

/// The error for a value that an update, or else an insert, gives such a column.
pub(crate) fn generated_always<T>(column: &SqlColumn, is_update: bool) -> Result<T> {
    let name = &column.name;
    let message = format!("column \"{name}\" is GENERATED ALWAYS, so it takes only DEFAULT");
    let theirs = match is_update {
        true => format!("column \"{name}\" can only be updated to DEFAULT"),
        false => format!("cannot insert a non-DEFAULT value into column \"{name}\""),
    };
    let error = Error::new(SqlState::GENERATED_ALWAYS, message).with(Field::Message, theirs);
    if column.generation.is_some() {
        return Err(error.with_detail(format!("Column \"{name}\" is a generated column.")));
    }
    let error = error.with_detail(format!(
        "Column \"{name}\" is an identity column defined as GENERATED ALWAYS."
    ));
    Err(match is_update {
        true => error,
        false => error.with(Field::Hint, "Use OVERRIDING SYSTEM VALUE to override."),
    })
}

impl Binder<'_> {
    pub(crate) fn update(&mut self, update: &ast::Update) -> Result<Bound> {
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
        if !order_by.is_empty() || limit.is_some() || !table.joins.is_empty() {
            return syntax_error("UPDATE takes no JOIN, ORDER BY or LIMIT: use FROM or a subquery");
        }
        refuse(&[(
            on_cluster.is_some() || output.is_some() || or.is_some() || settings.is_some(),
            "this clause of UPDATE",
        )])?;
        let from = match from {
            None => &[][..],
            Some(ast::UpdateTableFromKind::AfterSet(from)) => from,
            Some(ast::UpdateTableFromKind::BeforeSet(_)) => {
                return syntax_error("FROM must follow SET");
            }
        };
        self.target_events = Some(vec![TriggerEvent::Update]);
        let (target, source) = self.changed_rows(&table.relation, from, selection.as_ref())?;
        // PostgreSQL reads RETURNING before SET.
        if let Some(items) = returning.as_deref().filter(|_| self.infers_parameters()) {
            self.infer_from(items);
        }
        let kind = ChangeKind::Update {
            assignments: self.assignments(&target.table, assignments)?,
            recheck: source.row_conditions(),
        };
        self.change(target, source, kind, returning.as_deref())
    }

    pub(crate) fn delete(&mut self, delete: &ast::Delete) -> Result<Bound> {
        let ast::Delete {
            delete_token: _,
            optimizer_hints: _,
            tables,
            from,
            on_cluster,
            using,
            selection,
            returning,
            output,
            order_by,
            limit,
            settings,
        } = delete;
        refuse(&[(
            on_cluster.is_some() || output.is_some() || settings.is_some(),
            "this clause of DELETE",
        )])?;
        let table = match from {
            ast::FromTable::WithFromKeyword(from)
                if from.len() == 1 && from[0].joins.is_empty() && tables.is_empty() =>
            {
                &from[0].relation
            }
            _ => return syntax_error("DELETE FROM takes one table: name others with USING"),
        };
        if !order_by.is_empty() || limit.is_some() {
            return syntax_error("DELETE takes no ORDER BY or LIMIT: use a subquery");
        }
        self.target_events = Some(vec![TriggerEvent::Delete]);
        let (target, source) = self.changed_rows(
            table,
            using.as_deref().unwrap_or_default(),
            selection.as_ref(),
        )?;
        let kind = ChangeKind::Delete {
            recheck: source.row_conditions(),
        };
        self.change(target, source, kind, returning.as_deref())
    }

    /// The rows of a table that a change applies to, joined with those of other tables.
    pub(crate) fn changed_rows(
        &mut self,
        factor: &ast::TableFactor,
        others: &[ast::TableWithJoins],
        condition: Option<&ast::Expr>,
    ) -> Result<(Target, Plan)> {
        let (name, alias) = plain_table(factor)?;
        let table = self.table(name)?;
        let mut source = self.scan(table.clone(), alias)?;
        let target = self.target_of(table, source.plan.own_slots());
        source = self.without_partitions(source, factor);
        crate::bind::mysql::force_indexes(&mut source.plan, factor);
        if !others.is_empty() {
            source.plan = source
                .plan
                .joined(JoinKind::Inner, self.from(others)?, Vec::new());
        }
        source.scope.extend(std::mem::take(&mut self.level.scope))?;
        self.level.scope = source.scope;
        let conditions = self.change_conditions(&target, condition)?;
        Ok((target, source.plan.filtered(conditions)))
    }

    /// Completes a change. The optimizer finds out which slots of the source it reads.
    pub(crate) fn change(
        &mut self,
        target: Target,
        mut source: Plan,
        kind: ChangeKind,
        returning: Option<&[ast::SelectItem]>,
    ) -> Result<Bound> {
        self.writes = true;
        let returned = self.returning(returning, matches!(kind, ChangeKind::Merge(_)))?;
        self.add_presences(&mut source);
        let source = Query::new(source, Vec::new());
        let mut change = Change {
            target,
            source,
            kind,
            returning: returned.values,
            images: returned.images,
            in_turn: None,
            view_checks: Vec::new(),
            policy_checks: Vec::new(),
            known_subquery: Default::default(),
        };
        self.need_for_change(&change);
        if let Some(view) = self.changed_view.take() {
            view.complete(&mut change)?;
        }
        self.read_through_view(&mut change)?;
        self.check_published(&change)?;
        Ok((Action::Change(Box::new(change)), returned.columns))
    }

    /// The default of a column; `None` for the next number of the auto-increment column.
    pub(crate) fn default_of(&mut self, column: &SqlColumn) -> Result<Option<Expr>> {
        Ok(Some(match &column.default {
            ColumnDefault::Auto { .. } => return Ok(None),
            ColumnDefault::None => self.default_of_type(column)?,
            ColumnDefault::Value(value) => self.constrained(
                Expr::constant(value.clone(), column.ty),
                column.declared().0,
            )?,
            ColumnDefault::Expression(text) => {
                if let Some(value) = self.wrapped_default(text, column)? {
                    return Ok(Some(value));
                }
                // Any other default is stored in PostgreSQL's dialect.
                let dialect = std::mem::take(&mut self.dialect);
                self.own_range = OwnRange::of(column.ty);
                let value = parse_expr(text).and_then(|tree| self.expr_in(Clause::Default, &tree));
                self.own_range = None;
                let value = value.and_then(|value| {
                    self.in_clause(Clause::Default, |binder| binder.assign(value, column))
                });
                self.dialect = dialect;
                value?
            }
        }))
    }

    /// The default of a column as an expression, also for the auto-increment column.
    pub(crate) fn computed_default(
        &mut self,
        table: &SqlTable,
        column: &SqlColumn,
    ) -> Result<Expr> {
        if let Some(value) = self.default_of(column)? {
            return Ok(value);
        }
        let next = self.call(
            "nextval",
            vec![text_constant(&Serial::oid(table.table()).to_string())],
        )?;
        self.assign(next, column)
    }

    pub(crate) fn assignments(
        &mut self,
        table: &SqlTable,
        written: &[ast::Assignment],
    ) -> Result<Vec<(usize, Expr)>> {
        // For each column: its first target, its position, and its value so far.
        let mut assigned: Vec<(Part<'_>, usize, Option<Expr>)> = Vec::new();
        // All values are bound before any is cast, which decides the types of parameters.
        let mut targets = Vec::new();
        for ast::Assignment { target, value } in written {
            let (names, values) = self.in_clause(Clause::Plain("UPDATE"), |binder| {
                binder.assigned_values(target, value)
            })?;
            if names.len() != values.len() {
                return syntax_error("number of columns does not match number of values");
            }
            targets.extend(names.iter().zip(values));
            check_target_count(targets.len())?;
        }
        for (name, value) in targets {
            self.add_target(table, Part::of(name)?, value, &mut assigned)
                .map_err(|error| self.locate(error, name))?;
        }
        let complete = |(part, position, value): (Part<'_>, usize, Option<Expr>)| match value {
            Some(value) if part.is_whole() => Ok((position, value)),
            value => self.assignment(table, position, value),
        };
        assigned.into_iter().map(complete).collect()
    }

    fn add_target<'t>(
        &mut self,
        table: &SqlTable,
        part: Part<'t>,
        value: Option<Expr>,
        assigned: &mut Vec<(Part<'t>, usize, Option<Expr>)>,
    ) -> Result<()> {
        let position = self.part_position(table, &part)?;
        let column = &table.columns[position];
        if let Some((first, _, whole)) =
            assigned.iter_mut().find(|(_, known, _)| *known == position)
        {
            let Some(before) = whole
                .take()
                .filter(|_| !first.is_whole() && !part.is_whole())
            else {
                return syntax_error(format!(
                    "multiple assignments to same column \"{}\"",
                    column.name
                ));
            };
            *whole = Some(self.with_part(column, before, &part, value)?);
            return Ok(());
        }
        let value = match part.is_whole() {
            true => self.assignment(table, position, value)?.1,
            false => {
                let old = find_column(
                    self.dialect,
                    &self.level.scope.relations[0].columns,
                    &part.column,
                )?;
                let Some(old) = old.map(|old| old.expr()) else {
                    return syntax_error("the target's alias cannot rename its columns");
                };
                self.with_part(column, old, &part, value)?
            }
        };
        assigned.push((part, position, Some(value)));
        Ok(())
    }

    /// The columns of one assignment and their values; `None` for DEFAULT.
    fn assigned_values<'t>(
        &mut self,
        target: &'t ast::AssignmentTarget,
        tree: &ast::Expr,
    ) -> Result<(&'t [ast::ObjectName], Vec<Option<Expr>>)> {
        let row =
            arguments_of(tree, "row").filter(|fields| fields.iter().any(|field| is_default(field)));
        let (names, trees): (_, Vec<&ast::Expr>) = match (target, tree) {
            (ast::AssignmentTarget::Tuple(names), _) if row.is_some() => {
                (&names[..], row.unwrap_or_default())
            }
            (ast::AssignmentTarget::Tuple(_), ast::Expr::Nested(inner))
                if self.starred(inner)?.is_some() =>
            {
                return unsupported("assigning a list of columns from (t.*) in place of ROW(t.*)");
            }
            (ast::AssignmentTarget::ColumnName(name), _) => {
                (std::slice::from_ref(name), vec![tree])
            }
            (ast::AssignmentTarget::Tuple(names), ast::Expr::Tuple(trees)) => {
                (&names[..], trees.iter().collect())
            }
            (ast::AssignmentTarget::Tuple(names), ast::Expr::Subquery(query)) => {
                let is_in_order = names
                    .iter()
                    .all(|name| Part::of(name).is_ok_and(|part| part.is_whole()));
                return Ok((
                    names,
                    self.columns_of_row(query, is_in_order)?
                        .into_iter()
                        .map(Some)
                        .collect(),
                ));
            }
            (ast::AssignmentTarget::Tuple(names), _) => match self.expr(tree)? {
                Expr {
                    kind: aurora_sql_plan::ExprKind::Record(_, fields),
                    ty: Type::Record,
                    ..
                } => return Ok((names, fields.into_iter().map(Some).collect())),
                _ => {
                    return unsupported(
                        "assigning a list of columns from anything but a row or a subquery",
                    );
                }
            },
        };
        let values = trees
            .iter()
            .map(|tree| (!is_default(tree)).then(|| self.expr(tree)).transpose());
        Ok((names, values.collect::<Result<_>>()?))
    }

    fn assignment(
        &mut self,
        table: &SqlTable,
        position: usize,
        value: Option<Expr>,
    ) -> Result<(usize, Expr)> {
        let column = &table.columns[position];
        let value = match (value, column.is_always_numbered()) {
            (Some(_), _) if column.generation.is_some() => return generated_always(column, true),
            (Some(_), Some(true)) => return generated_always(column, true),
            (Some(value), _) => self.assign(value, column)?,
            (None, _) => self.computed_default(table, column)?,
        };
        Ok((position, value))
    }
}
