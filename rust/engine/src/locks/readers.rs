//! The tables that the transactions of this process have read.
//!
//! Only [`LockMode::AccessExclusive`] and [`LockMode::Redefine`] conflict with a read, and they are rare. So a read is
//! noted here, and reaches the lock table only if its table is *closed*: someone has or wants such a lock. The reads
//! that were noted before are *reported* to the lock table when the table closes (`closings`).

use aurora_page::Lsn;
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::mode::LockMode;
use super::spec::{LockId, RequestContext};
use crate::lock_wait::TxnId;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};

const SHARDS: usize = 32;

/// What the lock table knows of a read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    Unreported,
    Reported,
    /// The transaction has taken an ordinary lock for it.
    Locked,
}

struct Read {
    lock_id: LockId,
    scope: u64,
    standing: Standing,
}

#[derive(Default)]
struct Reader {
    group: Option<TxnId>,
    keeps_snapshot: bool,
    /// Sorted by lock id.
    reads: SmallVec<[Read; 10]>,
}

/// A transaction's reads of closed tables, each with its scope.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReadReport {
    pub txn: TxnId,
    pub group: Option<TxnId>,
    pub keeps_snapshot: bool,
    pub reads: Vec<(LockId, u64)>,
}

/// The mode of a reader's locks.
#[inline]
pub(super) fn read_mode(keeps_snapshot: bool) -> LockMode {
    match keeps_snapshot {
        true => LockMode::SnapshotRead,
        false => LockMode::Read,
    }
}

/// It has a cache line of its own.
#[derive(Default)]
#[repr(align(128))]
struct Shard(Mutex<FxHashMap<TxnId, Reader>>);

#[derive(Default)]
struct ClosedTables {
    /// Sorted.
    lock_ids: Vec<LockId>,
    version: u64,
    /// Set in a follower until the sequencer has sent the list. Every table then counts as closed.
    is_unknown: bool,
}

/// The reads of one process. A shard's mutex is taken before that of `closed`.
#[derive(Default)]
pub(crate) struct Readers {
    shards: [Shard; SHARDS],
    closed: Mutex<ClosedTables>,
    /// Whether any table counts as closed.
    has_closed: AtomicBool,
    /// Set in a follower whose reads take no locks.
    is_off: AtomicBool,
    /// No earlier than the commit of any transaction that has kept readers out.
    reopened: AtomicU64,
}

impl Readers {
    fn shard(&self, txn: TxnId) -> &Mutex<FxHashMap<TxnId, Reader>> {
        &self.shards[txn.0 as usize % SHARDS].0
    }

    #[inline]
    pub fn is_off(&self) -> bool {
        self.is_off.load(Ordering::Acquire)
    }

    /// The LSN that a reader's snapshot must reach, to have the writes of those who have kept it out.
    #[inline]
    pub fn reopened(&self) -> Lsn {
        Lsn(self.reopened.load(Ordering::Acquire))
    }

    pub fn note_reopened(&self, newest: Lsn) {
        self.reopened.fetch_max(newest.0, Ordering::AcqRel);
    }

    /// Whether the table is known to be closed.
    #[inline]
    pub fn is_closed(&self, lock_id: LockId) -> bool {
        self.has_closed.load(Ordering::Acquire)
            && self.closed.lock().lock_ids.binary_search(&lock_id).is_ok()
    }

    #[inline]
    fn may_be_closed(&self, lock_id: LockId) -> bool {
        self.has_closed.load(Ordering::Acquire) && {
            let closed = self.closed.lock();
            closed.is_unknown || closed.lock_ids.binary_search(&lock_id).is_ok()
        }
    }

    /// Notes reads until one needs an ordinary lock, and returns that one's position. The table `awaited` needs one in
    /// any case, because the transaction has asked for it already.
    #[inline]
    pub(super) fn note(
        &self,
        (txn, context, keeps_snapshot): (TxnId, RequestContext, bool),
        lock_ids: impl Iterator<Item = LockId>,
        awaited: Option<LockId>,
    ) -> Option<usize> {
        // `report` takes this mutex after a table has closed, so it finds every read that has seen the table open.
        let mut shard = self.shard(txn).lock();
        let reader = shard.entry(txn).or_default();
        (reader.group, reader.keeps_snapshot) = (context.group, keeps_snapshot);
        for (position, lock_id) in lock_ids.enumerate() {
            if let Err(at) = reader.find(lock_id) {
                if awaited == Some(lock_id) || self.may_be_closed(lock_id) {
                    return Some(position);
                }
                reader.insert(at, lock_id, context.scope, Standing::Unreported);
            }
        }
        None
    }

    /// Notes a read for which the transaction has taken an ordinary lock.
    pub(super) fn note_locked(&self, txn: TxnId, lock_id: LockId, scope: u64) {
        let mut shard = self.shard(txn).lock();
        let reader = shard.entry(txn).or_default();
        if let Err(at) = reader.find(lock_id) {
            reader.insert(at, lock_id, scope, Standing::Locked);
        }
    }

    /// Sets a reader's lock group. Returns whether the lock table knows of its reads, and so must be told.
    pub(super) fn join_group(&self, txn: TxnId, group: TxnId) -> bool {
        let mut shard = self.shard(txn).lock();
        let reader = shard.entry(txn).or_default();
        reader.group = Some(group);
        reader.has_reported_since(0)
    }

    /// Forgets the reads since the savepoint `scope`, or all if it is 0. Returns whether any of them was reported.
    #[inline]
    pub(super) fn end(&self, txn: TxnId, scope: u64) -> bool {
        let mut shard = self.shard(txn).lock();
        let Some(reader) = shard.get_mut(&txn) else {
            return false;
        };
        let has_reported = reader.has_reported_since(scope);
        match scope {
            0 => _ = shard.remove(&txn),
            _ => reader.reads.retain(|read| read.scope < scope),
        }
        has_reported
    }

    /// Takes the lock table's list of closed tables, unless a later version has arrived first. Returns the reads that
    /// the lock table must now learn of. `newest` is the LSN of the latest commit.
    pub(super) fn report(&self, version: u64, lock_ids: &[LockId], newest: Lsn) -> Vec<ReadReport> {
        let mut closed = self.closed.lock();
        if version < closed.version {
            return Vec::new();
        }
        // Both lists are sorted.
        let mut present = lock_ids.iter();
        if !(closed.lock_ids.iter()).all(|old| present.any(|new| new == old)) {
            self.note_reopened(newest);
        }
        *closed = ClosedTables {
            lock_ids: lock_ids.to_vec(),
            version,
            is_unknown: false,
        };
        self.has_closed
            .store(!lock_ids.is_empty(), Ordering::Release);
        drop(closed);
        let mut reports = Vec::new();
        for shard in &self.shards {
            for (txn, reader) in shard.0.lock().iter_mut() {
                let mut reads = Vec::new();
                for read in &mut reader.reads {
                    if read.standing == Standing::Unreported
                        && lock_ids.binary_search(&read.lock_id).is_ok()
                    {
                        read.standing = Standing::Reported;
                        reads.push((read.lock_id, read.scope));
                    }
                }
                reports.extend((!reads.is_empty()).then_some(ReadReport {
                    txn: *txn,
                    group: reader.group,
                    keeps_snapshot: reader.keeps_snapshot,
                    reads,
                }));
            }
        }
        reports
    }

    /// Prepares a follower for a sequencer that knows nothing of its reads.
    pub(super) fn restart(&self, is_off: bool) {
        let mut closed = self.closed.lock();
        (closed.version, closed.is_unknown) = (0, true);
        self.has_closed.store(true, Ordering::Release);
        self.is_off.store(is_off, Ordering::Release);
        drop(closed);
        for shard in &self.shards {
            let mut readers = shard.0.lock();
            let reads = readers.values_mut().flat_map(|reader| &mut reader.reads);
            reads
                .filter(|read| read.standing == Standing::Reported)
                .for_each(|read| read.standing = Standing::Unreported);
        }
    }
}

impl Reader {
    #[inline]
    fn find(&self, lock_id: LockId) -> Result<usize, usize> {
        self.reads
            .binary_search_by_key(&lock_id, |read| read.lock_id)
    }

    #[inline]
    fn insert(&mut self, at: usize, lock_id: LockId, scope: u64, standing: Standing) {
        let read = Read {
            lock_id,
            scope,
            standing,
        };
        self.reads.insert(at, read);
    }

    #[inline]
    fn has_reported_since(&self, scope: u64) -> bool {
        (self.reads.iter()).any(|read| read.scope >= scope && read.standing == Standing::Reported)
    }
}
