//! The way from a statement's settings to its connection and to the process's counters.

use std::sync::Arc;

use aurora_engine::Table;

use super::Settings;
use crate::client::{Activity, Counted, Counters, Event, StatementStats, Task, Totals};

impl Settings {
    /// The session's connection, if it has a client on the network.
    #[inline]
    pub fn activity(&self) -> Option<&Activity> {
        self.session.as_ref()?.activity.get().map(|of| &**of)
    }

    /// All connections to this instance.
    pub fn connections(&self) -> Vec<Arc<Activity>> {
        self.activities
            .as_ref()
            .map_or_else(Vec::new, |all| all.list())
    }

    #[inline]
    pub fn counters(&self) -> Option<&Counters> {
        Some(&self.activities.as_ref()?.counters)
    }

    #[inline]
    pub fn statement_stats(&self) -> Option<&StatementStats> {
        Some(&self.activities.as_ref()?.statements)
    }

    /// The counts of this instance.
    pub fn totals(&self) -> Totals<'_> {
        Totals::Instance(self.counters())
    }

    /// The counts of the session's transaction.
    pub fn transaction_totals(&self) -> Totals<'_> {
        Totals::Transaction(self.session.as_ref().map(|session| &session.counts))
    }

    #[inline]
    pub fn count(&self, table: &Table, event: Event, count: u64) {
        self.count_all(Counted::table(table), &[(event, count)]);
    }

    /// Counts work on a table or an index.
    #[inline]
    pub fn count_all(&self, of: Counted, events: &[(Event, u64)]) {
        if let Some(counters) = self.counters() {
            counters.add_within(Counted::database(&self.path.database), of, events);
        }
        if let Some(session) = &self.session {
            session.counts.add(of, events);
        }
    }

    /// Counts the pages that a statement has found in the cache, and those that it has had to fetch.
    #[inline]
    pub fn count_pages(&self, hit: u64, read: u64) {
        if let Some(counters) = self.counters().filter(|_| hit + read > 0) {
            let all = [
                Counted::database(&self.path.database),
                Counted::IO,
                Counted::BGWRITER,
            ];
            let events = [(Event::PageHit, hit), (Event::PageRead, read)];
            counters.add_to_each(&all[..if read > 0 { 3 } else { 2 }], &events);
        }
    }

    /// Shows long work in the views of progress.
    pub fn begin_task(&self, command: &'static str, table: Option<&str>) -> Arc<Task> {
        let task = Arc::new(Task {
            command,
            table: table.map(str::to_owned),
            rows: 0.into(),
        });
        if let Some(activity) = self.activity() {
            activity.progress.lock().task = Arc::downgrade(&task);
        }
        task
    }

    pub fn count_transaction(&self, is_committed: bool) {
        if let Some(session) = &self.session {
            session.counts.clear();
        }
        self.count_in_database(if is_committed {
            Event::Commit
        } else {
            Event::Rollback
        });
    }

    pub fn count_in_database(&self, event: Event) {
        self.add_to_database(&[(event, 1)]);
    }

    pub fn add_to_database(&self, events: &[(Event, u64)]) {
        if let Some(counters) = self.counters() {
            counters.add(Counted::database(&self.path.database), events);
        }
    }
}
