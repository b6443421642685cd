//! `bit` and `bit varying`: strings of bits.

use std::iter::repeat_n;
use std::ops::Range;

use crate::builtins::aggregate::basic::fold;
use crate::builtins::binary::bit_count;
use crate::builtins::strings::{overlay_ranges, substring_range};
use crate::cast::rules::Coercion::{Explicit, Implicit};
use crate::chunked;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, aggregate, scalar};
use crate::interrupt::{byte_pieces, paced};
use crate::time::Context;
use crate::types::custom::{Cast, CustomType};
use crate::types::{Category, Modifier, Type, format_type};
use crate::value::Datum;
use crate::value::array::subscript_error;
use crate::value::binary::Input;
use crate::value::custom::CustomValue;

/// `bit`, whose modifier is the exact length.
pub static BIT: CustomType = CustomType {
    category: Category::Bits,
    receive,
    casts: &[
        Cast::new(BIT.ty(), VARBIT.ty(), Implicit, |_, value| {
            string(bits(value).to_vec(), VARBIT.ty())
        }),
        Cast::new(VARBIT.ty(), BIT.ty(), Implicit, |_, value| {
            fixed(bits(value).to_vec())
        }),
        Cast::new(Type::Int4, BIT.ty(), Explicit, |_, value| {
            of_integer(value.int(), 1)
        }),
        Cast::new(Type::Int8, BIT.ty(), Explicit, |_, value| {
            of_integer(value.int(), 1)
        }),
        Cast::new(BIT.ty(), Type::Int4, Explicit, |_, value| {
            Ok(Datum::Int((to_integer(value, Type::Int4)? as i32).into()))
        }),
        Cast::new(BIT.ty(), Type::Int8, Explicit, |_, value| {
            to_integer(value, Type::Int8).map(Datum::Int)
        }),
    ],
    functions: FUNCTIONS,
    ..CustomType::new(
        ["_bit", "bit"],
        [1560, 1561],
        ("bit_", [1564, 1565, 2456, 2457]),
        parse,
    )
};

/// `bit varying`, whose modifier is the greatest length.
pub static VARBIT: CustomType = CustomType {
    category: Category::Bits,
    is_preferred: true,
    receive,
    ..CustomType::new(
        ["_varbit", "bit varying"],
        [1562, 1563],
        ("varbit_", [1579, 1580, 2458, 2459]),
        parse,
    )
};

#[rustfmt::skip]
const FUNCTIONS: &[Declaration] = &[
    scalar("&(bit, bit) bit", |_, a| and(&a[0], &a[1])),
    scalar("|(bit, bit) bit", |_, a| or(&a[0], &a[1])),
    scalar("#(bit, bit) bit", |_, a| xor(&a[0], &a[1])),
    scalar("~(bit) bit", |_, a| fixed(bits(&a[0]).iter().map(|bit| bit ^ 1).collect())),
    scalar("<<(bit, int4) bit", |_, a| shift_left(bits(&a[0]), a[1].int())),
    scalar(">>(bit, int4) bit", |_, a| shift_left(bits(&a[0]), -a[1].int())),
    scalar("||(varbit, varbit) varbit", |_, a| concat(&[bits(&a[0]), bits(&a[1])], VARBIT.ty())),
    scalar("bit(T, int4) bit for int4 int8", |_, a| of_integer(a[0].int(), a[1].int().max(1) as usize)),
    scalar("length bit_length(bit) int4", |_, a| Ok(Datum::count(bits(&a[0]).len()))),
    scalar("octet_length(bit) int4", |_, a| Ok(Datum::count(bits(&a[0]).len().div_ceil(8)))),
    scalar("bit_count(bit) int8", |_, a| bit_count(bits(&a[0]))),
    scalar("substring(bit, int4, int4?) bit", |_, a| fixed(slice(&a[0], substring_range(a)?).to_vec())),
    scalar("overlay(bit, bit, int4, int4?) bit", |_, a| {
        let (head, tail) = overlay_ranges(a, bits(&a[1]).len())?;
        concat(&[slice(&a[0], head), bits(&a[1]), slice(&a[0], tail)], BIT.ty())
    }),
    scalar("position(bit, bit) int4", |_, a| {
        let found = chunked::find(bits(&a[0]), bits(&a[1]))?.filter(|_| !bits(&a[0]).is_empty());
        Ok(Datum::count(found.map_or(0, |at| at + 1)))
    }),
    scalar("get_bit(bit, int4) int4", |_, a| Ok(Datum::Int(bits(&a[0])[index(a)?].into()))),
    scalar("set_bit(bit, int4, int4) bit", set_bit),
    aggregate("bit_and(bit) bit", || fold(|all, value| and(all, value).map(|new| *all = new))),
    aggregate("bit_or(bit) bit", || fold(|all, value| or(all, value).map(|new| *all = new))),
    aggregate("bit_xor(bit) bit", || fold(|all, value| xor(all, value).map(|new| *all = new))),
];

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Bits {
    /// One byte for each bit, so that searching and slicing are those of bytes.
    bits: Vec<u8>,
    is_varying: bool,
}

impl CustomValue for Bits {
    fn ty(&self) -> Type {
        if self.is_varying {
            VARBIT.ty()
        } else {
            BIT.ty()
        }
    }

    fn text(&self, _: &Context) -> Result<String> {
        let mut out = String::with_capacity(self.bits.len());
        for piece in byte_pieces(&self.bits) {
            out.extend(piece?.iter().map(|bit| char::from(b'0' + bit)));
        }
        Ok(out)
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        out.extend((self.bits.len() as u32).to_be_bytes());
        out.extend(
            self.bits
                .chunks(8)
                .map(|byte| (packed(byte) << (8 - byte.len())) as u8),
        );
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.bits.iter().map(|bit| b'0' + bit));
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        self.bits.len()
    }

    fn fit(&self, modifier: Modifier, is_explicit: bool) -> Result<Option<Datum>> {
        let Modifier::Bits(length) = modifier else {
            return Ok(None);
        };
        let (own, length) = (self.bits.len(), length as usize);
        if own == length || self.is_varying && own < length {
            return Ok(None);
        }
        if is_explicit {
            check_size(length)?;
            let mut bits = self.bits[..own.min(length)].to_vec();
            bits.resize(length, 0);
            return string(bits, self.ty()).map(Some);
        }
        let name = format_type(self.ty(), modifier);
        Err(match self.is_varying {
            true => SqlState::STRING_DATA_RIGHT_TRUNCATION
                .error(format!("bit string too long for type {name}")),
            false => SqlState::STRING_DATA_LENGTH_MISMATCH.error(format!(
                "bit string length {own} does not match type {name}"
            )),
        })
    }
}

pub(super) fn bits(value: &Datum) -> &[u8] {
    &value.get::<Bits>().bits
}

fn string(bits: Vec<u8>, ty: Type) -> Result<Datum> {
    let value = Datum::custom(Bits {
        bits,
        is_varying: ty == VARBIT.ty(),
    });
    value.spend_if_large().map(|()| value)
}

pub(super) fn fixed(bits: Vec<u8>) -> Result<Datum> {
    string(bits, BIT.ty())
}

fn packed(bits: &[u8]) -> i64 {
    bits.iter()
        .fold(0, |number, bit| number << 1 | i64::from(*bit))
}

/// The last bits of a number. Its sign stands for those beyond its width.
fn unpacked(number: i64, count: usize) -> impl Iterator<Item = u8> {
    (0..count)
        .rev()
        .map(move |place| (number >> place.min(63) & 1) as u8)
}

fn parse(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let (digits, width, base) = match text.strip_prefix(['x', 'X']) {
        Some(digits) => (digits, 4, "hexadecimal"),
        None => (text.strip_prefix(['b', 'B']).unwrap_or(text), 1, "binary"),
    };
    check_size(digits.len() * width)?;
    let mut bits = Vec::with_capacity(digits.len() * width);
    for digit in paced(digits.chars()) {
        let digit = digit?;
        let number = digit.to_digit(1 << width).ok_or_else(|| {
            SqlState::INVALID_TEXT_REPRESENTATION
                .error(format!("\"{digit}\" is not a valid {base} digit"))
        })?;
        bits.extend(unpacked(number.into(), width));
    }
    string(bits, ty)
}

fn receive(_: &Context, input: &mut Input<'_>, ty: Type) -> Result<Datum> {
    let count = input.count()?;
    let bytes = input.bytes(count.div_ceil(8))?;
    check_size(count)?;
    string(
        bytes
            .iter()
            .flat_map(|byte| unpacked((*byte).into(), 8))
            .take(count)
            .collect(),
        ty,
    )
}

fn of_integer(number: i64, count: usize) -> Result<Datum> {
    check_size(count)?;
    let mut bits = vec![u8::from(number < 0); count];
    bits.truncate(count.saturating_sub(64));
    bits.extend(unpacked(number, count.min(64)));
    fixed(bits)
}

fn to_integer(value: &Datum, ty: Type) -> Result<i64> {
    match bits(value) {
        bits if bits.len() <= 8 * ty.length() as usize => Ok(packed(bits)),
        _ => Err(Error::out_of_range(ty)),
    }
}

fn combine(
    left: &Datum,
    right: &Datum,
    verb: &str,
    operation: impl Fn((&u8, &u8)) -> u8,
) -> Result<Datum> {
    if bits(left).len() != bits(right).len() {
        return Err(SqlState::STRING_DATA_LENGTH_MISMATCH
            .error(format!("cannot {verb} bit strings of different sizes")));
    }
    fixed(bits(left).iter().zip(bits(right)).map(operation).collect())
}

fn and(left: &Datum, right: &Datum) -> Result<Datum> {
    combine(left, right, "AND", |(left, right)| left & right)
}

fn or(left: &Datum, right: &Datum) -> Result<Datum> {
    combine(left, right, "OR", |(left, right)| left | right)
}

fn xor(left: &Datum, right: &Datum) -> Result<Datum> {
    combine(left, right, "XOR", |(left, right)| left ^ right)
}

fn shift_left(bits: &[u8], distance: i64) -> Result<Datum> {
    let count = bits.len().min(distance.unsigned_abs() as usize);
    let zeros = repeat_n(&0, count);
    fixed(match distance < 0 {
        true => zeros.chain(&bits[..bits.len() - count]).copied().collect(),
        false => bits[count..].iter().chain(zeros).copied().collect(),
    })
}

fn concat(parts: &[&[u8]], ty: Type) -> Result<Datum> {
    check_size(parts.iter().map(|part| part.len()).sum())?;
    string(parts.concat(), ty)
}

fn slice(value: &Datum, range: Range<usize>) -> &[u8] {
    let bits = bits(value);
    bits.get(range.start..range.end.min(bits.len()))
        .unwrap_or_default()
}

/// The second argument, as an index into the first.
fn index(a: &[Datum]) -> Result<usize> {
    let (index, last) = (a[1].int(), bits(&a[0]).len() as i64 - 1);
    match (0..=last).contains(&index) {
        true => Ok(index as usize),
        false => Err(subscript_error(&format!(
            "bit index {index} out of valid range (0..{last})"
        ))),
    }
}

fn set_bit(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (index, bit @ 0..=1) = (index(a)?, a[2].int()) else {
        return Err(Error::invalid_parameter("new bit must be 0 or 1"));
    };
    let mut bits = bits(&a[0]).to_vec();
    bits[index] = bit as u8;
    fixed(bits)
}
