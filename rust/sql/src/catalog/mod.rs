//! Tables as SQL sees them, and values as the engine stores them.

mod column;
mod storage;

use std::fmt;
use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use aurora_page::Lsn;
use aurora_session::{Database, TableHandle, Transaction, Waiter};

pub use column::{ColumnDefault, SqlColumn, visible_column};

use crate::error::OrSql;

/// One definition of a table.
pub struct SqlTable {
    pub handle: TableHandle,
    /// In the engine's order, hidden ones included.
    pub columns: Vec<SqlColumn>,
    /// The name of the primary key constraint.
    pub key_name: String,
}

impl SqlTable {
    pub fn new(handle: TableHandle) -> Result<SqlTable> {
        let table = &handle.table;
        let columns =
            (0..table.schema.columns().len()).map(|position| SqlColumn::of(table, position));
        Ok(SqlTable {
            columns: columns.collect::<Result<_>>()?,
            key_name: key_name(table),
            handle,
        })
    }

    pub fn table(&self) -> &Arc<Table> {
        &self.handle.table
    }

    pub fn name(&self) -> &str {
        &self.table().name
    }

    /// The positions of the key's columns.
    pub fn key(&self) -> Vec<usize> {
        self.table()
            .schema
            .key()
            .iter()
            .map(|part| part.column.into())
            .collect()
    }
}

impl PartialEq for SqlTable {
    fn eq(&self, other: &SqlTable) -> bool {
        let (own, other) = (self.table(), other.table());
        (own.id, own.version, own.since) == (other.id, other.version, other.since)
    }
}

impl fmt::Debug for SqlTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The name of a table's primary key constraint.
pub fn key_name(table: &Table) -> String {
    let declared = table.definition.key_name.clone();
    declared.unwrap_or_else(|| format!("{}_pkey", table.name))
}

/// Where the binder looks tables up.
pub trait Catalog {
    fn table(&self, name: &str) -> Result<Option<Arc<SqlTable>>>;
}

/// The engine's catalog at a read point, or in the newest durable state.
pub struct EngineCatalog<'a, W: Waiter> {
    pub db: &'a Database,
    pub waiter: W,
    pub at: Option<Lsn>,
    /// The transaction whose schema changes it includes.
    pub txn: Option<&'a Transaction>,
}

impl<W: Waiter> Catalog for EngineCatalog<'_, W> {
    fn table(&self, name: &str) -> Result<Option<Arc<SqlTable>>> {
        use aurora_engine::EngineError::TableName;
        let drafted = self
            .txn
            .map(|txn| txn.drafted(self.waiter, name))
            .transpose()
            .or_sql()?
            .flatten();
        let handle = match drafted.map_or_else(
            || TableHandle::named(self.db, self.waiter, name, self.at),
            Ok,
        ) {
            // No table can have this name.
            Err(aurora_session::Error::Cluster(aurora_runtime::Error::Engine(TableName {
                ..
            }))) => None,
            handle => handle.or_sql()?,
        };
        handle
            .map(|handle| SqlTable::new(handle).map(Arc::new))
            .transpose()
    }
}
