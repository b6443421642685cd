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

pub(super) struct Identified {
    pub kind: String,
    /// The parts of its name without quotes, as `pg_get_object_address` takes them.
    pub names: Vec<String>,
    schema: Option<String>,
    /// Set if it identifies the object within its schema.
    name: Option<String>,
    /// Its name for programs, which does not depend on the search path.
    pub identity: String,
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

pub(super) fn identify(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Option<Identified>> {
    let (d, object) = (env.directory()?, &a[1]);
    let Some(class) = d.relation(oid(&a[0])).map(|of| of.name.name.as_str()) else {
        return Ok(None);
    };
    if let Some(kind) = PARTS.iter().find(|of| of.class == class) {
        return Ok(part(&d, kind, object));
    }
    let global = |kind: &str, column: &str| {
        let [_, name] = row_of(&d, class, ["oid", column], object)?;
        Some(Identified {
            kind: kind.to_owned(),
            names: vec![text(&name).to_owned()],
            schema: None,
            name: Some(quoted(text(&name))),
            identity: quoted(text(&name)),
            description: format!("{kind} {}", text(&name)),
        })
    };
    let (kind, columns, ty) = match class {
        "pg_class" => return Ok(relation(&d, oid(object), integer(&a[2]))),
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
    let (schema, name, own) = match row_of(&d, class, columns, object) {
        Some([_, schema, name]) => {
            let own = text(&name).to_owned();
            (d.schema_name(&schema), Some(quoted(&own)), own)
        }
        None => {
            let built_in = super::procedures::find(object);
            let own = built_in.map_or("", |of| of.name).to_owned();
            (built_in.and_then(|of| of.schema(&d)), None, own)
        }
    };
    let prefix = format!("{}.", quoted(schema.unwrap_or_default()));
    // A type that the standard names, such as `integer`, has no schema.
    let is_standard = ty == Type::RegType
        && Type::with_oid(oid(object))
            .is_some_and(|of| of.scalar().to_string() != quoted(of.scalar().name()));
    Ok(Some(Identified {
        kind: kind.to_owned(),
        names: vec![schema.unwrap_or_default().to_owned(), own],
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
        names: vec![of.name.schema.clone(), of.name.name.clone()],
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
        names: [&whole.names[..], std::slice::from_ref(column)].concat(),
        identity: format!("{}.{}", whole.identity, quoted(column)),
        description: format!("column {column} of {}", whole.description),
        ..whole
    })
}

/// A kind of object that belongs to a relation.
pub(super) struct Part {
    pub class: &'static str,
    pub kind: &'static str,
    /// The columns of `class` with its OID, its relation, and its name or the number of its column.
    pub columns: [&'static str; 3],
}

#[rustfmt::skip]
pub(super) const PARTS: [Part; 5] = [
    Part { class: "pg_constraint", kind: "table constraint", columns: ["oid", "conrelid", "conname"] },
    Part { class: "pg_rewrite", kind: "rule", columns: ["oid", "ev_class", "rulename"] },
    Part { class: "pg_attrdef", kind: "default value", columns: ["oid", "adrelid", "adnum"] },
    Part { class: "pg_trigger", kind: "trigger", columns: ["oid", "tgrelid", "tgname"] },
    Part { class: "pg_policy", kind: "policy", columns: ["oid", "polrelid", "polname"] },
];

fn part(d: &Directory, of: &Part, object: &Datum) -> Option<Identified> {
    let (class, kind, word) = (of.class, of.kind, of.kind.trim_start_matches("table "));
    // The OID of a policy leads to no family.
    let all = || {
        select(d, class, of.columns)
            .into_iter()
            .find(|row| row[0] == *object)
    };
    let [_, owner, own] = row_of(d, class, of.columns, object).or_else(all)?;
    let owner = relation(d, oid(&owner), integer(&own))?;
    let (exact, plain) = match text(&own) {
        "" => ("for".to_owned(), "for".to_owned()),
        name => (format!("{} on", quoted(name)), format!("{name} on")),
    };
    Some(Identified {
        kind: kind.to_owned(),
        names: (owner.names.into_iter())
            .chain(Some(text(&own).to_owned()).filter(|name| !name.is_empty()))
            .collect(),
        schema: owner.schema.filter(|_| class == "pg_constraint"),
        name: None,
        identity: format!("{exact} {}", owner.identity),
        description: format!("{word} {plain} {}", owner.description),
    })
}
