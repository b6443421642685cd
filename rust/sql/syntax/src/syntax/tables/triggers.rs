//! CREATE, ALTER, DROP and COMMENT ON TRIGGER.

use aurora_datum::{Result, SqlState};
use serde::{Deserialize, Serialize};
use sqlparser::ast;
use sqlparser::tokenizer::Token;

use crate::error::{fail, syntax_error};
use crate::syntax::object_tree::Path;
use crate::syntax::parse_all;
use crate::syntax::reader::Reader;
use crate::syntax::stored::{edited, is_at};

#[derive(Debug)]
pub struct TriggerStatement {
    pub name: String,
    pub relation: Path,
    pub action: TriggerAction,
}

#[derive(Debug)]
pub enum TriggerAction {
    Create(Box<CreateTrigger>),
    Rename(String),
    Comment(Option<String>),
    Drop { is_optional: bool },
}

#[derive(Debug, Default)]
pub struct CreateTrigger {
    pub replaces: bool,
    pub timing: TriggerTiming,
    pub events: Vec<TriggerEvent>,
    /// The columns after UPDATE OF.
    pub columns: Vec<String>,
    pub constraint: Option<ConstraintClauses>,
    pub old_table: Option<String>,
    pub new_table: Option<String>,
    pub is_row: bool,
    pub condition: Option<ast::Expr>,
    pub function: Path,
    pub arguments: Vec<String>,
}

#[derive(Debug)]
pub struct ConstraintClauses {
    pub from: Option<Path>,
    pub characteristics: ast::ConstraintCharacteristics,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum TriggerTiming {
    Before,
    #[default]
    After,
    InsteadOf,
}

/// In the order of their bits in `pg_trigger.tgtype`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum TriggerEvent {
    Insert,
    Delete,
    Update,
    Truncate,
}

/// The values of `session_replication_role` under which a trigger fires.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum TriggerMode {
    Origin,
    Replica,
    Always,
    Disabled,
}

impl TriggerTiming {
    pub fn keywords(self) -> &'static str {
        ["BEFORE", "AFTER", "INSTEAD OF"][self as usize]
    }
}

impl TriggerEvent {
    pub const ALL: [TriggerEvent; 4] = [Self::Insert, Self::Delete, Self::Update, Self::Truncate];

    pub fn keyword(self) -> &'static str {
        ["INSERT", "DELETE", "UPDATE", "TRUNCATE"][self as usize]
    }
}

impl TriggerStatement {
    pub fn tag(&self) -> &'static str {
        match self.action {
            TriggerAction::Create(_) => "CREATE TRIGGER",
            TriggerAction::Rename(_) => "ALTER TRIGGER",
            TriggerAction::Comment(_) => "COMMENT",
            TriggerAction::Drop { .. } => "DROP TRIGGER",
        }
    }
}

/// The text of a WHEN condition, in which `new.$3` stands for the column with id 3 of the new row.
pub fn condition_with_ids(
    mut condition: &ast::Expr,
    id_of: &dyn Fn(&str) -> Option<u16>,
) -> String {
    while let ast::Expr::Nested(inner) = condition {
        condition = inner;
    }
    edited(&condition.to_string(), |pieces, at| {
        let row = pieces[at]
            .name()
            .filter(|name| name == "old" || name == "new")?;
        if is_at(pieces, at.checked_sub(1), &["."]) {
            return None;
        }
        // The row may be in parentheses.
        let closing = usize::from(is_at(pieces, Some(at + 1), &[")"]));
        let column = pieces
            .get(at + closing + 2)
            .filter(|_| is_at(pieces, Some(at + closing + 1), &["."]))
            .filter(|_| closing == 0 || is_at(pieces, at.checked_sub(1), &["("]));
        Some(match column.and_then(|column| id_of(&column.name()?)) {
            Some(id) => (closing + 3, format!("{row}{}.${id}", ")".repeat(closing))),
            None => (1, row),
        })
    })
}

impl Reader<'_> {
    /// Takes nothing of any other kind of statement.
    pub(super) fn trigger_statement(&mut self) -> Result<Option<TriggerStatement>> {
        let Some(start) = self.take_any(&[
            "create trigger",
            "create or replace trigger",
            "create constraint trigger",
            "create or replace constraint trigger",
            "alter trigger",
            "comment on trigger",
            "drop trigger if exists",
            "drop trigger",
        ]) else {
            return Ok(None);
        };
        let name = self.identifier()?;
        let create = start
            .starts_with("create")
            .then(|| self.trigger_events(start.contains("constraint")))
            .transpose()?;
        self.expect_word("on")?;
        let relation = self.path()?;
        let action = if let Some(mut create) = create {
            create.replaces = start.contains("replace");
            match start.contains("constraint") {
                true => self.constraint_trigger_clauses(&mut create)?,
                false => self.trigger_clauses(&mut create)?,
            }
            self.trigger_call(&mut create)?;
            TriggerAction::Create(Box::new(create))
        } else if start.starts_with("alter") {
            self.refuse(&["depends on extension", "no depends on extension"])?;
            self.expect_word("rename to")?;
            TriggerAction::Rename(self.identifier()?)
        } else if start.starts_with("comment") {
            self.expect_word("is")?;
            TriggerAction::Comment(
                self.read_unless("null", Self::string)?
                    .filter(|text| !text.is_empty()),
            )
        } else {
            self.take_any(&["restrict", "cascade"]);
            TriggerAction::Drop {
                is_optional: start.ends_with("exists"),
            }
        };
        self.check_finished()?;
        Ok(Some(TriggerStatement {
            name,
            relation,
            action,
        }))
    }

    fn trigger_events(&mut self, is_constraint: bool) -> Result<CreateTrigger> {
        use TriggerTiming::{After, Before, InsteadOf};
        let timing = match is_constraint {
            true => self.expect_word("after").map(|()| After)?,
            false => {
                self.expect_choice([Before, After, InsteadOf].map(|of| (of.keywords(), of)))?
            }
        };
        let mut create = CreateTrigger {
            timing,
            ..CreateTrigger::default()
        };
        while create.events.is_empty() || self.take("or") {
            let event = self.expect_choice(TriggerEvent::ALL.map(|of| (of.keyword(), of)))?;
            if create.events.contains(&event) {
                return syntax_error("duplicate trigger events specified");
            }
            if event == TriggerEvent::Update && self.take("of") {
                create.columns = self.comma_separated(Self::identifier)?;
            }
            create.events.push(event);
        }
        create.events.sort();
        Ok(create)
    }

    fn constraint_trigger_clauses(&mut self, create: &mut CreateTrigger) -> Result<()> {
        const CLAUSES: [&str; 4] = [
            "deferrable",
            "not deferrable",
            "initially deferred",
            "initially immediate",
        ];
        let from = self.read_after("from", Self::path)?;
        let given = Vec::from_iter(std::iter::from_fn(|| self.take_any(&CLAUSES)));
        let (deferrable, initially) = match CLAUSES.map(|clause| given.contains(&clause)) {
            [true, true, ..] | [.., true, true] => {
                return syntax_error("conflicting constraint properties");
            }
            [_, true, true, _] => {
                return syntax_error("constraint declared INITIALLY DEFERRED must be DEFERRABLE");
            }
            [_, _, true, _] => (true, ast::DeferrableInitial::Deferred),
            [deferrable, ..] => (deferrable, ast::DeferrableInitial::Immediate),
        };
        let characteristics = ast::ConstraintCharacteristics {
            deferrable: Some(deferrable),
            initially: Some(initially),
            enforced: None,
        };
        create.constraint = Some(ConstraintClauses {
            from,
            characteristics,
        });
        create.is_row = true;
        self.expect_word("for each row")
    }

    fn trigger_clauses(&mut self, create: &mut CreateTrigger) -> Result<()> {
        if self.take("referencing") {
            while let Some(side) = self.take_any(&["OLD TABLE", "NEW TABLE"]) {
                self.take("as");
                let table = if side == "OLD TABLE" {
                    &mut create.old_table
                } else {
                    &mut create.new_table
                };
                if table.replace(self.identifier()?).is_some() {
                    return fail(
                        SqlState::INVALID_OBJECT_DEFINITION,
                        format!("{side} cannot be specified multiple times"),
                    );
                }
            }
            self.refuse(&["old row", "new row"])?;
            self.require(create.old_table.is_some() || create.new_table.is_some())?;
        }
        if self.take("for") {
            self.take("each");
            create.is_row = self.expect_choice([("row", true), ("statement", false)])?;
        }
        Ok(())
    }

    fn trigger_call(&mut self, create: &mut CreateTrigger) -> Result<()> {
        if self.take("when") {
            self.expect(&Token::LParen)?;
            let tokens = self.list_item()?.rest.to_vec();
            create.condition = Some(parse_all(self.text, tokens, |parser| parser.parse_expr())?);
            self.expect(&Token::RParen)?;
        }
        self.expect_word("execute")?;
        self.expect_any(&["function", "procedure"])?;
        create.function = self.path()?;
        self.expect(&Token::LParen)?;
        if self.peek() != Some(&Token::RParen) {
            // PostgreSQL's grammar admits a comma before the first argument, and generated statements have one.
            self.take_token(&Token::Comma);
            create.arguments = self.comma_separated(Self::value)?;
        }
        self.expect(&Token::RParen)
    }
}
