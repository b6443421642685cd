//! The tables of the embedding program. Each hides any other relation from a name without a schema.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_catalog::HostTable;
use aurora_sql_plan::{HostScan, Plan};

use crate::bind::{Binder, Rows};

impl Binder<'_> {
    /// The table that a name stands for. A view, a routine and a client on the network see only stored relations.
    fn host_table(&mut self, parts: &[String]) -> Result<Option<Arc<HostTable>>> {
        let Some(names) = self.names else {
            return Ok(None);
        };
        let found = names.host_tables.and_then(|all| all.find(parts));
        let Some(table) = found.filter(|_| !self.is_in_stored_text() && self.routines.depth == 0)
        else {
            return Ok(None);
        };
        self.needs.names_host_table = true;
        match (names.path.is_remote.0, names.is_stored) {
            (true, _) => Ok(None),
            (false, true) => Err(table.not_stored()),
            (false, false) => Ok(Some(table)),
        }
    }

    /// The rows of such a table, if the name stands for one. `alias` names its columns in a plan.
    pub(super) fn host_rows(&mut self, parts: &[String], alias: &str) -> Result<Option<Rows>> {
        Ok(self.host_table(parts)?.map(|table| {
            let (columns, slots) = self.table_columns(alias, &table.columns);
            let scan = HostScan {
                table,
                alias: alias.to_owned(),
                columns: slots.into_iter().enumerate().collect(),
            };
            Rows::new(Plan::Host(Box::new(scan)), columns)
        }))
    }

    /// Refuses such a table as the target of a change.
    pub(in crate::bind) fn check_not_host_table(&mut self, parts: &[String]) -> Result<()> {
        self.host_table(parts)?
            .map_or(Ok(()), |table| Err(table.only_for_queries()))
    }
}
