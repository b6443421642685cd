//! Adds the work of a scan to the process's counters, once when the scan ends.

use aurora_sql_plan::{Range, Scan};
use aurora_sql_system::client::{Counted, Counters, Event};

use crate::execute::env::Env;

pub(crate) struct Tally<'p> {
    scan: &'p Scan,
    /// Set by the first run.
    counters: Option<&'p Counters>,
    runs: u64,
    pub rows: u64,
}

impl<'p> Tally<'p> {
    pub fn new(scan: &'p Scan) -> Tally<'p> {
        Tally {
            scan,
            counters: None,
            runs: 0,
            rows: 0,
        }
    }

    #[inline]
    pub fn begin_run(&mut self, env: &Env<'_, 'p>) {
        let run = env.run;
        self.counters = run.settings.counters();
        self.runs += 1;
    }
}

impl Drop for Tally<'_> {
    fn drop(&mut self) {
        let Some(counters) = self.counters else {
            return;
        };
        let (table, access) = (self.scan.table.table(), &self.scan.access);
        let is_whole = |range: &Range| range.points.is_empty() && range.bounds.is_empty();
        for search in &access.searches {
            let of = match &search.index {
                None if !access.ordered && search.ranges.iter().any(is_whole) => {
                    Counted::table(table)
                }
                index => Counted::index(table, index.as_ref().map(|index| index.name())),
            };
            // The first of several searches gets the rows of all.
            let rows = std::mem::take(&mut self.rows);
            counters.add(of, &[(Event::Scan, self.runs), (Event::Read, rows)]);
        }
    }
}
