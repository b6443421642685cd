//! A fast path for sums and counts of few groups, on pages where nearly all rows pass the filter.
//!
//! Rejected rows are assigned to a dummy group, so that columns can be read sequentially. Gathering the passing rows
//! would cost more than aggregating them.

use crate::aggregate::state::{FEW_GROUPS, FILTERED_OUT_GROUP, PageGroups, State, sum_is_small};
use crate::error::{OverflowFetcher, ScanError};
use crate::eval::vector::{Rows, Vector};
use crate::execute::job::Job;
use crate::execute::partial::Partial;
use crate::expr::Typed;
use crate::view::PageView;

/// The fast path applies if at most one in this many rows fails the filter.
const ROWS_PER_REJECTED: usize = 8;

impl Partial {
    /// Aggregates the passing rows of a page. Returns false, without aggregating any, if the fast path does not apply.
    pub(crate) fn fold_dense(
        &mut self,
        job: &Job,
        (page, column_map): (&PageView<'_>, &[Option<usize>]),
        (mask, passed): (&[u8], usize),
        fetch: OverflowFetcher<'_>,
    ) -> Result<bool, ScanError> {
        let is_leaf = matches!(page, PageView::Leaf(_));
        let counts = |state: &State| matches!(state, State::Count(_) | State::Exact(_));
        // Without group keys or rejected rows, the general path already reads sequentially, so this one gains nothing.
        let is_already_sequential = job.plan().keys.is_empty() && passed == mask.len();
        if is_leaf
            || is_already_sequential
            || mask.len() <= FEW_GROUPS
            || self.skips_dense_fold
            || (mask.len() - passed) * ROWS_PER_REJECTED > mask.len()
            || !self.states.iter().all(counts)
        {
            return Ok(false);
        }
        let positions: Vec<u16> = (0..).take(mask.len()).collect();
        let rows = Rows::new(page, column_map, &positions);
        let groups = if job.plan().keys.is_empty() {
            let of = |passes: &u8| if *passes == 0 { FILTERED_OUT_GROUP } else { 0 };
            Some(mask.iter().map(of).collect())
        } else {
            let (plan, types) = (job.plan(), job.key_types());
            self.groups
                .by_codes(plan, types, &rows, Some(mask), fetch)?
        };
        let Some(groups) = groups.filter(|_| self.groups.len() < FEW_GROUPS) else {
            self.skips_dense_fold = true;
            return Ok(false);
        };
        let mut known: Vec<(&Typed, Vector)> = Vec::with_capacity(job.plan().inputs.len());
        for input in &job.plan().inputs {
            let rows = Rows {
                known: &known,
                ..rows
            };
            match rows.try_vectorized(input.root())? {
                Some(vector) if sum_is_small(&vector, mask.len()) => {
                    known.push((input.root(), vector));
                }
                _ => {
                    self.skips_dense_fold = true;
                    return Ok(false);
                }
            }
        }
        let len = self.groups.len();
        let groups = PageGroups::new(&groups, len);
        for ((input, _), state) in job.states().iter().zip(&mut self.states) {
            state.grow(len);
            match input {
                None => state.add_rows(Some(&groups), mask.len()),
                Some(input) => {
                    let bound = &job.plan().inputs[*input];
                    state.add(&known[*input].1, bound, Some(&groups), mask.len())?;
                }
            }
        }
        Ok(true)
    }
}
