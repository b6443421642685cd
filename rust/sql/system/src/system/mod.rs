//! `pg_catalog` and `information_schema`. Their rows are computed from the directory when a statement reads them.
//!
//! | module | contents |
//! |---|---|
//! | `oids`, `handlers` | the OIDs of built-in objects, and the functions that the catalog names for types |
//! | `directory` | all objects of a database with their OIDs |
//! | `definitions`, `shown`, `stored_text`, `view_text` | objects as SQL text |
//! | `dumps` | what a dump cannot carry |
//! | `rows` | how a relation is declared |
//! | `lookup`, `kept` | the rows with a key, and all rows between statements |
//! | `extensions` | extensions, and their names in stored text |
//! | `roles` | roles, owners and privileges |
//! | `comments`, `dependencies`, `procedures`, `settings`, `types`, `user_types` | the rows of some relations |
//! | `pg_catalog`, `activity`, `empty`, `information_schema` | the relations |
//! | `operators`, `row_types`, `shared` | operators and casts, the types of tables' rows, and more about roles |
//! | `valueless_types`, `system_columns`, `keywords` | the types that are only listed, `ctid` and its relatives, and SQL's key words |
//! | `publications` | publications and their tables |
//! | `partitions` | partitioned tables and their bounds |
//! | `monitoring` | locks and statistics |
//! | `standard` | the rest of `information_schema` |
//! | `mysql` | MySQL's `information_schema` and SHOW |

mod activity;
mod collations;
mod comments;
mod conversions;
mod definitions;
mod dependencies;
mod directory;
mod dumps;
mod empty;
mod extensions;
mod handlers;
mod index_methods;
mod information_schema;
mod kept;
mod keywords;
mod lookup;
mod monitoring;
pub mod mysql;
mod oids;
mod operators;
mod partitions;
mod pg_catalog;
mod policies;
mod procedures;
mod publications;
mod roles;
mod row_types;
mod rows;
mod settings;
mod shared;
mod shown;
mod standard;
mod stored_text;
mod system_columns;
mod tuning;
mod types;
mod user_types;
mod valueless_types;
mod view_text;
mod violations;

use std::sync::{Arc, LazyLock};

use aurora_datum::{Body, Datum, Function, Modifier, Result};
use aurora_sql_catalog::{INFORMATION_SCHEMA, PG_CATALOG};

pub use activity::{activity_row, activity_rows};
pub use comments::descriptions;
pub use definitions::{constraint_definition, index_body, index_definition};
pub use directory::named_text;
pub use directory::{
    Attribute, Counter, Directory, Family, IndexEntry, Inventory, Relation, RelationKind,
};
pub use dumps::{check_object_for_dump, check_table_for_dump, wants_complete_copy};
pub use information_schema::{digits, interval_type, lengths};
pub use kept::Kept;
pub use keywords::keyword_rows;
pub use lookup::{KeyKind, Sought, key_kind, relation_number, rows_per_table};
pub use monitoring::{Locks, RESET_TARGETS, shows_subscriptions, subscription_rows, table_usage};
pub use oids::{DEFAULT_TABLESPACE, GLOBAL_TABLESPACE};
pub use operators::OPERATORS;
pub use procedures::{Defined, Procedure, procedures};
pub use publications::publication_tables;
pub use row_types::find_types;
pub use rows::Rows;
pub use settings::settings as setting_rows;
pub use shared::has_passwords;
pub use shown::{Definition, Style, install_printer};
pub use standard::{call_rows, defined_routine_rows, routine_rows};
pub use stored_text::{StoredText, has_zone, install_renamer, present_name};
pub use system_columns::is_system_column;
pub use types::default_class_name;
pub use valueless_types::oid_of as valueless_type_oid;
pub use violations::{
    HIDDEN, about_table, check_violation, contains_nulls, engine_check_violation, failing_row,
    in_postgres_words, not_null_violation,
};

use directory::BuiltIn;
use rows::Declaration;

fn declarations() -> impl Iterator<Item = (&'static str, &'static Declaration)> {
    let catalog = pg_catalog::RELATIONS
        .iter()
        .chain(operators::RELATIONS)
        .chain(conversions::RELATIONS)
        .chain(shared::RELATIONS)
        .chain(monitoring::RELATIONS.into_iter().flatten())
        .chain(activity::RELATIONS)
        .chain(roles::RELATIONS)
        .chain(policies::RELATIONS)
        .chain(publications::RELATIONS)
        .chain(user_types::RELATIONS)
        .chain(tuning::RELATIONS)
        .chain(partitions::RELATIONS)
        .chain(standard::triggers::CATALOG)
        .chain(extensions::RELATIONS)
        .chain(standard::text_search::CATALOG)
        .chain(settings::RELATIONS)
        .chain(empty::RELATIONS)
        .map(|of| (PG_CATALOG, of));
    catalog.chain(
        information_schema::RELATIONS
            .iter()
            .chain(standard::RELATIONS.into_iter().flatten())
            .chain(user_types::VIEWS)
            .map(|of| (INFORMATION_SCHEMA, of)),
    )
}

/// Each relation is a function without arguments.
static RELATIONS: LazyLock<Vec<BuiltIn>> = LazyLock::new(|| {
    let declare = |(index, (schema, of)): (usize, (&'static str, &Declaration))| {
        let (signature, mut functions) = (
            format!("{}() {} tableoid:oid stable", of.name, of.columns),
            Vec::new(),
        );
        Function::declare(
            signature.leak(),
            Body::ExternalSet(FIRST_RELATION + index),
            &mut functions,
        );
        let function = &functions.leak()[0];
        let columns = function.columns[..function.columns.len() - 1].iter();
        BuiltIn {
            oid: of.oid,
            schema,
            function,
            attributes: columns
                .map(|(name, ty)| Attribute::new(name, *ty, Modifier::None))
                .collect(),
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

/// Whether a relation of the catalog is a table, and so has system columns.
pub fn is_catalog_table(schema: &str, name: &str) -> bool {
    let is_it = |of: &BuiltIn| of.schema == schema && of.function.name == name;
    (RELATIONS.iter()).any(|of| of.oid < directory::FIRST_VIEW && is_it(of))
}

fn declaration(name: &str) -> &'static Declaration {
    let found = declarations().find(|(_, of)| of.name == name);
    found
        .unwrap_or_else(|| panic!("the catalog has no relation {name}"))
        .1
}

/// The position of a column in a relation's rows.
pub fn position(relation: &str, column: &str) -> usize {
    declaration(relation).position(column)
}

/// The names and types of a relation's columns.
pub fn columns_of(relation: &str) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
    let columns = declaration(relation).columns.split(' ');
    columns.filter_map(|of| of.split_once(':'))
}

/// Some columns of a relation's rows, without what the executor adds.
pub fn select<const N: usize>(
    directory: &Directory,
    relation: &str,
    columns: [&str; N],
) -> Vec<[Datum; N]> {
    let of = declaration(relation);
    let (mut rows, positions) = ((of.rows)(directory), columns.map(|name| of.position(name)));
    of.widen(&mut rows);
    rows.iter()
        .map(|row| positions.map(|at| row[at].clone()))
        .collect()
}

/// The rows of the relation with this number. `complete` gets its name, and adds what the directory does not know.
pub fn rows_of(
    number: usize,
    directory: &Directory,
    complete: impl FnOnce(&str, &mut Rows) -> Result<()>,
) -> Result<Rows> {
    let Some((schema, of)) = declarations().nth(number - FIRST_RELATION) else {
        return Ok(Vec::new());
    };
    let mut rows = match schema {
        INFORMATION_SCHEMA => (of.rows)(&directory.without_foreign()),
        _ => (of.rows)(directory),
    };
    complete(of.name, &mut rows)?;
    of.widen(&mut rows);
    rows.iter_mut()
        .for_each(|row| row.push(Datum::Int(of.oid.into())));
    Ok(rows)
}

/// All rows of the relation with this number: those of an earlier statement if they still hold, or else `compute`'s.
pub fn kept_rows(
    number: usize,
    directory: &Directory,
    compute: impl FnOnce() -> Result<Rows>,
) -> Result<Arc<Kept>> {
    let (all, path) = (&directory.inventory.kept, &directory.settings.path);
    if let Some(kept) = all.get(number, path) {
        return Ok(kept);
    }
    let kept = Arc::new(Kept::new(compute()?));
    let is_live = match declarations().nth(number - FIRST_RELATION) {
        Some((_, of)) => of.is_live,
        None => mysql::is_live(number),
    };
    if !is_live {
        all.insert(number, path, &kept);
    }
    Ok(kept)
}
