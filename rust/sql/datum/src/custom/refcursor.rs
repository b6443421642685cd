//! `refcursor`, the name of a cursor.

use crate::error::Result;
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::CustomType;
use crate::value::Datum;
use crate::value::custom::CustomValue;

/// The type `refcursor`. In the catalog it has the input and output functions of `text`.
pub static REFCURSOR: CustomType = CustomType {
    is_comparable: false,
    ..CustomType::new(
        ["_refcursor", "refcursor"],
        [1790, 2201],
        ("text", [46, 47, 2414, 2415]),
        |_, name, _| Ok(Datum::custom(CursorName(name.to_owned()))),
    )
};

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct CursorName(String);

impl CustomValue for CursorName {
    fn ty(&self) -> Type {
        REFCURSOR.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(self.0.clone())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.0.bytes().chain([0]));
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}
