//! Which casts exist, and at which type different types meet.

use crate::error::{Result, SqlState};
pub use crate::types::Coercion;
use crate::types::custom::Cast;
use crate::types::{Category, Type};

/// The position in a chain of types, each of which becomes the later ones implicitly.
fn width(ty: Type) -> Option<u8> {
    match ty {
        Type::Int2 | Type::Date => Some(0),
        Type::Int4 | Type::Timestamp => Some(1),
        Type::Int8 | Type::TimestampTz => Some(2),
        Type::Numeric => Some(3),
        Type::Float4 => Some(4),
        Type::Float8 => Some(5),
        _ => None,
    }
}

fn is_number(ty: Type) -> bool {
    ty.category() == Category::Number && width(ty).is_some()
}

/// The weakest context that allows a cast, if there is such a cast.
pub fn coercion(from: Type, to: Type) -> Option<Coercion> {
    if let (Some(source), Some(target)) = (width(from), width(to)) {
        let context = if source <= target {
            Coercion::Implicit
        } else {
            Coercion::Assignment
        };
        return (from.category() == to.category()).then_some(context);
    }
    if let Some(cast) = Cast::between(from, to) {
        return Some(cast.coercion);
    }
    Some(match (from, to) {
        _ if from == to => Coercion::Implicit,
        (Type::Unknown, _) | (Type::Time, Type::Interval) => Coercion::Implicit,
        (_, Type::Unknown) => return None,
        (Type::Record, ty) | (ty, Type::Record) if ty.fields().is_some() => Coercion::Implicit,
        (Type::Array(from), Type::Array(to)) => return coercion(*from, *to),
        (_, Type::Array(_)) if from.is_vector() => return coercion(from.vector_as_array(), to),
        (Type::Timestamp | Type::TimestampTz | Type::Interval, Type::Time)
        | (Type::Json, Type::Jsonb)
        | (Type::Jsonb, Type::Json) => Coercion::Assignment,
        (Type::Int4, Type::Bool) | (Type::Bool, Type::Int4) | (Type::Jsonb, Type::Bool) => {
            Coercion::Explicit
        }
        (Type::Text | Type::Varchar | Type::Name, Type::RegClass) => Coercion::Implicit,
        (Type::Int2 | Type::Int4 | Type::Int8 | Type::Oid, _) if to.is_oid() => Coercion::Implicit,
        (Type::RegProc | Type::RegProcedure, Type::RegProc | Type::RegProcedure)
        | (Type::RegOper | Type::RegOperator, Type::RegOper | Type::RegOperator) => {
            Coercion::Implicit
        }
        (_, Type::Oid) if from.is_oid() => Coercion::Implicit,
        (_, Type::Int4 | Type::Int8) if from.is_oid() => Coercion::Assignment,
        (Type::Text | Type::Varchar | Type::Char | Type::Name, Type::Letter) => {
            Coercion::Assignment
        }
        (Type::Int4, Type::Letter) | (Type::Letter, Type::Int4) => Coercion::Explicit,
        (Type::Bytea, ty) | (ty, Type::Bytea) if ty.is_integer() => Coercion::Explicit,
        (Type::Jsonb, _) if is_number(to) => Coercion::Explicit,
        _ if from.is_string() && to.is_string() => Coercion::Implicit,
        _ if to.category() == Category::String => Coercion::Assignment,
        _ if from.category() == Category::String => Coercion::Explicit,
        _ => return None,
    })
}

pub(crate) fn is_implicit(from: Type, to: Type) -> bool {
    coercion(from, to) == Some(Coercion::Implicit)
}

/// Whether a cast gives the same result in every [`Context`](crate::Context).
pub fn cast_is_immutable(from: Type, to: Type) -> bool {
    let (from, to) = (from.scalar(), to.scalar());
    if [from, to]
        .iter()
        .any(|ty| ty.as_custom().is_some_and(|of| !of.has_immutable_text))
    {
        return from == to || from.as_custom().is_some() && Cast::between(from, to).is_some();
    }
    let is_fixed = |ty| cast_is_immutable(ty, Type::Text) && cast_is_immutable(Type::Text, ty);
    if from.is_user_range() != to.is_user_range() {
        return from.bound_type().or(to.bound_type()).is_some_and(is_fixed);
    }
    // The name of an object can change.
    if from.is_object_name() && to.category() == Category::String {
        return false;
    }
    if let Some(fields) = to.fields().or(from.fields()) {
        return fields.iter().all(|field| is_fixed(field.ty.base()));
    }
    let reads_time =
        (from.is_string() || from == Type::Unknown) && to.category() == Category::Datetime;
    // A record may hold a timestamp with a time zone.
    let uses_zone = matches!(from, Type::TimestampTz | Type::Record) || to == Type::TimestampTz;
    let has_styles = matches!(
        from,
        Type::Date | Type::Timestamp | Type::Interval | Type::Float4 | Type::Float8 | Type::Bytea
    );
    let uses_style = has_styles && to.is_string() || from.is_string() && to == Type::Interval;
    from == to || !reads_time && !uses_zone && !uses_style
}

/// The type of a `UNION`, `CASE` or `VALUES` column. `construct` names it in an error.
pub fn common_type(types: &[Type], construct: &str) -> Result<Type> {
    let known = types.iter().copied().filter(|&ty| ty != Type::Unknown);
    let mut common = known.clone().next().unwrap_or(Type::Text);
    for ty in known.clone() {
        if ty.category() != common.category() {
            return Err(SqlState::DATATYPE_MISMATCH.error(format!(
                "{construct} types {common} and {ty} cannot be matched"
            )));
        }
        if !common.is_preferred() && is_implicit(common, ty) && !is_implicit(ty, common) {
            common = ty;
        }
    }
    match known.into_iter().find(|&ty| !is_implicit(ty, common)) {
        Some(ty) => Err(SqlState::CANNOT_COERCE.error(format!(
            "{construct} could not convert type {ty} to {common}"
        ))),
        None => Ok(common),
    }
}

/// The type at which `=` and `<` compare two types, if they can be compared.
pub fn comparison_type(left: Type, right: Type) -> Option<Type> {
    let either = |ty| left == ty || right == ty;
    let ty = match (left, right) {
        (Type::Unknown | Type::Varchar, Type::Unknown | Type::Varchar) => Type::Text,
        (ty, Type::Unknown) | (Type::Unknown, ty) => ty,
        _ if left == right => left,
        (ty, Type::Record) | (Type::Record, ty) if ty.fields().is_some() => ty,
        (Type::Array(_), _) => return None,
        (Type::Custom(of), other) | (other, Type::Custom(of))
            if of.compared_with.contains(&other) =>
        {
            of.ty()
        }
        _ if left.is_string() && right.is_string() => {
            if either(Type::Text) || !either(Type::Char) {
                Type::Text
            } else {
                Type::Char
            }
        }
        _ if left.is_oid() || right.is_oid() => {
            return (is_implicit(left, Type::Oid) && is_implicit(right, Type::Oid))
                .then_some(Type::Oid);
        }
        _ if either(Type::Float4) && is_number(left) && is_number(right) => Type::Float8,
        _ if is_implicit(left, right) => right,
        _ if is_implicit(right, left) => left,
        _ => return None,
    };
    ty.is_comparable().then_some(ty)
}
