//! RENAME TO and SET SCHEMA.

use aurora_datum::{Definition, Result, SqlState, Type};
use aurora_engine::{Alter, Table};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    FullName, Object, ObjectBody, Serial, domain_not_null, has_key, key_name, member_relations,
    note,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::refuse;

use super::find::Found;
use super::store::check_length;
use super::types::row_oid;
use crate::schema::Ddl;

impl Ddl<'_> {
    pub(super) fn rename(&self, found: &Found, to: &str) -> Result<()> {
        check_length(to)?;
        match found {
            Found::Table(table) => {
                self.move_table(table, &FullName::of_stored(&table.name).sibling(to))
            }
            Found::Index(table, index) => {
                self.rename_member(&*self.lock(&table.name)?, index, to.to_owned())
            }
            Found::Serial(table) => {
                self.names(&table.name)?.claim_relation(to)?;
                self.name_serial(table, Some(to.to_owned()))
            }
            Found::Object(object) => match object.body {
                ObjectBody::Database => {
                    self.check_unused_database(&object.name.database)?;
                    self.rename_container(&object.name, &FullName::new(to, "", ""))
                }
                ObjectBody::Schema => {
                    self.rename_container(&object.name, &self.path().name(to, ""))?;
                    self.refresh_copies(object, &*self.objects()?)
                }
                ObjectBody::Publication(_) => {
                    self.store(&object.with_name(self.claim_publication(to)?))
                }
                _ => self.move_object(object, object.name.sibling(to)),
            },
        }
    }

    pub(super) fn set_schema(&self, found: &Found, schema: &str) -> Result<()> {
        let moved = |name: &FullName| {
            refuse(&[(
                name.is_temporary(),
                "moving an object out of a temporary schema",
            )])?;
            Ok::<_, aurora_datum::Error>(
                Some(self.new_full_name(&[schema.to_owned(), name.name.clone()])?)
                    .filter(|to| to != name),
            )
        };
        match found {
            Found::Table(table) => moved(&FullName::of_stored(&table.name))?
                .map_or(Ok(()), |to| self.move_table(table, &to)),
            Found::Object(object) if matches!(object.body, ObjectBody::Extension) => {
                self.move_extension(object, schema)
            }
            Found::Object(object) if !matches!(object.body, ObjectBody::Sequence(_, Some(_))) => {
                moved(&object.name)?.map_or(Ok(()), |to| self.move_object(object, to))
            }
            _ => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!(
                    "this {} belongs to a table, and cannot leave its schema; move the table",
                    found.kind()
                ),
            ),
        }
    }

    pub(super) fn move_object(&self, object: &Object, name: FullName) -> Result<()> {
        let mut moved = object.with_name(name);
        if let ObjectBody::Type(Definition::Domain(domain)) = &mut moved.body {
            domain.not_null_name = domain_not_null(&object.name.name, domain);
        }
        if let ObjectBody::Enum(_) | ObjectBody::Type(_) = object.body {
            refuse(&[(
                object.as_type().is_some_and(Type::is_multirange)
                    && moved.name.name != object.name.name,
                "renaming a multirange type",
            )])?;
            self.claim_type(&moved.name)?;
            if object.as_type().is_some_and(|ty| ty.fields().is_some()) {
                self.claim_composite(&moved.name)?;
            }
            self.store_type(&moved, false)?;
            return self.rename_in_routines(object.oid, &object.name, &moved.name);
        }
        if object.as_routine().is_some() {
            return self.move_routine(&moved);
        }
        if object.kind().is_of_text_search() {
            return self.move_search_object(&moved);
        }
        if let ObjectBody::Collation(_) = object.body {
            return self.move_collation(object, &moved);
        }
        self.lock_name(&moved.name)?
            .claim_relation(&moved.name.name)?;
        self.store(&moved)?;
        self.rename_in_routines(object.oid, &object.name, &moved.name)
    }

    /// Its indexes and sequences keep their names, and follow it to another schema.
    pub(in crate::schema) fn move_table(&self, table: &Table, to: &FullName) -> Result<()> {
        self.check_no_pending_events(&table.name, "ALTER TABLE")?;
        let mut names = self.lock_name(to)?;
        names.claim_relation(&to.name)?;
        if FullName::of_stored(&table.name).schema != to.schema {
            member_relations(table).try_for_each(|name| names.claim_relation(&name))?;
            for owned in self.newest_objects()?.owned_by(table) {
                self.move_object(owned, to.sibling(&owned.name.name))?;
            }
        }
        if has_key(table) {
            self.apply_alter(
                &table.name,
                Alter::RenameKey {
                    to: key_name(table),
                },
            )?;
        }
        if FullName::of_stored(&table.name).name != to.name {
            self.keep_not_null_names(table, None)?;
        }
        let before = self.table(&table.name)?;
        self.name_serial(table, None)?;
        self.apply_alter(&table.name, Alter::Rename { to: to.stored() })?;
        self.rename_in_routines(row_oid(table), &FullName::of_stored(&table.name), to)?;
        self.follow_row_type(&before, &to.stored())
    }

    /// Records a new name for the sequence of a table's serial column, or else the one that it has.
    fn name_serial(&self, table: &Table, name: Option<String>) -> Result<()> {
        Serial::of(table).map_or(Ok(()), |serial| {
            self.annotate_column(
                table,
                serial.position,
                note::SEQUENCE,
                name.or(Some(serial.name)),
            )
        })
    }

    /// Renames a database or a schema, which is a part of the names of all that it contains.
    fn rename_container(&self, old: &FullName, new: &FullName) -> Result<()> {
        self.claim_container(new)?;
        let renamed = |name: &FullName| {
            let schema = if old.schema.is_empty() {
                &name.schema
            } else {
                &new.schema
            };
            (name.database == old.database && (old.schema.is_empty() || name.schema == old.schema))
                .then(|| FullName::new(&new.database, schema, &name.name))
        };
        let mut moves = Vec::new();
        for object in self.objects()?.within(&old.database, &old.schema) {
            if let Some(name) = renamed(&object.name) {
                self.edit()
                    .lock(&aurora_sql_catalog::internal_name(object.oid))
                    .or_sql()?;
                moves.push((object.oid, object.name.clone(), name.clone()));
                self.store(&object.with_name(name))?;
            }
        }
        for table in self.lock_within(&old.database, &old.schema)? {
            if let Some(to) = renamed(&FullName::of_stored(&table.name)) {
                self.apply_alter(&table.name, Alter::Rename { to: to.stored() })?;
                moves.push((row_oid(&table), FullName::of_stored(&table.name), to));
            }
        }
        for (oid, from, to) in moves.iter().filter(|_| !old.schema.is_empty()) {
            self.rename_in_routines(*oid, from, to)?;
        }
        Ok(())
    }
}
