//! Parses the body of a routine.

use aurora_datum::{Declared, Error, Result, SqlState};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::mysql::parse_mysql_body;
use aurora_sql_syntax::program::{
    Header, Precedence, Program, Returns, parse_plpgsql, parse_sql_body,
};

use super::{Language, Routine, RoutineKind};

impl Routine {
    /// `variable_conflict` is the value of the setting `plpgsql.variable_conflict`, if that is set.
    pub fn program(&self, name: &str, variable_conflict: Option<&str>) -> Result<Program> {
        let header = Header {
            name: self.label(name),
            parameters: self
                .parameters
                .iter()
                .map(|of| (of.name.as_str(), of.mode.is_input()))
                .collect(),
            has_outputs: self.outputs().next().is_some(),
            returns: match self.result {
                _ if self.kind == RoutineKind::Procedure => Returns::Nothing,
                _ if self.returns_set => Returns::Set,
                Declared::Void => Returns::Void,
                Declared::Trigger => Returns::Trigger,
                _ => Returns::Value,
            },
        };
        let precedence = match variable_conflict {
            None | Some("" | "error") => Precedence::Error,
            Some("use_variable") => Precedence::Variable,
            Some("use_column") => Precedence::Column,
            Some(other) => {
                let message = format!(
                    "invalid value for plpgsql.variable_conflict: \"{other}\"; use error, use_variable or use_column"
                );
                return fail(SqlState::INVALID_PARAMETER_VALUE, message);
            }
        };
        match self.language {
            Language::Sql => parse_sql_body(&self.source, &header),
            Language::PlPgSql => parse_plpgsql(&self.source, &header, precedence),
            Language::MySql => parse_mysql_body(
                &self.source,
                &header,
                self.mysql.as_ref().and_then(|of| of.trigger),
            ),
            Language::Internal | Language::Host => Err(Error::unsupported(format_args!(
                "a call of {name} in this place"
            ))),
        }
    }
}
