//! What a server does with a session besides running statements: its start, its settings and its state.

use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Encoding, Error, Result, SqlState};
use aurora_runtime::Connection;
use aurora_session::Host;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_system::client::{Activity, Event, Notice};

use super::connection::{Session, TransactionStatus};

/// The settings whose changes a client is told of.
const REPORTED: [&str; 15] = [
    "DateStyle",
    "IntervalStyle",
    "TimeZone",
    "application_name",
    "client_encoding",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "is_superuser",
    "scram_iterations",
    "search_path",
    "server_encoding",
    "server_version",
    "session_authorization",
    "standard_conforming_strings",
];

#[inline]
fn shorter(one: Option<Duration>, other: Option<Duration>) -> Option<Duration> {
    one.into_iter().chain(other).min()
}

impl Session {
    /// Gives the session a client on the network, with the settings that it asks for. `RESET` returns to these.
    pub fn attach(
        &mut self,
        activity: &Arc<Activity>,
        settings: &[(String, String)],
        host: &dyn Host,
    ) -> Result<()> {
        self.state.activity.get_or_init(|| activity.clone());
        self.apply_stored_settings(host)?;
        for (name, value) in settings {
            self.assign(host, &name.to_ascii_lowercase(), Some(value.clone()), false)?;
        }
        self.refresh_role(host)?;
        self.keep_as_initial();
        {
            let mut progress = activity.progress.lock();
            let user = &self.settings.identity.login;
            (progress.user, progress.user_oid) = (user.name.to_string(), user.oid);
            progress.keeps_long_query = self.database.db.audit_log().is_some();
            progress.claimant = Some(self.state.advisory_locks.lock().claimant());
            progress.database.clone_from(&self.settings.path.database);
        }
        let instance = self.database.db.cluster().or_sql()?.instance();
        self.counted = Some(Connection::open(&instance));

        self.settings
            .activities
            .iter()
            .for_each(|all| all.add(activity));
        self.settings.count_in_database(Event::Session);
        self.check_connection_limits(host)
    }

    /// Adds the times of a connection that ends to its database, and the cause unless the client has said goodbye.
    pub fn count_end(&self, cause: Option<&Error>) {
        if let Some(activity) = self.state.activity.get() {
            let mut progress = activity.progress.lock();
            self.settings.add_to_database(&progress.times());
            progress.reset_times();
        }
        if let Some(error) = cause {
            self.settings.count_in_database(match error.state() {
                SqlState::CONNECTION_FAILURE => Event::Abandoned,
                SqlState::ADMIN_SHUTDOWN => Event::Killed,
                _ => Event::Fatal,
            });
        }
    }

    /// Records that the session waits for its client. Returns the settings that the client has not been told of.
    pub fn await_client(&mut self) -> Result<Vec<(&'static str, String)>> {
        let Some(activity) = self.state.activity.get() else {
            return Ok(Vec::new());
        };
        let state = match self.status() {
            TransactionStatus::Idle => "idle",
            TransactionStatus::Open => "idle in transaction",
            TransactionStatus::Failed => "idle in transaction (aborted)",
        };
        activity.wait(state, self.began_us());
        if self
            .reported
            .as_ref()
            .is_some_and(|reported| Arc::ptr_eq(reported, &self.settings))
        {
            return Ok(Vec::new());
        }
        let (reported, mut changed) = (self.reported.replace(self.settings.clone()), Vec::new());
        for name in REPORTED {
            let value = self.settings.show(name)?;
            if reported
                .as_ref()
                .map(|before| before.show(name))
                .transpose()?
                .as_ref()
                != Some(&value)
            {
                changed.push((name, value));
            }
        }
        activity
            .progress
            .lock()
            .application_name
            .clone_from(&self.settings.application_name);
        Ok(changed)
    }

    /// The notices since the last call.
    pub fn take_notices(&self) -> Vec<Notice> {
        self.state.take_notices()
    }

    /// How long the client may stay silent now.
    pub fn idle_timeout(&self) -> Option<Duration> {
        match self.is_in_block() {
            _ if self.settings.is_mysql() => self.settings.mysql.idle_timeout,
            true => shorter(
                self.settings.idle_in_transaction_timeout,
                self.block_time_left(),
            ),
            false => self.settings.idle_session_timeout,
        }
    }

    /// Begins a request of its client, which the memory budget may make wait or fail.
    #[inline]
    pub fn begin_request(&self) -> aurora_memory::Statement {
        let statement = aurora_memory::Statement::begin();
        aurora_memory::note_locks(
            self.block.is_some()
                || self.settings.mysql.locked_tables.is_some()
                || self.state.advisory_locks.lock().is_used(),
        );
        statement
    }

    /// How long a query may take, with the time that its client needs to read the rows.
    #[inline]
    pub fn query_timeout(&self) -> Option<Duration> {
        let own = (self.settings.mysql.query_timeout).or(self.settings.statement_timeout);
        shorter(
            own,
            self.block_time_left().or(self.settings.transaction_timeout),
        )
    }

    /// See [`aurora_session::Transaction::yield_memory`].
    #[inline]
    pub fn yield_memory(&self) -> bool {
        self.begun().is_some_and(|txn| txn.yield_memory())
    }

    /// The encoding of the client's text.
    #[inline]
    pub fn encoding(&self) -> Encoding {
        self.settings.styles.encoding
    }

    /// Gives a setting that describes the server, such as `port`, the value that it shows.
    pub fn show_as(&mut self, name: &str, value: &str) -> Result<()> {
        Arc::make_mut(&mut self.settings).set_other(name, value)
    }
}
