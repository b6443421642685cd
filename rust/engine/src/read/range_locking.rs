//! Locks the ranges that a statement has searched at an earlier snapshot, and tells whether they still hold what it saw.
//!
//! The rows are locked first, in the order of the search, and the gaps last. Two transactions that search one range and
//! then insert into it thus queue at its first row, as in InnoDB. With the gaps first, they would deadlock.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;

use aurora_page::{KeyBuf, encode_key_values, prefix_end};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::lock_wait::LockName;
use crate::locks::{Acquisition, KeyRange, LockMode, LockWaitPolicy, RangeLock, key_lock};
use crate::read::cursor::{Cursor, RangeSpec, row_key};
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::storage::row::RowView;
use crate::txn::read_set::ReadRange;
use crate::txn::{Snapshot, Txn};

/// Beyond so many ranges, a transaction locks the gaps of whole tables, which bounds the memory of its locks.
const GAPS_MAX: usize = 100_000;

/// The keys of a table or an index from `low` up to, but without, `high`.
#[derive(Clone)]
pub struct SearchedRange {
    /// `None` stands for the primary key.
    pub index: Option<Arc<Index>>,
    /// The first key.
    pub low: KeyBuf,
    /// The end; `None` for that of the tree.
    pub high: Option<KeyBuf>,
    /// Whether the search went from the end to the start.
    pub reverse: bool,
}

impl SearchedRange {
    fn tree<'t>(&'t self, table: &'t Arc<Table>) -> &'t Arc<Table> {
        self.index.as_ref().map_or(table, |index| &index.tree)
    }

    /// Whether the two have the same keys of one table.
    pub fn is_same(&self, other: &SearchedRange) -> bool {
        let tree = |of: &SearchedRange| of.index.as_ref().map(|index| index.tree.id);
        (tree(self), &self.low, &self.high) == (tree(other), &other.low, &other.high)
    }

    /// Leaves out the keys that the search would have read after this row of its tree. Returns whether any is left.
    fn stop_at(&mut self, key: &KeyBuf) -> bool {
        let mut end = key.clone();
        end.push(0);
        match self.reverse {
            true => self.low = key.max(&self.low).clone(),
            false if self.high.as_ref().is_some_and(|high| *high <= end) => {}
            false => self.high = Some(end),
        }
        self.high.as_ref().is_none_or(|high| self.low < *high)
    }

    /// Whether no other row than this one of its tree can be within it, so that the row's lock protects the range.
    fn has_only(&self, table: &Table, row: &RowView) -> Attempt<bool> {
        if self.high != prefix_end(&self.low) {
            return Ok(false);
        }
        let Some(index) = &self.index else {
            return Ok(row_key(table, row)? == self.low);
        };
        let values = row.values()?;
        let parts = &values[..index.def.parts.len()];
        Ok(index.is_unique_for(parts)
            && encode_key_values(&index.tree.schema, parts).is_ok_and(|key| key == self.low))
    }
}

/// Locks some searched ranges of one table. Each call resumes where a `Stop` has ended the last.
pub struct RangeLocker {
    table: Arc<Table>,
    waiting: LockWaitPolicy,
    /// The ranges whose rows are not all locked yet, and a cursor in the first.
    ranges: VecDeque<SearchedRange>,
    cursor: Option<Cursor>,
    /// Whether the first range has been found to need no gap lock.
    is_unique_hit: bool,
    /// The rows to lock next, and the number of those that are locked.
    keys: Vec<KeyBuf>,
    locked: usize,
    /// The ranges whose rows are locked, and that need a gap lock.
    gaps: Vec<SearchedRange>,
    /// Whether something that was locked may have changed since the search.
    pub has_changed: bool,
}

impl RangeLocker {
    /// `keys` are further rows to lock, before those of the ranges.
    pub fn new(
        table: Arc<Table>,
        ranges: Vec<SearchedRange>,
        keys: Vec<KeyBuf>,
        waiting: LockWaitPolicy,
    ) -> RangeLocker {
        RangeLocker {
            table,
            waiting,
            ranges: ranges.into(),
            cursor: None,
            is_unique_hit: false,
            keys,
            locked: 0,
            gaps: Vec::new(),
            has_changed: false,
        }
    }

    /// Leaves the rows of the ranges unlocked.
    pub fn skip_rows(&mut self) {
        self.gaps.extend(self.ranges.drain(..));
    }

    /// Locks some more rows in `mode`. Returns false once all are locked.
    pub fn lock_rows<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &mut Txn,
        mode: LockMode,
        since: &Snapshot,
    ) -> Attempt<bool> {
        let table = &*self.table;
        if self.keys.is_empty() {
            return self.find_rows(engine, txn, since);
        }
        let intention = match mode.only_reads() {
            true => LockMode::RowShare,
            false => LockMode::Write,
        };
        while self.locked < self.keys.len() && !txn.has_drafted_exclusively(table) {
            let specs = self.keys[self.locked..].iter();
            let specs = specs.map(|key| key_lock(table.id, key, mode));
            self.locked += engine.lock_free_keys(txn, table, intention, specs);
            if let Some(key) = self.keys.get(self.locked) {
                let name = || LockName {
                    table: table.name.clone(),
                    key: table.show_key(key),
                };
                let wanted = (intention, key_lock(table.id, key, mode));
                engine.lock_in(txn, table, wanted, self.waiting, &name)?;
                self.locked += 1;
            }
        }
        if !self.has_changed && !engine.is_table_unchanged(txn, table, since.at()) {
            while let Some(key) = self.keys.last().filter(|_| !self.has_changed) {
                self.has_changed = engine.may_have_changed(txn, table, key, since)?;
                self.keys.pop();
            }
        }
        self.keys.clear();
        self.locked = 0;
        Ok(true)
    }

    /// Reads the next keys as they were at the search's snapshot. Returns false if no range is left.
    fn find_rows<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &mut Txn,
        since: &Snapshot,
    ) -> Attempt<bool> {
        let (table, Some(range)) = (&self.table, self.ranges.front()) else {
            return Ok(false);
        };
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            none => {
                let spec = RangeSpec {
                    low: match range.low.is_empty() {
                        true => Bound::Unbounded,
                        false => Bound::Included(range.low.clone()),
                    },
                    high: range.high.clone().map_or(Bound::Unbounded, Bound::Excluded),
                    reverse: range.reverse,
                    limit: None,
                };
                let present = txn.return_to(since);
                let opened = engine.open_range(txn, range.tree(table), spec);
                txn.advance_to(&present);
                none.insert(opened?)
            }
        };
        let Some(block) = cursor.next_block(engine)? else {
            let is_hit = std::mem::take(&mut self.is_unique_hit);
            self.gaps
                .extend(self.ranges.pop_front().filter(|_| !is_hit));
            self.cursor = None;
            return Ok(true);
        };
        if block.len() == 1 {
            self.is_unique_hit = range.has_only(table, &block.rows()?[0])?;
        }
        self.keys = match &range.index {
            None => block.keys(table)?,
            Some(index) => (block.rows()?.iter())
                .map(|entry| index.row_key(table, |at| entry.value(at)))
                .collect::<Attempt<_>>()?,
        };
        Ok(true)
    }

    /// After the rows: waits for uncommitted inserts into the ranges, unless the policy is to skip. If it `keeps_out` new
    /// keys, later inserts wait for this transaction.
    pub fn lock_gaps<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &mut Txn,
        keeps_out: bool,
    ) -> Attempt<()> {
        let table = &self.table;
        let mode = match (keeps_out, self.waiting) {
            _ if self.gaps.is_empty() || txn.has_drafted_exclusively(table) => return Ok(()),
            (false, LockWaitPolicy::Skip) => return Ok(()),
            (false, _) => LockMode::AwaitWriter,
            (true, LockWaitPolicy::Skip) => LockMode::ForShare,
            (true, _) => LockMode::Share,
        };
        let range_of = |gap: &SearchedRange| KeyRange {
            tree: gap.tree(table).id,
            low: gap.low.clone(),
            high: gap.high.clone().unwrap_or_default(),
        };
        let is_listed = !keeps_out || txn.locks.gaps + self.gaps.len() <= GAPS_MAX;
        let ranges = is_listed.then(|| self.gaps.iter().map(range_of).collect());
        let lock = RangeLock::new(txn.id(), table.id, mode, ranges);
        let name = || LockName {
            table: table.name.clone(),
            key: "range".to_owned(),
        };
        txn.locks.offer(&lock, std::iter::empty());
        let wanted = (LockMode::RowShare, lock.spec);
        let taken = engine.lock_in(txn, table, wanted, self.waiting, &name)?;
        if keeps_out && taken == Acquisition::Acquired {
            txn.locks.gaps += self.gaps.len();
        }
        Ok(())
    }

    /// After the gaps: sets [`RangeLocker::has_changed`] if a range has other keys than at the search.
    pub fn compare_gaps<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        since: &Snapshot,
    ) -> Attempt<()> {
        let table = &self.table;
        if self.gaps.is_empty()
            || txn.has_drafted(table)
            || engine.is_table_unchanged(txn, table, since.at())
        {
            return Ok(());
        }
        engine.locked_at(txn, table)?;
        while let Some(gap) = self.gaps.last_mut().filter(|_| !self.has_changed) {
            if let Some(index) = &gap.index
                && engine.matching_index(txn, table, index)?.tree.id != index.tree.id
            {
                return Err(table.unknown_index(index.name(), txn.snapshot(), "was rebuilt"));
            }
            let mut range = ReadRange {
                table: gap.tree(table).clone(),
                low: Some(gap.low.clone()),
                high: gap.high.clone(),
            };
            let found = engine.find_difference(&mut range, &since.0, &txn.point);
            gap.low = range.low.unwrap_or_default();
            self.has_changed = found?.is_some();
            self.gaps.pop();
        }
        Ok(())
    }
}

impl<V: Volume> Engine<V> {
    /// Shortens the ranges of one tree to what a search has read when it `stopped` at a row of the table.
    pub fn stop_ranges_at(
        &self,
        txn: &Txn,
        table: &Table,
        ranges: &mut Vec<SearchedRange>,
        stopped: &RowView,
    ) -> Attempt<()> {
        let (key, unique) = match ranges.first().and_then(|range| range.index.as_ref()) {
            None => row_key(table, stopped).map(|key| (key.clone(), Some(key)))?,
            Some(index) => match self.entry_of(txn, table, index, stopped)? {
                Some(entry) => {
                    let unique = entry.unique_prefix().map(KeyBuf::from_slice);
                    (entry.key, unique)
                }
                None => return Ok(()),
            },
        };
        // The range of one unique value stays as it is, so that it is recognized as such.
        let is_value = |range: &SearchedRange| {
            unique.as_ref() == Some(&range.low) && range.high == prefix_end(&range.low)
        };
        ranges.retain_mut(|range| is_value(range) || range.stop_at(&key));
        Ok(())
    }
}
