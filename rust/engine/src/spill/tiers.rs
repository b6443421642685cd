//! Tiered merging, which keeps the number of runs logarithmic in the number of spills.
//!
//! A new run has tier 0, and eight runs of one tier merge into one of the next. Of two records with one key, the newer
//! survives. A run whose keys all follow those of the newest run extends that run, so writing in key order never merges.
//!
//! A merge advances a little with each spill. No single write therefore takes long, however large the runs are.

use std::sync::Arc;

use crate::error::EngineError;
use crate::spill::cursor::{KeyRange, RecordCursor};
use crate::spill::run::{Run, RunWriter};
use crate::spill::space::SpillSpace;

/// The number of runs that one merge reads.
const FAN_IN: usize = 8;
/// The minimum number of records by which a spill advances a merge.
const STEP_RECORDS_MIN: u64 = 64;

/// The runs of one tree with their tiers, the oldest first. The tiers never rise along the list.
#[derive(Clone, Default)]
pub(crate) struct Tiers(Vec<(u8, Arc<Run>)>);

/// The unfinished merges of one [`Tiers`], at most one for each tier.
#[derive(Default)]
pub(crate) struct Merges(Vec<Merge>);

struct Merge {
    tier: u8,
    inputs: Vec<Arc<Run>>,
    cursor: RecordCursor,
    output: RunWriter,
}

impl Tiers {
    pub fn newest_first(&self) -> impl Iterator<Item = &Arc<Run>> {
        self.0.iter().rev().map(|(_, run)| run)
    }

    pub fn push(&mut self, run: &Arc<Run>) {
        match self.0.last_mut() {
            Some((_, newest)) if newest.precedes(run) => Arc::make_mut(newest).extend(run),
            _ => self.0.push((0, run.clone())),
        }
    }

    /// Where the inputs of a merge begin. `None` if a rollback has discarded one of them.
    fn position_of(&self, merge: &Merge) -> Option<usize> {
        self.0.windows(FAN_IN).position(|runs| {
            (runs.iter().zip(&merge.inputs)).all(|((_, run), input)| Arc::ptr_eq(run, input))
        })
    }
}

impl Merges {
    /// Abandons the merges whose inputs are no longer in `tiers`.
    pub fn retain_valid(&mut self, tiers: &Tiers) {
        self.0.retain(|merge| tiers.position_of(merge).is_some());
    }

    /// Advances the merges in proportion to `spilled`, the number of records just spilled. An error abandons merges,
    /// and loses no record.
    pub fn advance(
        &mut self,
        tiers: &mut Tiers,
        space: &Arc<SpillSpace>,
        spilled: u64,
    ) -> Result<(), EngineError> {
        self.start_due(tiers, space)?;
        for mut merge in std::mem::take(&mut self.0) {
            let Some(at) = tiers.position_of(&merge) else {
                continue;
            };
            if merge.step(STEP_RECORDS_MIN.max(spilled * FAN_IN as u64))? {
                tiers.0[at] = (merge.tier + 1, merge.output.finish()?);
                tiers.0.drain(at + 1..at + FAN_IN);
            } else {
                self.0.push(merge);
            }
        }
        Ok(())
    }

    fn start_due(&mut self, tiers: &Tiers, space: &Arc<SpillSpace>) -> Result<(), EngineError> {
        // Leave out the newest run, because the next spill may extend it.
        let settled = &tiers.0[..tiers.0.len().saturating_sub(1)];
        for runs in settled.chunk_by(|a, b| a.0 == b.0) {
            let tier = runs[0].0;
            if runs.len() >= FAN_IN && self.0.iter().all(|merge| merge.tier != tier) {
                let inputs: Vec<_> = runs[..FAN_IN].iter().map(|(_, run)| run.clone()).collect();
                self.0.push(Merge {
                    tier,
                    cursor: RecordCursor::open(inputs.iter().rev(), KeyRange::default())?,
                    inputs,
                    output: RunWriter::new(space),
                });
            }
        }
        Ok(())
    }
}

impl Merge {
    /// Copies up to `records` records. Returns true once the inputs have ended.
    fn step(&mut self, records: u64) -> Result<bool, EngineError> {
        for _ in 0..records {
            if !self.cursor.copy_distinct(&mut self.output)? {
                break;
            }
        }
        self.output.flush()?;
        Ok(self.cursor.peek().is_none())
    }
}
