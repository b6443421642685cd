//! Savepoints: points to which a transaction can return. `txn::undo` restores the buffered writes.

use aurora_page::ObjectId;
use rustc_hash::FxHashMap;

use crate::error::EngineError;
use crate::txn::attached::Attached;
use crate::txn::deferred::{ConstraintModes, QueuedAction};
use crate::txn::drafts::Draft;
use crate::txn::{Txn, Writes, WrittenTable};

/// A savepoint of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Savepoint(u64);

/// An active savepoint. It has the same index in `Writes::savepoint_stack` as its undo data has in
/// `Writes::undo_stack`.
pub(crate) struct SavepointState {
    id: u64,
    name: Option<String>,
    choices: ConstraintModes,
    /// Set if a rollback releases locks: the trees that the transaction had written to before the savepoint.
    locked_trees: Option<Vec<ObjectId>>,
    attached: Attached,
    /// The length of [`Txn::rekeyed`] when the savepoint was created.
    moves: usize,
    /// The table definitions to restore on rollback. Saved at the first schema change after the savepoint.
    pub schema: Option<(Vec<Draft>, FxHashMap<ObjectId, WrittenTable>)>,
}

impl SavepointState {
    /// Whether this savepoint was created after the first `savepoints` ones.
    pub fn is_after(&self, savepoints: u64) -> bool {
        self.id > savepoints
    }
}

impl Txn {
    /// Creates a savepoint. It shadows any earlier savepoint with the same name.
    pub fn savepoint(&mut self, name: Option<String>) -> Result<Savepoint, EngineError> {
        self.check_open("savepoint")?;
        self.writes.savepoints += 1;
        let id = self.writes.savepoints;
        self.writes.begin_undo();
        self.writes.savepoint_stack.push(SavepointState {
            id,
            name,
            choices: self.deferred.choices.clone(),
            attached: self.attached.clone(),
            moves: self.rekeyed.len(),
            locked_trees: None,
            schema: None,
        });
        Ok(Savepoint(id))
    }

    /// Makes a rollback to this savepoint, which must have just been created, release the locks that were taken since.
    pub fn scope_locks(&mut self, savepoint: Savepoint) {
        if let Some(newest) = self
            .writes
            .savepoint_stack
            .last_mut()
            .filter(|mark| mark.id == savepoint.0)
        {
            newest.locked_trees = Some(self.writes.tables.keys().copied().collect());
            self.locks.begin_scope(savepoint.0);
        }
    }

    /// As [`Txn::scope_locks`], but the rollback ends only the reads of tables, as in MySQL.
    pub fn scope_reads(&mut self, savepoint: Savepoint) {
        self.locks.begin_scope(savepoint.0);
    }

    /// The newest savepoint of this name.
    pub fn savepoint_named(&self, name: &str) -> Result<Savepoint, EngineError> {
        let savepoint_stack = &self.writes.savepoint_stack;
        let found = savepoint_stack
            .iter()
            .rev()
            .find(|mark| mark.name.as_deref() == Some(name));
        found
            .map(|mark| Savepoint(mark.id))
            .ok_or_else(|| unknown(&format!("{name:?}")))
    }

    /// Undoes every change since the savepoint, and discards later savepoints. The savepoint itself and the read set
    /// stay. So do the locks, except after [`Txn::scope_locks`].
    pub fn rollback_to(&mut self, savepoint: Savepoint) -> Result<(), EngineError> {
        self.check_open("rollback to a savepoint")?;
        let at = self.writes.mark(savepoint)?;
        // If the temporary file is unreadable, end the transaction, so that it cannot commit the unwanted changes.
        let is_older = |(_, savepoints): &QueuedAction| *savepoints < savepoint.0;
        (self.writes.undo_to(at))
            .and_then(|()| self.deferred.waiting.truncate_to_last(is_older))
            .and_then(|()| self.deferred.running_actions.truncate_to_last(is_older))
            .inspect_err(|_| self.close())?;
        for mark in self.writes.savepoint_stack[at..].iter_mut().rev() {
            if let Some(schema) = mark.schema.take() {
                (self.writes.drafts, self.writes.tables) = schema;
            }
        }
        self.writes.savepoint_stack.truncate(at + 1);
        if let Some(trees) = &self.writes.savepoint_stack[at].locked_trees {
            // Forget the tables that were first written after the savepoint. Once their locks are released, other
            // transactions may alter them, and that must not fail this transaction's commit.
            self.writes.tables.retain(|id, _| trees.contains(id));
            self.locks.release_since(savepoint.0);
            // Discard the pending violations of the undone writes, because checking them would take locks again.
            let truncated = (self.deferred.pending.lock())
                .truncate_to_last(|pending| pending.savepoints < savepoint.0);
            truncated.inspect_err(|_| self.close())?;
            self.deferred.seen = self.deferred.seen.min(self.deferred.pending.lock().len());
        }
        self.locks.end_reads(savepoint.0);
        self.deferred.action_progress = None;
        self.rekeyed.truncate(self.writes.savepoint_stack[at].moves);
        self.attached
            .clone_from(&self.writes.savepoint_stack[at].attached);
        let choices = &self.writes.savepoint_stack[at].choices;
        if self.deferred.choices != *choices {
            (self.deferred.choices, self.deferred.seen) = (choices.clone(), 0);
        }
        Ok(())
    }

    /// Forgets the savepoint and those made after it; the changes stay.
    pub fn release(&mut self, savepoint: Savepoint) -> Result<(), EngineError> {
        self.check_open("release of a savepoint")?;
        let at = self.writes.mark(savepoint)?;
        for mark in self.writes.savepoint_stack.split_off(at) {
            if let Some(below) = self
                .writes
                .savepoint_stack
                .last_mut()
                .filter(|below| below.schema.is_none())
            {
                below.schema = mark.schema;
            }
        }
        self.writes.end_undo(at);
        Ok(())
    }

    /// Whether the savepoint still exists.
    pub fn has_savepoint(&self, savepoint: Savepoint) -> bool {
        self.writes.mark(savepoint).is_ok()
    }
}

impl Writes {
    fn mark(&self, savepoint: Savepoint) -> Result<usize, EngineError> {
        let found = self
            .savepoint_stack
            .iter()
            .rposition(|mark| mark.id == savepoint.0);
        found.ok_or_else(|| unknown(&format!("number {}", savepoint.0)))
    }
}

fn unknown(name: &str) -> EngineError {
    let name = name.to_owned();
    EngineError::UnknownSavepoint { name }
}
