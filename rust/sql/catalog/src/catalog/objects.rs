//! Databases, schemas, views, sequences, enums and roles. Each is a row of one internal table.
//!
//! Every change of a row also changes that table's definition. So a definition stands for one set of objects, which is
//! decoded once, and plans depend on it as they do on any table.

use std::sync::{Arc, LazyLock};

use aurora_datum::{
    Definition, Domain, EnumType, Error, Extension, Result, SqlState, Type, UserType,
};
use aurora_engine::{INTERNAL_PREFIX, INTERNAL_TEMPORARY_PREFIX};
use aurora_page::Value;
use aurora_sql_syntax::{Dialect, ObjectKind, Privileges, Securable};
use serde::{Deserialize, Serialize};

use super::collation::Locale;
use super::config::Config;
use super::guarded::Guarded;
use super::mysql::{Collation, MySqlType};
use super::names::{
    ADMIN, DEFAULT_DATABASE, FullName, INFORMATION_SCHEMA, MAINTENANCE_DATABASE, MYSQL_DATABASE,
    PERFORMANCE_SCHEMA, PG_CATALOG, PUBLIC, SearchPath, USER, User, is_system_schema,
};
pub use super::object_set::Objects;
use super::predefined;
use super::publications::Publication;
use super::rights::Rights;
use super::role::Role;
use super::routines::Routine;
use super::sequence::Sequence;
use super::subscriptions::Subscription;
use super::temporary::{PG_TEMP, TemporarySchema};
use super::text_search::{DictionarySource, Mapping};
use super::triggers::Trigger;

pub use aurora_session::OBJECTS_TABLE;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Object {
    pub oid: u32,
    pub name: FullName,
    pub comment: Option<String>,
    pub body: ObjectBody,
    #[serde(default, skip_serializing_if = "Rights::is_default")]
    pub rights: Rights,
    #[serde(default, skip_serializing_if = "Config::is_default")]
    pub config: Config,
    /// Of a database: the default for the tables that MySQL's dialect creates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<Collation>,
    /// Of a view, in the order of their names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub triggers: Vec<Trigger>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ObjectBody {
    Database,
    Schema,
    Extension,
    Collation(Locale),
    /// Its name has no schema.
    Publication(Publication),
    SearchConfiguration(Mapping),
    SearchDictionary(DictionarySource),
    View(View),
    /// With the stable id of the table and the id of the column that own it.
    Sequence(Sequence, Option<(u64, u16)>),
    Enum(Vec<String>),
    /// A domain or a composite type.
    Type(#[serde(with = "super::user_types")] Definition),
    Role(Role),
    Routine(#[serde(with = "super::routines")] Arc<Routine>),
    /// Its name has a database and no schema.
    Subscription(Box<Subscription>),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct View {
    pub query: String,
    pub columns: Vec<ViewColumn>,
    pub uses: Vec<Use>,
    /// Its query is in MySQL's dialect, and its names are looked up again whenever it is used.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_mysql: bool,
    /// `*` lists the columns of a join with USING in MySQL's order, and not in the standard's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_mysql_join_order: bool,
    /// That of the connection which made it, for its literals. Without one, they take any collation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mysql_collation: Option<Collation>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_option: Option<CheckOption>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_barrier: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_invoker: Option<bool>,
    /// For the catalog: the positions of the columns that a change could set when the view was defined.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writable: Vec<usize>,
}

/// The conditions that a row must meet if it is written through a view.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum CheckOption {
    /// Those of the view itself.
    Local,
    /// Also those of all views below it.
    Cascaded,
}

impl View {
    /// The value of `pg_class.reloptions`.
    pub fn options(&self) -> Option<aurora_datum::Datum> {
        let options = [
            self.security_barrier
                .map(|flag| format!("security_barrier={flag}")),
            self.security_invoker
                .map(|flag| format!("security_invoker={flag}")),
            self.check_option
                .map(|of| format!("check_option={}", of.name())),
        ];
        let options = Vec::from_iter(options.into_iter().flatten().map(aurora_datum::Datum::text));
        (!options.is_empty()).then(|| aurora_datum::Array::new(options).into())
    }

    /// Whether its conditions are tested before any of its user's that could reveal a row.
    pub fn is_barrier(&self) -> bool {
        self.security_barrier == Some(true)
    }

    /// Whether it reads its relations as the current user, and not as its owner.
    pub fn is_invoker(&self) -> bool {
        self.security_invoker == Some(true)
    }
}

impl CheckOption {
    pub fn name(self) -> &'static str {
        match self {
            CheckOption::Local => "local",
            CheckOption::Cascaded => "cascaded",
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ViewColumn {
    pub name: String,
    /// As a table's column declares it.
    pub ty: String,
    pub comment: Option<String>,
    /// In a view of MySQL's dialect: its type, its collation, and whether it can be null.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mysql: Option<(MySqlType, Collation, bool)>,
    /// What a change through the view uses in place of the table's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default: Option<String>,
}

/// What a name in a stored text stood for when that was stored. It keeps that meaning under any new name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Use {
    pub written: Vec<String>,
    pub name: FullName,
    pub target: Used,
    /// The columns that the relation had then.
    pub columns: Vec<UsedColumn>,
}

impl Use {
    /// The use of a row type or a composite type whose fields a text reads. No name is written for it.
    pub fn of_fields(name: FullName, target: Used, columns: Vec<UsedColumn>) -> Use {
        Use {
            written: vec![String::new()],
            name,
            target,
            columns,
        }
    }

    pub fn is_of_fields(&self) -> bool {
        self.written == [""]
    }

    /// Adds it to the uses of the same text, or only the columns that it reads.
    pub fn add_to(self, all: &mut Vec<Use>) {
        let is_same = |of: &Use| (&of.written, of.target) == (&self.written, self.target);
        match all.iter().position(is_same) {
            Some(at) => (all[at].columns.iter_mut().zip(&self.columns))
                .for_each(|(known, column)| known.is_read |= column.is_read),
            None => all.push(self),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Used {
    /// By stable id.
    Table(u64),
    /// A view or a sequence.
    Relation(u32),
    Type(u32),
    Collation(u32),
    SearchConfiguration(u32),
    System,
    /// A user's cast that an unquoted body applies without writing it.
    Cast(u32),
    /// The constraint after ON CONFLICT in such a body, by the stable id of its table. It has no id of its own, so a
    /// rename changes the name in its use.
    Constraint(u64),
}

impl Used {
    pub fn is_relation_or_type(self) -> bool {
        matches!(
            self,
            Used::Table(_) | Used::Relation(_) | Used::Type(_) | Used::System
        )
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UsedColumn {
    pub name: String,
    /// In a view, its position.
    pub id: u16,
    pub is_read: bool,
}

impl Object {
    pub fn new(oid: u32, name: FullName, body: ObjectBody) -> Object {
        Object {
            oid,
            name,
            comment: None,
            body,
            rights: Rights::default(),
            config: Config::default(),
            collation: None,
            triggers: Vec::new(),
        }
    }

    pub fn with_name(&self, name: FullName) -> Object {
        Object {
            name,
            ..self.clone()
        }
    }

    pub fn with_body(&self, body: ObjectBody) -> Object {
        Object {
            body,
            ..self.clone()
        }
    }

    pub fn kind(&self) -> ObjectKind {
        match self.body {
            ObjectBody::Database => ObjectKind::Database,
            ObjectBody::Schema => ObjectKind::Schema,
            ObjectBody::Extension => ObjectKind::Extension,
            ObjectBody::Collation(_) => ObjectKind::Collation,
            ObjectBody::Publication(_) => ObjectKind::Publication,
            ObjectBody::SearchConfiguration(_) => ObjectKind::SearchConfiguration,
            ObjectBody::SearchDictionary(_) => ObjectKind::SearchDictionary,
            ObjectBody::View(_) => ObjectKind::View,
            ObjectBody::Sequence(..) => ObjectKind::Sequence,
            ObjectBody::Type(_) | ObjectBody::Enum(_) => ObjectKind::Type,
            ObjectBody::Role(_) => ObjectKind::Role,
            ObjectBody::Routine(_) => ObjectKind::Function,
            ObjectBody::Subscription(_) => ObjectKind::Subscription,
        }
    }

    /// Which privileges it has. Nothing can be granted on a role.
    pub fn securable(&self) -> Securable {
        match self.body {
            ObjectBody::Database => Securable::Database,
            ObjectBody::Schema => Securable::Schema,
            ObjectBody::Routine(_) => Securable::Function,
            ObjectBody::Collation(_)
            | ObjectBody::Publication(_)
            | ObjectBody::SearchConfiguration(_)
            | ObjectBody::SearchDictionary(_) => Securable::Type,
            ObjectBody::Subscription(_) => Securable::Type,
            ObjectBody::View(_) => Securable::Table,
            ObjectBody::Sequence(..) => Securable::Sequence,
            ObjectBody::Type(_)
            | ObjectBody::Enum(_)
            | ObjectBody::Role(_)
            | ObjectBody::Extension => Securable::Type,
        }
    }

    /// Whether it is a schema `public` without grants of its own. Everyone may use such a schema.
    pub fn is_plain_public(&self) -> bool {
        self.kind() == ObjectKind::Schema
            && self.name.schema == PUBLIC
            && self.rights.grants.is_none()
    }

    pub fn as_role(&self) -> Option<&Role> {
        if let ObjectBody::Role(role) = &self.body {
            Some(role)
        } else {
            None
        }
    }

    pub fn as_user(&self) -> User {
        User {
            oid: self.oid,
            name: self.name.name.clone().into(),
            active_roles: None,
        }
    }

    pub fn as_view(&self) -> Option<&View> {
        if let ObjectBody::View(view) = &self.body {
            Some(view)
        } else {
            None
        }
    }

    pub fn as_domain(&self) -> Option<&Domain> {
        match &self.body {
            ObjectBody::Type(Definition::Domain(domain)) => Some(domain),
            _ => None,
        }
    }

    pub fn as_type(&self) -> Option<Type> {
        let (oid, name) = (self.oid, &self.name.name);
        match &self.body {
            ObjectBody::Type(definition) => Some(UserType::intern(oid, name, definition)),
            ObjectBody::Extension => Extension::type_of(name),
            ObjectBody::Enum(labels) => Some(Type::Enum(EnumType::intern(oid, name, labels))),
            _ => None,
        }
    }

    /// The type that it stands for under a written name. Only an extension has several.
    pub fn type_called(&self, parts: &[String]) -> Option<Type> {
        match self.body {
            ObjectBody::Extension => Extension::type_of(parts.last()?),
            _ => self.as_type(),
        }
    }

    pub fn types(&self) -> Vec<Type> {
        match self.body {
            ObjectBody::Extension => Extension::types(&self.name.name).collect(),
            _ => Vec::from_iter(self.as_type()),
        }
    }

    pub(super) fn name_parts(&self) -> [&str; 3] {
        [&self.name.database, &self.name.schema, &self.name.name]
    }

    pub fn row(&self) -> Vec<Value> {
        let json =
            serde_json::to_string(self).expect("an object has no maps, so it is always JSON");
        vec![Value::Int(self.oid.into()), Value::Text(json)]
    }
}

/// The name that is locked for an object. A sequence has a table of this name for its counter.
pub fn internal_name(oid: u32) -> String {
    match TemporarySchema::containing(oid) {
        Some(schema) => format!("{INTERNAL_TEMPORARY_PREFIX}{schema}.{oid}"),
        None => format!("{INTERNAL_PREFIX}{oid}"),
    }
}

/// PostgreSQL's comment on a new schema `public`. `pg_dump` takes any other for a change.
pub const PUBLIC_COMMENT: &str = "standard public schema";

/// What a cluster has before its first object, with PostgreSQL's OIDs.
static INITIAL: LazyLock<Arc<Objects>> = LazyLock::new(|| {
    let object =
        |oid, schema, body| Object::new(oid, FullName::new(DEFAULT_DATABASE, schema, ""), body);
    Arc::new(Objects::new(vec![
        object(5, "", ObjectBody::Database),
        Object {
            comment: Some(PUBLIC_COMMENT.to_owned()),
            rights: Rights::owned_by(predefined::DATABASE_OWNER),
            ..object(2200, PUBLIC, ObjectBody::Schema)
        },
    ]))
});

/// The maintenance database as the catalog shows it until it is created. No stored object has its OID.
static MAINTENANCE: LazyLock<Arc<Object>> = LazyLock::new(|| {
    Arc::new(Object::new(
        4,
        FullName::new(MAINTENANCE_DATABASE, "", ""),
        ObjectBody::Database,
    ))
});

impl Objects {
    pub(super) fn new(objects: Vec<Object>) -> Objects {
        let mut all = Objects::default();
        // Each is stored only once it has been changed, and then replaces this one.
        let roles = predefined::roles().chain([(ADMIN, USER, Role::admin())]);
        let built_in =
            |(oid, name, role)| Object::new(oid, FullName::of_role(name), ObjectBody::Role(role));
        for object in roles.map(built_in).chain(objects) {
            all.replace(object.oid, Some(object));
        }
        all
    }

    /// Stores an object as it was read, or removes the one with an OID.
    pub(super) fn replace(&mut self, oid: u32, mut object: Option<Object>) {
        if let Some(public) = object.as_mut().filter(|object| object.is_plain_public()) {
            public.rights = public
                .rights
                .clone()
                .shared(Securable::Schema, Privileges::USAGE);
        }
        self.set(oid, object.map(Arc::new));
    }

    pub fn initial() -> Arc<Objects> {
        INITIAL.clone()
    }

    /// The database, schema, view or sequence with this name.
    pub fn named(&self, name: &FullName) -> Option<&Arc<Object>> {
        self.find([&name.database, &name.schema, &name.name], false)
    }

    pub fn named_type(&self, name: &FullName) -> Option<&Arc<Object>> {
        self.find([&name.database, &name.schema, &name.name], true)
            .or_else(|| {
                let extension =
                    self.extension(&name.database, Extension::type_of(&name.name)?.extension()?);
                extension.filter(|of| of.name.schema == name.schema)
            })
    }

    pub fn schema(&self, database: &str, schema: &str) -> Option<&Arc<Object>> {
        self.find([database, schema, ""], false)
    }

    /// Types have their own names.
    fn find(&self, name: [&str; 3], is_type: bool) -> Option<&Arc<Object>> {
        self.with_name(name).find(|of| match of.kind() {
            ObjectKind::Function | ObjectKind::Collation => false,
            kind if kind.is_of_text_search() => false,
            ObjectKind::Subscription => false,
            ObjectKind::Extension => is_type && of.as_type().is_some(),
            kind => (kind == ObjectKind::Type) == is_type,
        })
    }

    /// Collations have their own names too.
    pub(super) fn collation_at(&self, name: [&str; 3]) -> Option<&Arc<Object>> {
        self.with_name(name)
            .find(|of| of.kind() == ObjectKind::Collation)
    }

    /// The overloads of a routine in one schema.
    pub fn routines_at(&self, name: &FullName) -> Vec<Arc<Object>> {
        let parts: [&str; 3] = [&name.database, &name.schema, &name.name];
        self.with_name(parts)
            .filter(|of| of.kind() == ObjectKind::Function)
            .cloned()
            .collect()
    }

    /// Whether a name stands for MySQL's `mysql` or `performance_schema`. A stored database of that name hides it.
    pub fn is_built_in_database(&self, name: &str) -> bool {
        matches!(name, MYSQL_DATABASE | PERFORMANCE_SCHEMA) && self.schema(name, "").is_none()
    }

    /// Refuses a path whose database does not exist. Each dialect has some that are not stored.
    pub fn check_database(&self, path: &SearchPath) -> Result<()> {
        let is_built_in = match path.dialect {
            Dialect::Postgres => path.database == MAINTENANCE_DATABASE,
            Dialect::MySql => {
                self.is_built_in_database(&path.database)
                    || path.database.eq_ignore_ascii_case(INFORMATION_SCHEMA)
            }
        };
        match is_built_in || self.named(&path.name("", "")).is_some() {
            true => Ok(()),
            false => Err(missing(ObjectKind::Database, &path.database)),
        }
    }

    /// The databases that a client of PostgreSQL can connect to.
    pub fn databases(&self) -> impl Iterator<Item = &Arc<Object>> {
        let stored = self.of_kind(ObjectKind::Database);
        stored.chain(
            self.named(&MAINTENANCE.name)
                .is_none()
                .then(|| &*MAINTENANCE),
        )
    }

    /// The enum, or the array type of one, with this OID.
    pub fn type_with(&self, oid: u32) -> Option<Type> {
        let Some(object) = self.get(EnumType::element_oid(oid)) else {
            return Type::standard_domain_with(oid);
        };
        let element = object.as_type()?;
        // A view names an extension's type by the OID of the extension.
        if EnumType::element_oid(oid) == oid {
            Some(element)
        } else {
            element.array()
        }
    }

    pub fn has_schema(&self, path: &SearchPath, schema: &str) -> bool {
        is_system_schema(schema)
            || !schema.is_empty() && self.schema(&path.database, schema).is_some()
            || TemporarySchema::oid_of(schema).is_some()
    }

    fn may_use(&self, path: &SearchPath, schema: &str) -> bool {
        path.user.oid == ADMIN
            || path.is_past
            || self.named(&path.name(schema, "")).is_none_or(|schema| {
                self.allows(
                    &path.user,
                    (&Guarded::Object(schema.clone()), &schema.rights),
                    Privileges::USAGE,
                )
            })
    }

    /// The schemas of a path that exist, and that its user may use. The temporary schema and then `pg_catalog` are
    /// searched first unless the path lists them.
    pub fn schemas(&self, path: &SearchPath, with_implicit: bool) -> Vec<String> {
        let is_added = with_implicit && path.schemas.iter().all(|schema| schema != PG_CATALOG);
        let mut schemas = Vec::from_iter(is_added.then(|| PG_CATALOG.to_owned()));
        if let Some(own) = &path.temporary
            && with_implicit
            && path.schemas.iter().all(|schema| schema != PG_TEMP)
        {
            schemas.insert(0, own.name.clone());
        }
        for schema in path
            .schemas
            .iter()
            .map(|schema| path.resolve_schema(schema))
        {
            if schemas.iter().all(|known| known != schema)
                && self.has_schema(path, schema)
                && self.may_use(path, schema)
            {
                schemas.push(schema.to_owned());
            }
        }
        schemas
    }

    /// What a name may stand for, in the order of the search.
    pub fn candidates(&self, path: &SearchPath, parts: &[String]) -> Result<Vec<FullName>> {
        if path.dialect == Dialect::MySql {
            return Ok(vec![path.mysql_name(parts)?]);
        }
        let (schema, name) = path.split(parts)?;
        let schemas = match schema {
            Some(schema) => {
                Vec::from_iter(self.has_schema(path, schema).then(|| schema.to_owned()))
            }
            None => self.schemas(path, true),
        };
        // A name in a string, as in `nextval('...')`, has not been cut with its statement.
        let short = aurora_datum::truncated(name, aurora_datum::NAME_BYTES_MAX);
        let names = [Some(name), (short != name).then_some(short)];
        Ok(schemas
            .iter()
            .filter(|_| !name.is_empty())
            .flat_map(|schema| names.iter().flatten().map(|name| path.name(schema, name)))
            .collect())
    }

    /// Refuses a name whose schema is given, and does not exist or may not be used.
    pub fn check_schema(&self, path: &SearchPath, parts: &[String]) -> Result<()> {
        match path.split(parts)?.0 {
            Some(schema) if !self.has_schema(path, schema) => {
                Err(missing(ObjectKind::Schema, schema))
            }
            Some(schema) if !self.may_use(path, schema) => {
                Err(denied(&format_args!("schema {schema}"), Privileges::USAGE))
            }
            _ => Ok(()),
        }
    }

    /// The enum that a name stands for.
    pub fn find_type(&self, path: &SearchPath, parts: &[String]) -> Result<Option<&Arc<Object>>> {
        self.check_schema(path, parts)?;
        Ok(self
            .candidates(path, parts)?
            .iter()
            .find_map(|name| self.named_type(name)))
    }
}

/// The error for an object that does not exist.
pub fn missing(kind: ObjectKind, name: &str) -> Error {
    let state = match kind {
        ObjectKind::Database => SqlState::INVALID_CATALOG_NAME,
        ObjectKind::Schema => SqlState::INVALID_SCHEMA_NAME,
        ObjectKind::Function => SqlState::UNDEFINED_FUNCTION,
        ObjectKind::Collation
        | ObjectKind::SearchConfiguration
        | ObjectKind::SearchDictionary
        | ObjectKind::Domain
        | ObjectKind::Type
        | ObjectKind::Index
        | ObjectKind::Publication
        | ObjectKind::Role
        | ObjectKind::Subscription
        | ObjectKind::Extension => SqlState::UNDEFINED_OBJECT,
        ObjectKind::Table
        | ObjectKind::View
        | ObjectKind::MaterializedView
        | ObjectKind::Sequence => SqlState::UNDEFINED_TABLE,
    };
    Error::new(state, format!("{kind} \"{name}\" does not exist"))
}

/// The error for a role that has none of these privileges.
pub fn denied(on: &dyn std::fmt::Display, any_of: Privileges) -> Error {
    Error::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("permission denied for {on}"),
    )
    .with_hint(format!("its owner can grant {}", any_of.keywords()))
}

pub fn no_relation(name: &str) -> Error {
    Error::new(
        SqlState::UNDEFINED_TABLE,
        format!("relation \"{name}\" does not exist"),
    )
}
