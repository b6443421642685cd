//! Lets one large commit build its pages without the commit lock, while other commits continue.
//!
//! The large commit claims each page before it first reads it. An MTR that would change a claimed page waits. So
//! everything that the large commit has read is still current when it takes the lock to get its LSNs. The claims also
//! last while it *stages* its new pages: logs them in small MTRs ahead of its final one (`storage::staging`).
//!
//! ```text
//!   large commit   claims and reads pages 7 and 8
//!   commit A       changes page 9: proceeds
//!   commit B       changes page 8: gets Stop::WaitCommit
//!   large commit   takes the commit lock, gets its LSNs and ends its claims
//!   commit B       retries on the new version of page 8
//! ```

use std::cell::RefCell;
use std::sync::{Arc, Weak};

use aurora_page::{Geometry, Lsn, ObjectId, Page, PageId, inject_bug};
use aurora_proto::Volume;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::engine::{CommitState, Engine};
use crate::error::{Attempt, Stop};
use crate::storage::deferred::{Claimant, Reservation};
use crate::storage::edit::Edit;
use crate::txn::Txn;

/// The id under which the large commit reserves extents. No spilled commit has it.
const LARGE_COMMIT: u64 = 0;

/// The claims of the large commit.
pub(crate) struct Claimed {
    /// The pages that the large commit has read.
    pages: FxHashSet<PageId>,
    /// The large commit holds the strong reference. Its claims expire when it drops that reference.
    holder: Weak<()>,
    /// The last LSN of the new pages that the large commit has logged in advance.
    staged_to: Lsn,
}

/// How an MTR relates to a large commit that is being built.
#[derive(Clone, Copy)]
pub(crate) enum MtrConcurrency {
    /// The MTR may change definitions or whole trees, so it waits for the large commit.
    Serial,
    /// The MTR may commit before the large commit, unless it changes a claimed page.
    Concurrent,
    /// The MTR is part of the large commit.
    Large,
}

impl MtrConcurrency {
    /// Runs `make` under the commit lock, unless the MTR has to wait.
    #[inline]
    pub fn take<T>(
        self,
        claimed: Option<&Claimed>,
        edit: &mut Edit<'_>,
        make: impl FnOnce(&mut Edit<'_>) -> Attempt<T>,
    ) -> Attempt<T> {
        // A backtrack or a change of the writer ends the claims, and the large commit starts again.
        if let (MtrConcurrency::Serial, Some(_)) | (MtrConcurrency::Large, None) = (self, claimed) {
            return Err(Stop::WaitCommit);
        }
        let made = make(edit);
        let (MtrConcurrency::Concurrent, Some(claimed)) = (self, claimed) else {
            return made;
        };
        inject_bug!("a claimed page is changed" => return made);
        match made {
            Ok(_) if edit.work.pages().any(|page| claimed.pages.contains(&page)) => {
                Err(Stop::WaitCommit)
            }
            // The large commit may have reserved the last free extents, so wait instead of growing the volume.
            Err(Stop::NeedSegment) => Err(Stop::WaitCommit),
            made => made,
        }
    }
}

impl CommitState {
    /// Ends the claims of each large or spilled commit that has been completed or dropped.
    #[inline]
    pub fn end_lapsed_claims(&mut self, geometry: &Geometry) {
        if self
            .claimed
            .as_ref()
            .is_some_and(|it| it.holder.strong_count() == 0)
        {
            self.end_claims(geometry);
        }
        if !self.spilled.is_empty() {
            self.spilled.end_lapsed(&mut self.space, geometry);
        }
    }

    fn claims(&mut self, geometry: &Geometry) -> Option<&Claimed> {
        self.end_lapsed_claims(geometry);
        self.claimed.as_ref()
    }

    /// Ends the claims and reservations of the large commit, if there is one.
    pub fn end_claims(&mut self, geometry: &Geometry) {
        self.claimed = None;
        self.space.end_reservations(LARGE_COMMIT, geometry);
    }
}

/// Claims pages and reserves extents on behalf of the large commit while it is built.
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
        claimed.pages.insert(page);
        let head = self.engine.pool.head(page, self.engine.volume.vdl())?;
        drop(committing);
        self.heads.borrow_mut().insert(page, head.clone());
        Ok(head)
    }

    fn reserve(&self, object: ObjectId, near: PageId) -> Attempt<Reservation> {
        let reserve = |edit: &mut Edit<'_>, _: &_| edit.reserve_extent(object, near, LARGE_COMMIT);
        let reserved =
            (self.engine).mutate(MtrConcurrency::Large, self.now_us, reserve, |_, _, _| {});
        Ok(reserved?.0)
    }
}

impl<V: Volume> Engine<V> {
    /// Whether the transaction is big enough to commit as a large commit, which builds its pages without the commit
    /// lock.
    #[inline]
    pub fn is_large(&self, txn: &Txn) -> bool {
        (txn.changes() as u64).max(txn.bytes() >> 10) >= self.config.large_changes
            || txn.commits_in_batches()
    }

    /// Answers [`Stop::WaitCommit`]. It waits for another thread's computation, never for I/O.
    ///
    /// If the large commit is waiting for storage, returns the last LSN that it has staged. The caller then polls
    /// again.
    pub fn wait_for_large_commit(&self) -> Option<Lsn> {
        let _between_steps = self.large_commit.lock();
        Some(self.committing.lock().claims(&self.geometry)?.staged_to)
    }

    /// Revokes the claims of a large commit that has made no progress beyond `staged_to`. That commit then restarts.
    ///
    /// This breaks a cycle: back-pressure stops the commit, and the thread that would relieve it waits for the claims.
    pub fn restart_large_commit(&self, staged_to: Lsn) {
        let _between_steps = self.large_commit.lock();
        let mut committing = self.committing.lock();
        if (committing.claims(&self.geometry)).is_some_and(|it| it.staged_to == staged_to) {
            committing.end_claims(&self.geometry);
        }
    }

    /// Whether a large commit has begun to stage its pages.
    pub fn is_staging(&self) -> bool {
        (self.committing.lock().claims(&self.geometry)).is_some_and(|it| it.staged_to != Lsn::NONE)
    }

    /// Begins claims that last as long as `holder`. The caller must hold the `large_commit` mutex.
    pub(crate) fn begin_claims(
        &self,
        holder: &Arc<()>,
        now_us: i64,
    ) -> Attempt<impl Claimant + use<'_, V>> {
        let mut committing = self.committing.lock();
        if committing.claims(&self.geometry).is_some() {
            return Err(Stop::WaitCommit);
        }
        committing.claimed = Some(Claimed {
            pages: FxHashSet::default(),
            holder: Arc::downgrade(holder),
            staged_to: Lsn::NONE,
        });
        Ok(Claims {
            engine: self,
            now_us,
            heads: RefCell::default(),
        })
    }

    /// Records the holder's progress for waiters. Returns false if its claims were revoked.
    pub(crate) fn renew_claims(&self, holder: &Arc<()>, staged_to: Lsn) -> bool {
        match &mut self.committing.lock().claimed {
            Some(claimed) if claimed.holder.ptr_eq(&Arc::downgrade(holder)) => {
                claimed.staged_to = staged_to;
                true
            }
            _ => false,
        }
    }
}
