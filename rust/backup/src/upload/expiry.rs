//! Deletes the objects that a backup no longer needs.
//!
//! A failed delete costs only space, so it is an event and never fails a round.

use std::time::{Duration, Instant};

use aurora_control::backup::PendingDeletions;

use crate::format::manifest::{MANIFESTS, manifest_number};
use crate::object_store::{ObjectPlace, PlaceFault};
use crate::objects::{StepError, at};

/// The pause after a failed pass. It doubles each time, because every pass lists the manifests.
const BACK_OFF: Duration = Duration::from_secs(1);
const BACK_OFF_MAX: Duration = Duration::from_secs(3600);
/// After this many refusals in one pass, the store is taken to refuse every delete.
const REFUSALS_MAX: u32 = 8;

/// What is waiting to be deleted.
pub(super) struct Expiry {
    /// Objects that no manifest names any more.
    pending: PendingDeletions,
    /// The manifests below this number are obsolete.
    manifests_before: Option<u64>,
    /// How long an object stays after it has become obsolete.
    delay: Duration,
    begun: Instant,
    /// Consecutive failed passes, and the time of the next one.
    failures: u32,
    next_pass: Instant,
}

impl Expiry {
    pub(super) fn new(delay: Duration) -> Expiry {
        Expiry {
            pending: PendingDeletions::default(),
            manifests_before: None,
            delay,
            begun: Instant::now(),
            failures: 0,
            next_pass: Instant::now(),
        }
    }

    /// Adds objects that the newest manifest has dropped.
    pub(super) fn dropped(&mut self, names: impl IntoIterator<Item = String>) {
        self.pending.left(self.now_us(), names);
    }

    /// Adds objects that a listing has shown and that no manifest names.
    pub(super) fn found(&mut self, names: impl IntoIterator<Item = String>) {
        self.pending.found(self.now_us(), names);
    }

    /// Adds the manifests below a number.
    pub(super) fn forget_manifests(&mut self, before: u64) {
        self.manifests_before = Some(before);
    }

    /// Deletes what is due and has not become needed again. Returns the first failure of a series.
    pub(super) fn run(
        &mut self,
        place: &dyn ObjectPlace,
        is_needed: impl Fn(&str) -> bool,
    ) -> Option<StepError> {
        let is_idle = self.manifests_before.is_none() && self.due().is_none();
        if is_idle || Instant::now() < self.next_pass {
            return None;
        }
        let manifests = self.delete_manifests(place);
        let Err(error) = self.delete_objects(place, is_needed).and(manifests) else {
            self.failures = 0;
            return None;
        };
        let pause = BACK_OFF_MAX.min(BACK_OFF * 2_u32.pow(self.failures.min(16)));
        self.next_pass = Instant::now() + pause;
        self.failures = self.failures.saturating_add(1);
        (self.failures == 1 && !is_fault(&error, PlaceFault::Stopped)).then_some(error)
    }

    fn delete_manifests(&mut self, place: &dyn ObjectPlace) -> Result<(), StepError> {
        let Some(before) = self.manifests_before else {
            return Ok(());
        };
        for name in place.list(MANIFESTS).map_err(at(MANIFESTS))? {
            if manifest_number(&name).is_some_and(|number| number < before) {
                place.delete(&name).map_err(at(&name))?;
            }
        }
        self.manifests_before = None;
        Ok(())
    }

    /// Forgets a refused object, so that the queue stays bounded. The sweep after the next base finds it again.
    fn delete_objects(
        &mut self,
        place: &dyn ObjectPlace,
        is_needed: impl Fn(&str) -> bool,
    ) -> Result<(), StepError> {
        let (mut refusals, mut outcome) = (0, Ok(()));
        while let Some(name) = self.due() {
            if refusals < REFUSALS_MAX && !is_needed(name) {
                match place.delete(name).map_err(at(name)) {
                    Err(error) if is_refusal(&error) => {
                        (refusals, outcome) = (refusals + 1, Err(error));
                    }
                    deleted => deleted?,
                }
            }
            self.pending.done();
        }
        outcome
    }

    fn due(&self) -> Option<&str> {
        self.pending.due(self.now_us(), micros(self.delay))
    }

    fn now_us(&self) -> u64 {
        micros(self.begun.elapsed())
    }
}

fn is_refusal(error: &StepError) -> bool {
    is_fault(error, PlaceFault::Denied) || is_fault(error, PlaceFault::Unsupported)
}

fn is_fault(error: &StepError, fault: PlaceFault) -> bool {
    matches!(error, StepError::Place { error, .. } if error.what == fault)
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
