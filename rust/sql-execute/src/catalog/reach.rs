//! How far into the past a role may read.
//!
//! A grant of SELECT reaches back to the commit that made it, and so does a membership. Each is stored with the time of
//! its statement. That time is never compared with a clock or an LSN. It only identifies the grant: a present grant
//! reaches a past state if that state has it too.
//!
//! ```text
//!          GRANT (1)       REVOKE       GRANT (2)      now
//!   ── a ─────┴───── b ──────┴───── c ─────┴───── d ────┤
//! ```
//! The present has grant 2, and only state d shares it. The rule is therefore exact although a grant commits after its
//! statement, and it holds in a clone, a restore or a region replica, whose LSNs may differ.

use aurora_engine::Table;

use super::guarded::{Guarded, Need};
use super::members::column_with_id;
use super::membership::{Actor, Roles};
use super::mysql::Scope;
use super::objects::Objects;
use super::predefined::READ_ALL_DATA;
use super::rights::{EVERYONE, Grant};
use super::role::{Membership, Role};
use crate::syntax::{Privileges, Securable};

/// The roles of the present, and those of the state that a statement reads.
pub(super) struct Reach<'a> {
    pub now: &'a Objects,
    pub then: &'a Objects,
}

impl Reach<'_> {
    /// Whether a role has held SELECT without a break since the past state. `present` is what `need.on` is today.
    ///
    /// `session` is the role that has become `reader` by SET ROLE, or else `reader` itself.
    pub fn has_lasted(
        &self,
        (session, reader): (u32, Actor<'_>),
        need: &Need,
        present: &Guarded,
    ) -> bool {
        let roles = self.lasting_roles(session, reader);
        let lasts = |grant: &Grant| {
            let is_same = |old: Grant| {
                old.allows_reads() && (old.grantee, old.since_us) == (grant.grantee, grant.since_us)
            };
            grant.since_us.is_none() || need.rights.all(Securable::Table).any(is_same)
        };
        let is_granted = present.rights().all(Securable::Table).any(|grant| {
            let is_held = grant.grantee == EVERYONE || roles.contains(&grant.grantee);
            is_held && grant.allows_reads() && lasts(&grant)
        });
        let lasts_on_column = |id: u16, grant: &Grant| {
            grant.allows_reads()
                && need.rights.on_column(id).iter().any(|old| {
                    old.allows_reads()
                        && (old.grantee, old.since_us) == (grant.grantee, grant.since_us)
                })
        };
        // MySQL can move a table to another database.
        is_granted
            || need.is_by_column
                && present
                    .rights()
                    .covers(&roles, &need.column_ids(), &lasts_on_column)
            || roles.contains(&READ_ALL_DATA)
            || [&need.on, present]
                .iter()
                .all(|on| self.has_lasted_by_name(&roles, on))
    }

    /// Whether the view that reads `need.on` had an owner who could read it. Otherwise a new owner's older grant would
    /// open the past to the view's readers.
    pub fn did_view_work(&self, need: &Need) -> bool {
        let owner = |objects: &Objects| Some(objects.runs_as(objects.get(need.view?)?));
        let earlier = owner(self.then).filter(|earlier| Some(*earlier) != owner(self.now));
        earlier.is_none_or(|earlier| {
            let on = (&need.on, &need.rights);
            self.then.allows(earlier, on, Privileges::SELECT)
                || self
                    .then
                    .allows_by_name(earlier, &need.on, Privileges::SELECT)
        })
    }

    /// The roles whose privileges `reader` has had all the time.
    fn lasting_roles(&self, session: u32, reader: Actor<'_>) -> Roles {
        let lasts = |member: u32, _: &Role, of: &Membership| {
            let mut earlier = self
                .then
                .role(member)
                .into_iter()
                .flat_map(|role| &role.member_of);
            of.since_us.is_none()
                || earlier.any(|old| (old.role, old.since_us) == (of.role, of.since_us))
        };
        if !self.now.is_superuser(session) && !self.now.reach(session, lasts).contains(&reader.oid)
        {
            return Roles::new();
        }
        self.now.reach(reader.oid, |oid, member, of| {
            reader.inherits(oid, member, of) && lasts(oid, member, of)
        })
    }

    /// The same as [`Reach::has_lasted`] for MySQL's grants.
    fn has_lasted_by_name(&self, roles: &[u32], on: &Guarded) -> bool {
        let Some(scope) = Scope::around(on) else {
            return false;
        };
        let times = |objects: &Objects, role: u32| -> Vec<_> {
            let role = objects.role(role).into_iter();
            let grants = role.flat_map(|role| role.mysql_grants.covering(&scope));
            let reading = grants.filter(|grant| grant.has("SELECT"));
            reading.map(|grant| grant.since_us).collect()
        };
        roles.iter().any(|role| {
            let earlier = times(self.then, *role);
            (times(self.now, *role).iter()).any(|since| since.is_none() || earlier.contains(since))
        })
    }
}

/// The name of a column that a statement reads from an earlier definition of a table, and that `present` lacks.
pub(super) fn dropped_column<'n>(need: &'n Need, present: &Table) -> Option<&'n str> {
    let Guarded::Table(table) = &need.on else {
        return None;
    };
    let mut read = need
        .columns
        .iter()
        .map(|position| &table.schema.columns()[*position]);
    let dropped = read.find(|old| column_with_id(present, old.id).is_none());
    dropped.map(|column| column.name.as_str())
}
