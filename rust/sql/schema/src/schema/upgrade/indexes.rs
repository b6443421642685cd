//! Rebuilds the indexes whose keys were computed with other versions of Unicode, ICU or the time zones.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{FullName, Objects};

use super::Conversion;
use crate::schema::Ddl;

/// Each index has a conversion of its own, so that one with duplicates does not hold up the others.
pub(super) fn pending(tables: &[Arc<Table>], _: &Objects) -> Vec<Conversion> {
    let mut conversions = Vec::new();
    for table in tables {
        for index in table.indexes.iter().filter(|index| index.needs_rebuild()) {
            let full = FullName::of_stored(&table.name);
            let (table, index) = (table.name.clone(), index.name().to_owned());
            conversions.push(Conversion {
                subject: format!(
                    "index \"{index}\" of table \"{}.{}\"",
                    full.schema, full.name
                ),
                database: full.database,
                run: Box::new(move |ddl| rebuild(ddl, &table, &index)),
            });
        }
    }
    conversions
}

fn rebuild(ddl: &Ddl<'_>, table: &str, index: &str) -> Result<Vec<String>> {
    match ddl.edit().lock(table).or_sql()? {
        Some(table) if table.index(index).is_some_and(|of| of.needs_rebuild()) => {
            ddl.rebuild_indexes(&table, Some(index))?;
            Ok(vec![
                "it was rebuilt with this release's rules for text and time zones".to_owned(),
            ])
        }
        _ => Ok(Vec::new()),
    }
}
