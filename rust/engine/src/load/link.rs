//! The last step of a bulk load: one MTR links its extents and points the root at the new tree.

use aurora_page::Lsn;
use aurora_proto::Volume;

use super::{Load, State, Tree};
use crate::engine::Engine;
use crate::engine::feed::CatalogChange;
use crate::error::{Attempt, Stop};
use crate::storage::btree::{Pages, is_empty_leaf};
use crate::storage::edit::Edit;
use crate::txn::Commit;
use crate::txn::conflicts::Conflicts;

impl<V: Volume> Engine<V> {
    /// Makes all loaded rows visible atomically.
    ///
    /// Fails with `LoadConflict` if an empty target has gained rows, or if the changes committed since the load's
    /// snapshot cannot be reapplied to the new tree.
    pub fn load_link(&self, load: &mut Load, now_us: i64) -> Attempt<Commit> {
        load.check(State::Finished, "load_push or load_finish", "load_link")?;
        if !load.parts.is_empty() {
            let expected = "take_part and load_stored until no pages are left";
            return Err(load.out_of_order(expected, "load_link").into());
        }
        if self.volume.vdl() < load.referenced {
            return Err(Stop::WaitLsn(load.referenced));
        }
        self.spool_load(load, now_us)?;
        let (id, branch, spool) = (load.id, load.branch, load.spool.as_ref());
        let stored = load.merge.as_ref().map_or(0, |merge| merge.rows);
        let grown = load.rows as i64 - stored as i64;
        let table = load.table().clone();
        let (trees, merge) = (&load.trees, &mut load.merge);
        let (parents, referred) = (&load.parents, &load.referred);
        let link = |edit: &mut Edit<'_>, conflicts: &Conflicts| {
            edit.check_branch(branch)?;
            let head = self.check_loadable(edit, id, &table)?;
            parents
                .iter()
                .try_for_each(|parent| self.check_still_live(parent, edit.at).map(drop))?;
            if self.loads_by_transaction(
                &head,
                merge.as_ref().is_some_and(|merge| merge.has_overlaps()),
            )? {
                return Err(table.load_conflict().into());
            }
            let carried = match merge {
                Some(merge) => self.changed_since(edit, conflicts, id, &table, merge)?,
                None if is_empty_leaf(&*edit.page(table.root)?) => Vec::new(),
                None => {
                    return Err(table.load_conflict().into());
                }
            };
            // Carrying rows over derives their index entries, and writers could change rows faster than the SQL calls
            // for those are computed outside the lock [24].
            if !carried.is_empty() && head.indexes.iter().any(|it| it.has_unbounded_calls()) {
                return Err(table.load_conflict().into());
            }
            // The vector index of an empty table may still have records.
            let is_merge = merge.is_some();
            let replaces = |tree: &Tree| {
                is_merge
                    || table
                        .indexes
                        .iter()
                        .any(|index| index.is_vector() && index.tree.id == tree.table.id)
            };
            for tree in trees.iter().filter(|tree| replaces(tree)) {
                edit.retire_tree(&tree.table, id)?;
            }
            edit.check_parents_still_exist(conflicts, id, &table, parents, referred)?;
            edit.log_spool(spool, &head)?;
            edit.untrack_writers(table.id)?;
            edit.count(table.id, grown);
            for tree in trees {
                for run in &tree.runs {
                    edit.link_run(tree.table.id, *run)?;
                }
                match (&tree.root, replaces(tree)) {
                    (Some(root), _) => edit.fill_root(&tree.table, root)?,
                    (None, true) => edit.empty_root(&tree.table)?,
                    (None, false) => {}
                }
            }
            match merge {
                Some(merge) => self.carry_over(edit, &head, merge, &carried, referred),
                None => Ok(()),
            }
        };
        let noted = |conflicts: &mut Conflicts, lsn: Lsn, _: &()| {
            conflicts.note_load(table.id, lsn);
            self.feed.note_catalog(|| CatalogChange::Loaded(table.id));
        };
        let (_, commit) = self.mutate_system(now_us, link, noted)?;
        self.end_load(load);
        Ok(commit.unwrap_or(load.unchanged(now_us)))
    }

    /// Aborts a load. [`Engine::sweep`] frees its extents.
    pub fn load_abort(&self, load: &mut Load) {
        if load.state != State::Ended {
            self.end_load(load);
        }
    }

    /// Unregisters the load, so that `sweep` frees any extents that still carry its id.
    fn end_load(&self, load: &mut Load) {
        (load.state, load.spool) = (State::Ended, None);
        let mut committing = self.committing.lock();
        self.names.write().loads.remove(&load.id);
        committing.conflicts.unwatch(u64::from(load.id));
        committing.sweep_from = aurora_page::KeyBuf::new();
    }
}
