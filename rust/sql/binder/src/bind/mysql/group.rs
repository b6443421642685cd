//! GROUP BY: the columns that have one value in each group, and WITH ROLLUP.

use aurora_datum::{Function, Result, SqlMode, SqlState, Type, mysql_function};
use aurora_sql_catalog::{SqlTable, collated_column};
use aurora_sql_plan::{
    AggregateCall, Comparison, Expr, ExprKind, JoinKind, Plan, Slot, SlotSet, SortKey, UniqueKey,
};

use super::fault;
use super::types::integer;
use crate::bind::Binder;
use crate::bind::changing::insert::unique_keys;
use crate::bind::function::resolve;
use crate::bind::query::group::Groups;

fn builtin(name: &str) -> &'static Function {
    mysql_function(name).unwrap_or_else(|| unreachable!("{name} is declared"))
}

/// The function that stands for `ANY_VALUE` until it is known whether the query has groups.
pub(super) fn any_value_marker() -> &'static Function {
    builtin("_same")
}

/// The column that an expression is, or is the collation key of.
fn column_of(expr: &Expr) -> Option<Slot> {
    expr.collated().unwrap_or(expr).as_slot()
}

/// The columns of each key that identifies a row.
fn identifying_keys(table: &SqlTable) -> Vec<Vec<usize>> {
    let columns_of = |(key, _, columns): (UniqueKey, &str, Option<Vec<usize>>)| match key {
        UniqueKey::Index(index) if index.filter().is_some() => None,
        UniqueKey::Index(index) if columns.is_none() => {
            let column = |(source, _): (&aurora_engine::IndexSource, bool)| match source {
                aurora_engine::IndexSource::Column(position) => Some(usize::from(*position)),
                aurora_engine::IndexSource::Expr(_) => collated_column(source),
            };
            index.parts().map(column).collect()
        }
        _ => columns,
    };
    let keys = unique_keys(table).into_iter().filter_map(columns_of);
    keys.filter(|key| key.iter().all(|column| !table.columns[*column].nullable))
        .collect()
}

/// Pairs of slots and of those whose values follow from theirs.
type Dependencies = Vec<(SlotSet, Vec<Slot>)>;

/// Adds what equalities imply for the slots that `may_follow`.
fn add_equalities(conditions: &[Expr], may_follow: &dyn Fn(Slot) -> bool, all: &mut Dependencies) {
    for condition in conditions {
        match &condition.kind {
            ExprKind::And(parts) => {
                aurora_sql_syntax::recurse(|| add_equalities(parts, may_follow, all))
            }
            ExprKind::Compare(Comparison::Eq, left, right) => {
                for (column, other) in [(left, right), (right, left)] {
                    let slot = column_of(column).filter(|slot| may_follow(*slot));
                    all.extend(slot.map(|slot| (other.slots(), vec![slot])));
                }
            }
            _ => {}
        }
    }
}

/// The slots of a plan that have one value in each group of its rows.
pub fn determined_by(groups: &Groups, input: &Plan) -> SlotSet {
    let mut all = Dependencies::new();
    input.walk(&mut |plan| match plan {
        Plan::Scan(scan) => {
            let slots = plan.own_slots();
            for key in identifying_keys(&scan.table) {
                all.push((
                    key.iter().map(|column| slots[*column]).collect(),
                    slots.clone(),
                ));
            }
        }
        Plan::Compute { columns, .. } => all.extend(
            columns
                .iter()
                .map(|(slot, value)| (value.slots(), vec![*slot])),
        ),
        Plan::Aggregate(inner) => {
            let first = |call: &&AggregateCall| call.function == builtin("_first");
            // A text that was grouped by its collation key stands for that key.
            for (slot, key) in &inner.keys {
                let shown = inner
                    .calls
                    .iter()
                    .filter(first)
                    .find(|call| key.collated() == call.arguments.first());
                all.extend(shown.map(|call| (SlotSet::from([call.slot]), vec![*slot])));
            }
            all.push((
                inner.keys.iter().map(|(slot, _)| *slot).collect(),
                plan.own_slots(),
            ));
        }
        Plan::Filter { conditions, .. } => add_equalities(conditions, &|_| true, &mut all),
        Plan::Join(join) => {
            let right = join.right.slots();
            add_equalities(
                &join.conditions,
                &|slot| join.kind == JoinKind::Inner || right.contains(&slot),
                &mut all,
            );
        }
        _ => {}
    });
    let own = input.slots();
    let mut known: SlotSet = groups
        .keys
        .iter()
        .filter_map(|(_, key)| column_of(key))
        .collect();
    loop {
        let count = known.len();
        for (sources, followers) in &all {
            if sources
                .iter()
                .all(|slot| known.contains(slot) || !own.contains(slot))
            {
                known.extend(followers);
            }
        }
        if known.len() == count {
            return known;
        }
    }
}

impl Binder<'_> {
    /// Whether `ONLY_FULL_GROUP_BY` is off. A view was checked when it was created.
    pub(in crate::bind) fn allows_ungrouped(&self) -> bool {
        !self.views.is_empty() || !self.has_mode(SqlMode::ONLY_FULL_GROUP_BY)
    }

    /// The value of the first row of each group.
    fn first_in_group(&mut self, value: Expr) -> Expr {
        let (ty, function) = (value.ty, builtin("_first"));
        let call = AggregateCall {
            slot: 0,
            function,
            arguments: vec![value],
            distinct: false,
            filter: None,
            order: Vec::new(),
        };
        self.add_aggregate(call, ty)
    }

    /// Makes an expression that is no key read its group, if MySQL allows that. Returns whether it has done so.
    pub(in crate::bind) fn over_loose_groups(
        &mut self,
        expr: &mut Expr,
        groups: &Groups,
        input: &SlotSet,
    ) -> Result<bool> {
        if let Some((text, position)) = groups
            .collated
            .iter()
            .find(|(text, _)| text.kind == expr.kind)
        {
            let (first, (slot, key)) = (self.first_in_group(text.clone()), &groups.keys[*position]);
            expr.kind = match groups.sets.len() {
                1 => first.kind,
                _ => ExprKind::Case(vec![
                    Expr::slot(*slot, key.ty).tested_for_null(),
                    Expr::null(first.ty),
                    first,
                ]),
            };
            return Ok(true);
        }
        expr.kind = match &expr.kind {
            _ if !self.is_mysql() => return Ok(false),
            ExprKind::Call(function, value)
                if *function == any_value_marker() && value[0].slots().is_subset(input) =>
            {
                self.first_in_group(value[0].clone()).kind
            }
            ExprKind::Slot(slot) if input.contains(slot) => {
                if !(self.allows_ungrouped()
                    || groups.determined.contains(slot) && groups.sets.len() == 1)
                {
                    let (name, number) = (
                        &self.slot_names[*slot],
                        if groups.keys.is_empty() { 1140 } else { 1055 },
                    );
                    let message = format!(
                        "the column {name} has several values in a group; group by it, or use ANY_VALUE"
                    );
                    return fault(SqlState::GROUPING_ERROR, number, message);
                }
                self.first_in_group(expr.clone()).kind
            }
            _ => return Ok(false),
        };
        Ok(true)
    }

    /// Adds the sets of WITH ROLLUP. Returns the order in which each total follows its groups.
    pub(in crate::bind) fn roll_up(
        &mut self,
        groups: &mut Groups,
        having: &mut Option<Expr>,
    ) -> Result<Vec<SortKey>> {
        // Without rows there is no total.
        let count = AggregateCall {
            slot: 0,
            function: resolve("count", &[])?.function,
            arguments: Vec::new(),
            distinct: false,
            filter: None,
            order: Vec::new(),
        };
        let has_rows = Expr::compare(
            Comparison::Gt,
            self.add_aggregate(count, Type::Int8),
            integer(0),
        );
        *having = Some(Expr::all(
            std::iter::once(has_rows).chain(having.take()).collect(),
        ));
        groups.sets = (0..=groups.keys.len())
            .rev()
            .map(|count| (0..count).collect())
            .collect();
        let mut order = Vec::new();
        for (slot, key) in &groups.keys {
            let is_total = self.new_slot("grouping");
            self.level.groupings.push((is_total, vec![key.clone()]));
            let value = Expr::slot(*slot, key.ty).with_shape(key.shape);
            let values = [
                Expr::slot(is_total, Type::Int4),
                super::order_key(value.clone()).unwrap_or(value),
            ];
            order.extend(values.map(SortKey::ascending_from_null));
        }
        Ok(order)
    }
}
