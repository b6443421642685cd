//! Chooses a second index whose entries spare an index scan most of its row lookups.

use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{Expr, Intersection, Scan, Search};

use crate::optimize::Optimizer;
use crate::optimize::cost::SEEK_COST;
use crate::optimize::scans::access::{Candidate, INDEX_ROW_COST};

/// Reading an entry, and putting its row into a hash set.
const ENTRY_COST: f64 = 1.5;
/// The conditions may select the same rows. So the scan first wastes this share of the second index's cost on lookups.
const TRIAL_SHARE: f64 = 0.2;
const ENTRIES_MAX: f64 = 500_000.0;

fn only_index(candidate: &Candidate) -> Option<&Search> {
    match &candidate.access.searches[..] {
        [search] if search.index.is_some() && candidate.search.is_none() => Some(search),
        _ => None,
    }
}

impl Optimizer<'_> {
    /// The best of `others` for a scan that reads a share of the `chosen` ranges, if one saves twice its cost.
    pub(in crate::optimize) fn intersection(
        &self,
        scan: &Scan,
        table_rows: f64,
        (chosen, share): (&Candidate, f64),
        others: &[Candidate],
    ) -> Option<Box<Intersection>> {
        only_index(chosen)?;
        let lookups = self.avoidable(chosen.rows * share * INDEX_ROW_COST);
        let cost = |other: &Candidate| other.rows * ENTRY_COST + other.seeks * SEEK_COST;
        let gain =
            |other: &Candidate| lookups * (1.0 - other.rows / table_rows) - 2.0 * cost(other);
        let is_fixed = |value: &Expr| value.slots().is_empty() && !value.has_subquery();
        let is_new = |position: &usize| !chosen.access.conditions.contains(position);
        let useful = others.iter().filter(|other| {
            only_index(other).is_some()
                && other.rows <= ENTRIES_MAX
                && other.access.conditions.iter().any(is_new)
                && other.access.exprs().all(is_fixed)
        });
        let best = useful.max_by(|a, b| gain(a).total_cmp(&gain(b)))?;
        if self.is_cheap(gain(best)) || self.has_read_columns(scan, &chosen.access) {
            return None;
        }
        Some(Box::new(Intersection {
            search: only_index(best)?.clone(),
            after_rows: match self.access_paths {
                AccessPaths::Force => 1,
                _ => (cost(best) * TRIAL_SHARE / INDEX_ROW_COST) as usize + 1,
            },
            entries_max: (lookups / ENTRY_COST).min(2.0 * ENTRIES_MAX) as usize,
        }))
    }
}
