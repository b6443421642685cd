//! Deletes the objects that a backup no longer needs.
//!
//! A failed delete costs only space, so it is reported as an event and never fails a round.

use aurora_page::mark;

use super::Rules;
use crate::backup::driver::{Driver, Event, Failure, Fault, ObjectReader};
use crate::backup::manifest::{MANIFESTS, manifest_number};
use crate::backup::pending_deletions::PendingDeletions;

/// After this many denied deletes in one pass, the store is assumed to deny all of them.
const DENIALS_MAX: u32 = 8;

/// The objects and manifests that await deletion.
#[derive(Default)]
pub(super) struct Expiry {
    /// Objects that no manifest names any more.
    pub(super) pending: PendingDeletions,
    /// The manifests below this number are obsolete.
    pub(super) manifests_before: Option<u64>,
    /// Consecutive failed passes, and the time of the next one.
    failures: u32,
    next_pass_us: u64,
}

impl Expiry {
    /// Deletes obsolete manifests, and the objects whose delay has passed and that are still not needed.
    pub(super) async fn run(
        &mut self,
        driver: &impl Driver,
        rules: &Rules,
        is_needed: impl Fn(&str) -> bool,
    ) {
        let now_us = driver.elapsed_us();
        let due = self.pending.due(now_us, rules.delete_after_us);
        if (self.manifests_before.is_none() && due.is_none()) || now_us < self.next_pass_us {
            return;
        }
        let manifests = self.delete_manifests(driver).await;
        let objects = self.delete_objects(driver, rules, is_needed).await;
        let Err(error) = objects.and(manifests) else {
            self.failures = 0;
            return;
        };
        let pause_us = rules.delete_pause_us << self.failures.min(16);
        self.next_pass_us = driver.elapsed_us() + pause_us.min(rules.delete_pause_us_max);
        self.failures = self.failures.saturating_add(1);
        if self.failures == 1 && error.fault() != Fault::Stopped {
            driver.report(Event::CannotDelete(error.to_string()));
        }
    }

    async fn delete_manifests<D: Driver>(&mut self, driver: &D) -> Result<(), D::Error> {
        let Some(before) = self.manifests_before else {
            return Ok(());
        };
        for name in driver.objects().list(MANIFESTS).await? {
            if manifest_number(&name).is_some_and(|number| number < before) {
                driver.delete(&name).await?;
            }
        }
        self.manifests_before = None;
        Ok(())
    }

    /// Deletes the objects whose delay has passed. An object is dequeued even if the store denies its deletion, so that
    /// the queue stays bounded. The search for orphans after the next base backup queues it again.
    async fn delete_objects<D: Driver>(
        &mut self,
        driver: &D,
        rules: &Rules,
        is_needed: impl Fn(&str) -> bool,
    ) -> Result<(), D::Error> {
        let (mut denials, mut outcome) = (0, Ok(()));
        while let Some(name) = self.pending.due(driver.elapsed_us(), rules.delete_after_us) {
            if denials < DENIALS_MAX && !is_needed(name) {
                // Check ownership first, because a successor's base may reuse an object that no manifest lists.
                mark!("an obsolete object is due");
                let owned = driver.check_writable().await;
                mark!("a replaced owner stops deleting" if owned.is_err());
                owned?;
                match driver.delete(name).await {
                    Err(error) if error.fault() == Fault::Denied => {
                        (denials, outcome) = (denials + 1, Err(error));
                    }
                    deleted => deleted?,
                }
            }
            self.pending.dequeue();
        }
        outcome
    }
}
