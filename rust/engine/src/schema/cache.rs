//! The engine's cache of table definitions, which saves catalog lookups.

use std::sync::{Arc, Weak};

use aurora_page::{Lsn, ObjectId, PageId};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::schema::table::{DropMark, Table};
use crate::schema::table_list::LastList;

/// `DefinitionCache::altered` is not pruned until it has at least twice this many tables.
const PRUNED_MIN: usize = 32;

/// `DefinitionCache::rows` is emptied when it reaches this size.
const ROWS_MAX: usize = 4096;

/// Where a table's row was found in the catalog. It is still there, unchanged, at any read point at which its leaf has
/// the same LSN.
#[derive(Clone, Copy)]
pub(crate) struct CatalogRow {
    pub leaf: PageId,
    pub lsn: Lsn,
    /// The table's id and the definition's version. `None` if the row is absent, and could only be in this leaf.
    pub definition: Option<(ObjectId, u64)>,
}

/// The cached table definitions, their change history, and the loads and builds in progress.
#[derive(Default)]
pub(crate) struct DefinitionCache {
    /// The latest definitions of live tables. Lookups may add entries; all other changes happen under the commit lock.
    pub(crate) live: FxHashMap<ObjectId, Arc<Table>>,
    /// Tables that were dropped since the engine began.
    pub(crate) dropped: FxHashSet<ObjectId>,
    /// Every definition that was looked up, keyed by table id and definition version.
    pub(crate) known: FxHashMap<(ObjectId, u64), Arc<Table>>,
    pub(crate) last_list: LastList,
    /// The newest known catalog row of each table that was looked up by name.
    rows: FxHashMap<String, CatalogRow>,
    /// Each table's history of alterations, oldest first, keyed by the id that it had before the change. A truncation
    /// assigns a new id, under which the history then continues.
    altered: FxHashMap<ObjectId, Vec<Arc<Table>>>,
    /// The size of `altered` after its last pruning.
    pruned_to: usize,
    /// Each table's drop mark: a cell that holds its drop LSN, shared by all versions of its definition.
    drop_marks: FxHashMap<ObjectId, DropMark>,
    /// The drop marks of definitions that a forked process inherited. A drop must set these too.
    adopted: Vec<(ObjectId, DropMark)>,
    /// In a follower: commits up to this LSN may not have been received, so `altered` may be incomplete up to there.
    pub missed_upto: Lsn,
    /// For each timeline switch, the LSN up to which cached state stayed valid.
    valid_upto: Vec<Lsn>,
    /// For each timeline switch, the LSN up to which the old and the new timeline are identical.
    common: Vec<Lsn>,
    /// The bulk loads in progress, which survive a failover. The sweep must not free their extents.
    pub loads: FxHashSet<u32>,
    /// Attachments of the change log that are being written. The weak reference expires when the attachment's writer is
    /// dropped.
    pub spools: FxHashMap<i64, Weak<()>>,
    /// The attachment id at which the search for abandoned attachments continues.
    pub attachments_checked: i64,
    /// Indexes that this engine is building.
    pub builds: FxHashSet<ObjectId>,
    /// Whether all unfinished indexes of earlier engines have been dropped.
    pub builds_swept: bool,
}

impl DefinitionCache {
    /// Creates the cache of a follower that starts at LSN `at` on `branch`. Definitions from earlier branches count as
    /// invalid.
    pub fn after_branches(branch: u64, at: Lsn) -> DefinitionCache {
        DefinitionCache {
            valid_upto: vec![Lsn::NONE; branch as usize],
            common: vec![Lsn::MAX; branch as usize],
            missed_upto: at,
            ..DefinitionCache::default()
        }
    }

    /// Registers a definition that was looked up elsewhere, so that a later drop of the table reaches it. Returns false
    /// if this cache may have missed changes after `at`.
    pub fn adopt(&mut self, table: &Table, at: Lsn) -> bool {
        let own = self.mark(table.id);
        let is_known = |(_, mark): &(_, DropMark)| mark.is(&table.dropped);
        if !own.is(&table.dropped) && !self.adopted.iter().any(is_known) {
            table.dropped.set(own.get().unwrap_or(Lsn::NONE));
            self.adopted.push((table.id, table.dropped.clone()));
        }
        at >= self.missed_upto
    }

    /// Records that the commit at `lsn` dropped a table.
    pub fn drop_table(&mut self, id: ObjectId, lsn: Lsn) {
        self.live.remove(&id);
        self.known.retain(|(table, _), _| *table != id);
        self.dropped.insert(id);
        self.mark(id).set(lsn);
        let adopted = self.adopted.iter().filter(|(table, _)| *table == id);
        adopted.for_each(|(_, mark)| mark.set(lsn));
    }

    /// The last known catalog row of the table `name`, with its definition if that is still cached.
    #[inline]
    pub fn row_of(&self, name: &str) -> Option<(CatalogRow, Option<Arc<Table>>)> {
        let row = *self.rows.get(name)?;
        let table = row.definition.and_then(|of| self.known.get(&of));
        Some((row, table.cloned()))
    }

    /// Remembers where a table's row was found.
    pub fn note_row(&mut self, name: &str, row: CatalogRow) {
        if self.rows.len() >= ROWS_MAX {
            self.rows.clear();
        }
        self.rows.insert(name.to_owned(), row);
    }

    /// Returns the table's drop mark, creating it if necessary.
    pub fn mark(&mut self, id: ObjectId) -> DropMark {
        self.drop_marks.entry(id).or_default().clone()
    }

    /// Forgets cached catalog rows before a timeline switch, after which the same version may have other content.
    pub fn forget_known(&mut self) {
        self.known.clear();
        self.rows.clear();
        self.last_list = None;
    }

    /// Forgets the loads and builds of an earlier sequencer of this process, so that the next one sweeps them.
    pub fn forget_work_in_progress(&mut self) {
        self.loads.clear();
        self.spools.clear();
        self.builds.clear();
        (self.attachments_checked, self.builds_swept) = (0, false);
    }

    /// Resets the cache after a timeline switch at `at`. Tables that were dropped on the abandoned timeline exist
    /// again. Definition changes up to `valid_upto` stay cached, and everything else is read from the catalog again.
    pub fn rebranch(&mut self, common: Lsn, valid_upto: Lsn, at: Lsn) {
        let mut known = std::mem::take(self);
        let adopted = known.adopted.iter().map(|(_, mark)| mark);
        for mark in known.drop_marks.values().chain(adopted) {
            if mark.get().is_some_and(|dropped| dropped > at.min(common)) {
                mark.clear();
            }
        }
        known.altered.retain(|_, definitions| {
            definitions.retain(|table| table.since <= valid_upto);
            !definitions.is_empty()
        });
        known.valid_upto.push(valid_upto);
        known.common.push(common);
        (self.drop_marks, self.altered) = (known.drop_marks, known.altered);
        (self.valid_upto, self.common) = (known.valid_upto, known.common);
        (self.adopted, self.missed_upto) = (known.adopted, known.missed_upto.min(at));
    }

    /// Whether a definition that was looked up on branch `found_on` is still valid on the current one.
    pub fn is_still_valid(&self, table: &Table, found_on: u64) -> bool {
        let mut later_switches = self.valid_upto.iter().skip(found_on as usize);
        later_switches.all(|valid_upto| table.since <= *valid_upto)
    }

    /// Whether the definition predates the fork point of every timeline switch since `found_on`. If so, its id denotes
    /// the same table on the current branch, even if that was altered there.
    pub fn is_shared(&self, table: &Table, found_on: u64) -> bool {
        let mut later_switches = self.common.iter().skip(found_on as usize);
        later_switches.all(|common| table.since <= *common)
    }

    /// Records that the table with the id `was` has new columns, a new name or a new id.
    pub fn alter(&mut self, was: ObjectId, table: &Arc<Table>) {
        if was != table.id {
            self.live.remove(&was);
        }
        self.define(table);
        self.altered.entry(was).or_default().push(table.clone());
    }

    /// Frees the unreferenced definitions of dropped or replaced tables. No read point below `oldest` may be open. Runs
    /// only when `altered` has doubled since the last time.
    pub fn prune(&mut self, oldest: Lsn) {
        if self.altered.len() < 2 * self.pruned_to.max(PRUNED_MIN) {
            return;
        }
        let live = &self.live;
        self.known.retain(|(id, _), _| live.contains_key(id));
        // Prune in id order. The last definition under a truncated table's old id references the new id's drop mark,
        // and must be freed first.
        let mut ids: Vec<ObjectId> = self.altered.keys().copied().collect();
        ids.sort_unstable();
        for id in ids {
            if let Some(ended) = self.unused_since(id).filter(|ended| *ended <= oldest) {
                self.altered.remove(&id);
                // Mark the id as dropped, so that a definition that is later read at an old LSN cannot be used at a
                // current one.
                self.dropped.insert(id);
                self.mark(id).set(ended);
            }
        }
        self.pruned_to = self.altered.len();
    }

    /// Returns the LSN at which a table was dropped or got a new id, provided that nothing outside `altered` still
    /// references its definitions.
    fn unused_since(&self, id: ObjectId) -> Option<Lsn> {
        let (definitions, mark) = (self.altered.get(&id)?, self.drop_marks.get(&id)?);
        let replaced = definitions.last().filter(|last| last.id != id);
        let ended = replaced.map(|last| last.since).or(mark.get())?;
        // Count the cache's own references to the mark: one in `drop_marks`, and one per table and index.
        let (mut tables, mut indexes) = (0, FxHashSet::default());
        for table in definitions.iter().filter(|table| table.id == id) {
            (Arc::strong_count(table) == 1).then_some(())?;
            tables += 1;
            indexes.extend(table.indexes.iter().map(Arc::as_ptr));
        }
        let is_adopted = self.adopted.iter().any(|(table, _)| *table == id);
        (mark.holders() == 1 + tables + indexes.len() && !is_adopted).then_some(ended)
    }

    pub(crate) fn define(&mut self, table: &Arc<Table>) {
        self.live.insert(table.id, table.clone());
        self.known.insert((table.id, table.version), table.clone());
    }

    /// Whether a table's or an index's tree still exists. A tree that the cache knows nothing about has not changed
    /// since startup, so it does.
    pub fn has_tree(&self, tree: &Table) -> bool {
        let id = tree.index_of.unwrap_or(tree.id);
        if let Some(head) = self.live.get(&id) {
            return head.objects().any(|object| object == tree.id);
        }
        // A truncated table continues under a new id.
        let newest = self.altered.get(&id).and_then(|later| later.last());
        !self.dropped.contains(&id) && newest.is_none_or(|newest| newest.id == id)
    }

    /// The first commit after `at` that has altered, replaced or dropped a table.
    pub fn changed_after(&self, id: ObjectId, at: Lsn) -> Option<Lsn> {
        let altered = self
            .altered
            .get(&id)
            .into_iter()
            .flatten()
            .map(|table| table.since);
        altered
            .chain(self.drop_marks.get(&id).and_then(DropMark::get))
            .find(|lsn| *lsn > at)
    }

    /// The definition that came after this one.
    pub fn first_after(&self, table: &Table) -> Option<&Arc<Table>> {
        let definitions = self.altered.get(&table.id)?;
        definitions.iter().find(|newer| newer.since > table.since)
    }

    /// The newest definition after this one.
    pub fn newest(&self, table: &Table) -> Option<Arc<Table>> {
        let mut newest = self.first_after(table)?;
        while let Some(newer) = self.first_after(newest) {
            newest = newer;
        }
        Some(newest.clone())
    }

    /// Follows the alterations of `table`, and returns the latest definition that is visible at `at`.
    pub fn newest_at(&self, table: &Arc<Table>, at: Lsn) -> Arc<Table> {
        let mut newest = table;
        while let Some(newer) = self.first_after(newest).filter(|newer| newer.since <= at) {
            newest = newer;
        }
        newest.clone()
    }
}
