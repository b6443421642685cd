//! Decides what a session may do.
//!
//! It judges by the present roles and privileges, also in a transaction whose snapshot is older. Otherwise an open
//! transaction, or a read of the past, would outlast a REVOKE.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Isolation, Table};
use aurora_session::{Database, Transaction, Waiter};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::routines::marked_routines;
use aurora_sql_syntax::{ObjectKind, Privileges, Securable};

use super::extension_rights::{OTHER_FUNCTIONS, extension_function_oid};
use super::guarded::{ExtensionCall, Guarded, Need, Needs};
use super::identity::Identity;
use super::members::column_with_id;
use super::membership::Actor;
use super::mysql::{LOCK_TABLES, Scope, no_definer};
use super::names::{ADMIN, FullName, MAINTENANCE_DATABASE, MYSQL_DATABASE, User};
use super::objects::{Objects, denied};
use super::policies::Policy;
use super::predefined::{DATABASE_OWNER, READ_ALL_DATA, READ_PAST, SIGNAL_BACKEND};
use super::rights::{EVERYONE, Rights};
use super::role::Role;
use super::temporary::TemporarySchema;
use super::{Catalog, EngineCatalog, with_edits};

pub struct Authority<'a, W: Waiter> {
    /// The OID of the current user.
    pub role: u32,
    pub is_superuser: bool,
    identity: &'a Identity,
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
    let newest = EngineCatalog::seen_by(db, None, waiter)?.objects()?.0;
    with_edits(newest, txn, waiter)
}

/// The role of a session, which must still exist.
pub fn living_role<'o>(objects: &'o Objects, user: &User) -> Result<&'o Role> {
    objects.role_of(user).ok_or_else(|| role_is_gone(user))
}

fn role_is_gone(user: &User) -> Error {
    let message = format!(
        "role \"{}\" was dropped or renamed; connect again",
        user.name
    );
    Error::new(SqlState::INVALID_AUTHORIZATION, message)
}

impl<'a, W: Waiter> Authority<'a, W> {
    /// `seen` has the objects at the statement's snapshot, if the caller has them at hand.
    pub fn of(
        identity: &'a Identity,
        txn: &'a Transaction,
        waiter: W,
        seen: Option<&Arc<Objects>>,
    ) -> Result<Self> {
        let initial = identity.is_admin().then(Objects::initial);
        Authority::with(identity, txn, waiter, seen, initial)
    }

    /// The same, but even that of the built-in superuser knows the other roles, as [`Needs::borrows_rights`] requires.
    pub fn with_all_roles(
        identity: &'a Identity,
        txn: &'a Transaction,
        waiter: W,
        seen: Option<&Arc<Objects>>,
    ) -> Result<Self> {
        Authority::with(identity, txn, waiter, seen, None)
    }

    fn with(
        identity: &'a Identity,
        txn: &'a Transaction,
        waiter: W,
        seen: Option<&Arc<Objects>>,
        sufficient: Option<Arc<Objects>>,
    ) -> Result<Self> {
        let db = identity.home.as_ref().unwrap_or(txn.database());
        let is_current = txn.options.isolation == Isolation::ReadCommitted && !txn.keeps_snapshot();
        let objects = match (sufficient, seen) {
            (Some(objects), _) => objects,
            _ if !is_current => present_objects(db, Some(txn), waiter)?,
            (_, Some(objects)) => objects.clone(),
            (_, None) => EngineCatalog::of(txn, waiter)?.objects()?.0,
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
        let (current, login) = (identity.current(), identity.login.oid);
        // A session may act as a role that a backtrack has brought back only if it could become that role now.
        if living_role(&objects, current)?.was_dropped
            && identity.definer.is_none()
            && (login == current.oid || !objects.can_become(login, current.oid, ""))
        {
            return Err(role_is_gone(current));
        }
        Ok(Authority {
            role: identity.current().oid,
            is_superuser: objects.is_superuser(identity.current()),
            identity,
            objects,
            present: (!is_current).then_some(EngineCatalog {
                db,
                waiter,
                at: None,
                txn: Some(txn),
                states: None,
            }),
        })
    }

    /// The current user, with its active roles.
    pub fn user(&self) -> Actor<'a> {
        self.identity.current().into()
    }

    pub fn require_superuser(&self, what: &str) -> Result<()> {
        permit_if(
            self.is_superuser,
            format_args!("permission denied for {what}; it needs a superuser"),
        )
    }

    /// Refuses a role that lacks the attribute with this keyword.
    pub fn require_attribute(&self, keyword: &str, has: impl Fn(&Role) -> bool) -> Result<()> {
        permit_if(
            self.is_superuser || self.objects.has_attribute(self.user(), has),
            format_args!("permission denied; this statement needs a role with {keyword}"),
        )
    }

    pub fn require_member(&self, role: &User, database: &str) -> Result<()> {
        permit_if(
            self.is_superuser || self.objects.can_become(self.role, role.oid, database),
            format_args!("must be able to SET ROLE \"{}\"", role.name),
        )
    }

    pub fn has_privileges_of(&self, role: u32) -> bool {
        self.objects.has_privileges_of(self.user(), role)
    }

    /// Refuses a role that may not cancel the statements or end the connections of a user.
    pub fn require_signal(&self, user: u32) -> Result<()> {
        if self.objects.is_superuser(user) {
            return self.require_superuser("a superuser's connection");
        }
        permit_if(
            self.has_privileges_of(user) || self.has_privileges_of(SIGNAL_BACKEND),
            "permission denied for another user's connection; it needs a member of that role or of pg_signal_backend",
        )
    }

    pub fn has_admin_option(&self, role: u32) -> bool {
        self.is_superuser || self.objects.has_admin_option(self.user(), role)
    }

    /// Whether it has one of MySQL's privileges on all of a database.
    pub fn allows_in(&self, database: &str, privilege: &str) -> bool {
        self.allows_at(&Scope::of_database(database), privilege)
    }

    /// The same on any scope.
    pub fn allows_at(&self, scope: &Scope, privilege: &str) -> bool {
        self.objects.allows_at(self.user(), scope, privilege)
    }

    pub fn owns(&self, on: &Guarded) -> Result<bool> {
        Ok(self.is_superuser
            || match self.as_it_is_now(on)? {
                Some(present) => self.objects.owns(self.user(), &present),
                None => self.has_privileges_of(ADMIN),
            })
    }

    pub fn require_owner(&self, on: &Guarded) -> Result<()> {
        permit_if(self.owns(on)?, format_args!("must be owner of {on}"))
    }

    pub fn require(&self, on: Guarded, any_of: Privileges) -> Result<()> {
        match self.is_superuser {
            true => Ok(()),
            false => self.require_need(&Need::new(on, any_of)),
        }
    }

    pub fn require_need(&self, need: &Need) -> Result<()> {
        match self.is_superuser {
            true => Ok(()),
            false => self.check(need, self.as_it_is_now(&need.on)?.as_ref()),
        }
    }

    /// MySQL's LOCK TABLES needs that privilege and one that reads or changes the table, or else one of PostgreSQL's
    /// grants that changes it.
    pub fn require_table_lock(&self, on: Guarded) -> Result<()> {
        let changes = Privileges::INSERT | Privileges::UPDATE | Privileges::DELETE;
        let (database, rights) = (on.schema().database, on.rights());
        let holds = |any_of: Privileges| self.objects.allows(self.user(), (&on, &rights), any_of);
        if holds(changes) {
            Ok(())
        } else if Scope::around(&on).is_some_and(|scope| self.allows_at(&scope, LOCK_TABLES)) {
            match self.objects.allows_by_name(self.user(), &on, changes) {
                true => Ok(()),
                false => self.require(on.clone(), Privileges::SELECT),
            }
        } else if holds(Privileges::SELECT) {
            Err(denied(&on, changes))
        } else {
            let message = format!("Access denied to database '{database}'; you need LOCK TABLES");
            Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1044))
        }
    }

    pub fn is_limited_by_policies(&self, table: &Table) -> bool {
        self.objects.is_limited_by_policies(self.user(), table)
    }

    /// `is_time_travel` says that the session has chosen a point in the past to read.
    pub fn check_all(&self, needs: &Needs, is_time_travel: bool) -> Result<()> {
        let is_superuser = |user: &User| self.objects.is_superuser(user);
        let is_exempt = match is_time_travel {
            true => self.identity.callers().all(is_superuser),
            false => !needs.borrows_rights(),
        };
        if self.is_superuser && is_exempt {
            return Ok(());
        }
        for call in &needs.extension_calls {
            self.check_extension_call(call)?;
        }
        let may_read_passwords = |view: &Option<u32>| match self.actor(*view) {
            role if is_time_travel => is_exempt && self.objects.is_superuser(role),
            role => self.objects.has_privileges_of(role, READ_ALL_DATA),
        };
        permit_if(
            needs.password_reads.iter().all(may_read_passwords),
            "permission denied for table pg_authid; it needs a superuser",
        )?;
        for (name, view) in &needs.system_reads {
            let role = self.actor(*view);
            // The accounts of the past have passwords that may have been changed for a reason.
            let is_allowed = match is_time_travel && name.database == MYSQL_DATABASE {
                true => may_read_passwords(view),
                false => self.objects.may_read_system_table(role, name),
            };
            let (privilege, number) = if name.schema.is_empty() {
                ("PROCESS", 1227)
            } else {
                ("SELECT", 1142)
            };
            let FullName { database, name, .. } = name;
            permit_if(
                is_allowed,
                format_args!("Access denied; you need {privilege} to read {database}.{name}"),
            )
            .map_err(|error| error.mysql(number))?;
        }
        for need in &needs.privileges {
            if !is_time_travel
                && self.is_superuser
                && self.objects.is_superuser(self.actor(need.view))
            {
                self.check_definer(need)?;
                continue;
            }
            let present = self.as_it_is_now(&need.on)?;
            self.check(need, present.as_ref())?;
            self.check_definer(need)?;
            if is_time_travel {
                self.check_past(need, present.as_ref())?;
            } else if let (Some(_), Some(then), Some(Guarded::Table(table))) =
                (&self.present, &needs.objects, &present)
            {
                self.check_policies_unchanged(need, then, table)?;
                self.check_dropped_columns(need, then, table)?;
            }
        }
        Ok(())
    }

    /// Refuses a read of the past of a table or a sequence, unless each role behind the session may read it directly.
    /// A view or a routine lends no rights here: its filter might test data that has changed since, such as a team.
    fn check_past(&self, need: &Need, present: Option<&Guarded>) -> Result<()> {
        let (objects, on) = (&self.objects, &need.on);
        let has_rows = match on {
            Guarded::Object(object) => object.kind() == ObjectKind::Sequence,
            Guarded::Table(_) | Guarded::Serial(_) => true,
        };
        if !has_rows {
            return Ok(());
        }
        let callers = || self.identity.callers().map(Actor::from);
        let readers = || callers().chain([self.actor(need.view)]);
        let Some(present) = present else {
            return permit_if(
                readers().all(|role| objects.is_superuser(role)),
                format_args!(
                    "permission denied for {on}, which was dropped or replaced; only a superuser can read it"
                ),
            );
        };
        let rights = present.rights();
        let qualifies = |role: Actor<'_>| {
            objects.owns(role, present)
                || objects.has_privileges_of(role, READ_PAST)
                    && holds(objects, role, need, (present, &rights))
        };
        permit_if(
            callers().all(qualifies),
            format_args!(
                "permission denied to read the past of {on}; it needs the owner, or SELECT and membership in aurora_read_past"
            ),
        )?;
        // The plan has no policies. Those of the past count too, because they were in force for its rows.
        let (Guarded::Table(then), Guarded::Table(now)) = (on, present) else {
            return Ok(());
        };
        let is_limited = |role: Actor<'_>| {
            objects.is_limited_by_policies(role, now)
                || objects.is_limited_by_policies(role, then) && !objects.owns(role, present)
        };
        permit_if(
            !readers().any(is_limited),
            format_args!(
                "permission denied to read the past of {on}, which has row security; it needs a role that bypasses the policies"
            ),
        )
    }

    fn check_extension_call(&self, call: &ExtensionCall) -> Result<()> {
        let (function, objects) = (call.function, &self.objects);
        let Some(extension) = objects.guarded_extension(&call.database, call.extension) else {
            return Ok(());
        };
        let oid = function.and_then(|(function, count)| extension_function_oid(function, count));
        let oid = oid.unwrap_or(OTHER_FUNCTIONS);
        let roles = objects.inherited_in(self.user(), &call.database);
        let held = extension
            .function_rights(oid)
            .held(Securable::Function, &roles);
        match self.is_superuser || !held.is_empty() {
            true => Ok(()),
            false => {
                let what = match function {
                    Some((function, _)) => format!("function {}", function.name),
                    None => format!("the functions of extension {}", call.extension),
                };
                Err(denied(&what, Privileges::EXECUTE))
            }
        }
    }

    /// Refuses the use of a view whose definer does not exist.
    fn check_definer(&self, need: &Need) -> Result<()> {
        let view = need.view_with_own_rights();
        let present = view.and_then(|view| self.objects.get(view.oid));
        match present.and_then(|view| view.rights.definer.as_ref()) {
            Some(name) if self.objects.definer_named(name).is_none() => {
                Err(no_definer(name).mysql(if self.is_superuser { 1449 } else { 1045 }))
            }
            _ => Ok(()),
        }
    }

    /// A plan has the policies of its snapshot. If others apply by now, it might show rows that those hide.
    fn check_policies_unchanged(&self, need: &Need, then: &Objects, present: &Table) -> Result<()> {
        let (Guarded::Table(planned), Some(now)) = (
            &need.on,
            self.objects.policies_for(self.actor(need.view), present)?,
        ) else {
            return Ok(());
        };
        // A replaced function changes the meaning of a policy that calls it.
        let meaning = |policies: &[Policy], objects: &Objects| {
            let calls = policies
                .iter()
                .flat_map(Policy::conditions)
                .flat_map(|of| marked_routines(&of.query));
            let bodies =
                calls.filter_map(|oid| Some(objects.get(oid)?.as_routine()?.source.clone()));
            Vec::from_iter(policies.iter().map(Policy::note).chain(bodies))
        };
        let actor = need
            .view
            .and_then(|view| then.get(view))
            .map_or(self.user(), |view| then.runs_as(view).into());
        if then
            .policies_for(actor, planned)?
            .is_some_and(|old| meaning(&old, then) == meaning(&now, &self.objects))
        {
            return Ok(());
        }
        let on = &need.on;
        fail(
            SqlState::SERIALIZATION_FAILURE,
            format!(
                "the row security policies of {on} have changed since the snapshot; run the transaction again"
            ),
        )
    }

    /// Refuses a transaction with an old snapshot a column that was dropped before it got its grant.
    ///
    /// As in PostgreSQL, it can use a new grant, and a schema change does not fail the readers that it overtakes.
    fn check_dropped_columns(
        &self,
        need: &Need,
        then: &Objects,
        present: &Arc<Table>,
    ) -> Result<()> {
        let (Guarded::Table(planned), true) = (&need.on, need.any_of == Privileges::SELECT) else {
            return Ok(());
        };
        let mut read = need.columns.iter().map(|at| &planned.schema.columns()[*at]);
        let Some(dropped) = read.find(|old| column_with_id(present, old.id).is_none()) else {
            return Ok(());
        };
        let (actor, on) = (self.actor(need.view), &need.on);
        permit_if(
            self.objects.owns(actor, &Guarded::Table(present.clone()))
                || holds(then, actor, need, (on, &need.rights)),
            format_args!(
                "permission denied for column \"{}\" of {on}, which was dropped; name only columns that still exist",
                dropped.name
            ),
        )
    }

    fn check(&self, need: &Need, present: Option<&Guarded>) -> Result<()> {
        let rights = match self.present {
            Some(_) => Cow::Owned(rights_of(present)),
            None => Cow::Borrowed(&need.rights),
        };
        let (objects, actor) = (&self.objects, self.actor(need.view));
        let on = present.unwrap_or(&need.on);
        // A view of MySQL's dialect can read another database, in which this role stands for another owner.
        if actor.oid == DATABASE_OWNER
            && let Some(view) = need.view.and_then(|view| objects.get(view))
            && view.name.database != on.schema().database
        {
            return Err(denied(&need.on, need.any_of));
        }
        match holds(objects, actor, need, (on, &rights)) {
            true => Ok(()),
            false
                if need
                    .view
                    .and_then(|view| objects.get(view)?.as_view())
                    .is_some_and(|view| view.is_mysql) =>
            {
                Err(denied(&need.on, need.any_of).mysql(1356))
            }
            false if need.any_of == Privileges::EXECUTE => {
                Err(denied(&need.on, need.any_of).mysql(1370))
            }
            false => Err(denied(&need.on, need.any_of)),
        }
    }

    /// The role that must have a privilege.
    fn actor(&self, view: Option<u32>) -> Actor<'a> {
        let Some(view) = view else {
            return self.user();
        };
        match self.objects.get(view) {
            Some(view) => self.objects.runs_as(view).into(),
            // The present objects lack temporary views. Such a view then gives its reader no further rights.
            None if self.is_superuser || TemporarySchema::containing(view).is_some() => self.user(),
            None => EVERYONE.into(),
        }
    }

    /// The present state of what a statement sees at its snapshot, if that still exists.
    fn as_it_is_now(&self, on: &Guarded) -> Result<Option<Guarded>> {
        let Some(catalog) = &self.present else {
            return Ok(Some(on.clone()));
        };
        Ok(match on {
            Guarded::Table(table) => successor(catalog, table)?.map(Guarded::Table),
            Guarded::Serial(table) => successor(catalog, table)?.map(Guarded::Serial),
            // No other session can have changed it.
            Guarded::Object(object) if object.name.is_temporary() => Some(on.clone()),
            Guarded::Object(object) => self
                .objects
                .get(object.oid)
                // A grant on a view is for its present query. An earlier one may have shown more.
                .filter(|present| {
                    present
                        .as_view()
                        .map(|view| (&view.query, view.is_barrier(), view.is_invoker()))
                        == object
                            .as_view()
                            .map(|view| (&view.query, view.is_barrier(), view.is_invoker()))
                })
                .cloned()
                .map(Guarded::Object),
        })
    }
}

/// Whether a role has what a need asks for, on one state of its object.
fn holds(
    objects: &Objects,
    role: Actor<'_>,
    need: &Need,
    (on, rights): (&Guarded, &Rights),
) -> bool {
    objects.allows(role, (on, rights), need.any_of)
        || objects.allows_by_name(role, on, need.any_of)
        || need.is_by_column
            && rights.covers(
                &objects.inherited_on(role, (on, rights)),
                &need.column_ids(),
                &|_, grant| grant.privileges.intersects(need.any_of),
            )
}

fn permit_if(is_allowed: bool, refusal: impl fmt::Display) -> Result<()> {
    match is_allowed {
        true => Ok(()),
        false => fail(SqlState::INSUFFICIENT_PRIVILEGE, refusal.to_string()),
    }
}

/// What no longer exists is left to superusers.
fn rights_of(present: Option<&Guarded>) -> Rights {
    let nobody = || Rights::with_grants(ADMIN, Some(Vec::new()));
    present.map_or_else(nobody, Guarded::rights)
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
