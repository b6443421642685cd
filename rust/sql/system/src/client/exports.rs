//! Snapshots that `pg_export_snapshot` offers to the other transactions of this instance.
//!
//! The name of one is random and not an LSN, so nobody can make one up to read the past.

use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Attempt, Snapshot};
use aurora_runtime::Instance;
use aurora_session::{Transaction, Waiter};
use aurora_sql_catalog::OBJECTS_TABLE;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::error::fail;
use parking_lot::{Mutex, MutexGuard};
use ring::rand::{SystemRandom, generate};

/// The session that has exported a snapshot holds it until its transaction ends.
static EXPORTS: Mutex<Vec<Weak<Export>>> = Mutex::new(Vec::new());

pub struct Export {
    pub name: String,
    database: String,
    snapshot: Snapshot,
    instance: Weak<Instance>,
    timeline: u64,
}

/// A fork may inherit the mutex locked.
fn exports() -> Result<MutexGuard<'static, Vec<Weak<Export>>>> {
    let all = EXPORTS.try_lock_for(Duration::from_secs(10));
    all.ok_or_else(|| Error::unsupported("an exported snapshot in this forked process"))
}

/// The snapshot of a transaction. Until its first read, the engine may still move that.
fn fixed_snapshot(txn: &Transaction, waiter: impl Waiter) -> Result<Snapshot> {
    txn.later_step(waiter, |engine, txn| {
        engine
            .table_in(txn, OBJECTS_TABLE)
            .map(|_| txn.hold_snapshot())
    })
    .or_sql()
}

impl Export {
    pub fn of(txn: &Transaction, waiter: impl Waiter, database: &str) -> Result<Arc<Export>> {
        let instance = txn.instance(txn.database().cluster().or_sql()?);
        let (timeline, snapshot) = (instance.branch(), fixed_snapshot(txn, waiter)?);
        // A transaction that may write also sees commits that a crash could still undo.
        txn.database()
            .wait_durable(waiter, snapshot.at())
            .or_sql()?;
        let Ok(random) = generate(&SystemRandom::new()) else {
            return fail(SqlState::IO_ERROR, "the system gives no random numbers");
        };
        let number = u64::from_le_bytes(random.expose());
        let export = Arc::new(Export {
            name: format!("{:08X}-{:08X}-1", number >> 32, number as u32),
            database: database.to_owned(),
            snapshot,
            instance: Arc::downgrade(&instance),
            timeline,
        });
        let mut all = exports()?;
        if all.len() == all.capacity() {
            all.retain(|known| known.strong_count() > 0);
        }
        all.push(Arc::downgrade(&export));
        Ok(export)
    }

    /// Moves a new read-only transaction to the snapshot with this name.
    pub fn import(
        name: &str,
        txn: &Transaction,
        waiter: impl Waiter,
        database: &str,
    ) -> Result<()> {
        let instance = txn.instance(txn.database().cluster().or_sql()?);
        let found = exports()?
            .iter()
            .filter_map(Weak::upgrade)
            .find(|known| known.name == name);
        let is_here = |of: &Arc<Export>| {
            of.instance.as_ptr() == Arc::as_ptr(&instance) && of.timeline == instance.branch()
        };
        let Some(export) = found.filter(is_here) else {
            let error = Error::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("invalid snapshot identifier: \"{name}\""),
            );
            return Err(error.with_hint("its transaction must still be open, at the same instance"));
        };
        if export.database != database {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot import a snapshot from a different database",
            );
        }
        fixed_snapshot(txn, waiter)?;
        txn.later_step(waiter, |_, txn| {
            Attempt::Ok(txn.return_to(&export.snapshot))
        })
        .or_sql()
        .map(drop)
    }
}

impl fmt::Debug for Export {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}
