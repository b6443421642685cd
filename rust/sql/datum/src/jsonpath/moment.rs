//! The dates and times that `.datetime()` gives.

use std::cmp::Ordering;

use crate::error::{Result, SqlState, excerpt};
use crate::interrupt::confirm;
use crate::template::time_input::{self, Parts};
use crate::time::calendar::{SECOND_US, join};
use crate::time::zone::Zone;
use crate::time::{Context, output};

pub(super) const INVALID_ARGUMENT: SqlState = SqlState("22031");

/// Which of its parts are present decides its type.
#[derive(Clone, Copy)]
pub(super) struct Moment(Parts);

impl Moment {
    /// Without a template, the text must have one of the forms of ISO 8601.
    pub fn parse(text: &str, template: Option<&str>) -> Result<Moment> {
        if let Some(template) = template {
            return time_input::parts(text, template).map(Moment);
        }
        let parts = time_input::parts(text, &iso_template(text.trim_ascii()));
        confirm()?;
        parts.map(Moment).map_err(|_| {
            INVALID_ARGUMENT
                .error(format!(
                    "datetime format is not recognized: \"{}\"",
                    excerpt(text)
                ))
                .with_hint("give .datetime() a template")
        })
    }

    pub fn type_name(self) -> &'static str {
        match (self.0.date, self.0.time, self.0.offset) {
            (_, None, _) => "date",
            (None, _, None) => "time without time zone",
            (None, _, Some(_)) => "time with time zone",
            (_, _, None) => "timestamp without time zone",
            (_, _, Some(_)) => "timestamp with time zone",
        }
    }

    /// Microseconds since 1970 or since midnight, in UTC if there is an offset.
    fn micros(self) -> i128 {
        let Parts { date, time, offset } = self.0;
        join(
            date.unwrap_or(0).into(),
            time.unwrap_or(0) - offset.unwrap_or(0) * SECOND_US,
        )
    }

    pub fn text(self) -> String {
        let Parts { date, time, offset } = self.0;
        match (date, time) {
            (Some(date), None) => output::date(date),
            (Some(_), Some(_)) => output::timestamp(
                self.micros() as i64,
                offset.and_then(Zone::fixed).as_ref(),
                true,
            ),
            (None, _) => {
                let mut out = String::new();
                output::write_time(&mut out, time.unwrap_or(0));
                if let Some(offset) = offset {
                    output::write_offset(&mut out, offset, true);
                }
                out
            }
        }
    }

    /// The moment with the offset of the session's time zone, unless it has one.
    fn zoned(self, context: &Context) -> Moment {
        let days = self
            .0
            .date
            .map_or_else(|| context.zone.split(context.transaction_us).0, i64::from);
        let time = self.0.time.unwrap_or(0);
        // A date beyond the last timestamp is later than all of them in any zone.
        let local = context.zone.join(days, time).map_or(0, |instant| {
            (join(days, time) - i128::from(instant)) as i64 / SECOND_US
        });
        Moment(Parts {
            offset: self.0.offset.or(Some(local)),
            ..self.0
        })
    }

    /// `None` if only one of the two has a date. Without `context`, the session's time zone may not be used.
    pub fn compare(
        mut self,
        mut other: Moment,
        context: Option<&Context>,
    ) -> Result<Option<Ordering>> {
        if self.0.date.is_some() != other.0.date.is_some() {
            return Ok(None);
        }
        if self.0.offset.is_some() != other.0.offset.is_some() {
            let context = context.ok_or_else(|| {
                let message = format!(
                    "cannot compare {} with {} without time zone usage",
                    self.type_name(),
                    other.type_name()
                );
                SqlState::FEATURE_NOT_SUPPORTED
                    .error(message)
                    .with_hint("use the function whose name ends in _tz")
            })?;
            (self, other) = (self.zoned(context), other.zoned(context));
        }
        // Times of day in different zones are never equal.
        let key = |of: Moment| {
            (
                of.micros(),
                of.0.offset
                    .filter(|_| of.0.date.is_none())
                    .map(|east| -east),
            )
        };
        Ok(Some(key(self).cmp(&key(other))))
    }
}

/// The only template of ISO 8601 that can fit the text.
fn iso_template(text: &str) -> String {
    let Some((before, after)) = text.split_once(':') else {
        return "YYYY-MM-DD".to_owned();
    };
    let date = match (before.contains('-'), before.contains('T')) {
        (false, _) => "",
        (true, false) => "YYYY-MM-DD ",
        (true, true) => "YYYY-MM-DD\"T\"",
    };
    let fraction = if after.contains('.') { ".US" } else { "" };
    let zone = match after.split_once(['+', '-', ' ']) {
        None => "",
        Some((_, offset)) if offset.contains(':') => "TZH:TZM",
        Some(_) => "TZH",
    };
    [date, "HH24:MI:SS", fraction, zone].concat()
}
