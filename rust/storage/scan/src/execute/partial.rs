//! Partial results: the groups or rows of one part of a scan, their memory use, and how two of them are merged.
//!
//! The result does not depend on the order of merging, so the parts of a table can be scanned by any node, in any
//! order, on any number of threads.
//!
//! `ORDER BY` with `LIMIT` keeps a *cutoff*, which avoids building most rows:
//!
//! ```text
//!   ORDER BY price LIMIT 3
//!   buffered 7 2 9 4 8 ...   when the buffer is full, sort it and keep 2 4 7; the cutoff is 7
//!   next page 8 3 7 9        only the rows with 3 and 7 are built (a tie may win on a later sort column)
//! ```

use std::cmp::Ordering;
use std::sync::Arc;

use aurora_page::Value;
use serde::{Deserialize, Serialize};

use crate::aggregate::group::Groups;
use crate::aggregate::state::State;
use crate::cpu::kernels;
use crate::error::ScanError;
use crate::eval::semi_join::number_of;
use crate::eval::vector::{Rows, Values, compare_constant};
use crate::execute::job::Job;
use crate::execute::order::sort_rows;
use crate::execute::zone_map::ZoneMap;
use crate::expr::{Comparison, Datum};

/// Statistics about the work of a scan.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Counters {
    /// Pages visited.
    pub pages: u64,
    /// Visited pages that zone maps ruled out.
    pub pages_skipped: u64,
    /// Visited pages that were sealed (compressed) and had no later changes.
    pub pages_sealed: u64,
    /// Visited pages that were sealed and had later row changes.
    pub pages_patched: u64,
    /// Rows of the pages that were not skipped.
    pub rows_scanned: u64,
    /// Rows that passed the filter.
    pub rows_passed: u64,
}

impl Counters {
    /// Adds another set of counters to this one.
    pub fn add(&mut self, other: &Counters) {
        self.pages += other.pages;
        self.pages_skipped += other.pages_skipped;
        self.pages_sealed += other.pages_sealed;
        self.pages_patched += other.pages_patched;
        self.rows_scanned += other.rows_scanned;
        self.rows_passed += other.rows_passed;
    }
}

/// The intermediate result for a subset of the rows.
#[derive(Debug)]
pub struct Partial {
    pub(crate) job: Arc<Job>,
    pub(crate) groups: Groups,
    pub(crate) states: Vec<State>,
    pub(crate) rows: Vec<Vec<Value>>,
    pub(super) row_bytes: usize,
    /// The top-N cutoff: the first sort column of the Nth row so far. Rows that sort after it can be skipped.
    pub(crate) cutoff: Option<Value>,
    /// Set once the fast path in `dense_fold` has proved inapplicable, so that it is not tried again.
    pub(crate) skips_dense_fold: bool,
    /// The work done for this result.
    pub counters: Counters,
}

impl Partial {
    /// Creates an empty result.
    pub fn new(job: Arc<Job>) -> Partial {
        let mut states: Vec<State> = job
            .states
            .iter()
            .map(|(input, kind)| State::new(*kind, job.kind_of(*input)))
            .collect();
        let mut groups = Groups::default();
        if job.plan.groups && job.plan.keys.is_empty() {
            // An aggregate without keys has one group, even if there are no rows.
            groups.of(&[], Vec::new());
            states.iter_mut().for_each(|state| state.grow(1));
        }
        Partial {
            job,
            groups,
            states,
            rows: Vec::new(),
            row_bytes: 0,
            cutoff: None,
            skips_dense_fold: false,
            counters: Counters::default(),
        }
    }

    /// Counts leaves that [`Job::may_pass`] has ruled out.
    pub fn skip(&mut self, zones: &ZoneMap) {
        self.counters.pages += zones.pages;
        self.counters.pages_sealed += zones.pages;
        self.counters.pages_skipped += zones.pages;
    }

    pub(crate) fn buffer_row(&mut self, job: &Job, row: Vec<Value>) {
        self.row_bytes += row.iter().map(value_bytes).sum::<usize>();
        self.rows.push(row);
        if let Some((by, limit)) = job.top_n()
            && self.rows.len() > limit.saturating_mul(2).saturating_add(64)
        {
            self.truncate_to_top_n(by, limit);
        }
    }

    /// Returns the positions of the rows that do not sort after the top-N cutoff. `None` if there is no cutoff, or if
    /// the sort key cannot be vectorized.
    pub(super) fn within_cutoff(
        &self,
        job: &Job,
        rows: &Rows<'_, '_>,
    ) -> Result<Option<Vec<u16>>, ScanError> {
        let (Some(cutoff), Some((by, _))) = (&self.cutoff, job.top_n()) else {
            return Ok(None);
        };
        let Some((first, descending)) = by.first() else {
            return Ok(None);
        };
        let key = &job.plan.keys[*first];
        let (Some(vector), Ok(cutoff)) = (
            rows.try_vectorized(key.root())?,
            Datum::load(cutoff.as_ref(), 0),
        ) else {
            return Ok(None);
        };
        if let (Values::Small { values, .. }, None, Some(cutoff)) =
            (&vector.values, &vector.nulls, number_of(&cutoff))
        {
            let (mut mask, mut kept) = (vec![1; values.len()], Vec::new());
            let reaches = if *descending {
                Comparison::Ge
            } else {
                Comparison::Le
            };
            compare_constant(reaches, values, cutoff, &mut mask);
            kernels::positions_of(&mask, &mut kept);
            kept.iter_mut()
                .for_each(|at| *at = rows.positions[usize::from(*at)]);
            return Ok(Some(kept));
        }
        let behind = if *descending {
            Ordering::Less
        } else {
            Ordering::Greater
        };
        let positions = rows.positions.iter().enumerate();
        let kept = positions
            .filter(|(index, _)| vector.datum(*index, key.kind()).order(&cutoff) != behind);
        Ok(Some(kept.map(|(_, at)| *at).collect()))
    }

    /// Sorts the buffered rows, keeps the first `limit`, and updates the cutoff.
    pub(crate) fn truncate_to_top_n(&mut self, by: &[(usize, bool)], limit: usize) {
        sort_rows(&mut self.rows, by);
        self.rows.truncate(limit);
        if let Some((first, _)) = by.first()
            && self.rows.len() == limit
        {
            self.cutoff = self.rows.last().map(|row| row[*first].clone());
        }
        self.row_bytes = self.rows.iter().flatten().map(value_bytes).sum();
    }

    /// Returns the number of buffered rows of an ungrouped plan.
    pub fn buffered_row_count(&self) -> usize {
        self.rows.len()
    }

    /// Returns the approximate memory used.
    pub fn bytes(&self) -> usize {
        let states: usize = self.states.iter().map(State::bytes).sum();
        self.row_bytes + self.groups.bytes() + states
    }

    /// Enforces the memory limit on a result that cannot be spilled. If it can be, the caller must limit its size.
    pub(crate) fn check_memory(&self, job: &Job) -> Result<(), ScanError> {
        if job.can_spill() {
            return Ok(());
        }
        let got = self.bytes();
        if got > job.memory_max {
            return Err(ScanError::Memory {
                limit: job.memory_max,
                got,
            });
        }
        Ok(())
    }

    /// Merges another partial result into this one.
    ///
    /// # Errors
    /// A sum overflows, or the memory limit is exceeded.
    pub fn merge(&mut self, other: Partial) -> Result<(), ScanError> {
        let job = self.job.clone();
        if self.groups.is_empty() && self.rows.is_empty() {
            // This result is empty, so take over the other's groups without rehashing them.
            let counters = self.counters;
            *self = other;
            self.counters.add(&counters);
            return self.check_memory(&job);
        }
        self.groups.reserve_for_merge(&other.groups);
        let keys = other.groups.keys.into_iter();
        let to: Vec<u32> = keys
            .map(|key| self.groups.of_key(&job.key_types, key))
            .collect();
        let len = self.groups.len();
        for (state, more) in self.states.iter_mut().zip(other.states) {
            state.grow(len);
            state.merge(more, &to)?;
        }
        self.rows.extend(other.rows);
        self.row_bytes += other.row_bytes;
        if let Some((by, limit)) = job.top_n() {
            self.truncate_to_top_n(by, limit);
        }
        self.counters.add(&other.counters);
        self.check_memory(&job)
    }
}

pub(super) fn value_bytes(value: &Value) -> usize {
    size_of::<Value>() + value.heap_bytes()
}
