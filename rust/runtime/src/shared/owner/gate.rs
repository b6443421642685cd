//! Holds back a new owner's locks until the members that held some at the hand-over have claimed them.

use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::util::deadline::stretched;

/// A member that takes longer has died or is stopped. If it returns, its open transactions get a retryable error.
const CLAIM_WITHIN: Duration = Duration::from_secs(2);

pub(super) struct Gate {
    /// The gate is open once this is empty.
    awaited: Mutex<Vec<u32>>,
    opened: Condvar,
    deadline: Instant,
}

impl Gate {
    pub fn new(holders: Vec<u32>) -> Gate {
        Gate {
            awaited: Mutex::new(holders),
            opened: Condvar::new(),
            deadline: Instant::now() + stretched(CLAIM_WITHIN),
        }
    }

    /// Runs `claim` if the member is awaited, and returns its result. No lock has been granted then.
    pub fn arrive(&self, member: u32, claim: impl FnOnce() -> bool) -> bool {
        let mut awaited = self.awaited.lock();
        let has_claimed = awaited.contains(&member) && claim();
        awaited.retain(|other| *other != member);
        if awaited.is_empty() {
            self.opened.notify_all();
        }
        has_claimed
    }

    /// Waits until locks may be granted.
    pub fn pass(&self) {
        let mut awaited = self.awaited.lock();
        while !awaited.is_empty() {
            if self
                .opened
                .wait_until(&mut awaited, self.deadline)
                .timed_out()
            {
                awaited.clear();
            }
        }
    }
}
