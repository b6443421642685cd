//! Hides from a transaction's plans the indexes that it cannot read.
//!
//! `CREATE INDEX CONCURRENTLY` does not wait for open transactions. One that has already written the table has no entries
//! for its own rows in the new index, so it must go on without that index until it ends.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Attempt, Table, TableList};
use aurora_page::ObjectId;
use aurora_session::{Database, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Catalog, EngineCatalog, Objects, SqlTable};

/// The incomplete indexes of some tables in a transaction.
pub(super) fn incomplete_indexes(
    txn: Option<&Transaction>,
    waiter: Via<'_>,
    tables: &[Arc<SqlTable>],
) -> Result<Vec<ObjectId>> {
    let Some(txn) = txn.filter(|_| tables.iter().any(|it| !it.table().indexes.is_empty())) else {
        return Ok(Vec::new());
    };
    txn.later_step(waiter, |_, txn| {
        let trees = (tables.iter()).flat_map(|table| txn.incomplete_indexes(table.table()));
        Attempt::Ok(trees.collect())
    })
    .or_sql()
}

/// A catalog in which the incomplete indexes of its transaction are not ready yet.
pub(super) struct WithUsableIndexes<'a>(pub EngineCatalog<'a, Via<'a>>);

impl Catalog for WithUsableIndexes<'_> {
    fn table(&self, name: &str) -> Result<Option<Arc<SqlTable>>> {
        let found = self.0.table(name)?;
        let incomplete = incomplete_indexes(self.0.txn, self.0.waiter, found.as_slice())?;
        match found {
            Some(table) if !incomplete.is_empty() => {
                let mut handle = table.handle.clone();
                handle.table = Arc::new(handle.table.with_unready_indexes(&incomplete));
                Ok(Some(Arc::new(SqlTable::new(handle)?)))
            }
            found => Ok(found),
        }
    }

    fn table_list(&self) -> Result<TableList> {
        self.0.table_list()
    }

    fn cluster(&self) -> Result<&Database> {
        self.0.cluster()
    }

    fn objects(&self) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        self.0.objects()
    }

    fn objects_in(&self, table: &str) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        self.0.objects_in(table)
    }
}
