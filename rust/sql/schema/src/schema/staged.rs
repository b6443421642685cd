//! Conversions whose USING reads a column that the same ALTER TABLE drops or converts.
//!
//! Every USING must read the row as it was before the statement, but the actions run one after another. So the values of
//! such a conversion are computed first, and wait in a temporary column until its turn.

use aurora_datum::Result;
use aurora_sql_binder::bind_assigned;
use aurora_sql_catalog::{SqlColumn, visible_column};
use aurora_sql_syntax::tables::TableAction;
use aurora_sql_syntax::{name_of, refuse};
use sqlparser::ast::{self, AlterColumnOperation::SetDataType, AlterTableOperation as Action};

use super::alter::Alteration;
use super::create::check_width;

/// A conversion whose values are in a temporary column.
pub(super) struct Staged<'t> {
    action: &'t Action,
    column: &'t ast::Ident,
    data_type: &'t ast::DataType,
    temporary: ast::Ident,
}

impl Staged<'_> {
    pub fn replaces(&self, action: &Action) -> bool {
        std::ptr::eq(self.action, action)
    }

    /// Converts the column, and drops the temporary one.
    pub fn finish(&self, table: &mut Alteration<'_>) -> Result<()> {
        let conversion = SetDataType {
            data_type: self.data_type.clone(),
            using: Some(ast::Expr::Identifier(self.temporary.clone())),
            had_set: false,
        };
        table.act_on_column(self.column, &conversion)?;
        table.drop_column(&self.temporary, false, false)
    }
}

impl Alteration<'_> {
    /// Adds the temporary columns for some actions, which are in the order in which they will run.
    pub fn stage_conversions<'t>(
        &mut self,
        actions: &[&'t TableAction],
    ) -> Result<Vec<Staged<'t>>> {
        let table = self.table.clone();
        let position = |name: &ast::Ident| visible_column(&table.columns, &name_of(name));
        let (mut changed, mut staged, mut added) = (Vec::new(), Vec::new(), Vec::new());
        for action in actions.iter().copied() {
            let TableAction::Parsed(action, _) = action else {
                continue;
            };
            if let Action::DropColumn { column_names, .. } = &**action {
                changed.extend(column_names.iter().filter_map(position));
            }
            let Action::AlterColumn {
                column_name: column,
                op: SetDataType {
                    data_type, using, ..
                },
            } = &**action
            else {
                continue;
            };
            let own = self.position_of(column)?;
            if let Some(using) = using {
                let values = self
                    .ddl
                    .bind_on_row(using, table.name(), &table.columns, false)?;
                if values.0.slots().iter().any(|read| changed.contains(read)) {
                    refuse(&[(
                        changed.contains(&own),
                        "converting a column that the same statement drops or has converted",
                    )])?;
                    let (ty, modifier) = self.ddl.type_of(match data_type {
                        ast::DataType::Collate(plain, _) => plain,
                        plain => plain,
                    })?;
                    let mut new = SqlColumn::new(name_of(column), ty, modifier)?;
                    let values = bind_assigned(values, &new)?;
                    new.name = format!("aurora_converted_{own}");
                    self.check_new_name(&new.name)?;
                    let temporary = ast::Ident::new(&new.name);
                    staged.push(Staged {
                        action,
                        column,
                        data_type,
                        temporary,
                    });
                    added.push((new, values));
                }
            }
            changed.push(own);
        }
        if !added.is_empty() {
            check_width(table.columns.len() + added.len())?;
            self.rewrite(|rewrite| {
                for (column, values) in added {
                    rewrite.add_computed(column, values);
                }
                Ok(())
            })?;
        }
        Ok(staged)
    }
}
