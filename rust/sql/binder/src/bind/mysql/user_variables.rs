//! `@name := value`, and the user variables that may change while their statement runs.
//!
//! Any other variable stays a parameter, so that an index can search for it.

use std::collections::BTreeSet;

use aurora_datum::{Result, Type, Volatility};
use aurora_sql_catalog::mysql::Collation;
use aurora_sql_plan::{Expr, Firmness, Plan, Shape};
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::mysql::{
    Scope, Variable, is_assignment, placeholder_count, tokens, variables_in,
};
use rustc_hash::FxHashMap;
use sqlparser::ast;
use sqlparser::tokenizer::Token;

use super::collations::of_system;
use super::convert::{converted, plain, shared_call};
use super::types::Class;
use crate::bind::expr::literal::text_constant;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Rows, syntax_error};

/// The user variables in the text of a statement.
#[derive(Default)]
pub struct UserVariables {
    /// By the placeholders that have replaced them.
    names: FxHashMap<String, String>,
    assigned: BTreeSet<String>,
    /// The system variables, by their placeholders.
    system: FxHashMap<String, Variable>,
    /// Whether the statement calls a stored function that may assign any of them.
    calls_function: bool,
}

fn read(name: Expr, class: Class) -> Result<Expr> {
    let kind = match class {
        Class::Int => "integer",
        Class::Wide | Class::Decimal => "decimal",
        Class::Double => "double",
        Class::Bytes => "bytes",
        _ => "text",
    };
    shared_call(&format!("user_variable_{kind}"), [name])
}

/// Reads a numeric variable directly in a wider class. After `SET @sum = 0`, `@sum := @sum + 0.5` must keep the fraction.
pub(super) fn widened_read(value: &Expr, to: Class) -> Option<Result<Expr>> {
    let (name, from) = (value.user_variable()?, Class::of(value));
    (from.is_number() && from < to && matches!(to, Class::Decimal | Class::Double | Class::Text))
        .then(|| read(name.clone(), to))
}

impl Binder<'_> {
    /// Makes a derived table with assignments run only once, even within a subquery that runs for each row.
    pub(in crate::bind) fn assigning_once(&mut self, rows: Rows) -> Rows {
        let plan = &rows.plan;
        if !self.is_mysql()
            || self.user_variables().assigned.is_empty()
            || !plan.contains(&Expr::assigns_user_variable)
            || plan.initializes_user_variables()
            || !plan.outer_slots().is_empty()
            || plan.reads_work_table()
        {
            return rows;
        }
        let (index, columns) = (self.shared.len(), self.fresh_columns(&rows.columns));
        let slots = columns.iter().map(|column| column.slot).collect();
        self.shared.push(rows.into_query());
        Rows::new(Plan::Shared { index, slots }, columns)
    }

    fn user_variables(&self) -> &UserVariables {
        self.user_variables.get_or_init(|| {
            let (mut found, all) = (UserVariables::default(), variables_in(self.text));
            if all.is_empty() {
                return found;
            }
            for (number, (variable, place)) in (placeholder_count(self.text) + 1..).zip(all) {
                if variable.scope == Scope::User {
                    found.assigned.extend(
                        is_assignment(&self.text[place.end..]).then(|| variable.name.clone()),
                    );
                    found.names.insert(format!("${number}"), variable.name);
                } else {
                    found.system.insert(format!("${number}"), variable);
                }
            }
            found.calls_function = self.calls_volatile_function();
            found
        })
    }

    /// It looks at the text, because a call may come after the variable that it changes.
    fn calls_volatile_function(&self) -> bool {
        let is_volatile = |path: &[String]| {
            let found = self
                .names?
                .objects
                .stored_program(ProgramKind::Function, &self.program_name(path).ok()?)?;
            Some(found.as_routine()?.volatility == Volatility::Volatile)
        };
        let all = Vec::from_iter(
            tokens(self.text)
                .unwrap_or_default()
                .into_iter()
                .map(|of| of.token),
        );
        (0..all.len()).any(|end| {
            let path = match &all[..end] {
                [
                    ..,
                    Token::Word(database),
                    Token::Period,
                    Token::Word(name),
                    Token::LParen,
                ] => vec![database.value.clone(), name.value.clone()],
                [.., Token::Word(name), Token::LParen] => vec![name.value.clone()],
                _ => return false,
            };
            is_volatile(&path) == Some(true)
        })
    }

    fn user_variable_name(&self, written: &ast::Value) -> Option<&String> {
        match written {
            ast::Value::Placeholder(number) => self.user_variables().names.get(number),
            _ => None,
        }
    }

    /// Gives a literal or a parameter the connection's collation. A variable keeps that of the text which it was given.
    pub(super) fn in_own_collation(&self, written: &ast::Value, value: Expr) -> Expr {
        let (Some(name), Some(names)) = (self.user_variable_name(written), self.names) else {
            let is_system = matches!(written, ast::Value::Placeholder(number) if self.user_variables().system.contains_key(number));
            return match is_system {
                true => of_system(value),
                false => self.of_connection(value, Firmness::Literal),
            };
        };
        let mut all = names.path.variable_collations.iter();
        match all.find(|(own, _)| own == name).map(|(_, of)| *of) {
            Some(Collation::BINARY) => self.of_connection(value, Firmness::Literal),
            Some(collation) => value.with_shape(Shape::of_text(collation, Firmness::Column)),
            None => self.of_connection(value, Firmness::Column),
        }
    }

    /// Replaces the parameter of a variable that may change. As in MySQL, a condition does not see what programs assign.
    pub(super) fn with_current_value(&self, written: &ast::Value, parameter: Expr) -> Result<Expr> {
        let ast::Value::Placeholder(number) = written else {
            return Ok(parameter);
        };
        let all = self.user_variables();
        let is_result = matches!(
            self.level.clause,
            Clause::Output
                | Clause::AggregateArgument
                | Clause::Plain("UPDATE" | "VALUES" | "a statement of a stored program")
        );
        let may_fire = self.is_mysql_change && self.tables.iter().any(|of| of.has_triggers());
        let may_be_set = is_result && (all.calls_function || may_fire);
        match (all.names.get(number), all.system.get(number)) {
            (Some(name), _) if may_be_set || all.assigned.contains(name) => {
                read(text_constant(name), Class::of(&parameter))
            }
            (_, Some(Variable { scope, name }))
                if may_be_set
                    && *scope != Scope::Global
                    && matches!(parameter.ty, Type::Int8 | Type::Text) =>
            {
                shared_call("current_system_variable", [text_constant(name), parameter])
            }
            _ => Ok(parameter),
        }
    }

    pub(super) fn assign_user_variable(
        &mut self,
        variable: &ast::Expr,
        value: &ast::Expr,
    ) -> Result<Expr> {
        let name = match variable {
            ast::Expr::Value(written) => self.user_variable_name(&written.value),
            _ => None,
        };
        let Some(name) = name.map(|name| text_constant(name)) else {
            return syntax_error("only a user variable can stand before :=");
        };
        // The session passes a parameter for it too.
        self.expr(variable)?;
        let value = plain(self.expr(value)?)?;
        let class = match Class::of(&value) {
            class if class.is_number() || class == Class::Bytes => class,
            _ => Class::Text,
        };
        let value = converted(value, class)?;
        let shape = Shape {
            labels: None,
            ..value.shape
        };
        let collation = text_constant(shape.text_collation.name());
        Ok(shared_call("assign_user_variable", [name, value, collation])?.with_shape(shape))
    }
}
