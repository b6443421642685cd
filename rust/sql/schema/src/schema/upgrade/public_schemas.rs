//! Gives the schema `public` of each database to the role `pg_database_owner`.
//!
//! Earlier releases gave it to the database's owner directly, and moved it whenever the database changed its owner.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::predefined::DATABASE_OWNER;
use aurora_sql_catalog::{Guarded, Object, Objects, PUBLIC, internal_name};
use aurora_sql_syntax::ObjectKind;

use super::Conversion;
use crate::schema::Ddl;

fn is_old(objects: &Objects, schema: &Object) -> bool {
    let owner = schema.rights.owner;
    !schema.rights.is_exact
        && schema.name.schema == PUBLIC
        && objects.database_owner(&schema.name.database) == Some(owner)
        // An owner with NOINHERIT would lose its rights.
        && objects.role(owner).is_some_and(|role| role.inherits)
}

pub(super) fn pending(_: &[Arc<Table>], objects: &Objects) -> Vec<Conversion> {
    let conversion = |schema: &Arc<Object>| {
        let oid = schema.oid;
        Conversion {
            database: schema.name.database.clone(),
            subject: format!("the owner of schema \"{PUBLIC}\""),
            run: Box::new(move |ddl| convert(ddl, oid).map(|()| Vec::new())),
        }
    };
    let schemas = objects.of_kind(ObjectKind::Schema);
    let old = schemas.filter(|of| is_old(objects, of));
    old.map(conversion).collect()
}

fn convert(ddl: &Ddl<'_>, oid: u32) -> Result<()> {
    ddl.edit().lock(&internal_name(oid)).or_sql()?;
    let objects = ddl.newest_objects()?;
    let Some(schema) = objects.get(oid).filter(|of| is_old(&objects, of)) else {
        return Ok(());
    };
    let rights = schema.rights.transferred(DATABASE_OWNER);
    ddl.store_rights(&Guarded::Object(schema.clone()), rights)
}
