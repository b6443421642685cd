//! Collects the keys of one value.

use crate::error::{Result, SqlState};

/// A longer key is cut to this length. A search for such a key rechecks the rows that it finds.
pub const KEY_BYTES_MAX: usize = 256;

/// The most distinct keys of one value.
pub const KEYS_MAX: usize = 500_000;

/// The keys of a value.
pub struct Keys {
    bytes: Vec<u8>,
    /// The start and the end of each key in `bytes`.
    spans: Vec<(u32, u32)>,
    exceeds_limit: bool,
}

impl Default for Keys {
    /// Has room for the keys of a small document.
    fn default() -> Keys {
        Keys {
            bytes: Vec::with_capacity(256),
            spans: Vec::with_capacity(32),
            exceeds_limit: false,
        }
    }
}

impl Keys {
    /// Adds a key. Keys may repeat and may come in any order.
    pub fn push(&mut self, key: &[u8]) {
        if self.spans.len() == 2 * KEYS_MAX {
            self.compact();
        }
        if !self.exceeds_limit {
            let start = self.bytes.len() as u32;
            self.bytes
                .extend_from_slice(&key[..key.len().min(KEY_BYTES_MAX)]);
            self.spans.push((start, self.bytes.len() as u32));
        }
    }

    /// Frees the memory of repeated keys, so that a huge value needs only a bounded amount.
    #[cold]
    fn compact(&mut self) {
        let mut distinct = Keys::default();
        match self.sorted() {
            Ok(keys) => keys.for_each(|key| distinct.push(key)),
            Err(_) => distinct.exceeds_limit = true,
        }
        *self = distinct;
    }

    /// The distinct keys in order. Fails if they exceed [`KEYS_MAX`].
    pub fn sorted(&mut self) -> Result<impl Iterator<Item = &[u8]>> {
        let bytes = &self.bytes[..];
        let key = move |(start, end): (u32, u32)| &bytes[start as usize..end as usize];
        self.spans.sort_unstable_by_key(|span| key(*span));
        self.spans.dedup_by_key(|span| key(*span));
        if self.exceeds_limit || self.spans.len() > KEYS_MAX {
            return Err(SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
                "a value has more than {KEYS_MAX} distinct index keys; split it over several rows, or index only a part of it"
            )));
        }
        Ok(self.spans.iter().copied().map(key))
    }
}
