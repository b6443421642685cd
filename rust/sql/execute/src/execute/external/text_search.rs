//! The functions of text search that read the catalog or run a query.

use std::sync::{Arc, LazyLock};

use aurora_datum::text_search::{
    BuiltIn, Dictionary, LexemeCounts, SearchSettings, TOKEN_KINDS, TSQUERY, TSVECTOR, tokens_of,
};
use aurora_datum::{Array, Datum, Result, Type, quoted};
use aurora_sql_catalog::{FullName, Object, PG_CATALOG};
use aurora_sql_plan::RoutineCall;
use aurora_sql_syntax::ObjectKind;
use aurora_sql_system::{Directory, Rows, select};

use super::call::{Scalar, Set, oid, text};
use super::object_names::convert;
use super::queries::{ROWS_OF_ARGUMENT, routine};
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("get_current_ts_config() regconfig stable", |env, _| convert(env, &default_name(env), Type::RegConfig)),
    ("ts_lexize(regdictionary, text) text[] stable", |env, a| {
        Ok(lexemes(env.objects()?.dictionary(oid(&a[0]))?.lexeme(text(&a[1]))?.as_deref()))
    }),
    ("pg_ts_config_is_visible(oid) bool stable", |env, a| is_visible(env, "pg_ts_config", "cfgnamespace", &a[0])),
    ("pg_ts_dict_is_visible(oid) bool stable", |env, a| is_visible(env, "pg_ts_dict", "dictnamespace", &a[0])),
    ("pg_ts_parser_is_visible(oid) bool stable", |env, a| is_visible(env, "pg_ts_parser", "prsnamespace", &a[0])),
    ("pg_ts_template_is_visible(oid) bool stable", |env, a| is_visible(env, "pg_ts_template", "tmplnamespace", &a[0])),
    // The binder calls the rest.
    ("_ts_configuration(any?) regconfig stable", configuration),
    ("_ts_rewrite(tsquery, text) tsquery volatile", ts_rewrite),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("ts_stat(text, text?) word:text ndoc:int4 nentry:int4 volatile", ts_stat),
    ("ts_debug(regconfig, text) alias:text description:text token:text dictionaries:regdictionary[] \
      dictionary:regdictionary lexemes:text[] stable", ts_debug),
    ("ts_debug(text) alias:text description:text token:text dictionaries:regdictionary[] \
      dictionary:regdictionary lexemes:text[] stable", |env, a| ts_debug(env, &[default_name(env), a[0].clone()])),
];

pub(super) fn kind_of(ty: Type) -> ObjectKind {
    if ty == Type::RegConfig {
        ObjectKind::SearchConfiguration
    } else {
        ObjectKind::SearchDictionary
    }
}

/// The text of a `regconfig` or a `regdictionary`.
pub(super) fn name_of(d: &Directory, kind: ObjectKind, oid: u32) -> Option<String> {
    let object = d.objects.search_object(kind, oid).ok()?;
    let FullName { schema, name, .. } = &object.name;
    let is_namesake =
        |of: &Arc<Object>| of.oid != oid && of.name.name == *name && d.searches(&of.name.schema);
    let is_found = schema == PG_CATALOG
        || d.searches(schema)
            && !d
                .objects
                .search_objects(kind, d.database())
                .iter()
                .any(is_namesake);
    Some(if is_found {
        quoted(name)
    } else {
        format!("{}.{}", quoted(schema), quoted(name))
    })
}

fn is_visible(
    env: &mut Env<'_, '_>,
    relation: &str,
    schema: &str,
    object: &Datum,
) -> Result<Datum> {
    let d = env.directory()?;
    let rows = select(&d, relation, ["oid", schema]);
    let schema = rows
        .iter()
        .find(|[own, _]| own == object)
        .and_then(|[_, schema]| d.schema_name(schema));
    Ok(schema.map_or(Datum::Null, |schema| Datum::Bool(d.searches(schema))))
}

fn default_name(env: &Env<'_, '_>) -> Datum {
    Datum::text(&*SearchSettings::of(&env.run.context).configuration)
}

/// The built-in `regconfig` with a name or an OID. It needs no catalog, so a function in an index can choose one.
pub(super) fn built_in(value: &Datum) -> Option<Datum> {
    let found = match value {
        Datum::Text(name) => BuiltIn::named(name),
        _ => BuiltIn::all().iter().find(|of| of.oid == oid(value)),
    };
    found.map(BuiltIn::value)
}

/// The argument for a configuration that is known only at run time. It is called for each row.
fn configuration(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let name = a.first().cloned().unwrap_or_else(|| default_name(env));
    if let Some(known) = env
        .caches
        .catalog
        .configurations
        .get(&name)
        .cloned()
        .or_else(|| built_in(&name))
    {
        return Ok(known);
    }
    let objects = env.objects()?;
    let argument = objects
        .configuration_argument(&*objects.find_configuration(&env.run.settings.path, &name)?)?;
    env.caches
        .catalog
        .configurations
        .insert(name, argument.clone());
    Ok(argument)
}

/// The array is empty for a stop word, and null for an unknown word.
fn lexemes(lexeme: Option<&str>) -> Datum {
    lexeme.map_or(Datum::Null, |of| {
        Array::new(Vec::from_iter((!of.is_empty()).then(|| Datum::text(of)))).into()
    })
}

fn ts_debug(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    let objects = env.objects()?;
    let mut mapping: Vec<Vec<(Datum, Dictionary)>> = Vec::new();
    for list in objects
        .find_configuration(&env.run.settings.path, &a[0])?
        .search_mapping()
    {
        let named = |oid: &u32| {
            Ok((
                convert(env, &Datum::Int((*oid).into()), Type::RegDictionary)?,
                objects.dictionary(*oid)?,
            ))
        };
        mapping.push(list.iter().map(named).collect::<Result<_>>()?);
    }
    let mut rows = Vec::new();
    for (kind, token) in tokens_of(text(&a[1]))? {
        env.tick()?;
        let mut row = Vec::from([TOKEN_KINDS[kind].0, TOKEN_KINDS[kind].1, token].map(Datum::text));
        row.push(Array::new(mapping[kind].iter().map(|of| of.0.clone()).collect()).into());
        let mut answer = [Datum::Null, Datum::Null];
        for (name, dictionary) in &mapping[kind] {
            if let Some(lexeme) = dictionary.lexeme(token)? {
                answer = [name.clone(), lexemes(Some(&lexeme))];
                break;
            }
        }
        row.extend(answer);
        rows.push(row);
    }
    Ok(rows)
}

fn ts_stat(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    static VECTORS: LazyLock<Arc<RoutineCall>> = LazyLock::new(|| {
        routine(
            (3689, "ts_stat"),
            &[Type::Text],
            (TSVECTOR.ty(), true),
            ROWS_OF_ARGUMENT,
        )
    });
    let mut counts = LexemeCounts::new(a.get(1).map_or("", text));
    for row in env.run_set_routine(&VECTORS, a[..1].to_vec())?.known {
        env.tick()?;
        counts.add(&row?[0])?;
    }
    Ok(counts.into_rows())
}

fn ts_rewrite(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    const SOURCE: &str = "DECLARE result tsquery := $1; target tsquery; substitute tsquery;
        BEGIN
            -- This target never occurs, so the call only sorts the operands, as PostgreSQL does before and after each rule.
            result := pg_catalog.ts_rewrite(result, pg_catalog.tsquery_not(result), result);
            FOR target, substitute IN EXECUTE $2 LOOP
                result := coalesce(pg_catalog.ts_rewrite(result, target, substitute), result);
                result := pg_catalog.ts_rewrite(result, pg_catalog.tsquery_not(result), result);
            END LOOP;
            RETURN result;
        END";
    static REWRITE: LazyLock<Arc<RoutineCall>> = LazyLock::new(|| {
        routine(
            (3685, "ts_rewrite"),
            &[TSQUERY.ty(), Type::Text],
            (TSQUERY.ty(), false),
            SOURCE,
        )
    });
    env.run_routine(&REWRITE, a.to_vec())
}
