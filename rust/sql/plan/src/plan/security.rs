//! The parts of a plan that enforce row security.
//!
//! A function can reveal its argument, for example in an error. So `WHERE secret::int = 0` must not be tested on a row that a
//! policy hides. A *barrier* above the policy's filter keeps the optimizer from moving such a condition below it. A
//! *leakproof* condition, such as `id = 5`, reveals nothing, so it passes the barrier and can search an index.

use aurora_datum::Type;

use crate::plan::{Expr, ExprKind, Plan, Slot, SlotSet};

/// The row that a [`PolicyCheck`] tests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CheckedRow {
    Inserted,
    Updated,
    /// The row that a conflict or MERGE is about to update. A plain UPDATE skips a forbidden row instead.
    ToUpdate,
    ToDelete,
}

/// A condition whose violation fails a change.
#[derive(Clone, Debug)]
pub struct PolicyCheck {
    /// The first slot of its target.
    pub target: Slot,
    pub row: CheckedRow,
    pub holds: Expr,
    pub message: String,
}

impl Plan {
    /// A barrier is a limit without counts, because no rewrite moves a condition below a limit.
    pub fn behind_barrier(self) -> Plan {
        Plan::Limit {
            input: Box::new(self),
            offset: None,
            count: None,
            ties: Vec::new(),
            counts_all: false,
        }
    }

    pub fn is_barrier(&self) -> bool {
        matches!(
            self,
            Plan::Limit {
                offset: None,
                count: None,
                ..
            }
        )
    }
}

fn cannot_fail(from: Type, to: Type) -> bool {
    from.is_string() && to == Type::Text
        || from.is_integer()
            && (matches!(to, Type::Numeric | Type::Float8)
                || to.is_integer() && to.length() >= from.length())
}

impl Expr {
    /// Whether computing it reveals nothing about these slots but its result.
    pub fn is_leakproof(&self, hidden: &SlotSet) -> bool {
        use ExprKind as E;
        let mut is_safe = match &self.kind {
            E::Slot(_)
            | E::Compare(..)
            | E::CompareArray(..)
            | E::Same(..)
            | E::IsNull(_)
            | E::Not(_)
            | E::And(_)
            | E::Or(_)
            | E::Coalesce(_)
            | E::Record(..) => true,
            E::Cast(value) => cannot_fail(value.ty, self.ty),
            E::Call(..) => self.collated().is_some() || self.as_key().is_some(),
            E::Routine(call, _) => call.routine().is_leakproof,
            E::Subquery(of) => of.query.plan.outer_slots().is_disjoint(hidden),
            _ => false,
        };
        if !is_safe {
            return self.slots().is_disjoint(hidden);
        }
        self.each_operand(&mut |operand| is_safe = is_safe && operand.is_leakproof(hidden));
        is_safe
    }
}
