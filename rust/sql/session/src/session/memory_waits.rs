//! Finds the deadlocks in which a statement waits for memory, and the holder of that memory waits for its locks.

use aurora_session::{Awaited, Interruptible, admin};
use aurora_sql_system::client::Activities;
use rustc_hash::FxHashSet;

use super::database::SqlDatabase;

/// A younger wait for a lock may have begun or ended while the lock table was read.
const SETTLED_US: i64 = 500_000;

impl SqlDatabase {
    /// Tells each connection that waits for memory whether anybody waits for its locks. If nobody does, it is in no
    /// deadlock, and can outlast the lock waits of others. A server calls this regularly.
    pub fn check_memory_waits(&self, interrupt: &dyn Fn() -> bool) {
        let Some(activities) = &self.defaults.activities else {
            return;
        };
        let mut waiters = activities.list();
        waiters.retain(|of| of.waits.awaited() == Some(Awaited::Memory));
        if waiters.is_empty() {
            return;
        }
        let blockers = self.blockers(activities, interrupt);
        for waiter in waiters {
            let may_block = blockers.as_ref().is_none_or(|all| all.contains(&waiter.id));
            waiter.waits.note_blocking(may_block);
        }
    }

    /// The connections whose locks are awaited. `None` if the lock table does not explain every wait.
    fn blockers(
        &self,
        activities: &Activities,
        interrupt: &dyn Fn() -> bool,
    ) -> Option<FxHashSet<i32>> {
        let settled_us = aurora_runtime::wall_us() - SETTLED_US;
        let only_waiters = admin::LockEntries { tables: Vec::new() };
        let entries = self.db.call(Interruptible(interrupt), only_waiters).ok()?;
        let connections = activities.transactions();
        let connection_of = |txn| connections.get(txn).copied();
        let waits = || entries.iter().filter(|of| !of.blockers.is_empty());
        let blocked: FxHashSet<_> = waits().filter_map(|of| connection_of(&of.txn)).collect();
        let is_unexplained = activities
            .list()
            .iter()
            .any(|of| match of.waits.lock_wait_us() {
                Some(began) => began < settled_us && !blocked.contains(&of.id),
                None => of.waits.awaited() == Some(Awaited::Writer),
            });
        if is_unexplained {
            return None;
        }
        waits()
            .flat_map(|of| &of.blockers)
            .map(connection_of)
            .collect()
    }
}
