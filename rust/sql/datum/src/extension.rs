//! The modules that `CREATE EXTENSION` switches on for a database.
//!
//! Their types and functions are always compiled in, and each says which extension it belongs to. Only the lookup of a
//! name asks whether that is installed, so stored values and expressions never need the catalog.

use crate::builtins::overloads;
use crate::types::Type;

/// An extension that can be installed.
pub struct Extension {
    /// Its name.
    pub name: &'static str,
    /// The version that comes with PostgreSQL.
    pub version: &'static str,
    /// The comment that PostgreSQL gives it, and that dumps repeat.
    pub comment: &'static str,
}

const fn extension(name: &'static str, version: &'static str, comment: &'static str) -> Extension {
    Extension {
        name,
        version,
        comment,
    }
}

impl Extension {
    /// The extension that every database has.
    pub const PLPGSQL: Extension = extension("plpgsql", "1.0", "PL/pgSQL procedural language");

    /// The name of the extension that compares strings by their trigrams.
    pub const TRIGRAMS: &str = "pg_trgm";

    /// The name of the extension that has distances between numbers and between times.
    pub const DISTANCES: &str = "btree_gist";

    /// The name of the extension that shows the statistics of statements.
    pub const STATEMENTS: &str = "pg_stat_statements";

    /// The name of the extension for arrays of integers. Three of its operators take the place of built-in ones.
    pub const INTARRAY: &str = "intarray";

    /// The name of the extension with `crosstab`.
    pub const TABLEFUNC: &str = "tablefunc";

    /// The composite types of that extension, for two, three and four categories.
    pub const CROSSTAB_TYPES: [&str; 3] = [
        "tablefunc_crosstab_2",
        "tablefunc_crosstab_3",
        "tablefunc_crosstab_4",
    ];

    /// The extensions that have operators for built-in types.
    pub const ON_BUILT_IN_TYPES: [&str; 3] = [
        Extension::TRIGRAMS,
        Extension::DISTANCES,
        Extension::INTARRAY,
    ];

    /// All, by name.
    #[rustfmt::skip]
    pub const ALL: &[Extension] = &[
        extension("bloom", "1.0", "bloom access method - signature file based index"),
        extension("btree_gin", "1.3", "support for indexing common datatypes in GIN"),
        extension("btree_gist", "1.8", "support for indexing common datatypes in GiST"),
        extension("citext", "1.8", "data type for case-insensitive character strings"),
        extension("fuzzystrmatch", "1.2", "determine similarities and distance between strings"),
        extension("hstore", "1.8", "data type for storing sets of (key, value) pairs"),
        extension(Extension::INTARRAY, "1.5", "functions, operators, and index support for 1-D arrays of integers"),
        extension("ltree", "1.3", "data type for hierarchical tree-like structures"),
        extension(Extension::STATEMENTS, "1.12", "track planning and execution statistics of all SQL statements executed"),
        extension("pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams"),
        extension("pgcrypto", "1.4", "cryptographic functions"),
        Extension::PLPGSQL,
        extension(Extension::TABLEFUNC, "1.0", "functions that manipulate whole tables, including crosstab"),
        extension("unaccent", "1.1", "text search dictionary that removes accents"),
        extension("uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)"),
        extension("vector", "0.8.1", "vector data type and ivfflat and hnsw access methods"),
    ];

    /// The extension with a name.
    pub fn named(name: &str) -> Option<&'static Extension> {
        Extension::ALL.iter().find(|of| of.name == name)
    }

    /// The type with a name, among those of all extensions.
    pub fn type_of(name: &str) -> Option<Type> {
        Type::of_extensions().find(|ty| ty.name() == name)
    }

    /// The types of the extension with a name.
    pub fn types(name: &str) -> impl Iterator<Item = Type> {
        Type::of_extensions().filter(move |ty| ty.extension() == Some(name))
    }

    /// The name of the extension that has functions of this name.
    pub fn with_function(name: &str) -> Option<&'static str> {
        of_query_function(name).or_else(|| overloads(name).iter().find_map(|of| of.extension))
    }

    /// The name of the extension without which there is no function of this name.
    pub fn needed_for(name: &str) -> Option<&'static str> {
        of_query_function(name).or_else(|| overloads(name).iter().map(|of| of.extension).min()?)
    }
}

/// The extension of a function that runs a query. The executor declares those, so this crate knows only their names.
fn of_query_function(name: &str) -> Option<&'static str> {
    matches!(
        name,
        "connectby" | "crosstab" | "crosstab2" | "crosstab3" | "crosstab4"
    )
    .then_some(Extension::TABLEFUNC)
}
