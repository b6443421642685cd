//! The properties of relations, indexes and types. In the bodies, `a` holds the arguments.

use aurora_datum::index::METHODS;
use aurora_datum::{Datum, Modifier, Result, SqlState, Type, Vector};
use aurora_sql_catalog::publications::Identity;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::{
    DEFAULT_TABLESPACE, Relation, RelationKind, digits, interval_type, lengths, select,
};

use super::call::{Scalar, integer, oid, optional, text};
use super::object_names::convert;
use super::reflection::type_text;
use crate::execute::env::Env;

/// The bits for UPDATE, INSERT and DELETE.
const ALL_CHANGES: i64 = 0b11100;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_relation_is_updatable(regclass, bool) int4 stable", |env, a| of_relation(env, a, &|of| Datum::Int(if (1..=of.attributes.len()).any(|number| is_updatable(of, number)) { ALL_CHANGES } else { 0 }))),
    ("pg_column_is_updatable(regclass, int2, bool) bool stable", |env, a| of_relation(env, a, &|of| Datum::Bool(integer(&a[1]) > 0 && is_updatable(of, integer(&a[1]) as usize)))),
    ("pg_relation_filenode(regclass) oid stable", |env, a| of_relation(env, a, &|of| match of.letter() {
        "r" | "m" | "i" | "S" => Datum::Int(of.file_number().into()),
        _ => Datum::Null,
    })),
    ("aurora_column_id(regclass, text) int4 stable", |env, a| of_relation(env, a, &|of| {
        let column = of.as_table().and_then(|table| table.schema.columns().iter().find(|of| of.name == text(&a[1])));
        column.map_or(Datum::Null, |of| Datum::Int(of.id.into()))
    })),
    ("pg_filenode_relation(oid, oid) regclass stable", |env, a| {
        let found = env.directory()?.relations().find(|of| of.file_number() == oid(&a[1]) && matches!(of.letter(), "r" | "m" | "i" | "S")).map(|of| of.oid);
        match found.filter(|_| matches!(oid(&a[0]), 0 | DEFAULT_TABLESPACE)) {
            Some(found) => convert(env, &Datum::Int(found.into()), Type::RegClass),
            None => Ok(Datum::Null),
        }
    }),
    ("pg_get_replica_identity_index(regclass) regclass stable", |env, a| {
        let d = env.directory()?;
        let table = d.relation(oid(&a[0])).and_then(Relation::as_table);
        let key = table.and_then(|table| d.index_oid(table, &Identity::of(table).index?));
        convert(env, &key.map_or(Datum::Null, |oid| Datum::Int(oid.into())), Type::RegClass)
    }),
    ("row_security_active(T) bool stable for text oid", |env, a| {
        let (relation, d) = (oid(&convert(env, &a[0], Type::RegClass)?), env.directory()?);
        let table = d.relation(relation).and_then(|of| of.as_table());
        Ok(Datum::Bool(table.is_some_and(|of| d.objects.is_limited_by_policies(d.settings.identity.current().oid, of))))
    }),
    ("pg_indexam_has_property(oid, text) bool stable", |_, a| Ok(match METHODS.iter().find(|of| of.oid == oid(&a[0])) {
        Some(of) => property(&a[1], &[
            ("can_order can_unique", of.name == "btree"), ("can_multi_col", matches!(of.name, "btree" | "gist" | "gin" | "brin")),
            ("can_include", matches!(of.name, "btree" | "gist" | "spgist")), ("can_exclude", matches!(of.name, "btree" | "hash" | "gist" | "spgist")),
        ]),
        None => Datum::Null,
    })),
    ("gin_clean_pending_list(regclass) int8 volatile", |env, a| pending_entries(env, &a[0], "gin")),
    ("brin_summarize_new_values(regclass) int4 volatile", |env, a| pending_entries(env, &a[0], "brin")),
    ("brin_summarize_range(regclass, int8) int4 volatile", |env, a| pending_entries(env, &a[0], "brin")),
    ("brin_desummarize_range(regclass, int8) text volatile", |env, a| pending_entries(env, &a[0], "brin").map(|_| Datum::text(""))),
    ("_pg_index_position(oid, int2) int4 stable", |env, a| of_relation(env, a, &|of| {
        let position = of.as_index().and_then(|index| index.columns().position(|number| number as i64 == integer(&a[1])));
        position.map_or(Datum::Null, |at| Datum::Int(at as i64 + 1))
    })),
    ("pg_collation_actual_version(oid) text volatile", |env, a| version_in(env, a, ["pg_collation", "collversion"], "collation")),
    ("pg_database_collation_actual_version(oid) text volatile", |env, a| version_in(env, a, ["pg_database", "datcollversion"], "database")),
    ("pg_index_has_property(regclass, text) bool stable", |env, a| of_relation(env, a, &|of| match &of.kind {
        RelationKind::Index(index) => property(&a[1], &[
            ("clusterable", matches!(index.method.as_str(), "btree" | "gist")), ("index_scan", !matches!(index.method.as_str(), "gin" | "brin")),
            ("bitmap_scan", true), ("backward_scan", matches!(index.method.as_str(), "btree" | "hash")),
        ]),
        _ => Datum::Null,
    })),
    ("pg_index_column_has_property(regclass, int4, text) bool stable", |env, a| of_relation(env, a, &|of| {
        let RelationKind::Index(index) = &of.kind else { return Datum::Null };
        index.parts.get((integer(&a[1]) - 1) as usize).map_or(Datum::Null, |part| property(&a[2], &[
            ("asc", !part.descending), ("desc", part.descending), ("nulls_first", part.nulls_first), ("nulls_last", !part.nulls_first),
            ("orderable returnable search_array search_nulls", index.method == "btree"), ("distance_orderable", false),
        ]))
    })),
    ("oidvectortypes(oidvector) text stable", |env, a| {
        let (d, mut names) = (env.directory()?, Vec::new());
        for number in a[0].downcast::<Vector>().map(Vector::numbers).unwrap_or_default() {
            env.tick()?;
            names.push(type_text(&d, *number as u32).unwrap_or_else(|| "???".to_owned()));
        }
        Ok(Datum::text(names.join(", ")))
    }),
    ("_pg_truetypid(record, record) oid stable", |_, a| Ok(without_domain(a, "atttypid", "typbasetype"))),
    ("_pg_truetypmod(record, record) int4 stable", |_, a| Ok(without_domain(a, "atttypmod", "typtypmod"))),
    ("_pg_char_max_length(oid, int4) int4 stable", |_, a| Ok(of_type(a, |ty, modifier| lengths(ty, modifier).0.map(u32::cast_signed)))),
    ("_pg_char_octet_length(oid, int4) int4 stable", |_, a| Ok(of_type(a, |ty, modifier| lengths(ty, modifier).1.map(u32::cast_signed)))),
    ("_pg_datetime_precision(oid, int4) int4 stable", |_, a| Ok(of_type(a, |ty, modifier| lengths(ty, modifier).2))),
    ("_pg_interval_type(oid, int4) text stable",
        |_, a| Ok(optional(Type::with_oid(oid(&a[0])).and_then(|ty| interval_type(ty, Modifier::from_code(ty, integer(&a[1]))))))),
    ("_pg_numeric_precision(oid, int4) int4 stable", |_, a| Ok(of_type(a, |ty, modifier| digits(ty, modifier)[0]))),
    ("_pg_numeric_precision_radix(oid, int4) int4 stable", |_, a| Ok(of_type(a, |ty, modifier| digits(ty, modifier)[1]))),
    ("_pg_numeric_scale(oid, int4) int4 stable", |_, a| Ok(of_type(a, |ty, modifier| digits(ty, modifier)[2]))),
];

/// The arguments are rows of `pg_attribute` and `pg_type`. Gives a column of the first, or for a domain one of the second.
fn without_domain(a: &[Datum], own: &str, base: &str) -> Datum {
    let field = |row: &Datum, name: &str| match row {
        Datum::Record(row) => row
            .names
            .iter()
            .zip(&row.values)
            .find(|of| of.0 == name)
            .map(|of| of.1.clone()),
        _ => None,
    };
    let found = match field(&a[1], "typtype").is_some_and(|kind| text(&kind) == "d") {
        true => field(&a[1], base),
        false => field(&a[0], own),
    };
    found
        .filter(|value| matches!(value, Datum::Int(_)))
        .unwrap_or_default()
}

fn is_updatable(of: &Relation, column: usize) -> bool {
    matches!(of.kind, RelationKind::Table(_)) && of.letter() != "m"
        || of
            .as_view()
            .is_some_and(|view| view.writable.contains(&(column - 1)))
}

fn of_relation(
    env: &mut Env<'_, '_>,
    a: &[Datum],
    read: &dyn Fn(&Relation) -> Datum,
) -> Result<Datum> {
    Ok(env
        .directory()?
        .relation(oid(&a[0]))
        .map_or(Datum::Null, read))
}

/// The arguments are the OID of a type and the code of its modifier.
fn of_type(a: &[Datum], read: fn(Type, Modifier) -> Option<i32>) -> Datum {
    let ty = Type::with_oid(oid(&a[0])).filter(|ty| ty.element().is_none());
    let found = ty.and_then(|ty| read(ty, Modifier::from_code(ty, integer(&a[1]))));
    found.map_or(Datum::Null, |number| Datum::Int(number.into()))
}

/// The value that is listed with a name; null for an unknown one.
fn property(name: &Datum, values: &[(&str, bool)]) -> Datum {
    let is_asked = |known: &str| known.eq_ignore_ascii_case(text(name));
    let found = values.iter().find(|of| of.0.split(' ').any(is_asked));
    found.map_or(Datum::Null, |of| Datum::Bool(of.1))
}

/// A commit adds its entries to the index itself, so none is ever pending.
fn pending_entries(env: &mut Env<'_, '_>, index: &Datum, method: &str) -> Result<Datum> {
    match env.directory()?.relation(oid(index)) {
        Some(of) if matches!(&of.kind, RelationKind::Index(index) if index.method == method) => {
            Ok(Datum::Int(0))
        }
        other => {
            let name = other.map_or("", |of| of.name.name.as_str());
            fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{name}\" is not a {} index", method.to_uppercase()),
            )
        }
    }
}

/// The order of a collation never changes, so its version is always the one that the catalog has.
fn version_in(
    env: &mut Env<'_, '_>,
    a: &[Datum],
    [relation, column]: [&str; 2],
    kind: &str,
) -> Result<Datum> {
    let rows = select(&*env.directory()?, relation, ["oid", column]);
    match rows.into_iter().find(|row| oid(&row[0]) == oid(&a[0])) {
        Some([_, version]) => Ok(version),
        None => fail(
            SqlState::UNDEFINED_OBJECT,
            format!("{kind} with OID {} does not exist", oid(&a[0])),
        ),
    }
}
