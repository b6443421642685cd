//! `pg_catalog` and `information_schema`. Their rows are computed from the catalog when a statement reads them.
//!
//! | module | contents |
//! |---|---|
//! | `directory` | all objects of a database with their OIDs |
//! | `definitions` | objects as SQL text |
//! | `rows` | how a relation is declared |
//! | `roles`, `pg_catalog`, `information_schema` | the relations |

mod definitions;
mod directory;
mod information_schema;
mod pg_catalog;
mod roles;
mod rows;

use std::sync::LazyLock;

use aurora_datum::{Body, Datum, Function, Result};

pub use definitions::{constraint_definition, index_definition};
pub use directory::{Counter, Directory, Relation, RelationKind};
pub use pg_catalog::descriptions;
pub use roles::PASSWORDS;
pub use rows::Rows;

use crate::catalog::{Catalog, INFORMATION_SCHEMA, PG_CATALOG};
use crate::settings::Settings;
use directory::BuiltIn;
use rows::Declaration;

fn declarations() -> impl Iterator<Item = (&'static str, &'static Declaration)> {
    let catalog = pg_catalog::RELATIONS
        .iter()
        .chain(roles::RELATIONS)
        .map(|of| (PG_CATALOG, of));
    catalog.chain(
        information_schema::RELATIONS
            .iter()
            .map(|of| (INFORMATION_SCHEMA, of)),
    )
}

/// Each relation is a function without arguments.
static RELATIONS: LazyLock<Vec<BuiltIn>> = LazyLock::new(|| {
    let declare = |(index, (schema, of)): (usize, (&'static str, &Declaration))| {
        let (signature, mut functions) =
            (format!("{}() {} stable", of.name, of.columns), Vec::new());
        Function::declare(
            signature.leak(),
            Body::ExternalSet(FIRST_RELATION + index),
            &mut functions,
        );
        BuiltIn {
            oid: of.oid,
            schema,
            function: &functions.leak()[0],
        }
    };
    declarations().enumerate().map(declare).collect()
});

/// The number of the first relation among the external functions.
pub const FIRST_RELATION: usize = 1 << 16;

/// The function that gives the rows of a relation.
pub fn relation(schema: &str, name: &str) -> Option<&'static Function> {
    if schema != PG_CATALOG && schema != INFORMATION_SCHEMA {
        return None;
    }
    RELATIONS
        .iter()
        .find(|of| of.schema == schema && of.function.name == name)
        .map(|of| of.function)
}

/// The rows of the relation with this number.
pub fn rows_of(number: usize, directory: &Directory) -> Vec<Vec<Datum>> {
    declarations()
        .nth(number - FIRST_RELATION)
        .map_or_else(Vec::new, |(_, of)| (of.rows)(directory))
}

/// The objects of a session's database.
pub fn directory(catalog: &dyn Catalog, settings: &std::sync::Arc<Settings>) -> Result<Directory> {
    Directory::new(catalog, settings.clone(), &RELATIONS)
}
