//! Decides whether a partial index has all rows of a scan, by the values of this execution if need be.

use aurora_engine::Index;
use aurora_scan::expr::Expr as Stored;
use aurora_sql_plan::partial_index::{conjuncts, stored_form, unproven_parts};
use aurora_sql_plan::{Comparison, Restriction, Scan};

use crate::optimize::Optimizer;
use crate::optimize::assumptions::{Assumption, FilterTest, is_immutable};
use crate::optimize::scans::facts::{Fact, Facts, Subject};

/// Partial indexes are tried for each branch of an OR with at most so many.
pub(in crate::optimize) const PROVEN_BRANCHES_MAX: usize = 16;

impl Optimizer<'_> {
    /// Whether an index has the rows of a scan, by what is certain or by each branch of one choice.
    pub(in crate::optimize) fn covers(
        &mut self,
        scan: &Scan,
        facts: &Facts,
        index: &Index,
    ) -> bool {
        let mut has_rows_of = |branch: &[Fact]| {
            self.has_all_rows(
                scan,
                &Vec::from_iter(facts.certain.iter().chain(branch)),
                index,
            )
        };
        index.filter().is_none()
            || has_rows_of(&[])
            || facts.choices.iter().any(|choice| {
                choice.branches.len() <= PROVEN_BRANCHES_MAX
                    && choice.branches.iter().all(|branch| has_rows_of(branch))
            })
    }

    pub(in crate::optimize) fn has_all_rows(
        &mut self,
        scan: &Scan,
        facts: &[&Fact],
        index: &Index,
    ) -> bool {
        let column = |slot| scan.position_of(slot);
        let unproven = unproven_parts(&scan.table, index, &scan.conditions, &column);
        unproven
            .into_iter()
            .all(|wanted| self.follows(scan, facts, wanted))
    }

    /// Whether a condition on one column, or one in an OR of those, holds for all values that a fact leaves to it.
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
            return matches!(wanted, Stored::Or(left, right) if self.follows(scan, facts, left) || self.follows(scan, facts, right));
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
pub(in crate::optimize) fn implied_by(scan: &Scan, index: &Index) -> Vec<usize> {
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
