//! The FROM clause: tables, subqueries, functions and joins.

mod host_tables;
pub(super) mod json_record;
pub(super) mod presence;
pub(super) mod rows_from;
pub(super) mod sample;
pub(super) mod show;
pub(super) mod table_functions;

use std::sync::Arc;

use aurora_datum::{Body, Error, Modifier, Result, SqlState};
use aurora_sql_catalog::{FullName, SqlTable};
use aurora_sql_plan::{Comparison, Derivation, Expr, JoinKind, Plan, SetCall, Slot};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Dialect, name_of, name_parts, refuse};
use sqlparser::ast::{self, JoinConstraint, JoinOperator, TableFactor};

use crate::bind::function::resolve;
use crate::bind::names::Named;
use crate::bind::query::locks::Derived;
use crate::bind::query::with::rename;
use crate::bind::scope::{Clause, Column, Relation, Scope, find_column, row_of};
use crate::bind::stored::Kept;
use crate::bind::{Binder, Rows, mysql, syntax_error, unsupported};

/// Tables in one statement. The time to order a join grows with the cube of their number.
const RELATIONS_MAX: usize = 100;

/// A bound part of a FROM clause.
pub(super) struct Source {
    pub plan: Plan,
    pub scope: Scope,
}

pub(super) fn aliased(
    mut rows: Rows,
    name: String,
    alias: Option<&ast::TableAlias>,
) -> Result<Source> {
    if let Some(alias) = alias {
        rename(&mut rows.columns, alias)?;
    }
    let name = alias.map_or(name, |alias| name_of(&alias.name));
    Ok(Source {
        plan: rows.plan,
        scope: Scope::of(Relation::new(name, rows.columns)),
    })
}

fn source_of(
    Named {
        rows,
        name,
        table,
        table_oid,
        own_row,
    }: Named,
    alias: Option<&ast::TableAlias>,
) -> Result<Source> {
    let renames = alias.is_some_and(|alias| !alias.columns.is_empty());
    let own_row = own_row.or_else(|| renames.then(|| row_of(&rows.columns)));
    let mut source = aliased(rows, name.name.clone(), alias)?;
    let relation = &mut source.scope.relations[0];
    relation.is_catalog_table =
        table_oid.is_some() && aurora_sql_system::is_catalog_table(&name.schema, &name.name);
    (relation.table, relation.origin) = (table, alias.is_none().then_some(name));
    (relation.unlisted, relation.own_row) = (Vec::from_iter(table_oid), own_row);
    Ok(source)
}

impl Binder<'_> {
    /// Binds a FROM clause, and adds its names to the current level.
    pub(super) fn from(&mut self, items: &[ast::TableWithJoins]) -> Result<Plan> {
        let mut plan: Option<Plan> = None;
        for item in items {
            let source = self.in_clause(Clause::Plain("FROM"), |binder| binder.joins(item))?;
            self.level.scope.extend(source.scope)?;
            check_size(&self.level.scope)?;
            plan = Some(match plan {
                Some(plan) => plan.joined(JoinKind::Inner, source.plan, Vec::new()),
                None => source.plan,
            });
        }
        Ok(plan.unwrap_or_else(Plan::one_row))
    }

    /// Binds something that sees other names in place of those of the current level.
    pub(super) fn seeing<T>(
        &mut self,
        scope: Scope,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let before = std::mem::replace(&mut self.level.scope, scope);
        let bound = bind(self);
        self.level.scope = before;
        bound
    }

    fn joins(&mut self, item: &ast::TableWithJoins) -> Result<Source> {
        let mut left = self.factor(&item.relation)?;
        for ast::Join {
            relation,
            global,
            join_operator,
        } in &item.joins
        {
            refuse(&[(*global, "GLOBAL JOIN")])?;
            let mut visible = self.level.scope.clone();
            visible.extend(left.scope.clone())?;
            check_size(&visible)?;
            let right = self.seeing(visible, |binder| binder.factor(relation))?;
            left = self
                .join(left, join_operator, right)
                .map_err(|error| self.locate(error, relation))?;
        }
        Ok(left)
    }

    fn join(
        &mut self,
        mut left: Source,
        operator: &JoinOperator,
        mut right: Source,
    ) -> Result<Source> {
        let (constraint, keeps_left, keeps_right) = match operator {
            JoinOperator::CrossJoin(constraint @ JoinConstraint::None) => {
                (constraint, false, false)
            }
            JoinOperator::CrossJoin(constraint) if self.is_mysql() => (constraint, false, false),
            JoinOperator::Join(constraint) | JoinOperator::Inner(constraint) => {
                (constraint, false, false)
            }
            JoinOperator::Left(constraint) | JoinOperator::LeftOuter(constraint) => {
                (constraint, true, false)
            }
            JoinOperator::Right(constraint) | JoinOperator::RightOuter(constraint) => {
                (constraint, false, true)
            }
            JoinOperator::FullOuter(constraint) => (constraint, true, true),
            _ => return unsupported("this kind of join"),
        };
        if keeps_right && !right.plan.outer_slots().is_disjoint(&left.plan.slots()) {
            return fail(
                SqlState::INVALID_COLUMN_REFERENCE,
                "a LATERAL reference needs an inner or a left join",
            );
        }
        let mut scope = left.scope.clone();
        scope.extend(right.scope.clone())?;
        let (conditions, merged) = match constraint {
            JoinConstraint::On(tree) => (
                vec![self.seeing(scope.clone(), |binder| {
                    binder.condition(Clause::Plain("JOIN/ON"), tree)
                })?],
                Vec::new(),
            ),
            JoinConstraint::None if matches!(operator, JoinOperator::CrossJoin(_)) => {
                Default::default()
            }
            JoinConstraint::None if self.is_mysql() && !keeps_left && !keeps_right => {
                Default::default()
            }
            JoinConstraint::None => return syntax_error("JOIN needs ON or USING"),
            JoinConstraint::Using(_) | JoinConstraint::UsingAlias(..) | JoinConstraint::Natural => {
                let mut names = shared_names(self.dialect, constraint, &left.scope, &right.scope)?;
                match matches!(constraint, JoinConstraint::Using(_)) && !keeps_right {
                    true => self.note_using(&names, &scope.relations),
                    false => self.keep_names(Kept::Columns),
                }
                let (mut sides, mut keeps) = (
                    (&mut left.scope, &mut right.scope),
                    (keeps_left, keeps_right),
                );
                if self.orders_joins_as_mysql() {
                    // The side whose rows are all kept comes first, and gives the shared columns their order.
                    if keeps_right {
                        (sides, keeps) = ((sides.1, sides.0), (true, false));
                    }
                    let (dialect, first) = (self.dialect, &sides.0.columns);
                    names.sort_by_key(|name| {
                        first
                            .iter()
                            .position(|of| dialect.same_column(&of.name, name))
                    });
                }
                self.merge_columns(&names, sides, &mut scope, keeps)?
            }
        };
        let left_count = left.scope.relations.len();
        let (ours, theirs) = scope.relations.split_at_mut(left_count);
        if keeps_right {
            self.make_optional(ours, &left.plan);
        }
        if keeps_left {
            self.make_optional(theirs, &right.plan);
        }
        if let JoinConstraint::UsingAlias(names, alias) = constraint {
            let relations = vec![Relation::new(
                name_of(alias),
                scope.columns[..names.len()].to_vec(),
            )];
            scope.extend(Scope {
                relations,
                columns: Vec::new(),
            })?;
        }
        let plan = match (keeps_left, keeps_right) {
            (false, false) => left.plan.joined(JoinKind::Inner, right.plan, conditions),
            (true, false) => left.plan.joined(JoinKind::Left, right.plan, conditions),
            (false, true) => right.plan.joined(JoinKind::Left, left.plan, conditions),
            (true, true) => left.plan.joined(JoinKind::Full, right.plan, conditions),
        };
        Ok(Source {
            plan: plan.computing(merged),
            scope,
        })
    }

    /// USING: each pair of columns becomes one, at the front. Returns the conditions, and the columns to compute.
    #[expect(clippy::type_complexity, reason = "the two lists are described above")]
    fn merge_columns(
        &mut self,
        names: &[String],
        (left, right): (&mut Scope, &mut Scope),
        joined: &mut Scope,
        keeps: (bool, bool),
    ) -> Result<(Vec<Expr>, Vec<(Slot, Expr)>)> {
        let dialect = self.dialect;
        let take = |scope: &mut Scope, name: &str, side: &str| {
            let column = find_column(dialect, &scope.columns, name)?.cloned();
            scope
                .columns
                .retain(|column| !dialect.same_column(&column.name, name));
            let message = || {
                format!(
                    "column \"{name}\" specified in USING clause does not exist in {side} table"
                )
            };
            column.ok_or_else(|| Error::new(SqlState::UNDEFINED_COLUMN, message()))
        };
        let (mut conditions, mut computed) = (Vec::new(), Vec::new());
        joined.columns.clear();
        for name in names {
            if joined
                .columns
                .iter()
                .any(|column| dialect.same_column(&column.name, name))
            {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column name \"{name}\" appears more than once in USING clause"),
                );
            }
            let (ours, theirs) = (take(left, name, "left")?, take(right, name, "right")?);
            let (mut values, ty) = match self.is_mysql() {
                // There is no full join, so one side gives the column as it is.
                true => (
                    vec![ours.expr(), theirs.expr()],
                    if keeps.1 { theirs.ty } else { ours.ty },
                ),
                false => self.unify(vec![ours.expr(), theirs.expr()], "JOIN/USING")?,
            };
            conditions.push(self.compare(Comparison::Eq, ours.expr(), theirs.expr())?);
            let value = match keeps {
                (true, true) => Expr::coalesce(values, ty),
                (_, keeps_right) => values.swap_remove(usize::from(keeps_right)),
            };
            let shape = value.shape;
            let slot = value.as_slot().unwrap_or_else(|| {
                computed.push((self.new_slot(name), value));
                computed[computed.len() - 1].0
            });
            joined.columns.push(Column {
                name: ours.name.clone(),
                shape,
                slot,
                ty,
                modifier: Modifier::None,
                base: [ours, theirs]
                    .into_iter()
                    .find(|side| side.slot == slot)
                    .and_then(|side| side.base),
            });
        }
        joined
            .columns
            .extend(left.columns.drain(..).chain(right.columns.drain(..)));
        Ok((conditions, computed))
    }

    pub(super) fn factor(&mut self, factor: &TableFactor) -> Result<Source> {
        let first_need = self.needs.privileges.len();
        let source = aurora_sql_syntax::recurse(|| self.unlocated_factor(factor));
        self.passed_locks.clear();
        let mut source = source.map_err(|error| self.locate(error, factor))?;
        if !self.is_mysql() {
            self.note_derived(&mut source, first_need);
        }
        self.note_item(factor, &mut source);
        Ok(self.without_partitions(source, factor))
    }

    fn unlocated_factor(&mut self, factor: &TableFactor) -> Result<Source> {
        if self.is_mysql() {
            if let Some(source) = self.json_table(factor)? {
                return Ok(source);
            } else if let Some(source) = self.selected_partitions(factor)? {
                return Ok(source);
            }
        } else if let Some(source) = self.json_table_source(factor)? {
            return Ok(source);
        }
        if let Some(source) = self.rows_from(factor)? {
            return Ok(source);
        }
        match factor {
            TableFactor::Table {
                name,
                alias,
                args:
                    Some(ast::TableFunctionArgs {
                        args,
                        settings: None,
                    }),
                with_ordinality,
                ..
            }
            | TableFactor::Function {
                name,
                alias,
                args,
                with_ordinality,
                lateral: _,
            } => {
                if let Some(source) =
                    self.routine_source(name, args, *with_ordinality, alias.as_ref())?
                {
                    return Ok(source);
                }
                let (written, mut name) = (name, self.function_name(name)?);
                let arguments = self.in_clause(Clause::Plain("functions in FROM"), |binder| {
                    binder.call_arguments(&mut name, args)
                })?;
                self.note_function_source(written, &name, &arguments);
                if let Some(source) =
                    self.json_records(&name, &arguments, *with_ordinality, alias.as_ref())?
                {
                    return Ok(source);
                }
                self.functions(name, arguments, *with_ordinality, alias.as_ref())
            }
            TableFactor::UNNEST {
                alias,
                array_exprs,
                with_offset: false,
                with_offset_alias: None,
                with_ordinality,
            } => {
                let arguments = self.in_clause(Clause::Plain("functions in FROM"), |binder| {
                    binder.exprs(array_exprs)
                })?;
                self.functions("unnest".into(), arguments, *with_ordinality, alias.as_ref())
            }
            TableFactor::Table {
                name,
                alias,
                args: None,
                sample: Some(ast::TableSampleKind::AfterTableAlias(sample)),
                ..
            } if !self.is_mysql() => {
                let source = self.named_source(name, alias.as_ref())?;
                self.sampled(source, sample)
            }
            TableFactor::Table { .. } => {
                let (name, alias) = plain_table(factor)?;
                let mut source = self.named_source(name, alias)?;
                mysql::force_indexes(&mut source.plan, factor);
                Ok(source)
            }
            TableFactor::Derived {
                lateral,
                subquery,
                alias,
                sample: None,
            } => {
                let visible = if *lateral {
                    self.level.scope.clone()
                } else {
                    Scope::default()
                };
                self.pass_locks(alias.as_ref().map(|alias| name_of(&alias.name)).as_deref());
                let locking = self.with_own_locks(subquery);
                let rows = self.seeing(visible, |binder| {
                    binder.query(locking.as_ref().unwrap_or(subquery))
                })?;
                let mut source = aliased(self.assigning_once(rows), String::new(), alias.as_ref())?;
                source.scope.relations[0].derived = locking.map(|_| Derived::locked_within());
                if self.is_mysql() {
                    mysql::check_derived(alias.is_some(), &source.scope.columns)?;
                }
                let source = self.with_kept_digits(source)?;
                Ok(self.with_origins(source, None))
            }
            TableFactor::NestedJoin {
                table_with_joins,
                alias,
            } => {
                let source = self.joins(table_with_joins)?;
                match alias {
                    Some(_) => {
                        self.keep_names(Kept::Columns);
                        let rows = Rows::new(source.plan, source.scope.columns);
                        aliased(rows, String::new(), alias.as_ref())
                    }
                    None => Ok(source),
                }
            }
            _ => unsupported("this item of FROM"),
        }
    }

    /// A WITH query, or else a relation.
    fn named_source(
        &mut self,
        name: &ast::ObjectName,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        let parts = name_parts(name)?;
        if let [only] = &parts[..]
            && let Some(rows) = self.common_table(only)?
        {
            let mut source = aliased(rows, only.clone(), alias)?;
            source.scope.relations[0].unlisted = self.traversal_columns_of(only);
            let source = self.with_kept_digits(source)?;
            return Ok(self.with_origins(source, None));
        }
        if let Some((rows, ty)) = self.table_variable(&parts) {
            let mut source = self.functions("unnest".into(), vec![rows], false, alias)?;
            ty.collate(&mut source.scope.columns);
            ty.collate(&mut source.scope.relations[0].columns);
            if alias.is_none() {
                source.scope.relations[0].name = parts.concat();
            }
            return Ok(source);
        }
        let shown = alias.map_or_else(
            || parts.last().cloned().unwrap_or_default(),
            |alias| name_of(&alias.name),
        );
        if let Some(rows) = self.host_rows(&parts, &shown)? {
            let source = aliased(rows, shown, alias)?;
            return Ok(self.with_origins(source, None));
        }
        self.pass_locks(Some(&shown));
        let first_need = self.needs.privileges.len();
        let named = self.relation_rows(&parts, &shown);
        self.passed_locks.clear();
        let named = named.map_err(|error| self.locate(error, name))?;
        let stored = self.is_mysql().then(|| named.name.clone());
        let mut source = source_of(named, alias)?;
        self.note_relation(name, alias, &mut source.scope.relations[0], false);
        let mut source = self.with_kept_digits(source)?;
        // MySQL locks the rows of a view, but not those of a subquery.
        if self.is_mysql() {
            self.note_derived(&mut source, first_need);
        }
        Ok(self.with_origins(source, stored))
    }

    /// `TABLE name`.
    pub(super) fn whole_table(&mut self, table: &ast::Table) -> Result<Rows> {
        let path: Vec<ast::Ident> = table
            .schema_name
            .iter()
            .chain(&table.table_name)
            .cloned()
            .collect();
        let name = ast::ObjectName::from(path);
        let Source { plan, scope } = self.named_source(&name, None)?;
        self.note_whole_table(&name, &scope);
        self.passed
            .extend(scope.columns.iter().map(|column| column.slot));
        Ok(Rows::new(plan, scope.columns))
    }

    pub(super) fn scan(
        &mut self,
        table: Arc<SqlTable>,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        if let Some(view) = &self.changed_view {
            return Ok(self.as_recorded(view.source(alias)?, alias));
        }
        let name = FullName::of_stored(table.name());
        let (rows, slots) = self.table_rows(
            table.clone(),
            &alias.map_or(name.name.clone(), |alias| name_of(&alias.name)),
        );
        source_of(
            Named {
                rows,
                name,
                table: Some((table, slots)),
                table_oid: None,
                own_row: None,
            },
            alias,
        )
        .map(|source| self.as_recorded(source, alias))
    }

    /// A function in FROM. `unnest` of several arrays is one call for each.
    fn functions(
        &mut self,
        name: String,
        arguments: Vec<Expr>,
        with_ordinality: bool,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        if let Some(rows) = self.shown(&name, &arguments)? {
            return aliased(rows, name, alias);
        }
        if let Some(rows) = self.populated_rows(&name, &arguments, with_ordinality)? {
            return aliased(rows, name, alias);
        }
        if let Ok(resolved) = resolve(&name, &arguments)
            && table_functions::has_open_columns(&resolved)
        {
            return self.table_function(&resolved, arguments, with_ordinality, alias);
        }
        let lists = if name == "unnest" {
            arguments.into_iter().map(|array| vec![array]).collect()
        } else {
            vec![arguments]
        };
        let only_name = alias
            .filter(|_| lists.len() == 1)
            .map_or(name.clone(), |alias| name_of(&alias.name));
        let (mut calls, mut columns) = (Vec::new(), Vec::new());
        let mut add_column = |binder: &mut Self, name: &str, ty| {
            let slot = binder.new_slot(name);
            columns.push(Column::new(name, slot, ty));
            slot
        };
        for arguments in lists {
            let resolved = resolve(&name, &arguments)?;
            let function = resolved.function;
            if matches!(function.body, Body::Aggregate(_)) {
                return fail(
                    SqlState::GROUPING_ERROR,
                    "aggregate functions are not allowed in FROM",
                );
            }
            let slots = match function.columns {
                [] => vec![add_column(self, &only_name, resolved.result)],
                _ => resolved
                    .columns()
                    .map(|(name, ty)| add_column(self, name, ty))
                    .collect(),
            };
            if function.fixed_result().is_none() {
                self.note_records(slots[0], resolved.result, &arguments);
            }
            let (function, arguments) = self.configured_call(&resolved, arguments)?;
            let arguments = self.with_collated_pattern(function, arguments)?;
            calls.push(SetCall::new(function, arguments, slots));
        }
        let ordinality =
            with_ordinality.then(|| add_column(self, "ordinality", aurora_datum::Type::Int8));
        for column in &mut columns {
            let call = calls
                .iter()
                .filter(|call| call.slots.contains(&column.slot));
            column.shape.collation = Derivation::of_all(call.flat_map(|call| &call.arguments));
        }
        let is_scalar =
            columns.len() == 1 && self.with_row_type(&columns[0].expr()).fields().is_none();
        let rows = Rows::new(Plan::Functions { calls, ordinality }, columns);
        let mut source = aliased(self.with_fields_as_columns(rows), name, alias)?;
        source.scope.relations[0].is_scalar = is_scalar;
        Ok(source)
    }
}

fn check_size(scope: &Scope) -> Result<()> {
    match scope.relations.len() <= RELATIONS_MAX {
        true => Ok(()),
        false => fail(
            SqlState::STATEMENT_TOO_COMPLEX,
            format!("a FROM clause can join at most {RELATIONS_MAX} tables"),
        ),
    }
}

/// The name and alias of a table that has no other clause. The caller looks at ONLY and at index hints.
pub(super) fn plain_table(
    factor: &TableFactor,
) -> Result<(&ast::ObjectName, Option<&ast::TableAlias>)> {
    match factor {
        TableFactor::Table {
            name,
            alias,
            with_hints,
            partitions,
            index_directives: _,
            inheritance: _,
            args: None,
            version: None,
            with_ordinality: false,
            json_path: None,
            sample: None,
        } if with_hints.is_empty() && partitions.is_empty() => Ok((name, alias.as_ref())),
        _ => unsupported("this clause after a table's name"),
    }
}

/// The names of the columns that USING or NATURAL joins on.
fn shared_names(
    dialect: Dialect,
    constraint: &JoinConstraint,
    left: &Scope,
    right: &Scope,
) -> Result<Vec<String>> {
    if let JoinConstraint::Using(names) | JoinConstraint::UsingAlias(names, _) = constraint {
        return names
            .iter()
            .map(|name| Ok(name_parts(name)?.join(".")))
            .collect();
    }
    let names = left
        .columns
        .iter()
        .filter(|of| !of.shape.is_invisible)
        .map(|column| column.name.clone());
    Ok(names
        .filter(|name| {
            right
                .columns
                .iter()
                .any(|column| !column.shape.is_invisible && dialect.same_column(&column.name, name))
        })
        .collect())
}
