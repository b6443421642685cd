//! What the binder calls for domains and composite types.

use std::cmp::Ordering;

use super::json_access::{field, kind};
use super::json_records::{array_of, input_text, not_a_record};
use crate::cast::convert::cast;
use crate::comparison::partial_ord_from_ord;
use crate::error::{Error, Field, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::identifier::quoted;
use crate::json::reader::Kind;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::custom::CustomValue;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("_domain_violation(text, text?) text", |_, a| {
        Err(violation(a[0].str(), a.get(1).map(Datum::str)))
    }),
    // The arguments are the document, the value that gives what it lacks, and the type of the result.
    scalar(
        "_json_populate(T, any, any) record stable nulls for json jsonb",
        |c, a| match a[2].downcast() {
            Some(TypeArgument(ty)) => populate(c, a[0].clone(), &a[1], *ty),
            None => Err(Error::unsupported("a direct call of _json_populate")),
        },
    ),
];

fn violation(domain: &str, check: Option<&str>) -> Error {
    let name = quoted(domain);
    let error = match check {
        None => {
            SqlState::NOT_NULL_VIOLATION.error(format!("domain {name} does not allow null values"))
        }
        Some(check) => SqlState::CHECK_VIOLATION
            .error(format!(
                "value for domain {name} violates check constraint \"{check}\""
            ))
            .with(Field::Constraint, check),
    };
    error.with(Field::DataType, domain)
}

/// JSON as a value of a type. `base` gives the fields for which an object has no key.
pub(super) fn populate(context: &Context, json: Datum, base: &Datum, ty: Type) -> Result<Datum> {
    match (json.non_null().map(kind), ty) {
        (None, _) => Ok(base.clone()),
        _ if ty.is_user_range() => from_text(context, json, ty),
        (Some(Kind::Object), Type::User(of)) => Datum::composite(of, |at, own| {
            let base = match base {
                Datum::Record(record) => record.values.get(at),
                _ => None,
            };
            populate(
                context,
                field(&json, &own.name)?,
                base.unwrap_or(&Datum::Null),
                own.ty.base(),
            )
        }),
        (Some(Kind::Null | Kind::String), _) | (_, Type::Json | Type::Jsonb) => {
            from_text(context, json, ty)
        }
        (Some(other), Type::User(_)) => Err(not_a_record(other)),
        (_, Type::Array(element)) => {
            array_of(json)?.map(&|item| populate(context, item.clone(), &Datum::Null, *element))
        }
        _ => from_text(context, json, ty),
    }
}

fn from_text(context: &Context, json: Datum, ty: Type) -> Result<Datum> {
    cast(
        context,
        input_text(context, json, matches!(ty, Type::Json | Type::Jsonb))?,
        Type::Text,
        ty,
    )
}

/// A constant that tells a function the type of its result, which values alone do not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TypeArgument(pub Type);

impl CustomValue for TypeArgument {
    fn ty(&self) -> Type {
        Type::Text
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(self.0.to_string())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.0.oid().to_be_bytes());
        Ok(())
    }
}

impl Ord for TypeArgument {
    fn cmp(&self, other: &TypeArgument) -> Ordering {
        self.0.oid().cmp(&other.0.oid())
    }
}

partial_ord_from_ord!(TypeArgument);
