//! Calls of aggregates and of GROUPING().

use aurora_datum::{Body, Result, SqlState, Type};
use aurora_sql_catalog::error::not_an_aggregate;
use aurora_sql_plan::{AggregateCall, Expr, ExprKind, SlotSet, SortKey};
use aurora_sql_syntax::error::fail;

use crate::bind::expr::collate::unkeyed;
use crate::bind::expr::compare::check_comparable;
use crate::bind::function::hypothetical::HYPOTHETICAL;
use crate::bind::function::{Call, resolve};
use crate::bind::query::group::Groups;
use crate::bind::scope::Clause;
use crate::bind::{Binder, unsupported};

/// The aggregates that take WITHIN GROUP.
const ORDERED_SET: [&str; 3] = ["percentile_cont", "percentile_disc", "mode"];

impl Binder<'_> {
    pub(crate) fn check_aggregate_allowed(&self) -> Result<()> {
        match self.level.clause {
            Clause::Output | Clause::Having | Clause::WindowArgument | Clause::WindowKey => Ok(()),
            clause => fail(
                SqlState::GROUPING_ERROR,
                format!("aggregate functions are not allowed in {}", clause.name()),
            ),
        }
    }

    /// Checks what the arguments of an aggregate read.
    pub(crate) fn check_aggregate_input(&self, read: &SlotSet) -> Result<()> {
        self.check_no_calls(read)?;
        match read.is_empty() || self.level.has_column_in(read) {
            true => Ok(()),
            false => unsupported("an aggregate over the columns of an outer query only"),
        }
    }

    pub(crate) fn check_no_calls(&self, read: &SlotSet) -> Result<()> {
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

        Ok(())
    }

    /// How many levels further out the innermost query is that has one of these slots.
    fn distance_to(&self, read: &SlotSet) -> Option<usize> {
        let mut levels = std::iter::once(&self.level).chain(self.outer.iter().rev());
        levels.position(|level| level.has_column_in(read) || level.has_aggregate_in(read))
    }

    /// An aggregate belongs to the innermost query whose columns it reads. For the queries within that, it is an outer value.
    fn in_owner(
        &mut self,
        read: &SlotSet,
        bind: impl FnOnce(&mut Self) -> Result<Expr>,
    ) -> Result<Expr> {
        let Some(distance @ 1..) = self.distance_to(read) else {
            return bind(self);
        };
        self.check_no_calls(read)?;
        let owner = self.outer.len() - distance;
        std::mem::swap(&mut self.level, &mut self.outer[owner]);
        let bound = bind(self);
        std::mem::swap(&mut self.level, &mut self.outer[owner]);
        bound
    }

    /// Refuses an argument before WITHIN GROUP that can differ within a group. A stored view stays readable.
    pub(crate) fn check_direct_arguments(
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

    pub(crate) fn aggregate(&mut self, call: &Call<'_>, mut arguments: Vec<Expr>) -> Result<Expr> {
        let given: SlotSet = arguments.iter().flat_map(Expr::slots).collect();
        // The arguments before WITHIN GROUP are not aggregated, so they do not decide which query the call belongs to.
        let mut read = if call.within_group.is_empty() {
            given.clone()
        } else {
            SlotSet::new()
        };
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
            (true, false) => arguments.extend(order.iter().map(|key| unkeyed(&key.value).clone())),
            (false, true) if !arguments.is_empty() || call.is_star() => {}
            (false, false)
                if HYPOTHETICAL.contains(&name) && !call.distinct && call.order.is_empty() =>
            {
                return self.hypothetical(name, arguments, &order, filter);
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
            return not_an_aggregate(name);
        }
        if call.distinct {
            let arguments = match arguments.first().map(|of| &of.kind) {
                Some(ExprKind::Routine(defined, own)) if defined.fold.is_some() => own,
                _ => &arguments,
            };
            arguments
                .iter()
                .try_for_each(|argument| check_comparable(argument.ty))?;
            if order
                .iter()
                .any(|key| !arguments.contains(unkeyed(&key.value)))
            {
                let message = "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
                return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
            }
        }
        let arguments = self.arguments(&resolved, arguments)?;
        filter.iter().for_each(|filter| filter.add_slots(&mut read));
        order.iter().for_each(|key| key.value.add_slots(&mut read));
        if self
            .distance_to(&given)
            .is_some_and(|direct| Some(direct) < self.distance_to(&read))
            && self.views.is_empty()
        {
            return fail(
                SqlState::GROUPING_ERROR,
                "outer-level aggregate cannot contain a lower-level variable in its direct arguments",
            );
        }
        let all = &read | &given;
        let bound = AggregateCall {
            slot: 0,
            function: resolved.function,
            arguments,
            distinct: call.distinct,
            filter,
            order,
        };
        self.in_owner(if read.is_empty() { &read } else { &all }, |binder| {
            binder.check_no_calls(&all)?;
            binder.check_aggregate_allowed()?;
            binder.collated_aggregate(bound, resolved.result)
        })
    }

    /// The result of a call. It gets a slot here, unless an equal call has one.
    pub(crate) fn add_aggregate(&mut self, mut bound: AggregateCall, ty: Type) -> Expr {
        for known in &self.level.aggregates {
            bound.slot = known.slot;
            if *known == bound && !bound.arguments.iter().any(Expr::is_volatile) {
                return Expr::slot(known.slot, ty);
            }
        }
        bound.slot = self.new_slot(bound.function.name);
        let value = Expr::slot(bound.slot, ty);
        // A user's aggregate gets its arguments as one record, and may return any other.
        if aurora_sql_plan::Fold::of(&bound.arguments).is_none() {
            self.note_records(bound.slot, ty, &bound.arguments);
        }
        self.level.aggregates.push(bound);
        value
    }

    pub(crate) fn grouping(&mut self, arguments: &[Expr]) -> Result<Expr> {
        let read: SlotSet = arguments.iter().flat_map(Expr::slots).collect();
        self.in_owner(&read, |binder| binder.own_grouping(arguments))
    }

    fn own_grouping(&mut self, arguments: &[Expr]) -> Result<Expr> {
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
