//! Computes the generated columns again that have an earlier release's stems, or its results of `unaccent`. A search for
//! `added` looks for the stem `add`, and would miss the rows that have `ad`.

use std::sync::Arc;

use aurora_datum::{Result, quoted};
use aurora_engine::{Generation, Table};
use aurora_sql_catalog::{FullName, Objects};
use aurora_sql_plan::stored::has_outdated_lexemes;
use aurora_sql_syntax::parse_expr;

use super::Conversion;
use crate::schema::Ddl;

fn is_outdated(generation: &Generation) -> bool {
    has_outdated_lexemes(&generation.expr)
}

pub(super) fn pending(tables: &[Arc<Table>], _: &Objects) -> Vec<Conversion> {
    let mut conversions = Vec::new();
    for table in tables {
        for (at, column) in table.schema.columns().iter().enumerate() {
            let generation = table.declaration(at).and_then(|of| of.generation.as_ref());
            if !generation.is_some_and(is_outdated) {
                continue;
            }
            let full = FullName::of_stored(&table.name);
            let (table, column) = (table.name.clone(), column.name.clone());
            conversions.push(Conversion {
                subject: format!(
                    "column {} of {}.{}",
                    quoted(&column),
                    quoted(&full.schema),
                    quoted(&full.name)
                ),
                database: full.database,
                run: Box::new(move |ddl| recompute(ddl, &table, &column)),
            });
        }
    }
    conversions
}

fn recompute(ddl: &Ddl<'_>, table: &str, name: &str) -> Result<Vec<String>> {
    let mut alteration = ddl.altering(ddl.lock(table)?);
    let column = alteration.table.columns.iter().find(|of| of.name == name);
    let generation = column.and_then(|of| of.generation.as_ref());
    let Some(generation) = generation.filter(|of| is_outdated(of)) else {
        return Ok(Vec::new());
    };
    let tree = parse_expr(&alteration.generation_text(generation)?)?;
    alteration.set_expression(name, &tree)?;
    Ok(vec![
        "it was computed again with this release's rules for words".to_owned(),
    ])
}
