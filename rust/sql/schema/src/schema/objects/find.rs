//! Finds and locks the object that a statement names.

use std::sync::Arc;

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_engine::Table;
use aurora_sql_catalog::error::{OrSql, part_of_catalog};
use aurora_sql_catalog::materialized::is_materialized;
use aurora_sql_catalog::{
    FullName, Guarded, Object, internal_name, is_system_schema, missing, no_relation,
};
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::routines::marked_routine;
use aurora_sql_system::{Directory, Relation, RelationKind};

use super::isolation::row_lock;
use crate::schema::Ddl;

#[derive(Clone)]
pub(in crate::schema) enum Found {
    Table(Arc<Table>),
    Object(Arc<Object>),
    /// An index of a table, by name.
    Index(Arc<Table>, String),
    /// The sequence of a table's serial or identity column.
    Serial(Arc<Table>),
}

/// What a statement looks for.
#[derive(Clone, Copy)]
pub(in crate::schema) struct Wanted {
    pub kind: ObjectKind,
    /// It may be of another kind.
    pub is_any: bool,
    pub is_optional: bool,
    /// Whether the statement is a DROP.
    pub is_dropped: bool,
}

impl Found {
    fn of(relation: &Relation, directory: &Directory) -> Result<Found> {
        directory.settings.path.check_not_foreign(&relation.name)?;
        let table = |oid| match directory.relation(oid).map(|owner| &owner.kind) {
            Some(RelationKind::Table(table)) => Ok(table.clone()),
            _ => Err(no_relation(&relation.name.name)),
        };
        match (&relation.kind, directory.objects.get(relation.oid)) {
            (RelationKind::BuiltIn, _) => Err(part_of_catalog(&relation.name.name)),
            (_, Some(object)) => Ok(Found::Object(object.clone())),
            (RelationKind::Index(index), _) => {
                // The Python API names indexes within each table.
                if directory.inventory.named(&relation.name).count() > 1 {
                    let message = format!(
                        "several tables have an index \"{}\"; drop it with db.drop_index(table, name)",
                        relation.name.name
                    );
                    return fail(SqlState::AMBIGUOUS_ALIAS, message);
                }
                Ok(Found::Index(
                    table(index.table)?,
                    relation.name.name.clone(),
                ))
            }
            (RelationKind::Sequence(counter), _) => {
                table(counter.owner.unwrap_or_default().0).map(Found::Serial)
            }
            _ => table(relation.oid).map(Found::Table),
        }
    }

    pub fn kind(&self) -> ObjectKind {
        match self {
            Found::Table(table) if is_materialized(table) => ObjectKind::MaterializedView,
            Found::Table(_) => ObjectKind::Table,
            Found::Object(object) => object.kind(),
            Found::Index(..) => ObjectKind::Index,
            Found::Serial(_) => ObjectKind::Sequence,
        }
    }

    fn is(&self, kind: ObjectKind) -> bool {
        self.kind() == kind
            || kind == ObjectKind::Domain
                && matches!(self, Found::Object(object) if object.as_domain().is_some())
    }

    /// What has its owner. For an index, that is its table.
    pub fn guarded(&self) -> Guarded {
        match self {
            Found::Table(table) | Found::Index(table, _) => Guarded::Table(table.clone()),
            Found::Serial(table) => Guarded::Serial(table.clone()),
            Found::Object(object) => Guarded::Object(object.clone()),
        }
    }

    /// The name in the engine whose lock protects it.
    fn lock_name(&self) -> String {
        match self {
            Found::Table(table) | Found::Index(table, _) | Found::Serial(table) => {
                table.name.clone()
            }
            // A grant or a comment must not stop those who create something in a schema or for a role.
            Found::Object(object) if object.name.name.is_empty() || object.as_role().is_some() => {
                row_lock(object.oid)
            }
            Found::Object(object) => internal_name(object.oid),
        }
    }

    pub fn object(&self) -> Result<&Arc<Object>> {
        match self {
            Found::Object(object) => Ok(object),
            _ => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("this statement does not apply to a {}", self.kind()),
            ),
        }
    }
}

fn wrong_kind(name: &str, found: ObjectKind, wanted: ObjectKind, is_dropped: bool) -> Error {
    let with_article = |kind| match kind {
        ObjectKind::Index => format!("an {kind}"),
        _ => format!("a {kind}"),
    };
    let message = format!("\"{name}\" is of kind {found}, not {wanted}");
    let error = Error::new(SqlState::WRONG_OBJECT_TYPE, message).with(
        Field::Message,
        format!("\"{name}\" is not {}", with_article(wanted)),
    );
    let keyword = found.to_string().to_ascii_uppercase();
    match is_dropped {
        true => error.with(
            Field::Hint,
            format!("Use DROP {keyword} to remove {}.", with_article(found)),
        ),
        false => error,
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn find(
        &self,
        kind: ObjectKind,
        name: &[String],
    ) -> Result<Option<Found>> {
        let (objects, path) = (self.objects()?, self.path());
        let object = match kind {
            ObjectKind::Database => objects.named(&FullName::new(&name[0], "", "")),
            ObjectKind::Schema
                if is_system_schema(&name[0]) || path.name(&name[0], "").is_temporary() =>
            {
                return Err(part_of_catalog(&name[0]));
            }
            ObjectKind::Schema => objects.named(&path.name(&name[0], "")),
            ObjectKind::Extension => objects.extension(&path.database, &name[0]),
            ObjectKind::Collation => match objects.find_collation(path, name).ok() {
                Some(found) if found.is_predefined() => return Err(part_of_catalog(&found.name)),
                found => found.and_then(|found| objects.get(found.oid)),
            },
            _ if kind.is_of_text_search() => match objects.find_search_object(kind, path, name) {
                Ok(found) => Some(
                    objects
                        .get(found.oid)
                        .filter(|of| of.kind() == kind)
                        .ok_or_else(|| part_of_catalog(&found.name.name))?,
                ),
                Err(_) => None,
            },
            ObjectKind::Publication => objects.named(&path.name("", &name[0])),
            ObjectKind::Function => marked_routine(name).and_then(|oid| objects.get(oid)),
            ObjectKind::Role => objects.named(&FullName::of_role(&name[0])),
            ObjectKind::Type | ObjectKind::Domain => objects.find_type(path, name)?,
            _ => {
                objects.check_schema(path, name)?;
                self.check_not_host_table(name)?;
                let directory = self.directory()?;
                return directory
                    .find(name)?
                    .map(|relation| Found::of(relation, &directory))
                    .transpose();
            }
        };
        Ok(object.cloned().map(Found::Object))
    }

    /// Locks an object that the session owns, and returns its newest state. With `is_any`, it may be of another kind.
    pub(in crate::schema) fn find_locked(
        &self,
        (kind, is_any): (ObjectKind, bool),
        name: &[String],
        is_optional: bool,
    ) -> Result<Option<Found>> {
        self.find_checked(
            Wanted {
                kind,
                is_any,
                is_optional,
                is_dropped: false,
            },
            name,
            |found| match found {
                Found::Object(role) if role.as_role().is_some() => self.require_manager(role),
                _ => self.authority()?.require_owner(&found.guarded()),
            },
        )
    }

    /// The same for an object that passes a check, before the lock and after it.
    pub(in crate::schema) fn find_checked(
        &self,
        Wanted {
            kind,
            is_any,
            is_optional,
            is_dropped,
        }: Wanted,
        name: &[String],
        check: impl Fn(&Found) -> Result<()>,
    ) -> Result<Option<Found>> {
        let (shown, mut locked) = (name.join("."), None);
        loop {
            let found = match self.find(kind, name) {
                Err(error) if is_optional && error.state() == SqlState::INVALID_SCHEMA_NAME => None,
                found => found?,
            };
            match found {
                None if is_optional => {
                    self.settings
                        .notify_skipped(format_args!("{kind} \"{shown}\" does not exist"));
                    return Ok(None);
                }
                None => return Err(missing(kind, &shown)),
                Some(found) if !found.is(kind) && !is_any => {
                    return Err(wrong_kind(&shown, found.kind(), kind, is_dropped));
                }
                Some(found) if locked == Some(found.lock_name()) => {
                    return check(&found).map(|()| Some(found));
                }
                // The name may have another meaning once the lock is granted.
                Some(found) => {
                    check(&found)?;
                    self.exclude_readers(&found.lock_name())?;
                    self.edit()
                        .lock(locked.insert(found.lock_name()))
                        .or_sql()?;
                }
            }
        }
    }
}

/// Only DROP INDEX reports a missing index as such. For other statements it is a missing relation.
pub(super) fn as_relation(error: Error, kind: ObjectKind, name: &[String]) -> Error {
    match kind == ObjectKind::Index && error.state() == SqlState::UNDEFINED_OBJECT {
        true => no_relation(&name.join(".")),
        false => error,
    }
}
