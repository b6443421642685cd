//! Reads rows in the order of their distance from a vector, for as long as the reader asks.
//!
//! It works in *rounds*. Each finds more candidates than the last, and gives those beyond the last distance so far:
//!
//! 1. searches of the index, until they would cost more than a scan;
//! 2. parallel queries for the keys of the nearest rows;
//! 3. one sort of all rows.
//!
//! An index can miss a row. If a later round finds that row too late for its place, it is left out. So that a filter
//! does not lose its few rows this way, no row is given until one round has found all that are wanted.

use std::collections::VecDeque;

use aurora_datum::custom::Embedding;
use aurora_datum::{Datum, Error, Result};
use aurora_engine::{Index, RowView, VectorReader, VectorStep};
use aurora_page::{DataType, ValueRef};
use aurora_runtime::InstanceVolume;
use aurora_scan::each_row;
use aurora_scan::expr::Expr as Lowered;
use aurora_sql_plan::{Nearest, Scan, SortKey};
use aurora_sql_system::client::{Counted, Event};
use aurora_vector::{Failure, Key, Method, Neighbor, compare_distances};

use super::is_shut;
use super::scan_method::starts_pushed;
use crate::execute::env::{Env, internal};
use crate::execute::operator::{Node, Operator};
use crate::execute::parallel_query::batches::Batches;
use crate::execute::parallel_query::push_down::{Lowering, column_of};
use crate::execute::rows::restore;
use crate::execute::sort::SortedRuns;
use crate::execute::sort::sorter::{Direction, Sorted};

/// The factors by which the rounds grow. A parallel query reads the whole table each time.
const INDEX_GROWTH: usize = 4;
const PUSHED_GROWTH: usize = 16;
/// Candidates cannot spill, unlike the rows of the final sort.
const CANDIDATES_MAX: usize = 1 << 16;
/// Rows that are held back keep their pages in memory. Beyond so many, they are read again.
const HELD_ROWS_MAX: usize = 128;
/// The queue of an index is searched row by row if it has at most so many entries, or this share of the table.
const QUEUE_ROWS: usize = 2000;
const TABLE_ROWS_PER_QUEUED: usize = 32;

#[derive(Clone, Copy, PartialEq)]
enum Round {
    Index { count: usize, probes: usize },
    Pushed { count: usize },
    Sort,
    Ended,
}

pub(in crate::execute) struct NearestScan<'p> {
    scan: &'p Scan,
    nearest: &'p Nearest,
    query: Vec<u8>,
    next_round: Round,
    candidates: VecDeque<Neighbor>,
    /// The index that has found the candidates, if one has.
    found_by: Option<&'p Index>,
    /// Candidates that have passed the conditions.
    held: VecDeque<(Neighbor, Option<RowView>)>,
    sorted: Option<Sorted<'p>>,
    /// The distance of the last candidate that was given.
    given_to: Option<f64>,
}

fn with_reader<T>(
    env: &Env<'_, '_>,
    scan: &Scan,
    index: &Index,
    read: impl FnOnce(VectorReader<'_, InstanceVolume>) -> Result<T, Failure>,
) -> Result<T> {
    /// A step takes microseconds.
    const STEPS_PER_CHECK: u32 = 256;
    let steps = std::cell::Cell::new(0_u32);
    let run = |step: &mut VectorStep<'_, InstanceVolume>| -> Result<(), Failure> {
        steps.set(steps.get().wrapping_add(1));
        if steps.get().is_multiple_of(STEPS_PER_CHECK) {
            env.check_interrupt()?;
        }
        Ok(env.step(|engine, txn| step(engine, txn))?)
    };
    read(VectorReader {
        table: scan.table.table(),
        index,
        run: &run,
    })
    .map_err(|failure| {
        failure
            .downcast::<Error>()
            .map_or_else(|other| internal(&other.to_string()), |error| *error)
    })
}

/// The scan's index, unless the session asks for exact searches.
pub(in crate::execute) fn enabled_index<'p>(
    env: &Env<'_, '_>,
    nearest: &'p Nearest,
) -> Option<&'p Index> {
    let is_enabled = env
        .run
        .settings
        .others
        .get("enable_indexscan")
        .is_none_or(|value| value == "on");
    nearest.index.as_deref().filter(|_| is_enabled)
}

/// For EXPLAIN: the number of changes that the linker has yet to handle.
pub(in crate::execute) fn queued_changes(
    env: &Env<'_, '_>,
    scan: &Scan,
    index: &Index,
) -> Result<String> {
    let queue = with_reader(env, scan, index, |reader| {
        reader.queue(Key(0), CANDIDATES_MAX)
    })?;
    Ok(match queue.len() {
        CANDIDATES_MAX => format!("at least {CANDIDATES_MAX}"),
        count => count.to_string(),
    })
}

fn setting(env: &Env<'_, '_>, name: &str) -> Result<usize> {
    Ok(env.run.settings.show(name)?.parse().unwrap_or(1))
}

/// The parallel query for the distances and keys of the nearest rows, if the storage nodes can compute the distance.
/// Also says whether it tests all conditions.
pub(in crate::execute) fn pushed_nearest<'p>(
    mut lowering: Lowering<'_, '_, 'p>,
    nearest: &'p Nearest,
) -> Result<Option<(aurora_session::Scan, bool)>> {
    const DISTANCE: &str = "distance";
    let scan = lowering.scan;
    let column = nearest.operands()[0]
        .as_slot()
        .and_then(|slot| column_of(scan, slot));
    let (Some(column), Some(distance)) = (column, lowering.lower(&nearest.distance)?) else {
        return Ok(None);
    };
    let (pushed, remaining) = lowering.filtered()?;
    let stored = scan.table.table().schema.columns();
    let mut columns = vec![(DISTANCE.to_owned(), distance)];
    columns.extend(scan.table.key().into_iter().map(|at| {
        (
            format!("key {at}"),
            Lowered::column(stored[at].name.clone()),
        )
    }));
    let has_vector =
        Lowered::Not(Lowered::IsNull(Lowered::column(column.name.clone()).into()).into());
    let sorted = pushed.filter([&has_vector]).and_then(|rows| {
        rows.select(&columns)?
            .sort(vec![(DISTANCE.to_owned(), false)])
    });
    Ok(sorted.ok().map(|sorted| (sorted, remaining.is_empty())))
}

impl<'p> NearestScan<'p> {
    pub fn new(scan: &'p Scan, nearest: &'p Nearest) -> NearestScan<'p> {
        NearestScan {
            scan,
            nearest,
            query: Vec::new(),
            next_round: Round::Ended,
            candidates: VecDeque::new(),
            found_by: None,
            held: VecDeque::new(),
            sorted: None,
            given_to: None,
        }
    }

    fn first_round(&self, env: &Env<'_, 'p>) -> Result<Round> {
        // A round holds back its farthest rows, and a sort by further keys reads one row ahead.
        let count = self.nearest.candidates + 2;
        Ok(
            match enabled_index(env, self.nearest)
                .and_then(Index::vector_options)
                .map(|it| it.method)
            {
                Some(Method::Hnsw { .. }) => Round::Index {
                    count: count.max(setting(env, "hnsw.ef_search")?),
                    probes: 0,
                },
                Some(Method::IvfFlat { .. }) => Round::Index {
                    count: 2 * count,
                    probes: setting(env, "ivfflat.probes")?,
                },
                None => Round::Pushed {
                    count: 2 * self.nearest.wanted + 2,
                },
            },
        )
    }

    fn search_index(
        &mut self,
        env: &Env<'_, 'p>,
        count: usize,
        probes: usize,
    ) -> Result<Vec<Neighbor>> {
        let nearest = self.nearest;
        (self.next_round, self.found_by) = (Round::Pushed { count }, nearest.index.as_deref());
        let Some(index) = self.found_by.filter(|_| count <= CANDIDATES_MAX) else {
            return Ok(Vec::new());
        };
        let queue_max =
            (nearest.table_rows / TABLE_ROWS_PER_QUEUED).clamp(QUEUE_ROWS, CANDIDATES_MAX);
        let Some(found) = with_reader(env, self.scan, index, |reader| {
            reader.nearest(&self.query, count, probes, queue_max)
        })?
        else {
            return Ok(Vec::new());
        };
        env.run.settings.count_all(
            Counted::index(self.scan.table.table(), Some(index.name())),
            &[(Event::Scan, 1), (Event::Read, found.len() as u64)],
        );
        let (count, probes) = (count * INDEX_GROWTH, probes * 2);
        self.next_round = match count <= Nearest::candidates_max(nearest.table_rows) {
            true => Round::Index { count, probes },
            false => Round::Pushed { count },
        };
        Ok(found)
    }

    fn search_storage(&mut self, env: &mut Env<'_, 'p>, mut count: usize) -> Result<Vec<Neighbor>> {
        let (scan, mut found) = (self.scan, Vec::new());
        (self.next_round, self.found_by) = (Round::Sort, None);
        if !starts_pushed(env, scan)? {
            return Ok(found);
        }
        let Some((pushed, is_filtered)) =
            pushed_nearest(Lowering::to_run(env, scan, &[]), self.nearest)?
        else {
            return Ok(found);
        };
        if !is_filtered {
            count = count.max(INDEX_GROWTH * self.nearest.candidates);
        }
        if count > CANDIDATES_MAX {
            return Ok(found);
        }
        let Some(mut batches) = Batches::start(env, &pushed.limit(count), Vec::new(), scan)? else {
            return Ok(found);
        };
        while let Some(batch) = batches.take_rows(env, usize::MAX)? {
            let key_types = scan
                .table
                .key()
                .into_iter()
                .map(|at| scan.table.columns[at].stored);
            let arrays = batch.columns().iter().map(|array| &**array);
            let read: Result<_, String> = each_row(
                &Vec::from_iter([DataType::Float64].into_iter().chain(key_types).zip(arrays)),
                |values| {
                    let key =
                        Vec::from_iter(values[1..].iter().map(|value| ValueRef::to_owned(*value)));
                    let row = scan
                        .table
                        .table()
                        .key(&key)
                        .map_err(|error| error.to_string())?
                        .to_vec();
                    if let ValueRef::Float64(distance) = values[0] {
                        found.push(Neighbor {
                            distance,
                            id: 0,
                            row,
                        });
                    }
                    Ok(())
                },
            );
            read.map_err(|fault| internal(&fault))?;
        }
        if found.len() == count {
            self.next_round = Round::Pushed {
                count: count * PUSHED_GROWTH,
            };
        }
        Ok(found)
    }

    /// Each sorted row has the distance, and then the scan's columns.
    fn sort_all(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let nearest = self.nearest;
        let key = (
            &nearest.distance,
            Direction::of(&SortKey::ascending(nearest.distance.clone())),
        );
        let rows = Node::unordered(self.scan);
        let mut runs = SortedRuns::new(rows, std::iter::once(key), 0, &nearest.slots);
        runs.open(env)?;
        self.sorted = runs.next(env, usize::MAX)?;
        self.next_round = Round::Ended;
        Ok(())
    }

    fn is_new(&self, distance: f64) -> bool {
        self.given_to
            .is_none_or(|given| compare_distances(distance, given).is_gt())
    }

    /// Returns false if no round with candidates is left.
    fn begin_round(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.held.clear();
        let mut found = match self.next_round {
            Round::Index { count, probes } => self.search_index(env, count, probes)?,
            Round::Pushed { count } => self.search_storage(env, count)?,
            Round::Sort => return self.sort_all(env).map(|()| false),
            Round::Ended => return Ok(false),
        };
        // More rows may have the farthest distance, and the next round could not tell which of them were given.
        let farthest = found.last().map_or(0.0, |it| it.distance);
        found.retain(|it| {
            self.is_new(it.distance) && compare_distances(it.distance, farthest).is_lt()
        });
        self.candidates = found.into();
        Ok(true)
    }

    fn row_of(&self, env: &Env<'_, 'p>, candidate: &Neighbor) -> Result<Option<RowView>> {
        match self.found_by {
            Some(index) => Ok(with_reader(env, self.scan, index, |reader| {
                reader.row_of(candidate.id, &candidate.row)
            })?
            .map(|(row, _)| row)),
            None => {
                env.step(|engine, txn| engine.get(txn, self.scan.table.table(), &candidate.row))
            }
        }
    }

    fn decode(&self, env: &mut Env<'_, 'p>, row: &RowView) -> Result<()> {
        let at = env.snapshot()?;
        for &(position, slot) in &self.scan.columns {
            env.slots[slot] =
                env.read_value(&self.scan.table.columns[position], position, (row, at))?;
        }
        Ok(())
    }

    /// Tests candidates until one round has given `rows` rows, or only the sort is left.
    fn hold(&mut self, env: &mut Env<'_, 'p>, rows: usize) -> Result<()> {
        let scan = self.scan;
        while self.held.len() < rows {
            env.tick()?;
            let Some(candidate) = self.candidates.pop_front() else {
                if self.begin_round(env)? {
                    continue;
                }
                break;
            };
            let Some(row) = self.row_of(env, &candidate)? else {
                continue;
            };
            if !scan.conditions.is_empty() {
                self.decode(env, &row)?;
            }
            if env.passes(&scan.conditions)? {
                let row = (self.held.len() < HELD_ROWS_MAX).then_some(row);
                self.held.push_back((candidate, row));
            }
        }
        Ok(())
    }
}

impl<'p> Operator<'p> for NearestScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (scan, nearest) = (self.scan, self.nearest);
        *self = NearestScan::new(scan, nearest);
        if is_shut(env, &Vec::from_iter(&scan.gate))? {
            return Ok(());
        }
        let query = env.value(&nearest.operands()[1])?;
        self.next_round = Round::Sort;
        if !query.is_null() && env.run.read_locks_of(scan).is_none() {
            (self.query, self.next_round) = (Embedding::bytes_of(&query), self.first_round(env)?);
        }
        self.hold(env, nearest.wanted)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        loop {
            self.hold(env, 1)?;
            let Some((candidate, row)) = self.held.pop_front() else {
                break;
            };
            if let Some(row) =
                row.map_or_else(|| self.row_of(env, &candidate), |row| Ok(Some(row)))?
            {
                self.given_to = Some(candidate.distance);
                return self.decode(env, &row).map(|()| true);
            }
        }
        let Some(mut sorted) = self.sorted.take() else {
            return Ok(false);
        };
        while let Some(row) = sorted.peek() {
            let is_given = matches!(row[0], Datum::Float8(distance) if !self.is_new(distance));
            restore(env.slots, &self.nearest.slots, &row[1..]);
            sorted.advance()?;
            if !is_given {
                self.sorted = Some(sorted);
                return Ok(true);
            }
        }
        Ok(false)
    }
}
