//! Tells whether a subquery or a function has a row on the nullable side of an outer join.
//!
//! Its whole row, as in `to_json(s)`, is null without a match, which differs from a row of nulls. A table has its key to
//! show that. Any other relation gets a constant column below the join, but only if the query reads its whole row.

use std::cell::Cell;
use std::rc::Rc;

use aurora_datum::Type;
use aurora_sql_plan::{Expr, JoinKind, Plan, Slot, SlotSet};
use aurora_sql_syntax::recurse;

use crate::bind::Binder;
use crate::bind::scope::Relation;

pub(crate) struct Presence {
    slot: Slot,
    /// The slots of the join's nullable side.
    side: SlotSet,
    is_read: Cell<bool>,
}

impl Presence {
    pub fn is_absent(&self) -> Expr {
        self.is_read.set(true);
        Expr::slot(self.slot, Type::Bool).tested_for_null()
    }

    /// Returns whether the side is in this plan.
    fn add_to(&self, plan: &mut Plan) -> bool {
        let is_outer = matches!(plan, Plan::Join(join) if join.kind != JoinKind::Inner);
        let Some(input) = plan
            .inputs_mut()
            .into_iter()
            .find(|input| self.side.is_subset(&input.slots()))
        else {
            return false;
        };
        if recurse(|| self.add_to(input)) {
            return true;
        }
        if is_outer {
            *input = std::mem::replace(input, Plan::one_row())
                .computing(vec![(self.slot, Expr::boolean(true))]);
        }
        is_outer
    }
}

impl Binder<'_> {
    /// Marks the relations of a join's nullable side.
    pub(crate) fn make_optional(&mut self, relations: &mut [Relation], side: &Plan) {
        for relation in relations
            .iter_mut()
            .filter(|relation| !relation.is_optional)
        {
            relation.is_optional = true;
            if relation.table.is_none() && !relation.columns.is_empty() {
                let presence = Rc::new(Presence {
                    slot: self.new_slot(format!("{}.*", relation.name)),
                    side: side.slots(),
                    is_read: Cell::new(false),
                });
                self.level.presences.push(presence.clone());
                relation.presence = Some(presence);
            }
        }
    }

    /// Adds the columns to a FROM clause, once all expressions that could read them are bound.
    pub(crate) fn add_presences(&self, from: &mut Plan) {
        for presence in self
            .level
            .presences
            .iter()
            .filter(|presence| presence.is_read.get())
        {
            presence.add_to(from);
        }
    }
}
