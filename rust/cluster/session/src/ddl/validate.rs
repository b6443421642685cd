//! Validates a `NOT VALID` constraint while other transactions write to its table.
//!
//! The constraint is already enforced, so the rows of one snapshot decide. Only the commit changes the table's definition.

use std::sync::Arc;

use aurora_engine::{NOT_VALID, NewConstraint, SchemaChange, Subject, Table, TableList};

use crate::ddl::editor::SchemaEditor;
use crate::error::Result;
use crate::host::Via;
use crate::step::Waiter;
use crate::table::handle::TableHandle;
use crate::transaction::Transaction;
use crate::transaction::before_commit::CommitStage;

/// A constraint whose rows have passed, and that is not yet marked as valid.
#[derive(Clone)]
struct Validation {
    table: String,
    constraint: String,
    /// Whether the rows may pass only with the transaction's own changes.
    follows_writes: bool,
}

impl Validation {
    fn mark(&self) -> (Subject, String) {
        (
            Subject::Member(self.constraint.clone()),
            NOT_VALID.to_owned(),
        )
    }
}

impl<W: Waiter> SchemaEditor<'_, W> {
    /// Checks the rows against the constraint with this name. The caller keeps others from altering the table.
    pub fn validate(self, table: &Arc<Table>, name: &str, rule: &NewConstraint) -> Result<()> {
        self.begin_changes()?;
        self.step(|engine, txn| engine.check_cluster_writable(txn, &table.name))?;
        self.check_rows_of(table.clone(), rule, &mut |_| false)?;
        let mut all = self.validations()?;
        all.push(Validation {
            table: table.name.clone(),
            constraint: name.to_owned(),
            follows_writes: self.step(|_, txn| Ok(!txn.commits_nothing(None)))?,
        });
        self.txn
            .before_commit(CommitStage::Validations, mark_at_commit);
        self.set_validations(&all)?;
        match self.txn.drafted(self.waiter, &table.name)? {
            Some(_) => self.draft_validations(&table.name),
            None => Ok(()),
        }
    }

    /// Makes a list of tables show the constraints that the transaction has validated as valid.
    pub fn show_validations(self, list: &mut TableList) -> Result<()> {
        for validation in self.validations()? {
            if let Some(table) = list.get(&validation.table) {
                let mut table = Table::clone(table);
                table.definition.annotations.remove(&validation.mark());
                list.replace(Arc::new(table));
            }
        }
        Ok(())
    }

    /// Moves a table's validations into its draft. This must precede any other change, which could replace a constraint.
    pub(super) fn draft_validations(self, table: &str) -> Result<()> {
        let (own, others): (Vec<_>, Vec<_>) = self
            .validations()?
            .into_iter()
            .partition(|of| of.table == table);
        if own.is_empty() {
            return Ok(());
        }
        for (subject, label) in own.iter().map(Validation::mark) {
            let change = SchemaChange::Annotate(subject, label, None);
            self.step(|engine, txn| engine.change_schema(txn, table, &change))?;
        }
        self.set_validations(&others)
    }

    fn validations(self) -> Result<Vec<Validation>> {
        match self.txn.has_stage(CommitStage::Validations) {
            true => self.step(|_, txn| {
                Ok(txn
                    .attached::<Vec<Validation>>()
                    .cloned()
                    .unwrap_or_default())
            }),
            false => Ok(Vec::new()),
        }
    }

    fn set_validations(self, all: &[Validation]) -> Result<()> {
        self.step(|_, txn| {
            txn.attach(all.to_vec());
            Ok(())
        })
    }
}

fn mark_at_commit(txn: &Transaction, host: &dyn crate::Host) -> Result<()> {
    let (db, waiter) = (txn.database(), Via(host));
    let editor = txn.schema(waiter);
    editor.step(|_, txn| {
        txn.finish_reads();
        Ok(())
    })?;
    for validation in editor.validations()? {
        if validation.follows_writes || txn.drafted(waiter, &validation.table)?.is_some() {
            editor.draft_validations(&validation.table)?;
        } else if let Some(table) = TableHandle::named(db, waiter, &validation.table, None)? {
            // The committed rows pass, so the mark is right even if this commit fails.
            db.annotate(waiter, &table, vec![(validation.mark(), None)])?;
        }
    }
    Ok(())
}
