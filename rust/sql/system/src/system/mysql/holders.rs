//! The accounts, each with the grants that it has from either dialect.

use std::collections::BTreeMap;

use aurora_datum::Result;
use aurora_sql_catalog::mysql::{ACCOUNTS, Granted, MySqlGrant, MySqlGrants, Scope, equivalent};
use aurora_sql_catalog::predefined::is_predefined;
use aurora_sql_catalog::{
    ADMIN, FullName, Guarded, MYSQL_DATABASE, Object, Objects, PUBLIC, Role, column_with_id,
};
use aurora_sql_syntax::mysql::AccountName;

use super::grants::{each_object_grant, guarded_objects};
use super::listing::Listing;

const COLUMN_PRIVILEGES: [&str; 4] = ["SELECT", "INSERT", "UPDATE", "REFERENCES"];

/// The privileges of an account on one column.
pub(super) struct ColumnGrant {
    /// That of its table.
    pub scope: Scope,
    pub column: String,
    pub privileges: Vec<&'static str>,
    pub is_grantable: bool,
}

pub(super) struct Holder<'a> {
    pub name: AccountName<'a>,
    pub object: &'a Object,
    pub role: &'a Role,
    grants: MySqlGrants,
    /// Those of one table are adjacent.
    pub columns: Vec<ColumnGrant>,
}

/// The database and the object that a scope names. Each is empty if it names none.
pub(super) fn names_in(scope: &Scope) -> (&str, &str) {
    let object = scope.object.as_ref().map_or("", |(_, name)| name.as_str());
    (scope.database.as_deref().unwrap_or_default(), object)
}

/// The account that the role with an OID is.
pub(super) fn account_of(objects: &Objects, oid: u32) -> Option<AccountName<'_>> {
    Some(AccountName::of_role(&objects.get(oid)?.name.name))
}

impl Holder<'_> {
    pub fn on_databases(&self) -> impl Iterator<Item = &MySqlGrant> {
        (self.grants.iter()).filter(|of| of.scope.database.is_some() && of.scope.object.is_none())
    }

    /// Its grants on tables and views, or on the routines of a kind.
    pub fn on_objects(&self, kind: Granted) -> impl Iterator<Item = &MySqlGrant> {
        (self.grants.iter())
            .filter(move |of| of.scope.object.as_ref().is_some_and(|on| on.0 == kind))
    }

    /// Its grants on routines, each with the keyword for their kind.
    pub fn on_routines(&self) -> impl Iterator<Item = (&MySqlGrant, &'static str)> {
        let functions = self
            .on_objects(Granted::Function)
            .map(|of| (of, "FUNCTION"));
        functions.chain(
            self.on_objects(Granted::Procedure)
                .map(|of| (of, "PROCEDURE")),
        )
    }

    pub fn grant_on(&self, scope: &Scope) -> Option<&MySqlGrant> {
        self.grants.on(scope)
    }
}

fn column_name(on: &Guarded, id: u16) -> Option<String> {
    match on {
        Guarded::Table(table) => Some(column_with_id(table, id)?.name.to_string()),
        Guarded::Object(view) => Some(view.as_view()?.columns.get(usize::from(id))?.name.clone()),
        Guarded::Serial(_) => None,
    }
}

impl Listing<'_> {
    /// Whether the user may read `mysql.user`. The grants of the past may have been revoked since.
    pub(super) fn may_read_accounts(&self) -> bool {
        let (settings, name) = (
            self.settings,
            FullName::new(MYSQL_DATABASE, PUBLIC, ACCOUNTS),
        );
        let is_present = settings.read_at.is_empty() && !settings.path.is_past;
        self.objects.may_read_system_table(self.role(), &name)
            && (is_present || settings.identity.is_only_admin())
    }

    /// Some accounts in the order of their names, with the grants that their roles store.
    pub(super) fn holders(&self, is_wanted: &dyn Fn(u32) -> bool) -> Vec<Holder<'_>> {
        let mut all = Vec::new();
        for (object, role) in self.objects.roles() {
            if (object.oid == ADMIN || !is_predefined(object.oid)) && is_wanted(object.oid) {
                all.push(Holder {
                    name: AccountName::of_role(&object.name.name),
                    object,
                    role,
                    grants: role.mysql_grants.clone(),
                    columns: Vec::new(),
                });
            }
        }
        all.sort_by_key(|of| (of.name.user, of.name.host));
        all
    }

    /// The same, also with PostgreSQL's grants on single objects and columns.
    pub(super) fn holders_of_objects(
        &self,
        is_wanted: &dyn Fn(u32) -> bool,
    ) -> Result<Vec<Holder<'_>>> {
        let mut all = self.holders(is_wanted);
        let positions = BTreeMap::from_iter(all.iter().map(|of| of.object.oid).zip(0_usize..));
        each_object_grant(self, &mut |grantee, scope, privileges| {
            if let Some(at) = positions.get(&grantee) {
                all[*at].grants.grant(scope, privileges);
            }
        })?;
        for (on, scope) in guarded_objects(self)? {
            for (id, grants) in on.rights().columns {
                for grant in grants {
                    let (Some(at), Some(column)) =
                        (positions.get(&grant.grantee), column_name(&on, id))
                    else {
                        continue;
                    };
                    let is_held =
                        |name: &&str| grant.privileges.intersects(equivalent(on.kind(), name));
                    all[*at].columns.push(ColumnGrant {
                        scope: scope.clone(),
                        column,
                        privileges: COLUMN_PRIVILEGES.into_iter().filter(is_held).collect(),
                        is_grantable: !grant.options.is_empty(),
                    });
                }
            }
        }
        Ok(all)
    }
}
