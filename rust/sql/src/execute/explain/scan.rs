//! Describes scans: their key ranges, and what is pushed down or why nothing is.

use aurora_datum::Result;
use aurora_engine::IndexSource;

use super::{Details, Tree};
use crate::catalog::collated_column;
use crate::execute::env::{Env, address};
use crate::execute::push_down::{Lowering, project};
use crate::execute::push_groups::grouped_table;
use crate::execute::scan_method::obstacle;
use crate::plan::{Aggregate, Expr, Scan, Slot};

impl<'p> Tree<'_, '_, 'p> {
    pub(super) fn scan(
        &mut self,
        scan: &'p Scan,
        grouped: Option<String>,
    ) -> Result<(String, Details)> {
        let (access, table) = (&scan.access, scan.table.name());
        let key_parts = access.equal.len() + usize::from(access.any.is_some());
        let bounded_parts = key_parts + usize::from(access.low.is_some() || access.high.is_some());
        let backward = if access.reverse { " Backward" } else { "" };
        let method = match &access.index {
            Some(index) => format!("Index Scan{backward} using {}", index.name()),
            None if key_parts == scan.table.key().len() => "Key Lookup".to_owned(),
            None if bounded_parts > 0 || access.ordered => {
                format!("Index Scan{backward} using {}", scan.table.key_name)
            }
            None => "Seq Scan".to_owned(),
        };
        let alias = if scan.alias == table {
            String::new()
        } else {
            format!(" {}", scan.alias)
        };
        let (bounds, filters): (Vec<_>, Vec<_>) = scan
            .conditions
            .iter()
            .partition(|condition| is_bound(scan, condition));
        let mut details = vec![
            ("Index Cond", self.conditions(bounds)),
            ("Filter", self.conditions(filters)),
        ];
        for filter in self.counts(address(scan)).key_filters {
            let keys = aurora_runtime::plural(filter.keys.len(), "key");
            let column = self.printer.slot(filter.slot);
            details.push(("Key Filter", format!("{column} in {keys} of a join")));
        }
        match grouped {
            Some(text) => details.push(("Parallel query", text)),
            None if bounded_parts == 0 || obstacle(self.env, scan)?.is_none() => {
                details.push(("Parallel query", self.pushed_rows(scan)?))
            }
            None => {}
        }
        Ok((format!("{method} on {table}{alias}"), details))
    }

    fn pushed_rows(&mut self, scan: &'p Scan) -> Result<String> {
        if let Some(obstacle) = obstacle(self.env, scan)? {
            return Ok(format!("not used, because {obstacle}"));
        }
        let filters = self.counts(address(scan)).key_filters;
        let (pushed, remaining) =
            self.uncounted(|env| Lowering::to_explain(env, scan, &filters).filtered())?;
        let what = match (scan.conditions.len(), remaining.len()) {
            (all, remaining) if all == remaining => "scan".to_owned(),
            (_, 0) => "scan and filter".to_owned(),
            (all, remaining) => format!("scan and {} of {all} conditions", all - remaining),
        };
        match project(pushed, scan) {
            Some((pushed, _)) => self.parallel_query(&what, &pushed),
            None => Ok("not used, because the columns cannot be read in batches".to_owned()),
        }
    }

    pub(super) fn pushed_groups(
        &mut self,
        plan: &'p Aggregate,
        having: &'p [Expr],
    ) -> Result<Option<String>> {
        let Some(scan) = grouped_table(self.env, plan)? else {
            return Ok(None);
        };
        let what = if scan.conditions.is_empty() {
            "scan and aggregate"
        } else {
            "scan, filter and aggregate"
        };
        let filters = self.counts(address(scan)).key_filters;
        let groups =
            self.uncounted(|env| Lowering::to_explain(env, scan, &filters).grouped(plan, having))?;
        groups
            .map(|groups| self.parallel_query(what, &groups.scan))
            .transpose()
    }

    /// Keeps the subqueries that lowering runs out of the counts.
    fn uncounted<T>(&mut self, work: impl FnOnce(&mut Env<'_, 'p>) -> T) -> T {
        let counts = std::mem::take(&mut self.env.caches.counts);
        let result = work(self.env);
        self.env.caches.counts = counts;
        result
    }

    /// What is pushed down, then the session layer's account of where it runs.
    fn parallel_query(&self, what: &str, scan: &aurora_session::Scan) -> Result<String> {
        let text = self
            .env
            .waiter
            .finish(scan.explain(self.env.waiter, false))?;
        let lines = text.lines().skip(1);
        let mut lines = lines
            .filter(|line| !line.starts_with("  select"))
            .peekable();
        let refusal = lines
            .peek()
            .and_then(|line| line.strip_prefix("  Not using parallel query: "));
        if let Some(why) = refusal {
            return Ok(format!(
                "not used, because {why}\n  this instance runs the {what} in batches"
            ));
        }
        Ok(lines.fold(what.to_owned(), |all, line| all + "\n" + line))
    }
}

/// Whether a condition is one of those from which the scan's key range comes.
fn is_bound(scan: &Scan, condition: &Expr) -> bool {
    let access = &scan.access;
    let (mut has_column, mut has_bound) = (false, false);
    condition.each_operand(&mut |operand| {
        let ends = access
            .low
            .iter()
            .chain(&access.high)
            .map(|bound| &bound.value);
        has_bound |= access
            .equal
            .iter()
            .chain(&access.any)
            .chain(ends)
            .any(|bound| bound == operand);
        has_column |= operand
            .slots()
            .iter()
            .any(|slot| is_key_column(scan, *slot));
    });
    has_column && has_bound
}

fn is_key_column(scan: &Scan, slot: Slot) -> bool {
    let Some((position, _)) = scan.columns.iter().find(|(_, own)| *own == slot) else {
        return false;
    };
    match &scan.access.index {
        None => scan.table.key().contains(position),
        Some(index) => index.parts().any(|(source, _)| match source {
            IndexSource::Column(column) => usize::from(*column) == *position,
            IndexSource::Expr(_) => collated_column(source) == Some(*position),
        }),
    }
}
