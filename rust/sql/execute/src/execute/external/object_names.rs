//! Converts between OIDs and names, for `regclass`, the types like it and their arrays. The binder casts to such a type
//! by calling the function of its name.

use std::borrow::Cow;

use aurora_datum::{Array, Datum, Error, Result, SqlState, Type, quoted};
use aurora_sql_catalog::{PG_CATALOG, missing};
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::{Directory, OPERATORS, select};
use smallvec::SmallVec;

use super::call::{Scalar, oid, text};
use super::procedures;
use super::reflection::{self, parts_of};
use super::text_search;
use crate::execute::env::Env;

macro_rules! conversions {
    ($($name:literal $ty:ident),*) => { &[$(
        (concat!($name, "(T) ", $name, " stable for text oid"), |env, a| convert(env, &a[0], Type::$ty)),
        (concat!("_", $name, "(T[]) ", $name, "[] stable for text oid"), |env, a| convert(env, &a[0], Type::$ty)),
        (concat!("to_", $name, "(text) ", $name, " stable"), |env, a| or_null(convert(env, &a[0], Type::$ty))),
    )*] };
}

pub(super) const FUNCTIONS: &[(&str, Scalar)] = conversions!(
    "regclass" RegClass, "regtype" RegType, "regnamespace" RegNamespace, "regproc" RegProc, "regprocedure" RegProcedure,
    "regoper" RegOper, "regoperator" RegOperator, "regrole" RegRole, "regcollation" RegCollation, "regconfig" RegConfig,
    "regdictionary" RegDictionary
);

pub(super) fn or_null(found: Result<Datum>) -> Result<Datum> {
    match found.as_ref().map_err(Error::state) {
        Err(
            SqlState::UNDEFINED_TABLE
            | SqlState::UNDEFINED_OBJECT
            | SqlState::INVALID_SCHEMA_NAME
            | SqlState::UNDEFINED_FUNCTION
            | SqlState::AMBIGUOUS_FUNCTION,
        ) => Ok(Datum::Null),
        _ => found,
    }
}

/// Makes a value of such a type from a name or an OID, or an array from an array of them.
pub(super) fn convert(env: &mut Env<'_, '_>, value: &Datum, ty: Type) -> Result<Datum> {
    if ty == Type::RegConfig
        && let Some(found) = text_search::built_in(value)
    {
        return Ok(found);
    }
    let oid = match value {
        Datum::Null => return Ok(Datum::Null),
        Datum::Array(array) => {
            let items = array.items().iter();
            let items = items.map(|item| env.tick().and_then(|()| convert(env, item, ty)));
            return Ok(Array::with_bounds(&array.bounds(), items.collect::<Result<_>>()?)?.into());
        }
        Datum::Text(name) => match env.caches.catalog.conversions.get(&ty) {
            Some((known, result)) if known == value => return Ok(result.clone()),
            _ => oid_of(env, name, ty)?,
        },
        number => oid(number),
    };
    let name = name_of(env, oid, ty)?.unwrap_or_else(|| oid.to_string());
    let result = Datum::label(oid.into(), name);
    // These searches read all functions or operators.
    if matches!(value, Datum::Text(_))
        && matches!(
            ty,
            Type::RegProc | Type::RegProcedure | Type::RegOper | Type::RegOperator
        )
    {
        env.caches
            .catalog
            .conversions
            .insert(ty, (value.clone(), result.clone()));
    }
    Ok(result)
}

/// A dash stands for no object, except where it is the name of an operator.
fn has_dash(ty: Type) -> bool {
    !matches!(ty, Type::RegOper | Type::RegOperator)
}

pub(super) fn name_of(env: &mut Env<'_, '_>, oid: u32, ty: Type) -> Result<Option<String>> {
    Ok(name_in(&*env.directory()?, oid, ty))
}

/// Gives a value that was read from a column of such a type the present names of its objects.
pub fn with_present_names(d: &Directory, value: &Datum, ty: Type) -> Result<Datum> {
    value.with_object_names(&|oid| name_in(d, oid, ty.scalar()).unwrap_or_else(|| oid.to_string()))
}

impl Env<'_, '_> {
    /// See [`with_present_names`].
    #[cold]
    pub(in crate::execute) fn named(&self, value: &Datum, ty: Type) -> Result<Datum> {
        let kept = &self.caches.catalog.names;
        let directory = match kept.get() {
            Some(directory) => directory,
            None => {
                let new = Directory::new(&self.catalog()?, &self.run.settings)?;
                kept.get_or_init(|| Box::new(new))
            }
        };
        with_present_names(directory, value, ty)
    }
}

fn name_in(d: &Directory, oid: u32, ty: Type) -> Option<String> {
    match ty {
        _ if oid == 0 => has_dash(ty).then(|| "-".to_owned()),
        Type::RegClass => Some(d.relation_text(oid)),
        Type::RegType => reflection::type_text(d, oid),
        Type::RegNamespace => d.schemas().find(|of| of.0 == oid).map(|of| quoted(of.1)),
        Type::RegConfig | Type::RegDictionary => {
            text_search::name_of(d, text_search::kind_of(ty), oid)
        }
        Type::RegRole => d.objects.role(oid).map(|_| quoted(&d.role_name(oid))),
        _ => {
            let all = candidates(d, ty);
            all.iter()
                .find(|of| of.oid == oid)
                .map(|own| own.text(d, ty, &all))
        }
    }
}

pub(super) fn oid_of(env: &mut Env<'_, '_>, name: &str, ty: Type) -> Result<u32> {
    if let Some(oid) = name
        .parse()
        .ok()
        .or((name == "-" && has_dash(ty)).then_some(0))
    {
        return Ok(oid);
    }
    let single = || match &parts_of(name)?[..] {
        [name] => Ok(name.clone()),
        _ => fail(SqlState::INVALID_NAME, "invalid name syntax"),
    };
    match ty {
        Type::RegClass => reflection::relation_oid(env, name),
        Type::RegType => reflection::type_oid(env, name),
        Type::RegConfig | Type::RegDictionary => Ok(env
            .objects()?
            .find_search_object(
                text_search::kind_of(ty),
                &env.run.settings.path,
                &parts_of(name)?,
            )?
            .oid),
        Type::RegRole => Ok(env.objects()?.named_role(&single()?)?.0.oid),
        Type::RegNamespace => {
            let (name, d) = (single()?, env.directory()?);
            let found = d.schemas().find(|of| of.1 == name).map(|of| of.0);
            found.ok_or_else(|| missing(ObjectKind::Schema, &name))
        }
        _ => search(env, name, ty),
    }
}

/// A function, an operator or a collation.
struct Candidate<'d> {
    oid: u32,
    schema: &'d str,
    name: Cow<'static, str>,
    /// The OIDs of the types of its arguments.
    arguments: SmallVec<[u32; 4]>,
}

/// The objects that a type can name.
#[rustfmt::skip]
fn candidates(d: &Directory, ty: Type) -> Vec<Candidate<'_>> {
    match ty {
        Type::RegProc | Type::RegProcedure => procedures::ALL.iter().filter_map(|of| Some(Candidate {
            oid: of.oid, schema: of.schema(d)?, name: of.name.into(), arguments: of.parameters.iter().map(|ty| ty.0).collect(),
        })).chain(d.routines().map(|of| Candidate {
            oid: of.object.oid, schema: &of.object.name.schema, name: of.object.name.name.clone().into(),
            arguments: of.routine.inputs().map(|input| of.type_oid(input.ty)).collect(),
        })).collect(),
        Type::RegOper | Type::RegOperator => OPERATORS.iter().map(|of| Candidate {
            oid: of.oid, schema: PG_CATALOG, name: of.name.into(), arguments: SmallVec::from_slice(&of.operands),
        }).chain(d.operations(aurora_sql_catalog::RoutineKind::Operator).map(|of| Candidate {
            oid: of.object.oid, schema: &of.object.name.schema, name: of.object.name.name.clone().into(),
            arguments: SmallVec::from_slice(&of.operands()),
        })).collect(),
        Type::RegCollation => select(d, "pg_collation", ["oid", "collnamespace", "collname"]).iter().filter_map(|[own, schema, name]| Some(Candidate {
            oid: oid(own), schema: d.schema_name(schema)?, name: text(name).to_owned().into(), arguments: SmallVec::new(),
        })).collect(),
        _ => Vec::new(),
    }
}

fn has_arguments(ty: Type) -> bool {
    matches!(ty, Type::RegProcedure | Type::RegOperator)
}

impl Candidate<'_> {
    /// It has its schema unless the search finds only this object.
    fn text(&self, d: &Directory, ty: Type, all: &[Candidate<'_>]) -> String {
        let is_found = |of: &&Candidate<'_>| {
            of.name == self.name
                && d.searches(of.schema)
                && d.routine(of.oid).is_none_or(|own| own.is_visible())
                && (!has_arguments(ty) || of.arguments == self.arguments)
        };
        let mut text = if has_dash(ty) {
            quoted(&self.name)
        } else {
            self.name.to_string()
        };
        if !all.iter().filter(is_found).map(|of| of.oid).eq([self.oid]) {
            text = format!("{}.{text}", quoted(self.schema));
        }
        if !has_arguments(ty) {
            return text;
        }
        let name = |oid: &u32| reflection::type_text(d, *oid).unwrap_or_else(|| "NONE".to_owned());
        format!(
            "{text}({})",
            Vec::from_iter(self.arguments.iter().map(name)).join(",")
        )
    }
}

fn search(env: &mut Env<'_, '_>, written: &str, ty: Type) -> Result<u32> {
    let (name, arguments) = match has_arguments(ty) {
        true => signature(env, written).map(|(name, types)| (name, Some(types)))?,
        false => (written, None),
    };
    let (parts, d) = (parts_of(name)?, env.directory()?);
    let mut found = candidates(&d, ty);
    found.retain(|of| match &parts[..] {
        _ if arguments
            .as_ref()
            .is_some_and(|types| types[..] != of.arguments[..]) =>
        {
            false
        }
        [name] => of.name == name.as_str() && d.searches(of.schema),
        [schema, name] => of.name == name.as_str() && of.schema == schema.as_str(),
        _ => false,
    });
    // Of several routines with one signature, the search finds the first.
    if parts.len() == 1 {
        found.retain(|of| d.routine(of.oid).is_none_or(|own| own.is_visible()));
    }
    let (kind, state) = match ty {
        Type::RegProc | Type::RegProcedure => ("function", SqlState::UNDEFINED_FUNCTION),
        Type::RegOper | Type::RegOperator => ("operator", SqlState::UNDEFINED_FUNCTION),
        _ => ("collation", SqlState::UNDEFINED_OBJECT),
    };
    match &found[..] {
        [] => fail(state, format!("{kind} \"{written}\" does not exist")),
        [only] => Ok(only.oid),
        _ => fail(
            SqlState::AMBIGUOUS_FUNCTION,
            format!("more than one {kind} named \"{written}\""),
        ),
    }
}

/// Splits `name(type, type)`. `NONE` gives 0.
fn signature<'t>(env: &mut Env<'_, '_>, written: &'t str) -> Result<(&'t str, Vec<u32>)> {
    let Some((name, list)) = written
        .trim()
        .strip_suffix(')')
        .and_then(|rest| rest.split_once('('))
    else {
        let message = "expected the types of the arguments in parentheses";
        return fail(SqlState::INVALID_TEXT_REPRESENTATION, message);
    };
    let (mut types, mut depth) = (Vec::new(), 0_i64);
    let items = list.trim().split_terminator(|next: char| {
        depth += i64::from(next == '(') - i64::from(next == ')');
        next == ',' && depth == 0
    });
    for item in items.map(str::trim) {
        env.tick()?;
        types.push(match item.eq_ignore_ascii_case("none") {
            true => 0,
            false => reflection::type_oid(env, item)?,
        });
    }
    Ok((name, types))
}
