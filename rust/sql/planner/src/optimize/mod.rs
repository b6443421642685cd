//! Turns a bound plan into one that is fast to run, with the same rows.
//!
//! 1. `shared` moves each WITH query that is read once to its reader, and filters the others for their readers.
//! 2. `pushdown` goes down the tree with the conditions and with a goal: the order and the number of rows that the reader
//!    wants. Each operator returns its cheapest plan for that goal.
//! 3. `prune` drops the columns and joins that nothing reads, and has `subplans` plan the remaining subqueries.
//!
//! | module | contents |
//! |---|---|
//! | `conditions`, `equivalence`, `settle`, `hoist` | rewrites of conditions |
//! | `scans`, `inverted` | what a scan reads |
//! | `partitions` | the partitions that a scan reads |
//! | `unnest`, `correlated` | subqueries as joins |
//! | `rescan` | the correlated scans that can switch to a hash table |
//! | `joins` | the order of joins and the method of each |
//! | `order`, `groups`, `stages`, `union` | sorts and limits; aggregates and DISTINCT; set operations |
//! | `cost`, `estimates` | the numbers on which the choices rest |
//! | `risk` | the errors that a rewrite could add or hide |
//! | `system_lookup` | joins and lookups where only the catalog is read |
//! | `record` | the estimates that EXPLAIN shows |
//! | `assumptions` | when a cached plan is replaced |

mod assumptions;
mod conditions;
mod correlated;
mod cost;
mod equivalence;
mod estimates;
mod groups;
mod hoist;
mod inverted;
mod joins;
mod order;
mod partitions;
mod prune;
mod pushdown;
mod record;
mod rescan;
mod risk;
mod scans;
mod settle;
mod shared;
mod stages;
mod subplans;
mod system_lookup;
mod union;
mod unnest;

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{
    Action, Change, Expr, ExprKind, PartitionTree, Plan, Query, Slot, SlotSet, Statement,
};
use rustc_hash::FxHashMap;

pub use assumptions::{Assumptions, Values};
pub use estimates::statistics::{SampleCache, Statistics};
pub use record::Record;

use crate::optimize::assumptions::Assumption;
use crate::optimize::cost::{COSTLY, Estimate, Goal, Planned};
use crate::optimize::estimates::columns::ColumnEstimate;
use crate::optimize::estimates::estimate::Memo;
use crate::optimize::shared::SharedQuery;

/// The operators that may be planned a second time, in search of a better plan. The search is exponential in the depth of
/// a statement, so it needs an end.
const SECOND_PLANS_MAX: usize = 2000;
/// A plan that costs more takes longer to run than to make, so it is made again for other values of its parameters.
const REUSED_COST_MAX: f64 = 30_000.0;

struct Optimizer<'a> {
    statistics: Statistics<'a>,
    values: Values<'a>,
    access_paths: AccessPaths,
    assumptions: Assumptions,
    /// Whether a choice has asked for the value of a parameter.
    asked_for_parameter: bool,
    /// Whether the statement has no join, no subquery and no groups.
    is_simple: bool,
    /// Whether MySQL's `LAST_INSERT_ID()` may be computed once.
    keeps_insert_id: bool,
    slot_names: &'a mut Vec<String>,
    partitions: &'a [Arc<PartitionTree>],
    /// The slots that any part of the statement reads.
    read: SlotSet,
    /// What is known about the slots of stored columns.
    columns: FxHashMap<Slot, ColumnEstimate>,
    memo: Memo,
    shared: Vec<SharedQuery>,
    second_plans_left: usize,
    /// See [`joins::search::SPLITS_MAX`].
    splits_left: usize,
    record: Option<&'a mut Record>,
}

/// A `record` gets the estimates of all operators. They hold as long as the statement does not move.
pub fn optimize(
    statement: &mut Statement,
    statistics: Statistics<'_>,
    values: Values<'_>,
    access_paths: AccessPaths,
    record: Option<&mut Record>,
) -> Result<Assumptions> {
    shared::inline(statement);
    let narrowed = match access_paths {
        AccessPaths::Off => Vec::new(),
        _ => shared::filter_for_readers(statement, values),
    };
    let (is_simple, read) = (is_simple(statement), prune::read_slots(statement));
    let keeps_insert_id = statement.uses_insert_id
        && access_paths != AccessPaths::Off
        && hoist::keeps_insert_id(statement);
    let Statement {
        action,
        slot_names,
        shared,
        changes,
        partitions,
        ..
    } = statement;
    let mut optimizer = Optimizer {
        statistics,
        values,
        access_paths,
        assumptions: Assumptions::default(),
        asked_for_parameter: false,
        is_simple,
        keeps_insert_id,
        slot_names,
        partitions,
        read,
        columns: FxHashMap::default(),
        memo: Memo::default(),
        shared: Vec::new(),
        splits_left: joins::search::SPLITS_MAX,
        record,
        second_plans_left: SECOND_PLANS_MAX * usize::from(access_paths != AccessPaths::Off),
    };
    let mut cost = 0.0;
    for (index, query) in shared.iter_mut().enumerate() {
        let estimate = match changes.get_mut(&index) {
            Some(change) => optimizer.change(change)?,
            None => optimizer.below(&mut query.plan, Vec::new(), &Goal::ALL)?,
        };
        optimizer.note_shared(query, estimate.rows, narrowed.get(index));
        cost += estimate.total;
    }
    let estimate = match action {
        Action::Query(query) => optimizer.query(query, &Goal::ALL)?,
        Action::Change(change) => optimizer.change(change)?,
    };
    optimizer.prune_shared(action, changes, shared)?;
    let assumption = match values.parameters {
        _ if !optimizer.asked_for_parameter => None,
        None => Some(Assumption::NoParameters),
        Some(parameters) => (cost + estimate.total > REUSED_COST_MAX)
            .then(|| Assumption::Parameters(parameters.to_vec())),
    };
    optimizer.assumptions.list.splice(..0, assumption);
    optimizer.assumptions.is_cheap = cost + estimate.total <= COSTLY;
    Ok(optimizer.assumptions)
}

fn is_simple(statement: &Statement) -> bool {
    let plan = match &statement.action {
        Action::Query(query) => &query.plan,
        Action::Change(change) => &change.source.plan,
    };
    let mut is_simple = statement.shared.is_empty();
    plan.walk(&mut |plan| {
        is_simple &= match plan {
            Plan::Aggregate(aggregate) => aggregate.keys.is_empty(),
            Plan::Join(_) | Plan::Distinct { .. } | Plan::Set { .. } => false,
            _ => true,
        };
    });
    is_simple && !plan.contains(&|expr| matches!(expr.kind, ExprKind::Subquery(_)))
}

fn take(plan: &mut Plan) -> Plan {
    std::mem::replace(plan, Plan::one_row())
}

/// Rows that may be planned more than once: an operator as the binder has left it, and the conditions on its rows.
struct Source {
    plan: Plan,
    conditions: Vec<Expr>,
}

impl Optimizer<'_> {
    fn query(&mut self, query: &mut Query, goal: &Goal) -> Result<Estimate> {
        let Planned { plan, estimate } = self.plan(take(&mut query.plan), Vec::new(), goal)?;
        query.plan = plan;
        self.prune(&mut query.plan, query.slots.iter().copied().collect())?;
        Ok(estimate)
    }

    fn change(&mut self, change: &mut Change) -> Result<Estimate> {
        let mut read = SlotSet::new();
        for (target, _) in change.targets() {
            read.extend(self.identity_slots(&target.table, &target.slots));
        }
        for expr in change.exprs_mut() {
            self.plan_subqueries(expr)?;
            expr.add_slots(&mut read);
        }
        change.source.slots = (&read & &change.source.plan.slots()).into_iter().collect();
        self.query(&mut change.source, &Goal::ALL)
    }

    /// Whether a plan may be made for it once more. A scan always may, because nothing lies below it.
    fn may_plan_again(&mut self, plan: &Plan) -> bool {
        if let Plan::Scan(_) = plan {
            return self.access_paths != AccessPaths::Off;
        }
        let mut operators = 0;
        plan.walk(&mut |_| operators += 1);
        let left = self.second_plans_left.checked_sub(operators);
        self.second_plans_left = left.unwrap_or(0);
        left.is_some()
    }

    /// Plans a source with more conditions or for another goal, unless the search has ended.
    fn plan_again(
        &mut self,
        source: &Source,
        more: &[Expr],
        goal: &Goal,
    ) -> Result<Option<Planned>> {
        if !self.may_plan_again(&source.plan) {
            return Ok(None);
        }
        let conditions = [&source.conditions, more].concat();
        self.plan(source.plan.clone(), conditions, goal).map(Some)
    }

    fn new_slot(&mut self, name: &str) -> Slot {
        self.slot_names.push(name.to_owned());
        self.slot_names.len() - 1
    }
}
