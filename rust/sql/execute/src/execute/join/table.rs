//! The hash table of a join's right rows, and the search in it.
//!
//! The rows stay in one array, in input order. The rows of a bucket form a chain of [`Link`]s: `buckets` has the link
//! to the first row, and `links[row]` the link to the row after it. So duplicate keys need no allocation of their own.
//!
//! # Example
//!
//! Four rows get eight buckets, and a row's bucket is its hash modulo 8. A `+` stands for [`HAS_NEXT`].
//!
//! ```text
//!   row  key    hash  bucket  links[row]           bucket  buckets[bucket]
//!   0    "ash"  13    5       hash 21, row 2 +     2       hash 10, row 1
//!   1    "elm"  10    2       none                 5       hash 13, row 0 +
//!   2    "oak"  21    5       hash 13, row 3       others  none
//!   3    "ash"  13    5       none
//! ```
//!
//! A left row with the key "ash" has the hash 13, and starts at bucket 5:
//!
//! 1. The link to row 0 has the same hash, so the keys are compared. Row 0 matches.
//! 2. `links[0]` leads to row 2 with the hash 21. The search skips that row without reading it.
//! 3. `links[2]` leads to row 3, which matches. That link has no `+`, so `links[3]` is not read.
//!
//! Each read of a large table is likely to miss the CPU cache. That is why a link carries its row's hash and the `+`:
//! a key with the hash 18 is rejected by reading `buckets[2]` alone.
//!
//! # Building
//!
//! The chains are built after the last row has arrived, so the table never grows or rehashes. Rows are added to the
//! front of their chains from last to first, which makes matches come out in input order. A null key matches nothing.
//! A full join must still return its row, so that row is stored but is in no chain.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Join, JoinKind};

use super::probe::Candidates;
use crate::execute::env::{Env, Run};
use crate::execute::operator::output_slots;
use crate::execute::rows::{Rows, hash_of, restore, starts_with};

/// Integers that differ only in so many low bits get neighbouring buckets.
const NEIGHBOUR_BITS: u32 = 10;

/// Tables are read in the order of their keys, so a join on those then finds its buckets in the CPU cache.
#[inline]
pub(super) fn join_hash(key: &[Datum]) -> u32 {
    match key {
        [Datum::Int(value)] => {
            hash_of(&[Datum::Int(value >> NEIGHBOUR_BITS)]).wrapping_add(*value as u32)
        }
        key => hash_of(key),
    }
}

/// Points to a row of a bucket's chain. It holds that row's hash, so a search can skip the row without reading it.
#[derive(Clone, Copy, Default)]
struct Link {
    hash: u32,
    /// The row's number plus one, or zero at the end of the chain. `HAS_NEXT` is added unless the row is the last.
    row: u32,
}

const HAS_NEXT: u32 = 1 << 31;

pub(super) struct JoinTable<'p> {
    pub join: &'p Join,
    /// The keys, then the kept slots.
    pub rows: Rows<'p>,
    /// For each row, the next of its bucket. Until the table is linked, the row's own hash.
    links: Vec<Link>,
    /// The first row of each bucket.
    buckets: Vec<Link>,
}

impl<'p> JoinTable<'p> {
    pub fn new(run: &'p Run, join: &'p Join) -> JoinTable<'p> {
        JoinTable {
            join,
            rows: Rows::new(&run.memory, join.keys.len() + join.keep.len()),
            links: Vec::new(),
            buckets: Vec::new(),
        }
    }

    #[inline]
    pub fn is_full(&self) -> bool {
        self.rows.is_full() || self.links.len() >= HAS_NEXT as usize - 1
    }

    #[inline]
    pub fn push(&mut self, row: &mut [Datum], hash: u32) -> Result<()> {
        self.links.push(Link { hash, row: 0 });
        self.rows.push_taken(row)
    }

    /// The rows of a table that is not linked yet, with the hashes of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&[Datum], u32)> {
        self.rows
            .iter()
            .zip(self.links.iter().map(|link| link.hash))
    }

    /// Chains the rows of each bucket, in their order.
    fn link(&mut self) {
        self.buckets = vec![Link::default(); (self.links.len() * 3 / 2).next_power_of_two()];
        let (mask, key) = (self.buckets.len() - 1, ..self.join.keys.len());
        let has_nulls = self.join.kind == JoinKind::Full;
        for (row, link) in self.links.iter_mut().enumerate().rev() {
            if !(has_nulls && self.rows.row(row)[key].iter().any(Datum::is_null)) {
                let first = &mut self.buckets[link.hash as usize & mask];
                let row = (row as u32 + 1) | if first.row == 0 { 0 } else { HAS_NEXT };
                *link = std::mem::replace(first, Link { row, ..*link });
            }
        }
    }
}

/// The right rows whose keys equal those of the current left row.
pub(super) struct Matches<'p> {
    pub table: JoinTable<'p>,
    key: Vec<Datum>,
    hash: u32,
    current: usize,
    next: Link,
    /// For a full join, which right rows had a match, and the next one to look at once the left side has ended.
    matched: Vec<bool>,
    unmatched: usize,
}

impl<'p> Matches<'p> {
    /// Only the table of a full join may have rows with a null key.
    pub fn new(mut table: JoinTable<'p>) -> Matches<'p> {
        table.link();
        let is_full = table.join.kind == JoinKind::Full;
        Matches {
            key: Vec::new(),
            hash: 0,
            current: 0,
            next: Link::default(),
            matched: vec![false; if is_full { table.rows.len() } else { 0 }],
            unmatched: 0,
            table,
        }
    }

    /// Forgets the matches of the last run.
    pub fn restart(&mut self) {
        self.matched.fill(false);
        self.unmatched = 0;
    }

    fn write(&self, env: &mut Env<'_, 'p>, row: usize) {
        let join = self.table.join;
        restore(
            env.slots,
            &join.keep,
            &self.table.rows.row(row)[join.keys.len()..],
        );
    }

    /// In a full join, writes the next right row that had no match.
    pub fn next_unmatched(&mut self, env: &mut Env<'_, 'p>) -> bool {
        let Some(row) = (self.unmatched..self.matched.len()).find(|row| !self.matched[*row]) else {
            return false;
        };
        if self.unmatched == 0 {
            env.set_null(&output_slots(&self.table.join.left));
        }
        self.unmatched = row + 1;
        self.write(env, row);
        true
    }
}

impl<'p> Candidates<'p> for Matches<'p> {
    #[inline]
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let JoinTable { join, buckets, .. } = &self.table;
        env.values(join.keys.iter().map(|(left, _)| left), &mut self.key)?;
        self.hash = join_hash(&self.key);
        self.next = buckets[self.hash as usize & (buckets.len() - 1)];
        Ok(())
    }

    #[inline]
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while self.next.row != 0 {
            env.tick()?;
            let link = std::mem::take(&mut self.next);
            self.current = (link.row & !HAS_NEXT) as usize - 1;
            if link.row & HAS_NEXT != 0 {
                self.next = self.table.links[self.current];
            }
            if link.hash == self.hash && starts_with(self.table.rows.row(self.current), &self.key) {
                self.write(env, self.current);
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn mark_matched(&mut self) {
        if let Some(matched) = self.matched.get_mut(self.current) {
            *matched = true;
        }
    }
}
