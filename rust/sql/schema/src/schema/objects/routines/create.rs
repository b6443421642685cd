//! CREATE [OR REPLACE] FUNCTION and PROCEDURE.

use std::sync::Arc;

use aurora_datum::{Declared, Error, Field, Result, SqlState, Type};
use aurora_sql_binder::{bind_parameter_default, bind_row_type};
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::routines::BodyForm;
use aurora_sql_catalog::{
    Language, Object, ObjectBody, PG_CATALOG, Parameter, ParameterMode, Routine, RoutineKind,
    is_removed_setting, no_relation,
};
use aurora_sql_syntax::error::{fail, undefined_object};
use aurora_sql_syntax::routines::{NewParameter, NewRoutine, RoutineOptions, TypeName};
use aurora_sql_syntax::tables::Persistence;
use aurora_sql_syntax::{SettingChange, name_parts};
use aurora_sql_system::settings::canonical_name;
use sqlparser::ast::DataType;

use super::{DUPLICATE_FUNCTION, INVALID_DEFINITION, invalid};
use crate::schema::Ddl;

const PARAMETERS_MAX: usize = 100;

fn language_of(new: &NewRoutine, form: BodyForm) -> Result<Language> {
    match (new.language.as_deref(), form == BodyForm::Quoted) {
        (Some("sql"), _) | (None, false) => Ok(Language::Sql),
        (None, true) => invalid("no language specified"),
        (Some("plpgsql"), true) => Ok(Language::PlPgSql),
        (Some("plpgsql"), false) => invalid("inline SQL function body only valid for language SQL"),
        (Some(name @ ("c" | "internal")), _) => Err(Error::unsupported(format_args!(
            "a function in language {name}"
        ))
        .with_hint("write it in SQL or PL/pgSQL")),
        (Some(name), _) => undefined_object("language", name),
    }
}

fn check_parameters(routine: &Routine) -> Result<()> {
    if routine.inputs().count() > PARAMETERS_MAX {
        return fail(
            SqlState("54023"),
            format!("functions cannot have more than {PARAMETERS_MAX} arguments"),
        );
    }
    for (at, own) in routine.parameters.iter().enumerate() {
        let earlier = |test: &dyn Fn(&Parameter) -> bool| routine.parameters[..at].iter().any(test);
        let is_passed = own.mode.is_input() || routine.kind == RoutineKind::Procedure;
        // An input and an output may share a name.
        let clashes = |of: &Parameter| {
            of.name == own.name
                && (of.mode.is_input() && own.mode.is_input()
                    || of.mode.is_output() && own.mode.is_output())
        };
        if !own.name.is_empty() && earlier(&clashes) {
            return invalid(format!(
                "parameter name \"{}\" used more than once",
                own.name
            ));
        } else if is_passed && earlier(&|of| of.mode == ParameterMode::Variadic) {
            return invalid("VARIADIC parameter must be the last input parameter");
        } else if own.mode == ParameterMode::Variadic && own.ty.element().is_none() {
            return invalid("VARIADIC parameter must be an array");
        } else if own.default.is_some() && !own.mode.is_input() {
            return invalid("only input parameters can have default values");
        } else if own.default.is_none() && is_passed && earlier(&|of| of.default.is_some()) {
            return invalid(
                "input parameters after one with a default value must also have defaults",
            );
        } else if matches!(
            own.ty,
            Declared::Any | Declared::Void | Declared::Trigger | Declared::Exact(Type::Unknown)
        ) || own.ty == Declared::Exact(Type::Record)
            && own.mode.is_input()
            && routine.language == Language::Sql
        {
            return invalid(format!(
                "a parameter cannot have type {}",
                own.ty.described().1
            ));
        }
        check_deducible(routine, own.ty)?;
    }
    Ok(())
}

/// Refuses a polymorphic type that no argument would decide.
pub(super) fn check_deducible(routine: &Routine, ty: Declared) -> Result<()> {
    use Declared as D;
    let is_range = |ty| {
        matches!(
            ty,
            D::Range | D::Multirange | D::CompatibleRange | D::CompatibleMultirange
        )
    };
    let is_simple = |ty| {
        matches!(
            ty,
            D::Element | D::NonArray | D::Enum | D::Array | D::Range | D::Multirange
        )
    };
    let decides = |of: &Parameter| {
        of.ty.is_polymorphic()
            && is_simple(of.ty) == is_simple(ty)
            && (is_range(of.ty) || !is_range(ty))
    };
    if !ty.is_polymorphic() || routine.inputs().any(decides) {
        return Ok(());
    }
    Err(
        Error::new(INVALID_DEFINITION, "cannot determine result data type").with_detail(format!(
            "No input determines the type {}.",
            ty.described().1
        )),
    )
}

fn result_of(routine: &Routine, written: Option<Declared>) -> Result<Declared> {
    let implied = match (&Vec::from_iter(routine.outputs())[..], routine.kind) {
        ([], RoutineKind::Procedure) => Some(Declared::Void),
        ([], _) => None,
        ([only], RoutineKind::Function) => Some(only.ty),
        _ => Some(Declared::Exact(Type::Record)),
    };
    match implied.or(written) {
        None => invalid("function result type must be specified"),
        Some(ty) if written.is_some_and(|of| of.oid() != ty.oid()) => invalid(format!(
            "function result type must be {} because of OUT parameters",
            ty.described().1
        )),
        Some(Declared::Trigger) if routine.language == Language::Sql => {
            invalid("SQL functions cannot return type trigger")
        }
        Some(Declared::Trigger) if routine.inputs().count() > 0 => {
            invalid("trigger functions cannot have declared arguments")
        }
        Some(ty @ (Declared::Any | Declared::Exact(Type::Unknown))) => invalid(format!(
            "a function cannot return type {}",
            ty.described().1
        )),
        Some(ty) => check_deducible(routine, ty).map(|()| ty),
    }
}

/// Stored calls rely on a routine's result, and on the names and defaults of its parameters.
fn check_replacement(object: &Object, old: &Routine, new: &Routine) -> Result<()> {
    let result = |of: &Routine| {
        let fields = of
            .outputs()
            .filter(|_| of.result == Declared::Exact(Type::Record));
        (
            of.result.oid(),
            of.returns_set,
            Vec::from_iter(fields.map(|field| (field.name.clone(), field.ty.oid()))),
        )
    };
    let pairs = || old.inputs().zip(new.inputs());
    let message = if old.kind != new.kind {
        return fail(SqlState::WRONG_OBJECT_TYPE, "cannot change routine kind");
    } else if result(old) != result(new) {
        "cannot change return type of existing function".to_owned()
    } else if let Some((was, _)) =
        pairs().find(|(was, is)| !was.name.is_empty() && was.name != is.name)
    {
        format!("cannot change name of input parameter \"{}\"", was.name)
    } else if pairs().any(|(was, is)| was.default.is_some() && is.default.is_none()) {
        "cannot remove parameter defaults from existing function".to_owned()
    } else {
        return Ok(());
    };
    let hint = format!(
        "Use DROP {} {} first.",
        old.kind.to_string().to_ascii_uppercase(),
        object.signature()
    );
    Err(Error::new(INVALID_DEFINITION, message).with(Field::Hint, hint))
}

impl Ddl<'_> {
    pub(super) fn create_routine(&self, kind: RoutineKind, new: &NewRoutine) -> Result<()> {
        let name = self.new_relation_name(&new.name, Persistence::Permanent)?;
        let routine = Arc::new(self.routine_of(kind, new)?);
        let draft = Object::new(0, name, ObjectBody::Routine(routine.clone()));
        self.allow_format_13()?;
        match self.namesake(&draft)? {
            None => self.create_object(draft.name.clone(), |_| Ok(draft.body.clone()))?,
            Some(old) if new.replaces => {
                let (object, old) = self.lock_routine(&old)?;
                check_replacement(&object, &old, &routine)?;
                self.store_routine(&object.with_body(draft.body.clone()))?;
            }
            Some(_) => {
                return fail(
                    DUPLICATE_FUNCTION,
                    format!(
                        "function \"{}\" already exists with same argument types",
                        draft.name.name
                    ),
                );
            }
        }
        // The routine exists by now, so its body can call it.
        match self.settings.show("check_function_bodies")? == "on"
            && routine.form == BodyForm::Quoted
        {
            true => self.check_body(&draft, &routine),
            false => Ok(()),
        }
    }

    fn routine_of(&self, kind: RoutineKind, new: &NewRoutine) -> Result<Routine> {
        let mut routine = match &new.body {
            _ if kind == RoutineKind::Aggregate => {
                Routine::new(kind, Language::Internal, "aggregate_dummy".to_owned())
            }
            Some((form, source)) => Routine {
                form: *form,
                ..Routine::new(kind, language_of(new, *form)?, source.clone())
            },
            None => return invalid("no function body specified"),
        };
        routine.parameters = new
            .parameters
            .iter()
            .map(|of| self.new_parameter(of))
            .collect::<Result<_>>()?;
        routine.returns_set = new.returns_set;
        check_parameters(&routine)?;
        self.apply_options(&mut routine, &new.options)?;
        if kind == RoutineKind::Aggregate {
            return self.with_aggregation(routine, &new.aggregate);
        }
        routine.result = result_of(
            &routine,
            new.result
                .as_ref()
                .map(|of| self.declared(of))
                .transpose()?,
        )?;
        if routine.form != BodyForm::Quoted {
            self.store_body(new.name.last().map_or("", String::as_str), &mut routine)
                .map_err(Error::without_position)?;
        }
        Ok(routine)
    }

    pub(super) fn new_parameter(&self, written: &NewParameter) -> Result<Parameter> {
        let ty = self.declared(&written.ty)?;
        let stored = |text: &String| self.parameter_default(text, ty);
        Ok(Parameter {
            name: written.name.clone(),
            mode: written.mode,
            ty,
            default: written
                .default
                .as_ref()
                .map(stored)
                .transpose()
                .map_err(Error::without_position)?,
        })
    }

    /// The stored text of a parameter's default.
    pub(in crate::schema) fn parameter_default(&self, text: &str, ty: Declared) -> Result<String> {
        let text = self.binding(|names| bind_parameter_default(names, text, ty))?;
        self.with_oids(&self.with_qualified_types(&text)?)
    }

    /// The type of a parameter or a result. As in PostgreSQL, a length or a precision is ignored.
    pub(super) fn declared(&self, written: &TypeName) -> Result<Declared> {
        let row_type = |parts: &[String]| self.binding(|names| bind_row_type(names, parts));
        let data_type = match written {
            TypeName::Plain(data_type) => data_type,
            TypeName::OfColumn(path) => {
                let (table, column) = path.split_at(path.len() - 1);
                let composite = self
                    .objects()?
                    .find_type(self.path(), table)?
                    .and_then(|of| of.as_type());
                let row = row_type(table)?
                    .or(composite)
                    .ok_or_else(|| no_relation(&table.join(".")))?;
                let field = row
                    .fields()
                    .unwrap_or_default()
                    .iter()
                    .find(|of| of.name == column[0]);
                return field
                    .map(|of| Declared::Exact(of.ty))
                    .ok_or_else(|| no_column_in(row.name(), &column[0]));
            }
        };
        let name = match data_type {
            DataType::Custom(name, _) => name_parts(name)?.join("."),
            other => other.to_string().to_ascii_lowercase(),
        };
        let name = name.trim_start_matches(&format!("{PG_CATALOG}."));
        aurora_sql_syntax::refuse(&[(
            ["cstring", "event_trigger", "internal"].contains(&name),
            &format!("type {name}"),
        )])?;
        if let Some(pseudo) = Declared::pseudo(name) {
            return Ok(pseudo);
        }
        let defined = |parts: &[String]| match self.objects()?.find_type(self.path(), parts)? {
            Some(object) => Ok(self.share_type(object)?.type_called(parts)),
            None => row_type(parts),
        };
        Ok(Declared::Exact(
            aurora_sql_syntax::type_of(data_type, &defined)?.0,
        ))
    }

    pub(super) fn apply_options(
        &self,
        routine: &mut Routine,
        options: &RoutineOptions,
    ) -> Result<()> {
        let RoutineOptions {
            volatility,
            is_strict,
            is_security_definer,
            is_leakproof,
            parallel,
            cost,
            rows,
            settings,
        } = options;
        if routine.kind == RoutineKind::Procedure
            && (volatility.is_some()
                || is_strict.or(*is_leakproof).is_some()
                || parallel.is_some()
                || cost.or(*rows).is_some())
        {
            return invalid("invalid attribute in procedure definition");
        } else if rows.is_some() && !routine.returns_set {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "ROWS is not applicable when function does not return a set",
            );
        } else if *is_leakproof == Some(true) {
            self.require_superuser("a leakproof function")?;
        }
        routine.volatility = volatility.unwrap_or(routine.volatility);
        routine.is_strict = is_strict.unwrap_or(routine.is_strict);
        routine.is_security_definer = is_security_definer.unwrap_or(routine.is_security_definer);
        routine.is_leakproof = is_leakproof.unwrap_or(routine.is_leakproof);
        routine.parallel = parallel.unwrap_or(routine.parallel);
        (routine.cost, routine.rows) = (cost.or(routine.cost), rows.or(routine.rows));
        for change in settings {
            let (name, value) = match change {
                SettingChange::Set(name, value) => (name, value.clone()),
                SettingChange::FromCurrent(name) => (name, Some(self.settings.show(name)?)),
                SettingChange::ResetAll => {
                    routine.settings.clear();
                    continue;
                }
            };
            if is_removed_setting(name) {
                continue;
            }
            self.check_setting(name, value.as_deref())?;
            let name = canonical_name(name).unwrap_or(name).to_owned();
            routine.settings.retain(|(own, _)| *own != name);
            routine.settings.extend(value.map(|value| (name, value)));
        }
        Ok(())
    }
}
