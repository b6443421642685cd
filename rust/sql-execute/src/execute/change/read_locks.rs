//! The shared locks that a change of MySQL's dialect takes at REPEATABLE READ on the rows that it only reads.
//!
//! A lock may move the snapshot, so scans only note what they read. The change locks all of it afterwards, and reads
//! again if any of it has changed meanwhile.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Attempt, LockMode, LockWaitPolicy, RowView, Savepoint, Snapshot, Table};
use aurora_page::{KeyBuf, ObjectId};
use parking_lot::Mutex;

use crate::client::Checkpoint;
use crate::execute::Inputs;
use crate::execute::env::Env;
use crate::execute::lock::MAX_REREADS;
use crate::execute::scan::key_of;
use crate::plan::{Action, Scan, Slot, SlotSet};

/// Beyond this many rows of a table, one lock of the table takes their place.
const ROWS_MAX: usize = 100_000;

pub(crate) struct ReadLocks(Mutex<Noted>);

#[derive(Default)]
struct Noted {
    /// Slots of the tables whose rows get another lock: the targets, and those with a locking clause.
    exempt: SlotSet,
    /// The lowest slot of a target. Slots are numbered in the order in which the statement names its tables.
    first_target: Slot,
    precedes_targets: bool,
    /// The keys that were read of each table; `None` for the whole table.
    tables: Vec<(Arc<Table>, Option<BTreeSet<KeyBuf>>)>,
    locked_tables: Vec<ObjectId>,
}

impl Noted {
    /// `None` if the whole table is locked already.
    fn keys_of(&mut self, scan: &Scan) -> Option<&mut Option<BTreeSet<KeyBuf>>> {
        let table = scan.table.table();
        if self.locked_tables.contains(&table.id) {
            return None;
        }
        self.precedes_targets |= scan
            .columns
            .iter()
            .any(|(_, slot)| *slot < self.first_target);
        let known = self.tables.iter().position(|(of, _)| of.id == table.id);
        let at = known.unwrap_or_else(|| {
            self.tables.push((table.clone(), Some(BTreeSet::new())));
            self.tables.len() - 1
        });
        Some(&mut self.tables[at].1)
    }
}

impl ReadLocks {
    /// `None` for a statement that takes no such locks. Under `LOCK TABLES` nobody else can change what it reads.
    pub fn of(inputs: &Inputs) -> Option<ReadLocks> {
        let (Action::Change(change), settings) = (&inputs.statement.action, &inputs.settings)
        else {
            return None;
        };
        let is_wanted = change.in_turn.is_some()
            && settings.modes.keeps_snapshot
            && settings.mysql.locked_tables.is_none();
        is_wanted.then(|| {
            // Each scan of a target reads its key.
            let targets = change.targets().filter_map(|(target, _)| {
                let part = target.table.table().schema.key().first()?;
                Some(target.slots[usize::from(part.column)])
            });
            let exempt: SlotSet = targets.collect();
            ReadLocks(Mutex::new(Noted {
                first_target: exempt.first().copied().unwrap_or_default(),
                exempt,
                ..Noted::default()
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

    pub fn note_table(&self, scan: &Scan) {
        if let Some(keys) = self.0.lock().keys_of(scan) {
            *keys = None;
        }
    }

    pub fn note_row(&self, scan: &Scan, row: &RowView) -> Attempt<()> {
        let key = key_of(scan.table.table(), row)?;
        match self.0.lock().keys_of(scan) {
            Some(Some(keys)) if keys.len() < ROWS_MAX => _ = keys.insert(key),
            Some(keys) => *keys = None,
            None => {}
        }
        Ok(())
    }

    /// Whether single rows are noted, so that reading on may add locks.
    pub fn has_rows(&self) -> bool {
        self.0.lock().tables.iter().any(|(_, keys)| keys.is_some())
    }

    /// Whether the statement names a noted table before its targets.
    pub fn precedes_targets(&self) -> bool {
        self.0.lock().precedes_targets
    }
}

/// A read that may have to be repeated.
pub(crate) struct Pass {
    pub snapshot: Snapshot,
    /// How often it was repeated.
    pub rereads: usize,
    session: Option<Checkpoint>,
    /// Set if it calls a routine, whose writes must not be repeated. See [`Pass::keep`].
    pub writes: Option<Savepoint>,
}

impl Pass {
    pub fn begin(env: &Env<'_, '_>) -> Result<Pass> {
        let session = env.run.settings.session.as_ref();
        let may_write = env.run.statement.calls_volatile_routine();
        Ok(Pass {
            writes: may_write
                .then(|| env.step(|_, txn| Ok(txn.savepoint(None)?)))
                .transpose()?,
            snapshot: env.step(|_, txn| Ok(txn.hold_snapshot()))?,
            rereads: 0,
            session: session.map(|session| session.mysql.lock().checkpoint()),
        })
    }

    /// Keeps the writes of the last pass.
    pub fn keep(env: &Env<'_, '_>, writes: Option<Savepoint>) -> Result<()> {
        writes.map_or(Ok(()), |savepoint| {
            env.step(|_, txn| Ok(txn.release(savepoint)?))
        })
    }

    /// Forgets the rows, the writes and the warnings of this pass, and begins the next.
    pub fn repeat(&mut self, env: &mut Env<'_, '_>) -> Result<()> {
        env.caches.release();
        if let Some(savepoint) = self.writes {
            env.step(|_, txn| Ok(txn.rollback_to(savepoint)?))?;
        }
        env.run.settings.return_to(self.session.as_ref());
        self.snapshot = env.step(|_, txn| Ok(txn.hold_snapshot()))?;
        self.rereads += 1;
        Ok(())
    }

    pub fn has_moved(&self, env: &Env<'_, '_>) -> Result<bool> {
        Ok(env.snapshot()? != self.snapshot.at())
    }

    /// Locks what was read since the last call. Returns whether any of it may have changed since the pass began.
    ///
    /// After some rereads it locks whole tables, so that rows which keep arriving cannot keep a statement from ending.
    pub fn lock_reads(&self, env: &mut Env<'_, '_>) -> Result<bool> {
        let Some(locks) = &env.run.read_locks else {
            return Ok(false);
        };
        let (tables, mut has_changed) = (std::mem::take(&mut locks.0.lock().tables), false);
        for (table, keys) in &tables {
            let Some(keys) = keys.as_ref().filter(|_| self.rereads < MAX_REREADS) else {
                let (mode, waiting) = (LockMode::Share, LockWaitPolicy::Wait);
                env.step(|engine, txn| engine.lock_table(txn, &table.name, mode, waiting))?;
                locks.0.lock().locked_tables.push(table.id);
                has_changed |= self.has_moved(env)?;
                continue;
            };
            for key in keys {
                env.tick()?;
                has_changed |= env.step(|engine, txn| {
                    engine.share_row(txn, table, key)?;
                    engine.may_have_changed(txn, table, key, &self.snapshot)
                })?;
            }
        }
        Ok(has_changed)
    }
}
