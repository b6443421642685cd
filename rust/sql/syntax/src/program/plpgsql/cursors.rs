//! Declarations of cursors, `OPEN`, `FETCH`, `MOVE` and `CLOSE`.

use aurora_datum::custom::REFCURSOR;
use aurora_datum::{Result, SqlState};

use super::Parser;
use super::statements::Named;
use crate::error::{fail, syntax_error};
use crate::program::tree::{Action, Opening, Query, SqlId, VariableId, VariableType};
use crate::syntax::Direction;

/// A cursor that is declared with its query.
#[derive(Clone)]
pub(super) struct BoundCursor {
    parameters: Vec<VariableId>,
    query: SqlId,
    scrolls: Option<bool>,
}

impl Parser<'_> {
    fn scroll_option(&mut self) -> Option<bool> {
        self.take_choice(&[("scroll", true), ("no scroll", false)])
    }

    pub(super) fn cursor_declaration(&mut self, name: &str) -> Result<VariableId> {
        let (scrolls, mut parameters) = (self.scroll_option(), Vec::new());
        self.expect("cursor")?;
        self.builder.enter(Some(name.to_owned()), false);
        while self.take(if parameters.is_empty() { "(" } else { "," }) {
            let (name, ty) = (self.new_name()?, self.variable_type(&[")", ","])?);
            parameters.push(self.builder.declare(&name, ty));
        }
        if !parameters.is_empty() {
            self.expect(")")?;
        }
        self.expect_choice(&[("for", ()), ("is", ())])?;
        let query = self.cursor_query(name)?;
        self.builder.leave();
        let own_name = self
            .builder
            .add_expression(&format!("'{}'", name.replace('\'', "''")))?;
        let variable = self
            .builder
            .declare(name, VariableType::BuiltIn(REFCURSOR.ty()));
        self.builder.program.variables[variable].default = Some(own_name);
        self.bound_cursors.insert(
            variable,
            BoundCursor {
                parameters,
                query,
                scrolls,
            },
        );
        Ok(variable)
    }

    /// Only a cursor that locks its rows knows their keys. So one that `WHERE CURRENT OF` names gets `FOR UPDATE`.
    fn cursor_query(&mut self, cursor: &str) -> Result<SqlId> {
        let all = self.rest;
        let query = self.sql_statement(&[";"])?;
        let mut pairs = all[..all.len() - self.rest.len()].windows(2);
        let locks = pairs.any(|pair| {
            pair[0].is("for")
                && ["update", "share", "no", "key"]
                    .iter()
                    .any(|word| pair[1].is(word))
        });
        if !locks && self.positioned.contains(cursor) {
            self.builder.program.texts[query].text += " FOR UPDATE";
        }
        Ok(query)
    }

    pub(super) fn is_at_bound_cursor(&mut self) -> bool {
        let found = self.find_target(self.rest);
        found.is_some_and(|(target, _)| self.bound_cursors.contains_key(&target.variable))
    }

    pub(super) fn cursor_statement(&mut self) -> Result<Option<Named>> {
        Ok(Some(if self.take("open") {
            ("OPEN", Action::Open(self.opening()?))
        } else if self.take("fetch") {
            ("FETCH", self.fetch(true)?)
        } else if self.take("move") {
            ("MOVE", self.fetch(false)?)
        } else if self.take("close") {
            ("CLOSE", Action::Close(self.cursor()?))
        } else {
            return Ok(None);
        }))
    }

    fn cursor(&mut self) -> Result<VariableId> {
        match self.variable()? {
            target if target.field.is_none() => Ok(target.variable),
            _ => fail(
                SqlState::DATATYPE_MISMATCH,
                "cursor variable must be a simple variable",
            ),
        }
    }

    /// A cursor with its arguments or its query.
    pub(super) fn opening(&mut self) -> Result<Opening> {
        let cursor = self.cursor()?;
        let name = self.builder.program.variables[cursor].name.clone();
        let Some(bound) = self.bound_cursors.get(&cursor).cloned() else {
            let scrolls = self.scroll_option();
            self.expect("for")?;
            return Ok(Opening {
                cursor,
                arguments: Vec::new(),
                query: if self.is_at("execute") {
                    self.query(";")?
                } else {
                    Query::Written(self.cursor_query(&name)?)
                },
                scrolls,
            });
        };

        let arguments = match (self.take("("), &bound.parameters[..]) {
            (false, []) => Vec::new(),
            (true, []) => return syntax_error(format!("cursor \"{name}\" has no arguments")),
            (false, _) => return syntax_error(format!("cursor \"{name}\" has arguments")),
            (true, parameters) => self.cursor_arguments(&name, parameters)?,
        };
        Ok(Opening {
            cursor,
            arguments,
            query: Query::Written(bound.query),
            scrolls: bound.scrolls,
        })
    }

    fn cursor_arguments(
        &mut self,
        cursor: &str,
        parameters: &[VariableId],
    ) -> Result<Vec<(VariableId, SqlId)>> {
        let mut arguments = Vec::new();
        for mut parameter in parameters.iter().copied() {
            if !arguments.is_empty() && !self.take(",") {
                return syntax_error(format!("not enough arguments for cursor \"{cursor}\""));
            }
            if self
                .rest
                .get(1)
                .is_some_and(|sign| sign.is(":=") || sign.is("=>"))
            {
                let name = self.name()?;
                self.skip(1);
                match parameters
                    .iter()
                    .find(|id| self.builder.program.variables[**id].name == name)
                {
                    Some(named) => parameter = *named,
                    None => {
                        return syntax_error(format!(
                            "cursor \"{cursor}\" has no argument named \"{name}\""
                        ));
                    }
                }
            }
            if arguments.iter().any(|(known, _)| *known == parameter) {
                let name = &self.builder.program.variables[parameter].name;
                return syntax_error(format!(
                    "value for parameter \"{name}\" of cursor \"{cursor}\" specified more than once"
                ));
            }
            arguments.push((parameter, self.expression(&[")", ","])?));
        }
        match self.take(")") {
            true => Ok(arguments),
            false => syntax_error(format!("too many arguments for cursor \"{cursor}\"")),
        }
    }

    fn fetch(&mut self, has_targets: bool) -> Result<Action> {
        let found = self.find_target(self.rest);
        let after_cursor = found.and_then(|(_, length)| self.rest.get(length));
        let (direction, count) =
            match after_cursor.is_some_and(|next| next.is(";") || next.is("into")) {
                true => (Direction::Count(1), None),
                false => self.direction()?,
            };
        self.builder.program.moves_backwards |= !matches!(direction, Direction::Count(1..));
        let (cursor, mut targets) = (self.cursor()?, Vec::new());
        if has_targets {
            if matches!(direction, Direction::Count(rows) if count.is_some() || rows.abs() > 1) {
                return fail(
                    SqlState::FEATURE_NOT_SUPPORTED,
                    "FETCH statement cannot return multiple rows",
                );
            }
            self.expect("into")?;
            targets = self.targets()?;
        }
        Ok(Action::Fetch {
            cursor,
            direction,
            count,
            targets,
        })
    }

    /// Reads a direction and the `FROM` after it.
    fn direction(&mut self) -> Result<(Direction, Option<SqlId>)> {
        const ENDS: &[&str] = &["from", "in"];
        let fixed = [
            ("next", Direction::Count(1)),
            ("prior", Direction::Count(-1)),
            ("first", Direction::Absolute(1)),
            ("last", Direction::Absolute(-1)),
            ("all", Direction::Count(i64::MAX)),
            ("forward all", Direction::Count(i64::MAX)),
            ("backward all", Direction::Count(-i64::MAX)),
        ];
        let counted = [
            ("absolute", Direction::Absolute(1)),
            ("relative", Direction::Relative(1)),
        ];
        let direction = if let Some(direction) = self.take_choice(&fixed) {
            (direction, None)
        } else if let Some(direction) = self.take_choice(&counted) {
            (direction, Some(self.expression(ENDS)?))
        } else {
            let sign = self
                .take_choice(&[("forward", 1), ("backward", -1)])
                .unwrap_or(1);
            (
                Direction::Count(sign),
                (!self.is_at_any(ENDS))
                    .then(|| self.expression(ENDS))
                    .transpose()?,
            )
        };
        self.expect_choice(&[("from", direction), ("in", direction)])
    }
}
