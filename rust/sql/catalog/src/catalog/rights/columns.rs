//! Privileges on single columns. They add to those on the whole relation.

use aurora_datum::{Result, SqlState};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Privileges, Securable};

use super::{EVERYONE, Grant, Rights, merge};

impl Rights {
    /// The grants that name a column.
    pub fn on_column(&self, id: u16) -> &[Grant] {
        self.columns
            .iter()
            .find(|(own, _)| *own == id)
            .map_or(&[], |(_, grants)| grants)
    }

    /// All rights that count for some columns, as if they were on the relation.
    pub fn for_columns(&self, is_meant: impl Fn(u16) -> bool) -> Rights {
        let own = self
            .columns
            .iter()
            .filter(|(id, _)| is_meant(*id))
            .flat_map(|(_, grants)| grants);
        Rights::with_grants(
            self.owner,
            Some(self.all(Securable::Table).chain(own.copied()).collect()),
        )
    }

    /// Whether these roles hold a grant that passes a test on each column. Without columns, as for `count(*)`, any one will do.
    pub fn covers(
        &self,
        roles: &[u32],
        columns: &[u16],
        counts: &dyn Fn(u16, &Grant) -> bool,
    ) -> bool {
        let is_held = |id: &u16| {
            self.on_column(*id).iter().any(|of| {
                (of.grantee == EVERYONE || roles.contains(&of.grantee)) && counts(*id, of)
            })
        };
        match columns {
            [] => self.columns.iter().any(|(id, _)| is_held(id)),
            _ => columns.iter().all(is_held),
        }
    }

    pub fn grant_on_column(&mut self, id: u16, new: Grant) {
        match self.columns.iter_mut().find(|(own, _)| *own == id) {
            Some((_, grants)) => merge(grants, new),
            None => self.columns.push((id, vec![new])),
        }
    }

    /// As [`Rights::revoke`], for one column or for all.
    pub fn revoke_on_columns(
        &mut self,
        id: Option<u16>,
        taken: Grant,
        cascade: bool,
    ) -> Result<()> {
        let meant = self
            .columns
            .iter_mut()
            .filter(|(own, _)| id.is_none_or(|id| id == *own));
        for grant in meant
            .flat_map(|(_, grants)| grants)
            .filter(|of| of.is_between(&taken))
        {
            (grant.privileges, grant.options) = (
                grant.privileges - taken.privileges,
                grant.options - taken.options,
            );
        }
        match self.drop_unbacked_column_grants() && !cascade {
            true => fail(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                "dependent privileges exist; use CASCADE to revoke them too",
            ),
            false => Ok(()),
        }
    }

    /// Removes what a grantor may no longer pass on. Returns whether there was any.
    pub(super) fn drop_unbacked_column_grants(&mut self) -> bool {
        let (general, mut has_dropped) = (Vec::from_iter(self.all(Securable::Table)), false);
        for (id, grants) in std::mem::take(&mut self.columns) {
            let mut kept = self
                .backed(Securable::Table, &[&general[..], &grants].concat())
                .split_off(general.len());
            has_dropped |= kept != grants;
            kept.retain(|of| of.privileges != Privileges::NONE);
            self.columns
                .extend((!kept.is_empty()).then_some((id, kept)));
        }
        has_dropped
    }
}
