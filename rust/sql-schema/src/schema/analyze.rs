//! ANALYZE and VACUUM.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use sqlparser::ast;

use super::{Ddl, reject};
use crate::catalog::FullName;
use crate::error::OrSql;
use crate::syntax::refuse;

impl Ddl<'_> {
    /// A list of columns is validated, and all columns are analyzed.
    pub(super) fn analyze(&self, analyze: &ast::Analyze) -> Result<()> {
        let ast::Analyze {
            table_name: name,
            partitions,
            for_columns,
            columns,
            cache_metadata,
            noscan,
            compute_statistics,
            has_table_keyword,
        } = analyze;
        let has_options = partitions.is_some()
            || *for_columns
            || *cache_metadata
            || *noscan
            || *compute_statistics;
        reject(&[
            (*has_table_keyword, "ANALYZE TABLE"),
            (has_options, "this option of ANALYZE"),
        ])?;
        refuse(&[(
            name.as_ref()
                .is_some_and(|name| name.to_string().eq_ignore_ascii_case("verbose")),
            "ANALYZE VERBOSE",
        )])?;
        let tables = match name {
            Some(name) => {
                let table = self.table(&self.table_name(name)?)?;
                self.positions(&table.columns, columns)?;
                self.require_owner_of(table.table())?;
                vec![table.table().clone()]
            }
            None => self.own_tables()?,
        };
        self.analyze_tables(&tables)
    }

    /// No dead rows stay in a table, so there is nothing to reclaim.
    pub(super) fn vacuum(&self, names: &[Vec<String>], analyzes: bool) -> Result<()> {
        let table = |name: &Vec<String>| {
            let table = self.table(&self.stored_name(name)?)?.table().clone();
            self.require_owner_of(&table).map(|()| table)
        };
        let tables = match names {
            [] => self.own_tables()?,
            names => names.iter().map(table).collect::<Result<_>>()?,
        };
        self.analyze_tables(if analyzes { &tables } else { &[] })
    }

    fn own_tables(&self) -> Result<Vec<Arc<Table>>> {
        let mut tables = self.tables()?;
        tables.retain(|table| FullName::of_stored(&table.name).database == self.path().database);
        tables.retain(|table| self.require_owner_of(table).is_ok());
        Ok(tables)
    }

    /// Only committed rows and definitions are analyzed.
    pub(super) fn analyze_tables(&self, tables: &[Arc<Table>]) -> Result<()> {
        let mut committed = tables.iter().filter(|table| !table.is_draft());
        committed.try_for_each(|table| self.db().analyze(self.waiter, &table.name).or_sql())
    }
}
