//! What a session learns of its server.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql::{Host, ServerView};

use crate::binlog::Binlog;
use crate::shared::{Place, Shared};

pub(super) struct View {
    server: Arc<Shared>,
    binlog: Arc<Binlog>,
}

impl View {
    pub fn of(place: &Place) -> View {
        View {
            server: place.server.clone(),
            binlog: place.backend.binlog.clone(),
        }
    }
}

impl ServerView for View {
    fn status(&self) -> Vec<(&'static str, u64)> {
        self.server.status()
    }

    fn log_variable(&self, name: &str, host: &dyn Host) -> Result<String> {
        self.binlog.variable(name, host)
    }
}

/// The answer to `COM_STATISTICS`, which `mysqladmin status` prints.
pub(super) fn statistics(server: &Shared) -> String {
    let all = server.status();
    let of = |name: &str| all.iter().find(|of| of.0 == name).map_or(0, |of| of.1);
    let (uptime, questions) = (of("Uptime"), of("Questions"));
    format!(
        "Uptime: {uptime}  Threads: {}  Questions: {questions}  Slow queries: {}  Opens: 0  Flush tables: 0  Open tables: 0  \
         Queries per second avg: {:.3}",
        server.logged_in(),
        of("Slow_queries"),
        questions as f64 / uptime.max(1) as f64
    )
}
