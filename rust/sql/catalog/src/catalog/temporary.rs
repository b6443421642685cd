//! The schemas of temporary objects.
//!
//! A session that creates one leases a number, and its schema is then `pg_temp_NUMBER`. Its tables are the engine's
//! temporary tables. Its views and sequences are rows of a temporary table of objects, which only that session's queries
//! read. So they take no cluster-wide lock, and invalidate no other session's plans. A search for dependents reads those of
//! all sessions.

use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use aurora_datum::{Result, SqlState};
use aurora_engine::INTERNAL_TEMPORARY_PREFIX;
use aurora_session::{Transaction, Waiter};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Privileges, Securable};
use parking_lot::Mutex;

use super::names::{DEFAULT_DATABASE, FullName, PUBLIC, SearchPath};
use super::objects::{Object, Objects};
use super::rights::Rights;
use super::{Catalog, EngineCatalog};
use crate::error::OrSql;

/// Stands for the session's own temporary schema.
pub const PG_TEMP: &str = "pg_temp";
const SCHEMA_PREFIX: &str = "pg_temp_";

/// Each schema has a range of OIDs above the hashed ones. The first is its own.
const OIDS_PER_SCHEMA: u32 = 1 << 14;
const FIRST_OID: u32 = (1 << 31) - TemporarySchema::COUNT * OIDS_PER_SCHEMA;

/// A session's temporary schema.
#[derive(Debug)]
pub struct TemporarySchema {
    pub oid: u32,
    pub name: String,
    /// Whether it has ever had a table with ON COMMIT DROP or DELETE ROWS.
    pub has_commit_actions: AtomicBool,
    last: Mutex<Option<Merged>>,
}

/// The cluster's objects, the session's own, and both together.
#[derive(Debug)]
struct Merged {
    shared: Arc<Objects>,
    own: Arc<Objects>,
    both: Arc<Objects>,
}

impl TemporarySchema {
    /// The numbers of schemas are below this.
    pub const COUNT: u32 = 1 << 13;

    pub fn new(number: u32) -> TemporarySchema {
        TemporarySchema {
            oid: FIRST_OID + number * OIDS_PER_SCHEMA,
            name: format!("{SCHEMA_PREFIX}{number}"),
            has_commit_actions: AtomicBool::new(false),
            last: Mutex::default(),
        }
    }

    /// The schema with this name, of whichever session.
    pub fn named(name: &str) -> Option<TemporarySchema> {
        let oid = TemporarySchema::oid_of(name)?;
        Some(TemporarySchema::new((oid - FIRST_OID) / OIDS_PER_SCHEMA))
    }

    /// The OID of the schema with this name, if that is a temporary one.
    pub fn oid_of(name: &str) -> Option<u32> {
        let number: u32 = name.strip_prefix(SCHEMA_PREFIX)?.parse().ok()?;
        (number < TemporarySchema::COUNT).then(|| FIRST_OID + number * OIDS_PER_SCHEMA)
    }

    /// The name of the temporary schema whose range has this OID.
    pub fn containing(oid: u32) -> Option<String> {
        let number = oid.checked_sub(FIRST_OID)? / OIDS_PER_SCHEMA;
        (number < TemporarySchema::COUNT).then(|| format!("{SCHEMA_PREFIX}{number}"))
    }

    /// The OIDs for its views and sequences.
    pub fn oids(&self) -> Range<u32> {
        self.oid + 1..self.oid + OIDS_PER_SCHEMA
    }

    /// The name in the engine of the table that holds its views and sequences.
    pub fn objects_table(&self) -> String {
        format!("{INTERNAL_TEMPORARY_PREFIX}{}.objects", self.name)
    }

    /// The cluster's objects with this schema and with what it holds.
    pub(super) fn merge(
        &self,
        database: &str,
        shared: Arc<Objects>,
        own: Arc<Objects>,
    ) -> Arc<Objects> {
        let mut last = self.last.lock();
        if let Some(last) = &*last
            && Arc::ptr_eq(&last.shared, &shared)
            && Arc::ptr_eq(&last.own, &own)
        {
            return last.both.clone();
        }
        let mut both = Objects::clone(&shared);
        let schema = Objects::initial()
            .schema(DEFAULT_DATABASE, PUBLIC)
            .map(|public| Object {
                oid: self.oid,
                name: FullName::new(database, &self.name, ""),
                comment: None,
                // The privilege TEMPORARY on the database decides who may create something here.
                rights: Rights::default()
                    .shared(Securable::Schema, Privileges::USAGE | Privileges::CREATE),
                ..Object::clone(public)
            });
        both.replace(self.oid, schema);
        for object in own.all().filter(|object| object.name.is_temporary()) {
            both.set(object.oid, Some(object.clone()));
        }
        let both = Arc::new(both);
        *last = Some(Merged {
            shared,
            own,
            both: both.clone(),
        });
        both
    }
}

impl<W: Waiter> EngineCatalog<'_, W> {
    /// The objects that a session sees, and the temporary ones of the other sessions in its database.
    pub fn objects_of_all_sessions(&self, path: &SearchPath) -> Result<Arc<Objects>> {
        let list = |txn: &Transaction| {
            txn.step(self.waiter, |engine, txn| {
                engine.internal_temporary_owners(txn)
            })
            .or_sql()
        };
        let owners = match self.txn {
            Some(txn) => list(txn)?,
            None => list(&self.view()?)?,
        };
        let mut all = self.objects_for(path)?.0;
        for schema in owners
            .iter()
            .filter_map(|name| TemporarySchema::named(name))
        {
            if !path.is_foreign(&path.name(&schema.name, "")) {
                continue;
            }
            let theirs = self.objects_in(&schema.objects_table())?.0;
            let has_some = theirs.within(&path.database, &schema.name).next().is_some();
            if has_some && self.is_leased(&schema)? {
                all = schema.merge(&path.database, all, theirs);
            }
        }
        Ok(all)
    }

    /// The objects of a session that has vanished last until the sweep, but must hold nothing back.
    fn is_leased(&self, schema: &TemporarySchema) -> Result<bool> {
        let probe = Transaction::read_committed(self.db, self.waiter, None).or_sql()?;
        probe
            .step(self.waiter, |engine, txn| {
                engine.is_leased(txn, &schema.name)
            })
            .or_sql()
    }
}

impl PartialEq for TemporarySchema {
    fn eq(&self, other: &TemporarySchema) -> bool {
        self.oid == other.oid
    }
}

impl Eq for TemporarySchema {}

impl Hash for TemporarySchema {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.oid.hash(state);
    }
}

impl FullName {
    /// Whether it names a temporary schema, or something in one.
    pub fn is_temporary(&self) -> bool {
        TemporarySchema::oid_of(&self.schema).is_some()
    }
}

impl SearchPath {
    /// The schema that a name stands for. Only `pg_temp` stands for another.
    pub fn resolve_schema<'p>(&'p self, schema: &'p str) -> &'p str {
        match &self.temporary {
            Some(own) if schema == PG_TEMP => &own.name,
            _ => schema,
        }
    }

    /// Whether a name is in the temporary schema of another session.
    pub fn is_foreign(&self, name: &FullName) -> bool {
        name.is_temporary()
            && self
                .temporary
                .as_ref()
                .is_none_or(|own| own.name != name.schema)
    }

    /// Refuses such a name.
    pub fn check_not_foreign(&self, name: &FullName) -> Result<()> {
        match self.is_foreign(name) {
            true => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot access temporary tables of other sessions",
            ),
            false => Ok(()),
        }
    }
}
