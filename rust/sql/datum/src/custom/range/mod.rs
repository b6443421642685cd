//! The range and multirange types.
//!
//! A value of either is a sorted list of spans, and a range has at most one. So each operator is written once.

mod format;
mod functions;
mod span;

use std::borrow::Cow;

use crate::builtins::user_types::TypeArgument;
use crate::cast::rules::Coercion::Explicit;
use crate::error::Result;
use crate::time::Context;
use crate::types::custom::{Cast, CustomType};
use crate::types::user::{Definition, UserRange, UserType};
use crate::types::{Category, Type};
use crate::value::Datum;
use crate::value::custom::CustomValue;
use span::Span;
pub(super) use span::hull;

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
    /// The family that has a range type or a multirange type.
    fn of(ty: Type) -> Option<&'static RangeFamily> {
        RANGES
            .iter()
            .find(|family| [family.range.ty(), family.multirange.ty()].contains(&ty))
    }
}

impl Type {
    /// The range type that this is, or whose multirange type this is.
    pub fn range_type(self) -> Option<Type> {
        match self.definition() {
            Some(Definition::Multirange(range)) => Some(*range),
            _ if self.is_user_range() => Some(self),
            _ => Some(RangeFamily::of(self)?.range.ty()),
        }
    }

    /// Whether it is a multirange type.
    pub fn is_multirange(self) -> bool {
        self.range_type().is_some_and(|range| range != self)
    }

    /// The multirange type of a range type.
    pub fn multirange_type(self) -> Option<Type> {
        match self.as_user_range() {
            Some(of) => Some(UserType::intern(
                of.multirange_oid,
                &of.multirange_name,
                &Definition::Multirange(self),
            )),
            None => Some(RangeFamily::of(self)?.multirange.ty()),
        }
    }

    /// The type of the bounds of a range type or a multirange type.
    pub fn bound_type(self) -> Option<Type> {
        match self.range_type()?.as_user_range() {
            Some(of) => Some(of.element),
            None => Some(RangeFamily::of(self)?.element),
        }
    }

    /// Its definition, if it is a range type of `CREATE TYPE`.
    pub fn as_user_range(self) -> Option<&'static UserRange> {
        match self.definition() {
            Some(Definition::Range(range)) => Some(range),
            _ => None,
        }
    }
}

/// One of the range and multirange types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Kind {
    range: TypeArgument,
    is_multiple: bool,
}

impl Kind {
    /// An element type stands for its built-in range type.
    fn of(ty: Type) -> Kind {
        let built_in = RANGES.iter().find(|family| family.element == ty);
        let range = built_in
            .map(|family| family.range.ty())
            .or_else(|| ty.range_type());
        Kind {
            range: TypeArgument(range.unwrap_or(ty)),
            is_multiple: ty.is_multirange(),
        }
    }

    fn multiple(self, is_multiple: bool) -> Kind {
        Kind {
            is_multiple,
            ..self
        }
    }

    fn element(self) -> Type {
        self.range.0.bound_type().unwrap_or(Type::Unknown)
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

pub(super) fn is_range(value: &Datum) -> bool {
    value.downcast::<Ranges>().is_some()
}

/// The spans of a range or a multirange. Any other value is a point.
pub(super) fn spans_of(value: &Datum) -> Cow<'_, [Span]> {
    match value.downcast::<Ranges>() {
        Some(ranges) => Cow::Borrowed(&ranges.spans),
        None => Cow::Owned(vec![Span::point(value)]),
    }
}

impl CustomValue for Ranges {
    fn ty(&self) -> Type {
        let range = self.kind.range.0;
        match self.kind.is_multiple {
            true => range.multirange_type().unwrap_or(range),
            false => range,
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
            cut.sort_key(out)?;
        }
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        self.spans.iter().map(Span::bytes).sum()
    }
}
