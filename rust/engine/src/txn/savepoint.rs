//! Savepoints: an undo log of the buffered writes since a point in the transaction.

use aurora_page::{KeyBuf, ObjectId};
use rustc_hash::FxHashMap;

use crate::error::EngineError;
use crate::txn::attached::Attached;
use crate::txn::deferred::ConstraintModes;
use crate::txn::drafts::Draft;
use crate::txn::{Txn, Write, Writes, Written};

/// A savepoint of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Savepoint(u64);

/// An active savepoint. `replaced` has, for each key changed since, its buffered write at that time, or `None` if it
/// had none.
pub(crate) struct SavepointState {
    id: u64,
    name: Option<String>,
    replaced: FxHashMap<(ObjectId, KeyBuf), Option<Write>>,
    /// The value of [`Writes::unbuffered`] when the savepoint was created.
    unbuffered: usize,
    choices: ConstraintModes,
    attached: Attached,
    /// The table definitions to restore on rollback. Saved at the first schema change after the savepoint.
    pub schema: Option<(Vec<Draft>, FxHashMap<ObjectId, Written>)>,
}

impl SavepointState {
    /// Whether this savepoint was created after the first `savepoints` ones.
    pub fn is_after(&self, savepoints: u64) -> bool {
        self.id > savepoints
    }

    /// Saves a key's previous write, if this is its first change since the savepoint. Returns whether it was.
    pub fn keep(&mut self, tree_key: &(ObjectId, KeyBuf), before: Option<Write>) -> bool {
        let is_first = !self.replaced.contains_key(tree_key);
        if is_first {
            self.replaced.insert(tree_key.clone(), before);
        }
        is_first
    }
}

impl Txn {
    /// Creates a savepoint. It shadows any earlier savepoint with the same name.
    pub fn savepoint(&mut self, name: Option<String>) -> Result<Savepoint, EngineError> {
        self.check_open("savepoint")?;
        self.writes.savepoints += 1;
        let id = self.writes.savepoints;
        self.writes.savepoint_stack.push(SavepointState {
            id,
            name,
            replaced: FxHashMap::default(),
            unbuffered: self.writes.unbuffered,
            choices: self.deferred.choices.clone(),
            attached: self.attached.clone(),
            schema: None,
        });
        Ok(Savepoint(id))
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

    /// Undoes every change since the savepoint, and discards later savepoints. The savepoint itself, the locks and the
    /// read set stay.
    pub fn rollback_to(&mut self, savepoint: Savepoint) -> Result<(), EngineError> {
        self.check_open("rollback to a savepoint")?;
        let at = self.writes.mark(savepoint)?;
        for newest in (at..self.writes.savepoint_stack.len()).rev() {
            let mark = &mut self.writes.savepoint_stack[newest];
            let (replaced, schema) = (std::mem::take(&mut mark.replaced), mark.schema.take());
            self.writes.restore(replaced);
            if let Some(schema) = schema {
                (self.writes.drafts, self.writes.tables) = schema;
            }
        }
        self.writes.savepoint_stack.truncate(at + 1);
        self.writes.unbuffered = self.writes.savepoint_stack[at].unbuffered;
        for running_actions in [
            &mut self.deferred.waiting,
            &mut self.deferred.running_actions,
        ] {
            running_actions.truncate(
                running_actions.partition_point(|(_, savepoints)| *savepoints < savepoint.0),
            );
        }
        self.deferred.action_progress = None;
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
            for (tree_key, before) in mark.replaced {
                let bytes = crate::txn::writes::weight_of(&tree_key.1, before.as_ref());
                // If the enclosing savepoint has saved this key too, its older version wins.
                let kept = match self.writes.savepoint_stack.last_mut() {
                    Some(below) => below.keep(&tree_key, before),
                    None => false,
                };
                if !kept {
                    self.writes.saved -= bytes;
                }
            }
        }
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
            .position(|mark| mark.id == savepoint.0);
        found.ok_or_else(|| unknown(&format!("number {}", savepoint.0)))
    }
}

fn unknown(name: &str) -> EngineError {
    let name = name.to_owned();
    EngineError::UnknownSavepoint { name }
}
