//! Deferred constraint state: violations that a transaction may still repair, queued foreign key actions, and its `SET
//! CONSTRAINTS` choices.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{KeyBuf, Value};
use rustc_hash::FxHashMap;

use crate::schema::definition::Timing;
use crate::schema::index::Entry;
use crate::schema::spelling::Spellings;
use crate::schema::table::Table;
use crate::sync::Mutex;
use crate::txn::{Isolation, Txn};

/// A postponed violation. It is rechecked against the current rows later, so a rollback need not remove it.
#[derive(Clone)]
pub(crate) struct Pending {
    /// The table that has the constraint.
    pub table: Arc<Table>,
    pub constraint: String,
    pub timing: Timing,
    pub violation: Violation,
    /// The number of savepoints created before the violation.
    pub savepoints: u64,
}

#[derive(Clone)]
pub(crate) enum Violation {
    /// Child rows reference these values, but no parent row has them.
    Orphans(Vec<Value>, Cause),
    /// Two rows have the values of this entry.
    Duplicate(Entry),
}

/// Which write has left rows without a parent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Child,
    ParentDeleted,
    ParentUpdated,
}

/// Identifies a foreign key by its child table and its position in that table's `references`.
#[derive(Clone)]
pub(crate) struct Link {
    pub child: Arc<Table>,
    pub position: usize,
}

/// A parent key that was deleted or updated, and whose foreign key action has yet to run.
#[derive(Clone)]
pub(crate) struct ParentChange {
    pub parent: Arc<Table>,
    pub link: Link,
    pub old: Vec<Value>,
    /// The parent's new values; `None` if it was deleted.
    pub new: Option<Vec<Value>>,
    /// If `new` is only another spelling of `old`: the keys of the child rows that already had the new spelling.
    pub respelled: Vec<KeyBuf>,
}

/// The progress of one foreign key action.
pub(crate) struct ActionProgress {
    pub parent_change: ParentChange,
    pub spellings: Option<Spellings>,
    /// The keys of the child rows that referenced the old values.
    pub keys: Vec<KeyBuf>,
    /// The number of `keys` already processed.
    pub done: usize,
    /// Whether the action has waited for a lock since it read `keys`.
    pub has_waited: bool,
}

/// The `SET CONSTRAINTS` state: a choice for all deferrable constraints, with overrides by name.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct ConstraintModes {
    all: Option<bool>,
    named: FxHashMap<String, bool>,
}

#[derive(Default)]
pub(crate) struct Deferred {
    /// Whether foreign key actions wait for the end of the statement, whose later writes still use the old values.
    pub actions_wait: bool,
    /// The postponed actions, each with the number of savepoints created before it.
    pub waiting: VecDeque<(ParentChange, u64)>,
    /// The running actions: those of one write, and those that they cascade to.
    pub running_actions: VecDeque<(ParentChange, u64)>,
    /// The progress of the first running action. If `None`, its child rows are looked up again.
    pub action_progress: Option<Box<ActionProgress>>,
    /// The number of child rows that actions have found since `running_actions` was last empty.
    pub action_row_count: u64,
    /// The number of rows that actions have changed, keyed by (table's stable id, whether they were deleted).
    pub action_counts: FxHashMap<(u64, bool), u64>,
    /// Foreign keys and deferrable unique indexes are checked at the end of the present statement.
    pub until_statement_ends: bool,
    pub choices: ConstraintModes,
    pub pending: Mutex<Vec<Pending>>,
    /// The number of entries in `pending` that the last check left for the commit.
    pub seen: usize,
    /// Writes neither check foreign keys nor run their actions.
    pub ignores_foreign_keys: bool,
    /// Whether foreign keys were ever ignored, so that the commit cannot check them either.
    pub has_ignored_foreign_keys: bool,
    /// Whether single-row writes take shared locks on the rows that their foreign key checks depend on.
    pub waits_for_foreign_keys: bool,
    /// Set by [`Txn::wait_for_constraints`].
    pub waits_for_constraints: bool,
}

impl Deferred {
    /// Whether a constraint's check is currently deferred to the commit.
    pub fn defers(&self, constraint: &str, timing: Timing) -> bool {
        let ConstraintModes { all, named } = &self.choices;
        let chosen = named.get(constraint).copied().or(*all);
        timing != Timing::Immediate && chosen.unwrap_or(timing == Timing::Deferred)
    }
}

impl Txn {
    /// Chooses whether deferrable constraints wait for the commit: those with these names, or all.
    ///
    /// Call `Engine::check_constraints` afterwards. A rollback to a savepoint takes the choice back.
    pub fn set_deferred(&mut self, names: Option<&[String]>, is_deferred: bool) {
        let choices = &mut self.deferred.choices;
        match names {
            Some(names) => choices
                .named
                .extend(names.iter().map(|name| (name.clone(), is_deferred))),
            None => (choices.all, choices.named) = (Some(is_deferred), FxHashMap::default()),
        }
        self.deferred.seen = 0;
    }

    /// Lets the writes of the present statement violate foreign keys and deferrable unique indexes. The caller must end
    /// the statement with `Engine::check_constraints`.
    pub fn defer_until_statement_ends(&mut self) {
        (
            self.deferred.until_statement_ends,
            self.deferred.actions_wait,
        ) = (true, true);
    }

    /// Chooses whether writes and schema changes check foreign keys and run their actions.
    ///
    /// Without the checks a commit can leave rows without a parent. If the checks were ever off in this transaction,
    /// the commit also skips its check for parents that other transactions have removed meanwhile.
    pub fn set_checks_foreign_keys(&mut self, checks: bool) {
        self.deferred.ignores_foreign_keys = !checks;
        self.deferred.has_ignored_foreign_keys |= !checks;
    }

    /// Whether writes currently check foreign keys and run their actions.
    pub fn checks_foreign_keys(&self) -> bool {
        !self.deferred.ignores_foreign_keys
    }

    /// From now on, at READ COMMITTED, a single-row write takes shared locks on the rows that its foreign key checks
    /// depend on, as InnoDB does. Unlike the usual key-share locks, these block every update of those rows.
    pub fn wait_for_foreign_keys(&mut self) {
        self.deferred.waits_for_foreign_keys = self.isolation == Isolation::ReadCommitted;
    }

    /// Whether a write of a single row of the table locks the rows that it refers to.
    pub fn locks_parents_of(&self, table: &Table) -> bool {
        self.deferred.waits_for_foreign_keys
            && !table.references.is_empty()
            && table.enforces_foreign_keys
            && self.checks_foreign_keys()
    }

    /// Whether violations remain to be checked before the commit.
    pub fn has_pending_checks(&self) -> bool {
        !self.deferred.pending.lock().is_empty()
    }

    /// Records a violation to be rechecked later, and returns true. Returns false if the constraint must hold
    /// immediately.
    pub(crate) fn postpone(
        &self,
        table: &Arc<Table>,
        (constraint, timing): (&str, Timing),
        violation: Violation,
    ) -> bool {
        let may_wait = timing != Timing::Immediate || matches!(violation, Violation::Orphans(..));
        let waits = may_wait && self.deferred.until_statement_ends
            || self.deferred.defers(constraint, timing);
        if waits {
            self.deferred.pending.lock().push(Pending {
                table: table.clone(),
                constraint: constraint.to_owned(),
                timing,
                violation,
                savepoints: self.writes.savepoints,
            });
        }
        waits
    }
}
