//! GRANT and REVOKE of roles.
//!
//! In PostgreSQL's dialect each grantor's grant stands by itself. MySQL's has one grant for each member, whoever has made it.

use std::collections::BTreeSet;

use aurora_datum::{Result, SqlState};
use aurora_sql_catalog::predefined::{DATABASE_OWNER, is_predefined};
use aurora_sql_catalog::{ADMIN, Grants, Membership, Object, Objects, Role};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Granting, MemberOptions, RoleName, RoleOptions};

use super::roles::{INVALID_GRANT, needs_admin_option};
use crate::schema::Ddl;

/// A change of the members of one role.
struct Change<'a> {
    role: &'a Object,
    grantor: u32,
    options: MemberOptions,
    how: &'a Granting,
}

fn granting(grantees: Vec<RoleName>) -> Granting {
    Granting {
        grantor: None,
        is_revoke: false,
        grantees,
        is_option: false,
        cascade: false,
    }
}

impl Ddl<'_> {
    /// Makes the grants that come with a new role.
    pub(super) fn grant_new_role(&self, name: &str, given: &RoleOptions) -> Result<()> {
        let (own, plain) = (RoleName::Named(name.to_owned()), MemberOptions::default());
        let admin = MemberOptions {
            is_admin: Some(true),
            ..plain
        };
        for parent in given.member_of.iter().flatten() {
            self.change_members(parent, plain, &granting(vec![own.clone()]))?;
        }
        if !self.manages_all_accounts()? && !self.authority()?.is_superuser {
            let (objects, creator) = (self.objects()?, granting(vec![RoleName::CurrentUser]));
            let with = |[inherits, can_set]: [bool; 2], rest: MemberOptions| MemberOptions {
                inherits: Some(inherits),
                can_set: Some(can_set),
                ..rest
            };
            // As the superuser's grant, the creator cannot revoke it.
            self.apply_change(&Change {
                role: objects.named_role(name)?.0,
                grantor: ADMIN,
                options: with([false; 2], admin),
                how: &creator,
            })?;
            let wanted = self.settings.self_grant()?;
            if wanted.contains(&true) {
                self.change_members(&own, with(wanted, plain), &creator)?;
            }
        }
        for (members, options) in [(&given.members, plain), (&given.admins, admin)] {
            if let Some(members) = members {
                self.change_members(&own, options, &granting(members.clone()))?;
            }
        }
        Ok(())
    }

    pub(super) fn change_members(
        &self,
        role: &RoleName,
        options: MemberOptions,
        how: &Granting,
    ) -> Result<()> {
        let (role, _) = self.newest_role(&self.user(role)?.name, |object| {
            self.guard_superuser(&*self.objects()?, object)?;
            match self.authority()?.has_admin_option(object.oid) {
                true => Ok(()),
                false if self.settings.is_mysql() && !is_predefined(object.oid) => {
                    self.require_createrole()
                }
                false => needs_admin_option(object),
            }
        })?;
        let grantor = self.grantor_of(&role, how)?;
        self.apply_change(&Change {
            role: &role,
            grantor,
            options,
            how,
        })
    }

    /// The role in whose name the session grants or revokes a role.
    fn grantor_of(&self, role: &Object, how: &Granting) -> Result<u32> {
        let (objects, authority) = (self.objects()?, self.authority()?);
        if self.settings.is_mysql() {
            return Ok(authority.role);
        } else if authority.is_superuser && how.grantor.is_none() {
            return Ok(ADMIN);
        }
        let grants = objects.grants_of(role.oid);
        let Some(named) = &how.grantor else {
            let mut own = objects.inherited(authority.user()).into_iter();
            let found = own.find(|oid| grants.has_admin(*oid));
            return found.map_or_else(|| needs_admin_option(role), Ok);
        };
        let named = self.user(named)?;
        if !authority.has_privileges_of(named.oid) {
            return fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!(
                    "permission denied to act as grantor \"{}\"; it needs the privileges of that role",
                    named.name
                ),
            );
        }
        match grants.has_admin(named.oid) {
            true => Ok(named.oid),
            // A dump names the first superuser of its own server.
            false if authority.is_superuser && objects.is_superuser(named.oid) => Ok(ADMIN),
            false if how.is_revoke => Ok(named.oid),
            false => needs_admin_option(role),
        }
    }

    fn apply_change(&self, change: &Change<'_>) -> Result<()> {
        for grantee in &change.how.grantees {
            let objects = self.objects()?;
            let (member, attributes) = objects.named_role(&self.user(grantee)?.name)?;
            let own = attributes
                .member_of
                .iter()
                .filter(|of| of.role == change.role.oid);
            // The superuser's plain grant rests on no other, so it need not read all roles.
            let is_plain = !change.how.is_revoke
                && change.grantor == ADMIN
                && change.options.is_admin.is_none()
                && own.clone().all(|of| of.grantor == ADMIN);
            let before = match is_plain {
                true => Grants(own.map(|of| (member.oid, *of)).collect()),
                false => objects.grants_of(change.role.oid),
            };
            let mut after = before.clone();
            match change.how.is_revoke {
                true => self.revoke_membership(change, (member, attributes), &mut after)?,
                false => self.grant_membership(change, (member, attributes), &mut after)?,
            }
            self.store_grants(&objects, change.role.oid, (&before, &after))?;
        }
        Ok(())
    }

    /// Whether a change is about a grant to its member.
    fn is_meant(&self, change: &Change<'_>, of: &Membership) -> bool {
        self.settings.is_mysql() || of.grantor == change.grantor
    }

    fn grant_membership(
        &self,
        change: &Change<'_>,
        (member, attributes): (&Object, &Role),
        grants: &mut Grants,
    ) -> Result<()> {
        let Change {
            role,
            grantor,
            options,
            how,
        } = *change;
        let (role_name, member_name) = (&role.name.name, &member.name.name);
        if [role.oid, member.oid].contains(&DATABASE_OWNER) {
            let message = "role \"pg_database_owner\" cannot have or be an explicit member; use ALTER DATABASE ... OWNER TO";
            return fail(INVALID_GRANT, message);
        }
        if self.objects()?.memberships(role.oid).contains(&member.oid) {
            let message = format!(
                "role \"{role_name}\" is a member of role \"{member_name}\", and memberships cannot form a loop"
            );
            return fail(INVALID_GRANT, message);
        }
        if options.is_admin == Some(true) && grantor != ADMIN && !self.settings.is_mysql() {
            let mut others = grants.clone();
            others.0.retain(|(own, _)| *own != member.oid);
            others.drop_unbacked();
            if member.oid == ADMIN || !others.has_admin(grantor) {
                return fail(
                    INVALID_GRANT,
                    "ADMIN option cannot be granted back to your own grantor",
                );
            }
        }
        let mut own = Vec::from_iter(
            grants
                .0
                .iter_mut()
                .filter(|of| of.0 == member.oid)
                .map(|of| &mut of.1),
        );
        let before = Vec::from_iter(own.iter().map(|of| **of));
        // A dump repeats a membership with its grantor, after the label that has made it dormant.
        let is_dormant = (self.settings.is_mysql() || how.grantor.is_some())
            && own.iter().any(|of| of.is_dormant);
        own.iter_mut().for_each(|of| of.is_dormant &= is_dormant);
        let Some(at) = own.iter().position(|of| self.is_meant(change, of)) else {
            let mut new = Membership {
                is_dormant,
                ..Membership::new(role.oid, grantor)
            };
            new.set(options, attributes);
            grants.0.push((member.oid, new));
            return Ok(());
        };
        own[at].set(options, attributes);
        if *own[at] == before[at] && !self.settings.is_mysql() {
            let message = format!(
                "role \"{member_name}\" has already been granted membership in role \"{role_name}\" by role \"{}\"",
                self.name_of_role(grantor)?
            );
            self.settings.notify("NOTICE", SqlState("00000"), message);
        }
        Ok(())
    }

    fn revoke_membership(
        &self,
        change: &Change<'_>,
        (member, attributes): (&Object, &Role),
        grants: &mut Grants,
    ) -> Result<()> {
        let mut is_found = false;
        grants.0.retain_mut(|(own, of)| {
            if *own != member.oid || !self.is_meant(change, of) {
                return true;
            }
            is_found = true;
            of.set(change.options, attributes);
            change.options != MemberOptions::default()
        });
        if self.settings.is_mysql() {
            return Ok(());
        }
        if !is_found {
            let message = format!(
                "role \"{}\" has not been granted membership in role \"{}\" by role \"{}\"",
                member.name.name,
                change.role.name.name,
                self.name_of_role(change.grantor)?
            );
            self.settings.notify("WARNING", SqlState("01000"), message);
        }
        match grants.drop_unbacked() && !change.how.cascade {
            true => fail(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                "dependent privileges exist; use CASCADE to revoke them too",
            ),
            false => Ok(()),
        }
    }

    fn name_of_role(&self, oid: u32) -> Result<String> {
        Ok((self.objects()?.get(oid)).map_or_else(|| oid.to_string(), |of| of.name.name.clone()))
    }

    /// Stores the members whose grants of a role differ from the stored ones.
    fn store_grants(
        &self,
        objects: &Objects,
        role: u32,
        (before, after): (&Grants, &Grants),
    ) -> Result<()> {
        for oid in BTreeSet::from_iter(before.0.iter().chain(&after.0).map(|of| of.0)) {
            let Some((member, old)) = objects.get(oid).zip(objects.role(oid)) else {
                continue;
            };
            let (mut own, mut new) = (
                after.0.iter().filter(|of| of.0 == oid).map(|of| of.1),
                old.clone(),
            );
            let kept = (old.member_of.iter()).filter_map(|of| {
                if of.role == role {
                    own.next()
                } else {
                    Some(*of)
                }
            });
            new.member_of = kept.collect();
            new.member_of.extend(own);
            if new.member_of != old.member_of {
                self.store_role(member, new)?;
            }
        }
        Ok(())
    }

    /// Revokes the memberships that a role has granted, and those that rest on them.
    pub(super) fn revoke_granted_by(&self, grantor: u32) -> Result<()> {
        for role in administered_by(&*self.objects()?, grantor) {
            let objects = self.objects()?;
            let before = objects.grants_of(role);
            let mut after = before.clone();
            after.0.retain(|(_, of)| of.grantor != grantor);
            after.drop_unbacked();
            self.store_grants(&objects, role, (&before, &after))?;
        }
        Ok(())
    }

    /// Refuses to drop a role on which the memberships of others rest.
    pub(super) fn check_no_grants_by(&self, grantor: &Object) -> Result<()> {
        let objects = self.objects()?;
        let roles = administered_by(&objects, grantor.oid);
        if roles.is_empty() || self.settings.is_mysql() {
            return Ok(());
        }
        let mut all = objects
            .role_grants(|role| roles.contains(&role))
            .flat_map(|grants| grants.0);
        match all.any(|(member, of)| of.grantor == grantor.oid && member != grantor.oid) {
            true => fail(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!(
                    "role \"{}\" cannot be dropped because some objects depend on it; revoke the memberships that it has granted, or use DROP OWNED",
                    grantor.name.name
                ),
            ),
            false => Ok(()),
        }
    }
}

/// The roles on which a role itself has the admin option.
fn administered_by(objects: &Objects, member: u32) -> BTreeSet<u32> {
    let own = objects
        .role(member)
        .into_iter()
        .flat_map(|of| &of.member_of);
    own.filter(|of| of.is_admin).map(|of| of.role).collect()
}
