//! `tid` and `xid`, the types of the system columns.

use crate::builtins::aggregate::basic::{greatest, least};
use crate::cast::rules::Coercion;
use crate::error::{Error, Result};
use crate::function::{aggregate, scalar};
use crate::scanner::trim;
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::{Cast, CustomType};
use crate::value::Datum;
use crate::value::custom::CustomValue;

/// `tid`, which identifies a row.
pub static TID: CustomType = CustomType {
    length: 6,
    alignment: "s",
    storage: "p",
    receive: |_, input, _| {
        Ok(Datum::custom(Tid {
            key: Vec::new(),
            block: u32::from_be_bytes(input.take()?),
            offset: u16::from_be_bytes(input.take()?),
        }))
    },
    functions: &[
        aggregate("min(tid) tid", least),
        aggregate("max(tid) tid", greatest),
    ],
    ..CustomType::new(
        ["_tid", "tid"],
        [27, 1010],
        ("tid", [48, 49, 2438, 2439]),
        parse_tid,
    )
};

/// `xid`, which identifies a transaction.
pub static XID: CustomType = CustomType {
    length: 4,
    storage: "p",
    receive: |_, input, _| Ok(Datum::custom(Xid(u32::from_be_bytes(input.take()?)))),
    functions: &[scalar("age mxid_age(xid) int4 stable", age)],
    compared_with: &[Type::Int2, Type::Int4],
    casts: &[
        Cast::new(Type::Int2, XID.ty(), Coercion::Explicit, xid_of_integer),
        Cast::new(Type::Int4, XID.ty(), Coercion::Explicit, xid_of_integer),
    ],
    ..CustomType::new(
        ["_xid", "xid"],
        [28, 1011],
        ("xid", [50, 51, 2440, 2441]),
        parse_xid,
    )
};

/// A value of `tid`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tid {
    /// A row's primary key, if the two numbers cannot hold it. They are then 0.
    pub key: Vec<u8>,
    /// The first number.
    pub block: u32,
    /// The second number.
    pub offset: u16,
}

/// A value of `xid`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Xid(pub u32);

impl Xid {
    /// What the catalog shows as the oldest id in a table. No row needs freezing, so it never ages. Lower ids are special.
    pub const FROZEN: Xid = Xid(3);
}

fn age(_: &Context, a: &[Datum]) -> Result<Datum> {
    match *a[0].get::<Xid>() {
        Xid::FROZEN => Ok(Datum::Int(0)),
        id if id < Xid::FROZEN => Ok(Datum::Int(i32::MAX.into())),
        // Most transactions take no ID, so the age is unknown. Monitoring tools ask for that of each `backend_xid`.
        _ => Ok(Datum::Null),
    }
}

/// A negative number stands for the unsigned one with the same bits.
fn unsigned(text: &str) -> Option<u32> {
    let text = trim(text);
    text.parse()
        .or_else(|_| text.parse().map(i32::cast_unsigned))
        .ok()
}

/// Begins the first number of a `tid` with a key, and puts it beyond all others. Three digits follow for each byte.
const KEY_PREFIX: &str = "9999999999";

fn parse_tid(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let read = || {
        let (block, offset) = trim(text)
            .strip_prefix('(')?
            .strip_suffix(')')?
            .split_once(',')?;
        if let Some(digits) = block
            .strip_prefix(KEY_PREFIX)
            .filter(|digits| !digits.is_empty() && offset == "0")
        {
            let bytes = (0..digits.len())
                .step_by(3)
                .map(|at| digits.get(at..at + 3)?.parse::<u8>().ok());
            return Some(Tid {
                key: bytes.collect::<Option<_>>()?,
                block: 0,
                offset: 0,
            });
        }
        Some(Tid {
            key: Vec::new(),
            block: unsigned(block)?,
            offset: trim(offset).parse().ok()?,
        })
    };
    read()
        .map(Datum::custom)
        .ok_or_else(|| Error::invalid_input(ty, text))
}

fn parse_xid(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let number = unsigned(text).ok_or_else(|| Error::invalid_input(ty, text))?;
    Ok(Datum::custom(Xid(number)))
}

fn xid_of_integer(_: &Context, value: &Datum) -> Result<Datum> {
    Ok(Datum::custom(Xid(value.int() as u32)))
}

impl CustomValue for Tid {
    fn ty(&self) -> Type {
        TID.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        if self.key.is_empty() {
            return Ok(format!("({},{})", self.block, self.offset));
        }
        let digits = self
            .key
            .iter()
            .flat_map(|byte| [byte / 100, byte / 10 % 10, byte % 10]);
        let digits: String = digits.map(|digit| char::from(b'0' + digit)).collect();
        Ok(format!("({KEY_PREFIX}{digits},0)"))
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        match self.key.is_empty() {
            true => self.sort_key(out),
            false => Err(
                Error::unsupported("the binary form of ctid for this primary key")
                    .with_hint("cast it to text"),
            ),
        }
    }

    fn heap_bytes(&self) -> usize {
        self.key.len()
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        let (block, offset) = if self.key.is_empty() {
            (self.block, self.offset)
        } else {
            (u32::MAX, u16::MAX)
        };
        out.extend(block.to_be_bytes());
        out.extend(offset.to_be_bytes());
        out.extend_from_slice(&self.key);
        Ok(())
    }
}

impl CustomValue for Xid {
    fn ty(&self) -> Type {
        XID.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(self.0.to_string())
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        self.sort_key(out)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.0.to_be_bytes());
        Ok(())
    }
}
