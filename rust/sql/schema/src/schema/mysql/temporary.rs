//! Temporary tables. Each is in its session's temporary schema, and hides the table with its name and database.

use aurora_datum::Result;
use aurora_engine::SchemaChange;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::no_target;
use aurora_sql_catalog::{FullName, Guarded};
use aurora_sql_syntax::mysql::ddl::Path;

use super::fault;
use crate::schema::Ddl;

impl Ddl<'_> {
    /// The full name of an existing table, which may be a temporary one.
    pub(super) fn existing_name(&self, path: &[String]) -> Result<FullName> {
        self.check_not_host_table(path)?;
        self.path()
            .unless_hidden(self.full_name(path)?, &self.catalog()?)
    }

    /// The full name that a table is to get.
    pub(super) fn new_table_name(&self, path: &[String], is_temporary: bool) -> Result<FullName> {
        let name = self.full_name(path)?;
        match self.path().temporary_namesake(&name) {
            _ if !is_temporary => Ok(name),
            Some(own) => Ok(own),
            None => fault(
                1235,
                "a temporary table needs a session; run the statement on db.sql_session()",
            ),
        }
    }

    /// Locks the name of a new temporary table. Returns whether it is free.
    pub(super) fn claim_temporary_name(&self, name: &FullName) -> Result<bool> {
        let objects = self.objects()?;
        let database = objects
            .named(&FullName::new(&name.database, "", ""))
            .ok_or_else(|| no_target(&objects, name))?;
        self.require_mysql(
            &Guarded::Object(database.clone()),
            "CREATE TEMPORARY TABLES",
        )?;
        self.allow_format_10()?;
        Ok(self.edit().lock(&name.stored()).or_sql()?.is_none())
    }

    /// Nothing can depend on a temporary table.
    pub(super) fn drop_temporary_table(&self, name: &FullName) -> Result<()> {
        self.change(self.lock(&name.stored())?.name(), SchemaChange::Drop)
    }

    pub(super) fn drop_temporary_tables(&self, paths: &[Path], is_optional: bool) -> Result<()> {
        paths
            .iter()
            .try_for_each(|path| match self.existing_name(path)? {
                name if name.is_temporary() => self.drop_temporary_table(&name),
                name => self.unless_optional(
                    is_optional,
                    1051,
                    format!("Unknown table '{}.{}'", name.database, name.name),
                ),
            })
    }
}
