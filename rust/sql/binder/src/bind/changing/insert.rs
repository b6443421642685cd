//! INSERT and ON CONFLICT.

use aurora_datum::{Result, SqlState};
use aurora_engine::IndexSource;
use aurora_sql_catalog::error::repeated_column;
use aurora_sql_catalog::{SqlColumn, SqlTable};
use aurora_sql_plan::{ChangeKind, ConflictAction, Expr, OnConflict, Plan, UniqueKey};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::refuse;
use aurora_sql_syntax::tables::TriggerEvent;
use sqlparser::ast;

use crate::bind::changing::change::{check_target_count, generated_always, is_default};
use crate::bind::changing::conflict::conflict_keys;
use crate::bind::changing::{Part, listed_parts};
use crate::bind::query::order::Tail;
use crate::bind::query::select::with_set_calls;
use crate::bind::scope::{Clause, Scope};
use crate::bind::system_columns::is_absent;
use crate::bind::{Binder, Bound, syntax_error, unsupported};

/// The source of an insert, and the value that it gives each listed column. `None` stands for the default.
type Inserted = (Plan, Vec<Option<Expr>>);

fn refuse_foreign_clauses(insert: &ast::Insert) -> Result<()> {
    let ast::Insert {
        insert_token: _,
        optimizer_hints: _,
        table: _,
        table_alias: _,
        columns: _,
        source: _,
        overriding: _,
        on: _,
        returning: _,
        or,
        ignore,
        into,
        by_name,
        overwrite,
        assignments,
        partitioned,
        after_columns,
        has_table_keyword,
        output,
        replace_into,
        priority,
        insert_alias,
        settings,
        format_clause,
        multi_table_insert_type,
        multi_table_into_clauses,
        multi_table_when_clauses,
        multi_table_else_clause,
    } = insert;
    let flags = [
        *ignore,
        !*into,
        *by_name,
        *overwrite,
        *has_table_keyword,
        *replace_into,
    ];
    let lists = [
        assignments.len(),
        after_columns.len(),
        multi_table_into_clauses.len(),
        multi_table_when_clauses.len(),
    ];
    let options = [
        or.is_some(),
        partitioned.is_some(),
        output.is_some(),
        priority.is_some(),
        insert_alias.is_some(),
        settings.is_some(),
        format_clause.is_some(),
        multi_table_insert_type.is_some(),
        multi_table_else_clause.is_some(),
    ];
    refuse(&[(
        flags.contains(&true) || lists != [0; 4] || options.contains(&true),
        "this form of INSERT",
    )])
}

/// The unique keys of a table, each with its name and its columns; `None` if it has an expression.
pub(crate) fn unique_keys(table: &SqlTable) -> Vec<(UniqueKey, &str, Option<Vec<usize>>)> {
    let mut keys = vec![(
        UniqueKey::Primary,
        table.key_name.as_str(),
        Some(table.key()),
    )];
    keys.retain(|_| {
        !table
            .key()
            .iter()
            .any(|column| table.columns[*column].hidden)
    });
    for index in table
        .table()
        .indexes
        .iter()
        .filter(|index| index.def.unique && index.is_ready())
    {
        let column = |(source, _): (&IndexSource, bool)| match source {
            IndexSource::Column(position) => Some(usize::from(*position)),
            IndexSource::Expr(_) => None,
        };
        keys.push((
            UniqueKey::Index(index.clone()),
            index.name(),
            index.parts().map(column).collect(),
        ));
    }
    keys
}

/// The unique keys and the exclusion constraints, which ON CONFLICT DO NOTHING heeds too.
pub(crate) fn arbiters(table: &SqlTable) -> Vec<(UniqueKey, &str, Option<Vec<usize>>)> {
    let exclusions = table
        .table()
        .indexes
        .iter()
        .filter(|index| index.is_exclusion());
    let exclusions = exclusions.map(|index| (UniqueKey::Index(index.clone()), index.name(), None));
    unique_keys(table).into_iter().chain(exclusions).collect()
}

/// The positions of the columns that a unique key is made from.
fn key_columns(table: &SqlTable, key: &UniqueKey) -> Vec<usize> {
    let UniqueKey::Index(index) = key else {
        return table.key();
    };
    let columns = |(source, _): (&IndexSource, bool)| match source {
        IndexSource::Column(position) => vec![usize::from(*position)],
        IndexSource::Expr(expr) => expr.columns().to_vec(),
    };
    index.parts().flat_map(columns).collect()
}

pub(crate) fn check_width(values: usize, columns: usize, is_listed: bool) -> Result<()> {
    match values.cmp(&columns) {
        std::cmp::Ordering::Greater => {
            syntax_error("INSERT has more expressions than target columns")
        }
        std::cmp::Ordering::Less if is_listed => {
            syntax_error("INSERT has more target columns than expressions")
        }
        _ => Ok(()),
    }
}

impl Binder<'_> {
    pub(crate) fn insert(&mut self, insert: &ast::Insert) -> Result<Bound> {
        refuse_foreign_clauses(insert)?;
        let ast::TableObject::TableName(name) = &insert.table else {
            return unsupported("INSERT into anything but a table");
        };
        self.target_events = Some(vec![TriggerEvent::Insert]);
        let table = self.table(name)?;
        let positions = self.listed_columns(&table, &insert.columns)?;
        let parts = listed_parts(self, &table, &insert.columns, &positions)?;
        let columns: Vec<&SqlColumn> = parts.iter().map(|column| &**column).collect();
        let (source, mut given) = match &insert.source {
            None => (Plan::one_row(), Vec::new()),
            Some(query) => self.inserted(&table, query, &columns, insert)?,
        };
        self.join_parts(&table, &insert.columns, &positions, &mut given)?;
        let values = self.inserted_row(&table, &positions, given, insert.overriding.as_ref())?;
        let alias = insert.table_alias.as_ref().map(|written| ast::TableAlias {
            explicit: true,
            name: written.alias.clone(),
            columns: Vec::new(),
            at: None,
        });
        let target = self.scan(table.clone(), alias.as_ref())?;
        let slots = target.plan.own_slots();
        self.level.scope = target.scope;
        let on_conflict = match &insert.on {
            None => None,
            Some(ast::OnInsert::OnConflict(clause)) => Some(self.on_conflict(&table, clause)?),
            Some(_) => return syntax_error("ON DUPLICATE KEY UPDATE is MySQL's: use ON CONFLICT"),
        };
        self.level.scope.relations[0].is_inserted =
            Some(match on_conflict.as_ref().map(|clause| &clause.action) {
                Some(ConflictAction::Update { excluded, .. }) => is_absent(&table, excluded),
                _ => Expr::boolean(true),
            });
        let kind = ChangeKind::Insert {
            values,
            on_conflict,
        };
        self.change(
            self.target_of(table, slots),
            source,
            kind,
            insert.returning.as_deref(),
        )
    }

    /// A value for each column of the table, from those that are given for the columns at `positions`.
    pub(crate) fn inserted_row(
        &mut self,
        table: &SqlTable,
        positions: &[usize],
        mut given: Vec<Option<Expr>>,
        overriding: Option<&ast::InsertOverriding>,
    ) -> Result<Vec<Option<Expr>>> {
        self.security
            .inserted
            .extend(positions.iter().take(given.len()));
        let mut values = Vec::new();
        for (position, column) in table.columns.iter().enumerate() {
            let listed = positions.iter().position(|listed| *listed == position);
            let value = listed.and_then(|listed| given.get_mut(listed)?.take());
            values.push(match (value, column.is_always_numbered(), overriding) {
                (Some(_), ..) if column.generation.is_some() => {
                    return generated_always(column, false);
                }
                (Some(_), Some(true), None) => return generated_always(column, false),
                (None, ..) | (_, Some(_), Some(ast::InsertOverriding::User)) => {
                    self.default_of(column)?
                }
                (value, ..) => value,
            });
        }
        Ok(values)
    }

    pub(crate) fn listed_columns(
        &self,
        table: &SqlTable,
        names: &[ast::ObjectName],
    ) -> Result<Vec<usize>> {
        if let (Some(view), []) = (&self.changed_view, names) {
            return Ok(view.leading_positions());
        }
        if names.is_empty() {
            return Ok((0..table.columns.len())
                .filter(|position| !table.columns[*position].hidden)
                .collect());
        }
        check_target_count(names.len())?;
        let mut positions = Vec::new();
        for name in names {
            let part = Part::of(name)?;
            let position = self
                .part_position(table, &part)
                .map_err(|error| self.locate(error, name))?;
            if let Some(first) = positions.iter().position(|known| *known == position)
                && (part.is_whole() || Part::of(&names[first])?.is_whole())
            {
                return repeated_column(&table.columns[position].name);
            }
            positions.push(position);
        }
        Ok(positions)
    }

    fn inserted(
        &mut self,
        table: &SqlTable,
        mut query: &ast::Query,
        columns: &[&SqlColumn],
        insert: &ast::Insert,
    ) -> Result<Inserted> {
        let is_listed = !insert.columns.is_empty();
        while let (ast::SetExpr::Query(inner), None, true) =
            (&*query.body, &query.with, Tail::of(query)?.is_empty())
        {
            query = inner;
        }
        if let (ast::SetExpr::Values(values), None, true) =
            (&*query.body, &query.with, Tail::of(query)?.is_empty())
        {
            let expanded = self.with_variables_expanded(values);
            let rows = self.rows_of(expanded.as_ref().unwrap_or(values))?;
            let width = rows.first().map_or(0, |row| row.content.len());
            check_width(width, columns.len(), is_listed)?;
            let clause = if rows.len() == 1 {
                Clause::InsertedRow
            } else {
                Clause::Plain("VALUES")
            };
            return self.in_clause(clause, |binder| {
                binder.inserted_values(table, rows, &columns[..width], insert.overriding.as_ref())
            });
        }
        let types = Vec::from_iter(columns.iter().map(|column| column.declared()));
        let rows = self.query_for(query, &types)?;
        check_width(rows.columns.len(), columns.len(), is_listed)?;
        let values = rows
            .columns
            .iter()
            .zip(columns)
            .map(|(given, column)| self.assign(given.expr(), column).map(Some));
        let values = values.collect::<Result<_>>()?;
        Ok((rows.plan, values))
    }

    /// The values of one row, with `None` for DEFAULT. All are bound before any is cast, which decides the types of parameters.
    fn inserted_cells(
        &mut self,
        trees: &[ast::Expr],
        columns: &[&SqlColumn],
    ) -> Result<Vec<Option<Expr>>> {
        let cells =
            (trees.iter()).map(|tree| (!is_default(tree)).then(|| self.expr(tree)).transpose());
        let mut cells = cells.collect::<Result<Vec<_>>>()?;
        for ((cell, column), tree) in cells.iter_mut().zip(columns).zip(trees) {
            let assigned = cell.take().map(|value| self.assign(value, column));
            *cell = assigned
                .transpose()
                .map_err(|error| self.locate(error, tree))?;
        }
        Ok(cells)
    }

    /// Unlike in a query, each value is cast to its column's type by itself, and may be DEFAULT.
    fn inserted_values(
        &mut self,
        table: &SqlTable,
        written: &[ast::Parens<Vec<ast::Expr>>],
        columns: &[&SqlColumn],
        overriding: Option<&ast::InsertOverriding>,
    ) -> Result<Inserted> {
        let given = written
            .iter()
            .map(|row| self.inserted_cells(&row.content, columns));
        let mut given = given.collect::<Result<Vec<_>>>()?;
        let (mut rows, mut slots, mut values) =
            (vec![Vec::new(); written.len()], Vec::new(), Vec::new());
        for (position, column) in columns.iter().enumerate() {
            if given.iter().all(|cells| cells[position].is_none()) {
                values.push(None);
                continue;
            }
            // An overridden column gets its number later, so a DEFAULT here would waste one.
            let is_overridden = matches!(overriding, Some(ast::InsertOverriding::User))
                && column.is_always_numbered().is_some();
            for (row, cells) in rows.iter_mut().zip(&mut given) {
                row.push(match cells[position].take() {
                    None if is_overridden => Expr::null(column.ty),
                    None => self.computed_default(table, column)?,
                    Some(value) => value,
                });
            }
            let slot = self.new_slot(&column.name);
            slots.push(slot);
            values.push(Some(Expr::slot(slot, column.ty)));
        }
        let calls = std::mem::take(&mut self.level.set_calls);
        if calls.is_empty() {
            return Ok((Plan::Values { rows, slots }, values));
        }
        let computed = slots.into_iter().zip(rows.into_iter().flatten()).collect();
        Ok((
            with_set_calls(Plan::one_row(), calls, false).computing(computed),
            values,
        ))
    }

    fn on_conflict(&mut self, table: &SqlTable, clause: &ast::OnConflict) -> Result<OnConflict> {
        let ast::OnConflict {
            conflict_target,
            action,
        } = clause;
        let renamed = self.present_constraint(table, conflict_target.as_ref());
        let conflict_target = if renamed.is_some() {
            &renamed
        } else {
            conflict_target
        };
        self.note_conflict_target(conflict_target.as_ref());
        let columns = self.conflict_columns(table, conflict_target.as_ref())?;
        let aliased = self
            .level
            .scope
            .relations
            .first()
            .filter(|of| of.origin.is_none());
        let keys = conflict_keys(
            (self.text, self.names),
            table,
            &columns,
            aliased.map(|of| of.name.as_str()),
            conflict_target.as_ref(),
        )?;
        let leaf_keys = self.leaf_keys(table, conflict_target.as_ref().map(|_| &keys[..]))?;
        if conflict_target.is_some() {
            self.security.compared = Some(
                keys.iter()
                    .flat_map(|key| key_columns(table, key))
                    .collect(),
            );
        }
        let ast::OnConflictAction::DoUpdate(ast::DoUpdate {
            assignments,
            selection,
        }) = action
        else {
            return Ok(OnConflict {
                keys,
                leaf_keys,
                action: ConflictAction::Nothing,
            });
        };
        if conflict_target.is_some()
            && matches!(&keys[..], [UniqueKey::Index(index)] if index.is_exclusion())
        {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                "ON CONFLICT DO UPDATE not supported with exclusion constraints",
            );
        }
        if conflict_target.is_none() {
            return syntax_error(
                "ON CONFLICT DO UPDATE needs a list of columns or a constraint's name",
            )
            .map_err(|error| {
                error.worded(
                    "ON CONFLICT DO UPDATE requires inference specification or constraint name",
                    "For example, ON CONFLICT (column_name).",
                )
            });
        }
        let (visible, excluded) = self.excluded_columns(table)?;
        let mut scope = self.level.scope.clone();
        scope.extend(Scope::of(self.excluded_relation(visible)))?;
        self.nested(scope, |binder| {
            let assignments = binder.assignments(table, assignments)?;
            let condition = binder.where_clause(selection.as_ref())?.pop();
            Ok(OnConflict {
                keys,
                leaf_keys,
                action: ConflictAction::Update {
                    excluded,
                    assignments,
                    condition,
                },
            })
        })
    }
}
