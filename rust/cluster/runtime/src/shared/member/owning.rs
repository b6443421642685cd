//! Runs a member on the sequencer while its process is the owner, and moves it there and back.
//!
//! Nothing is stopped for a move. A step that has begun on the other engine gets no lock and commits nothing there, and
//! is retried. A wait that the old owner can no longer end continues at the next one.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_engine::{Attempt, Commit, Engine, InheritedPages, Txn};
use aurora_instance::instance::Instance;
use aurora_instance::instance::volume::InstanceVolume;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::Interrupt;
use aurora_page::Lsn;
use aurora_proto::Volume;
use aurora_volume::options::OpenOptions;

use crate::cluster::Cluster;
use crate::shared::member::join::RETRY;
use crate::shared::member::{Core, Member};
use crate::shared::owner::own_member::Sequencer;
use crate::shared::owner::{NewSequencer, Owner};

impl Member {
    /// Returns the engine on which the member's next step runs: the sequencer, or else its follower.
    #[inline]
    pub fn engine(&self) -> Arc<Instance> {
        self.core.engine()
    }

    /// Whether the member's commits must go through [`Member::forward`].
    #[inline]
    pub fn forwards(&self) -> bool {
        self.core.sequencer.read().is_none()
    }

    /// Makes a transaction that has just begun on [`Member::engine`] this member's.
    #[inline]
    pub fn adopt(&self, txn: &mut Txn) {
        self.core.instance.adopt_txn(txn);
    }

    /// Fails if this process is the owner, and its volume takes no commits.
    #[inline]
    pub fn check_own_volume(&self) -> Result<()> {
        let Some(own) = self.core.sequencer() else {
            return Ok(());
        };
        (own.cluster.check_writable()).or_else(|error| own.has_left().then_some(()).ok_or(error))
    }

    /// As [`Cluster::committing`].
    #[inline]
    pub fn committing(
        &self,
        engine: &Engine<InstanceVolume>,
        commit: impl FnOnce(&Engine<InstanceVolume>) -> Attempt<Commit>,
    ) -> Attempt<Commit> {
        let commit = match self.core.sequencer() {
            Some(own) => own.cluster.committing(engine, commit),
            None => commit(engine),
        };
        if commit.as_ref().is_ok_and(|it| it.lsn > it.after) {
            self.note_write();
        }
        commit
    }

    /// Makes the commits up to a durable LSN visible in all processes. Call it before a caller learns of one, by its
    /// acknowledgement or by a read [18].
    #[inline]
    pub fn publish(&self, durable: Lsn) {
        self.core.publish(durable);
    }
}

impl Core {
    #[inline]
    pub(super) fn publish(&self, durable: Lsn) {
        if durable.0 > self.published.load(Ordering::Acquire) {
            self.publish_durable();
        }
    }

    #[inline(never)]
    fn publish_durable(&self) {
        let published = match &*self.sequencer.read() {
            Some(own) => own.publish_durable(),
            // The owner has published it before it told the follower.
            None => self.volume.vdl(),
        };
        self.published.fetch_max(published.0, Ordering::AcqRel);
    }

    #[inline]
    pub(super) fn sequencer(&self) -> Option<Arc<Sequencer>> {
        self.sequencer.read().clone()
    }

    #[inline]
    pub(super) fn engine(&self) -> Arc<Instance> {
        match &*self.sequencer.read() {
            Some(own) => own.cluster.engine(),
            None => self.instance.clone(),
        }
    }

    /// Runs work on the sequencer's cluster. If that fails because the owner is leaving, waits until the member has left
    /// it too, and returns `None`.
    pub(super) fn at_sequencer<T>(
        &self,
        own: &Arc<Sequencer>,
        interrupt: Interrupt<'_>,
        work: impl FnOnce(&Cluster, Interrupt<'_>) -> Result<T>,
    ) -> Result<Option<T>> {
        let is_interrupted = Cell::new(false);
        // An owner that was cut off from its nodes may wait for long, while its successor has the answer.
        let should_stop = || {
            is_interrupted.set(is_interrupted.get() || interrupt());
            is_interrupted.get() || own.is_abandoned()
        };
        let done = work(&own.cluster, &should_stop);
        self.publish(own.cluster.vdl());
        match done {
            Err(_) if !is_interrupted.get() && own.has_left() => {
                let is_over = || self.sequencer().is_none_or(|it| !Arc::ptr_eq(&it, own));
                self.wait_link(interrupt, |_| is_over().then_some(Ok(None)))
            }
            done => done.map(Some),
        }
    }

    /// Becomes the owner, unless another process has. `applied` is the LSN up to which the follower's state is exact,
    /// and `can_resume` is cleared if a failure leaves it at none.
    pub(super) fn take_over(
        &self,
        options: OpenOptions,
        applied: Lsn,
        can_resume: &mut bool,
    ) -> Result<Option<Owner>> {
        let (follower, mut inherited) = (&self.instance, None::<InheritedPages>);
        let succession = self.succession.lock().clone();
        let old = self.state.link.lock().history.clone();
        let mut create = |new: NewSequencer<'_>| {
            let at = new.volume.last_assigned_lsn();
            let keeps_locks = new.holders.contains(&self.state.member_id);
            let _commits = self.state.commits.lock();
            let (sequencer, pages) = follower.take_over(
                (new.volume, new.config),
                (&old, applied),
                (new.history, keeps_locks),
                || self.state.switch(self, new.history, at, at),
            )?;
            inherited = Some(pages);
            Ok(sequencer)
        };
        let owner = (self.owner_finder).try_own(options, succession, &mut create, &|| false);
        match (&owner, inherited) {
            (Ok(Some(owner)), Some(pages)) => {
                if !(owner.cluster().engine()).inherit(pages, owner.missed_after(applied)) {
                    follower.rejoined();
                }
                self.run_on(owner);
            }
            (_, Some(_)) => *can_resume = follower.follow_again(None, |_| {}),
            (_, None) => {}
        }
        owner
    }

    /// Starts to run on the sequencer, whose table has the follower's locks.
    pub(super) fn run_on(&self, owner: &Owner) {
        let own = Arc::new(owner.seat(&self.instance));
        let parts = own.cluster.parts();
        // A distributed cluster whose writer has failed gets another, which knows the outcome of each commit.
        let (volume, is_distributed) = (Arc::downgrade(&parts.volume), self.direct.is_some());
        let is_replaced =
            move || is_distributed && volume.upgrade().is_some_and(|it| it.failure().is_some());
        (parts.volume.completions).redirect(self.completions.clone(), Box::new(is_replaced));
        self.instance.accept_writes();
        self.published.store(0, Ordering::Release);
        *self.sequencer.write() = Some(own);
    }

    /// Goes back to the follower if this process has given up its ownership. Returns whether the follower's state is
    /// then exact, or `None` if nothing has changed.
    pub(super) fn leave_sequencer(&self) -> Option<bool> {
        let own = self.sequencer().filter(|_| self.owner.lock().is_none())?;
        // A planned close makes commits of its own, which the follower must have too.
        let has_lost_lease =
            || (self.owner_finder.locator.as_ref()).is_some_and(|it| it.has_lost_lease(false));
        while self.hand_overs.is_running() && !has_lost_lease() {
            self.check_open().ok()?;
            std::thread::park_timeout(RETRY);
        }
        own.abandon();
        let volume = &own.cluster.parts().volume;
        let switch = |at: Lsn| {
            self.state
                .switch(self, &volume.history(), at, volume.vdl().min(at))
        };
        let is_exact = (self.instance).follow_again(Some(&own.cluster.engine()), switch);
        self.state.forget_position();
        *self.sequencer.write() = None;
        for (lsn, id) in volume.completions.take_waiting() {
            self.notify_durable(lsn, id);
        }
        drop(self.state.link.lock());
        self.changed.notify_all();
        Some(is_exact)
    }

    /// Releases what a closing member has at its sequencer, around the owner's close.
    pub(super) fn close_sequencer(&self, close: impl FnOnce() -> Result<()>) -> Result<()> {
        self.state.commits.lock().keep_locks();
        self.instance.release_locks();
        let closed = close();
        if let Some(own) = self.sequencer() {
            let waiting = own.cluster.completions().take_waiting().into_iter();
            (self.completions).push(waiting.map(|(_, id)| (id, Err(Error::Closed))).collect());
        }
        closed
    }
}
