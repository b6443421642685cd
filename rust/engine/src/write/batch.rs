//! Batch writes. All rows are locked and validated before the first is buffered, so a call that
//! fails or stops changes nothing. It keeps the locks that it took, like a rollback to a savepoint.
//!
//! A batch checks the table once, and descends the tree once per leaf instead of once per row. Keys are locked in
//! ascending order, so two batches wait for each other instead of deadlocking. A retry after a `Stop` does not repeat
//! finished locks and lookups.
//!
//! Unique indexes are checked against the state after the whole batch, so rows may swap values. Only a row that
//! collided when it was added is checked again. That suffices: if two rows end with the same value, the one that got it
//! last has collided.
//!
//! ```text
//!   stored: (1, a) (2, b)      batch: (1, b) (2, a)
//!   (1, b) collides with row 2 and is remembered; (2, a) collides with nothing
//!   final check: only row 1 has b, so the batch succeeds
//! ```

use std::sync::Arc;

use aurora_page::{
    KeyBuf, LeafRef, Lsn, PageError, PageId, Value, ValueRef, decode_row, encode_key_from,
    encode_row, encode_row_from, read_row,
};
use aurora_proto::Volume;
use aurora_scan::infinity::is_infinite;
use smallvec::SmallVec;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::index::buffered::UniqueCollisions;
use crate::lock_wait::TxnId;
use crate::locks::{LockMode, LockWaitPolicy};
use crate::read::row_values;
use crate::schema::table::Table;
use crate::storage::btree::descend_choosing;
use crate::storage::overflow::{spill, var_bytes};
use crate::storage::row::RowView;
use crate::txn::{EntryWrites, Row, Txn, Write, check_limits};
use crate::write::constraint_locks::WantedLocks;

/// The most pages that a batch keeps pinned, so that its commit need not fetch them again.
const PINS_FOR_COMMIT_MAX: usize = 2048;

/// After a cache miss, a batch prefetches the leaves of this many rows.
const ROWS_AHEAD: usize = 64;

/// Rows of one table that are to be written together. Made by [`Engine::new_rows`].
pub struct NewRows {
    table: Arc<Table>,
    rows: Vec<NewRow>,
    bytes: u64,
    limits: (u64, u64),
    page_bytes: usize,
    /// The highest auto-increment value among the rows.
    auto_value: Option<i64>,
    /// Whether a row has an infinite date or timestamp. The caller of [`NewRows::push_encoded`] must set it.
    pub has_infinity: bool,
    progress: Progress,
}

struct NewRow {
    key: KeyBuf,
    row: Row,
}

/// The progress of a batch write across retries. The transaction's locks keep the lookups valid.
#[derive(Default)]
struct Progress {
    txn: Option<TxnId>,
    /// The row positions, stably sorted by key.
    order: Vec<u32>,
    /// The first row that repeats the key of an earlier one.
    first_duplicate: Option<u32>,
    /// For each row, whether no later one has its key.
    is_last: Vec<bool>,
    /// Whether the insert lock for the rows is held.
    has_insert_lock: bool,
    /// The length of the prefix of `order` that is locked.
    locked: usize,
    /// The number of rows whose locks on unique values and parent rows are held, or are queued in `wanted_locks`.
    rows_with_locks: usize,
    wanted_locks: Vec<WantedLocks>,
    /// For each entry of `order` looked up so far, whether a row with its key exists.
    stored: Vec<bool>,
    /// The length of the prefix of `order` whose leaves were prefetched.
    prefetched: usize,
    /// Whether an attempt to buffer the rows was interrupted, as by a cache miss on an index or parent page. If so, the
    /// retry fetches all such pages first.
    is_cold: bool,
    /// The number of rows whose index and parent pages have been fetched.
    fetched: usize,
    /// The position of the row that was checked last.
    checked: usize,
    /// For the journal of an upsert: the row that each of the first ones replaces.
    replaced: Vec<Option<Vec<u8>>>,
    /// The ascending positions of the rows that took a unique value before another row had given it up.
    collided: Vec<usize>,
}

impl NewRows {
    /// How many rows there are.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether the batch has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The position of the row that caused `error`, with which this batch has just failed. `None` if no single row did.
    pub fn refused(&self, error: &EngineError) -> Option<usize> {
        error.is_caused_by_row().then_some(self.progress.checked)
    }

    /// Adds the offending row's position and key to `error`. A duplicate primary key error already names the key.
    pub fn with_row(&self, error: EngineError) -> EngineError {
        let Some(position) = self.refused(&error) else {
            return error;
        };
        let source = match error {
            EngineError::DuplicateKey { index: None, .. } => error,
            error => EngineError::RowViolation {
                key: self.table.show_key(&self.rows[position].key),
                source: Box::new(error),
            },
        };
        EngineError::LoadRow {
            row: position as u64,
            source: Box::new(source),
        }
    }

    /// Adds a row; its values are checked.
    ///
    /// # Errors
    /// Fails for an invalid value, for a key or row that is too long, or if the batch exceeds its limits.
    pub fn push(&mut self, values: Vec<Value>) -> Result<(), EngineError> {
        let values: SmallVec<[ValueRef<'_>; 16]> = values.iter().map(Value::as_ref).collect();
        self.push_values(&values)
    }

    /// Adds a row of borrowed values, which are checked.
    ///
    /// # Errors
    /// As [`NewRows::push`].
    pub fn push_values(&mut self, values: &[ValueRef<'_>]) -> Result<(), EngineError> {
        if self.table.generated.is_empty() {
            return self.push_complete(values);
        }
        let mut row: Vec<Value> = values.iter().map(|value| (*value).to_owned()).collect();
        self.table.generate(&mut row)?;
        self.push_complete(&Vec::from_iter(row.iter().map(Value::as_ref)))
    }

    fn push_complete(&mut self, values: &[ValueRef<'_>]) -> Result<(), EngineError> {
        let table = &self.table;
        super::check_whole_row(table, values.iter().copied())?;
        self.has_infinity |= values.iter().copied().any(is_infinite);
        let bytes: usize = values
            .iter()
            .filter_map(|value| var_bytes(*value))
            .map(<[u8]>::len)
            .sum();
        if let Some(ValueRef::Int(auto_value)) =
            table.auto.and_then(|auto| values.get(usize::from(auto)))
        {
            self.auto_value = self.auto_value.max(Some(*auto_value));
        }
        let key =
            encode_key_from(&table.schema, values).map_err(|source| table.key_error(source))?;
        let row = if bytes <= aurora_page::row_heap_max(self.page_bytes) {
            Row::Inline(encode_row_from(&table.schema, values.iter().copied()))
        } else {
            self.overflowing_row(&key, values)?
        };
        self.add(key, row)
    }

    /// Prepares a row that needs overflow pages.
    fn overflowing_row(&self, key: &KeyBuf, values: &[ValueRef<'_>]) -> Result<Row, EngineError> {
        let table = &self.table;
        let values: Vec<Value> = values.iter().map(|value| (*value).to_owned()).collect();
        let spill = spill(table, key, &values, self.page_bytes)?;
        Ok(Row::Overflowing { values, spill })
    }

    /// Adds a row that is encoded and checked already, with its key.
    ///
    /// # Errors
    /// As [`NewRows::push`].
    pub fn push_encoded(&mut self, key: KeyBuf, row: Vec<u8>) -> Result<(), EngineError> {
        let is_long = row.len() > aurora_page::row_heap_max(self.page_bytes);
        if is_long || self.table.filled_columns().next().is_some() {
            // Decode the row, because it may need overflow pages, or has auto-increment or generated columns.
            let page = self.table.root;
            let table = self.table.clone();
            let values: Vec<ValueRef<'_>> = read_row(&table.schema, &row)
                .collect::<Result<_, _>>()
                .map_err(|source| EngineError::Page(PageError::Row { page, source }))?;
            return self.push_values(&values);
        }
        self.add(key, Row::Inline(row))
    }

    fn add(&mut self, key: KeyBuf, row: Row) -> Result<(), EngineError> {
        self.bytes += (key.len() + row.weight()) as u64;
        self.check_size(self.rows.len() as u64 + 1, self.bytes)?;
        self.rows.push(NewRow { key, row });
        self.progress.txn = None;
        Ok(())
    }

    /// Checks that `count` rows of `bytes` in total fit in one batch.
    ///
    /// # Errors
    /// [`EngineError::TransactionTooLarge`].
    pub fn check_size(&self, count: u64, bytes: u64) -> Result<(), EngineError> {
        check_limits(bytes, count, self.limits)
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes as usize
    }

    /// Removes the rows, and returns their values.
    pub(super) fn take_values(
        &mut self,
    ) -> impl Iterator<Item = Result<Vec<Value>, EngineError>> + use<> {
        let (table, page) = (self.table.clone(), self.table.root);
        self.take().into_iter().map(move |new| match new.row {
            Row::Overflowing { values, .. } => Ok(values),
            Row::Inline(bytes) => decode_row(&table.schema, &bytes)
                .map_err(|source| EngineError::Page(PageError::Row { page, source })),
        })
    }

    fn take(&mut self) -> Vec<NewRow> {
        (self.bytes, self.auto_value, self.progress) = (0, None, Progress::default());
        std::mem::take(&mut self.rows)
    }

    /// Sorts the rows and resets the progress, unless `txn` is retrying after a `Stop`.
    fn begin(&mut self, txn: TxnId) {
        if self.progress.txn == Some(txn) {
            return;
        }
        let mut order: Vec<u32> = (0..self.rows.len() as u32).collect();
        if !self.rows.is_sorted_by(|a, b| a.key <= b.key) {
            order.sort_by(|a, b| self.key(*a).cmp(self.key(*b)));
        }
        let mut first_duplicate = None;
        let mut is_last = vec![true; order.len()];
        for pair in order.windows(2) {
            if self.key(pair[0]) == self.key(pair[1]) {
                first_duplicate = first_duplicate.into_iter().chain([pair[1]]).min();
                is_last[pair[0] as usize] = false;
            }
        }
        self.progress = Progress {
            txn: Some(txn),
            first_duplicate,
            is_last,
            order,
            ..Progress::default()
        };
    }

    /// Adds the rows to the journal, once they cannot fail any more. A consumer checks unique keys after each step, so an
    /// upserted row that has collided is deleted in its place, and inserted after all others.
    fn record(&self, txn: &mut Txn, table: &Arc<Table>) {
        let replaced = &self.progress.replaced;
        let late = match replaced.is_empty() {
            true => &[][..],
            false => &self.progress.collided[..],
        };
        for (position, NewRow { key, row }) in self.rows.iter().enumerate() {
            let before = replaced.get(position).and_then(Option::as_deref);
            let after = (late.binary_search(&position).is_err()).then(|| row.image(table));
            if self.progress.is_last[position] && (before.is_some() || after.is_some()) {
                (txn.writes).record_row(table, key, (before, after.as_deref()));
            }
        }
        for NewRow { key, row } in late.iter().map(|position| &self.rows[*position]) {
            (txn.writes).record_row(table, key, (None, Some(&row.image(table)[..])));
        }
    }

    fn key(&self, position: u32) -> &KeyBuf {
        &self.rows[position as usize].key
    }
}

impl<V: Volume> Engine<V> {
    /// Creates an empty batch for `table`.
    pub fn new_rows(&self, table: &Arc<Table>) -> NewRows {
        NewRows {
            table: table.clone(),
            rows: Vec::new(),
            bytes: 0,
            limits: (self.config.tx_bytes_max, self.config.tx_records_max),
            page_bytes: self.geometry.page_bytes,
            auto_value: None,
            has_infinity: false,
            progress: Progress::default(),
        }
    }

    /// Advances the table's auto-increment counter past the values in the batch.
    pub fn advance_counter_past_batch(&self, rows: &NewRows, now_us: i64) -> Attempt<()> {
        match rows.auto_value {
            Some(auto_value) => self.advance_counter_past(rows.table.id, auto_value, now_us),
            None => Ok(()),
        }
    }

    /// Inserts rows whose keys must be new and distinct. On success, `rows` is left empty. After an error or a `Stop`,
    /// `rows` and the transaction are unchanged, except for its locks.
    pub fn insert_many(&self, txn: &mut Txn, rows: &mut NewRows) -> Attempt<()> {
        let table = self.prepare(txn, &rows.table, "insert_many")?;
        rows.begin(txn.id());
        if let Some(position) = rows.progress.first_duplicate {
            return Err(self.duplicate_row(txn, rows, position).into());
        }
        let mode = txn.insert_mode(rows.len());
        self.lock_and_look_up(txn, &table, rows, mode)?;
        let mut new = vec![true; rows.len()];
        let mut duplicates = Vec::new();
        for (position, stored) in rows.progress.order.iter().zip(&rows.progress.stored) {
            match txn.writes.get(&table, rows.key(*position))?.as_deref() {
                // The transaction has deleted the stored row, so the insert replaces it.
                Some(Write::Delete) => new[*position as usize] = false,
                None if !stored => {}
                _ => duplicates.push(*position),
            }
        }
        if let Some(position) = duplicates.into_iter().min() {
            return Err(self.duplicate_row(txn, rows, position).into());
        }
        let replaced = (0..).zip(&new).filter(|(_, is_new)| !**is_new);
        let replaced = Vec::from_iter(replaced.map(|(position, _)| rows.key(position).clone()));
        self.put_many(txn, &table, rows, &new)?;
        for key in replaced {
            txn.note_replaced_row(&table, &key);
        }
        Ok(())
    }

    /// Inserts or replaces rows. If a key repeats, its last row wins. On success, `rows` is left empty. After an error
    /// or a `Stop`, `rows` and the transaction are unchanged, except for its locks.
    pub fn upsert_many(&self, txn: &mut Txn, rows: &mut NewRows) -> Attempt<()> {
        let table = self.prepare(txn, &rows.table, "upsert_many")?;
        rows.begin(txn.id());
        self.lock_and_look_up(txn, &table, rows, LockMode::Exclusive)?;
        if self.is_referred_by_index(txn, &table)? {
            return self.upsert_each(txn, &table, rows);
        }
        let mut new = vec![true; rows.len()];
        for (position, stored) in rows.progress.order.iter().zip(&rows.progress.stored) {
            new[*position as usize] = match txn.writes.get(&table, rows.key(*position))?.as_deref()
            {
                Some(write) => matches!(write, Write::Put { new: true, .. }),
                None => !stored,
            };
        }
        if !rows.is_empty() && self.needs_step(txn, &table.name)? {
            let done = rows.progress.replaced.len();
            for (NewRow { key, .. }, is_new) in rows.rows.iter().zip(&new).skip(done) {
                let old = self.locked_values(txn, &table, key, *is_new)?;
                (rows.progress.replaced).push(old.map(|old| encode_row(&table.schema, &old)));
            }
        }
        let put = self.put_many(txn, &table, rows, &new);
        if matches!(put, Err(Stop::Failed(_))) {
            rows.progress.replaced.clear();
        }
        put
    }

    /// Upserts one row after the other, because each can set off the actions of foreign keys.
    fn upsert_each(&self, txn: &mut Txn, table: &Arc<Table>, rows: &mut NewRows) -> Attempt<()> {
        self.atomically(txn, |txn| {
            let last = rows
                .rows
                .iter()
                .enumerate()
                .filter(|(position, _)| rows.progress.is_last[*position]);
            for (position, NewRow { row, .. }) in last {
                rows.progress.checked = position;
                self.upsert(txn, table, row_values(table, row)?)?;
            }
            Ok(())
        })?;
        rows.take();
        Ok(())
    }

    /// Locks every key, and then looks up which rows exist. The locks keep those results valid.
    fn lock_and_look_up(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        rows: &mut NewRows,
        mode: LockMode,
    ) -> Attempt<()> {
        if rows.len() > ROWS_AHEAD {
            txn.spares.get_or_insert_default();
        }
        if !rows.progress.has_insert_lock {
            self.lock_new_rows(txn, table, rows, mode)?;
            rows.progress.has_insert_lock = true;
        }
        while rows.progress.locked < rows.len() {
            let keys = rows.progress.order[rows.progress.locked..].iter();
            let keys = keys.map(|position| &rows.rows[*position as usize].key);
            rows.progress.locked += self.lock_uncontended(txn, table, keys, mode);
            // The next key needs the slow path, which may wait.
            if let Some(position) = rows.progress.order.get(rows.progress.locked) {
                self.lock_as(
                    txn,
                    table,
                    rows.key(*position),
                    (mode, LockWaitPolicy::Wait),
                )?;
                rows.progress.locked += 1;
            }
        }
        // A bulk load after this LSN invalidates the lookups below, so the commit must detect it.
        let since = txn.snapshot();
        txn.writes.since.get_or_insert(since);
        // Pin at most a quarter of the free memory. The commit must copy these pages, and checks its memory use only
        // after a cache miss.
        let pins_max = || {
            PINS_FOR_COMMIT_MAX.min((self.config.free_memory)() / (4 * self.geometry.page_bytes))
        };
        while rows.progress.stored.len() < rows.progress.order.len() {
            let found = self.look_up_leaf(txn, table, rows);
            if let Err(stop) = &found
                && txn.pins.count() < pins_max()
            {
                self.pin_missing_page(txn, stop);
            }
            if let Err(Stop::NeedPage { page, .. }) = found {
                self.prefetch_leaves(txn, table, rows, page);
            }
            let leaf = found?;
            // Pin this leaf for the commit too. If it was prefetched, it caused no cache miss and so was not pinned
            // above.
            if rows.len() > ROWS_AHEAD && (1..pins_max()).contains(&txn.pins.count()) {
                txn.pins.of(&self.pool).add(leaf);
            }
        }
        txn.freeze_snapshot();
        if !rows.progress.is_cold {
            return Ok(());
        }
        let fetched = self.fetch_index_pages(txn, table, rows);
        fetched.inspect_err(|stop| self.pin_missing_page(txn, stop))
    }

    /// The batch form of [`Engine::lock_new_row`].
    fn lock_new_rows(
        &self,
        txn: &mut Txn,
        table: &Table,
        rows: &NewRows,
        mode: LockMode,
    ) -> Attempt<()> {
        if rows.is_empty() || self.may_add_any_key(txn, table, rows.len())? {
            return Ok(());
        }
        let mut keys = Vec::with_capacity(rows.len() * (1 + table.indexes.len()));
        for NewRow { key, row } in &rows.rows {
            let values = match table.indexes.is_empty() {
                true => Vec::new(),
                false => row_values(table, row)?,
            };
            self.list_keys(table, key, &values, &mut keys)?;
        }
        let in_order = rows.progress.order.iter().map(|at| rows.key(*at));
        self.take_insert_lock(txn, table, keys, (in_order, mode))
    }

    fn prefetch_leaves(&self, txn: &Txn, table: &Table, rows: &mut NewRows, missed: PageId) {
        let done = rows.progress.stored.len();
        if rows.progress.prefetched > done + ROWS_AHEAD / 2 {
            return;
        }
        let next = done.max(rows.progress.prefetched)..rows.len().min(done + ROWS_AHEAD);
        rows.progress.prefetched = next.end;
        let positions = rows.progress.order[next].iter();
        let keys: Vec<KeyBuf> = positions
            .map(|position| rows.key(*position).clone())
            .collect();
        self.prefetch_rows(&txn.point, table, &keys, missed);
    }

    /// The batch form of [`Engine::locked_row`]: looks up all next keys that fall in one leaf. Returns that leaf.
    fn look_up_leaf(&self, txn: &Txn, table: &Arc<Table>, rows: &mut NewRows) -> Attempt<PageId> {
        let Progress { order, stored, .. } = &mut rows.progress;
        let key = |position: u32| &rows.rows[position as usize].key;
        let at = self.locked_at(txn, table)?;
        let (view, mut newest) = (self.view(at), Lsn::NONE);
        let first = key(order[stored.len()]);
        let choose = |inner: &aurora_page::InnerRef<'_>| inner.child_for(first).0;
        let (page, fences) = descend_choosing(&view, table, choose, &mut newest)?;
        let is_changed = newest > txn.snapshot();
        if !is_changed {
            txn.point.note(newest);
        }
        let leaf = LeafRef::new(&page)?;
        for position in &order[stored.len()..] {
            let key = key(*position);
            if fences.upper.as_ref().is_some_and(|upper| key >= upper) {
                break;
            }
            stored.push(if is_changed {
                self.locked_row(txn, table, key)?.is_some()
            } else {
                leaf.search(key).is_ok()
            });
        }
        Ok(page.id())
    }

    /// A dry run that fetches the index and parent pages of the rows. It buffers nothing, so a `Stop` repeats one row
    /// instead of the whole batch. Errors are ignored, because earlier rows of the batch may resolve them.
    fn fetch_index_pages(&self, txn: &Txn, table: &Arc<Table>, rows: &mut NewRows) -> Attempt<()> {
        while let Some(NewRow { key, row }) = rows.rows.get(rows.progress.fetched) {
            if !rows.progress.is_last[rows.progress.fetched] {
                rows.progress.fetched += 1;
                continue;
            }
            for index in table.exclusions() {
                match self.excluded_by(
                    txn,
                    (table, index),
                    Some(&key[..]),
                    &RowView::own(row_values(table, row)?),
                ) {
                    Ok(_) | Err(Stop::Failed(_)) => {}
                    Err(stop) => return Err(stop),
                }
            }
            let row = row.clone();
            let write = Write::Put { row, new: false };
            // Tolerate duplicates, so that the remaining indexes are still read.
            let mut collisions = UniqueCollisions::new();
            match self.derive_entry_writes_with(
                txn,
                table,
                key,
                &write,
                true,
                Some(&mut collisions),
            ) {
                Ok(_) | Err(Stop::Failed(_)) => rows.progress.fetched += 1,
                Err(stop) => return Err(stop),
            }
        }
        Ok(())
    }

    /// Buffers the rows and their index entries. An error or a `Stop` undoes all of them.
    #[inline(never)]
    fn put_many(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        rows: &mut NewRows,
        new: &[bool],
    ) -> Attempt<()> {
        self.spill_if_full(txn)?;
        let limits = self.limits_of(txn);
        let needs_steps = !rows.is_empty() && self.needs_step(txn, &table.name)?;
        txn.writes.has_infinity |= rows.has_infinity;
        let bytes = txn.writes.memory_bytes_after(rows.bytes, rows.len());
        // Fast path: without indexes or constraints, a batch that is sure to fit in memory cannot fail and needs no undo.
        if !table.has_indexes_or_constraints()
            && !self.must_spill(bytes)
            && check_limits(bytes, (txn.changes() + rows.len()) as u64, limits).is_ok()
        {
            if needs_steps {
                rows.record(txn, table);
            }
            let unique = rows.progress.first_duplicate.is_none();
            let mut writes = rows.take().into_iter().zip(new).map(|(row, new)| {
                let (key, row, new) = (row.key, row.row, *new);
                (key, Write::Put { row, new })
            });
            if unique {
                txn.writes.put_rows(table, writes)?;
            } else {
                writes.try_for_each(|(key, write)| txn.writes.put(table, key, write, limits))?;
            }
            return Ok(());
        }
        self.lock_constraints(txn, table, rows)?;
        let mark = txn.writes.begin_undo();
        let done = self.put_checked(txn, table, rows, new);
        let undone = done.is_err().then(|| txn.writes.undo_to(mark));
        txn.writes.end_undo(mark);
        // If the undo has failed, close the transaction, so that it cannot commit a part of the batch.
        undone.transpose().inspect_err(|_| txn.close())?;
        if done.is_err() || txn.pins.count() > PINS_FOR_COMMIT_MAX {
            self.update_step_pins(txn, &done);
        }
        if done.is_ok() && needs_steps {
            rows.record(txn, table);
        }
        match done {
            Ok(()) => drop(rows.take()),
            Err(stop) => {
                rows.progress.is_cold = !matches!(stop, Stop::Failed(_));
                return Err(stop);
            }
        }
        Ok(())
    }

    /// Locks the unique values and the foreign key parents of all rows, requesting the locks in batches. A retry
    /// resumes where it stopped.
    fn lock_constraints(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        rows: &mut NewRows,
    ) -> Attempt<()> {
        const ROWS_AT_ONCE: usize = 4096;
        let has_keys =
            !table.references.is_empty() || table.indexes.iter().any(|index| index.def.unique);
        if !(has_keys || table.has_exclusions) || !txn.waits_for_constraints() {
            return Ok(());
        }
        let (mode, progress) = (txn.insert_mode(rows.len()), &mut rows.progress);
        while let Some(NewRow { row, .. }) = rows.rows.get(progress.rows_with_locks) {
            if progress.rows_with_locks.is_multiple_of(ROWS_AT_ONCE) {
                self.take_wanted_locks(txn, &mut progress.wanted_locks)?;
            }
            let row = RowView::own(row_values(table, row)?);
            if table.has_exclusions {
                self.lock_claims(txn, table, &row)?;
            }
            match self.want_constraint_locks(txn, table, (&row, mode), &mut progress.wanted_locks) {
                // Ignore a failure here. It recurs when the row is buffered, so errors are reported in row order.
                Ok(()) | Err(Stop::Failed(_)) => progress.rows_with_locks += 1,
                Err(stop) => return Err(stop),
            }
        }
        self.take_wanted_locks(txn, &mut progress.wanted_locks)
    }

    /// Buffers the rows and checks their constraints.
    fn put_checked(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        rows: &mut NewRows,
        new: &[bool],
    ) -> Attempt<()> {
        let (mut collisions, mut collision_rows) = (UniqueCollisions::new(), Vec::new());
        for (position, (row, new)) in rows.rows.iter().zip(new).enumerate() {
            // A row that a later row of the batch replaces is skipped unchecked.
            if !rows.progress.is_last[position] {
                continue;
            }
            let write = Write::Put {
                row: row.row.clone(),
                new: *new,
            };
            rows.progress.checked = position;
            self.put_one(txn, table, &row.key, write, &mut collisions)?;
            collision_rows.resize(collisions.len(), position);
        }
        for ((index, entry), &position) in collisions.iter().zip(&collision_rows) {
            rows.progress.checked = position;
            self.await_duplicates(txn, table, index, entry)?;
            self.recheck_collisions(txn, table, index, entry)?;
        }
        collision_rows.dedup();
        rows.progress.collided = collision_rows;
        self.check_all_parents(txn, table, rows)
    }

    /// Checks the batch's foreign keys. Runs after all rows are buffered, because they may reference each other.
    fn check_all_parents(&self, txn: &Txn, table: &Arc<Table>, rows: &mut NewRows) -> Attempt<()> {
        if table.references.is_empty() {
            return Ok(());
        }
        for (position, NewRow { key, .. }) in rows.rows.iter().enumerate() {
            if !rows.progress.is_last[position] {
                continue;
            }
            rows.progress.checked = position;
            if let Some(row) = self.current(txn, table, key)? {
                self.check_parents(txn, table, key, None, &row)?;
            }
        }
        Ok(())
    }

    fn put_one(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &KeyBuf,
        write: Write,
        collisions: &mut UniqueCollisions,
    ) -> Attempt<()> {
        self.spill_if_full(txn)?;
        let limits = self.limits_of(txn);
        let entries = if table.has_indexes_or_constraints() {
            self.derive_entry_writes_with(txn, table, key, &write, false, Some(collisions))?
        } else {
            EntryWrites::default()
        };
        if table.has_exclusions {
            self.check_exclusions(txn, table, key, &write)?;
        }
        txn.writes
            .check_change_fits(table, key, &write, &entries, limits)?;
        txn.writes.put(table, key.clone(), write, limits)?;
        self.put_entries(txn, entries)
    }

    fn duplicate_row(&self, txn: &Txn, rows: &mut NewRows, position: u32) -> EngineError {
        rows.progress.checked = position as usize;
        super::duplicate(txn, &rows.table, rows.key(position))
    }
}
