//! Adds the work of a scan to the process's counters, once when the scan ends.

use aurora_datum::Result;
use aurora_engine::{Attempt, Txn};
use aurora_session::Engine;
use aurora_sql_plan::{Range, Scan};
use aurora_sql_system::client::{Counted, Event};
use aurora_sql_system::settings::Settings;

use crate::execute::env::Env;
use crate::execute::work::{Cost, Meter};

pub(crate) struct Tally<'p> {
    scan: &'p Scan,
    /// Set by the first run.
    settings: Option<&'p Settings>,
    runs: u64,
    pub rows: u64,
    cost: Cost,
}

impl<'p> Tally<'p> {
    pub fn new(scan: &'p Scan) -> Tally<'p> {
        Tally {
            scan,
            settings: None,
            runs: 0,
            rows: 0,
            cost: Cost::default(),
        }
    }

    #[inline]
    pub fn begin_run(&mut self, env: &Env<'_, 'p>) {
        let run = env.run;
        self.settings = Some(&*run.settings);
        self.runs += 1;
    }

    /// Runs a step that reads rows for the scan, and counts its pages.
    #[inline]
    pub fn read_step<T>(
        &mut self,
        env: &Env<'_, '_>,
        read: impl FnMut(&Engine, &Txn) -> Attempt<T>,
    ) -> Result<T> {
        let meter = Meter::start(false);
        let found = env.read_step(self.scan, read);
        self.cost.add(meter.stop());
        found
    }
}

impl Drop for Tally<'_> {
    fn drop(&mut self) {
        let Some(settings) = self.settings else {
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
            // The first of several searches gets the rows and the pages of all.
            let (rows, cost) = (
                std::mem::take(&mut self.rows),
                std::mem::take(&mut self.cost),
            );
            let events = [
                (Event::Scan, self.runs),
                (Event::Read, rows),
                (Event::PageHit, cost.pages_hit),
                (Event::PageRead, cost.pages_read),
            ];
            settings.count_all(of, &events);
        }
    }
}
