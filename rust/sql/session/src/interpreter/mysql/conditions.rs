//! Handlers, `SIGNAL`, `RESIGNAL` and `GET DIAGNOSTICS`.
//!
//! Unlike in PL/pgSQL, an error undoes only its own statement, and the handler runs in that statement's place.

use std::mem::take;
use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_sql_catalog::error::{Signaled, mysql_code, mysql_state};
use aurora_sql_syntax::program::mysql::{
    ConditionHandler, ConditionValue, DiagnosticsQuery, Signal,
};
use aurora_sql_syntax::program::{Action, Label};
use aurora_sql_system::client::{SessionState, Warning};

use super::fault;
use crate::interpreter::errors::state_named;
use crate::interpreter::frame::{Flow, Frame};

const MESSAGE_CHARS_MAX: usize = 128;
const ITEM_CHARS_MAX: usize = 64;

fn state_of(condition: &Warning) -> &'static str {
    condition
        .signaled
        .as_ref()
        .map_or_else(|| mysql_state(condition.number), |of| of.state.0)
}

fn catches(value: &ConditionValue, (number, state): (u16, &str), level: &str) -> bool {
    match value {
        ConditionValue::Number(own) => *own == number,
        ConditionValue::State(own) => own == state,
        ConditionValue::Warning => state.starts_with("01") || level == "Warning",
        ConditionValue::NotFound => state.starts_with("02"),
        ConditionValue::Exception => {
            level == "Error" && !state.starts_with("01") && !state.starts_with("02")
        }
    }
}

fn item_of(condition: &Warning, item: &str) -> Datum {
    match (item, &condition.signaled) {
        ("mysql_errno", _) => Datum::Int(condition.number.into()),
        ("message_text", _) => Datum::text(&*condition.message),
        ("returned_sqlstate", _) => Datum::text(state_of(condition)),
        ("class_origin" | "subclass_origin", None) => Datum::text("ISO 9075"),
        (_, signaled) => Datum::text(
            signaled
                .iter()
                .flat_map(|of| &of.items)
                .rfind(|of| of.0 == item)
                .map_or("", |of| of.1.as_str()),
        ),
    }
}

/// The condition that SIGNAL makes of a SQLSTATE alone.
fn plain_condition(state: &str) -> Result<Warning> {
    let (level, number, class) = match state.get(..2) {
        Some("01") => ("Warning", 1642, "warning"),
        Some("02") => ("Error", 1643, "not found"),
        _ => ("Error", 1644, "exception"),
    };
    let signaled = Some(Signaled {
        state: state_named(state)?,
        items: Vec::new(),
    });
    Ok(Warning {
        level,
        number,
        message: format!("Unhandled user-defined {class} condition"),
        signaled,
    })
}

impl<'a> Frame<'a> {
    pub(super) fn session_state(&mut self) -> Result<&Arc<SessionState>> {
        Ok(self.backend.for_mysql()?.state())
    }

    /// The most specific handler of the innermost block that has one, and that block.
    fn handler_for(
        &self,
        scope: Option<usize>,
        code: (u16, &str),
        level: &str,
    ) -> Option<(&'a ConditionHandler, Label)> {
        let scopes = &self.instance.program.mysql.as_ref()?.scopes;
        std::iter::successors(scopes.get(scope?), |of| scopes.get(of.outer?)).find_map(|scope| {
            let all = scope
                .handlers
                .iter()
                .flat_map(|handler| handler.conditions.iter().map(move |value| (value, handler)));
            let (_, handler) = all
                .filter(|(value, _)| catches(value, code, level))
                .min_by_key(|(value, _)| *value)?;
            Some((handler, scope.block))
        })
    }

    pub(super) fn with_handlers(
        &mut self,
        scope: Option<usize>,
        clears: bool,
        action: &Action,
    ) -> Result<Flow> {
        if clears {
            self.mysql.has_handled_conditions = false;
            let mut state = self.session_state()?.mysql.lock();
            state.previous = take(&mut state.current);
        }
        let ((handler, block), conditions) = match self.act(action) {
            Ok(Flow::Next) if clears && scope.is_some() => {
                let mut all = self.session_state()?.mysql.lock().current.warnings.clone();
                loop {
                    let Some(last) = all.last() else {
                        return Ok(Flow::Next);
                    };
                    match self.handler_for(scope, (last.number, state_of(last)), last.level) {
                        Some(found) => break (found, all),
                        None => drop(all.pop()),
                    }
                }
            }
            Err(error) if !self.mysql.is_failing => {
                self.mysql.is_failing = true;
                let Some(found) = self.handler_for(scope, mysql_code(&error), "Error") else {
                    return Err(error);
                };
                self.backend.for_mysql()?.catch(error)?;
                self.mysql.is_failing = false;
                (
                    found,
                    self.session_state()?.mysql.lock().current.warnings.clone(),
                )
            }
            other => return other,
        };
        self.mysql.stacked.push(conditions);
        self.mysql.has_handled_conditions = true;
        let flow = self.steps(std::slice::from_ref(&handler.body))?;
        self.mysql.stacked.pop();
        if take(&mut self.mysql.has_handled_conditions) {
            take(&mut self.session_state()?.mysql.lock().current);
        }
        Ok(if flow == Flow::Next && handler.exits {
            Flow::Leave(block)
        } else {
            flow
        })
    }

    pub(super) fn signal(&mut self, signal: &Signal) -> Result<()> {
        let handled = self
            .mysql
            .stacked
            .last()
            .and_then(|all| all.last())
            .cloned();
        let mut condition = match (&signal.state, handled) {
            (Some(state), _) if !signal.is_resignal => plain_condition(state)?,
            (_, None) => return fault("0K000", 1645, "RESIGNAL when handler not active"),
            (None, Some(handled)) => handled,
            (Some(state), Some(handled)) => {
                self.session_state()?
                    .mysql
                    .lock()
                    .current
                    .push(handled.clone());
                Warning {
                    message: handled.message,
                    ..plain_condition(state)?
                }
            }
        };
        let state = SqlState(state_of(&condition));
        let mut items = condition
            .signaled
            .take()
            .map(|of| of.items)
            .unwrap_or_default();
        for &(item, value) in &signal.items {
            let (name, text) = (item.to_ascii_uppercase(), self.text(value)?);
            let chars_max = if item == "message_text" {
                MESSAGE_CHARS_MAX
            } else {
                ITEM_CHARS_MAX
            };
            match (
                item,
                text.as_ref().and_then(|text| text.parse::<u16>().ok()),
                text,
            ) {
                ("mysql_errno", Some(number @ 1..), _) => condition.number = number,
                ("mysql_errno", _, text) | (_, _, text @ None) => {
                    return fault(
                        "22023",
                        1231,
                        format!(
                            "Variable '{name}' can't be set to the value of '{}'",
                            text.as_deref().unwrap_or("NULL")
                        ),
                    );
                }
                (_, _, Some(text))
                    if text.chars().count() > chars_max
                        && self.backend.settings().mysql.is_strict =>
                {
                    return fault(
                        "22001",
                        1648,
                        format!("Data too long for condition item '{name}'"),
                    );
                }
                ("message_text", _, Some(text)) => {
                    condition.message = text.chars().take(chars_max).collect()
                }
                (_, _, Some(text)) => items.push((item, text)),
            }
        }
        let signaled = Signaled { state, items };
        if condition.level == "Error" {
            return Err(Error::new(state, condition.message)
                .mysql(condition.number)
                .caused_by(signaled));
        }
        condition.signaled = Some(signaled);
        self.session_state()?.mysql.lock().current.push(condition);
        Ok(())
    }

    pub(super) fn read_diagnostics(&mut self, query: &DiagnosticsQuery) -> Result<()> {
        let state = self.session_state()?.clone();
        let row_count = state.mysql.lock().row_count;
        let conditions = match (query.is_stacked, self.mysql.stacked.last()) {
            (false, _) => state.mysql.lock().current.warnings.clone(),
            (true, Some(stacked)) => stacked.clone(),
            (true, None) => {
                return fault(
                    "0Z002",
                    3004,
                    "GET STACKED DIAGNOSTICS when handler not active",
                );
            }
        };
        let mut condition = None;
        if let Some(number) = query.condition {
            condition = self
                .text(number)?
                .and_then(|text| conditions.get(text.parse::<usize>().ok()?.checked_sub(1)?));
            if condition.is_none() {
                state.mysql.lock().current.add(
                    "Error",
                    1758,
                    "Invalid condition number".to_owned(),
                );
                return Ok(());
            }
        }
        query.items.iter().try_for_each(|(item, receiver)| {
            let value = match condition {
                Some(condition) => item_of(condition, item),
                None => Datum::Int(if *item == "number" {
                    conditions.len() as i64
                } else {
                    row_count
                }),
            };
            let ty = if matches!(value, Datum::Int(_)) {
                Type::Int8
            } else {
                Type::Text
            };
            self.receive(receiver, (value, ty.into()))
        })
    }
}
