//! Prepares a correlated scan that no index serves, so that the executor can switch it to a hash table.

use aurora_datum::Result;

use crate::catalog::AccessPaths;
use crate::optimize::Optimizer;
use crate::plan::{Expr, Plan, Rescan, Scan, SlotSet};

/// With fewer distinct keys, a scan in batches is about as fast as taking the matches one by one.
const KEYS_MIN: f64 = 10.0;

/// Whether every run reads the same part of the table, in the same order.
fn has_fixed_access(scan: &Scan) -> bool {
    let mut values = scan.access.exprs().chain(&scan.gate);
    scan.access.nearest.is_none()
        && scan.access.probes.is_none()
        && values.all(|value| value.slots().is_empty() && !value.has_subquery())
}

impl Optimizer<'_> {
    /// `needed` has the slots that the operators above the scan read. The scan must not be pruned yet.
    pub(super) fn rescan_of(
        &mut self,
        scan: &Scan,
        needed: &SlotSet,
    ) -> Result<Option<Box<Rescan>>> {
        if self.is_simple || self.access_paths == AccessPaths::Off || !has_fixed_access(scan) {
            return Ok(None);
        }
        let own: SlotSet = scan.columns.iter().map(|(_, slot)| *slot).collect();
        let keys = (scan.conditions.iter()).filter_map(|of| of.as_outer_key(&own));
        let distinct = keys.map(|(_, key)| self.distinct(key));
        if distinct.product::<f64>() < KEYS_MIN
            || !scan.conditions.iter().all(Expr::depends_only_on_slots)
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
        all.access.conditions = (scan.access.conditions.iter())
            .filter_map(|at| fixed.binary_search(at).ok())
            .collect();
        (all.reads_first, all.rows) = (None, table_rows * self.share(&all.conditions));
        let mut needed = needed.clone();
        for at in &tested {
            scan.conditions[*at].add_slots(&mut needed);
        }
        let mut rescan = Box::new(Rescan {
            rows: Plan::Scan(Box::new(all)),
            tested,
            table_rows,
        });
        self.prune(&mut rescan.rows, needed)?;
        Ok(Some(rescan))
    }
}
