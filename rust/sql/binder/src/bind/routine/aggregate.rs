//! The aggregates that users make from functions. [`Fold`] says how they are planned.

use aurora_datum::{Body, Datum, Declared, Result, SqlState, Type};
use aurora_sql_catalog::RoutineKind;
use aurora_sql_catalog::routines::{Aggregation, Callee};
use aurora_sql_plan::{Derivation, Expr, Fold, RoutineCall, WindowFunction};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::routines::routine_mark;
use sqlparser::ast;

use super::choice::Given;
use super::instance::Instance;
use super::{call_expr, check_callable};
use crate::bind::function::{Call, resolve};
use crate::bind::{Binder, Namespace};

const COLLECTOR: &str = "array_agg";

/// A call of a function that an aggregate is made from.
pub struct Support {
    pub callee: Callee,
    pub value: Expr,
    pub result: Declared,
    pub is_strict: bool,
}

/// Finds the function that CREATE AGGREGATE names.
pub fn bind_support(names: &Namespace<'_>, parts: &[String], types: &[Type]) -> Result<Support> {
    let mut binder = Binder::new("", Some(names));
    let arguments = types
        .iter()
        .map(|ty| Expr::slot(binder.new_slot("argument"), ty.base()))
        .collect();
    binder.support(parts, arguments)
}

fn not_scalar<T>(name: &str) -> Result<T> {
    fail(
        SqlState::DATATYPE_MISMATCH,
        format!("function {name} returns a set or is an aggregate; name a plain function"),
    )
}

impl Binder<'_> {
    fn support(&mut self, parts: &[String], arguments: Vec<Expr>) -> Result<Support> {
        let (routines, given) = (self.routines_named(parts)?, Given::of(arguments));
        let name = parts.last().map_or("", String::as_str);
        let Some(fit) = self.choose(parts, routines, &given, RoutineKind::Function)? else {
            return self.built_in_support(name, given.values);
        };
        let routine = fit.routine();
        if routine.returns_set || routine.kind == RoutineKind::Aggregate {
            return not_scalar(name);
        }
        let (callee, result, is_strict) = (
            Callee::Routine(fit.object.oid),
            routine.result,
            routine.is_strict,
        );
        let instance = self.instantiate(fit, given)?;
        check_callable(&instance.call)?;
        Ok(Support {
            callee,
            value: self.call_or_body(instance),
            result,
            is_strict,
        })
    }

    fn built_in_support(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Support> {
        if let Some(value) = self.operator_by_name(name, &arguments)? {
            return Ok(Support {
                callee: Callee::BuiltIn(name.to_owned()),
                result: Declared::Exact(value.ty),
                value,
                is_strict: true,
            });
        }
        let resolved = resolve(name, &arguments)?;
        let function = resolved.function;
        if !matches!(function.body, Body::Scalar(_) | Body::External(_)) {
            return not_scalar(name);
        }
        Ok(Support {
            callee: Callee::BuiltIn(name.to_owned()),
            value: self.call(name, arguments)?,
            result: Declared::pseudo(&function.result_type().1)
                .unwrap_or(Declared::Exact(resolved.result)),
            is_strict: function.strict,
        })
    }

    fn stored_support(&mut self, callee: &Callee, arguments: Vec<Expr>) -> Result<Support> {
        match callee {
            Callee::BuiltIn(name) => self.built_in_support(name, arguments),
            Callee::Routine(oid) => {
                self.support(&[routine_mark(*oid), "support".to_owned()], arguments)
            }
        }
    }

    pub(super) fn fold(
        &mut self,
        parts: &Aggregation,
        ty: Type,
        call: &RoutineCall,
    ) -> Result<Fold> {
        self.apart(|binder| {
            let (state, ty) = (binder.new_slot("state"), ty.base());
            let collation = call.collation.map(Derivation::Implicit).unwrap_or_default();
            let input = |slot, ty| Expr::slot(slot, ty).derived(collation);
            let (mut inputs, mut arguments) = (vec![input(state, ty)], Vec::new());
            let mut final_inputs = inputs.clone();
            for own in &call.parameters {
                let slot = binder.new_slot("argument");
                arguments.push(slot);
                inputs.push(input(slot, own.base()));
                final_inputs.extend(parts.finish_takes_arguments.then(|| Expr::null(own.base())));
            }
            let step = binder.stored_support(&parts.transition, inputs)?;
            let result = match &parts.finish {
                Some(callee) => binder.stored_support(callee, final_inputs)?.value,
                None => Expr::slot(state, ty),
            };
            // The creator of the aggregate has needed the privileges on these functions.
            binder.needs.privileges.clear();
            let initial = parts.initial.as_deref().map_or(Datum::Null, Datum::text);
            Ok(Fold {
                state,
                arguments,
                initial: binder.cast(Expr::constant(initial, Type::Unknown), ty)?,
                step: binder.expect(step.value, ty, "an aggregate's state")?,
                is_strict: step.is_strict,
                result: binder.expect(result, call.result.base(), "an aggregate's result")?,
            })
        })
    }

    pub(super) fn defined_aggregate(
        &mut self,
        instance: Instance,
        written: &Call<'_>,
        window: Option<&ast::WindowType>,
    ) -> Result<Expr> {
        let ty = instance.call.result.base();
        let collation = Derivation::of_all(&instance.arguments);
        let packed = vec![Expr::new(
            call_expr(instance.call, instance.arguments).kind,
            Type::Record,
        )];
        let call = Call {
            name: COLLECTOR.to_owned(),
            ..*written
        };
        let value = match window {
            None => self.aggregate(&call, packed)?,
            Some(window) => {
                let function = WindowFunction::Aggregate(resolve(COLLECTOR, &packed)?.function);
                self.over_window(&call, window, |_| Ok((function, packed, ty)))?
            }
        };
        Ok(Expr { ty, ..value }.derived(collation))
    }
}
