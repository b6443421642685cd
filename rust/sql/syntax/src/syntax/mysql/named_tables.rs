//! Finds the tables and the procedure that a statement of a stored program names, without binding it.

use aurora_datum::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::ddl::Path;
use super::tokens;
use crate::syntax::tables::TriggerEvent;
use crate::syntax::tokens::{is_among, is_word};

const BEFORE_TABLE: &str = "from join straight_join using table";
const CHANGES: &str = "insert replace update delete";
const MODIFIERS: &str = "low_priority high_priority delayed quick ignore into lateral";
const AFTER_TABLES: &str =
    "select set values where group having window order limit union except intersect into duplicate";

/// The names in a statement. Some may stand for no table, as that of a `WITH` query does.
#[derive(Default)]
pub struct NamedTables {
    /// Each with whether the statement may change it, or lock its rows for that.
    pub tables: Vec<(Path, bool)>,
    /// The triggers that it may fire on those.
    pub events: Vec<TriggerEvent>,
    pub procedure: Option<Path>,
}

fn leading_name(tokens: &[TokenWithSpan]) -> Option<Path> {
    let mut kinds = tokens.iter().map(|of| &of.token);
    match (kinds.next(), kinds.next(), kinds.next()) {
        (Some(Token::Word(database)), Some(Token::Period), Some(Token::Word(name))) => {
            Some(vec![database.value.clone(), name.value.clone()])
        }
        (Some(Token::Word(name)), ..) => Some(vec![name.value.clone()]),
        _ => None,
    }
}

fn events_of(verb: &TokenWithSpan) -> &'static [TriggerEvent] {
    match () {
        () if is_word(verb, "insert") => &[TriggerEvent::Insert],
        () if is_word(verb, "replace") => &[TriggerEvent::Insert, TriggerEvent::Delete],
        () if is_word(verb, "delete") => &[TriggerEvent::Delete],
        () => &[TriggerEvent::Update],
    }
}

pub fn named_tables(text: &str) -> Result<NamedTables> {
    let (all, mut found) = (tokens(text)?, NamedTables::default());
    let locks_rows = (all.windows(2)).any(|of| is_word(&of[0], "for") && is_word(&of[1], "update"));
    // Whether a comma precedes a table, here and in each of the enclosing parentheses.
    let (mut is_in_list, mut outer) = (false, Vec::new());
    let (mut expects_table, mut is_changed, mut has_verb) = (false, false, false);
    for (at, token) in all.iter().enumerate() {
        let is_expected = std::mem::take(&mut expects_table);
        let is_verb = !has_verb && outer.is_empty() && is_among(token, CHANGES);
        if is_verb || outer.is_empty() && is_word(token, "duplicate") {
            found.events.extend_from_slice(events_of(token));
        }
        match &token.token {
            Token::LParen => {
                outer.push((is_in_list, is_changed));
                (is_in_list, expects_table) = (is_expected, is_expected);
            }
            Token::RParen => (is_in_list, is_changed) = outer.pop().unwrap_or_default(),
            Token::Comma => expects_table = is_in_list,
            _ if at == 0 && is_word(token, "call") => found.procedure = leading_name(&all[1..]),
            _ if is_verb => {
                (has_verb, is_changed, is_in_list, expects_table) = (true, true, true, true)
            }
            _ if is_expected && is_among(token, MODIFIERS) => expects_table = true,
            _ if is_among(token, BEFORE_TABLE) => (is_in_list, expects_table) = (true, true),
            _ if is_among(token, AFTER_TABLES) => {
                has_verb |= outer.is_empty();
                (is_in_list, is_changed) = (false, false);
            }
            _ if is_expected => {
                let name = leading_name(&all[at..]);
                (found.tables).extend(name.map(|name| (name, is_changed || locks_rows)));
            }
            _ => {}
        }
    }
    Ok(found)
}
