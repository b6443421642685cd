//! The dates and times that `.datetime()` gives.

use std::cmp::Ordering;

use crate::error::{Error, Result, SqlState, excerpt};
use crate::interrupt::confirm;
use crate::template::time_input::{self, Parts};
use crate::time::arithmetic::date_of;
use crate::time::calendar::{SECOND_US, is_finite, join};
use crate::time::zone::{UTC, Zone};
use crate::time::{Context, input, output};
use crate::types::{Coercion, Modifier, Type};
use crate::value::Datum;
use crate::value::modifier::{apply_modifier, round};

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

    /// `None` unless the value is a date or a time.
    pub fn of(value: &Datum) -> Result<Option<Moment>> {
        let (date, time, offset) = match value {
            Datum::Date(days) => (Some(*days), None, None),
            Datum::Time(us) => (None, Some(*us), None),
            Datum::Timestamp(us) => return Ok(Some(Moment::at(*us, &UTC, None))),
            Datum::TimestampTz(us) => return Ok(Some(Moment::at(*us, &UTC, Some(0)))),
            Datum::Custom(own) if is_timetz(own.ty()) => {
                let context = Context::default();
                let (time, offset) = input::time_with_zone(&context, &own.text(&context)?)?;
                (None, Some(time), Some(offset))
            }
            _ => return Ok(None),
        };
        Ok(Some(Moment(Parts { date, time, offset })))
    }

    /// The date and the time of an instant in a zone.
    fn at(instant: i64, zone: &Zone, offset: Option<i64>) -> Moment {
        let time = if is_finite(instant) {
            zone.split(instant).1
        } else {
            0
        };
        Moment(Parts {
            date: Some(date_of(instant, zone)),
            time: Some(time),
            offset,
        })
    }

    /// The value of SQL that it stands for. A time with a zone is given as its text.
    pub fn value(self) -> Datum {
        match (self.0.date, self.0.time, self.0.offset) {
            (Some(days), None, _) => Datum::Date(days),
            (Some(_), _, None) => Datum::Timestamp(self.instant()),
            (Some(_), _, Some(_)) => Datum::TimestampTz(self.instant()),
            (None, time, None) => Datum::Time(time.unwrap_or(0)),
            (None, time, Some(offset)) => {
                let mut out = String::new();
                output::write_time(&mut out, time.unwrap_or(0));
                output::write_offset(&mut out, offset, false);
                Datum::text(out)
            }
        }
    }

    /// The result of a method such as `.date()`, unless the moment lacks a part that it needs.
    pub fn converted(self, method: &str, context: Option<&Context>) -> Result<Option<Moment>> {
        let Parts { date, time, offset } = self.0;
        let (wants_zone, wants_date) = (
            method.ends_with("_tz"),
            !matches!(method, "time" | "time_tz"),
        );
        let is_possible = match method {
            "time" => time.is_some(),
            "time_tz" => time.is_some() && (date.is_none() || offset.is_some()),
            _ => date.is_some(),
        };
        if !is_possible {
            return Ok(None);
        }
        let context = || {
            context
                .ok_or_else(|| needs_zone(format!("convert {} by .{method}()", self.type_name())))
        };
        let Moment(parts) = match (date, offset) {
            (Some(_), Some(_)) if method != "timestamp_tz" => {
                let zone = &context()?.zone;
                Moment::at(self.instant(), zone, Some(zone.offset_at(self.instant())))
            }
            (_, None) if wants_zone => self.zoned(context()?),
            (_, Some(_)) if !wants_zone => context().map(|_| self)?,
            _ => self,
        };
        Ok(Some(Moment(Parts {
            date: parts.date.filter(|_| wants_date),
            time: (method != "date").then_some(parts.time.unwrap_or(0)),
            offset: parts.offset.filter(|_| wants_zone),
        })))
    }

    /// With at most so many digits of a second.
    pub fn rounded(self, digits: u8) -> Result<Moment> {
        let Parts { date, time, offset } = self.0;
        if date.is_none() || time.is_none() {
            return Ok(Moment(Parts {
                time: time.map(|us| round(us.into(), digits) as i64),
                ..self.0
            }));
        }
        let local = Moment(Parts {
            offset: None,
            ..self.0
        })
        .value();
        let local = apply_modifier(local, Modifier::Precision(digits), Coercion::Explicit)?;
        Ok(Moment::at(local.micros(), &UTC, offset))
    }

    /// [`Moment::micros`] as a timestamp, in which an infinite date stays infinite.
    fn instant(self) -> i64 {
        self.micros().clamp(i64::MIN.into(), i64::MAX.into()) as i64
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
            (Some(_), Some(_)) => {
                output::timestamp(self.instant(), offset.and_then(Zone::fixed).as_ref(), true)
            }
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
                needs_zone(format!(
                    "compare {} with {}",
                    self.type_name(),
                    other.type_name()
                ))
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

pub(super) fn is_timetz(ty: Type) -> bool {
    Type::named("timetz") == Some(ty)
}

fn needs_zone(action: String) -> Error {
    SqlState::FEATURE_NOT_SUPPORTED
        .error(format!("cannot {action} without time zone usage"))
        .with_hint("use the function whose name ends in _tz")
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
        None if after.ends_with(|c: char| c.is_ascii_alphabetic()) => "TZ",
        None => "",
        Some((_, offset)) if offset.contains(':') => "TZH:TZM",
        Some(_) => "TZH",
    };
    [date, "HH24:MI:SS", fraction, zone].concat()
}
