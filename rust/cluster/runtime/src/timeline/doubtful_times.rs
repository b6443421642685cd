//! Detects that the wall clock was wrong, and rejects the times that this has made unreliable.

use std::time::{Duration, Instant};

use aurora_control::clock::{ClockError, ClockWatch, DOUBTFUL_KEY, DoubtfulTimes, is_ahead};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::{utc, wall_us};
use aurora_page::Lsn;
use aurora_proto::Manifest;

use crate::timeline::Timeline;

/// The longest gap between reading the monotonic clock and the wall clock. A longer one would look like a jump.
const READING_MAX: Duration = Duration::from_millis(100);

/// Compares the machine's wall clock with its monotonic clock, to detect jumps.
pub(super) struct Clocks {
    begun: Instant,
    watch: ClockWatch,
}

impl Clocks {
    pub(super) fn new() -> Clocks {
        Clocks {
            begun: Instant::now(),
            watch: ClockWatch::default(),
        }
    }

    fn check(&mut self, latest_us: i64) -> Option<ClockError> {
        let (steady, now_us) = (self.begun.elapsed(), wall_us());
        if self.begun.elapsed() > steady + READING_MAX {
            return None;
        }
        let steady_us = i64::try_from(steady.as_micros()).ok()?;
        self.watch.check(steady_us, now_us, latest_us)
    }
}

impl Timeline {
    /// Checks whether the wall clock has been ahead. If so, records the period of unreliable timestamps in the manifest
    /// and as an event. Takes the manifest's lock.
    pub(crate) fn check_clock(&self) {
        if self.storage.read_only.is_some() {
            return;
        }
        let since_us = self.storage.meta.lock().manifest.history_since_us;
        let latest_us = self.instances.writer().last_commit_us().max(since_us);
        let error = self.clocks.lock().check(latest_us);
        if let Some(Err(failed)) = error.map(|error| self.record_clock_error(error)) {
            self.storage.background.note(failed);
        }
    }

    fn record_clock_error(&self, error: ClockError) -> Result<()> {
        let manifest = self.storage.manifest();
        let known = DoubtfulTimes::read(&manifest.config);
        if known.iter().any(|known| known.covers(error)) {
            return Ok(());
        }
        let reliable = self.newest_of_any_timeline(&manifest, error.reliable_us)?;
        let period = DoubtfulTimes::new(reliable, error.latest_us);
        let mut is_new = false;
        self.storage.edit(|manifest| {
            let mut periods = DoubtfulTimes::read(&manifest.config);
            is_new = !periods.iter().any(|it| it.contains(error.reliable_us));
            periods.push(period);
            Ok(manifest.with_config(DOUBTFUL_KEY, &DoubtfulTimes::encode(periods)))
        })?;
        if is_new {
            let detail = format!(
                "the commits after LSN {} have unreliable times; until {}, go back by LSN, commit or snapshot",
                period.after,
                utc(period.until_us)
            );
            self.storage.note_event("clock was ahead", "clock", detail);
        }
        Ok(())
    }

    /// Rejects a time that falls in a period of unreliable commit timestamps.
    pub(super) fn check_reliable(&self, manifest: &Manifest, time_us: i64) -> Result<()> {
        let mut periods = DoubtfulTimes::read(&manifest.config);
        // Also check for a clock error that the manifest does not record yet. A read-only open can never record it.
        let latest_us = self
            .newest_commit_us(manifest)?
            .max(manifest.history_since_us);
        let now_us = wall_us();
        if is_ahead(latest_us, now_us) {
            let reliable = self.newest_of_any_timeline(manifest, now_us)?;
            periods.push(DoubtfulTimes::new(reliable, latest_us));
        }
        let Some(period) = periods.iter().find(|period| period.contains(time_us)) else {
            return Ok(());
        };
        let last = self.newest_of_any_timeline(manifest, period.until_us)?;
        let last = last.map_or(period.after, |(lsn, _)| lsn);
        Err(Error::doubtful_time(time_us, period, last))
    }

    /// The LSN and time of the newest commit at or before a time.
    fn newest_of_any_timeline(
        &self,
        manifest: &Manifest,
        time_us: i64,
    ) -> Result<Option<(Lsn, i64)>> {
        let mut newest = None;
        for history in manifest.histories() {
            let found = self.commit_at_time(time_us, history)?;
            newest = newest.max(found.map(|commit| (commit.lsn, commit.time_us)));
        }
        Ok(newest)
    }
}

/// Returns the manifest setting that a clone or restore of `parent` inherits: the periods of unreliable timestamps that
/// start before `at`.
pub(super) fn inherited(parent: &Manifest, at: Lsn) -> Option<(String, String)> {
    let mut periods = DoubtfulTimes::read(&parent.config);
    periods.retain(|period| period.after < at);
    (!periods.is_empty()).then(|| (DOUBTFUL_KEY.into(), DoubtfulTimes::encode(periods)))
}
