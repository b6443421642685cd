//! The options of a sequence, and how its values map to the numbers of one of the engine's counters.
//!
//! A counter only counts up by one, and can be set. That is all that is durable without a transaction, so the counter must
//! hold the whole state. Values are measured from the bound at which the sequence begins. With an increment of n, such a
//! distance has one of n remainders, and each remainder gets its own region of the counter's numbers.

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_engine::CounterState;
use aurora_sql_syntax::SequenceOptions;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::Persistence;
use serde::{Deserialize, Serialize};

/// Numbers that separate two regions. A counter skips fewer than these in a crash.
const GAP: i128 = 1 << 16;
const INCREMENT_MAX: u64 = 1 << 40;
/// A larger CACHE would need many reservations, each of which is a commit.
const CACHED_MAX: i64 = 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Sequence {
    /// The width of its integer type.
    bits: u8,
    pub start: i64,
    pub increment: i64,
    pub min: i64,
    pub max: i64,
    pub cache: i64,
    pub cycles: bool,
    /// Only the catalog shows it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unlogged: bool,
}

impl Sequence {
    /// Counts up from `start`. Its values are the numbers of its counter.
    pub fn counting(ty: Type, start: i64) -> Sequence {
        let bits = match ty {
            Type::Int2 => 16,
            Type::Int4 => 32,
            _ => 64,
        };
        Sequence {
            bits,
            start,
            increment: 1,
            min: 1,
            max: i64::MAX >> (64 - bits),
            cache: 1,
            cycles: false,
            is_unlogged: false,
        }
    }

    pub fn ty(&self) -> Type {
        match self.bits {
            16 => Type::Int2,
            32 => Type::Int4,
            _ => Type::Int8,
        }
    }

    fn type_range(&self) -> (i64, i64) {
        (i64::MIN >> (64 - self.bits), i64::MAX >> (64 - self.bits))
    }

    /// A new sequence, or `old` with other options.
    pub fn with(old: Option<Sequence>, options: &SequenceOptions) -> Result<Sequence> {
        let before = old.unwrap_or(Sequence::counting(Type::Int8, 1));
        let mut new = Sequence {
            bits: options
                .ty
                .map_or(before.bits, |ty| Sequence::counting(ty, 1).bits),
            increment: options.increment.unwrap_or(before.increment),
            cache: options.cache.unwrap_or(before.cache),
            cycles: options.cycles.unwrap_or(before.cycles),
            is_unlogged: options
                .persistence
                .map_or(before.is_unlogged, |given| given == Persistence::Unlogged),
            ..before
        };
        let (least, greatest) = new.type_range();
        let (min, max) = if new.increment > 0 {
            (1, greatest)
        } else {
            (least, -1)
        };
        // A bound that was the type's own follows a new type.
        let kept = |own: i64, limit: i64, follows: i64| {
            old.map(|_| if own == limit { follows } else { own })
        };
        new.min = options
            .min
            .unwrap_or(kept(before.min, before.type_range().0, least))
            .unwrap_or(min);
        new.max = options
            .max
            .unwrap_or(kept(before.max, before.type_range().1, greatest))
            .unwrap_or(max);
        let first = if new.increment > 0 { new.min } else { new.max };
        new.start = options.start.or(old.map(|old| old.start)).unwrap_or(first);
        let fault = if new.increment == 0 {
            "INCREMENT must not be zero".to_owned()
        } else if new.min < least || new.max > greatest {
            format!("MINVALUE and MAXVALUE must be values of type {}", new.ty())
        } else if new.min >= new.max {
            format!(
                "MINVALUE ({}) must be less than MAXVALUE ({})",
                new.min, new.max
            )
        } else if new.cache < 1 {
            "CACHE must be at least 1".to_owned()
        } else if new.increment.unsigned_abs() > INCREMENT_MAX {
            return Err(Error::unsupported(format!(
                "an INCREMENT of more than {INCREMENT_MAX}"
            )));
        } else {
            return new
                .check("START", new.start, SqlState::INVALID_PARAMETER_VALUE)
                .map(|()| new);
        };
        fail(SqlState::INVALID_PARAMETER_VALUE, fault)
    }

    /// Refuses a value outside the bounds.
    pub fn check(&self, what: &str, value: i64, state: SqlState) -> Result<()> {
        match (self.min..=self.max).contains(&value) {
            true => Ok(()),
            false => fail(
                state,
                format!(
                    "the {what} value {value} must be between {} and {}",
                    self.min, self.max
                ),
            ),
        }
    }

    /// How many values are reserved at a time. A crash skips them, which must not use up or wrap a short sequence.
    pub fn reserved_at_once(&self) -> i64 {
        let (first, last) = self.ends();
        ((last - first) / self.step() / 100_000)
            .try_into()
            .unwrap_or(i64::MAX)
    }

    /// How many further values a session takes for its cache with this one. They never pass the bound.
    pub fn cached_after(&self, value: i64) -> i64 {
        let ((first, last), value) = (self.ends(), i128::from(value) * self.sign());
        let left =
            ((last - value) / self.step()).min(self.usable() - 1 - (value - first) / self.step());
        left.min((self.cache.min(CACHED_MAX) - 1).into()) as i64
    }

    fn step(&self) -> i128 {
        i128::from(self.increment).abs()
    }

    fn region(&self) -> i128 {
        i128::from(i64::MAX) / self.step()
    }

    /// The bounds in the order of counting, negated if it counts down. A range with more values than a counter has
    /// numbers begins only 2^62 before the start.
    fn ends(&self) -> (i128, i128) {
        let [min, max, start] =
            [self.min, self.max, self.start].map(|value| i128::from(value) * self.sign());
        let (first, last) = (min.min(max), min.max(max));
        (
            if last - first > i64::MAX.into() {
                first.max(start - (1 << 62))
            } else {
                first
            },
            last,
        )
    }

    fn sign(&self) -> i128 {
        self.increment.signum().into()
    }

    /// The number that gives `value`, or the value after it if it is taken.
    pub fn number_of(&self, value: i64, is_taken: bool) -> Result<i64> {
        let distance = i128::from(value) * self.sign() - self.ends().0;
        let index = distance / self.step();
        if distance < 0 || index >= self.usable() {
            return Err(Error::unsupported(format!(
                "the value {value}, so far from the start of its sequence,"
            )));
        }
        let number = distance % self.step() * self.region() + index + 1 + i128::from(is_taken);
        Ok(number.try_into().unwrap_or(i64::MAX))
    }

    fn usable(&self) -> i128 {
        if self.step() == 1 {
            self.region()
        } else {
            self.region() - GAP
        }
    }

    /// The value for a number; `None` beyond the end.
    pub fn value_of(&self, number: i64) -> Option<i64> {
        let ((first, last), step) = (self.ends(), self.step());
        let (remainder, index) = (
            (i128::from(number) - 1) / self.region(),
            (i128::from(number) - 1) % self.region(),
        );
        let mut value = first + remainder + index * step;
        if value > last && self.cycles {
            let before_wrap = (last - first - remainder) / step + 1;
            value = first + (index - before_wrap) % ((last - first) / step + 1) * step;
        }
        (value <= last && (0..self.usable()).contains(&index))
            .then(|| (value * self.sign()).try_into().ok())?
    }

    /// The state from which `new` continues this sequence.
    ///
    /// The counter of an earlier release does not tell whether it was set or has counted. So unless it is known that it
    /// `has_counted`, `new` never gives less than this one would have.
    pub fn state_for(
        &self,
        new: &Sequence,
        counter: CounterState,
        has_counted: bool,
    ) -> (i64, bool) {
        let is_known = has_counted || counter.is_called.is_some();
        let is_shorter = !is_known && new.sign() == self.sign() && new.step() < self.step();
        let upcoming = self
            .value_of(counter.next)
            .filter(|value| is_shorter && (new.min..=new.max).contains(value));
        upcoming.map_or_else(|| self.state(counter), |value| (value, false))
    }

    /// `last_value` and `is_called`.
    pub fn state(&self, CounterState { next, is_called }: CounterState) -> (i64, bool) {
        let is_at_start = self
            .number_of(self.start, false)
            .is_ok_and(|start| start == next);
        let is_fresh = is_called.map_or(is_at_start, |is_called| !is_called);
        match (
            self.value_of(next - 1).filter(|_| !is_fresh),
            self.value_of(next),
        ) {
            (Some(last), _) => (last, true),
            (None, Some(next)) => (next, false),
            (None, None) => (
                if self.increment > 0 {
                    self.max
                } else {
                    self.min
                },
                true,
            ),
        }
    }
}
