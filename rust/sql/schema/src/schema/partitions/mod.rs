//! Partitioned tables. [`aurora_sql_catalog::partitions`] describes what they store.
//!
//! | module | contents |
//! |---|---|
//! | `key` | PARTITION BY |
//! | `bounds` | the values of a bound, and its overlaps with others |
//! | `attach` | PARTITION OF, ATTACH and DETACH |
//! | `inherit` | the changes of a table that its partitions follow |
//! | `references` | foreign keys to a partitioned table |

mod attach;
mod bounds;
mod defaults;
mod inherit;
mod key;
pub(super) mod references;

use std::sync::Arc;

use aurora_datum::{Result, quoted};
use aurora_engine::{LockMode, LockWaitPolicy, NewConstraint, SchemaChange, Table};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{FullName, SqlTable};
use aurora_sql_syntax::overloads::with_citext_mark;
use aurora_sql_syntax::parse_expr;

use super::Ddl;
use super::constraints::unstorable;
pub(super) use attach::own_virtual_expression;

pub(super) fn qualified(table: &Table) -> String {
    let name = FullName::of_stored(&table.name);
    format!("{}.{}", quoted(&name.schema), quoted(&name.name))
}

impl Ddl<'_> {
    /// Locks the partitions directly below a locked table.
    pub(super) fn lock_partitions(&self, table: &Table) -> Result<Vec<Arc<SqlTable>>> {
        if !table.is_partitioned {
            return Ok(Vec::new());
        }
        let found = self.lock_found(|| Ok(self.inventory()?.partitions_of(table)))?;
        found.iter().map(|of| self.table(&of.name)).collect()
    }

    /// Takes a writer's lock on a partitioned table and on all below it. COPY cannot start again if one of them is altered.
    pub(super) fn hold_partitions(&self, table: &Table) -> Result<()> {
        if !table.is_partitioned {
            return Ok(());
        }
        let hold = |name: &str| {
            self.step(|engine, txn| {
                engine.lock_table(txn, name, LockMode::Write, LockWaitPolicy::Wait)
            })
        };
        hold(&table.name)?;
        for partition in self.inventory()?.partitions_of(table) {
            hold(&partition.name)?;
            self.hold_partitions(&partition)?;
        }
        Ok(())
    }

    /// Takes a writer's lock on the default partition, whose bound would change with ATTACH.
    pub(super) fn hold_default_partition(&self, table: &Table) -> Result<()> {
        if table.is_partitioned
            && let Some(default) = self.inventory()?.default_partition(table)
        {
            self.step(|engine, txn| {
                engine.lock_table(txn, &default.name, LockMode::Write, LockWaitPolicy::Wait)
            })?;
        }
        Ok(())
    }

    /// A locked table and all partitions below it, which it locks. Parents come before their partitions.
    pub(super) fn lock_tree(&self, table: Arc<SqlTable>) -> Result<Vec<Arc<SqlTable>>> {
        let (mut all, mut next) = (vec![table], 0);
        while let Some(table) = all.get(next).cloned() {
            all.extend(self.lock_partitions(table.table())?);
            next += 1;
        }
        Ok(all)
    }

    /// Replaces a hidden check, or drops it. The rows are tested only if it `validates` them.
    fn set_hidden_check(
        &self,
        table: &str,
        name: &str,
        condition: Option<&str>,
        validates: bool,
    ) -> Result<()> {
        let stored = self.table(table)?;
        if stored.table().definition.has_member(name) {
            self.change(table, SchemaChange::DropConstraint(name.to_owned()))?;
        }
        let Some(text) = condition else {
            return Ok(());
        };
        let text = &with_citext_mark(text);
        let tree = parse_expr(text)?;
        let condition = self.with_generated_text(text, |ddl| {
            let (bound, slots) = ddl.bind_stored(&tree, table, &stored.columns, true)?;
            ddl.stored_expr(&stored.columns, &bound, slots)
                .ok_or_else(|| unstorable(&tree, "a partition key"))
        })?;
        let rule = NewConstraint::Check(aurora_engine::CheckSpec {
            name: name.to_owned(),
            condition,
        });
        self.edit()
            .add_unchecked(table, &rule, &Default::default())
            .or_sql()?;
        match validates {
            true => self.edit().check_rows(table, &rule).or_sql(),
            false => Ok(()),
        }
    }
}
