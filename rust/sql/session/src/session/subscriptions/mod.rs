//! The transactions of a subscription: they copy a source's tables, apply its changes, and store how far they have come.
//!
//! | module | contents |
//! |---|---|
//! | `numbers` | the counters of a read-only cluster |
//! | `target` | how the columns of a source's table map to those here |
//! | `direct` | changes rows in the engine |
//! | `statements` | changes rows with SQL, where the engine alone cannot |

mod direct;
mod numbers;
mod statements;
mod target;

use std::sync::Arc;

use aurora_datum::{Context, Error, Result, SqlState, quoted};
use aurora_engine::{Attempt, LockMode, LockWaitPolicy, Numbering, Table};
use aurora_session::{Interruptible, LogFault, StateChanges, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::subscriptions::{
    ConnectionInfo, Entry, Progress, Subscription, TableState,
};
use aurora_sql_catalog::{
    Catalog, EngineCatalog, FullName, Identity, Object, Objects, Rights, SqlTable, present_objects,
};
use aurora_sql_schema::{Ddl, SourceRows};
use aurora_sql_system::client::{Callback, Client};
use aurora_sql_system::settings::{Applying, Settings};

pub use numbers::AppliedNumbers;
pub use target::{Cell, SourceTable, Target};

use super::database::SqlDatabase;
use super::outcome::Outcome;
use super::planning::Command;
use super::request::{Parameter, Request};
use super::schema_change::change_schema;

/// A subscription, as whoever follows it needs it.
#[derive(Clone)]
pub struct Subscribed {
    /// Its OID.
    pub oid: u32,
    /// Its database and its name.
    pub name: FullName,
    /// Its source and its options.
    pub definition: Subscription,
    is_of_superuser: bool,
}

impl Subscribed {
    /// How to reach its source.
    pub fn source(&self) -> Result<ConnectionInfo> {
        (self.definition).source(&self.name.name, self.is_of_superuser)
    }
}

fn superseded<T>() -> Result<T> {
    Err(LogFault::Superseded).or_sql()
}

impl SqlDatabase {
    /// The subscriptions of all databases.
    pub fn subscriptions(&self, waiter: Interruptible<'_>) -> Result<Vec<Subscribed>> {
        self.db.catch_up(waiter).or_sql()?;
        let objects = present_objects(&self.db, None, waiter)?;
        let all = objects.subscriptions().map(|(object, of)| Subscribed {
            oid: object.oid,
            name: object.name.clone(),
            definition: of.clone(),
            is_of_superuser: objects.is_superuser(object.rights.owner),
        });
        Ok(all.collect())
    }

    /// One of them.
    pub fn subscription(&self, oid: u32, waiter: Interruptible<'_>) -> Result<Subscribed> {
        let found = self
            .subscriptions(waiter)?
            .into_iter()
            .find(|of| of.oid == oid);
        found.map_or_else(superseded, Ok)
    }

    /// Sets what is called when a statement of this handle creates or alters a subscription. Only the first call has an effect.
    pub fn on_subscription(&self, call: impl Fn() + Send + Sync + 'static) {
        if let Some(all) = &self.defaults.activities {
            all.on_subscription.get_or_init(|| Callback(Box::new(call)));
        }
    }
}

/// One transaction of a subscription. Dropping it rolls that back.
pub struct Subscriber {
    database: Arc<SqlDatabase>,
    txn: Arc<Transaction>,
    objects: Arc<Objects>,
    object: Arc<Object>,
    /// Whether the whole database mirrors the source's. The cluster may then be read-only, and no trigger fires.
    is_mirror: bool,
    runs_as_owner: bool,
    context: Context,
    applied_numbers: AppliedNumbers,
    numbering: Numbering,
    /// The new states of tables, by their stable ids.
    states: Vec<(u64, TableState)>,
}

impl Subscriber {
    /// Begins a transaction for the subscription with an OID.
    pub fn begin(
        database: Arc<SqlDatabase>,
        oid: u32,
        waiter: Interruptible<'_>,
    ) -> Result<Subscriber> {
        let txn = Arc::new(database.db.begin_waiting(waiter).or_sql()?);
        let objects = EngineCatalog::of(&txn, waiter)?.objects()?.0;
        let found = objects.get(oid).cloned();
        let Some((object, of)) = found
            .as_ref()
            .and_then(|of| Some((of, of.as_subscription()?)))
        else {
            return superseded();
        };
        let is_mirror = of.mirrored_schema.is_some();
        let prepared = txn.later_step(waiter, |_, txn| {
            // The source has checked its foreign keys, and sends what their actions have changed.
            txn.set_checks_foreign_keys(false);
            txn.set_origin(oid.to_le_bytes().into());
            if is_mirror {
                txn.become_applier();
            }
            Attempt::Ok(())
        });
        prepared.or_sql()?;
        Ok(Subscriber {
            context: database.context(&database.defaults, None)?,
            runs_as_owner: of.run_as_owner,
            object: object.clone(),
            applied_numbers: AppliedNumbers::default(),
            numbering: Numbering::default(),
            states: Vec::new(),
            database,
            txn,
            objects,
            is_mirror,
        })
    }

    /// Lets the rows of a source's transaction violate a deferrable constraint until the commit, as they may have there.
    pub fn defer_constraints(&self, waiter: Interruptible<'_>) -> Result<()> {
        let path = &self.database.defaults.path;
        aurora_sql_schema::set_constraints(&self.txn, &waiter, path, None, true)
    }

    /// Whether the whole database mirrors the source's.
    pub fn is_mirror(&self) -> bool {
        self.is_mirror
    }

    /// The size of what it has written.
    pub fn bytes(&self, waiter: Interruptible<'_>) -> Result<u64> {
        let bytes = |_: &_, txn: &mut aurora_engine::Txn| Attempt::Ok(txn.bytes());
        self.txn.later_step(waiter, bytes).or_sql()
    }

    /// The settings of work as a role, which the code that it runs cannot leave.
    fn settings_as(&self, role: u32, applying: Applying) -> Result<Arc<Settings>> {
        let user = |oid| self.objects.get(oid).map(|of| of.as_user());
        let (Some(owner), Some(actor)) = (user(self.object.rights.owner), user(role)) else {
            return superseded();
        };
        let path = Settings::in_database(&self.object.name.database).path;
        let path = path.with_text("").map_or(path, Arc::new);
        let mut settings = Settings::clone(&self.database.settings_in(&self.txn, path));
        settings.set_identity(Identity {
            login: owner.clone(),
            definer: (actor.oid != owner.oid).then_some(actor),
            session: owner,
            is_remote: true,
            database: (self.objects.schema(&self.object.name.database, "")).map(|of| of.oid),
            home: Some(self.database.db.clone()),
            ..Identity::default()
        });
        settings.has_replica_role = true;
        settings.applying = applying;
        if self.is_mirror {
            settings.applying = Applying::Mirror;
            settings.set_other("check_function_bodies", "off")?;
        }
        Ok(Arc::new(settings))
    }

    /// The settings for writing to a table. Its owner chooses the code that a write runs, so that runs as this owner.
    fn settings_for(&self, table: &Table, applying: Applying) -> Result<Arc<Settings>> {
        let (own, theirs) = (self.object.rights.owner, Rights::of_table(table).owner);
        let role = if self.runs_as_owner && !self.is_mirror {
            own
        } else {
            theirs
        };
        let name = |oid| self.objects.get(oid).map_or("", |of| &of.name.name);
        let database = &self.object.name.database;
        if !self.objects.is_superuser(own) && !self.objects.can_become(own, role, database) {
            let message = format!(
                "role \"{}\" cannot SET ROLE to \"{}\"",
                name(own),
                name(role)
            );
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        // A mirror follows such a table only if its changes take the direct way, which no policy limits.
        if !self.is_mirror && self.objects.is_limited_by_policies(role, table) {
            let message = format!(
                "user \"{}\" cannot replicate into relation with row-level security enabled: \"{}\"",
                name(role),
                FullName::of_stored(&table.name).name
            );
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        self.settings_as(role, applying)
    }

    fn stored_name(&self, [schema, name]: [&str; 2]) -> String {
        FullName::new(&self.object.name.database, schema, name).stored()
    }

    fn table(&self, [schema, name]: [&str; 2], waiter: Interruptible<'_>) -> Result<Arc<SqlTable>> {
        let stored = self.stored_name([schema, name]);
        let found = EngineCatalog::of(&self.txn, waiter)?.table(&stored)?;
        found.ok_or_else(|| {
            let message =
                format!("logical replication target relation \"{schema}.{name}\" does not exist");
            Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).with_hint("create it")
        })
    }

    /// The stable id of the table with a schema and a name.
    pub fn table_id(&self, name: [&str; 2], waiter: Interruptible<'_>) -> Result<u64> {
        Ok(self.table(name, waiter)?.table().stable_id().0)
    }

    /// Keeps schema changes away from a table, and returns its newest definition.
    fn held_table(&self, name: [&str; 2], waiter: Interruptible<'_>) -> Result<Arc<SqlTable>> {
        let stored = self.stored_name(name);
        let held = self.txn.step(waiter, |engine, txn| {
            engine.lock_table(txn, &stored, LockMode::Write, LockWaitPolicy::Wait)?;
            engine.move_snapshot(txn)
        });
        held.or_sql().and_then(|()| self.table(name, waiter))
    }

    fn run(&self, settings: &Arc<Settings>, request: Request<'_>) -> Result<Outcome> {
        (self.database).run_with(&self.txn, self.context.transaction_us, settings, request)
    }

    /// Reads the objects again. A mirror's transaction may have created roles.
    fn renew_objects(&mut self, waiter: Interruptible<'_>) -> Result<()> {
        self.objects = EngineCatalog::of(&self.txn, waiter)?.objects()?.0;
        Ok(())
    }

    /// Runs a statement as a role, or else as the subscription's owner, and returns its rows. One that fails changes nothing.
    pub fn sql(
        &mut self,
        text: &str,
        role: Option<&str>,
        waiter: Interruptible<'_>,
    ) -> Result<SourceRows> {
        let role = match role {
            None => self.object.rights.owner,
            Some(name) => {
                self.renew_objects(waiter)?;
                self.objects.named_role(name)?.0.oid
            }
        };
        let settings = self.settings_as(role, Applying::Statements)?;
        let no_parameters: &[Parameter] = &[];
        let mut outcome = self.run(&settings, Request::new(text, no_parameters, &waiter))?;
        outcome.fetch_all(&waiter)?;
        let mut rows = Vec::new();
        while let Some(row) = outcome.row(rows.len())? {
            rows.push(row.iter().map(|of| of.to_text(outcome.context())).collect());
        }
        Ok(rows)
    }

    /// Adds the rows that a client has in the text form of `COPY` to a table. They are the source's at the position `at`.
    /// After an error, the transaction must not commit.
    pub fn copy(
        &mut self,
        (name, columns): ([&str; 2], &[String]),
        at: u64,
        client: &dyn Client,
        waiter: Interruptible<'_>,
    ) -> Result<u64> {
        let table = self.held_table(name, waiter)?;
        self.renew_objects(waiter)?;
        let settings = self.settings_for(table.table(), Applying::Statements)?;
        target::positions(&table, columns.iter().map(String::as_str), false)?;
        self.prepare_load(table.table(), waiter)?;
        let listed = Vec::from_iter(columns.iter().map(|of| quoted(of))).join(", ");
        let text = match listed.is_empty() {
            true => format!("COPY {} FROM STDIN", target::qualified(&table)),
            false => format!("COPY {} ({listed}) FROM STDIN", target::qualified(&table)),
        };
        let request = Request {
            client: Some(client),
            ..Request::new(&text, &[], &waiter)
        };
        let Command::SchemaChange(tree) = self.database.command(request, &settings.path)? else {
            unreachable!("the text is a COPY");
        };
        // As a statement on its own, it also loads a table of middling size in bulk.
        let copied = change_schema(request, &tree, (&self.txn, true), &settings, &self.context)?;
        (self.states).push((table.table().stable_id().0, TableState::From(at)));
        Ok(copied.row_count().unwrap_or(0))
    }

    /// Lets `COPY` use the bulk loader for an empty table.
    fn prepare_load(&self, table: &Arc<Table>, waiter: Interruptible<'_>) -> Result<()> {
        self.txn.note_single_statement();
        let definition = &table.definition;
        let is_linked = !definition.references.is_empty() || !definition.referenced.is_empty();
        let is_empty =
            |table: &Table| (self.txn.step(waiter, |engine, _| engine.is_empty(table))).or_sql();
        // A table with foreign keys is loaded only if this transaction has made it, which a change log would show as a truncation.
        if is_linked
            && !table.is_draft()
            && !table.is_partitioned
            && is_empty(table)?
            && self.txn.change_log(waiter).or_sql()?.is_none()
        {
            let editor = self.txn.schema(waiter);
            if is_empty(&*editor.existing(&table.name).or_sql()?)? {
                editor.truncate(&[(&table.name, None)]).or_sql()?;
            }
        }
        Ok(())
    }

    /// Has the commit note that a table waits for a copy. Its changes are left out until then.
    pub fn await_copy(&mut self, name: [&str; 2], waiter: Interruptible<'_>) -> Result<()> {
        let id = self.table_id(name, waiter)?;
        self.states.push((id, TableState::Uncopied));
        Ok(())
    }

    /// Sets the digest of the schema that the subscription mirrors. With `None`, it removes the subscription.
    pub fn store_mirrored_schema(
        &self,
        digest: Option<&str>,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let ddl = Ddl {
            txn: &self.txn,
            is_alone: false,
            waiter: Via(&waiter),
            text: "",
            client: None,
            context: &self.context,
            settings: &self.settings_as(self.object.rights.owner, Applying::Statements)?,
            excludes_readers: false,
            states: None,
        };
        ddl.isolated(|ddl| ddl.store_mirrored_schema(self.object.oid, digest))
    }

    /// Commits with changes of the state of replication, if that is as `expected`. It returns once the commit is durable.
    ///
    /// The state is locked only now, so that a large transaction does not hold up `ALTER SUBSCRIPTION`.
    pub fn commit(
        mut self,
        expected: &StateChanges,
        mut changes: StateChanges,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        self.applied_numbers.finish(&self.txn, waiter)?;
        self.database.db.end_numbering(waiter, &mut self.numbering);
        if !self.states.is_empty() {
            changes.push((
                Entry::Tables.name(self.object.oid),
                Some(self.new_states(waiter)?),
            ));
        }
        match self
            .txn
            .update_state(expected, &changes, waiter.0)
            .or_sql()?
        {
            true => self.txn.commit(waiter).or_sql().map(drop),
            false => superseded(),
        }
    }

    fn new_states(&self, waiter: Interruptible<'_>) -> Result<String> {
        let (oid, names) = (self.object.oid, [Entry::Tables.name(self.object.oid)]);
        let state = &self.txn.lock_entries(&names, waiter.0).or_sql()?;
        let mut tables = Progress { state, oid }.tables();
        if self.is_mirror {
            let all = self.txn.schema(waiter).tables().or_sql()?;
            let ids = rustc_hash::FxHashSet::from_iter(all.iter().map(|of| of.stable_id().0));
            tables.0.retain(|id, _| ids.contains(id));
        }
        for (id, new) in &self.states {
            // Another process may have copied it first.
            if tables.0.insert(*id, *new) != Some(TableState::Uncopied) && !self.is_mirror {
                return superseded();
            }
        }
        Ok(tables.text())
    }
}
