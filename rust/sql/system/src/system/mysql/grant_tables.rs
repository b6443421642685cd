//! The accounts as the tables of the database `mysql` and SHOW CREATE USER give them.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_sql_catalog::Role;
use aurora_sql_catalog::mysql::{GRANT_OPTION, Granted, LOCK_TABLES, mysql_string};
use aurora_sql_syntax::mysql::AccountName;

use super::accounts::{connection_clause, login_method};
use super::grants::holds_everywhere;
use super::holders::{Holder, account_of, names_in};
use super::listing::Listing;
use super::relations::{Contents, whole};
use crate::system::rows::{Rows, row};

/// The privileges that the columns of `mysql.user` and of `mysql.db` stand for.
#[rustfmt::skip]
const OF_USER: [&str; 29] = [
    "SELECT", "INSERT", "UPDATE", "DELETE", "CREATE", "DROP", "RELOAD", "SHUTDOWN", "PROCESS", "FILE", GRANT_OPTION,
    "REFERENCES", "INDEX", "ALTER", "SHOW DATABASES", "SUPER", "CREATE TEMPORARY TABLES", LOCK_TABLES, "EXECUTE",
    "REPLICATION SLAVE", "REPLICATION CLIENT", "CREATE VIEW", "SHOW VIEW", "CREATE ROUTINE", "ALTER ROUTINE",
    "CREATE USER", "EVENT", "TRIGGER", "CREATE TABLESPACE",
];
#[rustfmt::skip]
const OF_DATABASE: [&str; 19] = [
    "SELECT", "INSERT", "UPDATE", "DELETE", "CREATE", "DROP", GRANT_OPTION, "REFERENCES", "INDEX", "ALTER",
    "CREATE TEMPORARY TABLES", LOCK_TABLES, "CREATE VIEW", "SHOW VIEW", "CREATE ROUTINE", "ALTER ROUTINE", "EXECUTE",
    "EVENT", "TRIGGER",
];

/// The labels of the sets of privileges. Those on columns are among the first.
pub(super) const TABLE_LABELS: &str = "Select,Insert,Update,Delete,Create,Drop,Grant,References,Index,Alter,Create View,Show view,Trigger";
pub(super) const ROUTINE_LABELS: &str = "Execute,Alter Routine,Grant";

/// The value of such a set.
pub(super) fn set_of(labels: &str, holds: &dyn Fn(&str) -> bool) -> String {
    let held = labels.split(',').filter(|label| match *label {
        "Grant" => holds(GRANT_OPTION),
        _ => holds(&label.to_ascii_uppercase()),
    });
    Vec::from_iter(held).join(",")
}

fn letter(is_set: bool) -> Datum {
    Datum::text(if is_set { "Y" } else { "N" })
}

/// MySQL shows a role as a locked account whose empty password has expired, and tools tell roles from users by that.
fn is_only_role(role: &Role) -> bool {
    !role.can_log_in && role.password.is_none()
}

fn each(holders: &[Holder<'_>], rows: &dyn Fn(&Holder<'_>) -> Rows) -> Rows {
    holders.iter().flat_map(rows).collect()
}

fn users(listing: &Listing<'_>) -> Rows {
    each(&listing.holders(&|_| true), &|of| {
        let holds = |privilege: &str| letter(holds_everywhere(of.role, privilege));
        let (empty, limit) = (
            Datum::Bytes(Default::default()),
            of.object.config.connection_limit,
        );
        let verifier = of.role.password.clone().map(String::from);
        #[rustfmt::skip]
        let rest = row![
            "", empty, empty, empty, 0, 0, 0, limit.unwrap_or(0), login_method(of.role), verifier.unwrap_or_default(),
            letter(is_only_role(of.role)), (), (), letter(!of.role.can_log_in), letter(of.role.is_superuser), letter(of.role.is_superuser), (), (), (), (),
        ];
        vec![
            [
                row![of.name.host, of.name.user],
                OF_USER.map(holds).to_vec(),
                rest,
            ]
            .concat(),
        ]
    })
}

fn databases(listing: &Listing<'_>) -> Rows {
    each(&listing.holders(&|_| true), &|of| {
        let rows = of.on_databases().map(|grant| {
            let names = row![of.name.host, grant.scope.database, of.name.user];
            [
                names,
                OF_DATABASE.map(|name| letter(grant.has(name))).to_vec(),
            ]
            .concat()
        });
        rows.collect()
    })
}

/// A table is listed also if the account has only some of its columns.
fn tables(of: &Holder<'_>) -> Rows {
    let mut scopes = Vec::from_iter(of.on_objects(Granted::Table).map(|grant| &grant.scope));
    let others = of.columns.iter().map(|column| &column.scope);
    scopes.extend(others.filter(|scope| of.grant_on(scope).is_none()));
    scopes.dedup();
    let rows = scopes.into_iter().map(|scope| {
        let ((database, table), grant) = (names_in(scope), of.grant_on(scope));
        let columns = Vec::from_iter(of.columns.iter().filter(|column| column.scope == *scope));
        let on_table = set_of(TABLE_LABELS, &|name| grant.is_some_and(|own| own.has(name)));
        let on_columns = set_of(TABLE_LABELS, &|name| {
            columns.iter().any(|own| own.privileges.contains(&name))
        });
        row![
            of.name.host,
            database,
            of.name.user,
            table,
            "",
            (),
            on_table,
            on_columns
        ]
    });
    rows.collect()
}

fn columns(of: &Holder<'_>) -> Rows {
    let rows = of.columns.iter().map(|grant| {
        let (database, table) = names_in(&grant.scope);
        let held = set_of(TABLE_LABELS, &|name| grant.privileges.contains(&name));
        row![
            of.name.host,
            database,
            of.name.user,
            table,
            grant.column,
            (),
            held
        ]
    });
    rows.collect()
}

fn routines(of: &Holder<'_>) -> Rows {
    let rows = of.on_routines().map(|(grant, kind)| {
        let (database, routine) = names_in(&grant.scope);
        let held = set_of(ROUTINE_LABELS, &|name| grant.has(name));
        row![
            of.name.host,
            database,
            of.name.user,
            routine,
            kind,
            "",
            held,
            ()
        ]
    });
    rows.collect()
}

fn role_edges(listing: &Listing<'_>) -> Rows {
    each(&listing.holders(&|_| true), &|of| {
        let granted = of.role.granted_roles().into_iter();
        let rows = granted.filter_map(|(oid, is_admin)| {
            let role = account_of(&listing.objects, oid)?;
            Some(row![
                role.host,
                role.user,
                of.name.host,
                of.name.user,
                letter(is_admin)
            ])
        });
        rows.collect()
    })
}

fn default_roles(listing: &Listing<'_>) -> Rows {
    each(&listing.holders(&|_| true), &|of| {
        let roles = (of.role.default_roles()).filter_map(|oid| account_of(&listing.objects, oid));
        Vec::from_iter(roles.map(|role| row![of.name.host, of.name.user, role.host, role.user]))
    })
}

/// A user sees its own account, but its hash only if it may read `mysql.user`.
pub(super) fn create_user(listing: &Listing<'_>) -> Result<Rows> {
    let own = listing.settings.identity.current_user();
    let (name, sees_all) = (listing.name.unwrap_or(own), listing.may_read_accounts());
    let account = AccountName::of_role(name);
    if name != own && !sees_all {
        let message = format!(
            "Access denied for user {} to database 'mysql'",
            AccountName::of_role(own)
        );
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1044));
    }
    let (object, role) = listing.objects.named_role(name).map_err(|_| {
        let message =
            format!("Operation SHOW CREATE USER failed for {account}, which does not exist");
        Error::new(SqlState::UNDEFINED_OBJECT, message).mysql(1396)
    })?;
    let hash = match role.password.clone() {
        None => String::new(),
        Some(verifier) if sees_all => format!(" AS {}", mysql_string(&String::from(verifier))),
        Some(_) => " AS <secret>".to_owned(),
    };
    let defaults = role
        .default_roles()
        .filter_map(|oid| account_of(&listing.objects, oid));
    let mut defaults = Vec::from_iter(defaults.map(AccountName::in_backticks)).join(",");
    if !defaults.is_empty() {
        defaults.insert_str(0, " DEFAULT ROLE ");
    }
    Ok(vec![row![format!(
        "CREATE USER {} IDENTIFIED WITH '{}'{hash}{defaults} REQUIRE NONE{} PASSWORD EXPIRE{} ACCOUNT {} \
         PASSWORD HISTORY DEFAULT PASSWORD REUSE INTERVAL DEFAULT PASSWORD REQUIRE CURRENT DEFAULT",
        account.in_backticks(),
        login_method(role),
        connection_clause(object),
        if is_only_role(role) { "" } else { " DEFAULT" },
        if role.can_log_in { "UNLOCK" } else { "LOCK" }
    )]])
}

#[rustfmt::skip]
pub(super) const CONTENTS: &[Contents] = &[
    whole("user", |l| Ok(users(l))),
    whole("db", |l| Ok(databases(l))),
    whole("tables_priv", |l| Ok(each(&l.holders_of_objects(&|_| true)?, &tables))),
    whole("columns_priv", |l| Ok(each(&l.holders_of_objects(&|_| true)?, &columns))),
    whole("procs_priv", |l| Ok(each(&l.holders_of_objects(&|_| true)?, &routines))),
    whole("role_edges", |l| Ok(role_edges(l))),
    whole("default_roles", |l| Ok(default_roles(l))),
];
