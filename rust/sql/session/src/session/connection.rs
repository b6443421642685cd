//! A session: the transaction block and the settings of one connection.
//!
//! ```text
//! Idle ── BEGIN ──> Open ── an error ──> Failed ── ROLLBACK TO ──> Open
//!                    └────────────────────┴── COMMIT or ROLLBACK ──> Idle
//! ```

use std::sync::Arc;

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_engine::Savepoint;
use aurora_page::Lsn;
use aurora_runtime::Connection;
use aurora_session::{Engine, Host, Transaction, Via};
use aurora_sql_catalog::SearchPath;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_execute::{Timed, target_of};
use aurora_sql_syntax::Control;
use aurora_sql_syntax::mysql::in_default_syntax;
use aurora_sql_system::client::{SessionState, is_standby};
use aurora_sql_system::settings::Settings;

use super::committing::Committing;
use super::database::SqlDatabase;
use super::mysql::MySqlParts;
use super::notifications::Listener;
use super::outcome::Outcome;
use super::planning::{Command, Data};
use super::portals::Portals;
use super::request::{Reading, Request};
use super::retry::retrying_statement;
use super::routines::{Inner, Shared, check_embedded};
use super::statements::Statements;
use super::temporary::Temporary;

/// Whether a session is in a transaction block.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TransactionStatus {
    /// It is not.
    Idle,
    /// It is.
    Open,
    /// A statement of the block has failed, so only a rollback is accepted.
    Failed,
}

pub(super) struct Block {
    /// It begins with the first query or data change, which takes the snapshot.
    pub txn: Option<Arc<Transaction>>,
    pub began_us: i64,
    pub is_failed: bool,
    /// Whether it only holds the statements of one request together, and has had no `BEGIN`.
    pub is_implicit: bool,
    /// Whether only `LOCK TABLE` has used its transaction, so that the next statement takes the snapshot.
    pub has_only_locked: bool,
    pub first_portal: u64,
    pub marks: Vec<Mark>,
    pub after_rollback: Arc<Settings>,
    /// The current settings without those of `SET LOCAL`.
    pub after_commit: Arc<Settings>,
}

/// A savepoint, with the settings that a rollback to it restores.
pub(super) struct Mark {
    pub name: String,
    /// `None` until the transaction begins.
    pub savepoint: Option<Savepoint>,
    pub outbox_position: usize,
    pub first_portal: u64,
    pub settings: Arc<Settings>,
    pub after_commit: Arc<Settings>,
}

/// The state of one connection. Dropping it rolls its transaction back.
pub struct Session {
    /// If false, any statement begins a transaction block.
    pub autocommit: bool,
    pub(super) database: Arc<SqlDatabase>,
    pub(super) settings: Arc<Settings>,
    /// The settings that the client was last told of.
    pub(super) reported: Option<Arc<Settings>>,
    pub(super) state: Arc<SessionState>,
    /// Counts a client on the network among the connections of its instance.
    pub(super) counted: Option<Connection>,
    pub(super) statements: Statements,
    pub(super) portals: Portals,
    pub(super) block: Option<Block>,
    pub(super) committing: Committing,
    /// The state that `aurora_read_at` named when it was last used, with the setting's text.
    pub(super) past: Option<(String, Arc<SqlDatabase>)>,
    pub(super) mysql: MySqlParts,
    pub(super) temporary: Option<Temporary>,
    pub(super) listener: Option<Listener>,
    /// Set if it runs a function for a statement of another session.
    pub(super) inner: Option<Inner>,
    /// While it runs a routine: when the client's statement began.
    pub(super) statement_us: Option<i64>,
    /// Whether the cluster was read-only, and at which LSN.
    follows: (Lsn, bool),
}

impl Session {
    /// A session with the default settings.
    pub fn new(database: Arc<SqlDatabase>) -> Session {
        let state = Arc::new(SessionState::new(&database.claims));
        state.routines.get_or_init(|| Arc::new(Shared::default()));
        let settings = Settings {
            session: Some(state),
            ..Settings::clone(&database.defaults)
        };
        Session::with_settings(database, Arc::new(settings))
    }

    pub(super) fn with_settings(database: Arc<SqlDatabase>, settings: Arc<Settings>) -> Session {
        Session {
            autocommit: true,
            state: settings.session.clone().unwrap_or_default(),
            settings,
            reported: None,
            counted: None,
            statements: Statements::default(),
            portals: Portals::default(),
            database,
            block: None,
            committing: Committing::default(),
            past: None,
            mysql: MySqlParts::default(),
            temporary: None,
            listener: None,
            inner: None,
            statement_us: None,
            follows: (Lsn::NONE, false),
        }
    }

    /// The same in a database other than the default one.
    pub fn connect(database: Arc<SqlDatabase>, name: &str, host: &dyn Host) -> Result<Session> {
        let path = SearchPath {
            database: name.to_owned(),
            ..SearchPath::default()
        };
        database.check_database(host, &path)?;
        let mut session = Session::new(database);
        Arc::make_mut(&mut session.settings).path = Arc::new(path);
        Ok(session)
    }

    /// Finds the state that `aurora_read_at` names.
    fn find_past(&mut self, host: &dyn Host) -> Result<()> {
        let text = &self.settings.read_at;
        if self.past.as_ref().is_none_or(|(known, _)| known != text) {
            let target = target_of(
                text,
                &self.database.context(&self.settings, None)?,
                &self.database.db,
                Timed::starting(host, None),
            )?;
            let past = Arc::new(self.database.at(host, target, &self.settings.identity)?);
            if let Some(shared) = Shared::of(&self.state) {
                *shared.past.lock() = Arc::downgrade(&past);
            }
            self.past = Some((text.clone(), past));
        }
        Ok(())
    }

    /// The state that statements read.
    #[inline]
    pub(super) fn source(&self) -> &Arc<SqlDatabase> {
        match &self.past {
            Some((text, past)) if *text == self.settings.read_at => past,
            _ => &self.database,
        }
    }

    /// Whether it is in a transaction block.
    pub fn status(&self) -> TransactionStatus {
        match &self.block {
            None => TransactionStatus::Idle,
            Some(block) if block.is_failed => TransactionStatus::Failed,
            Some(_) => TransactionStatus::Open,
        }
    }

    #[inline]
    pub(super) fn is_in_block(&self) -> bool {
        self.block.is_some()
    }

    /// The transaction of the block, if that has begun one.
    pub(super) fn begun(&self) -> Option<&Transaction> {
        self.block.as_ref()?.txn.as_deref()
    }

    pub(super) fn began_us(&self) -> Option<i64> {
        self.block.as_ref().map(|block| block.began_us)
    }

    pub(super) fn context(&self) -> Result<Context> {
        let statement_us = self
            .statement_us
            .map_or_else(|| self.database.now_us(), Ok)?;
        Ok(SqlDatabase::context_at(
            &self.settings,
            self.began_us(),
            statement_us,
        ))
    }

    /// Runs a statement. An error fails the transaction block, if there is one.
    pub fn run(&mut self, request: Request<'_>) -> Result<Outcome> {
        let text = match self.settings.is_mysql() {
            true => in_default_syntax(request.text, self.sql_mode()),
            false => request.text.into(),
        };
        let outcome = self.within_transaction_timeout(request.host, |session, host| {
            session.measured([&*text; 2], |session| {
                session.run_uncounted(Request { host, ..request })
            })
        });
        // A server records the refusals of its clients.
        if let (Err(error), None) = (&outcome, self.settings.activity()) {
            self.settings
                .audit_refusal(&self.database.db, error, request.text);
        }
        outcome
    }

    pub(super) fn run_uncounted(&mut self, request: Request<'_>) -> Result<Outcome> {
        if self.settings.is_mysql() {
            return self.run_mysql(request);
        }
        let outcome = self.dispatch(request);
        match self.is_committing() {
            true => outcome,
            false => self.end_statement(outcome, request.host),
        }
    }

    /// Ends a statement of PostgreSQL's dialect.
    #[inline]
    pub(super) fn end_statement<T>(&mut self, outcome: Result<T>, host: &dyn Host) -> Result<T> {
        let outcome = outcome
            .and_then(|outcome| self.apply_assignments(host).map(|()| outcome))
            .map_err(|error| self.report(error, host));
        if outcome.is_err() {
            self.fail();
        } else if self.block.is_none() {
            self.state.end_transaction();
        }
        outcome
    }

    /// Fails the transaction block, if there is one, as an error does.
    pub fn fail(&mut self) {
        self.state.assignments.lock().clear();
        let Some(block) = self.block.as_mut().filter(|block| !block.is_implicit) else {
            return self.rollback();
        };
        block.is_failed = true;
        if block.marks.is_empty() {
            // Nothing can be saved, so others need not wait for the locks.
            block.txn = None;
            self.portals.close_from(block.first_portal);
        } else if let (Some(txn), Some(mark)) = (&block.txn, block.marks.last())
            && let Some(savepoint) = mark.savepoint
        {
            // Nor can the work since the last savepoint. If this fails, the client's ROLLBACK TO reports it.
            self.portals.close_from(mark.first_portal);
            let _ = txn.rollback_to(aurora_session::Thread, savepoint);
        }
    }

    /// Makes the following statements one transaction, unless they are in a block already.
    pub fn begin_implicit(&mut self) -> Result<()> {
        self.begin_as(true)
    }

    /// Commits what [`Session::begin_implicit`] has begun, unless a `BEGIN` has made it an ordinary block.
    pub fn end_implicit(&mut self, host: &dyn Host) -> Result<()> {
        match self.block.as_ref().is_none_or(|block| block.is_implicit) {
            true => self.commit(host).map(drop),
            false => Ok(()),
        }
    }

    /// Ends the transaction block, if any. Returns false if the block had failed and was rolled back instead.
    pub fn commit(&mut self, host: &dyn Host) -> Result<bool> {
        let committed = match &self.block {
            Some(block) if !block.is_failed => {
                let txn = block.txn.clone();
                self.prepare_commit(host)
                    .and_then(|()| self.commit_with_outbox(txn.as_ref(), host))
                    .map(|()| true)
            }
            block => Ok(block.is_none()),
        };
        self.end_commit(committed, host)
    }

    pub(super) fn prepare_commit(&mut self, host: &dyn Host) -> Result<()> {
        self.check_transaction_timeout()?;
        self.hold_cursors(host)?;
        if self.begun().is_some() {
            self.settings.apply_memory_limit();
            self.expose_temporary();
        }
        Ok(())
    }

    /// Ends the block, which is rolled back unless it has committed.
    pub(super) fn end_commit(&mut self, committed: Result<bool>, host: &dyn Host) -> Result<bool> {
        if let Some(block) = self.block.take_if(|_| matches!(committed, Ok(true))) {
            self.restore(block.after_commit);
            self.settings.count_transaction(true);
        }
        let committed = committed.map_err(|error| self.report(error, host));
        self.rollback();
        committed
    }

    /// Discards the transaction block, if any.
    pub fn rollback(&mut self) {
        if let Some(block) = self.block.take() {
            self.portals.close_from(block.first_portal);
            self.restore(block.after_rollback);
            self.settings.count_transaction(false);
        }
        self.state.outbox.lock().take();
        self.portals.end_transaction();
        self.state.end_transaction();
    }

    /// Sets the settings that apply between transactions.
    pub(super) fn restore(&mut self, mut settings: Arc<Settings>) {
        if self.settings.is_mysql() {
            // No rollback takes MySQL's SET back.
            settings = self.settings.clone();
        }
        if settings.modes != settings.default_modes {
            Arc::make_mut(&mut settings).modes = settings.default_modes;
        }
        self.settings = settings;
    }

    pub(super) fn check_not_failed(&self) -> Result<()> {
        if self.status() != TransactionStatus::Failed {
            return Ok(());
        }
        let message =
            "current transaction is aborted, commands ignored until end of transaction block";
        Err(Error::new(SqlState::IN_FAILED_SQL_TRANSACTION, message)
            .with_hint("run ROLLBACK or ROLLBACK TO SAVEPOINT"))
    }

    /// Notices a promotion or a demotion of this instance, or of the whole cluster.
    #[inline]
    pub(super) fn refresh_role(&mut self, host: &dyn Host) -> Result<()> {
        let db = &self.database.db;
        let cluster = db.cluster().or_sql()?;
        let is_standby = is_standby(cluster) || {
            let engine = cluster.engine();
            let at = engine.published();
            // The statement itself reports a failure to read, and a rollback must work in spite of one.
            if self.follows.0 != at
                && let Ok(follows) = (engine.is_read_only_cluster())
                    .or_else(|_| db.step(Via(host), Engine::is_read_only_cluster))
            {
                self.follows = (at, follows);
            }
            self.follows.1
        };
        if self.settings.is_standby != is_standby {
            Arc::make_mut(&mut self.settings).is_standby = is_standby;
        }
        Ok(())
    }

    /// Fails once if a failover has taken the session's advisory locks away.
    #[inline]
    pub(super) fn confirm_advisory_locks(&self, host: &dyn Host) -> Result<()> {
        let mut locks = self.state.advisory_locks.lock();
        match locks.confirm(Via(host)) {
            Err(error) if error.state() != SqlState::QUERY_CANCELED => {
                locks.clear();
                let message = format!(
                    "the session has lost its advisory locks ({error}); connect and take them again"
                );
                Err(Error::new(SqlState::CONNECTION_FAILURE, message))
            }
            confirmed => confirmed,
        }
    }

    /// Finds out what a text asks for, and refuses it if the session's state forbids it.
    pub(super) fn admit(&mut self, request: Request<'_>) -> Result<Command> {
        let is_in_routine = self.statement_us.is_some();
        if !is_in_routine {
            self.refresh_role(request.host)?;
        }
        self.expose_temporary();
        let command = self.source().command(request, &self.settings.path)?;
        let (begins, is_exit) = match &command {
            Command::Empty
            | Command::Control(
                Control::Commit { .. } | Control::Rollback { .. } | Control::RollbackTo(_),
            ) => (false, true),
            _ => (!self.autocommit && !self.settings.is_mysql(), false),
        };
        if is_in_routine {
            check_embedded(&command, request, self.inner.is_some())?;
        } else if !is_exit {
            self.check_not_failed()?;
            self.confirm_advisory_locks(request.host)?;
            self.confirm_temporary()?;
        }
        if begins {
            self.begin()?;
        }
        if let Command::SchemaChange(change) = &command {
            self.provide_temporary(change, request.host)?;
        }
        if !self.settings.read_at.is_empty()
            && matches!(
                command,
                Command::Data(_) | Command::SchemaChange(_) | Command::Control(Control::Do { .. })
            )
        {
            self.find_past(request.host)?;
        }
        Ok(command)
    }

    /// The waiter for all of a statement. Its planning needs one too, because that computes constant expressions.
    #[inline]
    pub(super) fn timed<'a>(&self, request: Request<'a>) -> Timed<'a> {
        let is_query = |_: &_| request.starts_with("select") || request.starts_with("with");
        let limit = (self.settings.mysql.query_timeout).filter(is_query);
        Timed::starting(request.host, limit.or(self.settings.statement_timeout))
    }

    pub(super) fn dispatch(&mut self, request: Request<'_>) -> Result<Outcome> {
        self.timed(request).watch(|| self.run_command(request))
    }

    pub(super) fn run_command(&mut self, request: Request<'_>) -> Result<Outcome> {
        let may_defer = self.committing.take_permission();
        let text = &self
            .database
            .with_short_names(request, self.begun(), &self.settings)?;
        let request = Request { text, ..request };
        match self.admit(request)? {
            Command::Empty => Ok(Outcome::command("")),
            Command::Control(Control::Commit { chain: false })
                if may_defer && self.submit_commit(request.host)? =>
            {
                Ok(Outcome::command("COMMIT"))
            }
            Command::Control(control) => self.control(request, control),
            Command::SchemaChange(tree) if self.block.is_none() => {
                self.source()
                    .autocommit_schema(request, &tree, &self.settings)
            }
            Command::Data(data) if data.is_call() => self.call(request, data),
            Command::Data(data) if self.block.is_none() => self.run_alone(request, data, may_defer),
            command => self.run_in_transaction(request, command),
        }
    }

    /// Runs a query or a data change outside a block.
    fn run_alone(&mut self, request: Request<'_>, data: Data, may_defer: bool) -> Result<Outcome> {
        let prepared = self.source().plan_alone(request, data, &self.settings)?;
        if !prepared.statement.calls_volatile_routine() {
            return self.run_and_commit(request, prepared, self.settings.clone(), may_defer);
        }
        // Only a block can end the cursors, settings and temporary tables of its routines.
        let request = Request {
            reading: Reading::Whenever,
            ..request
        };
        retrying_statement(request.host, &self.settings.clone(), || {
            let command = Command::Data(Data::Planned(prepared.clone()));
            self.in_own_block(request.host, |session| {
                session.run_in_transaction(request, command)
            })
        })
    }

    /// Does work in an implicit block, and ends that.
    pub(super) fn in_own_block(
        &mut self,
        host: &dyn Host,
        work: impl FnOnce(&mut Session) -> Result<Outcome>,
    ) -> Result<Outcome> {
        self.begin_implicit()?;
        let outcome = work(self).and_then(|outcome| self.apply_assignments(host).map(|()| outcome));
        let outcome = outcome.inspect_err(|_| self.fail())?;
        self.commit(host).map(|_| outcome)
    }

    /// Runs a query, a data change or a schema change in the open block.
    pub(super) fn run_in_transaction(
        &mut self,
        request: Request<'_>,
        command: Command,
    ) -> Result<Outcome> {
        let _in_use = match command {
            Command::SchemaChange(_) => self.protect_cursors(request.host)?,
            _ => Vec::new(),
        };
        let only_locks = matches!(&command, Command::SchemaChange(change) if change.is_lock())
            && (self.block.as_ref()).is_some_and(|of| of.txn.is_none() || of.has_only_locked);
        let (txn, context) = (self.transaction(request.host)?.0, self.context()?);
        if let Some(block) = &mut self.block {
            block.has_only_locked = only_locks;
        }
        // A failed statement needs no savepoint of its own: the only way on is a rollback to an earlier one.
        self.lending(|session| {
            session
                .source()
                .run_in_block(request, command, &txn, &session.settings, context)
        })
    }

    pub(super) fn begin(&mut self) -> Result<()> {
        self.begin_as(false)
    }

    fn begin_as(&mut self, is_implicit: bool) -> Result<()> {
        if let Some(block) = &mut self.block {
            block.is_implicit &= is_implicit;
        } else {
            self.block = Some(self.new_block(self.database.now_us()?, is_implicit));
            self.start_transaction_timer();
        }
        Ok(())
    }

    pub(super) fn new_block(&self, began_us: i64, is_implicit: bool) -> Block {
        Block {
            txn: None,
            began_us,
            is_failed: false,
            is_implicit,
            has_only_locked: false,
            first_portal: self.portals.next,
            marks: Vec::new(),
            after_rollback: self.settings.clone(),
            after_commit: self.settings.clone(),
        }
    }

    /// The transaction of the open block, which begins with its first use, and the time of the block.
    pub(super) fn transaction(&mut self, host: &dyn Host) -> Result<(Arc<Transaction>, i64)> {
        let source = self.source().clone();
        let Some(block) = &mut self.block else {
            unreachable!("the caller has found a block");
        };
        let txn = match &block.txn {
            Some(txn) => txn,
            None => {
                // It may write again once a savepoint has ended.
                let outermost = block
                    .marks
                    .first()
                    .map_or(&self.settings, |mark| &mark.settings);
                let only_reads =
                    outermost.modes.read_only && self.settings.path.temporary.is_none();
                let txn = match source.begin(host, &self.settings, only_reads) {
                    // A replica refuses only the writes. Drivers begin a block for any statement.
                    Err(error) if error.state() == SqlState::READ_ONLY_SQL_TRANSACTION => {
                        source.begin(host, &self.settings, true)?
                    }
                    begun => begun?,
                };
                for mark in &mut block.marks {
                    mark.savepoint = Some(
                        txn.sql_savepoint(Via(host), !self.settings.is_mysql())
                            .or_sql()?,
                    );
                }
                block.txn.insert(txn)
            }
        };
        if std::mem::take(&mut block.has_only_locked) {
            txn.renew_snapshot(Via(host)).or_sql()?;
        }
        Ok((txn.clone(), block.began_us))
    }
}
