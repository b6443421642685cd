//! The private pages of a spilled commit, and the batches that change them.
//!
//! A batch runs the ordinary B+tree code in an MTR that is never logged. If the batch succeeds, its drafts become
//! private pages. If it stops half-way, as for a missing page, only that batch is repeated. Private pages that the last
//! batch did not use move to a temporary file. Keys ascend, so few are read again before the upload.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use aurora_page::{Lsn, ObjectId, Page, PageId, PageKind};
use aurora_proto::Volume;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::engine::upload::{PageGroup, Upload};
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;
use crate::spill::SpillBlock;
use crate::storage::btree::Found;
use crate::storage::calls::CallSource;
use crate::storage::deferred::{Claimant, Deferred, Reservation};
use crate::storage::edit::Edit;
use crate::storage::free_space::FreeSpace;
use crate::storage::mtr::BuiltMtr;

/// A batch ends once it has read or changed this many pages.
const BATCH_PAGES: usize = 128;

/// The memory that a reference in the last MTR takes in the engine, the volume and the followers together.
const REFERENCE_BYTES: u64 = 400;
/// A last MTR up to this size proceeds even if no memory is free.
const LAST_MTR_BYTES_ALWAYS: u64 = 16 << 20;

/// A page in memory.
struct Cached {
    page: Arc<Page>,
    /// Whether the current batch has read or changed the page.
    is_used: bool,
    /// Whether the page has changes that the temporary file lacks.
    is_unsaved: bool,
}

/// The pages that a spilled commit has changed, allocated and freed so far.
pub(super) struct PrivatePages {
    pub upload: Arc<Upload>,
    /// The id of the commit's claims.
    pub claims: u64,
    /// The allocated pages.
    pub deferred: Deferred,
    pub freed: Vec<PageId>,
    /// If set, batches read unchanged pages at this LSN instead of claiming them.
    pub read_at: Option<Lsn>,
    branch: u64,
    cache: FxHashMap<PageId, Cached>,
    saved: FxHashMap<PageId, (PageKind, SpillBlock)>,
    /// The extents that a failed batch has reserved.
    spare: Vec<Reservation>,
    /// The maximum number of changes in the next batch.
    batch_limit: usize,
}

/// The progress of a batch.
pub(super) struct Batch<'b> {
    /// The number of changes that are completely applied.
    pub done: usize,
    limit: usize,
    pages_read: &'b Cell<usize>,
    /// The newest commit at the time of the last claim.
    claimed_at: &'b Cell<Lsn>,
}

impl Batch<'_> {
    pub fn is_full(&self, edit: &Edit<'_>) -> bool {
        let pages = self.pages_read.get().max(edit.work.draft_count());
        self.done >= self.limit || (self.done > 0 && pages >= BATCH_PAGES)
    }

    /// Looks for the key of the next change. Returns `None` if the batch should end before that change.
    pub fn find(&self, edit: &mut Edit<'_>, tree: &Table, key: &[u8]) -> Attempt<Option<Found>> {
        if self.is_full(edit) {
            return Ok(None);
        }
        let found = edit.find(tree, key);
        // An error must name an LSN that includes its cause, and the leaf may be newer than the batch.
        edit.at = edit.at.max(self.claimed_at.get());
        match found {
            // Keep the work so far. The next batch asks for the page.
            Err(Stop::NeedPage { .. }) if self.done > 0 => Ok(None),
            found => found.map(Some),
        }
    }
}

impl PrivatePages {
    pub fn new(upload: Arc<Upload>, claims: u64, branch: u64) -> PrivatePages {
        PrivatePages {
            upload,
            claims,
            deferred: Deferred::default(),
            freed: Vec::new(),
            read_at: None,
            branch,
            cache: FxHashMap::default(),
            saved: FxHashMap::default(),
            spare: Vec::new(),
            batch_limit: usize::MAX,
        }
    }

    /// Runs a batch of changes to one tree. Returns the number that `apply` has applied, and its result. After a stop,
    /// the pages are as before.
    pub fn run_batch<V: Volume, T>(
        &mut self,
        engine: &Engine<V>,
        now_us: i64,
        apply: impl FnOnce(&mut Edit<'_>, &mut Batch<'_>) -> Attempt<T>,
    ) -> Attempt<(usize, T)> {
        self.forget_stale_pages(engine)?;
        let (mut unused, pages_read) = (FreeSpace::default(), Cell::new(0));
        let claimed_at = Cell::new(Lsn::NONE);
        let mut batch = Batch {
            claimed_at: &claimed_at,
            done: 0,
            limit: self.batch_limit,
            pages_read: &pages_read,
        };
        let (branch, open_extent) = (self.branch, self.deferred.reservations.last().copied());
        let source = PageSource {
            engine,
            now_us,
            claimed_at: &claimed_at,
            pages: RefCell::new(&mut *self),
            pages_read: &pages_read,
        };
        let mut edit = engine.edit(&mut unused, now_us, branch);
        edit.work.detach_unlogged(&source);
        edit.calls = CallSource::Direct;
        edit.deferred.reservations.extend(open_extent);
        let applied = apply(&mut edit, &mut batch);
        let (deferred, built) = (edit.deferred, edit.work.suspend()?);
        match applied.and_then(|applied| self.claim_drafts(engine, &built).map(|()| applied)) {
            Ok(applied) => {
                self.batch_limit = usize::MAX;
                self.deferred.reservations.pop();
                self.deferred.reservations.extend(deferred.reservations);
                self.freed.extend(deferred.freed);
                self.adopt(built)?;
                Ok((batch.done, applied))
            }
            Err(stop) => {
                // End the next batch before the change that stopped, so that its further stops repeat no other work. If
                // another MTR has changed a watched page, halve the batch, so that it fits between two such MTRs.
                let divisor = if stop == Stop::Yield { 2 } else { 1 };
                self.batch_limit = (batch.done / divisor).max(1);
                let new = &deferred.reservations[usize::from(open_extent.is_some())..];
                (self.spare).extend(new.iter().rev().map(|it| Reservation { taken: 0, ..*it }));
                Err(stop)
            }
        }
    }

    /// Drops the watched pages from memory if another MTR has changed one.
    fn forget_stale_pages<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<()> {
        let mut committing = engine.committing.lock();
        let claims = committing.spilled.of(&self.upload)?;
        if std::mem::take(&mut claims.is_disturbed) {
            self.cache.retain(|id, _| !claims.watched.contains(id));
            claims.watched.clear();
        }
        Ok(())
    }

    /// Claims the pages that a batch has changed, if all that it has read is still current.
    fn claim_drafts<V: Volume>(&self, engine: &Engine<V>, built: &BuiltMtr) -> Attempt<()> {
        let mut committing = engine.committing.lock();
        let claims = committing.spilled.of(&self.upload)?;
        if claims.is_disturbed {
            return Err(Stop::Yield);
        }
        for page in built.pages() {
            // Any other page is claimed already, or is new.
            if claims.watched.remove(&page.id()) {
                claims.pages.insert(page.id());
            }
        }
        Ok(())
    }

    fn adopt(&mut self, built: BuiltMtr) -> Result<(), EngineError> {
        for page in built.into_pages() {
            let id = page.id();
            self.saved.remove(&id);
            if page.kind() == PageKind::Free {
                self.cache.remove(&id);
                continue;
            }
            let cached = Cached {
                page: Arc::new(page),
                is_used: true,
                is_unsaved: true,
            };
            self.cache.insert(id, cached);
        }
        self.evict(|cached| !std::mem::take(&mut cached.is_used))
    }

    fn evict(&mut self, is_evicted: fn(&mut Cached) -> bool) -> Result<(), EngineError> {
        for (id, cached) in self.cache.extract_if(|_, cached| is_evicted(cached)) {
            if cached.is_unsaved {
                let block = self.upload.save(&cached.page)?;
                self.saved.insert(id, (cached.page.kind(), block));
            }
        }
        Ok(())
    }

    /// Ends the changes, and passes the pages to the upload. Batches can still read them.
    pub fn finish<V: Volume>(&mut self, engine: &Engine<V>) -> Result<(), EngineError> {
        self.evict(|_| true)?;
        self.freed.sort_unstable();
        let (geometry, mut staged) = (&engine.geometry, FxHashSet::default());
        for reservation in self
            .deferred
            .stageable(geometry, engine.config.staged_bytes)
        {
            reservation.staged = reservation.taken;
            staged.insert(Some(reservation.extent));
        }
        let group = |id, kind| match kind {
            PageKind::Overflow if staged.contains(&geometry.extent_of(id)) => PageGroup::Staged,
            PageKind::Inner => PageGroup::Inner,
            _ => PageGroup::Rows,
        };
        let pages = self
            .saved
            .iter()
            .map(|(&id, &(kind, block))| (group(id, kind), id, block));
        let pages: Vec<_> = pages.collect();
        let references = pages
            .iter()
            .filter(|(group, ..)| *group != PageGroup::Staged);
        let (what, got) = (
            EngineError::FREE_MEMORY,
            references.count() as u64 * REFERENCE_BYTES,
        );
        let limit = LAST_MTR_BYTES_ALWAYS.max((engine.config.free_memory)() as u64);
        if got > limit {
            return Err(EngineError::TransactionTooLarge { what, limit, got });
        }
        self.upload.set_pages(pages, engine.volume.spent().next().0);
        Ok(())
    }

    /// Frees the memory that only batches need.
    pub fn end_batches(&mut self) {
        (self.cache, self.saved) = Default::default();
    }
}

/// Gives a batch its pages and extents.
struct PageSource<'s, V: Volume> {
    engine: &'s Engine<V>,
    now_us: i64,
    pages: RefCell<&'s mut PrivatePages>,
    pages_read: &'s Cell<usize>,
    claimed_at: &'s Cell<Lsn>,
}

impl<V: Volume> PageSource<'_, V> {
    fn claim_head(&self, holder: &Arc<Upload>, id: PageId) -> Attempt<Arc<Page>> {
        let mut committing = self.engine.committing.lock();
        let claims = committing.spilled.of(holder)?;
        // The batch may have reached this page through a stale one.
        if claims.is_disturbed {
            return Err(Stop::Yield);
        }
        let head = self.engine.pool.head(id, self.engine.volume.vdl())?;
        self.claimed_at.set(self.engine.published());
        match head.kind() {
            PageKind::Inner => claims.watched.insert(id),
            _ => claims.pages.insert(id),
        };
        Ok(head)
    }
}

impl<V: Volume> Claimant for PageSource<'_, V> {
    fn claim(&self, id: PageId) -> Attempt<Arc<Page>> {
        let mut pages = self.pages.borrow_mut();
        if let Some(cached) = pages.cache.get_mut(&id) {
            cached.is_used = true;
            return Ok(cached.page.clone());
        }
        let page = match (pages.saved.get(&id), pages.read_at) {
            (Some((_, block)), _) => Arc::new(pages.upload.read(id, *block)?),
            (None, Some(at)) => self.engine.pool.at(id, at, self.engine.volume.vdl())?,
            (None, None) => self.claim_head(&pages.upload, id)?,
        };
        self.pages_read.set(self.pages_read.get() + 1);
        let cached = Cached {
            page: page.clone(),
            is_used: true,
            is_unsaved: false,
        };
        pages.cache.insert(id, cached);
        Ok(page)
    }

    fn reserve(&self, object: ObjectId, near: PageId) -> Attempt<Reservation> {
        let mut pages = self.pages.borrow_mut();
        if let Some(spare) = pages.spare.pop_if(|spare| spare.object == object) {
            return Ok(spare);
        }
        let reserve = |edit: &mut Edit<'_>, _: &_| {
            edit.check_branch(pages.branch)?;
            edit.reserve_extent(object, near, pages.claims)
        };
        let turn = MtrConcurrency::Concurrent;
        let reserved = (self.engine).mutate(turn, self.now_us, reserve, |_, _, _| {});
        Ok(reserved?.0)
    }
}
