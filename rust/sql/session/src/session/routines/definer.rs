//! Finds the role that a routine runs as.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_session::{Host, Via};
use aurora_sql_catalog::mysql::{Granted, Scope, no_definer};
use aurora_sql_catalog::{Catalog, EngineCatalog, Guarded, Object, Objects, User, present_objects};
use aurora_sql_execute::TriggerData;
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;

use crate::session::connection::Session;

impl Session {
    fn present_roles(&self, host: &dyn Host) -> Result<Arc<Objects>> {
        let txn = self.begun().filter(|_| self.settings.read_at.is_empty());
        present_objects(&self.database.db, txn, Via(host))
    }

    pub(super) fn owner_of(&self, routine: &Object, host: &dyn Host) -> Result<User> {
        self.owner_among(&*self.present_roles(host)?, routine)
    }

    /// A query of the past may call a body that has been replaced since. That must not get its owner's privileges.
    fn owner_among(&self, objects: &Objects, routine: &Object) -> Result<User> {
        let essence = |object: &Object| {
            let own = object.as_routine()?;
            Some((
                objects.runs_as(object),
                own.is_security_definer,
                own.source.clone(),
                own.settings.clone(),
            ))
        };
        let is_unchanged = self.settings.read_at.is_empty()
            || objects
                .get(routine.oid)
                .is_some_and(|now| essence(now) == essence(routine));
        match (
            objects.get(objects.runs_as(routine)),
            &routine.rights.definer,
        ) {
            (Some(owner), _) if is_unchanged => Ok(owner.as_user()),
            (None, Some(name)) => Err(no_definer(name)),
            _ => {
                let message = format!(
                    "permission denied to run {} as its owner, because it has been changed or dropped",
                    routine.signature()
                );
                fail(SqlState::INSUFFICIENT_PRIVILEGE, message)
            }
        }
    }

    /// Makes the definer of one of MySQL's programs the current user, with its default roles. If it already is, it keeps its active ones.
    pub(super) fn become_definer(
        &mut self,
        program: &Object,
        trigger: Option<&TriggerData<'_>>,
        host: &dyn Host,
    ) -> Result<()> {
        let (current, rights) = (self.settings.identity.current(), &program.rights);
        // The caller of a routine has been checked for EXECUTE.
        let needs_nothing = match &rights.definer {
            Some(name) => *name == current.name && trigger.is_none(),
            None => rights.owner == current.oid,
        };
        if needs_nothing {
            return Ok(());
        }
        let objects = self.present_roles(host)?;
        let definer = self
            .owner_among(&objects, program)
            .map_err(|error| error.mysql(1449))?;
        let is_current = definer.oid == current.oid;
        if rights.definer.is_some() {
            let user = if is_current { current } else { &definer };
            self.check_definer(&objects, user, (program, trigger), host)?;
        }
        if !is_current {
            let mut identity = self.settings.identity.clone();
            identity.definer = Some(definer);
            Arc::make_mut(&mut self.settings).set_identity(identity);
        }
        Ok(())
    }

    /// A definer needs EXECUTE on its routine, or TRIGGER on the table of its trigger, at each call.
    fn check_definer(
        &self,
        objects: &Objects,
        definer: &User,
        (program, trigger): (&Object, Option<&TriggerData<'_>>),
        host: &dyn Host,
    ) -> Result<()> {
        let refusal = |privilege: &str, name: &str| {
            let user = &definer.name;
            let message = format!("{privilege} command denied to user '{user}' for '{name}'");
            Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
        };
        let Some(trigger) = trigger else {
            let on = objects.get(program.oid).cloned().map(Guarded::Object);
            return match on.is_none_or(|on| objects.permits(definer, &on, Privileges::EXECUTE)) {
                true => Ok(()),
                false => Err(refusal("EXECUTE", &program.name.name).mysql(1370)),
            };
        };
        let name = program.name.sibling(trigger.relation);
        if objects.allows_at(definer, &Scope::of_object(Granted::Table, &name), "TRIGGER") {
            return Ok(());
        }
        let catalog = EngineCatalog::seen_by(&self.database.db, self.begun(), Via(host))?;
        let on = catalog.table(&name.stored())?.map(|table| table.guarded());
        match on.is_some_and(|on| objects.permits(definer, &on, Privileges::TRIGGER)) {
            true => Ok(()),
            false => Err(refusal("TRIGGER", &name.name)),
        }
    }
}
