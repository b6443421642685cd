//! Waiting for an LSN to be durable: as a thread, which may lead meanwhile, or through the completion queue.

use std::time::Duration;

use aurora_page::Lsn;
use aurora_proto::Volume;

use super::{EmbeddedVolume, INTERRUPT_EVERY};
use crate::error::Error;
use crate::sync::atomic::Ordering;
use crate::sync::planted;
use crate::util::waiters::Parker;
use crate::volume::commit_outcomes::CommitOutcome;

impl EmbeddedVolume {
    /// Waits a little for the VDL to pass `vdl`, leading if it must: how back-pressure is waited out.
    pub(crate) fn wait_past(
        &self,
        vdl: Lsn,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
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
    /// The failure of the volume, a long outage of the write quorum, or [`Error::Interrupted`]; the commit's fate is then unknown.
    pub(crate) fn wait(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        self.wait_for(lsn, interrupt, false)
    }

    /// The same for whoever made the commit: of one that the writer crashed on, nobody is told.
    pub(crate) fn wait_told(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        self.wait_for(lsn, interrupt, true)
    }

    /// Whether a committer may be told, without waiting, that everything up to `lsn` is durable.
    #[inline]
    pub(crate) fn is_told(&self, lsn: Lsn) -> bool {
        self.vdl() >= lsn && self.outcomes.of(lsn) == CommitOutcome::Told
    }

    /// Whether what ends at `lsn` is durable, and was not lost in a crash of the writer.
    #[inline]
    pub(crate) fn is_there(&self, lsn: Lsn) -> bool {
        self.vdl() >= lsn && self.outcomes.of(lsn) != CommitOutcome::Gone
    }

    /// What is known of an LSN, for its committer or for others; `None` as long as it is open.
    fn outcome(&self, lsn: Lsn, committer: bool) -> Option<Result<(), Error>> {
        if self.known() < lsn {
            return None;
        }
        match self.outcomes.of(lsn) {
            CommitOutcome::Gone => Some(Err(Error::WriterCrashed)),
            CommitOutcome::Untold if committer => Some(Err(Error::WriterCrashed)),
            CommitOutcome::Later if committer => None,
            _ => Some(Ok(())),
        }
    }

    fn wait_for(
        &self,
        lsn: Lsn,
        interrupt: &dyn Fn() -> bool,
        committer: bool,
    ) -> Result<(), Error> {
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
            // The second look: whatever a leader did before the registration shows here.
            let looks = !planted("no second look");
            let failed = looks
                && !planted("no second look at a failure")
                && self.failed.load(Ordering::Acquire);
            let led = looks && !failed && self.known() < lsn && self.try_lead(true);
            let told = looks && self.outcome(lsn, committer).is_some();
            let woken = failed || led || told || parker.park(INTERRUPT_EVERY);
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
    pub(crate) fn notify(&self, lsn: Lsn, id: u64) {
        self.completions.register(lsn, id);
        if self.known() >= lsn && !planted("no look after registering a completion") {
            self.completions.advance(self.known(), &self.outcomes);
        } else if let Some(failure) = self.failure()
            && !planted("no look at a failure after registering")
        {
            self.completions
                .fail(self.vdl(), &self.outcomes, || self.error_of(&failure));
        } else if let Some(thread) = self.log_thread.lock().as_ref() {
            thread.wake();
        }
    }
}
