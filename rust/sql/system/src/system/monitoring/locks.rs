//! The engine's locks in PostgreSQL's terms.
//!
//! PostgreSQL lists no row locks. Each writer holds a lock on its own transaction id, and whoever waits for one of its rows
//! waits for that lock. `pg_locks` has the same form here, so the usual queries for blockers work.

use aurora_datum::Datum;
use aurora_datum::custom::Xid;
use aurora_engine::{LockEntry, LockMode, TxnId};
use aurora_sql_catalog::FullName;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::client::lock_key;
use crate::system::directory::{Directory, FIRST_VIEW};
use crate::system::rows::{Declaration, Rows, relation, row};

const PG_LOCKS: u32 = FIRST_VIEW + 100;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    // The executor has the rows.
    relation(PG_LOCKS, "pg_locks",
        "locktype:text database:oid relation:oid page:int4 tuple:int2 virtualxid:text transactionid:xid classid:oid \
         objid:oid objsubid:int2 virtualtransaction:text pid:int4 mode:text granted:bool fastpath:bool \
         waitstart:timestamptz",
        |_| Vec::new())
        .filling("locktype database relation transactionid classid objid objsubid mode virtualtransaction pid granted fastpath waitstart").live(),
];

/// The locks of the cluster at one time.
#[derive(Default)]
pub struct Locks {
    pub entries: Vec<LockEntry>,
    /// The process ids of the transactions that connections to this instance run.
    pub connections: FxHashMap<TxnId, i32>,
    /// The values of `txid_current` that are known.
    pub numbers: FxHashMap<TxnId, i64>,
}

impl Locks {
    fn wait_of(&self, pid: i32) -> Option<&LockEntry> {
        let mut waits = self.entries.iter().filter(|of| !of.blockers.is_empty());
        waits.find(|of| self.connections.get(&of.txn) == Some(&pid))
    }

    /// The connections that one waits for. 0 stands for a transaction without a connection to this instance.
    pub fn blockers(&self, pid: i32) -> impl Iterator<Item = i32> {
        let blockers = self.wait_of(pid).into_iter().flat_map(|of| &of.blockers);
        blockers.map(|txn| self.connections.get(txn).copied().unwrap_or(0))
    }

    /// The type of the lock that a connection waits for.
    pub(in crate::system) fn wait_event(&self, d: &Directory, pid: i32) -> Option<Datum> {
        self.wait_of(pid)
            .map(|entry| target(d, self, entry).swap_remove(0))
    }

    /// The id of a transaction that has or wants a lock.
    pub(in crate::system) fn xid(&self, txn: TxnId) -> Option<Xid> {
        let has_lock = |of: &LockEntry| {
            of.txn == txn && !of.mode.is_plain_read() || awaited_writer(of) == Some(txn)
        };
        self.entries.iter().any(has_lock).then(|| self.xid_of(txn))
    }

    fn xid_of(&self, txn: TxnId) -> Xid {
        // Each process counts its transactions from 1. The highest bit keeps these apart from the numbers.
        let provisional = (txn.0 as u32 ^ (txn.follower().reverse_bits() >> 1)) | (1 << 31);
        Xid(self
            .numbers
            .get(&txn)
            .map_or(provisional, |number| *number as u32))
    }

    /// The rows of `pg_locks`.
    pub fn rows(&self, d: &Directory) -> Rows {
        let connections = d.settings.connections();
        let starts: FxHashMap<_, _> = connections
            .iter()
            .filter_map(|of| Some((of.id, of.waits.lock_wait_us()?)))
            .collect();
        let owner = |txn: TxnId, is_granted: bool| {
            let pid = self.connections.get(&txn);
            let start = pid.filter(|_| !is_granted).and_then(|pid| starts.get(pid));
            row![
                virtual_id(txn),
                pid,
                is_granted,
                false,
                start.copied().map(Datum::TimestampTz)
            ]
        };
        let (mut rows, mut writers) = (Rows::new(), FxHashSet::default());
        // A change also reads its table, but PostgreSQL lists only its stronger lock.
        let is_write = |of: &&LockEntry| of.mode == LockMode::Write && of.blockers.is_empty();
        let written: FxHashSet<_> = (self.entries.iter().filter(is_write))
            .map(|of| (of.txn, &of.name.table))
            .collect();
        for entry in &self.entries {
            if entry.mode.is_plain_read() && written.contains(&(entry.txn, &entry.name.table)) {
                continue;
            }
            rows.push(
                [
                    target(d, self, entry),
                    owner(entry.txn, entry.blockers.is_empty()),
                ]
                .concat(),
            );
            if lock_key(&entry.name.table).is_none() {
                writers.extend((!entry.mode.is_plain_read()).then_some(entry.txn));
                writers.extend(awaited_writer(entry));
            }
        }
        let own = |txn: TxnId| {
            [
                transaction(self.xid_of(txn), "ExclusiveLock"),
                owner(txn, true),
            ]
            .concat()
        };
        rows.extend(writers.into_iter().map(own));
        rows.push(self.readers_own_lock(d));
        rows
    }

    /// In PostgreSQL the statement that reads `pg_locks` finds its own lock on that, so tools take no rows for a failure.
    #[rustfmt::skip]
    fn readers_own_lock(&self, d: &Directory) -> Vec<Datum> {
        let pid = d.settings.activity().map(|of| &of.id);
        let txn = self.connections.iter().find(|of| Some(of.1) == pid);
        let name = virtual_id(txn.map_or(TxnId(0), |of| *of.0));
        row!["relation", d.database_oid(d.database()), PG_LOCKS, (), (), (), (), "AccessShareLock", name, pid, true, false, ()]
    }
}

fn virtual_id(txn: TxnId) -> String {
    format!("{}/{}", txn.follower(), txn.0 as u32)
}

/// The first blocker, unless that may only have read.
fn awaited_writer(entry: &LockEntry) -> Option<TxnId> {
    let first = entry.blockers.first().copied();
    first.filter(|_| !entry.mode.awaits_readers())
}

/// The columns from `locktype` to `mode`.
#[rustfmt::skip]
fn target(d: &Directory, locks: &Locks, entry: &LockEntry) -> Vec<Datum> {
    if let Some((database, key)) = lock_key(&entry.name.table) {
        let (high, low) = match key[..] {
            [high, low] => (high, low),
            _ => (key[0] >> 32, key[0]),
        };
        let mode = if entry.mode == LockMode::Share { "ShareLock" } else { "ExclusiveLock" };
        return row!["advisory", d.database_oid(database), (), (), high as u32, low as u32, key.len(), mode];
    }
    let table = d.inventory.of_table(&entry.name.table).filter(|_| entry.name.key.is_empty());
    if let (None, Some(holder)) = (table, entry.blockers.first()) {
        return transaction(locks.xid_of(*holder), "ShareLock");
    }
    let mode = match entry.mode {
        LockMode::Share => "ShareLock",
        LockMode::Write => "RowExclusiveLock",
        LockMode::Read | LockMode::SnapshotRead | LockMode::AccessShare => "AccessShareLock",
        LockMode::RowShare => "RowShareLock",
        LockMode::ShareUpdateExclusive => "ShareUpdateExclusiveLock",
        LockMode::ShareRowExclusive => "ShareRowExclusiveLock",
        LockMode::ExclusiveButReads => "ExclusiveLock",
        _ => "AccessExclusiveLock",
    };
    let database = d.database_oid(&FullName::of_stored(&entry.name.table).database);
    row!["relation", database, table.map(|of| of.head().oid), (), (), (), (), mode]
}

fn transaction(id: Xid, mode: &str) -> Vec<Datum> {
    row!["transactionid", (), (), id, (), (), (), mode]
}
