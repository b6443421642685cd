//! The sums and averages of integers and decimals in all groups of a table, added a vector at a time.

use std::ops::Range;

use aurora_datum::{Body, Context, Datum, Function, Numeric, Result, Type, cast, resolve_operator};
use aurora_sql_plan::Expr;
use rustc_hash::FxHashMap;

use crate::execute::batch::{Column, Kind, Vector};
use crate::execute::env::internal;

/// A sum below this cannot overflow by adding 64-bit numbers.
const SUM_MAX: u128 = 1 << 126;
/// An estimate of the size of an entry of [`Sums::others`].
const OTHER_BYTES: usize = 160;

/// `digits / 10^scale`. As in SQL, its scale is the largest among the values.
#[derive(Clone, Copy, Default)]
pub(in crate::execute) struct Total {
    pub digits: i128,
    pub count: i64,
    pub scale: u16,
}

impl Total {
    /// Returns whether the result fits. The caller counts the value.
    #[inline]
    fn add(&mut self, digits: i64, scale: u16) -> bool {
        if scale == self.scale {
            self.digits += i128::from(digits);
            return true;
        }
        let common = scale.max(self.scale);
        let shifted = |digits: i128, own: u16| match digits == 0 || own == common {
            true => Some(digits),
            false => digits.checked_mul(10_i128.checked_pow((common - own).into())?),
        };
        let both = shifted(self.digits, self.scale).zip(shifted(digits.into(), scale));
        let sum = both.and_then(|(a, b)| a.checked_add(b));
        let Some(sum) = sum.filter(|sum| sum.unsigned_abs() < SUM_MAX) else {
            return false;
        };
        (self.digits, self.scale) = (sum, common);
        true
    }
}

type Operator = fn(&Context, &[Datum]) -> Result<Datum>;

fn operator(name: &str) -> Result<Operator> {
    match resolve_operator(name, &[Type::Numeric, Type::Numeric])?
        .function
        .body
    {
        Body::Scalar(body) => Ok(body),
        _ => Err(internal("an operator is not a scalar function")),
    }
}

pub(in crate::execute) struct Sums {
    totals: Vec<Total>,
    /// By group, the sum of the values that do not fit in its total, such as NaN.
    others: FxHashMap<u32, Datum>,
    add: Operator,
    /// Set for an average.
    divide: Option<Operator>,
    is_bigint: bool,
}

impl Sums {
    pub const GROUP_BYTES: usize = size_of::<Total>();

    /// `None` for any other aggregate.
    pub fn of(function: &Function, arguments: &[Expr]) -> Result<Option<Sums>> {
        let (name @ ("sum" | "avg"), [argument]) = (function.name, arguments) else {
            return Ok(None);
        };
        if !argument.ty.is_integer() && argument.ty != Type::Numeric {
            return Ok(None);
        }
        Ok(Some(Sums {
            totals: Vec::new(),
            others: FxHashMap::default(),
            add: operator("+")?,
            divide: (name == "avg").then(|| operator("/")).transpose()?,
            is_bigint: matches!(argument.ty, Type::Int2 | Type::Int4),
        }))
    }

    pub fn bytes(&self) -> usize {
        self.totals.len() * Sums::GROUP_BYTES + self.others.len() * OTHER_BYTES
    }

    pub fn resize(&mut self, groups: usize) {
        self.totals.resize(groups, Total::default());
    }

    /// Adds each value to its group.
    pub fn add(&mut self, context: &Context, groups: &[u32], values: &Vector) -> Result<()> {
        let (scale, numbers) = match values.numbers() {
            Some((Kind::Int, numbers)) => (0, numbers),
            Some((Kind::Decimal(scale), numbers)) => (scale, numbers),
            _ => {
                let mut pairs = groups.iter().zip(values.datums());
                return pairs.try_for_each(|(group, value)| self.add_value(context, *group, value));
            }
        };
        let nulls = values.nulls();
        for (index, (group, digits)) in groups.iter().zip(&*numbers).enumerate() {
            let total = &mut self.totals[*group as usize];
            match nulls.get(index) {
                Some(true) => {}
                _ if total.scale == scale => {
                    total.digits += i128::from(*digits);
                    total.count += 1;
                }
                _ => self.add_digits(context, *group, *digits, scale)?,
            }
        }
        Ok(())
    }

    #[inline]
    fn add_digits(&mut self, context: &Context, group: u32, digits: i64, scale: u16) -> Result<()> {
        let total = &mut self.totals[group as usize];
        total.count += 1;
        match total.add(digits, scale) {
            true => Ok(()),
            false => self.add_other(context, group, Kind::Decimal(scale).datum(digits)),
        }
    }

    #[inline]
    fn add_value(&mut self, context: &Context, group: u32, value: Datum) -> Result<()> {
        match Kind::of(&value) {
            Some((Kind::Decimal(scale), digits)) => self.add_digits(context, group, digits, scale),
            Some((_, integer)) => self.add_digits(context, group, integer, 0),
            None if value.is_null() => Ok(()),
            None => {
                self.totals[group as usize].count += 1;
                self.add_other(context, group, value)
            }
        }
    }

    #[cold]
    fn add_other(&mut self, context: &Context, group: u32, value: Datum) -> Result<()> {
        value.spend_if_large()?;
        let sum = match self.others.remove(&group) {
            Some(sum) => (self.add)(context, &[sum, value])?,
            None => value,
        };
        self.others.insert(group, sum);
        Ok(())
    }

    /// The sums of adjacent groups, if all have one scale and fit in 64 bits.
    pub fn as_numbers(&self, groups: Range<usize>) -> Option<Column> {
        if self.divide.is_some() || !self.others.is_empty() {
            return None;
        }
        let totals = &self.totals[groups];
        let scale = totals.iter().find(|total| total.count > 0)?.scale;
        let digits = |total: &Total| {
            let fits = total.scale == scale || total.count == 0;
            i64::try_from(total.digits).ok().filter(|_| fits)
        };
        let numbers = totals.iter().map(digits).collect::<Option<_>>()?;
        let nulls = totals.iter().map(|total| total.count == 0).collect();
        let kind = match self.is_bigint {
            true => Kind::Int,
            false => Kind::Decimal(scale),
        };
        Some(Column::of_numbers(kind, numbers, nulls))
    }

    pub fn result(&self, context: &Context, group: usize) -> Result<Datum> {
        self.result_of(
            context,
            self.totals[group],
            self.others.get(&(group as u32)),
        )
    }

    /// The sum or the average of a total, and of the sum of the values that did not fit in it.
    #[inline]
    pub fn result_of(
        &self,
        context: &Context,
        total: Total,
        other: Option<&Datum>,
    ) -> Result<Datum> {
        let Total {
            digits,
            count,
            scale,
        } = total;
        if count == 0 {
            return Ok(Datum::Null);
        }
        let mut sum = Datum::Numeric(Numeric::new(digits, scale));
        if let Some(other) = other {
            sum = (self.add)(context, &[sum, other.clone()])?;
        }
        match self.divide {
            Some(divide) => divide(context, &[sum, Kind::Decimal(0).datum(count)]),
            None if self.is_bigint => match i64::try_from(digits) {
                Ok(sum) => Ok(Datum::Int(sum)),
                Err(_) => cast(context, sum, Type::Numeric, Type::Int8),
            },
            None => Ok(sum),
        }
    }
}
