//! A set of the keys of any number of rows.
//!
//! The newest keys are in a hash table, which is written out as a sorted run when it is full. Runs of similar size are
//! merged, so there are few. A lookup reads a block of a run only if the run's range and its Bloom filter admit the key.

use std::hash::BuildHasher;
use std::sync::Arc;

use aurora_datum::Result;
use aurora_page::KeyBuf;
use aurora_runtime::TempBlock;
use aurora_sql_catalog::SqlTable;
use rustc_hash::{FxBuildHasher, FxHashSet};

use super::{SpillFile, failed};
use crate::execute::env::{Env, Run};

const BLOCK_BYTES: usize = 8 << 10;
const KEYS_PER_FILTER_WORD: usize = 4;

#[derive(Default)]
pub(in crate::execute) struct RowKeys<'p> {
    recent: FxHashSet<KeyBuf>,
    recent_bytes: usize,
    /// The largest first.
    runs: Vec<KeyRun<'p>>,
}

/// Keys in ascending order. In a block, each follows its length of two bytes.
struct KeyRun<'p> {
    file: Arc<SpillFile<'p>>,
    /// Each block with its last key.
    blocks: Vec<(KeyBuf, TempBlock)>,
    unwritten: Vec<u8>,
    filter: Vec<u64>,
    len: usize,
}

fn with_table(table: &SqlTable, key: &[u8]) -> KeyBuf {
    let mut whole = KeyBuf::from_slice(&table.table().id.0.to_be_bytes());
    whole.extend_from_slice(key);
    whole
}

fn keys_in(mut block: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = block.split_first_chunk()?;
        let (key, rest) = rest.split_at_checked(u16::from_le_bytes(*length).into())?;
        block = rest;
        Some(key)
    })
}

impl<'p> RowKeys<'p> {
    pub fn contains(&self, table: &SqlTable, key: &[u8]) -> Result<bool> {
        let key = with_table(table, key);
        let mut is_found = self.recent.contains(&key);
        for run in &self.runs {
            is_found = is_found || run.contains(&key)?;
        }
        Ok(is_found)
    }

    pub fn insert(&mut self, env: &Env<'_, 'p>, table: &SqlTable, key: &[u8]) -> Result<()> {
        self.recent.insert(with_table(table, key));
        self.recent_bytes += size_of::<KeyBuf>() + key.len();
        match self.recent_bytes > env.run.memory.for_buffers() / 2 {
            true => self.spill(env),
            false => Ok(()),
        }
    }

    #[cold]
    fn spill(&mut self, env: &Env<'_, 'p>) -> Result<()> {
        let mut keys = Vec::from_iter(self.recent.drain());
        self.recent_bytes = 0;
        keys.sort_unstable();
        let mut newest = KeyRun::new(env.run, keys.len())?;
        keys.iter().try_for_each(|key| newest.push(key))?;
        newest.end_block()?;
        while let Some(older) = self.runs.pop_if(|older| older.len < 2 * newest.len) {
            newest = older.merged(env, &newest)?;
        }
        self.runs.push(newest);
        Ok(())
    }
}

impl<'p> KeyRun<'p> {
    fn new(run: &'p Run, len: usize) -> Result<KeyRun<'p>> {
        let words_max = run.memory.for_buffers() / size_of::<u64>();
        Ok(KeyRun {
            file: SpillFile::new(run)?,
            blocks: Vec::new(),
            unwritten: Vec::new(),
            filter: vec![0; (len / KEYS_PER_FILTER_WORD).min(words_max) + 1],
            len,
        })
    }

    /// The word of the filter that stands for a key, and the bits that the key sets there.
    fn filter_bits(&self, key: &[u8]) -> (usize, u64) {
        let hash = FxBuildHasher.hash_one(key);
        let bits = (0..4).fold(0_u64, |bits, at| bits | 1 << (hash >> (6 * at) & 63));
        ((hash >> 24) as usize % self.filter.len(), bits)
    }

    fn push(&mut self, key: &[u8]) -> Result<()> {
        let (word, bits) = self.filter_bits(key);
        self.filter[word] |= bits;
        self.unwritten.extend((key.len() as u16).to_le_bytes());
        self.unwritten.extend_from_slice(key);
        match self.unwritten.len() >= BLOCK_BYTES {
            true => self.end_block(),
            false => Ok(()),
        }
    }

    fn end_block(&mut self) -> Result<()> {
        if let Some(last) = keys_in(&self.unwritten).last() {
            self.blocks
                .push((KeyBuf::from_slice(last), self.file.append(&self.unwritten)?));
        }
        self.unwritten.clear();
        Ok(())
    }

    fn read(&self, block: TempBlock) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.file.temp.read(block, &mut bytes).map_err(failed)?;
        Ok(bytes)
    }

    fn contains(&self, key: &KeyBuf) -> Result<bool> {
        if self.blocks.last().is_none_or(|(last, _)| last < key) {
            return Ok(false);
        }
        let (word, bits) = self.filter_bits(key);
        if self.filter[word] & bits != bits {
            return Ok(false);
        }
        let bytes =
            self.read(self.blocks[self.blocks.partition_point(|(last, _)| last < key)].1)?;
        Ok(keys_in(&bytes).any(|stored| stored == &key[..]))
    }

    fn merged(&self, env: &Env<'_, 'p>, other: &KeyRun<'p>) -> Result<KeyRun<'p>> {
        let mut merged = KeyRun::new(env.run, self.len + other.len)?;
        // For each run: its unread blocks, and the remaining keys of one block with the smallest last.
        let mut sides = [self, other].map(|run| (run, run.blocks.iter(), Vec::<KeyBuf>::new()));
        loop {
            for (run, blocks, keys) in &mut sides {
                if keys.is_empty()
                    && let Some((_, block)) = blocks.next()
                {
                    env.check_interrupt()?;
                    keys.extend(keys_in(&run.read(*block)?).map(KeyBuf::from_slice));
                    keys.reverse();
                }
            }
            let unfinished = sides
                .iter_mut()
                .map(|side| &mut side.2)
                .filter(|keys| !keys.is_empty());
            match unfinished
                .min_by(|a, b| a.last().cmp(&b.last()))
                .and_then(Vec::pop)
            {
                Some(key) => merged.push(&key)?,
                None => return merged.end_block().map(|()| merged),
            }
        }
    }
}
