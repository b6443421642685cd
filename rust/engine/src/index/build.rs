//! Builds an index while other transactions write.
//!
//! ```text
//!   begin_index    one MTR adds the empty index to the catalog, in state building. Every later commit maintains
//!                  it, whether or not the scan has reached the changed rows
//!   index_step     reads the keys of one leaf; one MTR adds the missing entries for a batch of them, derived from
//!                  the latest version of each row
//!   finish_index   one MTR sets the state to ready
//! ```
//! Either a row predates the index and the scan reaches it, or its writer has added the entry. So there is no catch-up
//! phase, and no snapshot is held open. An interrupted build leaves an index in state building. `drop_index` removes
//! it, and so does `sweep` if an earlier engine began the build.
//!
//! If the index has SQL calls, a batch first stops until the driver has computed them [24]. The rows that have changed
//! meanwhile lack results again, and wait for a later batch.

use std::sync::Arc;

use aurora_page::{KeyBuf, LeafRef, Lsn, ObjectId};
use aurora_proto::Volume;
use aurora_scan::expr::CallResults;

use crate::catalog::index_exists;
use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::schema::definition::IndexState;
use crate::schema::index::{Index, IndexSpec};
use crate::schema::table::{FIRST_USER_OBJECT, Table};
use crate::storage::btree::descend_to;
use crate::storage::calls::{CallSource, Misses};
use crate::storage::edit::Edit;
use crate::storage::overflow::Chains;
use crate::txn::Commit;

/// The number of rows that one MTR indexes. Other transactions can commit between batches.
const BATCH: usize = 256;
/// A batch also ends once its rows have so many entries. A cache miss repeats the batch, so the limit then falls to
/// [`BATCH`] and grows again.
const BATCH_ENTRIES_MAX: usize = 4096;

/// A build in progress.
pub struct IndexBuild {
    table: Arc<Table>,
    index: ObjectId,
    /// The LSN at which the index entered the catalog.
    since: Lsn,
    /// The primary keys of rows that were scanned but not indexed yet.
    keys: Vec<KeyBuf>,
    /// The key at which the scan resumes; `None` at the end.
    from: Option<KeyBuf>,
    rows: u64,
    batch_entries: usize,
    /// The results of the SQL calls for `keys`.
    results: CallResults,
    /// The number of steps in a row that have stopped for results.
    result_stops: u32,
    /// The [`Engine::branch`] when the build began, to detect a timeline switch.
    branch: u64,
}

/// The progress of an index or constraint build.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BuildProgress {
    /// The rows scanned so far.
    pub rows: u64,
    /// Whether the scan is complete, so that [`Engine::finish_index`] comes next.
    pub done: bool,
}

impl<V: Volume> Engine<V> {
    /// Begins to build an index.
    pub fn begin_index(&self, table: &Table, spec: &IndexSpec, now_us: i64) -> Attempt<IndexBuild> {
        let begin = |edit: &mut Edit<'_>, head: &Table, _: &mut Chains| {
            let mut definition = head.definition.clone();
            if let Some(existing) = head.index(&spec.name) {
                if existing.is_ready() || self.names.read().builds.contains(&existing.tree.id) {
                    return Err(index_exists(&head.name, &spec.name).into());
                }
                // Drop the unfinished index of the same name that an earlier engine left behind.
                edit.free_object(existing.tree.id)?;
                definition.indexes.retain(|def| def.id != existing.tree.id);
            }
            // As for tables, the id is unique because LSNs are never reused.
            let id = ObjectId(FIRST_USER_OBJECT + self.volume.spent().0);
            let def = Index::def_from_spec(head, spec, id, IndexState::Building)?;
            definition.indexes.push(edit.create_index_root(head, def)?);
            let changed = head.clone().defined(head.version, definition)?;
            // Register under the commit lock, so that the sweep never mistakes the build for an abandoned one.
            self.names.write().builds.insert(id);
            Ok((Some(changed), (id, edit.branch)))
        };
        let ((index, branch), table, commit) = self.redefine(table, now_us, begin)?;
        Ok(IndexBuild {
            table,
            index,
            branch,
            since: commit.map_or(Lsn::NONE, |commit| commit.lsn),
            keys: Vec::new(),
            from: Some(KeyBuf::new()),
            rows: 0,
            batch_entries: BATCH,
            results: CallResults::default(),
            result_stops: 0,
        })
    }

    /// Indexes a batch of rows. A duplicate in a unique index or an invalid key fails the build, and the caller must
    /// then drop the index.
    pub fn index_step(&self, build: &mut IndexBuild, now_us: i64) -> Attempt<BuildProgress> {
        while build.keys.is_empty() && build.from.is_some() {
            self.read_keys(build)?;
        }
        // If all rows change while their calls are computed, a smaller batch leaves them less time for that.
        let halvings = build.result_stops.saturating_sub(1).min(BATCH.ilog2());
        let batch = &build.keys[..build.keys.len().min(BATCH >> halvings)];
        let most = std::mem::replace(&mut build.batch_entries, BATCH);
        let add = |edit: &mut Edit<'_>, _: &_| {
            // Fail after a timeline switch, because the part already scanned may now have different rows.
            edit.check_branch(build.branch)?;
            let head = self.check_still_live(&build.table, edit.at)?;
            edit.calls = CallSource::Results(build.results.clone());
            edit.add_entries(&head, build.index_of(&head, edit.at)?, batch, most)
        };
        if !batch.is_empty() {
            let added = self.mutate_system(now_us, add, |_, _, _| {});
            build.result_stops += u32::from(matches!(added, Err(Stop::NeedResults(_))));
            let ((visited, postponed), _) = added?;
            build.result_stops = 0;
            build.rows += (visited - postponed.len()) as u64;
            build.keys.splice(..visited, postponed);
        }
        build.batch_entries = BATCH_ENTRIES_MAX.min(most + BATCH);
        Ok(BuildProgress {
            rows: build.rows,
            done: build.keys.is_empty() && build.from.is_none(),
        })
    }

    /// Reads the keys of the next leaf. Any LSN since the index was created will do.
    fn read_keys(&self, build: &mut IndexBuild) -> Attempt<()> {
        let Some(from) = &build.from else {
            return Ok(());
        };
        let at = self.published();
        if at < build.since {
            return Err(Stop::WaitLsn(build.since));
        }
        // Check the table before reading its tree, which a truncation up to `at` would have freed.
        self.check_still_live(&build.table, at)?;
        let view = self.view(at);
        let (page, fences) = descend_to(&view, &build.table, from)?;
        let leaf = LeafRef::new(&page)?;
        let ranks = leaf.lower_bound(from)..leaf.len();
        build.keys = ranks.map(|rank| leaf.key_at(rank)).collect();
        build.from = fences.upper;
        build.results = CallResults::default();
        Ok(())
    }

    /// Marks a complete index as readable from this commit on.
    pub fn finish_index(
        &self,
        build: &IndexBuild,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        let finish = |edit: &mut Edit<'_>, head: &Table, _: &mut Chains| {
            edit.check_branch(build.branch)?;
            let id = build.index_of(head, edit.at)?.tree.id;
            let mut definition = head.definition.clone();
            for def in &mut definition.indexes {
                if def.id == id {
                    def.state = IndexState::Ready(edit.at);
                }
            }
            Ok((Some(head.clone().defined(head.version, definition)?), ()))
        };
        let ((), table, commit) = self.redefine(&build.table, now_us, finish)?;
        self.names.write().builds.remove(&build.index);
        Ok((table, commit))
    }

    /// Aborts a build and drops its partial index.
    pub fn abandon_index(&self, build: &IndexBuild, now_us: i64) -> Attempt<Option<Commit>> {
        self.remove_index(&build.table, now_us, |index| index.tree.id == build.index)
    }

    /// Drops an index; `None` if there is none of this name.
    pub fn drop_index(&self, table: &Table, name: &str, now_us: i64) -> Attempt<Option<Commit>> {
        self.remove_index(table, now_us, |index| index.name() == name)
    }

    fn remove_index(
        &self,
        table: &Table,
        now_us: i64,
        is_target: impl Fn(&Index) -> bool,
    ) -> Attempt<Option<Commit>> {
        let remove = |edit: &mut Edit<'_>, head: &Table, _: &mut Chains| {
            let Some(index) = head.indexes.iter().find(|index| is_target(index)) else {
                return Ok((None, None));
            };
            let id = index.tree.id;
            let children = head
                .definition
                .referenced
                .iter()
                .map(|name| self.latest_table_locked(edit, name));
            head.check_unused(index.name(), &children.collect::<Attempt<Vec<_>>>()?)?;
            let mut definition = head.definition.clone();
            definition.indexes.retain(|def| def.id != id);
            edit.free_object(id)?;
            let changed = head.clone().defined(head.version, definition)?;
            Ok((Some(changed), Some(id)))
        };
        let (removed, _, commit) = self.redefine(table, now_us, remove)?;
        if let Some(id) = removed {
            self.names.write().builds.remove(&id);
        }
        Ok(commit)
    }

    /// Drops one unfinished index that an earlier engine left behind. Returns whether there was one.
    pub(crate) fn sweep_builds(&self, now_us: i64) -> Attempt<bool> {
        if self.names.read().builds_swept {
            return Ok(false);
        }
        for table in self.tables(self.published())? {
            let abandoned = |index: &Index| {
                !index.is_ready() && !self.names.read().builds.contains(&index.tree.id)
            };
            if table.indexes.iter().any(|index| abandoned(index)) {
                self.remove_index(&table, now_us, abandoned)?;
                return Ok(true);
            }
        }
        self.names.write().builds_swept = true;
        Ok(false)
    }
}

impl IndexBuild {
    /// The index under construction, in the latest definition `head`.
    fn index_of<'t>(&self, head: &'t Table, at: Lsn) -> Attempt<&'t Arc<Index>> {
        let found = head
            .indexes
            .iter()
            .find(|index| index.tree.id == self.index);
        found.ok_or_else(|| {
            let mut defs = self.table.definition.indexes.iter();
            let name = defs.find(|def| def.id == self.index);
            let name = name.map_or("", |def| &def.name);
            head.unknown_index(name, at, "was dropped during its build")
        })
    }
}

impl Edit<'_> {
    /// Adds the missing entries for the latest versions of the first rows with these keys. Returns the number of those
    /// rows, and the keys of the ones that are postponed because their SQL calls have no results.
    fn add_entries(
        &mut self,
        table: &Table,
        index: &Index,
        keys: &[KeyBuf],
        entries_max: usize,
    ) -> Attempt<(usize, Vec<KeyBuf>)> {
        let mut entries = Vec::with_capacity(keys.len());
        let (mut rows, mut postponed, misses) = (0, Vec::new(), Misses::default());
        while rows < keys.len() && entries.len() < entries_max {
            let found = self.find(table, &keys[rows])?;
            match misses.pass(self.entries_at(table, index, &found, true))? {
                Some(own) => entries.extend(own),
                None => postponed.push(keys[rows].clone()),
            }
            rows += 1;
        }
        if postponed.len() == rows {
            misses.check()?;
        }
        // Insert in index order, so that consecutive entries hit the same pages.
        entries.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        for entry in entries {
            self.check_unique(table, index, &entry, Lsn::MAX)?;
            self.add_entry(index, &entry)?;
            if let Some(key) = entry.claimant(index) {
                self.check_exclusion((table, index), key, Lsn::MAX)?;
            }
        }
        Ok((rows, postponed))
    }
}
