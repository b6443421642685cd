//! Collects a large statement's entries of non-unique indexes without sorting them.
//!
//! Such entries come in random order and are rarely read, and inserting one into a large ordered map misses the CPU
//! cache. So a spill starts a list for each such index, and the next spill sorts that list once.
//!
//! A tree's changes in memory are either all in its list or all in the map. A list cannot tell what a change replaces,
//! so the lists move into the map before an undo log or a frozen view begins.

use std::sync::OnceLock;

use aurora_page::{KeyBuf, ObjectId};

use crate::spill::sort_prefix;
use crate::txn::writes::{Rows, Slot, Writes, slot_weight};

/// The changes of one index since the last spill.
#[derive(Default)]
pub(super) struct Unsorted {
    /// The oldest first. A key may repeat.
    pub changes: Vec<(KeyBuf, Slot)>,
    /// The copy that the first read makes. The next change of the index then ends the list.
    ordered: OnceLock<Rows>,
}

impl Unsorted {
    pub fn was_read(&self) -> bool {
        self.ordered.get().is_some()
    }

    /// The newest change of each key, in key order.
    pub fn sorted(&self) -> impl Iterator<Item = (&KeyBuf, &Slot)> {
        let key = |at: usize| &self.changes[at].0[..];
        let mut order: Vec<(u128, usize)> = (0..self.changes.len())
            .map(|at| (sort_prefix(key(at)), at))
            .collect();
        order.sort_unstable_by(|a, b| {
            let by_key_then_newest = || key(a.1).cmp(key(b.1)).then(b.1.cmp(&a.1));
            a.0.cmp(&b.0).then_with(by_key_then_newest)
        });
        order.dedup_by(|a, b| a.0 == b.0 && key(a.1) == key(b.1));
        (order.into_iter()).map(move |(_, at)| (&self.changes[at].0, &self.changes[at].1))
    }
}

impl Writes {
    /// The map from which to read a tree's changes in memory.
    #[inline]
    pub(super) fn map_of(&self, tree: ObjectId) -> &Rows {
        let Some(list) = self.unsorted.get(&tree) else {
            return &self.rows;
        };
        list.ordered.get_or_init(|| {
            list.sorted()
                .map(|(key, slot)| ((tree, key.clone()), slot.clone()))
                .collect()
        })
    }

    /// Moves all lists into the map.
    #[inline]
    pub(super) fn end_unsorted(&mut self) {
        while let Some((tree, list)) = self.unsorted.pop_first() {
            for (key, slot) in list.changes {
                self.bytes -= slot_weight(&key, slot.as_ref());
                self.replace(&(tree, key), Some(slot));
            }
        }
    }
}
