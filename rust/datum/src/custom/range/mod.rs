//! The built-in range and multirange types.
//!
//! A value of either is a sorted list of spans, and a range has at most one. So each operator is written once.

mod format;
mod functions;
mod span;

use crate::cast::rules::Coercion::Explicit;
use crate::error::Result;
use crate::time::Context;
use crate::types::custom::{Cast, CustomType};
use crate::types::{Category, Type};
use crate::value::Datum;
use crate::value::custom::CustomValue;
use span::{Cut, Span};

/// An element type with its range type and its multirange type.
pub struct RangeFamily {
    /// The type of the bounds.
    pub element: Type,
    /// The range type.
    pub range: &'static CustomType,
    /// The multirange type.
    pub multirange: &'static CustomType,
}

/// Declares a family. Each type has its name, its OID and its array type's OID.
macro_rules! family {
    ($element:ident, $range:literal $range_oids:expr, $multirange:literal $multirange_oids:expr $(, $functions:expr)?) => {{
        static RANGE: CustomType = CustomType {
            casts: &[Cast::new(RANGE.ty(), MULTIRANGE.ty(), Explicit, |_, range| Ok(functions::multirange(range)))],
            $(functions: $functions,)?
            ..table([concat!("_", $range), $range], $range_oids, ("range_", [3834, 3835, 3836, 3837]), Type::$element)
        };
        static MULTIRANGE: CustomType =
            table([concat!("_", $multirange), $multirange], $multirange_oids, ("multirange_", [4231, 4232, 4233, 4234]), Type::$element);
        RangeFamily { element: Type::$element, range: &RANGE, multirange: &MULTIRANGE }
    }};
}

/// All families. The first one declares the functions that they share.
#[rustfmt::skip]
pub static RANGES: [RangeFamily; 6] = [
    family!(Int4, "int4range" [3904, 3905], "int4multirange" [4451, 6150], functions::FUNCTIONS),
    family!(Int8, "int8range" [3926, 3927], "int8multirange" [4536, 6157]),
    family!(Numeric, "numrange" [3906, 3907], "nummultirange" [4532, 6151]),
    family!(Date, "daterange" [3912, 3913], "datemultirange" [4535, 6155]),
    family!(Timestamp, "tsrange" [3908, 3909], "tsmultirange" [4533, 6152]),
    family!(TimestampTz, "tstzrange" [3910, 3911], "tstzmultirange" [4534, 6153]),
];

const fn table(
    names: [&'static str; 2],
    oids: [u32; 2],
    handlers: (&'static str, [u32; 4]),
    element: Type,
) -> CustomType {
    CustomType {
        alignment: match element {
            Type::Int8 | Type::Timestamp | Type::TimestampTz => "d",
            _ => "i",
        },
        category: Category::Range,
        has_immutable_text: matches!(element, Type::Int4 | Type::Int8 | Type::Numeric),
        receive: format::receive,
        ..CustomType::new(names, oids, handlers, format::parse)
    }
}

impl RangeFamily {
    /// The family that has a type in any of its three roles.
    pub fn of(ty: Type) -> Option<&'static RangeFamily> {
        RANGES.iter().find(|family| family.has(ty))
    }

    fn has(&self, ty: Type) -> bool {
        [self.element, self.range.ty(), self.multirange.ty()].contains(&ty)
    }
}

/// One of the range and multirange types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Kind {
    /// The index in [`RANGES`].
    family: usize,
    is_multiple: bool,
}

impl Kind {
    /// An element type stands for its range type.
    fn of(ty: Type) -> Kind {
        let family = RANGES.iter().position(|family| family.has(ty)).unwrap_or(0);
        Kind {
            family,
            is_multiple: ty == RANGES[family].multirange.ty(),
        }
    }

    fn multiple(self, is_multiple: bool) -> Kind {
        Kind {
            is_multiple,
            ..self
        }
    }

    fn element(self) -> Type {
        RANGES[self.family].element
    }

    fn value(self, spans: impl IntoIterator<Item = Span>) -> Datum {
        Datum::custom(Ranges {
            spans: spans.into_iter().collect(),
            kind: self,
        })
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Ranges {
    /// In order, with a gap between each two.
    spans: Vec<Span>,
    kind: Kind,
}

impl CustomValue for Ranges {
    fn ty(&self) -> Type {
        let family = &RANGES[self.kind.family];
        if self.kind.is_multiple {
            family.multirange.ty()
        } else {
            family.range.ty()
        }
    }

    fn text(&self, context: &Context) -> Result<String> {
        format::text(context, self)
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        format::send(context, self, out)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        for cut in self
            .spans
            .iter()
            .flat_map(|span| [&span.lower, &span.upper])
        {
            match cut {
                Cut::Lowest => out.push(1),
                Cut::At(value, side) => {
                    out.push(2);
                    value.sort_key(out)?;
                    out.push(*side as u8);
                }
                Cut::Highest => out.push(3),
            }
        }
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        self.spans.iter().map(Span::bytes).sum()
    }
}
