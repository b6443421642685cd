//! SHOW GRANTS.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::mysql::{
    GRANT_OPTION, Granted, MySqlGrants, PrivilegeLevel, Scope, equivalent, mysql_name,
};
use aurora_sql_catalog::{Guarded, Role};
use aurora_sql_syntax::mysql::AccountName;

use super::listing::Listing;
use crate::system::rows::{Rows, row};

pub(super) fn account(name: &str) -> String {
    AccountName::of_role(name).in_backticks()
}

/// What follows ON.
pub(super) fn target(scope: &Scope) -> String {
    let database = scope.database.as_deref().map_or("*".to_owned(), mysql_name);
    match &scope.object {
        None => format!("{database}.*"),
        Some((Granted::Table, name)) => format!("{database}.{}", mysql_name(name)),
        Some((Granted::Function, name)) => format!("FUNCTION {database}.{}", mysql_name(name)),
        Some((Granted::Procedure, name)) => format!("PROCEDURE {database}.{}", mysql_name(name)),
    }
}

/// The statement that grants what `holds`.
pub(super) fn statement(scope: &Scope, to: &str, holds: &dyn Fn(&str) -> bool) -> String {
    let level = PrivilegeLevel::of(scope);
    let held = Vec::from_iter(level.privileges().filter(|name| holds(name)));
    let list = match held.len() {
        0 => "USAGE".to_owned(),
        all if all == level.privileges().count() && level != PrivilegeLevel::Routine => {
            "ALL PRIVILEGES".to_owned()
        }
        _ => held.join(", "),
    };
    let option = if holds(GRANT_OPTION) {
        " WITH GRANT OPTION"
    } else {
        ""
    };
    format!(
        "GRANT {list} ON {} TO {}{option}",
        target(scope),
        account(to)
    )
}

/// Whether a role itself has a privilege on `*.*`.
pub(super) fn holds_everywhere(role: &Role, privilege: &str) -> bool {
    let grant = role.mysql_grants.on(&Scope::default());
    role.is_superuser
        || privilege == "CREATE USER" && role.creates_roles
        || grant.is_some_and(|of| of.has(privilege))
}

/// The tables, views and routines that MySQL's dialect can name.
pub(super) fn guarded_objects(listing: &Listing<'_>) -> Result<Vec<(Guarded, Scope)>> {
    let tables = listing.catalog.tables()?.into_iter().map(Guarded::Table);
    let all = tables.chain(listing.objects.all().cloned().map(Guarded::Object));
    let scoped = all.filter_map(|on| {
        let scope = Scope::around(&on).filter(|of| of.object.is_some())?;
        Some((on, scope))
    });
    Ok(scoped.collect())
}

/// Gives the grantee, the scope and the privileges of each of PostgreSQL's grants on those, except to superusers.
pub(super) fn each_object_grant(
    listing: &Listing<'_>,
    take: &mut dyn FnMut(u32, &Scope, &[&str]),
) -> Result<()> {
    for (on, scope) in guarded_objects(listing)? {
        let (rights, kind) = (on.rights(), on.kind());
        for grant in rights
            .all(kind)
            .filter(|of| !listing.objects.is_superuser(of.grantee))
        {
            let names = PrivilegeLevel::of(&scope).privileges();
            let names = names.filter(|name| grant.privileges.intersects(equivalent(kind, name)));
            let option = (!rights.options(kind, grant.grantee).is_empty()).then_some(GRANT_OPTION);
            take(grant.grantee, &scope, &Vec::from_iter(names.chain(option)));
        }
    }
    Ok(())
}

/// All that some roles hold together, also through PostgreSQL's grants on single objects.
pub(super) fn held_by(listing: &Listing<'_>, roles: &[u32]) -> Result<MySqlGrants> {
    let mut all = MySqlGrants::default();
    for role in roles.iter().filter_map(|oid| listing.objects.role(*oid)) {
        for grant in role.mysql_grants.iter() {
            let names = Vec::from_iter(grant.privileges.iter().map(String::as_str));
            all.grant(&grant.scope, &names);
        }
    }
    each_object_grant(listing, &mut |grantee, scope, privileges| {
        if roles.contains(&grantee) {
            all.grant(scope, privileges);
        }
    })?;
    Ok(all)
}

pub(super) fn rows(listing: &Listing<'_>) -> Result<Rows> {
    let (objects, own) = (&listing.objects, listing.role());
    let name = listing
        .name
        .unwrap_or(listing.settings.identity.current_user());
    let found = objects.named_role(name).ok();
    let is_manager = objects.has_attribute(own, |role| role.is_superuser || role.creates_roles);
    if !is_manager
        && found.is_none_or(|(object, _)| {
            !objects.can_become(own.oid, object.oid, &listing.settings.path.database)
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
    // Without FOR, it includes the privileges of the active roles.
    let roles = match listing.name {
        Some(_) => vec![object.oid],
        None => objects.inherited(own).to_vec(),
    };
    let (held, cluster) = (held_by(listing, &roles)?, Scope::default());
    let mut lines = vec![statement(&cluster, name, &|privilege| {
        let mut all = roles.iter().filter_map(|oid| objects.role(*oid));
        all.any(|of| holds_everywhere(of, privilege))
    })];
    let mut narrower = Vec::from_iter(held.iter().filter(|grant| grant.scope != cluster));
    narrower.sort_by_key(|grant| match grant.scope.object {
        None => 0,
        Some((Granted::Table, _)) => 1,
        Some((Granted::Procedure, _)) => 2,
        Some((Granted::Function, _)) => 3,
    });
    for grant in narrower {
        lines.push(statement(&grant.scope, name, &|of| grant.has(of)));
    }
    for (is_admin, option) in [(false, ""), (true, " WITH ADMIN OPTION")] {
        let granted = role.granted_roles().into_iter();
        let granted = granted.filter_map(|(oid, own)| objects.get(oid).filter(|_| own == is_admin));
        let mut names = Vec::from_iter(granted.map(|of| account(&of.name.name)));
        names.sort();
        if !names.is_empty() {
            lines.push(format!(
                "GRANT {} TO {}{option}",
                names.join(","),
                account(name)
            ));
        }
    }
    Ok(lines.iter().map(|line| row![line]).collect())
}
