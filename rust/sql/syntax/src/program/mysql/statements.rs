//! Assignments, cursors and SQL statements.

use aurora_datum::{Error, Result, SqlState, interrupt};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::{Operation, Parser, Receiver, fault, leading_path};
use crate::program::{Action, Label, Program, SqlId, Step, VariableId, VariableType};
use crate::syntax::mysql::{SessionStatement, count_until, for_variables};
use crate::syntax::tables::TriggerTiming;
use crate::syntax::{Control, Dialect, Parsed, is_word};

/// Fails if a statement has a syntax error, or has no place in the program. It needs a large stack.
pub fn check_mysql_statements(program: &Program, is_procedure: bool) -> Result<()> {
    use SessionStatement::{LockTables, UnlockTables, Use};
    for sql in &program.texts {
        interrupt::spend(1 << 10)?;
        match Dialect::MySql.parse(&sql.text) {
            Err(error) if error.state() == SqlState::SYNTAX_ERROR => {
                return Err(error.without_position());
            }
            Ok(Parsed::Control(Control::MySql(control)))
                if matches!(*control, Use(_) | LockTables(_) | UnlockTables) =>
            {
                return fault(
                    1314,
                    "USE, LOCK and UNLOCK are not allowed in stored procedures",
                );
            }
            Ok(Parsed::MySql(change)) => change.check_in_program(is_procedure)?,
            Ok(Parsed::Control(Control::MySql(control))) if !is_procedure => {
                control.check_in_function()?
            }
            _ => {}
        }
    }
    Ok(())
}

impl<'a> Parser<'a> {
    pub(super) fn simple_statement(&mut self) -> Result<Step> {
        let verb = self.words.take_any(&[
            "return", "signal", "resignal", "get", "open", "fetch", "close",
        ]);
        let operation = match verb {
            Some("return") => return self.return_statement(),
            Some("signal" | "resignal") => {
                Operation::Signal(self.signal(verb == Some("resignal"))?)
            }
            Some("get") => Operation::GetDiagnostics(self.get_diagnostics()?),
            Some("open") => Operation::Open(self.cursor()?),
            Some("close") => Operation::Close(self.cursor()?),
            Some(_) => {
                self.words.take_any(&["next from", "from"]);
                let cursor = self.cursor()?;
                self.words.expect_word("into")?;
                Operation::Fetch(cursor, self.receivers()?)
            }
            None if self.words.is_next("set") && self.ahead().iter().any(is_assignment) => {
                return self.set();
            }
            None if self.words.is_next("call") => self.call()?,
            None => self.sql_statement()?,
        };
        Ok(self.handled(verb != Some("get"), Action::MySql(operation)))
    }

    /// The tokens up to the next semicolon.
    fn ahead(&self) -> &'a [TokenWithSpan] {
        self.words
            .rest
            .split(|next| next.token == Token::SemiColon)
            .next()
            .unwrap_or_default()
    }

    fn rest_of_statement(&mut self) -> String {
        self.words.text_of(self.ahead().len())
    }

    fn return_statement(&mut self) -> Result<Step> {
        if self.result.is_none() {
            return fault(1313, "RETURN is only allowed in a FUNCTION");
        }
        self.has_return = true;
        let text = self.text_until(&[])?;
        let value = self.add_expression(&text, self.result)?;
        Ok(self.handled(true, Action::Return(Some(value))))
    }

    pub(super) fn cursor_declaration(&mut self, block: Label, name: String) -> Result<SqlId> {
        if self.cursors.iter().any(|of| of.0 == block && of.1 == name) {
            return fault(1333, format!("Duplicate cursor: {name}"));
        }
        self.words.require(self.is_at_query())?;
        if self.ahead().iter().any(|next| is_word(next, "into")) {
            return fault(1323, "Cursor SELECT must not have INTO");
        }
        let text = self.rest_of_statement();
        let query = self.add_statement(text)?;
        self.cursors.push((block, name, query));
        Ok(query)
    }

    fn cursor(&mut self) -> Result<SqlId> {
        let name = self.folded_name()?;
        let found = self.cursors.iter().rfind(|of| of.1 == name);
        found.map_or_else(
            || fault(1324, format!("Undefined CURSOR: {name}")),
            |of| Ok(of.2),
        )
    }

    /// Takes the name of one of the program's variables, if one comes next.
    fn take_variable(&mut self) -> Result<Option<VariableId>> {
        let path = leading_path(self.words.rest);
        Ok(self
            .variable(&path)?
            .inspect(|_| self.words.skip(2 * path.len() - 1)))
    }

    pub(super) fn assignment(&mut self, variable: VariableId, value: &str) -> Result<Action> {
        match (&self.builder.program.variables[variable].ty, self.trigger) {
            (VariableType::Column { is_new: false }, _) => {
                fault(1362, "Updating of OLD row is not allowed in trigger")
            }
            (VariableType::Column { .. }, Some((TriggerTiming::After, _))) => {
                fault(1362, "Updating of NEW row is not allowed in after trigger")
            }
            _ => Ok(Action::Assign(
                variable.into(),
                self.add_expression(value, Some(variable))?,
            )),
        }
    }

    fn run(&mut self, text: String) -> Result<Operation> {
        self.declared.has_effects = true;
        self.add_statement(text).map(Operation::Run)
    }

    /// Unlike a client's SET, it makes each assignment before it computes the next value.
    fn set(&mut self) -> Result<Step> {
        let mut steps = Vec::new();
        self.words.skip(1);
        while steps.is_empty() || self.words.take_token(&Token::Comma) {
            let variable = self.take_variable()?;
            let length = count_until(self.ahead(), is_assignment);
            self.words
                .require((length == 0) == variable.is_some() && length < self.ahead().len())?;
            let target = self.words.text_of(length);
            self.words.skip(1);
            let is_variable = self.variable(&leading_path(self.words.rest))?.is_some();
            let value = self.text_until(&[])?;
            let action = match variable {
                Some(variable) => self.assignment(variable, &value)?,
                // A system variable would take a bare name for a string.
                None if is_variable => {
                    Action::MySql(self.run(format!("SET {target} = ({value})"))?)
                }
                None => Action::MySql(self.run(format!("SET {target} = {value}"))?),
            };
            steps.push(self.handled(true, action));
        }
        Ok(super::step(Action::Choose {
            operand: None,
            branches: Vec::new(),
            otherwise: Some(steps),
        }))
    }

    fn receiver_for(&mut self, target: VariableId) -> Result<Receiver> {
        let (variable, name) = self.hidden_variable();
        Ok(Receiver {
            variable,
            assignment: self.assignment(target, &name)?,
        })
    }

    pub(super) fn receiver(&mut self) -> Result<Receiver> {
        if let Some(target) = self.user_variable() {
            let (variable, name) = self.hidden_variable();
            let assignment = Action::MySql(self.run(format!("SET {target} = {name}"))?);
            return Ok(Receiver {
                variable,
                assignment,
            });
        }
        match self.take_variable()? {
            Some(target) => self.receiver_for(target),
            None => fault(
                1327,
                format!("Undeclared variable: {}", self.words.identifier()?),
            ),
        }
    }

    fn receivers(&mut self) -> Result<Vec<Receiver>> {
        let mut all = vec![self.receiver()?];
        while self.words.take_token(&Token::Comma) {
            all.push(self.receiver()?);
        }
        Ok(all)
    }

    fn call(&mut self) -> Result<Operation> {
        let (statement, mut receivers) = (self.add_statement(self.text(self.ahead()))?, Vec::new());
        self.declared.has_effects = true;
        self.words.skip(1);
        self.words.path()?;
        if self.words.take_token(&Token::LParen) && !self.words.take_token(&Token::RParen) {
            while receivers.is_empty() || self.words.take_token(&Token::Comma) {
                // The binder refuses an output that is more than a name.
                let variable = self.variable(&leading_path(self.words.rest))?;
                receivers.push(variable.and_then(|variable| self.receiver_for(variable).ok()));
                self.text_until(&[])?;
            }
            self.words.expect(&Token::RParen)?;
        }
        Ok(Operation::Call(statement, receivers))
    }

    fn is_at_query(&self) -> bool {
        let tokens = self.ahead();
        let has_select = || count_until(tokens, |next| is_word(next, "select")) < tokens.len();
        self.words.is_at_paren()
            || ["select", "table", "values"]
                .iter()
                .any(|word| self.words.is_next(word))
            || self.words.is_next("with") && has_select()
    }

    fn sql_statement(&mut self) -> Result<Operation> {
        let (tokens, is_query) = (self.ahead(), self.is_at_query());
        self.words.require(!tokens.is_empty())?;
        if let Some(into) = tokens
            .iter()
            .position(|next| is_query && is_word(next, "into"))
        {
            let before = self.words.text_of(into);
            self.words.skip(1);
            self.words.refuse(&["outfile", "dumpfile"])?;

            let (receivers, after) = (self.receivers()?, self.rest_of_statement());
            return Ok(Operation::SelectInto(
                self.add_statement(for_variables(&format!("{before} {after}")))?,
                receivers,
            ));
        }
        if (is_query || self.words.is_next("show"))
            && (self.result.is_some() || self.trigger.is_some())
        {
            let kind = if self.result.is_some() {
                "function"
            } else {
                "trigger"
            };
            let message = format!("Not allowed to return a result set from a {kind}");
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).mysql(1415));
        }
        let text = self.rest_of_statement();
        self.run(text)
    }
}

fn is_assignment(token: &TokenWithSpan) -> bool {
    matches!(token.token, Token::Eq | Token::Assignment)
}
