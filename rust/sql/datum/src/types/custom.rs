//! The table of operations that describes a type of [`crate::custom`].
//!
//! A type points to its operations, which take and give typed values. So this one file imports from the layers above it.

use std::fmt;

use aurora_vector::Element;

use super::{Category, Type};
use crate::cast::rules::Coercion;
use crate::comparison::equal_by;
use crate::custom::{RANGES, TYPES};
use crate::error::Result;
use crate::function::Declaration;
use crate::time::Context;
use crate::value::Datum;
use crate::value::binary::Input;

/// A built-in type whose values are [`Datum::Custom`]. Each is a `static`, and is listed in [`crate::custom`].
pub struct CustomType {
    /// The catalog name of its array type: its own name after an underscore.
    pub(crate) array_name: &'static str,
    pub(crate) sql_name: &'static str,
    pub(crate) oid: u32,
    pub(crate) array_oid: u32,
    /// As in `typlen`.
    pub(crate) length: i16,
    /// As in `typalign`.
    pub alignment: &'static str,
    /// As in `typstorage`.
    pub storage: &'static str,
    pub(crate) category: Category,
    pub(crate) is_preferred: bool,
    /// Whether it has `=` and `<`.
    pub(crate) is_comparable: bool,
    /// The types that a comparison converts to it, although their casts are not implicit.
    pub(crate) compared_with: &'static [Type],
    /// Whether reading and writing its text ignore the [`Context`].
    pub has_immutable_text: bool,
    /// The extension that a database needs to name the type.
    pub extension: Option<&'static str>,
    /// Set for a type of pgvector.
    pub(crate) embedding: Option<Element>,
    /// The stem of the names of its input, output, receive and send functions in the catalog, and their OIDs.
    pub handlers: (&'static str, [u32; 4]),
    /// Reads a value from its text. Types that share the function get their own as the last argument.
    pub(crate) parse: fn(&Context, &str, Type) -> Result<Datum>,
    /// Reads a value from its binary form. The default reads text.
    pub(crate) receive: fn(&Context, &mut Input<'_>, Type) -> Result<Datum>,
    /// The casts from and to the type. Those through its text need no entry.
    pub(crate) casts: &'static [Cast],
    /// Its functions, operators and aggregates. Comparisons need no entry.
    pub(crate) functions: &'static [Declaration],
}

impl CustomType {
    /// A comparable type of varying length. `names` has the array type's catalog name and the type's SQL name, and `oids`
    /// has the type's OID and the array type's.
    pub(crate) const fn new(
        names: [&'static str; 2],
        oids: [u32; 2],
        handlers: (&'static str, [u32; 4]),
        parse: fn(&Context, &str, Type) -> Result<Datum>,
    ) -> CustomType {
        CustomType {
            array_name: names[0],
            sql_name: names[1],
            oid: oids[0],
            array_oid: oids[1],
            length: -1,
            alignment: "i",
            storage: "x",
            category: Category::Other,
            is_preferred: false,
            is_comparable: true,
            compared_with: &[],
            has_immutable_text: true,
            extension: None,
            embedding: None,
            handlers,
            parse,
            receive: |context, input, ty| Datum::parse(context, &input.text(context)?, ty),
            casts: &[],
            functions: &[],
        }
    }

    /// All custom types, with those of extensions.
    pub fn all() -> impl Iterator<Item = &'static CustomType> {
        TYPES.iter().filter_map(|ty| ty.as_custom())
    }

    pub(super) fn array(&'static self) -> Option<Type> {
        TYPES.iter().find(|ty| **ty == self.ty()).map(Type::Array)
    }

    /// The type that this table describes.
    pub const fn ty(&'static self) -> Type {
        Type::Custom(self)
    }
}

impl Type {
    /// The table of this type, or of its element.
    pub fn as_custom(self) -> Option<&'static CustomType> {
        match self.scalar() {
            Type::Custom(of) => Some(of),
            _ => None,
        }
    }

    /// The table that reads the values of a range type of `CREATE TYPE`. All range types share those operations.
    pub(crate) fn range_table() -> &'static CustomType {
        RANGES[0].range
    }

    /// The kind of vector, if this is `vector`, `halfvec` or `sparsevec`.
    #[inline]
    pub fn embedding(self) -> Option<Element> {
        match self {
            Type::Custom(of) => of.embedding,
            _ => None,
        }
    }

    /// The types that extensions bring.
    pub fn of_extensions() -> impl Iterator<Item = Type> {
        CustomType::all()
            .filter(|of| of.extension.is_some())
            .map(CustomType::ty)
    }
}

equal_by!(CustomType, oid);

impl fmt::Debug for CustomType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.sql_name)
    }
}

/// A cast from or to a custom type.
pub(crate) struct Cast {
    from: Type,
    to: Type,
    pub coercion: Coercion,
    /// It is not called for null.
    pub convert: fn(&Context, &Datum) -> Result<Datum>,
}

impl Cast {
    pub const fn new(
        from: Type,
        to: Type,
        coercion: Coercion,
        convert: fn(&Context, &Datum) -> Result<Datum>,
    ) -> Cast {
        Cast {
            from,
            to,
            coercion,
            convert,
        }
    }

    /// The cast that either type declares.
    #[inline]
    pub fn between(from: Type, to: Type) -> Option<&'static Cast> {
        let declared_by = |ty| match ty {
            Type::Custom(of) => of.casts.iter().find(|of| of.from == from && of.to == to),
            Type::User(_) if ty == from && to.is_multirange() && to.range_type() == Some(from) => {
                Type::range_table().casts.first()
            }
            _ => None,
        };
        declared_by(from).or_else(|| declared_by(to))
    }
}
