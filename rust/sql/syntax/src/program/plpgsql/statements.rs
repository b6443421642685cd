//! Lists of statements, assignments, and the statements that run SQL.

use aurora_datum::{Result, SqlState, interrupt};

use super::Parser;
use crate::error::fail;
use crate::program::tree::{ASSIGNED_PART, Action, IntoClause, Query, SqlId, Step};
use crate::recurse;

/// A program is dropped recursively, so its depth has a limit.
const DEPTH_MAX: usize = 100;

/// An action with the name of its kind.
pub(super) type Named = (&'static str, Action);

impl Parser<'_> {
    /// Reads statements up to a word that ends or divides the statement around them.
    pub(super) fn steps(&mut self) -> Result<Vec<Step>> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            let message = format!(
                "the statements are nested too deeply (the limit is {DEPTH_MAX} levels); simplify the routine"
            );
            return fail(SqlState::STATEMENT_TOO_COMPLEX, message);
        }
        let mut steps = Vec::new();
        while !self.is_at_any(&["end", "else", "elsif", "elseif", "when", "exception"])
            || self.is_at_assignment()
        {
            interrupt::spend(1 << 8)?;
            if !self.take("null") {
                let label = self.label()?;
                let line = self.begin_line();
                let (name, action) = recurse(|| self.statement(label))?;
                steps.push(Step { action, line, name });
            }
            self.expect(";")?;
        }
        self.depth -= 1;
        Ok(steps)
    }

    /// Most keywords may also name variables, so the second token decides.
    fn is_at_assignment(&self) -> bool {
        let is_field =
            |dot: &str| dot == "." && self.rest.get(2).is_some_and(|field| field.name().is_some());
        self.rest
            .get(1)
            .is_some_and(|next| matches!(next.text, ":=" | "=" | "[") || is_field(next.text))
            && !self.is_at_reserved_word()
    }

    fn statement(&mut self, label: Option<String>) -> Result<Named> {
        Ok(if self.is_at_any(&["declare", "begin"]) {
            ("statement block", Action::Block(self.block(label)?))
        } else if self.is_at_any(&["loop", "while", "for", "foreach"]) {
            self.any_loop(label)?
        } else if label.is_some() || self.rest.first().is_none_or(|first| first.name().is_none()) {
            return Err(self.unexpected());
        } else if self.is_at_assignment() {
            ("assignment", self.assignment()?)
        } else if let Some(named) = self.flow_statement()? {
            named
        } else if let Some(named) = self.cursor_statement()? {
            named
        } else if let Some(named) = self.message_statement()? {
            named
        } else if self.take("perform") {
            let tokens = self.until(&[";"])?;
            let text = format!("SELECT {}", self.text_of(tokens));
            (
                "PERFORM",
                Action::Perform(self.builder.add_statement(text)?),
            )
        } else if self.take("execute") {
            ("EXECUTE", self.execute()?)
        } else if self.is_at("call") {
            ("CALL", self.call()?)
        } else if self.is_at("do") {
            ("DO", Action::Call(self.sql_statement(&[";"])?, Vec::new()))
        } else if let Some(commits) = self.take_choice(&[("commit", true), ("rollback", false)]) {
            let chains = !self.take("and no chain") && self.take("and chain");
            (
                if commits { "COMMIT" } else { "ROLLBACK" },
                Action::EndTransaction { commits, chains },
            )
        } else {
            ("SQL statement", self.plain_sql()?)
        })
    }

    fn assignment(&mut self) -> Result<Action> {
        let all = self.rest;
        let target = self.target()?;
        let whole = self.text_of(&all[..all.len() - self.rest.len()]);
        let part = self.until(&[":=", "="])?;
        let part = self.text_of(part);
        self.expect_assignment_sign()?;
        let value = match self.text_until(&[";"])? {
            value if part.is_empty() => self.builder.add_expression(value)?,
            value => self.builder.add_expression(&format!(
                "{ASSIGNED_PART}({whole}, ({whole}){part}, {value})"
            ))?,
        };
        Ok(Action::Assign(target, value))
    }

    /// Reads what follows an `INTO`, unless the statement has had one.
    fn add_into(&mut self, into: &mut Option<IntoClause>) -> Result<()> {
        if into.is_some() {
            return Err(self.fault("INTO specified more than once"));
        }
        self.expect("into")?;
        *into = Some(IntoClause {
            is_strict: self.take("strict"),
            targets: self.targets()?,
        });
        Ok(())
    }

    /// A SQL statement, which may have an `INTO` clause anywhere.
    fn plain_sql(&mut self) -> Result<Action> {
        let (mut text, mut into, mut part) = (String::new(), None, self.rest);
        // The body of a new routine, from BEGIN ATOMIC to its END, has semicolons of its own.
        let mut open_bodies = 0;
        loop {
            if self.rest.is_empty() {
                return Err(self.fault("unexpected end of function definition"));
            } else if open_bodies == 0 && self.is_at_any(&[";", "into"]) {
                text += self.text_of(&part[..part.len() - self.rest.len()]);
                if self.is_at(";") {
                    let sql = self.builder.add_statement(text.trim_end().to_owned())?;
                    return Ok(Action::Run(Query::Written(sql), into));
                }
                self.add_into(&mut into)?;
                text.push(' ');
                part = self.rest;
            } else if self.take("begin atomic") || open_bodies > 0 && self.take("case") {
                open_bodies += 1;
            } else if open_bodies > 0 && self.take("end") {
                open_bodies -= 1;
            } else if !self.take("insert into") && !self.take("merge into") {
                self.skip(1);
            }
        }
    }

    fn execute(&mut self) -> Result<Action> {
        let (text, mut into) = (self.expression(&[";", "into", "using"])?, None);
        if self.is_at("into") {
            self.add_into(&mut into)?;
        }
        let parameters = self.using(&[";", "into", ","])?;
        if self.is_at("into") {
            self.add_into(&mut into)?;
        }
        Ok(Action::Run(Query::Computed(text, parameters), into))
    }

    fn using(&mut self, ends: &[&str]) -> Result<Vec<SqlId>> {
        let mut parameters = Vec::new();
        while self.take(if parameters.is_empty() { "using" } else { "," }) {
            parameters.push(self.expression(ends)?);
        }
        Ok(parameters)
    }

    /// A query, or `EXECUTE` with the text of one.
    pub(super) fn query(&mut self, end: &str) -> Result<Query> {
        Ok(match self.expression_after("execute", &[end, "using"])? {
            Some(text) => Query::Computed(text, self.using(&[end, ","])?),
            None => Query::Written(self.sql_statement(&[end])?),
        })
    }

    fn call(&mut self) -> Result<Action> {
        let (all, mut targets) = (self.rest, Vec::new());
        self.until(&["("])?;
        while self.take(if targets.is_empty() { "(" } else { "," }) {
            let argument = match self.until(&[")", ","])? {
                [_, arrow, value @ ..] if arrow.is("=>") || arrow.is(":=") => value,
                value => value,
            };
            let found = self
                .find_target(argument)
                .filter(|(_, length)| *length == argument.len());
            targets.push(found.map(|(target, _)| target));
        }
        self.rest = all;
        Ok(Action::Call(self.sql_statement(&[";"])?, targets))
    }
}
