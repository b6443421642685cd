//! REASSIGN OWNED and DROP OWNED. They act on the objects of the session's database, and on all databases as such.

use std::collections::BTreeMap;

use aurora_datum::{Result, SqlState};
use aurora_sql_catalog::predefined::DATABASE_OWNER;
use aurora_sql_catalog::{ADMIN, Guarded, Rights, Serial, USER};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{RoleName, Securable};

use super::item::Item;
use crate::schema::Ddl;

impl Ddl<'_> {
    /// Everything that may have one of some roles as its owner or in its grants, in all databases.
    pub(super) fn guarded_by(&self, roles: &[u32]) -> Result<Vec<Guarded>> {
        let (inventory, mut all) = (self.inventory()?, Vec::new());
        let tables = roles
            .iter()
            .flat_map(|role| inventory.tables_mentioning(*role));
        for table in
            BTreeMap::from_iter(tables.map(|table| (table.name.clone(), table))).into_values()
        {
            all.push(Guarded::Table(table.clone()));
            if Serial::of(&table).is_some() {
                all.push(Guarded::Serial(table));
            }
        }
        let objects = roles
            .iter()
            .flat_map(|role| inventory.objects.referring(*role));
        all.extend(
            BTreeMap::from_iter(objects.map(|of| (of.oid, Guarded::Object(of.clone()))))
                .into_values(),
        );
        Ok(all)
    }

    /// The OID of a role whose privileges the session must have.
    fn acting_for(&self, name: &RoleName) -> Result<u32> {
        let role = self.user(name)?;
        match self.objects()?.has_privileges_in(
            self.authority()?.role,
            role.oid,
            &self.path().database,
        ) {
            true => self.hold_role(&role),
            false => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!(
                    "permission denied for the objects of role \"{}\"",
                    role.name
                ),
            ),
        }
    }

    fn former_owners(&self, names: &[RoleName]) -> Result<Vec<u32>> {
        let roles = names
            .iter()
            .map(|name| self.acting_for(name))
            .collect::<Result<Vec<_>>>()?;
        let required = [(ADMIN, USER), (DATABASE_OWNER, "pg_database_owner")];
        match required.iter().find(|(oid, _)| roles.contains(oid)) {
            Some((_, name)) => fail(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("the objects of role \"{name}\" are required by the database system"),
            ),
            None => Ok(roles),
        }
    }

    /// Locks and returns what has such rights.
    fn lock_with_rights(
        &self,
        roles: &[u32],
        is_wanted: impl Fn(&Rights) -> bool,
    ) -> Result<Vec<Guarded>> {
        let is_meant = |of: &Guarded| {
            (of.kind() == Securable::Database || of.schema().database == self.path().database)
                && is_wanted(&of.rights())
        };
        let find = || {
            self.guarded_by(roles)
                .map(|all| all.into_iter().filter(is_meant))
        };
        self.newest_objects()?;
        self.lock_found(|| {
            Ok(Vec::from_iter(find()?.filter_map(|of| match of {
                Guarded::Table(table) | Guarded::Serial(table) => Some(table),
                Guarded::Object(_) => None,
            })))
        })?;
        Ok(find()?.collect())
    }

    pub(super) fn reassign_owned(&self, roles: &[RoleName], to: &RoleName) -> Result<()> {
        let (old, new) = (self.former_owners(roles)?, self.acting_for(to)?);
        self.newest_objects()?;
        for owned in self.lock_with_rights(&old, |rights| old.contains(&rights.owner))? {
            if matches!(owned.kind(), Securable::Database | Securable::Schema) {
                self.check_new_owner(&owned, &self.user(to)?)?;
            }
            self.store_rights(&owned, owned.rights().transferred(new))?;
        }
        Ok(())
    }

    pub(super) fn drop_owned(&self, roles: &[RoleName], cascade: bool) -> Result<()> {
        let (roles, mut items) = (self.former_owners(roles)?, Vec::new());
        for role in &roles {
            self.revoke_in_database(*role)?;
            self.revoke_on_extensions(*role)?;
            self.revoke_granted_by(*role)?;
        }
        for on in self.lock_with_rights(&roles, |rights| {
            roles.iter().any(|role| rights.mentions(*role))
        })? {
            let mut rights = on.rights();
            match (&on, on.kind()) {
                _ if !roles.contains(&rights.owner) => {
                    roles
                        .iter()
                        .for_each(|role| rights.revoke_all(on.kind(), *role));
                    // As in PostgreSQL, only the grantor's side can take a privilege back.
                    if self.authority()?.owns(&on)? {
                        self.store_rights(&on, rights)?;
                    }
                }
                (Guarded::Serial(_), _) | (_, Securable::Database) => {}
                // Its slot would stay behind.
                (Guarded::Object(object), _) if object.as_subscription().is_some() => {}
                (Guarded::Table(table), _) => items.push(Item::Table(table.name.clone())),
                (Guarded::Object(object), _) => items.push(Item::Object(object.oid)),
            }
        }
        self.drop_items(&items, cascade)?;
        roles
            .iter()
            .try_for_each(|role| self.drop_from_policies(*role))?;
        self.drop_default_privileges(&roles)
    }

    fn drop_default_privileges(&self, roles: &[u32]) -> Result<()> {
        let objects = self.objects()?;
        let holders = roles
            .iter()
            .flat_map(|role| objects.referring(*role))
            .filter(|of| of.name.database == self.path().database);
        for holder in holders.filter(|of| !of.config.default_privileges.is_empty()) {
            self.change_config(&holder.name, |config| {
                config.default_privileges.retain_mut(|of| {
                    roles
                        .iter()
                        .for_each(|role| of.rights.revoke_all(of.kind, *role));
                    !roles.contains(&of.rights.owner) && of.has_effect_in(&holder.name.schema)
                });
                Ok(())
            })?;
        }
        Ok(())
    }
}
