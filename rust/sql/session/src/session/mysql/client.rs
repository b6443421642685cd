//! What a server does with a session of MySQL besides running statements, and `USE` and `KILL`.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlMode, SqlState};
use aurora_session::Host;
use aurora_sql_catalog::mysql::Charset;
use aurora_sql_catalog::{Identity, SearchPath};
use aurora_sql_syntax::mysql::ddl::RoleChoice;
use aurora_sql_system::client::{Activity, Registration, ServerView, Signal};

use super::BinaryLog;
use crate::session::{Session, SqlDatabase};

impl Session {
    /// A session with MySQL's dialect and defaults. An empty name selects no database.
    pub fn mysql(database: Arc<SqlDatabase>, name: &str, host: &dyn Host) -> Result<Session> {
        Session::mysql_as(database, Identity::default(), name, host)
    }

    /// The same for a client on the network. The caller has checked the password.
    pub fn login_mysql(
        database: Arc<SqlDatabase>,
        name: &str,
        user: &str,
        host: &dyn Host,
    ) -> Result<Session> {
        let identity = Identity {
            may_change_database: true,
            ..database.remote_identity(user, host)?
        };
        Session::mysql_as(database, identity, name, host)
    }

    fn mysql_as(
        database: Arc<SqlDatabase>,
        identity: Identity,
        name: &str,
        host: &dyn Host,
    ) -> Result<Session> {
        let mut session = Session::new(database);
        let mut settings = session.settings.for_mysql("");
        settings.set_identity(identity);
        session.settings = Arc::new(settings);
        if session.settings.identity.is_remote() {
            session.activate_roles(&RoleChoice::Default, host)?;
            session.take_read_only_default(name, host)?;
        }
        if !name.is_empty() {
            session.use_database(name, host)?;
        }
        Ok(session)
    }

    /// Tells the session about its server, and the values of some system variables.
    pub fn describe_server(
        &mut self,
        server: Arc<dyn ServerView>,
        variables: &[(&str, String)],
    ) -> Result<()> {
        self.state.server.get_or_init(|| server);
        let settings = Arc::make_mut(&mut self.settings);
        (variables.iter()).try_for_each(|(name, value)| settings.set_mysql(name, value.clone()))
    }

    /// Lets it answer the statements about replication.
    pub fn set_binary_log(&mut self, log: Arc<dyn BinaryLog>) {
        self.mysql.binary_log = Some(log);
    }

    /// Lists its connection in `SHOW REPLICAS`, or takes it off that list.
    pub fn register_replica(&self, replica: Option<Registration>) {
        if let Some(activity) = self.state.activity.get() {
            activity.progress.lock().replica = replica.map(Arc::new);
        }
    }

    /// Makes an UPDATE count the rows that it has found, and not only those that it has changed.
    pub fn count_found_rows(&mut self) {
        Arc::make_mut(&mut self.settings).mysql.counts_found_rows = true;
    }

    /// The character set of its statements.
    pub fn client_charset(&self) -> Charset {
        self.settings.mysql.client_charset
    }

    /// The character set of its results. `None` if each column has its own.
    pub fn results_charset(&self) -> Option<Charset> {
        self.settings.mysql.results_charset
    }

    /// Its `sql_mode`.
    pub fn sql_mode(&self) -> SqlMode {
        self.settings.path.sql_mode
    }

    /// The current database. It is empty if none is selected.
    pub fn database_name(&self) -> &str {
        &self.settings.path.database
    }

    /// Selects a database.
    pub fn use_database(&mut self, name: &str, host: &dyn Host) -> Result<()> {
        if name.is_empty() {
            return Err(
                Error::new(SqlState::INVALID_CATALOG_NAME, "No database selected").mysql(1046),
            );
        }
        let path = self.path_in(name);
        self.database
            .check_connect(&self.settings.identity, name, host)?;
        self.database.check_database(host, &path)?;
        self.check_access(name, host)?;
        self.enter(path);
        Ok(())
    }

    /// Leaves the current database if it was dropped.
    pub(super) fn confirm_database(&mut self, host: &dyn Host) {
        let checked = self.database.check_database(host, &self.settings.path);
        if checked.is_err_and(|error| error.state() == SqlState::INVALID_CATALOG_NAME) {
            self.enter(self.path_in(""));
        }
    }

    fn path_in(&self, name: &str) -> SearchPath {
        SearchPath {
            database: name.to_owned(),
            ..SearchPath::clone(&self.settings.path)
        }
    }

    fn enter(&mut self, path: SearchPath) {
        if let Some(activity) = self.state.activity.get() {
            activity.progress.lock().database.clone_from(&path.database);
        }
        let settings = Arc::make_mut(&mut self.settings);
        (settings.path, settings.mysql.file_charset) = (Arc::new(path), None);
    }

    /// Records that the session waits for its client.
    pub fn await_mysql_client(&self) {
        if let Some(activity) = self.state.activity.get() {
            let state = if self.is_in_block() {
                "idle in transaction"
            } else {
                "idle"
            };
            activity.wait(state, self.began_us());
        }
    }

    /// The connections to this instance.
    pub(in crate::session) fn connections(&self) -> Vec<Arc<Activity>> {
        let all = self.settings.activities.as_ref();
        all.map_or_else(Vec::new, |all| all.list())
    }

    /// Signals a connection of the same user. With SUPER it may signal any.
    pub fn kill(&self, id: i64, signal: Signal) -> Result<()> {
        let all = self.connections();
        let Some(target) = all.iter().find(|activity| i64::from(activity.id) == id) else {
            let message =
                format!("Unknown thread id: {id}; only connections to this instance are known");
            return Err(Error::new(SqlState::UNDEFINED_OBJECT, message).mysql(1094));
        };
        let owner = target.progress.lock().user_oid;
        if owner != self.settings.identity.current().oid && !self.has_privilege("SUPER") {
            let message = format!("You are not owner of thread {id}");
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1095));
        }
        let is_own = (self.settings.activity()).is_some_and(|own| own.id == target.id);
        if is_own && matches!(signal, Signal::Cancel) {
            let message = "Query execution was interrupted";
            return Err(Error::new(SqlState::QUERY_CANCELED, message));
        }
        target.send(signal);
        Ok(())
    }

    /// Refuses a user who has none of these privileges on `*.*`.
    pub fn require_privilege(&self, any_of: &[&str]) -> Result<()> {
        if any_of.iter().any(|name| self.has_privilege(name)) {
            return Ok(());
        }
        let message = format!(
            "Access denied; you need {} for this operation",
            any_of.join(" or ")
        );
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1227))
    }

    /// Whether it has asked for an exact copy of the data, as a dump does.
    pub fn wants_exact_copy(&self) -> bool {
        self.settings.mysql.wants_exact_copy
    }

    /// Whether it may be copying columns with their own types, so that a restore would keep the scale of each `numeric`.
    pub fn wants_own_scales(&self) -> bool {
        self.wants_exact_copy() || self.settings.mysql.has_wanted_exact_text
    }
}
