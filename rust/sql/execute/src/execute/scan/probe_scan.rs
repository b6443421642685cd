//! Reads the rows that inverted indexes find.

use aurora_datum::Result;
use aurora_engine::{Attempt, KeySearch, RowView, SearchCursor, Txn};
use aurora_page::Lsn;
use aurora_session::{Engine, ForkSafe};
use aurora_sql_plan::key_search::Cover;
use aurora_sql_plan::{Expr, Probes, Scan, Slot, SlotSet};

use super::tally::Tally;
use super::{gates_of, is_shut};
use crate::execute::env::Env;
use crate::execute::operator::Operator;

/// The most rows that are made from their primary keys at once.
const KEY_ROWS: usize = 256;

pub(in crate::execute) struct ProbeScan<'p> {
    scan: &'p Scan,
    probes: &'p Probes,
    gates: Vec<&'p Expr>,
    reader: ForkSafe<Reader>,
    /// The work for a row that is certain to be in the searched set, and for any other row.
    if_exact: RowWork<'p>,
    otherwise: RowWork<'p>,
    tally: Tally<'p>,
}

#[derive(Default)]
struct RowWork<'p> {
    conditions: Vec<&'p Expr>,
    /// The columns that the conditions read, and those that only a row that passes needs.
    tested: Vec<(usize, Slot)>,
    others: Vec<(usize, Slot)>,
}

impl<'p> RowWork<'p> {
    /// `decided` has the positions of the conditions that need no test.
    fn new(scan: &'p Scan, probes: &Probes, decided: &[usize]) -> RowWork<'p> {
        let (mut work, mut tested) = (RowWork::default(), SlotSet::new());
        for (position, condition) in scan.conditions.iter().enumerate() {
            if !decided.contains(&position) {
                condition.add_slots(&mut tested);
                work.conditions.push(condition);
            }
        }
        for column @ (_, slot) in &scan.columns {
            if tested.contains(slot) {
                work.tested.push(*column);
            } else if probes
                .output
                .as_ref()
                .is_none_or(|output| output.contains(slot))
            {
                work.others.push(*column);
            }
        }
        work
    }

    fn needs(&self, scan: &Scan) -> Needs {
        let mut columns = self.tested.iter().chain(&self.others);
        if self.conditions.is_empty() && self.others.is_empty() {
            Needs::Count
        } else if columns.all(|(position, _)| scan.table.table().is_kept_in_key(*position)) {
            Needs::Keys
        } else {
            Needs::Rows
        }
    }
}

/// What the scan needs of the rows that are certain to be in the searched set.
#[derive(Clone, Copy, Default, PartialEq)]
enum Needs {
    Count,
    Keys,
    #[default]
    Rows,
}

#[derive(Default)]
struct Reader {
    cursor: Option<SearchCursor>,
    needs: Needs,
    rows: std::vec::IntoIter<RowView>,
    /// The rows that pass and have no column to decode.
    counted: usize,
    /// Whether `rows` are certain to be in the searched set.
    is_exact: bool,
    at: Lsn,
}

impl Reader {
    /// Reads the next rows, which may be none. A halt loses no place.
    fn fetch(&mut self, engine: &Engine, txn: &Txn) -> Attempt<()> {
        let Some(cursor) = &mut self.cursor else {
            return Ok(());
        };
        let Some(ready) = cursor.advance(engine, txn)? else {
            self.cursor = None;
            return Ok(());
        };
        (self.is_exact, self.at) = (cursor.is_exact(txn), cursor.at());
        match self.needs {
            _ if ready == 0 => {}
            Needs::Count if self.is_exact => {
                cursor.skip_keys();
                self.counted = ready;
            }
            Needs::Keys if self.is_exact => self.rows = cursor.take_key_rows(KEY_ROWS)?.into_iter(),
            _ => {
                self.rows = cursor
                    .next_rows(engine, txn)?
                    .unwrap_or_default()
                    .into_iter()
            }
        }
        Ok(())
    }
}

impl<'p> ProbeScan<'p> {
    pub fn new(scan: &'p Scan, probes: &'p Probes) -> ProbeScan<'p> {
        ProbeScan {
            scan,
            probes,
            gates: gates_of(scan),
            reader: ForkSafe::new(Reader::default()),
            if_exact: RowWork::default(),
            otherwise: RowWork::new(scan, probes, &[]),
            tally: Tally::new(scan),
        }
    }
}

fn decode(
    env: &mut Env<'_, '_>,
    scan: &Scan,
    columns: &[(usize, Slot)],
    row: (&RowView, Lsn),
) -> Result<()> {
    for &(position, slot) in columns {
        env.slots[slot] = env.read_value(&scan.table.columns[position], position, row)?;
    }
    Ok(())
}

impl<'p> Operator<'p> for ProbeScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (scan, probes, run, reader) = (self.scan, self.probes, env.run, self.reader.get_mut());
        *reader = Reader::default();
        if is_shut(env, &self.gates)? {
            return Ok(());
        }
        self.tally.begin_run(env);
        let (mut covers, mut decided) = (Vec::new(), Vec::new());
        for (condition, probe) in &probes.all {
            let compute = &mut |expr| env.tick().and_then(|()| env.value(expr));
            let cover = Cover::of_probe(&scan.table, probe, &run.context, compute)?;
            decided.extend(condition.filter(|_| cover.is_exact));
            covers.push(cover);
        }
        self.if_exact = RowWork::new(scan, probes, &decided);
        if run.read_locks_of(scan).is_none() {
            reader.needs = self.if_exact.needs(scan);
        }
        let search = Cover::all(covers)
            .rows
            .unwrap_or(KeySearch::all_of(Vec::new()));
        let mut cursor = self.tally.read_step(env, |engine, txn| {
            engine.search_inverted(txn, scan.table.table(), &search)
        })?;
        if scan.access.reverse {
            cursor.reverse();
        }
        // All ranges must be opened at one snapshot, which a wait for a lock can move before the first row is read.
        while cursor.is_opening() {
            env.check_interrupt()?;
            self.tally
                .read_step(env, |engine, txn| cursor.advance(engine, txn))?;
        }
        reader.cursor = Some(cursor);
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let (scan, reader) = (self.scan, self.reader.get_mut());
        loop {
            env.tick()?;
            if reader.counted > 0 {
                reader.counted -= 1;
                return Ok(true);
            }
            let Some(row) = reader.rows.next() else {
                if reader.cursor.is_none() {
                    return Ok(false);
                }
                env.check_interrupt()?;
                self.tally
                    .read_step(env, |engine, txn| reader.fetch(engine, txn))?;
                self.tally.rows += (reader.counted + reader.rows.len()) as u64;
                continue;
            };
            let work = if reader.is_exact {
                &self.if_exact
            } else {
                &self.otherwise
            };
            decode(env, scan, &work.tested, (&row, reader.at))?;
            if env.passes(work.conditions.iter().copied())? {
                decode(env, scan, &work.others, (&row, reader.at))?;
                if let Some(locks) = env.run.read_locks_of(scan) {
                    env.step(|_, _| locks.note_row(scan, &row))?;
                }
                return Ok(true);
            }
        }
    }
}
