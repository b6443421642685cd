//! Keeps the optimizer's estimates for EXPLAIN.
//!
//! Scans, joins and aggregates carry theirs. Any other operator moves while the plan is built, so it is first known by its
//! outline. Once its query is complete, it is known by its address.

use std::cell::RefCell;
use std::mem::{Discriminant, discriminant};

use rustc_hash::FxHashMap;

use crate::optimize::Optimizer;
use crate::optimize::cost::Planned;
use crate::plan::{Plan, SlotSet};

/// The rows that each operator of a statement is expected to give in one run.
#[derive(Default)]
pub struct Estimates(FxHashMap<usize, f64>);

impl Estimates {
    pub fn of(&self, mut plan: &Plan) -> f64 {
        loop {
            let noted = self.0.get(&std::ptr::from_ref(plan).addr());
            plan = match (plan, noted, plan.inputs().first()) {
                (Plan::Scan(scan), ..) => return scan.rows,
                (Plan::Join(join), ..) => return join.rows,
                (Plan::Aggregate(aggregate), ..) => return aggregate.rows,
                (_, Some(rows), _) => return *rows,
                // The optimizer has added it to an input that it had estimated.
                (_, None, Some(input)) => *input,
                (_, None, None) => return 1.0,
            };
        }
    }
}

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
            let address = std::ptr::from_ref(plan).addr();
            record.estimates.0.insert(address, rows);
        }
    }
}
