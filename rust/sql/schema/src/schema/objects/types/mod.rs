//! Domains, composite types and range types.
//!
//! Each column and each type has a copy of the types that it uses, enums included. A change of a type replaces all copies.

mod columns;
mod composites;
mod domains;
mod field_users;
mod ranges;
mod row_types;

use aurora_datum::{Definition, Modifier, Result, SqlState, Type, UserType};
use aurora_engine::Table;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{FullName, Object, ObjectBody, internal_name, type_declaration};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::refuse;

pub(super) use row_types::{is_row_type_used, row_oid};

use crate::schema::Ddl;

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
    // The text of a row is read without the catalog.
    let mut fields = ty.fields().unwrap_or_default().iter();
    refuse(&[(
        fields.any(|field| field.ty.base().scalar().is_object_name()),
        "a field of a type like regclass",
    )])?;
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
    !super::labels::columns_using(table, oid).is_empty()
}

impl Ddl<'_> {
    pub(super) fn create_type(&self, name: FullName, definition: Definition) -> Result<()> {
        self.allow_format_10()?;
        (definition.parts().into_iter()).try_for_each(|part| self.depend_on_row_type(part))?;
        self.create_object(name.clone(), |oid| {
            check_definition(UserType::intern(oid, &name.name, &definition))?;
            Ok(ObjectBody::Type(definition))
        })
    }

    pub(super) fn redefine(
        &self,
        object: &Object,
        definition: Definition,
        rewrites: bool,
    ) -> Result<()> {
        (definition.parts().into_iter()).try_for_each(|part| self.depend_on_row_type(part))?;
        self.store_type(&object.with_body(ObjectBody::Type(definition)), rewrites)
    }

    /// Stores an object. If it is a type, all that use it get the new version. `rewrites` says whether that changes the
    /// text of stored values.
    pub(super) fn store_type(&self, object: &Object, rewrites: bool) -> Result<()> {
        let Some(new) = object.as_type() else {
            return self.store(object);
        };
        check_definition(new)?;
        self.store(object)?;
        self.spread_version(new, rewrites)?;
        self.follow_named_type(new.oid())
    }

    /// Gives the types and the columns that use a type its new version.
    fn spread_version(&self, new: Type, rewrites: bool) -> Result<()> {
        for user in self.newest_objects()?.referring(new.oid()) {
            if let Some(old) = user.as_type().filter(|ty| ty.uses(new.oid()))
                && let ty @ Type::User(of) = old.with_version(new)
            {
                check_definition(ty)?;
                self.edit().lock(&internal_name(user.oid)).or_sql()?;
                self.store(&user.with_body(ObjectBody::Type(of.definition.clone())))?;
            }
        }
        for table in self.lock_mentioning(new.oid(), |table| has_type(table, new.oid()))? {
            self.altering(self.lock(&table.name)?)
                .adopt_type(new, rewrites)?;
        }
        Ok(())
    }
}
