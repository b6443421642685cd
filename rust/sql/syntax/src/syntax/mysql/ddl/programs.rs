//! The statements on stored programs: procedures, functions and triggers. A body stays text here.

use aurora_datum::Result;
use sqlparser::tokenizer::{Span, Token};

use super::tree::{Account, ColumnDefinition, Path};
use super::words::Words;
use crate::syntax::mysql::source;
use crate::syntax::routines::ParameterMode;
use crate::syntax::tables::{TriggerEvent, TriggerTiming};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramKind {
    Function,
    Procedure,
    Trigger,
}

#[derive(Debug)]
pub struct ProgramStatement {
    pub kind: ProgramKind,
    pub name: Path,
    /// IF EXISTS or IF NOT EXISTS.
    pub is_optional: bool,
    pub action: ProgramAction,
}

#[derive(Debug)]
pub enum ProgramAction {
    Create(Box<NewProgram>),
    Alter(Characteristics),
    Drop,
}

#[derive(Debug, Default)]
pub struct NewProgram {
    pub definer: Account,
    pub parameters: Vec<(ParameterMode, ColumnDefinition)>,
    pub parameter_text: String,
    pub result: Option<ColumnDefinition>,
    pub characteristics: Characteristics,
    pub trigger: Option<TriggerClauses>,
    pub body: String,
}

#[derive(Clone, Debug, Default)]
pub struct Characteristics {
    pub comment: Option<String>,
    pub is_deterministic: Option<bool>,
    /// Such as `READS SQL DATA`.
    pub data_access: Option<String>,
    pub is_security_definer: Option<bool>,
}

#[derive(Debug)]
pub struct TriggerClauses {
    pub timing: TriggerTiming,
    pub event: TriggerEvent,
    pub table: Path,
    /// Whether it follows or precedes the trigger with a name.
    pub order: Option<(bool, String)>,
}

impl ProgramKind {
    pub fn keyword(self) -> &'static str {
        ["FUNCTION", "PROCEDURE", "TRIGGER"][self as usize]
    }
}

impl ProgramStatement {
    pub fn tag(&self) -> &'static str {
        let tags = match self.action {
            ProgramAction::Create(_) => ["CREATE FUNCTION", "CREATE PROCEDURE", "CREATE TRIGGER"],
            ProgramAction::Alter(_) => ["ALTER FUNCTION", "ALTER PROCEDURE", "ALTER TRIGGER"],
            ProgramAction::Drop => ["DROP FUNCTION", "DROP PROCEDURE", "DROP TRIGGER"],
        };
        tags[self.kind as usize]
    }
}

impl Words<'_> {
    pub(super) fn routine_kind(&mut self) -> Option<ProgramKind> {
        self.take_choice([
            ("function", ProgramKind::Function),
            ("procedure", ProgramKind::Procedure),
        ])
    }

    /// Reads on after the verb. Returns `None`, with nothing taken, for a statement on any other kind of object.
    pub(super) fn program_statement(&mut self, verb: &str) -> Result<Option<ProgramStatement>> {
        let (start, mut definer) = (self.rest, None);
        if verb == "create" && self.take("definer") {
            self.expect(&Token::Eq)?;
            definer = self.account()?;
        }
        let Some(kind) = self
            .routine_kind()
            .or_else(|| self.take("trigger").then_some(ProgramKind::Trigger))
        else {
            self.rest = start;
            return Ok(None);
        };
        let is_optional = verb == "create" && self.take("if not exists")
            || verb == "drop" && self.take("if exists");
        let name = self.path()?;
        let action = match verb {
            "create" => ProgramAction::Create(Box::new(NewProgram {
                definer,
                ..self.new_program(kind)?
            })),
            "alter" if kind != ProgramKind::Trigger => {
                let given = self.characteristics()?;
                self.require(given.is_deterministic.is_none())?;
                ProgramAction::Alter(given)
            }
            "drop" => ProgramAction::Drop,
            _ => return Err(self.unexpected()),
        };
        Ok(Some(ProgramStatement {
            kind,
            name,
            is_optional,
            action,
        }))
    }

    fn new_program(&mut self, kind: ProgramKind) -> Result<NewProgram> {
        let mut new = NewProgram::default();
        if kind == ProgramKind::Trigger {
            new.trigger = Some(self.trigger_clauses()?);
        } else {
            let list = self.rest;
            self.expect(&Token::LParen)?;
            if self.peek() != Some(&Token::RParen) {
                new.parameters = self.list(|words| words.stored_parameter(kind))?;
            }
            let close = self.rest;
            self.expect(&Token::RParen)?;
            source(self.text, Span::new(list[0].span.end, close[0].span.start))
                .clone_into(&mut new.parameter_text);
            if kind == ProgramKind::Function {
                self.expect_word("returns")?;
                new.result = Some(self.data_type(String::new())?);
            }
            new.characteristics = self.characteristics()?;
        }
        let (first, last) = self
            .rest
            .first()
            .zip(self.rest.last())
            .ok_or_else(|| self.unexpected())?;
        source(self.text, Span::new(first.span.start, last.span.end)).clone_into(&mut new.body);
        self.rest = &[];
        Ok(new)
    }

    fn stored_parameter(&mut self, kind: ProgramKind) -> Result<(ParameterMode, ColumnDefinition)> {
        let mode = self.take_choice([
            ("in", ParameterMode::In),
            ("out", ParameterMode::Out),
            ("inout", ParameterMode::InOut),
        ]);
        self.require(mode.is_none() || kind == ProgramKind::Procedure)?;
        let name = self.identifier()?;
        Ok((mode.unwrap_or(ParameterMode::In), self.data_type(name)?))
    }

    fn characteristics(&mut self) -> Result<Characteristics> {
        let mut all = Characteristics::default();
        loop {
            if self.take("comment") {
                all.comment = Some(self.string()?);
            } else if self.take("sql security") {
                all.is_security_definer =
                    Some(self.expect_any(&["definer", "invoker"])? == "definer");
            } else if let Some(words) = self.take_any(&["deterministic", "not deterministic"]) {
                all.is_deterministic = Some(words == "deterministic");
            } else if let Some(words) = self.take_any(&[
                "contains sql",
                "no sql",
                "reads sql data",
                "modifies sql data",
            ]) {
                all.data_access = Some(words.to_ascii_uppercase());
            } else if !self.take("language sql") {
                return Ok(all);
            }
        }
    }

    fn trigger_clauses(&mut self) -> Result<TriggerClauses> {
        use TriggerEvent::{Delete, Insert, Update};
        let timing = self.expect_choice([
            ("before", TriggerTiming::Before),
            ("after", TriggerTiming::After),
        ])?;
        let event =
            self.expect_choice([("insert", Insert), ("update", Update), ("delete", Delete)])?;
        self.expect_word("on")?;
        let table = self.path()?;
        self.expect_word("for each row")?;
        let follows = self.take_choice([("follows", true), ("precedes", false)]);
        let order = follows
            .map(|follows| self.word().map(|name| (follows, name)))
            .transpose()?;
        Ok(TriggerClauses {
            timing,
            event,
            table,
            order,
        })
    }
}
