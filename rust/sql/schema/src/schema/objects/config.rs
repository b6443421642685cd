//! Changes what roles, databases and schemas prescribe: settings, limits on logins, and default privileges.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_sql_catalog::{
    Catalog, Config, DefaultPrivileges, EVERYONE, FullName, Grant, Guarded, Object, Rights,
    StoredSetting, USER, is_removed_setting,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{
    DatabaseLimits, GrantTarget, Granting, ObjectKind, Privileges, RoleName, RoleOptions,
    Securable, SettingChange,
};
use aurora_sql_system::settings::{Definition, Settings, canonical_name};

use super::grants::{applicable, apply};
use super::roles::INVALID_GRANT;
use crate::schema::Ddl;

/// Every process reads all objects, and any role may store settings for itself.
const SETTINGS_BYTES_MAX: usize = 64 << 10;

fn needs_superuser(name: &str) -> bool {
    Definition::named(name).is_ok_and(Definition::needs_superuser)
}

impl Ddl<'_> {
    /// The role, database or schema with this name.
    fn holder(&self, name: &FullName) -> Result<Arc<Object>> {
        if name.database.is_empty() {
            return Ok(self.objects()?.named_role(&name.name)?.0.clone());
        }
        match self.container(name)? {
            Guarded::Object(object) => Ok(object),
            _ => unreachable!("a database or a schema is an object"),
        }
    }

    /// The caller has checked the privileges.
    pub(in crate::schema) fn change_config(
        &self,
        holder: &FullName,
        change: impl FnOnce(&mut Config) -> Result<()>,
    ) -> Result<()> {
        self.newest_objects()?;
        let old = self.holder(holder)?;
        let mut new = Object::clone(&old);
        change(&mut new.config)?;
        if new.config == old.config {
            return Ok(());
        }
        self.allow_format_10()?;
        self.store(&new)
    }

    /// Stores CONNECTION LIMIT and VALID UNTIL.
    pub(super) fn limit_logins(&self, role: &str, options: &RoleOptions) -> Result<()> {
        self.change_config(&FullName::of_role(role), |config| {
            config.connection_limit = options.connection_limit.unwrap_or(config.connection_limit);
            // The text is not quoted, because it may be a misplaced password.
            let invalid =
                |error: Error| Error::new(error.state(), "VALID UNTIL needs a valid timestamp");
            if let Some(text) = &options.valid_until
                && let Datum::TimestampTz(us) =
                    Datum::parse(self.context, text, Type::TimestampTz).map_err(invalid)?
            {
                config.valid_until_us = Some(us);
            }
            Ok(())
        })
    }

    pub(super) fn alter_database_limits(&self, name: &str, limits: DatabaseLimits) -> Result<()> {
        self.find_locked((ObjectKind::Database, false), &[name.to_owned()], false)?;
        if limits.allows_connections == Some(false) && name == self.path().database {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "cannot disallow connections for current database",
            );
        }
        self.limit_connections(name, limits)
    }

    pub(in crate::schema) fn limit_connections(
        &self,
        database: &str,
        limits: DatabaseLimits,
    ) -> Result<()> {
        self.change_config(&FullName::new(database, "", ""), |config| {
            config.connection_limit = limits.connection_limit.unwrap_or(config.connection_limit);
            config.is_template = limits.is_template.unwrap_or(config.is_template);
            config.refuses_connections = !limits
                .allows_connections
                .unwrap_or(!config.refuses_connections);
            Ok(())
        })
    }

    /// Checks that the session may change the settings of a role in a database. Returns their holder and the role's OID.
    fn settings_holder(&self, role: &RoleName, database: Option<&str>) -> Result<(FullName, u32)> {
        let database = database.map(|name| FullName::new(name, "", ""));
        match (role, database) {
            (RoleName::Public, None) => self
                .require_superuser("the settings of all roles")
                .map(|()| (FullName::of_role(USER), EVERYONE)),
            (RoleName::Public, Some(name)) => self
                .authority()?
                .require_owner(&self.container(&name)?)
                .map(|()| (name, EVERYONE)),
            (role, database) => {
                let role = self.holder(&FullName::of_role(&self.user(role)?.name))?;
                if role.oid != self.authority()?.role {
                    self.require_manager(&role)?;
                }
                Ok((database.unwrap_or_else(|| role.name.clone()), role.oid))
            }
        }
    }

    pub(super) fn change_setting(
        &self,
        role: &RoleName,
        database: Option<&str>,
        change: &SettingChange,
    ) -> Result<()> {
        self.newest_objects()?;
        let (holder, role) = self.settings_holder(role, database)?;
        let is_superuser = self.authority()?.is_superuser;
        self.change_config(&holder, |config| {
            let (name, value) = match change {
                SettingChange::Set(name, value) => (name, value.clone()),
                SettingChange::FromCurrent(name) => (name, Some(self.settings.show(name)?)),
                SettingChange::ResetAll => {
                    config
                        .settings
                        .retain(|of| of.role != role || !is_superuser && needs_superuser(&of.name));
                    return Ok(());
                }
            };
            if is_removed_setting(name) {
                return Ok(());
            }
            self.check_setting(name, value.as_deref())?;
            let name = canonical_name(name).unwrap_or(name).to_owned();
            match (
                config
                    .settings
                    .iter()
                    .position(|of| of.role == role && of.name == name),
                value,
            ) {
                (Some(at), Some(value)) => config.settings[at].value = value,
                (Some(at), None) => _ = config.settings.remove(at),
                (None, value) => {
                    config
                        .settings
                        .extend(value.map(|value| StoredSetting { role, name, value }))
                }
            }
            match config
                .settings_for(role)
                .map(|of| of.name.len() + of.value.len())
                .sum::<usize>()
            {
                0..=SETTINGS_BYTES_MAX => Ok(()),
                _ => fail(
                    SqlState::PROGRAM_LIMIT_EXCEEDED,
                    "the stored settings exceed 64 KiB; keep large values in a table",
                ),
            }
        })
    }

    pub(super) fn check_setting(&self, name: &str, value: Option<&str>) -> Result<()> {
        let mut tried = Settings::default();
        // Each session checks for itself that it may take the role.
        if name != "role" {
            tried.set(name, value)?;
        }
        match needs_superuser(name) || tried.exceeds_budget {
            true => self.require_superuser(&format!("parameter \"{name}\"")),
            false => Ok(()),
        }
    }

    pub(super) fn change_default_privileges(
        &self,
        creator: &RoleName,
        listed: Option<Privileges>,
        target: &GrantTarget,
        how: &Granting,
    ) -> Result<()> {
        let (kind, creator) = (target.kind, self.user(creator)?);
        let privileges = applicable(listed, kind, &"these objects")?;
        if kind == Securable::Schema && !target.names.is_empty() {
            return fail(
                INVALID_GRANT,
                "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS",
            );
        }
        let (user, database) = (self.authority()?.user(), &self.path().database);
        if !self
            .objects()?
            .has_privileges_in(user, creator.oid, database)
        {
            return fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!(
                    "permission denied to change default privileges; it needs the privileges of role \"{}\"",
                    creator.name
                ),
            );
        }

        let (owner, grantees) = (self.hold_role(&creator)?, self.grantees(how)?);
        let schemas = target.names.iter().flatten().map(String::as_str);
        for schema in schemas.chain(target.names.is_empty().then_some("")) {
            self.change_config(&self.path().name(schema, ""), |config| {
                let mut entry = match config.default_privileges_of(owner, kind) {
                    Some(known) => known.clone(),
                    None => DefaultPrivileges::new(
                        self.new_oid(&self.path().name("", ""))?,
                        kind,
                        owner,
                        schema,
                    ),
                };
                for &grantee in &grantees {
                    let grant = Grant {
                        grantee,
                        grantor: owner,
                        privileges,
                        options: privileges,
                    };
                    apply(how, grant, kind, &mut entry.rights)?;
                }
                entry
                    .rights
                    .grants
                    .iter_mut()
                    .for_each(|all| all.sort_by_key(|grant| grant.grantee));
                config.default_privileges.retain(|of| of.oid != entry.oid);
                if entry.has_effect_in(schema) {
                    config.default_privileges.push(entry);
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// The rights on a new object, with its owner's default privileges.
    pub(in crate::schema) fn first_rights(
        &self,
        owner: u32,
        kind: Securable,
        name: &FullName,
    ) -> Result<Rights> {
        let objects = self.objects()?;
        let rights = objects.first_rights(owner, kind, name);
        for grantee in rights
            .grants
            .iter()
            .flatten()
            .filter_map(|grant| objects.get(grant.grantee))
        {
            self.hold_role(&grantee.as_user())?;
        }
        Ok(rights)
    }

    /// The note with the rights on the sequence of a table's new serial column, if default privileges apply to that.
    pub(in crate::schema) fn first_serial_rights(&self, table: &str) -> Result<Option<String>> {
        let existing = self.catalog()?.table(table)?;
        let owner = existing.map_or(self.settings.identity.current().oid, |of| {
            Rights::of_table(of.table()).owner
        });
        let rights = self.first_rights(owner, Securable::Sequence, &FullName::of_stored(table))?;
        Ok(rights.note().filter(|_| rights.grants.is_some()))
    }
}
