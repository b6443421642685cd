//! PostgreSQL's predefined roles, with its OIDs, and one of our own. No volume stores one unless a statement has changed it.

use aurora_sql_syntax::{Privileges, Securable};

use super::names::ADMIN;
use super::role::{Membership, Role};

pub const MONITOR: u32 = 3373;
pub const READ_ALL_SETTINGS: u32 = 3374;
pub const READ_ALL_STATS: u32 = 3375;
/// It adds nothing, because it is for extensions that do not exist here.
const STAT_SCAN_TABLES: u32 = 3377;
pub(crate) const SIGNAL_BACKEND: u32 = 4200;
pub const CHECKPOINT: u32 = 4544;
pub const READ_SERVER_FILES: u32 = 4569;
pub const WRITE_SERVER_FILES: u32 = 4570;
/// It adds nothing, because no statement runs a program.
const EXECUTE_SERVER_PROGRAM: u32 = 4571;
/// Within each database, its only member is that database's owner. The membership is not stored.
pub const DATABASE_OWNER: u32 = 6171;
pub const READ_ALL_DATA: u32 = 6181;
const WRITE_ALL_DATA: u32 = 6182;
pub const MAINTAIN: u32 = 6337;
pub const CREATE_SUBSCRIPTION: u32 = 6304;
/// These two add nothing, because there are no reserved connections or autovacuum workers.
const USE_RESERVED_CONNECTIONS: u32 = 4550;
const SIGNAL_AUTOVACUUM_WORKER: u32 = 6392;
/// Its members may read the past of what they may read now. PostgreSQL leaves this OID unused.
pub(crate) const READ_PAST: u32 = 9001;

/// Each has the roles that it is a member of.
const ALL: [(u32, &str, &[u32]); 17] = [
    (
        MONITOR,
        "pg_monitor",
        &[READ_ALL_SETTINGS, READ_ALL_STATS, STAT_SCAN_TABLES],
    ),
    (READ_ALL_SETTINGS, "pg_read_all_settings", &[]),
    (READ_ALL_STATS, "pg_read_all_stats", &[]),
    (STAT_SCAN_TABLES, "pg_stat_scan_tables", &[]),
    (SIGNAL_BACKEND, "pg_signal_backend", &[]),
    (CHECKPOINT, "pg_checkpoint", &[]),
    (READ_SERVER_FILES, "pg_read_server_files", &[]),
    (WRITE_SERVER_FILES, "pg_write_server_files", &[]),
    (EXECUTE_SERVER_PROGRAM, "pg_execute_server_program", &[]),
    (DATABASE_OWNER, "pg_database_owner", &[]),
    (READ_ALL_DATA, "pg_read_all_data", &[]),
    (WRITE_ALL_DATA, "pg_write_all_data", &[]),
    (MAINTAIN, "pg_maintain", &[]),
    (USE_RESERVED_CONNECTIONS, "pg_use_reserved_connections", &[]),
    (CREATE_SUBSCRIPTION, "pg_create_subscription", &[]),
    (SIGNAL_AUTOVACUUM_WORKER, "pg_signal_autovacuum_worker", &[]),
    (READ_PAST, "aurora_read_past", &[]),
];

pub fn is_predefined(role: u32) -> bool {
    ALL.iter().any(|of| of.0 == role)
}

/// Whether the releases before feature level 17 lack it.
pub(super) fn needs_level_17(role: u32) -> bool {
    matches!(
        role,
        MAINTAIN | USE_RESERVED_CONNECTIONS | CREATE_SUBSCRIPTION | SIGNAL_AUTOVACUUM_WORKER
    )
}

/// Their OIDs, names and attributes.
pub(super) fn roles() -> impl Iterator<Item = (u32, &'static str, Role)> {
    ALL.into_iter().map(|(oid, name, parents)| {
        let membership = |&role: &u32| Membership::new(role, ADMIN);
        let role = Role {
            inherits: true,
            member_of: parents.iter().map(membership).collect(),
            ..Role::default()
        };
        (oid, name, role)
    })
}

/// What a role may do with every object of a kind, without a grant.
pub(super) fn privileges(role: u32, kind: Securable) -> Privileges {
    match (role, kind) {
        (READ_ALL_DATA | WRITE_ALL_DATA, Securable::Schema) => Privileges::USAGE,
        (READ_ALL_DATA, Securable::Table | Securable::Sequence) => Privileges::SELECT,
        (WRITE_ALL_DATA, Securable::Table) => {
            Privileges::INSERT | Privileges::UPDATE | Privileges::DELETE
        }
        (WRITE_ALL_DATA, Securable::Sequence) => Privileges::UPDATE,
        (MAINTAIN, Securable::Table) => Privileges::MAINTAIN,
        _ => Privileges::NONE,
    }
}
