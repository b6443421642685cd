//! Keeps a stable or immutable function at the state that its caller reads, although it may call a volatile one.

use aurora_datum::Result;
use aurora_engine::{Attempt, Frozen, Snapshot, Txn};
use aurora_session::{Engine, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;

pub(super) struct CallerView {
    snapshot: Snapshot,
    writes: Frozen,
    /// Whether the caller reads the frozen writes too.
    is_shared: bool,
    /// The latest state to which a volatile function has moved the transaction.
    newest: Snapshot,
}

impl CallerView {
    pub fn enter(txn: &Transaction, host: &dyn Host) -> Result<CallerView> {
        let enter = |_: &Engine, txn: &mut Txn| {
            let (writes, is_shared) = txn
                .read_frozen(None)
                .map_or_else(|| (txn.freeze(), false), |of| (of, true));
            txn.read_frozen(Some(writes.clone()));
            Attempt::Ok(CallerView {
                snapshot: txn.hold_snapshot(),
                writes,
                is_shared,
                newest: txn.hold_snapshot(),
            })
        };
        txn.later_step(Via(host), enter).or_sql()
    }

    /// Returns to it after work that may have called a volatile function.
    pub fn enter_again(&mut self, txn: &Transaction, host: &dyn Host) -> Result<()> {
        let enter = |_: &Engine, txn: &mut Txn| {
            txn.advance_to(&self.newest);
            self.newest = txn.return_to(&self.snapshot);
            txn.read_frozen(Some(self.writes.clone()));
            Attempt::Ok(())
        };
        txn.later_step(Via(host), enter).or_sql()
    }

    pub fn leave(self, txn: &Transaction, host: &dyn Host) -> Result<()> {
        let leave = |_: &Engine, txn: &mut Txn| {
            txn.advance_to(&self.newest);
            txn.read_frozen(self.is_shared.then(|| self.writes.clone()));
            Attempt::Ok(())
        };
        txn.later_step(Via(host), leave).or_sql()
    }
}
