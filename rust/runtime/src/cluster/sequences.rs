//! Keeps auto-increment columns free of gaps across a clean close.

use std::time::{Duration, Instant};

use crate::cluster::Parts;
use crate::util::clock::wall_us;

/// How long a close waits for storage to take the numbers back.
const RETURN_TIMEOUT: Duration = Duration::from_secs(2);

impl Parts {
    /// Commits the next number of each sequence. If that fails, the next writer skips the reserved numbers.
    pub(super) fn return_unused_numbers(&self) {
        if self.volume.failure().is_some() || !self.instances.writer().has_unused_numbers() {
            return;
        }
        let deadline = Instant::now() + RETURN_TIMEOUT;
        let is_late = || Instant::now() > deadline;
        let returned = self
            .instances
            .run(&is_late, |engine| engine.return_unused_numbers(wall_us()));
        if let Ok(Some(commit)) = returned {
            let _ = self.volume.wait(commit.lsn, &is_late);
        }
    }
}
