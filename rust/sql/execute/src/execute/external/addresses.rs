//! Describes an object by its address, as `pg_depend` has it: a relation of the catalog, an OID, and a column or 0.

use aurora_datum::{Datum, Error, Result, Type, quoted};
use aurora_sql_system::{Directory, select};

use super::call::{Scalar, Set, integer, oid, optional, text};
use super::object_names::name_of;
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_describe_object(oid, oid, int4) text stable", |env, a| Ok(optional(identify(env, a)?.map(|of| of.description)))),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("pg_identify_object(oid, oid, int4) type:text schema:text name:text identity:text stable", |env, a| {
        let texts = identify(env, a)?.map(|of| [Some(of.kind), of.schema, of.name, Some(of.identity)]);
        Ok(vec![texts.unwrap_or_default().map(optional).into()])
    }),
];

struct Identified {
    kind: String,
    schema: Option<String>,
    /// Set if it identifies the object within its schema.
    name: Option<String>,
    /// Its name for programs, which does not depend on the search path.
    identity: String,
    /// Its name for people.
    description: String,
}

/// The other values in the row of a relation whose first given column has this value.
fn row_of<const N: usize>(
    d: &Directory,
    relation: &str,
    columns: [&str; N],
    key: &Datum,
) -> Option<[Datum; N]> {
    select(&d.about(oid(key)), relation, columns)
        .into_iter()
        .find(|row| row[0] == *key)
}

fn identify(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Option<Identified>> {
    let (d, object) = (env.directory()?, &a[1]);
    let Some(class) = d.relation(oid(&a[0])).map(|of| of.name.name.as_str()) else {
        return Ok(None);
    };
    let global = |kind: &str, column: &str| {
        let [_, name] = row_of(&d, class, ["oid", column], object)?;
        Some(Identified {
            kind: kind.to_owned(),
            schema: None,
            name: Some(quoted(text(&name))),
            identity: quoted(text(&name)),
            description: format!("{kind} {}", text(&name)),
        })
    };
    let (kind, columns, ty) = match class {
        "pg_class" => return Ok(relation(&d, oid(object), integer(&a[2]))),
        "pg_constraint" | "pg_rewrite" | "pg_attrdef" => return Ok(part(&d, class, object)),
        "pg_namespace" => return Ok(global("schema", "nspname")),
        "pg_database" => return Ok(global("database", "datname")),
        "pg_authid" => return Ok(global("role", "rolname")),
        "pg_extension" => return Ok(global("extension", "extname")),
        "pg_language" => return Ok(global("language", "lanname")),
        "pg_tablespace" => return Ok(global("tablespace", "spcname")),
        "pg_opclass" => return Ok(global("operator class", "opcname")),
        "pg_opfamily" => return Ok(global("operator family", "opfname")),
        "pg_am" => return Ok(global("access method", "amname")),
        "pg_type" => ("type", ["oid", "typnamespace", "typname"], Type::RegType),
        "pg_collation" => (
            "collation",
            ["oid", "collnamespace", "collname"],
            Type::RegCollation,
        ),
        "pg_ts_config" => (
            "text search configuration",
            ["oid", "cfgnamespace", "cfgname"],
            Type::RegConfig,
        ),
        "pg_ts_dict" => (
            "text search dictionary",
            ["oid", "dictnamespace", "dictname"],
            Type::RegDictionary,
        ),
        // The template of `unaccent` has the OID and the name of its dictionary.
        "pg_ts_template" => (
            "text search template",
            ["oid", "tmplnamespace", "tmplname"],
            Type::RegDictionary,
        ),
        "pg_proc" => (
            "function",
            ["oid", "pronamespace", "proname"],
            Type::RegProcedure,
        ),
        _ => {
            return Err(Error::unsupported(format!(
                "describing an object of {class}"
            )));
        }
    };
    let Some(shown) = name_of(env, oid(object), ty)? else {
        return Ok(None);
    };
    let (schema, name) = match row_of(&d, class, columns, object) {
        Some([_, schema, name]) => (d.schema_name(&schema), Some(quoted(text(&name)))),
        None => (
            super::procedures::find(object).and_then(|of| of.schema(&d)),
            None,
        ),
    };
    let prefix = format!("{}.", quoted(schema.unwrap_or_default()));
    // A type that the standard names, such as `integer`, has no schema.
    let is_standard = ty == Type::RegType
        && Type::with_oid(oid(object))
            .is_some_and(|of| of.scalar().to_string() != quoted(of.scalar().name()));
    Ok(Some(Identified {
        kind: kind.to_owned(),
        schema: schema.map(quoted),
        name,
        description: format!("{kind} {shown}"),
        identity: if is_standard || shown.starts_with(&prefix) {
            shown
        } else {
            prefix + &shown
        },
    }))
}

fn relation(d: &Directory, oid: u32, column: i64) -> Option<Identified> {
    let of = d.relation(oid)?;
    let kind = match of.letter() {
        "v" => "view",
        "m" => "materialized view",
        "i" => "index",
        "S" => "sequence",
        "c" => "composite type",
        _ => "table",
    };
    let (schema, name) = (quoted(&of.name.schema), quoted(&of.name.name));
    let whole = Identified {
        kind: kind.to_owned(),
        identity: format!("{schema}.{name}"),
        description: format!("{kind} {}", d.relation_text(oid)),
        schema: Some(schema),
        name: Some(name),
    };
    if column == 0 {
        return Some(whole);
    }
    let column = &of.attribute(column.try_into().ok()?)?.name;
    Some(Identified {
        kind: format!("{kind} column"),
        identity: format!("{}.{}", whole.identity, quoted(column)),
        description: format!("column {column} of {}", whole.description),
        ..whole
    })
}

/// A constraint, a default, or the rule of a view.
fn part(d: &Directory, class: &str, object: &Datum) -> Option<Identified> {
    let (kind, word, columns) = match class {
        "pg_constraint" => (
            "table constraint",
            "constraint",
            ["oid", "conrelid", "conname"],
        ),
        "pg_rewrite" => ("rule", "rule", ["oid", "ev_class", "rulename"]),
        _ => (
            "default value",
            "default value",
            ["oid", "adrelid", "adnum"],
        ),
    };
    let [_, owner, own] = row_of(d, class, columns, object)?;
    let owner = relation(d, oid(&owner), integer(&own))?;
    let (exact, plain) = match text(&own) {
        "" => ("for".to_owned(), "for".to_owned()),
        name => (format!("{} on", quoted(name)), format!("{name} on")),
    };
    Some(Identified {
        kind: kind.to_owned(),
        schema: owner.schema.filter(|_| class == "pg_constraint"),
        name: None,
        identity: format!("{exact} {}", owner.identity),
        description: format!("{word} {plain} {}", owner.description),
    })
}
