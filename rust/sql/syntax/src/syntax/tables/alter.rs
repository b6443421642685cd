//! ALTER TABLE.

use aurora_datum::{Error, Result};
use sqlparser::ast::{AlterColumnOperation, AlterTableOperation};
use sqlparser::tokenizer::Token;

use super::tree::{AlterTable, Clauses, TableAction, Triggers};
use super::triggers::TriggerMode;
use crate::syntax::object_tree::{ObjectAction, ObjectKind};
use crate::syntax::parse_all;
use crate::syntax::reader::Reader;
use crate::syntax::tokens::begins_with;

/// The first words of actions, and the missing features that they belong to.
const REFUSED: &[(&str, &str)] = &[
    ("inherit", "table inheritance"),
    ("no inherit", "table inheritance"),
    ("of", "a typed table"),
    ("not of", "a typed table"),
    ("enable rule", "a rule"),
    ("enable always rule", "a rule"),
    ("enable replica rule", "a rule"),
    ("disable rule", "a rule"),
    ("options", "a foreign table"),
];

impl Reader<'_> {
    /// What follows ALTER TABLE. Returns `None` for the actions that all objects have and that stand alone.
    pub(super) fn alter_table(&mut self, kind: ObjectKind) -> Result<Option<AlterTable>> {
        self.refuse(&["all in tablespace"])?;
        let is_optional = self.take("if exists");
        let is_only = self.take("only");
        let name = self.path()?;
        self.take_token(&Token::Mul);
        if begins_with(self.rest, "rename to") || begins_with(self.rest, "set schema") {
            return Ok(None);
        }
        let stands_alone = begins_with(self.rest, "rename");
        let mut actions = vec![self.list_item()?.table_action()?];
        while !stands_alone && self.take_token(&Token::Comma) {
            if begins_with(self.rest, "rename") {
                return Err(self.unexpected());
            }
            actions.push(self.list_item()?.table_action()?);
        }
        self.check_finished()?;
        Ok(Some(AlterTable {
            kind,
            name,
            is_optional,
            is_only,
            actions,
        }))
    }

    fn table_action(mut self) -> Result<TableAction> {
        if let Some((_, feature)) = REFUSED
            .iter()
            .find(|(words, _)| begins_with(self.rest, words))
        {
            return Err(Error::unsupported(feature));
        }
        if let Some(action) = self.partition_action()? {
            return Ok(action);
        }
        if self.take("add") {
            return self.addition();
        }
        if self.take("alter constraint") {
            let name = self.identifier()?;
            if self.take("inherit") || self.take("no inherit") {
                return Err(Error::unsupported("ALTER CONSTRAINT ... [NO] INHERIT"));
            }
            let timing = parse_all(self.text, self.rest.to_vec(), |parser| {
                parser.parse_constraint_characteristics()
            })?;
            if timing.is_some_and(|of| of.enforced == Some(false)) {
                return Err(Error::unsupported("ALTER CONSTRAINT ... NOT ENFORCED"));
            }
            return Ok(TableAction::AlterConstraint(name, timing));
        }
        if let Some(action) = self.column_action()? {
            return Ok(action);
        }
        let whole = self.rest;
        let action = if let Some(mode) = self.take_choice([
            ("enable trigger", TriggerMode::Origin),
            ("disable trigger", TriggerMode::Disabled),
        ]) {
            TableAction::SwitchTriggers {
                which: self.triggers()?,
                mode,
            }
        } else if let Some(mode) = self.take_choice([
            ("enable always trigger", TriggerMode::Always),
            ("enable replica trigger", TriggerMode::Replica),
        ]) {
            TableAction::SwitchTriggers {
                which: Triggers::Named(self.identifier()?),
                mode,
            }
        } else if self.take("owner to") {
            TableAction::Object(Box::new(ObjectAction::SetOwner(self.role_name()?)))
        } else if let Some(tuning) = self.tuning()? {
            TableAction::Object(Box::new(ObjectAction::Tune(tuning)))
        } else if let Some(action) = self.identity_action()? {
            TableAction::Object(Box::new(action))
        } else {
            let action = parse_all(self.text, whole.to_vec(), |parser| {
                parser.parse_alter_table_operation()
            })?;
            return Ok(TableAction::Parsed(Box::new(action), Clauses::default()));
        };
        self.check_finished().map(|()| action)
    }

    fn addition(mut self) -> Result<TableAction> {
        if let Some((column_name, not_null_name, is_not_valid)) = self.not_null_constraint()? {
            let op = AlterColumnOperation::SetNotNull;
            let action = AlterTableOperation::AlterColumn { column_name, op };
            let clauses = Clauses {
                not_null_name,
                is_not_valid,
                ..Clauses::default()
            };
            return Ok(TableAction::Parsed(Box::new(action), clauses));
        }
        if self.is_at_constraint() {
            let (constraint, clauses) = self.table_constraint()?;
            let action = AlterTableOperation::AddConstraint {
                constraint,
                not_valid: clauses.is_not_valid,
            };
            return Ok(TableAction::Parsed(Box::new(action), clauses));
        }
        let (column_keyword, if_not_exists) = (self.take("column"), self.take("if not exists"));
        let (column_def, clauses) = self.column_def()?;
        let action = AlterTableOperation::AddColumn {
            column_keyword,
            if_not_exists,
            column_def,
            column_position: None,
        };
        Ok(TableAction::Parsed(Box::new(action), clauses))
    }

    fn triggers(&mut self) -> Result<Triggers> {
        Ok(if self.take("all") {
            Triggers::All
        } else if self.take("user") {
            Triggers::User
        } else {
            Triggers::Named(self.identifier()?)
        })
    }
}
