//! Makes the steps of a transaction's journal (`txn::journal`).
//!
//! A transaction finds out at its first change whether the cluster has slots. It holds a lock by then, so whoever
//! creates the first slot can wait for the transactions that keep no journal.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, OverflowRef, Value, encode_row};
use aurora_proto::Volume;
use aurora_scan::expr::Kind;
use aurora_scan::long_value;

use crate::changes::journal::{JOURNAL_LOCK, Order};
use crate::changes::tables::LOG_ENTRIES;
use crate::engine::Engine;
use crate::error::Attempt;
use crate::locks::LockMode;
use crate::naming::is_journaled;
use crate::schema::table::Table;
use crate::storage::overflow::OverflowReader;
use crate::txn::journal::JournalMode;
use crate::txn::{Row, Txn, Write};
use crate::write::apply;

/// A row before and after a write.
pub(super) struct Images(pub Option<Vec<u8>>, pub Option<Vec<u8>>);

impl Images {
    /// Call it once the write cannot fail any more.
    pub fn record(&self, txn: &mut Txn, table: &Arc<Table>, key: &[u8]) {
        let images = (self.0.as_deref(), self.1.as_deref());
        txn.writes.record_row(table, key, images);
    }
}

/// The long values that a write has read so far, as of one LSN. They may exceed the cache, so a retry must not start
/// over.
#[derive(Default)]
struct LongValues {
    at: Lsn,
    read: Vec<(OverflowRef, Value)>,
    reading: Option<(OverflowRef, OverflowReader)>,
}

impl Row {
    pub(super) fn image(&self, table: &Table) -> std::borrow::Cow<'_, [u8]> {
        match self {
            Row::Inline(bytes) => bytes.as_slice().into(),
            Row::Overflowing { values, .. } => encode_row(&table.schema, values).into(),
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Whether the next change of a table needs a step. If so, it makes room for that. The table must be locked.
    #[inline]
    pub(super) fn needs_step(&self, txn: &mut Txn, table: &str) -> Attempt<bool> {
        match txn.writes.journal.mode {
            JournalMode::Off | JournalMode::Net => Ok(false),
            JournalMode::Undecided | JournalMode::On => self.prepare_step(txn, table),
        }
    }

    #[inline(never)]
    fn prepare_step(&self, txn: &mut Txn, table: &str) -> Attempt<bool> {
        if !self.config.replication || txn.writes.journal.is_paused || !is_journaled(table) {
            return Ok(false);
        }
        if txn.writes.journal.mode == JournalMode::Undecided {
            // The table may be one that others do not know yet.
            if txn.has_drafts() {
                self.hold_table_as(txn, JOURNAL_LOCK, LockMode::RowShare)?;
            }
            let entries = self.table(LOG_ENTRIES, self.published())?;
            txn.writes.journal.mode = match entries.as_deref().and_then(Order::of) {
                Some(_) => JournalMode::On,
                None => JournalMode::Off,
            };
        }
        self.spill_journal_if_full(txn)?;
        Ok(txn.writes.journal.mode == JournalMode::On)
    }

    /// The images of a write that is about to be buffered, if the journal needs them.
    #[inline]
    pub(super) fn images(
        &self,
        txn: &mut Txn,
        table: &Table,
        key: &[u8],
        write: &Write,
    ) -> Attempt<Option<Images>> {
        match self.needs_step(txn, &table.name)? {
            true => self.read_images(txn, table, key, write).map(Some),
            false => Ok(None),
        }
    }

    #[inline(never)]
    fn read_images(
        &self,
        txn: &mut Txn,
        table: &Table,
        key: &[u8],
        write: &Write,
    ) -> Attempt<Images> {
        let is_new = matches!(write, Write::Put { new: true, .. });
        let values = self.locked_values(txn, table, key, is_new)?;
        let before = (values.as_ref()).map(|values| encode_row(&table.schema, values));
        let after = match write {
            Write::Put { row, .. } => Some(row.image(table).into_owned()),
            Write::Update { changes, .. } => values.map(|mut values| {
                apply(&mut values, changes);
                encode_row(&table.schema, &values)
            }),
            Write::Delete => None,
        };
        Ok(Images(before, after))
    }

    /// A locked row as the transaction sees it, with its long values. If it `is_new`, the table has no such row.
    pub(super) fn locked_values(
        &self,
        txn: &mut Txn,
        table: &Table,
        key: &[u8],
        is_new: bool,
    ) -> Attempt<Option<Vec<Value>>> {
        let row = match txn.writes.get(table, key)?.as_deref() {
            Some(write) => self.written(txn, table, key, write)?,
            None if is_new => None,
            None => self.look_up(txn, table, key)?,
        };
        let Some(row) = row else {
            return Ok(None);
        };
        let mut values = row.values()?;
        if (values.iter()).any(|value| matches!(value, Value::Overflow(_))) {
            let kept = (txn.long_values.take()).and_then(|any| any.downcast::<LongValues>().ok());
            let mut long = (kept.filter(|long| long.at == txn.snapshot())).unwrap_or_default();
            long.at = txn.snapshot();
            if let Err(stop) = self.inline_long_values(table, &mut values, &mut long) {
                txn.long_values = Some(long);
                return Err(stop);
            }
        }
        Ok(Some(values))
    }

    #[cold]
    fn inline_long_values(
        &self,
        table: &Table,
        values: &mut [Value],
        long: &mut LongValues,
    ) -> Attempt<()> {
        for (value, column) in values.iter().zip(table.schema.columns()) {
            if let Value::Overflow(reference) = *value
                && long.read.iter().all(|(read, _)| *read != reference)
            {
                long.reading.take_if(|(other, _)| *other != reference);
                let start = (reference, OverflowReader::new(reference, long.at));
                let bytes = self.resume_overflow_read(&mut long.reading.get_or_insert(start).1)?;
                long.reading = None;
                (long.read).push((reference, long_value(Kind::of(column.data_type), bytes)));
            }
        }
        for (reference, read) in long.read.drain(..) {
            let placeholder = Value::Overflow(reference);
            if let Some(value) = values.iter_mut().find(|value| **value == placeholder) {
                *value = read;
            }
        }
        Ok(())
    }

    /// Records rows that are loaded into a scratch table as inserts into the table `name`. [`Txn::assign_load`] must
    /// follow the last of them.
    pub fn record_load(
        &self,
        txn: &mut Txn,
        (name, scratch): (&str, &Arc<Table>),
        rows: &mut dyn Iterator<Item = (&KeyBuf, &[u8])>,
    ) -> Attempt<()> {
        // The table may not be locked yet.
        if txn.writes.journal.mode == JournalMode::Undecided && is_journaled(name) {
            self.hold_table_as(txn, JOURNAL_LOCK, LockMode::RowShare)?;
        }
        if self.needs_step(txn, name)? {
            for (key, row) in rows {
                txn.writes.record_row(scratch, key, (None, Some(row)));
            }
        }
        Ok(())
    }

    /// Records that one statement empties these locked tables. The consumers of slots get its `options`.
    pub fn record_truncation(
        &self,
        txn: &mut Txn,
        tables: &[Arc<Table>],
        options: u8,
    ) -> Attempt<()> {
        let tables = Vec::from_iter(tables.iter().filter(|table| is_journaled(&table.name)));
        if let Some(first) = tables.first()
            && self.needs_step(txn, &first.name)?
        {
            txn.writes.record_truncation(&tables, options);
        }
        Ok(())
    }

    /// Records a note for the consumers of slots. The commit leaves it out if there are none by then.
    pub fn record_note(&self, txn: &mut Txn, note: &[u8]) -> Attempt<()> {
        txn.check_writable("a logical message")
            .map_err(|error| self.with_writer(error))?;
        self.check_cluster_writable(txn, JOURNAL_LOCK)?;
        self.spill_journal_if_full(txn)?;
        txn.record_note(note);
        Ok(())
    }
}
