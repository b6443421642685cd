//! Reads all rows of a row operator, for a join, an aggregate or a sort.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Expr, Slot};

use super::env::Env;
use super::operator::Node;
use super::rows::bytes_of;

/// A chunk takes at most this share of the memory limit.
const MEMORY_SHARE: usize = 8;
/// A chunk stays in the CPU cache.
const CHUNK_BYTES_MAX: usize = 64 << 10;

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
pub(super) trait Shape<'p> {
    /// Adds any number of rows for the current one.
    fn write(&self, env: &mut Env<'_, 'p>, chunk: &mut Chunk) -> Result<()>;
}

/// Hands the remaining rows of an open input to `take`, a chunk at a time.
pub(super) fn read_chunks<'p>(
    env: &mut Env<'_, 'p>,
    input: &mut Node<'p>,
    shape: &impl Shape<'p>,
    mut take: impl FnMut(&mut Env<'_, 'p>, &mut Chunk) -> Result<()>,
) -> Result<()> {
    let bytes_max = CHUNK_BYTES_MAX.min(env.run.memory.for_buffers() / MEMORY_SHARE);
    let mut chunk = Chunk::default();
    loop {
        let has_more = chunk.fill(env, input, shape, bytes_max)?;
        take(env, &mut chunk)?;
        if !has_more {
            return Ok(());
        }
        chunk.clear();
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
}
