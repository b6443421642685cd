//! Calls of the functions, procedures and aggregates that users define.
//!
//! | module | contents |
//! |---|---|
//! | `choice` | which overload a call means |
//! | `instance` | the types and the arguments of that overload |
//! | `inline` | replaces the call of a simple SQL function by its body |
//! | `aggregate` | the steps of an aggregate |
//! | `operations` | the operators and casts of users |
//! | `sets` | calls in FROM, and sets in a select list |
//! | `batches` | functions of the embedding program that take many rows at once |
//! | `definition` | checks the parts of a new routine |

mod aggregate;
mod batches;
mod call;
mod choice;
mod definition;
mod inline;
mod instance;
mod operations;
mod sets;

use std::sync::Arc;

use aurora_datum::{Declared, Error, Field, Result, SqlState, Volatility};
use aurora_sql_catalog::error::not_an_aggregate;
use aurora_sql_catalog::{Object, RoutineKind};
use aurora_sql_plan::{Expr, ExprKind, RoutineCall, Shape};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_parts;
use aurora_sql_syntax::routines::marked_routine;
use sqlparser::ast;

pub use aggregate::{Support, bind_support};
pub use definition::{
    bind_body_statement, bind_parameter_default, bind_row_type, stored_body_statement,
};
pub(super) use instance::{row_oid, row_type_of};

use crate::bind::function::Call;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Namespace, syntax_error};
use instance::Instance;

/// The binder's state for calls of routines.
#[derive(Default)]
pub(super) struct Routines<'a> {
    /// It is also set in stored defaults and domains, whose only names are marked routines.
    pub names: Option<&'a Namespace<'a>>,
    /// The arguments of a call that has turned out to be built in, with the address of their trees. Binding them again would
    /// take exponential time in nested calls.
    pub bound: Option<(usize, Vec<Expr>)>,
    /// Whether the text is a part of an expression that a table will store.
    is_for_table: bool,
    /// Whether any user has defined an operator or a cast.
    pub has_operations: bool,
    /// Whether the statement calls a function of the embedding program.
    calls_host: bool,
    /// The number of bodies and defaults that enclose the text, and the number of all so far.
    pub depth: usize,
    expansions: usize,
}

impl<'a> Routines<'a> {
    pub fn new(names: Option<&'a Namespace<'a>>) -> Routines<'a> {
        Routines {
            names,
            has_operations: names.is_some_and(|names| names.objects.operations().next().is_some()),
            ..Routines::default()
        }
    }
}

/// A procedure, the values of its inputs, and the position of each parameter among the written arguments.
pub(super) type ProcedureCall = (Arc<RoutineCall>, Vec<Expr>, Vec<Option<usize>>);

fn call_expr(call: RoutineCall, arguments: Vec<Expr>) -> Expr {
    let (ty, domain) = (call.result.base(), call.result.scalar_domain());
    let is_void = call.routine().result == Declared::Void;
    Expr::new(ExprKind::Routine(Arc::new(call), arguments), ty).with_shape(Shape {
        domain,
        is_void,
        ..Shape::default()
    })
}

/// Refuses a routine that no expression can call.
fn check_callable(call: &RoutineCall) -> Result<()> {
    match (call.routine().kind, call.routine().result) {
        (RoutineKind::Procedure, _) => {
            let message = format!("{} is a procedure", call.object.signature());
            Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message)
                .with(Field::Hint, "To call a procedure, use CALL."))
        }
        (RoutineKind::Operator | RoutineKind::Cast, _) => fail(
            SqlState::WRONG_OBJECT_TYPE,
            "an operator or a cast cannot be called by name; call its function",
        ),
        (_, Declared::Trigger) => fail(
            SqlState::FEATURE_NOT_SUPPORTED,
            "trigger functions can only be called as triggers",
        ),
        _ => Ok(()),
    }
}

impl<'a> Binder<'a> {
    /// The routines that a name may stand for. In stored text, a name without a mark is that of a built-in function.
    fn routines_named(&mut self, parts: &[String]) -> Result<Vec<Arc<Object>>> {
        let (is_marked, is_stored) = (marked_routine(parts).is_some(), self.is_in_stored_text());
        let Some(names) = self
            .routines
            .names
            .filter(|_| !self.is_mysql() && (is_marked || !is_stored))
        else {
            return Ok(Vec::new());
        };
        if let (Some(host), [name], 0) = (names.host_functions, parts, self.routines.depth)
            && let own @ [_, ..] = &host.named(name)[..]
        {
            return Ok(own.to_vec());
        }
        let found = names.objects.routines(names.path, parts)?;
        if !is_marked {
            names.objects.check_schema(names.path, parts)?;
        }
        // Anybody can write a mark.
        if is_marked
            && !is_stored
            && let Some(object) = found.first()
        {
            self.need_schema_of(&object.name);
        }
        Ok(found)
    }

    /// The routine of a written call, unless that is a call of a built-in function.
    fn written_call(
        &mut self,
        name: &ast::ObjectName,
        arguments: &[ast::FunctionArg],
        clause: Clause,
    ) -> Result<Option<Instance>> {
        let parts = name_parts(name)?;
        let routines = self.routines_named(&parts)?;
        if routines.is_empty() {
            return Ok(None);
        }
        let given = self.in_clause(clause, |binder| binder.given(arguments))?;
        let Some(fit) = self.choose(&parts, routines, &given, RoutineKind::Function)? else {
            self.routines.bound = given
                .into_plain()
                .map(|values| (arguments.as_ptr().addr(), values));
            return Ok(None);
        };
        if marked_routine(&parts).is_none() {
            self.note_routine(name, fit.object.oid);
        }
        let targets = self
            .rewrite
            .is_some()
            .then(|| (fit.targets.clone(), fit.packs));
        let instance = self.instantiate(fit, given)?;
        if let Some((targets, packs)) = targets {
            let packed = targets
                .iter()
                .position(|at| packs && targets.last() == Some(at));
            let types = targets.iter().map(|at| instance.call.parameters[*at]);
            self.note_signature(name, packed, types);
        }
        check_callable(&instance.call)?;
        Ok(Some(instance))
    }

    /// Binds a call in an expression, if it is that of a user's function or aggregate.
    pub(super) fn routine_value(
        &mut self,
        tree: &ast::Function,
        call: &Call<'_>,
    ) -> Result<Option<Expr>> {
        if !matches!(tree.args, ast::FunctionArguments::List(_)) {
            return Ok(None);
        }
        let clause = if tree.over.is_some() {
            Clause::WindowArgument
        } else {
            self.level.clause
        };
        let Some(instance) = self.written_call(&tree.name, call.arguments, clause)? else {
            return Ok(None);
        };
        let routine = instance.call.routine();
        if routine.kind == RoutineKind::Aggregate {
            self.defined_aggregate(instance, call, tree.over.as_ref())
                .map(Some)
        } else if call.has_aggregate_syntax() || tree.over.is_some() {
            not_an_aggregate(&instance.call.object.name.name)
        } else if routine.returns_set {
            self.routine_set_in_output(instance).map(Some)
        } else {
            Ok(Some(self.call_or_body(instance)))
        }
    }

    /// `t.f` stands for `f(t)` if the relation has no column of that name.
    pub(super) fn column_or_call(&mut self, path: &[ast::Ident]) -> Result<Expr> {
        let error = match self.column_or_variable(path) {
            Err(error) if error.state() == SqlState::UNDEFINED_COLUMN && self.is_statement => error,
            column => return column,
        };
        let mut relation = Vec::from_iter(path.iter().map(aurora_sql_syntax::name_of));
        let name = relation.split_off(path.len() - 1);
        let (routines, Ok(row)) = (
            self.routines_named(&name)?,
            self.relation(&relation).and_then(|of| of.whole_row()),
        ) else {
            return Err(error);
        };
        let given = choice::Given::of(vec![row]);
        match self.choose(&name, routines, &given, RoutineKind::Function) {
            Ok(Some(fit))
                if fit.routine().kind == RoutineKind::Function && !fit.routine().returns_set =>
            {
                self.note_call_on_row(path);
                let instance = self.instantiate(fit, given)?;
                Ok(self.call_or_body(instance))
            }
            _ => Err(error),
        }
    }

    fn call_or_body(&mut self, instance: Instance) -> Expr {
        self.inlined(&instance)
            .unwrap_or_else(|| self.real_call(instance))
    }

    /// Calls a function from MySQL's dialect. The arguments are its first inputs, and the others have defaults.
    pub(super) fn positional_call(
        &mut self,
        object: Arc<Object>,
        arguments: Vec<Expr>,
    ) -> Result<Option<Expr>> {
        let given = choice::Given::of(arguments);
        let Some(fit) = choice::Fit::of(object, &given) else {
            return Ok(None);
        };
        let dialect = std::mem::replace(&mut self.dialect, aurora_sql_syntax::Dialect::Postgres);
        let call = self
            .instantiate(fit, given)
            .map(|instance| Some(self.real_call(instance)));
        self.dialect = dialect;
        call
    }

    /// Whether a table may store the expression that is being bound.
    pub(in crate::bind) fn is_for_table(&self) -> bool {
        self.routines.is_for_table || !self.is_statement
    }

    /// A call that runs the routine's body.
    fn real_call(&mut self, mut instance: Instance) -> Expr {
        if instance.call.routine().code.is_some() {
            self.routines.calls_host = true;
            return call_expr(instance.call, instance.arguments);
        }
        let (call, is_stored) = (&mut instance.call, self.is_for_table());
        let may_match_index = call.routine().volatility == Volatility::Immutable
            && !self.tables.is_empty()
            || self.routines.depth > 0;
        if let Some(names) = self
            .routines
            .names
            .filter(|names| is_stored || may_match_index || names.catalog.cluster().is_err())
        {
            call.embedded = Some(Arc::new(names.objects.embedded_for(&call.object)));
        }
        let volatility = match self.routines.names {
            Some(names) if names.objects.may_write(&call.object, names.path) => {
                Volatility::Volatile
            }
            _ => call.routine().volatility,
        };
        self.needs.routines = self.needs.routines.max(Some(volatility));
        call_expr(instance.call, instance.arguments)
    }

    /// Binds the call in a CALL statement.
    pub(super) fn procedure_call(&mut self, tree: &ast::Function) -> Result<ProcedureCall> {
        let ast::FunctionArguments::List(list) = &tree.args else {
            return syntax_error("CALL needs parentheses after the procedure's name");
        };
        let parts = name_parts(&tree.name)?;
        let routines = self.routines_named(&parts)?;
        let given = self.in_clause(Clause::Plain("CALL arguments"), |binder| {
            binder.given(&list.args)
        })?;
        let fit = self.choose(&parts, routines, &given, RoutineKind::Procedure)?;
        let Some(fit) = fit.filter(|of| of.routine().kind == RoutineKind::Procedure) else {
            let message = format!(
                "{}({}) is not a procedure",
                parts.join("."),
                given.described().join(", ")
            );
            return Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message)
                .with(Field::Hint, "To call a function, use SELECT."));
        };
        let written = |parameter| fit.targets.iter().position(|of| *of == parameter);
        let positions = (0..fit.routine().parameters.len()).map(written).collect();
        let Instance { call, arguments } = self.instantiate(fit, given)?;
        self.needs.routines = Some(call.routine().volatility);
        Ok((Arc::new(call), arguments, positions))
    }

    /// Binds a text of a routine's definition, which sees nothing of the statement. A failure leaves no trace.
    fn apart<T>(&mut self, bind: impl FnOnce(&mut Binder<'a>) -> Result<T>) -> Result<T> {
        const DEPTH_MAX: usize = 16;
        const EXPANSIONS_MAX: usize = 200;
        if self.routines.depth == 0 {
            self.routines.expansions = 0;
        }
        if self.routines.depth == DEPTH_MAX || self.routines.expansions >= EXPANSIONS_MAX {
            return fail(
                SqlState::STATEMENT_TOO_COMPLEX,
                "the defaults of functions are nested too deeply; simplify them",
            );
        }
        let mut inner = Binder::new("", self.routines.names);
        (inner.is_statement, inner.keeps_text) = (true, self.keeps_text);
        inner.dialect = aurora_sql_syntax::Dialect::Postgres;
        inner.routines.is_for_table = self.is_for_table();
        inner.routines.depth = self.routines.depth + 1;
        inner.routines.expansions = self.routines.expansions + 1;
        inner.slot_names = std::mem::take(&mut self.slot_names);
        let bound = aurora_sql_syntax::with_large_stack(|| bind(&mut inner));
        self.slot_names = inner.slot_names;
        self.routines.expansions = inner.routines.expansions;
        let bound = bound.map_err(Error::without_position)?;
        let tables = inner
            .tables
            .iter()
            .map(|of| (of.name().to_owned(), Some(of.table().clone())));
        self.assumed.extend(tables.chain(inner.assumed));
        self.writes |= inner.writes;
        self.needs.outbox |= inner.needs.outbox;
        self.needs.large_stack |= inner.needs.large_stack || self.routines.depth > 0;
        self.needs.routines = self.needs.routines.max(inner.needs.routines);
        self.needs.privileges.extend(inner.needs.privileges);
        Ok(bound)
    }
}
