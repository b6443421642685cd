//! Checks the privileges of a running statement, and the functions that ask about roles and privileges.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::{
    Authority, Catalog, EVERYONE, FullName, Guarded, ObjectBody, Objects, Rights, is_system_schema,
    missing, note,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{ObjectKind, Privileges, Securable};

use super::call::{Scalar, oid, text};
use super::reflection::relation_oid;
use crate::execute::env::{Env, internal};
use crate::execute::host::Timed;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("current_user current_role user() name stable", |env, _| Ok(Datum::text(env.run.settings.identity.current_user()))),
    ("system_user() text stable", |env, _| {
        let identity = &env.run.settings.identity;
        Ok(identity.authentication.map_or(Datum::Null, |method| Datum::text(format!("{method}:{}", identity.login.name))))
    }),
    ("session_user getpgusername() name stable", |env, _| Ok(Datum::text(env.run.settings.identity.session_user()))),
    ("has_table_privilege(T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Table, a)),
    ("has_table_privilege(name, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Table, a)),
    ("has_table_privilege(oid, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Table, a)),
    ("has_sequence_privilege(T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Sequence, a)),
    ("has_sequence_privilege(name, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Sequence, a)),
    ("has_sequence_privilege(oid, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Sequence, a)),
    ("has_schema_privilege(T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Schema, a)),
    ("has_schema_privilege(name, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Schema, a)),
    ("has_schema_privilege(oid, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Schema, a)),
    ("has_database_privilege(T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Database, a)),
    ("has_database_privilege(name, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Database, a)),
    ("has_database_privilege(oid, T, text) bool stable for text oid", |env, a| has_privilege(env, Securable::Database, a)),
    ("pg_has_role(T, text) bool stable for name oid", has_role),
    ("pg_has_role(name, T, text) bool stable for name oid", has_role),
    ("pg_has_role(oid, T, text) bool stable for name oid", has_role),
];

impl<'a, 'p: 'a> Env<'a, 'p> {
    pub(super) fn authority(&self) -> Result<Authority<'a, Timed<'a>>> {
        let (run, identity) = (self.run, &self.run.settings.identity);
        Authority::of(
            identity,
            run.transaction()?,
            self.waiter,
            run.statement.needs.objects.as_ref(),
        )
    }

    pub(in crate::execute) fn is_superuser(&self) -> Result<bool> {
        Ok(self.run.settings.identity.is_admin() || self.authority()?.is_superuser)
    }

    /// `what` completes "permission denied for".
    pub(in crate::execute) fn require_superuser(&self, what: &str) -> Result<()> {
        self.authority()?.require_superuser(what)
    }

    /// Refuses a statement whose plan needs a privilege that the session lacks.
    #[inline]
    pub(in crate::execute) fn check_privileges(&self) -> Result<()> {
        if self.run.settings.restricts_views {
            self.refuse_views()?;
        }
        if let Some(user) = self.run.statement.needs.policy_user {
            self.check_row_security(user)?;
        }
        let (identity, needs) = (&self.run.settings.identity, &self.run.statement.needs);
        let is_time_travel = !self.run.settings.read_at.is_empty() || needs.skips_policies;
        // Only the function of a check has no transaction, and it can reach no table.
        match identity.is_admin()
            && !needs.borrows_rights()
            && (!is_time_travel || identity.is_only_admin())
            || self.run.txn.is_none() && crate::execute::expression::invocation::routine_depth() > 0
        {
            true => Ok(()),
            false => {
                let (txn, seen) = (self.run.transaction()?, needs.objects.as_ref());
                Authority::with_all_roles(identity, txn, self.waiter, seen)?
                    .check_all(needs, is_time_travel)
            }
        }
    }

    /// `pg_dump` turns `row_security` off, so that it fails instead of dumping only some rows.
    fn check_row_security(&self, planned_for: u32) -> Result<()> {
        let settings = &self.run.settings;
        match &self.run.statement.needs.limited_table {
            _ if planned_for != settings.identity.current().oid => {
                Err(internal("its policies are those of another user"))
            }
            Some(table) if settings.show("row_security")? == "off" => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!(
                    "query would be affected by row-level security policy for table \"{table}\""
                ),
            ),
            _ => Ok(()),
        }
    }

    /// `pg_dump` restricts views, so that a view which has replaced a table cannot run with its privileges.
    #[cold]
    fn refuse_views(&self) -> Result<()> {
        for need in &self.run.statement.needs.privileges {
            if let Guarded::Object(object) = &need.on
                && matches!(object.body, ObjectBody::View(_))
            {
                let name = &object.name.name;
                return fail(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("access to non-system view \"{name}\" is restricted"),
                );
            }
        }
        Ok(())
    }

    /// Refuses a session that has none of these privileges on a sequence.
    pub(super) fn require_on_sequence(&mut self, sequence: u32, any_of: Privileges) -> Result<()> {
        if self.is_superuser()? {
            return Ok(());
        }
        let authority = self.authority()?;
        let on = match self.objects()?.get(sequence) {
            Some(object) => Some(Guarded::Object(object.clone())),
            None => self.directory()?.guarded(sequence),
        };
        let Some(on) = on else {
            return authority.require_superuser("this sequence");
        };
        let Err(refusal) = authority.require(on.clone(), any_of) else {
            return Ok(());
        };
        // The default of an identity column may call `nextval`, and needs only the right to write the table.
        match self.identity_table(&on)? {
            Some(table) if any_of == Privileges::USAGE | Privileges::UPDATE => authority
                .require(
                    Guarded::Table(table),
                    Privileges::INSERT | Privileges::UPDATE,
                )
                .map_err(|_| refusal),
            _ => Err(refusal),
        }
    }

    /// The table of the identity column that has this sequence as its own.
    fn identity_table(&self, sequence: &Guarded) -> Result<Option<Arc<Table>>> {
        let Guarded::Object(object) = sequence else {
            return Ok(None);
        };
        let ObjectBody::Sequence(_, Some((id, column))) = object.body else {
            return Ok(None);
        };
        let is_it = |table: &Arc<Table>| {
            table.stable_id().0 == id
                && table
                    .definition
                    .annotation(Subject::Column(column), note::GENERATED)
                    .is_some()
        };
        let mut planned = self
            .run
            .statement
            .tables
            .iter()
            .map(|of| of.table().clone());
        match planned.find(is_it) {
            Some(table) => Ok(Some(table)),
            None => Ok(self.catalog()?.tables()?.into_iter().find(is_it)),
        }
    }
}

pub(super) fn role_oid(objects: &Objects, role: &Datum) -> Result<u32> {
    match role {
        Datum::Text(_) => Ok(objects.named_role(text(role))?.0.oid),
        _ => Ok(oid(role)),
    }
}

/// The items of a list such as `SELECT, UPDATE WITH GRANT OPTION`, each with whether it asks for the option.
pub(super) fn asked(list: &Datum) -> Vec<(String, bool)> {
    let list = text(list).to_ascii_lowercase();
    let item = |item: &str| {
        let plain = [" with grant option", " with admin option"]
            .iter()
            .find_map(|option| item.strip_suffix(option));
        (plain.unwrap_or(item).to_owned(), plain.is_some())
    };
    list.split(',').map(str::trim).map(item).collect()
}

pub(super) fn unrecognized(name: &str) -> Error {
    let message = format!("unrecognized privilege type: \"{name}\"");
    Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

/// The rights on the object that an argument names. An OID need not stand for one.
fn rights_on(
    env: &mut Env<'_, '_>,
    kind: Securable,
    object: &Datum,
) -> Result<Option<(Securable, Rights)>> {
    let (directory, is_name) = (env.directory()?, matches!(object, Datum::Text(_)));
    if let Securable::Type | Securable::Function = kind {
        let stored = directory.guarded(oid(object));
        let built_in = || super::procedures::find(object)?.rights(&directory);
        let rights = stored.map(|of| directory.objects.shown_rights(&of));
        return Ok(rights.or_else(built_in).map(|rights| (kind, rights)));
    }
    if let Securable::Table | Securable::Sequence = kind {
        let oid = if is_name {
            relation_oid(env, text(object))?
        } else {
            oid(object)
        };
        return match directory.relation(oid).map(|of| (of, directory.rights(of))) {
            Some((of, (own, _))) if kind == Securable::Sequence && own != kind => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a sequence", of.name.name),
            ),
            found => Ok(found.map(|(_, rights)| rights)),
        };
    }
    let name = match directory
        .schemas()
        .find(|(own, _)| !is_name && *own == oid(object))
    {
        Some((_, schema)) => schema,
        None => text(object),
    };
    let (wanted, full_name) = match kind {
        Securable::Database => (ObjectKind::Database, FullName::new(name, "", "")),
        _ if is_system_schema(name) => {
            return Ok(Some((
                kind,
                Rights::default().shared(kind, Privileges::USAGE),
            )));
        }
        _ => (ObjectKind::Schema, env.run.settings.path.name(name, "")),
    };
    let objects = &directory.objects;
    let found = match (kind, is_name) {
        (Securable::Database, true) => objects.databases().find(|of| of.name == full_name),
        (Securable::Database, false) => objects.databases().find(|of| of.oid == oid(object)),
        (_, true) => objects.named(&full_name),
        (_, false) => objects.get(oid(object)),
    };
    match found.filter(|found| found.kind() == wanted) {
        None if is_name => Err(missing(wanted, name)),
        found => Ok(found.map(|found| (kind, found.rights.clone()))),
    }
}

/// The arguments are a role, which is optional, an object and a list of privileges. One of them suffices.
pub(super) fn has_privilege(env: &mut Env<'_, '_>, kind: Securable, a: &[Datum]) -> Result<Datum> {
    has_privilege_with(env, kind, a, &|rights| rights)
}

/// The same by the rights that `adjust` makes of the object's.
pub(super) fn has_privilege_with(
    env: &mut Env<'_, '_>,
    kind: Securable,
    a: &[Datum],
    adjust: &dyn Fn(Rights) -> Rights,
) -> Result<Datum> {
    let objects = env.objects()?;
    let (role, a) = match a {
        [role, rest @ ..] if rest.len() == 2 && text(role) == "public" => (EVERYONE, rest),
        [role, rest @ ..] if rest.len() == 2 => (role_oid(&objects, role)?, rest),
        _ => (env.run.settings.identity.current().oid, a),
    };
    let Some((own_kind, rights)) = rights_on(env, kind, &a[0])? else {
        return Ok(Datum::Null);
    };
    let rights = adjust(rights);
    let roles = objects.inherited_in(role, &env.run.settings.path.database);
    let mut holds = objects.is_superuser(role);
    for (name, is_option) in asked(&a[1]) {
        let privilege = Privileges::named(&name)
            .filter(|privilege| kind.privileges().intersects(*privilege))
            .ok_or_else(|| unrecognized(&name))?;
        holds |= match is_option {
            true => roles
                .iter()
                .any(|role| rights.options(own_kind, *role).intersects(privilege)),
            false => rights.held(own_kind, &roles).intersects(privilege),
        };
    }
    Ok(Datum::Bool(holds))
}

fn has_role(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let objects = env.objects()?;
    let (member, a) = match a {
        [member, rest @ ..] if rest.len() == 2 => (role_oid(&objects, member)?, rest),
        _ => (env.run.settings.identity.current().oid, a),
    };
    let database = &env.run.settings.path.database;
    let (role, mut holds) = (role_oid(&objects, &a[0])?, false);
    for (name, is_option) in asked(&a[1]) {
        holds |= match (name.as_str(), is_option) {
            ("member" | "usage" | "set", true) => objects.has_admin_option(member, role),
            ("member", false) => objects.is_member(member, role, database),
            ("set", false) => objects.can_become(member, role, database),
            ("usage", false) => objects.has_privileges_in(member, role, database),
            _ => return Err(unrecognized(&name)),
        };
    }
    Ok(Datum::Bool(holds))
}
