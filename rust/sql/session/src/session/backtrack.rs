//! Carries the roles and the replication slots across a backtrack, and whether the cluster is a replica.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Context, Result};
use aurora_engine::Isolation;
use aurora_runtime::{Cluster, Error as ClusterError, Keeper, LOCK_TIMEOUT_DEFAULT};
use aurora_session::{Database, Host, Interruptible, ReplicationState, Thread, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_execute::logical::KeptSlots;
use aurora_sql_schema::{Ddl, KeptRoles};
use aurora_sql_system::settings::Settings;
use serde::{Deserialize, Serialize};

use super::retry::is_transient;

/// How often the commit on the new timeline is tried, if failovers defeat it.
const ATTEMPTS_MAX: usize = 10;

#[derive(Serialize, Deserialize)]
struct Saved {
    roles: KeptRoles,
    replication: ReplicationState,
    #[serde(default)]
    slots: KeptSlots,
}

pub(super) struct RoleKeeper;

impl Keeper for RoleKeeper {
    fn save(
        &self,
        cluster: &Cluster,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(Vec<u8>, Box<dyn Any>), ClusterError> {
        let save = || {
            let txn = begin(cluster, interrupt)?;
            let replication = txn.lock_state(interrupt).or_sql()?;
            let roles = with_ddl(&txn, &Interruptible(interrupt), |ddl| ddl.lock_roles())?;
            let slots = KeptSlots::read(txn.database(), &Interruptible(interrupt))?;
            Ok((
                Saved {
                    roles,
                    replication,
                    slots,
                },
                txn,
            ))
        };
        let (saved, txn) = save().map_err(for_cluster)?;
        let bytes = serde_json::to_vec(&saved).expect("the keys of its only map are strings");
        Ok((bytes, Box::new(txn)))
    }

    fn restore(&self, cluster: &Cluster, saved: &[u8]) -> Result<(), ClusterError> {
        let saved: Saved = serde_json::from_slice(saved).map_err(|error| {
            ClusterError::corrupt(format!(
                "the roles that a backtrack has saved cannot be read: {error}"
            ))
        })?;
        let restore = || {
            saved
                .slots
                .restore(&Database::new(cluster.clone()), &Thread)?;
            let txn = begin(cluster, &|| false)?;
            txn.keep_read_only(&saved.replication, &|| false).or_sql()?;
            with_ddl(&txn, &Thread, |ddl| ddl.keep_roles(&saved.roles))?;
            txn.commit(Thread).or_sql().map(drop)
        };
        let mut attempts = 1;
        loop {
            match restore() {
                Err(error)
                    if attempts < ATTEMPTS_MAX
                        && is_transient(&error, Isolation::ReadCommitted) =>
                {
                    attempts += 1
                }
                done => return done.map_err(for_cluster),
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

/// A transaction that may also change a read-only cluster.
fn begin(cluster: &Cluster, interrupt: &dyn Fn() -> bool) -> Result<Arc<Transaction>> {
    let (db, waiter) = (Database::new(cluster.clone()), Interruptible(interrupt));
    let txn = Transaction::read_committed(&db, waiter, Some(LOCK_TIMEOUT_DEFAULT)).or_sql()?;
    txn.become_applier(interrupt).or_sql()?;
    Ok(Arc::new(txn))
}

fn with_ddl<T>(
    txn: &Arc<Transaction>,
    host: &dyn Host,
    run: impl FnOnce(&Ddl<'_>) -> Result<T>,
) -> Result<T> {
    run(&Ddl {
        txn,
        is_alone: true,
        waiter: Via(host),
        text: "",
        client: None,
        context: &Context::default(),
        settings: &Arc::new(Settings::default()),
        excludes_readers: false,
        states: None,
    })
}

/// The cluster's own error, if that was the cause. The only other work is to decode the stored objects.
fn for_cluster(mut error: aurora_datum::Error) -> ClusterError {
    match error
        .take_cause()
        .and_then(|cause| cause.downcast().ok())
        .map(|cause| *cause)
    {
        Some(aurora_session::Error::Cluster(cause)) => cause,
        _ => ClusterError::corrupt(error),
    }
}
