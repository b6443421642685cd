//! The role of an engine: following a writer as a replica, promotion and handover.
//!
//! - A replica applies redo only to cached pages, one whole MTR at a time. Readers see the MTR after all of its pages
//!   have changed [15]. For an uncached page the pool only records that redo was skipped, so that a fetch in flight is
//!   not mistaken for the latest version.
//! - On a replica, read points <= applied LSN <= VDL.
//! - Promotion keeps the cache. The writer-only state comes from the old writer if it could hand over, and starts empty
//!   otherwise.
//! - All instances of a volume share read points and definitions, so a transaction can continue on the new writer.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, PageId, inject_bug, mark, skip_if_bug};
use aurora_proto::Volume;
use aurora_redo::{History, Op, Record};
use rustc_hash::{FxHashMap, FxHashSet};
use smallvec::SmallVec;

use crate::engine::memory_link::{Delivery, MemoryLink, Redo};
use crate::engine::{CommitState, Engine};
use crate::error::{Attempt, EngineError};
use crate::sync::RwLock;
use crate::sync::atomic::{AtomicBool, Ordering};

/// What an engine may do with its volume.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Role {
    /// The volume's only writer.
    Writer,
    /// A read-only instance that applies the writer's redo.
    Replica {
        /// The writer's name.
        writer: Arc<str>,
    },
    /// A former writer that another instance has replaced.
    Fenced {
        /// The new writer's name.
        writer: Arc<str>,
    },
    /// The engine crashed during a change, so its in-memory state cannot be trusted.
    Crashed,
}

impl Role {
    /// The role's name in status output.
    pub fn name(&self) -> &'static str {
        match self {
            Role::Writer => "writer",
            Role::Replica { .. } => "replica",
            Role::Fenced { .. } => "fenced",
            Role::Crashed => "crashed",
        }
    }
}

/// The role, with an atomic flag for the "is this the writer?" check that every change makes.
pub(crate) struct RoleCell {
    role: RwLock<Role>,
    writes: AtomicBool,
}

impl RoleCell {
    pub fn new(role: Role) -> RoleCell {
        let writes = AtomicBool::new(writes(&role));
        RoleCell {
            role: RwLock::new(role),
            writes,
        }
    }

    /// Sets the role unconditionally. Returns whether the engine had crashed.
    fn set(&self, role: Role) -> bool {
        let mut current = self.role.write();
        self.writes.store(writes(&role), Ordering::Release);
        matches!(std::mem::replace(&mut *current, role), Role::Crashed)
    }

    /// Sets the role, unless the engine has crashed. A crashed engine can only be replaced.
    fn set_unless_crashed(&self, role: Role) {
        let mut current = self.role.write();
        if !matches!(*current, Role::Crashed) {
            self.writes.store(writes(&role), Ordering::Release);
            *current = role;
        }
    }
}

fn writes(role: &Role) -> bool {
    matches!(role, Role::Writer)
}

/// The state that a writer hands to its successor, such as recently changed keys and free space.
pub struct HandOver {
    committing: CommitState,
    crashed: bool,
}

impl HandOver {
    /// The latest commit timestamp that the old writer assigned.
    pub fn last_time_us(&self) -> i64 {
        self.committing.last_time_us
    }

    /// Whether the writer was healthy. From a crashed writer, only the last commit time is used.
    pub fn is_trusted(&self) -> bool {
        !self.crashed
    }
}

/// A guard that is held while an MTR is built. If a panic drops it, the engine is marked as crashed.
pub(crate) struct CrashGuard<'e> {
    role: &'e RoleCell,
    armed: bool,
}

impl CrashGuard<'_> {
    /// Disarms the guard, after the MTR has succeeded or failed without a panic.
    pub fn disarm(mut self) {
        self.armed = false;
    }
}

impl Drop for CrashGuard<'_> {
    fn drop(&mut self) {
        if self.armed {
            self.role.set(Role::Crashed);
        }
    }
}

impl<V: Volume> Engine<V> {
    /// What this engine may do.
    pub fn role(&self) -> Role {
        self.role.role.read().clone()
    }

    /// Whether this engine accepts writes.
    #[inline]
    pub fn is_writer(&self) -> bool {
        self.role.writes.load(Ordering::Acquire)
    }

    /// Fails unless this engine accepts new read-write transactions.
    pub(crate) fn check_begin(&self) -> Attempt<()> {
        match &*self.role.role.read() {
            Role::Writer => Ok(()),
            Role::Replica { writer } => Err(EngineError::ReadOnlyInstance {
                writer: writer.to_string(),
            }
            .into()),
            other => Err(writer_moved_error(other).into()),
        }
    }

    /// Fails after [`Engine::leave`].
    #[inline]
    pub(crate) fn check_not_left(&self) -> Attempt<()> {
        if !self.has_left.load(Ordering::SeqCst) {
            return Ok(());
        }
        let (what, writer) = ("has changed its role", None);
        Err(EngineError::WriterMoved { what, writer }.into())
    }

    /// On a replica, turns a "read-only transaction" error into one that names the writer.
    #[cold]
    pub(crate) fn with_writer(&self, error: EngineError) -> EngineError {
        match (error, &*self.role.role.read()) {
            (EngineError::ReadOnlyTransaction { .. }, Role::Replica { writer }) => {
                let writer = writer.to_string();
                EngineError::ReadOnlyInstance { writer }
            }
            (error, _) => error,
        }
    }

    /// Fails unless this engine is the writer, and arms the crash guard. Called under the commit lock.
    pub(crate) fn begin_change(&self) -> Attempt<CrashGuard<'_>> {
        self.check_not_left()?;
        if self.is_writer() {
            let role = &self.role;
            return Ok(CrashGuard { role, armed: true });
        }
        Err(writer_moved_error(&self.role.role.read()).into())
    }

    /// Ends this engine's role as the writer, and returns the state for its successor. On return, no change is in
    /// progress and none can start.
    pub fn retire(&self, role: Role) -> HandOver {
        let mut committing = self.committing.lock();
        committing.end_claims(&self.geometry);
        let CommitState { spilled, space, .. } = &mut *committing;
        spilled.end_all(space, &self.geometry);
        let mut crashed = false;
        skip_if_bug!(RetiredWrites, crashed = self.role.set(role));
        let newest = self.volume.last_assigned_lsn();
        let fresh = CommitState::new(
            &self.config,
            newest,
            committing.last_time_us,
            committing.branch,
        );
        HandOver {
            committing: std::mem::replace(&mut committing, fresh),
            crashed,
        }
    }

    /// Undoes [`Engine::retire`] after a failover in which no instance took over.
    pub fn resume(&self, handover: HandOver) {
        let mut committing = self.committing.lock();
        *committing = handover.committing;
        match handover.crashed {
            true => drop(self.role.set(Role::Crashed)),
            false => self.role.set_unless_crashed(Role::Writer),
        }
    }

    /// Simulates a crash, for tests. Like a real crash, it does not wait for a change in progress.
    pub fn crash(&self) {
        self.role.set(Role::Crashed);
    }

    /// Lets a retired writer follow the feed from the log's end. Its successor must not write before this.
    pub fn begin_following(&self) {
        let at = self.link.open(|| self.volume.last_assigned_lsn());
        self.pool.lower_floor(at);
        self.published.store(at.0, Ordering::Release);
    }

    /// The link over which this engine follows a writer in the same process. It is closed in any other engine.
    pub fn link(&self) -> &MemoryLink {
        &self.link
    }

    /// The age of the oldest durable commit that waits on this engine's link.
    pub fn link_lag_us(&self, now_us: i64) -> i64 {
        let vdl = self.volume.vdl();
        self.link.lag_us(self.published(), vdl, now_us)
    }

    /// Keeps [`Engine::follow_link`] from running while the guard lives.
    pub fn lock_following(&self) -> impl Sized {
        self.following.lock()
    }

    /// Lets a follower accept read-write transactions, which it forwards to the sequencer.
    pub fn accept_writes(&self) {
        self.role.set_unless_crashed(Role::Writer);
    }

    /// Records the name of the writer that this replica now follows.
    pub fn set_writer(&self, writer: &str) {
        self.role.set_unless_crashed(Role::Replica {
            writer: writer.into(),
        });
    }

    /// Switches a replica's timeline during its writer's [`Engine::rebranch`]. The cache is dropped, and new readers
    /// read at the branch point `at`. The caller holds [`Engine::lock_following`] throughout.
    pub fn rebranch_follower(&self, history: &Arc<History>, at: Lsn) {
        self.pool.rebranch(self.branch() + 1, history, None, at);
        self.published.store(at.0, Ordering::Release);
    }

    /// Applies one MTR to the cached pages, and then makes it visible to readers. Returns the number of pages changed.
    /// The caller passes each MTR once, in order, and only after storage can serve its pages.
    pub(crate) fn apply(&self, redo: &Redo) -> usize {
        self.pool.prepare_for(&redo.mtr.records, redo.time_us());
        let mut by_page: SmallVec<[(PageId, SmallVec<[Record; 2]>); 4]> = SmallVec::new();
        let mut index_of_page = FxHashMap::default();
        let mut replaced = FxHashSet::default();
        for record in redo.records() {
            // Evict a page whose new content is in a blob, because the redo does not contain it. The next read fetches
            // it from storage. A spilled commit (`write::spilled`) can have millions of such pages, so keep their
            // records out of `by_page`.
            if Op::blob_in(&record.op).is_some() && !record.is_repack() {
                skip_if_bug!(
                    ReplicaKeepsReplacedPage,
                    self.pool.forget(record.page, redo.numbered.last)
                );
                replaced.insert(record.page);
            }
            if replaced.contains(&record.page) {
                continue;
            }
            let index = *index_of_page.entry(record.page).or_insert_with(|| {
                by_page.push((record.page, SmallVec::new()));
                by_page.len() - 1
            });
            by_page[index].1.push(record);
        }
        let mut changed = 0;
        for (page, records) in by_page {
            if !replaced.contains(&page) && self.pool.apply(page, records.into_vec()) {
                changed += 1;
            }
        }
        self.advance(redo.numbered.last);
        changed
    }

    /// Applies up to `count_max` MTRs from a replica's link, and returns whether anything has changed.
    ///
    /// `on_progress` gets each applied MTR and the number of pages changed, or `None` if the replica has skipped ahead
    /// with an empty cache.
    pub fn follow_link(
        &self,
        count_max: usize,
        mut on_progress: impl FnMut(Option<(&Redo, usize)>),
    ) -> bool {
        let _following = self.following.lock();
        let is_replica = matches!(*self.role.role.read(), Role::Replica { .. });
        let next = is_replica.then(|| self.link.next(self.volume.vdl(), count_max));
        match next.flatten() {
            None => return false,
            Some(Delivery::UpTo(lsn)) => {
                let has_advanced = self.readable() < lsn;
                self.advance(lsn);
                return has_advanced;
            }
            Some(Delivery::Gap(tip)) => {
                self.pool.restart(tip);
                on_progress(None);
                self.link.consume(tip);
            }
            Some(Delivery::Mtrs(mtrs)) => {
                for redo in &mtrs {
                    on_progress(Some((redo, self.apply(redo))));
                }
                self.link.consume(self.published());
            }
        }
        true
    }

    /// Lets readers read up to `applied`. All redo at or below that LSN must have been applied.
    fn advance(&self, applied: Lsn) {
        self.published.fetch_max(applied.0, Ordering::AcqRel);
    }

    /// Promotes a replica that has applied the whole log, which must end at the VDL. Without a handover the recent
    /// changes are unknown, so open transactions fail whenever a conflict cannot be ruled out.
    pub fn promote(&self, handover: Option<HandOver>, last_time_us: i64) {
        // A step that is under way must end first, or it could apply this engine's own commits a second time.
        let _following = self.following.lock();
        self.link.close();
        let mut committing = self.committing.lock();
        let at = self.volume.vdl();
        let last_time_us = committing.last_time_us.max(last_time_us);
        mark!("a load outlives a forced failover" if handover.is_none() && !self.names.read().loads.is_empty());
        mark!("a load outlives a handover" if handover.is_some() && !self.names.read().loads.is_empty());
        inject_bug!(LoadsForgotten => self.names.write().loads.retain(|_| handover.is_some()));
        *committing = match handover {
            Some(handover) => CommitState {
                // Restart the sweep: a load that ended during the handover has only reset the old writer's position.
                sweep_from: KeyBuf::new(),
                ..handover.committing
            },
            None => CommitState::new(&self.config, at, last_time_us, self.branch()),
        };
        let names = self.names.read();
        let is_in_progress = |load: u64| names.loads.iter().any(|id| u64::from(*id) == load);
        committing.conflicts.watch_only(is_in_progress);
        drop(names);
        // Discard auto-increment ranges from an earlier term as the writer, because other writers have handed out
        // higher values since.
        self.sequences.lock().clear();
        self.pool.lower_floor(at);
        self.published.store(at.0, Ordering::Release);
        self.role.set_unless_crashed(Role::Writer);
    }

    /// Whether the engine has crashed.
    pub fn is_crashed(&self) -> bool {
        matches!(&*self.role.role.read(), Role::Crashed)
    }
}

fn writer_moved_error(role: &Role) -> EngineError {
    let (what, writer) = match role {
        Role::Writer => ("has just taken over", None),
        Role::Replica { writer } => ("has handed over", Some(writer.to_string())),
        Role::Fenced { writer } => ("was fenced", Some(writer.to_string())),
        Role::Crashed => ("has crashed", None),
    };
    EngineError::WriterMoved { what, writer }
}
