//! Lets other statements of a transaction run in the middle of one, as those of a trigger do.

use std::mem::swap;

use crate::txn::deferred::Deferred;
use crate::txn::{Frozen, Txn};

/// The checks and foreign key actions that wait for the end of an interrupted statement, and its view of the
/// write buffer.
pub struct SuspendedStatement(Deferred, Option<Frozen>);

impl Txn {
    /// Suspends the running statement. The checks at the end of a nested statement then cover only its own writes.
    pub fn suspend_statement(&mut self) -> SuspendedStatement {
        let mut outer = Deferred {
            seen: self.deferred.seen,
            ..Deferred::default()
        };
        swap_statements(&mut self.deferred, &mut outer);
        self.deferred.seen = self.deferred.pending.lock().len();
        SuspendedStatement(outer, self.read_frozen(None))
    }

    /// Resumes a suspended statement. Call it once.
    pub fn resume_statement(&mut self, SuspendedStatement(outer, view): &mut SuspendedStatement) {
        self.read_frozen(view.take());
        swap_statements(&mut self.deferred, outer);
        self.deferred.seen = self.deferred.seen.min(outer.seen);
    }
}

fn swap_statements(one: &mut Deferred, other: &mut Deferred) {
    swap(
        &mut one.until_statement_ends,
        &mut other.until_statement_ends,
    );
    swap(&mut one.actions_wait, &mut other.actions_wait);
    swap(&mut one.action_row_count, &mut other.action_row_count);
    swap(&mut one.waiting, &mut other.waiting);
    swap(&mut one.running_actions, &mut other.running_actions);
    swap(&mut one.action_progress, &mut other.action_progress);
}
