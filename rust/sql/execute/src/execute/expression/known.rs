//! Hands the results of subqueries to helper threads, which cannot run a subquery themselves.
//!
//! In `price > (SELECT avg(price) FROM items)`, the statement's own thread runs the subquery for the first row that
//! needs it. Later morsels carry the average with them, so any thread can run those.

use std::sync::Arc;

use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::recurse;

use super::members::HeldMembers;
use super::subquery::SubqueryState;
use crate::execute::batch::{needs_statement, part_needs_statement};
use crate::execute::env::{Caches, address};
use crate::execute::rows::{KeySet, Rows};

#[derive(Clone)]
enum Known<'p> {
    List(Arc<KeySet<'p>>),
    Subquery(Arc<Rows<'p>>),
    Members(Arc<HeldMembers<'p>>),
    /// A switch that has taken its second way after so many evaluations.
    Switch(u64),
}

/// Entries of [`Caches`], by address.
#[derive(Clone, Default)]
pub(crate) struct KnownResults<'p>(Vec<(usize, Known<'p>)>);

impl<'p> KnownResults<'p> {
    /// All that a helper needs for the expressions. `None` if they still need the statement's own thread.
    pub fn of(
        caches: &Caches<'p>,
        exprs: impl IntoIterator<Item = &'p Expr>,
    ) -> Option<KnownResults<'p>> {
        let mut known = KnownResults::default();
        exprs
            .into_iter()
            .try_for_each(|expr| known.add(caches, expr))?;
        Some(known)
    }

    fn add(&mut self, caches: &Caches<'p>, expr: &'p Expr) -> Option<()> {
        let mut operands = Vec::new();
        match &expr.kind {
            ExprKind::CompareArray(_, _, value, array) if needs_statement(array) => {
                let at = address(&**array);
                self.0
                    .push((at, Known::List(caches.lists.get(&at)?.clone()?)));
                operands.push(&**value);
            }
            ExprKind::Switch(after, first, second) if caches.has_switched(*after, first) => {
                self.0.push((address(&**first), Known::Switch(*after)));
                operands.push(&**second);
            }
            ExprKind::Subquery(subquery) => {
                let at = address(&**subquery);
                let known = match &**caches.subqueries.get(&at)? {
                    SubqueryState::Constant(value) => Known::Subquery(value.clone()),
                    SubqueryState::Hashed(members) => {
                        let held = members.in_memory()?;
                        operands.extend(&held.probes);
                        Known::Members(held.clone())
                    }
                    _ => return None,
                };
                self.0.push((at, known));
            }
            _ if part_needs_statement(expr) => return None,
            _ => expr.each_operand(&mut |operand| operands.push(operand)),
        }
        recurse(|| {
            operands
                .into_iter()
                .try_for_each(|operand| self.add(caches, operand))
        })
    }

    pub fn copy_to(&self, caches: &mut Caches<'p>) {
        for (at, known) in self.0.iter().cloned() {
            match known {
                Known::List(set) => {
                    caches.lists.insert(at, Some(set));
                }
                Known::Subquery(value) => {
                    caches
                        .subqueries
                        .insert(at, Box::new(SubqueryState::Constant(value)));
                }
                Known::Members(held) => {
                    caches
                        .subqueries
                        .insert(at, Box::new(SubqueryState::Hashed(held.into())));
                }
                Known::Switch(after) => {
                    caches.switches.insert(at, Some(after));
                }
            }
        }
    }
}
