//! `ts_rewrite` and `querytree`, which make one query from another.

use std::sync::Arc;

use super::query::{Node, Operator, QueryBuilder, Term, Tree, TsQuery, write_term_key};
use crate::error::{Result, SqlState, ensure};
use crate::json::descend;
use crate::time::Context;
use crate::value::Datum;

/// Bounds the depth of a [`Part`], and the size of the result.
const ITEMS_MAX: usize = 1000;

/// A query in which `&` and `|` can have many operands. They are listed from right to left.
#[derive(Clone)]
enum Part {
    Term(Arc<Term>),
    Operation(Operator, Vec<Part>),
}

fn is_commutative(operator: Operator) -> bool {
    matches!(operator, Operator::And | Operator::Or)
}

impl Part {
    fn of_query(query: &Datum) -> Result<Option<Part>> {
        let query = query.get::<TsQuery>();
        ensure(query.item_count() <= ITEMS_MAX, || {
            SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
                "tsquery is too large to rewrite (max {ITEMS_MAX} lexemes and operators)"
            ))
        })?;
        Ok(query.root().map(Part::of))
    }

    fn of(tree: Tree<'_>) -> Part {
        tree.visit(|node| match node {
            Node::Term(_, term) => Part::Term(term.clone()),
            Node::Not(operand) => Part::Operation(Operator::Not, vec![Part::of(operand)]),
            Node::Binary(operator, left, right) => {
                Part::Operation(operator, vec![Part::of(right), Part::of(left)])
            }
        })
    }

    /// An operation on the operands that are left.
    fn operation(operator: Operator, mut operands: Vec<Part>) -> Option<Part> {
        match operands.len() {
            0 => None,
            1 if operator != Operator::Not => operands.pop(),
            _ => Some(Part::Operation(operator, operands)),
        }
    }

    fn key(&self) -> Vec<u8> {
        let mut key = Vec::new();
        match self {
            Part::Term(term) => write_term_key(&mut key, term),
            Part::Operation(operator, operands) => {
                key.push(!operator.code());
                key.extend((!operands.len()).to_be_bytes());
                descend(|| operands.iter().for_each(|of| key.extend(of.key())));
                key.extend((!operator.distance()).to_be_bytes());
            }
        }
        key
    }

    /// Flattens and sorts, so that `a & (b & c)` equals `(c & a) & b`.
    fn normalized(self) -> Part {
        let Part::Operation(operator, operands) = self else {
            return self;
        };
        let mut flat = Vec::new();
        for operand in operands {
            match descend(|| operand.normalized()) {
                Part::Operation(inner, nested) if inner == operator && is_commutative(operator) => {
                    flat.extend(nested)
                }
                other => flat.push(other),
            }
        }
        if is_commutative(operator) {
            flat.sort_by_cached_key(Part::key);
        }
        Part::Operation(operator, flat)
    }

    fn sort(&mut self) {
        if let Part::Operation(operator, operands) = self {
            descend(|| operands.iter_mut().for_each(Part::sort));
            if is_commutative(*operator) {
                operands.sort_by_cached_key(Part::key);
            }
        }
    }

    fn replaced(self, target: &Part, substitute: Option<&Part>) -> Option<Part> {
        if self.key() == target.key() {
            return substitute.cloned();
        }
        let Part::Operation(operator, operands) = self else {
            return Some(self);
        };
        // Each operand has a flag that is set if it is the substitute, which is not searched again.
        let mut operands = Vec::from_iter(operands.into_iter().map(|of| (of, false)));
        if let Part::Operation(wanted, subset) = target
            && *wanted == operator
            && is_commutative(operator)
        {
            let mut missing = subset.iter().map(Part::key).peekable();
            let rest = Vec::from_iter(
                operands
                    .iter()
                    .filter(|of| missing.next_if_eq(&of.0.key()).is_none())
                    .cloned(),
            );
            if missing.peek().is_none() {
                operands = rest;
                operands.extend(substitute.map(|of| (of.clone(), true)));
                operands.iter_mut().for_each(|of| of.0.sort());
                operands.sort_by_cached_key(|of| of.0.key());
            }
        }
        let search = |(part, is_new): (Part, bool)| {
            if is_new {
                Some(part)
            } else {
                descend(|| part.replaced(target, substitute))
            }
        };
        Part::operation(operator, operands.into_iter().filter_map(search).collect())
    }

    /// `None` if it can match a document that has none of its lexemes.
    fn without_negations(self) -> Option<Part> {
        match self {
            Part::Term(_) => Some(self),
            Part::Operation(Operator::Not, _) => None,
            Part::Operation(operator, operands) => {
                let kept = operands
                    .into_iter()
                    .map(|of| descend(|| of.without_negations()));
                Part::operation(
                    operator,
                    if operator == Operator::Or {
                        kept.collect::<Option<_>>()?
                    } else {
                        kept.flatten().collect()
                    },
                )
            }
        }
    }

    fn build(&self, builder: &mut QueryBuilder) -> Result<()> {
        match self {
            Part::Term(term) => builder.term(term.clone()),
            Part::Operation(operator, operands) => {
                // This is the order in which PostgreSQL pairs the operands up again.
                for operand in operands.iter().skip(2).chain(operands.iter().take(2).rev()) {
                    descend(|| operand.build(builder))?;
                }
                (1..operands.len().max(2)).try_for_each(|_| builder.operator(*operator))
            }
        }
    }
}

fn to_query(part: Option<Part>) -> Result<Datum> {
    let mut builder = QueryBuilder::default();
    part.iter().try_for_each(|part| part.build(&mut builder))?;
    Ok(builder.finish())
}

/// Replaces each occurrence of one `tsquery` in another.
pub(super) fn rewrite(query: &Datum, target: &Datum, substitute: &Datum) -> Result<Datum> {
    let (Some(whole), Some(target)) = (Part::of_query(query)?, Part::of_query(target)?) else {
        return Ok(query.clone());
    };
    to_query(
        whole
            .normalized()
            .replaced(&target.normalized(), Part::of_query(substitute)?.as_ref()),
    )
}

/// The part of a query that an index can search for, or `T` if there is none.
pub(super) fn query_tree(context: &Context, query: &Datum) -> Result<String> {
    match Part::of_query(query)?.map(Part::without_negations) {
        Some(None) => Ok("T".to_owned()),
        part => Ok(to_query(part.flatten())?
            .try_text(context)?
            .unwrap_or_default()),
    }
}
