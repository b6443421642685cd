//! The aggregates that PostgreSQL lacks. One whose name ends in `_agg` keeps its arguments.

use rustc_hash::FxHashSet;

use super::json::member;
use super::numbers::finite;
use crate::error::{Result, check_size};
use crate::function::{Accumulator, Declaration, aggregate};
use crate::json::jsonb::Jsonb;
use crate::mysql::number::{to_bits, unsigned};
use crate::time::Context;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    aggregate("_first(any) any nulls", || {
        Box::new(Chosen(None, |_, _| false))
    }),
    // The value with the least or the greatest key.
    aggregate("_min_by(any, any) any", || {
        Box::new(Chosen(None, |new, old| new[1] < old[1]))
    }),
    aggregate("_max_by(any, any) any", || {
        Box::new(Chosen(None, |new, old| new[1] > old[1]))
    }),
    aggregate("_bit_and(any) numeric", || {
        Box::new(Bits(u64::MAX, |a, b| a & b))
    }),
    aggregate("_bit_or(any) numeric", || Box::new(Bits(0, |a, b| a | b))),
    aggregate("_bit_xor(any) numeric", || Box::new(Bits(0, |a, b| a ^ b))),
    aggregate("_var_pop(float8) float8", || Box::new(Variance::less(0))),
    aggregate("_var_samp(float8) float8", || Box::new(Variance::less(1))),
    // The value, the separator, and for DISTINCT a key.
    aggregate("_concat_agg(text, text, any?) text", || {
        Box::<Concatenation>::default()
    }),
    aggregate("_json_array_agg(json) jsonb", || {
        Box::<Collection>::default()
    }),
    aggregate("_json_object_agg(json, json) jsonb", || {
        Box::<Collection>::default()
    }),
];

/// The arguments of one row, and whether those of another replace them.
struct Chosen(Option<Vec<Datum>>, fn(&[Datum], &[Datum]) -> bool);

impl Accumulator for Chosen {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        if self.0.as_ref().is_none_or(|old| self.1(arguments, old)) {
            self.0 = Some(arguments.to_vec());
        }
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        Ok(self
            .0
            .as_ref()
            .map(|row| row[0].clone())
            .unwrap_or_default())
    }
}

struct Bits(u64, fn(u64, u64) -> u64);

impl Accumulator for Bits {
    fn add(&mut self, c: &Context, arguments: &[Datum]) -> Result<()> {
        self.0 = self.1(self.0, to_bits(c, &arguments[0])?);
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        Ok(unsigned(self.0))
    }
}

/// Welford's recurrence. Another formula would differ from MySQL in the last digit.
#[derive(Default)]
struct Variance {
    /// The divisor is the count without so many.
    lost: u64,
    count: u64,
    mean: f64,
    squares: f64,
}

impl Variance {
    fn less(lost: u64) -> Variance {
        Variance {
            lost,
            ..Variance::default()
        }
    }
}

impl Accumulator for Variance {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        let (value, before) = (arguments[0].float(), self.mean);
        self.count += 1;
        self.mean += (value - before) / self.count as f64;
        self.squares += (value - before) * (value - self.mean);
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        match self.count.saturating_sub(self.lost) {
            0 => Ok(Datum::Null),
            divisor => finite(self.squares / divisor as f64),
        }
    }
}

#[derive(Default)]
struct Concatenation {
    text: Option<String>,
    seen: FxHashSet<Datum>,
}

impl Accumulator for Concatenation {
    fn add(&mut self, _: &Context, a: &[Datum]) -> Result<()> {
        if a.get(2).is_some_and(|key| !self.seen.insert(key.clone())) {
            return Ok(());
        }
        let separator = if self.text.is_some() { a[1].str() } else { "" };
        let text = self.text.get_or_insert_default();
        text.extend([separator, a[0].str()]);
        check_size(text.len())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        Ok(self.text.as_deref().map_or(Datum::Null, Datum::text))
    }
}

/// The items of an array, or the members of an object.
#[derive(Default)]
struct Collection {
    items: Vec<Jsonb>,
    members: Vec<crate::json::jsonb::Member>,
}

impl Accumulator for Collection {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        match arguments {
            [key, value] => self.members.push(member(key.jsonb(), value.jsonb())?),
            _ => self.items.push(arguments[0].jsonb().clone()),
        }
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        match (self.items.is_empty(), self.members.is_empty()) {
            (true, true) => Ok(Datum::Null),
            (true, false) => Jsonb::object(self.members.clone()).map(Datum::Jsonb),
            (false, _) => Jsonb::array(self.items.clone()).map(Datum::Jsonb),
        }
    }
}
