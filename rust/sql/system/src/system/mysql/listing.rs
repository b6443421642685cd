//! The databases, tables and views that a user may see.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Error, Modifier, Result, SqlState, Type};
use aurora_engine::Table;
use aurora_session::{Database, Host, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{
    Collation, MySqlColumn, MySqlDefault, MySqlGrant, MySqlTable, MySqlType, Scope, no_table,
};
use aurora_sql_catalog::{
    Actor, Catalog, DEFAULT_DATABASE, FullName, Guarded, INFORMATION_SCHEMA, MYSQL_DATABASE,
    Object, Objects, PERFORMANCE_SCHEMA, PUBLIC, View, declared_type,
};
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_syntax::{ObjectKind, Privileges};

use super::relations::Relation;
use crate::settings::Settings;
use crate::system::{Family, Locks, Sought};

/// What the rows of a relation are made from.
pub struct Listing<'a> {
    pub catalog: &'a dyn Catalog,
    pub objects: Arc<Objects>,
    pub settings: &'a Settings,
    pub db: &'a Database,
    pub host: &'a dyn Host,
    /// The database and the name that a SHOW gives.
    pub database: Option<&'a str>,
    pub name: Option<&'a str>,
    /// The only families that matter, and the names that have led to them.
    pub among: Option<(&'a [Arc<Family>], &'a Sought)>,
    /// Whether the sizes of tables may be read.
    pub wants_sizes: bool,
    pub locks: &'a dyn Fn() -> Result<Locks>,
}

/// A table or a view.
pub(super) struct Listed {
    pub name: FullName,
    /// `None` for a relation of a built-in database.
    pub source: Option<Guarded>,
    pub shape: Cow<'static, MySqlTable>,
}

impl Listed {
    pub fn table(&self) -> Option<&Arc<Table>> {
        match &self.source {
            Some(Guarded::Table(table)) => Some(table),
            _ => None,
        }
    }

    pub fn view(&self) -> Option<(&Object, &View)> {
        match &self.source {
            Some(Guarded::Object(object)) => Some((object, object.as_view()?)),
            _ => None,
        }
    }

    pub fn kind(&self) -> &'static str {
        match self.source {
            Some(Guarded::Table(_)) => "BASE TABLE",
            Some(_) => "VIEW",
            None if self.name.schema.is_empty() => "SYSTEM VIEW",
            None => "BASE TABLE",
        }
    }
}

/// A relation that has nothing but columns. Each has a name, a type, a collation, and whether it takes null.
pub(super) fn plain_shape(
    columns: impl Iterator<Item = (String, (MySqlType, Collation, bool))>,
) -> MySqlTable {
    let column = |(id, (name, (ty, collation, nullable)))| MySqlColumn {
        id,
        name,
        ty,
        collation,
        has_own_collation: false,
        digits: Default::default(),
        nullable,
        default: MySqlDefault::None,
        is_auto: false,
        sets_on_update: false,
        hidden: false,
        is_invisible: false,
        generated: None,
        generation_text: String::new(),
        comment: String::new(),
        sql_type: None,
    };
    MySqlTable {
        columns: (0..=u16::MAX).zip(columns).map(column).collect(),
        keys: Vec::new(),
        foreign_keys: Vec::new(),
        checks: Vec::new(),
        collation: Collation::DEFAULT,
        row_format: None,
        comment: String::new(),
    }
}

pub(super) fn nearest((ty, modifier): (Type, Modifier)) -> (MySqlType, Collation, bool) {
    let ty = MySqlType::of(ty, modifier);
    let collation = if ty.is_text() {
        Collation::CODE_POINTS
    } else {
        Collation::BINARY
    };
    (ty, collation, true)
}

fn listed_view(object: &Arc<Object>) -> Option<Listed> {
    let columns = object.as_view()?.columns.iter().map(|column| {
        let declared =
            || nearest(declared_type(&column.ty).unwrap_or((Type::Text, Modifier::None)));
        (
            column.name.clone(),
            column.mysql.clone().unwrap_or_else(declared),
        )
    });
    Some(Listed {
        name: object.name.clone(),
        source: Some(Guarded::Object(object.clone())),
        shape: Cow::Owned(plain_shape(columns)),
    })
}

fn listed_system(of: &'static Relation) -> Listed {
    Listed {
        name: of.full_name(),
        source: None,
        shape: Cow::Borrowed(of.shape()),
    }
}

impl Listing<'_> {
    pub(super) fn role(&self) -> Actor<'_> {
        self.settings.identity.current().into()
    }

    /// Whether the user has one of these privileges on a table or a view.
    pub(super) fn allows(&self, on: &Guarded, any_of: Privileges) -> bool {
        self.objects.permits(self.role(), on, any_of)
    }

    /// Whether the user owns an object, or has one of these of MySQL's privileges on it.
    pub(super) fn manages(&self, on: &Guarded, privileges: &[&str]) -> bool {
        let counts = |grant: &MySqlGrant| privileges.iter().any(|of| grant.has(of));
        self.objects.owns(self.role(), on)
            || Scope::around(on).is_some_and(|of| self.objects.has_grant(self.role(), &of, counts))
    }

    fn may_see(&self, on: &Guarded) -> bool {
        on.schema().schema == PUBLIC
            && (self.allows(on, on.kind().privileges())
                || self.manages(
                    on,
                    &["CREATE", "ALTER", "INDEX", "CREATE VIEW", "SHOW VIEW"],
                ))
    }

    /// Whether a relation belongs to a built-in database, and the user may see it.
    fn may_see_system(&self, of: &Relation) -> bool {
        let (database, objects) = (of.heading.database, &self.objects);
        database == INFORMATION_SCHEMA
            || objects.is_built_in_database(database)
                && (!of.heading.is_guarded
                    || objects.may_read_system_table(self.role(), &of.full_name()))
    }

    /// Whether the user has any privilege within a database.
    fn has_part_in(&self, database: &str) -> Result<bool> {
        let (role, objects) = (self.role(), &self.objects);
        let roles = objects.inherited(role);
        let scope = Scope::of_database(database);
        let container = |schema| {
            objects
                .schema(database, schema)
                .cloned()
                .map(Guarded::Object)
        };
        if objects.is_superuser(role)
            || objects.has_grant(role, &scope, MySqlGrant::is_for_databases)
            || (objects.with_grants_on(Some(database))).any(|of| roles.contains(&of.oid))
            || container("").is_some_and(|on| objects.owns(role, &on))
            || container(PUBLIC).is_some_and(|on| self.allows(&on, Privileges::CREATE))
        {
            return Ok(true);
        }
        let others = objects
            .within(database, PUBLIC)
            .filter(|of| of.as_view().is_some() || of.as_routine().is_some());
        let tables = self.catalog.tables()?.into_iter().map(Guarded::Table);
        let mut parts = tables.chain(others.cloned().map(Guarded::Object));
        let has_column = |on: &Guarded| on.rights().covers(&roles, &[], &|_, _| true);
        Ok(parts
            .any(|on| on.schema().database == database && (self.may_see(&on) || has_column(&on))))
    }

    /// Refuses a user who has no privilege within a database. Anyone may use the default one, which clients name unasked.
    pub fn check_access(&self, database: &str) -> Result<()> {
        let is_open = database == DEFAULT_DATABASE || self.objects.schema(database, "").is_none();
        if is_open || self.has_part_in(database)? {
            return Ok(());
        }
        let user = AccountName::of_role(self.settings.identity.current_user());
        let message = format!("Access denied for user {user} to database '{database}'");
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1044))
    }

    /// In the order of their names.
    pub(super) fn databases(&self) -> Result<Vec<String>> {
        let (role, mut names) = (self.role(), Vec::new());
        let sees_all = (self.objects).allows_at(role, &Scope::default(), "SHOW DATABASES");
        for object in self.objects.of_kind(ObjectKind::Database) {
            if sees_all || self.has_part_in(&object.name.database)? {
                names.push(object.name.database.clone());
            }
        }
        names.extend([INFORMATION_SCHEMA, PERFORMANCE_SCHEMA].map(str::to_owned));
        if self
            .objects
            .allows_at(role, &Scope::of_database(MYSQL_DATABASE), "SELECT")
        {
            names.push(MYSQL_DATABASE.to_owned());
        }
        names.sort();
        names.dedup();
        Ok(names)
    }

    /// The full name of what a SHOW is about. Its database must exist.
    pub(super) fn subject(&self) -> Result<FullName> {
        let parts = self
            .database
            .into_iter()
            .chain([self.name.unwrap_or_default()]);
        let name = self
            .settings
            .path
            .mysql_name(&Vec::from_iter(parts.map(str::to_owned)))?;
        let is_built_in =
            name.schema.is_empty() || self.objects.is_built_in_database(&name.database);
        match is_built_in || self.objects.named(&name.sibling("")).is_some() {
            true => Ok(name),
            false => Err(no_table(&self.objects, &name)),
        }
    }

    /// The tables and views of one database or of all, in the order of their names.
    pub(super) fn relations(&self, database: Option<&str>) -> Result<Vec<Listed>> {
        let (list, mut all) = (self.catalog.table_list()?, Vec::new());
        let (tables, objects): (Vec<_>, Vec<_>) = match self.among {
            Some((families, _)) => (
                families
                    .iter()
                    .filter_map(|of| of.table().cloned())
                    .collect(),
                Vec::from_iter(
                    families
                        .iter()
                        .filter_map(|of| self.objects.get(of.head().oid)),
                ),
            ),
            None => (list.to_vec(), self.objects.all().collect()),
        };
        let is_wanted = |on: Guarded| {
            database.is_none_or(|name| on.schema().database == name) && self.may_see(&on)
        };
        for table in tables
            .iter()
            .filter(|table| is_wanted(Guarded::Table(Arc::clone(table))))
        {
            all.push(Listed {
                name: FullName::of_stored(&table.name),
                source: Some(Guarded::Table(table.clone())),
                shape: Cow::Owned(MySqlTable::of(table, &|name| list.get(name).cloned())?),
            });
        }
        let views = objects
            .into_iter()
            .filter(|of| of.as_view().is_some() && is_wanted(Guarded::Object(Arc::clone(of))));
        all.extend(views.filter_map(listed_view));
        let built_in = Relation::all().iter().filter(|of| {
            database.is_none_or(|name| name == of.heading.database)
                && self
                    .among
                    .is_none_or(|(_, sought)| sought.admits_name(of.heading.name))
                && self.may_see_system(of)
        });
        all.extend(built_in.map(listed_system));
        all.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(all)
    }

    /// Those of the database that a SHOW is about.
    pub(super) fn shown_relations(&self) -> Result<Vec<Listed>> {
        let database = self.subject()?.database;
        self.check_access(&database)?;
        self.relations(Some(&database))
    }

    /// The one that a SHOW names.
    pub(super) fn shown_relation(&self) -> Result<Listed> {
        let name = self
            .settings
            .path
            .unless_hidden(self.subject()?, self.catalog)?;
        let is_built_in =
            name.schema.is_empty() || self.objects.is_built_in_database(&name.database);
        let system = Relation::named(&name.database, &name.name)
            .filter(|_| is_built_in && !name.is_temporary());
        let found = if name.schema.is_empty() || system.is_some() {
            system.map(listed_system)
        } else if let Some(table) = self.catalog.table(&name.stored())? {
            let find = |name: &str| Some(self.catalog.table(name).ok()??.table().clone());
            Some(Listed {
                name: name.clone(),
                source: Some(Guarded::Table(table.table().clone())),
                shape: Cow::Owned(MySqlTable::of(table.table(), &find)?),
            })
        } else {
            self.objects.named(&name).and_then(listed_view)
        };
        let found = found.ok_or_else(|| no_table(&self.objects, &name))?;
        let is_hidden = system.is_some_and(|of| !self.may_see_system(of))
            || found.source.as_ref().is_some_and(|on| !self.may_see(on));
        if is_hidden && !name.is_temporary() {
            let user = self.settings.identity.current_user();
            let message = format!(
                "SELECT command denied to user '{user}' for table '{}'",
                name.name
            );
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        Ok(found)
    }

    /// The next value of its auto-increment column, if it has one.
    pub(super) fn next_number_of(&self, of: &Listed) -> Result<Option<i64>> {
        let numbered = of
            .table()
            .filter(|_| of.shape.columns.iter().any(|column| column.is_auto));
        numbered
            .map(|table| Ok(self.db.peek_counter(Via(self.host), table).or_sql()?.0))
            .transpose()
    }
}
