//! Tests of whether a text is a value of a type, and the other functions that take the name of a type.

use aurora_datum::{
    CompositeField, Datum, Definition, Error, Field, Modifier, Result, Type, UserType,
};

use super::call::{Scalar, Set, oid, optional, text};
use super::object_names::{convert, or_null};
use super::reflection::{type_oid, written_type};
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    // If the type is a constant, the binder mostly does without this function.
    ("pg_input_is_valid(text, text) bool stable", |env, a| Ok(Datum::Bool(fault(env, a)?.is_none()))),
    ("pg_basetype(regtype) regtype stable", base_type),
    ("to_regtypemod(text) int4 stable", |env, a| {
        Ok(match written_type(env, text(&a[0])) {
            Ok((_, modifier)) => Datum::Int(modifier.code().into()),
            Err(_) if or_null(convert(env, &a[0], Type::RegType))?.is_null() => Datum::Null,
            Err(_) => Datum::Int(Modifier::None.code().into()),
        })
    }),
];

pub(super) const SETS: &[(&str, Set)] = &[(
    "pg_input_error_info(value:text, type_name:text) message:text detail:text hint:text sql_error_code:text stable nulls",
    |env, a| {
        let fault = if a.iter().any(Datum::is_null) {
            None
        } else {
            fault(env, a)?
        };
        let fields = fault.as_ref().map_or([None; 4], |of| {
            [
                Some(of.message()),
                of.field(Field::Detail),
                of.field(Field::Hint),
                Some(of.state().0),
            ]
        });
        Ok(vec![
            fields
                .map(|field| optional(field.map(str::to_owned)))
                .into(),
        ])
    },
)];

/// Why the first argument is no value of the type that the second names.
fn fault(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Option<Error>> {
    let name = text(&a[1]);
    let (declared, modifier) = match written_type(env, name) {
        Ok(found) => found,
        Err(_) => {
            let oid = type_oid(env, name)?;
            let row = row_type(env, oid)?;
            (
                row.ok_or_else(|| Error::unsupported(format!("input of type {name}")))?,
                Modifier::None,
            )
        }
    };
    let (ty, modifier) = declared.base_with(modifier);
    if ty.is_object_name() {
        // A name that is missing is a fault of the input here.
        return match convert(env, &a[0], ty) {
            Err(error) if error.is_of_input() || matches!(&error.state().0[..2], "42" | "3F") => {
                Ok(Some(error))
            }
            other => other.map(|_| None),
        };
    }
    match Datum::parse_modified(&env.run.context, text(&a[0]), ty, modifier) {
        Err(error) if error.is_of_input() => Ok(Some(error)),
        Ok(_) if declared.is_constrained() => Err(Error::unsupported(format!(
            "testing the constraints of type {declared} in this way"
        ))
        .with_hint("call pg_input_is_valid with the type's name as a literal")),
        other => other.map(|_| None),
    }
}

/// The type of a relation's rows, or of arrays of them.
fn row_type(env: &mut Env<'_, '_>, oid: u32) -> Result<Option<Type>> {
    let directory = env.directory()?;
    let Some((relation, _)) = directory.row_type(oid) else {
        return Ok(directory.type_with(oid));
    };
    let fields = (relation.attributes.iter())
        .map(|of| CompositeField::new(of.name.clone(), (of.ty, of.modifier)));
    let row = UserType::intern(
        relation.oid,
        &relation.name.name,
        &Definition::Row(fields.collect()),
    );
    Ok(if oid == relation.oid {
        Some(row)
    } else {
        row.array()
    })
}

fn base_type(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let directory = env.directory()?;
    let base = match directory.type_with(oid(&a[0])) {
        Some(ty) if ty.element().is_none() => ty.base().oid(),
        None if directory.listed_type_text(oid(&a[0])).is_none() => return Ok(Datum::Null),
        _ => oid(&a[0]),
    };
    convert(env, &Datum::Int(base.into()), Type::RegType)
}
