//! The body of one of MySQL's stored programs.
//!
//! | module | contents |
//! |---|---|
//! | `tree` | the steps that only these programs have |
//! | `flow` | blocks, declarations, branches and loops |
//! | `conditions` | handlers, `SIGNAL` and `GET DIAGNOSTICS` |
//! | `statements` | assignments, cursors and SQL statements |

mod conditions;
mod flow;
mod statements;
mod tree;

use std::collections::{BTreeMap, BTreeSet};

use aurora_datum::{Error, Result, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

pub use statements::check_mysql_statements;
pub use tree::{
    ASSIGNED_VARIABLE, ConditionHandler, ConditionValue, Declarations, DiagnosticsQuery,
    HandlerScope, Operation, Receiver, Signal,
};

use super::scopes::Builder;
use super::{
    Action, Header, Label, Precedence, Program, Reference, Returns, Sql, SqlId, Step, VariableId,
    VariableType,
};
use crate::syntax::mysql::ddl::Words;
use crate::syntax::mysql::{text_of, tokens, tokens_keeping};
use crate::syntax::tables::{TriggerEvent, TriggerTiming};
use crate::syntax::{Reader, is_word};

struct Parser<'a> {
    words: Words<'a>,
    builder: Builder,
    declared: Declarations,
    trigger: Option<(TriggerTiming, TriggerEvent)>,
    /// A variable with the type of a function's result.
    result: Option<VariableId>,
    has_return: bool,
    /// The number of types that the header has.
    header_types: usize,
    /// The variables for `NEW.name` and `OLD.name`.
    columns: BTreeMap<(bool, String), VariableId>,
    /// The cursors and the conditions in scope, each with its block and its name.
    cursors: Vec<(Label, String, SqlId)>,
    conditions: Vec<(Label, String, ConditionValue)>,
    handler_scope: Option<usize>,
    /// The outermost label that can be named. A handler cannot name those around it.
    first_label: Label,
    depth: usize,
}

fn fault<T>(number: u16, message: impl Into<String>) -> Result<T> {
    Err(Error::new(SqlState::INVALID_OBJECT_DEFINITION, message).mysql(number))
}

fn step(action: Action) -> Step {
    Step {
        action,
        line: 0,
        name: "statement",
    }
}

/// The name that some tokens begin with, in lower case.
fn leading_path(tokens: &[TokenWithSpan]) -> Vec<String> {
    let mut path = Vec::new();
    for pair in tokens.chunks(2) {
        let Token::Word(word) = &pair[0].token else {
            break;
        };
        path.push(word.value.to_lowercase());
        if pair.get(1).is_none_or(|next| next.token != Token::Period) {
            break;
        }
    }
    path
}

pub fn parse_mysql_body(
    source: &str,
    header: &Header<'_>,
    trigger: Option<(TriggerTiming, TriggerEvent)>,
) -> Result<Program> {
    let tokens = tokens_keeping(source, usize::MAX)?;
    let mut parser = Parser {
        words: Words(Reader::new(source, &tokens)),
        builder: Builder::default(),
        declared: Declarations::default(),
        trigger,
        result: None,
        has_return: false,
        header_types: header.parameters.len(),
        columns: BTreeMap::new(),
        cursors: Vec::new(),
        conditions: Vec::new(),
        handler_scope: None,
        first_label: 0,
        depth: 0,
    };
    parser.builder.enter(None, false);
    for (at, (name, _)) in header.parameters.iter().enumerate() {
        if parser.builder.is_declared(&name.to_lowercase()) {
            return fault(1330, format!("Duplicate parameter: {name}"));
        }
        parser
            .builder
            .declare(&name.to_lowercase(), VariableType::MySql(at));
    }
    if header.returns == Returns::Value {
        parser.result = Some(
            parser
                .builder
                .add_variable(header.name, VariableType::MySql(parser.header_types)),
        );
        parser.header_types += 1;
    }
    let body = parser.statement()?;
    parser.words.check_finished()?;
    if parser.result.is_some() && !parser.has_return {
        return fault(1320, format!("No RETURN found in FUNCTION {}", header.name));
    }
    let mut program = parser.builder.program;
    program.body.steps.push(body);
    (program.precedence, program.mysql) = (Precedence::Variable, Some(parser.declared));
    Ok(program)
}

impl Parser<'_> {
    fn folded_name(&mut self) -> Result<String> {
        Ok(self.words.identifier()?.to_lowercase())
    }

    fn text(&self, tokens: &[TokenWithSpan]) -> String {
        text_of(self.words.text, tokens)
    }

    /// The variable that a name stands for, if any.
    fn variable(&mut self, path: &[String]) -> Result<Option<VariableId>> {
        Ok(match (path, self.trigger) {
            ([_], _) => self
                .builder
                .reference(path.to_vec())
                .candidates
                .first()
                .map(|found| found.0),
            ([row, name], Some((_, event))) if row == "new" || row == "old" => {
                let is_new = row == "new";
                if matches!(
                    (is_new, event),
                    (true, TriggerEvent::Delete) | (false, TriggerEvent::Insert)
                ) {
                    let (row, event) = (row.to_uppercase(), event.keyword());
                    return fault(1363, format!("There is no {row} row in on {event} trigger"));
                }
                let known = self.columns.entry((is_new, name.clone()));
                Some(*known.or_insert_with(|| {
                    self.builder
                        .add_variable(name, VariableType::Column { is_new })
                }))
            }
            _ => None,
        })
    }

    fn add_statement(&mut self, text: String) -> Result<SqlId> {
        let (all, mut paths, mut at) = (tokens(&text)?, BTreeSet::new(), 0);
        while at < all.len() {
            let (first, mut path) = (&all[at].token, leading_path(&all[at..]));
            self.words
                .require(!matches!(first, Token::Placeholder(_)))?;
            let may_lock = is_word(&all[at], "update") || is_word(&all[at], "share");
            self.declared.has_effects |= may_lock || *first == Token::Assignment;
            at += (2 * path.len()).max(2) - 1;
            match (first, all.get(at).map(|next| &next.token)) {
                (Token::Word(word), Some(Token::LParen)) => {
                    // The name of a database keeps its case.
                    path[0].clone_from(&word.value);
                    self.declared.calls.push(path);
                }
                _ => _ = paths.insert(path),
            }
        }
        let mut references = Vec::new();
        for path in paths {
            if let Some(variable) = self.variable(&path)? {
                references.push(Reference {
                    candidates: vec![(variable, path.len())],
                    path,
                });
            }
        }
        let texts = &mut self.builder.program.texts;
        texts.push(Sql {
            text,
            references,
            is_expression: false,
            line: 0,
        });
        Ok(texts.len() - 1)
    }

    /// With a `target`, the value is converted as for a column of that variable's type.
    fn add_expression(&mut self, text: &str, target: Option<VariableId>) -> Result<SqlId> {
        let id = self.add_statement(format!("SELECT ({text})"))?;
        let sql = &mut self.builder.program.texts[id];
        sql.is_expression = true;
        sql.references.extend(target.map(|variable| Reference {
            path: vec![ASSIGNED_VARIABLE.to_owned()],
            candidates: vec![(variable, 1)],
        }));
        Ok(id)
    }

    fn add_condition(&mut self, text: &str) -> Result<SqlId> {
        self.add_expression(&format!("({text}) IS TRUE"), None)
    }

    /// Adds a variable of any type. Returns it with the text that names it. No written name can end in a space.
    fn hidden_variable(&mut self) -> (VariableId, String) {
        let name = format!("value {} ", self.builder.program.variables.len());
        (
            self.builder.declare(&name, VariableType::Any),
            format!("`{name}`"),
        )
    }

    /// Takes the text up to a comma, a semicolon or one of some phrases, outside of parentheses and CASE expressions.
    fn text_until(&mut self, ends: &[&str]) -> Result<String> {
        let (start, mut parentheses, mut cases) = (self.words.rest, 0_usize, 0_usize);
        loop {
            match self.words.peek() {
                None | Some(Token::SemiColon) => break,
                Some(Token::Comma | Token::RParen) if parentheses == 0 => break,
                Some(Token::LParen) => parentheses += 1,
                Some(Token::RParen) => parentheses -= 1,
                _ if parentheses > 0 => {}
                _ if cases == 0 && ends.iter().any(|end| self.words.is_next(end)) => break,
                _ if self.words.is_next("case") => cases += 1,
                _ if self.words.is_next("end") => cases = cases.saturating_sub(1),
                _ => {}
            }
            self.words.skip(1);
        }
        let taken = &start[..start.len() - self.words.rest.len()];
        self.words
            .require(!taken.is_empty())
            .map(|()| self.text(taken))
    }

    /// A step whose conditions go to the handlers in scope.
    fn handled(&self, clears: bool, action: Action) -> Step {
        step(Action::MySql(Operation::Statement {
            scope: self.handler_scope,
            clears,
            action: Box::new(action),
        }))
    }
}
