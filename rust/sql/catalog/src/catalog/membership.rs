//! Finds roles, and follows their memberships.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_syntax::{ObjectKind, Privileges};
use smallvec::{SmallVec, smallvec};

use super::guarded::Guarded;
use super::names::{ADMIN, FullName, User};
use super::objects::{Object, Objects, missing};
use super::predefined::DATABASE_OWNER;
use super::rights::Rights;
use super::role::{Membership, Role};

/// OIDs of roles.
pub type Roles = SmallVec<[u32; 8]>;

/// A role whose privileges are asked for, with the roles that it has activated. A plain OID has its default roles.
#[derive(Clone, Copy)]
pub struct Actor<'a> {
    pub oid: u32,
    active_roles: Option<&'a [u32]>,
}

impl From<u32> for Actor<'_> {
    fn from(oid: u32) -> Self {
        Actor {
            oid,
            active_roles: None,
        }
    }
}

impl<'a> From<&'a User> for Actor<'a> {
    fn from(user: &'a User) -> Self {
        Actor {
            oid: user.oid,
            active_roles: user.active_roles.as_deref(),
        }
    }
}

impl Actor<'_> {
    /// Whether privileges pass along a membership of `member`, whose OID is given. An active role brings all of its own.
    fn inherits(self, oid: u32, member: &Role, of: &Membership) -> bool {
        match self.active_roles {
            _ if oid != self.oid => of.is_inherited_by(member),
            Some(active) => active.contains(&of.role) && of.is_usable_by(member),
            None => of.is_inherited_by(member) && !of.is_dormant,
        }
    }
}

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

    /// The role of a session, unless it was dropped or renamed.
    pub fn role_of(&self, user: &User) -> Option<&Role> {
        self.get(user.oid)
            .filter(|object| object.name.name == user.name)?
            .as_role()
    }

    /// In a session of MySQL an attribute is a privilege, so an active role passes it on.
    pub fn has_attribute(&self, actor: Actor<'_>, has: impl Fn(&Role) -> bool) -> bool {
        let has = |oid: u32| self.role(oid).is_some_and(&has);
        match actor.active_roles {
            Some([_, ..]) => self.inherited(actor).into_iter().any(has),
            _ => has(actor.oid),
        }
    }

    pub fn is_superuser<'a>(&self, role: impl Into<Actor<'a>>) -> bool {
        let role = role.into();
        role.oid == ADMIN || self.has_attribute(role, |role| role.is_superuser)
    }

    /// A role, and those that a chain of accepted memberships leads to. `follows` also gets the member and its OID.
    fn reach(&self, start: u32, follows: impl Fn(u32, &Role, &Membership) -> bool) -> Roles {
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
    pub fn inherited<'a>(&self, role: impl Into<Actor<'a>>) -> Roles {
        let role = role.into();
        self.reach(role.oid, |oid, member, of| role.inherits(oid, member, of))
    }

    /// Those among them that it is a direct member of.
    pub fn active_roles<'a>(&'a self, actor: Actor<'a>) -> impl Iterator<Item = u32> {
        self.role(actor.oid).into_iter().flat_map(move |role| {
            let active = role
                .member_of
                .iter()
                .filter(move |of| actor.inherits(actor.oid, role, of));
            active.map(|of| of.role)
        })
    }

    pub fn database_owner(&self, database: &str) -> Option<u32> {
        Some(self.schema(database, "")?.rights.owner)
    }

    /// [`Objects::inherited`], and `pg_database_owner` if the role has its privileges within this database.
    pub fn inherited_in<'a>(&self, role: impl Into<Actor<'a>>, database: &str) -> Roles {
        let mut roles = self.inherited(role);
        if let Some(owner) = self.database_owner(database)
            && roles.contains(&owner)
        {
            roles.push(DATABASE_OWNER);
        }
        roles
    }

    /// The roles whose rights on an object count for a role. Few objects need a lookup of their database.
    pub fn inherited_on<'a>(
        &self,
        role: impl Into<Actor<'a>>,
        (on, rights): (&Guarded, &Rights),
    ) -> Roles {
        match rights.mentions(DATABASE_OWNER) {
            true => self.inherited_in(role, &on.schema().database),
            false => self.inherited(role),
        }
    }

    /// Whether SET ROLE can make `member` into `role` within a database.
    pub fn can_become(&self, member: u32, role: u32, database: &str) -> bool {
        self.leads_to(member, (role, database), |of| !of.forbids_set)
    }

    /// Whether it is a member within a database, with whatever options.
    pub fn is_member(&self, member: u32, role: u32, database: &str) -> bool {
        self.leads_to(member, (role, database), |_| true)
    }

    fn leads_to(
        &self,
        member: u32,
        (role, database): (u32, &str),
        follows: fn(&Membership) -> bool,
    ) -> bool {
        let owner = self
            .database_owner(database)
            .filter(|_| role == DATABASE_OWNER);
        let is_it = |own: &u32| *own == role || Some(*own) == owner;
        self.is_superuser(member) || self.reach(member, |_, _, of| follows(of)).iter().any(is_it)
    }

    /// [`Objects::has_privileges_of`] for a role that may be `pg_database_owner`.
    pub fn has_privileges_in<'a>(
        &self,
        member: impl Into<Actor<'a>>,
        role: u32,
        database: &str,
    ) -> bool {
        let member = member.into();
        self.is_superuser(member) || self.inherited_in(member, database).contains(&role)
    }

    /// Whether a role has the privileges of an object's owner.
    pub fn owns<'a>(&self, role: impl Into<Actor<'a>>, on: &Guarded) -> bool {
        let (role, rights) = (role.into(), on.rights());
        self.is_superuser(role)
            || self
                .inherited_on(role, (on, &rights))
                .contains(&rights.owner)
    }

    pub fn has_privileges_of<'a>(&self, member: impl Into<Actor<'a>>, role: u32) -> bool {
        let member = member.into();
        self.is_superuser(member) || self.inherited(member).contains(&role)
    }

    pub fn has_admin_option<'a>(&self, member: impl Into<Actor<'a>>, role: u32) -> bool {
        let member = member.into();
        let own = match member.active_roles {
            Some(_) => self.inherited(member),
            None => self.memberships(member.oid),
        };
        let mut all = own
            .iter()
            .filter_map(|oid| self.role(*oid))
            .flat_map(|of| &of.member_of);
        self.is_superuser(member) || all.any(|of| of.role == role && of.is_admin)
    }

    /// Whether a role has at least one of these privileges.
    pub fn allows<'a>(
        &self,
        role: impl Into<Actor<'a>>,
        (on, rights): (&Guarded, &Rights),
        any_of: Privileges,
    ) -> bool {
        let role = role.into();
        self.is_superuser(role)
            || rights
                .held(on.kind(), &self.inherited_on(role, (on, rights)))
                .intersects(any_of)
    }
}
