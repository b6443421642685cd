//! Blocks, with their labels, declarations and exception handlers.

use aurora_datum::{Error, Result, SqlState, Type};

use super::Parser;
use crate::error::{fail, syntax_error};
use crate::program::conditions::{condition_codes, is_state_code};
use crate::program::lexer::leading_path;
use crate::program::tree::{Block, Condition, Handler, VariableId, VariableType};

impl Parser<'_> {
    /// `<<name>>`, if that comes next.
    pub(super) fn label(&mut self) -> Result<Option<String>> {
        if !self.take("<<") {
            return Ok(None);
        }
        let name = self.name()?;
        self.expect(">>").map(|()| Some(name))
    }

    /// Leaves the scope of a block or a loop, whose label may be repeated here.
    pub(super) fn end_scope(&mut self) -> Result<()> {
        let own = self.builder.scopes.pop().and_then(|scope| scope.label);
        if self.rest.is_empty() || self.is_at(";") {
            return Ok(());
        }
        match (self.name()?, own) {
            (end, Some(own)) if end == own => Ok(()),
            (end, Some(own)) => syntax_error(format!(
                "end label \"{end}\" differs from block's label \"{own}\""
            )),
            (end, None) => {
                syntax_error(format!("end label \"{end}\" specified for unlabeled block"))
            }
        }
    }

    pub(super) fn block(&mut self, label: Option<String>) -> Result<Block> {
        let mut block = Block {
            label: self.builder.enter(label, false),
            ..Block::default()
        };
        if self.is_at("declare") {
            while !self.is_at("begin") {
                if !self.take("declare") {
                    block.declared.extend(self.declaration()?);
                    self.expect(";")?;
                }
            }
        }
        self.expect("begin")?;
        block.steps = self.steps()?;
        if self.take("exception") {
            block.error_variables = Some(["sqlstate", "sqlerrm"].map(|name| {
                let variable = self
                    .builder
                    .declare(name, VariableType::BuiltIn(Type::Text));
                self.builder.program.variables[variable].is_constant = true;
                variable
            }));
            while block.handlers.is_empty() || self.is_at("when") {
                block.handlers.push(self.handler()?);
            }
        }
        self.expect("end")?;
        self.end_scope().map(|()| block)
    }

    /// A name that the innermost scope does not have yet.
    pub(super) fn new_name(&mut self) -> Result<String> {
        let name = self.name()?;
        if !self
            .builder
            .reference(vec![name.clone()])
            .candidates
            .is_empty()
        {
            self.builder.program.shadowing.push(name.clone());
        }
        match self.builder.is_declared(&name) {
            true => syntax_error(format!("duplicate declaration at or near \"{name}\"")),
            false => Ok(name),
        }
    }

    /// Returns the new variable. An alias has none.
    fn declaration(&mut self) -> Result<Option<VariableId>> {
        self.begin_line();
        if self.is_at("<<") {
            return syntax_error("block label must be placed before DECLARE, not after");
        }
        let name = self.new_name()?;
        if self.take("alias for") {
            let written = leading_path(self.rest).join(".");
            let Some(target) = self.variable().ok().filter(|target| target.field.is_none()) else {
                return fail(
                    SqlState::UNDEFINED_OBJECT,
                    format!("variable \"{written}\" does not exist"),
                );
            };
            self.builder.add_name(&name, target.variable);
            return Ok(None);
        }
        if self.is_at_any(&["cursor", "scroll", "no scroll"]) {
            return self.cursor_declaration(&name).map(Some);
        }
        let is_constant = self.take("constant");
        let ty = self.variable_type(&[";", "collate", "not", ":=", "=", "default"])?;
        if self.take("collate") && self.name()? != "default" {
            return Err(Error::unsupported("COLLATE on a variable")
                .with_hint("write it where the variable is compared"));
        }
        let is_not_null = self.take("not null");
        let has_default = self.take(":=") || self.take("=") || self.take("default");
        let default = has_default.then(|| self.expression(&[";"])).transpose()?;
        if is_not_null && !has_default {
            let message = format!(
                "variable \"{name}\" must have a default value, since it's declared NOT NULL"
            );
            return fail(SqlState::NULL_VALUE_NOT_ALLOWED, message);
        }
        let id = self.builder.declare(&name, ty);
        let variable = &mut self.builder.program.variables[id];
        (variable.is_constant, variable.is_not_null, variable.default) =
            (is_constant, is_not_null, default);
        Ok(Some(id))
    }

    pub(super) fn variable_type(&mut self, ends: &[&str]) -> Result<VariableType> {
        Ok(match self.until(ends)? {
            [] => return Err(self.fault("missing data type declaration")),
            [name @ .., sign, word] if sign.is("%") && word.is("rowtype") => {
                VariableType::RowOf(self.text_of(name).to_owned())
            }
            [name @ .., sign, word]
                if sign.is("%")
                    && word.is("type")
                    && 2 * leading_path(name).len() == name.len() + 1 =>
            {
                VariableType::Like(self.builder.reference(leading_path(name)))
            }
            written
                if written
                    .windows(3)
                    .any(|part| part[0].is("%") && (part[2].is("[") || part[2].is("array"))) =>
            {
                return Err(Error::unsupported("an array of %TYPE or %ROWTYPE"));
            }
            written => VariableType::Written(self.text_of(written).to_owned()),
        })
    }

    fn handler(&mut self) -> Result<Handler> {
        self.expect("when")?;
        let mut conditions = Vec::new();
        while conditions.is_empty() || self.take("or") {
            if self.take("others") {
                conditions.push(Condition::Others);
            } else if self.take("sqlstate") {
                conditions.push(Condition::State(self.state_code()?));
            } else {
                let codes = condition_codes(&self.name()?)?;
                conditions.extend(
                    codes
                        .into_iter()
                        .map(|code| Condition::State(code.to_owned())),
                );
            }
        }
        self.expect("then")?;
        Ok(Handler {
            conditions,
            steps: self.steps()?,
        })
    }

    pub(super) fn state_code(&mut self) -> Result<String> {
        let invalid = self.fault("invalid SQLSTATE code");
        Some(self.string()?)
            .filter(|code| is_state_code(code))
            .ok_or(invalid)
    }
}
