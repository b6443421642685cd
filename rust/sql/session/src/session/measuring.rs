//! Measures the statements of clients for `pg_stat_statements` and `pg_stat_database`. Those of routines count towards their
//! caller's.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::Result;
use aurora_sql_execute::{Cost, Meter};
use aurora_sql_system::client::{Entry, FinishedStatement, Sample};
use aurora_sql_system::settings::Settings;

use super::connection::Session;
use super::database::SqlDatabase;
use super::outcome::Outcome;
use super::request::Request;

/// When a plan was finished, and how long that took.
#[derive(Clone, Copy)]
pub(super) struct Planning {
    pub ended: Instant,
    pub time: Duration,
}

/// A call whose rows are still being read, or whose commit is not durable yet. It is counted when it is dropped.
pub(super) struct RunningCall {
    entry: Option<Arc<Entry>>,
    sample: Sample,
}

impl RunningCall {
    /// Adds the cost of some work, and notes the totals after it.
    pub fn add(&mut self, cost: Cost, rows: u64, spilled_bytes: u64) {
        let sample = &mut self.sample;
        sample.time += cost.time;
        sample.pages_hit += cost.pages_hit;
        sample.pages_read += cost.pages_read;
        (sample.rows, sample.spilled_bytes) = (rows, spilled_bytes);
    }

    /// As in PostgreSQL, a statement that fails is not counted.
    pub fn discard(&mut self) {
        self.entry = None;
    }
}

impl Drop for RunningCall {
    #[inline]
    fn drop(&mut self) {
        if let Some(entry) = &self.entry {
            entry.add(&self.sample);
        }
    }
}

/// The start of a statement. It is timed only if `pg_stat_statements` counts it.
pub(super) struct Measurement {
    meter: Meter,
    /// The role at the start, which `SET ROLE` changes.
    user: u32,
}

impl Measurement {
    #[inline]
    pub fn start(settings: &Settings) -> Measurement {
        let stats = settings.statement_stats();
        Measurement {
            meter: Meter::start(stats.is_some_and(|all| all.is_counting())),
            user: settings.identity.current().oid,
        }
    }

    fn stop(meter: Meter, settings: &Settings) -> Cost {
        let cost = meter.stop();
        settings.count_pages(cost.pages_hit, cost.pages_read);
        cost
    }

    /// Counts only the pages of a statement that has failed.
    fn fail(self, settings: &Settings) {
        Measurement::stop(self.meter, settings);
    }

    /// Counts the statement now, or after its last row and its commit. `shape` is the text that has a plan.
    pub fn finish(
        self,
        settings: &Settings,
        [text, shape]: [&str; 2],
        outcome: &mut Outcome,
        is_committing: bool,
    ) {
        let began = self.meter.began();
        let mut cost = Measurement::stop(self.meter, settings);
        let planning = outcome.planning.take();
        if let Some(planning) = planning.filter(|of| began.is_some_and(|began| of.ended >= began)) {
            cost.time = cost.time.saturating_sub(planning.time);
        }
        let executed = outcome.executed.take();
        let [text, shape] = executed
            .as_ref()
            .map_or([text, shape], |of| [of.text.as_str(); 2]);
        let statement = FinishedStatement {
            user: self.user,
            database: &settings.path.database,
            dialect: settings.path.dialect,
            text,
            shape,
        };
        let stats = settings.statement_stats().filter(|_| began.is_some());
        let mut call = RunningCall {
            entry: stats.and_then(|all| all.entry(statement)),
            sample: Sample {
                planning: planning.map(|of| of.time),
                began,
                has_result: outcome.columns().is_some(),
                ..Sample::default()
            },
        };
        call.add(cost, outcome.counted_rows(), outcome.spilled_bytes);
        if is_committing || !outcome.is_complete() {
            outcome.call = Some(Box::new(call));
        }
    }
}

impl Session {
    /// Runs a client's statement, and counts it.
    #[inline]
    pub(super) fn measured(
        &mut self,
        texts: [&str; 2],
        run: impl FnOnce(&mut Session) -> Result<Outcome>,
    ) -> Result<Outcome> {
        let measurement = Measurement::start(&self.settings);
        let mut outcome = run(self);
        match &mut outcome {
            Ok(outcome) => measurement.finish(&self.settings, texts, outcome, self.is_committing()),
            Err(_) => measurement.fail(&self.settings),
        }
        outcome
    }
}

impl SqlDatabase {
    /// Runs a statement that has no session, and counts it or records its refusal.
    #[inline]
    pub(super) fn measured(
        &self,
        settings: &Settings,
        request: Request<'_>,
        run: impl FnOnce() -> Result<Outcome>,
    ) -> Result<Outcome> {
        let measurement = Measurement::start(settings);
        let mut outcome = run();
        match &mut outcome {
            Ok(outcome) => measurement.finish(settings, [request.text; 2], outcome, false),
            Err(error) => {
                measurement.fail(settings);
                settings.audit_refusal(&self.db, error, request.text);
            }
        }
        outcome
    }

    /// Stops counting statements for `pg_stat_statements`, and forgets the counts.
    pub fn turn_statement_stats_off(&self) {
        if let Some(all) = self.defaults.statement_stats() {
            all.turn_off();
        }
    }
}
