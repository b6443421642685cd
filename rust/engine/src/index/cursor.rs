//! Reads through an index: its entries in order, and the rows that they point to.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{KeyBuf, LeafRef, Lsn, ObjectId, Page};
use aurora_proto::Volume;
use rustc_hash::FxHashSet;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::index::intersection::RowSet;
use crate::read::cursor::{Block, Cursor, RangeSpec};
use crate::read::merged;
use crate::schema::definition::IndexState;
use crate::schema::index::Index;
use crate::schema::table::{Table, schema_changed};
use crate::storage::row::RowView;
use crate::txn::{TableChanges, Txn};

/// The cursor looks up rows in batches, called rounds. This is the maximum size of a round.
const ROUND: usize = 64;

/// A cursor over a range of an index. It sees the transaction's changes as of when it was opened. A row is skipped if
/// the transaction has changed its index key since.
pub struct IndexCursor {
    table: Arc<Table>,
    index: Arc<Index>,
    entries: Cursor,
    /// Entries whose rows have not been looked up yet.
    pending: Pending,
    /// The primary keys to look up in the current round.
    round: Vec<KeyBuf>,
    /// The index entry for each key in `round`.
    sources: Vec<RowView>,
    /// The size limit of the next round.
    round_rows: usize,
    /// Rows of the round that were found before a `Stop`.
    found: Vec<Option<RowView>>,
    left: usize,
    /// Whether the transaction had writes when the cursor was opened. Their entries may have been rolled back since.
    had_writes_at_open: bool,
    /// The keys of changed rows that were already returned. Such a row may revert to its stored entry further along the
    /// range, and must not be returned twice.
    returned_keys: FxHashSet<KeyBuf>,
    /// A copy of the transaction's buffered changes to the table, taken when `returned_keys` became too large to grow
    /// further. From then on, a row is returned only at the entry that it had at that moment.
    baseline: Option<Box<TableChanges>>,
    /// If set, only rows in this set are looked up, because the caller's filter would discard all others anyway.
    row_filter: Option<Arc<RowSet>>,
}

enum Pending {
    Leaf {
        page: Arc<Page>,
        ranks: std::ops::Range<usize>,
    },
    Rows(VecDeque<RowView>),
}

impl<V: Volume> Engine<V> {
    /// Looks up an index by name at the transaction's snapshot.
    pub fn index_at(&self, txn: &Txn, table: &Arc<Table>, name: &str) -> Attempt<Arc<Index>> {
        let named = self.peek_table(txn, &table.name)?;
        if let Some(other) = named.as_ref().filter(|other| other.id != table.id)
            && txn.is_writable()
        {
            // The table has a new id, so it was truncated or recreated.
            return Err(schema_changed(table, other.since).into());
        }
        let seen = named.filter(|seen| seen.id == table.id);
        let found = seen.as_ref().and_then(|seen| seen.index(name));
        match (found, &seen) {
            (Some(index), Some(seen)) if seen.since == table.since => Ok(index.clone()),
            // The column positions may differ between the two definitions, so resolve the index again.
            (Some(index), _) => Ok(Arc::new(Index::resolve(table, &index.def)?)),
            (None, _) => Err(table.unknown_index(name, txn.snapshot(), "does not exist")),
        }
    }

    /// Looks up `known` at the transaction's snapshot. Fails if the index of that name has a different definition.
    pub fn matching_index(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        known: &Index,
    ) -> Attempt<Arc<Index>> {
        let found = self.index_at(txn, table, known.name())?;
        let is_same_filter = found.def.filter == known.def.filter;
        if (&found.def.parts, found.def.unique) == (&known.def.parts, known.def.unique)
            && is_same_filter
        {
            return Ok(found);
        }
        let got = "has a different definition";
        Err(table.unknown_index(known.name(), txn.snapshot(), got))
    }

    /// Opens a range of an index. Bounds are encoded values of the index's first columns.
    pub fn index_range(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        index: &Arc<Index>,
        spec: RangeSpec,
    ) -> Attempt<IndexCursor> {
        txn.freeze_snapshot();
        self.open_index_range(txn, table, index, spec)
    }

    /// As [`Engine::index_range`], but the transaction's snapshot may still advance afterwards.
    pub(crate) fn open_index_range(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        index: &Arc<Index>,
        spec: RangeSpec,
    ) -> Attempt<IndexCursor> {
        if !index.is_ordered() {
            let got = "has no ranges to read; search it with SQL";
            return Err(table.unknown_index(index.name(), txn.snapshot(), got));
        }
        self.check_readable(txn, table, index)?;
        let left = spec.limit.unwrap_or(usize::MAX);
        let spec = RangeSpec {
            // Skipped rows do not count toward the limit, so it cannot be applied to the entries.
            limit: if left == 0 { Some(0) } else { None },
            ..spec
        };
        let mut entries = self.open_range(txn, &index.tree, spec)?;
        entries.expect(left);
        Ok(IndexCursor {
            table: table.clone(),
            index: index.clone(),
            entries,
            pending: Pending::Rows(VecDeque::new()),
            had_writes_at_open: !txn.writes.is_empty(),
            returned_keys: FxHashSet::default(),
            baseline: None,
            row_filter: None,
            round: Vec::new(),
            sources: Vec::new(),
            round_rows: ROUND,
            found: Vec::new(),
            left,
        })
    }

    /// Opens a range of an index for a reader who needs only its entries. They are rows of [`Index::tree`].
    ///
    /// Gives `None` if the transaction has changed the table: its entries must then be checked against its rows.
    pub fn index_entries(
        &self,
        txn: &Txn,
        table: &Table,
        index: &Index,
        spec: RangeSpec,
    ) -> Attempt<Option<Cursor>> {
        if txn.writes.table(table.id).is_some() {
            return Ok(None);
        }
        self.check_readable(txn, table, index)?;
        self.check_definition_in(txn, table)?;
        self.range(txn, &index.tree, spec).map(Some)
    }

    /// The row that has these values in a unique index. `prefix` is the encoded values of all its columns.
    pub fn index_get(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        index: &Arc<Index>,
        prefix: &KeyBuf,
    ) -> Attempt<Option<RowView>> {
        let spec = index.range_of(table, prefix)?;
        let mut cursor = self.index_range(txn, table, index, spec)?;
        Ok(cursor
            .next_rows(self, txn)?
            .and_then(|rows| rows.into_iter().next()))
    }

    /// Fails unless the index has every row that the transaction sees.
    pub fn check_readable(&self, txn: &Txn, table: &Table, index: &Index) -> Attempt<()> {
        txn.check_open("index")?;
        if index.is_outdated() {
            return Err(index.outdated_error(table, txn.snapshot()));
        }
        // The index is unusable if the transaction wrote rows before it was created or after it was dropped, because
        // those writes buffered no entries for it.
        let lacks_entries = txn.writes.misses_index_entries(table.id, index.tree.id);
        if index.is_readable(txn.snapshot()) && !lacks_entries {
            return Ok(());
        }
        if txn.is_writable() && index.is_ready() && !lacks_entries {
            // The index became ready after the snapshot, so a retry of the transaction can use it.
            return Err(schema_changed(table, index.tree.since).into());
        }
        let got = match index.is_ready() {
            true if index.is_readable(txn.snapshot()) => {
                "was created or dropped between the writes of the transaction that reads"
            }
            true => "was not ready yet",
            false => "is still being built",
        };
        Err(table.unknown_index(index.name(), txn.snapshot(), got))
    }
}

impl Txn {
    /// The indexes of a table that lack entries for the transaction's writes, because they were created after those.
    #[inline]
    pub fn incomplete_indexes<'t>(
        &'t self,
        table: &'t Table,
    ) -> impl Iterator<Item = ObjectId> + 't {
        let trees = table.indexes.iter().map(|index| index.tree.id);
        trees.filter(|tree| self.writes.misses_index_entries(table.id, *tree))
    }
}

impl Table {
    /// The same definition, but with these indexes still being built, so that writes maintain them and nothing reads them.
    pub fn with_unready_indexes(&self, trees: &[ObjectId]) -> Table {
        let mut table = self.clone();
        let indexes = table.indexes.iter_mut();
        for index in indexes.filter(|index| trees.contains(&index.tree.id)) {
            Arc::make_mut(index).def.state = IndexState::Building;
        }
        table
    }
}

impl Index {
    #[cold]
    pub(crate) fn outdated_error(&self, table: &Table, at: Lsn) -> Stop {
        let got =
            "needs a REINDEX, because it has keys for other versions of Unicode or the time zones";
        table.unknown_index(self.name(), at, got)
    }

    /// The range for a point lookup. `prefix` encodes the values of all index columns. Fails unless the index is
    /// unique.
    pub fn range_of(&self, table: &Table, prefix: &KeyBuf) -> Attempt<RangeSpec> {
        if !self.def.unique {
            return Err(EngineError::IndexNotUnique {
                table: table.name.clone(),
                index: self.name().to_owned(),
            }
            .into());
        }
        Ok(RangeSpec {
            limit: Some(1),
            ..RangeSpec::prefix(prefix.clone())
        })
    }
}

impl IndexCursor {
    /// The cursor's read point.
    pub fn at(&self) -> Lsn {
        self.entries.at()
    }

    pub(crate) fn index(&self) -> &Index {
        &self.index
    }

    /// Hints that the reader may need only `rows` rows. Rounds then start at that size and grow.
    pub fn with_expected_rows(mut self, rows: usize) -> IndexCursor {
        self.entries.expect(rows);
        self.round_rows = rows.clamp(1, ROUND);
        self
    }

    /// Lets the cursor skip rows that are not in `rows`, if the set has the same read point. A round may then be empty.
    pub fn intersect(&mut self, txn: &Txn, rows: &Arc<RowSet>) {
        if self.row_filter.is_none()
            && rows.at == self.at()
            && txn.writes.table(self.table.id).is_none()
        {
            self.row_filter = Some(rows.clone());
        }
    }

    /// The next rows as a block, as [`Cursor::next_block`] gives them; `None` at the end.
    pub fn next_block<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
    ) -> Attempt<Option<Block>> {
        let rows = self.next_rows(engine, txn)?;
        Ok(rows.map(|rows| Block::of_rows(rows, self.entries.is_reverse())))
    }

    /// The next rows; `None` at the end. The cursor keeps its position if a call must be retried, as after a cache
    /// miss.
    pub fn next_rows<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
    ) -> Attempt<Option<Vec<RowView>>> {
        while self.left > 0 {
            let has_entries = self.fill(engine)?;
            if self.round.is_empty() {
                return Ok(has_entries.then(Vec::new));
            }
            let (keys, point) = (&self.round, self.entries.point());
            let looked_up = engine.get_many_at(txn, point, &self.table, keys, &mut self.found);
            if let Err(Stop::NeedPage { page, .. }) = &looked_up {
                // The rows of a round are scattered, so prefetch all their pages at once.
                let missing = keys.get(self.found.len()..).unwrap_or_default();
                engine.prefetch_rows(point, &self.table, missing, *page);
            }
            looked_up?;
            let (mut rows, mut changed) = (Vec::with_capacity(self.found.len()), Vec::new());
            for ((row, key), entry) in self.found.iter().zip(keys).zip(&self.sources) {
                if self.returned_keys.contains(key)
                    || !self.matches_baseline(engine, txn, key, entry)?
                {
                    continue;
                }
                rows.extend(match (txn.writes.get(&self.table, key)?.as_deref(), row) {
                    // The transaction may have changed the row between a `Stop` and this retry.
                    (Some(_), _) => {
                        let row = engine.get(txn, &self.table, key)?;
                        let row = self.check(engine, txn, row, entry)?;
                        if self.had_writes_at_open && row.is_some() {
                            changed.push(key.clone());
                        }
                        row
                    }
                    // The row and the entry come from the same snapshot, so they match.
                    (None, Some(row)) if !self.had_writes_at_open => Some(row.clone()),
                    (None, row) => self.check(engine, txn, row.clone(), entry)?,
                });
            }
            // Record the returned keys last, because a cache miss above makes the retry repeat the whole round.
            if self.baseline.is_none() && !changed.is_empty() {
                self.returned_keys.extend(changed);
                if txn.is_spilled()
                    && engine
                        .must_spill((2 * size_of::<KeyBuf>() * self.returned_keys.len()) as u64)
                {
                    self.baseline = Some(Box::new(txn.writes.copy_of(self.table.id)));
                }
            }
            self.found.clear();
            self.round.clear();
            self.sources.clear();
            if !rows.is_empty() {
                self.left -= rows.len();
                return Ok(Some(rows));
            }
        }
        Ok(None)
    }

    /// Whether the row had this index entry when `baseline` was taken. True if there is no baseline.
    fn matches_baseline<V: Volume>(
        &self,
        engine: &Engine<V>,
        txn: &Txn,
        key: &KeyBuf,
        entry: &RowView,
    ) -> Attempt<bool> {
        let Some(baseline) = &self.baseline else {
            return Ok(true);
        };
        let mut row = engine.look_up_at(self.entries.point(), &self.table, key)?;
        if let Some(write) = baseline.get(key)? {
            row = merged(&self.table, row, &write)?;
        }
        Ok(self.check(engine, txn, row, entry)?.is_some())
    }

    /// Returns the row if it still matches the index entry.
    fn check<V: Volume>(
        &self,
        engine: &Engine<V>,
        txn: &Txn,
        row: Option<RowView>,
        entry: &RowView,
    ) -> Attempt<Option<RowView>> {
        let entry = self.index.tree.key_of(&entry.values()?)?;
        let has_writes = self.had_writes_at_open || !txn.writes.is_empty();
        match row {
            Some(row) => {
                let is_current = engine.has_entry(txn, (&self.table, &self.index), &row, &entry)?;
                Ok(is_current.then_some(row))
            }
            None if has_writes => Ok(None),
            None => {
                let fault = format!(
                    "entry {} of index {:?} has no row",
                    self.index.tree.show_key(&entry),
                    self.index.tree.name
                );
                let (root, at) = (self.table.root, txn.snapshot());
                Err(EngineError::inconsistent(root, at, fault))
            }
        }
    }

    /// Fills an empty round with primary keys from the next index entries. Returns false once the entries are
    /// exhausted.
    fn fill<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<bool> {
        if self.round.is_empty() {
            if self.pending.is_empty() {
                let Some(block) = self.entries.next_block(engine)? else {
                    return Ok(false);
                };
                self.pending = match block.leaf() {
                    Some((page, ranks)) => Pending::Leaf {
                        page: page.clone(),
                        ranks,
                    },
                    None => Pending::Rows(block.rows()?.into()),
                };
            }
            self.take_round()?;
        }
        Ok(true)
    }

    fn take_round(&mut self) -> Attempt<()> {
        let count = self.round_rows.min(self.left);
        self.round_rows = ROUND.min(self.round_rows * 2);
        let (table, index, reverse) = (&self.table, &self.index, self.entries.is_reverse());
        match &mut self.pending {
            Pending::Leaf { page, ranks } => {
                let leaf = LeafRef::new(page)?;
                while self.round.len() < count {
                    let next = if reverse {
                        ranks.next_back()
                    } else {
                        ranks.next()
                    };
                    let Some(rank) = next else { break };
                    let slot = leaf.slot(rank);
                    let key = index.row_key(table, |at| Ok(leaf.value(slot, at)))?;
                    if self
                        .row_filter
                        .as_ref()
                        .is_none_or(|rows| rows.admits(table, &key))
                    {
                        self.round.push(key);
                        self.sources.push(RowView::stored(page.clone(), slot));
                    }
                }
            }
            Pending::Rows(rows) => {
                while self.round.len() < count {
                    let Some(entry) = rows.pop_front() else { break };
                    self.round.push(index.row_key(table, |at| entry.value(at))?);
                    self.sources.push(entry);
                }
            }
        }
        Ok(())
    }
}

impl Pending {
    fn is_empty(&self) -> bool {
        match self {
            Pending::Leaf { ranks, .. } => ranks.is_empty(),
            Pending::Rows(rows) => rows.is_empty(),
        }
    }
}
