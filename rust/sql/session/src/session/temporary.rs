//! A session's temporary schema: its lease, the ON COMMIT clauses, and its end.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_datum::{Result, SqlState};
use aurora_engine::{Attempt, Isolation, TemporaryLease};
use aurora_session::{ForkSafe, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{PG_TEMP, SearchPath, TemporarySchema};
use aurora_sql_execute::Timed;
use aurora_sql_schema::Ddl;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::mysql::ddl::Statement as MySqlStatement;
use aurora_sql_syntax::routines::RoutineAction;
use aurora_sql_syntax::tables::{Persistence, TableStatement};
use aurora_sql_syntax::{Creation, ObjectStatement, name_parts, with_large_stack};
use aurora_sql_system::settings::Settings;
use sqlparser::ast;

use super::connection::Session;
use super::database::{SqlDatabase, commit, read_only};
use super::retry::retrying;
use super::schema_change::SchemaChange;

/// A session that ends leaves its objects to the engine's sweep if it cannot drop them in this time.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Temporary {
    schema: Arc<TemporarySchema>,
    lease: ForkSafe<TemporaryLease>,
}

/// Whether a statement may create a relation in the temporary schema.
fn needs_schema(change: &SchemaChange, path: &SearchPath) -> bool {
    let leads_there = |name: &[String]| match name {
        [.., schema, _] => schema == PG_TEMP,
        _ => path.schemas.iter().any(|schema| schema == PG_TEMP),
    };
    match change {
        SchemaChange::MySql(statement) => matches!(
            **statement,
            MySqlStatement::CreateTable {
                is_temporary: true,
                ..
            }
        ),
        SchemaChange::Table(tree) => tree.with(|tree| match tree {
            TableStatement::Create(create) => {
                create.persistence == Persistence::Temporary || leads_there(&create.name)
            }
            _ => false,
        }),
        SchemaChange::Tree(tree) => tree.with(|tree| match tree {
            ast::Statement::CreateView(view) => {
                view.temporary || name_parts(&view.name).is_ok_and(|name| leads_there(&name))
            }
            _ => false,
        }),
        SchemaChange::Object(statement) => match &**statement {
            ObjectStatement::Routine(of) => {
                matches!(&of.action, RoutineAction::Create(new) if leads_there(&new.name))
            }
            ObjectStatement::Create {
                name,
                what: Creation::Sequence(options),
                ..
            } => options.persistence == Some(Persistence::Temporary) || leads_there(name),
            _ => false,
        },
        _ => false,
    }
}

impl SqlDatabase {
    /// Commits a transaction, after the ON COMMIT clauses of its session's temporary tables.
    #[inline]
    pub(super) fn commit_with_actions(
        &self,
        txn: &Arc<Transaction>,
        host: &dyn Host,
        settings: &Arc<Settings>,
    ) -> Result<()> {
        if let Some(schema) = &settings.path.temporary
            && schema.has_commit_actions.load(Ordering::Relaxed)
            && txn
                .step(Via(host), |_, txn| Attempt::Ok(txn.edits() > 0))
                .or_sql()?
        {
            self.change_temporary(txn, host, settings, &|ddl| ddl.run_commit_actions())?;
        }
        commit(txn, host, settings)
    }

    fn change_temporary(
        &self,
        txn: &Arc<Transaction>,
        host: &dyn Host,
        settings: &Arc<Settings>,
        change: &dyn Fn(&Ddl<'_>) -> Result<()>,
    ) -> Result<()> {
        let context = &self.context(settings, None)?;
        with_large_stack(|| {
            change(&Ddl {
                txn,
                is_alone: false,
                waiter: Via(host),
                text: "",
                client: None,
                context,
                settings,
                excludes_readers: false,
                states: None,
            })
        })
    }

    /// Leases a free schema. Starting at a random one avoids asking for all those that are in use.
    fn lease_temporary(&self, host: &dyn Host) -> Result<Temporary> {
        let first = RandomState::new().hash_one(std::process::id()) as u32 % TemporarySchema::COUNT;
        for number in (first..TemporarySchema::COUNT).chain(0..first) {
            let (schema, txn) = (
                TemporarySchema::new(number),
                self.begin(host, &self.defaults, false)?,
            );
            if let Some(lease) = txn
                .step(Via(host), |engine, txn| {
                    engine.lease_temporary(txn, &schema.name)
                })
                .or_sql()?
            {
                return Ok(Temporary {
                    schema: Arc::new(schema),
                    lease: ForkSafe::new(lease),
                });
            }
        }
        fail(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            "too many sessions have temporary objects; close some",
        )
    }
}

impl Session {
    /// Gives the session a temporary schema, if a statement is the first to need it.
    pub(super) fn provide_temporary(
        &mut self,
        change: &SchemaChange,
        host: &dyn Host,
    ) -> Result<()> {
        if self.settings.path.temporary.is_none() && needs_schema(change, &self.settings.path) {
            if self.settings.is_standby || self.settings.modes.read_only {
                return Err(read_only("a statement that creates a temporary object"));
            }
            if let Some(inner) = &self.inner {
                inner.check_lasting("the first temporary object of a session")?;
            }
            self.temporary = Some(self.database.lease_temporary(host)?);
            self.expose_temporary();
        }
        Ok(())
    }

    /// Puts the schema into the search path. A rollback or a RESET may have brought back a path without it.
    #[inline]
    pub(super) fn expose_temporary(&mut self) {
        let own = self.temporary.as_ref().map(|own| &own.schema);
        // An inner session may have the schema in its path without the lease.
        if own != self.settings.path.temporary.as_ref() && (own.is_some() || self.inner.is_none()) {
            Arc::make_mut(&mut Arc::make_mut(&mut self.settings).path).temporary = own.cloned();
        }
    }

    /// Fails once if the lease has ended. A name could otherwise come to mean the permanent table that it has hidden.
    #[inline]
    pub(super) fn confirm_temporary(&mut self) -> Result<()> {
        let Some(own) = &self.temporary else {
            return Ok(());
        };
        if !own.lease.is_foreign()
            && self
                .database
                .db
                .cluster()
                .or_sql()?
                .engine()
                .is_lease_valid(&own.lease)
        {
            return Ok(());
        }
        self.temporary = None;
        fail(
            SqlState::CONNECTION_FAILURE,
            "the session has lost its temporary objects in a failover, a backtrack or a fork; connect and create them again",
        )
    }

    /// Runs DISCARD TEMP.
    pub(super) fn discard_temporary(&mut self, host: &dyn Host) -> Result<()> {
        if self.temporary.is_none() {
            return Ok(());
        }
        let (database, settings) = (self.database.clone(), self.settings.clone());
        let discard = |txn: &Arc<Transaction>| {
            database.change_temporary(txn, host, &settings, &|ddl| ddl.discard_temporary())
        };
        if self.is_in_block() {
            let _in_use = self.protect_cursors(host)?;
            return discard(&self.transaction(host)?.0);
        }
        retrying(host, Isolation::ReadCommitted, || {
            let txn = database.begin(host, &database.defaults, false)?;
            discard(&txn).and_then(|()| commit(&txn, host, &settings))
        })
    }

    /// Ends the session, and drops its temporary objects. If it is merely dropped, they last for a few more seconds.
    pub fn close(mut self, host: &dyn Host) {
        self.drop_temporary_slots(host);
        if self.temporary.is_none() || self.confirm_temporary().is_err() {
            return;
        }
        self.rollback();
        self.expose_temporary();
        // The sweep makes up for a failure.
        let _ = self.discard_temporary(&Timed::starting(host, Some(CLOSE_TIMEOUT)));
        let own = &self.settings.path.temporary;
        self.database
            .temporary_plans
            .lock()
            .retain(|(path, _)| path.temporary != *own);
    }
}
