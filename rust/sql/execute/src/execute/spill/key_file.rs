//! A set of keys in a temporary file, which is written once and then searched.

use aurora_datum::{Datum, Result};

use super::RowFile;
use crate::execute::env::{Env, Run};
use crate::execute::rows::hash_of;
use crate::execute::sort::sorter::{Direction, Sorter};

/// Blocks are small, because each lookup decodes one.
const BLOCK_BYTES: usize = 512;
const KEYS_PER_SAMPLE: usize = 16;

pub(in crate::execute) struct KeyFile {
    /// The distinct keys, in the order of their hashes.
    keys: RowFile,
    /// The hash of one key in `KEYS_PER_SAMPLE`, starting with the first.
    samples: Vec<u32>,
}

pub(in crate::execute) struct KeyFileWriter<'p> {
    /// A row has the hash of a key, and then the key.
    sorter: Sorter<'p>,
    width: usize,
}

impl<'p> KeyFileWriter<'p> {
    pub fn new(run: &'p Run, width: usize) -> KeyFileWriter<'p> {
        let sorter = Sorter::new(run, vec![Direction::default(); 1 + width], 1 + width);
        KeyFileWriter { sorter, width }
    }

    pub fn push(&mut self, env: &Env<'_, 'p>, key: &[Datum]) -> Result<()> {
        let hash = Datum::Int(hash_of(key).into());
        self.sorter
            .push(env.waiter, [hash].into_iter().chain(key.iter().cloned()))
    }

    pub fn finish(self, env: &mut Env<'_, 'p>) -> Result<KeyFile> {
        let (mut sorted, mut key) = (self.sorter.finish(env.waiter)?, Vec::new());
        let (mut keys, mut samples) = (RowFile::of_statement(env.run, self.width), Vec::new());
        keys.block_bytes = BLOCK_BYTES;
        while let Some([_, next @ ..]) = sorted.peek() {
            env.tick()?;
            if keys.is_empty() || key != next {
                if keys.len().is_multiple_of(KEYS_PER_SAMPLE) {
                    samples.push(hash_of(next));
                }
                keys.push(next.iter().cloned())?;
                next.clone_into(&mut key);
            }
            sorted.advance()?;
        }
        Ok(KeyFile { keys, samples })
    }
}

impl KeyFile {
    pub fn contains(&mut self, key: &[Datum]) -> Result<bool> {
        let hash = hash_of(key);
        let below = self.samples.partition_point(|sample| *sample < hash);
        let through = self.samples.partition_point(|sample| *sample <= hash);
        let end = self.keys.len().min(through * KEYS_PER_SAMPLE);
        for index in below.saturating_sub(1) * KEYS_PER_SAMPLE..end {
            if self.keys.row(index)? == key {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub fn len(&self) -> usize {
        self.keys.len()
    }

    pub fn key(&mut self, index: usize) -> Result<&[Datum]> {
        self.keys.row(index)
    }
}
