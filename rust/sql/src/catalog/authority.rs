//! Decides what a session may do.
//!
//! It judges by the present roles and privileges, also in a transaction whose snapshot is older. Otherwise an open
//! transaction, or a read of the past, would outlast a REVOKE.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Isolation, Table};
use aurora_session::{Database, Transaction, Waiter};

use super::guarded::{Guarded, Need, Needs};
use super::identity::Identity;
use super::names::{ADMIN, FullName, MAINTENANCE_DATABASE, User};
use super::objects::{OBJECTS_TABLE, Objects, denied};
use super::rights::{EVERYONE, Rights};
use super::role::Role;
use super::{Catalog, EngineCatalog};
use crate::error::{OrSql, fail};
use crate::syntax::Privileges;

pub struct Authority<'a, W: Waiter> {
    /// The OID of the current user.
    pub role: u32,
    pub is_superuser: bool,
    objects: Arc<Objects>,
    /// Where the present rights are, if the statement's own snapshot may not have them.
    present: Option<EngineCatalog<'a, W>>,
}

/// The newest objects, with a transaction's own changes.
pub fn present_objects(
    db: &Database,
    txn: Option<&Transaction>,
    waiter: impl Waiter,
) -> Result<Arc<Objects>> {
    let catalog = match txn {
        // It holds their lock, so nobody else has changed them.
        Some(txn) if txn.drafted(waiter, OBJECTS_TABLE).or_sql()?.is_some() => {
            EngineCatalog::of(txn, waiter)?
        }
        _ => EngineCatalog {
            db,
            waiter,
            at: None,
            txn: None,
        },
    };
    Ok(catalog.objects()?.0)
}

/// The role of a session, which must still exist.
pub fn living_role<'o>(objects: &'o Objects, user: &User) -> Result<&'o Role> {
    objects.role_of(user).ok_or_else(|| {
        let message = format!(
            "role \"{}\" was dropped or renamed; connect again",
            user.name
        );
        Error::new(SqlState::INVALID_AUTHORIZATION, message)
    })
}

impl<'a, W: Waiter> Authority<'a, W> {
    /// `seen` has the objects at the statement's snapshot, if the caller has them at hand.
    pub fn of(
        identity: &'a Identity,
        txn: &'a Transaction,
        waiter: W,
        seen: Option<&Arc<Objects>>,
    ) -> Result<Self> {
        let db = identity.home.as_ref().unwrap_or(txn.database());
        let is_current = txn.options.isolation == Isolation::ReadCommitted && !txn.keeps_snapshot();
        let objects = match seen {
            _ if identity.is_admin() => Objects::initial(),
            _ if !is_current => present_objects(db, Some(txn), waiter)?,
            Some(objects) => objects.clone(),
            None => EngineCatalog::of(txn, waiter)?.objects()?.0,
        };
        let is_replaced = match identity.database {
            Some(oid) => objects.get(oid).is_none(),
            // Nobody has checked its right to connect to the database that now has the name.
            None if identity.is_remote && !identity.may_change_database => objects
                .named(&FullName::new(MAINTENANCE_DATABASE, "", ""))
                .is_some(),
            None => false,
        };
        if is_replaced && !identity.is_admin() {
            return fail(
                SqlState::INVALID_CATALOG_NAME,
                "the session's database was dropped or replaced; connect again",
            );
        }
        Ok(Authority {
            role: identity.current().oid,
            is_superuser: living_role(&objects, identity.current())?.is_superuser,
            objects,
            present: (!is_current).then_some(EngineCatalog {
                db,
                waiter,
                at: None,
                txn: Some(txn),
            }),
        })
    }

    pub fn require_superuser(&self, what: &str) -> Result<()> {
        match self.is_superuser {
            true => Ok(()),
            false => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for {what}; it needs a superuser"),
            ),
        }
    }

    /// Refuses a role that lacks the attribute with this keyword.
    pub fn require_attribute(&self, keyword: &str, has: impl Fn(&Role) -> bool) -> Result<()> {
        match self.is_superuser || self.objects.role(self.role).is_some_and(has) {
            true => Ok(()),
            false => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied; this statement needs a role with {keyword}"),
            ),
        }
    }

    pub fn require_member(&self, role: &User) -> Result<()> {
        match self.is_superuser || self.objects.can_become(self.role, role.oid) {
            true => Ok(()),
            false => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("must be member of role \"{}\"", role.name),
            ),
        }
    }

    pub fn has_admin_option(&self, role: u32) -> bool {
        self.is_superuser || self.objects.has_admin_option(self.role, role)
    }

    /// Whether it has one of MySQL's privileges on all of a database.
    pub fn allows_in(&self, database: &str, privilege: &str) -> bool {
        self.is_superuser || self.objects.allows_in(self.role, database, privilege)
    }

    pub fn owns(&self, on: &Guarded) -> Result<bool> {
        Ok(self.is_superuser || {
            let owner = self.present_rights(on, &on.rights())?.owner;
            self.objects.has_privileges_of(self.role, owner)
        })
    }

    pub fn require_owner(&self, on: &Guarded) -> Result<()> {
        match self.owns(on)? {
            true => Ok(()),
            false => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("must be owner of {on}"),
            ),
        }
    }

    pub fn require(&self, on: Guarded, any_of: Privileges) -> Result<()> {
        match self.is_superuser {
            true => Ok(()),
            false => self.check(&Need::new(on, any_of)),
        }
    }

    pub fn check_all(&self, needs: &Needs) -> Result<()> {
        if self.is_superuser {
            return Ok(());
        }
        let mut readers = needs.password_reads.iter().map(|view| self.actor(*view));
        if readers.any(|role| !self.objects.is_superuser(role)) {
            self.require_superuser("table pg_authid")?;
        }
        needs
            .privileges
            .iter()
            .try_for_each(|need| self.check(need))
    }

    fn check(&self, need: &Need) -> Result<()> {
        let rights = self.present_rights(&need.on, &need.rights)?;
        let (objects, actor) = (&self.objects, self.actor(need.view));
        match objects.allows(actor, (need.on.kind(), &rights), need.any_of)
            || objects.allows_widely(actor, &need.on, need.any_of)
        {
            true => Ok(()),
            false => Err(denied(&need.on, need.any_of)),
        }
    }

    /// The role that must have a privilege.
    fn actor(&self, view: Option<u32>) -> u32 {
        let owner = |view| {
            self.objects
                .get(view)
                .map_or(EVERYONE, |view| view.rights.owner)
        };
        view.map_or(self.role, owner)
    }

    /// What no longer exists is left to superusers.
    fn present_rights<'r>(&self, on: &Guarded, seen: &'r Rights) -> Result<Cow<'r, Rights>> {
        let Some(catalog) = &self.present else {
            return Ok(Cow::Borrowed(seen));
        };
        let rights = match on {
            Guarded::Table(table) => {
                successor(catalog, table)?.map(|table| Rights::of_table(&table))
            }
            Guarded::Serial(table) => {
                successor(catalog, table)?.map(|table| Rights::of_serial(&table))
            }
            Guarded::Object(object) => self
                .objects
                .get(object.oid)
                // A grant on a view is for its present query. An earlier one may have shown more.
                .filter(|present| {
                    present.as_view().map(|view| &view.query)
                        == object.as_view().map(|view| &view.query)
                })
                .map(|object| object.rights.clone()),
        };
        Ok(Cow::Owned(rights.unwrap_or(Rights {
            owner: ADMIN,
            grants: Some(Vec::new()),
        })))
    }
}

/// The present definition of a table, whatever its name is by now.
fn successor<W: Waiter>(
    catalog: &EngineCatalog<'_, W>,
    table: &Table,
) -> Result<Option<Arc<Table>>> {
    let is_it = |other: &Arc<Table>| other.stable_id() == table.stable_id();
    let named = catalog
        .table(&table.name)?
        .map(|found| found.table().clone());
    match named.filter(is_it) {
        Some(found) => Ok(Some(found)),
        None => Ok(EngineCatalog {
            txn: None,
            ..*catalog
        }
        .tables()?
        .into_iter()
        .find(is_it)),
    }
}
