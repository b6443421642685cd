//! Replaces a table by a new copy of its rows.
//!
//! A stored row may violate a constraint: one that is NOT VALID, a check on the time, or a foreign key that was
//! disabled. So only new rows and changed columns are checked against those.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_engine::{CheckSpec, EngineError, NewConstraint, Table, TableSpec};
use aurora_page::Value;

use crate::ddl::editor::SchemaEditor;
use crate::ddl::table_builder::{ExplicitValues, TableBuilder};
use crate::error::{Error, Result};
use crate::step::Waiter;

fn is_out_of_order(error: &Error) -> bool {
    let Error::Cluster(aurora_runtime::Error::Engine(EngineError::LoadRow { source, .. })) = error
    else {
        return false;
    };
    matches!(**source, EngineError::LoadOrder { .. })
}

/// A spec without the checks that the rows of `old` may fail.
pub(super) fn with_proven_checks(mut spec: TableSpec, old: &Table) -> TableSpec {
    spec.checks
        .retain(|check| old.definition.always_holds(&check.name));
    spec
}

/// The checks that [`with_proven_checks`] leaves out.
fn unproven_checks<'s>(spec: &'s TableSpec, old: &Table) -> impl Iterator<Item = &'s CheckSpec> {
    let checks = spec.checks.iter();
    checks.filter(|check| !old.definition.always_holds(&check.name))
}

impl<'t, W: Waiter> SchemaEditor<'t, W> {
    /// Prepares for a change after which the transaction's earlier writes to these tables may lack their parents.
    pub fn settle_written<'n>(self, names: impl IntoIterator<Item = &'n String>) -> Result<()> {
        for name in names {
            if self.step(|_, txn| Ok(txn.has_written(name)))? {
                self.settle(name)?;
            }
        }
        Ok(())
    }

    fn settle(self, name: &str) -> Result<()> {
        let mut unchecked = None;
        while !self.scan(|engine, txn| engine.settle_foreign_keys(txn, name, &mut unchecked))? {}
        Ok(())
    }

    /// Replaces a table by one of another shape. `convert` makes each new row from an old one, and leaves a null for
    /// auto-increment. That continues with `first`, or else where the old table was. `kept` has the ids of the columns
    /// whose values stay as they are.
    ///
    /// If `convert` `is_repeatable` and the first rows are in the new key's order, it tries without a sort first.
    pub fn rewrite(
        self,
        name: &str,
        (spec, first, explicit): (TableSpec, Option<i64>, ExplicitValues),
        kept: &[u16],
        is_repeatable: bool,
        mut convert: impl FnMut(Vec<Value>) -> Result<Vec<Value>>,
    ) -> Result<Arc<Table>> {
        let table = self.existing(name)?;
        let mut build = |sort: Option<bool>| {
            let mut builder =
                TableBuilder::new(self, name, with_proven_checks(spec.clone(), &table))?;
            builder.set_sort(sort);
            builder.numbers.explicit = explicit;
            builder.number_after(&table, first)?;
            self.copy_rows(&table, &mut builder, &mut convert)?;
            self.atomically(|| {
                self.replace(&table, builder, &spec)?;
                self.check_changed(&table, &spec, kept)
            })
        };
        match build((!is_repeatable).then_some(true)) {
            Err(error) if is_out_of_order(&error) => build(Some(true)),
            built => built,
        }?;
        self.existing(name)
    }

    /// Replaces a table by one that has further rows, and checks the foreign keys of those.
    pub(super) fn extend(self, old: &Table, builder: TableBuilder<'t, W>) -> Result<()> {
        let mut keys = Vec::new();
        for key in old.references.iter().filter(|_| old.enforces_foreign_keys) {
            let (rule, mut orphans) = (NewConstraint::Reference(key.spec()), BTreeSet::new());
            self.check_rows_unless(&old.name, &rule, &mut |row| {
                orphans.insert(row.clone());
                true
            })?;
            keys.push((rule, orphans));
        }
        self.atomically(|| {
            self.replace(old, builder, &TableSpec::of(old))?;
            keys.iter().try_for_each(|(rule, orphans)| {
                self.check_rows_unless(&old.name, rule, &mut |row| orphans.contains(row))
            })
        })
    }

    /// Takes the builder's rows without a look at their parents, and adds what [`with_proven_checks`] has left out.
    fn replace(self, old: &Table, builder: TableBuilder<'t, W>, spec: &TableSpec) -> Result<()> {
        self.settle(&old.name)?;
        let choose = |checks| self.step(|_, txn| Ok(txn.replace_checks_foreign_keys(checks)));
        let (before, adopted) = (choose(false)?, builder.adopt());
        adopted.and(choose(before))?;
        unproven_checks(spec, old).try_for_each(|check| {
            self.add_unchecked(
                &old.name,
                &NewConstraint::Check(check.clone()),
                &spec.annotations,
            )
        })
    }

    /// After a rewrite, checks the valid constraints that read a column which is not among the `kept` ones.
    fn check_changed(self, old: &Table, spec: &TableSpec, kept: &[u16]) -> Result<()> {
        let table = self.existing(&old.name)?;
        let is_changed = |position: usize| !kept.contains(&table.schema.columns()[position].id);
        let has_changed =
            |positions: &[u16]| positions.iter().any(|at| is_changed(usize::from(*at)));
        let recheck = |of: &Table, name: &str, rule| match of.definition.is_validated(name) {
            true => self.check_rows(&of.name, &rule),
            false => Ok(()),
        };
        for check in unproven_checks(spec, old) {
            let bound = table.checks.iter().filter(|of| of.name == check.name);
            if bound
                .flat_map(|of| of.condition.columns())
                .any(|at| is_changed(*at))
            {
                recheck(&table, &check.name, NewConstraint::Check(check.clone()))?;
            }
        }
        if !table.enforces_foreign_keys {
            return Ok(());
        }
        for key in &table.references {
            if has_changed(&key.columns) || !old.definition.references.contains(&key.def) {
                recheck(&table, &key.def.name, NewConstraint::Reference(key.spec()))?;
            }
        }
        for name in &table.definition.referenced {
            let child = self.existing(name)?;
            for key in child
                .references
                .iter()
                .filter(|key| key.def.parent == table.name)
            {
                let referred = table.referred_columns(key.def.parent_index.as_deref());
                if referred.is_none_or(|columns| has_changed(&columns)) {
                    recheck(&child, &key.def.name, NewConstraint::Reference(key.spec()))?;
                }
            }
        }
        Ok(())
    }
}
