//! The names of NOT NULL constraints, and those that are NOT VALID.
//!
//! A table's definition has a name only if it differs from the one that the names of the table and the column imply.

use aurora_datum::{Result, SqlState};
use aurora_engine::{CheckSpec, NewConstraint, SchemaChange, Table};
use aurora_scan::expr::Expr;
use aurora_sql_catalog::{NotNull, column_subject, has_other_constraint, note, short_name};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::tables::{Clauses, Element};
use sqlparser::ast::{self, AlterColumnOperation, AlterTableOperation as Action, ColumnOption};

use crate::schema::Ddl;
use crate::schema::alter::Alteration;
use crate::schema::names::repeated_constraint;

/// Names of columns, each with the name that a statement gives to its constraint.
type Given = Vec<(String, String)>;

/// Those in the definition of a column.
fn not_null_names(def: &ast::ColumnDef) -> Given {
    let options = def
        .options
        .iter()
        .filter(|of| matches!(of.option, ColumnOption::NotNull));
    options
        .filter_map(|of| Some((name_of(&def.name), name_of(of.name.as_ref()?))))
        .collect()
}

/// Those in CREATE TABLE.
pub(in crate::schema) fn declared_not_nulls(elements: &[Element]) -> Given {
    let each = elements.iter().flat_map(|element| match element {
        Element::Column(def, _) => not_null_names(def),
        Element::NotNull(column, Some(name)) => vec![(name_of(column), name.clone())],
        _ => Vec::new(),
    });
    each.collect()
}

/// Whether CREATE TABLE says NOT NULL for a column.
pub(in crate::schema) fn declares_not_null(elements: &[Element], column: &str) -> bool {
    elements.iter().any(|element| match element {
        Element::Column(def, _) => {
            name_of(&def.name) == column
                && def
                    .options
                    .iter()
                    .any(|of| matches!(of.option, ColumnOption::NotNull))
        }
        Element::NotNull(own, _) => name_of(own) == column,
        _ => false,
    })
}

impl Ddl<'_> {
    /// Names the constraints that a table has got since it had the definition `before`, if it had one.
    pub(in crate::schema) fn name_not_nulls(
        &self,
        table: &Table,
        before: Option<&Table>,
        given: &Given,
    ) -> Result<()> {
        let (mut old_ids, mut taken) = (Vec::new(), Vec::new());
        if let Some(before) = before {
            for of in NotNull::all_of(before) {
                old_ids.push(before.schema.columns()[of.position].id);
                taken.push(of.name);
            }
        }
        let (mut new, owner) = (NotNull::all_of(table), short_name(&table.name));
        new.retain(|of| !old_ids.contains(&table.schema.columns()[of.position].id));
        if new.is_empty() {
            return Ok(());
        }
        let given_for = |of: &NotNull| {
            let column = of.column(table).to_owned();
            given
                .iter()
                .filter(move |own| own.0 == column)
                .map(|own| &own.1)
        };
        // Generated names give way to the others.
        new.sort_by_key(|of| given_for(of).next().is_none());
        let inventory = self.inventory()?;
        for of in &new {
            let (column, mut names) = (of.column(table), given_for(of));
            let is_taken = |name: &str| {
                taken.iter().any(|own| own == name) || has_other_constraint(table, name)
            };
            let name = match names.next() {
                None => NotNull::free_name(owner, column, |name| {
                    is_taken(name) || inventory.has_constraint_beside(&table.name, name)
                }),
                Some(name) => {
                    if let Some(other) = names.find(|other| *other != name) {
                        return syntax_error(format!(
                            "conflicting not-null constraint names \"{name}\" and \"{other}\""
                        ));
                    }
                    if is_taken(name) {
                        // PostgreSQL leaves this conflict to the unique index of its catalog.
                        let is_late = before.is_none()
                            && table.checks.iter().any(|check| check.name == *name);
                        let state = if is_late {
                            SqlState::UNIQUE_VIOLATION
                        } else {
                            SqlState::DUPLICATE_OBJECT
                        };
                        return repeated_constraint(state, name, owner);
                    }
                    name.clone()
                }
            };
            let is_implied = name == NotNull::free_name(owner, column, |_| false);
            // An earlier constraint of the column may have left its notes.
            self.renote(
                table,
                of.position,
                note::NOT_NULL,
                (!is_implied).then_some(&name),
            )?;
            self.renote(table, of.position, note::NOT_NULL_COMMENT, None)?;
            self.renote(table, of.position, note::NOT_NULL_LOCAL, None)?;
            taken.push(name);
        }
        Ok(())
    }

    /// Records the implied names before a table is renamed, or `only` one of its columns.
    pub(in crate::schema) fn keep_not_null_names(
        &self,
        table: &Table,
        only: Option<usize>,
    ) -> Result<()> {
        // MySQL has no such names, and its tools swap tables by renaming them.
        if self.settings.is_mysql() {
            return Ok(());
        }
        let all = NotNull::all_of(table);
        let mut renamed = all
            .iter()
            .filter(|of| only.is_none_or(|at| at == of.position));
        renamed.try_for_each(|of| self.renote(table, of.position, note::NOT_NULL, Some(&of.name)))
    }

    /// Records whether a partition has declared the constraints of these columns itself.
    pub(in crate::schema) fn mark_local_not_nulls(
        &self,
        table: &Table,
        is_meant: impl Fn(&str) -> bool,
        is_local: bool,
    ) -> Result<()> {
        let (all, mark) = (NotNull::all_of(table), is_local.then(String::new));
        let mut meant = all.iter().filter(|of| is_meant(of.column(table)));
        meant
            .try_for_each(|of| self.renote(table, of.position, note::NOT_NULL_LOCAL, mark.as_ref()))
    }

    /// Changes a column's note, unless it has that text already.
    fn renote(
        &self,
        table: &Table,
        position: usize,
        label: &str,
        text: Option<&String>,
    ) -> Result<()> {
        match table
            .definition
            .annotation(column_subject(table, position), label)
            == text.map(String::as_str)
        {
            true => Ok(()),
            false => self.annotate_column(table, position, label, text.cloned()),
        }
    }
}

impl Alteration<'_> {
    /// Adds a constraint that is NOT VALID, unless the column has one.
    pub(in crate::schema) fn forbid_new_nulls(&mut self, position: usize) -> Result<()> {
        let table = self.table.clone();
        let column = &table.columns[position];
        if !column.nullable || NotNull::has_check(table.table(), position) {
            return Ok(());
        }
        self.ddl.allow_format_17()?;
        let is_null = Expr::IsNull(Expr::column(&column.name).into());
        let check = NewConstraint::Check(CheckSpec {
            name: NotNull::check_name(table.table(), position),
            condition: Expr::Not(is_null.into()),
        });
        let clauses = Clauses {
            is_not_valid: true,
            ..Clauses::default()
        };
        self.add_rule(&check, &clauses, self.ddl.names(table.name())?)
    }

    /// Drops the check of such a constraint, and says whether there was one. The constraint's name stays.
    pub(in crate::schema) fn drop_not_null_check(&mut self, position: usize) -> Result<bool> {
        let has_check = NotNull::has_check(self.table.table(), position);
        if has_check {
            let name = NotNull::check_name(self.table.table(), position);
            self.apply(SchemaChange::DropConstraint(name))?;
        }
        Ok(has_check)
    }

    /// Refuses such a constraint on the columns of a new primary key.
    pub(in crate::schema) fn check_valid_not_nulls(&self, key: &[usize]) -> Result<()> {
        let table = self.table.table();
        let mut all = NotNull::all_of(table).into_iter();
        match all.find(|of| !of.is_valid && key.contains(&of.position)) {
            None => Ok(()),
            Some(of) => fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!(
                    "cannot create primary key on column \"{}\"; validate its constraint \"{}\" first",
                    of.column(table),
                    of.name
                ),
            ),
        }
    }

    /// Follows an action that may have added a constraint.
    pub(in crate::schema) fn name_added_not_nulls(
        &mut self,
        before: &Table,
        action: &Action,
        clauses: &Clauses,
    ) -> Result<()> {
        let given = match (action, &clauses.not_null_name) {
            (Action::AddColumn { column_def, .. }, _) => not_null_names(column_def),
            (Action::AlterColumn { column_name, .. }, Some(name)) => {
                let column = name_of(column_name);
                if let Some(old) =
                    NotNull::of_column(before, &column).filter(|old| old.name != *name)
                {
                    return fail(
                        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                        format!(
                            "cannot create not-null constraint \"{name}\" on column \"{column}\", which has \"{}\"; rename that instead",
                            old.name
                        ),
                    );
                }
                vec![(column, name.clone())]
            }
            _ => Vec::new(),
        };
        self.ddl
            .name_not_nulls(self.table.table(), Some(before), &given)?;
        self.reload()
    }

    /// Runs an action if it names a NOT NULL constraint, and says whether it did.
    pub(in crate::schema) fn act_on_not_null(
        &mut self,
        action: &Action,
        is_only: bool,
    ) -> Result<bool> {
        let (Action::DropConstraint { name, .. }
        | Action::ValidateConstraint { name }
        | Action::RenameConstraint { old_name: name, .. }) = action
        else {
            return Ok(false);
        };
        let table = self.table.clone();
        let Some(found) = NotNull::named(table.table(), &name_of(name)) else {
            // An implied name gives way to this constraint, and must not take its name once it is gone.
            if name_of(name).contains("_not_null")
                && has_other_constraint(table.table(), &name_of(name))
            {
                self.ddl.keep_not_null_names(table.table(), None)?;
                self.reload()?;
            }
            return Ok(false);
        };
        let column = found.column(table.table());
        let on_column = |op| Action::AlterColumn {
            column_name: ast::Ident::with_quote('"', column),
            op,
        };
        match action {
            Action::DropConstraint { .. } => {
                if self.is_identity(found.position) {
                    return fail(
                        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                        format!(
                            "column \"{column}\" is an identity column; use DROP IDENTITY first"
                        ),
                    );
                }
                self.act_on_tree(
                    &on_column(AlterColumnOperation::DropNotNull),
                    &Clauses::default(),
                    is_only,
                )?
            }
            Action::ValidateConstraint { .. } if !found.is_valid => self.act_on_tree(
                &on_column(AlterColumnOperation::SetNotNull),
                &Clauses::default(),
                is_only,
            )?,
            Action::RenameConstraint { new_name, .. } => {
                self.rename_not_null(&found.name, column, &self.ddl.new_name(new_name)?, is_only)?
            }
            _ => {}
        }
        Ok(true)
    }

    fn rename_not_null(&self, name: &str, column: &str, to: &str, is_only: bool) -> Result<()> {
        let (parent, tree) = (
            self.ddl.parent_table(self.table.table())?,
            self.ddl.lock_tree(self.table.clone())?,
        );
        if parent.is_some_and(|parent| NotNull::of_column(&parent, column).is_some()) {
            return fail(
                SqlState::INVALID_TABLE_DEFINITION,
                format!("cannot rename inherited constraint \"{name}\""),
            );
        }
        if is_only && tree.len() > 1 {
            return fail(
                SqlState::INVALID_TABLE_DEFINITION,
                format!(
                    "inherited constraint \"{name}\" must be renamed in the partitions too; leave out ONLY"
                ),
            );
        }
        for table in tree.iter().map(|of| of.table()) {
            let Some(own) = NotNull::of_column(table, column).filter(|own| own.name == name) else {
                continue;
            };
            if NotNull::named(table, to).is_some() || has_other_constraint(table, to) {
                return repeated_constraint(
                    SqlState::DUPLICATE_OBJECT,
                    to,
                    short_name(&table.name),
                );
            }
            self.ddl
                .annotate_column(table, own.position, note::NOT_NULL, Some(to.to_owned()))?;
        }
        Ok(())
    }
}
