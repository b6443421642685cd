//! The keys that a commit changes, for the conflict indexes of the writer and its followers.

use std::sync::Arc;

use aurora_page::{ObjectId, wire};
use aurora_redo::RowsRef;
use serde::{Deserialize, Serialize};

use crate::locks::key_hash;
use crate::txn::conflicts::KeyMove;

/// The initial capacity of the key buffer, enough for a typical small commit.
const FIRST_BYTES: usize = 128;

/// Consecutive keys that belong to one tree.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Run {
    tree: ObjectId,
    kind: KeyKind,
    count: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
enum KeyKind {
    Entry,
    WrittenRow,
    DeletedRow,
}

impl Run {
    fn has_rows(&self) -> bool {
        self.kind != KeyKind::Entry
    }
}

/// The keys that one commit changes. They share one buffer, so sending or dropping a million of them is cheap.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ChangedKeys {
    /// The keys, each prefixed with its length.
    #[serde(with = "wire::bytes")]
    bytes: Vec<u8>,
    runs: Vec<Run>,
    /// The trees in which the commit changes too many keys to list.
    unlisted: Vec<ObjectId>,
    /// Those of them that are tables from which it deletes rows.
    pub unlisted_deletions: Vec<ObjectId>,
    /// The changes of primary keys.
    pub rekeyed: Vec<KeyMove>,
    /// The sorted hashes of the row keys. Built only for a large commit, by [`ChangedKeys::index_if_many`].
    #[serde(skip)]
    index: Option<Arc<[u64]>>,
}

impl ChangedKeys {
    pub fn push_row(&mut self, table: ObjectId, key: &[u8]) {
        self.push(table, KeyKind::WrittenRow, key);
    }

    pub fn push_deleted_row(&mut self, table: ObjectId, key: &[u8]) {
        self.push(table, KeyKind::DeletedRow, key);
    }

    pub fn push_entry(&mut self, index: ObjectId, key: &[u8]) {
        self.push(index, KeyKind::Entry, key);
    }

    /// Records that the commit changes keys of a table or an index that it does not list.
    pub fn push_unlisted(&mut self, tree: ObjectId) {
        self.unlisted.push(tree);
    }

    pub fn unlisted(&self) -> &[ObjectId] {
        &self.unlisted
    }

    fn push(&mut self, tree: ObjectId, kind: KeyKind, key: &[u8]) {
        if self.bytes.is_empty() {
            self.bytes.reserve(FIRST_BYTES);
        }
        RowsRef::push(&mut self.bytes, key);
        match self.runs.last_mut() {
            Some(run) if (run.tree, run.kind) == (tree, kind) => run.count += 1,
            _ => self.runs.push(Run {
                tree,
                kind,
                count: 1,
            }),
        }
    }

    /// The number of rows and index entries.
    pub fn count(&self) -> u64 {
        self.runs.iter().map(|run| u64::from(run.count)).sum()
    }

    pub fn bytes(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// The ids of the changed tables and indexes, possibly with repeats.
    pub fn trees(&self) -> impl Iterator<Item = ObjectId> {
        self.runs
            .iter()
            .map(|run| run.tree)
            .chain(self.unlisted.iter().copied())
    }

    fn with_runs(&self) -> impl Iterator<Item = (&Run, &[u8])> {
        let runs = (self.runs.iter()).flat_map(|run| std::iter::repeat_n(run, run.count as usize));
        runs.zip(RowsRef::parse(&self.bytes).unwrap_or_default().iter())
    }

    /// The keys of rows and of index entries, each with its tree.
    pub fn all(&self) -> impl Iterator<Item = (ObjectId, &[u8])> {
        self.with_runs().map(|(run, key)| (run.tree, key))
    }

    /// The keys of rows, each with its table.
    pub fn rows(&self) -> impl Iterator<Item = (ObjectId, &[u8])> {
        (self.with_runs()).filter_map(|(run, key)| run.has_rows().then_some((run.tree, key)))
    }

    /// The number of deleted rows.
    pub fn deleted_count(&self) -> usize {
        let runs = self
            .runs
            .iter()
            .filter(|run| run.kind == KeyKind::DeletedRow);
        runs.map(|run| run.count as usize).sum()
    }

    /// The tables of the deleted rows, possibly with repeats.
    pub fn deleted_from(&self) -> impl Iterator<Item = ObjectId> {
        let runs = self.runs.iter();
        runs.filter_map(|run| (run.kind == KeyKind::DeletedRow).then_some(run.tree))
    }

    /// The keys of deleted rows, each with its table.
    pub fn deleted_rows(&self) -> impl Iterator<Item = (ObjectId, &[u8])> {
        let deleted = self
            .with_runs()
            .filter(|(run, _)| run.kind == KeyKind::DeletedRow);
        deleted.map(|(run, key)| (run.tree, key))
    }

    /// The hashes of the row keys. Index entries need none, because an index is only read by range.
    pub fn row_hashes(&self) -> impl Iterator<Item = u64> {
        self.rows().map(|(table, key)| key_hash(table, key))
    }

    /// Builds the sorted list of row key hashes, if there are at least `rows_min` rows. Call it after the last key, and
    /// before taking the commit lock.
    pub fn index_if_many(&mut self, rows_min: u64) {
        let rows = self.runs.iter().filter(|run| run.has_rows());
        if self.index.is_none() && rows.map(|run| u64::from(run.count)).sum::<u64>() >= rows_min {
            let mut hashes: Vec<_> = self.row_hashes().collect();
            hashes.sort_unstable();
            self.index = Some(hashes.into());
        }
    }

    pub fn index(&self) -> Option<&Arc<[u64]>> {
        self.index.as_ref()
    }
}
