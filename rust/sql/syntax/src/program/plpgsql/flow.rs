//! Conditions, loops, `EXIT`, `CONTINUE` and `RETURN`.

use aurora_datum::{Result, SqlState, Type};

use super::Parser;
use super::statements::Named;
use crate::error::{fail, syntax_error};
use crate::program::tree::{Action, Iteration, Query, Returns, SqlId, Step, VariableType};

impl Parser<'_> {
    pub(super) fn flow_statement(&mut self) -> Result<Option<Named>> {
        Ok(Some(if self.take("if") {
            ("IF", self.if_statement()?)
        } else if self.take("case") {
            ("CASE", self.case_statement()?)
        } else if self.take("exit") {
            ("EXIT", self.jump(false)?)
        } else if self.take("continue") {
            ("CONTINUE", self.jump(true)?)
        } else if self.take("return") {
            self.return_statement()?
        } else {
            return Ok(None);
        }))
    }

    fn branch(&mut self, condition: SqlId) -> Result<(SqlId, Vec<Step>)> {
        self.expect("then")?;
        Ok((condition, self.steps()?))
    }

    fn if_statement(&mut self) -> Result<Action> {
        let mut branches = Vec::new();
        while branches.is_empty() || self.take("elsif") || self.take("elseif") {
            let condition = self.expression(&["then"])?;
            branches.push(self.branch(condition)?);
        }
        let otherwise = Some(if self.take("else") {
            self.steps()?
        } else {
            Vec::new()
        });
        self.expect("end if")?;
        Ok(Action::Choose {
            operand: None,
            branches,
            otherwise,
        })
    }

    fn case_statement(&mut self) -> Result<Action> {
        const OPERAND: &str = "operand of CASE";
        let (mut operand, mut branches) = (None, Vec::new());
        self.builder.enter(None, false);
        if !self.is_at("when") {
            let value = self.expression(&["when"])?;
            operand = Some((self.builder.declare(OPERAND, VariableType::Any), value));
        }
        while self.take("when") {
            let condition = match self.text_until(&["then"])? {
                values if operand.is_some() => self
                    .builder
                    .add_expression(&format!("\"{OPERAND}\" IN ({values})"))?,
                condition => self.builder.add_expression(condition)?,
            };
            branches.push(self.branch(condition)?);
        }
        let otherwise = self.take("else").then(|| self.steps()).transpose()?;
        self.builder.leave();
        self.expect("end case")?;
        Ok(Action::Choose {
            operand,
            branches,
            otherwise,
        })
    }

    pub(super) fn any_loop(&mut self, label: Option<String>) -> Result<Named> {
        let label = self.builder.enter(label, true);
        let (name, iteration) = if self.take("for") {
            self.for_head()?
        } else if self.take("foreach") {
            ("FOREACH over array", self.foreach_head()?)
        } else {
            let condition = self.expression_after("while", &["loop"])?;
            (
                condition.map_or("LOOP", |_| "WHILE"),
                Iteration::While(condition),
            )
        };
        self.expect("loop")?;
        let steps = self.steps()?;
        self.expect("end loop")?;
        self.end_scope()?;
        Ok((name, Action::Loop(label, iteration, steps)))
    }

    /// What follows `IN` decides whether the loop declares its variable, so that part is read first.
    fn for_head(&mut self) -> Result<(&'static str, Iteration)> {
        let variables = self.rest;
        let own_name = match self.until(&["in"])? {
            [only] => only.name(),
            _ => None,
        };
        self.expect("in")?;
        let source = self.rest;
        self.until(&["loop", ".."])?;
        let is_count = self.is_at("..");
        self.rest = source;
        if is_count {
            let Some(name) = own_name else {
                return syntax_error("integer FOR loop must have only one target variable");
            };
            return Ok(("FOR with integer loop variable", self.count_head(&name)?));
        }
        if self.is_at_bound_cursor() {
            let Some(name) = own_name else {
                return syntax_error("cursor FOR loop must have only one target variable");
            };
            let opening = self.opening()?;
            let row = self
                .builder
                .declare(&name, VariableType::BuiltIn(Type::Record));
            return Ok(("FOR over cursor", Iteration::Cursor(row.into(), opening)));
        }
        if self.find_target(variables).is_none() {
            let message = "loop variable of loop over rows must be a record variable or list of scalar variables";
            return syntax_error(message);
        }
        self.rest = variables;
        let targets = self.targets()?;
        self.expect("in")?;
        let query = self.query("loop")?;
        let name = match query {
            Query::Written(_) => "FOR over SELECT rows",
            Query::Computed(..) => "FOR over EXECUTE statement",
        };
        Ok((name, Iteration::Rows(targets, query)))
    }

    fn count_head(&mut self, name: &str) -> Result<Iteration> {
        let is_reverse = self.take("reverse");
        let first = self.expression(&[".."])?;
        self.expect("..")?;
        let last = self.expression(&["loop", "by"])?;
        let step = self.expression_after("by", &["loop"])?;
        let variable = self
            .builder
            .declare(name, VariableType::BuiltIn(Type::Int4));
        Ok(Iteration::Count {
            variable,
            first,
            last,
            step,
            is_reverse,
        })
    }

    fn foreach_head(&mut self) -> Result<Iteration> {
        let (targets, mut dimensions) = (self.targets()?, 0);
        if self.take("slice") {
            let number = self.rest.first().and_then(|token| token.text.parse().ok());
            dimensions = number.ok_or_else(|| self.unexpected())?;
            self.skip(1);
        }
        self.expect("in array")?;
        Ok(Iteration::Elements(
            targets,
            dimensions,
            self.expression(&["loop"])?,
        ))
    }

    fn jump(&mut self, continues: bool) -> Result<Action> {
        let name = (!self.is_at_any(&[";", "when"]))
            .then(|| self.name())
            .transpose()?;
        let scopes = &self.builder.scopes;
        let found = scopes.iter().rposition(|scope| {
            if name.is_some() {
                scope.label == name
            } else {
                scope.is_loop
            }
        });
        let label = match (found, name) {
            (Some(label), Some(name)) if continues && !scopes[label].is_loop => {
                syntax_error(format!("block label \"{name}\" cannot be used in CONTINUE"))
            }
            (Some(label), _) => Ok(label),
            (None, Some(name)) => syntax_error(format!(
                "there is no label \"{name}\" attached to any block or loop enclosing this statement"
            )),
            (None, None) if continues => syntax_error("CONTINUE cannot be used outside a loop"),
            (None, None) => {
                syntax_error("EXIT cannot be used outside a loop, unless it has a label")
            }
        }?;
        Ok(Action::Jump {
            label,
            continues,
            condition: self.expression_after("when", &[";"])?,
        })
    }

    fn return_statement(&mut self) -> Result<Named> {
        let adds_rows = self.take_choice(&[("next", "RETURN NEXT"), ("query", "RETURN QUERY")]);
        let name = adds_rows.unwrap_or("RETURN");
        if adds_rows.is_some() && self.header.returns != Returns::Set {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!("cannot use {name} in a non-SETOF function"),
            );
        }
        if name == "RETURN QUERY" {
            return Ok((name, Action::ReturnQuery(self.query(";")?)));
        }
        let without_value = match self.header.returns {
            Returns::Set if adds_rows.is_none() => {
                Some((SqlState::DATATYPE_MISMATCH, "function returning set"))
            }
            Returns::Nothing => Some((SqlState::SYNTAX_ERROR, "a procedure")),
            Returns::Void => Some((SqlState::DATATYPE_MISMATCH, "function returning void")),
            _ => self
                .header
                .has_outputs
                .then_some((SqlState::DATATYPE_MISMATCH, "function with OUT parameters")),
        };
        let value = match without_value {
            None => Some(self.expression(&[";"])?),
            Some(_) if self.is_at(";") => None,
            Some((state, routine)) => {
                return fail(
                    state,
                    format!("{name} cannot have a parameter in {routine}"),
                );
            }
        };
        Ok((
            name,
            if adds_rows.is_some() {
                Action::ReturnNext(value)
            } else {
                Action::Return(value)
            },
        ))
    }
}
