//! A large window as a source of morsels. Each morsel is some whole partitions, which any thread can compute.
//!
//! | module | contents |
//! |---|---|
//! | `sorted` | the input by column, its order, and where its keys change |
//! | `span` | the partitions of one morsel, and the peers and the frame of each row |
//! | `calls`, `aggregates` | the loops that compute the functions |

mod aggregates;
mod calls;
mod sorted;
mod span;

use std::ops::Range;
use std::sync::Arc;

use aurora_datum::Result;

pub(super) use calls::Loop;
pub(super) use sorted::SortedColumns;

use crate::execute::batch::{Batch, Morsel, Source};
use crate::execute::env::{Env, Run};
use calls::Results;
use span::Span;

/// The partitions that no morsel has yet.
pub(super) struct Morsels<'p> {
    pub input: Arc<SortedColumns<'p>>,
    loops: Arc<[Loop<'p>]>,
    /// The first position of the next morsel; `None` after the last.
    next: Option<usize>,
}

impl<'p> Morsels<'p> {
    pub fn new(input: Arc<SortedColumns<'p>>, loops: Vec<Loop<'p>>) -> Morsels<'p> {
        Morsels {
            input,
            loops: loops.into(),
            next: Some(0),
        }
    }

    pub fn next(&mut self, run: &Run) -> Option<Morsel<'p>> {
        let Some(rows) = self
            .input
            .partitions_from(self.next.take()?, run.batch_rows())
        else {
            // The reader's spills depend on the free memory, so the input must go at the same row for any number of threads.
            return Some(Morsel::barrier());
        };
        self.next = Some(rows.end);
        Some(Morsel::of_source(Partitions {
            unread: 0..rows.len(),
            span: Span::new(self.input.clone(), rows),
            loops: self.loops.clone(),
            results: Vec::new(),
        }))
    }
}

/// The rows of one morsel.
struct Partitions<'p> {
    span: Span<'p>,
    loops: Arc<[Loop<'p>]>,
    /// For each call, once the first batch is asked for.
    results: Vec<Results>,
    unread: Range<usize>,
}

impl<'p> Source<'p> for Partitions<'p> {
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<Batch> {
        for call in &self.loops[self.results.len()..] {
            self.results.push(call.results(env, &self.span)?);
        }
        let rows = env
            .run
            .batch_ranges(self.unread.clone())
            .next()
            .unwrap_or_default();
        self.unread.start = rows.end;
        let mut batch = self.span.batch(rows.clone());
        for (Loop { call, .. }, results) in self.loops.iter().zip(&self.results) {
            batch.push(
                Some(call.slot),
                results.vector(env, call, &self.span, rows.clone())?,
            );
        }
        Ok(batch)
    }

    fn is_done(&self) -> bool {
        self.unread.is_empty()
    }
}
