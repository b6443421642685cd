//! Frozen views of the write buffer, through which a statement reads without seeing its own later writes.
//!
//! Freezing copies nothing. The view shares the runs, and is copy-on-write for the changes in memory: each later write
//! saves the entry that it replaces in the view. A spill copies all remaining entries into the view.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::txn::Txn;
use crate::txn::runs::Runs;
use crate::txn::writes::{Rows, Slot, TreeKey, Writes};

/// A snapshot of a transaction's own writes. Writes cost more until it is dropped.
#[derive(Clone)]
pub struct Frozen(Arc<()>);

pub(super) struct View {
    handle: Frozen,
    pub runs: Option<Arc<Runs>>,
    pub changes: usize,
    /// The original in-memory entry of each key that has changed since the freeze. `None` if the key had no entry.
    pub replaced: BTreeMap<TreeKey, Option<Slot>>,
    /// Whether `replaced` is complete, so that the present changes in memory do not matter.
    pub is_detached: bool,
}

impl View {
    pub fn detach(&mut self, rows: &Rows) {
        for (tree_key, slot) in rows {
            if !self.replaced.contains_key(tree_key) {
                self.replaced.insert(tree_key.clone(), Some(slot.clone()));
            }
        }
        self.replaced.retain(|_, slot| slot.is_some());
        self.is_detached = true;
    }
}

#[derive(Default)]
pub(super) struct Views {
    all: Vec<View>,
    reading: Option<Frozen>,
}

impl Views {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The view that reads use at present.
    #[inline]
    pub fn current(&self) -> Option<&View> {
        let reading = self.reading.as_ref()?;
        (self.all.iter()).rfind(|view| Arc::ptr_eq(&view.handle.0, &reading.0))
    }

    /// The views that depend on the present changes in memory.
    pub fn attached(&mut self) -> impl Iterator<Item = &mut View> {
        self.drop_unused();
        self.all.iter_mut().filter(|view| !view.is_detached)
    }

    fn drop_unused(&mut self) {
        self.all
            .retain(|view| Arc::strong_count(&view.handle.0) > 1);
    }
}

impl Writes {
    pub fn reads_frozen(&self) -> bool {
        self.views.reading.is_some()
    }
}

impl Txn {
    /// Freezes the transaction's writes so far, in constant time. Savepoints and rollbacks do not affect the result.
    pub fn freeze(&mut self) -> Frozen {
        let writes = &mut self.writes;
        writes.end_unsorted();
        let handle = Frozen(Arc::new(()));
        let view = View {
            handle: handle.clone(),
            runs: writes.runs.clone(),
            changes: writes.latest_len(),
            replaced: BTreeMap::new(),
            is_detached: writes.rows.is_empty(),
        };
        writes.views.drop_unused();
        writes.views.all.push(view);
        handle
    }

    /// Makes all reads see the frozen writes, or with `None` the latest ones. Returns the previous setting. The setting
    /// must be `None` while the transaction locks a row, writes or commits.
    pub fn read_frozen(&mut self, frozen: Option<Frozen>) -> Option<Frozen> {
        std::mem::replace(&mut self.writes.views.reading, frozen)
    }
}
