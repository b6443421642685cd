//! Drains an input in steps, for an operator that works on the statement's own thread and gives morsels itself.
//!
//! Such an operator does not read its whole input at once, because its reader may stop when memory is full.

use std::collections::VecDeque;

use aurora_datum::Result;
use aurora_sql_plan::Slot;

use super::drain::{Input, drain_while};
use super::morsel::{Morsel, Output, Stage};
use super::vector::Batch;
use crate::execute::env::Env;
use crate::execute::operator::Node;

/// Each step wakes the helpers and waits for them, so it should have many batches.
const STEP_BATCHES: usize = 32;

/// How much of the input a step reads.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Step {
    /// For a reader that may have a limit. No helper looks for later rows, which could take long if few pass a join.
    OneBatch,
    Full,
}

#[derive(Default)]
pub(crate) struct Steps<'p> {
    /// The morsels that the last step has fetched and not used up. They already give the wanted slots.
    waiting: VecDeque<Morsel<'p>>,
    has_sent_barrier: bool,
    has_ended: bool,
}

/// The morsels that were fetched ahead from an input, and then its others.
pub(crate) struct Remaining<'r, 'p> {
    pub waiting: &'r mut VecDeque<Morsel<'p>>,
    pub input: &'r mut Node<'p>,
}

impl<'p> Input<'p> for Remaining<'_, 'p> {
    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        match self.waiting.pop_front() {
            None => self.input.next_morsel(env),
            first => Ok(first),
        }
    }
}

impl<'p> Remaining<'_, 'p> {
    fn next_batch(
        &mut self,
        env: &mut Env<'_, 'p>,
        outputs: Vec<Output<'p>>,
    ) -> Result<Option<Batch>> {
        let project = Stage::Project(outputs.into());
        loop {
            let mut morsel = match self.waiting.pop_front() {
                Some(projected) => projected,
                None => match self.input.next_morsel(env)? {
                    Some(morsel) => morsel.then(project.clone()),
                    None => return Ok(None),
                },
            };
            if let Some(batch) = morsel.next(env)? {
                if !morsel.is_done() {
                    self.waiting.push_front(morsel);
                }
                return Ok(Some(batch));
            }
        }
    }
}

impl<'p> Steps<'p> {
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// The barrier that the operator must send before each step, unless it has done so. A step takes memory, and the
    /// reader's spills depend on what is free. The step must thus come at the same row for any number of threads.
    pub fn barrier(&mut self) -> Option<Morsel<'p>> {
        (!std::mem::replace(&mut self.has_sent_barrier, true)).then(Morsel::barrier)
    }

    /// Hands the next rows of an open input to `take`, with a vector for each of the slots.
    pub fn read(
        &mut self,
        env: &mut Env<'_, 'p>,
        (input, slots): (&mut Node<'p>, &[Slot]),
        step: Step,
        mut take: impl FnMut(&mut Env<'_, 'p>, Batch) -> Result<()>,
    ) -> Result<()> {
        let outputs: Vec<_> = slots.iter().map(Output::kept).collect();
        let waiting = &mut self.waiting;
        let mut remaining = Remaining { waiting, input };
        self.has_sent_barrier = false;
        if step == Step::OneBatch {
            let batch = remaining.next_batch(env, outputs)?;
            self.has_ended = batch.is_none();
            return batch.map_or(Ok(()), |batch| take(env, batch));
        }
        let rows_max = STEP_BATCHES * env.run.batch_rows();
        let bytes_max = STEP_BATCHES * env.run.batch_bytes();
        let (mut rows, mut bytes, mut wants_more) = (0, 0, true);
        let unused = drain_while(env, &mut remaining, outputs, |env, batch| {
            (rows, bytes) = (rows + batch.len, bytes + batch.bytes());
            wants_more = rows < rows_max && bytes < bytes_max;
            take(env, batch).map(|()| wants_more)
        })?;
        self.has_ended = wants_more;
        for morsel in unused.into_iter().rev() {
            self.waiting.push_front(morsel);
        }
        Ok(())
    }
}
