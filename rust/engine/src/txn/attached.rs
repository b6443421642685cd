//! State that a higher layer keeps in a transaction. A rollback to a savepoint restores it, as it does the rows.

use std::any::Any;
use std::sync::Arc;

use crate::schema::table::Table;
use crate::sync::atomic::Ordering;
use crate::txn::{Isolation, Txn};

/// At most one immutable value of each type.
pub(crate) type Attached = Vec<Arc<dyn Any + Send + Sync>>;

impl Txn {
    /// The value of this type that was attached last.
    #[inline]
    pub fn attached<T: Any>(&self) -> Option<&T> {
        self.attached.iter().find_map(|value| value.downcast_ref())
    }

    /// Attaches a value, in place of any other of its type. That counts as an edit.
    pub fn attach<T: Any + Send + Sync>(&mut self, value: T) {
        self.attached.retain(|other| !other.is::<T>());
        self.attached.push(Arc::new(value));
        self.writes.edits += 1;
    }

    /// Lets a schema change advance the snapshot past changes of this table, which the caller validates by itself.
    pub fn forget_read(&mut self, table: &Table) {
        self.tables_read.lock().retain(|id| *id != table.id);
        self.last_table_read.store(0, Ordering::Relaxed);
    }

    /// Declares that the caller will read no more rows, so that no later snapshot can contradict what it has seen. The
    /// reads of a serializable transaction must stay valid until its commit.
    pub fn finish_reads(&mut self) {
        if self.isolation != Isolation::Serializable {
            self.tables_read.lock().clear();
        }
    }
}
