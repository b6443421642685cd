//! Finds roles, and follows their memberships.

use std::sync::Arc;

use aurora_datum::Result;
use smallvec::{SmallVec, smallvec};

use super::guarded::Guarded;
use super::names::{ADMIN, FullName, User};
use super::objects::{Object, Objects, missing};
use super::predefined::DATABASE_OWNER;
use super::rights::Rights;
use super::role::{Membership, Role};
use crate::syntax::{ObjectKind, Privileges};

/// OIDs of roles.
pub type Roles = SmallVec<[u32; 8]>;

impl Objects {
    pub fn role(&self, oid: u32) -> Option<&Role> {
        self.get(oid)?.as_role()
    }

    /// The object and the attributes of a role that must exist.
    pub fn named_role(&self, name: &str) -> Result<(&Arc<Object>, &Role)> {
        self.named(&FullName::of_role(name))
            .and_then(|object| Some((object, object.as_role()?)))
            .ok_or_else(|| missing(ObjectKind::Role, name))
    }

    pub fn roles(&self) -> impl Iterator<Item = (&Arc<Object>, &Role)> {
        self.of_kind(ObjectKind::Role)
            .filter_map(|object| Some((object, object.as_role()?)))
    }

    /// The role of a session, unless it was dropped or renamed. After a backtrack, another may have its OID.
    pub fn role_of(&self, user: &User) -> Option<&Role> {
        self.get(user.oid)
            .filter(|object| object.name.name == user.name)?
            .as_role()
    }

    pub fn is_superuser(&self, role: u32) -> bool {
        role == ADMIN || self.role(role).is_some_and(|role| role.is_superuser)
    }

    /// A role, and those that a chain of accepted memberships leads to. `follows` also gets the member and its OID.
    pub(super) fn reach(
        &self,
        start: u32,
        follows: impl Fn(u32, &Role, &Membership) -> bool,
    ) -> Roles {
        let (mut found, mut next): (Roles, _) = (smallvec![start], 0);
        while let Some(&oid) = found.get(next) {
            if let Some(role) = self.role(oid) {
                for membership in &role.member_of {
                    if follows(oid, role, membership) && !found.contains(&membership.role) {
                        found.push(membership.role);
                    }
                }
            }
            next += 1;
        }
        found
    }

    /// A role, and all that it is a member of, directly or not.
    pub fn memberships(&self, role: u32) -> Roles {
        self.reach(role, |_, _, _| true)
    }

    /// A role, and those whose privileges it has without SET ROLE.
    pub fn inherited(&self, role: u32) -> Roles {
        self.reach(role, |_, member, _| member.inherits)
    }

    pub fn database_owner(&self, database: &str) -> Option<u32> {
        Some(self.schema(database, "")?.rights.owner)
    }

    /// [`Objects::inherited`], and `pg_database_owner` if the role has its privileges within this database.
    pub fn inherited_in(&self, role: u32, database: &str) -> Roles {
        let mut roles = self.inherited(role);
        if let Some(owner) = self.database_owner(database)
            && roles.contains(&owner)
            && self.role(owner).is_some_and(|owner| owner.inherits)
        {
            roles.push(DATABASE_OWNER);
        }
        roles
    }

    /// The roles whose rights on an object count for a role. Few objects need a lookup of their database.
    pub fn inherited_on(&self, role: u32, (on, rights): (&Guarded, &Rights)) -> Roles {
        match rights.mentions(DATABASE_OWNER) {
            true => self.inherited_in(role, &on.schema().database),
            false => self.inherited(role),
        }
    }

    /// Whether SET ROLE can make `member` into `role` within a database.
    pub fn can_become(&self, member: u32, role: u32, database: &str) -> bool {
        let owner = self
            .database_owner(database)
            .filter(|_| role == DATABASE_OWNER);
        let is_it = |own: &u32| *own == role || Some(*own) == owner;
        self.is_superuser(member) || self.memberships(member).iter().any(is_it)
    }

    /// [`Objects::has_privileges_of`] for a role that may be `pg_database_owner`.
    pub fn has_privileges_in(&self, member: u32, role: u32, database: &str) -> bool {
        self.is_superuser(member) || self.inherited_in(member, database).contains(&role)
    }

    /// Whether a role has the privileges of an object's owner.
    pub fn owns(&self, role: u32, on: &Guarded) -> bool {
        let rights = on.rights();
        self.is_superuser(role)
            || self
                .inherited_on(role, (on, &rights))
                .contains(&rights.owner)
    }

    pub fn has_privileges_of(&self, member: u32, role: u32) -> bool {
        self.is_superuser(member) || self.inherited(member).contains(&role)
    }

    pub fn has_admin_option(&self, member: u32, role: u32) -> bool {
        let own = self.memberships(member);
        let mut all = own
            .iter()
            .filter_map(|oid| self.role(*oid))
            .flat_map(|of| &of.member_of);
        self.is_superuser(member) || all.any(|of| of.role == role && of.is_admin)
    }

    /// Whether a role has at least one of these privileges.
    pub fn allows(&self, role: u32, (on, rights): (&Guarded, &Rights), any_of: Privileges) -> bool {
        self.is_superuser(role)
            || rights
                .held(on.kind(), &self.inherited_on(role, (on, rights)))
                .intersects(any_of)
    }
}
