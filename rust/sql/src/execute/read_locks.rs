//! The shared locks that a change of MySQL's dialect takes at REPEATABLE READ on the rows that it only reads.
//!
//! A lock may move the snapshot, so scans only note what they read. The change locks all of it afterwards, and reads
//! again if the snapshot has moved.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Attempt, LockMode, LockWaiting, RowView, Table};
use aurora_page::KeyBuf;
use parking_lot::Mutex;

use super::Inputs;
use super::env::Env;
use crate::plan::{Action, Scan, Slot, SlotSet};

/// Beyond this many rows of a table, one lock of the table takes their place.
const ROWS_MAX: usize = 100_000;

pub(super) struct ReadLocks(Mutex<Noted>);

#[derive(Default)]
struct Noted {
    /// The slots of the tables whose rows get another lock: the targets, and those with a locking clause.
    exempt: SlotSet,
    /// The keys that were read of each table; `None` for the whole table.
    tables: Vec<(Arc<Table>, Option<Vec<KeyBuf>>)>,
}

impl Noted {
    fn keys_of(&mut self, table: &Arc<Table>) -> &mut Option<Vec<KeyBuf>> {
        let known = self.tables.iter().position(|(of, _)| of.id == table.id);
        let at = known.unwrap_or_else(|| {
            self.tables.push((table.clone(), Some(Vec::new())));
            self.tables.len() - 1
        });
        &mut self.tables[at].1
    }
}

impl ReadLocks {
    /// `None` for a statement that takes no such locks. Under `LOCK TABLES` nobody else can change what it reads.
    pub fn of(inputs: &Inputs) -> Option<ReadLocks> {
        let (Action::Change(change), settings) = (&inputs.statement.action, &inputs.settings)
        else {
            return None;
        };
        // Each scan of a target reads its key.
        let targets = change.targets().flat_map(|(target, _)| {
            let key = target.table.table().schema.key().first();
            key.map(|part| target.slots[usize::from(part.column)])
        });
        let is_wanted = change.in_turn.is_some()
            && settings.modes.keeps_snapshot
            && settings.mysql.locked_tables.is_none();
        is_wanted.then(|| {
            ReadLocks(Mutex::new(Noted {
                exempt: targets.collect(),
                tables: Vec::new(),
            }))
        })
    }

    /// Leaves out the scan that fills these slots.
    pub fn exempt(&self, slots: &[Slot]) {
        self.0.lock().exempt.extend(slots);
    }

    /// Whether the rows of a scan are to be noted.
    pub fn covers(&self, scan: &Scan) -> bool {
        let noted = self.0.lock();
        !scan
            .columns
            .iter()
            .any(|(_, slot)| noted.exempt.contains(slot))
    }

    pub fn note_table(&self, table: &Arc<Table>) {
        *self.0.lock().keys_of(table) = None;
    }

    pub fn note_row(&self, table: &Arc<Table>, row: &RowView) -> Attempt<()> {
        let parts = table.schema.key().iter();
        let values = parts.map(|part| Ok(row.value(part.column.into())?.to_owned()));
        let key = table.key(&values.collect::<Attempt<Vec<_>>>()?)?;
        let mut noted = self.0.lock();
        match noted.keys_of(table) {
            Some(keys) if keys.len() < ROWS_MAX => keys.push(key),
            keys => *keys = None,
        }
        Ok(())
    }

    /// Whether single rows are noted, so that reading on may add locks.
    pub fn has_rows(&self) -> bool {
        self.0.lock().tables.iter().any(|(_, keys)| keys.is_some())
    }
}

/// Locks what the statement has read since the last call. Returns whether it has read anything.
pub(super) fn lock_reads(env: &mut Env<'_, '_>) -> Result<bool> {
    let Some(locks) = &env.run.read_locks else {
        return Ok(false);
    };
    let tables = std::mem::take(&mut locks.0.lock().tables);
    let (mode, waiting) = (LockMode::Share, LockWaiting::Wait);
    for (table, keys) in &tables {
        let Some(keys) = keys else {
            env.step(|engine, txn| engine.lock_table(txn, &table.name, mode, waiting))?;
            continue;
        };
        for key in keys {
            env.tick()?;
            env.step(|engine, txn| engine.get_locked(txn, table, key, (mode, waiting)))?;
        }
    }
    Ok(!tables.is_empty())
}
