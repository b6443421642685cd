//! Finds deadlocks among the advisory locks of the sessions in this process.
//!
//! The engine finds those among transactions. But each lock of a session has a transaction of its own, so the engine
//! cannot know that a holder waits.

use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aurora_engine::{EngineError, LockMode, LockName, LockWaitPolicy, TxnId, WaitsFor};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

#[derive(Clone, Copy, Debug)]
struct Asked {
    session: u64,
    txn: TxnId,
    mode: LockMode,
}

#[derive(Debug, Default)]
struct Queues {
    /// For each lock its holders, and then its waiters in the order of their arrival. A session is there at most once.
    by_lock: FxHashMap<String, Vec<Asked>>,
    /// The lock for which each session waits.
    waits: FxHashMap<u64, String>,
}

impl Queues {
    /// The session's request, with each of those that keep it waiting.
    fn blockers(&self, session: u64) -> Option<(&str, Asked, impl Iterator<Item = &Asked>)> {
        let (name, queue) = self.by_lock.get_key_value(self.waits.get(&session)?)?;
        let place = queue.iter().position(|asked| asked.session == session)?;
        let own = queue[place];
        let conflicts =
            move |other: &&Asked| (own.mode, other.mode) != (LockMode::Share, LockMode::Share);
        Some((name, own, queue[..place].iter().filter(conflicts)))
    }

    /// The waits that lead from a session back to it.
    fn cycle(&self, start: u64) -> Option<Vec<WaitsFor>> {
        let (mut reached_by, mut next) = (FxHashMap::default(), vec![start]);
        while !reached_by.contains_key(&start) {
            let Some((name, waiter, blockers)) = self.blockers(next.pop()?) else {
                continue;
            };
            for blocker in blockers {
                if let Entry::Vacant(new) = reached_by.entry(blocker.session) {
                    new.insert((name, waiter, blocker.txn));
                    next.push(blocker.session);
                }
            }
        }
        let (mut cycle, mut session) = (Vec::new(), start);
        while cycle.is_empty() || session != start {
            let (name, waiter, holder) = reached_by[&session];
            let lock = LockName {
                table: name.to_owned(),
                key: String::new(),
            };
            cycle.push(WaitsFor {
                txn: waiter.txn,
                lock,
                holder,
            });
            session = waiter.session;
        }
        cycle.reverse();
        Some(cycle)
    }
}

/// The advisory locks that the sessions of a database hold or wait for.
#[derive(Debug, Default)]
pub struct Claims {
    queues: Mutex<Queues>,
    sessions: AtomicU64,
}

impl Claims {
    fn with<T>(&self, work: impl FnOnce(&mut Queues) -> T) -> Option<T> {
        // A fork may inherit the mutex locked.
        let queues = self.queues.try_lock_for(Duration::from_secs(1));
        queues.map(|mut queues| work(&mut queues))
    }

    /// The names of the locks.
    pub fn names(&self) -> Vec<String> {
        self.with(|queues| Vec::from_iter(queues.by_lock.keys().cloned()))
            .unwrap_or_default()
    }

    /// The transactions that hold or wait for them, each with its session.
    pub(super) fn transactions(&self) -> Vec<(TxnId, u64)> {
        let all = self.with(|queues| {
            Vec::from_iter(
                queues
                    .by_lock
                    .values()
                    .flatten()
                    .map(|of| (of.txn, of.session)),
            )
        });
        all.unwrap_or_default()
    }

    /// A new session's access to them.
    pub fn claimant(self: &Arc<Claims>) -> Claimant {
        Claimant {
            claims: self.clone(),
            session: self.sessions.fetch_add(1, Ordering::Relaxed),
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
    /// Joins the queue of a lock that the session does not hold, unless the wait would never end.
    ///
    /// Only a session that `holds_others` can close a cycle, because nobody waits for the last in a queue.
    pub(super) fn claim(
        &self,
        name: &str,
        txn: TxnId,
        (mode, waiting): (LockMode, LockWaitPolicy),
        holds_others: bool,
    ) -> Result<Claim, EngineError> {
        let (session, claim) = (
            self.session,
            Claim {
                of: self.clone(),
                name: name.to_owned(),
            },
        );
        let cycle = self.claims.with(|queues| {
            let queue = queues.by_lock.entry(name.to_owned()).or_default();
            queue.push(Asked { session, txn, mode });
            if waiting != LockWaitPolicy::Wait {
                return None;
            }
            queues.waits.insert(session, name.to_owned());
            let cycle = holds_others.then(|| queues.cycle(session))??;
            // No other session must become a victim of the same cycle.
            queues.waits.remove(&session);
            Some(cycle)
        });
        match cycle.flatten() {
            Some(cycle) => Err(EngineError::Deadlock { cycle }),
            None => Ok(claim),
        }
    }
}

/// A session's place in the queue of a lock. Dropping it leaves the queue.
pub(super) struct Claim {
    of: Claimant,
    name: String,
}

impl Claim {
    /// Records that the session has got the lock.
    pub fn grant(&self) {
        let session = self.of.session;
        self.of.claims.with(|queues| {
            queues.waits.remove(&session);
            if let Some(queue) = queues.by_lock.get_mut(&self.name)
                && let Some(place) = queue.iter().position(|asked| asked.session == session)
            {
                queue[..=place].rotate_right(1);
            }
        });
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let session = self.of.session;
        self.of.claims.with(|queues| {
            // A session that waits releases nothing, so this is the claim for which it has waited.
            queues.waits.remove(&session);
            if let Some(queue) = queues.by_lock.get_mut(&self.name) {
                queue.retain(|asked| asked.session != session);
                if queue.is_empty() {
                    queues.by_lock.remove(&self.name);
                }
            }
        });
    }
}
