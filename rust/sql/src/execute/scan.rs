//! Reads the rows of a table.

use aurora_datum::Result;
use aurora_engine::{Attempt, Cursor, IndexCursor, RowView, Txn};
use aurora_page::Lsn;
use aurora_session::{Engine, ForkSafe};

use super::batches::Batches;
use super::env::Env;
use super::key_filter::KeyFilter;
use super::key_ranges::{Lookup, Lookups, lookups};
use super::operator::Operator;
use super::pushed::PushedRows;
use super::scan_method::starts_pushed;
use crate::plan::Scan;

pub(super) struct TableScan<'p> {
    scan: &'p Scan,
    /// Whether parallel query reads it; decided at the first run.
    is_pushed: Option<bool>,
    pushed: Option<Box<PushedRows<'p>>>,
    reader: ForkSafe<Reader>,
}

/// Reads through the engine, one leaf or one key at a time.
#[derive(Default)]
struct Reader {
    lookups: Lookups,
    cursor: Option<Box<RangeCursor>>,
    rows: std::vec::IntoIter<RowView>,
    /// The read point of the last row.
    at: Lsn,
}

enum RangeCursor {
    Table(Cursor),
    Index(Box<IndexCursor>),
}

impl<'p> TableScan<'p> {
    pub fn new(scan: &'p Scan) -> TableScan<'p> {
        TableScan {
            scan,
            is_pushed: None,
            pushed: None,
            reader: ForkSafe::new(Reader::default()),
        }
    }
}

impl<'p> Operator<'p> for TableScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        let is_pushed = match self.is_pushed {
            Some(is_pushed) => is_pushed,
            None => *self.is_pushed.insert(starts_pushed(env, self.scan)?),
        };
        self.pushed = None;
        if is_pushed && let Some(rows) = PushedRows::start(env, self.scan, filters)? {
            self.pushed = Some(Box::new(rows));
            return Ok(());
        }
        let reader = self.reader.get_mut();
        (reader.cursor, reader.rows) = (None, Default::default());
        lookups(env, self.scan, &mut reader.lookups)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if let Some(rows) = &mut self.pushed {
            return rows.next(env);
        }
        let (scan, reader) = (self.scan, self.reader.get_mut());
        while let Some(row) = reader.next(env, scan)? {
            env.decode(&scan.table, (&row, reader.at), scan.columns.iter().copied())?;
            if env.passes(&scan.conditions)? {
                if let Some(locks) = env.run.read_locks_of(scan) {
                    env.step(|_, _| locks.note_row(scan, &row))?;
                }
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn fork(&self) -> Option<Box<dyn Operator<'p> + 'p>> {
        Some(Box::new(TableScan {
            pushed: Some(Box::new(self.pushed.as_ref()?.fork()?)),
            ..TableScan::new(self.scan)
        }))
    }

    fn source(&mut self) -> Option<&mut Batches> {
        Some(&mut self.pushed.as_mut()?.batches)
    }
}

impl Reader {
    #[inline]
    fn next(&mut self, env: &mut Env<'_, '_>, scan: &Scan) -> Result<Option<RowView>> {
        loop {
            env.tick()?;
            let row = match self.rows.next() {
                None if self.cursor.is_none() && self.lookups.is_empty() => return Ok(None),
                None => env.step(|engine, txn| self.fetch(engine, txn, scan))?,
                row => row,
            };
            if row.is_some() {
                return Ok(row);
            }
        }
    }

    /// Reads one key or one block, and returns its first row if it has one. A halt loses no place.
    fn fetch(&mut self, engine: &Engine, txn: &Txn, scan: &Scan) -> Attempt<Option<RowView>> {
        let table = scan.table.table();
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            None => {
                let cursor = match (self.lookups.last(), &scan.access.index) {
                    (None, _) => return Ok(None),
                    (Some(Lookup::Key(key)), _) => {
                        let row = engine.get(txn, table, key)?;
                        self.at = txn.snapshot();
                        self.lookups.pop();
                        return Ok(row);
                    }
                    (Some(Lookup::Range(range)), None) => {
                        RangeCursor::Table(engine.range(txn, table, range.clone())?)
                    }
                    (Some(Lookup::Range(range)), Some(index)) => RangeCursor::Index(Box::new(
                        engine.index_range(txn, table, index, range.clone())?,
                    )),
                };
                self.at = txn.snapshot();
                self.lookups.pop();
                self.cursor.insert(Box::new(cursor))
            }
        };
        let rows = match &mut **cursor {
            RangeCursor::Table(cursor) => cursor
                .next_block(engine)?
                .map(|block| block.rows())
                .transpose()?,
            RangeCursor::Index(cursor) => cursor.next_rows(engine, txn)?,
        };
        match rows {
            Some(rows) => self.rows = rows.into_iter(),
            None => self.cursor = None,
        }
        Ok(self.rows.next())
    }
}
