//! Marks the columns of foreign keys whose domains the engine does not enforce in full. Earlier releases did not.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Catalog, FullName, Objects, short_name};

use super::Conversion;
use crate::schema::Ddl;
use crate::schema::domain_guard::has_wrong_mark;

pub(super) fn pending(tables: &[Arc<Table>], _: &Objects) -> Vec<Conversion> {
    let is_old = |table: &&Arc<Table>| {
        let mut columns = table.references.iter().flat_map(|of| &of.columns);
        columns.any(|position| has_wrong_mark(table, usize::from(*position)))
    };
    let conversion = |table: &Arc<Table>| {
        let name = table.name.clone();
        Conversion {
            database: FullName::of_stored(&name).database,
            subject: format!("the domains of table \"{}\"", short_name(&name)),
            run: Box::new(move |ddl| convert(ddl, &name).map(|()| Vec::new())),
        }
    };
    tables.iter().filter(is_old).map(conversion).collect()
}

fn convert(ddl: &Ddl<'_>, table: &str) -> Result<()> {
    ddl.edit().lock(table).or_sql()?;
    match ddl.catalog()?.table(table)? {
        Some(_) => ddl.mark_unchecked_domains(table),
        None => Ok(()),
    }
}
