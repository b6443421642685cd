//! The roles that a session acts as.

use std::fmt;

use aurora_session::Database;

use super::names::{ADMIN, User};

/// The default is the built-in superuser, in process.
#[derive(Clone, Default)]
pub struct Identity {
    /// The role that has logged in.
    pub login: User,
    /// What SET SESSION AUTHORIZATION has chosen.
    pub session: User,
    /// What SET ROLE has chosen.
    pub role: Option<User>,
    /// The owner of the SECURITY DEFINER routine that is running.
    pub definer: Option<User>,
    pub is_remote: bool,
    /// How the role that has logged in has proved who it is, unless it was trusted.
    pub authentication: Option<&'static str>,
    /// The OID of the database that it was allowed to connect to. Another may get that name.
    pub database: Option<u32>,
    /// Whether it has MySQL's `USE`, and so is tied to no database.
    pub may_change_database: bool,
    /// The cluster whose roles these are. A statement that reads the past may run in a clone of it.
    pub home: Option<Database>,
}

impl Identity {
    /// The role whose privileges count.
    #[inline]
    pub fn current(&self) -> &User {
        self.definer
            .as_ref()
            .or(self.role.as_ref())
            .unwrap_or(&self.session)
    }

    /// The roles that must each be allowed to read the past, whichever routine or view reads it for them.
    pub fn callers(&self) -> impl Iterator<Item = &User> {
        // Only `session` has the roles that MySQL's SET ROLE has activated.
        let login = Some(&self.login).filter(|login| login.oid != self.session.oid);
        login.into_iter().chain([&self.session]).chain(&self.role)
    }

    /// Whether it is the built-in superuser in every respect, and not just within a routine of that role.
    pub fn is_only_admin(&self) -> bool {
        self.is_admin() && self.callers().all(|user| user.oid == ADMIN)
    }

    pub fn session_user(&self) -> &str {
        &self.session.name
    }

    pub fn current_user(&self) -> &str {
        &self.current().name
    }

    /// Whether it has logged in, and so must stay away from the files of this machine.
    pub fn is_remote(&self) -> bool {
        self.is_remote
    }

    /// Whether it acts as the built-in superuser. That role cannot be demoted, so it needs no look at the catalog.
    #[inline]
    pub fn is_admin(&self) -> bool {
        self.current().oid == ADMIN
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.current_user())
    }
}
