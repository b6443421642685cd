//! Recent changes of primary keys. They let a statement that has waited tell a moved row from a newly inserted one.

use std::collections::VecDeque;

use aurora_page::{KeyBuf, Lsn, ObjectId};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::locks::key_hash;
use crate::{Table, Txn};

/// The most moves that a transaction lists, and that the conflict index keeps.
const LISTED_MAX: usize = 1 << 16;

/// A row of `table` has got another key, or has gone to another partition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct KeyMove {
    table: ObjectId,
    /// The hash of the old key, and the new table and key. `None` stands for any number of unlisted moves.
    keys: Option<(u64, ObjectId, Vec<u8>)>,
}

impl Txn {
    /// Notes that a row which the transaction deletes lives on under another key, or in another partition.
    pub fn note_moved_row(&mut self, from: &Table, old_key: &[u8], to: &Table, new_key: &[u8]) {
        let unlisted = self.rekeyed.get(LISTED_MAX..);
        let keys = unlisted
            .is_none()
            .then(|| (key_hash(from.id, old_key), to.id, new_key.to_vec()));
        let moved = KeyMove {
            table: from.id,
            keys,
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
            self.listed.push_back((lsn, moved.clone()));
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
                let (old, table, key) = moved.keys.as_ref()?;
                // A row that was inserted under a key which another had left is not in the snapshot.
                let unmoved = Some(*old).filter(|old| !rows.places.contains_key(old));
                let Some(origin) = rows.origins.remove(old).or(unmoved) else {
                    continue;
                };
                rows.origins.insert(key_hash(*table, key), origin);
                rows.places
                    .insert(origin, (*table, KeyBuf::from_slice(key)));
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
    /// The latest table and key of each origin.
    places: FxHashMap<u64, (ObjectId, KeyBuf)>,
}

impl MovedRows {
    /// The table and the key to which the row with this key in the snapshot has moved last.
    pub fn place_of(&self, table: &Table, key: &[u8]) -> Option<&(ObjectId, KeyBuf)> {
        self.places.get(&key_hash(table.id, key))
    }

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
