//! The full names of objects, and the schemas in which a session looks for a short one.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Error, NAME_BYTES_MAX, Result, SqlMode, Styles, Zone};
use aurora_engine::{QUALIFIED_PREFIX, TEMPORARY_PREFIX};
use aurora_sql_syntax::error::syntax_error;
use aurora_sql_syntax::{Dialect, split_names};
use serde::{Deserialize, Serialize};

use super::mysql::Collation;
use super::temporary::TemporarySchema;

/// The database and the schema of the Python API's tables.
pub const DEFAULT_DATABASE: &str = "aurora";
/// Clients connect to it to create and drop the others. Unless it has been created, it has no schema and takes none.
pub const MAINTENANCE_DATABASE: &str = "postgres";
/// MySQL's own database. It is empty here, but `mysqldump --all-databases` silently dumps nothing unless it is listed.
pub const MYSQL_DATABASE: &str = "mysql";
/// Another of its built-in databases.
pub const PERFORMANCE_SCHEMA: &str = "performance_schema";
pub const PUBLIC: &str = "public";
pub const PG_CATALOG: &str = "pg_catalog";
pub const INFORMATION_SCHEMA: &str = "information_schema";
/// The name and the OID of the built-in superuser.
pub const USER: &str = "admin";
pub const ADMIN: u32 = 10;

/// A role that a session acts as. The default is the built-in superuser.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct User {
    pub oid: u32,
    pub name: Cow<'static, str>,
    /// Of a session of MySQL: those of its roles that are active. Anything else has its default roles.
    pub active_roles: Option<Arc<[u32]>>,
}

impl Default for User {
    fn default() -> User {
        User {
            oid: ADMIN,
            name: Cow::Borrowed(USER),
            active_roles: None,
        }
    }
}

pub fn is_system_schema(schema: &str) -> bool {
    schema == PG_CATALOG || schema == INFORMATION_SCHEMA
}

/// A schema has an empty `name`, and a database an empty `schema` too. A role has only a `name`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct FullName {
    /// The database.
    pub database: String,
    /// The schema in it.
    pub schema: String,
    /// The name in that schema.
    pub name: String,
}

impl FullName {
    /// The name with these parts.
    pub fn new(database: &str, schema: &str, name: &str) -> FullName {
        FullName {
            database: database.to_owned(),
            schema: schema.to_owned(),
            name: name.to_owned(),
        }
    }

    /// A role belongs to no database.
    pub fn of_role(name: &str) -> FullName {
        FullName::new("", "", name)
    }

    /// Whether it names a schema or something in it. The empty schema stands for the whole database.
    pub fn is_within(&self, database: &str, schema: &str) -> bool {
        self.database == database && (schema.is_empty() || self.schema == schema)
    }

    /// Another name in the same schema. The empty one names the schema.
    pub fn sibling(&self, name: &str) -> FullName {
        FullName::new(&self.database, &self.schema, name)
    }

    /// The name without what contains the object.
    pub fn last(&self) -> &str {
        [&self.name, &self.schema]
            .into_iter()
            .find(|part| !part.is_empty())
            .unwrap_or(&self.database)
    }

    /// The name of such a table in the engine.
    pub fn stored(&self) -> String {
        // A reserved name gets the prefix too, so that it cannot reach a table of the engine.
        if self.database == DEFAULT_DATABASE
            && self.schema == PUBLIC
            && !self.name.starts_with("aurora.")
        {
            return self.name.clone();
        }
        let escaped = |part: &str| part.replace('%', "%25").replace('.', "%2E");
        if self.is_temporary() {
            return format!(
                "{TEMPORARY_PREFIX}{}.{}.{}",
                self.schema,
                escaped(&self.database),
                self.name
            );
        }
        format!(
            "{QUALIFIED_PREFIX}{}.{}.{}",
            escaped(&self.database),
            escaped(&self.schema),
            self.name
        )
    }

    /// The reverse of [`FullName::stored`].
    pub fn of_stored(stored: &str) -> FullName {
        let (database, schema, name) = stored_parts(stored);
        let plain = |part: &str| part.replace("%2E", ".").replace("%25", "%");
        FullName::new(&plain(database), &plain(schema), name)
    }
}

fn stored_parts(stored: &str) -> (&str, &str, &str) {
    let qualified = || {
        let (database, rest) = stored.strip_prefix(QUALIFIED_PREFIX)?.split_once('.')?;
        rest.split_once('.')
            .map(|(schema, name)| (database, schema, name))
    };
    let temporary = || {
        let (schema, rest) = stored.strip_prefix(TEMPORARY_PREFIX)?.split_once('.')?;
        rest.split_once('.')
            .map(|(database, name)| (database, schema, name))
    };
    qualified()
        .or_else(temporary)
        .unwrap_or((DEFAULT_DATABASE, PUBLIC, stored))
}

/// The name within its schema of the table that the engine calls `stored`.
pub fn short_name(stored: &str) -> &str {
    stored_parts(stored).2
}

/// The setting `aurora_access_paths`: when a plan uses keys and indexes.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
pub enum AccessPaths {
    /// Never: it scans, sorts and hashes whole tables.
    Off,
    /// Where they cost less.
    #[default]
    On,
    /// Wherever they apply.
    Force,
}

/// What gives the text of a statement its meaning: a session's dialect, its database, and its setting `search_path`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SearchPath {
    pub dialect: Dialect,
    /// MySQL's `sql_mode`.
    pub sql_mode: SqlMode,
    /// The collation of MySQL's literals.
    pub collation: Collation,
    /// The user variables of the latest statement that has any, if their text is in another collation. A null has
    /// `binary`.
    pub variable_collations: Vec<(String, Collation)>,
    /// The styles in which literals are read.
    pub styles: Styles,
    /// The session's time zone, which gives abbreviations their meaning.
    pub zone: Zone,
    /// It changes no meaning, but plans are cached by their path.
    pub access_paths: AccessPaths,
    /// The current user. It is what `$user` stands for, and the search skips the schemas that it may not use.
    pub user: User,
    pub database: String,
    pub text: String,
    /// They need not exist.
    pub schemas: Vec<String>,
    /// Set once the session has asked for a temporary object.
    pub temporary: Option<Arc<TemporarySchema>>,
    /// Whether the session reads the past. Its catalog has the roles of that time, so only the present ones can say
    /// who may use a schema and who bypasses policies.
    pub is_past: bool,
    /// Whether the session has logged in, and so sees no table of the embedding program.
    pub is_remote: Unkeyed<bool>,
}

/// A part of a path that no cached plan depends on. Paths that differ only in it are equal, and share their plans.
#[derive(Clone, Copy, Debug)]
pub struct Unkeyed<T>(pub T);

impl<T> PartialEq for Unkeyed<T> {
    fn eq(&self, _: &Unkeyed<T>) -> bool {
        true
    }
}

impl<T> Eq for Unkeyed<T> {}

impl<T> std::hash::Hash for Unkeyed<T> {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl Default for SearchPath {
    fn default() -> SearchPath {
        SearchPath {
            dialect: Dialect::Postgres,
            sql_mode: SqlMode::default(),
            collation: Collation::DEFAULT,
            variable_collations: Vec::new(),
            styles: Styles::default(),
            zone: Zone::utc(),
            access_paths: AccessPaths::On,
            user: User::default(),
            database: DEFAULT_DATABASE.to_owned(),
            text: "\"$user\", public".to_owned(),
            schemas: vec![USER.to_owned(), PUBLIC.to_owned()],
            temporary: None,
            is_past: false,
            is_remote: Unkeyed(false),
        }
    }
}

impl SearchPath {
    /// Another path in the same database. `None` if the text is no list of names.
    pub fn with_text(&self, text: &str) -> Option<SearchPath> {
        let named = |schema: String| {
            if schema == "$user" {
                self.user.name.to_string()
            } else {
                schema
            }
        };
        Some(SearchPath {
            text: text.to_owned(),
            schemas: split_names(text, ',')?.into_iter().map(named).collect(),
            ..self.clone()
        })
    }

    /// The same setting for another user.
    pub fn for_user(&self, user: &User) -> SearchPath {
        let path = SearchPath {
            user: user.clone(),
            ..self.clone()
        };
        path.with_text(&self.text).unwrap_or(path)
    }

    pub fn name(&self, schema: &str, name: &str) -> FullName {
        FullName::new(&self.database, schema, name)
    }

    /// The schema, if one is given, and the last part of a name.
    pub fn split<'p>(&'p self, parts: &'p [String]) -> Result<(Option<&'p str>, &'p str)> {
        match parts {
            [name] => Ok((None, name)),
            [schema, name] => Ok((Some(self.resolve_schema(schema)), name)),
            [database, schema, name] if *database == self.database => {
                Ok((Some(self.resolve_schema(schema)), name))
            }
            [_, _, _] => Err(Error::unsupported("a reference to another database")),
            _ => syntax_error(format!("the name {} has too many parts", parts.join("."))),
        }
    }
}

/// Joins the parts, and shortens the longer of the first two until the name fits.
pub fn generated_name(table: &str, columns: &str, suffix: &str) -> String {
    let (mut table, mut columns) = (table.to_owned(), columns.to_owned());
    let room = NAME_BYTES_MAX - suffix.len() - 1 - usize::from(!columns.is_empty());
    while table.len() + columns.len() > room {
        if table.len() > columns.len() {
            table.pop()
        } else {
            columns.pop()
        };
    }
    match columns.is_empty() {
        true => format!("{table}_{suffix}"),
        false => format!("{table}_{columns}_{suffix}"),
    }
}
