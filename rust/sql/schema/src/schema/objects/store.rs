//! Writes and locks stored objects.

use std::sync::Arc;

use aurora_datum::{Modifier, Result, SqlState, Type};
use aurora_engine::{SchemaChange, TABLE_NAME_BYTES_MAX, Table, Txn};
use aurora_page::Value;
use aurora_session::{Engine, Transaction};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    Catalog, ColumnDefault, FullName, OBJECTS_TABLE, Object, ObjectBody, ObjectEdits, Objects,
    Rights, SqlColumn, TemporarySchema, internal_name, missing, write_objects,
};
use aurora_sql_execute::logical::note_object;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{ObjectKind, Securable};

use crate::schema::Ddl;
use crate::schema::create::spec_of_columns;

/// PostgreSQL's first OID of an object that is not built in.
const FIRST_OID: i64 = 16_384;

pub(super) fn check_length(name: &str) -> Result<()> {
    match name.len() <= TABLE_NAME_BYTES_MAX {
        true => Ok(()),
        false => fail(
            SqlState::INVALID_NAME,
            format!("the name \"{name}\" is too long; use at most {TABLE_NAME_BYTES_MAX} bytes"),
        ),
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn objects(&self) -> Result<Arc<Objects>> {
        Ok(self.catalog()?.objects_for(self.path())?.0)
    }

    /// Moves to the newest state, and returns its objects.
    pub(in crate::schema) fn newest_objects(&self) -> Result<Arc<Objects>> {
        self.step(|engine, txn| engine.move_snapshot(txn))?;
        self.objects()
    }

    /// The same for a change of the one with this name. No other session can create or replace a temporary one.
    pub(in crate::schema) fn newest_objects_for(&self, name: &FullName) -> Result<Arc<Objects>> {
        match name.is_temporary() {
            true => self.objects(),
            false => self.newest_objects(),
        }
    }

    /// The session's temporary schema, if the name is in it.
    fn temporary_schema_of(&self, name: &FullName) -> Option<&TemporarySchema> {
        self.path()
            .temporary
            .as_deref()
            .filter(|_| name.is_temporary())
    }

    /// Keeps others from dropping or altering what has this name in the engine, and makes its newest state visible.
    pub(in crate::schema) fn share(&self, name: &str) -> Result<()> {
        let share = |engine: &Engine, txn: &mut Txn| {
            engine
                .hold_table(txn, name)
                .and_then(|()| engine.move_snapshot(txn))
        };
        self.step(share)
    }

    /// The same for an object. Returns its newest state.
    pub(in crate::schema) fn share_object(&self, object: &Object) -> Result<Arc<Object>> {
        self.share(&internal_name(object.oid))?;
        let newest = self
            .objects()?
            .get(object.oid)
            .filter(|newest| newest.name == object.name)
            .cloned();
        newest.ok_or_else(|| missing(object.kind(), object.name.last()))
    }

    /// The table of all objects that are not temporary. It is not locked, unless this transaction has to create it.
    pub(super) fn objects_table(&self) -> Result<Arc<Table>> {
        self.edit().begin_changes().or_sql()?;
        self.step(|engine, txn| engine.check_cluster_writable(txn, OBJECTS_TABLE))?;
        if self.catalog()?.table(OBJECTS_TABLE)?.is_none() {
            if self.is_alone || self.settings.is_mysql() {
                return self.lock_or_create(OBJECTS_TABLE);
            }
            // A block may stay open for long, so another transaction creates the table.
            let txn = &Arc::new(
                Transaction::read_committed(self.db(), self.waiter, self.txn.options.lock_timeout)
                    .or_sql()?,
            );
            Ddl { txn, ..*self }.lock_or_create(OBJECTS_TABLE)?;
            txn.commit(self.waiter).or_sql()?;
            self.db().catch_up(self.waiter).or_sql()?;
            self.step(|engine, txn| engine.move_snapshot(txn))?;
        }
        Ok(self.table(OBJECTS_TABLE)?.table().clone())
    }

    /// Locks a table of objects, and creates it if it is missing.
    fn lock_or_create(&self, name: &str) -> Result<Arc<Table>> {
        if let Some(table) = self.edit().lock(name).or_sql()? {
            return Ok(table);
        }
        let column = |name: &str, ty| SqlColumn::new(name.to_owned(), ty, Modifier::None);
        let oid = SqlColumn {
            nullable: false,
            default: ColumnDefault::Auto { always: false },
            ..column("oid", Type::Int8)?
        };
        let spec = spec_of_columns(&mut vec![oid, column("object", Type::Text)?], vec![0])?;
        let mut table = self.edit().new_table(name, spec).or_sql()?;
        if name != OBJECTS_TABLE {
            return table.finish().or_sql();
        }
        table.start_numbers(FIRST_OID).or_sql()?;
        Objects::initial()
            .all()
            .filter(|object| object.as_role().is_none())
            .try_for_each(|object| table.push(object.row()))
            .or_sql()?;
        table.finish().or_sql()
    }

    /// Stores a new object of the current user, whose body is made from its OID.
    pub(super) fn create_object(
        &self,
        name: FullName,
        body: impl FnOnce(u32) -> Result<ObjectBody>,
    ) -> Result<()> {
        self.create_owned(name, self.new_rights()?, body)
    }

    pub(in crate::schema) fn create_owned(
        &self,
        name: FullName,
        rights: Rights,
        body: impl FnOnce(u32) -> Result<ObjectBody>,
    ) -> Result<()> {
        check_length(name.last())?;
        let oid = self.new_oid(&name)?;
        let mut object = Object {
            rights,
            ..Object::new(oid, name, body(oid)?)
        };
        if object.rights.grants.is_none()
            && matches!(
                object.kind(),
                ObjectKind::Schema
                    | ObjectKind::View
                    | ObjectKind::Sequence
                    | ObjectKind::Type
                    | ObjectKind::Function
            )
        {
            object.rights =
                self.first_rights(object.rights.owner, object.securable(), &object.name)?;
        }
        self.store(&object)
    }

    pub(in crate::schema) fn new_oid(&self, name: &FullName) -> Result<u32> {
        if let Some(schema) = self.temporary_schema_of(name) {
            let objects = self.objects()?;
            let message = "the session has too many temporary views and sequences; drop some";
            return schema
                .oids()
                .find(|oid| objects.get(*oid).is_none())
                .map_or_else(|| fail(SqlState::PROGRAM_LIMIT_EXCEEDED, message), Ok);
        }
        let (table, mut row) = (self.objects_table()?, [Value::Null]);
        if self.settings.mirrors_source() {
            let objects = self.catalog()?.objects()?.0;
            let used = objects.all().map(|object| i64::from(object.oid)).max();
            // The counter moves only at the commit.
            let next = self.step(|engine, txn| {
                let queued = txn.mirrored_counter_value(&table.name);
                queued.map_or_else(|| engine.peek_auto_value(&table), Ok)
            })?;
            let oid = next.max(used.unwrap_or(0) + 1);
            return self
                .mirror_counter_value(&table, oid + 1)
                .map(|()| oid as u32);
        }
        let mut numbering = aurora_engine::Numbering::default();
        self.step(|engine, _| {
            engine.number_row(&table, &mut row, &mut numbering, self.context.statement_us)
        })?;
        Ok(if let [Value::Int(oid)] = row {
            oid as u32
        } else {
            0
        })
    }

    /// Has an applier's commit set a counter. A read-only cluster refuses to move one in any other way.
    pub(in crate::schema) fn mirror_counter_value(
        &self,
        table: &aurora_engine::Table,
        next: i64,
    ) -> Result<()> {
        self.step(|_, txn| {
            txn.mirror_counter_value(table.name.clone(), next);
            aurora_engine::Attempt::Ok(())
        })
    }

    pub(in crate::schema) fn store(&self, object: &Object) -> Result<()> {
        // A schema must not become open to everyone just by getting this name.
        if object.is_plain_public() {
            let mut private = object.clone();
            private.rights.grants = Some(object.rights.all(Securable::Schema).collect());
            return self.store(&private);
        }
        self.put(object, Some(object))
    }

    pub(super) fn remove(&self, object: &Object) -> Result<()> {
        if let ObjectBody::Sequence(..) = object.body {
            self.change(&internal_name(object.oid), SchemaChange::Drop)?;
        }
        if object.as_publication().is_some() {
            self.unlist_all(object)?;
        }
        self.put(object, None)
    }

    /// Replaces or removes an object. A temporary one has a table for its session, so that is written at once.
    fn put(&self, object: &Object, new: Option<&Object>) -> Result<()> {
        match TemporarySchema::named(&object.name.schema) {
            Some(schema) => {
                let table = self.lock_or_create(&schema.objects_table())?;
                write_objects(self.txn, self.waiter, &table.name, &[(object.oid, new)]).or_sql()
            }
            None => {
                self.objects_table()?;
                note_object(self.txn, self.waiter, object, new)?;
                ObjectEdits::record(self.txn, self.waiter, object.oid, new)
            }
        }
    }
}
