//! GRANT and REVOKE of privileges, and OWNER TO.

use std::fmt::Display;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_engine::Subject;
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::{
    EVERYONE, Grant, Guarded, Object, ObjectBody, Rights, Serial, User, denied, note,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{
    GrantTarget, Granting, ListedPrivilege, ObjectKind, Privileges, RoleName, Securable,
};

use super::find::{Found, Wanted};
use super::roles::INVALID_GRANT;
use crate::schema::Ddl;

/// The privileges that a statement lists, or else all that such an object has.
pub(super) fn applicable(
    listed: Option<Privileges>,
    kind: Securable,
    on: &dyn Display,
) -> Result<Privileges> {
    let wanted = listed.unwrap_or(kind.privileges());
    match wanted - kind.privileges() {
        Privileges::NONE => Ok(wanted),
        invalid => fail(
            INVALID_GRANT,
            format!("invalid privilege type {} for {on}", invalid.keywords()),
        ),
    }
}

/// Grants or revokes. `grant` has all its privileges as options too.
pub(super) fn apply(
    how: &Granting,
    grant: Grant,
    kind: Securable,
    rights: &mut Rights,
) -> Result<()> {
    let grant = as_written(how, grant);
    if how.is_revoke {
        rights.revoke(kind, grant, how.cascade)?;
        return rights.revoke_on_columns(None, grant, how.cascade);
    }
    rights.grant(kind, grant);
    Ok(())
}

/// The part of a grant that a statement gives or takes.
fn as_written(how: &Granting, mut grant: Grant) -> Grant {
    match (how.is_revoke, how.is_option) {
        (true, true) => grant.privileges = Privileges::NONE,
        (false, false) => grant.options = Privileges::NONE,
        _ => {}
    }
    grant
}

impl Ddl<'_> {
    pub(in crate::schema) fn change_privileges(
        &self,
        listed: Option<Privileges>,
        target: &GrantTarget,
        how: &Granting,
    ) -> Result<()> {
        let grantees = self.grantees(how)?;
        let kind = match target.kind {
            Securable::Function => ObjectKind::Function,
            Securable::Database => ObjectKind::Database,
            Securable::Schema => ObjectKind::Schema,
            Securable::Sequence => ObjectKind::Sequence,
            Securable::Type
                if target
                    .names
                    .iter()
                    .any(|name| matches!(&name[..], [name] if Type::named(name).is_some())) =>
            {
                return Err(Error::unsupported("a privilege on a built-in type"));
            }
            Securable::Type => self.allow_format_10().map(|()| ObjectKind::Type)?,
            Securable::Table => ObjectKind::Table,
        };
        for name in self.target_names(target)? {
            let wanted = Wanted {
                kind,
                is_any: kind == ObjectKind::Table,
                is_optional: false,
                is_dropped: false,
            };
            let Some(found) = self.find_checked(wanted, &name, |found| {
                self.grantor(found, listed, None).map(drop)
            })?
            else {
                continue;
            };
            let (on, (grantor, privileges)) =
                (found.guarded(), self.grantor(&found, listed, None)?);
            let mut rights = on.rights();
            let is_restore = aurora_sql_system::wants_complete_copy(self.settings);
            for &grantee in &grantees {
                // A dump repeats MySQL's grants with each object, where MySQL's REVOKE on a database would miss them.
                let privileges = match is_restore && !how.is_revoke && !how.is_option {
                    true => privileges - self.objects()?.held_by_name(grantee, &on),
                    false => privileges,
                };
                if is_restore && privileges.is_empty() {
                    continue;
                }
                let grant = Grant {
                    grantee,
                    grantor,
                    privileges,
                    options: privileges,
                };
                apply(how, grant, on.kind(), &mut rights)?;
                if how.is_revoke && !how.is_option && grantor == rights.owner {
                    self.revoke_by_name(&on, privileges, grantee)?;
                }
            }
            self.store_rights(&on, rights)?;
        }
        Ok(())
    }

    pub(super) fn change_column_privileges(
        &self,
        listed: &[ListedPrivilege],
        target: &GrantTarget,
        how: &Granting,
    ) -> Result<()> {
        for (privilege, columns) in listed {
            let privileges = privilege.unwrap_or(Privileges::ON_COLUMNS);
            if columns.is_empty() {
                self.change_privileges(*privilege, target, how)?;
            } else if target.kind != Securable::Table
                || !privileges.intersects(Privileges::ON_COLUMNS)
            {
                return fail(
                    INVALID_GRANT,
                    format!(
                        "invalid privilege type {} for column",
                        privileges.keywords()
                    ),
                );
            }
            for name in self.target_names(target)? {
                for column in columns {
                    self.change_on_column(&name, column, privileges, how)?;
                }
            }
        }
        Ok(())
    }

    fn change_on_column(
        &self,
        relation: &[String],
        column: &str,
        privileges: Privileges,
        how: &Granting,
    ) -> Result<()> {
        let grantor = |found: &Found| {
            let id = found
                .guarded()
                .column_id(column)
                .ok_or_else(|| no_column_in(relation.join("."), column))?;
            self.grantor(found, Some(privileges), Some(id))
                .map(|(grantor, _)| (id, grantor))
        };
        let wanted = Wanted {
            kind: ObjectKind::Table,
            is_any: true,
            is_optional: false,
            is_dropped: false,
        };
        let Some(found) = self.find_checked(wanted, relation, |found| grantor(found).map(drop))?
        else {
            return Ok(());
        };
        let ((id, grantor), mut rights) = (grantor(&found)?, found.guarded().rights());
        for grantee in self.grantees(how)? {
            let grant = as_written(
                how,
                Grant {
                    grantee,
                    grantor,
                    privileges,
                    options: privileges,
                },
            );
            match how.is_revoke {
                true => rights.revoke_on_columns(Some(id), grant, how.cascade)?,
                false => rights.grant_on_column(id, grant),
            }
        }
        self.allow_format_13()?;
        self.store_rights(&found.guarded(), rights)
    }

    pub(super) fn grantees(&self, how: &Granting) -> Result<Vec<u32>> {
        let grantee = |name: &RoleName| match name {
            RoleName::Public if how.is_option && !how.is_revoke => fail(
                INVALID_GRANT,
                "a grant option cannot be given to PUBLIC; name a role",
            ),
            RoleName::Public => Ok(EVERYONE),
            name => self.hold_role(&self.user(name)?),
        };
        how.grantees.iter().map(grantee).collect()
    }

    /// Checks that a new column may have a type, and keeps that from changing.
    pub(in crate::schema) fn share_type(&self, ty: &Arc<Object>) -> Result<Arc<Object>> {
        self.authority()?
            .require(Guarded::Object(ty.clone()), Privileges::USAGE)?;
        self.share_object(ty)
    }

    fn target_names(&self, target: &GrantTarget) -> Result<Vec<Vec<String>>> {
        if !target.is_all_in {
            return Ok(target.names.clone());
        }
        let (directory, mut names) = (self.directory()?, Vec::new());
        for schema in target.names.iter().flatten() {
            self.container(&self.path().name(schema, ""))?;
            let directory = directory.within(schema);
            let relations = directory.relations().filter(|of| {
                of.name.schema == *schema
                    && directory
                        .guarded(of.oid)
                        .is_some_and(|of| of.kind() == target.kind)
            });
            names.extend(relations.map(|of| vec![schema.clone(), of.name.name.clone()]));
        }
        Ok(names)
    }

    /// The role in whose name the session grants or revokes, and the privileges. ALL means all that it can pass on.
    fn grantor(
        &self,
        found: &Found,
        listed: Option<Privileges>,
        column: Option<u16>,
    ) -> Result<(u32, Privileges)> {
        if let Found::Index(_, name) = found {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{name}\" is an index, and has no privileges"),
            );
        }
        let (on, authority) = (found.guarded(), self.authority()?);
        let (rights, wanted) = (
            column.map_or_else(
                || on.rights(),
                |id| on.rights().for_columns(|own| own == id),
            ),
            applicable(listed, on.kind(), &on)?,
        );
        if authority.owns(&on)? {
            return Ok((rights.owner, wanted));
        }
        let roles = self
            .objects()?
            .inherited_on(authority.user(), (&on, &rights));
        let mut candidates = roles
            .iter()
            .map(|role| (*role, rights.options(on.kind(), *role) & wanted));
        let found = candidates
            .find(|(_, options)| *options == wanted || listed.is_none() && !options.is_empty());
        found.ok_or_else(|| {
            let message = format!("permission denied for {on}; only its owner, or a role with the grant option, can do this");
            Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
        })
    }

    pub(in crate::schema) fn store_rights(&self, on: &Guarded, rights: Rights) -> Result<()> {
        match on {
            Guarded::Object(object) => self.store(&Object {
                rights,
                ..Object::clone(object)
            }),
            Guarded::Table(table) => {
                self.annotate(&table.name, Subject::Table, note::RIGHTS, rights.note())?;
                match rights.owner == on.rights().owner {
                    true => Ok(()),
                    false => self.follow_owner(&table.name),
                }
            }
            Guarded::Serial(table) => Serial::of(table).map_or(Ok(()), |serial| {
                self.annotate_column(table, serial.position, note::SEQUENCE_RIGHTS, rights.note())
            }),
        }
    }

    /// The owner that a new database or schema gets.
    pub(in crate::schema) fn first_owner(&self, named: Option<&RoleName>) -> Result<Rights> {
        let owner = self.user(named.unwrap_or(&RoleName::CurrentUser))?;
        self.authority()?
            .require_member(&owner, &self.path().database)?;
        self.hold_role(&owner).map(Rights::owned_by)
    }

    pub(super) fn set_owner(&self, found: &Found, to: &RoleName) -> Result<()> {
        let (on, owner) = (found.guarded(), self.user(to)?);
        let old = on.rights().owner;
        if old == owner.oid {
            return Ok(());
        }
        let is_part = match found {
            Found::Object(object) => matches!(object.body, ObjectBody::Sequence(_, Some(_))),
            Found::Index(..) | Found::Serial(_) => true,
            Found::Table(_) => false,
        };
        if is_part {
            let message = format!(
                "this {} belongs to a table; change the owner of the table",
                found.kind()
            );
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        }
        self.check_new_owner(&on, &owner)?;
        if let Found::Object(object) = found {
            self.check_publication_owner(object, &owner)?;
        }
        let (owner, objects) = (self.hold_role(&owner)?, self.objects()?);
        let mut all = vec![on.clone()];
        if let Guarded::Table(table) = &on {
            all.push(Guarded::Serial(table.clone()));
            all.extend(objects.owned_by(table).cloned().map(Guarded::Object));
        }
        all.iter()
            .try_for_each(|of| self.store_rights(of, of.rights().transferred(owner)))
    }

    /// Giving an object away must not achieve what creating it could not.
    pub(super) fn check_new_owner(&self, on: &Guarded, owner: &User) -> Result<()> {
        let authority = self.authority()?;
        authority.require_member(owner, &self.path().database)?;
        match on.kind() {
            _ if authority.is_superuser => Ok(()),
            Securable::Database => self.require_createdb(),
            Securable::Schema => self.require_create(&self.path().name("", "")),
            _ => {
                let schema = self.container(&on.schema())?;
                match self.objects()?.allows(
                    owner.oid,
                    (&schema, &schema.rights()),
                    Privileges::CREATE,
                ) {
                    true => Ok(()),
                    false => Err(denied(&schema, Privileges::CREATE)),
                }
            }
        }
    }

    /// MySQL's privilege CREATE also lets a role create the database that it is for.
    pub(in crate::schema) fn require_new_database(&self, name: &str) -> Result<()> {
        match self.authority()?.allows_in(name, "CREATE") {
            true => Ok(()),
            false => self.require_createdb(),
        }
    }

    pub(super) fn require_createdb(&self) -> Result<()> {
        self.authority()?
            .require_attribute("CREATEDB", |role| role.creates_databases)
    }
}
