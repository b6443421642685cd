//! A table of accounts in an in-memory cluster.

use std::sync::Arc;

use aurora_engine::{EngineError, ErrorClass, Table, TableSpec};
use aurora_page::{Column, DataType, KeyBuf, KeyPart, Schema, Value};
use aurora_proto::Refused;
use aurora_runtime::{Cluster, OpenOptions};
use aurora_session::{
    Changes, Database, Error, Failure, Get, Next, Options, Result, Retry, Statement, TableHandle,
    Thread, Transaction, Update, Upsert, Waiter,
};

pub struct Bank {
    pub db: Database,
    /// Columns: `id` (auto-increment), `owner` (default "nobody") and `balance`.
    pub table: Arc<Table>,
}

impl Bank {
    /// Accounts 1 and 2 have a balance of 100.
    pub fn new() -> Bank {
        let db = Database::new(Cluster::open(OpenOptions::memory()).unwrap());
        let columns = vec![
            Column::new(0, "id", DataType::Int64, false),
            Column::new(1, "owner", DataType::Text, true),
            Column::new(2, "balance", DataType::Int64, false),
        ];
        let key = vec![KeyPart {
            column: 0,
            descending: false,
        }];
        let spec = TableSpec {
            auto: Some(0),
            defaults: vec![("owner".into(), Value::Text("nobody".into()))],
            ..TableSpec::new(Schema::new(1, columns, key).unwrap())
        };
        let now_us = db.cluster().unwrap().now_us();
        let created = db.step(Thread, |engine| {
            engine.create_table_with("accounts", &spec, false, now_us)
        });
        let (table, commit) = created.unwrap();
        db.confirm(Thread, commit).unwrap();
        let bank = Bank { db, table };
        bank.commit(bank.put(1, 100)).unwrap();
        bank.commit(bank.put(2, 100)).unwrap();
        bank
    }

    pub fn cluster(&self) -> &Cluster {
        self.db.cluster().unwrap().local().unwrap()
    }

    /// A handle for the current definition of the table.
    pub fn handle(&self) -> TableHandle {
        let branch = self.cluster().engine().branch();
        let table = self.db.find_table(Thread, "accounts").unwrap();
        TableHandle::new(self.db.clone(), table, branch)
    }

    pub fn begin(&self) -> Transaction {
        self.begin_with(Options::default())
    }

    pub fn begin_with(&self, options: Options) -> Transaction {
        let txn = Transaction::new(self.db.clone(), None, options, None);
        txn.begin(Thread).unwrap();
        txn
    }

    /// Runs one statement in its own transaction.
    pub fn commit<S: Statement>(&self, statement: S) -> Result<S::Output> {
        let txn = self.begin();
        let output = txn.execute(Thread, statement)?;
        txn.commit(Thread)?;
        Ok(output)
    }

    pub fn key(&self, id: i64) -> KeyBuf {
        self.table.key(&[Value::Int(id)]).unwrap()
    }

    pub fn get(&self, id: i64) -> Get {
        Get::new(self.table.clone(), self.key(id))
    }

    pub fn put(&self, id: i64, balance: i64) -> Upsert {
        Upsert::new(self.table.clone(), row(Value::Int(id), balance))
    }

    pub fn set(&self, id: i64, balance: i64) -> Update {
        let changes = Changes {
            values: vec![(2, Value::Int(balance))],
            ..Changes::default()
        };
        Update::new(self.table.clone(), self.key(id), changes)
    }

    pub fn balance_in(&self, txn: &Transaction, id: i64) -> Option<i64> {
        match txn.execute(Thread, self.get(id)).unwrap()?[2] {
            Value::Int(balance) => Some(balance),
            ref other => panic!("the balance is {other:?}"),
        }
    }

    pub fn balance(&self, id: i64) -> Option<i64> {
        self.balance_in(&self.begin(), id)
    }
}

/// The waiter of a caller that has been interrupted.
#[derive(Clone, Copy)]
pub struct Interrupted;

impl Waiter for Interrupted {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T> {
        Ok(call(&|| true)?)
    }

    fn check_interrupt(self) -> Result<()> {
        Err(aurora_runtime::Error::Interrupted.into())
    }
}

pub fn row(id: Value, balance: i64) -> Vec<Value> {
    vec![id, Value::Null, Value::Int(balance)]
}

#[track_caller]
pub fn engine_error<T>(result: Result<T>) -> EngineError {
    match result.err() {
        Some(Error::Cluster(aurora_runtime::Error::Engine(error))) => error,
        other => panic!("expected an engine error, got {other:?}"),
    }
}

/// Runs `work` in a transaction and commits it, with up to `retries` further attempts.
///
/// With a token the work is committed exactly once. The result is `None` if another run has committed the token.
pub fn transact<T>(
    db: &Database,
    waiter: impl Waiter,
    options: Options,
    token: Option<&str>,
    retries: u64,
    mut work: impl FnMut(&Transaction) -> Result<T>,
) -> Result<Option<T>> {
    let mut retry = Retry::new(retries, token.is_some());
    let (mut result, mut unknown) = (None, None);
    loop {
        let outcome = match (retry.next(), token) {
            (Next::Committed, _) => return Ok(result),
            (Next::AlreadyDone, _) => return Ok(None),
            (Next::LookUp, Some(token)) => (db.committed(waiter, token))
                .map(|found| retry.looked_up(found.map(|commit| commit.lsn))),
            _ => {
                result = None;
                let txn = Transaction::new(db.clone(), token.map(Into::into), options, None);
                let attempt = txn.begin(waiter).and_then(|()| {
                    result = Some(work(&txn)?);
                    match txn.is_open() {
                        true => txn.commit(waiter).map(drop),
                        false => Ok(()),
                    }
                });
                if attempt.is_ok() {
                    return Ok(result);
                }
                attempt
            }
        };
        if let Err(error) = outcome {
            let was_attempt = retry.next() == Next::Attempt;
            let pause = retry.failed(failure_of(&error, token));
            if retry.next() == Next::Fail {
                return Err(error);
            } else if was_attempt {
                unknown = Some(error);
            }
            waiter.block(|interrupt| {
                std::thread::sleep(pause);
                match !pause.is_zero() && interrupt() {
                    true => Err(aurora_runtime::Error::Interrupted),
                    false => Ok(()),
                }
            })?;
        }
        if let Some(error) = unknown.take_if(|_| retry.next() == Next::FailUnknown) {
            return Err(error);
        }
    }
}

/// The kind of an error of a transaction with this token.
pub fn failure_of(error: &Error, token: Option<&str>) -> Failure {
    use aurora_runtime::Error::{Engine, InstanceGone, ReplicaLag, WriterCrashed};
    match error {
        Error::CommitUnknown { lsn, .. } => Failure::CommitUnknown(*lsn),
        Error::Cluster(ReplicaLag { .. } | InstanceGone { .. } | WriterCrashed) => {
            Failure::Retryable
        }
        Error::Cluster(Engine(error)) => {
            let mut error = error;
            while let EngineError::LoadRow { source, .. } = error {
                error = source;
            }
            match error {
                EngineError::LockTimeout { .. } => Failure::Other,
                EngineError::TokenUsed { token: used, .. } if Some(&**used) == token => {
                    Failure::TokenUsed
                }
                EngineError::Volume(Refused::BackPressure { .. }) => Failure::Retryable,
                _ if error.class() == ErrorClass::Retry => Failure::Retryable,
                _ => Failure::Other,
            }
        }
        _ => Failure::Other,
    }
}
