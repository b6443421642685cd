//! Serves auto-increment values to members, and returns unused ones, so that a clean close leaves no gap.

use std::time::{Duration, Instant};

use aurora_engine::{AutoValueRequest, Drawn, Numbering};
use aurora_os::error::Result;
use aurora_os::util::clock::wall_us;

use crate::cluster::{Cluster, Parts};

/// The timeout for returning or looking up reserved auto-increment values. Both operations are best-effort.
const SEQUENCE_CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns an interrupt callback that fires after [`SEQUENCE_CALL_TIMEOUT`].
pub(crate) fn sequence_call_deadline() -> impl Fn() -> bool {
    let deadline = Instant::now() + SEQUENCE_CALL_TIMEOUT;
    move || Instant::now() > deadline
}

impl Cluster {
    /// Gives back the auto-increment values that a statement has not used, even if the statement was interrupted.
    ///
    /// # Errors
    /// Any error that prevents a write. The values are then never used, which leaves a gap.
    pub fn end_numbering(&self, numbering: &mut Numbering) -> Result<()> {
        self.check_writable()?;
        self.run(&sequence_call_deadline(), |engine| {
            engine.end_numbering(numbering, wall_us())
        })
    }

    /// Answers a member's request.
    pub(crate) fn serve_auto_values(
        &self,
        request: &AutoValueRequest,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<Drawn>> {
        self.check_writable()?;
        self.run(interrupt, |engine| {
            engine.serve_auto_values(request, wall_us())
        })
    }
}

impl Parts {
    /// Commits the next unused value of each sequence at the close. If that fails, the next writer skips the reserved
    /// values.
    pub(super) fn return_unused_auto_values(&self) {
        let is_late = sequence_call_deadline();
        if self.volume.failure().is_none()
            && let Ok(Some(commit)) =
                (self.instances).run(&is_late, |engine| engine.release_reserved_ranges(wall_us()))
        {
            let _ = self.volume.wait(commit.lsn, &is_late);
        }
    }
}
