//! Gives stored definitions other OIDs and ids for what they refer to.

use std::sync::Arc;

use aurora_datum::{Declared, Definition, Domain, EnumType, Result, Type, UserType};
use aurora_engine::{Subject, Table, TableSpec};
use aurora_sql_catalog::materialized::query_of;
use aurora_sql_catalog::partitions::{PARENT, parent_id};
use aurora_sql_catalog::policies::Policy;
use aurora_sql_catalog::routines::{BodyForm, Callee, Routine};
use aurora_sql_catalog::{
    Object, ObjectBody, TRIGGER_NOTE, TextCollation, Trigger, Use, Used, View, declared_type, note,
    type_declaration,
};
use aurora_sql_syntax::routines::renumber_routine_marks;
use aurora_sql_syntax::{relation_oids, renumber_type_marks, with_object_literals, with_relations};
use rustc_hash::FxHashMap;

use crate::schema::Ddl;
use crate::schema::keys::replace_types;

/// New numbers by old ones. What it does not list keeps its number.
#[derive(Default)]
pub(super) struct Renumbering {
    pub oids: FxHashMap<u32, u32>,
    /// The stable ids of tables.
    pub tables: FxHashMap<u64, u64>,
}

impl Renumbering {
    pub fn oid(&self, old: u32) -> u32 {
        self.oids.get(&old).copied().unwrap_or(old)
    }

    fn table(&self, old: u64) -> u64 {
        self.tables.get(&old).copied().unwrap_or(old)
    }

    /// Changes the `regclass` literals and the calls of a stored text.
    fn text(&self, text: &str) -> String {
        let text = renumber_routine_marks(text, &|oid| self.oid(oid));
        let text = &*with_object_literals(&text, &|old, _| {
            Some(self.oids.get(&old.parse().ok()?)?.to_string())
        });
        if relation_oids(text)
            .iter()
            .all(|oid| !self.oids.contains_key(oid))
        {
            return text.to_owned();
        }
        let replace = |old: &str| {
            Ok(old
                .parse()
                .map_or_else(|_| old.to_owned(), |oid| self.oid(oid).to_string()))
        };
        with_relations(text, replace).unwrap_or_else(|_| text.to_owned())
    }

    fn ty(&self, old: Type) -> Type {
        let new = match old.scalar() {
            Type::Enum(of) => Type::Enum(EnumType::intern(
                self.oid(of.oid),
                &of.name,
                &Vec::from_iter(of.texts().cloned()),
            )),
            Type::User(of) => {
                UserType::intern(self.oid(of.oid), &of.name, &self.definition(&of.definition))
            }
            _ => return old,
        };
        old.with_scalar(new)
    }

    fn definition(&self, old: &Definition) -> Definition {
        let mut new = old.clone();
        for part in new.parts_mut() {
            *part = self.ty(*part);
        }
        if let Definition::Range(range) = &mut new {
            range.multirange_oid = self.oid(range.multirange_oid);
        }
        if let Definition::Domain(Domain {
            default, checks, ..
        }) = &mut new
        {
            for expr in checks.iter_mut().map(|of| &mut of.condition).chain(default) {
                expr.text = self.text(&expr.text);
            }
        }
        new
    }

    /// Changes the stored copy of a type or of a collation.
    fn declaration(&self, text: &mut String) {
        if let Some(old) = TextCollation::declared(text).filter(|of| !of.is_predefined()) {
            *text = TextCollation {
                oid: self.oid(old.oid),
                name: old.name.clone(),
                locale: old.locale.clone(),
            }
            .declaration();
        } else if let Some((old, modifier)) = declared_type(text)
            && self.ty(old).oid() != old.oid()
        {
            *text = type_declaration(self.ty(old), modifier);
        }
    }

    /// Changes the types and collations of a table.
    pub fn spec(&self, spec: &mut TableSpec) {
        replace_types(spec, &|ty| self.ty(ty), &|of| self.object(of));
        for (_, column) in &mut spec.declarations {
            self.declaration(&mut column.sql_type);
            self.declaration(&mut column.collation);
            if let Some(generation) = &mut column.generation {
                renumber_type_marks(&mut generation.text, &|oid| self.oid(oid));
                generation.text = renumber_routine_marks(&generation.text, &|oid| self.oid(oid));
            }
        }
        for ((_, label), text) in &mut spec.annotations {
            *text = renumber_routine_marks(text, &|oid| self.oid(oid));
            if label.starts_with(note::COLLATION) || label.starts_with(note::PART_TYPE) {
                self.declaration(text);
            } else if note::has_expression(label) {
                renumber_type_marks(text, &|oid| self.oid(oid));
            }
        }
    }

    fn view(&self, view: &mut View) {
        view.query = self.text(&view.query);
        for text in view
            .columns
            .iter_mut()
            .flat_map(|column| &mut column.default)
        {
            *text = self.text(text);
        }
        view.columns
            .iter_mut()
            .for_each(|column| self.declaration(&mut column.ty));
        self.uses(&mut view.uses);
    }

    fn routine(&self, routine: &mut Routine) {
        let retype = |declared: &mut Declared| {
            if let Declared::Exact(ty) = declared {
                *ty = self.ty(*ty);
            }
        };
        for parameter in &mut routine.parameters {
            retype(&mut parameter.ty);
            parameter.default = parameter.default.as_ref().map(|text| self.text(text));
        }
        retype(&mut routine.result);
        if routine.form != BodyForm::Quoted {
            routine.source = self.text(&routine.source);
        }
        if let Some(names) = &mut routine.names {
            self.uses(&mut names.uses);
        }
        routine
            .uses
            .iter_mut()
            .for_each(|oid| *oid = self.oid(*oid));
        if let Some(parts) = &mut routine.aggregation {
            retype(&mut parts.state);
            for callee in parts
                .finish
                .iter_mut()
                .chain(&mut parts.combine)
                .chain([&mut parts.transition])
            {
                if let Callee::Routine(oid) = callee {
                    *oid = self.oid(*oid);
                }
            }
        }
    }

    fn uses(&self, uses: &mut [Use]) {
        for used in uses {
            match &mut used.target {
                Used::Table(id) | Used::Constraint(id) => *id = self.table(*id),
                Used::Relation(oid)
                | Used::Type(oid)
                | Used::Collation(oid)
                | Used::Cast(oid)
                | Used::SearchConfiguration(oid) => *oid = self.oid(*oid),
                Used::System => {}
            }
        }
    }

    fn trigger(&self, trigger: &mut Trigger) {
        trigger.function = self.oid(trigger.function);
        if let Some(condition) = &mut trigger.condition {
            condition.text = self.text(&condition.text);
            self.uses(&mut condition.uses);
        }
        if let Some(constraint) = &mut trigger.constraint {
            constraint.from = constraint.from.map(|table| self.oid(table));
        }
    }

    pub fn object(&self, old: &Object) -> Object {
        let mut new = Object {
            oid: self.oid(old.oid),
            ..old.clone()
        };
        new.triggers
            .iter_mut()
            .for_each(|trigger| self.trigger(trigger));
        match &mut new.body {
            ObjectBody::Sequence(_, Some((owner, _))) => *owner = self.table(*owner),
            ObjectBody::Type(definition) => *definition = self.definition(definition),
            ObjectBody::Routine(routine) => self.routine(Arc::make_mut(routine)),
            ObjectBody::SearchConfiguration(mapping) => mapping
                .iter_mut()
                .flatten()
                .for_each(|oid| *oid = self.oid(*oid)),
            ObjectBody::View(view) => self.view(view),
            _ => {}
        }
        new
    }
}

impl Ddl<'_> {
    /// Changes the sequences that the defaults of a table call, what its triggers and policies name, and its parent.
    pub(super) fn renumber_defaults(&self, table: &Table, numbers: &Renumbering) -> Result<()> {
        if let Some(mut view) = query_of(table) {
            numbers.view(&mut view);
            self.store_materialized_query(table, &view)?;
        }
        for mut policy in Policy::all(table)? {
            policy
                .using
                .iter_mut()
                .chain(&mut policy.check)
                .for_each(|of| numbers.view(of));
            self.store_policy(table, &policy)?;
        }
        for mut trigger in Trigger::of_table(table)? {
            let old = trigger.note();
            numbers.trigger(&mut trigger);
            if trigger.note() != old {
                self.annotate(
                    &table.name,
                    Subject::Table,
                    &format!("{TRIGGER_NOTE}{}", trigger.name),
                    Some(trigger.note()),
                )?;
            }
        }
        if let Some(parent) = parent_id(table).and_then(|old| numbers.tables.get(&old)) {
            self.annotate(
                &table.name,
                aurora_engine::Subject::Table,
                PARENT,
                Some(parent.to_string()),
            )?;
        }
        for (position, column) in table.schema.columns().iter().enumerate() {
            let Some(old) = table
                .declaration(position)
                .and_then(|of| of.default.as_ref())
            else {
                continue;
            };
            let to = numbers.text(old);
            if to != *old {
                self.set_default_expression(&table.name, &column.name, to)?;
            }
        }
        Ok(())
    }
}
