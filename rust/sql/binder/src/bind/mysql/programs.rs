//! Calls of stored functions and procedures, and the variables of their bodies.

use std::sync::Arc;

use aurora_datum::{Datum, Result, SqlState, Type};
use aurora_sql_catalog::routines::no_program;
use aurora_sql_catalog::{FullName, Guarded, Object, ObjectBody, Routine, SqlColumn};
use aurora_sql_plan::{
    Action, Expr, ExprKind, OutputColumn, Plan, ProcedureCall, Query, RoutineCall, Shape, Statement,
};
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::program::mysql::ASSIGNED_VARIABLE;
use aurora_sql_syntax::queries::plain_arguments;
use aurora_sql_syntax::{Privileges, name_parts, refuse};
use sqlparser::ast;

use super::convert::{cast, converted_to, plain, rounded};
use super::fault;
use super::names::named;
use super::types::{Class, as_computed, shape_of};
use crate::bind::scope::Clause;
use crate::bind::{Binder, Bound, ValueType, syntax_error, unsupported};

/// What MySQL's rules need to know about a variable besides its type.
#[derive(Debug)]
pub struct MySqlValue {
    pub shape: Shape,
    /// Set if it converts an assigned value as this column would.
    column: Option<SqlColumn>,
}

impl PartialEq for MySqlValue {
    fn eq(&self, other: &MySqlValue) -> bool {
        let [one, another] = [self, other].map(|of| {
            of.column
                .as_ref()
                .map(|of| (&of.name, of.modifier, of.stored, &of.mysql))
        });
        self.shape == other.shape && one == another
    }
}

impl ValueType {
    /// The type of a computed value in a stored program.
    pub fn shaped(ty: Type, shape: Shape) -> ValueType {
        let mut own = ValueType::from(ty);
        own.mysql = Some(Arc::new(MySqlValue {
            shape,
            column: None,
        }));
        own
    }

    /// The type of a declared variable there.
    pub fn like_column(column: SqlColumn) -> ValueType {
        let mut own = ValueType::from(column.ty);
        own.mysql = Some(Arc::new(MySqlValue {
            shape: shape_of(&column),
            column: Some(column),
        }));
        own
    }
}

fn wrong_count<T>(kind: ProgramKind, object: &Object, given: usize) -> Result<T> {
    let (FullName { database, name, .. }, expected) = (
        &object.name,
        object.as_routine().map_or(0, |of| of.parameters.len()),
    );
    let message = format!(
        "Incorrect number of arguments for {} {database}.{name}; expected {expected}, got {given}",
        kind.keyword()
    );
    fault(SqlState::UNDEFINED_FUNCTION, 1318, message)
}

/// How well an overload suits some arguments.
fn fitness(routine: &Routine, arguments: &[Expr]) -> (bool, usize) {
    let classes = routine
        .inputs()
        .map(|of| of.ty.exact().map(|ty| Class::of(&Expr::null(ty.base()))));
    let alike = classes
        .zip(arguments)
        .filter(|(class, value)| *class == Some(Class::of(value)));
    (routine.inputs().count() == arguments.len(), alike.count())
}

impl Binder<'_> {
    /// A variable hides a column with its name.
    pub(super) fn program_variable(&self, path: &[String]) -> Option<Result<Expr>> {
        self.visible_variables()?;
        self.variable(&Vec::from_iter(path.iter().map(|part| part.to_lowercase())))
    }

    /// The placeholder for `@name` in a statement whose first parameters are a program's variables.
    pub(super) fn after_variables(&self, value: &ast::Value) -> Option<ast::Value> {
        let (ast::Value::Placeholder(name), variables) = (value, self.visible_variables()?) else {
            return None;
        };
        let number: usize = name.strip_prefix('$')?.parse().ok()?;
        Some(ast::Value::Placeholder(format!(
            "${}",
            number + variables.types.len()
        )))
    }

    /// A query whose only row has these values.
    fn row_query(&mut self, values: Vec<Expr>) -> Bound {
        let column = |value: &Expr| OutputColumn {
            ty: value.ty,
            shape: value.shape,
            ..OutputColumn::text("value")
        };
        let columns = values.iter().map(column).collect();
        let slots = Vec::from_iter(values.iter().map(|_| self.new_slot("value")));
        let plan = Plan::one_row().computing(slots.iter().copied().zip(values).collect());
        (Action::Query(Query::new(plan, slots)), Some(columns))
    }

    /// Binds `SELECT (expression)`. As in a data change, strict mode makes a fault in an assigned value an error.
    pub(in crate::bind) fn program_expression(
        mut self,
        tree: &ast::Statement,
    ) -> Result<Statement> {
        let select = if let ast::Statement::Query(query) = tree {
            query.body.as_select()
        } else {
            None
        };
        let Some([ast::SelectItem::UnnamedExpr(item)]) = select.map(|of| &of.projection[..]) else {
            return syntax_error("expected one expression");
        };
        let value = self.expr_in(
            Clause::Plain("a statement of a stored program"),
            named(item).0,
        )?;
        let target = self.assigned_column();
        let value = match &target {
            Some(column) => self.mysql_store(value, column)?,
            None => plain(value)?,
        };
        let (action, columns) = self.row_query(vec![value]);
        let mut statement = self.finish(action, columns)?;
        (statement.forgives, statement.is_expression) = (target.is_none(), true);
        Ok(statement)
    }

    fn assigned_column(&self) -> Option<SqlColumn> {
        let ExprKind::Parameter(index) = self.variable(&[ASSIGNED_VARIABLE.to_owned()])?.ok()?.kind
        else {
            return None;
        };
        self.variables.as_ref()?.types[index]
            .mysql
            .as_ref()?
            .column
            .clone()
    }

    /// A view calls the functions of its own database.
    pub(super) fn program_name(&self, parts: &[String]) -> Result<FullName> {
        match (parts, self.views.last()) {
            ([name], Some(view)) => Ok(view.name.sibling(name)),
            _ => self.names()?.path.mysql_name(parts),
        }
    }

    /// A function of the embedding program hides a built-in one, which hides a stored one.
    pub(super) fn built_in_or_stored(
        &mut self,
        parts: &[String],
        arguments: Vec<Expr>,
    ) -> Result<Expr> {
        let (name, names) = (parts.join("."), self.names);
        let host = names
            .and_then(|of| of.host_functions)
            .filter(|_| self.views.is_empty());
        let mut found = host.map(|host| host.named(&name)).unwrap_or_default();
        if let (true, Some(names), Ok(full)) = (found.is_empty(), names, self.program_name(parts)) {
            found = names.objects.stored_routines(ProgramKind::Function, &full);
            if !found.is_empty() {
                match self.scalar_call(&name, arguments.clone()) {
                    Err(error)
                        if error.mysql_number() == Some(1305)
                            || error.state() == SqlState::FEATURE_NOT_SUPPORTED => {}
                    built_in => return built_in,
                }
                self.need_schema_of(&full);
            }
        }
        let overloads = found
            .iter()
            .filter_map(|object| Some((object, object.as_routine()?)));
        match overloads.max_by_key(|(_, routine)| fitness(routine, &arguments)) {
            Some((object, routine)) => self.stored_function(object, routine, arguments),
            None if name == "current_user" => self.current_account(arguments),
            None => self.scalar_call(&name, arguments),
        }
    }

    /// Within a view, `CURRENT_USER()` is the definer.
    fn current_account(&mut self, arguments: Vec<Expr>) -> Result<Expr> {
        let mut call = self.scalar_call("current_user", arguments)?;
        if let (Some(view), Some(names)) = (self.acting_view(), self.names) {
            let account = AccountName::of_role(names.objects.definer_name(&view.rights));
            call.kind = ExprKind::Constant(Datum::text(account.unquoted()));
        }
        Ok(call)
    }

    /// A function as it runs here. Within a view, its invoker is the view's definer.
    fn as_invoked(&self, function: &Arc<Object>, routine: &Routine) -> Arc<Object> {
        match self.acting_view() {
            Some(view) if routine.mysql.is_some() && !routine.is_security_definer => {
                let body = ObjectBody::Routine(Arc::new(Routine {
                    is_security_definer: true,
                    ..routine.clone()
                }));
                let mut copy = function.with_body(body);
                (copy.rights.owner, copy.rights.definer) =
                    (view.rights.owner, view.rights.definer.clone());
                Arc::new(copy)
            }
            _ => function.clone(),
        }
    }

    fn stored_function(
        &mut self,
        object: &Arc<Object>,
        routine: &Routine,
        arguments: Vec<Expr>,
    ) -> Result<Expr> {
        refuse(&[(
            !self.is_statement,
            "a stored function in the definition of a table",
        )])?;
        let (count, mut inputs, mut values) = (arguments.len(), routine.inputs(), Vec::new());
        for (at, value) in arguments.into_iter().enumerate() {
            let input = inputs.next();
            let ty = input
                .and_then(|of| of.ty.exact())
                .map(Type::base)
                .filter(|ty| ty.element().is_none());
            values.push(match (&routine.mysql, input, ty) {
                (Some(stored), Some(input), _) => {
                    self.mysql_store(value, &stored.column(at, &input.name)?)?
                }
                (_, _, Some(ty)) => cast(
                    converted_to(
                        rounded(value)?,
                        if ty == Type::Json { Type::Jsonb } else { ty },
                    )?,
                    ty,
                ),
                _ => plain(rounded(value)?)?,
            });
        }
        let Some(call) = self.positional_call(self.as_invoked(object, routine), values)? else {
            return wrong_count(ProgramKind::Function, object, count);
        };
        let Some(stored) = &routine.mysql else {
            return Ok(call);
        };
        // Within a view, MySQL asks the view's definer for the privilege that the call has just noted.
        self.needs.privileges.pop();
        self.need(Guarded::Object(object.clone()), Privileges::EXECUTE);
        Ok(as_computed(call.with_shape(shape_of(
            &stored.column(count, &stored.name)?,
        ))))
    }

    /// The plan computes the inputs. The position of an output is the index of the statement's parameter that gets it.
    pub(super) fn mysql_call(&mut self, tree: &ast::Function) -> Result<Bound> {
        const KIND: ProgramKind = ProgramKind::Procedure;
        let name = self.program_name(&name_parts(&tree.name)?)?;
        let objects = &self.names()?.objects;
        let Some(object) = objects.stored_program(KIND, &name) else {
            refuse(&[(
                !objects.stored_routines(KIND, &name).is_empty(),
                "calling a procedure of PostgreSQL's dialect",
            )])?;
            return Err(no_program(KIND, &name));
        };
        let (
            ast::FunctionArguments::List(list),
            Some(Routine {
                parameters,
                mysql: Some(stored),
                ..
            }),
        ) = (&tree.args, object.as_routine())
        else {
            return unsupported("this form of CALL");
        };
        let trees = plain_arguments(&list.args).unwrap_or_default();
        if trees.len() != parameters.len() {
            return wrong_count(KIND, &object, trees.len());
        }
        let (mut call, mut inputs) = (RoutineCall::plain(object.clone()), Vec::new());
        let (mut positions, mut outputs) = (Vec::new(), Vec::new());
        for (at, (tree, parameter)) in trees.into_iter().zip(parameters).enumerate() {
            let value = self.expr_in(Clause::Plain("CALL arguments"), tree)?;
            let column = stored.column(at, &parameter.name)?;
            call.parameters.push(column.ty);
            positions.push(match value.kind {
                _ if !parameter.mode.is_output() => None,
                ExprKind::Parameter(index) => {
                    outputs.push(OutputColumn {
                        ty: column.ty,
                        modifier: column.modifier,
                        shape: shape_of(&column),
                        ..OutputColumn::text(&column.name)
                    });
                    Some(index)
                }
                _ => {
                    let message = format!(
                        "OUT or INOUT argument {} for routine {}.{} is not a variable",
                        at + 1,
                        name.database,
                        name.name
                    );
                    return fault(SqlState::SYNTAX_ERROR, 1414, message);
                }
            });
            if parameter.mode.is_input() {
                inputs.push(self.mysql_store(value, &column)?);
            }
        }
        self.need_schema_of(&name);
        self.need(Guarded::Object(object.clone()), Privileges::EXECUTE);
        self.procedure = Some(Arc::new(ProcedureCall {
            call: Arc::new(call),
            positions,
            columns: Some(outputs),
        }));
        Ok(self.row_query(inputs))
    }
}
