//! What depends on a routine, and which routines depend on something else.

use std::sync::Arc;

use aurora_datum::{Result, Volatility};
use aurora_engine::Table;
use aurora_sql_catalog::{Guarded, Object, ObjectBody, Objects, Routine, Use, Used};
use aurora_sql_syntax::routines::marked_routines;
use aurora_sql_syntax::{Privileges, object_oids, relation_oids};
use aurora_sql_system::Directory;

use crate::schema::Ddl;
use crate::schema::objects::dependents::{expressions_with, tables, types_that, views_where};
use crate::schema::objects::item::Item;

/// The routines that name the type, the relation or the routine with an OID.
pub(in crate::schema) fn routines_using(directory: &Directory, oid: u32) -> Vec<Item> {
    let users = directory.objects.referring(oid).filter(|of| {
        of.as_routine().is_some_and(|of| {
            of.uses.contains(&oid)
                || of.callees().contains(&oid)
                || of
                    .stored_texts()
                    .any(|text| relation_oids(text).contains(&oid))
                || of
                    .stored_texts()
                    .any(|text| object_oids(text).contains(&oid))
                || of.body_uses().unwrap_or_default().iter().any(|used| {
                    [Used::Collation(oid), Used::SearchConfiguration(oid)].contains(&used.target)
                })
                || of.types().any(|ty| ty.defined_oid() == Some(oid))
        })
    });
    users.map(|of| Item::Object(of.oid)).collect()
}

/// The routines whose unquoted bodies use the relation with an OID in some way.
pub(in crate::schema) fn bodies_that(
    directory: &Directory,
    oid: u32,
    uses: impl Fn(&Use) -> bool,
) -> Vec<Item> {
    let users = directory.objects.referring(oid).filter(|of| {
        let own = of.as_routine().and_then(Routine::body_uses);
        own.unwrap_or_default().iter().any(&uses)
    });
    users.map(|of| Item::Object(of.oid)).collect()
}

/// The views, policies, domains and parts of tables that call the routine with an OID, or have an object's OID in a
/// literal.
pub(in crate::schema) fn callers(directory: &Directory, oid: u32) -> Vec<Item> {
    let (directory, calls_it) = (&directory.mentioning(oid), |text: &str| {
        marked_routines(text).contains(&oid) || object_oids(text).contains(&oid)
    });
    let mut items = types_that(directory.objects.referring(oid), &|_| false, &|of| {
        calls_it(&of.text)
    });
    items.extend(views_where(directory, |view| calls_it(&view.query)));
    for (relation, table) in tables(directory) {
        items.extend(expressions_with(table, oid));
        let columns = relation
            .attributes
            .iter()
            .filter(|of| of.generated_in.is_none() && of.default.as_deref().is_some_and(calls_it));
        items.extend(columns.map(|of| Item::Default(table.name.clone(), of.name.clone())));
    }
    items
}

/// The routines whose unquoted bodies name a constraint of a table after ON CONFLICT.
pub(in crate::schema) fn bodies_naming(
    directory: &Directory,
    table: &Table,
    constraint: &str,
) -> Vec<Item> {
    let oid = directory.table(&table.name).map_or(0, |(of, _)| of.oid);
    bodies_that(directory, oid, |used| {
        is_constraint(used, table, constraint)
    })
}

fn is_constraint(used: &Use, table: &Table, name: &str) -> bool {
    used.target == Used::Constraint(table.stable_id().0) && used.name.name == name
}

impl Ddl<'_> {
    /// Lets those bodies follow a rename of the constraint.
    pub(in crate::schema) fn rename_in_bodies(
        &self,
        table: &Table,
        old: &str,
        new: &str,
    ) -> Result<()> {
        let directory = self.directory()?;
        for item in bodies_naming(&directory, table, old) {
            if let Item::Object(oid) = item
                && let Some(object) = directory.objects.get(oid)
                && let Some(mut routine) = object.as_routine().cloned()
            {
                let uses = routine.names.iter_mut().flat_map(|of| &mut of.uses);
                for used in uses.filter(|used| is_constraint(used, table, old)) {
                    new.clone_into(&mut used.name.name);
                }
                self.store_changed_routine(object, routine)?;
            }
        }
        Ok(())
    }

    /// Keeps the routines that a new stored text calls from being dropped. Python's writes run them without a role, so the
    /// session needs the right to call them.
    pub(in crate::schema) fn share_routines(&self, text: &str) -> Result<()> {
        for oid in marked_routines(text) {
            let Some(object) = self.objects()?.get(oid).cloned() else {
                continue;
            };
            self.authority()?.require(
                Guarded::Object(self.share_object(&object)?),
                Privileges::EXECUTE,
            )?;
        }
        Ok(())
    }

    /// Stores a new version of a routine.
    pub(super) fn store_routine(&self, object: &Object) -> Result<()> {
        let before = self.objects()?;
        self.store(object)?;
        // A migration often repeats a definition, which must not rebuild an index.
        if before
            .get(object.oid)
            .is_some_and(|old| old.row() == object.row())
        {
            return Ok(());
        }
        self.refresh_copies(object, &before)
    }

    /// The same for a version that may have other texts, and nothing else.
    pub(in crate::schema) fn store_changed_routine(
        &self,
        object: &Object,
        new: Routine,
    ) -> Result<()> {
        let new = object.with_body(ObjectBody::Routine(Arc::new(new)));
        match new.row() == object.row() {
            true => Ok(()),
            false => self.store_routine(&new),
        }
    }

    /// Declares the checks, indexes and generated columns again whose stored calls hold a copy of a changed object.
    pub(in crate::schema) fn refresh_copies(
        &self,
        object: &Object,
        before: &Objects,
    ) -> Result<()> {
        let (objects, inventory) = (self.objects()?, self.inventory()?);
        let versions = [before, &*objects]
            .into_iter()
            .filter_map(|of| of.get(object.oid));
        let is_schema = object.kind() == aurora_sql_syntax::ObjectKind::Schema;
        let contents = objects
            .get(object.oid)
            .filter(|_| is_schema)
            .into_iter()
            .flat_map(|of| objects.within(&of.name.database, &of.name.schema));
        let changed = versions
            .chain(contents)
            .filter(|of| of.as_routine().is_some());
        let callers = objects.with_possible_callers(changed.cloned().collect());
        for caller in callers.iter().filter(|_| !object.name.is_temporary()) {
            // Only SQL tests a domain whose function is not immutable, so no table has a copy of that.
            let is_copied = [Some(caller), before.get(caller.oid)]
                .into_iter()
                .flatten()
                .filter_map(|of| of.as_routine())
                .any(|of| of.volatility == Volatility::Immutable);
            let domains = Vec::from_iter(
                objects
                    .referring(caller.oid)
                    .filter(|of| is_copied && of.as_domain().is_some()),
            );
            let is_stored =
                !domains.is_empty() || !inventory.tables_mentioning(caller.oid).is_empty();
            if is_stored && objects.embedded_for(caller).get(object.oid).is_some() {
                self.follow_named_type(caller.oid)?;
                domains
                    .iter()
                    .try_for_each(|domain| self.store_type(domain, false))?;
            }
        }
        Ok(())
    }
}
