//! Returns unused auto-increment values to their sequences, so that a clean close leaves no gap.

use std::time::{Duration, Instant};

use aurora_engine::UnusedAutoValues;
use aurora_page::Lsn;

use crate::cluster::{Cluster, Parts};
use crate::error::Result;
use crate::util::clock::wall_us;

/// The timeout for returning or looking up reserved auto-increment values. Both operations are best-effort.
const SEQUENCE_CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns an interrupt callback that fires after [`SEQUENCE_CALL_TIMEOUT`].
pub(crate) fn sequence_call_deadline() -> impl Fn() -> bool {
    let deadline = Instant::now() + SEQUENCE_CALL_TIMEOUT;
    move || Instant::now() > deadline
}

impl Cluster {
    /// Gives unused auto-increment values, which the writer or a member had reserved, back to their sequences. Returns
    /// the LSN of the commit that records this.
    ///
    /// # Errors
    /// Any error that prevents a write. The values are then never used, which leaves a gap.
    pub fn reclaim_unused_auto_values(&self, unused: &UnusedAutoValues) -> Result<Lsn> {
        self.check_writable()?;
        self.parts()
            .reclaim_unused_auto_values(unused, &sequence_call_deadline())
    }
}

impl Parts {
    fn reclaim_unused_auto_values(
        &self,
        unused: &UnusedAutoValues,
        is_late: &dyn Fn() -> bool,
    ) -> Result<Lsn> {
        let commit = self.instances.run(is_late, |engine| {
            engine.reclaim_unused_auto_values(unused, wall_us())
        })?;
        Ok(commit.map_or(Lsn::NONE, |commit| commit.lsn))
    }

    /// Commits the next unused value of each sequence at the close. If that fails, the next writer skips the reserved
    /// values.
    pub(super) fn return_unused_auto_values(&self) {
        let is_late = sequence_call_deadline();
        if self.volume.failure().is_none()
            && let Some(unused) = self.instances.writer().release_reserved_ranges()
            && let Ok(lsn) = self.reclaim_unused_auto_values(&unused, &is_late)
        {
            let _ = self.volume.wait(lsn, &is_late);
        }
    }
}
