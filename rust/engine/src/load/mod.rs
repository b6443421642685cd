//! Bulk load: pages are built outside the redo log, sealed (compressed) into blob files, and linked into the table by
//! one MTR.
//!
//! ```text
//!   begin_load   allocates extents in state loading, which readers do not see
//!   load_push    rows in key order fill leaves, and leaves fill inner pages (repeated)
//!   take_part    returns finished pages of one segment; the driver seals them into a blob on every copy
//!   load_stored  once a write quorum has the blob, logs a reference record for each of its pages
//!   load_finish  finishes the last pages; take_part and load_stored follow until none are left
//!   load_link    once all references are durable, one MTR links the extents and fills the root
//! ```
//! Indexes are loaded with their table. The driver sorts the entries and passes them to `load_push_entry`, and the same
//! MTR links all trees. Check constraints are evaluated row by row. The driver looks up foreign key parents at the
//! load's snapshot, and `load_link` verifies that none was deleted since (`parents`).
//!
//! An interrupted load leaves extents in state loading, which `sweep` frees. For a non-empty table, see `merge`.

mod build;
mod link;
mod logging;
mod merge;
mod parents;
mod repack;
mod tree;

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, PageError, Value, decode_row, encode_row, inject_bug};
use aurora_proto::Volume;
use aurora_redo::{BlobId, Op};
use merge::MergeState;
use parents::Parents;
use tree::Tree;

use crate::changes::append::rejection_error;
use crate::changes::spool::Spool;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::naming::is_replicated;
use crate::schema::constraints::Reference;
use crate::schema::table::{Table, same_definition};
use crate::storage::btree::{Pages, is_empty_leaf};
use crate::storage::edit::Edit;
use crate::storage::extents::Run;
use crate::storage::overflow::{spill, var_bytes};
use crate::storage::parts::{LoadPart, Parts};
use crate::txn::Commit;

pub use repack::Repack;
pub use tree::LoadEntry;

/// The most extents taken by one MTR.
const TAKE_EXTENTS_MAX: u64 = 64;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Building,
    /// The load is known to fail. Rows are still validated, but no pages are built.
    Checking,
    Finished,
    Ended,
}

/// A bulk load in progress.
pub struct Load {
    /// The load's id, with which its extents are tagged until they are linked.
    id: u32,
    /// The table's own tree, then those of its indexes.
    trees: Vec<Tree>,
    /// The table of each foreign key's parent.
    parents: Vec<Arc<Table>>,
    /// The parent rows that the loaded rows reference.
    referred: Parents,
    /// Finished pages.
    parts: Parts,
    /// The LSN of the last reference record. It must be durable before the pages can be linked.
    referenced: Lsn,
    rows: u64,
    /// The greatest auto-increment value seen by [`Load::push_within_leaf`]. The table's counter must still advance
    /// past it.
    auto_value: Option<i64>,
    /// The [`Engine::branch`] when the load began, to detect a timeline switch.
    branch: u64,
    state: State,
    /// The load's snapshot. Concurrent changes after it are tracked.
    seen: Lsn,
    /// Set for a load into a non-empty table.
    merge: Option<MergeState>,
    /// Writes the loaded rows to the change log, if that is enabled.
    spool: Option<Spool>,
    page_bytes: usize,
}

impl Load {
    /// The table that is loaded, as it was defined when the load began.
    pub fn table(&self) -> &Arc<Table> {
        &self.trees[0].table
    }

    /// The snapshot at which foreign key parents must be looked up.
    pub fn seen(&self) -> Lsn {
        self.seen
    }

    /// The fast path: adds an encoded row if it is in order and fits the open leaf unchanged. This needs no engine and
    /// finishes no page. Otherwise returns false, and the caller uses [`Engine::load_push_encoded`].
    #[must_use]
    pub fn push_within_leaf(&mut self, key: &KeyBuf, row: &[u8]) -> bool {
        let (tree, mut auto_value) = (&mut self.trees[0], self.auto_value);
        let is_pushed = self.state == State::Building
            && (tree.accepts_without_decoding(row)
                || tree.accepts_after_checks(key, row, &mut auto_value))
            && tree.last_key.as_ref().is_some_and(|last| last < key)
            && tree.builder.push_within_leaf(&tree.table, key, row);
        if is_pushed {
            tree.set_last_key(key);
            self.rows += 1;
            self.auto_value = auto_value;
        }
        is_pushed
    }

    /// Returns the blobs that storage nodes may hold but no redo record references. The sweep does not free these after
    /// an abort.
    pub fn unused_blobs(&self) -> Vec<BlobId> {
        self.parts.unused()
    }

    /// The number of finished pages that are not in a blob yet.
    pub fn held_pages(&self) -> usize {
        self.parts.held_pages()
    }

    /// The next part to store, if one is full or too many pages are buffered. After [`Engine::load_finish`], also
    /// returns partial ones. A blob's parts must be stored in this order.
    pub fn take_part(&mut self) -> Option<LoadPart> {
        match self.state {
            State::Checking => None,
            state => self.parts.take(state != State::Building),
        }
    }

    /// Stops building pages, but keeps validating pushed rows. The load can no longer be finished.
    pub fn validate_only(&mut self) {
        if self.state == State::Building {
            self.state = State::Checking;
        }
    }

    fn check_takes_rows(&self, got: &'static str) -> Result<(), EngineError> {
        match self.state {
            State::Checking => Ok(()),
            _ => self.check(State::Building, "load_finish or load_link", got),
        }
    }

    fn check(
        &self,
        required: State,
        expected: &'static str,
        got: &'static str,
    ) -> Result<(), EngineError> {
        if self.state == required {
            return Ok(());
        }
        Err(self.out_of_order(expected, got))
    }

    fn out_of_order(&self, expected: &'static str, got: &'static str) -> EngineError {
        let table = self.table().name.clone();
        EngineError::LoadStep {
            table,
            expected,
            got,
        }
    }

    /// A placeholder commit for a step that wrote nothing.
    fn unchanged(&self, now_us: i64) -> Commit {
        Commit {
            lsn: self.referenced,
            time_us: now_us,
            after: self.referenced,
        }
    }
}

/// Fails if the table's indexes or constraints have changed since the load began, because the load relied on them.
fn check_same_constraints(head: &Table, table: &Table) -> Result<(), EngineError> {
    let trees = |table: &Table| table.objects().collect::<Vec<_>>();
    let (now, then) = (&head.definition, &table.definition);
    if trees(head) == trees(table) && now.checks == then.checks && now.references == then.references
    {
        return Ok(());
    }
    Err(table.load_conflict())
}

impl<V: Volume> Engine<V> {
    /// Whether a bulk load or a spilled commit is running, so that stored blobs may still be waiting for their
    /// reference records.
    pub fn is_loading(&self) -> bool {
        self.has_spilled_commit() || !self.names.read().loads.is_empty()
    }

    /// Whether the rows must be written by an ordinary transaction, because a bulk load cannot check foreign keys that
    /// reference a unique index. This applies if the table has such a key, or if one references the table and
    /// `may_replace` allows replacing existing rows.
    pub fn loads_by_transaction(&self, head: &Table, may_replace: bool) -> Attempt<bool> {
        let is_to_index = |of: &Reference| of.def.parent_index.is_some();
        let children = head.definition.referenced.iter().filter(|_| may_replace);
        for name in children {
            let child = match self.latest_table_named(name) {
                // The child was dropped after `head` was read, and its foreign keys with it.
                Err(Stop::Failed(error)) if matches!(*error, EngineError::UnknownTable { .. }) => {
                    continue;
                }
                child => child?,
            };
            if child
                .references
                .iter()
                .any(|of| of.def.parent == head.name && is_to_index(of))
            {
                return Ok(true);
            }
        }
        Ok(head.references.iter().any(is_to_index))
    }

    /// Begins a load into a table without rows.
    pub fn begin_load(&self, table: &Arc<Table>, now_us: i64) -> Attempt<Load> {
        self.start_load(table, false, now_us)
    }

    /// Begins a load into a table that may have rows. The caller must merge in the rows at [`Load::base`].
    pub fn begin_merging_load(&self, table: &Arc<Table>, now_us: i64) -> Attempt<Load> {
        self.start_load(table, true, now_us)
    }

    fn start_load(&self, table: &Arc<Table>, merge: bool, now_us: i64) -> Attempt<Load> {
        self.latest_definition(table)?;
        let take = |edit: &mut Edit<'_>, _: &_| {
            let head = self.check_still_live(table, edit.at)?;
            same_definition(&head, table)?;
            // A load checks no claims. The rows of a scratch table are validated when it is adopted.
            if let Some(index) = head.exclusions().next()
                && is_replicated(&table.name)
            {
                let got = "one that was added since the table was opened; open it again".to_owned();
                return Err(crate::schema::index::spec_error(
                    &head,
                    index.name(),
                    "no exclusion constraint",
                    got,
                )
                .into());
            }
            if let Some(reason) = &edit.effects.policy.read_only
                && is_replicated(&table.name)
            {
                return Err(rejection_error(reason).into());
            }
            if head
                .references
                .iter()
                .any(|of| of.def.parent_index.is_some())
            {
                return Err(table.load_conflict().into());
            }
            if !merge && !is_empty_leaf(&*edit.page(table.root)?) {
                return Err(EngineError::TableNotEmpty {
                    table: table.name.clone(),
                }
                .into());
            }
            let serial = self.volume.spent().next().0;
            let id = (serial as u32).max(1);
            let indexes = head.indexes.iter().map(|index| index.tree.clone());
            let tables: Vec<Arc<Table>> = std::iter::once(head.clone()).chain(indexes).collect();
            let mut trees = Vec::with_capacity(tables.len());
            for table in tables {
                let run = edit.take_extents(table.id, None, 1, id)?;
                edit.list_run(table.id, run)?;
                trees.push((table, run));
            }
            let parents = head.references.iter().map(|of| match &of.def.parent {
                own if *own == head.name => Ok(head.clone()),
                name => self.latest_table_locked(edit, name),
            });
            let parents = parents.collect::<Attempt<Vec<_>>>()?;
            Ok((serial, id, trees, parents, edit.branch))
        };
        // Register under the commit lock, so that the sweep knows the load before it can see its extents.
        let note = |_: &mut _, _, taken: &(_, u32, _, _, _)| {
            self.names.write().loads.insert(taken.1);
        };
        let (taken, _) = self.mutate_system(now_us, take, note)?;
        let (serial, id, trees, parents, branch) = taken;
        let mut committing = self.committing.lock();
        // The commit lock is held, so the tracking of changed keys, which starts below, misses no commit after this
        // LSN.
        let seen = self.published();
        let merge = merge.then(|| {
            committing.conflicts.watch_for_load(table.id, u64::from(id));
            MergeState::new(seen)
        });
        parents::watch(&mut committing.conflicts, table, &parents, id);
        drop(committing);
        let page_bytes = self.geometry.page_bytes;
        let trees = trees
            .into_iter()
            .map(|(table, run)| Tree::new(&table, run, self.pages_of(run), page_bytes));
        Ok(Load {
            id,
            trees: trees.collect::<Attempt<_>>()?,
            parents,
            referred: Parents::default(),
            parts: Parts::new(serial, self.geometry),
            referenced: Lsn::NONE,
            rows: 0,
            auto_value: None,
            branch,
            state: State::Building,
            seen,
            merge,
            spool: None,
            page_bytes,
        })
    }

    /// Checks that the load is still registered and that its table exists unchanged. Called under the commit lock.
    fn check_loadable(&self, edit: &Edit<'_>, load: u32, table: &Table) -> Attempt<Arc<Table>> {
        // The extents of an unregistered load may have been freed and reused.
        let is_running = self.names.read().loads.contains(&load);
        inject_bug!(LoadsForgotten => let is_running = true);
        if !is_running {
            return Err(table.load_conflict().into());
        }
        let head = self.check_still_live(table, edit.at)?;
        same_definition(&head, table)?;
        check_same_constraints(&head, table)?;
        Ok(head)
    }

    fn pages_of(&self, run: Run) -> std::ops::Range<u64> {
        self.geometry.page_range(run.first).start
            ..self.geometry.page_range(run.first + run.count - 1).end
    }

    fn advance_counter_past_load(&self, load: &mut Load, now_us: i64) -> Attempt<()> {
        if let Some(auto_value) = load.auto_value {
            self.advance_counter_past(load.table().id, auto_value, now_us)?;
            load.auto_value = None;
        }
        Ok(())
    }

    /// Adds a row. Rows must arrive in ascending key order.
    pub fn load_push(&self, load: &mut Load, row: &[Value], now_us: i64) -> Attempt<()> {
        load.check_takes_rows("load_push")?;
        let table = load.table().clone();

        table
            .schema
            .check_row(row)
            .map_err(|source| table.value_error(source))?;
        if !table.checks.is_empty() {
            table.test_checks(row)?;
        }
        let key = table.key_of(row)?;
        load.trees[0].check_order(&key)?;
        let columns = spill(&table, &key, row, self.geometry.page_bytes)?;
        if load.state == State::Checking {
            load.trees[0].set_last_key(&key);
            return Ok(());
        }
        if table.auto.is_some() {
            self.advance_counter_past_load(load, now_us)?;
            // Advances the auto-increment counter past the row's value.
            self.assign_auto_increment(&table, &mut row.to_vec(), now_us)?;
        }
        let chunk = aurora_page::chunk_capacity(self.geometry.page_bytes);
        let bytes =
            |column: &u16| var_bytes(row[usize::from(*column)].as_ref()).unwrap_or_default();
        let overflow: usize = columns
            .iter()
            .map(|column| bytes(column).len().div_ceil(chunk))
            .sum();
        let pages = overflow + load.trees[0].builder.pages_needed();
        self.load_reserve(load, 0, pages as u64, now_us)?;
        // The code below never asks for a retry, so it may change the load's state.
        let mut pages = Vec::new();
        let encoded = if columns.is_empty() {
            encode_row(&table.schema, row)
        } else {
            let mut row = row.to_vec();
            for column in &columns {
                let reference = build::chain(
                    &table,
                    bytes(column),
                    self.geometry.page_bytes,
                    &mut load.trees[0].free,
                    &mut pages,
                )?;
                row[usize::from(*column)] = Value::Overflow(reference);
            }
            encode_row(&table.schema, &row)
        };
        load.trees[0].push(&key, &encoded, &mut pages)?;
        load.parts.add(pages);
        load.rows += 1;
        Ok(())
    }

    /// Adds a row that is encoded already, with its key: as [`Engine::load_push`], for rows that the caller has encoded
    /// from Arrow batches.
    pub fn load_push_encoded(
        &self,
        load: &mut Load,
        key: &KeyBuf,
        row: &[u8],
        now_us: i64,
    ) -> Attempt<()> {
        load.check_takes_rows("load_push_encoded")?;
        let table = load.table();
        if !load.trees[0].accepts_without_decoding(row) {
            let named = PageError::row(table.root);
            let values = decode_row(&table.schema, row).map_err(named)?;
            return self.load_push(load, &values, now_us);
        }
        load.trees[0].check_order(key)?;
        if load.state == State::Checking {
            load.trees[0].set_last_key(key);
            return Ok(());
        }
        self.push_to_tree(load, 0, key, row, now_us)?;
        load.rows += 1;
        Ok(())
    }

    /// Logs a reference record for each page of a blob that a write quorum has stored. A retry resumes where it left
    /// off.
    pub fn load_stored(&self, load: &mut Load, blob: BlobId, now_us: i64) -> Attempt<Commit> {
        loop {
            let (commit, is_fully_referenced) = self.log_reference_batch(load, blob, now_us)?;
            if is_fully_referenced {
                return Ok(commit);
            }
        }
    }

    /// Logs references to a batch of a blob's pages in one MTR. Also returns whether the blob is now fully referenced.
    fn log_reference_batch(
        &self,
        load: &mut Load,
        blob: BlobId,
        now_us: i64,
    ) -> Attempt<(Commit, bool)> {
        let Some(pages) = load.parts.unreferenced_pages(blob) else {
            let expected = "a blob that was taken and is not stored yet";
            return Err(load
                .out_of_order(expected, "a stored or unknown blob")
                .into());
        };
        // A page may have been freed just before the load reused it. Its cached version can be dropped only once
        // durable.
        if let Some(lsn) = pages
            .iter()
            .filter_map(|(page, ..)| self.pool.newest_above(*page, self.volume.vdl()))
            .max()
        {
            return Err(Stop::WaitLsn(lsn));
        }
        let (table, branch, id) = (load.table(), load.branch, load.id);
        let refer = |edit: &mut Edit<'_>, _: &_| {
            edit.check_branch(branch)?;
            // Recheck the definition, because the extents of an index that was dropped meanwhile have been freed.
            self.check_loadable(edit, id, table)?;
            for (page, object, index) in pages {
                edit.mark_used(*page)?;
                edit.work.reference(
                    *page,
                    &Op::Reference {
                        object: *object,
                        blob,
                        index: *index,
                    },
                );
            }
            Ok(())
        };
        let (_, commit) = self.mutate_system(now_us, refer, |_, _, _| {})?;
        let referred = pages.len();
        let is_fully_referenced = load.parts.mark_referenced(blob, referred);
        let commit = commit.unwrap_or(load.unchanged(now_us));
        load.referenced = load.referenced.max(commit.lsn);
        Ok((commit, is_fully_referenced))
    }

    /// Ends the input. The caller must then store the remaining parts from [`Load::take_part`].
    pub fn load_finish(&self, load: &mut Load, now_us: i64) -> Attempt<()> {
        load.check(State::Building, "load_link", "load_finish")?;
        self.advance_counter_past_load(load, now_us)?;
        for which in 0..load.trees.len() {
            let pages = load.trees[which].builder.pages_needed() as u64;
            self.load_reserve(load, which, pages, now_us)?;
        }
        // The code below never asks for a retry, so it may change the load's state.
        let mut pages = Vec::new();
        for tree in &mut load.trees {
            tree.finish(&mut pages)?;
        }
        load.parts.add(pages);
        load.state = State::Finished;
        Ok(())
    }
}
