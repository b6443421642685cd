//! INSERT and ON CONFLICT.

use aurora_datum::{Result, SqlState, Type};
use aurora_engine::{IndexSource, Timing};
use sqlparser::ast;

use crate::bind::change::{column_position, generated_always, is_default};
use crate::bind::order::Tail;
use crate::bind::scope::{Clause, Relation, Scope};
use crate::bind::{Binder, Bound, syntax_error, unsupported};
use crate::bind::{Namespace, bind_on_row, unproven_parts};
use crate::catalog::{FullName, Guarded, SqlColumn, SqlTable};
use crate::error::fail;
use crate::plan::{ChangeKind, ConflictAction, Expr, OnConflict, Plan, Target, UniqueKey};
use crate::syntax::{Privileges, name_of, name_parts, refuse};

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
pub(super) fn unique_keys(table: &SqlTable) -> Vec<(UniqueKey, &str, Option<Vec<usize>>)> {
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

fn conflict_keys(
    (text, names): (&str, Option<&Namespace<'_>>),
    table: &SqlTable,
    target: Option<&ast::ConflictTarget>,
) -> Result<Vec<UniqueKey>> {
    let mut keys = unique_keys(table);
    match target {
        None => {}
        Some(ast::ConflictTarget::Columns { columns, predicate }) => {
            let predicate = predicate.iter().map(|tree| {
                Ok(bind_on_row((text, names), tree, table.name(), &table.columns, true)?.0)
            });
            let predicate = predicate.collect::<Result<Vec<_>>>()?;
            keys.retain(|(key, ..)| !matches!(key, UniqueKey::Index(index) if !unproven_parts(table, index, &predicate, &Some).is_empty()));
            let named = columns
                .iter()
                .map(|name| column_position(table, &name_of(name)))
                .collect::<Result<Vec<_>>>()?;
            let is_named = |key: &Vec<usize>| {
                key.iter().all(|column| named.contains(column))
                    && named.iter().all(|column| key.contains(column))
            };
            keys.retain(|(_, _, columns)| columns.as_ref().is_some_and(is_named));
            if keys.is_empty() {
                return fail(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    "there is no unique constraint matching the ON CONFLICT specification",
                );
            }
        }
        Some(ast::ConflictTarget::OnConstraint(name)) => {
            let name = name_parts(name)?.join(".");
            keys.retain(|(_, known, _)| *known == name);
            if keys.is_empty() {
                return fail(
                    SqlState::UNDEFINED_OBJECT,
                    format!(
                        "constraint \"{name}\" for table \"{}\" does not exist",
                        table.name()
                    ),
                );
            }
        }
    }
    if keys.iter().any(
        |(key, ..)| matches!(key, UniqueKey::Index(index) if index.def.timing != Timing::Immediate),
    ) {
        return fail(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "ON CONFLICT cannot use a deferrable unique constraint",
        );
    }
    Ok(keys.into_iter().map(|(key, ..)| key).collect())
}

fn check_width(values: usize, columns: usize, is_listed: bool) -> Result<()> {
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
    pub(super) fn insert(&mut self, insert: &ast::Insert) -> Result<Bound> {
        refuse_foreign_clauses(insert)?;
        let ast::TableObject::TableName(name) = &insert.table else {
            return unsupported("INSERT into anything but a table");
        };
        let table = self.table(name)?;
        let positions = self.listed_columns(&table, &insert.columns)?;
        let columns: Vec<&SqlColumn> = positions
            .iter()
            .map(|position| &table.columns[*position])
            .collect();
        let (source, mut given) = match &insert.source {
            None => (Plan::one_row(), Vec::new()),
            Some(query) => self.inserted(query, &columns, !insert.columns.is_empty())?,
        };
        let mut values = Vec::new();
        for (position, column) in table.columns.iter().enumerate() {
            let listed = positions.iter().position(|listed| *listed == position);
            let value = listed.and_then(|listed| given.get_mut(listed)?.take());
            values.push(
                match (value, column.is_always_numbered(), &insert.overriding) {
                    (Some(_), Some(true), None) => return generated_always(column),
                    (None, ..) | (_, Some(_), Some(ast::InsertOverriding::User)) => {
                        self.default_of(column)?
                    }
                    (value, ..) => value,
                },
            );
        }
        let alias = insert
            .table_alias
            .as_ref()
            .map_or(table.short_name().to_owned(), |alias| name_of(&alias.alias));
        let (visible, slots) = self.base_columns(&alias, &table);
        let origin = insert
            .table_alias
            .is_none()
            .then(|| FullName::of_stored(table.name()));
        self.level.scope = Scope::of(Relation {
            origin,
            ..Relation::new(alias, visible)
        });
        let on_conflict = match &insert.on {
            None => None,
            Some(ast::OnInsert::OnConflict(clause)) => Some(self.on_conflict(&table, clause)?),
            Some(_) => return syntax_error("ON DUPLICATE KEY UPDATE is MySQL's: use ON CONFLICT"),
        };
        let kind = ChangeKind::Insert {
            values,
            on_conflict,
        };
        self.change(
            Target { table, slots },
            source,
            kind,
            insert.returning.as_deref(),
        )
    }

    fn listed_columns(&self, table: &SqlTable, names: &[ast::ObjectName]) -> Result<Vec<usize>> {
        if names.is_empty() {
            return Ok((0..table.columns.len())
                .filter(|position| !table.columns[*position].hidden)
                .collect());
        }
        let mut positions = Vec::new();
        for name in names {
            let position = column_position(table, &name_parts(name)?.join("."))
                .map_err(|error| self.locate(error, name))?;
            if positions.contains(&position) {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    format!(
                        "column \"{}\" specified more than once",
                        table.columns[position].name
                    ),
                );
            }
            positions.push(position);
        }
        Ok(positions)
    }

    fn inserted(
        &mut self,
        query: &ast::Query,
        columns: &[&SqlColumn],
        is_listed: bool,
    ) -> Result<Inserted> {
        if let (ast::SetExpr::Values(values), None, true) =
            (&*query.body, &query.with, Tail::of(query)?.is_empty())
        {
            let rows = self.rows_of(values)?;
            let width = rows.first().map_or(0, |row| row.content.len());
            check_width(width, columns.len(), is_listed)?;
            return self.in_clause(Clause::Plain("VALUES"), |binder| {
                binder.inserted_values(rows, &columns[..width])
            });
        }
        let types: Vec<Type> = columns.iter().map(|column| column.ty).collect();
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

    /// Unlike in a query, each value is cast to its column's type by itself, and may be DEFAULT.
    fn inserted_values(
        &mut self,
        written: &[ast::Parens<Vec<ast::Expr>>],
        columns: &[&SqlColumn],
    ) -> Result<Inserted> {
        let (mut rows, mut slots, mut values) =
            (vec![Vec::new(); written.len()], Vec::new(), Vec::new());
        for (position, column) in columns.iter().enumerate() {
            let trees = written.iter().map(|row| &row.content[position]);
            if trees.clone().all(is_default) {
                values.push(None);
                continue;
            }
            for (row, tree) in rows.iter_mut().zip(trees) {
                let value = match is_default(tree) {
                    true => self.default_of(column)?,
                    false => {
                        let value = self.expr(tree)?;
                        Some(
                            self.assign(value, column)
                                .map_err(|error| self.locate(error, tree))?,
                        )
                    }
                };
                let Some(value) = value else {
                    return unsupported(
                        "DEFAULT for a serial or identity column in only some rows of VALUES",
                    );
                };
                row.push(value);
            }
            let slot = self.new_slot(&column.name);
            slots.push(slot);
            values.push(Some(Expr::slot(slot, column.ty)));
        }
        Ok((Plan::Values { rows, slots }, values))
    }

    fn on_conflict(&mut self, table: &SqlTable, clause: &ast::OnConflict) -> Result<OnConflict> {
        let ast::OnConflict {
            conflict_target,
            action,
        } = clause;
        let keys = conflict_keys((self.text, self.names), table, conflict_target.as_ref())?;
        if conflict_target.is_some() {
            self.need(Guarded::Table(table.table().clone()), Privileges::SELECT);
        }
        let ast::OnConflictAction::DoUpdate(ast::DoUpdate {
            assignments,
            selection,
        }) = action
        else {
            return Ok(OnConflict {
                keys,
                action: ConflictAction::Nothing,
            });
        };
        if conflict_target.is_none() {
            return syntax_error(
                "ON CONFLICT DO UPDATE needs a list of columns or a constraint's name",
            );
        }
        let (visible, excluded) = self.table_columns("excluded", &table.columns);
        let mut scope = self.level.scope.clone();
        scope.extend(Scope::of(Relation::new("excluded".into(), visible)))?;
        self.nested(scope, |binder| {
            let assignments = binder.assignments(table, assignments)?;
            let condition = binder.where_clause(selection.as_ref())?.pop();
            Ok(OnConflict {
                keys,
                action: ConflictAction::Update {
                    excluded,
                    assignments,
                    condition,
                },
            })
        })
    }
}
