//! `tid` and `xid`, the types of the system columns.

use crate::builtins::aggregate::basic::{greatest, least};
use crate::cast::rules::Coercion;
use crate::error::{Error, Result};
use crate::function::{aggregate, scalar};
use crate::scanner::trim;
use crate::tid::{Tid, is_alias, resolved};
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
    receive: |context, input, _| {
        let id = Tid {
            key: Vec::new(),
            block: u32::from_be_bytes(input.take()?),
            offset: u16::from_be_bytes(input.take()?),
        };
        resolved(context.tid_aliases.as_deref(), id).map(Datum::custom)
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

/// A value of `xid`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Xid(pub u32);

impl Xid {
    /// What the catalog shows as the oldest id in a table. No row needs freezing, so it never ages. Lower ids are special.
    pub const FROZEN: Xid = Xid(3);

    /// The age of an ID that no transaction has.
    pub fn special_age(self) -> Option<i64> {
        (self <= Xid::FROZEN).then_some(if self == Xid::FROZEN {
            0
        } else {
            i32::MAX.into()
        })
    }
}

/// The binder leaves the age of a transaction's ID to the session, and no multixact has an ID.
fn age(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(a[0]
        .get::<Xid>()
        .special_age()
        .map_or(Datum::Null, Datum::Int))
}

/// A negative number stands for the unsigned one with the same bits.
fn unsigned(text: &str) -> Option<u32> {
    let text = trim(text);
    text.parse()
        .or_else(|_| text.parse().map(i32::cast_unsigned))
        .ok()
}

/// Begins the first number of a `tid` with a key. Three digits follow for each byte. The second number is the block plus
/// one, so 0 puts the value beyond all blocks, where earlier releases had it.
const KEY_PREFIX: &str = "9999999999";

fn read_tid(text: &str) -> Option<Tid> {
    // As in PostgreSQL, the text around the parentheses is ignored. Some clients leave quotes there.
    let (numbers, _) = text.split_once('(')?.1.split_once(')')?;
    let (block, offset) = numbers.split_once(',')?;
    if let Some(digits) = block
        .strip_prefix(KEY_PREFIX)
        .filter(|digits| !digits.is_empty())
    {
        let bytes = (0..digits.len())
            .step_by(3)
            .map(|at| digits.get(at..at + 3)?.parse::<u8>().ok());
        let block = offset.parse::<u32>().ok()?.wrapping_sub(1);
        return Some(Tid::with_key(block, bytes.collect::<Option<_>>()?));
    }
    Some(Tid {
        key: Vec::new(),
        block: unsigned(block)?,
        offset: trim(offset).parse().ok()?,
    })
}

fn parse_tid(context: &Context, text: &str, ty: Type) -> Result<Datum> {
    let id = read_tid(text).ok_or_else(|| Error::invalid_input(ty, text))?;
    resolved(context.tid_aliases.as_deref(), id).map(Datum::custom)
}

/// Whether the text of a `tid`, or of an array of them, has an alias, which only its session can read.
pub fn has_tid_alias(text: &str, ty: Type) -> bool {
    let mut ids = text.split_inclusive(')').filter_map(read_tid);
    ty.scalar() == TID.ty() && ids.any(|id| is_alias(&id))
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
        Ok(format!(
            "({KEY_PREFIX}{digits},{})",
            self.block.wrapping_add(1)
        ))
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        match &context.tid_aliases {
            _ if self.key.is_empty() => self.sort_key(out),
            Some(aliases) => aliases.alias_of(self)?.sort_key(out),
            None => Err(
                Error::unsupported("the binary form of this ctid outside a session")
                    .with_hint("cast it to text"),
            ),
        }
    }

    fn heap_bytes(&self) -> usize {
        self.key.len()
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.block.to_be_bytes());
        out.extend(self.offset.to_be_bytes());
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
