//! GRANT and REVOKE of privileges.
//!
//! A grant is stored with its role, and goes by the name of what it is for. But whoever may grant only by PostgreSQL's
//! rules, as an owner does, makes one of PostgreSQL's grants. That ends with the object, and so cannot reach a later one.

use aurora_datum::Result;
use aurora_sql_catalog::mysql::{
    GRANT_OPTION, Granted, LOCK_TABLES, MySqlGrant, PRIVILEGES, PrivilegeLevel, Scope, equivalent,
    no_table,
};
use aurora_sql_catalog::routines::no_program;
use aurora_sql_catalog::{ADMIN, Catalog, FullName, Guarded, Role, Serial, USER};
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::mysql::ddl::{Grantees, Level};
use aurora_sql_syntax::routines::routine_mark;
use aurora_sql_syntax::{GrantTarget, Granting, Privileges, RoleName, Securable, refuse};
use aurora_sql_system::mysql::system_table;

use super::fault;
use crate::schema::Ddl;

/// The privileges that a list names at a level. USAGE stands for none.
fn listed(names: &[String], level: &Level, to: &Grantees) -> Result<Vec<&'static str>> {
    let level = match level {
        Level::Cluster => PrivilegeLevel::Cluster,
        Level::Database(_) => PrivilegeLevel::Database,
        Level::Table(_) => PrivilegeLevel::Table,
        Level::Routine(..) => PrivilegeLevel::Routine,
    };
    let mut all = Vec::new();
    for name in names {
        match (
            name.as_str(),
            level.privileges().find(|known| known == name),
        ) {
            ("ALL" | "ALL PRIVILEGES", _) => all.extend(level.privileges()),
            ("USAGE", _) => {}
            (GRANT_OPTION, _) => all.push(GRANT_OPTION),
            (LOCK_TABLES, _) if to.is_by_name && level == PrivilegeLevel::Table => {
                all.push(LOCK_TABLES)
            }
            (_, Some(known)) => all.push(known),
            _ if PRIVILEGES.iter().all(|(known, _)| known != name) => {
                refuse(&[(true, &format!("privilege {name}"))])?
            }
            _ if level == PrivilegeLevel::Database => {
                return fault(1221, format!("privilege {name} can be granted only ON *.*"));
            }
            _ => {
                return fault(
                    1144,
                    format!("privilege {name} cannot be granted at this level"),
                );
            }
        }
    }
    Ok(all)
}

pub(super) fn routine_scope(kind: ProgramKind, name: &FullName) -> Scope {
    match kind {
        ProgramKind::Procedure => Scope::of_object(Granted::Procedure, name),
        _ => Scope::of_object(Granted::Function, name),
    }
}

impl Ddl<'_> {
    pub(super) fn grant_mysql(&self, names: &[String], level: &Level, to: &Grantees) -> Result<()> {
        self.newest_objects()?;
        let mut privileges = listed(names, level, to)?;
        let (mut scope, targets) =
            self.granted(level, &privileges, to.is_revoke || to.is_by_name)?;
        privileges.extend(to.with_option.then_some(GRANT_OPTION));
        let absent = match (&scope.object, to.is_revoke) {
            (_, false) => 1410,
            (None, true) => 1141,
            (Some((Granted::Table, _)), true) => 1147,
            (Some(_), true) => 1403,
        };
        let authority = self.authority()?;
        let lacking_at = |scope: &Scope| {
            let mut needed = privileges.iter().chain([&GRANT_OPTION]);
            needed.find(|of| !authority.allows_at(scope, of))
        };
        // Whoever may grant on just the database `my_app` can write its name without a backslash.
        let is_name = scope.database.iter().all(|of| !of.contains('%'));
        if is_name && lacking_at(&scope).is_some() {
            scope = scope.spelled();
        }
        let lacking = lacking_at(&scope);
        if let (Some(lacking), true) = (lacking, targets.is_empty()) {
            let number = match (&scope.database, &scope.object) {
                (None, _) => 1045,
                (_, None) => 1044,
                _ => 1142,
            };
            return fault(
                number,
                format!("Access denied; you need {lacking} at this level"),
            );
        }
        for account in &to.accounts {
            let (name, objects) = (self.grantee(account, absent)?, self.objects()?);
            let (grantee, role) = objects.named_role(&name)?;
            let is_held = |on: &&Guarded| grantee.oid != ADMIN && on.rights().mentions(grantee.oid);
            let on_objects = Vec::from_iter(
                (targets.iter()).filter(|on| lacking.is_some() || to.is_revoke && is_held(on)),
            );
            for on in &on_objects {
                self.grant_on_object(&privileges, on, &name, to)?;
            }
            // A grant of an earlier release is on one database, and both spellings of its name mean that grant.
            let spelled = scope.spelled();
            let scope = match [&scope, &spelled].map(|of| role.mysql_grants.on(of)) {
                [None, Some(old)] if old.scope == spelled => &spelled,
                [Some(own), _]
                    if own.scope.is_pattern
                        && lacking_at(&own.scope).is_some()
                        && !to.is_revoke =>
                {
                    return fault(
                        1044,
                        "Access denied; this user's grant is on a pattern, on which you cannot grant",
                    );
                }
                _ => &scope,
            };
            let is_absent = scope.database.is_some() && role.mysql_grants.on(scope).is_none();
            if to.is_revoke && is_absent && on_objects.is_empty() {
                return fault(absent, "There is no such grant defined for this user");
            } else if lacking.is_none() {
                self.change_role(&name, |role| match to.is_revoke {
                    true => revoke(role, scope, &privileges),
                    false => {
                        grant(role, scope, &privileges);
                        Ok(())
                    }
                })?;
            }
        }
        Ok(())
    }

    /// The scope of a statement, and the relation or the routines that have its name.
    fn granted(
        &self,
        level: &Level,
        privileges: &[&str],
        may_be_missing: bool,
    ) -> Result<(Scope, Vec<Guarded>)> {
        let objects = self.objects()?;
        Ok(match level {
            Level::Cluster => (Scope::default(), Vec::new()),
            Level::Database(name) => {
                let database = self.database_name(name.as_deref())?.database;
                (Scope::of_pattern(&database), Vec::new())
            }
            Level::Table(path) => {
                let name = self.full_name(path)?;
                let table = self
                    .catalog()?
                    .table(&name.stored())?
                    .map(|of| of.guarded());
                let view = objects.named(&name).filter(|of| of.as_view().is_some());
                let found = table.or_else(|| view.cloned().map(Guarded::Object));
                let exists = found.is_some() || system_table(&objects, &name).is_some();
                if !exists && !may_be_missing && !privileges.contains(&"CREATE") {
                    return Err(no_table(&objects, &name));
                }
                (
                    Scope::of_object(Granted::Table, &name),
                    Vec::from_iter(found),
                )
            }
            Level::Routine(kind, path) => {
                let name = self.full_name(path)?;
                let found = objects.stored_routines(*kind, &name);
                if found.is_empty() && !may_be_missing {
                    return Err(no_program(*kind, &name));
                }
                let found = found.into_iter().map(Guarded::Object).collect();
                (routine_scope(*kind, &name), found)
            }
        })
    }

    /// Gives the creator of a routine what it lacks to call and to drop it, as `automatic_sp_privileges` does.
    pub(super) fn grant_to_creator(&self, routine: &Scope) -> Result<()> {
        let (authority, privileges) = (self.authority()?, ["EXECUTE", "ALTER ROUTINE"]);
        if privileges.iter().all(|of| authority.allows_at(routine, of)) {
            return Ok(());
        }
        self.change_role(self.settings.identity.current_user(), |role| {
            role.mysql_grants.grant(routine, &privileges);
            Ok(())
        })
    }

    /// Removes the grants that name a routine which has been dropped.
    pub(super) fn revoke_from_all(&self, routine: &Scope) -> Result<()> {
        let objects = self.objects()?;
        for object in objects.with_grants_on(routine.database.as_deref()) {
            if object
                .as_role()
                .is_some_and(|of| of.mysql_grants.on(routine).is_some())
            {
                self.change_role(&object.name.name, |role| {
                    role.mysql_grants.retain(|of| of.scope != *routine);
                    Ok(())
                })?;
            }
        }
        Ok(())
    }

    /// Makes PostgreSQL's REVOKE on an object take the grants on its name too, which the catalog shows as the owner's.
    pub(in crate::schema) fn revoke_by_name(
        &self,
        on: &Guarded,
        taken: Privileges,
        grantee: u32,
    ) -> Result<()> {
        let (objects, kind) = (self.objects()?, on.kind());
        let scope =
            Scope::around(on).filter(|of| of.object.is_some() && kind != Securable::Sequence);
        let (Some(scope), Some(object)) = (scope, objects.get(grantee)) else {
            return Ok(());
        };
        if object
            .as_role()
            .is_none_or(|of| of.mysql_grants.on(&scope).is_none())
        {
            return Ok(());
        }
        let all = PrivilegeLevel::of(&scope)
            .privileges()
            .chain([GRANT_OPTION]);
        let names =
            Vec::from_iter(all.filter(|name| {
                taken == kind.privileges() || taken.intersects(equivalent(kind, name))
            }));
        self.change_role(&object.name.name, |role| {
            role.mysql_grants.revoke(&scope, &names);
            Ok(())
        })
    }

    /// Takes away all of MySQL's grants that a role has within the session's database.
    pub(in crate::schema) fn revoke_in_database(&self, grantee: u32) -> Result<()> {
        let (objects, database) = (self.objects()?, Some(&*self.path().database));
        let is_within = |grant: &MySqlGrant| grant.scope.spelled().database.as_deref() == database;
        let found = objects.get(grantee).filter(|object| {
            (object.as_role()).is_some_and(|role| role.mysql_grants.iter().any(is_within))
        });
        let Some(object) = found.filter(|_| self.require_createrole().is_ok()) else {
            return Ok(());
        };
        self.change_role(&object.name.name, |role| {
            role.mysql_grants.retain(|of| !is_within(of));
            Ok(())
        })
    }

    pub(super) fn clear_mysql_grants(&self, name: &str) -> Result<()> {
        self.change_role(name, |role| {
            (role.mysql_grants, role.is_superuser) = (Default::default(), false);
            (role.creates_roles, role.needs_admin, role.creates_databases) = (false, false, false);
            Ok(())
        })
    }

    pub(in crate::schema) fn change_role(
        &self,
        name: &str,
        change: impl FnOnce(&mut Role) -> Result<()>,
    ) -> Result<()> {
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
        // An earlier release would take these for a grant on the whole database, and for a name.
        if role
            .mysql_grants
            .iter()
            .any(|of| of.scope.object.is_some() || of.scope.is_pattern)
        {
            self.allow_format_17()?;
        }
        self.store_role(object, role)
    }

    /// Runs the nearest of PostgreSQL's statements.
    fn grant_on_object(
        &self,
        names: &[&str],
        on: &Guarded,
        grantee: &str,
        to: &Grantees,
    ) -> Result<()> {
        let each = names.iter().map(|name| equivalent(on.kind(), name));
        let privileges = each.fold(Privileges::NONE, |all, one| all | one);
        let change = |kind, name: &[String], privileges: Option<Privileges>, is_option| {
            let target = GrantTarget {
                kind,
                names: vec![name.to_vec()],
                is_all_in: false,
            };
            let how = Granting {
                grantor: None,
                is_revoke: to.is_revoke,
                grantees: vec![RoleName::Named(grantee.to_owned())],
                is_option,
                cascade: true,
            };
            self.in_database(&on.schema().database, |ddl| {
                ddl.change_privileges(privileges, &target, &how)
            })
        };
        let (name, serial) = match on {
            Guarded::Object(of) if of.as_routine().is_some() => {
                (vec![routine_mark(of.oid), of.name.name.clone()], None)
            }
            Guarded::Object(of) => (vec![of.name.name.clone()], None),
            Guarded::Table(of) | Guarded::Serial(of) => {
                (vec![FullName::of_stored(&of.name).name], Serial::of(of))
            }
        };
        let has_option = names.contains(&GRANT_OPTION);
        if has_option && to.is_revoke {
            change(on.kind(), &name, None, true)?;
        }
        if privileges.is_empty() {
            return match to.is_revoke {
                true => Ok(()),
                false => fault(
                    1142,
                    format!(
                        "GRANT command denied for {on}; you need these privileges on its name, with GRANT OPTION"
                    ),
                ),
            };
        }
        let is_option = !to.is_revoke && has_option;
        change(on.kind(), &name, Some(privileges), is_option)?;
        // To insert a row also takes a number.
        match serial {
            Some(serial) if privileges.intersects(Privileges::INSERT) && !serial.is_identity => {
                change(
                    Securable::Sequence,
                    &[serial.name],
                    Some(Privileges::USAGE),
                    is_option,
                )
            }
            _ => Ok(()),
        }
    }
}

/// CREATE USER is an attribute of the role. So is SUPER together with all the rest, which makes a superuser.
fn grant(role: &mut Role, scope: &Scope, privileges: &[&str]) {
    role.creates_roles |= privileges.contains(&"CREATE USER");
    role.needs_admin &= !privileges.contains(&"CREATE USER");
    let stored = Vec::from_iter(privileges.iter().copied().filter(|of| *of != "CREATE USER"));
    role.mysql_grants.grant(scope, &stored);
    let everywhere = role.mysql_grants.on(&Scope::default());
    let mut all = PrivilegeLevel::Cluster
        .privileges()
        .filter(|of| *of != "CREATE USER");
    if role.creates_roles && everywhere.is_some_and(|grant| all.all(|of| grant.has(of))) {
        role.is_superuser = true;
        role.mysql_grants.revoke(&Scope::default(), &["SUPER"]);
    }
}

fn revoke(role: &mut Role, scope: &Scope, privileges: &[&str]) -> Result<()> {
    role.is_superuser &= !privileges.contains(&"SUPER");
    role.creates_roles &= !privileges.contains(&"CREATE USER");
    role.needs_admin &= role.creates_roles;
    role.mysql_grants.revoke(scope, privileges);
    refuse(&[(
        scope.database.is_none() && role.is_superuser,
        "revoking a part of a superuser's privileges",
    )])
}
