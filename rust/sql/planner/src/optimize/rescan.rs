//! Prepares a correlated scan that no index serves, so that the executor can switch it to a hash table.

use aurora_datum::Result;
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{
    Access, Expr, KeySearch, Plan, Range, Rescan, Scan, Search, SlotSet, Wanted,
};

use crate::optimize::Optimizer;

/// If a run finds more of the rows, a scan in batches is about as fast as taking the matches one by one.
const FOUND_SHARE_MAX: f64 = 0.1;

fn is_fixed(value: &Expr) -> bool {
    value.slots().is_empty() && !value.has_subquery()
}

/// An access that covers the rows of all runs, in the order in which each run reads its own.
fn widened(access: &Access) -> Option<Access> {
    let ([search], []) = (&access.searches[..], &access.reordered[..]) else {
        return None;
    };
    let whole = Search {
        index: search.index.clone(),
        ranges: vec![Range::default()],
    };
    Some(Access {
        searches: vec![whole],
        ordered: access.ordered,
        reverse: access.reverse,
        ..Access::default()
    })
}

impl Optimizer<'_> {
    /// The expected share of the rows that one run finds.
    fn share_found(&self, searches: &[KeySearch<'_>]) -> f64 {
        let of_key = |&(key, wanted): &(&Expr, Wanted<'_>)| match wanted {
            Wanted::True => self.share([key]),
            _ => 1.0 / self.distinct(key),
        };
        let of_search = |search: &KeySearch<'_>| {
            self.share(search.guards.iter().copied())
                * search.keys.iter().map(of_key).product::<f64>()
        };
        // A run for which a search without keys applies does not use the hash table.
        let keyed = searches.iter().filter(|search| !search.keys.is_empty());
        keyed.map(of_search).sum()
    }

    /// `needed` has the slots that the operators above the scan read. The scan must not be pruned yet.
    pub(super) fn rescan_of(
        &mut self,
        scan: &Scan,
        needed: &SlotSet,
    ) -> Result<Option<Box<Rescan>>> {
        let access = &scan.access;
        if self.is_simple
            || self.access_paths == AccessPaths::Off
            || access.nearest.is_some()
            || access.probes.is_some()
        {
            return Ok(None);
        }
        let own: SlotSet = scan.columns.iter().map(|(_, slot)| *slot).collect();
        let unserved = (0..scan.conditions.len()).filter(|at| !access.conditions.contains(at));
        let searches = KeySearch::covering(unserved.map(|at| &scan.conditions[at]), &own);
        if searches.is_empty()
            || self.share_found(&searches) > FOUND_SHARE_MAX
            || !scan.conditions.iter().all(Expr::depends_only_on_slots)
            || !scan.gate.iter().all(is_fixed)
        {
            return Ok(None);
        }
        let (fixed, tested): (Vec<usize>, Vec<usize>) =
            (0..scan.conditions.len()).partition(|at| {
                let condition = &scan.conditions[*at];
                condition.slots().is_subset(&own)
                    && !condition.has_subquery()
                    && !condition.has_routine()
            });
        let (mut all, table_rows) = (scan.clone(), self.statistics.rows(&scan.table)?);
        all.conditions = fixed
            .iter()
            .map(|at| scan.conditions[*at].clone())
            .collect();
        let has_fixed_ranges = access.exprs().all(is_fixed);
        if has_fixed_ranges {
            let positions = access
                .conditions
                .iter()
                .filter_map(|at| fixed.binary_search(at).ok());
            all.access.conditions = positions.collect();
        } else if let Some(whole) = widened(access) {
            all.access = whole;
        } else {
            return Ok(None);
        }
        (all.reads_first, all.rows) = (None, table_rows * self.share(&all.conditions));
        let mut needed = needed.clone();
        for at in &tested {
            scan.conditions[*at].add_slots(&mut needed);
        }
        let mut rescan = Box::new(Rescan {
            rows: Plan::Scan(Box::new(all)),
            tested,
            table_rows,
            has_fixed_ranges,
        });
        self.prune(&mut rescan.rows, needed)?;
        Ok(Some(rescan))
    }
}
