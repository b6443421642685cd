//! Recent changes of primary keys. They let a statement that has waited tell a moved row from a newly inserted one.

use std::collections::VecDeque;

use aurora_page::{Lsn, ObjectId};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::locks::key_hash;
use crate::{Table, Txn};

/// The most moves that a transaction lists, and that the conflict index keeps.
const LISTED_MAX: usize = 1 << 16;

/// A row of `table` has got another key, or has gone to another partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct KeyMove {
    table: ObjectId,
    /// The hashes of the old and the new key. `None` stands for any number of unlisted moves.
    hashes: Option<(u64, u64)>,
}

impl Txn {
    /// Notes that a row which the transaction deletes lives on under another key, or in another partition.
    pub fn note_moved_row(&mut self, from: &Table, old_key: &[u8], to: &Table, new_key: &[u8]) {
        let unlisted = self.rekeyed.get(LISTED_MAX..);
        let hashes = unlisted
            .is_none()
            .then(|| (key_hash(from.id, old_key), key_hash(to.id, new_key)));
        let moved = KeyMove {
            table: from.id,
            hashes,
        };
        if !unlisted.is_some_and(|unlisted| unlisted.contains(&moved)) {
            self.rekeyed.push(moved);
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct RecentMoves {
    /// In the order in which they were made.
    listed: VecDeque<(Lsn, KeyMove)>,
    /// The LSN of each table's latest move that has left `listed`.
    evicted: FxHashMap<ObjectId, Lsn>,
}

impl RecentMoves {
    pub fn note(&mut self, moves: &[KeyMove], lsn: Lsn) {
        for moved in moves {
            if self.listed.len() == LISTED_MAX
                && let Some((at, oldest)) = self.listed.pop_front()
            {
                self.evicted.insert(oldest.table, at);
            }
            self.listed.push_back((lsn, *moved));
        }
    }

    /// `None` if some moves after `snapshot` are unknown.
    pub fn since(&self, tables: &[ObjectId], snapshot: Lsn) -> Option<MovedRows> {
        if tables
            .iter()
            .any(|table| self.evicted.get(table).is_some_and(|lsn| *lsn > snapshot))
        {
            return None;
        }
        let first = self.listed.partition_point(|(lsn, _)| *lsn <= snapshot);
        let mut rows = MovedRows::default();
        for (_, moved) in self.listed.range(first..) {
            if tables.contains(&moved.table) {
                let (old, new) = moved.hashes?;
                let origin = rows.origins.get(&old).copied().unwrap_or(old);
                rows.origins.insert(new, origin);
                rows.is_followed.insert(origin, false);
            }
        }
        Some(rows)
    }
}

/// The rows whose keys have changed since a snapshot.
#[derive(Default)]
pub struct MovedRows {
    /// Maps the hash of a new key to the hash of the row's key in the snapshot, which is its origin.
    origins: FxHashMap<u64, u64>,
    /// Has an entry for each origin.
    is_followed: FxHashMap<u64, bool>,
}

impl MovedRows {
    /// Follows the row that has this key in the snapshot. Returns whether it has moved.
    pub fn follow(&mut self, table: &Table, key: &[u8]) -> bool {
        let entry = self.is_followed.get_mut(&key_hash(table.id, key));
        entry.map(|is_followed| *is_followed = true).is_some()
    }

    /// Whether a followed row has moved to this key.
    pub fn leads_to(&self, table: &Table, key: &[u8]) -> bool {
        let origin = self.origins.get(&key_hash(table.id, key));
        origin.is_some_and(|origin| self.is_followed[origin])
    }
}
