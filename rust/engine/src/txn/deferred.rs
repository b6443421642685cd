//! Deferred constraint state: violations that a transaction may still repair, queued foreign key actions, and its `SET
//! CONSTRAINTS` choices.

use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId, Value};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::schema::definition::Timing;
use crate::schema::index::Entry;
use crate::schema::spelling::Spellings;
use crate::schema::table::Table;
use crate::spill::{SpillQueue, Spillable};
use crate::sync::Mutex;
use crate::txn::suspended::Statements;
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
    /// The [`Statements::current`] of its write.
    pub statement: u64,
}

#[derive(Clone)]
pub(crate) enum Violation {
    /// Child rows reference these values, but no parent row has them.
    Orphans(Vec<Value>, Cause),
    /// Two rows have the values of this entry.
    Duplicate(Entry),
    /// The row with this primary key may violate an exclusion constraint.
    Exclusion(Vec<u8>),
}

/// A [`Violation`] in a temporary file.
#[derive(Serialize, Deserialize)]
pub(crate) enum StoredViolation {
    Orphans(Vec<Value>, Cause),
    Duplicate(Vec<u8>, Vec<Value>, Option<usize>),
    Exclusion(Vec<u8>),
}

impl Spillable for Pending {
    type Stored = (usize, String, Timing, StoredViolation, [u64; 2]);

    fn store(&self, number_of: &mut dyn FnMut(&Arc<Table>) -> usize) -> Self::Stored {
        let violation = match self.violation.clone() {
            Violation::Orphans(values, cause) => StoredViolation::Orphans(values, cause),
            Violation::Exclusion(key) => StoredViolation::Exclusion(key),
            Violation::Duplicate(it) => {
                StoredViolation::Duplicate(it.key.into_vec(), it.values, it.unique_prefix_len)
            }
        };
        let (table, constraint) = (number_of(&self.table), self.constraint.clone());
        let counts = [self.savepoints, self.statement];
        (table, constraint, self.timing, violation, counts)
    }

    fn load(stored: Self::Stored, tables: &[Arc<Table>]) -> Pending {
        let (table, constraint, timing, violation, [savepoints, statement]) = stored;
        let violation = match violation {
            StoredViolation::Orphans(values, cause) => Violation::Orphans(values, cause),
            StoredViolation::Exclusion(key) => Violation::Exclusion(key),
            StoredViolation::Duplicate(key, values, unique) => Violation::Duplicate(Entry {
                key: key.into(),
                values,
                unique_prefix_len: unique,
            }),
        };
        Pending {
            table: tables[table].clone(),
            constraint,
            timing,
            violation,
            savepoints,
            statement,
        }
    }
}

/// Which write has left rows without a parent.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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
    /// The positions in `new` that a cascade leaves alone, so that a child keeps its spelling as in MySQL.
    pub kept: Vec<usize>,
}

/// An action, with the number of savepoints created before it.
pub(crate) type QueuedAction = (ParentChange, u64);

impl Spillable for QueuedAction {
    type Stored = (
        [usize; 3],
        Vec<Value>,
        Option<Vec<Value>>,
        Vec<Vec<u8>>,
        Vec<usize>,
        u64,
    );

    fn store(&self, number_of: &mut dyn FnMut(&Arc<Table>) -> usize) -> Self::Stored {
        let (change, savepoints) = self.clone();
        let (parent, child) = (number_of(&change.parent), number_of(&change.link.child));
        let respelled = change.respelled.into_iter().map(KeyBuf::into_vec).collect();
        let link = [parent, child, change.link.position];
        (
            link,
            change.old,
            change.new,
            respelled,
            change.kept,
            savepoints,
        )
    }

    fn load(stored: Self::Stored, tables: &[Arc<Table>]) -> QueuedAction {
        let ([parent, child, position], old, new, respelled, kept, savepoints) = stored;
        let (parent, child) = (tables[parent].clone(), tables[child].clone());
        let respelled = respelled.into_iter().map(KeyBuf::from_vec).collect();
        let link = Link { child, position };
        (
            ParentChange {
                parent,
                link,
                old,
                new,
                respelled,
                kept,
            },
            savepoints,
        )
    }
}

/// The progress of one foreign key action.
pub(crate) struct ActionProgress {
    pub parent_change: ParentChange,
    /// Set if the child table has triggers, so that the engine's caller must change the child rows. See
    /// [`TriggeredAction::target`].
    pub triggered_target: Option<Arc<Table>>,
    pub spellings: Option<Spellings>,
    /// One batch of the keys of the child rows that referenced the old values.
    pub keys: Vec<KeyBuf>,
    /// The index entry after which the next batch begins. `None` if this batch is the last.
    pub next_after: Option<KeyBuf>,
    /// The number of `keys` already processed.
    pub done: usize,
    /// Whether the action has waited for a lock since it read its first batch.
    pub has_waited: bool,
}

/// A row change that a foreign key action requires in a child table with triggers. The engine cannot fire triggers, so
/// its caller makes the change.
pub struct TriggeredAction {
    /// The child table.
    pub child: Arc<Table>,
    /// The table whose statement triggers fire: `child`, or the partitioned table from which `child` inherits the
    /// foreign key.
    pub target: Arc<Table>,
    /// The primary key of the child row, which is already locked. `None` if the action has found no rows.
    pub key: Option<KeyBuf>,
    /// The new values, by column position. `None` for a delete.
    pub assignments: Option<Vec<(u16, Value)>>,
}

/// The `SET CONSTRAINTS` state: a choice for all deferrable constraints, with overrides by table and name.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct ConstraintModes {
    all: Option<bool>,
    named: FxHashMap<ObjectId, FxHashMap<String, bool>>,
}

#[derive(Default)]
pub(crate) struct Deferred {
    /// Whether foreign key actions wait for the end of the statement, whose later writes still use the old values.
    pub actions_wait: bool,
    /// The postponed actions.
    pub waiting: SpillQueue<QueuedAction>,
    /// The running actions: those of one write, and those that they cascade to.
    pub running_actions: SpillQueue<QueuedAction>,
    /// The progress of the first running action. If `None`, its child rows are looked up again.
    pub action_progress: Option<Box<ActionProgress>>,
    /// The row change that the latest step of an action requires the engine's caller to make.
    pub triggered: Option<Box<TriggeredAction>>,
    /// The number of child rows that actions have found since `running_actions` was last empty.
    pub action_row_count: u64,
    /// The number of rows that actions have changed, keyed by (table's stable id, whether they were deleted).
    pub action_counts: FxHashMap<(u64, bool), u64>,
    /// Foreign keys and deferrable unique indexes are checked at the end of the present statement.
    pub until_statement_ends: bool,
    /// Whether `until_statement_ends` also postpones the checks of unique indexes that are not deferrable.
    pub uniques_wait: bool,
    /// The table and the name of a constraint that is being dropped. Its pending violations are not checked during the
    /// drop.
    pub dropping: Option<(String, String)>,
    /// The ids of the span locks that were busy when a deferred constraint asked for them. A follower's step is retried
    /// after each reply, and would never end if it asked again.
    pub busy_spans: Vec<u64>,
    pub choices: ConstraintModes,
    pub pending: Mutex<SpillQueue<Pending>>,
    /// The number of entries in `pending` that the last check left for the commit.
    pub seen: usize,
    pub statements: Statements,
    /// Writes neither check foreign keys nor run their actions.
    pub ignores_foreign_keys: bool,
    /// Whether foreign keys were ever ignored, so that the commit cannot check them either.
    pub has_ignored_foreign_keys: bool,
    /// Whether single-row writes take shared locks on the rows that their foreign key checks depend on.
    pub waits_for_foreign_keys: bool,
    /// Whether a write keeps a lock on a row that it finds to be a duplicate.
    pub locks_duplicates: bool,
    /// Whether constraint checks take locks, and so wait for concurrent writers, instead of leaving conflicts to the
    /// commit. Set by [`Txn::wait_for_constraints`].
    pub waits_for_constraints: bool,
}

impl Deferred {
    /// Whether a constraint's check is currently deferred to the commit. `table` is a stable id.
    pub fn defers(&self, table: ObjectId, constraint: &str, timing: Timing) -> bool {
        let ConstraintModes { all, named } = &self.choices;
        let chosen = named
            .get(&table)
            .and_then(|of| of.get(constraint))
            .copied()
            .or(*all);
        timing != Timing::Immediate && chosen.unwrap_or(timing == Timing::Deferred)
    }
}

impl Txn {
    /// Chooses whether deferrable constraints wait for the commit: all, or those with these names in the tables with these
    /// stable ids.
    ///
    /// Call `Engine::check_constraints` afterwards. A rollback to a savepoint takes the choice back.
    pub fn set_deferred(&mut self, names: Option<&[(ObjectId, String)]>, is_deferred: bool) {
        let choices = &mut self.deferred.choices;
        match names {
            Some(names) => {
                for (table, name) in names {
                    choices
                        .named
                        .entry(*table)
                        .or_default()
                        .insert(name.clone(), is_deferred);
                }
            }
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

    /// Chooses whether a write that finds a duplicate keeps that row from going away, as in InnoDB. An upsert does not: it
    /// goes on to lock the row exclusively, and two such upgrades would deadlock.
    pub fn lock_duplicates(&mut self, locks: bool) {
        self.deferred.locks_duplicates = locks && self.isolation == Isolation::ReadCommitted;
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

    /// Whether a violation of this constraint would be rechecked later.
    pub(crate) fn postpones(
        &self,
        table: &Table,
        (constraint, timing): (&str, Timing),
        is_foreign_key: bool,
    ) -> bool {
        let may_wait = self.deferred.uniques_wait || timing != Timing::Immediate || is_foreign_key;
        may_wait && self.deferred.until_statement_ends
            || self.deferred.defers(table.stable_id(), constraint, timing)
    }

    /// Records a violation to be rechecked later, and returns true. Returns false if the constraint must hold
    /// immediately.
    pub(crate) fn postpone(
        &self,
        table: &Arc<Table>,
        (constraint, timing): (&str, Timing),
        violation: Violation,
    ) -> bool {
        let waits = self.postpones(
            table,
            (constraint, timing),
            matches!(violation, Violation::Orphans(..)),
        );
        if waits {
            self.deferred.pending.lock().push_back(Pending {
                table: table.clone(),
                constraint: constraint.to_owned(),
                timing,
                violation,
                savepoints: self.writes.savepoints,
                statement: self.deferred.statements.current,
            });
        }
        waits
    }
}
