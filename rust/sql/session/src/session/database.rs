//! A database as its sessions share it, in the present or at a point in time, and the transactions that begin on it.

use std::path::Path;
use std::sync::{Arc, Weak};

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_page::Lsn;
use aurora_runtime::{Error as ClusterError, OpenOptions, Target};
use aurora_session::{Database, Host, Options, Submitted, Transaction, Via, admin};
use aurora_sql_binder::Namespace;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::Collation;
use aurora_sql_catalog::routines::HostFunctions;
use aurora_sql_catalog::{EngineCatalog, Identity, SearchPath};
use aurora_sql_execute::Timed;
use aurora_sql_planner::SampleCache;
use aurora_sql_system::client::{Activities, Claims};
use aurora_sql_system::settings::Settings;
use parking_lot::Mutex;

use super::cache::PlanCache;
use super::notifications::SharedRelay;
use super::routines::{KeptInstances, register, runner_of};

/// A database with its plan cache. Threads and sessions share it.
pub struct SqlDatabase {
    pub(super) db: Database,
    /// The plans for the default search path, and for the others that were used last.
    pub(super) plans: PlanCache,
    pub(super) other_plans: Mutex<Vec<(Arc<SearchPath>, Arc<PlanCache>)>>,
    /// Each session with temporary objects has a path of its own. These must not push out the shared ones.
    pub(super) temporary_plans: Mutex<Vec<(Arc<SearchPath>, Arc<PlanCache>)>>,
    /// If it is set, transactions only read: at this LSN, or else the newest state of a clone.
    #[expect(clippy::option_option, reason = "the three cases are described above")]
    pub(super) past: Option<Option<Lsn>>,
    pub(super) samples: SampleCache,
    pub(super) host_functions: Arc<HostFunctions>,
    /// The routines that this process has called without a client.
    pub(super) instances: KeptInstances,
    pub(super) relay: SharedRelay,
    pub(super) claims: Arc<Claims>,
    pub(super) defaults: Arc<Settings>,
    /// The same for a statement in MySQL's dialect that has no session.
    pub(super) mysql_defaults: Arc<Settings>,
}

impl SqlDatabase {
    /// The SQL interface of an open cluster.
    pub fn new(db: Database) -> Arc<SqlDatabase> {
        super::triggers::SUPPORT.install();
        aurora_sql_system::install_renamer(aurora_sql_binder::with_present_names);
        aurora_sql_system::install_printer(aurora_sql_binder::shown);
        let database = Arc::new_cyclic(|own| SqlDatabase::with_runner(db, own));
        register(&database);
        database
    }

    /// `runner` is the database that runs the routines of its statements.
    fn with_runner(db: Database, runner: &Weak<SqlDatabase>) -> SqlDatabase {
        let claims = Arc::<Claims>::default();
        let activities = Arc::new(Activities::new(claims.clone()));
        let host_functions = activities.host_functions.clone();
        let defaults = Arc::new(Settings {
            activities: Some(activities),
            runner: Some(runner_of(runner)),
            ..Settings::default()
        });
        SqlDatabase {
            db,
            plans: PlanCache::new(),
            other_plans: Mutex::default(),
            temporary_plans: Mutex::default(),
            past: None,
            host_functions,
            samples: SampleCache::default(),
            instances: KeptInstances::default(),
            relay: SharedRelay::default(),
            claims,
            mysql_defaults: Arc::new(Settings {
                modes: defaults.modes,
                lock_timeout: defaults.lock_timeout,
                ..defaults.for_mysql(crate::DEFAULT_DATABASE)
            }),
            defaults,
        }
    }

    /// Sets what `SHOW data_directory` gives. Only the first call has an effect.
    pub fn set_data_directory(&self, path: &Path) {
        if let Some(all) = &self.defaults.activities {
            all.data_directory
                .get_or_init(|| path.display().to_string());
        }
    }

    /// Adds the present connections of another handle to those that this one's statements list, cancel and end.
    pub fn list_connections_of(&self, other: &SqlDatabase) {
        if let (Some(own), Some(theirs)) = (&self.defaults.activities, &other.defaults.activities) {
            theirs.list().iter().for_each(|activity| own.add(activity));
        }
    }

    /// The functions of the embedding program that its statements can call.
    pub fn host_functions(&self) -> &HostFunctions {
        &self.host_functions
    }

    /// The cluster that it runs on.
    pub fn cluster(&self) -> &Database {
        &self.db
    }

    /// The database as it was at a point in time.
    pub(super) fn at(
        &self,
        host: &dyn Host,
        target: Target,
        identity: &Identity,
    ) -> Result<SqlDatabase> {
        let (lsn, _) = self
            .db
            .call(
                Via(host),
                admin::Find {
                    target: target.clone(),
                },
            )
            .or_sql()?;
        let (db, at) = match self.db.call(Via(host), admin::CheckReadable { lsn }) {
            // On an abandoned timeline, the id of a table may be that of another in the present, with other privileges.
            Err(aurora_session::Error::Cluster(ClusterError::OutsideWindow { .. }))
                if !self.has_only_superusers(identity, host)? =>
            {
                let message =
                    "permission denied to read outside the backtrack window; it needs a superuser";
                return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
            }
            // Only a clone can read a snapshot that is older than the window, or an abandoned timeline.
            Err(aurora_session::Error::Cluster(ClusterError::OutsideWindow { .. })) => (
                self.db
                    .clone_to(Via(host), OpenOptions::memory(), Some(target))
                    .or_sql()?,
                None,
            ),
            checked => checked.or_sql().map(|()| (self.db.clone(), Some(lsn)))?,
        };
        Ok(SqlDatabase {
            past: Some(at),
            host_functions: self.host_functions.clone(),
            ..SqlDatabase::with_runner(db, &Weak::new())
        })
    }

    /// Refuses a path whose database does not exist.
    pub(super) fn check_database(&self, host: &dyn Host, path: &SearchPath) -> Result<()> {
        let catalog = EngineCatalog::seen_by(&self.db, None, Via(host))?;
        Namespace::new(&catalog, path)?.objects.check_database(path)
    }

    /// The collation that a database gives its new tables.
    pub(super) fn collation_of(&self, host: &dyn Host, path: &SearchPath) -> Result<Collation> {
        let catalog = EngineCatalog::seen_by(&self.db, None, Via(host))?;
        Ok(Namespace::new(&catalog, path)?
            .objects
            .collation_of(&path.database))
    }

    pub(super) fn now_us(&self) -> Result<i64> {
        Ok(self.db.cluster().or_sql()?.now_us())
    }

    pub(super) fn context(
        &self,
        settings: &Settings,
        transaction_us: Option<i64>,
    ) -> Result<Context> {
        Ok(SqlDatabase::context_at(
            settings,
            transaction_us,
            self.now_us()?,
        ))
    }

    pub(super) fn context_at(
        settings: &Settings,
        transaction_us: Option<i64>,
        statement_us: i64,
    ) -> Context {
        let transaction_us = transaction_us.unwrap_or(statement_us);
        Context {
            random: settings.session.as_ref().map(|of| of.random.clone()),
            tid_aliases: settings.session.as_ref().map(|of| of.tid_aliases.clone()),
            zone: settings.zone.clone(),
            search: settings.search.clone(),
            styles: settings.styles,
            transaction_us,
            statement_us,
            warnings: None,
            sql_mode: settings.path.sql_mode,
            is_stored: false,
        }
    }

    pub(super) fn begin(
        &self,
        host: &dyn Host,
        settings: &Settings,
        read_only: bool,
    ) -> Result<Arc<Transaction>> {
        if let Some(at) = self.past {
            return Ok(Arc::new(
                Transaction::view(self.db.clone(), Via(host), None, at)
                    .or_sql()?
                    .0,
            ));
        }
        // Each statement applies `lock_timeout`, which can change within the transaction.
        let options = Options {
            isolation: settings.modes.isolation,
            read_only,
            lock_timeout: None,
        };
        let txn = Arc::new(Transaction::new(self.db.clone(), None, options, None));
        txn.begin(Via(host)).or_sql()?;
        if !read_only {
            aurora_memory::note_locks(true);
        }
        if !read_only && let Some((activity, id)) = settings.activity().zip(txn.id()) {
            activity.begin_locking(id);
        }
        let group = settings.session.as_ref().and_then(|of| of.lock_group.get());
        // READ COMMITTED waits for constraints in any case.
        if group.is_some()
            || !read_only && options.isolation != aurora_engine::Isolation::ReadCommitted
        {
            let prepared = txn.later_step(Via(host), |_, txn| {
                if !read_only {
                    txn.wait_for_constraints();
                }
                if let Some(group) = group {
                    txn.join_lock_group(*group);
                }
                aurora_engine::Attempt::Ok(())
            });
            prepared.or_sql()?;
        }
        if let Some(locks) = settings.mysql.locked_tables.as_ref().filter(|_| !read_only) {
            let borrowed = txn.later_step(Via(host), |_, txn| {
                txn.borrow_tables(locks.iter().map(|lock| lock.table.clone()));
                aurora_engine::Attempt::Ok(())
            });
            borrowed.or_sql()?;
        }
        Ok(txn)
    }
}

pub(super) fn read_only(what: &str) -> Error {
    let message = format!("cannot execute {what} in a read-only transaction");
    Error::new(SqlState::READ_ONLY_SQL_TRANSACTION, message).mysql(1792)
}

pub(super) fn commit(txn: &Transaction, host: &dyn Host, settings: &Settings) -> Result<()> {
    await_commit(txn, submit(txn, host, settings)?, host, settings)
}

/// A commit may wait for MySQL's global read lock.
fn commit_host<'a>(host: &'a dyn Host, settings: &Settings) -> Timed<'a> {
    Timed {
        host,
        deadline: None,
        lock_timeout: settings.table_lock_timeout(),
    }
}

pub(super) fn submit(txn: &Transaction, host: &dyn Host, settings: &Settings) -> Result<Submitted> {
    let host = &commit_host(host, settings);
    txn.submit(Via(host)).or_sql()
}

/// An interrupt that ends the wait is reported as a cancellation only if the commit was rolled back.
pub(super) fn await_commit(
    txn: &Transaction,
    submitted: Submitted,
    host: &dyn Host,
    settings: &Settings,
) -> Result<()> {
    let host = &commit_host(host, settings);
    let forwarded = submitted.forwarded().and_then(|commit| commit.upgrade());
    txn.wait_committed(Via(host), submitted).or_sql().map(drop).map_err(|error| match error.state() {
        SqlState::QUERY_CANCELED if forwarded.is_none_or(|commit| !commit.is_rolled_back()) => Error::new(
            SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
            "the wait for the commit was canceled, and the commit may still take effect; check before you repeat it",
        ),
        _ => error,
    })
}
