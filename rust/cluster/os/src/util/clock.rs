//! The wall clock: the one place where the project reads the time of day.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;

use aurora_fork::PerProcess;

/// Microseconds since 1970. The engine keeps commit times increasing even if this clock is set back.
#[inline]
pub fn wall_us() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, signed_micros)
}

/// The wall clock for retention decisions. It ignores a forward jump for an hour, because data that expired under a
/// wrong clock cannot be brought back.
pub fn retention_clock_us() -> i64 {
    static AGE: PerProcess<Mutex<Option<TrustedClock>>> = PerProcess::new(Mutex::default);
    let (now, wall_us) = (Instant::now(), wall_us());
    AGE.lock()
        .get_or_insert(TrustedClock::new(now, wall_us))
        .at(now, wall_us)
}

/// The wall clock is considered to have jumped if it gets this far ahead of the monotonic clock.
const JUMP: Duration = Duration::from_secs(60);
/// A jump that lasts this long is accepted: the clock was wrong before, or the machine slept.
const TRUST_JUMP_AFTER: Duration = Duration::from_secs(3600);

/// The last trusted wall clock reading, with its monotonic time.
#[derive(Clone, Copy, Debug)]
struct TrustedClock {
    at: Instant,
    wall_us: i64,
    ahead_since: Option<Instant>,
}

impl TrustedClock {
    fn new(at: Instant, wall_us: i64) -> TrustedClock {
        TrustedClock {
            at,
            wall_us,
            ahead_since: None,
        }
    }

    fn at(&mut self, now: Instant, wall_us: i64) -> i64 {
        let passed = now.saturating_duration_since(self.at);
        let expected_us = self.wall_us.saturating_add(signed_micros(passed));
        if wall_us <= expected_us.saturating_add(signed_micros(JUMP)) {
            *self = TrustedClock::new(now, wall_us);
            return wall_us;
        }
        let since = *self.ahead_since.get_or_insert(now);
        if now.saturating_duration_since(since) >= TRUST_JUMP_AFTER {
            *self = TrustedClock::new(now, wall_us);
            return wall_us;
        }
        expected_us
    }
}

/// Microseconds, saturating.
#[inline]
pub fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// A duration in microseconds, saturating at `i64::MAX`.
#[inline]
pub fn signed_micros(duration: Duration) -> i64 {
    i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)
}

/// Formats a time as ISO 8601 in UTC.
pub fn utc(time_us: i64) -> String {
    const DAY_S: i64 = 24 * 3600;
    let (seconds, micros) = (time_us.div_euclid(1_000_000), time_us.rem_euclid(1_000_000));
    let (days, second) = (seconds.div_euclid(DAY_S), seconds.rem_euclid(DAY_S));
    // Count days from March 1 of year 0, in eras of 400 years. That puts the leap day at the end of the year.
    let shifted = days + 719_468;
    let (era, day) = (shifted.div_euclid(146_097), shifted.rem_euclid(146_097));
    let year_of_era = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day_of_year = day - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month = (5 * day_of_year + 2) / 153;
    let (day, month) = (
        day_of_year - (153 * month + 2) / 5 + 1,
        (month + 2) % 12 + 1,
    );
    let year = year_of_era + era * 400 + i64::from(month <= 2);
    let (hour, minute, second) = (second / 3600, second / 60 % 60, second % 60);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{micros:06}Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Trusting a jump at once would expire the backtrack window and part of the backup.
    #[test]
    fn a_clock_that_jumps_ahead_is_believed_after_an_hour() {
        const HOUR_US: i64 = 3_600_000_000;
        let begun = Instant::now();
        let after = |seconds| begun + Duration::from_secs(seconds);
        let mut age = TrustedClock::new(begun, 0);
        assert_eq!(age.at(after(5), 5_000_000), 5_000_000);
        assert_eq!(age.at(after(10), 24 * HOUR_US), 10_000_000);
        assert_eq!(age.at(after(15), 15_000_000), 15_000_000);
        // A backward jump is accepted at once, so its correction counts as a forward jump.
        assert_eq!(age.at(after(20), -HOUR_US), -HOUR_US);
        assert_eq!(age.at(after(30), 30_000_000), 10_000_000 - HOUR_US);
        assert_eq!(age.at(after(3630), 3_630_000_000), 3_630_000_000);
    }

    #[test]
    fn times_are_formatted_as_iso_8601() {
        assert_eq!(utc(0), "1970-01-01T00:00:00.000000Z");
        assert_eq!(utc(951_782_400_000_001), "2000-02-29T00:00:00.000001Z");
        assert_eq!(utc(-1), "1969-12-31T23:59:59.999999Z");
        assert_eq!(utc(1_763_899_199_500_000), "2025-11-23T11:59:59.500000Z");
    }
}
