//! Finds what depends on an object, and refuses the changes that it could not follow.

use std::sync::Arc;

use aurora_datum::{Definition, DomainExpr, Error, Field, Result, SqlState, Type};
use aurora_engine::Table;
use aurora_sql_catalog::materialized::{query_of, refuse_materialized};
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_catalog::policies::Policy;
use aurora_sql_catalog::{
    FullName, Object, ObjectBody, Use, Used, View, declared_type, short_name,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::relation_oids;
use aurora_sql_system::{Directory, Relation};

use super::item::Item;
use super::publications::{check_no_filter_reads, listings_needing};
use super::routines::{bodies_that, callers, routines_using};
use super::types::{is_row_type_used, row_oid};
use crate::schema::Ddl;
use crate::schema::keys::parts_naming;
use crate::schema::tables::check_no_trigger_names;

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
        _ => false,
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
pub(super) fn dependents(directory: &Directory, item: &Item) -> (Vec<Item>, Vec<Item>) {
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
        Item::Trigger(..)
        | Item::Member(..)
        | Item::Policy(..)
        | Item::Listing(..)
        | Item::TypePart(..) => {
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
            others.extend(listings_needing(table, id));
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
        ObjectBody::Publication(_) | ObjectBody::Role(_) | ObjectBody::Subscription(_) => {
            Vec::new()
        }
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
        ObjectBody::Schema
            | ObjectBody::Enum(_)
            | ObjectBody::Type(_)
            | ObjectBody::Collation(_)
            | ObjectBody::SearchConfiguration(_)
            | ObjectBody::SearchDictionary(_)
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
    /// Refuses a new type for a column that a view reads.
    pub(in crate::schema) fn check_no_view_reads(
        &self,
        table: &Table,
        position: usize,
    ) -> Result<()> {
        check_no_trigger_names(table, position)?;
        let directory = self.directory_of_all_sessions()?;
        let column = &table.schema.columns()[position];
        check_no_filter_reads(table, column.id)?;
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
