//! Finds the operators of a scan's conditions that its inverted indexes serve.

use std::sync::Arc;

use aurora_datum::Type;
use aurora_datum::index::OperatorClass;
use aurora_engine::{Index, IndexSource};
use aurora_sql_plan::stored::KeyForm;
use aurora_sql_plan::{Expr, ExprKind, OperatorProbe, Probe, Quantifier, Scan, Search};

use crate::optimize::scans::facts::{Facts, Subject, is_known, restated, subject_of};
use crate::optimize::scans::paths::{Path, keyed_value};

/// AND and OR are followed to this depth.
const DEPTH_MAX: usize = 16;

/// A part of an inverted index.
struct Part<'s> {
    index: &'s Arc<Index>,
    number: u8,
    subject: Subject,
    form: KeyForm,
    class: &'static OperatorClass,
}

pub(super) struct Matcher<'s> {
    scan: &'s Scan,
    paths: &'s [Path],
    parts: Vec<Part<'s>>,
}

impl<'s> Matcher<'s> {
    pub fn new(scan: &'s Scan, paths: &'s [Path]) -> Matcher<'s> {
        Matcher {
            scan,
            paths,
            parts: Vec::new(),
        }
    }

    /// Adds an index that has all rows of the scan.
    pub fn add(&mut self, index: &'s Arc<Index>) {
        for (number, (source, _)) in (0..).zip(index.parts()) {
            if let IndexSource::Expr(keys) = source
                && let Some((subject, form)) =
                    keyed_value(&self.scan.table, &Subject::Computed(keys.expr().clone()))
                && let Some(class) = form.rule.operator_class()
            {
                // The first part that matches is used, and a partial index is the smaller one.
                let place = if index.filter().is_some() {
                    0
                } else {
                    self.parts.len()
                };
                self.parts.insert(
                    place,
                    Part {
                        index,
                        number,
                        subject,
                        form,
                        class,
                    },
                );
            }
        }
    }

    pub fn probes(&self) -> Vec<(Option<usize>, Probe)> {
        if self.parts.is_empty() {
            return Vec::new();
        }
        let conditions = self.scan.conditions.iter().enumerate();
        let probes = conditions
            .filter_map(|(position, condition)| Some((Some(position), self.probe(condition, 0)?)));
        probes.filter(|(_, probe)| probe.has_operator()).collect()
    }

    fn probe(&self, condition: &Expr, depth: usize) -> Option<Probe> {
        let below = |part: &Expr| self.probe(part, depth + 1);
        if depth > DEPTH_MAX {
            return None;
        }
        if let Some(plain) = restated(condition) {
            return below(&plain);
        }
        match &condition.kind {
            ExprKind::Or(parts) => {
                let branches = parts
                    .iter()
                    .map(|part| below(part).or_else(|| self.ranges(part)));
                branches.collect::<Option<_>>().map(Probe::Or)
            }
            ExprKind::And(parts) => {
                let mut all = Vec::from_iter(parts.iter().filter_map(below));
                if !all.is_empty() && all.len() < parts.len() {
                    all.push(self.ranges(condition).unwrap_or(Probe::Unindexed));
                }
                (!all.is_empty()).then_some(Probe::And(all))
            }
            ExprKind::Call(function, arguments) => {
                self.operator(function.name, &Vec::from_iter(arguments), None)
            }
            ExprKind::Compare(how, left, right) if have_equal_keys(left.ty, right.ty) => self
                .operator(&how.to_string(), &[left, right], None)
                .or_else(|| self.operator(&how.mirrored().to_string(), &[right, left], None)),
            ExprKind::CompareArray(how, quantifier, value, array)
                if have_equal_keys(value.ty, array.ty.element()?) =>
            {
                self.operator(&how.to_string(), &[value, array], Some(*quantifier))
            }
            ExprKind::TestArray(element, quantifier, array, test) => match &test.kind {
                ExprKind::Call(function, both)
                    if both.len() == 2 && both[1].as_slot() == Some(*element) =>
                {
                    self.operator(function.name, &[&both[0], array], Some(*quantifier))
                }
                _ => None,
            },
            ExprKind::Slot(_) => self.operator("=", &[condition, &Expr::boolean(true)], None),
            _ => None,
        }
    }

    fn operator(
        &self,
        name: &str,
        arguments: &[&Expr],
        quantifier: Option<Quantifier>,
    ) -> Option<Probe> {
        let indexed = arguments
            .iter()
            .position(|argument| !is_known(self.scan, argument))?;
        let mut others = arguments.to_vec();
        let value = others.remove(indexed);
        if quantifier.is_some() && indexed != 0
            || !others.iter().all(|other| is_known(self.scan, other))
        {
            return None;
        }
        self.parts.iter().find_map(|part| {
            let operator = (part.class.operators.iter())
                .find(|of| of.name == name && of.indexed == indexed)?;
            (part.form.takes(value.ty) && subject_of(self.scan, value)? == part.subject).then(
                || {
                    Probe::Operator(OperatorProbe {
                        index: part.index.clone(),
                        part: part.number,
                        operator,
                        arguments: others.iter().copied().cloned().collect(),
                        quantifier,
                    })
                },
            )
        })
    }

    /// The range of the ordered index that a condition restricts most.
    fn ranges(&self, condition: &Expr) -> Option<Probe> {
        let facts = Facts::of_condition(self.scan, condition);
        let facts = Vec::from_iter(&facts);
        let ranges = self
            .paths
            .iter()
            .map(|path| (path, path.range(&facts).range));
        let (path, range) = ranges.max_by_key(|(path, range)| {
            (path.is_unique(range), range.points.len(), range.depth())
        })?;
        (range.depth() > 0).then(|| {
            Probe::Ranges(Search {
                index: path.index.clone(),
                ranges: vec![range],
            })
        })
    }
}

/// Whether equal values of two types have the same keys.
fn have_equal_keys(a: Type, b: Type) -> bool {
    let family = |ty: Type| match ty {
        Type::Int2 | Type::Int4 => Type::Int8,
        Type::Float4 => Type::Float8,
        Type::Varchar => Type::Text,
        other => other,
    };
    family(a) == family(b)
}
