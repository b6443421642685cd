//! The optimizer's estimates, as EXPLAIN shows them.

use aurora_datum::Datum;
use rustc_hash::FxHashMap;

use super::{ExprKind, Plan};

/// The rows that each operator of a statement is expected to give in one run.
#[derive(Default)]
pub struct Estimates(FxHashMap<usize, f64>);

impl Estimates {
    pub fn insert(&mut self, plan: &Plan, rows: f64) {
        self.0.insert(std::ptr::from_ref(plan).addr(), rows);
    }

    pub fn of(&self, mut plan: &Plan) -> f64 {
        loop {
            let noted = self.0.get(&std::ptr::from_ref(plan).addr());
            plan = match (plan, noted, plan.inputs().first()) {
                (Plan::Scan(scan), ..) => return scan.rows,
                (Plan::Join(join), ..) => return join.rows,
                (Plan::Aggregate(aggregate), ..) => return aggregate.rows,
                (_, Some(rows), _) => return *rows,
                // The optimizer has added it to an input that it had estimated.
                (
                    Plan::Limit {
                        count: Some(count), ..
                    },
                    None,
                    Some(input),
                ) => match count.kind {
                    ExprKind::Constant(Datum::Int(rows @ 1..)) => {
                        return self.of(input).min(rows as f64);
                    }
                    _ => *input,
                },
                (_, None, Some(input)) => *input,
                (_, None, None) => return 1.0,
            };
        }
    }
}
