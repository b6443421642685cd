//! Estimates a search from the lengths of its posting lists, which the index's tree gives without statistics.

use aurora_datum::Result;
use aurora_engine::{KeySearch, SORTED_ENTRIES_MAX, SORTED_ENTRIES_PER_ROW};
use aurora_sql_catalog::SqlTable;
use aurora_sql_plan::Probe;
use aurora_sql_plan::key_search::Cover;

use crate::optimize::Statistics;
use crate::optimize::assumptions::Values;
use crate::optimize::estimates::estimate::SEARCH_SHARE;

/// The most sets of a union or an intersection that are estimated. The others are assumed to be like them.
const SETS_MAX: usize = 24;

/// The work of a search.
#[derive(Clone, Copy, Default)]
pub(in crate::optimize) struct SearchSize {
    /// The rows that it finds.
    pub rows: f64,
    pub ranges: f64,
    /// The entries that it reads, and those among them that it sorts first.
    pub entries: f64,
    pub unsorted: f64,
    /// Whether the rows need no recheck.
    pub is_exact: bool,
}

impl SearchSize {
    pub(super) fn guess(table_rows: f64) -> SearchSize {
        let rows = (table_rows * SEARCH_SHARE).max(1.0);
        SearchSize {
            rows,
            ranges: 2.0,
            entries: rows,
            ..SearchSize::default()
        }
    }

    fn of(
        statistics: Statistics<'_>,
        (table, table_rows): (&SqlTable, f64),
        search: &KeySearch,
    ) -> Result<SearchSize> {
        let below = |set| SearchSize::of(statistics, (table, table_rows), set);
        match search {
            KeySearch::Entries(range) => {
                let tree = range
                    .index
                    .as_ref()
                    .map_or(table.table(), |index| &index.tree);
                let (low, high) = range.ends();
                let entries = statistics.rows_between(tree, &low, high.as_deref())?;
                let entries = entries.unwrap_or(table_rows * SEARCH_SHARE);
                let unsorted = if range.shared_prefix.is_some() {
                    0.0
                } else {
                    entries
                };
                Ok(SearchSize {
                    rows: entries.min(table_rows),
                    ranges: 1.0,
                    entries,
                    unsorted,
                    is_exact: true,
                })
            }
            KeySearch::Except(sets) => below(&sets[0]),
            KeySearch::AtLeast(needed, sets) => {
                let stride = sets.len().div_ceil(SETS_MAX).max(1);
                let sizes = sets
                    .iter()
                    .step_by(stride)
                    .map(below)
                    .collect::<Result<_>>()?;
                Ok(SearchSize::at_least(
                    needed.div_ceil(stride),
                    sizes,
                    stride as f64,
                    table_rows,
                ))
            }
        }
    }

    /// Each of `sizes` stands for `weight` sets.
    fn at_least(
        needed: usize,
        mut sizes: Vec<SearchSize>,
        weight: f64,
        table_rows: f64,
    ) -> SearchSize {
        sizes.sort_by(|a, b| a.rows.total_cmp(&b.rows));
        let (smallest, others) =
            sizes.split_at(sizes.len().saturating_sub(needed.saturating_sub(1)));
        let mut total = SearchSize {
            is_exact: true,
            ..SearchSize::default()
        };
        for set in smallest {
            total.rows += set.rows * if needed == sizes.len() { 1.0 } else { weight };
            total.add(set, set.entries, weight);
        }
        // The smallest sets give the candidates. The keys of one query tend to occur together, so each further set
        // removes fewer of them than an independent one would.
        let (candidates, mut exponent) = (total.rows, 1.0);
        total.rows = candidates.min(table_rows);
        for set in others {
            let most = candidates * SORTED_ENTRIES_PER_ROW;
            if set.unsorted > most.min(SORTED_ENTRIES_MAX) {
                total.is_exact = false;
                continue;
            }
            exponent /= 2.0;
            total.rows *= (set.rows / table_rows).powf(exponent);
            total.add(set, set.entries.min(most), weight);
        }
        total
    }

    fn add(&mut self, set: &SearchSize, entries: f64, weight: f64) {
        self.ranges += set.ranges * weight;
        self.entries += entries * weight;
        self.unsorted += set.unsorted * weight;
        self.is_exact &= set.is_exact;
    }
}

impl Values<'_> {
    /// The size of a probe with standalone expressions; `None` if it would read the whole table.
    pub(in crate::optimize) fn probe(
        &self,
        statistics: Statistics<'_>,
        (table, table_rows): (&SqlTable, f64),
        probe: &Probe,
    ) -> Result<Option<SearchSize>> {
        let mut is_known = true;
        let cover = Cover::of_probe(table, probe, self.context, &mut |expr| {
            let value = self.of(expr);
            is_known &= value.is_some();
            Ok(value.unwrap_or_default())
        })?;
        match &cover.rows {
            _ if !is_known => Ok(Some(SearchSize::guess(table_rows))),
            None => Ok(None),
            Some(search) => {
                let mut size = SearchSize::of(statistics, (table, table_rows), search)?;
                size.is_exact &= cover.is_exact;
                Ok((size.unsorted <= SORTED_ENTRIES_MAX).then_some(size))
            }
        }
    }
}
