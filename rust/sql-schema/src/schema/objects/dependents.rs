//! Drops objects together with what depends on them.

use std::sync::Arc;

use aurora_datum::{Definition, DomainExpr, Error, Field, Modifier, Result, SqlState, Type};
use aurora_engine::Table;

use super::find::{Found, Wanted};
use super::routines::{bodies_that, callers, routines_using};
use super::types::{is_row_type_used, row_oid};
use crate::catalog::materialized::{is_materialized, query_of, refuse_materialized};
use crate::catalog::partitions::parent_id;
use crate::catalog::policies::Policy;
use crate::catalog::{
    ColumnDefault, DEFAULT_DATABASE, FullName, Object, ObjectBody, Serial, TriggerTarget, Use,
    Used, View, declared_type, internal_name, is_unique_constraint, short_name,
};
use crate::error::{OrSql, fail};
use crate::schema::Ddl;
use crate::schema::alter::Alteration;
use crate::schema::keys::parts_naming;
use crate::schema::tables::check_no_trigger_names;
use crate::syntax::{Mentions, ObjectKind, relation_oids};
use crate::system::{Directory, Relation};

/// Something that can be dropped. A table has its name in the engine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::schema) enum Item {
    Policy(String, String),
    /// A trigger of a table or a view.
    Trigger(Box<Item>, String),
    /// The default of a table's column. That of a serial column includes its sequence.
    Default(String, String),
    /// A check or an index of a table.
    Member(String, String),
    Column(String, String),
    Table(String),
    Object(u32),
    /// A field of a composite type, a check of a domain, or the default of a view's column.
    TypePart(u32, String),
}

impl Item {
    fn lock_name(&self) -> String {
        match self {
            Item::Trigger(on, _) => on.lock_name(),
            Item::Policy(table, _)
            | Item::Default(table, _)
            | Item::Member(table, _)
            | Item::Column(table, _)
            | Item::Table(table) => table.clone(),
            Item::TypePart(oid, _) | Item::Object(oid) => internal_name(*oid),
        }
    }

    fn describe(&self, directory: &Directory) -> String {
        match self {
            Item::Trigger(on, name) => format!("trigger \"{name}\" of {}", on.describe(directory)),
            Item::Default(table, column) => format!(
                "the default of column \"{column}\" of table \"{}\"",
                short_name(table)
            ),
            Item::Column(table, column) => {
                format!("column \"{column}\" of table \"{}\"", short_name(table))
            }
            Item::Policy(table, name) => {
                format!("policy \"{name}\" of table \"{}\"", short_name(table))
            }
            Item::Member(table, name) => format!("\"{name}\" of table \"{}\"", short_name(table)),
            Item::TypePart(oid, name) => {
                format!("\"{name}\" of {}", Item::Object(*oid).describe(directory))
            }
            Item::Table(table)
                if directory
                    .table(table)
                    .is_some_and(|(_, of)| is_materialized(of)) =>
            {
                format!("materialized view \"{}\"", short_name(table))
            }
            Item::Table(table) => format!("table \"{}\"", short_name(table)),
            Item::Object(oid)
                if directory
                    .objects
                    .get(*oid)
                    .is_some_and(|of| of.is_operation()) =>
            {
                self.in_postgres_words(directory)
            }
            Item::Object(oid) => directory
                .objects
                .get(*oid)
                .map(|of| format!("{} \"{}\"", of.kind(), of.name.last()))
                .unwrap_or_default(),
        }
    }

    /// Its description in the fields of an error, with the schema and the quotes that the session would need.
    pub fn in_postgres_words(&self, d: &Directory) -> String {
        let table_text = |stored: &str| match d.table(stored) {
            Some((of, table)) if is_materialized(table) => {
                format!("materialized view {}", d.relation_text(of.oid))
            }
            Some((of, _)) => format!("table {}", d.relation_text(of.oid)),
            None => format!("table {}", short_name(stored)),
        };
        match self {
            Item::Default(table, column) => {
                format!("default value for column {column} of {}", table_text(table))
            }
            Item::Column(table, column) => format!("column {column} of {}", table_text(table)),
            Item::Member(table, name) => {
                match d.table(table).and_then(|(_, of)| d.index_oid(of, name)) {
                    Some(index) => format!("index {}", d.relation_text(index)),
                    None => format!("constraint {name} on {}", table_text(table)),
                }
            }
            Item::Table(table) => table_text(table),
            Item::Policy(table, name) => format!("policy {name} on {}", table_text(table)),
            Item::Trigger(on, name) => format!("trigger {name} on {}", on.in_postgres_words(d)),
            Item::TypePart(oid, name)
                if d.relation(*oid).is_some_and(|of| of.as_view().is_some()) =>
            {
                format!(
                    "default value for column {name} of view {}",
                    d.relation_text(*oid)
                )
            }
            Item::TypePart(oid, name) if d.relation(*oid).is_some() => {
                format!("column {name} of composite type {}", d.relation_text(*oid))
            }
            Item::TypePart(_, name) => format!("constraint {name}"),
            Item::Object(oid) => d.objects.get(*oid).map_or_else(String::new, |of| {
                let name = match (of.kind(), of.as_type()) {
                    (ObjectKind::Type, Some(ty)) => d.type_text(ty, Modifier::None),
                    (ObjectKind::View | ObjectKind::Sequence, _) => d.relation_text(*oid),
                    (ObjectKind::Function, _) => of.signature(),
                    _ => of.name.last().to_owned(),
                };
                match of.as_routine().filter(|_| of.is_operation()) {
                    Some(operation) => format!("{} {name}", operation.kind),
                    None => format!("{} {name}", of.kind()),
                }
            }),
        }
    }

    /// Whether dropping `other` drops it too.
    fn is_part_of(&self, other: &Item) -> bool {
        match (self, other) {
            (Item::Trigger(on, _), whole) if **on == *whole => true,
            (
                Item::Policy(table, _)
                | Item::Default(table, _)
                | Item::Member(table, _)
                | Item::Column(table, _),
                Item::Table(whole),
            ) => table == whole,
            (Item::Default(table, column), Item::Column(whole, own)) => {
                (table, column) == (whole, own)
            }
            (Item::TypePart(oid, _), Item::Object(whole)) => oid == whole,
            _ => self == other,
        }
    }
}

pub(super) fn tables(directory: &Directory) -> impl Iterator<Item = (&Relation, &Arc<Table>)> {
    directory
        .relations()
        .filter_map(|relation| Some((relation, relation.as_table()?)))
}

/// The views and the stored sequences that a directory lists.
fn objects(directory: &Directory) -> impl Iterator<Item = &Arc<Object>> {
    directory
        .relations()
        .filter_map(|of| directory.objects.get(of.oid))
}

/// A view of MySQL's dialect depends on nothing: it fails when it is used.
fn views_that(directory: &Directory, uses: impl Fn(&Use) -> bool) -> Vec<Item> {
    views_where(directory, |view| {
        !view.is_mysql && view.uses.iter().any(&uses)
    })
}

pub(super) fn views_using(directory: &Directory, target: Used) -> Vec<Item> {
    views_that(directory, |used| used.target == target)
}

/// The conditions of policies are stored as views, so this finds policies too.
pub(super) fn views_where(directory: &Directory, is_wanted: impl Fn(&View) -> bool) -> Vec<Item> {
    let views = objects(directory).filter(|of| of.as_view().is_some_and(&is_wanted));
    let mut items = Vec::from_iter(views.map(|view| Item::Object(view.oid)));
    for (_, table) in tables(directory) {
        items.extend(
            query_of(table)
                .filter(&is_wanted)
                .map(|_| Item::Table(table.name.clone())),
        );
        let policies = Policy::listed(table)
            .into_iter()
            .filter(|of| of.conditions().any(&is_wanted));
        items.extend(policies.map(|of| Item::Policy(table.name.clone(), of.name)));
    }
    items
}

/// The name of a view that names a type which is built from the one with an OID, or that reads or gives such a value.
pub(super) fn view_with_type(directory: &Directory, oid: u32) -> Option<String> {
    let has_it = |relation: &Relation| relation.attributes.iter().any(|of| of.ty.uses(oid));
    let brings_it = |used: &Use| match used.target {
        Used::Type(own) => directory.type_with(own).is_some_and(|ty| ty.uses(oid)),
        Used::Table(id) => directory.table_with(id).is_some_and(has_it),
        Used::Relation(own) => directory.relation(own).is_some_and(has_it),
        Used::Collation(_) | Used::SearchConfiguration(_) | Used::System => false,
    };
    let uses_it = |view: &View| view.uses.iter().any(brings_it);
    let plain = objects(directory).find(|of| of.as_view().is_some_and(uses_it));
    plain.map(|view| view.name.name.clone()).or_else(|| {
        let (_, table) =
            tables(directory).find(|(_, table)| query_of(table).as_ref().is_some_and(uses_it))?;
        Some(short_name(&table.name).to_string())
    })
}

/// The domains, their checks, and the fields of composite types that have one of some types or expressions.
pub(super) fn types_that<'o>(
    among: impl Iterator<Item = &'o Arc<Object>>,
    has_type: &dyn Fn(Type) -> bool,
    has_expr: &dyn Fn(&DomainExpr) -> bool,
) -> Vec<Item> {
    let mut items = Vec::new();
    for object in among {
        for column in object.as_view().into_iter().flat_map(|view| &view.columns) {
            let default = column.default.clone().map(|text| DomainExpr {
                text,
                types: Vec::new(),
            });
            items.extend(
                default
                    .filter(has_expr)
                    .map(|_| Item::TypePart(object.oid, column.name.clone())),
            );
        }
        let ObjectBody::Type(definition) = &object.body else {
            continue;
        };
        let part = |name: &String| Item::TypePart(object.oid, name.clone());
        items.extend(
            definition
                .fields()
                .into_iter()
                .flatten()
                .filter(|field| has_type(field.ty))
                .map(|field| part(&field.name)),
        );
        if let Some(domain) = object.as_domain() {
            items.extend(
                domain
                    .checks
                    .iter()
                    .filter(|check| has_expr(&check.condition))
                    .map(|check| part(&check.name)),
            );
            items.extend(
                (has_type(domain.base) || domain.default.iter().any(has_expr))
                    .then_some(Item::Object(object.oid)),
            );
        }
    }
    items
}

/// The views, policies and routines that depend on the column with this id.
fn views_reading(directory: &Directory, table: &Table, id: u16) -> Vec<Item> {
    let oid = directory.table(&table.name).map_or(0, |(of, _)| of.oid);
    let reads_it = |used: &Use| {
        used.target == Used::Table(table.stable_id().0)
            && used
                .columns
                .iter()
                .any(|column| column.id == id && column.is_read)
    };
    let mut items = views_that(&directory.around(oid), reads_it);
    items.extend(bodies_that(directory, oid, reads_it));
    items
}

/// The generated columns that read the column with this id.
fn generated_from(table: &Table, id: u16) -> Vec<Item> {
    let columns = table.schema.columns();
    let users = table
        .generated
        .iter()
        .filter(|of| of.expr.columns().iter().any(|at| columns[*at].id == id));
    users
        .map(|of| Item::Column(table.name.clone(), columns[of.position].name.clone()))
        .collect()
}

/// The views that read a sequence or a view, and the views and defaults that have a relation's OID in their text.
pub(super) fn naming(directory: &Directory, oid: u32) -> Vec<Item> {
    let directory = &directory.around(oid);
    let names_it = |text: &str| relation_oids(text).contains(&oid);
    let mut items = views_where(directory, |view| names_it(&view.query));
    let defaults = tables(directory).flat_map(|(relation, table)| {
        let columns = relation
            .attributes
            .iter()
            .filter(|of| of.sequence.is_none() && of.default.as_deref().is_some_and(names_it));
        columns.map(|column| Item::Default(table.name.clone(), column.name.clone()))
    });
    items.extend(defaults);
    items.extend(types_that(
        directory.objects.referring(oid),
        &|_| false,
        &|of| names_it(&of.text),
    ));
    items.extend(views_using(directory, Used::Relation(oid)));
    items
}

/// The triggers that name an item, each with whether it goes with the item even without CASCADE.
fn triggers_naming(directory: &Directory, item: &Item) -> Option<Vec<(Item, bool)>> {
    let (oid, column) = match item {
        Item::Object(oid) => (*oid, None),
        Item::Table(table) => (directory.table(table)?.0.oid, None),
        Item::Column(table, column) => {
            let (relation, table) = directory.table(table)?;
            (
                relation.oid,
                Some(
                    table
                        .schema
                        .columns()
                        .iter()
                        .find(|of| of.name == *column)?
                        .id,
                ),
            )
        }
        _ => return None,
    };
    let near = column.map_or_else(|| directory.mentioning(oid), |_| directory.about(oid));
    let triggers = near.triggers().filter(|(on, trigger)| match column {
        Some(column) => on.oid == oid && trigger.named_columns().any(|id| id == column),
        None => trigger.references().contains(&oid),
    });
    let items = triggers.map(|(on, trigger)| {
        let on = on.as_table().map_or(Item::Object(on.oid), |table| {
            Item::Table(table.name.clone())
        });
        let is_owned = column.is_none()
            && trigger
                .constraint
                .as_ref()
                .is_some_and(|of| of.from == Some(oid));
        (Item::Trigger(Box::new(on), trigger.name.clone()), is_owned)
    });
    Some(items.collect())
}

/// What a table or a column owns, and what else depends on an item.
fn dependents(directory: &Directory, item: &Item) -> (Vec<Item>, Vec<Item>) {
    let (mut owned, mut others) = dependents_but_triggers(directory, item);
    for (trigger, is_owned) in triggers_naming(directory, item).unwrap_or_default() {
        match is_owned {
            true => owned.push(trigger),
            false => others.push(trigger),
        }
    }
    (owned, others)
}

fn dependents_but_triggers(directory: &Directory, item: &Item) -> (Vec<Item>, Vec<Item>) {
    let (name, column) = match item {
        Item::Object(oid) => {
            return directory
                .objects
                .get(*oid)
                .map(|object| of_object(directory, object))
                .unwrap_or_default();
        }
        Item::Trigger(..) | Item::Member(..) | Item::Policy(..) | Item::TypePart(..) => {
            return Default::default();
        }
        Item::Table(table) => (table, None),
        Item::Default(table, column) | Item::Column(table, column) => (table, Some(column)),
    };
    let Some((relation, table)) = directory.table(name) else {
        return Default::default();
    };
    let typed = match column.is_none() && is_row_type_used(table) {
        true => declared_with(directory, relation.oid),
        false => Vec::new(),
    };
    let directory = &directory.around(relation.oid);
    let serials = relation
        .attributes
        .iter()
        .filter(|of| column.is_none_or(|column| of.name == *column))
        .filter_map(|of| of.sequence);
    let mut others: Vec<Item> = serials
        .flat_map(|oid| [naming(directory, oid), routines_using(directory, oid)].concat())
        .collect();
    let id = column
        .and_then(|column| table.schema.columns().iter().find(|of| of.name == *column))
        .map(|of| of.id);
    match (item, id) {
        (Item::Default(..), _) => return (Vec::new(), others),
        (_, Some(id)) => {
            others.extend(views_reading(directory, table, id));
            others.extend(generated_from(table, id));
        }
        _ => {
            others.extend(views_using(directory, Used::Table(table.stable_id().0)));
            others.extend(naming(directory, relation.oid));
            others.extend(typed);
            others.extend(routines_using(directory, relation.oid));
        }
    }
    let partitions = directory.inventory.partitions_of(table);
    let is_owned = |object: &&Arc<Object>| matches!(object.body, ObjectBody::Sequence(_, Some((owner, own))) if owner == table.stable_id().0 && id.is_none_or(|id| id == own));
    (
        objects(directory)
            .filter(is_owned)
            .map(|sequence| Item::Object(sequence.oid))
            .chain(partitions.iter().map(|of| {
                column.map_or(Item::Table(of.name.clone()), |column| {
                    Item::Column(of.name.clone(), column.clone())
                })
            }))
            .collect(),
        others,
    )
}

fn of_object(directory: &Directory, object: &Object) -> (Vec<Item>, Vec<Item>) {
    let contents = || {
        let FullName {
            database, schema, ..
        } = &object.name;
        let tables = directory.inventory.tables_within(database, schema);
        let tables = tables.iter().map(|table| Item::Table(table.name.clone()));
        let others = directory.objects.within(database, schema);
        tables
            .chain(others.map(|other| Item::Object(other.oid)))
            .collect()
    };
    let mut others: Vec<Item> = match object.body {
        ObjectBody::Database => return (contents(), Vec::new()),
        ObjectBody::Schema => contents(),
        ObjectBody::Extension => super::extensions::dependents(directory, object),
        ObjectBody::Collation(_) => tables(directory)
            .flat_map(|(_, table)| super::collations::dependents(table, object))
            .chain(views_using(directory, Used::Collation(object.oid)))
            .collect(),
        ObjectBody::SearchConfiguration(_) | ObjectBody::SearchDictionary(_) => {
            super::text_search::dependents(directory, object)
        }
        ObjectBody::Role(_) => Vec::new(),
        ObjectBody::Routine(_) => callers(directory, object.oid),
        ObjectBody::View(_) | ObjectBody::Sequence(..) => naming(directory, object.oid),
        ObjectBody::Enum(_) | ObjectBody::Type(_) => {
            let directory = &directory.mentioning(object.oid);
            let is_it = |ty: Type| ty.defined_oid() == Some(object.oid);

            let has_it = |view: &View| {
                view.columns
                    .iter()
                    .any(|column| declared_type(&column.ty).is_some_and(|(ty, _)| is_it(ty)))
            };
            declared_with(directory, object.oid)
                .into_iter()
                .chain(views_where(directory, has_it))
                .chain(tables(directory).flat_map(|(_, table)| expressions_with(table, object.oid)))
                .chain(views_using(directory, Used::Type(object.oid)))
                .collect()
        }
    };
    if matches!(
        object.body,
        ObjectBody::Schema | ObjectBody::Enum(_) | ObjectBody::Type(_)
    ) {
        let mut naming = callers(directory, object.oid);
        naming.retain(|item| !others.contains(item));
        others.extend(naming);
    }
    others.extend(routines_using(directory, object.oid));
    let owned = match &object.body {
        ObjectBody::Type(Definition::Range(range)) => vec![Item::Object(range.multirange_oid)],
        ObjectBody::Extension => {
            let members = directory.objects.extension_members(object);
            members.iter().map(|of| Item::Object(of.oid)).collect()
        }
        // It may be dropped with its schema or its owner's objects, and its range type cannot stay without it.
        ObjectBody::Type(Definition::Multirange(range)) => vec![Item::Object(range.oid())],
        _ => Vec::new(),
    };
    (owned, others)
}

/// The checks, indexes and generated columns of a table that name the type with an OID.
pub(super) fn expressions_with(table: &Table, oid: u32) -> Vec<Item> {
    let (members, columns) = parts_naming(table, &|named| named == oid);
    let column =
        |at: usize| Item::Column(table.name.clone(), table.schema.columns()[at].name.clone());
    let members = members
        .into_iter()
        .map(|name| Item::Member(table.name.clone(), name));
    members.chain(columns.into_iter().map(column)).collect()
}

/// The columns, the fields and the domains that have the type with an OID, or an array of it.
fn declared_with(directory: &Directory, oid: u32) -> Vec<Item> {
    let directory = &directory.mentioning(oid);
    let is_it = |ty: Type| ty.defined_oid() == Some(oid);
    let columns = tables(directory).flat_map(|(relation, table)| {
        relation
            .attributes
            .iter()
            .filter(|of| is_it(of.ty))
            .map(|of| Item::Column(table.name.clone(), of.name.clone()))
    });
    columns
        .chain(types_that(
            directory.objects.referring(oid),
            &is_it,
            &|expr| expr.types.iter().any(|(_, ty)| is_it(*ty)),
        ))
        .collect()
}

/// Refuses a change by the Python API or MySQL's dialect to a table whose row type is stored. Its users would not follow.
pub(in crate::schema) fn check_row_type_unused(
    table: &Table,
    directory: impl FnOnce() -> Result<Directory>,
) -> Result<()> {
    refuse_materialized(table, "alter")?;
    if table.is_partitioned || parent_id(table).is_some() {
        let what = format!(
            "this change of table \"{}\", which has partitions or is one,",
            short_name(&table.name)
        );
        return Err(Error::unsupported(what).with_hint("use ALTER TABLE in PostgreSQL's dialect"));
    }
    if !is_row_type_used(table) || declared_with(&directory()?, row_oid(table)).is_empty() {
        return Ok(());
    }
    let what = format!(
        "this change of table \"{}\", whose row type is in use,",
        short_name(&table.name)
    );
    Err(Error::unsupported(what).with_hint("use ALTER TABLE in PostgreSQL's dialect"))
}

/// The error for something that cannot be dropped without CASCADE. `reason` is the displayed text, and `links` has each
/// dependent with what it depends on.
pub(in crate::schema) fn still_needed(
    what: &str,
    reason: String,
    links: impl Iterator<Item = (String, String)>,
) -> Error {
    const LINKS_MAX: usize = 100;
    let message = format!("cannot drop {what} because other objects depend on it");
    let lines = links
        .take(LINKS_MAX)
        .map(|(dependent, on)| format!("{dependent} depends on {on}"));
    Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, reason)
        .with(Field::Message, message)
        .with_detail(Vec::from_iter(lines).join("\n"))
        .with(
            Field::Hint,
            "Use DROP ... CASCADE to drop the dependent objects too.",
        )
}

/// Whether a view, a sequence or a default depends on an item. A partitioned table depends on its partitions.
pub(in crate::schema) fn has_dependents(directory: &Directory, item: &Item) -> bool {
    has_dependents_besides(directory, item, &[])
}

/// As [`has_dependents`], but the caller takes care of the `handled` ones.
pub(in crate::schema) fn has_dependents_besides(
    directory: &Directory,
    item: &Item,
    handled: &[Item],
) -> bool {
    let (owned, others) = dependents(directory, item);
    let is_partition = matches!(item, Item::Table(name) if directory.table(name).is_some_and(|(_, of)| parent_id(of).is_some()));
    is_partition
        || !owned.is_empty()
        || others
            .iter()
            .any(|other| !other.is_part_of(item) && !handled.contains(other))
}

impl Ddl<'_> {
    pub(super) fn drop_objects(
        &self,
        kind: ObjectKind,
        names: &[Vec<String>],
        is_optional: bool,
        cascade: bool,
    ) -> Result<()> {
        if kind == ObjectKind::Table {
            self.lock_parents(names)?;
        }
        let wanted = Wanted {
            kind,
            is_any: false,
            is_optional,
            is_dropped: true,
        };
        // The owner of a schema may drop all that it contains.
        let check = |found: &Found| {
            let (authority, on) = (self.authority()?, found.guarded());
            match authority.is_superuser || authority.owns(&self.container(&on.schema())?)? {
                true => Ok(()),
                false => authority.require_owner(&on),
            }
        };
        let found = names
            .iter()
            .filter_map(|name| self.find_checked(wanted, name, check).transpose());
        let mut items = Vec::new();
        for found in found.collect::<Result<Vec<_>>>()? {
            match found {
                Found::Table(table) => items.push(Item::Table(table.name.clone())),
                Found::Object(object) => items.push(self.droppable(&object)?),
                Found::Index(table, name)
                    if table.index(&name).is_none() || is_unique_constraint(&table, &name) =>
                {
                    let message = format!(
                        "cannot drop index \"{name}\", because it is a constraint; use ALTER TABLE ... DROP CONSTRAINT"
                    );
                    let constraint =
                        format!("constraint {name} on table {}", short_name(&table.name));
                    return Err(Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
                        .with(
                            Field::Message,
                            format!("cannot drop index {name} because {constraint} requires it"),
                        )
                        .with(Field::Hint, format!("You can drop {constraint} instead.")));
                }
                Found::Index(table, name) => {
                    // The statement may name it twice.
                    let table = self.lock(&table.name)?;
                    if table.table().index(&name).is_some() {
                        self.check_index_is_own(table.table(), &name)?;
                        self.drop_index(&table, &name, cascade)?;
                    }
                }
                Found::Serial(table) => match Serial::of(&table) {
                    Some(serial) if cascade && !serial.is_identity => items.push(Item::Default(
                        table.name.clone(),
                        table.schema.columns()[serial.position].name.clone(),
                    )),
                    _ => {
                        let message = format!(
                            "cannot drop the sequence, because a column of table \"{}\" needs it; drop its default or identity",
                            short_name(&table.name)
                        );
                        return fail(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message);
                    }
                },
            }
        }
        self.drop_items(&items, cascade)
    }

    fn droppable(&self, object: &Object) -> Result<Item> {
        if object.kind() == ObjectKind::Database {
            self.check_unused_database(&object.name.database)?;
        }
        if let ObjectBody::Type(Definition::Multirange(range)) = &object.body {
            let message = format!(
                "cannot drop type {} because type {range} requires it",
                object.name.name
            );
            return fail(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message);
        }
        self.check_not_in_extension(object)?;
        self.check_not_identity(object, SqlState::DEPENDENT_OBJECTS_STILL_EXIST)?;
        Ok(Item::Object(object.oid))
    }

    pub(super) fn check_unused_database(&self, name: &str) -> Result<()> {
        match name == self.path().database || name == DEFAULT_DATABASE {
            true => fail(
                SqlState::OBJECT_IN_USE,
                format!(
                    "database \"{name}\" is the current or the default one, and must stay as it is"
                ),
            ),
            false => Ok(()),
        }
    }

    /// Without `cascade`, it fails if anything else would have to go too.
    pub(in crate::schema) fn drop_items(&self, items: &[Item], cascade: bool) -> Result<()> {
        let mut doomed = Vec::new();
        // While a lock is awaited, something new can come to depend on an item.
        loop {
            let closure = self.closure(items, cascade)?;
            if closure == doomed {
                break;
            }
            doomed = closure;
            doomed
                .iter()
                .try_for_each(|item| self.edit().lock(&item.lock_name()).map(drop))
                .or_sql()?;
        }
        let (objects, mut tables) = (self.objects()?, Vec::new());
        let alteration = |table: &str| self.lock(table).map(|table| self.altering(table));
        for item in doomed.iter().filter(|item| {
            !doomed
                .iter()
                .any(|other| other != *item && item.is_part_of(other))
        }) {
            match item {
                Item::Default(table, column) => {
                    let mut alteration = alteration(table)?;
                    let position = alteration
                        .table
                        .table()
                        .schema
                        .find(column)
                        .unwrap_or_default();
                    alteration.set_default(position, ColumnDefault::None)?;
                }
                Item::Member(table, name) => match alteration(table)? {
                    Alteration { table, .. } if table.table().index(name).is_some() => {
                        self.drop_index(&table, name, cascade)?
                    }
                    mut alteration => alteration.drop_constraint(name, true, cascade)?,
                },
                Item::Column(table, column) => alteration(table)?.with_row_type(|table| {
                    self.check_outside_partition_key(&table.table, column, "drop")?;
                    table.drop_column(
                        &sqlparser::ast::Ident::with_quote('"', column),
                        true,
                        cascade,
                    )
                })?,
                Item::Trigger(on, name) => match &**on {
                    Item::Object(oid) => objects.get(*oid).map_or(Ok(()), |view| {
                        self.set_trigger(&TriggerTarget::View(view.clone()), name, None)
                    })?,
                    table => self.set_table_trigger(&table.lock_name(), name, None)?,
                },
                Item::Policy(table, name) => self.drop_policy(table, name)?,
                Item::TypePart(oid, name) => self.drop_type_part(*oid, name.clone())?,
                Item::Table(table) => tables.push(self.lock(table)?.table().clone()),
                Item::Object(oid) => objects
                    .get(*oid)
                    .map_or(Ok(()), |object| self.remove(object))?,
            }
        }
        self.drop_tables(&tables, cascade)
    }

    /// The items with all that goes with them, sorted.
    fn closure(&self, items: &[Item], cascade: bool) -> Result<Vec<Item>> {
        let directory = self.directory()?;
        let (mut all, mut needed, mut next) = (items.to_vec(), Vec::new(), 0);
        while let Some(item) = all.get(next).cloned() {
            let (owned, others) = dependents(&directory, &item);
            for dependent in owned
                .into_iter()
                .chain(others.iter().filter(|_| cascade).cloned())
            {
                if !all.contains(&dependent) {
                    all.push(dependent);
                }
            }
            needed.extend(others.into_iter().map(|other| (next, other)));
            next += 1;
        }
        needed.retain(|(_, other)| !all.iter().any(|item| other.is_part_of(item)));
        if let Some((first, other)) = needed.first() {
            let theirs = |item: &Item| item.in_postgres_words(&directory);
            let links = needed
                .iter()
                .map(|(item, other)| (theirs(other), theirs(&all[*item])));
            let (item, other) = (all[*first].describe(&directory), other.describe(&directory));
            let message = format!(
                "cannot drop {item}, because {other} depends on it; use CASCADE to drop that too"
            );
            return Err(still_needed(&theirs(&all[*first]), message, links));
        }
        all.sort();
        all.dedup();
        Ok(all)
    }

    /// Drops a key with `drop_key`. A view relies on the key if its GROUP BY is valid before, and not afterwards.
    pub(in crate::schema) fn dropping_key(
        &self,
        table: &Table,
        key: &str,
        cascade: bool,
        drop_key: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let directory = self.directory()?;
        let oid = directory.table(&table.name).map_or(0, |(of, _)| of.oid);
        let mut views = views_using(&directory.around(oid), Used::Table(table.stable_id().0));
        let groups_validly = |item: &Item| {
            let relation = match item {
                Item::Object(oid) => directory.relation(*oid),
                Item::Table(name) => directory.table(name).map(|(of, _)| of),
                _ => None,
            };
            relation
                .and_then(|of| Some((of, of.stored_query()?)))
                .is_some_and(|(of, view)| {
                    Mentions::of(&view.query).has_word("group")
                        && self.can_bind_query(of.name.clone(), view.into_owned())
                })
        };
        views.retain(groups_validly);
        drop_key()?;
        views.retain(|view| !groups_validly(view));
        match views.first() {
            None => Ok(()),
            Some(_) if cascade => self.drop_items(&views, true),
            Some(view) => {
                let what = format!("constraint {key} on table {}", short_name(&table.name));
                let message = format!(
                    "cannot drop {what}, because {} depends on it; use CASCADE to drop that too",
                    view.describe(&directory)
                );
                let links = views
                    .iter()
                    .map(|of| (of.in_postgres_words(&directory), what.clone()));
                Err(still_needed(&what, message, links))
            }
        }
    }

    /// Refuses a new type for a column that a view reads.
    pub(in crate::schema) fn check_no_view_reads(
        &self,
        table: &Table,
        position: usize,
    ) -> Result<()> {
        check_no_trigger_names(table, position)?;
        let (directory, column) = (self.directory()?, &table.schema.columns()[position]);
        let (views, name) = (views_reading(&directory, table, column.id), &column.name);
        let Some(view) = views.first() else {
            return Ok(());
        };
        if let Item::Policy(..) = view {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot alter type of a column used in a policy definition",
            );
        }
        if matches!(view, Item::Object(oid) if directory.routine(*oid).is_some()) {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot alter type of a column used by a function or procedure",
            );
        }
        let (ours, theirs) = (
            view.describe(&directory),
            view.in_postgres_words(&directory),
        );
        let message = format!(
            "cannot change the type of column \"{name}\", because {ours} reads it; drop the view first"
        );
        Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
            .with(
                Field::Message,
                "cannot alter type of a column used by a view or rule",
            )
            .with_detail(format!(
                "rule _RETURN on {theirs} depends on column \"{name}\""
            )))
    }
}
