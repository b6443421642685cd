//! Splits a filter into conjuncts, each in the form that is fastest to test.

use crate::eval::number_set::NumberSet;
use crate::eval::semi_join::BoundSemi;
use crate::expr::{Comparison, Datum, Kernel, Kind, Node, Pattern, Typed, pow10};
use crate::stack::recurse;

/// An OR with more comparisons than this is evaluated row by row, because each comparison is a pass over the page.
const ANY_TESTS_MAX: usize = 32;

/// One condition of a filter.
#[derive(Clone, Debug)]
pub(crate) enum Test {
    /// A column's integer representation is in `low..=high`, or outside it if `negated`.
    Range {
        column: usize,
        low: i128,
        high: i128,
        negated: bool,
    },
    /// A column's integer representation is in a set, or is not if `negated`.
    Member {
        column: usize,
        numbers: NumberSet,
        negated: bool,
    },
    /// A string column matches a constant pattern, or does not if `negated`.
    Matches {
        column: usize,
        pattern: Pattern,
        /// The match expression without the negation.
        condition: Typed,
        negated: bool,
    },
    /// A column is null, or is not if `negated`.
    Null { column: usize, negated: bool },
    /// Any other condition on a single column.
    Single { column: usize, condition: Typed },
    /// A semi-join or anti-join.
    Semi(BoundSemi),
    /// An OR of branches. A row passes a branch if it passes all of its tests.
    Any(Vec<Vec<Test>>),
    /// Anything else.
    General(Typed),
}

/// Converts a filter's conditions and semi-joins to a list of tests that a row must all pass, in evaluation order.
pub(crate) fn tests(filter: impl IntoIterator<Item = Typed>, semi: &[BoundSemi]) -> Vec<Test> {
    let mut tests = Vec::new();
    for condition in filter {
        flatten(condition, &mut tests);
    }
    let mut tests = merge_range_tests(tests);
    tests.extend(semi.iter().cloned().map(Test::Semi));
    // Run cheap tests first, so that expensive ones see fewer rows. Tests that can raise errors run last and in their
    // original order, so that an earlier condition can guard them, as in `b <> 0 AND a / b > 1`.
    tests.sort_by_key(|test| match test {
        Test::Single { condition, .. } | Test::General(condition) if can_fail(condition) => 7,
        Test::Range { .. } | Test::Null { .. } => 0,
        Test::Member { .. } => 1,
        Test::Semi(semi) if semi.can_probe_packed() => 2,
        Test::Single { .. } => 3,
        Test::Matches { .. } | Test::Any(_) => 4,
        Test::Semi(_) => 5,
        Test::General(_) => 6,
    });
    tests
}

/// Intersects the range tests on each column: `a >= 1 AND a < 9` becomes `1..=8`.
fn merge_range_tests(tests: Vec<Test>) -> Vec<Test> {
    let mut out: Vec<Test> = Vec::with_capacity(tests.len());
    for test in tests {
        if let Test::Range {
            column,
            low,
            high,
            negated: false,
        } = test
        {
            let known = out.iter_mut().find_map(|known| match known {
                Test::Range {
                    column: of,
                    low,
                    high,
                    negated: false,
                } if *of == column => Some((low, high)),
                _ => None,
            });
            if let Some((known_low, known_high)) = known {
                (*known_low, *known_high) = (low.max(*known_low), high.min(*known_high));
                continue;
            }
        }
        out.push(test);
    }
    out
}

fn flatten(condition: Typed, out: &mut Vec<Test>) {
    let condition = match condition.node {
        Node::Not(of) if !can_fail(&of) => opposite(*of),
        _ => condition,
    };
    if let Node::And(left, right) = condition.node {
        recurse(|| {
            flatten(*left, out);
            flatten(*right, out);
        });
        return;
    }
    if let Some(test) = range(&condition)
        .or_else(|| null(&condition))
        .or_else(|| member(&condition))
        .or_else(|| matches(&condition))
        .or_else(|| any(&condition))
    {
        out.push(test);
        return;
    }
    let mut columns = Vec::new();
    columns_of(&condition, &mut columns);
    columns.sort_unstable();
    columns.dedup();
    out.push(match columns[..] {
        [column] => Test::Single { column, condition },
        _ => Test::General(condition),
    });
}

/// Negates a condition with the NOT moved inwards, where it hides no faster test: `NOT (a = 1 OR b < 2)` becomes
/// `a <> 1 AND b >= 2`. Unknown stays unknown.
fn opposite(condition: Typed) -> Typed {
    let inner = |operand: Box<Typed>| Box::new(recurse(|| opposite(*operand)));
    let node = match condition.node {
        Node::Not(of) => return *of,
        Node::And(left, right) => Node::Or(inner(left), inner(right)),
        Node::Or(left, right) => Node::And(inner(left), inner(right)),
        Node::Compare(comparison, left, right) => Node::Compare(comparison.negated(), left, right),
        _ => Node::Not(Box::new(condition)),
    };
    Typed {
        kind: Kind::Bool,
        node,
    }
}

pub(crate) fn columns_of(typed: &Typed, out: &mut Vec<usize>) {
    if let Node::Column(index) = typed.node {
        out.push(index);
    }
    typed.for_each_child(&mut |below| columns_of(below, out));
}

/// Whether evaluating the expression can raise an error.
fn can_fail(typed: &Typed) -> bool {
    recurse(|| {
        match &typed.node {
            Node::Column(_) | Node::Literal(_) => false,
            Node::Negate(_)
            | Node::Arithmetic(..)
            | Node::Cast(_, Some(_))
            | Node::Round(..)
            | Node::Sql(..)
            | Node::Truncate(..) => true,
            // A cast without a target type is an implicit widening of an operand.
            Node::Cast(of, None)
            | Node::Not(of)
            | Node::IsNull(of)
            | Node::In { value: of, .. } => can_fail(of),
            Node::Json(of, query) => query.can_fail() || can_fail(of),
            Node::Rewrite(of, rewrite) => rewrite.can_fail() || can_fail(of),
            Node::Compare(_, left, right) | Node::And(left, right) | Node::Or(left, right) => {
                can_fail(left) || can_fail(right)
            }
            Node::Case(branches, otherwise) => {
                let mut of = branches.iter().flat_map(|(when, then)| [when, then]);
                of.any(can_fail) || otherwise.as_deref().is_some_and(can_fail)
            }
            Node::Coalesce(of) => of.iter().any(can_fail),
            Node::Kernel(kernel, of) => kernel.can_fail() || of.iter().any(can_fail),
            Node::Call(function, of) => function.can_fail() || of.iter().any(can_fail),
        }
    })
}

/// Converts a comparison of a column with a constant into a range of stored integers. At scale 2, `a < 1.005` becomes
/// `..=100`.
pub(crate) fn range(condition: &Typed) -> Option<Test> {
    let Node::Compare(comparison, left, right) = &condition.node else {
        return None;
    };
    let (column, kind, comparison, literal) = match (&left.node, &right.node) {
        (Node::Column(column), Node::Literal(literal)) => {
            (*column, left.kind, *comparison, (literal, right.kind))
        }
        (Node::Literal(literal), Node::Column(column)) => (
            *column,
            right.kind,
            comparison.mirrored(),
            (literal, left.kind),
        ),
        _ => return None,
    };
    let (floor, exact) = floor_of(literal.0, literal.1, kind)?;
    let (low, high, negated) = match comparison {
        Comparison::Eq if exact => (floor, floor, false),
        Comparison::Ne if exact => (floor, floor, true),
        // No value at the column's scale equals the constant, so the range is empty.
        Comparison::Eq => (1, 0, false),
        Comparison::Ne => (1, 0, true),
        Comparison::Lt if exact => (i128::MIN, floor.checked_sub(1)?, false),
        Comparison::Lt | Comparison::Le => (i128::MIN, floor, false),
        Comparison::Ge if exact => (floor, i128::MAX, false),
        Comparison::Ge | Comparison::Gt => (floor.checked_add(1)?, i128::MAX, false),
    };
    Some(Test::Range {
        column,
        low,
        high,
        negated,
    })
}

/// Recognises `column [NOT] IN (...)` on a column stored as integers.
fn member(condition: &Typed) -> Option<Test> {
    let (condition, negated) = without_not(condition);
    let Node::In {
        value,
        list,
        has_null,
        is_empty,
    } = &condition.node
    else {
        return None;
    };
    // For IN, a null in the list only turns false into unknown, and a filter rejects both. For NOT IN, it rejects every
    // row, and an empty list accepts even nulls.
    if negated && (*has_null || *is_empty) {
        return None;
    }
    let (Node::Column(column), true) = (&value.node, value.kind.is_whole_number()) else {
        return None;
    };
    let numbers: Option<Vec<i128>> = list
        .iter()
        .map(|item| floor_of(item, value.kind, value.kind).map(|(number, _)| number))
        .collect();
    Some(Test::Member {
        column: *column,
        numbers: NumberSet::new(numbers?),
        negated,
    })
}

/// Recognises `column IS [NOT] NULL`, which the null bitmap answers.
fn null(condition: &Typed) -> Option<Test> {
    let (condition, negated) = without_not(condition);
    let Node::IsNull(of) = &condition.node else {
        return None;
    };
    match of.node {
        Node::Column(column) => Some(Test::Null { column, negated }),
        _ => None,
    }
}

/// Recognises a small OR that cannot raise an error, so that its branches can run in any order and on any rows.
fn any(condition: &Typed) -> Option<Test> {
    if !matches!(condition.node, Node::Or(..)) || can_fail(condition) {
        return None;
    }
    let (mut branches, mut count) = (Vec::new(), 1);
    // A stack of `(node, whether all of its ancestors are ORs)`.
    let mut nodes = vec![(condition, true)];
    while let Some((node, is_top)) = nodes.pop() {
        let is_or = matches!(node.node, Node::Or(..));
        if is_top && !is_or {
            branches.push(node);
        }
        if let Node::Or(left, right) | Node::And(left, right) = &node.node {
            nodes.extend([(&**right, is_top && is_or), (&**left, is_top && is_or)]);
            count += 1;
        } else if let Node::Not(of) = &node.node {
            nodes.push((of, false));
        }
    }
    let branches = branches
        .into_iter()
        .map(|branch| tests([branch.clone()], &[]));
    (count <= ANY_TESTS_MAX).then(|| Test::Any(branches.collect()))
}

/// Strips an outer NOT, and returns whether there was one.
fn without_not(condition: &Typed) -> (&Typed, bool) {
    match &condition.node {
        Node::Not(of) => (of, true),
        _ => (condition, false),
    }
}

/// Recognises a match of a string column against a constant pattern.
fn matches(condition: &Typed) -> Option<Test> {
    let (condition, negated) = without_not(condition);
    let Node::Kernel(Kernel::Matches(pattern), of) = &condition.node else {
        return None;
    };
    match (of[0].kind, &of[0].node) {
        (Kind::Text, Node::Column(column)) => Some(Test::Matches {
            column: *column,
            pattern: pattern.clone(),
            condition: condition.clone(),
            negated,
        }),
        _ => None,
    }
}

/// Rounds a constant down to the integer representation of kind `to`. Also returns whether that was exact.
fn floor_of(literal: &Datum<'_>, from: Kind, to: Kind) -> Option<(i128, bool)> {
    Some(match (literal, to) {
        (Datum::Exact(v), Kind::Int | Kind::Decimal { .. }) => {
            let (have, want) = (from.scale()?, to.scale()?);
            if have <= want {
                (pow10(want - have)?.checked_mul(*v)?, true)
            } else {
                let power = pow10(have - want)?;
                (v.div_euclid(power), v.rem_euclid(power) == 0)
            }
        }
        (Datum::Date(v), Kind::Date) => ((*v).into(), true),
        (Datum::Time(v), Kind::Time) | (Datum::Timestamp(v), Kind::Timestamp { .. }) => {
            ((*v).into(), true)
        }
        (Datum::Bool(v), Kind::Bool) => ((*v).into(), true),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn boxed(kind: Kind, node: Node) -> Box<Typed> {
        Box::new(Typed { kind, node })
    }

    fn is_one(value: Node) -> Box<Typed> {
        let one = boxed(Kind::Int, Node::Literal(Datum::Exact(1)));
        let node = Node::Compare(Comparison::Eq, boxed(Kind::Int, value), one);
        boxed(Kind::Bool, node)
    }

    fn tests_of_not(node: Node) -> Vec<Test> {
        tests(
            [*boxed(Kind::Bool, Node::Not(boxed(Kind::Bool, node)))],
            &[],
        )
    }

    #[test]
    fn a_not_hides_no_test_on_packed_columns() {
        let (a, b) = (is_one(Node::Column(0)), is_one(Node::Column(1)));
        assert!(matches!(
            tests_of_not(Node::Or(a.clone(), b.clone()))[..],
            [Test::Range { .. }, Test::Range { .. }]
        ));
        assert!(matches!(tests_of_not(Node::And(a, b))[..], [Test::Any(_)]));
        let listed = Node::In {
            value: boxed(Kind::Int, Node::Column(0)),
            list: vec![Datum::Exact(1)],
            has_null: false,
            is_empty: false,
        };
        assert!(matches!(
            tests_of_not(listed)[..],
            [Test::Member { negated: true, .. }]
        ));
    }

    #[test]
    fn comparisons_below_a_not_count_towards_the_limit_of_an_or() {
        let either = |left, right| boxed(Kind::Bool, Node::Or(left, right));
        let columns = (0..ANY_TESTS_MAX).map(|column| is_one(Node::Column(column)));
        let none = boxed(Kind::Bool, Node::Not(columns.reduce(either).unwrap()));
        let condition = either(is_one(Node::Column(0)), none);
        assert!(matches!(tests([*condition], &[])[..], [Test::General(_)]));
    }

    #[test]
    fn a_negated_condition_that_can_fail_stays_whole() {
        let risky = is_one(Node::Negate(boxed(Kind::Int, Node::Column(1))));
        assert!(matches!(
            tests_of_not(Node::Or(is_one(Node::Column(0)), risky))[..],
            [Test::General(_)]
        ));
    }
}
