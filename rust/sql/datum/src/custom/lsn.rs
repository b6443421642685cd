//! `pg_lsn`, a position in the log.

use crate::builtins::aggregate::basic::{greatest, least};
use crate::error::{Error, Result};
use crate::function::{aggregate, scalar};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::CustomType;
use crate::value::Datum;
use crate::value::custom::CustomValue;

#[rustfmt::skip]
pub(super) static PG_LSN: CustomType = CustomType {
    length: 8,
    alignment: "d",
    storage: "p",
    receive: |_, input, _| Ok(Datum::custom(LogPosition(u64::from_be_bytes(input.take()?)))),
    functions: &[
        scalar("- pg_wal_lsn_diff(pg_lsn, pg_lsn) numeric", |c, a| Datum::parse(c, &(number(&a[0]) - number(&a[1])).to_string(), Type::Numeric)),
        scalar("+(pg_lsn, numeric) pg_lsn", |_, a| moved(&a[0], a[1].numeric())),
        scalar("+(numeric, pg_lsn) pg_lsn", |_, a| moved(&a[1], a[0].numeric())),
        scalar("-(pg_lsn, numeric) pg_lsn", |_, a| moved(&a[0], &a[1].numeric().negated())),
        scalar("pg_lsn(numeric) pg_lsn", |_, a| moved(&Datum::custom(LogPosition(0)), a[0].numeric())),
        aggregate("min(pg_lsn) pg_lsn", least),
        aggregate("max(pg_lsn) pg_lsn", greatest),
    ],
    ..CustomType::new(["_pg_lsn", "pg_lsn"], [3220, 3221], ("pg_lsn_", [3229, 3230, 3238, 3239]), parse)
};

/// A value of `pg_lsn`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogPosition(pub u64);

fn number(value: &Datum) -> i128 {
    value.get::<LogPosition>().0.into()
}

fn moved(position: &Datum, by: &Numeric) -> Result<Datum> {
    if !by.is_finite() {
        return Err(Error::unsupported(format!("adding {by} to pg_lsn")));
    }
    let sum = Numeric::new(number(position), 0).add(by)?.round(0)?;
    (sum.unscaled_at(0).and_then(|sum| sum.try_into().ok()))
        .map(|sum| Datum::custom(LogPosition(sum)))
        .ok_or_else(|| Error::invalid_parameter("pg_lsn out of range"))
}

/// A position as PostgreSQL writes it.
pub fn lsn_text(lsn: u64) -> String {
    format!("{:X}/{:X}", lsn >> 32, lsn as u32)
}

/// The reverse of [`lsn_text`].
pub fn parse_lsn(text: &str) -> Option<u64> {
    let half = |digits: &str| {
        let is_valid = digits.len() <= 8 && !digits.starts_with('+');
        u64::from_str_radix(digits, 16).ok().filter(|_| is_valid)
    };
    let (high, low) = text.split_once('/')?;
    Some(half(high)? << 32 | half(low)?)
}

fn parse(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let lsn = parse_lsn(text).ok_or_else(|| Error::invalid_input(ty, text))?;
    Ok(Datum::custom(LogPosition(lsn)))
}

impl CustomValue for LogPosition {
    fn ty(&self) -> Type {
        PG_LSN.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(lsn_text(self.0))
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        self.sort_key(out)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.0.to_be_bytes());
        Ok(())
    }
}
