//! Bounds the wait for a commit that was in flight when the write quorum became unreachable.
//!
//! A new commit is refused at once. One that has an LSN becomes durable if the nodes return, so it
//! stays in flight: only the waits for it end.

use std::time::Duration;

use aurora_proto::Volume;

use super::EmbeddedVolume;
use crate::error::Error;
use crate::sync::Instant;

/// How long an outage may last before the waits end.
const OUTAGE_MAX: Duration = Duration::from_secs(10);

impl EmbeddedVolume {
    /// Whether too many nodes are unreachable for a commit to become durable.
    pub(crate) fn lacks_quorum(&self) -> bool {
        let mute = self.mute();
        !mute.is_empty() && self.is_blocked_without(mute)
    }

    /// Why no commit can become durable now. A copy that is being repaired is waited for, unless its repair fails.
    fn outage(&self) -> Option<Error> {
        match self.lacks_quorum() {
            true => Some(self.quorum_lost()),
            false => self.quorum_stuck(),
        }
    }

    /// Notes whether the write quorum is reachable.
    ///
    /// # Errors
    /// [`Error::QuorumLost`] once it has been unreachable for [`OUTAGE_MAX`].
    pub(super) fn check_outage(&self) -> Result<(), Error> {
        let Some(error) = self.outage() else {
            *self.outage_since.lock() = None;
            return Ok(());
        };
        let since = *self.outage_since.lock().get_or_insert_with(Instant::now);
        match since.elapsed() < OUTAGE_MAX {
            true => Ok(()),
            false => Err(error),
        }
    }

    /// Ends the waits of event loops during a long outage. The control thread calls it in every round.
    pub(crate) fn watch_outage(&self) {
        let Err(Error::QuorumLost {
            have,
            of,
            need,
            missing,
            hint,
        }) = self.check_outage()
        else {
            return;
        };
        let error = || Error::QuorumLost {
            have,
            of,
            need,
            missing: missing.clone(),
            hint: hint.clone(),
        };
        self.completions.fail(self.vdl(), &self.outcomes, error);
    }
}
