//! Loads into a table that has rows. The runtime merges the existing rows, as of one LSN, with the
//! new rows, and the merged tree replaces the old one.
//!
//! ```text
//!   begin_merging_load   commits after the LSN `base` record which keys of the table they change
//!   load_push ...        the rows at `base` and the new rows, merged in key order
//!   load_link            one MTR retires the old extents, links the new ones, fills the root, and carries over
//!                        (reapplies) the changes committed since `base`
//! ```
//! Only keys that the load does not write can be carried over, because for those the order does not matter. If the load
//! writes keys 2 and 3, a concurrent update of key 1 is carried over, but one of key 2 is a `LoadConflict`. So are more
//! changes than one MTR should hold. The driver then merges again from a newer `base`.

use aurora_scan::expr::Kind;
use aurora_scan::long_value;
use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{ExtentState, KeyBuf, LeafRef, Lsn, Value, encode_row, inject_bug};
use aurora_proto::Volume;
use aurora_redo::Op;
use rustc_hash::FxHashSet;

use super::Load;
use super::parents::Parents;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::index::maintain::IndexChanges;
use crate::locks::key_hash;
use crate::schema::table::Table;
use crate::storage::btree::{Pages, descend};
use crate::storage::edit::Edit;
use crate::storage::extents::Run;
use crate::storage::overflow::{Chains, OverflowReader, spill};
use crate::storage::row::RowView;
use crate::txn::Row;
use crate::txn::changed_keys::ChangedKeys;
use crate::txn::conflicts::Conflicts;
use crate::write::apply::Change;

/// The most overlapping keys that are tracked. Beyond this, every existing key counts as overlapping.
const OVERLAPS_MAX: usize = 1 << 22;

/// The extra state of a load into a non-empty table.
#[derive(Default)]
pub(super) struct MergeState {
    /// The LSN as of which the existing rows are merged.
    pub base: Lsn,
    /// The number of rows at `base`, as counted by the driver.
    pub rows: u64,
    /// Hashes of the keys that both exist at `base` and occur in the load.
    overlaps: FxHashSet<u64>,
    overlaps_full: bool,
    /// For each key changed since `base`, whether it existed at `base`.
    base_lookups: BTreeMap<KeyBuf, bool>,
    chains: Chains,
}

impl MergeState {
    /// Whether any loaded key already exists in the table.
    pub fn has_overlaps(&self) -> bool {
        !self.overlaps.is_empty()
    }

    pub fn new(base: Lsn) -> MergeState {
        MergeState {
            base,
            ..MergeState::default()
        }
    }
}

impl Load {
    /// The LSN as of which existing rows must be merged in. `None` for a load into an empty table.
    pub fn base(&self) -> Option<Lsn> {
        self.merge.as_ref().map(|merge| merge.base)
    }

    /// Records the table's row count as of [`Load::base`].
    pub fn note_base_rows(&mut self, rows: u64) {
        if let Some(merge) = &mut self.merge {
            merge.rows = rows;
        }
    }

    /// Records that a loaded key also exists at the base, no matter which of the two rows is kept.
    pub fn note_overlap(&mut self, key: &[u8]) {
        let object = self.table().id;
        if let Some(merge) = &mut self.merge {
            if merge.overlaps.len() < OVERLAPS_MAX {
                merge.overlaps.insert(key_hash(object, key));
            } else {
                merge.overlaps_full = true;
            }
        }
    }
}

/// A row that changed after the base. `row` is `None` if it was deleted.
pub(super) struct ConcurrentChange {
    key: KeyBuf,
    existed_at_base: bool,
    row: Option<Row>,
}

impl<V: Volume> Engine<V> {
    /// Whether a table has no rows at all now.
    pub fn is_empty(&self, table: &Table) -> Attempt<bool> {
        let page = self.view(self.published()).page(table.root)?;
        Ok(crate::storage::btree::is_empty_leaf(&page))
    }

    /// Reads the latest versions of the rows changed since the base. Must run before the root is replaced.
    pub(super) fn changed_since(
        &self,
        edit: &Edit<'_>,
        conflicts: &Conflicts,
        load: u32,
        table: &Table,
        merge: &mut MergeState,
    ) -> Attempt<Vec<ConcurrentChange>> {
        let conflict = || table.load_conflict();
        let changed = conflicts
            .watched(table.id, u64::from(load))
            .ok_or_else(conflict)?;
        inject_bug!(LoadLosesConcurrentCommits => return Ok(Vec::new()));
        let mut carried = Vec::with_capacity(changed.len());
        for key in changed {
            let existed_at_base = match merge.base_lookups.get(key) {
                Some(existed_at_base) => *existed_at_base,
                None => {
                    let view = self.view(merge.base);
                    let page = descend(&view, table, key, &mut Lsn::default())?;
                    let existed_at_base = LeafRef::new(&page)?.search(key).is_ok();
                    merge.base_lookups.insert(key.clone(), existed_at_base);
                    existed_at_base
                }
            };
            carried.push(ConcurrentChange {
                key: key.clone(),
                existed_at_base,
                row: self.row_now(edit, table, key)?,
            });
        }
        Ok(carried)
    }

    fn row_now(&self, edit: &Edit<'_>, table: &Table, key: &[u8]) -> Attempt<Option<Row>> {
        let view = self.view(edit.at);
        let Some(row) = RowView::find(&view, table, key)? else {
            return Ok(None);
        };
        let mut values = row.values()?;
        if !values
            .iter()
            .any(|value| matches!(value, Value::Overflow(_)))
        {
            return Ok(Some(Row::Inline(encode_row(&table.schema, &values))));
        }
        for (value, column) in values.iter_mut().zip(table.schema.columns()) {
            if let Value::Overflow(reference) = value {
                let bytes =
                    OverflowReader::new(*reference, edit.at).read(&self.pool, self.volume.vdl())?;
                *value = long_value(Kind::of(column.data_type), bytes);
            }
        }
        let spill = spill(table, key, &values, self.geometry.page_bytes)?;
        Ok(Some(Row::Overflowing { values, spill }))
    }

    /// Reapplies the changes since the base to the new tree and its indexes. Must run after the roots are replaced.
    pub(super) fn carry_over(
        &self,
        edit: &mut Edit<'_>,
        table: &Arc<Table>,
        merge: &mut MergeState,
        carried: &[ConcurrentChange],
        referred: &Parents,
    ) -> Attempt<()> {
        let conflict = || table.load_conflict();
        let mut derived = IndexChanges::default();
        for ConcurrentChange {
            key,
            existed_at_base,
            row,
        } in carried
        {
            let found = edit.find(table, key)?;
            let loaded = if *existed_at_base {
                merge.overlaps_full || merge.overlaps.contains(&key_hash(table.id, key))
            } else {
                found.rank.is_ok()
            };
            // Deleting a row that a loaded row references would leave an orphan.
            let orphans = row.is_none() && referred.has(table, key);
            if loaded || orphans {
                return Err(conflict().into());
            }
            let before = edit.row_entries(table, key, false)?;
            let inverted = derived.old_inverted(edit, (table, key), None)?;
            let mut change = Change {
                edit: &mut *edit,
                table,
                key,
                chains: &mut merge.chains,
            };
            match (row, found.rank) {
                (None, Err(_)) => {}
                (None, Ok(rank)) => change.delete(&found, rank)?,
                (Some(row), Err(rank)) => change.insert(&found, rank, row)?,
                (Some(row), Ok(rank)) => change.replace(&found, rank, row)?,
            }
            derived.note_inverted(edit, (table, key), inverted)?;
            derived.note(table, key, before, edit.row_entries(table, key, true)?)?;
        }
        let heads = |edit: &Edit<'_>, name: &str| self.latest_table_locked(edit, name);
        let at = edit.at;
        match derived.apply(edit, at, &mut ChangedKeys::default(), &heads) {
            // Report a load conflict, so that the driver retries. The retry merges the current rows and reports the
            // actual violation.
            Err(Stop::Failed(error))
                if matches!(
                    *error,
                    EngineError::DuplicateKey { .. } | EngineError::WriteConflict { .. }
                ) =>
            {
                Err(conflict().into())
            }
            applied => applied,
        }
    }
}

impl Edit<'_> {
    /// Retires the extents of a table's old tree, except the root's, because the root never moves. They are tagged with
    /// this load's id, so `sweep` frees them in batches once the load has ended.
    pub(super) fn retire_tree(&mut self, table: &Table, load: u32) -> Attempt<()> {
        let extents = self.system.extents.clone();
        let Some(root_extent) = self.geometry.extent_of(table.root) else {
            let fault = "the root page is outside every extent";
            return Err(EngineError::inconsistent(table.root, self.at, fault));
        };
        let old = self.runs_of(table.id, usize::MAX)?;
        for run in old.into_iter().filter(|run| run.load == 0) {
            if !run.contains(root_extent) {
                self.relist(&extents, table.id, Run { load, ..run })?;
                continue;
            }
            self.unlist_run(table.id, run.first)?;
            let part = |first, end, load| Run {
                first,
                count: end - first,
                load,
            };
            let end = run.first + run.count;
            for part in [
                part(run.first, root_extent, load),
                part(root_extent, root_extent + 1, 0),
                part(root_extent + 1, end, load),
            ] {
                if part.count > 0 {
                    self.insert_run(&extents, table.id, part)?;
                }
            }
        }
        self.empty_extent(root_extent, table)?;
        self.space.forget_object(table.id);
        Ok(())
    }

    /// Frees every page of the root's extent but the root.
    fn empty_extent(&mut self, root_extent: u64, table: &Table) -> Attempt<()> {
        let entry = self.extent(root_extent)?;
        if entry.owner != table.id || entry.state != ExtentState::Linked {
            let fault = "the root page's extent does not belong to its table";
            return Err(EngineError::inconsistent(table.root, self.at, fault));
        }
        let root = table.root.0 - self.geometry.page_range(root_extent).start;
        let (map, index) = self.geometry.map_position(root_extent);
        for bit in 0..self.geometry.extent_pages {
            if bit != root && entry.used >> bit & 1 == 1 {
                let release = Op::ExtentRelease {
                    extent: index as u32,
                    bit: bit as u8,
                };
                self.change(map, &release)?;
            }
        }
        Ok(())
    }
}
