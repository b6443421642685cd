//! Describes scans: their key ranges, and what is pushed down or why nothing is.

use aurora_datum::Result;
use aurora_sql_plan::{Aggregate, Expr, Scan, Search};

use super::{Details, Tree, identity};
use crate::execute::env::{Env, address};
use crate::execute::parallel_query::push_down::{Lowering, given_columns, project};
use crate::execute::parallel_query::push_groups::grouped_table;
use crate::execute::scan::nearest::{enabled_index, pushed_nearest, queued_changes};
use crate::execute::scan::scan_method::obstacle;

impl<'p> Tree<'_, '_, 'p> {
    pub(super) fn scan(
        &mut self,
        scan: &'p Scan,
        grouped: Option<String>,
    ) -> Result<(String, Details)> {
        let (access, table) = (&scan.access, scan.table.name());
        let is_whole = access.key_range().is_some_and(|range| range.depth() == 0);
        let backward = if access.reverse { " Backward" } else { "" };
        let names = access.searches.iter().map(|search| {
            let index = search.index.as_ref();
            index.map_or(scan.table.key_name.as_str(), |index| index.name())
        });
        let names = names.collect::<Vec<_>>().join(", ");
        let key_parts = scan.table.key().len();
        let vector_index = access
            .nearest
            .as_ref()
            .and_then(|nearest| enabled_index(self.env, nearest));
        let method = match &access.searches[..] {
            [] => "Empty Scan".to_owned(),
            _ if access.probes.is_some() => format!("Bitmap Index Scan{backward} using {names}"),
            [_, _, ..] => format!("Index Union using {names}"),
            _ if access.entry_columns.is_some() => {
                format!("Index Only Scan{backward} using {names}")
            }
            [
                Search {
                    index: None,
                    ranges,
                },
            ] if ranges.iter().all(|range| range.points.len() == key_parts) => {
                "Key Lookup".to_owned()
            }
            _ if is_whole && !access.ordered => "Seq Scan".to_owned(),
            _ => format!("Index Scan{backward} using {names}"),
        };
        let table = identity::table_title(
            table,
            Some(scan.alias.as_str()),
            self.explained.options.verbose,
        );
        let order = (
            "Order By",
            self.conditions(access.nearest.as_ref().map(|nearest| &nearest.distance)),
        );
        if let Some(index) = vector_index {
            let mut details = vec![order, ("Filter", self.conditions(&scan.conditions))];
            if self.env.run.analyze {
                details.push(("Queued Changes", queued_changes(self.env, scan, index)?));
            }
            return Ok((
                format!("Index Scan using {} on {table}", index.name()),
                details,
            ));
        }
        let conditions = |are_bounds: bool| {
            let all = scan.conditions.iter().enumerate();
            all.filter(move |(position, _)| access.conditions.contains(position) == are_bounds)
                .map(|(_, condition)| condition)
        };
        let mut details = vec![
            ("One-Time Filter", self.conditions(&scan.gate)),
            ("Index Cond", self.conditions(conditions(true))),
            order,
            ("Filter", self.conditions(conditions(false))),
        ];
        if let Some(entries) = access.entries_max {
            details.push((
                "Reads Whole Table",
                format!("if the range has more than {entries} entries"),
            ));
        }
        let second = access.intersection.as_ref();
        if let Some(index) = second.and_then(|second| second.search.index.as_ref()) {
            details.push(("Intersected With", index.name().to_owned()));
        }
        for filter in self.counts(address(scan)).key_filters {
            let keys = aurora_runtime::plural(filter.keys.len(), "key");
            let column = self.printer.slot(filter.slot);
            details.push(("Key Filter", format!("{column} in {keys} of a join")));
        }
        match grouped {
            Some(text) => details.push(("Parallel query", text)),
            None if is_whole || obstacle(self.env, scan)?.is_none() => {
                details.push(("Parallel query", self.pushed_rows(scan)?))
            }
            None => {}
        }
        Ok((format!("{method} on {table}"), details))
    }

    fn pushed_rows(&mut self, scan: &'p Scan) -> Result<String> {
        if let Some(obstacle) = obstacle(self.env, scan)? {
            return Ok(format!("not used, because {obstacle}"));
        }
        if let Some(nearest) = &scan.access.nearest
            && let Some((pushed, _)) =
                self.uncounted(|env| pushed_nearest(Lowering::to_explain(env, scan, &[]), nearest))?
        {
            return self.parallel_query(
                "search for the nearest rows",
                scan,
                &pushed.limit(nearest.wanted),
            );
        }
        let filters = self.counts(address(scan)).key_filters;
        let (pushed, remaining) =
            self.uncounted(|env| Lowering::to_explain(env, scan, &filters).filtered())?;
        let what = match (scan.conditions.len(), remaining.len()) {
            (all, remaining) if all == remaining => "scan".to_owned(),
            (_, 0) => "scan and filter".to_owned(),
            (all, remaining) => format!("scan and {} of {all} conditions", all - remaining),
        };
        match project(pushed, scan, &given_columns(scan, &remaining)) {
            Some((pushed, _)) => self.parallel_query(&what, scan, &pushed),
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
            .map(|groups| self.parallel_query(what, scan, &groups.scan))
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
    fn parallel_query(
        &self,
        what: &str,
        planned: &Scan,
        scan: &aurora_session::Scan,
    ) -> Result<String> {
        let (usage, waiter) = (&self.env.run.usage, self.env.waiter);
        let noted = usage.choices.lock().get(&address(planned)).cloned();
        let text = noted.map_or_else(|| waiter.finish(scan.explain(waiter, false)), Ok)?;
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
