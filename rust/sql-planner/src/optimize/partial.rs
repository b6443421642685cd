//! Decides whether a partial index has all rows of a scan, by the values of this execution if need be.

use aurora_engine::Index;
use aurora_scan::expr::Expr as Stored;

use crate::bind::{conjuncts, stored_form, unproven_parts};
use crate::optimize::Optimizer;
use crate::optimize::assumptions::{Assumption, FilterTest, is_immutable};
use crate::optimize::facts::{Fact, Subject};
use crate::plan::{Comparison, Restriction, Scan};

impl Optimizer<'_> {
    pub(super) fn has_all_rows(&mut self, scan: &Scan, facts: &[&Fact], index: &Index) -> bool {
        let column = |slot| scan.position_of(slot);
        let unproven = unproven_parts(&scan.table, index, &scan.conditions, &column);
        unproven
            .into_iter()
            .all(|wanted| self.follows(scan, facts, wanted))
    }

    /// Whether a condition on one column holds for all values that a fact leaves to it.
    fn follows(&mut self, scan: &Scan, facts: &[&Fact], wanted: &Stored) -> bool {
        use Comparison::{Eq, Ge, Gt, Le, Lt};
        if wanted.has_sql_call() {
            // A call can tell equal values apart, so one of them proves nothing.
            let excludes_null = |value: &Stored| {
                facts.iter().any(|fact| {
                    matches!(&fact.subject, Subject::Computed(own) if own == value)
                        && !matches!(fact.restriction, Restriction::Same(_))
                })
            };
            return matches!(wanted, Stored::Not(of) if matches!(&**of, Stored::IsNull(value) if excludes_null(value)));
        }
        let Ok(filter) = wanted.bind(&scan.table.table().schema) else {
            return false;
        };
        let &[column] = filter.columns() else {
            return false;
        };
        let is_column = |expr: &Stored| matches!(expr, Stored::Column(_));
        let direction = match wanted {
            Stored::Compare(comparison, left, right)
                if is_column(left) && matches!(**right, Stored::Literal(_)) =>
            {
                Some(*comparison).filter(|_| scan.table.columns[column].is_native())
            }
            _ => None,
        };
        let only_excludes_null = matches!(wanted, Stored::Not(of) if matches!(&**of, Stored::IsNull(of) if is_column(of)));
        let mut own = facts
            .iter()
            .filter(|fact| fact.subject == Subject::Column(column));
        own.any(|fact| {
            let values = match (&fact.restriction, direction) {
                (Restriction::Same(value), _) => value,
                _ if only_excludes_null => return true,
                (Restriction::Compare(Eq, values) | Restriction::Any(values), _) => values,
                // What holds for the end of a range holds for all of it.
                (Restriction::Compare(Gt | Ge, end), Some(Gt | Ge))
                | (Restriction::Compare(Lt | Le, end), Some(Lt | Le)) => end,
                _ => return false,
            };
            if !self.can_compute(values) {
                return false;
            }
            let test = FilterTest {
                table: scan.table.clone(),
                filter: filter.clone(),
                values: values.clone(),
                is_list: matches!(fact.restriction, Restriction::Any(_)),
            };
            let holds = test.holds(self.values);
            if !is_immutable(values) {
                self.assumptions.list.push(Assumption::Filter(test, holds));
            }
            holds
        })
    }
}

/// The positions of the conditions that every row of an index meets.
pub(super) fn implied_by(scan: &Scan, index: &Index) -> Vec<usize> {
    let Some(filter) = index.filter() else {
        return Vec::new();
    };
    let parts = conjuncts(filter.expr());
    let is_part = |position: &usize| {
        let stored = stored_form(&scan.table, &scan.conditions[*position], &|slot| {
            scan.position_of(slot)
        });
        stored.is_some_and(|stored| parts.contains(&&stored))
    };
    (0..scan.conditions.len()).filter(is_part).collect()
}
