//! Converts what earlier releases have stored in the catalog.
//!
//! The catalog has no version. Each step knows an old form by its contents, so it also finds those that a restore or a
//! backtrack brings back.

mod definitions;
mod domains;
mod indexes;
mod lexemes;
mod mysql_rights;
mod public_schemas;

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Table, temporary_owner};
use aurora_sql_catalog::{Catalog, Objects};

use super::Ddl;

/// The change of one thing, which gets a transaction of its own.
pub struct Conversion {
    pub database: String,
    /// What it converts, such as `view "public.recent"`.
    pub subject: String,
    pub run: Box<Run>,
}

/// It runs as the built-in superuser, in UTC and without a clock. It must lock what it changes, and read that again.
/// Returns what the operator should know.
pub type Run = dyn Fn(&Ddl<'_>) -> Result<Vec<String>>;

/// Finds the old forms of one kind. It runs at each open, so it must be cheap.
type Step = fn(&[Arc<Table>], &Objects) -> Vec<Conversion>;

// The indexes come first, because other steps may write to their tables.
const STEPS: &[Step] = &[
    indexes::pending,
    definitions::pending,
    domains::pending,
    lexemes::pending,
    mysql_rights::pending,
    public_schemas::pending,
];

/// The conversions that a catalog needs, in their order.
pub fn pending_conversions(catalog: &dyn Catalog) -> Result<Vec<Conversion>> {
    let (mut tables, objects) = (catalog.tables()?, catalog.objects()?.0);
    tables.retain(|table| temporary_owner(&table.name).is_none());
    Ok(STEPS
        .iter()
        .flat_map(|step| step(&tables, &objects))
        .collect())
}
