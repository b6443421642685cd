//! Switches the change log on and off, and stores the state of replication. Each is an ordinary transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{
    Attempt, LOG_ATTACHMENTS, LOG_ENTRIES, LOG_STATE, LockMode, LockWaitPolicy, PurgeBefore,
    READ_ONLY, RETENTION, STARTED, SchemaChange, Subject, Table, TableSpec, chunk_schema,
};
use aurora_page::{DataType, Schema, Value};

use crate::call::owner_calls;
use crate::database::Database;
use crate::error::{Error, Result};
use crate::statement::long_values::LongValues;
use crate::step::{Interruptible, Waiter};
use crate::transaction::Transaction;

/// Names with their texts. The name [`READ_ONLY`] makes the cluster read-only, and its text ends the error of a write.
pub type ReplicationState = BTreeMap<String, String>;
/// Names with their texts, or with `None` for a name that is absent.
pub type StateChanges = Vec<(String, Option<String>)>;

const IDENTITY: &str = "identity";
/// The names that say which of the source's commits the data has. They mean nothing beside the data of another time.
const PROGRESS: [&str; 5] = [
    "position",
    "binlog position",
    "time",
    "behind since",
    "promoted",
];

owner_calls! {
    Read ReplicationIdentity {} -> Option<String> = |at| at.cluster.replication_identity();
    Write PurgeChanges { before: u64 } -> () = |at| {
        let before = PurgeBefore::Position(before);
        while let commit = at.db.step(at, |engine| engine.purge_changes(before, at.cluster.now_us()))?
            && commit.is_some()
        {
            at.db.confirm(at, commit)?;
        }
    };
}

fn state_spec() -> Result<TableSpec> {
    let schema = Schema::not_null(&[("name", DataType::Text), ("text", DataType::Text)], 1);
    Ok(TableSpec::new(schema.map_err(Error::internal)?))
}

/// The OID of the subscription that all the names belong to, if there is one.
fn sole_subscription(names: &[String]) -> Option<&str> {
    let mut oids = (names.iter()).map(|name| name.strip_prefix("subscription ")?.split(' ').next());
    let first = oids.next()??;
    oids.all(|oid| oid == Some(first)).then_some(first)
}

fn annotation(label: &str, text: Option<String>) -> SchemaChange {
    SchemaChange::Annotate(Subject::Table, label.to_owned(), text)
}

impl Database {
    /// A transaction that reads the newest state, and waits for locks until it is interrupted.
    pub fn begin_waiting(&self, waiter: Interruptible<'_>) -> Result<Transaction> {
        Transaction::read_committed(self, waiter, None)
    }

    /// Switches the change log on, changes its retention, or with `None` deletes it.
    pub fn set_change_log(
        &self,
        retention: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let waiter = Interruptible(interrupt);
        if retention.is_some() {
            self.allow_format_8(waiter)?;
        }
        let txn = self.begin_waiting(waiter)?;
        let (editor, schema) = (txn.schema(waiter), chunk_schema().map_err(Error::internal)?);
        for name in [LOG_ENTRIES, LOG_ATTACHMENTS] {
            match (editor.lock(name)?, retention) {
                (None, Some(_)) => {
                    editor.create_table(name, &TableSpec::new(schema.clone()))?;
                    let now = self.cluster()?.now_us().to_string();
                    editor.change(name, &annotation(STARTED, Some(now)))?;
                }
                (Some(_), None) => editor.change(name, &SchemaChange::Drop)?,
                _ => {}
            }
        }
        if let Some(retention) = retention {
            let text = i64::try_from(retention.as_micros())
                .unwrap_or(i64::MAX)
                .to_string();
            editor.change(LOG_ENTRIES, &annotation(RETENTION, Some(text)))?;
        }
        txn.commit(waiter).map(drop)
    }

    /// Deletes the entries before a position, but never the newest one.
    pub fn purge_change_log(&self, before: u64, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.call(Interruptible(interrupt), PurgeChanges { before })
    }

    /// The cluster's id, as its replication slots store it. `None` until the change log has been on.
    pub fn replication_id(&self, waiter: impl Waiter) -> Result<Option<String>> {
        let identity = self.call(waiter, ReplicationIdentity {})?;
        Ok(identity.and_then(|text| Some(text.split(' ').next()?.to_owned())))
    }

    /// The newest durable state of replication. Its name `identity` changes with each clone, restore and backtrack.
    pub fn replication_state(&self, interrupt: &dyn Fn() -> bool) -> Result<ReplicationState> {
        let waiter = Interruptible(interrupt);
        // Every open asks this, and must not wait for pages on that account.
        if self.call(waiter, ReplicationIdentity {})?.is_none() {
            return Ok(ReplicationState::new());
        }
        let (view, _) = Transaction::view(self.clone(), waiter, None, None)?;
        let state = view
            .state_table(waiter)?
            .map(|table| view.read_state(waiter, &table));
        let mut state = state.transpose()?.unwrap_or_default();
        // After the rows: rows that a backtrack has brought back must not come with the identity from before it.
        let identity = self.call(waiter, ReplicationIdentity {})?;
        state.extend(identity.map(|identity| (IDENTITY.to_owned(), identity)));
        Ok(state)
    }

    /// Changes the state of replication if it is as `expected`. Returns whether it was.
    pub fn update_replication_state(
        &self,
        expected: &StateChanges,
        changes: &StateChanges,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<bool> {
        let waiter = Interruptible(interrupt);
        self.allow_format_8(waiter)?;
        let txn = self.begin_waiting(waiter)?;
        if txn.state_table(waiter)?.is_none() {
            txn.schema(waiter).ensure_table(LOG_STATE, &state_spec()?)?;
        }
        let is_expected = txn.update_state(expected, changes, interrupt)?;
        if is_expected {
            txn.commit(waiter)?;
        }
        Ok(is_expected)
    }
}

impl Transaction {
    fn state_table(&self, waiter: Interruptible<'_>) -> Result<Option<Arc<Table>>> {
        self.step(waiter, |engine, txn| engine.table_in(txn, LOG_STATE))
    }

    fn existing_state_table(&self, waiter: Interruptible<'_>) -> Result<Arc<Table>> {
        self.state_table(waiter)?
            .ok_or_else(|| Error::UnknownTable {
                table: LOG_STATE.into(),
            })
    }

    fn read_state(
        &self,
        waiter: Interruptible<'_>,
        table: &Arc<Table>,
    ) -> Result<ReplicationState> {
        let mut state = ReplicationState::new();
        self.schema(waiter).visit_rows(table, &mut |row| {
            if let Ok([Value::Text(name), Value::Text(text)]) = <[Value; 2]>::try_from(row) {
                state.insert(name, text);
            }
            Ok(())
        })?;
        let reason = table.definition.annotation(Subject::Table, READ_ONLY);
        state.extend(reason.map(|reason| (READ_ONLY.to_owned(), reason.to_owned())));
        Ok(state)
    }

    /// As [`Database::update_replication_state`], as a part of this transaction. The state must exist.
    ///
    /// The names stay locked until the transaction ends, so two appliers cannot both commit from one position.
    pub fn update_state(
        &self,
        expected: &StateChanges,
        changes: &StateChanges,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<bool> {
        let waiter = Interruptible(interrupt);
        let names = Vec::from_iter(expected.iter().chain(changes).map(|(name, _)| name.clone()));
        let (editor, state) = (self.schema(waiter), self.lock_entries(&names, interrupt)?);
        if expected
            .iter()
            .any(|(name, text)| state.get(name) != text.as_ref())
        {
            return Ok(false);
        }
        for (name, text) in changes
            .iter()
            .filter(|(name, text)| state.get(name) != text.as_ref())
        {
            if name == READ_ONLY {
                editor.change(LOG_STATE, &annotation(READ_ONLY, text.clone()))?;
                continue;
            }
            let table = self.existing_state_table(waiter)?;
            let name = Value::Text(name.clone());
            let key = table.key(std::slice::from_ref(&name))?;
            self.step(waiter, |engine, txn| match text {
                Some(text) => {
                    engine.upsert(txn, &table, vec![name.clone(), Value::Text(text.clone())])
                }
                None => engine.delete(txn, &table, &key).map(drop),
            })?;
        }
        Ok(true)
    }

    /// Locks and reads at least these names of the state, which must exist.
    ///
    /// Those of one subscription have a lock of their own, so that it holds up no other.
    pub fn lock_entries(
        &self,
        names: &[String],
        interrupt: &dyn Fn() -> bool,
    ) -> Result<ReplicationState> {
        let waiter = Interruptible(interrupt);
        let Some(oid) = sole_subscription(names) else {
            return self.read_state(waiter, &self.schema(waiter).existing(LOG_STATE)?);
        };
        self.schema(waiter).begin_changes()?;
        let own = format!("{LOG_STATE}.{oid}");
        self.step(waiter, |engine, txn| {
            engine.lock_table(txn, &own, LockMode::Exclusive, LockWaitPolicy::Wait)?;
            engine.lock_table(txn, LOG_STATE, LockMode::Write, LockWaitPolicy::Wait)?;
            engine.move_snapshot(txn)
        })?;
        let (table, mut state) = (self.existing_state_table(waiter)?, ReplicationState::new());
        for name in names {
            let key = table.key(&[Value::Text(name.clone())])?;
            let mut long = LongValues::default();
            let row = self.later_step(waiter, |engine, txn| {
                let row = engine.get(txn, &table, &key)?;
                row.map(|row| long.row(engine, txn.snapshot(), &table, &row))
                    .transpose()
            })?;
            if let Some(Value::Text(text)) = row.and_then(|mut row| row.pop()) {
                state.insert(name.clone(), text);
            }
        }
        Ok(state)
    }

    /// Locks and reads the whole state of replication.
    pub fn lock_state(&self, interrupt: &dyn Fn() -> bool) -> Result<ReplicationState> {
        let waiter = Interruptible(interrupt);
        let table = self.schema(waiter).lock(LOG_STATE)?;
        let state = table.map(|table| self.read_state(waiter, &table));
        Ok(state.transpose()?.unwrap_or_default())
    }

    /// After a backtrack: makes the cluster read-only or writable, as it was in the state `before` the backtrack.
    pub fn keep_read_only(
        &self,
        before: &ReplicationState,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let rewound = self.lock_state(interrupt)?;
        if rewound.contains_key(READ_ONLY) == before.contains_key(READ_ONLY) {
            return Ok(());
        }
        let editor = self.schema(Interruptible(interrupt));
        editor.ensure_table(LOG_STATE, &state_spec()?)?;
        let change = |name: &String| {
            let text = before.get(name).filter(|_| !PROGRESS.contains(&&**name));
            (name.clone(), text.cloned())
        };
        let names = BTreeSet::from_iter(before.keys().chain(rewound.keys()));
        let changes = names.into_iter().map(change).collect();
        self.update_state(&Vec::new(), &changes, interrupt)
            .map(drop)
    }

    /// Lets it change the tables of a read-only cluster. Foreign keys have no actions and are not checked.
    pub fn become_applier(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.step(Interruptible(interrupt), |_, txn| {
            txn.become_applier();
            Attempt::Ok(())
        })
    }
}
