//! Recent changes of primary keys, and their reuse. They let a statement that has waited tell a moved row from a newly inserted one.

use std::collections::VecDeque;

use aurora_page::{KeyBuf, Lsn, ObjectId};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::locks::key_hash;
use crate::txn::changed_keys::ChangedKeys;
use crate::{Table, Txn};

/// The most moves that a transaction lists, and the most moves and deletions that the conflict index keeps.
const LISTED_MAX: usize = 1 << 16;

/// A row of `table` has left its key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct KeyMove {
    table: ObjectId,
    kind: MoveKind,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
enum MoveKind {
    /// The row with this hash of its key has gone to this table and key.
    Moved(u64, ObjectId, Vec<u8>),
    /// The row with this hash of its key was deleted, and a new row has that key.
    Replaced(u64),
    /// Stands for any number of moves.
    Unlisted,
}

impl Txn {
    /// Notes that a row which the transaction deletes lives on under another key, or in another partition.
    pub fn note_moved_row(&mut self, from: &Table, old_key: &[u8], to: &Table, new_key: &[u8]) {
        self.note_move(from, || {
            MoveKind::Moved(key_hash(from.id, old_key), to.id, new_key.to_vec())
        });
    }

    fn note_move(&mut self, from: &Table, kind: impl FnOnce() -> MoveKind) {
        let unlisted = self.rekeyed.get(LISTED_MAX..);
        let moved = KeyMove {
            table: from.id,
            kind: match unlisted {
                None => kind(),
                Some(_) => MoveKind::Unlisted,
            },
        };
        if !unlisted.is_some_and(|unlisted| unlisted.contains(&moved)) {
            self.rekeyed.push(moved);
        }
    }

    /// Notes that the transaction has inserted a row under the key of a stored row that it had deleted.
    pub(crate) fn note_replaced_row(&mut self, table: &Table, key: &[u8]) {
        let has_moved_here = matches!(
            self.rekeyed.last().map(|last| &last.kind),
            Some(MoveKind::Moved(_, to, new_key)) if *to == table.id && new_key == key
        );
        if !has_moved_here {
            self.note_move(table, || MoveKind::Replaced(key_hash(table.id, key)));
        }
    }

    /// Marks the present among the transaction's own changes of keys.
    pub fn move_count(&self) -> usize {
        self.rekeyed.len().min(LISTED_MAX)
    }

    /// What the transaction has done since a [`Txn::move_count`] to the row that had `key` then. `None` if it no longer
    /// lists its moves.
    pub fn own_place_of(&self, table: &Table, key: &[u8], since: usize) -> Option<RowPlace> {
        let (mut place, mut hash) = ((table.id, key), key_hash(table.id, key));
        for moved in self.rekeyed.iter().skip(since) {
            match &moved.kind {
                MoveKind::Moved(old, to, new_key) if *old == hash => {
                    (place, hash) = ((*to, &new_key[..]), key_hash(*to, new_key));
                }
                MoveKind::Moved(_, to, new_key) if (*to, &new_key[..]) == place => {
                    return Some(RowPlace::Gone);
                }
                MoveKind::Replaced(old) if *old == hash => return Some(RowPlace::Gone),
                MoveKind::Unlisted if moved.table == place.0 => return None,
                _ => {}
            }
        }
        Some(RowPlace::At(place.0, KeyBuf::from_slice(place.1)))
    }
}

#[derive(Debug, Default)]
pub(super) struct RecentMoves {
    /// In the order in which they were made.
    listed: VecDeque<(Lsn, KeyMove)>,
    /// The LSN of each table's latest move that has left `listed`.
    evicted: FxHashMap<ObjectId, Lsn>,
    /// The hashes of the keys of deleted rows, in the order of their commits. They are too common for `listed`.
    deletions: VecDeque<(Lsn, ObjectId, u64)>,
    /// The latest of those for each hash, and for each table.
    deleted_keys: FxHashMap<u64, Lsn>,
    deleted_from: FxHashMap<ObjectId, Lsn>,
    /// For each table, the last but one and the last commit with deletions for which `deletions` had no room.
    overflowed: FxHashMap<ObjectId, [Lsn; 2]>,
}

impl RecentMoves {
    pub fn note(&mut self, keys: &ChangedKeys, lsn: Lsn) {
        match keys.deleted_count() {
            0 => {}
            1..=LISTED_MAX => self.list_deletions(keys, lsn),
            _ => (keys.deleted_from()).for_each(|table| self.note_overflow(table, lsn)),
        }
        for table in &keys.unlisted_deletions {
            self.note_overflow(*table, lsn);
        }
        for moved in &keys.rekeyed {
            if self.listed.len() == LISTED_MAX
                && let Some((at, oldest)) = self.listed.pop_front()
            {
                self.evicted.insert(oldest.table, at);
            }
            self.listed.push_back((lsn, moved.clone()));
        }
    }

    fn list_deletions(&mut self, keys: &ChangedKeys, lsn: Lsn) {
        for (table, key) in keys.deleted_rows() {
            if self.deletions.len() == LISTED_MAX
                && let Some((at, from)) = self.forget_deletion()
            {
                self.note_overflow(from, at);
            }
            let hash = key_hash(table, key);
            self.deletions.push_back((lsn, table, hash));
            self.deleted_keys.insert(hash, lsn);
            self.deleted_from.insert(table, lsn);
        }
    }

    fn note_overflow(&mut self, table: ObjectId, lsn: Lsn) {
        let [before, last] = self.overflowed.entry(table).or_default();
        if lsn != *last {
            (*before, *last) = (lsn.min(*last).max(*before), lsn.max(*last));
        }
    }

    /// Drops the oldest deletion, and returns its commit and its table.
    fn forget_deletion(&mut self) -> Option<(Lsn, ObjectId)> {
        let (lsn, table, hash) = self.deletions.pop_front()?;
        if self.deleted_keys.get(&hash) == Some(&lsn) {
            self.deleted_keys.remove(&hash);
        }
        Some((lsn, table))
    }

    /// See [`MovedRows::unknown_reuse_after`]. A commit lists the keys that it reuses itself.
    fn unknown_reuse_after(&self, table: ObjectId, snapshot: Lsn) -> Option<Lsn> {
        let [before, last] = *self.overflowed.get(&table)?;
        (last > snapshot).then_some(if before > snapshot { snapshot } else { last })
    }

    /// Forgets the deletions that every open snapshot has.
    #[inline]
    pub fn trim(&mut self, oldest: Lsn) {
        while self
            .deletions
            .front()
            .is_some_and(|(lsn, ..)| *lsn <= oldest)
        {
            self.forget_deletion();
        }
    }

    pub fn is_deleted_since(&self, hash: u64, snapshot: Lsn) -> bool {
        self.deleted_keys
            .get(&hash)
            .is_some_and(|lsn| *lsn > snapshot)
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
        let has_deletions = |table| {
            self.deleted_from
                .get(table)
                .is_some_and(|lsn| *lsn > snapshot)
        };
        let mut rows = MovedRows {
            has_deletions: tables.iter().any(has_deletions),
            unknown_reuse_after: (tables.iter())
                .filter_map(|table| self.unknown_reuse_after(*table, snapshot))
                .min(),
            ..MovedRows::default()
        };
        for (_, moved) in self.listed.range(first..) {
            match &moved.kind {
                _ if !tables.contains(&moved.table) => {}
                MoveKind::Unlisted => return None,
                MoveKind::Replaced(key) => _ = rows.vacate(*key),
                MoveKind::Moved(old, table, key) => {
                    let (origin, new) = (rows.vacate(*old), key_hash(*table, key));
                    // Any row that still had the new key was deleted.
                    rows.vacate(new);
                    if let Some(origin) = origin {
                        rows.origins.insert(new, origin);
                        rows.is_followed.insert(origin, false);
                        let place = RowPlace::At(*table, KeyBuf::from_slice(key));
                        rows.places.insert(origin, place);
                    }
                }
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
    /// What has become of the row of each key that has changed hands.
    places: FxHashMap<u64, RowPlace>,
    /// Whether any row has been deleted, so that a later transaction may have reused its key.
    pub has_deletions: bool,
    /// Set if not all deleted rows are known. A key that was written after this LSN may then belong to a new row.
    pub unknown_reuse_after: Option<Lsn>,
}

/// What has become of a row that has left its key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RowPlace {
    /// It is in this table, under this key.
    At(ObjectId, KeyBuf),
    /// It was deleted, and another row may have its key.
    Gone,
}

impl MovedRows {
    /// Counts the row that has a key as gone, and returns its origin. A row that was inserted since the snapshot, under a key
    /// that another had left, has none.
    fn vacate(&mut self, key: u64) -> Option<u64> {
        let unmoved = Some(key).filter(|key| !self.places.contains_key(key));
        let origin = self.origins.remove(&key).or(unmoved)?;
        self.places.insert(origin, RowPlace::Gone);
        Some(origin)
    }

    /// What has become of the row with this key in the snapshot, if it is known to have left that key.
    pub fn place_of(&self, table: &Table, key: &[u8]) -> Option<&RowPlace> {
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
