//! Databases, schemas, views, sequences, enums and roles. Each is a row of one internal table.
//!
//! Every change of a row also changes that table's definition. So a definition stands for one set of objects, which is
//! decoded once, and plans depend on it as they do on any table.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Weak};

use aurora_datum::{EnumType, Error, Result, SqlState, Type};
use aurora_engine::{INTERNAL_PREFIX, RowScan, Table};
use aurora_page::Value;
use aurora_session::{LongValues, Transaction, Waiter};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use super::mysql::{Collation, MySqlType};
use super::names::{
    ADMIN, DEFAULT_DATABASE, FullName, INFORMATION_SCHEMA, MAINTENANCE_DATABASE, MYSQL_DATABASE,
    PG_CATALOG, PUBLIC, SearchPath, USER, User, is_system_schema,
};
use super::rights::Rights;
use super::role::Role;
use super::sequence::Sequence;
use crate::error::OrSql;
use crate::syntax::{Dialect, ObjectKind, Privileges, Securable};

/// Its columns are the OID and the object as JSON. It is created with the first object.
pub const OBJECTS_TABLE: &str = "aurora.internal.objects";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Object {
    pub oid: u32,
    pub name: FullName,
    pub comment: Option<String>,
    pub body: ObjectBody,
    #[serde(default, skip_serializing_if = "Rights::is_default")]
    pub rights: Rights,
    /// Of a database: the default for the tables that MySQL's dialect creates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<Collation>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ObjectBody {
    Database,
    Schema,
    View(View),
    /// With the stable id of the table and the id of the column that own it.
    Sequence(Sequence, Option<(u64, u16)>),
    Enum(Vec<String>),
    Role(Role),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct View {
    pub query: String,
    pub columns: Vec<ViewColumn>,
    pub uses: Vec<Use>,
    /// Its query is in MySQL's dialect, and its names are looked up again whenever it is used.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_mysql: bool,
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
}

/// What a name in a view's query stood for when the view was created. It keeps that meaning under any new name.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Use {
    pub written: Vec<String>,
    pub name: FullName,
    pub target: Used,
    /// The columns that the relation had then.
    pub columns: Vec<UsedColumn>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Used {
    /// By stable id.
    Table(u64),
    /// A view or a sequence.
    Relation(u32),
    Type(u32),
    System,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UsedColumn {
    pub name: String,
    /// In a view, its position.
    pub id: u16,
    pub is_read: bool,
}

impl Object {
    pub fn kind(&self) -> ObjectKind {
        match self.body {
            ObjectBody::Database => ObjectKind::Database,
            ObjectBody::Schema => ObjectKind::Schema,
            ObjectBody::View(_) => ObjectKind::View,
            ObjectBody::Sequence(..) => ObjectKind::Sequence,
            ObjectBody::Enum(_) => ObjectKind::Type,
            ObjectBody::Role(_) => ObjectKind::Role,
        }
    }

    /// Which privileges it has. Nothing can be granted on a role, nor on a type.
    pub fn securable(&self) -> Securable {
        match self.body {
            ObjectBody::Database => Securable::Database,
            ObjectBody::Schema => Securable::Schema,
            ObjectBody::View(_) => Securable::Table,
            ObjectBody::Sequence(..) => Securable::Sequence,
            ObjectBody::Enum(_) | ObjectBody::Role(_) => Securable::Type,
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
        }
    }

    pub fn as_view(&self) -> Option<&View> {
        if let ObjectBody::View(view) = &self.body {
            Some(view)
        } else {
            None
        }
    }

    pub fn as_type(&self) -> Option<Type> {
        let ObjectBody::Enum(labels) = &self.body else {
            return None;
        };
        Some(Type::Enum(EnumType::intern(
            self.oid,
            &self.name.name,
            labels,
        )))
    }

    pub fn row(&self) -> Vec<Value> {
        let json =
            serde_json::to_string(self).expect("an object has no maps, so it is always JSON");
        vec![Value::Int(self.oid.into()), Value::Text(json)]
    }
}

/// The name that is locked for an object. A sequence has a table of this name for its counter.
pub fn internal_name(oid: u32) -> String {
    format!("{INTERNAL_PREFIX}{oid}")
}

/// All objects of a cluster in one state.
#[derive(Debug)]
pub struct Objects {
    by_oid: BTreeMap<u32, Arc<Object>>,
    /// Types have their own names.
    by_name: [FxHashMap<FullName, u32>; 2],
}

/// PostgreSQL's comment on a new schema `public`. `pg_dump` takes any other for a change.
pub const PUBLIC_COMMENT: &str = "standard public schema";

/// What a cluster has before its first object, with PostgreSQL's OIDs.
static INITIAL: LazyLock<Arc<Objects>> = LazyLock::new(|| {
    let object = |oid, schema, body| Object {
        oid,
        name: FullName::new(DEFAULT_DATABASE, schema, ""),
        comment: None,
        body,
        rights: Rights::default(),
        collation: None,
    };
    Arc::new(Objects::new(vec![
        object(5, "", ObjectBody::Database),
        Object {
            comment: Some(PUBLIC_COMMENT.to_owned()),
            ..object(2200, PUBLIC, ObjectBody::Schema)
        },
    ]))
});

/// The objects that were decoded last, each with the definition that they belong to.
static DECODED: Mutex<Vec<(Weak<Table>, Arc<Objects>)>> = Mutex::new(Vec::new());
const DECODED_MAX: usize = 16;

impl Objects {
    fn new(objects: Vec<Object>) -> Objects {
        let mut all = Objects {
            by_oid: BTreeMap::new(),
            by_name: Default::default(),
        };
        // It is stored only once it has been changed, and then replaces this one.
        let admin = Object {
            oid: ADMIN,
            name: FullName::of_role(USER),
            comment: None,
            body: ObjectBody::Role(Role::admin()),
            rights: Rights::default(),
            collation: None,
        };
        for mut object in [admin].into_iter().chain(objects) {
            if object.is_plain_public() {
                object.rights = object.rights.shared(Securable::Schema, Privileges::USAGE);
            }
            all.by_name[usize::from(object.kind() == ObjectKind::Type)]
                .insert(object.name.clone(), object.oid);
            all.by_oid.insert(object.oid, Arc::new(object));
        }
        all
    }

    pub fn initial() -> Arc<Objects> {
        INITIAL.clone()
    }

    /// The objects of a definition, if they are decoded. A fork may inherit the mutex locked, so this never waits.
    pub(super) fn decoded(table: &Arc<Table>) -> Option<Arc<Objects>> {
        let decoded = DECODED.try_lock()?;
        decoded
            .iter()
            .find(|(of, _)| of.as_ptr() == Arc::as_ptr(table))
            .map(|(_, objects)| objects.clone())
    }

    /// Reads the objects. `table` is the definition that the transaction sees.
    pub(super) fn read(
        txn: &Transaction,
        waiter: impl Waiter,
        table: &Arc<Table>,
    ) -> Result<Arc<Objects>> {
        let (mut scan, mut long, mut rows) = (
            RowScan::new(table.clone()),
            LongValues::default(),
            Vec::new(),
        );
        let mut step = |engine: &aurora_session::Engine, txn: &mut aurora_engine::Txn| {
            scan.step(engine, txn, |row| {
                rows.push(long.row(engine, txn.snapshot(), table, row)?);
                long.clear();
                Ok(())
            })
        };
        while txn.step(waiter, &mut step).or_sql()? {}
        let decode = |row: &Vec<Value>| {
            let object = if let [_, Value::Text(json)] = &row[..] {
                serde_json::from_str(json).ok()
            } else {
                None
            };
            let fault = "a stored SQL object cannot be read; open the cluster with the release that wrote it";
            object.ok_or_else(|| Error::new(SqlState::DATA_CORRUPTED, fault))
        };
        let objects = Arc::new(Objects::new(
            rows.iter().map(decode).collect::<Result<_>>()?,
        ));
        // Another thread may have moved the transaction on meanwhile.
        let seen = txn
            .step(waiter, |engine, txn| engine.table_in(txn, OBJECTS_TABLE))
            .or_sql()?;
        if seen.is_some_and(|seen| {
            (seen.id, seen.version, seen.since) == (table.id, table.version, table.since)
        }) && let Some(mut decoded) = DECODED.try_lock()
        {
            decoded.retain(|(of, _)| of.strong_count() > 0);
            decoded.insert(0, (Arc::downgrade(table), objects.clone()));
            decoded.truncate(DECODED_MAX);
        }
        Ok(objects)
    }

    /// In the order of their creation.
    pub fn all(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.by_oid.values()
    }

    pub fn get(&self, oid: u32) -> Option<&Arc<Object>> {
        self.by_oid.get(&oid)
    }

    /// The database, schema, view or sequence with this name.
    pub fn named(&self, name: &FullName) -> Option<&Arc<Object>> {
        self.get(*self.by_name[0].get(name)?)
    }

    pub fn named_type(&self, name: &FullName) -> Option<&Arc<Object>> {
        self.get(*self.by_name[1].get(name)?)
    }

    /// Refuses a path whose database does not exist. Each dialect has some that are not stored.
    pub fn check_database(&self, path: &SearchPath) -> Result<()> {
        let is_built_in = match path.dialect {
            Dialect::Postgres => path.database == MAINTENANCE_DATABASE,
            Dialect::MySql => {
                path.database == MYSQL_DATABASE
                    || path.database.eq_ignore_ascii_case(INFORMATION_SCHEMA)
            }
        };
        match is_built_in || self.named(&path.name("", "")).is_some() {
            true => Ok(()),
            false => Err(missing(ObjectKind::Database, &path.database)),
        }
    }

    pub fn has_schema(&self, path: &SearchPath, schema: &str) -> bool {
        is_system_schema(schema)
            || !schema.is_empty() && self.named(&path.name(schema, "")).is_some()
    }

    fn may_use(&self, path: &SearchPath, schema: &str) -> bool {
        path.user.oid == ADMIN
            || self.named(&path.name(schema, "")).is_none_or(|schema| {
                self.allows(
                    path.user.oid,
                    (Securable::Schema, &schema.rights),
                    Privileges::USAGE,
                )
            })
    }

    /// The schemas of a path that exist, and that its user may use. `pg_catalog` is searched first unless the path lists it.
    pub fn schemas(&self, path: &SearchPath, with_implicit: bool) -> Vec<String> {
        let is_added = with_implicit && path.schemas.iter().all(|schema| schema != PG_CATALOG);
        let mut schemas = Vec::from_iter(is_added.then(|| PG_CATALOG.to_owned()));
        for schema in &path.schemas {
            if !schemas.contains(schema)
                && self.has_schema(path, schema)
                && self.may_use(path, schema)
            {
                schemas.push(schema.clone());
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
        Ok(schemas
            .iter()
            .filter(|_| !name.is_empty())
            .map(|schema| path.name(schema, name))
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
        ObjectKind::Type | ObjectKind::Index | ObjectKind::Role => SqlState::UNDEFINED_OBJECT,
        ObjectKind::Table | ObjectKind::View | ObjectKind::Sequence => SqlState::UNDEFINED_TABLE,
    };
    Error::new(state, format!("{kind} \"{name}\" does not exist"))
}

/// The error for a role that has none of these privileges.
pub fn denied(on: &dyn std::fmt::Display, any_of: Privileges) -> Error {
    let message = format!(
        "permission denied for {on}; its owner can grant {}",
        any_of.keywords()
    );
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
}

pub fn no_relation(name: &str) -> Error {
    Error::new(
        SqlState::UNDEFINED_TABLE,
        format!("relation \"{name}\" does not exist"),
    )
}
