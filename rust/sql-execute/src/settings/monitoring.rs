//! The way from a statement's settings to its connection and to the process's counters.

use std::sync::Arc;

use aurora_engine::Table;

use super::Settings;
use crate::client::{Activity, Counted, Counters, Event};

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

    pub fn count(&self, table: &Table, event: Event, count: u64) {
        if let Some(counters) = self.counters() {
            counters.add(Counted::table(table), &[(event, count)]);
        }
    }

    pub fn count_transaction(&self, is_committed: bool) {
        if let Some(counters) = self.counters() {
            let event = if is_committed {
                Event::Commit
            } else {
                Event::Rollback
            };
            counters.add(Counted::database(&self.path.database), &[(event, 1)]);
        }
    }
}
