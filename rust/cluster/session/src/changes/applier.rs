//! Applies another cluster's change log. The position is stored in the transaction that applies the changes, so each
//! commit is applied exactly once, whatever crashes.

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{Attempt, LogEntry, LogEvent, RowImages, Table};

use crate::changes::reader::{ChangeReader, LoadCursor};
use crate::changes::settings::StateChanges;
use crate::database::Database;
use crate::ddl::mirror::Redefinition;
use crate::error::{Error, LogFault, Result};
use crate::step::{Interruptible, Tried};
use crate::transaction::Transaction;

/// SQL's roles and other objects. Its columns are the OID and the object as JSON. It is created with the first object.
pub const OBJECTS_TABLE: &str = "aurora.internal.objects";

/// The names in the state of replication that an applier writes.
const POSITION: &str = "position";
const TIME: &str = "time";
const BEHIND_SINCE: &str = "behind since";

/// Source commits are joined into one transaction up to this many bytes.
const BATCH_BYTES: u64 = 2 << 20;
/// A reader may hold a table's lock for long. The applier's caller must then get to show the lag.
const LOCK_WAIT: Duration = Duration::from_secs(1);
/// An attachment of more replies than this may be applied as a bulk load.
const LOAD_REPLIES_MAX: usize = 8;

/// Follows a reader into a cluster. After an error, make a new one from the stored position.
pub struct Applier {
    db: Database,
    reader: ChangeReader,
    /// What the state of replication must have, apart from the position.
    expected: StateChanges,
    /// An entry that was read, and needs a transaction of its own.
    waiting: Option<LogEntry>,
}

/// Whether an entry only has what a transaction's write buffer holds.
fn is_plain(entry: &LogEntry) -> bool {
    let needs_trees =
        |event: &LogEvent| matches!(event, LogEvent::Schema { .. } | LogEvent::Load { .. });
    !entry.events.iter().any(needs_trees)
}

impl Applier {
    /// An applier that works while the state of replication is as `expected`, and has the reader's position.
    pub fn new(db: Database, reader: ChangeReader, expected: StateChanges) -> Applier {
        Applier {
            db,
            reader,
            expected,
            waiting: None,
        }
    }

    /// Applies up to `most` commits durably and atomically. It waits up to `limit` for the first. Returns their number.
    pub fn apply(
        &mut self,
        most: usize,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<usize> {
        let first = match self.waiting.take() {
            None => self.reader.read_within(limit, interrupt)?,
            waiting => waiting,
        };
        let Some(mut entry) = first else {
            return Ok(0);
        };
        let mut expected = self.expected.clone();
        expected.push((POSITION.to_owned(), Some(entry.previous.to_string())));
        if !is_plain(&entry) {
            // It may take long, and the lag must show that meanwhile.
            let behind = vec![(BEHIND_SINCE.to_owned(), Some(entry.time_us.to_string()))];
            self.db
                .update_replication_state(&expected, &behind, interrupt)?;
        }
        let waiter = Interruptible(interrupt);
        let txn = Transaction::read_committed(&self.db, waiter, Some(LOCK_WAIT))?;
        txn.become_applier(interrupt)?;
        txn.later_step(waiter, |_, txn| {
            txn.keep_no_journal();
            Attempt::Ok(())
        })?;
        if !txn.update_state(&expected, &Vec::new(), interrupt)? {
            return Err(LogFault::Superseded.into());
        }
        let mut count = 0;
        let (position, time_us) = loop {
            let (applied, can_join) = ((entry.position, entry.time_us), is_plain(&entry));
            self.apply_entry(&txn, entry, waiter)?;
            count += 1;
            let bytes = txn.later_step(waiter, |_, txn| Attempt::Ok(txn.bytes()))?;
            if !can_join || count >= most || bytes >= BATCH_BYTES {
                break applied;
            }
            match self.reader.read(interrupt)? {
                Some(next) if is_plain(&next) => entry = next,
                next => {
                    self.waiting = next;
                    break applied;
                }
            }
        };
        let is_behind = self.reader.bounds().last != position;
        let changes = [
            (POSITION, Some(position.to_string())),
            (TIME, Some(time_us.to_string())),
            (BEHIND_SINCE, is_behind.then(|| time_us.to_string())),
        ];
        let changes = changes.map(|(name, text)| (name.to_owned(), text));
        txn.update_state(&Vec::new(), &changes.into(), interrupt)?;
        txn.commit(waiter).map(|_| count)
    }

    fn apply_entry(
        &mut self,
        txn: &Transaction,
        entry: LogEntry,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let editor = txn.schema(waiter);
        let redefinitions: Vec<_> = entry.events.iter().filter_map(Redefinition::of).collect();
        editor.mirror_definitions(&redefinitions)?;
        for event in entry.events {
            match event {
                LogEvent::Schema { .. } => {}
                LogEvent::Rows { table, rows } => write_rows(txn, &table, rows, waiter)?,
                LogEvent::Load { table, attachment } => {
                    let cursor = LoadCursor::new(entry.position, table.clone(), attachment);
                    self.load(txn, &table, cursor, waiter)?;
                }
                LogEvent::Numbers { table, next } => txn.later_step(waiter, |_, txn| {
                    txn.mirror_counter_value(table.clone(), next);
                    Attempt::Ok(())
                })?,
                LogEvent::Token(token) => txn.later_step(waiter, |_, txn| {
                    txn.mirror_token(token.clone());
                    Attempt::Ok(())
                })?,
            }
        }
        // As at the source, the rows may have been corrected before an index could be built on them.
        editor.mirror_indexes(&redefinitions)
    }

    /// Applies the rows of a bulk load or a spilled commit. Many inserts into a small table rebuild it, which is faster.
    /// All other changes go through the write buffer, so that their cost does not depend on the table's size.
    fn load(
        &mut self,
        txn: &Transaction,
        table: &Table,
        mut cursor: LoadCursor,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let mut first = Vec::new();
        for _ in 0..LOAD_REPLIES_MAX {
            match self.reader.read_load(&mut cursor, waiter.0)? {
                Some(rows) => first.extend(rows),
                None => return write_rows(txn, table, first, waiter),
            }
        }
        let own = own_table(txn, table, waiter)?;
        let existing = txn.later_step(waiter, |engine, _| engine.estimate_rows(&own, &[], None))?;
        let rebuilds =
            existing <= first.len() as f64 && first.iter().all(|row| row.before.is_none());
        let mut first = Some(first);
        let mut more = || match first.take() {
            None => self.reader.read_load(&mut cursor, waiter.0),
            first => Ok(first),
        };
        if rebuilds {
            return txn.schema(waiter).mirror_load(&own, &mut more);
        }
        while let Some(rows) = more()? {
            write_rows(txn, table, rows, waiter)?;
        }
        Ok(())
    }
}

/// Locks this cluster's table for one of the source's.
fn own_table(txn: &Transaction, source: &Table, waiter: Interruptible<'_>) -> Result<Arc<Table>> {
    let own = txn.later_step(waiter, |engine, txn| engine.draft(txn, &source.name))?;
    let table = || source.name.clone();
    match own.ok_or_else(|| Error::UnknownTable { table: table() })? {
        own if own.schema.columns() == source.schema.columns() => Ok(own),
        own => Err(Error::diverged(&own)),
    }
}

fn write_rows(
    txn: &Transaction,
    source: &Table,
    mut rows: Vec<RowImages>,
    waiter: Interruptible<'_>,
) -> Result<()> {
    let (own, mut checked) = (own_table(txn, source, waiter)?, 0);
    if own.name == OBJECTS_TABLE {
        return overwrite_rows(txn, &own, &rows, waiter);
    }
    // The commit refuses an insert of a row that is there, but would accept a change of one that is not.
    txn.later_step(waiter, |engine, txn| -> Tried<()> {
        for row in &rows[checked..] {
            if let Some(before) = &row.before
                && engine
                    .get(txn, &own, &own.key_of(before).map_err(Error::from)?)?
                    .is_none()
            {
                return Err(Error::diverged(&own).into());
            }
            checked += 1;
        }
        Ok(())
    })?;
    txn.later_step(waiter, |engine, txn| {
        (rows.drain(..)).try_for_each(|row| engine.mirror_row(txn, &own, row.before, row.after))
    })
}

/// Applies changes to rows that may have them already. A backtrack of a replica keeps its roles, so the log then
/// repeats their creation and their removal.
fn overwrite_rows(
    txn: &Transaction,
    own: &Arc<Table>,
    rows: &[RowImages],
    waiter: Interruptible<'_>,
) -> Result<()> {
    let mut written = 0;
    txn.later_step(waiter, |engine, txn| -> Tried<()> {
        for row in &rows[written..] {
            if let Some(values) = row.after.as_ref().or(row.before.as_ref()) {
                let key = own.key_of(values).map_err(Error::from)?;
                let before = engine.get(txn, own, &key)?.map(|_| values.clone());
                engine.mirror_row(txn, own, before, row.after.clone())?;
            }
            written += 1;
        }
        Ok(())
    })
}
