//! Reads all rows of an operator, for a join, an aggregate or a sort.
//!
//! If the operator only streams the batches of a scan, copies of it work on all cores:
//!
//! ```text
//!                     ┌─ morsel ─> lane: filter, probe, compute ─> chunk ─┐
//! scan ── batches ──> ├─ morsel ─> lane: filter, probe, compute ─> chunk ─┼──> the reader, in the order of the morsels
//!                     └─ morsel ─> lane: filter, probe, compute ─> chunk ─┘
//! ```
//!
//! The rows come in the same order as from one thread, so the sums of floats and the ties of a sort do not vary.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;

use aurora_datum::{Datum, Result};
use aurora_memory::Share;

use super::env::{Caches, Env, internal};
use super::operator::{Node, is_shareable};
use super::rows::bytes_of;
use super::threads::{in_parallel, threads};
use super::work::{Cost, Meter};
use crate::plan::{Expr, Slot};

const MORSEL_ROWS: usize = 4096;
/// More lanes than threads even out the morsels that take longer.
const LANES_PER_THREAD: usize = 4;
/// The chunks take at most this share of the memory limit.
const MEMORY_SHARE: usize = 8;
const LANE_BYTES_MAX: usize = 4 << 20;
/// The chunk of a single thread stays in the CPU cache.
const SERIAL_BYTES_MAX: usize = 64 << 10;

/// Rows of one width, each with the hash of its key.
#[derive(Default)]
pub(super) struct Chunk {
    /// The current row is pushed here, and ended by [`Chunk::end_row`].
    pub values: Vec<Datum>,
    hashes: Vec<u32>,
    width: usize,
    bytes: usize,
}

impl Chunk {
    #[inline]
    pub fn push_values<'p>(
        &mut self,
        env: &mut Env<'_, 'p>,
        exprs: impl IntoIterator<Item = &'p Expr>,
    ) -> Result<()> {
        for expr in exprs {
            self.values.push(env.value(expr)?);
        }
        Ok(())
    }

    /// `hash` is given the row.
    #[inline]
    pub fn end_row(&mut self, hash: impl FnOnce(&[Datum]) -> u32) {
        let row = &self.values[self.hashes.len() * self.width..];
        self.width = row.len();
        self.bytes += bytes_of(row) + size_of::<u32>();
        self.hashes.push(hash(row));
    }

    pub fn len(&self) -> usize {
        self.hashes.len()
    }

    pub fn rows(&self) -> impl Iterator<Item = (&[Datum], u32)> {
        let row = |index: usize| &self.values[index * self.width..][..self.width];
        (0..self.len()).map(move |index| (row(index), self.hashes[index]))
    }

    /// Visits the rows, whose values may be moved.
    #[inline]
    pub fn drain(&mut self, mut visit: impl FnMut(&mut [Datum], u32) -> Result<()>) -> Result<()> {
        for (index, hash) in self.hashes.iter().enumerate() {
            visit(&mut self.values[index * self.width..][..self.width], *hash)?;
        }
        Ok(())
    }

    pub fn clear(&mut self) {
        self.values.clear();
        self.hashes.clear();
        self.bytes = 0;
    }

    /// Adds rows up to a size. Returns whether the input may have more.
    fn fill<'p>(
        &mut self,
        env: &mut Env<'_, 'p>,
        input: &mut Node<'p>,
        shape: &impl Shape<'p>,
        bytes_max: usize,
    ) -> Result<bool> {
        while self.bytes < bytes_max {
            if !input.next(env)? {
                return Ok(false);
            }
            shape.write(env, self)?;
        }
        Ok(true)
    }
}

/// What the reader keeps of each row.
pub(super) trait Shape<'p>: Sync {
    /// Adds any number of rows for the current one.
    fn write(&self, env: &mut Env<'_, 'p>, chunk: &mut Chunk) -> Result<()>;

    /// The expressions that `write` computes.
    fn exprs(&self) -> Vec<&'p Expr>;
}

/// A copy of the input, with slots of its own.
struct Lane<'p> {
    input: Node<'p>,
    slots: Vec<Datum>,
    caches: Caches<'p>,
    chunk: Chunk,
    /// Whether its morsel may give more rows.
    is_running: bool,
}

/// Hands the remaining rows of an open input to `take`, in their order and some chunks at a time.
pub(super) fn read_chunks<'p>(
    env: &mut Env<'_, 'p>,
    input: &mut Node<'p>,
    shape: &impl Shape<'p>,
    mut take: impl FnMut(&mut Env<'_, 'p>, &mut [&mut Chunk]) -> Result<()>,
) -> Result<()> {
    let bytes_max = env.run.memory.for_buffers() / MEMORY_SHARE;
    if input.fork().is_some() && is_shareable(shape.exprs()) {
        return read_in_lanes(env, input, shape, bytes_max, take);
    }
    let mut chunk = Chunk::default();
    loop {
        let has_more = chunk.fill(env, input, shape, bytes_max.min(SERIAL_BYTES_MAX))?;
        take(env, &mut [&mut chunk])?;
        if !has_more {
            return Ok(());
        }
        chunk.clear();
    }
}

fn read_in_lanes<'p>(
    env: &mut Env<'_, 'p>,
    input: &mut Node<'p>,
    shape: &impl Shape<'p>,
    bytes_max: usize,
    mut take: impl FnMut(&mut Env<'_, 'p>, &mut [&mut Chunk]) -> Result<()>,
) -> Result<()> {
    let (run, lanes_max) = (env.run, threads() * LANES_PER_THREAD);
    let share = Share::join();
    let (mut busy, mut idle) = (VecDeque::<Lane<'p>>::new(), Vec::new());
    let (mut morsel_rows, mut fetching) = (MORSEL_ROWS, Cost::default());
    let no_source = || internal("an input has lost its scan");
    loop {
        while busy.len() < lanes_max {
            let source = input.source().ok_or_else(no_source)?;
            let meter = run.analyze.then(|| Meter::start(run.is_timed));
            let morsel = source.take_morsel(env, morsel_rows)?;
            fetching.add(meter.map(Meter::stop).unwrap_or_default());
            let Some(morsel) = morsel else {
                break;
            };
            let mut lane = match idle.pop() {
                Some(lane) => lane,
                None => Lane::new(env, input.fork().ok_or_else(no_source)?),
            };
            lane.input.source().ok_or_else(no_source)?.feed(morsel);
            lane.is_running = true;
            busy.push_back(lane);
        }
        if busy.is_empty() {
            for lane in idle {
                lane.hand_in_counts(env, std::mem::take(&mut fetching));
            }
            return Ok(());
        }
        let bytes_max = (bytes_max.min(share.bytes()) / lanes_max).clamp(1, LANE_BYTES_MAX);
        let has_room = |lane: &&mut Lane<'p>| lane.is_running && lane.chunk.bytes < bytes_max;
        let ready = busy.iter_mut().filter(has_room).collect();
        in_parallel(run, env.waiter, ready, |lane: &mut Lane<'p>, waiter| {
            let (slots, caches) = (&mut lane.slots, &mut lane.caches);
            let env = &mut Env::new(run, slots, caches, waiter.host, waiter.deadline);
            lane.is_running = lane.chunk.fill(env, &mut lane.input, shape, bytes_max)?;
            Ok(())
        })?;
        // The lanes behind one that has not finished must wait for it. Smaller morsels make that rare.
        let finished = busy.iter().take_while(|lane| !lane.is_running).count();
        morsel_rows = match finished < busy.len() {
            true => morsel_rows.div_ceil(2),
            false => (morsel_rows + morsel_rows.div_ceil(8)).min(MORSEL_ROWS),
        };
        let in_turn = busy.iter_mut().take(finished + 1);
        let mut chunks: Vec<_> = in_turn.map(|lane| &mut lane.chunk).collect();
        take(env, &mut chunks)?;
        chunks.into_iter().for_each(Chunk::clear);
        idle.extend(busy.drain(..finished));
        env.check_interrupt()?;
    }
}

impl<'p> Lane<'p> {
    fn new(env: &Env<'_, 'p>, input: Node<'p>) -> Lane<'p> {
        Lane {
            input,
            slots: env.slots.to_vec(),
            caches: Caches::default(),
            chunk: Chunk::default(),
            is_running: false,
        }
    }

    /// `fetching` is the cost of morsels, which the reader has taken from below all these operators.
    fn hand_in_counts(self, env: &mut Env<'_, 'p>, fetching: Cost) {
        let threads = env.run.usage.threads.load(Ordering::Relaxed);
        for (plan, counts) in self.caches.counts {
            let all = env.caches.counts.entry(plan).or_default();
            all.add_share(&counts, threads);
            all.cost.add(fetching);
        }
    }
}

/// Some values, then some slots.
pub(super) struct ValuesAndSlots<'s, 'p> {
    pub values: Vec<&'p Expr>,
    pub slots: &'s [Slot],
    /// The hash of the values, if they are a key.
    pub hash: Option<fn(&[Datum]) -> u32>,
}

impl<'p> Shape<'p> for ValuesAndSlots<'_, 'p> {
    #[inline]
    fn write(&self, env: &mut Env<'_, 'p>, chunk: &mut Chunk) -> Result<()> {
        chunk.push_values(env, self.values.iter().copied())?;
        let kept = self.slots.iter().map(|slot| env.slots[*slot].clone());
        chunk.values.extend(kept);
        chunk.end_row(|row| self.hash.map_or(0, |hash| hash(&row[..self.values.len()])));
        Ok(())
    }

    fn exprs(&self) -> Vec<&'p Expr> {
        self.values.clone()
    }
}
