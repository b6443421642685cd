//! The way from a statement's settings to its connection and to the process's counters.

use std::sync::Arc;

use aurora_engine::Table;

use super::Settings;
use crate::client::{Activity, Counted, Counters, Event, StatementStats, Task};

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

    #[inline]
    pub fn count(&self, table: &Table, event: Event, count: u64) {
        if let Some(counters) = self.counters() {
            counters.add(Counted::table(table), &[(event, count)]);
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
        self.count_in_database(if is_committed {
            Event::Commit
        } else {
            Event::Rollback
        });
    }

    pub fn count_in_database(&self, event: Event) {
        if let Some(counters) = self.counters() {
            counters.add(Counted::database(&self.path.database), &[(event, 1)]);
        }
    }
}
