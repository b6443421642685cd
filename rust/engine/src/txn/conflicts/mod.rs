//! The conflict index: records which keys changed recently, and at which LSN, for first-committer-wins checks. A *note*
//! is its record of one change.
//!
//! The index lives only in memory, because no transaction survives a restart. Keys are stored as 64-bit hashes, and a
//! collision at worst causes a needless retry. Over budget, the oldest notes are evicted and the *floor* rises.
//!
//! ```text
//!   floor 10; notes: key a at LSN 12
//!
//!   a since snapshot 11   Changed(12)
//!   b since snapshot 11   Unchanged
//!   b since snapshot  9   Unknown(10): a change at LSN 10 may have been evicted
//! ```
//!
//! A spilled commit lists no keys, so every key of its trees is `Unknown` to older snapshots. `read::versions` resolves
//! an `Unknown` verdict by comparing the rows at two read points.

mod moves;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId};
use aurora_proto::AssignedLsns;
use rustc_hash::FxHashMap;

pub(crate) use moves::KeyMove;
pub use moves::{MovedRows, RowPlace};

use crate::error::EngineError;
use crate::txn::changed_keys::ChangedKeys;

/// The memory charged per note. It covers an entry in `Conflicts::newest`, a hash map that may be half empty, and one
/// in `Conflicts::log`.
const ENTRY_BYTES: u64 = 64;

/// Whether a key has changed since a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// The key is unchanged.
    Unchanged,
    /// The key was changed at this LSN.
    Changed(Lsn),
    /// The index reaches back only to this LSN, which is after the snapshot.
    Unknown(Lsn),
}

/// The key hashes of one large commit, stored as a unit so that adding or evicting them takes constant time.
#[derive(Debug)]
struct LargeCommitKeys {
    lsn: Lsn,
    sorted_hashes: Arc<[u64]>,
}

impl LargeCommitKeys {
    /// The number of entries that this note is charged against the budget. Every lookup searches each large note, so a
    /// minimum charge keeps them few.
    fn entries(&self) -> usize {
        const ENTRIES_MIN: usize = 4096;
        let by_size = size_of_val(&*self.sorted_hashes) / ENTRY_BYTES as usize;
        by_size.max(self.sorted_hashes.len().min(ENTRIES_MIN))
    }
}

fn are_disjoint(sorted: &[u64], other_sorted: &[u64]) -> bool {
    if sorted.len() > other_sorted.len() {
        return are_disjoint(other_sorted, sorted);
    }
    sorted
        .iter()
        .all(|hash| other_sorted.binary_search(hash).is_err())
}

/// Maps each recently changed key's hash to the LSN of its latest change, within a memory budget.
#[derive(Debug, Default)]
pub(crate) struct Conflicts {
    newest: FxHashMap<u64, Lsn>,
    /// The (LSN, key hash) pairs of `newest` in LSN order, so that the oldest are evicted first.
    log: VecDeque<(Lsn, u64)>,
    /// The notes of large commits in LSN order, and their share of `entries_max`.
    large: VecDeque<LargeCommitKeys>,
    large_entries: usize,
    entries_max: usize,
    /// Notes up to this LSN are missing, although an open snapshot may need them.
    floor: Lsn,
    /// Notes up to this LSN were discarded because no open snapshot needs them.
    trimmed: Lsn,
    /// In a follower: the instances that made the latest commits, for error messages.
    writers: VecDeque<(AssignedLsns, String)>,
    /// The LSN of each table's latest bulk load.
    loads: FxHashMap<ObjectId, Lsn>,
    /// The LSN of each tree's latest change. Covers only commits after `began`, the LSN at which this index was
    /// created.
    trees: FxHashMap<ObjectId, Lsn>,
    began: Lsn,
    /// The LSN of each tree's latest commit whose keys are not listed.
    unlisted: FxHashMap<ObjectId, Lsn>,
    moves: moves::RecentMoves,
    /// The changed keys in key order, kept only while serializable transactions are open.
    ordered: Option<Ordered>,
    /// Each open serializable transaction holds a clone, so the reference count shows whether `ordered` is still
    /// needed.
    watchers: Arc<()>,
    load_watches: Vec<LoadWatch>,
}

/// With at least this many notes to trim, rebuilding the map from the rest is cheaper.
const BULK_TRIM_MIN: usize = 4096;

/// The number of recent commits for which a follower remembers the committing instance.
const WRITERS_MAX: usize = 4096;

/// The most changed keys tracked for a bulk load's target table. The load must reapply all those changes in one MTR.
const WATCHED_MAX: usize = 10_000;

/// The limit for a parent table. It is higher, because only keys that the load references are looked up again.
const PARENTS_WATCHED_MAX: usize = 1 << 18;

/// Tracks the keys of one table that change during a bulk load or a constraint build.
#[derive(Debug)]
struct LoadWatch {
    load: u64,
    object: ObjectId,
    max: usize,
    /// The changed keys. `None` once there were more than `max`, or a load or a spilled commit has changed the table.
    keys: Option<BTreeSet<KeyBuf>>,
}

/// Changed keys in key order, each with its latest commit, for validating range reads.
#[derive(Debug, Default)]
struct Ordered {
    /// Changes at or below this LSN are not recorded.
    floor: Lsn,
    keys: BTreeMap<(ObjectId, KeyBuf), Lsn>,
    bytes: u64,
    /// The number of keys that remained after the last sweep.
    swept: usize,
}

/// A token that each serializable transaction holds. While any exists, changed keys are also kept in key order.
pub(crate) type Watch = Arc<()>;

/// The overhead in bytes of an ordered entry, excluding its key.
const ORDERED_BYTES: u64 = 96;
/// The ordered keys are not swept until there are twice this many.
const SWEEP_MIN: usize = 1024;

/// Converts the key range `low..high` of `object` to a range over a map keyed by (object, key). `None` if the range is
/// empty.
pub(crate) fn keys_of(
    object: ObjectId,
    low: Option<&KeyBuf>,
    high: Option<&KeyBuf>,
) -> Option<Range<(ObjectId, KeyBuf)>> {
    let low = (object, low.cloned().unwrap_or_default());
    let high = match high {
        Some(high) => (object, high.clone()),
        None => (ObjectId(object.0 + 1), KeyBuf::new()),
    };
    (low < high).then_some(low..high)
}

impl Conflicts {
    /// An empty index; nothing is known of commits up to `floor`.
    pub fn new(bytes_max: u64, floor: Lsn) -> Conflicts {
        let entries_max = usize::try_from((bytes_max / ENTRY_BYTES).max(1)).unwrap_or(usize::MAX);
        Conflicts {
            entries_max,
            floor,
            began: floor,
            ..Conflicts::default()
        }
    }

    /// Starts to keep changed keys in key order too. The caller's snapshot must be at or after `published`.
    pub fn watch(&mut self, published: Lsn) -> Watch {
        self.ordered.get_or_insert_with(|| Ordered::new(published));
        self.watchers.clone()
    }

    /// Whether a key with `low <= key < high` was changed after `snapshot`.
    pub fn range_since(
        &self,
        object: ObjectId,
        low: Option<&KeyBuf>,
        high: Option<&KeyBuf>,
        snapshot: Lsn,
    ) -> Verdict {
        let Some(ordered) = &self.ordered else {
            return self.refine(Verdict::Unknown(snapshot.next()), object, snapshot);
        };
        let Some(keys) = keys_of(object, low, high) else {
            return Verdict::Unchanged;
        };
        let found = ordered.keys.range(keys);
        let listed = match found.map(|(_, lsn)| *lsn).find(|lsn| *lsn > snapshot) {
            Some(lsn) => Verdict::Changed(lsn),
            None if ordered.floor > snapshot => Verdict::Unknown(ordered.floor),
            None => Verdict::Unchanged,
        };
        self.refine(listed, object, snapshot)
    }

    /// Whether the key of `tree` with this hash was changed after `snapshot`.
    pub fn key_since(&self, tree: ObjectId, hash: u64, snapshot: Lsn) -> Verdict {
        self.refine(self.since(hash, snapshot), tree, snapshot)
    }

    /// Adjusts `listed`, a verdict based on individual keys, using the per-tree records. `Unchanged` becomes `Unknown`
    /// if a commit after `snapshot` changed the tree without listing its keys. `Unknown` becomes `Unchanged` if the
    /// whole tree is unchanged.
    fn refine(&self, listed: Verdict, tree: ObjectId, snapshot: Lsn) -> Verdict {
        match listed {
            Verdict::Unchanged => (self.unlisted.get(&tree).filter(|lsn| **lsn > snapshot))
                .map_or(listed, |lsn| Verdict::Unknown(*lsn)),
            Verdict::Unknown(_) if self.tree_since(tree, snapshot) == Verdict::Unchanged => {
                Verdict::Unchanged
            }
            _ => listed,
        }
    }

    /// Whether a commit after `snapshot` has changed keys that it did not list.
    pub fn has_unlisted_since(&self, snapshot: Lsn) -> bool {
        self.unlisted.values().any(|lsn| *lsn > snapshot)
    }

    /// The rows of these tables whose primary keys have changed after `snapshot`. `None` if the index may lack some of
    /// those changes.
    pub fn moves_since(&self, tables: &[ObjectId], snapshot: Lsn) -> Option<MovedRows> {
        self.moves
            .since(tables, snapshot)
            .filter(|_| self.began <= snapshot)
    }

    /// Whether a commit after `snapshot` is known to have deleted the row with this hash of its key.
    pub fn is_deleted_since(&self, hash: u64, snapshot: Lsn) -> bool {
        self.moves.is_deleted_since(hash, snapshot)
    }

    /// Whether the index has every key changed after `snapshot`, so that no key or range lookup returns
    /// [`Verdict::Unknown`].
    pub fn lists_all_since(&self, snapshot: Lsn) -> bool {
        let has_ranges = self
            .ordered
            .as_ref()
            .is_some_and(|ordered| ordered.floor <= snapshot);
        has_ranges && self.floor <= snapshot && !self.has_unlisted_since(snapshot)
    }

    /// Whether the key with this hash was changed after `snapshot`. Ignores commits that did not list their keys.
    pub fn since(&self, hash: u64, snapshot: Lsn) -> Verdict {
        let has_key = |note: &&LargeCommitKeys| note.sorted_hashes.binary_search(&hash).is_ok();
        let large = self
            .large_since(snapshot)
            .find(has_key)
            .map(|note| note.lsn);
        match self.newest.get(&hash).copied().max(large) {
            Some(lsn) if lsn > snapshot => Verdict::Changed(lsn),
            _ if self.floor > snapshot => Verdict::Unknown(self.floor),
            _ => Verdict::Unchanged,
        }
    }

    /// Whether every change after `snapshot` is still noted. An open snapshot holds back [`Conflicts::trim`], but a
    /// snapshot in a follower does so only while that follower reports its read points.
    pub fn covers(&self, snapshot: Lsn) -> bool {
        self.floor.max(self.trimmed) <= snapshot
    }

    /// Records which instance made the commit with these LSNs.
    pub fn note_writer(&mut self, lsns: AssignedLsns, writer: String) {
        if self.writers.len() == WRITERS_MAX {
            self.writers.pop_front();
        }
        self.writers.push_back((lsns, writer));
    }

    /// Names the other instance in a write conflict, if it is known.
    pub fn with_writer(&self, mut error: EngineError) -> EngineError {
        if let EngineError::WriteConflict { by, writer, .. } = &mut error {
            // Search by LSN range, because an index conflict reports a page's LSN, which need not be its commit's last
            // LSN.
            let at = self.writers.partition_point(|(lsns, _)| lsns.last < *by);
            let found = self.writers.get(at).filter(|(lsns, _)| lsns.base <= *by);
            *writer = found.map(|(_, name)| name.clone());
        }
        error
    }

    /// The LSN of a bulk load of the table after `snapshot`, if any. A load counts as changing every key.
    pub fn load_since(&self, object: ObjectId, snapshot: Lsn) -> Option<Lsn> {
        self.loads
            .get(&object)
            .copied()
            .filter(|lsn| *lsn > snapshot)
    }

    /// Whether anything in a tree was changed after `snapshot`.
    pub fn tree_since(&self, object: ObjectId, snapshot: Lsn) -> Verdict {
        let changed = self
            .trees
            .get(&object)
            .copied()
            .filter(|lsn| *lsn > snapshot);
        match changed.or(self.load_since(object, snapshot)) {
            Some(by) => Verdict::Changed(by),
            None if self.began > snapshot => Verdict::Unknown(self.began),
            None => Verdict::Unchanged,
        }
    }

    /// Records that a load of the table was linked at `lsn`, which invalidates the watches on that table.
    pub fn note_load(&mut self, object: ObjectId, lsn: Lsn) {
        self.loads.insert(object, lsn);
        let watches = self.load_watches.iter_mut();
        watches
            .filter(|watch| watch.object == object)
            .for_each(|watch| watch.keys = None);
    }

    /// Starts to track the changed keys of a load's target table.
    pub fn watch_for_load(&mut self, object: ObjectId, load: u64) {
        self.watch_keys(object, load, WATCHED_MAX);
    }

    /// Starts to track changed keys with the higher limit, for a parent table or a constraint build.
    pub fn watch_parents(&mut self, object: ObjectId, load: u64) {
        self.watch_keys(object, load, PARENTS_WATCHED_MAX);
    }

    fn watch_keys(&mut self, object: ObjectId, load: u64, max: usize) {
        let keys = Some(BTreeSet::new());
        self.load_watches.push(LoadWatch {
            load,
            object,
            max,
            keys,
        });
    }

    /// Removes the watches of a load or constraint build that has ended.
    pub fn unwatch(&mut self, load: u64) {
        self.load_watches.retain(|watch| watch.load != load);
    }

    /// Keeps only the watches of running loads. Others may have ended during a failover, while there was no writer.
    pub fn watch_only(&mut self, is_in_progress: impl Fn(u64) -> bool) {
        self.load_watches.retain(|watch| is_in_progress(watch.load));
    }

    fn note_for_loads(&mut self, changed: &ChangedKeys) {
        for watch in &mut self.load_watches {
            if changed.unlisted().contains(&watch.object) {
                watch.keys = None;
            }
            if let Some(keys) = &mut watch.keys
                && changed.trees().any(|tree| tree == watch.object)
            {
                for (_, key) in changed.rows().filter(|(table, _)| *table == watch.object) {
                    keys.insert(KeyBuf::from_slice(key));
                    if keys.len() > watch.max {
                        watch.keys = None;
                        break;
                    }
                }
            }
        }
    }

    /// The keys of a table that were changed since the load began to watch; `None` if they are not all known.
    pub fn watched(&self, object: ObjectId, load: u64) -> Option<&BTreeSet<KeyBuf>> {
        let is_match = |watch: &&LoadWatch| watch.load == load && watch.object == object;
        let watch = self.load_watches.iter().find(is_match)?;
        watch.keys.as_ref()
    }

    /// As [`Conflicts::watched`], but also resets the watch. If a failover has lost the watch, recreates it and returns
    /// `None`.
    pub fn take_watched(&mut self, object: ObjectId, load: u64) -> Option<BTreeSet<KeyBuf>> {
        let is_match = |watch: &&mut LoadWatch| watch.load == load && watch.object == object;
        let Some(watch) = self.load_watches.iter_mut().find(is_match) else {
            self.watch_parents(object, load);
            return None;
        };
        watch.keys.replace(BTreeSet::new())
    }

    /// Whether none of these keys has changed since `snapshot`, which the index must cover. Iterates over the keys or
    /// over the later changes, whichever are fewer.
    pub fn are_unchanged(&self, sorted_hashes: &[u64], snapshot: Lsn) -> bool {
        let first = self.log.partition_point(|(lsn, _)| *lsn <= snapshot);
        if self.log.len() - first < sorted_hashes.len() {
            return self
                .log
                .range(first..)
                .all(|(_, hash)| sorted_hashes.binary_search(hash).is_err())
                && self
                    .large_since(snapshot)
                    .all(|note| are_disjoint(&note.sorted_hashes, sorted_hashes));
        }
        sorted_hashes
            .iter()
            .all(|hash| self.since(*hash, snapshot) == Verdict::Unchanged)
    }

    /// Records that the commit at `lsn` changed these keys.
    pub fn note(&mut self, keys: &ChangedKeys, lsn: Lsn) {
        self.trees.extend(keys.trees().map(|tree| (tree, lsn)));
        self.unlisted
            .extend(keys.unlisted().iter().map(|tree| (*tree, lsn)));
        self.moves.note(keys, lsn);
        self.note_in_order(keys, lsn);
        self.note_for_loads(keys);
        if let Some(sorted_hashes) = keys.index().cloned() {
            let note = LargeCommitKeys { lsn, sorted_hashes };
            self.large_entries += note.entries();
            self.large.push_back(note);
            return self.fit_budget();
        }
        for hash in keys.row_hashes() {
            self.newest.insert(hash, lsn);
            self.log.push_back((lsn, hash));
            self.fit_budget();
        }
    }

    fn fit_budget(&mut self) {
        while self.log.len() + self.large_entries > self.entries_max {
            self.floor = self.floor.max(self.drop_oldest());
        }
    }

    /// The large notes after `snapshot`, from the newest on.
    fn large_since(&self, snapshot: Lsn) -> impl Iterator<Item = &LargeCommitKeys> {
        self.large
            .iter()
            .rev()
            .take_while(move |note| note.lsn > snapshot)
    }

    /// Drops the notes up to `oldest`. No snapshot below it may be open now or later.
    pub fn trim(&mut self, oldest: Lsn) {
        self.moves.trim(oldest);
        // If most notes are obsolete, rebuild the map from the rest. Removing them one by one would delay the next
        // commit.
        let bulk = BULK_TRIM_MIN.max(self.log.len() / 4 * 3);
        if self.log.get(bulk).is_some_and(|(lsn, _)| *lsn <= oldest) {
            let last = self.log.partition_point(|(lsn, _)| *lsn <= oldest) - 1;
            self.log.drain(..last);
            self.newest.clear();
            self.newest
                .extend(self.log.iter().map(|(lsn, hash)| (*hash, *lsn)));
        }
        while self.oldest().is_some_and(|lsn| lsn <= oldest) {
            self.trimmed = self.drop_oldest();
        }
        if let Some(ordered) = &mut self.ordered
            && ordered.keys.len() > 2 * ordered.swept.max(SWEEP_MIN)
        {
            ordered.sweep(oldest);
        }
    }

    fn note_in_order(&mut self, keys: &ChangedKeys, lsn: Lsn) {
        let Some(ordered) = &mut self.ordered else {
            return;
        };
        if Arc::strong_count(&self.watchers) == 1 {
            self.ordered = None;
            return;
        }
        ordered.bytes += keys.count() * ORDERED_BYTES + keys.bytes();
        if ordered.bytes > self.entries_max as u64 * ENTRY_BYTES {
            *ordered = Ordered::new(lsn);
            return;
        }
        for (tree, key) in keys.all() {
            ordered.keys.insert((tree, KeyBuf::from_slice(key)), lsn);
        }
    }

    /// The LSN of the oldest note of either kind.
    fn oldest(&self) -> Option<Lsn> {
        let large = self.large.front().map(|note| note.lsn);
        self.log
            .front()
            .map(|(lsn, _)| *lsn)
            .into_iter()
            .chain(large)
            .min()
    }

    fn drop_oldest(&mut self) -> Lsn {
        if self
            .large
            .front()
            .is_some_and(|note| Some(note.lsn) == self.oldest())
            && let Some(note) = self.large.pop_front()
        {
            self.large_entries -= note.entries();
            return note.lsn;
        }
        let Some((lsn, hash)) = self.log.pop_front() else {
            return Lsn::NONE;
        };
        if self.newest.get(&hash) == Some(&lsn) {
            self.newest.remove(&hash);
        }
        lsn
    }
}

impl Ordered {
    fn new(floor: Lsn) -> Ordered {
        Ordered {
            floor,
            ..Ordered::default()
        }
    }

    /// Drops the keys that no snapshot can ask about, and recounts the bytes.
    fn sweep(&mut self, oldest: Lsn) {
        self.keys.retain(|_, lsn| *lsn > oldest);
        self.swept = self.keys.len();
        let bytes = |(_, key): &(ObjectId, KeyBuf)| ORDERED_BYTES + key.len() as u64;
        self.bytes = self.keys.keys().map(bytes).sum();
    }
}

#[cfg(test)]
mod tests;
