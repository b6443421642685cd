//! What lets an operator that runs for many outer rows find its rows in a hash table.

use crate::plan::{Expr, Plan, SlotSet, equality};

/// The part of a correlated scan that is the same in every run.
#[derive(Clone, Debug, PartialEq)]
pub struct Rescan {
    /// The scan without the conditions in `tested`.
    pub rows: Plan,
    /// The positions of the scan's conditions that each run tests on those rows.
    pub tested: Vec<usize>,
    /// The expected number of rows in the table.
    pub table_rows: f64,
    /// Whether each run reads all those rows. Otherwise its ranges depend on the outer row, as for `id < outer.id`.
    pub has_fixed_ranges: bool,
}

impl Expr {
    /// If a hash table of the rows in `own` can answer this condition: the outer row's value, and the key that must
    /// equal it.
    pub fn as_outer_key(&self, own: &SlotSet) -> Option<(&Expr, &Expr)> {
        let is_plain = !self.has_subquery() && !self.has_routine();
        equality(self, &(&self.slots() - own), own).filter(|_| is_plain)
    }

    /// Whether its value follows from the slots alone, however often and in whatever order it is computed.
    pub fn depends_only_on_slots(&self) -> bool {
        !self.is_volatile()
            && !self.reads_user_variable()
            && !self.contains(&Expr::is_xmin)
            && !self.has_operator(&|plan| matches!(plan, Plan::Lock { .. }))
    }
}
