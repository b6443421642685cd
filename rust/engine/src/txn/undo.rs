//! Undoes changes to the write buffer, for savepoints and for batches that fail.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use crate::error::EngineError;
use crate::txn::journal::JournalMark;
use crate::txn::runs::Runs;
use crate::txn::spill::Image;
use crate::txn::writes::{Rows, Slot, TreeKey, Writes, slot_weight};

/// For each changed key, its in-memory entry before the first change. `None` if it had no entry.
pub(super) type UndoLog = FxHashMap<TreeKey, Option<Slot>>;

/// A *mark*: a state of the write buffer that a rollback can restore. Its index in [`Writes::undo_stack`] is its
/// *depth*.
pub(super) struct Undo {
    pub runs: Option<Arc<Runs>>,
    pub memory: MemoryState,
    unbuffered: usize,
    edits: u64,
    journal: JournalMark,
}

/// How to restore the changes that were in memory. In the stack, only a `Log` can follow a `Log`.
pub(super) enum MemoryState {
    /// There were none.
    Empty,
    /// Apply the later logs and then this one to the present changes.
    Log(UndoLog),
    /// As `Log`, but the changes and the logs are in the file.
    Spilled(Arc<Image>),
}

fn entry_weight((key, before): (&TreeKey, &Option<Slot>)) -> u64 {
    slot_weight(&key.1, before.as_ref().and_then(Option::as_ref))
}

impl Writes {
    /// Marks the present state, and returns the mark's depth.
    pub fn begin_undo(&mut self) -> usize {
        self.end_unsorted();
        let memory = match self.rows.is_empty() && !self.logs_undo() {
            true => MemoryState::Empty,
            false => MemoryState::Log(UndoLog::default()),
        };
        self.undo_stack.push(Undo {
            runs: self.runs.clone(),
            memory,
            unbuffered: self.unbuffered,
            edits: self.edits,
            journal: self.journal.mark(),
        });
        self.undo_stack.len() - 1
    }

    /// Whether a change must call [`Writes::log_undo`].
    #[inline]
    pub(super) fn logs_undo(&self) -> bool {
        (self.undo_stack.last()).is_some_and(|undo| matches!(undo.memory, MemoryState::Log(_)))
    }

    /// Saves a key's previous state, if this is its first change since the newest mark.
    pub(super) fn log_undo(&mut self, tree_key: TreeKey, before: Option<Slot>) {
        if let Some(MemoryState::Log(log)) = self.undo_stack.last_mut().map(|it| &mut it.memory) {
            log.entry(tree_key).or_insert_with_key(|tree_key| {
                self.undo_bytes += entry_weight((tree_key, &before));
                before
            });
        }
    }

    /// Forgets the mark at `depth` and the later ones. The changes stay.
    pub fn end_undo(&mut self, depth: usize) {
        for undo in self.undo_stack.split_off(depth) {
            if let MemoryState::Log(log) = undo.memory {
                for (tree_key, before) in log {
                    self.undo_bytes -= entry_weight((&tree_key, &before));
                    self.log_undo(tree_key, before);
                }
            }
        }
    }

    /// Returns to the state at the mark, and forgets the later marks. Fails without effect if the file is unreadable.
    pub fn undo_to(&mut self, depth: usize) -> Result<(), EngineError> {
        self.end_unsorted();
        let has_same_runs = self.has_runs_of(&self.undo_stack[depth]);
        match &self.undo_stack[depth].memory {
            MemoryState::Empty => {
                if let Some(unreconciled) = &mut self.unreconciled {
                    self.rows.keys().for_each(|key| unreconciled.insert(key));
                }
                self.replace_memory(Rows::new());
                self.undo_bytes = 0;
            }
            MemoryState::Log(_) => self.apply_logs(depth),
            MemoryState::Spilled(image) => self.reload(depth, &image.clone())?,
        }
        self.undo_stack.truncate(depth + 1);
        self.unbuffered = self.undo_stack[depth].unbuffered;
        self.journal.return_to(&self.undo_stack[depth].journal);
        self.edits += u64::from(self.edits != self.undo_stack[depth].edits);
        if !has_same_runs {
            self.replace_runs(self.undo_stack[depth].runs.clone());
            self.unreconcile_all();
        }
        Ok(())
    }

    fn apply_logs(&mut self, depth: usize) {
        for newest in (depth..self.undo_stack.len()).rev() {
            if let MemoryState::Log(log) = &mut self.undo_stack[newest].memory {
                let log = std::mem::take(log);
                self.undo_bytes -= log.iter().map(entry_weight).sum::<u64>();
                self.apply_log(log);
            }
        }
    }

    fn apply_log(&mut self, log: UndoLog) {
        for (tree_key, before) in log {
            if let Some(unreconciled) = &mut self.unreconciled {
                unreconciled.insert(&tree_key);
            }
            self.replace(&tree_key, before);
        }
    }

    /// Reads the changes at `depth` back into memory, with the logs of the earlier marks that share the image.
    fn reload(&mut self, depth: usize, image: &Arc<Image>) -> Result<(), EngineError> {
        let (rows, mut logs) = image.read()?;
        self.replace_memory(rows);
        for log in logs.split_off(&depth).into_values().rev() {
            self.apply_log(log);
        }
        self.undo_bytes = logs.values().flatten().map(entry_weight).sum();
        for (depth, undo) in self.undo_stack[..=depth].iter_mut().enumerate().rev() {
            if !matches!(&undo.memory, MemoryState::Spilled(own) if Arc::ptr_eq(own, image)) {
                break;
            }
            undo.memory = MemoryState::Log(logs.remove(&depth).unwrap_or_default());
        }
        self.spills_early = true;
        Ok(())
    }

    fn has_runs_of(&self, undo: &Undo) -> bool {
        undo.runs.as_ref().map(Arc::as_ptr) == self.runs.as_ref().map(Arc::as_ptr)
    }

    /// The depth of the first mark since which nothing has changed.
    pub(super) fn first_unchanged_savepoint(&self) -> usize {
        let is_unchanged = |undo: &Undo| {
            matches!(&undo.memory, MemoryState::Log(log) if log.is_empty())
                && self.has_runs_of(undo)
        };
        let changed = self.undo_stack.iter().rposition(|undo| !is_unchanged(undo));
        changed.map_or(0, |depth| depth + 1)
    }
}
