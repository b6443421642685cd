//! Keeps the optimizer's estimates for EXPLAIN.
//!
//! Scans, joins and aggregates carry theirs. Any other operator moves while the plan is built, so it is first known by its
//! outline. Once its query is complete, it is known by its address.

use std::cell::RefCell;
use std::mem::{Discriminant, discriminant};

use aurora_sql_plan::{Estimates, Plan, SlotSet};
use rustc_hash::FxHashMap;

use crate::optimize::Optimizer;
use crate::optimize::cost::Planned;

/// An operator's kind, the numbers of operators and of expressions in its tree, and the slots that they write and read.
type Outline = (Discriminant<Plan>, [usize; 2], [SlotSet; 2]);

#[derive(Default)]
pub struct Record {
    noted: RefCell<FxHashMap<Outline, f64>>,
    pub estimates: Estimates,
}

fn outline(plan: &Plan) -> Outline {
    let (mut operators, mut exprs) = (0, 0);
    plan.walk(&mut |part| {
        operators += 1;
        exprs += part.exprs().len();
    });
    let slots = [plan.slots(), plan.outer_slots()];
    (discriminant(plan), [operators, exprs], slots)
}

impl Optimizer<'_> {
    #[inline]
    pub(super) fn note_rows(&self, planned: &Planned) {
        if let Some(record) = &self.record {
            let mut noted = record.noted.borrow_mut();
            noted.insert(outline(&planned.plan), planned.estimate.rows);
        }
    }

    /// Call it once an operator is in its final place, and before it is pruned.
    pub(super) fn keep_rows(&mut self, plan: &Plan) {
        if let Some(record) = &mut self.record
            && let Some(rows) = record.noted.get_mut().get(&outline(plan)).copied()
        {
            record.estimates.insert(plan, rows);
        }
    }
}
