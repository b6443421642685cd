//! Reads the rows of a table.

pub(super) mod intersection;
pub(super) mod key_lookup;
pub(super) mod nearest;
pub(super) mod plain_reads;
pub(super) mod probe_scan;
pub(super) mod scan_method;
pub(super) mod searched;
mod settled;
pub(super) mod tally;

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_engine::{
    Attempt, Cursor, IndexCursor, RangeSpec, RowSet, RowView, RowWalk, Table, Txn,
};
use aurora_page::{KeyBuf, Lsn};
use aurora_session::{Engine, ForkSafe};
use aurora_sql_catalog::error::is_avoidable;
use aurora_sql_plan::key_ranges::{Interval, group_of, intervals, pieces_of};
use aurora_sql_plan::{Expr, Reordered, Scan, SlotSet};
use smallvec::SmallVec;

use super::batch::{Morsel, Supply};
use super::env::{Env, Run};
use super::operator::Operator;
use super::parallel_query::key_filter::KeyFilter;
use super::parallel_query::pushed::PushedRows;
use super::rows::{KeySet, Reservation};
use super::scan::intersection::rows_of;
use super::scan::scan_method::starts_pushed;
use super::scan::searched::Searched;
use super::scan::settled::{RowTests, entry_tests, key_tests};
use super::scan::tally::Tally;

pub(super) struct TableScan<'p> {
    scan: &'p Scan,
    /// Whether parallel query reads it; decided at the first run, unless the size of each range decides.
    is_pushed: Option<bool>,
    pushed: Option<Box<PushedRows<'p>>>,
    reader: ForkSafe<Reader>,
    /// The keys of the rows that it has given, if it searches several trees.
    given: Option<Box<KeySet<'p>>>,
    /// For each column, whether a condition reads it. It is empty until a row has been decoded in vain.
    is_tested: Vec<bool>,
    /// The gate of a partition, and the conditions with a subquery that are the same for all rows.
    gates: Vec<&'p Expr>,
    /// Set if the range settles some conditions for an index's entries.
    entry_tests: Option<RowTests<'p>>,
    /// Set if a range of the primary key settles some conditions for its rows.
    key_tests: Option<RowTests<'p>>,
    tally: Tally<'p>,
    /// The rows that have failed the conditions, in all runs.
    rejected: usize,
    /// The memory of the reader's `wanted`.
    reserved: Option<Reservation<'p>>,
}

/// Reads through the engine, one leaf or one key at a time.
#[derive(Default)]
struct Reader {
    /// What is still to be read, the last first.
    intervals: SmallVec<[Unread; 1]>,
    cursor: Option<Box<RangeCursor>>,
    rows: RowWalk,
    /// Whether it may give the entries of an index in place of their rows.
    may_give_entries: bool,
    gives_entries: bool,
    /// The position of the search that has found the last row.
    search: usize,
    /// The read point of that row.
    at: Lsn,
    /// The rows of the intersection's second index, which are the same in every run.
    wanted: Option<Arc<RowSet>>,
    /// Set if what this run reads is to be locked.
    searched: Option<Arc<Searched>>,
}

struct Unread {
    /// The position of its search.
    search: usize,
    interval: Interval,
    /// The number of reordered parts at which it has been cut.
    cuts: usize,
}

enum RangeCursor {
    /// The rows of a table, or the entries of an index.
    Tree(Cursor),
    Index(Box<IndexCursor>),
}

impl<'p> TableScan<'p> {
    pub fn new(scan: &'p Scan) -> TableScan<'p> {
        TableScan {
            gates: gates_of(scan),
            entry_tests: entry_tests(scan),
            key_tests: key_tests(scan),
            tally: Tally::new(scan),
            scan,
            is_pushed: None,
            pushed: None,
            reader: ForkSafe::new(Reader::default()),
            given: None,
            rejected: 0,
            reserved: None,
            is_tested: Vec::new(),
        }
    }

    /// Goes to the next row that passes. Unless it `is_wanted`, only the columns that the conditions read are decoded.
    #[inline]
    fn advance(&mut self, env: &mut Env<'_, 'p>, is_wanted: bool) -> Result<bool> {
        if let Some(rows) = &mut self.pushed {
            return rows.next(env);
        }
        let (scan, reader) = (self.scan, self.reader.get_mut());
        loop {
            reader.advance(env, scan, &mut self.tally)?;
            let Some(row) = reader.rows.current() else {
                reader.note_progress(env, scan, self.rejected > 0);
                return Ok(false);
            };
            self.tally.rows += 1;
            let tests = match reader.gives_entries {
                true => &self.entry_tests,
                false => &self.key_tests,
            };
            let (is_tested, unread) = (
                &self.is_tested,
                tests.as_ref().map_or(&[][..], |of| &of.unread),
            );
            reader.decode(env, scan, row, |at| {
                is_tested.get(at) != Some(&false) && !unread.contains(&scan.columns[at].1)
            })?;
            let passes = match tests {
                Some(tests) => env.passes(tests.conditions.iter().copied())?,
                None => env.passes(&scan.conditions)?,
            };
            if passes && is_wanted && !is_tested.is_empty() {
                reader.decode(env, scan, row, |at| !is_tested[at])?;
            } else if !(passes && is_wanted) && is_tested.is_empty() {
                self.is_tested = tested_columns(scan);
            }
            if !passes {
                self.rejected += 1;
                if let Some(second) = &scan.access.intersection
                    && self.rejected == second.after_rows
                    && !reader.gives_entries
                {
                    let reserved = self.reserved.insert(Reservation::new(&env.run.memory));
                    reader.wanted = rows_of(env, scan, second, reserved)?.map(Arc::new);
                }
                continue;
            }
            if let Some(given) = &mut self.given {
                let key = env.step(|_, _| key_of(scan.table.table(), row))?;
                let key = [Datum::Bytes(key[..].into())];
                if given.find(&key).is_some() {
                    continue;
                }
                if reader.search + 1 < scan.access.searches.len() {
                    given.insert(&key)?;
                }
            }
            if let Some(locks) = env
                .run
                .read_locks
                .as_ref()
                .filter(|of| of.notes_rows_of(scan))
            {
                env.step(|_, _| locks.note_row(scan, row))?;
            }
            reader.note_progress(env, scan, self.rejected > 0);
            return Ok(true);
        }
    }
}

#[inline]
fn gates_of(scan: &Scan) -> Vec<&Expr> {
    // The planner puts subqueries last.
    let conditions = scan.conditions.iter().rev();
    let gates = conditions
        .take_while(|condition| condition.has_subquery())
        .filter(|condition| condition.slots().is_empty() && !condition.is_volatile());
    scan.gate.iter().chain(gates).collect()
}

fn tested_columns(scan: &Scan) -> Vec<bool> {
    let mut slots = SlotSet::new();
    scan.conditions
        .iter()
        .for_each(|condition| condition.add_slots(&mut slots));
    scan.columns
        .iter()
        .map(|(_, slot)| slots.contains(slot))
        .collect()
}

/// Whether one of these conditions, which are the same for all rows, lets no row pass.
fn is_shut<'p>(env: &mut Env<'_, 'p>, gates: &[&'p Expr]) -> Result<bool> {
    for condition in gates {
        match env.passes([*condition]) {
            Ok(false) => return Ok(true),
            // Another condition may keep every row from reaching this fault.
            Err(error) if is_avoidable(&error) => {}
            Err(error) => return Err(error),
            Ok(true) => {}
        }
    }
    Ok(false)
}

/// The primary key of a row.
pub(super) fn key_of(table: &Table, row: &RowView) -> Attempt<KeyBuf> {
    let parts = table.schema.key().iter();
    let values = parts.map(|part| Ok(row.value(part.column.into())?.to_owned()));
    Ok(table.key(&values.collect::<Attempt<Vec<_>>>()?)?)
}

impl<'p> Operator<'p> for TableScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        self.pushed = None;
        if is_shut(env, &self.gates)? {
            *self.reader.get_mut() = Reader::default();
            return Ok(());
        }
        let is_pushed = match self.is_pushed {
            Some(is_pushed) if self.scan.access.entries_max.is_none() => is_pushed,
            _ => *self.is_pushed.insert(starts_pushed(env, self.scan)?),
        };
        if is_pushed && let Some(rows) = PushedRows::start(env, self.scan, filters)? {
            self.pushed = Some(Box::new(rows));
            return Ok(());
        }
        self.tally.begin_run(env);
        if self.scan.access.searches.len() > 1 {
            self.given = Some(Box::new(KeySet::new(&env.run.memory, 1)));
        }
        self.reader.get_mut().start(env, self.scan)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.advance(env, true)
    }

    fn skip(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.advance(env, false)
    }

    fn supply(&mut self, _: &Run) -> Supply {
        self.pushed
            .as_ref()
            .map_or(Supply::Rows, |rows| rows.supply())
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        self.pushed
            .as_mut()
            .map_or(Ok(None), |rows| rows.next_morsel(env))
    }
}

impl Reader {
    fn start<'p>(&mut self, env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<()> {
        let access = &scan.access;
        (self.cursor, self.rows) = (None, Default::default());
        let locks = env.run.read_locks_of(scan);
        self.may_give_entries = access.entry_columns.is_some() && locks.is_none();
        self.intervals.clear();
        let compute = &mut |expr| env.tick().and_then(|()| env.value(expr));
        for (position, search) in access.searches.iter().enumerate() {
            let found = intervals(&scan.table, search, compute)?;
            let found = found.into_iter().map(|interval| Unread {
                search: position,
                interval,
                cuts: 0,
            });
            self.intervals.extend(found);
        }
        let found = self.intervals.iter().map(|of| (of.search, &of.interval));
        self.searched = locks.map(|locks| locks.begin_search(scan, found));
        if !access.reverse {
            self.intervals.reverse();
        }
        Ok(())
    }

    #[inline]
    fn note_progress(&self, env: &Env<'_, '_>, scan: &Scan, has_rejected: bool) {
        if let (Some(searched), Some(locks)) = (&self.searched, &env.run.read_locks) {
            let row = self.rows.current().map(|row| (self.search, row));
            locks.note_progress(scan, searched, row, has_rejected);
        }
    }

    /// Writes some of the scan's columns of the last row to their slots.
    #[inline]
    fn decode(
        &self,
        env: &mut Env<'_, '_>,
        scan: &Scan,
        row: &RowView,
        is_chosen: impl Fn(usize) -> bool,
    ) -> Result<()> {
        let places = scan
            .access
            .entry_columns
            .as_ref()
            .filter(|_| self.gives_entries);
        for (at, &(position, slot)) in scan.columns.iter().enumerate() {
            if is_chosen(at)
                && let Some(place) = places.map_or(Some(position), |places| places[at])
            {
                env.slots[slot] =
                    env.read_value(&scan.table.columns[position], place, (row, self.at))?;
            }
        }
        Ok(())
    }

    /// Goes to the next row. At the end, `rows` has no current one.
    #[inline]
    fn advance(&mut self, env: &mut Env<'_, '_>, scan: &Scan, tally: &mut Tally<'_>) -> Result<()> {
        env.tick()?;
        self.rows.advance();
        while self.rows.current().is_none() && (self.cursor.is_some() || !self.intervals.is_empty())
        {
            self.rows = tally.read_step(env, |engine, txn| self.fetch(engine, txn, scan))?;
            env.tick()?;
        }
        Ok(())
    }

    /// Finds the next group of keys that are equal before a reordered part, and puts its pieces into SQL's order.
    ///
    /// For `ORDER BY a, b` and an index on `(a, b)`, a group is one value of `a`. Its nulls of `b` are read last.
    fn cut(&mut self, engine: &Engine, txn: &Txn, scan: &Scan, part: Reordered) -> Attempt<()> {
        let Some(&Unread {
            search: position,
            ref interval,
            cuts,
        }) = self.intervals.last()
        else {
            return Ok(());
        };
        let (search, reverse) = (&scan.access.searches[position], scan.access.reverse);
        let first = RangeSpec {
            limit: Some(1),
            ..interval.range(reverse)
        };
        if let Some(index) = &search.index {
            engine.check_readable(txn, scan.table.table(), index)?;
        }
        let mut entries = engine.range(txn, search.tree(&scan.table), first)?;
        let entry = loop {
            let Some(block) = entries.next_block(engine)? else {
                self.intervals.pop();
                return Ok(());
            };
            if let Some(entry) = RowWalk::of_block(&block)?.current() {
                break entry.clone();
            }
        };
        let group = group_of(&scan.table, (search, part), &entry)?;
        let mut members = Vec::new();
        while let Some(next) = self.intervals.last_mut()
            && next.cuts == cuts
            && let Some(member) = next.interval.within(&group)
        {
            members.push(member);
            match next.interval.beyond(&group, reverse) {
                Some(rest) => next.interval = rest,
                None => drop(self.intervals.pop()),
            }
        }
        let mut pieces = pieces_of(&scan.table, (search, part), &group);
        if !reverse {
            pieces.reverse();
        }
        for piece in &pieces {
            let found = members
                .iter()
                .rev()
                .filter_map(|member| member.within(piece));
            let cuts = cuts + 1;
            self.intervals.extend(found.map(|interval| Unread {
                search: position,
                interval,
                cuts,
            }));
        }
        Ok(())
    }

    /// Reads one key or one block, which may have no row. A halt loses no place.
    fn fetch(&mut self, engine: &Engine, txn: &Txn, scan: &Scan) -> Attempt<RowWalk> {
        let table = scan.table.table();
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            None => {
                let Some(Unread {
                    search,
                    interval,
                    cuts,
                }) = self.intervals.last()
                else {
                    return Ok(RowWalk::default());
                };
                if let Some(part) = scan.access.reordered.get(*cuts) {
                    return self
                        .cut(engine, txn, scan, *part)
                        .map(|()| RowWalk::default());
                }
                (self.search, self.at) = (*search, txn.snapshot());
                if interval.is_key {
                    let row = engine.get(txn, table, &interval.low)?;
                    self.intervals.pop();
                    return Ok(row.into());
                }
                let range = || interval.range(scan.access.reverse);
                let index = scan.access.searches[*search].index.as_ref();
                let entries = match index.filter(|_| self.may_give_entries) {
                    Some(index) => engine.index_entries(txn, table, index, range())?,
                    None => None,
                };
                self.gives_entries = entries.is_some();
                let cursor = match (entries, index) {
                    (Some(entries), _) => RangeCursor::Tree(entries),
                    (None, None) => RangeCursor::Tree(engine.range(txn, table, range())?),
                    (None, Some(index)) => {
                        let rows = engine.index_range(txn, table, index, range())?;
                        let first = scan.reads_first.unwrap_or(usize::MAX);
                        RangeCursor::Index(Box::new(rows.with_expected_rows(first)))
                    }
                };
                self.intervals.pop();
                self.cursor.insert(Box::new(cursor))
            }
        };
        let rows = match &mut **cursor {
            RangeCursor::Tree(cursor) => cursor
                .next_block(engine)?
                .map(|block| RowWalk::of_block(&block))
                .transpose()?,
            RangeCursor::Index(cursor) => {
                if let Some(rows) = &self.wanted {
                    cursor.intersect(txn, rows);
                }
                cursor.next_rows(engine, txn)?.map(RowWalk::from)
            }
        };
        if rows.is_none() {
            self.cursor = None;
        }
        Ok(rows.unwrap_or_default())
    }
}
