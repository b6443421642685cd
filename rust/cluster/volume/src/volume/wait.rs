//! Waits for an LSN to become durable: by blocking a thread, which may lead a group commit meanwhile, or through the
//! completion queue.

use std::time::Duration;

use aurora_os::error::{Error, Result};
use aurora_os::sync::atomic::Ordering;
use aurora_os::sync::planted;
use aurora_os::util::waiters::Parker;
use aurora_page::Lsn;
use aurora_proto::Volume;

use super::{ClusterVolume, INTERRUPT_EVERY};
use crate::volume::commit_outcomes::CommitOutcome;

impl ClusterVolume {
    /// Waits up to `limit` for the VDL to pass `vdl`, leading a round if possible. Used under back-pressure.
    pub fn wait_past(&self, vdl: Lsn, limit: Duration, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.check()?;
        if self.known() > vdl || self.try_lead(false) {
            return Ok(());
        }
        let parker = Parker::current();
        self.waiters.register(vdl.next(), &parker);
        if self.known() <= vdl {
            parker.park(limit);
        }
        self.waiters.unregister(&parker);
        if interrupt() {
            return Err(Error::Interrupted);
        }
        match self.known() <= vdl {
            true => self.check_outage(),
            false => Ok(()),
        }
    }

    /// Waits until `lsn` is durable; the calling thread may lead the group commit meanwhile.
    ///
    /// # Errors
    /// The failure of the volume, a long outage of the write quorum, or [`Error::Interrupted`]; the commit's outcome is
    /// then unknown.
    #[inline]
    pub fn wait(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.wait_for(lsn, interrupt, false)
    }

    /// Waits until every LSN that has been assigned so far is durable.
    pub fn wait_for_assigned(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.wait(self.last_assigned_lsn(), interrupt)
    }

    /// Like [`Self::wait`], but for the thread that made the commit. It also fails if the commit is durable but the
    /// writer crashed before acknowledging it.
    #[inline]
    pub fn wait_to_acknowledge(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.wait_for(lsn, interrupt, true)
    }

    /// Whether the commit at `lsn` can be acknowledged without waiting.
    #[inline]
    pub fn can_acknowledge(&self, lsn: Lsn) -> bool {
        self.vdl() >= lsn && self.outcomes.of(lsn) == CommitOutcome::Acknowledged
    }

    /// Whether the commit at `lsn` is durable, rather than pending or lost in a writer crash.
    #[inline]
    pub fn is_durable_in_timeline(&self, lsn: Lsn) -> bool {
        self.vdl() >= lsn && self.outcomes.of(lsn) != CommitOutcome::Lost
    }

    /// The outcome of an LSN as its committer or another thread sees it. `None` while it is undecided.
    fn outcome(&self, lsn: Lsn, committer: bool) -> Option<Result<()>> {
        if self.known() < lsn {
            return None;
        }
        match self.outcomes.of(lsn) {
            CommitOutcome::Lost => Some(Err(Error::WriterCrashed)),
            CommitOutcome::Unacknowledged if committer => Some(Err(Error::WriterCrashed)),
            CommitOutcome::Withheld if committer => None,
            _ => Some(Ok(())),
        }
    }

    fn wait_for(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool, committer: bool) -> Result<()> {
        loop {
            if let Some(outcome) = self.outcome(lsn, committer) {
                return outcome;
            }
            self.check()?;
            if self.try_lead(false) {
                continue;
            }
            let parker = Parker::current();
            self.waiters.register(lsn, &parker);
            // Check again after registering, to see anything that a leader did before the registration.
            let rechecks = !planted("no second look");
            let failed = rechecks
                && !planted("no second look at a failure")
                && self.failed.load(Ordering::Acquire);
            let led = rechecks && !failed && self.known() < lsn && self.try_lead(true);
            let is_decided = rechecks && self.outcome(lsn, committer).is_some();
            let woken = failed || led || is_decided || parker.park(INTERRUPT_EVERY);
            if woken && planted("woken is taken for durable") {
                return Ok(());
            }
            self.waiters.unregister(&parker);
            if !woken && interrupt() {
                return Err(Error::Interrupted);
            }
            if !woken && self.known() < lsn {
                self.check_outage()?;
            }
        }
    }

    /// Reports `lsn` to the completion queue under `id` when it is durable.
    pub fn notify(&self, lsn: Lsn, id: u64) {
        self.completions.register(lsn, id);
        if self.known() >= lsn && !planted("no look after registering a completion") {
            self.completions.advance(self.known(), &self.outcomes);
        } else if let Some(failure) = self.failure()
            && !planted("no look at a failure after registering")
        {
            self.completions
                .fail(self.vdl(), &self.outcomes, || self.error_of(&failure));
        } else {
            self.wake_log_thread();
        }
    }
}
