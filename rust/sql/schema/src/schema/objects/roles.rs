//! CREATE, ALTER and DROP ROLE.

use std::sync::Arc;

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_sql_catalog::error::{OrSql, already_exists};
use aurora_sql_catalog::predefined::is_predefined;
use aurora_sql_catalog::{
    ADMIN, FullName, Guarded, Membership, Object, ObjectBody, Objects, Rights, Role, USER, User,
    internal_name, missing,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Granting, ObjectKind, RoleName, RoleOptions, RoleStatement};

use super::store::check_length;
use crate::schema::Ddl;

pub(super) const INVALID_GRANT: SqlState = SqlState("0LP01");

impl Ddl<'_> {
    pub(in crate::schema) fn run_on_roles(&self, statement: &RoleStatement) -> Result<()> {
        match statement {
            RoleStatement::Create(name, options) => self.create_role(name, options),
            RoleStatement::Alter(name, options) => self.alter_role(&self.user(name)?.name, options),
            RoleStatement::Rename(name, to) => self.rename_role(name, to),
            RoleStatement::Drop { names, is_optional } => names
                .iter()
                .try_for_each(|name| self.drop_role(name, *is_optional)),
            RoleStatement::Group(role, how) => {
                self.change_members(role, aurora_sql_syntax::MemberOptions::default(), how)
            }
            RoleStatement::Membership(roles, options, how) => roles
                .iter()
                .try_for_each(|role| self.change_members(role, *options, how)),
            RoleStatement::ColumnPrivileges(.., how)
            | RoleStatement::Privileges(.., how)
            | RoleStatement::DefaultPrivileges(.., how)
                if self.other_grantor(how)?.is_some() =>
            {
                Err(Error::unsupported("a privilege GRANTED BY another role")
                    .with_hint("run SET ROLE first"))
            }
            RoleStatement::ColumnPrivileges(listed, target, how) => {
                self.change_column_privileges(listed, target, how)
            }
            RoleStatement::Privileges(privileges, target, how) => {
                self.change_privileges(*privileges, target, how)
            }
            RoleStatement::DefaultPrivileges(creators, privileges, target, how) => {
                creators.iter().try_for_each(|creator| {
                    self.change_default_privileges(creator, *privileges, target, how)
                })
            }
            RoleStatement::Setting {
                role,
                database,
                change,
            } => self.change_setting(role, database.as_deref(), change),
            RoleStatement::DatabaseSetting(name, change) => {
                self.change_setting(&RoleName::Public, Some(name.as_str()), change)
            }
            RoleStatement::DatabaseLimits(name, limits) => {
                self.alter_database_limits(name, *limits)
            }
            RoleStatement::ReassignOwned(roles, to) => self.reassign_owned(roles, to),
            RoleStatement::DropOwned { roles, cascade } => self.drop_owned(roles, *cascade),
        }
    }

    /// A role that must exist.
    pub(in crate::schema) fn user(&self, name: &RoleName) -> Result<User> {
        let identity = &self.settings.identity;
        let name = match name {
            RoleName::Named(name) => name,
            RoleName::CurrentUser => identity.current_user(),
            RoleName::SessionUser => identity.session_user(),
            RoleName::Public => return Err(missing(ObjectKind::Role, "public")),
        };
        Ok(self.objects()?.named_role(name)?.0.as_user())
    }

    pub(in crate::schema) fn require_createrole(&self) -> Result<()> {
        self.authority()?
            .require_attribute("CREATEROLE", |role| role.creates_roles)
    }

    /// Refuses anyone but a superuser if the role is one, or can become one. Controlling it would be a way up.
    pub(super) fn guard_superuser(&self, objects: &Objects, role: &Object) -> Result<()> {
        match objects
            .memberships(role.oid)
            .iter()
            .any(|oid| objects.is_superuser(*oid))
        {
            true => self.require_superuser(&format!("role \"{}\"", role.name.name)),
            false => Ok(()),
        }
    }

    /// Whether the session uses MySQL's privilege CREATE USER, which needs no ADMIN option.
    pub(super) fn manages_all_accounts(&self) -> Result<bool> {
        let has = |role: &Role| role.creates_roles && !role.needs_admin;
        Ok(self.settings.is_mysql()
            && self
                .authority()?
                .require_attribute("CREATEROLE", has)
                .is_ok())
    }

    /// Refuses a session that may not alter or drop a role.
    pub(in crate::schema) fn require_manager(&self, role: &Object) -> Result<()> {
        check_not_predefined(role)?;
        self.require_createrole()?;
        self.guard_superuser(&*self.objects()?, role)?;
        match self.manages_all_accounts()? || self.authority()?.has_admin_option(role.oid) {
            true => Ok(()),
            false => needs_admin_option(role),
        }
    }

    /// Refuses a session that lacks an attribute which it sets for another role. `counts` selects the values that need it.
    fn require_own_attributes(
        &self,
        options: &RoleOptions,
        counts: fn(bool) -> bool,
    ) -> Result<()> {
        if options.creates_databases.is_some_and(counts) {
            self.require_createdb()?;
        }
        if options.bypasses_policies.is_some_and(counts) {
            self.authority()?
                .require_attribute("BYPASSRLS", |role| role.bypasses_policies)?;
        }
        if options.replicates.is_some_and(counts) {
            self.authority()?
                .require_attribute("REPLICATION", |role| role.replicates)?;
        }
        if options.replicates == Some(true) {
            self.allow_format_17()?;
        }
        match options.bypasses_policies {
            Some(true) => self.allow_format_13(),
            _ => Ok(()),
        }
    }

    /// Returns the newest state of a role that must pass a check.
    pub(super) fn newest_role(
        &self,
        name: &str,
        check: impl Fn(&Object) -> Result<()>,
    ) -> Result<(Arc<Object>, Role)> {
        let objects = self.newest_objects()?;
        let (object, role) = objects.named_role(name)?;
        check(object).map(|()| (object.clone(), role.clone()))
    }

    pub(in crate::schema) fn store_role(&self, object: &Object, role: Role) -> Result<()> {
        if role.member_of.iter().any(Membership::needs_level_17) {
            self.allow_format_17()?;
        }
        self.store(&object.with_body(ObjectBody::Role(role)))
    }

    fn claim_role(&self, name: &str) -> Result<FullName> {
        check_length(name)?;
        if matches!(name, "public" | "none") || name.starts_with("pg_") {
            fail(
                SqlState::RESERVED_NAME,
                format!("role name \"{name}\" is reserved; choose another name"),
            )
        } else if self.newest_objects()?.named_role(name).is_ok() {
            already_exists(SqlState::DUPLICATE_OBJECT, "role", name)
        } else {
            Ok(FullName::of_role(name))
        }
    }

    pub(in crate::schema) fn create_role(&self, name: &str, options: &RoleOptions) -> Result<()> {
        self.require_createrole()?;
        if options.is_superuser == Some(true) {
            self.require_superuser("SUPERUSER")?;
        }
        self.require_own_attributes(options, |is_on| is_on)?;
        let role = Role::with(None, options);
        self.create_owned(self.claim_role(name)?, Rights::default(), |_| {
            Ok(ObjectBody::Role(role))
        })?;
        self.limit_logins(name, options)?;
        self.grant_new_role(name, options)
    }

    pub(in crate::schema) fn alter_role(&self, name: &str, options: &RoleOptions) -> Result<()> {
        let RoleOptions {
            is_superuser,
            creates_databases,
            creates_roles,
            inherits,
            can_log_in,
            password,
            ..
        } = options;
        let attributes = [
            is_superuser,
            creates_databases,
            creates_roles,
            inherits,
            can_log_in,
            &options.bypasses_policies,
            &options.replicates,
        ];
        self.require_own_attributes(options, |_| true)?;
        let is_only_password = password.is_some()
            && options.connection_limit.is_none()
            && options.valid_until.is_none()
            && attributes.iter().all(|given| given.is_none());
        let (object, old) = self.newest_role(name, |object| match is_superuser {
            Some(_) => self.require_superuser("SUPERUSER and NOSUPERUSER"),
            None if is_only_password && object.oid == self.authority()?.role => Ok(()),
            None => self.require_manager(object),
        })?;
        let role = Role::with(Some(&old), options);
        // `pg_dumpall` repeats the attributes of every role whose name does not begin with `pg_`.
        let is_repetition = || {
            let is_limited = options.connection_limit.is_some() || options.valid_until.is_some();
            !is_limited && object.with_body(ObjectBody::Role(role.clone())).row() == object.row()
        };
        if is_predefined(object.oid) && !name.starts_with("pg_") && is_repetition() {
            return Ok(());
        }
        check_not_predefined(&object)?;
        if object.oid == ADMIN && !(role.is_superuser && role.can_log_in) {
            return built_in("demoted");
        }
        self.store_role(&object, role)?;
        self.limit_logins(name, options)
    }

    fn is_in_use(&self, role: &Object) -> bool {
        let identity = &self.settings.identity;
        [identity.current(), &identity.session]
            .iter()
            .any(|user| user.oid == role.oid)
    }

    fn rename_role(&self, name: &str, to: &str) -> Result<()> {
        let (object, _) = self.newest_role(name, |object| match self.is_in_use(object) {
            true => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "a session cannot rename its own role; connect as another",
            ),
            false => self.require_manager(object),
        })?;
        if object.oid == ADMIN {
            return built_in("renamed");
        }
        self.store(&object.with_name(self.claim_role(to)?))
    }

    fn drop_role(&self, name: &str, is_optional: bool) -> Result<()> {
        self.require_createrole()?;
        if is_optional && self.newest_objects()?.named_role(name).is_err() {
            return Ok(());
        }
        let (object, _) = self.newest_role(name, |object| match self.is_in_use(object) {
            true => fail(
                SqlState::OBJECT_IN_USE,
                "a session cannot drop its own role; connect as another",
            ),
            false if is_predefined(object.oid) => fail(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("cannot drop role {name} because it is required by the database system"),
            ),
            false => self.require_manager(object),
        })?;
        if object.oid == ADMIN {
            return built_in("dropped");
        }
        // This waits for the transactions that are giving it a table or a privilege.
        self.edit().lock(&internal_name(object.oid)).or_sql()?;
        let objects = self.objects()?;
        if let Some(held) = self.held_by(object.oid)? {
            let message = format!(
                "role \"{name}\" cannot be dropped, because it owns or has privileges on {held} in database {}; \
                 change the owner, or revoke them",
                held.schema().database
            );
            return Err(
                Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message.clone())
                    .with(
                        Field::Message,
                        format!(
                            "role \"{name}\" cannot be dropped because some objects depend on it"
                        ),
                    )
                    .with_detail(message),
            );
        }
        self.check_no_grants_by(&object)?;
        let mentions = |of: &Membership| of.role == object.oid || of.grantor == object.oid;
        for (member, role) in objects
            .referring(object.oid)
            .filter_map(|of| Some((of, of.as_role()?)))
            .filter(|(_, role)| role.member_of.iter().any(mentions))
        {
            let mut role = role.clone();
            role.member_of.retain(|of| of.role != object.oid);
            role.member_of
                .iter_mut()
                .filter(|of| mentions(of))
                .for_each(|of| of.grantor = ADMIN);
            self.store_role(member, role)?;
        }
        self.remove(&object)
    }

    /// Something that a role owns or has privileges on.
    pub(super) fn held_by(&self, role: u32) -> Result<Option<Guarded>> {
        let is_held = |of: &Guarded| {
            of.rights().mentions(role)
                || matches!(of, Guarded::Table(table) if super::policies::has_policy_for(table, role))
                || matches!(of, Guarded::Object(of) if of.config.functions.iter().any(|of| of.1.mentions(role)))
                || matches!(of, Guarded::Object(of) if of.config.default_privileges.iter().any(|of| of.rights.mentions(role)))
        };
        Ok(self.guarded_by(&[role])?.into_iter().find(is_held))
    }

    /// The OID of the role after GRANTED BY, unless that is the current role.
    fn other_grantor(&self, how: &Granting) -> Result<Option<u32>> {
        let named = how
            .grantor
            .as_ref()
            .map(|name| self.user(name))
            .transpose()?;
        Ok(named
            .map(|user| user.oid)
            .filter(|oid| *oid != self.settings.identity.current().oid))
    }
}

pub(super) fn needs_admin_option<T>(role: &Object) -> Result<T> {
    fail(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!(
            "permission denied for role \"{}\"; it needs the ADMIN option on that role",
            role.name.name
        ),
    )
}

fn check_not_predefined(role: &Object) -> Result<()> {
    match is_predefined(role.oid) {
        true => fail(
            SqlState::RESERVED_NAME,
            format!("role name \"{}\" is reserved", role.name.name),
        ),
        false => Ok(()),
    }
}

fn built_in(change: &str) -> Result<()> {
    fail(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("role \"{USER}\" is built in, and cannot be {change}"),
    )
}
