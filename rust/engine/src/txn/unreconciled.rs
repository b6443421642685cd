//! The rows that a transaction has changed since it last read from its REPEATABLE READ snapshot (`write::repeatable`).

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{KeyBuf, ObjectId};

use crate::error::EngineError;
use crate::txn::writes::{TreeKey, Writes};

/// Further keys are remembered only as one range for each tree, which bounds the memory.
const KEYS_MAX: usize = 1 << 15;

/// A superset of the changed keys.
#[derive(Default)]
pub(crate) struct Unreconciled {
    keys: BTreeSet<TreeKey>,
    /// The lowest and the highest of a tree's other keys.
    ranges: BTreeMap<ObjectId, (KeyBuf, KeyBuf)>,
}

impl Unreconciled {
    /// Returns one of the keys. If only ranges are left, it first expands part of a range into individual keys.
    pub fn next(&mut self, writes: &Writes) -> Result<Option<TreeKey>, EngineError> {
        while self.keys.is_empty()
            && let Some(mut range) = self.ranges.first_entry()
        {
            let (tree, (low, high)) = (*range.key(), range.get_mut());
            let mut changes = writes.cursor(tree, low)?;
            while self.keys.len() < KEYS_MAX
                && let Some((key, _)) = changes.next()?
                && key <= *high
            {
                self.keys.insert((tree, key));
            }
            match changes.peek().filter(|(key, _)| *key <= *high) {
                Some((key, _)) => low.clone_from(key),
                None => drop(range.remove()),
            }
        }
        Ok(self.keys.first().cloned())
    }

    /// Removes the key that [`Unreconciled::next`] has returned.
    pub fn remove_next(&mut self) {
        self.keys.pop_first();
    }

    pub(super) fn insert(&mut self, tree_key: &TreeKey) {
        if self.keys.len() < KEYS_MAX {
            self.keys.insert(tree_key.clone());
            return;
        }
        let (tree, key) = tree_key;
        let (low, high) = (self.ranges.entry(*tree)).or_insert_with(|| (key.clone(), key.clone()));
        if *key < *low {
            low.clone_from(key);
        } else if *key > *high {
            high.clone_from(key);
        }
    }
}

impl Writes {
    /// Marks every buffered change as unreconciled, after a rollback that does not know which keys it has restored.
    pub(super) fn unreconcile_all(&mut self) {
        if self.unreconciled.is_some() {
            let range = |tree: &ObjectId| Some((*tree, self.key_bounds(*tree)?));
            let ranges = self.tables.keys().filter_map(range).collect();
            let keys = BTreeSet::new();
            self.unreconciled = Some(Unreconciled { keys, ranges });
        }
    }
}
