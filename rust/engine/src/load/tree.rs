//! The trees that a load fills: the table's own, and those of its indexes.

use std::ops::Range;
use std::sync::Arc;

use aurora_page::{KeyBuf, Page, ValueRef, encode_row, read_row};
use aurora_proto::Volume;
use smallvec::SmallVec;

use super::build::{Builder, ReservedPageIds, copy_key};
use super::{Load, State, TAKE_EXTENTS_MAX};
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::constraints::{Check, Reference};
use crate::schema::index::{Entry, Index};
use crate::schema::table::Table;
use crate::storage::btree::Root;
use crate::storage::edit::Edit;
use crate::storage::extents::Run;

/// A tree under construction.
pub(super) struct Tree {
    pub table: Arc<Table>,
    pub runs: Vec<Run>,
    /// The pages of the allocated extents that are not used yet.
    pub free: ReservedPageIds,
    pub builder: Builder,
    pub last_key: Option<KeyBuf>,
    /// The future content of the root page. `None` until the tree is finished, or if it has no rows.
    pub root: Option<Root>,
}

impl Tree {
    pub fn new(
        table: &Arc<Table>,
        run: Run,
        pages: Range<u64>,
        page_bytes: usize,
    ) -> Attempt<Tree> {
        Ok(Tree {
            table: table.clone(),
            runs: vec![run],
            free: ReservedPageIds::from(pages),
            builder: Builder::new(table, page_bytes)?,
            last_key: None,
            root: None,
        })
    }

    /// Fails unless `key` is greater than the previous key, because pages are filled in key order.
    pub fn check_order(&self, key: &KeyBuf) -> Result<(), EngineError> {
        match &self.last_key {
            Some(last) if last < key => Ok(()),
            Some(last) if last == key => Err(EngineError::LoadRepeat {
                table: self.table.name.clone(),
                key: self.table.show_key(key),
            }),
            Some(last) => Err(EngineError::LoadOrder {
                table: self.table.name.clone(),
                last: self.table.show_key(last),
                got: self.table.show_key(key),
            }),
            None => Ok(()),
        }
    }

    /// Appends a row. The caller has reserved enough pages.
    pub fn push(&mut self, key: &KeyBuf, row: &[u8], done: &mut Vec<Page>) -> Attempt<()> {
        self.builder
            .push(&self.table, key, row, &mut self.free, done)?;
        self.set_last_key(key);
        Ok(())
    }

    /// Whether an encoded row can be stored without decoding: it needs no overflow pages, checks or auto-increment.
    pub fn accepts_without_decoding(&self, row: &[u8]) -> bool {
        self.builder.is_short(row) && self.table.checks.is_empty() && self.table.auto.is_none()
    }

    /// Whether an encoded row needs no overflow pages, passes the checks, and already has a value in the auto-increment
    /// column, if there is one. Updates `auto_value`, the highest such value seen so far.
    pub fn accepts_after_checks(
        &self,
        key: &[u8],
        row: &[u8],
        auto_value: &mut Option<i64>,
    ) -> bool {
        match self.table.auto_value_of(key, row) {
            None if self.table.auto.is_some() => return false,
            own => *auto_value = (*auto_value).max(own),
        }
        self.builder.is_short(row) && (self.table.checks.is_empty() || self.passes_checks(row))
    }

    fn passes_checks(&self, row: &[u8]) -> bool {
        let mut values: SmallVec<[ValueRef<'_>; 16]> = SmallVec::new();
        for value in read_row(&self.table.schema, row) {
            let Ok(value) = value else { return false };
            values.push(value);
        }
        let value = |column: usize| values[column];
        let passes = |check: &Check| {
            check.passes_fast_path(value)
                || matches!(check.condition.test(&value), Ok(Some(true) | None))
        };
        self.table.checks.iter().all(passes)
    }

    /// Records `key` as the last one. The next key must be greater.
    pub fn set_last_key(&mut self, key: &KeyBuf) {
        match &mut self.last_key {
            Some(last) => copy_key(last, key),
            none => *none = Some(key.clone()),
        }
    }

    /// Finishes the open page of each level, and keeps the top one as the root's content.
    pub fn finish(&mut self, done: &mut Vec<Page>) -> Attempt<()> {
        self.root = self.builder.finish(&self.table, &mut self.free, done)?;
        Ok(())
    }
}

/// The index entry of one loaded row.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadEntry {
    /// The index key. Entries must be pushed in the order of these keys.
    pub key: KeyBuf,
    /// The entry, encoded.
    pub row: Vec<u8>,
    /// The length of the key prefix that must be unique, if any.
    pub unique: Option<usize>,
}

impl LoadEntry {
    pub(crate) fn of(index: &Index, entry: Entry) -> LoadEntry {
        LoadEntry {
            row: encode_row(&index.tree.schema, &entry.values),
            key: entry.key,
            unique: entry.unique_prefix_len,
        }
    }
}

impl Load {
    /// The indexes that the load builds together with the table.
    pub fn indexes(&self) -> &[Arc<Index>] {
        &self.trees[0].table.indexes
    }

    /// The foreign keys of the table, each with the table that it refers to.
    pub fn references(&self) -> impl ExactSizeIterator<Item = (&Reference, &Arc<Table>)> {
        self.table().references.iter().zip(&self.parents)
    }

    /// The entries in one index of a row that has no overflow references.
    ///
    /// # Errors
    /// Fails if the values cannot be encoded as a key.
    pub fn entries(
        &self,
        index: usize,
        row: &[ValueRef<'_>],
    ) -> Result<impl Iterator<Item = LoadEntry> + use<'_>, EngineError> {
        let (table, index) = (self.table(), &self.indexes()[index]);
        let mut value = |column: u16| Ok(row[usize::from(column)].to_owned());
        let entries =
            index
                .entries(table, self.page_bytes, &mut value)
                .map_err(|stop| match stop {
                    Stop::Failed(error) => *error,
                    // Unreachable: without overflow references, no page is needed.
                    stop => EngineError::corrupt(
                        table.root,
                        self.seen,
                        "values of a row",
                        format!("{stop:?}"),
                    ),
                })?;
        Ok(entries
            .into_iter()
            .map(move |entry| LoadEntry::of(index, entry)))
    }

    /// The key of the parent that a row refers to; `None` where it refers to none.
    ///
    /// # Errors
    /// Fails if the values cannot be a key of the parent.
    pub fn parent_key(
        &self,
        reference: usize,
        row: &[ValueRef<'_>],
    ) -> Result<Option<KeyBuf>, EngineError> {
        let columns = self.table().references[reference].columns.iter();
        let mut values = columns.map(|column| row[usize::from(*column)].to_owned());
        let values: Vec<_> = values.by_ref().collect();
        let (table, parent) = (self.table(), &self.parents[reference]);
        let key = &table.references[reference];
        if !table.enforces_foreign_keys || !key.needs_parent(&values) {
            return Ok(None);
        }
        if values.contains(&aurora_page::Value::Null) {
            return Err(key.parent_missing(table, parent, &values));
        }
        parent.key(&values).map(Some)
    }

    /// Builds the error for two rows that have the same values in a unique index.
    pub fn duplicate_entry(&self, index: usize, key: &[u8]) -> EngineError {
        let index = &self.indexes()[index];
        let (shown, parts) = index.tree.key_values(key).map_or_else(
            |_| (index.tree.show_key(key), Box::default()),
            |values| {
                (
                    index.show_values(&values),
                    index.display_cells(self.table(), &values),
                )
            },
        );
        EngineError::DuplicateKey {
            table: self.table().name.clone(),
            index: Some(index.name().to_owned()),
            key: shown,
            parts,
            seen: aurora_page::Lsn::NONE,
        }
    }

    /// Builds the error for a row whose foreign key parent does not exist.
    pub fn parent_missing(&self, reference: usize, key: &[u8]) -> EngineError {
        let (table, parent) = (self.table(), &self.parents[reference]);
        table.parent_missing(
            &table.references[reference].def.name,
            parent,
            parent.show_key(key),
            &parent.key_values(key).unwrap_or_default(),
        )
    }
}

impl<V: Volume> Engine<V> {
    /// Adds an entry to an index. Keys ascend within each index.
    pub fn load_push_entry(
        &self,
        load: &mut Load,
        index: usize,
        key: &KeyBuf,
        entry: &[u8],
        now_us: i64,
    ) -> Attempt<()> {
        load.check(
            State::Building,
            "load_finish or load_link",
            "load_push_entry",
        )?;
        load.trees[index + 1].check_order(key)?;
        self.push_to_tree(load, index + 1, key, entry, now_us)
    }

    /// Appends a row to `load.trees[which]`. The caller has checked the key order.
    #[inline]
    pub(super) fn push_to_tree(
        &self,
        load: &mut Load,
        which: usize,
        key: &KeyBuf,
        row: &[u8],
        now_us: i64,
    ) -> Attempt<()> {
        let pages = load.trees[which].builder.pages_needed() as u64;
        self.load_reserve(load, which, pages, now_us)?;
        let mut pages = Vec::new();
        load.trees[which].push(key, row, &mut pages)?;
        load.parts.add(pages);
        Ok(())
    }

    /// Allocates extents until the tree has `pages` free pages.
    pub(super) fn load_reserve(
        &self,
        load: &mut Load,
        which: usize,
        pages: u64,
        now_us: i64,
    ) -> Attempt<()> {
        while load.trees[which].free.len() < pages {
            let tree = &load.trees[which];
            // Double the allocation each time, so that a small load wastes little space and a large one needs few MTRs.
            let taken: u64 = tree.runs.iter().map(|run| run.count).sum();
            let count = taken
                .clamp(1, TAKE_EXTENTS_MAX)
                .max(pages.div_ceil(self.geometry.extent_pages));
            let (object, id, branch) = (tree.table.id, load.id, load.branch);
            let last = tree.runs.last();
            let near = last.map(|run| run.first / self.geometry.extents());
            let table = load.table();
            let take = |edit: &mut Edit<'_>, _: &_| {
                edit.check_branch(branch)?;
                self.check_loadable(edit, id, table)?;
                let run = edit.take_extents(object, near, count, id)?;
                edit.list_run(object, run)?;
                Ok(run)
            };
            let (run, _) = self.mutate_system(now_us, take, |_, _, _| {})?;
            let pages = self.pages_of(run);
            let tree = &mut load.trees[which];
            tree.runs.push(run);
            tree.free.add(pages);
        }
        Ok(())
    }
}
