//! Raises errors and notices, handles errors, and reads their fields.

use std::collections::BTreeSet;

use aurora_datum::{Datum, Error, Field, Result, SqlState, Type};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::program::{
    Block, Condition, Diagnostic, Raise, RaiseOption, SqlId, Target, condition_codes, is_state_code,
};
use aurora_sql_system::client::Notice;
use parking_lot::Mutex;

use super::call_stack::Place;
use super::frame::{Flow, Frame};

const ASSERT_FAILURE: SqlState = SqlState("P0004");

/// The SQLSTATE with this code or condition name.
pub(super) fn state_named(name: &str) -> Result<SqlState> {
    const CODES_MAX: usize = 100_000;
    /// A [`SqlState`] is static, so each code that a routine has raised stays in memory.
    static CODES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    if !is_state_code(name) {
        return Ok(SqlState(condition_codes(name)?[0]));
    }
    let mut codes = CODES.lock();
    if !codes.contains(name) && codes.len() < CODES_MAX {
        codes.insert(name.to_owned().leak());
    }
    match codes.get(name) {
        Some(code) => Ok(SqlState(code)),
        None => fail(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("routines have raised {CODES_MAX} different SQLSTATE codes; use one of those"),
        ),
    }
}

fn catches(condition: &Condition, state: SqlState) -> bool {
    match condition {
        Condition::Others => ![
            SqlState::QUERY_CANCELED,
            SqlState::ADMIN_SHUTDOWN,
            ASSERT_FAILURE,
        ]
        .contains(&state),
        Condition::State(code) => state
            .0
            .starts_with(code.strip_suffix("000").unwrap_or(code)),
    }
}

impl Frame<'_> {
    /// Runs the steps of a block that has handlers. An error undoes their changes to the database, but not to variables.
    pub fn guarded(&mut self, block: &Block) -> Result<Flow> {
        let own_place = self.place;
        self.backend.savepoint()?;
        let error = match self.steps(&block.steps) {
            Ok(flow) => return self.backend.release().map(|()| flow),
            Err(error) => self.backend.roll_back(error)?,
        };
        self.is_outdated = true;
        let mut handlers = block.handlers.iter();
        let Some(handler) = handlers.find(|of| {
            of.conditions
                .iter()
                .any(|condition| catches(condition, error.state()))
        }) else {
            return Err(error);
        };
        self.backend.note_handled(&error);
        if let Some([code, message]) = block.error_variables {
            self.values[code] = Datum::text(error.state().0);
            self.values[message] = Datum::text(error.message());
        }
        self.handled
            .push((error, std::mem::replace(&mut self.place, own_place)));
        let flow = self.steps(&handler.steps);
        self.handled.pop();
        flow
    }

    /// The error that is being handled. `what` needs one.
    fn handled_error(&mut self, what: &str) -> Result<&mut (Error, Place)> {
        let outside = || {
            Error::new(
                SqlState("0Z002"),
                format!("{what} cannot be used outside an exception handler"),
            )
        };
        self.handled.last_mut().ok_or_else(outside)
    }

    /// The error goes on with its cause, which decides whether its statement is tried again. The handler keeps a copy.
    pub fn raise_again(&mut self) -> Result<()> {
        let (error, place) = self.handled_error("RAISE without parameters")?;
        let copy = error.fields().fold(
            Error::new(error.state(), error.to_string()),
            |copy, (field, text)| copy.with(field, text),
        );
        let error = std::mem::replace(error, copy);
        self.place = *place;
        Err(error)
    }

    pub fn raise(&mut self, raise: &Raise) -> Result<()> {
        let (mut condition, mut message, mut fields) = (
            raise.condition.clone(),
            raise.parts.first().cloned(),
            Vec::new(),
        );
        for (argument, after) in raise.arguments.iter().zip(raise.parts.iter().skip(1)) {
            let text = self.text(*argument)?;
            message
                .get_or_insert_default()
                .extend([text.as_deref().unwrap_or("<NULL>"), after.as_str()]);
        }
        for (word, option, value) in &raise.options {
            let Some(text) = self.text(*value)? else {
                return fail(
                    SqlState::NULL_VALUE_NOT_ALLOWED,
                    "RAISE statement option cannot be null",
                );
            };
            let is_repeated = match *option {
                RaiseOption::Code => condition.replace(text).is_some(),
                RaiseOption::Field(Field::Message) => message.replace(text).is_some(),
                RaiseOption::Field(field) => {
                    fields.push((field, text));
                    fields.iter().filter(|(known, _)| *known == field).count() > 1
                }
            };
            if is_repeated {
                return syntax_error(format!("RAISE option already specified: {word}"));
            }
        }
        let state = match (
            condition.as_deref().filter(|code| *code != "00000"),
            raise.severity,
        ) {
            (Some(name), _) => state_named(name)?,
            (None, None) => SqlState("P0001"),
            (None, Some("WARNING")) => SqlState("01000"),
            (None, Some(_)) => SqlState("00000"),
        };
        let report = Error::new(
            state,
            message.or(condition).unwrap_or_else(|| state.0.to_owned()),
        );
        let report = fields
            .into_iter()
            .fold(report, |report, (field, text)| report.with(field, text));
        match raise.severity {
            None => Err(report),
            Some(severity) if self.backend.settings().reports(severity) => {
                let report =
                    report.with(Field::Context, self.instance.title.with_callers(self.place));
                self.backend.notify(Notice { severity, report })
            }
            Some(_) => Ok(()),
        }
    }

    /// The value of a boolean setting of the language, if it is set.
    pub fn switch(&self, name: &str) -> Result<Option<bool>> {
        let text = self
            .backend
            .settings()
            .others
            .get(name)
            .filter(|text| !text.is_empty());
        text.map(|text| Ok(Datum::parse(self.context(), text, Type::Bool)? == Datum::Bool(true)))
            .transpose()
    }

    pub fn assert(&mut self, condition: SqlId, message: Option<SqlId>) -> Result<()> {
        if self.switch("plpgsql.check_asserts")? == Some(false) || self.holds(condition)? {
            return Ok(());
        }
        let message = message
            .map(|message| self.text(message))
            .transpose()?
            .flatten();
        fail(
            ASSERT_FAILURE,
            message.as_deref().unwrap_or("assertion failed"),
        )
    }

    pub fn get_diagnostic(&mut self, target: &Target, item: Diagnostic) -> Result<()> {
        const STACKED: &str = "GET STACKED DIAGNOSTICS";
        let title = &self.instance.title;
        let text = match item {
            Diagnostic::RowCount => {
                return self.assign(
                    target,
                    Datum::Int(self.row_count as i64),
                    &Type::Int8.into(),
                );
            }
            Diagnostic::CallStack => title.with_callers(self.place),
            Diagnostic::ErrorCode => self.handled_error(STACKED)?.0.state().0.to_owned(),
            Diagnostic::ErrorField(field) => {
                let (error, place) = self.handled_error(STACKED)?;
                match (field, error.field(field)) {
                    (Field::Message, _) => error.message().to_owned(),
                    (Field::Context, None) => title.with_callers(*place),
                    (Field::Context, Some(inner)) => {
                        format!("{inner}\n{}", title.with_callers(*place))
                    }
                    (_, text) => text.unwrap_or_default().to_owned(),
                }
            }
        };
        self.assign(target, Datum::text(text), &Type::Text.into())
    }
}
