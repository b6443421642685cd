//! Pairs each left row with the right rows, by the rules of the join's kind.

use aurora_datum::Result;
use aurora_sql_plan::{Join, JoinKind};

use crate::execute::env::Env;

/// The right rows that may match a left row.
pub(super) trait Candidates<'p> {
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()>;

    /// Writes the next one to the slots.
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool>;

    /// The last one has met the conditions.
    fn mark_matched(&mut self) {}

    /// Whether a left row that none of them has matched has no match at all.
    fn are_all(&self) -> bool {
        true
    }
}

pub(super) struct Probe<'p> {
    join: &'p Join,
    has_row: bool,
    has_match: bool,
}

impl<'p> Probe<'p> {
    pub fn new(join: &'p Join) -> Probe<'p> {
        Probe {
            join,
            has_row: false,
            has_match: false,
        }
    }

    pub fn restart(&mut self) {
        self.has_row = false;
    }

    /// Writes the next row of the join. `next_left` writes the next left row.
    #[inline]
    pub fn next(
        &mut self,
        env: &mut Env<'_, 'p>,
        mut next_left: impl FnMut(&mut Env<'_, 'p>) -> Result<bool>,
        right: &mut impl Candidates<'p>,
    ) -> Result<bool> {
        let kind = self.join.kind;
        loop {
            if !self.has_row {
                if !next_left(env)? {
                    return Ok(false);
                }
                (self.has_row, self.has_match) = (true, false);
                right.begin(env)?;
            }
            if !right.next(env)? {
                self.has_row = false;
                if !self.has_match && !needs_match(kind) && right.are_all() {
                    env.set_null(&self.join.keep);
                    return Ok(true);
                }
            } else if env.passes(&self.join.conditions)? {
                right.mark_matched();
                self.has_match = true;
                self.has_row = !first_match_decides(kind);
                if kind != JoinKind::Anti {
                    return Ok(true);
                }
            }
        }
    }
}

/// Whether a left row without a match gives no row.
pub(super) fn needs_match(kind: JoinKind) -> bool {
    matches!(kind, JoinKind::Inner | JoinKind::Semi)
}

pub(super) fn first_match_decides(kind: JoinKind) -> bool {
    matches!(kind, JoinKind::Semi | JoinKind::Anti)
}
