//! The part of a spilled partition that the row operator joins at a time.

use aurora_datum::Result;
use aurora_sql_plan::Join;

use super::probe::{Candidates, first_match_decides};
use super::table::{JoinTable, Matches, join_hash};
use crate::execute::env::Env;
use crate::execute::spill::RowReader;

/// One table of a partition's right rows, and one read of its left rows.
pub(super) struct Pass<'p> {
    pub matches: Matches<'p>,
    pub is_last: bool,
    /// A bit for each left row that has had a match, in this pass or an earlier one.
    pub matched: Vec<u64>,
    /// The number of left rows that were read.
    count: usize,
    is_decided: bool,
}

impl<'p> Pass<'p> {
    pub fn new(
        env: &mut Env<'_, 'p>,
        join: &'p Join,
        right: &mut RowReader<'p>,
        matched: Vec<u64>,
    ) -> Result<Pass<'p>> {
        let (mut table, mut row) = (JoinTable::new(env.run, join), Vec::new());
        let mut is_last = true;
        while is_last && right.read(&mut row)? {
            env.tick()?;
            let hash = join_hash(&row[..join.keys.len()]);
            table.push(&mut row, hash)?;
            is_last = !table.is_full();
        }
        Ok(Pass {
            matches: Matches::new(table),
            is_last,
            matched,
            count: 0,
            is_decided: false,
        })
    }

    /// Where the bit of the current left row is.
    fn bit(&self) -> (usize, u64) {
        (self.count / 64, 1 << (self.count % 64))
    }

    fn has_matched(&self) -> bool {
        let (word, bit) = self.bit();
        self.matched.get(word).is_some_and(|word| word & bit != 0)
    }
}

impl<'p> Candidates<'p> for Pass<'p> {
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.count += 1;
        self.is_decided = first_match_decides(self.matches.table.join.kind) && self.has_matched();
        self.matches.begin(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        Ok(!self.is_decided && self.matches.next(env)?)
    }

    fn mark_matched(&mut self) {
        let (word, bit) = self.bit();
        self.matched.resize(self.matched.len().max(word + 1), 0);
        self.matched[word] |= bit;
        self.matches.mark_matched();
    }

    fn are_all(&self) -> bool {
        self.is_last && !self.has_matched()
    }
}
