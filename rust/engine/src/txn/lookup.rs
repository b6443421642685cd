//! Reads of the write buffer. They combine the changes in memory with the spilled runs, and use the frozen view if one
//! is selected.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId};

use crate::error::EngineError;
use crate::schema::table::Table;
use crate::spill::{KeyRange, Run};
use crate::txn::conflicts::keys_of;
use crate::txn::runs::{Runs, WriteCursor};
use crate::txn::spill::indexed_prefix;
use crate::txn::writes::{Rows, Slot, TreeKey, Write, Writes, slots_of};

/// Copies the changes that a scan of `limit` rows can reach, in the order of the scan.
fn reachable<'r>(
    mut slots: impl DoubleEndedIterator<Item = (&'r TreeKey, &'r Slot)>,
    reverse: bool,
    mut limit: usize,
) -> Vec<(KeyBuf, Slot)> {
    let mut copies = Vec::new();
    while limit > 0 {
        let next = if reverse {
            slots.next_back()
        } else {
            slots.next()
        };
        let Some(((_, key), slot)) = next else { break };
        // Only a `Put` is certain to yield a row.
        limit -= usize::from(matches!(slot, Some(Write::Put { .. })));
        copies.push((KeyBuf::from_slice(key), slot.clone()));
    }
    copies
}

/// Opens a cursor over the changes of `tree` whose keys are at least `from`.
pub(super) fn cursor_from(
    (rows, runs): (&Rows, Option<&Arc<Runs>>),
    tree: ObjectId,
    from: &[u8],
) -> Result<WriteCursor, EngineError> {
    let from = KeyBuf::from_slice(from);
    let range = KeyRange {
        low: Some(&from),
        ..KeyRange::default()
    };
    let memory =
        keys_of(tree, range.low, None).map(|keys| reachable(rows.range(keys), false, usize::MAX));
    WriteCursor::open(memory.unwrap_or_default(), runs, (tree, range), &|_| true)
}

/// A snapshot of one table's buffered changes.
pub(crate) struct TableChanges {
    table: ObjectId,
    memory: Vec<(KeyBuf, Slot)>,
    runs: Option<Arc<Runs>>,
}

impl TableChanges {
    pub fn get(&self, key: &KeyBuf) -> Result<Option<Write>, EngineError> {
        match (
            self.memory.binary_search_by(|(own, _)| own.cmp(key)),
            &self.runs,
        ) {
            (Ok(index), _) => Ok(self.memory[index].1.clone()),
            (Err(_), Some(runs)) => runs.get(self.table, key),
            (Err(_), None) => Ok(None),
        }
    }
}

impl Writes {
    /// Copies the table's changes in memory, and shares its runs.
    pub fn copy_of(&self, table: ObjectId) -> TableChanges {
        TableChanges {
            table,
            memory: self.memory_range(table, KeyRange::default(), usize::MAX),
            runs: self.visible_runs().cloned(),
        }
    }

    /// The change of a table's row.
    #[inline]
    pub fn get(&self, table: &Table, key: &[u8]) -> Result<Option<Cow<'_, Write>>, EngineError> {
        match self.tables.is_empty() {
            true => Ok(None),
            false => self.search(table.id, key),
        }
    }

    fn search(&self, table: ObjectId, key: &[u8]) -> Result<Option<Cow<'_, Write>>, EngineError> {
        let tree_key = (table, KeyBuf::from_slice(key));
        let (view, rows) = (self.views.current(), self.map_of(table));
        let slot = match view.and_then(|view| view.replaced.get(&tree_key)) {
            Some(before) => before.as_ref(),
            None if view.is_some_and(|view| view.is_detached) => None,
            // Inserts in key order ask for a key beyond the last, which is the longest search in a `BTreeMap`.
            None if rows
                .last_key_value()
                .is_none_or(|(last, _)| *last < tree_key) =>
            {
                None
            }
            None => rows.get(&tree_key),
        };
        match (slot, self.visible_runs()) {
            (Some(slot), _) => Ok(slot.as_ref().map(Cow::Borrowed)),
            (None, Some(runs)) => Ok(runs.get(table, key)?.map(Cow::Owned)),
            (None, None) => Ok(None),
        }
    }

    fn visible_runs(&self) -> Option<&Arc<Runs>> {
        (self.views.current())
            .map_or(&self.runs, |view| &view.runs)
            .as_ref()
    }

    /// The latest changes of a tree whose keys are at least `from`. The cursor copies those that are in memory.
    pub fn cursor(&self, tree: ObjectId, from: &[u8]) -> Result<WriteCursor, EngineError> {
        cursor_from((self.map_of(tree), self.runs.as_ref()), tree, from)
    }

    /// The first key of a tree, from `from` on, that has any change. A removal counts, so that the call never has to
    /// pass many.
    pub fn first_key_from(
        &self,
        tree: ObjectId,
        from: &KeyBuf,
    ) -> Result<Option<KeyBuf>, EngineError> {
        let range = KeyRange {
            low: Some(from),
            ..KeyRange::default()
        };
        let in_memory =
            keys_of(tree, range.low, None).and_then(|keys| self.map_of(tree).range(keys).next());
        let in_memory = in_memory.map(|((_, key), _)| KeyBuf::from_slice(key));
        if self.runs.is_none() {
            return Ok(in_memory);
        }
        let spilled = WriteCursor::open(Vec::new(), self.runs.as_ref(), (tree, range), &|_| true)?;
        Ok(spilled
            .peek()
            .map(|(key, _)| key.clone())
            .into_iter()
            .chain(in_memory)
            .min())
    }

    /// The changes within a range; `None` if there are none. They are complete only as far as a scan of `limit` rows
    /// can reach. If `is_prefix`, all keys of the range begin with its lower bound.
    pub fn range(
        &self,
        tree: ObjectId,
        range: KeyRange<'_>,
        (limit, is_prefix): (usize, bool),
    ) -> Result<Option<Box<WriteCursor>>, EngineError> {
        if self.table(tree).is_none() {
            return Ok(None);
        }
        let (memory, runs) = (self.memory_range(tree, range, limit), self.visible_runs());
        if memory.is_empty() && runs.is_none() {
            return Ok(None);
        }
        let prefix = range.low.filter(|_| is_prefix && runs.is_some());
        let filtered = prefix.and_then(|prefix| indexed_prefix(self.unique_index(tree)?, prefix));
        let may_have = |run: &Run| filtered.is_none_or(|prefix| run.may_contain(prefix));
        let cursor = WriteCursor::open(memory, runs, (tree, range), &may_have)?;
        Ok(cursor.peek().is_some().then(|| Box::new(cursor)))
    }

    fn memory_range(
        &self,
        tree: ObjectId,
        range: KeyRange<'_>,
        limit: usize,
    ) -> Vec<(KeyBuf, Slot)> {
        let Some(keys) = keys_of(tree, range.low, range.high) else {
            return Vec::new();
        };
        let Some(view) = self.views.current() else {
            return reachable(self.map_of(tree).range(keys), range.reverse, limit);
        };
        let replaced = view.replaced.range(keys.clone());
        let replaced = replaced.filter_map(|(key, before)| Some((key, before.as_ref()?)));
        let mut slots = reachable(replaced, range.reverse, limit);
        if !view.is_detached {
            let kept = (self.rows.range(keys)).filter(|(key, _)| !view.replaced.contains_key(*key));
            slots.extend(reachable(kept, range.reverse, limit));
            slots.sort_by(|(a, _), (b, _)| if range.reverse { b.cmp(a) } else { a.cmp(b) });
        }
        slots
    }

    /// Inclusive bounds for the changed keys of a tree. Reads no file.
    pub fn key_bounds(&self, tree: ObjectId) -> Option<(KeyBuf, KeyBuf)> {
        let keys = || slots_of(self.map_of(tree), tree).map(|(key, _)| key);
        let runs = self.runs.iter().flat_map(|runs| runs.of(tree));
        let bounds =
            (runs.filter_map(|run| run.bounds())).chain(keys().next().zip(keys().next_back()));
        let (low, high) = bounds.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))?;
        Some((low.clone(), high.clone()))
    }
}
