//! The OIDs that a stored object or a table names. They find its dependents, and decide which locks a change needs.

use std::collections::BTreeSet;

use aurora_datum::Type;
use aurora_engine::Table;
use aurora_sql_syntax::routines::marked_routines;
use aurora_sql_syntax::{marked_types, object_oids, relation_oids};

use super::column::SqlColumn;
use super::names::ADMIN;
use super::objects::{Object, ObjectBody, Use, Used, View};
use super::policies::Policy;
use super::rights::{EVERYONE, Rights};
use super::routines::Routine;
use super::storage::declared_type;
use super::triggers::Trigger;

#[derive(Default)]
struct References(BTreeSet<u32>);

impl References {
    /// Adds a type, and all that it is built from.
    fn add_type(&mut self, ty: Type) {
        self.0.extend(ty.defined_oid());
        if let Type::User(of) = ty.scalar() {
            of.definition
                .parts()
                .into_iter()
                .for_each(|part| self.add_type(part));
        }
    }

    /// Adds what is marked in the stored text of an expression or a query.
    fn add_text(&mut self, text: &str) {
        self.0.extend(relation_oids(text));
        self.0.extend(object_oids(text));
        self.0.extend(marked_types(text));
        self.0.extend(marked_routines(text));
    }

    fn add_rights(&mut self, rights: &Rights) {
        self.0.insert(rights.owner);
        self.0
            .extend(rights.listed().flat_map(|of| [of.grantee, of.grantor]));
    }

    fn add_view(&mut self, view: &View) {
        self.add_text(&view.query);
        view.columns
            .iter()
            .flat_map(|of| &of.default)
            .for_each(|text| self.add_text(text));
        for (ty, _) in view.columns.iter().filter_map(|of| declared_type(&of.ty)) {
            self.add_type(ty);
        }
        self.add_uses(&view.uses);
    }

    fn add_routine(&mut self, routine: &Routine) {
        routine.types().for_each(|ty| self.add_type(ty));
        self.0.extend(routine.callees());
        self.0.extend(&routine.uses);
        routine.stored_texts().for_each(|text| self.add_text(text));
        self.add_uses(routine.body_uses().unwrap_or_default());
    }

    fn add_uses(&mut self, uses: &[Use]) {
        self.0
            .extend(uses.iter().filter_map(|used| match used.target {
                Used::Relation(oid)
                | Used::Type(oid)
                | Used::Collation(oid)
                | Used::Cast(oid)
                | Used::SearchConfiguration(oid) => Some(oid),
                Used::Table(_) | Used::Constraint(_) | Used::System => None,
            }));
    }

    /// Nearly everything names these two roles, and neither can be dropped.
    fn finish(mut self) -> BTreeSet<u32> {
        self.0.retain(|oid| ![ADMIN, EVERYONE].contains(oid));
        self.0
    }
}

impl View {
    /// What it names by an OID. That leaves out its tables.
    pub fn references(&self) -> BTreeSet<u32> {
        let mut all = References::default();
        all.add_view(self);
        all.finish()
    }
}

impl Trigger {
    /// Its function, and what its other clauses name.
    pub fn references(&self) -> BTreeSet<u32> {
        let mut all = References(BTreeSet::from([self.function]));
        all.0
            .extend(self.constraint.as_ref().and_then(|of| of.from));
        if let Some(condition) = &self.condition {
            all.add_text(&condition.text);
            all.add_uses(&condition.uses);
        }
        all.finish()
    }
}

impl Object {
    /// The roles, types, relations and other objects that it names by their OIDs.
    pub fn references(&self) -> BTreeSet<u32> {
        let mut all = References::default();
        all.add_rights(&self.rights);
        (self.config.functions.iter()).for_each(|of| all.add_rights(&of.1));
        self.config
            .default_privileges
            .iter()
            .for_each(|of| all.add_rights(&of.rights));
        match &self.body {
            ObjectBody::View(view) => all.add_view(view),
            ObjectBody::Type(definition) => definition
                .parts()
                .into_iter()
                .for_each(|part| all.add_type(part)),
            ObjectBody::Role(role) => all
                .0
                .extend(role.member_of.iter().flat_map(|of| [of.role, of.grantor])),
            ObjectBody::Routine(routine) => all.add_routine(routine),
            ObjectBody::SearchConfiguration(mapping) => all.0.extend(mapping.iter().flatten()),
            _ => {}
        }
        if let Some(domain) = self.as_domain() {
            let checks = domain.checks.iter().map(|check| &check.condition);
            checks
                .chain(&domain.default)
                .for_each(|expr| all.add_text(&expr.text));
        }
        all.0
            .extend(self.triggers.iter().flat_map(Trigger::references));
        all.0.remove(&self.oid);
        all.finish()
    }
}

/// The roles, types and other objects that a table's definition names by their OIDs.
pub fn table_references(table: &Table) -> BTreeSet<u32> {
    let mut all = References::default();
    all.add_rights(&Rights::of_table(table));
    all.add_rights(&Rights::of_serial(table));
    if let Some(view) = super::materialized::query_of(table) {
        all.add_view(&view);
    }
    for policy in Policy::listed(table) {
        all.0.extend(&policy.roles);
        policy.conditions().for_each(|of| all.add_view(of));
    }
    all.0.extend(
        Trigger::of_table(table)
            .iter()
            .flatten()
            .flat_map(Trigger::references),
    );
    for position in 0..table.schema.columns().len() {
        if let Ok(column) = SqlColumn::of(table, position) {
            all.add_type(column.declared().0);
        }
        if let Some(default) = table
            .declaration(position)
            .and_then(|of| of.default.as_ref())
        {
            all.0.extend(marked_routines(default));
            all.0.extend(object_oids(default));
        }
        if let Some(generation) = table
            .declaration(position)
            .and_then(|of| of.generation.as_ref())
        {
            all.add_text(&generation.text);
        }
    }
    table
        .definition
        .annotations
        .values()
        .for_each(|text| all.add_text(text));
    all.finish()
}
