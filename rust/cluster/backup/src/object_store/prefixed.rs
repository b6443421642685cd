//! The part of an object store below a prefix, as a store of its own.

use std::ops::Range;
use std::sync::Arc;

use super::{BackupStore, ObjectStoreError, Pieces};

#[derive(Debug)]
struct Prefixed {
    store: Arc<dyn BackupStore>,
    prefix: String,
}

/// Returns a view of `store` in which names are relative to `prefix`. The prefix is empty or ends with a
/// slash.
pub(crate) fn below(store: Arc<dyn BackupStore>, prefix: &str) -> Arc<dyn BackupStore> {
    if prefix.is_empty() {
        return store;
    }
    let prefix = prefix.into();
    Arc::new(Prefixed { store, prefix })
}

impl Prefixed {
    fn full(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

impl BackupStore for Prefixed {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.store.put(&self.full(name), bytes, create_only)
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        self.store.put_pieces(&self.full(name), pieces)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.store.get(&self.full(name))
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.store.get_range(&self.full(name), range)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.store.size(&self.full(name))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        let names = self.store.list(&self.full(prefix))?;
        let relative = |name: &String| name.strip_prefix(&self.prefix).map(String::from);
        Ok(names.iter().filter_map(relative).collect())
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        self.store.delete(&self.full(name))
    }

    fn clear_unfinished(&self, prefix: &str) -> Result<(), ObjectStoreError> {
        self.store.clear_unfinished(&self.full(prefix))
    }

    fn lacks_conditional_puts(&self) -> bool {
        self.store.lacks_conditional_puts()
    }

    fn report_network_errors(&self) {
        self.store.report_network_errors();
    }

    fn stop(&self) {
        self.store.stop();
    }
}
