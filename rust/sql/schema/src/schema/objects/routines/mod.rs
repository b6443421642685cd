//! The statements on functions, procedures and aggregates.
//!
//! A statement names a routine by its signature. That is resolved to a marked name, which has the routine's OID, so the
//! statements that rename, drop or grant any object work for routines too.

mod aggregates;
mod body;
mod create;
mod extension_grants;
mod operations;
mod users;

use std::sync::Arc;

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_sql_catalog::{
    Guarded, Object, ObjectBody, ParameterMode, Routine, RoutineKind, is_system_schema,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::routines::{RoutineAction, RoutineStatement, Signature, routine_mark};
use aurora_sql_syntax::{GrantTarget, ObjectKind, Securable};

pub(super) use users::{bodies_naming, bodies_that, callers, routines_using};

use crate::schema::Ddl;

const DUPLICATE_FUNCTION: SqlState = SqlState("42723");
const INVALID_DEFINITION: SqlState = SqlState("42P13");

fn invalid<T>(message: impl Into<String>) -> Result<T> {
    Err(Error::new(INVALID_DEFINITION, message))
}

fn marked_name(routine: &Object) -> Vec<String> {
    vec![routine_mark(routine.oid), routine.name.name.clone()]
}

/// Whether a statement on one kind of routine applies to another. FUNCTION includes aggregates.
fn is_of_kind(object: &Object, wanted: Option<RoutineKind>) -> bool {
    object.as_routine().is_some_and(|of| match wanted {
        _ if of.kind.is_operation() => wanted == Some(of.kind),
        None => true,
        Some(RoutineKind::Function) => of.kind != RoutineKind::Procedure,
        Some(kind) => of.kind == kind,
    })
}

fn check_not_aggregate(object: &Object) -> Result<()> {
    match is_of_kind(object, Some(RoutineKind::Aggregate)) {
        true => fail(
            SqlState::WRONG_OBJECT_TYPE,
            format!("\"{}\" is an aggregate function", object.name.name),
        ),
        false => Ok(()),
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn run_on_routines(&self, statement: &RoutineStatement) -> Result<()> {
        const KIND: ObjectKind = ObjectKind::Function;
        let kind = statement.kind;
        let name = |signature: &Signature| {
            self.find_routine(kind, signature)
                .map(|of| marked_name(&of))
        };
        match &statement.action {
            RoutineAction::Create(new) if kind == Some(RoutineKind::Operator) => {
                self.create_operator(new)
            }
            RoutineAction::Create(new) if kind == Some(RoutineKind::Cast) => self.create_cast(new),
            RoutineAction::Create(new) => {
                self.create_routine(kind.unwrap_or(RoutineKind::Function), new)
            }
            RoutineAction::Alter(signature, action) => {
                self.alter_object(KIND, &name(signature)?, false, action)
            }
            RoutineAction::SetOptions(signature, options) => {
                let (object, mut routine) =
                    self.lock_routine(&*self.find_routine(kind, signature)?)?;
                check_not_aggregate(&object)?;
                self.apply_options(&mut routine, options)?;
                self.store_routine(&object.with_body(ObjectBody::Routine(Arc::new(routine))))
            }
            RoutineAction::Drop {
                is_optional,
                signatures,
                cascade,
            } => self.drop_objects(
                KIND,
                &self.dropped_routines(kind, signatures, *is_optional)?,
                *is_optional,
                *cascade,
            ),
            RoutineAction::Comment(signature, text) => {
                self.comment(KIND, &name(signature)?, None, text.clone())
            }
            RoutineAction::Grant {
                privileges,
                signatures,
                schemas,
                how,
            } => {
                let mut names = Vec::new();
                for signature in signatures {
                    match self.extension_function(kind, signature)? {
                        Some((of, oid)) => self.change_extension_rights(&of, Some(oid), how)?,
                        None => names.push(name(signature)?),
                    }
                }
                let objects = self.objects()?;
                for schema in schemas {
                    if !is_system_schema(schema) {
                        self.container(&self.path().name(schema, ""))?;
                    } else if how.is_revoke {
                        return Err(Error::unsupported("revoking a built-in function"));
                    }
                    for of in objects.extensions(&self.path().database) {
                        // PostgreSQL passes over the functions that are not the user's, with a warning.
                        if of.name.schema == *schema
                            && kind != Some(RoutineKind::Procedure)
                            && self.authority()?.owns(&Guarded::Object(of.clone()))?
                        {
                            self.change_extension_rights(of, None, how)?;
                        }
                    }
                    let within = objects.within(&self.path().database, schema);
                    names.extend(
                        within
                            .filter(|of| is_of_kind(of, kind))
                            .map(|of| marked_name(of)),
                    );
                }
                super::grants::applicable(*privileges, Securable::Function, &"a function")?;
                self.change_privileges(
                    *privileges,
                    &GrantTarget {
                        kind: Securable::Function,
                        names,
                        is_all_in: false,
                    },
                    how,
                )
            }
        }
    }

    fn dropped_routines(
        &self,
        kind: Option<RoutineKind>,
        signatures: &[Signature],
        is_optional: bool,
    ) -> Result<Vec<Vec<String>>> {
        const ABSENT: [SqlState; 3] = [
            SqlState::UNDEFINED_FUNCTION,
            SqlState::UNDEFINED_OBJECT,
            SqlState::INVALID_SCHEMA_NAME,
        ];
        let mut names = Vec::new();
        for signature in signatures {
            match self.find_routine(kind, signature) {
                Err(error) if is_optional && ABSENT.contains(&error.state()) => {
                    self.settings.notify_skipped(error.message())
                }
                Err(error) => return Err(error),
                Ok(object) => {
                    if kind == Some(RoutineKind::Function) {
                        check_not_aggregate(&object)?;
                    }
                    names.push(marked_name(&object));
                }
            }
        }
        Ok(names)
    }

    fn find_routine(
        &self,
        kind: Option<RoutineKind>,
        signature: &Signature,
    ) -> Result<Arc<Object>> {
        let (objects, name) = (self.objects()?, signature.name.join("."));
        let word = kind.unwrap_or(RoutineKind::Function);
        objects.check_schema(self.path(), &signature.name)?;
        let mut all = objects.routines(self.path(), &signature.name)?;
        if let Some(last) = signature.name.last()
            && all.is_empty()
            && match &signature.name[..] {
                [schema, _] => is_system_schema(schema),
                _ => {
                    signature.parameters.is_none()
                        && aurora_datum::Extension::needed_for(last).is_none()
                }
            }
            && !aurora_datum::overloads(last).is_empty()
        {
            return Err(Error::unsupported("changing a built-in function"));
        }
        let Some(parameters) = &signature.parameters else {
            all.retain(|of| is_of_kind(of, kind));
            return match all.first() {
                None => fail(
                    SqlState::UNDEFINED_FUNCTION,
                    format!("could not find a {word} named \"{name}\""),
                ),
                // An equal signature in a later schema is hidden.
                Some(first) if all.iter().all(|of| of.signature() == first.signature()) => {
                    Ok(first.clone())
                }
                Some(_) => Err(Error::new(
                    SqlState::AMBIGUOUS_FUNCTION,
                    format!("{word} name \"{name}\" is not unique"),
                )
                .with(
                    Field::Hint,
                    format!("Specify the argument list to select the {word} unambiguously."),
                )),
            };
        };
        let inputs = parameters.iter().filter(|of| of.mode.is_input());
        let described: Vec<_> = inputs
            .map(|of| Ok(self.declared(&of.ty)?.described()))
            .collect::<Result<_>>()?;
        let (oids, types): (Vec<u32>, Vec<String>) = described.into_iter().unzip();
        // The standard also lists the outputs of a procedure, without their modes.
        let lists_outputs = |of: &Routine| {
            of.kind == RoutineKind::Procedure
                && parameters.iter().all(|of| of.mode == ParameterMode::In)
                && of
                    .parameters
                    .iter()
                    .map(|of| of.ty.oid())
                    .eq(oids.iter().copied())
        };
        let shown = format!("{name}({})", types.join(", "));
        all.retain(|of| {
            of.as_routine()
                .is_some_and(|of| of.identity() == oids || lists_outputs(of))
        });
        // Within a schema, the routine with exactly these inputs wins, because it has no other spelling.
        let exact = all.iter().find(|of| {
            of.name.schema == all[0].name.schema
                && is_of_kind(of, kind)
                && of.as_routine().is_some_and(|of| of.identity() == oids)
        });
        match exact.or(all.first()).cloned() {
            Some(found) if is_of_kind(&found, kind) => Ok(found),
            Some(_) if word == RoutineKind::Aggregate => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("function {shown} is not an aggregate"),
            ),
            Some(_) => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("{shown} is not a {word}"),
            ),
            None if word == RoutineKind::Cast => fail(
                SqlState::UNDEFINED_OBJECT,
                format!("cast from type {} does not exist", types.join(" to type ")),
            ),
            None => fail(
                SqlState::UNDEFINED_FUNCTION,
                format!("{word} {shown} does not exist"),
            ),
        }
    }

    /// Locks a routine that the session owns, and returns its newest state.
    fn lock_routine(&self, object: &Object) -> Result<(Arc<Object>, Routine)> {
        let found = self.find_locked((ObjectKind::Function, false), &marked_name(object), false)?;
        let newest = found.and_then(|found| {
            let object = found.object().ok()?;
            Some((object.clone(), object.as_routine()?.clone()))
        });
        newest.ok_or_else(|| aurora_sql_catalog::missing(ObjectKind::Function, &object.name.name))
    }

    /// The routine that already has the name and the input types of another.
    fn namesake(&self, new: &Object) -> Result<Option<Arc<Object>>> {
        let identity = |of: &Object| of.as_routine().map(Routine::identity);
        let overloads = self.newest_objects_for(&new.name)?.routines_at(&new.name);
        Ok(overloads
            .into_iter()
            .find(|of| identity(of) == identity(new)))
    }

    /// Stores a routine under another name.
    pub(super) fn move_routine(&self, moved: &Object) -> Result<()> {
        if self.namesake(moved)?.is_some() {
            return fail(
                DUPLICATE_FUNCTION,
                format!(
                    "function {} already exists in schema \"{}\"",
                    moved.signature(),
                    moved.name.schema
                ),
            );
        }
        self.store_routine(moved)
    }
}
