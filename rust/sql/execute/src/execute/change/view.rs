//! Keeps a statement's reads at the state in which it began, while it locks and writes rows.
//!
//! In `UPDATE t SET v = (SELECT sum(v) FROM t u WHERE u.id <= t.id)`, the subquery of the second row must not see the new
//! value of the first. Nor may it see a later commit, although at READ COMMITTED each lock moves the transaction to the
//! newest state. So the transaction stays in the statement's view, and leaves it only within [`Env::at_newest`].
//!
//! A cursor keeps its view while the transaction runs other statements, and enters it again for each fetch.

use aurora_datum::Result;
use aurora_engine::{Frozen, Isolation, Snapshot, Txn};
use aurora_session::ForkSafe;
use aurora_sql_catalog::SqlTable;

use crate::execute::env::Env;

pub(in crate::execute) struct View {
    /// `None` if the transaction has only one snapshot.
    snapshots: Option<Snapshots>,
    /// The transaction's writes before the statement.
    writes: Frozen,
}

struct Snapshots {
    statement: Snapshot,
    newest: Snapshot,
}

/// The view of a cursor between two fetches.
pub(in crate::execute) struct KeptView {
    snapshot: ForkSafe<Snapshot>,
    writes: Frozen,
}

/// The writes that the transaction reads. Within a stable function, they are those that its caller does.
fn present_writes(txn: &mut Txn) -> Frozen {
    let outer = txn.read_frozen(None);
    txn.read_frozen(outer.clone());
    outer.unwrap_or_else(|| txn.freeze())
}

impl Env<'_, '_> {
    /// What the transaction reads at present.
    pub fn keep_view(&self) -> Result<KeptView> {
        self.step(|_, txn| {
            Ok(KeptView {
                snapshot: ForkSafe::new(txn.hold_snapshot()),
                writes: present_writes(txn),
            })
        })
    }

    /// Does work in a kept view, and then returns to the view of whatever statement has asked for it.
    pub fn in_kept_view<T>(
        &mut self,
        kept: &KeptView,
        work: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let (view, outer_snapshot, outer_writes) = self.step(|_, txn| {
            let outer_snapshot = txn.hold_snapshot();
            let newest = txn.return_to(&kept.snapshot);
            let statement = txn.hold_snapshot();
            let view = Box::new(View {
                snapshots: Some(Snapshots { statement, newest }),
                writes: kept.writes.clone(),
            });
            let outer_writes = txn.read_frozen(Some(kept.writes.clone()));
            Ok((view, outer_snapshot, outer_writes))
        })?;
        self.caches.view = Some(view);
        let (result, left) = (work(self), self.leave_view());
        let statement = &self.run.statement;
        // After a lock, the transaction must stay at the state that the lock has shown it.
        let may_lock = statement.writes || statement.calls_volatile_routine();
        let returned = self.step(|_, txn| {
            if outer_writes.is_some() || !may_lock {
                txn.return_to(&outer_snapshot);
            }
            txn.read_frozen(outer_writes.clone());
            Ok(())
        });
        result.and_then(|result| left.and(returned).map(|()| result))
    }

    /// Whether the transaction has written a row since the statement's view began.
    pub fn is_written_since_view(&self, table: &SqlTable, key: &[u8]) -> Result<bool> {
        if self.caches.view.is_none() {
            return Ok(false);
        }
        self.step(|_, txn| {
            let then = txn.change_of(table.table(), key)?;
            let view = txn.read_frozen(None);
            let now = txn.change_of(table.table(), key);
            txn.read_frozen(view);
            Ok(then != now?)
        })
    }

    /// Does work whose reads see the present state throughout.
    pub fn holding_view<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.caches.view.is_some() {
            return work(self);
        }
        let view = self.step(|_, txn| {
            let snapshots = (txn.isolation() == Isolation::ReadCommitted).then(|| Snapshots {
                statement: txn.hold_snapshot(),
                newest: txn.hold_snapshot(),
            });
            let writes = present_writes(txn);
            Ok(Box::new(View { snapshots, writes }))
        })?;
        self.enter_view(view)?;
        let (result, left) = (work(self), self.leave_view());
        result.and_then(|result| left.map(|_| result))
    }

    /// Does work that locks or writes rows, or that must see the statement's own writes.
    #[inline]
    pub fn at_newest<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let view = match self.caches.view {
            Some(_) => self.leave_view()?,
            None => None,
        };
        let result = work(self);
        if let Some(view) = view {
            self.enter_view(view)?;
        }
        result
    }

    fn enter_view(&mut self, mut view: Box<View>) -> Result<()> {
        self.step(|_, txn| {
            if let Some(snapshots) = &mut view.snapshots {
                snapshots.newest = txn.return_to(&snapshots.statement);
            }
            txn.read_frozen(Some(view.writes.clone()));
            Ok(())
        })?;
        self.caches.view = Some(view);
        Ok(())
    }

    fn leave_view(&mut self) -> Result<Option<Box<View>>> {
        let Some(view) = self.caches.view.take() else {
            return Ok(None);
        };
        self.step(|_, txn| {
            if let Some(snapshots) = &view.snapshots {
                txn.advance_to(&snapshots.newest);
            }
            txn.read_frozen(None);
            Ok(())
        })?;
        Ok(Some(view))
    }

    pub fn advance_to(&self, later: &Snapshot) -> Result<()> {
        self.step(|_, txn| {
            txn.advance_to(later);
            Ok(())
        })
    }
}
