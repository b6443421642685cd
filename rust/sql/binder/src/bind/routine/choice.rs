//! Chooses among the overloads of a name, built-in ones included.

use std::sync::Arc;

use aurora_datum::{Declared, Modifier, Result, SqlState, Type, choose_overload, no_overload};
use aurora_sql_catalog::{Object, ParameterMode, Routine, RoutineKind};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::routines::marked_routine;
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr};

use crate::bind::function::resolve;
use crate::bind::{Binder, syntax_error};

/// The arguments of a call, in the order in which they are written.
#[derive(Default)]
pub(super) struct Given {
    pub values: Vec<Expr>,
    /// The names of the last ones.
    names: Vec<String>,
    /// Whether the last has the keyword VARIADIC.
    has_array: bool,
}

impl Given {
    pub fn of(values: Vec<Expr>) -> Given {
        Given {
            values,
            ..Given::default()
        }
    }

    fn is_plain(&self) -> bool {
        self.names.is_empty() && !self.has_array
    }

    pub fn into_plain(self) -> Option<Vec<Expr>> {
        self.is_plain().then_some(self.values)
    }

    fn unnamed(&self) -> usize {
        self.values.len() - self.names.len()
    }

    /// Each argument as an error shows it.
    pub fn described(&self) -> Vec<String> {
        let describe = |(at, value): (usize, &Expr)| match at.checked_sub(self.unnamed()) {
            Some(named) => format!("{} => {}", self.names[named], value.ty),
            None => value.ty.to_string(),
        };
        self.values.iter().enumerate().map(describe).collect()
    }
}

/// A routine that takes the number and the names of a call's arguments.
pub(super) struct Fit {
    pub object: Arc<Object>,
    /// The position of each argument's parameter.
    pub targets: Vec<usize>,
    /// Whether the last arguments become the elements of a VARIADIC array.
    pub packs: bool,
}

impl Fit {
    pub fn of(object: Arc<Object>, given: &Given) -> Option<Fit> {
        let routine = object.as_routine()?;
        let all = &routine.parameters;
        // CALL also lists the outputs.
        let listed = Vec::from_iter(
            (0..all.len())
                .filter(|at| all[*at].mode.is_input() || routine.kind == RoutineKind::Procedure),
        );
        let variadic = listed
            .last()
            .filter(|at| all[**at].mode == ParameterMode::Variadic && !given.has_array);
        let mut targets: Vec<usize> = (0..given.unnamed())
            .map(|at| listed.get(at).or(variadic).copied())
            .collect::<Option<_>>()?;
        for name in &given.names {
            let target = listed.iter().find(|at| {
                all[**at].name == *name && !targets.contains(at) && Some(*at) != variadic
            })?;
            targets.push(*target);
        }
        let is_complete = listed
            .iter()
            .all(|at| targets.contains(at) || all[*at].default.is_some());
        let packs = variadic.is_some_and(|at| targets.contains(at));
        is_complete.then_some(Fit {
            object,
            targets,
            packs,
        })
    }

    pub fn routine(&self) -> &Routine {
        self.object
            .as_routine()
            .expect("only a routine fits a call")
    }

    /// The type that an argument for a parameter must have.
    pub fn wanted(&self, target: usize, declared: Declared) -> Declared {
        let is_packed =
            self.packs && self.routine().parameters[target].mode == ParameterMode::Variadic;
        declared.element().filter(|_| is_packed).unwrap_or(declared)
    }
}

pub(super) fn without_domain(declared: Declared) -> Declared {
    declared
        .exact()
        .map_or(declared, |ty| Declared::Exact(ty.base()))
}

fn without_variadic<'t>(tree: &'t ast::Expr, has_keyword: &mut bool) -> &'t ast::Expr {
    match tree {
        ast::Expr::Prefixed { prefix, value } if prefix.value == "VARIADIC" => {
            *has_keyword = true;
            value
        }
        _ => tree,
    }
}

impl Binder<'_> {
    pub(super) fn given(&mut self, arguments: &[FunctionArg]) -> Result<Given> {
        let mut given = Given::default();
        for argument in arguments {
            if given.has_array {
                return syntax_error(
                    "VARIADIC can stand only before the last argument of a function",
                );
            }
            let (name, value) = match argument {
                FunctionArg::Unnamed(value) => (None, value),
                FunctionArg::Named { name, arg, .. } => (Some(name_of(name)), arg),
                FunctionArg::ExprNamed { name, arg, .. } => {
                    match without_variadic(name, &mut given.has_array) {
                        ast::Expr::Identifier(name) => (Some(name_of(name)), arg),
                        _ => return syntax_error("syntax error at or near \"=>\""),
                    }
                }
            };
            match name {
                None if given.names.is_empty() => {}
                None => return syntax_error("positional argument cannot follow named argument"),
                Some(name) if given.names.contains(&name) => {
                    return syntax_error(format!("argument name \"{name}\" used more than once"));
                }
                Some(name) => given.names.push(name),
            }
            match value {
                FunctionArgExpr::Expr(tree) => given
                    .values
                    .push(self.expr(without_variadic(tree, &mut given.has_array))?),
                FunctionArgExpr::Wildcard if arguments.len() > 1 || !given.names.is_empty() => {
                    return syntax_error("syntax error at or near \"*\"");
                }
                other => given
                    .values
                    .extend(self.written_arguments(&[FunctionArg::Unnamed(other.clone())])?),
            }
        }
        Ok(given)
    }

    /// Whether the search for a name finds a routine no later than the schema of an extension.
    fn hides_extension(
        &self,
        parts: &[String],
        routine: &Object,
        extension: Option<&str>,
    ) -> Result<bool> {
        let (Some(names), Some(extension)) = (self.routines.names, extension) else {
            return Ok(false);
        };
        let installed = names.objects.extension(&names.path.database, extension);
        let candidates = names.objects.candidates(names.path, parts)?;
        let position = |of: &Object| {
            candidates
                .iter()
                .position(|name| name.schema == of.name.schema)
        };
        Ok(installed
            .and_then(|of| position(of))
            .is_none_or(|theirs| position(routine) <= Some(theirs)))
    }

    /// The routine that a call means, or `None` for a built-in function. `routines` are in the order of the search.
    pub(super) fn choose(
        &mut self,
        parts: &[String],
        routines: Vec<Arc<Object>>,
        given: &Given,
        kind: RoutineKind,
    ) -> Result<Option<Fit>> {
        let written = Vec::from_iter(parts.iter().map(|part| ast::Ident::with_quote('"', part)));
        let built_in = self
            .function_name(&written.into())
            .and_then(|name| resolve(&name, &given.values))
            .ok()
            // A mark names its routine, although an extension may have a function like it.
            .filter(|_| marked_routine(parts).is_none());
        let extension = built_in.as_ref().and_then(|of| of.function.extension);
        let mut candidates: Vec<(Vec<Declared>, Option<Fit>)> = Vec::new();
        // As in SQLite, a function of the embedding program replaces a built-in one.
        let is_of_host = routines
            .iter()
            .filter_map(|of| of.as_routine())
            .any(|of| of.code.is_some());
        if let Some(resolved) = built_in
            .as_ref()
            .filter(|_| given.is_plain() && !is_of_host)
        {
            candidates.push((
                (0..given.values.len())
                    .map(|at| resolved.function.parameter(at))
                    .collect(),
                None,
            ));
        }
        let mut ambiguous = Vec::new();
        for fit in routines
            .into_iter()
            .filter_map(|object| Fit::of(object, given))
        {
            let wanted = |at: &usize| {
                Ok(fit.wanted(
                    *at,
                    self.present_type(&fit.object, fit.routine().parameters[*at].ty)?,
                ))
            };
            let list: Vec<Declared> = fit.targets.iter().map(wanted).collect::<Result<_>>()?;
            // Of two with the same types, the earlier schema wins, and then the one that needs no VARIADIC.
            match candidates.iter_mut().find(|(known, _)| *known == list) {
                None => candidates.push((list, Some(fit))),
                Some((_, Some(known))) if known.object.name == fit.object.name => {
                    match (known.packs, fit.packs) {
                        (true, false) => *known = fit,
                        (false, true) => {}
                        _ => ambiguous.push(known.object.oid),
                    }
                }
                Some((_, known @ None))
                    if self.hides_extension(parts, &fit.object, extension)? =>
                {
                    *known = Some(fit)
                }
                Some(_) => {}
            }
        }
        let types: Vec<Type> = given
            .values
            .iter()
            .map(|value| self.argument_type(value))
            .collect();
        let declared =
            Vec::from_iter(
                given.values.iter().zip(&types).map(|(value, ty)| {
                    Declared::Exact(value.shape.declared(*ty, Modifier::None).0)
                }),
            );
        let lists = Vec::from_iter(
            candidates
                .iter()
                .map(|(list, _)| Vec::from_iter(list.iter().copied().map(without_domain))),
        );
        let exact = candidates.iter().position(|(list, _)| *list == declared);
        let chosen = exact.map_or_else(
            || choose_overload(&Vec::from_iter(lists.iter().map(Vec::as_slice)), &types),
            Ok,
        );
        let fault = |state| {
            Err(no_overload(
                state,
                &kind.to_string(),
                &parts.join("."),
                &given.described(),
            ))
        };
        match chosen.map(|at| candidates.swap_remove(at).1) {
            Ok(Some(fit)) if ambiguous.contains(&fit.object.oid) => {
                fault(SqlState::AMBIGUOUS_FUNCTION)
            }
            Ok(fit) => Ok(fit),
            // The name may also be that of a cast or a window function, or a built-in function may take named arguments.
            Err(SqlState::UNDEFINED_FUNCTION)
                if kind == RoutineKind::Function
                    && (built_in.is_some() || parts.len() == 1 && given.is_plain()) =>
            {
                Ok(None)
            }
            Err(state) => fault(state),
        }
    }
}
