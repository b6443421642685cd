//! `time with time zone`: a time of day and an offset from UTC.

use crate::builtins::aggregate::basic::{greatest, least};
use crate::builtins::datetime::{date_part, overlaps, zone};
use crate::cast::rules::Coercion::{Assignment, Implicit};
use crate::error::Result;
use crate::function::{Declaration, aggregate, scalar};
use crate::numeric::Numeric;
use crate::time::arithmetic::{self, midnight};
use crate::time::calendar::{DAY_US, SECOND_US, is_finite, out_of_range};
use crate::time::interval::Interval;
use crate::time::unit::{Unit, inapplicable};
use crate::time::zone::UTC;
use crate::time::{Context, fields, input, output};
use crate::types::custom::{Cast, CustomType};
use crate::types::{Category, Modifier, Type};
use crate::value::Datum;
use crate::value::binary::Input;
use crate::value::custom::CustomValue;
use crate::value::modifier::round;

/// `time with time zone`
pub static TIMETZ: CustomType = CustomType {
    length: 12,
    alignment: "d",
    storage: "p",
    category: Category::Datetime,
    has_immutable_text: false,
    receive,
    casts: &[
        Cast::new(Type::Time, TIMETZ.ty(), Implicit, of_time),
        Cast::new(Type::TimestampTz, TIMETZ.ty(), Assignment, |c, value| {
            of_instant(c, value.micros())
        }),
        Cast::new(TIMETZ.ty(), Type::Time, Assignment, |_, value| {
            Ok(Datum::Time(get(value).local_us()))
        }),
    ],
    functions: FUNCTIONS,
    ..CustomType::new(
        ["_timetz", "time with time zone"],
        [1266, 1270],
        ("timetz_", [1350, 1351, 2472, 2473]),
        parse,
    )
};

#[rustfmt::skip]
const FUNCTIONS: &[Declaration] = &[
    scalar("+(timetz, interval) timetz", |_, a| get(&a[0]).add(a[1].interval().within_day()?)),
    scalar("+(interval, timetz) timetz", |_, a| get(&a[1]).add(a[0].interval().within_day()?)),
    scalar("-(timetz, interval) timetz", |_, a| get(&a[0]).add(-a[1].interval().within_day()?)),
    scalar("+ timestamptz(date, timetz) timestamptz", |_, a| get(&a[1]).on(a[0].date())),
    scalar("+(timetz, date) timestamptz", |_, a| get(&a[0]).on(a[1].date())),
    scalar("current_time() timetz stable", |c, _| of_instant(c, c.transaction_us)),
    scalar("timezone(text, timetz) timetz stable", at_time_zone),
    scalar("timezone(interval, timetz) timetz", at_time_zone),
    scalar("timezone(timetz) timetz stable", |c, a| get(&a[0]).at_offset(c.zone.offset_at(c.transaction_us))),
    scalar("extract(text, timetz) numeric", |_, a| get(&a[1]).field(a[0].str()).map(Datum::Numeric)),
    scalar("date_part(text, timetz) float8", |c, a| match Unit::named(a[0].str()) {
        Some(Unit::Second | Unit::Millisecond) => date_part(c, &[a[0].clone(), Datum::Time(get(&a[1]).local_us())]),
        _ => Ok(Datum::Float8(get(&a[1]).field(a[0].str())?.to_f64())),
    }),
    scalar("overlaps(timetz, timetz, timetz, timetz) bool nulls", overlaps),
    aggregate("min(timetz) timetz", least),
    aggregate("max(timetz) timetz", greatest),
];

/// The fields are in the order by which values sort. One instant in two zones is two different values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct TimeTz {
    /// It may be on the day before or after.
    utc_us: i64,
    seconds_west: i32,
}

fn get(value: &Datum) -> TimeTz {
    *value.get()
}

/// `offset` counts seconds eastwards.
fn time(local_us: i64, offset: i64) -> Result<Datum> {
    if !(0..=DAY_US).contains(&local_us) || offset.abs() >= 16 * 3600 {
        return Err(out_of_range("time with time zone"));
    }
    Ok(Datum::custom(TimeTz {
        utc_us: local_us - offset * SECOND_US,
        seconds_west: -offset as i32,
    }))
}

impl TimeTz {
    fn offset(self) -> i64 {
        -i64::from(self.seconds_west)
    }

    fn local_us(self) -> i64 {
        self.utc_us + self.offset() * SECOND_US
    }

    fn add(self, us: i64) -> Result<Datum> {
        time((self.local_us() + us).rem_euclid(DAY_US), self.offset())
    }

    fn at_offset(self, offset: i64) -> Result<Datum> {
        time(
            (self.utc_us + offset * SECOND_US).rem_euclid(DAY_US),
            offset,
        )
    }

    fn on(self, date: i32) -> Result<Datum> {
        arithmetic::add(
            midnight(date, &UTC)?,
            Interval::from_micros(self.utc_us),
            &UTC,
        )
        .map(Datum::TimestampTz)
    }

    fn field(self, name: &str) -> Result<Numeric> {
        Ok(match Unit::argument(name, TIMETZ.ty())? {
            Unit::Epoch => Numeric::new(self.utc_us.into(), 6),
            Unit::Timezone => Numeric::integer(self.offset()),
            Unit::TimezoneHour => Numeric::integer(self.offset() / 3600),
            Unit::TimezoneMinute => Numeric::integer(self.offset() / 60 % 60),
            _ => fields::of_time(name, self.local_us())
                .map_err(|_| inapplicable(name, TIMETZ.ty()))?,
        })
    }
}

impl CustomValue for TimeTz {
    fn ty(&self) -> Type {
        TIMETZ.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        let mut out = String::new();
        output::write_time(&mut out, self.local_us());
        output::write_offset(&mut out, self.offset(), false);
        Ok(out)
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.local_us().to_be_bytes());
        out.extend(self.seconds_west.to_be_bytes());
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend((self.utc_us ^ i64::MIN).to_be_bytes());
        out.extend((self.seconds_west ^ i32::MIN).to_be_bytes());
        Ok(())
    }

    fn fit(&self, modifier: Modifier, _: bool) -> Result<Option<Datum>> {
        match modifier {
            Modifier::Precision(digits) => {
                time(round(self.local_us().into(), digits) as i64, self.offset()).map(Some)
            }
            _ => Ok(None),
        }
    }
}

fn parse(context: &Context, text: &str, _: Type) -> Result<Datum> {
    let (local_us, offset) = input::time_with_zone(context, text)?;
    time(local_us, offset)
}

fn receive(_: &Context, input: &mut Input<'_>, _: Type) -> Result<Datum> {
    time(input.i64()?, -i64::from(input.i32()?))
}

/// The session's zone gives the offset that it has at that time today.
fn of_time(context: &Context, value: &Datum) -> Result<Datum> {
    let (today, _) = context.zone.split(context.transaction_us);
    let ahead_us = today * DAY_US + value.micros() - context.zone.join(today, value.micros())?;
    time(value.micros(), ahead_us / SECOND_US)
}

fn of_instant(context: &Context, instant: i64) -> Result<Datum> {
    match is_finite(instant) {
        true => time(
            context.zone.split(instant).1,
            context.zone.offset_at(instant),
        ),
        false => Ok(Datum::Null),
    }
}

fn at_time_zone(context: &Context, a: &[Datum]) -> Result<Datum> {
    get(&a[1]).at_offset(zone(context, &a[0])?.offset_at(context.transaction_us))
}
