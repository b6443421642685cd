//! The grants of one role, and the chains of grantors behind them.

use std::collections::BTreeMap;

use super::names::ADMIN;
use super::objects::Objects;
use super::role::Membership;

/// The memberships in one role, each with its member's OID.
///
/// A chain of admin options leads from the built-in superuser to each grantor. Earlier releases and MySQL's statements
/// store any grantor, so the superuser stands in for one without such a chain.
#[derive(Clone, Default)]
pub struct Grants(pub Vec<(u32, Membership)>);

impl Grants {
    /// Whether a role itself has the admin option.
    pub fn has_admin(&self, member: u32) -> bool {
        self.0.iter().any(|(own, of)| *own == member && of.is_admin)
    }

    /// The roles that may be grantors.
    fn grantors(&self) -> Vec<u32> {
        let (mut found, mut next) = (vec![ADMIN], 0);
        while let Some(&grantor) = found.get(next) {
            for (member, of) in &self.0 {
                if of.is_admin && of.grantor == grantor && !found.contains(member) {
                    found.push(*member);
                }
            }
            next += 1;
        }
        found
    }

    /// Removes the grants whose grantors have lost their admin option. Returns whether there were any.
    pub fn drop_unbacked(&mut self) -> bool {
        let (grantors, before) = (self.grantors(), self.0.len());
        self.0.retain(|(_, of)| grantors.contains(&of.grantor));
        self.0.len() < before
    }

    fn with_backed_grantors(mut self) -> Grants {
        let admins = Vec::from_iter(self.0.iter().filter(|of| of.1.is_admin).map(|of| of.0));
        for (_, of) in self
            .0
            .iter_mut()
            .filter(|of| !admins.contains(&of.1.grantor))
        {
            of.grantor = ADMIN;
        }
        // What remains are admins who have made each other so.
        loop {
            let grantors = self.grantors();
            let mut all = self.0.iter_mut().map(|(_, of)| of);
            match all.find(|of| of.is_admin && !grantors.contains(&of.grantor)) {
                Some(of) => of.grantor = ADMIN,
                None => return self,
            }
        }
    }
}

impl Objects {
    /// The grants of each role that has members and that `is_wanted` selects.
    pub fn role_grants(&self, is_wanted: impl Fn(u32) -> bool) -> impl Iterator<Item = Grants> {
        let mut all = BTreeMap::<u32, Grants>::new();
        for (member, role) in self.roles() {
            for of in role.member_of.iter().filter(|of| is_wanted(of.role)) {
                all.entry(of.role).or_default().0.push((member.oid, *of));
            }
        }
        all.into_values().map(Grants::with_backed_grantors)
    }

    pub fn grants_of(&self, role: u32) -> Grants {
        self.role_grants(|own| own == role)
            .next()
            .unwrap_or_default()
    }
}
