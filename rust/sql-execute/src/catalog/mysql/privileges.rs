//! MySQL's privileges on a whole database or on the cluster. They also hold for tables that are created later.

use serde::{Deserialize, Serialize};

use crate::catalog::rights::Since;
use crate::catalog::{Guarded, Objects, PUBLIC};
use crate::syntax::{Privileges, Securable};

pub const GRANT_OPTION: &str = "GRANT OPTION";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PrivilegeLevel {
    Table,
    Database,
    Cluster,
}

/// Each with the narrowest level at which it can be granted, in the order of SHOW GRANTS.
#[rustfmt::skip]
pub const PRIVILEGES: [(&str, PrivilegeLevel); 25] = {
    use PrivilegeLevel::{Cluster, Database, Table};
    [
        ("SELECT", Table), ("INSERT", Table), ("UPDATE", Table), ("DELETE", Table), ("CREATE", Database),
        ("DROP", Database), ("RELOAD", Cluster), ("PROCESS", Cluster), ("REFERENCES", Table), ("INDEX", Database),
        ("ALTER", Database), ("SHOW DATABASES", Cluster), ("SUPER", Cluster), ("CREATE TEMPORARY TABLES", Database),
        ("LOCK TABLES", Database), ("EXECUTE", Database), ("REPLICATION SLAVE", Cluster),
        ("REPLICATION CLIENT", Cluster), ("CREATE VIEW", Database), ("SHOW VIEW", Database),
        ("CREATE ROUTINE", Database), ("ALTER ROUTINE", Database), ("CREATE USER", Cluster), ("EVENT", Database),
        ("TRIGGER", Table),
    ]
};

impl PrivilegeLevel {
    /// What ALL stands for.
    pub fn privileges(self) -> impl Iterator<Item = &'static str> {
        PRIVILEGES
            .into_iter()
            .filter(move |(_, least)| *least <= self)
            .map(|(name, _)| name)
    }
}

/// As in MySQL, it names its database, which need not exist.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WideGrant {
    /// `None` for all of them.
    pub database: Option<String>,
    pub privileges: Vec<String>,
    /// When SELECT was granted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_us: Since,
}

impl WideGrant {
    pub fn allows_reads(&self) -> bool {
        self.privileges.iter().any(|own| own == "SELECT")
    }

    pub fn covers(&self, database: &str) -> bool {
        self.database.as_ref().is_none_or(|own| own == database)
    }
}

impl Objects {
    /// The privileges that a role has on all of a database. The empty name asks for those on the cluster.
    pub fn wide_privileges(&self, role: u32, database: &str) -> impl Iterator<Item = &str> {
        let roles = self
            .inherited(role)
            .into_iter()
            .filter_map(|oid| self.role(oid));
        let grants = roles.flat_map(|role| &role.wide_grants);
        grants
            .filter(move |grant| grant.covers(database))
            .flat_map(|grant| grant.privileges.iter().map(String::as_str))
    }

    /// Whether a role has one of MySQL's privileges on all of a database.
    pub fn allows_in(&self, role: u32, database: &str, privilege: &str) -> bool {
        self.is_superuser(role)
            || self
                .wide_privileges(role, database)
                .any(|own| own == privilege)
    }

    /// Whether such a privilege gives a role one of these on an object.
    pub fn allows_widely(&self, role: u32, on: &Guarded, any_of: Privileges) -> bool {
        let schema = on.schema();
        let given = |privilege: &str| match (on.kind(), privilege) {
            (Securable::Database, _) => Privileges::CONNECT,
            _ if schema.schema != PUBLIC => Privileges::NONE,
            (Securable::Schema, "CREATE") => Privileges::USAGE | Privileges::CREATE,
            (Securable::Schema, _) => Privileges::USAGE,
            (Securable::Sequence, "INSERT") => Privileges::USAGE,
            (Securable::Function, "EXECUTE") => Privileges::EXECUTE,
            (Securable::Table, "DROP") => Privileges::TRUNCATE,
            (Securable::Table, _) => Privileges::named(&privilege.to_ascii_lowercase())
                .map_or(Privileges::NONE, |one| one & Securable::Table.privileges()),
            _ => Privileges::NONE,
        };
        self.wide_privileges(role, &schema.database)
            .any(|of| given(of).intersects(any_of))
    }
}
