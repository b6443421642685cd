//! The hypothetical-set aggregates, which are counts of the rows that sort before a given one.
//!
//! `rank(5) WITHIN GROUP (ORDER BY x)` is bound as `count(*) FILTER (WHERE x < 5) + 1`.

use aurora_datum::{Result, SqlState, Type};
use aurora_sql_plan::{AggregateCall, Comparison, Expr, ExprKind, SlotSet, SortKey};
use aurora_sql_syntax::error::fail;

use crate::bind::expr::collate::unkeyed;
use crate::bind::expr::literal::integer_constant;
use crate::bind::expr::{negated_if, record};
use crate::bind::function::resolve;
use crate::bind::{Binder, unsupported};

pub(crate) const HYPOTHETICAL: [&str; 4] = ["rank", "dense_rank", "percent_rank", "cume_dist"];

impl Binder<'_> {
    pub(crate) fn hypothetical(
        &mut self,
        name: &str,
        row: Vec<Expr>,
        order: &[SortKey],
        filter: Option<Expr>,
    ) -> Result<Expr> {
        let (keys, mut read) = (
            record(order.iter().map(|key| key.value.clone()).collect()),
            SlotSet::new(),
        );
        filter
            .iter()
            .chain([&keys])
            .for_each(|value| value.add_slots(&mut read));
        self.check_aggregate_input(&read)?;
        self.check_aggregate_allowed()?;
        let given: SlotSet = row.iter().flat_map(Expr::slots).collect();
        self.check_no_calls(&given)?;
        if row.len() != order.len() {
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                format!("{name} needs one argument for each sort key"),
            );
        } else if self.level.has_column_in(&given) {
            return unsupported(format_args!(
                "a column as an argument of the aggregate {name}"
            ));
        } else if row
            .iter()
            .chain(&filter)
            .chain([&keys])
            .any(Expr::is_volatile)
        {
            return unsupported(format_args!("a volatile function in the aggregate {name}"));
        }
        let precedes = self.precedes(order, row, name == "cume_dist")?;
        let counted = Expr::all(filter.iter().cloned().chain([precedes]).collect());
        let before = self.count((name == "dense_rank").then_some(keys), Some(counted))?;
        let one = || integer_constant(1);
        let rank = self.operator("+", vec![before.clone(), one()])?;
        if matches!(name, "rank" | "dense_rank") {
            return Ok(rank);
        }
        let all = self.count(None, filter)?;
        let (part, whole) = match name {
            "cume_dist" => (rank, self.operator("+", vec![all, one()])?),
            _ => (
                before,
                Expr::new(
                    ExprKind::Extreme(std::cmp::Ordering::Greater, vec![all, one()]),
                    Type::Int8,
                ),
            ),
        };
        let part = self.cast(part, Type::Float8)?;
        self.operator("/", vec![part, whole])
    }

    /// Whether the current row sorts before `row`. The first key that differs decides.
    fn precedes(&mut self, order: &[SortKey], row: Vec<Expr>, if_tied: bool) -> Result<Expr> {
        let mut cases = Vec::new();
        for (key, value) in order.iter().zip(row) {
            let own = unkeyed(&key.value).clone();
            let ty = aurora_datum::common_type(&[own.ty, value.ty], "WITHIN GROUP")?;
            let value = self.cast(value, ty)?;
            let by_nulls = negated_if(!key.nulls_first, own.clone().tested_for_null());
            let comparison = if key.descending {
                Comparison::Gt
            } else {
                Comparison::Lt
            };
            let by_values = self.compare(comparison, own.clone(), value.clone())?;
            cases.push(negated_if(true, self.same(own, value)?));
            cases.push(Expr::coalesce(vec![by_values, by_nulls], Type::Bool));
        }
        cases.push(Expr::boolean(if_tied));
        Ok(Expr::case(cases, Type::Bool))
    }

    /// The number of rows, or of distinct values, that pass a filter.
    fn count(&mut self, distinct: Option<Expr>, filter: Option<Expr>) -> Result<Expr> {
        let arguments = Vec::from_iter(distinct);
        let call = AggregateCall {
            slot: 0,
            function: resolve("count", &arguments)?.function,
            distinct: !arguments.is_empty(),
            arguments,
            filter,
            order: Vec::new(),
        };
        Ok(self.add_aggregate(call, Type::Int8))
    }
}
