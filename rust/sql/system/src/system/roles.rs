//! The relations that show roles, and the owners and privileges of relations.

use aurora_datum::{Array, Datum};
use aurora_sql_catalog::predefined::READ_ALL_DATA;
use aurora_sql_catalog::{
    ADMIN, EVERYONE, Grant, Guarded, Object, Objects, PG_CATALOG, PUBLIC, Rights, Role,
    signature_oid,
};
use aurora_sql_syntax::{Privileges, Securable};

use super::directory::{Directory, FIRST_VIEW, Relation, RelationKind, SYSTEM_SCHEMAS};
use super::oids::{CATALOG_SCHEMA, PG_AUTHID, PG_CLASS, PG_NAMESPACE};
use super::rows::{Declaration, Rows, relation, row};

/// Only superusers may read this relation.
pub const PASSWORDS: &str = "pg_authid";
const HIDDEN_PASSWORD: &str = "********";

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_AUTHID, PASSWORDS,
        "oid:oid rolname:name rolsuper:bool rolinherit:bool rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool \
         rolreplication:bool rolbypassrls:bool rolconnlimit:int4 rolpassword:text rolvaliduntil:timestamptz",
        |d| d.objects.roles().map(|(of, role)| [
            row![of.oid], attributes(of, role), row![role.bypasses_policies, connection_limit(of), role.password.clone().map(String::from), expiry(of)],
        ].concat()).collect()),
    relation(2964, "pg_db_role_setting", "setdatabase:oid setrole:oid setconfig:text[]", |d| {
        let holders = d.objects.non_relations().filter(|of| !of.config.settings.is_empty());
        holders.flat_map(|of| d.objects.roles().map(|(role, _)| role.oid).chain([EVERYONE]).filter_map(move |role| {
            Some(row![if of.as_role().is_some() { 0 } else { of.oid }, role, settings(of, role)?])
        })).collect()
    }),
    relation(826, "pg_default_acl", "oid:oid defaclrole:oid defaclnamespace:oid defaclobjtype:\"char\" defaclacl:text[]", |d| {
        let holders = d.objects.non_relations().filter(|of| of.name.database == d.database());
        holders.flat_map(|holder| holder.config.default_privileges.iter().map(move |of| row![
            of.oid, of.rights.owner, if holder.name.schema.is_empty() { 0 } else { holder.oid }, kind_letter(of.kind), d.acl_of(of.rights.clone()),
        ])).collect()
    }),
    relation(3394, "pg_init_privs", "objoid:oid classoid:oid objsubid:int4 privtype:\"char\" initprivs:text[]",
        initial_privileges),
    relation(3592, "pg_shseclabel", "objoid:oid classoid:oid provider:text label:text", labels).live(),
    relation(1261, "pg_auth_members", "oid:oid roleid:oid member:oid grantor:oid admin_option:bool inherit_option:bool set_option:bool",
        |d| d.objects.role_grants(|_| true).flat_map(|grants| grants.0).filter_map(|(member, of)| Some(row![
            signature_oid("membership", [of.role, member, of.grantor].into_iter()), of.role, member, of.grantor, of.is_admin,
            of.is_inherited_by(d.objects.role(member)?), !of.forbids_set,
        ])).collect()),
    relation(FIRST_VIEW, "pg_roles",
        "rolname:name rolsuper:bool rolinherit:bool rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool rolreplication:bool \
         rolconnlimit:int4 rolpassword:text rolvaliduntil:timestamptz rolbypassrls:bool rolconfig:text[] oid:oid",
        |d| d.objects.roles().map(|(of, role)| [
            attributes(of, role), row![connection_limit(of), HIDDEN_PASSWORD, expiry(of), role.bypasses_policies, settings(of, of.oid), of.oid],
        ].concat()).collect()),
    relation(FIRST_VIEW + 400, "pg_user",
        "usename:name usesysid:oid usecreatedb:bool usesuper:bool userepl:bool usebypassrls:bool passwd:text \
         valuntil:timestamptz useconfig:text[]",
        |d| d.objects.roles().filter(|(_, role)| role.can_log_in).map(|(of, role)| row![
            of.name.name, of.oid, role.creates_databases, role.is_superuser, role.replicates, role.bypasses_policies, HIDDEN_PASSWORD, expiry(of), settings(of, of.oid),
        ]).collect()),
];

/// What only MySQL's dialect can say about the roles. It has hashes and grants, so it is empty for most readers.
fn labels(d: &Directory) -> Rows {
    let reader = d.settings.identity.current();
    // The roles of the past do not tell who may read now.
    let may_read =
        d.objects.is_superuser(reader) || d.objects.has_privileges_of(reader, READ_ALL_DATA);
    if !may_read || !d.settings.read_at.is_empty() {
        return Rows::new();
    }
    let labels = super::mysql::role_labels(&d.objects).into_iter();
    labels
        .map(|(role, text)| row![role, PG_AUTHID, "mysql", text])
        .collect()
}

/// The grants of a new cluster. `pg_dump` writes a GRANT wherever those of the catalog differ from them.
fn initial_privileges(d: &Directory) -> Rows {
    let mut rows = vec![row![
        CATALOG_SCHEMA,
        PG_NAMESPACE,
        0,
        "i",
        d.acl(CATALOG_SCHEMA)
    ]];
    let initial = Objects::initial();
    let public = initial
        .schema(d.database(), PUBLIC)
        .filter(|of| d.objects.get(of.oid).is_some());
    rows.extend(public.map(|of| row![of.oid, PG_NAMESPACE, 0, "i", d.acl_of(of.rights.clone())]));
    let relations = d.relations().filter(|of| of.name.schema == PG_CATALOG);
    rows.extend(relations.filter_map(|of| Some(row![of.oid, PG_CLASS, 0, "i", d.acl(of.oid)?])));
    rows
}

pub(super) fn connection_limit(of: &Object) -> i64 {
    of.config.connection_limit.map_or(-1, i64::from)
}

fn expiry(role: &Object) -> Option<Datum> {
    role.config.valid_until_us.map(Datum::TimestampTz)
}

/// The settings that a role or a database has for a role, as `name=value`.
fn settings(holder: &Object, role: u32) -> Option<Datum> {
    let items = Vec::from_iter(
        holder
            .config
            .settings_for(role)
            .map(|of| Datum::text(format!("{}={}", of.name, of.value))),
    );
    (!items.is_empty()).then(|| Array::new(items).into())
}

fn kind_letter(kind: Securable) -> &'static str {
    match kind {
        Securable::Table => "r",
        Securable::Sequence => "S",
        Securable::Function => "f",
        Securable::Type => "T",
        Securable::Schema | Securable::Database => "n",
    }
}

/// The columns from `rolname` to `rolreplication`.
fn attributes(of: &Object, role: &Role) -> Vec<Datum> {
    row![
        of.name.name,
        role.is_superuser,
        role.inherits,
        role.creates_roles,
        role.creates_databases,
        role.can_log_in,
        role.replicates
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
            RelationKind::Sequence(counter) => {
                let table = self.relation(counter.owner?.0)?.as_table()?;
                Some(Guarded::Serial(table.clone()))
            }
            _ => None,
        }
    }

    /// The rights on any relation. Everyone reads the catalog.
    pub fn rights(&self, relation: &Relation) -> (Securable, Rights) {
        let own = Rights::owned_by(self.owner(relation.oid));
        match (self.guarded(relation.oid), &relation.kind) {
            (Some(stored), _) => (stored.kind(), self.objects.shown_rights(&stored)),
            (_, RelationKind::BuiltIn) if !super::has_passwords(&relation.name.name) => (
                Securable::Table,
                own.shared(Securable::Table, Privileges::SELECT),
            ),
            _ => (Securable::Table, own),
        }
    }

    /// The owner of any object. An index has that of its table.
    pub fn owner(&self, oid: u32) -> u32 {
        let oid = self.index(oid).map_or(oid, |index| index.table);
        self.guarded(oid).map_or(ADMIN, |of| of.rights().owner)
    }

    /// The grants on any object, as `grantee=letters/grantor`. `None` stands for the defaults.
    pub(super) fn acl(&self, oid: u32) -> Option<Datum> {
        self.acl_of(match self.guarded(oid) {
            Some(stored) => self.objects.shown_rights(&stored),
            None if SYSTEM_SCHEMAS.iter().any(|of| of.0 == oid) => {
                Rights::default().shared(Securable::Schema, Privileges::USAGE)
            }
            None => {
                let built_in = self
                    .relation(oid)
                    .filter(|of| matches!(of.kind, RelationKind::BuiltIn))?;
                self.rights(built_in).1
            }
        })
    }

    pub(super) fn acl_of(&self, rights: Rights) -> Option<Datum> {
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
        let grants = rights.grants?;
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
