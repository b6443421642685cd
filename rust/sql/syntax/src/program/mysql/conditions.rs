//! Conditions, their handlers, `SIGNAL`, `RESIGNAL` and `GET DIAGNOSTICS`.

use aurora_datum::Result;
use sqlparser::tokenizer::Token;

use super::{
    ConditionHandler, ConditionValue, DiagnosticsQuery, HandlerScope, Parser, Signal, fault,
};
use crate::program::{Label, SqlId, is_state_code};
use crate::syntax::mysql::user_variable;

/// `SIGNAL` can set all but the first.
#[rustfmt::skip]
const ITEMS: [&str; 13] = [
    "returned_sqlstate", "message_text", "mysql_errno", "class_origin", "subclass_origin", "constraint_catalog",
    "constraint_schema", "constraint_name", "catalog_name", "schema_name", "table_name", "column_name", "cursor_name",
];

impl Parser<'_> {
    /// An error number, a SQLSTATE or the name of a condition.
    fn condition(&mut self) -> Result<ConditionValue> {
        if self.words.take("sqlstate") {
            self.words.take("value");
            return match self.words.string()? {
                state if is_state_code(&state) && !state.starts_with("00") => {
                    Ok(ConditionValue::State(state))
                }
                state => fault(1407, format!("Bad SQLSTATE: '{state}'")),
            };
        }
        if self.words.is_name() {
            let name = self.folded_name()?;
            let found = self.conditions.iter().rfind(|of| of.1 == name);
            return found.map_or_else(
                || fault(1319, format!("Undefined CONDITION: {name}")),
                |of| Ok(of.2.clone()),
            );
        }
        match self.words.number()? {
            number @ 1..=0xffff => Ok(ConditionValue::Number(number as u16)),
            number => fault(1525, format!("Incorrect CONDITION value: '{number}'")),
        }
    }

    pub(super) fn condition_declaration(&mut self, block: Label, name: String) -> Result<()> {
        if self
            .conditions
            .iter()
            .any(|of| of.0 == block && of.1 == name)
        {
            return fault(1332, format!("Duplicate condition: {name}"));
        }
        let value = self.condition()?;
        self.conditions.push((block, name, value));
        Ok(())
    }

    pub(super) fn handler(&mut self, exits: bool, scope: &mut HandlerScope) -> Result<()> {
        use ConditionValue::{Exception, NotFound, Warning};
        let mut conditions = Vec::new();
        while conditions.is_empty() || self.words.take_token(&Token::Comma) {
            let class = self.words.take_choice([
                ("sqlexception", Exception),
                ("sqlwarning", Warning),
                ("not found", NotFound),
            ]);
            let value = class.map_or_else(|| self.condition(), Ok)?;
            if conditions.contains(&value)
                || scope
                    .handlers
                    .iter()
                    .any(|of| of.conditions.contains(&value))
            {
                return fault(1413, "Duplicate handler declared in the same block");
            }
            conditions.push(value);
        }
        let outer = std::mem::replace(&mut self.first_label, self.builder.scopes.len());
        scope.handlers.push(ConditionHandler {
            conditions,
            exits,
            body: self.statement()?,
        });
        self.first_label = outer;
        Ok(())
    }

    pub(super) fn signal(&mut self, is_resignal: bool) -> Result<Signal> {
        let has_condition = !is_resignal || self.words.is_name() || self.words.is_next("sqlstate");
        let state = match has_condition.then(|| self.condition()).transpose()? {
            None => None,
            Some(ConditionValue::State(state)) => Some(state),
            Some(_) => {
                return fault(
                    1646,
                    "SIGNAL/RESIGNAL can only use a CONDITION defined with SQLSTATE",
                );
            }
        };
        let (mut items, mut has_more) = (Vec::<(&str, SqlId)>::new(), self.words.take("set"));
        while has_more {
            let item = self.words.expect_any(&ITEMS[1..])?;
            if items.iter().any(|known| known.0 == item) {
                return fault(
                    1641,
                    format!(
                        "Duplicate condition information item '{}'",
                        item.to_uppercase()
                    ),
                );
            }
            self.words.expect(&Token::Eq)?;
            let text = self.text_until(&[])?;
            items.push((
                item,
                self.add_expression(&format!("CAST({text} AS CHAR)"), None)?,
            ));
            has_more = self.words.take_token(&Token::Comma);
        }
        Ok(Signal {
            is_resignal,
            state,
            items,
        })
    }

    pub(super) fn get_diagnostics(&mut self) -> Result<DiagnosticsQuery> {
        let is_stacked = self.words.take_any(&["current", "stacked"]) == Some("stacked");
        self.words.expect_word("diagnostics")?;
        let (mut condition, mut items) = (None, Vec::new());
        if self.words.take("condition") {
            let text = self
                .user_variable()
                .unwrap_or_else(|| self.words.text_of(1));
            condition = Some(self.add_expression(&text, None)?);
        }
        while items.is_empty() || self.words.take_token(&Token::Comma) {
            let receiver = self.receiver()?;
            self.words.expect(&Token::Eq)?;
            let known = if condition.is_some() {
                &ITEMS[..]
            } else {
                &["number", "row_count"]
            };
            items.push((self.words.expect_any(known)?, receiver));
        }
        Ok(DiagnosticsQuery {
            is_stacked,
            condition,
            items,
        })
    }

    /// Takes the text of `@name`, if that comes next.
    pub(super) fn user_variable(&mut self) -> Option<String> {
        let mut ahead = self.words.0.clone();
        user_variable(&mut ahead).ok()?;
        let count = self.words.rest.len() - ahead.rest.len();
        Some(self.words.text_of(count))
    }
}
