//! Keeps the values of rows out of an error, unless the session may read their table.
//!
//! A role that may only update a table could otherwise read it, by violating a check with each row.

use aurora_datum::{Error, Result};
use aurora_engine::EngineError;
use aurora_runtime::Error as ClusterError;
use aurora_session::{Host, Via};
use aurora_sql_catalog::error::{OrSql, cluster_cause};
use aurora_sql_catalog::predefined::READ_ALL_DATA;
use aurora_sql_catalog::{Catalog, EngineCatalog, Guarded, present_objects};
use aurora_sql_syntax::Privileges;
use aurora_sql_system::HIDDEN;

use super::connection::Session;

impl Session {
    #[cold]
    pub(super) fn redact(&self, error: Error, host: &dyn Host) -> Error {
        let mut cause = match cluster_cause(&error) {
            Some(ClusterError::Engine(cause)) if !self.settings.identity.is_admin() => {
                cause.clone()
            }
            _ => return error,
        };
        hide_values(&mut cause, &|table| {
            !self.may_read(table, host).unwrap_or(false)
        });
        match cluster_cause(&error) {
            Some(ClusterError::Engine(old)) if *old == cause => error,
            _ => Err::<(), _>(ClusterError::Engine(cause))
                .or_sql()
                .err()
                .unwrap_or(error),
        }
    }

    /// Whether the current user may read the committed table that has this name in the engine.
    fn may_read(&self, table: &str, host: &dyn Host) -> Result<bool> {
        let (db, waiter, user) = (
            &self.database.db,
            Via(host),
            self.settings.identity.current(),
        );
        let objects = present_objects(db, None, waiter)?;
        let catalog = EngineCatalog::seen_by(db, None, waiter)?;
        let table = catalog
            .table(table)?
            .map(|of| Guarded::Table(of.table().clone()));
        Ok(objects.role_of(user).is_some()
            && match table {
                Some(Guarded::Table(table)) if objects.is_limited_by_policies(user, &table) => {
                    false
                }
                Some(on) => objects.permits(user, &on, Privileges::SELECT),
                None => objects.has_privileges_of(user, READ_ALL_DATA),
            })
    }
}

fn hide_values(error: &mut EngineError, is_secret: &dyn Fn(&str) -> bool) {
    use EngineError as E;
    // The lock of a whole table has no key.
    let hide = |table: &str, key: &mut String| {
        if !key.is_empty() && is_secret(table) {
            HIDDEN.clone_into(key);
        }
    };
    match error {
        E::CheckViolation {
            table,
            key,
            got,
            row,
            ..
        } if is_secret(table) => {
            (*key, *got, *row) = (HIDDEN.into(), HIDDEN.into(), Box::default());
        }
        E::ExclusionViolation { table, rows, .. } if is_secret(table) => {
            rows.iter_mut().for_each(Vec::clear)
        }
        E::IndexExpr {
            table, key, got, ..
        } if is_secret(table) => {
            (*key, *got) = (HIDDEN.into(), HIDDEN.into());
        }
        E::DuplicateKey {
            table, key, parts, ..
        }
        | E::ParentMissing {
            table, key, parts, ..
        }
        | E::ParentReferenced {
            parent: table,
            key,
            parts,
            ..
        } if is_secret(table) => {
            (*key, *parts) = (HIDDEN.into(), Box::default());
        }
        E::SqlCall {
            table,
            member,
            message,
            ..
        } if is_secret(table) => {
            *message = format!("cannot compute \"{member}\": {HIDDEN}");
        }
        E::LoadDuplicate { table, key, .. }
        | E::RowTooLarge { table, key, .. }
        | E::WriteConflict { table, key, .. }
        | E::SerializationFailure {
            table, what: key, ..
        }
        | E::LockNotAvailable { table, key, .. }
        | E::LockTimeout { table, key, .. } => hide(table, key),
        E::Deadlock { cycle } => cycle
            .iter_mut()
            .for_each(|wait| hide(&wait.lock.table, &mut wait.lock.key)),
        E::RowViolation { source, .. } | E::LoadRow { source, .. } => {
            hide_values(source, is_secret)
        }
        _ => {}
    }
}
