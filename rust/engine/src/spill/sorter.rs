//! A stable external sort, whose output can be read from any key.

use std::sync::Arc;

use aurora_page::KeyBuf;

use crate::error::EngineError;
use crate::spill::cursor::{KeyRange, RecordCursor, sort_prefix};
use crate::spill::run::{Run, RunWriter};
use crate::spill::run_merge::MERGED_RUNS_MAX;
use crate::spill::space::SpillSpace;

/// Locates a key, and the value that follows it, in the arena.
struct Entry {
    /// The first 16 bytes of the key, which decide most comparisons.
    prefix: u128,
    at: usize,
    key_len: u32,
    value_len: u32,
}

impl Entry {
    fn record<'a>(&self, arena: &'a [u8]) -> (&'a [u8], &'a [u8]) {
        let (key, rest) = arena[self.at..].split_at(self.key_len as usize);
        (key, &rest[..self.value_len as usize])
    }
}

/// Sorts records by key. Records with equal keys keep their input order.
pub(crate) struct Sorter {
    space: Arc<SpillSpace>,
    arena: Vec<u8>,
    entries: Vec<Entry>,
    /// The runs, the oldest first, each with the number of merges that made it.
    runs: Vec<(u8, Arc<Run>)>,
}

/// The output of a [`Sorter`].
pub(crate) struct Sorted(Vec<Arc<Run>>);

impl Sorter {
    pub fn new(space: Arc<SpillSpace>) -> Sorter {
        Sorter {
            space,
            arena: Vec::new(),
            entries: Vec::new(),
            runs: Vec::new(),
        }
    }

    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Result<(), EngineError> {
        if self
            .space
            .is_full(self.arena.len() + size_of_val(&self.entries[..]))
        {
            self.spill()?;
        }
        self.entries.push(Entry {
            prefix: sort_prefix(key),
            at: self.arena.len(),
            key_len: key.len() as u32,
            value_len: value.len() as u32,
        });
        self.arena.extend_from_slice(key);
        self.arena.extend_from_slice(value);
        Ok(())
    }

    pub fn finish(mut self) -> Result<Sorted, EngineError> {
        self.spill()?;
        Ok(Sorted(self.runs.into_iter().map(|(_, run)| run).collect()))
    }

    fn spill(&mut self) -> Result<(), EngineError> {
        let arena = &self.arena;
        self.entries.sort_unstable_by(|a, b| {
            let by_key = || (a.record(arena).0, a.at).cmp(&(b.record(arena).0, b.at));
            a.prefix.cmp(&b.prefix).then_with(by_key)
        });
        let mut writer = RunWriter::new(&self.space);
        for (key, value) in self.entries.iter().map(|entry| entry.record(arena)) {
            writer.push(key, 0, value)?;
        }
        let run = writer.finish()?;
        match self.runs.last_mut() {
            Some((_, newest)) if newest.precedes(&run) => Arc::make_mut(newest).extend(&run),
            _ => self.runs.push((0, run)),
        }
        // Free the buffers, because a shortage of memory may have caused this spill.
        (self.arena, self.entries) = Default::default();
        self.merge_full_tiers()
    }

    fn merge_full_tiers(&mut self) -> Result<(), EngineError> {
        while let Some(first) = self.runs.len().checked_sub(MERGED_RUNS_MAX)
            && self.runs[first].0 == self.runs[self.runs.len() - 1].0
        {
            let inputs = self.runs[first..].iter().map(|(_, run)| run);
            let mut cursor = RecordCursor::open(inputs, KeyRange::default())?;
            let mut writer = RunWriter::new(&self.space);
            while let Some((key, value)) = cursor.peek() {
                writer.push(key, 0, value)?;
                cursor.advance()?;
            }
            self.runs[first] = (self.runs[first].0 + 1, writer.finish()?);
            self.runs.truncate(first + 1);
        }
        Ok(())
    }
}

impl Sorted {
    /// Reads the records whose keys are at least `from`.
    pub fn cursor(&self, from: &[u8]) -> Result<RecordCursor, EngineError> {
        let from = KeyBuf::from_slice(from);
        let range = KeyRange {
            low: Some(&from),
            ..KeyRange::default()
        };
        RecordCursor::open(&self.0, range)
    }
}
