//! The follower's side of write forwarding. A follower is a member process's engine. It applies the feed (the stream of
//! changes from the sequencer), and prepares its own transactions for the sequencer, the engine that commits them.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;
use serde::{Deserialize, Serialize};

use crate::catalog::table_of;
use crate::engine::Engine;
use crate::engine::feed::{BranchUpdate, CatalogChange, MtrUpdate};
use crate::error::{Attempt, EngineError, Stop};
use crate::forwarding::write_set::WriteSet;
use crate::locks::forwarded::{ForwardedLocks, LockReply, Outcome};
use crate::locks::key_hash;
use crate::txn::conflicts::Verdict;
use crate::txn::{Commit, Txn};

/// The oldest snapshot LSNs that a follower's readers and writing transactions still use. The sequencer retains page
/// versions and conflict history back to these LSNs.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct OldestReadPoints {
    pub(crate) reader: Lsn,
    pub(crate) writer: Lsn,
}

impl<V: Volume> Engine<V> {
    /// The locks of a follower; `None` in any other engine.
    pub fn forwarded_locks(&self) -> Option<&ForwardedLocks> {
        self.locks.forwarded.as_ref()
    }

    /// Applies the next MTR of the feed. Returns the number of cached pages that it changed.
    pub fn follow_mtr(&self, mut update: MtrUpdate) -> Result<usize, EngineError> {
        let lsn = update.numbered.last;
        update.mtr.check()?;
        update.keys.index_if_many(self.config.large_changes);
        let oldest = self.points.oldest_writer(self.published());
        let mut committing = self.committing.lock();
        let conflicts = &mut committing.conflicts;
        let table = |stored| table_of(stored, &self.names).map(Arc::new);
        for change in &update.catalog {
            match change {
                CatalogChange::Defined(stored) => self.note_defined(&table(stored)?),
                CatalogChange::Altered(was, stored) => self.note_altered(*was, &table(stored)?),
                CatalogChange::Dropped(id) => self.note_dropped(*id, lsn),
                CatalogChange::Loaded(id) => conflicts.note_load(*id, lsn),
            }
        }
        conflicts.note(&update.keys, lsn);
        conflicts.trim(oldest);
        for id in &update.reset_counters {
            self.sequences.lock().note_reset(*id, lsn);
        }
        if let Some(writer) = update.writer.take() {
            conflicts.note_writer(update.numbered, writer);
        }
        self.note_oldest_reader();
        Ok(self.apply(&update))
    }

    /// Moves this follower to a new timeline, for example after a backtrack. The `switch` callback must set the
    /// volume's last assigned LSN and its durable LSN to `update.at`, after which the new timeline continues.
    pub fn follow_branch(&self, update: BranchUpdate, switch: impl FnOnce()) {
        let history = Arc::new(update.history);
        self.rebranch(&history, update.common, update.kept, update.at, switch);
    }

    /// Warms the cache with pages that are valid as of `at` on this engine's `branch`.
    pub fn warm_with(&self, branch: u64, pages: Vec<Arc<Page>>, at: Lsn) {
        self.pool.adopt(pages, at, self.volume.fetchable(), branch);
    }

    /// Takes the sequencer's reply to a lock request, and wakes its transaction.
    pub fn receive_lock(&self, reply: LockReply) {
        if let Outcome::Closed(tables) = &reply.outcome {
            return (self.locks).report_reads(reply.number, tables, self.published());
        }
        let txn = reply.txn;
        if self
            .forwarded_locks()
            .is_some_and(|forwarded| forwarded.receive(reply))
        {
            self.locks.wake(&[txn]);
        }
    }

    /// Ends a member's lock waits with an error, apart from those in the table of its own sequencer.
    pub fn fail_lock_waits(&self, error: &EngineError) {
        if let Some(forwarded) = self.forwarded_locks() {
            self.locks.wake(&forwarded.fail_waits(error));
        }
    }

    /// The read points to report to the sequencer.
    pub fn oldest_points(&self) -> OldestReadPoints {
        OldestReadPoints {
            reader: self.oldest_read_point(),
            writer: self.points.oldest_writer(self.published()),
        }
    }

    /// Validates a transaction against the feed so far, and returns what the sequencer needs to commit it.
    pub fn write_set(&self, txn: &Txn) -> Result<WriteSet, EngineError> {
        self.validate(txn).map_err(|stop| match stop {
            Stop::Failed(error) => *error,
            // Unreachable, because validation reads no page and takes no lock.
            stop => EngineError::Corrupt {
                page: PageId(0),
                at: self.published(),
                fault: format!("the validation of a commit stopped for {stop:?}"),
            },
        })
    }

    fn validate(&self, txn: &Txn) -> Attempt<WriteSet> {
        txn.check_open("commit")?;
        self.note_oldest_reader();
        let committing = self.committing.lock();
        let (at, conflicts) = (self.published(), &committing.conflicts);
        if txn.branch != committing.branch {
            return Err(EngineError::Branched { at: txn.snapshot() }.into());
        }
        let since = txn.loads_since();
        let heads = self.latest_definitions(&txn.writes, at)?.into_iter();
        for (id, head) in heads.filter(|(_, head)| !txn.has_drafted(head)) {
            let load = conflicts.load_since(id, since);
            if load.is_none() && conflicts.tree_since(id, txn.snapshot()) == Verdict::Unchanged {
                continue;
            }
            if txn.is_spilled() {
                // Check a spilled transaction only against bulk loads. Its row locks exclude all other writers, and
                // reading its rows from disk here would stall the feed.
                match load.zip(txn.writes.key_bounds(id)) {
                    Some((by, (key, _))) => {
                        return Err(head.write_conflict(&key, since, by).into());
                    }
                    None => continue,
                }
            }
            for (key, _) in txn.writes.of(id) {
                let changed = match conflicts.since(key_hash(id, key), txn.snapshot()) {
                    Verdict::Changed(by) => Some(by),
                    // `Unknown` is safe here: the transaction holds the row's lock, so nobody else has changed the row.
                    Verdict::Unchanged | Verdict::Unknown(_) => None,
                };
                if let Some(by) = load.or(changed) {
                    return Err(conflicts
                        .with_writer(head.write_conflict(key, since, by))
                        .into());
                }
            }
        }
        if let Some(reads) = &txn.reads {
            self.check_reads(txn, reads, conflicts, at)?;
        }
        drop(committing);
        Ok(WriteSet::of(txn, at))
    }

    /// Closes a transaction that the sequencer has committed. `is_released` says whether the sequencer has released its
    /// locks. It is false if a later sequencer reported the outcome.
    pub fn close_forwarded(&self, txn: &mut Txn, commit: Commit, is_released: bool) -> Commit {
        if let Some(forwarded) = self.forwarded_locks().filter(|_| is_released) {
            forwarded.committed(txn.id());
        }
        let after = txn.newest_read();
        txn.close();
        Commit { after, ..commit }
    }
}
