//! Lists the advisory locks of the sessions in this process, for monitoring. The engine keeps only hashes of their names.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aurora_engine::TxnId;
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};

/// The session behind each pair of a lock's name and a transaction.
type Sessions = FxHashMap<(String, TxnId), u64>;

/// The advisory locks that the sessions of a database hold or wait for.
#[derive(Debug, Default)]
pub struct Claims {
    sessions: Mutex<Sessions>,
    session_count: AtomicU64,
}

impl Claims {
    fn with<T: Default>(&self, work: impl FnOnce(&mut Sessions) -> T) -> T {
        // A fork may inherit the mutex locked.
        let sessions = self.sessions.try_lock_for(Duration::from_secs(1));
        sessions
            .map(|mut sessions| work(&mut sessions))
            .unwrap_or_default()
    }

    /// The names of the locks.
    pub fn names(&self) -> Vec<String> {
        let names: FxHashSet<_> =
            self.with(|all| all.keys().map(|(name, _)| name.clone()).collect());
        Vec::from_iter(names)
    }

    /// The transactions that hold or wait for them, each with its session.
    pub(super) fn transactions(&self) -> Vec<(TxnId, u64)> {
        self.with(|all| {
            all.iter()
                .map(|((_, txn), session)| (*txn, *session))
                .collect()
        })
    }

    /// A new session's access to them.
    pub fn claimant(self: &Arc<Claims>) -> Claimant {
        Claimant {
            claims: self.clone(),
            session: self.session_count.fetch_add(1, Ordering::Relaxed),
        }
    }
}

/// One session among the [`Claims`]. The default knows of no other.
#[derive(Clone, Default)]
pub struct Claimant {
    claims: Arc<Claims>,
    pub(super) session: u64,
}

impl Claimant {
    /// Lists a lock that a transaction of the session is about to request.
    pub(super) fn claim(&self, name: &str, txn: TxnId) -> Claim {
        let (claims, key) = (self.claims.clone(), (name.to_owned(), txn));
        claims.with(|all| all.insert(key.clone(), self.session));
        Claim { claims, key }
    }
}

/// An entry of the [`Claims`]. Dropping it removes the entry.
pub(super) struct Claim {
    claims: Arc<Claims>,
    key: (String, TxnId),
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.claims.with(|all| all.remove(&self.key));
    }
}
