//! Completes the error of a statement or a commit for the session's client.

use aurora_datum::{Error, Field, SqlState};
use aurora_engine::EngineError;
use aurora_runtime::Error as ClusterError;
use aurora_session::{Host, Via};
use aurora_sql_catalog::error::cluster_cause;
use aurora_sql_catalog::mysql::{MySqlTable, PRIMARY, member_name, mysql_name};
use aurora_sql_catalog::{Catalog, EngineCatalog, FullName};
use aurora_sql_system::client::Event;
use aurora_sql_system::{Directory, HIDDEN, in_postgres_words};

use super::connection::Session;

impl Session {
    /// Words a violation as the session's dialect does, and hides the values that the session may not read.
    #[cold]
    pub(super) fn report(&self, error: Error, host: &dyn Host) -> Error {
        if error.state() == SqlState::DEADLOCK_DETECTED {
            self.settings.count_in_database(Event::Deadlock);
        }
        let context = error.field(Field::Context).map(str::to_owned);
        let error = context
            .into_iter()
            .fold(self.redact(error, host), |error, lines| {
                error.with(Field::Context, lines)
            });
        if self.settings.is_mysql() {
            if cluster_cause(&error).is_some()
                && aurora_sql_catalog::error::mysql_code(&error).0 == 1526
            {
                return Error::new(
                    error.state(),
                    "Table has no partition for value of a row; add one",
                )
                .mysql(1526);
            }
            return self
                .duplicate_entry(&error, host)
                .or_else(|| self.failed_foreign_key(&error, host))
                .unwrap_or(error);
        }
        if error.field(Field::DataType).is_some()
            && let Some(directory) = self.directory_for_errors(host)
        {
            return directory.with_domain_schema(error);
        }
        let cause = match cluster_cause(&error) {
            Some(ClusterError::Engine(cause)) => cause.clone(),
            _ => return error,
        };
        in_postgres_words(error, &cause, &|| self.directory_for_errors(host))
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
        let texts = parts
            .iter()
            .map(|part| format!("{:.64}", part.text.as_deref().unwrap_or("null")));
        let entry = match parts.is_empty() {
            true => HIDDEN.to_owned(),
            false => Vec::from_iter(texts).join("-"),
        };
        let message = format!(
            "Duplicate entry '{entry}' for key '{}.{name}'",
            table.short_name()
        );
        Some(Error::new(error.state(), message))
    }

    /// A violated foreign key in MySQL's words. Applications read its table and its columns from them.
    fn failed_foreign_key(&self, error: &Error, host: &dyn Host) -> Option<Error> {
        let ClusterError::Engine(cause) = cluster_cause(error)? else {
            return None;
        };
        let cause = match cause {
            EngineError::RowViolation { source, .. } | EngineError::LoadRow { source, .. } => {
                &**source
            }
            other => other,
        };
        let (number, action, table, constraint, parent, parts) = match cause {
            EngineError::ParentMissing {
                table,
                constraint,
                parent,
                parts,
                ..
            } => (
                1452,
                "add or update a child",
                table,
                constraint,
                parent,
                parts,
            ),
            EngineError::ParentReferenced {
                table,
                constraint,
                parent,
                parts,
                ..
            } => (
                1451,
                "delete or update a parent",
                table,
                constraint,
                parent,
                parts,
            ),
            _ => return None,
        };
        let catalog = EngineCatalog::seen_by(&self.database.db, None, Via(host)).ok()?;
        let find = |name: &str| Some(catalog.table(name).ok()??.table().clone());
        let (child, name) = (
            MySqlTable::of(&*find(table)?, &find).ok()?,
            FullName::of_stored(table),
        );

        let key = child
            .foreign_keys
            .iter()
            .find(|key| key.member.as_ref() == Some(constraint));
        let definition = match key {
            Some(key) => child.foreign_key_definition(key, &name.database),
            // The key that ALTER TABLE has failed to add is not in the catalog.
            None => format!(
                "CONSTRAINT {} FOREIGN KEY ({}) REFERENCES {}",
                mysql_name(constraint),
                Vec::from_iter(parts.iter().map(|part| mysql_name(&part.column))).join(", "),
                mysql_name(&FullName::of_stored(parent).name)
            ),
        };
        let message = format!(
            "Cannot {action} row: a foreign key constraint fails ({}.{}, {definition})",
            mysql_name(&name.database),
            mysql_name(&name.name)
        );
        Some(Error::new(error.state(), message).mysql(number))
    }

    /// The table of an error may be one that the open block has created.
    fn directory_for_errors(&self, host: &dyn Host) -> Option<Directory> {
        let seen_by = |txn| {
            let catalog = EngineCatalog::seen_by(&self.database.db, txn, Via(host)).ok()?;
            Directory::new(&catalog, &self.settings).ok()
        };
        seen_by(self.begun()).or_else(|| seen_by(None))
    }
}
