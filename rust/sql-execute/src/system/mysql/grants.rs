//! SHOW GRANTS.

use aurora_datum::{Error, Result, SqlState};

use super::listing::Listing;
use crate::catalog::mysql::{GRANT_OPTION, PrivilegeLevel, mysql_name};
use crate::catalog::{FullName, Guarded, PUBLIC};
use crate::syntax::Privileges;
use crate::syntax::mysql::AccountName;
use crate::system::rows::{Rows, row};

fn account(name: &str) -> String {
    AccountName::of_role(name).in_backticks()
}

/// The statement that grants what `holds`, unless that is nothing.
fn grant(
    level: PrivilegeLevel,
    on: &str,
    to: &str,
    holds: &dyn Fn(&str) -> bool,
) -> Option<String> {
    let list = match Vec::from_iter(level.privileges().filter(|name| holds(name))) {
        held if held.len() == level.privileges().count() => "ALL PRIVILEGES".to_owned(),
        held if !held.is_empty() => held.join(", "),
        _ if level == PrivilegeLevel::Cluster || holds(GRANT_OPTION) => "USAGE".to_owned(),
        _ => return None,
    };
    let option = if holds(GRANT_OPTION) {
        " WITH GRANT OPTION"
    } else {
        ""
    };
    Some(format!("GRANT {list} ON {on} TO {}{option}", account(to)))
}

pub(super) fn rows(listing: &Listing<'_>) -> Result<Rows> {
    let (objects, own) = (&listing.objects, listing.role());
    let name = listing
        .name
        .unwrap_or(listing.settings.identity.current_user());
    let found = objects.named_role(name).ok();
    let is_manager = objects
        .role(own)
        .is_some_and(|role| role.is_superuser || role.creates_roles);
    if !is_manager
        && found.is_none_or(|(object, _)| {
            !objects.can_become(own, object.oid, &listing.settings.path.database)
        })
    {
        let message = "Access denied; only a user with CREATE USER can see the grants of another";
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    let Some((object, role)) = found else {
        let AccountName { user, host } = AccountName::of_role(name);
        let message = format!("There is no such grant defined for user '{user}' on host '{host}'");
        return Err(Error::new(SqlState::UNDEFINED_OBJECT, message).mysql(1141));
    };
    let holds_in = |database: Option<&String>, privilege: &str| {
        let mut grants = role
            .wide_grants
            .iter()
            .filter(|of| of.database.as_ref() == database);
        grants.any(|grant| grant.privileges.iter().any(|own| own == privilege))
    };
    let mut lines = Vec::from_iter(grant(PrivilegeLevel::Cluster, "*.*", name, &|privilege| {
        role.is_superuser
            || privilege == "CREATE USER" && role.creates_roles
            || holds_in(None, privilege)
    }));
    let mut databases = Vec::from_iter(
        role.wide_grants
            .iter()
            .filter_map(|of| of.database.as_ref()),
    );
    databases.sort();
    for database in databases {
        let on = format!("{}.*", mysql_name(database));
        lines.extend(grant(PrivilegeLevel::Database, &on, name, &|of| {
            holds_in(Some(database), of)
        }));
    }
    let tables = listing
        .catalog
        .tables()?
        .into_iter()
        .map(|of| (FullName::of_stored(&of.name), Guarded::Table(of)));
    let views = objects.all().filter(|of| of.as_view().is_some());
    let mut relations = Vec::from_iter(
        tables.chain(views.map(|of| (of.name.clone(), Guarded::Object(of.clone())))),
    );
    relations.sort_by(|a, b| a.0.cmp(&b.0));
    for (full, on) in relations
        .iter()
        .filter(|(full, _)| full.schema == PUBLIC && !role.is_superuser)
    {
        let rights = on.rights();
        let given = rights
            .all(on.kind())
            .filter(|grant| grant.grantee == object.oid);
        let held = given.fold(Privileges::NONE, |held, grant| held | grant.privileges);
        let place = format!("{}.{}", mysql_name(&full.database), mysql_name(&full.name));
        lines.extend(grant(
            PrivilegeLevel::Table,
            &place,
            name,
            &|privilege| match Privileges::named(&privilege.to_ascii_lowercase()) {
                Some(one) => held.intersects(one),
                None => !rights.options(on.kind(), object.oid).is_empty(),
            },
        ));
    }
    for routine in objects.all().filter(|of| {
        of.rights.owner != object.oid && of.rights.listed().any(|grant| grant.grantee == object.oid)
    }) {
        let kind = routine.as_routine().and_then(|of| of.program_kind());
        let [database, own] =
            [&routine.name.database, &routine.name.name].map(|part| mysql_name(part));
        lines.extend(kind.map(|kind| {
            format!(
                "GRANT EXECUTE ON {} {database}.{own} TO {}",
                kind.keyword(),
                account(name)
            )
        }));
    }
    for membership in &role.member_of {
        let option = if membership.is_admin {
            " WITH ADMIN OPTION"
        } else {
            ""
        };
        let granted = objects
            .get(membership.role)
            .map(|of| account(&of.name.name));
        lines
            .extend(granted.map(|granted| format!("GRANT {granted} TO {}{option}", account(name))));
    }
    Ok(lines.iter().map(|line| row![line]).collect())
}
