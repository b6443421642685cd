//! The functions that give the names and definitions of objects. In their bodies, `a` holds the arguments.

use aurora_datum::{Array, Datum, Error, Modifier, Result, SqlState, Type};
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::{ObjectBody, TemporarySchema, no_relation};
use aurora_sql_syntax::{parse_type, split_names, type_of};
use aurora_sql_system::{Directory, Style, constraint_definition, descriptions, index_definition};

use super::call::{Scalar, flag, integer, oid, optional, text};
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("current_database current_catalog() name stable", |env, _| Ok(Datum::text(env.run.settings.path.database.as_str()))),
    ("current_schema() name stable", |env, _| Ok(optional(env.objects()?.schemas(&env.run.settings.path, false).into_iter().next()))),
    ("pg_get_statisticsobjdef(oid) text stable", |env, a| env.directory().map(|d| optional(d.statistics_object(oid(&a[0])).map(|of| of.definition(&d))))),
    ("pg_get_statisticsobjdef_columns(oid) text stable", |env, a| env.directory().map(|d| optional(d.statistics_object(oid(&a[0])).map(|of| of.parts(&d))))),
    ("pg_get_statisticsobjdef_expressions(oid) text[] stable", |env, a| {
        let d = env.directory()?;
        let texts = d.statistics_object(oid(&a[0])).map(|of| Vec::from_iter(of.shown_expressions(&d).map(Datum::text)));
        Ok(texts.filter(|all| !all.is_empty()).map_or(Datum::Null, |all| Array::new(all).into()))
    }),
    ("pg_statistics_obj_is_visible(oid) bool stable", |env, a| env.directory().map(|d| d.statistics_object(oid(&a[0])).map_or(Datum::Null, |of| Datum::Bool(of.is_visible(&d))))),
    ("pg_my_temp_schema() oid stable", |env, _| Ok(Datum::Int(env.run.settings.path.temporary.as_ref().map_or(0, |own| own.oid).into()))),
    ("pg_is_other_temp_schema(oid) bool stable", |env, a| {
        let schema = TemporarySchema::containing(oid(&a[0])).filter(|name| TemporarySchema::oid_of(name) == Some(oid(&a[0])));
        let path = &env.run.settings.path;
        Ok(Datum::Bool(schema.is_some_and(|schema| path.is_foreign(&path.name(&schema, "")))))
    }),
    ("current_schemas(bool) name[] stable", |env, a| {
        let schemas = env.objects()?.schemas(&env.run.settings.path, flag(a.first()) == Some(true));
        Ok(Array::new(schemas.into_iter().map(Datum::text).collect()).into())
    }),
    ("current_setting(text, bool) text stable", |env, a| match env.setting(text(&a[0])) {
        Err(error) if error.state() == SqlState::UNDEFINED_OBJECT && flag(a.get(1)) == Some(true) => Ok(Datum::Null),
        value => value.map(Datum::text),
    }),
    ("format_type(oid, int4) text stable nulls", format_type),
    ("pg_table_is_visible(oid) bool stable", |env, a| {
        let directory = env.directory()?;
        Ok(directory.relation(oid(&a[0])).map_or(Datum::Null, |of| Datum::Bool(directory.is_relation_visible(of))))
    }),
    ("pg_type_is_visible(oid) bool stable", |env, a| {
        let directory = env.directory()?;
        let is_visible = directory.type_with(oid(&a[0])).map(|ty| directory.is_type_visible(ty));
        Ok(is_visible.or_else(|| directory.is_listed_type_visible(oid(&a[0]))).map_or(Datum::Null, Datum::Bool))
    }),
    ("pg_operator_is_visible(oid) bool stable", |env, a| Ok(Datum::Bool(env.directory()?.routine(oid(&a[0])).is_none_or(|of| of.is_visible())))),
    // All of these are in `pg_catalog`, which is always searched.
    ("pg_collation_is_visible pg_opclass_is_visible pg_opfamily_is_visible pg_conversion_is_visible(oid) bool stable", |_, _| Ok(Datum::Bool(true))),
    ("pg_get_userbyid(oid) name stable", |env, a| Ok(Datum::text(env.directory()?.role_name(oid(&a[0]))))),
    ("pg_get_expr(text, oid, bool?) text stable", |env, a| {
        let directory = env.directory()?;
        let text = directory.shown_expression(text(&a[0]), oid(&a[1]), style(a.get(2)));
        Ok(Datum::text(directory.with_session_constants(&text)))
    }),
    ("pg_get_constraintdef(oid, bool?) text stable", |env, a| definition(env, |d| constraint_definition(d, oid(&a[0]), style(a.get(1))))),
    ("pg_get_triggerdef(oid, bool?) text stable", |env, a| definition(env, |d| d.trigger_definition(oid(&a[0]), style(a.get(1))))),
    ("pg_get_indexdef(oid) text stable", |env, a| definition(env, |d| index_definition(d, oid(&a[0]), 0, Style::Plain))),
    ("pg_get_indexdef(oid, int4, bool) text stable", |env, a| {
        let part = usize::try_from(integer(&a[1])).unwrap_or(usize::MAX);
        definition(env, |d| index_definition(d, oid(&a[0]), part, style(a.get(2))))
    }),
    ("pg_get_viewdef(oid, bool?) text stable", |env, a| view_definition(env, &a[0], style(a.get(1)))),
    ("pg_get_viewdef(oid, int4) text stable", |env, a| view_definition(env, &a[0], Style::Wrapped(integer(&a[1])))),
    ("pg_get_ruledef(oid, bool?) text stable", |env, a| definition(env, |d| d.rule_definition(d.relation(oid(&a[0]))?, style(a.get(1))))),
    ("pg_get_viewdef(text, bool?) text stable", |env, a| {
        let view = relation_oid(env, text(&a[0]))?;
        view_definition(env, &Datum::Int(view.into()), style(a.get(1)))
    }),
    ("pg_get_serial_sequence(text, text) text stable", serial_sequence),
    ("obj_description(oid, name?) text stable", |env, a| description(env, &a[0], a.get(1).map(text), 0)),
    ("shobj_description(oid, name) text stable", |env, a| description(env, &a[0], Some(text(&a[1])), 0)),
    ("col_description(oid, int4) text stable", |env, a| description(env, &a[0], Some("pg_class"), integer(&a[1]))),
];

/// The name of any type, without a modifier.
pub(super) fn type_text(directory: &Directory, oid: u32) -> Option<String> {
    match directory.type_with(oid) {
        Some(ty) if Type::with_oid(oid).is_some() && ty.extension().is_none() => {
            Some(ty.to_string())
        }
        Some(ty) => Some(directory.type_text(ty, Modifier::None)),
        None => directory.listed_type_text(oid),
    }
}

/// The OID of the relation with a name, or that is written as a number.
pub(super) fn relation_oid(env: &mut Env<'_, '_>, name: &str) -> Result<u32> {
    if let Ok(oid) = name.parse() {
        return Ok(oid);
    }
    let (parts, objects, path) = (parts_of(name)?, env.objects()?, &env.run.settings.path);
    objects
        .check_schema(path, &parts)
        .map_err(|error| match error.state() {
            SqlState::INVALID_SCHEMA_NAME => no_relation(&parts.join(".")),
            _ => error,
        })?;
    // `nextval` is called often. In the first schema that can hold it, nothing hides a sequence.
    let candidates = objects.candidates(path, &parts)?;
    let first = candidates.iter().find(|name| {
        name.schema != aurora_sql_catalog::PG_CATALOG
            || aurora_sql_system::relation(&name.schema, &name.name).is_some()
    });
    if let Some(object) = first
        .and_then(|name| objects.named(name))
        .filter(|object| matches!(object.body, ObjectBody::Sequence(..)))
    {
        return Ok(object.oid);
    }
    env.directory()?
        .find(&parts)?
        .map(|relation| relation.oid)
        .ok_or_else(|| no_relation(&parts.join(".")))
}

pub(super) fn parts_of(name: &str) -> Result<Vec<String>> {
    let invalid = || {
        Error::new(
            SqlState::INVALID_NAME,
            format!("invalid name syntax: \"{name}\""),
        )
    };
    split_names(name, '.')
        .filter(|parts| !parts.is_empty())
        .ok_or_else(invalid)
}

/// The type that a name stands for, unless it is that of a relation's rows.
pub(super) fn written_type(env: &mut Env<'_, '_>, name: &str) -> Result<(Type, Modifier)> {
    let (objects, path) = (env.objects()?, &env.run.settings.path);
    let named = |parts: &[String]| -> Result<_> {
        Ok(objects
            .find_type(path, parts)?
            .and_then(|object| object.type_called(parts)))
    };
    // The catalog calls the array of `vector` `_vector`.
    let defined = |parts: &[String]| match (named(parts)?, parts) {
        (None, [schema @ .., array]) if array.starts_with('_') => {
            let element = [schema, &[array[1..].to_owned()][..]].concat();
            Ok(named(&element)?.and_then(|ty| ty.array()))
        }
        (found, _) => Ok(found),
    };
    parse_type(name).and_then(|written| type_of(&written, &defined))
}

pub(super) fn type_oid(env: &mut Env<'_, '_>, name: &str) -> Result<u32> {
    let element = name.trim_end_matches("[]");
    let parts = parts_of(element);
    // Other statements take `aclitem` for `text`.
    if let Ok(parts) = &parts
        && parts.last().is_some_and(|last| last == "aclitem")
        && let Some(oid) = aurora_sql_system::valueless_type_oid(parts, element != name)
    {
        return Ok(oid);
    }
    let error = match written_type(env, name) {
        Ok((ty, _)) => return Ok(ty.oid()),
        Err(error) => error,
    };
    match parts {
        Ok(parts) => env
            .directory()?
            .find_listed_type(&parts, element != name)?
            .ok_or(error),
        Err(_) => Err(error),
    }
}

fn format_type(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    if a[0].is_null() {
        return Ok(Datum::Null);
    }
    let directory = env.directory()?;
    Ok(Datum::text(match directory.type_with(oid(&a[0])) {
        Some(ty) if ty.extension().is_some() && a[1].is_null() => {
            directory.type_text(ty, Modifier::None)
        }
        None if oid(&a[0]) == 0 => "-".to_owned(),
        None => directory
            .listed_type_text(oid(&a[0]))
            .unwrap_or_else(|| "???".to_owned()),
        Some(ty) if a[1].is_null() && !ty.is_defined() => ty.to_string(),
        Some(ty) => directory.type_text(ty, Modifier::from_code(ty, integer(&a[1]))),
    }))
}

fn style(is_pretty: Option<&Datum>) -> Style {
    Style::pretty_if(flag(is_pretty) == Some(true))
}

fn view_definition(env: &mut Env<'_, '_>, view: &Datum, style: Style) -> Result<Datum> {
    if let Some(object) = env.directory()?.objects.get(oid(view)) {
        aurora_sql_system::check_object_for_dump(&env.run.settings, object)?;
    }
    definition(env, |d| d.view_definition(d.relation(oid(view))?, style))
}

/// The text of a definition as the session sees it, or null.
fn definition(
    env: &mut Env<'_, '_>,
    text_of: impl FnOnce(&Directory) -> Option<String>,
) -> Result<Datum> {
    let directory = env.directory()?;
    let text = text_of(&directory).map(|text| directory.with_session_constants(&text));
    Ok(optional(text))
}

fn serial_sequence(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let (table, directory, column) = (
        relation_oid(env, text(&a[0]))?,
        env.directory()?,
        text(&a[1]),
    );
    match directory
        .attributes(table)
        .iter()
        .position(|attribute| attribute.name == column)
    {
        Some(position) => Ok(optional(directory.serial_sequence(table, position + 1))),
        None => Err(no_column_in(text(&a[0]), column)),
    }
}

/// `class` names the relation of the catalog that lists the object.
fn description(
    env: &mut Env<'_, '_>,
    object: &Datum,
    class: Option<&str>,
    column: i64,
) -> Result<Datum> {
    let directory = env.directory()?;
    let is_listed = |oid| {
        class.is_none_or(|class| {
            directory
                .relation(oid)
                .is_some_and(|of| of.name.name == class)
        })
    };
    let about = directory.about(oid(object));
    let found = descriptions(&about)
        .find(|of| of.oid == oid(object) && of.column as i64 == column && is_listed(of.class));
    Ok(found.map_or(Datum::Null, |of| Datum::text(of.text)))
}
