//! A morsel: some rows of a source, and the stages that they still have to pass.
//!
//! A morsel gives one batch at a time and keeps its place, because a join can multiply its rows without bound.

use std::sync::Arc;

use arrow_array::RecordBatch;
use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Expr, Slot};

use super::by_rows::needs_statement;
use super::evaluate::{evaluate_within, select, spread};
use super::hash::hash_rows;
use super::import::Imported;
use super::key_table::KeyTable;
use super::probe::{ColumnTable, Probe};
use super::vector::{Batch, Vector};
use crate::execute::env::{Caches, Env};
use crate::execute::expression::known::KnownResults;
use crate::execute::work::{Cost, Meter};

/// What a [`Stage::Project`] gives.
#[derive(Clone)]
pub(crate) enum Output<'p> {
    Value(&'p Expr),
    /// The values of the first slot, as those of the second.
    Slot(Slot, Slot),
    /// True where a condition holds, then values that are computed only there. All are null in the other rows.
    Filtered(&'p Expr, Vec<&'p Expr>),
}

impl<'p> Output<'p> {
    pub fn kept(slot: &Slot) -> Output<'p> {
        Output::Slot(*slot, *slot)
    }

    pub fn exprs(&self) -> Vec<&'p Expr> {
        match self {
            Output::Value(value) => vec![value],
            Output::Slot(..) => Vec::new(),
            Output::Filtered(condition, values) => [&[*condition], &values[..]].concat(),
        }
    }
}

#[derive(Clone)]
pub(crate) enum Stage<'p> {
    Filter(Vec<&'p Expr>),
    Compute(&'p [(Slot, Expr)]),
    Join(Arc<ColumnTable<'p>>),
    /// Replaces all vectors.
    Project(Arc<[Output<'p>]>),
    /// Drops each row that has the same values in these slots as an earlier row of its batch.
    DropRepeats(&'p [Slot]),
    /// Counts the rows, and the work so far, for the operator with this address.
    Count(usize),
}

impl<'p> Stage<'p> {
    fn exprs(&self) -> Vec<&'p Expr> {
        match self {
            Stage::Filter(conditions) => conditions.clone(),
            Stage::Compute(columns) => columns.iter().map(|(_, value)| value).collect(),
            Stage::Join(table) => {
                let keys = table.join.keys.iter().map(|(left, _)| left);
                keys.chain(&table.join.conditions).collect()
            }
            Stage::Project(outputs) => outputs.iter().flat_map(Output::exprs).collect(),
            Stage::DropRepeats(_) | Stage::Count(_) => Vec::new(),
        }
    }
}

/// Rows that the thread which runs their morsel computes or reads.
pub(crate) trait Source<'p>: Send {
    /// The next rows, which are about as many as a batch has.
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<Batch>;

    /// Whether the rows that it has just given were the last.
    fn is_done(&self) -> bool;
}

enum Waiting<'p> {
    Source(Box<dyn Source<'p> + 'p>),
    Arrow(RecordBatch, Imported),
    Batch(Batch),
    Probe(Box<Probe<'p>>),
}

impl<'p> Waiting<'p> {
    /// Removes the rows after the first `count`, if there are any.
    fn split_off(&mut self, count: usize) -> Option<Waiting<'p>> {
        match self {
            Waiting::Arrow(rows, imported) if rows.num_rows() > count => {
                let rest = rows.slice(count, rows.num_rows() - count);
                *rows = rows.slice(0, count);
                Some(Waiting::Arrow(rest, imported.clone()))
            }
            Waiting::Batch(batch) if batch.len > count => {
                let rest = batch.slice(count..batch.len);
                *batch = batch.slice(0..count);
                Some(Waiting::Batch(rest))
            }
            _ => None,
        }
    }
}

pub(crate) struct Morsel<'p> {
    stages: Vec<Stage<'p>>,
    /// Rows, each with the position of their next stage. The last ones come first.
    waiting: Vec<(usize, Waiting<'p>)>,
    /// Whether only the statement's own thread may run it.
    pub(super) is_serial: bool,
    /// What a helper needs in place of the subqueries in the stages.
    pub(super) known: KnownResults<'p>,
}

impl<'p> Morsel<'p> {
    pub fn of_arrow(rows: RecordBatch, imported: Imported) -> Morsel<'p> {
        Morsel::new(Waiting::Arrow(rows, imported))
    }

    pub fn of_batch(batch: Batch) -> Morsel<'p> {
        Morsel::new(Waiting::Batch(batch))
    }

    pub fn of_source(source: impl Source<'p> + 'p) -> Morsel<'p> {
        Morsel::new(Waiting::Source(Box::new(source)))
    }

    /// A morsel without rows. Its reader must finish all earlier morsels before it asks for the next.
    pub fn barrier() -> Morsel<'p> {
        Morsel {
            stages: Vec::new(),
            waiting: Vec::new(),
            is_serial: false,
            known: KnownResults::default(),
        }
    }

    fn new(rows: Waiting<'p>) -> Morsel<'p> {
        Morsel {
            stages: Vec::new(),
            waiting: vec![(0, rows)],
            is_serial: false,
            known: KnownResults::default(),
        }
    }

    pub fn then(mut self, stage: Stage<'p>) -> Morsel<'p> {
        self.is_serial |= stage.exprs().into_iter().any(needs_statement);
        self.stages.push(stage);
        self
    }

    /// Lets helpers run it, if the statement has the results of all its subqueries. Returns whether they may.
    pub(super) fn take_known_results(&mut self, caches: &Caches<'p>) -> bool {
        if self.is_serial
            && let Some(known) = KnownResults::of(caches, self.stages.iter().flat_map(Stage::exprs))
        {
            (self.known, self.is_serial) = (known, false);
        }
        !self.is_serial
    }

    /// Only a barrier is done before it has run.
    pub(super) fn is_done(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Moves the rows after the first `count` to a morsel of their own, if there are any and it has not begun.
    pub(super) fn split_off(&mut self, count: usize) -> Option<Morsel<'p>> {
        let [(0, rows)] = &mut self.waiting[..] else {
            return None;
        };
        Some(Morsel {
            waiting: vec![(0, rows.split_off(count)?)],
            stages: self.stages.clone(),
            is_serial: self.is_serial,
            known: self.known.clone(),
        })
    }

    /// The next rows that have passed all stages, of which there is at least one; `None` at the end.
    pub(super) fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Batch>> {
        while let Some((position, rows)) = self.waiting.pop() {
            env.check_interrupt()?;
            let batch = self.advance(env, position, rows)?;
            if batch.len > 0 {
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    /// Takes the first rows through the stages from `first` on, and lets the others wait.
    fn advance(
        &mut self,
        env: &mut Env<'_, 'p>,
        first: usize,
        mut rows: Waiting<'p>,
    ) -> Result<Batch> {
        let (run, waiting) = (env.run, &mut self.waiting);
        let start_meter = || run.analyze.then(|| Meter::start(run.is_timed));
        let (mut meter, mut cost, mut removed) = (start_meter(), Cost::default(), 0);
        waiting.extend(rows.split_off(run.batch_rows()).map(|rest| (first, rest)));
        let mut batch = match rows {
            Waiting::Arrow(rows, imported) => imported.batch(&rows)?,
            Waiting::Batch(batch) => batch,
            Waiting::Source(mut source) => {
                let batch = source.next(env)?;
                if !source.is_done() {
                    waiting.push((first, Waiting::Source(source)));
                }
                batch
            }
            Waiting::Probe(probe) => go_on(env, (first, probe), waiting, &mut removed)?,
        };
        for (position, stage) in self.stages.iter().enumerate().skip(first) {
            let mut computation = Computation {
                bytes_max: run.batch_bytes(),
                fitting_rows: batch.len,
            };
            let next = match stage {
                Stage::Count(plan) => {
                    let done = std::mem::replace(&mut meter, start_meter());
                    cost.add(done.map(Meter::stop).unwrap_or_default());
                    let counts = env.caches.counts.entry(*plan).or_default();
                    counts.rows += batch.len as u64;
                    counts.removed += std::mem::take(&mut removed);
                    counts.cost.add(cost);
                    continue;
                }
                _ if batch.len == 0 => continue,
                Stage::Filter(conditions) => {
                    let count = batch.len;
                    (batch, _) = select(env, conditions.iter().copied(), batch)?;
                    removed += (count - batch.len) as u64;
                    continue;
                }
                Stage::DropRepeats(slots) => Some(without_repeats(&batch, slots)),
                Stage::Compute(columns) => computation.compute(env, columns, &batch)?,
                Stage::Project(outputs) => computation.project(env, outputs, &batch)?,
                Stage::Join(table) => {
                    let keys = table.join.keys.iter().map(|(left, _)| left);
                    match computation.values(env, keys, &batch)? {
                        Some(keys) => {
                            let probe = Box::new(Probe::new(
                                table.clone(),
                                std::mem::take(&mut batch),
                                keys,
                            ));
                            Some(go_on(env, (position + 1, probe), waiting, &mut removed)?)
                        }
                        None => None,
                    }
                }
            };
            batch = next.unwrap_or_else(|| {
                let (len, step) = (batch.len, computation.fitting_rows);
                let parts = (0..len)
                    .step_by(step)
                    .map(|start| batch.slice(start..len.min(start + step)));
                waiting.extend(parts.rev().map(|part| (position, Waiting::Batch(part))));
                Batch::default()
            });
        }
        // The operator that reads this morsel by rows counts its own.
        env.caches.removed += removed;
        Ok(batch)
    }
}

/// The next rows of a join. Its other rows wait for the stage at `position`.
fn go_on<'p>(
    env: &mut Env<'_, 'p>,
    (position, mut probe): (usize, Box<Probe<'p>>),
    waiting: &mut Vec<(usize, Waiting<'p>)>,
    removed: &mut u64,
) -> Result<Batch> {
    let batch = probe.next(env, removed)?;
    if !probe.is_done() {
        waiting.push((position, Waiting::Probe(probe)));
    }
    Ok(batch)
}

fn without_repeats(batch: &Batch, slots: &[Slot]) -> Batch {
    let keys: Vec<_> = slots
        .iter()
        .filter_map(|slot| batch.vector(*slot).cloned())
        .collect();
    batch.take(KeyTable::new(keys.len()).add_new(&keys, &hash_rows(&keys, batch.len)))
}

/// Computes the vectors of a stage. Its methods give `None` if one would be too large, and the batch is then split.
struct Computation {
    bytes_max: usize,
    fitting_rows: usize,
}

impl Computation {
    fn values<'p>(
        &mut self,
        env: &mut Env<'_, 'p>,
        exprs: impl IntoIterator<Item = &'p Expr>,
        batch: &Batch,
    ) -> Result<Option<Vec<Vector>>> {
        let mut vectors = Vec::new();
        for expr in exprs {
            let vector = evaluate_within(env, expr, batch, self.bytes_max)?;
            if vector.len() < batch.len {
                self.fitting_rows = vector.len();
                return Ok(None);
            }
            vectors.push(vector);
        }
        Ok(Some(vectors))
    }

    fn compute<'p>(
        &mut self,
        env: &mut Env<'_, 'p>,
        columns: &'p [(Slot, Expr)],
        input: &Batch,
    ) -> Result<Option<Batch>> {
        let mut batch = input.clone();
        for (slot, value) in columns {
            let Some(vectors) = self.values(env, [value], &batch)? else {
                return Ok(None);
            };
            vectors
                .into_iter()
                .for_each(|vector| batch.push(Some(*slot), vector));
        }
        Ok(Some(batch))
    }

    fn project<'p>(
        &mut self,
        env: &mut Env<'_, 'p>,
        outputs: &[Output<'p>],
        input: &Batch,
    ) -> Result<Option<Batch>> {
        let mut batch = Batch::new(input.len);
        for output in outputs {
            let (slot, vectors) = match output {
                Output::Value(value) => (None, self.values(env, [*value], input)?),
                Output::Slot(source, target) => {
                    let outer = || Vector::repeated(&env.slots[*source], input.len);
                    (
                        Some(*target),
                        Some(vec![input.vector(*source).cloned().unwrap_or_else(outer)]),
                    )
                }
                Output::Filtered(condition, values) => {
                    let (passing, rows) = select(env, [*condition], input.clone())?;
                    let marks = Vector::repeated(&Datum::Bool(true), rows.len());
                    let spread_all = |values: Vec<Vector>| {
                        let all = [&marks].into_iter().chain(&values);
                        all.map(|vector| spread(vector, &rows, input.len)).collect()
                    };
                    (
                        None,
                        self.values(env, values.iter().copied(), &passing)?
                            .map(spread_all),
                    )
                }
            };
            let Some(vectors) = vectors else {
                return Ok(None);
            };
            batch.slots.extend(vectors.iter().map(|_| slot));
            batch.vectors.extend(vectors);
        }
        Ok(Some(batch))
    }
}
