//! Sizes, default privileges, and the functions on objects that cannot exist here. In their bodies, `a` holds the arguments.

use aurora_datum::{
    Array, Body, Context, Datum, Error, Extension, Result, SqlState, Type, cast, resolve_operator,
};
use aurora_engine::{Table, TableSize};
use aurora_sql_catalog::publications::is_publishable;
use aurora_sql_catalog::{Catalog, FullName, missing};
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::error::{fail, undefined_object};
use aurora_sql_system::{
    DEFAULT_TABLESPACE, Directory, Relation, RelationKind, keyword_rows, select,
};

use super::call::{Scalar, Set, oid, text};
use crate::execute::env::Env;
use crate::execute::trigger_depth;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_table_size pg_relation_size(regclass) int8 volatile", |env, a| relation_size(env, &a[0], |own, _| own)),
    ("pg_relation_size(regclass, text) int8 volatile", |env, a| match text(&a[1]) {
        "main" => relation_size(env, &a[0], |own, _| own),
        "fsm" | "vm" | "init" => relation_size(env, &a[0], |_, _| 0),
        _ => fail(SqlState::INVALID_PARAMETER_VALUE, "invalid fork name; use main, fsm, vm or init"),
    }),
    ("pg_size_bytes(text) int8 stable", |_, a| size_in_bytes(text(&a[0]))),
    ("pg_jit_available() bool volatile", |_, _| Ok(Datum::Bool(false))),
    ("pg_trigger_depth() int4 stable", |_, _| Ok(Datum::Int(trigger_depth() as i64))),
    ("pg_indexes_size(regclass) int8 volatile", |env, a| relation_size(env, &a[0], |_, indexes| indexes)),
    ("pg_total_relation_size(regclass) int8 volatile", |env, a| relation_size(env, &a[0], |own, indexes| own + indexes)),
    ("pg_database_size(T) int8 volatile for name oid", database_size),
    ("pg_tablespace_size(T) int8 volatile for name oid", tablespace_size),
    ("pg_size_pretty(T) text stable for int8 numeric", |_, a| size_text(&a[0])),
    ("acldefault(\"char\", oid) text[] stable", default_privileges),
    ("pg_relation_is_publishable(regclass) bool stable", |env, a| {
        let directory = env.directory()?;
        Ok(directory.relation(oid(&a[0])).map_or(Datum::Null, |of| Datum::Bool(of.as_table().is_some_and(|of| is_publishable(of)))))
    }),
    // No function is written in SQL, and the built-in tablespaces have no location of their own.
    ("pg_tablespace_location(oid) text stable", |_, _| Ok(Datum::text(""))),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("_pg_expandarray(anyarray) x:unknown n:int4 stable", numbered_items),
    ("pg_get_keywords() word:text catcode:\"char\" barelabel:bool catdesc:text baredesc:text stable", |_, _| Ok(keyword_rows())),
    // An extension has only one version.
    ("pg_extension_update_paths(name) source:text target:text path:text stable", |_, a| match Extension::named(text(&a[0])) {
        Some(_) => Ok(Vec::new()),
        None => fail(SqlState::FEATURE_NOT_SUPPORTED, format!("extension \"{}\" is not available", text(&a[0]))),
    }),
    ("pg_tablespace_databases(oid) oid stable", |env, a| {
        let objects = env.objects()?;
        let within = objects.databases().filter(|_| oid(&a[0]) == DEFAULT_TABLESPACE);
        Ok(within.map(|of| vec![Datum::Int(of.oid.into())]).collect())
    }),
    ("pg_options_to_table(text[]) option_name:text option_value:text stable", |_, a| {
        Ok(items(&a[0]).iter().map(|option| match text(option).split_once('=') {
            Some((name, value)) => vec![Datum::text(name), Datum::text(value)],
            None => vec![option.clone(), Datum::Null],
        }).collect())
    }),
];

fn items(array: &Datum) -> &[Datum] {
    match array {
        Datum::Array(array) => array.items(),
        _ => &[],
    }
}

/// Each item of an array with its number, counted from 1.
fn numbered_items(_: &mut Env<'_, '_>, a: &[Datum]) -> Result<Vec<Vec<Datum>>> {
    let numbered = items(&a[0]).iter().cloned().zip(1..);
    Ok(numbered
        .map(|(item, n)| vec![item, Datum::Int(n)])
        .collect())
}

fn size_of_table(env: &Env<'_, '_>, table: &Table) -> Result<TableSize> {
    env.step(|engine, _| engine.table_size(table, engine.readable()))
}

fn index_bytes(size: &TableSize) -> u64 {
    size.index_bytes.iter().map(|(_, bytes)| bytes).sum()
}

/// `choose` gets the bytes of a relation's own extents, and those of its indexes. A primary key is the table itself.
fn relation_size(
    env: &mut Env<'_, '_>,
    relation: &Datum,
    choose: fn(u64, u64) -> u64,
) -> Result<Datum> {
    let directory = env.directory()?;
    let Some(relation) = directory.relation(oid(relation)) else {
        return Ok(Datum::Null);
    };
    Ok(Datum::Int(
        bytes_of(env, &directory, relation, choose)?.cast_signed(),
    ))
}

pub(super) fn bytes_of(
    env: &Env<'_, '_>,
    directory: &Directory,
    relation: &Relation,
    choose: fn(u64, u64) -> u64,
) -> Result<u64> {
    let size = |of: Option<&Relation>| match of.map(|of| &of.kind) {
        Some(RelationKind::Table(table)) => size_of_table(env, table).map(Some),
        _ => Ok(None),
    };
    let bytes = match &relation.kind {
        RelationKind::Index(index) => size(directory.relation(index.table))?.and_then(|size| {
            let own = size
                .index_bytes
                .iter()
                .find(|(name, _)| *name == relation.name.name);
            own.map(|(_, bytes)| choose(*bytes, 0))
        }),
        _ => size(Some(relation))?.map(|size| choose(size.bytes, index_bytes(&size))),
    };
    Ok(bytes.unwrap_or(0))
}

fn database_size(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let objects = env.objects()?;
    let found = objects.databases().find(|of| match &a[0] {
        Datum::Text(_) => of.name.database == text(&a[0]),
        number => of.oid == oid(number),
    });
    let Some(database) = found else {
        return match &a[0] {
            Datum::Text(name) => Err(missing(ObjectKind::Database, name)),
            _ => Ok(Datum::Null),
        };
    };
    size_of_databases(env, &|name| name == database.name.database)
}

/// Everything is in the default tablespace.
fn tablespace_size(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let all = select(&*env.directory()?, "pg_tablespace", ["oid", "spcname"]);
    match (
        all.iter()
            .find(|of| oid(&of[0]) == oid(&a[0]) || text(&of[1]) == text(&a[0])),
        &a[0],
    ) {
        (Some([_, name]), _) => size_of_databases(env, &|_| text(name) == "pg_default"),
        (None, Datum::Text(name)) => undefined_object("tablespace", name),
        (None, _) => Ok(Datum::Null),
    }
}

fn size_of_databases(env: &Env<'_, '_>, is_wanted: &dyn Fn(&str) -> bool) -> Result<Datum> {
    let mut bytes = 0;
    for table in env.catalog()?.tables()? {
        if is_wanted(&FullName::of_stored(&table.name).database) {
            let size = size_of_table(env, &table)?;
            bytes += size.bytes + index_bytes(&size);
        }
    }
    Ok(Datum::Int(bytes.cast_signed()))
}

/// A number of bytes, rounded in the first unit in which it is less than 10,240.
fn size_text(bytes: &Datum) -> Result<Datum> {
    const LIMIT: u128 = 10 << 10;
    let written = bytes.to_text(&Context::default()).unwrap_or_default();
    let whole = written
        .split('.')
        .next()
        .and_then(|digits| digits.parse::<i128>().ok());
    let whole = whole.ok_or_else(|| Error::unsupported(format!("the size {written:.40}")))?;
    if whole.unsigned_abs() < LIMIT {
        return Ok(Datum::text(format!("{written} bytes")));
    }
    let units = [(10, "kB"), (20, "MB"), (30, "GB"), (40, "TB"), (50, "PB")];
    let rounded = |bits: u32| (whole.unsigned_abs() >> (bits - 1)).div_ceil(2);
    let (bits, unit) = units
        .into_iter()
        .find(|(bits, _)| rounded(*bits) < LIMIT)
        .unwrap_or(units[4]);
    let sign = if whole < 0 { "-" } else { "" };
    Ok(Datum::text(format!("{sign}{} {unit}", rounded(bits))))
}

/// Reads a size such as `1.5 GB`.
fn size_in_bytes(written: &str) -> Result<Datum> {
    let invalid = || {
        Error::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("invalid size: \"{written:.100}\""),
        )
    };
    let (size, context) = (written.trim(), Context::default());
    let (number, unit) = size.split_at(size.trim_end_matches(char::is_alphabetic).len());
    let is_unit = |known: &&str| matches!(unit, "" | "b" | "B") || unit.eq_ignore_ascii_case(known);
    let power = ["bytes", "kB", "MB", "GB", "TB", "PB"]
        .iter()
        .position(is_unit)
        .ok_or_else(invalid)?;
    let number = Datum::parse(&context, number, Type::Numeric).map_err(|_| invalid())?;
    let factor = cast(
        &context,
        Datum::Int(1 << (10 * power)),
        Type::Int8,
        Type::Numeric,
    )?;
    let Body::Scalar(multiply) = resolve_operator("*", &[Type::Numeric; 2])?.function.body else {
        unreachable!("an operator is a scalar function");
    };
    cast(
        &context,
        multiply(&context, &[number, factor])?,
        Type::Numeric,
        Type::Int8,
    )
}

/// The privileges of everyone and of the owner on a new object of a kind.
fn default_privileges(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let (public, own) = match text(&a[0]) {
        "c" => ("", ""),
        "r" => ("", "arwdDxtm"),
        "s" => ("", "rwU"),
        "d" => ("Tc", "CTc"),
        "f" => ("X", "X"),
        "l" | "T" => ("U", "U"),
        "L" => ("", "rw"),
        "n" => ("", "UC"),
        "p" => ("", "sA"),
        "t" => ("", "C"),
        "F" | "S" => ("", "U"),
        other => {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("\"{other}\" is not a kind of object"),
            );
        }
    };
    let owner = env.directory()?.grantee_name(oid(&a[1]));
    let items = [("", public), (owner.as_str(), own)]
        .into_iter()
        .filter(|(_, letters)| !letters.is_empty());
    let items = items.map(|(grantee, letters)| Datum::text(format!("{grantee}={letters}/{owner}")));
    Ok(Array::new(items.collect()).into())
}
