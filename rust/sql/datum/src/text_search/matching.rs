//! Whether a document satisfies a query.

use super::query::{Node, Operator, Term, Tree, TsQuery};
use super::vector::TsVector;
use crate::error::{Result, check_size};
use crate::interrupt::spend;

/// Says where the terms of a query occur. `index` is that of the term's item.
pub(super) trait Document {
    fn has(&self, index: usize, term: &Term) -> bool;

    /// In any order. `None` if the term occurs but its positions were stripped.
    fn positions(&self, index: usize, term: &Term) -> Option<Vec<u32>>;

    /// The work of one lookup.
    fn work(&self) -> usize;
}

impl Document for TsVector {
    fn has(&self, _: usize, term: &Term) -> bool {
        term.entries(self).any(|(_, mut all)| {
            term.weights == 0 || all.is_empty() || all.any(|of| term.accepts(of.weight))
        })
    }

    fn positions(&self, _: usize, term: &Term) -> Option<Vec<u32>> {
        let mut found = Vec::new();
        for (_, all) in term.entries(self) {
            if all.is_empty() {
                return None;
            }
            found.extend(all.filter(|of| term.accepts(of.weight)).map(|of| of.at));
        }
        Some(found)
    }

    fn work(&self) -> usize {
        1 + self.0.len() / 16
    }
}

/// A stretch of a document that grows until it satisfies a query. It has the positions of each item.
pub(super) struct Window(Vec<Vec<u32>>);

impl Window {
    pub fn new(query: &TsQuery) -> Window {
        Window(vec![Vec::new(); query.item_count()])
    }

    pub fn clear(&mut self) {
        self.0.iter_mut().for_each(Vec::clear);
    }

    pub fn add(&mut self, index: usize, position: u32) {
        self.0[index].push(position);
    }
}

impl Document for Window {
    fn has(&self, index: usize, _: &Term) -> bool {
        !self.0[index].is_empty()
    }

    fn positions(&self, index: usize, _: &Term) -> Option<Vec<u32>> {
        Some(self.0[index].clone())
    }

    fn work(&self) -> usize {
        4
    }
}

pub(super) fn satisfies(document: &dyn Document, query: &TsQuery) -> Result<bool> {
    query.root().map_or(Ok(false), |root| holds(document, root))
}

fn holds(document: &dyn Document, tree: Tree<'_>) -> Result<bool> {
    tree.visit(|node| {
        Ok(match node {
            Node::Term(index, term) => {
                spend(document.work()).map(|()| document.has(index, term))?
            }
            Node::Not(operand) => !holds(document, operand)?,
            Node::Binary(Operator::And, left, right) => {
                holds(document, left)? && holds(document, right)?
            }
            Node::Binary(Operator::Or, left, right) => {
                holds(document, left)? || holds(document, right)?
            }
            Node::Binary(..) => places(document, tree)?.is_some_and(|found| !found.is_nowhere()),
        })
    })
}

/// Lists of places, such that a stretch of the document needs one from each list to satisfy the query. `None` if the whole
/// document does not. A negation adds no list.
pub(super) fn needed_places(
    document: &dyn Document,
    tree: Tree<'_>,
) -> Result<Option<Vec<Places>>> {
    tree.visit(|node| {
        Ok(match node {
            Node::Not(operand) => needed_places(document, operand)?.is_none().then(Vec::new),
            Node::Binary(Operator::And, left, right) => {
                let sides = needed_places(document, left)?.zip(needed_places(document, right)?);
                sides.map(|(left, right)| [left, right].concat())
            }
            Node::Binary(Operator::Or, left, right) => {
                match (
                    needed_places(document, left)?,
                    needed_places(document, right)?,
                ) {
                    (Some(left), Some(right)) => Some(either(left, right)?),
                    (left, right) => left.or(right),
                }
            }
            _ => (places(document, tree)?.filter(|found| !found.is_nowhere()))
                .map(|found| Vec::from_iter((!found.is_negated).then_some(found))),
        })
    })
}

/// `a & b | c` is `(a | c) & (b | c)`.
fn either(left: Vec<Places>, right: Vec<Places>) -> Result<Vec<Places>> {
    if left.is_empty() || right.is_empty() {
        return Ok([left, right].concat());
    }
    let (mut all, mut bytes) = (Vec::new(), 0);
    for (left, right) in left
        .iter()
        .flat_map(|own| right.iter().map(move |other| (own, other)))
    {
        let mut ends = [&left.ends[..], &right.ends[..]].concat();
        spend(ends.len())?;
        bytes += size_of::<Places>() + size_of_val(&ends[..]);
        check_size(bytes)?;
        ends.sort_unstable();
        ends.dedup();
        all.push(Places {
            ends,
            is_negated: false,
            width: left.width.max(right.width),
        });
    }
    Ok(all)
}

/// Where a part of a phrase matches.
#[derive(Clone, Default)]
pub(super) struct Places {
    /// The sorted positions at which the matches end.
    pub ends: Vec<u32>,
    /// It matches everywhere but there.
    is_negated: bool,
    /// The distance from the start of a match to its end.
    pub width: u32,
}

impl Places {
    fn is_nowhere(&self) -> bool {
        self.ends.is_empty() && !self.is_negated
    }

    fn includes(&self, end: u32) -> bool {
        self.ends.binary_search(&end).is_ok() != self.is_negated
    }
}

/// `None` if that depends on positions that were stripped.
fn places(document: &dyn Document, tree: Tree<'_>) -> Result<Option<Places>> {
    tree.visit(|node| match node {
        Node::Term(index, term) => {
            let ends = document.positions(index, term);
            spend(document.work() + ends.as_ref().map_or(0, Vec::len))?;
            Ok(ends.map(|mut ends| {
                ends.sort_unstable();
                Places {
                    ends,
                    ..Places::default()
                }
            }))
        }
        Node::Not(operand) => Ok(places(document, operand)?.map(|of| Places {
            is_negated: !of.is_negated,
            ..of
        })),
        Node::Binary(operator, left, right) => {
            let mut sides = [None, None];
            for (side, tree) in sides.iter_mut().zip([left, right]) {
                *side = places(document, tree)?;
                if side.as_ref().is_some_and(Places::is_nowhere) {
                    *side = Some(Places::default());
                    if operator != Operator::Or {
                        return Ok(side.take());
                    }
                }
            }
            let [Some(left), Some(right)] = sides else {
                return Ok(None);
            };
            spend(left.ends.len() + right.ends.len())?;
            Ok(Some(joined(operator, left, right)))
        }
    })
}

fn joined(operator: Operator, mut left: Places, mut right: Places) -> Places {
    // The operands of `&` and `|` start at the same position, so the shorter one is stretched.
    let longer = left.width.max(right.width);
    let (width, right_shift) = match operator {
        Operator::Phrase(distance) => (left.width + u32::from(distance) + right.width, 0),
        _ => (longer, longer - right.width),
    };
    left.ends
        .iter_mut()
        .for_each(|end| *end += width - left.width);
    right.ends.iter_mut().for_each(|end| *end += right_shift);
    let join = |a: bool, b: bool| {
        if operator == Operator::Or {
            a || b
        } else {
            a && b
        }
    };
    let is_negated = join(left.is_negated, right.is_negated);
    let all = left.ends.iter().chain(&right.ends).copied();
    let mut ends = Vec::from_iter(
        all.filter(|end| join(left.includes(*end), right.includes(*end)) != is_negated),
    );
    ends.sort_unstable();
    ends.dedup();
    Places {
        ends,
        is_negated,
        width,
    }
}
