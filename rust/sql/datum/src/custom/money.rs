//! `money`: a number of cents, written as in the locale "C".

use crate::builtins::aggregate::basic::{fold, greatest, least};
use crate::cast::rules::Coercion::Assignment;
use crate::error::{Error, Result, SqlState};
use crate::float;
use crate::function::{Declaration, aggregate, scalar};
use crate::numeric::Numeric;
use crate::scanner::{Scanner, is_space};
use crate::time::Context;
use crate::types::custom::{Cast, CustomType};
use crate::types::{Category, Type};
use crate::value::Datum;
use crate::value::custom::CustomValue;

pub(super) static MONEY: CustomType = CustomType {
    length: 8,
    alignment: "d",
    storage: "p",
    category: Category::Number,
    receive: |_, input, _| money(Some(input.i64()?)),
    casts: &[
        Cast::new(Type::Int4, MONEY.ty(), Assignment, of_integer),
        Cast::new(Type::Int8, MONEY.ty(), Assignment, of_integer),
        Cast::new(Type::Numeric, MONEY.ty(), Assignment, of_numeric),
        Cast::new(MONEY.ty(), Type::Numeric, Assignment, |_, value| {
            Ok(Datum::Numeric(Numeric::new(cents(value).into(), 2)))
        }),
    ],
    functions: FUNCTIONS,
    ..CustomType::new(
        ["_money", "money"],
        [790, 791],
        ("cash_", [886, 887, 2492, 2493]),
        parse,
    )
};

#[rustfmt::skip]
const FUNCTIONS: &[Declaration] = &[
    scalar("+(money, money) money", |_, a| add(&a[0], &a[1])),
    scalar("-(money, money) money", |_, a| money(cents(&a[0]).checked_sub(cents(&a[1])))),
    scalar("*(money, T) money for int2 int4 int8 float4 float8", |_, a| multiply(&a[0], &a[1])),
    scalar("*(T, money) money for int2 int4 int8 float4 float8", |_, a| multiply(&a[1], &a[0])),
    scalar("/(money, T) money for int2 int4 int8 float4 float8", divide),
    scalar("/(money, money) float8", |_, a| float::divide(cents(&a[0]) as f64, cents(&a[1]) as f64).map(Datum::Float8)),
    scalar("cashlarger(money, money) money", |_, a| Ok(Ord::max(&a[0], &a[1]).clone())),
    scalar("cashsmaller(money, money) money", |_, a| Ok(Ord::min(&a[0], &a[1]).clone())),
    aggregate("sum(money) money", || fold(|sum, value| add(sum, value).map(|new| *sum = new))),
    aggregate("min(money) money", least),
    aggregate("max(money) money", greatest),
];

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Cents(i64);

impl CustomValue for Cents {
    fn ty(&self) -> Type {
        MONEY.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        let (sign, amount) = (if self.0 < 0 { "-" } else { "" }, self.0.unsigned_abs());
        let mut dollars = (amount / 100).to_string();
        for at in (1..dollars.len().saturating_sub(2)).rev().step_by(3) {
            dollars.insert(at, ',');
        }
        Ok(format!("{sign}${dollars}.{:02}", amount % 100))
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.0.to_be_bytes());
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend((self.0 ^ i64::MIN).to_be_bytes());
        Ok(())
    }
}

fn cents(value: &Datum) -> i64 {
    value.get::<Cents>().0
}

/// The result of arithmetic, unless that has overflowed.
fn money(cents: Option<i64>) -> Result<Datum> {
    cents
        .map(Cents)
        .map(Datum::custom)
        .ok_or_else(|| Error::out_of_range("money"))
}

fn parse(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let skip_symbol = |scanner: &mut Scanner<'_>| {
        scanner.skip_space();
        scanner.eat("$");
        scanner.skip_space();
    };
    let mut scanner = Scanner::new(text);
    skip_symbol(&mut scanner);
    let starts_negative = !scanner.eat("+") && (scanner.eat("-") || scanner.eat("("));
    skip_symbol(&mut scanner);
    let is_digit = |c| matches!(c, '0'..='9' | ',');
    let whole = scanner.take_while(is_digit);
    let fraction = if scanner.eat(".") {
        scanner.take_while(is_digit)
    } else {
        ""
    };
    if !scanner
        .rest
        .chars()
        .all(|c| is_space(c) || ")-+$".contains(c))
    {
        return Err(Error::invalid_input(ty, text));
    }
    let fraction = fraction
        .chars()
        .filter(char::is_ascii_digit)
        .chain(['0'; 3])
        .take(3);
    let digits = whole.chars().chain(fraction).filter_map(|c| c.to_digit(10));
    let mills = digits.fold(0_i128, |sum, digit| {
        sum.saturating_mul(10).saturating_add(digit.into())
    });
    let sign = if starts_negative || scanner.rest.contains('-') {
        -1
    } else {
        1
    };
    money(i64::try_from(mills.saturating_add(5) / 10 * sign).ok()).map_err(|_| {
        SqlState::NUMERIC_VALUE_OUT_OF_RANGE
            .error(format!("value \"{text}\" is out of range for type money"))
    })
}

fn of_integer(_: &Context, value: &Datum) -> Result<Datum> {
    money(value.int().checked_mul(100))
}

fn of_numeric(_: &Context, value: &Datum) -> Result<Datum> {
    match value.numeric() {
        number if number.is_finite() => money(number.multiply(&Numeric::integer(100))?.to_i64()),
        number => Err(Error::unsupported(format!("converting {number} to money"))),
    }
}

fn add(left: &Datum, right: &Datum) -> Result<Datum> {
    money(cents(left).checked_add(cents(right)))
}

fn multiply(amount: &Datum, factor: &Datum) -> Result<Datum> {
    money(match factor {
        Datum::Int(factor) => cents(amount).checked_mul(*factor),
        _ => float::to_integer(cents(amount) as f64 * factor.float()),
    })
}

/// Division by an integer truncates, and division by a float rounds.
fn divide(_: &Context, a: &[Datum]) -> Result<Datum> {
    money(match a[1] {
        Datum::Int(0) => return Err(Error::division_by_zero()),
        Datum::Int(divisor) => cents(&a[0]).checked_div(divisor),
        _ => float::to_integer(float::divide(cents(&a[0]) as f64, a[1].float())?),
    })
}
