//! Declares and alters generated columns. The engine computes their values.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, quoted};
use aurora_engine::{Alter, Generation};
use aurora_sql_binder::bind_assigned;
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::partitions::is_hidden_check;
use aurora_sql_plan::Expr;
use aurora_sql_plan::stored::{has_outdated_lexemes, with_outdated_lexemes};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{parse_expr, refuse, with_column_names};
use sqlparser::ast::{self, ColumnOption};

use super::expressions::check_immutable;
use super::virtual_columns::{check_built_in, check_not_virtual};
use crate::schema::Ddl;
use crate::schema::alter::Alteration;
use crate::schema::constraints::Target;

/// The expression of a column that is declared as generated.
pub(in crate::schema) fn generation_of(def: &ast::ColumnDef) -> Option<&ast::Expr> {
    def.options.iter().find_map(|of| match &of.option {
        ColumnOption::Generated {
            generation_expr: Some(tree),
            ..
        } => Some::<&ast::Expr>(tree),
        _ => None,
    })
}

impl Ddl<'_> {
    /// Gives the generated columns of a new table their expressions. `trees` has an entry for each column.
    pub(in crate::schema) fn declare_generated(
        &self,
        name: &str,
        columns: &mut [SqlColumn],
        trees: &[Option<&ast::Expr>],
    ) -> Result<()> {
        for (position, tree) in trees.iter().enumerate() {
            let Some(tree) = tree else { continue };
            let table = Target {
                name,
                columns,
                key: &[],
                ids: (0..).take(columns.len()).collect(),
            };
            columns[position].generation =
                Some(self.generation(&table, position, tree, &|at| trees[at].is_some())?);
        }
        Ok(())
    }

    fn generation(
        &self,
        table: &Target<'_>,
        position: usize,
        tree: &ast::Expr,
        is_generated: &dyn Fn(usize) -> bool,
    ) -> Result<Arc<Generation>> {
        let (column, value) = (
            &table.columns[position],
            self.bind_stored(tree, table.name, table.columns, false)?,
        );
        if let Some(read) = value
            .0
            .slots()
            .into_iter()
            .find(|at| *at == position || is_generated(*at))
        {
            let message = format!(
                "cannot use generated column \"{}\" in column generation expression",
                table.columns[read].name
            );
            let error = Error::new(SqlState::INVALID_OBJECT_DEFINITION, message);
            return Err(
                error.with_detail("A generated column cannot reference another generated column.")
            );
        }
        check_immutable(&value.0, "generation expression is not immutable")?;
        let text = self.stored_text(table, tree)?;
        if column.is_virtual {
            check_built_in(table.columns, position, &value.0, &text)?;
        }
        let (value, slots) = bind_assigned(value, column)?;
        let is_storable = self.stored_expr(table.columns, &value, slots).is_some();
        let stored = self.stored_on(table, slots, |to| {
            to.stored_value(&value, column).filter(|_| is_storable)
        })?;
        Ok(Arc::new(Generation {
            expr: stored.encode(),
            text,
        }))
    }
}

impl Alteration<'_> {
    /// The generation of a column that replaces the one at a position, or is added there.
    pub(in crate::schema) fn generation_for(
        &self,
        position: usize,
        column: &SqlColumn,
        tree: &ast::Expr,
    ) -> Result<Arc<Generation>> {
        let mut columns = self.table.columns.clone();
        columns.splice(position..columns.len().min(position + 1), [column.clone()]);
        let mut table = Target {
            columns: &columns,
            ..Target::of(&self.table, &[])
        };
        // A column cannot read itself, so a new one needs no real id.
        table.ids.resize(columns.len(), 0);
        self.ddl.generation(&table, position, tree, &|at| {
            columns[at].generation.is_some()
        })
    }

    /// The name of the first generated column that reads a column.
    pub fn generated_from(&self, position: usize) -> Option<&str> {
        let mut all = self.table.table().generated.iter();
        let user = all.find(|of| of.expr.columns().contains(&position))?;
        Some(&self.table.columns[user.position].name)
    }

    /// The generation of a column that gets another type. Refuses that for a column which a generated one reads.
    pub(in crate::schema) fn retyped_generation(
        &self,
        position: usize,
        new: &SqlColumn,
        has_using: bool,
    ) -> Result<Option<Arc<Generation>>> {
        if let Some(user) = self.generated_from(position) {
            let error = Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot alter type of a column used by a generated column",
            );
            let own = &new.name;
            return Err(error.with_detail(format!(
                "Column \"{own}\" is used by generated column \"{user}\"."
            )));
        }
        let Some(old) = &self.table.columns[position].generation else {
            return Ok(None);
        };
        if has_using {
            return fail(
                SqlState("42611"),
                "cannot specify USING when altering type of generated column",
            );
        }
        self.generation_for(position, new, &parse_expr(&self.generation_text(old)?)?)
            .map(Some)
    }

    /// The expression of a generated column, with the present names of its columns and types.
    pub(in crate::schema) fn generation_text(&self, generation: &Generation) -> Result<String> {
        let columns = self.table.table().schema.columns();
        let name_of = |id| Some(quoted(&columns.iter().find(|of| of.id == id)?.name));
        let text = with_column_names(&generation.text, &name_of);
        let directory = self.ddl.directory()?;
        Ok(match directory.table(self.table.name()) {
            Some((table, _)) => directory.member_text(table.oid, &text),
            None => directory.with_marked_types(&text),
        })
    }

    /// Binds the expression of a generated column again. As in PostgreSQL, the stored values stay.
    pub(super) fn regenerate(&mut self, position: usize) -> Result<()> {
        let column = self.table.columns[position].clone();
        let mut new = self
            .retyped_generation(position, &column, false)
            .map_err(Error::without_position)?;
        // The upgrade must still find a column whose stems it has not replaced yet.
        if let (Some(old), Some(new)) = (&column.generation, &mut new)
            && has_outdated_lexemes(&old.expr)
        {
            let expr = with_outdated_lexemes(new.expr.clone());
            Arc::make_mut(new).expr = expr;
        }
        match new.filter(|new| column.generation.as_ref() != Some(new)) {
            Some(new) => self.alter(Alter::SetGeneration {
                name: column.name,
                to: Arc::unwrap_or_clone(new),
            }),
            None => Ok(()),
        }
    }

    /// Refuses to give a generated column a default or an identity.
    pub(in crate::schema) fn check_not_generated(
        &self,
        position: usize,
        state: SqlState,
    ) -> Result<()> {
        let (column, table) = (&self.table.columns[position], self.table.short_name());
        match column.generation {
            None => Ok(()),
            Some(_) => fail(
                state,
                format!(
                    "column \"{}\" of relation \"{table}\" is a generated column",
                    column.name
                ),
            ),
        }
    }

    /// Gives a generated column another expression, and computes its values again.
    pub fn set_expression(&mut self, name: &str, tree: &ast::Expr) -> Result<()> {
        let position = self.position_of(&ast::Ident::with_quote('"', name))?;
        let mut column = self.table.columns[position].clone();
        if column.generation.is_none() {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                self.not_generated(name),
            );
        }
        let has_checks = (self.table.table().checks.iter())
            .any(|of| !of.is_implied && !is_hidden_check(&of.name));
        refuse(&[
            (
                column.is_virtual && has_checks,
                "SET EXPRESSION for a virtual generated column of a table with check constraints",
            ),
            (
                column.mysql_generated().is_some(),
                "SET EXPRESSION for a column that MySQL's dialect has declared",
            ),
        ])?;
        column.generation = Some(self.generation_for(position, &column, tree)?);
        // The engine replaces these values. As computed ones, they make it test the column's constraints again.
        let values = (Expr::slot(position, column.ty), self.table.columns.len());
        self.rewrite_column(position, column, Some(values))
    }

    fn not_generated(&self, column: &str) -> String {
        format!(
            "column \"{column}\" of relation \"{}\" is not a generated column",
            self.table.short_name()
        )
    }

    pub fn drop_expression(&mut self, name: &str, if_exists: bool) -> Result<()> {
        let position = self
            .ddl
            .position(&self.table.columns, &ast::Ident::with_quote('"', name))?;
        check_not_virtual(&self.table.columns, [position], "DROP EXPRESSION")?;
        if self.table.columns[position].generation.is_some() {
            return self.alter(Alter::DropGeneration {
                name: name.to_owned(),
            });
        }
        let message = self.not_generated(name);
        if !if_exists {
            return fail(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
        }
        self.ddl.settings.notify_skipped(format_args!("{message}"));
        Ok(())
    }
}
