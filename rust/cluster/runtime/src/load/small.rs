//! Loads a few rows into a non-empty table as one transaction.
//!
//! All rows are written as one batch. If that fails, the engine names an invalid row. It checks one constraint at a
//! time, so an earlier row may be invalid too. To find the earliest, the preceding rows are retried as a batch, and
//! then one by one.

use aurora_engine::{Commit, EngineError, Mode, Txn};
use aurora_os::error::{Error, Result};
use aurora_os::io::external_sort::{SortedRow, Sorter};
use aurora_os::util::clock::wall_us;
use aurora_page::KeyBuf;
use rustc_hash::FxHashSet;

use super::{Ingest, Unique};
use crate::load::error_row::FirstBadRow;

/// The number of keys that are looked up in one batch.
const LOOKUP_BATCH_KEYS: usize = 1024;

impl Ingest {
    pub(super) fn transact(
        &mut self,
        sorter: &mut Sorter,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Commit> {
        let cluster = self.cluster.clone();
        let mut txn = cluster.run(interrupt, |engine| engine.begin(Mode::ReadWrite))?;
        let (rows, first_bad) = self.rows_to_write(sorter, &txn, interrupt)?;
        let refused = match first_bad.check() {
            Ok(()) => (self.upsert(rows, &mut txn, interrupt)?).map(|(_, error)| error),
            Err(error) => Some(error),
        };
        if let Some(error) = refused {
            self.find_first_invalid_row(sorter, &mut txn, interrupt)?
                .check()?;
            return Err(error.into());
        }
        let commit = cluster.run(interrupt, |engine| engine.commit(&mut txn, wall_us(), None))?;
        cluster.confirm(&commit, interrupt)?;
        Ok(commit)
    }

    /// Resolves duplicate keys, and returns the rows to write in input order. If duplicates are errors, also returns
    /// the earliest one.
    fn rows_to_write(
        &mut self,
        sorter: &mut Sorter,
        txn: &Txn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(Vec<SortedRow>, FirstBadRow)> {
        let (cluster, table) = (&self.cluster, &self.table);
        let mut rows = Unique::new(sorter, self.options.on_conflict, table)?;
        let mut kept = Vec::new();
        loop {
            let round = std::iter::from_fn(|| rows.next(&mut self.counts).transpose());
            let round = round
                .take(LOOKUP_BATCH_KEYS)
                .collect::<Result<Vec<_>, _>>()?;
            if round.is_empty() {
                break;
            }
            let keys: Vec<KeyBuf> = round.iter().map(|row| row.key.clone()).collect();
            let mut stored = Vec::with_capacity(keys.len());
            cluster.run(interrupt, |engine| {
                engine.get_many(txn, table, &keys, &mut stored)
            })?;
            for (row, stored) in round.into_iter().zip(stored) {
                if stored.is_none() || rows.replaces(&row, None, &mut self.counts) {
                    kept.push(row);
                }
            }
        }
        kept.sort_unstable_by_key(|row| row.input_index);
        self.counts.rows = kept.len() as u64;
        Ok((kept, rows.first_bad))
    }

    /// Writes all rows, or returns the index and error of an invalid one.
    fn upsert(
        &self,
        rows: Vec<SortedRow>,
        txn: &mut Txn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<(usize, EngineError)>> {
        let cluster = &self.cluster;
        let mut new = cluster.engine().new_rows(&self.table);
        for (index, row) in rows.into_iter().enumerate() {
            match new.push_encoded(row.key, row.row) {
                Err(error @ EngineError::RowTooLarge { .. }) => return Ok(Some((index, error))),
                pushed => pushed?,
            }
        }
        cluster.run(interrupt, |engine| {
            engine.advance_counter_past_batch(&new, wall_us())
        })?;
        match cluster.run(interrupt, |engine| engine.upsert_many(txn, &mut new)) {
            Err(Error::Engine(error)) => match new.refused(&error) {
                Some(index) => Ok(Some((index, error))),
                None => Err(error.into()),
            },
            written => written.map(|()| None),
        }
    }

    /// Finds the first invalid row in input order. A violation does not count if a later row may resolve it, for
    /// example by supplying a missing parent key.
    fn find_first_invalid_row(
        &mut self,
        sorter: &mut Sorter,
        txn: &mut Txn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<FirstBadRow> {
        let (rows, mut first_bad) = self.rows_to_write(sorter, txn, interrupt)?;
        let format_key = |row: &SortedRow| self.table.show_key(&row.key);
        let keys: FxHashSet<String> = rows.iter().map(format_key).collect();
        let may_be_resolved = |error: &EngineError| match error {
            EngineError::ParentMissing {
                table, parent, key, ..
            } => parent == table && keys.contains(key),
            // A later row may replace the one that holds the conflicting values.
            EngineError::DuplicateKey { .. } => self.counts.replaced > 0,
            _ => false,
        };
        let broken = |row: &SortedRow, error| EngineError::RowViolation {
            key: format_key(row),
            source: Box::new(error),
        };
        let (start, mut prefix) = (txn.savepoint(None)?, &rows[..]);
        // Retry the rows before the failing one. Each retry can fail only on a constraint that the engine checks later,
        // so there are few iterations.
        while let Some((index, error)) = self.upsert(prefix.to_vec(), txn, interrupt)? {
            if prefix.len() < rows.len() && may_be_resolved(&error) {
                break;
            }
            first_bad.note(rows[index].input_index, || broken(&rows[index], error));
            prefix = &rows[..index];
        }
        txn.rollback_to(start)?;
        for row in &rows {
            if !first_bad.is_earliest(row.input_index) {
                break;
            }
            let refused = self.upsert(vec![row.clone()], txn, interrupt)?;
            if let Some((_, error)) = refused.filter(|(_, error)| !may_be_resolved(error)) {
                first_bad.note(row.input_index, || broken(row, error));
            }
        }
        Ok(first_bad)
    }
}
