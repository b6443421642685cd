//! The primary keys of one range of entries.

use std::ops::Range;
use std::sync::Arc;

use aurora_page::{KeyBuf, LeafRef, Page};
use aurora_proto::Volume;
use smallvec::SmallVec;

use super::EntryRange;
use super::row_key::{KeyColumns, RowKey};
use crate::engine::Engine;
use crate::error::Attempt;
use crate::read::cursor::{Block, Cursor};
use crate::schema::table::Table;
use crate::txn::Txn;

/// Fewer keys are copied from their leaf, so that a search for many rare keys does not hold a page for each.
const LEAF_KEYS_MIN: usize = 32;

/// Reads a range a block at a time. A long block stays in its leaf, where a binary search decodes only a few keys.
pub(super) struct Postings<K> {
    /// The blocks that follow the current one.
    rest: Option<Box<Cursor>>,
    shared_prefix: Option<KeyBuf>,
    positions: SmallVec<[usize; 2]>,
    /// The current block is in `leaf` if that is set, and else in `keys`.
    leaf: Option<Arc<Page>>,
    keys: Vec<K>,
    /// The ranks in the block that the search has not passed.
    unread: Range<usize>,
    /// The first and the last key at those ranks.
    ends: Option<(K, K)>,
    /// The estimated number of entries.
    pub size: f64,
}

/// Evaluates `$body` with `$key` as the function from a rank of the current block to its key.
macro_rules! with_keys {
    ($postings:ident, $table:ident, |$key:ident| $body:expr) => {
        match &$postings.leaf {
            Some(page) => {
                let columns = KeyColumns {
                    table: $table,
                    positions: &$postings.positions,
                };
                let $key = K::reader(LeafRef::new(page)?, columns);
                $body
            }
            None => {
                let $key = |rank: usize| $postings.keys[rank].clone();
                $body
            }
        }
    };
}

/// The first of `ranks` whose key is at least `target`. The cost grows with the logarithm of the distance.
#[inline]
fn gallop<K: Ord>(key: &impl Fn(usize) -> K, ranks: Range<usize>, target: &K) -> usize {
    let (mut low, mut step) = (ranks.start, 1);
    while low + step <= ranks.end && key(low + step - 1) < *target {
        (low, step) = (low + step, 2 * step);
    }
    let mut high = (low + step - 1).min(ranks.end);
    while low < high {
        let middle = low.midpoint(high);
        (low, high) = if key(middle) < *target {
            (middle + 1, high)
        } else {
            (low, middle)
        };
    }
    low
}

impl<K: RowKey> Postings<K> {
    pub fn empty() -> Postings<K> {
        Postings {
            rest: None,
            shared_prefix: None,
            positions: SmallVec::new(),
            leaf: None,
            keys: Vec::new(),
            unread: 0..0,
            ends: None,
            size: 0.0,
        }
    }

    /// A list of encoded primary keys in any order.
    pub fn of_rows(rows: &[KeyBuf]) -> Postings<K> {
        Postings {
            keys: rows.iter().map(K::decoded).collect(),
            unread: 0..rows.len(),
            size: rows.len() as f64,
            ..Postings::empty()
        }
    }

    /// Reads the first block, and estimates the rest.
    pub fn open<V: Volume>(
        engine: &Engine<V>,
        txn: &Txn,
        table: &Arc<Table>,
        of: &EntryRange,
    ) -> Attempt<Postings<K>> {
        let (tree, positions) = match &of.index {
            Some(index) => {
                engine.check_readable(txn, table, index)?;
                (
                    &index.tree,
                    SmallVec::from_slice(index.primary_key_columns()),
                )
            }
            None => (table, table.key_columns().map(usize::from).collect()),
        };
        let mut postings = Postings {
            rest: Some(Box::new(engine.range(txn, tree, of.range.clone())?)),
            shared_prefix: of.shared_prefix.clone(),
            positions,
            ..Postings::empty()
        };
        if let Some(block) = postings.next_block(engine)? {
            postings.size = block.len() as f64;
            postings.set_block(table, &block)?;
        }
        if let Some(rest) = &postings.rest {
            postings.size += rest.estimate_rest(engine)?.max(1.0);
        }
        Ok(postings)
    }

    /// Whether the entries come in primary key order. Otherwise they must be [gathered](Postings::gather).
    pub fn is_sorted(&self) -> bool {
        self.shared_prefix.is_some()
    }

    /// Whether the current block is the last.
    pub fn is_complete(&self) -> bool {
        self.rest.is_none()
    }

    fn next_block<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<Option<Block>> {
        let Some(rest) = &mut self.rest else {
            return Ok(None);
        };
        let block = rest.next_block(engine)?;
        if rest.is_done() {
            self.rest = None;
        }
        Ok(block)
    }

    fn set_block(&mut self, table: &Table, block: &Block) -> Attempt<()> {
        let columns = KeyColumns {
            table,
            positions: &self.positions,
        };
        self.keys.clear();
        (self.leaf, self.unread, self.ends) = (None, 0..block.len(), None);
        match block.leaf() {
            Some((page, ranks)) if ranks.len() >= LEAF_KEYS_MIN => {
                (self.leaf, self.unread) = (Some(page.clone()), ranks)
            }
            Some((page, ranks)) => self
                .keys
                .extend(ranks.map(K::reader(LeafRef::new(page)?, columns))),
            None => {
                for entry in block.rows()? {
                    self.keys.push(K::of_entry(&entry, columns)?);
                }
            }
        }
        Ok(())
    }

    /// Moves one block of `other` into this list. Returns whether that was the last.
    pub fn gather<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        table: &Table,
        other: &mut Postings<K>,
    ) -> Attempt<bool> {
        other.collect(table, None, &mut self.keys)?;
        other.unread = 0..0;
        match other.next_block(engine)? {
            Some(block) => other.set_block(table, &block).map(|()| false),
            None => Ok(true),
        }
    }

    /// Makes the gathered keys readable.
    pub fn sort(&mut self) {
        // The stable sort merges the posting lists, which are sorted runs.
        self.keys.sort();
        self.keys.dedup();
        self.unread = 0..self.keys.len();
    }

    /// Passes the keys below `from`, and returns the next one. Lowers `end` to the first key that the current block
    /// cannot decide.
    pub fn seek<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        table: &Table,
        from: &K,
        end: &mut Option<K>,
    ) -> Attempt<Option<K>> {
        loop {
            match &self.ends {
                Some((first, last)) if first >= from => {
                    if self.rest.is_some() && end.as_ref().is_none_or(|end| last < end) {
                        *end = last.successor();
                    }
                    return Ok(Some(first.clone()));
                }
                Some((_, last)) if last < from => (self.unread, self.ends) = (0..0, None),
                _ if self.unread.is_empty() => {
                    if let Some((rest, prefix)) =
                        self.rest.as_mut().zip(self.shared_prefix.as_ref())
                    {
                        let mut entry = prefix.clone();
                        entry.extend_from_slice(&from.clone().encoded(table));
                        rest.skip_to(entry);
                    }
                    match self.next_block(engine)? {
                        Some(block) => self.set_block(table, &block)?,
                        None => return Ok(None),
                    }
                }
                _ => {
                    let ranks = self.unread.clone();
                    (self.unread.start, self.ends) = with_keys!(self, table, |key| {
                        let start = gallop(&key, ranks.clone(), from);
                        (
                            start,
                            (start < ranks.end).then(|| (key(start), key(ranks.end - 1))),
                        )
                    });
                }
            }
        }
    }

    /// Appends the unread keys of the current block that are below `end`.
    pub fn collect(&self, table: &Table, end: Option<&K>, out: &mut Vec<K>) -> Attempt<()> {
        let ranks = self.unread.clone();
        with_keys!(self, table, |key| {
            let stop = end.map_or(ranks.end, |end| gallop(&key, ranks.clone(), end));
            out.extend((ranks.start..stop).map(&key));
        });
        Ok(())
    }

    /// Adds 1 to the count of each candidate that is in the current block. The candidates ascend.
    pub fn count(&self, table: &Table, candidates: &[K], counts: &mut [u32]) -> Attempt<()> {
        let Range {
            start: mut rank,
            end,
        } = self.unread;
        with_keys!(self, table, |key| {
            for (candidate, count) in candidates.iter().zip(counts) {
                rank = gallop(&key, rank..end, candidate);
                if rank == end {
                    break;
                }
                *count += u32::from(key(rank) == *candidate);
            }
        });
        Ok(())
    }
}
