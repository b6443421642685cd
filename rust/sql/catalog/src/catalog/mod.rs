//! Tables and other objects as SQL sees them, their names, and values as the engine stores them.

mod authority;
mod calls;
mod collation;
mod column;
mod config;
mod extension_rights;
mod extensions;
mod guarded;
mod host_tables;
mod identity;
pub mod materialized;
mod members;
mod membership;
mod multimap;
pub mod mysql;
mod names;
mod not_null;
mod object_edits;
mod object_reads;
mod object_set;
mod objects;
mod own_range;
pub mod partitions;
pub mod predefined;
pub mod publications;
mod references;
mod removed_settings;
mod rights;
mod role;
mod role_grants;
pub mod routines;
mod sequence;
mod storage;
pub mod subscriptions;
mod temporary;
pub mod text_search;
mod triggers;
pub mod tuning;
mod user_types;

use std::any::Any;
use std::fmt;
use std::sync::{Arc, OnceLock};

use aurora_datum::Result;
use aurora_engine::{Attempt, Table, TableList};
use aurora_page::Lsn;
use aurora_session::{Database, TableHandle, Transaction, Waiter};

pub use authority::{Authority, living_role, present_objects};
pub use calls::{Caller, Calls};
pub use collation::{Locale, TextCollation, collator};
pub use column::{ColumnDefault, SqlColumn, key_value, visible_column};
pub use config::{Config, DefaultPrivileges, StoredSetting};
pub use extension_rights::{OTHER_FUNCTIONS, extension_function_oid};
pub use guarded::{ExtensionCall, Guarded, Need, Needs};
pub use host_tables::{HostTable, HostTables};
pub use identity::Identity;
pub use members::{
    NAMESAKE_SUFFIX, Serial, TextPart, collated_column, column_subject, column_with_id,
    constraint_member, constraint_name, has_foreign_key, has_key, hashed_oid, included_columns,
    is_unique_constraint, key_name, member_relations, note, part_collation, position_of_id,
    primary_index, primary_key, signature_oid, visible_indexes,
};
pub use membership::{Actor, Roles};
pub use multimap::{Multimap, hash_of};
pub use names::{
    ADMIN, AccessPaths, DEFAULT_DATABASE, FullName, INFORMATION_SCHEMA, MAINTENANCE_DATABASE,
    MYSQL_DATABASE, PERFORMANCE_SCHEMA, PG_CATALOG, PUBLIC, SearchPath, USER, User, generated_name,
    is_system_schema, short_name,
};
pub use not_null::{NotNull, domain_not_null, has_other_constraint};
pub use object_edits::{ObjectEdit, ObjectEdits, write_objects};
pub use object_reads::ObjectStates;
pub use object_set::count_catalog_work;
pub use objects::{
    CheckOption, OBJECTS_TABLE, Object, ObjectBody, Objects, PUBLIC_COMMENT, Use, Used, UsedColumn,
    View, ViewColumn, denied, internal_name, missing, no_relation,
};
pub use own_range::OwnRange;
pub use references::table_references;
pub use removed_settings::is_removed_setting;
pub use rights::{EVERYONE, Grant, Rights, policies};
pub use role::{Membership, Role};
pub use role_grants::Grants;
pub use routines::{
    BodyForm, Language, Parameter, ParameterMode, Routine, RoutineKind, is_writing_function,
};
pub use sequence::Sequence;
pub use storage::{declared_type, type_declaration};
pub use temporary::{PG_TEMP, TemporarySchema};
pub use triggers::{
    BUILT_IN_TRIGGERS, TRIGGER_NOTE, Trigger, TriggerCondition, TriggerConstraint, TriggerTarget,
};
pub use user_types::{DOMAIN_CHECK_PREFIX, is_domain_check};

use crate::error::OrSql;

/// One definition of a table.
pub struct SqlTable {
    pub handle: TableHandle,
    /// In the engine's order, hidden ones included.
    pub columns: Vec<SqlColumn>,
    /// The name of the primary key constraint.
    pub key_name: String,
    /// Set if it only stands in for a view with INSTEAD OF triggers.
    pub view: Option<Arc<Object>>,
    /// Whether a column has MySQL's `ON UPDATE CURRENT_TIMESTAMP`.
    pub sets_on_update: bool,
    /// Its triggers as the executor has prepared them.
    pub trigger_set: OnceLock<Arc<dyn Any + Send + Sync>>,
    /// What MySQL's clients are told about its columns, by name.
    pub(crate) mysql_fields: OnceLock<rustc_hash::FxHashMap<String, mysql::DeclaredField>>,
}

impl SqlTable {
    pub fn new(handle: TableHandle) -> Result<SqlTable> {
        let table = &handle.table;
        let columns =
            (0..table.schema.columns().len()).map(|position| SqlColumn::of(table, position));
        let columns: Vec<SqlColumn> = columns.collect::<Result<_>>()?;
        Ok(SqlTable {
            sets_on_update: columns.iter().any(SqlColumn::sets_on_update),
            columns,
            key_name: key_name(table),
            view: None,
            trigger_set: OnceLock::new(),
            mysql_fields: OnceLock::new(),
            handle,
        })
    }

    #[inline]
    pub fn table(&self) -> &Arc<Table> {
        &self.handle.table
    }

    /// Its name in the engine.
    #[inline]
    pub fn name(&self) -> &str {
        &self.table().name
    }

    /// Its name within its schema.
    pub fn short_name(&self) -> &str {
        short_name(self.name())
    }

    /// Whether its rows must be written by the executor, and not directly through the engine.
    pub fn needs_executor(&self) -> bool {
        self.has_triggers() || self.table().is_partitioned
    }

    /// The foreign keys through which deleting one of its rows deletes or changes others of them.
    pub fn own_delete_actions(&self) -> impl Iterator<Item = &aurora_engine::Reference> {
        use aurora_engine::ReferenceAction::{Cascade, SetNull};
        self.table().references.iter().filter(|of| {
            matches!(of.def.on_delete, Cascade | SetNull) && of.def.parent == self.name()
        })
    }

    /// The positions of the key's columns.
    pub fn key(&self) -> Vec<usize> {
        members::key_positions(self.table())
    }
}

impl PartialEq for SqlTable {
    fn eq(&self, other: &SqlTable) -> bool {
        let (own, other) = (self.table(), other.table());
        (own.id, own.version, own.since) == (other.id, other.version, other.since)
    }
}

impl fmt::Debug for SqlTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A name in the engine, with the definition that it stands for, if any.
pub type Assumed = (String, Option<Arc<Table>>);

/// Where the binder looks tables and other objects up.
pub trait Catalog {
    fn table(&self, name: &str) -> Result<Option<Arc<SqlTable>>>;

    /// All tables, in all databases.
    fn table_list(&self) -> Result<TableList>;

    /// The same, by name.
    fn tables(&self) -> Result<Vec<Arc<Table>>> {
        Ok(self.table_list()?.to_vec())
    }

    fn cluster(&self) -> Result<&Database>;

    /// The objects that are stored in the table with this name, and its definition.
    fn objects_in(&self, table: &str) -> Result<(Arc<Objects>, Option<Arc<Table>>)>;

    /// All objects but tables and temporary ones, and the definition of the table that holds them.
    fn objects(&self) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        self.objects_in(OBJECTS_TABLE)
    }

    /// The objects that a session sees, with its temporary ones. Also returns the tables that they were read from.
    fn objects_for(&self, path: &SearchPath) -> Result<(Arc<Objects>, Vec<Assumed>)> {
        let (mut objects, table) = self.objects()?;
        let mut sources = vec![(OBJECTS_TABLE.to_owned(), table)];
        if let Some(schema) = &path.temporary {
            let name = schema.objects_table();
            let (own, table) = self.objects_in(&name)?;
            objects = schema.merge(&path.database, objects, own);
            sources.push((name, table));
        }
        Ok((objects, sources))
    }
}

/// The engine's catalog at a read point, or in the newest durable state.
pub struct EngineCatalog<'a, W: Waiter> {
    pub db: &'a Database,
    pub waiter: W,
    pub at: Option<Lsn>,
    /// The transaction whose schema changes it includes.
    pub txn: Option<&'a Transaction>,
    /// Receives each state of the objects that is read.
    pub states: Option<&'a ObjectStates>,
}

impl<'a, W: Waiter> EngineCatalog<'a, W> {
    /// The catalog at a transaction's present snapshot, which a lock may move.
    pub fn of(txn: &'a Transaction, waiter: W) -> Result<Self> {
        let at = txn
            .step(waiter, |_, txn| Attempt::Ok(txn.snapshot()))
            .or_sql()?;
        Ok(EngineCatalog {
            db: txn.database(),
            waiter,
            at: Some(at),
            txn: Some(txn),
            states: None,
        })
    }

    /// The same, or without a transaction the newest durable catalog.
    pub fn seen_by(db: &'a Database, txn: Option<&'a Transaction>, waiter: W) -> Result<Self> {
        match txn {
            Some(txn) => EngineCatalog::of(txn, waiter),
            None => Ok(EngineCatalog {
                db,
                waiter,
                at: None,
                txn: None,
                states: None,
            }),
        }
    }

    /// As [`Catalog::objects`], but without the transaction's own changes.
    pub fn committed_objects(&self) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        let (objects, table) = self.objects_in(OBJECTS_TABLE)?;
        if let Some(states) = self.states {
            states.record(&objects);
        }
        Ok((objects, table))
    }

    fn view(&self) -> Result<Transaction> {
        Ok(
            Transaction::view(self.db.clone(), self.waiter, None, self.at)
                .or_sql()?
                .0,
        )
    }
}

impl<W: Waiter> Catalog for EngineCatalog<'_, W> {
    fn table(&self, name: &str) -> Result<Option<Arc<SqlTable>>> {
        use aurora_engine::EngineError::TableName;
        let drafted = self
            .txn
            .map(|txn| txn.drafted(self.waiter, name))
            .transpose()
            .or_sql()?
            .flatten();
        let handle = match drafted.map_or_else(
            || TableHandle::named(self.db, self.waiter, name, self.at),
            Ok,
        ) {
            // No table can have this name.
            Err(aurora_session::Error::Cluster(aurora_runtime::Error::Engine(TableName {
                ..
            }))) => None,
            handle => handle.or_sql()?,
        };
        handle
            .map(|handle| SqlTable::new(handle).map(Arc::new))
            .transpose()
    }

    fn table_list(&self) -> Result<TableList> {
        let list = |txn: &Transaction| {
            let mut list = txn
                .step(self.waiter, |engine, txn| engine.table_list_in(txn))
                .or_sql()?;
            txn.schema(self.waiter)
                .show_validations(&mut list)
                .or_sql()
                .map(|()| list)
        };
        match self.txn {
            Some(txn) => list(txn),
            None => list(&self.view()?),
        }
    }

    fn cluster(&self) -> Result<&Database> {
        Ok(self.db)
    }

    fn objects(&self) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        let (stored, table) = self.committed_objects()?;
        Ok((with_edits(stored, self.txn, self.waiter)?, table))
    }

    fn objects_in(&self, name: &str) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        let Some(table) = self.table(name)?.map(|found| found.table().clone()) else {
            return Ok((Objects::initial(), None));
        };
        let objects = match (object_reads::decoded(&table), self.txn) {
            (Some(objects), _) => objects,
            (None, Some(txn)) => object_reads::read(txn, self.waiter, &table)?,
            (None, None) => return EngineCatalog::of(&self.view()?, self.waiter)?.objects_in(name),
        };
        Ok((objects, Some(table)))
    }
}

/// The stored objects with a transaction's own changes.
fn with_edits(
    stored: Arc<Objects>,
    txn: Option<&Transaction>,
    waiter: impl Waiter,
) -> Result<Arc<Objects>> {
    Ok(
        match txn
            .map(|txn| ObjectEdits::of(txn, waiter))
            .transpose()?
            .flatten()
        {
            Some(edits) => edits.apply(stored),
            None => stored,
        },
    )
}

/// The kind of the view or sequence that has a name of the Python API's, in a transaction or else now.
pub fn kind_of_object(
    db: &Database,
    txn: Option<&Transaction>,
    waiter: impl Waiter,
    name: &str,
) -> Result<Option<String>> {
    let catalog = EngineCatalog::seen_by(db, txn, waiter)?;
    let (objects, name) = (catalog.objects()?.0, FullName::of_stored(name));
    Ok(objects
        .named(&name)
        .filter(|_| !name.name.is_empty())
        .map(|object| object.kind().to_string()))
}
