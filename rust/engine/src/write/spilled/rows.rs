//! Applies the buffered changes of one table, a batch at a time.

use std::collections::VecDeque;

use aurora_page::{KeyBuf, ObjectId};
use aurora_proto::Volume;

use super::{Building, Step, entries};
use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::index::maintain::IndexChanges;
use crate::schema::table::Table;
use crate::spill::Sorter;
use crate::storage::effects::Effects;
use crate::storage::overflow::Chains;
use crate::txn::{Txn, Write, WriteCursor, weight};
use crate::write::apply::Change;

/// The changes of a table that are not applied yet.
pub(super) struct PendingRows {
    cursor: WriteCursor,
    /// The changes read from the cursor but not applied yet, and their size.
    window: VecDeque<(KeyBuf, Write)>,
    window_bytes: u64,
    chains: Chains,
}

impl PendingRows {
    pub fn open(txn: &Txn, tree: ObjectId) -> Result<PendingRows, EngineError> {
        Ok(PendingRows {
            cursor: txn.writes.cursor(tree, &[])?,
            window: VecDeque::new(),
            window_bytes: 0,
            chains: Chains::default(),
        })
    }

    /// Reads ahead. Returns false if no change is left.
    pub fn fill(&mut self, bytes: u64) -> Result<bool, EngineError> {
        while self.window_bytes <= bytes
            && let Some((key, write)) = self.cursor.next()?
        {
            self.window_bytes += weight(&key, &write);
            self.window.push_back((key, write));
        }
        Ok(!self.window.is_empty())
    }

    fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.window.iter().map(|(key, _)| &key[..])
    }

    fn consume(&mut self, count: usize) {
        for (key, write) in self.window.drain(..count) {
            self.window_bytes -= weight(&key, &write);
        }
        self.chains = Chains::default();
    }
}

impl<V: Volume> Engine<V> {
    /// Applies a batch of rows. Their index entries go to `entries`, and their foreign keys to the pending checks.
    pub(super) fn apply_row_batch(
        &self,
        building: &mut Building,
        (rows, entries): (&mut PendingRows, &mut Sorter),
        Step { txn, now_us }: Step<'_>,
    ) -> Attempt<()> {
        let (plan, since) = (&building.plan, txn.loads_since());
        let target = &plan.targets[building.target];
        let mut derived = IndexChanges::for_drafts(&txn.writes.drafts);
        let log_bytes_max = target.is_logged.then_some(u64::MAX);
        let applied = building.pages.run_batch(self, now_us, |edit, batch| {
            edit.effects = Effects::under(plan.policy.clone());
            for (key, write) in &rows.window {
                let Some(found) = batch.find(edit, &target.table, key)? else {
                    break;
                };
                let mut change = Change {
                    edit: &mut *edit,
                    table: &target.table,
                    key,
                    chains: &mut rows.chains,
                };
                let outputs = (&mut derived, log_bytes_max);
                change.apply_with_effects((txn, since), &target.head, (found, write), outputs)?;
                batch.done += 1;
            }
            let grown: i64 = edit.counted.iter().map(|(_, change)| change).sum();
            Ok((grown, std::mem::take(&mut edit.effects.rows)))
        });
        let (done, (grown, images)) = applied
            .inspect_err(|stop| self.prefetch_keys(stop, &target.table, &mut rows.keys()))?;
        let mut written = rows.window.iter().take(done);
        if !building.deleted_from.contains(&target.head.id)
            && written.any(|(_, write)| matches!(write, Write::Delete))
        {
            building.deleted_from.push(target.head.id);
        }
        rows.consume(done);
        *building.changed.entry(target.head.id).or_default() += grown;
        building.spools.push(images);
        entries::push(entries, &target.head, &derived)?;
        if txn.deferred.has_ignored_foreign_keys {
            derived.ignore_foreign_keys();
        }
        (building.checks).push(building.target, &target.head, &derived)?;
        Ok(())
    }

    /// Records the transaction as the last writer of a batch of rows.
    pub(super) fn record_writer_batch(
        &self,
        building: &mut Building,
        rows: &mut PendingRows,
        (writers, number): (&Table, i64),
        now_us: i64,
    ) -> Attempt<()> {
        let applied = building.pages.run_batch(self, now_us, |edit, batch| {
            for (key, write) in &rows.window {
                if batch.find(edit, writers, key)?.is_none() {
                    break;
                }
                edit.record_row(writers, key, write, number)?;
                batch.done += 1;
            }
            Ok(())
        });
        let (done, ()) =
            applied.inspect_err(|stop| self.prefetch_keys(stop, writers, &mut rows.keys()))?;
        rows.consume(done);
        Ok(())
    }
}
