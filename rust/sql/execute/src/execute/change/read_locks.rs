//! Locks what a statement of MySQL's dialect has searched (`scan::searched`).
//!
//! A lock may move the snapshot, so scans only note what they read. The statement locks all of it afterwards, and reads
//! again if any of it has changed meanwhile. It keeps its locks, so it comes to an end.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{
    LockMode, LockWaitPolicy, RangeLocker, Savepoint, SearchedRange, Snapshot, Table,
};
use aurora_sql_system::client::Checkpoint;

use crate::execute::env::{Env, Rehearsal};
use crate::execute::lock::MAX_REREADS;
use crate::execute::scan::searched::{Read, ReadLocks};

/// At READ COMMITTED a search keeps no locks on its ranges, so they may never stop changing. It reads again at most so often.
const WAITING_PASSES: usize = 3;
/// How often a search may lose the race for a row that others keep replacing, before it risks a deadlock to win it.
const QUEUEING_PASSES: usize = 64;

/// Reads something, and again until all that it has searched is locked and unchanged.
pub(crate) fn with_locks<'p, T>(
    env: &mut Env<'_, 'p>,
    mut read: impl FnMut(&mut Env<'_, 'p>) -> Result<T>,
) -> Result<T> {
    let mut pass = Pass::begin(env)?;
    Pass::rehearse(env);
    loop {
        let rows = read(env)?;
        if !pass.lock_reads(env)? && Pass::end_rehearsal(env) {
            return Pass::keep(env, pass.writes).map(|()| rows);
        }
        drop(rows);
        pass.repeat(env)?;
    }
}

/// A read that may have to be repeated.
pub(crate) struct Pass {
    pub snapshot: Snapshot,
    /// How often it was repeated.
    pub rereads: usize,
    /// How many of the passes have found their rows unchanged, but new keys between them.
    arrivals: Cell<usize>,
    session: Option<Checkpoint>,
    /// Set if it calls a routine, whose writes must not be repeated. See [`Pass::keep`].
    pub writes: Option<Savepoint>,
    /// At READ COMMITTED: the ranges that were searched. InnoDB reads on after a wait for a row, and finds what has been
    /// committed meanwhile. So these are compared again after the locks of the rows.
    unlocked: RefCell<Vec<(Arc<Table>, Vec<SearchedRange>)>>,
}

impl Pass {
    pub fn begin(env: &Env<'_, '_>) -> Result<Pass> {
        Pass::forget_reads(env);
        let session = env.run.settings.session.as_ref();
        let may_write = env.run.statement.calls_volatile_routine();
        Ok(Pass {
            writes: may_write
                .then(|| env.step(|_, txn| Ok(txn.savepoint(None)?)))
                .transpose()?,
            snapshot: env.step(|_, txn| Ok(txn.hold_snapshot()))?,
            rereads: 0,
            arrivals: Cell::new(0),
            unlocked: RefCell::default(),
            session: session.map(|session| session.mysql.lock().checkpoint()),
        })
    }

    /// Begins a [`Rehearsal`].
    pub fn rehearse(env: &mut Env<'_, '_>) {
        env.caches.rehearsal = Rehearsal::On;
    }

    /// Call it when a pass has all its locks. Returns false if the pass must be repeated for the calls that it has left out.
    pub fn end_rehearsal(env: &mut Env<'_, '_>) -> bool {
        std::mem::take(&mut env.caches.rehearsal) != Rehearsal::Incomplete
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
        Pass::forget_reads(env);
        if let Some(savepoint) = self.writes {
            env.step(|_, txn| Ok(txn.rollback_to(savepoint)?))?;
        }
        env.run.settings.return_to(self.session.as_ref());
        self.snapshot = env.step(|_, txn| Ok(txn.hold_snapshot()))?;
        self.rereads += 1;
        self.unlocked.get_mut().clear();
        Ok(())
    }

    fn forget_reads(env: &Env<'_, '_>) {
        if let Some(locks) = &env.run.read_locks {
            locks.take();
        }
    }

    pub fn has_moved(&self, env: &Env<'_, '_>) -> Result<bool> {
        Ok(env.snapshot()? != self.snapshot.at())
    }

    /// Locks what was read since the last call. Returns whether any of it may have changed since the pass began.
    pub fn lock_reads(&self, env: &mut Env<'_, '_>) -> Result<bool> {
        let run = env.run;
        let Some(locks) = &run.read_locks else {
            return Ok(false);
        };
        let reads = locks.take();
        if reads.is_empty() && self.unlocked.borrow().is_empty() {
            return Ok(false);
        }
        env.at_newest(|env| Ok(self.lock_all(env, locks, reads)? || self.has_newer_rows(env)?))
    }

    /// Whether a range in [`Pass::unlocked`] has changed.
    fn has_newer_rows(&self, env: &Env<'_, '_>) -> Result<bool> {
        for (table, ranges) in self.unlocked.borrow().iter() {
            let waiting = LockWaitPolicy::Wait;
            let mut locker = RangeLocker::new(table.clone(), ranges.clone(), Vec::new(), waiting);
            locker.skip_rows();
            env.step(|engine, txn| locker.compare_gaps(engine, txn, &self.snapshot))?;
            if locker.has_changed {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn lock_all(&self, env: &mut Env<'_, '_>, locks: &ReadLocks, reads: Vec<Read>) -> Result<bool> {
        let ranges = reads.iter().map(|read| searched_ranges(env, read));
        let ranges = ranges.collect::<Result<Vec<_>>>()?;
        let (mut lockers, mut has_changed) = (Vec::new(), false);
        for (read, (ranges, has_rejected)) in reads.into_iter().zip(ranges) {
            let (table, role) = (&read.table, read.role);
            let skips = role.waiting == LockWaitPolicy::Skip;
            let is_compared = !locks.locks_ranges && !skips && self.rereads < WAITING_PASSES;
            if is_compared {
                (self.unlocked.borrow_mut()).push((table.clone(), ranges.clone()));
            }
            let mut locker = RangeLocker::new(table.clone(), ranges, Vec::new(), role.waiting);
            if !(locks.locks_ranges || locks.shares_others && read.is_whole) {
                if is_compared && read.searches.iter().any(|of| of.awaits_writers) {
                    has_changed |= self.await_writers(env, locker, has_rejected)?;
                }
            } else if skips {
                locker.skip_rows();
                lockers.push((locker, false));
            } else if read.is_whole {
                has_changed |= self.lock_table(env, &read)?;
                locks.note_table_lock(&read);
            } else {
                self.lock_rows(env, &mut locker, role.mode)?;
                has_changed |= locker.has_changed;
                lockers.push((locker, true));
            }
            if !read.keys.is_empty() {
                let mut locker = RangeLocker::new(read.table, Vec::new(), read.keys, role.waiting);
                self.lock_rows(env, &mut locker, role.mode)?;
                has_changed |= locker.has_changed;
            }
        }
        // The next pass may wait for a row whose holder then inserts into the range. So it keeps no gaps, unless rows that
        // keep arriving would keep it from ending.
        let keeps_gaps = self.arrivals.get() >= MAX_REREADS || self.rereads >= QUEUEING_PASSES;
        if has_changed && !keeps_gaps {
            return Ok(true);
        }
        let mark = env.step(|_, txn| Ok(txn.mark_locks()))?;
        for (locker, is_compared) in &mut lockers {
            env.step(|engine, txn| locker.lock_gaps(engine, txn, true))?;
            if *is_compared {
                env.step(|engine, txn| locker.compare_gaps(engine, txn, &self.snapshot))?;
                has_changed |= locker.has_changed;
            }
        }
        if has_changed && !keeps_gaps {
            self.arrivals.set(self.arrivals.get() + 1);
            env.step(|_, txn| {
                txn.unlock_keys_since(mark);
                Ok(())
            })?;
        }
        Ok(has_changed)
    }

    fn lock_rows(&self, env: &mut Env<'_, '_>, of: &mut RangeLocker, mode: LockMode) -> Result<()> {
        while env.step(|engine, txn| of.lock_rows(engine, txn, mode, &self.snapshot))? {
            env.tick()?;
        }
        Ok(())
    }

    /// Returns whether the table may have changed.
    fn lock_table(&self, env: &Env<'_, '_>, read: &Read) -> Result<bool> {
        let mode = match read.role.mode {
            LockMode::Share => LockMode::Share,
            _ => LockMode::ShareRowExclusive,
        };
        env.step(|engine, txn| {
            engine.lock_table(txn, &read.table.name, mode, read.role.waiting)?;
            Ok(!engine.is_table_unchanged(txn, &read.table, self.snapshot.at()))
        })
    }

    /// Waits for the transactions that have added keys to the ranges, or that have changed a row which may then pass. Returns
    /// whether such a row has changed.
    fn await_writers(
        &self,
        env: &mut Env<'_, '_>,
        mut locker: RangeLocker,
        has_rejected: bool,
    ) -> Result<bool> {
        if !has_rejected {
            locker.skip_rows();
        }
        let (since, mark) = (&self.snapshot, env.step(|_, txn| Ok(txn.mark_locks()))?);
        while env.step(|engine, txn| {
            let has_more = locker.lock_rows(engine, txn, LockMode::AwaitWriter, since)?;
            if !has_more {
                locker.lock_gaps(engine, txn, false)?;
            }
            txn.unlock_keys_since(mark);
            Ok(has_more)
        })? {
            env.tick()?;
        }
        Ok(locker.has_changed)
    }
}

/// The ranges as far as they were read, and whether a row in them has failed its scan's conditions.
fn searched_ranges(env: &Env<'_, '_>, read: &Read) -> Result<(Vec<SearchedRange>, bool)> {
    let (mut all, mut has_rejected) = (Vec::new(), false);
    for searched in &read.searches {
        let stopped_at = {
            let mut progress = searched.progress.lock();
            progress.is_noted = false;
            has_rejected |= progress.has_rejected;
            progress.stopped_at.clone()
        };
        for (position, ranges) in searched.ranges.iter().enumerate() {
            let mut ranges = ranges.clone();
            let last_row = stopped_at.as_ref().filter(|(at, _)| *at == position);
            if let Some((_, row)) = last_row {
                env.step(|engine, txn| engine.stop_ranges_at(txn, &read.table, &mut ranges, row))?;
            }
            all.append(&mut ranges);
            if last_row.is_some() {
                break;
            }
        }
    }
    all.dedup_by(|next, last| next.is_same(last));
    Ok((all, has_rejected))
}
