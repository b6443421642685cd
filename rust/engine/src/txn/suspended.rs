//! Lets other statements of a transaction run in the middle of one, as those of a trigger do.

use std::mem::swap;

use crate::txn::deferred::Deferred;
use crate::txn::{Frozen, Txn};

/// The checks and foreign key actions that wait for the end of an interrupted statement, and its view of the
/// write buffer.
pub struct SuspendedStatement(Deferred, Option<Frozen>);

/// Tells apart the statements that have postponed violations. Not even `SET CONSTRAINTS` checks those of a suspended one,
/// whose later rows may still repair them.
#[derive(Default)]
pub(crate) struct Statements {
    /// The number of the running statement.
    pub current: u64,
    count: u64,
    /// The number and the [`Deferred::seen`] of each suspended statement, the outermost first.
    suspended: Vec<(u64, usize)>,
}

impl Statements {
    /// Gives later violations a new number.
    #[inline]
    pub fn advance(&mut self) {
        self.count += 1;
        self.current = self.count;
    }

    pub fn is_suspended(&self, statement: u64) -> bool {
        self.suspended.iter().any(|(own, _)| *own == statement)
    }

    /// Notes that violations from this index on may be removed, which moves those of the suspended statements.
    pub fn recheck_from(&mut self, index: usize) {
        for (_, seen) in &mut self.suspended {
            *seen = index.min(*seen);
        }
    }
}

impl Txn {
    /// Suspends the running statement. The checks at the end of a nested statement then cover only its own writes.
    pub fn suspend_statement(&mut self) -> SuspendedStatement {
        let (mut outer, deferred) = (Deferred::default(), &mut self.deferred);
        swap_statements(deferred, &mut outer);
        let statements = &mut deferred.statements;
        statements
            .suspended
            .push((statements.current, deferred.seen));
        statements.advance();
        deferred.seen = deferred.pending.lock().len();
        SuspendedStatement(outer, self.read_frozen(None))
    }

    /// Resumes a suspended statement. Call it once.
    pub fn resume_statement(&mut self, SuspendedStatement(outer, view): &mut SuspendedStatement) {
        self.read_frozen(view.take());
        let deferred = &mut self.deferred;
        swap_statements(deferred, outer);
        if let Some((statement, seen)) = deferred.statements.suspended.pop() {
            (deferred.statements.current, deferred.seen) = (statement, deferred.seen.min(seen));
        }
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
