//! `xid8`, a transaction ID that never wraps around.

use super::system::{XID, Xid};
use crate::builtins::aggregate::basic::{greatest, least};
use crate::cast::rules::Coercion::Explicit;
use crate::error::{Error, Result};
use crate::function::aggregate;
use crate::scanner::trim;
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::{Cast, CustomType};
use crate::value::Datum;
use crate::value::custom::CustomValue;

#[rustfmt::skip]
pub(super) static XID8: CustomType = CustomType {
    length: 8,
    alignment: "d",
    storage: "p",
    receive: |_, input, _| Ok(Datum::custom(FullXid(u64::from_be_bytes(input.take()?)))),
    casts: &[Cast::new(XID8.ty(), XID.ty(), Explicit, |_, id| Ok(Datum::custom(Xid(id.get::<FullXid>().0 as u32))))],
    functions: &[aggregate("min(xid8) xid8", least), aggregate("max(xid8) xid8", greatest)],
    ..CustomType::new(["_xid8", "xid8"], [5069, 271], ("xid8", [5070, 5081, 5082, 5083]), parse)
};

/// A value of `xid8`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FullXid(pub u64);

/// As in C, a number can be hexadecimal or octal, and a negative one stands for the same bits.
fn parse(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let digits = trim(text);
    let number = match digits.as_bytes() {
        [b'0', b'x' | b'X', ..] => u64::from_str_radix(&digits[2..], 16),
        [b'0', ..] => u64::from_str_radix(digits, 8),
        [b'-', ..] => digits.parse().map(i64::cast_unsigned),
        _ => digits.parse(),
    };
    (number.map(|number| Datum::custom(FullXid(number))))
        .map_err(|_| Error::invalid_input(ty, text))
}

impl CustomValue for FullXid {
    fn ty(&self) -> Type {
        XID8.ty()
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
