//! Lock requests, and a transaction's record of the locks that it was granted.

use std::hash::{BuildHasher, Hash, Hasher};

use aurora_page::ObjectId;
use rustc_hash::{FxBuildHasher, FxHasher};
use serde::{Deserialize, Serialize};

use super::gates::{COMMIT_GATE, COMMIT_GATE_ID, WRITERS_GATE, WRITERS_GATE_ID};
use super::mode::LockMode;
use super::spans::Span;
use crate::lock_wait::TxnId;

/// The prefix of the names of advisory locks. The transactions of one lock group do not block each other on these.
pub const ADVISORY_PREFIX: &str = "aurora.internal.advisory.";

/// Identifies a lock: the hash of a row's key or of a table's name. A collision only causes a needless wait.
pub(crate) type LockId = u64;

/// The first bytes of a key, padded with zeros. Prefixes sort as their keys do.
pub(crate) type KeyPrefix = [u8; 16];

/// The kind of thing that is locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Target {
    /// A table, or anything else that has a name.
    Table,
    /// A scratch table. Its lock survives a rollback to a savepoint, because the commit still has to drop the table.
    Scratch,
    Advisory,
    /// A row of a table, or a value of a unique index.
    Key(ObjectId, KeyPrefix),
    /// The values that a row claims under an exclusion constraint.
    Span(Span),
    /// Ranges of keys, which the transaction has offered with the request (`ranges`).
    Ranges,
    /// A table, in a request that goes before the waiting requests of other kinds.
    TableFirst,
}

/// A lock and the requested mode.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct LockSpec {
    pub lock_id: LockId,
    pub mode: LockMode,
    pub target: Target,
}

/// Builds the lock request for a table. The lock id derives from the name, so it also covers a table that does not
/// exist yet.
pub(crate) fn table_lock(name: &str, mode: LockMode) -> LockSpec {
    let lock_id = match name {
        WRITERS_GATE => WRITERS_GATE_ID,
        COMMIT_GATE => COMMIT_GATE_ID,
        _ => FxBuildHasher.hash_one(name),
    };
    let target = match name.starts_with(ADVISORY_PREFIX) {
        true => Target::Advisory,
        false => Target::Table,
    };
    LockSpec {
        lock_id,
        mode,
        target,
    }
}

/// Builds the request that announces a lock of a table. Its id is not the table's, so readers are not affected.
#[inline]
pub(crate) fn announcement_lock(name: &str) -> LockSpec {
    let spec = table_lock(name, LockMode::Closing);
    LockSpec {
        lock_id: !spec.lock_id,
        ..spec
    }
}

/// Builds the request that announces rows of a table that are written without the checks of their foreign keys.
#[inline]
pub(crate) fn unchecked_rows_lock(table: ObjectId) -> LockSpec {
    LockSpec {
        lock_id: !key_hash(table, &[]),
        mode: LockMode::Closing,
        target: Target::Table,
    }
}

/// Builds the request that passes the queue of a table, and then keeps everyone out.
pub(crate) fn first_table_lock(name: &str) -> LockSpec {
    LockSpec {
        target: Target::TableFirst,
        ..table_lock(name, LockMode::AccessExclusive)
    }
}

/// Builds the request for the lock that stops the sweep from dropping a scratch table, a hidden table that DDL is
/// filling.
pub(crate) fn scratch_lock(name: &str) -> LockSpec {
    LockSpec {
        target: Target::Scratch,
        ..table_lock(name, LockMode::Write)
    }
}

/// Hashes a key together with its table or index, for conflict detection and row locks. The last byte
/// changes only the lowest byte of the hash, so that the locks of adjacent keys pack into one bitmap.
pub(crate) fn key_hash(object: ObjectId, key: &[u8]) -> u64 {
    let (last, rest) = key.split_last().unwrap_or((&0, &[]));
    let mut hasher = FxHasher::default();
    object.hash(&mut hasher);
    rest.hash(&mut hasher);
    hasher.finish() ^ u64::from(*last)
}

/// Builds the lock request for a key of a table or an index.
#[inline]
pub(crate) fn key_lock(tree: ObjectId, key: &[u8], mode: LockMode) -> LockSpec {
    let mut prefix = KeyPrefix::default();
    let length = key.len().min(prefix.len());
    prefix[..length].copy_from_slice(&key[..length]);
    LockSpec {
        lock_id: key_hash(tree, key),
        mode,
        target: Target::Key(tree, prefix),
    }
}

/// Builds a transaction's lock request for a span.
pub(crate) fn span_lock(txn: TxnId, span: Span) -> LockSpec {
    LockSpec {
        lock_id: span.lock_id(txn),
        mode: LockMode::Exclusive,
        target: Target::Span(span),
    }
}

/// The state of a transaction that applies to each of its requests.
#[derive(Clone, Copy, Default, Debug, Serialize, Deserialize)]
pub(crate) struct RequestContext {
    /// The number of the latest savepoint that releases locks; 0 before the first. It never decreases, so a rollback to
    /// savepoint `n` releases exactly the locks whose scope is at least `n`.
    pub scope: u64,
    /// The transaction's *lock group*: the transactions of one session, which are all blocked while one of them waits.
    pub group: Option<TxnId>,
}

/// One mode of one lock that has an entry of its own in the lock table.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Grant {
    pub lock_id: LockId,
    pub mode: LockMode,
    scope: u64,
    is_key: bool,
    pub is_range: bool,
    survives_rollback: bool,
}

/// A transaction's grants, from the oldest to the newest.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Grants(pub Vec<Grant>);

impl Grants {
    #[inline]
    pub fn push(
        &mut self,
        LockSpec {
            lock_id,
            mode,
            target,
        }: LockSpec,
        scope: u64,
    ) {
        let survives_rollback = matches!(target, Target::Scratch);
        self.0.push(Grant {
            lock_id,
            mode,
            scope,
            is_key: matches!(target, Target::Key(..) | Target::Span(_) | Target::Ranges),
            is_range: target == Target::Ranges,
            survives_rollback,
        });
    }

    /// Whether further row locks of this scope are packed: it has `scope_max` grants, or all scopes together have 64
    /// times as many.
    #[inline]
    pub fn is_full(&self, scope: u64, scope_max: usize) -> bool {
        let count = self.0.len();
        count >= scope_max && (self.0[count - scope_max].scope == scope || count >= 64 * scope_max)
    }

    /// Removes and returns the key locks among the grants from index `from` on. If `only` is set, removes only that
    /// lock.
    pub fn remove_keys(&mut self, from: usize, only: Option<LockId>) -> Vec<Grant> {
        let is_meant =
            |grant: &mut Grant| grant.is_key && only.is_none_or(|id| id == grant.lock_id);
        let from = from.min(self.0.len());
        self.0.extract_if(from.., is_meant).collect()
    }

    /// Removes the grant with the lock and the mode of `other`.
    pub fn remove(&mut self, other: &Grant) -> Option<Grant> {
        let is_meant = |grant: &Grant| (grant.lock_id, grant.mode) == (other.lock_id, other.mode);
        let at = self.0.iter().rposition(is_meant)?;
        Some(self.0.remove(at))
    }

    /// Removes and returns the grants that a rollback to the savepoint `scope` releases.
    pub fn split_off(&mut self, scope: u64) -> Vec<Grant> {
        let mut released = self
            .0
            .split_off(self.0.partition_point(|grant| grant.scope < scope));
        self.0
            .extend(released.iter().filter(|grant| grant.survives_rollback));
        released.retain(|grant| !grant.survives_rollback);
        released
    }
}
