//! Calls of aggregates and of GROUPING().

use aurora_datum::{Body, Result, SqlState, Type};

use crate::bind::compare::check_comparable;
use crate::bind::function::{Call, resolve};
use crate::bind::group::Groups;
use crate::bind::scope::Clause;
use crate::bind::{Binder, unsupported};
use crate::error::fail;
use crate::plan::{AggregateCall, Expr, SlotSet, SortKey};

/// The aggregates that take WITHIN GROUP.
const ORDERED_SET: [&str; 3] = ["percentile_cont", "percentile_disc", "mode"];

impl Binder<'_> {
    pub(super) fn check_aggregate_allowed(&self) -> Result<()> {
        match self.level.clause {
            Clause::Output | Clause::Having | Clause::WindowArgument => Ok(()),
            clause => fail(
                SqlState::GROUPING_ERROR,
                format!("aggregate functions are not allowed in {}", clause.name()),
            ),
        }
    }

    /// Checks what the arguments of an aggregate read.
    pub(super) fn check_aggregate_input(&self, read: &SlotSet) -> Result<()> {
        let level = &self.level;
        if level.has_aggregate_in(read) {
            return fail(
                SqlState::GROUPING_ERROR,
                "aggregate function calls cannot be nested",
            );
        }
        if level.has_window_call_in(read) {
            return fail(
                SqlState::GROUPING_ERROR,
                "aggregate function calls cannot contain window function calls",
            );
        }
        if level
            .set_calls
            .iter()
            .flat_map(|call| &call.slots)
            .any(|slot| read.contains(slot))
        {
            return unsupported("a set-returning function in an aggregate");
        }
        let mut own = level
            .scope
            .relations
            .iter()
            .flat_map(|relation| &relation.columns)
            .chain(&level.scope.columns);
        if !read.is_empty() && !own.any(|column| read.contains(&column.slot)) {
            return unsupported("an aggregate over the columns of an outer query only");
        }
        Ok(())
    }

    /// Whether a value reads only columns of outer queries, and no call of this one.
    fn is_outer_column(&self, value: &Expr) -> bool {
        let levels = self.outer.iter().flat_map(|level| &level.scope.relations);
        let outer: SlotSet = levels
            .flat_map(|of| &of.columns)
            .map(|column| column.slot)
            .collect();
        value.slots().is_subset(&outer)
    }

    /// Refuses an argument before WITHIN GROUP that can differ within a group. A stored view stays readable.
    pub(super) fn check_direct_arguments(
        &mut self,
        groups: &mut Groups,
        input: &SlotSet,
    ) -> Result<()> {
        let direct = (self.level.aggregates.iter())
            .filter(|call| ORDERED_SET.contains(&call.function.name) && self.views.is_empty())
            .flat_map(|call| call.arguments.iter().rev().skip(call.order.len()).cloned());
        for mut argument in direct.collect::<Vec<_>>() {
            self.over_groups(&mut argument, groups, input)?;
        }
        Ok(())
    }

    pub(super) fn aggregate(&mut self, call: &Call<'_>, mut arguments: Vec<Expr>) -> Result<Expr> {
        let mut read = SlotSet::new();
        // The arguments before WITHIN GROUP are not aggregated, so they may be those of an outer query.
        (arguments.iter())
            .filter(|value| call.within_group.is_empty() || !self.is_outer_column(value))
            .for_each(|value| value.add_slots(&mut read));
        self.check_aggregate_input(&read)?;
        self.check_aggregate_allowed()?;
        let name = call.name.as_str();
        let (order, filter) = self.in_clause(Clause::AggregateArgument, |binder| {
            let order = call
                .order
                .iter()
                .chain(call.within_group)
                .map(|key| binder.sort_key(key));
            let order = order.collect::<Result<Vec<SortKey>>>()?;
            Ok((
                order,
                call.filter
                    .map(|filter| binder.boolean(filter, "FILTER"))
                    .transpose()?,
            ))
        })?;
        match (ORDERED_SET.contains(&name), call.within_group.is_empty()) {
            (true, false) => arguments.extend(order.iter().map(|key| key.value.clone())),
            (false, true) if !arguments.is_empty() || call.is_star() => {}
            (false, false) if crate::bind::window::window_function(name).is_some() => {
                return unsupported("a hypothetical-set aggregate");
            }
            _ => {
                return fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("this is not the form in which {name} is called"),
                );
            }
        }
        let resolved = resolve(name, &arguments)?;
        if !matches!(resolved.function.body, Body::Aggregate(_)) {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("{name} is not an aggregate function"),
            );
        }
        if call.distinct {
            arguments
                .iter()
                .try_for_each(|argument| check_comparable(argument.ty))?;
            if order.iter().any(|key| !arguments.contains(&key.value)) {
                let message = "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
                return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
            }
        }
        let arguments = self.arguments(&resolved, arguments)?;
        filter.iter().for_each(|filter| filter.add_slots(&mut read));
        self.check_aggregate_input(&read)?;
        if self.views.is_empty() && !order.is_empty() {
            if !call.within_group.is_empty() {
                read = filter.as_ref().map(Expr::slots).unwrap_or_default();
            }
            order.iter().for_each(|key| key.value.add_slots(&mut read));
            self.check_aggregate_input(&read)?;
        }
        let bound = AggregateCall {
            slot: 0,
            function: resolved.function,
            arguments,
            distinct: call.distinct,
            filter,
            order,
        };
        Ok(self.add_aggregate(bound, resolved.result))
    }

    /// The result of a call. It gets a slot here, unless an equal call has one.
    pub(super) fn add_aggregate(&mut self, mut bound: AggregateCall, ty: Type) -> Expr {
        for known in &self.level.aggregates {
            bound.slot = known.slot;
            if *known == bound && !bound.arguments.iter().any(Expr::is_volatile) {
                return Expr::slot(known.slot, ty);
            }
        }
        bound.slot = self.new_slot(bound.function.name);
        let value = Expr::slot(bound.slot, ty);
        self.level.aggregates.push(bound);
        value
    }

    pub(super) fn grouping(&mut self, arguments: &[Expr]) -> Result<Expr> {
        self.check_aggregate_allowed()?;
        if arguments.len() > 31 {
            return fail(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "GROUPING must have fewer than 32 arguments",
            );
        }
        if let Some((slot, _)) = self
            .level
            .groupings
            .iter()
            .find(|(_, known)| known == arguments)
        {
            return Ok(Expr::slot(*slot, Type::Int4));
        }
        let slot = self.new_slot("grouping");
        self.level.groupings.push((slot, arguments.to_vec()));
        Ok(Expr::slot(slot, Type::Int4))
    }
}
