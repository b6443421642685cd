//! Roles and grants. A `role_` view leaves out the grants to everyone that no role of the session has made.

use aurora_datum::Datum;
use aurora_sql_catalog::predefined::DATABASE_OWNER;
use aurora_sql_catalog::{EVERYONE, Rights};
use aurora_sql_syntax::{Privileges, Securable};

use crate::system::directory::{Directory, FIRST_VIEW};
use crate::system::information_schema::{has_rows, yes};
use crate::system::rows::{Declaration, Rows, relation, row};

const FIRST: u32 = FIRST_VIEW + 1400;

const MEMBERSHIPS: &str = "grantee:name role_name:name is_grantable:varchar";
const ON_TABLES: &str = "grantor:name grantee:name table_catalog:name table_schema:name table_name:name privilege_type:varchar \
     is_grantable:varchar with_hierarchy:varchar";
const ON_COLUMNS: &str = "grantor:name grantee:name table_catalog:name table_schema:name table_name:name column_name:name \
     privilege_type:varchar is_grantable:varchar";
const ON_OBJECTS: &str = "grantor:name grantee:name object_catalog:name object_schema:name object_name:name object_type:varchar \
     privilege_type:varchar is_grantable:varchar";
const ON_TYPES: &str = "grantor:name grantee:name udt_catalog:name udt_schema:name udt_name:name privilege_type:varchar \
     is_grantable:varchar";

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST, "enabled_roles", "role_name:name",
        |d| d.objects.roles().filter(|(of, _)| is_enabled(d, of.oid)).map(|(of, _)| row![of.name.name]).collect()).live(),
    relation(FIRST + 1, "applicable_roles", MEMBERSHIPS, |d| memberships(d, false)).live(),
    relation(FIRST + 2, "administrable_role_authorizations", MEMBERSHIPS, |d| memberships(d, true)).live(),
    relation(FIRST + 3, "table_privileges", ON_TABLES, |d| on_tables(d, true)).live(),
    relation(FIRST + 4, "role_table_grants", ON_TABLES, |d| on_tables(d, false)).live(),
    relation(FIRST + 5, "column_privileges", ON_COLUMNS, |d| on_columns(d, true)).live(),
    relation(FIRST + 6, "role_column_grants", ON_COLUMNS, |d| on_columns(d, false)).live(),
    relation(FIRST + 7, "usage_privileges", ON_OBJECTS, |d| on_objects(d, true)).live(),
    relation(FIRST + 8, "role_usage_grants", ON_OBJECTS, |d| on_objects(d, false)).live(),
    relation(FIRST + 9, "udt_privileges", ON_TYPES, |d| on_row_types(d, true)).live(),
    relation(FIRST + 10, "role_udt_grants", ON_TYPES, |d| on_row_types(d, false)).live(),
];

fn is_enabled(d: &Directory, role: u32) -> bool {
    role != EVERYONE
        && d.objects
            .has_privileges_in(d.settings.identity.current().oid, role, d.database())
}

fn memberships(d: &Directory, needs_admin_option: bool) -> Rows {
    let mut rows = Rows::new();
    for (member, role) in d.objects.roles().filter(|(of, _)| is_enabled(d, of.oid)) {
        let listed = role
            .member_of
            .iter()
            .filter(|of| of.is_admin || !needs_admin_option);
        rows.extend(
            listed.map(|of| row![member.name.name, d.role_name(of.role), yes(of.is_admin)]),
        );
        if !needs_admin_option && d.objects.database_owner(d.database()) == Some(member.oid) {
            rows.push(row![
                member.name.name,
                d.role_name(DATABASE_OWNER),
                yes(false)
            ]);
        }
    }
    rows
}

/// One privilege of one grantee.
pub(super) struct Granted {
    grantor: u32,
    grantee: u32,
    privilege: String,
    is_grantable: bool,
}

impl Granted {
    fn is_shown(&self, d: &Directory, with_public: bool) -> bool {
        with_public && self.grantee == EVERYONE
            || is_enabled(d, self.grantor)
            || is_enabled(d, self.grantee)
    }

    /// `object` has the columns between the database's name and the privilege.
    pub fn row(&self, d: &Directory, object: Vec<Datum>) -> Vec<Datum> {
        let grantee = match self.grantee {
            EVERYONE => "PUBLIC".to_owned(),
            role => d.role_name(role),
        };
        let roles = row![d.role_name(self.grantor), grantee, d.database()];
        [roles, object, row![self.privilege, yes(self.is_grantable)]].concat()
    }
}

pub(super) fn granted(
    d: &Directory,
    (kind, rights): (Securable, Rights),
    among: Privileges,
    with_public: bool,
) -> Vec<Granted> {
    let mut all = Vec::new();
    for grant in rights.all(kind) {
        let is_owner = grant.grantee != EVERYONE
            && d.objects
                .has_privileges_in(grant.grantee, rights.owner, d.database());
        all.extend((grant.privileges & among).each().map(|one| Granted {
            grantor: grant.grantor,
            grantee: grant.grantee,
            privilege: one.keywords(),
            is_grantable: is_owner || grant.options.intersects(one),
        }));
    }
    all.retain(|of| of.is_shown(d, with_public));
    all
}

/// The grants on a function or a type, which everyone may use.
pub(super) fn open_to_all(
    d: &Directory,
    owner: u32,
    privilege: &str,
    with_public: bool,
) -> Vec<Granted> {
    let all = [EVERYONE, owner].map(|grantee| Granted {
        grantor: owner,
        grantee,
        privilege: privilege.to_owned(),
        is_grantable: grantee == owner,
    });
    Vec::from_iter(all.into_iter().filter(|of| of.is_shown(d, with_public)))
}

fn on_tables(d: &Directory, with_public: bool) -> Rows {
    let mut rows = Rows::new();
    for of in d.relations().filter(|of| has_rows(of)) {
        for one in granted(d, d.rights(of), Privileges::STANDARD, with_public) {
            let row = one.row(d, row![of.name.schema, of.name.name]);
            rows.push([row, row![yes(one.privilege == "SELECT")]].concat());
        }
    }
    rows
}

fn on_columns(d: &Directory, with_public: bool) -> Rows {
    let mut rows = Rows::new();
    for of in d.relations().filter(|of| has_rows(of)) {
        for column in of.attributes.iter() {
            let own = d.column_rights(of, &column.name).map(|rights| {
                granted(
                    d,
                    (Securable::Table, rights),
                    Privileges::ON_COLUMNS,
                    with_public,
                )
            });
            rows.extend(
                own.iter()
                    .flatten()
                    .map(|one| one.row(d, row![of.name.schema, of.name.name, column.name])),
            );
        }
        for one in granted(d, d.rights(of), Privileges::ON_COLUMNS, with_public) {
            let columns = of.attributes.iter();
            rows.extend(
                columns.map(|column| one.row(d, row![of.name.schema, of.name.name, column.name])),
            );
        }
    }
    rows
}

/// The grants of USAGE on a type.
fn on_type(d: &Directory, oid: u32, with_public: bool) -> Vec<Granted> {
    d.guarded(oid).map_or_else(Vec::new, |of| {
        granted(d, (of.kind(), of.rights()), Privileges::USAGE, with_public)
    })
}

fn on_objects(d: &Directory, with_public: bool) -> Rows {
    let mut rows = Rows::new();
    for ty in d.types().filter(|ty| ty.as_domain().is_some()) {
        let name = d.type_name(ty);
        for one in on_type(d, ty.oid(), with_public) {
            rows.push(one.row(d, row![name.schema, name.name, "DOMAIN"]));
        }
    }
    for (of, _) in d.counters() {
        for one in granted(d, d.rights(of), Privileges::USAGE, with_public) {
            rows.push(one.row(d, row![of.name.schema, of.name.name, "SEQUENCE"]));
        }
    }
    rows
}

fn on_row_types(d: &Directory, with_public: bool) -> Rows {
    let mut rows = Rows::new();
    for of in d.relations().filter(|of| of.letter() == "c") {
        for mut one in on_type(d, of.oid, with_public) {
            one.privilege.insert_str(0, "TYPE ");
            rows.push(one.row(d, row![of.name.schema, of.name.name]));
        }
    }
    for of in d.relations().filter(|of| has_rows(of)) {
        for one in open_to_all(d, d.owner(of.oid), "TYPE USAGE", with_public) {
            rows.push(one.row(d, row![of.name.schema, of.name.name]));
        }
    }
    rows
}
