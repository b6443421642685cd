//! The relations that show roles, and the owners and privileges of relations.

use aurora_datum::{Array, Datum};

use super::directory::{Directory, FIRST_VIEW, Relation, RelationKind};
use super::oids::PG_AUTHID;
use super::rows::{Declaration, relation, row};
use crate::catalog::{ADMIN, EVERYONE, Grant, Guarded, Object, Rights, Role};
use crate::syntax::{Privileges, Securable};

/// Only superusers may read this relation.
pub const PASSWORDS: &str = "pg_authid";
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
    relation(FIRST_VIEW + 400, "pg_user",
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
    /// `None` for an index, and for what is built in.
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

    /// The rights on any relation. Everyone reads the catalog.
    pub fn rights(&self, relation: &Relation) -> (Securable, Rights) {
        let own = Rights::owned_by(self.owner(relation.oid));
        match (self.guarded(relation.oid), &relation.kind) {
            (Some(stored), _) => (stored.kind(), stored.rights()),
            (_, RelationKind::BuiltIn) if !super::has_passwords(&relation.name.name) => (
                Securable::Table,
                own.shared(Securable::Table, Privileges::SELECT),
            ),
            _ => (Securable::Table, own),
        }
    }

    /// The owner of any object. An index has that of its table.
    pub fn owner(&self, oid: u32) -> u32 {
        let oid = match self.relation(oid).map(|of| &of.kind) {
            Some(RelationKind::Index(index)) => index.table,
            _ => oid,
        };
        self.guarded(oid).map_or(ADMIN, |of| of.rights().owner)
    }

    /// The grants on any object, as `grantee=letters/grantor`. `None` stands for the defaults.
    pub(super) fn acl(&self, oid: u32) -> Option<Datum> {
        let item = |grant: Grant| {
            let (grantee, grantor) = (
                self.grantee_name(grant.grantee),
                self.grantee_name(grant.grantor),
            );
            Datum::text(format!(
                "{grantee}={}/{grantor}",
                grant.privileges.letters(grant.options)
            ))
        };
        let grants = self.guarded(oid)?.rights().grants?;
        Some(Array::new(grants.into_iter().map(item).collect()).into())
    }

    /// A role as an item of an access list spells it.
    pub fn grantee_name(&self, oid: u32) -> String {
        let is_plain = |name: &str| {
            name.bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        match self.objects.role(oid).map(|_| self.role_name(oid)) {
            None if oid == EVERYONE => String::new(),
            None => oid.to_string(),
            Some(name) if is_plain(&name) => name,
            Some(name) => format!("\"{}\"", name.replace('"', "\"\"")),
        }
    }

    pub fn role_name(&self, oid: u32) -> String {
        match self.objects.get(oid).filter(|of| of.as_role().is_some()) {
            Some(role) => role.name.name.clone(),
            None => format!("unknown (OID={oid})"),
        }
    }
}
