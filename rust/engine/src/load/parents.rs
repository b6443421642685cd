//! Foreign key checks for a bulk load. The parent rows found at its snapshot must still exist when it is linked.
//!
//! The driver looks up and records each parent. Meanwhile, commits record the keys that they change in the parent
//! tables. At link time, keys in both sets are looked up again. A deleted parent causes a `LoadConflict`, and the retry
//! reports the orphaned row.

use std::sync::Arc;

use aurora_page::KeyBuf;
use rustc_hash::FxHashSet;

use super::Load;
use crate::error::Attempt;
use crate::locks::key_hash;
use crate::schema::table::Table;
use crate::storage::edit::Edit;
use crate::txn::conflicts::Conflicts;

/// The most parent rows that are tracked. Beyond this, every parent counts as referenced.
const PARENTS_MAX: usize = 1 << 22;

/// Hashes of the parent rows that a load references. A false positive at worst restarts the load.
#[derive(Default)]
pub(super) struct Parents {
    hashes: FxHashSet<u64>,
    full: bool,
}

impl Parents {
    pub fn add(&mut self, table: &Table, key: &[u8]) {
        if self.hashes.len() < PARENTS_MAX {
            self.hashes.insert(key_hash(table.id, key));
        } else {
            self.full = true;
        }
    }

    /// Whether a loaded row may reference the row `key` of `table`.
    pub fn has(&self, table: &Table, key: &[u8]) -> bool {
        self.full || self.hashes.contains(&key_hash(table.id, key))
    }
}

/// Returns the distinct parent tables, excluding `table` itself.
fn others<'t>(table: &Table, parents: &'t [Arc<Table>]) -> Vec<&'t Arc<Table>> {
    let mut found: Vec<&Arc<Table>> = Vec::new();
    for parent in parents {
        let known = found.iter().any(|other| other.id == parent.id);
        if parent.id != table.id && !known {
            found.push(parent);
        }
    }
    found
}

/// Starts to track the changed keys of the parent tables. Called under the commit lock.
pub(super) fn watch(conflicts: &mut Conflicts, table: &Table, parents: &[Arc<Table>], load: u32) {
    for parent in others(table, parents) {
        conflicts.watch_parents(parent.id, u64::from(load));
    }
}

impl Load {
    /// Records that a loaded row references the existing parent row `key`.
    pub fn note_parent(&mut self, reference: usize, key: &KeyBuf) {
        self.referred.add(&self.parents[reference], key);
    }
}

impl Edit<'_> {
    /// Checks that no referenced parent row has been deleted since it was looked up.
    pub(super) fn check_parents_still_exist(
        &self,
        conflicts: &Conflicts,
        load: u32,
        table: &Table,
        parents: &[Arc<Table>],
        referred: &Parents,
    ) -> Attempt<()> {
        let conflict = || table.load_conflict();
        for parent in others(table, parents) {
            let changed = conflicts
                .watched(parent.id, u64::from(load))
                .ok_or_else(conflict)?;
            for key in changed.iter().filter(|key| referred.has(parent, key)) {
                if self.find(parent, key)?.rank.is_err() {
                    return Err(conflict().into());
                }
            }
        }
        Ok(())
    }
}
