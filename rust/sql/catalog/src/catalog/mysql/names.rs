//! The names of tables in MySQL's dialect. A MySQL database is a database's schema `public`.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_syntax::Dialect;
use aurora_sql_syntax::error::syntax_error;

use super::collation::Collation;
use super::undescribed::omitted_object;
use crate::catalog::{Catalog, FullName, INFORMATION_SCHEMA, Objects, PUBLIC, SearchPath};

impl SearchPath {
    /// The name of the session's temporary table that would hide a table. `None` if the session has never had one.
    pub fn temporary_namesake(&self, name: &FullName) -> Option<FullName> {
        let schema = self
            .temporary
            .as_ref()
            .filter(|_| self.dialect == Dialect::MySql)?;
        Some(FullName::new(&name.database, &schema.name, &name.name))
    }

    /// The name of the temporary table that hides a table, or else the table's own.
    pub fn unless_hidden(&self, name: FullName, catalog: &dyn Catalog) -> Result<FullName> {
        Ok(match self.temporary_namesake(&name) {
            Some(own) if catalog.table(&own.stored())?.is_some() => own,
            _ => name,
        })
    }

    /// What `table` or `database.table` stands for. A relation of `information_schema` has no schema.
    pub fn mysql_name(&self, parts: &[String]) -> Result<FullName> {
        let (database, name) = match parts {
            [name] => (&self.database, name),
            [database, name] => (database, name),
            _ => {
                return syntax_error(format!("the name {} has too many parts", parts.join(".")));
            }
        };
        if database.is_empty() {
            let message =
                "No database selected; run USE, or put the database before the table's name";
            return Err(Error::new(SqlState::INVALID_CATALOG_NAME, message).mysql(1046));
        }
        Ok(match database.eq_ignore_ascii_case(INFORMATION_SCHEMA) {
            true => FullName::new(INFORMATION_SCHEMA, "", name),
            false => FullName::new(database, PUBLIC, name),
        })
    }
}

impl Objects {
    /// The collation of the tables that MySQL's dialect creates in a database.
    pub fn collation_of(&self, database: &str) -> Collation {
        let found = self.named(&FullName::new(database, "", ""));
        found
            .and_then(|of| of.collation)
            .unwrap_or(Collation::DEFAULT)
    }
}

/// The same as [`no_table`], for a statement that would create or change the object.
pub fn no_target(objects: &Objects, name: &FullName) -> Error {
    if !objects.is_built_in_database(&name.database) {
        return no_table(objects, name);
    }
    let message = format!(
        "Database '{}' is built in, and cannot be changed; use another database",
        name.database
    );
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1044)
}

/// The error for a table that does not exist, or whose database does not.
pub fn no_table(objects: &Objects, name: &FullName) -> Error {
    let FullName {
        database,
        schema,
        name: table,
    } = name;
    if let Some(error) = omitted_object(objects, name) {
        error
    } else if schema.is_empty() {
        let message = format!("Unknown table '{table}' in {database}");
        Error::new(SqlState::UNDEFINED_TABLE, message).mysql(1109)
    } else if objects.named(&name.sibling("")).is_none() && !objects.is_built_in_database(database)
    {
        Error::new(
            SqlState::INVALID_CATALOG_NAME,
            format!("Unknown database '{database}'"),
        )
    } else {
        Error::new(
            SqlState::UNDEFINED_TABLE,
            format!("Table '{database}.{table}' doesn't exist"),
        )
    }
}
