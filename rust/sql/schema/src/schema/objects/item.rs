//! The things that can be dropped, and how errors describe them.

use aurora_datum::Modifier;
use aurora_engine::temporary_owner;
use aurora_sql_catalog::materialized::is_materialized;
use aurora_sql_catalog::{internal_name, short_name};
use aurora_sql_syntax::ObjectKind;
use aurora_sql_system::Directory;

/// Something that can be dropped. A table has its name in the engine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::schema) enum Item {
    Policy(String, String),
    /// A table's place in the publication with an OID.
    Listing(String, u32),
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
    pub(super) fn lock_name(&self) -> String {
        match self {
            Item::Trigger(on, _) => on.lock_name(),
            Item::Policy(table, _)
            | Item::Listing(table, _)
            | Item::Default(table, _)
            | Item::Member(table, _)
            | Item::Column(table, _)
            | Item::Table(table) => table.clone(),
            Item::TypePart(oid, _) | Item::Object(oid) => internal_name(*oid),
        }
    }

    pub(super) fn is_temporary(&self) -> bool {
        temporary_owner(&self.lock_name()).is_some()
    }

    pub(super) fn describe(&self, directory: &Directory) -> String {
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
            Item::Listing(..) => self.in_postgres_words(directory),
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
            Item::Listing(table, oid) => {
                let publication = Item::Object(*oid).in_postgres_words(d);
                format!("publication of {} in {publication}", table_text(table))
            }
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
    pub(super) fn is_part_of(&self, other: &Item) -> bool {
        match (self, other) {
            (Item::Trigger(on, _), whole) if **on == *whole => true,
            (
                Item::Policy(table, _)
                | Item::Listing(table, _)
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
