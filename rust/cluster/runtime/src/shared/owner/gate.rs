//! Delays lock grants after a planned change of owner, until the members that held locks under the previous owner have
//! acquired them again. See [`aurora_engine::LockClaims`].

use std::time::Duration;

use aurora_os::util::deadline::Deadline;

use crate::shared::owner::Server;

/// How long members have to reacquire their locks. A slower member is presumed dead or suspended. If it returns, its
/// open transactions get a retryable error.
pub(super) fn claim_within() -> Duration {
    Deadline::LockClaim.or(Duration::from_secs(2))
}

impl Server {
    /// Whether the members of the previous owner still have time to return.
    pub(super) fn expects_returns(&self) -> bool {
        self.started.elapsed() < claim_within()
    }

    /// Waits until locks may be granted.
    pub(super) fn pass_gate(&self) {
        let mut claims = self.hub.claims.lock();
        while let Some(left) = claims.expire(self.started.elapsed()) {
            self.admitted.wait_for(&mut claims, left);
        }
    }
}
