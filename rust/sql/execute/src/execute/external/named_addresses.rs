//! Converts between the address of an object and its kind, the parts of its name and the types of its arguments.

use aurora_datum::{Array, Datum, Error, Result, SqlState, Type, quoted};
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::missing;
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::error::{fail, undefined_object};
use aurora_sql_system::{Rows, select};

use super::addresses::{PARTS, identify};
use super::call::{Set, oid, text};
use super::object_names::oid_of;
use super::procedures;
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("pg_identify_object_as_address(oid, oid, int4) type:text object_names:text[] object_args:text[] stable", names_of),
    ("pg_get_object_address(text, text[], text[]) classid:oid objid:oid objsubid:int4 stable", address_of),
];

/// The kinds of objects without a schema, each with its relation and the column of its name.
const GLOBAL: [(&str, &str, &str); 7] = [
    ("access method", "pg_am", "amname"),
    ("database", "pg_database", "datname"),
    ("extension", "pg_extension", "extname"),
    ("language", "pg_language", "lanname"),
    ("role", "pg_authid", "rolname"),
    ("schema", "pg_namespace", "nspname"),
    ("tablespace", "pg_tablespace", "spcname"),
];

fn list(texts: Vec<String>) -> Datum {
    Array::new(texts.into_iter().map(Datum::text).collect()).into()
}

fn class_oid(env: &mut Env<'_, '_>, class: &str) -> Result<Datum> {
    let found = oid_of(env, &format!("pg_catalog.{class}"), Type::RegClass)?;
    Ok(Datum::Int(found.into()))
}

fn names_of(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    let Some(of) = identify(env, a)? else {
        return Ok(vec![vec![Datum::Null; 3]]);
    };
    let (mut names, mut arguments) = (of.names, Vec::new());
    match of.kind.as_str() {
        "type" => names = vec![of.identity],
        "function" => {
            let d = env.directory()?;
            let types: Vec<u32> = match (d.routine(oid(&a[1])), procedures::find(&a[1])) {
                (Some(own), _) => own.routine.inputs().map(|of| own.type_oid(of.ty)).collect(),
                (_, built_in) => (built_in.iter().flat_map(|of| &of.parameters))
                    .map(|of| of.0)
                    .collect(),
            };
            for ty in types {
                let address = [
                    class_oid(env, "pg_type")?,
                    Datum::Int(ty.into()),
                    Datum::Int(0),
                ];
                arguments.extend(identify(env, &address)?.map(|of| of.identity));
            }
        }
        kind @ ("operator class" | "operator family") => {
            return Err(Error::unsupported(format!("the address of an {kind}")));
        }
        _ => {}
    }
    Ok(vec![vec![
        Datum::text(of.kind),
        list(names),
        list(arguments),
    ]])
}

fn texts(array: &Datum) -> Result<Vec<&str>> {
    match array {
        Datum::Array(array) if !array.items().iter().any(Datum::is_null) => {
            Ok(array.items().iter().map(text).collect())
        }
        _ => fail(
            SqlState::INVALID_PARAMETER_VALUE,
            "name or argument lists may not contain nulls",
        ),
    }
}

fn joined(parts: &[&str]) -> String {
    Vec::from_iter(parts.iter().map(|part| quoted(part))).join(".")
}

/// The number of a column of a relation.
fn column_number(env: &mut Env<'_, '_>, relation: u32, name: &str) -> Result<i64> {
    let d = env.directory()?;
    let position = d.attributes(relation).iter().position(|of| of.name == name);
    let position = position.ok_or_else(|| no_column_in(d.relation_text(relation), name))?;
    Ok(position as i64 + 1)
}

fn address_of(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    let (kind, names, arguments) = (text(&a[0]), texts(&a[1])?, texts(&a[2])?);
    let Some((last, owner)) = names.split_last() else {
        return fail(
            SqlState::INVALID_PARAMETER_VALUE,
            "name list length must be at least 1",
        );
    };
    let (d, name, mut column) = (env.directory()?, joined(&names), 0);
    let (class, object) = if let Some((_, class, key)) = GLOBAL.iter().find(|of| of.0 == kind) {
        let rows = select(&d, class, ["oid", key]);
        match rows
            .iter()
            .find(|row| owner.is_empty() && text(&row[1]) == *last)
        {
            Some([found, _]) => (*class, oid(found)),
            None if kind == "schema" => return Err(missing(ObjectKind::Schema, last)),
            None if kind == "database" => return Err(missing(ObjectKind::Database, last)),
            None => return undefined_object(kind, last),
        }
    } else if let Some(part) = PARTS.iter().find(|of| of.kind == kind) {
        let relation = oid_of(env, &joined(owner), Type::RegClass)?;
        let key = match part.class {
            "pg_attrdef" => Datum::Int(column_number(env, relation, last)?),
            _ => Datum::text(*last),
        };
        let rows = select(&d.about(relation), part.class, part.columns);
        match rows
            .iter()
            .find(|row| oid(&row[1]) == relation && row[2] == key)
        {
            Some([found, ..]) => (part.class, oid(found)),
            None => return undefined_object(kind, last),
        }
    } else {
        match kind {
            "table" | "index" | "sequence" | "view" | "materialized view" => {
                ("pg_class", oid_of(env, &name, Type::RegClass)?)
            }
            "table column" => {
                let relation = oid_of(env, &joined(owner), Type::RegClass)?;
                column = column_number(env, relation, last)?;
                ("pg_class", relation)
            }
            "type" => ("pg_type", oid_of(env, last, Type::RegType)?),
            "function" | "procedure" | "aggregate" => {
                let signature = format!("{name}({})", arguments.join(","));
                ("pg_proc", oid_of(env, &signature, Type::RegProcedure)?)
            }
            "collation" => ("pg_collation", oid_of(env, &name, Type::RegCollation)?),
            "text search configuration" => ("pg_ts_config", oid_of(env, &name, Type::RegConfig)?),
            "text search dictionary" => ("pg_ts_dict", oid_of(env, &name, Type::RegDictionary)?),
            _ => {
                return Err(Error::unsupported(format!(
                    "the address of an object of type \"{kind}\""
                )));
            }
        }
    };
    let address = vec![
        class_oid(env, class)?,
        Datum::Int(object.into()),
        Datum::Int(column),
    ];
    if class == "pg_class"
        && column == 0
        && identify(env, &address)?.is_none_or(|of| of.kind != kind)
    {
        return fail(
            SqlState::WRONG_OBJECT_TYPE,
            format!("\"{last}\" is not a {kind}"),
        );
    }
    Ok(vec![address])
}
