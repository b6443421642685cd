//! Columns that equalities make equal. With `a = b AND b = c`, the tables of `a` and `c` can be joined first.

use aurora_sql_plan::{Comparison, Expr, ExprKind, SlotSet};

use crate::optimize::conditions::equality;

/// Each class has columns that are equal in all rows of the result.
pub(super) struct Equivalences(Vec<Vec<Expr>>);

impl Equivalences {
    /// Only the columns in `slots` count.
    pub fn of(conditions: &[Expr], slots: &SlotSet) -> Equivalences {
        let is_column = |expr: &Expr| expr.as_slot().is_some_and(|slot| slots.contains(&slot));
        let mut classes: Vec<Vec<Expr>> = Vec::new();
        for condition in conditions {
            if let ExprKind::Compare(Comparison::Eq, a, b) = &condition.kind
                && is_column(a)
                && is_column(b)
            {
                let known = classes.extract_if(.., |class| class.contains(a) || class.contains(b));
                let mut class: Vec<Expr> = known.flatten().collect();
                for column in [a, b] {
                    if !class.contains(column) {
                        class.push((**column).clone());
                    }
                }
                classes.push(class);
            }
        }
        classes.retain(|class| class.len() > 2);
        Equivalences(classes)
    }

    /// The equalities between two sides that follow from the classes, and that `stated` lacks.
    pub fn between(&self, left: &SlotSet, right: &SlotSet, stated: &[&Expr]) -> Vec<Expr> {
        let implied = |class: &Vec<Expr>| {
            let member = |side: &SlotSet| {
                let is_present =
                    |column: &&Expr| column.as_slot().is_some_and(|slot| side.contains(&slot));
                class.iter().find(is_present)
            };
            let (ours, theirs) = (member(left)?, member(right)?);
            let mut keys = stated
                .iter()
                .filter_map(|condition| equality(condition, left, right));
            let is_stated = keys.any(|(a, b)| class.contains(a) && class.contains(b));
            (!is_stated).then(|| Expr::equal(ours.clone(), theirs.clone()))
        };
        self.0.iter().filter_map(implied).collect()
    }
}

/// With `a = 5`, turns `a = b` into `b = 5`. Each side is then filtered by itself, and estimated for that very value.
pub(super) fn spread_values(conditions: &mut [Expr], slots: &SlotSet) {
    let is_known = |expr: &Expr| expr.slots().is_disjoint(slots);
    let sides = |condition: &Expr| match &condition.kind {
        ExprKind::Compare(Comparison::Eq, a, b) if !condition.has_subquery() => {
            Some(if is_known(a) {
                ((**b).clone(), (**a).clone())
            } else {
                ((**a).clone(), (**b).clone())
            })
        }
        _ => None,
    };
    let equalities = conditions.iter().enumerate();
    let equalities =
        equalities.filter_map(|(position, condition)| Some((position, sides(condition)?)));
    let (mut values, mut links): (Vec<_>, Vec<_>) =
        equalities.partition(|(_, (_, other))| is_known(other));
    while let Some((_, (column, value))) = values.pop() {
        let is_linked = |(_, (a, b)): &mut (usize, (Expr, Expr))| {
            a.kind == column.kind || b.kind == column.kind
        };
        for (position, (a, b)) in links.extract_if(.., is_linked).collect::<Vec<_>>() {
            let other = if a.kind == column.kind { b } else { a };
            conditions[position] = Expr::equal(other.clone(), value.clone());
            values.push((position, (other, value.clone())));
        }
    }
}
