//! The accounts as statements that create them again.
//!
//! `mysqldump` gets them after the definition of the database `mysql`, and `pg_dumpall` as the security labels of roles.

use std::sync::atomic::Ordering;

use aurora_datum::Result;
use aurora_sql_catalog::mysql::{
    Granted, LOCK_TABLES, MySqlGrant, MySqlGrants, Scope, escaped, mysql_string,
};
use aurora_sql_catalog::predefined::is_predefined;
use aurora_sql_catalog::{
    ADMIN, Config, Guarded, MYSQL_DATABASE, Membership, Object, Objects, Role,
};

use super::dumps::own_code;
use super::grants::{account, held_by, holds_everywhere, statement, target};
use super::listing::Listing;

/// All roles that a new cluster lacks.
pub(super) fn added_roles(objects: &Objects) -> impl Iterator<Item = (&Object, &Role)> {
    let all = objects
        .roles()
        .map(|(of, role)| -> (&Object, _) { (of, role) });
    all.filter(|(of, _)| of.oid != ADMIN && !is_predefined(of.oid))
}

pub(super) fn login_method(role: &Role) -> &'static str {
    match role.mysql_password.is_some() || role.has_native_password {
        true => "mysql_native_password",
        false => "caching_sha2_password",
    }
}

/// The clause for an account's limit on connections, after a space. It is empty without a limit.
pub(super) fn connection_clause(account: &Object) -> String {
    let limit = account.config.connection_limit;
    limit.map_or_else(String::new, |most| {
        format!(" WITH MAX_USER_CONNECTIONS {most}")
    })
}

fn identified(name: &str, role: &Role, hash: &str) -> String {
    let (own, method, hash) = (account(name), login_method(role), mysql_string(hash));
    format!("ALTER USER {own} IDENTIFIED WITH {method} AS {hash}")
}

/// The statement that adds MySQL's hashes to a role that has its SCRAM verifier.
fn hashes(name: &str, role: &Role) -> Option<String> {
    let masked = role.password.as_ref()?.masked(role.mysql_hashes()?);
    Some(identified(name, role, &masked))
}

/// The name of a database becomes the pattern that matches only that.
fn written(scope: &Scope) -> Scope {
    match &scope.database {
        Some(name) if scope.object.is_none() && !scope.is_pattern => {
            Scope::of_pattern(&escaped(name))
        }
        _ => scope.clone(),
    }
}

/// The statement for a grant whose object need not exist.
fn by_name(grant: &MySqlGrant, to: &str) -> String {
    let text = statement(&written(&grant.scope), to, &|of| grant.has(of));
    text + if grant.scope.object.is_some() {
        " BY NAME"
    } else {
        ""
    }
}

/// The statement for a privilege that [`statement`] does not show.
fn table_lock(grant: &MySqlGrant, to: &str) -> Option<String> {
    let text = || {
        format!(
            "GRANT {LOCK_TABLES} ON {} TO {} BY NAME",
            target(&grant.scope),
            account(to)
        )
    };
    (grant.scope.object.is_some() && grant.has(LOCK_TABLES)).then(text)
}

fn membership(objects: &Objects, of: &Membership, member: &str) -> Option<String> {
    let (role, member) = (account(&objects.get(of.role)?.name.name), account(member));
    let option = if of.is_admin {
        " WITH ADMIN OPTION"
    } else {
        ""
    };
    Some(format!("GRANT {role} TO {member}{option}"))
}

/// What PostgreSQL's catalog lacks about each role. It is nothing in a cluster without any of MySQL's grants.
pub(in crate::system) fn role_labels(objects: &Objects) -> Vec<(u32, String)> {
    let is_of_mysql = |role: &Role| {
        !role.mysql_grants.is_empty() || role.member_of.iter().any(|of| of.is_dormant)
    };
    if !objects.roles().any(|(_, role)| is_of_mysql(role)) {
        return Vec::new();
    }
    let mut labels = Vec::new();
    for (object, role) in objects.roles() {
        let name = &object.name.name;
        let grants = role.mysql_grants.iter();
        let grants = grants.flat_map(|of| [Some(by_name(of, name)), table_lock(of, name)]);
        let own = hashes(name, role).into_iter().chain(grants.flatten());
        labels.extend(own.map(|text| (object.oid, text)));
        for of in role.member_of.iter().filter(|of| of.is_dormant) {
            // A dump creates the roles in the order of their names, and this statement needs both.
            let other = objects.get(of.role);
            let later = other.filter(|other| other.name.name > *name && !is_predefined(other.oid));
            let holder = later.map_or(object.oid, |later| later.oid);
            labels.extend(membership(objects, of, name).map(|text| (holder, text)));
        }
    }
    labels
}

impl Listing<'_> {
    /// The statements that follow the definition of the database `mysql` in a dump. If it gets none, it is told of the
    /// accounts by [`Listing::omitted_names`].
    pub(super) fn account_statements(&self) -> Result<Vec<String>> {
        let (objects, session) = (&self.objects, &self.settings.mysql);
        let mysql = Scope::of_database(MYSQL_DATABASE);
        if !session.wants_exact_copy
            || !self.settings.read_at.is_empty()
            || !objects.allows_at(self.role(), &mysql, "SELECT")
        {
            return Ok(Vec::new());
        }
        // A replica would not learn of later changes, so MySQL gets no accounts with its seed.
        let is_seed = session.has_read_log_position;
        let mut lines = Vec::new();
        for (text, is_portable) in self.account_script()?.unwrap_or_default() {
            match is_portable && !is_seed {
                true => lines.push(text),
                // MySQL would run what follows the end of the comment.
                false if text.contains("*/") || text.contains("/*") => return Ok(Vec::new()),
                false => lines.push(own_code(&text)),
            }
        }
        (session.has_copied_accounts).store(!lines.is_empty(), Ordering::Relaxed);
        Ok(lines)
    }

    /// Each statement with whether MySQL can run it. `None` if a role has what only PostgreSQL's dialect can give it.
    fn account_script(&self) -> Result<Option<Vec<(String, bool)>>> {
        let objects = &self.objects;
        let tables = self.catalog.tables()?;
        let rights = Vec::from_iter(tables.iter().map(|of| Guarded::Table(of.clone()).rights()));
        let (mut script, mut rest) = (Vec::new(), Vec::new());
        for (object, role) in added_roles(objects) {
            let has_own_rights = rights.iter().any(|of| {
                let mut on_columns = of.columns.iter().flat_map(|(_, grants)| grants);
                of.owner == object.oid || on_columns.any(|grant| grant.grantee == object.oid)
            });
            let has_attributes = role.creates_databases
                || role.bypasses_policies
                || role.replicates
                || !role.inherits
                || role.needs_admin;
            // MySQL takes a limit of 0 connections for none.
            let others = Config {
                connection_limit: object.config.connection_limit.filter(|most| *most == 0),
                ..object.config.clone()
            };
            if !others.is_default()
                || (role.member_of.iter())
                    .any(|of| is_predefined(of.role) || of.forbids_set && !of.is_admin)
                || !role.is_superuser && (has_own_rights || has_attributes)
            {
                return Ok(None);
            }
            let (name, own) = (&object.name.name, account(&object.name.name));
            // MySQL cannot use the hashes, so the account stays locked there.
            script.push((
                format!(
                    "CREATE USER IF NOT EXISTS {own}{} ACCOUNT LOCK",
                    connection_clause(object)
                ),
                true,
            ));
            let lock = if role.can_log_in { "UNLOCK" } else { "LOCK" };
            let password = match role.password.clone() {
                Some(verifier) => identified(name, role, &String::from(verifier)),
                None => format!("ALTER USER {own} IDENTIFIED BY ''"),
            };
            script.push((format!("{password} ACCOUNT {lock}"), false));
            script.extend(hashes(name, role).map(|text| (text, false)));
            add_grants(&mut script, (name, role), &held_by(self, &[object.oid])?);

            let granted = role.member_of.iter();
            rest.extend(granted.filter_map(|of| membership(objects, of, name)));
            let defaults = role.default_roles().filter_map(|oid| objects.get(oid));
            let defaults = Vec::from_iter(defaults.map(|of| account(&of.name.name))).join(", ");
            if !defaults.is_empty() {
                rest.push(format!("SET DEFAULT ROLE {defaults} TO {own}"));
            }
        }
        script.extend(rest.into_iter().map(|text| (text, true)));
        Ok(Some(script))
    }
}

fn add_grants(script: &mut Vec<(String, bool)>, (name, role): (&str, &Role), held: &MySqlGrants) {
    let cluster = Scope::default();
    let everywhere = statement(&cluster, name, &|privilege| {
        holds_everywhere(role, privilege)
    });
    script.push((everywhere, true));
    for grant in held.iter().filter(|of| of.scope != cluster) {
        match grant.scope.object {
            None => script.push((by_name(grant, name), true)),
            // The table comes later, and only CREATE can be granted without it.
            Some((Granted::Table, _)) => {
                let with_create =
                    statement(&grant.scope, name, &|of| of == "CREATE" || grant.has(of));
                script.push((with_create, true));
                if !grant.has("CREATE") {
                    let (on, from) = (target(&grant.scope), account(name));
                    script.push((format!("REVOKE CREATE ON {on} FROM {from}"), true));
                }
            }
            Some(_) => script.push((by_name(grant, name), false)),
        }
        script.extend(table_lock(grant, name).map(|text| (text, false)));
    }
}
