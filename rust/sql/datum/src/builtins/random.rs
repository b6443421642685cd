//! Random values. Without `setseed` they come from the operating system, so a forked process does not repeat them.

use std::f64::consts::TAU;
use std::fmt::Write;

use ring::rand::{SecureRandom, SystemRandom};

use crate::error::{Error, Result, SqlState, ensure};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::numeric::Numeric;
use crate::seeded::SeededRandom;
use crate::time::Context;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("random() float8 volatile", |c, _| {
        Source::of(c).fraction().map(Datum::Float8)
    }),
    scalar("random(min:T, max:T) T volatile for int4 int8", |c, a| {
        check_bounds(a)?;
        let distance = Source::of(c).up_to(a[1].int().abs_diff(a[0].int()))?;
        Ok(Datum::Int(a[0].int().wrapping_add_unsigned(distance)))
    }),
    scalar("random(min:numeric, max:numeric) numeric volatile", decimal),
    scalar(
        "random_normal(mean:float8=0, stddev:float8=1) float8 volatile",
        |c, a| {
            // The transform of Box and Muller.
            let mut source = Source::of(c);
            let (first, second) = (1.0 - source.fraction()?, 1.0 - source.fraction()?);
            let standard = (-2.0 * first.ln()).sqrt() * (TAU * second).sin();
            let (mean, deviation) = (
                a.first().map_or(0.0, Datum::float),
                a.get(1).map_or(1.0, Datum::float),
            );
            Ok(Datum::Float8(deviation * standard + mean))
        },
    ),
    scalar("setseed(float8) text volatile", |c, a| {
        match (a[0].float(), &c.random) {
            (seed @ -1.0..=1.0, Some(random)) => {
                random.seed(seed);
                Ok(Datum::text(""))
            }
            (-1.0..=1.0, None) => Err(Error::unsupported("setseed outside of a session")),
            (seed, _) => Err(Error::invalid_parameter(format!(
                "setseed parameter {seed} is out of allowed range [-1,1]"
            ))),
        }
    }),
    scalar("gen_random_uuid() uuid volatile", |_, _| random_uuid()),
];

pub(super) fn random_uuid() -> Result<Datum> {
    Ok(uuid_of_version(random_bytes()?, 4))
}

/// Sets the bits that give the version, and the variant of RFC 9562.
pub(super) fn uuid_of_version(mut uuid: [u8; 16], version: u8) -> Datum {
    uuid[6] = uuid[6] & 0x0f | version << 4;
    uuid[8] = uuid[8] & 0x3f | 0x80;
    Datum::Uuid(uuid)
}

/// A float from 0 up to 1.
pub(super) fn fraction() -> Result<Datum> {
    Source::unseeded().fraction().map(Datum::Float8)
}

/// Random numbers. After a seed, they are drawn in the same way as PostgreSQL's.
pub(super) struct Source<'a> {
    seeded: Option<&'a SeededRandom>,
    /// The unused half of what the operating system has given.
    spare: Option<u64>,
}

impl<'a> Source<'a> {
    fn of(context: &'a Context) -> Source<'a> {
        Source {
            seeded: context.random.as_deref(),
            spare: None,
        }
    }

    pub fn unseeded() -> Source<'a> {
        Source {
            seeded: None,
            spare: None,
        }
    }

    fn bits(&mut self) -> Result<u64> {
        if let Some(bits) = self
            .seeded
            .and_then(SeededRandom::draw)
            .or(self.spare.take())
        {
            return Ok(bits);
        }
        let bits = u128::from_le_bytes(random_bytes()?);
        self.spare = Some((bits >> 64) as u64);
        Ok(bits as u64)
    }

    fn fraction(&mut self) -> Result<f64> {
        Ok((self.bits()? >> 12) as f64 / (1u64 << 52) as f64)
    }

    /// A number from 0 to `most`, both included.
    pub fn up_to(&mut self, most: u64) -> Result<u64> {
        if most == 0 {
            return Ok(0);
        }
        loop {
            let number = self.bits()? >> most.leading_zeros();
            if number <= most {
                return Ok(number);
            }
        }
    }
}

fn check_bounds(a: &[Datum]) -> Result<()> {
    ensure(a[0] <= a[1], || {
        Error::invalid_parameter("lower bound must be less than or equal to upper bound")
    })
}

/// A number with the larger scale of the two bounds. Its digits are drawn in PostgreSQL's groups of four.
fn decimal(context: &Context, a: &[Datum]) -> Result<Datum> {
    let (least, most) = (a[0].numeric(), a[1].numeric());
    ensure(least.is_finite() && most.is_finite(), || {
        Error::invalid_parameter("the bounds must be finite")
    })?;
    check_bounds(a)?;
    let width = most.subtract(least)?;
    let (scale, mut source) = (usize::from(width.scale()), Source::of(context));
    // The digits of the width, and the zeros that fill their last group.
    let (written, padding) = (
        width.to_string().replace('.', ""),
        scale.next_multiple_of(4) - scale,
    );
    let written = written.trim_start_matches('0');
    let groups = (written.len() + padding).div_ceil(4);
    let rest = (groups.saturating_sub(4) * 4).saturating_sub(padding);
    let leading = written[..written.len() - rest].parse().unwrap_or(0);
    loop {
        spend(64 + 8 * rest)?;
        let (mut digits, mut left) = (source.up_to(leading)?.to_string(), rest);
        while left > 0 {
            let count: usize = if left >= 16 { 16 } else { left.min(4) };
            let (mut drawn, places) = (source.up_to(10_u64.pow(count as u32) - 1)?, count.min(4));
            // The lowest group of a draw comes first.
            for _ in 0..count.div_ceil(4) {
                _ = write!(digits, "{:0places$}", drawn % 10_000);
                drawn /= 10_000;
            }
            left -= count;
        }
        let distance = Numeric::parse(&format!("{digits}e-{scale}"))?;
        if distance <= width {
            return least.add(&distance).map(Datum::Numeric);
        }
    }
}

pub(super) fn random_bytes() -> Result<[u8; 16]> {
    let mut bytes = [0; 16];
    fill_random(&mut bytes).map(|()| bytes)
}

pub(super) fn fill_random(bytes: &mut [u8]) -> Result<()> {
    SystemRandom::new()
        .fill(bytes)
        .map_err(|_| SqlState::INTERNAL_ERROR.error("could not generate random values"))
}
