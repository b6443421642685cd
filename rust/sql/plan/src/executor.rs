//! What binding and planning need of the executor.
//!
//! They compute constants, and even a constant may call a user's function, which only the executor can run. The executor
//! is built on plans, so it installs itself here when the process starts.

use std::sync::OnceLock;

use aurora_datum::{Context, Datum, Function, Resolved, Result, Type, resolve_among};

use crate::plan::Expr;

/// Computes an expression for a row, whose values are in the first slots.
pub type Evaluate<'a, 'e> = dyn FnMut(&'e Expr, &[Datum]) -> Result<Datum> + 'a;

/// Computes expressions that have no tables, parameters or subqueries.
pub trait Executor: Sync {
    /// The functions that need the database or the session, sorted by name.
    fn functions(&self) -> &'static [Function];

    /// Lets `work` compute many expressions, as a statement would.
    fn evaluating<'e>(
        &self,
        slot_count: usize,
        context: &Context,
        work: &mut dyn FnMut(&mut Evaluate<'_, 'e>) -> Result<()>,
    ) -> Result<()>;

    /// Computes an expression that needs no slots and no context, without the cost of starting a statement.
    fn evaluate_alone(&self, expr: &Expr) -> Result<Datum>;
}

static EXECUTOR: OnceLock<&dyn Executor> = OnceLock::new();

/// Call it before the process binds a statement. Later calls change nothing.
pub fn install_executor(executor: &'static dyn Executor) {
    EXECUTOR.get_or_init(|| executor);
}

/// The one that [`install_executor`] was given.
pub fn executor() -> &'static dyn Executor {
    *EXECUTOR
        .get()
        .expect("the process installs an executor before it uses SQL")
}

/// The value of an expression without tables, parameters or subqueries.
pub fn evaluate_constant(expr: &Expr, slot_count: usize, context: &Context) -> Result<Datum> {
    let mut value = Datum::Null;
    executor().evaluating(slot_count, context, &mut |evaluate| {
        value = evaluate(expr, &[])?;
        Ok(())
    })?;
    Ok(value)
}

/// The executor's functions that need only the settings of a session, so that a check can call them.
pub fn session_functions() -> impl Iterator<Item = &'static Function> {
    const NAMES: [&str; 5] = [
        "current_role",
        "current_setting",
        "current_user",
        "session_user",
        "user",
    ];
    let all = executor().functions();
    all.iter().filter(|of| NAMES.contains(&of.name))
}

/// The executor's functions with this name.
pub fn external_overloads(name: &str) -> &'static [Function] {
    let all = executor().functions();
    let rest = &all[all.partition_point(|function| function.name < name)..];
    &rest[..rest.partition_point(|function| function.name == name)]
}

/// Resolves a call, if one of the executor's functions has its name.
pub fn resolve_external(name: &str, arguments: &[Type]) -> Option<Result<Resolved>> {
    let overloads = external_overloads(name);
    (!overloads.is_empty()).then(|| resolve_among(overloads, name, arguments))
}
