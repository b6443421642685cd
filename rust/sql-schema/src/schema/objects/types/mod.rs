//! Domains and composite types.
//!
//! Each column and each type has a copy of the types that it uses, enums included. A change of a type replaces all copies.

mod columns;
mod composites;
mod domains;

use aurora_datum::{Definition, Modifier, Result, SqlState, Type, UserType};
use aurora_engine::Table;

use crate::catalog::{FullName, Object, ObjectBody, SqlColumn, internal_name, type_declaration};
use crate::error::{OrSql, fail};
use crate::schema::Ddl;
use crate::schema::alter::Alteration;

/// Copies multiply with each level of nesting, and a table's definition has 64 KB for each column's type.
const DEPTH_MAX: usize = 12;
const DECLARATION_BYTES_MAX: usize = 60_000;

fn depth(ty: Type) -> usize {
    match ty.scalar() {
        Type::User(of) => {
            1 + of
                .definition
                .parts()
                .into_iter()
                .map(depth)
                .max()
                .unwrap_or(0)
        }
        _ => 0,
    }
}

fn check_definition(ty: Type) -> Result<()> {
    let Type::User(of) = ty else { return Ok(()) };
    if of.definition.parts().iter().any(|part| part.uses(of.oid)) {
        return fail(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("type {ty} cannot be made a member of itself"),
        );
    }
    if depth(ty) > DEPTH_MAX || type_declaration(ty, Modifier::None).len() > DECLARATION_BYTES_MAX {
        let message = format!(
            "type {ty} is too large; with the types that it uses, it can have {DEPTH_MAX} levels and {DECLARATION_BYTES_MAX} bytes"
        );
        return fail(SqlState::PROGRAM_LIMIT_EXCEEDED, message);
    }
    Ok(())
}

/// Whether a column of a table is built from the type with an OID.
fn has_type(table: &Table, oid: u32) -> bool {
    (0..table.schema.columns().len()).any(|position| {
        SqlColumn::of(table, position).is_ok_and(|column| column.declared().0.uses(oid))
    })
}

impl Ddl<'_> {
    fn create_type(&self, name: FullName, definition: Definition) -> Result<()> {
        self.allow_format_10()?;
        self.create_object(name.clone(), |oid| {
            check_definition(UserType::intern(oid, &name.name, &definition))?;
            Ok(ObjectBody::Type(definition))
        })
    }

    fn redefine(&self, object: &Object, definition: Definition, rewrites: bool) -> Result<()> {
        self.store_type(
            &Object {
                body: ObjectBody::Type(definition),
                ..object.clone()
            },
            rewrites,
        )
    }

    /// Stores an object. If it is a type, all that use it get the new version. `rewrites` says whether that changes the
    /// text of stored values.
    pub(super) fn store_type(&self, object: &Object, rewrites: bool) -> Result<()> {
        let Some(new) = object.as_type() else {
            return self.store(object);
        };
        check_definition(new)?;
        for user in self
            .lock_objects()?
            .non_relations()
            .filter(|other| other.oid != object.oid)
        {
            if let Some(old) = user.as_type().filter(|ty| ty.uses(new.oid()))
                && let ty @ Type::User(of) = old.with_version(new)
            {
                check_definition(ty)?;
                self.edit().lock(&internal_name(user.oid)).or_sql()?;
                self.store(&Object {
                    body: ObjectBody::Type(of.definition.clone()),
                    ..Object::clone(user)
                })?;
            }
        }
        self.store(object)?;
        for table in self.lock_all(|table| has_type(table, new.oid()))? {
            Alteration {
                ddl: *self,
                table: self.lock(&table.name)?,
            }
            .adopt_type(new, rewrites)?;
        }
        Ok(())
    }
}
