//! Logging in, SET ROLE and SET SESSION AUTHORIZATION.

use std::net::IpAddr;
use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_session::{Host, Thread, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::predefined::READ_ALL_SETTINGS;
use aurora_sql_catalog::{FullName, Guarded, Identity, denied, living_role, present_objects};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_syntax::password::Verifier;
use aurora_sql_system::settings::Settings;

use super::connection::Session;
use super::database::SqlDatabase;

impl SqlDatabase {
    /// What is stored of a role's password. `None` if there is no such role, or if it has no password that is valid.
    pub fn verifier(&self, user: &str, host: &dyn Host) -> Result<Option<Verifier>> {
        let objects = present_objects(&self.db, None, Via(host))?;
        let now_us = self.now_us()?;
        let valid = objects
            .named_role(user)
            .ok()
            .filter(|(of, _)| of.config.valid_until_us.is_none_or(|end| now_us <= end));
        Ok(valid.and_then(|(_, role)| {
            Some(Verifier {
                mysql: role.mysql_hashes().cloned(),
                ..role.password.clone()?
            })
        }))
    }

    /// The role of the most specific account of a user that admits a client's address, if there is one.
    pub fn account_for(
        &self,
        user: &str,
        address: IpAddr,
        host: &dyn Host,
    ) -> Result<Option<String>> {
        let objects = present_objects(&self.db, None, Via(host))?;
        let accounts = objects
            .roles()
            .map(|(object, _)| AccountName::of_role(&object.name.name));
        let admitting = accounts.filter(|account| account.user == user && account.admits(address));
        Ok(admitting
            .min_by_key(|account| account.rank())
            .map(AccountName::role))
    }

    /// The identity of a client on the network.
    pub(super) fn remote_identity(&self, user: &str, host: &dyn Host) -> Result<Identity> {
        let backend = self.db.cluster().or_sql()?;
        if backend.member().is_none()
            && let Some(fault) = backend.local().or_sql()?.login_fault()
        {
            return fail(
                SqlState::INVALID_AUTHORIZATION,
                format!("no role can log in, because {fault}"),
            );
        }
        let objects = present_objects(&self.db, None, Via(host))?;
        let user = match objects.named_role(user) {
            Ok((object, role)) if role.can_log_in => object.as_user(),
            Ok(_) => {
                return fail(
                    SqlState::INVALID_AUTHORIZATION,
                    format!("role \"{user}\" is not permitted to log in"),
                );
            }
            Err(error) => return fail(SqlState::INVALID_AUTHORIZATION, error.to_string()),
        };
        Ok(Identity {
            login: user.clone(),
            session: user,
            is_remote: true,
            home: Some(self.db.clone()),
            ..Identity::default()
        })
    }

    /// Refuses a role that may not connect to a database. Returns the database's OID, if it exists.
    pub(super) fn check_connect(
        &self,
        identity: &Identity,
        name: &str,
        host: &dyn Host,
    ) -> Result<Option<u32>> {
        let objects = present_objects(&self.db, None, Via(host))?;
        let Some(found) = objects.named(&FullName::new(name, "", "")) else {
            return Ok(None);
        };
        if found.config.refuses_connections {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("database \"{name}\" is not currently accepting connections"),
            );
        }
        let on = Guarded::Object(found.clone());
        match objects.allows(
            identity.current(),
            (&on, &found.rights),
            Privileges::CONNECT,
        ) {
            true => Ok(Some(found.oid)),
            false => Err(denied(&on, Privileges::CONNECT).mysql(1044)),
        }
    }

    pub(super) fn is_superuser(&self, identity: &Identity, host: &dyn Host) -> Result<bool> {
        Ok(identity.is_admin() || {
            let objects = present_objects(&self.db, None, Via(host))?;
            living_role(&objects, identity.current())?;
            objects.is_superuser(identity.current())
        })
    }

    /// Whether the roles that a session has logged in as and set are superusers too.
    pub(super) fn has_only_superusers(&self, identity: &Identity, host: &dyn Host) -> Result<bool> {
        Ok(identity.is_only_admin()
            || self.is_superuser(identity, host)? && {
                let objects = present_objects(&self.db, None, Via(host))?;
                identity.callers().all(|user| objects.is_superuser(user))
            })
    }

    pub(super) fn reads_all_settings(&self, identity: &Identity, host: &dyn Host) -> bool {
        identity.is_admin()
            || present_objects(&self.db, None, Via(host)).is_ok_and(|objects| {
                objects.has_privileges_of(identity.current().oid, READ_ALL_SETTINGS)
            })
    }

    /// The identity after the setting `role` or `session_authorization` has got a value, or its default.
    pub(super) fn assumed_identity(
        &self,
        settings: &Settings,
        (setting, value): (&str, Option<&str>),
        txn: Option<&Transaction>,
        host: &dyn Host,
    ) -> Result<Identity> {
        let (old, is_role) = (&settings.identity, setting == "role");
        if old.definer.is_some() {
            let message =
                format!("cannot set parameter \"{setting}\" within security-definer function");
            return fail(SqlState::INSUFFICIENT_PRIVILEGE, message);
        }
        let mut new = Identity {
            role: None,
            home: Some(self.db.clone()),
            ..old.clone()
        };
        let Some(name) = value.filter(|name| !is_role || *name != "none") else {
            if !is_role {
                new.session = old.login.clone();
            }
            return Ok(new);
        };
        let objects = present_objects(&self.db, txn, Via(host))?;
        let user = match objects.named_role(name) {
            Ok((object, _)) => object.as_user(),
            Err(error) => return fail(SqlState::INVALID_PARAMETER_VALUE, error.to_string()),
        };
        let is_allowed = if is_role {
            living_role(&objects, &old.session)?;
            // A session of MySQL would take the role `pg_database_owner` into other databases.
            let database = if settings.is_mysql() {
                ""
            } else {
                &settings.path.database
            };
            objects.can_become(old.session.oid, new.role.insert(user).oid, database)
        } else {
            new.session = user;
            living_role(&objects, &old.login)?.is_superuser || new.session == old.login
        };
        match is_allowed {
            true => Ok(new),
            false => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied to set {setting} \"{name}\""),
            ),
        }
    }
}

impl Session {
    /// A session of a role in the database `name`. The caller has checked the password.
    ///
    /// The session is remote: it cannot use the files of this machine, even as a superuser.
    pub fn login(
        database: Arc<SqlDatabase>,
        name: &str,
        user: &str,
        host: &dyn Host,
    ) -> Result<Session> {
        let mut identity = database.remote_identity(user, host)?;
        identity.database = database.check_connect(&identity, name, host)?;
        let mut session = Session::connect(database, name, host)?;
        Arc::make_mut(&mut session.settings).set_identity(identity);
        Arc::make_mut(&mut session.settings).shows_superuser = session
            .database
            .is_superuser(&session.settings.identity, host)?;
        Ok(session)
    }

    /// Records the method by which the client has logged in, for `system_user`.
    pub fn note_authentication(&mut self, method: &'static str) {
        Arc::make_mut(&mut self.settings).identity.authentication = Some(method);
    }

    /// Takes the settings of `ALTER ROLE` and `ALTER DATABASE`. One that is no longer valid only gives a warning.
    pub fn apply_stored_settings(&mut self, host: &dyn Host) -> Result<()> {
        if self.settings.is_mysql() {
            return Ok(());
        }
        let (objects, before) = (
            present_objects(&self.database.db, None, Via(host))?,
            self.settings.clone(),
        );
        for setting in objects.session_settings(&before.path.database, before.identity.login.oid) {
            if let Err(error) =
                self.assign_permitted(host, &setting.name, Some(setting.value.clone()), false)
            {
                self.settings
                    .notify("WARNING", error.state(), error.to_string());
            }
        }
        self.keep_as_initial();
        Ok(())
    }

    /// Refuses a connection beyond the limit of its role or its database. It is already listed, so of two that arrive together,
    /// at least one counts the other.
    pub(super) fn check_connection_limits(&self, host: &dyn Host) -> Result<()> {
        let (role, database) = (
            self.settings.identity.login.oid,
            &self.settings.path.database,
        );
        let objects = present_objects(&self.database.db, None, Via(host))?;
        for holder in [objects.get(role), objects.schema(database, "")]
            .into_iter()
            .flatten()
        {
            let Some(limit) = holder
                .config
                .connection_limit
                .filter(|_| !objects.is_superuser(role))
            else {
                continue;
            };
            let connections = self.connections().into_iter().filter(|of| {
                let progress = of.progress.lock();
                if holder.oid == role {
                    progress.user_oid == role
                } else {
                    progress.database == *database
                }
            });
            if connections.count() > limit as usize {
                let message = format!(
                    "too many connections for {} \"{}\"",
                    holder.kind(),
                    holder.name.last()
                );
                let error = aurora_datum::Error::new(SqlState::TOO_MANY_CONNECTIONS, message);
                return Err(error.mysql(if holder.oid == role { 1226 } else { 1040 }));
            }
        }
        Ok(())
    }

    /// Whether the current user is a superuser now. False if the catalog cannot be read.
    pub fn is_superuser(&self) -> bool {
        self.database
            .is_superuser(&self.settings.identity, &Thread)
            .unwrap_or(false)
    }
}
