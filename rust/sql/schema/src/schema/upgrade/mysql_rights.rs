//! Turns the rights on what MySQL's dialect has created into grants by name.
//!
//! Earlier releases made the creator of a table, a view or a routine its owner, and stored grants with the object. Each role
//! keeps what it could do, in a form that REVOKE can take away. Memberships need no change, because one that is not marked
//! as dormant is a default role.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{
    CHANGES, GRANT_OPTION, LOCK_TABLES, PrivilegeLevel, Scope, equivalent, is_made_by_mysql,
};
use aurora_sql_catalog::predefined::is_predefined;
use aurora_sql_catalog::{
    ADMIN, Catalog, EVERYONE, Grant, Guarded, Objects, Rights, internal_name, policies,
};
use aurora_sql_syntax::Privileges;

use super::Conversion;
use crate::schema::Ddl;

fn has_old_rights(on: &Guarded) -> bool {
    let rights = on.rights();
    let is_convertible = || match on {
        // Row security exempts an owner, which no grant can do.
        Guarded::Table(table) => {
            is_made_by_mysql(table) && !policies::is_set(table, policies::ENABLED)
        }
        Guarded::Object(object) => {
            object.as_view().is_some_and(|of| of.is_mysql)
                || object.as_routine().is_some_and(|of| of.mysql.is_some())
        }
        Guarded::Serial(_) => false,
    };
    !rights.is_exact
        && !is_predefined(rights.owner)
        && is_convertible()
        && Scope::around(on).is_some()
}

pub(super) fn pending(tables: &[Arc<Table>], objects: &Objects) -> Vec<Conversion> {
    let tables = tables.iter().cloned().map(Guarded::Table);
    let objects = objects.all().filter(|of| !of.rights.is_exact);
    let all = tables.chain(objects.cloned().map(Guarded::Object));
    let conversion = |on: Guarded| Conversion {
        database: on.schema().database,
        subject: format!("the rights on {on}"),
        run: Box::new(move |ddl| convert(ddl, &on).map(|()| Vec::new())),
    };
    all.filter(has_old_rights).map(conversion).collect()
}

/// The newest state of something, if it still exists.
fn locked(ddl: &Ddl<'_>, on: &Guarded) -> Result<Option<Guarded>> {
    Ok(match on {
        Guarded::Table(table) | Guarded::Serial(table) => {
            ddl.edit().lock(&table.name).or_sql()?;
            ddl.catalog()?.table(&table.name)?.map(|of| of.guarded())
        }
        Guarded::Object(object) => {
            ddl.edit().lock(&internal_name(object.oid)).or_sql()?;
            ddl.newest_objects()?
                .get(object.oid)
                .cloned()
                .map(Guarded::Object)
        }
    })
}

fn convert(ddl: &Ddl<'_>, seen: &Guarded) -> Result<()> {
    let on = locked(ddl, seen)?.filter(has_old_rights);
    let Some((scope, on)) = on.and_then(|on| Some((Scope::around(&on)?, on))) else {
        return Ok(());
    };
    let (old, kind, objects) = (on.rights(), on.kind(), ddl.newest_objects()?);
    let name_of = |role: u32| objects.get(role).map(|of| of.name.name.clone());
    let give = |role: u32, privileges: Vec<&str>| match name_of(role) {
        Some(name) if !privileges.is_empty() => ddl.change_role(&name, |role| {
            role.mysql_grants.grant(&scope, &privileges);
            // Whoever could change a table could lock it, but no other table of its database.
            if privileges.iter().any(|of| CHANGES.contains(of)) {
                role.mysql_grants.grant(&scope, &[LOCK_TABLES]);
            }
            Ok(())
        }),
        _ => Ok(()),
    };
    let all = || PrivilegeLevel::of(&scope).privileges();
    // What the owner holds on the whole database needs no grant of its own, so that one REVOKE takes it.
    let lacking = all()
        .chain([GRANT_OPTION])
        .filter(|of| !objects.allows_at(old.owner, &scope, of));
    give(old.owner, lacking.collect())?;

    let mut new = old.transferred(ADMIN);
    let mut moved = Vec::new();
    let is_view = matches!(&on, Guarded::Object(of) if of.as_view().is_some());
    for grant in new.grants.iter_mut().flatten().filter(|of| has_a_name(of)) {
        // DROP would allow more than TRUNCATE does.
        let taken = grant.privileges - Privileges::TRUNCATE;
        let names = all().filter(|of| taken.intersects(equivalent(kind, of)));
        let shows = (is_view && taken.intersects(Privileges::SELECT)).then_some("SHOW VIEW");
        let names = names.chain(shows);
        let option = (!grant.options.is_empty()).then_some(GRANT_OPTION);
        give(grant.grantee, names.chain(option).collect())?;
        (grant.privileges, grant.options) = (grant.privileges - taken, grant.options - taken);
        moved.push(grant.grantee);
    }
    keep_backed(&mut new);
    if let Guarded::Table(table) = &on {
        // INSERT on the table's name includes USAGE on its counter.
        let serial = Guarded::Serial(table.clone());
        let mut rights = serial.rights().transferred(ADMIN);
        if let Some(grants) = &mut rights.grants {
            grants.retain(|of| of.privileges != Privileges::USAGE || !moved.contains(&of.grantee));
        }
        keep_backed(&mut rights);
        ddl.store_rights(&serial, rights)?;
    } else if old.owner != ADMIN {
        ddl.allow_format_17()?;
        new.definer = name_of(old.owner);
    }
    ddl.store_rights(&on, new)
}

/// Whether one of MySQL's grants can stand for it. That has one option for all of its privileges.
fn has_a_name(grant: &Grant) -> bool {
    ![ADMIN, EVERYONE].contains(&grant.grantee)
        && !is_predefined(grant.grantee)
        && (grant.options.is_empty() || grant.options == grant.privileges)
}

/// Makes the owner the grantor of all that stays, because the option behind a grant may have moved.
fn keep_backed(rights: &mut Rights) {
    let on_columns = rights.columns.iter_mut().map(|(_, grants)| grants);
    for grants in rights.grants.iter_mut().chain(on_columns) {
        grants.retain(|of| !of.privileges.is_empty());
        grants.iter_mut().for_each(|of| of.grantor = rights.owner);
    }
}
