//! CREATE, ALTER and DROP DATABASE.

use aurora_datum::Result;
use aurora_sql_catalog::{DEFAULT_DATABASE, FullName, Guarded, Object};
use aurora_sql_syntax::mysql::ddl::Encoding;

use super::fault;
use super::types::collation_of;
use crate::schema::Ddl;
use crate::schema::objects::Item;

impl Ddl<'_> {
    /// The full name of a database that may be changed. Without a name it is the session's.
    pub(super) fn database_name(&self, name: Option<&str>) -> Result<FullName> {
        let path = Vec::from_iter(name.into_iter().chain([""]).map(str::to_owned));
        Ok(FullName::new(&self.full_name(&path)?.database, "", ""))
    }

    pub(super) fn create_mysql_database(
        &self,
        name: &str,
        is_optional: bool,
        encoding: &Encoding,
    ) -> Result<()> {
        let full = self.database_name(Some(name))?;
        let inherited = self
            .logged()
            .map(|logged| &logged.server_collation)
            .or_else(|| self.settings.others.get("collation_server"))
            .filter(|_| encoding.charset.is_none() && encoding.collation.is_none());
        let inherited = inherited.map(|name| Encoding {
            charset: None,
            collation: Some(name.clone()),
        });
        let encoding = inherited.as_ref().unwrap_or(encoding);
        collation_of(self, encoding)?;
        self.require_new_database(name)
            .map_err(|error| error.mysql(1044))?;
        let objects = self.newest_objects()?;
        if objects.is_built_in_database(name) || objects.named(&full).is_some() {
            let message = format!("Can't create database '{name}'; database exists");
            return self.unless_optional(is_optional, 1007, message);
        }
        self.create_database(name, None)?;
        self.store_collation(&full, encoding)
    }

    pub(super) fn alter_mysql_database(
        &self,
        name: Option<&str>,
        encoding: &Encoding,
    ) -> Result<()> {
        let name = self.database_name(name)?;
        self.require_mysql(&self.container(&name)?, "ALTER")?;
        self.store_collation(&name, encoding)
    }

    fn store_collation(&self, name: &FullName, encoding: &Encoding) -> Result<()> {
        let (Some(collation), objects) = (collation_of(self, encoding)?, self.newest_objects()?)
        else {
            return Ok(());
        };
        if collation.is_recent() {
            self.allow_format_14()?;
        }
        objects.named(name).map_or(Ok(()), |database| {
            self.store(&Object {
                collation: Some(collation),
                ..Object::clone(database)
            })
        })
    }

    pub(super) fn drop_mysql_database(&self, name: &str, is_optional: bool) -> Result<()> {
        let full = self.database_name(Some(name))?;
        let found = || {
            let database = self.objects()?.named(&full).cloned();
            let check = |of| self.require_mysql(&Guarded::Object(of), "DROP");
            database.clone().map_or(Ok(()), check).map(|()| database)
        };
        self.newest_objects()?;
        let Some(database) = found()? else {
            let message = format!("Can't drop database '{name}'; database doesn't exist");
            return self.unless_optional(is_optional, 1008, message);
        };
        if name == DEFAULT_DATABASE {
            let message = format!("database '{name}' is the default one, and must stay");
            return fault(3552, message);
        }
        let tables = self.lock_within(name, "")?;
        self.leaving_children(&tables, || {
            self.in_database(DEFAULT_DATABASE, |ddl| {
                ddl.drop_items(&[Item::Object(database.oid)], false)
            })
        })
    }
}
