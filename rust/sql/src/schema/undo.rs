//! The engine's steps for one table, and the way back from those that have one.

use aurora_datum::Result;
use aurora_engine::{
    Alter, CheckSpec, IndexOn, IndexSource, IndexSpec, NewRule, ReferenceSpec, Table,
};
use aurora_session::{Database, TableHandle, Waiter};

use super::Ddl;
use crate::error::OrSql;
use crate::execute::Via;

/// One atomic change of a table.
pub(super) enum Step {
    Alter(Alter),
    AddIndex(IndexSpec),
    DropIndex(String),
    /// A foreign key needs its index first.
    AddRule(NewRule),
    /// A foreign key takes its index along.
    DropConstraint(String),
}

impl Step {
    fn run(&self, db: &Database, waiter: impl Waiter, table: &str) -> aurora_session::Result<()> {
        let missing = || aurora_session::Error::UnknownTable {
            table: table.to_owned(),
        };
        let handle = || TableHandle::named(db, waiter, table, None)?.ok_or_else(missing);
        match self {
            Step::Alter(change) => db.alter_table(waiter, table, change),
            Step::AddIndex(spec) => db
                .create_index(waiter, &handle()?, spec, false, |_| Ok(()))
                .map(drop),
            Step::DropIndex(name) => db.drop_index(waiter, &handle()?, name),
            Step::AddRule(rule) => db.add_constraint(waiter, &handle()?, rule, |_| Ok(())),
            Step::DropConstraint(name) => db.drop_constraint(waiter, &handle()?, name),
        }
    }

    /// Whether both steps drop the same index or constraint.
    pub fn drops_same(&self, other: &Step) -> bool {
        match (self, other) {
            (Step::DropIndex(own), Step::DropIndex(other))
            | (Step::DropConstraint(own), Step::DropConstraint(other)) => own == other,
            _ => false,
        }
    }

    /// The steps that bring back a constraint or an index, last one first. Empty if the table has none of this name.
    pub fn restoring(table: &Table, name: &str) -> Vec<Step> {
        let check = table
            .checks
            .iter()
            .find(|check| check.name == name && !check.is_implied);
        let check = check.map(|check| {
            NewRule::Check(CheckSpec {
                name: name.to_owned(),
                condition: check.condition.expr().clone(),
            })
        });
        let reference = table
            .references
            .iter()
            .find(|key| key.def.name == name)
            .map(|key| {
                NewRule::Reference(ReferenceSpec {
                    name: name.to_owned(),
                    columns: key.columns.clone(),
                    parent: key.def.parent.clone(),
                    on_delete: key.def.on_delete,
                })
            });
        let index = table
            .index(name)
            .filter(|_| reference.is_some() || check.is_none())
            .map(|index| {
                let part = |(source, descending): (&IndexSource, bool)| match source {
                    IndexSource::Column(position) => (IndexOn::Column(*position), descending),
                    IndexSource::Expr(bound) => (IndexOn::Expr(bound.expr().clone()), descending),
                };
                Step::AddIndex(IndexSpec {
                    name: name.to_owned(),
                    parts: index.parts().map(part).collect(),
                    unique: index.def.unique,
                })
            });
        reference
            .or(check)
            .map(Step::AddRule)
            .into_iter()
            .chain(index)
            .collect()
    }
}

/// Waits without polling for an interrupt, so that a canceled statement can still clean up.
#[derive(Clone, Copy)]
struct Uninterrupted<'a>(Via<'a>);

impl Waiter for Uninterrupted<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> aurora_session::Result<T> {
        self.0.block(|_| call(&|| false))
    }
}

impl Ddl<'_> {
    pub(super) fn step(&self, table: &str, step: &Step) -> Result<()> {
        step.run(self.db, self.waiter, table).or_sql()
    }

    /// Runs the steps from the last to the first. The caller reports the error that made this necessary.
    pub(super) fn undo(&self, table: &str, steps: &[Step]) {
        for step in steps.iter().rev() {
            let _ = step.run(self.db, Uninterrupted(self.waiter), table);
        }
    }

    /// Drops a table that the failed statement has created, unless another session has written to it.
    pub(super) fn remove_table(&self, table: &Table) {
        let waiter = Uninterrupted(self.waiter);
        let handle = TableHandle::named(self.db, waiter, &table.name, None)
            .ok()
            .flatten();
        if let Some(handle) = handle.filter(|handle| handle.table.id == table.id) {
            let _ = self.db.drop_if_empty(waiter, &handle);
        }
    }
}
