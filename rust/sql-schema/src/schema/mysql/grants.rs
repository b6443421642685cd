//! GRANT and REVOKE of privileges.
//!
//! Those on a table are the grants that all interfaces share. Those on a database or on the cluster are stored with the role.

use aurora_datum::Result;

use super::fault;
use crate::catalog::mysql::{GRANT_OPTION, PRIVILEGES, PrivilegeLevel, WideGrant, no_table};
use crate::catalog::{ADMIN, Catalog, FullName, Role, Serial, USER};
use crate::schema::Ddl;
use crate::syntax::mysql::ddl::{Grantees, Level};
use crate::syntax::{GrantTarget, Granting, Privileges, RoleName, Securable, refuse};

/// The privileges that a list names at a level. USAGE stands for none.
fn listed(names: &[String], level: PrivilegeLevel) -> Result<Vec<&'static str>> {
    let mut all = Vec::new();
    for name in names {
        match (
            name.as_str(),
            PRIVILEGES.iter().find(|(known, _)| known == name),
        ) {
            ("ALL" | "ALL PRIVILEGES", _) => all.extend(level.privileges()),
            ("USAGE", _) => {}
            (GRANT_OPTION, _) => all.push(GRANT_OPTION),
            (_, Some((known, least))) if *least <= level => all.push(*known),
            (_, Some((_, PrivilegeLevel::Cluster))) if level == PrivilegeLevel::Database => {
                return fault(1221, format!("privilege {name} can be granted only ON *.*"));
            }
            _ => refuse(&[(true, &format!("privilege {name} at this level"))])?,
        }
    }
    Ok(all)
}

impl Ddl<'_> {
    pub(super) fn grant_mysql(&self, names: &[String], level: &Level, to: &Grantees) -> Result<()> {
        let number = if to.is_revoke { 1141 } else { 1410 };
        let grantees = to
            .accounts
            .iter()
            .map(|account| self.grantee(account, number));
        let grantees: Vec<String> = grantees.collect::<Result<_>>()?;
        let (database, level) = match level {
            Level::Table(path) => {
                let privileges = listed(names, PrivilegeLevel::Table)?;
                return self.grant_on_table(&privileges, &self.full_name(path)?, (grantees, to));
            }
            Level::Routine(kind, path) => {
                return self.grant_on_routine(names, *kind, path, (grantees, to));
            }
            Level::Database(name) => (
                Some(self.database_name(name.as_deref())?.database),
                PrivilegeLevel::Database,
            ),
            Level::Cluster => (None, PrivilegeLevel::Cluster),
        };
        let mut privileges = listed(names, level)?;
        privileges.extend(to.with_option.then_some(GRANT_OPTION));
        let check = || {
            let (authority, scope) = (self.authority()?, database.as_deref().unwrap_or_default());
            match privileges
                .iter()
                .chain([&GRANT_OPTION])
                .find(|of| !authority.allows_in(scope, of))
            {
                None => Ok(()),
                Some(lacking) => fault(
                    1044,
                    format!("Access denied; you need {lacking} at this level"),
                ),
            }
        };
        self.newest_objects()?;
        check()?;
        grantees.iter().try_for_each(|name| {
            self.change_role(name, |role| {
                let now_us = self.context.statement_us;
                change_wide(role, database.as_deref(), &privileges, to.is_revoke, now_us)
            })
        })
    }

    pub(super) fn clear_wide_grants(&self, name: &str) -> Result<()> {
        self.change_role(name, |role| {
            (role.wide_grants, role.is_superuser) = (Vec::new(), false);
            (role.creates_roles, role.creates_databases) = (false, false);
            Ok(())
        })
    }

    fn change_role(&self, name: &str, change: impl FnOnce(&mut Role) -> Result<()>) -> Result<()> {
        let objects = self.newest_objects()?;
        let (object, old) = objects.named_role(name)?;
        let mut role = old.clone();
        change(&mut role)?;
        if role.is_superuser != old.is_superuser {
            self.require_superuser("SUPER")?;
        }
        if object.oid == ADMIN && !role.is_superuser {
            return fault(
                1227,
                format!("user '{USER}' is built in, and cannot be demoted"),
            );
        }
        self.store_role(object, role)
    }

    fn grant_on_table(
        &self,
        names: &[&str],
        name: &FullName,
        (grantees, to): (Vec<String>, &Grantees),
    ) -> Result<()> {
        let table = self.catalog()?.table(&name.stored())?;
        if table.is_none() && self.objects()?.named(name).is_none() {
            return Err(no_table(&*self.objects()?, name));
        }
        let named = names
            .iter()
            .filter_map(|name| Privileges::named(&name.to_ascii_lowercase()));
        let privileges = named.fold(Privileges::NONE, |all, one| all | one);
        let change = |kind, relation: &str, privileges: Option<Privileges>, is_option| {
            let target = GrantTarget {
                kind,
                names: vec![vec![relation.to_owned()]],
                is_all_in: false,
            };
            let how = Granting {
                grantor: None,
                is_revoke: to.is_revoke,
                grantees: grantees.iter().cloned().map(RoleName::Named).collect(),
                is_option,
                cascade: true,
            };
            self.in_database(&name.database, |ddl| {
                ddl.change_privileges(privileges, &target, &how)
            })
        };
        let has_option = names.contains(&GRANT_OPTION);
        if has_option && to.is_revoke {
            change(Securable::Table, &name.name, None, true)?;
        }
        if privileges.is_empty() {
            return Ok(());
        }
        let is_option = !to.is_revoke && (to.with_option || has_option);
        change(Securable::Table, &name.name, Some(privileges), is_option)?;
        // To insert a row also takes a number.
        match table.and_then(|table| Serial::of(table.table())) {
            Some(serial) if privileges.intersects(Privileges::INSERT) && !serial.is_identity => {
                change(
                    Securable::Sequence,
                    &serial.name,
                    Some(Privileges::USAGE),
                    is_option,
                )
            }
            _ => Ok(()),
        }
    }
}

fn change_wide(
    role: &mut Role,
    database: Option<&str>,
    privileges: &[&str],
    is_revoke: bool,
    now_us: i64,
) -> Result<()> {
    let found = role
        .wide_grants
        .iter()
        .position(|of| of.database.as_deref() == database);
    if is_revoke && found.is_none() && database.is_some() {
        return fault(1141, "There is no such grant defined for this user");
    }
    let old = found.map(|at| role.wide_grants.remove(at));
    let reading = old.as_ref().filter(|old| old.allows_reads());
    let since_us = reading.map_or(Some(now_us), |old| old.since_us);
    let mut held = old.map(|old| old.privileges).unwrap_or_default();
    held.retain(|own| !privileges.contains(&own.as_str()));
    for privilege in privileges {
        match *privilege {
            "SUPER" => role.is_superuser = !is_revoke,
            "CREATE USER" => role.creates_roles = !is_revoke,
            _ if is_revoke => {}
            other => held.push(other.to_owned()),
        }
    }
    if is_revoke && database.is_none() && role.is_superuser {
        return refuse(&[(true, "revoking a part of a superuser's privileges")]);
    }
    role.wide_grants
        .extend((!held.is_empty()).then(|| WideGrant {
            database: database.map(str::to_owned),
            privileges: held,
            since_us,
        }));
    Ok(())
}
