//! What `information_schema` shows to the current user. PostgreSQL's views have the same conditions.

use aurora_sql_catalog::{Rights, Roles};
use aurora_sql_syntax::{Privileges, Securable};

use crate::system::directory::{Directory, Relation, SYSTEM_SCHEMAS};

pub(in crate::system) struct Viewer<'d> {
    d: &'d Directory,
    /// The roles whose privileges the user has. `None` for a superuser.
    roles: Option<Roles>,
}

impl<'d> Viewer<'d> {
    pub fn of(d: &'d Directory) -> Viewer<'d> {
        let user = d.settings.identity.current();
        let roles =
            (!d.objects.is_superuser(user)).then(|| d.objects.inherited_in(user, d.database()));
        Viewer { d, roles }
    }

    /// Whether it has the privileges of the owner of the object with this OID.
    pub fn owns(&self, oid: u32) -> bool {
        self.roles
            .as_ref()
            .is_none_or(|roles| roles.contains(&self.d.owner(oid)))
    }

    /// Whether it owns an object, or has one of these privileges on it.
    fn has(&self, rights: impl FnOnce() -> (Securable, Rights), any_of: Privileges) -> bool {
        self.roles.as_ref().is_none_or(|roles| {
            let (kind, rights) = rights();
            roles.contains(&rights.owner) || rights.held(kind, roles).intersects(any_of)
        })
    }

    /// The same for a relation, or for any of its columns.
    fn has_on_part(&self, of: &Relation, any_of: Privileges) -> bool {
        let rights = || {
            let (kind, rights) = self.d.rights(of);
            match kind {
                Securable::Table => (kind, rights.for_columns(|_| true)),
                _ => (kind, rights),
            }
        };
        self.has(rights, any_of)
    }

    pub fn sees_schema(&self, oid: u32) -> bool {
        let rights = || {
            (
                Securable::Schema,
                self.d
                    .guarded(oid)
                    .map(|of| self.d.objects.shown_rights(&of))
                    .unwrap_or_default(),
            )
        };
        SYSTEM_SCHEMAS.iter().any(|of| of.0 == oid)
            || self.has(rights, Securable::Schema.privileges())
    }

    /// Whether it has any privilege on a table, a view or a sequence.
    pub fn sees(&self, of: &Relation) -> bool {
        self.has_on_part(of, Privileges::STANDARD | Privileges::USAGE)
    }

    /// Constraints and triggers need a privilege other than SELECT.
    pub fn may_change(&self, of: &Relation) -> bool {
        self.has_on_part(of, Privileges::STANDARD - Privileges::SELECT)
    }

    /// Whether it has one of these privileges on a column, or on the whole relation.
    pub fn has_on_column(&self, of: &Relation, column: &str, any_of: Privileges) -> bool {
        let own = || {
            (
                Securable::Table,
                self.d
                    .column_rights(of, column)
                    .unwrap_or_else(|| Rights::with_grants(self.d.owner(of.oid), Some(Vec::new()))),
            )
        };
        self.has(|| self.d.rights(of), any_of) || self.has(own, any_of)
    }

    pub fn sees_column(&self, of: &Relation, column: &str) -> bool {
        self.has_on_column(of, column, Privileges::ON_COLUMNS)
    }
}
