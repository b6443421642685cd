//! Intervals as text, in each `IntervalStyle`.

use std::fmt::{self, Display, Write};

use super::calendar::{MINUTE_US, SECOND_US, clock};
use super::interval::Interval;
use super::output::{write_fraction, write_time};
use crate::style::IntervalStyle;

impl Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.is_finite() {
            return f.write_str(if self.months < 0 {
                "-infinity"
            } else {
                "infinity"
            });
        }
        let mut out = String::new();
        // A positive field shows its sign after a negative one.
        let mut plus = "";
        for (count, unit) in [
            (self.months / 12, "year"),
            (self.months % 12, "mon"),
            (self.days, "day"),
        ] {
            if count != 0 {
                let sign = if count > 0 { plus } else { "" };
                write!(
                    out,
                    "{sign}{count} {unit}{} ",
                    if count == 1 { "" } else { "s" }
                )?;
                plus = if count < 0 { "+" } else { "" };
            }
        }
        if self.micros != 0 || out.is_empty() {
            out.push_str(if self.micros < 0 { "-" } else { plus });
            write_time(&mut out, self.micros);
        }
        f.write_str(out.trim_end())
    }
}

/// Microseconds as a decimal number of seconds.
fn seconds(us: i64) -> String {
    let mut out = format!("{}{}", if us < 0 { "-" } else { "" }, us.abs() / SECOND_US);
    write_fraction(&mut out, us.abs() % SECOND_US);
    out
}

impl Interval {
    /// The three fields as they are. An infinite interval is stored so, because release 0.3 cannot read `infinity`.
    pub(crate) fn in_fields(self) -> String {
        let (months, days, micros) = self.wide();
        format!("{months} mons {days} days {micros} microseconds")
    }

    pub(crate) fn styled(self, style: IntervalStyle) -> String {
        match style {
            _ if !self.is_finite() => self.to_string(),
            IntervalStyle::Postgres => self.to_string(),
            IntervalStyle::Verbose => self.verbose(),
            IntervalStyle::SqlStandard => self.sql_standard(),
            IntervalStyle::Iso8601 => self.iso_8601(),
        }
    }

    /// The years, months, days, hours and minutes, and the remaining microseconds.
    fn parts(self) -> [i64; 6] {
        let ((months, days, _), [hours, minutes, ..]) = (self.wide(), clock(self.micros));
        [
            months / 12,
            months % 12,
            days,
            hours,
            minutes,
            self.micros % MINUTE_US,
        ]
    }

    fn verbose(self) -> String {
        let Some(first) = self.parts().into_iter().find(|part| *part != 0) else {
            return "@ 0".into();
        };
        let [counts @ .., us] = self.parts().map(|part| part * first.signum());
        let plural = |is_one| if is_one { "" } else { "s" };
        let mut out = String::from("@");
        for (count, unit) in counts
            .into_iter()
            .zip(["year", "mon", "day", "hour", "min"])
        {
            if count != 0 {
                _ = write!(out, " {count} {unit}{}", plural(count == 1));
            }
        }
        if us != 0 {
            _ = write!(out, " {} sec{}", seconds(us), plural(us.abs() == SECOND_US));
        }
        if first < 0 { out + " ago" } else { out }
    }

    fn sql_standard(self) -> String {
        let [years, months, days, ..] = self.parts().map(i64::abs);
        let mut time = String::new();
        write_time(&mut time, self.micros);
        let time = time.strip_prefix('0').unwrap_or(&time);
        let signs = [self.months.into(), self.days.into(), self.micros].map(i64::signum);
        let minus = if signs.contains(&-1) { "-" } else { "" };
        match signs {
            [0, 0, 0] => "0".into(),
            [_, 0, 0] => format!("{minus}{years}-{months}"),
            [0, 0, _] => format!("{minus}{time}"),
            [0, of_days, of_time] if of_days != -of_time => format!("{minus}{days} {time}"),
            // The standard has no such interval, so each group shows its sign.
            _ => {
                let [a, b, c] = signs.map(|sign| if sign < 0 { '-' } else { '+' });
                format!("{a}{years}-{months} {b}{days} {c}{time}")
            }
        }
    }

    fn iso_8601(self) -> String {
        let [counts @ .., us] = self.parts();
        let mut out = String::from("P");
        for (count, unit) in counts.into_iter().zip("YMDHM".chars()) {
            out.extend((unit == 'H' && self.micros != 0).then_some('T'));
            if count != 0 {
                _ = write!(out, "{count}{unit}");
            }
        }
        if us != 0 {
            _ = write!(out, "{}S", seconds(us));
        }
        if out == "P" { "PT0S".into() } else { out }
    }
}
