//! The logical effects of an MTR on tables, which the change log records and a read-only cluster checks.

use std::sync::Arc;

use aurora_page::{ObjectId, PageId};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::schema::table::Table;

/// The tables of the change log.
pub(crate) struct LogTables {
    pub entries: Arc<Table>,
    pub attachments: Arc<Table>,
    /// Set once there has been a replication slot.
    pub slots: Option<Arc<Table>>,
    /// Whether entries have the journals of their transactions.
    pub is_ordered: bool,
}

/// Maps a table's id to its *writer table*, if it has one: a hidden table that records which transaction last wrote
/// each row (`write::row_writers`).
pub(crate) type WriterTables = FxHashMap<ObjectId, Arc<Table>>;

/// The cluster's settings for changes: where they are recorded, and whether they are allowed. The settings cannot
/// change during a large commit, because an MTR that changes them waits for it.
#[derive(Clone, Default)]
pub(crate) struct Policy {
    /// Set while the change log is on.
    pub log: Option<Arc<LogTables>>,
    /// Set on a read-only cluster, where only replication from the source cluster may change tables. Holds the reason.
    pub read_only: Option<Arc<str>>,
    /// An MTR that creates or drops a writer table edits this, and later MTRs inherit the result.
    pub writers: Option<Arc<WriterTables>>,
}

/// Row changes that were written to the change log ahead of their commit, as a separate attachment.
pub(crate) struct Spooled {
    pub table: Arc<Table>,
    /// The attachment's id; `None` if no row changed.
    pub attachment: Option<i64>,
    /// The attachment's size.
    pub bytes: u64,
    /// Whether the attachment holds only the differences between a rewritten table and its old tree, instead of all
    /// rows.
    pub is_difference: bool,
}

/// A transaction's journal, as its entry has it.
pub(crate) struct LoggedJournal {
    pub origin: Vec<u8>,
    pub tables: Vec<Arc<Table>>,
    /// The number of steps that a consumer may get.
    pub count: u64,
    /// The attachment that has the steps, unless `steps` has them.
    pub attachment: Option<i64>,
    pub steps: Vec<u8>,
}

/// The facts about an MTR that, together with its changed pages, decide whether it must wait for a spilled commit
/// (`engine::spilled_claims`).
#[derive(Default)]
pub(crate) struct Footprint {
    /// The leaves that the MTR has split. An append narrows the key range of a full leaf without changing that page.
    pub split_leaves: SmallVec<[PageId; 2]>,
    /// The trees that its foreign key checks have read.
    pub checked_trees: SmallVec<[ObjectId; 2]>,
    /// For the last MTR of a spilled commit, the id of its own claims.
    pub claims: Option<u64>,
}

impl Footprint {
    pub fn note_check(&mut self, tree: ObjectId) {
        if !self.checked_trees.contains(&tree) {
            self.checked_trees.push(tree);
        }
    }
}

/// The effects of one MTR. Unless the change log is on or the cluster is read-only, only `footprint`, `is_applied`,
/// `changes_policy` and `changes_state` are tracked.
#[derive(Default)]
pub(crate) struct Effects {
    pub policy: Policy,
    pub footprint: Footprint,
    /// Whether the MTR replays another cluster's change log.
    pub is_applied: bool,
    /// Whether the MTR changes the policy.
    pub changes_policy: bool,
    /// Whether it changes the table that makes the cluster read-only.
    pub changes_state: bool,
    pub changes_rows: bool,
    /// The definitions deleted from the catalog (`removed`) and inserted into it (`added`). An altered table is in
    /// both.
    pub removed: Vec<Table>,
    pub added: Vec<Table>,
    /// Encoded row changes, by table.
    pub rows: Vec<(Arc<Table>, Vec<u8>)>,
    pub row_bytes: u64,
    pub row_count: u64,
    pub spooled: Vec<Spooled>,
    pub journal: Option<Box<LoggedJournal>>,
    /// The new values of auto-increment counters, encoded as in `LogEvent::Numbers`.
    pub auto_values: Vec<(ObjectId, i64)>,
    pub tokens: Vec<String>,
}

impl Effects {
    /// Creates an empty set of effects under `policy`.
    pub fn under(policy: Policy) -> Effects {
        Effects {
            policy,
            ..Effects::default()
        }
    }

    #[inline]
    pub fn is_watched(&self) -> bool {
        self.policy.log.is_some() || self.policy.read_only.is_some()
    }
}
