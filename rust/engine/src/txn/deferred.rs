//! Violations of constraints that a transaction may still repair, and which constraints it defers.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{KeyBuf, Value};
use rustc_hash::FxHashMap;

use crate::schema::definition::Timing;
use crate::schema::index::Entry;
use crate::schema::table::Table;
use crate::sync::Mutex;
use crate::txn::{Isolation, Txn};

/// A violation. It is checked again against the rows as they are then, so a rollback need not remove it.
#[derive(Clone)]
pub(crate) struct Pending {
    /// The table that has the constraint.
    pub table: Arc<Table>,
    pub constraint: String,
    pub timing: Timing,
    pub violation: Violation,
    /// How many savepoints had been made.
    pub savepoints: u64,
}

#[derive(Clone)]
pub(crate) enum Violation {
    /// Rows refer to these values, and the parent has none such.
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

/// A foreign key with the table that has it.
#[derive(Clone)]
pub(crate) struct Link {
    pub child: Arc<Table>,
    pub position: usize,
}

/// Values that a parent has lost, and whose referring rows are yet to be dealt with.
#[derive(Clone)]
pub(crate) struct Loss {
    pub parent: Arc<Table>,
    pub link: Link,
    pub old: Vec<Value>,
    /// The values that it has instead; `None` if it was deleted.
    pub new: Option<Vec<Value>>,
}

/// How far the action of a loss has come.
pub(crate) struct Acting {
    pub loss: Loss,
    /// The rows that referred to the lost values.
    pub keys: Vec<KeyBuf>,
    /// So many of them are dealt with.
    pub done: usize,
    /// Whether it has waited for a lock since it read the keys.
    pub has_waited: bool,
}

/// Whether constraints wait for the commit: the choice for all deferrable ones, and then for single ones by name.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Choices {
    all: Option<bool>,
    named: FxHashMap<String, bool>,
}

#[derive(Default)]
pub(crate) struct Deferred {
    /// The actions of foreign keys wait for the end of the statement, whose later writes still have the old values.
    pub actions_wait: bool,
    /// What they are to deal with, each with the number of savepoints that had been made.
    pub waiting: VecDeque<(Loss, u64)>,
    /// The losses whose actions are running: one write's, and those that they have caused.
    pub losses: VecDeque<(Loss, u64)>,
    /// The progress with the first of them. Without it, its rows are looked up again.
    pub acting: Option<Box<Acting>>,
    /// The rows that actions have found since `losses` was last empty.
    pub acted: u64,
    /// See [`Txn::take_action_counts`].
    pub action_counts: FxHashMap<(u64, bool), u64>,
    /// Foreign keys and deferrable unique indexes are checked at the end of the present statement.
    pub until_statement_ends: bool,
    pub choices: Choices,
    pub pending: Mutex<Vec<Pending>>,
    /// So many of `pending` were seen by the last check, and wait for the commit.
    pub seen: usize,
    /// Writes neither check foreign keys nor run their actions.
    pub ignores_foreign_keys: bool,
    /// They did so at some time, so the commit cannot check foreign keys either.
    pub has_ignored_foreign_keys: bool,
    /// See [`Txn::wait_for_foreign_keys`].
    pub waits_for_foreign_keys: bool,
}

impl Deferred {
    /// Whether a constraint waits for the commit.
    pub fn defers(&self, constraint: &str, timing: Timing) -> bool {
        let Choices { all, named } = &self.choices;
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
    /// Without the checks a commit can leave rows without a parent. Once they were off, the commit does not look for
    /// parents that other transactions have removed meanwhile either.
    pub fn set_checks_foreign_keys(&mut self, checks: bool) {
        self.deferred.ignores_foreign_keys = !checks;
        self.deferred.has_ignored_foreign_keys |= !checks;
    }

    /// See [`Txn::set_checks_foreign_keys`].
    pub fn checks_foreign_keys(&self) -> bool {
        !self.deferred.ignores_foreign_keys
    }

    /// From now on, at READ COMMITTED, a write of a single row takes shared locks on the rows that decide its foreign keys.
    /// A race with a change of those rows is then a wait, where it would be a conflict at the later commit.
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

    /// Notes a violation for later, unless its constraint must hold at once. Returns whether it did.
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
