//! The role of an engine: following a writer as a replica, promotion and handover.
//!
//! - Redo changes only pages that are cached, an MTR at once: all its pages first, then what readers may read moves
//!   over it [15]. What is not cached is not touched; that something passed is noted, so that a fetch that was asked
//!   for before is not taken for the newest version.
//! - A replica's read points are at or below what it has applied, which is at or below the VDL.
//! - Promotion is local: the cache stays. What only a writer needs comes from the one before, if that could hand it over, and
//!   begins anew otherwise.
//! - Read points and definitions are shared by all instances of a volume, so a transaction goes on at whoever writes.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, Page, PageId, inject_bug, skip_if_bug};
use aurora_proto::{Next, Redo, Volume};
use aurora_redo::{History, Op, Record};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::engine::{Committing, Engine};
use crate::error::{Attempt, EngineError};
use crate::sync::RwLock;
use crate::sync::atomic::{AtomicBool, Ordering};

/// What an engine may do with its volume.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Role {
    /// It writes; there is one.
    Writer,
    /// It follows the writer of this name.
    Replica {
        /// Who writes.
        writer: Arc<str>,
    },
    /// It was the writer, and another took its place without asking.
    Fenced {
        /// Who writes now.
        writer: Arc<str>,
    },
    /// It broke down within a change: what it has in memory cannot be trusted.
    Crashed,
}

impl Role {
    /// The name that the status shows.
    pub fn name(&self) -> &'static str {
        match self {
            Role::Writer => "writer",
            Role::Replica { .. } => "replica",
            Role::Fenced { .. } => "fenced",
            Role::Crashed => "crashed",
        }
    }
}

/// The role, with the question that every change asks beside it.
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

    /// Whatever it was before; tells whether it had broken down.
    fn set(&self, role: Role) -> bool {
        let mut place = self.role.write();
        self.writes.store(writes(&role), Ordering::Release);
        matches!(std::mem::replace(&mut *place, role), Role::Crashed)
    }

    /// The same, but what has broken down stays so: nothing brings it back, it is made anew.
    fn set_unless_crashed(&self, role: Role) {
        let mut place = self.role.write();
        if !matches!(*place, Role::Crashed) {
            self.writes.store(writes(&role), Ordering::Release);
            *place = role;
        }
    }
}

fn writes(role: &Role) -> bool {
    matches!(role, Role::Writer)
}

/// What one writer hands to the next: who changed what lately, and where there is room.
pub struct HandOver {
    committing: Committing,
    crashed: bool,
}

impl HandOver {
    /// The latest commit time that the writer gave.
    pub fn last_time_us(&self) -> i64 {
        self.committing.last_time_us
    }

    /// Whether the writer was well until then. Of one that had broken down only its time is believed.
    pub fn is_trusted(&self) -> bool {
        !self.crashed
    }
}

/// Armed while an MTR is being made: dropped by a panic, it ends the engine.
pub(crate) struct Making<'e> {
    role: &'e RoleCell,
    armed: bool,
}

impl Making<'_> {
    /// The MTR came to an end, good or bad.
    pub fn ended(mut self) {
        self.armed = false;
    }
}

impl Drop for Making<'_> {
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

    /// Whether it takes changes.
    #[inline]
    pub fn is_writer(&self) -> bool {
        self.role.writes.load(Ordering::Acquire)
    }

    /// Whether it takes new read-write transactions; if not, why.
    pub(crate) fn check_begin(&self) -> Attempt<()> {
        match &*self.role.role.read() {
            Role::Writer => Ok(()),
            Role::Replica { writer } => Err(EngineError::ReadOnlyInstance {
                writer: writer.to_string(),
            }
            .into()),
            other => Err(moved(other).into()),
        }
    }

    /// The refusal of a write in a read-only transaction; at a replica, one that says who would take it.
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

    /// Whether it takes a change; if not, why. Under the commit lock.
    pub(crate) fn begin_change(&self) -> Attempt<Making<'_>> {
        if self.is_writer() {
            let role = &self.role;
            return Ok(Making { role, armed: true });
        }
        Err(moved(&self.role.role.read()).into())
    }

    /// Ends this engine as a writer, and gives what the next one goes on with. When this returns, none of its changes is under
    /// way and none will come.
    pub fn retire(&self, role: Role) -> HandOver {
        let mut committing = self.committing.lock();
        committing.end_claims(&self.geometry);
        let mut crashed = false;
        skip_if_bug!(RetiredWrites, crashed = self.role.set(role));
        let newest = self.volume.numbered();
        let anew = Committing::new(
            &self.config,
            newest,
            committing.last_time_us,
            committing.branch,
        );
        HandOver {
            committing: std::mem::replace(&mut committing, anew),
            crashed,
        }
    }

    /// The opposite of [`Engine::retire`], when nobody took over: it goes on as what it was.
    pub fn resume(&self, handed: HandOver) {
        let mut committing = self.committing.lock();
        *committing = handed.committing;
        match handed.crashed {
            true => drop(self.role.set(Role::Crashed)),
            false => self.role.set_unless_crashed(Role::Writer),
        }
    }

    /// As if it had broken down: for tests of what then happens. Waits for nothing, as a crash does not.
    pub fn crash(&self) {
        self.role.set(Role::Crashed);
    }

    /// Makes a follower of an engine that has everything up to `at`, and nothing above it.
    pub fn become_replica(&self, writer: &str, at: Lsn) {
        self.pool.lower_floor(at);
        self.published.store(at.0, Ordering::Release);
        self.set_writer(writer);
    }

    /// Lets a follower in another process take read-write transactions, which it forwards.
    pub fn accept_writes(&self) {
        self.role.set_unless_crashed(Role::Writer);
    }

    /// The writer that this engine follows has this name now.
    pub fn set_writer(&self, writer: &str) {
        self.role.set_unless_crashed(Role::Replica {
            writer: writer.into(),
        });
    }

    /// Begins anew as a follower with an empty cache: nothing up to `joined` will be told.
    pub fn rejoin(&self, joined: Lsn) {
        self.pool.restart(joined);
    }

    /// Goes over to another branch of the volume together with its writer, within [`Engine::rebranch`]: what is cached is dropped,
    /// and readers read at the branch point `at`.
    pub fn rebranch_follower(&self, history: &Arc<History>, at: Lsn) {
        self.pool.rebranch(self.branch() + 1, history, None, at);
        self.published.store(at.0, Ordering::Release);
    }

    /// Applies one MTR to the pages that are cached, then lets readers see it. MTRs come in order, each once, and none
    /// before its pages can be fetched. Gives the number of pages that were changed.
    pub fn apply(&self, redo: &Redo) -> usize {
        self.apply_with(redo, Vec::new())
    }

    /// The same, given some of the pages as the MTR has left them.
    pub(crate) fn apply_with(&self, redo: &Redo, results: Vec<Arc<Page>>) -> usize {
        let mut results: FxHashMap<_, _> = (results.into_iter())
            .map(|page| (page.id(), page))
            .collect();
        let mut by_page: SmallVec<[(PageId, SmallVec<[Record; 2]>); 4]> = SmallVec::new();
        let mut places = FxHashMap::default();
        for record in redo.records() {
            let place = *places.entry(record.page).or_insert_with(|| {
                by_page.push((record.page, SmallVec::new()));
                by_page.len() - 1
            });
            by_page[place].1.push(record);
        }
        let mut changed = 0;
        for (page, records) in by_page {
            // A page whose content comes from a blob is read from storage when it is wanted.
            let refers = |record: &Record| Op::blob_in(&record.op).is_some() && !record.is_repack();
            if records.iter().any(refers) {
                self.pool.forget(page, redo.numbered.last);
            } else if self
                .pool
                .apply(page, records.into_vec(), results.remove(&page))
            {
                changed += 1;
            }
        }
        self.advance(redo.numbered.last);
        changed
    }

    /// Takes a replica's next step in the redo stream, and returns whether anything has changed.
    ///
    /// `taken` gets each LSN that it reaches. With it come the MTR and the number of changed pages, except after a rejoin.
    pub fn follow_redo(
        &self,
        next: Next,
        vdl: Lsn,
        mut taken: impl FnMut(Lsn, Option<(&Redo, usize)>),
    ) -> bool {
        match next {
            Next::Nothing => {
                // It has taken all there is up to the VDL.
                let is_news = self.readable() < vdl;
                self.advance(vdl);
                return is_news;
            }
            Next::Rejoin(tip) => {
                self.rejoin(tip);
                taken(tip, None);
            }
            Next::Apply(mtrs) => {
                for redo in &mtrs {
                    taken(redo.numbered.last, Some((redo, self.apply(redo))));
                }
            }
        }
        true
    }

    /// Readers may read up to here: everything at or below it has been applied.
    pub fn advance(&self, applied: Lsn) {
        self.published.fetch_max(applied.0, Ordering::AcqRel);
    }

    /// Makes a follower the writer. It has applied everything up to the VDL, and nothing above it exists. Without a hand-over,
    /// transactions that are open find a changed row where they cannot know whether it was changed.
    pub fn promote(&self, handed: Option<HandOver>, last_time_us: i64) {
        let mut committing = self.committing.lock();
        let at = self.volume.vdl();
        let last_time_us = committing.last_time_us.max(last_time_us);
        inject_bug!(LoadsForgotten => self.names.write().loads.retain(|_| handed.is_some()));
        *committing = match handed {
            Some(handed) => Committing {
                // What ended meanwhile told the one before, who had given this away.
                sweep_from: KeyBuf::new(),
                ..handed.committing
            },
            None => Committing::new(&self.config, at, last_time_us, self.branch()),
        };
        let names = self.names.read();
        let is_under_way = |load: u64| names.loads.iter().any(|id| u64::from(*id) == load);
        committing.conflicts.watch_only(is_under_way);
        drop(names);
        // What it reserved when it was the writer before lies below what others have given since.
        self.sequences.lock().clear();
        self.pool.lower_floor(at);
        self.published.store(at.0, Ordering::Release);
        self.role.set_unless_crashed(Role::Writer);
    }

    /// Whether it has broken down.
    pub fn is_crashed(&self) -> bool {
        matches!(&*self.role.role.read(), Role::Crashed)
    }
}

fn moved(role: &Role) -> EngineError {
    let (what, writer) = match role {
        Role::Writer => ("has just taken over", None),
        Role::Replica { writer } => ("has handed over", Some(writer.to_string())),
        Role::Fenced { writer } => ("was fenced", Some(writer.to_string())),
        Role::Crashed => ("has crashed", None),
    };
    EngineError::WriterMoved { what, writer }
}
