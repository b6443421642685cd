//! The hash table of a join's right rows, and the search in it.

use std::sync::Arc;

use aurora_datum::{Datum, Result};

use super::probe::Candidates;
use crate::execute::env::{Env, Run};
use crate::execute::operator::output_slots;
use crate::execute::rows::{Rows, hash_of, restore};
use crate::plan::{Join, JoinKind};

/// Ends a chain of rows.
const NO_ROW: u32 = u32::MAX;

#[derive(Clone, Copy)]
struct Link {
    hash: u32,
    /// The next row of the bucket.
    next: u32,
}

pub(super) struct JoinTable<'p> {
    pub join: &'p Join,
    /// The keys, then the kept slots.
    pub rows: Rows<'p>,
    links: Vec<Link>,
    /// The first row of each bucket.
    buckets: Vec<u32>,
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
        self.rows.is_full() || self.links.len() >= NO_ROW as usize
    }

    #[inline]
    pub fn push(&mut self, row: &mut [Datum], hash: u32) -> Result<()> {
        self.links.push(Link { hash, next: NO_ROW });
        self.rows.push_taken(row)
    }

    /// The rows with the hashes of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&[Datum], u32)> {
        self.rows
            .iter()
            .zip(self.links.iter().map(|link| link.hash))
    }

    /// Chains the rows of each bucket, in their order.
    fn link(&mut self) {
        self.buckets = vec![NO_ROW; (self.links.len() * 2).next_power_of_two()];
        let (mask, key) = (self.buckets.len() - 1, ..self.join.keys.len());
        let has_nulls = self.join.kind == JoinKind::Full;
        for (row, link) in self.links.iter_mut().enumerate().rev() {
            if !(has_nulls && self.rows.row(row)[key].iter().any(Datum::is_null)) {
                link.next =
                    std::mem::replace(&mut self.buckets[link.hash as usize & mask], row as u32);
            }
        }
    }
}

/// The right rows whose keys equal those of the current left row.
pub(super) struct Matches<'p> {
    /// Threads share it.
    pub table: Arc<JoinTable<'p>>,
    key: Vec<Datum>,
    hash: u32,
    current: usize,
    next: u32,
    /// For a full join, which right rows had a match, and the next one to look at once the left side has ended.
    matched: Vec<bool>,
    unmatched: usize,
}

impl<'p> Matches<'p> {
    /// Only the table of a full join may have rows with a null key.
    pub fn new(mut table: JoinTable<'p>) -> Matches<'p> {
        table.link();
        Matches::sharing(Arc::new(table))
    }

    pub fn sharing(table: Arc<JoinTable<'p>>) -> Matches<'p> {
        let is_full = table.join.kind == JoinKind::Full;
        Matches {
            key: Vec::new(),
            hash: 0,
            current: 0,
            next: NO_ROW,
            matched: vec![false; if is_full { table.rows.len() } else { 0 }],
            unmatched: 0,
            table,
        }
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
        let JoinTable { join, buckets, .. } = &*self.table;
        env.values(join.keys.iter().map(|(left, _)| left), &mut self.key)?;
        self.hash = hash_of(&self.key);
        self.next = buckets[self.hash as usize & (buckets.len() - 1)];
        Ok(())
    }

    #[inline]
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while let Some(link) = self.table.links.get(self.next as usize) {
            env.tick()?;
            self.current = std::mem::replace(&mut self.next, link.next) as usize;
            if link.hash == self.hash && self.table.rows.row(self.current).starts_with(&self.key) {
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
