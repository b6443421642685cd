//! Estimates of row counts, from the sizes and the samples of tables.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Result, Type, Volatility};
use aurora_page::ObjectId;
use rustc_hash::FxHashMap;

use crate::execute::evaluating;
use crate::optimize::Optimizer;
use crate::optimize::assumptions::{Assumption, has_parameter, is_immutable};
use crate::optimize::sample::Sample;
use crate::plan::{Comparison, Expr, ExprKind, Plan, Scan, Search, SetCall, Slot, substitute};

/// A small table is planned as if it had this many rows, because a cached plan outlives its first inserts.
pub(super) const TABLE_ROWS_MIN: f64 = 100.0;
/// The assumed number of distinct values of a column without statistics.
const DISTINCT_DEFAULT: f64 = 50.0;
/// The assumed share of rows that pass a condition about which nothing is known.
pub(super) const UNKNOWN_SHARE: f64 = 0.25;
/// The same for a search by containment, overlap, words or similarity.
pub(super) const SEARCH_SHARE: f64 = 0.005;
/// The assumed length of an array that is not a constant, and of a function's result.
pub(super) const LIST_LENGTH: f64 = 10.0;
/// The counts of ANALYZE are used until the table has grown or shrunk by this factor.
const ANALYZED_FACTOR_MAX: f64 = 1.5;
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

#[derive(Clone, Copy)]
pub(super) struct ColumnEstimate {
    /// The table that it is about. Partitions share their slots.
    table: Option<ObjectId>,
    table_rows: f64,
    distinct: Option<f64>,
    /// Whether it is one of several columns of the primary key.
    is_key_part: bool,
}

/// What is expected of some conditions on a table.
#[derive(Clone, Copy)]
pub(super) struct Sampled {
    /// The share of the rows that meet them.
    pub share: f64,
    /// The shares of the table, in the order of its key, that lie before the first of those rows and after the last.
    pub skipped: [f64; 2],
}

/// What one statement's planning has read, because a scan is planned several times.
#[derive(Default)]
pub(super) struct Memo {
    samples: FxHashMap<ObjectId, Option<Arc<Sample>>>,
    conditions: Vec<(ObjectId, Vec<Expr>, Sampled)>,
    searches: Vec<(ObjectId, Search, Option<RowsAndSeeks>)>,
}

type RowsAndSeeks = (f64, f64);

pub(super) fn written_length(array: &Expr) -> f64 {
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

impl Optimizer<'_> {
    /// Whether the value of an expression is known before the statement runs.
    pub(super) fn can_compute(&mut self, expr: &Expr) -> bool {
        if !expr.is_standalone() {
            return false;
        }
        let has_parameter = has_parameter(expr);
        self.asked_for_parameter |= has_parameter;
        !has_parameter || self.values.parameters.is_some()
    }

    /// The value of an integer or the length of an array, on which the plan then rests.
    pub(super) fn count(&mut self, expr: &Expr) -> Option<f64> {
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

    pub(super) fn list_length(&mut self, array: &Expr) -> f64 {
        match array.kind {
            ExprKind::Array(_) => written_length(array),
            _ => self.count(array).unwrap_or(LIST_LENGTH),
        }
    }

    pub(super) fn function_rows(&mut self, call: &SetCall) -> f64 {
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
    pub(super) fn found_rows(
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

    fn sample(&mut self, scan: &Scan) -> Result<Option<Arc<Sample>>> {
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
    pub(super) fn table_size(&mut self, scan: &Scan) -> Result<f64> {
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

    /// Notes what is known about the columns of a union of partitions.
    pub(super) fn note_partitions(&mut self, union: &Plan) -> Result<()> {
        /// A column with more distinct values than this share of a partition's rows is assumed to have others in each partition.
        const OWN_VALUES_SHARE: f64 = 0.5;
        let (mut scans, mut rows, mut largest) = (Vec::new(), 0.0, None::<(f64, &Scan)>);
        union.walk(&mut |plan| {
            if let Plan::Scan(scan) = plan {
                scans.push(&**scan);
            }
        });
        if self.is_simple {
            return Ok(());
        }
        for scan in scans {
            let own = self.table_size(scan)?;
            rows += own;
            largest = largest
                .filter(|(most, _)| *most >= own)
                .or(Some((own, scan)));
        }
        let Some((_, scan)) = largest else {
            return Ok(());
        };
        let own = self.table_rows(scan)?;
        let rows = own.max(rows);
        for (_, slot) in &scan.columns {
            if let Some(column) = self.columns.get_mut(slot) {
                (column.table, column.table_rows) = (None, rows);
                column.distinct = column.distinct.map(|count| {
                    if count > own * OWN_VALUES_SHARE {
                        count * rows / own
                    } else {
                        count
                    }
                });
            }
        }
        Ok(())
    }

    /// Notes what is known about the columns of a scan. Returns the rows of its table.
    pub(super) fn table_rows(&mut self, scan: &Scan) -> Result<f64> {
        if let Some(known) = scan
            .columns
            .first()
            .and_then(|(_, slot)| self.columns.get(slot))
            .filter(|known| known.table == Some(scan.table.table().id))
        {
            return Ok(known.table_rows);
        }
        let rows = self.table_size(scan)?;
        let sample = match rows > TABLE_ROWS_MIN {
            true => self.sample(scan)?,
            false => None,
        };
        // A sample has read more pages than that estimate.
        let rows = sample.as_ref().map_or(rows, |sample| sample.rows);
        let table_rows = rows.max(TABLE_ROWS_MIN);
        let (table, key) = (scan.table.table(), scan.table.key());
        for (position, slot) in &scan.columns {
            let id = table.schema.columns()[*position].id;
            let is_unique = key == [*position]
                || table.indexes.iter().any(|index| {
                    index.def.unique && matches!(&index.def.parts[..], [part] if part.is_column(id))
                });
            let analyzed = table.definition.statistics.iter().filter(|analyzed| {
                let factor = rows / analyzed.rows as f64;
                factor.max(factor.recip()) <= ANALYZED_FACTOR_MAX
            });
            let counted = analyzed
                .flat_map(|analyzed| &analyzed.columns)
                .find(|column| column.column == id)
                .map(|column| column.distinct.max(1) as f64)
                .or_else(|| Some(sample.as_ref()?.columns[*position].distinct.min(rows)));
            let distinct = if is_unique { Some(table_rows) } else { counted };
            self.columns.insert(
                *slot,
                ColumnEstimate {
                    table: Some(table.id),
                    table_rows,
                    distinct,
                    is_key_part: key.contains(position),
                },
            );
        }
        Ok(table_rows)
    }

    /// Estimates conditions on a table. Those with known values are tried on its sample.
    pub(super) fn sampled(&mut self, scan: &Scan, conditions: &[&Expr]) -> Result<Sampled> {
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
                false => others.push(condition),
            }
        }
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
        let matches: Vec<usize> =
            evaluating(columns.len(), &Context::default(), None, |evaluate| {
                let mut row = Vec::new();
                let passes = |index: &usize| {
                    row.clear();
                    row.extend(columns.iter().map(|values| values[*index].clone()));
                    matches!(evaluate(&all, &row), Ok(Datum::Bool(true)))
                };
                Ok((0..sample.kept_rows).filter(passes).collect())
            })?;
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

    /// The number of groups that rows form by some keys.
    pub(super) fn groups<'e>(&self, rows: f64, keys: impl IntoIterator<Item = &'e Expr>) -> f64 {
        rows.min(keys.into_iter().map(|key| self.distinct(key)).product())
    }

    /// Notes that slots are copies of the columns that they are computed from, where that is so.
    pub(super) fn note_copies(&mut self, columns: &[(Slot, Expr)]) {
        for (slot, value) in columns {
            if let Some(column) = self.column(value) {
                self.columns.insert(*slot, column);
            }
        }
    }

    /// The distinct values of an expression that is a stored column.
    pub(super) fn column_distinct(&self, expr: &Expr) -> Option<f64> {
        self.column(expr).map(|_| self.distinct(expr))
    }

    fn column(&self, expr: &Expr) -> Option<ColumnEstimate> {
        // This cast keeps all values apart. MySQL's `BIGINT UNSIGNED` needs it to meet an auto-increment key.
        let slot = match &expr.kind {
            ExprKind::Cast(of) if of.ty.is_integer() && expr.ty == aurora_datum::Type::Numeric => {
                of.as_slot()
            }
            _ => expr.as_slot(),
        };
        self.columns.get(&slot?).copied()
    }

    pub(super) fn distinct(&self, expr: &Expr) -> f64 {
        let column = match &expr.kind {
            ExprKind::Call(function, text)
                if matches!(function.name, "lower" | "upper" | "collation_key") =>
            {
                &text[0]
            }
            _ => expr,
        };
        match self.column(column) {
            Some(ColumnEstimate {
                distinct: Some(distinct),
                ..
            }) => distinct,
            Some(ColumnEstimate {
                table_rows,
                is_key_part: true,
                ..
            }) => table_rows / LIST_LENGTH,
            _ => DISTINCT_DEFAULT,
        }
    }

    /// The share of rows for which all conditions are true.
    pub(super) fn share<'e>(&self, conditions: impl IntoIterator<Item = &'e Expr>) -> f64 {
        conditions
            .into_iter()
            .map(|condition| crate::recurse(|| self.share_of(condition)))
            .product()
    }

    fn share_of(&self, condition: &Expr) -> f64 {
        match &condition.kind {
            ExprKind::Compare(Comparison::Eq, left, right) => {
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

    /// The number of distinct values that the keys of a join have, of which each pair of rows matches one.
    pub(super) fn join_values(&self, keys: &[(&Expr, &Expr)], rows: (f64, f64)) -> f64 {
        let (mut values, mut most) = (1.0, 1.0_f64);
        for (position, (left, right)) in keys.iter().enumerate() {
            // Two keys with a common side are, as a rule, one key that is stated twice.
            if keys[..position]
                .iter()
                .any(|(a, b)| a == left || b == right)
            {
                continue;
            }
            let column = |key: &Expr| self.column(key.collated().unwrap_or(key));
            let sides = [(column(left), rows.0), (column(right), rows.1)];
            let table_rows =
                sides.map(|(column, rows)| column.map_or(rows, |column| column.table_rows));
            let smaller = table_rows[0].min(table_rows[1]);
            let known = sides
                .iter()
                .filter_map(|(column, _)| column.as_ref()?.distinct)
                .reduce(f64::max);
            let is_key = sides
                .iter()
                .any(|(column, _)| column.is_none_or(|column| column.is_key_part));
            // A key is usually that of the smaller table, and the other side refers to it.
            let own = known.unwrap_or(if is_key {
                smaller
            } else {
                smaller.min(DISTINCT_DEFAULT)
            });
            values *= own;
            most = most.max(own).max(smaller);
        }
        values.clamp(1.0, most)
    }
}
