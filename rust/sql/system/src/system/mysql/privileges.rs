//! The rows of `information_schema` about privileges and roles.

use aurora_datum::{Datum, Result};
use aurora_sql_catalog::mysql::{GRANT_OPTION, Granted, MySqlGrant, PRIVILEGES, PrivilegeLevel};

use super::grant_tables::{ROUTINE_LABELS, TABLE_LABELS, set_of};
use super::grants::holds_everywhere;
use super::holders::{Holder, account_of, names_in};
use super::listing::Listing;
use super::tables::CATALOG;
use crate::system::information_schema::yes;
use crate::system::rows::{Rows, row};

/// Whether the user may see an account. It sees all if it may read `mysql.user`, and else its own.
fn visible(listing: &Listing<'_>) -> impl Fn(u32) -> bool + use<> {
    let (own, sees_all) = (listing.role().oid, listing.may_read_accounts());
    move |oid| sees_all || oid == own
}

/// Adds a row for each privilege, after the grantee and the names of what it is on. USAGE stands for none.
fn add(rows: &mut Rows, to: &Holder<'_>, on: &[&str], held: &[&str], is_grantable: bool) {
    let names = Vec::from_iter(on.iter().map(|name| Datum::text(*name)));
    for privilege in if held.is_empty() {
        &["USAGE"][..]
    } else {
        held
    } {
        let head = row![to.name.to_string(), CATALOG];
        rows.push([head, names.clone(), row![privilege, yes(is_grantable)]].concat());
    }
}

fn add_grant(rows: &mut Rows, to: &Holder<'_>, on: &[&str], grant: &MySqlGrant) {
    let all = PrivilegeLevel::of(&grant.scope).privileges();
    let held = Vec::from_iter(all.filter(|name| grant.has(name)));
    add(rows, to, on, &held, grant.has(GRANT_OPTION));
}

pub(super) fn of_users(listing: &Listing<'_>) -> Rows {
    let mut rows = Rows::new();
    for of in listing.holders(&visible(listing)) {
        let all = PrivilegeLevel::Cluster.privileges();
        let held = Vec::from_iter(all.filter(|name| holds_everywhere(of.role, name)));
        add(
            &mut rows,
            &of,
            &[],
            &held,
            holds_everywhere(of.role, GRANT_OPTION),
        );
    }
    rows
}

pub(super) fn on_databases(listing: &Listing<'_>) -> Rows {
    let mut rows = Rows::new();
    for of in listing.holders(&visible(listing)) {
        for grant in of.on_databases() {
            add_grant(&mut rows, &of, &[names_in(&grant.scope).0], grant);
        }
    }
    rows
}

pub(super) fn on_tables(listing: &Listing<'_>) -> Result<Rows> {
    let mut rows = Rows::new();
    for of in listing.holders_of_objects(&visible(listing))? {
        for grant in of.on_objects(Granted::Table) {
            let (database, table) = names_in(&grant.scope);
            add_grant(&mut rows, &of, &[database, table], grant);
        }
    }
    Ok(rows)
}

pub(super) fn on_columns(listing: &Listing<'_>) -> Result<Rows> {
    let mut rows = Rows::new();
    for of in listing.holders_of_objects(&visible(listing))? {
        for grant in &of.columns {
            let (database, table) = names_in(&grant.scope);
            let on = [database, table, grant.column.as_str()];
            add(&mut rows, &of, &on, &grant.privileges, grant.is_grantable);
        }
    }
    Ok(rows)
}

pub(super) fn attributes(listing: &Listing<'_>) -> Rows {
    let all = listing.holders(&visible(listing));
    Vec::from_iter(all.iter().map(|of| row![of.name.user, of.name.host, ()]))
}

/// The roles that were granted to the user, or to one of those.
pub(super) fn applicable_roles(listing: &Listing<'_>, needs_admin_option: bool) -> Rows {
    let (objects, own) = (&listing.objects, listing.role().oid);
    let (mut members, mut rows, mut next) = (vec![own], Rows::new(), 0);
    while let Some(&oid) = members.get(next) {
        next += 1;
        let Some(member) = objects.role(oid) else {
            continue;
        };
        for (granted, is_admin) in member.granted_roles() {
            if !members.contains(&granted) {
                members.push(granted);
            }
            if let [Some(user), Some(grantee), Some(role)] =
                [own, oid, granted].map(|of| account_of(objects, of))
                && (is_admin || !needs_admin_option)
            {
                let is_default = oid == own && member.default_roles().any(|of| of == granted);
                rows.push(row![
                    user.user,
                    user.host,
                    grantee.user,
                    grantee.host,
                    role.user,
                    role.host,
                    yes(is_admin),
                    yes(is_default),
                    "NO"
                ]);
            }
        }
    }
    rows
}

pub(super) fn enabled_roles(listing: &Listing<'_>) -> Rows {
    let (objects, own) = (&listing.objects, listing.role());
    let rows = objects.active_roles(own).filter_map(|oid| {
        let is_default = objects.role(own.oid)?.default_roles().any(|of| of == oid);
        let role = account_of(objects, oid)?;
        Some(row![role.user, role.host, yes(is_default), "NO"])
    });
    rows.collect()
}

/// The rows about the grants of the roles that are in effect. No grantor is recorded.
fn of_roles(listing: &Listing<'_>, rest: fn(&Holder<'_>) -> Rows) -> Result<Rows> {
    let (own, mut rows) = (listing.role(), Rows::new());
    let roles = listing.objects.inherited(own);
    for of in listing.holders_of_objects(&|oid| oid != own.oid && roles.contains(&oid))? {
        let head = row![(), (), of.name.user, of.name.host, CATALOG];
        rows.extend(
            rest(&of)
                .into_iter()
                .map(|rest| [head.clone(), rest].concat()),
        );
    }
    Ok(rows)
}

/// The set of a grant's privileges, and whether they can be passed on.
fn summary(labels: &str, grant: &MySqlGrant) -> Vec<Datum> {
    let held = set_of(labels, &|name| name != GRANT_OPTION && grant.has(name));
    row![held, yes(grant.has(GRANT_OPTION))]
}

pub(super) fn of_roles_on_tables(listing: &Listing<'_>) -> Result<Rows> {
    of_roles(listing, |of| {
        let rows = of.on_objects(Granted::Table).map(|grant| {
            let (database, table) = names_in(&grant.scope);
            [row![database, table], summary(TABLE_LABELS, grant)].concat()
        });
        rows.collect()
    })
}

pub(super) fn of_roles_on_columns(listing: &Listing<'_>) -> Result<Rows> {
    of_roles(listing, |of| {
        let rows = of.columns.iter().map(|grant| {
            let (database, table) = names_in(&grant.scope);
            let held = set_of(TABLE_LABELS, &|name| grant.privileges.contains(&name));
            row![database, table, grant.column, held, yes(grant.is_grantable)]
        });
        rows.collect()
    })
}

pub(super) fn of_roles_on_routines(listing: &Listing<'_>) -> Result<Rows> {
    of_roles(listing, |of| {
        let rows = of.on_routines().map(|(grant, _)| {
            let (database, name) = names_in(&grant.scope);
            [
                row![database, name, CATALOG, database, name],
                summary(ROUTINE_LABELS, grant),
            ]
            .concat()
        });
        rows.collect()
    })
}

/// The rows of SHOW PRIVILEGES.
pub(super) fn grantable() -> Rows {
    let others = [
        (GRANT_OPTION, PrivilegeLevel::Table),
        ("USAGE", PrivilegeLevel::Cluster),
    ];
    let mut all = [&PRIVILEGES[..], &others[..]].concat();
    all.sort_by_key(|of| of.0);
    let rows = all.into_iter().map(|(name, level)| {
        let context = match (name, level) {
            (GRANT_OPTION, _) => "Databases,Tables,Functions,Procedures",
            ("CREATE" | "DROP" | "REFERENCES", _) => "Databases,Tables",
            (_, PrivilegeLevel::Table) => "Tables",
            (_, PrivilegeLevel::Routine) => "Functions,Procedures",
            (_, PrivilegeLevel::Database) => "Databases",
            (_, PrivilegeLevel::Cluster) => "Server Admin",
        };
        row![
            format!("{}{}", &name[..1], name[1..].to_ascii_lowercase()),
            context,
            ""
        ]
    });
    rows.collect()
}
