//! Drops objects together with what depends on them.

use aurora_datum::{Definition, Error, Field, Result, SqlState};
use aurora_engine::Table;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    ColumnDefault, DEFAULT_DATABASE, Object, ObjectBody, Serial, TriggerTarget, Used,
    is_unique_constraint, short_name,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Mentions, ObjectKind};
use aurora_sql_system::Directory;

use super::dependents::{dependents, views_using};
use super::find::{Found, Wanted};
use super::item::Item;
use super::routines::bodies_naming;
use crate::schema::Ddl;
use crate::schema::alter::Alteration;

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

/// The items with all that goes with them, sorted.
fn closure(directory: &Directory, items: &[Item], cascade: bool) -> Result<Vec<Item>> {
    let (mut all, mut needed, mut next) = (items.to_vec(), Vec::new(), 0);
    while let Some(item) = all.get(next).cloned() {
        let (owned, others) = dependents(directory, &item);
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
        let theirs = |item: &Item| item.in_postgres_words(directory);
        let links = needed
            .iter()
            .map(|(item, other)| (theirs(other), theirs(&all[*item])));
        let (item, other) = (all[*first].describe(directory), other.describe(directory));
        let message = format!(
            "cannot drop {item}, because {other} depends on it; use CASCADE to drop that too"
        );
        return Err(still_needed(&theirs(&all[*first]), message, links));
    }
    all.sort();
    all.dedup();
    Ok(all)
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
            let is_in_schema = kind != ObjectKind::Publication;
            match authority.is_superuser
                || is_in_schema && authority.owns(&self.container(&on.schema())?)?
            {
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
            self.check_not_subscribing(&object.name.database)?;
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
        let objects = loop {
            let directory = match items.iter().all(Item::is_temporary) {
                true => self.directory()?,
                false => self.directory_of_all_sessions()?,
            };
            let closure = closure(&directory, items, cascade)?;
            if closure == doomed {
                break directory.objects;
            }
            doomed = closure;
            doomed
                .iter()
                .try_for_each(|item| self.edit().lock(&item.lock_name()).map(drop))
                .or_sql()?;
        };
        for item in items {
            if let Item::Object(oid) = item
                && objects
                    .get(*oid)
                    .is_some_and(|of| of.kind() == ObjectKind::Database)
            {
                aurora_sql_execute::logical::drop_slots_of(*oid, self.txn, self.waiter)?;
            }
        }
        let mut tables = Vec::new();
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
                Item::Listing(table, oid) => self.set_listing(table, *oid, None)?,
                Item::TypePart(oid, name) => self.drop_type_part(*oid, name.clone())?,
                Item::Table(table) => tables.push(self.lock(table)?.table().clone()),
                Item::Object(oid) => objects
                    .get(*oid)
                    .map_or(Ok(()), |object| self.remove(object))?,
            }
        }
        self.drop_tables(&tables, cascade)
    }

    /// Drops a key with `drop_key`. A view relies on the key if its GROUP BY is valid before, and not afterwards.
    /// An unquoted body relies on it if it names it.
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
        views.extend(bodies_naming(&directory, table, key));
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
}
