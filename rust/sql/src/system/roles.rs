//! The relations that show roles, and the owners and privileges of relations.

use aurora_datum::Datum;

use super::directory::{Directory, FIRST_VIEW, Relation, RelationKind};
use super::rows::{Declaration, relation, row};
use crate::catalog::{Guarded, Object, Rights, Role};
use crate::syntax::{Privileges, Securable};

/// Only superusers may read this relation.
pub const PASSWORDS: &str = "pg_authid";
pub(super) const PG_AUTHID: u32 = 1260;
const HIDDEN_PASSWORD: &str = "********";
const NO_CONNECTION_LIMIT: i32 = -1;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_AUTHID, PASSWORDS,
        "oid:oid rolname:name rolsuper:bool rolinherit:bool rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool \
         rolreplication:bool rolbypassrls:bool rolconnlimit:int4 rolpassword:text rolvaliduntil:timestamptz",
        |d| d.objects.roles().map(|(of, role)| [
            row![of.oid], attributes(of, role), row![false, NO_CONNECTION_LIMIT, role.password.clone().map(String::from), ()],
        ].concat()).collect()),
    relation(1261, "pg_auth_members", "roleid:oid member:oid grantor:oid admin_option:bool",
        |d| d.objects.roles().flat_map(|(of, role)| role.member_of.iter().map(|m| row![m.role, of.oid, m.grantor, m.is_admin])).collect()),
    relation(FIRST_VIEW, "pg_roles",
        "rolname:name rolsuper:bool rolinherit:bool rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool rolreplication:bool \
         rolconnlimit:int4 rolpassword:text rolvaliduntil:timestamptz rolbypassrls:bool rolconfig:text[] oid:oid",
        |d| d.objects.roles().map(|(of, role)| [
            attributes(of, role), row![NO_CONNECTION_LIMIT, HIDDEN_PASSWORD, (), false, (), of.oid],
        ].concat()).collect()),
    relation(FIRST_VIEW + 500, "pg_user",
        "usename:name usesysid:oid usecreatedb:bool usesuper:bool userepl:bool usebypassrls:bool passwd:text \
         valuntil:timestamptz useconfig:text[]",
        |d| d.objects.roles().filter(|(_, role)| role.can_log_in).map(|(of, role)| row![
            of.name.name, of.oid, role.creates_databases, role.is_superuser, false, false, HIDDEN_PASSWORD, (), (),
        ]).collect()),
];

/// The columns from `rolname` to `rolreplication`.
fn attributes(of: &Object, role: &Role) -> Vec<Datum> {
    row![
        of.name.name,
        role.is_superuser,
        role.inherits,
        role.creates_roles,
        role.creates_databases,
        role.can_log_in,
        false
    ]
}

impl Directory {
    /// A table, a view or a sequence that is stored.
    pub fn guarded(&self, oid: u32) -> Option<Guarded> {
        if let Some(object) = self.objects.get(oid) {
            return Some(Guarded::Object(object.clone()));
        }
        match &self.relation(oid)?.kind {
            RelationKind::Table(table) => Some(Guarded::Table(table.clone())),
            RelationKind::Sequence(counter) => match &self.relation(counter.owner?.0)?.kind {
                RelationKind::Table(table) => Some(Guarded::Serial(table.clone())),
                _ => None,
            },
            _ => None,
        }
    }

    /// The rights on any relation. An index has the owner of its table, and everyone reads the catalog.
    pub fn rights(&self, relation: &Relation) -> (Securable, Rights) {
        let rights = match (self.guarded(relation.oid), &relation.kind) {
            (Some(stored), _) => return (stored.kind(), stored.rights()),
            (_, RelationKind::Index(index)) => {
                let table = self.guarded(index.table).map(|table| table.rights());
                Rights::owned_by(table.unwrap_or_default().owner)
            }
            _ if relation.oid == PG_AUTHID => Rights::default(),
            _ => Rights::default().shared(Securable::Table, Privileges::SELECT),
        };
        (Securable::Table, rights)
    }

    pub fn role_name(&self, oid: u32) -> String {
        match self.objects.get(oid).filter(|of| of.as_role().is_some()) {
            Some(role) => role.name.name.clone(),
            None => format!("unknown (OID={oid})"),
        }
    }
}
