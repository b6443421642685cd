//! Holds the records of a transaction's changes until it is known whether they have committed.
//!
//! The records form a stack. The engine's transaction carries its height, and a rollback to a savepoint restores an
//! earlier height. So the records above the height are those of undone changes.

use std::sync::OnceLock;

use aurora_engine::Attempt;
use parking_lot::Mutex;

use crate::audit_log::Record;
use crate::database::Database;
use crate::error::{Error, Result};
use crate::fork::generation;
use crate::host::{Host, Via};
use crate::step::Waiter;
use crate::transaction::Transaction;
use crate::transaction::before_commit::CommitStage;

const ROLLED_BACK: &str = "rolled back";
const UNKNOWN: &str = "unknown";

struct Height(usize);

struct Stack {
    db: Database,
    generation: u32,
    records: Vec<Record>,
    /// The outcome if nothing more is heard of the transaction.
    outcome: &'static str,
}

impl Stack {
    fn write_above(&mut self, height: usize, outcome: &str) {
        let records = self.records.split_off(height.min(self.records.len()));
        // A fork drops its copy of the transaction, which goes on in the parent.
        if self.generation == generation() && !records.is_empty() {
            self.db.audit_changes(&records, outcome);
        }
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        self.write_above(0, self.outcome);
    }
}

/// The records that wait for the end of a transaction. Most transactions have none.
#[derive(Default)]
pub(crate) struct PendingChanges(OnceLock<Box<Mutex<Stack>>>);

impl PendingChanges {
    /// The transaction is rolled back, unless its commit is under way.
    #[inline]
    pub fn note_rollback(&self) {
        if let Some(stack) = self.0.get() {
            let mut stack = stack.lock();
            if stack.outcome == ROLLED_BACK {
                stack.write_above(0, ROLLED_BACK);
            }
        }
    }

    #[inline]
    pub fn note_submission<T>(&self, submitted: &Result<T>) {
        match (self.0.get(), submitted) {
            (None, _) => {}
            (Some(stack), Ok(_)) => stack.lock().outcome = UNKNOWN,
            (Some(_), Err(_)) => self.note_rollback(),
        }
    }

    #[inline]
    pub fn note_commit<T>(&self, committed: &Result<T>) {
        if let Some(stack) = self.0.get() {
            let outcome = match committed {
                Ok(_) => "committed",
                Err(Error::CommitUnknown { .. }) => UNKNOWN,
                Err(_) => ROLLED_BACK,
            };
            stack.lock().write_above(0, outcome);
        }
    }
}

impl Transaction {
    /// Records a change that the transaction has just made. The record is written when its outcome is known.
    pub fn audit_change(&self, waiter: impl Waiter, record: Record) -> Result<()> {
        let height = self.height(waiter)?;
        let stack = self.audited.0.get_or_init(|| {
            Box::new(Mutex::new(Stack {
                db: self.database().clone(),
                generation: generation(),
                records: Vec::new(),
                outcome: ROLLED_BACK,
            }))
        });
        {
            let mut stack = stack.lock();
            stack.write_above(height, ROLLED_BACK);
            stack.records.push(record);
        }
        self.before_commit(CommitStage::Audit, write_undone);
        self.later_step(waiter, |_, txn| {
            txn.attach(Height(height + 1));
            Attempt::Ok(())
        })
    }

    fn height(&self, waiter: impl Waiter) -> Result<usize> {
        self.later_step(waiter, |_, txn| {
            Attempt::Ok(txn.attached::<Height>().map_or(0, |height| height.0))
        })
    }
}

fn write_undone(txn: &Transaction, host: &dyn Host) -> Result<()> {
    let height = txn.height(Via(host))?;
    if let Some(stack) = txn.audited.0.get() {
        stack.lock().write_above(height, ROLLED_BACK);
    }
    Ok(())
}
