//! CREATE OPERATOR and CREATE CAST.

use std::sync::Arc;

use aurora_datum::{Declared, Error, Result, SqlState, Type, coercion, comparison_type, quoted};
use aurora_sql_catalog::routines::{BodyForm, CAST_NAME};
use aurora_sql_catalog::{
    FullName, Guarded, Language, Object, ObjectBody, PG_CATALOG, Routine, RoutineKind,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::refuse;
use aurora_sql_syntax::routines::{NewRoutine, routine_mark};
use aurora_sql_syntax::tables::Persistence;

use super::{DUPLICATE_FUNCTION, is_of_kind};
use crate::schema::Ddl;

/// Sorts, indexes and IN would not follow another meaning of a comparison.
fn replaces_comparison(symbol: &str, operator: &Routine) -> bool {
    let [left, right] = &operator.parameters[..] else {
        return false;
    };
    ["=", "<>", "<", "<=", ">", ">="].contains(&symbol)
        && left
            .ty
            .exact()
            .zip(right.ty.exact())
            .is_some_and(|(left, right)| {
                comparison_type(left.base(), right.base()).is_some_and(Type::is_comparable)
            })
}

/// Whether a value needs no conversion to have another type.
fn is_alike(one: Declared, other: Declared) -> bool {
    let is_text = |ty| matches!(ty, Declared::Exact(Type::Text | Type::Varchar));
    one.oid() == other.oid() || is_text(one) && is_text(other)
}

impl Ddl<'_> {
    pub(super) fn create_operator(&self, new: &NewRoutine) -> Result<()> {
        let name = self.new_relation_name(&new.name, Persistence::Permanent)?;
        let mut operator = self.operation_of(RoutineKind::Operator, new)?;
        refuse(&[(
            replaces_comparison(&name.name, &operator),
            "an operator that replaces a built-in comparison",
        )])?;
        let written = new.function.as_ref().map_or(&[][..], |of| &of.name);
        let fits = |of: &Arc<Object>| {
            is_of_kind(of, None)
                && of.as_routine().map(Routine::identity) == Some(operator.identity())
        };
        let Some(function) = self
            .objects()?
            .routines(self.path(), written)?
            .into_iter()
            .find(fits)
        else {
            let types = Vec::from_iter(operator.inputs().map(|of| of.ty.described().1));
            let message = format!(
                "function {}({}) does not exist",
                written.join("."),
                types.join(", ")
            );
            return Err(Error::new(SqlState::UNDEFINED_FUNCTION, message)
                .with_hint("name one that CREATE FUNCTION has made"));
        };
        self.delegate(&mut operator, &function)?;
        self.create_operation(name, operator, DUPLICATE_FUNCTION)
    }

    pub(super) fn create_cast(&self, new: &NewRoutine) -> Result<()> {
        let mut cast = self.operation_of(RoutineKind::Cast, new)?;
        let [source, target] = Vec::from_iter(
            cast.types()
                .filter(|ty| !matches!(ty, Type::Unknown | Type::Record)),
        )[..] else {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                "a cast cannot have a pseudo-type",
            );
        };
        self.require_owner_of_either([source, target])?;
        refuse(&[
            (
                source.base() != source || target.base() != target,
                "a cast from or to a domain",
            ),
            (
                source == Type::Bool && new.function.is_none(),
                "a cast from boolean WITH INOUT",
            ),
        ])?;
        // The casts that every type has through its text can be replaced.
        if coercion(source, target).is_some() && source.is_string() == target.is_string() {
            return fail(
                SqlState::DUPLICATE_OBJECT,
                format!("cast from type {source} to type {target} already exists"),
            );
        }
        if let Some(signature) = &new.function {
            let object = self.find_routine(Some(RoutineKind::Function), signature)?;
            let inputs = Vec::from_iter(self.delegate(&mut cast, &object)?.inputs());
            refuse(&[(inputs.len() > 1, "a cast function with several parameters")])?;
            if !inputs
                .iter()
                .any(|of| is_alike(of.ty, Declared::Exact(source)))
                || !is_alike(cast.result, Declared::Exact(target))
            {
                return fail(
                    SqlState::INVALID_OBJECT_DEFINITION,
                    format!("the function of this cast must take {source} and return {target}"),
                );
            }
        }
        self.create_operation(
            self.path().name(PG_CATALOG, CAST_NAME),
            cast,
            SqlState::DUPLICATE_OBJECT,
        )
    }

    /// A cast changes the statements of every role.
    fn require_owner_of_either(&self, types: [Type; 2]) -> Result<()> {
        let objects = self.objects()?;
        for object in types.iter().filter_map(|ty| objects.get(ty.defined_oid()?)) {
            if self.authority()?.owns(&Guarded::Object(object.clone()))? {
                return Ok(());
            }
        }
        self.require_superuser("a cast between the types of other roles")
    }

    fn operation_of(&self, kind: RoutineKind, new: &NewRoutine) -> Result<Routine> {
        Ok(Routine {
            parameters: new
                .parameters
                .iter()
                .map(|of| self.new_parameter(of))
                .collect::<Result<_>>()?,
            form: BodyForm::Return,
            cast_context: new.cast_context,
            ..Routine::new(kind, Language::Internal, String::new())
        })
    }

    /// Gives an operation its function, and returns that.
    fn delegate<'f>(&self, operation: &mut Routine, object: &'f Object) -> Result<&'f Routine> {
        let is_plain = |of: &&Routine| {
            of.kind == RoutineKind::Function && !of.returns_set && !object.name.is_temporary()
        };
        let function = object.as_routine().filter(is_plain).ok_or_else(|| {
            Error::unsupported(format!(
                "this kind of routine in CREATE {}",
                operation.kind.to_string().to_ascii_uppercase()
            ))
            .with_hint("name a permanent function that returns one value")
        })?;
        operation.result = function.result;
        operation.source = format!(
            "{}.{}()",
            routine_mark(object.oid),
            quoted(&object.name.name)
        );
        self.share_routines(&operation.source)?;
        Ok(function)
    }

    fn create_operation(
        &self,
        name: FullName,
        operation: Routine,
        if_duplicate: SqlState,
    ) -> Result<()> {
        let kind = operation.kind;
        let draft = Object::new(0, name, ObjectBody::Routine(Arc::new(operation)));
        self.allow_format_13()?;
        if self.namesake(&draft)?.is_some() {
            return fail(
                if_duplicate,
                format!("{kind} {} already exists", draft.signature()),
            );
        }
        let before = self.objects()?;
        self.create_object(draft.name.clone(), |_| Ok(draft.body.clone()))?;
        self.namesake(&draft)?
            .map_or(Ok(()), |new| self.refresh_copies(&new, &before))
    }
}
