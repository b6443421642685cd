//! Partition pruning.
//!
//! The gate of a partition is a condition without columns that holds whenever one of its rows can pass a scan. For
//! `WHERE day = $1` and the partition `FROM (10) TO (20)`, it is `10 <= $1 AND 20 > $1`. A constant gate is decided here. Any
//! other is tested before each run of the scan, so parameters and the rows of a join prune too.

use aurora_datum::{Context, Datum, Type, overloads};
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::{Comparison, Expr, ExprKind, Partitioning, Quantifier, Slot, substitute};
use aurora_sql_syntax::tables::{PartitionBound, RangeLimit, Strategy};

use crate::optimize::assumptions::is_immutable;

/// What some conditions say about the parts of a partition key.
enum Test {
    All(Vec<Test>),
    Any(Vec<Test>),
    IsNull(usize, bool),
    Compare(Box<Compared>),
}

struct Compared {
    part: usize,
    /// The type to which the part is cast first. The cast keeps the order of distinct values.
    cast: Option<Type>,
    comparison: Comparison,
    value: Expr,
    /// Set if `value` stands for the elements of this array.
    among: Option<(Quantifier, Expr)>,
}

/// The values that one part of the key has in some rows of a partition.
#[derive(Clone, Copy)]
enum Values<'b> {
    One(&'b Datum),
    /// The lower limit is included, and the upper one if the flag is set. There is no null.
    Between(&'b RangeLimit<Datum>, &'b RangeLimit<Datum>, bool),
    /// All that no list has.
    Unlisted,
}

pub(super) struct Gates<'a> {
    level: &'a Partitioning,
    /// The parts of the key, over the scan's slots.
    parts: Vec<Expr>,
    slots: &'a [Slot],
    /// The slot for an element of an array.
    element: Slot,
    context: &'a Context,
    test: Test,
}

pub(super) fn is_never(gate: &Expr) -> bool {
    matches!(
        gate.kind,
        ExprKind::Constant(Datum::Bool(false) | Datum::Null)
    )
}

pub(super) fn all(gates: impl IntoIterator<Item = Expr>) -> Expr {
    let open = Vec::from_iter(
        gates
            .into_iter()
            .filter(|gate| *gate != Expr::boolean(true)),
    );
    if open.iter().any(is_never) {
        Expr::boolean(false)
    } else {
        Expr::all(open)
    }
}

fn any(gates: impl IntoIterator<Item = Expr>) -> Expr {
    let open = Vec::from_iter(gates.into_iter().filter(|gate| !is_never(gate)));
    if open.contains(&Expr::boolean(true)) {
        Expr::boolean(true)
    } else {
        Expr::any(open)
    }
}

/// An expression without the casts that change no value.
fn bare(expr: &Expr) -> &Expr {
    match &expr.kind {
        ExprKind::Cast(of)
            if of.ty.is_integer() && expr.ty.is_integer()
                || (of.ty, expr.ty) == (Type::Varchar, Type::Text) =>
        {
            bare(of)
        }
        _ => expr,
    }
}

impl<'a> Gates<'a> {
    pub fn new(
        level: &'a Partitioning,
        slots: &'a [Slot],
        conditions: &[Expr],
        element: Slot,
        context: &'a Context,
    ) -> Gates<'a> {
        let renamed = Vec::from_iter(
            slots
                .iter()
                .map(|slot| Expr::slot(*slot, Type::Unknown))
                .enumerate(),
        );
        let mut parts = Vec::from_iter(level.parts.iter().map(|part| part.compared.clone()));
        parts.iter_mut().for_each(|part| substitute(part, &renamed));
        let mut gates = Gates {
            level,
            parts,
            slots,
            element,
            context,
            test: Test::All(Vec::new()),
        };
        gates.test = Test::All(
            conditions
                .iter()
                .filter_map(|of| gates.test_of(of))
                .collect(),
        );
        gates
    }

    /// `None` if the condition says nothing about the key.
    fn test_of(&self, condition: &Expr) -> Option<Test> {
        let test = |of: &Expr| aurora_sql_syntax::recurse(|| self.test_of(of));
        let part_in = |of: &Expr| {
            self.parts
                .iter()
                .position(|part| part.as_key().map_or(part, |key| key.0).kind == of.kind)
        };
        match &condition.kind {
            _ if is_never(condition) => Some(Test::Any(Vec::new())),
            ExprKind::And(parts) => Some(Test::All(parts.iter().filter_map(test).collect())),
            ExprKind::Or(parts) => parts.iter().map(test).collect::<Option<_>>().map(Test::Any),
            ExprKind::IsNull(of) => Some(Test::IsNull(part_in(of)?, true)),
            ExprKind::Not(of) => match &of.kind {
                ExprKind::IsNull(of) => Some(Test::IsNull(part_in(of)?, false)),
                _ => self.compared(of, Comparison::Eq, &Expr::boolean(false), None),
            },
            ExprKind::Compare(comparison, left, right) => self
                .compared(left, *comparison, right, None)
                .or_else(|| self.compared(right, comparison.mirrored(), left, None)),
            ExprKind::CompareArray(comparison, quantifier, left, array) => {
                self.compared(left, *comparison, array, Some(*quantifier))
            }
            _ => self.compared(condition, Comparison::Eq, &Expr::boolean(true), None),
        }
    }

    fn compared(
        &self,
        own: &Expr,
        comparison: Comparison,
        other: &Expr,
        quantifier: Option<Quantifier>,
    ) -> Option<Test> {
        if other.is_volatile()
            || other.has_subquery()
            || other.slots().iter().any(|slot| self.slots.contains(slot))
        {
            return None;
        }
        let among = quantifier.map(|quantifier| (quantifier, other.clone()));
        let value = if among.is_some() {
            Expr::slot(self.element, own.ty)
        } else {
            other.clone()
        };
        let is_same = |a: &Expr, b: &Expr| {
            bare(a).kind == bare(b).kind
                && (bare(a).as_slot().is_some() || bare(a).ty == bare(b).ty)
        };
        let (part, cast, value) = self.parts.iter().enumerate().find_map(|(at, part)| {
            match (&own.kind, part.as_key()) {
                _ if is_same(own, part) => Some((at, None, value.clone())),
                (_, Some((text, rule))) if comparison == Comparison::Eq && is_same(own, text) => {
                    Some((at, None, rule.key(value.clone())))
                }
                (ExprKind::Cast(of), _) if is_same(of, part) => {
                    let keeps_order = matches!(
                        (of.ty, own.ty),
                        (Type::Date, Type::Timestamp | Type::TimestampTz)
                    ) || of.ty.is_integer() && own.ty == Type::Numeric;
                    keeps_order.then(|| (at, Some(own.ty), value.clone()))
                }
                _ => None,
            }
        })?;
        Some(Test::Compare(Box::new(Compared {
            part,
            cast,
            comparison,
            value,
            among,
        })))
    }

    /// The gate of the partition with this bound.
    pub fn of(&self, bound: &PartitionBound<Datum>) -> Expr {
        match bound {
            PartitionBound::List(values) => any(values
                .iter()
                .map(|value| self.admits(&self.test, &[Values::One(value)]))),
            PartitionBound::Range(from, to) => self.of_range(from, to),
            PartitionBound::Hash { modulus, remainder } => {
                self.of_hash(&self.test, [0, *modulus, *remainder])
            }
            PartitionBound::Default if self.level.strategy == Strategy::List => {
                self.admits(&self.test, &[Values::Unlisted])
            }
            PartitionBound::Default if self.parts.len() > 1 => self.admits(&self.test, &[]),
            PartitionBound::Default => self.of_gaps(),
        }
    }

    /// The parts in which both ends agree have one value, and the next part lies between the ends.
    fn of_range(&self, from: &[RangeLimit<Datum>], to: &[RangeLimit<Datum>]) -> Expr {
        let mut key = Vec::new();
        for (at, (low, high)) in from.iter().zip(to).enumerate() {
            key.push(Values::Between(
                low,
                high,
                to.get(at + 1).is_some_and(|next| *next != RangeLimit::Min),
            ));
            if low != high {
                break;
            }
        }
        self.admits(&self.test, &key)
    }

    /// The default partition has null, and what lies between the ranges.
    fn of_gaps(&self) -> Expr {
        let (first, last) = ([RangeLimit::Min], [RangeLimit::Max]);
        let mut ends = vec![&first[..]];
        for (bound, _) in &self.level.partitions {
            if let PartitionBound::Range(from, to) = bound {
                ends.extend([&from[..], &to[..]]);
            }
        }
        ends.push(&last);
        let gaps = ends
            .chunks(2)
            .filter(|gap| gap[0] < gap[1])
            .map(|gap| self.of_range(gap[0], gap[1]));
        any(gaps.chain([self.admits(&self.test, &[Values::One(&Datum::Null)])]))
    }

    /// `first` has the first arguments of `satisfies_hash_partition`. Only equalities for all parts of the key prune.
    fn of_hash(&self, test: &Test, first: [u32; 3]) -> Expr {
        let tests = match test {
            Test::Any(tests) => {
                return any(tests
                    .iter()
                    .map(|test| aurora_sql_syntax::recurse(|| self.of_hash(test, first))));
            }
            Test::All(tests) if self.parts.len() == 1 => {
                return all(tests
                    .iter()
                    .map(|test| aurora_sql_syntax::recurse(|| self.of_hash(test, first))));
            }
            Test::All(tests) => &tests[..],
            _ => std::slice::from_ref(test),
        };
        let mut arguments = Vec::from_iter(
            first.map(|number| Expr::constant(Datum::Int(number.into()), Type::Int4)),
        );
        let mut among = None;
        for (at, part) in self.parts.iter().enumerate() {
            // Equal values of two types need not have one hash.
            let hashes_alike = |ty: Type| {
                ty == part.ty
                    || ty.is_integer() && part.ty.is_integer()
                    || (part.ty, ty) == (Type::Varchar, Type::Text)
            };
            let value = tests.iter().find_map(|test| match test {
                Test::IsNull(own, true) if *own == at => Some(Expr::null(part.ty)),
                Test::Compare(of)
                    if of.part == at
                        && of.comparison == Comparison::Eq
                        && hashes_alike(of.value.ty)
                        && (among.is_none() || of.among.is_none()) =>
                {
                    among = among.or(of.among.as_ref());
                    Some(of.value.clone())
                }
                _ => None,
            });
            let Some(value) = value else {
                return self.admits(test, &[]);
            };
            arguments.push(value);
        }
        let function = &overloads("satisfies_hash_partition")[0];
        all([
            self.admits(test, &[]),
            self.finish(Expr::call(function, arguments, Type::Bool), among),
        ])
    }

    /// The gate of rows whose first parts have these values.
    fn admits(&self, test: &Test, key: &[Values<'_>]) -> Expr {
        let admits = |test: &Test| aurora_sql_syntax::recurse(|| self.admits(test, key));
        match test {
            Test::All(tests) => all(tests.iter().map(admits)),
            Test::Any(tests) => any(tests.iter().map(admits)),
            Test::IsNull(part, is_null) => Expr::boolean(match key.get(*part) {
                Some(Values::One(value)) => value.is_null() == *is_null,
                Some(Values::Between(..)) => !is_null,
                Some(Values::Unlisted) => !is_null || !self.level.listed.contains_key(&Datum::Null),
                None => true,
            }),
            Test::Compare(of) => match key.get(of.part) {
                Some(values) => self.finish(self.can_compare(of, *values), of.among.as_ref()),
                None => Expr::boolean(true),
            },
        }
    }

    /// The condition that one of these values may pass a comparison.
    fn can_compare(&self, test: &Compared, values: Values<'_>) -> Expr {
        use Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
        let compare = |own: &Datum, comparison| {
            let own = Expr::constant(own.clone(), self.parts[test.part].ty);
            let own = test.cast.map_or(own.clone(), |ty| {
                Expr::new(ExprKind::Cast(Box::new(own)), ty)
            });
            Expr::compare(comparison, own, test.value.clone())
        };
        let limit = |limit: &RangeLimit<Datum>, comparison| match limit {
            RangeLimit::Value(own) => compare(own, comparison),
            RangeLimit::Min | RangeLimit::Max => Expr::boolean(true),
        };
        match (values, test.comparison) {
            (Values::One(Datum::Null), _) => Expr::boolean(false),
            (Values::One(own), comparison) => compare(own, comparison),
            (Values::Between(low, ..), comparison @ (Lt | Le)) => limit(low, comparison),
            (Values::Between(_, high, true), Ge) => limit(high, Ge),
            (Values::Between(_, high, _), Gt | Ge) => limit(high, Gt),
            (Values::Between(low, high, is_closed), Eq) => {
                all([limit(low, Le), limit(high, if is_closed { Ge } else { Gt })])
            }
            (Values::Unlisted, Eq) => all(self
                .level
                .listed
                .keys()
                .filter(|own| !own.is_null())
                .map(|own| compare(own, Ne))),
            _ => Expr::boolean(true),
        }
    }

    /// Applies a gate to the elements of an array, and decides it if it is constant.
    fn finish(&self, gate: Expr, among: Option<&(Quantifier, Expr)>) -> Expr {
        let gate = match among {
            Some((quantifier, array)) => Expr::new(
                ExprKind::TestArray(
                    self.element,
                    *quantifier,
                    Box::new(array.clone()),
                    Box::new(gate),
                ),
                Type::Bool,
            ),
            None => gate,
        };
        if !is_immutable(&gate) || !gate.slots().is_empty() {
            return gate;
        }
        // The scan reports any error.
        let value = evaluate_constant(&gate, self.element + 1, self.context);
        Expr::boolean(!matches!(value, Ok(Datum::Bool(false) | Datum::Null)))
    }
}
