//! Lets a member's callers wait for the feed, for durability and for row locks.

use std::time::{Duration, Instant};

use aurora_engine::LockWait;
use aurora_engine::member::{Link, SyncWait};
use aurora_instance::instance::lock_wait::Waiter;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::check_interrupt;
use aurora_os::util::waiters::Parker;
use aurora_page::Lsn;
use aurora_volume::remote::EPOCH_CHECK_TTL;

use crate::cluster::Cluster;
use crate::shared::member::{Core, Member};
use crate::shared::owner::own_member::Sequencer;
use crate::shared::socket::POLL;

impl Member {
    /// Whether a transaction that begins now sees every commit that was acknowledged in any process [18]. Always true
    /// on a replica, which is allowed to lag.
    #[inline]
    pub fn is_current(&self) -> bool {
        let core = &self.core;
        let has_all = match &*core.sequencer.read() {
            Some(own) => !own.cluster.is_closed(),
            None => core.state.has_every_commit(),
        };
        has_all && (!self.is_distributed() || self.is_confirmed()) || !core.instance.is_writer()
    }

    fn is_confirmed(&self) -> bool {
        (self.core.confirmed.lock()).is_some_and(|at| at.elapsed() < EPOCH_CHECK_TTL)
    }

    /// Waits until the member has everything that is durable at the owner now.
    ///
    /// # Errors
    /// `OwnerUnavailable`, [`Error::Closed`], [`Error::Interrupted`].
    pub fn sync(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let is_trusted = || !self.forwards() && self.is_confirmed();
        let checks_epoch = self.is_distributed() && self.core.instance.is_writer() && !is_trusted();
        self.sync_confirming(checks_epoch, interrupt)
    }

    /// Waits until the member sees the effects of a call that the owner has answered. Unlike [`Member::sync`], this
    /// needs no check of the owner's epoch.
    ///
    /// # Errors
    /// As [`Member::sync`].
    pub fn catch_up(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.sync_confirming(false, interrupt)
    }

    fn sync_confirming(&self, checks_epoch: bool, interrupt: &dyn Fn() -> bool) -> Result<()> {
        if !checks_epoch && (self.core.sequencer()).is_some_and(|own| !own.cluster.is_closed()) {
            return Ok(());
        }
        let asked = checks_epoch.then(Instant::now);
        (self.core).wait_synced(SyncWait::catch_up(checks_epoch), interrupt)?;
        let mut confirmed = self.core.confirmed.lock();
        *confirmed = asked.max(*confirmed);
        Ok(())
    }

    /// Whether `lsn` is durable and on the current timeline, so that no recovery or backtrack has discarded it.
    #[inline]
    pub fn is_durable_in_timeline(&self, lsn: Lsn) -> bool {
        self.core.is_durable_in_timeline(lsn)
    }

    /// Waits until an LSN that the member has applied is durable.
    ///
    /// # Errors
    /// [`Error::WriterCrashed`] if the LSN was lost; the error that stopped the volume; otherwise as for
    /// [`Member::sync`].
    pub fn wait_durable(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.core.wait_durable(lsn, interrupt)
    }

    /// As [`Cluster::can_acknowledge`].
    #[inline]
    pub fn can_acknowledge(&self, lsn: Lsn) -> bool {
        self.core.has_reached(lsn, Cluster::can_acknowledge)
    }

    /// As [`Member::wait_durable`], for the caller that has made the commit. See [`Cluster::wait_to_acknowledge`].
    ///
    /// # Errors
    /// As [`Member::wait_durable`].
    pub fn wait_to_acknowledge(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        (self.core).wait_for(lsn, interrupt, Cluster::wait_to_acknowledge)
    }

    /// Whether a later owner's recovery has discarded the commit at `lsn`, which therefore has not happened [17].
    pub fn was_discarded(&self, lsn: Lsn) -> bool {
        !self.core.state.link.lock().has(lsn)
    }

    /// Posts `id` to the completion queue once `lsn` is durable or the wait has failed. Does not block.
    pub fn notify_durable(&self, lsn: Lsn, id: u64) {
        self.core.notify_durable(lsn, id);
    }

    /// Waits until the member has reconnected, so that its connection counter exceeds `generation`. Returns the new
    /// owner's name.
    pub(super) fn wait_successor(
        &self,
        generation: u64,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<String> {
        self.core.wait_link(interrupt, |link| {
            (link.is_up && link.generation > generation).then(|| Ok(link.owner_name.clone()))
        })
    }

    /// Waits for the owner's reply to a lock request. The caller then retries its operation, which sees either the
    /// grant or the timeout.
    ///
    /// # Errors
    /// [`Error::Closed`], [`Error::Interrupted`].
    pub fn wait_lock(
        &self,
        wait: &LockWait,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.core.wait_lock(wait, limit, interrupt)
    }

    /// Returns the number of this member's transactions that are waiting for a lock.
    pub fn lock_waiters(&self) -> usize {
        self.core.lock_waiters.count()
    }

    /// Posts `id` to the completion queue once the lock wait is over. Does not block.
    pub fn notify_lock(&self, wait: &LockWait, id: u64) {
        let core = &self.core;
        core.lock_waiters.register(wait.txn, Waiter::Event(id));
        let outcome = core.check_open();
        let is_over = outcome.is_err() || !core.instance.is_lock_awaited(wait);
        if is_over && core.lock_waiters.unregister(wait.txn) {
            core.completions.push(vec![(id, outcome)]);
        }
    }

    /// Asks the owner to time out a lock wait that has lasted for `waited`. The wait ends when the owner replies.
    pub fn cancel_lock_wait(&self, wait: &LockWait, waited: Duration) {
        self.core.cancel_lock_wait(wait, waited);
    }

    /// Abandons a lock wait without waiting for the owner's reply.
    pub fn abandon_lock_wait(&self, wait: &LockWait) {
        self.core.abandon_lock_wait(wait);
    }
}

impl Core {
    /// Whether `lsn` is an earlier owner's, and not on the sequencer's timeline. Its cluster knows only its own losses.
    #[inline]
    fn was_lost_before(&self, own: &Sequencer, lsn: Lsn) -> bool {
        !self.state.is_recent(lsn)
            && (own.cluster.parts().volume.history().origin_of(lsn)).is_none()
    }

    /// Whether `lsn` is durable and on the current timeline. At the sequencer, `check` decides.
    #[inline]
    fn has_reached(&self, lsn: Lsn, check: impl FnOnce(&Cluster, Lsn) -> bool) -> bool {
        if let Some(own) = &*self.sequencer.read() {
            return check(&own.cluster, lsn) && !self.was_lost_before(own, lsn);
        }
        self.state.is_durable(lsn)
    }

    #[inline]
    fn is_durable_in_timeline(&self, lsn: Lsn) -> bool {
        self.has_reached(lsn, Cluster::is_durable_in_timeline)
    }

    pub(super) fn wait_durable(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.wait_for(lsn, interrupt, Cluster::wait_durable)
    }

    /// Waits until `lsn` is durable. At the sequencer, `wait` does that.
    fn wait_for(
        &self,
        lsn: Lsn,
        interrupt: &dyn Fn() -> bool,
        wait: fn(&Cluster, Lsn, &dyn Fn() -> bool) -> Result<()>,
    ) -> Result<()> {
        while let Some(own) = self.sequencer() {
            if self.was_lost_before(&own, lsn) {
                return Err(Error::WriterCrashed);
            }
            let wait =
                |cluster: &Cluster, interrupt: &dyn Fn() -> bool| wait(cluster, lsn, interrupt);
            if self.at_sequencer(&own, interrupt, wait)?.is_some() {
                return Ok(());
            }
        }
        if self.is_durable_in_timeline(lsn) {
            return Ok(());
        }
        self.wait_synced(SyncWait::durable(lsn), interrupt)
    }

    pub(super) fn wait_lock(
        &self,
        wait: &LockWait,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let (begun, parker) = (Instant::now(), Parker::current());
        let mut has_polled = false;
        loop {
            self.lock_waiters
                .register(wait.txn, Waiter::Thread(parker.clone()));
            let left = limit.map(|limit| limit.saturating_sub(begun.elapsed()));
            if left == Some(Duration::ZERO) {
                self.cancel_lock_wait(wait, begun.elapsed());
            }
            // A timeout is asked for again until the owner answers, and a close wakes only those that had registered.
            has_polled &= left != Some(Duration::ZERO) && self.check_open().is_ok();
            let poll = self.lock_waiters.poll_interval(has_polled);
            let pause = left
                .filter(|left| !left.is_zero())
                .unwrap_or(poll)
                .min(poll);
            let woken = !self.instance.is_lock_awaited(wait) || parker.park(pause);
            self.lock_waiters.unregister(wait.txn);
            if !self.instance.is_lock_awaited(wait) {
                return Ok(());
            }
            has_polled = !woken;
            let abort_check = match !woken && interrupt() {
                true => Err(Error::Interrupted),
                false => self.check_open(),
            };
            abort_check.inspect_err(|_| self.abandon_lock_wait(wait))?;
        }
    }

    fn abandon_lock_wait(&self, wait: &LockWait) {
        if let Some(locks) = self.instance.forwarded_locks() {
            locks.forget(wait);
        }
        self.lock_waiters.unregister(wait.txn);
    }

    pub(super) fn notify_durable(&self, lsn: Lsn, id: u64) {
        // The guard keeps the member from leaving the sequencer before the wait is registered there.
        if let Some(own) = &*self.sequencer.read() {
            return match self.was_lost_before(own, lsn) {
                true => self.completions.push(vec![(id, Err(Error::WriterCrashed))]),
                false => own.cluster.notify_durable(lsn, id),
            };
        }
        let mut link = self.state.link.lock();
        let failed = || self.check_owner(&link).err().map(Err);
        match self.state.outcome(&link, lsn).or_else(failed) {
            Some(outcome) => self.completions.push(vec![(id, outcome)]),
            None => self.state.await_durable(&mut link, lsn, id),
        }
    }

    pub(super) fn cancel_lock_wait(&self, wait: &LockWait, waited: Duration) {
        if let Some(locks) = self.instance.forwarded_locks() {
            locks.time_out(wait, u64::try_from(waited.as_millis()).unwrap_or(u64::MAX));
        }
    }

    pub(super) fn check_owner(&self, link: &Link) -> Result<()> {
        self.check_open()?;
        link.unavailable().map_or(Ok(()), |error| Err(error.into()))
    }

    /// Waits until the callback returns a result for the link's state, or the owner is unavailable.
    pub(super) fn wait_link<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        mut check: impl FnMut(&mut Link) -> Option<Result<T>>,
    ) -> Result<T> {
        loop {
            let mut link = self.state.link.lock();
            let until = Instant::now() + POLL;
            loop {
                if let Some(outcome) = check(&mut link) {
                    return outcome;
                }
                self.check_owner(&link)?;
                let Some(left) = until.checked_duration_since(Instant::now()) else {
                    break;
                };
                self.changed.wait_for(&mut link, left);
            }
            // Unlock before `interrupt` runs signal handlers, which may use the cluster.
            drop(link);
            check_interrupt(interrupt)?;
        }
    }

    fn wait_synced(&self, mut wait: SyncWait, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.wait_link(interrupt, |link| self.state.poll(link, &mut wait))
    }

    /// Completes these waits of event loops, and wakes the threads that wait on the link.
    pub(super) fn wake(&self, ended: Vec<(u64, Result<()>)>) {
        self.completions.push(ended);
        self.changed.notify_all();
    }

    /// Fails the commits in flight and the waits for durability.
    pub(super) fn fail_waits(&self, error: &dyn Fn() -> Error) {
        self.wake(self.state.fail_waits(self, error));
    }
}
