//! Lets one large commit build its pages without the commit lock, while other commits continue.
//!
//! The large commit claims each page before it first reads it. An MTR that would change a claimed page waits. So all that
//! the large commit has read is still true when it takes the lock to be numbered, as if it had been built then.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_page::{Geometry, ObjectId, Page, PageId, inject_bug};
use aurora_proto::Volume;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::engine::{Committing, Engine};
use crate::error::{Attempt, Stop};
use crate::storage::deferred::{Claimant, Reservation};
use crate::storage::edit::Edit;
use crate::txn::Txn;

/// How an MTR relates to a large commit that is being built.
#[derive(Clone, Copy)]
pub(crate) enum Turn {
    /// It may change definitions or whole trees, so it waits.
    Alone,
    /// It goes first, unless it changes a claimed page.
    Beside,
    /// It belongs to the large commit.
    Large,
}

impl Turn {
    /// Runs `make` under the commit lock, unless the MTR has to wait.
    #[inline]
    pub fn take<T>(
        self,
        claimed: Option<&FxHashSet<PageId>>,
        edit: &mut Edit<'_>,
        make: impl FnOnce(&mut Edit<'_>) -> Attempt<T>,
    ) -> Attempt<T> {
        // A backtrack or a change of the writer ends the claims, and the large commit starts again.
        if let (Turn::Alone, Some(_)) | (Turn::Large, None) = (self, claimed) {
            return Err(Stop::WaitCommit);
        }
        let made = make(edit);
        let (Turn::Beside, Some(claimed)) = (self, claimed) else {
            return made;
        };
        inject_bug!("a claimed page is changed" => return made);
        match made {
            Ok(_) if edit.work.pages().any(|page| claimed.contains(&page)) => Err(Stop::WaitCommit),
            // The last free extents may only be reserved.
            Err(Stop::NeedSegment) => Err(Stop::WaitCommit),
            made => made,
        }
    }
}

impl Committing {
    /// Ends the claims and reservations of the large commit, if there is one.
    pub fn end_claims(&mut self, geometry: &Geometry) {
        self.claimed = None;
        self.space.end_reservations(geometry);
    }
}

/// The claims of the large commit. Dropping it ends them.
struct Claims<'e, V: Volume> {
    engine: &'e Engine<V>,
    now_us: i64,
    heads: RefCell<FxHashMap<PageId, Arc<Page>>>,
}

impl<V: Volume> Claimant for Claims<'_, V> {
    fn claim(&self, page: PageId) -> Attempt<Arc<Page>> {
        if let Some(head) = self.heads.borrow().get(&page) {
            return Ok(head.clone());
        }
        let mut committing = self.engine.committing.lock();
        let claimed = committing.claimed.as_mut().ok_or(Stop::WaitCommit)?;
        claimed.insert(page);
        let head = self.engine.pool.head(page, self.engine.volume.vdl())?;
        drop(committing);
        self.heads.borrow_mut().insert(page, head.clone());
        Ok(head)
    }

    fn reserve(&self, object: ObjectId, near: PageId) -> Attempt<Reservation> {
        let reserve = |edit: &mut Edit<'_>, _: &_| edit.reserve_extent(object, near);
        let reserved = (self.engine).mutate(Turn::Large, self.now_us, reserve, |_, _, _| {});
        Ok(reserved?.0)
    }
}

impl<V: Volume> Drop for Claims<'_, V> {
    fn drop(&mut self) {
        let engine = self.engine;
        engine.committing.lock().end_claims(&engine.geometry);
    }
}

impl<V: Volume> Engine<V> {
    /// Whether the transaction's commit takes long, and lets other commits pass meanwhile.
    #[inline]
    pub fn is_large(&self, txn: &Txn) -> bool {
        (txn.changes() as u64).max(txn.bytes() >> 10) >= self.config.large_changes
    }

    /// Answers [`Stop::WaitCommit`]. It waits for another thread's computation, never for I/O.
    pub fn wait_for_large_commit(&self) {
        drop(self.large_commit.lock());
    }

    /// Runs a large commit. Its claims last until it returns.
    pub(crate) fn claiming<T>(&self, now_us: i64, commit: impl FnOnce(&dyn Claimant) -> T) -> T {
        let _only_one = self.large_commit.lock();
        self.committing.lock().claimed = Some(FxHashSet::default());
        commit(&Claims {
            engine: self,
            now_us,
            heads: RefCell::default(),
        })
    }
}
