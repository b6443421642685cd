//! Keeps a statement's reads at the state in which it began, while it locks and writes rows.
//!
//! In `UPDATE t SET v = (SELECT sum(v) FROM t u WHERE u.id <= t.id)`, the subquery of the second row must not see the new
//! value of the first. Nor may it see a later commit, although at READ COMMITTED each lock moves the transaction to the
//! newest state. So the transaction stays in the statement's view, and leaves it only within [`Env::at_newest`].

use aurora_datum::Result;
use aurora_engine::{Frozen, Isolation, Snapshot};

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

impl Env<'_, '_> {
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
            let writes = txn.freeze();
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
