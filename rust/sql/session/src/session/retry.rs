//! Runs a statement outside a transaction block again if it fails through no fault of the caller.

use aurora_datum::{Error, Result};
use aurora_engine::{EngineError, ErrorClass, Isolation};
use aurora_runtime::Error as ClusterError;
use aurora_session::{Failure, Host, Next, Retry, Via, Waiter};
use aurora_sql_catalog::error::{OrSql, cluster_cause};
use aurora_sql_system::settings::Settings;

/// How often a statement is run again.
pub(super) const RETRIES_MAX: u64 = 12;

pub(super) fn retrying<T>(
    host: &dyn Host,
    isolation: Isolation,
    mut attempt: impl FnMut() -> Result<T>,
) -> Result<T> {
    let mut retry = Retry::new(RETRIES_MAX, false);
    loop {
        let error = match attempt() {
            Err(error) if is_transient(&error, isolation) => error,
            outcome => return outcome,
        };
        let pause = retry.failed(Failure::Retryable);
        if retry.next() != Next::Attempt {
            return Err(error);
        }
        let sleep = |interrupt: &dyn Fn() -> bool| {
            std::thread::sleep(pause);
            if interrupt() {
                Err(ClusterError::Interrupted)
            } else {
                Ok(())
            }
        };
        Via(host).block(sleep).or_sql()?;
    }
}

/// Like [`retrying`], for a statement that may change the state of a MySQL session. Each attempt starts from the same.
pub(super) fn retrying_statement<T>(
    host: &dyn Host,
    settings: &Settings,
    mut attempt: impl FnMut() -> Result<T>,
) -> Result<T> {
    let (checkpoint, mut is_repeated) = (settings.checkpoint(), false);
    retrying(host, settings.modes.isolation, || {
        if std::mem::replace(&mut is_repeated, true) {
            settings.return_to(checkpoint.as_ref());
        }
        attempt()
    })
}

/// Whether an error came from a concurrent schema change, a failover or a backtrack. Nothing was committed then.
pub(super) fn is_transient(error: &Error, isolation: Isolation) -> bool {
    use EngineError as E;
    match cluster_cause(error) {
        Some(ClusterError::WriterCrashed) => true,
        Some(ClusterError::Engine(error)) => match error {
            E::TableDropped { .. } | E::UnknownIndex { .. } => true,
            E::Deadlock { .. } | E::LockNotAvailable { .. } | E::LockTimeout { .. } => false,
            // PostgreSQL reports no conflicts at READ COMMITTED.
            E::WriteConflict { .. } | E::SerializationFailure { .. } => {
                isolation == Isolation::ReadCommitted
            }
            other => other.class() == ErrorClass::Retry,
        },
        _ => false,
    }
}
