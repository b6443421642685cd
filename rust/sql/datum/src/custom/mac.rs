//! `macaddr` and `macaddr8`: hardware addresses of six and eight bytes.

use crate::cast::rules::Coercion::Implicit;
use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::scanner::{Scanner, trim};
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::{Cast, CustomType};
use crate::value::Datum;
use crate::value::bytes::to_hex;
use crate::value::custom::CustomValue;

pub(super) static MACADDR: CustomType = CustomType {
    length: 6,
    storage: "p",
    receive: |_, input, _| Ok(Datum::custom(Mac(input.bytes(6)?.to_vec()))),
    functions: FUNCTIONS,
    ..CustomType::new(
        ["_macaddr", "macaddr"],
        [829, 1040],
        ("macaddr_", [436, 437, 2494, 2495]),
        parse_short,
    )
};

pub(super) static MACADDR8: CustomType = CustomType {
    length: 8,
    storage: "p",
    receive: |_, input, _| widened(input.rest()).ok_or_else(|| input.invalid()),
    casts: &[
        Cast::new(MACADDR.ty(), MACADDR8.ty(), Implicit, |_, value| {
            Ok(widened(octets(value)).unwrap_or_default())
        }),
        Cast::new(MACADDR8.ty(), MACADDR.ty(), Implicit, narrowed),
    ],
    ..CustomType::new(
        ["_macaddr8", "macaddr8"],
        [774, 775],
        ("macaddr8_", [4110, 4111, 3446, 3447]),
        parse_long,
    )
};

#[rustfmt::skip]
const FUNCTIONS: &[Declaration] = &[
    scalar("~(T) T for macaddr macaddr8", |_, a| map(&a[0], &|_, octet| !octet)),
    scalar("&(T, T) T for macaddr macaddr8", |_, a| map(&a[0], &|at, octet| octet & octets(&a[1])[at])),
    scalar("|(T, T) T for macaddr macaddr8", |_, a| map(&a[0], &|at, octet| octet | octets(&a[1])[at])),
    scalar("trunc(T) T for macaddr macaddr8", |_, a| map(&a[0], &|at, octet| if at < 3 { octet } else { 0 })),
    scalar("macaddr8_set7bit(macaddr8) macaddr8", |_, a| map(&a[0], &|at, octet| if at == 0 { octet | 2 } else { octet })),
];

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Mac(Vec<u8>);

impl CustomValue for Mac {
    fn ty(&self) -> Type {
        if self.0.len() == 6 {
            MACADDR.ty()
        } else {
            MACADDR8.ty()
        }
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(Vec::from_iter(self.0.chunks(1).map(to_hex)).join(":"))
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        self.sort_key(out)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(&self.0);
        Ok(())
    }
}

fn octets(value: &Datum) -> &[u8] {
    &value.get::<Mac>().0
}

fn map(value: &Datum, convert: &dyn Fn(usize, u8) -> u8) -> Result<Datum> {
    let converted = octets(value)
        .iter()
        .enumerate()
        .map(|(at, octet)| convert(at, *octet));
    Ok(Datum::custom(Mac(converted.collect())))
}

/// The `macaddr8` of six or eight bytes.
fn widened(octets: &[u8]) -> Option<Datum> {
    Some(Datum::custom(Mac(match octets.len() {
        6 => [&octets[..3], &[0xff, 0xfe], &octets[3..]].concat(),
        8 => octets.to_vec(),
        _ => return None,
    })))
}

fn narrowed(_: &Context, value: &Datum) -> Result<Datum> {
    let octets = octets(value);
    match octets[3..5] {
        [0xff, 0xfe] => Ok(Datum::custom(Mac([&octets[..3], &octets[5..]].concat()))),
        _ => Err(SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error(
            "macaddr8 data out of range to convert to macaddr: its middle bytes must be ff:fe",
        )),
    }
}

fn parse_short(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    // Each layout has its separator, and the number of bytes between two separators.
    const LAYOUTS: [(&str, usize); 7] = [
        (":", 1),
        ("-", 1),
        (":", 3),
        ("-", 3),
        (".", 2),
        ("-", 2),
        ("", 6),
    ];
    let read = |(separator, group): (&str, usize)| {
        let (mut scanner, mut numbers) = (Scanner::new(trim(text)), Vec::new());
        for at in 0..6 {
            (at == 0 || at % group != 0 || scanner.eat(separator)).then_some(())?;
            let digits_max = if group == 1 { 8 } else { 2 };
            numbers.push(
                (1..=digits_max)
                    .rev()
                    .find_map(|digits| scanner.hex(digits))?,
            );
        }
        scanner.is_done().then_some(numbers)
    };
    let numbers = LAYOUTS
        .into_iter()
        .find_map(read)
        .ok_or_else(|| Error::invalid_input(ty, text))?;
    match numbers.into_iter().map(u8::try_from).collect() {
        Ok(octets) => Ok(Datum::custom(Mac(octets))),
        Err(_) => Err(SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error(format!(
            "invalid octet value in \"macaddr\" value: \"{text}\""
        ))),
    }
}

/// One kind of separator may follow any byte.
fn parse_long(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let separator = text.matches([':', '-', '.']).next().unwrap_or("");
    let (mut scanner, mut octets) = (Scanner::new(trim(text)), Vec::new());
    while octets.len() < 8
        && let Some(octet) = scanner.hex(2)
    {
        octets.push(octet as u8);
        scanner.eat(separator);
    }
    widened(&octets)
        .filter(|_| scanner.is_done())
        .ok_or_else(|| Error::invalid_input(ty, text))
}
