//! The statements on functions, procedures, aggregates, operators and casts.

mod create;
mod marks;
mod operations;
mod tree;

use aurora_datum::Result;
use sqlparser::tokenizer::Token;

pub use marks::{
    all_names, called_names, marked_routine, marked_routines, renumber_routine_marks, routine_mark,
    with_routine_names, without_routine_marks,
};
pub use tree::{
    BodyForm, CAST_NAME, CastContext, NewAggregate, NewParameter, NewRoutine, ParameterMode,
    RoutineAction, RoutineKind, RoutineOptions, RoutineStatement, Signature, TypeName,
};

use super::object_tree::ObjectAction;
use super::reader::Reader;
use super::tokens::begins_with;

impl Reader<'_> {
    /// It takes no tokens of any other kind of statement.
    pub(super) fn routine_statement(&mut self) -> Result<Option<RoutineStatement>> {
        let start = self.rest;
        let verb = self.take_any(&["create or replace", "create", "alter", "drop", "comment on"]);
        let (Some(verb), Some(kind)) = (
            verb,
            self.routine_kind()
                .or_else(|| self.operation_kind(verb?).map(Some)),
        ) else {
            self.rest = start;
            return self.routine_grant();
        };
        let action = match (verb, kind) {
            ("alter", _) => self.alter_routine(kind)?,
            ("drop", _) => RoutineAction::Drop {
                is_optional: self.take("if exists"),
                signatures: self.comma_separated(|reader| reader.signature_of(kind))?,
                cascade: !self.take("restrict") && self.take("cascade"),
            },
            ("comment on", _) => {
                RoutineAction::Comment(self.signature_of(kind)?, self.comment_text()?)
            }
            (_, Some(RoutineKind::Operator)) => {
                RoutineAction::Create(Box::new(self.new_operator()?))
            }
            (_, Some(RoutineKind::Cast)) => RoutineAction::Create(Box::new(self.new_cast()?)),
            (_, Some(kind)) => {
                RoutineAction::Create(Box::new(self.new_routine(kind, verb != "create")?))
            }
            (_, None) => return Err(self.unexpected()),
        };
        Ok(Some(RoutineStatement { kind, action }))
    }

    /// The inner `None` stands for ROUTINE.
    fn routine_kind(&mut self) -> Option<Option<RoutineKind>> {
        self.take_choice([
            ("function", Some(RoutineKind::Function)),
            ("procedure", Some(RoutineKind::Procedure)),
            ("aggregate", Some(RoutineKind::Aggregate)),
            ("routine", None),
        ])
    }

    fn signature(&mut self) -> Result<Signature> {
        let name = self.routine_name()?;
        let parameters = self
            .is_at_paren()
            .then(|| self.routine_parameters())
            .transpose()?;
        Ok(Signature { name, parameters })
    }

    /// Some reserved words can name a function.
    fn routine_name(&mut self) -> Result<Vec<String>> {
        match self.take_any(&["left", "right", "isnull", "like", "overlaps"]) {
            Some(name) => Ok(vec![name.to_owned()]),
            None => self.path(),
        }
    }

    fn alter_routine(&mut self, kind: Option<RoutineKind>) -> Result<RoutineAction> {
        let signature = self.signature_of(kind)?;
        let is_operator = kind == Some(RoutineKind::Operator);
        let action = if !is_operator && self.take("rename to") {
            ObjectAction::Rename(self.identifier()?)
        } else if self.take("owner to") {
            ObjectAction::SetOwner(self.role_name()?)
        } else if self.take("set schema") {
            ObjectAction::SetSchema(self.identifier()?)
        } else {
            super::refuse(&[(is_operator, "this form of ALTER OPERATOR")])?;
            self.refuse(&["depends on extension", "no depends on extension"])?;
            let mut options = RoutineOptions::default();
            self.routine_option(&mut options)?;
            while !self.rest.is_empty() && !self.take("restrict") {
                self.routine_option(&mut options)?;
            }
            return Ok(RoutineAction::SetOptions(signature, options));
        };
        Ok(RoutineAction::Alter(signature, Box::new(action)))
    }

    fn routine_grant(&mut self) -> Result<Option<RoutineStatement>> {
        let mut target = self.clone();
        let Some(is_revoke) = target.take_choice([("grant", false), ("revoke", true)]) else {
            return Ok(None);
        };
        while !target.rest.is_empty() && !target.take("on") {
            target.skip(1);
        }
        let all = target.take_choice([
            ("all functions in schema", Some(RoutineKind::Function)),
            ("all procedures in schema", Some(RoutineKind::Procedure)),
            ("all routines in schema", None),
        ]);
        let kind = all.or_else(|| target.routine_kind());
        // A table may be called "function".
        let has_name = matches!(target.peek(), Some(Token::Word(_)))
            && !["to", "from"]
                .iter()
                .any(|word| begins_with(target.rest, word));
        let Some(kind) = kind.filter(|_| has_name) else {
            return Ok(None);
        };
        self.skip(1);
        let is_only_option = is_revoke && self.take("grant option for");
        let privileges = self.privileges()?;
        self.rest = target.rest;
        let (signatures, schemas) = match all {
            Some(_) => (Vec::new(), self.comma_separated(Self::identifier)?),
            None => (self.comma_separated(Self::signature)?, Vec::new()),
        };
        let how = self.granting(is_revoke, is_only_option)?;
        Ok(Some(RoutineStatement {
            kind,
            action: RoutineAction::Grant {
                privileges,
                signatures,
                schemas,
                how,
            },
        }))
    }
}
