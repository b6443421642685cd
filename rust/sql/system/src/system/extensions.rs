//! Extensions in the catalog, and their functions and types in stored text.

use std::cell::Cell;
use std::sync::Arc;

use aurora_datum::{Extension, Type, quoted};
use aurora_sql_catalog::{Object, PG_CATALOG};
use aurora_sql_syntax::overloads::with_overload_schemas;
use aurora_sql_syntax::with_function_names;

use super::directory::{ConstraintKind, Directory, FIRST_VIEW};
use super::index_methods::class_of;
use super::oids::{CATALOG_SCHEMA, OWNER};
use super::rows::{Declaration, Rows, relation, row};

pub(super) const PG_PROC: u32 = 1255;
pub(super) const PG_LANGUAGE: u32 = 2612;
pub(super) const PG_EXTENSION: u32 = 3079;
/// `pg_dump` takes an OID below 16,384 for built in, and leaves the object out.
pub(super) const PLPGSQL_EXTENSION: u32 = 15_100;
pub(super) const PLPGSQL_LANGUAGE: u32 = 15_101;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_EXTENSION, "pg_extension",
        "oid:oid extname:name extowner:oid extnamespace:oid extrelocatable:bool extversion:text extconfig:oid[] extcondition:text[]",
        installed),
    relation(FIRST_VIEW + 600, "pg_available_extensions", "name:name default_version:text installed_version:text comment:text",
        |d| Extension::ALL.iter().map(|of| row![of.name, of.version, installed_version(d, of), of.comment]).collect()),
    relation(FIRST_VIEW + 605, "pg_available_extension_versions",
        "name:name version:text installed:bool superuser:bool trusted:bool relocatable:bool schema:name requires:name[] comment:text",
        |d| Extension::ALL.iter().map(|of| {
            row![of.name, of.version, installed_version(d, of) == Some(of.version), true, of.name != Extension::STATEMENTS, !is_fixed(of), is_fixed(of).then_some(PG_CATALOG), (), of.comment]
        }).collect()),
];

fn is_fixed(of: &Extension) -> bool {
    of.name == Extension::PLPGSQL.name
}

fn installed_version(d: &Directory, of: &Extension) -> Option<&'static str> {
    match is_fixed(of) {
        true => Some(of.version),
        false => d
            .objects
            .extension_version(d.objects.extension(d.database(), of.name)?),
    }
}

#[rustfmt::skip]
fn installed(d: &Directory) -> Rows {
    let Extension { name, version, .. } = Extension::PLPGSQL;
    let mut rows = vec![row![PLPGSQL_EXTENSION, name, OWNER, CATALOG_SCHEMA, false, version, (), ()]];
    for of in d.objects.extensions(d.database()) {
        let version = d.objects.extension_version(of);
        rows.push(row![of.oid, of.name.name, d.owner(of.oid), d.schema_oid(&of.name), true, version, (), ()]);
    }
    rows
}

/// The extension that a call is written for.
fn called(parts: &[String]) -> Option<&'static str> {
    match parts {
        _ if aurora_sql_syntax::routines::marked_routine(parts).is_some() => None,
        [name] => Extension::needed_for(name),
        [.., schema, name] if schema != PG_CATALOG => Extension::with_function(name),
        _ => None,
    }
}

impl Directory {
    /// The installed extension with a name.
    pub fn extension(&self, name: &str) -> Option<&Arc<Object>> {
        self.objects.extension(self.database(), name)
    }

    /// The installed extension that has a type.
    pub(super) fn extension_of(&self, ty: Type) -> Option<&Arc<Object>> {
        self.extension(ty.extension()?)
    }

    /// A stored text in which the operators, functions and types of extensions have the schema that the search needs.
    pub(super) fn with_extension_names(&self, text: &str) -> String {
        let text = &self.with_configuration_names(text.to_owned());
        self.with_present_routines(&match self.objects.extensions(self.database()).next() {
            Some(_) => self.requalified(text, &|_| {}),
            None => text.to_owned(),
        })
    }

    /// Whether a stored text names a function or the type of an extension.
    pub fn names_extension(&self, text: &str, oid: u32) -> bool {
        let is_named = Cell::new(false);
        self.requalified(text, &|of| is_named.set(is_named.get() || of.oid == oid));
        is_named.get()
    }

    /// The checks and indexes that use a function, a type or an operator class of an extension: the table's name in the
    /// engine, and their own.
    pub fn members_naming(&self, oid: u32) -> Vec<(String, String)> {
        let names_it = |text: &String| self.names_extension(text, oid);
        let checks = self
            .constraints()
            .filter(|of| matches!(&of.kind, ConstraintKind::Check(text) if names_it(text)));
        let indexes = self.indexes().filter(|(of, index)| {
            let mut classes =
                (index.parts.iter().zip(of.attributes.iter())).filter_map(|(part, column)| {
                    class_of(&index.method, part.class.as_deref(), column.ty)
                });
            classes.any(|class| {
                class
                    .extension
                    .and_then(|name| self.extension(name))
                    .is_some_and(|of| of.oid == oid)
            }) || index
                .parts
                .iter()
                .map(|part| &part.text)
                .chain(&index.condition)
                .any(names_it)
        });
        let members = checks
            .map(|of| (of.table, &of.name))
            .chain(indexes.map(|(of, index)| (index.table, &of.name.name)));
        members
            .filter_map(|(table, name)| Some((self.relation(table)?.name.stored(), name.clone())))
            .collect()
    }

    fn requalified(&self, text: &str, note: &dyn Fn(&Object)) -> String {
        let text = with_overload_schemas(text, &|name| {
            let of = self.extension(name)?;
            note(of);
            (!self.is_visible(&of.name, |_| false)).then(|| quoted(&of.name.schema))
        });
        let text = with_function_names(&text, &|parts| {
            let (of, name) = (self.extension(called(parts)?)?, parts.last()?);
            note(of);
            let is_found =
                Extension::needed_for(name).is_some() && self.is_visible(&of.name, |_| false);
            Some(if is_found {
                name.clone()
            } else {
                format!("{}.{name}", quoted(&of.name.schema))
            })
        });
        self.with_type_names(&text, &|parts, _| {
            let ty = Extension::type_of(parts.last()?)?;
            note(self.extension_of(ty)?);
            Some(ty)
        })
    }
}
