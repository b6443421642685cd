//! A load of few rows into a table with rows: one transaction.
//!
//! Rows that are written together fail together. Only then the bad one is looked for: one by one, and, as rows that need later
//! ones cannot be written alone, by the shortest beginning of the load that fails.

use aurora_engine::{Commit, EngineError, Mode, Txn};
use aurora_page::KeyBuf;
use rustc_hash::FxHashSet;

use super::{Ingest, OnConflict, Unique};
use crate::Error;
use crate::clock::wall_us;
use crate::load_blame::Blame;
use crate::sort::{SortedRow, Sorter};

/// Keys that are looked up at one time.
const ROUND: usize = 1024;

impl Ingest {
    pub(super) fn transact(
        &mut self,
        sorter: &mut Sorter,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Commit, Error> {
        let cluster = self.cluster.clone();
        let mut txn = cluster.run(interrupt, |engine| engine.begin(Mode::ReadWrite))?;
        let (rows, blame) = self.rows_to_write(sorter, &txn, interrupt)?;
        let refused = match blame.check() {
            Ok(()) => self.upsert(rows, &mut txn, interrupt)?,
            Err(error) => Some(error),
        };
        if let Some(error) = refused {
            self.find_bad(sorter, &mut txn, &error, interrupt)?
                .check()?;
            return Err(error.into());
        }
        let commit = cluster.run(interrupt, |engine| engine.commit(&mut txn, wall_us(), None))?;
        cluster.confirm(&commit, interrupt)?;
        Ok(commit)
    }

    /// The rows in the order in which they came, without those that give way to others; and the first of these, if that is an error.
    fn rows_to_write(
        &mut self,
        sorter: &mut Sorter,
        txn: &Txn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(Vec<SortedRow>, Blame), Error> {
        let (cluster, table) = (&self.cluster, &self.table);
        let mut rows = Unique::new(sorter, self.options.on_conflict, table)?;
        let mut kept = Vec::new();
        loop {
            let round = std::iter::from_fn(|| rows.next(&mut self.counts).transpose());
            let round = round.take(ROUND).collect::<Result<Vec<_>, _>>()?;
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
        kept.sort_unstable_by_key(|row| row.number);
        self.counts.rows = kept.len() as u64;
        Ok((kept, rows.blame))
    }

    /// Writes all of the rows, or gives what is wrong with one.
    fn upsert(
        &self,
        rows: Vec<SortedRow>,
        txn: &mut Txn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<EngineError>, Error> {
        let cluster = &self.cluster;
        let mut new = cluster.engine().new_rows(&self.table);
        for row in rows {
            match new.push_encoded(row.key, row.row) {
                Err(error @ EngineError::RowTooLarge { .. }) => return Ok(Some(error)),
                pushed => pushed?,
            }
        }
        cluster.run(interrupt, |engine| engine.pass_numbers(&new, wall_us()))?;
        match cluster.run(interrupt, |engine| engine.upsert_many(txn, &mut new)) {
            Err(Error::Engine(error)) if error.blames_a_row() => Ok(Some(error)),
            written => written.map(|()| None),
        }
    }

    /// The first row that fails in a way that no later row mends. `together` is how all of them have failed.
    fn find_bad(
        &mut self,
        sorter: &mut Sorter,
        txn: &mut Txn,
        together: &EngineError,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Blame, Error> {
        let (rows, mut blame) = self.rows_to_write(sorter, txn, interrupt)?;
        let shown = |row: &SortedRow| self.table.show_key(&row.key);
        let keys: FxHashSet<String> = rows.iter().map(shown).collect();
        let may_be_mended = |error: &EngineError| match error {
            EngineError::ParentMissing {
                table, parent, key, ..
            } => parent == table && keys.contains(key),
            // The row that has the values may be replaced by one that has others.
            EngineError::DuplicateKey { .. } => {
                self.options.on_conflict == OnConflict::Replace
                    && error.to_string() != together.to_string()
            }
            _ => false,
        };
        let broken = |row: &SortedRow, error| EngineError::RowBreaks {
            key: shown(row),
            source: Box::new(error),
        };
        let (mut passing, mut failing) = (0, rows.len() + 1);
        let start = txn.savepoint(None)?;
        while passing + 1 < failing {
            let some = &rows[..passing.midpoint(failing)];
            let refused = self.upsert(some.to_vec(), txn, interrupt)?;
            txn.rollback_to(start)?;
            match refused
                .filter(|error| !may_be_mended(error))
                .zip(some.last())
            {
                Some((error, last)) => {
                    failing = some.len();
                    blame.note(last.number, || broken(last, error));
                }
                None => passing = some.len(),
            }
        }
        for row in &rows {
            if !blame.would_name(row.number) {
                break;
            }
            let refused = self.upsert(vec![row.clone()], txn, interrupt)?;
            if let Some(error) = refused.filter(|error| !may_be_mended(error)) {
                blame.note(row.number, || broken(row, error));
            }
        }
        Ok(blame)
    }
}
