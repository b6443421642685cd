//! The state of one group or frame, for the aggregates that are computed on the statement's own thread.

use aurora_datum::{Accumulator, Datum, Result};
use aurora_sql_plan::{Expr, Fold};

use crate::execute::env::Env;
use crate::execute::rows::restore;

pub(in crate::execute) enum Running<'p> {
    BuiltIn(Box<dyn Accumulator>),
    /// A user's aggregate. It has no state before the first row, unless it declares an initial one.
    Defined(&'p Fold, Option<Datum>),
}

impl<'p> Running<'p> {
    /// `arguments` are those of the call. They decide whether `built_in` is used.
    pub fn new(
        env: &mut Env<'_, 'p>,
        built_in: Box<dyn Accumulator>,
        arguments: &'p [Expr],
    ) -> Result<Running<'p>> {
        let Some(fold) = Fold::of(arguments) else {
            return Ok(Running::BuiltIn(built_in));
        };
        let initial = env.value(&fold.initial)?;
        Ok(Running::Defined(
            fold,
            (!initial.is_null()).then_some(initial),
        ))
    }

    #[inline]
    pub fn add(&mut self, env: &mut Env<'_, 'p>, arguments: &[Datum]) -> Result<()> {
        match (self, arguments) {
            (Running::BuiltIn(state), _) => state.add(&env.run.context, arguments),
            (Running::Defined(fold, state), [Datum::Record(row)]) => {
                advance(env, fold, state, &row.values)
            }
            _ => Ok(()),
        }
    }

    /// See [`Accumulator::remove_oldest`].
    pub fn remove_oldest(&mut self, arguments: &[Datum]) -> bool {
        match self {
            Running::BuiltIn(state) => state.remove_oldest(arguments),
            Running::Defined(..) => false,
        }
    }

    pub fn result(&self, env: &mut Env<'_, 'p>) -> Result<Datum> {
        match *self {
            Running::BuiltIn(ref state) => state.result(&env.run.context),
            Running::Defined(fold, ref state) => {
                env.slots[fold.state] = state.clone().unwrap_or_default();
                env.value(&fold.result)
            }
        }
    }
}

fn advance<'p>(
    env: &mut Env<'_, 'p>,
    fold: &'p Fold,
    state: &mut Option<Datum>,
    arguments: &[Datum],
) -> Result<()> {
    if fold.is_strict && arguments.iter().any(Datum::is_null) {
        return Ok(());
    }
    *state = match state.take() {
        None if fold.is_strict => arguments.first().cloned(),
        before => {
            env.slots[fold.state] = before.unwrap_or_default();
            restore(env.slots, &fold.arguments, arguments);
            Some(env.value(&fold.step)?)
        }
    };
    Ok(())
}
