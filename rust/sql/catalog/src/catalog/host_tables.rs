//! The read-only tables that the embedding program has given one handle of a database. They are never stored.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use aurora_datum::{Error, SqlState};
use parking_lot::RwLock;
use rustc_hash::FxHashMap;

use super::SqlColumn;

#[derive(Debug)]
pub struct HostTable {
    pub name: String,
    pub columns: Vec<SqlColumn>,
    /// The number of its rows, if that is known without reading them.
    pub rows: Option<usize>,
    /// The executor's `HostRows`. They come as Arrow data, of which this crate knows nothing.
    pub source: Box<dyn Any + Send + Sync>,
}

impl PartialEq for HostTable {
    fn eq(&self, other: &HostTable) -> bool {
        std::ptr::eq(self, other)
    }
}

impl HostTable {
    /// The error of a statement that would change it, or use it as a stored table.
    pub fn only_for_queries(&self) -> Error {
        let message = format!(
            "\"{}\" is a registered table, which can only be queried; to use a stored table of that name, \
             add its schema or call unregister",
            self.name
        );
        Error::new(SqlState::WRONG_OBJECT_TYPE, message).mysql(1288)
    }

    /// The error of a stored definition that names it.
    pub fn not_stored(&self) -> Error {
        let message = format!(
            "\"{}\" is registered for one handle, so a stored definition cannot use it; \
             copy it with CREATE TABLE AS, and name that table with its schema",
            self.name
        );
        Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
    }
}

#[derive(Debug, Default)]
pub struct HostTables {
    /// By name in lower case.
    tables: RwLock<FxHashMap<String, Arc<HostTable>>>,
    version: AtomicU32,
}

impl HostTables {
    /// Changes whenever the tables do.
    #[inline]
    pub fn version(&self) -> u32 {
        self.version.load(Ordering::Acquire)
    }

    /// The table that a name without a schema stands for. SQL folds the name `Prices`, so it is found as `prices` too.
    #[inline]
    pub fn find(&self, parts: &[String]) -> Option<Arc<HostTable>> {
        let ([name], 1..) = (parts, self.version()) else {
            return None;
        };
        let folded = name.to_ascii_lowercase();
        let found = self.tables.read().get(&folded).cloned();
        found.filter(|table| *name == folded || *name == table.name)
    }

    /// Adds, replaces or removes a table. Returns whether there was one of that name.
    pub fn set(&self, name: &str, table: Option<HostTable>) -> bool {
        let (mut all, folded) = (self.tables.write(), name.to_ascii_lowercase());
        let old = match table {
            Some(table) => all.insert(folded, Arc::new(table)),
            None => all.remove(&folded),
        };
        self.version.fetch_add(1, Ordering::AcqRel);
        // Dropping the old rows may run code of the program.
        drop(all);
        old.is_some()
    }

    /// Removes all tables.
    pub fn clear(&self) {
        if self.version() > 0 {
            let names = Vec::from_iter(self.tables.read().keys().cloned());
            for name in names {
                self.set(&name, None);
            }
        }
    }
}
