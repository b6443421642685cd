//! Estimates of row counts, from the sizes and the samples of tables.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Result, Type, Volatility};
use aurora_page::ObjectId;
use aurora_sql_plan::executor::executor;
use aurora_sql_plan::{Comparison, Expr, ExprKind, Plan, Scan, Search, SetCall, Slot, substitute};
use rustc_hash::FxHashMap;

use crate::optimize::Optimizer;
use crate::optimize::assumptions::{Assumption, has_parameter, is_immutable};
use crate::optimize::estimates::columns::DISTINCT_DEFAULT;
use crate::optimize::estimates::frequencies::Frequencies;
use crate::optimize::estimates::sample::Sample;
use crate::optimize::joins::method::Side;

/// A small table is planned as if it had this many rows, because a cached plan outlives its first inserts.
pub(in crate::optimize) const TABLE_ROWS_MIN: f64 = 100.0;
/// The assumed share of rows that pass a condition about which nothing is known.
pub(in crate::optimize) const UNKNOWN_SHARE: f64 = 0.25;
/// The same for a search by containment, overlap, words or similarity.
pub(in crate::optimize) const SEARCH_SHARE: f64 = 0.005;
/// The assumed length of an array that is not a constant, and of a function's result.
pub(in crate::optimize) const LIST_LENGTH: f64 = 10.0;
/// With fewer matches in a sample, the share is only known to be small.
const MATCHES_MIN: usize = 3;
/// The functions that are tried on a sample. They are quick on any arguments, and planning has no time limit.
const QUICK_FUNCTIONS: [&str; 20] = [
    "collated_like",
    "mysql__like",
    "spelled_as",
    "collation_key",
    "+",
    "-",
    "*",
    "/",
    "%",
    "~~",
    "!~~",
    "~~*",
    "!~~*",
    "extract",
    "length",
    "lower",
    "upper",
    "starts_with",
    "substr",
    "substring",
];

/// What is expected of some conditions on a table.
#[derive(Clone, Copy)]
pub(in crate::optimize) struct Sampled {
    /// The share of the rows that meet them.
    pub share: f64,
    /// The shares of the table, in the order of its key, that lie before the first of those rows and after the last.
    pub skipped: [f64; 2],
}

/// What one statement's planning has read, because a scan is planned several times.
#[derive(Default)]
pub(in crate::optimize) struct Memo {
    samples: FxHashMap<ObjectId, Option<Arc<Sample>>>,
    conditions: Vec<(ObjectId, Vec<Expr>, Sampled)>,
    searches: Vec<(ObjectId, Search, Option<RowsAndSeeks>)>,
}

type RowsAndSeeks = (f64, f64);

pub(in crate::optimize) fn written_length(array: &Expr) -> f64 {
    match &array.kind {
        ExprKind::Constant(Datum::Array(array)) => array.items().len() as f64,
        ExprKind::Array(items) => items.len() as f64,
        _ => LIST_LENGTH,
    }
}

/// Whether a condition can be tried on rows before the statement runs.
fn is_quick(condition: &Expr) -> bool {
    !condition.contains(&|part| {
        part.own_volatility() != Volatility::Immutable
            || match part.kind {
                ExprKind::Call(function, _) => !QUICK_FUNCTIONS.contains(&function.name),
                ExprKind::Let(..)
                | ExprKind::TestArray(..)
                | ExprKind::Routine(..)
                | ExprKind::Modify(..) => true,
                _ => false,
            }
    })
}

/// The numbers of the sample's rows that meet some conditions, and the conditions whose columns it lacks.
fn matching_rows<'e>(
    scan: &Scan,
    sample: &Sample,
    conditions: &'e [Expr],
) -> Result<(Vec<usize>, Vec<&'e Expr>)> {
    let values_of = |slot: Slot| sample.columns[scan.position_of(slot)?].values.as_ref();
    let (tried, others): (Vec<&Expr>, Vec<&Expr>) = conditions.iter().partition(|condition| {
        let slots = condition.slots();
        slots.into_iter().all(|slot| values_of(slot).is_some())
    });
    let mut all = Expr::all(tried.iter().copied().cloned().collect());
    let slots = all.slots();
    let renumbered = slots
        .iter()
        .zip(0..)
        .map(|(slot, place)| (*slot, Expr::slot(place, Type::Unknown)));
    substitute(&mut all, &renumbered.collect::<Vec<_>>());
    let columns: Vec<_> = slots.into_iter().filter_map(values_of).collect();
    let mut matches = Vec::new();
    executor().evaluating(columns.len(), &Context::default(), &mut |evaluate| {
        let mut row = Vec::new();
        let passes = |index: &usize| {
            row.clear();
            row.extend(columns.iter().map(|values| values[*index].clone()));
            matches!(evaluate(&all, &row), Ok(Datum::Bool(true)))
        };
        matches.extend((0..sample.kept_rows).filter(passes));
        Ok(())
    })?;
    Ok((matches, others))
}

impl Optimizer<'_> {
    /// Whether the value of an expression is known before the statement runs.
    pub(in crate::optimize) fn can_compute(&mut self, expr: &Expr) -> bool {
        if !expr.is_standalone() {
            return false;
        }
        let has_parameter = has_parameter(expr);
        self.asked_for_parameter |= has_parameter;
        !has_parameter || self.values.parameters.is_some()
    }

    /// The value of an integer or the length of an array, on which the plan then rests.
    pub(in crate::optimize) fn count(&mut self, expr: &Expr) -> Option<f64> {
        if !self.can_compute(expr) {
            return None;
        }
        let count = self.values.count(expr);
        if !is_immutable(expr) {
            self.assumptions
                .list
                .push(Assumption::Count(expr.clone(), count));
        }
        count
    }

    pub(in crate::optimize) fn list_length(&mut self, array: &Expr) -> f64 {
        match array.kind {
            ExprKind::Array(_) => written_length(array),
            _ => self.count(array).unwrap_or(LIST_LENGTH),
        }
    }

    pub(in crate::optimize) fn function_rows(&mut self, call: &SetCall) -> f64 {
        match (call.function.name, &call.arguments[..]) {
            // One plan serves the transition tables of all statements, so it must also suit a large one.
            ("unnest", [rows])
                if rows.ty.is_row_type() && matches!(rows.kind, ExprKind::Parameter(_)) =>
            {
                10.0 * LIST_LENGTH
            }
            ("unnest", [array, ..]) => self.list_length(array),
            ("generate_series", [first, last])
                if first.ty.is_integer() && self.can_compute(first) && self.can_compute(last) =>
            {
                let ends = self.values.count(first).zip(self.values.count(last));
                ends.map_or(LIST_LENGTH, |(first, last)| last - first + 1.0)
            }
            _ => LIST_LENGTH,
        }
    }

    /// The rows and the intervals of a search, as its tree has them now. `None` if its values are not known yet.
    pub(in crate::optimize) fn found_rows(
        &mut self,
        scan: &Scan,
        search: &Search,
    ) -> Result<Option<(f64, f64)>> {
        let id = scan.table.table().id;
        let mut known = self.memo.searches.iter();
        if let Some((.., found)) = known.find(|(table, own, _)| *table == id && own == search) {
            return Ok(*found);
        }
        if !search.exprs().all(|value| self.can_compute(value)) {
            return Ok(None);
        }
        let found = self.values.search(self.statistics, &scan.table, search)?;
        self.memo.searches.push((id, search.clone(), found));
        self.assumptions
            .list
            .extend(found.map(|(rows, _)| Assumption::Found {
                table: scan.table.clone(),
                search: search.clone(),
                rows,
                is_immutable: search.exprs().all(is_immutable),
            }));
        Ok(found)
    }

    /// Drops what [`Optimizer::found_rows`] has assumed after the first `kept` assumptions, which spares each execution
    /// the estimates. A later choice that asks for one of them assumes it again.
    pub(in crate::optimize) fn forget_found_rows(&mut self, kept: usize) {
        let is_found = |of: &mut Assumption| matches!(of, Assumption::Found { .. });
        for forgotten in self.assumptions.list.extract_if(kept.., is_found) {
            if let Assumption::Found { table, search, .. } = forgotten {
                let id = table.table().id;
                (self.memo.searches).retain(|(of, own, _)| *of != id || *own != search);
            }
        }
    }

    pub(in crate::optimize) fn sample(&mut self, scan: &Scan) -> Result<Option<Arc<Sample>>> {
        let id = scan.table.table().id;
        if let Some(sample) = self.memo.samples.get(&id) {
            return Ok(sample.clone());
        }
        let sample = self.statistics.sample(&scan.table)?;
        self.memo.samples.insert(id, sample.clone());
        Ok(sample)
    }

    /// Replaces each part that is known before the statement runs by its value.
    fn insert_values(&mut self, expr: &mut Expr) {
        if !self.can_compute(expr) {
            expr.each_operand_mut(&mut |operand| self.insert_values(operand));
        } else if let Some(value) = self.values.of(expr) {
            expr.kind = ExprKind::Constant(value);
        }
    }

    /// The rows of a scan's table, on which the plan then rests.
    pub(in crate::optimize) fn table_size(&mut self, scan: &Scan) -> Result<f64> {
        if let Some((_, rows)) = self
            .assumptions
            .sizes
            .iter()
            .find(|(table, _)| *table == scan.table)
        {
            return Ok(*rows);
        }
        let rows = self.statistics.rows(&scan.table)?;
        self.assumptions.sizes.push((scan.table.clone(), rows));
        Ok(rows)
    }

    /// A small table is planned with more rows than it has. Returns the share of a side's rows that are real.
    pub(in crate::optimize) fn unpadded_share(&mut self, side: &Side) -> Result<f64> {
        let Plan::Scan(scan) = &side.planned.plan else {
            return Ok(1.0);
        };
        let sample = self.sample(scan)?.filter(|sample| sample.is_complete());
        Ok(sample.map_or(1.0, |sample| (sample.rows / TABLE_ROWS_MIN).min(1.0)))
    }

    /// The values of a column in the rows of a scan, if the sample has all of its table.
    pub(in crate::optimize) fn counted_values(
        &mut self,
        plan: &Plan,
        column: &Expr,
    ) -> Result<Option<Frequencies>> {
        let (Plan::Scan(scan), Some(slot)) = (plan, column.as_slot()) else {
            return Ok(None);
        };
        let sample = self.sample(scan)?.filter(|sample| sample.is_complete());
        let Some((sample, position)) = sample.zip(scan.position_of(slot)) else {
            return Ok(None);
        };
        let (tried, _) = self.triable(scan, &Vec::from_iter(&scan.conditions));
        let (rows, _) = matching_rows(scan, &sample, &tried)?;
        let values = sample.columns[position].values.as_ref();
        Ok(values
            .filter(|_| !rows.is_empty())
            .map(|values| Frequencies::counted(rows.iter().map(|row| &values[*row]).collect())))
    }

    /// The conditions that can be tried on a sample, with their values inserted, and the others.
    fn triable<'e>(&mut self, scan: &Scan, conditions: &[&'e Expr]) -> (Vec<Expr>, Vec<&'e Expr>) {
        let (mut tried, mut others) = (Vec::new(), Vec::new());
        for condition in conditions {
            let slots = condition.slots();
            if condition.has_subquery()
                || slots.iter().any(|slot| scan.position_of(*slot).is_none())
            {
                others.push(*condition);
                continue;
            }
            let mut known = (*condition).clone();
            self.insert_values(&mut known);
            match is_quick(&known) {
                true => tried.push(known),
                false => others.push(*condition),
            }
        }
        (tried, others)
    }

    /// Estimates conditions on a table. Those with known values are tried on its sample.
    pub(in crate::optimize) fn sampled(
        &mut self,
        scan: &Scan,
        conditions: &[&Expr],
    ) -> Result<Sampled> {
        let (tried, others) = self.triable(scan, conditions);
        let sampled = match self
            .memo
            .conditions
            .iter()
            .find(|(table, known, _)| *table == scan.table.table().id && *known == tried)
        {
            Some((.., sampled)) => *sampled,
            None => {
                let sampled = self.try_on_sample(scan, &tried)?;
                self.memo
                    .conditions
                    .push((scan.table.table().id, tried, sampled));
                sampled
            }
        };
        Ok(Sampled {
            share: sampled.share * self.share(others),
            ..sampled
        })
    }

    fn try_on_sample(&mut self, scan: &Scan, conditions: &[Expr]) -> Result<Sampled> {
        let guessed = Sampled {
            share: self.share(conditions),
            skipped: [0.0; 2],
        };
        let sample = if conditions.is_empty() {
            None
        } else {
            self.sample(scan)?
        };
        let Some(sample) = sample.filter(|sample| sample.kept_rows > 0) else {
            return Ok(guessed);
        };
        let (matches, others) = matching_rows(scan, &sample, conditions)?;
        let kept = sample.kept_rows as f64;
        let mut share = (matches.len() as f64).max(0.5) / kept * self.share(others);
        if matches.len() < MATCHES_MIN && sample.rows > kept {
            share = share.min(guessed.share);
        }
        let ends = matches.first().zip(matches.last());
        let gaps = ends.map_or([kept / 2.0; 2], |(first, last)| {
            [*first as f64, kept - 1.0 - *last as f64]
        });
        // Rows that are spread evenly leave short gaps too.
        let usual = kept / matches.len().max(1) as f64 * MATCHES_MIN as f64;
        let skipped = gaps.map(|gap| {
            if gap > usual || matches.is_empty() {
                gap / kept
            } else {
                0.0
            }
        });
        Ok(Sampled { share, skipped })
    }

    /// The share of rows for which all conditions are true.
    pub(in crate::optimize) fn share<'e>(
        &self,
        conditions: impl IntoIterator<Item = &'e Expr>,
    ) -> f64 {
        conditions
            .into_iter()
            .map(|condition| aurora_sql_syntax::recurse(|| self.share_of(condition)))
            .product()
    }

    fn share_of(&self, condition: &Expr) -> f64 {
        match &condition.kind {
            ExprKind::Compare(Comparison::Eq, left, right) => {
                if let ExprKind::Constant(value) = &right.kind
                    && let Some(skewed) = self.frequencies(left).filter(Frequencies::is_skewed)
                {
                    return skewed.share_of(value);
                }
                let distinct = |side: &Expr| self.column_distinct(side.collated().unwrap_or(side));
                let (left, right) = (distinct(left), distinct(right));
                1.0 / left
                    .into_iter()
                    .chain(right)
                    .reduce(f64::max)
                    .unwrap_or(DISTINCT_DEFAULT)
            }
            ExprKind::CompareArray(Comparison::Eq, _, value, array) => {
                (written_length(array) / self.distinct(value)).min(1.0)
            }
            ExprKind::Compare(Comparison::Ne, ..) | ExprKind::Not(_) => 1.0 - UNKNOWN_SHARE,
            ExprKind::And(operands) => self.share(operands),
            ExprKind::Or(operands) => operands
                .iter()
                .map(|operand| self.share([operand]))
                .sum::<f64>()
                .min(1.0),
            ExprKind::Call(function, _)
                if matches!(function.name, "@>" | "<@" | "&&" | "@@" | "%") =>
            {
                SEARCH_SHARE
            }
            _ => UNKNOWN_SHARE,
        }
    }
}
