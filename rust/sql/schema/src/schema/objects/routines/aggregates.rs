//! CREATE AGGREGATE.

use aurora_datum::{Datum, Declared, Error, Result, SqlState, Type, Volatility};
use aurora_sql_binder::{Support, bind_support};
use aurora_sql_catalog::routines::{Aggregation, Callee};
use aurora_sql_catalog::{Guarded, Routine};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::routines::NewAggregate;

use super::create::check_deducible;
use super::invalid;
use crate::schema::Ddl;

/// The type with which the functions of an aggregate are looked up. A polymorphic type is tried with `uuid`, which has no
/// implicit casts, so that it finds polymorphic functions.
fn sample(declared: Declared) -> Result<Type> {
    match declared {
        Declared::Exact(ty) => Ok(ty.base()),
        Declared::Element
        | Declared::NonArray
        | Declared::Compatible
        | Declared::CompatibleNonArray => Ok(Type::Uuid),
        Declared::Array | Declared::CompatibleArray => Ok(Type::Array(&Type::Uuid)),
        other => Err(Error::unsupported(format_args!(
            "an aggregate with type {}",
            other.described().1
        ))),
    }
}

impl Ddl<'_> {
    fn support(&self, name: &[String], types: &[Type]) -> Result<Support> {
        let support = self.binding(|names| bind_support(names, name, types))?;
        if let Callee::Routine(oid) = support.callee
            && let Some(object) = self.objects()?.get(oid)
        {
            self.authority()?
                .require(Guarded::Object(object.clone()), Privileges::EXECUTE)?;
        }
        Ok(support)
    }

    pub(super) fn with_aggregation(
        &self,
        mut routine: Routine,
        written: &NewAggregate,
    ) -> Result<Routine> {
        let (Some(state), Some(name)) = (&written.state, &written.transition) else {
            return invalid("an aggregate needs SFUNC and STYPE");
        };
        if routine
            .parameters
            .iter()
            .any(|of| of.mode.is_output() || of.default.is_some())
        {
            return Err(Error::unsupported(
                "an output or a default among an aggregate's parameters",
            ));
        }
        let state = self.declared(state)?;
        check_deducible(&routine, state)?;
        let declared = Vec::from_iter([state].into_iter().chain(routine.inputs().map(|of| of.ty)));
        let types: Vec<Type> = declared
            .iter()
            .copied()
            .map(sample)
            .collect::<Result<_>>()?;
        let transition = self.support(name, &types)?;
        if transition.value.ty != types[0] {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!(
                    "return type of transition function {} is not {}",
                    name.join("."),
                    state.described().1
                ),
            );
        }
        match (&written.initial, state) {
            (Some(text), Declared::Exact(ty)) => drop(Datum::parse(self.context, text, ty.base())?),
            (None, _) if transition.is_strict && types.get(1) != Some(&types[0]) => {
                return invalid(
                    "the first value cannot become the state of this strict transition function; give INITCOND",
                );
            }
            _ => {}
        }
        let optional = |name: &Option<Vec<String>>, types: &[Type]| {
            name.as_ref()
                .map(|name| self.support(name, types))
                .transpose()
        };
        let count = if written.finish_takes_arguments {
            types.len()
        } else {
            1
        };
        let finish = optional(&written.finish, &types[..count])?;
        routine.result = match &finish {
            None => state,
            Some(of)
                if of.result.is_polymorphic()
                    && !declared[..count].iter().any(|ty| ty.is_polymorphic()) =>
            {
                Declared::Exact(of.value.ty)
            }
            Some(of) => of.result,
        };
        check_deducible(&routine, routine.result)?;
        routine.volatility = Volatility::Immutable;
        routine.aggregation = Some(Aggregation {
            state,
            initial: written.initial.clone(),
            transition: transition.callee,
            finish: finish.map(|of| of.callee),
            finish_takes_arguments: written.finish_takes_arguments,
            combine: optional(&written.combine, &[types[0]; 2])?.map(|of| of.callee),
        });
        Ok(routine)
    }
}
