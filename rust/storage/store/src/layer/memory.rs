//! The memory layer: unflushed batches of records, which the nodes of a process share by reference.
//!
//! Ingesting a batch is a single push. Reads build the per-page index lazily under a separate lock, so that indexing
//! never delays a commit.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_redo::{PgBatch, Record};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::layer::iter::key_of;
use crate::types::CommitPoint;

#[derive(Debug, Default)]
pub(crate) struct MemLayer {
    batches: Mutex<Batches>,
    index: Mutex<Index>,
}

#[derive(Debug, Default)]
struct Batches {
    list: Vec<Arc<PgBatch>>,
    /// The last LSN of each batch, so that recent batches can be found without dereferencing every one.
    ends: Vec<Lsn>,
    bytes: u64,
}

#[derive(Debug, Default)]
struct Index {
    indexed_batches: Vec<Arc<PgBatch>>,
    by_page: FxHashMap<PageId, SmallVec<[(u32, u32); 3]>>,
}

impl MemLayer {
    pub(crate) fn push(&self, batch: Arc<PgBatch>) {
        let bytes = batch.weight() as u64;
        let mut batches = self.batches.lock();
        batches.bytes += bytes;
        batches.ends.push(batch.last_lsn());
        batches.list.push(batch);
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.batches.lock().bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.batches.lock().list.is_empty()
    }

    /// Whether both layers hold the same batches in the same order, compared by pointer.
    pub(crate) fn has_same_batches(&self, other: &MemLayer) -> bool {
        let ours = self.batches();
        let theirs = &other.batches.lock().list;
        let mut pairs = ours.iter().zip(theirs);
        ours.len() == theirs.len() && pairs.all(|(a, b)| Arc::ptr_eq(a, b))
    }

    fn batches(&self) -> Vec<Arc<PgBatch>> {
        self.batches.lock().list.clone()
    }

    /// Appends to `out` the page's records with an LSN in `(after, upto]`.
    pub(crate) fn records_of(&self, page: PageId, after: Lsn, upto: Lsn, out: &mut Vec<Record>) {
        let mut index = self.index.lock();
        let index = &mut *index;
        let new = {
            let batches = self.batches.lock();
            batches.list[index.indexed_batches.len()..].to_vec()
        };
        for batch in new {
            for (i, record) in batch.records.iter().enumerate() {
                index
                    .by_page
                    .entry(record.page)
                    .or_default()
                    .push((index.indexed_batches.len() as u32, i as u32));
            }
            index.indexed_batches.push(batch);
        }
        let positions = index.by_page.get(&page).into_iter().flatten();
        let records = positions
            .map(|(batch, i)| &index.indexed_batches[*batch as usize].records[*i as usize]);
        out.extend(records.filter(|r| r.lsn > after && r.lsn <= upto).cloned());
    }

    /// Returns the records that `keep` accepts, sorted by (page, LSN, origin) and without duplicates.
    pub(crate) fn sorted(&self, keep: impl Fn(&Record) -> bool) -> Vec<Record> {
        let batches = self.batches();
        let mut records: Vec<&Record> = batches
            .iter()
            .flat_map(|b| b.records.iter())
            .filter(|r| keep(r))
            .collect();
        records.sort_by_key(|r| key_of(r));
        records.dedup_by_key(|r| key_of(r));
        records.into_iter().cloned().collect()
    }

    /// Calls `each` for every record, in no order.
    pub(crate) fn for_each(&self, mut each: impl FnMut(&Record)) {
        self.batches()
            .iter()
            .flat_map(|b| b.records.iter())
            .for_each(&mut each);
    }

    /// Calls `each` for every record above an LSN, in no order. Batches that end at or below it are passed over.
    pub(crate) fn for_each_above(&self, after: Lsn, mut each: impl FnMut(&Record)) {
        // Clone only the newer batches, because concurrent commits wait for this lock.
        let newer: Vec<Arc<PgBatch>> = {
            let batches = self.batches.lock();
            let with_last_lsns = batches.list.iter().zip(&batches.ends);
            let newer = with_last_lsns.filter(|(_, end)| **end > after);
            newer.map(|(batch, _)| batch.clone()).collect()
        };
        newer
            .iter()
            .flat_map(|batch| batch.records.iter())
            .filter(|record| record.lsn > after)
            .for_each(&mut each);
    }

    /// The newest commit that `wanted` accepts. Batches arrive almost in LSN order, so a backward search can skip most
    /// of them after the first match.
    pub(crate) fn newest_commit(
        &self,
        wanted: impl Fn(&CommitPoint) -> bool,
    ) -> Option<CommitPoint> {
        let mut newest: Option<CommitPoint> = None;
        for batch in self.batches().iter().rev() {
            if newest.is_none_or(|newest| batch.last_lsn() >= newest.lsn) {
                let commits = batch.records.iter().rev().filter_map(commit_of);
                // Search the whole batch: among commits with the same LSN, the highest origin wins.
                newest = newest_of(
                    newest,
                    commits.filter(&wanted).max_by_key(|c| (c.lsn, c.origin)),
                );
            }
        }
        newest
    }

    /// The oldest commit that `wanted` accepts.
    pub(crate) fn oldest_commit(
        &self,
        wanted: impl Fn(&CommitPoint) -> bool,
    ) -> Option<CommitPoint> {
        let mut oldest: Option<CommitPoint> = None;
        for batch in self.batches().iter() {
            let first = batch.records.first().map_or(Lsn::MAX, |record| record.lsn);
            if oldest.is_none_or(|oldest| first < oldest.lsn) {
                let mut commits = batch.records.iter().filter_map(commit_of);
                let found = commits.find(&wanted);
                oldest = oldest.into_iter().chain(found).min_by_key(|c| c.lsn);
            }
        }
        oldest
    }
}

pub(crate) fn commit_of(record: &Record) -> Option<CommitPoint> {
    record.cpl.map(|time_us| CommitPoint {
        lsn: record.lsn,
        origin: record.origin,
        time_us,
    })
}

pub(crate) fn newest_of(a: Option<CommitPoint>, b: Option<CommitPoint>) -> Option<CommitPoint> {
    a.into_iter().chain(b).max_by_key(|c| (c.lsn, c.origin))
}
