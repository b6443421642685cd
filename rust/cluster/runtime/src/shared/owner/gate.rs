//! Delays lock grants after a planned change of owner, until the members that held locks under the previous owner have
//! acquired them again. See [`LockClaims`].

use std::time::{Duration, Instant};

use aurora_engine::{Guest, HeldLocks, LockClaims};
use aurora_os::util::deadline::Deadline;
use parking_lot::{Condvar, Mutex};

/// How long members have to reacquire their locks. A slower member is presumed dead or suspended. If it returns, its
/// open transactions get a retryable error.
const CLAIM_WITHIN: Duration = Duration::from_secs(2);

pub(super) struct Gate {
    claims: Mutex<LockClaims>,
    opened: Condvar,
    begun: Instant,
}

impl Gate {
    pub fn new(holders: Vec<u32>) -> Gate {
        Gate {
            claims: Mutex::new(LockClaims::new(
                holders,
                Deadline::LockClaim.or(CLAIM_WITHIN),
            )),
            opened: Condvar::new(),
            begun: Instant::now(),
        }
    }

    /// Lets a reconnecting member reacquire the locks that it held under the previous owner. Returns whether it still
    /// has them. See [`LockClaims::arrive`].
    pub fn arrive(&self, guest: &Guest, held: &HeldLocks) -> bool {
        let has_locks = self.claims.lock().arrive(guest, held);
        self.opened.notify_all();
        has_locks
    }

    pub fn is_open(&self) -> bool {
        self.claims.lock().is_over()
    }

    /// Whether the members of the previous owner still have time to return.
    pub fn expects_returns(&self) -> bool {
        self.begun.elapsed() < Deadline::LockClaim.or(CLAIM_WITHIN)
    }

    /// Waits until locks may be granted.
    pub fn pass(&self) {
        let mut claims = self.claims.lock();
        while let Some(left) = claims.expire(self.begun.elapsed()) {
            self.opened.wait_for(&mut claims, left);
        }
    }
}
