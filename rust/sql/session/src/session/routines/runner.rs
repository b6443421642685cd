//! Runs the functions and triggers that a statement calls.

use std::any::Any;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_datum::{Datum, Result, Volatility, interrupt};
use aurora_engine::{Attempt, Txn};
use aurora_session::{Engine, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_execute::{
    Invocation, Returned, RoutineRunner, Timed, Unread, install_default_runner,
};
use aurora_sql_system::settings::{IDENTITY, Settings};
use parking_lot::Mutex;

use super::backend::{Caller, Entry};
use super::detached;
use super::inner::in_postgres_dialect;
use crate::session::connection::Session;
use crate::session::database::SqlDatabase;

/// Its database has the settings that hold the runner, so the reference is weak.
struct Runner(Weak<SqlDatabase>);

/// The databases of this process, which also run the routines of writes that do not come from SQL.
static DATABASES: Mutex<Vec<Weak<SqlDatabase>>> = Mutex::new(Vec::new());

/// A fork may inherit the mutex locked, and must then do without the list.
const LOCK_WAIT: Duration = Duration::from_millis(10);

pub(in crate::session) fn register(database: &Arc<SqlDatabase>) {
    if let Some(mut all) = DATABASES.try_lock_for(LOCK_WAIT) {
        all.retain(|known| known.strong_count() > 0);
        all.push(Arc::downgrade(database));
    }
}

fn database_of(txn: &Transaction) -> Arc<SqlDatabase> {
    let all = DATABASES.try_lock_for(LOCK_WAIT).map(|all| all.clone());
    let mut all = all.iter().flatten().filter_map(Weak::upgrade);
    all.find(|known| known.db.is(txn.database()))
        .unwrap_or_else(|| SqlDatabase::new(txn.database().clone()))
}

/// The value of `Settings::runner`.
pub(in crate::session) fn runner_of(database: &Weak<SqlDatabase>) -> Arc<dyn Any + Send + Sync> {
    Arc::new(Box::new(Runner(database.clone())) as Box<dyn RoutineRunner>)
}

/// Lets the engine compute SQL calls and routines, and keep the roles across a backtrack. Call it before the process
/// opens a cluster, through any interface.
pub fn install_sql_calls() {
    static DEFAULT: Runner = Runner(Weak::new());
    aurora_sql_execute::stored::install_sql_calls();
    install_default_runner(&DEFAULT);
    aurora_runtime::install_keeper(&crate::session::backtrack::RoleKeeper);
}

impl RoutineRunner for Runner {
    fn upgrade_catalog(&self, txn: &Transaction, host: &dyn Host) -> Vec<String> {
        let database = self.0.upgrade().unwrap_or_else(|| database_of(txn));
        database.upgrade_catalog(host)
    }

    fn assign(
        &self,
        settings: &mut Settings,
        (name, value): (&str, Option<&str>),
        txn: &Transaction,
        host: &dyn Host,
    ) -> Result<()> {
        if !IDENTITY.contains(&name) {
            return settings.set(name, value);
        }
        let database = self.0.upgrade().unwrap_or_else(|| database_of(txn));
        database.assume(settings, (name, value), Some(txn), host)
    }

    fn run(&self, invocation: Invocation<'_>, arguments: Vec<Datum>) -> Result<Returned> {
        match invocation.txn {
            Some(txn) => self.run_in(txn, invocation, Entry::Call(arguments)),
            None => detached::run(invocation, arguments),
        }
    }

    fn resume(&self, invocation: Invocation<'_>, unread: Unread) -> Result<Returned> {
        match invocation.txn.zip(unread.downcast().ok()) {
            Some((txn, cursor)) => self.run_in(txn, invocation, Entry::Resume(cursor)),
            None => Err(invocation.misplaced()),
        }
    }
}

impl Runner {
    fn run_in(
        &self,
        txn: &Arc<Transaction>,
        invocation: Invocation<'_>,
        entry: Entry,
    ) -> Result<Returned> {
        let database = self.0.upgrade().unwrap_or_else(|| database_of(txn));
        let (times, host) = (
            (
                invocation.context.transaction_us,
                invocation.context.statement_us,
            ),
            invocation.host,
        );
        let is_mysql = invocation.call.routine().mysql.is_some();
        let converted = (invocation.settings.is_mysql() && !is_mysql)
            .then(|| in_postgres_dialect(invocation.settings));
        let run = || {
            database.in_inner_session(
                txn,
                converted.as_ref().unwrap_or(invocation.settings),
                times,
                |session| match entry {
                    Entry::Call(arguments) if is_mysql => {
                        session.run_stored_function(invocation, arguments)
                    }
                    entry => session.run_function(invocation, entry),
                },
            )
        };
        interrupt::watching_only(&|| Timed::starting(host, None).check(), || match invocation
            .call
            .routine()
            .volatility
        {
            Volatility::Volatile => suspending_statement(txn, host, run),
            _ => run(),
        })
    }
}

/// Does work that may write, in the middle of a statement.
fn suspending_statement(
    txn: &Transaction,
    host: &dyn Host,
    work: impl FnOnce() -> Result<Returned>,
) -> Result<Returned> {
    let mut outer = txn
        .later_step(Via(host), |_, txn| Attempt::Ok(txn.suspend_statement()))
        .or_sql()?;
    let result = work();
    let resume = |_: &Engine, txn: &mut Txn| {
        txn.resume_statement(&mut outer);
        Attempt::Ok(())
    };
    let resumed = txn.later_step(Via(host), resume).or_sql();
    result.and_then(|returned| resumed.map(|()| returned))
}

impl Session {
    /// Runs a routine in this inner session, as its owner and with its own settings if it asks for those.
    fn run_function(
        &mut self,
        Invocation {
            call,
            trigger,
            host,
            ..
        }: Invocation<'_>,
        entry: Entry,
    ) -> Result<Returned> {
        let routine = call.routine();
        // It sees the settings that earlier calls of the same statement have changed.
        self.apply_assignments(host)?;
        if routine.is_security_definer {
            let mut identity = self.settings.identity.clone();
            identity.definer = Some(self.owner_of(&call.object, host)?);
            Arc::make_mut(&mut self.settings).set_identity(identity);
        }
        let ends_with_call = |name: &str, is_local: bool| {
            is_local
                && routine
                    .settings
                    .iter()
                    .any(|(own, _)| own.eq_ignore_ascii_case(name))
        };
        let earlier = self.inner.iter().flat_map(|inner| &inner.assignments);
        let hidden = Vec::from_iter(
            earlier
                .filter(|of| ends_with_call(&of.name, of.is_local))
                .cloned(),
        );
        for (name, value) in &routine.settings {
            self.assign(host, &name.to_ascii_lowercase(), Some(value.clone()), true)?;
        }
        let returned = self.interpret(
            call,
            entry,
            Caller {
                host,
                client: None,
                trigger,
                may_commit: false,
            },
        );
        if let Some(inner) = &mut self.inner {
            inner
                .assignments
                .retain(|of| !ends_with_call(&of.name, of.is_local));
            inner.assignments.extend(hidden);
        }
        returned
    }
}
