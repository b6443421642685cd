//! Plans a scan through inverted indexes, together with the ordered indexes that narrow or complete it.

mod matching;
mod size;

use aurora_datum::Result;
use aurora_engine::{SORTED_ENTRIES_MAX, SORTED_ENTRIES_PER_ROW};
use aurora_sql_plan::{Access, Expr, Plan, Probe, Probes, Scan};

use crate::optimize::Optimizer;
use crate::optimize::assumptions::{Assumption, is_immutable};
use crate::optimize::cost::{Goal, SEEK_COST};
use crate::optimize::estimates::estimate::{TABLE_ROWS_MIN, UNKNOWN_SHARE};
use crate::optimize::scans::access::Candidate;
use crate::optimize::scans::facts::Facts;
use crate::optimize::scans::paths::{Order, Path};
use matching::Matcher;
pub(super) use size::SearchSize;

/// Decoding a document and evaluating a search operator on it, in the executor and on a storage node.
pub(super) const RECHECK_COST: f64 = 4.0;
pub(super) const PUSHED_RECHECK_COST: f64 = 0.5;
/// Looking up a row. The lookups are in key order, so together they cost little more than a pass over all leaves.
const LOOKUP_COST: f64 = 4.0;
const PASSED_ROW_COST: f64 = 0.2;
/// Reading an entry of a posting list, and one that must be sorted.
const ENTRY_COST: f64 = 0.03;
const SORTED_ENTRY_COST: f64 = 0.15;

impl SearchSize {
    /// The cost before the first row.
    pub fn startup(&self) -> f64 {
        self.ranges * SEEK_COST + self.unsorted * SORTED_ENTRY_COST
    }

    /// The cost of each row that the search finds.
    pub fn row_cost(&self, table_rows: f64) -> f64 {
        let rows = self.rows.max(1.0);
        let lookup = LOOKUP_COST.min((1.0 + table_rows / rows) * PASSED_ROW_COST);
        self.entries * ENTRY_COST / rows + lookup + if self.is_exact { 0.0 } else { RECHECK_COST }
    }
}

/// Whether a scan among some inputs has an inverted index that reads a column of an expression.
pub(super) fn has_inverted_index(inputs: &[Plan], expr: &Expr) -> bool {
    let (slots, mut found) = (expr.slots(), false);
    for input in inputs {
        input.walk(&mut |plan| {
            if let Plan::Scan(scan) = plan
                && let Some(position) = slots.iter().find_map(|slot| scan.position_of(*slot))
            {
                let mut indexes = scan.table.table().indexes.iter();
                found |= indexes.any(|index| index.is_inverted() && index.reads(position));
            }
        });
    }
    found
}

impl Optimizer<'_> {
    /// A probe for each condition that an inverted index serves.
    pub(super) fn probes(
        &mut self,
        scan: &Scan,
        paths: &[Path],
        facts: &Facts,
    ) -> Vec<(Option<usize>, Probe)> {
        let mut matcher = Matcher::new(scan, paths);
        for index in &scan.table.table().indexes {
            if index.is_inverted()
                && index.is_usable()
                && !scan.conditions.is_empty()
                && self.covers(scan, facts, index)
            {
                matcher.add(index);
            }
        }
        matcher.probes()
    }

    /// The candidate that reads `all` probes. It also reads the ranges of the narrowest of `others`, if they spare enough
    /// row lookups.
    pub(super) fn probing_candidate(
        &mut self,
        (scan, table_rows): (&Scan, f64),
        mut all: Vec<(Option<usize>, Probe)>,
        (others, facts): (&[Candidate], &Facts),
        goal: &Goal,
    ) -> Result<Option<Candidate>> {
        let whole = Probe::And(all.iter().map(|(_, probe)| probe.clone()).collect());
        let Some(mut size) = self.probed_size(scan, table_rows, whole)? else {
            return Ok(None);
        };
        let mut access = Access::of(Vec::new());
        access
            .conditions
            .extend(all.iter().filter_map(|(position, _)| *position));
        let pays = |other: &&Candidate| {
            let is_key_range = other.access.key_range().is_some();
            let most = (table_rows * UNKNOWN_SHARE).min(size.rows * SORTED_ENTRIES_PER_ROW / 4.0);
            other
                .access
                .conditions
                .iter()
                .any(|position| !access.conditions.contains(position))
                && (is_key_range || other.rows <= self.avoidable(most))
        };
        if let Some(other) = others
            .iter()
            .filter(pays)
            .min_by(|a, b| a.rows.total_cmp(&b.rows))
        {
            let ranges = other.access.searches.iter().cloned().map(Probe::Ranges);
            all.push((None, Probe::Or(ranges.collect())));
            access.conditions.extend(&other.access.conditions);
            size.rows *= other.rows / table_rows;
            size.ranges += other.seeks;
            if other.access.key_range().is_none() {
                size.unsorted += other.rows;
            }
        }
        all.iter()
            .for_each(|(_, probe)| probe.add_trees(&mut access.searches));
        access.probes = Some(Box::new(Probes { all, output: None }));
        let order = Path::new(&scan.table, None).order(scan, &facts.certain, &goal.order, 0);
        // A backward search keeps all its keys in memory, so their number must be known.
        let is_backward = order.reverse == Some(true);
        let is_small =
            size.entries <= SORTED_ENTRIES_MAX && access.exprs().all(Expr::is_standalone);
        let is_given = order.reordered.is_empty() && (!is_backward || is_small);
        if is_given && is_backward {
            size.unsorted += std::mem::take(&mut size.entries) * ENTRY_COST / SORTED_ENTRY_COST;
        }
        Ok(Some(Candidate {
            access,
            rows: size.rows,
            seeks: 0.0,
            order: if is_given { order } else { Order::default() },
            search: Some(size),
        }))
    }

    /// Returns `None` if the probe would read the whole table.
    fn probed_size(
        &mut self,
        scan: &Scan,
        table_rows: f64,
        probe: Probe,
    ) -> Result<Option<SearchSize>> {
        if table_rows <= TABLE_ROWS_MIN
            || !probe
                .exprs()
                .into_iter()
                .all(|value| self.can_compute(value))
        {
            return Ok(Some(SearchSize::guess(table_rows)));
        }
        let size = self
            .values
            .probe(self.statistics, (&scan.table, table_rows), &probe)?;
        let is_known = |known: &Assumption| matches!(known, Assumption::Probed { probe: own, .. } if *own == probe);
        if !self.assumptions.list.iter().any(is_known) {
            self.assumptions.list.push(Assumption::Probed {
                table: scan.table.clone(),
                table_rows,
                is_immutable: probe.exprs().into_iter().all(is_immutable),
                probe,
                rows: size.map_or(table_rows, |size| size.rows),
            });
        }
        Ok(size)
    }
}
