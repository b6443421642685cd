//! `RAISE`, `ASSERT` and `GET DIAGNOSTICS`.

use aurora_datum::{Error, Field, Result};

use super::Parser;
use super::statements::Named;
use crate::error::syntax_error;
use crate::program::conditions::condition_codes;
use crate::program::lexer::Kind;
use crate::program::tree::{Action, Diagnostic, Raise, RaiseOption};

const SEVERITIES: [&str; 5] = ["DEBUG", "LOG", "INFO", "NOTICE", "WARNING"];

const OPTIONS: [(&str, RaiseOption); 9] = [
    ("ERRCODE", RaiseOption::Code),
    ("MESSAGE", RaiseOption::Field(Field::Message)),
    ("DETAIL", RaiseOption::Field(Field::Detail)),
    ("HINT", RaiseOption::Field(Field::Hint)),
    ("COLUMN", RaiseOption::Field(Field::Column)),
    ("CONSTRAINT", RaiseOption::Field(Field::Constraint)),
    ("DATATYPE", RaiseOption::Field(Field::DataType)),
    ("TABLE", RaiseOption::Field(Field::Table)),
    ("SCHEMA", RaiseOption::Field(Field::Schema)),
];

const DIAGNOSTICS: [(&str, Diagnostic); 12] = [
    ("ROW_COUNT", Diagnostic::RowCount),
    ("PG_CONTEXT", Diagnostic::CallStack),
    ("RETURNED_SQLSTATE", Diagnostic::ErrorCode),
    ("MESSAGE_TEXT", Diagnostic::ErrorField(Field::Message)),
    ("PG_EXCEPTION_DETAIL", Diagnostic::ErrorField(Field::Detail)),
    ("PG_EXCEPTION_HINT", Diagnostic::ErrorField(Field::Hint)),
    (
        "PG_EXCEPTION_CONTEXT",
        Diagnostic::ErrorField(Field::Context),
    ),
    ("COLUMN_NAME", Diagnostic::ErrorField(Field::Column)),
    ("CONSTRAINT_NAME", Diagnostic::ErrorField(Field::Constraint)),
    ("PG_DATATYPE_NAME", Diagnostic::ErrorField(Field::DataType)),
    ("TABLE_NAME", Diagnostic::ErrorField(Field::Table)),
    ("SCHEMA_NAME", Diagnostic::ErrorField(Field::Schema)),
];

/// Splits a message at each `%`. `%%` stands for the sign itself.
fn message_parts(format: &str) -> Vec<String> {
    let (mut parts, mut part, mut chars) = (Vec::new(), String::new(), format.chars().peekable());
    while let Some(next) = chars.next() {
        match next == '%' && chars.next_if_eq(&'%').is_none() {
            true => parts.push(std::mem::take(&mut part)),
            false => part.push(next),
        }
    }
    parts.push(part);
    parts
}

impl Parser<'_> {
    pub(super) fn message_statement(&mut self) -> Result<Option<Named>> {
        Ok(Some(if self.take("raise") {
            (
                "RAISE",
                if self.is_at(";") {
                    Action::RaiseAgain
                } else {
                    Action::Raise(self.raise()?)
                },
            )
        } else if self.take("assert") {
            let condition = self.expression(&[";", ","])?;
            (
                "ASSERT",
                Action::Assert(condition, self.expression_after(",", &[";"])?),
            )
        } else if self.take("get stacked") {
            ("GET STACKED DIAGNOSTICS", self.diagnostics(true)?)
        } else if self.take("get current") || self.take("get") {
            ("GET DIAGNOSTICS", self.diagnostics(false)?)
        } else {
            return Ok(None);
        }))
    }

    fn raise(&mut self) -> Result<Raise> {
        let severity = match self.take("exception") {
            true => None,
            false => SEVERITIES.into_iter().find(|word| self.take(word)),
        };
        let (mut condition, mut parts, mut arguments) = (None, Vec::new(), Vec::new());
        if self.is_at_kind(Kind::String) {
            parts = message_parts(&self.string()?);
            while self.take(",") {
                arguments.push(self.expression(&[";", ",", "using"])?);
            }
            if arguments.len() + 1 != parts.len() {
                let amount = if arguments.len() < parts.len() {
                    "few"
                } else {
                    "many"
                };
                return syntax_error(format!("too {amount} parameters specified for RAISE"));
            }
        } else if self.take("sqlstate") {
            condition = Some(self.state_code()?);
        } else if !self.is_at("using") {
            condition_codes(condition.insert(self.name()?))?;
        }
        let mut options = Vec::new();
        while self.take(if options.is_empty() { "using" } else { "," }) {
            let found = OPTIONS.into_iter().find(|(word, _)| self.take(word));
            let (word, option) =
                found.ok_or_else(|| self.fault("unrecognized RAISE statement option"))?;
            self.expect_assignment_sign()?;
            options.push((word, option, self.expression(&[";", ","])?));
        }
        Ok(Raise {
            severity,
            condition,
            parts,
            arguments,
            options,
        })
    }

    fn diagnostics(&mut self, is_stacked: bool) -> Result<Action> {
        self.expect("diagnostics")?;
        let mut items = Vec::new();
        while items.is_empty() || self.take(",") {
            let target = self.target()?;
            self.expect_assignment_sign()?;
            if self.take("pg_routine_oid") {
                return Err(Error::unsupported("the diagnostics item PG_ROUTINE_OID"));
            }
            let found = DIAGNOSTICS.into_iter().find(|(word, _)| self.take(word));
            let (word, item) =
                found.ok_or_else(|| self.fault("unrecognized GET DIAGNOSTICS item"))?;
            let is_allowed = match item {
                Diagnostic::CallStack => true,
                Diagnostic::RowCount => !is_stacked,
                Diagnostic::ErrorCode | Diagnostic::ErrorField(_) => is_stacked,
            };
            if !is_allowed {
                let area = if is_stacked { "STACKED" } else { "CURRENT" };
                return syntax_error(format!(
                    "diagnostics item {word} is not allowed in GET {area} DIAGNOSTICS"
                ));
            }
            items.push((target, item));
        }
        Ok(Action::GetDiagnostics(items))
    }
}
