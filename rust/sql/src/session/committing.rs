//! Commits in two steps, so that a server needs no thread for a client whose `COMMIT` waits for the disk.
//!
//! The first step runs the statement, and ends when the commit needs no more work from this thread. The block stays
//! open until the second.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_session::{CommitStage, Submitted, Transaction};

use super::connection::Session;
use super::database::{await_commit, submit};
use crate::execute::Host;

/// A session's part in a commit of two steps.
#[derive(Default)]
pub(super) struct Committing {
    is_allowed: bool,
    pending: Option<(Arc<Transaction>, Submitted)>,
}

impl Committing {
    /// Whether the statement that starts may leave a commit unfinished. The statements within it may not.
    #[inline]
    pub fn take_permission(&mut self) -> bool {
        std::mem::take(&mut self.is_allowed)
    }
}

impl Session {
    /// Starts a statement. If it `is_allowed` and a `COMMIT`, that may return before it is durable: see
    /// [`Session::is_committing`].
    #[inline]
    pub fn deferring_commit<T>(
        &mut self,
        is_allowed: bool,
        start: impl FnOnce(&mut Session) -> T,
    ) -> T {
        self.committing.is_allowed = is_allowed;
        let started = start(self);
        self.committing.is_allowed = false;
        started
    }

    /// Whether the last statement is a `COMMIT` whose outcome is not known yet. The caller must then tell its client
    /// nothing, and call [`Session::finish_commit`] next.
    #[inline]
    pub fn is_committing(&self) -> bool {
        self.committing.pending.is_some()
    }

    /// Waits until the commit is durable, and ends the block.
    pub fn finish_commit(&mut self, host: &dyn Host) -> Result<()> {
        let Some((txn, submitted)) = self.committing.pending.take() else {
            return Ok(());
        };
        let committed = await_commit(&txn, submitted, host, &self.settings);
        self.end_commit(committed.map(|()| true), host).map(drop)
    }

    /// Takes the first step, and also the second unless that only waits. Returns false if the block needs more at its
    /// end than a commit, and is left to [`Session::commit`].
    pub(super) fn submit_commit(&mut self, host: &dyn Host) -> Result<bool> {
        let block = (self.block.as_ref()).filter(|block| !block.is_failed && !block.is_implicit);
        let Some(txn) = block.and_then(|block| block.txn.clone()) else {
            return Ok(false);
        };
        // The rest of a held cursor runs here, and may notify or set off a trigger.
        if let Err(error) = self.prepare_commit(host) {
            return self.end_commit(Err(error), host);
        }
        if self.temporary.is_some()
            || txn.has_stage(CommitStage::Triggers)
            || self.state.outbox.lock().position() > 0
        {
            return Ok(false);
        }
        match submit(&txn, host, &self.settings) {
            Ok(submitted) => {
                let is_deferred = txn.only_awaits_durability(&submitted);
                self.committing.pending = Some((txn, submitted));
                if !is_deferred {
                    self.finish_commit(host)?;
                }
                Ok(true)
            }
            Err(error) => self.end_commit(Err(error), host),
        }
    }
}
