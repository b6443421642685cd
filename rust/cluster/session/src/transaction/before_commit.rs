//! Work that a higher layer has put off until the commit.

use std::sync::OnceLock;

use crate::error::Result;
use crate::host::Host;
use crate::transaction::Transaction;

/// The stages run in this order, and each may add work to the later ones.
#[derive(Clone, Copy, Debug)]
pub enum CommitStage {
    /// Fires deferred triggers.
    Triggers,
    /// Marks constraints as validated.
    Validations,
    /// Writes the changes of SQL's views, roles and other objects.
    Objects,
    /// Tells the audit log which changes were undone.
    Audit,
}

/// A stage's work. It finds what is left to do among the transaction's attached values.
pub type CommitWork = fn(&Transaction, &dyn Host) -> Result<()>;

pub(super) type Stages = [OnceLock<CommitWork>; CommitStage::Audit as usize + 1];

impl Transaction {
    /// Has the commit run `work` first. If that fails, the transaction is rolled back.
    pub fn before_commit(&self, stage: CommitStage, work: CommitWork) {
        self.stages[stage as usize].get_or_init(|| work);
    }

    /// Whether a stage has work. Never blocks.
    #[inline]
    pub fn has_stage(&self, stage: CommitStage) -> bool {
        self.stages[stage as usize].get().is_some()
    }

    #[inline]
    pub(super) fn has_stages(&self) -> bool {
        self.stages.iter().any(|stage| stage.get().is_some())
    }

    #[cold]
    pub(super) fn run_stages(&self, host: &dyn Host) -> Result<()> {
        let mut stages = self.stages.iter().filter_map(OnceLock::get);
        stages.try_for_each(|work| work(self, host))
    }
}
