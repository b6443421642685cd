//! Keeps the private pages of spilled commits (`write::spilled`) valid while other commits continue.
//!
//! A spilled commit can take an hour, so it blocks fewer MTRs than a large commit does (`engine::claims`). Any number
//! of them run at once on unrelated tables, and an MTR on another table never waits.
//!
//! | The spilled commit | Another MTR that changes it |
//! |---|---|
//! | *claims* each page that it changes, and each leaf that it reads | waits |
//! | *watches* each inner page that it only reads | proceeds, and the commit repeats its current batch of rows |
//!
//! The commit checks its foreign keys at a snapshot, without claims. From then on it *guards* its own side of each key:
//! an MTR whose foreign key check reads a guarded tree waits, because it cannot see the commit's rows. For example, once
//! the parents of new orders were checked, the deletion of a customer waits. An update of a customer does not.

use std::sync::{Arc, Weak};

use aurora_page::{Geometry, ObjectId, PageId, inject_bug};
use aurora_proto::Volume;
use rustc_hash::FxHashSet;

use crate::engine::Engine;
use crate::engine::upload::Upload;
use crate::error::{Attempt, Stop};
use crate::storage::edit::Edit;
use crate::storage::free_space::FreeSpace;

/// The claims of one spilled commit.
pub(crate) struct CommitClaims {
    id: u64,
    /// The claims expire when the commit drops its `Upload`.
    holder: Weak<Upload>,
    /// The tables that the commit writes.
    tables: Vec<ObjectId>,
    pub pages: FxHashSet<PageId>,
    pub watched: FxHashSet<PageId>,
    /// Whether another MTR has changed a watched page.
    pub is_disturbed: bool,
    pub guarded: Vec<ObjectId>,
}

/// The claims of all spilled commits in progress.
#[derive(Default)]
pub(crate) struct SpilledClaims {
    commits: Vec<CommitClaims>,
    last_id: u64,
}

impl SpilledClaims {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.commits.is_empty()
    }

    /// Begins claims that last as long as `holder`, and returns their id, which is never 0.
    ///
    /// Waits for any spilled commit that writes one of `tables`, or one of their foreign key parents and children
    /// (`related`). Two commits therefore never claim the same page.
    pub fn begin(
        &mut self,
        holder: &Arc<Upload>,
        tables: Vec<ObjectId>,
        related: &[ObjectId],
    ) -> Attempt<u64> {
        let is_needed = |table: &ObjectId| tables.contains(table) || related.contains(table);
        if let Some(other) = self.live().find(|other| other.tables.iter().any(is_needed)) {
            return Err(Stop::WaitSpilledCommit(other.id));
        }
        self.last_id += 1;
        self.commits.push(CommitClaims {
            id: self.last_id,
            holder: Arc::downgrade(holder),
            tables,
            pages: FxHashSet::default(),
            watched: FxHashSet::default(),
            is_disturbed: false,
            guarded: Vec::new(),
        });
        Ok(self.last_id)
    }

    /// The claims of `holder`. After a failover or a backtrack there are none, and the commit must start again.
    pub fn of(&mut self, holder: &Arc<Upload>) -> Attempt<&mut CommitClaims> {
        let mut commits = self.commits.iter_mut();
        (commits.find(|claims| claims.holder.as_ptr() == Arc::as_ptr(holder))).ok_or(Stop::Yield)
    }

    fn live(&self) -> impl Iterator<Item = &CommitClaims> {
        (self.commits.iter()).filter(|claims| claims.holder.strong_count() > 0)
    }

    /// Decides whether a finished MTR may be appended.
    pub fn admit(&mut self, edit: &Edit<'_>) -> Attempt<()> {
        let footprint = &edit.effects.footprint;
        let pages = || (edit.work.pages()).chain(footprint.split_leaves.iter().copied());
        if (footprint.claims).is_some_and(|own| self.live().all(|claims| claims.id != own)) {
            return Err(Stop::Yield);
        }
        inject_bug!(SpilledClaimIgnored => return Ok(()));
        for claims in (self.commits.iter_mut()).filter(|it| Some(it.id) != footprint.claims) {
            if pages().any(|page| claims.pages.contains(&page))
                || (footprint.checked_trees.iter()).any(|tree| claims.guarded.contains(tree))
            {
                return Err(Stop::WaitSpilledCommit(claims.id));
            }
            claims.is_disturbed |= pages().any(|page| claims.watched.contains(&page));
        }
        Ok(())
    }

    /// Ends the claims and the reserved extents of the commits that have been completed or dropped.
    pub fn end_lapsed(&mut self, space: &mut FreeSpace, geometry: &Geometry) {
        for claims in (self.commits).extract_if(.., |claims| claims.holder.strong_count() == 0) {
            space.end_reservations(claims.id, geometry);
        }
    }

    /// Ends the claims and the reserved extents of all commits.
    pub fn end_all(&mut self, space: &mut FreeSpace, geometry: &Geometry) {
        for claims in self.commits.drain(..) {
            space.end_reservations(claims.id, geometry);
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Answers [`Stop::WaitSpilledCommit`]: whether that commit is still in progress.
    pub fn is_committing(&self, id: u64) -> bool {
        (self.committing.lock().spilled.live()).any(|claims| claims.id == id)
    }

    /// Answers [`Stop::StoreBlobs`]. Returns `None` if the commit has to start again.
    pub fn upload_of(&self, id: u64) -> Option<Arc<Upload>> {
        let committing = self.committing.lock();
        let claims = committing.spilled.live().find(|claims| claims.id == id)?;
        claims.holder.upgrade()
    }

    /// Whether any spilled commit is in progress.
    pub fn has_spilled_commit(&self) -> bool {
        self.committing.lock().spilled.live().next().is_some()
    }
}
