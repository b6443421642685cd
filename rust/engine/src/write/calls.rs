//! Has the SQL calls of a commit's index entries computed before the commit takes its lock [24].
//!
//! A commit knows nothing of calls until an attempt stops for one, so other commits pay nothing. It then goes through
//! its rows without the lock, derives the entries of their old and new versions, and stops until the driver has
//! computed the calls that this needs. The next attempt finds their results.
//!
//! The pass is only a prediction. If it misses a call, as when an index build has begun meanwhile, the attempt stops
//! again.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId};
use aurora_proto::Volume;
use aurora_scan::expr::CallResults;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::index::maintain::indexed_value;
use crate::read::merged;
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::storage::calls::CallSource;
use crate::storage::row::RowView;
use crate::txn::{CommitCalls, Txn};

/// Results up to this size are kept even if no memory is free.
const RESULT_BYTES_ALWAYS: u64 = 4 << 20;

impl<V: Volume> Engine<V> {
    /// Starts a pass over the rows, after an attempt has stopped for a call that `results` wants.
    #[cold]
    pub(super) fn begin_calls(&self, txn: &mut Txn, results: CallResults) -> Attempt<()> {
        // A follower's transaction is validated now, because later attempts skip that (`check_commit`).
        if txn.calls.is_none() && txn.forwarded.is_some() {
            let committing = self.committing.lock();
            self.check_commit(txn, &committing.conflicts, self.published())?;
        }
        txn.calls = Some(Box::new(CommitCalls {
            results,
            // A spilled commit needs results only for the few rows of its last MTR.
            rows: txn.commits_in_batches().then(VecDeque::new),
            listed: Vec::new(),
        }));
        Ok(())
    }

    /// Continues the pass, if there is one.
    #[inline]
    pub(super) fn prepare_calls(&self, txn: &mut Txn) -> Attempt<()> {
        let Some(mut calls) = txn.calls.take() else {
            return Ok(());
        };
        let prepared = self.continue_pass(txn, &mut calls);
        txn.calls = Some(calls);
        prepared.inspect_err(|stop| self.pin_missing_page(txn, stop))
    }

    #[inline(never)]
    fn continue_pass(&self, txn: &mut Txn, calls: &mut CommitCalls) -> Attempt<()> {
        let (results, listed) = (&calls.results, &mut calls.listed);
        let rows = match &mut calls.rows {
            Some(rows) => rows,
            none => {
                *listed = Vec::from_iter(txn.writes.final_lists().iter().map(|lists| lists.tree));
                none.insert(self.rows_with_calls(txn)?)
            }
        };
        if !rows.is_empty() {
            self.check_result_memory(results)?;
        }
        // A row stays in the list until all its calls have results, because one call's result can lead to another call.
        let (mut incomplete, mut outcome) = (Vec::new(), Ok(()));
        while !results.is_full()
            && let Some((table, key)) = rows.pop_front()
        {
            match self.want_calls(txn, (&table, &key), listed, results) {
                Ok(true) => incomplete.push((table, key)),
                // The commit meets an error again under the lock, where it can name the cause.
                Ok(false) | Err(Stop::Failed(_)) => txn.pins.release(),
                Err(stop) => {
                    let same_table = rows.iter().take_while(|(of, _)| of.id == table.id);
                    self.prefetch_keys(&stop, &table, &mut same_table.map(|(_, key)| &key[..]));
                    incomplete.push((table, key));
                    outcome = Err(stop);
                    break;
                }
            }
        }
        for row in incomplete.into_iter().rev() {
            rows.push_front(row);
        }
        match results.has_wanted() {
            true => Err(Stop::NeedResults(results.clone())),
            false => outcome,
        }
    }

    /// The written rows of the tables whose indexes have SQL calls.
    fn rows_with_calls(&self, txn: &Txn) -> Attempt<VecDeque<(Arc<Table>, KeyBuf)>> {
        let mut rows = VecDeque::new();
        for head in (self.latest_definitions(&txn.writes, self.published())?).values() {
            if head.indexes.iter().any(|index| index.has_unbounded_calls()) {
                let keys = txn.writes.of(head.id).map(|(key, _)| key.clone());
                rows.extend(keys.map(|key| (head.clone(), key)));
            }
        }
        Ok(rows)
    }

    /// Looks up the calls that the commit of a row needs. Returns whether one has no result. The indexes in `listed`
    /// need none.
    fn want_calls(
        &self,
        txn: &Txn,
        (table, key): (&Table, &[u8]),
        listed: &[ObjectId],
        results: &CallResults,
    ) -> Attempt<bool> {
        let Some(write) = txn.writes.get(table, key)? else {
            return Ok(false);
        };
        // As in `write::apply`: a change of any index derives the entries of all that are not inverted.
        let changes_any = table.indexes.iter().any(|index| write.may_change(index));
        let is_derived = |index: &Index| match index.is_inverted() {
            true => {
                let tree = index.tree.id;
                write.may_change(index) && !listed.contains(&tree) && !txn.writes.is_fresh(tree)
            }
            false => changes_any,
        };
        let indexes = table.indexes.iter();
        let indexes =
            Vec::from_iter(indexes.filter(|it| it.has_unbounded_calls() && is_derived(it)));
        if indexes.is_empty() {
            return Ok(false);
        }
        let (view, source) = (
            self.view(self.published()),
            CallSource::Results(results.clone()),
        );
        let old = RowView::find(&view, table, key)?;
        let new = merged(table, old.clone(), &write)?;
        let mut is_incomplete = false;
        for index in indexes {
            for row in old.iter().chain(&new) {
                let mut value = |column: u16| {
                    indexed_value(&view, table, index, column, row.value(column.into())?)
                };
                match source.run(|| index.entries(table, self.geometry.page_bytes, &mut value)) {
                    Ok(_) | Err(Stop::Failed(_)) => {}
                    Err(Stop::NeedResults(_)) => is_incomplete = true,
                    Err(stop) => return Err(stop),
                }
            }
        }
        Ok(is_incomplete)
    }

    /// Fails if the results outgrow memory. The commit then continues as a spilled commit, which keeps none.
    fn check_result_memory(&self, results: &CallResults) -> Result<(), EngineError> {
        let free = RESULT_BYTES_ALWAYS.max((self.config.free_memory)() as u64);
        let (limit, got) = (free.min(self.config.tx_bytes_max), results.bytes() as u64);
        let what = EngineError::FREE_MEMORY;
        match got > limit {
            true => Err(EngineError::TransactionTooLarge { what, limit, got }),
            false => Ok(()),
        }
    }
}
