//! What a scan's conditions say about single columns and expressions, in the terms of a key.

use aurora_datum::{Array, Datum, Function, Type};
use aurora_engine::IndexSource;
use aurora_scan::collation::Order;
use aurora_scan::expr::{ColumnName, Expr as Stored};
use aurora_sql_catalog::SqlTable;
use aurora_sql_plan::collation::{like_function, spelling_function};
use aurora_sql_plan::partial_index::stored_form;
use aurora_sql_plan::{
    Access, Comparison, Expr, ExprKind, Plan, Quantifier, Restriction, Scan, Search, Slot,
};
use aurora_sql_syntax::recurse;

use crate::optimize::scans::bounds::{
    array_bound, network_bounds, start_of_like, start_of_regex, time_bound,
};
use crate::optimize::scans::implied::{implied, native_column};

/// What a part of a key can hold.
#[derive(Clone, PartialEq)]
pub(in crate::optimize) enum Subject {
    Column(usize),
    Computed(Stored),
}

#[derive(Clone)]
pub(in crate::optimize) struct Fact {
    pub subject: Subject,
    /// The subject as the condition has it.
    pub expr: Expr,
    pub restriction: Restriction,
    /// The position of the condition.
    pub condition: usize,
}

/// A condition that is true only if all facts of one of its branches are.
pub(in crate::optimize) struct Choice {
    pub branches: Vec<Vec<Fact>>,
}

#[derive(Default)]
pub(in crate::optimize) struct Facts {
    /// These hold for every row.
    pub certain: Vec<Fact>,
    pub choices: Vec<Choice>,
}

impl Facts {
    pub fn of(scan: &Scan) -> Facts {
        let mut facts = Facts::default();
        for (position, condition) in scan.conditions.iter().enumerate() {
            let mut reader = Reader {
                scan,
                condition: position,
                found: Vec::new(),
            };
            reader.add(condition);
            facts.certain.append(&mut reader.found);
            facts.choices.extend(reader.choice(condition));
        }
        facts
    }

    /// What holds for the rows that pass a part of a condition.
    pub fn of_condition(scan: &Scan, condition: &Expr) -> Vec<Fact> {
        let mut reader = Reader {
            scan,
            condition: 0,
            found: Vec::new(),
        };
        reader.add(condition);
        reader.found
    }
}

/// Whether an expression reads the scan's columns and nothing else.
pub(in crate::optimize) fn is_own(scan: &Scan, expr: &Expr) -> bool {
    let slots = expr.slots();
    !slots.is_empty() && slots.iter().all(|slot| scan.position_of(*slot).is_some())
}

/// Whether a value is known before the scan starts. It is computed for the range and again for the condition, so it
/// must be repeatable and cheap.
pub(in crate::optimize) fn is_known(scan: &Scan, value: &Expr) -> bool {
    let is_column = |part: &Expr| {
        part.as_slot()
            .is_some_and(|slot| scan.position_of(slot).is_some())
    };
    !value.contains(&is_column) && !value.is_volatile() && !value.has_subquery()
}

pub(in crate::optimize) fn subject_of(scan: &Scan, expr: &Expr) -> Option<Subject> {
    if let Some(slot) = expr.as_slot() {
        return scan.position_of(slot).map(Subject::Column);
    }
    let may_be_indexed =
        !scan.table.table().indexes.is_empty() || matches!(expr.kind, ExprKind::Cast(_));
    if !may_be_indexed || !is_own(scan, expr) {
        return None;
    }
    Subject::of(
        &scan.table,
        stored_form(&scan.table, expr, &|slot| scan.position_of(slot))?,
    )
}

/// Whether a scan in a plan has an index that holds the values of an expression for all rows.
pub(in crate::optimize) fn is_indexed(plan: &Plan, expr: &Expr) -> bool {
    let mut found = false;
    plan.walk(&mut |plan| {
        if let Plan::Scan(scan) = plan
            && let Some(Subject::Computed(stored)) = subject_of(scan, expr)
        {
            let indexes = scan.table.table().indexes.iter();
            let mut parts = indexes
                .filter(|index| index.filter().is_none())
                .flat_map(|index| index.parts());
            let holds_it = |part: &Stored| {
                *part == stored || part.as_key().is_some_and(|(_, of)| *of == stored)
            };
            found |=
                parts.any(|(part, _)| matches!(part, IndexSource::Expr(of) if holds_it(of.expr())));
        }
    });
    found
}

impl Subject {
    pub fn of(table: &SqlTable, stored: Stored) -> Option<Subject> {
        match stored {
            // A cast that changes no value is not stored.
            Stored::Column(ColumnName::Id(id)) => {
                let mut columns = table.table().schema.columns().iter();
                columns
                    .position(|column| column.id == id)
                    .map(Subject::Column)
            }
            computed => Some(Subject::Computed(computed)),
        }
    }
}

struct Reader<'s> {
    scan: &'s Scan,
    condition: usize,
    found: Vec<Fact>,
}

impl Reader<'_> {
    fn is_known(&self, value: &Expr) -> bool {
        is_known(self.scan, value)
    }

    fn push(&mut self, expr: &Expr, restriction: Restriction) {
        for (other, restriction) in implied(self.scan, expr, &restriction) {
            self.push(&other, restriction);
        }
        self.found
            .extend(subject_of(self.scan, expr).map(|subject| Fact {
                subject,
                expr: expr.clone(),
                restriction,
                condition: self.condition,
            }));
    }

    /// Adds the facts of a condition that is true.
    fn add(&mut self, condition: &Expr) {
        if let Some(plain) = restated(condition) {
            return recurse(|| self.add(&plain));
        }
        let equals = |truth| Restriction::Compare(Comparison::Eq, Expr::boolean(truth));
        match &condition.kind {
            ExprKind::And(parts) => parts.iter().for_each(|part| recurse(|| self.add(part))),
            ExprKind::Slot(_) => self.push(condition, equals(true)),
            ExprKind::Not(operand) => match &operand.kind {
                ExprKind::Slot(_) => self.push(operand, equals(false)),
                ExprKind::IsNull(value) => self.push(value, Restriction::NotNull),
                _ => {}
            },
            ExprKind::IsNull(value) => self.push(value, Restriction::Same(Expr::null(value.ty))),
            ExprKind::Same(left, right) if self.is_known(right) => {
                self.push(left, Restriction::Same((**right).clone()));
            }
            ExprKind::Same(left, right) if self.is_known(left) => {
                self.push(right, Restriction::Same((**left).clone()));
            }
            ExprKind::Compare(comparison, left, right) => self.compare(*comparison, left, right),
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, array)
                if self.is_known(array) =>
            {
                self.push(value, Restriction::Any((**array).clone()));
            }
            ExprKind::CompareArray(comparison, Quantifier::Any, value, array)
                if self.is_known(array) =>
            {
                let is_greatest = matches!(comparison, Comparison::Lt | Comparison::Le);
                if *comparison != Comparison::Ne
                    && let Some(bound) = array_bound(array, is_greatest)
                {
                    self.compare(*comparison, value, &bound);
                }
            }
            ExprKind::Call(function, arguments) if *function == like_function() => {
                if let Some(order) = condition.order_argument()
                    && self.is_known(&arguments[1])
                {
                    let start = Restriction::StartsWith(start_of_like(&arguments[1]));
                    self.push(&arguments[0].clone().collation_key(order), start);
                }
            }
            ExprKind::Call(function, arguments) => self.call(function, arguments),
            _ => {}
        }
    }

    fn compare(&mut self, comparison: Comparison, left: &Expr, right: &Expr) {
        use Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
        let (comparison, subject, value) = match (self.is_known(left), self.is_known(right)) {
            (false, true) => (comparison, left, right),
            (true, false) => (comparison.mirrored(), right, left),
            _ => return,
        };
        match (&subject.kind, subject.ty) {
            (ExprKind::Slot(_), Type::Bool) if comparison == Ne => {
                self.push(subject, Restriction::Compare(Eq, value.clone().negated()));
            }
            _ if comparison == Ne => self.push(subject, Restriction::NotNull),
            // An enum is stored as text, so a range of it is a list of labels.
            (_, Type::Enum(of)) if comparison != Eq && value.is_non_null_constant() => {
                let labels = of.labels.iter().cloned().map(Datum::Label);
                let is_within = |label: &Datum| matches!(&value.kind, ExprKind::Constant(end) if comparison.holds(label.cmp(end)));
                let list = Array::new(labels.filter(is_within).collect()).into();
                let ty = subject.ty.array().unwrap_or(subject.ty);
                self.push(subject, Restriction::Any(Expr::constant(list, ty)));
            }
            // These casts keep the order, but for the hours around a change of the clocks.
            (ExprKind::Cast(column), Type::Timestamp | Type::TimestampTz)
                if matches!(column.ty, Type::Date | Type::Timestamp) =>
            {
                let sides = [(Ge, [Eq, Gt, Ge]), (Le, [Eq, Lt, Le])];
                for (side, _) in sides.iter().filter(|(_, of)| of.contains(&comparison)) {
                    let bound = time_bound(value, *side == Le, column.ty);
                    self.push(column, Restriction::Compare(*side, bound));
                }
            }
            _ => self.push(subject, Restriction::Compare(comparison, value.clone())),
        }
    }

    fn call(&mut self, function: &Function, arguments: &[Expr]) {
        let [text, pattern] = arguments else { return };
        match function.name {
            "<<" | "<<=" => return self.within_network(text, pattern),
            ">>" | ">>=" => return self.within_network(pattern, text),
            _ => {}
        }
        let is_padded = text.ty == Type::Char && native_column(self.scan, text).is_some();
        if text.ty != Type::Text && !is_padded || !self.is_known(pattern) {
            return;
        }
        // A pattern can match the padding, which is not stored. The cast makes a search ignore the last spaces.
        let starts_with = |start| {
            Restriction::StartsWith(match is_padded {
                true => Expr::new(ExprKind::Cast(Box::new(start)), Type::Char),
                false => start,
            })
        };
        match (function.name, &text.kind) {
            ("mysql__like", ExprKind::Call(inner, both)) if *inner == spelling_function() => {
                self.push(
                    &both[0].clone().collation_key(Order::ICU),
                    Restriction::StartsWith(start_of_like(&both[1])),
                );
            }
            // The patterns of `citext` ignore case.
            _ if text.ty.extension().is_some() => {}
            ("~~" | "like" | "mysql__like", _) => {
                self.push(text, starts_with(start_of_like(pattern)))
            }
            ("~", _) => self.push(text, starts_with(start_of_regex(pattern))),
            ("starts_with" | "^@", _) => self.push(text, starts_with(pattern.clone())),
            _ => {}
        }
    }

    fn within_network(&mut self, address: &Expr, network: &Expr) {
        if address.ty == network.ty
            && self.is_known(network)
            && let Some([first, last]) = network_bounds(network)
        {
            self.compare(Comparison::Ge, address, &first);
            self.compare(Comparison::Le, address, &last);
        }
    }

    /// `None` unless each branch has a fact.
    fn choice(&mut self, condition: &Expr) -> Option<Choice> {
        let mut branches = Vec::new();
        self.add_branches(condition, &mut branches)?;
        (!branches.is_empty()).then_some(Choice { branches })
    }

    fn add_branches(&mut self, condition: &Expr, branches: &mut Vec<Vec<Fact>>) -> Option<()> {
        if let Some(plain) = restated(condition) {
            return recurse(|| self.add_branches(&plain, branches));
        }
        match &condition.kind {
            ExprKind::Or(parts) => parts.iter().try_for_each(|part| {
                let known = branches.len();
                recurse(|| self.add_branches(part, branches))?;
                if let ExprKind::And(operands) = &part.kind
                    && let Some(inner) = operands
                        .iter()
                        .find_map(|operand| recurse(|| self.choice(operand)))
                {
                    self.add(part);
                    let common = std::mem::take(&mut self.found);
                    branches.extend(
                        inner
                            .branches
                            .into_iter()
                            .map(|own| [own, common.clone()].concat()),
                    );
                } else if branches.len() == known {
                    self.add(part);
                    self.end_branch(branches)?;
                }
                Some(())
            }),
            // `5 IN (a, b)`
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, list)
                if self.is_known(value) =>
            {
                let ExprKind::Array(columns) = &list.kind else {
                    return Some(());
                };
                columns.iter().try_for_each(|column| {
                    self.compare(Comparison::Eq, column, value);
                    self.end_branch(branches)
                })
            }
            // A list of rows, as `conditions` writes it.
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, row, list) => {
                let (ExprKind::Record(_, fields), ExprKind::Array(rows)) = (&row.kind, &list.kind)
                else {
                    return Some(());
                };
                rows.iter().try_for_each(|row| {
                    let ExprKind::Record(_, values) = &row.kind else {
                        return None;
                    };
                    // The fields of rows are compared as IS NOT DISTINCT FROM does.
                    for (field, value) in fields.iter().zip(values) {
                        if self.is_known(value) {
                            self.push(field, Restriction::Same(value.clone()));
                        }
                    }
                    self.end_branch(branches)
                })
            }
            // `(a, b) > (1, 2)` is bound as `CASE WHEN (a = 1) IS NOT TRUE THEN a > 1 ELSE b > 2 END`.
            ExprKind::Case(parts) => {
                let (cases, otherwise) = parts.as_chunks::<2>();
                let results = cases.iter().map(|[_, result]| result).chain(otherwise);
                results.enumerate().try_for_each(|(count, result)| {
                    let failed = cases[..count]
                        .iter()
                        .filter_map(|[test, _]| true_unless(test));
                    failed.chain([result]).for_each(|holds| self.add(holds));
                    self.end_branch(branches)
                })
            }
            _ => Some(()),
        }
    }

    fn end_branch(&mut self, branches: &mut Vec<Vec<Fact>>) -> Option<()> {
        branches.push(std::mem::take(&mut self.found));
        branches.last().filter(|facts| !facts.is_empty()).map(drop)
    }
}

/// A condition without its outermost NOT or `= true`, if it can be written so.
pub(in crate::optimize) fn restated(condition: &Expr) -> Option<Expr> {
    let negated = |parts: &[Expr]| parts.iter().cloned().map(Expr::negated).collect();
    match &condition.kind {
        ExprKind::Compare(Comparison::Eq, test, truth) | ExprKind::Same(test, truth)
            if test.as_slot().is_none() =>
        {
            match truth.kind {
                ExprKind::Constant(Datum::Bool(true)) => Some((**test).clone()),
                ExprKind::Constant(Datum::Bool(false)) => Some((**test).clone().negated()),
                _ => None,
            }
        }
        ExprKind::Not(operand) => match &operand.kind {
            ExprKind::Not(twice) => Some((**twice).clone()),
            ExprKind::And(parts) => Some(Expr::any(negated(parts))),
            ExprKind::Or(parts) => Some(Expr::all(negated(parts))),
            ExprKind::Compare(comparison, left, right) => Some(Expr::compare(
                comparison.negated(),
                (**left).clone(),
                (**right).clone(),
            )),
            _ => None,
        },
        _ => None,
    }
}

/// The `x` of `x IS NOT TRUE`.
fn true_unless(test: &Expr) -> Option<&Expr> {
    let ExprKind::Not(same) = &test.kind else {
        return None;
    };
    match &same.kind {
        ExprKind::Same(value, truth) if **truth == Expr::boolean(true) => Some(value),
        _ => None,
    }
}

/// Whether computing a value cannot fail.
fn is_given(value: &Expr) -> bool {
    matches!(
        value.collated().unwrap_or(value).kind,
        ExprKind::Constant(_) | ExprKind::Parameter(_)
    )
}

/// For `collation_key(column) = constant`, the column's slot and both sides.
pub(in crate::optimize) fn collated_equality(condition: &Expr) -> Option<(Slot, &Expr, &Expr)> {
    let ExprKind::Compare(Comparison::Eq, key, value) = &condition.kind else {
        return None;
    };
    is_given(value).then_some((key.collated()?.as_slot()?, &**key, &**value))
}

/// The columns whose conditions hold for every entry that a search finds, although its index has only their collation keys.
///
/// With an index on `(status, day)`, `SELECT day ... WHERE status = 'open'` therefore needs no row of the table.
pub(in crate::optimize) fn settled_columns(scan: &Scan, access: &Access) -> Vec<Slot> {
    let [
        Search {
            index: Some(index),
            ranges,
        },
    ] = &access.searches[..]
    else {
        return Vec::new();
    };
    let [range] = &ranges[..] else {
        return Vec::new();
    };
    let settled = |condition: &Expr| {
        let (slot, key, value) = collated_equality(condition)?;
        let Subject::Computed(key) = subject_of(scan, key)? else {
            return None;
        };
        // A search ignores the points from the first one that it cannot compute.
        let points = range.points.iter().map_while(|point| match point {
            Restriction::Compare(Comparison::Eq, own) if is_given(own) => Some(own),
            _ => None,
        });
        let is_key =
            |part: &IndexSource| matches!(part, IndexSource::Expr(of) if *of.expr() == key);
        points
            .zip(index.parts())
            .any(|(own, (part, _))| own == value && is_key(part))
            .then_some(slot)
    };
    let mut slots = Vec::from_iter(scan.conditions.iter().filter_map(settled));
    slots.retain(|slot| {
        scan.conditions
            .iter()
            .all(|of| !of.slots().contains(slot) || settled(of).is_some())
    });
    slots
}
