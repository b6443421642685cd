//! Index methods and operator classes.
//!
//! An inverted index has an entry for each key of each row. An [`OperatorClass`] gives the keys of a value, and turns an
//! operator into a condition on keys. For example, the keys of an array are its elements, and `tags && '{a,b}'` means
//! "has the key `a` or the key `b`".
//!
//! Indexes store the keys, so the keys of a class must never change.

mod array;
mod condition;
pub mod fulltext;
mod hstore;
mod json;
mod json_path;
mod keys;
mod ltree;
mod network;
mod range;
mod scalar;
mod text;
mod trigram_patterns;
mod vector;

pub use crate::custom::extent::Extent;
pub use condition::{KeyCondition, KeyQuery};
pub use keys::{KEY_BYTES_MAX, KEYS_MAX, Keys};
pub use scalar::ANY_VALUE;
pub use text::FULLTEXT;

use crate::error::Result;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;

/// A method that `CREATE INDEX ... USING` can name.
pub struct Method {
    /// Its name.
    pub name: &'static str,
    /// Its OID in `pg_am`.
    pub oid: u32,
    /// The extension that it belongs to.
    pub extension: Option<&'static str>,
}

/// All index methods.
#[rustfmt::skip]
pub const METHODS: &[Method] = &[
    Method { name: "btree", oid: 403, extension: None },
    Method { name: "hash", oid: 405, extension: None },
    Method { name: "gist", oid: 783, extension: None },
    Method { name: "gin", oid: 2742, extension: None },
    Method { name: "spgist", oid: 4000, extension: None },
    Method { name: "brin", oid: 3580, extension: None },
    Method { name: "ivfflat", oid: 15_900, extension: Some("vector") },
    Method { name: "hnsw", oid: 15_901, extension: Some("vector") },
    Method { name: "bloom", oid: 15_902, extension: Some("bloom") },
];

impl Method {
    /// The method with a name.
    pub fn named(name: &str) -> Option<&'static Method> {
        METHODS.iter().find(|method| method.name == name)
    }
}

/// Adds the keys of a value, which is not null.
pub type ExtractKeys = fn(&Datum, &mut Keys) -> Result<()>;

/// Describes how one method indexes the values of one type.
#[derive(Debug)]
pub struct OperatorClass {
    /// Its name, which is unique within the method.
    pub name: &'static str,
    /// The name of its method.
    pub method: &'static str,
    /// The extension that it belongs to.
    pub extension: Option<&'static str>,
    /// The name of the indexed type, or `anyarray`, `anyrange`, `anymultirange` or `anyenum`.
    pub input: &'static str,
    /// Whether an index that names no class gets this one.
    pub is_default: bool,
    /// `None` if the method does not build an inverted index.
    pub keys: Option<ExtractKeys>,
    /// The operators that the index serves.
    pub operators: &'static [IndexOperator],
}

/// An operator that an inverted index serves.
#[derive(Debug)]
pub struct IndexOperator {
    /// The name of the function, or the symbol of a comparison.
    pub name: &'static str,
    /// The position of the indexed argument. The planner commutes a comparison so that this is 0.
    pub indexed: usize,
    /// Computes the condition from the other arguments, none of which is null.
    pub query: fn(&Context, &[Datum]) -> Result<KeyQuery>,
}

impl IndexOperator {
    pub(crate) const fn new(
        name: &'static str,
        indexed: usize,
        query: fn(&Context, &[Datum]) -> Result<KeyQuery>,
    ) -> IndexOperator {
        IndexOperator {
            name,
            indexed,
            query,
        }
    }
}

impl PartialEq for IndexOperator {
    fn eq(&self, other: &IndexOperator) -> bool {
        std::ptr::eq(self, other)
    }
}

#[rustfmt::skip]
static LISTS: &[&[OperatorClass]] = &[
    array::CLASSES,
    hstore::CLASSES,
    json::CLASSES,
    network::CLASSES,
    range::CLASSES,
    scalar::CLASSES,
    text::CLASSES,
    vector::CLASSES,
    array::INTEGER_CLASSES,
    ltree::CLASSES,
];

impl OperatorClass {
    /// All classes, except those that a B-tree implements.
    pub fn all() -> impl Iterator<Item = &'static OperatorClass> {
        LISTS.iter().copied().flatten()
    }

    /// The class of a method with a name.
    pub fn named(method: &str, name: &str) -> Option<&'static OperatorClass> {
        OperatorClass::all()
            .chain([&ANY_VALUE])
            .find(|class| class.name == name && class.method == method)
    }

    /// The class that an index on a type gets if it names none.
    pub fn default_for(method: &str, ty: Type) -> Option<&'static OperatorClass> {
        OperatorClass::all()
            .filter(|class| class.is_default && class.method == method && class.accepts(ty))
            .min_by_key(|class| class.input != ty.name())
    }

    /// Whether it can index the values of a type.
    pub fn accepts(&self, ty: Type) -> bool {
        match self.input {
            "anyarray" => ty.element().is_some_and(Type::is_comparable),
            "any" => ty.is_comparable(),
            "anyenum" => ty.as_enum().is_some(),
            "anyrange" => ty.range_type() == Some(ty),
            "anymultirange" => ty.is_multirange(),
            "text" if ty == crate::custom::citext::CITEXT.ty() => self.extension == Some("pg_trgm"),
            "text" | "varchar" => matches!(ty, Type::Text | Type::Varchar),
            "inet" if ty == crate::custom::CIDR.ty() => true,
            name => Type::named_anywhere(name) == Some(ty),
        }
    }
}
