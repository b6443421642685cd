//! Loads a few rows into a non-empty table as one transaction.
//!
//! Rows that are written together fail together. The engine names a bad one, of the rule that it checks first; only
//! then an earlier one is looked for: among the rows before it, together, and then one by one.

use aurora_engine::{Commit, EngineError, Mode, Txn};
use aurora_page::KeyBuf;
use rustc_hash::FxHashSet;

use super::{Ingest, Unique};
use crate::error::Error;
use crate::io::external_sort::{SortedRow, Sorter};
use crate::load::error_row::Blame;
use crate::util::clock::wall_us;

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
            Ok(()) => (self.upsert(rows, &mut txn, interrupt)?).map(|(_, error)| error),
            Err(error) => Some(error),
        };
        if let Some(error) = refused {
            self.find_bad(sorter, &mut txn, interrupt)?.check()?;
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

    /// Writes all of the rows, or gives the place of a bad one and what is wrong with it.
    fn upsert(
        &self,
        rows: Vec<SortedRow>,
        txn: &mut Txn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<(usize, EngineError)>, Error> {
        let cluster = &self.cluster;
        let mut new = cluster.engine().new_rows(&self.table);
        for (place, row) in rows.into_iter().enumerate() {
            match new.push_encoded(row.key, row.row) {
                Err(error @ EngineError::RowTooLarge { .. }) => return Ok(Some((place, error))),
                pushed => pushed?,
            }
        }
        cluster.run(interrupt, |engine| engine.pass_numbers(&new, wall_us()))?;
        match cluster.run(interrupt, |engine| engine.upsert_many(txn, &mut new)) {
            Err(Error::Engine(error)) => match new.refused(&error) {
                Some(place) => Ok(Some((place, error))),
                None => Err(error.into()),
            },
            written => written.map(|()| None),
        }
    }

    /// The first row that fails in a way that no later row mends.
    fn find_bad(
        &mut self,
        sorter: &mut Sorter,
        txn: &mut Txn,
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
            EngineError::DuplicateKey { .. } => self.counts.replaced > 0,
            _ => false,
        };
        let broken = |row: &SortedRow, error| EngineError::RowBreaks {
            key: shown(row),
            source: Box::new(error),
        };
        let (start, mut some) = (txn.savepoint(None)?, &rows[..]);
        // Each time a rule that is checked later, so a few times at the most.
        while let Some((place, error)) = self.upsert(some.to_vec(), txn, interrupt)? {
            if some.len() < rows.len() && may_be_mended(&error) {
                break;
            }
            blame.note(rows[place].number, || broken(&rows[place], error));
            some = &rows[..place];
        }
        txn.rollback_to(start)?;
        for row in &rows {
            if !blame.would_name(row.number) {
                break;
            }
            let refused = self.upsert(vec![row.clone()], txn, interrupt)?;
            if let Some((_, error)) = refused.filter(|(_, error)| !may_be_mended(error)) {
                blame.note(row.number, || broken(row, error));
            }
        }
        Ok(blame)
    }
}
