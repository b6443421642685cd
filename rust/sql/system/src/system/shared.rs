//! The older views of roles, and what depends on each role.

use std::collections::BTreeSet;

use aurora_datum::{Array, Datum};
use aurora_sql_catalog::predefined::is_predefined;
use aurora_sql_catalog::{ADMIN, EVERYONE};

use super::directory::{Directory, FIRST_VIEW};
use super::oids::{PG_AUTHID, PG_CLASS, PG_DATABASE, PG_NAMESPACE, PG_TYPE};
use super::roles::PASSWORDS;
use super::rows::{Cell, Declaration, Rows, relation, row};
use super::select;

const PG_DEFAULT_ACL: u32 = 826;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST_VIEW + 180, "pg_shadow",
        "usename:name usesysid:oid usecreatedb:bool usesuper:bool userepl:bool usebypassrls:bool passwd:text \
         valuntil:timestamptz useconfig:text[]",
        |d| select(d, "pg_user", ["usesysid", "usename", "usecreatedb", "usesuper", "userepl", "usebypassrls", "valuntil", "useconfig"])
            .into_iter().filter_map(|user| {
                let Datum::Int(oid) = user[0] else { return None };
                Some([user.to_vec(), row![d.objects.role(oid as u32)?.password.clone().map(String::from)]].concat())
            }).collect())
        .filling("usesysid usename usecreatedb usesuper userepl usebypassrls valuntil useconfig passwd"),
    relation(FIRST_VIEW + 181, "pg_group",
        "groname:name grosysid:oid grolist:oid[]",
        |d| d.objects.roles().filter(|(_, role)| !role.can_log_in).map(|(group, _)| {
            let members = d.objects.roles().filter(|(_, role)| role.member_of.iter().any(|of| of.role == group.oid));
            row![group.name.name, group.oid, Datum::from(Array::new(members.map(|(of, _)| of.oid.datum()).collect()))]
        }).collect()),
    relation(1214, "pg_shdepend",
        "dbid:oid classid:oid objid:oid objsubid:int4 refclassid:oid refobjid:oid deptype:\"char\"",
        dependents),
];

/// Whether a relation of the catalog shows passwords, so that only superusers may read it.
pub fn has_passwords(relation: &str) -> bool {
    [PASSWORDS, "pg_shadow"].contains(&relation)
}

/// The owners and grantees of all databases, and of the objects in this one. Nothing depends on a built-in role.
fn dependents(d: &Directory) -> Rows {
    let all = (d.objects.databases().map(|of| (PG_DATABASE, of.oid)))
        .chain(d.schemas().map(|of| (PG_NAMESPACE, of.0)))
        .chain(d.types().map(|ty| (PG_TYPE, ty.oid())))
        .chain(d.relations().map(|of| (PG_CLASS, of.oid)));
    let (mut rows, own) = (Rows::new(), d.database_oid(d.database()));
    let guarded = all.filter_map(|(class, oid)| Some((class, oid, d.guarded(oid)?.rights())));
    let holders = d
        .objects
        .non_relations()
        .filter(|of| of.name.database == d.database());
    let defaults = holders.flat_map(|of| &of.config.default_privileges);
    for (class, oid, rights) in
        guarded.chain(defaults.map(|of| (PG_DEFAULT_ACL, of.oid, of.rights.clone())))
    {
        let grants = rights.grants.iter().flatten();
        let roles: BTreeSet<u32> = grants
            .flat_map(|of| [of.grantee, of.grantor])
            .chain([rights.owner])
            .collect();
        let database = if class == PG_DATABASE { Some(0) } else { own };
        for role in roles
            .into_iter()
            .filter(|role| ![ADMIN, EVERYONE].contains(role) && !is_predefined(*role))
        {
            let kind = if role == rights.owner { "o" } else { "a" };
            rows.push(row![database, class, oid, 0, PG_AUTHID, role, kind]);
        }
    }
    rows
}
