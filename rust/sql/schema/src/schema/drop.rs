//! DROP TABLE and TRUNCATE.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_engine::{SchemaChange, Table};
use aurora_session::TruncateOptions;
use aurora_sql_catalog::{Serial, short_name};
use aurora_sql_syntax::Privileges;
use sqlparser::ast;

use super::{Ddl, reject};

impl Ddl<'_> {
    /// Drops locked tables that nothing but foreign keys depends on.
    pub(super) fn drop_tables(&self, tables: &[Arc<Table>], cascade: bool) -> Result<()> {
        let is_dropped = |child: &Table| tables.iter().any(|table| table.name == child.name);
        for table in tables {
            self.drop_dependent_keys((table, None), cascade, |child, _| !is_dropped(child))?;
            self.drop_dependent_keys((table, None), true, |child, _| child.name != table.name)?;
        }
        let mut parents = BTreeSet::new();
        for table in tables {
            parents.extend(
                self.parent_table(table)?
                    .filter(|parent| !is_dropped(parent))
                    .map(|parent| parent.name.clone()),
            );
        }
        tables.iter().try_for_each(|table| {
            self.check_no_pending_events(&table.name, "DROP TABLE")?;
            self.change(&table.name, SchemaChange::Drop)
        })?;
        parents
            .iter()
            .try_for_each(|parent| self.note_new_partitions(parent, None))
    }

    pub(super) fn truncate(&self, truncate: &ast::Truncate) -> Result<()> {
        let ast::Truncate {
            table_names,
            partitions,
            table: _,
            if_exists,
            identity,
            cascade,
            on_cluster,
        } = truncate;
        reject(&[
            (*if_exists, "TRUNCATE IF EXISTS"),
            (
                partitions.is_some() || on_cluster.is_some(),
                "this option of TRUNCATE",
            ),
        ])?;
        let cascades = *cascade == Some(ast::CascadeOption::Cascade);
        let restarts = *identity == Some(ast::TruncateIdentityOption::Restart);
        let check = |table: &Arc<Table>| {
            self.require_on(table, Privileges::TRUNCATE)?;
            let has_sequence = || {
                Ok::<_, Error>(
                    Serial::of(table).is_some() || self.objects()?.owned_by(table).next().is_some(),
                )
            };
            match restarts && has_sequence()? {
                true => self.require_owner_of(table),
                false => Ok(()),
            }
        };
        let mut tables: Vec<Arc<Table>> = Vec::new();
        for target in table_names {
            let named = self.lock_checked(&self.table_name(&target.name)?, check)?;
            if target.only && named.table().is_partitioned {
                return Err(Error::new(
                    SqlState::WRONG_OBJECT_TYPE,
                    "cannot truncate only a partitioned table",
                )
                .with_hint("leave out ONLY"));
            }
            for table in self.lock_tree(named)? {
                if tables.iter().all(|other| other.id != table.table().id) {
                    tables.push(table.table().clone());
                }
            }
        }
        // The source has emptied the children too, and one that is not named here waits for a new copy.
        while !self.settings.mirrors_source()
            && let Some((parent, child)) = outside_child(&tables)
        {
            if !cascades {
                let message = format!(
                    "cannot truncate table \"{parent}\", because table \"{child}\" references it; truncate both, or use CASCADE"
                );
                let (parent, child) = (short_name(parent), short_name(child));
                return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                    .with(
                        Field::Message,
                        "cannot truncate a table referenced in a foreign key constraint",
                    )
                    .with_detail(format!("Table \"{child}\" references \"{parent}\".")).with(Field::Hint, format!("Truncate table \"{child}\" at the same time, or use TRUNCATE ... CASCADE.")));
            }
            let child = self.lock_checked(child, check)?;
            tables.push(child.table().clone());
        }
        tables
            .iter()
            .filter(|_| restarts)
            .try_for_each(|table| self.restart_owned(table))?;
        let tables: Vec<_> = tables
            .iter()
            .map(|table| (table.name.as_str(), first_number(table, restarts)))
            .collect();
        self.truncate_with_triggers(&tables, TruncateOptions { cascades, restarts })
    }
}

/// The number with which a truncated table starts again; `None` if it continues.
fn first_number(table: &Table, restarts: bool) -> Option<i64> {
    let declaration = table.auto.and_then(|auto| table.declaration(auto.into()));
    let declared = declaration.and_then(|declaration| declaration.default.as_ref()?.parse().ok());
    (restarts || declaration.is_some_and(|declaration| declaration.hidden))
        .then(|| declared.unwrap_or(1))
}

/// One of the tables, and a table outside of them that references it.
pub(super) fn outside_child(tables: &[Arc<Table>]) -> Option<(&str, &str)> {
    tables.iter().find_map(|parent| {
        let mut children = parent.definition.referenced.iter();
        let child = children.find(|child| tables.iter().all(|table| table.name != **child))?;
        Some((parent.name.as_str(), child.as_str()))
    })
}
