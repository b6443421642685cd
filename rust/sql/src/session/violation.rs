//! Completes the error of a statement or a commit for the session's client.

use aurora_datum::{Error, Field};
use aurora_engine::EngineError;
use aurora_runtime::Error as ClusterError;

use super::connection::Session;
use crate::catalog::mysql::{PRIMARY, member_name};
use crate::catalog::{Catalog, EngineCatalog};
use crate::error::cluster_cause;
use crate::execute::{Host, Via};

impl Session {
    /// Names the violated constraint, and hides the values that the session may not read.
    #[cold]
    pub(super) fn report(&self, error: Error, host: &dyn Host) -> Error {
        let constraint = match cluster_cause(&error) {
            Some(ClusterError::Engine(cause)) => self.violated_constraint(cause, host),
            _ => return error,
        };
        let error = self.redact(error, host);
        let reworded = self
            .settings
            .is_mysql()
            .then(|| self.duplicate_entry(&error, host));
        let error = reworded.flatten().unwrap_or(error);
        match constraint {
            Some(name) => error.with(Field::Constraint, name),
            None => error,
        }
    }

    /// A duplicate key in MySQL's words. Applications read the name of the key from them.
    fn duplicate_entry(&self, error: &Error, host: &dyn Host) -> Option<Error> {
        let ClusterError::Engine(EngineError::DuplicateKey {
            table,
            index,
            parts,
            ..
        }) = cluster_cause(error)?
        else {
            return None;
        };
        let catalog = EngineCatalog::seen_by(&self.database.db, None, Via(host)).ok()?;
        let table = catalog.table(table).ok()??;
        let name = index.as_ref().map_or_else(
            || PRIMARY.to_owned(),
            |index| member_name(table.table(), index),
        );
        let entry = parts.join("-");
        let message = format!(
            "Duplicate entry '{entry}' for key '{}.{name}'",
            table.short_name()
        );
        Some(Error::new(error.state(), message))
    }

    fn violated_constraint(&self, error: &EngineError, host: &dyn Host) -> Option<String> {
        use EngineError as E;
        match error {
            E::DuplicateKey {
                index: Some(constraint),
                ..
            }
            | E::CheckViolation { constraint, .. }
            | E::ParentMissing { constraint, .. }
            | E::ParentReferenced { constraint, .. } => Some(constraint.clone()),
            E::DuplicateKey { table, .. }
            | E::LoadDuplicate { table, .. }
            | E::LoadRepeat { table, .. } => self.key_name(table, host),
            E::RowBreaks { source, .. } | E::LoadRow { source, .. } => {
                self.violated_constraint(source, host)
            }
            _ => None,
        }
    }

    /// The engine's errors do not name a primary key. The table may be one that the open block has created.
    fn key_name(&self, table: &str, host: &dyn Host) -> Option<String> {
        let waiter = Via(host);
        let catalog = (self.block.as_ref())
            .and_then(|block| EngineCatalog::of(block.txn.as_ref()?, waiter).ok())
            .unwrap_or(EngineCatalog {
                db: &self.database.db,
                waiter,
                at: None,
                txn: None,
            });
        Some(catalog.table(table).ok()??.key_name.clone())
    }
}
