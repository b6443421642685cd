//! Conditions on the keys of a row.

use std::ops::Bound;

use crate::custom::formula::{Formula, Node};

/// A condition on the set of keys that a row has in an inverted index.
#[derive(Clone, PartialEq, Debug)]
pub enum KeyCondition {
    /// The index cannot exclude any row. The rows are always rechecked.
    All,
    /// The row has this key.
    Key(Vec<u8>),
    /// The row has a key that begins with these bytes.
    Prefix(Vec<u8>),
    /// The row has a key between these bounds.
    Range(Bound<Vec<u8>>, Bound<Vec<u8>>),
    /// All of these hold. An empty list equals [`KeyCondition::All`].
    And(Vec<KeyCondition>),
    /// One of these holds. An empty list matches no row.
    Or(Vec<KeyCondition>),
    /// At least so many of these hold.
    AtLeast(usize, Vec<KeyCondition>),
    /// The first holds and the second does not.
    Except(Box<KeyCondition>, Box<KeyCondition>),
}

/// A condition that holds wherever a formula does.
pub(super) fn of_formula<T>(
    formula: &Formula<T>,
    of_operand: fn(&T) -> KeyCondition,
) -> KeyCondition {
    use KeyCondition::{All, And, Or};
    const DEPTH_MAX: usize = 32;
    // The operands that no operator has taken yet, each with the depth of its nesting.
    let mut stack: Vec<(KeyCondition, usize)> = Vec::new();
    for node in formula.nodes() {
        let mut take = || stack.pop().unwrap_or((All, 0));
        let (condition, depth) = match node {
            Node::Operand(operand) => (of_operand(operand), 0),
            Node::Not(_) => (All, take().1),
            Node::And(..) | Node::Or(..) => {
                let (is_and, (right, right_depth)) = (matches!(node, Node::And(..)), take());
                let (mut parts, depth) = match take() {
                    (And(parts), depth) if is_and => (parts, depth),
                    (Or(parts), depth) if !is_and => (parts, depth),
                    (left, depth) => (vec![left], depth + 1),
                };
                parts.push(right);
                let joined = if is_and { And(parts) } else { Or(parts) };
                (joined, depth.max(right_depth + 1))
            }
        };
        stack.push(if depth <= DEPTH_MAX {
            (condition, depth)
        } else {
            (All, 0)
        });
    }
    stack.pop().map_or(All, |(condition, _)| condition)
}

/// Tells an index how to find the rows for which an operator is true.
#[derive(Clone, PartialEq, Debug)]
pub struct KeyQuery {
    /// Holds for each of those rows.
    pub condition: KeyCondition,
    /// Whether it may hold for other rows too, so that the operator must be evaluated.
    pub recheck: bool,
}

impl KeyQuery {
    /// The condition holds exactly where the operator is true.
    pub fn exact(condition: KeyCondition) -> KeyQuery {
        KeyQuery {
            condition,
            recheck: false,
        }
    }

    /// The condition holds at least where the operator is true.
    pub fn lossy(condition: KeyCondition) -> KeyQuery {
        KeyQuery {
            condition,
            recheck: true,
        }
    }
}
